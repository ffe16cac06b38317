// MemberStorage.swift: everything a member writes to disk, in a crash-safe order. START HERE.
//
// A member has a write-ahead log (WAL), snapshot files and a database, and no write can update them all atomically. Yet
// it must be able to restart after a crash at any point, without losing anything that was reported as durable. That
// comes down to the order of the writes, which this module defines as a series of steps on any `Disk`.
//
// The member never touches files itself. Its shell (the I/O code that drives the pure core) runs the steps and tells it
// what has become durable. The server runs them on two threads. The simulator runs the same steps as events, and cuts
// the power between them and in the middle of each.
//
//     member/wal/*.wal       the WAL: entries, votes, snapshot records          LogWriter
//     member/snap/*.snap     small snapshots: the cluster membership            LogWriter
//     member/snap/db         the database                                       DatabaseFile
//     member/snap/*.snap.db  databases received from a leader                   DataDirectory
//
// Writing to the WAL takes five steps. Until step 3 completes, the member holds back any message that depends on the
// write, such as a vote or an acknowledgment to the leader. A client's write only succeeds once a quorum has fsynced
// it.
//
//     step                                          what a crash after it leaves
//     write   1 write and fsync snapshot files      a file the WAL doesn't mention, so it's never used
//             2 append all records in one write     some of the records, none of them acknowledged yet
//     sync    3 fsync the WAL                       all the records
//             4 unlock the WAL segments that a snapshot has made obsolete
//     purge   5 delete unlocked files               some obsolete files
//
// The database saves its changes in atomic commits (`CommitStep`), not to be confused with committing a Raft entry. A
// crash loses the changes since the last durable commit, and the member replays those entries from the WAL.
//
// Since a member's own snapshot lets it delete the start of the WAL, it only saves one once the database on disk
// reflects all those entries (Member/Maintenance/PageBatches.swift). A leader's snapshot replaces both the Raft log and
// the database, and the WAL decides whether the old or the new state counts after a crash
// (`DataDirectory.keepDatabase`).
//
// The `MemberStorage` type, which holds a member's open files, is in Starting.swift.
//
// IN ETCD    server/storage/storage.go: Storage.
// READ NEXT  LogWriter.swift
// SHOWN BY   RandomFaultTests (whole members), KillTests, CrashTests of BoltFile and WriteAheadLog (each write, fsync)

package import Backend
package import WriteAheadLog

/// An error that stops the member: the disk has failed, the WAL or database is corrupt, or the files don't belong
/// together.
package struct StorageError: Error, Hashable, Sendable, CustomStringConvertible {
    /// What's wrong with the stored data, or nil for any other error, such as an unreadable file.
    package let fault: StorageFault?
    /// The row of the recovery table that rejected the WAL, if that's what failed (Recovery.swift).
    package let recoveryRow: RecoveryRow?
    /// What happened and where. A tool that knows more about the cluster prints only this, and gives its own advice.
    package let reason: String
    private let advice: String

    package init(_ reason: String, fault: StorageFault? = nil, recoveryRow: RecoveryRow? = nil, advice: String = "") {
        self.reason = reason
        self.fault = fault
        self.recoveryRow = recoveryRow
        self.advice = advice
    }

    package var description: String { advice.isEmpty ? reason : "\(reason) \(advice)" }
}
