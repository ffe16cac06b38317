// ClientRequest.swift: a request as its client saw it, and the members that took part.
//
// Reads and writes both start when a request arrives and end when the client stops waiting. Only the members record
// traces, so `ClientRequest` has to reconstruct the client's side: it got a reply, gave up, or was still waiting when
// the trace ended. A killed member loses its last events, so there we don't know whether it replied. If the request was
// entered at a playground prompt, we also have the prompt's record to go by.
//
// `Participants` identifies the member that the client contacted, the leader and the voters. In both types, an event
// (`Int`) is an index into the history.
//
// READ NEXT  PromptRequest.swift

package import Identifiers
package import Trace

/// The reply that a client received.
package enum ClientReply: Hashable, Sendable {
    case success
    /// An error, with its message if we know it.
    case failure(String?)
    /// No reply is known to have reached the client.
    case missing

    package var isFailure: Bool { self != .success && self != .missing }
}

/// A request that a member received, from the client's point of view.
package struct ClientRequest {
    /// The event in which the member received the request.
    package let arrival: Int
    /// The arrival's sequence number, which filters use to identify the request.
    package let number: UInt64
    package let reply: ClientReply
    /// The steps at which the client started and stopped waiting.
    package let start: EpisodeStep
    package let end: EpisodeStep

    /// `response` is the event that completes or rejects the request, if any. An earlier cancellation takes precedence.
    init(_ arrival: Int, response: Int?, in history: CausalHistory) {
        self.init(arrival, endingWith: history.cancellation(of: arrival, before: response) ?? response, in: history)
    }

    /// `endEvent` is the event that completes, rejects or cancels the request, if any.
    init(_ arrival: Int, endingWith endEvent: Int?, in history: CausalHistory) {
        self.arrival = arrival
        number = history.sequences[arrival]

        // A paused member's events are normally shown when it resumes, but the client is waiting during the pause too.
        var start = history.step(.request, at: arrival)
        start.instant = Instant(moment: history.recordedMoment(of: arrival), depth: start.instant.depth)
        self.start = start

        // A member can respond after its client has left, and a killed one loses its last events. So if the prompt
        // and the trace disagree about the outcome, we believe the prompt.
        let tracedReply = history.deliveredReply(at: endEvent)
        if let prompt = history.promptRequest(at: arrival), prompt.reply != .missing {
            let responseTime = endEvent.flatMap(history.time)?.wall ?? .max
            let clientLeftFirst = responseTime > prompt.time.upperBound
            if clientLeftFirst || prompt.reply.isFailure != tracedReply.isFailure {
                let arrivalTime = history.time(of: arrival)?.wall ?? prompt.time.lowerBound
                let latency = prompt.time.upperBound &- arrivalTime
                reply = prompt.reply
                end = prompt.lastStep(at: start.member, moment: start.moment + max(0, latency))
                return
            }
        }

        // Otherwise the wait ends with the cancellation, the reply or the end of the member's trace.
        reply = tracedReply
        if let endEvent, history.payload(RequestCancelled.self, at: endEvent) != nil {
            let instant = Instant(moment: history.recordedMoment(of: endEvent), depth: history.lamport(of: endEvent))
            end = EpisodeStep(kind: .gaveUp(nil), member: start.member, instant: instant, event: endEvent)
        } else if let endEvent, tracedReply != .missing {
            end = history.step(.reply(tracedReply), at: endEvent)
        } else {
            let finalEvent = history.finalEvent(inBootOf: arrival)
            let instant = Instant(moment: history.moment(of: finalEvent), depth: .max)
            let mayLackReply =
                history.mayHaveLostEnd(ofBootOf: arrival) || history.firstEventAfterGap(following: arrival) != nil
            let kind: EpisodeStep.Kind = mayLackReply ? .unknownReply : .noReply
            end = EpisodeStep(kind: kind, member: start.member, instant: instant, event: finalEvent)
        }
    }

    /// Whether the request looks unanswered, but its reply could be among the events that the trace lacks.
    package var isReplyUnknown: Bool { if case .unknownReply = end.kind { true } else { false } }

    /// If the member was stalled just before the arrival, the length of the stall in nanoseconds. A stalled process
    /// can't record anything, so the request may have spent that time waiting in its socket.
    package func stallBeforeArrival(in clusterStates: [Interval<ClusterState>]) -> Int64? {
        let stalls = clusterStates.joined { $0.members[start.member]?.impairment == .stalled ? true : nil }
        return stalls.first { $0.contains(start.moment - CausalHistory.onsetTolerance) }?.length
    }
}

