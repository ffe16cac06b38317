// StrictWriter.swift: a simple second writer for trace lines.
//
// LineTranscoder writes JSON with specialized code, for speed. This writer uses the general JSONWriter, which checks
// brackets and escapes all strings. The tests require both to write the same bytes.

import Bytes
import Identifiers
import JSON
import Trace

extension JSONWriter {
    /// Writes a record as a line that ends with a newline.
    mutating func traceLine(_ record: TraceRecord) {
        beginObject()
        envelope(
            TraceOrigin(member: record.member, epoch: record.epoch), record.sequence, record.causes, record.message,
            record.time)
        key("event")
        var payload = record.event.payload
        string(literal: type(of: payload).kind.name)
        payload.fields(&self)
        endObject()
        buffer.append(UInt8(ascii: "\n"))
    }

    /// Writes the fields that are common to all kinds of event.
    private mutating func envelope(
        _ origin: TraceOrigin, _ sequence: EventSequence, _ causes: [EventSequence], _ message: MessageName?,
        _ time: TraceTime?
    ) {
        if let time {
            key("wall")
            string(wallClockText(time.wall))
            key("mono")
            number(time.monotonic)
        }
        key("member")
        string(String(origin.member.rawValue, radix: 16))
        key("epoch")
        number(origin.epoch.rawValue)
        key("seq")
        number(sequence.rawValue)
        if !causes.isEmpty {
            key("causes")
            array { json in for cause in causes { json.number(cause.rawValue) } }
        }
        if let message {
            key("conn")
            string(String(message.connection.rawValue, radix: 16))
            key("ord")
            number(message.ordinal)
        }
    }

    /// Writes a field's key. List elements have no name, so they don't get one.
    private mutating func name(_ name: StaticString?) {
        if let name { key(name) }
    }
}

extension JSONWriter: FieldVisiting {
    mutating func unsigned(_ name: StaticString?, _ value: inout UInt64) {
        self.name(name)
        number(value)
    }
    mutating func signed(_ name: StaticString?, _ value: inout Int64) {
        self.name(name)
        number(value)
    }
    mutating func identifier(_ name: StaticString?, _ value: inout UInt64) {
        self.name(name)
        string(String(value, radix: 16))
    }
    mutating func bool(_ name: StaticString?, _ value: inout Bool) {
        self.name(name)
        bool(value)
    }
    mutating func data(_ name: StaticString?, _ value: inout TraceBytes) {
        self.name(name)
        string(escape(value.slice))
    }
    mutating func text(_ name: StaticString?, _ value: inout String) {
        self.name(name)
        string(value)
    }
    mutating func word<Word: TraceWord>(_ name: StaticString?, _ value: inout Word) {
        self.name(name)
        string(literal: Word.names[Int(value.rawValue)])
    }
    mutating func list<Element>(
        _ name: StaticString?, _ values: inout [Element], blank: Element, _ element: (inout Element, inout Self) -> Void
    ) {
        self.name(name)
        beginArray()
        for index in values.indices { element(&values[index], &self) }
        endArray()
    }
    mutating func group(_ name: StaticString?, _ body: (inout Self) -> Void) {
        self.name(name)
        beginObject()
        body(&self)
        endObject()
    }
}

/// Keeps printable ASCII, doubles backslashes, and writes all other bytes as `\xNN`.
private func escape(_ bytes: ByteSlice) -> String {
    var text: [UInt8] = []
    text.reserveCapacity(bytes.count)
    let digits = Array("0123456789abcdef".utf8)
    for index in 0..<bytes.count {
        switch bytes[index] {
        case UInt8(ascii: "\\"): text += [UInt8(ascii: "\\"), UInt8(ascii: "\\")]
        case 0x20..<0x7F: text.append(bytes[index])
        case let byte: text += [UInt8(ascii: "\\"), UInt8(ascii: "x"), digits[Int(byte >> 4)], digits[Int(byte & 15)]]
        }
    }
    return String(decoding: text, as: UTF8.self)
}
