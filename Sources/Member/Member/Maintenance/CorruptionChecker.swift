// CorruptionChecker.swift: checks that every member has the same data.
//
// All members apply the same entries, so their keys are equal. But a faulty disk, a bug, or an operator who copies
// files can change the data of one member. Raft does not notice that: it compares logs, not the data. Clients would
// then read different values from different members. To find this, the leader can compare its data with that of the
// others:
//
//     leader                                         shell                              other members
//     hash of its keys at revision 90  --compare-->  GET /members/hashkv, revision 90  ====>  hash at revision 90
//     raise CORRUPT of member 3  <--hashesReported-- { member 2: a1f0, member 3: 77b2 }  <====
//
// THERE ARE TWO CHECKS. Both are off by default.
//
//     newest data    hashes all keys up to the newest revision. It finds every difference, but each member has to read
//                    its whole database. A follower that has not reached the revision is not compared.
//                    --corrupt-check-time
//     compactions    compares the hashes that each member has computed during its last compactions anyway. This costs
//                    nothing, but finds a difference only after the next compaction.
//                    the gate CompactHashCheck, --compact-hash-check-time
//
// A starting server can also compare its own data with that of the others before it serves clients
// (EtcdServer/Cluster/CorruptionChecks.swift).
//
// IN ETCD    server/etcdserver/corrupt.go: corruptionChecker.
// READ NEXT  Lessor.swift
// SHOWN BY   DataCheckTests; random runs of the simulator, in which no alarm may be raised

import Alarms
import EtcdAPI
import Identifiers
import MVCC
import Membership
import StateMachine
import Work

struct CorruptionChecker {
    struct Schedule {
        /// In milliseconds; 0 if the check is off.
        let interval: Int64
        private(set) var next: Int64

        init(every interval: Int64) {
            self.interval = interval
            next = interval > 0 ? 0 : .max
        }

        /// Whether a check is due now. The next one follows after the interval.
        mutating func isDue(at now: Int64) -> Bool {
            guard now >= next else { return false }
            next = now + interval
            return true
        }
    }

    private var newest: Schedule
    private var compactions: Schedule
    /// The hash of the newest data, while it is computed.
    private var hash: HashCursor?

    init(_ options: Member.Options) {
        newest = Schedule(every: options.dataCheckMilliseconds)
        compactions = Schedule(every: options.compactionCheckMilliseconds)
    }

    func nextWake(_ shared: borrowing SharedState) -> Int64? {
        if hash != nil { return .atOnce }
        return shared.isLeader ? min(newest.next, compactions.next) : nil
    }

    /// Begins the checks that are due, and computes a slice of the hash.
    mutating func check(_ shared: inout SharedState, into output: inout Output) {
        let isNewestDue = newest.isDue(at: shared.now)
        let areCompactionsDue = compactions.isDue(at: shared.now)
        if isNewestDue || areCompactionsDue, shared.isLeader, shared.state.membership.peers.count > 1 {
            if areCompactionsDue { Self.compareCompaction(before: nil, shared, into: &output) }
            if isNewestDue, hash == nil { hash = try? shared.state.store.openHash(at: .zero) }
        }
        guard let cursor = hash else { return }
        var slice = shared.turn.slice
        defer { shared.turn.count(slice) }
        do throws(StoreError) {
            guard try shared.state.store.runSlice(cursor, from: shared.state.backend, &slice) == .finished else {
                return
            }
            output.effects.append(.compareHash(cursor.result))
            hash = nil
        } catch { shared.fail("the database cannot be read: \(error)", into: &output) }
    }

    /// Ends the hash, because the database is replaced.
    mutating func abandon(_ shared: inout SharedState) { hash.take()?.end(&shared) }

    /// Compares the hash of the last compaction before this revision.
    private static func compareCompaction(
        before revision: Revision?, _ shared: borrowing SharedState, into output: inout Output
    ) {
        let hash = shared.state.store.compactionHashes.last { hash in revision.map { hash.revision < $0 } ?? true }
        if let hash { output.effects.append(.compareHash(hash)) }
    }

    /// Raises the alarm for members whose hash differs.
    ///
    /// The hash also depends on the revision of the last compaction. A member that was compacted at another revision
    /// has another hash although its data is right, so it is not compared (MVCC/KeyspaceHash.swift). If the check of a
    /// compaction had to leave out a member, the leader also compares the hashes of the compaction before that one.
    static func compare(
        _ others: [MemberID: KeyspaceHash], with own: KeyspaceHash, _ proposals: inout Proposals,
        _ shared: inout SharedState, into output: inout Output
    ) {
        guard shared.isLeader else { return }
        var hashes = others.filter { $0.value.compacted == own.compacted }.mapValues(\.hash)
        hashes[shared.id] = own.hash
        let count = shared.state.membership.peers.count
        let suspects = suspects(in: hashes, of: count)
        for member in suspects where !shared.state.alarms.contains(.corrupt, of: member) {
            proposals.queueOwnCommand(AlarmCalls.command(.activate, .corrupt, of: member), &shared)
        }
        if suspects.isEmpty, hashes.count < count, shared.state.store.compactionHashes.contains(own) {
            compareCompaction(before: own.revision, shared, into: &output)
        }
    }

    /// The members whose hash differs from that of a majority of `count` members. If no majority has the same hash, the
    /// wrong member is unknown: the result is `.none`, and the alarm contains the member ID 0.
    private static func suspects(in hashes: [MemberID: UInt32], of count: Int) -> [MemberID] {
        let groups = Dictionary(grouping: hashes.keys) { hashes[$0] }
        if groups.count == 1 { return [] }
        guard let majority = groups.values.first(where: { $0.count > count / 2 }) else { return [.none] }
        return hashes.keys.filter { !majority.contains($0) }.sorted()
    }
}
