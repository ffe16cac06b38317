// KeyHashTable.swift: a hash table from keys to their rows.
//
// Gets and puts usually name a single key. KeyOrder.swift would need three or four steps down a tree to find it; a
// hash table needs one. But an ordinary hash table grows by copying everything at once. With millions of keys, that
// would delay all other requests. This one uses extendible hashing (Fagin et al., 1979): it consists of many small
// tables, and only one of them is split at a time:
//
//     hash     0110 1011...                       directory, 2^3 words        tables of 1,024 slots
//              ^^^                                000 -> A   001 -> A         A: the hashes that begin with 00
//              the first bits select a table      010 -> B                    B: those that begin with 010
//                        ^^^^ the last bits       011 -> C                    C: those that begin with 011
//                             select a slot       100 ... 111 -> D            D: those that begin with 1
//
// When table C is three quarters full, it is split in two, for hashes that begin with 0110 and 0111. C already used
// all three bits of the directory, so the directory is doubled first. That is cheap, because the directory has only
// a few words per table.
//
//     slot      hash, 32 bits | row + 1, 32 bits          0: free
//
// The hash is stored next to the row, so a lookup compares keys only if all 32 bits are equal, and splitting a table
// does not need the keys.
//
// COST     In a large store a lookup loads three cache lines: slot, row and key. Memory: 8 bytes per key, plus
//          about as much for free slots.
// READ NEXT  KeyOrder.swift: finding all keys of a range.

import Bytes
import Containers
import Work

struct KeyHashTable: ~Copyable {
    private static let tableBits = threshold(10, atLeast: 4)
    private static let tableCount = 1 << tableBits
    private static let tableLimit = tableCount * 3 / 4

    /// The slots of all tables, `tableCount` for each.
    private var places = Slab<UInt64>()
    /// The table for each value of the first `directoryBits` bits of a hash.
    private var directory: [UInt32]
    private var directoryBits = 0
    /// For each table: how many leading bits all its hashes share, and how many slots are in use.
    private var tables: [(bits: Int, taken: Int)]
    let seed: UInt64

    /// `seed` should be secret, so that clients cannot choose keys that all have the same hash.
    init(seed: UInt64) {
        self.seed = seed
        places.append(repeating: 0, count: Self.tableCount)
        directory = [0]
        tables = [(0, 0)]
    }

    /// The hash of a key. It depends on the seed and is never stored in a file.
    @inline(__always)
    func hash(_ key: ByteView) -> UInt32 { UInt32(truncatingIfNeeded: key.fingerprint(seed: seed)) }

    @inline(__always)
    private func table(of hash: UInt32) -> Int {
        Int(directory[directoryBits == 0 ? 0 : Int(hash >> UInt32(32 - directoryBits))])
    }

    @inline(__always)
    func find(_ key: ByteView, in keys: borrowing KeyTable) -> UInt32? { find(key, hash(key), in: keys) }

    /// Use this if the hash is already known.
    @inline(__always)
    func find(_ key: ByteView, _ hash: UInt32, in keys: borrowing KeyTable) -> UInt32? {
        let first = table(of: hash) << Self.tableBits
        var position = Int(truncatingIfNeeded: hash) & (Self.tableCount - 1)
        while true {
            let word = places[first + position]
            if word == 0 { return nil }
            if UInt32(truncatingIfNeeded: word >> 32) == hash {
                let row = UInt32(truncatingIfNeeded: word) - 1
                if keys.key(row) == key { return row }
            }
            position = (position + 1) & (Self.tableCount - 1)
        }
    }

    /// Adds a row. `hash` is the hash of its key, which must not be in the table yet.
    mutating func insert(_ row: UInt32, _ hash: UInt32) {
        var table = table(of: hash)
        while tables[table].taken >= Self.tableLimit {
            split(table)
            table = self.table(of: hash)
        }
        put(UInt64(hash) << 32 | UInt64(row + 1), into: table)
    }

    private mutating func put(_ word: UInt64, into table: Int) {
        let first = table << Self.tableBits
        var position = Int(truncatingIfNeeded: word >> 32) & (Self.tableCount - 1)
        while places[first + position] != 0 { position = (position + 1) & (Self.tableCount - 1) }
        places[first + position] = word
        tables[table].taken += 1
    }

    /// Splits a table in two by the next bit of the hashes.
    private mutating func split(_ table: Int) {
        let bits = tables[table].bits
        // With a secret seed, it is practically impossible that 768 keys agree in 22 bits.
        precondition(bits < 22, "too many keys have almost the same hash")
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
        let other = tables.count
        tables[table] = (bits + 1, 0)
        tables.append((bits + 1, 0))
        places.append(repeating: 0, count: Self.tableCount)
        var words: [UInt64] = []
        words.reserveCapacity(Self.tableCount)
        let first = table << Self.tableBits
        for position in 0..<Self.tableCount {
            if places[first + position] != 0 { words.append(places[first + position]) }
            places[first + position] = 0
        }
        // The directory words of one table are adjacent. The upper half of them now refers to the new table.
        let share = 1 << (directoryBits - bits)
        let hash = UInt32(truncatingIfNeeded: words[0] >> 32)
        let start = bits == 0 ? 0 : Int(hash >> UInt32(32 - bits)) * share
        for index in start + share / 2..<start + share { directory[index] = UInt32(other) }
        for word in words {
            let nextBit = (word >> UInt64(63 - bits)) & 1
            put(word, into: nextBit == 1 ? other : table)
        }
    }

    /// Removes a row. Later rows of the same probe sequence move up, so that no search ends too early.
    mutating func remove(_ row: UInt32, _ hash: UInt32) {
        let table = table(of: hash)
        let first = table << Self.tableBits
        let mask = Self.tableCount - 1
        let word = UInt64(hash) << 32 | UInt64(row + 1)
        var hole = Int(truncatingIfNeeded: hash) & mask
        while places[first + hole] != word {
            precondition(places[first + hole] != 0, "a row is not in the slots that its hash selects")
            hole = (hole + 1) & mask
        }
        var position = hole
        while true {
            position = (position + 1) & mask
            let next = places[first + position]
            if next == 0 { break }
            // A row may move to the hole unless its preferred slot is between the hole and its current slot.
            let home = Int(truncatingIfNeeded: next >> 32) & mask
            if (position - home) & mask >= (position - hole) & mask {
                places[first + hole] = next
                hole = position
            }
        }
        places[first + hole] = 0
        tables[table].taken -= 1
    }

    /// The memory used by the hash table.
    var byteCount: Int { places.byteCount + directory.count * 4 + tables.count * 16 }
}
