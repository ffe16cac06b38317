// SourceConsistency.swift: refuses to salvage from sources that belong to different cluster histories.
//
// Combining one cluster's backup with another's write-ahead log (WAL) would produce a store that never existed. IDs
// aren't enough to prevent that: two clusters started with the same flags get the same IDs, and a backup has no cluster
// ID at all. So we compare the contents, allowing for the fact that they may be corrupt:
//
//     Two databases          Their rows (stored changes to keys) should match revision by revision. Corruption changes
//                            a row here and there, but once two histories diverge, they differ all the way to the end.
//     A database and a WAL   The database should contain what the entries up to its log position wrote.
//     Two WALs               Their committed entries must match. SalvagedLog.swift checks this while merging them.
//
// The thresholds below are judgment calls. Lowering them would refuse more sources that are merely corrupt, and raising
// them would let more unrelated sources through.
//
// READ NEXT  SalvageFindings.swift

internal import Apply
internal import Backend
internal import Bytes
internal import EtcdAPI
internal import Identifiers
internal import MVCC
internal import Protobuf
internal import RaftMessages
internal import WriteAheadLog

// MARK: - Comparing a database with the log

extension Salvage {
    /// The result of looking for the log's last puts in a backup.
    private enum BackupMatch: Equatable {
        case matched
        case inconclusive
        /// The backup lacks this entry's put, which can't have failed.
        case lacksPut(LogIndex)
    }

    /// How many writes `compareWithLastPuts` looks back over. Its cost is quadratic in this number.
    private static let maxWritesToCompare = 1000

    /// How strongly an entry's puts are expected to show up in a database, and the totals at which finding none of them
    /// is a conflict. That takes one plain put for a verified backup, and two for any other database.
    private enum PutEvidence {
        static let plainPut = 4
        /// A put with a condition or a lease, which may have failed.
        static let falliblePut = 1
        static let verifiedThreshold = 4
        static let unverifiedThreshold = 8
    }

    /// Throws if two sources conflict. Returns the names of the backups that we could neither match to the WAL that
    /// continues from them nor rule out.
    func checkSourcesShareHistory() throws(SalvageError) -> [String] {
        var unmatchedBackups: [String] = []
        let images = databases.compactMap(\.images.first)
        let logSources = log.memberLogs.filter { !$0.entries.isEmpty }.map(\.source)
        for (imageIndex, image) in images.enumerated() {
            for other in images[..<imageIndex] where other.source != image.source {
                try image.checkSameHistory(as: other)
            }

            // If the database came with its own WAL, that WAL has already been compared with the others.
            guard let logSource = logSources.first, !logSources.contains(image.source) else { continue }
            let match = image.isVerified ? compareWithLastPuts(image) : nil
            if let reason = conflictWithLog(image, match: match) {
                throw .differentHistories(image.source, logSource, because: reason)
            }
            guard match == .inconclusive else { continue }

            // `checkDatabases` will still catch a mismatch if we can replay up to the backup from an empty store, or if
            // the WAL came with a later database.
            let index = image.position.index
            let canReplayToBackup = log.startsFromEmptyStore && log.isIntact(from: 1, to: index)
            let hasLaterDatabase = images.contains { $0.source == logSource && $0.position.index > index }
            let logContinuesBackup = log.intactRange(at: index.next) != nil
            if logContinuesBackup, !canReplayToBackup, !hasLaterDatabase { unmatchedBackups.append(image.source) }
        }
        return unmatchedBackups
    }

    /// Throws if any database conflicts with the image that we built from checksummed data.
    func checkDatabases(against verified: StoreImage) throws(SalvageError) {
        for image in databases.compactMap(\.images.first) { try verified.checkSameHistory(as: image) }
    }

    /// Returns why the image can't belong with the log, or nil if it can. Only a verified backup has a `match`.
    private func conflictWithLog(_ image: StoreImage, match: BackupMatch?) -> String? {
        // Both must agree on the term of the image's last entry.
        let index = image.position.index
        let term = image.position.term
        let lastApplied = log.entries(from: index, to: index).first { $0.integrity == .intact }
        if let lastApplied, image.isVerified, term != .zero, lastApplied.term != term {
            return "entry \(index) has term \(term) in the database, and \(lastApplied.term) in the WAL"
        }

        // If the log doesn't reach the image, a compaction that we can't see may have deleted all the rows it wrote.
        let shouldContainPuts = lastApplied != nil || image.scheduledCompaction <= 0 || log.mayBeRestored
        if shouldContainPuts, lacksAllLoggedPuts(image) {
            let reason = "the database contains none of the puts that the WAL has before entry \(index)"
            guard log.mayBeRestored else { return reason }
            return reason
                + ". If this member was restored from that backup, restore it again, and use the result instead"
        }

        if case .lacksPut(let entry) = match { return "the backup lacks what entry \(entry) of the WAL wrote" }
        if isLogFromUnknownMember(image) {
            return "the WAL belongs to a member that the backup's cluster does not have"
        }
        return nil
    }

