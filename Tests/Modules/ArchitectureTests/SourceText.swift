// SourceText.swift: a source file with and without its comments and strings.
//
// A rule such as "no clock in a pure module" searches for words. But `Date` in a comment is not code, and neither is
// "unsafe" in an error message. So before the rules are checked, comments and the text of string literals are replaced
// with spaces. The code keeps its line and column:
//
//     let a = "unsafe \(b) here"  // unsafe?          the file
//     let a = "        \(b)     "                     the code, which most rules check
//                                  // unsafe?          the comments, in which names must exist (CommentNames.swift)
//
// The expressions in a string interpolation are code. There are four kinds of string literals: "one line",
// """several""", and both of them with #'s around, which change the escape sequences. Comments of the form /* */ can be
// nested.
//
// LIMIT  Regular expression literals such as /a/ are not recognized. We write them with #'s.
// READ NEXT  ModuleTable.swift: which module may import which.

struct SourceText {
    /// Relative to the root directory of the checkout.
    let path: String
    /// The lines of the file.
    let lines: [String]
    /// The same lines, in which comments and the text of strings are replaced with spaces.
    let code: [String]
    /// The same lines, in which everything except comments is replaced with spaces.
    let comments: [String]

    init(path: String, text: String) {
        self.path = path
        lines = Self.lines(of: text)
        var blanker = Blanker(Array(text.unicodeScalars))
        blanker.scanCode(untilParenthesis: false)
        code = Self.lines(of: String(blanker.output))
        comments = Self.lines(of: String(blanker.comments))
    }

    /// Splits bytes, because finding the boundaries of characters takes many times as long.
    private static func lines(of text: String) -> [String] {
        text.utf8.split(separator: UInt8(ascii: "\n"), omittingEmptySubsequences: false).map { String(Substring($0)) }
    }

    var name: String { path.split(separator: "/").last.map(String.init) ?? path }

    var isGenerated: Bool {
        lines.prefix { $0.hasPrefix("//") }.contains { $0.hasPrefix("// Made by ") }
    }

    /// Whether the line at `index` holds a comment and nothing else.
    func isComment(_ index: Int) -> Bool {
        code[index].allSatisfy(\.isWhitespace) && !comments[index].allSatisfy(\.isWhitespace)
    }

    /// The identifiers and keywords of a line, in order.
    static func words(of line: String) -> [Substring] {
        line.split { !($0.isLetter || $0.isNumber || $0 == "_") }
    }
}

extension String {
    /// A faster `contains` for short lines, where building a search table would take most of the time.
    func has(_ part: String) -> Bool {
        utf8.indices.contains { utf8[$0] == part.utf8.first && utf8[$0...].starts(with: part.utf8) }
    }
}

/// Copies code and comments to separate texts, and replaces everything else with spaces.
private struct Blanker {
    private let text: [Unicode.Scalar]
    private var position = 0
    private(set) var output = String.UnicodeScalarView()
    private(set) var comments = String.UnicodeScalarView()

    init(_ text: [Unicode.Scalar]) { self.text = text }

    /// Whether the text at the current position starts with `pattern`.
    private func isAt(_ pattern: String) -> Bool {
        text.dropFirst(position).starts(with: pattern.unicodeScalars)
    }

    /// Copies characters to the code, and blanks them in `comments`.
    private mutating func keep(_ count: Int = 1) {
        for scalar in text[position..<min(position + count, text.count)] {
            output.append(scalar)
            comments.append(scalar == "\n" ? "\n" : " ")
        }
        position += count
    }

    /// Replaces characters with spaces, except line breaks. Those of a comment remain in `comments`.
    private mutating func blank(_ count: Int = 1, isComment: Bool = false) {
        for scalar in text[position..<min(position + count, text.count)] {
            let space: Unicode.Scalar = scalar == "\n" ? "\n" : " "
            output.append(space)
            comments.append(isComment ? scalar : space)
        }
        position += count
    }

    /// Copies code until the end of the file, or until the parenthesis that ends an interpolation.
    mutating func scanCode(untilParenthesis: Bool) {
        var depth = 0
        while position < text.count {
            if text[position] == "/", isAt("//") {
                while position < text.count, text[position] != "\n" { blank(isComment: true) }
            } else if text[position] == "/", isAt("/*") {
                scanBlockComment()
            } else if text[position] == "\"" || (text[position] == "#" && hashesBeforeQuote() > 0) {
                scanStringLiteral()
            } else {
                if text[position] == "(" { depth += 1 }
                if text[position] == ")" {
                    if untilParenthesis, depth == 0 { return }
                    depth -= 1
                }
                keep()
            }
        }
    }

    /// Consumes a block comment, including any nested ones.
    private mutating func scanBlockComment() {
        var depth = 0
        repeat {
            if isAt("/*") {
                depth += 1
                blank(2, isComment: true)
            } else if isAt("*/") {
                depth -= 1
                blank(2, isComment: true)
            } else {
                blank(isComment: true)
            }
        } while depth > 0 && position < text.count
    }

    /// The number of #'s at this position if a quotation mark follows them, otherwise 0.
    private func hashesBeforeQuote() -> Int {
        var end = position
        while end < text.count, text[end] == "#" { end += 1 }
        return end < text.count && text[end] == "\"" ? end - position : 0
    }

    /// Consumes a string literal, keeping only its delimiters and interpolations. In a raw string, a backslash or
    /// closing quote only counts if it's followed by as many #'s as opened the string.
    private mutating func scanStringLiteral() {
        let hashes = String(repeating: "#", count: hashesBeforeQuote())
        keep(hashes.count)
        let quote = isAt("\"\"\"") ? "\"\"\"" : "\""
        keep(quote.count)
        while position < text.count {
            if text[position] != "\\", text[position] != "\"" {
                blank()
            } else if isAt("\\" + hashes + "(") {
                // An interpolation, which is code up to its closing parenthesis.
                keep(2 + hashes.count)
                scanCode(untilParenthesis: true)
                if position < text.count { keep() }
            } else if isAt("\\" + hashes) {
                // Skip the escaped character too, so that an escaped quote doesn't end the string.
                blank(2 + hashes.count)
            } else if isAt(quote + hashes) {
                keep(quote.count + hashes.count)
                return
            } else {
                blank()
            }
        }
    }
}
