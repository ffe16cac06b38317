// Prelude.swift: what the sources expect from Swift's library, and Embedded Swift lacks. Every module imports it.

extension DefaultStringInterpolation {
    /// Without reflection, the name of a case is known only if it is the raw value.
    public mutating func appendInterpolation<Word: RawRepresentable<String>>(_ word: Word) {
        appendLiteral(word.rawValue)
    }
}

extension StringProtocol {
    public func firstRange(of part: String) -> Range<Index>? {
        indices.first { self[$0...].starts(with: part) }.map { $0..<index($0, offsetBy: part.count) }
    }

    public func contains(_ part: some StringProtocol) -> Bool { part.isEmpty || firstRange(of: String(part)) != nil }

    public func replacing(_ old: String, with new: String) -> String {
        var rest = self[...]
        var done = ""
        while let found = rest.firstRange(of: old) {
            done += String(rest[..<found.lowerBound]) + new
            rest = rest[found.upperBound...]
        }
        return done + String(rest)
    }
}
