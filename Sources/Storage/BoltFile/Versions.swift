// Versions.swift: reading one state of the file while the writer continues.
//
// Sending a snapshot to a new member, hashing the whole store and making a backup take seconds, and the store
// changes in the meantime. Pages in use are never overwritten, so the meta page of one moment is enough to read the
// whole state of that moment. The writer only has to know that the version is in use, so that it does not reuse its
// pages. This is called pinning:
//
//     writer  pin() -> version 31 ............................. unpin(version 31)
//             transactions 32, 33, 34 free pages of 31's tree:  they can be reused from here on
//     reader  on any thread: tree, cursor, check, copy; needs no lock, because these pages never change
//
// A version contains only what is on disk, not the changes that are still in memory. To read the latest state,
// commit, wait for `becameDurable`, and then call `pin`.
//
// RULES    BoltFile-V1  Pages freed by transactions after the pinned one are not reused before `unpin`.
//          BoltFile-V2  The caller must keep the file mapped as long as any version is in use.
// COST     Pinning adds one small array element. While a version is pinned, the file may grow, because freed pages
//          cannot be reused.
// READ NEXT  Defragmentation.swift: making the file smaller.

package import Bytes

/// One committed state of a file. It can be sent to any thread.
package struct FrozenVersion: Sendable {
    /// The memory-mapped file. The pages of this version do not change (BoltFile-V1, BoltFile-V2).
    let mapping: ByteView
    package let meta: Meta

    init(mapping: ByteView, meta: Meta) {
        self.mapping = mapping
        self.meta = meta
    }

    /// The newest state of a file that no process is writing. For tools and read-only files.
    package init(mapping: ByteView, fileLength: Int) throws(BoltError) {
        self.init(mapping: mapping, meta: try Meta.newest(in: mapping, fileLength: fileLength))
    }

    var source: PageSource {
        PageSource(mapping: mapping, pageSize: meta.pageSize, highWater: meta.highWater, lookup: PageLookup())
    }

    /// The bucket that contains all others.
    package var root: Tree { Tree(source: source, root: meta.root, sequence: meta.sequence) }

    /// The size of all pages, used or free.
    package var byteCount: Int { Int(meta.highWater) * meta.pageSize }

    /// The content of both meta pages, nil where damaged. For tools and tests.
    package var metas: (first: Meta?, second: Meta?) { Meta.both(in: mapping.prefix(byteCount)) }
}

extension BoltFile {
    /// The newest state on disk. Its pages are not reused until `unpin` is called. Balance each call with `unpin`.
    package mutating func pin() -> FrozenVersion {
        if let position = pins.firstIndex(where: { $0.transaction == durable.transaction }) {
            pins[position].users += 1
        } else {
            pins.append((durable.transaction, durable.highWater, 1))
        }
        return FrozenVersion(mapping: mapping, meta: durable)
    }

    /// Ends one use of a pinned version.
    package mutating func unpin(_ version: FrozenVersion) {
        guard let position = pins.firstIndex(where: { $0.transaction == version.meta.transaction }) else {
            preconditionFailure("BoltFile-V1: version \(version.meta.transaction) is not pinned")
        }
        pins[position].users -= 1
        if pins[position].users == 0 {
            pins.remove(at: position)
            releasePages()
        }
    }
}
