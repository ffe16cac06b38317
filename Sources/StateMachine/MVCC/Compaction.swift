// Compaction.swift: deleting old revisions.
//
// The store's history grows with every write, so sooner or later we have to discard some. After a compaction at
// revision C, clients can only read at C or later. Those reads need each key's newest change up to C, but nothing
// older. If that change is a tombstone (t) from before C, it can go too:
//
//     before C                                        C          after
//     a   12_0   30_0   44_0                          |   61_0        keep 44_0 and 61_0
//     b   13_0   35_0 t                               |               nothing is kept, and the key leaves the index
//     c   14_0                                 50_0 t |               C is 50: a tombstone at C is kept for watchers
//
// Deleting all this at once would stall other requests, so applying the log entry only records C, and the member starts
// rejecting older reads. Each member then deletes the old revisions at its own pace, in slices that take a fraction of
// a millisecond each:
//
//     scheduled mark --> trim the in-memory index --> delete from the backend --> finished mark
//     (same batch as     (key by key)                 (oldest revisions first)    (same batch as
//      the log entry)                                                              the last deletion)
//
// The marks are the keys `scheduledCompactRev` and `finishedCompactRev` in the `meta` bucket, each set to C. If a
// member starts up and finds the scheduled mark ahead of the finished one, it runs the compaction again.
//
// RULES    MVCC-G1  No slice deletes anything while a long read is in progress at a revision before C.
//          MVCC-G2  The finished mark is only written once every obsolete revision up to C has been deleted.
// IN ETCD    server/storage/mvcc/kvstore_compaction.go: scheduleCompaction.
// READ NEXT  KeyspaceHash.swift: checking that two members have the same history.

package import Backend
import BoltFile
package import Bytes
import EtcdAPI
package import Identifiers
import Trace
package import Work

/// The progress of the current compaction.
struct Compaction {
    enum Phase {
        case idle
        /// Trimming the index, which has one numbered row per key. Rows below `next` are done.
        case index(next: Int)
        /// Deleting from the backend's database file. Revisions before `next` are done.
        case file(next: KeyRevision)
    }

    var phase = Phase.idle
    /// The revision C of the compaction in progress. If the store's `compacted` is higher, another one is queued.
    var target: Revision
    /// The revision of the last finished compaction.
    var finished: Revision
    /// Whether to save `hash` so it can be compared with other members'. Like etcd, we don't save it if the compaction
    /// had to wait for an earlier one or was resumed after a restart. A resumed one can't hash what it already deleted.
    var savesHash = false
    /// A linked list of changes that have been removed from the index but not yet freed.
    var chain = KeyTable.none
    /// The running hash of the revisions scanned in the backend so far (see `remember` in KeyspaceHash.swift).
    var hash: UInt32 = 0
    /// The running `KeyspaceHash.alternative`. It becomes nil as soon as we find a key that exists at C.
    var alternativeHash: UInt32?
    /// Whether any revision up to C survives, even just a tombstone at C. This only affects `hash`.
    var keepsAny = false
    /// For tracing: the events that scheduled this compaction and the next, and how many revisions it kept and removed.
    var event = EventSequence.none
    var queuedEvent = EventSequence.none
    var kept = 0
    var removed = 0

    static let scheduledMark: ByteView = "scheduledCompactRev"
    static let finishedMark: ByteView = "finishedCompactRev"
}

extension Store {
    /// Applies a compaction log entry and appends the complete `CompactionResponse` to `buffer`. Reads before `target`
    /// are rejected from now on, but nothing is deleted until `compactionStep` runs.
    package mutating func compact(
        at target: Revision, in backend: inout Backend, header: HeaderFields, into buffer: inout ByteBuffer
    ) throws(StoreError) {
        if target <= compacted { throw .rejected(.compacted) }
        if target > revision { throw .rejected(.futureRevision) }
        clearChanges()

        // Record C in the same backend batch as the rest of this log entry, so a crash can't leave the entry applied
        // but the compaction forgotten. Reads are checked against `compacted`, so all members start rejecting them at
        // the same point in the Raft log, however long each takes to delete the data.
        try mark(Compaction.scheduledMark, target, in: &backend)
        let before = exchange(&compacted, with: target)
        if trace.isOn { reportCompaction(before: before) }

        // If a compaction is already running, this one waits and `finish` starts it. Starting over at the new revision
        // would be correct too, but if requests arrived faster than we can scan the index, we'd never get as far as
        // deleting anything from the backend.
        if !isCompacting { beginCompaction(savesHash: true) }
        buffer.append(header: header, revision: revision)
    }

