// InferredMembers.swift: members that recorded no trace.
//
// A cluster can contain members that run etcd, which records nothing. But the other members report every message that
// they sent to such a member or received from it. These messages show most of what Raft did there:
//
//     received from m3            what it says about m3                       events that are added for m3
//     vote request, term 4        it is a candidate in term 4                 role-changed, raft-message-sent
//     append or heartbeat         it leads the term, and has these entries    role-changed, entries-appended, ...
//     vote                        it votes for the receiver                   vote-decided
//     acknowledgement up to 7     its log is the leader's up to entry 7       entries-appended, write-durable
//
// The last row follows from two rules of Raft. If two logs have an entry with the same index and term, they are equal
// up to that entry (Log Matching, Raft paper, section 5.3). And an entry is acknowledged only when it is durable.
//
// The member has received a message at the latest when it sends something that depends on it, such as the reply.
// If it sent nothing of this kind, the traces do not show whether the message arrived, and no receipt is added.
//
// The added events form a lane of their own, whose epoch is 0. Pictures draw it as inferred. Its times are only
// estimates, and it shows nothing about requests, keys and disks.
//
// The added events must not contradict the causal order: no event may be its own cause. To ensure that, we read the
// recorded events in an order in which causes come before effects (DisplayOrder.swift), and add a receipt only for a
// message whose sending we have already read.
//
// SHOWN BY   InferredMemberTests, Tests/Processes/Visualizer/test_cluster_pictures.py
// READ NEXT  TraceSources.swift

package import Identifiers
import Trace

extension Lane {
    /// Whether the member recorded no trace, and its events follow from those of other members.
    package var isInferred: Bool { epoch.rawValue == 0 }
}

extension CausalHistory {
    package func isInferred(_ member: MemberID) -> Bool { lanes.contains { $0.member == member && $0.isInferred } }
}

/// Derives the events of members without a trace.
struct InferredMembers {
    private(set) var records: [TraceRecord] = []
    private let history: CausalHistory
    /// The members that recorded a trace, in the state after the events read so far.
    private var replicas: [MemberID: Replica] = [:]
    /// The members without a trace.
    private var nodes: [MemberID: Node] = [:]

    /// A message that was sent to the member. Whether it has arrived is not known yet.
    private struct Pending {
        let message: TraceMessage
        let name: MessageName
        let moment: Int64
    }

    private struct Node {
        var replica: Replica
        var sequence: UInt64 = 0
        var moment = Int64.min
        var pending: [Pending] = []
        /// The votes that it has counted as a candidate.
        var votes = (yes: 0, no: 0)
    }

    /// How many unanswered messages to a member are kept. It may be down for hours.
    private static let pendingLimit = 1000

    init(_ members: Set<MemberID>, in history: CausalHistory) {
        self.history = history
        for member in members { nodes[member] = Node(replica: Replica(member)) }
        /// Messages that wait for a log write, by the event that reports it.
        var held: [Int: [(TraceMessage, MessageName)]] = [:]
        for shown in history.displayOrder() {
            let record = history.record(at: shown.event)
            replicas[record.member, default: Replica(record.member)].apply(record.event)
            for (message, name) in held.removeValue(forKey: shown.event) ?? [] {
                noteSending(message, name, shown.moment)
            }
            guard let name = record.message else { continue }
            switch record.event {
            case .raftMessageSent(let sent):
                let departure = history.departure(of: shown.event)
                if departure == shown.event {
                    noteSending(sent.message, name, shown.moment)
                } else if let departure {
                    held[departure, default: []].append((sent.message, name))
                }
            case .raftMessageTransmitted(let transmitted):
                let event = history.event(transmitted.sent, inLane: history.lane(of: shown.event))
                if let sent = history.payload(RaftMessageSent.self, at: event) {
                    noteSending(sent.message, name, shown.moment)
                }
            case .raftMessageReceived(let received):
                guard var node = nodes.removeValue(forKey: received.message.from) else { continue }
                infer(received.message, name, shown.event, shown.moment, &node)
                nodes[received.message.from] = node
            default: break
            }
        }
    }

    private mutating func noteSending(_ message: TraceMessage, _ name: MessageName, _ moment: Int64) {
        nodes[message.to]?.pending.append(Pending(message: message, name: name, moment: moment))
        if nodes[message.to]?.pending.count ?? 0 > Self.pendingLimit { nodes[message.to]?.pending.removeFirst() }
    }

