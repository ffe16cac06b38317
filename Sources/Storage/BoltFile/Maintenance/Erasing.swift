// Erasing.swift: making sure deleted values are really gone from the file.
//
// Suppose an operator stores a password by accident, then deletes it, compacts the history and defragments. After that,
// the password must not be in the file or in any new backup. etcd gets this for free because it copies the live keys to
// a new file. We defragment in place, so we have to zero both kinds of space where old bytes can linger:
//
//     [ meta | a | old page | b   old value   c | d ]
//                  ^              ^
//                  |              a hole in a node (DirtyNode.swift)
//                  a free page
//
// RULES    BoltFile-E1  A node's unused bytes are zeroed before it's written.
//          BoltFile-E2  A defragmentation ends by erasing the pages that were freed before it started. These writes go
//              into ordinary batches. They're as safe as any other reuse of a page, because a page only becomes free
//              once neither a reader nor crash recovery can need it (BoltFile-F1).
//
// Like etcd, we don't erase the WAL, older backups or disk blocks that the file system has reclaimed.
//
// READ NEXT  Reachability.swift: finding the free pages when a file is opened.

import Bytes
import Work

/// The free pages that a defragmentation still has to overwrite.
struct Erasing {
    /// The most pages that one batch erases. The batch also carries clients' changes, so it has to stay small.
    fileprivate static let pagesPerBatch = threshold(2048, atLeast: 4)

    /// The range of pages we haven't searched for free ones yet.
    fileprivate var remaining: Range<UInt64> = 0..<0
    /// A page of zeros, shared by all the writes.
    fileprivate let zeros: ByteSlice

    init(pageSize: Int) { zeros = ByteSlice([UInt8](repeating: 0, count: pageSize)) }

    var isFinished: Bool { remaining.isEmpty }
}

extension BoltFile {
    /// Starts a sweep over everything after the two meta pages. Each commit from now on erases some of the free pages,
    /// until the sweep is done.
    mutating func beginErasing() { erasing.remaining = 2..<UInt64(fileLength / pageSize) }

    /// Adds writes to a batch that zero the next group of free pages, keeping `writes` in file order.
    ///
    /// We have to choose the pages at commit time. A transaction can allocate a page and free it again without ever
    /// writing it (BoltFile-F2). If we looked in between, we'd skip the page as being in use, and its old contents
    /// would survive.
    mutating func addErasedPages(to writes: inout [PageWrite]) {
        guard !erasing.isFinished else { return }

        // The file may have been truncated since the sweep started, and writing past its end would grow it again.
        let end = min(erasing.remaining.upperBound, UInt64(fileLength / pageSize))

        // Pick up where the last batch stopped. It's fine to skip pages that have been reused in the meantime, because
        // writing a node replaces all of their old contents.
        var page = nextUnusedPage(from: erasing.remaining.lowerBound)
        for _ in 0..<Erasing.pagesPerBatch where page < end {
            writes.append(PageWrite(offset: Int(page) * pageSize, bytes: erasing.zeros.view))
            page = nextUnusedPage(from: page + 1)
        }
        erasing.remaining = min(page, end)..<end
        writes.sort { $0.offset < $1.offset }
    }

    /// Returns the first unused page at or after `page`. That includes pages past the high-water mark, which left the
    /// freelist when the mark was lowered but may still hold old data.
    private func nextUnusedPage(from page: UInt64) -> UInt64 { freePages.free.next(from: page) ?? max(page, highWater) }
}
