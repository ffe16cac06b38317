// Copying.swift: copying a whole file while the writer continues.
//
// A new member receives the state as a copy of this file, and a backup is such a copy too. The copy consists of the
// pages of a pinned version, from the first one to the high-water mark, free pages included. Nothing is searched or
// converted, so copying is as fast as the disk and the network. Only the two meta pages are created anew, because
// the writer may be overwriting one of those in the file at this moment:
//
//     page 0   the pinned meta, transaction T
//     page 1   the same, but with transaction T - 1, so that a reader of the copy chooses page 0
//     page 2.. the bytes of the mapping
//
// The writer may overwrite free pages while they are being sent. Their content does not matter, because the tree of
// the copy does not refer to them.
//
// COST     The returned pieces are views of the mapping; only the meta pages take memory.
// READ NEXT  RawPages.swift: reading a file whose tree is damaged.

package import Bytes

/// Returns a pinned version as the bytes of a file, piece by piece. Keep the version pinned until the end.
package struct CopyStream: Sendable {
    private let version: FrozenVersion
    private let metas: ByteSlice
    /// The number of bytes returned so far.
    package private(set) var position = 0

    package init(_ version: FrozenVersion) {
        self.version = version
        var older = version.meta
        if older.transaction > 0 { older.transaction -= 1 }
        var bytes = ByteBuffer(capacity: 2 * older.pageSize)
        bytes.append(version.meta.encoded(asPage: 0))
        bytes.append(older.encoded(asPage: 1))
        metas = bytes.slice()
    }

    /// The length of the whole copy.
    package var byteCount: Int { version.byteCount }

    /// The next bytes, at most `limit`; nil at the end. Valid as long as this stream exists and the version is
    /// pinned.
    package mutating func next(upTo limit: Int) -> ByteView? {
        precondition(limit > 0, "a piece of \(limit) bytes")
        guard position < byteCount else { return nil }
        let start = position
        let isMeta = start < metas.count
        position = min(start + limit, isMeta ? metas.count : byteCount)
        return isMeta ? metas.view[start..<position] : version.mapping[start..<position]
    }
}
