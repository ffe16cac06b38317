// LastVersion.swift: finding the last value of a key in a snapshot, even if the key was deleted.
//
// A deletion only adds a tombstone to the history. The value before it stays in the file until a compaction.
//
// COST     One pass over the history.
// READ NEXT  DryStart.swift

package import Bytes
internal import EtcdAPI
package import Identifiers
internal import MVCC
internal import Protobuf

/// A key's last value, with the revisions at which it was written and, if applicable, deleted.
package struct LastVersion {
    package let value: ByteSlice
    package let written: Revision
    package var deleted: Revision?
}

extension SavedDatabase {
    /// Returns the key's last value, ignoring changes after `limit`. Nil if the history has none.
    package func lastVersion(of key: ByteSlice, upTo limit: Revision?) throws -> LastVersion? {
        let backend = try backend()
        defer { withExtendedLifetime(backend) {} }

        // The history is ordered by revision rather than by key, so we scan it from the start and keep the last match.
        var history = try RevisionCursor(of: backend, from: KeyRevision(main: .zero, sub: 0))
        var last: LastVersion?
        while history.isValid {
            let revision = history.stored.revision.main
            if let limit, revision > limit { break }

            if try history.keyValue().key == key.view {
                if history.stored.isTombstone {
                    last?.deleted = revision
                } else {
                    last = LastVersion(value: ByteSlice(copying: try history.keyValue().value), written: revision)
                }
            }
            try history.next()
        }
        return last
    }
}
