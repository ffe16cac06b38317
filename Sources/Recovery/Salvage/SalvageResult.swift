// SalvageResult.swift: the result: what to tell the operator, and the new database.
//
// The new database has only the newest row of each key. Its revision is raised and marked as compacted, as after
// `snapshot restore --bump-revision`, because clients may have seen changes that it lacks.
//
// OfflineData/SalvageCommand.swift gives it real files.
//
// READ NEXT  SnapshotRestore.swift: how this database, or an intact snapshot, becomes a member.

internal import Backend
internal import BoltFile
package import Bytes
internal import EtcdAPI
package import Identifiers
internal import MVCC
package import Membership
internal import Protobuf
internal import RaftMessages
internal import WriteAheadLog

package struct SalvageFindings {
    /// What is known about the writes after `revision`.
    package enum LogTail: Equatable {
        /// Nothing shows that there were any. (A log that has lost its last records looks the same.)
        case intact
        /// The log ends in an incomplete write, which a start would drop, too.
        case interrupted
        /// The log ends in other damage.
        case torn
        /// No log reaches as far as the database.
        case unknown
        case lost(ClosedRange<LogIndex>)
        /// The operator has asked for this revision.
        case chosen
    }

    package struct Key {
        package let name: ByteSlice
        /// Points into the mapped source files, which must outlive the findings. Every key may be in doubt, so copies
        /// could take as much memory as the whole database.
        package var value: ByteView?
        package var revision = Revision.zero

        package var exists: Bool { value != nil }
    }

    package var revision = Revision.zero
    package var end = LogTail.intact
    package var keyCount = 0
    package var losses: [LostRevisions] = []
    /// Each list is in the order of the keys.
    package var keyWarnings: [KeyWarning: [Key]] = [:]
    /// The keys whose values only a page without a checksum shows.
    package var unverified: [Key] = []
    package var corrected: [Key] = []
    /// The values that are proven wrong, in the order of their keys. The result does not have them.
    package var wrongValues: [Key] = []
    /// The keys that can still be read in an interrupted write.
    package var interruptedKeys: [ByteSlice] = []
    package var uncommitted: ClosedRange<LogIndex>?
    /// Later changes may have had other revisions in the cluster, and their keys other versions.
    package var renumberedAfter: Revision?
    package var hasLostLeases = false
    package var hasLostUsers = false
    /// Whether leases, users or roles come from pages without a checksum.
    package var hasUnverifiedLeasesOrAuth = false
    /// The keys whose lease no longer existed, and was granted again.
    package var withRestoredLease: [Key] = []
    /// Whether auth is off although it was on, because this setting or the administrator is lost.
    package var hasDisabledAuth = false
    /// The backups for which nothing shows that the log after them is that of their own cluster.
    package var unmatchedBackups: [String] = []
    /// What is wrong with the files.
    package var corruption: [String] = []
    /// The member to which the first log belongs, and all members of its cluster.
    package var member: ClusterPeer?
    package var members: [ClusterPeer] = []
    package var clusterID: ClusterID?

    /// Whether no loss and no doubt was found.
    package var isLossless: Bool {
        [.intact, .interrupted, .chosen].contains(end) && losses.isEmpty && keyWarnings.isEmpty && uncommitted == nil
            && renumberedAfter == nil && !hasLostLeases && !hasLostUsers && !hasDisabledAuth && unmatchedBackups.isEmpty
    }
}

extension SalvageFindings.Key {
    fileprivate init(_ row: Row) {
        let value = row.isPut ? row.keyValue.value : nil
        self.init(name: ByteSlice(copying: row.key), value: value, revision: row.revision.main)
    }
}

