// Lessor.swift: the part of a member that renews and expires leases.
//
// A lease (Apply/Leases.swift) ends when a log entry that revokes it is applied. A client can request that at any
// time, and the leader proposes it on its own once all of these are true:
//
//     by its clock, the TTL has elapsed since the grant or the last keepalive        LeaseClock.swift
//     no keepalive that arrived in time is still queued at the leader                LeaseQueue.swift
//     a quorum (majority) has recently confirmed that it's still the leader          LeaseExpiry.swift
//
// Most requests can wait while the serving half runs an expensive write as a background job (Job.swift). A keepalive
// shouldn't, or one client could lose its lock because another deleted a million keys. So the lessor is separate from
// both the serving half and the consensus half, which runs Raft. It stays on the event loop, and during a job it works
// from a copy of the lease state:
//
//     clients --- keepalives ---> Lessor --- revocations, "am I still the leader?" ---> ConsensusHalf (Raft)
//                                   |
//                                   +------- looks up leases, users and keys ---------> ServingHalf
//
// The main paths are:
//
//     grant       once the entry is applied, `noteLeaseEntries` -> `LeaseExpiry.note` -> `LeaseClock.add`
//     keepalive   `beginLeaseCall` -> `serveLeaseCall` and `renew` (LeaseCalls.swift) -> `LeaseClock.renew`
//     expiry      `finishLessorTurn` -> `LeaseExpiry.revokeExpired` -> Raft -> `revokeLease` (LeasesAndKeys.swift)
//
// On a first read, skip auth, jobs and checkpoints (optional log entries that record how long a lease has left).
//
// RULES    Member-L1  a lease never expires less than one TTL after its last acknowledged keepalive was sent.
//                     Reusing a lease ID can break this (`LeaseExpiry.revokeExpired`).
//          Member-L2  expiry revocations and checkpoints enter the Raft log only through the leader that timed them.
//          Member-L3  a lease doesn't expire while a keepalive that reached the leader in time is waiting there.
// IN ETCD    server/lease/lessor.go.
// READ NEXT  LeaseClock.swift
// SHOWN BY   LeaseTests, LeasesInJobsTests, Tests/Processes/Limits/test_long_jobs.py; random runs of both simulators

import Apply
import Auth
import Bytes
import Containers
import EtcdAPI
import Identifiers
import MVCC
import Protobuf
import Trace
import Work

/// The state the lessor needs from the serving half, as of the applied index `applied`. It's cheap to copy because the
/// lease table is copy-on-write.
///
/// During a job, this copy isn't always enough. TimeToLive and list requests wait for the job. So does a keepalive that
/// needs a permission check, or that depends on an unapplied grant, revocation or checkpoint. If it reached the leader
/// in time, its lease is safe while it waits there. But a follower checks permissions before it forwards a keepalive,
/// so with auth enabled, a long job on a follower can cause a lease to expire.
struct AppliedLeases {
    let applied: LogIndex
    let revision: Revision
    let leases: Leases
    /// Nil unless auth is enabled.
    let authRevision: UInt64?
    /// If set, every call fails with this error, because this member is a learner or the cluster has no version yet.
    let rejection: APIError?

    init(_ shared: borrowing SharedState) {
        applied = shared.applied
        revision = shared.state.store.revision
        leases = shared.state.leases
        authRevision = shared.isAuthEnabled ? shared.state.auth.revision : nil
        rejection = shared.versionOrLearnerError()
    }
}

/// A member's pending lease calls and, on the leader, its lease timers.
struct Lessor {
    var queue: LeaseQueue
    var expiry: LeaseExpiry
    /// Limits the total work spent on lease calls in the current turn.
    var budget: Budget
    /// The earliest time for another warning about delayed keepalives.
    fileprivate var nextWarning = Int64.min

    init(_ shared: borrowing SharedState) {
        queue = LeaseQueue(shared.options)
        expiry = LeaseExpiry(shared)
        budget = shared.options.work.budget(shared.options.work.turn)
    }

    var nextWake: Int64? { expiry.hasWork ? .atOnce : queue.nextWake }
}

extension Member {
    private static let jobDelay =
        "their permissions cannot be checked during an expensive write. Split up large writes, or use longer TTLs"

    /// The current lease state or, during a background job, the copy taken before the job started.
    var appliedLeases: AppliedLeases { appliedLeasesBeforeJob ?? AppliedLeases(serving.shared) }

