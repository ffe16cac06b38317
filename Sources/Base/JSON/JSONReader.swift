// JSONReader.swift: reading JSON one token at a time.
//
// JSON often comes from outside: from a client of the gateway, or from a file that someone has edited. The reader is a
// state machine that knows what may come next, and reports the first byte that is not allowed there:
//
//     after                                  may follow
//     the start of the text, or a colon      a value
//     {                                      a key, or }
//     [                                      a value, or ]
//     a key                                  a colon
//     a value in an object                   a comma and then a key, or }
//     a value in an array                    a comma and then a value, or ]
//     the outermost value                    only white space
//
// The reader accepts what Go's `encoding/json` accepts, with the same messages, because etcd and this server must
// interpret a document in the same way, and scripts may compare the gateway's error messages:
//
//     numbers       returned as text and never converted to a floating-point number, so 2^63-1 is read exactly
//     strings       invalid UTF-8 and half of a surrogate pair are accepted; decoding replaces them with U+FFFD
//     duplicates    all are returned in order; a lookup in a JSONValue finds the last
//     nesting       at most 10,000 brackets
//     rejected      comments, trailing commas, leading zeroes or plus signs, NaN, a byte order mark
//
// COST     Each byte is read once. A token is a view of the input. Only the list of open brackets is allocated.
// SHOWN BY  JSONTests, and GatewayLiveTests, which compares the messages with those of etcd
// READ NEXT  JSONExtents.swift

package import Bytes

/// A byte that makes the input invalid, or its unexpected end.
package struct JSONError: Error, Hashable, Sendable, CustomStringConvertible {
    /// Nil if the input ends too early.
    package let byte: UInt8?
    /// The part of the syntax that was expected or read, such as "after array element".
    package let location: String
    /// In bytes from the start of the input.
    package let offset: Int

    /// Whether the reader gave up because of too much nesting. The input may still be valid JSON.
    package let isTooDeep: Bool

    package init(byte: UInt8? = nil, _ location: String, at offset: Int, isTooDeep: Bool = false) {
        self.byte = byte
        self.location = location
        self.offset = offset
        self.isTooDeep = isTooDeep
    }

    /// The message of Go's library, which does not contain the offset.
    package var reason: String {
        byte.map { "invalid character \(Self.quote($0)) \(location)" } ?? "unexpected end of JSON input"
    }

    package var description: String { "JSON, byte \(offset): \(reason)" }

    /// A byte in single quotes, formatted like Go's `%q`.
    private static func quote(_ byte: UInt8) -> String {
        switch byte {
        case UInt8(ascii: "'"): "'\\''"
        case UInt8(ascii: "\\"): "'\\\\'"
        // These seven consecutive control characters have one-letter escapes.
        case 0x07...0x0D: "'\\\(Array("abtnvfr")[Int(byte) - 7])'"
        case 0..<0x20, 0x7F: "'\\x\(hex(UInt32(byte), width: 2))'"
        // The control characters 80 to 9F, the no-break space and the soft hyphen.
        case 0x80..<0xA1, 0xAD: "'\\u\(hex(UInt32(byte), width: 4))'"
        default: "'\(Character(UnicodeScalar(byte)))'"
        }
    }
}

/// Strings and numbers are views of the input and valid only as long as it is.
package enum JSONToken: Hashable, Sendable {
    case beginObject, endObject, beginArray, endArray
    /// The name of an object's member, as the text between its quotes. Its value is the next token.
    case key(ByteView)
    /// The text between the quotes, including escapes (`ByteView.unescapedJSON`).
    case string(ByteView)
    case number(ByteView)
    case bool(Bool)
    case null
    /// The input contained one complete value and has ended.
    case end
}

