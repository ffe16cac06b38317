// Prelude.swift: stand-ins for the standard library features that Embedded Swift lacks.
//
// The browser runs the same sources as the native binaries, but compiled as Embedded Swift, which has no reflection or
// substring search. The build script (Browser/build) implicitly imports this module into every other one, so that
// those sources don't need special cases.

extension DefaultStringInterpolation {
    /// Interpolates a string-backed enum as its raw value. Regular Swift finds the case's name through reflection.
    public mutating func appendInterpolation<Word: RawRepresentable<String>>(_ word: Word) {
        appendLiteral(word.rawValue)
    }
}

extension StringProtocol {
    /// Finds the first occurrence of `part` by trying each position in turn.
    public func firstRange(of part: String) -> Range<Index>? {
        guard let start = indices.first(where: { self[$0...].starts(with: part) }) else { return nil }
        return start..<index(start, offsetBy: part.count)
    }

    public func contains(_ part: some StringProtocol) -> Bool { part.isEmpty || firstRange(of: String(part)) != nil }

    /// Replaces every occurrence of `old`, which must not be empty.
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
