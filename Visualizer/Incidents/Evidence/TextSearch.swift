// TextSearch.swift: finds phrases, numbers and JSON fields in log lines, even truncated ones.
//
// These are the text primitives behind the log parsers and diagnostic checks. They search UTF-8 bytes, and all offsets
// are in bytes.
//
// We don't run log lines through a JSON parser. It would reject a line that a terminal or log collector has truncated,
// and decode every field when we only need two or three. Searching for `"took":` has neither problem. It can't match
// inside a string value either, because quotes are escaped there.
//
// READ NEXT  MetricsScrape.swift

import Bytes
import JSON

extension UInt8 {
    var isDecimalDigit: Bool { (UInt8(ascii: "0")...UInt8(ascii: "9")).contains(self) }
    /// Only accepts lowercase letters, which is how etcd prints IDs.
    var isHexDigit: Bool { isDecimalDigit || (UInt8(ascii: "a")...UInt8(ascii: "f")).contains(self) }
    var isSpaceOrControl: Bool { self <= UInt8(ascii: " ") }
}

extension ByteView {
    func includes(_ phrase: ByteSlice) -> Bool { find(phrase.view) != nil }

    /// Returns the offset just past the first occurrence of `phrase` at or after `start`, or nil if there is none.
    func offset(after phrase: ByteView, from start: Int = 0) -> Int? {
        find(phrase, from: start).map { $0 + phrase.count }
    }

    /// Parses a fixed-width decimal number. Returns nil if there aren't that many digits at `start`.
    func decimal(at start: Int, digits: Int) -> Int? {
        guard start + digits <= count else { return nil }
        var number = 0
        for index in start..<(start + digits) {
            guard self[index].isDecimalDigit else { return nil }
            number = number * 10 + Int(self[index] - UInt8(ascii: "0"))
        }
        return number
    }

    /// Whether the text contains something shaped like "07:51:45", which suggests that it's a log line.
    var containsTimeOfDay: Bool {
        let colon = UInt8(ascii: ":")
        let lastStart = count - "hh:mm:ss".utf8.count
        guard lastStart >= 0 else { return false }
        return (0...lastStart).contains { start in
            self[start + 2] == colon && self[start + 5] == colon && decimal(at: start, digits: 2) != nil
        }
    }
}

extension ByteSlice {
    /// The text without leading and trailing spaces and control characters.
    var trimmed: ByteSlice {
        var start = 0
        var end = count
        while start < end, self[start].isSpaceOrControl { start += 1 }
        while start < end, self[end - 1].isSpaceOrControl { end -= 1 }
        return self[start..<end]
    }

    /// Copies the text and splits it at newlines. Empty lines are kept, so that callers can number the lines.
    func splitIntoLines() -> [ArraySlice<UInt8>] {
        array.split(separator: UInt8(ascii: "\n"), omittingEmptySubsequences: false)
    }

    /// Returns the value of the first JSON field with this name, at any depth. Returns nil if it's missing or
    /// truncated, since a partial value can mislead: `115ms` without its last letter means 115 minutes.
    func jsonField(_ name: ByteSlice) -> ByteSlice? {
        let text = view
        let keyTerminator: ByteView = "\":"

        // Start at 1 to leave room for the key's opening quote.
        var position = 1
        while let nameStart = text.find(name.view, from: position) {
            position = nameStart + name.count
            let isKey =
                text[nameStart - 1] == UInt8(ascii: "\"") && text.dropFirst(position).starts(with: keyTerminator)
            guard isKey else { continue }

            position += keyTerminator.count
            while position < count, text[position] == UInt8(ascii: " ") { position += 1 }
            return jsonValue(at: position)
        }
        return nil
    }

    /// Returns a string's contents, an array's text up to its closing bracket, or any other value's text up to the
    /// next comma (or closing brace, if no comma follows).
    private func jsonValue(at start: Int) -> ByteSlice? {
        guard start < count else { return nil }
        switch self[start] {
        case UInt8(ascii: "\""): return jsonString(at: start)
        case UInt8(ascii: "["): return jsonArray(at: start)
        default:
            let remaining = view.dropFirst(start)
            let length = remaining.find(",") ?? remaining.find("}")
            return length.map { self[start..<(start + $0)] }
        }
    }

