// CompactRecord.swift: the binary encoding of events, made to be written quickly.
//
// The thread that owns the member writes an event in this form and continues its work; another thread converts the
// record to JSON later. Compact records are never stored on disk, so the format may change with every version of the
// program.
//
//     number        1 byte  1 byte  number each      8 bytes      number    the fields of the
//     +-----------+-------+-------+----------------+------------+---------+ event, in order
//     | sequence  | kind  | shape | causes         | connection | ordinal | ...
//     +-----------+-------+-------+----------------+------------+---------+
//
//     shape                  2 * the number of causes, plus 1 if the event sends or receives a message. For 127 or more
//                            causes, it contains 127 instead of their number, and the number follows.
//     causes                 for each cause, how many events earlier it was emitted
//     connection, ordinal    identify the message, if there is one (Envelope.swift)
//
//     field         unsigned    signed            identifier   bool, word   text, bytes     list
//     is written    number      zigzag number     8 bytes      1 byte       number, bytes   number, elements
//
// A number is written as its length followed by its bytes (RecordCursor.swift, in Bytes), which is faster than a
// varint. A zigzag number can be negative: 0, -1, 1, -2 are written as 0, 1, 2, 3, so that small numbers stay short.
//
// COST     a vote without causes takes about 30 bytes. test_tracing_cost.py measures a traced put.
// RULES    Trace-K1  a reader never traps and never allocates more memory than the size of the record justifies: it
//              checks every count against the remaining bytes, and stores the first error.
// READ NEXT  LineTranscoder.swift

public import Bytes

package enum TraceError: Error, Hashable, Sendable {
    /// A compact record is corrupt.
    case corrupt(ByteError)
    /// A compact record contains the number of an unknown kind of event.
    case unknownNumber(UInt64)
    /// A line of JSON contains the name of an unknown event.
    case unknownEvent(String)
    /// In a line of JSON, a field is missing, has the wrong type or is out of range.
    case badField(String)
}

extension TraceError: CustomStringConvertible {
    package var description: String {
        switch self {
        case .corrupt(let error): "a compact trace record is corrupt: \(error)"
        case .unknownNumber(let number): "a compact trace record has the unknown kind \(number)"
        case .unknownEvent(let name):
            "the event \"\(name)\" is unknown; the trace was probably written by a newer version of this binary"
        case .badField(let name): "the field \"\(name)\" is missing or has an invalid value"
        }
    }
}

// MARK: - Writing

/// The visitor that writes the fields of an event into a record. It consists of two pointers, which stay in registers.
@frozen
public struct CompactCursor {
    @usableFromInline var fields: RecordCursor

    @inlinable
    init(_ fields: RecordCursor) { self.fields = fields }

    /// Writes everything before the fields, for at most two causes. They must be earlier events.
    @inline(__always)
    mutating func begin(
        _ sequence: EventSequence, _ number: UInt8, _ first: EventSequence, _ second: EventSequence,
        _ message: MessageName?
    ) {
        let causeCount: UInt16 = (first == .none ? 0 : 1) + (second == .none ? 0 : 1)
        let shape: UInt16 = 2 * causeCount + (message == nil ? 0 : 1)
        fields.append(number: sequence.rawValue, bytes: UInt16(number) | shape << 8)
        if first != .none { fields.append(number: sequence.rawValue &- first.rawValue) }
        if second != .none { fields.append(number: sequence.rawValue &- second.rawValue) }
        if let message { add(message) }
    }

    /// The general form, for any number of causes and a message.
    @inline(never)
    mutating func begin(
        _ sequence: EventSequence, _ number: UInt8, causes: [EventSequence], message: MessageName?
    ) {
        precondition(causes.allSatisfy { $0 < sequence }, "Trace-E3: a cause comes before its effect")
        fields.append(number: sequence.rawValue)
        fields.append(byte: number)
        fields.append(byte: UInt8(min(causes.count, CompactHeader.manyCauses)) << 1 | (message == nil ? 0 : 1))
        if causes.count >= CompactHeader.manyCauses { fields.append(number: UInt64(causes.count)) }
        for cause in causes { fields.append(number: sequence.rawValue - cause.rawValue) }
        if let message { add(message) }
    }

    @inline(__always)
    private mutating func add(_ message: MessageName) {
        fields.append(fixed: message.connection.rawValue)
        fields.append(number: message.ordinal)
    }
}

