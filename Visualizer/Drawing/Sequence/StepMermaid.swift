// StepMermaid.swift: exports an election, read or write as a Mermaid sequence diagram.
//
// Our Graphviz output pins every shape to a position, so you can't add a message by hand without moving everything
// below it. Mermaid has one line per message and does its own layout, which suits teachers who want to edit a diagram.
//
//     participant p1 as n1                     column 1
//     Note over p0,p2: 1. The client sent...   a step's sentence, across all columns
//     p0->>p1: put x 1                         a message
//     Note over p1: entry 5                    a tile (a short text in one column)
//
// READ NEXT  RequestFigures.swift

import History

extension StepDiagram {
    /// Sentences wrap at this many characters for each gap between participants, but never below the minimum.
    private static let noteWidthPerGap = 24
    private static let minNoteWidth = 40

    /// The diagram's Mermaid source, or nil if its columns aren't members.
    var mermaid: String? {
        guard !headers.isEmpty else { return nil }

        var lines: [String] = []
        if !headline.isEmpty { lines.append("title " + Self.escaped(headline)) }
        for (column, header) in headers.enumerated() {
            lines.append("participant p\(column) as \(Self.escaped(header.text))")
        }
        for (index, step) in steps.enumerated() {
            // Long waits stand out on a yellow background.
            for wait in step.waits { lines += ["rect rgb(255, 243, 176)", fullWidthNote(wait), "end"] }
            if !step.sentence.isEmpty { lines.append(fullWidthNote(caption(of: step, number: index + 1))) }
            for row in step.rows { lines += Self.statements(for: row) }
        }
        return "sequenceDiagram\n" + lines.map { "    \($0)\n" }.joined()
    }

    private func fullWidthNote(_ text: String) -> String {
        let participants = headers.count > 1 ? "p0,p\(headers.count - 1)" : "p0"
        return "Note over \(participants): \(Self.escaped(text))"
    }

    /// Returns a step's number, timestamp and sentence, wrapped to the diagram's width.
    private func caption(of step: Step, number: Int) -> String {
        var caption = "\(number). "
        if let timedRow = step.rows.last(where: { !$0.label.isEmpty }) { caption += "(\(timedRow.label)) " }
        caption += step.sentence

        let width = max(Self.minNoteWidth, Self.noteWidthPerGap * (headers.count - 1))
        var lines = TextPage.wrapped(caption, width: width)
        if let code = step.code { lines += TextPage.wrapped(code.label, width: width) }
        return lines.joined(separator: "\n")
    }

    private static func statements(for row: Row) -> [String] {
        var lines: [String] = []
        for (column, tile) in row.tiles.sorted(by: { $0.key < $1.key }) {
            lines.append("Note over p\(column): \(escaped(tile.text))")
        }
        guard let messages = row.messages else { return lines }
        return lines + messages.arrowRows.joined().map { statement(for: $0, in: messages) }
    }

    private static func statement(for arrow: Arrow, in messages: MessageGroup) -> String {
        // In Mermaid, ">>" ends a line with an arrowhead, ">" with nothing and "x" with a cross.
        let shaft = messages.style.stroke == .solid ? "-" : "--"
        let head: String
        var label = messages.label
        switch arrow.status {
        case .received:
            head = ">>"
        case .notRecorded:
            head = ">"
            label += " (not known to have arrived)"
        case .lost, .merged, .neverSent:
            head = "x"
            label += " (lost)"
        }
        return "p\(arrow.from)\(shaft)\(head)p\(arrow.to): \(escaped(label))"
    }

    /// Escapes characters that Mermaid would treat as syntax or HTML. It reads `#59;` as the character with code 59.
    private static func escaped(_ text: String) -> String {
        var result = ""
        for scalar in text.unicodeScalars {
            switch scalar {
            case "#", ";", "<", ">", "&", "%", "$": result += "#\(scalar.value);"
            case "\n": result += "<br/>"
            case "`": result += "\""
            default: result.unicodeScalars.append(scalar)
            }
        }
        return result
    }
}
