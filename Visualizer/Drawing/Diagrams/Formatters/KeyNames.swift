// KeyNames.swift: short names for long keys.
//
// Real keys are paths that begin alike and differ near the end. A diagram writes their common prefix once, and
// shortens the rest so that each name still fits only one key:
//
//     /registry/pods/default/web-7d4b9c-1              pods/…/web-7d4b9c-1
//     /registry/pods/default/web-7d4b9c-2      -->     pods/…/web-7d4b9c-2          prefix: /registry/
//     /registry/services/specs/default/web             services/…/web
//
// A name that cannot be told from the others within its limit stays longer.
//
// READ NEXT  Narrator.swift

package import Bytes

/// The names of the keys in one diagram.
package struct KeyNames: Sendable {
    /// What all keys begin with, up to a `/`. Empty unless there are several keys, and one of them is long.
    package private(set) var prefix = ""
    /// The keys without the prefix.
    private var rests: [String] = []

    /// The longest key that a sentence has in full.
    package static let sentenceLimit = 80

    package init(_ keys: some Sequence<ByteSlice> = []) {
        let texts = Set(keys).sorted().map(Self.text)
        if let first = texts.first, let last = texts.last, first != last, texts.contains(where: { $0.count > 16 }) {
            // At least one character of each key remains.
            let common = zip(first.dropLast(), last).prefix { $0 == $1 }.map(\.0)
            prefix = String(common.reversed().drop { $0 != "/" }.reversed())
            if prefix.count < 4 { prefix = "" }
        }
        rests = texts.map { [prefix] in String($0.dropFirst(prefix.count)) }
    }

    private static func text(_ key: ByteSlice) -> String { Typography.printable(key, limit: 1000) }

    /// A key without the prefix, in at most `limit` characters if that is enough to tell it from the others.
    package func name(_ key: ByteSlice, limit: Int) -> String {
        let whole = Self.text(key)
        let rest = whole.hasPrefix(prefix) && whole != prefix ? String(whole.dropFirst(prefix.count)) : whole
        guard rest.count > max(limit, 3) else { return rest }
        let letters = Array(rest)
        let others = rests.filter { $0 != rest }
        let kept = max(limit, 3) - 1
        for (head, tail) in Self.cuts(of: letters, keeping: kept) {
            let start = String(letters.prefix(head))
            let end = String(letters.suffix(tail))
            if !others.contains(where: { $0.hasPrefix(start) && $0.hasSuffix(end) }) { return start + "…" + end }
        }
        // Other keys have the same beginning and the same end, so keep a part of the middle, around the difference.
        let difference = others.map { zip($0, rest).prefix { $0 == $1 }.count }.max() ?? 0
        let middle = String(letters.dropFirst(max(0, difference - kept / 2)).prefix(kept - 1))
        return others.contains { $0.contains(middle) } ? rest : "…\(middle)…"
    }

    /// How many letters to keep at the beginning and at the end, best first. Whole parts of a path come first, and the
    /// last part is the one that names the object.
    private static func cuts(of letters: [Character], keeping kept: Int) -> [(head: Int, tail: Int)] {
        let slashes = letters.indices.dropFirst().dropLast().filter { letters[$0] == "/" }
        let heads = slashes.map { $0 + 1 }
        let tails = slashes.map { letters.count - $0 }
        let parts = (heads.reversed() + [0]).flatMap { head in tails.map { (head: head, tail: $0) } }
        let usual = slashes.isEmpty ? (head: kept - kept / 3, tail: kept / 3) : (head: 0, tail: kept)
        return parts.filter { $0.head + $0.tail <= kept } + [usual] + (0...kept).map { (head: $0, tail: kept - $0) }
    }
}
