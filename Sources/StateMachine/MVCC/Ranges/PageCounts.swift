// PageCounts.swift: caching key counts so that a paginated list takes linear time.
//
// This is an optimization that you can skip on a first read. A "page" here is a page of results, not a B+tree page.
//
// Kubernetes lists a million keys in pages of 500, all at the first page's revision. The `count` field in each response
// is the number of keys from the start of that page to the end of the range. Recounting them for every page would take
// quadratic time and visit a billion keys. But a revision never changes, so we can derive a page's count from an
// earlier page's:
//
//     keys at revision 90    a b c | d e f | g h i | j k
//     page from a            11                              visits all keys, and stores "11 from a"
//     page from d            - - -   11 - 3 = 8              visits a to g, and stores "8 from d" instead
//
// The cache never affects results. On a miss, the request simply counts its whole range.
//
// IN ETCD    every page counts all the remaining keys. See Revisions in server/storage/mvcc/index.go.
// READ NEXT  Reader.swift: how a read is charged for its work, and how it pauses.

import Bytes
import Work

/// A cache entry: at `revision`, there are `count` keys from `key` up to but excluding `end`.
private struct PageCount {
    let revision: Int64
    let key: ByteSlice
    /// Nil for an open-ended range.
    let end: ByteSlice?
    let count: Int
}

/// A range's key count, taken from an earlier scan so that we don't have to visit every key again.
final class KnownCount {
    private var count: Int
    /// A cursor over the earlier pages' keys that we still have to subtract. `first` keeps its start key alive.
    fileprivate var earlier: (keys: KeyCursor, first: ByteSlice)?

    init(_ count: Int) { self.count = count }

    /// Subtracts the earlier pages' keys and returns the count. If it throws `.paused`, call it again to resume.
    func value(in index: borrowing KeyIndex, _ reader: inout Reader) throws(StoreError) -> Int {
        while try earlier?.keys.next(in: index, &reader) != nil { count -= 1 }
        return count
    }
}

/// Caches the count from the latest page of each list in progress. The oldest entry is evicted first.
struct PageCounts {
    /// A Kubernetes API server lists about a hundred resource types concurrently at startup.
    private static let capacity = threshold(256, atLeast: 1)
    /// A range whose start or end key is longer than this isn't worth the memory to cache.
    private static let keyBytes = threshold(4096, atLeast: 3)

    private var pages: [PageCount] = []

    /// Returns a count for `plan` based on an earlier page of the same list, and removes that page from the cache.
    /// Returns nil on a cache miss.
    mutating func take(before plan: RangePlan) -> KnownCount? {
        guard plan.isPage else { return nil }

        // Requests don't say which list they belong to, but any entry will do if it has the same revision and range end
        // and starts at or before our key. The nearest one leaves the fewest keys to subtract.
        let earlier = pages.indices.filter {
            pages[$0].revision == plan.at && pages[$0].end?.view == plan.end.key && pages[$0].key.view <= plan.key
        }
        guard let nearest = earlier.max(by: { pages[$0].key < pages[$1].key }) else { return nil }
        let page = pages.remove(at: nearest)

        // Set up a cursor over the keys between that page's start and ours, without going past the range end. We can't
        // just subtract the limit, because the gap needn't be one page. If a client sends its requests round-robin to
        // three members, each member has to subtract three pages.
        let end = RangeEnd.before(min(plan.key, plan.end.key ?? plan.key))
        let known = KnownCount(page.count)
        known.earlier = (KeyCursor(from: page.key.view, to: end, at: plan.at), page.key)
        return known
    }

    /// Caches a page's count, unless so few keys remain that the next page will visit them all anyway.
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
    /// Whether this looks like a page of a list, meaning it asks for the first `limit` keys of a range in key order. A
    /// read in the middle of a write doesn't qualify. It may see only part of its revision, so its count can differ
    /// from that of other reads at the same revision.
    fileprivate var isPage: Bool {
        if case .point = end { return false }
        return limit < .max && sortTarget == nil && !countOnly && sub == .max
    }
}
