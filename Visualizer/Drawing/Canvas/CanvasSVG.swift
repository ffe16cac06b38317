// CanvasSVG.swift: post-processing the SVG that Graphviz renders.
//
// Graphviz's SVG needs five changes before it's ready for a browser:
//
// - We add an image role, a title and a description, so that screen readers have something useful to read.
// - Browsers show a group's <title> as a tooltip, and Graphviz fills it with an internal name like n17. We substitute
//   our own tooltip, or remove the element if we have none.
// - We tell each <text> element the width it was laid out for. If the reader's font is wider than ours, the browser
//   then squeezes the text instead of letting it spill out of its box or cover its neighbors.
// - We turn the areas that lead somewhere into links. Graphviz could, but it would put them into a PDF too, where they
//   wouldn't work.
// - We remove the doctype and the comments. The comments name the Graphviz version, which shouldn't affect our output.
//
// Graphviz puts each of these elements on its own line, so we can work line by line without an XML parser.
//
// READ NEXT  CaptionFormatter.swift

extension Canvas {
    /// Extra capacity to reserve for what we add to the SVG.
    private static let estimatedAddedBytes = 2000

    /// Post-processes `rendered`, the SVG that Graphviz produced from this canvas's `dot`.
    package func svg(finishing rendered: String) -> String {
        let tooltips = tooltipsByElementName()
        let linkTargets = linkTargetsByElementName()
        var output = ""
        output.reserveCapacity(rendered.utf8.count + Self.estimatedAddedBytes)

        // Comments and the opening <svg> tag can span several lines.
        var isInComment = false
        var isInRootTag = false
        var isInLink = false

        // We work on bytes, because finding character boundaries in megabytes of coordinates would take longer than
        // rendering them did.
        for line in rendered.utf8.split(separator: UInt8(ascii: "\n")) {
            if isInComment || line.hasPrefix("<!--") {
                isInComment = !line.hasSuffix("-->")
                continue
            }
            let isDoctype = line.hasPrefix("<!DOCTYPE") || line.hasPrefix(" \"http://www.w3.org/Graphics")
            if isDoctype { continue }

            if line.hasPrefix("<title>"), line.hasSuffix("</title>") {
                let name = Substring(line.dropFirst("<title>".utf8.count).dropLast("</title>".utf8.count))
                if let target = linkTargets[name] {
                    output += "<a href=\"#\(target)\">\n"
                    isInLink = true
                }
                if let tooltip = tooltips[name] { output += "<title>\(Self.escapingXML(tooltip))</title>\n" }
                continue
            }

            if isInLink, line.hasPrefix("</g>") {
                output += "</a>\n"
                isInLink = false
            }

            if line.hasPrefix("<svg ") {
                // A screen reader doesn't look inside an image, so it would miss any links.
                let role = linkTargets.isEmpty ? "img" : "group"
                let attributes = Substring(line.dropFirst("<svg ".utf8.count))
                output += "<svg role=\"\(role)\" aria-labelledby=\"picture-title picture-desc\" \(attributes)"
                isInRootTag = true
            } else if line.hasPrefix("<text ") {
                output += Self.addingTextLength(to: Substring(line))
            } else {
                output += Substring(line)
            }
            if isInRootTag, line.last == UInt8(ascii: ">") {
                isInRootTag = false
                output += "\n" + screenReaderElements
                if !linkTargets.isEmpty { output += "\n" + Self.linkStyle }
            }
            output += "\n"
        }
        return output
    }

    /// Returns our tooltips, keyed by the name that Graphviz puts in each element's `<title>`.
    private func tooltipsByElementName() -> [Substring: String] {
        var tooltips: [Substring: String] = [:]
        for (index, node) in nodes.enumerated() where !node.tooltip.isEmpty {
            tooltips["n\(index)"] = node.tooltip
        }

        // An edge has a name like "n1->n2", with the arrow escaped.
        for edge in edges where !edge.tooltip.isEmpty {
            tooltips["n\(edge.from)&#45;&gt;n\(edge.to)"] = edge.tooltip
        }
        return tooltips
    }

    private func linkTargetsByElementName() -> [Substring: String] {
        var targets: [Substring: String] = [:]
        for (index, node) in nodes.enumerated() { targets["n\(index)"] = node.linkTarget }
        return targets
    }

    /// A link is an invisible box, so we have to make it clickable. It's tinted while the pointer is over it.
    private static let linkStyle =
        "<style>a polygon { pointer-events: all } a:hover polygon, a:focus polygon { fill: #0072B218 }</style>"

    private var screenReaderElements: String {
        let description = altText.isEmpty ? subtitle : altText
        return """
            <title id="picture-title">\(Self.escapingXML(title))</title>
            <desc id="picture-desc">\(Self.escapingXML(description))</desc>
            """
    }

    // MARK: - Text widths

    /// We only trust a width estimate if at most one in this many characters has an unknown width. Stretching text to
    /// a bad estimate could look worse than leaving it to the reader's font.
    private static let charactersPerUnknownWidth = 8

    /// Adds our estimated width to a `<text>` element. Returns the element unchanged if there's no reliable estimate.
    private static func addingTextLength(to element: Substring) -> String {
        guard element.hasSuffix("</text>"), let tagEnd = element.firstIndex(of: ">"),
            let fontSize = fontSize(of: element)
        else { return String(element) }

        let content = element[element.index(after: tagEnd)...].dropLast("</text>".utf8.count)
        let text = unescapingXML(content)
        guard hasReliableWidth(text) else { return String(element) }

        // The width includes leading and trailing spaces, so we also have to stop the browser from trimming them.
        let isBold = element[..<tagEnd].contains("font-weight=\"bold\"")
        var label = RichText(text, size: fontSize, isBold: isBold)
        label.isMonospaced = element[..<tagEnd].contains("monospace")
        let width = Typography.decimal(label.width, 1)
        let remainder = element.dropFirst("<text ".utf8.count)
        return "<text xml:space=\"preserve\" textLength=\"\(width)\" lengthAdjust=\"spacingAndGlyphs\" \(remainder)"
    }

    private static func fontSize(of element: Substring) -> Double? {
        guard let attribute = element.firstRange(of: "font-size=\"") else { return nil }
        return Double(element[attribute.upperBound...].prefix { $0 != "\"" })
    }

    private static func hasReliableWidth(_ text: String) -> Bool {
        // `Typography` only has exact widths for printable ASCII and the middle dot.
        let unknownCount = text.unicodeScalars.count { $0 > "~" && $0 != "·" }
        return !text.isEmpty && unknownCount * charactersPerUnknownWidth <= text.unicodeScalars.count
    }

    // MARK: - Escaping

    /// The entities that Graphviz writes. The ampersand comes last, so that nothing is unescaped twice.
    private static let xmlEntities: [(entity: String, character: String)] = [
        ("&lt;", "<"), ("&gt;", ">"), ("&quot;", "\""), ("&#39;", "'"), ("&#45;", "-"), ("&#160;", " "), ("&amp;", "&"),
    ]

    private static func unescapingXML(_ escaped: Substring) -> String {
        var text = String(escaped)
        for (entity, character) in xmlEntities where text.contains("&") {
            text = text.replacing(entity, with: character)
        }
        return text
    }

    private static func escapingXML(_ text: String) -> String {
        escapingEntities(Typography.printable(text), forMarkup: true)
    }
}

extension Substring.UTF8View {
    fileprivate func hasPrefix(_ prefix: String) -> Bool { starts(with: prefix.utf8) }
    fileprivate func hasSuffix(_ suffix: String) -> Bool { reversed().starts(with: suffix.utf8.reversed()) }
}
