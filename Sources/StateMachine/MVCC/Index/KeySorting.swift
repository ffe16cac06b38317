// KeySorting.swift: sorting a million keys at startup.
//
// At startup we read the keys in revision order, but KeyOrder needs them in key order. Inserting them into its B+tree
// one by one would take half a microsecond per key. Sorting them first takes a fraction of that, because it rarely has
// to compare whole keys.
//
// Like a radix sort, it works through the keys from left to right. Each round sorts a group of keys by the eight bytes
// after their common prefix, treated as an integer, and only the keys that tie need another round:
//
//                                   round 1       round 2
//     "/registry/pods/default/a"    "default/"    "a"
//     "/registry/pods/default/b"    "default/"    "b"
//     "/registry/pods/kube-x"       "kube-x"
//
// COST     One round for every 8 bytes in which the keys actually differ.
// READ NEXT  RangePlan.swift: how a range request is executed.

import Bytes
import Containers

enum KeySorting {
    /// A key's row number in `KeyTable`, with up to eight of the key's bytes to sort by in this round.
    private struct Item: BitwiseCopyable {
        var word: UInt64 = 0
        /// The number of key bytes in `word`, which is less than eight if the key ends early.
        var length: UInt32 = 0
        var row: UInt32
    }

    /// Returns all the rows in use, sorted by key.
    static func sorted(_ table: borrowing KeyTable) -> [UInt32] {
        var items: [Item] = []
        items.reserveCapacity(table.count)
        for row in 0..<UInt32(table.rows.count) where table.isUsed(row) { items.append(Item(row: row)) }

        // Keep a stack of groups that still need sorting. The keys in a group share their first `offset` bytes.
        var groups = items.isEmpty ? [] : [(range: items.indices, offset: 0)]
        while let (range, offset) = groups.popLast() {
            // Skip the group's whole common prefix. Otherwise, keys that all start with "/registry/pods/default/" would
            // waste two rounds on their first 16 bytes.
            let first = table.key(items[range.lowerBound].row)
            var skip = first.count
            for index in range.dropFirst() where skip > offset {
                skip = min(skip, first.commonPrefix(with: table.key(items[index].row)))
            }

            // Copy each key's next eight bytes into its item, so the sort can compare integers without fetching keys.
            for index in range {
                let key = table.key(items[index].row)
                items[index].word = key.word(after: skip)
                items[index].length = UInt32(min(key.count - skip, 8))
            }

            // Short keys are padded with zeros, which gives "a" and "a\0" the same word. The shorter one goes first.
            items[range].sort { $0.word == $1.word ? $0.length < $1.length : $0.word < $1.word }

            // Each run of tied items becomes a new group, and every other item is in its final position. No two rows
            // have the same key, so every tie is broken eventually.
            var start = range.lowerBound
            while start < range.upperBound {
                var end = start + 1
                while end < range.upperBound, items[end].word == items[start].word,
                    items[end].length == items[start].length
                {
                    end += 1
                }
                if end - start > 1 { groups.append((start..<end, skip + 8)) }
                start = end
            }
        }
        return items.map(\.row)
    }
}
