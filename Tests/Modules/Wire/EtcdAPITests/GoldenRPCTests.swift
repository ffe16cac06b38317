// GoldenRPCTests.swift: decodes calls recorded from etcd and encodes them again.

import Bytes
import EtcdAPI
import Identifiers
import Protobuf
import TestSupport
import Testing

@Suite("Recorded calls of etcd 3.5.1")
struct GoldenRPCTests {
    @Test("requests and responses of unary calls are decoded and encoded to the same bytes")
    func unaryCallsRoundTrip() throws {
        let golden = try GoldenRPC.read()
        #expect(golden.unary.count == 49)
        for call in golden.unary {
            let schema = try #require(EtcdAPISchema.call(call.method), "\(call.method)")
            #expect(schema.kind == .unary)
            #expect(
                schema.request.hasSuffix("." + call.request_type) && schema.response.hasSuffix("." + call.response_type)
            )
            try recode(call.request_hex, as: schema.request)
            try recode(call.response_hex, as: schema.response)
        }
    }

    @Test("messages of streams are decoded and encoded to the same bytes")
    func streamMessagesRoundTrip() throws {
        let golden = try GoldenRPC.read()
        #expect(golden.streams.count == 5)
        for stream in golden.streams {
            let schema = try #require(EtcdAPISchema.call(stream.method), "\(stream.method)")
            #expect(schema.kind == .bidirectional)
            for message in stream.requests_hex { try recode(message, as: schema.request) }
            for message in stream.responses_hex { try recode(message, as: schema.response) }
        }
    }

    @Test("requests that the server rejected are decoded and encoded to the same bytes")
    func rejectedRequestsRoundTrip() throws {
        let golden = try GoldenRPC.read()
        // The last request is only described, because its value is longer than a megabyte.
        let requests = golden.errors.filter { !$0.request_hex.hasPrefix("(") }
        #expect(requests.count == 12 && golden.errors.count == 13)
        for failure in requests {
            try recode(failure.request_hex, as: try #require(EtcdAPISchema.call(failure.method)).request)
        }
    }

    @Test("protoc prints the same texts with this project's .proto files as with etcd's", .needsOtherPrograms)
    func protocTextMatchesRecording() throws {
        for call in try GoldenRPC.read().unary {
            let schema = try #require(EtcdAPISchema.call(call.method))
            #expect(try Protoc.decode(call.request_hex, as: schema.request) == call.request_text)
            #expect(try Protoc.decode(call.response_hex, as: schema.response) == call.response_text)
        }
    }

    @Test("a recorded range response decodes to the expected values")
    func decodesRangeResponse() throws {
        let call = try #require(try GoldenRPC.read().unary.first { $0.note == "limit 2, more=true" })
        let reply = try RangeResponse(decoding: try #require(ByteSlice(hex: call.response_hex)))
        #expect(reply.header?.clusterID == 17_839_877_000_561_908_216)
        #expect(reply.header?.raftTerm == 2 && reply.header?.revision == 5)
        #expect(reply.kvs.map(\.key) == ["p11/a", "p11/b"])
        #expect(reply.kvs[1].value == ByteSlice([0, 0xFF]) + " bin")
        #expect(reply.more && reply.count == 3)
    }

    /// Checks that decoding and re-encoding gives the same bytes, also through the message's view if it has one.
    private func recode(_ hex: String, as name: String) throws {
        let bytes = try #require(ByteSlice(hex: hex))
        let codec = try #require(EtcdAPISchema.codec(name))
        #expect(try codec.recode(bytes) == bytes, "\(name)")
        if let recodeView = codec.recodeView { #expect(try recodeView(bytes.view) == bytes, "\(name) as a view") }
    }
}

extension ByteSlice {
    fileprivate static func + (left: ByteSlice, right: ByteSlice) -> ByteSlice { ByteSlice(left.array + right.array) }
}