    /// Looks in the backup for each key's last logged put. A put that can't have failed must be there, and it's a match
    /// if most of the puts are.
    private func compareWithLastPuts(_ backup: StoreImage) -> BackupMatch {
        let index = backup.position.index
        let newestRowIndexes = backup.newestRowIndexes()

        // Permissions or an alarm can make any put fail. An etcd 3.4 database, which has no term, can also show an
        // alarm as cleared even though that only happened after its log position.
        let mayHideAlarm = backup.position.term == .zero && logSummary.authOrAlarmChanges.contains { $0 > index }
        var mayReject = backup.isAuthEnabled || !backup[.alarm].isEmpty || mayHideAlarm

        // Walk backward from the backup's position, as far as the first hole.
        var laterWrites: [KeySpan] = []
        var foundCount = 0
        var missingCount = 0
        for salvaged in log.entries(from: .zero, to: index).reversed() {
            guard laterWrites.count < Self.maxWritesToCompare else { break }
            guard log.isIntact(from: salvaged.index, to: index), let effects = EntryEffects(salvaged.entry) else {
                break
            }
            if effects.changesAuthOrAlarms { mayReject = true }

            for write in effects.writes.reversed() {
                defer { laterWrites.append(write.keys) }

                // Skip a put if we don't know its result, its lease is gone, or it may have been overwritten.
                guard let put = write.put, !put.keepsValueOrLease else { continue }
                guard put.lease == .none || backup.hasLease(put.lease) else { continue }
                guard !laterWrites.contains(where: { $0.contains(put.key.view) }) else { continue }

                let row = newestRowIndexes[put.key.view].map { backup.rows[$0] }
                if let row, row.isPut, row.keyValue.value == put.value.view {
                    foundCount += 1
                    continue
                }
                let isPlainPut = write.isInSuccessBranch && !effects.isConditional && effects.leases.isEmpty
                if isPlainPut, !mayReject { return .lacksPut(salvaged.index) }
                missingCount += 1
            }
        }
        return foundCount > missingCount ? .matched : .inconclusive
    }

    /// Whether the image has none of the log's puts, even though there are enough that it should have some.
    private func lacksAllLoggedPuts(_ image: StoreImage) -> Bool {
        // Puts before a compaction may have been deleted, and those before an auth or alarm change may have been
        // rejected.
        var evidence = 0
        for effects in log.effects(from: .zero, to: image.position.index) {
            if effects.kind == .compaction || effects.changesAuthOrAlarms { evidence = 0 }
            guard !effects.puts.isEmpty else { continue }
            let mayHaveFailed = effects.isConditional || !effects.leases.isEmpty
            evidence += mayHaveFailed ? PutEvidence.falliblePut : PutEvidence.plainPut
        }

        let threshold = image.isVerified ? PutEvidence.verifiedThreshold : PutEvidence.unverifiedThreshold
        guard evidence >= threshold, image.gaps.isEmpty else { return false }
        return !image.rows.contains { logSummary.entries(thatPut: $0) != nil }
    }

    /// Whether we can show that none of the members who wrote the WALs is in the backup or joined after it was taken.
    private func isLogFromUnknownMember(_ backup: StoreImage) -> Bool {
        let owners = log.memberLogs.compactMap { $0.owner?.nodeID }
        guard backup.isVerified, !backup[.members].isEmpty, !owners.isEmpty else { return false }
        guard !owners.contains(where: { backup.memberIDs.contains(ByteSlice(utf8: "\($0)")) }) else { return false }

        // Look for a later membership change about one of them. A hole or an unreadable change could hide it.
        let firstIndex = backup.position.index.next
        guard log.isIntact(from: firstIndex, to: log.highestCommitIndex) else { return false }
        for salvaged in log.entries(from: firstIndex, to: log.lastIndex) where salvaged.entry.type != .normal {
            guard let change = try? ConfChange(decoding: salvaged.entry.data) else { return false }
            if owners.contains(change.nodeID) { return false }
        }
        return true
    }
}

