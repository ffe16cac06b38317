// RealStoreTests.swift: comparing the store with that of etcd, request by request.
//
// Both receive the same random requests: the store as encoded messages, etcd as JSON through its gateway. All
// responses must be equal, except for the IDs and the term in the header. Errors must have the same code and
// text. HashKV is compared at many revisions, before and after compactions, through the URL that etcd members use
// among themselves.

import Bytes
import EtcdAPI
import Foundation
import Identifiers
import JSON
import MVCC
import Protobuf
import RandomGenerator
import ServerProcess
import TestSupport
import Testing

extension ServerProcess {
    /// Sends a request through the gateway. Returns the response, or the error as "code text".
    func call<Request: WireMessage, Response: WireMessage>(
        _ path: String, _ request: Request, _ name: String, _ reply: String, as _: Response.Type = Response.self
    ) throws -> Result<Response, Rejected> {
        var body = ByteBuffer()
        try GatewayJSON.api.write(request.encoded(), as: "etcdserverpb." + name, into: &body)
        let text = ByteSlice(utf8: try curl(path, "-d", body.view.lossyText))
        let json = try JSONValue(parsing: text.view)
        if let error = json["message"]?.string { return .failure(Rejected("\(json["code"]?.integer() ?? 0) \(error)")) }
        return .success(try Response(decoding: try GatewayJSON.api.read(text, as: "etcdserverpb." + reply)))
    }

    /// Requests a hash through the peer URL, as another member would.
    func hash(_ revision: Int64) throws -> (hash: UInt32, compacted: Int64)? {
        let text = ByteSlice(utf8: try curl("/members/hashkv", peer: true, "-XGET", "-d", "{\"revision\":\(revision)}"))
        let reply = try? JSONValue(parsing: text.view)
        guard let reply, let hash: UInt32 = reply["hash"]?.integer() else { return nil }
        return (hash, reply["compact_revision"]?.integer() ?? 0)
    }
}

/// The error of a rejected request, as text.
struct Rejected: Error, Equatable {
    let text: String
    init(_ text: String) { self.text = text }
    init(_ error: APIError) { text = "\(error.code.rawValue) \(error)" }
}

@Suite("Comparison with a real etcd", .needsOtherPrograms, .serialized)
struct RealStoreTests {
    /// Returns the result of our store in the same form as etcd's.
    private func localResult<Response>(_ body: () throws -> Response) throws -> Result<Response, Rejected> {
        do {
            return .success(try body())
        } catch let error as StoreError {
            guard case .rejected(let rejection) = error else { throw error }
            return .failure(Rejected(rejection))
        }
    }

    /// Keeps only the revision, because cluster, member and term differ.
    private func masked(_ header: ResponseHeader?) -> ResponseHeader? {
        header.map { ResponseHeader(revision: $0.revision) }
    }

