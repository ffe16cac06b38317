// Starting.swift: starting a member from its files, checking everything before writing anything.
//
// If a member can't start, its files are evidence of what went wrong and may be the only copy of the data. A
// half-finished repair could make things worse, so startup has two phases. `DataDirectory.open` only reads, and returns
// a plan of what has to change. The caller runs its own checks and then carries out the plan with
// `MemberStorage.beginWriting`. If any check fails, the existing files are left as they were.
//
// The WAL tells us whether this is the member's first start. It's created under a temporary name and then renamed, so
// we never find half of one. That leaves three cases:
//
//     what we find                       what it means                          what startup does
//     no WAL                             this member has never sent a message   creates the WAL and its first entries
//     a WAL without a whole first write  the first start was interrupted        starts over, with the same IDs
//     any other WAL                      the member is restarting               reads the newest snapshot, then the WAL
//
// In the first two cases the database must be empty too. If it isn't, the WAL has been lost and we refuse to start.
//
// SHOWN BY RandomFaultTests, CorruptLogTests, and DirectoryTests with etcd

internal import Backend
internal import Bytes
package import Disk
package import Identifiers
internal import Protobuf
package import Raft
package import RaftMessages
package import WriteAheadLog

/// The initial contents of a new member's WAL: its member and cluster IDs, bootstrap entries and hard state.
package struct FirstEntries: Sendable {
    let owner: Metadata
    let entries: [Entry]
    let state: HardState

    package init(of member: MemberID, in cluster: ClusterID, _ entries: [Entry], _ state: HardState) {
        owner = Metadata(nodeID: member, clusterID: cluster)
        self.entries = entries
        self.state = state
    }
}

/// Something that startup did to clean up after a crash or corruption.
package enum Repair {
    /// The newest WAL segment was truncated at `offset`. `copy` is the path of a copy taken before the repair.
    case removedTornWrite(offset: Int, reason: String, copy: String)
    /// A corrupt snapshot file was renamed, so that startup ignores it but an operator can still inspect it.
    case setSnapshotAside(SnapshotFileError)
    /// The named file, left over from an interrupted transfer or defragmentation, was deleted.
    case deletedLeftover(String)
}

/// A member's open files, and what they will contain after `beginWriting`.
package struct MemberStorage<Store: Disk>: ~Copyable {
    private let directory: DataDirectory<Store>
    /// Nil if the WAL doesn't exist yet, or once `beginWriting` has handed it to the writer.
    private var log: WriteAheadLog<Store>?
    package let database: DatabaseFile<Store>
    /// The member and cluster IDs.
    package let owner: Metadata
    /// Whether the WAL is missing or has never been used, so the member's identity comes from its flags.
    package let isFirstStart: Bool
    /// The state that Raft starts from: what's in the WAL, plus any planned writes.
    package private(set) var persistentState = Raft.PersistentState()
    /// The snapshot that the Raft log starts from, or nil if it goes back to the first entry.
    package private(set) var snapshot: Snapshot?
    /// The index of a later snapshot that has lost its file and should be rebuilt (Cluster/RebuiltSnapshot.swift).
    package private(set) var lostSnapshot: LogIndex?

    private var corruptSnapshots: [SnapshotFileError] = []
    /// The path of `database`, if it came from a leader and has yet to replace the member's own.
    private var receivedDatabase: String?
    /// The records that `beginWriting` will append.
    private var writes = LogWrites()
    /// Whether they replace entries that are already in the WAL.
    private var rewritesEntries = false

    /// Plans a first start, which writes the first entries to a new or unused WAL.
    fileprivate init(
        _ first: FirstEntries, in directory: DataDirectory<Store>, _ log: consuming WriteAheadLog<Store>?,
        _ database: DatabaseFile<Store>
    ) {
        self.directory = directory
        self.log = log
        self.database = database
        owner = first.owner
        isFirstStart = true
        persistentState.hardState = first.state
        persistentState.entries = first.entries
        writes.batch.add(first.entries)
        writes.batch.add(first.state)
    }

    /// Plans to continue from what's in an existing WAL.
    fileprivate init(
        _ stored: StoredLog, in directory: DataDirectory<Store>, _ log: consuming WriteAheadLog<Store>?,
        _ database: DatabaseFile<Store>
    ) {
        self.directory = directory
        self.log = log
        self.database = database
        owner = stored.owner
        isFirstStart = stored.isFirstStart
        persistentState = stored.persistentState
        snapshot = stored.snapshot
        lostSnapshot = stored.lostSnapshot
        corruptSnapshots = stored.corrupt
        receivedDatabase = stored.receivedDatabase

        // Raft assumes that the term it starts in is durable. The entry that revealed the term won't do as a record of
        // it, because a later leader can overwrite that entry.
        if stored.hasLostTerm { writes.batch.add(persistentState.hardState) }
    }

    /// The path of the file that `snapshot` was read from, or should have been.
    package var snapshotPath: String {
        joinPath(directory.snapshotDirectory, SnapshotFiles.name(of: LogPosition(persistentState.snapshot)))
    }

    /// Plans to append a snapshot and entries to the WAL, as a restore or `--force-new-cluster` does. `persistentState`
    /// is the resulting Raft state.
    package mutating func append(
        _ later: Snapshot?, _ entries: [Entry], leadingTo persistentState: Raft.PersistentState
    ) {
        // Writing an entry again discards all later ones. If a crash kept only the start of such a write, the entries
        // in the rest of it would be lost, so it has to be atomic.
        if self.persistentState.entries.contains(where: { $0.index == entries.first?.index }) { rewritesEntries = true }

        if let later { writes.batch.add(later) }
        writes.batch.add(entries)
        writes.batch.add(persistentState.hardState)
        snapshot = later ?? snapshot
        self.persistentState = persistentState
    }

    /// Carries out the plan and returns the WAL's writer. When it returns, `persistentState` is durable. Call it once,
    /// after all checks have passed.
    package mutating func beginWriting(report: (Repair) -> Void = { _ in }) throws(StorageError) -> LogWriter<Store> {
        let disk = directory.disk
        let snapDirectory = directory.snapshotDirectory

        // Clean up first. Temporary files can be deleted, since we hold the database lock and so no other process is
        // using them. Corrupt snapshot files are evidence, so we only rename those.
        for name in try onDisk(Purge.leftovers(in: snapDirectory, on: disk)) { report(.deletedLeftover(name)) }
        for corruption in corruptSnapshots {
            try onDisk(SnapshotFiles.setAside(corruption.file, in: snapDirectory, on: disk))
            report(.setSnapshotAside(corruption))
        }

        // Create the WAL, or remove any torn write from the end of the existing one and fsync it. If the previous
        // process was killed before its last fsync, some of the records we read may exist only in the OS page cache.
        if self.log == nil { self.log = try directory.createLog(of: owner) }
        var log = self.log.take()!
        try inLog(
            log.prepareForAppending { report(.removedTornWrite(offset: $0.offset, reason: $0.row.meaning, copy: $1)) })

        // If that process stopped because an fsync failed, the same can be true of the database's last commit.
        try onDisk(database.rewriteMetaPage())

        // Finish installing a leader's snapshot if a crash interrupted that. This has to follow the fsync above, or a
        // power failure could keep the new database but lose the snapshot record, leaving the database ahead of the
        // WAL.
        if let receivedDatabase { try directory.install(receivedDatabase) }

        // Finally, write and fsync the planned records. Raft assumes that the state it starts from is already durable.
        var writer = LogWriter(log, in: directory)
        guard !writes.isEmpty else { return writer }
        try writer.write(&writes, atomically: rewritesEntries)
        _ = try writer.sync()
        return writer
    }
}

