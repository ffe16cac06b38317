// Reading.swift: executing a get.
//
//     request -> RangePlan -> index: which keys, and the revision of each             -> file: the pairs -> response
//                             (found, counted)                                           one lookup each
//
// SHORTCUTS. A get of a single key uses the hash table instead of the ordered index. A get that needs only the
// count, or keys without values, does not read the file, because the index has the revisions and version of the
// newest put. (For older puts, and for keys with a lease, the file is read after all.) And pairs are stored in the
// encoding in which they are sent, so reading a pair means copying it.
//
// LONG RANGES. `read` visits keys until its budget is spent, and the next call continues at the next key. Every call
// reads at the revision of the plan, so the writes in between do not change the result.
//
// COUNT. The field `count` is the number of all keys in the range, even if `limit` is smaller, so every get examines
// the whole range.
//
// IN ETCD    server/etcdserver/txn/range.go: Range, and rangeKeys in server/storage/mvcc/kvstore_txn.go.
// READ NEXT  RangeCursor.swift: a get in slices.

package import Backend
import BoltFile
package import Bytes
package import EtcdAPI
package import Identifiers
import Protobuf
import Trace
package import Work

/// The state of a get between two slices.
struct RangeProgress {
    /// The key at which the next slice continues. Nil before the first one.
    var resumeAt: ByteSlice?
    /// The number of keys found in the range.
    var count = 0
    /// The number of pairs written so far.
    var taken = 0
    /// Whether the range contains more pairs than the limit allows.
    var hasMore = false
    /// The keys to be sorted that this slice has found.
    var gathered: [FoundChange] = []
    /// The sorted keys that have not been written yet (Sorting.swift).
    var runs: [SortedRun] = []
    /// Whether all keys were found.
    var isGathered = false
}

extension Store {
    /// Executes a get and appends the complete `RangeResponse`. If the budget is not enough, appends nothing and
    /// returns a cursor that continues from there.
    package mutating func range(
        _ request: RangeRequest.View, _ header: HeaderFields, from backend: borrowing Backend, _ budget: inout Budget,
        into buffer: inout ByteBuffer
    ) throws(StoreError) -> ResponseCursor? {
        operations.countGet()
        let plan = try RangePlan(request, current: revision, compacted: compacted)
        let start = buffer.count
        buffer.append(header: header, revision: revision)
        let firstPair = buffer.count
        var progress = RangeProgress()
        if try read(plan, &progress, from: backend, &budget, into: &buffer) == .finished { return nil }
        let cursor = RangeCursor(plan, progress)
        cursor.pairs.bytes.append(buffer.view.dropFirst(firstPair))
        buffer.truncate(to: start)
        keepHistory(for: cursor)
        return ResponseCursor(.range(at: revision, cursor), header)
    }

    /// Appends the next pairs of a get. After the last one, appends the count.
    func read(
        _ plan: RangePlan, _ progress: inout RangeProgress, from backend: borrowing Backend, _ budget: inout Budget,
        into buffer: inout ByteBuffer
    ) throws(StoreError) -> Completion {
        if !progress.isGathered {
            try visitKeys(plan, &progress, from: backend, &budget, into: &buffer)
            if plan.sortTarget != nil { try endRun(&progress, plan, from: backend, &budget) }
            guard progress.isGathered else { return .unfinished }
        }
        if plan.sortTarget != nil, try writeSorted(&progress, plan, from: backend, &budget, into: &buffer) != .finished
        {
            return .unfinished
        }
        if plan.purpose == .get {
            buffer.append(hasMore: progress.hasMore, count: progress.count)
            if trace.isOn { report(progress, plan) }
        }
        return .finished
    }

    /// Visits the next keys of a range, at least one.
    @inline(__always)
    private func visitKeys(
        _ plan: RangePlan, _ progress: inout RangeProgress, from backend: borrowing Backend, _ budget: inout Budget,
        into buffer: inout ByteBuffer
    ) throws(StoreError) {
        let (first, spent) = (progress.resumeAt.take(), budget.spent)
        try index.forEachRow(from: first?.view ?? plan.key, to: plan.end) { (row) throws(StoreError) in
            if budget.isSpent, budget.spent > spent {
                progress.resumeAt = ByteSlice(copying: index.key(row))
                return false
            }
            let before = buffer.count
            if let found = index.table.find(row, at: plan.at, before: plan.sub) {
                try take(found, &progress, plan, from: backend, into: &buffer)
            }
            budget.spend(bytes: buffer.count - before)
            return true
        }
        withExtendedLifetime(first) {}
        progress.isGathered = progress.resumeAt == nil
    }