    /// Sends one random put, delete, range read or transaction to both stores, and compares the responses.
    private func compare(_ real: ServerProcess, _ fixture: Fixture, _ random: inout RandomRequests, _ label: String)
        throws
    {
        switch random.random.roll(10) {
        case 0..<4:
            let request = random.put()
            guard RequestCheck.check(try view(request)) == nil else { return }
            var actual = try localResult { try fixture.put(request) }
            var expected = try real.call("/v3/kv/put", request, "PutRequest", "PutResponse", as: PutResponse.self)
            actual = actual.map { PutResponse(header: masked($0.header), prevKV: $0.prevKV) }
            expected = expected.map { PutResponse(header: masked($0.header), prevKV: $0.prevKV) }
            #expect(actual == expected, "\(label) \(request)")
        case 4:
            let request = random.delete()
            var actual = try localResult { try fixture.delete(request) }
            var expected = try real.call(
                "/v3/kv/deleterange", request, "DeleteRangeRequest", "DeleteRangeResponse",
                as: DeleteRangeResponse.self)
            actual = actual.map {
                DeleteRangeResponse(header: masked($0.header), deleted: $0.deleted, prevKVs: $0.prevKVs)
            }
            expected = expected.map {
                DeleteRangeResponse(header: masked($0.header), deleted: $0.deleted, prevKVs: $0.prevKVs)
            }
            #expect(actual == expected, "\(label) \(request)")
        case 5, 6:
            let request = random.range()
            var actual = try localResult { try fixture.range(request, budget: 2) }
            var expected = try real.call(
                "/v3/kv/range", request, "RangeRequest", "RangeResponse", as: RangeResponse.self)
            actual = actual.map {
                RangeResponse(header: masked($0.header), kvs: $0.kvs, more: $0.more, count: $0.count)
            }
            expected = expected.map {
                RangeResponse(header: masked($0.header), kvs: $0.kvs, more: $0.more, count: $0.count)
            }
            #expect(actual == expected, "\(label) \(request)")
        default:
            let request = random.txn()
            let bytes = request.encoded()
            let rejection = RequestCheck.check(try TxnRequest.View(decoding: bytes.view))
            // etcd crashes if a transaction deletes a key and then wants to keep its value.
            guard !random.crashesEtcd(request) else { return }
            var actual: Result<TxnResponse, Rejected> =
                try rejection.map { .failure(Rejected($0)) } ?? localResult { try fixture.txn(request) }
            var expected = try real.call("/v3/kv/txn", request, "TxnRequest", "TxnResponse", as: TxnResponse.self)
            actual = actual.map {
                TxnResponse(header: masked($0.header), succeeded: $0.succeeded, responses: $0.responses)
            }
            expected = expected.map {
                TxnResponse(header: masked($0.header), succeeded: $0.succeeded, responses: $0.responses)
            }
            #expect(actual == expected, "\(label) \(request)")
        }
    }

    private func view(_ request: PutRequest) throws -> PutRequest.View {
        // The view outlives these bytes, so callers may only use its lengths and scalar fields.
        let bytes = request.encoded()
        let view = try PutRequest.View(decoding: bytes.view)
        return withExtendedLifetime(bytes) { view }
    }

    @Test("random requests and compactions give the same responses and hashes")
    func responsesAndHashesMatchEtcd() throws {
        for seed in Settings.seeds(1) {
            let real = try ServerProcess(InstalledEtcd.reference.server, flags: ["--unsafe-no-fsync"])
            let fixture = try Fixture()
            var random = RandomRequests(seed: seed)
            random.isForEtcd = true
            for step in 0..<(Settings.isLong ? 1500 : 250) {
                let label = "ETCD_TEST_FIRST_SEED=\(seed) step \(step)"
                random.revision = fixture.store.revision.rawValue
                random.compacted = fixture.store.compacted.rawValue
                try compare(real, fixture, &random, label)
                if step % 90 == 89 { try compareCompaction(real, fixture, &random, label) }
                if step % 30 == 29 { try compareHashes(real, fixture, &random, label) }
            }
        }
    }

    /// Compacts both stores at a random revision. Both must succeed, or fail with the same error.
    private func compareCompaction(
        _ real: ServerProcess, _ fixture: Fixture, _ random: inout RandomRequests, _ label: String
    ) throws {
        let first = max(fixture.store.compacted.rawValue, 1)
        let target = first + Int64(random.random.roll(Int(fixture.store.revision.rawValue - first) + 1))
        let request = CompactionRequest(revision: Revision(rawValue: target), physical: true)
        let expected = try real.call(
            "/v3/kv/compaction", request, "CompactionRequest", "CompactionResponse", as: CompactionResponse.self)
        let actual = try localResult { try fixture.compact(target) }
        switch (actual, expected) {
        case (.success, .success): break
        case (.failure(let left), .failure(let right)): #expect(left == right, "\(label)")
        default: Issue.record("\(label): compaction at \(target): \(actual) and \(expected)")
        }
    }

    /// Compares HashKV at six random revisions between the compacted one and the latest.
    private func compareHashes(
        _ real: ServerProcess, _ fixture: Fixture, _ random: inout RandomRequests, _ label: String
    ) throws {
        let first = max(fixture.store.compacted.rawValue, 1)
        for _ in 0..<6 {
            let at = first + Int64(random.random.roll(Int(fixture.store.revision.rawValue - first) + 1))
            let actual = try fixture.hash(at, budget: 7)
            let expected = try #require(try real.hash(at), "\(label): no hash at \(at)")
            #expect(actual.hash == expected.hash && actual.compacted == expected.compacted, "\(label): hash at \(at)")
        }
    }
}