extension DataDirectory {
    /// Locks and reads the WAL without changing anything, and returns the startup plan. Throws if the database has
    /// data but the WAL is missing or empty, unless `acceptsAnyDatabase` is set, as it is for a restore or
    /// `--force-new-cluster`.
    ///
    /// `first` is only evaluated if this turns out to be a first start, since a server has to ask other members for it.
    package func open(
        _ database: DatabaseFile<Store>, beginningWith first: @autoclosure () throws(StorageError) -> FirstEntries?,
        acceptsAnyDatabase: Bool = false
    ) throws(StorageError) -> MemberStorage<Store> {
        // Choose the snapshot to read the WAL from. If there's no WAL at all, this is a first start.
        let applied = try database.backend().applied
        guard let start = try chooseStart(for: applied, acceptsAnyDatabase: acceptsAnyDatabase) else {
            guard let first = try first() else { preconditionFailure("\(path): a first start needs the first entries") }
            return MemberStorage(first, in: self, nil, database)
        }

        // Read the WAL from that snapshot on, and check that it belongs with the database (StoredLog.swift).
        let opened = try inLog(
            WriteAheadLog.open(logDirectory, on: disk, from: start.position, segmentBytes: segmentBytes))
        let stored = try check(opened.contents, from: start, against: applied, acceptsAnyDatabase: acceptsAnyDatabase)
        let log = opened.takeLog()

        // Usually this is a restart. A leader's database may still be waiting to be installed, and in that case we open
        // it where it is, so the caller's checks see the database that the member will really use.
        guard stored.isFirstStart else {
            guard let received = stored.receivedDatabase else { return MemberStorage(stored, in: self, log, database) }
            return MemberStorage(stored, in: self, log, try openUnusedDatabase(at: received))
        }

        // The first start was interrupted. It's safe to start over, because a member fsyncs a hard state before it
        // votes or acknowledges an entry.
        guard let first = try first() else { throw StorageError("\(path): this member has no data yet.") }
        try checkCanStartOver(stored, with: first, hasData: applied.index > .zero)

        // An initial member writes its bootstrap entries again. One that's joining has none, and waits for the leader.
        if first.entries.isEmpty { return MemberStorage(stored, in: self, log, database) }
        return MemberStorage(first, in: self, log, database)
    }

    fileprivate func createLog(of owner: Metadata) throws(StorageError) -> WriteAheadLog<Store> {
        try inLog(WriteAheadLog.create(logDirectory, on: disk, metadata: owner.encoded(), segmentBytes: segmentBytes))
    }

    /// Throws unless a first start that was interrupted is being repeated with the same member and cluster IDs. The
    /// WAL's header keeps the old ones, and the next restart would use those. `hasData` is about the database.
    package func checkCanStartOver(_ stored: StoredLog, with first: FirstEntries, hasData: Bool) throws(StorageError) {
        let found = stored.owner
        let wanted = first.owner
        guard found != wanted else { return }
        let advice =
            hasData
            ? "To continue with the database, move \(logDirectory) away."
            : "If the flags are right, remove \(logDirectory), which contains no data, and start again."
        throw StorageError(
            "\(path): member \(found.nodeID) of cluster \(found.clusterID) started using this directory and stopped "
                + "before it had saved anything. The flags now describe member \(wanted.nodeID) of cluster "
                + "\(wanted.clusterID).",
            advice: advice)
    }
}
