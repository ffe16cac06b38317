// LineTranscoder.swift: converts compact records to lines of JSON in one pass.
//
// A busy member emits a million events per second, and each becomes a line of about 250 bytes. The thread that writes
// trace files therefore does not use the general JSONWriter, but this specialized code. TraceLine.swift describes the
// format of the lines.
//
//     record    01 11          14         02           01 02            ...
//               sequence 17    kind 20    one cause    17 - 2 = 15      the fields (CompactRecord.swift)
//
//     line      {"wall":"2026-11-20T10:14:16.123000250Z","mono":2487000812,"member":"8e9e05c52164694d","epoch":3, ...
//                                               ^~~~~~              ^~~~~~
//               only these digits change between the events of one millisecond
//
// The transcoder is a visitor (Fields.swift). It visits the fields of an event with default values. For each field it
// reads the next value from the compact record and writes the name and the value. The event itself is never decoded.
//
// The output is valid JSON, because field names are literals that need no escaping, and `group` and `list` write
// brackets in pairs. A test compares the output with that of JSONWriter, byte for byte, with random values for every
// kind of event.
//
// COST     measured by `bench: the cost of an event for the member and for the trace thread` in TraceFilesTests.
// READ NEXT  TraceLine.swift
// SHOWN BY  TraceRoundTripTests

package import Bytes
import Identifiers
import JSON

/// Writes records as lines of JSON.
///
/// Most of the time would be spent on digits, keys, field names and lists of causes. The beginning of a line is
/// therefore reused for a millisecond, keys are checked eight bytes at a time, and causes are written as they are read.
package struct LineTranscoder: ~Copyable {
    /// The lines written so far. The caller may take them and empty the buffer between two records.
    package var buffer: ByteBuffer
    private var reader = CompactReader(ByteView())
    /// Whether the next name or element needs a comma before it.
    private var needsComma = true
    private var origin: TraceOrigin
    private var prefix: LinePrefix

    package init(_ origin: TraceOrigin, into buffer: consuming ByteBuffer = ByteBuffer(capacity: 1 << 16)) {
        self.buffer = buffer
        self.origin = origin
        prefix = LinePrefix(origin)
    }

    package static func lines(_ records: some Sequence<TraceRecord>) -> ByteBuffer {
        var lines = LineTranscoder(TraceOrigin(member: .none, epoch: BootEpoch(rawValue: 0)))
        for record in records { lines.line(record) }
        return lines.buffer
    }

    /// Writes a record as a line that ends with a newline. Its causes must be earlier events.
    package mutating func line(_ record: TraceRecord) {
        let recordOrigin = TraceOrigin(member: record.member, epoch: record.epoch)
        if recordOrigin != origin {
            origin = recordOrigin
            prefix = LinePrefix(recordOrigin)
        }
        var compact = CompactWriter()
        compact.write(record)
        do {
            try line(compact.view, at: record.time)
        } catch {
            preconditionFailure("a record that we wrote cannot be read: \(error)")
        }
    }

    /// Writes a compact record as a line that ends with a newline, and returns its sequence number. If the record is
    /// corrupt, nothing is written.
    @discardableResult
    package mutating func line(_ record: ByteView, at time: TraceTime?) throws(TraceError) -> EventSequence {
        let start = buffer.count
        reader = CompactReader(record)
        let header = reader.readHeader()
        guard let row = Event.table.row(header.kind) else {
            throw reader.error.map(TraceError.corrupt) ?? .unknownKind(UInt64(header.kind))
        }

        // Write the envelope: time, identity, causes and message.
        let estimatedOverheadBytes = 400  // For the envelope and the field names.
        buffer.reserve(record.count + estimatedOverheadBytes)
        begin(time)
        buffer.append(decimal: header.sequence.rawValue)
        let causes = reader.readCauseCount(header.shape)
        if causes > 0 { append(causes: causes, of: header.sequence) }
        if let message = reader.readMessage(header.shape) { append(message) }

        // Write the event's name and fields. The row calls our visitor methods below, once per field.
        buffer.append(row.jsonField.view)
        needsComma = true
        row.transcode(&self)
        // `}` and a newline.
        buffer.append(littleEndian: 0x0A7D as UInt16)
        do {
            try reader.finish()
        } catch {
            buffer.truncate(to: start)
            throw error
        }
        return header.sequence
    }

    private mutating func append(causes: Int, of sequence: EventSequence) {
        buffer.append(literal: ",\"causes\":[")
        buffer.append(decimal: reader.readCause(of: sequence).rawValue)
        for _ in 1..<causes {
            buffer.append(UInt8(ascii: ","))
            buffer.append(decimal: reader.readCause(of: sequence).rawValue)
        }
        buffer.append(UInt8(ascii: "]"))
    }

    @inline(never)
    private mutating func append(_ message: MessageName) {
        buffer.append(literal: ",\"conn\":\"")
        buffer.append(hex: message.connection.rawValue)
        buffer.append(literal: "\",\"ord\":")
        buffer.append(decimal: message.ordinal)
    }

    /// Writes the start of a line, up to its sequence number.
    private mutating func begin(_ time: TraceTime?) {
        guard let time else {
            buffer.append(UInt8(ascii: "{"))
            buffer.append(prefix.identity.view)
            return
        }

        // Split each clock into whole milliseconds and the remaining nanoseconds.
        var (wall, wallNanoseconds) = time.wall.quotientAndRemainder(dividingBy: nanosecondsPerMillisecond)
        if wallNanoseconds < 0 {
            wall -= 1
            wallNanoseconds += nanosecondsPerMillisecond
        }
        let (monotonic, monotonicNanoseconds) = time.monotonic.quotientAndRemainder(
            dividingBy: UInt64(nanosecondsPerMillisecond))

        // Reuse the cached prefix within a millisecond, and patch the last six digits of each clock.
        if wall != prefix.wall || monotonic != prefix.monotonic || monotonic == 0 {
            prefix.rebuild(time, wall, monotonic)
        }
        let start = buffer.count
        buffer.append(prefix.text.view)
        buffer.overwrite(
            sixDigits: UInt32(truncatingIfNeeded: wallNanoseconds), at: start + LinePrefix.wallDigitsOffset)
        if monotonic > 0 {
            buffer.overwrite(
                sixDigits: UInt32(truncatingIfNeeded: monotonicNanoseconds), at: start + prefix.monotonicDigitsOffset)
        }
    }

    /// Writes the comma and the name before a value.
    private mutating func begin(_ name: StaticString?) {
        if let name {
            buffer.append(jsonKey: name, comma: needsComma)
        } else if needsComma {
            buffer.append(UInt8(ascii: ","))
        }
        needsComma = true
    }
}

