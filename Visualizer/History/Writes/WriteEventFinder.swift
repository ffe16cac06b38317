// WriteEventFinder.swift: picks out the events of one write from a member's trace.
//
// The finder is fed the member's events in order, and records the ones that belong to the write in a `WriteEvents`.
// Most events don't name a request, so each is recognized by something an earlier one revealed. For example, the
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
// RULES    History-H2: no sequence of events can make this code trap. An event that's not in the trace is nil.
// READ NEXT  FollowerEvents.swift

import Identifiers
import Trace

/// Fills in a `WriteEvents`, one event at a time.
struct WriteEventFinder {
    /// An event that may turn out to belong to the write.
    private struct Buffered<Payload> {
        /// The event's index in the history.
        let event: Int
        let payload: Payload
    }

    /// The events found so far.
    private(set) var found: WriteEvents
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

    init(_ found: WriteEvents, requestNumber: EventSequence) {
        self.found = found
        self.requestNumber = requestNumber
    }

    /// Examines the member's next event, whose index in the history is `event`.
    mutating func process(_ content: Event, at event: Int) {
        switch content {
        case .requestProposed(let proposed):
            // Two missing numbers aren't a match. The proposal that revokes an expired lease doesn't have one either.
            if requestNumber != .none, proposed.request == requestNumber { recordProposal(proposed, at: event) }
        case .requestRejected(let rejected):
            if rejected.request == requestNumber { found.rejected = event }
        case .requestCompleted(let completed):
            if completed.request == requestNumber { found.replied = event }
        case .responsesSent:
            let hasResponse = found.replied != nil || found.rejected != nil
            if hasResponse, found.flushed == nil { found.flushed = event }
        default:
            processLogEvent(content, at: event)
            processStateMachineEvent(content, at: event)
            processBackendEvent(content, at: event)
        }
    }

    /// Whether the entry is in the log, but hasn't been committed or overwritten yet.
    private var isAwaitingCommit: Bool { found.index != .zero && found.committed == nil && found.overwritten == nil }

    private mutating func recordProposal(_ proposed: RequestProposed, at event: Int) {
        found.proposed = event
        found.index = proposed.index
        found.term = proposed.term
        found.id = proposed.id

        // Now that we know the index, look for the entry among the buffered events.
        found.appended = earlyAppends.last { $0.payload.term(at: proposed.index) != nil }?.event
        if let write = earlyWALWrites.last(where: { $0.payload.covers(proposed.index) }) {
            found.issued = write.event
            walTicket = write.payload.ticket
        }

        // Only a faulty leader commits an entry this early.
        if let earlyCommit, isAwaitingCommit, earlyCommit.payload.commit >= found.index {
            found.committed = earlyCommit.event
        }
    }

    /// Tracks the entry through the Raft log and the WAL, until it's committed or overwritten.
    private mutating func processLogEvent(_ content: Event, at event: Int) {
        switch content {
        case .entriesAppended(let entries):
            if found.proposed == nil {
                earlyAppends.append(Buffered(event: event, payload: entries))
            } else if found.appended == nil, entries.term(at: found.index) == found.term {
                found.appended = event
            } else if found.overwritten != nil, found.overwritingTerm == .zero {
                found.overwritingTerm = entries.term(at: found.index) ?? .zero
            }
        case .entriesTruncated(let removed):
            if isAwaitingCommit, removed.first <= found.index { found.overwritten = event }
        case .writeIssued(let write):
            if found.proposed == nil {
                earlyWALWrites.append(Buffered(event: event, payload: write))
            } else if found.issued == nil, write.covers(found.index) {
                found.issued = event
                walTicket = write.ticket
            }
        case .logSynced(let sync):
            let isAwaitingFsync = found.issued != nil && found.synced == nil
            if isAwaitingFsync, sync.ticket >= walTicket { found.synced = event }
        case .commitAdvanced(let advanced):
            if found.proposed == nil {
                earlyCommit = Buffered(event: event, payload: advanced)
            } else if isAwaitingCommit, advanced.commit >= found.index {
                found.committed = event
            }
        default: break
        }
    }

    /// Tracks the committed entry as it's applied and its changes are sent to watchers.
    private mutating func processStateMachineEvent(_ content: Event, at event: Int) {
        switch content {
        case .applyIssued(let entries):
            guard found.overwritten == nil, entries.first <= found.index, found.index <= entries.last else { return }
            if found.applyIssued == nil { found.applyIssued = event }
            discardPendingEffects()
        case .revisionWritten(let written):
            pendingRevisions.append(Buffered(event: event, payload: written.main))
        case .compactionScheduled:
            pendingCompaction = event
        case .entryApplied(let entry) where found.overwritten == nil && found.isSameEntry(as: entry):
            if found.applied == nil { found.applied = event }
            revision = entry.revision
            found.written = pendingRevisions.filter { $0.payload == entry.revision }.map(\.event)
            found.compacted = pendingCompaction
        case .entryApplied:
            discardPendingEffects()
        case .watchEventsSent(let sent):
            let hasChangedKeys = found.applied != nil && !found.written.isEmpty
            if hasChangedKeys, found.flushed == nil, sent.revision >= revision {
                found.watchNotifications.append(event)
            }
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
            let isAwaitingBatch = found.applied != nil && found.pagesIssued == nil
            guard isAwaitingBatch, pages.applied >= found.index else { return }
            found.pagesIssued = event
            backendTransaction = pages.transaction
        case .pagesDurable(let pages):
            let isAwaitingFsync = found.pagesIssued != nil && found.pagesDurable == nil
            if isAwaitingFsync, pages.transaction >= backendTransaction { found.pagesDurable = event }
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
