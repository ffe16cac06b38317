// ByteView.swift: a pointer and a length, with bounds checks.
//
// A key arrives in a network buffer, and a value sits on a page of a memory-mapped file. To compare or decode them we
// only need to know where they are, and copying them first would cost more than the work itself. So we use a view,
// which borrows the bytes from whoever owns that memory:
//
//     owner:   ByteBuffer, ByteSlice, a mapped file, a C library's buffer
//              +-----------------------------------------------+
//              | . . . . . k e y . . . v a l u e . . . . . . . |
//              +-----------------------------------------------+
//                        ^~~~~       ^~~~~~~~~
//                        view        view                 16 bytes each, no reference count
//
// Any access outside [0, count) traps, even in release builds. But a view doesn't keep its memory alive and the
// compiler doesn't check its lifetime, so it dangles once the owner frees or reuses the memory. We prevent
// use-after-free bugs by following these rules:
//
// RULES    Bytes-V1  The owner of the bytes creates the view and says how long it's valid. For example, a view of a
//              network buffer is valid until the handler returns, and a view of a page until its read transaction ends.
//          Bytes-V2  If you need the bytes for longer, copy them with `ByteSlice(copying:)`.
//          Bytes-V3  Don't store a view in anything that outlives the call that received it, unless that file's header
//              names the owner and explains why the view stays valid.
//          Bytes-V4  Keep the owner in a named variable. In `ByteSlice(a).view` the slice is a temporary, which Swift
//              may free before the view is read. Tests/Modules/ArchitectureTests rejects such expressions.
//          Bytes-V5  Only modules that may use unsafe code (listed in Bytes.swift) create views from pointers.
// READ NEXT  ByteSlice.swift, for bytes that several owners share.

/// Borrowed, read-only bytes: an address and a length. Copying a view neither copies nor retains the bytes.
///
/// If a view does not have to be stored, use a `Span`: the compiler checks its lifetime. Tests catch violations of the
/// rules above by poisoning expired bytes (Poison.swift).
///
/// SAFETY (`@safe`): every access is checked against `count`. The `unsafe` initializer requires its caller to guarantee
/// the lifetime (Bytes-V1).
/// SAFETY (`Sendable`): a view only reads, and the owner guarantees that the bytes do not change while the view is
/// valid.
@frozen @safe
public struct ByteView: @unchecked Sendable {
    /// Never dereferenced when `count` is zero.
    @usableFromInline let start: UnsafeRawPointer
    public let count: Int

    /// The caller guarantees that `count` bytes at `start` stay readable and unchanged while this view is in use
    /// (Bytes-V1).
    @inlinable @unsafe
    public init(unsafeStart start: UnsafeRawPointer, count: Int) {
        precondition(count >= 0, "a view of \(count) bytes")
        unsafe self.start = start
        self.count = count
    }

    @inlinable
    public init() {
        // SAFETY: address 1 is never read, because the count is zero.
        unsafe start = UnsafeRawPointer(bitPattern: 1).unsafelyUnwrapped
        count = 0
    }

    @inlinable public var isEmpty: Bool { count == 0 }

    @inlinable public subscript(index: Int) -> UInt8 {
        precondition(UInt(bitPattern: index) < UInt(bitPattern: count), "byte index outside the view")
        // SAFETY: 0 <= index < count was just checked.
        return unsafe start.load(fromByteOffset: index, as: UInt8.self)
    }

    /// A part of this view. Needs no copy and no reference counting.
    @inlinable public subscript(range: Range<Int>) -> ByteView {
        precondition(range.lowerBound >= 0 && range.upperBound <= count, "byte range outside the view")
        // SAFETY: the range lies within the view, so the owner's promise covers it.
        return unsafe ByteView(unsafeStart: start + range.lowerBound, count: range.count)
    }

    @inlinable public func dropFirst(_ offset: Int) -> ByteView { self[offset..<count] }

    @inlinable public func prefix(_ length: Int) -> ByteView { self[0..<length] }

    /// Where this view begins in a view that contains it.
    public func offset(in parent: ByteView) -> Int {
        // SAFETY: the addresses are subtracted, never dereferenced.
        let offset = unsafe start - parent.start
        precondition(offset >= 0 && offset + count <= parent.count, "the view is not a part of the other one")
        return offset
    }

    @inlinable public var span: Span<UInt8> {
        @_lifetime(borrow self)
        get {
            // SAFETY: the view promises `count` readable bytes; bytes have no alignment.
            let span = unsafe Span<UInt8>(_unsafeStart: start.assumingMemoryBound(to: UInt8.self), count: count)
            return unsafe _overrideLifetime(span, borrowing: self)
        }
    }

    /// Passes the address to a C function or a copy routine. Only for this module and the wrappers of C libraries.
    @inlinable @unsafe
    public func withUnsafeBytes<Result, Failure: Error>(
        _ body: (UnsafeRawBufferPointer) throws(Failure) -> Result
    ) throws(Failure) -> Result {
        Poison.check(self)
        return try unsafe body(UnsafeRawBufferPointer(start: count == 0 ? nil : start, count: count))
    }
}

