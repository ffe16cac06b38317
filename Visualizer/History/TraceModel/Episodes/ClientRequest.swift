// ClientRequest.swift: a request as its client saw it, and the members that took part.
//
// READ NEXT  TypedRequest.swift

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
    /// Whether the trace has this reply. Otherwise the client gave up first, or the trace ends too early.
    package let isReplyRecorded: Bool
    /// How long the client waited.
    package let nanoseconds: Int64?
    /// The moment of its error, if it got one.
    let failure: Int64?

    init(_ arrival: Int, end: Int?, in history: CausalHistory) {
        var recorded = ClientReply.missing
        if let rejection = history.payload(RequestRejected.self, at: end) { recorded = .failure(rejection.why) }
        if let completion = history.payload(RequestCompleted.self, at: end) {
            recorded = completion.code == 0 ? .success : .failure(nil)
        }
        self.arrival = arrival
        number = history.sequences[arrival]
        let sent = end.flatMap(history.time)?.wall ?? .max
        if let typed = history.typedRequest(at: arrival), typed.reply != .missing,
            sent > typed.time.upperBound || typed.reply.isFailure != recorded.isFailure
        {
            reply = typed.reply
            isReplyRecorded = false
            nanoseconds = typed.time.upperBound &- typed.time.lowerBound
            failure = typed.reply.isFailure ? typed.time.upperBound : nil
        } else {
            reply = recorded
            isReplyRecorded = end != nil
            nanoseconds = history.elapsed(from: arrival, to: end)
            failure = recorded.isFailure ? end.map(history.moment) : nil
        }
    }
}

/// The members at one moment of a request, according to their intervals (MemberIntervals.swift).
package struct Participants {
    /// The member that received it.
    package let asked: MemberID
    /// The member that handled it as the leader, or else the leader that `asked` knew, or else `asked` itself.
    package let leader: MemberID
    package let replicas: [MemberID: Replica]
    package let voters: [MemberID]
    /// An excerpt can lack the configuration. `voters` may then include learners.
    package let knowsVoters: Bool
    package let learners: [MemberID]
    /// What kept members from working with `leader`.
    package let obstacles: [MemberID: Obstacle]

    private let moment: Int64
    /// The members that the network separates from a majority.
    private let isolated: [MemberID]

    /// What is wrong with a member. Of the two ends of a cut link, an isolated member counts as cut off, or else the follower.
    package func trouble(of member: MemberID) -> Obstacle? {
        if let own = obstacles[member], !own.isOfLink { return own }
        if isolated.contains(member) { return .partitioned }
        guard lacksLeader else {
            return obstacles[member] != nil && !isolated.contains(leader) ? .noLink(to: leader) : nil
        }
        // The asked member can have lost only its link to the leader. `obstacles` then has that link at the leader's end.
        guard member == asked, let head = replicas.values.leader?.member else { return nil }
        return obstacles[head]?.isOfLink == true && !isolated.contains(head) ? .noLink(to: head) : nil
    }

    /// Whether the traces show that no member leads.
    package var isLeaderless: Bool {
        obstacles[asked] != .paused && replicas.values.leader == nil
            && voters.allSatisfy { replicas[$0]?.term ?? .zero > .zero || obstacles[$0] == .down }
    }

    /// The member's replica, if it considers itself the leader.
    package func leading(_ member: MemberID) -> Replica? {
        replicas[member].flatMap { $0.role == .leader && $0.activity != .down ? $0 : nil }
    }

    /// Whether some member knows the leader of a later term.
    package func isReplaced(_ leader: Replica) -> Bool {
        replicas.values.contains { $0.term > leader.term && $0.leader != .none }
    }

    package var lacksLeader: Bool {
        leader == asked && obstacles[asked] != .paused
            && replicas[asked].map { $0.role != .leader && $0.term > .zero && $0.leader == .none } == true
    }
    package var majority: Int { voters.count / 2 + 1 }

    /// The same members at a later event of the request.
    package func later(at event: Int, in history: CausalHistory) -> Participants {
        Participants(asked, leader: leader, at: event, history.moment(of: event), history)
    }

    /// The same members at each change between this moment and an event.
    package func changes(until event: Int, in history: CausalHistory) -> [Participants] {
        let between = history.roles.filter {
            history.moment(of: $0.event) >= moment && history.moment(of: $0.event) <= history.moment(of: event)
        }
        return between.suffix(200).map { later(at: $0.event, in: history) }
    }

    init(at arrival: Int, leader handling: MemberID?, in history: CausalHistory) {
        self.init(
            history.member(at: arrival), leader: handling, at: arrival, history.recordedMoment(of: arrival), history)
    }

    private init(_ asked: MemberID, leader handling: MemberID?, at event: Int, _ now: Int64, _ history: CausalHistory) {
        (self.asked, moment) = (asked, now)
        // A paused member notices a request only when it resumes, and much may have changed by then.
        replicas = now < history.moment(of: event) ? history.roles(at: now) : history.roles(after: event)
        let known = replicas[asked]?.leader ?? .none
        leader = handling ?? (known == .none ? asked : known)
        knowsVoters = replicas[leader]?.configuration.voters.isEmpty == false
        let peers = knowsVoters ? [] : history.peers(of: leader, before: event)
        voters = peers.isEmpty ? history.voters(of: replicas[leader]) : (peers + [leader]).sorted()
        learners = replicas[leader]?.configuration.learners ?? []
        let faults = history.faults(lastingAt: now)
        obstacles = history.obstacles(towards: leader, among: faults)
        isolated = voters.filter { [voters] member in
            2 * voters.count { Fault.isCut($0, from: member, by: faults) } > voters.count
        }
    }
}

extension CausalHistory {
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
