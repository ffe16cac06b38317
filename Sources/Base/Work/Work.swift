// Work.swift: how long work shares one thread with everything else. START HERE.
//
// One thread serves a member's clients and runs its Raft. A function that takes a second would delay all heartbeats by
// that second, so long work is done in one of two ways:
//
//     work                                        how                                    what waits for it
//     reading: ranges, hashes, lagging watchers   in SLICES, with other work between     only its own client
//     cleaning up: compaction, defragmentation    in slices                              nothing
//     an EXPENSIVE write, and its events for      as a JOB: in one piece, on another     other requests for data
//       the watchers that do not lag                thread
//
// Work in slices always has the same shape. A cursor stores the position, and the caller continues it until it is
// finished:
//
//     var budget = Budget(limits.slice)
//     if try cursor.runSlice(&budget) == .finished { ... }
//
// Work is counted instead of timed, because a member has no clock, and because a count is the same in every run of a
// simulation. ONE UNIT is what it takes to visit a key or to copy a kilobyte: between 0.1 and 1 us.
//
// IN ETCD    each request has a goroutine, and Go's scheduler interrupts it. Only a compaction counts its work.
// READ NEXT  Thresholds.swift; then MVCC/Ranges/Reader.swift for work in slices, and Member/Writes/Job.swift for a job.

/// All limits for work, in the units of `Budget`. Simulations choose tiny ones, so that small runs take every path.
package struct WorkLimits: Hashable, Sendable {
    /// A turn of a member begins no further entry or slice after this much.
    package var turn = 5_000
    /// One slice of a read or of a cleanup.
    package var slice = 1_000
    /// One slice of the history for lagging watchers. It is larger, so that a response can have 1,000 revisions.
    package var history = 4_096
    /// How many reads a turn answers that have waited for a ReadIndex.
    package var reads = 500
    /// Work that cannot be split and costs more than this moves to another thread (Member/Writes/Job.swift).
    package var expensive = 10_000

    package init() {}

    /// No turn may do more. Each step that has begun is completed: an entry, a revision for watchers, a slice of each
    /// kind, and a few keys for each request.
    package var longestTurn: Int { 3 * turn + 3 * expensive + history + 8 * slice + 300 }
}

/// The work that a function may do, and the work that it has done.
@frozen
public struct Budget: Sendable {
    public let limit: Int
    @usableFromInline var units = 0

    @inlinable public init(_ limit: Int) { self.limit = limit }
    @inlinable public static var unlimited: Budget { Budget(.max) }

    @inlinable public var spent: Int { units }
    @inlinable public var isSpent: Bool { units >= limit }
    @inlinable public var left: Int { max(0, limit - units) }

    /// Counts work that was done. It may exceed the limit, because a step that has begun is completed.
    @inlinable public mutating func spend(_ count: Int = 1, bytes: Int = 0) { units += count + bytes >> 10 }
}

/// How far a call has come with its work.
@frozen
public enum Completion: Sendable {
    case finished
    /// The budget is spent. The next call continues.
    case unfinished
    /// The next piece of work cannot be split, and costs more than the caller allows. None of it was done.
    case expensive
}
