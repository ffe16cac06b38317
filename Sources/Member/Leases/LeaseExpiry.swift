// LeaseExpiry.swift: how the leader takes over, expires and checkpoints leases.
//
// Leases are replicated, but their timers (LeaseClock.swift) exist only in the leader's memory and are only valid for
// its term, which ends with the next election. This file keeps them consistent with the Raft log and leader changes:
//
//     when                                            the leader
//     it first applies an entry from its own term     starts a new clock and adds every lease, a batch at a time
//     it applies a grant or a revocation              adds or removes that lease
//     a lease expires                                 appends a revocation to its own Raft log
//     five minutes pass, if checkpoints are enabled   appends the remaining TTLs of long-lived leases
//     it's deposed                                    discards the clock
//
// To follow an expiry, start at `revokeExpired`. On a first read, skip `writeCheckpoints` and
// `findUnappliedRevocations`.
//
// READ NEXT  LeaseCalls.swift
// SHOWN BY   LeaseTests; random runs of the simulator

import Apply
import Bytes
import EtcdAPI
import Identifiers
import MVCC
import Raft
import RaftMessages
import Trace
import Work

/// Lease metrics, counted since this member started.
package struct LeaseCounts: Sendable {
    package fileprivate(set) var revoked = 0
    /// Keepalives that this member has acknowledged as leader.
    package fileprivate(set) var renewed = 0
    /// Revocations of expired leases that this member has proposed as leader.
    package fileprivate(set) var expired = 0
    /// A histogram of granted leases by TTL: up to 1 s, 2 s, 4 s, ... 2^23 s, and longer.
    package private(set) var granted = [Int](repeating: 0, count: 25)
    /// The sum of their TTLs, in seconds.
    package private(set) var grantedSeconds: Int64 = 0

    mutating func addGrant(_ ttl: Int64) {
        granted[min(Int64.bitWidth - (ttl - 1).leadingZeroBitCount, granted.count - 1)] += 1
        grantedSeconds += ttl
    }
}

/// The result of applying a grant or revocation, as reported to the lessor.
enum LeaseChange {
    case granted(LeaseID, ttl: Int64)
    /// If `rejection` is set, every member rejected the revocation with that error. That happens, for example, when its
    /// user lacks a permission or the CORRUPT alarm is active.
    case revocation(LeaseID, at: LogIndex, rejection: APIError?)
}

/// Owns the leader's lease clock, and proposes revocations and checkpoints based on it.
struct LeaseExpiry {
    /// The checkpoint interval, five minutes. Only leases with more time left than this are checkpointed.
    private static let checkpointMilliseconds = Int64(threshold(300_000, atLeast: 1_000))

    private let options: Member.Options
    private let trace: Tracer
    /// Generates request IDs for the entries we propose.
    private let numbers: RequestCounter
    private(set) var counts = LeaseCounts()

    private(set) var clock = LeaseClock()
    /// The leases that a new leader has yet to add to its clock, a few hundred at a time.
    private var leasesToAdd: AnyIterator<[LeaseID]>?
    /// The log index of each committed but unapplied revocation found so far.
    private var revocations: [LeaseID: LogIndex] = [:]
    /// The log index that `findUnappliedRevocations` has reached.
    private var searched = LogIndex.zero
    /// The log index of each revocation that this leader has proposed but not yet applied.
    private var ownRevocations: [LeaseID: LogIndex] = [:]

    private var nextCheckpoint = Int64.max
    /// The leases that the current round of checkpoints has yet to visit, or nil between rounds.
    private var leasesToCheckpoint: AnyIterator<[LeaseID]>?
    /// Leases that have been renewed since they were checkpointed.
    private var checkpointsToDelete: Set<LeaseID> = []
    /// The log index of the last checkpoint entry this leader proposed.
    private var lastCheckpoint = LogIndex.zero

    init(_ shared: borrowing SharedState) {
        options = shared.options
        trace = shared.trace
        numbers = shared.numbers.counter
    }

    var hasWork: Bool { leasesToAdd != nil }

    /// Whether this member is the leader and has finished taking over the leases.
    func isRunning(for raft: RaftStatus) -> Bool { raft.isLeader && clock.term == raft.term && leasesToAdd == nil }

    /// Whether a lease is past its deadline. False if this member isn't timing it.
    func isOverdue(_ lease: LeaseID, at now: Int64) -> Bool { clock.deadline(of: lease) ?? .max <= now }

    // MARK: Starting and stopping

