// TraceStoreTests.swift: the trace events of the store.

import Bytes
import EtcdAPI
import Identifiers
import MVCC
import RandomGenerator
import Testing
import Trace

@Suite("Trace events of the store")
struct TraceStoreTests {
    private func bytes(_ text: String) -> TraceBytes { TraceBytes(ByteSlice(utf8: text)) }

    @Test("each change, range, transaction and compaction step is one event, in order, with its cause")
    func tracesEachOperation() throws {
        let fixture = try Fixture()
        let memory = MemoryTraceSink()
        fixture.store.trace = Tracer(
            to: TraceRecorder(TraceOrigin(member: 8, epoch: BootEpoch(rawValue: 1)), sink: memory))
        try fixture.put("a", "1")
        try fixture.delete("a")
        try fixture.txn(
            TxnRequest(
                compare: [Compare(result: .equal, target: .create, key: "a")],
                success: [RequestOp(request: .requestPut(PutRequest(key: "a", value: "3")))]))
        _ = try fixture.range(RangeRequest(key: "a", rangeEnd: ByteSlice([0])))
        try fixture.compact(3)
        let hash = try fixture.hash()

        let records = memory.records
        let expected: [Trace.Event] = [
            .revisionWritten(
                RevisionWritten(
                    key: bytes("a"), change: .put, main: 2, sub: 0, create: 2, version: 1, generation: 1,
                    value: bytes("1"), valueBytes: 1)),
            .revisionWritten(
                RevisionWritten(key: bytes("a"), change: .delete, main: 3, sub: 0, create: 0, version: 0, generation: 1)
            ),
            .comparisonEvaluated(
                ComparisonEvaluated(
                    key: bytes("a"), rangeEnd: TraceBytes(), property: .createRevision, relation: .equal,
                    wanted: TraceOperand(number: 0), exists: false, actual: TraceOperand(number: 0), holds: true)),
            .txnDecided(TxnDecided(compares: 1, succeeded: true, operations: 1)),
            .revisionWritten(
                RevisionWritten(
                    key: bytes("a"), change: .put, main: 4, sub: 0, create: 4, version: 1, generation: 2,
                    value: bytes("3"), valueBytes: 1)),
            .rangeEvaluated(
                RangeEvaluated(
                    key: bytes("a"), rangeEnd: TraceBytes(ByteSlice([0])), revision: 4, found: 1, returned: 1)),
            .compactionScheduled(CompactionScheduled(revision: 3, before: -1, current: 4)),
            .compactionIndexDone(CompactionIndexDone(revision: 3, keys: 1, kept: 1)),
            .compactionStep(CompactionStep(revision: 3, examined: 2, removed: [TraceRevision(main: 2, sub: 0)])),
            .compactionDone(CompactionDone(revision: 3, removed: 1)),
            .hashComputed(HashComputed(revision: 4, compacted: 3, hash: UInt64(hash.hash))),
        ]
        #expect(records.map(\.event) == expected)
        // The compaction's first event is the cause of all its later ones.
        for record in records[7...9] { #expect(record.causes == [records[6].sequence]) }
    }

    @Test("a transaction is traced once, however many slices its response takes", arguments: [1, 3, 1000])
    func tracesTransactionOnce(budget: Int) throws {
        let fixture = try Fixture()
        for key in ["a", "b", "c"] { try fixture.put(key, "1") }
        fixture.budget = budget
        let memory = MemoryTraceSink()
        fixture.store.trace = Tracer(
            to: TraceRecorder(TraceOrigin(member: 8, epoch: BootEpoch(rawValue: 1)), sink: memory))
        let ranges = Array(
            repeating: RequestOp(request: .requestRange(RangeRequest(key: "a", rangeEnd: "d"))), count: 3)
        let put = RequestOp(request: .requestPut(PutRequest(key: "d")))
        #expect(try fixture.txn(TxnRequest(success: ranges)).responses.count == 3)
        #expect(try fixture.txn(TxnRequest(success: ranges + [put])).responses.count == 4)
        #expect(memory.records.map(\.event).count { if case .txnDecided = $0 { true } else { false } } == 2)
        #expect(memory.records.map(\.event).count { if case .rangeEvaluated = $0 { true } else { false } } == 6)
    }

    @Test("a read of one key is traced once, with the value that it returned", arguments: [1, 3, 1000])
    func tracesReturnedValue(budget: Int) throws {
        let fixture = try Fixture()
        try fixture.put("a", "old")
        try fixture.put("a", String(repeating: "n", count: 200_000))
        fixture.budget = budget
        let memory = MemoryTraceSink()
        fixture.store.trace = Tracer(
            to: TraceRecorder(TraceOrigin(member: 8, epoch: BootEpoch(rawValue: 1)), sink: memory))
        _ = try fixture.range(RangeRequest(key: "a", revision: 2))
        _ = try fixture.range(RangeRequest(key: "a"))
        _ = try fixture.range(RangeRequest(key: "a", keysOnly: true))
        _ = try fixture.range(RangeRequest(key: "a", countOnly: true))
        _ = try fixture.range(RangeRequest(key: "b"))

        let old = TraceValue(value: "old", valueBytes: 3, modified: 2)
        let long = TraceValue(value: bytes(String(repeating: "n", count: 32)), valueBytes: 200_000, modified: 3)
        #expect(
            memory.records.compactMap { RangeEvaluated.payload(of: $0.event)?.values } == [[old], [long], [], [], []])
    }

