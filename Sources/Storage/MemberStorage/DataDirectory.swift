// DataDirectory.swift: the layout of a member's data directory.
//
//     <data dir>/member/wal/*.wal               the WAL: Raft's log entries and hard state. It can live elsewhere,
//                                               such as on a faster disk (`--wal-dir`)
//     <data dir>/member/snap/*.snap             small snapshots of the membership; the Raft log can start from one
//     <data dir>/member/snap/db                 the database: the result of applying the Raft log up to some entry
//     <data dir>/member/snap/<index>.snap.db    a leader's database as of that entry
//     <data dir>/member/snap/tmp*               an incomplete transfer, deleted at startup
//
// The last two appear when a follower is so far behind that the leader sends it a snapshot, which includes the whole
// database (section 7 of the Raft paper). `keepDatabase` explains how the follower switches to it safely.
//
// A file's name is stored in its directory, so fsyncing the file doesn't make the name durable. That's why we also
// fsync the directory after a rename.
//
// READ NEXT  StoredLog.swift

internal import Backend
internal import BoltFile
internal import Bytes
package import Disk
package import Identifiers
internal import WriteAheadLog

/// Locates and opens one member's files.
package struct DataDirectory<Store: Disk> {
    let path: String
    private(set) var memberDirectory: String
    /// The WAL directory.
    let logDirectory: String
    let disk: Store
    private let reservation: Int
    /// The size at which the WAL starts a new segment.
    let segmentBytes: Int

    /// `path` doesn't have to exist yet, and `logDirectory` defaults to `member/wal`. The database can grow to
    /// `reservation` bytes while it's open.
    package init(
        _ path: String, logDirectory: String? = nil, on disk: Store, reserving reservation: Int,
        segmentBytes: Int = SegmentSize.defaultBytes
    ) {
        self.path = path
        memberDirectory = joinPath(path, "member")
        self.logDirectory = logDirectory ?? joinPath(path, "member/wal")
        self.disk = disk
        self.reservation = reservation
        self.segmentBytes = segmentBytes
    }

    /// For reading a copy of the `member` directory, which may have a different name.
    package init(memberDirectory: String, on disk: Store) {
        self.init(
            parentPath(of: memberDirectory), logDirectory: joinPath(memberDirectory, "wal"), on: disk, reserving: 0)
        self.memberDirectory = memberDirectory
    }

    var snapshotDirectory: String { joinPath(memberDirectory, "snap") }
    private var databasePath: String { joinPath(snapshotDirectory, "db") }

    /// Whether there's a WAL, which means a member has been started here before. An empty WAL directory doesn't count,
    /// since an operator may have created it in advance.
    package func hasLog() throws(DiskError) -> Bool {
        guard try disk.status(of: logDirectory) != nil else { return false }
        return try !disk.list(logDirectory).isEmpty
    }

    /// Whether there is a database. If not, `openDatabase` creates one.
    package func hasDatabase() throws(DiskError) -> Bool { try hasContent(databasePath) }

    /// Whether a file exists and is not empty.
    func hasContent(_ file: String) throws(DiskError) -> Bool {
        guard let status = try disk.status(of: file) else { return false }
        return status.size > 0
    }

    /// A hint to append to the error when a first start fails. Empty unless there's a database but no WAL.
    package var missingWALHint: String {
        guard (try? hasLog()) == false, (try? disk.status(of: databasePath)) != nil else { return "" }
        return ". But there is a database in \(snapshotDirectory), so perhaps only the WAL is missing. If it is not in "
            + "\(logDirectory), correct --wal-dir. If its disk is not mounted, mount it. Then start again"
    }

    /// Creates the database directory and the WAL directory's parent, and makes them durable.
    package func prepare() throws(DiskError) {
        try disk.createDirectories(snapshotDirectory)

        // A directory that exists isn't necessarily durable: an earlier process may have created it and been killed
        // before the fsync. A power failure could then lose it along with everything inside. So we fsync each level,
        // unless there's already a WAL, which is only created after these fsyncs.
        guard try !hasLog() else { return }
        try disk.createDirectories(parentPath(of: logDirectory))
        try disk.syncDirectory(memberDirectory)
        try disk.syncDirectory(path)
        do throws(DiskError) { try disk.syncDirectory(parentPath(of: path)) } catch {
            // An operator may have created the data directory inside one that we aren't allowed to read.
            guard error.kind == .notPermitted else { throw error }
        }
    }

    /// Throws if this process can't create files, for example because a directory belongs to another user. Without this
    /// check the server would start, only to stop at its next snapshot or WAL segment. The caller must hold the
    /// database lock.
    package func checkIsWritable() throws(DiskError) {
        let directories = try hasLog() ? [snapshotDirectory, logDirectory] : [snapshotDirectory]
        for directory in directories {
            let path = joinPath(directory, "tmp.touch")
            _ = try disk.open(path, .replacing)
            try disk.remove(path)
        }
    }

    /// Opens and locks the database. That lock also serves as the lock for the whole data directory.
    package func openDatabase() throws(DiskError) -> Result<DatabaseFile<Store>, DatabaseInUse> {
        try DatabaseFile.open(databasePath, on: disk, reserving: reservation)
    }

    /// Opens and locks the database, and throws if another process has it open.
    package func openUnusedDatabase() throws(StorageError) -> DatabaseFile<Store> {
        try openUnusedDatabase(at: databasePath)
    }

    func openUnusedDatabase(at path: String) throws(StorageError) -> DatabaseFile<Store> {
        switch try onDisk(DatabaseFile.open(path, on: disk, reserving: reservation)) {
        case .success(let database): return database
        case .failure(let inUse): throw StorageError(inUse.description)
        }
    }
}

