// LeaseExpiry.swift: what a leader does with its clock of leases.
//
//     elected, and an entry of its term is applied    starts a new clock, and adds all leases to it in slices
//     a lease is granted or revoked                   adds or removes it
//     a lease has expired                             appends its revocation to its own log
//     every five minutes, if the operator wants it    appends the remaining times of long leases
//     deposed                                         discards the clock
//
// READ NEXT  LeaseCalls.swift
// SHOWN BY   LeaseTests; random runs of the simulator

import Bytes
import EtcdAPI
import Identifiers
import Leases
import MVCC
import Raft
import RaftMessages
import StateMachine
import Trace
import Work

/// What has happened to leases since this member was started, for the metrics.
package struct LeaseCounts: Sendable {
    package fileprivate(set) var revoked = 0
    /// The renewals by this member as leader.
    package fileprivate(set) var renewed = 0
    /// The leases that this member has revoked as leader, because they had expired.
    package fileprivate(set) var expired = 0
    /// The number of granted leases, by TTL: up to 1 s, 2 s, 4 s, ... 2^23 s, and longer.
    package private(set) var granted = [Int](repeating: 0, count: 25)
    /// The sum of their TTLs, in seconds.
    package private(set) var grantedSeconds: Int64 = 0

    mutating func addGrant(_ ttl: Int64) {
        granted[min(Int64.bitWidth - (ttl - 1).leadingZeroBitCount, granted.count - 1)] += 1
        grantedSeconds += ttl
    }
}

/// What an applied entry has done to a lease.
enum LeaseChange {
    case granted(LeaseID, ttl: Int64)
    /// All members reject a revocation if its user lacks a permission, or while the alarm CORRUPT is active.
    case revoked(LeaseID, at: LogIndex, unless: APIError?)
}

struct LeaseExpiry {
    /// Every five minutes, the leader stores the remaining time of leases that have more than that left.
    private static let checkpointMilliseconds = Int64(threshold(300_000, atLeast: 1_000))

    private let options: Member.Options
    private let trace: Tracer
    private let numbers: RequestCounter
    private(set) var counts = LeaseCounts()

    private(set) var clock = LeaseClock()
    /// The leases that a new leader has yet to add to its clock, a few hundred at a time.
    private var leasesToAdd: AnyIterator<[LeaseID]>?
    /// The revocations that are committed but not applied, as far as the log has been `searched`.
    private var revocations: [LeaseID: LogIndex] = [:]
    private var searched = LogIndex.zero

    private var nextCheckpoint = Int64.max
    private var leasesToCheckpoint: AnyIterator<[LeaseID]>?
    private var checkpointsToDelete: Set<LeaseID> = []
    /// The last entry with checkpoints.
    private var lastCheckpoint = LogIndex.zero

    init(_ shared: borrowing SharedState) {
        options = shared.options
        trace = shared.trace
        numbers = shared.numbers.counter
    }

    var hasWork: Bool { leasesToAdd != nil }

    /// Whether this member leads, and its clock contains all leases.
    func isRunning(for raft: RaftStatus) -> Bool { raft.isLeader && clock.term == raft.term && leasesToAdd == nil }

    func isOverdue(_ lease: LeaseID, at now: Int64) -> Bool { clock.deadline(of: lease) ?? .max <= now }

    // MARK: Starting and stopping

    /// Discards the clock of a leader that was deposed, and starts that of a new leader.
    mutating func followLeadership(
        _ state: AppliedLeases, _ consensus: inout ConsensusHalf, _ budget: inout Budget, into output: inout Output
    ) {
        let now = consensus.now
        if clock.term != .zero, clock.term != consensus.status.term || !consensus.status.isLeader {
            if options.flaws.contains(.revokesWhenDeposed), clock.hasExpired(at: now, &budget) {
                revoke(clock.takeExpired(at: now) { _ in false }, state, &consensus, into: &output)
            }
            discardClock()
        }
        // Only after an entry of its own term does a leader know all leases.
        if clock.term == .zero, consensus.status.isLeader, consensus.isOfCurrentTerm(state.applied) {
            clock = LeaseClock(term: consensus.status.term, at: now, seed: options.raft.seed)
            leasesToAdd = state.leases.idsInParts
            if options.checkpointsLeases { nextCheckpoint = now + Self.checkpointMilliseconds }
        }
        while leasesToAdd != nil, !budget.isSpent {
            for id in Self.next(of: &leasesToAdd) {
                budget.spend()
                // It may have been revoked, or granted again, since the election.
                guard clock.deadline(of: id) == nil, let lease = state.leases[id] else { continue }
                let seconds = lease.remaining > 0 ? lease.remaining : lease.ttl
                clock.add(id, until: now + seconds * 1000 + options.electionMilliseconds)
            }
        }
    }

