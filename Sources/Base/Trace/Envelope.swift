// Envelope.swift: the part that all events have in common: their identity, their causes and their time.
//
// A diagram of a cluster combines events from several machines, whose clocks disagree. We therefore never order events
// by time, but by causality: an event comes after everything that could have influenced it.
//
//     member A    16 ---> 17 ---> 18            within a member: sequence numbers and causes
//                         |  (connection c, ordinal 4)
//                         v                     between members: sending and receiving the same message
//     member B            88 ---> 89
//
// Three numbers identify an event: member, boot epoch and sequence. The epoch counts how often the member has
// started with tracing on. It is incremented and synced to disk before the first event is emitted, so no two events get
// the same identity, even if a crash lost the end of the trace. The sequence counts the events of an epoch from 1
// without gaps. A reader that finds a missing number knows that events were lost; a `gap` event states which.
//
// Causes are earlier events of the same member and epoch, such as the received message that is being handled, or the
// request that was waiting. The order of events alone does not show which earlier event led to which later one.
//
// Messages are matched by their connection and by their position on it, which both ends count. The message itself does
// not have to contain anything for this purpose.
//
// Timestamps are only for display. The modules that emit events have no clock, so the sink, which receives the events
// (Tracer.swift), adds the time.
//
// READ NEXT  Tracer.swift, which emits events. The events themselves are declared in Protos; start with trace.proto.

package import Identifiers

/// How often a member has started with tracing on, counted from 1. Part of the identity of every event.
@frozen
public struct BootEpoch: RawRepresentable, Hashable, Comparable, Sendable, BitwiseCopyable {
    public var rawValue: UInt64
    @inlinable public init(rawValue: UInt64) { self.rawValue = rawValue }
    @inlinable public static func < (left: BootEpoch, right: BootEpoch) -> Bool { left.rawValue < right.rawValue }
}

/// The position of an event within its member's epoch, counted from 1 without gaps.
@frozen
public struct EventSequence: RawRepresentable, Hashable, Comparable, Sendable, BitwiseCopyable {
    public var rawValue: UInt64
    @inlinable public init(rawValue: UInt64) { self.rawValue = rawValue }
    /// No event. `emit` returns this when tracing is off, and it is ignored as a cause.
    @inlinable public static var none: EventSequence { EventSequence(rawValue: 0) }
    @inlinable public static func < (left: EventSequence, right: EventSequence) -> Bool {
        left.rawValue < right.rawValue
    }
}

/// One direction of a connection between two members. The member that opens the connection chooses a random number.
@frozen
public struct ConnectionID: RawRepresentable, Hashable, Comparable, Sendable, BitwiseCopyable {
    public var rawValue: UInt64
    @inlinable public init(rawValue: UInt64) { self.rawValue = rawValue }
    /// The order has no meaning; it makes sorted output possible.
    @inlinable public static func < (left: ConnectionID, right: ConnectionID) -> Bool {
        left.rawValue < right.rawValue
    }
}

/// Identifies a message between members, in the same way at the sender and at the receiver.
@frozen
public struct MessageName: Hashable, Sendable, BitwiseCopyable {
    public var connection: ConnectionID
    /// The position of the message on the connection, counted from 1 at both ends.
    public var ordinal: UInt64

    @inlinable
    public init(_ connection: ConnectionID, _ ordinal: UInt64) {
        self.connection = connection
        self.ordinal = ordinal
    }
}

/// When an event was recorded, according to the clocks of its machine. Never used to order events.
@frozen
public struct TraceTime: Hashable, Sendable, BitwiseCopyable {
    /// Nanoseconds of a monotonic clock with an arbitrary start, to compute durations. It counts time spent suspended.
    public var monotonic: UInt64
    /// Nanoseconds since 1970 in UTC, for display.
    public var wall: Int64

    @inlinable
    public init(monotonic: UInt64, wall: Int64) {
        self.monotonic = monotonic
        self.wall = wall
    }
}

/// One event with its envelope.
package struct TraceRecord: Hashable, Sendable {
    package var member: MemberID
    package var epoch: BootEpoch
    package var sequence: EventSequence
    /// Earlier events of the same epoch without which this one would not have happened.
    package var causes: [EventSequence]
    /// The message that this event sends or receives, if any.
    package var message: MessageName?
    /// When the sink received the event; nil if there is no clock.
    package var time: TraceTime?
    package var event: Event

    package init(
        member: MemberID, epoch: BootEpoch, sequence: EventSequence, causes: [EventSequence] = [],
        message: MessageName? = nil, time: TraceTime? = nil, event: Event
    ) {
        self.member = member
        self.epoch = epoch
        self.sequence = sequence
        self.causes = causes
        self.message = message
        self.time = time
        self.event = event
    }
}
