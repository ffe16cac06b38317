// SourceConsistency.swift: refusing sources that do not belong together.
//
// The backup of one cluster and the log of another would give a store that has never existed. IDs do not prevent that:
// two clusters with the same flags have the same ones, and a backup contains no cluster ID at all. So we compare the
// content. Damage changes a row here and there, but once two histories have parted, their revisions differ to the end.
//
// A backup and a log have no revisions in common, but the backup must contain what the entries before it have put.
//
// READ NEXT  SalvageResult.swift

internal import Backend
internal import Bytes
internal import EtcdAPI
internal import Identifiers
internal import MVCC
internal import Protobuf
internal import RaftMessages
internal import StateMachine
internal import WriteAheadLog

extension Salvage {
    /// The logs were compared with each other when they were merged. Returns the backups that stay in doubt.
    func checkSourcesShareHistory() throws(SalvageError) -> [String] {
        var unmatched: [String] = []
        let images = databases.compactMap(\.images.first)
        for (imageIndex, image) in images.enumerated() {
            for other in images[..<imageIndex] where other.source != image.source {
                try image.checkSameHistory(as: other)
            }
            guard let other = log.memberLogs.first(where: { !$0.entries.isEmpty && $0.source != image.source }),
                !log.memberLogs.contains(where: { $0.source == image.source && !$0.entries.isEmpty })
            else { continue }
            let (reason, isMatched) = image.isVerified ? compareWithLastPuts(image) : (nil, true)
            if let reason = logConflict(of: image) ?? reason ?? membershipConflict(for: image) {
                throw .differentHistories(image.source, other.source, because: reason)
            }
            // `checkDatabases` compares a backup with a log that is whole, and with a member's later database.
            let index = image.position.index
            let isCompared =
                (log.startsFromEmptyStore && log.isIntact(from: 1, to: index))
                || images.contains { $0.source == other.source && $0.position.index > index }
            if !isMatched, !isCompared, log.intactRange(at: index.next) != nil { unmatched.append(image.source) }
        }
        return unmatched
    }

    /// Compares the result of step 1 with all databases.
    func checkDatabases(against sure: StoreImage) throws(SalvageError) {
        for image in databases.compactMap(\.images.first) { try sure.checkSameHistory(as: image) }
    }

    /// Looks at the last write of each key before a backup. A put that cannot have failed must be in it, and of the
    /// others most should be.
    private func compareWithLastPuts(_ backup: StoreImage) -> (contradiction: String?, isMatched: Bool) {
        let index = backup.position.index
        let newest = backup.newestRowIndexes()
        // A database of etcd 3.4 has no term, and can contain the end of an alarm from after its entry.
        var mayReject =
            backup.hasAuth || !backup[.alarm].isEmpty
            || (backup.position.term == .zero && logSummary.authOrAlarmChanges.contains { $0 > index })
        var (later, lead): ([KeySpan], Int) = ([], 0)
        for slot in log.entries(from: .zero, to: index).reversed() {
            guard later.count < 1000, log.isIntact(from: slot.index, to: index), let effects = EntryEffects(slot.entry)
            else { break }
            mayReject = mayReject || effects.changesAuthOrAlarms
            for write in effects.writes.reversed() {
                defer { later.append(write.keys) }
                guard let put = write.put, !put.keepsValueOrLease, put.lease == .none || backup.hasLease(put.lease),
                    !later.contains(where: { $0.contains(put.key.view) })
                else { continue }
                let row = newest[put.key.view].map { backup.rows[$0] }
                let isThere = row.map { $0.isPut && $0.keyValue.value == put.value.view } ?? false
                if !isThere, !mayReject, write.isInSuccessBranch, !effects.isConditional, effects.leases.isEmpty {
                    return ("the backup lacks what entry \(slot.index) of the WAL wrote", false)
                }
                lead += isThere ? 1 : -1
            }
        }
        return (nil, lead > 0)
    }

    /// The owner of a log is a member in the backup, or joins after it.
    private func membershipConflict(for backup: StoreImage) -> String? {
        let first = backup.position.index.next
        let owners = log.memberLogs.compactMap { $0.owner?.nodeID }
        guard backup.isVerified, !backup[.members].isEmpty, !owners.isEmpty,
            log.isIntact(from: first, to: log.highestCommitIndex),
            !owners.contains(where: { backup.memberIDs.contains(ByteSlice(utf8: "\($0)")) })
        else { return nil }
        for slot in log.entries(from: first, to: log.lastIndex) where slot.entry.type != .normal {
            if (try? ConfChange(decoding: slot.entry.data)).map({ owners.contains($0.nodeID) }) != false { return nil }
        }
        return "the WAL belongs to a member that the backup's cluster does not have"
    }

