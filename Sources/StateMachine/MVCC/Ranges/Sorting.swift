// Sorting.swift: returning key-value pairs in the order the client asked for.
//
// The index yields keys in ascending order. For any other order, such as by mod revision, we have to collect all the
// keys before we can return the first one. We only sort 32-byte references and leave the values in the backend.
//
//     found      [ a: mod 9, version 1 | b: mod 4, version 7 | c: mod 9, version 2 ]
//     by MOD     [ b | a | c ]
//
// Sorting a million keys in one go would hold up other requests, so we use a merge sort that can pause. As keys arrive,
// we sort them in small batches called runs. Then we merge the runs one element at a time
// (Containers/GradualMerge.swift).
//
// COST     n log n integer comparisons. Comparing two values with the same first eight bytes also reads the backend.
// READ NEXT  PageCounts.swift: making paginated lists fast.

import Bytes
import Containers
import EtcdAPI
import Work

/// A pausable merge sort. Call `add` for every key, then `next` to get them back in sorted order.
final class Sorter {
    /// A reference to a put, along with what we need to sort it.
    private struct Item {
        let row: UInt32
        let detail: ChangeDetail
        let main: Int64
        /// The sort target as an integer. When sorting by value, this only covers the first eight bytes.
        let sortKey: Int64
        /// The item's position in key order, which breaks ties.
        let position: Int64

        var found: FoundChange { FoundChange(row: row, detail: detail, main: main) }
    }

    /// We can't pause while sorting a run, so a run ends once it has this many keys or this many bytes of values.
    private static let runKeys = threshold(64, atLeast: 1)
    private static let runBytes = 128 << 10

    private let target: RangeRequest.SortTarget
    private let isDescending: Bool
    private let limit: Int
    private var added: Int64 = 0
    /// The run we're filling, which isn't sorted yet, and the total size of its values if we're sorting by value.
    private var run: [Item] = []
    private var valueBytes = 0
    private var merge = GradualMerge<Item>()

    init(by target: RangeRequest.SortTarget, isDescending: Bool, limit: Int) {
        self.target = target
        self.isDescending = isDescending
        self.limit = limit
    }

    /// Adds a key to the sort. Keys must be added in ascending key order.
    func add(_ found: FoundChange, _ reader: inout Reader) throws(StoreError) {
        // Reduce the sort target to an integer, so that comparisons are cheap. Keys arrive in order, so when sorting by
        // key, a counter can stand in for the key itself.
        added += 1
        var sortKey = added
        switch target {
        case .key, .unrecognized: break
        case .mod: sortKey = found.main
        case .create: sortKey = try reader.numbers(of: found).created
        case .version: sortKey = try reader.numbers(of: found).version
        case .value:
            let value = try reader.keyValue(found).value

            // Read as an unsigned big-endian integer, the first eight bytes sort the same way the bytes do. Adding
            // `.min` flips the top bit, which preserves that order in a signed integer.
            sortKey = Int64(bitPattern: value.word(after: 0)) &+ .min
            valueBytes += value.count
        }

        // Sort each run as soon as it fills up, which spreads that work over the scan.
        run.append(Item(row: found.row, detail: found.detail, main: found.main, sortKey: sortKey, position: added))
        if run.count == Self.runKeys || valueBytes >= Self.runBytes { endRun(&reader) }
    }

    /// Returns the next key in sorted order, or nil at the end. Only the first `limit` + 1 results are meaningful. Call
    /// it after all keys have been added. Throws `.paused` if the budget runs out, and resumes on the next call.
    func next(_ reader: inout Reader) throws(StoreError) -> FoundChange? {
        let order = order
        while !reader.isSpent {
            // The last run is usually only partly full, so it still needs sorting before the merge can start.
            guard run.isEmpty else {
                endRun(&reader)
                continue
            }

            // Advance the merge by one element. Runs are merged two at a time into longer runs (`.moved`), and only the
            // final merge yields results, so we may pause many times before returning the first key.
            reader.count(steps: 1)
            switch merge.next(by: { order.isBefore($0, $1, &reader) }) {
            case .moved: break
            case .next(let item): return item.found
            case .finished: return nil
            }
        }
        throw .paused
    }

    /// Sorts the current run and hands it to the merge.
    private func endRun(_ reader: inout Reader) {
        let order = order
        run.sort { order.isBefore($0, $1, &reader) }

        // A key that isn't among the first `limit` of its own run can't be among the first `limit` overall, so we can
        // drop it now. Keep one extra, so the caller can tell that the limit cut something off.
        let kept = Array(run.prefix(min(limit, run.count) + 1))
        merge.add(kept)

        // Count 50% extra memory, because merging two runs temporarily duplicates their elements.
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
            if left.sortKey != right.sortKey {
                return isDescending ? left.sortKey > right.sortKey : left.sortKey < right.sortKey
            }

            // Values with the same first eight bytes have to be fetched and compared in full. We can ignore errors here
            // because `add` has already read both successfully.
            if isByValue, let first = try? reader.keyValue(left.found), let second = try? reader.keyValue(right.found) {
                let difference = reader.compare(first.value, second.value)
                if difference != 0 { return isDescending ? difference > 0 : difference < 0 }
            }

            // etcd leaves the order of ties unspecified. We use ascending key order, even in a descending sort. That
            // makes the result deterministic, although the merge itself isn't stable.
            return left.position < right.position
        }
    }
}
