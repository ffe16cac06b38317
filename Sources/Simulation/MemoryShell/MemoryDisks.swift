// MemoryDisks.swift: in-memory stand-ins for a member's write-ahead log (WAL) and database file.
//
// The WAL is just an array of entries plus Raft's hard state and latest snapshot. The database is a block of memory in
// the real file format. Both hold only the writes that `MemoryShell` has completed.
//
// The disks outlive the shell. To simulate a power failure, discard the shell and create a new one on the same disks:
// the member restarts without its memory and without any writes that were still pending.

package import Backend
package import BoltFile
package import Bytes
package import Membership
package import Raft
package import RaftMessages

/// Everything that survives when a member running in a `MemoryShell` crashes.
package final class MemoryDisks {
    /// Raft's term, vote and commit index.
    package var hardState: HardState
    package var snapshot = Snapshot()
    package var entries: [Entry]

    /// The database file is the first `length` bytes of `image`.
    package private(set) var image: StableBytes
    package private(set) var length: Int
    /// The database that came with the last snapshot from a leader.
    package var receivedDatabase: ByteSlice?

    /// Creates the disks for a member that has never run. Its database can grow up to `capacity` bytes.
    package init(_ bootstrap: Bootstrap, pageSize: Int, capacity: Int) {
        let database = BoltFile.newFile(pageSize: pageSize)
        hardState = bootstrap.hardState
        entries = bootstrap.entries
        image = StableBytes(zeros: capacity)
        length = database.count
        image.write(database.view, at: 0)
    }

    // MARK: The WAL

    /// Makes a Raft write durable.
    package func write(_ write: Raft.Write) {
        // A snapshot from the leader replaces the whole log.
        if let newSnapshot = write.snapshot {
            snapshot = newSnapshot
            entries = []
        }

        // New entries replace everything from their first index on. That's how a follower drops conflicting entries.
        if let first = write.entries.first { entries.removeAll { $0.index >= first.index } }
        entries += write.entries
        hardState = write.hardState ?? hardState
    }

    /// The state that Raft restarts from: the hard state, the latest snapshot and the entries after it.
    package var persistentState: Raft.PersistentState {
        var persistentState = Raft.PersistentState()
        persistentState.hardState = hardState
        persistentState.snapshot = snapshot.metadata
        persistentState.applied = snapshot.metadata.index
        persistentState.confState = snapshot.metadata.confState
        persistentState.entries = entries.filter { $0.index > snapshot.metadata.index }
        return persistentState
    }

    // MARK: The database

    /// Writes a transaction's data pages and the meta page that commits them. Unlike on a real disk, this is atomic.
    package func write(_ batch: PageBatch) {
        length = batch.fileLength ?? length
        for page in batch.pages { image.write(page.bytes, at: page.offset) }
        image.write(batch.meta.view, at: batch.metaOffset)
    }

    package func openDatabase(_ limits: Backend.Limits = Backend.Limits()) throws -> Backend {
        try Backend(BoltFile(simulated: image, fileLength: length), limits: limits)
    }

    /// Installs `file` as the database and returns the old image. The caller must keep that alive, because the member
    /// reads from it until it has adopted the new one.
    func replaceDatabase(by file: ByteSlice) -> StableBytes {
        let oldImage = exchange(&image, with: StableBytes(zeros: image.view.count))
        image.write(file.view, at: 0)
        length = file.count
        return oldImage
    }
}
