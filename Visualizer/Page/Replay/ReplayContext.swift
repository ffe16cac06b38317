// ReplayContext.swift: translates a history's events, members and timestamps into the numbers that the page uses.
//
// A `CausalHistory` identifies events by index and members by ID. The replay page numbers the events it shows
// consecutively, refers to members by their column, and measures time from the start of its timeline. Everything that
// collects data for the page (Recording.swift) shares one `ReplayContext`, so that their numbers agree.
//
// READ NEXT  MemberRows.swift

import Drawing
import History
import Identifiers
import Trace

/// A history with its events numbered in the order that the page shows them.
struct ReplayContext: Sendable {
    private static let skipped = -1
    private static let nanosecondsPerMicrosecond: Int64 = 1000
    /// High enough to show keys in full, so that different keys don't look the same.
    private static let keyLengthLimit = 4096

    let history: CausalHistory
    let names: MemberNames
    let narrator: Narrator
    /// Selects the keys to show.
    let filter: Filter
    /// The events that the replay shows, as indexes into `history`.
    let events: [Int]
    /// The inverse of `events`, with `skipped` for the events that the replay skips.
    private var numbersByEvent: [Int]
    private let columns: [MemberID: Int]
    /// When the run's first cluster began, if the timeline shows several. Times then count from there.
    private let runStart: Int64?

    init(_ request: DiagramRequest, events: [Int], runStart: Int64?) {
        self.runStart = runStart
        history = request.history
        names = request.names
        narrator = Narrator(request)
        filter = request.filter
        self.events = events
        numbersByEvent = Array(repeating: Self.skipped, count: history.count)
        for (number, event) in events.enumerated() { numbersByEvent[event] = number }
        columns = Dictionary(uniqueKeysWithValues: names.members.enumerated().map { column, id in (id, column) })
    }

    /// An event's number in the replay, or nil if the replay skips it.
    func number(of event: Int?) -> Int? {
        guard let event, numbersByEvent[event] != Self.skipped else { return nil }
        return numbersByEvent[event]
    }

    /// The position of a member from left to right, or -1 if the traces know nothing about it.
    func column(of member: MemberID) -> Int { columns[member] ?? -1 }

    /// An event's time in microseconds since the timeline began. Without timestamps, this is a logical time:
    /// the length of the longest causal chain that leads to the event.
    func time(of event: Int) -> Int64 { time(at: history.moment(of: event)) }

    /// Converts a time on the history's clock in the same way.
    func time(at moment: Int64) -> Int64 {
        guard history.hasTimes else { return moment }
        return (moment &- (runStart ?? history.moment(of: events[0]))) / Self.nanosecondsPerMicrosecond
    }

    /// Formats a key for the page.
    static func text(ofKey key: TraceBytes) -> String { Typography.printable(key, limit: keyLengthLimit) }
}

/// One trace event, with its position in the replay and its description.
struct ReplayEvent {
    let number: Int
    let occurrence: AnnotatedEvent
    /// The column of the member that the event happened on.
    let member: Int
    var narration: Narration

    /// Its index in the history.
    var index: Int { occurrence.event }
    var record: TraceRecord { occurrence.record }

    /// Whether the event only sends or receives a message. Most events do, and they change neither a role nor a log.
    var isMessage: Bool {
        switch record.event {
        case .raftMessageSent, .raftMessageTransmitted, .raftMessageReceived: true
        default: false
        }
    }

    /// Whether the event has one of these meanings, such as a crash or a commit.
    func isAny(of meanings: [EventMeaning]) -> Bool { occurrence.meaning.map(meanings.contains) ?? false }
}
