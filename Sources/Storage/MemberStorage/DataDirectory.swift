// DataDirectory.swift: the files of a member, and how it starts from them.
//
//     <data dir>/member/wal/*.wal               the log: what the cluster has decided. It can be in another directory,
//                                               for example on a faster disk (`--wal-dir`)
//     <data dir>/member/snap/*.snap             small snapshots: the cluster's members; the log may begin at one
//     <data dir>/member/snap/db                 the database: the result of applying the log, up to some entry
//     <data dir>/member/snap/<index>.snap.db    a leader's database at that entry
//     <data dir>/member/snap/tmp*               an incomplete transfer; a start deletes it
//
// THE LOG SHOWS WHETHER THIS IS A FIRST START. It is created under another name and renamed when it is complete, so it
// either exists or it does not:
//
//     in the directory                   meaning                                what a start does
//     no log                             this member has never sent a message   creates the log and its first entries
//     a log without any entry or state   a crash interrupted the first start    writes the first entries again
//     a log                              a member that continues                reads the newest snapshot, then the log
//
// The second row is safe: the first entries are synced before the member sends its first message, and its flags lead to
// the same entries again. The member ID in the log's head is compared with the flags, so that other flags cannot turn
// the directory into that of another member.
//
// THE DATABASE LAGS BEHIND THE LOG after a crash, because neither waits for the other. The member applies the missing
// entries again. If the log begins at a leader's snapshot that the database does not contain yet, the crash interrupted
// the replacement of the database (`keepDatabase`). The start then completes it.
//
// COST     reading the whole log for the list of snapshots, then again from the newest snapshot on for the entries
// SHOWN BY RandomFaultTests, and DirectoryTests with etcd

internal import Backend
internal import BoltFile
internal import Bytes
package import Disk
package import Identifiers
internal import Protobuf
package import Raft
package import RaftMessages
package import WriteAheadLog

/// The files of one member.
package struct DataDirectory<Store: Disk> {
    private let path: String
    /// The directory of the log.
    let logDirectory: String
    let disk: Store
    private let reservation: Int
    private let segmentBytes: Int

    /// `path` need not exist yet. The log is in `member/wal`, unless `logDirectory` is given. The database may grow up
    /// to `reservation` bytes while it is open.
    package init(
        _ path: String, logDirectory: String? = nil, on disk: Store, reserving reservation: Int,
        segmentBytes: Int = WriteAheadLog<Store>.segmentBytes
    ) {
        self.path = path
        self.logDirectory = logDirectory ?? joinPath(path, "member/wal")
        self.disk = disk
        self.reservation = reservation
        self.segmentBytes = segmentBytes
    }

    private var memberDirectory: String { joinPath(path, "member") }
    var snapshotDirectory: String { joinPath(memberDirectory, "snap") }
    private var databasePath: String { joinPath(snapshotDirectory, "db") }

    /// Whether a member has been started in this directory. An operator may have created an empty directory for the
    /// log.
    package func hasLog() throws(DiskError) -> Bool {
        guard try disk.status(of: logDirectory) != nil else { return false }
        return try !disk.list(logDirectory).isEmpty
    }

    /// What to add to the error of a start without a log. Empty if there is no database either.
    package var hintAboutLog: String {
        guard ((try? disk.status(of: databasePath)) ?? nil) != nil else { return "" }
        return ". But there is a database in \(snapshotDirectory), so perhaps only the log is missing. If it is not "
            + "in \(logDirectory), correct --wal-dir. If its disk is not mounted, mount it. Then start again"
    }

    /// Creates the directories above the files.
    package func prepare() throws(DiskError) {
        try disk.createDirectories(snapshotDirectory)
        // An earlier process may have created these directories, and been killed before it synced them. If there is a
        // log, they were synced, because that happens before the log is created.
        guard try !hasLog() else { return }
        try disk.createDirectories(parentPath(of: logDirectory))
        try disk.syncDirectory(memberDirectory)
        try disk.syncDirectory(path)
        do throws(DiskError) { try disk.syncDirectory(parentPath(of: path)) } catch {
            // An operator may have created the directory in a place that this process cannot read.
            guard error.kind == .notPermitted else { throw error }
        }
    }

    /// Throws if this process cannot create files, for example because a directory belongs to another user. The server
    /// would start, but it would stop when it has to write a snapshot or the next file of the log. The database must be
    /// locked.
    package func checkIsWritable() throws(DiskError) {
        let folders = try hasLog() ? [snapshotDirectory, logDirectory] : [snapshotDirectory]
        for folder in folders {
            let path = joinPath(folder, "tmp.touch")
            _ = try disk.open(path, .replacing)
            try disk.remove(path)
        }
    }

    /// Opens the database, which also locks the directory.
    package func openDatabase() throws(DiskError) -> Result<DatabaseFile<Store>, DatabaseInUse> {
        try DatabaseFile.open(databasePath, on: disk, reserving: reservation)
    }

    /// The same, for a caller that does not wait for another process.
    package func openUnusedDatabase() throws(StorageError) -> DatabaseFile<Store> {
        switch try onDisk(openDatabase()) {
        case .success(let database): return database
        case .failure(let inUse): throw StorageError(inUse.description)
        }
    }
}

