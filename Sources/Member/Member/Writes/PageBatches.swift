// PageBatches.swift: when changed pages are written to the database file, and what waits for that.
//
// Changed pages collect in memory and are written in batches: every 100 ms, or earlier after many changes
// (Backend.swift). Some operations need a file that contains everything applied so far, so they must wait for a batch:
//
//     operation                    why it needs the file                               when the batch is durable
//     an operator's copy           it reads the file while the member continues        PinnedVersions.swift
//     a hash of the whole file     the same                                            LongReads.swift
//     a snapshot for a follower    the same; the file must match the snapshot index    MemberSnapshots.swift
//     our own snapshot             the log up to it will be deleted                    MemberSnapshots.swift
//     a physical compaction        removed history must be gone from the disk          the client gets its response
//     a defragmentation            pages that were moved are free afterwards           Defragmenting.swift
//     shutdown                     the next start need not apply the entries again     `isClosed`
//
// They wait in one queue. At the end of a turn, a waiting operation closes the current batch, whatever its age. Each
// batch is one numbered transaction of the database file. When that transaction is durable, the operation continues.
//
// IN ETCD    server/storage/backend/batch_tx.go: batchTx.
// READ NEXT  PinnedVersions.swift

import Backend
import BoltFile
import Bytes
import EtcdAPI
import Identifiers
import MVCC
import Raft
import RaftMessages
import StateMachine
import Trace

/// An operation that needs a file with everything applied so far.
enum PageOperation {
    /// A copy for an operator.
    case copy(RequestID)
    case hash(RequestID)
    /// A snapshot for a follower that lags so far that the log no longer contains its next entry. The event is the one
    /// that reported the message in the trace.
    case offer(Message, EventSequence)
    /// A snapshot of this member.
    case save
    /// The response to a physical compaction, whose last removal is in the batch.
    case reply(RequestID)
    /// The next step of a defragmentation.
    case defragmentation
}

/// The batches in flight, and the operations that wait for one.
struct PageBatches {
    fileprivate struct Waiting {
        let operation: PageOperation
        /// The transaction that must be durable. Nil until the batch is closed.
        var transaction: UInt64?
        /// For a snapshot: its content at the time when the batch was closed.
        var members: Snapshot?
    }

    fileprivate var waiting: [Waiting] = []
    var waitingCount: Int { waiting.count }
    /// The last transaction passed to the shell, and the last one that is durable.
    fileprivate var issued: UInt64 = 0
    fileprivate var durable: UInt64 = 0
    /// The number of batches in flight.
    fileprivate var inFlight = 0
    /// The batches in flight that the shell has not received yet, each with the last entry that it contains. Oldest
    /// first.
    fileprivate var held: [(batch: PageBatch, last: LogIndex)] = []
    /// The trace events of the batches in flight.
    fileprivate var events: [EventSequence] = []
    /// Whether the last batch has to be written, because the member stops.
    fileprivate(set) var isClosing = false
    fileprivate var closingIsIssued = false
}

extension ServingHalf {
    // MARK: Waiting

    /// Continues an operation once everything applied so far is in the database file.
    mutating func waitForPages(to operation: PageOperation) { pages.waiting.append(.init(operation: operation)) }

    /// The same for the operation of a client.
    mutating func waitForPages(to operation: PageOperation, _ id: RequestID, _ arrival: EventSequence) {
        waiting.add(id, arrival, at: now, .pages(for: identity))
        waitForPages(to: operation)
    }

    /// Writes the last batch before the shutdown.
    mutating func closeDatabase() { pages.isClosing = true }

    /// Whether the last batch is on disk.
    var isClosed: Bool { pages.isClosing && pages.inFlight == 0 && pages.closingIsIssued }

    // MARK: Batches

    /// Whether another batch may be written. After a leader's snapshot has replaced the log, the shell replaces the
    /// database (`adopt`), so the old one must not be written any more.
    var mayIssuePages: Bool { pages.inFlight < state.backend.limits.batchesInFlight && applied >= raft.compacted }

