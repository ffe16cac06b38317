// KeyTable.swift: the revisions of each key.
//
// The file is ordered by revision, but requests name keys. The index connects the two: for each key, this table
// stores when the key was changed. The values remain in the file. KeyHashTable.swift finds the row of a key, and
// KeyOrder.swift iterates over the rows in key order.
//
//     row 7   key ----> "/app/leader" in the arena, which contains the bytes of all keys (Containers/KeyArena.swift)
//               newest    main 90, sub 0     created 41, version 4           enough to answer most requests
//               history --> 88_0 --> 61_0 --> 41_0 --> 40_0 t --> 12_3       24 bytes each, newest first
//                                                      ^ a deletion: older changes belong to an earlier generation
//
// THE NEWEST CHANGE is stored separately, because almost every request reads the current revision. For it, one record
// of 40 bytes contains everything: the revision to fetch from the file, and also the creation revision and version, for
// requests that need no value. An older change is in a list (OlderChanges.swift). Its creation revision and version
// must be read from the file, where they are stored with the value.
//
// GENERATIONS. A generation of a key begins with a put and ends with a deletion. The version of a key counts the
// puts of the current generation. If the newest change is a deletion, the version is 0.
//
// COST     40 bytes per key, 24 bytes for each older change, and the bytes of the key itself.
// RULES    MVCC-K1  Within the history of a key, each change has a greater revision than the one before it.
//          MVCC-K2  `created` and `version` are those of the newest put. Both are 0 if the newest change is a deletion.
//          MVCC-K3  Only an existing key can be deleted. After a compaction at revision C, the history of a key begins
//              with a put, or with a deletion at exactly C.
// IN ETCD    server/storage/mvcc/key_index.go: keyIndex, with a list of generations.
// READ NEXT  OlderChanges.swift: finding an old revision of a key.

import Bytes
import Containers
import Identifiers

struct KeyRow: BitwiseCopyable {
    /// The address of the key's bytes in the arena; 0 if the row is free.
    var key: UInt64
    /// The main revision of the newest change.
    var main: Int64
    /// The revision that began the current generation; 0 after a deletion.
    var created: Int64
    /// The number of puts in the current generation; 0 after a deletion.
    var version: Int64
    /// The sub revision and flags of the newest change.
    var detail: ChangeDetail
    /// The previous change. If the row is free: the next free row.
    var older: UInt32
}

/// The sub revision of a change (30 bits) and two flags, in four bytes.
struct ChangeDetail: BitwiseCopyable {
    private var bits: UInt32

    init(sub: Int64, isTombstone: Bool, hasLease: Bool) {
        bits = UInt32(truncatingIfNeeded: sub) | (isTombstone ? 1 << 31 : 0) | (hasLease ? 1 << 30 : 0)
    }

    var sub: Int64 { Int64(bits & ((1 << 30) - 1)) }
    var isTombstone: Bool { bits & (1 << 31) != 0 }
    var hasLease: Bool { bits & (1 << 30) != 0 }
}

/// The newest change of a key at some revision.
struct FoundChange: BitwiseCopyable {
    var row: UInt32
    var detail: ChangeDetail
    var main: Int64
    /// Both 0 if this is not the key's newest change. They must then be read from the file.
    var created: Int64 = 0
    var version: Int64 = 0

    var isNewest: Bool { version > 0 }
    var revision: KeyRevision { KeyRevision(main: Revision(rawValue: main), sub: detail.sub) }
}

/// The rows of all keys, identified by their number.
struct KeyTable: ~Copyable {
    static let none = UInt32.max

    private(set) var rows = Slab<KeyRow>()
    private var history = OlderChanges()
    private(set) var arena = KeyArena()
    private var freeRow = KeyTable.none
    /// The number of rows in use.
    private(set) var count = 0
    /// The number of keys whose newest change is a put.
    private(set) var existingCount = 0
    /// The number of older changes in use.
    var olderCount: Int { history.count }

    @inline(__always)
    func key(_ row: UInt32) -> ByteView { arena.view(rows[row].key) }

    func isUsed(_ row: UInt32) -> Bool { rows[row].key != 0 }

    // MARK: Changes

    /// Adds a key. Its first change must be recorded next.
    mutating func add(_ key: ByteView) -> UInt32 {
        let row = KeyRow(
            key: arena.insert(key), main: 0, created: 0, version: 0,
            detail: ChangeDetail(sub: 0, isTombstone: false, hasLease: false), older: Self.none)
        count += 1
        guard freeRow != Self.none else {
            let number = rows.append(row)
            precondition(number < Self.none, "more than four billion keys")
            return UInt32(number)
        }
        let number = freeRow
        freeRow = rows[number].older
        rows[number] = row
        return number
    }

