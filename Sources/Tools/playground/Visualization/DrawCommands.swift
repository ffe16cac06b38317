// DrawCommands.swift: `draw` and `replay`, which show what has happened in the cluster.
//
// Each member records its events in trace files. `draw` turns them into a timeline of numbered episodes, such as an
// election or a write, and `draw 3` shows one episode in detail. `replay` writes a web page that steps through the run.
//
//     parse (DrawGrammar.swift)  -->  read the traces (RunReader.swift)  -->  draw  -->  deliver (DiagramOutput.swift)
//
// We first read an overview of the whole run, and choose the episode from that. If the traces are short, the overview
// has every event. Long traces are too slow to decode in full, so their overview is an outline with only the main
// events, and we then read the full detail around the episode.
//
// A command comes from the terminal or from the live page (`playground --page`). Whoever has the page's URL could be on
// another machine, so the page isn't allowed to write files.
//
// READ NEXT  DiagramOutput.swift

import Bytes
import Commands
import Disk
import Drawing
import Files
import History
import Replay

extension LocalCluster {
    func traceFiles() throws(DiskError) -> [String] { try HistoryLoader.files(at: traceDirectory, on: FileSystem()) }

    /// Builds the data for a replay or the live page. `isRingOnly` limits it to the view that shows the members in a
    /// ring. The keys written by `load` are hidden, because they would crowd out all the others.
    func makeReplay(
        of history: CausalHistory, overview: CausalHistory, isRingOnly: Bool, includesCode: Bool = true,
        as command: DrawCommand? = nil
    ) -> Replay {
        var request = DiagramRequest(history, title: command?.title ?? "The playground \(name)")
        request.filter.keys = command?.filter.keys ?? []
        request.filter.hiddenKeys = [LoadRequest.prefix]
        var overview = overview
        overview.promptRequests = typedRequests
        return Replay(
            request, predicts: command?.has(.predict) == true, overview: overview, isRingOnly: isRingOnly,
            includesCode: includesCode)
    }
}

extension Session {
    /// The members' traces, as read at one moment.
    struct Traces {
        let reader: RunReader<FileSystem>
        /// The whole run: every event if the traces are short, and otherwise the outline.
        let overview: CausalHistory
    }

    // Members buffer their events for a few milliseconds, so we wait before reading their traces. A replay waits
    // longer, because it only reads them once.
    private static let traceFlushDelay: Nanoseconds = .milliseconds(60)
    private static let replayFlushDelay: Nanoseconds = .milliseconds(100)
    /// How long we keep rereading incomplete traces. Under constant load, some events will always be missing.
    private static let completeTraceTimeout: Nanoseconds = .milliseconds(400)
    /// How much trace data a replay includes in full detail, which comes to roughly 100,000 events.
    private static let replayBytes = 25_000_000
    private static let defaultDiagramColumns = 80

    func draw(_ arguments: [String]) throws(PlaygroundError) {
        switch try parseDrawCommand(arguments) {
        case .help(let text): show(text)
        case .run(let command): try execute(command)
        }
    }

    /// Runs a parsed `draw` or `replay` command.
    func execute(_ command: DrawCommand) throws(PlaygroundError) {
        try checkIsAllowed(command)
        switch command.subcommand {
        case .kubernetes: try drawKubernetes(command)
        case .replay: try writeReplay(command)
        default: try drawTraces(command)
        }
    }

    private func checkIsAllowed(_ command: DrawCommand) throws(PlaygroundError) {
        // We check the parsed command rather than its words, so no way of spelling a file name gets past this.
        if isFromPage, command.output != nil {
            throw PlaygroundError(
                "the page can't write files. Leave out the file name, and use the diagram's Download button")
        }
        if let tag = command[.tag], tag != cluster.name {
            throw PlaygroundError("this is the cluster \(cluster.name); run `playground draw --tag \(tag)` in a shell")
        }
    }

    /// Runs `draw`: works out which diagram the command asks for, draws it and delivers it.
    private func drawTraces(_ command: DrawCommand) throws(PlaygroundError) {
        // The page's diagram dialog always has a button for `--lecture`, which draws an episode as a space-time
        // diagram. The timeline of the whole run has no such version, so it stays as it is.
        var command = command
        let isOverallTimeline = command.diagram == .timeline && command.episode == nil
        if pageWantsImage, isOverallTimeline, command.level == .lecture { command.level = .plain }

        do {
            let traces = try readTraces(of: command.cluster)
            var (kind, request) = try chooseDiagram(for: command, in: traces)
            request.history = try events(toDraw: kind, request, from: traces)
            let diagram = try kind.draw(request, width: textWidth(for: command, orElse: Self.defaultDiagramColumns))
            if command.format == .mermaid {
                try deliverText(diagram.mermaidSource(), for: command)
            } else {
                try deliverDiagram(diagram.canvas, diagram.text, for: command)
            }
            printHints(diagram.hints, for: command)
        } catch let error as DiagramError {
            // A file name with an unknown extension is parsed as the subject to draw, so hint at that possibility.
            let mayBeFile = command.output == nil && command.subject?.contains(".") == true
            throw PlaygroundError(
                error.reason + (mayBeFile ? ". A file must end in \(OutputFormat.diagramExtensions)" : ""))
        } catch let error as DiskError {
            throw PlaygroundError("cannot read the traces: \(error)")
        } catch { throw PlaygroundError("\(error)") }
    }