// MARK: - Fixed-width numbers
//
// Pages of the B+tree file are little-endian. The revisions under which it stores values, and the lengths in network
// protocols, are big-endian. No alignment is required.

extension ByteView {
    /// A number at `offset` in the byte order of this machine.
    @inlinable
    func load<Number: FixedWidthInteger & BitwiseCopyable>(_: Number.Type, at offset: Int) -> Number {
        precondition(
            offset >= 0 && count - offset >= MemoryLayout<Number>.size, "number outside the view")
        // SAFETY: the whole number lies within the view, checked above.
        return unsafe start.loadUnaligned(fromByteOffset: offset, as: Number.self)
    }

    @inlinable
    public func littleEndian<Number: FixedWidthInteger & BitwiseCopyable>(
        at offset: Int, as type: Number.Type = Number.self
    ) -> Number {
        Number(littleEndian: load(type, at: offset))
    }

    @inlinable
    public func bigEndian<Number: FixedWidthInteger & BitwiseCopyable>(
        at offset: Int, as type: Number.Type = Number.self
    ) -> Number {
        Number(bigEndian: load(type, at: offset))
    }
}

// MARK: - Order, equality and hash: of the bytes, not of the address

extension ByteView: Equatable, Comparable, Hashable {
    @inlinable
    public static func == (left: ByteView, right: ByteView) -> Bool {
        guard left.count == right.count else { return false }
        // SAFETY: both runs are `count` bytes long.
        return unsafe left.count == 0 || compareMemory(left.start, right.start, left.count) == 0
    }

    /// The order of keys in etcd: by unsigned bytes, and a prefix sorts before any longer key.
    @inlinable
    public static func < (left: ByteView, right: ByteView) -> Bool { left.compare(right) < 0 }

    /// Negative if `self` sorts before `other`, zero if they are equal, positive otherwise. One pass over the bytes,
    /// where `<` and `==` together would take two.
    @inlinable
    public func compare(_ other: ByteView) -> Int {
        let common = min(count, other.count)
        if common > 0 {
            // SAFETY: both runs have at least `common` bytes.
            let order = unsafe compareMemory(start, other.start, common)
            if order != 0 { return Int(order) }
        }
        return count - other.count
    }

    public func hash(into hasher: inout Hasher) {
        // SAFETY: the hasher reads the buffer only during the call.
        unsafe withUnsafeBytes { bytes in unsafe hasher.combine(bytes: bytes) }
        hasher.combine(count)
    }

    @inlinable
    public func starts(with other: ByteView) -> Bool {
        count >= other.count && prefix(other.count) == other
    }

    @inlinable
    public func firstIndex(of byte: UInt8) -> Int? {
        // Skip eight bytes at a time until some of them match. XOR turns a matching byte into zero, and subtracting 1
        // from each byte then sets the top bit of the first zero, which didn't have it before.
        let ones: UInt64 = 0x0101_0101_0101_0101
        var start = 0
        while start + 8 <= count {
            let word: UInt64 = littleEndian(at: start) ^ (UInt64(byte) &* ones)
            if (word &- ones) & ~word & (ones << 7) != 0 { break }
            start += 8
        }
        for index in start..<count where self[index] == byte { return index }
        return nil
    }

    /// The offset of the first occurrence of `pattern` at or after `start`. An empty pattern never matches.
    package func find(_ pattern: ByteView, from start: Int = 0) -> Int? {
        guard !pattern.isEmpty, count - pattern.count >= start else { return nil }

        // Check the first and last bytes before paying for a full comparison.
        let first = pattern[0]
        let last = pattern[pattern.count - 1]
        for index in start...(count - pattern.count) where self[index] == first {
            if self[index + pattern.count - 1] == last, dropFirst(index).starts(with: pattern) { return index }
        }
        return nil
    }
}

// MARK: - Literals

extension ByteView: ExpressibleByStringLiteral {
    @inlinable public init(stringLiteral text: StaticString) { self.init(literal: text) }

    /// The UTF-8 of a literal. It is part of the program, so the view is always valid.
    @inlinable
    public init(literal text: StaticString) {
        precondition(text.hasPointerRepresentation, "a literal that is stored as one code point has no address")
        // SAFETY: a static string is immortal and `utf8CodeUnitCount` long.
        unsafe self.init(unsafeStart: text.utf8Start, count: text.utf8CodeUnitCount)
    }
}

// MARK: - Conversions that copy

extension ByteView {
    /// For tests, tools and rarely used code.
    public var array: [UInt8] {
        // SAFETY: the array copies the buffer during the call.
        unsafe withUnsafeBytes { bytes in unsafe [UInt8](bytes) }
    }

    /// Nil if the bytes are not valid UTF-8.
    public var utf8Text: String? { String(validating: array, as: UTF8.self) }

    /// Invalid UTF-8 becomes U+FFFD, so use this only in messages for people.
    public var lossyText: String {
        // SAFETY: the string copies the buffer during the call.
        unsafe withUnsafeBytes { bytes in unsafe String(decoding: bytes, as: UTF8.self) }
    }
}
