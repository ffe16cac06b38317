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
    /// Each member's current election timeout, in ticks.
    private var electionTimeouts: [MemberID: Int] = [:]

    /// Leaves out what a paused process recorded, if it never continued.
    package init(_ history: CausalHistory, only kinds: EventKinds? = nil) {
        self.history = history
        let events = history.displayOrder { event in
            if let kinds, !history.isAny(of: kinds, event) { return false }
            return !history.isSuspended(event)
        }
        remaining = events[...]
    }

    /// Leaves out how requests were handled, and the stray messages of an outline. What remains is enough to draw the members.
    package init(ofMembers history: CausalHistory) {
        self.init(history)
        let messages = EventKinds(RaftMessageSent.kind, RaftMessageTransmitted.kind, RaftMessageReceived.kind)
        let requestHandling = EventKinds(
            RequestReceived.kind, RequestProposed.kind, RequestCompleted.kind, RangeEvaluated.kind,
            ComparisonEvaluated.kind, TxnDecided.kind, EntryApplied.kind, WriteIssued.kind, ApplyIssued.kind,
            ResponsesSent.kind)
        remaining = remaining.filter { displayed in
            if history.isAny(of: messages, displayed.event) {
                return history.detailedRange.contains(history.moment(of: displayed.event))
            }
            return !history.isAny(of: requestHandling, displayed.event)
        }
    }

    package var remainingEvents: [Int] { remaining.map(\.event) }

    package mutating func next() -> AnnotatedEvent? {
        guard let displayed = remaining.popFirst() else { return nil }
        let record = history.record(at: displayed.event)
        let member = record.member

        // Classify the event before applying it, because its meaning depends on the member's previous role.
        let milestone = Milestone(record.event, earlierRole: replicas[member]?.role)
        replicas[member, default: Replica(member)].apply(record.event)
        if case .raftStarted(let started) = record.event { initialCommits[member] = started.commit }
        if case .timeoutDrawn(let drawn) = record.event { electionTimeouts[member] = drawn.ticks }

        // The first timeout after a restart usually isn't recorded. Forget the old one, so it isn't shown in its place.
        if replicas[member]?.activity == .down { electionTimeouts[member] = nil }

        let linkChange = links.apply(record)
        return AnnotatedEvent(
            event: displayed.event, position: displayed.position, record: record, milestone: milestone,
            linkChange: linkChange)
    }

    /// If a trace begins in the middle, a replica is a follower only because no event has reported its role yet.
    package func knowsRole(of member: MemberID) -> Bool {
        initialCommits[member] != nil || currentTerm(of: member) > .zero
    }

    /// For an excerpt. A log contains what is committed, even if the events that appended it are missing.
    package mutating func skipMissingEntries(of member: MemberID) { replicas[member]?.skipMissingEntries() }

    private func currentTerm(of member: MemberID) -> Term { replicas[member]?.term ?? .zero }
    // MARK: About the last occurrence

    // MARK: - Interpreting the current event

    /// The context of the event that `next` just returned, or nil if there's nothing to add.
    package func context(of current: AnnotatedEvent) -> EventContext? {
        let event = current.event
        let member = current.record.member
        switch current.record.event {
        case .raftMessageSent:
            guard let message = history.message(sentAt: event) else { return nil }
            let isLastEvent = message.receiveEvent == nil && message.delivery != .merged
            return isLastEvent ? .message(message) : .departure(message)
        case .raftMessageReceived(let received):
            let sendEvent = history.partner(of: event)
            guard let sendEvent, let message = history.message(sentAt: sendEvent), !history.isDuplicateReceive(event)
            else {
                return .unmatchedReceive(received.message, isDuplicate: sendEvent != nil)
            }
            return .message(message)
        case .raftMessageTransmitted: return .transmission
        case .configurationChanged(let change):
            let isSuperseded = replicas.values.contains { $0.newestChange > change.index }
            let predatesStart = change.index <= initialCommits[member, default: .zero]
            return isSuperseded || predatesStart ? .outdatedConfiguration(change) : nil
        case .requestReceived, .requestCompleted:
            let arrival = history.request(endingAt: event) ?? event
            let request = history.payload(RequestReceived.self, at: arrival)
            return request?.method == .status ? .statusRequest : nil
        default:
            guard let rejection = VoteRejection(current.record.event, by: replicas[member]) else { return nil }
            return .refusal(rejection)
        }
    }

    /// If the event restarted its member's election timer, returns the timeout in ticks, provided that it's known.
    package func restartedTimer(at current: AnnotatedEvent) -> Int? {
        // Timer restarts aren't traced, because that would double the cost of tracing a heartbeat. We deduce them from
        // the events that Elections.swift emits at the same points.
        let member = current.record.member
        let didRestart: Bool
        switch current.record.event {
        case .timeoutDrawn, .timeoutFired: didRestart = true
        case .roleChanged(let changed):
            // A member that steps down draws its timeout before it reports its new role.
            didRestart = changed.role == .follower
        case .voteDecided(let vote): didRestart = vote.granted && !vote.pre
        case .raftMessageReceived(let received):
            let isFromLeader = [.app, .heartbeat, .snap].contains(received.message.type)
            didRestart = isFromLeader && received.message.term >= currentTerm(of: member)
        default: didRestart = false
        }
        return didRestart ? electionTimeouts[member] : nil
    }
}

extension CausalHistory {
    /// Whether an event matches one in another history: the same member and content and, for a send event, the same
    /// delivery status.
    package func isEquivalent(_ event: Int, _ otherEvent: Int, of other: CausalHistory) -> Bool {
        member(at: event) == other.member(at: otherEvent)
            && record(at: event).event == other.record(at: otherEvent).event
            && message(sentAt: event)?.delivery == other.message(sentAt: otherEvent)?.delivery
    }
}
