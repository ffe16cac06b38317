// KeyIndex.swift: the in-memory index that maps each key to its revisions.
//
// The backend stores key-value pairs by revision, but clients ask for them by key, so a read first asks the index which
// revision to fetch. Each key has one record in the index, which we call its row. One data structure holds the rows,
// and two more find them:
//
//     KeyTable       the rows, each with the revisions that changed its key
//     KeyHashTable   a hash table from key to row                             for reads, puts and compares of one key
//     KeyOrder       a B+tree of row numbers, sorted by key                   for key ranges
//
// This file keeps the three consistent. A key enters all of them on its first put. Deleting it only records a tombstone
// (a deletion marker), since clients can still read its old revisions. It takes a compaction to remove the key.
//
// COST     79 MB for a million 8-byte keys. Each takes 40 bytes for its row, 8 for the key itself, 17 in KeyHashTable
//          and 14 in KeyOrder.
// IN ETCD    server/storage/mvcc/index.go: treeIndex, a B-tree with one keyIndex per key.
// READ NEXT  KeyTable.swift: what's in a row.

import Bytes
import Containers
import Identifiers

struct KeyIndex: ~Copyable {
    /// The largest sub revision that a row can store.
    static let maximumSub: Int64 = (1 << 30) - 1

    private(set) var table = KeyTable()
    private var hashTable: KeyHashTable
    private var order = KeyOrder()
    /// The revision of the keyless placeholder that `bumpRevision` writes to bump a restored database's revision, if
    /// there is one (IndexRestore.swift).
    var bumpedRevision: KeyRevision?

    /// Creates an empty index. `seed` randomizes the key hashes (KeyHashTable.swift).
    init(seed: UInt64) { hashTable = KeyHashTable(seed: seed) }

    var seed: UInt64 { hashTable.seed }

    /// The number of keys, including deleted ones that haven't been compacted yet.
    var count: Int { table.count }
    /// An exclusive upper bound on row numbers. Some of the rows below it may be free.
    var rowLimit: Int { table.rows.count }
    /// The memory used by the index.
    var byteCount: Int { table.byteCount + hashTable.byteCount + order.byteCount }

    // MARK: Lookup

    @inline(__always)
    func row(of key: ByteView) -> UInt32? { hashTable.find(key, in: table) }

    /// Returns the revision of the key's latest put or tombstone at or before `revision`. An empty key refers to the
    /// revision bump's placeholder, which is returned regardless of `revision`.
    func newestChange(of key: ByteView, at revision: Int64) -> KeyRevision? {
        guard !key.isEmpty else { return bumpedRevision }
        return row(of: key).flatMap { table.newestChange($0, at: revision)?.revision }
    }

    /// Returns the put that a read at `revision` sees, or nil if the key didn't exist then. Within `revision` itself,
    /// only sub revisions below `sub` are visible.
    @inline(__always)
    func find(_ key: ByteView, at revision: Int64, before sub: Int64 = .max) -> FoundChange? {
        guard let row = hashTable.find(key, in: table) else { return nil }
        return table.find(row, at: revision, before: sub)
    }

    /// Whether the row's key exists at `revision`. A free row returns false.
    func exists(_ row: UInt32, at revision: Int64) -> Bool {
        table.isUsed(row) && table.find(row, at: revision) != nil
    }

    /// Returns the row's key as a view (borrowed bytes), which is valid until the index changes.
    @inline(__always)
    func key(_ row: UInt32) -> ByteView { table.key(row) }

    /// A cursor over a range's rows in key order, including deleted keys. It's valid until the index changes.
    struct Rows {
        fileprivate var first = OrderPosition.end
        fileprivate var end = OrderPosition.end

        var isEmpty: Bool { first == end || first.isEnd }
    }

    /// Returns a cursor from `key` up to, but not including, `end`. `end` must not be `.point`.
    func rows(from key: ByteView, to end: RangeEnd) -> Rows {
        // Look up both ends now, so that iterating only has to compare positions rather than keys. An open-ended range
        // runs to the end of the tree.
        guard let end = end.key else { return Rows(first: order.position(notBelow: key, table)) }
        if end <= key { return Rows() }
        return Rows(first: order.position(notBelow: key, table), end: order.position(notBelow: end, table))
    }

