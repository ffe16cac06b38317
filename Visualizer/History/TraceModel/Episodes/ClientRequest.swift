// ClientRequest.swift: a request as its client saw it, and the members that took part.
//
// The traces show only the members' side. They lack a request that reached no member, the value of a put that was never
// applied, and the fact that a client gave up. A prompt knows these things, and adds them as a `TypedRequest`.
//
// READ NEXT  WriteEpisode.swift

import Bytes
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

/// A request that a user typed at a prompt. Its members run on the same machine, so their clocks agree with its times.
package struct TypedRequest: Hashable, Sendable {
    /// Such as `put`, `color`, `blue`.
    package let words: [String]
    package let method: TraceMethod
    /// The value of `--endpoints`, which can be the name of a member.
    package let endpoints: String?
    /// From typing to the reply, in nanoseconds of the wall clock.
    package let time: ClosedRange<Int64>
    package let reply: ClientReply

    private static let methods: [String: TraceMethod] = [
        "put": .put, "del": .deleteRange, "get": .range, "txn": .txn, "compact": .compact, "compaction": .compact,
        "lease grant": .lease, "lease revoke": .lease,
    ]

    /// Nil if the words neither read nor change keys or leases. The flags that choose a member or a timeout are left out.
    package init?(_ line: [String], from start: Int64, to end: Int64, reply: ClientReply) {
        let flags = ["--endpoints", "--command-timeout", "--dial-timeout", "--user", "--password"]
        let kept = zip([""] + line, line).filter { previous, word in
            !flags.contains { $0 == previous || word.hasPrefix($0) }
        }
        words = Array(kept.map { $0.1 }.drop { $0 == "etcdctl" || $0.hasPrefix("-") })
        let command = words.prefix(words.first == "lease" ? 2 : 1).joined(separator: " ")
        guard let method = Self.methods[command] else { return nil }
        let parts = line.flatMap { $0.split(separator: "=") }.map { String($0) }
        endpoints = parts.drop { $0 != "--endpoints" }.dropFirst().first
        self.method = method
        self.reply = reply
        time = start...max(start, end)
    }

    /// A busy member can read a request after its client has given up.
    var latestArrival: Int64 { time.upperBound &+ (reply.isFailure ? 2_000_000_000 : 0) }

    func matches(_ request: RequestReceived, at wall: Int64) -> Bool {
        guard request.method == method, wall >= time.lowerBound, wall <= latestArrival else { return false }
        let key = request.key.slice.lossyText
        return method == .txn || key == "\0" || words.dropFirst().contains { $0.hasPrefix(key) }
    }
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

/// The members at the arrival of a request.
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

    /// The members that the network separates from a majority.
    private let isolated: [MemberID]

    /// What is wrong with a member. Of the two ends of a cut link, an isolated member counts as cut off, or else the follower.
    package func trouble(of member: MemberID) -> Obstacle? {
        if let own = obstacles[member], !own.isOfLink { return own }
        if isolated.contains(member) { return .cutOff }
        guard lacksLeader else {
            return obstacles[member] != nil && !isolated.contains(leader) ? .noLink(to: leader) : nil
        }
        // The asked member can have lost only its link to the leader. `obstacles` then has that link at the leader's end.
        guard member == asked, let head = replicas.values.leader?.member else { return nil }
        return obstacles[head]?.isOfLink == true && !isolated.contains(head) ? .noLink(to: head) : nil
    }

    /// Whether the traces show that no member leads.
    package var isLeaderless: Bool {
        obstacles[asked] != .frozen && replicas.values.leader == nil
            && voters.allSatisfy { replicas[$0]?.term ?? .zero > .zero || obstacles[$0] == .down }
    }

    /// Whether some member knows the leader of a later term.
    package func isReplaced(_ leader: Replica) -> Bool {
        replicas.values.contains { $0.term > leader.term && $0.leader != .none }
    }

    package var lacksLeader: Bool {
        leader == asked && obstacles[asked] != .frozen
            && replicas[asked].map { $0.role != .leader && $0.term > .zero && $0.leader == .none } == true
    }
    package var majority: Int { voters.count / 2 + 1 }

    init(at arrival: Int, leader handling: MemberID?, in history: CausalHistory) {
        asked = history.member(at: arrival)
        // Much may change between the arrival at a frozen member and the end of its pause.
        let pause = history.ownFaults(after: arrival).first(where: history.isPause)
        let now = history.realMoment(of: arrival, in: pause)
        let cut = pause != nil && handling == nil ? history.cut(upTo: now) : history.cut(through: arrival)
        replicas = history.state(at: cut).replicas
        let known = replicas[asked]?.leader ?? .none
        leader = handling ?? (known == .none ? asked : known)
        knowsVoters = replicas[leader]?.configuration.voters.isEmpty == false
        let peers = knowsVoters ? [] : history.peers(of: leader, before: arrival)
        voters = peers.isEmpty ? history.voters(of: replicas[leader]) : (peers + [leader]).sorted()
        learners = replicas[leader]?.configuration.learners ?? []
        let faults = history.faults.filter {
            history.isActive($0, at: now) || $0 == pause
        }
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

    /// What the user typed to cause a `request-received`.
    package func typedRequest(at arrival: Int) -> TypedRequest? {
        guard let request = payload(RequestReceived.self, at: arrival), let time = time(of: arrival) else { return nil }
        return typedRequests.last { $0.matches(request, at: time.wall) }
    }

    /// The faults that lasted when the user got the reply.
    package func faults(during typed: TypedRequest) -> [Fault] {
        faults.filter { isActive($0, at: typed.time.upperBound) }
    }

    package func obstacle(of member: MemberID, during typed: TypedRequest) -> Obstacle? {
        if isRemoved(member, at: typed.time.upperBound) { return .removed }
        let faults = faults(during: typed)
        return members.compactMap { obstacle(of: member, towards: $0, among: faults) }.min()
    }
}
