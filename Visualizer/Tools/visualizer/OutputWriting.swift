// OutputWriting.swift: encodes a subcommand's result and writes it to a file or to standard output.
//
// A diagram comes in two forms: a `TextPage` for the terminal, and a `Canvas` of positioned shapes. To get an image, we
// convert the canvas to Graphviz's DOT language and have Graphviz render it as SVG, PNG or PDF. The functions here take
// the parsed command for its output options, such as `--format`, `--width` and `--output`.
//
// READ NEXT  ScenarioDemo.swift

import Bytes
import Commands
import Disk
import Drawing
import Evidence
import Files
import Graphviz

extension Visualizer {
    /// The width of text output, in columns, when neither `--width` nor a terminal determines it.
    static let defaultTextWidth = 100

    /// Returns the number of columns available to a text diagram.
    static func textWidth(_ command: DrawCommand) -> Int {
        if let width = command.width { return width }
        guard command.output == nil, StandardStream.output.isTerminal else { return defaultTextWidth }
        return StandardStream.output.columns ?? defaultTextWidth
    }

    // MARK: Encoding

    /// Converts a canvas to DOT or an image format. Any other format is a usage error.
    static func encoded(_ canvas: Canvas, as format: OutputFormat) throws(Failure) -> ByteBuffer {
        var output = ByteBuffer()
        switch format {
        case .dot: output.append(canvas.dot)
        case .svg:
            let rawSVG = try rendered(canvas, .svg)
            output.append(canvas.svg(finishing: rawSVG.view.lossyText))
        case .png: output = try rendered(canvas, .png)
        case .pdf: output = try rendered(canvas, .pdf)
        case .html: throw Failure(reason: "a diagram cannot be html; use `replay` for a page", code: .usage)
        default:
            throw Failure(
                reason: "this diagram can be svg, png, pdf, dot or txt; use `export` for traces", code: .usage)
        }
        return output
    }

    private static func rendered(_ canvas: Canvas, _ format: DiagramFormat) throws(Failure) -> ByteBuffer {
        var output = ByteBuffer()
        do {
            try Graphviz.render(canvas.dot, as: format, into: &output)
        } catch {
            throw Failure(reason: "\(error)")
        }
        return output
    }

    // MARK: Writing

    /// Writes a diagram in the command's format, which defaults to text.
    static func write(_ diagram: Diagram, _ command: DrawCommand) throws(Failure) {
        switch command.format ?? .txt {
        case .txt: return try write(page: diagram.text, command)
        case .mermaid: try write(text: mappingDiagramErrors(diagram.mermaidSource), command)
        case let format: try write(diagram.canvas, as: format, command)
        }
        printHints(diagram.hints)
    }

    /// Prints the hints that an image leaves out. They go to standard error, since the image may be on standard output.
    static func printHints(_ hints: [String]) {
        for hint in hints { StandardStream.error.write("\(hint)\n") }
    }

    static func write(_ canvas: Canvas, as format: OutputFormat, _ command: DrawCommand) throws(Failure) {
        let output = try encoded(canvas, as: format)
        try write(output.view, command)
    }

    /// Writes a text diagram, in color if the options and the terminal call for it.
    static func write(page: TextPage, _ command: DrawCommand) throws(Failure) {
        try write(text: command.terminalText(page, terminalWantsColor: StandardStream.output.wantsColor), command)
    }

    static func write(text: String, _ command: DrawCommand) throws(Failure) {
        var output = ByteBuffer()
        output.append(text)
        try write(output.view, command)
    }

    /// Writes to the `--output` file if there is one, and otherwise to standard output.
    static func write(_ bytes: ByteView, _ command: DrawCommand) throws(Failure) {
        if let path = command.output { return try write(bytes, to: path) }

        // This fails if the disk is full or a pipe's reader has exited. That's normal with `| head`, so exit quietly.
        if !StandardStream.output.write(bytes) { exit(.noOutput) }
    }

    /// Creates or replaces the file at `path`.
    static func write(_ bytes: ByteView, to path: String) throws(Failure) {
        // A slip such as `-o backup.db --format txt` must not cost the user their data.
        if [.database, .partOfDataDirectory].contains(SourceKind(of: path)) {
            throw Failure(reason: "\(path) is one of etcd's own files, so we won't replace it", code: .usage)
        }

        var mode = OpenMode.replacing
        mode.permissions = .shared
        do {
            try FileSystem().open(path, mode).write(bytes, at: 0)
        } catch {
            throw Failure(reason: "\(path): \(error)")
        }
    }
}
