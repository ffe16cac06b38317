// WatchRows.swift: the tables that store watchers and streams, and typed row numbers that refer to them.
//
// A large cluster has tens of thousands of watchers, most of them idle, so a watcher needs to be small. Rather than
// allocate an object for each, we store them in a table and refer to them by a four-byte index, which we call a row.
// Streams and ranges work the same way. Here's a watcher's layout, in bytes:
//
//     id 8 | next 8 | stream 4 | range 4 | before, after 4 + 4 | newer, older 4 + 4 | options 1 | state 1 | reader 2
//
// Lists of watchers are intrusive: the links are stored in the watchers themselves, so moving one to another list takes
// constant time and allocates nothing. A watcher can be in two lists at once:
//
//     stream 7: newest    --> w9 <-> w4 <-> w1     newer, older:   all of a stream's watchers
//     range 3:  synced    --> w4 <-> w2            before, after:  a range's synced watchers
//     stream 7: unsynced  --> w9 <-> w1            before, after:  a stream's unsynced watchers, in serving order
//
// The last two can share their links because a watcher is never both synced and unsynced (Watch-W3).
//
// Unlike a reference, a row doesn't keep its record alive. Once it's freed, it may be reused for a different record.
//
// COST       48 bytes per watcher, including padding. Rows are reused, but their number never shrinks.
// READ NEXT  RowHashTable.swift: finding a watcher by its ID.

import Containers

/// A watcher's index in its table. It's half the size of a reference and needs no reference counting. Each table has
/// its own row type, so the compiler rejects, say, a stream's row where a watcher's is expected.
struct WatcherRow: Equatable {
    let number: UInt32
    /// Marks the end of a list. An optional would need a fifth byte.
    static var none: WatcherRow { WatcherRow(number: .max) }
}

struct StreamRow: Equatable {
    let number: UInt32
    static var none: StreamRow { StreamRow(number: .max) }
    var index: Int { Int(number) }
}

struct RangeRow: Equatable {
    let number: UInt32
    static var none: RangeRow { RangeRow(number: .max) }
}

extension Slab<WatchRange> {
    subscript(row: RangeRow) -> WatchRange {
        @inline(__always) get { self[row.number] }
        @inline(__always) _modify { yield &self[row.number] }
    }
}

/// The ends of a doubly linked list of watchers.
struct WatchList {
    var first = WatcherRow.none
    var last = WatcherRow.none
}

/// All of the hub's watchers, accessible by row or by stream and watch ID.
struct WatcherTable: ~Copyable {
    private var rows = Slab<Watcher>()
    /// The head of the list of free rows, which are linked through `after`.
    private var firstFree = WatcherRow.none
    private var byID = RowHashTable()
    /// Clients don't know the seed, so they can't choose watch IDs whose hashes collide.
    private let seed: UInt64

    init(seed: UInt64) { self.seed = seed }

    /// Includes the free rows.
    var rowCount: Int { rows.count }
    var allRows: [WatcherRow] { (0..<rowCount).map { WatcherRow(number: UInt32($0)) } }
    var memoryBytes: Int { rows.byteCount + byID.memoryBytes }

    subscript(row: WatcherRow) -> Watcher {
        @inline(__always) get { rows[row.number] }
        @inline(__always) _modify { yield &rows[row.number] }
    }

    func find(_ id: Int64, on stream: StreamRow) -> WatcherRow? {
        byID.find(Self.hash(id, stream, seed)) { rows[$0].id == id && rows[$0].stream == stream }.map(WatcherRow.init)
    }

    /// Stores a watcher as the newest one on its stream, and returns its row.
    mutating func insert(_ watcher: Watcher, into stream: inout WatchStream) -> WatcherRow {
        // Reuse a free row, or grow the table if there isn't one.
        var row = firstFree
        if row == .none { row = WatcherRow(number: UInt32(rows.append(watcher))) } else { firstFree = self[row].after }
        self[row] = watcher
        byID.insert(row.number) { Self.hash(rows[$0].id, rows[$0].stream, seed) }

        // Link the watcher in at the front of its stream's list.
        self[row].older = stream.newest
        if stream.newest != .none { self[stream.newest].newer = row }
        stream.newest = row
        return row
    }

    /// Removes a watcher from its stream and frees its row. It must already have been unlinked from any `WatchList`.
    mutating func remove(_ row: WatcherRow, from stream: inout WatchStream) {
        let watcher = self[row]
        if watcher.newer == .none { stream.newest = watcher.older } else { self[watcher.newer].older = watcher.older }
        if watcher.older != .none { self[watcher.older].newer = watcher.newer }

        // The hash table needs the watcher's ID and stream to find the row, so update it before clearing the record.
        byID.remove(row.number) { Self.hash(rows[$0].id, rows[$0].stream, seed) }
        self[row] = Watcher(after: firstFree)
        firstFree = row
    }

    /// Hashes a watch ID together with its stream. IDs tend to be small consecutive numbers that repeat on every
    /// stream, so we mix the bits with two multiplications to spread them over the table.
    private static func hash(_ id: Int64, _ stream: StreamRow, _ seed: UInt64) -> UInt32 {
        var mixed = (UInt64(bitPattern: id) ^ seed) &* 0x9E37_79B9_7F4A_7C15
        mixed = (mixed ^ (mixed >> 29) ^ UInt64(stream.number)) &* 0xBF58_476D_1CE4_E5B9
        return UInt32(truncatingIfNeeded: mixed >> 32)
    }

    /// Adds a watcher at the end of a list.
    mutating func append(_ row: WatcherRow, to list: inout WatchList) {
        self[row].before = list.last
        self[row].after = WatcherRow.none
        if list.last == .none { list.first = row } else { self[list.last].after = row }
        list.last = row
    }

    /// Removes a watcher from a list, which it must be in.
    mutating func unlink(_ row: WatcherRow, from list: inout WatchList) {
        let before = self[row].before
        let after = self[row].after
        if before == .none { list.first = after } else { self[before].after = after }
        if after == .none { list.last = before } else { self[after].before = before }
    }
}

/// All of the hub's streams, accessible by row or by ID. Free rows are reused.
struct StreamTable {
    /// Includes closed streams.
    private(set) var rows: [WatchStream] = []
    private var freeRows: [StreamRow] = []
    private var byID = GradualDictionary<WatchStreamID, StreamRow>()

    var openCount: Int { byID.count }

    subscript(row: StreamRow) -> WatchStream {
        @inline(__always) _read { yield rows[row.index] }
        @inline(__always) _modify { yield &rows[row.index] }
    }

    /// Finds an open stream.
    func find(_ id: WatchStreamID) -> StreamRow? { byID[id] }

    mutating func insert(_ stream: WatchStream) {
        precondition(byID[stream.id] == nil, "stream \(stream.id.rawValue) is open already")
        let row = freeRows.popLast() ?? StreamRow(number: UInt32(rows.count))
        if row.index == rows.count { rows.append(stream) } else { rows[row.index] = stream }
        byID[stream.id] = row
    }

    /// Marks a stream as closed. Its row stays reserved until `free`, because the catch-up queue may still refer to it.
    mutating func close(_ row: StreamRow) {
        byID[rows[row.index].id] = nil
        rows[row.index].isOpen = false
    }

    mutating func free(_ row: StreamRow) { freeRows.append(row) }
}
