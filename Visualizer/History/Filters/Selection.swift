// Selection.swift: finding all the events that concern certain keys.
//
// A user who filters by key wants to see how the writes to that key were replicated. But Raft treats a write as an
// opaque log entry, identified by its index and term, so none of its events mention a key. We bridge that in two
// passes.
//
// The first pass finds the entries. The member that received a request reports which entry it became, and each member's
// store reports which keys an entry wrote:
//
//     request-received (its key)  --number---->  request-proposed  --index, term-->  the entry
//     revision-written (a key)    --revision-->  entry-applied     --index, term-->  the entry
//
// The second pass selects the events that move those entries along: append, send, fsync, acknowledge, commit and apply.
// Many of them only report a high-water mark, such as "durable up to index 7". We want the first one that reaches the
// entry, so we replay each member's state to know where the mark was before.
//
// A watcher's events are selected if it watches a selected key, and a notification if it reports a selected write.
//
// COST     Memory for one number per selected event. The second pass decodes every event once. Without a filter for
//          keys, nothing is computed.
// READ NEXT  RequestSearch.swift

package import Identifiers
import Trace

/// The log entries of selected requests, and the events about them.
package struct Selection: Sendable {
    private static let entryKinds = EventKinds(RequestReceived.kind, RequestProposed.kind, EntryApplied.kind)

    private let filter: Filter
    /// The `request-received` events of the selected requests.
    private var requests: Set<Int> = []
    /// The selected entries. An index can have several terms, because a new leader may overwrite uncommitted entries.
    private var termsByIndex: [LogIndex: Set<Term>] = [:]
    /// The indexes of the selected entries, sorted.
    package private(set) var indexes: [LogIndex] = []
    /// The selected events, as indexes into the history.
    private var events: Set<Int> = []

    /// Returns nil if the filter asks for no keys.
    package init?(_ filter: Filter, in history: CausalHistory) {
        if filter.keys.isEmpty { return nil }
        self.filter = filter
        requests = Set(history.requests(matching: filter))
        for boot in history.boots { findEntries(of: boot, in: history) }
        indexes = termsByIndex.keys.sorted()
        findEvents(in: history)
    }

    /// Whether an event is about a selected request or entry.
    package func isAbout(_ event: Int) -> Bool { events.contains(event) }

    package var isEmpty: Bool { events.isEmpty }

    // MARK: - First pass: entries

    /// Selects the entries that one boot of one member can link to the filter.
    private mutating func findEntries(of boot: Boot, in history: CausalHistory) {
        var requestSequences: Set<EventSequence> = []
        var forwardedProposalIDs: Set<UInt64> = []
        for event in boot.events where history.isAny(of: Self.entryKinds, event) {
            let record = history.record(at: event)
            switch record.event {
            case .requestReceived where requests.contains(event): requestSequences.insert(record.sequence)
            case .requestProposed(let proposal) where requestSequences.contains(proposal.request):
                // A follower forwards the proposal to the leader, so we only learn its index when it's applied.
                if proposal.index == .zero {
                    forwardedProposalIDs.insert(proposal.id)
                } else {
                    termsByIndex[proposal.index, default: []].insert(proposal.term)
                }
            case .entryApplied(let entry):
                // Check the entry's keys too, since there may be no request to start from. The member that received it
                // may have no trace, and an expiring lease deletes keys without any request.
                let keys = history.keys(of: history.appliedEntry(at: event))
                guard forwardedProposalIDs.contains(entry.id) || keys.contains(where: filter.allows) else { continue }
                termsByIndex[entry.index, default: []].insert(entry.term)
            default: break
            }
        }
    }

    private func isSelected(_ index: LogIndex, term: Term) -> Bool { termsByIndex[index]?.contains(term) ?? false }

    /// The selected indexes above `low`, up to and including `high`.
    private func indexes(after low: LogIndex, through high: LogIndex) -> ArraySlice<LogIndex> {
        guard low < high else { return [] }
        let start = indexes.partitioningIndex { $0 > low }
        let end = indexes.partitioningIndex { $0 > high }
        return indexes[start..<end]
    }

    /// Whether part of a member's log holds a selected entry. A nil `low` means the start of the log.
    private func hasSelectedEntry(after low: LogIndex?, through high: LogIndex, in replica: Replica?) -> Bool {
        // The member may have a different entry at a selected index. If we can't tell, we assume it's the selected one.
        indexes(after: low ?? .zero, through: high).contains { index in
            guard let term = replica?.term(at: index) else { return true }
            return isSelected(index, term: term)
        }
    }

    // MARK: - Second pass: events

    /// The sender and the receiver of a message.
    private struct Route: Hashable {
        let from: MemberID
        let to: MemberID
    }

    /// The state of the cluster just before the event that we're examining.
    private struct ReplayState {
        var replicas: [MemberID: Replica] = [:]
        /// The highest index that one member has acknowledged to another.
        var acknowledged: [Route: LogIndex] = [:]
        /// The members that have finished a selected request but haven't sent the response yet.
        var owingResponse: Set<MemberID> = []
    }

    /// Fills in `events`. Going in causal order means that we've decided on a send before we get to its receive event.
    private mutating func findEvents(in history: CausalHistory) {
        var state = ReplayState()
        for position in history.order.indices {
            let event = Int(history.order[position])
            let record = history.record(at: event)
            if examine(record, at: event, in: history, state: &state) { events.insert(event) }
            state.replicas[record.member, default: Replica(record.member)].apply(record.event)
        }
    }

    /// Returns whether to select an event, and updates the acknowledgments and pending responses in `state`.
    private mutating func examine(
        _ record: TraceRecord, at event: Int, in history: CausalHistory, state: inout ReplayState
    ) -> Bool {
        let member = record.member
        var replica: Replica? { state.replicas[member] }
        func coversEntry(after low: LogIndex?, through high: LogIndex) -> Bool {
            hasSelectedEntry(after: low, through: high, in: replica)
        }

        switch record.event {
        // Replication between the members.
        case .raftMessageSent(let sent): return examineMessage(sent.message, state: &state)
        case .raftMessageReceived:
            guard let send = history.partner(of: event) else { return false }
            return events.contains(send)
        case .entriesAppended(let appended):
            return appended.entries.enumerated().contains { offset, entry in
                isSelected(appended.first.advanced(by: offset), term: entry.term)
            }
        case .entriesTruncated(let truncated):
            return examineTruncation(after: truncated.first.before, on: member, state: &state)

        // Progress through one member's log.
        case .commitAdvanced(let advanced): return coversEntry(after: replica?.commit, through: advanced.commit)
        case .writeIssued(let write):
            return write.first != .zero && coversEntry(after: write.first.before, through: write.last)
        case .logSynced(let sync): return coversEntry(after: replica?.durable, through: sync.index)
        case .writeDurable(let write): return coversEntry(after: replica?.durable, through: write.index)
        case .applyIssued(let batch): return coversEntry(after: batch.first.before, through: batch.last)
        case .entriesApplied(let batch): return coversEntry(after: replica?.applied, through: batch.applied)
        case .snapshotRestored(let snapshot): return coversEntry(after: replica?.last, through: snapshot.index)
        case .entryApplied(let entry):
            guard isSelected(entry.index, term: entry.term) else { return false }
            selectStoreEvents(ofEntryAppliedAt: event, in: history)
            return true

        // What the clients see.
        case .watchEventsSent, .watcherCreated, .watcherCancelled, .watchProgressSent, .watcherFellBehind,
            .watcherCaughtUp:
            return isSelectedWatchEvent(event, in: history)
        case .requestCompleted, .requestRejected:
            guard belongsToSelectedRequest(record, at: event, in: history) else { return false }
            state.owingResponse.insert(member)
            return true
        case .responsesSent: return state.owingResponse.remove(member) != nil
        default: return belongsToSelectedRequest(record, at: event, in: history)
        }
    }

    /// Returns whether a message carries a selected entry, or is the first on its route to acknowledge one.
    private func examineMessage(_ message: TraceMessage, state: inout ReplayState) -> Bool {
        guard let (first, last) = message.indexBounds else { return false }
        let sender = state.replicas[message.from]
        if message.type == .app { return hasSelectedEntry(after: first.before, through: last, in: sender) }

        // It's a response to an append. Acknowledgments are cumulative, so only the newly covered indexes count.
        guard !message.reject else { return false }
        let route = Route(from: message.from, to: message.to)
        let alreadyAcknowledged = state.acknowledged[route] ?? .zero
        state.acknowledged[route] = max(alreadyAcknowledged, last)
        return hasSelectedEntry(after: alreadyAcknowledged, through: last, in: sender)
    }

    /// Returns whether a member discards a selected entry by truncating its log.
    private func examineTruncation(after lastKept: LogIndex, on member: MemberID, state: inout ReplayState) -> Bool {
        // The member will get new entries at the discarded indexes, and has to acknowledge those again.
        for (route, index) in state.acknowledged where route.from == member {
            state.acknowledged[route] = min(index, lastKept)
        }

        guard let replica = state.replicas[member] else { return false }
        return indexes(after: lastKept, through: replica.last).contains { index in
            isSelected(index, term: replica.term(at: index) ?? .zero)
        }
    }

    /// Selects what the store did to apply an entry: its writes, and a transaction's comparisons and decision.
    private mutating func selectStoreEvents(ofEntryAppliedAt event: Int, in history: CausalHistory) {
        let applied = history.appliedEntry(at: event)
        events.formUnion(applied.comparisons)
        events.formUnion(applied.written)
        if let decision = applied.decision { events.insert(decision) }
    }

    /// Whether an event notifies any watcher of a selected write or, if it reports no writes, concerns a selected
    /// watcher.
    private func isSelectedWatchEvent(_ event: Int, in history: CausalHistory) -> Bool {
        let writes = history.writes(reportedBy: event)
        if writes.isEmpty {
            guard let watcher = history.watcher(of: event) else { return false }
            return filter.selects(watcher)
        }

        // A selected transaction may also have written keys that the filter doesn't ask for.
        for write in writes where events.contains(write) {
            guard let written = history.payload(RevisionWritten.self, at: write) else { continue }
            if filter.allows(key: written.key) { return true }
        }
        return false
    }

    /// Whether an event is a step of a selected request, or lists one as its direct cause.
    private func belongsToSelectedRequest(_ record: TraceRecord, at event: Int, in history: CausalHistory) -> Bool {
        func isSelectedRequest(_ sequence: EventSequence) -> Bool {
            guard let request = history.event(sequence, inBoot: history.boot(of: event)) else { return false }
            return requests.contains(request)
        }

        switch record.event {
        case .requestReceived: return requests.contains(event)
        case .requestProposed(let proposed): return isSelectedRequest(proposed.request)
        case .requestCompleted(let completed): return isSelectedRequest(completed.request)
        case .requestRejected(let rejected): return isSelectedRequest(rejected.request)
        case .readQueued(let queued): return isSelectedRequest(queued.request)
        default: return record.causes.contains(where: isSelectedRequest)
        }
    }
}

// A corrupt trace can contain any index, so this arithmetic must not trap.
extension LogIndex {
    /// The previous index, or 0 if there's none.
    fileprivate var before: LogIndex { LogIndex(rawValue: rawValue == 0 ? 0 : rawValue - 1) }
    fileprivate func advanced(by count: Int) -> LogIndex { LogIndex(rawValue: rawValue &+ UInt64(count)) }
}
