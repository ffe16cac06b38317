// YAMLScalar.swift: how kubectl quotes strings, formats numbers and sorts keys in YAML.
//
// A YAML string only needs quotes if a parser would mistake it for something else. We want our output to match
// kubectl's byte for byte (KubectlYAML.swift), so these rules mirror its YAML library, quirks included. It uses the
// first style that's safe:
//
//     nginx:1.27        plain
//     |                 a block, for a string with line feeds
//     'a: b'            single quotes, for what would look like a map, a list or a comment
//     "80"  "no"  "\t"  double quotes, for what would look like a number, a boolean or a date, and for escapes
//
// READ NEXT  Manifest.swift

internal import JSON

/// A string to be written as a YAML key or value.
struct YAMLScalar {
    enum Style { case plain, singleQuoted, doubleQuoted, block }

    private let text: String
    let characters: [Unicode.Scalar]

    init(_ text: String) {
        self.text = text
        characters = Array(text.unicodeScalars)
    }

    private static let maxSimpleKeyBytes = 128

    /// Whether the string can be written as "key: value". A long or multiline key needs YAML's explicit "? key" form.
    var isSimpleKey: Bool {
        guard text.utf8.count <= Self.maxSimpleKeyBytes else { return false }
        return !characters.contains { $0.isLineBreak || $0 == "\r" || $0 == "\u{85}" }
    }

    var style: Style {
        // Only double quotes support escapes, which are used for special characters and to preserve trailing spaces.
        guard characters.allSatisfy(\.isAllowedInYAML) else { return .doubleQuoted }
        if hasAdjacentPair(where: { $0 == " " && $1.isLineBreak }) { return .doubleQuoted }
        if characters.contains("\n") { return characters.last == " " ? .doubleQuoted : .block }

        if isKeyword || isNumber || isDate { return .doubleQuoted }
        if hasAdjacentPair(where: { $0.isLineBreak && $1 == " " }) { return .doubleQuoted }
        return containsYAMLSyntax ? .singleQuoted : .plain
    }

    private func hasAdjacentPair(where matches: (Unicode.Scalar, Unicode.Scalar) -> Bool) -> Bool {
        zip(characters, characters.dropFirst()).contains(where: matches)
    }

    /// Whether a parser would treat part of the unquoted string as structure, a comment or insignificant whitespace.
    private var containsYAMLSyntax: Bool {
        guard let first = characters.first, let last = characters.last else { return true }
        if first == " " || last == " " || characters.contains(where: \.isLineBreak) { return true }

        // These only have a meaning at the start: indicator characters, list items, explicit keys and document markers.
        if "#,[]{}&*!|>'\"%@`".unicodeScalars.contains(first) { return true }
        let firstStandsAlone = characters.count == 1 || characters[1] == " "
        if firstStandsAlone, first == "-" || first == "?" { return true }
        if text.utf8.starts(with: "---".utf8) || text.utf8.starts(with: "...".utf8) { return true }

        let containsKey = last == ":" || hasAdjacentPair { $0 == ":" && $1 == " " }
        let containsComment = hasAdjacentPair { $0 == " " && $1 == "#" }
        return containsKey || containsComment
    }

    // MARK: Strings that look like other types

    /// YAML 1.1's spellings of booleans, null, NaN and infinity. The empty string also means null.
    private static let keywords = Set(
        """
        y Y yes Yes YES n N no No NO true True TRUE false False FALSE on On ON off Off OFF ~ null Null NULL \
        .nan .NaN .NAN .inf .Inf .INF +.inf +.Inf +.INF -.inf -.Inf -.INF
        """.split(separator: " ").map(String.init) + [""])
    private static let maxKeywordLength = 5

    private var isKeyword: Bool { characters.count <= Self.maxKeywordLength && Self.keywords.contains(text) }

    /// Whether the string would parse as a number, such as `1_000`, `0x1F`, `1e3` or `12:30`.
    private var isNumber: Bool {
        guard let first = characters.first, "+-.0123456789".unicodeScalars.contains(first) else { return false }

        // Underscores are ignored anywhere, unless the number starts with a dot.
        if first == ".", !underscoresAreBetweenDigits { return false }
        let literal = String(String.UnicodeScalarView(characters.filter { $0 != "_" }))

        // A hexadecimal, octal or binary integer has to fit in a UInt64, or in an Int64 if it has a sign.
        let hasSign = first == "+" || first == "-"
        let unsigned = literal.dropFirst(hasSign ? 1 : 0)
        let radixByPrefix = ["0x": 16, "0o": 8, "0b": 2]
        if let radix = radixByPrefix[unsigned.prefix(2).lowercased()] {
            let digits = unsigned.dropFirst(2)
            guard digits.allSatisfy(\.isHexDigit), let magnitude = UInt64(digits, radix: radix) else { return false }
            let signedLimit = first == "-" ? Int64.min.magnitude : Int64.max.magnitude
            return !hasSign || magnitude <= signedLimit
        }

        let looksDecimal = literal.utf8.allSatisfy("+-.0123456789eE".utf8.contains)
        return looksDecimal ? Double(literal)?.isFinite == true : isBase60Number
    }

