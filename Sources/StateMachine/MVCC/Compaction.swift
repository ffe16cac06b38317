// Compaction.swift: deleting old revisions.
//
// The history grows with every write. After a compaction at revision C, no client can read at a revision before C.
// For each key, a read at C needs only the newest change up to C, so older changes can be deleted. If that newest
// change is a deletion before C, it is not needed either:
//
//     before C                                        C          after
//     a   12_0   30_0   44_0                          |   61_0        keep 44_0 and 61_0
//     b   13_0   35_0 t                               |               nothing is kept, and the key leaves the index
//     c   14_0                                 50_0 t |               C is 50: a deletion at C is kept for watchers
//
// TWO PHASES. Executing the log entry only stores C in `compacted` and in the file. From then on, the member rejects
// reads at older revisions. Each member deletes the old revisions at its own pace, in slices of a fraction of a
// millisecond:
//
//     scheduled mark -> index, row by row -> file up to C, some revisions per slice --> finished mark
//     (same batch as                                                                       (same batch as
//      the log entry)                                                                       the last deletion)
//
// The marks are the keys `scheduledCompactRev` and `finishedCompactRev` in the bucket `meta`. Their value is C.
//
// RULES    MVCC-G1  No slice deletes anything while a long read is in progress at a revision before C.
//          MVCC-G2  The finished mark is written only when everything that had to be deleted up to C is deleted.
// IN ETCD    server/storage/mvcc/kvstore_compaction.go: scheduleCompaction.
// READ NEXT  KeyspaceHash.swift: comparing the history of two members.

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
        /// Trimming the index. Rows below `next` are done.
        case index(next: Int)
        /// Deleting from the file. Revisions before `next` are done.
        case file(next: KeyRevision)
    }

    var phase = Phase.idle
    /// The revision C of the compaction in progress. If the store's `compacted` is higher, another one is queued.
    var target: Revision
    /// The revision of the last finished compaction.
    var finished: Revision
    /// Whether to keep `hash` for comparisons with other members. As in etcd, we don't if the compaction was resumed
    /// after a restart or had to wait for an earlier one.
    var isWhole = false
    /// A linked list of changes that were removed from the index and whose memory has not been freed yet.
    var chain = KeyTable.none
    /// The hash of the revisions scanned in the file so far. KeyspaceHash.swift explains what it is for.
    var hash: UInt32 = 0
    /// Whether any revision up to C is kept, if only a deletion at C.
    var keepsAny = false
    /// For the trace: the events that scheduled this compaction and the next, and the revisions kept and removed.
    var event = EventSequence.none
    var queuedEvent = EventSequence.none
    var kept = 0
    var removed = 0

    static let scheduledMark: ByteView = "scheduledCompactRev"
    static let finishedMark: ByteView = "finishedCompactRev"
}

extension Store {
    /// Executes a compaction entry and appends the complete `CompactionResponse`. The deletion is left to
    /// `compactionStep`.
    package mutating func compact(
        at target: Revision, in backend: inout Backend, header: HeaderFields, into buffer: inout ByteBuffer
    ) throws(StoreError) {
        if target <= compacted { throw .rejected(.compacted) }
        if target > revision { throw .rejected(.futureRevision) }
        clearChanges()
        try mark(Compaction.scheduledMark, target, in: &backend)
        let before = exchange(&compacted, with: target)
        if trace.isOn { reportCompaction(before: before) }

        // If a compaction is in progress, this one is queued behind it. Starting over at the new revision would be
        // correct too, but if requests came faster than we can scan the keys, nothing would ever be deleted.
        if !isCompacting { beginCompaction(isWhole: true) }
        buffer.append(header: header, revision: revision)
    }

    /// Starts deleting the history before `compacted`. One scan covers all the compactions that were queued.
    mutating func beginCompaction(isWhole: Bool) {
        compaction = Compaction(
            phase: .index(next: 0), target: compacted, finished: compaction.finished, isWhole: isWhole,
            hash: HashCursor.start, keepsAny: index.raise != nil, event: compaction.queuedEvent)
    }

    /// Whether a compaction is waiting for the one in progress.
    package var isCompactionQueued: Bool { compaction.target < compacted }

    /// Whether `compactionStep` has work to do.
    package var isCompacting: Bool {
        if case .idle = compaction.phase { return compaction.chain != KeyTable.none }
        return true
    }

    /// Whether a long read prevents the compaction from continuing (MVCC-G1).
    package var isCompactionWaiting: Bool { keptRevisions.contains { $0.key < compaction.target.rawValue } }

    /// Keeps compactions from deleting what a read at this revision needs, until `release`.
    package mutating func keep(_ revision: Int64) { keptRevisions[revision, default: 0] += 1 }

    package mutating func release(kept revision: Int64) {
        guard let count = keptRevisions[revision] else {
            preconditionFailure("MVCC-L2: no read at revision \(revision) is in progress")
        }
        keptRevisions[revision] = count > 1 ? count - 1 : nil
    }

    /// The last compaction that is complete; -1 before the first one. A client that requested a physical compaction
    /// receives its response when this has reached its revision and the backend's batch is on disk.
    package var finishedCompaction: Revision { compaction.finished }

