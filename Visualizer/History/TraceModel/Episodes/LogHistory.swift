// LogHistory.swift: the logs of all members at chosen moments, and what their entries contain.
//
// READ NEXT  RepairEpisode.swift

package import Identifiers
package import Trace

package struct LogHistory: Sendable {
    /// An index and a term identify an entry across all logs.
    private struct EntryKey: Hashable {
        var index: LogIndex
        var term: Term
    }

    package enum Content {
        /// A request whose entry has changed no key, or that no member has applied.
        case request(RequestReceived, arrival: Int)
        case changes([RevisionWritten], isTransaction: Bool)
        /// The empty entry with which a leader begins its term.
        case election(of: MemberID)
        case lease(PromptRequest?)
        /// A lease's expiry.
        case expiry
        /// A membership change.
        case members
        case compaction, other, notRecorded

        package var isWrite: Bool {
            switch self {
            case .request, .changes: true
            default: false
            }
        }

        package func isHidden(by filter: Filter) -> Bool {
            switch self {
            case .request(let request, _): !filter.allows(key: request.key)
            case .changes(let changes, _): changes.contains { !filter.allows(key: $0.key) }
            default: false
            }
        }
    }

    /// The logs after one of `events`.
    package struct ClusterLogs {
        let position: Int
        package let event: Int
        /// A moment at which the logs were like this.
        package var time: Int64
        package let state: [MemberID: Replica]
    }

    let history: CausalHistory
    /// The events that change a log, in the order of their times.
    let events: [Int]
    /// For each entry, an event in which some member applied it.
    private var applyEvents: [EntryKey: Int] = [:]
    /// For each entry, the event in which its client request arrived.
    private var arrivals: [EntryKey: Int] = [:]
    /// The entries that a leader proposed without a client request.
    private var unrequestedEntries: Set<EntryKey> = []
    /// The terms of the entries that any member has applied.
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
        let arrival = history.event(proposal.request, inLane: history.lane(of: event))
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


    /// Passes each moment, until `visit` returns false.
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

    package func moment(at time: Int64) -> ClusterLogs? {
        guard let position = events.lastIndex(where: { history.moment(of: $0) <= time }) else { return nil }
        return first(from: position)
    }

    // MARK: - What an entry contains

    /// The event in which an entry's client request arrived. Nil if it had none, or the traces lack it.
    package func arrival(of index: LogIndex, _ term: Term) -> Int? { arrivals[EntryKey(index: index, term: term)] }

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
        default: return .other
        }
    }
}

extension Replica {
    var indexes: [LogIndex] { entries.indices.map { LogIndex(rawValue: first.rawValue &+ UInt64($0)) } }
}
