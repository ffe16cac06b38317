// JSONWriter.swift: writing JSON directly into a buffer.
//
// The structure of log messages, gateway replies and member lists is known in advance, so they can be written without
// building a tree. The caller writes keys and values in order, and the writer adds commas, colons and escapes:
//
//     var json = JSONWriter()
//     json.beginObject()                           {
//     json.key("term"); json.number(5)             {"term":5
//     json.key("votes")                            {"term":5,"votes":
//     json.array { $0.number(1); $0.number(2) }    {"term":5,"votes":[1,2]
//     json.endObject()                             {"term":5,"votes":[1,2]}
//
// The writer makes sure that the result is valid JSON. For this it stores the open brackets and two flags: whether a
// comma is needed, and whether a key was written. A call that would produce invalid JSON, such as a value without a
// key, is a bug in the caller and traps.
//
// Strings may come from outside. Bytes that are not valid UTF-8 are replaced by U+FFFD.
//
// COST     Only the buffer and the list of open brackets are allocated. A string without escapes takes one pass.
// SHOWN BY  JSONTests
// READ NEXT  TextEncoding.swift

package import Bytes

/// Writes JSON values into a buffer that it owns.
package struct JSONWriter: ~Copyable {
    /// Which characters are escaped in strings.
    package enum Escaping: Hashable, Sendable {
        /// Only those that JSON requires: quotes, backslashes and control characters.
        case minimal
        /// The same as Go's `encoding/json`, so that our output equals that of etcd. It also escapes `<`, `>`, `&`,
        /// U+2028 and U+2029, and writes backspace and form feed as `\u0008` and `\u000c`.
        case asGo
    }

    /// The output. Between complete values, the caller may read it, empty it or append to it.
    package var buffer: ByteBuffer
    private let escaping: Escaping
    /// The open brackets, outermost first: `{` or `[`.
    private var open: [UInt8] = []
    private var needsComma = false
    /// Whether we've written a key that's still waiting for its value.
    private var hasKey = false

    /// Appends to `buffer`.
    package init(into buffer: consuming ByteBuffer = ByteBuffer(), escaping: Escaping = .minimal) {
        self.buffer = buffer
        self.escaping = escaping
    }

    /// Returns the buffer. All brackets must be closed.
    package consuming func finish() -> ByteBuffer {
        precondition(open.isEmpty, "JSON-J2: \(open.count) brackets of JSON are still open")
        return buffer
    }

    /// Starts again with an empty buffer but keeps its capacity.
    package mutating func removeAll() {
        buffer.removeAll()
        open.removeAll(keepingCapacity: true)
        needsComma = false
        hasKey = false
    }

    // MARK: Structure

    private var isInObject: Bool { open.last == UInt8(ascii: "{") }

    /// Writes the comma before a value in an array. In an object, the comma was written before the key.
    private mutating func beginValue() {
        precondition(isInObject == hasKey, "JSON-J1: a value in an object needs a key")
        if needsComma, !hasKey, !open.isEmpty { buffer.append(UInt8(ascii: ",")) }
        hasKey = false
        needsComma = true
    }

    private mutating func begin(_ bracket: UInt8) {
        beginValue()
        buffer.append(bracket)
        open.append(bracket)
        needsComma = false
    }

    private mutating func end(_ bracket: UInt8, _ opening: UInt8) {
        precondition(open.popLast() == opening && !hasKey, "JSON-J2: this bracket is not open")
        buffer.append(bracket)
        needsComma = true
    }

    package mutating func beginObject() { begin(UInt8(ascii: "{")) }
    package mutating func endObject() { end(UInt8(ascii: "}"), UInt8(ascii: "{")) }
    package mutating func beginArray() { begin(UInt8(ascii: "[")) }
    package mutating func endArray() { end(UInt8(ascii: "]"), UInt8(ascii: "[")) }

    /// `body` writes the members.
    package mutating func object<Failure: Error>(_ body: (inout JSONWriter) throws(Failure) -> Void) throws(Failure) {
        beginObject()
        try body(&self)
        endObject()
    }

    /// `body` writes the elements.
    package mutating func array<Failure: Error>(_ body: (inout JSONWriter) throws(Failure) -> Void) throws(Failure) {
        beginArray()
        try body(&self)
        endArray()
    }

    private mutating func beginKey() {
        precondition(isInObject && !hasKey, "JSON-J1: a key is written in an object, before its value")
        if needsComma { buffer.append(UInt8(ascii: ",")) }
        hasKey = true
    }

    /// The name must be ASCII without characters that need escapes.
    package mutating func key(_ name: StaticString) {
        beginKey()
        buffer.append(UInt8(ascii: "\""))
        buffer.append(literal: name)
        buffer.append(literal: "\":")
    }

    package mutating func key(text name: String) {
        beginKey()
        appendQuoted(name.utf8.span)
        buffer.append(UInt8(ascii: ":"))
    }

    // MARK: Values

    package mutating func null() {
        beginValue()
        buffer.append(literal: "null")
    }

    package mutating func bool(_ value: Bool) {
        beginValue()
        if value { buffer.append(literal: "true") } else { buffer.append(literal: "false") }
    }

    /// Always exact. A reader that converts numbers to doubles loses digits beyond 2^53. Where this matters, etcd's
    /// gateway uses `string(number:)`.
    package mutating func number(_ value: some FixedWidthInteger) {
        beginValue()
        buffer.append(value.description)
    }

    /// An integer in quotes, as the gateway writes 64-bit numbers.
    package mutating func string(number value: some FixedWidthInteger) {
        beginValue()
        buffer.append("\"\(value)\"")
    }

    package mutating func string(_ value: String) {
        beginValue()
        appendQuoted(value.utf8.span)
    }

    /// The text must be ASCII without characters that need escapes.
    package mutating func string(literal value: StaticString) {
        beginValue()
        buffer.append(UInt8(ascii: "\""))
        buffer.append(literal: value)
        buffer.append(UInt8(ascii: "\""))
    }

    /// Invalid UTF-8 is replaced by U+FFFD.
    package mutating func string(utf8 bytes: ByteView) {
        beginValue()
        appendQuoted(bytes.span)
    }

    /// Inserts text that is already valid JSON. This is not checked.
    package mutating func raw(json: String) {
        beginValue()
        buffer.append(json)
    }

    // MARK: Strings

    /// Most characters need no escape, so runs of them are copied at once.
    private mutating func appendQuoted(_ text: Span<UInt8>) {
        buffer.reserve(text.count + 2)
        buffer.append(UInt8(ascii: "\""))
        var index = 0
        var runStart = 0
        while index < text.count {
            let length = utf8Length(text, at: index)
            if let escape = escape(text, at: index, length: length) {
                buffer.append(text.extracting(runStart..<index))
                buffer.append(escape)
                runStart = index + max(length, 1)
            }
            index += max(length, 1)
        }
        buffer.append(text.extracting(runStart..<index))
        buffer.append(UInt8(ascii: "\""))
    }

    /// The text to write instead of the character at `index`, or nil if it is written unchanged. `length` is 0 for a
    /// byte that is not valid UTF-8.
    private func escape(_ text: Span<UInt8>, at index: Int, length: Int) -> String? {
        let byte = text[index]
        switch byte {
        case UInt8(ascii: "\""): return "\\\""
        case UInt8(ascii: "\\"): return "\\\\"
        case UInt8(ascii: "\n"): return "\\n"
        case UInt8(ascii: "\r"): return "\\r"
        case UInt8(ascii: "\t"): return "\\t"
        // Backspace and form feed, then all the other control characters.
        case 0x08 where escaping == .minimal: return "\\b"
        case 0x0C where escaping == .minimal: return "\\f"
        case 0..<0x20: return "\\u" + hex(UInt32(byte), width: 4)
        case UInt8(ascii: "<"), UInt8(ascii: ">"), UInt8(ascii: "&"):
            return escaping == .asGo ? "\\u" + hex(UInt32(byte), width: 4) : nil
        // U+2028 and U+2029 are E2 80 A8 and E2 80 A9.
        case 0xE2 where escaping == .asGo && length == 3 && text[index + 1] == 0x80 && text[index + 2] & 0xFE == 0xA8:
            return text[index + 2] == 0xA8 ? "\\u2028" : "\\u2029"
        default: return length == 0 ? "\u{FFFD}" : nil
        }
    }
}