/// A position in JSON input.
package struct JSONReader: Sendable {
    /// What may come next. The two "first" states follow an opening bracket, so they also allow the closing one.
    private enum State { case value, firstElement, firstKey, key, afterValue }

    private let bytes: ByteView
    private var state = State.value
    /// The open brackets, outermost first: `{` or `[`.
    private var openBrackets: [UInt8] = []
    private let depthLimit: Int
    /// Where the search for the next token starts, in bytes from the start of the input.
    package private(set) var position = 0
    private var tokenStart = 0
    /// Where long values end. This reader records them if `notesExtents` is set, and otherwise uses them to skip ahead.
    package private(set) var extents = JSONExtents()
    private let notesExtents: Bool
    /// How many tokens were read.
    package private(set) var tokenCount = 0

    /// `depthLimit` is the maximum nesting of brackets (JSON-J2).
    package init(_ bytes: ByteView, depthLimit: Int = 10_000, notesExtents: Bool = false) {
        self.bytes = bytes
        self.depthLimit = depthLimit
        self.notesExtents = notesExtents
    }

    /// Reads the value that begins at this offset of a document. `extents` must come from a pass over all of it.
    package init(_ bytes: ByteView, at offset: Int, knowing extents: JSONExtents) {
        self.init(bytes)
        position = offset
        self.extents = extents
    }

    /// Returns the next token, checking and skipping any commas, colons and whitespace.
    package mutating func next() throws(JSONError) -> JSONToken {
        tokenCount += 1
        skipWhitespace()
        if state == .afterValue, let end = try readSeparator() { return end }
        tokenStart = position
        switch state {
        case .firstKey, .key:
            let location = "looking for beginning of object key string"
            let byte = try peek(location)
            if state == .firstKey, byte == UInt8(ascii: "}") { return close() }
            guard byte == UInt8(ascii: "\"") else { throw invalid(location) }
            return .key(try readKey())
        case .firstElement where try peek("looking for beginning of value") == UInt8(ascii: "]"): return close()
        case .firstElement, .value, .afterValue: return try readValue()
        }
    }

    /// Skips the next value and returns its text. Returns nil if an object, an array or the input ends instead.
    package mutating func skipValue() throws(JSONError) -> ByteView? {
        skipWhitespace()
        if openBrackets.isEmpty, position == bytes.count { return nil }

        // Read one token. If it opens a bracket, keep going until we're back at this depth.
        let depth = openBrackets.count
        _ = try next()
        guard openBrackets.count >= depth else { return nil }
        let start = tokenStart
        jumpToEnd(above: depth)
        // After a key, its value is skipped too.
        while openBrackets.count > depth || state == .value {
            _ = try next()
            jumpToEnd(above: depth)
        }
        return bytes[start..<position]
    }

    /// If an object or array has just begun, and its end is known, continues there.
    private mutating func jumpToEnd(above depth: Int) {
        guard !notesExtents, openBrackets.count == depth + 1, position == tokenStart + 1,
            let end = extents.end(of: tokenStart)
        else { return }
        position = end
        openBrackets.removeLast()
        state = .afterValue
    }

    // MARK: State machine

    private func invalid(_ location: String) -> JSONError { JSONError(byte: bytes[position], location, at: position) }

    /// Returns the next byte without consuming it. Throws at the end of the input, with `location` as the context.
    private func peek(_ location: String) throws(JSONError) -> UInt8 {
        guard position < bytes.count else { throw JSONError(location, at: position) }
        return bytes[position]
    }

    private mutating func skipWhitespace() {
        while position < bytes.count {
            switch bytes[position] {
            case UInt8(ascii: " "), UInt8(ascii: "\t"), UInt8(ascii: "\n"), UInt8(ascii: "\r"): position += 1
            default: return
            }
        }
    }

    /// Continues after a value. Skips a comma and returns nil, because another key or value must follow. Otherwise
    /// returns the token for the end of the object, the array or the input.
    private mutating func readSeparator() throws(JSONError) -> JSONToken? {
        guard let bracket = openBrackets.last else {
            guard position == bytes.count else { throw invalid("after top-level value") }
            return .end
        }
        let isObject = bracket == UInt8(ascii: "{")
        let location = isObject ? "after object key:value pair" : "after array element"
        switch try peek(location) {
        case UInt8(ascii: ","):
            position += 1
            state = isObject ? .key : .value
            skipWhitespace()
            return nil
        case isObject ? UInt8(ascii: "}") : UInt8(ascii: "]"): return close()
        default: throw invalid(location)
        }
    }

    /// Consumes an opening bracket, enforcing the depth limit.
    private mutating func begin(_ next: State, _ token: JSONToken) throws(JSONError) -> JSONToken {
        guard openBrackets.count < depthLimit else {
            throw JSONError(byte: bytes[position], "exceeded max depth", at: position, isTooDeep: true)
        }
        if notesExtents { extents.began(at: position) }
        openBrackets.append(bytes[position])
        position += 1
        state = next
        return token
    }

    /// Consumes a closing bracket, which the caller has matched with the innermost open one.
    private mutating func close() -> JSONToken {
        position += 1
        if notesExtents { extents.ended(at: position) }
        state = .afterValue
        return openBrackets.removeLast() == UInt8(ascii: "{") ? .endObject : .endArray
    }

    private mutating func readKey() throws(JSONError) -> ByteView {
        let key = try readString()
        skipWhitespace()
        guard try peek("after object key") == UInt8(ascii: ":") else { throw invalid("after object key") }
        position += 1
        state = .value
        return key
    }

    private mutating func readValue() throws(JSONError) -> JSONToken {
        let token: JSONToken
        switch try peek("looking for beginning of value") {
        case UInt8(ascii: "{"): return try begin(.firstKey, .beginObject)
        case UInt8(ascii: "["): return try begin(.firstElement, .beginArray)
        case UInt8(ascii: "\""): token = .string(try readString())
        case UInt8(ascii: "-"), UInt8(ascii: "0")...UInt8(ascii: "9"): token = .number(try readNumber())
        case UInt8(ascii: "t"): token = try readWord("true", .bool(true))
        case UInt8(ascii: "f"): token = try readWord("false", .bool(false))
        case UInt8(ascii: "n"): token = try readWord("null", .null)
        default: throw invalid("looking for beginning of value")
        }
        state = .afterValue
        return token
    }

    private mutating func readWord(_ word: String, _ token: JSONToken) throws(JSONError) -> JSONToken {
        for expected in word.utf8 {
            guard position < bytes.count, bytes[position] == expected else {
                let location = "in literal \(word) (expecting '\(Character(UnicodeScalar(expected)))')"
                _ = try peek(location)
                throw invalid(location)
            }
            position += 1
        }
        return token
    }

    // MARK: Numbers

    /// `-? (0 | [1-9][0-9]*) (. [0-9]+)? ([eE] [+-]? [0-9]+)?`
    private mutating func readNumber() throws(JSONError) -> ByteView {
        let start = position
        skip(UInt8(ascii: "-"))
        if !skip(UInt8(ascii: "0")) { try readDigits("in numeric literal") }
        if skip(UInt8(ascii: ".")) { try readDigits("after decimal point in numeric literal") }
        if skip(UInt8(ascii: "e")) || skip(UInt8(ascii: "E")) {
            if !skip(UInt8(ascii: "+")) { skip(UInt8(ascii: "-")) }
            try readDigits("in exponent of numeric literal")
        }
        return bytes[start..<position]
    }

    /// Returns whether `byte` was next.
    @discardableResult
    private mutating func skip(_ byte: UInt8) -> Bool {
        guard position < bytes.count, bytes[position] == byte else { return false }
        position += 1
        return true
    }

    private mutating func readDigits(_ location: String) throws(JSONError) {
        let digits = UInt8(ascii: "0")...UInt8(ascii: "9")
        guard digits.contains(try peek(location)) else { throw invalid(location) }
        while position < bytes.count, digits.contains(bytes[position]) { position += 1 }
    }

    // MARK: Strings

    /// Validates a string, starting at its opening quote, and returns its contents with the escapes intact.
    private mutating func readString() throws(JSONError) -> ByteView {
        position += 1
        let start = position
        while true {
            switch try peek("in string literal") {
            case UInt8(ascii: "\""):
                position += 1
                return bytes[start..<(position - 1)]
            case UInt8(ascii: "\\"): try skipEscape()
            // Control characters must be escaped.
            case 0..<0x20: throw invalid("in string literal")
            default: position += 1
            }
        }
    }

    /// Validates and skips a backslash followed by either one character, or "u" and four hex digits.
    private mutating func skipEscape() throws(JSONError) {
        position += 1
        let escape = try peek("in string escape code")
        guard escape == UInt8(ascii: "u") || character(escapedAs: escape) != nil else {
            throw invalid("in string escape code")
        }
        position += 1
        guard escape == UInt8(ascii: "u") else { return }
        for _ in 0..<4 {
            let location = "in \\u hexadecimal character escape"
            guard Character(UnicodeScalar(try peek(location))).isHexDigit else { throw invalid(location) }
            position += 1
        }
    }
}