    /// Discards the clock if this member has been deposed, and starts or continues the takeover if it has been elected.
    mutating func followLeadership(
        _ state: AppliedLeases, _ consensus: inout ConsensusHalf, _ budget: inout Budget, into output: inout Output
    ) {
        let now = consensus.now

        // A clock is only valid for one term. Even if this member has been reelected, another leader may have renewed
        // leases in between.
        if clock.term != .zero, clock.term != consensus.status.term || !consensus.status.isLeader {
            if options.flaws.contains(.revokesWhenDeposed), clock.collectExpired(at: now, &budget) {
                revoke(clock.takeExpired(at: now) { _ in false }, state, &consensus, into: &output)
            }
            discardClock()
        }

        // A new leader doesn't know which of the entries it inherited are committed until it commits one from its own
        // term (Raft paper, section 8). Once it has applied that entry, it has seen every earlier grant, revocation and
        // checkpoint, and can start the clock.
        if clock.term == .zero, consensus.status.isLeader, consensus.isOfCurrentTerm(state.applied) {
            clock = LeaseClock(term: consensus.status.term, at: now, seed: options.hashSeeds.leases)
            leasesToAdd = state.leases.idsInParts
            if options.checkpointsLeases { nextCheckpoint = now + Self.checkpointMilliseconds }
        }

        // There may be a million leases, so the takeover can span several turns. Nothing is renewed or expired until
        // it's done.
        while leasesToAdd != nil, !budget.isSpent {
            for id in Self.next(of: &leasesToAdd) {
                budget.spend()

                // Skip a lease that has been revoked since the takeover began, or granted again and so has a timer.
                guard clock.deadline(of: id) == nil, let lease = state.leases[id] else { continue }

                // Resume from the checkpoint if there is one, and otherwise assume the lease was just renewed. Add an
                // election timeout, because the old leader may acknowledge keepalives for that long (LeaseClock.swift).
                let seconds = lease.checkpointedTTL > 0 ? lease.checkpointedTTL : lease.ttl
                clock.add(id, until: now + seconds * 1000 + options.electionMilliseconds)
            }
        }
    }

    private mutating func discardClock() {
        clock = LeaseClock()
        leasesToAdd = nil
        revocations = [:]
        searched = .zero
        ownRevocations = [:]
        leasesToCheckpoint = nil
        checkpointsToDelete = []
        lastCheckpoint = .zero
    }

    /// Returns the next few hundred leases, sorted to keep runs deterministic. Sets `rest` to nil once it's exhausted.
    private static func next(of rest: inout AnyIterator<[LeaseID]>?) -> [LeaseID] {
        if let ids = rest?.next() { return ids.sorted() }
        rest = nil
        return []
    }

    // MARK: Entries

    /// Updates the metrics and, on the leader, the clock after a grant or revocation has been applied.
    mutating func note(_ change: LeaseChange, at now: Int64) {
        switch change {
        case .granted(let lease, let ttl):
            counts.addGrant(ttl)
            if clock.term != .zero { clock.add(lease, until: now + ttl * 1000) }
        case .revocation(let lease, let index, let error):
            if revocations[lease] == index { revocations[lease] = nil }
            if ownRevocations[lease] == index { ownRevocations[lease] = nil }
            if let error {
                // If this was a client's revocation and the leader's own is still to come, the lease mustn't become
                // renewable again. We'd acknowledge a keepalive just before deleting its keys (Member-L1).
                guard ownRevocations[lease] == nil else { return }

                // The revocation was rejected, so if the lease had expired the leader has to try again. A stale auth
                // revision only needs a fresh proposal. Otherwise back off, because an alarm can last for hours and the
                // Raft log would fill up with rejected entries.
                return clock.retry(lease, at: now, after: error == .authOldRevision ? 0 : 3000)
            }
            counts.revoked += 1
            clock.remove(lease)
        }
    }

