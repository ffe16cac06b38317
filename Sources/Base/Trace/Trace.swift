// Trace.swift: how a member records what it does. START HERE.
//
// To understand what happened in a cluster, you need to know what each member did and why. A trace lists one member's
// events (votes, messages, log entries, writes, requests), and each event points to the earlier ones that caused it.
// The visualizer merges all the members' traces and draws diagrams from them. Here's how an event gets there:
//
//     trace.emit(VoteDecided(candidate: ..., granted: true))          Tracer.swift
//         |
//         v   compact binary record (CompactRecord.swift), written by the thread that owns the member
//     TraceSink                                                        Sinks.swift, the TraceFiles module
//         |
//         v   one line of JSON (LineTranscoder.swift), written by another thread
//     {"member":"8e9e05c52164694d","epoch":3,"seq":17,"event":"vote-decided","granted":true, ...}
//         |
//         v   read by the visualizer (TraceLine.swift)
//     TraceRecord                                                      Envelope.swift
//
// Together, the member, epoch and seq fields identify an event (see Envelope.swift).
//
// Events are declared and documented in the `.proto` files in the Protos directory. Start with trace.proto.
// MessageGenerator turns them into the Generated directory, which has a struct for each event, the `Event` enum and a
// reference page, Events.md.
//
// Events don't need separate code for each encoding. They pass their fields to a visitor (Fields.swift), and each
// encoder is a visitor.
//
// READ NEXT  Envelope.swift
// SHOWN BY  TracerTests, TraceRoundTripTests

package import Identifiers

/// The number and name of a kind of event.
@frozen
public struct EventKind: Sendable {
    /// The number in compact records.
    public let number: UInt8
    /// The name in JSON, such as `vote-decided`.
    public let name: StaticString

    /// A kind with a number and a name that no other kind has. The generator checks both.
    @inlinable
    public init(_ number: UInt8, _ name: StaticString) {
        self.number = number
        self.name = name
    }
}

/// The fields of one kind of event.
public protocol EventPayload: FieldGroup {
    /// The number and name of this kind.
    static var kind: EventKind { get }
    /// Writes the fields as a compact record. All events use the default implementation. It is a requirement so that
    /// the compiler specializes it for each event in this module: other modules then emit an event with one call and no
    /// generic code.
    mutating func encode(into cursor: inout CompactCursor)
}

extension EventPayload {
    public mutating func encode(into cursor: inout CompactCursor) { fields(&cursor) }
}

/// An event that every put emits (option `swift.frequent`).
///
/// All of its code is inlined into the module that emits it, so its fields are stored without a call. This reduces the
/// cost of tracing a put from 7,000 to 2,000 instructions. Other events are too rare to justify the larger code.
public protocol FrequentEvent: EventPayload {}

extension FaultInjected {
    /// A shorter form of the generated initializer, for calls such as `FaultInjected(.pause)`.
    package init(_ fault: TraceFault, unreachable: [MemberID] = [], syncTime: Int = 0, what: String = "") {
        self.init(fault: fault, unreachable: unreachable, syncTime: syncTime, what: what)
    }
}
