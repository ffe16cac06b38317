// Polling.swift: waiting for members, until they reply or the user gives up.
//
// Without a majority, a cluster accepts no write, and requests wait. A command says why after a second, and Ctrl-C ends
// it. The members continue, and a write that one of them has received can still be executed when the others return.
//
// READ NEXT  MemberCommands.swift

import EtcdAPI
import EtcdCaller
import EventLoop
import Files

/// A duration, in the unit that timers and the monotonic clock use.
typealias Nanoseconds = UInt64

extension Nanoseconds {
    static func milliseconds(_ count: UInt64) -> Nanoseconds { count * 1_000_000 }
    static func seconds(_ count: UInt64) -> Nanoseconds { count * 1_000_000_000 }
}

/// Checks a condition every 10 milliseconds, or at another interval. Returns false if it does not become true in time,
/// or after Ctrl-C.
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

/// Says once, after a second, why a command waits.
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

    /// Starts an operation, which calls a function with its result, and waits for this result.
    func waitForResult<Value>(of operation: (@escaping (Value) -> Void) -> Void) throws(PlaygroundError) -> Value {
        let loop = client.loop

        // The loop did not run since the last call. Let it notice first which connections were closed meanwhile.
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

    fileprivate var reasonForWaiting: String {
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
