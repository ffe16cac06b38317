// RangePlan.swift: the meaning of a get request.
//
// The request has thirteen fields, and their rules have grown over the years. This file evaluates them once, before
// anything is read:
//
//     range_end    empty: one key    one zero byte: no end    else: up to this key, excluding it (may be empty)
//     revision     0 or less: the current one      in the future: rejected      before the last compaction: rejected
//     limit        0 or less: no limit
//     sort_order   NONE with target KEY: key order       NONE with another target: ascending, but see below
//
// SORTING WITH A LIMIT has a trap. If the request has a sort order or a filter, etcd reads all keys, sorts them,
// and then applies the limit. But if it has only a sort target, etcd first reads limit + 1 keys and sorts only
// those. Clients can observe this, so we do the same.
//
// READ NEXT  Range.swift: executing the plan.

package import Bytes
import EtcdAPI
import Identifiers

/// The end of a range in a request.
package enum RangeEnd {
    /// The range is a single key.
    case point
    /// The range includes all keys from its first key on.
    case open
    /// The range ends before this key.
    case before(ByteView)

    package init(_ rangeEnd: ByteView) {
        if rangeEnd.isEmpty {
            self = .point
        } else if rangeEnd.count == 1, rangeEnd[0] == 0 {
            self = .open
        } else {
            self = .before(rangeEnd)
        }
    }

    var key: ByteView? { if case .before(let key) = self { key } else { nil } }
}

/// The evaluated request. Valid as long as the request's bytes.
struct RangePlan {
    /// Bounds for a pair's revisions, inclusive; 0 means no bound.
    struct Filters {
        var minimumModified: Int64
        var maximumModified: Int64
        var minimumCreated: Int64
        var maximumCreated: Int64

        var isEmpty: Bool { minimumModified == 0 && maximumModified == 0 && minimumCreated == 0 && maximumCreated == 0 }

        @inline(__always)
        func pass(_ found: FoundChange, _ reader: inout Reader) throws(StoreError) -> Bool {
            if isEmpty { return true }
            // No revision is below 0, so a lower bound of 0 needs no special case.
            guard found.main >= minimumModified, maximumModified == 0 || found.main <= maximumModified else {
                return false
            }
            // The creation revision may have to be read from the file.
            if minimumCreated == 0, maximumCreated == 0 { return true }
            let created = try reader.numbers(of: found).created
            return created >= minimumCreated && (maximumCreated == 0 || created <= maximumCreated)
        }
    }

    /// The response for which the pairs are read.
    enum Purpose { case get, replacedKeyValue, deletedKeyValues }

    var purpose = Purpose.get
    var key: ByteView
    var end: RangeEnd
    /// The revision to read at.
    var at: Int64
    /// Of the changes in that revision, only those before this one are visible. For a get inside a transaction.
    var sub = Int64.max
    /// The maximum number of pairs to return; `Int.max` if there is no limit.
    var limit: Int
    /// Keys after this many are only counted.
    var fetchLimit = Int.max
    var keysOnly: Bool
    var filters: Filters
    /// What to sort by; nil if no sorting is needed, because keys are found in the wanted order.
    var sortTarget: RangeRequest.SortTarget?
    var isDescending: Bool

    /// The oldest revision that a compaction must keep for this read. A read in the middle of a revision also sees
    /// pairs that this revision has replaced.
    var oldestRevision: Int64 { sub == .max ? at : at - 1 }

    /// Throws if the revision cannot be read. `current` is the newest revision.
    @inline(__always)
    init(_ request: RangeRequest.View, current: Revision, compacted: Revision) throws(StoreError) {
        key = request.key
        end = RangeEnd(request.rangeEnd)
        at = request.revision.rawValue <= 0 ? current.rawValue : request.revision.rawValue
        if at > current.rawValue { throw .rejected(.futureRevision) }
        if at < compacted.rawValue { throw .rejected(.compacted) }
        limit = request.limit > 0 ? Int(min(request.limit, Int64(Int.max - 1))) : Int.max
        keysOnly = request.keysOnly
        filters = Filters(
            minimumModified: request.minModRevision.rawValue, maximumModified: request.maxModRevision.rawValue,
            minimumCreated: request.minCreateRevision.rawValue, maximumCreated: request.maxCreateRevision.rawValue)
        isDescending = request.sortOrder == .descend
        let isByKey = request.sortTarget == .key
        // Keys are found in ascending order, and a single key needs no sorting.
        let isInOrder = (isByKey && !isDescending) || request.rangeEnd.isEmpty
        sortTarget = isInOrder ? nil : request.sortTarget
        if request.countOnly {
            fetchLimit = 0
        } else if sortTarget != nil, request.sortOrder == .unordered, filters.isEmpty, limit != Int.max {
            fetchLimit = limit + 1
        }
    }

    /// The pairs that a put or a deletion is about to replace, for `prev_kv`. `change` is its first change.
    init(_ purpose: Purpose, _ key: ByteView, to end: RangeEnd = .point, before change: KeyRevision) {
        self.purpose = purpose
        self.key = key
        self.end = end
        at = change.main.rawValue
        sub = change.sub
        limit = .max
        keysOnly = false
        isDescending = false
        filters = Filters(minimumModified: 0, maximumModified: 0, minimumCreated: 0, maximumCreated: 0)
    }
}
