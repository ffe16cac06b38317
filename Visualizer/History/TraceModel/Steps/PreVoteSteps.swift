// PreVoteSteps.swift: the diagram steps that lead up to a campaign.
//
// A follower that hears nothing from its leader eventually times out. It then runs a pre-vote, a dry run to find out
// whether it could win an election, and only campaigns if a majority says yes:
//
//     last contact with the leader -> timeout -> pre-vote -> campaign (CampaignSteps.swift)
//
// We find these steps by walking backward from each campaign. Failed pre-votes lead to no campaign, so they're
// collected separately. An event (`Int`) is an index into the history, and a step's importance determines how soon a
// crowded diagram omits it.
//
// READ NEXT  CampaignSteps.swift

import Identifiers
import Trace

extension ElectionEpisode {
    /// A voter decides and replies right away, so we only search this many events for either action.
    static let voterSearchLimit = 5

    // MARK: - Walking back from a campaign

    /// The role change that started the pre-vote for `campaign`. Nil if there was no pre-vote.
    func preVote(before campaign: Int) -> Int? {
        guard !isTransfer(campaign), let roleChange = history.roleChange(before: campaign) else { return nil }
        return history.payload(RoleChanged.self, at: roleChange)?.role == .preCandidate ? roleChange : nil
    }

    /// Whether the leader asked for `campaign` in order to transfer its leadership.
    func isTransfer(_ campaign: Int) -> Bool {
        guard let cause = history.cause(of: campaign) else { return false }
        return history.content(cause.event)?.type == .timeoutNow
    }

    /// The election timeout that caused `roleChange`. Nil if something else did.
    func timeout(before roleChange: Int) -> Int? {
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
        let preVote = preVote(before: campaign)
        var steps: [EpisodeStep] = []
        if let timeout = timeout(before: preVote ?? campaign) { steps = timeoutSteps(at: timeout, isWinner: isWinner) }
        if let preVote, isWinner {
            let round = broadcast(after: preVote)
            let importance: EpisodeStep.Importance = steps.isEmpty ? .minor : .detail
            var step = history.step(.preVote, at: preVote, importance, outgoing: round.requests + round.replies)
            step.markLateMessages(after: history.instant(of: campaign))
            steps.append(step)
        }
        return steps
    }

    /// The step for a timeout. For the winner, it's usually preceded by one for the leader's last message.
    private func timeoutSteps(at timeout: Int, isWinner: Bool) -> [EpisodeStep] {
        let importance: EpisodeStep.Importance = isWinner ? .essential : .minor
        guard let contact = lastContact(before: timeout) else {
            return [history.step(.timeout(nil), at: timeout, importance)]
        }
        let hasTimedOutBefore = (contact..<timeout).contains { history.payload(TimeoutFired.self, at: $0) != nil }
        if hasTimedOutBefore { return [history.step(.repeatedTimeout, at: timeout, importance)] }

        let silence = silence(from: contact, to: timeout)
        let timeoutStep = history.step(.timeout(silence), at: timeout, importance)
        guard isWinner, let leader = silence?.leader else { return [timeoutStep] }

        // A killed leader may not have recorded sending its last message, which would then appear to come after the
        // crash. We leave the contact out in that case, or if it was well before this episode.
        let contactStep = history.step(.lastContact(leader: leader), at: contact, .detail, incoming: [contact])
        let appearsAfterCrash = contactStep.incoming.contains {
            history.phase(at: $0.sent.moment).obstacle(of: leader) == .down
        }
        guard !appearsAfterCrash, contactStep.moment > period.lowerBound - Self.shortDelay else { return [timeoutStep] }
        return [contactStep, timeoutStep]
    }

    /// How long the leader had been silent when a follower timed out. Nil if the trace has no timestamps.
    private func silence(from contact: Int, to timeout: Int) -> EpisodeStep.Silence? {
        guard let leader = history.content(contact)?.from, let nanoseconds = history.elapsed(from: contact, to: timeout)
        else { return nil }

        // A follower whose connection to the leader closes forgets that leader, and times out sooner than usual.
        let forgotLeader = (contact..<timeout).contains {
            history.payload(LeaderKnown.self, at: $0)?.leader == MemberID.none
        }
        let isEarly = nanoseconds < history.symptomThreshold(of: history.lanes[history.lane(of: timeout)])
        return EpisodeStep.Silence(leader: leader, nanoseconds: nanoseconds, isShortened: forgotLeader && isEarly)
    }

    // MARK: - Failed pre-votes

    /// The pre-votes that led to no campaign. A member without a quorum retries every second or two for as long as the
    /// fault lasts, so we only show its first failure in each term, and none after the election has been won.
    var failedPreVoteSteps: [EpisodeStep] {
        let campaigns = (stages + laterStages).filter(\.isCampaign).flatMap(\.events)
        let successfulPreVotes = campaigns.compactMap(preVote)
        let preVotes = stages.filter { $0.kind == .preVote }.flatMap(\.events)

        var lastShownTerms: [MemberID: Term] = [:]
        var steps: [EpisodeStep] = []
        for preVote in preVotes where !successfulPreVotes.contains(preVote) {
            guard let term = history.payload(RoleChanged.self, at: preVote)?.term else { continue }
            let member = history.member(at: preVote)
            guard lastShownTerms[member] != term else { continue }
            lastShownTerms[member] = term

            var timeUntilVictory = Int64.max
            if let election { timeUntilVictory = history.moment(of: election.firstEvent) - history.moment(of: preVote) }
            if timeUntilVictory < 0 { break }

            // The first failure stands for the others, so only it is drawn with its messages. It matters less if real
            // campaigns failed too, and no failure explains much if someone wins soon afterward.
            let isFirstFailure = steps.isEmpty
            var importance: EpisodeStep.Importance = isFirstFailure && failedTerms == 0 ? .major : .minor
            if timeUntilVictory < Self.shortDelay { importance = .detail }
            let round = isFirstFailure ? broadcast(after: preVote) : Broadcast()
            steps += failureSteps(of: preVote, showing: round, importance)
        }
        return steps
    }

    /// The step for one unsuccessful pre-vote, followed by one for each voter that rejected it.
    private func failureSteps(of preVote: Int, showing round: Broadcast, _ importance: EpisodeStep.Importance)
        -> [EpisodeStep]
    {
        // If the traces end right after the pre-vote began, it's too early to call it a failure.
        let nextRoleChange = history.roleChange(after: preVote)
        let hasFailed: Bool
        if let nextRole = history.payload(RoleChanged.self, at: nextRoleChange)?.role {
            hasFailed = nextRole != .leader
        } else {
            hasFailed = history.span.upperBound - history.moment(of: preVote) > Self.shortDelay
        }

        let grants = round.replies.filter { history.content($0)?.reject == false }
        let kind: EpisodeStep.Kind = hasFailed ? .preVoteFailed : .preVote
        var step = history.step(kind, at: preVote, importance, outgoing: round.requests + grants)
        step.markLateMessages(after: nextRoleChange.map(history.instant))
        return [step] + rejectionSteps(of: round, before: nextRoleChange, importance)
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
