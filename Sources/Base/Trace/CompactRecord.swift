// CompactRecord.swift: the binary encoding of events, made to be written quickly.
//
// The thread that owns the member writes an event in this form and continues its work; another thread converts the
// record to JSON later. Compact records are never stored on disk, so the format may change with every version.
//
// Here's event 17, which reports that WAL write 7 is durable, and with it the Raft log through index 300. It has one
// cause, meaning an earlier event that led to it. Under each label are the bytes, in hex, and what they mean:
//
//     sequence   kind            shape        causes        message   the event's fields, in order
//     01 11      21              02           01 02         (absent)  01 07       02 2C 01
//     17         write-durable   one cause,   17 - 2 = 15             ticket 7    index 300
//                                no message
//
//     sequence   a number    the event's position in the member's trace
//     kind       1 byte      which type of event this is, and therefore which fields it has
//     shape      1 byte      how many causes follow, and whether a message does
//     causes     numbers     for each cause, how many events earlier it was emitted
//     message    optional    the connection (8 bytes) and ordinal (a number) of a message that the event sends or
//                            receives (Envelope.swift)
//
// In this format, a "number" is an unsigned integer written as a length byte followed by that many bytes, lowest first.
// 300 is 0x012C, so it becomes 02 2C 01. That's faster to write than a varint (RecordCursor.swift).
//
// COST     a vote without causes takes about 30 bytes. test_tracing_cost.py measures a traced put.
// READ NEXT  CompactReader.swift

public import Bytes

/// The byte that says which optional parts come before a record's fields.
///
///     bits 7 to 1    the cause count, or 127 if the count is 127 or more and follows this byte as a number
///     bit 0          set if the event sends or receives a message
struct CompactShape {
    private static var manyCauses: Int { 127 }

    let byte: UInt8

    @inline(__always)
    init(byte: UInt8) { self.byte = byte }

    @inline(__always)
    init(causeCount: Int, hasMessage: Bool) {
        let countBits = UInt8(truncatingIfNeeded: min(causeCount, Self.manyCauses))
        byte = countBits << 1 | (hasMessage ? 1 : 0)
    }

    /// The cause count, unless `hasSeparateCount` is true.
    var causeCount: Int { Int(byte >> 1) }
    /// Whether there are too many causes to count in this byte.
    var hasSeparateCount: Bool { causeCount == Self.manyCauses }
    var hasMessage: Bool { byte & 1 == 1 }
}

// MARK: - Writing everything before the fields

/// Writes one record: first call `begin`, then let the event pass its fields to the cursor. It only wraps a
/// `RecordCursor`, which is small enough to stay in registers.
@frozen
public struct CompactCursor {
    @usableFromInline var output: RecordCursor

    @inlinable
    init(_ output: RecordCursor) { self.output = output }

    /// Writes everything before the fields. The causes must be earlier events.
    @inline(never)
    mutating func begin(sequence: EventSequence, kind: UInt8, causes: [EventSequence], message: MessageName?) {
        precondition(causes.allSatisfy { $0 < sequence }, "Trace-E3: a cause comes before its effect")
        let shape = CompactShape(causeCount: causes.count, hasMessage: message != nil)
        output.append(number: sequence.rawValue)
        output.append(byte: kind)
        output.append(byte: shape.byte)
        if shape.hasSeparateCount { output.append(number: UInt64(causes.count)) }

        // A cause is usually recent, so its distance takes fewer bytes than its sequence would.
        for cause in causes { output.append(number: sequence.rawValue - cause.rawValue) }
        if let message { append(message) }
    }

    /// A fast path that a first-time reader can skip. Most events have at most two causes, so this writes the same
    /// bytes as the function above without allocating an array. Each cause must be an earlier event or `.none`.
    @inline(__always)
    mutating func begin(
        sequence: EventSequence, kind: UInt8, firstCause: EventSequence, secondCause: EventSequence,
        message: MessageName?
    ) {
        let causeCount = (firstCause == .none ? 0 : 1) + (secondCause == .none ? 0 : 1)
        let shape = CompactShape(causeCount: causeCount, hasMessage: message != nil)

        // Writing the sequence, kind and shape together takes one bounds check instead of three. The low byte is
        // stored first, so that's where the kind goes.
        let kindAndShape = UInt16(kind) | UInt16(shape.byte) << 8
        output.append(number: sequence.rawValue, bytes: kindAndShape)

        if firstCause != .none { output.append(number: sequence.rawValue &- firstCause.rawValue) }
        if secondCause != .none { output.append(number: sequence.rawValue &- secondCause.rawValue) }
        if let message { append(message) }
    }

