// CanvasDOT.swift: a canvas in Graphviz's language, with a fixed layout.
//
//     graph    layout=nop              keep all positions; draw arrows as straight lines
//              outputorder=edgesfirst  draw boxes and text on top of arrows
//     node     fixedsize=shape         a label may be larger than its node, without a warning and without moving
//                                      anything
//     text     a node without an outline, as wide as the text is in Helvetica; `\l` and `\r` align the lines inside it
//     mixed styles in one text         an HTML table with one cell, the only way to get them
//
// ESCAPING depends on the kind of label. A missing escape goes unnoticed until a key contains that character:
//
//     quoted label    \ and " get a backslash             & starts an entity, so it becomes &amp;
//     HTML label      & < > " become entities             otherwise the label is a syntax error
//                     \ gets a backslash                  otherwise \N is replaced by the node's name
//     both            `Typography.printable` has already replaced control characters
//
// Because the tests compare the output with golden files, it has one element per line, at most three decimals, and
// an order that does not depend on hashing.
//
// READ NEXT  CanvasSVG.swift

extension Canvas {
    /// The last name is a generic family that every SVG viewer supports.
    private static let font = "Helvetica,Arial,Liberation Sans,sans-serif"

    /// The DOT source of the diagram.
    package var dot: String {
        let order = hasArrowsOnTop ? "nodesfirst" : "edgesfirst"
        var text = """
            digraph "\(Self.quoted(title))" {
              graph [layout=nop, splines=line, outputorder=\(order), bgcolor=white, pad=0.25, charset="UTF-8", \
            fontname="\(Self.font)"];
              node [fontname="\(Self.font)", fontsize=9, fixedsize=shape, margin=0, shape=box, label=""];
              edge [arrowsize=0.7];

            """
        for layer in layers {
            for number in layer {
                text += "  n\(number) [" + Self.attributes(nodes[number]) + "];\n"
            }
        }
        for edge in edges { text += "  n\(edge.from) -> n\(edge.to) [" + Self.attributes(edge) + "];\n" }
        return text + "}\n"
    }

    private static func attributes(_ node: Node) -> String {
        let position =
            Typography.decimal(node.center.x, 1) + "," + Typography.decimal(-node.center.y, 1)
        var list = [
            "pos=\"\(position)\"", "width=\(Typography.decimal(node.width / 72, 3))",
            "height=\(Typography.decimal(node.height / 72, 3))",
        ]
        if node.shape == "point" { list.append("style=invis") }
        if node.shape != "box" { list.append("shape=\(node.shape)") }
        if let look = node.style { list += attributes(look) }
        if let words = node.label, !words.isEmpty { list += label(words, node) }
        if !node.classes.isEmpty { list.append("class=\"\(quoted(node.classes))\"") }
        return list.joined(separator: ", ")
    }

    private static func attributes(_ look: BoxStyle) -> [String] {
        var styles: [String] = []
        if look.fill != nil { styles.append("filled") }
        if look.isRounded { styles.append("rounded") }
        if look.stroke != .solid || look.isInferred { styles.append(look.isInferred ? "dashed" : look.stroke.rawValue) }
        var list: [String] = []
        if !styles.isEmpty { list.append("style=\"\(styles.joined(separator: ","))\"") }
        if let fill = look.fill { list.append("fillcolor=\"\(fill.hex)\(look.isInferred ? "66" : "")\"") }
        if let line = look.line {
            list.append("color=\"\(line.hex)\"")
            if look.lineWidth != 1 { list.append("penwidth=\(Typography.decimal(look.lineWidth, 1))") }
        } else {
            list.append("penwidth=0")
        }
        return list
    }