extension CompactCursor: FieldVisiting {
    @inlinable @inline(__always)
    public mutating func unsigned(_ name: StaticString?, _ value: inout UInt64) { fields.append(number: value) }
    /// A zigzag number; see the top of this file.
    @inlinable @inline(__always)
    public mutating func signed(_ name: StaticString?, _ value: inout Int64) {
        fields.append(number: UInt64(bitPattern: value << 1 ^ value >> 63))
    }
    /// Always eight bytes, because hashes are rarely small numbers.
    @inlinable @inline(__always)
    public mutating func identifier(_ name: StaticString?, _ value: inout UInt64) { fields.append(fixed: value) }
    @inlinable @inline(__always)
    public mutating func bool(_ name: StaticString?, _ value: inout Bool) { fields.append(byte: value ? 1 : 0) }
    @inlinable @inline(__always)
    public mutating func data(_ name: StaticString?, _ value: inout TraceBytes) { value.append(to: &fields) }
    @inlinable @inline(__always)
    public mutating func view(_ name: StaticString?, _ value: inout ByteView) { fields.append(value) }
    public mutating func text(_ name: StaticString?, _ value: inout String) {
        let bytes = ByteSlice(utf8: value)
        fields.append(bytes.view)
    }
    @inlinable @inline(__always)
    public mutating func word<Word: TraceWord>(_ name: StaticString?, _ value: inout Word) {
        fields.append(byte: value.rawValue)
    }
    @inlinable @inline(__always)
    public mutating func list<Element>(
        _ name: StaticString?, _ values: inout [Element], blank: Element, _ element: (inout Element, inout Self) -> Void
    ) {
        fields.append(number: UInt64(values.count))
        // Visit a copy of each element. Visiting the elements in place would copy the whole array whenever it is
        // shared.
        for value in values {
            var copy = value
            element(&copy, &self)
        }
    }
    /// Nothing marks the beginning or the end of a group.
    @inlinable @inline(__always)
    public mutating func group(_ name: StaticString?, _ body: (inout Self) -> Void) { body(&self) }
}

/// Writes compact records, and owns the memory of one. Each record overwrites the previous one.
public struct CompactWriter: ~Copyable {
    var block = RecordBlock(capacity: 512)

    package init() {}

    /// The last record. Valid until the next call of `write`.
    package var view: ByteView { block.view }

    /// Writes a record whose event is `payload`, retrying with a larger block until it fits.
    mutating func write<Payload: EventPayload>(_ payload: inout Payload, of record: TraceRecord) {
        while true {
            var cursor = CompactCursor(block.cursor)
            cursor.begin(record.sequence, Payload.kind.number, causes: record.causes, message: record.message)
            payload.encode(into: &cursor)
            if block.keep(cursor.fields) { return }
        }
    }

    /// Writes a record without its time, which this format does not contain. The causes must be earlier events.
    package mutating func write(_ record: TraceRecord) {
        record.event.row.write(record, &self)
    }
}

// MARK: - Reading

