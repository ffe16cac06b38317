// RevisionCursor.swift: scanning the `key` bucket in revision order.
//
// Startup, compaction, hashing and watchers that are catching up all read changes in the order they were made. The
// `key` bucket is already sorted that way, so `RevisionCursor` is just a thin wrapper around a B+tree cursor. It
// decodes each bucket key into a revision, and reports corruption if it can't.
//
//     2_0   3_0   4_0   5_0 t   6_0   6_1
//                 ^ history.stored            history.value: the encoded key-value pair, borrowed from its page
//
// READ NEXT  Compaction.swift: deleting old revisions.

package import Backend
import BoltFile
package import Bytes
package import EtcdAPI
import Identifiers

/// A cursor over the store's history. Modifying the backend invalidates it.
package struct RevisionCursor {
    private var cursor: Cursor
    /// False once the cursor has moved past the last change.
    package private(set) var isValid = false
    /// The current change's revision, and whether it's a tombstone. Only meaningful while `isValid` is true.
    package private(set) var stored = StoredKey(KeyRevision(main: .zero, sub: 0))

    /// Positions the cursor on the earliest change at or after `first`.
    package init(of backend: borrowing Backend, from first: KeyRevision) throws(StoreError) {
        let start = StoredKey(first).bytes
        cursor = try onFile { () throws(BoltError) in
            var cursor = try backend.tree(.key).cursor()
            _ = try start.withView { (key) throws(BoltError) in try cursor.seek(key) }
            return cursor
        }
        try decodeKey()
    }

    /// The encoded key-value pair. For a tombstone, it contains only the key.
    @inline(__always)
    package var value: ByteView { cursor.value }
    /// The raw bucket key that `stored` was decoded from.
    package var storedBytes: ByteView { cursor.key }

    /// Decodes the current key-value pair without copying its bytes.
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
