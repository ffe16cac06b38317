// GatewayRequests.swift: sends a batch of requests to a server's JSON gateway with a single curl process.

import Bytes
import Foundation
import ServerProcess
import TestSupport
import Testing

extension ServerProcess {
    /// An HTTP response's status code and body.
    struct Reply {
        var status: Int
        var text: ByteSlice
    }

    /// Sends all requests, one after the other, over one connection.
    func postToGateway(_ requests: [(path: String, body: ByteSlice)]) throws -> [Reply] {
        let directory = try TemporaryDirectory()
        // Build a curl config that saves each response body to a file and prints its status code.
        var configLines: [String] = []
        for (number, request) in requests.enumerated() {
            let body = directory.url.appendingPathComponent("\(number).body")
            try Data(request.body.array).write(to: body)
            configLines += [
                "url = \"\(endpoint)\(request.path)\"", "data-binary = \"@\(body.path)\"",
                "output = \"\(directory.path)/\(number).reply\"", "write-out = \"%{http_code}\\n\"", "max-time = 5",
                "silent",
                "next",
            ]
        }

        // "next" separates requests, so drop the last one.
        let config = Data(configLines.dropLast().joined(separator: "\n").utf8)
        let output = try runCommand(["curl", "--config", "-"], input: config).checked().text
        let statuses = output.split(separator: "\n").compactMap { Int($0) }
        try #require(statuses.count == requests.count)
        return statuses.enumerated().map { number, status in
            // curl creates no file for an empty response body.
            let reply = (try? Data(contentsOf: directory.url.appendingPathComponent("\(number).reply"))) ?? Data()
            return Reply(status: status, text: ByteSlice(InstalledEtcd.withoutSpaces([UInt8](reply))))
        }
    }
}
