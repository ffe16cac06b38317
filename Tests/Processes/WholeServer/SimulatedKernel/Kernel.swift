// Kernel.swift: a simulated operating system that's deterministic for a given seed. START HERE.
//
// The server has threads, sockets, files and timers, and the order in which they act differs in each real run. Here,
// all machines of a cluster are in one real process. Their threads are real, but only one has the processor. When it
// waits, or by chance at any system call, the kernel chooses the next one. When all threads wait, the clock jumps to
// the next event:
//
//     n1 loop    --read--write--epoll_wait                          --read--write--
//     n1 log                              --pwrite--fdatasync
//     n2 loop                                                --read--
//     clock      0 ......................................... 300 µs, when the message arrives
//
// A KILLED PROCESS is one whose threads never get the processor again.
//
// LOCKS ARE NOT SIMULATED. The server makes no system call while it holds a lock that another thread needs, so a thread
// never finds a lock taken.
//
// READ NEXT  Processes.swift, then Network.swift and FileCalls.swift. Dispatch.swift decodes the system calls.

internal import EventLoop
package import RandomGenerator
import Simulator
internal import SystemCalls

/// The kernel of all machines. Only the thread that has the processor uses it.
nonisolated(unsafe) private var theKernel: Kernel?

package var kernel: Kernel { unsafe theKernel.unsafelyUnwrapped }

/// Ends the real process, whether or not a kernel runs in it.
package func endProgram(code: Int32) -> Never { simulation_exit(code) }

/// The scheduler's state for one thread.
@safe
final class Thread {
    let process: Process
    /// The handle of the real thread behind it.
    let runner: OpaquePointer
    var body: (() -> Void)?
    var hasEnded = false
    /// Whether it's the server's job thread, which a fault can delay separately.
    var runsJobs = false
    /// It can run from this time on, or earlier if `condition` is true.
    var wakesAt = 0
    var condition: (() -> Bool)?
    /// The value of `Process.changes` when the condition was last false.
    var seenChanges = -1

    init(of process: Process, _ runner: OpaquePointer) {
        self.process = process
        unsafe self.runner = runner
    }

    var pausedUntil: Int { max(process.pausedUntil, runsJobs ? process.jobsWaitUntil : 0) }

    /// Whether the thread is runnable. Its condition is only reevaluated after something in its process has changed.
    func canRun(at now: Int) -> Bool {
        guard pausedUntil <= now else { return false }
        if wakesAt <= now { return true }
        guard let condition, seenChanges != process.changes else { return false }
        if condition() { return true }
        seenChanges = process.changes
        return false
    }
}

