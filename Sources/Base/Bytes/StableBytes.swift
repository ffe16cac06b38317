// StableBytes.swift: writable memory whose address never changes.
//
// A ByteBuffer moves when it grows, and a ByteSlice cannot be changed. Some memory must be written while others read it
// at a fixed address. One example is a file of the simulated disk: readers hold views of its "memory mapping" while it
// is written. Another is the ring buffer that passes trace records to the thread that writes them to disk.
//
//     base (fixed until the owner is freed)
//     +----------------------------------------------------------+
//     |  zero until written              capacity bytes          |
//     +----------------------------------------------------------+
//
// The memory comes from `calloc`. For a large block the operating system provides zeroed pages only when they are
// first written, so a simulated log file of 64 MB costs only as much memory as was written to it.
//
// RULES    Bytes-T1  Every access must be within [0, capacity). This is checked in release builds too.
//          Bytes-T2  A view is valid as long as this object exists, but its bytes change when the owner writes, like
//              those of a memory-mapped file. A reader that needs unchanging bytes must know that no one writes to that
//              range.
//
// COST     A write is a bounds check and a memcpy.
// READ NEXT  WritableView.swift, for editing pages in place.

internal import CChecksum

/// A block of memory at a fixed address. Initially zero; freed with its last reference.
///
/// SAFETY (`@safe`): the memory is allocated and freed only here, and every access is checked (Bytes-T1).
@safe
public final class StableBytes {
    @usableFromInline let bytes: WritableView
    @inlinable public var capacity: Int { bytes.count }

    public init(zeros capacity: Int) {
        // SAFETY: calloc has no preconditions, and its result is checked.
        guard let memory = unsafe calloc(max(capacity, 1), 1) else {
            preconditionFailure("out of memory for a block of \(capacity) bytes")
        }
        bytes = unsafe WritableView(unsafeStart: memory, count: capacity)
    }

    // SAFETY: the memory came from calloc and is freed only here.
    deinit { unsafe free(bytes.start) }

    @inlinable public var view: ByteView { bytes.view }

    @inlinable public subscript(range: Range<Int>) -> ByteView { bytes[range] }

    /// Copies `source` to `offset`. Source and target may overlap.
    @inlinable
    public func write(_ source: ByteView, at offset: Int) { bytes.copy(source, to: offset) }

    public func write(_ byte: UInt8, at offset: Int) { bytes.store(littleEndian: byte, at: offset) }

    @inlinable
    public func write<Number: FixedWidthInteger & BitwiseCopyable>(littleEndian number: Number, at offset: Int) {
        bytes.store(littleEndian: number, at: offset)
    }

    public func zero(_ range: Range<Int>) { bytes.clear(from: range.lowerBound, count: range.count) }

    /// In tests, marks these bytes as expired (Poison.swift).
    public func poison(_ range: Range<Int>) {
        // SAFETY: the subscript checks the range (Bytes-T1).
        unsafe Poison.fill(bytes.start + range.lowerBound, count: self[range].count)
    }

    /// A cursor that writes a record into `range`, which must be longer than `RecordCursor.slackBytes`. Until the
    /// record is complete, the caller must not write to this range in any other way, and it must keep this object alive
    /// (Bytes-R2 in RecordCursor.swift).
    @inlinable @inline(__always)
    public func cursor(_ range: Range<Int>) -> RecordCursor {
        precondition(
            range.lowerBound >= 0 && range.upperBound <= capacity && range.count > RecordCursor.slackBytes,
            "Bytes-R1: no space for a record")
        // SAFETY: the range is in this block (Bytes-T1), and the limit is `slackBytes` before its end (Bytes-R1).
        return unsafe RecordCursor(
            bytes.start + range.lowerBound, limit: bytes.start + (range.upperBound &- RecordCursor.slackBytes))
    }

    /// The number of bytes that `cursor` has written since it was created at offset `start`.
    @inlinable @inline(__always)
    public func length(of cursor: RecordCursor, from start: Int) -> Int {
        // SAFETY: the addresses are subtracted, never dereferenced.
        let length = unsafe cursor.pointer - (bytes.start + start)
        // A cursor of this block is never closer to its end than `slackBytes`, so this check also rejects a cursor at
        // the start of a block that happens to follow this one in memory.
        precondition(
            !cursor.isFull && length >= 0 && capacity &- start &- RecordCursor.slackBytes >= length,
            "Bytes-R2: a cursor of another block")
        return length
    }
}
