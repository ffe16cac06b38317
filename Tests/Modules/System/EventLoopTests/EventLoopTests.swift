// EventLoopTests.swift: turns, timers, deadlines, messages between threads and work on other threads.
//
// Times are in nanoseconds unless named otherwise. A turn is one iteration of the event loop.

internal import Bytes
internal import EventLoop
internal import Files
internal import Synchronization
internal import SystemLibc
internal import Testing

@Suite struct TimerTests {
    @Test("timers fire in the order of their times and can repeat")
    func timersFireInOrder() {
        let loop = EventLoop()
        var fired: [String] = []
        let late = Timer(on: loop) { fired.append("late") }
        let early = Timer(on: loop) { fired.append("early") }
        var ticks = 0
        let ticker = Timer(on: loop) {
            ticks += 1
            if ticks == 3 { loop.stop() }
        }
        late.start(after: 20_000_000)
        early.start(after: 5_000_000)
        ticker.start(after: 15_000_000, repeating: 15_000_000)
        loop.run()
        #expect(fired == ["early", "late"])
        loop.close()
    }

    @Test("thousands of deadlines that are due at once fire in several turns")
    func manyDeadlines() {
        let loop = EventLoop()
        var fired = 0
        var countAtLastTurn = 0
        var maxPerTurn = 0
        // After every turn, work out how many deadlines fired in it.
        loop.reportTurns(every: 0) { _ in maxPerTurn = max(maxPerTurn, fired - exchange(&countAtLastTurn, with: fired))
        }
        for _ in 0..<5_500 { loop.deadlines.arm(Deadline { fired += 1 }, after: 20_000_000) }
        let end = EventLoop.preciseNow + 60_000_000_000
        while countAtLastTurn < 5_500, EventLoop.preciseNow < end { loop.runTurn() }
        #expect(fired == 5_500 && maxPerTurn <= 500)
        loop.close()
    }

    @Test("a participant that keeps rescheduling itself is spread over several turns")
    func endlessWork() {
        final class Worker: TurnParticipant {
            let loop = EventLoop()
            var calls = 0
            func executeBatch() {
                calls += 1
                loop.count(work: 1_000)
                if calls < 100 { loop.atEndOfTurn(self) } else { loop.stop() }
            }
        }
        let worker = Worker()
        var countAtLastTurn = 0
        var maxPerTurn = 0
        worker.loop.reportTurns(every: 0) { _ in
            maxPerTurn = max(maxPerTurn, worker.calls - exchange(&countAtLastTurn, with: worker.calls))
        }
        worker.loop.atEndOfTurn(worker)
        worker.loop.run()
        #expect(worker.calls == 100 && maxPerTurn <= 10)
        worker.loop.close()
    }

    @Test("a long turn's reported duration includes its work, but not the idle wait before it")
    func longTurn() {
        let startTime = EventLoop.preciseNow
        let loop = EventLoop()
        var turns: [Range<UInt64>] = []
        var busy: Range<UInt64> = 0..<0
        loop.reportTurns(every: 10_000_000) { turns.append($0) }
        let timer = Timer(on: loop) {
            let from = EventLoop.preciseNow
            while EventLoop.preciseNow < from + 20_000_000 {}
            busy = from..<EventLoop.preciseNow
            loop.stop()
        }
        // Started within the loop, so that a wait comes first even on a busy machine.
        let starter = Timer(on: loop) { timer.start(after: 200_000_000) }
        starter.start(after: 0)
        withExtendedLifetime(starter) { loop.run() }
        // Find the turn with the 20 ms of busy work. It must last until the work ends, and not include the 200 ms wait.
        let turn = turns.first { $0.contains(busy.lowerBound + 5_000_000) }
        #expect(turn?.upperBound ?? 0 >= busy.upperBound)
        #expect(turn?.lowerBound ?? 0 > startTime + 100_000_000)
        loop.close()
    }

    @Test("a timer that was stopped or released does not fire")
    func stoppedTimerDoesNotFire() {
        let loop = EventLoop()
        var fired = 0
        let stopped = Timer(on: loop) { fired += 1 }
        stopped.start(after: 1_000_000)
        stopped.stop()
        do {
            let released = Timer(on: loop) { fired += 1 }
            released.start(after: 1_000_000)
        }
        let end = Timer(on: loop) { loop.stop() }
        end.start(after: 10_000_000)
        loop.run()
        #expect(fired == 0)
        loop.close()
    }
}

@Suite struct DeadlineTests {
    @Test("a deadline never fires early, and is disarmed once it has fired", arguments: [1, 7, 8, 9, 30, 100])
    func deadlineNeverFiresEarly(milliseconds: Int) {
        let loop = EventLoop()
        let startTime = loop.now
        var firedAt: UInt64 = 0
        let deadline = Deadline {
            firedAt = loop.now
            loop.stop()
        }
        loop.deadlines.arm(deadline, after: UInt64(milliseconds) * 1_000_000)
        #expect(deadline.isArmed)
        loop.run()
        #expect(firedAt - startTime >= UInt64(milliseconds) * 1_000_000)
        #expect(!deadline.isArmed)
        #expect(loop.deadlines.count == 0)
        loop.close()
    }

