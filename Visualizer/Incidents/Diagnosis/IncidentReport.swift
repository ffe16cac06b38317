// IncidentReport.swift: a simple document that renders as terminal text or as a web page.
//
// The `explain` command builds its output as a list of headings, paragraphs and quoted log lines, so that the same
// report works in both formats. Logs and keys can contain arbitrary bytes, so we escape control characters as text is
// added, before they can reach a terminal.
//
// READ NEXT  ReportSections.swift

import Drawing
import Evidence

package struct IncidentReport {
    private enum Block {
        case heading(String)
        case paragraph(String)
        case bullet(String)
        case item(line: String, details: String)
    }

    private var blocks: [Block] = []
    /// The events that `cite` has quoted so far.
    private(set) var quotedEvents: [LoggedEvent] = []

    // MARK: - Adding content

    mutating func heading(_ text: String) { blocks.append(.heading(Typography.printable(text))) }
    mutating func paragraph(_ text: String) { blocks.append(.paragraph(Typography.printable(text))) }
    mutating func bullet(_ text: String) { blocks.append(.bullet(Typography.printable(text))) }

    /// Adds a line that's never wrapped, such as a command or a file location, with optional details below it.
    mutating func item(_ line: String, details: String = "") {
        let withoutTabs = details.map { $0 == "\t" ? " " : String($0) }.joined()
        blocks.append(.item(line: Typography.printable(line), details: Typography.printable(withoutTabs)))
    }

    /// Quotes the first of `events` with its location, time and member, and counts the rest. There must be at least
    /// one.
    mutating func cite(_ events: [LoggedEvent], label: String = "") {
        let first = events[0]
        let last = events[events.count - 1]

        let lineNumber = first.line > 0 ? ":\(first.line)" : ""
        var columns = [label + first.file + lineNumber]
        if first.time != 0 {
            let isLowerBound = first["is-later"] != nil
            columns.append(isLowerBound ? "after " + first.timeOfDay : first.timeOfDay)
        }
        columns.append(first.member)
        if events.count > 1 {
            let until = last.timeOfDay == first.timeOfDay ? "" : " until \(last.timeOfDay)"
            columns.append("(and \(events.count - 1) more\(until))")
        }

        item(columns.filter { !$0.isEmpty }.joined(separator: "  "), details: first.quote)
        quotedEvents.append(first)
    }

    // MARK: - Rendering

    /// Renders the report for a terminal that's `width` columns wide.
    package func text(width: Int) -> String {
        func wrapped(_ text: String, indent: Int) -> [String] {
            if text.isEmpty { return [] }
            let margin = String(repeating: " ", count: indent)
            return TextPage.wrapped(text, width: width - indent).map { margin + $0 }
        }

        var lines: [String] = []
        for block in blocks {
            switch block {
            case .heading(let text): lines += ["", text]
            case .paragraph(let text): lines += wrapped(text, indent: 2)
            case .item(let line, let details): lines += ["  " + line] + wrapped(details, indent: 6)
            case .bullet(let text):
                let marker = "  - "
                var bulletLines = wrapped(text, indent: marker.count)
                if let first = bulletLines.first { bulletLines[0] = marker + first.dropFirst(marker.count) }
                lines += bulletLines
            }
        }

        // Every report starts with a heading, which doesn't need its blank line.
        return lines.dropFirst().map { $0 + "\n" }.joined()
    }

    /// Renders the report as a self-contained web page, with the diagram `svg` above the text.
    package func html(title: String, svg: String) -> String {
        let entities: [Character: String] = ["<": "&lt;", ">": "&gt;", "&": "&amp;"]
        func escaped(_ text: String) -> String { text.map { entities[$0] ?? String($0) }.joined() }

        let body = blocks.map { block in
            switch block {
            case .heading(let text): "<h2>\(escaped(text))</h2>"
            case .paragraph(let text): "<p>\(escaped(text))</p>"
            case .bullet(let text): "<p>- \(escaped(text))</p>"
            case .item(let line, let details):
                "<p><code>\(escaped(line))</code><br><small>\(escaped(details))</small></p>"
            }
        }
        let svgElement = svg.split(separator: "\n").drop { !$0.hasPrefix("<svg") }.joined(separator: "\n")
        return """
            <!DOCTYPE html>
            <html lang="en"><meta charset="utf-8"><meta name="viewport" content="width=device-width">
            <title>\(escaped(title))</title>
            <style>body { font: 16px/1.4 sans-serif; max-width: 60em; margin: 2em auto; padding: 0 1em }
            p { overflow-wrap: anywhere } svg { max-width: 100%; height: auto }
            h2 { font-size: 1em; margin-top: 2em }</style>
            \(svgElement)
            \(body.joined(separator: "\n"))
            </html>

            """
    }
}