    /// On the leader, scans a bounded number of committed but unapplied entries for revocations.
    ///
    /// Usually there are no such entries. But while the leader is busy with a background job (Job.swift), followers can
    /// apply entries ahead of it, and may already have told a client that its lease is revoked. The leader mustn't
    /// acknowledge a keepalive for that lease afterward.
    mutating func findUnappliedRevocations(after applied: LogIndex, in consensus: borrowing ConsensusHalf) {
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

    /// Whether this lease may have a committed but unapplied revocation: we found one, or haven't finished looking.
    func mayBeRevoked(_ lease: LeaseID, _ raft: RaftStatus) -> Bool {
        searched < raft.committed || revocations[lease] != nil
    }

    // MARK: Renewal and expiry

    /// Restarts a lease's TTL unless it's being revoked. Returns what the response has to wait for, if anything.
    mutating func renew(_ id: LeaseID, _ lease: Leases.Lease, at now: Int64, applied: LogIndex) -> LeaseQueue.Wait? {
        guard clock.renew(id, until: now + lease.ttl * 1000) else { return .revocation }

        // The rest only matters with checkpoints (`writeCheckpoints`). An unapplied checkpoint entry might include this
        // lease, so until it's applied, `lease.checkpointedTTL` can't tell us whether the lease has a checkpoint.
        guard applied >= lastCheckpoint else { return .checkpoint }

        // A checkpoint has to be deleted, through Raft, before we acknowledge the keepalive. Suppose a one-hour lease
        // was checkpointed with 10 minutes left. The client would count on another hour, but after an election the new
        // leader would give it only those 10 minutes.
        guard lease.checkpointedTTL <= 0 else {
            checkpointsToDelete.insert(id)
            return .checkpoint
        }
        return nil
    }

    mutating func countRenewal() { counts.renewed += 1 }

    /// Appends revocations for expired leases to this leader's own Raft log. Does nothing on other members. Once a
    /// revocation commits, every member deletes the lease and its keys (LeasesAndKeys.swift).
    mutating func revokeExpired(
        sparing waiting: borrowing LeaseQueue, _ state: AppliedLeases, _ consensus: inout ConsensusHalf,
        _ budget: inout Budget,
        into output: inout Output
    ) {
        guard isRunning(for: consensus.status), clock.collectExpired(at: consensus.now, &budget) else { return }

        // Suppose this leader was paused for a minute and another was elected. When the old one resumes, the leases
        // have expired by its clock, although their clients have been renewing them at the new leader. So it first
        // checks that a quorum has confirmed its leadership recently, as etcd has done since 3.5.13 (issue 15247). The
        // next step also needs `findUnappliedRevocations` to have caught up.
        guard consensus.checkOrRequestQuorum(into: &output), searched >= consensus.status.committed else { return }

        // Spare a lease if a keepalive that arrived in time is still waiting (Member-L3). Also spare it if a client's
        // revocation is already committed. A later entry may grant the same ID again, and a second revocation would
        // then end the new lease. That can still happen if the client's entries are uncommitted, as it can in etcd.
        // Sparing the lease for those too would let any user keep it alive with a stream of forbidden revocations.
        let expired = clock.takeExpired(at: consensus.now) { [revocations] in
            waiting.keepsAlive($0) || revocations[$0] != nil
        }

        // The leader may have been deposed even so. That's safe because the revocations only go into its own log, in
        // its own term (Member-L2), where they can't commit unless a quorum accepts them. Unlike a client's proposals,
        // they're never forwarded to another leader. Nor are they saved for a later term.
        revoke(expired, state, &consensus, into: &output)
    }

    private mutating func revoke(
        _ leases: [LeaseID], _ state: AppliedLeases, _ consensus: inout ConsensusHalf, into output: inout Output
    ) {
        guard !leases.isEmpty else { return }
        let first = consensus.status.last.next
        if propose(leases.map { .leaseRevoke(LeaseRevokeRequest(id: $0)) }, state, &consensus, into: &output) {
            for (offset, lease) in leases.enumerated() { ownRevocations[lease] = first + offset }
            counts.expired += leases.count
        } else {
            clock.putBack(leases, at: consensus.now)
        }
    }

    /// Proposes commands, as root if auth is enabled. Returns false if Raft drops them, as it does during a leadership
    /// transfer.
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

    /// Proposes an entry that writes the checkpoints that are due and deletes those of renewed leases.
    ///
    /// Checkpoints are optional. Without them, every election restarts a lease's TTL, so a one-hour lease may never
    /// expire. With the `LeaseCheckpoint` feature gate, the leader periodically records the remaining TTL of long-lived
    /// leases in the Raft log, and a new leader resumes from there.
    mutating func writeCheckpoints(_ state: AppliedLeases, _ consensus: inout ConsensusHalf, into output: inout Output)
    {
        guard isRunning(for: consensus.status) else { return }

        // Start a new round over all leases every five minutes.
        if consensus.now >= nextCheckpoint {
            nextCheckpoint = consensus.now + Self.checkpointMilliseconds
            leasesToCheckpoint = state.leases.idsInParts
        }
        guard leasesToCheckpoint != nil || !checkpointsToDelete.isEmpty else { return }

        // Handle one batch per call, skipping leases that are due to expire within five minutes anyway.
        var checkpoints: [LeaseCheckpoint] = []
        for id in Self.next(of: &leasesToCheckpoint) {
            let left = (clock.deadline(of: id) ?? 0) - consensus.now
            if left > Self.checkpointMilliseconds {
                // Round up to whole seconds, or a new leader could expire the lease early.
                checkpoints.append(LeaseCheckpoint(id: id, remainingTTL: (left + 999) / 1000))
            }
        }

        // A remaining TTL of zero deletes a checkpoint. Deletions go last, so they win if a lease appears twice.
        checkpoints += checkpointsToDelete.sorted().map { LeaseCheckpoint(id: $0) }
        checkpointsToDelete = []

        // Remember the entry's index, since keepalives have to wait until it's applied. If Raft drops the proposal, the
        // older checkpoints remain valid, and a waiting keepalive will ask for its deletion again when it's retried.
        let request = LeaseCheckpointRequest(checkpoints: checkpoints)
        if !checkpoints.isEmpty, propose([.leaseCheckpoint(request)], state, &consensus, into: &output) {
            lastCheckpoint = consensus.status.last
        }
    }

    /// Describes a violated invariant, if there is one (MemberInvariants.swift). This is slow: it visits every lease.
    func violatedInvariant(_ state: AppliedLeases, _ consensus: borrowing ConsensusHalf) -> String? {
        guard isRunning(for: consensus.status) else { return nil }
        if clock.count != state.leases.count { return "\(clock.count) leases in its clock" }
        for id in state.leases.ids {
            let latest = consensus.now + state.leases[id]!.ttl * 1000 + 2 * options.electionMilliseconds
            if clock.deadline(of: id) ?? .max > latest { return "no deadline within the TTL of lease \(id)" }
        }
        return nil
    }
}
