// LineEditor.swift: a small readline, with cursor movement, history and tab completion.
//
// The editor does no I/O. Prompt.swift feeds it the bytes from the keyboard and prints what it returns. It supports:
//
//     Enter                      submits the line
//     Tab                        completes the word, or lists the choices
//     arrow up, arrow down       browse the history
//     arrow left, arrow right    move the cursor, as do Home, End, Ctrl-A and Ctrl-E
//     Backspace, Delete          also Ctrl-U for everything before the cursor, Ctrl-K for everything after it
//     Ctrl-C                     discards the line
//     Ctrl-D                     ends the input if the line is empty
//
// Keys like the arrows arrive as escape sequences, such as ESC [ A. We translate each to the control character that has
// the same effect, so that the rest of the editor only deals with single characters.
//
// READ NEXT  EscapeCodes.swift

import Drawing

struct LineEditor {
    /// Why the editor stopped processing input.
    enum Outcome: Equatable {
        /// It needs more input.
        case editing
        /// The user submitted this line.
        case line(String)
        /// Tab couldn't extend the word, so the caller should list these completions.
        case choices([String])
        /// Ctrl-C on an empty line.
        case interrupted
        /// Ctrl-D or Delete on an empty line.
        case endOfInput
    }

    /// The control characters, named for what they do here.
    private enum Key {
        static let ignored: Character = "\u{00}"
        static let home: Character = "\u{01}"  // Ctrl-A
        static let left: Character = "\u{02}"  // Ctrl-B
        static let cancel: Character = "\u{03}"  // Ctrl-C
        static let delete: Character = "\u{04}"  // Ctrl-D
        static let end: Character = "\u{05}"  // Ctrl-E
        static let right: Character = "\u{06}"  // Ctrl-F
        static let alternateBackspace: Character = "\u{08}"  // Ctrl-H
        static let deleteToEnd: Character = "\u{0B}"  // Ctrl-K
        static let down: Character = "\u{0E}"  // Ctrl-N
        static let up: Character = "\u{10}"  // Ctrl-P
        static let deleteToStart: Character = "\u{15}"  // Ctrl-U
        static let escape: Character = "\u{1B}"
        static let backspace: Character = "\u{7F}"

        /// Translates the characters that follow ESC. Terminals differ in which form they send.
        static func forEscapeSequence(_ sequence: String) -> Character {
            switch sequence {
            case "[A", "OA": up
            case "[B", "OB": down
            case "[C", "OC": right
            case "[D", "OD": left
            case "[H", "OH", "[1~": home
            case "[F", "OF", "[4~": end
            case "[3~": delete
            default: ignored
            }
        }
    }

    /// How much of the line we show however narrow the terminal is.
    private static let minVisibleCharacters = 10

    private var text: [Character] = []
    /// The index in `text` where the next character will be inserted.
    private var cursor = 0
    /// The submitted lines, oldest first, followed by a slot for the new one.
    private var history: [String] = [""]
    /// The history entry being edited.
    private var historyIndex = 0
    /// Input that we haven't processed yet, such as the rest of a multiline paste.
    private var pendingInput: [Character] = []

    /// Forgets the rest of a multiline paste.
    mutating func discardPendingInput() { pendingInput = [] }

    /// Processes keyboard input until it runs out or the caller has to act. Anything left is kept for the next call.
    /// `completions` returns the candidates for a partial line's last word.
    mutating func handleInput(_ bytes: [UInt8], completions: (String) -> [String]) -> Outcome {
        pendingInput += Array(String(decoding: bytes, as: UTF8.self))
        while !pendingInput.isEmpty {
            let outcome = handleKey(nextKey(), completions)
            if outcome != .editing { return outcome }
        }
        return .editing
    }

