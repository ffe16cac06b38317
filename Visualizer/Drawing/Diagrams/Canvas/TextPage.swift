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
    package init(_ text: String, _ ink: TextColor = .plain) {
        self.text = text
        self.color = ink
    }
}

package struct TextPage: Hashable, Sendable {
    private(set) var lines: [[TextSpan]] = []
    /// In columns.
    package let width: Int

    /// Widths below 40 columns are raised to 40.
    init(width: Int) { self.width = max(40, width) }

    /// A page with the title and the explanation of a diagram.
    package init(_ title: String, _ subtitle: String, width: Int) {
        self.init(width: width)
        for piece in Self.wrapped(title, width: self.width) { line(piece, .bold) }
        for piece in Self.wrapped(subtitle, width: self.width) { line(piece, .muted) }
        line()
    }

    package mutating func line(_ spans: [TextSpan] = []) { lines.append(spans) }
    mutating func line(_ text: String, _ ink: TextColor = .plain) { lines.append([TextSpan(text, ink)]) }

    /// Adds a text that may need several lines. The first line begins with `start`, which may be as long as the
    /// indentation of the others.
    package mutating func paragraph(_ text: String, _ ink: TextColor = .plain, indent: Int = 0, start: String = "") {
        for (number, piece) in Self.wrapped(text, width: width - indent).enumerated() {
            line((number == 0 ? start : String(repeating: " ", count: indent)) + piece, ink)
        }
    }

    /// The page as plain text.
    package var plain: String {
        // Without spaces at the ends of lines.
        lines.map { line in String(line.map(\.text).joined().reversed().drop { $0 == " " }.reversed()) + "\n" }.joined()
    }

    /// The page with colours.
    package var colored: String {
        lines.map { line in
            line.map { span in
                span.color == .plain ? span.text : "\u{1B}[\(span.color.rawValue)m\(span.text)\u{1B}[0m"
            }.joined() + "\n"
        }.joined()
    }

    // MARK: Columns

    /// How many columns a text takes.
    package static func displayWidth(_ text: some StringProtocol) -> Int {
        text.unicodeScalars.reduce(0) { $0 + columns($1) }
    }

    private static func columns(_ scalar: Unicode.Scalar) -> Int {
        switch scalar.value {
        case 0x300...0x36F, 0x1AB0...0x1AFF, 0x20D0...0x20FF: 0
        case 0x1100...0x115F, 0x2E80...0xA4CF, 0xAC00...0xD7A3, 0xF900...0xFAFF, 0xFE30...0xFE6F, 0xFF00...0xFF60,
            0x1F300...0x1FAFF, 0x20000...0x3FFFD:
            2
        default: 1
        }
    }

    /// Makes a text exactly `width` columns wide. Longer texts are cut and end in `…`; shorter ones are padded with
    /// spaces.
    package static func fitted(_ text: String, _ width: Int) -> String {
        let taken = displayWidth(text)
        if taken <= width { return text + String(repeating: " ", count: width - taken) }
        var kept = ""
        var used = 0
        for character in text {
            let more = displayWidth(String(character))
            if used + more > width - 1 { break }
            kept.append(character)
            used += more
        }
        return kept + "…" + String(repeating: " ", count: max(0, width - 1 - used))
    }

    /// Breaks a text at spaces into lines of at most `width` columns. A longer word is split.
    package static func wrapped(_ text: String, width: Int) -> [String] {
        var (lines, line): ([String], String) = ([], "")
        for word in text.split(separator: " ", omittingEmptySubsequences: true) {
            if !line.isEmpty, displayWidth(line) + 1 + displayWidth(word) > width {
                lines.append(line)
                line = ""
            }
            line += (line.isEmpty ? "" : " ") + word
            while displayWidth(line) > width, width > 1 {
                // At least one character, even if it is wider than the line.
                var end = line.startIndex
                var used = 0
                repeat {
                    used += displayWidth(String(line[end]))
                    end = line.index(after: end)
                } while end < line.endIndex && used + displayWidth(String(line[end])) <= width
                lines.append(String(line[..<end]))
                line = String(line[end...])
            }
        }
        return line.isEmpty && !lines.isEmpty ? lines : lines + [line]
    }

}
