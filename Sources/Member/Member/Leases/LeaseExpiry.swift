// LeaseExpiry.swift: what a leader does with its clock of leases.
//
//     elected, and an entry of its term is applied    starts a new clock, and adds all leases to it in slices
//     a lease is granted or revoked                   adds or removes it
//     a lease has expired                             appends its revocation to its own log
//     every five minutes, if the operator wants it    appends the remaining times of long leases
//     deposed                                         discards the clock
//
// READ NEXT  LeaseRequests.swift
// SHOWN BY   LeaseTests; random runs of the simulator

import BoltFile
import EtcdAPI
import Identifiers
import Leases
import MVCC
import StateMachine
import Work

/// What has happened to leases since this member was started, for the metrics.
package struct LeaseCounts: Sendable {
    package internal(set) var revoked = 0
    /// The leases that this member has revoked as leader, because they had expired.
    package internal(set) var expired = 0
    /// The number of granted leases, by TTL: up to 1 s, 2 s, 4 s, ... 2^23 s, and longer.
    package private(set) var granted = [Int](repeating: 0, count: 25)
    /// The sum of their TTLs, in seconds.
    package private(set) var grantedSeconds: Int64 = 0

    mutating func addGrant(_ ttl: Int64) {
        granted[min(Int64.bitWidth - (ttl - 1).leadingZeroBitCount, granted.count - 1)] += 1
        grantedSeconds += ttl
    }
}

struct LeaseExpiry {
    /// Every five minutes, the leader stores the remaining time of leases that have more than that left.
    private static let checkpointMilliseconds = Int64(threshold(300_000, atLeast: 1_000))
    private static let checkpointsPerEntry = threshold(1000, atLeast: 1)

    var clock = LeaseClock()
    var counts = LeaseCounts()

    /// Starts or stops the clock after a change of the leader, and revokes the leases that have expired.
    mutating func update(
        sparing renewals: [LeaseID: Int], _ proposals: inout Proposals, _ shared: inout SharedState,
        _ consensus: inout ConsensusHalf, into output: inout Output
    ) {
        let now = shared.now
        guard shared.isLeader else {
            guard clock.term != .zero else { return }
            if shared.options.flaws.contains(.revokesWhenDeposed) {
                Member.Flaws.forwardExpired(&clock, &proposals, &shared)
            }
            return clock = LeaseClock()
        }
        if clock.term != shared.raft.term {
            guard consensus.isOfCurrentTerm(shared.applied) else { return }
            clock = LeaseClock(term: shared.raft.term, at: now, seed: shared.state.store.seed)
            if shared.options.checkpointsLeases { clock.nextCheckpoint = now + Self.checkpointMilliseconds }
        }
        if !clock.isComplete { addLeases(&shared, into: &output) }
        guard clock.isComplete else { return }
        var slice = shared.turn.rest
        defer { shared.turn.count(slice) }
        if clock.hasExpired(at: now, &slice) {
            revokeExpired(sparing: renewals, &proposals, &shared, &consensus, into: &output)
        }
        if now >= clock.nextCheckpoint {
            clock.nextCheckpoint = now + Self.checkpointMilliseconds
            clock.checkpoints = LeaseWalk()
        }
        if !clock.checkpoints.isDone { writeCheckpoints(&proposals, &shared, &consensus, into: &output) }
    }

    /// Appends the revocations of expired leases to this leader's own log.
    ///
    /// Suppose that a leader was paused for a minute, and another one was elected. When the old one continues, all
    /// leases have expired by its clock, but clients have renewed them at the new leader. The leader that measured the
    /// time therefore never forwards a revocation to another leader, and never keeps one for a later term: Raft commits
    /// it only if a majority still follows this leader. (Releases of etcd before 3.5.13 forward it: issue 15247.) If
    /// the last contact with a majority is older than an election timeout, the leader first confirms that it still
    /// leads, and then proposes the revocation.
    private mutating func revokeExpired(
        sparing renewals: [LeaseID: Int], _ proposals: inout Proposals, _ shared: inout SharedState,
        _ consensus: inout ConsensusHalf, into output: inout Output
    ) {
        guard shared.confirmations.areRecent(at: shared.now, shared.raft, shared.options) else {
            return shared.confirmations.request()
        }
        let expired = clock.takeExpired(at: shared.now, sparing: renewals)
        guard !expired.isEmpty else { return }
        let revocations: [InternalRaftRequest.Command] = expired.map { .leaseRevoke(LeaseRevokeRequest(id: $0)) }
        if proposals.proposeHere(revocations, &shared, &consensus, into: &output) != nil {
            counts.expired += expired.count
        } else {
            clock.putBack(expired, at: shared.now)
        }
    }