extension DataDirectory: Sendable where Store: Sendable {}

// MARK: - A leader's database

extension DataDirectory {
    /// Where to write a database while it is being received. Simultaneous transfers need different numbers.
    package func incomingDatabase(_ transfer: UInt64) -> String {
        joinPath(snapshotDirectory, "tmp" + paddedHex(transfer))
    }

    private func receivedDatabase(_ index: LogIndex) -> String {
        joinPath(snapshotDirectory, paddedHex(index.rawValue) + ".snap.db")
    }

    /// Throws if a received file is not a complete database. With such a file, this member would stop, also at each
    /// start.
    package func checkDatabase(_ incoming: String) throws(StorageError) {
        let file = try onDisk(disk.open(incoming, .reading))
        let mapping = try onDisk(file.map(reserving: max(reservation, 2 * file.size())))
        _ = try DatabaseFile<Store>(file: file, mapping: mapping).backend()
    }

    /// Step 1 of a leader's snapshot: keeps a completely received database. Afterwards Raft may receive the snapshot.
    ///
    ///     step                                          what a start after a crash does
    ///     1 sync the received database, rename it       starts from the old log and the old database
    ///       to N.snap.db
    ///     2 write N.snap and its record to the log      finds a log that begins at N and an older database: it
    ///       (LogWriter.swift)                           continues with step 3
    ///     3 rename N.snap.db to db                      starts from the new log and the new database
    ///
    /// If step 3 came before step 2, a crash could leave a database that is newer than the log, from which the member
    /// could not start.
    package func keepDatabase(_ incoming: String, of index: LogIndex) throws(DiskError) {
        try disk.open(incoming, .writing).sync()
        try disk.rename(incoming, to: receivedDatabase(index))
        try disk.syncDirectory(snapshotDirectory)
    }

    /// Step 3: replaces the database by the received one. The snapshot's record in the log must be durable, and no
    /// commit may be in progress.
    package func restoreDatabase(of index: LogIndex) throws(StorageError) -> DatabaseFile<Store> {
        try onDisk(disk.rename(receivedDatabase(index), to: databasePath))
        try onDisk(disk.syncDirectory(snapshotDirectory))
        return try openUnusedDatabase()
    }
}

// MARK: - A start

/// What the log of a new member begins with.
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

/// The open files of a member, and what they contain.
package struct MemberStorage<Store: Disk>: ~Copyable {
    let log: LogWriter<Store>
    package let database: DatabaseFile<Store>
    /// The identifiers of the member and its cluster.
    package let owner: Metadata
    /// The content of the log.
    package let memory: Raft.PersistentState
    /// The snapshot at which the log begins. Without one, the log contains every entry since the first.
    package let snapshot: Snapshot?
    /// The errors of damaged snapshot files. They were renamed, and an older snapshot was chosen.
    package let damaged: [SnapshotFileError]

    package consuming func takeLog() -> LogWriter<Store> { log }

    /// Appends a snapshot and entries to the log before the member starts. `memory` is the content of the log
    /// afterwards.
    package consuming func appending(
        _ later: Snapshot?, _ entries: [Entry], leadingTo memory: Raft.PersistentState
    ) throws(StorageError) -> MemberStorage {
        let (database, owner, snapshot, damaged) = (database, owner, later ?? snapshot, damaged)
        var log = takeLog()
        var writes = LogWrites()
        if let later { writes.batch.add(later) }
        writes.batch.add(entries)
        writes.batch.add(memory.hardState)
        try log.write(&writes)
        _ = try log.sync()
        return MemberStorage(
            log: log, database: database, owner: owner, memory: memory, snapshot: snapshot, damaged: damaged)
    }
}

