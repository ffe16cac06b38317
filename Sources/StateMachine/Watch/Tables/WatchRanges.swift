// WatchRanges.swift: finding all watchers whose range contains a key.
//
// For every change, the hub has to find out who's watching the key. The answer may be nobody or 100,000 watchers, and
// testing each watcher in turn would be too slow, so we index them by what they watch. That can be a single key, a
// range (usually a prefix), or an open-ended range, which covers everything from some key onward.
//
// Many watchers want the same range. For example, every instance of a service may watch the prefix that holds its
// configuration. So we store each distinct range once, along with a list of its watchers:
//
//     key "/pods/a"  --- hash table --->   range 4  "/pods/a"             synced -> w4 <-> w2
//                \
//                 `---- interval tree -->  range 0  "/pods/" ... "/pods0"  synced -> w9
//                                          range 7  "/" ...                synced -> w1, w3
//
// A key's exact match is found in a hash table, and the ranges around it in an interval tree (WatchIntervals.swift).
//
// Keys are stored in an arena, because the overhead of a separate allocation would be larger than most keys. Neither
// keys nor range records move as more are added, so storing the millionth takes no longer than the first.
//
// COST     56 bytes per range, plus the bytes of its keys.
// IN ETCD    server/storage/mvcc/watcher_group.go: watcherGroup.
// READ NEXT  WatchIntervals.swift: the interval tree.

import Bytes
import Containers
import MVCC

/// A watched range or single key.
struct WatchRange {
    /// Arena handles for the start key and the exclusive end key. `end` is `noEnd` for a single key and `openEnd` for
    /// an open-ended range.
    var key: UInt64 = 0
    var end = noEnd
    /// A hash of both keys, which doubles as the range's priority in the interval tree.
    var hash: UInt32 = 0
    /// The number of watchers using this range, including unsynced ones. The range is removed when it drops to 0.
    var referenceCount: UInt32 = 0
    /// The range's synced watchers, and the ones that are reading the current slice of history.
    var synced = WatchList()
    var reading = WatchList()
    /// Its children in the interval tree.
    var left = RangeRow.none
    var right = RangeRow.none
    /// The range that ends last in this node's subtree, which may be this one.
    var maxEnd = RangeRow.none

    static let noEnd: UInt64 = 0
    static let openEnd = UInt64.max
    var isPoint: Bool { end == Self.noEnd }
    var isOpen: Bool { end == Self.openEnd }
}

/// Every range that's being watched, deduplicated and reference counted.
struct WatchRanges: ~Copyable {
    var rows = Slab<WatchRange>()
    private var freeRows: [RangeRow] = []
    /// Looks up a range by its exact start and end. It holds all the ranges, not just single keys.
    private var table = RowHashTable()
    private var keys = KeyArena()
    private let seed: UInt64
    /// The root of the interval tree, which contains every range except single keys.
    var root = RangeRow.none
    init(seed: UInt64) { self.seed = seed }

    var count: Int { table.count }
    var memoryBytes: Int { rows.byteCount + freeRows.capacity * 4 + table.memoryBytes + keys.byteCount }

    /// A range's start key. The bytes are borrowed, and stay valid until the range is removed.
    @inline(__always)
    func key(_ row: RangeRow) -> ByteView { keys.view(rows[row].key) }

    /// A range's end key, which is empty for a single key or an open-ended range.
    @inline(__always)
    func end(_ row: RangeRow) -> ByteView {
        rows[row].isPoint || rows[row].isOpen ? ByteView() : keys.view(rows[row].end)
    }

    /// Hashes both keys. Clients don't know the seed, so they can't choose keys that collide or unbalance the tree.
    @inline(__always)
    private func hash(_ key: ByteView, _ end: RangeEnd) -> UInt32 {
        let first = key.fingerprint(seed: seed)
        guard case .before(let end) = end else { return UInt32(truncatingIfNeeded: first) }
        return UInt32(truncatingIfNeeded: end.fingerprint(seed: first))
    }

    /// Returns a range's row, adding the range if nobody is watching it yet. Balance each call with `release`. `key`
    /// must not be empty.
    mutating func acquire(_ key: ByteView, _ end: RangeEnd) -> RangeRow {
        let hash = self.hash(key, end)
        let row = find(key, end, hash) ?? add(key, end, hash)
        rows[row].referenceCount += 1
        return row
    }

    private func find(_ key: ByteView, _ end: RangeEnd, _ hash: UInt32) -> RangeRow? {
        let number = table.find(hash) { number in
            let row = RangeRow(number: number)
            guard rows[row].hash == hash, self.key(row) == key else { return false }
            switch end {
            case .point: return rows[row].isPoint
            case .before(let end): return self.end(row) == end
            case .open: return rows[row].isOpen
            }
        }
        return number.map(RangeRow.init)
    }

    private mutating func add(_ key: ByteView, _ end: RangeEnd, _ hash: UInt32) -> RangeRow {
        var range = WatchRange(key: keys.insert(key), hash: hash)
        switch end {
        case .point: break
        case .before(let end): range.end = keys.insert(end)
        case .open: range.end = WatchRange.openEnd
        }

        // Store the range, reusing a free row if there is one, and index it. Every range goes in the hash table so that
        // `acquire` can share it. A single key only ever matches exactly, so it doesn't need to be in the tree.
        let row = freeRows.popLast() ?? RangeRow(number: UInt32(rows.append(range)))
        rows[row] = range
        table.insert(row.number) { rows[$0].hash }
        if !range.isPoint { addInterval(row) }
        return row
    }

    /// Drops one watcher's reference to a range, and removes the range if that was the last.
    mutating func release(_ row: RangeRow) {
        rows[row].referenceCount -= 1
        let range = rows[row]
        guard range.referenceCount == 0 else { return }

        // Take the range out of both indexes before freeing it, since they need its keys and hash to find it.
        if !range.isPoint { removeInterval(row) }
        table.remove(row.number) { rows[$0].hash }
        keys.remove(range.key)
        if !range.isPoint, !range.isOpen { keys.remove(range.end) }
        rows[row] = WatchRange()
        freeRows.append(row)
    }

    /// Fills `found` with the ranges that contain `key`: the single key first, then the rest in tree order. Returns
    /// false if there are more than `limit`, in which case `found` may be incomplete.
    @inline(__always)
    func gather(containing key: ByteView, limit: Int, into found: inout [RangeRow]) -> Bool {
        found.removeAll(keepingCapacity: true)
        if let point = find(key, .point, hash(key, .point)) { found.append(point) }
        gatherIntervals(under: root, containing: key, limit: limit, into: &found)
        return found.count <= limit
    }
}
