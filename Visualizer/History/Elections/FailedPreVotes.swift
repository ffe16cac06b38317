// FailedPreVotes.swift: the diagram steps for pre-votes that led to no campaign.
//
// A member that can't reach a quorum runs a pre-vote every second or two, for as long as the fault lasts. Showing them
// all would bury the rest of the election, so we keep each member's first failure in each term, and only draw the
// messages of the very first one:
//
//     n2   pre-vote fails    drawn with its requests, and a step for each voter that rejects it
//     n3   pre-vote fails    drawn without messages
//     n2   pre-vote fails    left out, because n2 has already failed in this term
//     n3   wins
//     n1   pre-vote fails    left out, because the election is over
//
// READ NEXT  ElectionDetails.swift

import Identifiers
import Trace

extension ElectionEpisode {
    /// A voter handles a request right away, so we only search this many events for its decision or its reply.
    static let voterSearchLimit = 5

    var failedPreVoteSteps: [EpisodeStep] {
        var steps: [EpisodeStep] = []
        for preVote in failuresToShow {
            let isFirst = steps.isEmpty
            let noMessages = Broadcast()
            let round = isFirst ? broadcast(after: preVote) : noMessages
            steps += failureSteps(of: preVote, showing: round, importance(ofFailure: preVote, isFirst: isFirst))
        }
        return steps
    }

    /// The event that starts each member's first unsuccessful pre-vote in each term, until someone wins.
    private var failuresToShow: [Int] {
        // An episode's events are grouped into stages. Its last pre-vote may lead to a campaign in a later episode.
        let preVotes = stages.filter { $0.kind == .preVote }.flatMap(\.events)
        let campaigns = (stages + laterStages).filter(\.isCampaign).flatMap(\.events)
        let successfulPreVotes = campaigns.compactMap { preVoteEvent(before: $0) }

        var lastShownTerms: [MemberID: Term] = [:]
        var failures: [Int] = []
        for preVote in preVotes where !successfulPreVotes.contains(preVote) {
            guard let term = history.payload(RoleChanged.self, at: preVote)?.term else { continue }
            let member = history.member(at: preVote)
            guard lastShownTerms[member] != term else { continue }
            if let wait = timeUntilVictory(from: preVote), wait < 0 { break }
            lastShownTerms[member] = term
            failures.append(preVote)
        }
        return failures
    }

    /// The time from an event until the election was won, which is negative for a later event. Nil if nobody won.
    private func timeUntilVictory(from event: Int) -> Int64? {
        guard let election else { return nil }
        return history.moment(of: election.firstEvent) - history.moment(of: event)
    }

    private func importance(ofFailure preVote: Int, isFirst: Bool) -> EpisodeStep.Importance {
        // A failure explains little if someone wins soon afterward.
        if let wait = timeUntilVictory(from: preVote), wait < Self.shortDelay { return .detail }

        // The first failure stands for the others, but it matters less if real campaigns failed too.
        return isFirst && failedTerms == 0 ? .major : .minor
    }

    /// The step for one unsuccessful pre-vote, followed by one for each voter that rejected it.
    private func failureSteps(of preVote: Int, showing round: Broadcast, _ importance: EpisodeStep.Importance)
        -> [EpisodeStep]
    {
        let nextRoleChange = history.roleChange(after: preVote)
        let kind: EpisodeStep.Kind = isKnownToHaveFailed(preVote) ? .preVoteFailed : .preVote
        let grants = round.replies.filter { history.content($0)?.reject == false }
        var step = history.step(kind, at: preVote, importance, outgoing: round.requests + grants)
        step.markLateMessages(after: nextRoleChange.map(history.instant))
        return [step] + rejectionSteps(of: round, before: nextRoleChange, importance)
    }

    /// Whether a pre-vote that we found no campaign for really failed. The evidence may just be incomplete.
    private func isKnownToHaveFailed(_ preVote: Int) -> Bool {
        // If the member's next role is leader, it did campaign, and that event is missing.
        if let nextRole = history.payload(RoleChanged.self, at: history.roleChange(after: preVote))?.role {
            return nextRole != .leader
        }

        // If the traces end right after the pre-vote began, it's too early to tell.
        return history.span.upperBound - history.moment(of: preVote) > Self.shortDelay
    }

    /// A step for each voter that received a request from `round` before the event `end`, and rejected or ignored it.
    private func rejectionSteps(of round: Broadcast, before end: Int?, _ importance: EpisodeStep.Importance)
        -> [EpisodeStep]
    {
        // Stop searching at the voter's next message, since a decision after that is about another request.
        let stopKinds = EventKinds(VoteDecided.kind, VoteIgnored.kind, RaftMessageReceived.kind)
        return round.requests.compactMap { request in
            guard let received = history.message(sentAt: request)?.receiveEvent else { return nil }
            if let end, !history.isDisplayed(received, before: end) { return nil }

            let voterEvents = history.events(after: received, limit: Self.voterSearchLimit)
            let decision = voterEvents.first { history.isAny(of: stopKinds, $0) }
            guard let decision, let rejection = voteRejections[decision] else { return nil }

            let candidate = history.member(at: request)
            let replies = round.replies.filter { history.content($0)?.from == history.member(at: decision) }
            return history.step(.voteRejected(of: candidate, rejection), at: decision, importance, outgoing: replies)
        }
    }
}
