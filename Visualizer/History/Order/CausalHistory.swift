// CausalHistory.swift: the events of a whole cluster, in an order that respects cause and effect.
//
// Each member numbers its own events, starting over in each boot: one start of its process, which a trace calls an
// epoch. The clocks of two machines never agree exactly, so sorting all events by time could show a message arriving
// before it was sent. But some events must have happened before others, whatever the clocks say:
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
// An event's Lamport timestamp is the number of events in the longest chain of arrows that ends at it. `order` sorts
// the events by that timestamp, then by member, boot and sequence number. So each event comes after everything that
// could have caused it, and the same traces give the same order no matter how their files were read.
//
// `HistoryLoader` builds a history. This file has its storage and basic lookups, and the rest of the module adds
// queries in extensions.
//
// COST     See the benchmark `bench: a million events` in HistoryTests.
// READ NEXT  Episode.swift

import Bytes
package import Identifiers
package import Trace

/// One process of one member, from its start until it stopped or crashed.
package struct Boot: Hashable, Sendable {
    package let member: MemberID
    /// Which boot this is, counting from 1. The member's boots in other clusters don't count.
    package let epoch: BootEpoch
    /// The indexes of its events in the history.
    package let events: Range<Int>

    var origin: TraceOrigin { TraceOrigin(member: member, epoch: epoch) }
}

/// A set of event kinds, with a lookup that's cheap enough to run on every event.
package struct EventKinds: Sendable {
    /// One flag for each possible kind number.
    fileprivate var flags = [Bool](repeating: false, count: Int(UInt8.max) + 1)

    package init(_ kinds: EventKind...) {
        for kind in kinds { flags[Int(kind.number)] = true }
    }

    func contains(_ number: UInt8) -> Bool { flags[Int(number)] }
}