// MARK: - Comparing two databases

extension StoreImage {
    /// Scores for telling divergence from corruption. Corruption can change any number of rows, but it rarely changes
    /// their lengths, and the rows after it agree again.
    private enum Divergence {
        static let sameLengthScore = 1
        static let differentLengthScore = 2
        /// The histories have diverged if the score is still this high after the last row.
        static let scoreThreshold = 3
        /// They've also diverged if this many rows differ in length, wherever those are.
        static let lengthMismatchThreshold = 4
    }

    /// The IDs of the cluster's current and former members.
    fileprivate var memberIDs: Set<ByteSlice> { Set(self[.members].keys).union(self[.membersRemoved].keys) }

    fileprivate func checkSameHistory(as other: StoreImage) throws(SalvageError) {
        if let reason = conflict(with: other) { throw .differentHistories(source, other.source, because: reason) }
    }

    /// Returns why the two images can't be from the same history, or nil if they can.
    private func conflict(with other: StoreImage) -> String? {
        let members = memberIDs
        let otherMembers = other.memberIDs
        let hasDisjointMembers = !members.isEmpty && !otherMembers.isEmpty && members.isDisjoint(with: otherMembers)
        if hasDisjointMembers, isSeparateDatabase(from: other) { return "their clusters have no member in common" }
        if let revision = divergenceRevision(from: other) { return "revision \(revision) differs between them" }
        return other.orderConflict(with: self) ?? orderConflict(with: other)
    }

    /// Whether this image comes from a database in a different source than `other`, and not from the WAL alone.
    private func isSeparateDatabase(from other: StoreImage) -> Bool {
        source != other.source && source != StoreImage.empty.source
    }

    /// Returns the first revision at which the images differ, or nil if corruption can explain all the differences.
    private func divergenceRevision(from other: StoreImage) -> Int64? {
        var firstDifference: Int64?
        var lengthMismatches = 0

        // The score rises with each row that differs, and falls with each one that agrees.
        var score = 0
        for otherRow in other.rows where !otherRow.isSuspect {
            guard let row = row(at: otherRow.revision), !row.isSuspect else { continue }
            if row.isSame(as: otherRow) {
                score = max(0, score - 1)
                continue
            }
            if row.hasStaleSector(comparedTo: otherRow) || otherRow.hasStaleSector(comparedTo: row) { continue }
            if firstDifference == nil { firstDifference = otherRow.main }

            // If checksums cover both rows, one difference is enough.
            if row.isVerified, otherRow.isVerified { return firstDifference }
            if row.bytes.count == otherRow.bytes.count {
                score += Divergence.sameLengthScore
            } else {
                score += Divergence.differentLengthScore
                lengthMismatches += 1
            }
        }
        let hasDiverged = score >= Divergence.scoreThreshold || lengthMismatches >= Divergence.lengthMismatchThreshold
        return hasDiverged ? firstDifference : nil
    }

    /// Reports a conflict if this image is at least as far along in the log, yet has a lower revision. That's
    /// impossible within one history, but happens after a restore, which keeps the revision and starts a new log.
    private func orderConflict(with other: StoreImage) -> String? {
        guard isVerified, position.index >= other.position.index, revision < other.revision else { return nil }
        guard other.isVerified || (isSeparateDatabase(from: other) && other.gaps.isEmpty) else { return nil }
        return "entry \(position.index) led to revision \(revision) in one, and entry \(other.position.index) to "
            + "revision \(other.revision) in the other. Was one restored from the other?"
    }
}

extension Row {
    /// A stale sector's first few bytes may match by chance, so we accept a difference within this many.
    private static let sectorStartToleranceBytes = 4

    /// Whether this row starts to differ from the other at a disk sector boundary, which suggests a lost write.
    fileprivate func hasStaleSector(comparedTo other: Row) -> Bool {
        guard !isVerified, key == other.key, bytes.count == other.bytes.count else { return false }
        guard let offset = (0..<bytes.count).first(where: { bytes[$0] != other.bytes[$0] }) else { return false }
        return (Int(offsetInSector) + offset) % Frame.sectorBytes < Self.sectorStartToleranceBytes
    }
}
