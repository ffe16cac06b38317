// MemoryDisks.swift: a log that is an array, and a database file that is a block of memory.
//
// They have only what was written to them, so a member that starts from them has lost everything else, as after a
// power failure.

package import Backend
package import BoltFile
package import Bytes
package import Membership
package import Raft
package import RaftMessages

package final class MemoryDisks {
    package var hardState: HardState
    package var snapshot = Snapshot()
    package var entries: [Entry]

    /// The database file is the first `length` bytes of `image`.
    package private(set) var image: StableBytes
    package private(set) var length: Int
    /// The database that came with the last snapshot from a leader.
    package var receivedDatabase: ByteSlice?

    /// The disks of a member that has never run. Its database can grow up to `capacity` bytes.
    package init(_ bootstrap: Bootstrap, pageSize: Int, capacity: Int) {
        let database = BoltFile.newFile(pageSize: pageSize)
        hardState = bootstrap.hardState
        entries = bootstrap.entries
        image = StableBytes(zeros: capacity)
        length = database.count
        image.write(database.view, at: 0)
    }

    // MARK: The log

    package func write(_ write: Raft.Write) {
        // A snapshot from the leader replaces the whole log.
        if let newSnapshot = write.snapshot {
            snapshot = newSnapshot
            entries = []
        }

        if let first = write.entries.first { entries.removeAll { $0.index >= first.index } }
        entries += write.entries
        hardState = write.hardState ?? hardState
    }

    /// What Raft finds at a start.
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

    package func write(_ batch: PageBatch) {
        length = batch.fileLength ?? length
        for page in batch.pages { image.write(page.bytes, at: page.offset) }
        image.write(batch.meta.view, at: batch.metaOffset)
    }

    package func openDatabase(_ limits: Backend.Limits = Backend.Limits()) throws -> Backend {
        try Backend(BoltFile(simulated: image, fileLength: length), limits: limits)
    }

    /// Returns the memory of the old database, which the member reads until it has adopted the new one.
    func replaceDatabase(by file: ByteSlice) -> StableBytes {
        let oldImage = exchange(&image, with: StableBytes(zeros: image.view.count))
        image.write(file.view, at: 0)
        length = file.count
        return oldImage
    }
}
