// LogAlignment.swift: works out which log entry wrote which database row.
//
// To repair a database from the Raft log, salvage has to line the two up. Entries don't include a revision, and rows
// (stored changes to keys) don't include a log index, but both include the key and value. If exactly one entry puts a
// row's key-value pair, we have an anchor, which ties a log index to a revision:
//
//     entry    51 put a=x     52 put b=y     53 txn, fails     54 put a=z
//                 |              :                                |
//     row      20_0 a=x       21_0 b=?                         22_0 a=z
//
// The row at revision 21 must come from an entry between 51 and 54, so its value is y whatever the page says
// (Salvage-S3).
//
// A match can also be a coincidence, for example if a client made the same put before the start of the log. We filter
// out such false anchors in two ways: `longestChain` keeps only anchors that are consistent with each other, and
// `dropFalseAnchors` removes the leading ones if the rows around them don't appear in the log.
//
// READ NEXT  RowCorrection.swift

internal import Bytes
internal import EtcdAPI
internal import Identifiers
internal import MVCC
internal import RaftMessages
internal import WriteAheadLog

/// A log entry and the revision that it created.
struct Anchor {
    let revision: Int64
    let index: LogIndex

    /// How far the index is ahead of the revision. An entry creates at most one revision, so this never decreases from
    /// one true anchor to the next.
    fileprivate var indexOffset: Int64 { Int64(index.rawValue) - revision }
}

/// A partial mapping between one image's revisions and the log's indexes.
struct LogAlignment {
    /// Sorted by revision, and therefore by index too.
    private(set) var anchors: [Anchor]
    /// For each of the image's rows, the first through the last entry that puts its key-value pair, or nil if none
    /// does.
    let matches: [ClosedRange<LogIndex>?]

    /// How many unmatched puts count as evidence when a compaction could explain them: enough to outweigh one anchor.
    private static let maxCompactedPutEvidence = 2

    // MARK: - Finding anchors

    init(_ image: StoreImage, _ summary: LogSummary) {
        matches = image.rows.map(summary.entries)
        var candidates: [Anchor] = []
        for (row, entries) in zip(image.rows, matches) {
            // Exactly one entry must match, and the image must have applied it. One anchor per revision is enough.
            guard let entries, entries.lowerBound == entries.upperBound else { continue }
            let index = entries.lowerBound
            guard index <= image.position.index, candidates.last?.revision != row.main else { continue }

            // A later put that keeps the key's value or lease could have written the same key-value pair again.
            if let partialPut = summary.partialPuts[ByteSlice(copying: row.key)], partialPut > index { continue }
            candidates.append(Anchor(revision: row.main, index: index))
        }
        anchors = Self.longestChain(in: candidates)
    }

    /// Returns the longest subsequence in which `indexOffset` never decreases. This is the standard O(n log n)
    /// algorithm for the longest increasing subsequence.
    private static func longestChain(in candidates: [Anchor]) -> [Anchor] {
        // For each chain length, remember the candidate with the lowest offset that ends such a chain, since that's the
        // easiest one to extend. Each new candidate extends the longest chain that it can.
        var chainEnds: [Int] = []
        var predecessors: [Int?] = []
        for (position, candidate) in candidates.enumerated() {
            let length = chainEnds.partitionPoint { candidates[$0].indexOffset <= candidate.indexOffset }
            predecessors.append(length > 0 ? chainEnds[length - 1] : nil)
            if length == chainEnds.count { chainEnds.append(position) } else { chainEnds[length] = position }
        }

        // Follow the longest chain back from its end.
        var chain: [Anchor] = []
        var cursor = chainEnds.last
        while let position = cursor {
            chain.append(candidates[position])
            cursor = predecessors[position]
        }
        return chain.reversed()
    }

    /// Removes anchors that are probably coincidences. They'd make the log appear to cover more revisions than it does,
    /// which could hide data loss.
    ///
    /// The entry that really wrote a false anchor's row is missing from the log. So such anchors come first in their
    /// range of intact entries, surrounded by other rows that the log doesn't explain.
    mutating func dropFalseAnchors(in image: StoreImage, _ log: SalvagedLog, _ summary: LogSummary) {
        let unexplained = unexplainedRevisions(in: image, summary)
        func unexplainedCount(after start: Int64, before end: Int64) -> Int {
            max(0, unexplained.partitionPoint { $0 < end } - unexplained.partitionPoint { $0 <= start })
        }

        var remaining = anchors[...]
        anchors = []
        while let first = remaining.first, let range = log.intactRange(at: first.index) {
            let chain = Array(remaining.prefix { range.contains($0.index) })
            remaining = remaining.dropFirst(chain.count)

            // No row can be older than a range that starts from the empty store.
            if log.startsFromEmptyStore, range.lowerBound == 1 {
                anchors += chain
                continue
            }

            // The range's puts before the first anchor should have matched too, so they're evidence against it. But a
            // compaction may have deleted their rows, so they only count fully if unexplained rows are in their place.
            let earlierPuts = log.effects(from: range.lowerBound, to: first.index.previous).count { !$0.puts.isEmpty }
            let earlierRows = unexplainedCount(after: image.completeAfter, before: first.revision)
            let earlierEvidence = min(earlierPuts, max(Self.maxCompactedPutEvidence, earlierRows))

            // Unexplained rows among the anchors are evidence too, as are those after the last anchor if the range
            // reaches the end of the image. Drop the longest prefix that has more evidence against it than anchors.
            let chainEnd = range.upperBound >= image.position.index ? Int64.max : chain[chain.count - 1].revision
            let falseAnchorCount = (1...chain.count).last { length in
                let prefixEnd = length < chain.count ? chain[length].revision : chainEnd
                return earlierEvidence + unexplainedCount(after: first.revision, before: prefixEnd) > length
            }
            anchors += chain.dropFirst(falseAnchorCount ?? 0)
        }
    }

    /// Returns the revisions of the healthy-looking puts that no entry could have written, in ascending order.
    private func unexplainedRevisions(in image: StoreImage, _ summary: LogSummary) -> [Int64] {
        var revisions: [Int64] = []
        for (row, entries) in zip(image.rows, matches) where entries == nil {
            if row.isPut, !row.isSuspect, !summary.hasPartialPut(of: row.key) { revisions.append(row.main) }
        }
        return revisions
    }

    // MARK: - Queries

    func anchor(atOrBefore revision: Int64) -> Anchor? {
        let count = anchors.partitionPoint { $0.revision <= revision }
        return count > 0 ? anchors[count - 1] : nil
    }

    func anchor(atOrAfter revision: Int64) -> Anchor? {
        let count = anchors.partitionPoint { $0.revision < revision }
        return count < anchors.count ? anchors[count] : nil
    }

    /// Returns an upper bound on the store's revision just after entry `index` was applied.
    func maxRevision(after index: LogIndex) -> Int64 {
        let count = anchors.partitionPoint { $0.index < index }
        return count < anchors.count ? anchors[count].revision : .max
    }

    /// Returns a lower bound on the store's revision just before entry `index` was applied.
    func minRevision(before index: LogIndex) -> Int64 {
        let count = anchors.partitionPoint { $0.index < index }
        return count > 0 ? anchors[count - 1].revision : 0
    }
}
