// LogQueue.swift: keeps a log output that nobody reads from freezing the member.
//
// Standard error is often a pipe to a log collector. If the collector stops reading, the pipe fills up and the next
// write blocks. On the event loop, that would stop every request and heartbeat. We can't make the pipe non-blocking,
// because that would also affect the other processes that share it. So a separate thread does the writing:
//
//     any thread --append--> queue of up to 4 MiB --writer thread--> pipe, terminal or socket
//
// What happens to a line depends on the reader:
//
//     it keeps up    `append` waits for the write, so a crash right afterward doesn't lose the line.
//     it's slow      Lines collect in the queue. Once that's full, `append` waits for room, and nothing is lost.
//     it's blocked   If the queue is full and the reader has taken nothing for a second, lines are dropped. When it
//                    resumes, a warning in their place says how many.
//
// READ NEXT  LatencyMonitor.swift
// SHOWN BY   Tests/Processes/Server/test_blocked_logs.py

internal import Bytes
internal import Containers
internal import Files
internal import Synchronization

/// The lines that are waiting for one output, and the thread that writes them. Any thread may use it.
final class LogQueue: Sendable {
    private static let maxQueuedBytes = 4 << 20

    // How long we wait for a write that hasn't finished, in nanoseconds since it began.
    private static let patienceForOwnLine: UInt64 = 10_000_000
    private static let patienceBeforeDropping: UInt64 = 1_000_000_000
    private static let patienceAtExit: UInt64 = 3_000_000_000

    private struct State {
        /// What's left to write. The first element stays here until its write has finished.
        var writes = Queue<ByteSlice>()
        var queuedBytes = 0
        /// When the first of `writes` had its turn, in monotonic nanoseconds.
        var waitingSince: UInt64 = 0
        /// How many lines were dropped since the last warning about them.
        var droppedLines = 0
    }

    private let maxWriteBytes: Int
    private let write: @Sendable (ByteView) -> Void
    private let lossWarning: @Sendable (_ droppedLines: Int) -> ByteSlice
    private let state = Mutex(State())
    private let workAdded = BinarySemaphore()
    private let writeFinished = BinarySemaphore()
    /// Held by the thread that's appending or flushing, because `writeFinished` can only wake one.
    private let callerLock = Mutex(())

    /// Starts a thread that passes the lines to `write`, in pieces of at most `maxWriteBytes`. It never ends.
    init(
        maxWriteBytes: Int, write: @escaping @Sendable (ByteView) -> Void,
        lossWarning: @escaping @Sendable (_ droppedLines: Int) -> ByteSlice
    ) {
        self.maxWriteBytes = maxWriteBytes
        self.write = write
        self.lossWarning = lossWarning
        _ = WorkerThread(named: "log-output") { self.writeForever() }
    }

    /// Queues a line, or drops it if the output is blocked.
    func append(_ line: ByteSlice) {
        callerLock.withLock { _ in
            wait(upTo: Self.patienceBeforeDropping) { $0.queuedBytes < Self.maxQueuedBytes }

            // Once we've dropped a line, the next thing in the queue has to be the warning about it.
            let isFirstInQueue = state.withLock { state in
                guard state.queuedBytes < Self.maxQueuedBytes, state.droppedLines == 0 else {
                    state.droppedLines += 1
                    return false
                }
                let wasEmpty = state.writes.isEmpty
                enqueue(line, in: &state)
                return wasEmpty
            }
            guard isFirstInQueue else { return }
            workAdded.signal()
            wait(upTo: Self.patienceForOwnLine) { $0.writes.isEmpty }
        }
    }

    /// Waits until everything has been written, unless the output is blocked.
    func flush() {
        callerLock.withLock { _ in wait(upTo: Self.patienceAtExit) { $0.writes.isEmpty } }
    }

    private func enqueue(_ line: ByteSlice, in state: inout State) {
        if state.writes.isEmpty { state.waitingSince = SystemClock.monotonicNanoseconds }
        var rest = line
        while !rest.isEmpty {
            let count = min(rest.count, maxWriteBytes)
            state.writes.append(rest.prefix(count))
            rest = rest.dropFirst(count)
        }
        state.queuedBytes += line.count
    }

    /// Waits until `isDone` holds, or a single write has taken `patience` nanoseconds. We can therefore wait
    /// indefinitely for a reader that makes progress, and not at all for one that has been blocked for a while.
    private func wait(upTo patience: UInt64, until isDone: (State) -> Bool) {
        while let deadline = state.withLock({ isDone($0) ? nil : $0.waitingSince + patience }) {
            let now = SystemClock.monotonicNanoseconds
            guard now < deadline else { return }
            _ = writeFinished.wait(upTo: deadline - now)
        }
    }

    // MARK: The writer thread

    private func writeForever() {
        while true {
            if !writeNext() { workAdded.wait() }
        }
    }

    /// Does the first write in the queue, or returns false if there is none.
    ///
    /// If this is inlined into the loop above, Swift 6.3's optimizer never finishes (LoopInvariantCodeMotion).
    @inline(never)
    private func writeNext() -> Bool {
        guard let bytes = state.withLock({ $0.writes.first }) else { return false }
        write(bytes.view)
        finishWrite(of: bytes)
        return true
    }

    private func finishWrite(of bytes: ByteSlice) {
        state.withLock { state in
            _ = state.writes.popFirst()
            state.queuedBytes -= bytes.count
            state.waitingSince = SystemClock.monotonicNanoseconds
            if state.droppedLines > 0 {
                enqueue(lossWarning(state.droppedLines), in: &state)
                state.droppedLines = 0
            }
        }
        writeFinished.signal()
    }
}
