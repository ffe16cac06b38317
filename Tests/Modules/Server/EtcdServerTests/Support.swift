// Support.swift: the binaries under test, and shortcuts for talking to a running server.

import Foundation
import ServerProcess
import TestSupport
import Testing

/// These tests run one after the other. Between `fork` and `exec`, a new process holds all file locks of this process,
/// so it would interfere with other tests.
@Suite("Processes", .serialized)
enum Processes {}

enum Program {
    static let ours = builtProgram("etcd")
    static let real = InstalledEtcd.reference.server
    static let old = InstalledEtcd.old.server
}

extension ServerProcess {
    /// Starts a server that is compared with etcd 3.5, or that shares its directory with it.
    static func atOldVersion(_ program: String, in directory: TemporaryDirectory? = nil, flags: [String] = []) throws
        -> ServerProcess
    {
        let version = program == Program.ours ? ["--cluster-version", "3.5"] : []
        return try ServerProcess(program, in: directory, flags: flags + version)
    }

    /// Puts many keys with a single process. Starting etcdctl for each of them would take much longer.
    func put(_ keyValues: [(key: String, value: String)]) throws {
        func base64(_ text: String) -> String { Data(text.utf8).base64EncodedString() }
        let requests = keyValues.map { keyValue in
            [
                "-sf", "-d", #"{"key":"\#(base64(keyValue.key))","value":"\#(base64(keyValue.value))"}"#,
                "\(endpoint)/v3/kv/put",
            ]
        }
        try runCommand(["curl"] + requests.joined(separator: ["--next"])).checked()
    }

    /// Anonymous memory of the process.
    func anonymousKilobytes() throws -> Int {
        let status = try String(contentsOfFile: "/proc/\(process.id)/status", encoding: .utf8)
        let line = status.split(separator: "\n").first { $0.hasPrefix("RssAnon:") }
        return Int(line?.split(separator: " ").dropFirst().first ?? "") ?? 0
    }

    /// The hash of all keys and their history.
    func hash() throws -> String {
        let line = try etcdctl("endpoint", "hashkv")
        return line.split(separator: ",").last.map { $0.trimmingCharacters(in: .whitespacesAndNewlines) } ?? ""
    }
}
