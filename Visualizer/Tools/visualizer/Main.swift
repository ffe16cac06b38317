// Main.swift: from the command line to the output.
//
//     --from files ----.                                   .--DiagramKind--> text (txt)
//                      +--HistoryLoader--> CausalHistory --+            '--> canvas --> dot --Graphviz--> svg, png, pdf
//     demo --Scenario--'                                   |--Replay--> html
//                                                          '--> trace lines (ndjson), TLAExport (tla), Exports
//
// EXIT CODES   0  success
//              1  no output, for example because there was nothing to draw
//              2  the command line is wrong
//              3  the TLA+ specification cannot express this history
//              4  `explain` has found a cause
//              5  `explain` cannot tell
//
// READ NEXT  VisualizerOptions.swift

import Bytes
import Catalogue
import Diagrams
import Disk
import Files
import Graphviz
import Identifiers
import ProjectVersion
import Replay
import Simulation
import TLAExport
import Trace
import TraceModel

@main
enum Visualizer {
    /// Ends the program with a message and an exit code.
    struct Failure: Error {
        var reason: String
        var code: Int32 = 1
    }

    static func main() {
        StandardStream.ignoreClosedPipes()
        do throws(Failure) {
            try run(Array(ThisProcess.commandLine.dropFirst()))
        } catch {
            StandardStream.error.write("visualizer: \(error.reason)\n")
            ThisProcess.exit(error.code)
        }
    }

    static func run(_ arguments: [String]) throws(Failure) {
        let options: Options
        do { options = try Options(arguments) } catch { throw Failure(reason: error.reason, code: 2) }
        switch options.command {
        case .help: StandardStream.output.write(Options.help)
        case .version: StandardStream.output.write(ProjectVersion.line)
        case .demoList:
            for demo in KnownScenario.all {
                StandardStream.output.write(TextPage.fitted(demo.name, 21) + "\(demo.title) (\(demo.diagram))\n")
            }
        case .ruleList: listRules()
        case .withoutRule(let name): try show(without: name, options)
        case .demo(let name): try show(demo: name, options)
        case .diagram(let kind): try draw(kind, options)
        case .replay:
            try replay(DiagramRequest(try load(options.sources), filter: options.filter, title: options.title), options)
        case .messageList: StandardStream.output.write(Catalogue.page)
        case .explain: try explain(options)
        case .kubernetes: try tellKubernetes(options)
        case .storage: try drawStorage(options)
        case .export: try export(try load(options.sources), options.format ?? .ndjson, options)
        }
    }

    // MARK: Input

    /// With `outlinesLongTraces`, reads them as a playground does (RunReader.swift), so that both number the episodes alike.
    private static func load(_ sources: [String], outlinesLongTraces: Bool = false) throws(Failure) -> CausalHistory {
        let disk = FileSystem()
        // A playground's directory has its traces one level down.
        let playground = sources.first { source in
            ["trace", "flags"].allSatisfy { (try? disk.status(of: joinPath(source, $0))) != nil }
        }
        var history: CausalHistory
        do throws(DiskError) {
            var files: [String] = []
            for source in sources {
                files += try HistoryLoader.files(
                    at: source == playground ? joinPath(source, "trace") : source, on: disk)
            }
            history =
                try outlinesLongTraces
                ? HistoryLoader.overview(of: files, on: disk) : HistoryLoader.everything(in: files, on: disk)
        } catch { throw Failure(reason: "\(error)") }
        guard history.count > 0 else {
            let first = history.problems.list.first.map { " The first problem: \($0)." } ?? ""
            throw Failure(
                reason: "found no trace events in `\(sources.joined(separator: "`, `"))`.\(first)\n"
                    + "Start each member with `etcd --trace-dir DIRECTORY`, and pass that directory to --from. Without traces, "
                    + "`visualizer timeline --from LOG...` draws the members' roles from ordinary server logs.")
        }
        if let playground, let typed = try? disk.contents(of: joinPath(playground, "requests"), limit: 1 << 22) {
            history.typedRequests = typed.lossyText.split(separator: "\n").compactMap { TypedRequest(line: String($0)) }
        }
        return history
    }

