// Campaigns.swift: what each step of an election consists of (messages, votes, faults that end), and why it happened.
//
// READ NEXT  Tally.swift

package import Identifiers
package import Trace

/// The requests that a member sent to all others when it took a role, and the replies that it waited for.
package struct Broadcast {
    /// The change of role.
    package let change: Int
    /// One of the requests.
    package let request: TraceMessage
    package fileprivate(set) var fates: [MemberID: Fate] = [:]
    package fileprivate(set) var granted: [MemberID] = []
    package fileprivate(set) var refused: [MemberID] = []
    fileprivate var receipts: [Int] = []
}

package struct Ballot {
    package let voter: MemberID
    package let candidate: MemberID
    /// Nil if the vote was granted.
    package let refusal: Refusal?
    /// What became of the reply.
    package let fate: Fate
    package let waitedForDisk: Bool
}

package enum MemberChange {
    case removal(MemberID), newLearner(MemberID), newVoter(MemberID)

    package var member: MemberID {
        switch self {
        case .removal(let member), .newLearner(let member), .newVoter(let member): member
        }
    }
}

/// Why a member campaigned, handed over or stepped down.
package enum Motive {
    case silence(of: MemberID, nanoseconds: Int64?)
    case closedConnection(to: MemberID)
    /// It has tried before, while no majority could answer.
    case stillNoLeader
    case askedByLeader, askedByClient, stopping, overdueDisk, lostMajority
    case laterTerm(Term, from: MemberID)
}

extension ElectionEpisode {
    /// The pre-votes, the votes or the first append that follow a change of role.
    package func broadcast(after change: Int) -> Broadcast? {
        let replies: [TraceMessageType: TraceMessageType] = [.preVote: .preVoteResp, .vote: .voteResp, .app: .appResp]
        let ends = EventKinds(RoleChanged.kind, CommitAdvanced.kind)
        var found: Broadcast?
        for event in history.events(after: change, limit: 2000).prefix(while: { !history.isAny(of: ends, $0) }) {
            if let sent = history.payload(RaftMessageSent.self, at: event)?.message, replies[sent.type] != nil {
                guard history.departure(of: event) != nil, found?.fates[sent.to] == nil else { continue }
                found = found ?? Broadcast(change: change, request: sent)
                found?.fates[sent.to] = history.promptFate(of: event)
                if found?.fates[sent.to] == .received, let receipt = history.partner(of: event) {
                    found?.receipts.append(receipt)
                }
            } else if let reply = history.payload(RaftMessageReceived.self, at: event)?.message, let known = found,
                reply.type == replies[known.request.type], reply.reject || reply.term == known.request.term,
                !(known.granted + known.refused).contains(reply.from)
            {
                found?.fates[reply.from] = .received
                if reply.reject { found?.refused.append(reply.from) } else { found?.granted.append(reply.from) }
            }
        }
        return found
    }

    /// Whether the next message after an event waited for a disk that hung.
    package func isHeldByDisk(after event: Int) -> Bool {
        history.events(after: event, limit: 10).lazy.compactMap(history.message).first.map(history.isStuck) ?? false
    }

    /// The broadcast of the role that a member had before a change: the one whose replies have caused it.
    package func broadcast(before change: Int) -> Broadcast? {
        let earlier = history.earlier(than: change, within: 2000)
        return earlier.first { history.payload(RoleChanged.self, at: $0) != nil }.flatMap { broadcast(after: $0) }
    }

    /// Why receivers of a request for votes or pre-votes have not granted it.
    package func refusals(of round: Broadcast) -> [(voter: MemberID, refusal: Refusal)] {
        let decisions = EventKinds(VoteDecided.kind, VoteIgnored.kind, RaftMessageReceived.kind)
        return round.receipts.compactMap { receipt in
            let decision = history.events(after: receipt, limit: 5).first { history.isAny(of: decisions, $0) }
            return decision.flatMap { allRefusals[$0] }.map { (history.member(at: receipt), $0) }
        }
    }

