// DataDirectory.swift: the files of a member.
//
//     <data dir>/member/wal/*.wal               the log: what the cluster has decided. It can be in another directory,
//                                               for example on a faster disk (`--wal-dir`)
//     <data dir>/member/snap/*.snap             small snapshots: the cluster's members; the log may begin at one
//     <data dir>/member/snap/db                 the database: the result of applying the log, up to some entry
//     <data dir>/member/snap/<index>.snap.db    a leader's database at that entry
//     <data dir>/member/snap/tmp*               an incomplete transfer; a start deletes it
//
// READ NEXT  StoredLog.swift

internal import Backend
internal import BoltFile
internal import Bytes
package import Disk
package import Identifiers
internal import WriteAheadLog

/// The files of one member.
package struct DataDirectory<Store: Disk> {
    let path: String
    private(set) var memberDirectory: String
    /// The directory of the log.
    let logDirectory: String
    let disk: Store
    private let reservation: Int
    let segmentBytes: Int

    /// `path` need not exist yet. The log is in `member/wal`, unless `logDirectory` is given. The database may grow up
    /// to `reservation` bytes while it is open.
    package init(
        _ path: String, logDirectory: String? = nil, on disk: Store, reserving reservation: Int,
        segmentBytes: Int = WriteAheadLog<Store>.segmentBytes
    ) {
        self.path = path
        memberDirectory = joinPath(path, "member")
        self.logDirectory = logDirectory ?? joinPath(path, "member/wal")
        self.disk = disk
        self.reservation = reservation
        self.segmentBytes = segmentBytes
    }

    /// For reading a copy of the folder `member`, which may have another name.
    package init(memberDirectory: String, on disk: Store) {
        self.init(
            parentPath(of: memberDirectory), logDirectory: joinPath(memberDirectory, "wal"), on: disk, reserving: 0)
        self.memberDirectory = memberDirectory
    }

    var snapshotDirectory: String { joinPath(memberDirectory, "snap") }
    private var databasePath: String { joinPath(snapshotDirectory, "db") }

    /// Whether a member has been started in this directory. An operator may have created an empty directory for the
    /// log.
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

    /// What to add to the error of a start without a log. Empty if there is no database either.
    package var hintAboutLog: String {
        guard (try? disk.status(of: databasePath)) != nil else { return "" }
        return ". But there is a database in \(snapshotDirectory), so perhaps only the log is missing. If it is not "
            + "in \(logDirectory), correct --wal-dir. If its disk is not mounted, mount it. Then start again"
    }

    /// Creates the database's directory and the parent of the log's, and makes them durable.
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
    /// Where to write a database while it is being received. Simultaneous transfers need different numbers.
    package func incomingDatabase(_ transfer: UInt64) -> String {
        joinPath(snapshotDirectory, "tmp" + paddedHex(transfer))
    }

    func receivedDatabase(_ index: LogIndex) -> String {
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
        try install(receivedDatabase(index))
        return try openUnusedDatabase()
    }

    func install(_ received: String) throws(StorageError) {
        try onDisk(disk.rename(received, to: databasePath))
        try onDisk(disk.syncDirectory(snapshotDirectory))
    }
}

// MARK: - Errors

/// Runs an operation of the disk, and reports its failure as a `StorageError`.
package func onDisk<Value>(_ operation: @autoclosure () throws(DiskError) -> Value) throws(StorageError) -> Value {
    do { return try operation() } catch { throw StorageError(error.description) }
}

/// Runs an operation of the log, and reports its failure as a `StorageError`.
func inLog<Value: ~Copyable>(
    _ operation: @autoclosure () throws(LogError) -> Value
) throws(StorageError) -> Value {
    do { return try operation() } catch { throw StorageError(error.reason, fault: error.fault, advice: error.advice) }
}

extension LogError {
    fileprivate var fault: StorageFault? {
        switch self {
        case .corrupt: .logCorrupt
        case .disordered, .noLog: .logMissing
        case .disk, .inUse, .stopped: nil
        }
    }
}
