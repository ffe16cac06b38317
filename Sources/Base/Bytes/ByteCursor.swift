// ByteCursor.swift: reading untrusted bytes from front to back.
//
// Our decoders (messages, log records, frames) read data from clients, peers and disks, and any of these can be
// corrupt or malicious. On bad input, a cursor never traps and never reads past the end: it throws an error that names
// the byte at which decoding failed.
//
//     +-----+-----+-----+-----+-----+-----+
//     |   already read  |    not yet read   |
//     +-----+-----+-----+-----+-----+-----+
//                       ^ position
//
// COST     A one-byte varint: a bounds check, a load and a comparison. Nothing is allocated, because `take` returns
//          views into the input.
//
// READ NEXT  Varint.swift, for the encoding of numbers in messages.

/// What could not be read, and where.
@frozen
public struct ByteError: Error, Hashable, Sendable, CustomStringConvertible {
    @frozen
    public enum Kind: Hashable, Sendable {
        /// The input ends in the middle of a value.
        case truncated
        /// A varint with more than ten bytes or more than 64 bits.
        case oversizedVarint
    }

    public let kind: Kind
    /// Where the value that could not be read begins, in bytes from the start of the input.
    public let offset: Int

    @inlinable
    public init(_ kind: Kind, at offset: Int) {
        self.kind = kind
        self.offset = offset
    }

    public var description: String {
        switch kind {
        case .truncated: "the input ends in the middle of the value that begins at byte \(offset)"
        case .oversizedVarint: "the number at byte \(offset) does not fit into 64 bits"
        }
    }
}

/// A read position in borrowed bytes.
@frozen
public struct ByteCursor: Sendable {
    /// The whole input, including what was already read.
    public let bytes: ByteView
    /// The offset of the next byte to read.
    @inlinable public var position: Int { offset }
    @usableFromInline var offset: Int

    @inlinable
    public init(_ bytes: ByteView) {
        self.bytes = bytes
        offset = 0
    }

    @inlinable public var isAtEnd: Bool { position == bytes.count }
    @inlinable public var remaining: Int { bytes.count - position }
    @inlinable public var rest: ByteView { bytes.dropFirst(position) }

    @inlinable
    public mutating func readByte() throws(ByteError) -> UInt8 {
        guard position < bytes.count else { throw ByteError(.truncated, at: position) }
        let byte = bytes[position]
        offset += 1
        return byte
    }

    /// The one-byte case is inlined; longer numbers take a call.
    @inlinable
    public mutating func readVarint() throws(ByteError) -> UInt64 {
        if position < bytes.count {
            let first = bytes[position]
            if first < 0x80 {
                offset += 1
                return UInt64(first)
            }
        }
        return try readLongVarint()
    }

    /// Decodes seven bits per byte, lowest group first, until it reaches a byte whose top bit is clear.
    @usableFromInline
    mutating func readLongVarint() throws(ByteError) -> UInt64 {
        let start = position
        var number: UInt64 = 0
        var shift: UInt64 = 0
        while position < bytes.count {
            let byte = bytes[position]
            offset += 1
            // The tenth byte can hold only the 64th bit.
            if shift == 63, byte > 1 { throw ByteError(.oversizedVarint, at: start) }
            number |= UInt64(byte & 0x7F) << shift
            if byte < 0x80 { return number }
            shift += 7
        }
        throw ByteError(.truncated, at: start)
    }

    /// The next `length` bytes, as a view into the input.
    @inlinable
    public mutating func take(_ length: Int) throws(ByteError) -> ByteView {
        guard length >= 0, length <= remaining else { throw ByteError(.truncated, at: position) }
        let taken = bytes[position..<(position + length)]
        offset += length
        return taken
    }

    @inlinable
    public mutating func skip(_ length: Int) throws(ByteError) { _ = try take(length) }
}
