// PageBatches.swift: writing dirty pages to the database file, and waiting until they're durable.
//
// The WAL already makes writes durable, so the database file can afford to lag behind. Dirty pages collect in memory
// and are committed in batches, every 100 ms or sooner if there are many changes (Backend.swift). Each batch is one
// numbered backend transaction. Committing it happens in memory and has nothing to do with a Raft commit. The batch is
// then in flight until the shell has written and fsynced it.
//
// A put's reply never waits for this. To follow its pages to disk, read `issueIfDue`, `release` and PageThread.swift.
// Most of the other code is for operations that do need a file containing everything applied so far:
//
//     operation                  why it needs an up-to-date file                     what happens next
//     backup                     it reads the file while the member keeps running    PinnedVersions.swift
//     whole-file hash            likewise                                            ReadKinds.swift
//     snapshot for a follower    likewise, and the file must match the snapshot      MemberSnapshots.swift
//     local snapshot             the WAL up to its index will be deleted             MemberSnapshots.swift
//     physical compaction        the deletions must be on disk                       the client gets its response
//     membership change          a restart must count the right quorum               the client gets its response
//     defragmentation            moves must be on disk before old pages are reused   Defragmenting.swift
//     shutdown                   saves reapplying the entries at the next startup    `isClosed`
//
// They share one queue, except for shutdown, which just sets a flag. A waiting operation forces a commit, normally at
// the end of the same turn, and resumes when that transaction is durable.
//
// IN ETCD    server/storage/backend/batch_tx.go: batchTx.
// READ NEXT  PinnedVersions.swift

import Apply
import Backend
import BoltFile
import Bytes
import Identifiers
import Membership
import RaftMessages
import Trace

/// An operation that needs a file with everything applied so far.
enum PageOperation {
    /// A backup, as taken by `etcdctl snapshot save`.
    case copy(RequestID)
    /// A hash of the whole database file.
    case hash(RequestID)
    /// A snapshot for a follower whose next entry is no longer in the leader's log. Carries Raft's snapshot message and
    /// that message's trace event.
    case offer(Message, EventSequence)
    /// Saving a local snapshot.
    case save
    /// The response to a physical compaction whose last deletion is in the batch.
    case compaction(RequestID)
    /// A membership change that's in the batch, and its response if a client is waiting for it on this member.
    case membershipChange(HeldReply?)
    /// The next step of a defragmentation.
    case defragmentation
}

/// A response that's held back until a page batch is durable.
struct HeldReply {
    private let id: RequestID
    private let bytes: ByteSlice
    /// The trace event for applying the request's entry.
    private let cause: EventSequence

    /// Takes the response, which is everything in `output.bytes` from `start` on.
    init(to id: RequestID, since start: Int, because cause: EventSequence, in output: inout Output) {
        self.id = id
        self.cause = cause
        bytes = output.takeBytes(since: start)
    }

    /// Sends the response, if the client is still waiting.
    func send(_ shared: inout SharedState, into output: inout Output) {
        guard let request = shared.waiting.take(id) else { return }
        let start = output.bytes.count
        output.bytes.append(bytes)
        shared.reply(to: request.call, since: start, because: cause, into: &output)
    }
}

/// Tracks the batches in flight and the operations waiting for them.
struct PageBatches {
    struct Waiting {
        let operation: PageOperation
        /// The transaction that must be durable first, or nil until the open batch is committed.
        var transaction: UInt64?
        /// For `offer` and `save`, the Raft snapshot captured when the batch was committed.
        var snapshot: Snapshot?
    }

    private var waiting: [Waiting] = []
    var waitingCount: Int { waiting.count }
    /// The last transaction committed in memory, and the last one that's durable.
    private var issued: UInt64 = 0
    private var durable: UInt64 = 0
    /// The number of batches that are committed but not yet durable, including those in `held`.
    private var inFlight = 0
    /// Batches held back from the shell until the WAL catches up, oldest first, each with the index of its last entry.
    private var held: [(batch: PageBatch, last: LogIndex)] = []
    /// The trace events of the batches in flight.
    private var events: [EventSequence] = []
    /// Whether the member is shutting down and has to write a final batch.
    private(set) var isClosing = false
    private var isFinalBatchIssued = false

    /// Whether the final batch is on disk.
    var isClosed: Bool { isClosing && inFlight == 0 && isFinalBatchIssued }

    /// Whether the response to a membership change is being held back.
    var holdsMembershipReply: Bool {
        waiting.contains { if case .membershipChange(.some) = $0.operation { true } else { false } }
    }

    // MARK: Waiting

    /// Queues an operation to resume once everything applied so far is in the database file.
    mutating func wait(to operation: PageOperation) { waiting.append(Waiting(operation: operation)) }

    /// Queues an operation on behalf of a client, and registers its request as waiting.
    mutating func wait(to operation: PageOperation, for call: Call, _ shared: inout SharedState) {
        shared.wait(call, for: .pages)
        wait(to: operation)
    }

    /// Requests a final batch before shutdown.
    mutating func close() { isClosing = true }

