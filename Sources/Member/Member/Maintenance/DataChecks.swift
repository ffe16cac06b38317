// DataChecks.swift: checks that every member has the same data.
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
// (EtcdServer/Cluster/CheckingData.swift).
//
// IN ETCD    server/etcdserver/corrupt.go: corruptionChecker.
// READ NEXT  LeaseClock.swift
// SHOWN BY   DataCheckTests; random runs of the simulator, in which no alarm may be raised

import Alarms
import EtcdAPI
import Identifiers
import MVCC
import Membership
import StateMachine
import Trace

/// When the checks are due.
struct DataChecks {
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

    fileprivate var newest: Schedule
    fileprivate var compactions: Schedule

    var next: Int64 { min(newest.next, compactions.next) }

    init(_ options: Member.Options) {
        newest = Schedule(every: options.dataCheckMilliseconds)
        compactions = Schedule(every: options.compactionCheckMilliseconds)
    }
}

extension ServingHalf {
    /// Begins the checks that are due.
    mutating func checkData(into output: inout Output) {
        guard now >= dataChecks.next else { return }
        let (isNewestDue, areCompactionsDue) = (dataChecks.newest.isDue(at: now), dataChecks.compactions.isDue(at: now))
        guard isLeader, state.membership.peers.count > 1 else { return }
        if areCompactionsDue { compareCompaction(before: nil, into: &output) }
        if isNewestDue, !longReads.isComparing, let cursor = try? state.store.openHash(at: .zero) {
            longReads.beginComparison(cursor)
        }
    }

    /// Compares the hash of the last compaction before this revision.
    private func compareCompaction(before revision: Revision?, into output: inout Output) {
        let hash = state.store.compactionHashes.last { hash in revision.map { hash.revision < $0 } ?? true }
        if let hash { output.effects.append(.compareHash(hash)) }
    }

    /// Raises the alarm for members whose hash differs.
    ///
    /// The hash also depends on the revision of the last compaction. A member that was compacted at another revision
    /// has another hash although its data is right, so it is not compared (MVCC/KeyspaceHash.swift). If the check of a
    /// compaction had to leave out a member, the leader also compares the hashes of the compaction before that one.
    mutating func hashesReported(
        _ others: [MemberID: KeyspaceHash], comparedWith own: KeyspaceHash, into output: inout Output
    ) {
        guard isLeader else { return }
        var hashes = others.filter { $0.value.compacted == own.compacted }.mapValues(\.hash)
        hashes[id] = own.hash
        let count = state.membership.peers.count
        let suspects = Self.suspects(in: hashes, of: count)
        for member in suspects where !state.alarms.contains(.corrupt, of: member) {
            queueAlarm(.activate, .corrupt, of: member)
        }
        if suspects.isEmpty, hashes.count < count, state.store.compactionHashes.contains(own) {
            compareCompaction(before: own.revision, into: &output)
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
