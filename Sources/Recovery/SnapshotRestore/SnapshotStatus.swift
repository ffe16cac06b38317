// SnapshotStatus.swift: computes the summary that `snapshot status` prints for a saved snapshot.
//
// Operators use the summary to check a backup before they rely on it: the revision shows how recent it is, and the hash
// shows whether two copies have the same contents. This code does no I/O, so it also runs in the browser sandbox. For a
// real file, OfflineData/SavedDatabase.swift opens the database and passes it in.
//
// READ NEXT  Salvage.swift, for when there is no intact snapshot

package import Backend
package import BoltFile
internal import Bytes
internal import GoText
package import Identifiers
internal import MVCC

/// The hash, revision, key count and size of a saved snapshot.
package struct SnapshotStatus {
    /// A hash of the database's contents. Free pages don't affect it.
    package let hash: UInt32
    package let revision: Revision
    /// The number of keys, counted the same way as by the etcd version that wrote the file.
    package private(set) var keys: Int
    /// The size of the database.
    package let bytes: Int
    /// The version of the file's schema, or nil for etcd 3.5 and earlier, which don't record one.
    package let storageVersion: String?

    /// Reads the whole database. Both arguments must refer to the same file, and its B+tree must be intact.
    package init(of version: FrozenVersion, _ backend: borrowing Backend) throws(RestoreError) {
        do throws(BoltError) {
            var hasher = try DatabaseHash(of: version, .file)
            try hasher.finish()
            hash = hasher.hash
            revision = hasher.revision
            keys = hasher.keyCount
            bytes = version.byteCount
            let key: ByteSlice = "storageVersion"
            storageVersion = try backend.get(key.view, in: .meta)?.lossyText
        } catch { throw RestoreError(description: error.description) }

        // Up to 3.5, etcd counts the entries in every bucket, including old revisions of keys, as we just did. Since
        // 3.6, it only counts the keys that a client would see, so we have to load the store.
        guard storageVersion != nil else { return }
        do throws(StoreError) {
            keys = try Store(restoring: backend, seed: 0).existingKeyCount
        } catch { throw RestoreError(description: error.description) }
    }

    /// The values to print in the `simple` and `table` output formats, in column order.
    package var cells: [String] {
        [String(hash, radix: 16), "\(revision)", "\(keys)", GoText.size(Int64(bytes)), storageVersion].compactMap { $0 }
    }
}
