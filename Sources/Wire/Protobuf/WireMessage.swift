// WireMessage.swift: encoding and decoding messages.
//
// MessageGenerator creates a struct for each message in a `.proto` file. Fields of type `bytes` become slices of the
// input, so decoding copies no values, however large they are. The generator also writes three functions, which call
// WireSize, WireWriter and WireReader for each field:
//
//     measure(into:)   adds up the sizes of the fields             the order does not matter
//     write(to:)       writes the fields from last to first        so that the length of a nested message is known
//     merge(from:)     reads the fields in the order of the input
//
// The encoding is canonical. A message always produces the same bytes, the same ones as in Go: fields in ascending
// order of their numbers, each number as short as possible, and zero fields omitted (or written, in those proto2
// messages where etcd writes them). This is necessary because members compare hashes of the store, which include
// encoded messages, and some of these members may run etcd.
//
// RULES    Protobuf-M1  `measure` and `write` agree on the exact size. BackwardWriter checks this.
//          Protobuf-M2  Decoding an encoded message results in an equal message.
// READ NEXT  WireFields.swift

public import Bytes

/// A value that can be encoded as a message: a generated message, or a struct with views of bytes that are stored
/// elsewhere. Such bytes are copied directly into the encoded message.
public protocol WireEncodable: WireValue {
    /// Adds the encoded size of each field.
    func measure(into size: inout WireSize)

    /// Writes all fields, from the last to the first.
    func write(to writer: inout WireWriter)
}

/// A generated message that owns its data.
public protocol WireMessage: WireEncodable, Hashable, Sendable {
    /// A message without any fields set.
    init()

    /// Reads all fields and adds them to this message. `owner` is the input; the message's bytes become slices of it.
    mutating func merge(from reader: inout WireReader, in owner: ByteSlice) throws(WireError)
}

extension WireEncodable {
    /// The size of the encoded message in bytes, without a tag or length prefix.
    @inlinable @inline(__always)
    public var encodedSize: Int {
        var size = WireSize()
        measure(into: &size)
        return size.total
    }

    /// Appends the encoded message to a buffer. Allocates memory at most once, if the buffer has to grow.
    @inlinable
    public func encode(into buffer: inout ByteBuffer) {
        buffer.append(backward: encodedSize) { bytes in fill(&bytes) }
    }

    /// Encodes the message into a new slice.
    @inlinable
    public func encoded() -> ByteSlice {
        ByteSlice(backward: encodedSize) { bytes in fill(&bytes) }
    }

    /// Writes the message into memory of exactly its size.
    @inlinable @inline(__always)
    func fill(_ bytes: inout BackwardWriter) {
        var writer = WireWriter(filling: bytes)
        write(to: &writer)
        bytes = writer.finish()
    }
}

extension WireMessage {
    /// Decodes a message from a whole slice. The bytes in the message share the slice's block and keep it alive.
    /// `levels` is the maximum nesting.
    @inlinable
    public init(
        decoding slice: ByteSlice, levels: Int = WireReader.depthLimit, options: WireOptions = []
    ) throws(WireError) {
        self.init()
        var reader = WireReader(slice.view, levels: levels, options: options)
        // Keep the slice alive until the end, because the reader has views of it.
        defer { withExtendedLifetime(slice) {} }
        try reader.readFields { (reader) throws(WireError) in try merge(from: &reader, in: slice) }
    }

    /// Decodes a message from a whole view, which is copied once.
    public init(
        decoding view: ByteView, levels: Int = WireReader.depthLimit, options: WireOptions = []
    ) throws(WireError) {
        try self.init(decoding: ByteSlice(copying: view), levels: levels, options: options)
    }
}

// MARK: - Reading fields into a message

extension WireReader {
    /// A number, boolean or enum.
    @inlinable
    public mutating func number<Number: WireNumber>(
        _ field: WireField, as _: Number.Type = Number.self
    ) throws(WireError) -> Number {
        Number(wireBits: try bits(field))
    }

    /// A slice that shares the block of `owner`.
    public mutating func bytes(_ field: WireField, in owner: ByteSlice) throws(WireError) -> ByteSlice {
        owner.slice(of: try view(field))
    }

    public mutating func text(_ field: WireField) throws(WireError) -> String {
        let bytes = try view(field)
        if options.contains(.requiresUTF8), bytes.utf8Text == nil {
            throw WireError(.invalidUTF8, at: field.offset, field: field.number)
        }
        return String(wire: bytes)
    }

    public mutating func append(
        _ field: WireField, to list: inout [ByteSlice], in owner: ByteSlice
    ) throws(WireError) {
        list.append(try bytes(field, in: owner))
    }

    public mutating func append(_ field: WireField, to list: inout [String]) throws(WireError) {
        list.append(try text(field))
    }

    /// Reads one number, or several in the packed encoding. Protobuf requires readers to accept both.
    @inlinable
    public mutating func append<Number: WireNumber>(
        _ field: WireField, to list: inout [Number]
    ) throws(WireError) {
        guard field.wireType == WireType.lengthDelimited else { return list.append(try number(field)) }
        let length = try self.length(field)
        let packedEnd = position + length
        while position < packedEnd {
            let bits = try varint(field: field.number, from: position)
            // The last number must not extend past the length of the packed field.
            guard position <= packedEnd else { throw WireError(.truncated, at: packedEnd, field: field.number) }
            list.append(Number(wireBits: bits))
        }
    }

    /// Reads one element. Each element in the input takes at least two bytes, so the size of the list is limited by
    /// that of the input.
    @inlinable
    public mutating func append<Message: WireMessage>(
        _ field: WireField, to list: inout [Message], in owner: ByteSlice
    ) throws(WireError) {
        var element = Message()
        try merge(field, into: &element, in: owner)
        list.append(element)
    }

    /// Reads a nested message. If the field occurs more than once, its later fields are merged into the earlier ones,
    /// as protobuf requires.
    @inlinable
    public mutating func merge<Message: WireMessage>(
        _ field: WireField, into message: inout Message, in owner: ByteSlice
    ) throws(WireError) {
        var reader = try nested(field)
        do {
            try reader.readFields { (reader) throws(WireError) in try message.merge(from: &reader, in: owner) }
        } catch {
            throw error.inside(field.number)
        }
    }

    @inlinable
    public mutating func merge<Message: WireMessage>(
        _ field: WireField, into message: inout Message?, in owner: ByteSlice
    ) throws(WireError) {
        var merged = message ?? Message()

        // Drop the original, so that appending to the copy's arrays doesn't trigger copy-on-write. We need to keep it
        // if the field is going to be skipped.
        if field.wireType == WireType.lengthDelimited { message = nil }
        try merge(field, into: &merged, in: owner)
        message = merged
    }

    /// Reads a message that belongs to a `oneof`. It replaces an earlier value instead of being merged into it.
    @inlinable
    public mutating func message<Message: WireMessage>(
        _ field: WireField, as _: Message.Type = Message.self, in owner: ByteSlice
    ) throws(WireError) -> Message {
        var message = Message()
        try merge(field, into: &message, in: owner)
        return message
    }
}
