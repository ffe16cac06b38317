// PageCounts.swift: a list in pages, in linear time.
//
// Kubernetes lists a million keys in pages of 500, all at the revision of the first page. The field `count` of each
// response is the number of all keys from that page to the end. Counting them anew for each page would visit a billion
// keys. But a revision never changes, so the count of a page follows from that of an earlier one:
//
//     keys at revision 90    a b c | d e f | g h i | j k
//     page from a            11                              visits all keys, and stores "11 from a"
//     page from d            - - -   11 - 3 = 8              visits a to g, and stores "8 from d" instead
//
// A client that sends its pages to three members in turn is served as well: each member subtracts three pages.
//
// A remembered count only saves work. If it was forgotten, the next page counts all its keys again.
//
// IN ETCD    every page counts all its keys: Revisions in server/storage/mvcc/index.go.
// READ NEXT  RangeCursor.swift: a get in slices.

import Bytes
import Work

/// The count of a page that was followed by more keys.
struct PageCount {
    fileprivate let revision: Int64
    /// Nil for a range without an end.
    fileprivate let end: ByteSlice?
    /// At `revision`, there are `count` keys from `key` to `end`.
    var key: ByteSlice
    var count: Int
}

/// The last page of each list in progress, the oldest first.
struct PageCounts {
    /// An API server that starts lists about a hundred kinds of objects at once.
    private static let capacity = threshold(256, atLeast: 1)
    /// Longer keys are not worth their memory.
    private static let keyBytes = threshold(4096, atLeast: 3)

    private var pages: [PageCount] = []

    /// Removes and returns the nearest earlier page of the same list.
    mutating func take(before plan: RangePlan) -> PageCount? {
        var nearest: Int?
        for position in pages.indices where pages[position].revision == plan.at {
            let page = pages[position]
            guard page.end?.view == plan.endKey, page.key.view <= plan.key else { continue }
            if nearest.map({ pages[$0].key.view < page.key.view }) ?? true { nearest = position }
        }
        return nearest.map { pages.remove(at: $0) }
    }

    /// Remembers the count of a page, unless the next one will visit all remaining keys anyway.
    mutating func remember(_ count: Int, of plan: RangePlan) {
        guard plan.isPage, count / 2 > plan.limit, max(plan.key.count, plan.endKey?.count ?? 0) <= Self.keyBytes else {
            return
        }
        if pages.count == Self.capacity { pages.removeFirst() }
        let (key, end) = (ByteSlice(copying: plan.key), plan.endKey.map { ByteSlice(copying: $0) })
        pages.append(PageCount(revision: plan.at, end: end, key: key, count: count))
    }
}

extension RangePlan {
    /// Whether this asks for the first keys of a range. A get inside a write may see only a part of its revision.
    var isPage: Bool {
        if case .point = end { false } else { limit < .max && sortTarget == nil && !countOnly && sub == .max }
    }

    fileprivate var endKey: ByteView? { if case .before(let key) = end { key } else { nil } }
}

extension Store {
    /// Finds the count of a page from an earlier one, if that is remembered.
    mutating func deriveCount(_ plan: RangePlan, _ progress: inout RangeProgress, _ budget: inout Budget) -> Completion
    {
        if !exchange(&progress.hasBegun, with: true) { progress.earlierPage = pageCounts.take(before: plan) }
        guard var page = progress.earlierPage.take() else { return .finished }
        let completion = advance(&page, to: plan, &budget)
        if completion == .finished { progress.knownCount = page.count } else { progress.earlierPage = page }
        return completion
    }

    /// Moves the count of an earlier page forward to the first key of this one, by subtracting the keys in between.
    private func advance(_ page: inout PageCount, to plan: RangePlan, _ budget: inout Budget) -> Completion {
        let (first, spent) = (page.key, budget.spent)
        var progress = Completion.finished
        index.forEachRow(from: first.view, to: .before(min(plan.key, plan.endKey ?? plan.key))) { row in
            if budget.isSpent, budget.spent > spent {
                (page.key, progress) = (ByteSlice(copying: index.key(row)), .unfinished)
                return false
            }
            if index.exists(row, at: plan.at) { page.count -= 1 }
            budget.spend()
            return true
        }
        withExtendedLifetime(first) {}
        return progress
    }
}
