// Redaction.swift: replacing keys and values with numbers, so that a trace can be shown to others.
//
//     put /users/ann secret           put 2 1
//     put /users/bob secret     -->   put 3 1
//     get /users/ --prefix            get 1 … 4
//
// Keys and range ends are numbered in sorted order, with leading zeros so that the numbers sort the same way. A range
// read or a watch therefore covers the same keys as before. Values are numbered in order of appearance. So are hashes
// of the store, because a hash would let someone confirm a guess about its contents.
//
// This file doesn't list any event kinds. Keys and values are the only fields of type `TraceBytes`, and a visitor
// reaches every such field, so events that are added later get redacted too.
//
// A redacted trace still reveals times, sizes, the order of the keys, the members' names, and which values start with
// the same bytes.

import Bytes
import Trace

extension CausalHistory {
    /// Returns the same history with numbers in place of keys, values and hashes.
    package func redacted() -> CausalHistory {
        // A key's number depends on all the other keys, so the first pass only collects them.
        var redactor = Redactor()
        for event in order { _ = redactor.redact(record(at: Int(event))) }
        redactor.numberKeys()

        var loader = HistoryLoader()
        for event in order { loader.add(redactor.redact(record(at: Int(event)))) }
        return loader.finish()
    }
}

/// Visits an event's fields and replaces the sensitive ones. Equal inputs get equal replacements.
private struct Redactor: FieldVisiting {
    /// The replacement for each key seen so far. They're all empty until `numberKeys` is called.
    private var keyReplacements: [TraceBytes: TraceBytes] = [:]
    private var valueNumbers: [TraceBytes: Int] = [:]
    private var hashNumbers: [UInt64: UInt64] = [:]
    /// The event table's row for each kind, which can turn a modified payload back into an `Event`.
    private let rowsByKind = Dictionary(uniqueKeysWithValues: Event.table.rows.map { ($0.kind.number, $0) })

    /// Returns a copy of the record with its sensitive fields replaced, and remembers any new keys.
    mutating func redact(_ record: TraceRecord) -> TraceRecord {
        var payload = record.event.payload
        payload.fields(&self)

        let kind = type(of: payload).kind
        guard let event = rowsByKind[kind.number]?.event(payload) else {
            preconditionFailure("the table of events lacks \(kind.name)")
        }
        var redacted = record
        redacted.event = event
        return redacted
    }

    /// Numbers the collected keys from 1 in sorted order, padded to the same width.
    mutating func numberKeys() {
        let width = String(keyReplacements.count).count
        let sortedKeys = keyReplacements.keys.map(\.slice).sorted()
        for (position, key) in sortedKeys.enumerated() {
            let number = String(position + 1)
            let padding = String(repeating: "0", count: width - number.count)
            keyReplacements[TraceBytes(key)] = TraceBytes(stringLiteral: padding + number)
        }
    }

    // MARK: - Visiting fields

    /// Replaces a value, key or range end. `name` is the field's name in the trace schema.
    mutating func data(_ name: StaticString?, _ value: inout TraceBytes) {
        if value.isEmpty { return }
        if name?.description == "value" {
            let number = valueNumbers[value] ?? (valueNumbers.count + 1)
            valueNumbers[value] = number
            value = TraceBytes(stringLiteral: String(number))
            return
        }

        // A single zero byte isn't a secret. In a range, it means "from the first key" or "to the last key".
        if value == "\0" { return }
        if keyReplacements[value] == nil { keyReplacements[value] = TraceBytes() }
        value = keyReplacements[value]!
    }

    /// Replaces a hash, and leaves other identifiers alone.
    mutating func identifier(_ name: StaticString?, _ value: inout UInt64) {
        guard name?.description == "hash" else { return }
        let number = hashNumbers[value] ?? UInt64(hashNumbers.count + 1)
        hashNumbers[value] = number
        value = number
    }

    mutating func list<Element>(
        _ name: StaticString?, _ values: inout [Element], blank: Element, _ element: (inout Element, inout Self) -> Void
    ) {
        for position in values.indices { element(&values[position], &self) }
    }

    mutating func group(_ name: StaticString?, _ body: (inout Self) -> Void) { body(&self) }

    // The other field types stay as they are. Text fields only hold member names and reasons from fixed lists.
    func text(_ name: StaticString?, _ value: inout String) {}
    func unsigned(_ name: StaticString?, _ value: inout UInt64) {}
    func signed(_ name: StaticString?, _ value: inout Int64) {}
    func bool(_ name: StaticString?, _ value: inout Bool) {}
    func word<Word: TraceWord>(_ name: StaticString?, _ value: inout Word) {}
}
