// TraceLine.swift: reads one event from a line of JSON.
//
// Trace files, the visualizer and tools such as jq use this format. The envelope and the event's own fields are in the
// same JSON object, so that a query stays short: `jq 'select(.event == "vote-decided") | .term'`.
//
//     {"wall":"2026-11-20T10:14:16.000000250Z","mono":812,"member":"8e9e05c52164694d","epoch":3,"seq":17,
//      "causes":[15],"conn":"5c1f0a8b7d3e2f10","ord":4,
//      "event":"vote-decided","candidate":"fd422379fda50e48","term":5,"vote":"0","granted":false,"pre":false,
//      "last_index":12,"last_term":4}
//
// `wall` and `mono` are missing if there is no clock, `causes` if the event has no cause, and `conn` and `ord` if it
// neither sends nor receives a message. All other fields are always present. In keys and values, bytes other than
// printable ASCII are written as `\xNN` and a backslash is doubled, so that arbitrary bytes can be restored.
//
// RULES    Trace-L1  a line is one JSON object and a newline; `event` comes before the event's fields.
//          Trace-L2  a reader accepts the fields in any order and ignores unknown ones.
//          Trace-L3  reading a line gives exactly the record that was written.
//
// LineTranscoder.swift writes these lines. Tutorials/reference/trace-format.md describes the format for users.
//
// READ NEXT  TraceLines.swift
// SHOWN BY  TraceRoundTripTests

package import Bytes
import Identifiers
package import JSON

/// The names of the envelope's fields. No field of an event may use one of them.
package let envelopeNames = ["wall", "mono", "member", "epoch", "seq", "causes", "conn", "ord", "event"]

extension TraceRecord {
    package init(line: ByteView) throws(TraceLineError) {
        let object: JSONValue
        do {
            object = try JSONValue(parsing: line)
        } catch {
            throw .notJSON(error)
        }
        do {
            self = try TraceRecord(object: object)
        } catch {
            throw .notARecord(error)
        }
    }

    private init(object: JSONValue) throws(TraceError) {
        var reader = LineReader(object)
        var member: UInt64 = 0
        var epoch: UInt64 = 0
        var sequence: UInt64 = 0
        var name = ""
        reader.identifier("member", &member)
        reader.unsigned("epoch", &epoch)
        reader.unsigned("seq", &sequence)
        reader.text("event", &name)

        // The rest of the envelope is optional: causes, message and time.
        var causes: [EventSequence] = []
        if object["causes"] != nil {
            reader.list("causes", &causes, blank: .none) { cause, reader in reader.unsigned(nil, &cause.rawValue) }
        }
        var message: MessageName?
        if object["conn"] != nil {
            var connection: UInt64 = 0
            var ordinal: UInt64 = 0
            reader.identifier("conn", &connection)
            reader.unsigned("ord", &ordinal)
            message = MessageName(ConnectionID(rawValue: connection), ordinal)
        }
        var time: TraceTime?
        if object["mono"] != nil {
            var monotonic: UInt64 = 0
            var wall = ""
            reader.unsigned("mono", &monotonic)
            reader.text("wall", &wall)
            guard let nanoseconds = wallClock(parsing: wall) else { throw .badField("wall") }
            time = TraceTime(monotonic: monotonic, wall: nanoseconds)
        }
        try reader.finish()

        // The event's name determines which other fields to read.
        let row = Event.table.row(named: name)
        guard let row else { throw .unknownEvent(name) }
        let event = row.read(&reader)
        try reader.finish()
        self.init(
            member: MemberID(rawValue: member), epoch: BootEpoch(rawValue: epoch),
            sequence: EventSequence(rawValue: sequence), causes: causes,
            message: message, time: time, event: event)
    }
}

package enum TraceLineError: Error, Hashable, Sendable, CustomStringConvertible {
    /// The line is not valid JSON. This happens if the file was truncated in the middle of a line.
    case notJSON(JSONError)
    /// The line is JSON, but not an event that this program knows.
    case notARecord(TraceError)

    package var description: String {
        switch self {
        case .notJSON(let error): "\(error)"
        case .notARecord(let error): "\(error)"
        }
    }
}

/// Reads fields from a JSON object. After an error, all further fields keep their default values.
package struct LineReader {
    private var object: JSONValue
    /// The current element while a list is read.
    private var element: JSONValue?
    private var badField: String?

    package init(_ object: JSONValue) { self.object = object }

    /// Traces from earlier versions lack these fields, which then keep their default.
    private static let newerFields = [
        "keys_only", "delay", "symptom_threshold", "start", "bumped_from", "values", "inode", "tick_milliseconds",
        "modified",
    ]

    /// Finds the value of a field and converts it. Returns nil and records an error if it is missing or `convert`
    /// fails.
    private mutating func readField<Value>(_ name: StaticString?, _ convert: (JSONValue) -> Value?) -> Value? {
        guard badField == nil else { return nil }
        let json = if let name { object[literal: name] } else { element }
        if json == nil, let name, Self.newerFields.contains("\(name)") { return nil }
        guard let json, let value = convert(json) else {
            badField = if let name { "\(name)" } else { "element of a list" }
            return nil
        }
        return value
    }

    /// Call this after the last field. Throws if one of them could not be read.
    package func finish() throws(TraceError) {
        if let badField { throw .badField(badField) }
    }
}

extension LineReader: FieldVisiting {
    package mutating func unsigned(_ name: StaticString?, _ value: inout UInt64) {
        value = readField(name) { $0.unsigned } ?? value
    }
    package mutating func signed(_ name: StaticString?, _ value: inout Int64) {
        value = readField(name) { $0.signed } ?? value
    }
    package mutating func identifier(_ name: StaticString?, _ value: inout UInt64) {
        value = readField(name) { $0.hexadecimal } ?? value
    }
    package mutating func bool(_ name: StaticString?, _ value: inout Bool) {
        value = readField(name) { $0.bool } ?? value
    }
    package mutating func data(_ name: StaticString?, _ value: inout TraceBytes) {
        value = readField(name) { $0.string.flatMap(unescape).map { TraceBytes($0) } } ?? value
    }
    package mutating func text(_ name: StaticString?, _ value: inout String) {
        value = readField(name) { $0.string } ?? value
    }
    package mutating func word<Word: TraceWord>(_ name: StaticString?, _ value: inout Word) {
        let word: Word? = readField(name) { json in
            let text = ByteSlice(utf8: json.string ?? "")
            return withExtendedLifetime(text) { Word(spelled: text.view) }
        }
        value = word ?? value
    }
    package mutating func list<Element>(
        _ name: StaticString?, _ values: inout [Element], blank: Element, _ element: (inout Element, inout Self) -> Void
    ) {
        guard let elements = readField(name, { $0.elements }) else { return }
        values = Array(repeating: blank, count: elements.count)
        let outer = self.element
        for position in values.indices {
            self.element = elements[position]
            element(&values[position], &self)
        }
        self.element = outer
    }
    package mutating func group(_ name: StaticString?, _ body: (inout Self) -> Void) {
        guard let inner = readField(name, { $0.members == nil ? nil : $0 }) else { return }

        // Descend into the nested object while `body` reads its fields.
        let outer = object
        object = inner
        body(&self)
        object = outer
    }
}