    /// Removes and returns the operations whose batch is now durable.
    mutating func takeDue(_ shared: borrowing SharedState) -> [Waiting] {
        // If the leader's snapshot has replaced the Raft log, everything waits for the new database. The old file could
        // be gone before the shell got to read it.
        guard !waiting.isEmpty, !shared.awaitsDatabase else { return [] }

        // Batches become durable in order, so comparing transaction numbers is enough. With none in flight, everything
        // committed so far is on disk.
        let durable = inFlight == 0 ? .max : durable
        let isDue = { (waiting: Waiting) in waiting.transaction.map { $0 <= durable } ?? false }
        defer { waiting.removeAll(where: isDue) }
        return waiting.filter(isDue)
    }

    /// Forgets the old database's batches when it's replaced. Transaction numbers don't carry over between files, so
    /// queued operations go back to waiting for a commit.
    mutating func restart() {
        let old = exchange(&self, with: PageBatches())
        waiting = old.waiting.map { Waiting(operation: $0.operation) }
        isClosing = old.isClosing
    }

    // MARK: Batches

    /// Whether another batch can be committed: there aren't too many in flight, and the database isn't being replaced.
    func mayIssue(_ shared: borrowing SharedState) -> Bool {
        guard inFlight < shared.state.backend.limits.batchesInFlight else { return false }
        return !shared.awaitsDatabase
    }

    /// Commits the open batch if it's due or something is waiting for it. `isIssued` says whether that produced a batch
    /// to write, and `wasAwaited` whether an operation or shutdown forced the commit.
    mutating func issueIfDue(
        _ shared: inout SharedState, _ consensus: ConsensusHalf, into output: inout Output
    ) -> (isIssued: Bool, wasAwaited: Bool) {
        guard mayIssue(shared) else { return (false, false) }

        // If something is waiting, commit right away. Otherwise let the backend decide by the batch's age and size, so
        // that many writes share the cost of one commit.
        let why = reason(shared)
        let before = inFlight
        do throws(BoltError) {
            let isFull = shared.state.backend.changes >= shared.state.backend.limits.changes
            if let why {
                if let batch = try shared.state.backend.commit() { issue(batch, why, shared, into: &output) }
            } else if let batch = try shared.state.backend.commitIfDue(nowMilliseconds: shared.now) {
                issue(batch, isFull ? .changes : .interval, shared, into: &output)
            }
        } catch {
            shared.fail("the database cannot be written: \(error)", into: &output)
            return (false, false)
        }
        guard why != nil else { return (inFlight > before, false) }

        // Everything applied so far is now in transaction `issued` or an earlier one, so that's what the new operations
        // wait for. This holds even if there was nothing to commit, when the previous batch may still be in flight.
        for position in waiting.indices where waiting[position].transaction == nil {
            waiting[position].transaction = issued
            switch waiting[position].operation {
            case .offer, .save:
                // Capture the snapshot now, while the state in memory matches the batch. By the time the batch is
                // durable, the applied index and the membership may have moved on.
                waiting[position].snapshot = Snapshot(
                    data: shared.state.membership.snapshotData, metadata: consensus.metadata(at: shared.applied))
            case .copy, .hash, .compaction, .membershipChange, .defragmentation: break
            }
        }
        if isClosing { isFinalBatchIssued = true }
        return (inFlight > before, true)
    }

    /// Returns the reason to force a commit now, or nil if there's none.
    private func reason(_ shared: borrowing SharedState) -> TraceCommitReason? {
        if isClosing, !isFinalBatchIssued { return .stop }

        // After a restart, in-memory state such as the membership can be behind the database until the entries in
        // between have been replayed. A snapshot captured then wouldn't match the file, so wait for the replay to
        // finish.
        guard let first = waiting.first(where: { $0.transaction == nil }), shared.hasReplayed else { return nil }
        switch first.operation {
        case .copy, .hash: return .reader
        case .offer, .save: return .snapshot
        case .compaction: return .compaction
        case .membershipChange: return .membership
        case .defragmentation: return .defragmentation
        }
    }

    /// Puts a committed batch in flight. It goes to the shell as soon as `release` allows.
    private mutating func issue(
        _ batch: PageBatch, _ why: TraceCommitReason, _ shared: borrowing SharedState, into output: inout Output
    ) {
        let last = shared.state.backend.applied.index
        issued = batch.transaction
        inFlight += 1
        events.append(
            shared.trace.emit(
                PagesIssued(
                    transaction: batch.transaction, applied: last, pages: batch.pages.count, sizeBytes: batch.byteCount,
                    why: why)))
        held.append((batch, last))
        release(upTo: shared.raft.durable, into: &output)
    }

    /// Hands the shell, in order, the held batches whose entries are all durable in this member's WAL.
    mutating func release(upTo durableEntry: LogIndex, into output: inout Output) {
        // Raft can commit an entry once a quorum has it on disk, and that quorum needn't include this member. So we
        // might apply entry 10 while our own WAL is only fsynced up to 9. If the batch reached the disk first and we
        // crashed, we'd restart with an applied index past the end of our log. The database on disk must never contain
        // an entry that the WAL on disk lacks (Member-M6).
        while let first = held.first, first.last <= durableEntry {
            output.effects.append(.pages(held.removeFirst().batch))
        }
    }

    /// Records that the oldest batch in flight is durable, and returns the trace event for that.
    mutating func noteDurable(_ report: PagesDurable, _ shared: inout SharedState) -> EventSequence {
        let event = shared.trace.emit(report, because: events.isEmpty ? .none : events.removeFirst())
        shared.state.backend.becameDurable(report.transaction)
        durable = report.transaction
        inFlight -= 1
        return event
    }
}
