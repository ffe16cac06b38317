// DatabaseFile.swift: opening the database file and committing changes to it.
//
// The B+tree (BoltFile.swift) does no I/O of its own. It reads pages from memory and hands back batches of changed
// pages. This file connects it to the disk.
//
// For reads, we memory-map the file. Reading a page then takes no system call, and the OS page cache is the only cache
// we need. The mapping reserves more address space than the file is allowed to grow to, so pages don't move in memory
// as it grows.
//
// For writes, the problem is that a commit changes many pages and a crash can interrupt it anywhere. So a commit never
// overwrites a page that's in use. It writes new copies elsewhere, then switches to them all at once by writing a meta
// page, which points to the tree's root (`CommitStep`).
//
// READ NEXT  DataDirectory.swift

package import Backend
package import BoltFile
package import Bytes
package import Disk

/// A B+tree file that's open, locked and memory-mapped.
package struct DatabaseFile<Store: Disk> {
    package let file: Store.File
    /// The file's contents, mapped into memory.
    ///
    /// Another process can shrink the file under us, because `truncate` ignores locks. Reading a page that no longer
    /// exists raises a bus error, and our signal handler maps in a page of zeros and sets `MappedFile.wasTruncated`:
    ///
    ///     what we read next                       what happens
    ///     a page header, now zeros                the tree rejects the page and the member stops
    ///     a page's contents, now zeros            `wasTruncated` is set before the zeros are used, and the server
    ///                                             checks it before sending anything
    ///     nothing for a while                     the next commit finds the file too short and the member stops
    ///
    /// If the file is truncated and then extended again, we read zeros without a bus error. They're still rejected in a
    /// page header, but zeros inside a value can only be detected by comparing hashes between members.
    package let mapping: Store.File.Mapping
    /// The latest commit when the file was opened. Nil if it's corrupt, or was only opened for reading.
    var firstMeta: Meta?

    /// Opens the file, creating it if necessary. While open, it can grow to `reservation` bytes. A file that has
    /// already reached that size can double. Returns a failure if another process holds the lock, so the caller can
    /// decide whether to wait and retry.
    package static func open(
        _ path: String, on disk: Store, pageSize: Int = 4096, reserving reservation: Int
    ) throws(DiskError) -> Result<DatabaseFile, DatabaseInUse> {
        // We treat an empty file as missing, because a crash or a full disk can leave one behind during a first start.
        if try disk.status(of: path)?.size ?? 0 == 0 { try create(path, on: disk, pageSize: pageSize) }

        // Lock the file with `flock`, as bbolt does, so that a second server or `etcdutl` can't write to it. If it's
        // still empty, another process is creating it.
        let file = try disk.open(path, .writing)
        let size = try file.size()
        guard size > 0, try file.tryLock(.exclusive) else { return .failure(DatabaseInUse(path: path)) }

        // The file needs an fsync before we even read it. Suppose the previous process was killed between
        // writing the meta page for commit 8 and fsyncing it. We'd see commit 8 in the page cache and start reusing
        // pages that only commit 7 needs. If the power then failed, the disk could be left with commit 7's meta page
        // but not its pages, and the database would be lost.
        //
        // The directory needs one too, because the rename that put the file there may not be durable yet.
        try file.sync()
        try disk.syncDirectory(parentPath(of: path))

        // Map the file with room to grow. It may already exceed `reservation`, which is based on the quota: the quota
        // may have been lowered, or the file may have come from a leader with a larger one.
        let mapping = try file.map(reserving: size < reservation ? reservation : 2 * size)
        var database = DatabaseFile(file: file, mapping: mapping)
        database.firstMeta = database.newestMeta
        return .success(database)
    }

    private var newestMeta: Meta? { try? Meta.newest(in: mapping.reserved, fileLength: mapping.count) }

    /// Makes sure that the commit we found in `open` is really on disk. Call it before the first commit. After that,
    /// it does nothing.
    func rewriteMetaPage() throws(DiskError) {
        guard let meta = firstMeta else { return }
        if let newest = newestMeta, newest.transaction > meta.transaction { return }

        // If the previous process's fsync of the meta page failed, Linux treats the page as saved, so the fsync in
        // `open` has skipped it. Writing the same bytes again is the way to save it. No other page needs this, because
        // a meta page is only written once everything that it points to has been fsynced.
        let offset = Int(meta.page) * meta.pageSize
        var page = ByteBuffer()
        _ = try file.read(meta.pageSize, at: offset, into: &page)

        // Linux may have dropped the unsaved page in the meantime, and then we no longer know which commit we've read.
        guard newestMeta == meta else { throw DiskError(.read, file.path, .inputOutput) }
        try file.write(page.view, at: offset)
        try file.syncData()
    }

    /// Creates an empty database, unless another process gets there first.
    private static func create(_ path: String, on disk: Store, pageSize: Int) throws(DiskError) {
        // If two servers started at once, one could replace the file that the other had just locked, and both would
        // think they owned the directory. So we lock an empty file first, and check that it hasn't been replaced yet.
        let lock = try disk.open(path, .creatingIfMissing)
        defer { withExtendedLifetime(lock) {} }
        guard try lock.tryLock(.exclusive), try disk.status(of: path)?.size == 0 else { return }

        // The database is written under a temporary name and then renamed, so a crash never leaves half of it.
        let empty = BoltFile.newFile(pageSize: pageSize)
        try disk.replace(path, with: empty.view)
    }

    /// Opens a backend on this file. The backend reads from `mapping`, so keep this value alive for as long as you use
    /// it.
    package func backend(_ limits: Backend.Limits = Backend.Limits()) throws(StorageError) -> Backend {
        try backend(limits, simulatedBy: nil)
    }

    /// The simulator passes the memory behind its mapping, so that tests can poison free pages (Poison.swift).
    package func backend(_ limits: Backend.Limits, simulatedBy memory: StableBytes?) throws(StorageError) -> Backend {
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

/// The steps of a database commit, in order.
///
///     step                                          what a crash after it leaves
///     1 grow the file if needed, or shrink it       the previous commit
///       when defragmenting (BoltFile/Commit.swift)
///     2 write the changed pages to free space       the previous commit
///     3 fsync                                       the previous commit
///     4 write the meta page that points to them     the previous commit or this one, complete either way
///     5 fsync                                       this commit
package enum CommitStep: CaseIterable, Sendable {
    case resize
    case writePages
    case syncPages
    case writeMeta
    case syncMeta
}

extension DatabaseFile {
    /// Commits all changes and blocks until they're durable. Meant for tools, which have nothing else to do meanwhile.
    package func commit(_ backend: inout Backend) throws(StorageError) {
        let batch: PageBatch?
        do { batch = try backend.commit() } catch { throw StorageError("\(error)", fault: .databaseCorrupt) }
        guard let batch else { return }
        try onDisk(rewriteMetaPage())
        for step in CommitStep.allCases { try execute(step, of: batch) }
        backend.becameDurable(batch.transaction)
    }

    /// Executes one step of a commit. The batch is durable after the last one. Commits must not overlap.
    package func execute(_ step: CommitStep, of batch: PageBatch) throws(StorageError) {
        switch step {
        case .resize:
            // The mapping still has the file's length as of the previous commit, so a shorter file means that someone
            // has truncated it. Check before resizing, which could hide the loss by filling the gap with zeros.
            let expected = mapping.count
            let length = try onDisk(file.size())
            guard length >= expected else { throw truncated(length, expected) }
            guard let new = batch.fileLength else { return }
            try onDisk(file.truncate(to: new))
            _ = try onDisk(mapping.updateCount())
        // The previous commit doesn't use any of these pages, so a torn write here is harmless.
        case .writePages: try onDisk(write(batch.pages))
        // This write switches to the new tree. Commits alternate between two checksummed meta pages, so if it's torn,
        // the other one still describes the previous commit.
        case .writeMeta: try onDisk(file.write(batch.meta.view, at: batch.metaOffset))
        // The first fsync is a barrier. Writes can reach the disk in any order, so without it a crash could leave a
        // meta page that points to pages that never arrived. The second fsync makes the commit durable.
        case .syncPages, .syncMeta: try onDisk(file.syncData())
        }
    }

    /// Writes the pages. As an optimization, each run of adjacent pages is written with a single call.
    private func write(_ pages: [PageWrite]) throws(DiskError) {
        var run: [ByteView] = []
        var start = 0
        var end = 0

        // The pages are in file order, so we extend the run until we hit a gap. Pages 4, 5, 6 and 9 make two runs.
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
            "\(file.path) is \(length) bytes long, but it was \(expected): another process truncated it while this "
                + "member was using it. The data in the missing part is lost: remove this member from the cluster and "
                + "add it again with an empty data directory, or restore it from a snapshot. Only the server may write "
                + "to this file.")
    }
}
