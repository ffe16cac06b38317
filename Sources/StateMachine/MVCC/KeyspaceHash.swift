// KeyspaceHash.swift: checking that two members have the same history.
//
// HashKV returns a CRC-32C over all stored revisions up to R, keys and values, in order. But two correct members
// may store different revisions, because one has compacted its history and the other has not, or is still doing it. To
// be comparable, the hash only includes revisions that a member must have after its compaction at C is complete. The
// response contains C, and only hashes with the same C can be compared.
//
//     0            C                          R
//     |  some      |  all included            |  none included
//     +------------+--------------------------+----------
//
//     revision > R                                        not included
//     C < revision <= R                                   included
//     revision <= C   the pair that a read at R returns   included
//                     any other                           not included: a compaction at R would delete it
//                     a deletion at exactly C             not included: only newer versions of etcd keep it
//
// AN EXCEPTION, as in etcd: if no key exists at R, then every pair that compaction C has kept is included, whether
// or not a read at R returns it. A key that R has deleted counts as missing here, even if R has then put it again.
//
// COST     About 0.4 ns per byte and 60 ns per revision, in slices. A compaction after C waits until the hash is
//          finished.
// IN ETCD    server/storage/mvcc/hash.go: kvHasher.
// READ NEXT  IndexRestore.swift: starting with an existing file.

package import Backend
import Bytes
package import EtcdAPI
package import Identifiers
import Trace
package import Work

/// A hash of all keys. Two of them can be compared only if they have the same `revision` and the same `compacted`.
package struct KeyspaceHash: Hashable, Sendable {
    /// The last revision that is included (R in the head comment).
    package var revision: Revision
    /// The last compaction before the hash was computed (C in the head comment).
    package var compacted: Revision
    package var hash: UInt32

    package init(revision: Revision, compacted: Revision, hash: UInt32) {
        self.revision = revision
        self.compacted = compacted
        self.hash = hash
    }
}

/// A hash that is being computed.
package final class HashCursor {
    /// The hash of what was read so far. `compacted` is -1 if there has been no compaction. If a compaction has
    /// computed the hash, it is the compaction before that one.
    package internal(set) var result: KeyspaceHash

    enum Phase {
        /// Searching for a key that exists at R. The rows below `next` have been examined.
        case search(next: Int)
        case file(next: KeyRevision)
        case done
    }

    var phase = Phase.search(next: 0)
    var keepsAny = false
    var isOpen = true

    /// etcd starts with the hash of the bucket's name.
    static let start: UInt32 = CRC32C.checksum("key")

    /// The revision of the store when the hash was requested. Clients that ask for the newest hash read it from the
    /// header of the response, which therefore must not contain a later one.
    private let current: Revision

    init(_ result: KeyspaceHash, current: Revision) {
        self.result = result
        self.current = current
    }

    package func response(_ header: HeaderFields) -> HashKVResponse {
        HashKVResponse(
            header: header.response(at: current), hash: result.hash, compactRevision: result.compacted,
            hashRevision: result.revision)
    }
}

extension Store {
    /// Starts a hash up to the revision `wanted`; 0 means the newest one.
    package mutating func openHash(at wanted: Revision) throws(StoreError) -> HashCursor {
        if wanted > revision { throw .rejected(.futureRevision) }
        if wanted > .zero, let known = compactionHashes.first(where: { $0.revision == wanted }) {
            let cursor = HashCursor(known, current: revision)
            cursor.phase = .done
            cursor.isOpen = false
            return cursor
        }
        if wanted > .zero, wanted < compacted { throw .rejected(.compacted) }
        // A compaction after C would delete revisions that this hash includes. Registering a reader at C delays it
        // (MVCC-G1).
        keep(compacted.rawValue)
        let cursor = HashCursor(
            .init(revision: wanted == .zero ? revision : wanted, compacted: compacted, hash: HashCursor.start),
            current: revision)
        cursor.keepsAny = index.raise != nil
        return cursor
    }

