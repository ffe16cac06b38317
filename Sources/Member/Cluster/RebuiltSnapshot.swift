// RebuiltSnapshot.swift: replacing a lost snapshot, so that a member never offers a log that lacks its data.
//
// A leader brings a new member up to date from its Raft log if that goes back to the first entry, and otherwise sends
// its whole database. Normally both give the same result. But keys that were restored from a backup are only in the
// database, so a restore ends the new log with a snapshot, which forces the leader to send the database:
//
//     database    the restored keys              + a
//     log         1: add m1 | snapshot at 1 |    2: put a          a new member gets the database
//     log         1: add m1                      2: put a          a new member gets nothing but a
//
// Replaying the WAL without the snapshot's file gives us the second log. The member itself would look fine, and so
// would every member that it adds. So before starting, we rebuild the snapshot. All it contains is the membership,
// which we can work out from the entries that it covers.
//
// READ NEXT  StartKinds.swift
// SHOWN BY   test_lost_files.py

package import Apply
package import Backend
import BoltFile
import Bytes
import EtcdAPI
package import Identifiers
import MVCC
package import Membership
import Protobuf
package import Raft
package import RaftMessages

/// A snapshot that a member's Raft log has to start from. The caller writes it to disk.
package struct RebuiltSnapshot: Sendable {
    package private(set) var snapshot = Snapshot()
    /// The resulting log and hard state, which Raft starts from.
    package private(set) var persistentState: Raft.PersistentState

    /// Rebuilds the snapshot at `lost`, if the caller knows that one belongs there. Otherwise returns nil, unless the
    /// database shows that one is missing. `membership` is the one at the start of the log.
    package init?(
        at lost: LogIndex?, _ persistentState: Raft.PersistentState, _ membership: Membership,
        _ backend: borrowing Backend
    ) throws(StopReason) {
        var index = lost
        if index == nil, persistentState.snapshot.index == .zero,
            try Self.hasUnloggedData(backend, persistentState.entries)
        {
            index = backend.applied.index
        }
        guard let index, let last = persistentState.entries.first(where: { $0.index == index }) else { return nil }

        let members = try Self.replay(persistentState.entries.filter { $0.index <= index }, onto: membership)
        snapshot.data = members.snapshotData
        snapshot.metadata = SnapshotMetadata(confState: members.confState, index: index, term: last.term)

        // The database has applied everything up to the snapshot, so it's committed, whatever the WAL says.
        self.persistentState = persistentState
        self.persistentState.hardState.commit = max(persistentState.hardState.commit, index)
        self.persistentState.snapshot = snapshot.metadata
        self.persistentState.entries.removeAll { $0.index <= index }
        self.persistentState.applied = index
        self.persistentState.confState = members.confState
    }

    /// Whether the database evidently has data that `entries`, the whole Raft log, can't have put there.
    ///
    /// That's a restored database whose WAL doesn't even have the snapshot's record, because the WAL was truncated or
    /// the database was copied in by hand. Only replaying the log could rule this out, so we settle for two signs.
    private static func hasUnloggedData(_ backend: borrowing Backend, _ entries: [Entry]) throws(StopReason) -> Bool {
        let index = backend.applied.index
        let applied = entries.prefix { $0.index <= index }

        // A store starts at revision 1, and each write adds at most one.
        var highestRevision: Int64 = 1
        for entry in applied {
            if [.put, .deleteRange, .txn, .leaseRevoke].contains(try Command(entry).kind) { highestRevision += 1 }
        }
        if try reading(Store.storedRevision(in: backend)).rawValue > highestRevision { return true }

        // Membership changes alone don't create leases, alarms or users.
        guard applied.allSatisfy({ $0.type == .confChange }) else { return false }
        for bucket in [BackendBucket.lease, .alarm, .authUsers, .authRoles] {
            var cursor = try reading(backend.tree(bucket).cursor())
            if try reading(cursor.first()) { return true }
        }
        return false
    }

    /// Returns the membership after `entries`, with the members' names and the cluster version.
    private static func replay(_ entries: [Entry], onto membership: Membership) throws(StopReason) -> Membership {
        var members = membership.after(entries)
        for entry in entries {
            // etcd also keeps the keys of its v2 store in snapshots. Ours would silently drop them, so refuse instead.
            guard members.readAnnouncement(entry) == .v2, let request = try? V2Request(decoding: entry.data) else {
                continue
            }
            do { try Membership.rejectV2ClientWrite(request) } catch { throw StopReason(error.description) }
        }
        return members
    }
}
