// KeySorting.swift: sorting a million keys at startup.
//
// At startup the keys are read in the order in which they were changed, but KeyOrder needs them in key order.
// Inserting them into its tree one by one would take half a microsecond per key. Sorting them first takes a fraction
// of that, because it rarely compares whole keys. Each round sorts by eight bytes of every key, stored as a number
// next to the row. Only keys that are equal in these bytes go into another round, with the next eight bytes:
//
//     "/registry/pods/default/a"    The first 16 bytes of these keys are equal and would need two useless rounds,
//     "/registry/pods/default/b"    so each round first skips the bytes that all keys of its group share.
//
// COST     One round per 8 bytes in which keys really differ.
// READ NEXT  RangePlan.swift: how a get is executed.

import Bytes
import Containers

enum KeySorting {
    /// Up to eight bytes of a key, and the key's row.
    private struct Item: BitwiseCopyable {
        var word: UInt64 = 0
        /// The number of bytes in `word`. Fewer than eight if the key ends there.
        var length: UInt32 = 0
        var row: UInt32
    }

    /// All rows in use, in key order.
    static func sorted(_ table: borrowing KeyTable) -> [UInt32] {
        var items: [Item] = []
        items.reserveCapacity(table.count)
        for row in 0..<UInt32(table.rows.count) where table.isUsed(row) { items.append(Item(row: row)) }
        // Groups of keys whose first `offset` bytes are equal.
        var groups = items.isEmpty ? [] : [(range: items.indices, offset: 0)]
        while let (range, offset) = groups.popLast() {
            let first = table.key(items[range.lowerBound].row)
            var skip = first.count
            for index in range.dropFirst() where skip > offset {
                skip = min(skip, first.commonPrefix(with: table.key(items[index].row)))
            }
            for index in range {
                let key = table.key(items[index].row)
                items[index].word = key.word(after: skip)
                items[index].length = UInt32(min(key.count - skip, 8))
            }
            items[range].sort { $0.word == $1.word ? $0.length < $1.length : $0.word < $1.word }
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
