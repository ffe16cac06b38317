// Cluster.swift: a cluster of processes, whose members a test can kill and start again.

import EtcdAPI
import EtcdCaller
import Foundation
import ServerProcess
import TestSupport
import Testing

/// These tests run one after the other. Between `fork` and `exec`, a new process holds all file locks of this process,
/// so it would interfere with other tests.
@Suite("The client against real server processes", .serialized)
enum RealProcesses {}

/// The members are numbered from 0, and named m0, m1 and so on.
final class Cluster {
    /// This project's server, which is in the same directory as the test program.
    static let ours = builtProgram("etcd")
    static let real = InstalledEtcd.reference.server

    private let program: String
    private let directories: [TemporaryDirectory]
    private let ports: [ServerPorts]
    private let flags: [String]
    /// The running members, by number.
    private var servers: [Int: ServerProcess] = [:]

    /// Starts all members. Doesn't wait for them, because the client retries. Passing flags switches to https.
    init(_ count: Int = 1, of program: String = ours, tls flags: [String] = []) throws {
        self.program = program
        self.flags = flags
        ports = (0..<count).map { _ in ServerPorts(clientTLS: !flags.isEmpty) }
        directories = try (0..<count).map { _ in try TemporaryDirectory() }
        for number in 0..<count { try start(number) }
    }

    var endpoints: [String] { ports.map(\.endpoint) }

    func start(_ number: Int) throws {
        let members = ports.enumerated().map { "m\($0)=\($1.peerURL)" }.joined(separator: ",")
        servers[number] = try ServerProcess(
            program, in: directories[number], name: "m\(number)", ports: ports[number], cluster: members, flags: flags,
            waits: false)
    }

    func kill(_ number: Int, by signal: Int32 = SIGKILL) { servers.removeValue(forKey: number)?.stop(signal) }

    func restart(_ number: Int, by signal: Int32 = SIGKILL) throws {
        kill(number, by: signal)
        try start(number)
    }

    /// A client of all members that waits long enough for them to start.
    func client(_ configure: (inout ClientSettings) -> Void = { _ in }) throws -> EtcdCaller {
        var settings = ClientSettings(endpoints: endpoints)
        settings.requestTimeout = 20_000_000_000
        configure(&settings)
        return try EtcdCaller(settings)
    }
}
