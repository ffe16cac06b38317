// CausalHistory.swift: the events of a whole cluster, in an order that respects cause and effect.
//
// Each member numbers its own events. The clocks of two machines never agree exactly, so sorting all events by time
// could put the receipt of a message before its sending. But some events must have happened before others, whatever
// the clocks say:
//
//     n1, first boot    1 -> 2 -> 3 -> 4          within one boot: by sequence number
//                            |         \
//                   message  |          \         a later boot of a member: after all its earlier boots
//                            v           v
//     n2                1 -> 2 -> 3      n1, second boot   1 -> 2
//
// A message is sent before it is received. To match the two events, each end counts the messages on their connection.
// The order that follows from these arrows is certain (Lamport, "Time, Clocks, and the Ordering of Events in a
// Distributed System"). Two events that no chain of arrows connects are concurrent, and a diagram may show them in
// either order.
//
// LAMPORT NUMBERS. The Lamport number of an event is the length of the longest chain of arrows that ends at it. `order`
// sorts all events by this number, then by member, boot and sequence number. Each event therefore comes after all
// events that could have caused it, and the same traces give the same order no matter how their files were read. Any
// prefix of `order` is a consistent cut: it contains no effect without its cause (ConsistentCuts.swift).
//
// COST     See the benchmark `bench: a million events` in TraceModelTests.
// READ NEXT  CausalOrder.swift

import Bytes
package import Identifiers
package import Trace

/// One boot of one member. A diagram usually draws it as one horizontal line.
package struct Lane: Hashable, Sendable {
    package let member: MemberID
    /// The first boot is 1.
    package let epoch: BootEpoch
    /// The positions of its events in the history.
    package let events: Range<Int>
}

/// A set of event kinds.
package struct EventKinds: Sendable {
    /// One flag for each possible kind number.
    private var flags = [Bool](repeating: false, count: Int(UInt8.max) + 1)

    package init(_ kinds: EventKind...) {
        for kind in kinds { flags[Int(kind.number)] = true }
    }

    func contains(_ number: UInt8) -> Bool { flags[Int(number)] }
}