    /// The changes of one key that are still in the history, oldest first.
    private struct KnownChanges {
        var all: [(main: Int64, isDelete: Bool)] = []

        /// The generation that the last change's event should report: one more than the number of earlier deletions.
        /// With eight or more earlier changes, the store doesn't count them and reports 0.
        var generation: Int {
            let older = all.dropLast()
            return older.count < 8 ? 1 + older.count(where: \.isDelete) : 0
        }

        /// Removes what a compaction deletes: all changes before the newest one up to `revision`, and that one too
        /// if it is an older deletion.
        mutating func compact(_ revision: Int64) {
            guard let newest = all.lastIndex(where: { $0.main <= revision }) else { return }
            let isGone = all[newest].isDelete && all[newest].main < revision
            all.removeFirst(isGone ? newest + 1 : newest)
        }
    }

    @Test(
        "the generation of a change is reported if its key has a short history", arguments: Settings.seeds(40)
    )
    func reportsGenerationForShortHistories(seed: UInt64) throws {
        var random = RandomGenerator(seed: seed)
        let fixture = try Fixture()
        let memory = MemoryTraceSink()
        fixture.store.trace = Tracer(
            to: TraceRecorder(TraceOrigin(member: 8, epoch: BootEpoch(rawValue: 1)), sink: memory))
        var known: [String: KnownChanges] = [:]
        var expected: [Int] = []
        for _ in 0..<200 {
            let key = random.pick(["a", "b", "c"])
            let revision = fixture.store.revision.rawValue
            if random.once(in: 12) {
                let target = max(fixture.store.compacted.rawValue + 1, revision - Int64(random.roll(12)))
                guard target <= revision else { continue }
                try fixture.compact(target)
                for key in known.keys { known[key]?.compact(target) }
                continue
            }
            let isDelete = random.once(in: 4)
            if isDelete {
                guard let last = known[key]?.all.last, !last.isDelete else { continue }
                try fixture.delete(key)
            } else {
                try fixture.put(key, "v")
            }
            known[key, default: KnownChanges()].all.append((revision + 1, isDelete))
            expected.append(known[key]?.generation ?? -1)
        }
        let reported = memory.events.compactMap {
            if case .revisionWritten(let written) = $0 { written.generation } else { nil }
        }
        #expect(reported == expected)
        #expect(
            expected.contains(0) && expected.contains { $0 > 1 }, "histories were never long, or never had a deletion")
    }

    @Test("a compaction counts neither deleted keys nor newer ones as kept")
    func countsKeptKeys() throws {
        let fixture = try Fixture()
        let memory = MemoryTraceSink()
        fixture.store.trace = Tracer(
            to: TraceRecorder(TraceOrigin(member: 8, epoch: BootEpoch(rawValue: 1)), sink: memory))
        try fixture.put("deleted", "1")
        try fixture.delete("deleted")
        try fixture.put("kept", "1")
        try fixture.put("newer", "1")
        try fixture.compact(4)
        let expected = Trace.Event.compactionIndexDone(CompactionIndexDone(revision: 4, keys: 2, kept: 1))
        #expect(memory.events.contains(expected))
    }

    @Test("a restart reports what was restored, and the compaction that is resumed")
    func tracesRestoreAndResumedCompaction() throws {
        let fixture = try Fixture()
        for number in 0..<5 { try fixture.put("k", "\(number)") }
        try fixture.beginCompaction(4)
        try fixture.commit()
        let memory = MemoryTraceSink()
        let tracer = Tracer(to: TraceRecorder(TraceOrigin(member: 8, epoch: BootEpoch(rawValue: 2)), sink: memory))
        let backend = try fixture.file.open()
        let store = try Store(restoring: backend, seed: 1, trace: tracer)
        #expect(store.isCompacting == true)
        #expect(
            memory.events == [
                .storeRestored(StoreRestored(revision: 6, compacted: 4, keys: 1, revisions: 5)),
                .compactionScheduled(CompactionScheduled(revision: 4, before: -1, current: 6)),
            ])
    }
}