    /// Closes the current batch if it is due, or if an operation waits for it.
    mutating func issuePages(_ consensus: ConsensusHalf, into output: inout Output) {
        guard mayIssuePages else { return }
        do throws(BoltError) {
            let why = reason
            let usual: TraceCommitReason = state.backend.changes >= state.backend.limits.changes ? .changes : .interval
            let batch =
                try why == nil ? state.backend.commitIfDue(nowMilliseconds: now) : state.backend.commit()
            if let batch { issue(batch, why ?? usual, into: &output) }
        } catch {
            fail("the database cannot be written: \(error)", into: &output)
            return
        }
        guard reason != nil else { return }
        for position in pages.waiting.indices where pages.waiting[position].transaction == nil {
            pages.waiting[position].transaction = pages.issued
            switch pages.waiting[position].operation {
            case .offer, .save: pages.waiting[position].members = memberSnapshot(consensus)
            case .copy, .hash, .reply, .defragmentation: break
            }
        }
        if pages.isClosing { pages.closingIsIssued = true }
        continueOperations(into: &output)
        if isClosed { trace.emit(MemberStopped(reason: "shutdown")) }
    }

    /// Why the batch must be closed now, whatever its age. Nil if no operation waits for it.
    private var reason: TraceCommitReason? {
        if pages.isClosing, !pages.closingIsIssued { return .stop }
        guard let first = pages.waiting.first(where: { $0.transaction == nil }) else { return nil }
        // After a start, the state in memory, such as the list of members, may be at an earlier entry than the
        // database. Applying the entries in between updates that state. Wait until both are at the same index.
        guard applied >= state.backend.applied.index else { return nil }
        switch first.operation {
        case .copy, .hash: return .reader
        case .offer, .save: return .snapshot
        case .reply: return .compaction
        case .defragmentation: return .defragmentation
        }
    }

    private mutating func issue(_ batch: PageBatch, _ why: TraceCommitReason, into output: inout Output) {
        pages.issued = batch.transaction
        pages.inFlight += 1
        let event = trace.emit(
            PagesIssued(
                transaction: batch.transaction, applied: state.backend.applied.index, pages: batch.pages.count,
                sizeBytes: batch.byteCount, why: why))
        pages.events.append(event)
        noteFileSize()
        pages.held.append((batch, state.backend.applied.index))
        releasePages(into: &output)
    }

    /// Passes batches to the shell once the log on disk contains their entries (Member-M6).
    mutating func releasePages(into output: inout Output) {
        while let first = pages.held.first, first.last <= raft.durable {
            output.batches.append(pages.held.removeFirst().batch)
            output.effects.append(.pages(output.batches.count - 1))
        }
    }

    /// Reports that the oldest batch in flight is durable.
    mutating func pagesDurable(
        _ transaction: UInt64, bytes: Int = 0, nanoseconds: UInt64 = 0, into output: inout Output
    ) {
        let issued = pages.events.isEmpty ? EventSequence.none : pages.events.removeFirst()
        trace.cause = trace.emit(
            PagesDurable(transaction: transaction, sizeBytes: bytes, nanoseconds: nanoseconds), because: issued)
        state.backend.becameDurable(transaction)
        pages.durable = transaction
        pages.inFlight -= 1
        continueOperations(into: &output)
        trace.cause = .none
        if isClosed { trace.emit(MemberStopped(reason: "shutdown")) }
    }

    /// Continues the operations whose batch is durable now. If a leader's snapshot has replaced the log, they wait for
    /// the new database: the old one could be gone before the shell reads a version of it.
    private mutating func continueOperations(into output: inout Output) {
        guard !pages.waiting.isEmpty, applied >= raft.compacted else { return }
        let durable = pages.inFlight == 0 ? .max : pages.durable
        let isDue = { (waiting: PageBatches.Waiting) in waiting.transaction.map { $0 <= durable } ?? false }
        let due = pages.waiting.filter(isDue)
        pages.waiting.removeAll(where: isDue)
        for waiting in due { perform(waiting.operation, waiting.members, into: &output) }
    }

    private mutating func perform(_ operation: PageOperation, _ members: Snapshot?, into output: inout Output) {
        switch operation {
        case .copy(let id): copyFile(for: id, into: &output)
        case .hash(let id): hashFile(for: id, into: &output)
        case .offer(let message, let event): offer(message, event, members, into: &output)
        case .save: save(members, into: &output)
        case .reply(let id): replyAfterRemoval(id, into: &output)
        case .defragmentation: continueDefragmentation()
        }
    }

    /// Forgets the batches of a database that is replaced. The operations that wait need a batch of the new one.
    mutating func restartBatches() {
        let (waiting, isClosing) = (pages.waiting, pages.isClosing)
        pages = PageBatches()
        pages.waiting = waiting.map { .init(operation: $0.operation) }
        pages.isClosing = isClosing
    }
}
