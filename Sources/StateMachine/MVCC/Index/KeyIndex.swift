// KeyIndex.swift: the index in memory, which finds the revisions of a key.
//
// It consists of three data structures.
//
//     KeyTable    one row per key, with the revisions of its changes
//     KeyHashTable   a hash table from a key to its row              for gets, puts and comparisons of single keys
//     KeyOrder    a B+tree of the rows in key order              for ranges
//
// A new key is added to all three, and a compaction may remove it from all three. A put of an existing key needs one
// hash lookup and changes only the key's row in KeyTable.
//
// COST     For a million keys of 8 bytes: 40 bytes per row, 8 for the key, 17 in KeyHashTable and 14 in KeyOrder,
//          which is 79 MB in total.
// IN ETCD    server/storage/mvcc/index.go: treeIndex, a B-tree with one keyIndex for each key.
// READ NEXT  KeyTable.swift: what a row contains.

import Bytes
import Containers
import Identifiers

struct KeyIndex: ~Copyable {
    /// The largest sub revision that a row can store.
    static let maximumSub: Int64 = (1 << 30) - 1

    private(set) var table = KeyTable()
    private var finder: KeyHashTable
    private var order = KeyOrder()
    /// The change without a key that a restore has added to raise the revision (IndexRestore.swift).
    var raise: KeyRevision?

    /// `seed` is used for hashing keys (KeyHashTable.swift).
    init(seed: UInt64) { finder = KeyHashTable(seed: seed) }

    var seed: UInt64 { finder.seed }

    /// The number of keys, including deleted keys that have not been compacted yet.
    var count: Int { table.count }
    /// All row numbers are below this limit.
    var rowLimit: Int { table.rows.count }
    /// The memory used by the index.
    var byteCount: Int { table.byteCount + finder.byteCount + order.byteCount }

    // MARK: Lookup

    @inline(__always)
    func row(of key: ByteView) -> UInt32? { finder.find(key, in: table) }

    /// The revision of the newest change of a key up to `revision`. An empty key stands for a raise of the revision.
    func newestChange(of key: ByteView, at revision: Int64) -> KeyRevision? {
        guard !key.isEmpty else { return raise }
        return row(of: key).flatMap { table.newestChange($0, at: revision)?.revision }
    }

    /// The newest put of a key at `revision`, and before the change `sub` of it. Returns nil if the key did not exist
    /// then.
    @inline(__always)
    func find(_ key: ByteView, at revision: Int64, before sub: Int64 = .max) -> FoundChange? {
        guard let row = finder.find(key, in: table) else { return nil }
        return table.find(row, at: revision, before: sub)
    }

    /// Whether the key of a row exists at `revision`.
    func exists(_ row: UInt32, at revision: Int64) -> Bool {
        table.isUsed(row) && table.find(row, at: revision) != nil
    }

    /// The bytes of a key. Valid until the index changes.
    @inline(__always)
    func key(_ row: UInt32) -> ByteView { table.key(row) }

    /// The rows of a range in key order, also those of deleted keys. Valid until the index changes.
    struct Rows {
        fileprivate var first = OrderPosition.end
        fileprivate var end = OrderPosition.end

        var isEmpty: Bool { first == end || first.isEnd }
    }

    /// Finds where a range begins and ends in key order. `end` must not be `.point`.
    func rows(from key: ByteView, to end: RangeEnd) -> Rows {
        guard let end = end.key else { return Rows(first: order.position(notBelow: key, table)) }
        if end <= key { return Rows() }
        return Rows(first: order.position(notBelow: key, table), end: order.position(notBelow: end, table))
    }

    @inline(__always)
    func takeFirst(_ rows: inout Rows) -> UInt32? {
        if rows.isEmpty { return nil }
        defer { rows.first = order.next(rows.first) }
        return order.row(at: rows.first)
    }

    /// Calls `body` for the rows of a range in key order, until it returns false. Rows of deleted keys are included.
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

    /// Records a put. Returns the key's row, the revision that created the key, the number of puts since then, and
    /// whether the key had a lease before.
    @inline(__always)
    mutating func put(
        _ key: ByteView, at revision: KeyRevision, hasLease: Bool
    ) -> (row: UInt32, created: Int64, version: Int64, hadLease: Bool) {
        let hash = finder.hash(key)
        let row: UInt32
        if let known = finder.find(key, hash, in: table) {
            row = known
        } else {
            row = add(key, hash)
            order.insert(row, table)
        }
        let before = table.rows[row]
        let version = before.version + 1
        let created = before.version == 0 ? revision.main.rawValue : before.created
        table.record(row, at: revision, created: created, version: version, hasLease: hasLease)
        return (row, created, version, before.detail.hasLease)
    }

    private mutating func add(_ key: ByteView, _ hash: UInt32) -> UInt32 {
        let row = table.add(key)
        finder.insert(row, hash)
        return row
    }

    /// Records a deletion. The key must exist. Returns whether it had a lease.
    mutating func delete(_ row: UInt32, at revision: KeyRevision) -> Bool {
        let hadLease = table.rows[row].detail.hasLease
        precondition(table.rows[row].version > 0, "MVCC-K3: deleting a key that does not exist")
        table.record(row, at: revision, created: 0, version: 0, hasLease: false)
        return hadLease
    }

    // MARK: Restoring

    /// Records a change that was read from the file: a put, or a deletion if `version` is 0. After a compaction, the
    /// first change of a key may be a deletion. Call `restored` after the last change.
    @inline(__always)
    mutating func restore(_ key: ByteView, at revision: KeyRevision, created: Int64, version: Int64, hasLease: Bool) {
        let hash = finder.hash(key)
        let row = finder.find(key, hash, in: table) ?? add(key, hash)
        table.record(row, at: revision, created: created, version: version, hasLease: hasLease)
    }

    /// Sorts all keys. Call it once, after everything has been read.
    mutating func restored() {
        order.build(KeySorting.sorted(table), table)
    }

    // MARK: Compaction

    /// Removes the changes of one row that a compaction at `revision` does not keep. Returns them as a linked list,
    /// which the caller must pass to `free`.
    mutating func cut(_ row: UInt32, at revision: Int64) -> UInt32 {
        guard table.isUsed(row) else { return KeyTable.none }
        let (chain, isEmpty) = table.cut(row, at: revision)
        if isEmpty {
            let hash = finder.hash(table.key(row))
            order.remove(row, table)
            finder.remove(row, hash)
            table.remove(row)
        }
        return chain
    }

    /// Frees up to `limit` changes of such a list. Returns the rest of the list and the number of changes freed.
    mutating func free(_ chain: UInt32, limit: Int) -> (rest: UInt32, count: Int) { table.free(chain, limit: limit) }

    /// Checks the rules of the index, for tests. Returns a description of the first problem.
    func check() -> String? { order.check(table) ?? table.check() }
}
