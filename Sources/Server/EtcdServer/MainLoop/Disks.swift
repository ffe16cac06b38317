// Disks.swift: the server's files and the two threads that write them.
//
// An fsync can take milliseconds or much longer, and the event loop can't stop serving while it waits. So the log
// thread writes the WAL and the snapshot files, and the page thread writes the database. Each one posts a report to the
// loop's mailbox once its writes are durable:
//
//     effects of a turn --> logWrites --> LogThread  ==> wal/, snap/*.snap --+
//                       ---------------> PageThread ==> snap/db -------------+--> mailbox --> `handle` (Turn.swift)
//
// Only `stop` blocks on the disk. Everything else here queues its work and returns.
//
// READ NEXT  Timers.swift

internal import EventLoop
internal import Files
internal import Identifiers
internal import Member
internal import MemberStorage
internal import RaftMessages
internal import ServerSettings
internal import StorageThreads

/// The event loop's interface to the storage threads.
final class Disks {
    let directory: DataDirectory<FileSystem>
    /// Replaced when the member adopts a leader's snapshot.
    var database: DatabaseFile<FileSystem>
    /// Database files and in-memory states that a leader's snapshot made obsolete, waiting to be freed.
    var replacedFiles = BackgroundReleaser<MappedFile>()
    var replacedStates = BackgroundReleaser<RestoredState>()
    let pageThread: PageThread
    /// WAL records that haven't been handed to the log thread yet.
    var logWrites = LogWrites()

    private let logThread: LogThread
    /// Kept alive for the storage threads, which post their reports to it.
    private let reports: Mailbox<StorageReport>
    /// The callbacks of pending `keepDatabase` calls, oldest first. The page thread finishes them in the same order.
    private var keepCallbacks: [(_ failure: String?) -> Void] = []

    init(
        _ directory: DataDirectory<FileSystem>, _ database: DatabaseFile<FileSystem>, _ logThread: LogThread,
        _ pageThread: PageThread, reportingTo reports: Mailbox<StorageReport>
    ) {
        self.directory = directory
        self.database = database
        self.logThread = logThread
        self.pageThread = pageThread
        self.reports = reports
    }

    /// Hands the collected WAL records to the log thread. Call it at the end of a turn.
    ///
    /// A new commit index on its own waits for the next write or tick. A crash can lose it, and with it the news of a
    /// membership change, so Raft infers the part it can't do without from the entries (Raft/Safety.swift).
    func submitLogWrites() {
        if logWrites.isDue { logThread.submit(&logWrites) }
    }

    /// Purges WAL segments and snapshot files that a restart no longer needs, keeping at least `--max-wals` segments
    /// and `--max-snapshots` snapshots. `applied` is the applied index of the database on disk.
    func removeOldFiles(_ settings: Settings, applied: LogIndex) {
        logThread.purge(keepingLogs: Int(settings.maxLogs), snapshots: Int(settings.maxSnapshots), applied: applied)
    }

    /// Has the page thread validate, fsync and rename the database from a leader's snapshot, then calls `done`.
    func keepDatabase(at path: String, of message: Message, then done: @escaping (_ failure: String?) -> Void) {
        keepCallbacks.append(done)
        pageThread.submit(.keep(path, message))
    }

    /// Completes the oldest pending `keepDatabase`. Call it when the page thread reports the result.
    func databaseKept(failure: String?) {
        let done = keepCallbacks.removeFirst()
        done(failure)
    }

    /// Submits any remaining WAL records and blocks until both threads have finished their work.
    func stop() {
        if !logWrites.isEmpty { logThread.submit(&logWrites) }
        logThread.stop()
        pageThread.stop()
    }
}
