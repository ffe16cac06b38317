// WorkLimits.swift: how much work the event loop and the member may do in one turn.
//
// A turn is one iteration of the event loop. Heartbeats only go out between turns, so a turn has to stay short no
// matter how much work is queued. Each kind of work gets its own budget in every turn, so that one kind can't starve
// another. Whatever doesn't fit waits for the next turn. Budgets for potentially slow work also expire after 10 ms.
//
//     where               kinds of work                                                   units for each kind
//     LongTurns.swift     client input; client output; HTTP endpoints and locks           5,000
//                         reading Raft messages                                           10,000
//     TurnOrder.swift     entries; reads that have their ReadIndex; inputs after a job    5,000
//                         long reads; watch events; requests that waited for a login      1,000 to 5,000
//                         compaction; defragmentation; corruption checks                  1,000
//     Lessor.swift        lease requests; lease expiry                                    5,000
//
// A busy turn takes a few milliseconds, or a little over 100 ms if every kind of work runs until its deadline.
//
// Work that a budget can't interrupt can still delay a heartbeat. That mostly means reading the database from a slow
// disk: up to 16 values between clock checks, about a hundred for a write transaction, and a few hundred pages for one
// defragmentation step. Heartbeats are also late if the process is paused, swapped out or starved of CPU, or if writing
// the server's logs blocks.
//
// READ NEXT  Thresholds.swift; then MVCC/Ranges/Reader.swift for slices, and Member/Writes/Job.swift for jobs.

/// Budget sizes, in work units (see `Budget`). Simulations use tiny ones so that even small runs exercise every path.
package struct WorkLimits: Sendable {
    /// The budget for one kind of work in one turn.
    package var turn = 5_000
    /// The budget for one slice of a read or a cleanup task.
    package var slice = 1_000
    /// The budget for one slice of history for unsynced watchers. It's larger so a response can hold 1,000 revisions.
    package var history = 4_096
    /// Work that costs more than this and can't be split runs on a background thread (Member/Writes/Job.swift).
    package var expensive = 10_000
    private let stopwatch: Budget.Stopwatch?

    /// How long a timed budget lasts: a tenth of the default heartbeat interval.
    static var nanoseconds: UInt64 { 10_000_000 }
    /// Reading the clock costs almost as much as visiting a key, so we only do it once per this many units.
    static var unitsBetweenChecks: Int { 16 }

    package init(timedBy stopwatch: Budget.Stopwatch? = nil) { self.stopwatch = stopwatch }

    /// Returns a budget that runs out after `units` of work or at its deadline, whichever comes first.
    package func budget(_ units: Int) -> Budget { Budget(units, timedBy: stopwatch) }

    /// An upper bound on a member's work in one turn, which the simulators check. It allows for overshoot, since a step
    /// always finishes once started: an entry, a revision for watchers, a slice of each kind, and a few keys per
    /// request.
    package var longestTurn: Int { 5 * turn + 3 * expensive + history + 8 * slice + 300 }
}

/// Estimated costs of work outside the store, in work units. They only need to be rough, because a budget's deadline
/// still stops work that we've underestimated.
package enum Cost {
    /// Handling an HTTP/2 frame, or a message inside one.
    package static var frame: Int { 3 }
    /// One socket read or write.
    package static var systemCall: Int { 5 }
    /// Starting or responding to a small request.
    package static var request: Int { 10 }
    package static var newConnection: Int { 80 }
    package static var metricsResponse: Int { 5_000 }

    /// Parsing or converting this many bytes. At this rate, a turn reads about 250 KB from clients.
    package static func parsing(bytes: Int) -> Int { bytes / 50 }
    /// Compressing this many bytes: a fixed setup cost, plus twice the cost of parsing them.
    package static func compressing(bytes: Int) -> Int { 100 + bytes / 25 }
}
