// BoltFile.swift: a single-file B+tree with one writer and any number of concurrent readers. START HERE.
//
// Updating a tree in place would be dangerous: a crash can interrupt a write at any byte, and readers may still be
// using the old contents. We avoid both problems by never overwriting a page that's in use:
//
//     before                      while writing                     after writing the meta page
//
//     meta -> root 24             meta -> root 24                   meta --------> root 40
//              /    \                      /    \    root 40                        /    \
//           12        31               12        31   /    \                     12        41
//                                       \___________ /      41                        (24 and 31 are free once
//                                                    new leaf                          no reader needs them)
//
// This is called copy-on-write. To change a leaf, we copy it to a new page. Its parent has to point to the copy, so the
// parent is copied too, and so on up to the root. Once all the new pages are on disk, one small write to a meta page
// switches to the new root. We use the file format of bbolt, etcd's storage library, so etcd can open our files and
// vice versa.
//
// RULES that let us commit without waiting for the disk:
//     BoltFile-P1  There's only one writer, and its batches (each commit's pages) are written in order.
//     BoltFile-P2  A page freed by transaction T isn't overwritten until T's meta page is durable and no reader is
//         using a version older than T.
//     BoltFile-P3  T's dirty (modified) pages stay in memory until `becameDurable(T)`, since its batch borrows them.
//     BoltFile-P4  The memory mapping's address range is reserved up front and never moves.
//     BoltFile-P5  Keys and values are returned as views (borrowed bytes), which are only valid until the next change,
//         commit or `becameDurable`. Copy them if you need them for longer.
// IN ETCD    db.go in the go.etcd.io/bbolt library: DB.
// READ NEXT  Meta.swift: how we find the current root.

package import Bytes
import Containers
import Work

