// PhraseMatcher.swift: searches a log line for hundreds of phrases at once.
//
// The catalog recognizes an error by its phrases (KnownMessages.swift has their syntax). Searching for each phrase in
// turn would scan every log line hundreds of times. Instead, we put the phrases in a hash table keyed by their first
// four bytes, and slide a four-byte window over the line once. At each position, only the phrases in the window's
// bucket can match, and most buckets are empty. Matching ignores ASCII case.
//
// READ NEXT  ReferencePage.swift

import Bytes

struct PhraseMatcher: Sendable {
    /// A parsed, lowercased phrase.
    private struct Pattern {
        /// The pieces between the "..." wildcards. They must occur in this order.
        let literals: [[UInt8]]
        /// Text that must not occur anywhere in the line.
        let excluded: [UInt8]?
        let isGeneric: Bool
        let entryIndex: Int

        init(_ phrase: KnownMessage.Phrase, entryIndex: Int) {
            let words = phrase.text.lowercased().split(separator: " ")
            var pieces = words.split(separator: "...").map { Array($0.joined(separator: " ").utf8) }

            let exclusionMarker = "not: ".utf8
            if pieces.last?.starts(with: exclusionMarker) == true {
                excluded = Array(pieces.removeLast().dropFirst(exclusionMarker.count))
            } else {
                excluded = nil
            }
            literals = pieces
            isGeneric = phrase.isGeneric
            self.entryIndex = entryIndex
        }
    }

    /// The window is packed into a `UInt32`, so shifting a new byte in drops the oldest one.
    private static let windowBytes = 4
    /// There are far more buckets than phrases, so that most stay empty.
    private static let bucketBits: UInt32 = 14
    private var buckets = [[Pattern]](repeating: [], count: 1 << bucketBits)

    /// Indexes the entries' phrases. Earlier entries take priority over later ones.
    init(_ entries: [KnownMessage]) {
        for (index, entry) in entries.enumerated() {
            for phrase in entry.phrases {
                let pattern = Pattern(phrase, entryIndex: index)
                let prefix = pattern.literals[0].prefix(Self.windowBytes)
                precondition(
                    prefix.count == Self.windowBytes,
                    "Messages.txt: `\(phrase.text)` must begin with four bytes or more")
                let window = prefix.reduce(0) { packed, byte in packed << 8 | UInt32(byte) }
                buckets[Self.bucket(for: window)].append(pattern)
            }
        }
    }

    /// Returns the index of the first entry with a phrase that starts before byte offset `limit`, or nil if none does.
    /// Phrases that any program might log are skipped unless `includingGeneric` is set.
    func bestMatch(in line: ByteView, includingGeneric: Bool, beginningBefore limit: Int) -> Int? {
        var bestIndex = Int.max
        var window = UInt32(0)
        var windowEnd = 0
        while windowEnd < line.count {
            // Slide the window forward by one byte. Its start is negative until it has filled up.
            window = window << 8 | UInt32(Self.lowercased(line[windowEnd]))
            windowEnd += 1
            let windowStart = windowEnd - Self.windowBytes
            if windowStart >= limit { break }

            let bucket = Self.bucket(for: window)
            if windowStart < 0 || buckets[bucket].isEmpty { continue }

            // A match doesn't end the scan, because an entry with higher priority may match further along.
            for pattern in buckets[bucket] where pattern.entryIndex < bestIndex {
                guard includingGeneric || !pattern.isGeneric else { continue }
                if Self.matches(pattern, in: line, at: windowStart) { bestIndex = pattern.entryIndex }
            }
        }
        return bestIndex == .max ? nil : bestIndex
    }

    /// Fibonacci hashing: multiplies by about 2^32 over the golden ratio to mix the bytes, and keeps the top bits.
    private static func bucket(for window: UInt32) -> Int { Int((window &* 0x9E37_79B1) >> (32 - bucketBits)) }

    private static func lowercased(_ byte: UInt8) -> UInt8 {
        let lowercaseBit: UInt8 = 0x20
        let isUppercase = byte >= UInt8(ascii: "A") && byte <= UInt8(ascii: "Z")
        return isUppercase ? byte | lowercaseBit : byte
    }

    /// Whether the first literal is exactly at `start`, the others follow it, and the excluded text is absent.
    private static func matches(_ pattern: Pattern, in line: ByteView, at start: Int) -> Bool {
        guard occurs(pattern.literals[0], in: line, at: start) else { return false }

        var position = start + pattern.literals[0].count
        for literal in pattern.literals.dropFirst() {
            guard let offset = find(literal, in: line, from: position) else { return false }
            position = offset + literal.count
        }

        guard let excluded = pattern.excluded else { return true }
        return find(excluded, in: line, from: 0) == nil
    }

    private static func find(_ literal: [UInt8], in line: ByteView, from start: Int) -> Int? {
        (start..<line.count).first { occurs(literal, in: line, at: $0) }
    }

    private static func occurs(_ literal: [UInt8], in line: ByteView, at start: Int) -> Bool {
        guard start + literal.count <= line.count else { return false }
        return literal.indices.allSatisfy { lowercased(line[start + $0]) == literal[$0] }
    }
}