    /// Starts deleting the history before `compacted`. One scan covers all the compactions that were queued.
    mutating func beginCompaction(savesHash: Bool) {
        // A bumped revision counts as an existing key, as in `openHash`.
        let isBumped = index.bumpedRevision != nil
        compaction = Compaction(
            phase: .index(next: 0), target: compacted, finished: compaction.finished, savesHash: savesHash,
            hash: HashCursor.start, alternativeHash: isBumped ? nil : HashCursor.start, keepsAny: isBumped,
            event: compaction.queuedEvent)
    }

    /// Whether a compaction is waiting for the one in progress.
    package var isCompactionQueued: Bool { compaction.target < compacted }

    /// Whether `compactionStep` has work to do.
    package var isCompacting: Bool {
        if case .idle = compaction.phase { return compaction.chain != KeyTable.none }
        return true
    }

    /// Whether the compaction is blocked by a long read at a revision before its target (MVCC-G1).
    package var isCompactionWaiting: Bool { keptRevisions.contains { $0.key < compaction.target.rawValue } }

    /// The target of the compaction in progress, if a read is blocking it. `compacted` is higher if another is queued.
    package var blockedCompaction: Revision? { isCompacting && isCompactionWaiting ? compaction.target : nil }

    /// Stops compactions from deleting anything that a read at `revision` needs, until a matching call to `release`.
    package mutating func keep(_ revision: Int64) { keptRevisions[revision, default: 0] += 1 }

    /// Undoes one call to `keep`.
    package mutating func release(kept revision: Int64) {
        guard let count = keptRevisions[revision] else {
            preconditionFailure("MVCC-L2: no read at revision \(revision) is in progress")
        }
        keptRevisions[revision] = count > 1 ? count - 1 : nil
    }

    /// The revision of the last finished compaction, or -1 if there is none. A client that asked for a physical
    /// compaction only gets its response once this has reached its revision and the backend's batch is on disk.
    package var finishedCompaction: Revision { compaction.finished }

    /// Runs one slice of the compaction, doing as much work as `budget` allows. Call it between log entries for as long
    /// as `isCompacting` is true. It's safe to crash at any point: the compaction is repeated on restart, and `cutFile`
    /// deletes in an order that makes the second run keep the same revisions.
    package mutating func compactionStep(in backend: inout Backend, _ budget: inout Budget) throws(StoreError)
        -> Completion
    {
        // First free whatever the last slice removed from the index. No read can reach those changes any more, so this
        // is safe even while the compaction is blocked.
        freeChain(&budget)

        // A long read runs in slices too, so it may have started before the compaction was applied. If it's reading at
        // a revision before C, wait for it, or keys could go missing from the rest of its result (MVCC-G1).
        guard !isCompactionWaiting, !budget.isSpent else { return isCompacting ? .unfinished : .finished }

        // The index is trimmed before the backend, so it never points to a revision that has been deleted.
        switch compaction.phase {
        case .idle: break
        case .index(let next): cutIndex(from: next, &budget)
        case .file(let next): try cutFile(from: next, in: &backend, &budget)
        }
        return isCompacting ? .unfinished : .finished
    }

    /// Sets the scheduled or finished mark to `target` in the backend's current batch.
    private mutating func mark(_ name: ByteView, _ target: Revision, in backend: inout Backend) throws(StoreError) {
        let bytes = StoredKey(KeyRevision(main: target, sub: 0)).bytes
        try onFile { () throws(BoltError) in
            try bytes.withView { (value) throws(BoltError) in try backend.put(name, value, in: .meta) }
        }
    }

    // MARK: Index

    /// Frees as much of `compaction.chain` as the budget allows. A single key can have a million changes, so even
    /// freeing them may take several slices.
    private mutating func freeChain(_ budget: inout Budget) {
        let (rest, count) = index.free(compaction.chain, limit: budget.left)
        compaction.chain = rest
        budget.spend(count)
    }

    /// Removes obsolete changes from the index, starting at row `first`, until the budget runs out.
    private mutating func cutIndex(from first: Int, _ budget: inout Budget) {
        // Go through the keys by row number, which is easy to resume from. Writes between slices don't matter: their
        // revisions are all after C, so a new key has nothing to trim even if it lands in a row we've passed.
        var next = first
        while next < index.rowLimit, !budget.isSpent {
            // This only affects the hash. It comes first because `isKept` looks at changes we're about to unlink.
            let row = UInt32(next)
            if compaction.alternativeHash != nil, isKept(row, at: compaction.target.rawValue) {
                compaction.alternativeHash = nil
            }

            // Unlink the changes that no read at C or later can see. If that's all of them, the key leaves the index.
            compaction.chain = index.cut(row, at: compaction.target.rawValue)
            if index.table.isUsed(row), index.table.newestChange(row, at: compaction.target.rawValue) != nil {
                compaction.keepsAny = true
                compaction.kept += 1
            }
            next += 1
            budget.spend()

            // This either frees the whole list or uses up the budget and ends the loop, so the next row can't overwrite
            // `chain` and leak what's left of it.
            freeChain(&budget)
        }
        if next < index.rowLimit {
            compaction.phase = .index(next: next)
        } else {
            compaction.phase = .file(next: KeyRevision(main: .zero, sub: 0))
            if trace.isOn { reportIndexDone() }
        }
    }

