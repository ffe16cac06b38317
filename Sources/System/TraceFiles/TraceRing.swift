// TraceRing.swift: passes events from the member's thread to the trace thread without blocking either.
//
// This is a ring buffer with one writer and one reader. `head` counts the bytes written so far, and only the writer
// changes it. `tail` counts the bytes read so far, and only the reader changes it. Each thread reads the other's
// counter to see how much it may use.
//
//               tail                      head
//     +---------+-------------------------+-----------+
//     |  free   | frame | frame | frame   |  free     |      position = counter modulo capacity, a power of two
//     +---------+-------------------------+-----------+
//
//     frame:  length (4)  kind (4)  monotonic time (8)  record (length)  padding to a multiple of 8
//
// If the ring is full we drop the event, because the member must never wait for tracing. Once there's space again, we
// write a `gap` frame with the dropped events' sequence numbers before the next event.
//
// RULES    TraceFiles-G1  tail <= head <= tail + capacity. The bytes between them belong to the reader, all others to
//                         the writer.
//          TraceFiles-G2  a frame is written completely before `head` moves past it (release), and is read only after
//              the new `head` was loaded (acquire). `tail` works the same way in the other direction.
// COST     one clock read and one atomic store per frame. The writer loads `tail` only when the ring seems half full or
//          wraps around, so most of the time the two processors do not exchange cache lines.
// READ NEXT TraceLoop.swift.

import Bytes
import Files
import Synchronization
import Trace

enum FrameKind: UInt32 {
    case record = 0
    /// Unused bytes up to the end of the memory. The next frame is at the beginning.
    case skip = 1
    /// The sequence numbers of the first and the last event that were dropped, 8 bytes each.
    case gap = 2
}

/// A ring buffer with one writer and one reader.
///
/// SAFETY (`Sendable`): two threads share the memory, but each accesses only its own part (TraceFiles-G1). The counters
/// pass parts from one to the other with release and acquire (TraceFiles-G2). Only the writer uses the non-atomic
/// variables.
final class TraceRing: @unchecked Sendable {
    static let frameHeaderBytes = 16
    // Where a frame's header stores its kind and time.
    private static let kindOffset = 4
    private static let timeOffset = 8
    /// The content of a `gap` frame: two sequence numbers.
    private static let gapBytes = 16
    /// The least space that is offered for a record. Few events are longer than 400 bytes; the rest is for the frame's
    /// header and the spare bytes that a cursor needs.
    static let reservationBytes = 512
    private let memory: StableBytes
    private let head = Atomic(0)
    private let tail = Atomic(0)

    // Only the writer uses the following variables.

    /// The writer's copy of `head`. It's ahead when a `skip` frame hasn't been published yet.
    private var written = 0
    /// Whether the writer was given space after `written` for its next record.
    private(set) var hasReservation = false
    /// While `written` is at most this, there is space for another record and no need to wake the reader.
    private var fastPathEnd = -1
    /// The last value we loaded from `tail`. If it's stale, we only underestimate the free space.
    private var cachedTail = 0
    /// The range of dropped events that no `gap` frame covers yet, or `.none`.
    private var droppedFirst = EventSequence.none
    private var droppedLast = EventSequence.none

    /// A power of two, so that `counter & (capacity - 1)` is a position in the memory.
    let capacity: Int

    /// Rounds `capacity` up to a power of two, at least 4096 bytes.
    init(capacity: Int) {
        var size = 4096
        while size < capacity { size *= 2 }
        self.capacity = size
        memory = StableBytes(zeros: size)
    }

    // MARK: Writer

    /// Whether the reader should be woken early. Loads `tail` only if its last known value says so.
    var isHalfFull: Bool {
        guard written - cachedTail > capacity / 2 else { return false }
        cachedTail = tail.load(ordering: .acquiring)
        return written - cachedTail > capacity / 2
    }

