// Golden.swift: reads the calls, log entries and gateway requests recorded from etcd.
//
// The property names match the keys in the JSON files.

import Bytes
import EtcdAPI
import Foundation
import Protobuf
import TestSupport

private func golden(_ name: String) throws -> Data {
    try Data(contentsOf: checkout.appending(path: "Tests/Modules/Wire/EtcdAPITests/Golden/\(name)"))
}

/// A file with recorded calls.
struct GoldenRPC: Decodable {
    struct Unary: Decodable {
        var method, note, request_type, response_type, request_hex, response_hex, request_text, response_text: String
    }

    struct Stream: Decodable {
        var method, note: String
        var requests_hex, responses_hex, responses_text: [String]
    }

    struct Failure: Decodable {
        var method, request_type, request_hex, grpc_message: String
        var grpc_code: Int
    }

    var unary: [Unary]
    var streams: [Stream]
    var errors: [Failure]

    static func read() throws -> GoldenRPC { try JSONDecoder().decode(self, from: golden("rpc.json")) }
}

/// An entry of a recorded log.
struct GoldenEntry: Decodable {
    var version: String
    var index: Int
    /// The request's kind ("internal" or "v2"), its encoded bytes and its text form.
    var kind, hex, text: String

    static func read() throws -> [GoldenEntry] {
        try JSONDecoder().decode([GoldenEntry].self, from: golden("entries.json"))
    }
}

/// A request to etcd's gateway, and its response.
struct GoldenRequest: Decodable {
    var path: String
    var body, body_hex: String?
    var status: Int
    var reply: String

    static func read() throws -> [GoldenRequest] {
        try JSONDecoder().decode([GoldenRequest].self, from: golden("gateway.json"))
    }

    /// The request body.
    var bytes: ByteSlice {
        if let body_hex, let bytes = ByteSlice(hex: body_hex) { return bytes }
        let body = body ?? ""
        // Deeply nested bodies are recorded as "N brackets" to save space, so rebuild them here.
        guard body.hasSuffix(" brackets"), let count = Int(body.dropLast(" brackets".count)) else {
            return ByteSlice(utf8: body)
        }
        let brackets = String(repeating: "[", count: count) + String(repeating: "]", count: count)
        return ByteSlice(utf8: "{\"a\":" + brackets + (count < 10_000 ? ",\"key\":\"YQ==\"}" : "}"))
    }
}

extension EtcdAPISchema {
    /// The call with a gRPC path or a gateway path.
    static func call(_ path: String) -> CallSchema? { calls.first { $0.path == path || $0.gateway.contains(path) } }

    static func codec(_ name: String) -> MessageCodec? { codecs.first { $0.name == name } }
}
