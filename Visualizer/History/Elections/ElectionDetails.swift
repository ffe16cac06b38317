// ElectionDetails.swift: the details behind each stage of an election.
//
// A stage (ElectionStages.swift) only records that something happened: a member campaigned, won or stepped down. The
// functions here search the events around it for the details that a diagram needs: which messages the member
// exchanged, who voted for it, and why the old leader gave up its role. An event is an index into the history.
//
// READ NEXT  VoteTally.swift

package import Identifiers
import Trace

/// The requests that a member sent to its peers on taking a new role, and their replies.
struct Broadcast {
    /// The send event of the first request to each peer.
    var requests: [Int] = []
    /// The receive event of each peer's first reply.
    var replies: [Int] = []
}

/// A membership change that affects a single member.
package enum MemberChange {
    case removal(MemberID), newLearner(MemberID), newVoter(MemberID)

    package var member: MemberID {
        switch self {
        case .removal(let member), .newLearner(let member), .newVoter(let member): member
        }
    }
}

/// Why a leader transferred its leadership or stepped down.
package enum StepDownReason {
    /// A client asked it to move the leadership.
    case clientRequest
    /// It was shutting down gracefully.
    case stopping
    /// Its disk took too long to finish a write.
    case overdueDisk
    /// It hadn't heard from a majority of the voters.
    case lostQuorum
    /// It received a message from a later term.
    case laterTerm(Term, from: MemberID)
}

/// A leader's attempt to hand its role to another member.
package struct Handover {
    /// The event in which the leader began it.
    package let event: Int
    package let target: MemberID
    /// Nil if the traces don't show why.
    package let reason: StepDownReason?
    package let hasFailed: Bool
}

extension ElectionEpisode {
    /// How many of a member's events we search for one that belongs to the same election. This bounds the cost under
    /// load, at the risk of missing an event that's further away.
    static let searchLimit = 20_000

    /// How many events before a leadership transfer we search for the client request that asked for it.
    private static let moveLeaderSearchLimit = 50

    // MARK: - Messages and votes

    /// The messages that follow a role change: a pre-candidate's pre-vote requests, a candidate's vote requests or a
    /// leader's first appends, and the replies that arrived while the member still had that role.
    func broadcast(after roleChange: Int) -> Broadcast {
        let replyTypes: [TraceMessageType: TraceMessageType] = [
            .preVote: .preVoteResp, .vote: .voteResp, .app: .appResp,
        ]
        let nextRoleChange = history.roleChange(after: roleChange) ?? .max
        var broadcast = Broadcast()
        var requestsByPeer: [MemberID: TraceMessage] = [:]
        var repliedPeers: Set<MemberID> = []
        for event in history.events(after: roleChange, limit: Self.searchLimit) {
            guard event < nextRoleChange else { break }
            if let request = history.payload(RaftMessageSent.self, at: event)?.message {
                guard replyTypes[request.type] != nil, requestsByPeer[request.to] == nil else { continue }

                // A broadcast goes out all at once, so a much later request isn't part of it.
                if let first = broadcast.requests.first, history.isNoticeablyLater(event, than: first) { continue }
                requestsByPeer[request.to] = request
                broadcast.requests.append(event)
            } else if let reply = history.content(event), let request = requestsByPeer[reply.from] {
                // A rejection carries its sender's term, which may differ from the request's.
                let answersRequest =
                    reply.type == replyTypes[request.type] && (reply.reject || reply.term == request.term)
                if answersRequest, repliedPeers.insert(reply.from).inserted { broadcast.replies.append(event) }
            }
        }
        return broadcast
    }

    /// The votes that elected a leader. `victory` is its change to that role, and one of the events in `stage`.
    func winningVotes(at victory: Int, in stage: ElectionStage) -> EpisodeStep.QuorumCount {
        let winner = history.member(at: victory)
        let tally = history.tallies(in: [stage]).first { $0.candidate == winner }
        let campaign = history.roleChange(before: victory)

        // A student's implementation doesn't report the votes it counts, so we fall back on the ones it received.
        var supporters = tally?.supporters ?? [winner]
        if tally?.replies.isEmpty == true, let campaign {
            let replies = broadcast(after: campaign).replies.compactMap(history.content)
            supporters += replies.filter { !$0.reject }.map(\.from)
        }

        // Only give the number of voters if we saw the whole campaign and know that there was a single voter set.
        // Otherwise a legitimate winner could appear to lack a majority.
        let configuration = stage.before[winner]?.configuration ?? TraceConfiguration()
        let sawCampaign = campaign != nil && !history.isInferred(winner)
        let knowsVoters = !configuration.voters.isEmpty && configuration.outgoing.isEmpty
        let voterCount = sawCampaign && knowsVoters ? configuration.voters.count : nil
        return EpisodeStep.QuorumCount(members: supporters, voters: voterCount)
    }

