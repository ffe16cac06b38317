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

/// Checks a condition every 10 milliseconds, or at another interval. Returns false if it does not become true in time,
/// or after Ctrl-C.
func wait<Failure: Error>(
    upTo nanoseconds: UInt64, every interval: UInt64 = 10_000_000, endsWithInterrupt: Bool = true,
    until condition: () throws(Failure) -> Bool
) throws(Failure) -> Bool {
    let end = SystemClock.monotonicNanoseconds + nanoseconds
    let alarm = BinarySemaphore()
    while true {
        if try condition() { return true }
        if SystemClock.monotonicNanoseconds > end || (endsWithInterrupt && Keyboard.isInterrupted) { return false }
        _ = alarm.wait(upTo: interval)
    }
}

/// Says once, after a second, why a command waits.
struct WaitNotice {
    private var end = SystemClock.monotonicNanoseconds + 1_000_000_000

    mutating func check(_ session: Session) {
        guard SystemClock.monotonicNanoseconds > end else { return }
        end = .max
        session.printLine(
            "Still waiting: \(session.reasonForWaiting)" + (session.pageCommand == nil ? " Ctrl-C gives up." : ""))
    }
}

extension Session {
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
        let pulse = Timer(on: loop) { loop.stop() }
        pulse.start(after: 20_000_000, repeating: 20_000_000)
        defer { pulse.stop() }
        var waitNotice = WaitNotice()
        while true {
            loop.run()
            if let value { return value }
            if Keyboard.isInterrupted { throw PlaygroundError("no response yet. A write may still be applied later") }
            waitNotice.check(self)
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
