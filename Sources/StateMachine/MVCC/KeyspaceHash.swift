// KeyspaceHash.swift: checking that two members have the same history.
//
// Members apply the same log entries, so they should store the same history. To detect corruption, HashKV returns a
// CRC-32C of the stored revisions up to some revision R, keys and values, in order.
//
// We can't simply hash everything. Each member compacts at its own pace, so a healthy member may still have revisions
// that another has deleted. The hash therefore only covers revisions that will still be there once the latest
// compaction, at C, has finished. The response includes C, and hashes are only comparable if their C is the same.
//
//     0            C                          R
//     |  some      |  all included            |  none included
//     +------------+--------------------------+----------
//
//     revision > R                                        excluded
//     C < revision <= R                                   included
//     revision <= C   a put that a read at R returns      included
//                     any other put                       excluded: a compaction at R would delete it
//                     a tombstone                         excluded, even at C: older etcd versions delete that too
//
// There is one exception, which we need in order to match etcd. If no key exists at R, the hash includes every put that
// the compaction at C keeps. A key that was deleted in revision R counts as missing here, even if R put it again.
// But the hash that a compaction at R saves doesn't make this exception, so the same history then has two valid hashes.
//
// COST     About 0.4 ns per byte and 60 ns per revision, split into slices so other requests can run in between.
//          Compactions after C have to wait until the hash is finished.
// IN ETCD    server/storage/mvcc/hash.go: kvHasher.
// READ NEXT  IndexRestore.swift: rebuilding the index from the backend at startup.

package import Backend
import Bytes
package import EtcdAPI
package import Identifiers
import Trace
package import Work

/// A hash of the store's history. Two hashes are only comparable if both `revision` and `compacted` match.
package struct KeyspaceHash: Hashable, Sendable {
    /// The last revision the hash covers (R in the file header).
    package var revision: Revision
    /// The revision of the last compaction before the hash was computed (C in the file header).
    package var compacted: Revision
    package var hash: UInt32
    /// The other valid hash, if no key exists at R. A member that has compacted at R reports one of the two, and a
    /// member that hasn't reports the other. Nil if a key exists, since all members then report the same hash.
    var alternative: UInt32?

    /// Whether a member that reports `other` for the same `revision` and `compacted` has the same history. Compare
    /// hashes with this rather than `==`, or a follower that has yet to apply a compaction can look corrupt.
    package func matches(_ other: UInt32?) -> Bool {
        guard let other else { return false }
        return other == hash || other == alternative
    }
}

extension RevisionCursor {
    /// Returns `hash` with the current revision's key and value added to it.
    func added(to hash: UInt32) -> UInt32 {
        CRC32C.checksum(value, continuing: CRC32C.checksum(storedBytes, continuing: hash))
    }
}

