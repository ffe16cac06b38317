// Pictures.swift: draws what has just happened, from the traces of the members.
//
// Prompts.swift parses the command. If the traces are long, we choose the episode in their outline, and then read only the events
// around it (RunReader.swift).
//
// READ NEXT  TypedRequests.swift

import Bytes
import Diagrams
import Disk
import Files
import Graphviz
import Prompts
import TraceModel

extension Session {
    func draw(_ arguments: [String]) throws(Problem) {
        if arguments.first == "kubernetes" { return try drawKubernetes(arguments.dropFirst()) }
        var command: DrawCommand
        do { command = try DrawCommand(arguments) } catch { throw Problem(error.description) }
        do {
            let request = try request(for: &command)
            let picture = try command.kind.draw(request, width: StandardStream.output.columns ?? 80)
            guard let file = command.file else {
                StandardStream.output.write(Self.isColored ? picture.text.colored : picture.text.plain)
                return
            }
            let isMermaid = OutputFormat(ofFile: file) == .mermaid
            try save(picture.canvas, text: isMermaid ? picture.mermaidSource() : picture.text.plain, as: file)
        } catch let error as PictureError {
            let mayBeFile = command.file == nil && command.subject?.contains(".") == true
            throw Problem(error.reason + (mayBeFile ? ". A file must end in \(OutputFormat.diagramExtensions)" : ""))
        } catch { throw error as? Problem ?? Problem("cannot read the traces: \(error)") }
    }

    private func request(for command: inout DrawCommand) throws -> PictureRequest {
        let (reader, overview) = try readTraces()
        var request = try command.request(in: overview)
        let needsMessages = command.kind == .timeline ? command.level == .details : command.kind != .mvcc
        guard reader.isLong, needsMessages else { return request }
        let focus = request.focus(of: command.kind)
        request.history = try reader.history(around: focus.time, for: focus.episode)
        request.history.typedRequests = overview.typedRequests
        return request
    }

    /// The members write their events a few milliseconds later, so the last command may be missing in their traces at
    /// first, and a message may be in the receiver's trace before it is in the sender's.
    private func readTraces() throws(DiskError) -> (RunReader<FileSystem>, CausalHistory) {
        let end = SystemClock.monotonicNanoseconds + 400_000_000
        while true {
            _ = wait(upTo: 60_000_000) { false }
            var reader = try RunReader(
                HistoryLoader.files(at: cluster.traceDirectory, on: FileSystem()), on: FileSystem())
            reader.running = cluster.running
            var history = try reader.overview()
            history.typedRequests = cluster.typedRequests
            let isComplete = history.cutOff.isEmpty && history.problems.count == 0
            // While clients write all the time, some events are always missing.
            if isComplete || reader.isLong || SystemClock.monotonicNanoseconds > end { return (reader, history) }
        }
    }

    /// `text` is what a text format gets.
    func save(_ canvas: Canvas, text: String, as path: String) throws(Problem) {
        var output = ByteBuffer()
        switch OutputFormat(ofFile: path) {
        case .svg: output = try Self.rendered(canvas, as: .svg)
        case .png: output = try Self.rendered(canvas, as: .png)
        case .pdf: output = try Self.rendered(canvas, as: .pdf)
        case .dot: output.append(canvas.dot)
        case .txt, .mermaid: output.append(text)
        default:
            throw Problem(
                "a diagram must end in \(OutputFormat.diagramExtensions); `replay` writes pages, and `visualizer export` traces"
            )
        }
        try FileSystem().publish(output.view, as: path)
        say("The diagram is \(path).")
    }

    static func rendered(_ canvas: Canvas, as format: PictureFormat) throws(Problem) -> ByteBuffer {
        var output = ByteBuffer()
        do { try Graphviz.render(canvas.dot, as: format, into: &output) } catch { throw Problem("\(error)") }
        if format == .svg {
            let page = canvas.svg(finishing: output.view.lossyText)
            output.removeAll()
            output.append(page)
        }
        return output
    }
}