/// The members involved in a request.
package struct Participants {
    /// The member that received the request from the client.
    package let contacted: MemberID
    /// The leader that handled the request. Falls back on the leader that `contacted` knew of, then on `contacted`.
    package let leader: MemberID
    /// Whether `contacted` knew of no leader when the request arrived.
    package let lacksLeader: Bool
    package let voters: [MemberID]
    /// False if the part of the traces that we read lacks the configuration. `voters` may then include learners.
    private let knowsVoters: Bool

    package var majority: Int { voters.count / 2 + 1 }
    /// Empty if `voters` is only our best guess.
    var knownVoters: [MemberID] { knowsVoters ? voters : [] }

    /// `leaderEvent` is the leader's latest event for the request. We take the voters from its configuration then.
    init(at arrival: Int, handling leaderEvent: Int?, in history: CausalHistory) {
        contacted = history.member(at: arrival)
        let contactedState = history.roles(after: arrival)[contacted]
        if let leaderEvent {
            leader = history.member(at: leaderEvent)
        } else if let contactedState, contactedState.leader != .none {
            leader = contactedState.leader
        } else {
            leader = contacted
        }
        if let contactedState, contactedState.term > .zero {
            lacksLeader = contactedState.role != .leader && contactedState.leader == .none
        } else {
            lacksLeader = false
        }

        // Without the configuration, our best guess is the leader plus everyone it was sending heartbeats to.
        let leaderState = history.roles(after: leaderEvent ?? arrival)[leader]
        knowsVoters = leaderState?.configuration.voters.isEmpty == false
        let peers = knowsVoters ? [] : history.heartbeatRecipients(of: leader, before: arrival)
        voters = peers.isEmpty ? history.voters(of: leaderState) : (peers + [leader]).sorted()
    }

    /// Counts `members` toward a quorum. If `voters` may include learners, falling short doesn't prove that there was
    /// no majority, so in that case the total is left unknown.
    func count(_ members: [MemberID]) -> EpisodeStep.QuorumCount {
        let isConclusive = knowsVoters || members.count >= majority
        return EpisodeStep.QuorumCount(members: members, voters: isConclusive ? voters.count : nil)
    }
}

extension CausalHistory {
    /// The request that arrives in an event. Nil for any other kind of event.
    package func request(at arrival: Int) -> RequestReceived? { payload(RequestReceived.self, at: arrival) }

    /// The arrival of the request that `end` completes or rejects. Nil for any other kind of event.
    package func request(endingAt end: Int) -> Int? {
        let number = payload(RequestCompleted.self, at: end)?.request ?? payload(RequestRejected.self, at: end)?.request
        guard let number else { return nil }
        return event(number, inBoot: boot(of: end))
    }

    /// What the client received, according to the event that ended its request. It gets nothing if it canceled the
    /// request, or if the member was paused and never resumed.
    fileprivate func deliveredReply(at end: Int?) -> ClientReply {
        guard let end, payload(RequestCancelled.self, at: end) == nil, !isSuspended(end) else { return .missing }
        if let rejection = payload(RequestRejected.self, at: end) { return .failure(rejection.why) }
        return payload(RequestCompleted.self, at: end)?.code == 0 ? .success : .failure(nil)
    }

    /// The event that canceled a request, provided that it came before the response.
    fileprivate func cancellation(of arrival: Int, before response: Int?) -> Int? {
        let limit = if let response { response - arrival } else { Int.max }
        return events(after: arrival, limit: limit).first {
            payload(RequestCancelled.self, at: $0)?.request.rawValue == sequences[arrival]
        }
    }

    /// The recipients of the leader's last heartbeat round before `event`. Empty if the traces lack a complete round.
    fileprivate func heartbeatRecipients(of leader: MemberID, before event: Int) -> [MemberID] {
        let leaderEvents = boots.filter { $0.member == leader && !$0.isInferred }.flatMap(\.events)
        var recipients: [MemberID] = []
        for earlier in leaderEvents.reversed() where moment(of: earlier) <= moment(of: event) {
            guard let message = content(earlier), message.type == .heartbeat, message.from == leader else { continue }

            // Once a recipient repeats, we've seen them all.
            if recipients.contains(message.to) { return recipients }
            recipients.append(message.to)
        }
        return []
    }
}
