// KeyHashTable.swift: a hash table from keys to their rows.
//
// Most reads and puts name a single key. Finding its row (its record in KeyTable.swift) takes three or four steps down
// the B+tree in KeyOrder.swift, but only one in a hash table. This is an optimization you can skip on a first read.
//
// An ordinary hash table grows by copying everything at once, which with millions of keys would stall every other
// request. So we use extendible hashing (Fagin et al., 1979): a directory points to many small tables, and when one of
// them is three quarters full, we split just that one.
//
//     hash     0110 1011...                       directory, 2^3 entries      tables of 1,024 slots
//              ^^^                                000 -> A   001 -> A         A: hashes that start with 00
//              the first bits select a table      010 -> B                    B: hashes that start with 010
//                        ^^^^ the last bits       011 -> C                    C: hashes that start with 011
//                             select a slot       100 ... 111 -> D            D: hashes that start with 1
//
// Each slot stores the hash next to the row number, so a split never has to read or rehash a key:
//
//     slot      hash, 32 bits | row + 1, 32 bits          adding 1 lets 0 mean an empty slot
//
// COST     In a large store, a lookup loads three cache lines: the slot, the row and the key. Each key takes 8 bytes,
//          plus about as much again in empty slots.
// READ NEXT  KeyOrder.swift: finding all the keys in a range.

import Bytes
import Containers
import Work

struct KeyHashTable: ~Copyable {
    private static let tableBits = threshold(10, atLeast: 4)
    private static let slotsPerTable = 1 << tableBits
    /// The most slots a table may fill. Leaving some empty keeps probes short and guarantees that they end.
    private static let tableLimit = slotsPerTable * 3 / 4
    /// The low 10 bits of a hash pick the slot, which leaves 22 to pick the table.
    private static let maxDirectoryBits = 22

    /// Every table's slots, stored back to back, `slotsPerTable` at a time.
    private var slots = Slab<UInt64>()
    /// Maps the first `directoryBits` bits of a hash to a table number. Several entries can point to the same table.
    private var directory: [UInt32]
    private var directoryBits = 0
    /// For each table, how many leading bits its hashes share (its local depth) and how many slots are in use.
    private var tables: [(bits: Int, taken: Int)]
    /// The keys whose table is full and can't be split any further. It stays empty unless someone who knows the seed
    /// picks colliding keys, which is possible with the offline tools' fixed seed. A dictionary has its own.
    private var overflow: [ByteSlice: UInt32] = [:]
    let seed: UInt64

    /// A server keeps `seed` secret, or a client could slow down lookups by choosing keys whose hashes collide.
    init(seed: UInt64) {
        self.seed = seed
        slots.append(repeating: 0, count: Self.slotsPerTable)
        directory = [0]
        tables = [(0, 0)]
    }

    /// Hashes a key. The result depends on the seed and is never written to disk.
    @inline(__always)
    func hash(_ key: ByteView) -> UInt32 { UInt32(truncatingIfNeeded: key.fingerprint(seed: seed)) }

    @inline(__always)
    private func table(of hash: UInt32) -> Int {
        Int(directory[directoryBits == 0 ? 0 : Int(hash >> UInt32(32 - directoryBits))])
    }

    @inline(__always)
    func find(_ key: ByteView, in keys: borrowing KeyTable) -> UInt32? { find(key, hash(key), in: keys) }

    /// Returns the key's row, or nil if it has none. Use this overload when you already have the key's hash.
    @inline(__always)
    func find(_ key: ByteView, _ hash: UInt32, in keys: borrowing KeyTable) -> UInt32? {
        // The hash's high bits pick the table, and its low bits pick the key's home slot there.
        let first = table(of: hash) << Self.tableBits
        var position = Int(truncatingIfNeeded: hash) & (Self.slotsPerTable - 1)

        // If the home slot was taken, the key went into the next empty one (linear probing). So scan forward, wrapping
        // around, until we find the key or an empty slot tells us it isn't here.
        while true {
            let word = slots[first + position]
            if word == 0 { return overflow.isEmpty ? nil : overflow[ByteSlice(copying: key)] }

            // Different keys can have the same hash, so we have to compare the key itself. Fetching it is likely to
            // miss the cache, so only do that when all 32 bits match.
            if UInt32(truncatingIfNeeded: word >> 32) == hash {
                let row = UInt32(truncatingIfNeeded: word) - 1
                if keys.key(row) == key { return row }
            }
            position = (position + 1) & (Self.slotsPerTable - 1)
        }
    }

