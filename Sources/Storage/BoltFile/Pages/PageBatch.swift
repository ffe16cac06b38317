// PageBatch.swift: the writes that make one commit durable.
//
// The tree code does no I/O. To commit a transaction it returns the changed pages as a batch and continues with the
// next transaction. Meanwhile a thread of the server, or the simulated disk of the simulator, executes these steps:
//
//     1  give the file the length `fileLength`, if it is not nil
//     2  write all `pages`                                no page of the previous state is overwritten
//     3  sync                                             the new pages are on disk ...
//     4  write `meta`                                     ... before the meta page refers to them
//     5  sync
//     6  call `becameDurable(transaction)`                the tree code releases its memory of these pages
//
// Without step 3 the disk may write the meta page first. If the power fails then, the file refers to a root page that
// was never written.
//
// RULES    BoltFile-B1  Batches are executed one after another, in the order of their transactions. The tree of a batch
//              also contains pages that earlier batches write, so its meta page must not reach the disk before them.
//          BoltFile-B2  The memory that the views refer to remains valid until `becameDurable` is called for the batch.
//          BoltFile-B3  After any I/O error, nothing more is written, `becameDurable` is not called, and the member
//              stops. The file still contains a committed state, which a restart will find.
//
// COST     One array per batch. It is sorted by offset, so that one `pwritev` can write neighbouring pages.
// READ NEXT  Commit.swift: how a batch is made.

package import Bytes

/// Bytes to write at one position of the file.
package struct PageWrite: Sendable {
    /// The position in the file, in bytes.
    package let offset: Int
    /// A node: one page or several. Valid until the batch is durable (BoltFile-B2).
    package let bytes: ByteView

    package init(offset: Int, bytes: ByteView) {
        self.offset = offset
        self.bytes = bytes
    }
}

/// The writes of one commit, in the order in which the steps above use them.
package struct PageBatch: Sendable {
    /// The transaction that this batch makes durable. Each batch has the number after the previous one's.
    package let transaction: UInt64
    /// The length to give the file before writing; nil if it stays as it is.
    package let fileLength: Int?
    /// The pages to write, in ascending order and without overlaps.
    package let pages: [PageWrite]
    /// The meta page, to be written after the first sync. The batch owns these bytes.
    package let meta: ByteSlice
    /// The position of the meta page in the file, in bytes.
    package let metaOffset: Int

    /// The number of bytes written by the whole batch.
    package var byteCount: Int { pages.reduce(meta.count) { $0 + $1.bytes.count } }
}
