// StalePages.swift: detects database pages that are well formed, but older or newer than the tree that refers to them.
//
// If a disk loses a write, the page keeps the valid but stale node that it held before. Reading from an old root has
// the opposite problem: its pages have been freed, and may hold newer nodes by now. Such a page looks fine on its own,
// so we look for combinations of rows (stored changes to keys) that a healthy database wouldn't have:
//
//     Symptom                                               Likely cause
//     A key has two rows before a finished compaction       The earlier row's page predates the compaction
//     A deletion has no put before it                       The put is missing, or the deletion's key is corrupt
//     A key is at version 5, but has no earlier row         A page from before the compaction is missing
//     Free pages have many keys outside the tree's range    The supposed root is only a branch or leaf of the real tree
//     An old tree's rows end before its compaction          The same, because the bucket's root page was reused
//     An old tree has gaps                                  Its pages are being reused, so its end may be missing too
//
// We can't detect a stale page that shows none of these symptoms and whose rows are older than the write-ahead log. The
// report counts its keys as unverified.
//
// READ NEXT  Repair.swift

internal import Bytes
internal import EtcdAPI
internal import Identifiers
internal import MVCC

extension StoreImage {
    /// Finds the leaves that missed a compaction, adds their rows to `staleRows` and records the gaps they may leave.
    mutating func findPagesFromBeforeCompaction() {
        // Up to its revision, a finished compaction leaves at most one row per key. It also removes earlier deletions.
        var pageByKey: [ByteView: UInt32] = [:]
        var stalePages: Set<UInt32> = []
        for row in rows.prefix(while: { $0.main <= finishedCompaction }) {
            if let earlierPage = pageByKey.updateValue(row.page, forKey: row.key) { stalePages.insert(earlierPage) }
            if !row.isPut, row.main < finishedCompaction { stalePages.insert(row.page) }
        }
        guard !stalePages.isEmpty else { return }

        var newGaps: [Gap] = []
        for (index, row) in rows.enumerated() where stalePages.contains(row.page) {
            if row.isPut, row.main <= finishedCompaction { staleRows.insert(row.revision) }

            // The leaf's current version may have had more rows, unless the next leaf continues where this one ends.
            guard index + 1 < rows.count else {
                newGaps.append(row.revision.successor..<KeyRevision.end)
                continue
            }
            let nextRow = rows[index + 1]
            if nextRow.page != row.page, !nextRow.revision.follows(row.revision) {
                newGaps.append(row.revision.successor..<nextRow.revision)
            }
        }
        add(gaps: newGaps)
    }

    /// Finds updates and deletions of keys that the image never created. Call this after filling the gaps.
    mutating func findBrokenVersionChains() {
        var keyExists: [ByteView: Bool] = [:]
        var newGaps = missingRevisions()
        var hasLostPut = false
        for (index, row) in rows.enumerated() {
            let existedBefore = keyExists.updateValue(row.isPut, forKey: row.key) == true
            guard !existedBefore else { continue }

            // A compaction, a corrupt row or a known gap would already explain why there's no earlier put.
            guard row.main > completeAfter, !row.isSuspect, !hasGap(in: .start..<row.revision) else { continue }

            // Deleting a key that doesn't exist writes no row, so this one may really have deleted a different key.
            if !row.isPut {
                rows[index].isSuspect = true
                newGaps.append(row.revision..<row.revision.successor)
            }

            // If the missing put predates the compaction, we can't tell what else was lost along with it.
            let keyValue = row.keyValue
            let needsEarlierPut = !row.isPut || keyValue.version > 1
            if needsEarlierPut, keyValue.createRevision.rawValue <= completeAfter { hasLostPut = true }
        }
        if hasLostPut, completeAfter > 1 { warnings.losses.append(LostRevisions(after: 1, upTo: completeAfter)) }
        add(gaps: newGaps)
    }

    /// Checks whether the image is only a fragment of the real tree, given all the rows found in its file. Returns the
    /// number of keys that we flag but don't recover, because they were probably deleted.
    mutating func checkExtent(against fileRows: some Collection<Row>, isNewestRoot: Bool, trustsFreePages: Bool) -> Int
    {
        let firstRevision = rows.first?.revision ?? .end
        let lastRevision = rows.last?.revision ?? .end

        if !isNewestRoot {
            // In an old tree, the bucket's root page may have been reused for an arbitrary leaf. A complete tree rarely
            // ends before its compaction, so in that case we assume that rows are missing on both sides.
            if lastRevision.main.rawValue < scheduledCompaction, gaps.last?.upperBound != .end {
                add(gaps: [KeyRevision.start..<firstRevision, lastRevision.successor..<KeyRevision.end])
                return 0
            }

            // If some of the tree's pages have been reused, its last leaf may have been too.
            if !gaps.isEmpty, !rows.isEmpty { add(gaps: [lastRevision.successor..<KeyRevision.end]) }
        }

        // Free pages often hold a few keys that were deleted and compacted away. To limit false alarms, we only suspect
        // the tree if it has fewer than two rows for each such key.
        let outsideRows = newestPuts(in: fileRows, before: firstRevision, orAfter: lastRevision)
        guard 2 * outsideRows.count > rows.count else { return 0 }

        // A mass deletion would look the same, so we don't overrule the newest tree unless the operator asks us to.
        if isNewestRoot, !trustsFreePages {
            for row in outsideRows { warnings.add(.outdated, row.key) }
            warnings.losses.append(LostRevisions(after: 1, upTo: scheduledCompaction))
            return outsideRows.count
        }

        // Record gaps around the tree, which the repair will fill from the free pages.
        var newGaps = [KeyRevision.start..<firstRevision]
        if let lastRow = rows.last, lastRow.main <= scheduledCompaction {
            newGaps.append(lastRevision.successor..<KeyRevision.end)
        }
        add(gaps: newGaps)
        return 0
    }

    /// Returns the puts up to the compaction that lie outside the given revisions and any known gap, and that no other
    /// row in the file supersedes.
    private func newestPuts(in fileRows: some Collection<Row>, before first: KeyRevision, orAfter last: KeyRevision)
        -> [Row]
    {
        func isOutside(_ row: Row) -> Bool {
            guard row.isPut, row.main <= scheduledCompaction else { return false }
            return (row.revision < first || row.revision > last) && gap(at: row.revision) == nil
        }
        guard fileRows.contains(where: isOutside) else { return [] }
        var combined = StoreImage(source: source)
        combined.add(rows: rows + fileRows)
        return combined.newestRows().filter(isOutside)
    }
}
