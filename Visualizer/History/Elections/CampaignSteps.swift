// CampaignSteps.swift: the diagram steps from a campaign to the new leader's first commit.
//
//     campaign       A candidate starts a new term, votes for itself and requests the others' votes.
//     vote           Each voter grants or rejects the request. It fsyncs its vote before replying.
//     won            With a majority, the candidate becomes the leader and sends its first appends.
//     first commit   A majority has acknowledged them, so the leader can serve requests.
//
// Each function takes an event, which is an index into the history, and returns the steps for it. Most of the work is
// deciding which step a message is drawn with, so that it appears only once, and how important each step is, since a
// crowded diagram omits the least important ones.
//
// READ NEXT  PreVoteSteps.swift, or Captions.swift to see how a diagram words these steps

import Identifiers
import Trace

extension ElectionEpisode {
    private func hasWon(_ member: MemberID, in term: Term) -> Bool {
        stages.contains { $0.kind == .elected(term) && $0.events.map(history.member).contains(member) }
    }

    /// The steps for a member becoming a candidate, including the timeout and pre-vote that led to it.
    func campaignSteps(at campaign: Int, in term: Term) -> [EpisodeStep] {
        // A single failed term explains why the election took longer. With several, we can afford to omit some.
        let isWinner = hasWon(history.member(at: campaign), in: term)
        let loserImportance: EpisodeStep.Importance = failedTerms == 1 ? .decisive : .major
        let importance = isWinner ? .essential : loserImportance

        let requests = broadcast(after: campaign).requests
        let kind = EpisodeStep.Kind.campaign(term, isTransfer: isTransfer(campaign))
        var step = history.step(kind, at: campaign, importance, outgoing: requests)
        step.markLateMessages(after: history.endOfRole(heldAt: campaign))
        return steps(leadingTo: campaign, isWinner: isWinner) + addingFsync(to: step, before: requests.first)
    }

    /// The steps for a voter's decision. Empty for a candidate's own vote, which is part of its campaign step.
    func voteSteps(at event: Int, in term: Term) -> [EpisodeStep] {
        let voter = history.member(at: event)
        guard let decision = history.payload(VoteDecided.self, at: event), decision.candidate != voter else {
            return []
        }
        let candidate = decision.candidate
        let reply = history.events(after: event, limit: Self.voterSearchLimit).first {
            history.content($0)?.type == .voteResp
        }
        let outgoing: [Int] = if let reply { [reply] } else { [] }

        // A rejection explains little if the voter is a candidate itself, or if the candidate won anyway.
        if let rejection = voteRejections[event] {
            let votedForItself = decision.vote == voter
            let importance: EpisodeStep.Importance = votedForItself || hasWon(candidate, in: term) ? .minor : .major
            return [history.step(.voteRejected(of: candidate, rejection), at: event, importance, outgoing: outgoing)]
        }

        var step = history.step(.vote(for: candidate, term), at: event, .major, outgoing: outgoing)
        if hasWon(candidate, in: term), let victoryStage = stages.first(where: { $0.kind == .elected(term) }) {
            // A reply that arrived just before the victory is drawn with the victory, which makes this step easy to
            // omit. A later one made no difference. Any other reply is only visible here.
            let victory = history.instant(of: victoryStage.lastEvent)
            step.markLateMessages(after: victory)
            step.outgoing.removeAll { $0.arrived(justBefore: victory) }
            if step.outgoing.isEmpty {
                step.importance = .minor
            } else if step.outgoing.contains(where: \.isLate) {
                step.importance = .detail
            } else {
                step.importance = .decisive
            }
        }
        return addingFsync(to: step, before: reply)
    }