/// The progress of a hash computation, saved between slices.
package final class HashCursor {
    /// The hash so far. Its `compacted` is -1 if the store has never been compacted. For a hash that was computed
    /// during a compaction, it's the revision of the compaction before that one.
    package internal(set) var result: KeyspaceHash

    enum Phase {
        /// Searching the index, which has one row per key, for any key that exists at R. Rows below `next` are done.
        case search(next: Int)
        /// Hashing the revisions in the backend. Those before `next` are done.
        case file(next: KeyRevision)
        case done
    }

    var phase = Phase.search(next: 0)
    /// Whether we've found a key that exists at R. If there is none, the exception in the file header applies.
    var keepsAny = false
    /// Whether this cursor is still holding back later compactions.
    var isOpen = true

    /// The initial checksum. Like etcd, we hash the bucket's name first.
    static let start: UInt32 = CRC32C.checksum("key")

    /// The store's revision when the hash was requested. A client that asks for the latest hash looks at the response
    /// header to see which revision it got, so the header must not reflect writes made while we were hashing.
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
    /// Starts hashing the history up to revision `wanted`, or the current revision if that's 0. The caller must either
    /// call `runSlice` until it finishes or call `abandon`, because an open cursor blocks later compactions.
    package mutating func openHash(at wanted: Revision) throws(StoreError) -> HashCursor {
        if wanted > revision { throw .rejected(.futureRevision) }

        // If a recent compaction at exactly this revision saved its hash, return that. This comes before the check
        // against `compacted`, because the saved hash is still good after the revision has been compacted away.
        if wanted > .zero, let saved = compactionHashes.first(where: { $0.revision == wanted }) {
            let cursor = HashCursor(saved, current: revision)
            cursor.phase = .done
            cursor.isOpen = false
            return cursor
        }
        if wanted > .zero, wanted < compacted { throw .rejected(.compacted) }

        // A compaction after C could run between our slices and delete revisions we have yet to hash. Registering as a
        // reader at C makes it wait (MVCC-G1). The compaction at C itself can carry on, since it only deletes revisions
        // that the hash excludes.
        keep(compacted.rawValue)
        let cursor = HashCursor(
            .init(revision: wanted == .zero ? revision : wanted, compacted: compacted, hash: HashCursor.start),
            current: revision)

        // A snapshot restore can bump the revision by storing a change with no key. That counts as an existing key, but
        // it has no row, so the search wouldn't find it.
        cursor.keepsAny = index.bumpedRevision != nil
        return cursor
    }

    /// Continues the hash until it's finished or `budget` runs out.
    package mutating func runSlice(
        _ cursor: HashCursor, from backend: borrowing Backend, _ budget: inout Budget
    ) throws(StoreError) -> Completion {
        // First find out whether any key exists at R, since that decides which old revisions to include. Then scan the
        // backend. Writes between slices can't affect either step, because their revisions are all after R.
        if case .search(let next) = cursor.phase { searchKeys(cursor, from: next, &budget) }
        if case .file(let next) = cursor.phase { try hashFile(cursor, from: next, in: backend, &budget) }
        guard case .done = cursor.phase else { return .unfinished }
        abandon(cursor)
        let result = cursor.result
        trace.emit(HashComputed(revision: result.revision, compacted: result.compacted, hash: UInt64(result.hash)))
        return .finished
    }

    /// Computes a whole hash in one call, however long that takes.
    package mutating func hash(at wanted: Revision, from backend: borrowing Backend) throws(StoreError) -> KeyspaceHash
    {
        let cursor = try openHash(at: wanted)
        var budget = Budget.unlimited
        _ = try runSlice(cursor, from: backend, &budget)
        return cursor.result
    }

    /// Closes a cursor, finished or not, so that later compactions can proceed. It's safe to call more than once.
    package mutating func abandon(_ cursor: HashCursor) {
        guard cursor.isOpen else { return }
        cursor.isOpen = false
        release(kept: cursor.result.compacted.rawValue)
    }

    /// Searches from row `first` for any key that exists at R, to see whether the exception in the file header applies.
    private func searchKeys(_ cursor: HashCursor, from first: Int, _ budget: inout Budget) {
        for row in first..<index.rowLimit where !cursor.keepsAny {
            if budget.isSpent {
                cursor.phase = .search(next: row)
                return
            }
            budget.spend()
            cursor.keepsAny = isKept(UInt32(row), at: cursor.result.revision.rawValue)
        }
        if !cursor.keepsAny { cursor.result.alternative = HashCursor.start }
        cursor.phase = .file(next: KeyRevision(main: .zero, sub: 0))
    }

    /// Whether the key in `row` exists at `revision`, not counting a key that this revision deleted and then put again.
    func isKept(_ row: UInt32, at revision: Int64) -> Bool {
        guard index.table.isUsed(row), let put = index.table.find(row, at: revision) else { return false }

        // One transaction can delete a key and recreate it. etcd's index stops at the tombstone in that case and misses
        // the put (keyIndex.keep), so we have to do the same to get the same hash.
        guard let before = index.table.newestChange(row, at: put.main, before: put.detail.sub) else { return true }
        let wasDeleted = before.main == revision && before.detail.isTombstone
        return !wasDeleted
    }

    /// Adds the stored revisions from `first` through R to the hash, pausing if the budget runs out.
    private func hashFile(
        _ cursor: HashCursor, from first: KeyRevision, in backend: borrowing Backend, _ budget: inout Budget
    ) throws(StoreError) {
        var history = try RevisionCursor(of: backend, from: first)
        while history.isValid, history.stored.revision.main <= cursor.result.revision {
            if budget.isSpent {
                cursor.phase = .file(next: history.stored.revision)
                return
            }
            budget.spend(bytes: history.value.count)
            if try isIncluded(history, cursor) { cursor.result.hash = history.added(to: cursor.result.hash) }

            // If no key exists at R, also compute what a compaction at R would save, which has nothing from up to C.
            if let alternative = cursor.result.alternative, history.stored.revision.main > cursor.result.compacted {
                cursor.result.alternative = history.added(to: alternative)
            }
            try history.next()
        }
        cursor.phase = .done
    }

    /// Whether the revision under `history`, which is at most R, belongs in the hash. See the table in the file header.
    private func isIncluded(_ history: RevisionCursor, _ cursor: HashCursor) throws(StoreError) -> Bool {
        let stored = history.stored

        // Compaction hasn't touched anything after C, so every member has it.
        if stored.revision.main > cursor.result.compacted { return true }

        // Members can disagree about the remaining tombstones. One before C may or may not have been deleted yet, and
        // older etcd versions delete one at exactly C too.
        if stored.isTombstone { return false }

        // Include an old put if it's still its key's newest change at R (or at C, if no key exists at R). Either way
        // it's the newest change at C, so the compaction keeps it, and the answer doesn't depend on how far this
        // member's compaction has got.
        let at = cursor.keepsAny ? cursor.result.revision : cursor.result.compacted
        return index.newestChange(of: try history.keyValue().key, at: at.rawValue) == stored.revision
    }

    /// Saves a hash that was computed during a compaction, keeping the ten most recent.
    ///
    /// Compacting at R deletes revisions that the hash at R covered until then, so the compaction's scan is our last
    /// chance to compute that hash. Requests for revision R get the saved hash until ten more have been saved or the
    /// member restarts. Members also compare these hashes to detect corruption
    /// (Member/Maintenance/CorruptionChecker.swift).
    mutating func remember(_ hash: KeyspaceHash) {
        compactionHashes.append(hash)
        if compactionHashes.count > 10 { compactionHashes.removeFirst() }
    }
}
