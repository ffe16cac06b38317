// Tracer.swift: how code emits an event, and what that costs.
//
//     trace.emit(VoteDecided(candidate: candidate, term: hard.term, vote: hard.vote, granted: granted))
//       |
//       |  Tracing is off: one branch. The event is not even created, because the argument is an autoclosure.
//       v
//     TraceRecorder     numbers the event, adds its causes and writes it as a compact record
//       v
//     TraceSink         the ring buffer of TraceFiles, an array in a test, a subscriber
//
// While a member handles an input, that input is the cause of every event it emits. The code that receives the
// input emits an event for it and makes this event the current cause until the input has been handled:
//
//     let received = trace.emit(RaftMessageReceived(...), message: name)
//     trace.cause = received              // every event from here on is caused by `received`
//     ...
//     trace.cause = .none
//
// `emit` returns the sequence number of the event. It can be stored, for example with a waiting request, and passed
// later as an additional cause: `emit(RequestCompleted(...), because: proposed)`.
//
// COST     off: one branch. `emit` is `public`, because the compiler inlines only public functions into other modules.
//          on: tens of nanoseconds, measured by `bench: a trace point`. For the five events of every put
//          (`FrequentEvent`), writing the fields is inlined, too.
// RULES    Trace-E2  a sink never emits an event.
//          Trace-E3  a cause is an earlier event of the same epoch.
// READ NEXT  Fields.swift

public import Bytes
public import Identifiers

/// The member and epoch that emit a series of events.
@frozen
public struct TraceOrigin: Hashable, Sendable {
    public var member: MemberID
    public var epoch: BootEpoch

    public init(member: MemberID, epoch: BootEpoch) {
        self.member = member
        self.epoch = epoch
    }
}

/// Receives events, on the thread that emits them. A sink must copy what it wants to keep. It can serve several
/// recorders, and then distinguishes their events by `origin`.
///
/// The sink decides where a record is written. The ring buffer of TraceFiles provides its own memory, so the record is
/// written directly to the position where the writer thread will read it. For all other sinks, the record is written to
/// a block of memory that is reused for each event.
public protocol TraceSink: AnyObject {
    /// Receives one compact record. The view is valid only during the call. `sequence` is also part of the record.
    func accept(_ record: ByteView, sequence: EventSequence, from origin: TraceOrigin)

    /// Returns where to write the first record. A sink without its own memory returns a position in `block`.
    func reserve(in block: inout RecordBlock) -> RecordCursor

    /// Receives the record that was written at the position returned by `reserve` or by the previous call of `commit`.
    /// Returns the position for the next record, or nil if the record did not fit. In that case the caller writes it
    /// again, into `block`.
    func commit(
        _ cursor: RecordCursor, sequence: EventSequence, from origin: TraceOrigin, in block: inout RecordBlock
    ) -> RecordCursor?
}

extension TraceSink {
    /// By default, records are written to the block.
    public func reserve(in block: inout RecordBlock) -> RecordCursor { block.cursor }

    /// By default, passes the record to `accept`.
    public func commit(
        _ cursor: RecordCursor, sequence: EventSequence, from origin: TraceOrigin, in block: inout RecordBlock
    ) -> RecordCursor? {
        guard block.keep(cursor) else { return nil }
        accept(block.view, sequence: sequence, from: origin)
        return block.cursor
    }
}

/// The handle that each module of a member uses to emit events. Copies share one recorder.
@frozen
public struct Tracer {
    /// Nil if tracing is off.
    @usableFromInline let recorder: TraceRecorder?

    @inlinable public init(to recorder: TraceRecorder?) { self.recorder = recorder }

    /// A tracer that ignores all events.
    @inlinable public static var off: Tracer { Tracer(to: nil) }

    /// Check this before collecting data that is expensive to compute and needed only for an event.
    @inlinable public var isOn: Bool { recorder != nil }

    /// Emits an event and returns its sequence number. Its causes are the current cause and `because`. `message`
    /// identifies the message that the event sends or receives.
    @inlinable @inline(__always) @discardableResult
    public func emit<Payload: EventPayload>(
        _ event: @autoclosure () -> Payload, because: EventSequence = .none, message: MessageName? = nil
    ) -> EventSequence {
        guard let recorder else { return .none }
        var payload = event()
        return recorder.record(&payload, because: because, message: message)
    }

    /// Emits an event that every put causes. Its fields are stored by inlined code.
    ///
    /// The code repeats `recorder?` instead of binding the recorder to a name once. A binding would retain and release
    /// the recorder for each event, about 50 instructions out of 500.
    @inlinable @inline(__always) @discardableResult
    public func emit<Payload: FrequentEvent>(
        _ event: @autoclosure () -> Payload, because: EventSequence = .none
    ) -> EventSequence {
        guard isOn else { return .none }
        var payload = event()
        // This normally runs once. It repeats if the record didn't fit.
        while var cursor = recorder?.begin(Payload.kind.number, because: because) {
            payload.fields(&cursor)
            if let sequence = recorder?.end(cursor), sequence != .none { return sequence }
        }
        return .none
    }

