// YAMLScalar.swift: how kubectl writes one text or number, and in which order it sorts keys.
//
// A text needs quotes if a reader would take it for something else. kubectl uses the first style that is safe:
//
//     nginx:1.27        plain
//     |                 a block, for a text with line feeds
//     'a: b'            single quotes, for what would look like a map, a list or a comment
//     "80"  "no"  "\t"  double quotes, for what would look like a number, a truth value or a date, and for escapes
//
// READ NEXT  Manifest.swift

internal import JSON

struct YAMLScalar {
    enum Style { case plain, singleQuoted, doubleQuoted, block }

    private let text: String
    let characters: [Unicode.Scalar]

    init(_ text: String) {
        self.text = text
        characters = Array(text.unicodeScalars)
    }

    /// Other keys need a `?` before them.
    var isSimpleKey: Bool {
        text.utf8.count <= 128 && !characters.contains { $0.isLineBreak || $0 == "\r" || $0 == "\u{85}" }
    }

    var style: Style {
        let pairs = zip(characters, characters.dropFirst())
        guard characters.allSatisfy(\.isAllowedInYAML), !pairs.contains(where: { $0 == " " && $1.isLineBreak }) else {
            return .doubleQuoted
        }
        if characters.contains("\n") { return characters.last == " " ? .doubleQuoted : .block }
        let isKeyword = characters.count <= 5 && Self.keywords.contains(text)
        if isKeyword || isNumber || isDate || pairs.contains(where: { $0.isLineBreak && $1 == " " }) {
            return .doubleQuoted
        }
        return hasSyntax ? .singleQuoted : .plain
    }

    private var hasSyntax: Bool {
        let padded = [" "] + characters + [" "]
        return "#,[]{}&*!|>'\"%@` ".unicodeScalars.contains(padded[1]) || characters.last == " "
            || (padded[1] == "-" || padded[1] == "?") && padded[2] == " "
            || text.utf8.starts(with: "---".utf8) || text.utf8.starts(with: "...".utf8)
            || zip(padded, padded.dropFirst()).contains { $0 == ":" && $1 == " " || $0 == " " && $1 == "#" }
            || characters.contains(where: \.isLineBreak)
    }

    // MARK: Texts that look like other values

    private static let keywords = Set(
        """
        y Y yes Yes YES n N no No NO true True TRUE false False FALSE on On ON off Off OFF ~ null Null NULL \
        .nan .NaN .NAN .inf .Inf .INF +.inf +.Inf +.INF -.inf -.Inf -.INF
        """.split(separator: " ").map(String.init) + [""])

    /// Such as `1_000`, `0x1F`, `1e3`, or `12:30`, which is a number in base 60 for older readers.
    private var isNumber: Bool {
        guard let first = characters.first, "+-.0123456789".unicodeScalars.contains(first) else { return false }
        // After a leading dot, an underscore counts only between two digits.
        let neighbors = zip(characters, zip(characters.dropFirst(), characters.dropFirst(2) + [" "]))
        if first == ".", neighbors.contains(where: { $1.0 == "_" && !($0.isDigit && $1.1.isDigit) }) { return false }
        let bare = String(String.UnicodeScalarView(characters.filter { $0 != "_" }))
        let unsigned = bare.dropFirst(first == "+" || first == "-" ? 1 : 0)
        if let radix = ["0x": 16, "0o": 8, "0b": 2][unsigned.prefix(2).lowercased()] {
            let digits = unsigned.dropFirst(2)
            guard digits.allSatisfy(\.isHexDigit), let number = UInt64(digits, radix: radix) else { return false }
            return first == "0" || number <= (first == "-" ? 1 << 63 : 1 << 63 - 1)
        }
        if bare.utf8.allSatisfy("+-.0123456789eE".utf8.contains) { return Double(bare)?.isFinite == true }
        var rest = TextScanner(text)
        _ = rest.take(oneOf: "+-")
        guard rest.take(oneOf: "0123456789") else { return false }
        while rest.take(oneOf: "0123456789_") {}
        guard rest.take(oneOf: ":") else { return false }
        repeat { guard rest.takeNumber(in: 0...59) != nil else { return false } } while rest.take(oneOf: ":")
        if rest.take(oneOf: ".") { while rest.take(oneOf: "0123456789_") {} }
        return rest.isAtEnd
    }

    /// `2026-1-31`, `2026-01-31 12:00:00` or `2026-01-31T12:00:00.5+01:00`.
    private var isDate: Bool {
        var rest = TextScanner(text)
        guard let year = rest.takeNumber(in: 0...9_999, digits: 4...4), rest.take(oneOf: "-"),
            let month = rest.takeNumber(in: 1...12), rest.take(oneOf: "-")
        else { return false }
        let isLeapYear = year % 4 == 0 && (year % 100 != 0 || year % 400 == 0)
        let days = [31, isLeapYear ? 29 : 28, 31, 30, 31, 30, 31, 31, 30, 31, 30, 31][month - 1]
        guard rest.takeNumber(in: 1...days) != nil else { return false }
        if rest.isAtEnd { return true }
        let hasZone = rest.take(oneOf: "Tt")
        guard hasZone || rest.take(oneOf: " ") else { return false }
        while !hasZone, rest.take(oneOf: " ") {}
        guard rest.takeNumber(in: 0...23) != nil, rest.take(oneOf: ":"), rest.takeNumber(in: 0...59) != nil,
            rest.take(oneOf: ":"), rest.takeNumber(in: 0...59) != nil
        else { return false }
        if rest.take(oneOf: ".,") {
            guard rest.take(oneOf: "0123456789") else { return false }
            while rest.take(oneOf: "0123456789") {}
        }
        guard hasZone, !rest.take(oneOf: "Z") else { return rest.isAtEnd }
        return rest.take(oneOf: "+-") && rest.takeNumber(in: 0...24, digits: 2...2) != nil && rest.take(oneOf: ":")
            && rest.takeNumber(in: 0...60, digits: 2...2) != nil && rest.isAtEnd
    }

