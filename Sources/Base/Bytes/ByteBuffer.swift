// ByteBuffer.swift: a growable buffer that keeps its memory.
//
// A connection collects what the socket delivers until a frame is complete. An encoder writes thousands of replies per
// second. Allocating memory for each of them would dominate the cost. A buffer allocates once, and then only moves two
// offsets, `head` and `tail`:
//
//     base          head              tail            capacity
//     +-------------+-----------------+---------------+
//     |  consumed   |  readable       |  free         |
//     +-------------+-----------------+---------------+
//                    consume(n) ->     append(...) ->
//
// Once everything has been consumed, both offsets return to 0, which costs nothing. If an append does not fit, the
// readable bytes move to the start of the block, provided that this makes enough space and the consumed part is at
// least as long as the readable one. Otherwise they move to a new block of at least twice the size. Either way,
// appending n bytes copies O(n) bytes in total.
//
// RULES    Bytes-B1  0 <= head <= tail <= capacity.
//          Bytes-B2  A view into the buffer is valid until the next mutation, because an append may move all bytes.
//          Bytes-B3  A buffer has one owner. It is `~Copyable`, so the compiler enforces this.
//
// To write a value that is only known later, `skip` its bytes and `overwrite` them afterwards.
//
// READ NEXT  ByteCursor.swift, for reading the bytes back.

/// Owned memory: append at the end, consume at the beginning.
///
/// SAFETY (`@safe`): `base` is allocated and freed only here, and every access is checked against the offsets
/// (Bytes-B1). SAFETY (`Sendable`): the memory belongs to this value alone (Bytes-B3) and moves with it to another
/// thread. Moving the value invalidates earlier views (Bytes-B2).
@frozen @safe
public struct ByteBuffer: ~Copyable, @unchecked Sendable {
    @usableFromInline var base: UnsafeMutableRawPointer
    @usableFromInline var head = 0
    @usableFromInline var tail = 0
    /// The size of the block. It grows when an append does not fit.
    public private(set) var capacity: Int

    /// With a capacity of 0 nothing is allocated until the first append, because many buffers are never used.
    public init(capacity: Int = 0) {
        precondition(capacity >= 0, "a buffer of \(capacity) bytes")
        self.capacity = capacity
        // SAFETY: nothing is read or written at this address, since a block with capacity 0 has no bytes (Bytes-B1).
        unsafe base = capacity > 0 ? .allocate(byteCount: capacity, alignment: 16) : Self.placeholderAddress
    }

    /// The smallest block that growing or shrinking allocates, in bytes.
    private static var minimumCapacity: Int { 16 }

    /// A non-null address for buffers that have allocated nothing.
    private static var placeholderAddress: UnsafeMutableRawPointer { unsafe UnsafeMutableRawPointer(bitPattern: 16)! }

    // SAFETY: the buffer is the only owner, and its views are invalid from here on (Bytes-V1). With capacity 0 nothing
    // was allocated.
    deinit {
        unsafe Poison.fill(base + head, count: tail - head)
        if capacity > 0 { unsafe base.deallocate() }
    }

    /// In tests, marks the bytes between two offsets as expired (Poison.swift).
    @inlinable
    func poison(from start: Int, to end: Int) {
        // SAFETY: callers only pass offsets between `head` and `tail` (Bytes-B1).
        unsafe Poison.fill(base + start, count: end &- start)
    }

    /// The number of readable bytes.
    @inlinable public var count: Int { tail - head }
    @inlinable public var isEmpty: Bool { tail == head }

    /// The readable bytes. Valid until the next mutation (Bytes-B2).
    @inlinable public var view: ByteView {
        // SAFETY: [head, tail) is initialized memory of this buffer (Bytes-B1).
        unsafe ByteView(unsafeStart: base + head, count: tail - head)
    }

