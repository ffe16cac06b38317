// Versions.swift: reading a consistent snapshot of the file while the writer carries on.
//
// Sending a snapshot to a new member, hashing the store or taking a backup can take seconds, and the store keeps
// changing in the meantime. Copy-on-write makes this easy. A commit leaves the previous tree intact, so a copy of a
// meta page is all a reader needs to see the whole database as of that commit. We call this a version, and it plays the
// role of bbolt's read transaction. The only catch is that the writer eventually reuses old pages, so the reader has to
// pin its version to prevent that:
//
//     writer  pin() -> version 31 ............................. unpin(version 31)
//             transactions 32, 33, 34 free pages of 31's tree:  they can be reused from here on
//     reader  on any thread: tree, cursor, check, copy; needs no lock, because these pages never change
//
// A version only includes durable commits, not changes that are still in memory. To read the latest state, commit, wait
// for `becameDurable`, and then call `pin`.
//
// RULES    BoltFile-V1  Pages freed by transactions newer than a pinned version aren't reused until it's unpinned.
//          BoltFile-V2  The caller must keep the file mapped for as long as any version is in use.
// COST     A pin is just one small array element. But the file may grow while it's held, because the pages that later
//          transactions free can't be reused.
// READ NEXT  Defragmentation.swift: shrinking the file.

package import Bytes

/// A read-only snapshot of the file as of one commit. Any thread can read it without locking.
package struct FrozenVersion: Sendable {
    /// The file's memory mapping. While this version is pinned, its pages stay unchanged (BoltFile-V1) and mapped
    /// (BoltFile-V2).
    let mapping: ByteView
    package let meta: Meta

    init(mapping: ByteView, meta: Meta) {
        self.mapping = mapping
        self.meta = meta
    }

    /// Opens a file's latest commit, for tools and read-only files. This doesn't pin anything, so no process may be
    /// writing to the file.
    package init(mapping: ByteView, fileLength: Int) throws(BoltError) {
        self.init(mapping: mapping, meta: try Meta.newest(in: mapping, fileLength: fileLength))
    }

    var source: PageSource {
        PageSource(mapping: mapping, pageSize: meta.pageSize, highWater: meta.highWater, lookup: PageLookup())
    }

    /// The root bucket, which contains all the others.
    package var root: Tree { Tree(source: source, root: meta.root, sequence: meta.sequence) }

    /// The total size of all pages, used or free.
    package var byteCount: Int { Int(meta.highWater) * meta.pageSize }

    /// Both meta pages as they are in the file now, with nil for a corrupt one. For tools and tests.
    package var metas: (first: Meta?, second: Meta?) { Meta.both(in: mapping.prefix(byteCount)) }
}

extension BoltFile {
    /// Returns a snapshot of the latest durable commit and protects its pages from reuse. Every call must be balanced
    /// by a call to `unpin`.
    package mutating func pin() -> FrozenVersion {
        // This commit's tree is still intact, because only later transactions can have freed its pages and none of
        // those is durable yet. Recording a pin makes `releasePages` keep it that way. Readers of the same commit share
        // one pin.
        if let position = pins.firstIndex(where: { $0.transaction == durable.transaction }) {
            pins[position].readers += 1
        } else {
            pins.append((durable.transaction, durable.highWater, 1))
        }
        return FrozenVersion(mapping: mapping, meta: durable)
    }

    /// Releases a version returned by `pin`. The caller must not read from it afterward.
    package mutating func unpin(_ version: FrozenVersion) {
        guard let position = pins.firstIndex(where: { $0.transaction == version.meta.transaction }) else {
            preconditionFailure("BoltFile-V1: version \(version.meta.transaction) is not pinned")
        }
        pins[position].readers -= 1
        if pins[position].readers == 0 {
            // That was the last reader, so any pages that were only waiting for this version can now be reused.
            pins.remove(at: position)
            releasePages()
        }
    }
}
