// EventTable.swift: finds the code that reads an event, given its number or name.
//
// Code that emits an event knows the event's type. A reader does not: it has only a number (in a compact record) or a
// name (in JSON). The table has one row per kind of event. Each row contains closures that know the type, and is
// created from the type alone: `EventRow(Gap.self)`.
//
// READ NEXT  CompactRecord.swift

import Bytes

/// A payload that has a case in the enum `Event`.
package protocol EventCase: EventPayload {
    var asEvent: Event { get }
    /// Nil if the event is of another kind.
    static func payload(of event: Event) -> Self?
}

/// What readers know about one kind of event. It is a class because copying the closures for every line would cost more
/// than reading the line.
package final class EventRow: Sendable {
    package let kind: EventKind
    /// Its name as it appears in a line: `,"event":"vote-decided"`.
    let jsonField: ByteSlice
    /// Reads the fields of a compact record.
    let decode: @Sendable (inout CompactReader) -> Event
    /// Writes the fields of a compact record as JSON, without creating an event.
    let transcode: @Sendable (inout LineTranscoder) -> Void
    /// Reads the fields of any JSON object.
    let read: @Sendable (inout LineReader) -> Event
    /// Writes an event of this kind as a compact record.
    let write: @Sendable (TraceRecord, inout CompactWriter) -> Void
    /// Emits an event of this kind again.
    let emit: @Sendable (Event, Tracer) -> Void
    /// An event of this kind with default values.
    package let blankEvent: Event

    init<Payload: EventCase>(_: Payload.Type) {
        kind = Payload.kind
        jsonField = ByteSlice(utf8: ",\"event\":\"\(Payload.kind.name)\"")
        decode = { reader in
            var payload = Payload()
            payload.fields(&reader)
            return payload.asEvent
        }
        transcode = { transcoder in
            var blank = Payload()
            blank.fields(&transcoder)
        }
        read = { reader in
            var payload = Payload()
            payload.fields(&reader)
            return payload.asEvent
        }
        write = { record, writer in
            if var payload = Payload.payload(of: record.event) { writer.write(&payload, of: record) }
        }
        emit = { event, tracer in
            if let payload = Payload.payload(of: event) { tracer.emit(payload) }
        }
        blankEvent = Payload().asEvent
    }
}

// Embedded Swift, which runs in the browser, doesn't support these existential types.
@_unavailableInEmbedded
extension EventRow {
    /// A payload of this kind with default values.
    package var blank: any EventPayload { blankEvent.payload }

    /// Creates an event from its payload. Returns nil if the payload is of another kind.
    package func event(_ payload: any EventPayload) -> Event? {
        type(of: payload).kind.number == kind.number ? (payload as? any EventCase)?.asEvent : nil
    }
}

extension Event {
    var row: EventRow { Self.table.row(kind.number)! }
}

/// Every kind of event, indexed by number and by name.
package struct EventTable: Sendable {
    package let rows: [EventRow]
    private let byNumber: [EventRow?]
    private let byName: [String: EventRow]

    init(_ rows: [EventRow]) {
        self.rows = rows
        var byNumber = [EventRow?](repeating: nil, count: 256)
        for row in rows { byNumber[Int(row.kind.number)] = row }
        self.byNumber = byNumber
        byName = Dictionary(uniqueKeysWithValues: rows.map { ("\($0.kind.name)", $0) })
    }

    func row(_ number: UInt8) -> EventRow? { byNumber[Int(number)] }
    func row(named name: String) -> EventRow? { byName[name] }
}