    private mutating func discardClock() {
        clock = LeaseClock()
        leasesToAdd = nil
        revocations = [:]
        searched = .zero
        leasesToCheckpoint = nil
        checkpointsToDelete = []
        lastCheckpoint = .zero
    }

    /// Returns the next few hundred leases, in an order that is the same in every run. Sets `rest` to nil at its end.
    private static func next(of rest: inout AnyIterator<[LeaseID]>?) -> [LeaseID] {
        if let ids = rest?.next() { return ids.sorted() }
        rest = nil
        return []
    }

    // MARK: Entries

    mutating func note(_ change: LeaseChange, at now: Int64) {
        switch change {
        case .granted(let lease, let ttl):
            counts.addGrant(ttl)
            if clock.term != .zero { clock.add(lease, until: now + ttl * 1000) }
        case .revoked(let lease, let index, let error):
            if revocations[lease] == index { revocations[lease] = nil }
            if let error {
                // An alarm can last for hours, and the log must not fill with rejected entries meanwhile.
                return clock.retry(lease, at: now, after: error == .authOldRevision ? 0 : 3000)
            }
            counts.revoked += 1
            clock.remove(lease)
        }
    }

    /// Searches the committed entries that are not applied yet. Usually there are none. But during a job, followers
    /// apply entries that the leader does not, and may already have told a client that its lease is revoked.
    mutating func searchRevocations(after applied: LogIndex, in consensus: borrowing ConsensusHalf) {
        searched = max(searched, applied)
        guard isRunning(for: consensus.status), clock.count > 0 else { return }
        let end = min(consensus.status.committed, searched + options.work.turn)
        while searched < end {
            searched = searched.next
            let entry = consensus.entry(at: searched)
            if let lease = try? Command(entry).revokedLease { revocations[lease] = searched }
            withExtendedLifetime(entry) {}
        }
    }

    /// Whether a revocation of this lease may be committed that is not applied yet.
    func mayBeRevoked(_ lease: LeaseID, _ raft: RaftStatus) -> Bool {
        searched < raft.committed || revocations[lease] != nil
    }

    // MARK: Renewal and expiry

    /// Starts the TTL again. Returns false if the renewal has to wait for an entry: a revocation, or a checkpoint.
    mutating func renew(_ id: LeaseID, _ lease: Leases.Lease, at now: Int64, applied: LogIndex) -> Bool {
        guard clock.renew(id, until: now + lease.ttl * 1000), applied >= lastCheckpoint else { return false }
        guard lease.remaining <= 0 else {
            checkpointsToDelete.insert(id)
            return false
        }
        return true
    }

    mutating func countRenewal() { counts.renewed += 1 }

    /// Appends the revocations of expired leases to this leader's own log.
    ///
    /// Suppose that a leader was paused for a minute, and another one was elected. When the old one continues, all
    /// leases have expired by its clock, but clients have renewed them at the new leader. The leader that measured the
    /// time therefore never forwards a revocation to another leader, and never keeps one for a later term: Raft commits
    /// it only if a majority still follows this leader. (Releases of etcd before 3.5.13 forward it: issue 15247.)
    mutating func revokeExpired(
        sparing waiting: borrowing LeaseQueue, _ state: AppliedLeases, _ consensus: inout ConsensusHalf,
        _ budget: inout Budget,
        into output: inout Output
    ) {
        guard isRunning(for: consensus.status), clock.hasExpired(at: consensus.now, &budget) else { return }
        guard consensus.hasRecentMajority(into: &output), searched >= consensus.status.committed else { return }
        // After a client's revocation, the log may grant the lease again. A second revocation would end the new one.
        let expired = clock.takeExpired(at: consensus.now) { [revocations] in
            waiting.keepsAlive($0) || revocations[$0] != nil
        }
        revoke(expired, state, &consensus, into: &output)
    }