/// Valid as long as the sources.
package struct SalvageResult {
    package private(set) var findings = SalvageFindings()
    private var image: StoreImage
    /// All rows, including those with wrong values.
    private let history: [Row]
    private let existing: [Row]
    private let salvage: Salvage

    init(_ image: StoreImage, end: SalvageFindings.LogTail, unmatched: [String], by salvage: Salvage) {
        history = image.rows
        var image = image
        let wrong = salvage.replaceCorruptValues(in: &image)
        let rows = image.newestRows()
        (self.image, self.salvage, existing) = (image, salvage, rows.filter(\.isPut))
        salvage.restoreLeases(of: existing, in: &self.image)
        let hasLostSetting = image.warnings.hasLostUsers && salvage.logSummary.showsAuth(at: image.position.index)
        if image.hasAuth ? !image.user("root", has: "root") : hasLostSetting {
            self.image[.auth]["authEnabled"] = [0]
            findings.hasDisabledAuth = true
        }
        findings.revision = Revision(rawValue: image.revision)
        findings.end = end
        findings.keyCount = existing.count
        findings.losses = image.warnings.losses
        findings.uncommitted = image.warnings.uncommitted?.entries
        findings.hasLostLeases = image.warnings.hasLostLeases
        findings.hasLostUsers = image.warnings.hasLostUsers
        findings.hasUnverifiedLeasesOrAuth =
            !image.isVerified && [.lease, .authUsers, .authRoles].contains { !image[$0].isEmpty }
        findings.renumberedAfter = image.warnings.renumberedAfter.map(Revision.init(rawValue:))
        findings.wrongValues = wrong.map { SalvageFindings.Key($0) }.sorted { $0.name < $1.name }
        findings.unmatchedBackups = unmatched
        findings.corruption = salvage.log.memberLogs.flatMap(\.corruption) + salvage.databases.flatMap(\.corruption)
        let dropped = (salvage.log.interruptedEntries ?? []).filter { $0.index > image.position.index }
        let writes = dropped.flatMap { EntryEffects($0.entry)?.writes ?? [] }
        findings.interruptedKeys = Set(writes.map(\.keys.key)).sorted()
        listMembers()
        listKeys(rows)
    }

    private mutating func listMembers() {
        // The entry that adds a member does not have its name.
        let named = salvage.databases.flatMap(\.images).flatMap(\.peers).filter { !$0.name.isEmpty }
        for var peer in image.peers {
            if peer.name.isEmpty { peer.name = named.first { $0.id == peer.id }?.name ?? "" }
            findings.members.append(peer)
        }
        let owner = salvage.firstOwner
        let isAlone = findings.members.count == 1
        findings.member = findings.members.first { $0.id == owner?.nodeID || isAlone }
        findings.clusterID = owner?.clusterID
    }

    private mutating func listKeys(_ rows: [Row]) {
        let doubts = image.warnings
        var unlisted = doubts.keys
        let databases = salvage.databases.compactMap(\.images.first)
        for row in rows.sorted(by: { $0.key < $1.key }) {
            let key = SalvageFindings.Key(row)
            var doubt = unlisted.removeValue(forKey: key.name)
            if row.isPut, row.main <= doubts.outdatedUpTo { doubt = min(doubt ?? .outdated, .outdated) }
            if row.main > doubts.uncommitted?.after ?? .max { doubt = min(doubt ?? .uncommitted, .uncommitted) }
            if let doubt { findings.keyWarnings[doubt, default: []].append(key) }
            guard row.isPut else { continue }
            if !row.isVerified { findings.unverified.append(key) }
            if doubts.restoredLeases.contains(row.keyValue.lease) { findings.withRestoredLease.append(key) }
            // A renumbered row cannot be compared with the row that has its revision in a database.
            guard doubts.keys[key.name] == nil, row.main <= doubts.renumberedAfter ?? .max else { continue }
            let copies = databases.compactMap { $0.row(at: row.revision) }
            if copies.contains(where: { !$0.isSame(as: row) }) { findings.corrected.append(key) }
        }
        for (name, doubt) in unlisted {
            findings.keyWarnings[doubt, default: []].append(SalvageFindings.Key(name: name))
        }
        findings.keyWarnings = findings.keyWarnings.mapValues { $0.sorted { $0.name < $1.name } }
    }

    /// All changes that the sources show of a key and of the keys below it, oldest first. "shop/tea" is below "shop", but
    /// "shop-test" is not. All keys are below the empty one.
    package func changes(under key: ByteSlice) -> [SalvageFindings.Key] {
        let slash = UInt8(ascii: "/")
        let prefix = key.isEmpty || key.array.last == slash ? key : ByteSlice(key.array + [slash])
        return history.filter { $0.key == key.view || $0.key.starts(with: prefix.view) }.map { SalvageFindings.Key($0) }
    }

    /// Fills a new database, and returns its revision. With a `raise` of 0, a store without doubts keeps its history.
    package func write(to database: any DatabaseOutput, raise: Int64) throws -> Revision {
        let keepsHistory = raise == 0 && findings.isLossless
        let rows = keepsHistory ? image.rows : existing
        var backend = try image.fill(database, with: rows) {
            salvage.environment.progress("writing the new database", $0, rows.count)
        }
        if let version = image.version?.decided { try Membership.setVersionOfNewCluster(version, in: &backend) }
        var revision = findings.revision
        if keepsHistory {
            try backend.mark(StoreImage.scheduledCompactionKey, min(image.scheduledCompaction, image.revision))
            try backend.mark(StoreImage.finishedCompactionKey, min(image.finishedCompaction, image.revision))
        } else {
            let target = max(salvage.highestRevision, image.revision) + min(max(1, raise), Row.maxPlausibleNumber)
            revision = try Store.bumpRevision(by: target - (rows.last?.main ?? 0), in: &backend)
        }
        try database.commit(&backend)
        return revision
    }
}

// MARK: - Writing an image to a database

extension StoreImage {
    static let scheduledCompactionKey: ByteSlice = "scheduledCompactRev"
    static let finishedCompactionKey: ByteSlice = "finishedCompactRev"
    /// Alarms are not among them, because they are about members that the new cluster does not have.
    static let copiedBuckets = userBuckets + [.lease]

