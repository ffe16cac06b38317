// CompactionTests.swift: which revisions a compaction keeps, and crashes during a compaction.

import Backend
import Bytes
import EtcdAPI
import Identifiers
import MVCC
import Protobuf
import RandomGenerator
import Testing
import Work

@Suite("Compaction")
struct CompactionTests {
    /// The revisions in the database, as "main_sub" followed by "t" for a tombstone.
    private func stored(_ fixture: Fixture) throws -> [String] {
        var history = try RevisionCursor(of: fixture.backend, from: KeyRevision(main: 0, sub: 0))
        var list: [String] = []
        while history.isValid {
            list.append("\(history.stored.revision)" + (history.stored.isTombstone ? "t" : ""))
            try history.next()
        }
        return list
    }

    @Test("compacting at revision C keeps each key's newest change up to C, but a tombstone only if it's at C")
    func keepsNewestChangePerKey() throws {
        let fixture = try Fixture()

        // The trailing comments give each write's revision.
        try fixture.put("a", "1")  // 2
        try fixture.put("b", "1")  // 3
        try fixture.put("a", "2")  // 4
        try fixture.delete("b")  // 5
        try fixture.put("c", "1")  // 6
        try fixture.delete("c")  // 7
        try fixture.put("a", "3")  // 8
        try fixture.compact(7)
        #expect(try stored(fixture) == ["4_0", "7_0t", "8_0"])
        #expect(fixture.store.keyCount == 2 && fixture.store.olderChangeCount == 1)
        try fixture.compact(8)
        #expect(try stored(fixture) == ["8_0"])
        #expect(fixture.store.keyCount == 1 && fixture.store.olderChangeCount == 0)
    }

    @Test("a constantly written key keeps the right revisions, even with another compaction queued")
    func hotKeyKeepsCorrectRevisions() throws {
        let fixture = try Fixture()
        for number in 0..<500 { try fixture.put("busy", "\(number)") }  // 2 to 501
        try fixture.put("other", "1")  // 502
        func write(_ steps: Int) throws {
            for _ in 0..<steps where fixture.store.isCompacting {
                for _ in 0..<50 { try fixture.put("busy", "again") }
                try fixture.compactionStep(budget: 100)
            }
        }
        try fixture.beginCompaction(400)
        try write(4)
        #expect(fixture.store.isCompacting == true)
        let second = fixture.store.revision.rawValue - 10
        try fixture.beginCompaction(second)
        try write(1000)
        let expected = ["502_0"] + (second...fixture.store.revision.rawValue).map { "\($0)_0" }
        #expect(try stored(fixture) == expected)
    }

    @Test("compactions finish even if they're requested faster than the keys can be scanned")
    func overlappingCompactionsFinish() throws {
        let fixture = try Fixture()

        // The reference store finishes each compaction at once, while `fixture` only gets one small step per request.
        let reference = try Fixture()
        var finished: Set<Revision> = []
        for number in 0..<100 {
            for store in [fixture, reference] {
                try store.put("k\(number % 30)", "\(number)")
                if number % 7 == 0 { try store.delete("k\(number % 11)") }
            }
            guard number >= 30, case let revision = fixture.store.revision.rawValue else { continue }
            try reference.compact(revision - 1)
            try fixture.beginCompaction(revision - 1)
            try fixture.compactionStep(budget: 20)
            finished.insert(fixture.store.finishedCompaction)
            #expect(try fixture.hash(revision).hash == reference.hash(revision).hash)

            // A crash at this point must lead to the same history.
            try fixture.commit()
            let restarted = try fixture.restarted()
            while restarted.store.isCompacting { try restarted.compactionStep() }
            #expect(try stored(restarted) == stored(reference))
        }
        #expect(finished.count > 5)
    }

    @Test("if a compaction deletes the last keys, the revision is still known after a restart")
    func revisionSurvivesCompactingAllKeys() throws {
        let fixture = try Fixture()
        try fixture.put("a", "1")
        try fixture.delete("a")
        try fixture.put("b", "1")
        try fixture.delete("b")
        try fixture.compact(5)
        try fixture.put("c", "1")
        try fixture.delete("c")
        try fixture.compact(7)
        #expect(try stored(fixture) == ["7_0t"])
        try fixture.commit()
        let restarted = try fixture.restarted()
        #expect(restarted.store.revision == 7 && restarted.store.compacted == 7 && !restarted.store.isCompacting)
        #expect(try restarted.put("d", "1").header?.revision == 8)
    }