    // MARK: Backend

    /// Scans the backend from `first` toward C and deletes the revisions that are no longer in the index. Finishes the
    /// compaction if the scan completes within the budget.
    private mutating func cutFile(
        from first: KeyRevision, in backend: inout Backend, _ budget: inout Budget
    ) throws(StoreError) {
        // Collect this slice's obsolete revisions. We can't delete them yet, as that would change the B+tree under the
        // cursor.
        //
        // Working from oldest to newest is what makes a crash safe. Say a key was put at 13 and deleted at 35. If we
        // removed the tombstone first and then crashed, the index would be rebuilt from the put alone, and the key
        // would come back to life. In our order, as long as any of a key's changes up to C remain, the newest one does
        // too, so the repeated compaction makes the same decisions.
        var obsolete: [StoredKey] = []
        var next: KeyRevision?
        var history = try RevisionCursor(of: backend, from: first)
        var examined = 0
        while history.isValid, history.stored.revision.main <= compaction.target {
            if budget.isSpent {
                next = history.stored.revision
                break
            }
            examined += 1

            // Charge one work unit for examining the revision, and one because we'll probably delete it.
            budget.spend(2, bytes: history.value.count)
            if try !keeps(history) { obsolete.append(history.stored) }
            try history.next()
        }

        // Now delete them. The backend can't commit in the middle of a slice, so a crash keeps all of these deletions
        // or none, and their order doesn't affect safety.
        try onFile { () throws(BoltError) in
            // Going backward is an optimization. Deleting a leaf's first key also updates the branches above it, and
            // this way that happens once per leaf instead of once per key.
            for stored in obsolete.reversed() {
                let key = stored.bytes
                _ = try key.withView { (key) throws(BoltError) in try backend.delete(key, in: .key) }
            }
        }
        compactedChanges += obsolete.count
        if trace.isOn { reportStep(examined: examined, obsolete) }
        if let next { compaction.phase = .file(next: next) } else { try finish(in: &backend) }
    }

    /// Whether the revision under the cursor survives the compaction. Also adds it to the hash if it belongs there.
    private mutating func keeps(_ history: RevisionCursor) throws(StoreError) -> Bool {
        // etcd builds a set of the revisions to keep, but we can just ask the index. It has already been trimmed, so it
        // holds at most one change up to C for each key, and that's the one to keep.
        let stored = history.stored
        let key = try history.keyValue().key
        let isKept = index.newestChange(of: key, at: compaction.target.rawValue) == stored.revision

        // The rest computes the same hash as etcd's compaction. It follows the table in KeyspaceHash.swift, with the
        // previous compaction as C and this one as R. Everything since the previous compaction is hashed, even if we're
        // about to delete it. An older put is only hashed if it survives, or if nothing at all does.
        let isOld = stored.revision.main <= compaction.finished
        if isOld, stored.isTombstone { return isKept }
        if !isOld || isKept || !compaction.keepsAny { compaction.hash = history.added(to: compaction.hash) }

        // If no key exists at R, a member that has yet to compact hashes all the older puts, so compute that too.
        compaction.alternativeHash = compaction.alternativeHash.map(history.added)
        return isKept
    }

    /// Records that the compaction is complete, and starts the next one if one is queued.
    private mutating func finish(in backend: inout Backend) throws(StoreError) {
        // The finished mark goes in the same batch as the last deletions. If it reached disk before them, a member that
        // crashed in between wouldn't repeat the compaction, and obsolete revisions would be left behind (MVCC-G2).
        try mark(Compaction.finishedMark, compaction.target, in: &backend)
        if compaction.savesHash {
            remember(
                KeyspaceHash(
                    revision: compaction.target, compacted: compaction.finished, hash: compaction.hash,
                    alternative: compaction.alternativeHash))
        }
        compaction.finished = compaction.target
        compaction.phase = .idle
        if trace.isOn { reportCompactionDone() }
        if isCompactionQueued { beginCompaction(savesHash: false) }
    }
}
