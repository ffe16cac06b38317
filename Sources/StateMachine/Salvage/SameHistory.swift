// SameHistory.swift: refusing sources that do not belong together.
//
// The backup of one cluster and the log of another would give a store that has never existed. IDs do not prevent that:
// two clusters with the same flags have the same ones, and a backup contains no cluster ID at all. So we compare the
// content. Damage changes a row here and there, but once two histories have parted, their revisions differ to the end.
//
// READ NEXT  Salvaged.swift

internal import Backend
internal import Bytes
internal import Identifiers
internal import MVCC
internal import RaftMessages
internal import StateMachine
internal import WriteAheadLog

extension Salvage {
    /// The logs were compared with each other when they were merged.
    func checkSourcesBelongTogether() throws(SalvageError) {
        let images = databases.compactMap(\.images.first)
        for (place, image) in images.enumerated() {
            for other in images[..<place] where other.source != image.source { try image.checkSameHistory(as: other) }
            guard let other = log.members.first(where: { !$0.slots.isEmpty && $0.source != image.source }),
                !log.members.contains(where: { $0.source == image.source && !$0.slots.isEmpty }),
                let reason = contradictionByLog(of: image)
            else { continue }
            throw .differentHistories(image.source, other.source, because: reason)
        }
    }

    /// Compares the result of step 1 with all databases.
    func checkDatabases(against sure: StoreImage) throws(SalvageError) {
        for image in databases.compactMap(\.images.first) { try sure.checkSameHistory(as: image) }
    }

    private func contradictionByLog(of image: StoreImage) -> String? {
        let (index, term) = (image.position.index, image.position.term)
        let slot = log.slots(from: index, to: index).first { $0.trust == .intact }
        if let slot, image.isVerified, term != .zero, slot.term != term {
            return "entry \(index) has term \(term) in the database, and \(slot.term) in the log"
        }
        // After the end of the log, a compaction may have deleted all its rows.
        guard slot != nil || image.compacted <= 0 || log.mayBeRestored else { return nil }
        // The rows of these entries cannot be compacted yet. A put that may have failed counts less.
        var recent = 0
        for effects in log.effects(from: .zero, to: index) {
            if effects.kind == .compaction || effects.changesRules { recent = 0 }
            if !effects.puts.isEmpty { recent += effects.isConditional || !effects.leases.isEmpty ? 1 : 4 }
        }
        guard recent >= (image.isVerified ? 4 : 8), image.gaps.isEmpty,
            !image.rows.contains(where: { digest.entries(thatPut: $0) != nil })
        else { return nil }
        return "the database contains none of the puts that the log has before entry \(index)"
            + (log.mayBeRestored
                ? ". If this member was restored from that backup, restore it again, and use the result instead" : "")
    }
}

extension StoreImage {
    fileprivate func checkSameHistory(as other: StoreImage) throws(SalvageError) {
        guard let reason = contradiction(other) ?? other.isAheadAndBehind(self) ?? isAheadAndBehind(other) else {
            return
        }
        throw .differentHistories(source, other.source, because: reason)
    }

    private func contradiction(_ other: StoreImage) -> String? {
        let (own, theirs) = (memberIDs, other.memberIDs)
        if !own.isEmpty, !theirs.isEmpty, own.isDisjoint(with: theirs), source != other.source,
            source != StoreImage.empty.source
        {
            return "their clusters have no member in common"
        }
        var (first, evidence, isLastDifferent): (Int64?, Int, Bool) = (nil, 0, false)
        for row in other.rows where !row.isSuspect {
            guard let own = place(of: row.revision).map({ rows[$0] }), !own.isSuspect else { continue }
            isLastDifferent = !own.isSame(as: row)
            guard isLastDifferent else { continue }
            first = first ?? row.main
            evidence += own.isVerified && row.isVerified ? 8 : own.bytes.count == row.bytes.count ? 1 : 2
        }
        guard let first, evidence >= (isLastDifferent ? 3 : 8) else { return nil }
        return "revision \(first) differs in them"
    }

    /// A restore begins a new log, whose indexes cannot be compared with the old ones.
    private func isAheadAndBehind(_ other: StoreImage) -> String? {
        guard isVerified, position.index >= other.position.index, revision < other.revision,
            other.isVerified || (source != other.source && source != StoreImage.empty.source && other.gaps.isEmpty)
        else { return nil }
        return "entry \(position.index) has led to revision \(revision) in one, and entry \(other.position.index) to "
            + "revision \(other.revision) in the other. Was one restored from the other?"
    }

    private var memberIDs: Set<ByteSlice> { Set(self[.members].keys).union(self[.membersRemoved].keys) }
}
