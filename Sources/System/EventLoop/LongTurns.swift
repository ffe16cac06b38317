// LongTurns.swift: keeps each event loop iteration (a turn) short, however much the clients send.
//
// Timers, including Raft's heartbeat timer, only run between turns. If a turn read all available input, a thousand busy
// clients could make it last for seconds. So each turn has budgets (Work/WorkLimits.swift). Whatever doesn't fit is
// deferred, and goes first in the next turn:
//
//     turn 1     read A B C D | the budget is spent            E F deferred
//     turn 2     timers       | read E F, then A B C D ...     no socket starves
//
// The input budget can't just count bytes, because a kilobyte of gzip can expand to a megabyte, and one read can hold
// thousands of requests. The protocols also charge for frames and messages, and can stop partway through a read
// (`Socket.postpone`).
//
// The work budget covers work that takes little or no input. For example, a 30-byte request for /metrics takes 2 ms,
// and each step of acquiring a lock triggers the next. Such work starts through `admit`, which serves clients
// round-robin when there's a backlog.
//
// Raft's peer streams carry the heartbeats, so they never queue behind clients. They have their own input budget, and
// their output is flushed in every turn. Other requests from peers are treated like client requests.
//
// READ NEXT  Listener.swift

internal import Bytes
import Containers
import Work

/// What the current turn may still do.
struct TurnBudgets {
    private static let limits = WorkLimits { EventLoop.preciseNow }

    /// For reading and parsing client input, and accepting connections.
    var input = limits.budget(limits.turn)
    /// Has no time limit, since that would also count the time spent serving clients between two peer reads.
    var peerInput = Budget(2 * limits.turn)
    /// For starting requests through `admit`, and for work batched until the end of the turn.
    var work = limits.budget(limits.turn)
    /// For writing to sockets.
    var output = limits.budget(limits.turn)
}

/// What has to wait for a later turn.
struct DeferredWork {
    /// Sockets with unread or unprocessed input, oldest first.
    var sockets = Queue<Socket>()
    /// Listeners with a connection waiting to be accepted.
    var listeners: [Listener] = []
    /// Calls queued by `admit`, grouped by owner.
    var work = FairQueue<ObjectIdentifier, () -> Void>()

    var isEmpty: Bool { sockets.isEmpty && listeners.isEmpty && work.isEmpty }
}

/// The state for measuring how long turns take. All times are nanoseconds on the monotonic clock.
///
/// The loop does this itself, because a `TurnParticipant` only sees its own share of the turns that it takes part in.
struct TurnStopwatch {
    /// The minimum time between reports, or `.max` if we aren't measuring.
    var interval = UInt64.max
    var report: ((Range<UInt64>) -> Void)?
    /// When this turn first read a socket, or nil if it hasn't.
    var firstRead: UInt64?
    /// When the previous measurement ended, or nil before the first.
    var lastEnd: UInt64?
    var lastReport: UInt64 = 0
}

extension EventLoop {
    /// Calls `report` with the times of a turn that has just ended, at most once per `interval` nanoseconds. That
    /// includes every turn that is longer than the interval.
    package func reportTurns(every interval: UInt64, to report: @escaping (Range<UInt64>) -> Void) {
        stopwatch = TurnStopwatch(interval: interval, report: report)
    }

    /// Ends a measurement, and reports it if a report is due. The work before and after the wait for input is measured
    /// separately, since each gets its own budgets.
    func measureTurn(hasWaited: Bool) {
        guard stopwatch.interval != .max else { return }
        let firstRead = stopwatch.firstRead.take()
        let end = Self.preciseNow
        guard let lastEnd = exchange(&stopwatch.lastEnd, with: end) else { return }
        guard end - stopwatch.lastReport >= stopwatch.interval else { return }
        stopwatch.lastReport = end

        // Don't count idle time. `now` is when the loop woke up, unless reading a socket has advanced it since.
        let wokeAt = firstRead ?? now
        let start = hasWaited ? max(lastEnd, wokeAt) : lastEnd
        stopwatch.report?(min(start, end)..<end)
    }

    /// Whether the rest of a read may be processed in this turn.
    package var admitsInput: Bool { !budgets.input.isSpent }

    /// Whether `admit` would begin work at once.
    package var admitsWork: Bool { !budgets.work.isSpent && deferredWork.work.isEmpty }

    /// Calls `begin` now, or in a later turn if the loop is busy, and charges it as a request. Each owner's calls run
    /// in order.
    package func admit(for owner: AnyObject, _ begin: @escaping () -> Void) {
        guard admitsWork else { return deferredWork.work.append(begin, of: ObjectIdentifier(owner)) }
        count(work: Cost.request)
        begin()
    }

    // Each of these spends units of one budget.
    package func count(input units: Int) { budgets.input.spend(units) }
    package func count(work units: Int) { budgets.work.spend(units) }
    package func count(output units: Int) { budgets.output.spend(units) }

    /// Runs the reads, accepts and requests that earlier turns deferred, as far as the budgets allow.
    func runDeferredWork() {
        let listeners = exchange(&deferredWork.listeners, with: [])
        while admitsInput, let socket = deferredWork.sockets.popFirst() { socket.catchUp() }
        for listener in listeners { listener.resume() }
        while !budgets.work.isSpent, let (_, begin) = deferredWork.work.popFirst() {
            count(work: Cost.request)
            begin()
        }
    }
}
