// KeyRevision.swift: the revision of one change, and its encoding in the file.
//
// Each log entry that puts or deletes keys creates one main revision. The entry may change several keys, one after
// the other; the sub revision counts these changes from 0. Main and sub revision together identify one version of one
// key. They are also the key under which it is stored in the bucket `key`:
//
//     0                          8    9                         17   18
//     +--------------------------+----+-------------------------+----+
//     | main, 8 bytes big-endian | _  | sub, 8 bytes big-endian | t  |      "t" only for a deletion
//     +--------------------------+----+-------------------------+----+
//
// The numbers are big-endian, so the byte order of the keys is the order in which the changes were made. New
// revisions are added at the end of the bucket, and a watcher that missed events continues reading where it
// stopped.
//
// Because the deletion mark is in the key, a scan recognises a deletion without decoding the value, and a deletion
// cannot be confused with a put of an empty value. (The value of a deletion contains only the name of the deleted key.)
//
// IN ETCD    server/storage/mvcc/revision.go: Revision, BucketKey.
// READ NEXT  KeyIndex.swift: finding the revisions of a key.

package import Bytes
package import Identifiers

/// Identifies one change: the revision, and the position within it.
@frozen
package struct KeyRevision: Hashable, Comparable, Sendable, BitwiseCopyable {
    /// The revision, shared by all changes of one log entry.
    package var main: Revision
    /// The position among the changes of that entry, from 0.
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

/// A key of the bucket `key`, decoded.
package struct StoredKey: Hashable, Sendable {
    package var revision: KeyRevision
    /// Whether the change is a deletion.
    package var isTombstone: Bool

    package init(_ revision: KeyRevision, isTombstone: Bool = false) {
        self.revision = revision
        self.isTombstone = isTombstone
    }

    /// Returns nil if the bytes are not a valid revision.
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

    /// The encoded key: 17 bytes, or 18 for a deletion.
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
