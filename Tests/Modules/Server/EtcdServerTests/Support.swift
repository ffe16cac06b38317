// Support.swift: runs this server and etcd as processes.

import Foundation
import RawClient
import TestSupport
import Testing

/// These tests run one after the other. Between `fork` and `exec`, a new process holds all file locks of this process,
/// so it would interfere with other tests.
@Suite("Processes", .serialized)
enum Processes {}

/// Environment variables, which Tests/long.sh explains.
enum Scale {
    static let environment = ProcessInfo.processInfo.environment
    static let long = environment["ETCD_TEST_LONG"] != nil
}

enum Program {
    static let ours = builtProgram("etcd")
    static let real = InstalledEtcd.reference.server
    static let old = InstalledEtcd.old.server
    static let control = InstalledEtcd.reference.etcdctl

    struct Result {
        var status: Int32
        var bySignal: Bool
        var output: String
        var errors: String
    }

    /// Runs a program and waits until it exits. Kills it after `limit` seconds.
    static func run(
        _ program: String, _ arguments: [String], environment: [String: String] = [:], limit: Double = 30
    ) throws -> Result {
        let process = Process()
        process.executableURL = URL(fileURLWithPath: "/usr/bin/env")
        process.arguments = [program] + arguments
        process.environment = Scale.environment.merging(environment) { $1 }
        let (output, errors) = (Pipe(), Pipe())
        process.standardOutput = output
        process.standardError = errors
        try process.run()
        let killer = DispatchWorkItem { if process.isRunning { kill(process.processIdentifier, SIGKILL) } }
        DispatchQueue.global().asyncAfter(deadline: .now() + limit, execute: killer)
        // The output is short, so the second pipe cannot become full while we read the first one.
        let said = output.fileHandleForReading.readDataToEndOfFile()
        let hasLogged = errors.fileHandleForReading.readDataToEndOfFile()
        process.waitUntilExit()
        killer.cancel()
        return Result(
            status: process.terminationStatus, bySignal: process.terminationReason == .uncaughtSignal,
            output: String(decoding: said, as: UTF8.self), errors: String(decoding: hasLogged, as: UTF8.self))
    }
}

struct Failure: Error, CustomStringConvertible { let description: String }

/// A running server.
final class Server {
    let process = Process()
    let log: URL
    let clientPort: Int
    let peerPort: Int
    /// Its files stay as long as the server.
    private let folder: TemporaryDirectory
    var endpoint: String { "http://127.0.0.1:\(clientPort)" }

    /// The advertised peer URL. It is always the same, because the member ID depends on it. The server listens on a
    /// different port.
    private static let peerURL = "http://127.0.0.1:28880"

    init(
        _ program: String, in folder: TemporaryDirectory, more: [String] = [], through shell: String? = nil, waits: Bool = true
    ) throws {
        clientPort = FreePorts.take()
        peerPort = FreePorts.take()
        self.folder = folder
        log = URL(fileURLWithPath: folder["server-\(clientPort).log"])
        _ = FileManager.default.createFile(atPath: log.path, contents: nil)
        let arguments =
            [
                "--name", "m1", "--data-dir", folder["data"], "--listen-client-urls", endpoint,
                "--advertise-client-urls", endpoint, "--listen-peer-urls", "http://127.0.0.1:\(peerPort)",
                "--initial-advertise-peer-urls", Self.peerURL, "--initial-cluster", "m1=\(Self.peerURL)",
            ] + more
        if let shell {
            process.executableURL = URL(fileURLWithPath: "/bin/bash")
            process.arguments = ["-c", "\(shell); exec \"$0\" \"$@\"", program] + arguments
        } else {
            process.executableURL = URL(fileURLWithPath: program)
            process.arguments = arguments
        }
        let handle = try FileHandle(forWritingTo: log)
        process.standardOutput = handle
        process.standardError = handle
        try process.run()
        if waits { try waitUntilHealthy() }
    }

    /// Starts a server that is compared with etcd 3.5, or that shares its directory with it.
    static func atOldVersion(_ program: String, in folder: TemporaryDirectory, more: [String] = []) throws -> Server {
        let version = program == Program.ours ? ["--cluster-version", "3.5"] : []
        return try Server(program, in: folder, more: more + version)
    }

    func waitUntilHealthy() throws {
        try wait("it does not become healthy") {
            try Program.run("curl", ["-s", "-m", "2", "\(self.endpoint)/health"]).output.contains("\"health\":\"true\"")
        }
    }

    /// Waits until a condition is true, for at most 30 seconds.
    func wait(_ problem: String, _ condition: () throws -> Bool) throws {
        let end = Date(timeIntervalSinceNow: 30)
        while try !condition() {
            guard process.isRunning, Date() < end else {
                throw Failure(description: "\(problem): \(text.suffix(3000))")
            }
            usleep(20_000)
        }
    }

    var text: String { (try? String(contentsOf: log, encoding: .utf8)) ?? "" }

    @discardableResult
    func control(_ arguments: String...) throws -> String {
        let result = try Program.run(
            Program.control, ["--endpoints", endpoint, "--command-timeout", "10s"] + arguments,
            environment: ["ETCDCTL_API": "3"])
        guard result.status == 0 else { throw Failure(description: "etcdctl \(arguments): \(result.errors)") }
        return result.output
    }

    /// Puts many keys with a single process. Starting etcdctl for each of them would take much longer.
    func put(_ pairs: [(key: String, value: String)]) throws {
        func base64(_ text: String) -> String { Data(text.utf8).base64EncodedString() }
        let requests = pairs.map { pair in
            ["-sf", "-d", #"{"key":"\#(base64(pair.key))","value":"\#(base64(pair.value))"}"#, "\(endpoint)/v3/kv/put"]
        }
        let result = try Program.run("curl", Array(requests.joined(separator: ["--next"])))
        guard result.status == 0 else { throw Failure(description: "puts failed with status \(result.status) of curl") }
    }

    /// Anonymous memory of the process.
    func anonymousKilobytes() throws -> Int {
        let status = try String(contentsOfFile: "/proc/\(process.processIdentifier)/status", encoding: .utf8)
        let line = status.split(separator: "\n").first { $0.hasPrefix("RssAnon:") }
        return Int(line?.split(separator: " ").dropFirst().first ?? "") ?? 0
    }

    /// The hash of all keys and their history.
    func hash() throws -> String {
        let line = try control("endpoint", "hashkv")
        return line.split(separator: ",").last.map { $0.trimmingCharacters(in: .whitespacesAndNewlines) } ?? ""
    }

    func page(_ path: String, peer: Bool = false, _ more: String...) throws -> String {
        try Program.run(
            "curl", ["-s", "-m", "10"] + more + ["http://127.0.0.1:\(peer ? peerPort : clientPort)\(path)"]
        ).output
    }

    /// Sends a signal and waits until the process has exited.
    @discardableResult
    func stop(_ signal: Int32 = SIGTERM) -> (status: Int32, bySignal: Bool) {
        kill(process.processIdentifier, signal)
        return waitForEnd()
    }

    func waitForEnd() -> (status: Int32, bySignal: Bool) {
        process.waitUntilExit()
        return (process.terminationStatus, process.terminationReason == .uncaughtSignal)
    }

    deinit { if process.isRunning { kill(process.processIdentifier, SIGKILL) } }
}
