// TraceLoop.swift: moves events from the ring to the files. The trace thread calls `turn` every 20 ms.
//
//     frames of the ring --> JSON lines in a reused buffer --> one write --> the next batch
//
// This type has no thread of its own, so tests can call `turn` directly, for example with a simulated disk that is
// full.
//
// READ NEXT TraceFileWriter.swift.

import Bytes
import Disk
import Files
import Identifiers
import Trace

/// Drains the ring in batches, and keeps track of the events that couldn't be written.
struct TraceLoop<D: Disk>: ~Copyable {
    private let ring: TraceRing
    private var writer: TraceFileWriter<D>
    private let origin: TraceOrigin
    /// Converts binary records to JSON lines, and holds the current batch.
    private var transcoder: LineTranscoder
    /// Events that were read from the ring but are in no file, because writing failed.
    private var lost: ClosedRange<EventSequence>?
    /// How many bytes of the ring are converted at once. The JSON lines are about four times as long. Together they
    /// should fit into the cache of one processor, and the lines must fit into one file.
    private let batchBytes: Int

    init(_ ring: TraceRing, _ writer: TraceFileWriter<D>, _ origin: TraceOrigin) {
        self.ring = ring
        self.writer = writer
        self.origin = origin
        let maxBatchBytes = 64 << 10
        let jsonExpansion = 4
        // For small files, shrink the batch so that its JSON fills about half of one.
        batchBytes = max(1, min(maxBatchBytes, writer.settings.fileLimitBytes / (2 * jsonExpansion)))
        transcoder = LineTranscoder(origin, into: ByteBuffer(capacity: jsonExpansion * maxBatchBytes))
    }

    /// Writes all events in the ring to the files.
    mutating func turn() {
        let ring = ring
        var hasMore = true
        while hasMore {
            transcoder.buffer.removeAll()
            // Frames only carry the monotonic time. Adding this offset converts it to wall-clock time.
            let wallOffset = SystemClock.wallNanoseconds &- Int64(bitPattern: SystemClock.nanosecondsSinceBoot)

            // Convert a batch, preceded by a `gap` event if earlier writes failed.
            var first = EventSequence.none
            var last = EventSequence.none
            if let lost { appendGap(lost, TraceTime(nowWithWallOffset: wallOffset)) }
            hasMore = ring.read(upTo: batchBytes) { kind, monotonic, bytes in
                let time = TraceTime(monotonic: monotonic, wall: Int64(bitPattern: monotonic) &+ wallOffset)
                last = append(kind, bytes, time, first: &first)
            }
            guard last != .none else { continue }

            // If the write fails, add this batch to the lost range and carry on.
            do {
                try writer.write(transcoder.buffer.view)
                lost = nil
            } catch {
                lost = (lost?.lowerBound ?? first)...last
            }
        }
    }

    /// Appends the line for one frame. Returns the sequence number of its last event, and sets `first` if it is not set
    /// yet.
    @inline(__always)
    private mutating func append(
        _ kind: FrameKind, _ bytes: ByteView, _ time: TraceTime, first: inout EventSequence
    ) -> EventSequence {
        // A gap frame holds the first and last sequence numbers that the ring dropped.
        guard kind == .record else {
            let firstDropped = EventSequence(rawValue: bytes.littleEndian(at: 0))
            let lastDropped = EventSequence(rawValue: bytes.littleEndian(at: MemoryLayout<UInt64>.size))
            let range = firstDropped...lastDropped
            appendGap(range, time)
            if first == .none { first = range.lowerBound }
            return range.upperBound
        }
        do {
            let sequence = try transcoder.line(bytes, at: time)
            if first == .none { first = sequence }
            return sequence
        } catch {
            preconditionFailure("a record that we wrote cannot be read: \(error)")
        }
    }

    /// Appends a `gap` event for the missing events. It reuses the last one's sequence number.
    private mutating func appendGap(_ range: ClosedRange<EventSequence>, _ time: TraceTime) {
        transcoder.line(
            TraceRecord(
                member: origin.member, epoch: origin.epoch, sequence: range.upperBound, time: time,
                event: .gap(Gap(first: range.lowerBound, last: range.upperBound))))
    }

    /// Call it once, before the thread ends. Reports lost events and syncs the file. Errors are ignored, because no
    /// thread is left to report them.
    mutating func finish() {
        if let lost {
            transcoder.buffer.removeAll()
            let wallOffset = SystemClock.wallNanoseconds &- Int64(bitPattern: SystemClock.nanosecondsSinceBoot)
            appendGap(lost, TraceTime(nowWithWallOffset: wallOffset))
            try? writer.write(transcoder.buffer.view)
        }
        try? writer.sync()
    }
}

extension TraceTime {
    /// The current time. `wallOffset` is wall-clock time minus monotonic time.
    fileprivate init(nowWithWallOffset wallOffset: Int64) {
        let monotonic = SystemClock.nanosecondsSinceBoot
        self.init(monotonic: monotonic, wall: Int64(bitPattern: monotonic) &+ wallOffset)
    }
}
