// LongTurns.swift: limits the work of one turn, however much a thousand clients send.
//
// Timers run between two turns, among them the one for heartbeats. If a turn read everything that has arrived, a
// thousand busy clients could make it last for seconds. A turn therefore has budgets (Work/WorkLimits.swift), and the
// next one begins with what it has left out:
//
//     turn 1     read A B C D | the budget is spent            E F left out
//     turn 2     timers       | read E F, then A B C D ...     no socket starves
//
// INPUT. Counting bytes is not enough, because a kilobyte of gzip can contain a megabyte, and one read can contain
// thousands of requests. The protocols therefore count their frames and messages, too, and can stop in the middle of a
// read (`Socket.postpone`).
//
// WORK. Thirty bytes ask for the page /metrics, which takes 2 ms, and the response to one step of a lock starts the
// next step without any input. Such work begins through `admit`. If it has to wait, the clients are served alternately.
//
// THE STREAMS BETWEEN MEMBERS never queue after clients, because they carry the heartbeats. They have a budget of their
// own for input, and their output is written in every turn. Other requests of members are served like those of clients.
//
// READ NEXT  Listener.swift

internal import Bytes
import Containers
import Work

/// What the current turn may still do.
struct TurnBudgets {
    private static let limits = WorkLimits { EventLoop.preciseNow }

    var input = limits.budget(limits.turn)
    /// It has no time limit, because clients are served between two of its reads.
    var peerInput = Budget(2 * limits.turn)
    var work = limits.budget(limits.turn)
    var output = limits.budget(limits.turn)
}

/// What has to wait for a later turn.
struct DeferredWork {
    var sockets = Queue<Socket>()
    var listeners: [Listener] = []
    var work = FairQueue<ObjectIdentifier, () -> Void>()

    var isEmpty: Bool { sockets.isEmpty && listeners.isEmpty && work.isEmpty }
}

/// Measures whole turns. A participant could only measure its own part, and would miss the turns without it.
struct TurnStopwatch {
    var interval = UInt64.max
    var report: ((Range<UInt64>) -> Void)?
    /// When the turn read its first socket.
    var firstRead: UInt64?
    var lastEnd: UInt64?
    var lastReport: UInt64 = 0
}

extension EventLoop {
    /// Calls `report` with the times of a turn that has just ended, at most once per `interval` nanoseconds. That
    /// includes every turn that is longer than the interval.
    package func reportTurns(every interval: UInt64, to report: @escaping (Range<UInt64>) -> Void) {
        stopwatch = TurnStopwatch(interval: interval, report: report)
    }

    /// The work before a wait and the work after it are measured separately, as each has its own limits.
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

    /// Calls `begin` now or in a later turn, and counts it as a request. The calls of one owner keep their order.
    package func admit(for owner: AnyObject, _ begin: @escaping () -> Void) {
        guard admitsWork else { return deferredWork.work.append(begin, of: ObjectIdentifier(owner)) }
        count(work: Cost.request)
        begin()
    }

    // Each of these spends units of one budget.
    package func count(input units: Int) { budgets.input.spend(units) }
    package func count(work units: Int) { budgets.work.spend(units) }
    package func count(output units: Int) { budgets.output.spend(units) }

    /// Serves what the last turn has left out.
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
