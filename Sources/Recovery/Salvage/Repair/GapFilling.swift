// GapFilling.swift: filling the gaps of an image from other images and from free pages.
//
// A row from anywhere is true for its revision, but it may not be the last word about its key:
//
//     a free page      5_0 b=1   6_0 c=1                    written before the compaction
//     the tree         [ gap ]             20_0 ...         compacted at 15; "9_0 delete b" is gone for good
//
// Taking 5_0 brings b back, although it was deleted. A borrowed row from before the compaction is therefore in doubt,
// unless the lender has seen the same compaction. And a gap is closed only if the lender had all rows in it.
//
// READ NEXT  EntryEffects.swift

internal import Backend
internal import Bytes
internal import Identifiers
internal import MVCC
internal import RaftMessages
internal import WriteAheadLog

extension StoreImage {
    /// Replaces the beginning of the history by that of a verified image (Salvage-S3).
    mutating func rebase(_ sure: StoreImage) {
        let end = KeyRevision(first: sure.revision + 1)
        let early = rows.prefix { $0.revision < end }
        let newest = sure.newestRowIndexes()
        let later = rows.dropFirst(early.count)
        for row in early where row.isPut && !row.isSuspect && newest[row.key] == nil {
            if sure.rowIndex(of: row.revision) == nil { warnings.add(.lost, row.key) }
        }
        guard sure.revision >= completeAfter else {
            // A compaction since then has deleted rows without a trace, so only this image knows which keys are left.
            let kept = early.compactMap { sure.rowIndex(of: $0.revision) }.filter { newest[sure.rows[$0].key] == $0 }
            return rows = kept.map { sure.rows[$0] } + later
        }
        rows = sure.rows + later
        gaps = gaps.filter { $0.upperBound > end }.map { max($0.lowerBound, end)..<$0.upperBound }
        completeAfter = sure.completeAfter
        revision = max(revision, sure.revision)
    }

    mutating func fillGaps(from others: [StoreImage], strays: [[Row]], until limit: Int64?) {
        var (borrowed, unneeded): ([Row], [Row]) = ([], [])
        var (open, certain): ([Gap], Set<KeyRevision>) = (gaps, [])
        for other in others {
            let hasSeenCompaction = other.finishedCompaction >= completeAfter
            for row in other.rows where row.main <= revision || row.revision < gaps.last?.upperBound ?? .start {
                guard !compare(with: row), row.main <= max(revision, reach(of: other)) else { continue }
                if gap(at: row.revision) != nil {
                    borrowed.append(row)
                    if hasSeenCompaction { certain.insert(row.revision) }
                } else if hasSeenCompaction, row.isPut {
                    // No compaction explains why this image lacks it.
                    borrowed.append(row)
                } else {
                    unneeded.append(row)
                }
            }
            open.removeAll { other.hasAllRows(in: $0, of: self) }
        }
        for run in strays {
            for row in run where row.main <= revision && !compare(with: row) {
                if gap(at: row.revision) == nil { unneeded.append(row) } else { borrowed.append(row) }
            }
        }
        let leaves = LeafSpans(strays)
        // Later than the compaction, a leaf has all rows from its first to its last.
        open.removeAll {
            $0.lowerBound.main.rawValue > completeAfter && $0.upperBound.main.rawValue <= revision && leaves.cover($0)
        }
        take(borrowed, certain: certain, laterRows: unneeded, until: limit)
        gaps = open
    }

    /// The last revision of the other image that is certainly not after this image's entry.
    private func reach(of other: StoreImage) -> Int64 { other.position.index <= position.index ? other.revision : 0 }

    private func hasAllRows(in gap: Gap, of image: StoreImage) -> Bool {
        let isFarEnough =
            gap.upperBound == .end
            ? position.index == image.position.index : gap.upperBound <= KeyRevision(first: revision + 1)
        return isFarEnough && warnings.isEmpty && staleRows.isEmpty && completeAfter <= image.completeAfter
            && !hasGap(in: gap)
    }

