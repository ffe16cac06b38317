// CanvasDOT.swift: converting a canvas to DOT, Graphviz's input language.
//
// A canvas already has a position for everything, so we turn off Graphviz's own layout:
//
//     layout=nop, splines=line   keep our positions, and draw edges as straight lines
//     fixedsize=shape            let a label overflow its node, without a warning and without moving anything
//     outputorder=edgesfirst     draw boxes and text on top of arrows
//
// DOT has two kinds of label. We use a quoted string for plain text, and an HTML-like label for bold or mixed styles.
// Labels can contain users' keys, so they need escaping, and the rules differ between the two:
//
//     quoted label    \ and " get a backslash, and & becomes &amp; so that it doesn't start an entity
//     HTML label      & < > " become entities, and \ is doubled so that \N doesn't expand to the node's name
//     both            `Typography.printable` replaces control characters
//
// Tests compare the output with golden files, so it has one element per line, numbers with at most three decimal
// places, and an order that doesn't depend on hashing.
//
// READ NEXT  CanvasSVG.swift

extension Canvas {
    /// The last name is a generic family that every SVG viewer supports.
    private static let font = "Helvetica,Arial,Liberation Sans,sans-serif"
    private static let monospacedFont = "Menlo,Liberation Mono,DejaVu Sans Mono,monospace"
    private static let pointsPerInch = 72.0
    private static let graphvizTextColor = Color("#000000")
    /// Appended to a hex color to make it 40% opaque, for boxes that show inferred state.
    private static let inferredAlpha = "66"

    /// The DOT source of the diagram.
    package var dot: String {
        let order = hasArrowsOnTop ? "nodesfirst" : "edgesfirst"
        var text = """
            digraph "\(Self.escapingQuotes(title))" {
              graph [layout=nop, splines=line, outputorder=\(order), bgcolor=white, pad=0.25, charset="UTF-8", \
            fontname="\(Self.font)"];
              node [fontname="\(Self.font)", fontsize=9, fixedsize=shape, margin=0, shape=box, label=""];
              edge [arrowsize=0.7];

            """

        // Graphviz draws nodes in the order they're listed, so we start with the bottom layer.
        for layer in layers {
            for index in layer {
                text += "  n\(index) [" + Self.attributes(of: nodes[index]) + "];\n"
            }
        }
        for edge in edges {
            text += "  n\(edge.from) -> n\(edge.to) [" + Self.attributes(of: edge) + "];\n"
        }
        return text + "}\n"
    }

    // MARK: - Attributes
    //
    // An attribute that has its default value is left out.

    private static func attributes(of node: Node) -> String {
        // In DOT, y grows upward. Positions are in points, but sizes are in inches.
        let x = Typography.decimal(node.center.x, 1)
        let y = Typography.decimal(-node.center.y, 1)
        let width = Typography.decimal(node.width / pointsPerInch, 3)
        let height = Typography.decimal(node.height / pointsPerInch, 3)

        var attributes = ["pos=\"\(x),\(y)\"", "width=\(width)", "height=\(height)"]
        if node.shape == .point { attributes.append("style=invis") }
        if node.shape != .box { attributes.append("shape=\(node.shape.rawValue)") }
        if let style = node.style { attributes += styleAttributes(style) }
        if let label = node.label, !label.isEmpty { attributes += labelAttributes(label, in: node) }
        if node.label?.isMonospaced == true { attributes.append("fontname=\"\(monospacedFont)\"") }
        if !node.classes.isEmpty { attributes.append("class=\"\(escapingQuotes(node.classes))\"") }
        if let name = node.name { attributes.append("id=\"\(escapingQuotes(name))\"") }
        return attributes.joined(separator: ", ")
    }

    private static func styleAttributes(_ style: BoxStyle) -> [String] {
        let stroke = style.isInferred ? .dashed : style.stroke
        var keywords: [String] = []
        if style.fill != nil { keywords.append("filled") }
        if style.isRounded { keywords.append("rounded") }
        if stroke != .solid { keywords.append(stroke.rawValue) }

        var attributes: [String] = []
        if !keywords.isEmpty { attributes.append("style=\"\(keywords.joined(separator: ","))\"") }
        if let fill = style.fill {
            let alpha = style.isInferred ? inferredAlpha : ""
            attributes.append("fillcolor=\"\(fill.hex)\(alpha)\"")
        }
        if let outline = style.line {
            attributes.append("color=\"\(outline.hex)\"")
            if style.lineWidth != 1 { attributes.append("penwidth=\(Typography.decimal(style.lineWidth, 1))") }
        } else {
            attributes.append("penwidth=0")
        }
        return attributes
    }

