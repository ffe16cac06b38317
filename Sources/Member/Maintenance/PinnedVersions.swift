// PinnedVersions.swift: reading a consistent database file while the member keeps writing to it.
//
// A backup, a whole-file hash or a snapshot for a follower can take minutes, and we can't stop writes for that long.
// Instead, the reader pins a version: a read-only snapshot of the B+tree as of one transaction, like a read transaction
// in bbolt. Writes copy pages rather than changing them, and a pinned version's pages aren't reused until `unpin`, so
// the reader never sees a later change:
//
//     transaction 80   pinned by a backup    page 7: a = 1
//     transaction 81   put a 2               page 9: a = 2, because page 7 must stay as it is
//     unpin                                  page 7 is free
//
// READ NEXT  MemberSnapshots.swift

import Backend
import BoltFile

/// Tracks the pinned versions, including those that outlive their database when the leader's snapshot replaces it.
struct PinnedVersions {
    /// The transaction numbers pinned in the current database, one element per reader.
    private var current: [UInt64] = []
    /// The transaction numbers still pinned in databases that have since been replaced.
    private var replaced: [UInt64] = []

    /// The number of readers of pinned versions.
    var count: Int { current.count + replaced.count }

    /// Pins the latest durable version. The caller must `unpin` it, or its pages can never be reused.
    mutating func pin(_ backend: inout Backend) -> FrozenVersion {
        let version = backend.pin()
        current.append(version.meta.transaction)
        return version
    }

    /// Releases one reader's pin, whether it's on the current database or a replaced one.
    mutating func unpin(_ version: FrozenVersion, in backend: inout Backend) {
        // We identify a version only by its transaction number. If transaction 80 is pinned in both a replaced database
        // and the current one, we can't tell which reader has finished, so we assume it's the old one. At worst, the
        // current database keeps its pages until both are done. Guessing the other way could free pages that are still
        // being read.
        if let position = replaced.firstIndex(of: version.meta.transaction) {
            replaced.remove(at: position)
        } else if let position = current.firstIndex(of: version.meta.transaction) {
            current.remove(at: position)
            backend.unpin(version)
        }
    }

    /// Records that the database is being replaced, so the existing pins aren't released on the new backend.
    mutating func noteReplacement() { replaced += exchange(&current, with: []) }
}