    private var underscoresAreBetweenDigits: Bool {
        for index in characters.indices where characters[index] == "_" {
            guard index > 0, index + 1 < characters.count else { return false }
            guard characters[index - 1].isDigit, characters[index + 1].isDigit else { return false }
        }
        return true
    }

    /// Whether the string looks like `12:30` or `1:20:30.5`, which YAML 1.1 parsers read as a number in base 60.
    private var isBase60Number: Bool {
        var scanner = TextScanner(text)
        _ = scanner.consume(oneOf: "+-")
        guard scanner.consume(oneOf: "0123456789") else { return false }
        scanner.skip(anyOf: "0123456789_")

        guard scanner.consume(oneOf: ":") else { return false }
        repeat {
            guard scanner.consumeNumber(in: 0...59) != nil else { return false }
        } while scanner.consume(oneOf: ":")

        if scanner.consume(oneOf: ".") { scanner.skip(anyOf: "0123456789_") }
        return scanner.isAtEnd
    }

    /// Whether the string is a timestamp, such as `2026-1-31`, `2026-01-31 12:00:00` or `2026-01-31T12:00:00.5+01:00`.
    private var isDate: Bool {
        var scanner = TextScanner(text)
        guard scanner.consumeDate() else { return false }

        // The time is optional. It needs a time zone if it follows a "T", and can't have one if it follows spaces.
        if scanner.consume(oneOf: "Tt") {
            guard scanner.consumeTimeOfDay(), scanner.consumeTimeZone() else { return false }
        } else if scanner.consume(oneOf: " ") {
            scanner.skip(anyOf: " ")
            guard scanner.consumeTimeOfDay() else { return false }
        }
        return scanner.isAtEnd
    }

    // MARK: Formatting numbers

    /// Formats a JSON number the way kubectl does: as a 64-bit integer if possible, and otherwise as a Go float.
    static func number(_ text: String) -> String {
        guard Int64(text) == nil, let value = Double(text), value.isFinite else { return text }
        if let integer = Int64(exactly: value) { return "\(integer)" }

        // Swift and Go choose the same digits, and both use scientific notation below 0.0001. But Go also uses it from
        // a million up, much earlier than Swift, so we have to turn 1234567.5 into 1.2345675e+06 ourselves.
        let formatted = "\(value)"
        guard abs(value) >= 1e6, !formatted.contains("e") else { return formatted }
        let sign = value < 0 ? "-" : ""
        let digits = formatted.filter(\.isNumber)
        let integerPart = formatted.prefix { $0 != "." }
        let exponent = integerPart.count(where: \.isNumber) - 1
        let paddedExponent = exponent < 10 ? "0\(exponent)" : "\(exponent)"
        return "\(sign)\(digits.prefix(1)).\(digits.dropFirst())e+\(paddedExponent)"
    }

    // MARK: Sorting keys

    /// A sort may compare one key with all the others, so a comparison can't afford to read a million digits.
    private static let maxComparedDigits = 64

    /// Whether this key sorts before `other` in kubectl's natural order, which puts "a2" before "a10".
    func precedes(_ other: YAMLScalar) -> Bool {
        // Find the first difference. If there's none, the shorter key comes first.
        let sharedIndices = 0..<min(characters.count, other.characters.count)
        guard let index = sharedIndices.first(where: { characters[$0] != other.characters[$0] }) else {
            return characters.count < other.characters.count
        }
        let left = characters[index]
        let right = other.characters[index]

        // Letters sort by code point, after all other characters.
        if left.isLetter && right.isLetter { return left < right }
        if left.isLetter || right.isLetter { return right.isLetter }

        // Otherwise, compare the numbers that start here. The difference may be in the middle of a number, as with
        // "1005" and "19", where the zeros in "005" are significant. Putting a 1 before both sides preserves them.
        var leadingDigit: Int64 = 0
        if left == "0" || right == "0" {
            let sharedDigits = characters[..<index].reversed().prefix(while: \.isDigit)
            if sharedDigits.contains(where: { $0 != "0" }) { leadingDigit = 1 }
        }
        let leftNumber = digitRun(at: index, leadingDigit: leadingDigit)
        let rightNumber = other.digitRun(at: index, leadingDigit: leadingDigit)
        if leftNumber.value != rightNumber.value { return leftNumber.value < rightNumber.value }
        if leftNumber.length != rightNumber.length { return leftNumber.length < rightNumber.length }
        return left < right
    }

    /// Reads the digits that start at `index`, if any. The value wraps around on overflow, as it does in Go.
    private func digitRun(at index: Int, leadingDigit: Int64) -> (value: Int64, length: Int) {
        let digits = characters[index...].prefix(Self.maxComparedDigits).prefix(while: \.isDigit)
        var value = leadingDigit
        for digit in digits {
            value = value &* 10 &+ (Int64(digit.value) - Int64(UInt8(ascii: "0")))
        }
        return (value, digits.count)
    }
}