    /// Adds a row, given its key and that key's hash. The key must not be in the table already.
    mutating func insert(_ row: UInt32, _ key: ByteView, _ hash: UInt32) {
        // Make room first. One split is almost always enough, but all the keys could land in the same half as this one.
        var table = table(of: hash)
        while tables[table].taken >= Self.tableLimit {
            guard tables[table].bits < Self.maxDirectoryBits else { return overflow[ByteSlice(copying: key)] = row }
            split(table)
            table = self.table(of: hash)
        }
        put(UInt64(hash) << 32 | UInt64(row + 1), into: table)
    }

    /// Stores an entry in the first empty slot at or after its home slot. The table must have room.
    private mutating func put(_ word: UInt64, into table: Int) {
        let first = table << Self.tableBits
        var position = Int(truncatingIfNeeded: word >> 32) & (Self.slotsPerTable - 1)
        while slots[first + position] != 0 { position = (position + 1) & (Self.slotsPerTable - 1) }
        slots[first + position] = word
        tables[table].taken += 1
    }

    /// Splits a table in two on the next hash bit. Table C in the header's diagram, 011, would become 0110 and 0111.
    private mutating func split(_ table: Int) {
        let bits = tables[table].bits

        // Each half needs a directory entry of its own. If the table has only one, as C does, double the directory by
        // repeating every entry. No keys move, and with only a few entries per table, this is cheap.
        if bits == directoryBits {
            var doubled: [UInt32] = []
            doubled.reserveCapacity(directory.count * 2)
            for number in directory {
                doubled.append(number)
                doubled.append(number)
            }
            directory = doubled
            directoryBits += 1
        }

        // Add a new table and empty the old one. Even the keys that stay have to be reinserted, because those that
        // leave would open gaps that end a probe too early.
        let other = tables.count
        tables[table] = (bits + 1, 0)
        tables.append((bits + 1, 0))
        slots.append(repeating: 0, count: Self.slotsPerTable)
        var words: [UInt64] = []
        words.reserveCapacity(Self.slotsPerTable)
        let first = table << Self.tableBits
        for position in 0..<Self.slotsPerTable {
            if slots[first + position] != 0 { words.append(slots[first + position]) }
            slots[first + position] = 0
        }

        // The old table's directory entries are adjacent, and the prefix of any of its hashes tells us where they
        // start. Point the upper half at the new table. Table D, for example, would keep 100 and 101 and give up 110
        // and 111.
        let share = 1 << (directoryBits - bits)
        let hash = UInt32(truncatingIfNeeded: words[0] >> 32)
        let start = bits == 0 ? 0 : Int(hash >> UInt32(32 - bits)) * share
        for index in start + share / 2..<start + share { directory[index] = UInt32(other) }

        // Reinsert each key's slot: into the new table if the next hash bit is 1, and the old one if it's 0.
        for word in words {
            let nextBit = (word >> UInt64(63 - bits)) & 1
            put(word, into: nextBit == 1 ? other : table)
        }
    }

    /// Removes a row, given its key and that key's hash. The row must be in the table.
    mutating func remove(_ row: UInt32, _ key: ByteView, _ hash: UInt32) {
        if !overflow.isEmpty, overflow.removeValue(forKey: ByteSlice(copying: key)) != nil { return }
        let table = table(of: hash)
        let first = table << Self.tableBits
        let mask = Self.slotsPerTable - 1
        let word = UInt64(hash) << 32 | UInt64(row + 1)

        // Probe for the row's slot, which becomes a hole.
        var hole = Int(truncatingIfNeeded: hash) & mask
        while slots[first + hole] != word {
            precondition(slots[first + hole] != 0, "a row is not in the slots that its hash selects")
            hole = (hole + 1) & mask
        }

        // We can't just clear it. A lookup stops at the first empty slot, so it would miss any entry that was pushed
        // past this one. Instead, move such an entry back into the hole, and repeat with the hole it leaves until we
        // reach an empty slot. This is known as backward-shift deletion.
        var position = hole
        while true {
            position = (position + 1) & mask
            let next = slots[first + position]
            if next == 0 { break }

            // An entry must never end up before its home slot, where lookups start. With the hole at 5, an entry at 7
            // can move if its home is 4 or 5, but not if it's 6 or 7. Comparing distances handles wraparound.
            let home = Int(truncatingIfNeeded: next >> 32) & mask
            if (position - home) & mask >= (position - hole) & mask {
                slots[first + hole] = next
                hole = position
            }
        }
        slots[first + hole] = 0
        tables[table].taken -= 1
    }

    /// The memory used by the hash table.
    var byteCount: Int { slots.byteCount + directory.count * 4 + tables.count * 16 }
}
