// RangePlan.swift: working out what a range request is asking for.
//
// A range request has thirteen fields, and they've picked up a number of special cases over the years. We resolve those
// once, before reading anything, so that the scan can follow a simple plan:
//
//     range_end    Empty means a single key, and one zero byte means no upper bound. Anything else is an exclusive
//                  upper bound, which may leave the range empty.
//     revision     0 or less means the current revision. Future and compacted revisions are rejected.
//     limit        0 or less means no limit.
//     sort_order   NONE means ascending by the sort target, which is the key by default. The limit always applies
//                  after sorting, whereas for NONE etcd only sorts the first limit + 1 keys.
//
// READ NEXT  Range.swift: executing the plan.

package import Bytes
import EtcdAPI
import Identifiers

/// Where a range ends, decoded from a request's `range_end` field.
package enum RangeEnd {
    /// The range is a single key.
    case point
    /// The range has no upper bound.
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

/// A description of what to read. It borrows its keys from the request, so it's only valid while those bytes are.
struct RangePlan {
    /// Inclusive bounds on a key's mod revision and create revision. 0 means unbounded.
    struct Filters {
        var minimumModified: Int64
        var maximumModified: Int64
        var minimumCreated: Int64
        var maximumCreated: Int64

        var isEmpty: Bool { minimumModified == 0 && maximumModified == 0 && minimumCreated == 0 && maximumCreated == 0 }

        @inline(__always)
        func pass(_ found: FoundChange, _ reader: inout Reader) throws(StoreError) -> Bool {
            if isEmpty { return true }

            // Check the mod revision first, since the index always has it. Revisions are never negative, so a lower
            // bound of 0 needs no special case.
            guard found.main >= minimumModified, maximumModified == 0 || found.main <= maximumModified else {
                return false
            }

            // Getting the create revision may take a backend lookup, so only do it if a filter needs it.
            if minimumCreated == 0, maximumCreated == 0 { return true }
            let created = try reader.numbers(of: found).created
            return created >= minimumCreated && (maximumCreated == 0 || created <= maximumCreated)
        }
    }

    /// What the key-value pairs are for: a range response, a put's `prev_kv`, or a delete's previous values.
    enum Purpose { case get, replacedKeyValue, deletedKeyValues }

    var purpose = Purpose.get
    var key: ByteView
    var end: RangeEnd
    /// The revision to read at.
    var at: Int64
    /// Within revision `at`, only changes with a lower sub revision than this are visible. That lets a read inside a
    /// transaction see the writes before it but not the ones after it.
    var sub = Int64.max
    /// The maximum number of key-value pairs to return, or `Int.max` if there's no limit.
    var limit: Int
    var countOnly = false
    var keysOnly: Bool
    var filters: Filters
    /// The field to sort by, or nil if the index already yields the keys in the requested order.
    var sortTarget: RangeRequest.SortTarget?
    var isDescending: Bool

    /// The oldest revision that compaction must preserve for this read. A read in the middle of a revision needs the
    /// previous one too, because it can see values that the rest of its revision overwrites or deletes.
    var oldestRevision: Int64 { sub == .max ? at : at - 1 }

    /// Plans a range request against a store whose latest revision is `current`. Throws if the requested revision is in
    /// the future or has been compacted.
    @inline(__always)
    init(_ request: RangeRequest.View, current: Revision, compacted: Revision) throws(StoreError) {
        key = request.key
        end = RangeEnd(request.rangeEnd)

        // Resolve "the current revision" to a number now, so that writes during a pause can't change what we read.
        at = request.revision.rawValue <= 0 ? current.rawValue : request.revision.rawValue
        if at > current.rawValue { throw .rejected(.futureRevision) }
        if at < compacted.rawValue { throw .rejected(.compacted) }

        // Cap the limit just below `Int.max`, which stands for no limit. That also keeps `limit + 1` from overflowing.
        limit = request.limit > 0 ? Int(min(request.limit, Int64(Int.max - 1))) : Int.max
        countOnly = request.countOnly
        keysOnly = request.keysOnly
        filters = Filters(
            minimumModified: request.minModRevision.rawValue, maximumModified: request.maxModRevision.rawValue,
            minimumCreated: request.minCreateRevision.rawValue, maximumCreated: request.maxCreateRevision.rawValue)
        isDescending = request.sortOrder == .descend
        let isByKey = request.sortTarget == .key

        // The index yields keys in ascending order, so that order needs no sorting. Neither does a single key.
        let isInOrder = (isByKey && !isDescending) || request.rangeEnd.isEmpty
        sortTarget = isInOrder ? nil : request.sortTarget
    }

    /// Plans the `prev_kv` read for a put or delete, which sees the keys as they were just before `change`, the
    /// operation's first change.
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
