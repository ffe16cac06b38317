// CorruptValues.swift: keeps values that are proven corrupt out of the salvaged database.
//
// A corrupt value can be worse than a missing one. If Kubernetes can't decode a single object, every request to list
// that kind of object fails, and kubectl can't even delete it. So as a last step, salvage replaces such a value with
// the key's newest intact version, or drops the key if there isn't one.
//
// Discarding data requires proof, either from the write-ahead log (WAL) or from the value's own format. A value that
// merely looks corrupt, say because it contains a run of zeros, is kept, since a client may have written it that way.
//
// READ NEXT  SourceConsistency.swift

internal import Bytes
internal import EtcdAPI
internal import Identifiers
internal import MVCC

extension Salvage {
    /// Reverts or removes each key whose current value is proven corrupt, and flags it. Returns the corrupt rows.
    func replaceCorruptValues(in image: inout StoreImage) -> [Row] {
        let corruptRows = image.newestRows().filter(isProvenCorrupt)
        guard !corruptRows.isEmpty else { return [] }
        let corruptByKey = Dictionary(uniqueKeysWithValues: corruptRows.map { ($0.key, $0) })
        let replacements = findReplacements(for: corruptByKey, in: image)

        // Remove each key's whole history, or its previous row would become current even if we rejected that row.
        image.rows.removeAll { corruptByKey[$0.key] != nil }
        image.add(rows: corruptRows.compactMap { replacements[$0.key] })
        for row in corruptRows { image.warnings.add(.refuted, row.key) }
        return corruptRows
    }

    /// Searches the image and every database, including free pages, for each corrupt key's newest intact version.
    private func findReplacements(for corruptByKey: [ByteView: Row], in image: StoreImage) -> [ByteView: Row] {
        var replacements: [ByteView: Row] = [:]
        let rowLists = [image.rows] + databases.flatMap { $0.images.map(\.rows) + $0.orphanLeaves }
        for candidate in rowLists.joined() {
            guard let corruptRow = corruptByKey[candidate.key] else { continue }

            // If the key was deleted and recreated, its older versions belong to a different object with the same name.
            guard candidate.keyValue.createRevision == corruptRow.keyValue.createRevision else { continue }
            let bestSoFar = replacements[candidate.key]?.revision ?? .start
            guard candidate.revision <= corruptRow.revision, candidate.revision > bestSoFar else { continue }

            // Only the image's copy of a row was checked against the WAL, so that's where `isRefuted` would be set.
            let checkedCopy = image.row(at: candidate.revision) ?? candidate
            if candidate.isSuspect || checkedCopy.isRefuted || isProvenCorrupt(candidate) { continue }
            replacements[candidate.key] = candidate
        }
        return replacements
    }

    private func isProvenCorrupt(_ row: Row) -> Bool {
        if row.isRefuted { return true }

        // A value that's in the WAL is what the client wrote, however malformed it looks. A backup's checksum gives no
        // such guarantee, because the member may have been corrupt before the backup was taken.
        let isInWAL = logSummary.entries(thatPut: row) != nil
        return !isInWAL && environment.isMalformed(row.keyValue.value, row.key)
    }
}