    /// The members whose votes reached the winner of a term only after its election.
    package func lateVoters(in election: ElectionStep, _ term: Term) -> [MemberID] {
        let winner = history.member(at: election.events[0])
        let counted = supporters(in: election)
        return steps.filter { $0.kind == .votes(term) }.flatMap(ballots)
            .filter {
                $0.candidate == winner && $0.refusal == nil && $0.fate == .received && !counted.contains($0.voter)
            }
            .map(\.voter)
    }

    /// The members whose votes have elected the leader of a step.
    package func supporters(in election: ElectionStep) -> [MemberID] {
        guard let tally = history.tallies(in: [election]).first else { return [] }
        // A student's program does not report what it counts, but the trace has the votes that it has received.
        return tally.supporters + (tally.replies.isEmpty ? broadcast(before: election.events[0])?.granted ?? [] : [])
    }

    /// Whether the winner's own trace shows that it took office with too few votes.
    package var lacksVotes: Bool {
        guard let election, let winner, case .elected(let term) = election.kind, !history.isInferred(winner),
            !history.isExcerpt || broadcast(before: election.events[0]) != nil,
            steps.contains(where: { $0.kind == .campaign(term) && $0.events.map(history.member).contains(winner) })
        else { return false }
        return 2 * supporters(in: election).count <= election.before[winner]?.configuration.voters.count ?? 0
    }

    /// The decisions in a step of the kind `votes`.
    package func ballots(in step: ElectionStep) -> [Ballot] {
        step.events.compactMap { event in
            guard let vote = history.payload(VoteDecided.self, at: event) else { return nil }
            let reply = history.events(after: event, limit: 5).first { history.content($0)?.type == .voteResp }
            return Ballot(
                voter: history.member(at: event), candidate: vote.candidate, refusal: allRefusals[event],
                fate: reply.map(history.promptFate) ?? .notRecorded,
                waitedForDisk: reply.flatMap(history.message)?.isHeld ?? false)
        }
    }

    /// The last entry of each running member at the beginning of a step, as far as the traces show it.
    package func logEnds(at step: ElectionStep) -> [MemberID: (index: LogIndex, term: Term)] {
        history.state(at: history.cut(through: step.events[0])).replicas.compactMapValues { log in
            guard log.activity == .running, !history.isInferred(log.member) else { return nil }
            return log.entries.last.map { (log.last, $0.term) }
        }
    }

    /// Nil unless the step changes exactly one member.
    package func change(in step: ElectionStep) -> MemberChange? {
        guard let new = history.payload(ConfigurationChanged.self, at: step.events[0])?.configuration,
            let old = step.before[history.member(at: step.events[0])]?.configuration, !old.voters.isEmpty,
            new.outgoing.isEmpty
        else { return nil }
        let removed = Set(old.voters + old.outgoing + old.learners).subtracting(new.voters + new.learners)
        let changes =
            removed.map(MemberChange.removal) + Set(new.learners).subtracting(old.learners).map(MemberChange.newLearner)
            + Set(new.voters).subtracting(old.voters).map(MemberChange.newVoter)
        return changes.count == 1 ? changes[0] : nil
    }

    /// The event that cuts the last link of a step, if that was noticeably later than the first.
    package func lateCut(in step: ElectionStep) -> Int? {
        let cuts = step.faults.filter { step.events.contains($0.begin) }
        let last = cuts.last { cut in
            guard case .link(let peer) = cut.target else { return false }
            return !Fault.isCut(cut.member, from: peer, by: step.faults.filter { $0.since < cut.since })
        }
        return last.flatMap { history.isNoticeablyLater($0.begin, than: step.events[0]) ? $0.begin : nil }
    }

    /// The faults of a disk that began during the pause with which a step begins.
    package func diskFaults(duringPauseOf step: ElectionStep) -> [Fault] {
        history.faults.filter { fault in
            fault.target.isDisk
                && history.ownFaults(after: fault.begin).contains { history.isPause($0) && $0.begin == step.events[0] }
        }
    }

