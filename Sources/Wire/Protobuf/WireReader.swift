// WireReader.swift: finding the fields of an encoded message.
//
// An encoded message contains neither its type nor its length, so the reader must know both. The same bytes can even be
// valid as several types. This matters for the Raft log: an entry may contain an InternalRaftRequest or the older
// V2Request, and the only way to tell them apart is that decoding one of them fails (internal.proto). The reader is
// therefore strict by default with fields that it knows: a wrong wire type is an error. But it skips unknown fields,
// because a newer version of etcd may have written them.
//
// Go etcd copies a request's unknown fields into the log unchanged, however oddly they're encoded. If we rejected bytes
// that Go accepts, one such request to a Go member could stop all our members in a mixed cluster. So like Go, we ignore
// extra bits in a varint's tenth byte and in field numbers, and don't check the field numbers inside a group. That's
// how etcd 3.5 and 3.6 read, and WireOptions.swift explains what we do about 3.7.
//
// Nesting is limited, because each level is a recursive call, and a malicious message could overflow the stack. The
// deepest valid messages are transactions inside transactions. A transaction may contain 128 operations
// (`--max-txn-ops`), which allows 128 levels with two messages each, inside an internal request: hence the limit of
// 300. (Many protobuf libraries stop at 100, and would reject requests that etcd accepts.) The log gets a much higher
// limit, because a Go member with a raised `--max-txn-ops` accepts deeper requests, and we have to apply them too.
//
// RULES    Protobuf-R1  Never read past the end of the message, whatever a length in it says.
//          Protobuf-R2  The reader allocates nothing. The caller decides what to copy.
// COST     About 2 ns for a short field.
// READ NEXT  WireOptions.swift

public import Bytes

/// The ways a value can be encoded (Protobuf.swift). They're plain numbers because invalid input can contain others.
@usableFromInline
enum WireType {
    @inlinable static var varint: UInt8 { 0 }
    @inlinable static var fixed64: UInt8 { 1 }
    @inlinable static var lengthDelimited: UInt8 { 2 }
    @inlinable static var startGroup: UInt8 { 3 }
    @inlinable static var endGroup: UInt8 { 4 }
    @inlinable static var fixed32: UInt8 { 5 }
}

/// The tag of a field.
@frozen
public struct WireField: Sendable {
    /// The field number from the `.proto` file.
    public let number: UInt32
    /// How the value is encoded: 0...5. Invalid input may also contain 6 and 7.
    public let wireType: UInt8
    /// The position of the tag, in bytes from the start of the whole input.
    public let offset: Int

    @inlinable
    init(number: UInt32, wireType: UInt8, offset: Int) {
        self.number = number
        self.wireType = wireType
        self.offset = offset
    }
}

/// A position in an encoded message. A copy can be advanced independently.
@frozen
public struct WireReader: Sendable {
    /// The maximum nesting of messages in requests from clients.
    ///
    /// Decoding is recursive, and in a debug build this many levels can take over 1 MB of stack. Our own threads have
    /// 8 MB. If you decode untrusted messages on a smaller stack, such as a task's on macOS, pass fewer `levels`.
    @inlinable public static var depthLimit: Int { 300 }
    /// The maximum nesting in a log entry, the same as in etcd 3.7. It takes a stack of `ThisProcess.largeStackBytes`.
    @inlinable public static var storedDepthLimit: Int { 10_000 }

    /// The whole input, even if this reader is limited to a nested message, so positions in errors always refer to the
    /// whole input.
    @usableFromInline let input: ByteView
    /// The next byte to read.
    @usableFromInline var position: Int
    /// The end of the message.
    @usableFromInline let end: Int
    /// How many levels of messages may be read, including this one.
    @usableFromInline let levels: Int
    /// Whether these bytes have already been read without an error.
    @usableFromInline let isChecked: Bool
    @usableFromInline let options: WireOptions
    /// Whether a view has read a message that belongs to a `oneof`.
    @usableFromInline var hasReadOneof = false

    /// Reads a message that is the whole input. `levels` is the maximum nesting, including this message.
    @inlinable
    public init(_ input: ByteView, levels: Int = WireReader.depthLimit, options: WireOptions = []) {
        self.init(input, position: 0, end: input.count, levels: levels, isChecked: false, options: options)
    }