    /// Computes the next slice of a hash.
    package mutating func runSlice(
        _ cursor: HashCursor, from backend: borrowing Backend, _ budget: inout Budget
    ) throws(StoreError) -> Completion {
        if case .search(let next) = cursor.phase { searchKeys(cursor, from: next, &budget) }
        if case .file(let next) = cursor.phase { try hashFile(cursor, from: next, in: backend, &budget) }
        guard case .done = cursor.phase else { return .unfinished }
        abandon(cursor)
        let result = cursor.result
        trace.emit(HashComputed(revision: result.revision, compacted: result.compacted, hash: UInt64(result.hash)))
        return .finished
    }

    /// Computes a whole hash without a pause.
    package mutating func hash(at wanted: Revision, from backend: borrowing Backend) throws(StoreError) -> KeyspaceHash
    {
        let cursor = try openHash(at: wanted)
        var budget = Budget.unlimited
        _ = try runSlice(cursor, from: backend, &budget)
        return cursor.result
    }

    /// Ends a hash early. Further calls have no effect.
    package mutating func abandon(_ cursor: HashCursor) {
        guard cursor.isOpen else { return }
        cursor.isOpen = false
        release(kept: cursor.result.compacted.rawValue)
    }

    /// Continues the search for any key that exists at R, which decides about the exception in the head comment.
    private func searchKeys(_ cursor: HashCursor, from first: Int, _ budget: inout Budget) {
        for row in first..<index.rowLimit where !cursor.keepsAny {
            if budget.isSpent {
                cursor.phase = .search(next: row)
                return
            }
            budget.spend()
            cursor.keepsAny = isKept(UInt32(row), at: cursor.result.revision.rawValue)
        }
        cursor.phase = .file(next: KeyRevision(main: .zero, sub: 0))
    }

    /// Whether a key exists at a revision. It does not count if that revision has deleted it and then put it again.
    private func isKept(_ row: UInt32, at revision: Int64) -> Bool {
        guard index.table.isUsed(row), let put = index.table.find(row, at: revision) else { return false }
        guard let before = index.table.newestChange(row, at: put.main, before: put.detail.sub) else { return true }
        let wasDeleted = before.main == revision && before.detail.isTombstone
        return !wasDeleted
    }

    private func hashFile(
        _ cursor: HashCursor, from first: KeyRevision, in backend: borrowing Backend, _ budget: inout Budget
    ) throws(StoreError) {
        var history = try History(of: backend, from: first)
        while history.isValid, history.stored.revision.main <= cursor.result.revision {
            if budget.isSpent {
                cursor.phase = .file(next: history.stored.revision)
                return
            }
            budget.spend(bytes: history.value.count)
            if try counts(history, cursor) {
                let hash = CRC32C.checksum(history.storedBytes, continuing: cursor.result.hash)
                cursor.result.hash = CRC32C.checksum(history.value, continuing: hash)
            }
            try history.next()
        }
        cursor.phase = .done
    }

    /// Whether a revision up to R is included, by the table in the head comment.
    private func counts(_ history: History, _ cursor: HashCursor) throws(StoreError) -> Bool {
        let stored = history.stored
        if stored.revision.main > cursor.result.compacted { return true }
        if stored.isTombstone { return false }
        let at = cursor.keepsAny ? cursor.result.revision : cursor.result.compacted
        return index.newestChange(of: try history.keyValue().key, at: at.rawValue) == stored.revision
    }

    /// Stores a hash that a compaction has computed. Keeps the last ten.
    ///
    /// A member that has just compacted its history at C can no longer compute the hash that a member without this
    /// compaction computes at C, so the compaction computes this hash while it scans the file. A request for the hash
    /// at C returns it until ten more compactions have followed, or until a restart. Members compare these hashes, too
    /// (Member/Maintenance/CorruptionChecker.swift).
    mutating func remember(_ hash: KeyspaceHash) {
        compactionHashes.append(hash)
        if compactionHashes.count > 10 { compactionHashes.removeFirst() }
    }
}
