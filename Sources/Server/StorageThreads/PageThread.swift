// PageThread.swift: the thread that writes the database file.
//
// A database commit takes two fsyncs, which is too long for the event loop to wait. So the event loop prepares the
// changed pages in memory, hands them to this thread, and carries on with the next transaction. The thread also
// replaces the whole database when the leader sends a snapshot.
//
// The pages aren't copied. A batch holds views (borrowed bytes) of the member's memory, which stay valid until the
// member is told that the batch is durable (BoltFile-B2).
//
// DatabaseFile.swift explains the steps of a commit.

package import BoltFile
package import Faults
package import Files
internal import Identifiers
package import MemberStorage
package import RaftMessages
internal import Synchronization

/// Writes a member's database file on a dedicated thread.
package final class PageThread: Sendable {
    package enum Work: Sendable {
        /// Write a batch of changed pages and make it durable.
        case commit(PageBatch)
        /// Validate and durably store the database at this path, which came with the leader's snapshot message. It must
        /// have been received in full.
        case keep(String, Message)
        /// Replace the database with the one that `keep` stored. The snapshot's WAL record must already be durable.
        case restore(Snapshot)
    }

    private let work: PageWork
    private let thread: WorkerThread

    package init(
        _ database: DatabaseFile<FileSystem>, in directory: DataDirectory<FileSystem>, faults: Faults? = nil,
        report: @escaping StorageReporter
    ) {
        let work = PageWork(database, faults, report)
        self.work = work
        thread = WorkerThread(named: "etcd-pages") { work.run(in: directory) }
    }

    /// Queues work for the thread. Returns without waiting for the disk.
    package func submit(_ next: Work) {
        work.waiting.withLock { $0.work.append(next) }
        work.semaphore.signal()
    }

    /// Blocks until the submitted work is done. Call it only once.
    package func stop() {
        work.waiting.withLock { $0.isStopping = true }
        work.semaphore.signal()
        thread.join()
    }
}

/// The thread's main loop, and the state it shares with the event loop.
private final class PageWork: Sendable {
    let waiting = Mutex((work: [PageThread.Work](), isStopping: false))
    let semaphore = BinarySemaphore()
    /// Holds the initial database until the thread takes it. If the thread's closure captured it instead, the file
    /// would stay open and keep using disk space after a leader's snapshot had replaced it.
    private let initialDatabase: Mutex<DatabaseFile<FileSystem>?>
    private let faults: Faults?
    private let report: StorageReporter

    init(_ database: DatabaseFile<FileSystem>, _ faults: Faults?, _ report: @escaping StorageReporter) {
        initialDatabase = Mutex(database)
        self.faults = faults
        self.report = report
    }

    func run(in directory: DataDirectory<FileSystem>) {
        guard var database = initialDatabase.withLock({ $0.take() }) else { return }
        do {
            while true {
                // Take the whole queue and release the lock, so `submit` never waits for the disk (StorageThreads-H4).
                let (work, isStopping) = waiting.withLock { waiting in
                    defer { waiting.work = [] }
                    return waiting
                }
                if work.isEmpty {
                    if isStopping { return }
                    semaphore.wait()
                }

                // Work runs in submission order (StorageThreads-H1), so commits to the old database finish before a
                // restore replaces it. An error ends the thread, because later work may build on the step that failed.
                for next in work { report(try execute(next, on: &database, in: directory)) }
            }
        } catch { report(.failed("\(error)")) }
    }

    /// Performs one piece of work, blocking until it's durable, and returns the report for the event loop.
    private func execute(
        _ work: PageThread.Work, on database: inout DatabaseFile<FileSystem>, in directory: DataDirectory<FileSystem>
    ) throws -> StorageReport {
        let start = SystemClock.monotonicNanoseconds
        try faults?.waitBeforeSync()
        switch work {
        case .commit(let batch):
            // Write and fsync the pages, then write and fsync the meta page that points to them. In that order, a crash
            // at any point leaves either the previous commit or this one intact.
            for step in CommitStep.allCases { try database.execute(step, of: batch) }
            return .pagesDurable(
                transaction: batch.transaction, bytes: batch.byteCount,
                nanoseconds: SystemClock.monotonicNanoseconds - start)
        case .keep(let path, let message):
            // Check the leader's database before accepting it. A bad one isn't fatal, since the follower's own data is
            // untouched, so we report the failure and keep the thread running.
            do { try directory.checkDatabase(path) } catch {
                return .databaseReceived(nanoseconds: SystemClock.monotonicNanoseconds - start, failure: "\(error)")
            }

            // Make it durable before Raft sees the snapshot. Once the snapshot is in the WAL, the follower needs this
            // file to recover from a crash.
            try directory.keepDatabase(path, of: message.snapshot?.metadata.index ?? .zero)
            return .databaseReceived(nanoseconds: SystemClock.monotonicNanoseconds - start, failure: nil)
        case .restore(let snapshot):
            // Rename the leader's database over the follower's own. All later commits go to the new file.
            database = try directory.restoreDatabase(of: snapshot.metadata.index)
            return .databaseRestored(database, snapshot)
        }
    }
}
