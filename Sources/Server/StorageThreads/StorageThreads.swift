// StorageThreads.swift: the two threads that wait for the disk, so that the member never does. START HERE.
//
// A sync usually takes between a tenth of a millisecond and ten milliseconds, and sometimes a second. The event loop
// that owns the member must not wait that long, so it passes writes to two threads and continues with the next request.
// The log and the database have a thread each, because neither has to wait for the other:
//
//     event loop                                        threads                   disk
//
//     LogWrites   ---- submit ----------------------->  LogThread    ---------->  wal/*.wal, snap/*.snap
//                 <--- logDurable --------------------
//
//     PageBatch,  ---- submit ----------------------->  PageThread   ---------->  snap/db
//     a leader's  <--- pagesDurable, databaseRestored -
//     database
//
//     reads       ---- without any call -------------------------------- mapping of snap/db
//
// What the threads do, and in which order, is defined in module MemberStorage. The simulator tests the same code.
//
// RULES    StorageThreads-H1  each thread does its work in the order in which it was submitted.
//          StorageThreads-H2  data are reported as durable only when all earlier work of the thread is durable too.
//          StorageThreads-H3  after an error, a thread writes and reports nothing more.
//          StorageThreads-H4  `submit` never waits for the disk: no thread holds a lock while it uses the disk.
// COST     a submit: a lock, a swap of two buffers, and about 5 us to wake a sleeping thread
// READ NEXT LogThread.swift
// SHOWN BY Tests/Modules/Server/StorageThreadsTests, which also kill processes while they write

package import Files
package import MemberStorage
package import RaftMessages

/// How long the steps of a group commit took, in nanoseconds.
package struct LogTimes: Sendable {
    /// Writing and syncing the files of snapshots. 0 if there were none.
    package internal(set) var snapshotFiles: UInt64 = 0
    package internal(set) var writing: UInt64 = 0
    package internal(set) var syncing: UInt64 = 0

    package init() {}
}

/// What a thread reports to the owner of the member.
package enum StorageReport: Sendable {
    /// One sync of the log is complete.
    case logDurable(DurableWrites, LogTimes)
    /// These files were deleted.
    case purged([String])
    /// A commit of the database is complete.
    case pagesDurable(transaction: UInt64, bytes: Int, nanoseconds: UInt64)
    /// A database that a leader has sent is durable, so the member may receive the leader's message. If there is a
    /// failure, the database cannot be used, and was not kept.
    case databaseReceived(nanoseconds: UInt64, failure: String?)
    /// The database was replaced by the one that belongs to this snapshot.
    case databaseRestored(DatabaseFile<FileSystem>, Snapshot)
    /// A file cannot be used. The thread reports only its first error and ends, and the member has to stop. Clients
    /// have only received replies for data that were reported as durable, so a restart finds all of them.
    case failed(String)
}

/// Receives the reports, on the thread that makes them. The server's function passes them to the event loop.
package typealias StorageReporter = @Sendable (StorageReport) -> Void
