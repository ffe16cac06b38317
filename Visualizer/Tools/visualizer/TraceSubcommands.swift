// TraceSubcommands.swift: the subcommands that turn traces into a diagram, an interactive replay or an export.
//
// A diagram shows either the whole run, as a timeline, or one episode from it, such as an election or a write. A replay
// is a web page for stepping through the run, and an export is the merged trace in a format for other tools. The `demo`
// subcommand calls the same functions with traces from the simulator.
//
// READ NEXT  StoredKeysCommand.swift

import Bytes
import Commands
import Disk
import Drawing
import Files
import History
import Replay
import TLAExport
import Trace

extension Visualizer {
    /// Keeps a badly corrupted trace from flooding the terminal with warnings.
    private static let maxReportedProblems = 20

    /// Loads the command's sources and draws them.
    static func draw(_ kind: DiagramKind, _ command: DrawCommand) throws(Failure) {
        let showsWholeRun = kind == .timeline && command.episode == nil
        let isOverview = showsWholeRun && command.level != .details && !kind.needsDetails(for: command.filter)

        // An outline of a long trace is enough to draw an overview, or to find an episode and read the events around
        // it.
        let history: CausalHistory
        let reader: RunReader<FileSystem>?
        do {
            (history, reader) = try load(
                command, outlinesLongTraces: isOverview || command.episode != nil || command.wantsLatestEpisode)
        } catch {
            // The sources may be ordinary server logs, which only have enough information for an overview.
            guard isOverview, !command.has(.cluster) else { throw error }
            return try drawServerLogs(command, else: error)
        }

        // Hide the playground's background load, except in MVCC diagrams and whole-run timelines.
        var request = DiagramRequest(history, filter: command.filter, title: command.title)
        if kind != .mvcc, !showsWholeRun {
            request.filter.hiddenKeys = [LoadRequest.prefix]
        }
        try draw(kind, request, command, detailsFrom: isOverview ? nil : reader)
    }

    /// Draws a history that's already loaded. Selecting an episode by number can change the kind of diagram. If the
    /// history is an outline, `reader` supplies the rest of the episode's events.
    static func draw(
        _ requestedKind: DiagramKind, _ request: DiagramRequest, _ command: DrawCommand,
        detailsFrom reader: RunReader<FileSystem>? = nil
    ) throws(Failure) {
        var request = request
        let kind = try mappingDiagramErrors { try command.choose(in: &request, as: requestedKind) }

        if reader != nil, command.searchesAllEvents {
            request.history = try loadHistory(command)
        } else if let reader {
            let focus = request.focus(of: kind)
            do {
                request.history = try reader.history(around: focus.time, for: focus.episode, in: request.history)
            } catch {
                throw Failure(reason: "\(error)")
            }
        }

        do {
            try command.setLevel(of: &request, for: kind)
        } catch {
            throw Failure(reason: error.description, code: .usage)
        }

        if kind == .timeline, request.level == .details, command.format == .ndjson {
            let lines = try mappingDiagramErrors { try EventList.jsonLines(request).slice() }
            return try write(lines.view, command)
        }

        // A scenario's title describes its whole run. Short diagrams and those of a single request have their own
        // headline, which only an explicit `--title` replaces.
        let hasOwnHeadline = request.level != .details || kind == .write || kind == .read
        if hasOwnHeadline { request.title = command.title }

        let diagram = try mappingDiagramErrors { try kind.draw(request, width: textWidth(command)) }
        try write(diagram, command)
    }

    /// Writes the replay page. `alternative` is an optional second run to compare with the first.
    static func replay(
        _ request: DiagramRequest, alternative: DiagramRequest? = nil, _ command: DrawCommand
    ) throws(Failure) {
        do {
            try request.requireKeys()
        } catch {
            throw Failure(reason: error.reason)
        }
        let replay = Replay(request, predicts: command.has(.predict), alternative: alternative)
        try write(text: replay.html, command)
    }

    /// Writes the history as JSON lines, or as input for etcd's TLA+ specification. Then warns about any problems that
    /// were found while loading it.
    static func export(_ source: CausalHistory, _ format: OutputFormat, _ command: DrawCommand) throws(Failure) {
        let history = command.has(.redact) ? source.redacted() : source
        switch format {
        case .ndjson:
            let buffer = LineTranscoder.lines(history.order.lazy.map { history.record(at: Int($0)) })
            try write(buffer.view, command)
        case .tla:
            let export = TLAExport(history)
            guard export.warnings.isEmpty else {
                let warnings = export.warnings.map { "  \($0)" }.joined(separator: "\n")
                let reason = "the public specification does not model parts of this history, so nothing was written:"
                throw Failure(reason: "\(reason)\n\(warnings)", code: .unsupportedHistory)
            }
            try write(export.text, command)
        default:
            throw Failure(reason: "export can write ndjson or tla, not \(format.rawValue)", code: .usage)
        }

        if let otherClusters = source.otherClusters { StandardStream.error.write("visualizer: \(otherClusters)\n") }
        for problem in source.problems.list.prefix(maxReportedProblems) {
            StandardStream.error.write("visualizer: \(problem)\n")
        }
    }
}