    /// Returns the cursor's next row and advances it, or returns nil at the end of the range.
    @inline(__always)
    func takeFirst(_ rows: inout Rows) -> UInt32? {
        if rows.isEmpty { return nil }
        defer { rows.first = order.next(rows.first) }
        return order.row(at: rows.first)
    }

    /// Calls `body` for each row in a range, in key order, until it returns false. Deleted keys are included.
    @inline(__always)
    func forEachRow(from key: ByteView, to end: RangeEnd, _ body: (UInt32) -> Bool) {
        if case .point = end {
            if let row = row(of: key) { _ = body(row) }
            return
        }
        var rest = rows(from: key, to: end)
        while let row = takeFirst(&rest), body(row) {}
    }

    // MARK: Changes

    /// Records a put. Returns the key's row, its create revision, its new version, and whether it had a lease before.
    @inline(__always)
    mutating func put(
        _ key: ByteView, at revision: KeyRevision, hasLease: Bool
    ) -> (row: UInt32, created: Int64, version: Int64, hadLease: Bool) {
        // Find the key's row, or create one. Only a key without a row has to be inserted into the B+tree, so an
        // overwrite costs just one hash lookup and a row update.
        let hash = hashTable.hash(key)
        let row: UInt32
        if let known = hashTable.find(key, hash, in: table) {
            row = known
        } else {
            row = add(key, hash)
            order.insert(row, table)
        }

        // Version 0 means the key is new or was deleted. In that case the put starts a new generation, with version 1
        // and this revision as its create revision. Otherwise the create revision carries over.
        let before = table.rows[row]
        let version = before.version + 1
        let created = before.version == 0 ? revision.main.rawValue : before.created
        table.record(row, at: revision, created: created, version: version, hasLease: hasLease)
        return (row, created, version, before.detail.hasLease)
    }

    /// Creates a row and adds it to the hash table. The caller is responsible for getting it into `order`.
    private mutating func add(_ key: ByteView, _ hash: UInt32) -> UInt32 {
        let row = table.add(key)
        hashTable.insert(row, key, hash)
        return row
    }

    /// Records a tombstone for a key, which must exist. Returns whether the key had a lease.
    mutating func delete(_ row: UInt32, at revision: KeyRevision) -> Bool {
        let hadLease = table.rows[row].detail.hasLease
        precondition(table.rows[row].version > 0, "MVCC-K3: deleting a key that does not exist")
        table.record(row, at: revision, created: 0, version: 0, hasLease: false)
        return hadLease
    }

    // MARK: Restoring

    /// Records a change read from the backend: a put, or a tombstone if `version` is 0. A key's first change can be a
    /// tombstone if its puts were compacted. Pass the changes in revision order, then call `restored`.
    @inline(__always)
    mutating func restore(_ key: ByteView, at revision: KeyRevision, created: Int64, version: Int64, hasLease: Bool) {
        let hash = hashTable.hash(key)
        let row = hashTable.find(key, hash, in: table) ?? add(key, hash)
        table.record(row, at: revision, created: created, version: version, hasLease: hasLease)
    }

    /// Sorts the restored keys and builds the B+tree that range lookups need. Call it once, after the last `restore`.
    mutating func restored() {
        order.build(KeySorting.sorted(table), table)
    }

    // MARK: Compaction

    /// Compacts one row at `revision`. Returns the discarded changes as a linked list, which the caller must pass to
    /// `free`.
    mutating func cut(_ row: UInt32, at revision: Int64) -> UInt32 {
        guard table.isUsed(row) else { return KeyTable.none }
        let (chain, isEmpty) = table.cut(row, at: revision)

        // If none of the key's history is left, remove the key itself. The row has to go last, because searching the
        // B+tree reads the key's bytes from it.
        if isEmpty {
            let hash = hashTable.hash(table.key(row))
            order.remove(row, table)
            hashTable.remove(row, table.key(row), hash)
            table.remove(row)
        }
        return chain
    }

    /// Frees up to `limit` changes from a list that `cut` returned. Returns the rest of the list and the number freed.
    mutating func free(_ chain: UInt32, limit: Int) -> (rest: UInt32, count: Int) { table.free(chain, limit: limit) }

    /// Checks the index's invariants, for tests. Returns a description of the first violation, if any.
    func check() -> String? { order.check(table) ?? table.check() }
}
