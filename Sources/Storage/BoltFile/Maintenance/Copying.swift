// Copying.swift: copying the whole file without blocking the writer.
//
// Both a backup and the snapshot sent to a new member are copies of the database file. A plain file copy could mix
// pages from different transactions, so we copy a pinned version, whose pages the writer won't reuse. We send every
// page up to its high-water mark, even the free ones. There's nothing to traverse or convert, so copying runs as fast
// as the disk and network allow:
//
//     page 0   the pinned version's meta page, for transaction T
//     page 1   the same, but labeled as transaction T - 1
//     page 2.. straight from the memory-mapped file
//
// The writer may overwrite a free page while we're sending it. That's harmless, because nothing in the copied tree
// refers to it.
//
// COST     Only the meta pages take memory. All other chunks are views of the mapping.
// READ NEXT  RawPages.swift: reading a file whose tree is corrupt.

package import Bytes

/// Streams a pinned version as a database file, one chunk at a time. Keep the version pinned until you're done.
package struct CopyStream: Sendable {
    private let version: FrozenVersion
    private let metas: ByteSlice
    /// The number of bytes returned so far.
    package private(set) var position = 0

    package init(_ version: FrozenVersion) {
        self.version = version

        // Pinning doesn't protect the two meta pages. Every commit overwrites one of them, so the ones in the file
        // could be half written or point to a newer tree. We generate our own instead, and give page 1 the lower
        // transaction number so that whoever opens the copy picks page 0.
        var older = version.meta
        if older.transaction > 0 { older.transaction -= 1 }
        var bytes = ByteBuffer(capacity: 2 * older.pageSize)
        bytes.append(version.meta.encoded(asPage: 0))
        bytes.append(older.encoded(asPage: 1))
        metas = bytes.slice()
    }

    /// The length of the whole copy.
    package var byteCount: Int { version.byteCount }

    /// Returns the next chunk of up to `limit` bytes, or nil at the end. The chunk is valid as long as this stream
    /// exists and the version stays pinned.
    package mutating func next(upTo limit: Int) -> ByteView? {
        precondition(limit > 0, "a piece of \(limit) bytes")
        guard position < byteCount else { return nil }
        let start = position
        let isMeta = start < metas.count
        position = min(start + limit, isMeta ? metas.count : byteCount)
        return isMeta ? metas.view[start..<position] : version.mapping[start..<position]
    }
}