    private mutating func add(_ event: Event, _ node: inout Node, _ moment: Int64, _ name: MessageName? = nil) {
        node.sequence += 1
        node.moment = max(node.moment, moment)
        node.replica.apply(event)
        let time = history.hasTimes ? TraceTime(monotonic: UInt64(bitPattern: node.moment), wall: node.moment) : nil
        records.append(
            TraceRecord(
                member: node.replica.member, epoch: BootEpoch(rawValue: 0), sequence: .init(rawValue: node.sequence),
                message: name, time: time, event: event))
    }

    /// Another member has received `message` from this one.
    private mutating func infer(
        _ message: TraceMessage, _ name: MessageName, _ event: Int, _ moment: Int64, _ node: inout Node
    ) {
        if node.sequence == 0 {
            let configuration = replicas[message.to]?.configuration ?? TraceConfiguration()
            add(.configurationChanged(.init(index: .zero, configuration: configuration)), &node, moment)
        }
        let commit = receive(before: message, moment, &node)
        switch message.type {
        case .preVote: change(.preCandidate, Term(rawValue: max(1, message.term.rawValue) - 1), &node, moment)
        case .vote: change(.candidate, message.term, &node, moment)
        case .app, .heartbeat, .snap, .timeoutNow:
            change(.leader, message.term, &node, moment)
            if message.type == .app, message.entries > 0 {
                let last = LogIndex(rawValue: message.index.rawValue &+ UInt64(message.entries))
                copy(upTo: last, from: replica(of: message.to, after: event), &node, moment)
            }
            advance(message.commit, &node, moment)
        case .voteResp, .preVoteResp: decide(message, &node, moment)
        case .appResp, .heartbeatResp, .prop, .readIndex:
            follow(message.to, message.term == .zero ? node.replica.term : message.term, &node, moment)
            guard message.type == .appResp, !message.reject, let leader = replicas[message.to] else { break }
            copy(upTo: message.index, from: leader, &node, moment)
            add(.writeDurable(.init(ticket: 0, index: min(message.index, node.replica.last))), &node, moment)
            advance(min(commit, message.index), &node, moment)
        default: break
        }
        add(.raftMessageSent(.init(message: message, afterTicket: 0)), &node, moment, name)
    }

    // MARK: Receipts

    /// Adds the receipts of all messages that this member must have received before it sent `next`. Returns the highest
    /// commit index in them.
    private mutating func receive(before next: TraceMessage, _ moment: Int64, _ node: inout Node) -> LogIndex {
        var commit = LogIndex.zero
        var rest: [Pending] = []
        let pending = node.pending
        for (position, one) in pending.enumerated() {
            guard Self.depends(next, on: one.message) else {
                rest.append(one)
                continue
            }
            // If `next` can be the reply to several requests of the same type, we assume that it belongs to the newest
            // one and that the others were lost. Appends are different: one acknowledgement can cover several.
            let isOld =
                one.message.type != .app
                && pending[(position + 1)...].contains {
                    $0.message.type == one.message.type && $0.message.from == one.message.from
                        && Self.depends(next, on: $0.message)
                }
            if isOld { continue }
            commit = max(commit, one.message.commit)
            let middle = one.moment &+ (moment &- one.moment) / 2
            add(.raftMessageReceived(.init(message: one.message)), &node, middle, one.name)
            if one.message.type == .voteResp { count(one.message.from, !one.message.reject, &node, middle) }
        }
        node.pending = rest
        return commit
    }

    /// Whether a member sends `next` only after it has received `message`.
    private static func depends(_ next: TraceMessage, on message: TraceMessage) -> Bool {
        let isReply = next.to == message.from
        let last = message.index.rawValue &+ UInt64(clamping: message.entries)
        switch (message.type, next.type) {
        case (.vote, .voteResp), (.preVote, .preVoteResp), (.readIndex, .readIndexResp): return isReply
        case (.heartbeat, .heartbeatResp): return isReply && message.term == next.term && message.round == next.round
        case (.app, .appResp):
            return isReply && message.term == next.term
                && (next.reject ? message.index == next.index : last <= next.index.rawValue)
        case (.snap, .appResp): return isReply && message.snapshotIndex <= next.index
        case (.preVoteResp, .vote): return !message.reject && message.term == next.term
        case (.voteResp, .app), (.voteResp, .heartbeat): return message.term == next.term
        case (.appResp, .app), (.appResp, .heartbeat):
            return !message.reject && message.term == next.term && message.index <= next.commit
        case (.timeoutNow, .vote): return next.isTransfer
        case (.prop, .app): return next.entries > 0
        default: return false
        }
    }

