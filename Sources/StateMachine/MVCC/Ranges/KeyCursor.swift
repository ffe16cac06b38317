// KeyCursor.swift: the keys of a range, as they were at one revision.
//
//     caller  next, next, next: paused      put, put, get      next, next, next: paused      put      next: nil
//     finds   keys a...f                                       keys g...m                             keys n...z
//             at revision 90                91   92            at 90                         93       at 90
//
// Other requests are executed during a pause. The walk does not see their puts, and it still finds the keys that they
// delete, because the index keeps the history of each key. But they may rearrange the index. A walk therefore pauses
// with a copy of its next key, and searches for that key when it continues.
//
// READ NEXT  Sorting.swift: results that are not in key order.

package import Backend
package import Bytes
package import Identifiers
package import Work

struct KeyCursor {
    private let end: RangeEnd
    private let revision: Int64
    private let sub: Int64
    /// The key at which to begin or to continue. It points into `copy` after a pause.
    private var first: ByteView
    private var copy: ByteSlice?
    /// The rest of the range in the index. Nil at the beginning and during a pause.
    private var rows: KeyIndex.Rows?
    private var isFinished = false

    /// Of the changes in `revision`, only those before `sub` are visible. The caller keeps the bytes of both keys.
    init(from first: ByteView, to end: RangeEnd, at revision: Int64, before sub: Int64 = .max) {
        self.first = first
        self.end = end
        self.revision = revision
        self.sub = sub
    }

    /// The next key that exists at the revision, with the put that gave it its value.
    @inline(__always)
    mutating func next(in index: borrowing KeyIndex, _ reader: inout Reader) throws(StoreError) -> FoundChange? {
        while !isFinished {
            if reader.isSpent {
                leave(index)
                throw .paused
            }
            guard let row = nextRow(in: index, &reader) else { break }
            if let found = reader.find(row, in: index, at: revision, before: sub) { return found }
        }
        return nil
    }

    @inline(__always)
    private mutating func nextRow(in index: borrowing KeyIndex, _ reader: inout Reader) -> UInt32? {
        if case .point = end {
            isFinished = true
            return reader.row(of: first, in: index)
        }
        var rest = rows ?? reader.rows(from: first, to: end, in: index)
        let row = index.takeFirst(&rest)
        rows = rest
        isFinished = rest.isEmpty
        return row
    }

    /// Prepares a pause: replaces the position in the index by a copy of the next key.
    private mutating func leave(_ index: borrowing KeyIndex) {
        guard var rest = rows.take(), let row = index.takeFirst(&rest) else { return }
        let key = ByteSlice(copying: index.key(row))
        first = key.view
        copy = key
    }
}

extension Store {
    /// Appends the next keys that had a lease at `revision`, in their order. `next` is the key at which to begin, and
    /// afterwards the one at which to continue. `currentLease` knows the lease of a row of the index, so the file is
    /// read only for keys that have changed since `revision`.
    package func findLeasedKeys(
        from next: inout ByteSlice, at revision: Revision, in backend: borrowing Backend, _ budget: inout Budget,
        into keys: inout [(key: ByteView, lease: LeaseID)], currentLease: (UInt32) -> LeaseID?
    ) throws(StoreError) -> Completion {
        var reader = try Reader(backend, budget)
        var rows = index.rows(from: next.view, to: .open)
        while !reader.isSpent, let row = index.takeFirst(&rows) {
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
