// Sorting.swift: returning pairs in the order that the client requested.
//
// The index finds keys in ascending order. For any other order, all keys must be found before the first pair can be
// returned. The sort moves only references of 32 bytes each. The values stay in the file.
//
//     found      [ a: mod 9, version 1 | b: mod 4, version 7 | c: mod 9, version 2 ]
//     by MOD     [ b | a | c ]
//
// Sorting a million keys at once would delay other requests, so this is a merge sort that can pause. A few keys at a
// time are sorted into a RUN, and the runs are merged one element at a time (Containers/GradualMerge.swift).
//
// etcd does not define the order of equal elements. We return them in key order, for ascending and descending sorts.
//
// COST     n log n comparisons of numbers. If two values begin with the same eight bytes, comparing them reads the file.
// READ NEXT  PageCounts.swift: a list in pages.

import Bytes
import Containers
import EtcdAPI
import Work

final class Sorter {
    private struct Item {
        let row: UInt32
        let detail: ChangeDetail
        let main: Int64
        /// The field to sort by. For a value: its first eight bytes.
        let number: Int64
        /// Its position in key order.
        let position: Int64

        var found: FoundChange { FoundChange(row: row, detail: detail, main: main) }
    }

    /// A run is sorted without a pause, so it ends after this many keys or bytes of values.
    private static let runKeys = threshold(64, atLeast: 1)
    private static let runBytes = 128 << 10

    private let target: RangeRequest.SortTarget
    private let isDescending: Bool
    private let limit: Int
    private var added: Int64 = 0
    private var run: [Item] = []
    private var valueBytes = 0
    private var merge = GradualMerge<Item>()

    init(by target: RangeRequest.SortTarget, isDescending: Bool, limit: Int) {
        self.target = target
        self.isDescending = isDescending
        self.limit = limit
    }

    /// Adds the next key in key order.
    func add(_ found: FoundChange, _ reader: inout Reader) throws(StoreError) {
        added += 1
        var number = added
        switch target {
        case .key, .unrecognized: break
        case .mod: number = found.main
        case .create: number = try reader.numbers(of: found).created
        case .version: number = try reader.numbers(of: found).version
        case .value:
            let value = try reader.keyValue(found).value
            // Adding `.min` turns unsigned numbers into signed ones of the same order.
            number = Int64(bitPattern: value.word(after: 0)) &+ .min
            valueBytes += value.count
        }
        run.append(Item(row: found.row, detail: found.detail, main: found.main, number: number, position: added))
        if run.count == Self.runKeys || valueBytes >= Self.runBytes { endRun(&reader) }
    }

    /// The next key in the wanted order. Call it after all keys were added.
    func next(_ reader: inout Reader) throws(StoreError) -> FoundChange? {
        let order = order
        while !reader.isSpent {
            guard run.isEmpty else {
                endRun(&reader)
                continue
            }
            reader.count(steps: 1)
            switch merge.next(by: { order.isBefore($0, $1, &reader) }) {
            case .moved: break
            case .next(let item): return item.found
            case .finished: return nil
            }
        }
        throw .paused
    }

    /// Sorts the current run, and adds it to the merge.
    private func endRun(_ reader: inout Reader) {
        let order = order
        run.sort { order.isBefore($0, $1, &reader) }
        // One more than the limit shows that there are more. Later keys of a run can never be in the response.
        let kept = Array(run.prefix(min(limit, run.count) + 1))
        merge.add(kept)
        // While two runs are merged, their elements exist twice.
        reader.tally.allocatedBytes += kept.count * MemoryLayout<Item>.stride * 3 / 2
        run.removeAll(keepingCapacity: true)
        valueBytes = 0
    }

    private var order: Order { Order(isByValue: target == .value, isDescending: isDescending) }

    private struct Order {
        let isByValue: Bool
        let isDescending: Bool

        func isBefore(_ left: Item, _ right: Item, _ reader: inout Reader) -> Bool {
            reader.count(steps: 1)
            if left.number != right.number {
                return isDescending ? left.number > right.number : left.number < right.number
            }
            // `add` has read both pairs without an error.
            if isByValue, let first = try? reader.keyValue(left.found), let second = try? reader.keyValue(right.found) {
                let difference = reader.compare(first.value, second.value)
                if difference != 0 { return isDescending ? difference > 0 : difference < 0 }
            }
            return left.position < right.position
        }
    }
}
