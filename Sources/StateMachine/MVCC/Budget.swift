// Budget.swift: how long work shares one thread with everything else.
//
// One thread serves a member's clients and runs its Raft. A function that takes a second would delay all heartbeats by
// that second, so long work is done in one of two ways:
//
//     work                                        how                                    what waits for it
//     reading: ranges, hashes, lagging watchers   in SLICES, with other work between     only its own client
//     cleaning up: compaction, defragmentation    in slices                              nothing
//     an EXPENSIVE write, with its events         in one piece, on another thread        other requests for data
//
// Work in slices always has the same shape. A cursor remembers the position, and the caller continues it until it is
// finished:
//
//     var budget = Budget(limits.slice)
//     if try store.step(cursor, from: backend, &budget) == .finished { ... }
//
// Work is counted instead of timed, because a member has no clock, and because a count is the same in every run of a
// simulation. ONE UNIT is what it takes to visit a key or to copy a kilobyte: between 0.1 and 1 us.
//
// IN ETCD    each request has a goroutine, and Go's scheduler interrupts it. Only a compaction counts its work.
// READ NEXT  RangeCursor.swift: a get in slices.

/// All limits for work, in the units of `Budget`. Simulations choose tiny ones, so that small runs take every path.
package struct WorkLimits: Hashable, Sendable {
    /// A turn of a member begins no further entry or slice after this much.
    package var turn = 5_000
    /// One slice of a read or of a cleanup.
    package var slice = 1_000
    /// One slice of the history for lagging watchers. It is larger, so that a response can have 1,000 revisions.
    package var history = 4_096
    /// Work that cannot be split and costs more than this moves to another thread (Member/Errand.swift).
    package var expensive = 10_000

    package init() {}

    /// No turn may do more. Each step that has begun is completed: an entry, a revision for watchers, a slice of each
    /// kind, and a few keys for each request.
    package var longestTurn: Int { 3 * turn + 3 * expensive + history + 8 * slice + 300 }
}

/// The work that a function may do, and the work that it has done.
@frozen
package struct Budget: Sendable {
    package let limit: Int
    package private(set) var spent = 0

    package init(_ limit: Int) { self.limit = limit }
    package static var unlimited: Budget { Budget(.max) }

    package var isSpent: Bool { spent >= limit }
    package var left: Int { max(0, limit - spent) }

    /// Counts work that was done. It may exceed the limit, because a step that has begun is completed.
    package mutating func spend(_ units: Int = 1, bytes: Int = 0) { spent += units + bytes >> 10 }
}

/// How far a call has come with its work.
package enum Completion: Sendable {
    case finished
    /// The budget is spent. The next call continues.
    case unfinished
    /// The next piece of work cannot be split, and costs more than the caller allows. None of it was done.
    case expensive
}