    /// The obstacles that end in a step of the kind `repair`, each with its first event.
    package func ends(in step: ElectionStep) -> [(obstacle: Obstacle, members: [MemberID], event: Int)] {
        var ends: [(obstacle: Obstacle, members: [MemberID], event: Int)] = []
        for event in step.events {
            let obstacle: Obstacle =
                switch history.payload(FaultInjected.self, at: event)?.fault {
                case nil: .down
                case .resume: .paused
                case .linksCut, .linksHealed: .partitioned
                default: .slowDisk
                }
            if let known = ends.lastIndex(where: { $0.obstacle == obstacle }),
                obstacle != .down || !history.isNoticeablyLater(event, than: ends[known].event)
            {
                ends[known].members.append(history.member(at: event))
            } else {
                ends.append((obstacle, [history.member(at: event)], event))
            }
        }
        return ends
    }

    /// The member to which the leader hands over in this step.
    package func successor(in step: ElectionStep) -> MemberID? {
        history.payload(TransferChanged.self, at: step.events[0])?.target
    }

    /// Whether a step is a failed transfer. A successor that receives the request campaigns at once, without pre-votes.
    package func hasFailed(_ step: ElectionStep) -> Bool {
        guard let successor = successor(in: step), history.isLongAgo(step.events[0]) else { return false }
        let next = (steps + later).drop { $0.events != step.events }.first(where: \.isCampaign)
        guard let campaign = next?.events.first(where: { history.member(at: $0) == successor }) else {
            return !history.mayContinue
        }
        return history.payload(VoteCounted.self, at: history.cause(of: campaign)?.event) != nil
    }

    /// The reason for the first event of a step. Nil if the traces do not show it.
    package func motive(of step: ElectionStep) -> Motive? {
        let event = step.events[0]
        if step.isCampaign, waitsForRepair, !steps.contains(where: { $0.kind == .transfer && !hasFailed($0) }) {
            return .stillNoLeader
        }
        if step.isCampaign || step.kind == .asking { return motive(ofCampaign: event) }
        let cause = history.cause(of: event)?.event
        if history.payload(DiskOverdue.self, at: cause) != nil { return .overdueDisk }
        if history.payload(QuorumLost.self, at: cause) != nil { return .lostMajority }
        guard step.kind == .transfer else {
            guard let message = cause.flatMap(history.content), step.kind != .stepDown(message.term) else { return nil }
            return .laterTerm(message.term, from: message.from)
        }
        let requests = history.events(before: event, limit: 50).compactMap {
            history.payload(RequestReceived.self, at: $0)
        }
        if requests.contains(where: { $0.method == .moveLeader }) { return .askedByClient }
        return history.faults.contains { history.handover(before: $0.begin) == event } ? .stopping : nil
    }

    private func motive(ofCampaign campaign: Int) -> Motive? {
        guard let first = history.cause(of: campaign) else { return nil }
        for cause in sequence(first: first, next: { history.cause(of: $0.event) }).prefix(12) {
            if history.content(cause.event)?.type == .timeoutNow { return .askedByLeader }
            guard case .silence(let leader, let nanoseconds) = cause.link else { continue }
            // A member forgets its leader when the connection closes, which is what the end of a process causes.
            let known = history.events(before: campaign, limit: 2000).lazy
                .compactMap { history.payload(LeaderKnown.self, at: $0) }.first
            let isClosed = known?.leader == MemberID.none && history.isEnding(cause.event)
            return isClosed ? .closedConnection(to: leader) : .silence(of: leader, nanoseconds: nanoseconds)
        }
        return nil
    }

    package var claims: [Claim] {
        guard let election, let winner, case .elected(let term) = election.kind else { return [] }
        let votes = supporters(in: election).map { Claim.voted($0, for: winner, term, granted: true) }
        return [.elected(winner, term, true)] + votes
            + (rival.map { [.leads($0.member, $0.term, at: election.events[0])] } ?? [])
    }
}