/// All events of all traced members, with their causal order.
///
/// A million events are not stored as a million objects. An event is a position in a few parallel arrays, in which the
/// events of one boot of one member are next to each other and form a LANE. The record of an event is kept in one
/// shared buffer in compact form, about 30 bytes, and is decoded on request:
///
///     position     0   1   2   3 | 4   5   6 ...      lane by lane, each lane sorted by sequence number
///     sequences    1   2   3   4 | 1   2   3
///     kinds       21  24  22  37 |21  24  38          event kinds, searchable without decoding
///     partners     -   -   -   6 | -   -   3          the other end of a message
///     lamport      1   2   3   4 | 1   2   5
package struct CausalHistory: Sendable {
    /// Sorted by member, then by boot.
    package let lanes: [Lane]
    /// The positions of all events, causes before effects. What a member did during a pause comes after it, because
    /// nothing of it left the member earlier.
    package internal(set) var order: [Int32]

    // MARK: - How complete the history is

    /// Problems found while loading. A diagram should mention them.
    package let problems: TraceProblems
    /// Members whose traces end before those of the others, who received later messages from them. A killed member
    /// could not write its last events, and a running one writes them a moment later.
    package let truncatedMembers: [MemberID]
    /// Whether every event has a time.
    package let hasTimes: Bool
    /// Whether only a part of the traces was read (RunReader.swift).
    package let isExcerpt: Bool
    /// Whether that part may end before the traces do, so that a later outcome is not known.
    package internal(set) var mayContinue = false
    /// The moments for which every event was read.
    package var detailedRange = Int64.min...Int64.max
    /// The requests of a load whose events weren't read (TraceOutline.swift).
    var skippedLoad: [Interval<LoadRequest>] = []


    package let sequences: [UInt64]
    let kinds: [UInt8]
    /// Where each event's record begins in `records`. Has one element more than there are events.
    let offsets: [Int]
    let records: ByteSlice
    /// The other end of each message. For a receipt, the sending; for a sending, the first receipt. -1 if unknown.
    let partners: [Int32]
    /// What must precede an event in addition to the previous event of its lane. For a receipt, this is the sending.
    /// If the message had to wait until a log write was durable, it is the event that reports that write. For the
    /// first event of a boot, it is the last event of the previous boot. Otherwise -1.
    let dependencies: [Int32]
    let lamport: [UInt32]
    /// Empty when no event has a time.
    let times: [TraceTime?]
    /// For each message that had to wait until a log write was durable, the event that reports that write. Nil if the
    /// trace has no such event.
    let releases: [Int: Int?]
    /// Messages that were received, although the trace of their sender does not contain them.
    let unrecordedSends: Set<TraceMessage>

    // MARK: - Derived from the events

    /// When each event happened (DisplayOrder.swift).
    var moments: [Int64] = []
    /// How each lane's clock relates to those moments. Empty without times.
    var clocks: [LaneClock] = []
    /// What the members observed, oldest first, and when a silent member recorded nothing (Symptoms.swift).
    var symptoms: [Interval<Symptom>] = []
    var disappearances: [Interval<MemberID>] = []
    /// What paused processes did that never continued.
    var suspended: [Range<Int>] = []
    /// What experiments did to the members, oldest first (InjectedFaults.swift).
    package internal(set) var faults: [Fault] = []
    /// The members' roles over time, the events that follow lost history, and when a member's state is unknown
    /// (MemberIntervals.swift).
    var roles: [RoleInterval] = []
    var eventsAfterGaps: Set<Int> = []
    var gaps: [MemberID: [Range<Int64>]] = [:]
    /// For each member that was removed, the moment at which another one first applied that.
    var removals: [MemberID: Int64] = [:]
    /// The requests entered at a playground prompt, oldest first (PromptRequest.swift). The caller supplies these.
    package var promptRequests: [PromptRequest] = [] {
        didSet { promptRequestsByArrival = matchPromptRequests() }
    }
    var promptRequestsByArrival: [Int: PromptRequest] = [:]
    /// For each event about a watcher, the event that created the watcher.
    var watchers: [Int: Int] = [:]
    /// How complete the trace of each member is.
    var coverage: [MemberID: Coverage] = [:]


    package var count: Int { kinds.count }

    package func lane(of event: Int) -> Int { CausalOrder.lane(of: event, in: lanes) }

    /// Whether an event is of one of these kinds. The record is not decoded.
    package func isAny(of wanted: EventKinds, _ event: Int) -> Bool { wanted.contains(kinds[event]) }

    /// The length of the longest chain of causes that ends at this event.
    package func lamport(of event: Int) -> Int { Int(lamport[event]) }

    /// The other end of a message: for a receipt, the sending; for a sending, the first receipt. Nil if unknown.
    package func partner(of event: Int) -> Int? { partners[event] < 0 ? nil : Int(partners[event]) }

    /// Whether an event reports the receipt of a message that had been received before.
    package func isDuplicateReceive(_ event: Int) -> Bool {
        guard let send = partner(of: event) else { return false }
        return partner(of: send) != event
    }

    /// The event at which a message left: the send event itself, or the fsync it waited for. Nil if it never left.
    package func departure(of send: Int) -> Int? {
        guard let release = releases[send] else { return send }
        if let release { return release }

        // The trace doesn't have the fsync. If the message arrived anyway, the trace must have been cut off, and the
        // send event is the closest we have.
        return partner(of: send) == nil ? nil : send
    }

    /// When the event was recorded, by its own machine's clocks. Nil in simulations without a clock.
    package func time(of event: Int) -> TraceTime? { times.isEmpty ? nil : times[event] }

    /// The nanoseconds from one event to another, measured by the clock of their member. Nil if an event is missing or
    /// has no time. The clocks of two members must not be compared, so both events must be of the same member.
    package func elapsed(from start: Int?, to end: Int?) -> Int64? {
        guard let start, let end, let first = time(of: start), let last = time(of: end) else { return nil }
        return Int64(bitPattern: last.monotonic &- first.monotonic)
    }

    /// The event with this sequence number, or nil if it is missing from the traces.
    package func event(_ sequence: EventSequence, inLane lane: Int) -> Int? {
        let events = lanes[lane].events

        // Usually no number is missing, so the position can be computed. Otherwise, use binary search.
        let guess = events.lowerBound &+ Int(clamping: sequence.rawValue) &- 1
        if events.contains(guess), sequences[guess] == sequence.rawValue { return guess }
        let position = events.partitioningIndex { sequences[$0] >= sequence.rawValue }
        return position < events.upperBound && sequences[position] == sequence.rawValue ? position : nil
    }

    /// The events before this one in its lane, newest first. They end at a gap, because the missing events may have
    /// changed anything.
    func earlier(than event: Int, within limit: Int) -> some Sequence<Int> {
        let first = max(lanes[lane(of: event)].events.lowerBound, event - limit)
        let newestFirst = (first..<event).reversed()
        return newestFirst.lazy.prefix { [sequences] in sequences[$0] &+ 1 == sequences[$0 + 1] }
    }

    /// The content of an event, or nil if the event is of another kind. Other kinds are not decoded.
    package func payload<Payload: EventCase>(_ type: Payload.Type, at event: Int?) -> Payload? {
        guard let event, kinds[event] == Payload.kind.number else { return nil }
        return Payload.payload(of: record(at: event).event)
    }

    /// Decodes the full record of an event.
    package func record(at event: Int) -> TraceRecord {
        let lane = lanes[self.lane(of: event)]
        let record = records[offsets[event]..<offsets[event + 1]]
        do {
            return try TraceRecord(
                compact: record.view, from: TraceOrigin(member: lane.member, epoch: lane.epoch),
                at: time(of: event))
        } catch {
            preconditionFailure("TraceModel-H1: an event that was kept cannot be read: \(error)")
        }
    }
}
