// KeyTable.swift: each key's revision history.
//
// The backend is ordered by revision, but requests name keys. This table connects the two. Each key has a record,
// called its row, that lists the revisions at which it changed. The values stay in the backend. KeyHashTable.swift
// finds a key's row, and KeyOrder.swift iterates over the rows in key order.
//
//     row 7   key ----> "/app/leader" in the arena, which holds every key's bytes (Containers/KeyArena.swift)
//               newest    main 90, sub 0     created 41, version 4           enough to answer most requests
//               history --> 88_0 --> 61_0 --> 41_0 --> 40_0 t --> 12_3       24 bytes each, newest first
//                                                      ^ a tombstone: the key was deleted at revision 40
//
// Almost every request reads the current revision, so the newest change is stored in the row itself. That includes its
// create revision and version, for requests that don't need the value. Older changes go into a linked list
// (OlderChanges.swift) without those two fields, so a read of an older change gets them from the backend.
//
// A generation is one lifetime of a key, from the put that creates it to the tombstone that deletes it. The version
// counts the puts in the current generation. The key above is in its second generation, which has had four puts.
//
// COST     40 bytes per key, plus 24 for each older change, plus the key itself.
// RULES    MVCC-K1  Each change in a key's history has a higher revision than the previous one.
//          MVCC-K2  `created` and `version` describe the newest put. Both are 0 if the newest change is a tombstone.
//          MVCC-K3  Only a key that exists can be deleted. After a compaction at revision C, a key's history can only
//              start with a tombstone if that tombstone is at exactly C.
// IN ETCD    server/storage/mvcc/key_index.go: keyIndex, which keeps a list of generations.
// READ NEXT  OlderChanges.swift: finding an old revision of a key.

import Bytes
import Containers
import Identifiers

/// A key's record in the index: its newest change, and a link to the older ones.
struct KeyRow: BitwiseCopyable {
    /// The address of the key's bytes in the arena, or 0 if the row is free.
    var key: UInt64
    /// The main revision of the newest change.
    var main: Int64
    /// The create revision, which started the current generation, or 0 if the key is deleted.
    var created: Int64
    /// The number of puts in the current generation, or 0 if the key is deleted.
    var version: Int64
    /// The sub revision and flags of the newest change.
    var detail: ChangeDetail
    /// The head of the key's list in `OlderChanges`. A free row uses this field to link to the next free row.
    var older: UInt32
}

/// A change's sub revision (30 bits) and two flags, packed into four bytes.
struct ChangeDetail: BitwiseCopyable {
    private var bits: UInt32

    init(sub: Int64, isTombstone: Bool, hasLease: Bool) {
        bits = UInt32(truncatingIfNeeded: sub) | (isTombstone ? 1 << 31 : 0) | (hasLease ? 1 << 30 : 0)
    }

    var sub: Int64 { Int64(bits & ((1 << 30) - 1)) }
    var isTombstone: Bool { bits & (1 << 31) != 0 }
    var hasLease: Bool { bits & (1 << 30) != 0 }
}

/// The result of a lookup: a key's latest change as of the requested revision.
struct FoundChange: BitwiseCopyable {
    var row: UInt32
    var detail: ChangeDetail
    var main: Int64
    /// The create revision and version. Both are 0 for an older change, so read them from the backend in that case.
    var created: Int64 = 0
    var version: Int64 = 0

    /// Whether this is the put that holds the key's current value, in which case `created` and `version` are set.
    var isNewest: Bool { version > 0 }
    var revision: KeyRevision { KeyRevision(main: Revision(rawValue: main), sub: detail.sub) }
}

/// Every key's row. A row keeps its number until compaction removes the key, after which the number can be reused.
struct KeyTable: ~Copyable {
    /// The null link, which ends a list.
    static let none = UInt32.max

    private(set) var rows = Slab<KeyRow>()
    private var history = OlderChanges()
    private(set) var arena = KeyArena()
    /// The head of the list of free rows.
    private var freeRow = KeyTable.none
    /// The number of rows in use.
    private(set) var count = 0
    /// The number of keys that currently exist, meaning their newest change is a put.
    private(set) var existingCount = 0
    /// The number of older changes across all keys.
    var olderCount: Int { history.count }

    @inline(__always)
    func key(_ row: UInt32) -> ByteView { arena.view(rows[row].key) }

    func isUsed(_ row: UInt32) -> Bool { rows[row].key != 0 }

    // MARK: Changes

    /// Adds a key and returns its row, reusing a free one if possible. The caller must `record` its first change next.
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

    /// Removes a key and frees its row. Detach its history with `cut` first.
    mutating func remove(_ row: UInt32) {
        arena.remove(rows[row].key)
        rows[row].key = 0
        rows[row].older = freeRow
        freeRow = row
        count -= 1
    }

