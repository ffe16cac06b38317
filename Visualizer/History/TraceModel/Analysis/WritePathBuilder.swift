// WritePathBuilder.swift: picks out the steps of one write from a member's trace events.
//
// The builder is fed the member's events in order, and records the ones that belong to the write in a `WritePath`. Most
// events don't name a request, so each step is recognized by something an earlier step revealed. For example, the
// proposal gives the index of the log entry, the write-ahead log (WAL) write containing that index gives a ticket
// number, and the first fsync to reach that ticket makes the entry durable. There are three complications:
//
//   - Raft can append the entry and start writing it before `request-proposed` tells us its index, so we buffer those
//     events until we know it.
//   - The state machine reports an entry's effects first, and only then says which entry it applied. We buffer the
//     effects too, and discard them if it turns out to be another entry.
//   - A new leader can overwrite an uncommitted entry. If that index is committed and applied later, it holds a
//     different entry, and mustn't be mistaken for this write.
//
// RULES    TraceModel-H2: no sequence of events can make this code trap. A step that's not in the trace is nil.
// READ NEXT  HistoryCursor.swift

import Identifiers
import Trace

/// Fills in a `WritePath`, one event at a time.
struct WritePathBuilder {
    /// An event that may turn out to belong to the write.
    private struct Buffered<Payload> {
        /// The event's index in the history.
        let event: Int
        let payload: Payload
    }

    /// The steps found so far.
    private(set) var path: WritePath
    /// The sequence number of the write's `request-received`, or `.none` if this member received no request.
    private let requestNumber: EventSequence

    // Events from before the proposal.
    private var earlyAppends: [Buffered<EntriesAppended>] = []
    private var earlyWALWrites: [Buffered<WriteIssued>] = []
    private var earlyCommit: Buffered<CommitAdvanced>?

    // The effects of whichever entry the state machine is applying.
    private var pendingRevisions: [Buffered<Revision>] = []
    private var pendingCompaction: Int?

    // What identifies the write in the WAL, the key-value store and the database file. Each is zero until it's known.
    private var walTicket: UInt64 = 0
    private var revision = Revision.zero
    private var backendTransaction: UInt64 = 0

    init(_ path: WritePath, requestNumber: EventSequence) {
        self.path = path
        self.requestNumber = requestNumber
    }

    /// Examines the member's next event, whose index in the history is `event`.
    mutating func process(_ content: Event, at event: Int) {
        switch content {
        case .requestProposed(let proposed):
            // Two missing numbers aren't a match. The proposal that revokes an expired lease doesn't have one either.
            if requestNumber != .none, proposed.request == requestNumber { recordProposal(proposed, at: event) }
        case .requestRejected(let rejected):
            if rejected.request == requestNumber { path.rejected = event }
        case .requestCompleted(let completed):
            if completed.request == requestNumber { path.replied = event }
        case .responsesSent:
            let hasResponse = path.replied != nil || path.rejected != nil
            if hasResponse, path.flushed == nil { path.flushed = event }
        default:
            processLogEvent(content, at: event)
            processStateMachineEvent(content, at: event)
            processBackendEvent(content, at: event)
        }
    }

    /// Whether the entry is in the log, but hasn't been committed or overwritten yet.
    private var isAwaitingCommit: Bool { path.index != .zero && path.committed == nil && path.overwritten == nil }

    private mutating func recordProposal(_ proposed: RequestProposed, at event: Int) {
        path.proposed = event
        path.index = proposed.index
        path.term = proposed.term
        path.id = proposed.id

        // Now that we know the index, look for the entry among the buffered events.
        path.appended = earlyAppends.last { $0.payload.term(at: proposed.index) != nil }?.event
        if let write = earlyWALWrites.last(where: { $0.payload.covers(proposed.index) }) {
            path.issued = write.event
            walTicket = write.payload.ticket
        }

        // Only a faulty leader commits an entry this early.
        if let earlyCommit, isAwaitingCommit, earlyCommit.payload.commit >= path.index {
            path.committed = earlyCommit.event
        }
    }

