// TraceBuffer.swift: buffering trace events from a member's background work.
//
// A member has one sequence of events, and its recorder belongs to one thread. Work that moves to another thread
// records into a buffer instead. When the work finishes, `join` appends its events to the member's sequence:
//
//     member   ... 40 committed   41 heartbeat   42 heartbeat   43 revision-written   44 revision-written
//     buffer                      1 revision-written   2 revision-written ---------^
//
// Joining delays the member, so the buffer has a limit. Further events are reported as a `Gap`.

package import Bytes
import Identifiers

/// Collects events on any thread. They must not name causes.
package final class TraceBuffer: TraceSink {
    /// The maximum number of buffered events. Joining this many takes a few milliseconds.
    private static let limit = 20_000

    fileprivate var events: [Event] = []
    fileprivate var droppedCount: UInt64 = 0

    package init() {}

    /// Makes a tracer that records into this buffer.
    package func makeTracer() -> Tracer {
        Tracer(to: TraceRecorder(TraceOrigin(member: .none, epoch: BootEpoch(rawValue: 0)), sink: self))
    }

    package func accept(_ record: ByteView, sequence: EventSequence, from origin: TraceOrigin) {
        guard events.count < Self.limit else {
            droppedCount += 1
            return
        }
        events.append(TraceRecord(emitted: record, from: origin).event)
    }
}

extension Tracer {
    /// Emits the events of a buffer, with the current cause.
    package func join(_ buffer: TraceBuffer) {
        for event in buffer.events { event.row.emit(event, self) }
        if buffer.droppedCount > 0 { recorder?.recordGap(of: buffer.droppedCount) }
    }
}
