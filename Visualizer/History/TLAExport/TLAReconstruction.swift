// TLAReconstruction.swift: what a member did while it recorded nothing.
//
// A member that runs etcd has no trace, and a member that is killed loses the last events of its trace. The
// specification needs lines for these events too. The other members recorded all messages that they sent to the member
// and received from it. When another member receives a message whose sending is in no trace, the export lets the
// sender do what it must have done before:
//
//     received from m3           lines that are added for m3
//     a reply                    receipts of the requests from that member, until one of them has this reply
//     vote request, term 4       receipts of entries, until its log is as long as the request says; BecomeCandidate
//     entries or a heartbeat     receipts of votes and BecomeLeader; Replicate for the entries; receipts of
//                                acknowledgements and Commit, until the commit index is the one in the message
//     (it starts again)          the same, until its state is the one that it recovered
//
// The member receives a message only when that explains something, and as late as possible. A message may be delayed,
// so this is always allowed. What the member does with a message follows from the rules of the specification.
//
// TWO RECEIVERS. A leader may send one message to m1, commit an entry and send another message to m2, but m2 receives
// first. After the Commit, the leader could no longer send the first one, which is why before each Commit it sends
// everything that it can send in its present state and that another member will receive.
//
// If the messages do not explain what the member did, for example because two members recorded nothing and talked to
// each other, `TLAExport.remarks` says so.
//
// SHOWN BY   TLAExportTests
// READ NEXT  TLALine.swift

import Identifiers
import Trace
import TraceModel

extension TLAExport {
    /// How many terms or entries may be missing at once. A damaged trace could claim any number.
    private static var limit: UInt64 { 100_000 }

    /// Adds lines with which the sender of a message can send it, and the line that sends it. Returns false if the
    /// message cannot be explained.
    mutating func reconstruct(_ message: TraceMessage, receivedBy event: Int) -> Bool {
        var node = nodes.removeValue(forKey: message.from) ?? join(message.from)
        defer { nodes[message.from] = node }
        switch message.type {
        case .vote:
            receiveAll(through: message.index, &node)
            guard campaign(in: message.term, &node) else { return false }
            guard (node.replica.last, lastTerm(node)) == (message.index, message.logTerm) else { return false }
            send(message, event, node)
        case .app, .heartbeat, .snap:
            guard lead(in: message.term, &node) else { return false }
            let isSnapshot = message.type == .snap
            let message = isSnapshot ? append(insteadOf: message, through: message.snapshotIndex, node) : message
            guard replicate(through: message.index.rawValue &+ UInt64(clamping: message.entries), &node) else {
                return false
            }
            while !canSend(message, node) { guard receiveAcknowledgement(&node) else { return false } }
            send(message, event, node)
        case .voteResp, .appResp, .heartbeatResp:
            guard let reply = findReply(message, &node) else { return false }
            inFlight[message.to, default: [:]][event] = InFlightMessage(message: reply, line: lineCount, entries: [])
        default: return false
        }
        node.isWaiting = true
        return true
    }

    /// Lets a member reach the state that it recovers in its next boot.
    mutating func catchUp(with next: Node, _ node: inout Node) {
        let goal = next.now
        let own = node.replica.member
        if goal.vote == own {
            _ = campaign(in: goal.term, &node)
        } else if (goal.term, goal.vote) != (node.replica.term, node.replica.vote) {
            let request = nextMessage(to: own) {
                $0.term == goal.term && (goal.vote == .none || $0.type == .vote && $0.from == goal.vote)
            }
            if let request { deliver(request, &node) }
        }
        if node.role == .leader {
            _ = replicate(through: goal.last.rawValue, &node)
            while node.commit < next.replica.commit, receiveAcknowledgement(&node) {}
        }
        while node.now != goal || node.commit < next.replica.commit,
            let request = nextMessage(to: own, where: { $0.type == .app || $0.type == .heartbeat })
        {
            deliver(request, &node)
        }
    }

