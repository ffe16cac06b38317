// KubectlYAML.swift: a tree as YAML, byte for byte as `kubectl get -o yaml` prints it.
//
// YAML has many ways to write the same tree. We choose as kubectl does, so that `diff` finds only real differences:
//
//     args:                         keys are sorted, with a2 before a10
//     - --port=80                   a list is not indented below its key
//     message: a long text breaks   at the first space after column 80
//       at a space
//     script: |                     a text with line feeds
//       echo hello
//     selector: {}                  only empty maps and lists use brackets
//
// READ NEXT  YAMLScalar.swift, which decides about quotes

internal import Bytes
package import JSON

package struct KubectlYAML {
    private static let width = 80

    private var text: [UInt8] = []
    private var column = 0
    /// Whether the line has only spaces and the signs that begin an element. A nested map or list then starts on it.
    private var isLineOpen = true

    /// Ends with a line feed.
    package static func text(of tree: JSONValue) -> String {
        var writer = KubectlYAML()
        writer.write(tree, indent: 0)
        if writer.column > 0 { writer.put("\n") }
        return String(decoding: writer.text, as: UTF8.self)
    }

    /// `indent` is the column of the keys of a map, of the dashes of a list, and of the further lines of a text.
    private mutating func write(_ value: JSONValue, indent: Int) {
        switch value {
        case .null: word("null")
        case .bool(let value): word("\(value)")
        case .number(let number): word(YAMLScalar.number(number))
        case .string(let string): write(YAMLScalar(string), indent: indent, mayBreak: true)
        case .array(let elements):
            if elements.isEmpty { word("[]") }
            let indent = isLineOpen ? indent : indent - 2
            for element in elements {
                begin("-", at: indent)
                write(element, indent: indent + 2)
            }
        case .object(let members):
            if members.isEmpty { word("{}") }
            let sorted = members.map { (key: YAMLScalar($0.name), value: $0.value) }.sorted { $0.key.precedes($1.key) }
            for (key, value) in sorted {
                write(key: key, indent: indent)
                write(value, indent: indent + 2)
            }
        }
    }

    private mutating func write(key: YAMLScalar, indent: Int) {
        if key.isSimpleKey {
            startLine(at: indent)
            write(key, indent: indent, mayBreak: false)
            put(":")
        } else {
            begin("?", at: indent)
            write(key, indent: indent + 2, mayBreak: true)
            begin(":", at: indent)
        }
    }

    // MARK: Lines

    private mutating func put(_ scalar: Unicode.Scalar) {
        if scalar.isASCII { text.append(UInt8(scalar.value)) } else { text += scalar.utf8 }
        column = scalar.isLineBreak ? 0 : column + 1
        isLineOpen = scalar.isLineBreak
    }

    private mutating func put(all string: String) { for scalar in string.unicodeScalars { put(scalar) } }

    private mutating func word(_ word: String) {
        if column > 0, text.last != UInt8(ascii: " ") { put(" ") }
        put(all: word)
    }

    private mutating func startLine(at indent: Int) {
        if !isLineOpen || column > indent { put("\n") }
        text.append(contentsOf: repeatElement(UInt8(ascii: " "), count: indent - min(column, indent)))
        column = max(column, indent)
        isLineOpen = true
    }

    private mutating func begin(_ sign: Unicode.Scalar, at indent: Int) {
        startLine(at: indent)
        put(sign)
        isLineOpen = true
    }

    // MARK: Texts

    private mutating func write(_ scalar: YAMLScalar, indent: Int, mayBreak: Bool) {
        let characters = scalar.characters
        let style = scalar.style
        if style == .block { return writeBlock(characters, indent: indent) }
        let quote = style == .plain ? "" : style == .singleQuoted ? "'" : "\""
        word(quote)
        // kubectl escapes every character of a text that begins with a byte order mark.
        let escapesAll = characters.first == "\u{FEFF}"
        for (position, character) in characters.enumerated() {
            let isInside = position > 0 && position < characters.count - 1
            let isBreakable = mayBreak && character == " " && isInside && characters[position - 1] != " "
            if style == .doubleQuoted, escapesAll || character.needsEscape {
                put(all: character.escaped)
            } else if isBreakable, column > Self.width, style == .doubleQuoted || characters[position + 1] != " " {
                // A reader turns the line break into the space again, and ignores spaces at the start of a line.
                startLine(at: indent)
                if characters[position + 1] == " " { put("\\") }
            } else {
                if column == 0, position > 0, !character.isLineBreak { startLine(at: indent) }
                if style == .singleQuoted, character == "'" { put("'") }
                put(character)
            }
        }
        put(all: quote)
    }

    /// After `|`, a 2 states the indentation if the first line does not show it. `-` means that the text has no line
    /// feed at its end, and `+` that it ends with an empty line.
    private mutating func writeBlock(_ characters: [Unicode.Scalar], indent: Int) {
        let indentation = characters[0] == " " || characters[0].isLineBreak ? "2" : ""
        let ending = characters.suffix(2).map(\.isLineBreak)
        word("|" + indentation + (ending.last == false ? "-" : ending.first == true ? "+" : "") + "\n")
        for character in characters {
            if column == 0, !character.isLineBreak { startLine(at: indent) }
            put(character)
        }
    }
}
