// LogThread.swift: the thread that writes and fsyncs the write-ahead log (WAL).
//
// An entry is only sure to survive a crash once it's been fsynced, so this thread reports each fsync to the member.
// That's when a follower acknowledges the entries to the leader, and when the leader counts its own copy toward the
// quorum. A new entry from the current leader can be committed once a majority has fsynced it:
//
//     one member       after this fsync
//     three members    after a second member's fsync too, because the first machine may never come back
//
// Only then does the client get its response. Replying earlier could acknowledge a write that's then lost in a crash.
//
// An fsync per write would be too slow, so we use group commit. Writes pile up while one fsync is in progress, and the
// next one covers them all. There's nothing to tune: a slower disk or more clients simply make the groups larger.
//
//     submit   1 2 3 4 5 6 7 8 9
//     fsync    |--1--|-2.3.4-|--5.6.7--|-8.9-|
//     report         1       4         7     9
//
// READ NEXT PageThread.swift

internal import Disk
package import Faults
package import Files
package import Identifiers
package import MemberStorage
internal import Synchronization

/// Writes a member's WAL on a dedicated thread.
package final class LogThread: Sendable {
    private let work: LogWork
    private let thread: WorkerThread

    package init(_ log: consuming LogWriter<FileSystem>, faults: Faults? = nil, report: @escaping StorageReporter) {
        let work = LogWork(log, faults, report)
        self.work = work
        thread = WorkerThread(named: "etcd-wal") { work.run() }
    }

    /// Hands `writes` to the thread and leaves it empty. Returns without waiting for the disk.
    package func submit(_ writes: inout LogWrites) {
        // The event loop fills one buffer while the thread writes another, so this is normally just a swap. We only
        // copy bytes if the thread hasn't picked up the previous writes yet, in which case these are appended to them.
        work.waiting.withLock { $0.writes.take(&writes) }
        work.semaphore.signal()
    }

    /// Asks the thread to delete WAL segments and snapshot files that are no longer needed (`LogWriter.purge`).
    package func purge(keepingLogs logs: Int, snapshots: Int, applied: LogIndex) {
        work.waiting.withLock { $0.purge = (logs, snapshots, applied) }
        work.semaphore.signal()
    }

    /// Blocks until the submitted work is done and the WAL is closed. Call it only once.
    package func stop() {
        work.waiting.withLock { $0.isStopping = true }
        work.semaphore.signal()
        thread.join()
    }
}

/// The thread's main loop, and the state it shares with the event loop.
private final class LogWork: Sendable {
    typealias PurgeRequest = (logs: Int, snapshots: Int, applied: LogIndex)

    /// Work that has been submitted but not yet picked up by the thread.
    struct Waiting: ~Copyable, Sendable {
        var writes = LogWrites()
        var purge: PurgeRequest?
        var isStopping = false
    }

    let waiting = Mutex(Waiting())
    let semaphore = BinarySemaphore()
    /// Holds the writer until the thread starts and takes ownership of it.
    private let log: Mutex<LogWriter<FileSystem>?>
    private let faults: Faults?
    private let report: StorageReporter

    init(_ log: consuming LogWriter<FileSystem>, _ faults: Faults?, _ report: @escaping StorageReporter) {
        self.log = Mutex(log)
        self.faults = faults
        self.report = report
    }

    func run() {
        guard var log = log.withLock({ $0.take() }) else { preconditionFailure("a log has only one thread") }
        var writes = LogWrites()

        // Any error ends the thread for good (StorageThreads-H3). Retrying isn't safe: after a failed fsync the kernel
        // may have dropped the data, and a second fsync could succeed without having written it.
        do {
            while true {
                // Take everything that was submitted while we were busy. This is the group that will share an fsync. We
                // release the lock before touching the disk, so `submit` never waits for I/O (StorageThreads-H4).
                let (purge, isStopping) = waiting.withLock { waiting in
                    writes.take(&waiting.writes)
                    defer { waiting.purge = nil }
                    return (waiting.purge, waiting.isStopping)
                }

                // With nothing left to do, it's safe to stop if we've been asked to. If we haven't, preallocate the
                // next WAL segment and sleep. We can't miss a wakeup, because the semaphore remembers a signal sent
                // before the wait.
                if writes.isEmpty, purge == nil {
                    if isStopping { return }
                    log.prepareNextSegment()
                    semaphore.wait()
                }

                // Write before purging, since clients may be waiting for the writes.
                if !writes.isEmpty { try write(&writes, to: &log) }
                if let purge { try deleteObsoleteFiles(purge, of: log) }
            }
        } catch { report(.failed("\(error)")) }
    }

    /// Deletes obsolete files and reports them.
    private func deleteObsoleteFiles(_ purge: PurgeRequest, of log: borrowing LogWriter<FileSystem>) throws(DiskError) {
        do {
            let removed = try log.purge(keepingLogs: purge.logs, snapshots: purge.snapshots, applied: purge.applied)
            if !removed.isEmpty { report(.purged(removed)) }
        } catch {
            // An old WAL segment may belong to another user. Newer ones then pile up behind it, but nothing is lost,
            // so like etcd, we only warn.
            guard error.kind == .notPermitted else { throw error }
            report(.purgeDenied("\(error)"))
        }
    }

    /// Performs one group commit: appends `writes` to the WAL and, if they need it, fsyncs and reports them.
    private func write(_ writes: inout LogWrites, to log: inout LogWriter<FileSystem>) throws {
        var times = GroupCommitDurations()
        var start = SystemClock.monotonicNanoseconds
        /// Returns the nanoseconds since the previous lap.
        func lap() -> UInt64 {
            let last = start
            start = SystemClock.monotonicNanoseconds
            return start - last
        }

        // Snapshot files must be durable before we append the WAL records that refer to them. Otherwise a crash could
        // leave a record without its file.
        if writes.hasSnapshots {
            try log.saveFiles(of: writes)
            times.snapshotFiles = lap()
        }

        // Append the records. We can skip the fsync if only the commit index changed, because a restarted member can
        // relearn that from the leader.
        try log.append(&writes)
        guard log.needsSync else { return }
        times.writing = lap()
        try faults?.waitBeforeSync()

        // Fsync, and only then report the writes, since the report lets the member acknowledge them.
        //
        // The reported fsync latency includes the append, because a small write already waits for the device
        // (Files/DirectWrites.swift). Otherwise a slow disk wouldn't show up in the metric that operators watch.
        let durable = try log.sync()
        times.syncing = times.writing + lap()
        report(.logDurable(durable, times))
    }
}