    /// Returns space for a record of usual length, or nil if the ring is full. Call it for the first record, and
    /// whenever `commit` returns nil.
    ///
    /// The space reaches to the end of the memory or to the first unread frame. `commit` returns the rest of it for the
    /// following records, without loading `tail`. It stops doing so when less than the usual length is left, or when
    /// the ring is half full and the reader should be woken.
    ///
    /// The writer encodes a record directly into this space, and the frame gets its header when the length is known.
    /// Only a record that is too long for the space is encoded in a separate block and copied.
    ///
    ///               head              space that the writer was given
    ///     +---------+--------+--------+----------------------------+
    ///     |  free   | frame  | header | record ->                  |
    ///     +---------+--------+--------+----------------------------+
    @inline(never)
    func reserve() -> RecordCursor? {
        cachedTail = tail.load(ordering: .acquiring)
        hasReservation = false
        fastPathEnd = -1
        guard putGap() else { return nil }

        // A frame can't wrap around. If we're too close to the end of the memory, skip the rest and start at the front.
        let bytesToEnd = capacity - (written & (capacity - 1))
        let needed = bytesToEnd < Self.reservationBytes ? bytesToEnd + Self.reservationBytes : Self.reservationBytes
        guard written + needed - cachedTail <= capacity else { return nil }
        if bytesToEnd < Self.reservationBytes { skip(bytesToEnd) }

        // Offer all the contiguous free space, and work out how far `commit` can go without coming back here.
        let position = written & (capacity - 1)
        let freeBytes = capacity - (written - cachedTail)
        let end = min(capacity, position + freeBytes)
        let lastStartThatFits = written + (end - position) - Self.reservationBytes
        let halfFullAt = max(written, cachedTail + capacity / 2)
        fastPathEnd = min(lastStartThatFits, halfFullAt)
        hasReservation = true
        return memory.cursor((position + Self.frameHeaderBytes)..<end)
    }

    /// Withdraws the space, because the record did not fit into it.
    func cancelReservation() { hasReservation = false }

    /// Completes the frame of a record that was written to the given space. Returns space for the next record, or nil
    /// if `reserve` has to be called.
    @inline(__always)
    func commit(_ record: RecordCursor) -> RecordCursor? {
        let position = written & (capacity &- 1)
        let length = memory.length(of: record, from: position &+ Self.frameHeaderBytes)
        writeHeader(.record, length, at: position)
        publishFrame(length)
        return written <= fastPathEnd ? record.next(header: Self.frameHeaderBytes) : nil
    }

    /// Finds space for a frame with `length` bytes after its header, and returns its position; nil if the ring is full.
    @inline(__always)
    private func findSpace(_ length: Int) -> Int? {
        let needed = Self.frameBytes(length)
        let position = written & (capacity &- 1)
        // The common case: enough space before the end of the memory and before the last known `tail`.
        if needed <= capacity &- position, written &+ needed &- cachedTail <= capacity { return position }
        return findSpaceSlowly(needed, at: position)
    }

    /// The rare cases of `findSpace`: the ring wraps around, or seems full.
    @inline(never)
    private func findSpaceSlowly(_ needed: Int, at position: Int) -> Int? {
        let bytesToEnd = capacity - position
        // If the frame doesn't fit before the end of the memory, the bytes we skip must be free too.
        let total = needed <= bytesToEnd ? needed : bytesToEnd + needed
        if written + total - cachedTail > capacity {
            cachedTail = tail.load(ordering: .acquiring)
            guard written + total - cachedTail <= capacity else { return nil }
        }
        guard needed > bytesToEnd else { return position }
        skip(bytesToEnd)
        return 0
    }

    /// A frame is never split, so if the rest of the memory is too short for it, a `skip` frame fills that rest. Frames
    /// are multiples of 8, so there are at least 8 bytes for length and kind.
    private func skip(_ bytesToEnd: Int) {
        memory.write(littleEndian: Self.lengthAndKind(.skip, bytesToEnd), at: capacity - bytesToEnd)
        written += bytesToEnd
    }

