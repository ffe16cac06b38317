// TextPage.swift: the text form of a diagram, for a terminal of a given width.
//
// A page is a list of lines, and a line is a list of spans that each have one color. Colors are stored separately from
// the text, so the caller can decide at the end whether to use them: `colored` adds ANSI escape sequences for a
// terminal, and `plain` leaves them out for files and pipes. Every line has to make sense without color, since screen
// readers and monochrome terminals won't show it.
//
// Widths are measured in terminal columns, not characters. Most characters take one column, but East Asian characters
// and emoji take two, and combining marks take none.
//
// READ NEXT  CanvasDOT.swift

/// A terminal color, named by what it means. The raw value is its code in an ANSI (SGR) escape sequence.
package enum TextColor: Int, Hashable, Sendable {
    /// The terminal's default color.
    case plain = 0
    case bold = 1
    /// Secondary text.
    case muted = 2
    /// Leadership, success.
    case success = 32
    /// Elections, votes, disks.
    case vote = 33
    /// Log entries.
    case entry = 34
    case read = 35
    /// Lost messages, rejections, deletions.
    case failure = 31
    /// Reverse video, for the line of code that decided a step.
    case highlight = 7

    /// The CSS class for this color in the HTML replay of a run.
    package var cssClass: String {
        switch self {
        case .plain: "plain"
        case .bold, .highlight: "bold"
        case .muted: "quiet"
        case .success: "success"
        case .vote: "vote"
        case .entry: "entry"
        case .read: "read"
        case .failure: "failure"
        }
    }
}

/// A piece of text in one color.
package struct TextSpan: Hashable, Sendable {
    var text: String
    var color: TextColor
    package init(_ text: String, _ color: TextColor = .plain) {
        self.text = text
        self.color = color
    }
}

/// Lines of colored text, added from top to bottom.
package struct TextPage: Hashable, Sendable {
    private static let minimumWidth = 40

    private(set) var lines: [[TextSpan]] = []
    /// The number of columns at which paragraphs wrap.
    package let width: Int
    /// The numbered steps that have been added.
    package internal(set) var tour = CodeTour()

    init(width: Int) { self.width = max(Self.minimumWidth, width) }

    /// Creates a page that starts with a title, a subtitle and a blank line.
    package init(_ title: String, _ subtitle: String, width: Int) {
        self.init(width: width)
        paragraph(title, .bold)
        paragraph(subtitle, .muted)
        line()
    }

    /// Adds one line without wrapping it. With no spans, the line is blank.
    package mutating func line(_ spans: [TextSpan] = []) { lines.append(spans) }
    mutating func line(_ text: String, _ color: TextColor = .plain) { lines.append([TextSpan(text, color)]) }

    /// Adds text, wrapped to the page's width. The first line is prefixed with `start` and the others with `indent`
    /// spaces, so `start` should be at most `indent` columns wide.
    package mutating func paragraph(_ text: String, _ color: TextColor = .plain, indent: Int = 0, start: String = "") {
        for (index, wrappedLine) in Self.wrapped(text, width: width - indent).enumerated() {
            let prefix = index == 0 ? start : String(repeating: " ", count: indent)
            line(prefix + wrappedLine, color)
        }
    }

    /// The page without colors or trailing spaces.
    package var plain: String {
        var output = ""
        for spans in lines {
            var text = spans.map(\.text).joined()
            while text.last == " " { text.removeLast() }
            output += text + "\n"
        }
        return output
    }

    /// The page with ANSI escape sequences that set each span's color and reset it afterward.
    package var colored: String {
        var output = ""
        for spans in lines {
            for span in spans {
                output += span.color == .plain ? span.text : "\u{1B}[\(span.color.rawValue)m\(span.text)\u{1B}[0m"
            }
            output += "\n"
        }
        return output
    }

    // MARK: - Measuring and wrapping

    /// Returns the number of terminal columns that `text` occupies.
    package static func displayWidth(_ text: some StringProtocol) -> Int {
        text.unicodeScalars.reduce(0) { $0 + columnCount(of: $1) }
    }

    private static func columnCount(of scalar: Unicode.Scalar) -> Int {
        switch scalar.value {
        case 0x300...0x36F, 0x1AB0...0x1AFF, 0x20D0...0x20FF: 0  // combining marks
        case 0x1100...0x115F, 0xAC00...0xD7A3: 2  // Korean
        case 0x2E80...0xA4CF, 0xF900...0xFAFF, 0x20000...0x3FFFD: 2  // mostly Chinese and Japanese
        case 0xFE30...0xFE6F, 0xFF00...0xFF60: 2  // full-width punctuation and letters
        case 0x1F300...0x1FAFF: 2  // emoji
        default: 1
        }
    }

    /// Makes `text` exactly `width` columns wide, by padding it with spaces or truncating it with an ellipsis.
    package static func fitted(_ text: String, _ width: Int) -> String {
        let shown = truncated(text, to: width)
        return shown + String(repeating: " ", count: max(0, width - displayWidth(shown)))
    }

    /// Shortens `text` to at most `width` columns by replacing its end with an ellipsis.
    static func truncated(_ text: String, to width: Int) -> String {
        displayWidth(text) <= width ? text : longestPrefix(of: text, width: width - 1) + "…"
    }

    /// Word-wraps `text` into lines of at most `width` columns. Always returns at least one line, which may be empty.
    package static func wrapped(_ text: String, width: Int) -> [String] {
        let words = text.split(separator: " ").map { String($0) }
        let lines = Typography.fillLines(with: words, fragments: { pieces(of: $0, width: width) }) { line in
            displayWidth(line) <= width
        }
        return lines.isEmpty ? [""] : lines
    }

    /// Splits a word that's wider than a whole line.
    private static func pieces(of word: String, width: Int) -> [String] {
        var pieces: [String] = []
        var rest = word[...]
        while displayWidth(rest) > width, width > 1 {
            // Take at least one character even if it doesn't fit, so that we always make progress.
            let length = max(1, longestPrefix(of: rest, width: width).count)
            pieces.append(String(rest.prefix(length)))
            rest = rest.dropFirst(length)
        }
        return rest.isEmpty ? pieces : pieces + [String(rest)]
    }

    /// The longest prefix of `text` that fits in `width` columns.
    private static func longestPrefix(of text: some StringProtocol, width: Int) -> String {
        var usedColumns = 0
        let prefix = text.prefix { character in
            usedColumns += displayWidth(String(character))
            return usedColumns <= width
        }
        return String(prefix)
    }
}
