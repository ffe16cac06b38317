// CodeLine.swift: highlights Swift source, and wraps it to fit a terminal or an image.
//
// Our source is 120 columns wide, which is more than most terminals and any phone can show. Wrapping each comment line
// by itself would leave every other line nearly empty, so we join a comment's lines into paragraphs and wrap those.
// A comment line that's indented further, such as a row of a diagram, stays separate.
//
// The highlighter only has to cope with the functions in ServerCode.md. It knows comments, strings, numbers and
// keywords, and takes any capitalized word for a type.
//
// READ NEXT  CodeTour.swift

/// A line of code or a paragraph of a comment, without its indentation.
package struct CodeLine: Sendable {
    /// What a piece of a line is. The raw value is its CSS class in the browser.
    package enum Style: String, Sendable { case plain, comment, keyword, type, literal }

    package struct Span: Sendable {
        package var text: String
        package let style: Style
    }

    /// The line's number in its file. Nil for comments and blank lines, and for the continuation of a wrapped line.
    package let number: Int?
    package let indentation: Int
    package private(set) var spans: [Span]

    var text: String { spans.map(\.text).joined() }
    var isComment: Bool { spans.first?.style == .comment }

    // MARK: - Reading source

    /// Splits source into lines of code and paragraphs of comments.
    static func lines(of source: ArraySlice<String>, numberedFrom firstNumber: Int) -> [CodeLine] {
        var lines: [CodeLine] = []
        for (number, sourceLine) in zip(firstNumber..., source) {
            let bytes = Array(sourceLine.utf8)
            let indentation = bytes.prefix { $0 == UInt8(ascii: " ") }.count
            let spans = highlighted(bytes[indentation...])
            let isCode = spans.first.map { $0.style != .comment } ?? false
            let line = CodeLine(number: isCode ? number : nil, indentation: indentation, spans: spans)

            if let addition = line.prose, lines.last?.prose != nil {
                lines[lines.count - 1].spans[0].text += " " + addition.words
            } else {
                lines.append(line)
            }
        }
        return lines
    }

    /// For a comment that's ordinary text, its slashes and what follows them. Nil for anything else.
    private var prose: (slashes: Substring, words: Substring)? {
        guard isComment else { return nil }
        let comment = spans[0].text
        let slashes = comment.prefix { $0 == "/" }
        let words = comment.dropFirst(slashes.count + 1)
        return words.isEmpty || words.hasPrefix(" ") ? nil : (slashes, words)
    }

    // MARK: - Highlighting

    private static let keywords: Set<String> = [
        "as", "borrowing", "break", "case", "catch", "consume", "consuming", "continue", "default", "defer", "do",
        "else", "false", "for", "func", "guard", "if", "in", "init", "inout", "let", "mutating", "nil", "package",
        "private", "return", "self", "static", "switch", "throw", "throws", "true", "try", "var", "where", "while",
    ]

    private static func highlighted(_ line: ArraySlice<UInt8>) -> [Span] {
        var spans: [Span] = []
        var rest = line
        while !rest.isEmpty {
            let span = firstToken(of: rest)
            rest = rest.dropFirst(span.text.utf8.count)
            append(span, to: &spans)
        }
        return spans
    }

    /// Returns the comment, string, word or run of punctuation that some code begins with.
    private static func firstToken(of code: ArraySlice<UInt8>) -> Span {
        func span(_ bytes: ArraySlice<UInt8>, _ style: Style) -> Span {
            Span(text: String(decoding: bytes, as: UTF8.self), style: style)
        }

        let quote = UInt8(ascii: "\"")
        if code.starts(with: "//".utf8) { return span(code, .comment) }
        if code.first == quote {
            let closingQuote = code.dropFirst().firstIndex(of: quote) ?? code.endIndex - 1
            return span(code[...closingQuote], .literal)
        }

        let word = code.prefix(while: isPartOfWord)
        guard let initial = word.first.map({ Character(Unicode.Scalar($0)) }) else {
            return span(code.prefix(1), .plain)
        }
        if initial.isNumber { return span(word, .literal) }
        if initial.isUppercase { return span(word, .type) }

        // A keyword can also be an argument label, as in `becomeFollower(in: term)`.
        let text = String(decoding: word, as: UTF8.self)
        let isLabel = code.dropFirst(word.count).first == UInt8(ascii: ":") && text != "default"
        return span(word, keywords.contains(text) && !isLabel ? .keyword : .plain)
    }

    private static func isPartOfWord(_ byte: UInt8) -> Bool {
        switch Unicode.Scalar(byte) {
        case "a"..."z", "A"..."Z", "0"..."9", "_", "$", "\u{80}"...: true
        default: false
        }
    }

    /// Adds a span, merging it with the previous one if they have the same style.
    private static func append(_ span: Span, to spans: inout [Span]) {
        if spans.last?.style == span.style { spans[spans.count - 1].text += span.text } else { spans.append(span) }
    }

    // MARK: - Wrapping

    /// How much further the continuation of a line of code is indented.
    private static let continuationIndentation = 4

    /// Splits this line into lines of at most `width` columns, including their indentation.
    func wrapped(to width: Int) -> [CodeLine] {
        if let (slashes, words) = prose {
            return TextPage.wrapped(String(words), width: width - indentation - slashes.count - 1).map { line in
                CodeLine(
                    number: nil, indentation: indentation, spans: [Span(text: "\(slashes) \(line)", style: .comment)])
            }
        }

        let continuation = CodeLine(number: nil, indentation: indentation + Self.continuationIndentation, spans: [])
        var lines = [CodeLine(number: number, indentation: indentation, spans: [])]
        for piece in pieces(fitting: width - continuation.indentation) {
            let current = lines[lines.count - 1]
            let end = current.indentation + current.text.count + piece.map(\.text).joined().count
            if end > width, !current.spans.isEmpty { lines.append(continuation) }
            for span in piece { Self.append(span, to: &lines[lines.count - 1].spans) }
        }
        return lines
    }

    /// Splits the line after each space. A comment that fits in `width` columns stays in one piece.
    private func pieces(fitting width: Int) -> [[Span]] {
        var pieces: [[Span]] = [[]]
        for span in spans {
            if span.style == .comment, span.text.count <= width {
                pieces.append([span])
                continue
            }
            for character in span.text {
                Self.append(Span(text: String(character), style: span.style), to: &pieces[pieces.count - 1])
                if character == " " { pieces.append([]) }
            }
        }
        return pieces.filter { !$0.isEmpty }
    }
}
