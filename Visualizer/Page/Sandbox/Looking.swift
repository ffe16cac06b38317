// Looking.swift: the commands `draw` and `logs`, which show what has just happened.
//
// The trace has all messages only of the last seconds (Film.swift). A diagram of an earlier event would lack them, so
// it is refused. The timeline and the diagram of the keys need no messages.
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

    func draw(_ arguments: [String]) throws(Mistake) {
        switch try DrawGrammar(of: .draw).parse(arguments) {
        case .help(let text): print(text)
        case .run(let command): try draw(command)
        }
    }

    private func draw(_ command: DrawCommand) throws(Mistake) {
        let isPlainText = command.output == nil && command.format ?? .txt == .txt && !command.has(.color)
        guard command.diagram != nil, isPlainText, !command.has(.tag) else {
            throw Mistake("only `playground` can draw this; this page has plain text, no files and no Kubernetes")
        }
        var history = history
        history.typedRequests = typedRequests
        var (kind, request) = try command.request(in: history)

        let limit = Int64(cluster.now - Self.memory) * 1_000_000
        if kind == .timeline, request.level == .details, limit > 0 {
            request.filter.time = request.filter.time ?? limit...Int64.max
        }
        if kind != .mvcc, kind != .timeline, request.focus(of: kind).time.lowerBound < limit {
            throw Mistake(
                "that episode is too old. This page keeps \(Self.memory / 1000) s of messages; rewind to see it"
            )
        }
        print(try text(of: kind, request, width: command.width))
    }

    var typedRequests: [TypedRequest] {
        lines.filter { $0.member != nil && !$0.isAutomatic }.compactMap { line in
            let output = line.outputs.first
            let reply: ClientReply? = output.map {
                $0.isError ? .failure($0.detail) : .success
            }
            let end = Int64(output?.time ?? cluster.now) * 1_000_000
            return TypedRequest(
                TypedLine(line.text).words, from: Int64(line.time) * 1_000_000, to: end, reply: reply ?? .missing)
        }
    }

    /// `logs`. Log files are written by the server around a member, so a simulated member has only its events.
    func showEvents(of members: [MemberID]) throws(Mistake) {
        let history = history
        var request = DiagramRequest(history, title: "A simulated member has no log file. These are the last events.")
        request.filter.members = members.map(cluster.name)
        let own = history.shown().filter { members.isEmpty || members.contains(history.record(at: $0.event).member) }
        // The last event of a member that is down or paused can be old.
        let limit = (own.last?.moment ?? 0) - 2_000_000_000
        let start = own.filter { $0.moment >= limit }.map(\.position).min()
        request.filter.window = start.map { $0...history.count }
        print(try text(of: .timeline, request))
    }

    private func text(of kind: DiagramKind, _ request: DiagramRequest, width: Int? = nil) throws(Mistake) -> String {
        do throws(DiagramError) {
            return try kind.draw(request, width: width ?? Self.columns).text.plain
        } catch {
            throw Mistake(error.reason)
        }
    }
}