/// Consumes a string from left to right. A method that returns false or nil may still have consumed a partial match.
private struct TextScanner {
    private var rest: Substring.UTF8View

    init(_ text: String) { rest = text[...].utf8 }

    var isAtEnd: Bool { rest.isEmpty }

    mutating func consume(oneOf choices: String) -> Bool {
        guard let first = rest.first, choices.utf8.contains(first) else { return false }
        rest = rest.dropFirst()
        return true
    }

    mutating func skip(anyOf choices: String) {
        while consume(oneOf: choices) {}
    }

    /// Consumes a decimal number. Returns nil if it has too few digits or is out of range.
    mutating func consumeNumber(in range: ClosedRange<Int>, digits length: ClosedRange<Int> = 1...2) -> Int? {
        let asciiDigits = UInt8(ascii: "0")...UInt8(ascii: "9")
        let digits = rest.prefix(length.upperBound).prefix { asciiDigits.contains($0) }
        rest = rest.dropFirst(digits.count)
        let number = digits.reduce(0) { $0 * 10 + Int($1 - asciiDigits.lowerBound) }
        return length.contains(digits.count) && range.contains(number) ? number : nil
    }

    /// Consumes a valid calendar date, such as "2026-01-31".
    mutating func consumeDate() -> Bool {
        guard let year = consumeNumber(in: 0...9_999, digits: 4...4), consume(oneOf: "-") else { return false }
        guard let month = consumeNumber(in: 1...12), consume(oneOf: "-") else { return false }
        let isLeapYear = year % 4 == 0 && (year % 100 != 0 || year % 400 == 0)
        let monthLengths = [31, isLeapYear ? 29 : 28, 31, 30, 31, 30, 31, 31, 30, 31, 30, 31]
        return consumeNumber(in: 1...monthLengths[month - 1]) != nil
    }

    /// Consumes hours, minutes, seconds and an optional fraction, such as "12:00:00.5".
    mutating func consumeTimeOfDay() -> Bool {
        guard consumeNumber(in: 0...23) != nil, consume(oneOf: ":") else { return false }
        guard consumeNumber(in: 0...59) != nil, consume(oneOf: ":") else { return false }
        guard consumeNumber(in: 0...59) != nil else { return false }
        if consume(oneOf: ".,") {
            guard consume(oneOf: "0123456789") else { return false }
            skip(anyOf: "0123456789")
        }
        return true
    }

    /// Consumes "Z" or a UTC offset such as "+01:00". Like Go, this allows 24 hours and 60 minutes.
    mutating func consumeTimeZone() -> Bool {
        if consume(oneOf: "Z") { return true }
        guard consume(oneOf: "+-"), consumeNumber(in: 0...24, digits: 2...2) != nil else { return false }
        return consume(oneOf: ":") && consumeNumber(in: 0...60, digits: 2...2) != nil
    }
}

extension Unicode.Scalar {
    static let byteOrderMark: Unicode.Scalar = "\u{FEFF}"

    /// Whether this is a line feed, or Unicode's line or paragraph separator.
    var isLineBreak: Bool { self == "\n" || self == "\u{2028}" || self == "\u{2029}" }

    /// Whether the character can appear unescaped. kubectl escapes control characters, including tabs, and everything
    /// beyond U+FFFD, including most emoji.
    fileprivate var isAllowedInYAML: Bool {
        switch self {
        case Self.byteOrderMark: false
        case "\n", " "..."~", "\u{A0}"..."\u{FFFD}": true
        default: false
        }
    }

    /// Whether the character must be escaped inside double quotes.
    var needsEscape: Bool { !isAllowedInYAML || isLineBreak || self == "\"" || self == "\\" }

    private static let escapes: [Unicode.Scalar: String] = [
        "\0": "0", "\u{7}": "a", "\u{8}": "b", "\t": "t", "\n": "n", "\u{B}": "v", "\u{C}": "f", "\r": "r",
        "\u{1B}": "e", "\"": "\"", "\\": "\\", "\u{85}": "N", "\u{A0}": "_", "\u{2028}": "L", "\u{2029}": "P",
    ]

    /// The character's escape sequence: the short form if it has one, or else its code point in hexadecimal.
    var escaped: String {
        if let shortForm = Self.escapes[self] { return "\\" + shortForm }
        switch value {
        case ...0xFF: return "\\x" + hex(value, width: 2).uppercased()
        case ...0xFFFF: return "\\u" + hex(value, width: 4).uppercased()
        default: return "\\U" + hex(value, width: 8).uppercased()
        }
    }

    fileprivate var isDigit: Bool { properties.generalCategory == .decimalNumber }

    fileprivate var isLetter: Bool {
        switch properties.generalCategory {
        case .uppercaseLetter, .lowercaseLetter, .titlecaseLetter, .modifierLetter, .otherLetter: true
        default: false
        }
    }
}
