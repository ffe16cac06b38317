// LogHistory.swift: the logs of all members at chosen moments, and what their entries contain.
//
// READ NEXT  RepairEpisode.swift

package import Identifiers
package import Trace

package struct LogHistory: Sendable {
    private struct Entry: Hashable {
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
        case expiry, members, compaction, other, notRecorded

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
    /// For each entry, an `entry-applied`, and the `request-received` of its write.
    private var applications: [Entry: Int] = [:]
    private var arrivals: [Entry: Int] = [:]
    /// The entries that a leader has proposed without a request.
    private var unrequested: Set<Entry> = []
    /// The terms of the entries that any member has applied.
    private(set) var applied: [LogIndex: Term] = [:]
    private(set) var leaders: [Term: MemberID] = [:]

    private static let kinds = EventKinds(
        RaftStarted.kind, RoleChanged.kind, EntriesAppended.kind, EntriesTruncated.kind, CommitAdvanced.kind,
        WriteDurable.kind, SnapshotRestored.kind, LogCompacted.kind, ConfigurationChanged.kind, FaultInjected.kind,
        MemberStopped.kind)

    package init(_ history: CausalHistory) {
        self.history = history
        events = HistoryCursor(history, only: Self.kinds).remainingEvents.filter {
            history.moment(of: $0) <= history.detailedRange.upperBound
        }
        // A follower that forwards a write knows only the ID of its entry.
        var forwarded: [UInt64: Int] = [:]
        for event in 0..<history.count {
            if let application = history.payload(EntryApplied.self, at: event) {
                let entry = Entry(index: application.index, term: application.term)
                // An excerpt can have one member's `entry-applied` without the writes before it.
                if !history.isExcerpt || applications[entry] == nil
                    || history.kinds[event - 1] == RevisionWritten.kind.number
                {
                    applications[entry] = event
                }
                applied[entry.index] = entry.term
                arrivals[entry] = arrivals[entry] ?? forwarded.removeValue(forKey: application.id)
            } else if let change = history.payload(RoleChanged.self, at: event), change.role == .leader {
                leaders[change.term] = history.member(at: event)
            } else if let proposal = history.payload(RequestProposed.self, at: event) {
                let arrival = history.event(proposal.request, inLane: history.lane(of: event))
                if proposal.request == .none {
                    unrequested.insert(Entry(index: proposal.index, term: proposal.term))
                } else if proposal.index != .zero {
                    arrivals[Entry(index: proposal.index, term: proposal.term)] = arrival
                } else if let entry = history.entry(forwardedAt: event) {
                    arrivals[Entry(index: entry.index, term: entry.term)] = arrival
                } else if proposal.id != 0 {
                    forwarded[proposal.id] = arrival
                }
            }
        }
    }

    /// The arrival of the request that has become an entry. Events about the log do not have its content, because Raft does
    /// not interpret commands.
    package func arrival(of index: LogIndex, _ term: Term) -> Int? { arrivals[Entry(index: index, term: term)] }

    /// Passes each moment, until `visit` returns false.
    func replay(_ visit: (ClusterLogs) -> Bool) {
        var replicas: [MemberID: Replica] = [:]
        for (position, event) in events.enumerated() {
            let record = history.record(at: event)
            replicas[record.member, default: Replica(record.member)].apply(record.event)
            if !visit(ClusterLogs(position: position, event: event, time: history.moment(of: event), state: replicas)) {
                return
            }
        }
    }

    /// The first moment from a position on at which a condition holds.
    func first(from start: Int, where holds: ([MemberID: Replica]) -> Bool = { _ in true }) -> ClusterLogs? {
        var found: ClusterLogs?
        replay { moment in
            if moment.position >= start, holds(moment.state) { found = moment }
            return found == nil
        }
        return found
    }

    package func moment(at time: Int64) -> ClusterLogs? {
        events.lastIndex { history.moment(of: $0) <= time }.flatMap { first(from: $0) }
    }

    package func content(at index: LogIndex, in log: Replica) -> Content {
        let term = log.term(at: index) ?? applied[index] ?? .zero
        let position = index.rawValue &- log.first.rawValue
        let stored = position < UInt64(log.entries.count) ? log.entries[Int(position)] : nil
        if let stored, stored.kind != .normal { return .members }
        if stored?.sizeBytes == 0, log.first(of: term) == index, let leader = leaders[term] {
            return .election(of: leader)
        }
        let application = applications[Entry(index: index, term: term)]
        let arrival = arrival(of: index, term)
        let request = arrival.flatMap(history.request(at:))
        guard let method = history.payload(EntryApplied.self, at: application)?.method ?? request?.method else {
            return .notRecorded
        }
        if let application, unrequested.contains(Entry(index: index, term: term)),
            history.events(before: application, limit: 1).contains(where: {
                history.payload(LeaseRevoked.self, at: $0) != nil
            })
        {
            return .expiry
        }
        if method == .lease { return .lease(arrival.flatMap(history.promptRequest)) }
        if method == .compact { return .compaction }
        guard [.put, .deleteRange, .txn].contains(method) else { return .other }
        let changes = application.map(history.changes) ?? []
        if changes.isEmpty, let request, let arrival { return .request(request, arrival: arrival) }
        return .changes(changes, isTransaction: method == .txn)
    }

    /// How one entry reached all logs.
    package struct EntryReplication {
        package let index: LogIndex
        /// The member that had it first, when it appended it.
        package let leader: Replica
        package let appended: ClusterLogs
        /// The first arrival of the entry at a follower that stored it.
        let firstReceipt: Int?
        package let committed: ClusterLogs?
        /// The logs once the entry and the news of its commit had spread as far as they ever did.
        package let settled: ClusterLogs
        /// The logs of the voters that have it at the end.
        package let holders: [Replica]

        /// The members that had it on disk at the commit. Of a member without a trace, only the log is known.
        package var copies: [MemberID] {
            let logs = committed?.state.values.filter { $0.term(at: index) == leader.term(at: index) } ?? []
            return logs.filter { $0.durable >= index || !$0.isLogStartKnown && $0.durable == .zero }.map(\.member)
        }
    }

    /// The last write that the filter does not hide, or else the last write, or else the last entry.
    package func lastReplication(_ filter: Filter) -> EntryReplication? {
        guard let final = first(from: events.count - 1),
            let longest = final.state.values.max(by: {
                ($0.commit, $0.last, $0.member) < ($1.commit, $1.last, $1.member)
            }),
            !longest.entries.isEmpty
        else { return nil }
        // The traces of an excerpt end at different times, so some of them lack the newest entries.
        let commits = final.state.values.filter { $0.activity == .running && $0.commit > .zero }.map(\.commit)
        let limit = history.mayContinue ? commits.min() ?? longest.last : longest.last
        let writes = longest.indexes.suffix(1000).reversed().lazy.filter {
            $0 <= limit && content(at: $0, in: longest).isWrite
        }
        let index = writes.first { !content(at: $0, in: longest).isHidden(by: filter) } ?? writes.first ?? longest.last
        let has = { (log: Replica) in log.term(at: index) == longest.term(at: index) }
        guard let appended = first(from: 0, where: { $0.values.contains(where: has) }),
            let leader = appended.state.values.first(where: has)
        else { return nil }
        let write = history.path(ofEntry: index, leader.term, appendedAt: appended.event, for: RequestReceived())
        let progress = { (state: [MemberID: Replica]) in
            state.mapValues { [$0.last >= index, $0.durable >= index, $0.commit >= index] }
        }
        let settled = first(from: appended.position) { progress($0) == progress(final.state) }
        let receipts = write.followers.filter { $0.issued != nil }.compactMap(\.received)
        return EntryReplication(
            index: index, leader: leader,
            appended: appended, firstReceipt: receipts.min(by: history.isDisplayed),
            committed: first(from: appended.position) { $0.values.contains { has($0) && $0.commit >= index } },
            settled: settled ?? final, holders: history.voters(of: leader).compactMap { final.state[$0] }.filter(has))
    }
}

extension Replica {
    var indexes: [LogIndex] { entries.indices.map { LogIndex(rawValue: first.rawValue &+ UInt64($0)) } }
}
