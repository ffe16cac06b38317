// CorruptionChecker.swift: checks that every member has the same data.
//
// All members apply the same entries, so they should all have the same data. But a faulty disk, a bug or an operator
// copying files around can change one member's database. Raft won't notice, because it only compares logs, and clients
// would get different answers from different members. To detect this, the leader can hash its keys and have the shell
// fetch everyone else's hash:
//
//     leader                                         shell                              other members
//     hash of its keys at revision 90  --compare-->  GET /members/hashkv, revision 90  ====>  hash at revision 90
//     raise CORRUPT of member 3  <--hashesReported-- { member 2: a1f0, member 3: 77b2 }  <====
//
// There are two periodic checks, both off by default:
//
//     full check         Hashes all keys up to the latest revision. It catches a difference anywhere in the keyspace,
//                        but every member has to read its whole database. Followers that haven't reached the revision
//                        are skipped. Enabled by --corrupt-check-time.
//     compaction check   Compares the hashes that members compute anyway while compacting. It costs nothing extra, but
//                        only catches a difference after the next compaction. Enabled by the CompactHashCheck feature
//                        gate and scheduled by --compact-hash-check-time.
//
// Hashes can't reveal a follower that has extra revisions or compactions, so both checks also look for one that's ahead
// of the leader. That's only proof of corruption once the leader has applied everything the follower could have.
//
// A server can also compare its data with its peers' at startup, before it serves any clients
// (EtcdServer/Startup/InitialCorruptionCheck.swift).
//
// IN ETCD    server/etcdserver/corrupt.go: corruptionChecker.
// READ NEXT  Lessor.swift
// SHOWN BY   CorruptionCheckerTests; random runs of the simulator, in which no alarm may be raised

import Apply
import EtcdAPI
package import Identifiers
internal import MVCC
import Membership
import Work

/// A member's answer to the leader's request for a hash.
package struct HashReport: Hashable, Sendable {
    /// Nil if the member has already compacted the requested revision.
    package let hash: UInt32?
    /// The member has compacted its history at least this far.
    package let compacted: Revision
    /// The member's store has reached at least this revision.
    package let revision: Revision

    package init(hash: UInt32?, compacted: Revision, revision: Revision) {
        self.hash = hash
        self.compacted = compacted
        self.revision = revision
    }

    /// What we learn from a member that can't hash `revision` because it has been compacted.
    package init(hasCompacted revision: Revision) { self.init(hash: nil, compacted: revision, revision: revision) }

    fileprivate func isAhead(of store: borrowing Store) -> Bool {
        revision > store.revision || compacted > max(store.compacted, .zero)
    }
}

/// The reports for one of the leader's hashes, waiting until it's safe to compare them.
private struct Comparison {
    let own: KeyspaceHash
    let others: [MemberID: HashReport]
    /// The leadership confirmation round to wait for, and then the log index to apply.
    var confirmation: Int?
    var readIndex: LogIndex?

    /// Whether any member that's still ahead of the leader must have diverged. Call it again until it returns true.
    mutating func isConclusive(
        _ shared: borrowing SharedState, _ consensus: inout ConsensusHalf, into output: inout Output
    ) -> Bool {
        guard others.values.contains(where: { $0.isAhead(of: shared.state.store) }) else { return true }

        // A healthy follower can be ahead too: it may apply entries faster than the leader, or be following a newer
        // one. A linearizable read that starts after the reports have arrived rules out both (Raft thesis, section
        // 6.4). First, a quorum has to confirm that this member is still the leader.
        let round = confirmation ?? consensus.nextConfirmation
        confirmation = round
        guard consensus.status.lastConfirmation >= round else {
            consensus.confirmLeadership(into: &output)
            return false
        }

        // Its commit index then covers everything that the followers had applied, so wait until it has applied as much.
        let index = readIndex ?? consensus.status.committed
        readIndex = index
        return shared.applied >= index
    }
}

struct CorruptionChecker {
    /// What members have in common if they agree on the data.
    private struct Vote: Hashable {
        let hash: UInt32?
        let isAheadOfLeader: Bool
    }

    struct Schedule {
        /// Milliseconds between checks, or 0 if the check is off.
        let interval: Int64
        private(set) var next: Int64

        init(every interval: Int64) {
            self.interval = interval
            next = interval > 0 ? 0 : .max
        }

        /// Returns whether a check is due and, if it is, schedules the next one.
        mutating func isDue(at now: Int64) -> Bool {
            guard now >= next else { return false }
            next = now + interval
            return true
        }
    }

    private var fullCheck: Schedule
    private var compactionCheck: Schedule
    /// The full check's hash, while it's being computed.
    private var hash: HashCursor?
    private var comparisons: [Comparison] = []

    init(_ options: Member.Options) {
        fullCheck = Schedule(every: options.corruptCheckMilliseconds)
        compactionCheck = Schedule(every: options.compactionCheckMilliseconds)
    }

    func nextWake(_ shared: borrowing SharedState) -> Int64? {
        if hash != nil { return .atOnce }
        return shared.isLeader ? min(fullCheck.next, compactionCheck.next) : nil
    }

