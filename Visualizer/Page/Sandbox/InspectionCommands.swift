// InspectionCommands.swift: the commands `draw` and `logs`, which show what has just happened.
//
// The trace has all messages only of the last seconds (Animation.swift). A diagram of an earlier event would lack them, so
// it is refused. The timeline and the diagram of the keys need no messages.
//
// READ NEXT  Animation.swift

import Diagrams
import Identifiers
import Prompts
import Simulation
import Trace
import TraceModel

extension Sandbox {
    private static let columns = 80

    func draw(_ arguments: [String]) throws(PromptError) {
        switch try DrawGrammar(of: .draw).parse(arguments) {
        case .help(let text): print(text)
        case .run(let command): try draw(command)
        }
    }

    private func draw(_ command: DrawCommand) throws(PromptError) {
        let isPlainText = command.output == nil && command.format ?? .txt == .txt && !command.has(.color)
        guard command.diagram != nil, isPlainText, !command.has(.tag) else {
            throw PromptError("only `playground` can draw this; this page has plain text, no files and no Kubernetes")
        }
        var history = history
        history.promptRequests = typedRequests
        var (kind, request) = try command.request(in: history)

        let limit = Int64(cluster.now - Self.fullTraceMilliseconds) * 1_000_000
        if kind == .timeline, request.level == .details, limit > 0 {
            request.filter.time = request.filter.time ?? limit...Int64.max
        }
        if kind != .mvcc, kind != .timeline, request.focus(of: kind).time.lowerBound < limit {
            throw PromptError(
                "that episode is too old. This page keeps \(Self.fullTraceMilliseconds / 1000) s of messages; rewind to see it"
            )
        }
        print(try text(of: kind, request, width: command.width))
    }

    var typedRequests: [PromptRequest] {
        lines.filter { $0.member != nil && !$0.isAutomatic }.compactMap { line in
            let output = line.outputs.first
            let reply: ClientReply? = output.map {
                $0.isError ? .failure($0.detail) : .success
            }
            let end = Int64(output?.time ?? cluster.now) * 1_000_000
            return PromptRequest(
                InputLine(line.text).words, from: Int64(line.time) * 1_000_000, to: end, reply: reply ?? .missing)
        }
    }

    /// `logs`. Log files are written by the server around a member, so a simulated member has only its events.
    func showEvents(of members: [MemberID]) throws(PromptError) {
        let history = history
        var request = DiagramRequest(history, title: "A simulated member has no log file. These are the last events.")
        request.filter.members = members.map(cluster.name)
        let own = history.displayOrder().filter {
            members.isEmpty || members.contains(history.record(at: $0.event).member)
        }
        // The last event of a member that is down or paused can be old.
        let limit = (own.last?.moment ?? 0) - 2_000_000_000
        let start = own.filter { $0.moment >= limit }.map(\.position).min()
        request.filter.window = start.map { $0...history.count }
        print(try text(of: .timeline, request))
    }

    private func text(of kind: DiagramKind, _ request: DiagramRequest, width: Int? = nil) throws(PromptError) -> String
    {
        do throws(DiagramError) {
            return try kind.draw(request, width: width ?? Self.columns).text.plain
        } catch {
            throw PromptError(error.reason)
        }
    }
}
