// TraceBytes.swift: stores a key in an event without allocating memory.
//
// An event that is kept must own its data. Copying a key to the heap would take about 50 ns, as much time as all other
// fields of the event together. Most keys are short, so up to 40 bytes are stored in the value itself:
//
//     +--------+--------+--------+--------+--------+-------+
//     | word 0 | word 1 | word 2 | word 3 | word 4 | count |      bytes after the first `count` are zero
//     +--------+--------+--------+--------+--------+-------+
//
// A longer key is stored in a slice on the heap. Keys are never shortened, so two different keys stay different.
//
// RULES    Trace-Y1  a value of at most 40 bytes has no slice, so equal bytes are equal values.
// READ NEXT  EventTable.swift
// SHOWN BY  TraceBytesTests

public import Bytes

/// Bytes that are stored in an event, usually a key.
@frozen
public struct TraceBytes: Hashable, Sendable {
    @usableFromInline var word0: UInt64 = 0
    @usableFromInline var word1: UInt64 = 0
    @usableFromInline var word2: UInt64 = 0
    @usableFromInline var word3: UInt64 = 0
    @usableFromInline var word4: UInt64 = 0
    /// The number of bytes stored in the words.
    @usableFromInline var shortCount: UInt8 = 0
    /// All bytes, if there are more than 40.
    @usableFromInline var long: ByteSlice?

    /// The maximum number of bytes that need no allocation.
    @inlinable public static var shortLimit: Int { 40 }

    @inlinable public init() {}

    @inlinable
    public init(_ view: ByteView) {
        let count = view.count
        guard count <= Self.shortLimit else {
            long = ByteSlice(copying: view)
            return
        }

        // Copy all the full eight-byte words.
        shortCount = UInt8(count)
        if count >= 8 { word0 = view.littleEndian(at: 0) }
        if count >= 16 { word1 = view.littleEndian(at: 8) }
        if count >= 24 { word2 = view.littleEndian(at: 16) }
        if count >= 32 { word3 = view.littleEndian(at: 24) }
        if count >= 40 { word4 = view.littleEndian(at: 32) }

        // Put the remaining one to seven bytes, if any, in the next word.
        let rest = count & 7
        guard rest > 0 else { return }
        var last: UInt64 = 0
        if count >= 8 {
            // Load the last eight bytes of the view, then shift out those that are already stored in earlier words.
            last = view.littleEndian(at: count - 8, as: UInt64.self) >> UInt64(64 - rest * 8)
        } else {
            for position in 0..<rest { last |= UInt64(view[position]) << UInt64(position * 8) }
        }
        switch count >> 3 {
        case 0: word0 = last
        case 1: word1 = last
        case 2: word2 = last
        case 3: word3 = last
        default: word4 = last
        }
    }

    public init(_ slice: ByteSlice) { self.init(slice.view) }

    /// Copies at most the first `limit` bytes. Used for values, which can be long, while diagrams show only their
    /// beginning.
    @inlinable public init(_ view: ByteView, upTo limit: Int) { self.init(view.prefix(min(limit, view.count))) }

    public var count: Int { long?.count ?? Int(shortCount) }
    public var isEmpty: Bool { count == 0 }

    /// A copy of the bytes if they are stored in the words; otherwise the slice itself.
    public var slice: ByteSlice {
        if let long { return long }
        var buffer = ByteBuffer(capacity: 64)
        for word in [word0, word1, word2, word3, word4] { buffer.append(littleEndian: word) }
        buffer.truncate(to: Int(shortCount))
        return buffer.slice()
    }

    /// Writes the length and the bytes as one field of a compact record.
    @inlinable @inline(__always)
    func append(to fields: inout RecordCursor) {
        guard let long else { return fields.append(word0, word1, word2, word3, word4, count: shortCount) }
        fields.append(long.view)
    }
}

extension TraceBytes: ExpressibleByStringLiteral, CustomStringConvertible {
    public init(stringLiteral text: String) {
        let slice = ByteSlice(utf8: text)
        self.init(slice.view)
    }
    public var description: String { slice.description }
}
