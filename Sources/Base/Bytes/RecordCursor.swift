// RecordCursor.swift: writing the fields of a trace record with a few instructions each.
//
// If tracing is on, a member records five events for every `put` (module Trace), each with five to ten numbers.
// Appending a number to a `ByteBuffer` loads `tail` and `capacity` from memory, compares them, stores the number, and
// stores the new `tail`. The compiler cannot keep these values in registers, because an append may call the function
// that grows the buffer. A RecordCursor avoids this:
//
//     block    +--------------------------------------------------+----------------+
//              | field | field | field |                          |  slack         |
//              +--------------------------------------------------+----------------+
//                                      ^ pointer                   ^ limit          ^ end of the block
//
//     cursor   two addresses, pointer and limit, which stay in registers while a record is written
//
// A number is stored only if `pointer` is not past `limit`, and no number is longer than the slack, so one comparison
// is enough to keep the store inside the block. A view can have any length, so its bytes must not extend past `limit`.
//
// RULES    Bytes-R1  A store begins at a pointer <= limit. It is at most `slackBytes` long, or does not extend past the
//              limit. The memory extends `slackBytes` past the limit.
//          Bytes-R2  A cursor is valid only until its block begins another record or is freed. The code that writes a
//              record therefore owns the block, or keeps the owner of the memory alive.
// COST     A number: about ten instructions and no taken branch. A key: about twenty, without a call to memcpy.
// SHOWN BY  RecordCursorTests
// READ NEXT  Decimal.swift, which formats the numbers for people.

/// Memory for one record at a time. Each record replaces the one before.
///
/// SAFETY (`@safe`): `base` is allocated and freed only here.
/// SAFETY (`Sendable`): the memory belongs to this value alone.
@frozen @safe
public struct RecordBlock: ~Copyable, @unchecked Sendable {
    @usableFromInline var base: UnsafeMutableRawPointer
    @usableFromInline var capacity: Int
    /// The length of the last record, in bytes.
    public private(set) var count = 0

    /// The block grows when a record is longer than `capacity`.
    public init(capacity: Int) {
        self.capacity = max(capacity, 2 * RecordCursor.slackBytes)
        unsafe base = .allocate(byteCount: self.capacity, alignment: 16)
    }

    // SAFETY: the block has one owner, and its cursors and views are invalid from here on (Bytes-R2, Bytes-V1).
    deinit { unsafe base.deallocate() }

    /// Starts a new record, which overwrites the one before.
    @inlinable public var cursor: RecordCursor {
        // SAFETY: the limit is `slackBytes` before the end of the block (Bytes-R1), and the caller follows Bytes-R2.
        unsafe RecordCursor(base, limit: base + (capacity - RecordCursor.slackBytes))
    }

    /// Completes the record written with `cursor`. Returns false if it did not fit. The block has then been enlarged,
    /// and the caller must write the record again with a new cursor, more than once if necessary.
    ///
    /// A cursor whose record does not fit moves past its limit and ignores all further fields. The block is then
    /// doubled, and since it stays large, this happens only a few times per process.
    @inlinable
    public mutating func keep(_ cursor: RecordCursor) -> Bool {
        guard !cursor.isFull else {
            grow()
            return false
        }
        // SAFETY: the addresses are subtracted, never dereferenced.
        unsafe setCount(cursor.pointer - base)
        return true
    }

    @usableFromInline
    mutating func setCount(_ length: Int) {
        precondition(length >= 0 && length <= capacity, "Bytes-R2: a cursor of another block")
        count = length
    }

    /// The last record. Valid until the next one is started.
    @inlinable public var view: ByteView {
        // SAFETY: `setCount` checked that the block has `count` bytes, and the cursor has written them.
        unsafe ByteView(unsafeStart: base, count: count)
    }

    @usableFromInline @inline(never)
    mutating func grow() {
        unsafe base.deallocate()
        capacity *= 2
        unsafe base = .allocate(byteCount: capacity, alignment: 16)
        count = 0
    }
}

/// The position of the next field of a record.
///
/// A cursor writes into the memory of a `RecordBlock`, or into a part of a `StableBytes`. The second is used for the
/// ring buffer from which another thread reads trace records: they are written directly to their final location.
///
/// SAFETY (`@safe`): every store is checked against the limit (Bytes-R1). The owner of the block guarantees its
/// lifetime (Bytes-R2), as for a `ByteView`.
@frozen @safe
public struct RecordCursor {
    @usableFromInline var pointer: UnsafeMutableRawPointer
    @usableFromInline let limit: UnsafeMutableRawPointer

