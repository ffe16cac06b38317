// Work.swift: how long-running work shares one thread with everything else. START HERE.
//
// A member serves clients and runs Raft on a single thread. A function that ran for a second would hold up heartbeats
// for that long, which could trigger an election. So we either split long work into short slices and run other work in
// between, or move it to a background thread as a job:
//
//     work                                        how it runs                        what has to wait for it
//     reads: ranges, hashes, unsynced watchers    in slices                          only its own client
//     cleanup: compaction, defragmentation        in slices                          nothing
//     an expensive write, or its watch events     all at once, as a job              other requests for data
//
// Sliced work always looks the same. A cursor remembers the position, and the caller keeps resuming it until it's done:
//
//     var budget = limits.budget(limits.slice)
//     if try cursor.runSlice(&budget) == .finished { ... }
//
// A budget ends the slice after a given number of work units or 10 ms, whichever comes first. One unit is the cost of
// visiting a key or copying a kilobyte, about a microsecond at most. The units normally run out first. The deadline
// catches what counting can't see: a key that has to be read from disk takes thousands of times longer.
//
// The clock comes from the shell, the I/O code that drives the member. It affects when and where work runs, but never
// the result. Simulators pass a simulated clock or none at all, so the same seed always produces the same run.
//
// IN ETCD    Each request gets a goroutine, which Go's scheduler preempts. Only compaction counts its work.
// READ NEXT  WorkLimits.swift

/// Tracks how much work a function has done against how much it's allowed. This is cooperative: the function has to
/// call `spend` as it goes and stop once `isSpent` is true.
@frozen
public struct Budget: Sendable {
    /// Returns the time in nanoseconds since an arbitrary starting point.
    public typealias Stopwatch = @Sendable () -> UInt64

    /// The number of work units allowed.
    public let limit: Int
    public let stopwatch: Stopwatch?
    @usableFromInline var units = 0
    public private(set) var isOutOfTime = false
    /// We next read the clock when `units` reaches this value.
    @usableFromInline var nextCheck: Int
    /// When the time runs out. Nil until the first call to `spend`.
    @usableFromInline var deadline: UInt64?

    /// Creates a budget of `limit` work units. Without a stopwatch, it has no deadline.
    @inlinable public init(_ limit: Int, timedBy stopwatch: Stopwatch? = nil) {
        self.limit = limit
        self.stopwatch = stopwatch
        nextCheck = stopwatch == nil ? .max : 0
    }

    @inlinable public static var unlimited: Budget { Budget(.max) }

    @inlinable public var spent: Int { units }
    @inlinable public var isSpent: Bool { units >= limit || isOutOfTime }
    @inlinable public var left: Int { isSpent ? 0 : limit - units }

    /// Records `count` units of work, plus one per full kilobyte of `bytes`. The total can overshoot the limit, because
    /// callers always finish a step they've started.
    @inlinable public mutating func spend(_ count: Int = 1, bytes: Int = 0) {
        units += count + bytes >> 10
        if units >= nextCheck { checkTime() }
    }

    @usableFromInline mutating func checkTime() {
        guard let now = stopwatch?() else { return }
        nextCheck = units + WorkLimits.unitsBetweenChecks

        // The first check starts the timer. A budget may be created long before it's used, and it shouldn't be charged
        // for whatever else ran in the meantime.
        if let deadline { isOutOfTime = now >= deadline } else { deadline = now + WorkLimits.nanoseconds }
    }
}

/// How far a call got with its work.
@frozen
public enum Completion: Sendable {
    case finished
    /// The budget ran out. Call again to continue.
    case unfinished
    /// The next piece of work can't be split and costs more than the caller allows, so none of it was done.
    case expensive
}