    @inline(__always)
    private mutating func append(_ message: MessageName) {
        output.append(fixed: message.connection.rawValue)
        output.append(number: message.ordinal)
    }
}

// MARK: - Writing the fields

// An event has no encoding code of its own. It passes each field to a visitor, which has one method per type of field
// (Fields.swift). The same methods serve readers, which assign to the value, and JSON, which needs the name. That's why
// this visitor gets `inout` values that it never changes and names that it ignores: in a compact record, a field is
// identified by its position alone.
extension CompactCursor: FieldVisiting {
    /// Writes a number.
    @inlinable @inline(__always)
    public mutating func unsigned(_ name: StaticString?, _ value: inout UInt64) { output.append(number: value) }

    /// Writes a number in zigzag encoding: 0, -1, 1, -2 become 0, 1, 2, 3, so small negative values stay short too.
    @inlinable @inline(__always)
    public mutating func signed(_ name: StaticString?, _ value: inout Int64) {
        // The lowest bit holds the sign, and the other bits are inverted if the value is negative.
        let allOnesIfNegative = value >> 63
        output.append(number: UInt64(bitPattern: (value << 1) ^ allOnesIfNegative))
    }

    /// Writes all eight bytes, because IDs and hashes are rarely small.
    @inlinable @inline(__always)
    public mutating func identifier(_ name: StaticString?, _ value: inout UInt64) { output.append(fixed: value) }

    /// Writes one byte.
    @inlinable @inline(__always)
    public mutating func bool(_ name: StaticString?, _ value: inout Bool) { output.append(byte: value ? 1 : 0) }

    /// Writes the length as a number, followed by the bytes. So do `view` and `text`.
    @inlinable @inline(__always)
    public mutating func data(_ name: StaticString?, _ value: inout TraceBytes) { value.append(to: &output) }

    @inlinable @inline(__always)
    public mutating func view(_ name: StaticString?, _ value: inout ByteView) { output.append(value) }

    public mutating func text(_ name: StaticString?, _ value: inout String) {
        let bytes = ByteSlice(utf8: value)
        output.append(bytes.view)
    }

    /// Writes one byte. A "word" is an enum case, such as the role `leader`, which JSON spells out by name.
    @inlinable @inline(__always)
    public mutating func word<Word: TraceWord>(_ name: StaticString?, _ value: inout Word) {
        output.append(byte: value.rawValue)
    }

    /// Writes the element count as a number, followed by the elements. Only readers need `blank`.
    @inlinable @inline(__always)
    public mutating func list<Element>(
        _ name: StaticString?, _ values: inout [Element], blank: Element, _ element: (inout Element, inout Self) -> Void
    ) {
        output.append(number: UInt64(values.count))
        // Visit a copy of each element. Visiting the elements in place would copy the whole array whenever it is
        // shared.
        for value in values {
            var copy = value
            element(&copy, &self)
        }
    }

    /// Writes the fields of a nested struct. Nothing marks where they begin or end.
    @inlinable @inline(__always)
    public mutating func group(_ name: StaticString?, _ body: (inout Self) -> Void) { body(&self) }
}

// MARK: - Writing a whole record

/// Encodes existing records, such as those read from a trace file. Each overwrites the previous one. A running member
/// doesn't use this type, and writes straight into its trace buffer with a cursor instead (Tracer.swift).
public struct CompactWriter: ~Copyable {
    var block = RecordBlock(capacity: 512)

    package init() {}

    /// The last record. Valid until the next call of `write`.
    package var view: ByteView { block.view }

    /// Writes a record whose event is `payload`, retrying with a larger block until it fits.
    mutating func write<Payload: EventPayload>(_ payload: inout Payload, of record: TraceRecord) {
        while true {
            var cursor = CompactCursor(block.cursor)
            cursor.begin(
                sequence: record.sequence, kind: Payload.kind.number, causes: record.causes, message: record.message)
            payload.encode(into: &cursor)
            if block.keep(cursor.output) { return }
        }
    }

    /// Writes a record without its time, which this format does not contain. The causes must be earlier events.
    package mutating func write(_ record: TraceRecord) {
        // The row for this kind of event knows its payload type, and calls the function above (EventTable.swift).
        record.event.row.write(record, &self)
    }
}
