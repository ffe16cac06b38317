// RowHashTable.swift: a hash table that stores only row numbers.
//
// The hub looks up watchers by stream and ID, and ranges by their keys. Those are already stored in the `Watcher` and
// `WatchRange` records, and a dictionary would keep a second copy. This table holds only each record's row number (its
// index), and relies on the caller to hash and compare the records.
//
// It uses open addressing with linear probing. A row goes in its home slot, the one its hash selects, or in the next
// free slot if that's taken:
//
//     hash("a") = 5                     0   1   2   3   4   5   6   7
//     hash("b") = 5                   +---+---+---+---+---+---+---+---+
//     hash("c") = 6                   |   |   |   |   |   | a | b | c |         a search ends at the first free slot
//                                     +---+---+---+---+---+---+---+---+
//
// Removal leaves no tombstones, so lookups stay fast however many rows come and go.
//
// Resizing is incremental, because rehashing a million rows at once would stall other requests. We keep the old array
// until it's empty. Each insertion or removal migrates a few rows, and in the meantime lookups check both arrays.
//
// RULES    Watch-H1  There's never a free slot between a row's home slot and the slot it's stored in.
//          Watch-H2  The table is at most three quarters full, so every search terminates.
// COST     Four bytes per slot, or 5 to 11 bytes per row in a growing table, plus the old array during a resize.
// READ NEXT  WatchRanges.swift: finding a key's watchers.

import Work

/// How many slots each insertion or removal migrates. It's enough to empty `old` before the next resize is due.
private let slotsPerStep = 32
/// A table only shrinks if it has more slots than this.
private let shrinksAbove = threshold(1024, atLeast: 16)

struct RowHashTable {
    private var slots = Slots(size: 16)
    /// The array we're migrating from during a resize. Otherwise it's a single free slot, so searches end immediately.
    private var old = Slots(size: 1)
    /// The migration's position in `old`. This slot is always free, and the one before it is migrated next.
    private var boundary = 0

    var count: Int { slots.count + old.count }
    var memoryBytes: Int { (slots.rows.capacity + old.rows.capacity) * 4 }

    /// Returns the first candidate row for this hash that satisfies `matches`. The closure has to compare the actual
    /// records, because probing also visits rows with other hashes.
    @inline(__always)
    func find(_ hash: UInt32, where matches: (UInt32) -> Bool) -> UInt32? {
        slots.find(hash, where: matches) ?? old.find(hash, where: matches)
    }

    /// Adds a row. `hash` must work for every row in the table, since others may have to move.
    mutating func insert(_ row: UInt32, hash: (UInt32) -> UInt32) {
        if (count + 1) * 4 > slots.size * 3 { resize(to: slots.size * 2) }
        slots.insert(row, hash(row))
        moveOldRows(hash)
    }

    /// Removes a row. It must be in the table.
    mutating func remove(_ row: UInt32, hash: (UInt32) -> UInt32) {
        let wasFound = slots.remove(row, hash) || old.remove(row, hash)
        precondition(wasFound, "Watch-H1: row \(row) is not in the table")

        // Shrink when less than an eighth full. That's far from the point where we grow, so alternating insertions and
        // removals can't make the table resize back and forth.
        if slots.size > shrinksAbove, count * 8 < slots.size { resize(to: slots.size / 2) }
        moveOldRows(hash)
    }

    /// Starts a resize by switching to an empty array. `moveOldRows` brings the rows over later.
    private mutating func resize(to size: Int) {
        precondition(old.count == 0, "Watch-H2: the last resizing has not ended")
        old = slots
        slots = Slots(size: size)
        boundary = old.rows.firstIndex(of: Slots.free)!
    }

    private mutating func moveOldRows(_ hash: (UInt32) -> UInt32) {
        guard old.size > 1 else { return }

        // Lookups still use `old`, so we mustn't open a gap between a row and its home slot (Watch-H1). In the diagram
        // above, taking "a" first would hide "b". So we walk backward from a free slot, taking "c", "b" and then "a".
        // Each is the last of its run when we take it, which means no search needs to get past it.
        for _ in 0..<slotsPerStep {
            boundary = (boundary - 1) & old.mask
            if let row = old.take(at: boundary) { slots.insert(row, hash(row)) }
        }
        if old.count == 0 { old = Slots(size: 1) }
    }
}

/// A fixed-size hash table. Its size is a power of two, so `& mask` wraps a position around to the start.
private struct Slots {
    /// Marks a free slot.
    static var free: UInt32 { .max }
    private(set) var rows: [UInt32]
    private(set) var count = 0

    init(size: Int) { rows = [UInt32](repeating: Self.free, count: size) }

    var size: Int { rows.count }
    var mask: Int { size - 1 }

    @inline(__always)
    func find(_ hash: UInt32, where matches: (UInt32) -> Bool) -> UInt32? {
        var position = Int(truncatingIfNeeded: hash) & mask
        while rows[position] != Self.free {
            let row = rows[position]
            if matches(row) { return row }
            position = (position + 1) & mask
        }
        return nil
    }

    mutating func insert(_ row: UInt32, _ hash: UInt32) {
        var position = Int(truncatingIfNeeded: hash) & mask
        while rows[position] != Self.free { position = (position + 1) & mask }
        rows[position] = row
        count += 1
    }

    /// Removes a row, or returns false if it isn't in this array.
    mutating func remove(_ row: UInt32, _ hash: (UInt32) -> UInt32) -> Bool {
        var position = Int(truncatingIfNeeded: hash(row)) & mask
        while rows[position] != row {
            if rows[position] == Self.free { return false }
            position = (position + 1) & mask
        }
        closeGap(at: position, hash)
        count -= 1
        return true
    }

    /// Empties a slot and returns its row, if any. The next slot must be free, or later rows could become unreachable.
    mutating func take(at position: Int) -> UInt32? {
        let row = rows[position]
        guard row != Self.free else { return nil }
        rows[position] = Self.free
        count -= 1
        return row
    }

    /// Removes the row at `emptied` while keeping all the others reachable. This is known as backward-shift deletion.
    private mutating func closeGap(at emptied: Int, _ hash: (UInt32) -> UInt32) {
        // A search stops at the first free slot, so just clearing this one could hide the rows after it (Watch-H1).
        // Instead, we scan the rest of the run for a row that can fill the gap. Moving it leaves a new gap, and we
        // repeat. Removing "a" in the diagram above moves "b" to slot 5 and "c" to slot 6, and frees slot 7.
        var gap = emptied
        var position = gap
        while true {
            position = (position + 1) & mask
            let row = rows[position]
            guard row != Self.free else { break }

            // A row can't move to before its home slot, because that's where searches for it start. So it only fills
            // the gap if its home is at least as far back. Comparing distances makes this work across the wraparound.
            let home = Int(truncatingIfNeeded: hash(row)) & mask
            if (position - home) & mask >= (position - gap) & mask {
                rows[gap] = row
                gap = position
            }
        }
        rows[gap] = Self.free
    }
}
