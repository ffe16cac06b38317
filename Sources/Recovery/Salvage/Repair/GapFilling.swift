// GapFilling.swift: replaces an image's missing or corrupt data with copies from other images and from free pages.
//
// A row (one stored change to a key) never changes once it's written. So if an image has a gap, a range of revisions
// whose rows may be missing, we can fill it from a donor: an older tree, another member's database or a backup. We can
// also use orphan leaves, the pages that are no longer part of the tree.
//
// The catch is that a copied row may not be the key's latest change. Here, 5_0 is the first change in revision 5:
//
//     a free page      5_0 b=1   6_0 c=1                    written before the compaction
//     the tree         [ gap ]             20_0 ...         compacted at 15, which removed "9_0 delete b"
//
// Copying 5_0 brings key b back, even though it was deleted. So we flag a key that's recovered from before the
// compaction, unless the donor has been through that compaction too. And we only consider a gap closed if one donor or
// leaf had all of its rows.
//
// READ NEXT  EntryEffects.swift

internal import Backend
internal import Bytes
internal import Identifiers
internal import MVCC
internal import RaftMessages
internal import WriteAheadLog

/// Rows that other sources have and the image being repaired doesn't.
private struct DonatedRows {
    /// The rows that the image seems to have lost.
    var missing: [Row] = []
    /// The revisions of those missing rows that are in a gap and known to have survived the image's compaction.
    var survivedCompaction: Set<KeyRevision> = []
    /// The rows that the image presumably compacted away. They still show that their keys' earlier rows are outdated.
    var compacted: [Row] = []
}

extension StoreImage {
    /// Replaces the start of this image's history with that of a checksummed image (Salvage-S3).
    mutating func rebase(onto verified: StoreImage) {
        let verifiedEnd = KeyRevision(first: verified.revision + 1)
        let earlierRows = rows.prefix { $0.revision < verifiedEnd }
        let laterRows = rows.dropFirst(earlierRows.count)
        let newestVerified = verified.newestRowIndexes()

        // Warn about any put that we're about to discard if the verified image has neither its key nor its revision.
        for row in earlierRows where row.isPut && !row.isSuspect && newestVerified[row.key] == nil {
            if verified.rowIndex(of: row.revision) == nil { warnings.add(.lost, row.key) }
        }

        // If this image was compacted past the verified one, keys may have been deleted without a trace in between.
        // Only this image knows which are left, so we just take the verified copies of those keys' newest rows.
        guard verified.revision >= completeAfter else {
            let sharedIndexes = earlierRows.compactMap { verified.rowIndex(of: $0.revision) }
            let keptIndexes = sharedIndexes.filter { index in newestVerified[verified.rows[index].key] == index }
            rows = keptIndexes.map { verified.rows[$0] } + laterRows
            return
        }

        rows = verified.rows + laterRows
        gaps = gaps.filter { $0.upperBound > verifiedEnd }.map { max($0.lowerBound, verifiedEnd)..<$0.upperBound }
        completeAfter = verified.completeAfter
        revision = max(revision, verified.revision)
    }

    /// Copies in missing rows, cross-checks the existing ones, and removes the gaps that are now known to be complete.
    mutating func fillGaps(from donors: [StoreImage], orphanLeaves: [[Row]], until limit: Int64?) {
        var donated = DonatedRows()
        var openGaps = gaps
        for donor in donors {
            collectRows(from: donor, into: &donated)
            openGaps.removeAll { donor.hasAllRows(in: $0, of: self) }
        }

        // We don't know how old an orphan leaf is, so we only take its rows where the image has a gap.
        for row in orphanLeaves.joined() where row.main <= revision {
            if let index = rowIndex(of: row.revision) {
                reconcileRow(at: index, with: row)
            } else if gap(at: row.revision) != nil {
                donated.missing.append(row)
            } else {
                donated.compacted.append(row)
            }
        }

        // After the compaction revision, a leaf has every row between its first and last, so it can close a gap.
        let coverage = LeafCoverage(orphanLeaves)
        openGaps.removeAll { gap in
            gap.lowerBound.main.rawValue > completeAfter && gap.upperBound.main.rawValue <= revision
                && coverage.covers(gap)
        }

        insert(donated, until: limit)
        gaps = openGaps
    }

