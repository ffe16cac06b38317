// TextSearch.swift: finding words, numbers and JSON fields in lines that may be cut.
//
// A JSON parser rejects a line that was cut, and it decodes all fields although only two or three are needed. A search
// for `"took":` has neither problem. It cannot match inside a string, where each quote has a backslash before it.
//
// READ NEXT  MetricsScrape.swift

import Bytes
import JSON

extension UInt8 {
    var isHexDigit: Bool { (48...57).contains(self) || (97...102).contains(self) }
}

extension ByteView {
    func digits(_ start: Int, _ length: Int) -> Int? {
        guard start + length <= count else { return nil }
        var number = 0
        for index in start..<(start + length) {
            guard (48...57).contains(self[index]) else { return nil }
            number = number * 10 + Int(self[index] - 48)
        }
        return number
    }

    /// Whether it contains a time of day, as every line of a log does.
    var containsTimeOfDay: Bool {
        (0..<Swift.max(0, count - 7)).contains {
            self[$0 + 2] == UInt8(ascii: ":") && self[$0 + 5] == UInt8(ascii: ":") && digits($0, 2) != nil
        }
    }
}

extension ByteSlice {
    /// Without the spaces and control characters at both ends.
    var trimmed: ByteSlice {
        var (start, end) = (0, count)
        while start < end, self[start] <= UInt8(ascii: " ") { start += 1 }
        while start < end, self[end - 1] <= UInt8(ascii: " ") { end -= 1 }
        return self[start..<end]
    }

    /// The value of a field of this JSON object: the contents of a string, or the text of a number or a list.
    /// Nil if the value is cut off, because `115ms` without its end means 115 minutes.
    func jsonField(_ name: ByteSlice) -> ByteSlice? {
        let text = view
        let quote = UInt8(ascii: "\"")
        var start = 1
        while let found = text.find(name.view, from: start) {
            start = found + name.count
            guard text[found - 1] == quote, text.dropFirst(start).starts(with: "\":") else { continue }
            start += 2
            while start < count, text[start] == UInt8(ascii: " ") { start += 1 }
            guard start < count else { return nil }
            if text[start] == quote { return string(at: start) }
            let rest = text.dropFirst(start)
            let length = rest.starts(with: "[") ? rest.find("]") : rest.find(",") ?? rest.find("}")
            return length.map { self[start..<(start + $0)] }
        }
        return nil
    }

    private func string(at start: Int) -> ByteSlice? {
        var end = start + 1
        var hasEscapes = false
        while end < count, self[end] != UInt8(ascii: "\"") {
            if self[end] == UInt8(ascii: "\\") {
                end = end + 1
                hasEscapes = true
            }
            end += 1
        }
        // If the next line follows a cut one directly, the string seems to end with its brace.
        guard end < count, self[end - 1] != UInt8(ascii: "{") else { return nil }
        guard hasEscapes else { return self[(start + 1)..<end] }
        return (try? JSONValue(parsing: view[start..<(end + 1)]))?.string.map { ByteSlice(utf8: $0) }
    }
}

extension String {
    package func containsAny(_ phrases: String...) -> Bool { phrases.contains { rest(after: $0) != nil } }

    package func occurrences(of phrase: String) -> Int {
        let text = ByteSlice(utf8: self)
        let wanted = ByteSlice(utf8: phrase)
        var count = 0
        var start = 0
        while let found = text.view.find(wanted.view, from: start) {
            count = count + 1
            start = found + 1
        }
        return count
    }

    /// The text after the first `phrase`, up to the first of the characters in `ends`.
    package func text(after phrase: String, until ends: String = " ") -> String? {
        rest(after: phrase).map { String($0.lossyText.prefix { !ends.contains($0) }) }
    }

    package func number(after phrase: String) -> Int? {
        rest(after: phrase).flatMap { Int($0.prefix(Swift.min($0.count, 20)).lossyText.prefix(while: \.isNumber)) }
    }

    private func rest(after phrase: String) -> ByteSlice? {
        let text = ByteSlice(utf8: self)
        let wanted = ByteSlice(utf8: phrase)
        return text.view.find(wanted.view).map { text.dropFirst($0 + wanted.count) }
    }

    /// Leaves out the middle of a long text. Errors name their reason at the end.
    package func abbreviated(to length: Int) -> String {
        count <= length ? self : "\(prefix(length / 2 - 2)) ... \(suffix(length / 2 - 3))"
    }

    /// The host of a URL, or of an address with a port.
    package var host: String {
        let address = text(after: "://", until: "/") ?? self
        return address[..<(address.lastIndex(of: ":") ?? address.endIndex)].filter { $0 != "[" && $0 != "]" }
    }

    var firstURL: String? { text(after: "http", until: "\", ").map { "http" + $0 } }
}
