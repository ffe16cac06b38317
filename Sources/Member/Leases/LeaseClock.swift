// LeaseClock.swift: the leader's lease timers.
//
// A lease expires when its client stops sending keepalives (Apply/Leases.swift), and only the leader decides when that
// has happened. It proposes a revocation, and every member deletes the lease and its keys on applying that entry.
//
// Keepalives don't go through the Raft log, so a new leader can't know how much time a lease has left. It gives each
// lease its full TTL again, or the time left at its last checkpoint (LeaseExpiry.swift), plus one election timeout. A
// lease may outlive its TTL, but it must never expire early.
//
// An election timeout is how long a follower waits to hear from the leader before trying to replace it. We add one
// because the old leader may still be running, and can acknowledge keepalives for that long after a quorum last
// confirmed its leadership (LeaseCalls.swift). For example, with a 10 s TTL and a 1 s election timeout:
//
//      0.0 s   a quorum confirms the old leader for the last time
//      0.1 s   a new leader is elected and restarts the TTL, which alone would run out at 10.1 s
//      0.9 s   the old leader acknowledges a keepalive, so the client relies on the lease until 10.9 s
//     11.1 s   thanks to the extra second, only now can the new leader expire the lease
//
// An election can happen that quickly in a leadership transfer, where the leader asks a follower to take over at once.
//
// COST     one lookup per keepalive, and about 50 bytes per lease.
// IN ETCD    server/lease/lessor.go, where the leader's lessor is called the primary.
// READ NEXT  LeaseExpiry.swift
// SHOWN BY   LeaseTests; random runs of the simulator

import Apply
import Containers
import Identifiers
import Work

/// Tracks when each lease expires. All times are in milliseconds.
///
/// To find expired leases without scanning them all, we divide time into 100 ms steps, much like a timer wheel. Each
/// step has a list of the leases to examine when it ends:
///
///     step 400   7, 9             when step 400 ends, lease 7 has expired, but 9 was renewed and moves to step 455
///     step 455   12, 4, 9
///
/// Renewing a lease is cheap because it only changes the deadline and leaves the lists alone.
struct LeaseClock {
    private struct Time {
        var deadline: Int64
        /// The step whose list contains the lease.
        var step: Int64
    }

    /// The leader term these timers belong to, or zero if this member isn't timing leases.
    private(set) var term = Term.zero
    private var times = GradualDictionary<LeaseID, Time>()
    /// The leases to examine at the end of each step.
    private var steps: [Int64: Queue<LeaseID>] = [:]
    /// The next step to examine. All earlier ones are done.
    private var step: Int64 = 0
    /// Leases that were found to be past their deadline and are waiting to be revoked. Some may have been renewed
    /// since.
    private var expired: [LeaseID] = []
    /// The earliest time at which `takeExpired` will return another batch.
    private var nextRevocation: Int64 = 0

    private static let stepMilliseconds: Int64 = 100
    private static let revocationsPerStep = threshold(100, atLeast: 1)
    /// The most steps a lease can go without being examined, however far off its deadline is.
    private static let longestWait = Int64(threshold(600, atLeast: 2))
    /// A sentinel deadline for a lease whose revocation has been proposed. It's only half of `Int64.min` so that
    /// subtracting the current time can't overflow.
    private static let revoking = Int64.min / 2

    init() {}

    /// Creates an empty clock for a new leader.
    init(term: Term, at now: Int64, seed: UInt64) {
        self.term = term
        times = GradualDictionary(seed: seed)
        step = now / Self.stepMilliseconds
    }

    var count: Int { times.count }

    // MARK: Leases

    /// Starts the timer for a lease that was just granted, or that a new leader is taking over.
    mutating func add(_ lease: LeaseID, until deadline: Int64) {
        times[lease] = Time(deadline: deadline, step: 0)
        schedule(lease, until: deadline)
    }

    /// Stops timing a lease. Its ID stays in its step's list, and is dropped when that step is examined.
    mutating func remove(_ lease: LeaseID) { times[lease] = nil }

    /// Extends a lease until at least `deadline`. Returns false if the lease is unknown or is already being revoked.
    mutating func renew(_ lease: LeaseID, until deadline: Int64) -> Bool {
        times.update(lease) { time in
            // The leader can't take back a revocation that's in its log. Acknowledging the keepalive now would promise
            // the client a full TTL just before its keys are deleted.
            if time.deadline == Self.revoking { return false }

            // Never shorten a lease. Just after an election, its deadline includes an extra election timeout, so it may
            // be later than the one requested.
            time.deadline = max(deadline, time.deadline)
            return true
        } ?? false
    }