    /// The maximum length of a store that may extend past the limit, in bytes.
    @inlinable public static var slackBytes: Int { 64 }

    // SAFETY: only the owner of a block creates cursors, with a limit that is `slackBytes` before the end of its memory
    // (Bytes-R1).
    @inlinable
    init(_ pointer: UnsafeMutableRawPointer, limit: UnsafeMutableRawPointer) {
        unsafe self.pointer = pointer
        unsafe self.limit = limit
    }

    /// Whether a field did not fit.
    /// SAFETY: the addresses are compared, never dereferenced.
    @inlinable public var isFull: Bool { unsafe pointer > limit }

    @inlinable @inline(__always)
    public mutating func append(byte: UInt8) {
        guard unsafe pointer <= limit else { return }
        // SAFETY: Bytes-R1, one byte.
        unsafe pointer.storeBytes(of: byte, as: UInt8.self)
        unsafe pointer += 1
    }

    /// Appends a number as its length in bytes, followed by these bytes, lowest first:
    ///
    ///     0             00
    ///     300           02 2C 01            eight bytes are always stored; the next field overwrites the unused ones
    ///     2^64 - 1      08 FF FF FF FF FF FF FF FF
    ///
    /// A varint would be a byte shorter but needs a loop. For five numbers of varying length, that is about fifty
    /// instructions and several mispredicted branches. This format needs no branch that depends on the number.
    @inlinable @inline(__always)
    public mutating func append(number: UInt64) {
        guard unsafe pointer <= limit else { return }
        // The significant bits, rounded up to whole bytes: (64 - leading zeros + 7) / 8.
        let length = (71 - number.leadingZeroBitCount) >> 3
        // SAFETY: Bytes-R1, nine bytes. storeBytes needs no alignment.
        unsafe pointer.storeBytes(of: UInt8(truncatingIfNeeded: length), as: UInt8.self)
        unsafe pointer.storeBytes(of: number.littleEndian, toByteOffset: 1, as: UInt64.self)
        unsafe pointer += 1 + length
    }

    /// A number followed by two raw bytes.
    @inlinable @inline(__always)
    public mutating func append(number: UInt64, bytes: UInt16) {
        guard unsafe pointer <= limit else { return }
        let length = (71 - number.leadingZeroBitCount) >> 3
        // SAFETY: Bytes-R1, eleven bytes.
        unsafe pointer.storeBytes(of: UInt8(truncatingIfNeeded: length), as: UInt8.self)
        unsafe pointer.storeBytes(of: number.littleEndian, toByteOffset: 1, as: UInt64.self)
        unsafe pointer.storeBytes(of: bytes.littleEndian, toByteOffset: 1 + length, as: UInt16.self)
        unsafe pointer += 3 + length
    }

    /// A cursor for the next record in the same memory. The record starts `header` bytes after the next multiple of 8,
    /// which leaves space for a header.
    @inlinable @inline(__always)
    public func next(header: Int) -> RecordCursor {
        precondition(header >= 0 && header <= Self.slackBytes)
        // SAFETY: the new cursor has the same limit, so it stores nothing past it (Bytes-R1).
        return unsafe RecordCursor(pointer.alignedUp(toMultipleOf: 8) + header, limit: limit)
    }

    /// Always eight bytes, lowest first.
    @inlinable @inline(__always)
    public mutating func append(fixed number: UInt64) {
        guard unsafe pointer <= limit else { return }
        // SAFETY: Bytes-R1, eight bytes.
        unsafe pointer.storeBytes(of: number.littleEndian, as: UInt64.self)
        unsafe pointer += 8
    }

    /// Appends a byte string of at most 40 bytes, given as five words with the lowest byte first. TraceBytes.swift in
    /// module Trace stores short keys like this. The format is that of a view: the length, then the bytes.
    @inlinable @inline(__always)
    public mutating func append(
        _ word0: UInt64, _ word1: UInt64, _ word2: UInt64, _ word3: UInt64, _ word4: UInt64, count: UInt8
    ) {
        precondition(count <= 40, "Bytes-R1: more bytes than five words have")
        append(number: UInt64(count))
        guard unsafe pointer <= limit else { return }
        // SAFETY: Bytes-R1, forty bytes. All five words are stored and the next field overwrites the unused part, which
        // is faster than computing how many words are needed.
        unsafe pointer.storeBytes(of: word0.littleEndian, as: UInt64.self)
        unsafe pointer.storeBytes(of: word1.littleEndian, toByteOffset: 8, as: UInt64.self)
        unsafe pointer.storeBytes(of: word2.littleEndian, toByteOffset: 16, as: UInt64.self)
        unsafe pointer.storeBytes(of: word3.littleEndian, toByteOffset: 24, as: UInt64.self)
        unsafe pointer.storeBytes(of: word4.littleEndian, toByteOffset: 32, as: UInt64.self)
        unsafe pointer += Int(count)
    }

