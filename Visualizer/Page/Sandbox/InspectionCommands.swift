// InspectionCommands.swift: the sandbox's `draw` and `logs` commands, which show what happened as text.
//
// Both render the simulated cluster's trace with the same code as the `visualizer` tool. The catch is that the sandbox
// only keeps the last few seconds of Raft messages (TracePruning.swift). The diagram of an older episode, such as an
// election or a write, would be incomplete, so we refuse to draw it. The summary timeline and the diagram of a key's
// revisions (MVCC) don't need the messages, and work for the whole run.
//
// READ NEXT  Animation.swift

import Commands
import Drawing
import History
import Identifiers
import Simulator
import Trace

extension Sandbox {
    private static let defaultColumns = 80
    /// How much of the trace `logs` shows.
    private static let logWindowNanoseconds: Int64 = 2_000_000_000

    func draw(_ arguments: [String]) throws(PromptError) {
        switch try DrawGrammar(of: .draw).parse(arguments) {
        case .help(let text): print(text)
        case .run(let command): try draw(command)
        }
    }

    private func draw(_ command: DrawCommand) throws(PromptError) {
        let format = command.format ?? .txt
        let isPlainText = format == .txt && command.output == nil && !command.has(.color)
        guard command.diagram != nil, isPlainText, !command.has(.tag) else {
            throw PromptError("only `playground` can draw this; this page has plain text, no files and no Kubernetes")
        }

        var (kind, request) = try command.request(in: history(of: command.cluster))

        // A detailed timeline lists individual events, so by default it only covers the part that hasn't been pruned.
        let isDetailedTimeline = kind == .timeline && request.level == .details
        if isDetailedTimeline, fullTraceStart > 0, request.filter.time == nil {
            request.filter.time = fullTraceStart...Int64.max
        }

        let needsMessages = kind != .mvcc && kind != .timeline
        if needsMessages, request.focus(of: kind).time.lowerBound < fullTraceStart {
            let seconds = Self.fullTraceMilliseconds / 1000
            throw PromptError("that episode is too old. This page keeps \(seconds) s of messages; rewind to see it")
        }
        print(try render(request, as: kind, width: command.width))
    }

    /// The requests that the user entered, with their timing and outcome as the client saw them. The members' traces
    /// can't provide that: a request to a dead member, for example, leaves no event.
    var promptRequests: [PromptRequest] {
        lines.compactMap { line in
            guard line.member != nil, !line.isAutomatic else { return nil }

            var reply = ClientReply.missing
            var endTime = cluster.now
            if let output = line.outputs.first {
                reply = output.isError ? .failure(output.detail) : .success
                endTime = output.time
            }
            return PromptRequest(
                InputLine(line.text).words, from: nanoseconds(fromMilliseconds: line.time),
                to: nanoseconds(fromMilliseconds: endTime), reply: reply)
        }
    }

    /// Executes `logs` for the given members, or for all if there are none. A simulated member has no server process to
    /// write a log file, so we show its latest trace events instead.
    func showEvents(of members: [MemberID]) throws(PromptError) {
        let history = history(of: .all)
        var request = DiagramRequest(history, title: "A simulated member has no log file. These are the last events.")
        request.filter.members = members.map(cluster.name)
        let allEvents = history.displayOrder()
        let events = allEvents.filter {
            members.isEmpty || members.contains(history.record(at: $0.event).member)
        }

        // Count back from the last event rather than from now, so there's something to show for a stopped member.
        let lastEventTime = (events.last?.moment ?? 0) - (allEvents.first?.moment ?? 0)
        request.filter.time = (lastEventTime - Self.logWindowNanoseconds)...lastEventTime
        print(try render(request, as: .timeline))
    }

    private func render(
        _ request: DiagramRequest, as kind: DiagramKind, width: Int? = nil
    ) throws(PromptError) -> String {
        do throws(DiagramError) {
            return try kind.draw(request, width: width ?? Self.defaultColumns).text.plain
        } catch {
            throw PromptError(error.reason)
        }
    }
}