    /// The readable bytes. The compiler rejects mutations while the span is in use.
    @inlinable public var span: Span<UInt8> {
        @_lifetime(borrow self)
        get {
            // SAFETY: the span borrows `self`, so the buffer cannot change while the span exists.
            unsafe _overrideLifetime(view.span, borrowing: self)
        }
    }

    // MARK: Reading

    /// Removes the first `length` readable bytes.
    @inlinable
    public mutating func consume(_ length: Int) {
        precondition(length >= 0 && length <= count, "Bytes-B1: consuming \(length) of \(count) bytes")
        poison(from: head, to: head + length)
        head += length
        if head == tail { removeAll() }
    }

    /// Empties the buffer but keeps its capacity.
    @inlinable
    public mutating func removeAll() {
        poison(from: head, to: tail)
        head = 0
        tail = 0
    }

    /// Keeps only the first `length` readable bytes.
    @inlinable
    public mutating func truncate(to length: Int) {
        precondition(length >= 0 && length <= count, "Bytes-B1: truncating \(count) bytes to \(length)")
        poison(from: head + length, to: tail)
        tail = head + length
    }

    /// An immutable copy of the readable bytes.
    public func slice() -> ByteSlice { ByteSlice(copying: view) }

    // MARK: Writing

    /// Makes space for `extra` more bytes at the end, so that the following appends do not reallocate.
    @inlinable
    public mutating func reserve(_ extra: Int) {
        if capacity - tail < extra { grow(by: extra) }
    }

    /// The slow path of `reserve`: moves the readable bytes to the start of the block, or to a larger block.
    @usableFromInline
    mutating func grow(by extra: Int) {
        precondition(extra >= 0, "reserving \(extra) bytes")
        let length = count
        // Move within the block only if this frees at least as many bytes as it copies.
        if head >= length, capacity - length >= extra {
            // SAFETY: both ranges are in the block, and they do not overlap because head >= length.
            unsafe base.copyMemory(from: base + head, byteCount: length)
            poison(from: head, to: tail)
            head = 0
            tail = length
        } else {
            reallocate(max(capacity * 2, length + extra, Self.minimumCapacity))
        }
    }

    /// Moves the readable bytes to a new block, which must be large enough.
    private mutating func reallocate(_ size: Int) {
        let block = UnsafeMutableRawPointer.allocate(byteCount: size, alignment: 16)
        // SAFETY: the new block has space for all readable bytes. The old block, if any, is not used again.
        unsafe block.copyMemory(from: base + head, byteCount: count)
        poison(from: head, to: tail)
        if capacity > 0 { unsafe base.deallocate() }
        unsafe base = block
        capacity = size
        tail = count
        head = 0
    }

    /// Reduces the capacity to `limit`, for example after an unusually large message. Does nothing if the readable
    /// bytes do not fit into `limit`.
    public mutating func shrink(to limit: Int) {
        guard capacity > max(limit, Self.minimumCapacity), count <= limit else { return }
        reallocate(max(limit, Self.minimumCapacity))
    }

    @inlinable
    public mutating func append(_ byte: UInt8) {
        reserve(1)
        // SAFETY: after reserve, tail < capacity.
        unsafe base.storeBytes(of: byte, toByteOffset: tail, as: UInt8.self)
        tail += 1
    }

    /// The view must not point into this buffer, because `reserve` may free the memory of the view.
    @inlinable
    public mutating func append(_ view: ByteView) {
        reserve(view.count)
        Poison.check(view)
        if view.count > 0 {
            // SAFETY: reserve made space, and the view is of other memory, so the ranges do not overlap.
            unsafe (base + tail).copyMemory(from: view.start, byteCount: view.count)
            tail += view.count
        }
    }

    @inlinable public mutating func append(_ slice: ByteSlice) { append(slice.view) }

    public mutating func append(_ array: [UInt8]) { append(array.span) }