    /// Accepts a new keepalive, TimeToLive or list request, and either serves it right away or queues it.
    mutating func beginLeaseCall(_ call: consuming LeaseCall, into output: inout Output) {
        let state = appliedLeases
        if let error = state.rejection { return call.client.reject(error, trace, into: &output) }
        if lessor.queue.isFull(for: call.client.connection) {
            return call.client.reject(.tooManyRequests, trace, into: &output)
        }
        noteLeaseEntries(state)

        // A keepalive that arrives before the lease's deadline holds off expiry while it waits (Member-L3), since the
        // delay isn't the client's fault. The exception is an auth token from an uncommitted login (`awaitsLogin`):
        // anyone could forge one to keep someone else's lease alive.
        if call.kind == .keepAlive, !call.awaitsLogin(after: committed) {
            call.blocksExpiry = !lessor.expiry.isOverdue(call.lease, at: now)
        }

        // Don't overtake calls that are ready to run, or a steady stream of new ones could starve them.
        guard !lessor.queue.hasDueCalls, !lessor.budget.isSpent else {
            return lessor.queue.add(call, waitingFor: .turn)
        }
        attempt(call, state, into: &output)
    }

    /// Does the lessor's end-of-turn work: resumes waiting calls, revokes expired leases and writes checkpoints.
    /// Returns the number of work units spent.
    ///
    /// Nothing wakes the member at a lease's deadline. Every Raft tick starts a turn, so even an idle leader gets here.
    mutating func finishLessorTurn(into output: inout Output) -> Int {
        let state = appliedLeases

        // Bring the timers up to date with the Raft log and any leader change. They have their own budget, so a burst
        // of calls can't starve a new leader's takeover or stop leases from expiring.
        var expiryBudget = options.work.budget(options.work.turn)
        noteLeaseEntries(state)
        lessor.expiry.followLeadership(state, &consensus, &expiryBudget, into: &output)

        // Retry the blocked calls, serve as many as the budget allows, and forward those that need the leader.
        if !lessor.queue.isEmpty {
            let trigger = LeaseQueue.RetryTrigger(state, consensus.status, isBusy: isBusy)
            lessor.queue.retryBlocked(in: trigger, at: now, limit: options.work.turn)
            while !lessor.budget.isSpent, let call = lessor.queue.takeDue() { attempt(call, state, into: &output) }
            forwardLeaseCalls(into: &output)
        }

        // Expire leases only now, so the keepalives we just served are taken into account.
        lessor.expiry.revokeExpired(sparing: lessor.queue, state, &consensus, &expiryBudget, into: &output)
        lessor.expiry.writeCheckpoints(state, &consensus, into: &output)
        let work = lessor.budget.spent + expiryBudget.spent
        lessor.budget = options.work.budget(options.work.turn)
        return work
    }

    /// Warns, at most once a minute, if a follower has held on to a keepalive for over a second. The leader doesn't
    /// know that it's waiting, so the lease may expire.
    mutating func warnIfDelayed(_ call: LeaseCall, because reason: @autoclosure () -> String, into output: inout Output)
    {
        guard call.kind == .keepAlive, !isLeader, now - call.waitingSince > 1000, now >= lessor.nextWarning else {
            return
        }
        lessor.nextWarning = now + 60_000
        output.warn("lease renewals are delayed on this follower, so leases may expire: \(reason())")
    }

    /// Tells the lessor about newly applied grants and revocations, and about committed revocations yet to be applied.
    private mutating func noteLeaseEntries(_ state: AppliedLeases) {
        while let change = servingIfAvailable?.leaseChanges.popFirst() { lessor.expiry.note(change, at: now) }
        lessor.expiry.findUnappliedRevocations(after: state.applied, in: consensus)
    }

    /// Tries to serve a call (LeaseCalls.swift), queuing it if it has to wait and rejecting it if it fails.
    private mutating func attempt(_ call: consuming LeaseCall, _ state: AppliedLeases, into output: inout Output) {
        lessor.budget.spend()
        do throws(APIError) {
            if case .waits(let wait) = try serveLeaseCall(&call, state, into: &output) {
                if case .job = wait { warnIfDelayed(call, because: Self.jobDelay, into: &output) }
                lessor.queue.add(call, waitingFor: wait)
            }
        } catch { call.client.reject(error, trace, into: &output) }
    }
}
