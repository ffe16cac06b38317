// RowCorrection.swift: verifies a database's values against the Raft log, and corrects the corrupt ones.
//
// Log entries have checksums and database pages don't, so the log wins when they disagree (Salvage-S3). To find the
// entry that wrote a row (one stored change to a key), we use anchors: rows that LogAlignment.swift has already traced
// to their entries. Any other row must come from an entry between the anchors on either side of it.
//
// If one of those entries puts the row's value, the row is verified. If none does and the log has no hole there, the
// row is probably corrupt, and we try to recover its value from the log.
//
// READ NEXT  LogAudit.swift

internal import Bytes
internal import EtcdAPI
internal import Identifiers
internal import MVCC
internal import Protobuf
internal import RaftMessages
internal import WriteAheadLog

extension Salvage {
    /// Limits the search for corrections to the cost of this many passes over the log. Otherwise, many corrupt rows
    /// between distant anchors would take quadratic time. Rows beyond the limit are flagged instead of corrected.
    private static let maxCorrectionPasses = 20

    /// Marks the rows that the log confirms as verified, and corrects or flags the ones that it contradicts.
    func correctValues(of image: inout StoreImage, _ alignment: LogAlignment) {
        var newGaps: [Gap] = []
        var entryBudget = Self.maxCorrectionPasses * log.entries.count
        for (rowIndex, row) in image.rows.enumerated() where row.isPut && !row.isVerified {
            // Find the range of entries that could have written the row, and see whether its matches overlap that.
            let nextAnchor = alignment.anchor(atOrAfter: row.main)
            let firstEntry = alignment.anchor(atOrBefore: row.main)?.index
            let lastEntry = nextAnchor?.index ?? image.position.index
            let matches = alignment.matches[rowIndex]
            if let matches, matches.upperBound >= (firstEntry ?? .zero), matches.lowerBound <= lastEntry {
                image.rows[rowIndex].isVerified = true
                image.rows[rowIndex].isSuspect = false
                continue
            }

            // A missing match proves nothing if entries are missing too, or if a put reused the key's value or lease.
            guard let firstEntry, log.isIntact(from: firstEntry, to: lastEntry) else { continue }
            guard !logSummary.hasPartialPut(of: row.key) else { continue }

            entryBudget -= log.entries(from: firstEntry, to: lastEntry).count
            if entryBudget >= 0, let corrected = correction(of: row, from: firstEntry, to: lastEntry) {
                image.rows[rowIndex] = corrected
                continue
            }

            // We don't know what was really written at this revision, so it becomes a gap. Proving the row corrupt
            // takes a later anchor, since otherwise the row could be right and the image's log position wrong.
            image.rows[rowIndex].isSuspect = true
            image.rows[rowIndex].isRefuted = nextAnchor != nil && matches == nil
            newGaps.append(row.revision..<row.revision.successor)
        }
        image.add(gaps: newGaps)
    }

    /// Rebuilds a corrupt row from the entries `first` through `last`. Returns nil unless exactly one put fits.
    private func correction(of row: Row, from first: LogIndex, to last: LogIndex) -> Row? {
        // Corruption overwrites bytes in place, so the original value had the same length.
        let keyValue = row.keyValue
        let puts = log.effects(from: first, to: last).flatMap { effects in
            effects.puts.filter { $0.key.view == row.key && $0.value.count == keyValue.value.count }
        }
        guard let put = puts.first, puts.count == 1 else { return nil }
        return makeVerifiedRow(put, at: row.revision, created: keyValue.createRevision, version: keyValue.version)
    }

    /// Builds the row for a put from an intact log entry. Returns nil if the fields don't make a valid row.
    func makeVerifiedRow(_ put: PutRequest, at revision: KeyRevision, created: Revision, version: Int64) -> Row? {
        let bytes = KeyValue(
            key: put.key, createRevision: created, modRevision: revision.main, version: version, value: put.value,
            lease: put.lease
        ).encoded()

        // A row doesn't own its bytes, so we have to keep them alive.
        retainedStorage.append(bytes)
        var row = Row(StoredKey(revision), bytes.view)
        row?.isVerified = true
        return row
    }
}