    /// The first lines of a member that was added to the cluster.
    private mutating func join(_ member: MemberID) -> Node {
        let node = Node(replica: Replica(member))
        writeLine(.initState, node)
        writeLine(.becomeFollower, node)
        return node
    }

    private mutating func send(_ message: TraceMessage, _ event: Int, _ node: Node) {
        writeLine(message.type.namesInTLA!.send, node, message)
        inFlight[message.to, default: [:]][event] = InFlightMessage(message: message, line: lineCount, entries: [])
    }

    // MARK: Receiving

    /// The event that sends the oldest message which can arrive at a member and satisfies a condition.
    private func nextMessage(to member: MemberID, where isWanted: (TraceMessage) -> Bool) -> Int? {
        inFlight[member, default: [:]].filter { isWanted($0.value.message) && transmitted.contains($0.key) }
            .min { $0.value.line < $1.value.line }?.key
    }

    /// A member receives a message. Its reply is added to `replies`.
    private mutating func deliver(_ event: Int, _ node: inout Node) {
        let sending = inFlight[node.replica.member]!.removeValue(forKey: event)!
        let message = sending.message
        if node.isWaiting { writeReady(&node) }
        release(from: message.from, sentAt: sending.line)
        writeLine(message.type.namesInTLA!.receive, node, message)
        node.isWaiting = true
        if message.term > node.replica.term { follow(in: message.term, &node) }
        let isOld = message.term < node.replica.term
        var reply = TraceMessage()
        reply.from = message.to
        reply.to = message.from
        reply.term = node.replica.term
        switch message.type {
        case .vote:
            let isRecent = (message.logTerm, message.index) >= (lastTerm(node), node.replica.last)
            reply.type = .voteResp
            reply.reject = isOld || !isRecent
            if ![.none, message.from].contains(node.replica.vote) { reply.reject = true }
            let vote = VoteDecided(candidate: message.from, term: reply.term, vote: message.from, granted: true)
            if !reply.reject { node.replica.apply(.voteDecided(vote)) }
        case .app, .heartbeat:
            reply.type = .appResp
            reply.reject = true
            if !isOld { append(sending, &node, &reply) }
        case .voteResp:
            if !isOld, !message.reject { node.votes.insert(message.from) }
            return
        default:
            if !isOld, !message.reject, message.index > match(of: message.from, node) {
                var progress = ProgressChanged()
                progress.peer = message.from
                progress.match = message.index
                node.replica.apply(.progressChanged(progress))
            }
            return
        }
        node.replies.append(reply)
    }

    /// A follower handles the entries or the heartbeat of its leader.
    private mutating func append(_ sending: InFlightMessage, _ node: inout Node, _ reply: inout TraceMessage) {
        let message = sending.message
        if node.role != .follower { follow(in: message.term, &node) }
        if message.type == .heartbeat {
            reply.type = .heartbeatResp
            reply.reject = false
            return commit(message.commit, &node)
        }
        guard term(at: message.index, node) == message.logTerm else { return }
        let last = LogIndex(rawValue: message.index.rawValue &+ UInt64(sending.entries.count))
        reply.reject = false
        reply.index = max(last, node.commit)
        if message.index < node.commit { return reply.index = node.commit }
        for (position, entry) in sending.entries.enumerated() {
            let index = LogIndex(rawValue: message.index.rawValue &+ UInt64(position) &+ 1)
            if term(at: index, node) == entry.term { continue }
            let rest = Array(sending.entries[position...])
            node.replica.apply(.entriesAppended(EntriesAppended(first: index, last: last, entries: rest)))
            break
        }
        commit(min(message.commit, last), &node)
    }

    private mutating func commit(_ index: LogIndex, _ node: inout Node) {
        guard index > node.commit else { return }
        node.isWaiting = true
        node.replica.apply(.commitAdvanced(CommitAdvanced(commit: index, term: node.replica.term)))
        if node.role == .leader { writeLine(.commit, node) }
        guard let newest = newestChange(upTo: index, node), let next = configurations[newest] else { return }
        writeChange(from: node.replica.newestConfiguration, to: next, node)
        node.replica.apply(.configurationChanged(ConfigurationChanged(index: newest, configuration: next)))
    }