    private static func attributes(of edge: Edge) -> String {
        var attributes = ["color=\"\(edge.style.color.hex)\""]
        if edge.style.width != 1 { attributes.append("penwidth=\(Typography.decimal(edge.style.width, 1))") }
        if edge.style.stroke != .solid { attributes.append("style=\(edge.style.stroke.rawValue)") }
        if edge.style.head != .normal { attributes.append("arrowhead=\(edge.style.head.rawValue)") }
        if !edge.classes.isEmpty { attributes.append("class=\"\(escapingQuotes(edge.classes))\"") }
        return attributes.joined(separator: ", ")
    }

    // MARK: - Labels

    private static func labelAttributes(_ label: RichText, in node: Node) -> [String] {
        let isPlain = label.lines.joined().allSatisfy { run in run.size == nil && run.color == nil && !run.isBold }
        guard isPlain else { return ["label=<\(htmlLabel(label, in: node))>"] }

        var attributes = ["label=\"\(plainLabel(label, alignment: node.alignment))\""]
        if label.size != RichText.defaultFontSize { attributes.append("fontsize=\(Typography.decimal(label.size, 1))") }
        if label.color != graphvizTextColor { attributes.append("fontcolor=\"\(label.color.hex)\"") }
        return attributes
    }

    /// Returns the contents of a quoted label.
    private static func plainLabel(_ label: RichText, alignment: Alignment) -> String {
        let lines = label.lines.map { runs in
            let line = Typography.printable(runs.map(\.text).joined())
            return escapingEntities(escapingQuotes(line))
        }

        // A line is aligned by the escape sequence that ends it. A last line without one is centered.
        return switch alignment {
        case .left: lines.joined(separator: "\\l") + "\\l"
        case .right: lines.joined(separator: "\\r") + "\\r"
        case .center: lines.joined(separator: "\\n")
        }
    }

    /// Returns the contents of an HTML label.
    private static func htmlLabel(_ label: RichText, in node: Node) -> String {
        let alignment =
            switch node.alignment {
            case .left: "LEFT"
            case .center: "CENTER"
            case .right: "RIGHT"
            }
        let lines = label.lines.map { runs in runs.map { fontElement(for: $0, in: label) }.joined() }
        let lineBreak = "<BR ALIGN=\"\(alignment)\"/>"
        var text = lines.joined(separator: lineBreak)
        if node.alignment != .center { text += lineBreak }

        // That's enough for a label inside a box or mark. Free-standing text goes in a table cell as wide as its node,
        // so that its aligned edge ends up where the caller put it.
        if node.style != nil { return text }
        return """
            <TABLE BORDER="0" CELLBORDER="0" CELLSPACING="0" CELLPADDING="0"><TR><TD \
            WIDTH="\(Int(node.width))" ALIGN="\(alignment)" BALIGN="\(alignment)">\(text)</TD></TR></TABLE>
            """
    }

    private static func fontElement(for run: TextRun, in label: RichText) -> String {
        // Graphviz reports an empty element as a syntax error.
        guard !run.text.isEmpty else { return "" }

        var text = escapingQuotes(escapingEntities(Typography.printable(run.text), forMarkup: true))
        if run.isBold { text = "<B>\(text)</B>" }
        let size = Typography.decimal(run.size ?? label.size, 1)
        let color = run.color ?? label.color
        return "<FONT POINT-SIZE=\"\(size)\" COLOR=\"\(color.hex)\">\(text)</FONT>"
    }

    // MARK: - Escaping

    /// Puts a backslash before each double quote and backslash.
    private static func escapingQuotes(_ text: String) -> String {
        let needsEscaping = text.utf8.contains { $0 == UInt8(ascii: "\\") || $0 == UInt8(ascii: "\"") }
        guard needsEscaping else { return text }

        var escaped = ""
        for scalar in text.unicodeScalars {
            if scalar == "\\" || scalar == "\"" { escaped += "\\" }
            escaped.unicodeScalars.append(scalar)
        }
        return escaped
    }

    /// Replaces `&` with its entity. `forMarkup` also replaces `<`, `>` and `"`, as HTML and XML require.
    static func escapingEntities(_ text: String, forMarkup: Bool = false) -> String {
        guard text.utf8.contains(where: { "&<>\"".utf8.contains($0) }) else { return text }

        var escaped = ""
        for scalar in text.unicodeScalars {
            switch scalar {
            case "&": escaped += "&amp;"
            case "<" where forMarkup: escaped += "&lt;"
            case ">" where forMarkup: escaped += "&gt;"
            case "\"" where forMarkup: escaped += "&quot;"
            default: escaped.unicodeScalars.append(scalar)
            }
        }
        return escaped
    }
}
