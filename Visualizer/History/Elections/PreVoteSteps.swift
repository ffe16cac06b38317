// PreVoteSteps.swift: the diagram steps that lead up to a campaign.
//
// A follower that hears nothing from its leader eventually times out. It then runs a pre-vote, a dry run to find out
// whether it could win an election, and only campaigns if a majority says yes:
//
//     last contact with the leader -> timeout -> pre-vote -> campaign (CampaignSteps.swift)
//
// An election's diagram tells that story as a list of steps, and we find them by walking backward from each campaign.
// Each step has an importance: a `.detail` is hidden by default, and a crowded diagram drops the `.minor` steps next.
//
// An event (`Int`) is an index into the history. The events of one boot have consecutive indexes. So a range between
// two of a member's events contains only its own.
//
// READ NEXT  FailedPreVotes.swift

import Identifiers
import Trace

extension ElectionEpisode {
    /// The role change that started the pre-vote for `campaign`. Nil if there was no pre-vote.
    func preVoteEvent(before campaign: Int) -> Int? {
        guard !isTransfer(campaign), let roleChange = history.roleChange(before: campaign) else { return nil }
        return history.payload(RoleChanged.self, at: roleChange)?.role == .preCandidate ? roleChange : nil
    }

    /// Whether the leader asked for `campaign` in order to transfer its leadership.
    func isTransfer(_ campaign: Int) -> Bool {
        guard let cause = history.cause(of: campaign) else { return false }
        return history.content(cause.event)?.type == .timeoutNow
    }

    /// The election timeout that caused `roleChange`. Nil if something else did.
    func timeoutEvent(before roleChange: Int) -> Int? {
        let cause = history.cause(of: roleChange)?.event
        return history.payload(TimeoutFired.self, at: cause) == nil ? nil : cause
    }

    /// The event in which a member last heard from its leader. Nil if a later one could be missing from the trace.
    func lastContact(before timeout: Int) -> Int? {
        // The message must be from the current term, since a deposed leader's messages don't reset the timer.
        let term = history.payload(TimeoutFired.self, at: timeout)?.term
        let contact = history.earlier(than: timeout, within: Self.searchLimit).first { event in
            guard let message = history.content(event) else { return false }
            return [.app, .heartbeat, .snap].contains(message.type) && message.term == term
        }
        guard let contact, history.content(contact)?.to == history.member(at: timeout) else { return nil }
        return history.hasEveryEvent(from: contact, to: timeout) ? contact : nil
    }

    /// The steps that lead up to `campaign`. For a losing candidate, we only show the timeout.
    func steps(leadingTo campaign: Int, isWinner: Bool) -> [EpisodeStep] {
        let preVote = preVoteEvent(before: campaign)
        var steps: [EpisodeStep] = []
        if let timeout = timeoutEvent(before: preVote ?? campaign) {
            steps = timeoutSteps(at: timeout, isWinner: isWinner)
        }
        guard let preVote, isWinner else { return steps }

        // A successful pre-vote is routine, so it's normally a detail. But if we found no timeout, it's the only step
        // that shows how the election began.
        let importance: EpisodeStep.Importance = steps.isEmpty ? .minor : .detail
        let round = broadcast(after: preVote)
        var step = history.step(.preVote, at: preVote, importance, outgoing: round.requests + round.replies)
        step.markLateMessages(after: history.instant(of: campaign))
        steps.append(step)
        return steps
    }

    /// The step for a timeout. For the winner, it's usually preceded by one for the leader's last message.
    private func timeoutSteps(at timeout: Int, isWinner: Bool) -> [EpisodeStep] {
        let importance: EpisodeStep.Importance = isWinner ? .essential : .minor
        guard let contact = lastContact(before: timeout) else {
            // We can't tell how long the leader had been silent.
            return [history.step(.timeout(nil), at: timeout, importance)]
        }
        let hasTimedOutBefore = (contact..<timeout).contains { history.payload(TimeoutFired.self, at: $0) != nil }
        if hasTimedOutBefore { return [history.step(.repeatedTimeout, at: timeout, importance)] }

        let silence = measureSilence(from: contact, to: timeout)
        let timeoutStep = history.step(.timeout(silence), at: timeout, importance)
        guard isWinner, let leader = silence?.leader else { return [timeoutStep] }

        // A killed leader may not have recorded sending its last message, which would then appear to come after the
        // crash. We leave the contact out in that case, or if it was well before this episode.
        let contactStep = history.step(.lastContact(leader: leader), at: contact, .detail, incoming: [contact])
        let appearsAfterCrash = contactStep.incoming.contains {
            history.clusterState(at: $0.sent.moment).obstacle(of: leader) == .down
        }
        guard !appearsAfterCrash, contactStep.moment > period.lowerBound - Self.shortDelay else { return [timeoutStep] }
        return [contactStep, timeoutStep]
    }

    /// How long the leader had been silent when a follower timed out. Nil if the trace has no timestamps.
    private func measureSilence(from contact: Int, to timeout: Int) -> EpisodeStep.Silence? {
        guard let leader = history.content(contact)?.from, let nanoseconds = history.elapsed(from: contact, to: timeout)
        else { return nil }

        // A follower whose connection to the leader closes forgets that leader, and times out sooner than usual.
        let forgotLeader = (contact..<timeout).contains {
            history.payload(LeaderKnown.self, at: $0)?.leader == MemberID.none
        }

        // We only say so if the timeout came before a normal one could have. The member's `symptomThreshold` is a safe
        // bound for that, because it's always less than the election timeout.
        let boot = history.boots[history.boot(of: timeout)]
        let isEarly = nanoseconds < history.symptomThreshold(of: boot)
        return EpisodeStep.Silence(leader: leader, nanoseconds: nanoseconds, isShortened: forgotLeader && isEarly)
    }
}
