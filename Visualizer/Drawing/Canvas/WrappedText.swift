// WrappedText.swift: wraps a diagram's text into lines, and draws those lines on a canvas.
//
// A terminal measures text in characters and a slide measures it in points. One greedy algorithm serves both, because
// the caller passes a closure that says whether a line fits. Keys such as /registry/pods/default/web can be wider than
// a whole line, so it can also break inside a word.
//
// READ NEXT  SlidePage.swift

extension Typography {
    /// Fills each line with as many words as `fit` before starting the next. `fragments` divides a word into the pieces
    /// between which a line may break. By default, words stay whole.
    static func fillLines(
        with words: [String], fragments: (String) -> [String] = { [$0] }, fit: (String) -> Bool
    ) -> [String] {
        var lines: [String] = []
        for word in words {
            for (index, fragment) in fragments(word).enumerated() {
                let addition = index == 0 ? " " + fragment : fragment
                if let line = lines.last, fit(line + addition) {
                    lines[lines.count - 1] += addition
                } else {
                    lines.append(fragment)
                }
            }
        }
        return lines
    }

    /// Wraps a headline. If it needs two lines, we prefer to break between sentences.
    static func lines(ofHeadline headline: String, fit: (String) -> Bool) -> [String] {
        if fit(headline) { return [headline] }

        let characters = Array(headline)
        for index in characters.indices.dropFirst() where characters[index - 1] == "." && characters[index] == " " {
            let halves = [String(characters[..<index]), String(characters[(index + 1)...])]
            if halves.allSatisfy(fit) { return halves }
        }
        return lines(headline, fit: fit)
    }

    /// Wraps text into lines that `fit`. It always breaks at a newline, and only splits words that fit on no line.
    static func lines(_ text: String, fit: (String) -> Bool) -> [String] {
        text.split(separator: "\n").flatMap { paragraph in
            let words = paragraph.split(separator: " ").map { String($0) }
            let lines = fillLines(with: words, fragments: { fragments(of: $0, fit: fit) }, fit: fit)
            return lines.isEmpty ? [""] : lines
        }
    }

    /// Splits an oversized word after each slash. Any part that still doesn't fit is split into single characters.
    private static func fragments(of word: String, fit: (String) -> Bool) -> [String] {
        if fit(word) { return [word] }

        var parts = [""]
        for character in word {
            parts[parts.count - 1].append(character)
            if character == "/" { parts.append("") }
        }
        return parts.flatMap { part in fit(part) ? [part] : part.map { String($0) } }
    }
}

/// Proportions for laying out text on a slide.
enum SlideFont {
    /// Text widths are only estimates, since the viewer may substitute a font. We reserve this fraction extra.
    static let widthSlack = 0.04
    static let widthFactor = 1 + widthSlack
}

extension RichText {
    /// Wraps text into lines of at most `width` points, and turns backticks into quotes. Lines with several words also
    /// leave `margin` points free, while a single word may use the full width to avoid being split.
    init(wrapping text: String, width: Double, size: Double, _ color: Color, isBold: Bool = false, margin: Double = 0) {
        let quoted = String(text.map { $0 == "`" ? "\"" : $0 })
        let lines = Typography.lines(quoted) { line in
            let limit = line.contains(" ") ? width - margin : width
            return Typography.width(line, size: size, isBold: isBold) <= limit
        }
        self.init(lines.joined(separator: "\n"), size: size, color: color, isBold: isBold)
    }

    /// The width to keep free for this text, in points, allowing for a slightly wider font.
    var reservedWidth: Double { width * SlideFont.widthFactor }
}

extension Canvas {
    /// Draws text vertically centered on `point`. Each line is placed separately, so that line spacing doesn't depend
    /// on the viewer's font.
    mutating func write(_ content: RichText, at point: Point, _ alignment: Alignment = .left) {
        let top = point.y - content.height / 2
        let baselineShift = content.size / 12
        for (index, runs) in content.lines.enumerated() {
            // A run with an explicit color is written to DOT as a table, which Graphviz aligns exactly.
            let coloredRuns = runs.map { TextRun($0.text, color: content.color, isBold: $0.isBold) }
            let line = RichText(lines: [coloredRuns], size: content.size)

            let middle = top + (Double(index) + 0.5) * content.size * RichText.lineHeightFactor
            let position = Point(point.x, middle + baselineShift)
            text(line, at: position, alignment, slack: line.width * SlideFont.widthSlack, classes: "note")
        }
    }
}
