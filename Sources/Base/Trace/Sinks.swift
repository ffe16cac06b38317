// Sinks.swift: three sinks that work without a thread, for tests, tools and the simulator.
//
// A server uses TraceFiles instead. It writes files on a separate thread and therefore has a module of its own.
//
// COST     these sinks decode each event on the thread that emits it, which would be too slow for a busy server.
// READ NEXT  TraceBuffer.swift

package import Bytes
import Identifiers

/// Keeps all records in memory.
package final class MemoryTraceSink: TraceSink {
    package private(set) var records: [TraceRecord] = []
    private let clock: (() -> TraceTime)?

    package init(clock: (() -> TraceTime)? = nil) { self.clock = clock }

    package func accept(_ record: ByteView, sequence: EventSequence, from origin: TraceOrigin) {
        records.append(TraceRecord(emitted: record, from: origin, at: clock?()))
    }

    package var events: [Event] { records.map(\.event) }
}

/// Calls a function for each event, before `emit` returns.
package final class TraceSubscriber: TraceSink {
    private let handle: (TraceRecord) -> Void

    /// `handle` must not emit events (Trace-E2).
    package init(_ handle: @escaping (TraceRecord) -> Void) { self.handle = handle }

    package func accept(_ record: ByteView, sequence: EventSequence, from origin: TraceOrigin) {
        handle(TraceRecord(emitted: record, from: origin))
    }
}

/// Passes each record to several sinks, in order.
package final class TraceFanOut: TraceSink {
    private let sinks: [any TraceSink]

    package init(_ sinks: [any TraceSink]) { self.sinks = sinks }

    package func accept(_ record: ByteView, sequence: EventSequence, from origin: TraceOrigin) {
        for sink in sinks { sink.accept(record, sequence: sequence, from: origin) }
    }
}