/// Reads fields from a compact record. After an error, all further fields get default values.
package struct CompactReader {
    private let record: ByteView
    private var position = 0
    /// The first error.
    private(set) var error: ByteError?

    init(_ record: ByteView) { self.record = record }

    /// Records an error and stops reading.
    @inline(never)
    private mutating func fail() {
        if error == nil { error = ByteError(.truncated, at: position) }
        position = record.count
    }

    private var remaining: Int { record.count - position }

    /// Reads a length-prefixed unsigned number.
    @inline(__always)
    mutating func number() -> UInt64 {
        if let number = record.number(at: &position) { return number }
        fail()
        return 0
    }

    /// Reads a signed number. The lowest bit holds the sign, and the other bits are inverted if it's negative.
    @inline(__always)
    mutating func zigzag() -> Int64 {
        let bits = number()
        return Int64(bitPattern: bits >> 1) ^ -Int64(bitPattern: bits & 1)
    }

    /// Reads an eight-byte little-endian number.
    @inline(__always)
    mutating func fixed() -> UInt64 {
        guard remaining >= 8 else {
            fail()
            return 0
        }
        position += 8
        return record.littleEndian(at: position - 8)
    }

    /// The next length and that many bytes, as a view into the record.
    mutating func byteString() -> ByteView {
        let length = count()
        position += length
        return record[(position - length)..<position]
    }

    @inline(__always)
    mutating func byte() -> UInt8 {
        guard remaining > 0 else {
            fail()
            return 0
        }
        position += 1
        return record[position - 1]
    }

    /// The number of elements that follow. Each takes at least one byte, so a larger number than the remaining bytes is
    /// an error (Trace-K1).
    mutating func count() -> Int {
        let count = number()
        guard count <= UInt64(remaining) else {
            fail()
            return 0
        }
        return Int(count)
    }

    /// The fixed part at the start of each record.
    @inline(__always)
    mutating func header() -> CompactHeader {
        CompactHeader(sequence: EventSequence(rawValue: number()), number: byte(), shape: byte())
    }

    /// The number of causes that follow.
    @inline(__always)
    mutating func causes(_ shape: UInt8) -> Int {
        Int(shape >> 1) == CompactHeader.manyCauses ? count() : Int(shape >> 1)
    }

    /// Reads a cause, which is stored as its distance back from `sequence`.
    @inline(__always)
    mutating func cause(of sequence: EventSequence) -> EventSequence {
        EventSequence(rawValue: sequence.rawValue &- number())
    }

    /// The message that follows the causes, if any.
    @inline(__always)
    mutating func message(_ shape: UInt8) -> MessageName? {
        shape & 1 == 1 ? MessageName(ConnectionID(rawValue: fixed()), number()) : nil
    }

    /// Call this after the last field. Throws if there was an error or if bytes remain.
    func finish() throws(TraceError) {
        if let error { throw .corrupt(error) }
        if remaining > 0 { throw .corrupt(ByteError(.truncated, at: position)) }
    }
}

/// The fixed part at the start of each record. `shape` states which optional parts follow before the fields.
struct CompactHeader {
    /// The largest cause count that fits in `shape`. It means that the real count follows the header.
    static var manyCauses: Int { 127 }

    var sequence: EventSequence
    /// Identifies the kind of event.
    var number: UInt8
    var shape: UInt8
}

extension CompactReader: FieldVisiting {
    package mutating func unsigned(_ name: StaticString?, _ value: inout UInt64) { value = number() }
    package mutating func signed(_ name: StaticString?, _ value: inout Int64) {
        value = zigzag()
    }
    package mutating func identifier(_ name: StaticString?, _ value: inout UInt64) {
        value = fixed()
    }
    package mutating func bool(_ name: StaticString?, _ value: inout Bool) { value = byte() != 0 }
    package mutating func data(_ name: StaticString?, _ value: inout TraceBytes) {
        value = TraceBytes(byteString())
    }
    package mutating func text(_ name: StaticString?, _ value: inout String) {
        value = byteString().lossyText
    }
    package mutating func word<Word: TraceWord>(_ name: StaticString?, _ value: inout Word) {
        guard let word = Word(rawValue: byte()) else { return fail() }
        value = word
    }
    package mutating func list<Element>(
        _ name: StaticString?, _ values: inout [Element], blank: Element, _ element: (inout Element, inout Self) -> Void
    ) {
        values = Array(repeating: blank, count: count())
        for offset in values.indices { element(&values[offset], &self) }
    }
    package mutating func group(_ name: StaticString?, _ body: (inout Self) -> Void) { body(&self) }
}

extension TraceRecord {
    /// Reads a compact record that was written by this process, and therefore cannot be corrupt.
    package init(emitted record: ByteView, from origin: TraceOrigin, at time: TraceTime? = nil) {
        do {
            self = try TraceRecord(compact: record, from: origin, at: time)
        } catch {
            preconditionFailure("a record that we wrote cannot be read: \(error)")
        }
    }

    package init(compact record: ByteView, from origin: TraceOrigin, at time: TraceTime? = nil) throws(TraceError) {
        var reader = CompactReader(record)
        let header = reader.header()
        let causes = (0..<reader.causes(header.shape)).map { _ in reader.cause(of: header.sequence) }
        let message = reader.message(header.shape)
        if let error = reader.error { throw .corrupt(error) }
        guard let row = Event.table.row(header.number) else { throw .unknownNumber(UInt64(header.number)) }
        let event = row.decode(&reader)
        try reader.finish()
        self.init(
            member: origin.member, epoch: origin.epoch, sequence: header.sequence, causes: causes, message: message,
            time: time, event: event)
    }
}
