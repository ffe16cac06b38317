// GatewayRequests.swift: sends a batch of requests to a server's JSON gateway with a single curl process.

import Bytes
import Foundation
import ServerProcess
import TestSupport
import Testing

extension ServerProcess {
    struct Reply {
        var status: Int
        var text: ByteSlice
    }

    /// Sends all requests, one after the other, over one connection.
    func ask(_ requests: [(path: String, body: ByteSlice)]) throws -> [Reply] {
        let work = try TemporaryDirectory()
        var script: [String] = []
        for (number, request) in requests.enumerated() {
            let body = work.url.appendingPathComponent("\(number).body")
            try Data(request.body.array).write(to: body)
            script += [
                "url = \"\(endpoint)\(request.path)\"", "data-binary = \"@\(body.path)\"",
                "output = \"\(work.path)/\(number).reply\"", "write-out = \"%{http_code}\\n\"", "max-time = 5",
                "silent",
                "next",
            ]
        }
        let config = Data(script.dropLast().joined(separator: "\n").utf8)
        let output = try runCommand(["curl", "--config", "-"], input: config).checked().text
        let statuses = output.split(separator: "\n").compactMap { Int($0) }
        try #require(statuses.count == requests.count)
        return statuses.enumerated().map { number, status in
            // curl creates no file for an empty response body.
            let reply = (try? Data(contentsOf: work.url.appendingPathComponent("\(number).reply"))) ?? Data()
            return Reply(status: status, text: ByteSlice(InstalledEtcd.withoutSpaces([UInt8](reply))))
        }
    }
}
