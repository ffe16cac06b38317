// Repair.swift: step 2, which makes the best of a database that has no checksums.
//
//     GapFilling.swift    rows from other images and from free pages fill its gaps
//     LogAlignment.swift    its rows are matched with the puts in the log, which confirms or corrects their values
//     this file          it goes back to before its gaps, and the state machine applies the log again from there
//     LogAudit.swift     the older entries, which cannot be applied again, say which keys are in doubt
//     LeaseAudit.swift   they also say which leases exist
//     UserAudit.swift    and whether its users and roles can be right
//
// GOING BACK is possible because the store keeps its history: without the rows after revision 70, it is the store of
// revision 70. We go back by at least one revision even if nothing seems to be missing, because a page that has lost
// its last write, or a wrong `consistent_index`, leaves no other trace. The result must repeat the rows that we have.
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
    /// Returns the image at the next hole in the log. `sure` is the result of step 1.
    func repair(_ original: StoreImage, after sure: StoreImage?, until limit: Int64?) throws -> StoreImage {
        environment.progress("comparing \(original.source) with the other sources", 0, 1)
        var image = original
        if let sure { image.rebase(sure) }
        let others = [sure].compactMap { $0 } + databases.flatMap(\.images)
        image.fillGaps(from: others, strays: databases.flatMap(\.orphanLeaves), until: limit)
        repairBuckets(for: &image, from: others)
        auditUsers(of: &image)
        var alignment = LogAlignment(image, logSummary)
        alignment.dropFalseAnchors(in: image, log, logSummary)
        correctValues(of: &image, alignment)
        image.findBrokenVersionChains()

        var contradicted: Anchor?
        if let anchor = rewindAnchor(in: image, alignment, until: limit) {
            let again = try replay(rewind(image, to: anchor, alignment), until: limit)
            let differs = image.rows.contains { row in
                anchor.revision...max(anchor.revision, again.revision) ~= row.main && !row.isSuspect
                    && again.row(at: row.revision)?.hasEffect(of: row) != true
            }
            let isPast = again.position.index >= image.position.index
            let isFurther = again.revision > image.revision || again.revision == limit
            if !differs, isFurther || (isPast && again.revision == image.revision) {
                return again.flaggingVersions(thatDifferIn: image, from: anchor.revision)
            }
            if differs || isPast { contradicted = anchor }
        }
        let isCut = limit.map { $0 < image.revision } ?? false
        var result = image.truncated(to: limit)
        audit(&result, alignment, isCut: isCut, checksEnd: true)
        if let contradicted {
            result.warnings.recordHole(nil, at: result.revision)
            result.warnings.losses.append(LostRevisions(after: contradicted.revision - 1))
        }
        return try replay(result, until: limit)
    }

    /// The last anchor before as many gaps as possible, from which the log can be applied again.
    private func rewindAnchor(in image: StoreImage, _ alignment: LogAlignment, until limit: Int64?) -> Anchor? {
        let end = min(image.position.index, log.lastIndex)
        // Users and roles have no history, so the way cannot lead through a change of them.
        let first = logSummary.authOrAlarmChanges.last { $0 <= end } ?? .zero
        let possible = alignment.anchors.filter {
            $0.revision > image.completeAfter && $0.revision <= limit ?? .max && $0.index > first
                && log.isIntact(from: $0.index, to: end)
        }
        guard let earliest = possible.first else { return nil }
        let gap = image.gaps.first { $0.lowerBound.main.rawValue >= earliest.revision }
        return possible.last { $0.revision <= gap?.lowerBound.main.rawValue ?? .max }
    }

    /// The image before the entry of the anchor.
    private func rewind(_ image: StoreImage, to anchor: Anchor, _ alignment: LogAlignment) -> StoreImage {
        var past = image.truncated(to: anchor.revision - 1)
        past.position.index = anchor.index.previous
        let unconfirmed = (image.gaps.isEmpty ? alignment.anchors.last ?? anchor : anchor).index
        rewindLeases(of: &past, from: image, unconfirmed: unconfirmed)
        audit(&past, alignment, isCut: false, checksEnd: false)
        return past
    }

    /// For a file without a usable root. All its leaves are strays, and any row may be missing.
    func imageFromOrphanLeaves(in database: SalvagedDatabase) -> StoreImage? {
        var image = StoreImage(source: database.source)
        image.add(rows: database.orphanLeaves.flatMap { $0 }.sorted { !$0.isSuspect && $1.isSuspect })
        guard !image.rows.isEmpty else { return nil }
        image.gaps = [.all]
        image.completeAfter = image.revision - 1
        image.corruptBuckets = Set(BackendBucket.allCases)
        image.position.index = log.lastIndex
        let last = LogAlignment(image, logSummary).anchors.last
        // Later entries are applied again, so their rows must go.
        if let last { image = image.truncated(to: last.revision) }
        image.completeAfter = image.revision
        image.position.index = last?.index ?? log.entries.first?.index.previous ?? .zero
        return image
    }

    /// Free pages can show that the store was further than any usable tree or log.
    func addLaterRows(to image: inout StoreImage) {
        let revision = image.revision
        var later = StoreImage(source: image.source, completeAfter: revision)
        for database in databases {
            let all = database.orphanLeaves + database.images.map(\.rows)
            later.add(rows: all.flatMap { $0.reversed().prefix { $0.main > revision } })
        }
        for row in later.rows { image.warnings.add(row.isSuspect ? .corrupt : .stray, row.key) }
        // A saved snapshot has free pages from after its revision, which a restored cluster does not continue.
        guard image.warnings.renumberedAfter == nil, !log.mayBeRestored else { return }
        let end = later.missingRevisions().first?.lowerBound ?? .end
        image.rows += later.rows.prefix { $0.revision < end }
    }
}

extension StoreImage {
    /// The replay derives a version from the key's previous row. If that row is borrowed, a deletion may be missing.
    fileprivate func flaggingVersions(thatDifferIn original: StoreImage, from first: Int64) -> StoreImage {
        var image = self
        for row in original.rows where row.main >= first && !row.isSuspect {
            if let own = rowIndex(of: row.revision), !rows[own].isSame(as: row) {
                image.warnings.add(.recounted, row.key)
            }
        }
        return image
    }
}

extension Row {
    fileprivate func hasEffect(of other: Row) -> Bool {
        stored == other.stored && key == other.key && keyValue.value == other.keyValue.value
            && keyValue.lease == other.keyValue.lease
    }
}
