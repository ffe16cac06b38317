// RealEtcd.swift: runs etcd during a test and sends requests to its gateway.

import Bytes
import Foundation
import RawClient
import TestSupport
import Testing

/// A cluster with one member, in a temporary folder. Both are removed after the test.
final class RealEtcd {
    struct Reply {
        var status: Int
        var text: ByteSlice
    }

    private let process = Process()
    private let folder: URL
    private let url: String

    init(_ version: InstalledEtcd) throws {
        folder = FileManager.default.temporaryDirectory.appendingPathComponent("etcd-\(UUID().uuidString)")
        try FileManager.default.createDirectory(at: folder, withIntermediateDirectories: true)
        try #require(
            FileManager.default.isExecutableFile(atPath: version.server),
            "\(version.server) is missing; Tests/run.sh installs it")
        url = "http://127.0.0.1:\(FreePorts.take())"
        let peer = "http://127.0.0.1:\(FreePorts.take())"
        process.executableURL = URL(fileURLWithPath: version.server)
        process.arguments = [
            "--data-dir", folder.appendingPathComponent("data").path, "--listen-client-urls", url,
            "--advertise-client-urls", url, "--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer,
            "--initial-cluster", "default=\(peer)", "--log-level", "fatal", "--logger", "zap",
        ]
        process.standardError = FileHandle.nullDevice
        process.standardOutput = FileHandle.nullDevice
        try process.run()
        try waitUntilHealthy()
    }

    deinit {
        process.terminate()
        process.waitUntilExit()
        try? FileManager.default.removeItem(at: folder)
    }

    private func waitUntilHealthy() throws {
        for _ in 0..<150 where process.isRunning {
            let reply = try Program.run(["curl", "-s", "-m", "2", url + "/health"]).output
            if String(decoding: reply, as: UTF8.self).contains("true") { return }
            Thread.sleep(forTimeInterval: 0.1)
        }
        Issue.record("etcd did not start")
    }

    /// Sends all requests, one after the other, over one connection.
    func ask(_ requests: [(path: String, body: ByteSlice)]) throws -> [Reply] {
        let work = folder.appendingPathComponent("requests-\(UUID().uuidString)")
        try FileManager.default.createDirectory(at: work, withIntermediateDirectories: true)
        var script: [String] = []
        for (number, request) in requests.enumerated() {
            let body = work.appendingPathComponent("\(number).body")
            try Data(request.body.array).write(to: body)
            script += [
                "url = \"\(url)\(request.path)\"", "data-binary = \"@\(body.path)\"",
                "output = \"\(work.path)/\(number).reply\"", "write-out = \"%{http_code}\\n\"", "max-time = 5",
                "silent",
                "next",
            ]
        }
        let (status, output, errors) = try Program.run(
            ["curl", "--config", "-"], input: Data(script.dropLast().joined(separator: "\n").utf8))
        try #require(status == 0, "curl: \(errors)")
        let statuses = String(decoding: output, as: UTF8.self).split(separator: "\n").compactMap { Int($0) }
        try #require(statuses.count == requests.count)
        return statuses.enumerated().map { number, status in
            // curl creates no file for an empty response body.
            let reply = (try? Data(contentsOf: work.appendingPathComponent("\(number).reply"))) ?? Data()
            return Reply(status: status, text: ByteSlice(InstalledEtcd.withoutSpaces([UInt8](reply))))
        }
    }
}
