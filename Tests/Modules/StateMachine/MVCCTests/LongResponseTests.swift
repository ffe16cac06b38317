// LongResponseTests.swift: a response that's sized first and sent in chunks equals one that's built all at once.

import Bytes
import EtcdAPI
import Identifiers
import MVCC
import Protobuf
import RandomGenerator
import Testing
import Work

@Suite("Long responses")
struct LongResponseTests {
    private func key(_ number: Int) -> ByteSlice { ByteSlice(utf8: "k\(10 + number)") }

    private func randomRange(_ random: inout RandomGenerator) -> RequestOp {
        let range = RangeRequest(
            key: key(random.roll(10)), rangeEnd: "l", limit: random.pick([0, 0, 3, 9]),
            sortOrder: random.pick([.unordered, .unordered, .descend]),
            sortTarget: random.pick([.key, .key, .mod, .value]),
            keysOnly: random.roll(6) == 0, countOnly: random.roll(9) == 0)
        return RequestOp(request: .requestRange(range))
    }

    /// With a small budget, a response is long from 8 KB on. With a large one, all of these are short.
    @Test(
        "a sliced response equals an unsliced one, even while its keys are overwritten and compacted", arguments: 1...20
    )
    func slicedResponseIgnoresLaterWrites(seed: UInt64) throws {
        var random = RandomGenerator(seed: seed)
        let reference = try Fixture()
        let sliced = try Fixture()

        // Give both stores the same 20 keys. Stepping by 7 makes their revision order differ from their key order.
        for number in 0..<20 {
            let value = ByteSlice([UInt8](repeating: UInt8(random.roll(3)), count: 900 + random.roll(300)))
            for fixture in [reference, sliced] { try fixture.put(PutRequest(key: key(number * 7 % 20), value: value)) }
        }
        let nested = TxnRequest(success: [
            randomRange(&random), RequestOp(request: .requestPut(PutRequest(key: key(0), value: "new", prevKV: true))),
        ])
        let request = TxnRequest(success: [
            randomRange(&random), RequestOp(request: .requestTxn(nested)),
            RequestOp(request: .requestDeleteRange(DeleteRangeRequest(key: key(10), rangeEnd: "l", prevKV: true))),
            randomRange(&random),
        ])

        // One store responds in tiny slices, with a put and a compaction after each. That put has a response too, so
        // `isInterfering` keeps the callback from recursing.
        var slices = 0
        var isInterfering = false
        sliced.budget = 1 + random.roll(6)
        sliced.whileResponding = { [self] fixture in
            guard !isInterfering else { return }
            isInterfering = true
            defer { isInterfering = false }
            slices += 1
            try fixture.put(PutRequest(key: key(slices % 25), value: "later"))
            try fixture.beginCompaction(fixture.store.revision.rawValue)
            try fixture.compactionStep()
        }
        #expect(try sliced.txn(request) == reference.txn(request))
        let isWaiting = sliced.store.isCompactionWaiting
        #expect(slices > 10 && !isWaiting)
    }

    /// A store with four values of 200 KB.
    private func largeValues() throws -> Fixture {
        let fixture = try Fixture()
        let value = ByteSlice([UInt8](repeating: 1, count: 200_000))
        for number in 0..<4 { try fixture.put(PutRequest(key: key(number), value: value)) }
        return fixture
    }

    @Test("a single key is returned even if its value is too large for a short response")
    func largeValue() throws {
        #expect(try largeValues().range(RangeRequest(key: key(0))).kvs.map(\.value.count) == [200_000])
    }

    @Test("the responses after a transaction's last range are sent once, with the last piece")
    func trailingPut() throws {
        let fixture = try largeValues()
        fixture.budget = 100
        let get = RequestOp(request: .requestRange(RangeRequest(key: "k", rangeEnd: "l")))
        let put = RequestOp(request: .requestPut(PutRequest(key: "z")))
        #expect(try fixture.txn(TxnRequest(success: [get, put])).responses.count == 2)
    }

    @Test("a long response holds no values between slices, and its budget limits each piece")
    func holdsNoValuesBetweenSlices() throws {
        let fixture = try largeValues()
        try fixture.put("k", String(repeating: "v", count: 5_000))
        let receiver = try fixture.begin(RangeRequest(key: "k", rangeEnd: "l"))
        for _ in 0..<2 { _ = try fixture.runSlice(receiver, budget: 100) }
        #expect(receiver.response.heldBytes < 5_000)
        #expect(receiver.bytes.count < 400_000)
    }

    @Test("a streamed range fills each message before sending it")
    func streamFillsEachMessage() throws {
        let fixture = try largeValues()
        let request = RangeRequest(key: "k", rangeEnd: key(3)).encoded()
        let response = try fixture.store.stream(RangeRequest.View(decoding: request.view), fixture.header)
        var buffer = ByteBuffer()
        var outputs: [SliceOutput] = []
        while outputs.last != .whole {
            var budget = Budget(1)
            outputs.append(try response.runSlice(in: &fixture.store, fixture.backend, &budget, into: &buffer))
        }
        outputs.removeAll { $0 == .nothing }
        #expect(outputs == [.message, .whole])
    }

    @Test("a long buffered message announces its size and then arrives in pieces, however short the last one is")
    func bufferedMessageArrivesInPieces() {
        let message = ByteSlice([UInt8](repeating: 1, count: 300_000))
        let parts = ReplyParts(copying: message.view)
        var buffer = ByteBuffer()
        var budget = Budget.unlimited
        let expected: [SliceOutput] = [.size(300_000, excess: 256 << 10), .piece(isLast: false), .piece(isLast: true)]
        let outputs = expected.map { _ in parts.takeNext(&budget, into: &buffer) }
        let received = buffer.slice()
        #expect(outputs == expected)
        #expect(received == message)
    }

    @Test(
        "a sort that spans many slices gives the right order, and each slice does bounded work", arguments: [0, 7, 100])
    func sortsWithinBudget(limit: Int) throws {
        let fixture = try Fixture()
        var random = RandomGenerator(seed: 1)
        // The values differ only at their end, and some are equal.
        let lastBytes = (0..<200).map { _ in UInt8(random.roll(150)) }
        for (number, end) in lastBytes.enumerated() {
            let value = ByteSlice([UInt8](repeating: 200, count: 20_000) + [end])
            try fixture.put(PutRequest(key: key(100 + number), value: value))
        }
        let receiver = try fixture.begin(
            RangeRequest(
                key: "k", rangeEnd: "l", limit: Int64(limit), sortOrder: .descend, sortTarget: .value, keysOnly: true))
        while try !fixture.runSlice(receiver, budget: 100) {}

        // Descending by value, with ties in ascending key order.
        let expected = lastBytes.indices.sorted { (lastBytes[$1], $0) < (lastBytes[$0], $1) }.prefix(
            limit == 0 ? .max : limit)
        let bytes = receiver.bytes.slice()
        #expect(try RangeResponse(decoding: bytes).kvs.map(\.key) == expected.map { key(100 + $0) })
        // Sorting 200 values takes at least 199 comparisons of 20 KB, at about one unit of work per KB.
        #expect(receiver.work.reduce(0, +) > 3_800 && receiver.work.allSatisfy { $0 < 800 }, "\(receiver.work)")
    }
}