    @Test("after a crash at any step, the restarted store finishes the compaction and rejects older reads")
    func resumesAfterCrash() throws {
        for crashAfter in 0..<40 {
            let fixture = try Fixture()
            for number in 0..<60 { try fixture.put("k\(number % 9)", "\(number)") }
            for number in 0..<4 { try fixture.delete("k\(number)") }
            try fixture.commit()
            try fixture.beginCompaction(55)
            for _ in 0..<crashAfter where fixture.store.isCompacting {
                try fixture.compactionStep(budget: 2)
            }
            try fixture.commit()
            let restarted = try fixture.restarted()
            #expect(restarted.store.compacted == 55)
            #expect(try rejection { _ = try restarted.range(RangeRequest(key: "k1", revision: 54)) } == .compacted)
            while restarted.store.isCompacting {
                try restarted.compactionStep(budget: 3)
                #expect(try restarted.hash(60).compacted == 55)
            }
            #expect(restarted.store.finishedCompaction == 55 && restarted.store.check() == nil)
            // The result is the same as without a crash.
            let other = try Fixture()
            for number in 0..<60 { try other.put("k\(number % 9)", "\(number)") }
            for number in 0..<4 { try other.delete("k\(number)") }
            try other.compact(55)
            #expect(try stored(restarted) == stored(other), "crash after \(crashAfter) steps")
            #expect(try restarted.hash(60).hash == other.hash(60).hash)
        }
    }

    @Test("the hashes at the last ten compacted revisions stay available and unchanged")
    func keepsLastTenHashes() throws {
        let fixture = try Fixture()
        for number in 0..<60 { try fixture.put("k\(number % 9)", "\(number)") }
        var hashes: [Int64: UInt32] = [:]
        for revision in stride(from: Int64(5), through: 60, by: 5) {
            hashes[revision] = try fixture.hash(revision).hash
            try fixture.compact(revision)
        }
        for revision in stride(from: Int64(15), through: 60, by: 5) {
            #expect(try fixture.hash(revision).hash == hashes[revision])
            #expect(try fixture.hash(revision).compacted == revision - 5)
        }
        for revision in [Int64(10), 14, 59] {
            #expect(try rejection { _ = try fixture.hash(revision) } == .compacted)
        }
    }

    @Test("a compaction resumed after a restart saves no hash, which would differ and look like corruption")
    func resumedHash() throws {
        let fixture = try Fixture()
        for _ in 0..<20 { try fixture.put("a", "1") }
        try fixture.beginCompaction(21)
        while fixture.store.compactedChanges == 0 { try fixture.compactionStep(budget: 4) }
        #expect(fixture.store.compactedChanges <= 4, "one slice deleted more than its budget allows")
        try fixture.commit()
        let restarted = try fixture.restarted()
        while restarted.store.isCompacting { try restarted.compactionStep() }
        #expect(restarted.store.compactionHashes == [])
    }

    @Test("the hashes before and after a compaction match each other, even if no key exists at its revision")
    func hashesMatchAcrossCompaction() throws {
        let fixture = try Fixture()
        var random = RandomGenerator(seed: 1)
        var changedHashes = 0
        for _ in 0..<300 {
            // With an open-ended range, a transaction can delete a key and put it back in the same revision.
            let key: ByteSlice = random.pick(["a", "b"])
            let put = RequestOp(request: .requestPut(PutRequest(key: key, value: "1")))
            let delete = RequestOp(request: .requestDeleteRange(DeleteRangeRequest(key: key, rangeEnd: [0])))
            _ = try fixture.txn(TxnRequest(success: random.pick([[put], [delete], [delete, put]])))
            let revision = fixture.store.revision
            guard revision > fixture.store.compacted, random.once(in: 2) else { continue }

            let cursor = try fixture.store.openHash(at: revision)
            while try !fixture.runSlice(cursor, budget: 2) {}
            try fixture.compact(revision.rawValue, budget: 2)
            let before = cursor.result
            let after = try #require(fixture.store.compactionHashes.last)
            #expect(before.matches(after.hash) && after.matches(before.hash), "at \(revision)")
            #expect(!before.matches(~after.hash) && !after.matches(nil))
            if before.hash != after.hash { changedHashes += 1 }
        }
        #expect(changedHashes > 10)
    }

    @Test("a hash at revision 0 covers the latest revision, even after a compaction at 0")
    func hashAtZero() throws {
        let fixture = try Fixture()
        try fixture.compact(0)
        try fixture.put("a", "1")
        #expect(try fixture.hash(0).hash == fixture.hash(2).hash)
    }

    @Test("each slice of a hash stays within its budget, even if it only finds deleted keys")
    func hashSlices() throws {
        let fixture = try Fixture()
        for number in 0..<20 { try fixture.put("k\(number)", "1") }
        try fixture.delete("k", "l")
        let cursor = try fixture.store.openHash(at: 0)
        var completion = Completion.unfinished
        while completion != .finished {
            var budget = Budget(5)
            completion = try fixture.store.runSlice(cursor, from: fixture.backend, &budget)
            #expect(budget.spent <= 5)
        }
    }

    @Test("a compacted value can't be looked up, even on a member that hasn't deleted it yet")
    func notDeletedYet() throws {
        let fixture = try Fixture()
        try fixture.put("key", "1")
        try fixture.put("key", "2")
        try fixture.beginCompaction(3)
        var budget = Budget.unlimited
        let isFound = try fixture.store.keyValue("key", at: 2, in: fixture.backend, &budget) != nil
        #expect(!isFound)
    }

