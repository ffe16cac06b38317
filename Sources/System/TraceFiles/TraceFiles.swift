// TraceFiles.swift: writes trace events to files on a background thread. START HERE.
//
// A member can report each step it takes, such as a vote, an appended entry or an fsync, as a trace event. The
// visualizer draws its diagrams from these events. Writing them out mustn't slow the member down, so the member only
// puts them in a ring buffer, which another thread drains:
//
//     member's thread                    trace thread                               disk
//     Tracer.emit writes a record        every 20 ms, or when the ring is half full:
//       to a ring buffer  ------------>  all records -> JSON lines  ------------->  DIR/<member>-<epoch>-<n>.ndjson
//
// Events can be lost, because serving clients matters more than a complete trace. If the trace thread falls behind and
// the ring fills up, new events are dropped. If the disk is full, the batch being written is lost. Either way the
// member keeps running, and a later `gap` event records which events are missing.
//
// Files are rotated so that traces can't grow until they fill the disk. When a file reaches its size limit, we start a
// new one. When this member's files exceed the total limit, we delete the oldest, including those from earlier runs.
//
// We don't fsync the files while the member is running, so a machine crash may lose the last lines. A process crash
// loses the events still in the ring, normally the last 20 ms' worth.
//
// RULES    TraceFiles-F1  Every accepted event is either written to a file or covered by a `gap` event.
//          TraceFiles-F2  Every line in a file is complete, except possibly the last one after a machine crash.
// READ NEXT EpochFile.swift.
// SHOWN BY  TraceFilesTests. The file format is described in Tutorials/reference/trace-format.md.

package import Bytes
package import Disk
import Files
package import Identifiers
import Synchronization
import SystemLibc
package import Trace

/// Where traces are written, and their size limits.
package struct TraceSettings: Hashable, Sendable {
    package var directory: String
    /// The size at which the next file is started.
    package var fileLimitBytes = 64 << 20
    /// The size of all trace files of this member at which the oldest are deleted.
    package var totalLimitBytes = 1 << 30
    /// Whether heartbeats are removed from old files that contain little else (IdleFiles.swift).
    package var thinsIdleFiles = false
    /// The memory for events that are not written yet. Rounded up to a power of two.
    package var ringBytes = 4 << 20
    /// How often the thread writes when there are few events.
    package var pauseNanoseconds: UInt64 = 20_000_000

    package init(directory: String) { self.directory = directory }
}

/// A trace sink that writes the events to NDJSON files.
package final class TraceFiles: TraceSink {
    /// The member and its boot epoch, which are part of every event's identity.
    package let origin: TraceOrigin
    private let shared: Shared
    /// The same ring as in `shared`, stored here to save an indirection for each event.
    private let ring: TraceRing
    private let thread: WorkerThread

    /// State that both threads use.
    private final class Shared: Sendable {
        let ring: TraceRing
        let semaphore = BinarySemaphore()
        /// Whether the thread was already woken for its next turn.
        let isWoken = Atomic(false)
        let isClosing = Atomic(false)

        init(ring: TraceRing) { self.ring = ring }
    }

    /// Increments and fsyncs the member's boot epoch (a count of its starts), opens the first file and starts the
    /// thread.
    package init(_ settings: TraceSettings, member: MemberID) throws(DiskError) {
        let names = TraceFileNames(member: member, directory: settings.directory)
        let origin = TraceOrigin(member: member, epoch: try Self.claimEpoch(names))
        let writer = try TraceFileWriter(FileSystem(), names, origin.epoch, settings)
        let shared = Shared(ring: TraceRing(capacity: settings.ringBytes))
        self.origin = origin
        self.shared = shared
        ring = shared.ring
        thread = WorkerThread(named: "trace") {
            Self.run(TraceLoop(shared.ring, writer, origin), shared, pause: settings.pauseNanoseconds)
        }
    }

    /// Starts an epoch that no other process has. Members that were restored with the default flags all have the same
    /// ID, and may start at the same moment. Only one of them can create an epoch's first file, and the rest try again.
    private static func claimEpoch(_ names: TraceFileNames) throws(DiskError) -> BootEpoch {
        var attemptsLeft = 10
        while true {
            do {
                let epoch = try names.startEpoch(on: FileSystem())
                _ = try FileSystem().open(names.traceFile(epoch, 1), .creatingNew)
                return epoch
            } catch {
                attemptsLeft -= 1
                if attemptsLeft == 0 { throw error }
            }
        }
    }

    /// The trace thread's main loop. Drains the ring, then sleeps for `pause` nanoseconds or until it's woken.
    private static func run(_ loop: consuming TraceLoop<FileSystem>, _ shared: Shared, pause: UInt64) {
        while true {
            // Read this flag before taking events: everything accepted before `close` is then written in this last
            // turn.
            let isLast = shared.isClosing.load(ordering: .acquiring)
            shared.isWoken.store(false, ordering: .releasing)
            loop.turn()
            if isLast { break }
            _ = shared.semaphore.wait(upTo: pause)
        }
        loop.finish()
    }

    /// Copies a complete record into the ring. Call it only on the member's thread. Never blocks.
    package func accept(_ record: ByteView, sequence: EventSequence, from origin: TraceOrigin) {
        ring.put(record, sequence)
        if ring.isHalfFull { wakeThread() }
    }

    /// Returns space in the ring to write a record to, or the space in `block` if the ring is full.
    package func reserve(in block: inout RecordBlock) -> RecordCursor { ring.reserve() ?? block.cursor }

    /// Accepts a record that was written to the space from `reserve`, and returns space for the next one. Returns nil
    /// if the record did not fit. Call it only on the member's thread. Never blocks.
    package func commit(
        _ cursor: RecordCursor, sequence: EventSequence, from origin: TraceOrigin, in block: inout RecordBlock
    ) -> RecordCursor? {
        guard ring.hasReservation else { return copyFromBlock(cursor, sequence, &block) }
        guard !cursor.isFull else {
            ring.cancelReservation()
            return nil
        }
        return ring.commit(cursor) ?? nextReservation(&block)
    }

    /// Copies a record from `block` into the ring. It was written to `block` because the ring was full at that time.
    @inline(never)
    private func copyFromBlock(
        _ cursor: RecordCursor, _ sequence: EventSequence, _ block: inout RecordBlock
    ) -> RecordCursor? {
        guard block.keep(cursor) else { return nil }
        ring.put(block.view, sequence)
        return nextReservation(&block)
    }

    @inline(never)
    private func nextReservation(_ block: inout RecordBlock) -> RecordCursor {
        if ring.isHalfFull { wakeThread() }
        return reserve(in: &block)
    }

    /// Wakes the thread, at most once per turn.
    @inline(never)
    private func wakeThread() {
        // The plain load avoids the more expensive exchange when the thread has already been woken.
        if !shared.isWoken.load(ordering: .relaxed), !shared.isWoken.exchange(true, ordering: .acquiringAndReleasing) {
            shared.semaphore.signal()
        }
    }

    /// Writes all accepted events and ends the thread. Blocks until that is done. Call it once, on the member's thread.
    package func close() {
        // If events were dropped, the ring first needs space for the `gap` event.
        while !shared.ring.putGap() {
            shared.semaphore.signal()
            sched_yield()
        }
        shared.isClosing.store(true, ordering: .releasing)
        shared.semaphore.signal()
        thread.join()
    }
}
