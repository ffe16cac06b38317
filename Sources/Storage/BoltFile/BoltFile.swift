// BoltFile.swift: a B+tree in one file, with one writer and any number of concurrent readers. START HERE.
//
// A crash can interrupt a write at any byte, and readers may still be using the old state. To be safe from both,
// the writer never overwrites a page that is in use:
//
//     before                      while writing                     after writing the meta page
//
//     meta -> root 24             meta -> root 24                   meta --------> root 40
//              /    \                      /    \    root 40                        /    \
//           12        31               12        31   /    \                     12        41
//                                       \___________ /      41                        (24 and 31 are free once
//                                                    new leaf                          no reader needs them)
//
// This is copy-on-write: a change copies the leaf to a new page, then its parent, and so on up to the root. When
// all new pages are on disk, one small write (the meta page) switches to the new root. The format is that of bbolt,
// the library that etcd uses, so etcd can open our files and we can open its files.
//
// RULES for committing without waiting for the disk:
//     BoltFile-P1  There is one writer, and its batches are written in order.
//     BoltFile-P2  A page freed by transaction T is overwritten only after T's meta page is durable and no reader uses
//         a version older than T.
//     BoltFile-P3  The memory of changed pages is kept until `becameDurable(T)`, because the batch has views of it.
//     BoltFile-P4  The address range of the mapping is reserved once and never moves.
//     BoltFile-P5  A view of a key or a value is valid until the next change or commit. Copy it to keep it longer.
// IN ETCD    the library go.etcd.io/bbolt, db.go: DB.
// READ NEXT  Meta.swift: where the current tree begins.

package import Bytes
import Containers
import Work

/// The writer of a B+tree file. It also creates the versions of the file that other threads read (Versions.swift).
///
/// This type does no I/O. It reads pages through a memory mapping that its caller provides and keeps changed pages in
/// its own memory. A commit returns a `PageBatch`, which the caller writes to the file. The server can therefore write
/// a batch on another thread while the next transaction is already running, and the simulator can cut the power between
/// any two writes.
///
///     put, delete --> [ transaction T: changed pages in memory ] -- freeze() --> PageBatch T --> disk
///                                                                      |                         |
///     put, delete --> [ transaction T+1 begins immediately ] <---------+   becameDurable(T) <----+
package struct BoltFile: ~Copyable {
    private let passedByAddress = PassedByAddress()

    /// The memory-mapped file. Longer than the file: it covers the whole reserved address range (BoltFile-P4).
    let mapping: ByteView
    /// In bytes.
    package let pageSize: Int
    /// The file's length in bytes once all batches returned so far have been written.
    package internal(set) var fileLength: Int

    /// The newest state that is known to be on disk.
    package internal(set) var durable: Meta
    /// The number of the current transaction.
    package internal(set) var transaction: UInt64
    /// One past the last page ever allocated.
    package internal(set) var highWater: UInt64

    /// The changed pages that are not on disk yet.
    var memory: PageMemory
    /// For copying a node while it is rearranged. Overwritten at each use.
    var scratch: ScratchMemory
    /// The first page of each node that the current transaction has changed.
    var dirty = PageSet()
    var freePages: FreePages
    /// Every bucket that has been opened or created. A bucket is a tree with a name (Buckets.swift). The first one is
    /// the root bucket, which contains the others.
    var buckets: [BucketState]
    /// The buckets' names. They are kept apart from `buckets` so that updating a state touches no reference count.
    var bucketNames = [ByteSlice()]
    /// The path from the root to the leaf of the last change.
    var path = WritingPath()
    /// Batches that were returned by `freeze` and are not durable yet, oldest first.
    var inFlight: [InFlight] = []
    /// Pinned versions: old states of the file that are still being read. For each, its transaction, its high-water
    /// mark and the number of readers.
    var pins: [(transaction: UInt64, highWater: UInt64, users: Int)] = []
    /// Whether the next batch makes the file as short as possible (Commit.swift).
    var isShortening = false
    var erasing: Erasing
    /// Breaks BoltFile-L1. Only for the test which shows that the crash tests can detect this bug.
    var shortensTooEarly = false
    /// The error that made the current transaction unusable. A partial change is never committed.
    var failure: BoltError?
    /// The heap memory behind `mapping` if the file is simulated, so that tests can poison its free pages.
    package var simulatedFile: StableBytes?

    /// Opens a file for writing. `mapping` must cover the whole address range that the file may ever grow into. It
    /// must stay readable up to the file's length and show what was written to the file.
    package init(mapping: ByteView, fileLength: Int) throws(BoltError) {
        let meta = try Meta.newest(in: mapping, fileLength: fileLength)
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

    /// The pages that the tree does not use. Some of them may contain a stored freelist. If etcd opens the file, it
    /// reads that list until a newer meta page is durable, so no free page is reused before that.
    private static func unused(by used: PageSet, meta: Meta) -> FreePages {
        var pages = FreePages()
        for page in 2..<meta.highWater where !used.contains(page) {
            if meta.freeList == Meta.noFreeList {
                pages.free.insert(page)
            } else {
                pages.retire(page, count: 1, by: meta.transaction + 1)
            }
        }
        return pages
    }

    /// The content of a new file: two meta pages, an empty freelist and an empty root bucket. Write it at the
    /// beginning of the file and sync before opening the file.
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

    /// The tree with all changes of the current transaction. Valid until the next change or commit.
    @inline(__always)
    var source: PageSource {
        PageSource(mapping: mapping, pageSize: pageSize, highWater: durable.highWater, lookup: memory.lookup)
    }

    /// Free pages, including those that are still waiting for a commit or a reader (BoltFile-P2).
    package var freePageCount: Int { freePages.free.count + freePages.pendingCount }

    /// Whether more than a sixteenth of the file, and more than 1024 pages, can be used again only after a commit.
    /// False while there is a reader, because the pages may have to wait for it much longer than for a commit.
    package var replacedTooMuch: Bool {
        pins.isEmpty && freePages.pendingCount > max(Self.fewPages, Int(highWater) / 16)
    }

    private static let fewPages = threshold(1024, atLeast: 4)

    /// The size of all pages, used or free. This is what etcd reports as the size of the database.
    package var byteCount: Int { Int(highWater) * pageSize }

    package var usedByteCount: Int { (Int(highWater) - freePageCount) * pageSize }

    /// The memory taken by changed pages, including spare blocks.
    package var residentBytes: Int { memory.residentBytes }

    /// Batches returned by `freeze` that are not durable yet.
    package var batchesInFlight: Int { inFlight.count }

    package var dirtyNodeCount: Int { dirty.count }
}