    /// Before a member campaigns, it receives what its leader sent, up to the last entry that it has then.
    private mutating func receiveAll(through last: LogIndex, _ node: inout Node) {
        let term = node.replica.term
        while let event = nextMessage(
            to: node.replica.member,
            where: {
                ($0.type == .app || $0.type == .heartbeat) && $0.term >= term
                    && $0.index.rawValue &+ UInt64(clamping: $0.entries) <= last.rawValue
            })
        {
            deliver(event, &node)
        }
    }

    /// Lets a member receive requests until it has the reply that another member received.
    private mutating func findReply(_ message: TraceMessage, _ node: inout Node) -> TraceMessage? {
        while true {
            let position = node.replies.firstIndex { reply in
                guard (reply.type, reply.to, reply.term) == (message.type, message.to, message.term) else {
                    return false
                }
                switch reply.type {
                case .voteResp: return reply.reject == message.reject
                // etcd's reply to a leader of an earlier term has neither an index nor a rejection.
                case .appResp where reply.reject: return message.reject || message.index == .zero
                case .appResp: return !message.reject && reply.index == message.index
                default: return true
                }
            }
            if let position { return node.replies.remove(at: position) }
            let request = nextMessage(to: node.replica.member) {
                $0.from == message.to && ($0.type == .vote) == (message.type == .voteResp)
                    && [.vote, .app, .heartbeat].contains($0.type)
            }
            guard let request else { return nil }
            deliver(request, &node)
        }
    }

    // MARK: Roles

    /// A message has shown that there is a later term, or a leader in this term.
    private func follow(in term: Term, _ node: inout Node) {
        let vote = term == node.replica.term ? node.replica.vote : .none
        node.replica.apply(.roleChanged(role(.follower, term, vote, node)))
        node.role = .follower
        node.ownAcknowledgements = []
    }

    private func role(_ role: TraceRole, _ term: Term, _ vote: MemberID, _ node: Node) -> RoleChanged {
        RoleChanged(
            role: role, term: term, vote: vote, leader: role == .leader ? vote : .none, commit: node.replica.commit,
            last: node.replica.last)
    }

    private mutating func campaign(in term: Term, _ node: inout Node) -> Bool {
        if node.role == .candidate, node.replica.term == term { return true }
        guard node.replica.term < term, term.rawValue - node.replica.term.rawValue < Self.limit else { return false }
        let own = node.replica.member
        if node.role == .leader {
            sendEarly(node)
            changeRole(role(.follower, node.replica.term, node.replica.vote, node), &node)
        }
        while node.replica.term < term {
            changeRole(role(.candidate, Term(rawValue: node.replica.term.rawValue + 1), own, node), &node)
        }
        return true
    }

    private mutating func lead(in term: Term, _ node: inout Node) -> Bool {
        if node.role == .leader, node.replica.term == term { return true }
        guard campaign(in: term, &node) else { return false }
        let own = node.replica.member
        if node.votes.insert(own).inserted {
            writeReady(&node)
            writeLine(.receiveRequestVoteResponse, node, messageToSelf(.voteResp, node))
        }
        while node.votes.count * 2 <= node.replica.newestConfiguration.voters.count {
            let vote = nextMessage(to: own) { $0.type == .voteResp && $0.term == term && !$0.reject }
            guard let vote else { return false }
            deliver(vote, &node)
        }
        changeRole(role(.leader, term, own, node), &node)
        return true
    }

    // MARK: The leader

    /// Appends entries to the leader's log. All members have the same entries, so the kinds are known.
    private mutating func replicate(through last: UInt64, _ node: inout Node) -> Bool {
        guard last < node.replica.last.rawValue &+ Self.limit else { return false }
        while node.replica.last.rawValue < last {
            let index = node.replica.last.after
            let changes =
                configurations[index].map { self.changes(from: node.replica.newestConfiguration, to: $0) } ?? []
            node.proposed[index] = ChangeProposed(index: index, changes: changes, joint: false)
            let entry = TraceEntry(term: node.replica.term, kind: changes.isEmpty ? .normal : .change, sizeBytes: 0)
            append(EntriesAppended(first: index, last: index, entries: [entry]), &node)
        }
        return true
    }

