// Looking.swift: the commands `draw` and `logs`, which show what has just happened.
//
// The trace has all messages only of the last seconds (Film.swift). A picture of an earlier event would lack them, so
// it is refused. Only the picture of the keys needs no messages.
//
// READ NEXT  Film.swift

import Diagrams
import Identifiers
import Prompts
import Simulation
import Trace
import TraceModel

extension Sandbox {
    private static let columns = 80

    /// `draw election`, `draw write KEY`, and each of them with `--lecture` or `--details`.
    func draw(_ arguments: [String]) throws(Mistake) {
        var words = arguments
        let level = PictureLevel(takenFrom: &words)
        let key = words.dropFirst().first
        guard let kind = words[0] == "key" ? .mvcc : PictureKind(rawValue: words[0]),
            words.count <= ([.write, .read, .mvcc].contains(kind) ? 2 : 1)
        else { throw Mistake("only `playground` can draw this; this page has no files and no Kubernetes") }
        if words[0] == "key", key == nil { throw Mistake("name a key, such as `draw key color`") }
        var request = PictureRequest(latest: kind, in: history, key: key, level: level)
        request.history.typedRequests = recentRequests
        let limit = Int64(cluster.now - Self.memory) * 1_000_000
        guard kind != .mvcc, let old = request.history.shown().filter({ $0.moment < limit }).map(\.position).max()
        else { return print(try text(of: kind, request)) }
        let advice = "This page keeps the messages of \(Self.memory / 1000) s; drag the time back for earlier ones"
        let isOfElection = kind == .election || kind == .timeline
        let start = isOfElection ? request.history.elections.last { $0.election != nil }?.window.lowerBound ?? 0 : 0
        if kind == .election, start <= old { throw Mistake("the last election is too old. \(advice)") }
        if start <= old { request.filter.window = (old + 1)...max(old + 1, request.history.count) }
        do throws(Mistake) { print(try text(of: kind, request)) } catch {
            throw Mistake("\(error.description). \(advice)")
        }
    }

    private var recentRequests: [TypedRequest] {
        lines.filter { $0.member != nil && !$0.isAutomatic && $0.time > cluster.now - Self.memory }.compactMap { line in
            let output = line.outputs.first
            let reply: ClientReply? = output.map {
                $0.isError ? .failure(String($0.text.dropFirst("Error: ".count))) : .success
            }
            let end = Int64(output?.time ?? cluster.now) * 1_000_000
            return TypedRequest(
                TypedLine(line.text).words, from: Int64(line.time) * 1_000_000, to: end, reply: reply ?? .missing)
        }
    }

    /// `logs`. Log files are written by the server around a member, so a simulated member has only its events.
    func showEvents(of members: [MemberID]) throws(Mistake) {
        let history = history
        var request = PictureRequest(history, title: "A simulated member has no log file. These are the last events.")
        request.filter.members = members.map(cluster.name)
        let own = history.shown().filter { members.isEmpty || members.contains(history.record(at: $0.event).member) }
        // The last event of a member that is down or paused can be old.
        let limit = (own.last?.moment ?? 0) - 2_000_000_000
        let start = own.filter { $0.moment >= limit }.map(\.position).min()
        request.filter.window = start.map { $0...history.count }
        print(try text(of: .timeline, request))
    }

    private func text(of kind: PictureKind, _ request: PictureRequest) throws(Mistake) -> String {
        do throws(PictureError) {
            return try kind.draw(request, width: Self.columns).text.plain
        } catch {
            throw Mistake(error.reason)
        }
    }
}
