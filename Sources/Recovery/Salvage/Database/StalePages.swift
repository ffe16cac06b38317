// StalePages.swift: finding pages that look right, but belong to another time.
//
// If a disk loses a write, the page keeps a valid older node. An old root has the opposite problem: its pages were
// freed, and may contain newer nodes by now. No checksum helps, so we look for rows that cannot all be true:
//
//     a key has two rows before a finished compaction        their page is from before the compaction
//     a deletion has no put before it                        the put is missing, or the deletion is for another key
//     a key has version 5, but no earlier row                a page before the compaction is missing
//     free pages have many keys outside of the tree's range  the "root" is only a branch or a leaf of the real tree
//     an old root's tree ends before its compaction          probably the same, because its first page was reused
//     an old root's tree has gaps                            its end may be missing, too
//
// A stale page that shows none of this, and whose rows are older than the log, cannot be found. Its keys are among
// those that the findings call unverified.
//
// READ NEXT  Repair.swift

internal import Bytes
internal import EtcdAPI
internal import Identifiers
internal import MVCC

extension StoreImage {
    /// A finished compaction leaves one row for each key, and no deletion before its own revision.
    mutating func findPagesFromBeforeCompaction() {
        var (pages, stale): ([ByteView: UInt32], Set<UInt32>) = ([:], [])
        for row in rows.prefix(while: { $0.main <= finishedCompaction }) {
            if let earlier = pages.updateValue(row.page, forKey: row.key) { stale.insert(earlier) }
            if !row.isPut, row.main < finishedCompaction { stale.insert(row.page) }
        }
        guard !stale.isEmpty else { return }
        var after: [Gap] = []
        for (index, row) in rows.enumerated() where stale.contains(row.page) {
            if row.isPut, row.main <= finishedCompaction { staleRows.insert(row.revision) }
            // The leaf may have grown since.
            let next = index + 1 < rows.count ? rows[index + 1] : nil
            if next?.page != row.page, next?.revision.follows(row.revision) != true {
                after.append(row.revision.successor..<(next?.revision ?? .end))
            }
        }
        add(gaps: after)
    }

    /// After the compaction, each change continues the row before it. Call it when the gaps are filled.
    mutating func findBrokenVersionChains() {
        var exists: [ByteView: Bool] = [:]
        var found = missingRevisions()
        var hasLostPut = false
        for (index, row) in rows.enumerated() {
            let existed = exists.updateValue(row.isPut, forKey: row.key) == true
            guard row.main > completeAfter, !existed, !row.isSuspect, !hasGap(in: .start..<row.revision) else {
                continue
            }
            if !row.isPut {
                rows[index].isSuspect = true
                found.append(row.revision..<row.revision.successor)
            }
            let keyValue = row.keyValue
            if !row.isPut || keyValue.version > 1, keyValue.createRevision.rawValue <= completeAfter {
                hasLostPut = true
            }
        }
        if hasLostPut, completeAfter > 1 { warnings.losses.append(LostRevisions(after: 1, upTo: completeAfter)) }
        add(gaps: found)
    }

    /// Checks that the tree is not merely a part of one. `others` are all other rows of the file. Returns how many
    /// of their keys it leaves out because they were probably deleted.
    mutating func checkExtent(against others: some Collection<Row>, isNewestRoot: Bool, trustsFreePages: Bool) -> Int {
        let first = rows.first?.revision ?? .end
        let last = rows.last?.revision ?? .end
        // The first page below an old root may be any leaf by now. A whole tree rarely ends before its compaction.
        if !isNewestRoot, last.main.rawValue < scheduledCompaction, gaps.last?.upperBound != .end {
            add(gaps: [KeyRevision.start..<first, last.successor..<KeyRevision.end])
            return 0
        }
        // If some of its pages were reused, its last leaf may have been reused, too.
        if !isNewestRoot, !gaps.isEmpty, !rows.isEmpty { add(gaps: [last.successor..<KeyRevision.end]) }
        func isOutside(_ row: Row) -> Bool {
            row.isPut && row.main <= scheduledCompaction && (row.revision < first || row.revision > last)
                && gap(at: row.revision) == nil
        }
        guard others.contains(where: isOutside) else { return 0 }
        var all = StoreImage(source: source)
        all.add(rows: rows + others)
        let unexplained = all.newestRows().filter(isOutside)
        guard 2 * unexplained.count > rows.count else { return 0 }
        if isNewestRoot, !trustsFreePages {
            for row in unexplained { warnings.add(.outdated, row.key) }
            warnings.losses.append(LostRevisions(after: 1, upTo: scheduledCompaction))
            return unexplained.count
        }
        let isEarly = rows.last.map { $0.main <= scheduledCompaction } ?? false
        add(gaps: [KeyRevision.start..<first] + (isEarly ? [last.successor..<KeyRevision.end] : []))
        return 0
    }
}