    @Test("deadlines beyond one rotation of the timing wheel fire in order, and never early")
    func deadlinesBeyondOneRotation() {
        let loop = EventLoop()
        let wheel = TimingWheel(on: loop, slots: 4)  // one round takes 32 ms
        let startTime = loop.now
        // Each deadline's timeout in milliseconds, and the nanoseconds that had passed when it fired.
        var fired: [(Int, UInt64)] = []
        let all = [150, 10, 90, 40].map { time in
            let deadline = Deadline { fired.append((time, loop.now - startTime)) }
            wheel.arm(deadline, after: UInt64(time) * 1_000_000)
            return deadline
        }
        let end = Deadline { loop.stop() }
        wheel.arm(end, after: 200_000_000)
        loop.run()
        // After a pause, several deadlines are due in the same turn, and the wheel doesn't order those.
        #expect(fired.sorted { ($0.1, $0.0) < ($1.1, $1.0) }.map(\.0) == [10, 40, 90, 150])
        for (time, at) in fired { #expect(at >= UInt64(time) * 1_000_000) }
        #expect(all.allSatisfy { !$0.isArmed })
        loop.close()
    }

    @Test("deadlines are no longer armed after their wheel is freed, and can be armed on another one")
    func deadlinesOutliveTheirWheel() {
        let old = EventLoop()
        let deadlines = (0..<100_000).map { _ in Deadline() }
        for deadline in deadlines { old.deadlines.arm(deadline, after: 5_000_000_000) }
        old.close()
        #expect(deadlines.allSatisfy { !$0.isArmed })
        let loop = EventLoop()
        var fired = 0
        for deadline in deadlines.prefix(3) {
            deadline.action = {
                fired += 1
                if fired == 3 { loop.stop() }
            }
            loop.deadlines.arm(deadline, after: 1_000_000)
        }
        loop.run()
        #expect(fired == 3)
        loop.close()
    }

    @Test("a loop that was not closed may be released before its timers")
    func timerOutlivesUnclosedLoop() {
        var timer: Timer?
        do {
            let loop = EventLoop()
            timer = Timer(on: loop) {}
            timer?.start(after: 1_000_000_000)
        }
        timer?.stop()
        timer = nil
    }

    @Test("a deadline that is canceled by another one of the same turn does not fire")
    func cancelledWhileDue() {
        let loop = EventLoop()
        var fired = 0
        let deadlines = [Deadline(), Deadline()]
        for (deadline, other) in zip(deadlines, deadlines.reversed()) {
            deadline.action = {
                fired += 1
                loop.deadlines.cancel(other)
            }
            loop.deadlines.arm(deadline, after: 5_000_000)
        }
        let end = Deadline { loop.stop() }
        loop.deadlines.arm(end, after: 50_000_000)
        loop.run()
        #expect(fired == 1)
        for deadline in deadlines { deadline.action = nil }
        loop.close()
    }

    @Test("a deadline can be canceled, rescheduled, or rearmed from its own action")
    func cancelRescheduleAndRearm() {
        let loop = EventLoop()
        var fired: [String] = []
        let startTime = loop.now
        let cancelled = Deadline { fired.append("cancelled") }
        let moved = Deadline { fired.append("moved") }
        let again = Deadline()
        again.action = {
            fired.append("again")
            if fired.filter({ $0 == "again" }).count < 3 { loop.deadlines.arm(again, after: 5_000_000) }
        }
        loop.deadlines.arm(cancelled, after: 10_000_000)
        loop.deadlines.arm(moved, after: 5_000_000)
        loop.deadlines.arm(moved, after: 90_000_000)
        loop.deadlines.arm(again, after: 1_000_000)
        loop.deadlines.cancel(cancelled)
        loop.deadlines.cancel(cancelled)
        let end = Timer(on: loop) { if loop.deadlines.count == 0 { loop.stop() } }
        end.start(after: 1_000_000, repeating: 1_000_000)
        loop.run()
        #expect(fired.sorted() == ["again", "again", "again", "moved"])
        #expect(loop.now - startTime >= 90_000_000, "the moved deadline fired at its old time")
        loop.close()
    }
}

@Suite struct MailboxTests {
    @Test("messages from several threads arrive once, in the order of each sender and in batches")
    func messagesKeepSenderOrder() {
        let loop = EventLoop()
        let messagesPerSender = 20_000
        var lastReceived = [-1, -1, -1]
        var total = 0
        var batches = 0
        let mailbox = Mailbox<(Int, Int)>(on: loop) { batch in
            batches += 1
            for (sender, number) in batch {
                #expect(number == lastReceived[sender] + 1)
                lastReceived[sender] = number
                total += 1
            }
            if total == 3 * messagesPerSender { loop.stop() }
        }
        let threads = (0..<3).map { sender in
            WorkerThread(named: "sender") { for number in 0..<messagesPerSender { mailbox.post((sender, number)) } }
        }
        loop.run()
        #expect(total == 3 * messagesPerSender)
        #expect(batches < total)
        for thread in threads { thread.join() }
        mailbox.close()
        // Posting to a closed mailbox must be harmless.
        mailbox.post((0, 0))
        loop.close()
    }

