// DrawCommands.swift: draws what has just happened, from the traces of the members.
//
// DrawGrammar.swift parses the command. If the traces are long, we choose the episode in their outline, and then read
// only the events around it (RunReader.swift).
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

    /// The keys of `load` are hidden, because they would crowd out all the others.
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
    func draw(_ arguments: [String]) throws(PlaygroundError) {
        switch try parseDrawCommand(arguments) {
        case .help(let text): show(text)
        case .run(let command): try execute(command)
        }
    }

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
        // The page shows its Lecture button on every diagram, although the timeline has no such form.
        var command = command
        if pageCommand?.kind == .diagram, command.diagram == .timeline, command.episode == nil,
            command.level == .lecture
        {
            command.level = .plain
        }
        do {
            let (kind, request) = try request(for: command)
            let diagram = try kind.draw(request, width: textWidth(for: command, orElse: 80))
            if command.format == .mermaid { return try deliver(diagram.mermaidSource(), for: command) }
            try deliver(diagram.canvas, diagram.text, for: command)
        } catch let error as DiagramError {
            let mayBeFile = command.output == nil && command.subject?.contains(".") == true
            throw PlaygroundError(
                error.reason + (mayBeFile ? ". A file must end in \(OutputFormat.diagramExtensions)" : ""))
        } catch let error as DiskError {
            throw PlaygroundError("cannot read the traces: \(error)")
        } catch { throw PlaygroundError("\(error)") }
    }

    private func request(for command: DrawCommand) throws -> (DiagramKind, DiagramRequest) {
        let (reader, overview) = try readTraces()
        // On the page, a number means what it does on the page's timeline, which still has the episodes of deleted files.
        var (kind, request) = try command.request(
            in: command.episode == nil ? overview : pageCommand?.outline ?? overview)
        if pageCommand != nil, let start = request.episode?.start, start < reader.deletedUntil ?? .min {
            throw PlaygroundError(
                "that episode can't be drawn any more, because the members have deleted their oldest traces")
        }
        // These filters search the whole run, so an excerpt would give the wrong answer.
        if reader.isOutlined, [.terms, .indexes, .window, .request].contains(where: command.has) {
            throw PlaygroundError(
                "the traces are too long to filter here; use `visualizer` with `--tag \(cluster.name)`")
        }

        request.history = overview
        let needsMessages = kind == .timeline ? request.level == .details : kind != .mvcc
        guard reader.isOutlined, needsMessages else { return (kind, request) }
        let focus = request.focus(of: kind)
        request.history = try reader.history(around: focus.time, for: focus.episode)
        request.history.promptRequests = overview.promptRequests
        return (kind, request)
    }

    /// The members write their events a few milliseconds later, so the last command may be missing in their traces at
    /// first, and a message may be in the receiver's trace before it is in the sender's.
    func readTraces() throws(DiskError) -> (RunReader<FileSystem>, CausalHistory) {
        let end = SystemClock.monotonicNanoseconds + 400_000_000
        while true {
            _ = wait(upTo: 60_000_000) { false }
            var reader = try RunReader(cluster.traceFiles(), on: FileSystem())
            reader.running = cluster.runningMemberNames
            var history = try reader.overview()
            history.promptRequests = cluster.typedRequests
            let isComplete = history.truncatedMembers.isEmpty && history.problems.count == 0
            // While clients write all the time, some events are always missing.
            if isComplete || reader.isOutlined || SystemClock.monotonicNanoseconds > end { return (reader, history) }
        }
    }

    /// `replay`, or `replay FILE.html`. Long traces keep their outline, and their newest 100,000 events or so.
    private func replay(_ command: DrawCommand) throws(PlaygroundError) {
        // The members write their events a few milliseconds later.
        _ = wait(upTo: 100_000_000) { false }
        let (outline, history) = try FileSystem().wrapDiskErrors { () throws(DiskError) in
            let budget = 25_000_000
            var reader = try RunReader(cluster.traceFiles(), on: FileSystem(), budget: budget, isBounded: true)
            reader.running = cluster.runningMemberNames
            let outline = try reader.overview()
            return (outline, reader.isOutlined ? try reader.excerpt(from: nil, bytes: budget) : outline)
        }
        guard history.count > 0 else { throw PlaygroundError("\(cluster.traceDirectory) contains no events") }
        do { try DiagramRequest(history, filter: command.filter).requireKeys() } catch {
            throw PlaygroundError(error.reason)
        }
        let replay = cluster.replay(of: history, outline: outline, isRingOnly: false, as: command)
        try deliver(replay.html + kubernetesView(), for: command)
    }

    // MARK: Output

    func textWidth(for command: DrawCommand, orElse fallback: Int) -> Int {
        command.width ?? (command.output == nil ? StandardStream.output.columns : nil) ?? fallback
    }

    /// Saves or shows a diagram in the format that the command asks for.
    func deliver(_ canvas: Canvas, _ text: TextPage, for command: DrawCommand) throws(PlaygroundError) {
        switch command.format ?? (pageCommand?.kind == .diagram ? .svg : .txt) {
        case .txt:
            try deliver(
                pageCommand == nil ? command.terminalText(text, terminalWantsColor: isColored) : text.plain,
                for: command)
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

    func deliver(_ text: String, for command: DrawCommand) throws(PlaygroundError) {
        guard let path = command.output else { return show(text.withoutTrailingNewline) }
        let bytes = ByteSlice(utf8: text)
        try FileSystem().writeWorldReadable(bytes.view, as: path)
        printLine(command.format == .html ? "The replay is \(path). Open it in a browser." : "The diagram is \(path).")
    }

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

    /// The page would take a reply to `/diagram` for an image, so there the text only goes to the transcript.
    private func show(_ text: String) {
        guard let pageCommand, pageCommand.kind == .diagram else { return printLine(text) }
        pageCommand.prompt.print(text)
    }

    static func rendered(_ canvas: Canvas, as format: DiagramFormat) throws(PlaygroundError) -> ByteBuffer {
        var output = ByteBuffer()
        do { try Graphviz.render(canvas.dot, as: format, into: &output) } catch { throw PlaygroundError("\(error)") }
        if format == .svg {
            let page = canvas.svg(finishing: output.view.lossyText)
            output.removeAll()
            output.append(page)
        }
        return output
    }
}
