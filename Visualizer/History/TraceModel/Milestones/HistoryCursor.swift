// HistoryCursor.swift: a history one event at a time, with the state of the members and what each event means.
//
// An event alone often says too little. "n1 is a follower" is the end of a leadership only if n1 has led until then, and a
// vote is refused for a reason that only the voter's log shows. These conclusions are drawn here, once:
//
//     events --Chronicle--> milestones --> the event list and the replay, which show them one after the other
//
// READ NEXT  Milestone.swift

package import Identifiers
package import Trace

/// One event at its position in the order of time.
package struct AnnotatedEvent: Sendable {
    package let event: Int
    /// Its position in `CausalHistory.order`.
    package let position: Int
    package let record: TraceRecord
    /// Nil for messages and bookkeeping.
    package let milestone: Milestone?
    package let linkChange: CutLinks.Change?

    package var appendedCount: Int { EntriesAppended.payload(of: record.event)?.entries.count ?? 0 }
}

/// What the description of an event depends on, besides the event itself.
package enum EventContext: Sendable {
    /// The last event of a message: its receipt, or its sending if no receipt was recorded.
    case message(SentMessage)
    /// The sending of a message that is received later, or that was merged with an equal one.
    case departure(SentMessage)
    /// A server writes a message to its connection.
    case transmission
    /// A second receipt, or one whose sending is in no trace.
    case unmatchedReceive(TraceMessage, isDuplicate: Bool)
    case refusal(VoteRejection)
    /// A member that is new, has restarted or lags applies changes that do not describe the cluster any more.
    case outdatedConfiguration(ConfigurationChanged)
    /// Tools request the status of each member several times per second.
    case statusRequest
}

package struct HistoryCursor: Sendable {
    /// The members and their links after the last occurrence.
    package private(set) var replicas: [MemberID: Replica] = [:]
    package private(set) var links = CutLinks()
    let history: CausalHistory
    private var remaining: ArraySlice<CausalHistory.DisplayedEvent>
    /// For each member, the commit index with which its process has started.
    private var initialCommits: [MemberID: LogIndex] = [:]
    private var timeouts: [MemberID: Int] = [:]

    /// Leaves out what a paused process recorded, if it never continued.
    package init(_ history: CausalHistory, only kinds: EventKinds? = nil) {
        self.history = history
        remaining =
            history.displayOrder { event in
                kinds.map { history.isAny(of: $0, event) } != false && !history.isSuspended(event)
            }[...]
    }

    /// Leaves out how requests were handled, and the stray messages of an outline. What remains is enough to draw the members.
    package init(ofMembers history: CausalHistory) {
        self.init(history)
        let messages = EventKinds(RaftMessageSent.kind, RaftMessageTransmitted.kind, RaftMessageReceived.kind)
        let handling = EventKinds(
            RequestReceived.kind, RequestProposed.kind, RequestCompleted.kind, RangeEvaluated.kind,
            ComparisonEvaluated.kind,
            TxnDecided.kind, EntryApplied.kind, WriteIssued.kind, ApplyIssued.kind, ResponsesSent.kind)
        remaining =
            remaining.filter {
                history.isAny(of: messages, $0.event)
                    ? history.detailedRange.contains(history.moment(of: $0.event))
                    : !history.isAny(of: handling, $0.event)
            }[...]
    }

    package var remainingEvents: [Int] { remaining.map(\.event) }

    package mutating func next() -> AnnotatedEvent? {
        guard let shown = remaining.popFirst() else { return nil }
        let record = history.record(at: shown.event)
        let milestone = Milestone(record.event, earlierRole: replicas[record.member]?.role)
        replicas[record.member, default: Replica(record.member)].apply(record.event)
        if case .raftStarted(let started) = record.event { initialCommits[record.member] = started.commit }
        if case .timeoutDrawn(let drawn) = record.event { timeouts[record.member] = drawn.ticks }
        // The first timeout of the next process is usually not recorded.
        if replicas[record.member]?.activity == .down { timeouts[record.member] = nil }
        return AnnotatedEvent(
            event: shown.event, position: shown.position, record: record, milestone: milestone,
            linkChange: links.apply(record))
    }

    /// If a trace begins in the middle, a replica is a follower only because no event has reported its role yet.
    package func knowsRole(of member: MemberID) -> Bool {
        initialCommits[member] != nil || replicas[member]?.term ?? .zero > .zero
    }

    /// For an excerpt. A log contains what is committed, even if the events that appended it are missing.
    package mutating func skipMissingEntries(of member: MemberID) { replicas[member]?.skipMissingEntries() }

    // MARK: About the last occurrence

    package func context(of occurrence: AnnotatedEvent) -> EventContext? {
        let event = occurrence.event
        let member = occurrence.record.member
        switch occurrence.record.event {
        case .raftMessageSent:
            guard let message = history.message(sentAt: event) else { return nil }
            return message.receiveEvent == nil && message.delivery != .merged ? .message(message) : .departure(message)
        case .raftMessageReceived(let received):
            guard let message = history.partner(of: event).flatMap(history.message), !history.isDuplicateReceive(event)
            else {
                return .unmatchedReceive(received.message, isDuplicate: history.partner(of: event) != nil)
            }
            return .message(message)
        case .raftMessageTransmitted: return .transmission
        case .configurationChanged(let change):
            let isReplaced = replicas.values.contains { $0.newestChange > change.index }
            return isReplaced || change.index <= initialCommits[member] ?? .zero ? .outdatedConfiguration(change) : nil
        case .requestReceived, .requestCompleted:
            let request = history.payload(RequestReceived.self, at: history.request(endingAt: event) ?? event)
            return request?.method == .status ? .statusRequest : nil
        case let other: return VoteRejection(other, by: replicas[member]).map { .refusal($0) }
        }
    }

    /// The ticks of the member's election timer, if it has started again. No event reports that, because it would double the
    /// cost of a heartbeat. It follows from the events that Elections.swift emits at the same places.
    package func restartedTimer(at occurrence: AnnotatedEvent) -> Int? {
        let member = occurrence.record.member
        let restarts =
            switch occurrence.record.event {
            case .timeoutDrawn, .timeoutFired: true
            // A member that steps down draws its timeout before it reports its role.
            case .roleChanged(let changed): changed.role == .follower
            case .voteDecided(let vote): vote.granted && !vote.pre
            case .raftMessageReceived(let received):
                [.app, .heartbeat, .snap].contains(received.message.type)
                    && received.message.term >= replicas[member]?.term ?? .zero
            default: false
            }
        return restarts ? timeouts[member] : nil
    }
}

extension CausalHistory {
    /// Whether an event and one of another run have the same member, content and consequence for a message.
    package func isEquivalent(_ event: Int, _ theirs: Int, of other: CausalHistory) -> Bool {
        member(at: event) == other.member(at: theirs) && record(at: event).event == other.record(at: theirs).event
            && message(sentAt: event)?.delivery == other.message(sentAt: theirs)?.delivery
    }
}
