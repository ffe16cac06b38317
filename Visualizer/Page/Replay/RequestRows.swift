// RequestRows.swift: records the events of each client request for the replay page.
//
// When the user picks a read or write, the page shows the events that belong to it and a latency breakdown: how long it
// spent on the network, in fsync and so on. We get both by following the request from its arrival to its reply.
// An event, such as an arrival, is identified by its index in the history.
//
// COST     Following one request means reading thousands of later events. So for a busy cluster, we only follow the
//          slowest requests and an evenly spaced sample. The others just get their arrival and reply, and the page
//          says how to make a replay that follows them.
// READ NEXT  QuestionRows.swift

import Drawing
import History
import Identifiers
import Trace

/// Collects the rows for the page's request view.
struct RequestRows: Sendable {
    /// The maximum number of requests to follow.
    private static let followLimit = 2000

    private var requests = Table()
    private var latencySegments = Table()

    var tables: [NamedTable] { [NamedTable("requests", requests), NamedTable("latencyPhases", latencySegments)] }

    init(_ context: ReplayContext) {
        let history = context.history
        let arrivals = context.events.filter { event in
            guard let request = history.request(at: event) else { return false }
            return request.isRead || WriteEpisode.methods.contains(request.method)
        }

        // Map each request's arrival to the event that completed or rejected it.
        var replies: [Int: Int] = [:]
        for event in context.events {
            if let arrival = history.request(endingAt: event) { replies[arrival] = event }
        }

        let followed = Self.requestsToFollow(arrivals, replies: replies, in: history)
        for arrival in arrivals {
            addRequest(arrival, reply: replies[arrival], isFollowed: followed.contains(arrival), context)
        }
    }

    /// Picks at most `followLimit` arrivals. If there are more, half go to the slowest requests and half to a sample.
    private static func requestsToFollow(_ arrivals: [Int], replies: [Int: Int], in history: CausalHistory) -> Set<Int>
    {
        guard arrivals.count > followLimit else { return Set(arrivals) }
        let half = followLimit / 2

        // A request with no reply in the trace counts as the slowest.
        let timedRequests = arrivals.map { arrival in
            (latency: history.elapsed(from: arrival, to: replies[arrival]) ?? .max, arrival: arrival)
        }
        let slowest = timedRequests.sorted { $0 > $1 }.prefix(half).map(\.arrival)
        let sample = (0..<half).map { arrivals[$0 * arrivals.count / half] }
        return Set(slowest + sample)
    }

    /// Adds a row that lasts from the request's arrival through its last event, and one per segment of its latency.
    private mutating func addRequest(_ arrival: Int, reply: Int?, isFollowed: Bool, _ context: ReplayContext) {
        let history = context.history
        guard let request = history.request(at: arrival), let arrivalEvent = context.number(of: arrival) else { return }

        // Follow the request to find its events and its latency breakdown (the waterfall).
        var events: [Int?] = []
        var waterfall: Waterfall?
        if isFollowed, request.isRead, let found = history.readEvents(from: arrival) {
            events = Self.events(of: found, in: history)
            waterfall = Waterfall(found, in: history)
        } else if isFollowed, let found = history.writeEvents(from: arrival) {
            events = Self.events(of: found)
            waterfall = Waterfall(found, in: history, context.names)
        }

        let numbers = Set((events + [arrival, reply]).compactMap(context.number)).sorted()
        let until = (numbers.last ?? arrivalEvent) + 1
        let latency = waterfall?.total ?? 0
        requests.add(
            from: arrivalEvent, until: until,
            [
                "member": Cell(context.column(of: history.member(at: arrival))),
                "number": Cell(Int(clamping: history.sequences[arrival])),
                "command": .text(context.narrator.command(request)),
                "key": .text(ReplayContext.text(ofKey: request.key)),
                "hasAllEvents": Cell(isFollowed),
                "events": .list(numbers),
                "replyEvent": Cell(context.number(of: reply)),
                "latency": .text(latency > 0 ? Waterfall.formatDuration(latency) : ""),
            ])
        if let waterfall, latency > 0 { addSegments(of: waterfall, from: arrivalEvent, until: until) }
    }

    /// The page matches these rows to their request by the event at which they start.
    private mutating func addSegments(of waterfall: Waterfall, from arrivalEvent: Int, until: Int) {
        for segment in waterfall.segments {
            latencySegments.add(
                from: arrivalEvent, until: until,
                [
                    "name": .text(segment.name),
                    "nanoseconds": .number(segment.nanoseconds),
                    "duration": .text(Waterfall.formatDuration(segment.nanoseconds)),
                    "colorClass": .text(segment.textColor.cssClass),
                ])
        }
    }

    /// The events in which a write is proposed, replicated and applied, with nil for those that aren't in the trace.
    private static func events(of found: WriteEvents) -> [Int?] {
        let mainEvents = [
            found.proposed, found.appended, found.issued, found.synced, found.overwritten, found.committed,
        ]
        let followerEvents = found.followers.flatMap { [$0.sent, $0.received, $0.issued, $0.synced, $0.replyReceived] }
        let storeEvents = (found.written + found.watchNotifications).map(Optional.some)
        return mainEvents + followerEvents + storeEvents + [found.applied, found.flushed]
    }

    /// The events in which a read is confirmed and served, including both ends of each message.
    private static func events(of found: ReadEvents, in history: CausalHistory) -> [Int?] {
        let mainEvents = [
            found.roundStarted, found.roundConfirmed, found.indexKnown, found.caughtUp, found.evaluated, found.flushed,
        ]
        return mainEvents + found.messages.flatMap { [$0, history.partner(of: $0)] }
    }
}
