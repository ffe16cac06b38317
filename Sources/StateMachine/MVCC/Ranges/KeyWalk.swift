// RangeCursor.swift: a get that is read in slices.
//
//     caller  runSlice(cursor)      put, put, get      runSlice(cursor)      put      runSlice(cursor) -> finished
//     reads   keys a...f                           keys g...m                 keys n...z
//             at revision 90    91  92             at 90             93       at 90
//
// Other requests are executed between two slices, but the cursor continues to read at its own revision. It does not
// see their puts, and it still finds keys that they delete. Positions in the index and views of pages do become
// invalid, so the cursor keeps a copy of the key at which it continues.
//
// COMPACTION. A client that started reading before a compaction must receive the complete result, which is why the
// store records the revisions at which cursors read. A compaction takes effect immediately for new requests, which can
// no longer read older revisions, but it deletes nothing until these cursors are finished.
//
// RULES    MVCC-C1  Only the store that created a cursor may continue it.
//          MVCC-C2  A cursor must be continued until it is finished, or ended with `abandon`. Otherwise it would block
//                   compactions forever.
// IN ETCD    a read transaction of the backend does the same: storeTxnRead in server/storage/mvcc/kvstore_txn.go.
// READ NEXT  Sorting.swift: results that are not in key order.

package import Backend
package import Bytes
package import EtcdAPI
package import Identifiers
package import Work

/// What a get has to read, and how far it has come.
package final class RangeCursor {
    /// The encoded pairs so far.
    package internal(set) var pairs = ByteBuffer()
    /// In a long response: the fields between the range before and this one, and the size that was measured.
    var fieldsBefore = ByteSlice()
    var measuredBytes = 0
    var plan: RangePlan
    var progress: RangeProgress
    /// The oldest revision that it needs, while the store keeps that revision for it.
    fileprivate var kept: Int64?
    /// `plan` points into these copies, because the bytes of the request are soon gone.
    private let key: ByteSlice
    private let rangeEnd: ByteSlice?

    init(_ plan: RangePlan, _ progress: RangeProgress = RangeProgress()) {
        key = ByteSlice(copying: plan.key)
        rangeEnd = if case .before(let end) = plan.end { ByteSlice(copying: end) } else { nil }
        self.plan = plan
        self.progress = progress
        self.plan.key = key.view
        if let rangeEnd { self.plan.end = .before(rangeEnd.view) }
    }

    /// The revision at which the cursor reads.
    package var at: Revision { Revision(rawValue: plan.at) }
    /// A read in the middle of a revision also sees pairs that this revision has replaced.
    var oldest: Int64 { plan.sub == .max ? plan.at : plan.at - 1 }
    /// The memory for its pairs, and for the keys that it sorts.
    var heldBytes: Int { pairs.capacity + progress.sortedCount * MemoryLayout<FoundChange>.stride }
}

extension Store {
    /// Starts a get whose pairs the caller takes while they are read, for the call RangeStream of etcd 3.7.
    package mutating func openRange(streaming request: RangeRequest.View) throws(StoreError) -> RangeCursor {
        operations.countGet()
        let cursor = RangeCursor(try RangePlan(request, current: revision, compacted: compacted))
        keepHistory(for: cursor)
        return cursor
    }

    /// Reads the next slice of a get.
    package mutating func runSlice(
        _ cursor: RangeCursor, from backend: borrowing Backend, _ budget: inout Budget
    ) throws(StoreError) -> Completion {
        let progress = try read(cursor.plan, &cursor.progress, from: backend, &budget, into: &cursor.pairs)
        if progress == .finished { abandon(cursor) }
        return progress
    }

    /// Keeps compactions from deleting what the cursor still has to read.
    mutating func keepHistory(for cursor: RangeCursor) {
        cursor.kept = cursor.oldest
        readers[cursor.oldest, default: 0] += 1
    }

    /// Ends a cursor (MVCC-C2). Further calls have no effect.
    package mutating func abandon(_ cursor: RangeCursor) {
        if let revision = cursor.kept.take() { release(reader: revision) }
    }

    /// Removes a revision from `readers`.
    mutating func release(reader revision: Int64) {
        guard let count = readers[revision] else {
            preconditionFailure("MVCC-C2: no read at revision \(revision) is in progress")
        }
        readers[revision] = count > 1 ? count - 1 : nil
    }
}