    /// Reads part of a message that has already been read without an error, so it can use the most lenient settings.
    @inlinable
    init(checked input: ByteView, from position: Int, to end: Int) {
        self.init(
            input, position: position, end: end, levels: WireReader.storedDepthLimit, isChecked: true,
            options: .skipsWrongWireTypes)
    }

    @inlinable
    init(_ input: ByteView, position: Int, end: Int, levels: Int, isChecked: Bool, options: WireOptions) {
        self.input = input
        self.position = position
        self.end = end
        self.levels = levels
        self.isChecked = isChecked
        self.options = options
    }

    /// The tag of the next field, or nil at the end of the message.
    @inlinable
    public mutating func next() throws(WireError) -> WireField? {
        guard let field = try nextTag() else { return nil }

        // Go keeps the field number in a signed 32-bit integer and requires it to be positive.
        guard field.number != 0, field.number < 1 << 31 else { throw WireError(.badFieldNumber, at: field.offset) }
        return field
    }

    /// Like `next`, but the field number may be invalid.
    @inlinable @inline(__always)
    mutating func nextTag() throws(WireError) -> WireField? {
        guard position < end else { return nil }
        let offset = position
        let tag = try tagOrLength(field: 0)

        // The low three bits of a tag are the wire type, and the rest is the field number.
        return WireField(number: UInt32(truncatingIfNeeded: tag >> 3), wireType: UInt8(tag & 7), offset: offset)
    }

    // MARK: Values

    /// The value of a number. Throws if the field has another wire type.
    @inlinable
    public mutating func bits(_ field: WireField) throws(WireError) -> UInt64 {
        guard field.wireType == WireType.varint else { throw mismatch(field, expected: WireType.varint) }
        return try varint(field: field.number, from: position)
    }

    /// The value of a field with bytes or text, as a view into the input.
    @inlinable @inline(__always)
    public mutating func view(_ field: WireField) throws(WireError) -> ByteView {
        let length = try self.length(field)
        if length == 0 { try checkUnusual(at: field.offset) }
        let start = position
        position += length
        return input[start..<position]
    }

    /// A reader for the nested message in this field. This reader continues after it.
    @inlinable @inline(__always)
    public mutating func nested(_ field: WireField) throws(WireError) -> WireReader {
        let length = try self.length(field)
        guard levels > 1 else { throw WireError(.tooDeep, at: field.offset, field: field.number) }
        let start = position
        position += length
        return WireReader(
            input, position: start, end: position, levels: levels - 1, isChecked: isChecked, options: options)
    }

    /// The length of a value with wire type 2. Throws if the value would extend past the end of the message
    /// (Protobuf-R1).
    @inlinable @inline(__always)
    mutating func length(_ field: WireField) throws(WireError) -> Int {
        guard field.wireType == WireType.lengthDelimited else {
            throw mismatch(field, expected: WireType.lengthDelimited)
        }
        let start = position
        let length = try tagOrLength(field: field.number)
        guard length <= UInt64(end - position) else {
            throw WireError(.truncated, at: start, field: field.number)
        }
        return Int(length)
    }

    /// Skips an unknown field.
    public mutating func skip(_ field: WireField) throws(WireError) {
        try checkUnusual(at: field.offset)
        switch field.wireType {
        case WireType.varint: _ = try varint(field: field.number, from: position)
        case WireType.fixed64: try advance(8, in: field)
        case WireType.lengthDelimited: _ = try view(field)
        case WireType.startGroup: try skipGroup(field)
        case WireType.endGroup: throw WireError(.strayGroupEnd, at: field.offset, field: field.number)
        case WireType.fixed32: try advance(4, in: field)
        default: throw WireError(.badWireType(field.wireType), at: field.offset, field: field.number)
        }
    }

    /// Skips a group, up to the end tag that matches the start tag just read. Nested groups are counted, which needs no
    /// recursion. Like Go, we do not compare the field numbers of the two tags.
    private mutating func skipGroup(_ group: WireField) throws(WireError) {
        var depth = 1
        while depth > 0 {
            guard let field = try nextTag() else {
                throw WireError(.truncated, at: group.offset, field: group.number)
            }
            switch field.wireType {
            case WireType.startGroup: depth += 1
            case WireType.endGroup: depth -= 1
            default: try skip(field)
            }
        }
    }

    private mutating func advance(_ count: Int, in field: WireField) throws(WireError) {
        guard end - position >= count else { throw WireError(.truncated, at: position, field: field.number) }
        position += count
    }

