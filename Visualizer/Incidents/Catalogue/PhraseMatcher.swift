// PhraseMatcher.swift: searching a line for hundreds of phrases at once.
//
// Trying each phrase would read a line hundreds of times. Instead, the phrases are filed under a hash of their first four
// bytes. The line is read once, and each position is compared only with the phrases under its hash, which are mostly none.
//
// READ NEXT  ReferencePage.swift

import Bytes

struct PhraseMatcher: Sendable {
    private struct Phrase {
        /// They must occur in this order.
        let parts: [[UInt8]]
        let excluded: [UInt8]?
        let isCommon: Bool
        let entry: Int
    }

    private static let bucketBits: UInt32 = 14
    private var buckets = [[Phrase]](repeating: [], count: 1 << bucketBits)

    init(_ entries: [KnownMessage]) {
        for (index, entry) in entries.enumerated() {
            for (text, isCommon) in entry.phrases {
                var parts = text.lowercased().split(separator: " ").split(separator: "...")
                    .map { Array($0.joined(separator: " ").utf8) }
                let excluded =
                    parts.last?.starts(with: "not: ".utf8) == true ? Array(parts.removeLast().dropFirst(5)) : nil
                precondition(parts[0].count >= 4, "Messages.txt: `\(text)` must begin with four bytes or more")
                let window = parts[0].prefix(4).reduce(0) { $0 << 8 | UInt32($1) }
                buckets[Self.bucket(window)].append(
                    Phrase(parts: parts, excluded: excluded, isCommon: isCommon, entry: index))
            }
        }
    }

    private static func bucket(_ window: UInt32) -> Int { Int((window &* 0x9E37_79B1) >> (32 - bucketBits)) }
    private static func lowercased(_ byte: UInt8) -> UInt8 { byte &- 65 < 26 ? byte | 0x20 : byte }

    /// The lowest index of an entry that has a phrase in this line.
    func bestMatch(in line: ByteView, withCommon: Bool, beginningBefore limit: Int) -> Int? {
        var best = Int.max
        var window = UInt32(0)
        var end = 0
        while end < line.count, end - 3 < limit {
            window = window << 8 | UInt32(Self.lowercased(line[end]))
            end += 1
            let bucket = Self.bucket(window)
            if end < 4 || buckets[bucket].isEmpty { continue }
            for phrase in buckets[bucket] where phrase.entry < best && (withCommon || !phrase.isCommon) {
                if Self.matches(phrase, line, at: end - 4) { best = phrase.entry }
            }
        }
        return best == .max ? nil : best
    }

    private static func matches(_ phrase: Phrase, _ line: ByteView, at start: Int) -> Bool {
        guard has(phrase.parts[0], line, at: start) else { return false }
        var position = start + phrase.parts[0].count
        for part in phrase.parts.dropFirst() {
            guard let found = find(part, line, from: position) else { return false }
            position = found + part.count
        }
        return phrase.excluded.flatMap { find($0, line, from: 0) } == nil
    }

    private static func find(_ part: [UInt8], _ line: ByteView, from start: Int) -> Int? {
        (start..<line.count).first { has(part, line, at: $0) }
    }

    private static func has(_ part: [UInt8], _ line: ByteView, at start: Int) -> Bool {
        start + part.count <= line.count && part.indices.allSatisfy { lowercased(line[start + $0]) == part[$0] }
    }
}