    /// Consumes one character, or one whole escape sequence.
    private mutating func nextKey() -> Character {
        let first = pendingInput.removeFirst()
        guard first == Key.escape, pendingInput.first == "[" || pendingInput.first == "O" else { return first }

        // The sequence ends with a letter or a tilde.
        var sequence = String(pendingInput.removeFirst())
        while let next = pendingInput.first {
            sequence.append(pendingInput.removeFirst())
            if next.isLetter || next == "~" { break }
        }
        return Key.forEscapeSequence(sequence)
    }

    private mutating func handleKey(_ key: Character, _ completions: (String) -> [String]) -> Outcome {
        switch key {
        case "\r", "\n", "\r\n": return submitLine()
        case "\t": return completeWord(completions)
        case Key.cancel where text.isEmpty: return .interrupted
        case Key.delete where text.isEmpty: return .endOfInput
        case Key.cancel: replaceText(with: "")
        case Key.delete: if cursor < text.count { text.remove(at: cursor) }
        case Key.backspace, Key.alternateBackspace:
            guard cursor > 0 else { break }
            cursor -= 1
            text.remove(at: cursor)
        case Key.home: cursor = 0
        case Key.end: cursor = text.count
        case Key.left: cursor = max(0, cursor - 1)
        case Key.right: cursor = min(text.count, cursor + 1)
        case Key.deleteToEnd: text.removeSubrange(cursor...)
        case Key.deleteToStart:
            text.removeSubrange(..<cursor)
            cursor = 0
        case Key.up: recallHistory(at: historyIndex - 1)
        case Key.down: recallHistory(at: historyIndex + 1)
        default:
            let isControlCharacter = key < " "
            if isControlCharacter { break }
            text.insert(key, at: cursor)
            cursor += 1
        }
        return .editing
    }

    private mutating func replaceText(with line: String) {
        text = Array(line)
        cursor = text.count
    }

    /// Switches to another history entry, if it exists, keeping any edits to the current one.
    private mutating func recallHistory(at index: Int) {
        guard history.indices.contains(index) else { return }
        history[historyIndex] = String(text)
        historyIndex = index
        replaceText(with: history[index])
    }

    /// Returns the line and starts a new one. Empty lines and immediate repeats aren't added to the history.
    private mutating func submitLine() -> Outcome {
        let line = String(text)
        history.removeLast()
        if !line.isEmpty, line != history.last { history.append(line) }

        history.append("")
        historyIndex = history.count - 1
        replaceText(with: "")
        return .line(line)
    }

    /// Extends the word before the cursor to the longest prefix that all of its completions share.
    private mutating func completeWord(_ completions: (String) -> [String]) -> Outcome {
        let beforeCursor = text[..<cursor]
        let choices = completions(String(beforeCursor))
        guard var commonPrefix = choices.first else { return .editing }
        for choice in choices {
            while !choice.hasPrefix(commonPrefix) { commonPrefix.removeLast() }
        }

        // A unique match finishes the word, unless it's a flag that still needs its value.
        if choices.count == 1, !commonPrefix.hasSuffix("=") { commonPrefix += " " }

        let typedLength = beforeCursor.reversed().prefix { $0 != " " }.count
        let addition = Array(commonPrefix).dropFirst(typedLength)
        if addition.isEmpty { return .choices(choices) }
        text.insert(contentsOf: addition, at: cursor)
        cursor += addition.count
        return .editing
    }

    /// Returns the output that redraws the prompt and the line. A long line scrolls sideways to keep the cursor in
    /// view.
    func display(after prompt: String, columns: Int) -> String {
        // Leave the last column free for the cursor.
        let capacity = max(Self.minVisibleCharacters, columns - prompt.count - 1)
        let start = max(0, cursor - capacity)
        let end = min(text.count, start + capacity)
        var output = EscapeCodes.clearLine + prompt + String(text[start..<end])

        // Printing leaves the terminal's cursor at the end, so move it back. Some characters are two columns wide.
        let columnsAfterCursor = TextPage.displayWidth(String(text[cursor..<end]))
        if columnsAfterCursor > 0 { output += EscapeCodes.moveLeft(columnsAfterCursor) }
        return output
    }
}
