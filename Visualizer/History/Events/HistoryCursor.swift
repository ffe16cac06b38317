// HistoryCursor.swift: walks through a history one event at a time, tracking each member's state.
//
// An event often can't be interpreted by itself. "n1 is a follower" means that n1 stepped down only if it was the
// leader until then, and it takes the voter's log to explain a rejected vote. The cursor replays the events in time
// order and annotates each one with such conclusions, so the views don't have to work them out:
//
//     CausalHistory --> HistoryCursor --> AnnotatedEvent, EventContext --> event list, replay page
//
// READ NEXT  EventMeaning.swift

package import Identifiers
package import Trace

/// A decoded event, with what the cursor concluded about it.
package struct AnnotatedEvent: Sendable {
    /// The event's index in the history.
    package let event: Int
    /// Its position in `CausalHistory.order`.
    package let position: Int
    package let record: TraceRecord
    /// Nil for messages and bookkeeping.
    package let meaning: EventMeaning?
    /// The network links that the event cut or healed, if any.
    package let linkChange: CutLinks.Change?

    /// How many Raft log entries the event appended.
    package var appendedCount: Int { EntriesAppended.payload(of: record.event)?.entries.count ?? 0 }
}

/// Facts from elsewhere in the history that are needed to describe an event.
package enum EventContext: Sendable {
    /// A message's last event: its receive event, or its send event if no receive was recorded.
    case message(SentMessage)
    /// The send event of a message that's received later, or that was merged with an identical one.
    case departure(SentMessage)
    /// A server writes a message to its connection.
    case transmission
    /// A message arrives for a second time, or no trace has its send event.
    case unmatchedReceive(TraceMessage, isDuplicate: Bool)
    /// A member rejects or ignores a vote request.
    case voteRejection(VoteRejection)
    /// A new, restarted or lagging member applies an old membership change while catching up.
    case outdatedConfiguration(ConfigurationChanged)
    /// A status request or its reply. Tools poll each member's status several times per second.
    case statusRequest
}

/// An iterator over a history that also knows the cluster's state after the event it last returned.
package struct HistoryCursor: Sendable {
    package private(set) var replicas: [MemberID: Replica] = [:]
    package private(set) var links = CutLinks()
    let history: CausalHistory
    private var remaining: ArraySlice<CausalHistory.DisplayedEvent>
    /// Each member's commit index when its process started.
    private var initialCommits: [MemberID: LogIndex] = [:]

    /// Visits the events of the given kinds, or of all kinds if nil. Skips what a process recorded during a pause that
    /// never ended, since no other member could have noticed it.
    package init(_ history: CausalHistory, only kinds: EventKinds? = nil) {
        self.history = history
        let events = history.displayOrder(of: kinds).filter { !history.isSuspended($0.event) }
        remaining = events[...]
    }

    /// Visits only what's needed to draw the members. Skips request handling, and messages from the parts of a long
    /// trace that weren't read in full.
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

    /// Applies the next event to the cluster's state and returns it. Returns nil at the end of the history.
    package mutating func next() -> AnnotatedEvent? {
        guard let displayed = remaining.popFirst() else { return nil }
        let record = history.record(at: displayed.event)
        let member = record.member

        // Classify the event before applying it, because its meaning depends on the member's previous role.
        let meaning = EventMeaning(record.event, earlierRole: replicas[member]?.role)
        replicas[member, default: Replica(member)].apply(record.event)
        if case .raftStarted(let started) = record.event { initialCommits[member] = started.commit }

        let linkChange = links.apply(record)
        return AnnotatedEvent(
            event: displayed.event, position: displayed.position, record: record, meaning: meaning,
            linkChange: linkChange)
    }

    /// Whether any event so far has revealed the member's role. Until then, its replica defaults to being a follower.
    package func knowsRole(of member: MemberID) -> Bool {
        initialCommits[member] != nil || currentTerm(of: member) > .zero
    }

    /// Moves the end of the member's log up to its commit index. A partly read trace may lack the append events, but a
    /// member can only have committed entries that reached its log.
    package mutating func skipMissingEntries(of member: MemberID) { replicas[member]?.skipMissingEntries() }

    private func currentTerm(of member: MemberID) -> Term { replicas[member]?.term ?? .zero }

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
        case .voteDecided, .voteIgnored:
            let request = history.messageBeingHandled(at: event)
            return VoteRejection(current.record.event, by: replicas[member], of: request).map(
                EventContext.voteRejection)
        default: return nil
        }
    }
}

extension CausalHistory {
    /// Whether an event matches one in another history: the same member and content and, for a send event, the same
    /// delivery status.
    package func isEquivalent(_ event: Int, _ otherEvent: Int, of other: CausalHistory) -> Bool {
        member(at: event) == other.member(at: otherEvent)
            && comparableEvent(at: event) == other.comparableEvent(at: otherEvent)
            && message(sentAt: event)?.delivery == other.message(sentAt: otherEvent)?.delivery
    }

    /// A run without a safety rule says so in its first event, but it only diverges once the rule matters.
    private func comparableEvent(at event: Int) -> Event {
        guard var started = payload(MemberStarted.self, at: event) else { return record(at: event).event }
        started.modified = false
        return .memberStarted(started)
    }
}
