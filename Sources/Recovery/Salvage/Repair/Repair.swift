// Repair.swift: repairs an image of a database that has no checksums (step 2 in Salvage.swift).
//
// Such an image may have corrupt rows (stored changes to keys) and gaps (revisions whose rows are missing). We fix what
// we can from the other sources, and warn about the rest:
//
//     GapFilling.swift      Fills the gaps with rows from other images and from free pages.
//     UserAudit.swift       Checks the users and roles against the log.
//     LogAlignment.swift    Finds anchors: rows that we can trace to the log entry that wrote them.
//     RowCorrection.swift   Confirms or corrects the values between the anchors.
//     This file             Rewinds the image to an anchor before its gaps, and replays the log from there.
//     LogAudit.swift        Uses the entries that are too old to replay to find out which keys are uncertain.
//     LeaseAudit.swift      Uses those entries to find out which leases exist.
//
// Rewinding works because the store keeps its history: dropping the rows after revision 70 gives us the store as of
// revision 70. We try to rewind by at least one revision even if nothing seems to be missing, since a page that lost
// its last write, or a wrong `consistent_index`, leaves no other trace. The replay has to reproduce the rows that we
// had.
//
// READ NEXT  GapFilling.swift

internal import Backend
internal import Bytes
internal import EtcdAPI
internal import Identifiers
internal import MVCC
internal import RaftMessages
internal import WriteAheadLog

extension Salvage {
    /// Repairs an image and rolls it forward to the next hole in the log, or to revision `limit`. `verified` is the
    /// furthest image that checksummed data alone could produce, if any.
    func repair(_ original: StoreImage, verified: StoreImage?, until limit: Int64?) throws -> StoreImage {
        environment.progress("comparing \(original.source) with the other sources", 0, 1)
        var image = original
        mergeOtherSources(into: &image, verified: verified, until: limit)

        // Check the image against the log.
        auditUsers(of: &image)
        var alignment = LogAlignment(image, logSummary)
        alignment.dropFalseAnchors(in: image, log, logSummary)
        correctValues(of: &image, alignment)
        image.findBrokenVersionChains()

        // Rewind and replay. We accept the result if it agrees with the image and gets at least as far.
        var contradictedAnchor: Anchor?
        if let anchor = rewindAnchor(in: image, alignment, until: limit) {
            let replayed = try replay(rewind(image, to: anchor, alignment), until: limit)
            let agrees = replayed.reproducesRows(of: image, from: anchor.revision)
            let reachedLastEntry = replayed.position.index >= image.position.index
            let caughtUp = reachedLastEntry && replayed.revision == image.revision
            if agrees, caughtUp || replayed.revision > image.revision || replayed.revision == limit {
                return replayed.flaggingVersions(thatDifferIn: image, from: anchor.revision)
            }

            // A replay that merely stopped early proves nothing. It only contradicts the image if its rows differ, or
            // if it applied all of the image's entries and still ended at a lower revision.
            if !agrees || reachedLastEntry { contradictedAnchor = anchor }
        }

        // Otherwise keep the image's own rows, and turn its remaining gaps into warnings.
        let isTruncated = (limit ?? .max) < image.revision
        var result = image.truncated(to: limit)
        audit(&result, alignment, ending: isTruncated ? .truncated : .unconfirmed)
        if let contradictedAnchor {
            // We can't tell which of the two is right, so report every revision from the anchor on as possibly lost.
            result.warnings.recordHole(nil, at: result.revision)
            result.warnings.losses.append(LostRevisions(after: contradictedAnchor.revision - 1))
        }
        return try replay(result, until: limit)
    }

    private func mergeOtherSources(into image: inout StoreImage, verified: StoreImage?, until limit: Int64?) {
        var donors = databases.flatMap(\.images)
        if let verified {
            image.rebase(onto: verified)
            donors.insert(verified, at: 0)
        }
        image.fillGaps(from: donors, orphanLeaves: databases.flatMap(\.orphanLeaves), until: limit)
        repairBuckets(for: &image, from: donors)
    }

    // MARK: - Rewinding

    /// Chooses the anchor to replay from, or returns nil if there's no usable one.
    private func rewindAnchor(in image: StoreImage, _ alignment: LogAlignment, until limit: Int64?) -> Anchor? {
        // We can't rewind past a compaction, or past a change to auth data or alarms, which have no history. We also
        // need every entry from the anchor on.
        let lastIndex = min(image.position.index, log.lastIndex)
        let lastAuthOrAlarmChange = logSummary.authOrAlarmChanges.last { $0 <= lastIndex } ?? .zero
        let usableAnchors = alignment.anchors.filter { anchor in
            guard anchor.revision > image.completeAfter, anchor.revision <= (limit ?? .max) else { return false }
            return anchor.index > lastAuthOrAlarmChange && log.isIntact(from: anchor.index, to: lastIndex)
        }
        guard let earliest = usableAnchors.first else { return nil }

        // Go back just far enough to replay every gap that's within reach.
        let firstReachableGap = image.gaps.first { $0.lowerBound.main.rawValue >= earliest.revision }
        guard let firstReachableGap else { return usableAnchors.last }
        return usableAnchors.last { $0.revision <= firstReachableGap.lowerBound.main.rawValue }
    }

