// Row.swift: one stored change to one key, and how far salvage can trust it.
//
// etcd's database doesn't overwrite a key's value. Each put or deletion adds a row to the `key` bucket, stored under
// its revision. A revision has two parts, which we write as 6_0: the main revision counts transactions, and the sub
// revision counts the changes within one. Rows stay until a compaction deletes the ones that have been superseded.
//
// Database pages have no checksums, so salvage checks that each row it reads is plausible, and then records what the
// write-ahead log (WAL) and other copies of the row say about it.
//
// READ NEXT  WALScanner.swift

internal import Bytes
internal import EtcdAPI
internal import Identifiers
internal import MVCC
internal import Protobuf

/// A put or deletion of one key. It doesn't own its bytes, which usually point into a source file.
struct Row {
    /// The row's key in the database: its revision, and whether it's a deletion (a tombstone).
    let stored: StoredKey
    /// The key that the client changed.
    let key: ByteView
    /// The encoded `KeyValue`.
    let bytes: ByteView
    /// Whether the checksum of a WAL record or a backup covers the row.
    var isVerified = false
    /// Whether the row shows signs of corruption, such as a zeroed sector or a copy that differs.
    var isSuspect = false
    /// Whether the row is proven corrupt: we have every log entry that could have written it, and none did.
    var isRefuted = false
    /// The first page of the B+tree leaf that the row was read from.
    var page: UInt32 = 0
    /// The offset at which `bytes` starts within its disk sector.
    var offsetInSector: UInt16 = 0

    /// A revision, version or log index this high can only be corrupt, and could make our arithmetic overflow.
    static let maxPlausibleNumber: Int64 = 1 << 61
    /// An empty store is at revision 1, so this is the revision of its first write.
    static let firstRevision: Int64 = 2

    /// Decodes a row, or returns nil if no member could have written it.
    init?(_ stored: StoredKey, _ bytes: ByteView) {
        guard let keyValue = try? KeyValue.View(decoding: bytes), !keyValue.key.isEmpty else { return nil }
        let main = stored.revision.main
        guard (Self.firstRevision..<Self.maxPlausibleNumber).contains(main.rawValue) else { return nil }

        if stored.isTombstone {
            guard keyValue.version == 0, keyValue.value.isEmpty else { return nil }
        } else {
            // A put repeats the revision that it's stored under, which exposes most misplaced bytes.
            guard keyValue.modRevision == main else { return nil }
            guard keyValue.createRevision > .zero, keyValue.createRevision <= main else { return nil }
            guard (1..<Self.maxPlausibleNumber).contains(keyValue.version) else { return nil }
        }

        self.stored = stored
        self.bytes = bytes
        key = keyValue.key
    }

    var revision: KeyRevision { stored.revision }
    /// The main revision, which is the one that clients see.
    var main: Int64 { stored.revision.main.rawValue }
    var isPut: Bool { !stored.isTombstone }
    /// The row's fields, decoded on each access.
    var keyValue: KeyValue.View { (try? KeyValue.View(decoding: bytes)) ?? KeyValue.View() }

    /// Whether the two rows are byte-for-byte copies, wherever they were found.
    func isSame(as other: Row) -> Bool { stored == other.stored && bytes == other.bytes }
}

extension [Row] {
    /// Moves the suspect rows to the end, so that adding the rows to an image prefers a clean copy of each.
    func withSuspectRowsLast() -> [Row] { sorted { !$0.isSuspect && $1.isSuspect } }
}

extension KeyRevision {
    /// The first change in a main revision.
    init(first main: Int64) { self.init(main: Revision(rawValue: main), sub: 0) }

    /// Sorts before every row.
    static let start = KeyRevision(first: 0)
    /// Sorts after every row. It's the upper bound of an open-ended range.
    static let end = KeyRevision(first: .max)

    /// The next change in the same transaction.
    var successor: KeyRevision { KeyRevision(main: main, sub: sub + 1) }

    /// Whether this change can come directly after the other, in the same transaction or the next.
    func follows(_ other: KeyRevision) -> Bool {
        self == other.successor || self == KeyRevision(first: other.main.rawValue + 1)
    }
}
