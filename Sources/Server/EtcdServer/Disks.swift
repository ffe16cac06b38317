// Disks.swift: the server's files, and the two threads that write them.
//
//     effects of a turn --> logWrites --> LogThread  ==> wal/, snap/*.snap --+
//                       ---------------> PageThread ==> snap/db -------------+--> mailbox --> `take` (Turn.swift)
//
// No function here waits for a disk, except `stop`. The threads report through the mailbox what has become durable.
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

final class Disks {
    let directory: DataDirectory<FileSystem>
    /// Replaced when the member adopts a leader's snapshot.
    var database: DatabaseFile<FileSystem>
    var replacedFiles = Disposal<MappedFile>()
    var replacedStates = Disposal<RestoredState>()
    let pageThread: PageThread
    /// What the log thread has not received yet.
    var logWrites = LogWrites()

    private let logThread: LogThread
    /// Retained for the threads, which post their reports to it.
    private let reports: Mailbox<StorageReport>
    /// One closure for each database that another member has sent and the page thread is still storing, oldest first.
    private var awaitedDatabases: [(_ failure: String?) -> Void] = []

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

    /// Call this at the end of a turn. If `logWrites` contains only a new commit index, it waits for the next write or
    /// tick.
    func submitLogWrites() {
        if logWrites.isDue { logThread.submit(&logWrites) }
    }

    /// Deletes log files and snapshot files that a start does not need. The newest ones are kept, as many as
    /// `--max-wals` and `--max-snapshots` say. `applied` is the last entry that the database on disk contains.
    func removeOldFiles(_ settings: Settings, applied: LogIndex) {
        logThread.purge(keepingLogs: Int(settings.maxLogs), snapshots: Int(settings.maxSnapshots), applied: applied)
    }

    /// Syncs and renames the database that came with a leader's snapshot, and then calls `done`.
    func keepDatabase(at path: String, of message: Message, then done: @escaping (_ failure: String?) -> Void) {
        awaitedDatabases.append(done)
        pageThread.submit(.keep(path, message))
    }

    /// Call this when the page thread reports the result of the oldest `keepDatabase`.
    func databaseKept(failure: String?) {
        let done = awaitedDatabases.removeFirst()
        done(failure)
    }

    /// Waits until both threads have finished their work.
    func stop() {
        if !logWrites.isEmpty { logThread.submit(&logWrites) }
        logThread.stop()
        pageThread.stop()
    }
}
