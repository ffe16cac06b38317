// WireFields.swift: computing sizes and writing fields.
//
// A generated message first computes its size with a WireSize, and then writes its fields with a WireWriter. It calls
// the same functions on both, with the same field numbers. The name of a function determines when a field is written:
//
//     field        unless it is zero or empty           (proto3)
//     required     always                               (proto2, as in etcd's Raft messages)
//     optional     unless it is nil
//     repeated     once per element, each with a tag
//     packed       all elements with one tag and length (numbers in proto3)
//
// All functions are small and can be inlined, so that a tag with a constant field number becomes a single
// store. Lists are accessed through spans. A loop over the array would copy each element, which retains and releases
// all byte slices in it, and `reversed()` would allocate an array.
//
// READ NEXT  WireView.swift

public import Bytes

/// The value of a field: a number, bytes, text or a message.
public protocol WireValue {
    /// How the value is encoded: 0 for a varint, 1 for eight bytes, 2 for a length and that many bytes.
    static var wireType: UInt64 { get }
    /// Whether a proto3 field with this value is omitted.
    var isOmitted: Bool { get }
    /// The size in bytes, including the length.
    var valueSize: Int { get }
    /// Writes the value and, in front of it, its length.
    func writeValue(to writer: inout WireWriter)
}

/// Measures or writes fields.
public protocol WireTarget: ~Copyable {
    /// Measures or writes a field, even if its value is zero or empty.
    mutating func required(_ number: UInt32, _ value: some WireValue)
}

extension WireTarget where Self: ~Copyable {
    @inlinable @inline(__always)
    public mutating func field(_ number: UInt32, _ value: some WireValue) {
        if !value.isOmitted { required(number, value) }
    }

    @inlinable @inline(__always)
    public mutating func optional<Value: WireValue>(_ number: UInt32, _ value: Value?) {
        if let value { required(number, value) }
    }

    /// Starts with the last element, because messages are written from their end.
    @inlinable @inline(__always)
    public mutating func repeated<Value: WireValue>(_ number: UInt32, _ values: [Value]) {
        let elements = values.span
        for index in elements.indices.reversed() { required(number, elements[index]) }
    }
}

/// Computes the encoded size of a message.
@frozen
public struct WireSize: WireTarget {
    /// The size so far, in bytes.
    @inlinable public var total: Int { sum }
    @usableFromInline var sum = 0

    @inlinable public init() {}

    /// Adds a field's size. The wire type fills the tag's low three bits, so it doesn't affect the tag's size.
    @inlinable @inline(__always)
    public mutating func required(_ number: UInt32, _ value: some WireValue) {
        sum += varintSize(UInt64(number) << 3) + value.valueSize
    }

    @inlinable
    public mutating func packed<Number: WireNumber>(_ number: UInt32, _ values: [Number]) {
        guard !values.isEmpty else { return }
        let length = values.reduce(0) { $0 + $1.valueSize }
        sum += varintSize(UInt64(number) << 3) + varintSize(UInt64(length)) + length
    }
}

/// Writes the fields of a message, from the last to the first.
@frozen
public struct WireWriter: WireTarget, ~Copyable {
    /// The memory being written.
    @usableFromInline var bytes: BackwardWriter

    @inlinable
    init(filling bytes: consuming BackwardWriter) { self.bytes = bytes }

    /// Ends writing and hands the underlying byte writer back to the caller.
    @inlinable
    consuming func finish() -> BackwardWriter { bytes }

    /// Writes the value and then, in front of it, the tag: the field number above a three-bit wire type.
    @inlinable @inline(__always)
    public mutating func required<Value: WireValue>(_ number: UInt32, _ value: Value) {
        value.writeValue(to: &self)
        bytes.prepend(varint: UInt64(number) << 3 | Value.wireType)
    }

    @inlinable
    public mutating func packed<Number: WireNumber>(_ number: UInt32, _ values: [Number]) {
        guard !values.isEmpty else { return }
        let elements = values.span
        writeLength { writer in
            for index in elements.indices.reversed() { writer.bytes.prepend(varint: elements[index].wireBits) }
        }
        bytes.prepend(varint: UInt64(number) << 3 | UInt64(WireType.lengthDelimited))
    }

    /// Calls `body`, then writes the number of bytes that it has written in front of them.
    @inlinable @inline(__always)
    mutating func writeLength(of body: (inout WireWriter) -> Void) {
        let before = bytes.remaining
        body(&self)
        bytes.prepend(varint: UInt64(before - bytes.remaining))
    }
}

// MARK: - The values

extension WireNumber {
    @inlinable public static var wireType: UInt64 { UInt64(WireType.varint) }
    @inlinable public var isOmitted: Bool { wireBits == 0 }
    @inlinable public var valueSize: Int { varintSize(wireBits) }
    @inlinable @inline(__always)
    public func writeValue(to writer: inout WireWriter) { writer.bytes.prepend(varint: wireBits) }
}

/// A number that is encoded as eight bytes.
package struct WireFixed: WireValue {
    package static var wireType: UInt64 { UInt64(WireType.fixed64) }
    package var isOmitted: Bool { number == 0 }
    package var valueSize: Int { 8 }
    private let number: UInt64

    package init(_ number: UInt64) { self.number = number }

    package func writeValue(to writer: inout WireWriter) {
        // The encoding is little-endian and we write backward, so the most significant byte goes first.
        for byte in (0..<8).reversed() { writer.bytes.prepend(UInt8(truncatingIfNeeded: number >> (8 * byte))) }
    }
}

extension ByteView: WireValue {
    @inlinable public static var wireType: UInt64 { UInt64(WireType.lengthDelimited) }
    @inlinable public var isOmitted: Bool { isEmpty }
    @inlinable public var valueSize: Int { varintSize(UInt64(count)) + count }
    @inlinable @inline(__always)
    public func writeValue(to writer: inout WireWriter) {
        writer.bytes.prepend(self)
        writer.bytes.prepend(varint: UInt64(count))
    }
}

extension ByteSlice: WireValue {
    @inlinable public static var wireType: UInt64 { UInt64(WireType.lengthDelimited) }
    @inlinable public var isOmitted: Bool { isEmpty }
    @inlinable public var valueSize: Int { view.valueSize }
    @inlinable @inline(__always)
    public func writeValue(to writer: inout WireWriter) { view.writeValue(to: &writer) }
}

extension String: WireValue {
    @inlinable public static var wireType: UInt64 { UInt64(WireType.lengthDelimited) }
    @inlinable public var isOmitted: Bool { isEmpty }
    public var valueSize: Int {
        let size = wireSize
        return varintSize(UInt64(size)) + size
    }
    public func writeValue(to writer: inout WireWriter) { writer.writeLength { $0.bytes.prepend(wire: self) } }
}

extension WireEncodable {
    @inlinable public static var wireType: UInt64 { UInt64(WireType.lengthDelimited) }
    /// An empty message is different from an absent one.
    @inlinable public var isOmitted: Bool { false }
    @inlinable @inline(__always)
    public var valueSize: Int {
        let size = encodedSize
        return varintSize(UInt64(size)) + size
    }
    @inlinable @inline(__always)
    public func writeValue(to writer: inout WireWriter) { writer.writeLength { write(to: &$0) } }
}