    fileprivate func fill(
        _ database: any DatabaseOutput, with rows: [Row], needsValue: (Row) -> Bool = { _ in true },
        progress: (Int) -> Void
    ) throws -> Backend {
        var backend = try database.backend(Backend.Limits())
        for (done, row) in rows.enumerated() {
            if done % 1024 == 0 { progress(done) }
            let short = needsValue(row) ? nil : row.withoutValue
            try withExtendedLifetime(short) { try backend.put(row.stored, short?.view ?? row.bytes) }
            if backend.isWorthCommitting { try database.commit(&backend) }
        }
        for bucket in Self.copiedBuckets { try backend.put(self[bucket], in: bucket) }
        return backend
    }

    /// A database from which a state machine continues as the cluster did. `rows` are the newest ones. It gets only the
    /// values that an entry reads, which keeps it small.
    func makeReplayBackend(_ rows: [Row], in database: any DatabaseOutput, for salvage: Salvage) throws -> Backend {
        var backend = try fill(database, with: rows, needsValue: { salvage.logSummary.readsValue(of: $0.key) }) {
            salvage.environment.progress("copying the keys", $0, rows.count)
        }
        try backend.put(self[.alarm], in: .alarm)
        if revision > max(1, rows.last?.main ?? 1) {
            try backend.put(StoredKey(KeyRevision(first: revision)), ByteView())
        }
        for mark in [Self.scheduledCompactionKey, Self.finishedCompactionKey] {
            try backend.mark(mark, min(scheduledCompaction, revision))
        }
        return backend
    }

    func hasLease(_ lease: LeaseID) -> Bool { self[.lease][Self.key(of: lease)] != nil }

    func ttl(of lease: LeaseID) -> Int64? {
        self[.lease][Self.key(of: lease)].flatMap { try? StoredLease(decoding: $0).ttl }
    }

    /// Removes the lease if `ttl` is nil. An existing lease keeps its own.
    mutating func setLease(_ lease: LeaseID, ttl: Int64?) {
        guard ttl == nil || !hasLease(lease) else { return }
        self[.lease][Self.key(of: lease)] = ttl.map { StoredLease(id: lease, ttl: min($0, 9_000_000_000)).encoded() }
    }

    private static func key(of lease: LeaseID) -> ByteSlice {
        ByteSlice((0..<8).reversed().map { UInt8(truncatingIfNeeded: lease.rawValue >> Int64(8 * $0)) })
    }
}

extension Salvage {
    /// The TTL of a lease whose grant no source has, in seconds.
    package static let defaultTTL: Int64 = 3600

    func ttl(of lease: LeaseID) -> Int64 {
        let stored = databases.lazy.flatMap(\.images).compactMap { $0.ttl(of: lease) }.first
        return stored ?? logSummary.leases[lease]?.events.compactMap(\.ttl).last ?? Self.defaultTTL
    }

    /// Grants the missing leases of these rows again. A key whose lease does not exist would never expire.
    func restoreLeases(of rows: [Row], in image: inout StoreImage) {
        for lease in Set(rows.lazy.map(\.keyValue.lease)) where lease != .none && !image.hasLease(lease) {
            image.setLease(lease, ttl: ttl(of: lease))
            image.warnings.restoredLeases.insert(lease)
        }
    }
}

extension Row {
    fileprivate var withoutValue: ByteSlice {
        let keyValue = keyValue
        return KeyValue(
            key: ByteSlice(copying: key), createRevision: keyValue.createRevision, modRevision: keyValue.modRevision,
            version: keyValue.version, lease: keyValue.lease
        ).encoded()
    }
}

extension Backend {
    /// Changed pages stay in memory until a commit.
    var isWorthCommitting: Bool { file.residentBytes > 48 << 20 }

    fileprivate mutating func put(_ stored: StoredKey, _ value: ByteView) throws(BoltError) {
        let key = stored.bytes
        try key.withView { (key) throws(BoltError) in try put(key, value, in: .key) }
    }

    fileprivate mutating func put(_ content: BucketContents, in bucket: BackendBucket) throws(BoltError) {
        for (key, value) in content.sorted(by: { $0.key < $1.key }) { try put(key.view, value.view, in: bucket) }
    }

    fileprivate mutating func mark(_ name: ByteSlice, _ revision: Int64) throws(BoltError) {
        guard revision >= 0 else { return }
        let value = StoredKey(KeyRevision(first: revision)).bytes
        try value.withView { (value) throws(BoltError) in try put(name.view, value, in: .meta) }
    }

    func content(of bucket: BackendBucket) throws(BoltError) -> BucketContents {
        var cursor = try tree(bucket).cursor()
        var content = BucketContents()
        try cursor.first()
        while cursor.isValid {
            content[ByteSlice(copying: cursor.key)] = ByteSlice(copying: cursor.value)
            try cursor.next()
        }
        return content
    }
}