    /// Emits an event with several causes in addition to the current one. For example, all acknowledgements of a
    /// majority cause a commit.
    @inlinable @inline(__always) @discardableResult
    public func emit<Payload: EventPayload>(
        _ event: @autoclosure () -> Payload, because causes: [EventSequence], message: MessageName? = nil
    ) -> EventSequence {
        guard let recorder else { return .none }
        var payload = event()
        return recorder.record(&payload, because: causes, message: message)
    }

    /// The current cause: the event that causes everything emitted from now on.
    @inlinable public var cause: EventSequence {
        get { recorder?.cause ?? .none }
        nonmutating set { recorder?.cause = newValue }
    }
}

/// Numbers the events of one member and epoch, and passes them to a sink.
///
/// All modules of a member share one recorder, because the member has one sequence of events. The recorder is used only
/// on the thread that owns the member, and is not `Sendable`. Work on other threads is reported when the owner receives
/// its result (TraceBuffer.swift).
public final class TraceRecorder {
    public let origin: TraceOrigin
    public var cause = EventSequence.none
    /// The sequence number of the last event.
    public private(set) var sequence = EventSequence.none
    private let sink: any TraceSink
    /// Memory for records that the sink does not store itself.
    private var block = RecordBlock(capacity: 1024)
    /// Where the next record is written.
    private var reserved: RecordCursor

    /// Starts a new epoch. The caller must already have incremented the epoch number and synced it to disk.
    public init(_ origin: TraceOrigin, sink: any TraceSink) {
        self.origin = origin
        self.sink = sink
        reserved = sink.reserve(in: &block)
    }

    // Only `encode` depends on the type of the payload. Everything around it is not generic, because unspecialized
    // generic code looks up types and functions at run time.

    /// Records one event with at most one cause in addition to the current one.
    public func record<Payload: EventPayload>(
        _ payload: inout Payload, because extraCause: EventSequence, message: MessageName?
    ) -> EventSequence {
        let number = Payload.kind.number
        while true {
            var cursor =
                if let message { begin(number, because: extraCause, message) } else {
                    begin(number, because: extraCause)
                }
            payload.encode(into: &cursor)
            let sequence = end(cursor)
            if sequence != .none { return sequence }
        }
    }

    /// Records one event with any number of causes in addition to the current one.
    public func record<Payload: EventPayload>(
        _ payload: inout Payload, because extraCauses: [EventSequence], message: MessageName?
    ) -> EventSequence {
        while true {
            var cursor = begin(Payload.kind.number, because: extraCauses, message)
            payload.encode(into: &cursor)
            let sequence = end(cursor)
            if sequence != .none { return sequence }
        }
    }

    /// Skips the numbers of events that were dropped. The `Gap` event itself takes the last of them.
    func recordGap(of count: UInt64) {
        let first = sequence.rawValue + 1
        var gap = Gap(first: EventSequence(rawValue: first), last: EventSequence(rawValue: first + count - 1))
        sequence = EventSequence(rawValue: gap.last.rawValue - 1)
        _ = record(&gap, because: .none, message: nil)
    }

    /// Starts the next record and writes everything before its fields. If both causes are the same event, it is written
    /// only once.
    @usableFromInline
    func begin(_ number: UInt8, because extraCause: EventSequence) -> CompactCursor { start(number, extraCause, nil) }

    /// The same for an event that sends or receives a message.
    @inline(never)
    private func begin(_ number: UInt8, because extraCause: EventSequence, _ message: MessageName) -> CompactCursor {
        start(number, extraCause, message)
    }

    @inline(__always)
    private func start(_ number: UInt8, _ extraCause: EventSequence, _ message: MessageName?) -> CompactCursor {
        let next = EventSequence(rawValue: sequence.rawValue + 1)

        // Pack the causes so that `second` is only set if there are two different ones.
        let first = cause == .none ? extraCause : cause
        let second = extraCause == first ? .none : extraCause
        precondition(first < next && second < next, "Trace-E3: a cause comes before its effect")
        var cursor = CompactCursor(reserved)
        cursor.begin(sequence: next, kind: number, firstCause: first, secondCause: second, message: message)
        return cursor
    }

    /// The general form, for any number of causes and a message.
    @inline(never)
    private func begin(_ number: UInt8, because extraCauses: [EventSequence], _ message: MessageName?) -> CompactCursor
    {
        var causes = cause == .none ? [] : [cause]
        for extraCause in extraCauses where extraCause != .none && !causes.contains(extraCause) {
            causes.append(extraCause)
        }
        let next = EventSequence(rawValue: sequence.rawValue + 1)
        var cursor = CompactCursor(reserved)
        cursor.begin(sequence: next, kind: number, causes: causes, message: message)
        return cursor
    }

    /// Completes the event and passes its record to the sink. Returns `.none` if the record did not fit and must be
    /// written again.
    @usableFromInline
    func end(_ cursor: CompactCursor) -> EventSequence {
        let next = EventSequence(rawValue: sequence.rawValue + 1)
        guard let reserved = sink.commit(cursor.output, sequence: next, from: origin, in: &block) else {
            reserved = block.cursor
            return .none
        }
        self.reserved = reserved
        sequence = next
        return next
    }
}
