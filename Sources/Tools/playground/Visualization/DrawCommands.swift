// DrawCommands.swift: `draw` and `replay`, which show what has happened in the cluster.
//
// Each member records its events in trace files. `draw` turns them into a timeline of numbered episodes, such as an
// election or a write, and `draw 3` shows one episode in detail. `replay` writes a web page that steps through the run.
//
//     parse (DrawGrammar.swift)  -->  read the traces (RunReader.swift)  -->  draw  -->  print or save
//
// Long traces are too slow to decode in full. For those we first read an outline, which has only the main events. We
// choose the episode from that, and then read the full detail around it.
//
// READ NEXT  RequestHistory.swift

import Bytes
import Diagrams
import Disk
import Files
import Graphviz
import Prompts
import Replay
import TraceModel

extension LocalCluster {
    func traceFiles() throws(DiskError) -> [String] { try HistoryLoader.files(at: traceDirectory, on: FileSystem()) }

    /// Builds the data for a replay or the live page. `isRingOnly` limits it to the view that shows the members in a
    /// ring. The keys written by `load` are hidden, because they would crowd out all the others.
    func replay(of history: CausalHistory, outline: CausalHistory, isRingOnly: Bool, as command: DrawCommand? = nil)
        -> Replay
    {
        var request = DiagramRequest(history, title: command?.title ?? "The playground \(name)")
        request.filter.keys = command?.filter.keys ?? []
        request.filter.hiddenKeys = [LoadRequest.prefix]
        var outline = outline
        outline.promptRequests = typedRequests
        return Replay(request, predicts: command?.has(.predict) == true, outline: outline, isRingOnly: isRingOnly)
    }
}

extension Session {
    /// The members' traces, as read at one moment.
    struct Traces {
        let reader: RunReader<FileSystem>
        /// The whole run: every event if the traces are short, and otherwise the outline.
        let overview: CausalHistory
    }

