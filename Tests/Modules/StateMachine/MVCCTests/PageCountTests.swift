// PageCountTests.swift: a paginated list returns exact counts, and its total cost is linear.

import Bytes
import EtcdAPI
import Identifiers
import MVCC
import Protobuf
import RandomGenerator
import Testing

@Suite("Paginated lists")
struct PageCountTests {
    private func key(_ number: Int) -> String { "k\(100_000 + number)" }

    /// A store with `count` even-numbered keys, which leaves the odd numbers free for later inserts.
    private func makeStore(_ count: Int) throws -> Fixture {
        let fixture = try Fixture()
        for number in 0..<count { try fixture.put(key(2 * number), "v") }
        return fixture
    }

    /// Returns the response, and adds up the work for it.
    private func page(_ request: RangeRequest, of fixture: Fixture, work: inout Int) throws -> RangeResponse {
        let receiver = try fixture.begin(request)
        while try !fixture.runSlice(receiver, budget: 1000) {}
        work += receiver.work.reduce(0, +)
        return try RangeResponse(decoding: receiver.bytes.slice())
    }

    @Test("paging through a list takes linear work, even across members and during writes", arguments: [1, 3])
    func paginationTakesLinearWork(members: Int) throws {
        let keys = 1_000
        let stores = try (0..<members).map { _ in try makeStore(1_000) }
        var request = RangeRequest(key: "k", rangeEnd: "l", limit: 10, revision: stores[0].store.revision)
        var work = 0
        for number in 0..<keys / 10 {
            let response = try page(request, of: stores[number % members], work: &work)
            #expect(response.count == keys - 10 * number && response.more == (response.count > 10))
            #expect(response.kvs.map(\.key.lossyText) == (0..<10).map { key(20 * number + 2 * $0) })

            // The next page starts just after the last key. Meanwhile, insert and delete scattered keys, which a list
            // at a fixed revision must not see.
            request.key = ByteSlice((response.kvs.last?.key.array ?? []) + [0])
            for store in stores {
                try store.put(key(2 * (number * 37 % keys) + 1), "new")
                try store.delete(key(2 * (number * 53 % keys)))
            }
        }
        // Recounting the remaining keys for every page would take over 50,000 units of work.
        #expect(work < 5 * members * keys)
    }

    @Test("a count taken in the middle of a transaction isn't reused by later reads of that revision")
    func insideTransaction() throws {
        let fixture = try makeStore(10)
        let page = RangeRequest(key: "k", rangeEnd: "l", limit: 1)
        let put = RequestOp(request: .requestPut(PutRequest(key: "k8")))
        let laterPut = RequestOp(request: .requestPut(PutRequest(key: "k9")))
        try fixture.txn(TxnRequest(success: [put, RequestOp(request: .requestRange(page)), laterPut]))
        #expect(try fixture.range(page).count == 12)
    }

    @Test("a read of a single key doesn't take its count from an open-ended list")
    func singleKey() throws {
        let fixture = try makeStore(10)
        _ = try fixture.range(RangeRequest(key: "k", rangeEnd: [0], limit: 1))
        var work = 0
        #expect(try page(RangeRequest(key: "k100000"), of: fixture, work: &work).count == 1)
    }

    @Test("abandoned lists can't grow the cache without bound, so the oldest has to be counted again")
    func evictsOldestCachedCount() throws {
        let fixture = try makeStore(20)
        for number in 0..<300 {
            _ = try fixture.range(RangeRequest(key: "k", rangeEnd: ByteSlice(utf8: "l\(number)"), limit: 1))
        }
        var work = 0
        _ = try page(RangeRequest(key: "k", rangeEnd: "l0", limit: 1), of: fixture, work: &work)
        #expect(work >= 20)
    }

    @Test("every page reports the exact count of its range, whatever pages were read before")
    func countsAreExact() throws {
        let fixture = try makeStore(60)
        var random = RandomGenerator(seed: 1)
        for _ in 0..<1_500 {
            if random.roll(20) == 0 { try fixture.put(key(random.roll(120)), "v") }
            if random.roll(20) == 0 { try fixture.delete(key(random.roll(120))) }
            var request = RangeRequest(
                key: ByteSlice(utf8: key(random.roll(130))),
                rangeEnd: random.pick(["l", [0], ByteSlice(utf8: key(90))]), limit: Int64(1 + random.roll(4)),
                revision: Revision(rawValue: fixture.store.revision.rawValue - Int64(random.roll(3))),
                minModRevision: Revision(rawValue: random.roll(4) == 0 ? 30 : 0))
            let page = try fixture.range(request, budget: 1 + random.roll(30))
            let limit = Int(exchange(&request.limit, with: 0))
            let unpaged = try fixture.range(request)
            #expect(page.count == unpaged.count && page.more == (unpaged.kvs.count > limit))
            #expect(page.kvs == Array(unpaged.kvs.prefix(limit)))
        }
    }
}