    public mutating func append(_ span: Span<UInt8>) {
        unsafe span.withUnsafeBytes { source in
            reserve(source.count)
            // SAFETY: reserve made space for all of `source`. An empty source may have no address.
            if let start = source.baseAddress { unsafe (base + tail).copyMemory(from: start, byteCount: source.count) }
            tail += source.count
        }
    }

    public mutating func append(_ text: String) {
        var text = text
        text.withUTF8 { utf8 in
            reserve(utf8.count)
            // SAFETY: as above.
            if let start = utf8.baseAddress { unsafe (base + tail).copyMemory(from: start, byteCount: utf8.count) }
            tail += utf8.count
        }
    }

    /// Appends a literal without allocating or validating it.
    @inlinable
    public mutating func append(literal text: StaticString) {
        reserve(text.utf8CodeUnitCount)
        // SAFETY: a static string is never freed and has `utf8CodeUnitCount` bytes.
        unsafe (base + tail).copyMemory(from: text.utf8Start, byteCount: text.utf8CodeUnitCount)
        tail += text.utf8CodeUnitCount
    }

    public mutating func append(zeros count: Int) {
        reserve(count)
        // SAFETY: reserve made the space.
        unsafe (base + tail).initializeMemory(as: UInt8.self, repeating: 0, count: count)
        tail += count
    }

    @inlinable
    public mutating func append<Number: FixedWidthInteger & BitwiseCopyable>(littleEndian number: Number) {
        store(number.littleEndian)
    }

    @inlinable
    public mutating func append<Number: FixedWidthInteger & BitwiseCopyable>(bigEndian number: Number) {
        store(number.bigEndian)
    }

    @inlinable
    mutating func store<Number: FixedWidthInteger & BitwiseCopyable>(_ number: Number) {
        reserve(MemoryLayout<Number>.size)
        // SAFETY: reserve made the space, and storeBytes needs no alignment.
        unsafe base.storeBytes(of: number, toByteOffset: tail, as: Number.self)
        tail += MemoryLayout<Number>.size
    }

    /// Appends `length` zero bytes to be overwritten later. Returns their offset from the first readable byte.
    public mutating func skip(_ length: Int) -> Int {
        let position = count
        append(zeros: length)
        return position
    }

    /// Replaces readable bytes. `offset` counts from the first readable byte.
    public mutating func overwrite(at offset: Int, with bytes: Span<UInt8>) {
        precondition(offset >= 0 && offset + bytes.count <= count, "Bytes-B1: overwriting outside the buffer")
        unsafe bytes.withUnsafeBytes { source in
            guard let start = source.baseAddress else { return }
            // SAFETY: [offset, offset + count) is readable, checked above.
            unsafe (base + head + offset).copyMemory(from: start, byteCount: source.count)
        }
    }

    /// Replaces readable bytes by a number, for example a length that was not known before.
    @inlinable
    public mutating func overwrite<Number: FixedWidthInteger & BitwiseCopyable>(
        bigEndian number: Number, at offset: Int
    ) {
        precondition(
            offset >= 0 && count - offset >= MemoryLayout<Number>.size, "Bytes-B1: overwriting outside the buffer")
        // SAFETY: the bytes are readable, checked above, and storeBytes needs no alignment.
        unsafe base.storeBytes(of: number.bigEndian, toByteOffset: head + offset, as: Number.self)
    }

    /// Lets a system call or a C library write up to `limit` bytes at the end. `body` returns how many bytes it wrote.
    /// Only for this module and the wrappers of C libraries.
    @unsafe
    public mutating func appendUnsafely<Failure: Error>(
        upTo limit: Int, _ body: (UnsafeMutableRawBufferPointer) throws(Failure) -> Int
    ) throws(Failure) {
        reserve(limit)
        let written = try unsafe body(UnsafeMutableRawBufferPointer(start: base + tail, count: limit))
        precondition(written >= 0 && written <= limit, "Bytes-B1: \(written) bytes written into space for \(limit)")
        tail += written
    }
}