    // Members buffer their events for a few milliseconds, so we wait before reading their traces.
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
        // We check the parsed command rather than its words, so no way of spelling a file name gets past this.
        if pageCommand != nil, command.output != nil {
            throw PlaygroundError(
                "the page can't write files. Leave out the file name, and use the diagram's Download button")
        }
        if let tag = command[.tag], tag != cluster.name {
            throw PlaygroundError("this is the cluster \(cluster.name); run `playground draw --tag \(tag)` in a shell")
        }
        switch command.subcommand {
        case .kubernetes: try drawKubernetes(command)
        case .replay: try replay(command)
        default: try drawTraces(command)
        }
    }

    private func drawTraces(_ command: DrawCommand) throws(PlaygroundError) {
        // The page offers its Lecture button on every diagram, but the overall timeline has no lecture version.
        var command = command
        let isOverallTimeline = command.diagram == .timeline && command.episode == nil
        if pageCommand?.kind == .diagram, isOverallTimeline, command.level == .lecture { command.level = .plain }

        do {
            let (kind, request) = try diagramRequest(for: command)
            let diagram = try kind.draw(request, width: textWidth(for: command, orElse: Self.defaultDiagramColumns))
            if command.format == .mermaid { return try deliver(diagram.mermaidSource(), for: command) }
            try deliver(diagram.canvas, diagram.text, for: command)
        } catch let error as DiagramError {
            // A file name with an unknown extension is parsed as the subject to draw, so hint at that possibility.
            let mayBeFile = command.output == nil && command.subject?.contains(".") == true
            throw PlaygroundError(
                error.reason + (mayBeFile ? ". A file must end in \(OutputFormat.diagramExtensions)" : ""))
        } catch let error as DiskError {
            throw PlaygroundError("cannot read the traces: \(error)")
        } catch { throw PlaygroundError("\(error)") }
    }

    /// Works out which diagram a command asks for, and loads the events needed to draw it.
    private func diagramRequest(for command: DrawCommand) throws -> (kind: DiagramKind, request: DiagramRequest) {
        let traces = try readTraces()
        let reader = traces.reader
        let overview = traces.overview

        // An episode number from the live page refers to the page's timeline. That can be numbered differently from
        // ours, because it still has the episodes from trace files that have since been deleted.
        var timeline = overview
        if command.episode != nil, let pageOutline = pageCommand?.outline { timeline = pageOutline }
        var (kind, request) = try command.request(in: timeline)
        let earliestTracedTime = reader.deletedUntil ?? .min
        if pageCommand != nil, let start = request.episode?.start, start < earliestTracedTime {
            throw PlaygroundError(
                "that episode can't be drawn any more, because the members have deleted their oldest traces")
        }

        if reader.isOutlined, command.searchesAllEvents {
            throw PlaygroundError(
                "the traces are too long to filter here; use `visualizer` with `--tag \(cluster.name)`")
        }

        // The overview will do unless it's only an outline and the diagram needs individual messages. In that case, we
        // load the full detail for the period being drawn.
        request.history = overview
        let needsMessages = kind == .timeline ? request.level == .details : kind != .mvcc
        guard reader.isOutlined, needsMessages else { return (kind, request) }
        let focus = request.focus(of: kind)
        request.history = try reader.history(around: focus.time, for: focus.episode, in: overview)
        return (kind, request)
    }

    /// Reads all members' traces, retrying briefly if they're incomplete. Members flush independently, so a message can
    /// appear in the receiver's trace before it's in the sender's.
    func readTraces() throws(DiskError) -> Traces {
        let deadline = SystemClock.monotonicNanoseconds + Self.completeTraceTimeout
        while true {
            sleepUnlessInterrupted(for: Self.traceFlushDelay)
            var reader = try RunReader(cluster.traceFiles(), on: FileSystem())
            reader.running = cluster.runningMemberNames
            var history = try reader.overview()
            history.promptRequests = cluster.typedRequests
            let isComplete = history.truncatedMembers.isEmpty && history.problems.count == 0
            if isComplete || reader.isOutlined || SystemClock.monotonicNanoseconds > deadline {
                return Traces(reader: reader, overview: history)
            }
        }
    }

    /// Runs `replay [FILE.html]`. For long traces, the replay has the outline plus the newest events in full.
    private func replay(_ command: DrawCommand) throws(PlaygroundError) {
        sleepUnlessInterrupted(for: Self.replayFlushDelay)
        let (outline, history) = try FileSystem().wrapDiskErrors { () throws(DiskError) in
            var reader = try RunReader(
                cluster.traceFiles(), on: FileSystem(), budget: Self.replayBytes, isBounded: true)
            reader.running = cluster.runningMemberNames
            let outline = try reader.overview()
            let history = reader.isOutlined ? try reader.excerpt(from: nil, bytes: Self.replayBytes) : outline
            return (outline, history)
        }
        guard history.count > 0 else { throw PlaygroundError("\(cluster.traceDirectory) contains no events") }
        do { try DiagramRequest(history, filter: command.filter).requireKeys() } catch {
            throw PlaygroundError(error.reason)
        }
        let replay = cluster.replay(of: history, outline: outline, isRingOnly: false, as: command)
        try deliver(replay.html + kubernetesView(), for: command)
    }

    // MARK: Output

    /// Returns a text diagram's width in columns: the requested one, or the terminal's if that's where it's going.
    func textWidth(for command: DrawCommand, orElse fallback: Int) -> Int {
        if let width = command.width { return width }
        if command.output == nil, let columns = StandardStream.output.columns { return columns }
        return fallback
    }

    /// Saves or shows a diagram in the format that the command asks for.
    func deliver(_ canvas: Canvas, _ text: TextPage, for command: DrawCommand) throws(PlaygroundError) {
        let defaultFormat: OutputFormat = pageCommand?.kind == .diagram ? .svg : .txt
        switch command.format ?? defaultFormat {
        case .txt:
            let output = pageCommand == nil ? command.terminalText(text, terminalWantsColor: isColored) : text.plain
            try deliver(output, for: command)
        case .dot: try deliver(canvas.dot, for: command)
        case .svg: try deliver(canvas, as: .svg, for: command)
        case .png: try deliver(canvas, as: .png, for: command)
        case .pdf: try deliver(canvas, as: .pdf, for: command)
        default:
            throw PlaygroundError(
                "this diagram can be .svg, .png, .pdf, .dot or .txt; `replay` writes pages, `visualizer export` traces"
            )
        }
    }

    /// Saves text to the command's output file, or shows it if there's none.
    func deliver(_ text: String, for command: DrawCommand) throws(PlaygroundError) {
        guard let path = command.output else { return show(text.withoutTrailingNewline) }
        let bytes = ByteSlice(utf8: text)
        try FileSystem().writeWorldReadable(bytes.view, as: path)
        printLine(command.format == .html ? "The replay is \(path). Open it in a browser." : "The diagram is \(path).")
    }

    /// Renders an image and sends it to the output file, the live page or standard output.
    private func deliver(_ canvas: Canvas, as format: DiagramFormat, for command: DrawCommand) throws(PlaygroundError) {
        let image = try Self.rendered(canvas, as: format)
        if let path = command.output {
            try FileSystem().writeWorldReadable(image.view, as: path)
            printLine("The diagram is \(path).")
        } else if pageCommand?.kind == .diagram, format == .svg {
            pageCommand?.output = [image.view.lossyText]
        } else if isInteractive {
            throw PlaygroundError("a prompt can't print an image; name a file with -o, or leave out --format")
        } else {
            _ = StandardStream.output.write(image.view)
        }
    }

    /// Prints text. The page treats any response to `/diagram` as an image, so there the text only goes to its
    /// transcript.
    private func show(_ text: String) {
        guard let pageCommand, pageCommand.kind == .diagram else { return printLine(text) }
        pageCommand.prompt.print(text)
    }

    /// Renders a diagram as an image, using Graphviz.
    static func rendered(_ canvas: Canvas, as format: DiagramFormat) throws(PlaygroundError) -> ByteBuffer {
        var output = ByteBuffer()
        do { try Graphviz.render(canvas.dot, as: format, into: &output) } catch { throw PlaygroundError("\(error)") }
        if format == .svg {
            let finishedSVG = canvas.svg(finishing: output.view.lossyText)
            output.removeAll()
            output.append(finishedSVG)
        }
        return output
    }
}