    private func logConflict(of image: StoreImage) -> String? {
        let index = image.position.index
        let term = image.position.term
        let slot = log.entries(from: index, to: index).first { $0.integrity == .intact }
        if let slot, image.isVerified, term != .zero, slot.term != term {
            return "entry \(index) has term \(term) in the database, and \(slot.term) in the WAL"
        }
        // After the end of the log, a compaction may have deleted all its rows.
        guard slot != nil || image.scheduledCompaction <= 0 || log.mayBeRestored else { return nil }
        // The rows of these entries cannot be compacted yet. A put that may have failed counts less.
        var recent = 0
        for effects in log.effects(from: .zero, to: index) {
            if effects.kind == .compaction || effects.changesAuthOrAlarms { recent = 0 }
            if !effects.puts.isEmpty { recent += effects.isConditional || !effects.leases.isEmpty ? 1 : 4 }
        }
        guard recent >= (image.isVerified ? 4 : 8), image.gaps.isEmpty,
            !image.rows.contains(where: { logSummary.entries(thatPut: $0) != nil })
        else { return nil }
        return "the database contains none of the puts that the WAL has before entry \(index)"
            + (log.mayBeRestored
                ? ". If this member was restored from that backup, restore it again, and use the result instead" : "")
    }
}

extension StoreImage {
    fileprivate func checkSameHistory(as other: StoreImage) throws(SalvageError) {
        guard let reason = contradiction(other) ?? other.orderConflict(self) ?? orderConflict(other) else {
            return
        }
        throw .differentHistories(source, other.source, because: reason)
    }

    private func contradiction(_ other: StoreImage) -> String? {
        let own = memberIDs
        let theirs = other.memberIDs
        if !own.isEmpty, !theirs.isEmpty, own.isDisjoint(with: theirs), source != other.source,
            source != StoreImage.empty.source
        {
            return "their clusters have no member in common"
        }
        return divergenceRevision(from: other).map { "revision \($0) differs between them" }
    }

    /// Nil if damage can explain the rows that differ. It can change any number of them, but rarely their lengths, and
    /// the rows after them agree again.
    private func divergenceRevision(from other: StoreImage) -> Int64? {
        var first: Int64?
        var otherLengths = 0
        // Rises with each row that differs, and falls with each one that agrees.
        var evidence = 0
        for row in other.rows where !row.isSuspect {
            guard let own = rowIndex(of: row.revision).map({ rows[$0] }), !own.isSuspect else { continue }
            if own.isSame(as: row) {
                evidence = max(0, evidence - 1)
                continue
            }
            if own.hasStaleSector(comparedTo: row) || row.hasStaleSector(comparedTo: own) { continue }
            first = first ?? row.main
            if own.isVerified, row.isVerified { return first }
            if own.bytes.count != row.bytes.count { otherLengths += 1 }
            evidence += own.bytes.count == row.bytes.count ? 1 : 2
        }
        return evidence >= 3 || otherLengths >= 4 ? first : nil
    }

    /// A restore begins a new log, whose indexes cannot be compared with the old ones.
    private func orderConflict(_ other: StoreImage) -> String? {
        guard isVerified, position.index >= other.position.index, revision < other.revision,
            other.isVerified || (source != other.source && source != StoreImage.empty.source && other.gaps.isEmpty)
        else { return nil }
        return "entry \(position.index) led to revision \(revision) in one, and entry \(other.position.index) to "
            + "revision \(other.revision) in the other. Was one restored from the other?"
    }

    fileprivate var memberIDs: Set<ByteSlice> { Set(self[.members].keys).union(self[.membersRemoved].keys) }
}

extension Row {
    /// Whether the difference begins with a sector of this row's file. The first bytes there may be equal by chance.
    fileprivate func hasStaleSector(comparedTo other: Row) -> Bool {
        guard !isVerified, key == other.key, bytes.count == other.bytes.count,
            let first = (0..<bytes.count).first(where: { bytes[$0] != other.bytes[$0] })
        else { return false }
        return (Int(offsetInSector) + first) % Frame.sectorBytes < 4
    }
}