    /// Works out which diagram and episode a command asks for. Throws if the traces aren't enough to draw it.
    private func chooseDiagram(for command: DrawCommand, in traces: Traces) throws -> (DiagramKind, DiagramRequest) {
        // An episode number from the live page refers to the page's own overview. That can be numbered differently from
        // ours, because it still has the episodes from trace files that have since been deleted.
        var numberedOverview = traces.overview
        if command.episode != nil, !command.has(.cluster), let pageOverview = pageCommand?.overview {
            numberedOverview = pageOverview
        }
        var (kind, request) = try command.request(in: numberedOverview)
        request.history = traces.overview

        let earliestTracedTime = traces.reader.deletedUntil ?? .min
        if isFromPage, let start = request.episode?.start, start < earliestTracedTime {
            throw PlaygroundError(
                "that episode can't be drawn any more, because the members have deleted their oldest traces")
        }
        if traces.reader.isOutlined, command.searchesAllEvents {
            throw PlaygroundError(
                "the traces are too long to filter here; use `visualizer` with `--tag \(cluster.name)`")
        }
        return (kind, request)
    }

    /// Returns the events that a diagram needs. The overview will do, unless it's an outline and the diagram shows
    /// individual messages. In that case, we load the full detail for the period being drawn.
    private func events(toDraw kind: DiagramKind, _ request: DiagramRequest, from traces: Traces) throws
        -> CausalHistory
    {
        let showsMessages =
            switch kind {
            case .mvcc: false
            case .timeline: request.level == .details
            default: true
            }
        guard traces.reader.isOutlined, showsMessages else { return traces.overview }
        let focus = request.focus(of: kind)
        return try traces.reader.history(around: focus.time, for: focus.episode, in: traces.overview)
    }

    /// Reads all members' traces, retrying briefly if they're incomplete. Members flush independently, so a message can
    /// appear in the receiver's trace before it's in the sender's.
    func readTraces(of chosenCluster: ClusterChoice = .latest) throws(DiskError) -> Traces {
        let deadline = SystemClock.monotonicNanoseconds + Self.completeTraceTimeout
        while true {
            sleepUnlessInterrupted(for: Self.traceFlushDelay)
            var reader = try RunReader(cluster.traceFiles(), on: FileSystem())
            reader.cluster = chosenCluster
            reader.running = cluster.runningMemberNames
            var history = try reader.overview()
            history.promptRequests = cluster.typedRequests
            let isComplete = history.truncatedMembers.isEmpty && history.problems.count == 0
            if isComplete || reader.isOutlined || SystemClock.monotonicNanoseconds > deadline {
                return Traces(reader: reader, overview: history)
            }
        }
    }

    /// Runs `replay [FILE.html]`. If Kubernetes uses the cluster, the page also gets a view of its objects.
    private func writeReplay(_ command: DrawCommand) throws(PlaygroundError) {
        let (overview, history) = try FileSystem().wrapDiskErrors { () throws(DiskError) in
            try readTracesForReplay(of: command.cluster)
        }
        guard history.count > 0 else { throw PlaygroundError("\(cluster.traceDirectory) contains no events") }
        do { try command.checkCluster(of: history) } catch { throw PlaygroundError(error.description) }
        do {
            try DiagramRequest(history, filter: command.filter).requireKeys()
        } catch {
            throw PlaygroundError(error.reason)
        }
        let replay = cluster.makeReplay(of: history, overview: overview, isRingOnly: false, as: command)
        try deliverText(replay.html + kubernetesView(), for: command)
    }

    /// Returns an overview of the whole run, and as many of its newest events as fit in a replay.
    private func readTracesForReplay(of chosenCluster: ClusterChoice) throws(DiskError) -> (
        overview: CausalHistory, history: CausalHistory
    ) {
        sleepUnlessInterrupted(for: Self.replayFlushDelay)

        // A bounded outline forgets old requests, so that even a very long run fits in a page.
        var reader = try RunReader(
            cluster.traceFiles(), on: FileSystem(), budget: Self.replayBytes, hasBoundedOutlines: true)
        reader.cluster = chosenCluster
        reader.running = cluster.runningMemberNames

        // A replay steps through one cluster.
        var overview = try reader.overview()
        overview.otherHistories = []
        guard reader.isOutlined else { return (overview, overview) }
        return (overview, try reader.excerpt(from: nil, bytes: Self.replayBytes))
    }
}
