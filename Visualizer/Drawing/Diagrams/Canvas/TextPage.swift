// TextPage.swift: the text form of a diagram, for a terminal of a given width.
//
// A line must be complete without colour, because screen readers and monochrome terminals do not show it. The colour is
// stored next to the text, and is used only if the caller wants it when it prints (`--color`, or whether the output is
// a terminal).
//
//     TextPage   lines of spans, each span with one ink
//        |  plain                     |  colored
//        v                            v
//     files, pipes, golden files      terminals, with SGR escape sequences
//
// WIDTH is counted in columns. Most characters take one column, East Asian characters and emoji two, and combining
// marks none.
//
// READ NEXT  CanvasDOT.swift

/// The meaning of a colour. The raw values are SGR codes.
package enum TextColor: Int, Hashable, Sendable {
    /// The default colour of the terminal.
    case plain = 0
    case bold = 1
    /// Secondary text.
    case muted = 2
    /// Leadership, success.
    case success = 32
    /// Elections, votes, disks.
    case vote = 33
    case entry = 34
    case read = 35
    /// Lost messages, rejections, deletions.
    case failure = 31

    /// The CSS class in a replay.
    package var cssClass: String {
        switch self {
        case .plain: "plain"
        case .bold: "bold"
        case .muted: "quiet"
        case .success: "success"
        case .vote: "vote"
        case .entry: "entry"
        case .read: "read"
        case .failure: "failure"
        }
    }
}

package struct TextSpan: Hashable, Sendable {
    var text: String
    var color: TextColor
    package init(_ text: String, _ color: TextColor = .plain) {
        self.text = text
        self.color = color
    }
}

package struct TextPage: Hashable, Sendable {
    private static let minimumWidth = 40

    private(set) var lines: [[TextSpan]] = []
    /// In columns.
    package let width: Int

    init(width: Int) { self.width = max(Self.minimumWidth, width) }

    /// A page with the title and the explanation of a diagram.
    package init(_ title: String, _ subtitle: String, width: Int) {
        self.init(width: width)
        paragraph(title, .bold)
        paragraph(subtitle, .muted)
        line()
    }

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

    /// The page as plain text.
    package var plain: String {
        var output = ""
        for spans in lines {
            var text = spans.map(\.text).joined()
            while text.last == " " { text.removeLast() }
            output += text + "\n"
        }
        return output
    }

    /// The page with colours.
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

    // MARK: Columns

    /// How many columns a text takes.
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

    /// Makes a text exactly `width` columns wide. Longer texts are cut and end in `…`; shorter ones are padded with
    /// spaces.
    package static func fitted(_ text: String, _ width: Int) -> String {
        let textWidth = displayWidth(text)
        if textWidth <= width { return text + String(repeating: " ", count: width - textWidth) }

        // Leave one column for the ellipsis. If a wide character doesn't fit, there may be another left to pad.
        var remainingColumns = width - 1
        var truncated = ""
        for character in text {
            let characterWidth = displayWidth(String(character))
            if characterWidth > remainingColumns { break }
            truncated.append(character)
            remainingColumns -= characterWidth
        }
        return truncated + "…" + String(repeating: " ", count: max(0, remainingColumns))
    }

    /// Breaks a text at spaces into lines of at most `width` columns. A longer word is split.
    package static func wrapped(_ text: String, width: Int) -> [String] {
        var lines: [String] = []
        var line = ""
        for word in text.split(separator: " ", omittingEmptySubsequences: true) {
            if !line.isEmpty, displayWidth(line) + 1 + displayWidth(word) > width {
                lines.append(line)
                line = ""
            }
            if !line.isEmpty { line += " " }
            line += word

            while displayWidth(line) > width, width > 1 {
                let end = splitIndex(in: line, width: width)
                lines.append(String(line[..<end]))
                line = String(line[end...])
            }
        }
        if !line.isEmpty || lines.isEmpty { lines.append(line) }
        return lines
    }

    /// Returns the end of the longest prefix that fits in `width` columns. The prefix includes the first character even
    /// if that doesn't fit, so wrapping always makes progress.
    private static func splitIndex(in word: String, width: Int) -> String.Index {
        var end = word.startIndex
        var usedColumns = 0
        repeat {
            usedColumns += displayWidth(String(word[end]))
            end = word.index(after: end)
        } while end < word.endIndex && usedColumns + displayWidth(String(word[end])) <= width
        return end
    }
}
