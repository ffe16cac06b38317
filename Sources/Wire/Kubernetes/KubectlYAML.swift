// KubectlYAML.swift: prints a JSON tree as YAML, byte for byte like `kubectl get -o yaml`.
//
// YAML has many ways to write the same tree. We make the same choices as kubectl, so a `diff` between its output and
// ours only shows real differences:
//
//     args:                         keys are sorted, with a2 before a10
//     - --port=80                   a list is not indented below its key
//     message: a long text breaks   at the first space after column 80
//       at a space
//     script: |                     a string with line feeds
//       echo hello
//     selector: {}                  only empty maps and lists use brackets
//
// READ NEXT  YAMLScalar.swift, which decides how to quote a string

internal import Bytes
package import JSON

package struct KubectlYAML {
    /// A string wraps at the first space past this column.
    static let lineWidth = 80
    static let indentWidth = 2

    private var output: [UInt8] = []
    private var column = 0
    /// Whether the current line has nothing but indentation and indicators such as a list item's dash. If so, a nested
    /// map or list starts on this line, as in "- name: web".
    private var isAtLineStart = true

    /// Returns the tree as a YAML document that ends with a line feed.
    package static func text(of tree: JSONValue) -> String {
        var writer = KubectlYAML()
        writer.write(tree, indent: 0)
        if writer.column > 0 { writer.put("\n") }
        return String(decoding: writer.output, as: UTF8.self)
    }

    /// Writes a value. `indent` is the column for a map's keys, a list's dashes or a string's continuation lines.
    private mutating func write(_ value: JSONValue, indent: Int) {
        switch value {
        case .null: putToken("null")
        case .bool(let value): putToken("\(value)")
        case .number(let number): putToken(YAMLScalar.number(number))
        case .string(let string): write(YAMLScalar(string), indent: indent, mayWrap: true)
        case .array(let elements):
            if elements.isEmpty { putToken("[]") }

            // A list that follows a key lines up with that key instead of being indented.
            let indent = isAtLineStart ? indent : indent - Self.indentWidth
            for element in elements {
                putIndicator("-", at: indent)
                write(element, indent: indent + Self.indentWidth)
            }
        case .object(let members):
            if members.isEmpty { putToken("{}") }
            let entries = members.map { (key: YAMLScalar($0.name), value: $0.value) }
            let sorted = entries.sorted { $0.key.precedes($1.key) }
            for (key, value) in sorted {
                write(key: key, indent: indent)
                write(value, indent: indent + Self.indentWidth)
            }
        }
    }

    /// Writes "key:", or YAML's explicit form for a long or multiline key: "? key", with the colon on the next line.
    private mutating func write(key: YAMLScalar, indent: Int) {
        if key.isSimpleKey {
            startLine(at: indent)
            write(key, indent: indent, mayWrap: false)
            put(":")
        } else {
            putIndicator("?", at: indent)
            write(key, indent: indent + Self.indentWidth, mayWrap: true)
            putIndicator(":", at: indent)
        }
    }

    // MARK: Lines

    private mutating func put(_ scalar: Unicode.Scalar) {
        if scalar.isASCII { output.append(UInt8(scalar.value)) } else { output += scalar.utf8 }
        column = scalar.isLineBreak ? 0 : column + 1
        isAtLineStart = scalar.isLineBreak
    }

    private mutating func put(all string: String) { for scalar in string.unicodeScalars { put(scalar) } }

    /// Appends a token, separated from the previous one by a space.
    private mutating func putToken(_ token: String) {
        if column > 0, output.last != UInt8(ascii: " ") { put(" ") }
        put(all: token)
    }

    /// Moves to column `indent`, on a new line unless the current one can still be used.
    private mutating func startLine(at indent: Int) {
        if !isAtLineStart || column > indent { put("\n") }
        output.append(contentsOf: repeatElement(UInt8(ascii: " "), count: indent - min(column, indent)))
        column = max(column, indent)
        isAtLineStart = true
    }

    /// Writes the "-", "?" or ":" that introduces a list item, an explicit key or its value.
    private mutating func putIndicator(_ indicator: Unicode.Scalar, at indent: Int) {
        startLine(at: indent)
        put(indicator)
        isAtLineStart = true
    }

    // MARK: Strings

    /// Writes a string in the style it needs, wrapping long lines if `mayWrap` is set.
    private mutating func write(_ scalar: YAMLScalar, indent: Int, mayWrap: Bool) {
        let characters = scalar.characters
        let style = scalar.style
        let quote: String
        switch style {
        case .block: return writeBlock(characters, indent: indent)
        case .plain: quote = ""
        case .singleQuoted: quote = "'"
        case .doubleQuoted: quote = "\""
        }

        // As a quirk, kubectl escapes every character of a string that begins with a byte order mark.
        let escapesAll = characters.first == .byteOrderMark

        putToken(quote)
        for (index, character) in characters.enumerated() {
            if style == .doubleQuoted, escapesAll || character.needsEscape {
                put(all: character.escaped)
            } else if mayWrap, column > Self.lineWidth, Self.canWrap(characters, at: index, style: style) {
                // Replace the space with a line break, which a parser folds back into a space. It would take a second
                // space for indentation, so that one has to be escaped.
                startLine(at: indent)
                if characters[index + 1] == " " { put("\\") }
            } else {
                let followsLineBreak = column == 0 && index > 0
                if followsLineBreak, !character.isLineBreak { startLine(at: indent) }

                // Inside single quotes, a quote is escaped by doubling it.
                if style == .singleQuoted, character == "'" { put("'") }
                put(character)
            }
        }
        put(all: quote)
    }

    /// Whether the character at `index` is a space that a line break can replace. In a run of spaces, only the first
    /// qualifies, and only in double quotes, where the next one can be escaped.
    private static func canWrap(_ characters: [Unicode.Scalar], at index: Int, style: YAMLScalar.Style) -> Bool {
        let isInterior = index > 0 && index < characters.count - 1
        guard isInterior, characters[index] == " ", characters[index - 1] != " " else { return false }
        return style == .doubleQuoted || characters[index + 1] != " "
    }

    /// Writes a multiline string as a literal block: a header that starts with `|`, followed by the indented lines.
    private mutating func writeBlock(_ characters: [Unicode.Scalar], indent: Int) {
        // A parser infers the indentation from the first line. If that's empty or starts with a space, we state it.
        var header = "|"
        if characters[0] == " " || characters[0].isLineBreak { header += String(Self.indentWidth) }

        // By default, a block ends with exactly one line feed. "-" strips it, and "+" keeps trailing empty lines.
        if characters.last?.isLineBreak == false {
            header += "-"
        } else if characters.suffix(2).allSatisfy(\.isLineBreak) {
            header += "+"
        }
        putToken(header + "\n")

        for character in characters {
            if column == 0, !character.isLineBreak { startLine(at: indent) }
            put(character)
        }
    }
}