/// The scheduler, clock and shared state of all simulated machines. All times are in microseconds.
package final class Kernel {
    package var random: RandomGenerator
    package let network: Network
    /// A checksum of all system calls and their times. Two runs of one seed have the same.
    package internal(set) var digest: UInt64 = 0
    /// Scheduled actions, such as packet deliveries. The queue also keeps the clock.
    var events = EventQueue<() -> Void>()
    var threads: [Thread]
    /// The only thread that's running.
    var current: Thread
    var processCount = 1
    var descriptors = DescriptorTable()
    /// Each semaphore's value, by its address.
    var semaphores: [Int: Int] = [:]
    /// Every thread that `pthread_create` has started, by its `pthread_t`.
    var createdThreads: [Thread] = []
    /// The probability of rescheduling at a system call, in thousandths.
    private let switchesPerMille: Int

    /// Makes the calling thread the first thread of the first process.
    package static func boot(seed: UInt64) {
        // The first event loop opens a pipe that libuv shares among all loops. It has to be a real one.
        EventLoop().close()
        unsafe theKernel = Kernel(seed: seed)
        unsafe simulation_begin { call, arguments in unsafe kernel.execute(call, Arguments(values: arguments)) }
    }

    private init(seed: UInt64) {
        random = RandomGenerator(seed: seed)
        network = Network(&random)
        switchesPerMille = random.pick([0, 20, 200])
        let process = Process("operator", number: 1, on: Machine(number: Machine.ofOperator, random: &random))
        current = unsafe Thread(of: process, runner_of_this_thread())
        threads = [current]
    }

    package var now: Int { events.now }

    /// The process of the calling thread.
    package var process: Process { current.process }

    /// A unique ID for the calling thread.
    package var threadNumber: Int { unsafe Int(bitPattern: current.runner) }

    /// Writes a line with the time and the process to standard error.
    package func log(_ text: String) {
        // Pad the microseconds to six digits by adding a leading 1 and dropping it again.
        let fraction = String(1_000_000 + now % 1_000_000).dropFirst()
        unsafe simulation_print(2, "\(now / 1_000_000).\(fraction) \(process.name): \(text)\n")
    }

    /// Ends the real process, with a result on standard output.
    package func shutDown(printing text: String, code: Int32) -> Never {
        unsafe simulation_print(1, text + "\n")
        simulation_exit(code)
    }

    // MARK: Scheduling

    @discardableResult
    func startThread(in process: Process, _ body: @escaping () -> Void) -> Thread {
        let thread = unsafe Thread(of: process, runner_create({ kernel.runThread() }, Int32(process.number)))
        thread.body = body
        threads.append(thread)
        return thread
    }

    /// Runs a new thread's body, then gives up the processor for good. The real thread never returns, because it would
    /// then run at the same time as the next one.
    private func runThread() {
        current.body.take()?()
        current.hasEnded = true
        threads.removeAll { $0 === current }
        process.changes += 1
        reschedule()
    }

    package func sleep(_ time: Int) { wait(until: now + time, for: nil) }

    /// Waits until the condition is true, which is checked every `interval`. Returns false after `limit`.
    @discardableResult
    package func poll(upTo limit: Int, every interval: Int = 20_000, until isTrue: () -> Bool) -> Bool {
        let end = now + limit
        while !isTrue() {
            guard now < end else { return false }
            sleep(interval)
        }
        return true
    }

    /// Waits for a condition that depends only on the descriptors and threads of the calling process.
    func wait(until time: Int = .max, for condition: (() -> Bool)?) {
        current.wakesAt = time
        current.condition = condition
        current.seenChanges = -1
        reschedule()
        current.wakesAt = 0
        current.condition = nil
    }

    /// Charges 2 µs for a system call. This is where a planned pause begins, and where a thread may be preempted.
    func spendTime() {
        advance(to: now + 2)
        if let pause = process.plannedPause, pause.afterCalls == 0 {
            process.plannedPause = nil
            process.pausedUntil = now + pause.time
            return reschedule()
        }
        process.plannedPause?.afterCalls -= 1
        if random.happens(perMille: switchesPerMille) { reschedule() }
    }

    /// Switches to a random runnable thread. Returns when the calling thread is chosen again.
    func reschedule() {
        let next = chooseThread()
        guard next !== current else { return }
        current = next
        unsafe runner_switch(next.runner)
    }

    /// Returns a runnable thread, advancing the clock until there is one.
    private func chooseThread() -> Thread {
        while true {
            // Choose uniformly in one pass: the nth runnable thread replaces the choice with probability 1/n (reservoir
            // sampling). Also find the earliest wakeup, in case none is runnable.
            var chosen: Thread? = nil
            var count: Int = 0
            var earliest: Int = .max
            for thread in threads {
                if thread.canRun(at: now) {
                    count += 1
                    if count == 1 || random.roll(count) == 0 { chosen = thread }
                }
                let wakesAt = thread.pausedUntil > now ? thread.pausedUntil : thread.wakesAt
                earliest = min(earliest, wakesAt)
            }
            if let chosen { return chosen }

            // All threads are waiting, so jump to the next event or wakeup. If there's neither, it's a deadlock.
            events.popNext(until: earliest)?()
            if now == .max { shutDown(printing: "violation: all threads wait forever", code: 1) }
        }
    }

    private func advance(to time: Int) {
        while let event = events.popNext(until: time) { event() }
    }
}
