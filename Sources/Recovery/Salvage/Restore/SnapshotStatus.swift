// SnapshotStatus.swift: what `snapshot status` says about a saved database.
//
// This is the last file of the module. OfflineData/SavedDatabase.swift gives it a real file.

package import Backend
package import BoltFile
internal import Bytes
internal import GoText
package import Identifiers
internal import MVCC

package struct SnapshotStatus {
    /// Over everything in the file, except the free pages.
    package let hash: UInt32
    package let revision: Revision
    /// Counted as the etcdutl of the file's version does: since 3.6, the keys that a client would see, and before, the
    /// entries of all buckets, including old revisions of keys.
    package private(set) var keys: Int
    package let bytes: Int
    /// Nil for a file of etcd 3.5 or earlier.
    package let storageVersion: String?

    /// Both arguments read the same file, whose tree must be correct.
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

        guard storageVersion != nil else { return }
        do throws(StoreError) {
            keys = try Store(restoring: backend, seed: 0).existingKeyCount
        } catch { throw RestoreError(description: error.description) }
    }

    /// The columns of the formats `simple` and `table`.
    package var cells: [String] {
        [String(hash, radix: 16), "\(revision)", "\(keys)", GoText.size(Int64(bytes)), storageVersion].compactMap { $0 }
    }
}
