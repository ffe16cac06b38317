// GatewayLiveTests.swift: compares the JSON gateway with that of a running etcd, using random requests.
//
// Random requests find cases that are missing in the recorded responses. etcd must understand the JSON written
// here, its responses must be converted without a change, and corrupt JSON must be accepted or rejected by both, with
// the same message.

import Bytes
import EtcdAPI
import Foundation
import Identifiers
import Protobuf
import RandomGenerator
import ServerProcess
import TestSupport
import Testing

@Suite("The JSON gateway of a real etcd", .needsOtherPrograms, .serialized)
struct GatewayLiveTests {
    /// How many random requests of each kind to send. Set ETCD_TEST_ROUNDS for more.
    private let rounds = ProcessInfo.processInfo.environment["ETCD_TEST_ROUNDS"].flatMap { Int($0) } ?? 40

    /// Calls that do not affect this test and cannot crash the server. (etcd crashes on an undefined sort target or
    /// alarm action.)
    private let calls = [
        "/v3/kv/put", "/v3/kv/deleterange", "/v3/kv/compaction", "/v3/lease/grant", "/v3/lease/timetolive",
        "/v3/lease/leases", "/v3/lease/revoke", "/v3/cluster/member/list",
        "/v3/maintenance/status", "/v3/maintenance/hash", "/v3/maintenance/transfer-leadership", "/v3/auth/role/add",
        "/v3/auth/role/get", "/v3/auth/role/list", "/v3/auth/role/revoke", "/v3/auth/user/get", "/v3/auth/user/list",
        "/v3/auth/user/grant", "/v3/auth/user/revoke", "/v3/auth/authenticate", "/v3/lock/unlock",
        "/v3/election/leader",
    ]

    @Test(
        "etcd's gateway accepts our JSON for random requests, and its responses round-trip",
        arguments: [InstalledEtcd.reference, .old])
    func etcdAcceptsOurJSON(_ version: InstalledEtcd) throws {
        let etcd = try ServerProcess(version.server)
        var generator = RandomMessages(seed: 7, onlyKnownEnums: true)
        var requests: [(path: String, body: ByteSlice)] = []
        for path in calls {
            let call = try #require(EtcdAPISchema.call(path))
            for _ in 0..<rounds {
                requests.append((path, try json(generator.message(call.request), as: call.request)))
            }
        }
        var succeeded = 0
        for (request, reply) in zip(requests, try etcd.postToGateway(requests)) {
            let call = try #require(EtcdAPISchema.call(request.path))
            if reply.status == 200 {
                let message = try GatewayJSON.api.read(reply.text, as: call.response)
                #expect(try json(message, as: call.response).lossyText == escaped(reply.text), "\(reply.text)")
                succeeded += 1
            } else {
                // If the request fails, the error must come from the server and not from its gateway.
                let reason = try errorMessage(of: reply)
                #expect(isFromServer(reason), "\(request.path) \(request.body.lossyText): \(reason)")
            }
        }

        // Many random requests fail, but enough must succeed to exercise the response conversion.
        #expect(succeeded > requests.count / 3)
    }

    @Test("values sent as JSON are stored correctly", arguments: [InstalledEtcd.reference, .old])
    func binaryValuesRoundTrip(_ version: InstalledEtcd) throws {
        let etcd = try ServerProcess(version.server)
        var generator = RandomMessages(seed: 8)
        var puts: [PutRequest] = []
        for number in 0..<rounds {
            let bytes = (0..<generator.random.roll(300)).map { _ in UInt8(truncatingIfNeeded: generator.random.next()) }
            puts.append(
                PutRequest(key: ByteSlice([UInt8(number & 0xFF), 0xFF] + bytes.prefix(9)), value: ByteSlice(bytes)))
        }
        var requests = try puts.map { ("/v3/kv/put", try json($0.encoded(), as: "etcdserverpb.PutRequest")) }
        // A zero byte as both key and range end selects every key.
        let all = RangeRequest(key: [0], rangeEnd: [0])
        requests.append(("/v3/kv/range", try json(all.encoded(), as: "etcdserverpb.RangeRequest")))
        let last = try #require(try etcd.postToGateway(requests).last)
        let reply = try RangeResponse(decoding: GatewayJSON.api.read(last.text, as: "etcdserverpb.RangeResponse"))
        #expect(reply.kvs.map(\.key) == puts.map(\.key).sorted())
        #expect(Set(reply.kvs.map(\.value)) == Set(puts.map(\.value)))
        #expect(reply.kvs.map(\.modRevision).max() == reply.header?.revision)
        #expect(try json(reply.encoded(), as: "etcdserverpb.RangeResponse") == last.text)
    }

