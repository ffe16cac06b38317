// WritableView.swift: a bounds-checked pointer for editing a page in place.
//
// A transaction changes a page of the B+tree in the format that the file uses: an array of elements grows from the
// front, and the keys and values grow from the back. Inserting an element then moves some elements and copies one key
// and one value. Converting the page to Swift objects and back would cost an allocation for every key.
//
//     a block of PageMemory
//     +--------+----------------------------------------------------+-------+
//     | length | page header, elements ->         <- keys, values   | slack |      slack: extra bytes for the owner's
//     +--------+----------------------------------------------------+-------+      own data, never written to the file
//              ^ start                                                      ^ start + count
//
// RULES    Bytes-W1  Every access is checked against [0, count), in release builds too.
//          Bytes-W2  The compiler does not check the lifetime. The view is valid until the PageMemory that owns the
//              block drops it, and only the owner's thread may write through it.
//
// READ NEXT  PageMemory.swift, which allocates these blocks.

internal import CChecksum

/// Borrowed, writable bytes: an address and a length.
///
/// SAFETY (`@safe`): every access is checked against `count` (Bytes-W1). The owner of the block guarantees the lifetime
/// (Bytes-W2).
@frozen @safe
public struct WritableView {
    @usableFromInline let start: UnsafeMutableRawPointer
    public let count: Int

    /// The caller guarantees that only this view is used to write these `count` bytes while it is in use (Bytes-W2).
    @inlinable @unsafe
    public init(unsafeStart start: UnsafeMutableRawPointer, count: Int) {
        precondition(count >= 0, "Bytes-W1: a view of \(count) bytes")
        unsafe self.start = start
        self.count = count
    }

    /// A read-only view of the same bytes.
    @inlinable public var view: ByteView {
        // SAFETY: the same range with the same guarantee.
        unsafe ByteView(unsafeStart: start, count: count)
    }

    /// A read-only view of a part. Later writes to that part change what it shows.
    @inlinable public subscript(range: Range<Int>) -> ByteView { view[range] }

    @inlinable
    public func littleEndian<Number: FixedWidthInteger & BitwiseCopyable>(
        at offset: Int, as type: Number.Type = Number.self
    ) -> Number {
        precondition(offset >= 0 && count - offset >= MemoryLayout<Number>.size, "Bytes-W1: number outside the view")
        // SAFETY: the whole number is inside the view, checked above.
        return unsafe Number(littleEndian: start.loadUnaligned(fromByteOffset: offset, as: Number.self))
    }

    @inlinable
    public func store<Number: FixedWidthInteger & BitwiseCopyable>(littleEndian number: Number, at offset: Int) {
        precondition(offset >= 0 && count - offset >= MemoryLayout<Number>.size, "Bytes-W1: number outside the view")
        // SAFETY: the whole number is inside the view, checked above.
        unsafe start.storeBytes(of: number.littleEndian, toByteOffset: offset, as: Number.self)
    }

    /// Copies bytes to `offset`. Source and target may overlap.
    @inlinable
    public func copy(_ source: ByteView, to offset: Int) {
        precondition(offset >= 0 && count - offset >= source.count, "Bytes-W1: copy outside the view")
        Poison.check(source)
        // SAFETY: the target range was checked above.
        if source.count > 0 { unsafe (start + offset).copyMemory(from: source.start, byteCount: source.count) }
    }

    /// Moves bytes within the view. The two ranges may overlap.
    @inlinable
    public func move(from source: Int, to target: Int, count length: Int) {
        copy(self[source..<(source + length)], to: target)
    }

    /// Sets `length` bytes at `offset` to zero.
    public func clear(from offset: Int, count length: Int) {
        precondition(length >= 0 && offset >= 0 && count - offset >= length, "Bytes-W1: clearing outside the view")
        // SAFETY: the range is inside the view, checked above.
        unsafe _ = memset(start + offset, 0, length)
    }
}