    /// The size of a frame with header and padding. Unchecked arithmetic is safe here: records are short, and the
    /// counters would need centuries to overflow.
    @inline(__always)
    private static func frameBytes(_ length: Int) -> Int { (frameHeaderBytes &+ length &+ 7) & ~7 }

    /// The first 8 bytes of a frame.
    @inline(__always)
    private static func lengthAndKind(_ kind: FrameKind, _ length: Int) -> UInt64 {
        UInt64(UInt32(truncatingIfNeeded: length)) | UInt64(kind.rawValue) &<< 32
    }

    /// An event gets only the monotonic time, because reading a clock takes about 20 ns. The reader computes the
    /// wall-clock time from it, with an offset that it measures once per batch.
    @inline(__always)
    private func writeHeader(_ kind: FrameKind, _ length: Int, at position: Int) {
        memory.write(littleEndian: Self.lengthAndKind(kind, length), at: position)
        memory.write(littleEndian: SystemClock.nanosecondsSinceBoot, at: position &+ Self.timeOffset)
    }

    /// Makes the frame that was just written visible to the reader (TraceFiles-G2).
    @inline(__always)
    private func publishFrame(_ length: Int) {
        written &+= Self.frameBytes(length)
        head.store(written, ordering: .releasing)
    }

    /// Copies a record into the ring, or drops it if the ring is full.
    @inline(__always)
    func put(_ record: ByteView, _ sequence: EventSequence) {
        guard droppedFirst == .none || putGap(), let position = findSpace(record.count) else { return drop(sequence) }
        writeHeader(.record, record.count, at: position)
        memory.write(record, at: position + Self.frameHeaderBytes)
        publishFrame(record.count)
    }

    /// Records a dropped event for the next `gap` frame.
    @inline(never)
    private func drop(_ sequence: EventSequence) {
        if droppedFirst == .none { droppedFirst = sequence }
        droppedLast = sequence
    }

    /// If events were dropped, writes a `gap` frame. Returns false if there is no space for it.
    @inline(never)
    func putGap() -> Bool {
        guard droppedFirst != .none else { return true }
        guard let position = findSpace(Self.gapBytes) else { return false }
        writeHeader(.gap, Self.gapBytes, at: position)
        memory.write(littleEndian: droppedFirst.rawValue, at: position + Self.frameHeaderBytes)
        memory.write(littleEndian: droppedLast.rawValue, at: position + Self.frameHeaderBytes + 8)
        publishFrame(Self.gapBytes)
        droppedFirst = .none
        droppedLast = .none
        return true
    }

    // MARK: Reader

    /// Reads frames of about `limit` bytes in total, and calls `body` with the kind, monotonic time and content of
    /// each. The bytes are valid only during the call. Returns whether there are more frames.
    func read(upTo limit: Int, _ body: (FrameKind, UInt64, ByteView) -> Void) -> Bool {
        let end = head.load(ordering: .acquiring)
        var consumed = tail.load(ordering: .relaxed)
        let stop = min(end, consumed + limit)
        while consumed < stop {
            let position = consumed & (capacity - 1)
            let length = Int(memory.view.littleEndian(at: position, as: UInt32.self))
            guard let kind = FrameKind(rawValue: memory.view.littleEndian(at: position + Self.kindOffset)) else {
                preconditionFailure("TraceFiles-G2: a frame of the trace ring was read before it was written")
            }
            if kind == .skip {
                consumed += length
                continue
            }
            let start = position + Self.frameHeaderBytes
            body(kind, memory.view.littleEndian(at: position + Self.timeOffset), memory[start..<(start + length)])
            consumed += Self.frameBytes(length)
        }
        // Hand the space back to the writer only after we've finished reading it (TraceFiles-G2).
        tail.store(consumed, ordering: .releasing)
        return consumed < end
    }
}
