// WatchRanges.swift: finding all watchers whose range contains a key.
//
// The hub looks up these watchers for every change, and may find none or 100,000. A watcher names a single key, a range
// (mostly a prefix), or all keys from some key on. Many watchers name the same range: for example, all nodes of a
// Kubernetes cluster watch the same few prefixes. Each range is stored only once, with a list of its watchers:
//
//     key "/pods/a"  --- hash table --->   range 4  "/pods/a"             synced -> w4 <-> w2
//                \
//                 `---- interval tree -->  range 0  "/pods/" ... "/pods0"  synced -> w9
//                                          range 7  "/" ...                synced -> w1, w3
//
// Single keys are found by their hash. Ranges are found in an interval tree (WatchIntervals.swift).
//
// MEMORY. The keys are stored in an arena, because a separate allocation for each would take more memory than most
// keys. Neither the keys nor the rows move when more are added, so adding the millionth takes no longer than the first.
//
// COST     56 bytes per range, plus the bytes of its keys.
// IN ETCD    server/storage/mvcc/watcher_group.go: watcherGroup.
// READ NEXT  WatchIntervals.swift: the interval tree.

import Bytes
import Containers
import MVCC

/// A watched range or single key.
struct WatchRange {
    /// The handles of its first key and its end key in the arena. A single key has `noEnd`, and a range of all keys
    /// from the first one on has `openEnd`.
    var key: UInt64 = 0
    var end = noEnd
    /// The hash of both keys.
    var hash: UInt32 = 0
    /// The number of watchers. The range is removed when this becomes 0.
    var referenceCount: UInt32 = 0
    /// Its synced watchers, and those that are reading history.
    var synced = WatchList()
    var reading = WatchList()
    /// Its children in the interval tree.
    var left = RangeRow.none
    var right = RangeRow.none
    /// The range that ends last, among this one and all ranges below it in the tree.
    var maxEnd = RangeRow.none

    static let noEnd: UInt64 = 0
    static let openEnd = UInt64.max
    var isPoint: Bool { end == Self.noEnd }
    var isOpen: Bool { end == Self.openEnd }
}

struct WatchRanges: ~Copyable {
    var rows = Slab<WatchRange>()
    private var freeRows: [RangeRow] = []
    /// Finds a range by its keys.
    private var table = RowHashTable<WatchRange>()
    private var keys = KeyArena()
    private let seed: UInt64
    /// The root of the interval tree, which contains every range except single keys.
    var root = RangeRow.none
    init(seed: UInt64) { self.seed = seed }

    var count: Int { table.count }
    var memoryBytes: Int { rows.byteCount + freeRows.capacity * 4 + table.memoryBytes + keys.byteCount }

    /// The first key of a range. Valid until the range is removed.
    @inline(__always)
    func key(_ row: RangeRow) -> ByteView { keys.view(rows[row].key) }

    /// The end key of a range; empty for single keys and ranges without end.
    @inline(__always)
    func end(_ row: RangeRow) -> ByteView {
        rows[row].isPoint || rows[row].isOpen ? ByteView() : keys.view(rows[row].end)
    }

    /// A hash of both keys. Clients do not know the seed, so they cannot choose keys that collide or unbalance the
    /// tree.
    @inline(__always)
    private func hash(_ key: ByteView, _ end: RangeEnd) -> UInt32 {
        let first = key.fingerprint(seed: seed)
        guard case .before(let end) = end else { return UInt32(truncatingIfNeeded: first) }
        return UInt32(truncatingIfNeeded: end.fingerprint(seed: first))
    }

    /// Returns the row of a range and adds the range if necessary. Balance each call with `release`. `key` must not be
    /// empty.
    mutating func acquire(_ key: ByteView, _ end: RangeEnd) -> RangeRow {
        let hash = self.hash(key, end)
        let row = find(key, end, hash) ?? add(key, end, hash)
        rows[row].referenceCount += 1
        return row
    }

    private func find(_ key: ByteView, _ end: RangeEnd, _ hash: UInt32) -> RangeRow? {
        table.find(hash) { row in
            guard rows[row].hash == hash, self.key(row) == key else { return false }
            switch end {
            case .point: return rows[row].isPoint
            case .before(let end): return self.end(row) == end
            case .open: return rows[row].isOpen
            }
        }
    }

    private mutating func add(_ key: ByteView, _ end: RangeEnd, _ hash: UInt32) -> RangeRow {
        var range = WatchRange(key: keys.insert(key), hash: hash)
        switch end {
        case .point: break
        case .before(let end): range.end = keys.insert(end)
        case .open: range.end = WatchRange.openEnd
        }
        let row = freeRows.popLast() ?? Row(rows.append(range))
        rows[row] = range
        table.insert(row) { rows[$0].hash }
        if !range.isPoint { addInterval(row) }
        return row
    }

    /// Call this when a watcher no longer uses the range. The last one removes it.
    mutating func release(_ row: RangeRow) {
        rows[row].referenceCount -= 1
        let range = rows[row]
        guard range.referenceCount == 0 else { return }
        if !range.isPoint { removeInterval(row) }
        table.remove(row) { rows[$0].hash }
        keys.remove(range.key)
        if !range.isPoint, !range.isOpen { keys.remove(range.end) }
        rows[row] = WatchRange()
        freeRows.append(row)
    }

    /// Finds all ranges that contain `key`: first the single key, then the others in the order of the tree. Returns
    /// false if they are more than `limit`; `found` is then incomplete.
    @inline(__always)
    func gather(containing key: ByteView, limit: Int, into found: inout [RangeRow]) -> Bool {
        found.removeAll(keepingCapacity: true)
        if let point = find(key, .point, hash(key, .point)) { found.append(point) }
        gatherIntervals(under: root, containing: key, limit: limit, into: &found)
        return found.count <= limit
    }
}
