// RowHashTable.swift: a hash table that stores only row numbers.
//
// The hub finds watchers by stream and ID, and ranges by their keys. These are already stored in the rows of
// `Watcher` and `WatchRange`, and a dictionary would store them a second time. This table uses open addressing with
// linear probing: a row number is stored in the slot that its hash selects, or in the next free one after it. A
// lookup compares the contents of the rows:
//
//     hash("a") = 5                     0   1   2   3   4   5   6   7
//     hash("b") = 5                   +---+---+---+---+---+---+---+---+
//     hash("c") = 6                   |   |   |   |   |   | a | b | c |         a search ends at the first free slot
//                                     +---+---+---+---+---+---+---+---+
//
// REMOVING a row leaves no deletion mark. Instead, a later row that a search would no longer reach moves into the
// free slot, and so on up to the next free one. Searches stay fast after many removals.
//
// RESIZING is gradual, so that no step moves a million rows. The old slots stay until they are empty. Each insertion
// and removal moves a few rows out of them, and a search looks in both places.
//
// RULES    Watch-H1  There is no free slot between the slot that a row's hash selects and the slot that contains the
//                    row.
//          Watch-H2  At most three quarters of the slots are used, so every search ends.
// COST     Four bytes per slot, which is 5 to 11 bytes per row in a growing table.
// READ NEXT  WatchRanges.swift: finding the watchers of a key.

import Work

/// Enough to empty `old` before the next resizing is due.
private let slotsPerStep = 32
private let shrinksAbove = threshold(1024, atLeast: 16)

struct RowHashTable<Record> {
    private var slots = Slots<Record>(size: 16)
    private var old = Slots<Record>(size: 1)
    /// A free slot of `old`. The row just before it moves next. No search needs to pass that row, because it would end
    /// at the free slot, so removing the row keeps Watch-H1.
    private var boundary = 0

    var count: Int { slots.count + old.count }
    var memoryBytes: Int { (slots.rows.capacity + old.rows.capacity) * 4 }

    /// Calls `matches` for each row that may have this hash, and returns the first one for which it is true. `matches`
    /// must compare the contents of the row, because a search also passes rows with other hashes.
    @inline(__always)
    func find(_ hash: UInt32, where matches: (Row<Record>) -> Bool) -> Row<Record>? {
        slots.find(hash, where: matches) ?? old.find(hash, where: matches)
    }

    /// Adds a row. `hash` must return the hash of any row in the table.
    mutating func insert(_ row: Row<Record>, hash: (Row<Record>) -> UInt32) {
        if (count + 1) * 4 > slots.size * 3 { resize(to: slots.size * 2) }
        slots.insert(row, hash(row))
        moveOldRows(hash)
    }

    /// Removes a row. It must be in the table.
    mutating func remove(_ row: Row<Record>, hash: (Row<Record>) -> UInt32) {
        let wasFound = slots.remove(row, hash) || old.remove(row, hash)
        precondition(wasFound, "Watch-H1: row \(row.index) is not in the table")
        if slots.size > shrinksAbove, count * 8 < slots.size { resize(to: slots.size / 2) }
        moveOldRows(hash)
    }

    private mutating func resize(to size: Int) {
        precondition(old.count == 0, "Watch-H2: the last resizing has not ended")
        old = slots
        slots = Slots(size: size)
        boundary = old.rows.firstIndex(of: .none)!
    }

    private mutating func moveOldRows(_ hash: (Row<Record>) -> UInt32) {
        guard old.size > 1 else { return }
        for _ in 0..<slotsPerStep {
            boundary = (boundary - 1) & old.mask
            if let row = old.take(at: boundary) { slots.insert(row, hash(row)) }
        }
        if old.count == 0 { old = Slots(size: 1) }
    }
}

/// A table of a fixed size, which is a power of two.
private struct Slots<Record> {
    /// A free slot holds `.none`.
    private(set) var rows: [Row<Record>]
    private(set) var count = 0

    init(size: Int) { rows = [Row<Record>](repeating: .none, count: size) }

    var size: Int { rows.count }
    var mask: Int { size - 1 }

    @inline(__always)
    func find(_ hash: UInt32, where matches: (Row<Record>) -> Bool) -> Row<Record>? {
        var position = Int(truncatingIfNeeded: hash) & mask
        while rows[position] != .none {
            let row = rows[position]
            if matches(row) { return row }
            position = (position + 1) & mask
        }
        return nil
    }

    mutating func insert(_ row: Row<Record>, _ hash: UInt32) {
        var position = Int(truncatingIfNeeded: hash) & mask
        while rows[position] != .none { position = (position + 1) & mask }
        rows[position] = row
        count += 1
    }

    /// Returns false if the row is not here.
    mutating func remove(_ row: Row<Record>, _ hash: (Row<Record>) -> UInt32) -> Bool {
        var position = Int(truncatingIfNeeded: hash(row)) & mask
        while rows[position] != row {
            if rows[position] == .none { return false }
            position = (position + 1) & mask
        }
        closeGap(at: position, hash)
        count -= 1
        return true
    }

    /// Empties a slot. The one after it must be free.
    mutating func take(at position: Int) -> Row<Record>? {
        let row = rows[position]
        guard row != .none else { return nil }
        rows[position] = .none
        count -= 1
        return row
    }

    /// Moves later rows into the free slot if searches would no longer find them (Watch-H1).
    private mutating func closeGap(at emptied: Int, _ hash: (Row<Record>) -> UInt32) {
        var gap = emptied
        var position = gap
        while true {
            position = (position + 1) & mask
            let row = rows[position]
            guard row != .none else { break }
            // The row may move if the free slot is between its preferred slot and its current one.
            let home = Int(truncatingIfNeeded: hash(row)) & mask
            if (position - home) & mask >= (position - gap) & mask {
                rows[gap] = row
                gap = position
            }
        }
        rows[gap] = .none
    }
}
