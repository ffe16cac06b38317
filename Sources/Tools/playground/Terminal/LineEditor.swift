// LineEditor.swift: a line of text that the user edits.
//
// The editor knows nothing about the terminal. It receives what the keyboard sends, and returns what to print:
//
//     Enter                      the line is complete
//     Tab                        completes the word, or lists the possibilities
//     arrow up, arrow down       earlier lines
//     arrow left, arrow right    also Home, End, Ctrl-A, Ctrl-E
//     Backspace, Delete          also Ctrl-U for everything before the cursor, Ctrl-K for everything after it
//     Ctrl-C                     discards the line
//     Ctrl-D                     ends the input if the line is empty
//
// Keys without a character send several bytes: an arrow key sends ESC, `[` and a letter.
//
// READ NEXT  LivePage.swift

import Diagrams

struct LineEditor {
    enum Outcome: Equatable {
        case editing
        case line(String)
        case choices([String])
        /// Ctrl-C in an empty line.
        case interrupted
        case end
    }

    private var text: [Character] = []
    private var cursor = 0
    /// Earlier lines, and the current one at the end.
    private var lines: [String] = [""]
    private var position = 0
    /// Text after Enter, if several lines were pasted. The next call of `handleInput` processes it first.
    private var pending: [Character] = []

    /// The escape sequences of keys without a character, and the control characters with the same effect.
    private static let keys: [String: Character] = [
        "[A": "\u{10}", "[B": "\u{0E}", "[C": "\u{06}", "[D": "\u{02}", "[H": "\u{01}", "[F": "\u{05}", "[1~": "\u{01}",
        "[4~": "\u{05}", "[3~": "\u{04}", "OA": "\u{10}", "OB": "\u{0E}", "OC": "\u{06}", "OD": "\u{02}",
        "OH": "\u{01}",
        "OF": "\u{05}",
    ]

    /// Processes what the keyboard sent. `completions` returns what the last word of a line could become.
    mutating func handleInput(_ bytes: [UInt8], completions: (String) -> [String]) -> Outcome {
        pending += Array(String(decoding: bytes, as: UTF8.self))
        while !pending.isEmpty {
            let outcome = press(nextKey(), completions)
            if outcome != .editing { return outcome }
        }
        return .editing
    }

    private mutating func nextKey() -> Character {
        let first = pending.removeFirst()
        guard first == "\u{1B}", let second = pending.first, second == "[" || second == "O" else { return first }
        var sequence = String(pending.removeFirst())
        while let next = pending.first {
            sequence.append(pending.removeFirst())
            if next.isLetter || next == "~" { break }
        }
        return Self.keys[sequence] ?? "\u{0}"
    }

    private mutating func press(_ key: Character, _ completions: (String) -> [String]) -> Outcome {
        switch key {
        case "\r", "\n", "\r\n": return finish()
        case "\t": return complete(completions)
        case "\u{03}" where text.isEmpty: return .interrupted
        case "\u{04}" where text.isEmpty: return .end
        case "\u{03}": replace(with: "")
        case "\u{04}": if cursor < text.count { text.remove(at: cursor) }
        case "\u{7F}", "\u{08}":
            guard cursor > 0 else { break }
            cursor -= 1
            text.remove(at: cursor)
        case "\u{01}": cursor = 0
        case "\u{05}": cursor = text.count
        case "\u{02}": cursor = max(0, cursor - 1)
        case "\u{06}": cursor = min(text.count, cursor + 1)
        case "\u{0B}": text.removeSubrange(cursor...)
        case "\u{15}":
            text.removeSubrange(..<cursor)
            cursor = 0
        case "\u{10}": recall(position - 1)
        case "\u{0E}": recall(position + 1)
        case _ where key < " ": break
        default:
            text.insert(key, at: cursor)
            cursor += 1
        }
        return .editing
    }

    private mutating func replace(with line: String) {
        text = Array(line)
        cursor = text.count
    }

    private mutating func recall(_ wanted: Int) {
        guard lines.indices.contains(wanted) else { return }
        lines[position] = String(text)
        position = wanted
        replace(with: lines[position])
    }

    private mutating func finish() -> Outcome {
        let line = String(text)
        lines[lines.count - 1] = line
        if line.isEmpty || line == lines.dropLast().last { lines.removeLast() }
        lines.append("")
        position = lines.count - 1
        replace(with: "")
        return .line(line)
    }

    private mutating func complete(_ completions: (String) -> [String]) -> Outcome {
        let before = text[..<cursor]
        let word = before.suffix(while: { $0 != " " })
        let choices = completions(String(before))
        guard var common = choices.first else { return .editing }
        for choice in choices { while !choice.hasPrefix(common) { common.removeLast() } }
        if choices.count == 1, !common.hasSuffix("=") { common += " " }
        let rest = Array(common).dropFirst(word.count)
        if rest.isEmpty { return .choices(choices) }
        text.insert(contentsOf: rest, at: cursor)
        cursor += rest.count
        return .editing
    }

    /// What to print to show the line after a prompt, on a terminal with this many columns. Of a line that is too long,
    /// only a part next to the cursor is shown.
    func display(after prompt: String, columns: Int) -> String {
        let space = max(10, columns - prompt.count - 1)
        let start = max(0, cursor - space)
        let shown = text[start..<min(text.count, start + space)]
        let back = TextPage.displayWidth(String(text[cursor..<max(cursor, start + shown.count)]))
        return "\r\u{1B}[K" + prompt + String(shown) + (back > 0 ? "\u{1B}[\(back)D" : "")
    }
}

extension ArraySlice {
    /// The longest end of the slice whose elements all satisfy a condition.
    fileprivate func suffix(while condition: (Element) -> Bool) -> ArraySlice {
        self[(lastIndex { !condition($0) }.map { $0 + 1 } ?? startIndex)...]
    }
}
