// Range.swift: executing a range request, which is how clients read one key or many.
//
// Clients ask for data by key, but the backend (the on-disk B+tree) stores it by revision, the store-wide counter that
// each write increments. So a read first asks the in-memory index which keys existed and which revision holds each
// one's value, and then fetches those revisions from the backend:
//
//     request -> RangePlan -> index: the keys and their revisions -> backend: key-value pairs -> response
//
// Start at `range`, which plans the request, and then see `read`, which does the scan. Transactions, RangeStream and
// writes that return the previous value (`prev_kv`) use `read` too.
//
// Reading a large range in one go would block other requests, so we read it in slices: bounded pieces of work, each
// with its own budget. When the budget runs out, whichever iterator `read` is using throws `.paused`. The next call
// picks up where that one left off, at the same revision (Reader.swift).
//
// IN ETCD    server/etcdserver/txn/range.go: Range, and rangeKeys in server/storage/mvcc/kvstore_txn.go.
// READ NEXT  KeyCursor.swift: iterating over the keys in a range.

package import Backend
package import Bytes
package import EtcdAPI
import Identifiers
import Trace
package import Work

/// The state that a range read needs in order to resume after a pause.
struct RangeProgress {
    fileprivate var keys: KeyCursor
    /// Nil if the index already yields the keys in the requested order.
    fileprivate let sorter: Sorter?
    /// The total number of keys in the range, if we know it from an earlier scan.
    fileprivate let total: KnownCount?
    /// How many keys we've found so far, and how many of those went into the response.
    fileprivate(set) var count = 0
    fileprivate(set) var returned = 0
    /// Whether the limit cut off at least one result. This becomes the response's `more` field.
    fileprivate(set) var hasMore = false

    @inline(__always)
    init(_ plan: RangePlan, total: KnownCount? = nil) {
        keys = KeyCursor(from: plan.key, to: plan.end, at: plan.at, before: plan.sub)
        sorter = plan.sortTarget.map { Sorter(by: $0, isDescending: plan.isDescending, limit: plan.limit) }
        self.total = total
    }
}

extension Store {
    /// Encodes a range's key-value pairs, followed by `more` and `count` if they're for a range request. `reader` both
    /// fetches from the backend and writes the response. Throws `.paused` when the budget runs out. Call it again with
    /// the same `progress` to resume.
    func read(_ plan: RangePlan, _ progress: inout RangeProgress, _ reader: inout Reader) throws(StoreError) {
        // The response's `count` covers every key in the range, regardless of the limit and filters. As an
        // optimization, we may remember it from an earlier scan (PageCounts.swift).
        let total = try progress.total?.value(in: index, &reader)

        // Scan the range in key order. Unless we know the total, we have to keep going past the limit just to count the
        // remaining keys, so even a request with a limit of 1 visits the whole range in the index.
        while !progress.hasMore || total == nil, let found = try progress.keys.next(in: index, &reader) {
            progress.count += 1

            // Past the limit, or if the client only wants the count, there's nothing more to do with the key.
            guard !progress.hasMore, !plan.countOnly else { continue }

            // A key that passes the filters normally goes straight into the response. If the client wants a different
            // order, it has to wait in the sorter, because the last key we find might sort first.
            guard try plan.filters.pass(found, &reader) else { continue }
            if let sorter = progress.sorter {
                try sorter.add(found, &reader)
            } else {
                try take(found, plan, &progress, &reader)
            }
        }

        // Now that the sorter has seen all its keys, drain it up to the limit. If we pause here, the next call falls
        // through the loop above because the cursor is exhausted.
        while !progress.hasMore, let found = try progress.sorter?.next(&reader) {
            try take(found, plan, &progress, &reader)
        }

        // Finish with `more` and `count`, which put and delete responses don't have.
        progress.count = total ?? progress.count
        if plan.purpose == .get { reader.write(hasMore: progress.hasMore, count: progress.count) }
    }

    /// Adds a key-value pair to the response, or sets `hasMore` if the limit has already been reached.
    @inline(__always)
    private func take(
        _ found: FoundChange, _ plan: RangePlan, _ progress: inout RangeProgress, _ reader: inout Reader
    ) throws(StoreError) {
        guard progress.returned < plan.limit else {
            progress.hasMore = true
            return
        }
        progress.returned += 1

        // The backend stores key-value pairs in their wire format, so normally we just copy the bytes.
        guard plan.keysOnly else { return reader.write(try reader.storedKeyValue(found), for: plan.purpose) }

        // A keys-only request needs a new message without the value. For a key's current version, the index has every
        // other field except the lease ID, so we only read the backend for older versions and keys with a lease.
        let (created, version) = try reader.numbers(of: found)
        let lease = try reader.lease(of: found)
        reader.write(
            KeyValueFields(
                key: index.key(found.row), created: created, modified: found.main, version: version, lease: lease),
            for: plan.purpose)
    }

    /// Serves a range request. Either appends the complete `RangeResponse` to `buffer`, or appends nothing and returns
    /// a `Response` for the caller to run in slices.
    package mutating func range(
        _ request: RangeRequest.View, _ header: HeaderFields, from backend: borrowing Backend, _ budget: inout Budget,
        into buffer: inout ByteBuffer
    ) throws(StoreError) -> ResponseEncoding {
        operations.countRange()
        let plan = try RangePlan(request, current: revision, compacted: compacted)

        // This is a fast path. Most requests ask for one key with a small value, so try to answer right away, without
        // allocating a `Response` or copying the key for later.
        if case .point = plan.end {
            let start = buffer.count
            buffer.append(header: header, revision: revision)
            var progress = RangeProgress(plan)
            var tally = Tally(within: budget)
            let completion = try Reader.runSlice(on: backend, &budget, &tally, into: &buffer) {
                (reader) throws(StoreError) in
                try read(plan, &progress, &reader)
                if trace.isOn, reader.tally.isShort { report(progress, plan, &reader) }
            }
            if completion == .finished, tally.isShort { return .appended }

            // The value is too large or the budget ran out. Discard this attempt and start over in slices.
            buffer.truncate(to: start)
        }

        // The general path. The caller runs the response's slices (Response.swift), and each one calls `read`.
        return .incremental(Response(to: .range(at: revision, PlannedRange(plan)), header))
    }

    /// Like `range`, but for etcd 3.7's RangeStream RPC, which returns its results as a stream of messages.
    package mutating func stream(_ request: RangeRequest.View, _ header: HeaderFields) throws(StoreError) -> Response {
        operations.countRange()
        let plan = try RangePlan(request, current: revision, compacted: compacted)
        return Response(to: .range(at: revision, PlannedRange(plan)), header, isStream: true)
    }
}
