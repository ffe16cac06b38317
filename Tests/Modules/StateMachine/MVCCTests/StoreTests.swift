// StoreTests.swift: the effect of each kind of request.

import Bytes
import EtcdAPI
import Identifiers
import MVCC
import Protobuf
import Testing
import Work

@Suite("Put, get and delete")
struct StoreTests {
    @Test("a put creates a revision and a version, and the old version can still be read")
    func putKeepsOldVersions() throws {
        let fixture = try Fixture()
        #expect(fixture.store.revision == 1)
        #expect(try fixture.put("a", "1").header?.revision == 2)
        #expect(try fixture.put("b", "1").header?.revision == 3)
        let response = try fixture.put(PutRequest(key: "a", value: "2", prevKV: true))
        #expect(response.header == ResponseHeader(clusterID: 7, memberID: 8, revision: 4, raftTerm: 2))
        let first = KeyValue(key: "a", createRevision: 2, modRevision: 2, version: 1, value: "1")
        let second = KeyValue(key: "a", createRevision: 2, modRevision: 4, version: 2, value: "2")
        #expect(response.prevKV == first)

        let now = try fixture.range(RangeRequest(key: "a"))
        #expect(now.kvs == [second] && now.count == 1 && !now.more && now.header?.revision == 4)
        let then = try fixture.range(RangeRequest(key: "a", revision: 3))
        #expect(then.kvs == [first] && then.header?.revision == 4)
        #expect(try fixture.range(RangeRequest(key: "c")).count == 0)
    }

    @Test("a deletion ends a generation, and the next put starts a new one")
    func deletionEndsGeneration() throws {
        let fixture = try Fixture()
        try fixture.put("a", "1")
        try fixture.put("a", "2")
        #expect(try fixture.delete("a").deleted == 1)
        #expect(fixture.store.revision == 4)
        #expect(try fixture.delete("a").deleted == 0)
        #expect(fixture.store.revision == 4 && fixture.store.changes.isEmpty)
        try fixture.put("a", "3")
        let kvs = try fixture.range(RangeRequest(key: "a")).kvs
        #expect(kvs == [KeyValue(key: "a", createRevision: 5, modRevision: 5, version: 1, value: "3")])
        #expect(try fixture.range(RangeRequest(key: "a", revision: 4)).kvs.isEmpty)
        #expect(try fixture.range(RangeRequest(key: "a", revision: 3)).kvs.first?.version == 2)
    }

    @Test("deleting a range creates one revision, with one sub revision per key in key order")
    func rangeDeletion() throws {
        let fixture = try Fixture()
        for key in ["c", "a", "b", "x"] { try fixture.put(key, key) }
        let response = try fixture.delete(DeleteRangeRequest(key: "a", rangeEnd: "d", prevKV: true))
        #expect(response.deleted == 3 && response.prevKVs.map(\.key) == ["a", "b", "c"])
        #expect(fixture.store.revision == 6)
        #expect(fixture.store.changes.map(\.revision.sub) == [0, 1, 2])
        #expect(fixture.store.changes.allSatisfy { $0.isDelete && $0.revision.main == 6 })
        #expect(try fixture.range(RangeRequest(key: "a", rangeEnd: ByteSlice([0]))).kvs.map(\.key) == ["x"])
    }

    @Test("only a single zero byte makes a range open-ended, so a longer end doesn't delete every key")
    func zeroPrefix() throws {
        let fixture = try Fixture()
        try fixture.put("a", "1")
        #expect(try fixture.delete("\0a", "\0b").deleted == 0)
    }

    @Test("a comparison that pauses is finished before the next one starts, or a false one could pass")
    func pausedComparison() throws {
        let fixture = try Fixture()
        for key in ["a", "b", "c", "c"] { try fixture.put(key, "1") }
        let isNew = Compare(result: .equal, target: .version, key: "a", targetUnion: .version(1))
        var allAreNew = isNew
        allAreNew.rangeEnd = "d"
        fixture.budget = 1
        #expect(try fixture.txn(TxnRequest(compare: [allAreNew, isNew])).succeeded == false)
    }

