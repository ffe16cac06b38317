// Campaigns.swift: what each stage of an election consists of, and why it happened.
//
// READ NEXT  VoteTally.swift

package import Identifiers
import Trace

/// The requests that a member sent to all others when it took a role, and the replies that it waited for.
struct Broadcast {
    /// The first sending to each member.
    var requests: [Int] = []
    /// The receipt of each member's first reply.
    var replies: [Int] = []
}

package enum MemberChange {
    case removal(MemberID), newLearner(MemberID), newVoter(MemberID)

    package var member: MemberID {
        switch self {
        case .removal(let member), .newLearner(let member), .newVoter(let member): member
        }
    }
}

/// Why a leader handed over or stepped down.
package enum StepDownReason {
    case clientRequest, stopping, overdueDisk, lostQuorum
    case laterTerm(Term, from: MemberID)
}

extension ElectionEpisode {
    /// How many of a member's events we search for one that belongs to the same election.
    static let searchLimit = 20_000

    /// The pre-votes, the votes or the first append that follow a change of role.
    func broadcast(after change: Int) -> Broadcast {
        let replyTypes: [TraceMessageType: TraceMessageType] = [
            .preVote: .preVoteResp, .vote: .voteResp, .app: .appResp,
        ]
        let end = history.roleChange(after: change) ?? .max
        var found = Broadcast()
        var requests: [MemberID: TraceMessage] = [:]
        var answered: Set<MemberID> = []
        for event in history.events(after: change, limit: Self.searchLimit).prefix(while: { $0 < end }) {
            if let sent = history.payload(RaftMessageSent.self, at: event)?.message {
                guard replyTypes[sent.type] != nil, requests[sent.to] == nil,
                    !history.isNoticeablyLater(event, than: found.requests.first ?? event)
                else { continue }
                requests[sent.to] = sent
                found.requests.append(event)
            } else if let reply = history.content(event), let request = requests[reply.from],
                reply.type == replyTypes[request.type], reply.reject || reply.term == request.term,
                answered.insert(reply.from).inserted
            {
                found.replies.append(event)
            }
        }
        return found
    }

    /// The votes with which a member won. `victory` is one of the stage's events.
    func count(ofVotesAt victory: Int, _ stage: ElectionStage) -> EpisodeStep.QuorumCount {
        let winner = history.member(at: victory)
        let tally = history.tallies(in: [stage]).first { $0.candidate == winner }
        let campaign = history.roleChange(before: victory)

        // A student's program doesn't report what it counts, but the trace has the votes that it received.
        var supporters = tally?.supporters ?? [winner]
        if tally?.replies.isEmpty == true, let campaign {
            supporters += broadcast(after: campaign).replies.compactMap(history.content).filter { !$0.reject }.map(
                \.from)
        }

        // Too few votes only mean something if we've seen the whole campaign and know the voters.
        let configuration = stage.before[winner]?.configuration ?? TraceConfiguration()
        let isKnown =
            campaign != nil && !history.isInferred(winner) && !configuration.voters.isEmpty
            && configuration.outgoing.isEmpty
        return EpisodeStep.QuorumCount(members: supporters, voters: isKnown ? configuration.voters.count : nil)
    }

    /// Whether the winner's own trace shows that it took office with too few votes.
    package var wonWithoutQuorum: Bool {
        guard let election else { return false }
        let count = count(ofVotesAt: election.events[0], election)
        return count.voters != nil && !count.isMajority
    }

    /// Nil unless the stage changes exactly one member.
    package func change(in stage: ElectionStage) -> MemberChange? {
        guard let new = history.payload(ConfigurationChanged.self, at: stage.events[0])?.configuration,
            let old = stage.before[history.member(at: stage.events[0])]?.configuration, !old.voters.isEmpty,
            new.outgoing.isEmpty
        else { return nil }
        let removed = Set(old.voters + old.outgoing + old.learners).subtracting(new.voters + new.learners)
        let changes =
            removed.map(MemberChange.removal) + Set(new.learners).subtracting(old.learners).map(MemberChange.newLearner)
            + Set(new.voters).subtracting(old.voters).map(MemberChange.newVoter)
        return changes.count == 1 ? changes[0] : nil
    }

    /// The member to which the leader hands over in this stage.
    package func transferTarget(in stage: ElectionStage) -> MemberID? {
        history.payload(TransferChanged.self, at: stage.events[0])?.target
    }

    /// Whether a stage is a failed transfer. A successor that receives the request campaigns at once, without pre-votes.
    package func isFailedTransfer(_ stage: ElectionStage) -> Bool {
        guard let successor = transferTarget(in: stage), history.isLongAgo(stage.events[0]) else { return false }
        let next = (stages + laterStages).drop { $0.events != stage.events }.first(where: \.isCampaign)
        guard let campaign = next?.events.first(where: { history.member(at: $0) == successor }) else {
            return !history.mayContinue
        }
        return history.payload(VoteCounted.self, at: history.cause(of: campaign)?.event) != nil
    }

    /// The reason for a transfer or a step-down. Nil if the traces do not show it.
    package func stepDownReason(of stage: ElectionStage) -> StepDownReason? {
        let event = stage.events[0]
        let cause = history.cause(of: event)?.event
        if history.payload(DiskOverdue.self, at: cause) != nil { return .overdueDisk }
        if history.payload(QuorumLost.self, at: cause) != nil { return .lostQuorum }
        guard stage.kind == .transfer else {
            guard let message = cause.flatMap(history.content), stage.kind != .stepDown(message.term) else {
                return nil
            }
            return .laterTerm(message.term, from: message.from)
        }
        let requests = history.events(before: event, limit: 50).compactMap {
            history.payload(RequestReceived.self, at: $0)
        }
        if requests.contains(where: { $0.method == .moveLeader }) { return .clientRequest }
        return history.faults.contains { history.leadershipTransfer(before: $0.begin) == event } ? .stopping : nil
    }

    package var claims: [Claim] {
        guard let election, let winner, case .elected(let term) = election.kind else { return [] }
        let votes = count(ofVotesAt: election.events[0], election).members.map {
            Claim.voted($0, for: winner, term, granted: true)
        }
        return [.elected(winner, term, true)] + votes
            + (staleLeader.map { [.leads($0.member, $0.term, at: election.events[0])] } ?? [])
    }
}
