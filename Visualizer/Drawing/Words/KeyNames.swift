// KeyNames.swift: abbreviates long keys so that they fit in a diagram and can still be told apart.
//
// Real keys tend to be paths that start the same way and differ near the end, so truncating them would make them look
// alike. Instead, a diagram shows their common prefix once, and we abbreviate the rest so that it matches only one key:
//
//     /registry/pods/default/web-7d4b9c-1              pods/…/web-7d4b9c-1
//     /registry/pods/default/web-7d4b9c-2      -->     pods/…/web-7d4b9c-2          prefix: /registry/
//     /registry/services/specs/default/web             services/…/web
//
// If we can't find an unambiguous abbreviation within the length limit, the name is left longer.
//
// READ NEXT  Narrator.swift

package import Bytes

/// Chooses display names for the keys in one diagram.
package struct KeyNames: Sendable {
    /// One way to abbreviate a key: how many characters to keep before and after the ellipsis.
    private struct Abbreviation {
        let head: Int
        let tail: Int
    }

    /// The path that all keys start with, ending in `/`. Empty if there's none worth factoring out.
    package private(set) var prefix = ""
    /// The keys without that prefix.
    private var relativeKeys: [String] = []

    /// The longest key, in characters, that a sentence shows in full.
    package static let sentenceLimit = 80
    /// A separate prefix is one more thing to read, so we only use one if some key is long and it saves enough space.
    private static let maxShortKeyLength = 16
    private static let minPrefixLength = 4
    /// Enough for an ellipsis and a character on each side.
    private static let minNameLength = 3
    /// Longer keys are shortened to this many characters before we compare them.
    private static let maxKeyLength = 1000

    /// Takes all the keys in the diagram. Without any, names are abbreviated without regard to ambiguity.
    package init(_ keys: some Sequence<ByteSlice> = []) {
        let sortedKeys = Set(keys).sorted().map(Self.printable)
        prefix = Self.commonPath(of: sortedKeys)
        let prefixLength = prefix.count
        relativeKeys = sortedKeys.map { String($0.dropFirst(prefixLength)) }
    }

    /// Returns the key without the prefix, abbreviated to `limit` characters unless that would make it ambiguous.
    package func name(_ key: ByteSlice, limit: Int) -> String {
        var name = Self.printable(key)
        if name.hasPrefix(prefix), name != prefix { name = String(name.dropFirst(prefix.count)) }
        let maxLength = max(limit, Self.minNameLength)
        guard name.count > maxLength else { return name }

        // Take the first "start…end" that no other key matches. The ellipsis uses up one character.
        let characters = Array(name)
        let otherKeys = relativeKeys.filter { $0 != name }
        let budget = maxLength - 1
        for abbreviation in Self.abbreviations(of: characters, budget: budget) {
            let start = String(characters.prefix(abbreviation.head))
            let end = String(characters.suffix(abbreviation.tail))
            let isAmbiguous = otherKeys.contains { $0.hasPrefix(start) && $0.hasSuffix(end) }
            if !isAmbiguous { return start + "…" + end }
        }

        // Both ends are ambiguous, so try "…middle…", centered on where this key departs from the most similar one.
        let firstDifference = otherKeys.map { Self.commonPrefixLength($0, name) }.max() ?? 0
        let middleStart = max(0, firstDifference - budget / 2)
        let middle = String(characters.dropFirst(middleStart).prefix(budget - 1))
        let isAmbiguous = otherKeys.contains { $0.contains(middle) }
        return isAmbiguous ? name : "…\(middle)…"
    }

    /// Lists the ways to keep at most `budget` characters from the two ends of a key, most readable first.
    private static func abbreviations(of characters: [Character], budget: Int) -> [Abbreviation] {
        var candidates: [Abbreviation] = []

        // It's best to drop whole path components. We always keep the last one, since it names the object.
        let innerSlashes = characters.indices.dropFirst().dropLast().filter { characters[$0] == "/" }
        let headLengths = [0] + innerSlashes.map { $0 + 1 }
        let tailLengths = innerSlashes.map { characters.count - $0 }
        for head in headLengths.reversed() {
            for tail in tailLengths where head + tail <= budget {
                candidates.append(Abbreviation(head: head, tail: tail))
            }
        }

        // Next best is just the end of a path. Any other key spends two thirds of the budget on its start.
        let preferredTail = innerSlashes.isEmpty ? budget / 3 : budget
        candidates.append(Abbreviation(head: budget - preferredTail, tail: preferredTail))

        // Finally, try the ellipsis in every position.
        for head in 0...budget { candidates.append(Abbreviation(head: head, tail: budget - head)) }
        return candidates
    }

    /// Finds the value for `prefix`.
    private static func commonPath(of sortedKeys: [String]) -> String {
        guard let first = sortedKeys.first, let last = sortedKeys.last, first != last else { return "" }
        guard sortedKeys.contains(where: { $0.count > maxShortKeyLength }) else { return "" }

        // The keys are sorted, so a prefix of both the first and the last is a prefix of them all. We ignore the first
        // key's last character so that it can't end up with an empty name.
        let common = first.dropLast().prefix(commonPrefixLength(first, last))
        guard let lastSlash = common.lastIndex(of: "/") else { return "" }
        let path = String(common[...lastSlash])
        return path.count < minPrefixLength ? "" : path
    }

    private static func commonPrefixLength(_ first: String, _ second: String) -> Int {
        zip(first, second).prefix { $0 == $1 }.count
    }

    private static func printable(_ key: ByteSlice) -> String { Typography.printable(key, limit: maxKeyLength) }
}
