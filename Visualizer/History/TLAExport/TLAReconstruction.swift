// TLAReconstruction.swift: reconstructs the steps that a member took but didn't record.
//
// The TLA+ checker needs a line for every step of every member. But a member running upstream etcd has no trace, and
// one that's killed loses its last events. We can usually fill the gap, because the other members recorded everything
// they sent to it and received from it. When someone receives a message that has no recorded send, we simulate the
// sender by the specification's rules until it could have sent that message:
//
//     evidence                  what the member must have done first
//     a reply                   received requests from that peer, up to the one that produces this reply
//     a vote request            received entries until its log is as long as the request says, then campaigned
//     an append or heartbeat    won an election, appended the entries, and received enough acknowledgments to reach the
//                               commit index in the message
//     a restart                 any of the above, until it has the state that it recovered from disk
//
// We only deliver a message to the simulated member when that helps explain something. This is always allowed, since
// the network can delay any message. This file chooses the steps, and TLAMessageHandling.swift simulates each delivery.
//
// Reconstruction can fail, for example if two untraced members talked to each other. The functions here then return
// false, and the export adds to its `warnings` if the missing steps matter.
//
// SHOWN BY   TLAExportTests
// READ NEXT  TLAMessageHandling.swift

import History
import Identifiers
import Trace

extension TLAExport {
    /// A cap on how many terms or entries we reconstruct at once, since a corrupt trace could claim any number.
    static let reconstructionLimit: UInt64 = 100_000

    /// How many upcoming receive events `sendUpcomingMessages` considers. A higher limit would cope with longer message
    /// delays, but add work to every commit.
    private static let lookaheadLimit = 100

    // MARK: - Explaining a message

    /// Writes the steps that lead up to sending `message`, and puts it in flight. Returns false if we can't find any.
    mutating func reconstructSend(of message: TraceMessage, receivedAt event: Int) -> Bool {
        var sender = members.removeValue(forKey: message.from) ?? startUntracedMember(message.from)
        defer { members[message.from] = sender }

        switch message.type {
        case .vote:
            // A vote request gives the index and term of the candidate's last entry.
            deliverAppends(through: message.index, to: &sender)
            guard becomeCandidate(in: message.term, &sender) else { return false }
            guard sender.replica.last == message.index, lastEntryTerm(on: sender) == message.logTerm else {
                return false
            }
            writeSend(message, receivedAt: event, from: sender)

        case .app, .heartbeat, .snap:
            guard becomeLeader(in: message.term, &sender) else { return false }
            var request = message
            if message.type == .snap {
                request = appendMessage(replacing: message, through: message.snapshotIndex, from: sender)
            }
            guard extendLog(through: request.lastEntryIndex, &sender) else { return false }
            while !canSend(request, from: sender) {
                guard receiveNextAcknowledgment(&sender) else { return false }
            }
            writeSend(request, receivedAt: event, from: sender)

        case .voteResp, .appResp, .heartbeatResp:
            guard let reply = produceReply(matching: message, &sender) else { return false }
            addInFlight(reply, key: event)

        default: return false
        }
        sender.needsReady = true
        return true
    }

    /// Starts a member that we haven't seen before, which must have joined the cluster with an empty log.
    private mutating func startUntracedMember(_ id: MemberID) -> MemberState {
        let member = MemberState(id)
        writeFirstLines(for: member)
        return member
    }

    private mutating func writeSend(_ message: TraceMessage, receivedAt event: Int, from sender: MemberState) {
        writeLine(message.type.namesInTLA!.send, for: sender, message: message)
        addInFlight(message, key: event)
    }

    /// Delivers the heartbeats and appends that won't take the member's log beyond `lastIndex`.
    private mutating func deliverAppends(through lastIndex: LogIndex, to member: inout MemberState) {
        let term = member.replica.term
        func fits(_ message: TraceMessage) -> Bool {
            message.isAppendOrHeartbeat && message.term >= term && message.lastEntryIndex <= lastIndex
        }
        while let sendEvent = oldestInFlight(to: member.id, where: fits) { deliver(sendEvent, to: &member) }
    }

    /// Delivers requests to a member until it produces the reply that its peer received. Nil if we run out of requests.
    private mutating func produceReply(matching observed: TraceMessage, _ member: inout MemberState) -> TraceMessage? {
        while true {
            if let position = member.unmatchedReplies.firstIndex(where: { isSameReply($0, as: observed) }) {
                return member.unmatchedReplies.remove(at: position)
            }
            let nextRequest = oldestInFlight(to: member.id) { request in
                guard request.from == observed.to else { return false }
                return observed.type == .voteResp ? request.type == .vote : request.isAppendOrHeartbeat
            }
            guard let nextRequest else { return nil }
            deliver(nextRequest, to: &member)
        }
    }