    private static func show(demo name: String, _ options: Options) throws(Failure) {
        guard let demo = KnownScenario.named(name) else {
            let names = KnownScenario.all.map(\.name).joined(separator: ", ")
            throw Failure(reason: "unknown scenario `\(name)`; use \(names)", code: 2)
        }
        if options.listsEvents { return try listEvents(of: demo, seed: options.seed) }
        let runs = try runs(of: demo, options)
        let (format, request) = (options.format ?? .txt, runs.changed ?? runs.original)
        guard format.isDiagram else { return try export(request.history, format, options) }
        if format == .html { return try replay(runs.original, otherFuture: runs.changed, options) }
        let usual = options.episode == nil ? DiagramKind(rawValue: demo.diagram) : nil
        try draw(options.diagram ?? usual ?? .timeline, request, options)
    }

    /// Runs a scenario. Its trace is written and read as lines, in the same way as the traces of real members.
    static func play(_ demo: KnownScenario, seed: UInt64, whatIf: WhatIf? = nil) throws(Failure) -> CausalHistory {
        let trace = ClusterTrace()
        do { _ = try Scenario(tracingTo: trace, whatIf: whatIf).run(demo.script(seed: seed)) } catch {
            let location = "line \(error.line) of the scenario `\(demo.name)`"
            throw Failure(reason: "with seed \(seed), \(location) does not happen as expected: \(error.reason)")
        }
        return history(of: trace, named: demo.name)
    }

    static func history(of trace: ClusterTrace, named name: String) -> CausalHistory {
        var loader = HistoryLoader()
        loader.isComplete = true
        let lines = trace.lines()
        loader.load(lines.view, named: name)
        return loader.finish()
    }

    // MARK: Output

    private static func draw(_ kind: DiagramKind, _ options: Options) throws(Failure) {
        let isOverview =
            kind == .timeline && options.episode == nil && options.level != .details
            && !kind.needsDetails(for: options.filter)
        let history: CausalHistory
        do { history = try load(options.sources, outlinesLongTraces: isOverview || options.episode != nil) } catch {
            guard isOverview else { throw error }
            return try drawLogs(options, else: error)
        }
        var request = DiagramRequest(history, filter: options.filter, title: options.title)
        if kind != .mvcc, kind != .timeline || options.episode != nil, options.filter.request == nil {
            request.filter.hiddenKeys = [LoadRequest.prefix]
        }
        try draw(kind, request, options)
    }

    private static func draw(_ named: DiagramKind, _ request: DiagramRequest, _ options: Options) throws(Failure) {
        var (kind, request) = (named, request)
        if let number = options.episode {
            kind = try drawing { try request.choose(episode: number, as: named) }
            // These traces may come from machines whose clocks disagree, so we can't cut out the episode by time.
            if request.history.isExcerpt { request.history = try load(options.sources) }
        }
        if let subject = options.subject { try drawing { try request.choose(subject: subject, for: kind) } }
        if let reason = kind.rejection(of: options.filter) { throw Failure(reason: reason, code: 2) }
        let needsDetails = kind.needsDetails(for: options.filter)
        if needsDetails || kind == .timeline, options.level == .lecture {
            throw Failure(reason: "--lecture draws a whole episode, not a timeline or a filtered part", code: 2)
        }
        (request.level, request.isFigureOnly) = (needsDetails ? .details : options.level, options.isFigureOnly)
        // A short diagram begins with its answer, and not with the title of a scenario.
        if request.level != .details { request.title = options.title }
        try write(drawing { try kind.draw(request, width: textWidth(options)) }, options)
    }