    /// A vote must be on disk before any message reveals it. Returns `vote` along with the fsync that the message in
    /// `sendEvent` waited for, which gets its own step if it was slow or didn't finish.
    private func addingFsync(to vote: EpisodeStep, before sendEvent: Int?) -> [EpisodeStep] {
        guard let sendEvent, let message = history.message(sentAt: sendEvent), message.waitedForFsync else {
            return [vote]
        }
        var vote = vote
        let fsync = history.fsync(from: vote.event ?? sendEvent, to: message.departure)

        // If the fsync didn't finish during the episode, the message didn't leave. We can only say so if the fsync's
        // end isn't simply missing from what we've read of the trace.
        guard let departure = message.departure, period.contains(history.moment(of: departure)) else {
            let leftUnrecorded = message.departure == nil && message.receiveEvent != nil
            if leftUnrecorded || history.isExcerpt { return [vote] }
            var unsaved = history.step(.voteUnsaved, at: sendEvent, vote.importance)
            unsaved.fsync = fsync
            vote.outgoing = []
            return [vote, unsaved]
        }

        guard history.isNoticeablyLater(departure, than: sendEvent) else {
            vote.fsync = fsync
            return [vote]
        }

        // The fsync was slow, so the messages move to the step at which it finished.
        var saved = history.step(.voteSaved, at: departure, vote.importance == .minor ? .major : vote.importance)
        saved.fsync = fsync
        saved.outgoing = vote.outgoing
        vote.outgoing = []
        return [vote, saved]
    }

    /// The steps for a candidate becoming the leader and committing its first entry.
    func victorySteps(at victory: Int, in term: Term, stage: ElectionStage) -> [EpisodeStep] {
        var grants: [Int] = []
        if let campaign = history.roleChange(before: victory) {
            grants = broadcast(after: campaign).replies.filter { history.content($0)?.reject == false }
        }
        let appends = broadcast(after: victory).requests
        let votes = winningVotes(at: victory, in: stage)
        var victoryStep = history.step(.won(term, votes), at: victory, incoming: grants, outgoing: appends)

        // Earlier replies are drawn with their votes (`voteSteps`).
        victoryStep.incoming.removeAll { !$0.arrived(justBefore: history.instant(of: victory)) }

        guard let commitStep = firstCommitStep(after: victory, in: term) else { return [victoryStep] }
        victoryStep.markLateMessages(after: commitStep.instant)
        return [victoryStep, commitStep]
    }

    /// A leader can't complete writes or linearizable reads until it has committed an entry from its own term (Raft
    /// paper, 5.4.2 and 8). Returns the step for that commit, or nil if the episode doesn't show it.
    private func firstCommitStep(after victory: Int, in term: Term) -> EpisodeStep? {
        let commitOrStepDown = EventKinds(CommitAdvanced.kind, RoleChanged.kind)
        let event = history.events(after: victory, limit: .max).first { history.isAny(of: commitOrStepDown, $0) }
        guard let event, let index = history.payload(CommitAdvanced.self, at: event)?.commit else { return nil }
        guard period.contains(history.moment(of: event)), !history.isSuspended(event) else { return nil }

        // After a gap in the trace, the next commit that we see may not be the first.
        guard history.hasEveryEvent(from: victory, to: event) else { return nil }

        let importance: EpisodeStep.Importance = failedTerms > 0 ? .minor : .major
        let acknowledgments = history.acknowledgments(before: event)
        return history.step(.firstCommit(index, term), at: event, importance, incoming: acknowledgments)
    }
}

extension CausalHistory {
    /// The receive events for the replies that allowed a new leader's first commit, at most one per follower.
    func acknowledgments(before commit: Int) -> [Int] {
        guard let index = payload(CommitAdvanced.self, at: commit)?.commit, let victory = roleChange(before: commit)
        else { return [] }
        var senders: Set<MemberID> = []
        return (victory..<commit).filter { event in
            guard let reply = payload(RaftMessageReceived.self, at: event)?.message else { return false }
            let acknowledgesEntry = reply.type == .appResp && !reply.reject && reply.index >= index
            return acknowledgesEntry && senders.insert(reply.from).inserted
        }
    }
}