    /// Starts any checks that are due and continues the hash in progress. The peers' hashes arrive later, in `receive`.
    mutating func check(_ shared: inout SharedState, into output: inout Output) {
        let isFullCheckDue = fullCheck.isDue(at: shared.now)
        let isCompactionCheckDue = compactionCheck.isDue(at: shared.now)

        // Only the leader starts checks. Its compaction hash is ready to compare, but the full check has to compute one
        // first. Revision zero means the latest.
        if isFullCheckDue || isCompactionCheckDue, shared.isLeader, shared.state.membership.peers.count > 1 {
            if isCompactionCheckDue { Self.compareCompaction(before: nil, shared, into: &output) }
            if isFullCheckDue, hash == nil { hash = try? shared.state.store.openHash(at: .zero) }
        }

        // Hashing the whole keyspace at once would hold up requests and heartbeats, so do one slice per call. The
        // cursor's revision is fixed, so writes in between don't affect the result. When it's done, ask the peers for
        // their hashes at the same revision.
        guard let cursor = hash else { return }
        var slice = shared.turn.slice
        defer { shared.turn.charge(slice) }
        do throws(StoreError) {
            guard try shared.state.store.runSlice(cursor, from: shared.state.backend, &slice) == .finished else {
                return
            }
            output.effects.append(.compareHash(cursor.result))
            hash = nil
        } catch { shared.fail("the database cannot be read: \(error)", into: &output) }
    }

    /// Cancels the hash in progress because the database is being replaced.
    mutating func abandon(_ shared: inout SharedState) { hash.take()?.end(&shared) }

    /// Starts a hash comparison for the last compaction before `revision`, or for the latest one if that's nil.
    private static func compareCompaction(
        before revision: Revision?, _ shared: borrowing SharedState, into output: inout Output
    ) {
        let hash = shared.state.store.compactionHashes.last { hash in revision.map { hash.revision < $0 } ?? true }
        if let hash { output.effects.append(.compareHash(hash)) }
    }

    /// Queues the peers' reports for `compareReports`.
    mutating func receive(_ others: [MemberID: HashReport], for own: KeyspaceHash) {
        comparisons.append(Comparison(own: own, others: others))
    }

    /// Finishes the comparisons that are conclusive. A member that's no longer the leader drops them all.
    mutating func compareReports(
        _ proposals: inout ProposalBatches, _ shared: inout SharedState, _ consensus: inout ConsensusHalf,
        into output: inout Output
    ) {
        for var comparison in exchange(&comparisons, with: []) where shared.isLeader {
            if comparison.isConclusive(shared, &consensus, into: &output) {
                Self.compare(comparison.others, with: comparison.own, &proposals, &shared, into: &output)
            } else {
                comparisons.append(comparison)
            }
        }
    }

    /// Compares the peers' reports with the leader's own data, and proposes a CORRUPT alarm for each member that has
    /// diverged.
    private static func compare(
        _ others: [MemberID: HashReport], with own: KeyspaceHash, _ proposals: inout ProposalBatches,
        _ shared: inout SharedState, into output: inout Output
    ) {
        // A hash also depends on how far the history has been compacted (MVCC/KeyspaceHash.swift). A healthy member
        // with a different compacted revision has a different hash, so leave it out. A false alarm would stop all
        // writes. But a member that's still ahead of the leader disagrees with it whatever its hash is.
        var votes = [shared.id: Vote(hash: own.hash, isAheadOfLeader: false)]
        for (member, report) in others {
            let isComparable = report.hash != nil && report.compacted == own.compacted
            let isAhead = report.isAhead(of: shared.state.store)

            // A history that ends without any keys has two valid hashes. Either one is a vote for the leader's.
            let hash: UInt32? = own.matches(report.hash) ? own.hash : report.hash
            if isComparable || isAhead { votes[member] = Vote(hash: hash, isAheadOfLeader: isAhead) }
        }

        // Let the majority decide which hash is right. The leader gets one vote like everyone else, since it could be
        // the corrupt member itself.
        let count = shared.state.membership.peers.count
        let suspects = suspects(in: votes, of: count)
        for member in suspects where !shared.state.alarms.contains(.corrupt, of: member) {
            proposals.queueOwnCommand(AlarmCalls.command(.activate, .corrupt, of: member), &shared)
        }

        // If a compaction check found nothing but had to leave a member out, that member may just be behind. Try the
        // previous compaction, going back until everyone is covered or the leader runs out of hashes.
        if suspects.isEmpty, votes.count < count, shared.state.store.compactionHashes.contains(own) {
            compareCompaction(before: own.revision, shared, into: &output)
        }
    }

    /// Returns the members whose vote differs from the majority's, in a cluster of `count` members. If the votes
    /// differ but none has a majority, returns `.none` as the only suspect, which raises an alarm with member ID 0.
    private static func suspects(in votes: [MemberID: Vote], of count: Int) -> [MemberID] {
        let groups = Dictionary(grouping: votes.keys) { votes[$0] }
        if groups.count == 1 { return [] }

        // It takes a majority of the whole cluster to blame a member, not just of those that answered. With three
        // members, the hashes A, A, B point to the third. A, B and no answer show that something is wrong, but not
        // where.
        guard let majority = groups.values.first(where: { $0.count > count / 2 }) else { return [.none] }
        return votes.keys.filter { !majority.contains($0) }.sorted()
    }
}