/// All events of one cluster's traced members, with their causal order.
///
/// There can be a million events, so they aren't stored as objects. An event is just an `Int`, an index into a few
/// parallel arrays in which each boot's events are contiguous. Its full record takes about 30 bytes in a shared buffer
/// and is decoded on demand:
///
///     event        0   1   2   3 | 4   5   6 ...      boot by boot, each boot sorted by sequence number
///     sequences    1   2   3   4 | 1   2   3
///     kinds       21  24  22  37 |21  24  38          event kinds, searchable without decoding
///     partners     -   -   -   6 | -   -   3          the other end of a message
///     lamport      1   2   3   4 | 1   2   5
package struct CausalHistory: Sendable {
    /// Sorted by member, then by boot.
    package let boots: [Boot]
    /// All the events, with causes before effects. Events recorded while a member was paused are moved to the end of
    /// the pause, because no other member could notice them earlier (DisplayOrder.swift).
    package internal(set) var order: [Int32]

    /// The clusters in the traces, oldest first (ClusterGrouping.swift).
    package internal(set) var clusters: [RunCluster] = []
    /// The one that these events belong to. Nil if there are no events, or if they weren't separated by cluster.
    package internal(set) var cluster: RunCluster?
    /// The histories of the other clusters, for a timeline of the whole run. Empty if the user asked for one cluster.
    package var otherHistories: [CausalHistory] = []
    /// The histories of the run's first clusters, up to the one that this cluster's data came from.
    var earlierHistories: [CausalHistory] = []

    // MARK: - How complete the history is

    /// Problems found while loading. A diagram should mention them.
    package let problems: TraceProblems
    /// Members whose last messages were received by others but are missing from their own traces. That's normal: a
    /// killed member can't write out its last events, and a running one may not have done so yet.
    package let truncatedMembers: [MemberID]
    /// Whether every event has a timestamp.
    package let hasTimes: Bool
    /// See `HistoryLoader.isComplete`.
    let isComplete: Bool
    /// Whether only part of the traces was read (RunReader.swift).
    package let isExcerpt: Bool
    /// Whether the traces may go on after that part, with an outcome that we haven't read.
    package internal(set) var mayContinue = false
    /// The range of `moments` in which events were read in full. It can have one unread gap (RunWindows.swift).
    package var detailedRange = Int64.min...Int64.max
    /// Bulk requests that were summarized instead of being loaded as events (TraceOutline.swift).
    var bulkRequests: [Interval<LoadRequest>] = []

    // MARK: - Event storage

    /// Each event's sequence number within its boot.
    package let sequences: [UInt64]
    /// Each event's kind number.
    let kinds: [UInt8]
    /// Where each event's record starts in `records`, followed by where the last one ends.
    let offsets: [Int]
    let records: ByteSlice
    /// For a receive event, the send event. For a send event, the first receive event. Otherwise, or if unknown, -1.
    let partners: [Int32]
    /// The event that each event must follow besides the previous one in its boot, or -1. A receive event follows the
    /// event at which its message left (MessageMatching.swift), and a boot's first event follows the previous boot.
    let dependencies: [Int32]
    let lamport: [UInt32]
    /// Each event's timestamp as it was recorded. Empty if there are no usable timestamps.
    let times: [TraceTime?]
    /// Has a key for each send event whose message had to wait for an fsync. The value is the event that reports that
    /// fsync, or nil if the trace has none.
    let releases: [Int: Int?]
    /// The event at which a real server wrote each message to a connection, by send event.
    let transmissionsBySend: [Int: Int]
    /// Messages that were received but are missing from their sender's trace.
    let unrecordedSends: Set<TraceMessage>

    // MARK: - Derived from the events

    /// Each event's moment: its timestamp, corrected for differences between the clocks (DisplayOrder.swift).
    var moments: [Int64] = []
    /// The range from the earliest moment to the latest.
    package internal(set) var span: ClosedRange<Int64> = 0...0
    /// How each boot's clock relates to those moments. Empty without timestamps.
    var clocks: [BootClock] = []
    /// Trouble that the members observed, such as a silent peer, oldest first (Symptoms.swift).
    var symptoms: [Interval<Symptom>] = []
    /// The periods in which a member recorded nothing and its peers found it silent (UnrecordedEvents.swift).
    var disappearances: [Interval<MemberID>] = []
    /// The events recorded during pauses that never ended.
    var suspended: [Range<Int>] = []
    /// Injected faults and crashes, oldest first (InjectedFaults.swift).
    package internal(set) var faults: [Fault] = []
    /// The members' roles over time.
    var roles: [RoleInterval] = []
    /// The events at which a trace resumes after losing some.
    var eventsAfterGaps: Set<Int> = []
    /// The boots whose last events may never have been written, as happens when a member is killed.
    var unfinishedBoots: Set<Int> = []
    /// The periods in which each member's state is unknown.
    var gaps: [MemberID: [Range<Int64>]] = [:]
    /// For each member that was removed from the cluster, the moment at which anyone first applied the removal.
    var removals: [MemberID: Int64] = [:]
    /// The requests entered at a playground prompt, oldest first (PromptRequest.swift). The caller supplies these,
    /// and we keep the ones that went to this cluster.
    package var promptRequests: [PromptRequest] = [] {
        didSet {
            promptRequestsByArrival = matchPromptRequests()
            for index in otherHistories.indices { otherHistories[index].promptRequests = promptRequests }
            if clusters.count > 1 { promptRequests = promptRequestsOfCluster() }
        }
    }
    /// Those requests, keyed by the event at which a member received them.
    var promptRequestsByArrival: [Int: PromptRequest] = [:]
    /// For each event about a watcher, the event that created the watcher.
    var watchers: [Int: Int] = [:]
    /// How much of the run each member's trace covers.
    var coverage: [MemberID: Coverage] = [:]

    /// This history and `otherHistories`, oldest cluster first.
    package var wholeRun: [CausalHistory] {
        (otherHistories + [self]).sorted { $0.cluster?.number ?? 0 < $1.cluster?.number ?? 0 }
    }

    // MARK: - Looking up events

    package var count: Int { kinds.count }

    /// The index of the boot that contains an event.
    package func boot(of event: Int) -> Int { CausalOrder.boot(of: event, in: boots) }

    /// Checks an event's kind without decoding its record.
    package func isAny(of wanted: EventKinds, _ event: Int) -> Bool { wanted.contains(kinds[event]) }

    /// The events in `range` that have one of these kinds. In a debug build, this is several times faster than calling
    /// `isAny` in a loop.
    package func events(of wanted: EventKinds, in range: Range<Int>) -> [Int] {
        var matches: [Int] = []
        var event = range.lowerBound
        while event < range.upperBound {
            if wanted.flags[Int(kinds[event])] { matches.append(event) }
            event += 1
        }
        return matches
    }

    /// An event's Lamport timestamp.
    package func lamport(of event: Int) -> Int { Int(lamport[event]) }

    /// The send event for a receive event, or the first receive event for a send event. Nil if unknown.
    package func partner(of event: Int) -> Int? { partners[event] < 0 ? nil : Int(partners[event]) }

    /// Whether an event receives a message that had already been delivered.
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

    /// The nanoseconds between two events, or nil if either is nil or has no timestamp. Both must belong to the same
    /// member, because different members' monotonic clocks can't be compared.
    package func elapsed(from start: Int?, to end: Int?) -> Int64? {
        guard let start, let end, let first = time(of: start), let last = time(of: end) else { return nil }
        return Int64(bitPattern: last.monotonic &- first.monotonic)
    }

    /// The event with this sequence number, or nil if it is missing from the traces.
    package func event(_ sequence: EventSequence, inBoot boot: Int) -> Int? {
        let events = boots[boot].events

        // Usually no number is missing, so the position can be computed. Otherwise, use binary search.
        let guess = events.lowerBound &+ Int(clamping: sequence.rawValue) &- 1
        if events.contains(guess), sequences[guess] == sequence.rawValue { return guess }
        let position = events.partitioningIndex { sequences[$0] >= sequence.rawValue }
        return position < events.upperBound && sequences[position] == sequence.rawValue ? position : nil
    }

    /// The events before this one in its boot, newest first. The sequence stops after `limit` events or at a gap,
    /// because the missing events may have changed anything.
    func earlier(than event: Int, within limit: Int) -> some Sequence<Int> {
        let first = max(boots[boot(of: event)].events.lowerBound, event - limit)
        let newestFirst = (first..<event).reversed()
        return newestFirst.lazy.prefix { [sequences] in sequences[$0] &+ 1 == sequences[$0 + 1] }
    }

    /// Decodes an event's payload. Returns nil, without decoding anything, if the event is nil or of another kind.
    package func payload<Payload: EventCase>(_ type: Payload.Type, at event: Int?) -> Payload? {
        guard let event, kinds[event] == Payload.kind.number else { return nil }
        return Payload.payload(of: record(at: event).event)
    }

    /// Decodes the full record of an event.
    package func record(at event: Int) -> TraceRecord {
        let boot = boots[self.boot(of: event)]
        let record = records[offsets[event]..<offsets[event + 1]]
        do {
            return try TraceRecord(
                compact: record.view, from: TraceOrigin(member: boot.member, epoch: boot.epoch),
                at: time(of: event))
        } catch {
            preconditionFailure("History-H1: an event that was kept cannot be read: \(error)")
        }
    }
}
