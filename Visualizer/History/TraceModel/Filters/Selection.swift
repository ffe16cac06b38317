// Selection.swift: the log entries of selected requests, and the events about them.
//
// Raft does not interpret commands, so no event about the log contains a key. But the member that received a request
// reports which entry it became, and each store reports which keys an entry wrote. With these events, a filter for
// keys or requests can select log entries:
//
//     request-received (its key)  --number---->  request-proposed  --index, term-->  the entry
//     revision-written (a key)    --revision-->  entry-applied     --index, term-->  the entry
//
// The entries then select all events that move them forward: append, send, write, acknowledge, commit and apply. Some
// events report only a limit, such as "durable up to 7". The first such event that reaches the entry is selected.
//
// A WATCHER is selected if it watches a selected key, and a watch event if it reports a selected write.
//
// The history is read twice: first to find the entries, then, with a replica of each member, to find the events.
//
// COST     Memory for one number per selected event. The second pass decodes every event once. Without a filter for
//          keys or requests, nothing is computed.
// READ NEXT  RequestSearch.swift

package import Identifiers
import Trace

/// The log entries of selected requests, and the events about them.
package struct Selection: Sendable {
    /// The `request-received` events of the selected requests.
    private var arrivals: Set<Int> = []
    /// The terms of the selected entries, by index. One index can have had entries of several terms.
    private var terms: [LogIndex: Set<Term>] = [:]
    /// The indexes of the selected entries, sorted.
    package private(set) var indexes: [LogIndex] = []
    private var events: Set<Int> = []
    private let filter: Filter

    /// Nil if the filter selects neither keys nor a request.
    package init?(_ filter: Filter, in history: CausalHistory) {
        if filter.keys.isEmpty, filter.request == nil { return nil }
        self.filter = filter
        arrivals = Set(history.requests(matching: filter))
        for lane in history.lanes { findEntries(of: lane, history) }
        indexes = terms.keys.sorted()
        findEvents(history)
    }

    /// Whether an event is about a selected request or entry.
    package func isAbout(_ event: Int) -> Bool { events.contains(event) }

    package var isEmpty: Bool { events.isEmpty }

    private func has(_ index: LogIndex, _ term: Term) -> Bool { terms[index]?.contains(term) ?? false }

    /// The selected indexes above `low`, up to and including `high`.
    private func indexes(after low: LogIndex, upTo high: LogIndex) -> ArraySlice<LogIndex> {
        guard low < high else { return [] }
        return indexes[indexes.partitioningIndex { $0 > low }..<indexes.partitioningIndex { $0 > high }]
    }

    // MARK: - Entries

    private mutating func findEntries(of lane: Lane, _ history: CausalHistory) {
        var names: Set<EventSequence> = []
        /// The IDs of entries that a follower has forwarded. It does not know their indexes yet.
        var forwarded: Set<UInt64> = []
        for event in lane.events where history.isAny(of: Self.kinds, event) {
            let record = history.record(at: event)
            switch record.event {
            case .requestReceived where arrivals.contains(event): names.insert(record.sequence)
            case .requestProposed(let proposed) where names.contains(proposed.request):
                if proposed.index == .zero {
                    forwarded.insert(proposed.id)
                } else {
                    terms[proposed.index, default: []].insert(proposed.term)
                }
            // The member that received the request may have no trace, and a lease deletes keys without one.
            case .entryApplied(let entry):
                let keys = filter.request == nil ? history.keys(of: history.appliedEntry(at: event)) : []
                guard forwarded.contains(entry.id) || keys.contains(where: filter.allows) else { continue }
                terms[entry.index, default: []].insert(entry.term)
            default: break
            }
        }
    }

    // MARK: - Events

    /// The state of the second pass.
    private struct Walk {
        var replicas: [MemberID: Replica] = [:]
        /// The highest index that one member has acknowledged to another.
        var acknowledged: [Route: LogIndex] = [:]
        /// Members that have answered a selected request and not sent the response yet.
        var replying: Set<MemberID> = []
    }

    private mutating func findEvents(_ history: CausalHistory) {
        var walk = Walk()
        for position in history.order {
            let event = Int(position)
            let record = history.record(at: event)
            if isAbout(record, event, history, &walk) { events.insert(event) }
            walk.replicas[record.member, default: Replica(record.member)].apply(record.event)
        }
    }

    private mutating func isAbout(
        _ record: TraceRecord, _ event: Int, _ history: CausalHistory, _ walk: inout Walk
    ) -> Bool {
        let member = record.member
        // This member may have an entry of another term at the same index.
        func reaches(_ low: LogIndex?, _ high: LogIndex) -> Bool {
            let replica = walk.replicas[member]
            return indexes(after: low ?? .zero, upTo: high).contains { index in
                replica?.term(at: index).map { has(index, $0) } ?? true
            }
        }
        switch record.event {
        case .raftMessageSent(let sent): return isAbout(sent.message, &walk)
        case .raftMessageReceived: return history.partner(of: event).map(events.contains) ?? false
        case .entriesAppended(let appended):
            return appended.entries.enumerated().contains { has(appended.first.advanced(by: $0), $1.term) }
        case .entriesTruncated(let cut):
            for route in walk.acknowledged.keys where route.from == member {
                walk.acknowledged[route] = min(walk.acknowledged[route]!, cut.first.before)
            }
            guard let replica = walk.replicas[member] else { return false }
            return indexes(after: cut.first.before, upTo: replica.last).contains {
                has($0, replica.term(at: $0) ?? .zero)
            }
        case .commitAdvanced(let now): return reaches(walk.replicas[member]?.commit, now.commit)
        case .writeIssued(let write): return write.first != .zero && reaches(write.first.before, write.last)
        case .logSynced(let sync): return reaches(walk.replicas[member]?.durable, sync.index)
        case .writeDurable(let write): return reaches(walk.replicas[member]?.durable, write.index)
        case .applyIssued(let entries): return reaches(entries.first.before, entries.last)
        case .entriesApplied(let now): return reaches(walk.replicas[member]?.applied, now.applied)
        case .snapshotRestored(let snapshot): return reaches(walk.replicas[member]?.last, snapshot.index)
        case .entryApplied(let entry):
            guard has(entry.index, entry.term) else { return false }
            let applied = history.appliedEntry(at: event)
            events.formUnion(applied.comparisons + applied.written + [applied.decision].compactMap(\.self))
            return true
        case .watchEventsSent, .watcherCreated, .watcherCancelled, .watchProgressSent, .watcherFellBehind,
            .watcherCaughtUp:
            return isWatching(event, history)
        case .responsesSent: return walk.replying.remove(member) != nil
        case .requestCompleted, .requestRejected:
            guard isOfRequest(record, event, history) else { return false }
            walk.replying.insert(member)
            return true
        default: return isOfRequest(record, event, history)
        }
    }

    /// Whether an event is about a selected watcher, or tells any watcher about a selected write.
    private func isWatching(_ event: Int, _ history: CausalHistory) -> Bool {
        let writes = history.writes(reportedBy: event)
        if writes.isEmpty { return history.watcher(of: event).map(filter.selects) ?? false }
        return writes.contains { write in
            events.contains(write)
                && history.payload(RevisionWritten.self, at: write).map { filter.allows(key: $0.key) } == true
        }
    }

    /// Whether a message contains a selected entry, or is the first to acknowledge one.
    private func isAbout(_ message: TraceMessage, _ walk: inout Walk) -> Bool {
        guard let (first, last) = message.indexBounds else { return false }
        let sender = walk.replicas[message.from]
        let isOurs = { (index: LogIndex) in sender?.term(at: index).map { self.has(index, $0) } ?? true }
        if message.type == .app { return indexes(after: first.before, upTo: last).contains(where: isOurs) }
        guard !message.reject else { return false }
        let known = walk.acknowledged[message.route] ?? .zero
        walk.acknowledged[message.route] = max(known, last)
        return indexes(after: known, upTo: last).contains(where: isOurs)
    }

    private func isOfRequest(_ record: TraceRecord, _ event: Int, _ history: CausalHistory) -> Bool {
        let isOurs = { (name: EventSequence) in
            history.event(name, inLane: history.lane(of: event)).map(arrivals.contains) ?? false
        }
        switch record.event {
        case .requestReceived: return arrivals.contains(event)
        case .requestProposed(let proposed): return isOurs(proposed.request)
        case .requestCompleted(let replied): return isOurs(replied.request)
        case .requestRejected(let rejected): return isOurs(rejected.request)
        case .readQueued(let queued): return isOurs(queued.request)
        // Events that the request caused directly name it as their cause.
        default: return record.causes.contains(where: isOurs)
        }
    }

    private static let kinds = EventKinds(RequestReceived.kind, RequestProposed.kind, EntryApplied.kind)
}

extension LogIndex {
    /// The previous index, or 0.
    fileprivate var before: LogIndex { LogIndex(rawValue: rawValue == 0 ? 0 : rawValue - 1) }
    fileprivate func advanced(by count: Int) -> LogIndex { LogIndex(rawValue: rawValue &+ UInt64(count)) }
}

/// The sender and the receiver of a message.
private struct Route: Hashable {
    var from: MemberID
    var to: MemberID
}

extension TraceMessage {
    fileprivate var route: Route { Route(from: from, to: to) }
}
