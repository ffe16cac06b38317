// Cluster.swift: a cluster of processes, whose members a test can kill and start again.

import EtcdAPI
import EtcdCaller
import Foundation
import RawClient
import TestSupport
import Testing

/// These tests run one after the other. Between `fork` and `exec`, a new process holds all file locks of this process,
/// so it would interfere with other tests.
@Suite("A client of real processes", .serialized)
enum RealProcesses {}

final class Cluster {
    /// This project's server, which is in the same folder as the test program.
    static let ours = builtProgram("etcd")
    static let real = InstalledEtcd.reference.server

    private let program: String
    private let folder = FileManager.default.temporaryDirectory.appendingPathComponent("client-\(UUID().uuidString)")
    private let ports: [(client: Int, peer: Int)]
    private let flags: [String]
    private let scheme: String
    private var processes: [Int: Process] = [:]

    /// Starts all members. Does not wait for them, because a client does.
    init(_ count: Int = 1, of program: String = ours, tls flags: [String] = []) throws {
        self.program = program
        self.flags = flags
        scheme = flags.isEmpty ? "http" : "https"
        ports = (0..<count).map { _ in (FreePorts.take(), FreePorts.take()) }
        try FileManager.default.createDirectory(at: folder, withIntermediateDirectories: true)
        for number in 0..<count { try start(number) }
    }

    var endpoints: [String] { ports.map { "\(scheme)://127.0.0.1:\($0.client)" } }

    private func peerURL(_ number: Int) -> String { "http://127.0.0.1:\(ports[number].peer)" }

    func start(_ number: Int) throws {
        let process = Process()
        process.executableURL = URL(fileURLWithPath: program)
        process.arguments =
            [
                "--name", "m\(number)", "--data-dir", folder.appendingPathComponent("m\(number)").path,
                "--listen-client-urls", endpoints[number], "--advertise-client-urls", endpoints[number],
                "--listen-peer-urls", peerURL(number), "--initial-advertise-peer-urls", peerURL(number),
                "--initial-cluster", ports.indices.map { "m\($0)=\(peerURL($0))" }.joined(separator: ","),
            ] + flags
        process.standardOutput = FileHandle.nullDevice
        process.standardError = FileHandle.nullDevice
        try process.run()
        processes[number] = process
    }

    func kill(_ number: Int, by signal: Int32 = SIGKILL) {
        guard let process = processes.removeValue(forKey: number) else { return }
        Foundation.kill(process.processIdentifier, signal)
        process.waitUntilExit()
    }

    func restart(_ number: Int, by signal: Int32 = SIGKILL) throws {
        kill(number, by: signal)
        try start(number)
    }

    deinit {
        for number in ports.indices { kill(number) }
        try? FileManager.default.removeItem(at: folder)
    }

    /// A client of all members that waits long enough for them to start.
    func client(_ change: (inout ClientSettings) -> Void = { _ in }) throws -> EtcdCaller {
        var settings = ClientSettings(endpoints: endpoints)
        settings.requestTimeout = 20_000_000_000
        change(&settings)
        return try EtcdCaller(settings)
    }
}
