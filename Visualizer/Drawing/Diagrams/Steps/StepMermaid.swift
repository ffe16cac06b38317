// StepMermaid.swift: an election, read or write as a Mermaid sequence diagram.
//
// Our DOT pins every shape to a position, so you can't add a message by hand without moving everything below it. Mermaid has one
// line per message and does its own layout, which suits teachers who want to edit a diagram. Columns become participants, tiles
// become notes, and each step's sentence becomes a note across all columns.
//
// READ NEXT  MVCCFigure.swift

import TraceModel

extension StepDiagram {
    /// Nil if the columns aren't members.
    var mermaid: String? {
        guard hasLanes, !headers.isEmpty else { return nil }
        let everyone = headers.count > 1 ? "p0,p\(headers.count - 1)" : "p0"
        var lines = headline.isEmpty ? [] : ["title " + Self.escaped(headline)]
        lines += headers.enumerated().map { "participant p\($0) as \(Self.escaped($1.text))" }
        for (number, step) in steps.enumerated() {
            for wait in step.waits {
                lines += ["rect rgb(255, 243, 176)", "Note over \(everyone): \(Self.escaped(wait))", "end"]
            }
            let time = step.rows.map(\.label).filter { !$0.isEmpty }.suffix(1).map { "(\($0)) " }.joined()
            let sentence = TextPage.wrapped(
                "\(number + 1). \(time)\(step.sentence)", width: max(40, 24 * (headers.count - 1)))
            if !step.sentence.isEmpty {
                lines.append("Note over \(everyone): " + Self.escaped(sentence.joined(separator: "\n")))
            }
            for row in step.rows {
                lines += row.tiles.sorted { $0.key < $1.key }.map { "Note over p\($0): \(Self.escaped($1.text))" }
                guard let messages = row.messages else { continue }
                for (from, to, fate) in messages.arrowRows.joined() {
                    let arrow =
                        (messages.style.stroke == .solid ? "-" : "--")
                        + (fate == .received ? ">>" : fate == .notRecorded ? ">" : "x")
                    let remark =
                        fate == .received ? "" : fate == .notRecorded ? " (not known to have arrived)" : " (lost)"
                    lines.append("p\(from)\(arrow)p\(to): \(Self.escaped(messages.label + remark))")
                }
            }
        }
        return "sequenceDiagram\n" + lines.map { "    \($0)\n" }.joined()
    }

    /// Keys and values can contain characters that Mermaid treats as syntax or HTML. It reads `#59;` as character 59.
    private static func escaped(_ text: String) -> String {
        text.unicodeScalars.map { scalar in
            if "#;<>&%$".unicodeScalars.contains(scalar) { return "#\(scalar.value);" }
            return scalar == "\n" ? "<br/>" : scalar == "`" ? "\"" : String(scalar)
        }.joined()
    }
}