    /// Tracks the entry through the Raft log and the WAL, until it's committed or overwritten.
    private mutating func processLogEvent(_ content: Event, at event: Int) {
        switch content {
        case .entriesAppended(let entries):
            if path.proposed == nil {
                earlyAppends.append(Buffered(event: event, payload: entries))
            } else if path.appended == nil, entries.term(at: path.index) == path.term {
                path.appended = event
            } else if path.overwritten != nil, path.overwritingTerm == .zero {
                path.overwritingTerm = entries.term(at: path.index) ?? .zero
            }
        case .entriesTruncated(let removed):
            if isAwaitingCommit, removed.first <= path.index { path.overwritten = event }
        case .writeIssued(let write):
            if path.proposed == nil {
                earlyWALWrites.append(Buffered(event: event, payload: write))
            } else if path.issued == nil, write.covers(path.index) {
                path.issued = event
                walTicket = write.ticket
            }
        case .logSynced(let sync):
            let isAwaitingFsync = path.issued != nil && path.synced == nil
            if isAwaitingFsync, sync.ticket >= walTicket { path.synced = event }
        case .commitAdvanced(let advanced):
            if path.proposed == nil {
                earlyCommit = Buffered(event: event, payload: advanced)
            } else if isAwaitingCommit, advanced.commit >= path.index {
                path.committed = event
            }
        default: break
        }
    }

    /// Tracks the committed entry as it's applied and its changes are sent to watchers.
    private mutating func processStateMachineEvent(_ content: Event, at event: Int) {
        switch content {
        case .applyIssued(let entries):
            guard path.overwritten == nil, entries.first <= path.index, path.index <= entries.last else { return }
            if path.applyIssued == nil { path.applyIssued = event }
            discardPendingEffects()
        case .revisionWritten(let written):
            pendingRevisions.append(Buffered(event: event, payload: written.main))
        case .compactionScheduled:
            pendingCompaction = event
        case .entryApplied(let entry) where path.overwritten == nil && path.isSameEntry(as: entry):
            if path.applied == nil { path.applied = event }
            revision = entry.revision
            path.written = pendingRevisions.filter { $0.payload == entry.revision }.map(\.event)
            path.compacted = pendingCompaction
        case .entryApplied:
            discardPendingEffects()
        case .watchEventsSent(let sent):
            let hasChangedKeys = path.applied != nil && !path.written.isEmpty
            if hasChangedKeys, path.flushed == nil, sent.revision >= revision { path.watchNotifications.append(event) }
        default: break
        }
    }

    private mutating func discardPendingEffects() {
        pendingRevisions = []
        pendingCompaction = nil
    }

    /// Tracks the applied write into the database file, which the backend updates in batches.
    private mutating func processBackendEvent(_ content: Event, at event: Int) {
        switch content {
        case .pagesIssued(let pages):
            let isAwaitingBatch = path.applied != nil && path.pagesIssued == nil
            guard isAwaitingBatch, pages.applied >= path.index else { return }
            path.pagesIssued = event
            backendTransaction = pages.transaction
        case .pagesDurable(let pages):
            let isAwaitingFsync = path.pagesIssued != nil && path.pagesDurable == nil
            if isAwaitingFsync, pages.transaction >= backendTransaction { path.pagesDurable = event }
        default: break
        }
    }
}

extension WriteIssued {
    /// Whether this WAL write contains the entry at `index`.
    func covers(_ index: LogIndex) -> Bool { index != .zero && first <= index && index <= last }
}

extension EntriesAppended {
    /// The term of the entry at `index`, or nil if it isn't one of the appended entries.
    func term(at index: LogIndex) -> Term? {
        // An index before `first` wraps around to a huge offset, so one comparison checks both bounds.
        let offset = index.rawValue &- first.rawValue
        return offset < UInt64(entries.count) ? entries[Int(offset)].term : nil
    }
}
