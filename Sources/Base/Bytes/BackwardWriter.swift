// BackwardWriter.swift: encoding nested messages from the end to the beginning.
//
// In protobuf the length of a nested message comes before the message, but it is known only after encoding, because
// each number takes one to ten bytes. An encoder that writes forward has two choices. It can measure each nested
// message first, which measures the innermost of ten levels ten times. Or it can leave a gap and move bytes later.
// Writing backward avoids both: write the message, see how many bytes it took, then write that number in front of it.
//
//     reserved:   +-------------------------------------------------+
//                 | . . . . . . . . . . |  length  |  message       |
//                 +-------------------------------------------------+
//                 start           cursor^ <- prepend
//
// The total size is measured once, so the memory is reserved once and nothing is moved.
//
// RULES    Bytes-P1  A caller that reserves n bytes must write exactly n. A message that computes its own size wrongly
//              is a bug of ours. It stops the process, because continuing would send or store bytes that cannot be
//              decoded.
// COST     A number below 128: two comparisons, one of them the bounds check, and one store.
// READ NEXT  ByteInsertion.swift, for messages whose size cannot be measured first.

/// Memory of a known size that is filled from its end. Use it through `ByteBuffer.append(backward:)`.
///
/// SAFETY (`@safe`): [start, cursor) is reserved memory that no one else uses, and every write checks that it fits
/// there. `~Copyable` keeps the writer from being stored beyond the call that provides it.
@frozen @safe
public struct BackwardWriter: ~Copyable {
    @usableFromInline let start: UnsafeMutableRawPointer
    @usableFromInline var cursor: UnsafeMutableRawPointer

    @inlinable
    init(start: UnsafeMutableRawPointer, count: Int) {
        // SAFETY: the caller guarantees `count` bytes of unused memory at `start`.
        unsafe self.start = start
        unsafe cursor = start + count
    }

    /// The number of bytes still to be written. The difference between two values is the length of what was written in
    /// between.
    @inlinable public var remaining: Int { unsafe cursor - start }

    /// Moves the cursor down by `count` bytes, which the caller must then write (Bytes-P1).
    @inlinable @inline(__always)
    mutating func claim(_ count: Int) {
        // SAFETY: the cursor never goes below `start`, which the precondition checks.
        precondition(count <= remaining, "Bytes-P1: more bytes are written than were measured")
        unsafe cursor -= count
    }

    /// Writes a byte in front of the bytes written so far. The other `prepend` functions do the same with longer
    /// values.
    @inlinable @inline(__always)
    public mutating func prepend(_ byte: UInt8) {
        claim(1)
        // SAFETY: `claim` reserved one byte at the cursor.
        unsafe cursor.storeBytes(of: byte, as: UInt8.self)
    }

    @inlinable
    public mutating func prepend(_ view: ByteView) {
        guard view.count > 0 else { return }
        claim(view.count)
        Poison.check(view)
        // SAFETY: `claim` reserved the bytes. They were unused, so the view cannot overlap them.
        unsafe cursor.copyMemory(from: view.start, byteCount: view.count)
    }

    public mutating func prepend(utf8 text: String) {
        var text = text
        text.withUTF8 { utf8 in
            claim(utf8.count)
            // SAFETY: `claim` reserved the bytes. An empty string may have no address.
            if let source = utf8.baseAddress { unsafe cursor.copyMemory(from: source, byteCount: utf8.count) }
        }
    }

    /// Prepends a varint (Varint.swift), with fast paths for numbers that fit in one byte (7 bits) or two (14 bits).
    @inlinable @inline(__always)
    public mutating func prepend(varint number: UInt64) {
        if number < 0x80 {
            prepend(UInt8(truncatingIfNeeded: number))
        } else if number < 0x4000 {
            claim(2)
            // SAFETY: `claim` reserved two bytes. The first one has its top bit set because another byte follows.
            let pair = UInt16(truncatingIfNeeded: number & 0x7F | 0x80 | (number >> 7) << 8)
            unsafe cursor.storeBytes(of: pair.littleEndian, as: UInt16.self)
        } else {
            prependLong(varint: number)
        }
    }

