// StorageThreads.swift: two threads that wait for disk writes so the member doesn't have to. START HERE.
//
// An fsync usually takes 0.1 to 10 ms, and occasionally a whole second. The event loop that runs the member can't block
// for that long, so it hands its writes to background threads and moves on to the next request. The write-ahead log
// (WAL) and the database each get their own thread, so neither has to queue behind the other:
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
//     reads       ---- no system call ---------------------------------- memory-mapped snap/db
//
// The MemberStorage module defines what the threads write and in what order, so the simulator can test the same code.
//
// RULES    StorageThreads-H1  each thread does its work in submission order.
//          StorageThreads-H2  a thread only reports data as durable once all its earlier work is durable too.
//          StorageThreads-H3  after an error, a thread doesn't write or report anything else.
//          StorageThreads-H4  `submit` never waits for the disk, because no thread holds a lock during I/O.
// COST     Submitting takes a lock, a buffer swap, and about 5 us to wake the thread if it's asleep.
// READ NEXT LogThread.swift
// SHOWN BY Tests/Modules/Server/StorageThreadsTests, which also kill processes in the middle of writing.

package import Files
package import MemberStorage
package import RaftMessages

/// How long the steps of a group commit took, in nanoseconds.
package struct GroupCommitDurations: Sendable {
    /// Writing and fsyncing snapshot files, or 0 if there were none.
    package internal(set) var snapshotFiles: UInt64 = 0
    /// Appending the records to the WAL.
    package internal(set) var writing: UInt64 = 0
    /// Appending and fsyncing the records, so this includes `writing`.
    package internal(set) var syncing: UInt64 = 0

    package init() {}
}

/// What a storage thread reports back to the event loop.
package enum StorageReport: Sendable {
    /// A WAL fsync has finished.
    case logDurable(DurableWrites, GroupCommitDurations)
    /// These files were deleted.
    case purged([String])
    /// We lack permission to delete an obsolete file. The thread keeps running.
    case purgeDenied(String)
    /// A database commit is durable.
    case pagesDurable(transaction: UInt64, bytes: Int, nanoseconds: UInt64)
    /// The database that the leader sent is durable, so it's now safe to give the snapshot message to the member. If
    /// `failure` is set, the database was unusable and wasn't kept.
    case databaseReceived(nanoseconds: UInt64, failure: String?)
    /// The database has been replaced with the one from this snapshot.
    case databaseRestored(DatabaseFile<FileSystem>, Snapshot)
    /// A file operation failed. The thread exits after its first error, and the member has to stop. No acknowledged
    /// write is lost on restart, because clients only get responses for data that was reported as durable.
    case failed(String)
}

/// A callback for reports, which runs on the storage thread. The server's callback forwards them to the event loop.
package typealias StorageReporter = @Sendable (StorageReport) -> Void