    /// Returns the image as it was just before the anchor's entry.
    private func rewind(_ image: StoreImage, to anchor: Anchor, _ alignment: LogAlignment) -> StoreImage {
        var past = image.truncated(to: anchor.revision - 1)
        past.position.index = anchor.index.previous

        // If the image has no gaps, its rows will confirm the replay as far as the last anchor.
        var firstUnconfirmed = anchor.index
        if image.gaps.isEmpty, let lastAnchor = alignment.anchors.last { firstUnconfirmed = lastAnchor.index }
        rewindLeases(of: &past, from: image, firstUnconfirmed: firstUnconfirmed)
        audit(&past, alignment, ending: .anchored)
        return past
    }

    // MARK: - Rows that no tree reaches

    /// Builds an image from the leaves of a database that has no usable root. Returns nil if they hold no rows.
    func imageFromOrphanLeaves(in database: SalvagedDatabase) -> StoreImage? {
        var image = StoreImage(source: database.source)
        image.add(rows: Array(database.orphanLeaves.joined()).withSuspectRowsLast())
        guard !image.rows.isEmpty else { return nil }

        // Without a tree, any row may be missing, and so are all the other buckets.
        image.gaps = [.all]
        image.completeAfter = image.revision - 1
        image.corruptBuckets = Set(BackendBucket.allCases)

        // We don't know the log position either, so search the whole log for the last anchor. The entries after it will
        // be replayed, so we drop their rows. Without an anchor, we assume that all the rows predate the log.
        image.position.index = log.lastIndex
        if let lastAnchor = LogAlignment(image, logSummary).anchors.last {
            image = image.truncated(to: lastAnchor.revision)
            image.position.index = lastAnchor.index
        } else {
            image.position.index = log.entries.first?.index.previous ?? .zero
        }
        image.completeAfter = image.revision
        return image
    }

    /// Flags any rows that are newer than the fully replayed image, and appends those that directly continue it. Free
    /// pages can hold such rows if the store got further than any surviving tree or log.
    func addLaterRows(to image: inout StoreImage) {
        let revision = image.revision
        var later = StoreImage(source: image.source, completeAfter: revision)
        for database in databases {
            let rowLists = database.orphanLeaves + database.images.map(\.rows)
            later.add(rows: rowLists.flatMap { rows in rows.reversed().prefix { $0.main > revision } })
        }
        for row in later.rows { image.warnings.add(row.isSuspect ? .corrupt : .stray, row.key) }

        // The rows only fit if our revision numbers match the cluster's. In a restored cluster they may not belong at
        // all, because a backup's free pages can hold changes that the old cluster made after the backup's revision.
        guard image.warnings.renumberedAfter == nil, !log.mayBeRestored else { return }
        let firstMissing = later.missingRevisions().first?.lowerBound ?? .end
        image.rows += later.rows.prefix { $0.revision < firstMissing }
    }
}

extension StoreImage {
    /// Whether this replayed image made the same changes as `original`, as far as it got. Ignores suspect rows.
    fileprivate func reproducesRows(of original: StoreImage, from firstRevision: Int64) -> Bool {
        let replayedRevisions = firstRevision...max(firstRevision, revision)
        for expected in original.rows where replayedRevisions.contains(expected.main) && !expected.isSuspect {
            guard let actual = row(at: expected.revision), actual.makesSameChange(as: expected) else { return false }
        }
        return true
    }

    /// Flags the keys whose replayed rows aren't identical to the originals. The replay derives a key's version from
    /// its previous row, and if that row came from another source, we may have missed a deletion after it.
    fileprivate func flaggingVersions(thatDifferIn original: StoreImage, from firstRevision: Int64) -> StoreImage {
        var image = self
        for expected in original.rows where expected.main >= firstRevision && !expected.isSuspect {
            if let actual = row(at: expected.revision), !actual.isSame(as: expected) {
                image.warnings.add(.recounted, expected.key)
            }
        }
        return image
    }
}

extension Row {
    /// Whether the rows are equal apart from their version and creation revision.
    fileprivate func makesSameChange(as other: Row) -> Bool {
        guard stored == other.stored, key == other.key else { return false }
        return keyValue.value == other.keyValue.value && keyValue.lease == other.keyValue.lease
    }
}