/// The text with which all lines of one millisecond begin.
private struct LinePrefix {
    /// `"member":"8e9e05c52164694d","epoch":3,"seq":`
    let identity: ByteSlice
    /// The millisecond for which `text` is valid, according to both clocks.
    var wall = Int64.min
    var monotonic = UInt64.max
    /// `{"wall":"2026-11-20T10:14:16.123______Z","mono":2487______,"member":"8e9e05c52164694d","epoch":3,"seq":`
    var text = ByteSlice()
    /// The positions in `text` of the last six digits of each clock. For the wall clock it is constant, because all
    /// dates have the same length.
    static let wallDigitsOffset = 32
    var monotonicDigitsOffset = 0

    init(_ origin: TraceOrigin) {
        identity = ByteSlice(utf8: #""member":"\#(origin.member)","epoch":\#(origin.epoch.rawValue),"seq":"#)
    }

    /// Formats the prefix for a new millisecond. `wall` and `monotonic` are the two clocks in whole milliseconds.
    @inline(never)
    mutating func rebuild(_ time: TraceTime, _ wall: Int64, _ monotonic: UInt64) {
        self.wall = wall
        self.monotonic = monotonic
        let date = wallClockText(time.wall)
        var line = ByteBuffer(capacity: 128)
        line.append(literal: "{\"wall\":\"")
        line.append(date)
        line.append(literal: "\",\"mono\":")
        line.append(decimal: monotonic > 0 ? monotonic : time.monotonic)
        monotonicDigitsOffset = line.count
        // A monotonic clock below 1 ms, which only tests have, is written without leading zeros. Such a text is not
        // reused.
        if monotonic > 0 { line.append(literal: "______") }
        line.append(UInt8(ascii: ","))
        line.append(identity)
        text = line.slice()
    }
}

private let nanosecondsPerMillisecond: Int64 = 1_000_000

/// The hexadecimal digit for the low four bits.
func hexDigit(_ value: UInt8) -> UInt8 {
    let digit = value & 15
    return digit < 10 ? UInt8(ascii: "0") + digit : UInt8(ascii: "a") + digit - 10
}

extension LineTranscoder: FieldVisiting {
    package mutating func unsigned(_ name: StaticString?, _ value: inout UInt64) {
        begin(name)
        appendUnsigned()
    }
    package mutating func signed(_ name: StaticString?, _ value: inout Int64) {
        begin(name)
        appendSigned()
    }
    package mutating func identifier(_ name: StaticString?, _ value: inout UInt64) {
        begin(name)
        appendIdentifier()
    }
    package mutating func bool(_ name: StaticString?, _ value: inout Bool) {
        begin(name)
        appendBool()
    }
    package mutating func data(_ name: StaticString?, _ value: inout TraceBytes) {
        begin(name)
        appendEscaped()
    }
    package mutating func text(_ name: StaticString?, _ value: inout String) {
        begin(name)
        appendText()
    }
    package mutating func word<Word: TraceWord>(_ name: StaticString?, _ value: inout Word) {
        begin(name)
        reader.word(nil, &value)
        appendQuoted(value.name)
    }
    package mutating func list<Element>(
        _ name: StaticString?, _ values: inout [Element], blank: Element, _ element: (inout Element, inout Self) -> Void
    ) {
        begin(name)
        buffer.append(UInt8(ascii: "["))
        needsComma = false
        for _ in 0..<reader.readCount() {
            var placeholder = blank
            element(&placeholder, &self)
        }
        buffer.append(UInt8(ascii: "]"))
        needsComma = true
    }
    package mutating func group(_ name: StaticString?, _ body: (inout Self) -> Void) {
        begin(name)
        buffer.append(UInt8(ascii: "{"))
        needsComma = false
        body(&self)
        buffer.append(UInt8(ascii: "}"))
        needsComma = true
    }
}

// These functions write a value without its name. They are not inlined: there are hundreds of fields, and so much code
// would not fit in the processor's instruction cache.
extension LineTranscoder {
    @inline(never)
    private mutating func appendUnsigned() { buffer.append(decimal: reader.readNumber()) }

