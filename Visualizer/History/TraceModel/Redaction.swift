// Redaction.swift: replacing keys and values with numbers, so that a trace can be shown to others.
//
//     put /users/ann secret           put 2 1
//     put /users/bob secret     -->   put 3 1
//     get /users/ --prefix            get 1 … 4
//
// Keys and the ends of ranges are numbered in their sorted order, with leading zeros. A range or a watcher therefore
// contains the same keys as before. Values are numbered as they appear, and the hashes of the store too, because a hash
// would confirm a guess about its contents.
//
// No kind of event is named here. Keys and values are the only fields of the type `TraceBytes`, and a visitor reaches
// every such field, also those of events that are added later.
//
// WHAT REMAINS: times, sizes, the order of keys, which values begin alike, and the names of members.

import Bytes
import Trace

extension CausalHistory {
    /// The same history with numbers instead of keys and values.
    package func redacted() -> CausalHistory {
        var redactor = Redactor()
        for event in order { _ = redactor.visit(record(at: Int(event))) }
        redactor.numberKeys()
        var loader = HistoryLoader()
        for event in order { loader.add(redactor.visit(record(at: Int(event)))) }
        return loader.finish()
    }
}

/// Visits all events twice: first to collect the keys, then to replace them.
private struct Redactor: FieldVisiting {
    private var keys: [TraceBytes: TraceBytes] = [:]
    private var values: [TraceBytes: Int] = [:]
    private var hashes: [UInt64: UInt64] = [:]
    private let rows = Dictionary(uniqueKeysWithValues: Event.table.rows.map { ($0.kind.number, $0) })

    mutating func visit(_ record: TraceRecord) -> TraceRecord {
        var (record, payload) = (record, record.event.payload)
        payload.fields(&self)
        guard let event = rows[type(of: payload).kind.number]?.event(payload) else {
            preconditionFailure("the table of events lacks \(type(of: payload).kind.name)")
        }
        record.event = event
        return record
    }

    mutating func numberKeys() {
        let digits = String(keys.count).count
        for (position, key) in keys.keys.map(\.slice).sorted().enumerated() {
            let number = String(position + 1)
            keys[TraceBytes(key)] = TraceBytes(
                stringLiteral: String(repeating: "0", count: digits - number.count) + number)
        }
    }

    mutating func data(_ name: StaticString?, _ value: inout TraceBytes) {
        if value.isEmpty { return }
        if name?.description == "value" {
            let number = values[value] ?? values.count + 1
            values[value] = number
            value = TraceBytes(stringLiteral: String(number))
        } else if value != "\0" {
            // A single zero byte is not a secret: it stands for "from the first key" or "to the last key".
            if keys[value] == nil { keys[value] = TraceBytes() }
            value = keys[value]!
        }
    }

    mutating func identifier(_ name: StaticString?, _ value: inout UInt64) {
        guard name?.description == "hash" else { return }
        let number = hashes[value] ?? UInt64(hashes.count + 1)
        hashes[value] = number
        value = number
    }

    mutating func list<Element>(
        _ name: StaticString?, _ values: inout [Element], blank: Element, _ element: (inout Element, inout Self) -> Void
    ) {
        for position in values.indices { element(&values[position], &self) }
    }

    mutating func group(_ name: StaticString?, _ body: (inout Self) -> Void) { body(&self) }

    // Texts are names of members, and reasons from fixed lists.
    func text(_ name: StaticString?, _ value: inout String) {}
    func unsigned(_ name: StaticString?, _ value: inout UInt64) {}
    func signed(_ name: StaticString?, _ value: inout Int64) {}
    func bool(_ name: StaticString?, _ value: inout Bool) {}
    func word<Word: TraceWord>(_ name: StaticString?, _ value: inout Word) {}
}
