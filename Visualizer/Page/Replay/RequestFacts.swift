// RequestFacts.swift: each request, the steps that belong to it, and where its time went.
//
// COST     To follow one request, `TraceModel` reads thousands of events after it. Of a busy cluster, only the slowest
//          requests and an even sample are followed. The others have their arrival and their reply,
//          and the page names the command that draws the rest.
// READ NEXT  QuestionFacts.swift

import Diagrams
import Identifiers
import Trace
import TraceModel

/// The facts for the view of a request.
struct RequestFacts: Sendable {
    /// How many requests are followed at most.
    private static let limit = 2000

    private var requests = FactTable()
    private var parts = FactTable()

    var tables: [(String, FactTable)] { [("requests", requests), ("parts", parts)] }

    init(_ script: ReplayContext) {
        let history = script.history
        let arrivals = script.events.filter { event in
            history.request(at: event).map { $0.method == .range || WriteEpisode.methods.contains($0.method) } ?? false
        }
        var replies: [Int: Int] = [:]
        for event in script.events {
            if let arrival = history.request(endingAt: event) { replies[arrival] = event }
        }
        let followed = Self.choose(arrivals, replies, history)
        for arrival in arrivals { add(arrival, replies[arrival], isFollowed: followed.contains(arrival), script) }
    }

    private static func choose(_ arrivals: [Int], _ replies: [Int: Int], _ history: CausalHistory) -> Set<Int> {
        guard arrivals.count > limit else { return Set(arrivals) }
        let durations = arrivals.map { (history.elapsed(from: $0, to: replies[$0]) ?? .max, $0) }
        let slowest = durations.sorted { $0 > $1 }.prefix(limit / 2).map(\.1)
        return Set(slowest + (0..<limit / 2).map { arrivals[$0 * arrivals.count / (limit / 2)] })
    }

    private mutating func add(_ arrival: Int, _ reply: Int?, isFollowed: Bool, _ script: ReplayContext) {
        let history = script.history
        guard let request = history.request(at: arrival), let first = script.step(of: arrival) else { return }
        var events: [Int?] = []
        var waterfall: Waterfall?
        if isFollowed, request.method == .range, let path = history.readPath(from: arrival) {
            events = Self.events(of: path, in: history)
            waterfall = Waterfall(path, in: history)
        } else if isFollowed, let path = history.writePath(from: arrival) {
            events = Self.events(of: path)
            waterfall = Waterfall(path, in: history, script.names)
        }
        let steps = Set((events + [arrival, reply]).compactMap(script.step)).sorted()
        let until = (steps.last ?? first) + 1
        let total = waterfall?.total ?? 0
        requests.add(
            from: first, until: until,
            [
                "member": FactValue(script.column(of: history.member(at: arrival))),
                "number": FactValue(Int(clamping: history.sequences[arrival])),
                "command": .text(script.narrator.command(request)),
                "key": .text(ReplayContext.text(ofKey: request.key)),
                "picture": .text(request.method == .range ? "read" : "write"), "isFollowed": FactValue(isFollowed),
                "steps": .list(steps), "reply": FactValue(script.step(of: reply)),
                "total": .text(total > 0 ? Waterfall.formatDuration(total) : ""),
            ])
        for part in waterfall?.segments ?? [] where total > 0 {
            parts.add(
                from: first, until: until,
                [
                    "name": .text(part.name), "nanoseconds": .number(part.nanoseconds),
                    "duration": .text(Waterfall.formatDuration(part.nanoseconds)),
                    "ink": .text(part.textColor.cssClass),
                ])
        }
    }

    private static func events(of path: WritePath) -> [Int?] {
        let own = [path.proposed, path.appended, path.issued, path.synced, path.overwritten, path.committed]
        let others = path.followers.flatMap { [$0.sent, $0.received, $0.issued, $0.synced, $0.replyReceived] }
        let changes = (path.written + path.watched).map(Optional.some)
        return own + others + changes + [path.applied, path.flushed]
    }

    private static func events(of path: ReadPath, in history: CausalHistory) -> [Int?] {
        let own = [
            path.roundStarted, path.roundConfirmed, path.indexKnown, path.caughtUp, path.evaluated, path.flushed,
        ]
        return own + path.messages.flatMap { [$0, history.partner(of: $0)] }
    }
}
