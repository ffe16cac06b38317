// DiagramOutput.swift: delivers a finished diagram to wherever the user wants it.
//
// That depends on where the command came from, and on whether it names a file:
//
//     command from                 without a file                        with a file
//     the terminal                 text, or an image if it's piped       saved in the format that the name implies
//     the page's prompt            text, in the page's transcript        refused (DrawCommands.swift)
//     the page's diagram dialog    an SVG image, as the HTTP response    refused
//
// READ NEXT  RequestHistory.swift

import Bytes
import Commands
import Disk
import Drawing
import Files
import Graphviz

extension Session {
    /// Whether the command came from the live page (`playground --page`) rather than the terminal.
    var isFromPage: Bool { pageCommand != nil }
    /// Whether the live page is going to show the response in its diagram dialog.
    var pageWantsImage: Bool { pageCommand?.kind == .diagram }

    /// Returns a text diagram's width in columns: the requested one, or the terminal's if that's where it's going.
    func textWidth(for command: DrawCommand, orElse fallback: Int) -> Int {
        if let width = command.width { return width }
        if command.output == nil, let columns = StandardStream.output.columns { return columns }
        return fallback
    }

    /// Saves or shows a diagram in the format that the command asks for.
    func deliverDiagram(_ canvas: Canvas, _ text: TextPage, for command: DrawCommand) throws(PlaygroundError) {
        let defaultFormat: OutputFormat = pageWantsImage ? .svg : .txt
        switch command.format ?? defaultFormat {
        case .txt:
            let output = isFromPage ? text.plain : command.terminalText(text, terminalWantsColor: isColored)
            try deliverText(output, for: command)
        case .dot: try deliverText(canvas.dot, for: command)
        case .svg: try deliverImage(canvas, as: .svg, for: command)
        case .png: try deliverImage(canvas, as: .png, for: command)
        case .pdf: try deliverImage(canvas, as: .pdf, for: command)
        default:
            throw PlaygroundError(
                "this diagram can be .svg, .png, .pdf, .dot or .txt; `replay` writes pages, `visualizer export` traces"
            )
        }
    }

    /// Prints the hints that a saved diagram leaves out. Its text form already has them.
    func printHints(_ hints: [String], for command: DrawCommand) {
        guard command.output != nil, let format = command.format, format != .txt else { return }
        for hint in hints { printLine(hint) }
    }

    /// Saves text to the command's output file, or shows it if there's none.
    func deliverText(_ text: String, for command: DrawCommand) throws(PlaygroundError) {
        guard let path = command.output else { return show(text.withoutTrailingNewline) }
        let bytes = ByteSlice(utf8: text)
        try FileSystem().writeWorldReadable(bytes.view, as: path)
        printLine(command.format == .html ? "The replay is \(path). Open it in a browser." : "The diagram is \(path).")
    }

    /// Renders an image and sends it to the output file, the live page or standard output.
    private func deliverImage(_ canvas: Canvas, as format: DiagramFormat, for command: DrawCommand)
        throws(PlaygroundError)
    {
        let image = try Self.rendered(canvas, as: format)
        if let path = command.output {
            try FileSystem().writeWorldReadable(image.view, as: path)
            printLine("The diagram is \(path).")
        } else if pageWantsImage, format == .svg {
            pageCommand?.output = [image.view.lossyText]
        } else if isInteractive {
            throw PlaygroundError("a prompt can't print an image; name a file with -o, or leave out --format")
        } else {
            _ = StandardStream.output.write(image.view)
        }
    }

    /// Prints text. A page that's waiting for an image can't take text instead, so there it only goes to the
    /// transcript.
    func show(_ text: String) {
        guard let pageCommand, pageWantsImage else { return printLine(text) }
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
