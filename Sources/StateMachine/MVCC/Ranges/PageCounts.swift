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
// READ NEXT  Reader.swift: how a read is counted, and how it pauses.

import Bytes
import Work

/// At `revision`, there are `count` keys from `key` to `end`.
private struct PageCount {
    let revision: Int64
    let key: ByteSlice
    /// Nil for a range without an end.
    let end: ByteSlice?
    let count: Int
}

/// The number of keys in a range, which is known without visiting all of them.
final class KnownCount {
    private var count: Int
    /// The keys of earlier pages that have yet to be subtracted, and the bytes of the first one.
    fileprivate var earlier: (keys: KeyCursor, first: ByteSlice)?

    init(_ count: Int) { self.count = count }

    /// Returns the count, after subtracting the keys of the earlier pages. May pause.
    func value(in index: borrowing KeyIndex, _ reader: inout Reader) throws(StoreError) -> Int {
        while try earlier?.keys.next(in: index, &reader) != nil { count -= 1 }
        return count
    }
}

/// The last page of each list in progress, the oldest first.
struct PageCounts {
    /// An API server that starts lists about a hundred kinds of objects at once.
    private static let capacity = threshold(256, atLeast: 1)
    /// Longer keys are not worth their memory.
    private static let keyBytes = threshold(4096, atLeast: 3)

    private var pages: [PageCount] = []

    /// The count of a page, from the nearest earlier page of the same list. That one is forgotten.
    mutating func take(before plan: RangePlan) -> KnownCount? {
        guard plan.isPage else { return nil }
        let earlier = pages.indices.filter {
            pages[$0].revision == plan.at && pages[$0].end?.view == plan.end.key && pages[$0].key.view <= plan.key
        }
        guard let nearest = earlier.max(by: { pages[$0].key < pages[$1].key }) else { return nil }
        let page = pages.remove(at: nearest)
        let end = RangeEnd.before(min(plan.key, plan.end.key ?? plan.key))
        let known = KnownCount(page.count)
        known.earlier = (KeyCursor(from: page.key.view, to: end, at: plan.at), page.key)
        return known
    }

    /// Remembers the count of a page, unless the next one will visit all remaining keys anyway.
    mutating func remember(_ count: Int, of plan: RangePlan) {
        guard plan.isPage, count / 2 > plan.limit, max(plan.key.count, plan.end.key?.count ?? 0) <= Self.keyBytes else {
            return
        }
        if pages.count == Self.capacity { pages.removeFirst() }
        let key = ByteSlice(copying: plan.key)
        let end = plan.end.key.map { ByteSlice(copying: $0) }
        pages.append(PageCount(revision: plan.at, key: key, end: end, count: count))
    }
}

extension RangePlan {
    /// Whether this asks for the first keys of a range. A get inside a write may see only a part of its revision.
    fileprivate var isPage: Bool {
        if case .point = end { return false }
        return limit < .max && sortTarget == nil && fetchLimit > 0 && sub == .max
    }
}
