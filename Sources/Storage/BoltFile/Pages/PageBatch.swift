// PageBatch.swift: the writes that make one commit durable.
//
// The B+tree does no I/O of its own. To commit a transaction, it returns the dirty pages as a batch and moves on to the
// next transaction. Meanwhile, a server thread (or the simulator's disk) carries out these steps:
//
//     1  Resize the file to `fileLength`, if it's set.
//     2  Write all the `pages`.                 This doesn't overwrite anything the previous commit uses.
//     3  fsync.                                 The new pages are on disk before the meta page points to them.
//     4  Write `meta`.                          This switches the file to the new tree.
//     5  fsync.                                 The commit is now durable.
//     6  Call `becameDurable(transaction)`.     The B+tree releases its in-memory copies of the pages.
//
// A crash before step 4 leaves us with the previous commit, and a crash after step 5 with the new one. In between we
// could get either, but never a mixture. That depends on step 3, because disks can reorder writes. Without it the meta
// page might land first, and a power failure would leave it pointing to a root that was never written.
//
// RULES    BoltFile-B1  Batches are written one at a time, in transaction order. A batch's tree also uses pages from
//              earlier batches, so its meta page must not reach the disk before they do.
//          BoltFile-B2  The memory that a batch borrows stays valid until `becameDurable` is called for that batch.
//          BoltFile-B3  After any I/O error, the member stops without writing anything else or calling `becameDurable`.
//              The file still holds a complete commit, which a restart will find.
//
// COST     One array per batch. It's sorted by offset so that adjacent pages can be written with a single `pwritev`.
// READ NEXT  Commit.swift: how a batch is built.

package import Bytes

/// A single contiguous write to the file.
package struct PageWrite: Sendable {
    /// The file offset in bytes.
    package let offset: Int
    /// One or more whole pages, holding a node or the zeros that erase a free page. The bytes are borrowed, and stay
    /// valid until the batch is durable (BoltFile-B2).
    package let bytes: ByteView

    package init(offset: Int, bytes: ByteView) {
        self.offset = offset
        self.bytes = bytes
    }
}

/// Everything that one commit has to write, in the order of the steps above.
package struct PageBatch: Sendable {
    /// The ID of the transaction that this batch makes durable. Consecutive batches have consecutive IDs.
    package let transaction: UInt64
    /// The length to resize the file to before writing, or nil to leave it as it is.
    package let fileLength: Int?
    /// The pages to write, sorted by offset. They never overlap.
    package let pages: [PageWrite]
    /// The meta page, which must not be written until after the first fsync. The batch owns these bytes.
    package let meta: ByteSlice
    /// The meta page's file offset in bytes.
    package let metaOffset: Int

    /// The total number of bytes to write, including the meta page.
    package var byteCount: Int { pages.reduce(meta.count) { $0 + $1.bytes.count } }
}