    /// Returns a lease's deadline, which may be in the past, or nil if it isn't being timed.
    func deadline(of lease: LeaseID) -> Int64? { times[lease]?.deadline }

    // MARK: Expiry

    /// Advances the clock toward `now`, as far as the budget allows, and returns whether there are candidates for
    /// `takeExpired`.
    mutating func collectExpired(at now: Int64, _ budget: inout Budget) -> Bool {
        // Only examine steps that have completely elapsed. That way a lease with time left always moves to a later
        // step, never back into the list we're draining.
        while step < now / Self.stepMilliseconds, !budget.isSpent {
            var leases = steps.removeValue(forKey: step) ?? Queue()
            while !budget.isSpent, let lease = leases.popFirst() {
                budget.spend()

                // Skip stale IDs. A revoked lease stays in its list, so if its ID is granted again it can be in two
                // lists, and only the one recorded in `times` counts.
                if times[lease]?.step == step { examine(lease, at: now) }
            }

            // If the budget ran out partway through the list, save the rest for the next call.
            if leases.isEmpty { step += 1 } else { steps[step] = leases }
        }
        return !expired.isEmpty
    }

    /// Schedules a lease to be examined at the end of the step containing `deadline`, or sooner if that's far off.
    private mutating func schedule(_ lease: LeaseID, until deadline: Int64) {
        // Don't pick a step we've already passed, or the lease would never expire. Don't go more than a minute ahead
        // either, or a revoked lease with a TTL of years would stay in its list for years.
        let next = min(max(deadline / Self.stepMilliseconds, step), step + Self.longestWait)
        times[lease]?.step = next
        steps[next, default: Queue()].append(lease)
    }

    /// Returns the leases to revoke now. An expired lease can still be renewed up to this point, but not afterward.
    ///
    /// A lease for which `isSpared` returns true is left out, and is examined again when the current step ends.
    mutating func takeExpired(at now: Int64, unless isSpared: (LeaseID) -> Bool) -> [LeaseID] {
        // Take at most 100 leases per step, or 1,000 per second, so a mass expiry doesn't swamp the Raft log.
        guard now >= nextRevocation else { return [] }
        nextRevocation = now + Self.stepMilliseconds
        let candidates = expired.prefix(Self.revocationsPerStep)
        expired.removeFirst(candidates.count)

        // A candidate may have been revoked or renewed while it waited, so check each one again. Mark those that are
        // still expired, which makes `renew` refuse them from now on.
        var ending: [LeaseID] = []
        for lease in candidates {
            guard let deadline = times[lease]?.deadline, deadline != Self.revoking else { continue }
            if deadline > now || isSpared(lease) {
                schedule(lease, until: max(deadline, now))
            } else {
                times[lease]?.deadline = Self.revoking
                ending.append(lease)
            }
        }
        return ending
    }

    /// Handles a lease whose step has ended. Afterward it's either in `expired` or scheduled to be examined again.
    private mutating func examine(_ lease: LeaseID, at now: Int64) {
        guard let deadline = times[lease]?.deadline else { return }

        // Being in this step's list doesn't mean the lease has expired. It may have been renewed, or have a TTL longer
        // than we schedule ahead. In that case it needs a new step, or we'd never look at it again.
        if deadline > now { schedule(lease, until: deadline) } else { expired.append(lease) }
    }

    /// Schedules another attempt to revoke a lease whose revocation was rejected when it was applied. The lease can be
    /// renewed in the meantime.
    mutating func retry(_ lease: LeaseID, at now: Int64, after delay: Int64) {
        guard times[lease]?.deadline == Self.revoking else { return }
        times[lease]?.deadline = now + delay
        if delay > 0 { schedule(lease, until: now + delay) } else { expired.append(lease) }
    }

    /// Undoes `takeExpired` for leases whose revocations couldn't be proposed. They go first in the next batch.
    mutating func putBack(_ leases: [LeaseID], at now: Int64) {
        for lease in leases { times[lease]?.deadline = now }
        expired = leases + expired
    }
}