    // MARK: Roles and votes

    private mutating func change(_ role: TraceRole, _ term: Term, _ node: inout Node, _ moment: Int64) {
        guard node.replica.role != role || node.replica.term != term else { return }
        let own = node.replica.member
        node.votes = role == .leader ? node.votes : (0, 0)
        add(
            .roleChanged(
                .init(
                    role: role, term: term, vote: role == .preCandidate ? node.replica.vote : own,
                    leader: role == .leader ? own : .none, commit: node.replica.commit, last: node.replica.last)),
            &node, moment)
        if role == .candidate { count(own, true, &node, moment) }
    }

    private mutating func count(_ peer: MemberID, _ granted: Bool, _ node: inout Node, _ moment: Int64) {
        if granted { node.votes.yes += 1 } else { node.votes.no += 1 }
        add(
            .voteCounted(
                .init(
                    peer: peer, granted: granted, yes: node.votes.yes, no: node.votes.no, term: node.replica.term,
                    pre: false)), &node, moment)
    }

    private mutating func follow(_ leader: MemberID, _ term: Term, _ node: inout Node, _ moment: Int64) {
        let replica = node.replica
        if replica.role == .follower, replica.term == term {
            if replica.leader != leader { add(.leaderKnown(.init(leader: leader, term: term)), &node, moment) }
            return
        }
        add(
            .roleChanged(
                .init(
                    role: .follower, term: term, vote: replica.term == term ? replica.vote : .none, leader: leader,
                    commit: replica.commit, last: replica.last)), &node, moment)
    }

    private mutating func decide(_ reply: TraceMessage, _ node: inout Node, _ moment: Int64) {
        let isPre = reply.type == .preVoteResp
        if !isPre, reply.term > node.replica.term { follow(.none, reply.term, &node, moment) }
        let candidate = replicas[reply.to]
        var vote = VoteDecided()
        vote.candidate = reply.to
        vote.term = node.replica.term
        vote.granted = !reply.reject
        vote.pre = isPre
        vote.vote = !isPre && !reply.reject ? reply.to : node.replica.vote
        vote.lastIndex = candidate?.last ?? .zero
        vote.lastTerm = candidate?.term(at: vote.lastIndex) ?? .zero
        add(.voteDecided(vote), &node, moment)
    }

    // MARK: The log

    /// The state of a member after it has handled the message that it received with `event`.
    private func replica(of member: MemberID, after event: Int) -> Replica {
        var replica = replicas[member] ?? Replica(member)
        let end = min(event + 8, history.lanes[history.lane(of: event)].events.upperBound)
        for next in event + 1..<max(end, event + 1) {
            let record = history.record(at: next)
            if case .raftMessageReceived = record.event { break }
            replica.apply(record.event)
        }
        return replica
    }

    /// Adds the entries that make this member's log equal to that of `other` up to `last`.
    private mutating func copy(upTo last: LogIndex, from other: Replica, _ node: inout Node, _ moment: Int64) {
        let last = min(last, other.last)
        var first = max(other.first, node.replica.entries.isEmpty ? .zero : node.replica.last.after)
        while first > other.first, node.replica.term(at: first.previous) != other.term(at: first.previous) {
            first = first.previous
        }
        guard first <= last, last.rawValue - other.first.rawValue < UInt64(other.entries.count) else { return }
        let offsets = Int(first.rawValue - other.first.rawValue)...Int(last.rawValue - other.first.rawValue)
        add(.entriesAppended(.init(first: first, last: last, entries: Array(other.entries[offsets]))), &node, moment)
    }

    private mutating func advance(_ commit: LogIndex, _ node: inout Node, _ moment: Int64) {
        guard commit > node.replica.commit, commit <= node.replica.last else { return }
        add(.commitAdvanced(.init(commit: commit, term: node.replica.term)), &node, moment)
    }
}
