// CompactReader.swift: decoding a compact record.
//
// We read the parts of a record in the order in which they were written (CompactRecord.swift):
//
//     sequence, kind, shape     causes                         message         the event's fields
//     `readHeader`              `readCauseCount`, `readCause`  `readMessage`   the visitor methods
//
// A read never throws. If the record is corrupt, the reader remembers the error and skips to the end, so all further
// reads return zero or an empty value. The caller can then check for an error once, instead of after every field.
//
// RULES    Trace-K1  a reader never traps and never allocates more memory than the size of the record justifies: it
//              checks every count against the remaining bytes, and stores the first error.
// READ NEXT  TraceError.swift

package import Bytes

extension TraceRecord {
    /// Decodes a compact record. It doesn't say who emitted the event or when, so the caller supplies both.
    package init(compact record: ByteView, from origin: TraceOrigin, at time: TraceTime? = nil) throws(TraceError) {
        // Every kind of event starts the same way. The shape tells us which of the optional parts are present.
        var reader = CompactReader(record)
        let header = reader.readHeader()
        let causeCount = reader.readCauseCount(header.shape)
        let causes = (0..<causeCount).map { _ in reader.readCause(of: header.sequence) }
        let message = reader.readMessage(header.shape)
        if let error = reader.error { throw .corrupt(error) }

        // The kind determines the fields. Its row creates a blank event and has the reader fill in each of them.
        guard let row = Event.table.row(header.kind) else { throw .unknownKind(UInt64(header.kind)) }
        let event = row.decode(&reader)
        try reader.finish()

        self.init(
            member: origin.member, epoch: origin.epoch, sequence: header.sequence, causes: causes, message: message,
            time: time, event: event)
    }

    /// Reads a compact record that was written by this process, and therefore cannot be corrupt.
    package init(emitted record: ByteView, from origin: TraceOrigin, at time: TraceTime? = nil) {
        do {
            self = try TraceRecord(compact: record, from: origin, at: time)
        } catch {
            preconditionFailure("a record that we wrote cannot be read: \(error)")
        }
    }
}

/// The parts that every record starts with.
struct CompactHeader {
    var sequence: EventSequence
    /// The event's `EventKind.number`.
    var kind: UInt8
    var shape: CompactShape
}

/// A position in a compact record. Each read moves it forward.
package struct CompactReader {
    private let record: ByteView
    private var position = 0
    /// The first error. It gives the position, but calls every kind of corruption `.truncated`.
    private(set) var error: ByteError?

    init(_ record: ByteView) { self.record = record }

    private var remaining: Int { record.count - position }

    /// Call this after the last field. Throws if there was an error or if bytes remain.
    func finish() throws(TraceError) {
        if let error { throw .corrupt(error) }
        if remaining > 0 { throw .corrupt(ByteError(.truncated, at: position)) }
    }

    /// Records an error and stops reading.
    @inline(never)
    private mutating func fail() {
        if error == nil { error = ByteError(.truncated, at: position) }
        position = record.count
    }

    // MARK: - Everything before the fields

    @inline(__always)
    mutating func readHeader() -> CompactHeader {
        let sequence = EventSequence(rawValue: readNumber())
        let kind = readByte()
        let shape = CompactShape(byte: readByte())
        return CompactHeader(sequence: sequence, kind: kind, shape: shape)
    }

    /// Returns how many causes follow. This only consumes bytes if the count didn't fit in the shape.
    @inline(__always)
    mutating func readCauseCount(_ shape: CompactShape) -> Int {
        shape.hasSeparateCount ? readCount() : shape.causeCount
    }

    /// Reads a cause, which is stored as its distance back from `sequence`.
    @inline(__always)
    mutating func readCause(of sequence: EventSequence) -> EventSequence {
        EventSequence(rawValue: sequence.rawValue &- readNumber())
    }

    /// Reads the message that follows the causes, if there is one.
    @inline(__always)
    mutating func readMessage(_ shape: CompactShape) -> MessageName? {
        guard shape.hasMessage else { return nil }
        let connection = ConnectionID(rawValue: readFixed())
        let ordinal = readNumber()
        return MessageName(connection, ordinal)
    }

    // MARK: - Single values

    @inline(__always)
    mutating func readByte() -> UInt8 {
        guard remaining > 0 else {
            fail()
            return 0
        }
        position += 1
        return record[position - 1]
    }

    /// Reads an eight-byte little-endian integer.
    @inline(__always)
    mutating func readFixed() -> UInt64 {
        guard remaining >= 8 else {
            fail()
            return 0
        }
        position += 8
        return record.littleEndian(at: position - 8)
    }

    /// Reads a number: a length byte, followed by that many bytes of an unsigned integer.
    @inline(__always)
    mutating func readNumber() -> UInt64 {
        if let number = record.number(at: &position) { return number }
        fail()
        return 0
    }

    /// Reads a signed integer. The lowest bit holds the sign, and the other bits are inverted if it's negative.
    @inline(__always)
    mutating func readZigzag() -> Int64 {
        let bits = readNumber()
        let allOnesIfNegative = -Int64(bitPattern: bits & 1)
        return Int64(bitPattern: bits >> 1) ^ allOnesIfNegative
    }

    /// Reads how many elements follow. Each takes at least one byte, so a count that exceeds the remaining bytes is an
    /// error (Trace-K1).
    mutating func readCount() -> Int {
        let count = readNumber()
        guard count <= UInt64(remaining) else {
            fail()
            return 0
        }
        return Int(count)
    }

    /// Reads a length and that many bytes, and returns them as a view into the record.
    mutating func readByteString() -> ByteView {
        let length = readCount()
        position += length
        return record[(position - length)..<position]
    }
}

// MARK: - The fields

// An event passes each of its fields to one of these methods, which assigns the next value in the record to it. They
// mirror the methods of `CompactCursor`.
extension CompactReader: FieldVisiting {
    package mutating func unsigned(_ name: StaticString?, _ value: inout UInt64) { value = readNumber() }

    package mutating func signed(_ name: StaticString?, _ value: inout Int64) { value = readZigzag() }

    package mutating func identifier(_ name: StaticString?, _ value: inout UInt64) { value = readFixed() }

    package mutating func bool(_ name: StaticString?, _ value: inout Bool) { value = readByte() != 0 }

    package mutating func data(_ name: StaticString?, _ value: inout TraceBytes) {
        value = TraceBytes(readByteString())
    }

    package mutating func text(_ name: StaticString?, _ value: inout String) {
        value = readByteString().lossyText
    }

    package mutating func word<Word: TraceWord>(_ name: StaticString?, _ value: inout Word) {
        guard let word = Word(rawValue: readByte()) else { return fail() }
        value = word
    }

    package mutating func list<Element>(
        _ name: StaticString?, _ values: inout [Element], blank: Element, _ element: (inout Element, inout Self) -> Void
    ) {
        values = Array(repeating: blank, count: readCount())
        for offset in values.indices { element(&values[offset], &self) }
    }

    package mutating func group(_ name: StaticString?, _ body: (inout Self) -> Void) { body(&self) }
}
