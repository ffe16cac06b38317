// Polling.swift: blocking waits that the user can interrupt.
//
// Commands often wait for a process to exit, a leader to be elected or a response to arrive. In a cluster that's been
// broken on purpose, that may never happen: without a quorum, a write just hangs. So these waits wake up regularly to
// check for Ctrl-C, and a slow request explains what it's waiting for.
//
// Ctrl-C only stops the waiting. A write that a member has already received may still commit once quorum is restored.
//
// READ NEXT  MemberCommands.swift

import EtcdAPI
import EtcdCaller
import EventLoop
import Files
import GoText

/// A duration, in the unit that timers and the monotonic clock use.
typealias Nanoseconds = UInt64

extension Nanoseconds {
    static func milliseconds(_ count: UInt64) -> Nanoseconds { count * 1_000_000 }
    static func seconds(_ count: UInt64) -> Nanoseconds { count * 1_000_000_000 }
}

/// Polls until `condition` is true. Returns false on a timeout or, if `isInterruptible` is set, on Ctrl-C.
func wait<Failure: Error>(
    upTo timeout: Nanoseconds, every interval: Nanoseconds = .milliseconds(10), isInterruptible: Bool = true,
    until condition: () throws(Failure) -> Bool
) throws(Failure) -> Bool {
    let deadline = SystemClock.monotonicNanoseconds + timeout
    // Nothing signals this semaphore, so waiting on it just sleeps.
    let semaphore = BinarySemaphore()
    while true {
        if try condition() { return true }
        if SystemClock.monotonicNanoseconds > deadline { return false }
        if isInterruptible, Keyboard.isInterrupted { return false }
        _ = semaphore.wait(upTo: interval)
    }
}

func sleepUnlessInterrupted(for duration: Nanoseconds) {
    _ = wait(upTo: duration) { false }
}

/// A "Still waiting" message that's printed once if a command takes unusually long.
struct WaitNotice {
    private static let delay: Nanoseconds = .seconds(1)
    private let dueTime = SystemClock.monotonicNanoseconds + Self.delay
    private var wasPrinted = false

    mutating func printIfDue(in session: Session) {
        guard !wasPrinted, SystemClock.monotonicNanoseconds > dueTime else { return }
        wasPrinted = true
        let cancelHint = session.pageCommand == nil ? " Ctrl-C gives up." : ""
        session.printLine("Still waiting: \(session.reasonForWaiting)" + cancelHint)
    }
}

extension Session {
    private static let interruptCheckInterval: Nanoseconds = .milliseconds(20)

    /// Runs `sleep`, which takes seconds as a shell's `sleep` does, or a duration with a unit as etcdctl's flags do.
    func sleep(_ words: [String]) throws(PlaygroundError) {
        let text = words[0]
        guard let duration = GoValues.duration(text) ?? GoValues.duration(text + "s"), duration >= 0 else {
            throw PlaygroundError(
                "`\(text)` is not a duration; use seconds, such as `2` or `0.5`, or a unit, as in `500ms`")
        }
        sleepUnlessInterrupted(for: Nanoseconds(duration))

        // A script that was cut short mustn't exit as if it had succeeded.
        if Keyboard.isInterrupted { throw PlaygroundError("`sleep` was interrupted") }
    }

    /// Starts a callback-based operation and runs the client's event loop until it delivers a result. Throws on Ctrl-C.
    func waitForResult<Value>(of operation: (@escaping (Value) -> Void) -> Void) throws(PlaygroundError) -> Value {
        let loop = client.loop

        // The loop doesn't run between commands, so first let it notice any connections that have closed since.
        loop.runTurn()
        var value: Value?
        operation {
            value = $0
            loop.stop()
        }

        // The timer makes `run` return regularly, so that we can check for Ctrl-C.
        let timer = Timer(on: loop) { loop.stop() }
        timer.start(after: Self.interruptCheckInterval, repeating: Self.interruptCheckInterval)
        defer { timer.stop() }
        var waitNotice = WaitNotice()
        while true {
            loop.run()
            if let value { return value }
            if Keyboard.isInterrupted { throw PlaygroundError("no response yet. A write may still be applied later") }
            waitNotice.printIfDue(in: self)
        }
    }

    /// Our best guess at why the cluster is stuck: no quorum, no leader, or else a disk or network fault.
    fileprivate var reasonForWaiting: String {
        // Learners don't count toward a quorum. If a member doesn't reply, we assume that it's a voter.
        let voters = statuses().filter { $0.reply?.isLearner != true }
        let majority = voters.count / 2 + 1
        let replying = voters.filter { $0.reply != nil }
        if replying.count < majority {
            let names = replying.map(\.member.name).joined(separator: ", ")
            return "the cluster needs \(majority) of its \(voters.count) members. "
                + (names.isEmpty ? "None of them is responding" : "Responding: \(names)")
                + ". `start` and `heal` bring the others back."
        }
        if !replying.contains(where: \.isLeader) { return "the members are electing a leader." }
        return "a disk or the network is slow or broken. `status` lists the faults."
    }
}