    private mutating func revoke(
        _ leases: [LeaseID], _ state: AppliedLeases, _ consensus: inout ConsensusHalf, into output: inout Output
    ) {
        guard !leases.isEmpty else { return }
        if propose(leases.map { .leaseRevoke(LeaseRevokeRequest(id: $0)) }, state, &consensus, into: &output) {
            counts.expired += leases.count
        } else {
            clock.putBack(leases, at: consensus.now)
        }
    }

    /// Returns false if Raft rejects the commands, for example during a leadership transfer.
    private func propose(
        _ commands: [InternalRaftRequest.Command], _ state: AppliedLeases, _ consensus: inout ConsensusHalf,
        into output: inout Output
    ) -> Bool {
        let ids = commands.map { _ in numbers.next() }
        let entries = zip(commands, ids).map { Entry($0, number: $1, byRootAt: state.authRevision) }
        let first = consensus.status.last.next
        guard consensus.propose(entries, into: &output) else { return false }
        for position in entries.indices where consensus.status.isLeader {
            trace.emit(
                RequestProposed(
                    request: .none, id: ids[position], index: first + position, term: consensus.status.term,
                    sizeBytes: entries[position].data.count))
        }
        return true
    }

    // MARK: Checkpoints

    /// Proposes an entry with the checkpoints that are due, or that renewals want deleted.
    ///
    /// Without checkpoints, a lease of one hour starts again after each election, and may never expire. With the
    /// feature gate `LeaseCheckpoint`, the leader writes the remaining time of long leases to the log every
    /// five minutes, and a new leader continues from there. A renewal of such a lease must first delete its checkpoint,
    /// because the next leader would otherwise continue from the time before the renewal. If Raft rejects the entry,
    /// the older checkpoints remain valid.
    mutating func writeCheckpoints(_ state: AppliedLeases, _ consensus: inout ConsensusHalf, into output: inout Output)
    {
        guard isRunning(for: consensus.status) else { return }
        if consensus.now >= nextCheckpoint {
            nextCheckpoint = consensus.now + Self.checkpointMilliseconds
            leasesToCheckpoint = state.leases.idsInParts
        }
        guard leasesToCheckpoint != nil || !checkpointsToDelete.isEmpty else { return }
        var checkpoints: [LeaseCheckpoint] = []
        for id in Self.next(of: &leasesToCheckpoint) {
            let left = (clock.deadline(of: id) ?? 0) - consensus.now
            if left > Self.checkpointMilliseconds {
                checkpoints.append(LeaseCheckpoint(id: id, remainingTTL: left / 1000))
            }
        }
        checkpoints += checkpointsToDelete.sorted().map { LeaseCheckpoint(id: $0) }
        checkpointsToDelete = []
        let request = LeaseCheckpointRequest(checkpoints: checkpoints)
        if !checkpoints.isEmpty, propose([.leaseCheckpoint(request)], state, &consensus, into: &output) {
            lastCheckpoint = consensus.status.last
        }
    }

    /// For MemberInvariants.swift. Examines every lease.
    func brokenRule(_ state: AppliedLeases, _ consensus: borrowing ConsensusHalf) -> String? {
        guard isRunning(for: consensus.status) else { return nil }
        if clock.count != state.leases.count { return "\(clock.count) leases in its clock" }
        for id in state.leases.ids {
            let latest = consensus.now + state.leases[id]!.ttl * 1000 + 2 * options.electionMilliseconds
            if clock.deadline(of: id) ?? .max > latest { return "no deadline within the TTL of lease \(id)" }
        }
        return nil
    }
}