    /// Counts a key. If it belongs in the response, writes its pair or adds it to the keys to be sorted.
    @inline(__always)
    private func take(
        _ found: FoundChange, _ progress: inout RangeProgress, _ plan: RangePlan, from backend: borrowing Backend,
        into buffer: inout ByteBuffer
    ) throws(StoreError) {
        progress.count += 1
        if plan.countOnly { return }
        if plan.sortTarget != nil, progress.count > plan.fetchLimit { return }
        if progress.hasMore { return }
        if !plan.filters.isEmpty, !(try passes(found, plan.filters, from: backend)) { return }
        if case .point = plan.end {
            // A single pair needs no sorting.
            progress.taken += 1
            try write(found, plan, from: backend, into: &buffer)
        } else if plan.sortTarget != nil {
            progress.gathered.append(found)
        } else if progress.taken == plan.limit {
            progress.hasMore = true
        } else {
            progress.taken += 1
            try write(found, plan, from: backend, into: &buffer)
        }
    }

    private func passes(
        _ found: FoundChange, _ filters: RangePlan.Filters, from backend: borrowing Backend
    ) throws(StoreError) -> Bool {
        // The creation revision may have to be read from the file, so get it only if there is a filter for it.
        var created = found.created
        if !found.isNewest, filters.minimumCreated != 0 || filters.maximumCreated != 0 {
            created = try pair(found, from: backend).createRevision.rawValue
        }
        return filters.pass(modified: found.main, created: created)
    }

    /// Calls `body` for the next keys that exist, in their order, with their rows in the index. `next` is the key at
    /// which to begin, and afterwards the one at which to continue.
    package func forEachKey(
        from next: inout ByteSlice, _ budget: inout Budget, _ body: (UInt32, ByteView) -> Void
    ) -> Completion {
        var rest: ByteSlice?
        index.forEachRow(from: next.view, to: .open) { row in
            if budget.isSpent {
                rest = ByteSlice(copying: index.key(row))
                return false
            }
            budget.spend()
            if index.exists(row, at: .max) { body(row, index.key(row)) }
            return true
        }
        next = rest ?? ByteSlice()
        return rest == nil ? .finished : .unfinished
    }

    // MARK: Pairs

    /// Appends a pair to the list of a response.
    @inline(__always)
    func write(
        _ found: FoundChange, _ plan: RangePlan, from backend: borrowing Backend, into buffer: inout ByteBuffer
    ) throws(StoreError) {
        guard plan.keysOnly else {
            return buffer.append(pair: try storedPair(found.revision, from: backend), for: plan.purpose)
        }
        var fields = PairFields(
            key: index.key(found.row), created: found.created, modified: found.main, version: found.version)
        if !found.isNewest || found.place.hasLease {
            let pair = try pair(found, from: backend)
            fields.created = pair.createRevision.rawValue
            fields.version = pair.version
            fields.lease = pair.lease.rawValue
        }
        buffer.append(pair: fields, for: plan.purpose)
    }

    /// The encoded pair of a put, as a view of the page.
    @inline(__always)
    func storedPair(_ revision: KeyRevision, from backend: borrowing Backend) throws(StoreError) -> ByteView {
        let bytes = StoredKey(revision).bytes
        let stored = try onFile { () throws(BoltError) in
            try bytes.withView { (key) throws(BoltError) in try backend.get(key, in: .key) }
        }
        guard let stored else { throw .damaged(revision: revision, why: "it is in the index, but not in the file") }
        return stored
    }

    /// The pair of a put, decoded as a view without copying.
    func pair(_ found: FoundChange, from backend: borrowing Backend) throws(StoreError) -> KeyValue.View {
        try KeyValue.View(stored: try storedPair(found.revision, from: backend), at: found.revision)
    }

    /// The encoded pair of a key at `revision`, as a view of the page. Returns nil if the key did not exist then,
    /// or if that revision has been compacted.
    package func keyValue(
        _ key: ByteView, at revision: Revision, in backend: borrowing Backend
    ) throws(StoreError) -> ByteView? {
        guard revision >= compacted, let found = index.find(key, at: revision.rawValue) else { return nil }
        return try storedPair(found.revision, from: backend)
    }

    /// The key of a change. Valid until the next write or slice of a compaction.
    package func key(of change: Change) -> ByteView { index.key(change.row) }

    /// The key with this row in the index. Valid until the next write or slice of a compaction.
    package func key(_ row: UInt32) -> ByteView { index.key(row) }
}