extension DataDirectory {
    /// Opens and reads the log, deletes incomplete files, and completes what a crash has interrupted. `first` is needed
    /// only for a first start. A database without a log, or with an empty one, is an error, unless
    /// `acceptsAnyDatabase`.
    package func open(
        _ database: DatabaseFile<Store>, beginningWith first: FirstEntries?, acceptsAnyDatabase: Bool = false
    ) throws(StorageError) -> MemberStorage<Store> {
        _ = try onDisk(Purge.leftovers(in: snapshotDirectory, on: disk))
        guard try onDisk(hasLog()) else { return try create(first, database, acceptsAnyDatabase) }
        var damaged: [SnapshotFileError] = []
        let recorded = try inLog(LogReader.survey(logDirectory, on: disk))
        let snapshot = try inLog(
            SnapshotFiles.newest(among: recorded, in: snapshotDirectory, on: disk) { damaged.append($0) })
        let start = snapshot?.metadata ?? SnapshotMetadata()
        let opened = try inLog(
            WriteAheadLog.open(logDirectory, on: disk, from: LogPosition(start), segmentBytes: segmentBytes))
        // Make no copy of `opened.contents`: Swift 6.3's optimizer would free it in `takeLog`, although it is in use.
        let owner = try owner(of: opened.contents)
        if snapshot == nil, opened.contents.entries.isEmpty, opened.contents.state == nil {
            if !acceptsAnyDatabase { try checkIsEmpty(database, because: "the log contains no entries") }
            guard let first, first.owner.nodeID == owner.nodeID else {
                throw wrongMember(owner, first?.owner, isEmpty: !acceptsAnyDatabase)
            }
            return try write(first, to: opened.takeLog(), database)
        }
        if snapshot == nil { try checkHasRestoredKeys(database, opened.contents, recorded) }
        try checkIsNotOldLog(database, opened.contents)
        let memory = Self.memory(of: opened.contents, after: start)
        return MemberStorage(
            log: LogWriter(opened.takeLog(), in: self),
            database: try completeRestore(of: start.index, database), owner: owner,
            memory: memory, snapshot: snapshot, damaged: damaged)
    }

    private func create(
        _ first: FirstEntries?, _ database: DatabaseFile<Store>, _ acceptsAnyDatabase: Bool
    ) throws(StorageError) -> MemberStorage<Store> {
        if !acceptsAnyDatabase { try checkIsEmpty(database, because: "there is no log") }
        guard let first else { preconditionFailure("\(path): a first start needs the first entries") }
        let log = try inLog(
            WriteAheadLog.create(logDirectory, on: disk, metadata: first.owner.encoded(), segmentBytes: segmentBytes))
        return try write(first, to: log, database)
    }

    /// Throws if the database contains data, although the state of the log is that of a first start.
    private func checkIsEmpty(_ database: DatabaseFile<Store>, because problem: String) throws(StorageError) {
        let applied = try database.backend().applied.index
        guard applied != .zero else { return }
        throw StorageError(
            "\(path): the database contains everything up to entry \(applied), but \(problem). With a new log, this "
                + "member could vote twice in a term. If the log is not in \(logDirectory), start with --wal-dir. If it was "
                + "there, put it back, or remove the directory and restore it from a snapshot. To continue with this "
                + "database in a new cluster, start once with --force-new-cluster.")
    }

    /// Throws if the keys of a restored member are lost. They are only in its database: the log begins with the
    /// members, and then a snapshot. Without the file of that snapshot, the member would apply its log to an empty
    /// database.
    private func checkHasRestoredKeys(
        _ database: DatabaseFile<Store>, _ contents: LogContents, _ recorded: [LogPosition]
    ) throws(StorageError) {
        guard let restored = recorded.first(where: { $0.index > .zero }),
            try database.backend().applied.index < restored.index
        else { return }
        let earlier = contents.entries.prefix { $0.index <= restored.index }
        guard earlier.allSatisfy({ $0.type == .confChange }) else { return }
        throw StorageError(
            "\(path): this member was restored from a snapshot, but its database is missing, and the log does not contain "
                + "the keys of that snapshot. Put \(snapshotDirectory) back. If it is lost, remove this member and add it "
                + "again with an empty directory for the data and for the log, or restore the cluster from a snapshot.")
    }

