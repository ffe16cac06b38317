// Main.swift: from the command line to the output.
//
//     trace files -----.                                   .--DiagramKind--> text (txt)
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
// READ NEXT  Dispatch.swift

import Bytes
import Diagrams
import Disk
import Files
import Graphviz
import Identifiers
import Prompts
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

    // MARK: Input

    /// With `outlinesLongTraces`, reads them as a playground does (RunReader.swift), so that both number the episodes alike.
    static func loadHistory(_ sources: [String], outlinesLongTraces: Bool = false) throws(Failure) -> CausalHistory {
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
                ? HistoryLoader.overview(of: files, on: disk) : HistoryLoader.fullHistory(in: files, on: disk)
        } catch { throw Failure(reason: "\(error)") }
        guard history.count > 0 else {
            let first = history.problems.list.first.map { " The first problem: \($0)." } ?? ""
            throw Failure(
                reason: "found no trace events in `\(sources.joined(separator: "`, `"))`.\(first)\n"
                    + "Start each member with `etcd --trace-dir DIRECTORY`, and pass that directory. Without traces, "
                    + "`visualizer timeline LOG...` draws the members' roles from ordinary server logs.")
        }
        if let playground, let typed = try? disk.contents(of: joinPath(playground, "requests"), limit: 1 << 22) {
            history.promptRequests = typed.lossyText.split(separator: "\n").compactMap {
                PromptRequest(line: String($0))
            }
        }
        return history
    }

    static func showScenario(named name: String, _ command: DrawCommand) throws(Failure) {
        guard let demo = BuiltInScenario.named(name) else {
            let names = BuiltInScenario.all.map(\.name).joined(separator: ", ")
            throw Failure(reason: "unknown scenario `\(name)`; use \(names)", code: 2)
        }
        if command.has(.listEvents) { return try listEvents(of: demo, seed: command.seed) }
        let runs = try runs(of: demo, command)
        let format = command.format ?? .txt
        let request = runs.changed ?? runs.original
        guard format.isDiagram else { return try export(request.history, format, command) }
        if format == .html { return try replay(runs.original, otherFuture: runs.changed, command) }
        let usual = command.episode == nil ? DiagramKind(rawValue: demo.diagram) : nil
        try draw(command.diagram ?? usual ?? .timeline, request, command)
    }

    /// Runs a scenario. Its trace is written and read as lines, in the same way as the traces of real members.
    static func runScenario(_ demo: BuiltInScenario, seed: UInt64, whatIf: WhatIf? = nil) throws(Failure)
        -> CausalHistory
    {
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

    static func draw(_ kind: DiagramKind, _ command: DrawCommand) throws(Failure) {
        let isOverview =
            kind == .timeline && command.episode == nil && command.level != .details
            && !kind.needsDetails(for: command.filter)
        let history: CausalHistory
        do { history = try loadHistory(command.sources, outlinesLongTraces: isOverview || command.episode != nil) } catch {
            guard isOverview else { throw error }
            return try drawServerLogs(command, else: error)
        }
        var request = DiagramRequest(history, filter: command.filter, title: command.title)
        if kind != .mvcc, kind != .timeline || command.episode != nil, command.filter.request == nil {
            request.filter.hiddenKeys = [LoadRequest.prefix]
        }
        try draw(kind, request, command)
    }

    private static func draw(_ named: DiagramKind, _ request: DiagramRequest, _ command: DrawCommand) throws(Failure) {
        var request = request
        let kind = try mappingDiagramErrors { try command.choose(in: &request, as: named) }
        // These traces may come from machines whose clocks disagree, so we can't cut out the episode by time.
        if command.episode != nil, request.history.isExcerpt { request.history = try loadHistory(command.sources) }
        do { try command.setLevel(of: &request, for: kind) } catch { throw Failure(reason: error.description, code: 2) }
        // A scenario's title is about its whole run. A short diagram or a single request begins with its own answer.
        if request.level != .details || kind == .write || kind == .read { request.title = command.title }
        try write(mappingDiagramErrors { try kind.draw(request, width: textWidth(command)) }, command)
    }

    /// Turns a `DiagramError` into a failure of the program.
    static func mappingDiagramErrors<Value>(_ body: () throws -> Value) throws(Failure) -> Value {
        do { return try body() } catch { throw Failure(reason: "\(error)") }
    }

    static func write(_ diagram: Diagram, _ command: DrawCommand) throws(Failure) {
        var output = ByteBuffer()
        switch command.format ?? .txt {
        case .txt: output.append(terminalText(diagram.text, command))
        case .mermaid: output.append(try mappingDiagramErrors(diagram.mermaidSource))
        case let format: output = try encoded(diagram.canvas, as: format)
        }
        try write(output.view, command)
    }

    static func textWidth(_ command: DrawCommand) -> Int {
        let isTerminal = command.output == nil && StandardStream.output.isTerminal
        return command.width ?? (isTerminal ? StandardStream.output.columns : nil) ?? 100
    }

    static func terminalText(_ page: TextPage, _ command: DrawCommand) -> String {
        command.terminalText(page, terminalWantsColor: StandardStream.output.wantsColor)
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

    static func replay(_ request: DiagramRequest, otherFuture: DiagramRequest? = nil, _ command: DrawCommand)
        throws(Failure)
    {
        do { try request.requireKeys() } catch { throw Failure(reason: error.reason) }
        var output = ByteBuffer()
        output.append(Replay(request, predicts: command.has(.predict), otherFuture: otherFuture).html)
        try write(output.view, command)
    }

    private static func rendered(_ canvas: Canvas, _ format: DiagramFormat) throws(Failure) -> ByteBuffer {
        var output = ByteBuffer()
        do { try Graphviz.render(canvas.dot, as: format, into: &output) } catch {
            throw Failure(reason: "\(error)")
        }
        return output
    }

    static func export(_ source: CausalHistory, _ format: OutputFormat, _ command: DrawCommand) throws(Failure) {
        let history = command.has(.redact) ? source.redacted() : source
        switch format {
        case .ndjson:
            let buffer = LineTranscoder.lines(history.order.lazy.map { history.record(at: Int($0)) })
            try write(buffer.view, command)
        case .tla:
            let export = TLAExport(history)
            guard export.warnings.isEmpty else {
                let list = export.warnings.map { "  \($0)" }.joined(separator: "\n")
                let reason = "the public specification does not model parts of this history, so nothing was written:"
                throw Failure(reason: "\(reason)\n\(list)", code: 3)
            }
            try write(export.text, command)
        default:
            throw Failure(reason: "export can write ndjson or tla, not \(format.rawValue)", code: 2)
        }
        for problem in source.problems.list.prefix(20) { StandardStream.error.write("visualizer: \(problem)\n") }
    }

    static func write(_ bytes: ByteView, _ command: DrawCommand) throws(Failure) {
        guard let path = command.output else {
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