    private func isSameReply(_ simulated: TraceMessage, as observed: TraceMessage) -> Bool {
        guard simulated.type == observed.type, simulated.to == observed.to, simulated.term == observed.term else {
            return false
        }
        switch simulated.type {
        case .voteResp: return simulated.reject == observed.reject
        // When etcd turns away a leader from an earlier term, its reply has neither an index nor the reject flag.
        case .appResp where simulated.reject: return observed.reject || observed.index == .zero
        case .appResp: return !observed.reject && simulated.index == observed.index
        default: return true
        }
    }

    // MARK: - Explaining a restart

    /// Advances a killed member toward the state it recovered at its next boot. The caller checks whether it got there.
    mutating func reconstructSteps(leadingTo recovered: MemberState, _ member: inout MemberState) {
        let goal = recovered.current
        let goalCommit = recovered.replica.commit

        // Start with the term and vote. Either the member campaigned, or it got them from a message.
        if goal.vote == member.id {
            _ = becomeCandidate(in: goal.term, &member)
        } else if goal.term != member.replica.term || goal.vote != member.replica.vote {
            let sendEvent = oldestInFlight(to: member.id) { message in
                let explainsVote = goal.vote == .none || (message.type == .vote && message.from == goal.vote)
                return message.term == goal.term && explainsVote
            }
            if let sendEvent { deliver(sendEvent, to: &member) }
        }

        // A leader extends its own log, and commits as the acknowledgments come in.
        if member.role == .leader {
            _ = extendLog(through: goal.lastIndex, &member)
            while member.commit < goalCommit {
                guard receiveNextAcknowledgment(&member) else { break }
            }
        }

        // Anything that's still missing must have been sent to it by a leader.
        while member.current != goal || member.commit < goalCommit {
            guard let sendEvent = oldestInFlight(to: member.id, where: \.isAppendOrHeartbeat) else { break }
            deliver(sendEvent, to: &member)
        }
    }

    // MARK: - Elections

    /// Makes the member a candidate in `term`. Returns false if it's already past that point, or implausibly far away.
    private mutating func becomeCandidate(in term: Term, _ member: inout MemberState) -> Bool {
        let startTerm = member.replica.term
        if member.role == .candidate, startTerm == term { return true }
        guard startTerm < term, term.rawValue - startTerm.rawValue < Self.reconstructionLimit else { return false }

        // A leader has to step down before it can campaign again.
        if member.role == .leader {
            sendUpcomingMessages(from: member)
            changeRole(member.roleChange(to: .follower, in: startTerm, vote: member.replica.vote), &member)
        }

        // Each campaign advances the term by one.
        while member.replica.term < term {
            let nextTerm = Term(rawValue: member.replica.term.rawValue + 1)
            changeRole(member.roleChange(to: .candidate, in: nextTerm, vote: member.id), &member)
        }
        return true
    }

    /// Makes the member the leader of `term`. Returns false if it can't campaign, or wasn't sent enough votes.
    private mutating func becomeLeader(in term: Term, _ member: inout MemberState) -> Bool {
        if member.role == .leader, member.replica.term == term { return true }
        guard becomeCandidate(in: term, &member) else { return false }

        // Count its own vote, which has to be durable first, and then deliver others until it has a majority.
        if member.votes.insert(member.id).inserted {
            writeReady(&member)
            writeLine(.receiveRequestVoteResponse, for: member, message: member.messageToSelf(.voteResp))
        }
        while member.votes.count * 2 <= member.replica.newestConfiguration.voters.count {
            let vote = oldestInFlight(to: member.id) { $0.type == .voteResp && $0.term == term && !$0.reject }
            guard let vote else { return false }
            deliver(vote, to: &member)
        }

        changeRole(member.roleChange(to: .leader, in: term, vote: member.id), &member)
        return true
    }

    // MARK: - Leading

    /// Appends entries to a leader's log until it reaches `lastIndex`. Returns false if that's implausibly many.
    private mutating func extendLog(through lastIndex: LogIndex, _ leader: inout MemberState) -> Bool {
        guard lastIndex.rawValue < leader.replica.last.rawValue &+ Self.reconstructionLimit else { return false }
        while leader.replica.last < lastIndex {
            // An entry's content only matters if it's a membership change, and the other members' traces tell us that.
            let index = leader.replica.last.after
            var changes: [TraceChange] = []
            if let configuration = configurations[index] {
                changes = membershipChanges(from: leader.replica.newestConfiguration, to: configuration)
            }
            leader.proposedChanges[index] = ChangeProposed(index: index, changes: changes, joint: false)

            let entry = TraceEntry(term: leader.replica.term, kind: changes.isEmpty ? .normal : .change, sizeBytes: 0)
            append(EntriesAppended(first: index, last: index, entries: [entry]), &leader)
        }
        return true
    }