    /// Turns a `DiagramError` into a failure of the program.
    static func drawing<Value>(_ body: () throws -> Value) throws(Failure) -> Value {
        do { return try body() } catch { throw Failure(reason: "\(error)") }
    }

    static func write(_ diagram: Diagram, _ options: Options) throws(Failure) {
        var output = ByteBuffer()
        switch options.format ?? .txt {
        case .txt: output.append(printed(diagram.text, options))
        case .mermaid: output.append(try drawing(diagram.mermaidSource))
        case let format: output = try encoded(diagram.canvas, as: format)
        }
        try write(output.view, options)
    }

    static func textWidth(_ options: Options) -> Int {
        let isTerminal = options.output == nil && StandardStream.output.isTerminal
        return options.width ?? (isTerminal ? StandardStream.output.columns : nil) ?? 100
    }

    static func printed(_ page: TextPage, _ options: Options) -> String {
        let wantsColor = options.output == nil && StandardStream.output.wantsColor
        return options.color == "always" || (options.color != "never" && wantsColor) ? page.colored : page.plain
    }

    static func encoded(_ canvas: Canvas, as format: OutputFormat) throws(Failure) -> ByteBuffer {
        var output = ByteBuffer()
        switch format {
        case .dot: output.append(canvas.dot)
        case .svg:
            let page = try rendered(canvas, .svg)
            output.append(canvas.svg(finishing: page.view.lossyText))
        case .png: output = try rendered(canvas, .png)
        case .pdf: output = try rendered(canvas, .pdf)
        case .html: throw Failure(reason: "a diagram cannot be html; use `replay` for a page", code: 2)
        default:
            throw Failure(reason: "this diagram can be svg, png, pdf, dot or txt; use `export` for traces", code: 2)
        }
        return output
    }

    static func replay(_ request: DiagramRequest, otherFuture: DiagramRequest? = nil, _ options: Options)
        throws(Failure)
    {
        do { try request.requireKeys() } catch { throw Failure(reason: error.reason) }
        var output = ByteBuffer()
        output.append(Replay(request, predicts: options.predicts, otherFuture: otherFuture).html)
        try write(output.view, options)
    }

    private static func rendered(_ canvas: Canvas, _ format: DiagramFormat) throws(Failure) -> ByteBuffer {
        var output = ByteBuffer()
        do { try Graphviz.render(canvas.dot, as: format, into: &output) } catch {
            throw Failure(reason: "\(error)")
        }
        return output
    }

    static func export(_ source: CausalHistory, _ format: OutputFormat, _ options: Options) throws(Failure) {
        let history = options.redacts ? source.redacted() : source
        switch format {
        case .ndjson:
            let buffer = LineTranscoder.lines(history.order.lazy.map { history.record(at: Int($0)) })
            try write(buffer.view, options)
        case .tla:
            let export = TLAExport(history)
            guard export.remarks.isEmpty else {
                let list = export.remarks.map { "  \($0)" }.joined(separator: "\n")
                let reason = "the public specification does not model parts of this history, so nothing was written:"
                throw Failure(reason: "\(reason)\n\(list)", code: 3)
            }
            try write(export.text, options)
        default:
            throw Failure(reason: "export can write ndjson or tla, not \(format.rawValue)", code: 2)
        }
        for problem in source.problems.list.prefix(20) { StandardStream.error.write("visualizer: \(problem)\n") }
    }

    static func write(_ bytes: ByteView, _ options: Options) throws(Failure) {
        guard let path = options.output else {
            // The disk is full, or the reader of a pipe has ended, as in `| head`.
            if !StandardStream.output.write(bytes) { ThisProcess.exit(1) }
            return
        }
        try write(bytes, to: path)
    }

    static func write(_ bytes: ByteView, to path: String) throws(Failure) {
        do {
            var how = OpenMode.replacing
            how.permissions = .shared
            try FileSystem().open(path, how).write(bytes, at: 0)
        } catch { throw Failure(reason: "\(path): \(error)") }
    }
}
