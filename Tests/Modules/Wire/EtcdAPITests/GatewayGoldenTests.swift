// GatewayGoldenTests.swift: compares the JSON gateway with 262 recorded responses of etcd.

import Bytes
import EtcdAPI
import Foundation
import Identifiers
import Protobuf
import Testing

@Suite("Recorded responses of etcd's JSON gateway")
struct GatewayGoldenTests {
    @Test("each request is accepted or rejected as in etcd 3.5.1, with the same error message")
    func validatesRequestsLikeEtcd() throws {
        let requests = try GoldenRequest.read()
        #expect(requests.count == 262)
        for request in requests {
            let call = try #require(EtcdAPISchema.call(request.path), "\(request.path)")
            try compare(request, call)
        }
    }

    @Test("each recorded response round-trips from JSON to protobuf and back")
    func recordedResponsesRoundTrip() throws {
        var count = 0
        for request in try GoldenRequest.read() where request.status == 200 {
            let call = try #require(EtcdAPISchema.call(request.path))
            if call.kind == .unary {
                #expect(try rewritten(request.reply, as: call.response) == request.reply)
                count += 1
                continue
            }

            // A streaming call has one response per line, wrapped in {"result":...}.
            for line in request.reply.split(separator: "\n") {
                let resultJSON = String(line.dropFirst("{\"result\":".count).dropLast())
                var text = ByteBuffer()
                let message = try GatewayJSON.api.read(ByteSlice(utf8: resultJSON), as: call.response)
                try GatewayJSON.api.write(result: message, as: call.response, into: &text)
                #expect(text.view.lossyText == line + "\n")
                count += 1
            }
        }

        // Make sure the filter didn't skip most of the recording.
        #expect(count > 80)
    }

    @Test("a recorded member list decodes to the expected values")
    func decodesMemberList() throws {
        let request = try #require(try GoldenRequest.read().first { $0.path == "/v3/cluster/member/list" })
        let message = try GatewayJSON.api.read(
            ByteSlice(utf8: request.reply), as: "etcdserverpb.MemberListResponse")
        let reply = try MemberListResponse(decoding: message)
        #expect(reply.members.map(\.name) == ["default"])
        #expect(reply.members.first?.peerURLs == ["http://127.0.0.1:31480"])
        #expect(reply.members.first?.id == reply.header?.memberID)
    }

    /// Ambiguous requests, and how 3.5.1 understood them according to its recorded responses.
    @Test(
        "ambiguous requests are interpreted as in etcd 3.5.1",
        arguments: [
            (#"{"key":"Zm9v","prev_kv":true,"prevKv":false}"#, PutRequest(key: "foo")),
            (#"{"key":"Zm9v","prevKv":false,"prev_kv":true}"#, PutRequest(key: "foo")),
            (#"{"key":"Zm9v","prevKv":null,"prev_kv":true}"#, PutRequest(key: "foo")),
            (#"{"key":"Zm9v","prevKv":true}"#, PutRequest(key: "foo", prevKV: true)),
            (#"{"key":"Zm9v","value":[97,null,98]}"#, PutRequest(key: "foo", value: [97, 0, 98])),
            (#"{"key":"YQ==","key":"Zm9v","lease":"null"}"#, PutRequest(key: "foo")),
            (#"{"lease":" -7","value":"\n","ke\u0079":"Zm9v"}"#, PutRequest(key: "foo", lease: -7)),
        ])
    func resolvesAmbiguityLikeEtcd(_ text: String, _ expected: PutRequest) throws {
        let message = try GatewayJSON.api.read(ByteSlice(utf8: text), as: "etcdserverpb.PutRequest")
        #expect(message == expected.encoded())
    }

    @Test("if several fields of a oneof are set, the highest-numbered one wins")
    func highestOneofFieldWins() throws {
        let put = RequestOp(request: .requestPut(PutRequest(key: "a")))
        for text in [
            #"{"success":[{"request_range":{"key":"Zm9v"},"request_put":{"key":"YQ=="}}]}"#,
            #"{"success":[{"requestPut":{"key":"YQ=="},"request_range":{"key":"Zm9v"}}]}"#,
        ] {
            let message = try GatewayJSON.api.read(ByteSlice(utf8: text), as: "etcdserverpb.TxnRequest")
            #expect(message == TxnRequest(success: [put]).encoded())
        }
    }

    /// Converts a request and compares the result with the recorded response.
    private func compare(_ request: GoldenRequest, _ call: CallSchema) throws {
        let inStream = call.kind == .bidirectional
        var stream = GatewayStream(request.bytes)
        do throws(GatewayRejection) {
            _ = try GatewayJSON.api.read(from: &stream, as: call.request)
        } catch {
            // The gateway itself rejects the request, so its error is the whole response.
            let failure = GatewayError(error, inStream: inStream)
            var body = ByteBuffer()
            failure.write(into: &body)
            // The recorded release was built with an older version of Go, which writes this character differently.
            let expected = request.reply.replacingOccurrences(of: "\\u007f", with: "\\x7f")
            #expect(body.view.lossyText == expected, "\(request.path) \(request.bytes)")
            #expect(failure.status == request.status, "\(request.path) \(request.bytes)")
            return
        }
        if request.status == 200 { return }
        // The request is valid, so the error must come from the server and not from the gateway.
        let failure = try JSONDecoder().decode(Failure.self, from: Data(request.reply.utf8))
        let isFromServer = ["etcdserver: ", "election: ", "\"leader\" field"].contains { failure.message.hasPrefix($0) }
        #expect(isFromServer, "\(request.path) \(request.bytes) is accepted; 3.5.1 replies \(failure.message)")
        // Converting the error to JSON again gives the same text.
        let error = GatewayError(code: failure.code, message: failure.message)
        var body = ByteBuffer()
        error.write(into: &body)
        #expect(body.view.lossyText == request.reply && error.status == request.status)
    }

    /// The JSON body of an error response.
    private struct Failure: Decodable {
        var code: Int
        var message: String
    }

    /// Converts JSON to the protobuf message `name` and back to JSON.
    private func rewritten(_ text: String, as name: String) throws -> String {
        let message = try GatewayJSON.api.read(ByteSlice(utf8: text), as: name)
        var output = ByteBuffer()
        try GatewayJSON.api.write(message, as: name, into: &output)
        return output.view.lossyText
    }
}
