// TLAMessageHandling.swift: simulates how a member of the TLA+ specification reacts to a Raft message.
//
// When a member's own events are missing, TLAReconstruction.swift decides which messages it must have received. This
// file works out what each one does to it. It's a miniature Raft (paper, figure 2) that follows the specification's
// rules rather than our implementation, since the specification's checker has to accept the result.
//
// Delivering a message writes its Receive line and updates the member's state. Any reply is set aside in
// `unmatchedReplies` until another member's trace shows it arriving. If that never happens, it counts as lost.
//
// READ NEXT  TLAMemberState.swift

import History
import Identifiers
import Trace

extension TLAExport {
    /// The send event of the oldest matching message that's on its way to a member, or nil if there's none. Ignores
    /// messages that weren't recorded as leaving their sender.
    func oldestInFlight(to id: MemberID, where isWanted: (TraceMessage) -> Bool) -> Int? {
        let candidates = inFlight[id, default: [:]].filter { sendEvent, sent in
            isWanted(sent.message) && transmitted.contains(sendEvent)
        }
        return candidates.min { $0.value.line < $1.value.line }?.key
    }

    /// Makes a member receive and handle the message sent at `sendEvent`, which must be in flight to it.
    mutating func deliver(_ sendEvent: Int, to member: inout MemberState) {
        let sent = inFlight[member.id]!.removeValue(forKey: sendEvent)!
        let message = sent.message

        // Both ends have to finish their earlier work with a Ready step first (`writeReady`).
        if member.needsReady { writeReady(&member) }
        releaseMessage(from: message.from, sentAt: sent.line)
        writeLine(message.type.namesInTLA!.receive, for: member, message: message)
        member.needsReady = true

        // Any message from a newer term turns its receiver into a follower in that term.
        if message.term > member.replica.term { member.becomeFollower(in: message.term) }
        let isStale = message.term < member.replica.term

        switch message.type {
        case .vote:
            handleVoteRequest(message, isStale: isStale, &member)
        case .app, .heartbeat:
            handleLeaderRequest(sent, isStale: isStale, &member)
        case .voteResp:
            if !isStale, !message.reject { member.votes.insert(message.from) }
        default:
            if !isStale, !message.reject { member.recordAcknowledgment(message) }
        }
    }

    /// A member votes for at most one candidate per term, and only if that candidate's log is at least as up to date as
    /// its own (paper, 5.4.1).
    private func handleVoteRequest(_ request: TraceMessage, isStale: Bool, _ voter: inout MemberState) {
        let isUpToDate = (request.logTerm, request.index) >= (lastEntryTerm(on: voter), voter.replica.last)
        let canVote = voter.replica.vote == .none || voter.replica.vote == request.from
        let isGranted = !isStale && isUpToDate && canVote

        voter.reply(to: request, with: .voteResp, reject: !isGranted)
        if isGranted {
            let vote = VoteDecided(candidate: request.from, term: voter.replica.term, vote: request.from, granted: true)
            voter.replica.apply(.voteDecided(vote))
        }
    }

    /// Handles an append or heartbeat, rejecting it if it's from the leader of an earlier term.
    private mutating func handleLeaderRequest(_ sent: InFlightMessage, isStale: Bool, _ member: inout MemberState) {
        let request = sent.message
        if isStale {
            member.reply(to: request, with: .appResp, reject: true)
            return
        }

        // A candidate that hears from this term's leader has lost the election.
        if member.role != .follower { member.becomeFollower(in: request.term) }

        if request.type == .heartbeat {
            member.reply(to: request, with: .heartbeatResp)
            commit(through: request.commit, &member)
        } else {
            handleAppend(request, entries: sent.entries, &member)
        }
    }

    private mutating func handleAppend(_ request: TraceMessage, entries: [TraceEntry], _ follower: inout MemberState) {
        // The two logs have to agree on the entry just before the new ones (paper, 5.3).
        guard entryTerm(at: request.index, on: follower) == request.logTerm else {
            follower.reply(to: request, with: .appResp, reject: true)
            return
        }

        // If the append starts among committed entries, the follower only tells the leader how far it has committed.
        guard request.index >= follower.commit else {
            follower.reply(to: request, with: .appResp, index: follower.commit)
            return
        }

        let lastIndex = LogIndex(rawValue: request.index.rawValue &+ UInt64(entries.count))
        follower.reply(to: request, with: .appResp, index: max(lastIndex, follower.commit))

        // Skip the entries that the follower already has, and overwrite its log from the first difference on.
        for (offset, entry) in entries.enumerated() {
            let index = LogIndex(rawValue: request.index.rawValue &+ UInt64(offset) &+ 1)
            if entryTerm(at: index, on: follower) == entry.term { continue }
            let appended = EntriesAppended(first: index, last: lastIndex, entries: Array(entries[offset...]))
            follower.replica.apply(.entriesAppended(appended))
            break
        }
        commit(through: min(request.commit, lastIndex), &follower)
    }

    /// Advances a simulated member's commit index, and applies any membership change that's now committed.
    mutating func commit(through index: LogIndex, _ member: inout MemberState) {
        guard index > member.commit else { return }
        member.needsReady = true
        member.replica.apply(.commitAdvanced(CommitAdvanced(commit: index, term: member.replica.term)))
        if member.role == .leader { writeLine(.commit, for: member) }

        guard let changeIndex = newestUnappliedChange(upTo: index, on: member) else { return }
        if let configuration = configurations[changeIndex] {
            applyConfiguration(configuration, at: changeIndex, &member)
        }
    }
}

extension MemberState {
    /// The event that this member would have recorded for a role change.
    func roleChange(to newRole: TraceRole, in term: Term, vote: MemberID) -> RoleChanged {
        let leader = newRole == .leader ? id : .none
        return RoleChanged(
            role: newRole, term: term, vote: vote, leader: leader, commit: replica.commit, last: replica.last)
    }

    /// Becomes a follower in reaction to a message. Only a new term frees up the member's vote.
    fileprivate mutating func becomeFollower(in term: Term) {
        let vote = term == replica.term ? replica.vote : .none
        replica.apply(.roleChanged(roleChange(to: .follower, in: term, vote: vote)))
        role = .follower
        pendingSelfAcknowledgments = []
    }

    /// Updates a leader's record of how much of its log a follower has.
    fileprivate mutating func recordAcknowledgment(_ response: TraceMessage) {
        guard response.index > matchIndex(of: response.from) else { return }
        var progress = ProgressChanged()
        progress.peer = response.from
        progress.match = response.index
        replica.apply(.progressChanged(progress))
    }

    fileprivate mutating func reply(
        to request: TraceMessage, with type: TraceMessageType, index: LogIndex = .zero, reject: Bool = false
    ) {
        var response = TraceMessage()
        response.type = type
        response.from = request.to
        response.to = request.from
        response.term = replica.term
        response.index = index
        response.reject = reject
        unmatchedReplies.append(response)
    }
}