    @Test("a mailbox released on another thread is closed on the loop's thread, which also releases its receiver")
    func releasedOnAnotherThread() {
        /// Records which thread deallocates it. We keep the ID as text, because it isn't `Sendable` on macOS.
        final class LifetimeProbe {
            static let releasingThread = Mutex<String?>(nil)
            func receive(_ batch: [Int]) {}
            deinit { Self.releasingThread.withLock { $0 = "\(pthread_self())" } }
        }
        let loop = EventLoop()
        func thread() -> WorkerThread {
            let probe = LifetimeProbe()
            // The job has the last reference to the mailbox and releases it on that thread.
            let mailbox = Mailbox<Int>(on: loop) { probe.receive($0) }
            return WorkerThread(named: "sender") {
                usleep(20_000)
                mailbox.post(1)
            }
        }
        let sender = thread()
        let releasingThread = { LifetimeProbe.releasingThread.withLock { $0 } }
        let end = Timer(on: loop) { if releasingThread() != nil { loop.stop() } }
        end.start(after: 1_000_000, repeating: 1_000_000)
        loop.run()
        #expect(releasingThread() == "\(pthread_self())")
        sender.join()
        loop.close()
    }

    @Test("work on another thread returns its result to the loop and does not block it")
    func offloadedWorkDoesNotBlock() {
        let loop = EventLoop()
        var turnsMeanwhile = 0
        let ticker = Timer(on: loop) { turnsMeanwhile += 1 }
        ticker.start(after: 1_000_000, repeating: 1_000_000)
        var sum = 0
        loop.offload {
            usleep(50_000)
            return (0..<1000).reduce(0, +)
        } then: { result in
            sum = result
            loop.stop()
        }
        loop.run()
        #expect(sum == 499_500)
        #expect(turnsMeanwhile > 0)
        loop.close()
    }

    @Test("hanging DNS lookups block nothing else, and concurrent lookups of one name share a result")
    func hangingLookupsBlockNothing() {
        let loop = EventLoop()
        // Each semaphore stands in for a name server that doesn't answer until the test is over.
        let nameServers = (0..<20).map { _ in BinarySemaphore() }
        for (number, nameServer) in nameServers.enumerated() {
            loop.lookUp("dead \(number)") {
                nameServer.wait(upTo: 60_000_000_000)
            } then: { _ in
                Issue.record("something waited for a hanging lookup")
            }
        }

        // Concurrent lookups of the same name all get the first one's result.
        var answers: [Int?] = []
        for number in 1...3 { loop.lookUp("healthy", { number }, then: { answers.append($0) }) }
        loop.lookUp("healthy", { 4 }, then: { _ in loop.offload({}, then: { loop.stop() }) })
        loop.run()
        loop.close()
        #expect(answers == [1, 1, 1])
        for nameServer in nameServers { nameServer.signal() }
    }
}

@Suite struct SignalTests {
    @Test("a signal is handled on the loop")
    func signalIsHandledOnLoop() {
        let loop = EventLoop()
        var received = 0
        let watch = SignalWatch(.hangup, on: loop) {
            received += 1
            loop.stop()
        }
        let send = Timer(on: loop) { kill(getpid(), SIGHUP) }
        send.start(after: 1_000_000)
        withExtendedLifetime(watch) { loop.run() }
        #expect(received == 1)
        loop.close()
    }
}

@Suite struct EndpointTests {
    @Test(
        "endpoints are parsed from text",
        arguments: [
            ("127.0.0.1:2379", "127.0.0.1:2379"), ("localhost:1", "localhost:1"), ("[::1]:2379", "[::1]:2379"),
            (":80", ":80"), ("unix:/tmp/x.sock", "unix:/tmp/x.sock"), ("unix:///tmp/x", "unix:/tmp/x"),
            ("nothing", nil), ("::1:80", nil), ("h:65536", nil), ("h:", nil), ("unix:", nil),
        ] as [(String, String?)])
    func parsesEndpoints(text: String, expected: String?) {
        #expect(Endpoint(text)?.description == expected)
    }

    @Test("IP addresses and localhost resolve, and an unknown host name throws")
    func resolvesHosts() throws {
        #expect(try Endpoint("127.0.0.1:80")!.resolve()[0].description == "127.0.0.1:80")
        #expect(try Endpoint("[::1]:80")!.resolve()[0].description == "[::1]:80")
        #expect(try Endpoint("localhost:80")!.resolve()[0].port == 80)
        #expect(throws: SystemError.self) { try Endpoint("no-such-host.invalid:80")!.resolve() }
    }
}