    /// Only uses the old release: Debian builds the reference with a newer gateway library, whose messages differ.
    @Test("corrupt JSON is accepted or rejected as in etcd, with the same error message")
    func rejectsCorruptJSONLikeEtcd() throws {
        let etcd = try ServerProcess(InstalledEtcd.old.server)
        var generator = RandomMessages(seed: 9)
        let validRequests = [
            ("/v3/kv/txn", #"{"compare":[{"key":"YQ==","result":"GREATER","target":"MOD","mod_revision":"12"}]}"#),
            ("/v3/kv/txn", #"{"success":[{"request_put":{"key":"YQ==","value":"YmFy"}},{"requestTxn":{}}]}"#),
            ("/v3/kv/put", #"{"key":"Zm9vYmFy","value":"YmF6YmF6","lease":"0","prev_kv":true,"ignoreLease":false}"#),
            ("/v3/auth/user/add", #"{"name":"n\u00e9\n\"","password":"","options":{"no_password":true}}"#),
            ("/v3/lease/timetolive", #"{ "ID" : 77 , "keys" : [ false , null , 1.5e3 ] }"#),
        ]
        // The bytes to inject: JSON syntax, whitespace, control characters and invalid UTF-8.
        let bytes = Array(#"{}[]:,"\ue0-19.+truefalsn=/AZ"#.utf8) + [0, 0x20, 0x0A, 0x7F, 0xC3, 0xE2, 0xFF]
        var requests: [(path: String, body: ByteSlice)] = []
        // Apply one to three random mutations to each request.
        for _ in 0..<(rounds * 15) {
            let (path, text) = validRequests[generator.random.roll(validRequests.count)]
            var body = Array(text.utf8)
            for _ in 0...generator.random.roll(3) where !body.isEmpty {
                let offset = generator.random.roll(body.count)
                switch generator.random.roll(4) {
                case 0: body.remove(at: offset)
                case 1: body.insert(bytes[generator.random.roll(bytes.count)], at: offset)
                case 2: body[offset] = bytes[generator.random.roll(bytes.count)]
                default:
                    if generator.random.roll(4) == 0 {
                        body.removeLast(body.count - offset)
                    } else {
                        body.swapAt(offset, 0)
                    }
                }
            }
            requests.append((path, ByteSlice(body)))
        }

        // If we accept a request, etcd's gateway must too. If we reject it, the error messages must match.
        var rejected = 0
        for (request, reply) in zip(requests, try etcd.postToGateway(requests)) {
            let call = try #require(EtcdAPISchema.call(request.path))
            do throws(GatewayRejection) {
                _ = try GatewayJSON.api.read(request.body, as: call.request)
                if reply.status != 200 {
                    let reason = (try? errorMessage(of: reply)) ?? ""
                    #expect(isFromServer(reason), "\(request.body) is accepted; etcd replies \(reason)")
                }
            } catch {
                var body = ByteBuffer()
                GatewayError(error, inStream: false).write(into: &body)
                let ours = try errorMessage(of: ServerProcess.Reply(status: reply.status, text: body.slice()))
                // The library of etcd 3.4 gives another name to the type of an unknown value.
                let theirs = try errorMessage(of: reply)
                #expect(
                    ours == theirs || ours.contains(" for enum ") && theirs.contains(" for enum "), "\(request.body)")
                #expect(reply.status == 400)
                rejected += 1
            }
        }
        // Both results must have occurred. Otherwise the mutations were too small or too large to test anything.
        #expect(rejected > requests.count / 4 && rejected < requests.count * 9 / 10)
    }

    /// Escapes the characters that upstream etcd's gateway escapes, but Debian's build leaves as they are.
    private func escaped(_ text: ByteSlice) -> String {
        ["<": "003c", ">": "003e", "&": "0026", "\u{2028}": "2028", "\u{2029}": "2029"].reduce(text.lossyText) {
            $0.replacingOccurrences(of: $1.key, with: "\\u" + $1.value)
        }
    }

    private func json(_ message: ByteSlice, as name: String) throws -> ByteSlice {
        var text = ByteBuffer()
        try GatewayJSON.api.write(message, as: name, into: &text)
        return text.slice()
    }

    private struct Failure: Decodable {
        var message: String
    }

    private func errorMessage(of reply: ServerProcess.Reply) throws -> String {
        try JSONDecoder().decode(Failure.self, from: Data(reply.text.array)).message
    }

    /// Whether an error came from the server behind the gateway, which means the JSON was accepted.
    private func isFromServer(_ reason: String) -> Bool {
        ["etcdserver: ", "election: ", "auth: "].contains { reason.hasPrefix($0) }
    }
}