extension DataDirectory: Sendable where Store: Sendable {}

// MARK: - A leader's database

extension DataDirectory {
    /// The temporary path for a database that's still being received. Concurrent transfers need different numbers.
    package func incomingDatabase(_ transfer: UInt64) -> String {
        joinPath(snapshotDirectory, "tmp" + paddedHex(transfer))
    }

    /// The path where a fully received database waits until it replaces the member's own.
    func receivedDatabase(_ index: LogIndex) -> String {
        joinPath(snapshotDirectory, paddedHex(index.rawValue) + ".snap.db")
    }

    /// Throws if a received file isn't a complete database. Installing such a file would stop the member, and stop it
    /// again on every restart.
    package func checkDatabase(_ incoming: String) throws(StorageError) {
        _ = try inspectDatabase(incoming).backend()
    }

    /// Opens a database for reading, without locking it.
    package func inspectDatabase(_ path: String) throws(StorageError) -> DatabaseFile<Store> {
        let file = try onDisk(disk.open(path, .reading))
        let mapping = try onDisk(file.map(reserving: max(reservation, 2 * file.size())))
        return DatabaseFile(file: file, mapping: mapping)
    }

    /// Step 1 of installing a leader's snapshot at index N: makes the fully received database durable. Only then may
    /// the snapshot be passed to Raft.
    ///
    /// The follower has to replace both its Raft log and its database, which it can't do in one write. Instead, step 2
    /// acts as the commit point:
    ///
    ///     step                                          what startup does if we crash after it
    ///     1 fsync the received database and rename      uses the old log and the old database
    ///       it to N.snap.db
    ///     2 write and fsync N.snap, its WAL record      finds a log that starts at N and an older database, so it
    ///       and the commit index (LogWriter.swift)      continues with step 3
    ///     3 rename N.snap.db to db                      uses the new log and the new database
    ///
    /// If step 3 came before step 2, a crash could leave the database ahead of the WAL, and the member couldn't start.
    package func keepDatabase(_ incoming: String, of index: LogIndex) throws(DiskError) {
        // The fsync comes before the rename so that a file named N.snap.db is always complete.
        try disk.open(incoming, .writing).sync()
        try disk.rename(incoming, to: receivedDatabase(index))

        // The new name must be durable before step 2. If a crash undid the rename, the Raft log would start at N and
        // the follower would have no database to go with it.
        try disk.syncDirectory(snapshotDirectory)
    }

    /// Step 3: replaces the database with the received one and opens it. The snapshot's WAL record must be durable, and
    /// no database commit may be in progress.
    package func restoreDatabase(of index: LogIndex) throws(StorageError) -> DatabaseFile<Store> {
        try install(receivedDatabase(index))
        return try openUnusedDatabase()
    }

    /// Atomically renames a received database over the member's own, and makes the rename durable.
    func install(_ received: String) throws(StorageError) {
        try onDisk(disk.rename(received, to: databasePath))
        try onDisk(disk.syncDirectory(snapshotDirectory))
    }
}

// MARK: - Errors

/// Runs a disk operation, converting any error to a `StorageError`.
package func onDisk<Value>(_ operation: @autoclosure () throws(DiskError) -> Value) throws(StorageError) -> Value {
    do { return try operation() } catch { throw StorageError(error.description) }
}

/// Runs a WAL operation, converting any error to a `StorageError`.
func inLog<Value: ~Copyable>(
    _ operation: @autoclosure () throws(LogError) -> Value
) throws(StorageError) -> Value {
    do {
        return try operation()
    } catch {
        throw StorageError(error.reason, fault: error.fault, recoveryRow: error.recoveryRow, advice: error.advice)
    }
}

extension LogError {
    fileprivate var recoveryRow: RecoveryRow? {
        if case .corrupt(let row, _) = self { row } else { nil }
    }

    fileprivate var fault: StorageFault? {
        switch self {
        case .corrupt: .logCorrupt
        case .inconsistent, .noLog: .logMissing
        case .disk, .inUse, .stopped: nil
        }
    }
}