    /// Throws if a restore has written its log to the usual place, and `--wal-dir` still names the log from before. The
    /// member would repeat the writes that the restore was meant to undo.
    private func checkIsNotOldLog(_ database: DatabaseFile<Store>, _ contents: LogContents) throws(StorageError) {
        let usual = joinPath(memberDirectory, "wal")
        // Only the first members are added in term 1, so no leader has written to such a database yet.
        guard usual != logDirectory, let applied = try? database.backend().applied, applied.term.rawValue == 1,
            let last = contents.entries.last, last.index > applied.index,
            (try? LogReader.read(usual, on: disk))?.entries.last?.index == applied.index
        else { return }
        throw StorageError(
            "\(path) was restored with a new log in \(usual), but --wal-dir names another one, with entries up to "
                + "\(last.index). If that log is from before the restore, it would undo the restore: rename \(logDirectory), "
                + "and move \(usual) to its place. If it is a copy of the new log, remove \(usual).")
    }

    private func write(
        _ first: FirstEntries, to log: consuming WriteAheadLog<Store>, _ database: DatabaseFile<Store>
    ) throws(StorageError) -> MemberStorage<Store> {
        var batch = LogBatch()
        batch.add(first.entries)
        batch.add(first.state)
        try inLog(log.append(batch))
        _ = try inLog(log.sync())
        var memory = Raft.PersistentState()
        memory.hardState = first.state
        memory.entries = first.entries
        return MemberStorage(
            log: LogWriter(log, in: self), database: database, owner: first.owner, memory: memory,
            snapshot: nil, damaged: [])
    }

    /// Replaces the database if the log begins at a leader's snapshot that the database does not contain.
    private func completeRestore(
        of snapshot: LogIndex, _ database: DatabaseFile<Store>
    ) throws(StorageError) -> DatabaseFile<Store> {
        guard try onDisk(disk.status(of: receivedDatabase(snapshot))) != nil,
            try database.backend().applied.index < snapshot
        else { return database }
        return try restoreDatabase(of: snapshot)
    }

    /// Returns the state from which Raft continues. The applied index is that of the snapshot, so Raft passes all
    /// entries after it to the member again, and the member skips those whose effects are already in the database.
    private static func memory(of contents: LogContents, after snapshot: SnapshotMetadata) -> Raft.PersistentState {
        var memory = Raft.PersistentState()
        memory.hardState = contents.state ?? HardState()
        // All entries in a snapshot are committed, whatever the last hard state says.
        memory.hardState.commit = max(memory.hardState.commit, snapshot.index)
        memory.snapshot = snapshot
        memory.entries = contents.entries
        memory.applied = snapshot.index
        memory.confState = snapshot.confState
        return memory
    }

    private func owner(of contents: LogContents) throws(StorageError) -> Metadata {
        var why = "it does not contain a member ID"
        do {
            let owner = try Metadata(decoding: contents.metadata)
            if owner.nodeID != .none { return owner }
        } catch { why = "\(error)" }
        throw StorageError(
            "\(logDirectory): the log does not say which member it belongs to: \(why). It is the log of another "
                + "program, or it is damaged: restore this member from a snapshot, or remove it and add it again with an "
                + "empty directory.")
    }

    private func wrongMember(_ found: Metadata, _ wanted: Metadata?, isEmpty: Bool) -> StorageError {
        StorageError(
            "\(path): member \(found.nodeID) began to use this directory and crashed before it wrote its first entry. The "
                + "flags now describe \(wanted.map { "member \($0.nodeID)" } ?? "no new member"). Use the same flags as at "
                + "that start\(isEmpty ? ", or remove the directory; it contains no data" : "").")
    }
}

// MARK: - Errors

/// Runs an operation of the disk, and reports its failure as a `StorageError`.
package func onDisk<Value>(_ operation: @autoclosure () throws(DiskError) -> Value) throws(StorageError) -> Value {
    do { return try operation() } catch { throw StorageError(error.description) }
}

/// The same for an operation of the log.
package func inLog<Value: ~Copyable>(
    _ operation: @autoclosure () throws(LogError) -> Value
) throws(StorageError) -> Value {
    do { return try operation() } catch { throw StorageError(error.description) }
}
