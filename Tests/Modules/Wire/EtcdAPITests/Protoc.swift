// Protoc.swift: runs protoc to decode and encode messages independently.

import Bytes
import Foundation
import TestSupport
import Testing

/// Runs protoc with this project's `.proto` files.
enum Protoc {
    /// The text form of an encoded message, without the last line break.
    static func decode(_ hex: String, as name: String) throws -> String {
        let bytes = try #require(ByteSlice(hex: hex))
        let text = try run("--decode=" + name, Data(bytes.array))
        let lines = String(decoding: text, as: UTF8.self)
        return lines.hasSuffix("\n") ? String(lines.dropLast()) : lines
    }

    /// Has protoc decode the messages to text and encode them again, and checks that the bytes are unchanged. They're
    /// wrapped in one batch message, so this takes only two runs of protoc.
    static func roundTrip(_ messages: [ByteSlice], as name: String) throws -> [UInt8] {
        var batch: [UInt8] = []
        for message in messages {
            var buffer = ByteBuffer()
            // The tag for field 1, length-delimited.
            buffer.append(0x0A)
            buffer.append(varint: UInt64(message.count))
            buffer.append(message)
            batch += buffer.view.array
        }
        let directory = try TemporaryDirectory()
        let imports = try files().map { "import \"\($0)\";\n" }.joined()
        let text = "syntax = \"proto3\";\npackage batch;\n\(imports)message Batch { repeated .\(name) all = 1; }\n"
        try Data(text.utf8).write(to: directory.url.appendingPathComponent("batch.proto"))
        let decoded = try run("--decode=batch.Batch", Data(batch), batchDirectory: directory.path)
        let encoded = try run("--encode=batch.Batch", decoded, batchDirectory: directory.path)
        #expect([UInt8](encoded) == batch, "protoc reads or writes \(name) in another way")
        return batch
    }

    private static let directory = checkout.appendingPathComponent("Sources/Wire/EtcdAPI/Protos").path

    private static func files() throws -> [String] {
        try FileManager.default.contentsOfDirectory(atPath: directory).filter { $0.hasSuffix(".proto") }.sorted()
    }

    /// Runs protoc on `input`, using the batch schema in `path` if it's given and the API's own files otherwise.
    private static func run(_ action: String, _ input: Data, batchDirectory path: String? = nil) throws -> Data {
        let options = checkout.appendingPathComponent("Sources/Wire/Protobuf/Protos").path
        var arguments = ["protoc", action, "-I", directory, "-I", options]
        if let path { arguments += ["-I", path, "batch.proto"] } else { arguments += try files() }
        return try runCommand(arguments, input: input).checked().output
    }
}