    /// Cross-checks the rows that both images have, and classifies the ones that only the donor has.
    private mutating func collectRows(from donor: StoreImage, into donated: inout DonatedRows) {
        let hasSeenCompaction = donor.finishedCompaction >= completeAfter
        let endOfGaps = gaps.last?.upperBound ?? .start

        // A donor can only extend this image if it isn't further along in the log. Otherwise its later rows may come
        // from entries that we have yet to replay.
        let maxRevision = donor.position.index <= position.index ? max(revision, donor.revision) : revision

        for row in donor.rows where row.main <= revision || row.revision < endOfGaps {
            if let index = rowIndex(of: row.revision) {
                reconcileRow(at: index, with: row)
                continue
            }
            guard row.main <= maxRevision else { continue }
            if gap(at: row.revision) != nil {
                donated.missing.append(row)
                if hasSeenCompaction { donated.survivedCompaction.insert(row.revision) }
            } else if hasSeenCompaction, row.isPut {
                // We didn't know of a gap here, but the compaction doesn't explain the row's absence either.
                donated.missing.append(row)
            } else {
                donated.compacted.append(row)
            }
        }
    }

    /// Whether this donor is certain to have every row that `image` lost in `gap`.
    private func hasAllRows(in gap: Gap, of image: StoreImage) -> Bool {
        if gap.upperBound == .end {
            // Only an image of the same log entry can tell us where an open-ended gap stops.
            guard position.index == image.position.index else { return false }
        } else {
            guard gap.upperBound <= KeyRevision(first: revision + 1) else { return false }
        }
        let isHealthy = warnings.isEmpty && staleRows.isEmpty
        return isHealthy && completeAfter <= image.completeAfter && !hasGap(in: gap)
    }

    /// Compares a row with another copy of it. Keeps the more trustworthy one, and marks it as suspect if in doubt.
    private mutating func reconcileRow(at index: Int, with donorRow: Row) {
        let existing = rows[index]
        guard !existing.isVerified, !donorRow.isSuspect else { return }

        if donorRow.isVerified {
            rows[index] = donorRow
        } else if existing.isSuspect, existing.bytes.count == donorRow.bytes.count {
            // The row stays suspect unless zeroed bytes explain the difference. In particular, once two copies have
            // disagreed, a third doesn't settle which was right.
            rows[index] = donorRow
            rows[index].isSuspect = !existing.looksZeroed(comparedTo: donorRow)
        } else if !existing.isSame(as: donorRow) {
            rows[index].isSuspect = true
        }
    }

    /// Adds the missing rows, and flags the keys that may be outdated. `gaps` must still include the filled gaps.
    private mutating func insert(_ donated: DonatedRows, until limit: Int64?) {
        var lastCompacted: [ByteView: KeyRevision] = [:]
        for row in donated.compacted {
            lastCompacted[row.key] = max(lastCompacted[row.key, default: .start], row.revision)
        }

        // If the compaction removed a later row for the same key, it must have removed this one too.
        let newRows = donated.missing.filter { row in
            row.revision > lastCompacted[row.key, default: .start] || row.main > completeAfter
        }
        guard !newRows.isEmpty || !lastCompacted.isEmpty else { return }
        let newRevisions = Set(newRows.map(\.revision))
        add(rows: newRows.withSuspectRowsLast())

        // Check each key's current row. For point-in-time recovery, that's its newest row as of the limit.
        for row in truncated(to: limit).newestRows() where row.isPut {
            let fillsGap = gap(at: row.revision) != nil
            let survivedCompaction = row.main > completeAfter || donated.survivedCompaction.contains(row.revision)
            let mayHaveBeenDeleted = newRevisions.contains(row.revision) && !(fillsGap && survivedCompaction)
            let isSuperseded = row.revision < lastCompacted[row.key, default: .start]
            if mayHaveBeenDeleted || isSuperseded { warnings.add(.outdated, row.key) }
        }
    }
}