    /// The length of the view and its bytes. Any length is allowed.
    public mutating func append(_ view: ByteView) {
        let count = view.count
        append(number: UInt64(count))
        // SAFETY: both addresses are in one block. If the cursor is full, the difference is negative.
        guard unsafe limit - pointer >= count else {
            // From here on the cursor is full: it stores nothing more, and `keep` returns false.
            unsafe pointer = limit + 1
            return
        }
        // SAFETY: the space was checked above. The view is of other memory, so the ranges do not overlap.
        unsafe copy(view.start, count)
        unsafe pointer += count
    }

    /// Most keys have at most 32 bytes, and a trace contains only the beginning of a value. Two loads and two stores,
    /// which may overlap in the middle, copy so few bytes in less time than memcpy needs to choose a method.
    @inline(__always) @unsafe
    private func copy(_ source: UnsafeRawPointer, _ count: Int) {
        // SAFETY: the caller checked that `count` bytes are available in source and target. No load or store exceeds
        // them.
        if count > 32 {
            unsafe pointer.copyMemory(from: source, byteCount: count)
        } else if count >= 16 {
            unsafe copyEnds(of: SIMD16<UInt8>.self, source, count)
        } else if count >= 8 {
            unsafe copyEnds(of: UInt64.self, source, count)
        } else if count >= 4 {
            unsafe copyEnds(of: UInt32.self, source, count)
        } else {
            for offset in 0..<count {
                unsafe pointer.storeBytes(
                    of: source.load(fromByteOffset: offset, as: UInt8.self), toByteOffset: offset, as: UInt8.self)
            }
        }
    }

    /// Copies the first and the last word, which together cover up to twice the size of a word.
    /// SAFETY: the caller guarantees that `count` is at least the size of a word.
    @inline(__always) @unsafe
    private func copyEnds<Word: BitwiseCopyable>(of word: Word.Type, _ source: UnsafeRawPointer, _ count: Int) {
        let last = count &- MemoryLayout<Word>.size
        let front = unsafe source.loadUnaligned(as: word)
        let back = unsafe source.loadUnaligned(fromByteOffset: last, as: word)
        unsafe pointer.storeBytes(of: front, as: word)
        unsafe pointer.storeBytes(of: back, toByteOffset: last, as: word)
    }
}

extension ByteView {
    /// Reads a number written by `RecordCursor` and moves `offset` past it. Nil if there is no complete number at
    /// `offset`.
    @inlinable @inline(__always)
    public func number(at offset: inout Int) -> UInt64? {
        // If at least nine bytes remain, which is nearly always true, read eight bytes after the length and mask the
        // unused ones.
        guard offset >= 0, count - offset >= 9 else { return numberNearEnd(at: &offset) }
        let length = self[offset]
        guard length <= 8 else { return nil }
        let number: UInt64 = littleEndian(at: offset + 1)
        offset += 1 + Int(length)
        return length == 0 ? 0 : number & (.max &>> (64 &- UInt64(length) &* 8))
    }

    /// The slow path for a number near the end of the view. It reads the last eight bytes up to the end of the number
    /// and shifts out those in front of it. If there are fewer than eight, it reads byte by byte.
    @usableFromInline @inline(never)
    func numberNearEnd(at offset: inout Int) -> UInt64? {
        guard offset >= 0, offset < count else { return nil }
        let length = Int(self[offset])
        let end = offset + 1 + length
        guard length <= 8, end <= count else { return nil }
        var number: UInt64 = 0
        if end >= 8 {
            let word: UInt64 = littleEndian(at: end - 8)
            number = length == 0 ? 0 : word &>> (64 &- UInt64(length) &* 8)
        } else {
            for byte in 0..<length { number |= UInt64(self[offset + 1 + byte]) << UInt64(byte * 8) }
        }
        offset = end
        return number
    }
}
