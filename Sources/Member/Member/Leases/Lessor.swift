// Lessor.swift: the part of a member that renews leases, and decides when they end.
//
// A LEASE ENDS when an entry that revokes it is applied. A client can ask for that entry at any time. The leader
// appends it by itself when all of these are true:
//
//     its clock says that the TTL has passed since the grant or the last renewal     LeaseClock.swift
//     no renewal that arrived in time is still waiting at the leader                 LeaseQueue.swift
//     a majority has followed this leader during the last election timeout           LeaseExpiry.swift
//
// Most requests can wait while the serving half is away in a job (Job.swift). A renewal should not: its client would
// lose a lock because another client has deleted a million keys. The lessor therefore belongs to neither half, and
// always stays on the event loop. It needs only a few `AppliedLeases` about the data, and keeps a copy during a job:
//
//     clients --- renewals ---> Lessor --- revocations, "do I still lead?" ---> ConsensusHalf
//                                 |
//                                 +------- facts, users and keys -------------> ServingHalf
//
// SOME CALLS STILL WAIT FOR THE JOB, because these facts are not enough. All questions about leases do. A renewal waits
// if its user has to be checked, or if a grant, a revocation or a checkpoint of its lease has yet to be applied. At the
// leader, the lease does not expire meanwhile. But the leader knows nothing of a renewal whose user a follower has not
// checked yet, so with auth, a long job at a follower can cost a lease.
//
// RULES    Member-L1  no lease expires before its TTL has passed since the last acknowledged renewal was sent.
//          Member-L2  revocations and checkpoints enter the log only through the leader that measured the time.
//          Member-L3  no lease expires while a renewal waits at the leader that arrived there before its deadline.
// IN ETCD    server/lease/lessor.go.
// READ NEXT  LeaseClock.swift
// SHOWN BY   LeaseTests, LeasesInJobsTests, Tests/Processes/Limits/test_long_jobs.py; random runs of both simulators

import Auth
import Bytes
import Containers
import EtcdAPI
import Identifiers
import Leases
import MVCC
import Protobuf
import StateMachine
import Trace
import Work

/// What the lessor knows about the data, as of the entry `applied`. A copy costs almost nothing, because it shares the
/// memory of the leases until an entry changes them.
struct AppliedLeases {
    let applied: LogIndex
    let revision: Revision
    let leases: Leases
    /// Nil unless auth is enabled.
    let authRevision: UInt64?
    /// The error for all calls on a learner, and before the cluster has a version.
    let rejection: APIError?

    init(_ shared: borrowing SharedState) {
        applied = shared.applied
        revision = shared.state.store.revision
        leases = shared.state.leases
        authRevision = shared.checksUsers ? shared.state.auth.revision : nil
        rejection = shared.rejection()
    }
}

struct Lessor {
    var queue: LeaseQueue
    var expiry: LeaseExpiry
    /// For all calls of the current turn.
    var budget: Budget

    init(_ shared: borrowing SharedState) {
        queue = LeaseQueue(shared.options)
        expiry = LeaseExpiry(shared)
        budget = shared.options.work.budget(shared.options.work.turn)
    }

    var nextWake: Int64? { expiry.hasWork ? .atOnce : queue.nextWake }
}

extension Member {
    var appliedLeases: AppliedLeases { appliedLeasesBeforeJob ?? AppliedLeases(serving.shared) }

    /// Serves a new call at once, unless earlier ones wait for their turn.
    mutating func begin(_ call: consuming LeaseCall, into output: inout Output) {
        let state = appliedLeases
        if let error = state.rejection { return call.client.reject(error, trace, into: &output) }
        if lessor.queue.isFull(for: call.client.connection) {
            return call.client.reject(.tooManyRequests, trace, into: &output)
        }
        noteLeaseEntries(state)
        if call.kind == .renewal, !call.awaitsLogin(after: committed) {
            call.keepsLeaseAlive = !lessor.expiry.isOverdue(call.lease, at: now)
        }
        guard !lessor.queue.hasDueCalls, !lessor.budget.isSpent else {
            return lessor.queue.add(call, waitingFor: .turn)
        }
        attempt(call, state, into: &output)
    }

    /// Continues the waiting calls, and then revokes the leases that have expired. Returns the units of work.
    mutating func finishTurnOfLessor(into output: inout Output) -> Int {
        let state = appliedLeases
        var expiryBudget = options.work.budget(options.work.turn)
        noteLeaseEntries(state)
        lessor.expiry.followLeadership(state, &consensus, &expiryBudget, into: &output)
        if !lessor.queue.isEmpty {
            let situation = LeaseQueue.Situation(state, consensus.status, isBusy: isBusy)
            lessor.queue.retryBlocked(in: situation, at: now, limit: options.work.turn)
            while !lessor.budget.isSpent, let call = lessor.queue.takeDue() { attempt(call, state, into: &output) }
            forwardLeaseCalls(into: &output)
        }
        lessor.expiry.revokeExpired(sparing: lessor.queue, state, &consensus, &expiryBudget, into: &output)
        lessor.expiry.writeCheckpoints(state, &consensus, into: &output)
        let work = lessor.budget.spent + expiryBudget.spent
        lessor.budget = options.work.budget(options.work.turn)
        return work
    }

    /// Tells the lessor about the grants and revocations that were applied, and about those that will be.
    private mutating func noteLeaseEntries(_ state: AppliedLeases) {
        while let change = servingIfAvailable?.leaseChanges.popFirst() { lessor.expiry.note(change, at: now) }
        lessor.expiry.searchRevocations(after: state.applied, in: consensus)
    }

    private mutating func attempt(_ call: consuming LeaseCall, _ state: AppliedLeases, into output: inout Output) {
        lessor.budget.spend()
        do throws(APIError) {
            if case .waits(let wait) = try serve(&call, state, into: &output) {
                lessor.queue.add(call, waitingFor: wait)
            }
        } catch { call.client.reject(error, trace, into: &output) }
    }
}
