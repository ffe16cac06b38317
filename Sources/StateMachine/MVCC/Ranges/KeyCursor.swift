// KeyCursor.swift: iterating over the keys in a range as they were at one revision.
//
// A range can hold millions of keys, and scanning them all at once would hold up every other request. So the cursor
// pauses whenever it has used up its budget, and other requests run until it resumes:
//
//     caller  next, next, next: paused      put, put, get      next, next, next: paused      put      next: nil
//     finds   keys a...f                                       keys g...m                             keys n...z
//             at revision 90                91   92            at 90                         93       at 90
//
// The scan still sees a consistent snapshot, without taking a lock. The index keeps each key's history, so a cursor at
// revision 90 can ignore later puts and still find keys that have since been deleted. It's up to the caller to stop
// compaction from removing that history during a pause (Response.swift).
//
// READ NEXT  Sorting.swift: returning results in something other than key order.

package import Backend
package import Bytes
package import Identifiers
package import Work

/// A pausable iterator over the keys that existed in a range at a given revision, in ascending order.
struct KeyCursor {
    private let end: RangeEnd
    private let revision: Int64
    private let sub: Int64
    /// The key to start or resume at. After a pause, it points into `copy`, which owns the bytes.
    private var first: ByteView
    private var copy: ByteSlice?
    /// The index rows (one per key) that are left to visit. Nil before the first step and while paused.
    private var rows: KeyIndex.Rows?
    private var isFinished = false

    /// Creates a cursor that sees all earlier revisions, plus the changes in `revision` whose sub revision is less than
    /// `sub`. It borrows the bytes of `first` and `end`, so the caller must keep them alive.
    init(from first: ByteView, to end: RangeEnd, at revision: Int64, before sub: Int64 = .max) {
        self.first = first
        self.end = end
        self.revision = revision
        self.sub = sub
    }

    /// Returns the next key that existed at the revision, in the form of the put that set its value, or nil at the end
    /// of the range. Throws `.paused` if the budget runs out. Call it again with a fresh budget to resume.
    @inline(__always)
    mutating func next(in index: borrowing KeyIndex, _ reader: inout Reader) throws(StoreError) -> FoundChange? {
        while !isFinished {
            // Pause before advancing, so that no key gets skipped when we resume (MVCC-R1). We check on every iteration
            // because we may pass thousands of deleted keys before finding one to return.
            if reader.isSpent {
                leave(index)
                throw .paused
            }

            // The index holds every key that has any history. Take the next one and look up its state at our revision.
            // If it was deleted by then or not yet created, move on.
            guard let row = nextRow(in: index, &reader) else { break }
            if let found = reader.find(row, in: index, at: revision, before: sub) { return found }
        }
        return nil
    }

    /// Advances to the next index row in the range, whether or not its key existed at the revision.
    @inline(__always)
    private mutating func nextRow(in index: borrowing KeyIndex, _ reader: inout Reader) -> UInt32? {
        // A single key only needs a hash table lookup.
        if case .point = end {
            isFinished = true
            return reader.row(of: first, in: index)
        }

        // Search the ordered index at the start and after each pause. In between, just step to the next row.
        var rest = rows ?? reader.rows(from: first, to: end, in: index)
        let row = index.takeFirst(&rest)
        rows = rest
        isFinished = rest.isEmpty
        return row
    }

    /// Saves the cursor's position in a form that survives a pause.
    private mutating func leave(_ index: borrowing KeyIndex) {
        // Other requests may rearrange the index while we're paused, so we can't keep pointing into it (MVCC-R2). Copy
        // the next key instead, and search for it when we resume.
        guard var rest = rows.take(), let row = index.takeFirst(&rest) else { return }
        let key = ByteSlice(copying: index.key(row))
        first = key.view
        copy = key
    }
}

extension Store {
    /// Appends every key that had a lease at `revision`, along with that lease, in key order until the budget runs out.
    /// The scan starts at `next`, and if it doesn't finish, `next` is set to the key to resume at. `currentLease` must
    /// return the lease that an index row's key is attached to now.
    package func findLeasedKeys(
        from next: inout ByteSlice, at revision: Revision, in backend: borrowing Backend, _ budget: inout Budget,
        into keys: inout [(key: ByteView, lease: LeaseID)], currentLease: (UInt32) -> LeaseID?
    ) throws(StoreError) -> Completion {
        var reader = try Reader(backend, budget)
        var rows = index.rows(from: next.view, to: .open)
        while !reader.isSpent, let row = index.takeFirst(&rows) {
            // The index records whether a put had a lease, but not which one. If the key hasn't changed since
            // `revision`, its current lease is the answer, so we only read the backend for keys that have.
            guard let put = reader.find(row, in: index, at: revision.rawValue), put.detail.hasLease else { continue }
            reader.count(bytes: index.key(row).count)
            let lease = put.isNewest ? currentLease(row) : LeaseID(rawValue: try reader.lease(of: put))
            if let lease { keys.append((index.key(row), lease)) }
        }
        budget = reader.budget
        guard let row = index.takeFirst(&rows) else { return .finished }
        next = ByteSlice(copying: index.key(row))
        return .unfinished
    }
}
