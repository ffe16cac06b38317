// LongTurns.swift: limits the work of one turn, however much a thousand clients send.
//
// Timers run between two turns, among them the one for heartbeats. If a turn read everything that has arrived, a
// thousand busy clients could make it last for seconds. After 256 KB, which are about 4,000 small requests or
// 1,000 sockets, a turn therefore reads no further sockets and accepts no further connections. The next turn begins
// with those that were left out:
//
//     turn 1     read A B C D | 256 KB are read                E F left out
//     turn 2     timers       | read E F, then A B C D ...     each socket gets its turn
//
// Bytes can stand for much more than themselves: a kilobyte of gzip is a megabyte, and thirty bytes are a request.
// The protocols count the difference, and stop in the middle of a read if it is too much (`Socket.postpone`).
//
// The output at the end of a turn has a limit, too: after 4 MB or 1,000 writes, the other connections continue in the
// next turn.
//
// WORK. Bytes are not always a good measure. Thirty of them ask for the page /metrics, which takes 2 ms, and the
// response to one step of a lock starts the next step without any input. Such work begins through `admit`. A turn
// has 500 units of about 10 us for it, and the rest waits for later turns, in which its owners are served alternately.
//
// The limits are counts and not times, so that a turn does the same on a slow machine as on a fast one, and does not
// have to read the clock for each socket.
//
// READ NEXT  UrgentSockets.swift

internal import Bytes
import Containers

/// The input, output and work of a turn, and what has to wait for the next one.
struct TurnShare {
    /// The input and the output of this turn, in bytes.
    var input = 0
    var output = 0
    /// In units of about 10 us.
    var work = 0
    var postponed = FairQueue<ObjectIdentifier, () -> Void>()
    var sockets = Queue<Socket>()
    var listeners: [Listener] = []
    /// When the turn read its first socket. With more than a thousand readable sockets, `now` advances within a turn.
    var firstRead: UInt64?

    /// System calls count as input, too: accepting a connection, closing one, and the smallest read.
    static let acceptedBytes = 4 * 1024
    static let closedBytes = 1024
    static let readBytes = 256
    /// The smallest write counts as so much output.
    static let writeBytes = 4 * 1024
    private static let inputLimit = 256 * 1024
    private static let outputLimit = 4 * 1024 * 1024
    private static let workLimit = 500

    var mayRead: Bool { input < Self.inputLimit }
    func mayRead(_ urgency: Urgency) -> Bool { input < Self.inputLimit + urgency.extraBytes }
    /// Higher than the limit for a new read, so that an ordinary read is not interrupted.
    var mayContinueRead: Bool { input < Self.inputLimit + 128 * 1024 }
    var mayWrite: Bool { output < Self.outputLimit }
    var mayWork: Bool { work < Self.workLimit }
    /// Each interruption for urgent sockets processes the collected work, which can be a whole turn's worth.
    var mayInterrupt: Bool { work < 2 * Self.workLimit }
    var hasLeftOut: Bool { !sockets.isEmpty || !listeners.isEmpty || !postponed.isEmpty }
}

/// Measures whole turns. A participant could only measure its own part, and would miss the turns without it.
struct TurnStopwatch {
    var interval = UInt64.max
    var report: ((Range<UInt64>) -> Void)?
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
        let (firstRead, end) = (share.firstRead.take(), Self.preciseNow)
        guard let lastEnd = exchange(&stopwatch.lastEnd, with: end), end - stopwatch.lastReport >= stopwatch.interval
        else { return }
        stopwatch.lastReport = end
        stopwatch.report?(min(end, hasWaited ? max(lastEnd, firstRead ?? now) : lastEnd)..<end)
    }

    /// Whether the rest of a read may be processed in this turn.
    package var admitsInput: Bool { share.mayContinueRead }

    /// Whether `admit` would begin work at once.
    package var admitsWork: Bool { share.mayWork && share.postponed.isEmpty }

    /// Calls `begin` now or in a later turn, and counts one unit of work. The calls of one owner keep their order.
    package func admit(for owner: AnyObject, _ begin: @escaping () -> Void) {
        guard admitsWork else { return share.postponed.append(begin, of: ObjectIdentifier(owner)) }
        share.work += 1
        begin()
    }

    /// Counts work that was done in this turn, in units of about 10 us.
    package func count(work: Int) { share.work += work }

    /// Counts work that cannot be postponed, as if so many bytes had been read or written. Other sockets wait instead.
    package func count(input: Int) { share.input += input }
    package func count(output: Int) { share.output += output }

    /// Serves what the last turn has left out.
    func serveLeftOut() {
        let listeners = exchange(&share.listeners, with: [])
        while share.mayRead, let socket = share.sockets.popFirst() { socket.catchUp() }
        for listener in listeners { listener.resume() }
        while share.mayWork, let (_, begin) = share.postponed.popFirst() {
            share.work += 1
            begin()
        }
    }
}