    /// Deletes the next slice of the old revisions. Call it between log entries.
    ///
    /// After a crash during a compaction, the scheduled revision is greater than the finished one, and the next start
    /// repeats the compaction. Each slice deletes older revisions than the next one, and a crash cannot separate the
    /// deletions of a slice. Hence, if any change of a key up to C is left, the newest of them is left too, and the
    /// rebuilt index leads to the same decisions.
    package mutating func compactionStep(in backend: inout Backend, _ budget: inout Budget) throws(StoreError)
        -> Completion
    {
        freeChain(&budget)
        guard !isCompactionWaiting, !budget.isSpent else { return isCompacting ? .unfinished : .finished }
        switch compaction.phase {
        case .idle: break
        case .index(let next): cutIndex(from: next, &budget)
        case .file(let next): try cutFile(from: next, in: &backend, &budget)
        }
        return isCompacting ? .unfinished : .finished
    }

    private mutating func mark(_ name: ByteView, _ target: Revision, in backend: inout Backend) throws(StoreError) {
        let bytes = StoredKey(KeyRevision(main: target, sub: 0)).bytes
        try onFile { () throws(BoltError) in
            try bytes.withView { (value) throws(BoltError) in try backend.put(name, value, in: .meta) }
        }
    }

    // MARK: Index

    /// Frees the next changes of `compaction.chain`. A key can have a million changes, so even freeing them may take
    /// several slices.
    private mutating func freeChain(_ budget: inout Budget) {
        let (rest, count) = index.free(compaction.chain, limit: budget.left)
        compaction.chain = rest
        budget.spend(count)
    }

    /// Removes the changes that are no longer needed from the next rows of the index.
    private mutating func cutIndex(from first: Int, _ budget: inout Budget) {
        var next = first
        while next < index.rowLimit, !budget.isSpent {
            let row = UInt32(next)
            compaction.chain = index.cut(row, at: compaction.target.rawValue)
            if index.table.isUsed(row), index.table.newestChange(row, at: compaction.target.rawValue) != nil {
                compaction.keepsAny = true
                compaction.kept += 1
            }
            next += 1
            budget.spend()
            freeChain(&budget)
        }
        if next < index.rowLimit {
            compaction.phase = .index(next: next)
        } else {
            compaction.phase = .file(next: KeyRevision(main: .zero, sub: 0))
            if trace.isOn { reportIndexDone() }
        }
    }

    // MARK: File

    /// Examines the next revisions up to C and deletes those that the index no longer contains.
    private mutating func cutFile(
        from first: KeyRevision, in backend: inout Backend, _ budget: inout Budget
    ) throws(StoreError) {
        var gone: [StoredKey] = []
        var next: KeyRevision?
        var history = try History(of: backend, from: first)
        var examined = 0
        while history.isValid, history.stored.revision.main <= compaction.target {
            if budget.isSpent {
                next = history.stored.revision
                break
            }
            examined += 1
            // Examining a revision, and probably deleting it.
            budget.spend(2, bytes: history.value.count)
            if try !keeps(history) { gone.append(history.stored) }
            try history.next()
        }
        try onFile { () throws(BoltError) in
            // From the last to the first, because deleting the first key of a leaf also changes the branches above it.
            // In this order, that happens once per leaf. No commit can separate these deletions.
            for stored in gone.reversed() {
                let key = stored.bytes
                _ = try key.withView { (key) throws(BoltError) in try backend.delete(key, in: .key) }
            }
        }
        compactedChanges += gone.count
        if trace.isOn { reportStep(examined: examined, gone) }
        if let next { compaction.phase = .file(next: next) } else { try finish(in: &backend) }
    }

    /// Whether to keep a revision. Also adds it to the hash if necessary.
    ///
    /// etcd builds a list of the revisions to keep. This store needs none: the index is trimmed first, and then a
    /// stored revision up to C is kept if and only if the index still contains it.
    private mutating func keeps(_ history: History) throws(StoreError) -> Bool {
        let stored = history.stored
        let key = try history.keyValue().key
        let isKept = index.newestChange(of: key, at: compaction.target.rawValue) == stored.revision
        // This is the hash that etcd computes during a compaction. It follows the rules in KeyspaceHash.swift, with
        // the previous compacted revision as C.
        let isOld = stored.revision.main <= compaction.finished
        let includesPreviousKeyValue = !stored.isTombstone && (isKept || !compaction.keepsAny)
        if !isOld || includesPreviousKeyValue {
            compaction.hash = CRC32C.checksum(history.storedBytes, continuing: compaction.hash)
            compaction.hash = CRC32C.checksum(history.value, continuing: compaction.hash)
        }
        return isKept
    }

    private mutating func finish(in backend: inout Backend) throws(StoreError) {
        try mark(Compaction.finishedMark, compaction.target, in: &backend)
        if compaction.isWhole {
            remember(KeyspaceHash(revision: compaction.target, compacted: compaction.finished, hash: compaction.hash))
        }
        compaction.finished = compaction.target
        compaction.phase = .idle
        if trace.isOn { reportCompactionDone() }
        if isCompactionQueued { beginCompaction(isWhole: false) }
    }
}