/// An index of the revision ranges that orphan leaves cover.
private struct LeafCoverage {
    private struct Span {
        /// The leaf's first revision.
        let start: KeyRevision
        /// The highest revision in this leaf or any that starts before it, so that a query takes one binary search.
        let maxEnd: KeyRevision
    }

    /// One span per leaf, sorted by `start`.
    private var spans: [Span] = []

    init(_ leaves: [[Row]]) {
        var maxEnd = KeyRevision.start
        for leaf in leaves.sorted(by: { $0[0].revision < $1[0].revision }) {
            maxEnd = max(maxEnd, leaf[leaf.count - 1].revision)
            spans.append(Span(start: leaf[0].revision, maxEnd: maxEnd))
        }
    }

    /// Whether a single leaf covers the whole gap.
    func covers(_ gap: Gap) -> Bool {
        let candidateCount = spans.partitionPoint { $0.start <= gap.lowerBound }
        guard candidateCount > 0 else { return false }
        let end = spans[candidateCount - 1].maxEnd
        guard end >= gap.lowerBound else { return false }
        return end >= gap.upperBound || gap.upperBound.follows(end)
    }
}

extension Row {
    /// Whether two equally long rows differ, but only where this one has zeros.
    fileprivate func looksZeroed(comparedTo other: Row) -> Bool {
        bytes != other.bytes && (0..<bytes.count).allSatisfy { bytes[$0] == 0 || bytes[$0] == other.bytes[$0] }
    }
}

// MARK: - Leases, auth data and alarms

extension Salvage {
    /// Fills in corrupt lease, auth and alarm buckets from a donor, and warns if the result may be out of date.
    func repairBuckets(for image: inout StoreImage, from donors: [StoreImage]) {
        let lastIndex = image.position.index
        let candidates = donors.filter { $0.position.index <= lastIndex }.sorted {
            $0.position.index > $1.position.index
        }

        // The lease audit will apply the grants and revocations since the donor, as long as the log has all of them.
        if image.corruptBuckets.contains(.lease) {
            let donorIndex = image.fillBuckets([.lease], from: candidates)
            let canCatchUp = donorIndex.map { log.isIntact(from: $0.next, to: lastIndex) } ?? false
            if !canCatchUp { image.warnings.hasLostLeases = true }
        }

        // Nothing brings auth data and alarms up to date, so the log has to show that they haven't changed since.
        let authAndAlarms = StoreImage.authBuckets + [.alarm]
        if !image.corruptBuckets.isDisjoint(with: authAndAlarms) {
            let donorIndex = image.fillBuckets(authAndAlarms, from: candidates)
            let isCurrent = donorIndex.map { areAuthAndAlarmsUnchanged(from: $0.next, to: lastIndex) } ?? false
            if !isCurrent { image.warnings.hasLostUsers = true }
        }
    }

    private func areAuthAndAlarmsUnchanged(from first: LogIndex, to last: LogIndex) -> Bool {
        log.isIntact(from: first, to: last) && !logSummary.authOrAlarmChanges.contains { $0 >= first && $0 <= last }
    }
}

extension StoreImage {
    /// Adds what's missing from the corrupt buckets in `group`, using the first donor in which the whole group is
    /// intact. Returns that donor's log index, or nil if there's no such donor.
    fileprivate mutating func fillBuckets(_ group: [BackendBucket], from donors: [StoreImage]) -> LogIndex? {
        guard let donor = donors.first(where: { $0.corruptBuckets.isDisjoint(with: group) }) else { return nil }
        for bucket in group where corruptBuckets.contains(bucket) {
            self[bucket].merge(donor[bucket]) { existing, _ in existing }
        }
        return donor.position.index
    }
}