    /// Removes a key. Its history must have been removed before.
    mutating func remove(_ row: UInt32) {
        arena.remove(rows[row].key)
        rows[row].key = 0
        rows[row].older = freeRow
        freeRow = row
        count -= 1
    }

    /// Moves the newest change to the list of older changes, because a new one follows.
    @inline(__always)
    mutating func push(_ row: UInt32) {
        let newest = rows[row]
        // A new row has no change yet. It is recognised by version 0 without a deletion mark, because in files of
        // other programs even revision 0 may be in use.
        if newest.version == 0, !newest.detail.isTombstone { return }
        rows[row].older = history.add(main: newest.main, newest.detail, to: newest.older)
    }

    /// Records a put, or a deletion if `version` is 0.
    @inline(__always)
    mutating func record(_ row: UInt32, at revision: KeyRevision, created: Int64, version: Int64, hasLease: Bool) {
        if rows[row].version > 0 { existingCount -= 1 }
        if version > 0 { existingCount += 1 }
        push(row)
        rows[row].main = revision.main.rawValue
        rows[row].detail = ChangeDetail(sub: revision.sub, isTombstone: version == 0, hasLease: hasLease)
        rows[row].created = created
        rows[row].version = version
    }

    // MARK: Lookup

    /// The newest put of the key at `revision`. Returns nil if the key did not exist then. With `sub`, only the changes
    /// of `revision` before that one are visible.
    @inline(__always)
    func find(_ row: UInt32, at revision: Int64, before sub: Int64 = .max) -> FoundChange? {
        guard let found = newestChange(row, at: revision, before: sub), !found.detail.isTombstone else { return nil }
        return found
    }

    /// The newest change of the key at `revision`, which may be a deletion.
    @inline(__always)
    func newestChange(_ row: UInt32, at revision: Int64, before sub: Int64 = .max) -> FoundChange? {
        let newest = rows[row]
        let isVisible = newest.main < revision || (newest.main == revision && newest.detail.sub < sub)
        if isVisible {
            return FoundChange(
                row: row, detail: newest.detail, main: newest.main, created: newest.created, version: newest.version)
        }
        guard let number = history.find(in: newest.older, at: revision, before: sub) else { return nil }
        return FoundChange(row: row, detail: history[number].detail, main: history[number].main)
    }

    /// The generation of the key's newest change, counted from 1 among those still in the history. Returns 0 if the
    /// history has `limit` or more older changes. `compacted` is the revision of the last compaction.
    ///
    /// Inlined, because a call would copy the table to the stack.
    @inline(__always)
    func generation(of row: UInt32, limit: Int, compacted: Int64) -> Int {
        let newest = rows[row]
        // If the generation began after the last compaction, each of its puts is still in the history, so the
        // history is known to be too long.
        if newest.version > limit, newest.created > compacted { return 0 }
        var generation = 1
        var number = newest.older
        for _ in 0..<limit {
            if number == Self.none { return generation }
            let change = history[number]
            if change.detail.isTombstone { generation += 1 }
            number = change.older
        }
        return 0
    }

    // MARK: Compaction

    /// Removes what a compaction at `revision` does not need. It keeps the newest change up to `revision` and
    /// everything after it. If that change is a deletion before `revision`, it is removed too. A deletion at
    /// exactly `revision` is kept, for watchers that start there. Returns the removed changes as a linked list for
    /// `free`, and whether the key has no changes left.
    mutating func cut(_ row: UInt32, at revision: Int64) -> (chain: UInt32, isEmpty: Bool) {
        let newest = rows[row]
        if newest.main <= revision {
            rows[row].older = Self.none
            return (newest.older, newest.detail.isTombstone && newest.main < revision)
        }
        guard let number = history.find(in: newest.older, at: revision, before: .max) else {
            return (Self.none, false)
        }
        let change = history[number]
        let isOldDeletion = change.detail.isTombstone && change.main < revision
        let rest = isOldDeletion ? number : change.older
        if rest == newest.older {
            rows[row].older = Self.none
        } else if rest != Self.none {
            history.cut(newest.older, before: rest)
        }
        return (rest, false)
    }

    /// Frees up to `limit` changes of a list that `cut` has returned. Returns the rest of the list and the number of
    /// changes freed.
    mutating func free(_ chain: UInt32, limit: Int) -> (rest: UInt32, count: Int) { history.free(chain, limit: limit) }

    /// Checks the jumps in the history of each key, for tests. Returns a description of the first problem.
    func check() -> String? {
        for row in 0..<UInt32(rows.count) where isUsed(row) && !history.isQuickToSearch(rows[row].older) {
            return "the history of row \(row) has too few jumps"
        }
        return nil
    }

    /// The memory used by all rows, older changes and keys.
    var byteCount: Int { rows.byteCount + history.byteCount + arena.byteCount }
}