    /// The general case. It assembles eight bytes in a register and stores them with one instruction, so that the last
    /// byte of the number is directly in front of the existing bytes. A shorter number leaves meaningless bytes before
    /// it, which later writes replace. Member and lease IDs take nine or ten bytes; their last one or two bytes are
    /// stored separately.
    @usableFromInline
    mutating func prependLong(varint number: UInt64) {
        let size = varintSize(number)
        guard remaining >= 10 else { return prependSlowly(varint: number, size: size) }
        // Spread the 7-bit groups to one per byte in three steps: 2 halves, 4 quarters, 8 bytes.
        var bits = (number & 0x0FFF_FFFF) | (number & 0x00FF_FFFF_F000_0000) << 4
        bits = (bits & 0x0000_3FFF_0000_3FFF) | (bits & 0x0FFF_C000_0FFF_C000) << 2
        bits = (bits & 0x007F_007F_007F_007F) | (bits & 0x3F80_3F80_3F80_3F80) << 1
        // Every byte except the last has its top bit set.
        let continuationBits: UInt64 = 0x8080_8080_8080_8080
        // SAFETY: [cursor - 10, cursor) is unused memory of this writer, checked above. storeBytes needs no alignment.
        if size <= 8 {
            bits |= continuationBits & (1 << UInt64(8 * (size - 1)) - 1)
            unsafe (cursor - 8).storeBytes(of: (bits << UInt64(8 * (8 - size))).littleEndian, as: UInt64.self)
        } else {
            // The top eight bits remain. If the highest one is set, it needs a tenth byte, which is always 1.
            let high = UInt16(truncatingIfNeeded: number >> 56)
            let last = size == 9 ? high << 8 : (high & 0x7F | 0x80) | 0x100
            unsafe (cursor - 2).storeBytes(of: last.littleEndian, as: UInt16.self)
            unsafe (cursor - size).storeBytes(of: (bits | continuationBits).littleEndian, as: UInt64.self)
        }
        unsafe cursor -= size
    }

    /// Used when fewer than ten bytes remain: writes byte by byte, because storing eight bytes could write in front of
    /// `start`.
    private mutating func prependSlowly(varint number: UInt64, size: Int) {
        claim(size)
        var rest = number
        for offset in 0..<(size - 1) {
            // SAFETY: `claim` reserved `size` bytes.
            unsafe cursor.storeBytes(of: UInt8(truncatingIfNeeded: rest) | 0x80, toByteOffset: offset, as: UInt8.self)
            rest >>= 7
        }
        unsafe cursor.storeBytes(of: UInt8(truncatingIfNeeded: rest), toByteOffset: size - 1, as: UInt8.self)
    }
}

extension ByteBuffer {
    /// Appends exactly `count` bytes, which `body` writes from last to first (Bytes-P1).
    @inlinable
    public mutating func append(backward count: Int, _ body: (inout BackwardWriter) -> Void) {
        precondition(count >= 0, "appending \(count) bytes")
        reserve(count)
        // SAFETY: reserve made [tail, tail + count) unused memory of this buffer. Nothing can move it while `body`
        // runs, because this call has exclusive access to the buffer.
        var writer = unsafe BackwardWriter(start: base + tail, count: count)
        body(&writer)
        precondition(writer.remaining == 0, "Bytes-P1: fewer bytes are written than were measured")
        tail += count
    }
}

extension ByteSlice {
    /// A new block of exactly `count` bytes, which `body` writes from last to first (Bytes-P1).
    public init(backward count: Int, _ body: (inout BackwardWriter) -> Void) {
        // SAFETY: the block is new, and only `body` uses it until the slice exists.
        unsafe self.init(count: count) { target in
            guard let base = target.baseAddress else { return }
            var writer = unsafe BackwardWriter(start: base, count: count)
            body(&writer)
            precondition(writer.remaining == 0, "Bytes-P1: fewer bytes are written than were measured")
        }
    }
}