    /// Whether the winner's own trace shows that it became the leader with too few votes.
    package var wonWithoutQuorum: Bool {
        guard let election else { return false }
        let votes = winningVotes(at: election.firstEvent, in: election)
        return votes.voters != nil && !votes.isMajority
    }

    /// What a diagram of this election asserts, for tests to check against the simulator (Claims.swift).
    package var claims: [Claim] {
        guard let election, let winner, case .elected(let term) = election.kind else { return [] }
        var claims = [Claim.elected(winner, term, true)]
        for voter in winningVotes(at: election.firstEvent, in: election).members {
            claims.append(.voted(voter, for: winner, term, granted: true))
        }
        if let staleLeader { claims.append(.leads(staleLeader.member, staleLeader.term, at: election.firstEvent)) }
        return claims
    }

    // MARK: - Membership changes, transfers and step-downs

    /// The membership change in `stage`. Nil unless we know that it affects exactly one member.
    func change(in stage: ElectionStage) -> MemberChange? {
        guard let new = history.payload(ConfigurationChanged.self, at: stage.firstEvent)?.configuration,
            let old = stage.before[history.member(at: stage.firstEvent)]?.configuration
        else { return nil }

        // We can't compare them if the old voters are unknown, or the change is still in its joint configuration.
        guard !old.voters.isEmpty, new.outgoing.isEmpty else { return nil }

        let oldMembers = Set(old.voters + old.outgoing + old.learners)
        var changes = oldMembers.subtracting(new.voters + new.learners).map(MemberChange.removal)
        changes += Set(new.learners).subtracting(old.learners).map(MemberChange.newLearner)
        changes += Set(new.voters).subtracting(old.voters).map(MemberChange.newVoter)
        return changes.count == 1 ? changes[0] : nil
    }

    /// The episode's leadership transfers, oldest first.
    package var handovers: [Handover] {
        stages.compactMap { stage in
            guard let target = transferTarget(in: stage) else { return nil }
            return Handover(
                event: stage.firstEvent, target: target, reason: stepDownReason(of: stage),
                hasFailed: isFailedTransfer(stage))
        }
    }

    /// The member that the leader asks to take over. Nil if `stage` isn't a leadership transfer.
    func transferTarget(in stage: ElectionStage) -> MemberID? {
        history.payload(TransferChanged.self, at: stage.firstEvent)?.target
    }

    /// Whether `stage` is a leadership transfer that the target didn't act on. False if it's too early to tell.
    func isFailedTransfer(_ stage: ElectionStage) -> Bool {
        guard let target = transferTarget(in: stage), history.hadTimeForReply(stage.firstEvent) else { return false }

        // The target should be the next to campaign, though that may be in a part of the traces we haven't read.
        let stagesFromTransfer = (stages + laterStages).drop { $0.events != stage.events }
        let nextCampaigns = stagesFromTransfer.first(where: \.isCampaign)?.events ?? []
        guard let campaign = nextCampaigns.first(where: { history.member(at: $0) == target }) else {
            return !history.mayContinue
        }

        // A target that receives the request skips the pre-vote. If counting a pre-vote is what triggered its
        // campaign, this was an ordinary election.
        return history.payload(VoteCounted.self, at: history.cause(of: campaign)?.event) != nil
    }

    /// The reason for a transfer or step-down stage. Nil if the traces don't show it.
    func stepDownReason(of stage: ElectionStage) -> StepDownReason? {
        let cause = history.cause(of: stage.firstEvent)?.event
        if history.payload(DiskOverdue.self, at: cause) != nil { return .overdueDisk }
        if history.payload(QuorumLost.self, at: cause) != nil { return .lostQuorum }
        if stage.kind == .transfer { return reason(forTransferAt: stage.firstEvent) }

        // A message from the leader's own term doesn't explain why it stepped down.
        guard let cause, let message = history.content(cause), stage.kind != .stepDown(message.term) else { return nil }
        return .laterTerm(message.term, from: message.from)
    }

    /// Deduces the reason for a transfer from a client request just before it, or a graceful stop just after it.
    private func reason(forTransferAt transfer: Int) -> StepDownReason? {
        let wasRequested = history.events(before: transfer, limit: Self.moveLeaderSearchLimit).contains {
            history.request(at: $0)?.method == .moveLeader
        }
        if wasRequested { return .clientRequest }
        let precedesStop = history.faults.contains { history.leadershipTransfer(before: $0.begin) == transfer }
        return precedesStop ? .stopping : nil
    }
}