    private mutating func addLeases(_ shared: inout SharedState, into output: inout Output) {
        for id in Self.next(in: &clock.start, limit: shared.turn.rest.limit, &shared, into: &output) {
            // It may have been granted since the beginning of the walk.
            guard clock.deadline(of: id) == nil, let lease = shared.state.leases[id] else { continue }
            let seconds = lease.remaining > 0 ? lease.remaining : lease.ttl
            clock.add(id, until: shared.now + seconds * 1000 + shared.options.electionMilliseconds)
        }
    }

    /// Returns the next leases of a walk.
    private static func next(
        in walk: inout LeaseWalk, limit: Int, _ shared: inout SharedState, into output: inout Output
    )
        -> [LeaseID]
    {
        do throws(BoltError) {
            let ids = try shared.state.leases.ids(after: walk.last, limit: limit, in: shared.state.backend)
            shared.turn.budget.spend(ids.count)
            walk = LeaseWalk(last: ids.last, isDone: ids.count < limit)
            return ids
        } catch {
            shared.fail("the database cannot be read: \(error)", into: &output)
            return []
        }
    }

    // MARK: Applied entries

    /// Updates the clock and the metrics after an entry has granted or revoked a lease, or has stored checkpoints.
    ///
    /// All members reject a revocation if users or roles have changed since it was proposed (Auth), or while the alarm
    /// CORRUPT is active. The leader then proposes it again, after an alarm only every three seconds, so that the log
    /// does not fill with rejected entries.
    mutating func note(_ command: Command, _ outcome: StateMachine.Outcome, _ shared: borrowing SharedState)
        throws(StopReason)
    {
        let id = shared.state.leases.changed
        let lease = shared.state.leases[id]
        if shared.isLeader, clock.term == shared.raft.term {
            if lease == nil { clock.remove(id) }
            if let lease, clock.deadline(of: id) == nil { clock.add(id, until: shared.now + lease.ttl * 1000) }
        }
        switch (command.kind, outcome) {
        case (.leaseGrant, .applied): if let lease { counts.addGrant(lease.ttl) }
        case (.leaseRevoke, .applied): counts.revoked += 1
        case (.leaseRevoke, .rejected(let error)) where clock.isRunning(for: shared.raft):
            let delay: Int64 = error == .authOldRevision ? 0 : 3000
            clock.retry(try command.request(LeaseRevokeRequest.self).id, at: shared.now, after: delay)
        default: break
        }
    }

    /// For MemberInvariants.swift. Examines every lease.
    func brokenRule(_ shared: borrowing SharedState) -> String? {
        guard clock.isRunning(for: shared.raft) else { return nil }
        if clock.count != shared.state.leases.count { return "\(clock.count) leases in its clock" }
        for id in shared.state.leases.ids {
            let latest = shared.now + shared.state.leases[id]!.ttl * 1000 + 2 * shared.options.electionMilliseconds
            if clock.deadline(of: id) ?? .max > latest { return "no deadline within the TTL of lease \(id)" }
        }
        return nil
    }

    // MARK: Checkpoints

    /// Proposes an entry with the next checkpoints.
    ///
    /// Without checkpoints, a lease of one hour starts again after each election, and may never expire. With the
    /// feature gate `LeaseCheckpoint`, the leader writes the remaining time of long leases to the log every
    /// five minutes, and a new leader continues from there. A renewal of such a lease must first delete its checkpoint,
    /// because the next leader would otherwise continue from the time before the renewal. If checkpoints were proposed
    /// but are not applied yet, renewals wait for them.
    private mutating func writeCheckpoints(
        _ proposals: inout Proposals, _ shared: inout SharedState, _ consensus: inout ConsensusHalf,
        into output: inout Output
    ) {
        let next = Self.next(in: &clock.checkpoints, limit: Self.checkpointsPerEntry, &shared, into: &output)
        let checkpoints = next.compactMap { id in
            let left = (clock.deadline(of: id) ?? 0) - shared.now
            return left > Self.checkpointMilliseconds ? LeaseCheckpoint(id: id, remainingTTL: left / 1000) : nil
        }
        propose(checkpoints, &proposals, &shared, &consensus, into: &output)
    }

    /// If Raft rejects them, the older checkpoints remain valid.
    mutating func propose(
        _ checkpoints: [LeaseCheckpoint], _ proposals: inout Proposals, _ shared: inout SharedState,
        _ consensus: inout ConsensusHalf, into output: inout Output
    ) {
        guard !checkpoints.isEmpty, clock.isRunning(for: shared.raft) else { return }
        let request = LeaseCheckpointRequest(checkpoints: checkpoints)
        if let index = proposals.proposeHere([.leaseCheckpoint(request)], &shared, &consensus, into: &output) {
            clock.lastCheckpoint = index
        }
    }
}