/// A B+tree file that's open for writing. It also hands out read-only snapshots for other threads (Versions.swift).
///
/// This type does no I/O. It reads pages through a memory mapping supplied by the caller, and keeps dirty pages in its
/// own memory. Committing returns a `PageBatch` for the caller to write. That way the server can write one batch on
/// another thread while the next transaction runs, and the simulator can cut the power between any two writes.
///
///     put, delete --> [ transaction T: changed pages in memory ] -- freeze() --> PageBatch T --> disk
///                                                                      |                         |
///     put, delete --> [ transaction T+1 begins immediately ] <---------+   becameDurable(T) <----+
package struct BoltFile: ~Copyable {
    /// A compiler hint (PassedByAddress.swift).
    private let passedByAddress = PassedByAddress()

    /// The file's memory mapping. It extends past the end of the file, so it never has to move as the file grows
    /// (BoltFile-P4).
    let mapping: ByteView
    /// The page size in bytes.
    package let pageSize: Int
    /// How long the file will be, in bytes, once every batch returned so far has been written.
    package internal(set) var fileLength: Int

    /// The meta page of the latest commit that's known to be on disk.
    package internal(set) var durable: Meta
    /// The current transaction's ID. One transaction is always open, since each commit starts the next.
    package internal(set) var transaction: UInt64
    /// The high-water mark: one past the database's last page. New pages come from here when the freelist can't supply
    /// them, and the mark drops again if the last pages become free.
    package internal(set) var highWater: UInt64

    /// The pages that aren't durable yet, from both the current transaction and the batches in flight.
    var memory: PageMemory
    /// Holds a temporary copy of a node while we rearrange it. Each use overwrites the previous one.
    var scratch: ScratchMemory
    /// The nodes that the current transaction has modified, each identified by its first page.
    var dirty = PageSet()
    var freePages: FreePages
    /// Every bucket that has been opened or created. A bucket is a named tree (Buckets.swift). Index 0 is the root
    /// bucket, which contains the others.
    var buckets: [BucketState]
    /// The buckets' names. Keeping them out of `buckets` avoids reference counting when we update a bucket's state.
    var bucketNames = [ByteSlice()]
    /// The path from the root to the most recently modified leaf, cached because the next change often lands there too.
    var path = WritingPath()
    /// The batches that `freeze` has returned but that aren't durable yet, oldest first.
    var inFlight: [InFlight] = []
    /// The pinned versions, which are snapshots that readers are still using, each with a count of its readers.
    var pins: [(transaction: UInt64, highWater: UInt64, readers: Int)] = []
    /// Set by defragmentation to make the next batch truncate the file as far as it safely can (Commit.swift).
    var shouldTruncate = false
    /// Tracks which free pages a defragmentation still has to zero out (Erasing.swift).
    var erasing: Erasing
    /// Truncates the file before it's safe to (violating BoltFile-L1). Only used to verify that the crash tests catch
    /// this bug.
    var truncatesTooEarly = false
    /// The error that ruined the current transaction, if any. It may have left a change half done, so `freeze` refuses
    /// to commit once this is set.
    var failure: BoltError?
    /// The heap memory behind `mapping` if the file is simulated, so that tests can poison its free pages.
    package var simulatedFile: StableBytes?

    /// Opens a file for writing. `mapping` must cover the entire address range the file could ever grow into. It must
    /// also stay readable up to the file's length and reflect later writes to the file.
    package init(mapping: ByteView, fileLength: Int) throws(BoltError) {
        // Find the last complete commit. This is all the crash recovery the tree needs. An interrupted commit only
        // wrote to unused pages and the other meta page, so there's nothing to undo.
        let meta = try Meta.newest(in: mapping, fileLength: fileLength)

        // Rebuild the freelist by walking that commit's tree. Any page we don't reach is free, including those that an
        // interrupted commit wrote.
        let source = PageSource(
            mapping: mapping, pageSize: meta.pageSize, highWater: meta.highWater, lookup: PageLookup())
        let used = try Reachability(source: source, root: meta.root).used
        freePages = Self.unused(by: used, meta: meta)

        self.mapping = mapping
        self.fileLength = fileLength
        pageSize = meta.pageSize
        durable = meta
        transaction = meta.transaction + 1
        highWater = meta.highWater
        memory = PageMemory(pageSize: meta.pageSize, slack: DirtyNode.trailerBytes)
        scratch = ScratchMemory(meta.pageSize)
        erasing = Erasing(pageSize: meta.pageSize)
        buckets = [BucketState(parent: 0, root: meta.root, sequence: meta.sequence)]
    }

    /// Opens a simulated file, which is just a block of memory.
    package init(simulated file: StableBytes, fileLength: Int) throws(BoltError) {
        try self.init(mapping: file.view, fileLength: fileLength)
        simulatedFile = file
    }

    /// Builds the freelist from the pages below the high-water mark that aren't in `used`.
    private static func unused(by used: PageSet, meta: Meta) -> FreePages {
        var pages = FreePages()
        for page in 2..<meta.highWater where !used.contains(page) {
            if meta.freeList == Meta.noFreeList {
                pages.free.insert(page)
            } else {
                // This file has a stored freelist, which lives in some of these pages. We ignore it, but if we crashed
                // and etcd opened the file, etcd would read it. To keep it intact, we treat every unused page as freed
                // by our first transaction. None is reused until that transaction's meta page, which drops the stored
                // freelist, is durable.
                pages.retire(page, count: 1, by: meta.transaction + 1)
            }
        }
        return pages
    }

    /// Returns the contents of a new file: two meta pages, an empty freelist and an empty root bucket. Write them at
    /// offset 0 and fsync before opening the file.
    package static func newFile(pageSize: Int) -> ByteSlice {
        precondition(
            (1024...65536).contains(pageSize) && pageSize.nonzeroBitCount == 1,
            "BoltFile-T2: pages of \(pageSize) bytes")
        var bytes = ByteBuffer(capacity: 4 * pageSize)
        for page in 0...1 as ClosedRange<UInt64> {
            bytes.append(Meta(newFileWithPageSize: pageSize, transaction: page).encoded(asPage: page))
        }
        for (page, flag) in [(UInt64(2), Node.freeListFlag), (3, Node.leafFlag)] {
            bytes.append(littleEndian: page)
            bytes.append(littleEndian: flag)
            bytes.append(zeros: pageSize - 10)
        }
        return bytes.slice()
    }

    /// The pages as the writer sees them, including uncommitted changes. Valid until the next change, commit or
    /// `becameDurable`.
    @inline(__always)
    var source: PageSource {
        PageSource(mapping: mapping, pageSize: pageSize, highWater: durable.highWater, lookup: memory.lookup)
    }

    /// The number of free pages, including pending ones that can't be reused until a commit or a reader finishes
    /// (BoltFile-P2).
    package var freePageCount: Int { freePages.free.count + freePages.pendingCount }

    /// Whether more than a sixteenth of the file, and more than 1024 pages, are waiting for a commit before they can be
    /// reused. Compaction uses this as backpressure, so that it doesn't grow the file while deleting data.
    ///
    /// Always false while a version is pinned, since a reader may hold on to the pages for much longer than a commit
    /// takes.
    package var hasTooManyPendingPages: Bool {
        pins.isEmpty && freePages.pendingCount > max(Self.minimumPendingLimit, Int(highWater) / 16)
    }

    private static let minimumPendingLimit = threshold(1024, atLeast: 4)

    /// The total size of all pages, used or free. This is what etcd reports as the database size.
    package var byteCount: Int { Int(highWater) * pageSize }

    package var usedByteCount: Int { (Int(highWater) - freePageCount) * pageSize }

    /// The memory held for pages that aren't durable yet, including spare blocks.
    package var residentBytes: Int { memory.residentBytes }

    /// The number of batches that `freeze` has returned but that aren't durable yet.
    package var batchesInFlight: Int { inFlight.count }

    package var dirtyNodeCount: Int { dirty.count }
}