    @Test("a compaction waits for reads at older revisions, and only for those")
    func waitsForOlderReads() throws {
        let fixture = try Fixture()
        for number in 0..<30 { try fixture.put("k\(number % 10)", "\(number)") }
        let request = RangeRequest(key: ByteSlice([0]), rangeEnd: ByteSlice([0]), revision: 20)
        let expected = try fixture.range(request).kvs
        let cursor = try fixture.begin(request)
        #expect(try !fixture.runSlice(cursor, budget: 2))
        try fixture.beginCompaction(25)
        #expect(try rejection { _ = try fixture.range(request) } == .compacted)
        for _ in 0..<20 { try fixture.compactionStep() }
        #expect(fixture.store.isCompacting && fixture.store.isCompactionWaiting)
        while try !fixture.runSlice(cursor, budget: 1) {}
        let reply = cursor.bytes.slice()
        #expect(try RangeResponse(decoding: reply).kvs == expected)
        #expect(fixture.store.isCompactionWaiting == false)
        while fixture.store.isCompacting { try fixture.compactionStep() }
        // Abandoning a cursor twice is allowed, and afterwards nothing delays the compaction.
        let other = try fixture.store.openHash(at: 0)
        fixture.store.abandon(other)
        fixture.store.abandon(other)
        try fixture.compact(31)
        #expect(fixture.store.olderChangeCount == 0)
    }

    @Test("an old revision of a key is found in few steps, also after many compactions")
    func longHistory() throws {
        let fixture = try Fixture()
        var random = RandomGenerator(seed: 1)
        for round in 1...20 {
            for _ in 0..<300 { try fixture.put("busy", "\(fixture.store.revision.next)") }
            let oldest = max(2, fixture.store.compacted.rawValue + Int64(1 + random.roll(round * 10)))
            try fixture.compact(oldest)
            #expect(fixture.store.check() == nil)
            for revision in stride(from: oldest, through: fixture.store.revision.rawValue, by: 97) {
                let receiver = try fixture.begin(RangeRequest(key: "busy", revision: Revision(rawValue: revision)))
                #expect(try fixture.runSlice(receiver, budget: 1000))
                let bytes = receiver.bytes.slice()
                #expect(try RangeResponse(decoding: bytes).kvs.first?.value.lossyText == "\(revision)")
            }
        }
    }

    @Test("no key goes missing when a three-level index shrinks and then grows into its freed nodes")
    func indexReusesFreedNodes() throws {
        let first = try Fixture()
        for number in 1_000..<4_700 { try first.put("k\(number)", "") }
        try first.commit()
        let fixture = try first.restarted()
        try fixture.delete("k1010", "k4690")

        // This key doesn't have the prefix that the others share.
        try fixture.put("a", "")
        #expect(fixture.store.check() == nil)
        try fixture.compact(fixture.store.revision.rawValue)
        #expect(fixture.store.check() == nil)
        for number in 1_000..<5_000 { try fixture.put("m\(number)", "") }

        // The 20 keys that survived the deletion, "a", and the 4,000 new ones.
        #expect(try fixture.range(RangeRequest(key: "a", rangeEnd: "z", countOnly: true)).count == 4_021)
    }

    @Test("after many insertions and deletions, order and history are still correct")
    func indexSurvivesRandomChurn() throws {
        let fixture = try Fixture(MemoryFile(capacity: 512 << 20))
        var random = RandomGenerator(seed: 11)
        var liveKeys = Set<String>()
        let count = Settings.isLong ? 200_000 : 6_000
        for round in 0..<6 {
            for _ in 0..<count {
                let key =
                    random.pick(["/registry/pods/", "/registry/", "", "zz"])
                    + String(random.roll(2 * count), radix: 36)
                if key.isEmpty { continue }
                if random.once(in: 3), liveKeys.contains(key) || random.once(in: 9) {
                    try fixture.delete(key)
                    liveKeys.remove(key)
                } else {
                    try fixture.put(key, "\(round)")
                    liveKeys.insert(key)
                }
            }
            if round % 2 == 1 {
                // Deleting all keys with one prefix merges nodes of the ordered index.
                try fixture.delete("/registry/pods/", "/registry/pods0")
                liveKeys = liveKeys.filter { !$0.hasPrefix("/registry/pods/") }
            }
            try fixture.compact(fixture.store.revision.rawValue)
            try fixture.commit()
            #expect(fixture.store.check() == nil)
            let all = try fixture.range(RangeRequest(key: ByteSlice([0]), rangeEnd: ByteSlice([0]), keysOnly: true))
            #expect(
                all.kvs.map { $0.key.utf8Text ?? "" } == liveKeys.sorted { $0.utf8.lexicographicallyPrecedes($1.utf8) })
            #expect(fixture.store.olderChangeCount == 0)
            let restarted = try fixture.restarted()
            #expect(restarted.store.check() == nil)
            #expect(
                try restarted.range(RangeRequest(key: ByteSlice([0]), rangeEnd: ByteSlice([0]), keysOnly: true)).kvs
                    == all.kvs)
        }
    }
}
