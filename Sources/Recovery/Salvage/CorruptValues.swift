// CorruptValues.swift: keeping values that are proven wrong out of the result.
//
// One object that Kubernetes cannot decode makes every list of its kind fail, and kubectl cannot even delete it. An older
// version does less harm, and so does a missing key. But that takes a proof, from the log or from the value's own format.
// A value that only looks damaged stays, because a client may have written those zeros.
//
// READ NEXT  SourceConsistency.swift

internal import Bytes
internal import EtcdAPI
internal import Identifiers
internal import MVCC

extension Salvage {
    /// Gives each key with a wrong value its newest intact version, or removes it. Returns the wrong rows.
    func replaceCorruptValues(in image: inout StoreImage) -> [Row] {
        let wrong = image.newestRows().filter(isProvenWrong)
        guard !wrong.isEmpty else { return [] }
        let wrongByKey = Dictionary(uniqueKeysWithValues: wrong.map { ($0.key, $0) })
        var replacements: [ByteView: Row] = [:]
        let sources = [image.rows] + databases.flatMap { $0.images.map(\.rows) + $0.orphanLeaves }
        for row in sources.joined() {
            // A version from before a deletion belongs to another object with the same name.
            guard let bad = wrongByKey[row.key], row.keyValue.createRevision == bad.keyValue.createRevision,
                row.revision <= bad.revision, row.revision > replacements[row.key]?.revision ?? .start
            else { continue }
            // Only the image's own copy of a row was compared with the log.
            let own = image.row(at: row.revision) ?? row
            if row.isSuspect || own.isRefuted || isProvenWrong(row) { continue }
            replacements[row.key] = row
        }
        image.rows.removeAll { wrongByKey[$0.key] != nil }
        image.add(rows: wrong.compactMap { replacements[$0.key] })
        for row in wrong { image.warnings.add(.refuted, row.key) }
        return wrong
    }

    /// What the log has is what a client wrote, however it looks. A backup may have copied the damage of its member.
    private func isProvenWrong(_ row: Row) -> Bool {
        row.isRefuted
            || (logSummary.entries(thatPut: row) == nil && environment.isMalformed(row.keyValue.value, row.key))
    }
}
