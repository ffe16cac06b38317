// ClientRequest.swift: a request as its client saw it, and the members that took part.
//
// READ NEXT  PromptRequest.swift

package import Identifiers
package import Trace

/// The reply that a client received.
package enum ClientReply: Hashable, Sendable {
    case success
    /// With the message of the error, if it is known.
    case failure(String?)
    case missing

    package var isFailure: Bool { self != .success && self != .missing }
}

/// A request that a member received.
package struct ClientRequest {
    package let arrival: Int
    /// How a filter names it.
    package let number: UInt64
    package let reply: ClientReply
    /// The arrival, and the end of the client's wait.
    package let start: EpisodeStep
    package let end: EpisodeStep

    /// `response` is the event that completes or rejects the request.
    init(_ arrival: Int, response: Int?, in history: CausalHistory) {
        self.init(arrival, endingWith: history.cancellation(of: arrival, before: response) ?? response, in: history)
    }

    /// `response` may also be the request's cancellation.
    init(_ arrival: Int, endingWith response: Int?, in history: CausalHistory) {
        self.arrival = arrival
        number = history.sequences[arrival]

        // A paused member gets to the request only when it resumes, but the client's wait begins now.
        var start = history.step(.request, at: arrival)
        start.instant = Instant(moment: history.recordedMoment(of: arrival), depth: start.instant.depth)
        self.start = start

        // A member can respond after its client has left, and a killed one loses its last events. So if a prompt saw
        // another outcome than the trace has, we believe the prompt.
        let cancellation = history.payload(RequestCancelled.self, at: response) == nil ? nil : response
        let isDelivered = cancellation == nil && response.map(history.isSuspended) != true
        let recorded = isDelivered ? history.reply(at: response) : .missing
        let sent = response.flatMap(history.time)?.wall ?? .max
        if let typed = history.promptRequest(at: arrival), typed.reply != .missing,
            sent > typed.time.upperBound || typed.reply.isFailure != recorded.isFailure
        {
            let wait = typed.time.upperBound &- (history.time(of: arrival)?.wall ?? typed.time.lowerBound)
            reply = typed.reply
            end = typed.lastStep(at: start.member, moment: start.moment + max(0, wait))
            return
        }
        reply = recorded
        if let cancellation {
            let instant = Instant(
                moment: history.recordedMoment(of: cancellation), depth: history.lamport(of: cancellation))
            end = EpisodeStep(kind: .gaveUp(nil), member: start.member, instant: instant, event: cancellation)
        } else if let response, recorded != .missing {
            end = history.step(.reply(recorded), at: response)
        } else {
            let last = history.lanes[history.lane(of: arrival)].events.upperBound - 1
            let instant = Instant(moment: history.moment(of: last), depth: .max)
            end = EpisodeStep(kind: .noReply, member: start.member, instant: instant, event: last)
        }
    }

    /// Whether a reply could be among events that were lost.
    package func mayLackReply(in history: CausalHistory) -> Bool {
        guard case .noReply = end.kind, let last = end.event else { return false }
        return history.eventsAfterGaps.contains { arrival < $0 && $0 <= last }
    }

    /// The length of a stall that ended just before the arrival. A stalled process can't record anything, so the request
    /// may have spent that time waiting in its socket.
    package func stallBeforeArrival(in phases: [Interval<Phase>]) -> Int64? {
        let stalls = phases.joined { $0.members[start.member]?.impairment == .stalled ? true : nil }
        return stalls.first { $0.contains(start.moment - CausalHistory.onsetTolerance) }?.length
    }
}

/// The members that a request involves.
package struct Participants {
    /// The member that received it.
    package let contacted: MemberID
    /// The member that handled it as the leader, or else the leader that `contacted` knew, or else `contacted` itself.
    package let leader: MemberID
    /// Whether `contacted` knew of no leader when the request arrived.
    package let lacksLeader: Bool
    package let voters: [MemberID]
    /// An excerpt can lack the configuration. `voters` may then include learners.
    private let knowsVoters: Bool

    package var majority: Int { voters.count / 2 + 1 }

    /// `handling` is the leader's latest event for the request. Its configuration at that point is the one that counts.
    init(at arrival: Int, handling: Int?, in history: CausalHistory) {
        contacted = history.member(at: arrival)
        let own = history.roles(after: arrival)[contacted]
        let known = own?.leader ?? .none
        leader = handling.map(history.member) ?? (known == .none ? contacted : known)
        lacksLeader = own.map { $0.role != .leader && $0.term > .zero && $0.leader == .none } ?? false

        let replica = history.roles(after: handling ?? arrival)[leader]
        knowsVoters = replica?.configuration.voters.isEmpty == false
        let peers = knowsVoters ? [] : history.peers(of: leader, before: arrival)
        voters = peers.isEmpty ? history.voters(of: replica) : (peers + [leader]).sorted()
    }

    /// If learners may be among `voters`, too few members doesn't prove that there was no majority.
    func count(_ members: [MemberID]) -> EpisodeStep.QuorumCount {
        EpisodeStep.QuorumCount(members: members, voters: knowsVoters || members.count >= majority ? voters.count : nil)
    }
}

extension CausalHistory {
    fileprivate func reply(at response: Int?) -> ClientReply {
        guard let response else { return .missing }
        if let rejection = payload(RequestRejected.self, at: response) { return .failure(rejection.why) }
        return payload(RequestCompleted.self, at: response)?.code == 0 ? .success : .failure(nil)
    }

    fileprivate func cancellation(of arrival: Int, before response: Int?) -> Int? {
        events(after: arrival, limit: response.map { $0 - arrival } ?? .max).first {
            payload(RequestCancelled.self, at: $0)?.request.rawValue == sequences[arrival]
        }
    }

    /// The receivers of a leader's last round of heartbeats before an event. Empty if the traces lack a whole round.
    fileprivate func peers(of leader: MemberID, before event: Int) -> [MemberID] {
        var peers: [MemberID] = []
        for earlier in lanes.filter({ $0.member == leader && !$0.isInferred }).flatMap(\.events).reversed()
        where moment(of: earlier) <= moment(of: event) {
            guard let sent = content(earlier), sent.type == .heartbeat, sent.from == leader else { continue }
            if peers.contains(sent.to) { return peers }
            peers.append(sent.to)
        }
        return []
    }

    package func request(at arrival: Int) -> RequestReceived? { payload(RequestReceived.self, at: arrival) }

    /// The arrival of the request that an event completes or rejects. Nil for all other events.
    package func request(endingAt end: Int) -> Int? {
        let number = payload(RequestCompleted.self, at: end)?.request ?? payload(RequestRejected.self, at: end)?.request
        return number.flatMap { event($0, inLane: lane(of: end)) }
    }
}