    /// Returns the text from the opening bracket at `start` up to the one that closes it, or nil if it's truncated.
    private func jsonArray(at start: Int) -> ByteSlice? {
        // The first closing bracket may belong to an IPv6 address, as in ["http://[::1]:2380"].
        var depth = 0
        for position in start..<count {
            if self[position] == UInt8(ascii: "[") { depth += 1 }
            if self[position] == UInt8(ascii: "]") { depth -= 1 }
            if depth == 0 { return self[start..<position] }
        }
        return nil
    }

    /// Decodes the string whose opening quote is at `start`. Returns nil if it's truncated or invalid.
    private func jsonString(at start: Int) -> ByteSlice? {
        // Find the closing quote, skipping escaped characters.
        var end = start + 1
        var hasEscapes = false
        while end < count, self[end] != UInt8(ascii: "\"") {
            if self[end] == UInt8(ascii: "\\") {
                end += 1
                hasEscapes = true
            }
            end += 1
        }

        // When a truncated line runs straight into the next one, that line's opening {" looks like the string's end.
        guard end < count, self[end - 1] != UInt8(ascii: "{") else { return nil }

        // Most strings have no escapes, and can be returned without copying.
        guard hasEscapes else { return self[(start + 1)..<end] }
        guard let decoded = try? JSONValue(parsing: view[start..<(end + 1)]).string else { return nil }
        return ByteSlice(utf8: decoded)
    }
}

extension String {
    package func containsAny(_ phrases: String...) -> Bool { phrases.contains { remainder(after: $0) != nil } }

    /// Counts the occurrences of `phrase`, including overlapping ones.
    package func occurrences(of phrase: String) -> Int {
        let text = ByteSlice(utf8: self)
        let phraseBytes = ByteSlice(utf8: phrase)
        var count = 0
        var searchStart = 0
        while let offset = text.view.find(phraseBytes.view, from: searchStart) {
            count += 1
            searchStart = offset + 1
        }
        return count
    }

    /// Returns the text after the first `phrase`, up to any character in `terminators`. Nil if the phrase is absent.
    package func text(after phrase: String, until terminators: String = " ") -> String? {
        guard let remainder = remainder(after: phrase) else { return nil }
        return String(remainder.lossyText.prefix { !terminators.contains($0) })
    }

    /// Returns the decimal number that directly follows the first `phrase`, if there is one.
    package func number(after phrase: String) -> Int? {
        guard let remainder = remainder(after: phrase) else { return nil }
        let maxDigitsIn64Bits = 20
        let candidate = remainder.prefix(Swift.min(remainder.count, maxDigitsIn64Bits)).lossyText
        return Int(candidate.prefix(while: \.isNumber))
    }

    private func remainder(after phrase: String) -> ByteSlice? {
        let text = ByteSlice(utf8: self)
        let phraseBytes = ByteSlice(utf8: phrase)
        return text.view.find(phraseBytes.view).map { text.dropFirst($0 + phraseBytes.count) }
    }

    /// Shortens the string to at most `length` characters. It drops the middle, since errors end with their cause.
    package func abbreviated(to length: Int) -> String {
        if count <= length { return self }

        // The two halves give up five characters between them to make room for the ellipsis.
        return "\(prefix(length / 2 - 2)) ... \(suffix(length / 2 - 3))"
    }

    /// The host in a URL or "host:port" address, without the brackets around an IPv6 address.
    package var host: String {
        let address = text(after: "://", until: "/") ?? self
        let hostEnd = address.lastIndex(of: ":") ?? address.endIndex
        return address[..<hostEnd].filter { $0 != "[" && $0 != "]" }
    }

    /// The first HTTP or HTTPS URL in a JSON array or a list separated by commas or spaces.
    var firstURL: String? { text(after: "http", until: "\", ").map { "http" + $0 } }
}