    // MARK: Numbers and order

    /// A number of JSON. Go writes one that is not a 64-bit integer with an exponent if it is a million or more.
    static func number(_ text: String) -> String {
        guard Int64(text) == nil, let value = Double(text), value.isFinite else { return text }
        if let whole = Int64(exactly: value) { return "\(whole)" }
        // Swift finds the same shortest digits, and also uses an exponent below 0.0001 and for very large numbers.
        let shortest = "\(value)"
        guard abs(value) >= 1e6, !shortest.contains("e") else { return shortest }
        let digits = shortest.filter(\.isNumber)
        let exponent = shortest.prefix { $0 != "." }.count(where: \.isNumber) - 1
        return
            "\(value < 0 ? "-" : "")\(digits.prefix(1)).\(digits.dropFirst())e+\(exponent < 10 ? "0" : "")\(exponent)"
    }

    /// At the first difference, letters come after all other characters, and digits are compared as whole numbers.
    func precedes(_ other: YAMLScalar) -> Bool {
        let ours = characters
        let theirs = other.characters
        guard let position = zip(ours.indices, theirs).first(where: { ours[$0] != $1 })?.0 else {
            return ours.count < theirs.count
        }
        let one = ours[position]
        let two = theirs[position]
        if one.isLetter || two.isLetter { return one.isLetter && two.isLetter ? one < two : two.isLetter }
        // A zero is a leading one only if the number has no other digit before it.
        let hasBegun =
            (one == "0" || two == "0") && ours[..<position].reversed().prefix(while: \.isDigit).contains { $0 != "0" }
        func rank(_ key: [Unicode.Scalar]) -> (Int64, Int, Unicode.Scalar) {
            // One key can be compared with all others, so this must not read a million digits.
            let digits = key[position...].prefix(64).prefix(while: \.isDigit)
            return (digits.reduce(hasBegun ? 1 : 0) { $0 &* 10 &+ Int64($1.value - 48) }, digits.count, key[position])
        }
        return rank(ours) < rank(theirs)
    }
}

/// Removes expected characters from the start of a text.
private struct TextScanner {
    private var rest: Substring.UTF8View

    init(_ text: String) { rest = text[...].utf8 }

    var isAtEnd: Bool { rest.isEmpty }

    mutating func take(oneOf choices: String) -> Bool {
        guard let first = rest.first, choices.utf8.contains(first) else { return false }
        rest = rest.dropFirst()
        return true
    }

    mutating func takeNumber(in range: ClosedRange<Int>, digits count: ClosedRange<Int> = 1...2) -> Int? {
        let digits = rest.prefix(count.upperBound).prefix { 48...57 ~= $0 }
        rest = rest.dropFirst(digits.count)
        let number = digits.reduce(0) { $0 * 10 + Int($1 - 48) }
        return count ~= digits.count && range ~= number ? number : nil
    }
}

extension Unicode.Scalar {
    var isLineBreak: Bool { self == "\n" || self == "\u{2028}" || self == "\u{2029}" }

    /// Without an escape. For kubectl, this excludes tabs and emoji.
    fileprivate var isAllowedInYAML: Bool {
        self == "\n" || 0x20...0x7E ~= value || 0xA0...0xFFFD ~= value && value != 0xFEFF
    }

    var needsEscape: Bool { !isAllowedInYAML || isLineBreak || self == "\"" || self == "\\" }

    private static let escapes: [Unicode.Scalar: String] = [
        "\0": "0", "\u{7}": "a", "\u{8}": "b", "\t": "t", "\n": "n", "\u{B}": "v", "\u{C}": "f", "\r": "r",
        "\u{1B}": "e", "\"": "\"", "\\": "\\", "\u{85}": "N", "\u{A0}": "_", "\u{2028}": "L", "\u{2029}": "P",
    ]

    var escaped: String {
        let (letter, width) = value < 0x100 ? ("x", 2) : value < 0x10000 ? ("u", 4) : ("U", 8)
        return "\\" + (Self.escapes[self] ?? letter + hex(value, width: width).uppercased())
    }

    fileprivate var isDigit: Bool { properties.generalCategory == .decimalNumber }

    fileprivate var isLetter: Bool {
        switch properties.generalCategory {
        case .uppercaseLetter, .lowercaseLetter, .titlecaseLetter, .modifierLetter, .otherLetter: true
        default: false
        }
    }
}
