// Prelude.swift: what the sources expect from Swift's library, and Embedded Swift lacks. Every module imports it.

extension DefaultStringInterpolation {
    /// Without reflection, the name of a case is known only if it is the raw value.
    public mutating func appendInterpolation<Word: RawRepresentable<String>>(_ word: Word) {
        appendLiteral(word.rawValue)
    }
}

extension StringProtocol {
    public func firstRange(of part: String) -> Range<Index>? {
        guard let start = indices.first(where: { self[$0...].starts(with: part) }) else { return nil }
        return start..<index(start, offsetBy: part.count)
    }

    public func contains(_ part: some StringProtocol) -> Bool { part.isEmpty || firstRange(of: String(part)) != nil }

    public func replacing(_ old: String, with new: String) -> String {
        var remaining = self[...]
        var result = ""
        while let match = remaining.firstRange(of: old) {
            result += String(remaining[..<match.lowerBound]) + new
            remaining = remaining[match.upperBound...]
        }
        return result + String(remaining)
    }
}
