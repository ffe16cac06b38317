// KeyRevision.swift: how a change is identified, and how that ID is encoded on disk.
//
// A revision alone isn't enough to identify a change, because one Raft log entry can change several keys. They all
// share the entry's main revision, and a sub revision numbers them from 0. Together, the two identify one version of
// one key. The backend's `key` bucket stores that version under these two numbers, rather than under the client's key:
//
//     0                          8    9                         17   18
//     +--------------------------+----+-------------------------+----+
//     | main, 8 bytes big-endian | _  | sub, 8 bytes big-endian | t  |      "t" only for a tombstone
//     +--------------------------+----+-------------------------+----+
//
// The B+tree sorts its keys byte by byte, and big-endian numbers make that the same as chronological order: 255 (00 ff)
// sorts before 256 (01 00). So new revisions always go at the end of the bucket, and a watcher that missed events can
// just scan forward from where it left off.
//
// A tombstone records a delete, and its value holds nothing but the deleted key. Because the "t" marker is part of the
// bucket key, a scan can spot a tombstone without decoding the value, and can't mistake it for a put of an empty value.
//
// IN ETCD    server/storage/mvcc/revision.go: Revision, BucketKey.
// READ NEXT  KeyIndex.swift: finding a key's revisions.

package import Bytes
package import Identifiers

/// Identifies a change by its revision and its position within that revision.
@frozen
package struct KeyRevision: Hashable, Comparable, Sendable, BitwiseCopyable {
    /// The revision that clients see. All changes made by one log entry share it.
    package var main: Revision
    /// The change's position within the revision, starting at 0.
    package var sub: Int64

    package init(main: Revision, sub: Int64) {
        self.main = main
        self.sub = sub
    }

    package static func < (left: KeyRevision, right: KeyRevision) -> Bool {
        left.main == right.main ? left.sub < right.sub : left.main < right.main
    }
}

extension KeyRevision: CustomStringConvertible {
    /// The notation that etcd uses, such as "6_1".
    package var description: String { "\(main.rawValue)_\(sub)" }
}

/// A decoded key from the backend's `key` bucket.
package struct StoredKey: Hashable, Sendable {
    package var revision: KeyRevision
    /// Whether the change is a deletion.
    package var isTombstone: Bool

    package init(_ revision: KeyRevision, isTombstone: Bool = false) {
        self.revision = revision
        self.isTombstone = isTombstone
    }

    /// Decodes a bucket key, or returns nil if it's malformed.
    @inline(__always)
    package init?(_ bytes: ByteView) {
        guard bytes.count == 17 || bytes.count == 18, bytes[8] == UInt8(ascii: "_") else { return nil }
        guard bytes.count == 17 || bytes[17] == UInt8(ascii: "t") else { return nil }
        let main: Int64 = bytes.bigEndian(at: 0)
        let sub: Int64 = bytes.bigEndian(at: 9)
        guard main >= 0, sub >= 0, sub <= KeyIndex.maximumSub else { return nil }
        revision = KeyRevision(main: Revision(rawValue: main), sub: sub)
        isTombstone = bytes.count == 18
    }

    /// The encoded key: 17 bytes, or 18 for a tombstone.
    @inline(__always)
    package var bytes: ShortBytes {
        var bytes = ShortBytes()
        bytes.append(bigEndian: UInt64(bitPattern: revision.main.rawValue))
        bytes.append(UInt8(ascii: "_"))
        bytes.append(bigEndian: UInt64(bitPattern: revision.sub))
        if isTombstone { bytes.append(UInt8(ascii: "t")) }
        return bytes
    }
}