    private func membershipChanges(from old: TraceConfiguration, to new: TraceConfiguration) -> [TraceChange] {
        var changes: [TraceChange] = []
        for id in new.voters where !old.voters.contains(id) {
            changes.append(TraceChange(member: id, kind: .addVoter))
        }
        for id in new.learners where !old.learners.contains(id) {
            changes.append(TraceChange(member: id, kind: .addLearner))
        }
        for id in old.voters + old.learners where !new.voters.contains(id) && !new.learners.contains(id) {
            changes.append(TraceChange(member: id, kind: .remove))
        }
        return changes
    }

    /// Whether the specification lets a leader in this state send exactly this append or heartbeat.
    private func canSend(_ message: TraceMessage, from leader: MemberState) -> Bool {
        guard leader.role == .leader, leader.replica.term == message.term else { return false }

        // A heartbeat's commit index is capped at what the follower has acknowledged.
        let acknowledged = leader.matchIndex(of: message.to)
        if message.type == .heartbeat { return min(leader.commit, acknowledged) == message.commit }

        // An append holds unacknowledged entries from the leader's log, and its commit index is capped at the last one.
        let lastIndex = message.lastEntryIndex
        guard lastIndex <= leader.replica.last, acknowledged <= message.index else { return false }
        guard entryTerm(at: message.index, on: leader) == message.logTerm else { return false }
        return min(leader.commit, lastIndex) == min(message.commit, lastIndex)
    }

    /// Delivers one acknowledgment to a leader, and commits if it can. Returns false if there are none left.
    private mutating func receiveNextAcknowledgment(_ leader: inout MemberState) -> Bool {
        // Take the lowest index first, so the commit index doesn't jump past the value we're trying to explain. On a
        // tie, the leader's acknowledgment to itself goes first.
        let fromFollower = lowestFollowerAcknowledgment(to: leader)
        let followerIndex = fromFollower?.index ?? LogIndex(rawValue: .max)
        if let selfIndex = leader.pendingSelfAcknowledgments.first, selfIndex <= followerIndex {
            if leader.needsReady { writeReady(&leader) }
            receiveSelfAcknowledgments(through: selfIndex, &leader)
        } else if let fromFollower {
            deliver(fromFollower.sendEvent, to: &leader)
        } else {
            return false
        }

        // With the match indexes in descending order, the middle one is the highest that a majority has reached. The
        // leader can commit it if that entry is from its own term (paper, 5.4.2).
        let matchIndexes = leader.replica.newestConfiguration.voters.map { leader.matchIndex(of: $0) }.sorted(by: >)
        let quorumIndex = matchIndexes.isEmpty ? .zero : matchIndexes[matchIndexes.count / 2]
        if quorumIndex > leader.commit, entryTerm(at: quorumIndex, on: leader) == leader.replica.term {
            sendUpcomingMessages(from: leader)
            commit(through: quorumIndex, &leader)
        }
        return true
    }

    private struct Acknowledgment {
        let sendEvent: Int
        let sendLine: Int
        let index: LogIndex
    }

    /// Among the in-flight acknowledgments that would tell the leader something new, the oldest with the lowest index.
    private func lowestFollowerAcknowledgment(to leader: MemberState) -> Acknowledgment? {
        var candidates: [Acknowledgment] = []
        for (sendEvent, sent) in inFlight[leader.id, default: [:]] {
            let reply = sent.message
            guard reply.type == .appResp, reply.term == leader.replica.term, !reply.reject else { continue }
            guard reply.index > leader.matchIndex(of: reply.from), transmitted.contains(sendEvent) else { continue }
            candidates.append(Acknowledgment(sendEvent: sendEvent, sendLine: sent.line, index: reply.index))
        }
        return candidates.min { ($0.index, $0.sendLine) < ($1.index, $1.sendLine) }
    }

    /// Sends the messages that others will receive later and that fit the leader's current state, before it changes.
    ///
    /// Suppose the leader sent a message to n1, committed an entry and sent another to n2, but n2's arrived first. To
    /// explain that one we write the Commit, and after that the leader could no longer send n1 the old commit index.
    private mutating func sendUpcomingMessages(from leader: MemberState) {
        let upcomingReceives = unmatchedReceives[leader.id, default: []].suffix(Self.lookaheadLimit).reversed()
        for event in upcomingReceives {
            guard let message = history.payload(RaftMessageReceived.self, at: event)?.message else { continue }
            guard message.isAppendOrHeartbeat, inFlight[message.to]?[event] == nil else { continue }
            if canSend(message, from: leader) { writeSend(message, receivedAt: event, from: leader) }
        }
    }
}
