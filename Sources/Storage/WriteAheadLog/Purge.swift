// Purge.swift: deleting old WAL segments and snapshot files.
//
// A new snapshot makes older WAL segments and snapshots obsolete, and they'd eventually fill the disk if nothing
// deleted them. etcd purges every 30 seconds and keeps the newest five of each (set with --max-wals and
// --max-snapshots, where 0 keeps everything).
//
//     0-0.wal  1-33.wal  2-7a.wal  3-b0.wal  4-e1.wal  5-120.wal  6-15c.wal       keep 5
//     ^^^^^^^  ^^^^^^^^                      ~~~~~~~~~~~~~~~~~~~~~~~~~~~~~~        ~ locked by the member
//     deleted  deleted
//
// The purge knows nothing about Raft, and relies on file locks to tell which segments are still needed. A member holds
// a lock on every segment with entries after its newest snapshot, and `WriteAheadLog.release` unlocks the rest. So even
// a buggy caller can't make the purge delete a segment that's in use.
//
// READ NEXT LogInvariants.swift.
// SHOWN BY PurgeTests, CrashTests.

package import Disk
package import Identifiers

package enum Purge {
    /// Deletes the oldest WAL segments until only `keep` remain, stopping early at a locked one. Returns their names.
    @discardableResult
    package static func segments<Store: Disk>(
        keeping keep: Int, in directory: String, on disk: Store
    ) throws(DiskError) -> [String] {
        var removed: [String] = []
        for name in try surplusFiles(endingIn: ".wal", keeping: keep, in: directory, on: disk) {
            let path = joinPath(directory, name)
            let file = try disk.open(path, .writing)

            // If we can't get the lock, the member still needs this segment. Stop rather than skip it, because deleting
            // a later one would leave a gap in the sequence numbers, and a WAL with a gap is rejected at startup.
            guard try file.tryLock(.openFileDescription) else { break }
            try disk.remove(path)
            removed.append(name)

            // POSIX doesn't promise that deletions reach the disk in order. Without this fsync, a crash could bring
            // this segment back but not the next one, which would also leave a gap.
            try disk.syncDirectory(directory)
        }
        return removed
    }

    /// Deletes the oldest snapshot files until only `keep` remain, and returns their names. Nothing locks these files,
    /// so we don't have to open them, and it doesn't matter which user they belong to.
    @discardableResult
    package static func snapshots<Store: Disk>(
        keeping keep: Int, in directory: String, on disk: Store
    ) throws(DiskError) -> [String] {
        let surplus = try surplusFiles(endingIn: ".snap", keeping: keep, in: directory, on: disk)
        for name in surplus { try disk.remove(joinPath(directory, name)) }
        return surplus
    }

    /// Lists all but the newest `keep` files that end in `suffix`, oldest first. A `keep` of 0 keeps everything.
    private static func surplusFiles<Store: Disk>(
        endingIn suffix: String, keeping keep: Int, in directory: String, on disk: Store
    ) throws(DiskError) -> [String] {
        guard keep > 0 else { return [] }

        // The names consist of zero-padded hex numbers, so sorting them as strings puts the oldest first.
        return try disk.list(directory).filter { $0.hasSuffix(suffix) }.sorted().dropLast(keep)
    }

    /// Deletes temporary files left in the snapshot directory by an interrupted startup, defragmentation or snapshot.
    /// The caller must hold the database lock, or the files could belong to another running process.
    @discardableResult
    package static func leftovers<Store: Disk>(in directory: String, on disk: Store) throws(DiskError) -> [String] {
        try remove(in: directory, on: disk) {
            $0.hasPrefix("tmp") || $0.hasPrefix("db.tmp.") || $0.hasSuffix(".snap.tmp")
        }
    }

    /// Deletes database files that a leader sent with snapshots at or before `index`. Such a file is left behind when
    /// Raft ignores the snapshot, for example because the leader has changed in the meantime.
    ///
    /// The member's own database must already contain everything up to `index`, or a restart might need the files.
    @discardableResult
    package static func receivedDatabases<Store: Disk>(
        upTo index: LogIndex, in directory: String, on disk: Store
    ) throws(DiskError) -> [String] {
        try remove(in: directory, on: disk) { name in
            guard name.hasSuffix(".snap.db") else { return false }

            // The rest of the name is the snapshot's index in hex. If it doesn't parse, keep the file.
            let snapshotIndex = UInt64(name.dropLast(8), radix: 16) ?? .max
            return snapshotIndex <= index.rawValue
        }
    }

    private static func remove<Store: Disk>(
        in directory: String, on disk: Store, where isUnneeded: (String) -> Bool
    ) throws(DiskError) -> [String] {
        let names = try disk.list(directory).filter(isUnneeded)
        for name in names { try disk.remove(joinPath(directory, name)) }
        return names
    }
}
