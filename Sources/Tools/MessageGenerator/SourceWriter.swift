// SourceWriter.swift: builds a generated Swift file line by line.
//
// The writer tracks indentation and wraps doc comments, so the generators only have to supply each line's content.
//
// READ NEXT  MessageCode.swift

struct SourceWriter {
    private var lines: [String] = []
    /// The current indentation level.
    private var depth = 0
    /// The maximum length of a line that `swift format` accepts.
    private let width = 120
    private let indentation = "    "

    var text: String { lines.joined(separator: "\n") + "\n" }

    /// Starts a file with its header. `about` is the summary, and `change` completes the sentence "Made by
    /// MessageGenerator" by saying what to edit instead of this file.
    init(_ name: String, _ about: String, change: String) {
        line("// \(name).swift: \(about)")
        line("//")
        line("// Made by MessageGenerator\(change)")
        line()
    }

    /// Appends a line at the current indentation.
    mutating func line(_ text: String = "") {
        lines.append(text.isEmpty ? "" : String(repeating: indentation, count: depth) + text)
    }

    /// Writes `head`, an indented body, and `end`.
    mutating func block<Failure: Error>(
        _ head: String, end: String = "}", _ body: (inout SourceWriter) throws(Failure) -> Void
    ) throws(Failure) {
        line(head)
        try indented(body)
        line(end)
    }

    /// Writes `body` with one more level of indentation.
    mutating func indented<Failure: Error>(
        _ body: (inout SourceWriter) throws(Failure) -> Void
    ) throws(Failure) {
        depth += 1
        try body(&self)
        depth -= 1
    }

    /// Writes the declaration of a type. If the type is nested in others, the declaration goes into an extension.
    mutating func declaration(in outerTypes: String, _ body: (inout SourceWriter) -> Void) {
        if outerTypes.isEmpty { body(&self) } else { block("extension \(outerTypes) {", body) }
    }

    /// Writes a comment from a `.proto` file as a documentation comment. Line breaks stay as they are, so that drawings
    /// and tables remain intact; only lines that would be too long are wrapped.
    mutating func document(_ comment: String) {
        // protoc strips the slashes from a comment, but leaves the space after them and the final line break.
        var rows = comment.split(separator: "\n", omittingEmptySubsequences: false).map { row in
            String(row.first == " " ? row.dropFirst() : row)
        }
        while rows.last == "" { rows.removeLast() }

        // Break each long line at the last space that fits.
        for row in rows {
            var rest = Substring(row)
            let limit = width - depth * indentation.count - "/// ".count
            while rest.count > limit, let space = rest.prefix(limit).lastIndex(of: " "), space > rest.startIndex {
                line("/// " + rest[..<space])
                rest = rest[rest.index(after: space)...]
            }
            line(rest.isEmpty ? "///" : "/// " + rest)
        }
    }
}