    @Test("a range honors its limit, count-only, keys-only and revision filter options")
    func rangeHonorsOptions() throws {
        let fixture = try Fixture()
        for key in ["a", "b", "c", "d"] { try fixture.put(key, "v" + key) }
        try fixture.put("b", "again")
        let limited = try fixture.range(RangeRequest(key: "a", rangeEnd: "z", limit: 2))
        #expect(limited.kvs.map(\.key) == ["a", "b"] && limited.more && limited.count == 4)
        let counted = try fixture.range(RangeRequest(key: "a", rangeEnd: "z", limit: 2, countOnly: true))
        #expect(counted.kvs.isEmpty && !counted.more && counted.count == 4)
        let keys = try fixture.range(RangeRequest(key: "a", rangeEnd: "c", keysOnly: true))
        #expect(
            keys.kvs == [
                KeyValue(key: "a", createRevision: 2, modRevision: 2, version: 1),
                KeyValue(key: "b", createRevision: 3, modRevision: 6, version: 2),
            ])
        let filtered = try fixture.range(
            RangeRequest(key: "a", rangeEnd: "z", limit: 1, minModRevision: 4, maxModRevision: 6))
        #expect(filtered.kvs.map(\.key) == ["b"] && filtered.more && filtered.count == 4)
        #expect(try fixture.range(RangeRequest(key: "c", rangeEnd: "a")).count == 0)
    }

    @Test("a range sorts by each target as etcd does, even if no sort order is given")
    func rangeSortsLikeEtcd() throws {
        let fixture = try Fixture()
        try fixture.put("c", "1")
        try fixture.put("a", "3")
        try fixture.put("b", "2")
        try fixture.put("c", "1")
        /// The returned keys joined together, followed by "+" if the limit left some out.
        func keys(_ target: RangeRequest.SortTarget, _ order: RangeRequest.SortOrder, limit: Int64 = 0) throws -> String
        {
            let response = try fixture.range(
                RangeRequest(key: "a", rangeEnd: "z", limit: limit, sortOrder: order, sortTarget: target))
            return response.kvs.map { $0.key.utf8Text ?? "" }.joined() + (response.more ? "+" : "")
        }
        #expect(try keys(.key, .descend) == "cba")
        #expect(try keys(.key, .ascend, limit: 1) == "a+")
        #expect(try keys(.value, .ascend) == "cba")
        #expect(try keys(.value, .descend, limit: 2) == "ab+")
        #expect(try keys(.mod, .ascend) == "abc")
        #expect(try keys(.mod, .unordered) == "abc")
        #expect(try keys(.create, .ascend) == "cab")
        #expect(try keys(.version, .descend) == "cab")
        // Without an order, etcd would only sort the first limit + 1 = 2 keys (a and b), and return b.
        #expect(try keys(.value, .unordered, limit: 1) == "c+")
        #expect(try keys(.value, .ascend, limit: 1) == "c+")
        let filtered = RangeRequest(key: "a", rangeEnd: "z", limit: 1, sortTarget: .value, minModRevision: 1)
        #expect(try fixture.range(filtered).kvs.map(\.key) == ["c"])
    }

    @Test("reads at future and compacted revisions are rejected")
    func rejectsUnavailableRevisions() throws {
        let fixture = try Fixture()
        for number in 0..<5 { try fixture.put("a", "\(number)") }
        #expect(try rejection { _ = try fixture.range(RangeRequest(key: "a", revision: 7)) } == .futureRevision)
        #expect(try fixture.range(RangeRequest(key: "a", revision: -1)).count == 1)
        try fixture.compact(4)
        #expect(try rejection { _ = try fixture.range(RangeRequest(key: "a", revision: 3)) } == .compacted)
        #expect(try fixture.range(RangeRequest(key: "a", revision: 4)).kvs.first?.value == "2")
        #expect(try rejection { try fixture.compact(4) } == .compacted)
        #expect(try rejection { try fixture.compact(7) } == .futureRevision)
    }

    @Test("a put is rejected if its lease does not exist, or if it keeps the value of a missing key")
    func putNeedsExistingLeaseAndKey() throws {
        let fixture = try Fixture()
        #expect(try rejection { try fixture.put("a", "1", lease: 5) } == .leaseNotFound)
        #expect(try rejection { try fixture.put(PutRequest(key: "a", ignoreValue: true)) } == .keyNotFound)
        #expect(fixture.store.revision == 1)
        fixture.leases = [5]
        try fixture.put("a", "1", lease: 5)
        #expect(fixture.store.changes.first?.lease == 5)
        try fixture.put(PutRequest(key: "a", ignoreValue: true))
        #expect(
            try fixture.range(RangeRequest(key: "a")).kvs.first
                == KeyValue(
                    key: "a", createRevision: 2, modRevision: 3, version: 2, value: "1"))
        try fixture.put("a", "2", lease: 5)
        try fixture.put(PutRequest(key: "a", value: "3", ignoreLease: true))
        let keys = try fixture.range(RangeRequest(key: "a", keysOnly: true)).kvs
        #expect(keys == [KeyValue(key: "a", createRevision: 2, modRevision: 5, version: 4, lease: 5)])
    }

    @Test("when a lease ends, its keys are deleted in one revision, in key order")
    func revocationDeletesKeysInOneRevision() throws {
        let fixture = try Fixture()
        for key in ["b", "a", "c"] { try fixture.put(key, "") }
        // The rows of b and a in the index.
        try fixture.store.deleteKeys([0, 1], in: &fixture.backend)
        #expect(fixture.store.revision == 5)
        #expect(fixture.store.changes.map { fixture.store.key(of: $0).lossyText } == ["a", "b"])
        try fixture.store.deleteKeys([], in: &fixture.backend)
        #expect(fixture.store.revision == 5)
    }

    @Test("listing the leased keys leaves out those without a lease, now or at an earlier revision")
    func leasedKeys() throws {
        let fixture = try Fixture()
        fixture.leases = [5]
        for _ in 0..<2 {
            try fixture.put("leased", "1", lease: 5)
            try fixture.put("permanent", "1")
        }
        var leases: [LeaseID] = []
        try fixture.store.forEachKeyWithLease(in: fixture.backend) { _, lease in leases.append(lease) }
        #expect(leases == [5])

        var next: ByteSlice = "a"
        var budget = Budget.unlimited
        var leased: [(key: ByteView, lease: LeaseID)] = []
        _ = try fixture.store.findLeasedKeys(from: &next, at: 3, in: fixture.backend, &budget, into: &leased) { _ in 5 }
        let keys = leased.map { $0.key.lossyText }
        #expect(keys == ["leased"])
    }

    @Test("the metrics count range requests, transactions and keys the way etcd does")
    func metricsMatchEtcd() throws {
        let compare = Compare(result: .greater, target: .version, key: "a")
        let get = RequestOp(request: .requestRange(RangeRequest(key: "a")))
        let put = RequestOp(request: .requestPut(PutRequest(key: "a")))
        let putWithPrevious = RequestOp(request: .requestPut(PutRequest(key: "a", prevKV: true)))
        let deleteWithPrevious = RequestOp(request: .requestDeleteRange(DeleteRangeRequest(key: "a", prevKV: true)))
        let cases: [(TxnRequest, String)] = [
            (TxnRequest(compare: [compare], success: [get]), "gets 2, txns 1, keys 1"),
            (TxnRequest(compare: [compare], success: [put]), "gets 1, txns 0, keys 1"),
            (TxnRequest(success: [putWithPrevious]), "gets 1, txns 1, keys 1"),
            (TxnRequest(success: [deleteWithPrevious]), "gets 1, txns 1, keys 0"),
        ]
        for (request, expected) in cases {
            let fixture = try Fixture()
            try fixture.put("a", "1")
            try fixture.txn(request)
            let counts = fixture.store.operations
            let actual = "gets \(counts.gets), txns \(counts.transactions), keys \(fixture.store.existingKeyCount)"
            #expect(actual == expected)
        }
    }

    @Test("comparing one key's value is estimated to cost less than a write")
    func cheapComparison() throws {
        let fixture = try Fixture()
        try fixture.put("a", "1")
        let request = TxnRequest(compare: [Compare(result: .equal, target: .value, key: "a")]).encoded()
        var budget = Budget.unlimited
        fixture.store.estimate(try TxnRequest.View(decoding: request.view), &budget)
        #expect(budget.spent < Store.costOfChange)
    }

    @Test("a restart restores the whole history")
    func restartRestoresHistory() throws {
        let fixture = try Fixture()
        try fixture.put("a", "1")
        try fixture.put("b", "1")
        try fixture.put("a", "2")
        try fixture.delete("b")
        try fixture.commit()
        let again = try fixture.restarted()
        #expect(again.store.revision == 5 && again.store.compacted == -1)
        #expect(try again.range(RangeRequest(key: "a")).kvs == fixture.range(RangeRequest(key: "a")).kvs)
        #expect(try again.range(RangeRequest(key: "b")).count == 0)
        #expect(try again.range(RangeRequest(key: "b", revision: 4)).count == 1)
        #expect(try again.hash().hash == fixture.hash().hash)
    }
}
