// PinnedVersions.swift: reading the database file for minutes while the member continues to write it.
//
// A pinned version is the database as of one transaction. Its pages are not reused until `unpin`, so its reader sees
// none of the later changes. Three operations pin one: a backup by an operator, a hash of the whole file, and a
// snapshot for a follower.
//
//     transaction 80   pinned by a backup    page 7: a = 1
//     transaction 81   put a 2               page 9: a = 2, because page 7 must stay as it is
//     unpin                                  page 7 is free
//
// READ NEXT  MemberSnapshots.swift

import Backend
import BoltFile

struct PinnedVersions {
    /// The transactions of the pinned versions, once for each reader.
    private var current: [UInt64] = []
    /// The same for versions of a database that was replaced while they were pinned.
    private var replaced: [UInt64] = []

    /// The number of readers of pinned versions.
    var count: Int { current.count + replaced.count }

    mutating func pin(_ backend: inout Backend) -> FrozenVersion {
        let version = backend.pin()
        current.append(version.meta.transaction)
        return version
    }

    /// A version is known only by the number of its transaction. If a replaced database and the current one both have
    /// a pinned version with this number, either reader may be the one that has finished. Releasing the replaced one
    /// first is safe: at worst, the current one keeps its pages until the other reader has finished, too.
    mutating func unpin(_ version: FrozenVersion, in backend: inout Backend) {
        if let position = replaced.firstIndex(of: version.meta.transaction) {
            replaced.remove(at: position)
        } else if let position = current.firstIndex(of: version.meta.transaction) {
            current.remove(at: position)
            backend.unpin(version)
        }
    }

    /// Remembers that the pinned versions belong to a database that is replaced.
    mutating func noteReplacement() { replaced += exchange(&current, with: []) }
}
