// History.swift: reading the bucket `key` in revision order.
//
// Startup, compaction and hashing all scan the stored revisions in the order in which they were written. This
// cursor decodes the revision from each stored key, and throws an error if a key is not a revision.
//
//     2_0   3_0   4_0   5_0 t   6_0   6_1
//                 ^ history.stored            history.value: the encoded pair, as a view of the page
//
// READ NEXT  Compaction.swift: deleting old revisions.

package import Backend
import BoltFile
package import Bytes
package import EtcdAPI
import Identifiers

/// A position in the history. Valid until the backend changes.
package struct History {
    private var cursor: Cursor
    /// False after the last revision.
    package private(set) var isValid = false
    package private(set) var stored = StoredKey(KeyRevision(main: .zero, sub: 0))

    /// Starts at the first revision that is >= `first`.
    package init(of backend: borrowing Backend, from first: KeyRevision) throws(StoreError) {
        let start = StoredKey(first).bytes
        cursor = try onFile { () throws(BoltError) in
            var cursor = try backend.tree(.key).cursor()
            _ = try start.withView { (key) throws(BoltError) in try cursor.seek(key) }
            return cursor
        }
        try decodeKey()
    }

    /// The encoded key-value pair. For a deletion it contains only the key.
    @inline(__always)
    package var value: ByteView { cursor.value }
    package var storedBytes: ByteView { cursor.key }

    /// The pair, decoded as a view without copying.
    @inline(__always)
    package func keyValue() throws(StoreError) -> KeyValue.View {
        try KeyValue.View(stored: cursor.value, at: stored.revision)
    }

    @inline(__always)
    package mutating func next() throws(StoreError) {
        try onFile { () throws(BoltError) in try cursor.next() }
        try decodeKey()
    }

    @inline(__always)
    private mutating func decodeKey() throws(StoreError) {
        isValid = cursor.isValid
        guard isValid else { return }
        guard let stored = StoredKey(cursor.key) else {
            throw .corrupt(revision: nil, why: "the key \(cursor.key.hex) is not a revision")
        }
        self.stored = stored
    }
}
