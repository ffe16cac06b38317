// EventRemoval.swift: finding out which events a diagram depends on.
//
// To test one kind of event, each event of that kind is replaced by a `timeout-drawn`, which these diagrams never draw.
// Sequence numbers, message names and the order of all other events stay the same. If the diagram changes, it
// depended on the content of the replaced events. Another test covers events that are missing completely, which are
// reported as a gap in the numbers.

import History
import Identifiers
import Trace

/// Traces without some of their events.
enum EventRemoval {
    /// The name of the event's kind.
    static func kind(_ record: TraceRecord) -> String { "\(type(of: record.event.payload).kind.name)" }

    /// A trace in which one kind of event is replaced.
    static func without(_ kind: String, _ records: [TraceRecord]) -> [TraceRecord] {
        records.map { record in
            guard self.kind(record) == kind else { return record }
            var record = record
            record.message = nil
            record.event = .timeoutDrawn(TimeoutDrawn(ticks: 1))
            return record
        }
    }
}
