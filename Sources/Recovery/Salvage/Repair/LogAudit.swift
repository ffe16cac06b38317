// LogAudit.swift: checks an image against log entries that it has applied but that we can't replay.
//
// Replaying an entry requires the store as it was at the time, which a compaction destroys. So some of an image's gaps
// (revisions whose rows may be missing) can't be rebuilt. The audit turns them into warnings that are as specific as
// possible, using anchors: rows that LogAlignment.swift has traced to their log entries.
//
// If the log has every entry between the anchors around a gap, those entries name all the keys that the gap can affect.
// KeyAudit.swift then works out which of those keys to flag, and which writes to take from the log. If entries are
// missing too, unknown keys may have changed, and we have to report the gap as lost revisions.
//
// READ NEXT  KeyAudit.swift

internal import Bytes
internal import EtcdAPI
internal import Identifiers
internal import MVCC
internal import RaftMessages
internal import WriteAheadLog

extension Salvage {
    /// How an image's last row relates to its log position.
    enum ImageEnding {
        /// The image was rewound to an anchor, so the two match.
        case anchored
        /// The position is what the database claims, and the rows may stop short of it or go beyond it.
        case unconfirmed
        /// Rows were dropped for point-in-time recovery, so the position is ahead of them.
        case truncated
    }

    /// Guessed rows get sub revisions from here on. No transaction is that large, so they can't collide with real rows.
    private static let firstGuessedSubRevision: Int64 = 1 << 29

    /// Replaces the image's gaps with warnings, and adds the writes that it has probably lost.
    func audit(_ image: inout StoreImage, _ alignment: LogAlignment, ending: ImageEnding) {
        var keyAudit = KeyAudit(image, alignment, logSummary)

        // In a truncated image, the last anchor is the last entry that we know to be included.
        let isTruncated = ending == .truncated
        let lastAnchor = alignment.anchor(atOrBefore: image.revision)
        let lastIncluded = isTruncated ? (lastAnchor?.index ?? .zero) : image.position.index

        // Find the entries that could have written each gap's rows.
        for gap in image.gaps {
            let anchorBefore = alignment.anchor(atOrBefore: gap.lowerBound.main.rawValue)
            let anchorAfter = alignment.anchor(atOrAfter: gap.upperBound.main.rawValue)
            let first = anchorBefore?.index ?? .zero
            let last = min(anchorAfter?.index ?? image.position.index, image.position.index)
            let isAudited = last <= lastIncluded
            if isAudited { keyAudit.gapWindows.append(KeyAudit.GapWindow(gap: gap, first: first, last: last)) }
            let areKeysKnown = isAudited && anchorBefore != nil && log.isIntact(from: first, to: last)
            image.recordWarnings(for: gap, areKeysKnown: areKeysKnown)
        }

        // Check whether the image has too few or too many rows after its last anchor.
        if ending == .unconfirmed {
            if let lastAnchor {
                let writeCount = log.effects(from: lastAnchor.index.next, to: lastIncluded).count(where: \.mayWrite)
                let revisionCount = image.revision - lastAnchor.revision
                if Int64(writeCount) > revisionCount { keyAudit.unexplainedAfter = lastAnchor.index }
            }
            checkForRowsPastPosition(in: &image, after: lastAnchor?.revision ?? 0)
        }

        keyAudit.run(log, through: min(lastIncluded, image.position.index))
        apply(keyAudit, to: &image)

        // A truncated image's leases belong to a later time than its keys, so we can't check them.
        if !isTruncated { auditLeases(of: &image, mayReject: keyAudit.mayReject) }
        image.flagCurrentRows(checkingLeases: !isTruncated)
        image.gaps = []
    }

    /// Looks for rows written by entries after the image's position. An old root can lead to a newer version of its
    /// last leaf, and the replay would then apply those entries a second time, shifting all later revisions.
    private func checkForRowsPastPosition(in image: inout StoreImage, after revision: Int64) {
        let startRevision = max(revision, image.completeAfter)
        let prematureRow = image.rows.first { row in
            guard row.main > startRevision, let entries = logSummary.entries(thatPut: row) else { return false }
            return entries.lowerBound > image.position.index
        }
        if let prematureRow { image.warnings.markRenumbered(after: prematureRow.main - 1) }
    }

    /// Flags the audit's uncertain keys, and replaces each guessed key's history with the guessed write.
    private func apply(_ keyAudit: KeyAudit, to image: inout StoreImage) {
        for key in keyAudit.uncertainKeys.sorted() { image.warnings.add(.guessed, key.view) }

        var newRows: [Row] = []
        var replacedKeys: Set<ByteView> = []
        for (key, guess) in keyAudit.guesses.sorted(by: { $0.key < $1.key }) {
            image.warnings.add(.guessed, key.view)
            let oldRow = keyAudit.newestRow(of: key)
            if let oldRow { replacedKeys.insert(oldRow.key) }
            guard let put = guess.put else { continue }

            // We don't know the put's real revision, so use the earliest possible one that's within the image.
            let earliest = max(Row.firstRevision, guess.minRevision, oldRow?.main ?? 0)
            let latest = max(Row.firstRevision, image.revision)
            let revision = KeyRevision(
                main: Revision(rawValue: min(earliest, latest)),
                sub: Self.firstGuessedSubRevision + Int64(newRows.count))

            var created = revision.main
            var version: Int64 = 1
            if let oldRow, oldRow.isPut {
                let previous = oldRow.keyValue
                created = previous.createRevision
                version = previous.version + 1
            }
            if let row = makeVerifiedRow(put, at: revision, created: created, version: version) { newRows.append(row) }
        }
        if !replacedKeys.isEmpty { image.rows.removeAll { replacedKeys.contains($0.key) } }
        image.add(rows: newRows)
    }
}

extension StoreImage {
    /// Records the consequences of a gap. `areKeysKnown` means that the log names every key that it may affect.
    fileprivate mutating func recordWarnings(for gap: Gap, areKeysKnown: Bool) {
        let first = gap.lowerBound.main.rawValue
        let last = gap.upperBound.main.rawValue
        let isOpenEnded = gap.upperBound == .end
        warnings.unknownRevisions.append(first...last)
        if isOpenEnded { warnings.markRenumbered(after: min(revision, first)) }
        guard !areKeysKnown else { return }
        warnings.losses.append(LostRevisions(after: max(1, first - 1), upTo: isOpenEnded ? nil : last))

        // The lost rows may have superseded any older ones. That can't be the case up to a finished compaction, though,
        // where each key has only one row.
        if last > finishedCompaction { warnings.outdatedUpTo = max(warnings.outdatedUpTo, min(last, revision)) }
    }

    /// Warns about keys whose newest row looks corrupt, comes from a stale page or refers to a missing lease.
    fileprivate mutating func flagCurrentRows(checkingLeases: Bool) {
        for row in newestRows() {
            if row.isSuspect { warnings.add(.corrupt, row.key) }
            if staleRows.contains(row.revision) { warnings.add(.outdated, row.key) }
            guard checkingLeases, row.isPut else { continue }
            let lease = row.keyValue.lease
            if lease != .none, !hasLease(lease) { warnings.hasLostLeases = true }
        }
    }
}