    /// Returns false if this image has no row with that revision.
    private mutating func compare(with other: Row) -> Bool {
        guard let index = rowIndex(of: other.revision) else { return false }
        let own = rows[index]
        guard !own.isVerified, !other.isSuspect else { return true }
        if other.isVerified || (own.isSuspect && own.bytes.count == other.bytes.count) {
            rows[index] = other
            // A third copy does not decide between two that differ.
            if !other.isVerified { rows[index].isSuspect = !own.looksZeroed(comparedTo: other) }
        } else if !own.isSame(as: other) {
            rows[index].isSuspect = true
        }
        return true
    }

    /// `laterRows` are those that this image has lost to a compaction, or should have.
    private mutating func take(_ borrowed: [Row], certain: Set<KeyRevision>, laterRows: [Row], until limit: Int64?) {
        var last: [ByteView: KeyRevision] = [:]
        for row in laterRows { last[row.key] = max(last[row.key] ?? .start, row.revision) }
        let current = borrowed.filter { $0.revision > last[$0.key] ?? .start || $0.main > completeAfter }
        guard !current.isEmpty || !last.isEmpty else { return }
        let new = Set(current.map(\.revision))
        let old = self
        add(rows: current.sorted { !$0.isSuspect && $1.isSuspect })
        // A row that is replaced only after the limit is still the last word about its key.
        for row in truncated(to: limit).newestRows() where row.isPut {
            let isExpected = old.gap(at: row.revision) != nil
            let isCertain = isExpected && (row.main > completeAfter || certain.contains(row.revision))
            if (new.contains(row.revision) && !isCertain) || row.revision < last[row.key] ?? .start {
                warnings.add(.outdated, row.key)
            }
        }
    }
}

/// The revisions from which to which the stray leaves reach.
private struct LeafSpans {
    /// By their first revisions. `last` is the highest one so far.
    private var spans: [(first: KeyRevision, last: KeyRevision)] = []

    init(_ leaves: [[Row]]) {
        for leaf in leaves.sorted(by: { $0[0].revision < $1[0].revision }) {
            spans.append((leaf[0].revision, max(spans.last?.last ?? .start, leaf[leaf.count - 1].revision)))
        }
    }

    /// Whether a single leaf covers the gap.
    func cover(_ gap: Gap) -> Bool {
        let count = spans.partitionPoint { $0.first <= gap.lowerBound }
        guard count > 0, case let last = spans[count - 1].last, last >= gap.lowerBound else { return false }
        return last >= gap.upperBound || gap.upperBound.follows(last)
    }
}

extension Row {
    /// Whether the two differ only where this one has zeros.
    fileprivate func looksZeroed(comparedTo other: Row) -> Bool {
        bytes != other.bytes && (0..<bytes.count).allSatisfy { bytes[$0] == 0 || bytes[$0] == other.bytes[$0] }
    }
}

extension Salvage {
    /// Leases, users and roles come from the newest image that has all of them, if this one does not.
    func repairBuckets(for image: inout StoreImage, from others: [StoreImage]) {
        let lenders = others.filter { $0.position.index <= image.position.index }
            .sorted { $0.position.index > $1.position.index }
        for group in [[.lease], StoreImage.userBuckets + [.alarm]] where !image.corruptBuckets.isDisjoint(with: group) {
            let lender = lenders.first { $0.corruptBuckets.isDisjoint(with: group) }
            for bucket in group where image.corruptBuckets.contains(bucket) {
                image[bucket].merge(lender?[bucket] ?? [:]) { own, _ in own }
            }
            let between = (lender?.position.index ?? .zero).next
            let isCurrent = lender != nil && log.isIntact(from: between, to: image.position.index)
            // The audit adds what the log says about leases.
            if group == [.lease] {
                if !isCurrent { image.warnings.hasLostLeases = true }
            } else if !isCurrent
                || logSummary.authOrAlarmChanges.contains(where: { $0 >= between && $0 <= image.position.index })
            {
                image.warnings.hasLostUsers = true
            }
        }
    }
}
