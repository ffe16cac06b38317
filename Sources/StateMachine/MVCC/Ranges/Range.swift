// Range.swift: executing a get.
//
//     request -> RangePlan -> index: which keys, and the revision of each -> file: the pairs -> response
//
// Gets, the gets of transactions, `prev_kv` and RangeStream are all the function `read` below. The file stores pairs in
// the encoding in which they are sent, so reading a pair means copying it.
//
// A LONG RANGE is read in slices. Each iterator in `read` throws `.paused` when the slice's budget is spent. A later
// call of `read` with the same `progress` continues there, and at the same revision (Reader.swift).
//
// COUNT. The field `count` is the number of all keys in the range, whatever the limit and the filters are. A get
// therefore visits its whole range, unless an earlier page of the same list has counted it (PageCounts.swift).
//
// IN ETCD    server/etcdserver/txn/range.go: Range, and rangeKeys in server/storage/mvcc/kvstore_txn.go.
// READ NEXT  KeyCursor.swift: the keys of a range.

package import Backend
package import Bytes
package import EtcdAPI
import Identifiers
import Trace
package import Work

/// How far a get has come.
struct RangeProgress {
    fileprivate var keys: KeyCursor
    /// Nil if the keys are found in the wanted order.
    fileprivate let sorter: Sorter?
    /// The number of all keys in the range, if it is known without visiting them.
    fileprivate let total: KnownCount?
    /// The keys so far, and how many of them are in the response.
    fileprivate(set) var count = 0
    fileprivate(set) var returned = 0
    /// Whether the limit has left out a pair.
    fileprivate(set) var hasMore = false

    @inline(__always)
    init(_ plan: RangePlan, total: KnownCount? = nil) {
        keys = KeyCursor(from: plan.key, to: plan.end, at: plan.at, before: plan.sub)
        sorter = plan.sortTarget.map { Sorter(by: $0, isDescending: plan.isDescending, limit: plan.limit) }
        self.total = total
    }
}

extension Store {
    /// Writes the pairs of a range, and then its count.
    func read(_ plan: RangePlan, _ progress: inout RangeProgress, _ reader: inout Reader) throws(StoreError) {
        let total = try progress.total?.value(in: index, &reader)
        // Once the limit is reached, the walk continues only to count the keys, unless their number is known.
        while !progress.hasMore || total == nil, let found = try progress.keys.next(in: index, &reader) {
            progress.count += 1
            guard !progress.hasMore, progress.count <= plan.fetchLimit else { continue }
            guard try plan.filters.pass(found, &reader) else { continue }
            if let sorter = progress.sorter {
                try sorter.add(found, &reader)
            } else {
                try take(found, plan, &progress, &reader)
            }
        }
        while !progress.hasMore, let found = try progress.sorter?.next(&reader) {
            try take(found, plan, &progress, &reader)
        }
        progress.count = total ?? progress.count
        if plan.purpose == .get { reader.write(hasMore: progress.hasMore, count: progress.count) }
    }

    /// Writes the next pair of the result, unless it exceeds the limit.
    @inline(__always)
    private func take(
        _ found: FoundChange, _ plan: RangePlan, _ progress: inout RangeProgress, _ reader: inout Reader
    ) throws(StoreError) {
        guard progress.returned < plan.limit else {
            progress.hasMore = true
            return
        }
        progress.returned += 1
        guard plan.keysOnly else { return reader.write(try reader.storedKeyValue(found), for: plan.purpose) }
        let (created, version) = try reader.numbers(of: found)
        let lease = try reader.lease(of: found)
        reader.write(
            KeyValueFields(
                key: index.key(found.row), created: created, modified: found.main, version: version, lease: lease),
            for: plan.purpose)
    }

    /// Serves a get. If it asks for one key with a short value, as most do, this appends the `RangeResponse`. Otherwise
    /// it returns a response that has not begun yet.
    package mutating func range(
        _ request: RangeRequest.View, _ header: HeaderFields, from backend: borrowing Backend, _ budget: inout Budget,
        into buffer: inout ByteBuffer
    ) throws(StoreError) -> ResponseEncoding {
        operations.countGet()
        let plan = try RangePlan(request, current: revision, compacted: compacted)
        if case .point = plan.end {
            let start = buffer.count
            buffer.append(header: header, revision: revision)
            var progress = RangeProgress(plan)
            var tally = Tally(within: budget)
            let completion = try Reader.runSlice(on: backend, &budget, &tally, into: &buffer) {
                (reader) throws(StoreError) in try read(plan, &progress, &reader)
            }
            if completion == .finished, tally.isShort {
                if trace.isOn { report(progress, plan) }
                return .appended
            }
            // The value is long, or the budget is spent. Discard this attempt, and read the key again in slices.
            buffer.truncate(to: start)
        }
        return .incremental(Response(to: .range(at: revision, PlannedRange(plan)), header))
    }

    /// The same for RangeStream, a call of etcd 3.7 whose response has several messages.
    package mutating func stream(_ request: RangeRequest.View, _ header: HeaderFields) throws(StoreError) -> Response {
        operations.countGet()
        let plan = try RangePlan(request, current: revision, compacted: compacted)
        return Response(to: .range(at: revision, PlannedRange(plan)), header, isStream: true)
    }
}
