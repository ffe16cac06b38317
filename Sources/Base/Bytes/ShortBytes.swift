// ShortBytes.swift: up to 24 bytes without an allocation.
//
// The database file stores each value under the revision that wrote it, encoded as a key of 17 bytes (18 for a
// deletion). A lookup builds such a key, uses it once and discards it. This type needs no allocation for that, because
// it keeps the bytes inside the value itself, on the stack:
//
//     0               8  9               17  18      24
//     +---------------+--+---------------+---+--------+
//     | main, 8 bytes |_ | sub, 8 bytes  | t | unused |
//     +---------------+--+---------------+---+--------+
//
// Here main is the revision of the store, sub the position of the change within that revision, and t marks a deletion
// (KeyRevision.swift in module MVCC).
//
// RULES    Bytes-H1  At most 24 bytes.
//          Bytes-H2  The view that `withView` passes to its closure is valid only during that call.
// READ NEXT  StableBytes.swift.

/// At most 24 bytes, stored in the value itself.
@frozen
public struct ShortBytes: Sendable {
    @usableFromInline var bytes = InlineArray<24, UInt8>(repeating: 0)
    @inlinable public var count: Int { length }
    @usableFromInline var length = 0

    @inlinable public init() {}

    @inlinable
    public mutating func append(_ byte: UInt8) {
        precondition(count < 24, "Bytes-H1: more than 24 bytes")
        bytes[length] = byte
        length += 1
    }

    @inlinable
    public mutating func append(bigEndian number: UInt64) {
        precondition(count <= 16, "Bytes-H1: more than 24 bytes")
        let position = count
        // SAFETY: eight bytes from `position` are within the 24, checked above.
        unsafe withUnsafeMutableBytes(of: &bytes) { memory in
            unsafe memory.storeBytes(of: number.bigEndian, toByteOffset: position, as: UInt64.self)
        }
        length += 8
    }

    @inlinable @inline(__always)
    public func withView<Result, Failure: Error>(
        _ body: (ByteView) throws(Failure) -> Result
    ) throws(Failure) -> Result {
        let length = length
        // SAFETY: the view covers `length` bytes of this value, which outlives the call.
        return try unsafe withUnsafeBytes(of: bytes) { (memory) throws(Failure) -> Result in
            guard let start = memory.baseAddress else { return try body(ByteView()) }
            return try body(unsafe ByteView(unsafeStart: start, count: length))
        }
    }
}
