// RequestFacts.swift: records each client request's path through the cluster for the replay page.
//
// When the user picks a read or write, the page shows the steps that belong to it and a latency breakdown: how long it
// spent on the network, in fsync and so on. We get both by following the request from its arrival to its reply.
// An event, such as an arrival, is identified by its index in the history.
//
// COST     Following one request means reading thousands of later events. So for a busy cluster, we only follow the
//          slowest requests and an evenly spaced sample. The others just get their arrival and reply, and the page
//          says how to make a replay that follows them.
// READ NEXT  QuestionFacts.swift

import Diagrams
import Identifiers
import Trace
import TraceModel

/// Collects the facts for the page's request view.
struct RequestFacts: Sendable {
    /// The maximum number of requests to follow.
    private static let followLimit = 2000

    private var requests = FactTable()
    private var latencySegments = FactTable()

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

    /// Adds a fact that lasts from the request's arrival through its last step, and one per segment of its latency.
    private mutating func addRequest(_ arrival: Int, reply: Int?, isFollowed: Bool, _ context: ReplayContext) {
        let history = context.history
        guard let request = history.request(at: arrival), let arrivalStep = context.step(of: arrival) else { return }

        // Follow the request to find its events and its latency breakdown (the waterfall).
        var events: [Int?] = []
        var waterfall: Waterfall?
        if isFollowed, request.isRead, let path = history.readPath(from: arrival) {
            events = Self.events(of: path, in: history)
            waterfall = Waterfall(path, in: history)
        } else if isFollowed, let path = history.writePath(from: arrival) {
            events = Self.events(of: path)
            waterfall = Waterfall(path, in: history, context.names)
        }

        let steps = Set((events + [arrival, reply]).compactMap(context.step)).sorted()
        let until = (steps.last ?? arrivalStep) + 1
        let latency = waterfall?.total ?? 0
        requests.add(
            from: arrivalStep, until: until,
            [
                "member": FactValue(context.column(of: history.member(at: arrival))),
                "number": FactValue(Int(clamping: history.sequences[arrival])),
                "command": .text(context.narrator.command(request)),
                "key": .text(ReplayContext.text(ofKey: request.key)),
                "hasAllSteps": FactValue(isFollowed),
                "steps": .list(steps),
                "replyStep": FactValue(context.step(of: reply)),
                "latency": .text(latency > 0 ? Waterfall.formatDuration(latency) : ""),
            ])
        if let waterfall, latency > 0 { addSegments(of: waterfall, from: arrivalStep, until: until) }
    }

    /// The page matches these facts to their request by the step at which they start.
    private mutating func addSegments(of waterfall: Waterfall, from arrivalStep: Int, until: Int) {
        for segment in waterfall.segments {
            latencySegments.add(
                from: arrivalStep, until: until,
                [
                    "name": .text(segment.name),
                    "nanoseconds": .number(segment.nanoseconds),
                    "duration": .text(Waterfall.formatDuration(segment.nanoseconds)),
                    "colorClass": .text(segment.textColor.cssClass),
                ])
        }
    }

    /// The events in which a write is proposed, replicated and applied, with nil for stages that aren't in the trace.
    private static func events(of path: WritePath) -> [Int?] {
        let mainEvents = [path.proposed, path.appended, path.issued, path.synced, path.overwritten, path.committed]
        let followerEvents = path.followers.flatMap { [$0.sent, $0.received, $0.issued, $0.synced, $0.replyReceived] }
        let storeEvents = (path.written + path.watchNotifications).map(Optional.some)
        return mainEvents + followerEvents + storeEvents + [path.applied, path.flushed]
    }

    /// The events in which a read is confirmed and served, including both ends of each message.
    private static func events(of path: ReadPath, in history: CausalHistory) -> [Int?] {
        let mainEvents = [
            path.roundStarted, path.roundConfirmed, path.indexKnown, path.caughtUp, path.evaluated, path.flushed,
        ]
        return mainEvents + path.messages.flatMap { [$0, history.partner(of: $0)] }
    }
}
