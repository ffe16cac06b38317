// DatabaseFile.swift: the file of the database, and the steps of a commit.
//
// The file is mapped into memory, so reading a page needs no system call, and the operating system's page cache is the
// only cache. The mapping reserves a range of addresses that is larger than the file may ever become, so that pages do
// not move in memory when the file grows.
//
// LOCK. The file is locked with `flock`, as bbolt does, so that no second server and no `etcdutl` writes to it.
//
// NEW FILE. It is written under another name and renamed when it is complete. A crash leaves a complete file or none.
//
// SYNC BEFORE READING. A process can be killed between writing a meta page and syncing it. The next process reads this
// meta page from the page cache and reuses pages that only the older meta page needs. If the power fails now, the disk
// may contain the older meta page, but no longer its pages: the database is lost. That is why an existing file is
// synced before it is read, and its directory too, because the rename may not be durable yet.
//
// READ NEXT  DataDirectory.swift

package import Backend
package import BoltFile
package import Bytes
package import Disk

/// One open, locked and mapped B+tree file.
package struct DatabaseFile<Store: Disk> {
    package let file: Store.File
    /// The file's bytes as memory.
    ///
    /// Another program can shorten the file, because `truncate` ignores locks. Reading a page that no longer exists
    /// causes a bus error; a signal handler maps a page of zeros there instead and sets `MappedFile.wasTruncated`:
    ///
    ///     what is read                            what happens
    ///     the header of a page, now zeros         the tree rejects the page, and the member stops
    ///     the inside of a page, now zeros         `wasTruncated` is set before the zeros are used; the server checks
    ///                                             it before it sends anything
    ///     nothing, for a while                    the next commit finds the file too short, and the member stops
    ///
    /// A program that truncates the file and extends it again leaves zeros without a bus error. They are rejected in
    /// the header of a page, but inside a value only a comparison of hashes between members finds them.
    package let mapping: Store.File.Mapping

    /// Opens the file, and creates it if it does not exist. It may grow up to `reservation` bytes while it is open, or
    /// to twice its size if it is larger already. The result is a failure if another process has locked it; the caller
    /// decides whether to wait and try again.
    package static func open(
        _ path: String, on disk: Store, pageSize: Int = 4096, reserving reservation: Int
    ) throws(DiskError) -> Result<DatabaseFile, DatabaseInUse> {
        // etcd creates its file before it writes to it, so a full disk or a crash can leave an empty one.
        let size = try disk.status(of: path)?.size ?? 0
        if size == 0 {
            let empty = BoltFile.newFile(pageSize: pageSize)
            try disk.replace(path, with: empty.view)
        }
        let file = try disk.open(path, .writing)
        guard try file.tryLock(.exclusive) else { return .failure(DatabaseInUse(path: path)) }
        if size > 0 {
            try file.sync()
            try disk.syncDirectory(parentPath(of: path))
        }
        // The quota, which determines `reservation`, may have been larger before, or may be larger at the leader that
        // has sent this database.
        let mapping = try file.map(reserving: size < reservation ? reservation : 2 * size)
        return .success(DatabaseFile(file: file, mapping: mapping))
    }

    /// Reads the database. This object must exist as long as the result.
    package func backend(_ limits: Backend.Limits = Backend.Limits(), simulatedBy memory: StableBytes? = nil)
        throws(StorageError) -> Backend
    {
        var tree: BoltFile
        do { tree = try BoltFile(mapping: mapping.reserved, fileLength: mapping.count) } catch {
            throw StorageError("\(error)", fault: .databaseCorrupt)
        }
        tree.simulatedFile = memory
        do { return try Backend(tree, limits: limits) } catch {
            throw StorageError("\(error)", fault: .databaseCorrupt)
        }
    }
}

extension DatabaseFile: Sendable where Store.File: Sendable, Store.File.Mapping: Sendable {}

/// Another process has the database open.
package struct DatabaseInUse: Error, Hashable, Sendable, CustomStringConvertible {
    package let path: String

    package var description: String {
        "\(path) is locked: another process has this database open. Two members must never share a data directory: "
            + "stop the other process, or give this one its own directory."
    }
}

// MARK: - Commits

/// The steps of a commit, in order.
///
///     step                                          what a crash after it leaves
///     1 make the file longer, or shorter if its     the previous commit
///       last pages are free (BoltFile/Commit.swift)
///     2 write the changed pages to unused places    the previous commit
///     3 sync                                        the previous commit
///     4 write the meta page, which refers to them   the previous commit or this one, both complete
///     5 sync                                        this commit
package enum CommitStep: CaseIterable, Sendable {
    case resize
    case writePages
    case syncPages
    case writeMeta
    case syncMeta
}

extension DatabaseFile {
    /// Writes all changes, and waits until they are on disk. For tools, which have nothing else to do meanwhile.
    package func commit(_ backend: inout Backend) throws(StorageError) {
        let batch: PageBatch?
        do { batch = try backend.commit() } catch { throw StorageError("\(error)", fault: .databaseCorrupt) }
        guard let batch else { return }
        for step in CommitStep.allCases { try execute(step, of: batch) }
        backend.becameDurable(batch.transaction)
    }

    /// Executes one step of a commit. The batch is durable after the last one. Commits must not overlap.
    package func execute(_ step: CommitStep, of batch: PageBatch) throws(StorageError) {
        switch step {
        case .resize:
            // The mapping was as long as the file after the previous commit.
            let expected = mapping.count
            let length = try onDisk(file.size())
            guard length >= expected else { throw truncated(length, expected) }
            guard let new = batch.fileLength else { return }
            try onDisk(file.truncate(to: new))
            _ = try onDisk(mapping.updateCount())
        case .writePages: try onDisk(write(batch.pages))
        case .writeMeta: try onDisk(file.write(batch.meta.view, at: batch.metaOffset))
        case .syncPages, .syncMeta: try onDisk(file.syncData())
        }
    }

    /// Writes pages that are next to each other with a single call.
    private func write(_ pages: [PageWrite]) throws(DiskError) {
        var run: [ByteView] = []
        var start = 0
        var end = 0
        for page in pages {
            if page.offset != end {
                try file.write(gathering: run, at: start)
                run.removeAll(keepingCapacity: true)
                start = page.offset
            }
            run.append(page.bytes)
            end = page.offset + page.bytes.count
        }
        try file.write(gathering: run, at: start)
    }

    private func truncated(_ length: Int, _ expected: Int) -> StorageError {
        StorageError(
            "\(file.path) is \(length) bytes long, but it was \(expected): another program has truncated it while this member "
                + "was using it. The data in the missing part are lost: remove this member from the cluster and add it "
                + "again with an empty data directory, or restore it from a snapshot. Only the server may write to this "
                + "file.")
    }
}
