// Sorting.swift: returning pairs in the order that the client requested.
//
// The index finds keys in ascending order. For any other order, all keys must be found before the first pair can be
// returned. Only the results of the index lookup are sorted, which have 32 bytes each. The pairs are read from the
// file when they are written to the response.
//
//     found      [ a: mod 9, version 1 | b: mod 4, version 7 | c: mod 9, version 2 ]
//     by MOD     [ b | a | c ]                      equal elements stay in key order
//
// SORTING IN SLICES. Sorting a million keys at once would delay other requests, so each slice sorts the keys that it
// has found into a run. Afterwards the runs are merged while pairs are written: a heap contains the first element of
// each run, and the smallest of them is written next:
//
//     runs       [ 4 7 9 ]  [ 2 3 8 ]  [ 5 6 ]      heap: 2, 4, 5     write 2, then 3, 4, 5, ...
//
// Between two slices, only the position in each run is kept. Other requests may change the pages that contain the
// values, so each slice looks up the first elements again.
//
// etcd does not define the order of equal elements. We return them in key order, for ascending and descending sorts.
//
// COST     n log n comparisons of numbers. Sorting by VALUE also reads the file for each key, and in each slice once
//          per run.
// READ NEXT  Transactions.swift: several operations as one.

import Backend
import Bytes
import EtcdAPI
import Identifiers
import Work

/// The sort key of a pair. Depending on the sort target, only one of the two fields is used.
private struct SortWord {
    var number: Int64 = 0
    var value = ByteView()

    /// Returns a negative number, zero or a positive number if this sorts before, equal to or after `other` in
    /// ascending order.
    @inline(__always)
    func compare(_ other: SortWord) -> Int {
        if number != other.number { return number < other.number ? -1 : 1 }
        return value.compare(other.value)
    }
}

/// Keys in the order of the response.
struct SortedRun {
    fileprivate let keys: [FoundChange]
    /// The position of the next one to write.
    fileprivate var next = 0

    fileprivate var first: FoundChange? { next < keys.count ? keys[next] : nil }
}

extension RangePlan {
    /// In sorted order, the pairs are on random pages of the file, so reading one takes longer than visiting a key.
    /// Sorting reads them a second time, unless the index has the field.
    fileprivate var costOfSortedPair: Int { sortTarget == .key || sortTarget == .mod ? 2 : 4 }
}

extension Store {
    /// Ends a slice: sorts the keys that it has found.
    func endRun(
        _ progress: inout RangeProgress, _ plan: RangePlan, from backend: borrowing Backend, _ budget: inout Budget
    ) throws(StoreError) {
        guard let target = plan.sortTarget, !progress.gathered.isEmpty else { return }
        var keys: [FoundChange] = []
        swap(&keys, &progress.gathered)
        // One more than the limit shows that there are more. Later keys of a run can never be in the response.
        let kept = min(plan.limit, keys.count) + 1
        progress.sortedCount += min(kept, keys.count)
        if target == .key {
            // Keys are found in ascending order, so this is a descending sort.
            progress.runs.append(SortedRun(keys: keys.suffix(kept).reversed()))
            return
        }
        var words: [(word: SortWord, position: Int)] = []
        words.reserveCapacity(keys.count)
        for position in keys.indices { words.append((try word(of: keys[position], target, from: backend), position)) }
        let isDescending = plan.isDescending
        words.sort { left, right in
            let order = left.word.compare(right.word)
            return order == 0 ? left.position < right.position : (order < 0) != isDescending
        }
        progress.runs.append(SortedRun(keys: words.prefix(kept).map { keys[$0.position] }))
        if target != .mod { budget.spend(keys.count * plan.costOfSortedPair) }
    }

    /// Writes the next pairs in sorted order, after all keys have been found.
    func writeSorted(
        _ progress: inout RangeProgress, _ plan: RangePlan, from backend: borrowing Backend, _ budget: inout Budget,
        into buffer: inout ByteBuffer
    ) throws(StoreError) -> Completion {
        var merge = try merge(of: progress, plan, from: backend)
        // With very many runs, the slice is longer. Otherwise it would only look up their first elements.
        let lookups = merge.heads.count * plan.costOfSortedPair
        var slice = Budget(max(budget.left, lookups))
        defer { budget.spend(lookups + slice.spent) }
        while let run = merge.first, let found = progress.runs[run].first {
            if progress.taken == plan.limit {
                progress.hasMore = true
                break
            }
            if slice.isSpent { return .unfinished }
            let before = buffer.count
            progress.taken += 1
            progress.runs[run].next += 1
            try write(found, &progress, plan, from: backend, into: &buffer)
            slice.spend(plan.costOfSortedPair, bytes: buffer.count - before)
            if let next = progress.runs[run].first {
                merge.replaceFirst(with: try word(of: next, plan.sortTarget, from: backend))
            } else {
                merge.removeFirst()
            }
        }
        (progress.runs, progress.sortedCount) = ([], 0)
        return .finished
    }

    private func merge(
        of progress: RangeProgress, _ plan: RangePlan, from backend: borrowing Backend
    ) throws(StoreError) -> Merge {
        var heads: [Merge.Head] = []
        for (run, keys) in progress.runs.enumerated() {
            guard let first = keys.first else { continue }
            heads.append(Merge.Head(word: try word(of: first, plan.sortTarget, from: backend), run: run))
        }
        return Merge(heads, isDescending: plan.isDescending)
    }

    private func word(
        of found: FoundChange, _ target: RangeRequest.SortTarget?, from backend: borrowing Backend
    ) throws(StoreError) -> SortWord {
        if target == .key { return SortWord(value: index.key(found.row)) }
        if target == .value { return SortWord(value: try pair(found, from: backend).value) }
        if target == .mod { return SortWord(number: found.main) }
        if !found.isNewest {
            let pair = try pair(found, from: backend)
            return SortWord(number: target == .version ? pair.version : pair.createRevision.rawValue)
        }
        return SortWord(number: target == .version ? found.version : found.created)
    }
}

/// A binary heap of the first elements of all runs. The next element to write is at the top.
private struct Merge {
    struct Head {
        var word: SortWord
        var run: Int
    }

    private(set) var heads: [Head]
    private let isDescending: Bool

    init(_ heads: [Head], isDescending: Bool) {
        self.heads = heads
        self.isDescending = isDescending
        for position in stride(from: heads.count / 2 - 1, through: 0, by: -1) { sink(position) }
    }

    /// The run that contains the next element to write.
    var first: Int? { heads.first?.run }

    mutating func replaceFirst(with word: SortWord) {
        heads[0].word = word
        sink(0)
    }

    mutating func removeFirst() {
        heads.swapAt(0, heads.count - 1)
        heads.removeLast()
        sink(0)
    }

    /// Equal elements are ordered by run, because earlier runs contain smaller keys.
    private func comesBefore(_ left: Head, _ right: Head) -> Bool {
        let order = left.word.compare(right.word)
        return order == 0 ? left.run < right.run : (order < 0) != isDescending
    }

    private mutating func sink(_ start: Int) {
        var position = start
        while true {
            var least = position
            for child in [2 * position + 1, 2 * position + 2]
            where child < heads.count && comesBefore(heads[child], heads[least]) {
                least = child
            }
            if least == position { return }
            heads.swapAt(position, least)
            position = least
        }
    }
}