    @inline(never)
    private mutating func appendSigned() {
        let number = reader.readZigzag()
        if number < 0 { buffer.append(UInt8(ascii: "-")) }
        buffer.append(decimal: number.magnitude)
    }

    @inline(never)
    private mutating func appendIdentifier() {
        buffer.append(UInt8(ascii: "\""))
        buffer.append(hex: reader.readFixed())
        buffer.append(UInt8(ascii: "\""))
    }

    @inline(never)
    private mutating func appendBool() {
        if reader.readByte() != 0 { buffer.append(literal: "true") } else { buffer.append(literal: "false") }
    }

    @inline(never)
    private mutating func appendQuoted(_ text: StaticString) {
        buffer.append(UInt8(ascii: "\""))
        buffer.append(literal: text)
        buffer.append(UInt8(ascii: "\""))
    }

    @inline(never)
    private mutating func appendText() {
        // Strings are rare and can contain anything, so the general JSONWriter escapes them.
        var text = JSONWriter()
        text.string(reader.readByteString().lossyText)
        let written = text.finish()
        buffer.append(written.view)
    }

    /// Writes the next byte string in quotes, using the escapes described in TextEncoding.swift.
    @inline(never)
    private mutating func appendEscaped() {
        buffer.append(UInt8(ascii: "\""))
        let bytes = reader.readByteString()
        buffer.reserve(bytes.count + 8)
        var position = 0
        // Most keys need no escaping, and eight such bytes can be copied at once.
        while bytes.count - position >= 8 {
            let word: UInt64 = bytes.littleEndian(at: position)
            if Self.isPlain(word) {
                buffer.append(littleEndian: word)
            } else {
                for byte in position..<(position + 8) { appendEscaped(bytes[byte]) }
            }
            position += 8
        }
        while position < bytes.count {
            appendEscaped(bytes[position])
            position += 1
        }
        buffer.append(UInt8(ascii: "\""))
    }

    /// Returns true only if all eight bytes are printable ASCII other than a quote or a backslash. It may return false
    /// for some bytes that are: a subtraction can borrow from the next byte and set its top bit. This only costs time.
    static func isPlain(_ bytes: UInt64) -> Bool {
        let ones: UInt64 = 0x0101_0101_0101_0101
        // Sets the top bit of each byte that is below a space, equal to a quote, a backslash or DEL (0x7F), or not
        // ASCII.
        let needsEscape =
            (bytes &- ones &* 0x20) | ((bytes ^ ones &* 0x22) &- ones) | ((bytes ^ ones &* 0x5C) &- ones)
            | ((bytes ^ ones &* 0x7F) &- ones) | bytes
        return needsEscape & (ones &* 0x80) == 0
    }

    private mutating func appendEscaped(_ byte: UInt8) {
        switch byte {
        case UInt8(ascii: "\""): buffer.append(literal: "\\\"")
        // Our escaping doubles the backslash, and JSON doubles each of the two again.
        case UInt8(ascii: "\\"): buffer.append(literal: "\\\\\\\\")
        case 0x20..<0x7F: buffer.append(byte)
        default:
            buffer.append(literal: "\\\\x")
            buffer.append(hexDigit(byte >> 4))
            buffer.append(hexDigit(byte))
        }
    }
}