    /// Copies the row's newest change onto its list of older changes, so that a new one can overwrite it.
    @inline(__always)
    mutating func push(_ row: UInt32) {
        let newest = rows[row]

        // A new row has no change to save. We recognize it by version 0 without a tombstone. Checking for revision 0
        // wouldn't work, because a database written by another program may actually use that revision.
        if newest.version == 0, !newest.detail.isTombstone { return }
        rows[row].older = history.add(main: newest.main, newest.detail, to: newest.older)
    }

    /// Records a put, or a tombstone if `version` is 0. `revision` must be newer than the key's other changes
    /// (MVCC-K1).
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

    /// Returns the put that a read at `revision` sees, or nil if the key didn't exist then. Within `revision` itself,
    /// only sub revisions below `sub` are visible.
    @inline(__always)
    func find(_ row: UInt32, at revision: Int64, before sub: Int64 = .max) -> FoundChange? {
        // The newest visible change decides. If it's a tombstone, the key was deleted at that point, and looking any
        // further back would bring its old value back to life.
        guard let found = newestChange(row, at: revision, before: sub), !found.detail.isTombstone else { return nil }
        return found
    }

    /// Like `find`, but also returns the newest visible change if it's a tombstone.
    @inline(__always)
    func newestChange(_ row: UInt32, at revision: Int64, before sub: Int64 = .max) -> FoundChange? {
        // Most reads want the key's newest change, which is right in the row. A transaction's changes all share one
        // main revision, so `sub` keeps a read in the middle of it from seeing the writes that come later.
        let newest = rows[row]
        let isVisible = newest.main < revision || (newest.main == revision && newest.detail.sub < sub)
        if isVisible {
            return FoundChange(
                row: row, detail: newest.detail, main: newest.main, created: newest.created, version: newest.version)
        }

        // The key has changed since then, so search its older changes.
        guard let number = history.find(in: newest.older, at: revision, before: sub) else { return nil }
        return FoundChange(row: row, detail: history[number].detail, main: history[number].main)
    }

    /// Returns the number of the key's newest generation, for tracing, counting the oldest one still in the history as
    /// 1. Gives up and returns 0 if there are `limit` or more older changes. `compacted` is the last compaction's
    /// revision.
    ///
    /// This is inlined because a call would copy the table onto the stack.
    @inline(__always)
    func generation(of row: UInt32, limit: Int, compacted: Int64) -> Int {
        let newest = rows[row]

        // If this generation started after the last compaction, all its puts are still in the history. A high version
        // then tells us the list is too long without walking it.
        if newest.version > limit, newest.created > compacted { return 0 }

        // Each older tombstone ended one generation, so count them.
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

    /// Compacts a key's history at `revision`, keeping the newest change at or before `revision` and everything after
    /// it. If that change is a tombstone from before `revision`, it's dropped too. A tombstone at exactly `revision`
    /// stays, because a watcher that starts there still needs the event.
    ///
    /// Returns the dropped changes as a linked list to pass to `free`, and whether the key has no changes left.
    mutating func cut(_ row: UInt32, at revision: Int64) -> (chain: UInt32, isEmpty: Bool) {
        // If the key hasn't changed since `revision`, every read that's still allowed sees its newest change, so the
        // whole list can go. If that change is a tombstone from before `revision`, so can the key.
        let newest = rows[row]
        if newest.main <= revision {
            rows[row].older = Self.none
            return (newest.older, newest.detail.isTombstone && newest.main < revision)
        }

        // Otherwise, find the change that a read at `revision` sees. If there's none, the whole history is newer than
        // the compaction and has to stay.
        guard let number = history.find(in: newest.older, at: revision, before: .max) else {
            return (Self.none, false)
        }

        // Choose the first change to drop, `rest`. Compacting the header's example at 70 keeps the put at 61, which is
        // still the key's value then, and drops 41 and older. An old tombstone doesn't need keeping, since finding no
        // change at all also tells a read that the key didn't exist.
        let change = history[number]
        let isOldDeletion = change.detail.isTombstone && change.main < revision
        let rest = isOldDeletion ? number : change.older

        // Detach the list from `rest` on, but don't free it yet. It could hold a million changes, so the caller frees
        // it a little at a time.
        if rest == newest.older {
            rows[row].older = Self.none
        } else if rest != Self.none {
            history.cut(newest.older, before: rest)
        }
        return (rest, false)
    }

    /// Frees up to `limit` changes from a list that `cut` returned. Returns the rest of the list and the number freed.
    mutating func free(_ chain: UInt32, limit: Int) -> (rest: UInt32, count: Int) { history.free(chain, limit: limit) }

    /// Checks that every key's history has enough jumps to search quickly, for tests. Describes the first that doesn't.
    func check() -> String? {
        for row in 0..<UInt32(rows.count) where isUsed(row) && !history.isQuickToSearch(rows[row].older) {
            return "the history of row \(row) has too few jumps"
        }
        return nil
    }

    /// The memory used by all rows, older changes and keys.
    var byteCount: Int { rows.byteCount + history.byteCount + arena.byteCount }
}