    private func changes(from old: TraceConfiguration, to new: TraceConfiguration) -> [TraceChange] {
        let added = new.voters.filter { !old.voters.contains($0) }.map { TraceChange(member: $0, kind: .addVoter) }
        let learners = new.learners.filter { !old.learners.contains($0) }
        let removed = (old.voters + old.learners).filter { !(new.voters + new.learners).contains($0) }
        return added + learners.map { TraceChange(member: $0, kind: .addLearner) }
            + removed.map { TraceChange(member: $0, kind: .remove) }
    }

    /// Whether a leader can send a message in its present state.
    private func canSend(_ message: TraceMessage, _ node: Node) -> Bool {
        guard node.role == .leader, node.replica.term == message.term else { return false }
        let match = match(of: message.to, node)
        if message.type == .heartbeat { return min(node.commit, match) == message.commit }
        let last = LogIndex(rawValue: message.index.rawValue &+ UInt64(clamping: message.entries))
        return last <= node.replica.last && match <= message.index && term(at: message.index, node) == message.logTerm
            && min(node.commit, last) == min(message.commit, last)
    }

    /// Lets a leader receive the acknowledgement with the lowest index, and commit what a majority has.
    private mutating func receiveAcknowledgement(_ node: inout Node) -> Bool {
        let own = node.replica.member
        let term = node.replica.term
        let others = inFlight[own, default: [:]].filter {
            let message = $0.value.message
            return message.type == .appResp && message.term == term && !message.reject
                && message.index > match(of: message.from, node) && transmitted.contains($0.key)
        }
        let next = others.min { ($0.value.message.index, $0.value.line) < ($1.value.message.index, $1.value.line) }
        if let first = node.ownAcknowledgements.first, first <= next?.value.message.index ?? first {
            if node.isWaiting { writeReady(&node) }
            acknowledgeOwnCopy(through: first, &node)
        } else if let next {
            deliver(next.key, &node)
        } else {
            return false
        }
        let voters = node.replica.newestConfiguration.voters
        let matches = voters.map { match(of: $0, node) }.sorted(by: >)
        let agreed = matches.isEmpty ? .zero : matches[matches.count / 2]
        if agreed > node.commit, self.term(at: agreed, node) == term {
            sendEarly(node)
            commit(agreed, &node)
        }
        return true
    }

    /// Sends what others will receive later and what the leader can send only now.
    private mutating func sendEarly(_ node: Node) {
        for event in unmatchedReceives[node.replica.member, default: []].suffix(100).reversed() {
            guard let message = history.payload(RaftMessageReceived.self, at: event)?.message else { continue }
            guard message.type == .app || message.type == .heartbeat, inFlight[message.to]?[event] == nil else {
                continue
            }
            if canSend(message, node) { send(message, event, node) }
        }
    }

    // MARK: The log

    private func match(of member: MemberID, _ node: Node) -> LogIndex {
        member == node.replica.member ? node.ownMatch : node.replica.progress[member]?.match ?? .zero
    }

    private func term(at index: LogIndex, _ node: Node) -> Term? {
        index > node.replica.last ? nil : node.replica.term(at: index) ?? committed[index]
    }

    private func lastTerm(_ node: Node) -> Term { term(at: node.replica.last, node) ?? .zero }

    /// The entries that a leader sends.
    func entries(of message: TraceMessage, _ node: Node) -> [TraceEntry] {
        guard message.type == .app, 1...Int(Self.limit) ~= message.entries else { return [] }
        return (1...UInt64(message.entries)).map { position in
            let index = LogIndex(rawValue: message.index.rawValue &+ position)
            let kind = configurations[index] == nil ? TraceEntryKind.normal : .change
            return TraceEntry(term: term(at: index, node) ?? .zero, kind: kind, sizeBytes: 0)
        }
    }
}
