// LogHistory.swift: every member's Raft log at any point in a run, and what the entries contain.
//
// Replication diagrams show the members' logs side by side. Rather than store a copy of the logs after every change,
// we keep the list of events that affect them and replay it for each query. An event is an index into the history,
// and a position is an index into that shorter list.
//
// Raft doesn't interpret the commands it replicates, so those events don't say what's in an entry. To label one, we
// look up the client request that it came from and the event in which a member applied it.
//
// READ NEXT  EntryReplication.swift

package import Identifiers
package import Trace

/// The members' Raft logs over the course of a run.
package struct LogHistory: Sendable {
    /// An index and a term identify an entry across all logs.
    private struct EntryKey: Hashable {
        var index: LogIndex
        var term: Term
    }

    /// What a log entry contains.
    package enum Content {
        /// A write for which the traces show no changed keys, perhaps because no member has applied it.
        case request(RequestReceived, arrival: Int)
        /// A write, described by its effect on the keys.
        case changes([RevisionWritten], isTransaction: Bool)
        /// The empty entry that a leader appends at the start of its term.
        case election(of: MemberID)
        /// A lease request, with the command if it was entered at a playground prompt.
        case lease(PromptRequest?)
        /// A lease's expiry.
        case expiry
        /// A membership change.
        case members
        /// A member publishing its name and client URLs, or the leader setting the cluster version.
        case setup
        case compaction, auth, alarm, other, notRecorded

        package var isWrite: Bool {
            switch self {
            case .request, .changes: true
            default: false
            }
        }

        /// Whether the entry involves a key that `filter` excludes.
        package func isHidden(by filter: Filter) -> Bool {
            switch self {
            case .request(let request, _): !filter.allows(key: request.key)
            case .changes(let changes, _): changes.contains { !filter.allows(key: $0.key) }
            default: false
            }
        }
    }

    /// All members' logs just after one event.
    package struct ClusterLogs {
        /// The event's index in `LogHistory.events`.
        let position: Int
        package let event: Int
        /// A moment at which the logs were in this state, by default that of the event.
        package var time: Int64
        package let state: [MemberID: Replica]
    }

    let history: CausalHistory
    /// The events that affect a log or its member's state, in time order. If only part of a long trace was read in
    /// full, they stop at the end of that part.
    let events: [Int]
    /// For each entry, an event in which some member applied it.
    private var applyEvents: [EntryKey: Int] = [:]
    /// For each entry, the event in which its client request arrived.
    private var arrivals: [EntryKey: Int] = [:]
    /// The entries that a leader proposed without a client request.
    private var unrequestedEntries: Set<EntryKey> = []
    /// The term of the entry that was applied at each index, on any member.
    private(set) var applied: [LogIndex: Term] = [:]
    private(set) var leaders: [Term: MemberID] = [:]

    private static let replayedKinds = EventKinds(
        RaftStarted.kind, RoleChanged.kind, EntriesAppended.kind, EntriesTruncated.kind, CommitAdvanced.kind,
        WriteDurable.kind, SnapshotRestored.kind, LogCompacted.kind, ConfigurationChanged.kind, FaultInjected.kind,
        MemberStopped.kind)

    // MARK: - Indexing the history

    package init(_ history: CausalHistory) {
        self.history = history
        events = HistoryCursor(history, only: Self.replayedKinds).remainingEvents.filter {
            history.moment(of: $0) <= history.detailedRange.upperBound
        }

        // A follower that forwards a write to the leader knows its request ID, but not which index it will get. We
        // keep such arrivals here until an entry with that ID is applied.
        var forwardedArrivals: [UInt64: Int] = [:]
        for event in 0..<history.count {
            if let entry = history.payload(EntryApplied.self, at: event) {
                record(entry, at: event, forwardedArrivals: &forwardedArrivals)
            } else if let change = history.payload(RoleChanged.self, at: event), change.role == .leader {
                leaders[change.term] = history.member(at: event)
            } else if let proposal = history.payload(RequestProposed.self, at: event) {
                record(proposal, at: event, forwardedArrivals: &forwardedArrivals)
            }
        }
    }

    private mutating func record(_ entry: EntryApplied, at event: Int, forwardedArrivals: inout [UInt64: Int]) {
        let key = EntryKey(index: entry.index, term: entry.term)

        // Any member's apply event will do, unless we've only read an excerpt of the traces. That may lack the key
        // changes leading up to the event, so we prefer a member for which we have them.
        if !history.isExcerpt || applyEvents[key] == nil || history.kinds[event - 1] == RevisionWritten.kind.number {
            applyEvents[key] = event
        }
        applied[entry.index] = entry.term
        if arrivals[key] == nil { arrivals[key] = forwardedArrivals.removeValue(forKey: entry.id) }
    }

    private mutating func record(_ proposal: RequestProposed, at event: Int, forwardedArrivals: inout [UInt64: Int]) {
        let arrival = history.event(proposal.request, inBoot: history.boot(of: event))
        let wasForwarded = proposal.index == .zero
        if proposal.request == .none {
            unrequestedEntries.insert(EntryKey(index: proposal.index, term: proposal.term))
        } else if !wasForwarded {
            arrivals[EntryKey(index: proposal.index, term: proposal.term)] = arrival
        } else if let entry = history.entry(forwardedAt: event) {
            arrivals[EntryKey(index: entry.index, term: entry.term)] = arrival
        } else if proposal.id != 0 {
            forwardedArrivals[proposal.id] = arrival
        }
    }

    // MARK: - Replaying the logs

    /// Calls `visit` with the logs after each event, from the start of the run until it returns false.
    func replay(_ visit: (ClusterLogs) -> Bool) {
        var replicas: [MemberID: Replica] = [:]
        for (position, event) in events.enumerated() {
            let record = history.record(at: event)
            replicas[record.member, default: Replica(record.member)].apply(record.event)
            let logs = ClusterLogs(position: position, event: event, time: history.moment(of: event), state: replicas)
            guard visit(logs) else { return }
        }
    }

    /// The first state of the logs, at `position` or later, that satisfies `condition`.
    func first(from position: Int, where condition: ([MemberID: Replica]) -> Bool = { _ in true }) -> ClusterLogs? {
        var match: ClusterLogs?
        replay { logs in
            if logs.position >= position, condition(logs.state) { match = logs }
            return match == nil
        }
        return match
    }

    /// The logs as they were at `time`. Nil if that's before the first event.
    package func clusterLogs(at time: Int64) -> ClusterLogs? {
        guard let position = events.lastIndex(where: { history.moment(of: $0) <= time }) else { return nil }
        return first(from: position)
    }

    // MARK: - What an entry contains

    /// The event in which an entry's client request arrived. Nil if it had none, or the traces lack it.
    package func arrival(of index: LogIndex, _ term: Term) -> Int? { arrivals[EntryKey(index: index, term: term)] }

    /// Describes the entry at `index` in `log` or, if the log doesn't have one, the entry that was applied there.
    package func content(at index: LogIndex, in log: Replica) -> Content {
        let term = log.term(at: index) ?? applied[index] ?? .zero

        // The log itself is enough to recognize Raft's own entries. An index before the start of the log wraps around
        // to a huge offset.
        let offset = index.rawValue &- log.first.rawValue
        if offset < UInt64(log.entries.count) {
            let entry = log.entries[Int(offset)]
            if entry.kind != .normal { return .members }
            if entry.sizeBytes == 0, log.first(of: term) == index, let leader = leaders[term] {
                return .election(of: leader)
            }
        }
        return command(in: EntryKey(index: index, term: term))
    }

    /// Describes an entry by its client request and by what happened when it was applied.
    private func command(in entry: EntryKey) -> Content {
        let applyEvent = applyEvents[entry]
        let arrival = arrivals[entry]
        let request = arrival.flatMap(history.request(at:))
        guard let method = history.payload(EntryApplied.self, at: applyEvent)?.method ?? request?.method else {
            return .notRecorded
        }

        // If the entry revoked a lease without any client asking, the lease had expired.
        if let applyEvent, unrequestedEntries.contains(entry) {
            let previousEvent = history.events(before: applyEvent, limit: 1).first
            if history.payload(LeaseRevoked.self, at: previousEvent) != nil { return .expiry }
        }

        switch method {
        case .lease: return .lease(arrival.flatMap(history.promptRequest))
        case .compact: return .compaction
        case .put, .deleteRange, .txn:
            let changes = applyEvent.map(history.changes) ?? []
            if changes.isEmpty, let request, let arrival { return .request(request, arrival: arrival) }
            return .changes(changes, isTransaction: method == .txn)
        case .memberAttributes, .clusterVersion: return .setup
        case .auth: return .auth
        case .alarm: return .alarm
        default: return .other
        }
    }
}

extension Replica {
    /// The index of each entry in the log, in ascending order.
    var indexes: [LogIndex] { entries.indices.map { LogIndex(rawValue: first.rawValue &+ UInt64($0)) } }
}