    // MARK: Numbers

    /// Reads a varint. `start` is the position to report in errors.
    @inlinable
    mutating func varint(field: UInt32, from start: Int) throws(WireError) -> UInt64 {
        if let number = shortVarint() { return number }
        return try longVarint(field: field, from: start)
    }

    /// Like `varint`, for the two numbers that are never large in a plain encoding.
    @inlinable @inline(__always)
    mutating func tagOrLength(field: UInt32) throws(WireError) -> UInt64 {
        if let number = shortVarint() { return number }
        let start = position
        let number = try longVarint(field: field, from: start)
        if position - start > WireReader.longestPlainVarint { try checkUnusual(at: start) }
        return number
    }

    /// Reads a varint of one or two bytes. Returns nil and stays where it is if there isn't one.
    @inlinable @inline(__always)
    mutating func shortVarint() -> UInt64? {
        // A byte below 0x80 has no continuation bit, so it ends the number. Most tags and lengths take just one.
        guard position < end else { return nil }
        let first = input[position]
        if first < 0x80 {
            position += 1
            return UInt64(first)
        }

        // Two bytes are common too: they encode the length of values with 128 to 16,383 bytes.
        guard position + 1 < end, case let second = input[position + 1], second < 0x80 else { return nil }
        position += 2
        return UInt64(first & 0x7F) | UInt64(second) << 7
    }

    /// The general case of `varint`.
    @usableFromInline
    mutating func longVarint(field: UInt32, from start: Int) throws(WireError) -> UInt64 {
        var number: UInt64 = 0
        var shift: UInt64 = 0
        if end - position >= 8 {
            // Fast path: load eight bytes at once, and mark the ones whose continuation bit is clear.
            let word = input.littleEndian(at: position, as: UInt64.self)
            let stopBits = ~word & 0x8080_8080_8080_8080

            // The first marked byte ends the number, so mask out everything after it. x ^ (x - 1) sets all bits up to
            // and including the lowest set bit of x.
            let varintBytes = stopBits == 0 ? word : word & (stopBits ^ (stopBits - 1))
            number = WireReader.joinSevenBitGroups(varintBytes)
            if stopBits != 0 {
                position += (stopBits.trailingZeroBitCount + 1) >> 3
                return number
            }

            // The number continues. Eight bytes have supplied 8 * 7 = 56 of its bits.
            position += 8
            shift = 56
        }

        // Read byte by byte, either to finish a long number or because we're near the end of the message.
        while position < end {
            let byte = input[position]
            position += 1
            // Only the lowest bit of the tenth byte fits into the number. There is no eleventh byte.
            if shift == 63, byte >= 0x80 { throw WireError(.oversizedVarint, at: start, field: field) }
            if shift == 63, byte > 1 { try checkUnusual(at: start) }
            number |= UInt64(byte & 0x7F) << shift
            if byte < 0x80 { return number }
            shift += 7
        }
        throw WireError(.truncated, at: start, field: field)
    }

    /// Removes the top bit of each byte and joins the remaining eight groups of seven bits: first pairs, then fours,
    /// then all.
    ///
    ///     .hhhhhhh.ggggggg. ... .bbbbbbb.aaaaaaa   ->   ........hhhhhhhggggggg ... bbbbbbbaaaaaaa
    private static func joinSevenBitGroups(_ word: UInt64) -> UInt64 {
        var bits = word & 0x7F7F_7F7F_7F7F_7F7F
        bits = (bits & 0x007F_007F_007F_007F) | (bits & 0x7F00_7F00_7F00_7F00) >> 1
        bits = (bits & 0x0000_3FFF_0000_3FFF) | (bits & 0x3FFF_0000_3FFF_0000) >> 2
        return (bits & 0x0FFF_FFFF) | (bits & 0x0FFF_FFFF_0000_0000) >> 4
    }

    /// The error for a known field with a wrong wire type. Not inlined, because it is rarely needed.
    @usableFromInline @inline(never)
    func mismatch(_ field: WireField, expected: UInt8) -> WireError {
        let kind: WireError.Kind =
            switch field.wireType {
            case 6, 7: .badWireType(field.wireType)
            case WireType.endGroup: .strayGroupEnd
            default: .wrongWireType(field.wireType, expected: expected)
            }
        return WireError(kind, at: field.offset, field: field.number)
    }
}
