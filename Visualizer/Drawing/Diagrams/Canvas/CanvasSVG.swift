// CanvasSVG.swift: finishing the SVG that Graphviz writes.
//
//     role="img", <title>, <desc>    added, so that a screen reader reads a description instead of coordinates
//     <title> of a group             browsers show it as a tooltip: our text replaces Graphviz's node names such as
//                                    n17
//     textLength                     the width for which the diagram was laid out. With a wider font than ours, a
//                                    browser compresses the text, so that it does not leave its box or cover its
//                                    neighbors
//     comments                       removed, because they contain the version of Graphviz and the output should not
//                                    depend on it
//
// Graphviz writes each `<title>` on a line of its own, so the text can be processed line by line, without an XML
// parser.
//
// READ NEXT  MessageFormatter.swift

extension Canvas {
    /// Finishes an SVG that Graphviz made from `dot`.
    package func svg(finishing raw: String) -> String {
        var tips: [Substring: String] = [:]
        for (number, node) in nodes.enumerated() where !node.tooltip.isEmpty { tips["n\(number)"] = node.tooltip }
        for edge in edges where !edge.tooltip.isEmpty { tips["n\(edge.from)&#45;&gt;n\(edge.to)"] = edge.tooltip }
        var page = ""
        page.reserveCapacity(raw.utf8.count + 2000)
        var isInComment = false
        var isInHead = false
        // Split by bytes. Finding whole characters in megabytes of coordinates would take longer than drawing them.
        for bytes in raw.utf8.split(separator: UInt8(ascii: "\n")) {
            let starts = { (text: String) in bytes.starts(with: text.utf8) }
            if isInComment || starts("<!--") {
                isInComment = !bytes.reversed().starts(with: "-->".utf8.reversed())
                continue
            }
            if starts("<!DOCTYPE") || starts(" \"http://www.w3.org/Graphics") { continue }
            let line = Substring(bytes)
            if starts("<title>"), bytes.reversed().starts(with: "</title>".utf8.reversed()) {
                let name = Substring(bytes.dropFirst(7).dropLast(8))
                if let tip = tips[name] { page += "<title>\(Self.xml(tip))</title>\n" }
                continue
            }
            if starts("<svg ") {
                page +=
                    "<svg role=\"img\" aria-labelledby=\"picture-title picture-desc\" \(Substring(bytes.dropFirst(5)))"
                isInHead = true
            } else if starts("<text ") {
                page += Self.fitted(line)
            } else {
                page += line
            }
            if isInHead, bytes.last == UInt8(ascii: ">") {
                isInHead = false
                page += "\n<title id=\"picture-title\">\(Self.xml(title))</title>\n"
                page += "<desc id=\"picture-desc\">\(Self.xml(altText.isEmpty ? subtitle : altText))</desc>"
            }
            page += "\n"
        }
        return page
    }

    /// A `<text>` element with its width.
    private static func fitted(_ line: Substring) -> String {
        guard line.hasSuffix("</text>"), let start = line.firstIndex(of: ">"),
            let name = line.firstRange(of: "font-size=\""),
            let size = Double(line[name.upperBound...].prefix { $0 != "\"" })
        else { return String(line) }
        var text = String(line[line.index(after: start)...].dropLast(7))
        for (entity, character) in [
            ("&lt;", "<"), ("&gt;", ">"), ("&quot;", "\""), ("&#39;", "'"), ("&#45;", "-"), ("&#160;", " "),
            ("&amp;", "&"),
        ]
        where text.contains("&") { text = text.replacing(entity, with: character) }
        // The widths of rare characters are only estimates. In a short text, they could do more harm than another font.
        let rare = text.unicodeScalars.count { $0.value > 126 && $0 != "·" }
        guard !text.isEmpty, rare * 8 <= text.unicodeScalars.count else { return String(line) }
        let isBold = line[..<start].contains("font-weight=\"bold\"")
        let width = Typography.decimal(Typography.width(text, size: size, isBold: isBold), 1)
        // The width includes spaces at both ends, which a browser would otherwise remove.
        return
            "<text xml:space=\"preserve\" textLength=\"\(width)\" lengthAdjust=\"spacingAndGlyphs\" \(line.dropFirst(6))"
    }

    private static func xml(_ text: String) -> String {
        escapingEntities(Typography.printable(text), alsoBrackets: true)
    }
}