    private static func attributes(_ edge: Edge) -> String {
        var list = ["color=\"\(edge.style.color.hex)\""]
        if edge.style.width != 1 { list.append("penwidth=\(Typography.decimal(edge.style.width, 1))") }
        if edge.style.stroke != .solid { list.append("style=\(edge.style.stroke.rawValue)") }
        if edge.style.head != .normal { list.append("arrowhead=\(edge.style.head.rawValue)") }
        if !edge.classes.isEmpty { list.append("class=\"\(quoted(edge.classes))\"") }
        return list.joined(separator: ", ")
    }

    // MARK: Words

    private static func label(_ words: RichText, _ node: Node) -> [String] {
        let runs = words.lines.flatMap { $0 }
        let isPlain = runs.allSatisfy { $0.size == nil && $0.color == nil && !$0.isBold }
        guard isPlain else { return ["label=<\(html(words, node))>"] }
        let end = node.alignment == .left ? "\\l" : node.alignment == .right ? "\\r" : "\\n"
        // Centred text needs no mark at the end of the last line.
        let lines = words.lines.map { escapingEntities(quoted(Typography.printable($0.map(\.text).joined()))) }
        var text = lines.joined(separator: end)
        if node.alignment != .center { text += end }
        var list = ["label=\"\(text)\""]
        if words.size != 9 { list.append("fontsize=\(Typography.decimal(words.size, 1))") }
        if words.color != Color("#000000") { list.append("fontcolor=\"\(words.color.hex)\"") }
        return list
    }

    /// Text in several styles. The cell is as wide as the estimated text, so that its edge is at the intended position.
    private static func html(_ words: RichText, _ node: Node) -> String {
        let side = node.alignment == .left ? "LEFT" : node.alignment == .right ? "RIGHT" : "CENTER"
        let lines = words.lines.map { line in line.map { html($0, in: words) }.joined() }
        let end = "<BR ALIGN=\"\(side)\"/>"
        var text = lines.joined(separator: end)
        if node.alignment != .center { text += end }
        if node.style != nil { return text }
        return """
            <TABLE BORDER="0" CELLBORDER="0" CELLSPACING="0" CELLPADDING="0"><TR><TD \
            WIDTH="\(Int(node.width))" ALIGN="\(side)" BALIGN="\(side)">\(text)</TD></TR></TABLE>
            """
    }

    private static func html(_ run: TextRun, in words: RichText) -> String {
        // Graphviz reports an empty element as a syntax error.
        guard !run.text.isEmpty else { return "" }
        var text = quoted(escapingEntities(Typography.printable(run.text), alsoBrackets: true))
        if run.isBold { text = "<B>\(text)</B>" }
        let size = Typography.decimal(run.size ?? words.size, 1)
        return "<FONT POINT-SIZE=\"\(size)\" COLOR=\"\((run.color ?? words.color).hex)\">\(text)</FONT>"
    }

    // MARK: Escaping

    /// Escapes a text for use inside double quotes.
    static func quoted(_ text: String) -> String {
        // Most texts need no escaping.
        let special: (UInt8) -> Bool = { $0 == UInt8(ascii: "\\") || $0 == UInt8(ascii: "\"") }
        guard text.utf8.contains(where: special) else { return text }
        var quoted = ""
        for character in text.unicodeScalars {
            if character == "\\" || character == "\"" { quoted += "\\" }
            quoted.unicodeScalars.append(character)
        }
        return quoted
    }

    /// Replaces `&`, and with `alsoBrackets` also `<`, `>` and `"`, by entities.
    static func escapingEntities(_ text: String, alsoBrackets: Bool = false) -> String {
        guard text.utf8.contains(where: { "&<>\"".utf8.contains($0) }) else { return text }
        var escaped = ""
        for character in text.unicodeScalars {
            switch character {
            case "&": escaped += "&amp;"
            case "<" where alsoBrackets: escaped += "&lt;"
            case ">" where alsoBrackets: escaped += "&gt;"
            case "\"" where alsoBrackets: escaped += "&quot;"
            default: escaped.unicodeScalars.append(character)
            }
        }
        return escaped
    }
}
