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
// reads at the revision of the plan, so the writes in between do not change the result. The pairs of a long response
// are only measured, and read again when the client is ready for them (LongResponses.swift).
//
// COUNT. The field `count` is the number of all keys in the range, even if `limit` is smaller, so a get examines
// the whole range, unless it continues a list in pages.
//
// IN ETCD    server/etcdserver/txn/range.go: Range, and rangeKeys in server/storage/mvcc/kvstore_txn.go.
// READ NEXT  PageCounts.swift: a list in pages.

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
    /// An earlier page of the same list, while the keys since then are subtracted from its count (PageCounts.swift).
    var earlierPage: PageCount?
    /// The number of all keys in the range, if it is known without visiting them.
    var knownCount: Int?
    /// Whether the first slice has looked for `earlierPage`.
    var hasBegun = false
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
    /// The number of keys in all runs.
    var sortedCount = 0
    /// The largest result that is kept in memory. A larger one is only measured, and read again when it is sent.
    var keepableBytes = Int.max
    /// The size of everything so far, written or not, and that of the largest pair.
    var byteCount = 0
    var largestPair = 0
    /// Whether the range was measured before, and reported to the trace then.
    var isRepeated = false

    /// Whether no pair was left out. Otherwise those that were written are of no use.
    var hasAllPairs: Bool { byteCount <= keepableBytes }

    /// Counts some bytes of the response, and returns whether to write them.
    @inline(__always)
    mutating func mayKeep(_ bytes: Int) -> Bool {
        byteCount += bytes
        largestPair = max(largestPair, bytes)
        return hasAllPairs
    }
}

extension Store {
    /// Executes a get and appends the complete `RangeResponse`. If the budget is not enough or the response is long,
    /// appends nothing and returns a cursor that continues from there.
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
        progress.keepableBytes = ResponseCursor.keepableBytes(within: budget)
        let isFinished = try read(plan, &progress, from: backend, &budget, into: &buffer) == .finished
        if isFinished, progress.hasAllPairs { return nil }
        let cursor = RangeCursor(plan, progress)
        if progress.hasAllPairs { cursor.pairs.append(buffer.view.dropFirst(firstPair)) }
        buffer.truncate(to: start)
        keepHistory(for: cursor)
        let response = ResponseCursor(.range(at: revision, cursor), header, keepableBytes: progress.keepableBytes)
        if isFinished { response.endRange() }
        return response
    }

    /// Appends the next pairs of a get. After the last one, appends the count.
    mutating func read(
        _ plan: RangePlan, _ progress: inout RangeProgress, from backend: borrowing Backend, _ budget: inout Budget,
        into buffer: inout ByteBuffer
    ) throws(StoreError) -> Completion {
        if plan.isPage, deriveCount(plan, &progress, &budget) != .finished { return .unfinished }
        if !progress.isGathered {
            try visitKeys(plan, &progress, from: backend, &budget, into: &buffer)
            if plan.sortTarget != nil { try endRun(&progress, plan, from: backend, &budget) }
            guard progress.isGathered else { return .unfinished }
        }
        if plan.sortTarget != nil, try writeSorted(&progress, plan, from: backend, &budget, into: &buffer) != .finished
        {
            return .unfinished
        }
        if plan.purpose == .get { finishGet(plan, &progress, into: &buffer) }
        return .finished
    }

    @inline(__always)
    private mutating func finishGet(_ plan: RangePlan, _ progress: inout RangeProgress, into buffer: inout ByteBuffer) {
        progress.count = progress.knownCount ?? progress.count
        if progress.mayKeep(FieldSize.of(hasMore: progress.hasMore, count: progress.count)) {
            buffer.append(hasMore: progress.hasMore, count: progress.count)
        }
        guard !progress.isRepeated else { return }
        if progress.hasMore { pageCounts.remember(progress.count, of: plan) }
        if trace.isOn { report(progress, plan) }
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
            return !progress.hasMore || progress.knownCount == nil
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
            try write(found, &progress, plan, from: backend, into: &buffer)
        } else if plan.sortTarget != nil {
            progress.gathered.append(found)
        } else if progress.taken == plan.limit {
            progress.hasMore = true
        } else {
            progress.taken += 1
            try write(found, &progress, plan, from: backend, into: &buffer)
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

    /// Appends a pair to the list of a response, or only measures it.
    @inline(__always)
    func write(
        _ found: FoundChange, _ progress: inout RangeProgress, _ plan: RangePlan, from backend: borrowing Backend,
        into buffer: inout ByteBuffer
    ) throws(StoreError) {
        guard plan.keysOnly else {
            let pair = try storedPair(found.revision, from: backend)
            if progress.mayKeep(FieldSize.of(length: pair.count)) { buffer.append(pair: pair, for: plan.purpose) }
            return
        }
        var fields = PairFields(
            key: index.key(found.row), created: found.created, modified: found.main, version: found.version)
        if !found.isNewest || found.detail.hasLease {
            let pair = try pair(found, from: backend)
            fields.created = pair.createRevision.rawValue
            fields.version = pair.version
            fields.lease = pair.lease.rawValue
        }
        if progress.mayKeep(FieldSize.of(length: fields.encodedSize)) {
            buffer.append(pair: fields, for: plan.purpose)
        }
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
