// SalvageResult.swift: turns the final salvaged image into findings for the operator and a new database.
//
// First we make the image safe to run: corrupt values are removed, missing leases are recreated, and auth is disabled
// if nobody could administer it. Then we collect the `SalvageFindings`. The result isn't saved until the caller
// (OfflineData/SalvageCommand.swift) calls `write`, so a dry run can stop at the findings.
//
// The new database normally holds only each key's current value. Clients may have seen changes that it lacks, so we
// bump its revision and mark the earlier ones as compacted, as `snapshot restore --bump-revision` does.
//
// READ NEXT  ImageWriting.swift

internal import Backend
internal import BoltFile
package import Bytes
internal import EtcdAPI
package import Identifiers
internal import MVCC
internal import Membership
internal import Protobuf
internal import RaftMessages
internal import WriteAheadLog

/// The recovered store. It points into the source files, so it's only valid as long as they are.
package struct SalvageResult {
    package private(set) var findings = SalvageFindings()
    private var image: StoreImage
    /// Every recovered row (stored change to a key), including those with corrupt values.
    private let history: [Row]
    /// The newest row of each key that hasn't been deleted.
    private let liveRows: [Row]
    private let salvage: Salvage

    init(_ recovered: StoreImage, tail: SalvageFindings.LogTail, unmatchedBackups: [String], by salvage: Salvage) {
        self.salvage = salvage
        history = recovered.rows
        image = recovered

        let corruptRows = salvage.replaceCorruptValues(in: &image)
        let newestRows = image.newestRows()
        liveRows = newestRows.filter(\.isPut)

        // Check this before restoring leases, since the ones that we add don't come from unverified pages.
        let hasLeasesOrAuth = [.lease, .authUsers, .authRoles].contains { !recovered[$0].isEmpty }
        findings.hasUnverifiedLeasesOrAuth = !recovered.isVerified && hasLeasesOrAuth
        salvage.restoreLeases(of: liveRows, in: &image)
        disableAuthIfLost()

        findings.revision = Revision(rawValue: image.revision)
        findings.logTail = tail
        findings.keyCount = liveRows.count
        findings.corruptValues = corruptRows.map { SalvageFindings.Key($0) }.sorted { $0.name < $1.name }
        findings.unmatchedBackups = unmatchedBackups
        listLosses()
        listMembers()
        listKeys(newestRows)
    }

    /// Disables auth if there's no root user left to manage it, or if the setting itself was lost, and reports that.
    private mutating func disableAuthIfLost() {
        let isLost: Bool
        if image.isAuthEnabled {
            isLost = !image.user("root", hasRole: "root")
        } else {
            isLost = image.warnings.hasLostUsers && salvage.logSummary.showsAuthEnabled(at: image.position.index)
        }
        guard isLost else { return }
        image[.auth]["authEnabled"] = [0]
        findings.hasDisabledAuth = true
    }

    // MARK: - Collecting the findings

    private mutating func listLosses() {
        findings.losses = image.warnings.losses
        findings.uncommitted = image.warnings.uncommitted?.entries
        findings.hasLostLeases = image.warnings.hasLostLeases
        findings.hasLostUsers = image.warnings.hasLostUsers
        findings.renumberedAfter = image.warnings.renumberedAfter.map(Revision.init(rawValue:))
        findings.corruption = salvage.log.memberLogs.flatMap(\.corruption) + salvage.databases.flatMap(\.corruption)

        // An entry in one member's torn write doesn't need reporting if another source got us past its index.
        let droppedEntries = (salvage.log.interruptedEntries ?? []).filter { $0.index > image.position.index }
        let droppedWrites = droppedEntries.flatMap { EntryEffects($0.entry)?.writes ?? [] }
        findings.interruptedKeys = Set(droppedWrites.map(\.keys.key)).sorted()
    }

    private mutating func listMembers() {
        // The log entry that adds a member doesn't include its name, so look for that in the databases.
        let namedPeers = salvage.databases.flatMap(\.images).flatMap(\.peers).filter { !$0.name.isEmpty }
        for var peer in image.peers {
            if peer.name.isEmpty { peer.name = namedPeers.first { $0.id == peer.id }?.name ?? "" }
            findings.members.append(peer)
        }

        let owner = salvage.firstOwner
        let isSingleMember = findings.members.count == 1
        findings.member = findings.members.first { $0.id == owner?.nodeID || isSingleMember }
        findings.clusterID = owner?.clusterID
    }

    /// Lists the keys that are flagged, unverified, corrected or attached to a restored lease.
    private mutating func listKeys(_ newestRows: [Row]) {
        let warnings = image.warnings
        var unlistedWarnings = warnings.keys
        let databaseImages = salvage.databases.compactMap(\.images.first)
        for row in newestRows.sorted(by: { $0.key < $1.key }) {
            let key = SalvageFindings.Key(row)
            let keyWarning = unlistedWarnings.removeValue(forKey: key.name)
            if let warning = mostSeriousWarning(for: row, keyWarning: keyWarning) {
                findings.keyWarnings[warning, default: []].append(key)
            }
            guard row.isPut else { continue }
            if !row.isVerified { findings.unverified.append(key) }
            if warnings.restoredLeases.contains(row.keyValue.lease) { findings.withRestoredLease.append(key) }

            // We corrected a key if a database has something else at its revision. That comparison is meaningless if
            // the key is flagged or the row may have been renumbered.
            guard keyWarning == nil, row.main <= (warnings.renumberedAfter ?? .max) else { continue }
            let copies = databaseImages.compactMap { $0.row(at: row.revision) }
            if copies.contains(where: { !$0.isSame(as: row) }) { findings.corrected.append(key) }
        }

        // The remaining warnings are about keys that have no row at all.
        for (name, warning) in unlistedWarnings {
            findings.keyWarnings[warning, default: []].append(SalvageFindings.Key(name: name))
        }
        findings.keyWarnings = findings.keyWarnings.mapValues { keys in keys.sorted { $0.name < $1.name } }
    }

    /// Combines a key's own warning, if any, with those that apply to a whole range of revisions.
    private func mostSeriousWarning(for row: Row, keyWarning: KeyWarning?) -> KeyWarning? {
        var warning = keyWarning
        if row.isPut, row.main <= image.warnings.outdatedUpTo { warning = min(warning ?? .outdated, .outdated) }
        if let uncommitted = image.warnings.uncommitted, row.main > uncommitted.revisionBefore {
            warning = min(warning ?? .uncommitted, .uncommitted)
        }
        return warning
    }

    // MARK: - Using the result

    /// Returns every recovered change to `key` and the keys under it, oldest first. For example, "shop/tea" is under
    /// "shop", but "shop-test" isn't. An empty key matches everything.
    package func changes(under key: ByteSlice) -> [SalvageFindings.Key] {
        let slash = UInt8(ascii: "/")
        let isPrefix = key.isEmpty || key.array.last == slash
        let prefix = isPrefix ? key : ByteSlice(key.array + [slash])
        return history.filter { $0.key == key.view || $0.key.starts(with: prefix.view) }.map { SalvageFindings.Key($0) }
    }

    /// Writes the store to a new database and returns its revision, which is `revisionBump` (at least 1) above the
    /// highest in any source. As an exception, a lossless result with a `revisionBump` of 0 keeps its revision and
    /// its history.
    package func write(to database: any DatabaseOutput, revisionBump: Int64) throws -> Revision {
        let keepsHistory = revisionBump == 0 && findings.isLossless
        let rows = keepsHistory ? image.rows : liveRows
        var backend = try image.fill(database, with: rows) { done in
            salvage.environment.progress("writing the new database", done, rows.count)
        }
        if let version = image.version?.decided { try Membership.setVersionOfNewCluster(version, in: &backend) }

        var revision = findings.revision
        if keepsHistory {
            try backend.putCompactionRevisions(
                scheduled: min(image.scheduledCompaction, image.revision),
                finished: min(image.finishedCompaction, image.revision))
        } else {
            // `bumpRevision` counts from the last row in the database, which can be older than the store's revision.
            let clampedBump = min(max(1, revisionBump), Row.maxPlausibleNumber)
            let targetRevision = max(salvage.highestRevision, image.revision) + clampedBump
            let lastWrittenRevision = rows.last?.main ?? 0
            revision = try Store.bumpRevision(by: targetRevision - lastWrittenRevision, in: &backend)
        }
        try database.commit(&backend)
        return revision
    }
}

extension SalvageFindings.Key {
    fileprivate init(_ row: Row) {
        let value = row.isPut ? row.keyValue.value : nil
        self.init(name: ByteSlice(copying: row.key), value: value, revision: row.revision.main)
    }
}
