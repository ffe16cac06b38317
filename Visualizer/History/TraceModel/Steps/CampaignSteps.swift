// CampaignSteps.swift: the steps from an election timeout to a new leader's first commit.
//
// A member without a quorum repeats its pre-vote every second or two, for as long as the fault lasts. Only its first
// failure in each term gets a step, and none after the victory.
//
// READ NEXT  RepairSteps.swift

import Identifiers
import Trace

extension ElectionEpisode {
    // MARK: Timeouts and pre-votes

    /// The start of the pre-vote that led to a campaign, if there was one.
    func preVote(before campaign: Int) -> Int? {
        guard !isTransfer(campaign), let change = history.roleChange(before: campaign) else { return nil }
        return history.payload(RoleChanged.self, at: change)?.role == .preCandidate ? change : nil
    }

    private func isTransfer(_ campaign: Int) -> Bool {
        history.cause(of: campaign).flatMap { history.content($0.event) }?.type == .timeoutNow
    }

    func timeout(before change: Int) -> Int? {
        let cause = history.cause(of: change)?.event
        return history.payload(TimeoutFired.self, at: cause) == nil ? nil : cause
    }

    /// The last message that a member received from its leader. Nil if a later one could be missing from the trace.
    func lastContact(before timeout: Int) -> Int? {
        // A deposed leader's messages don't reset the timer.
        let term = history.payload(TimeoutFired.self, at: timeout)?.term
        let last = history.earlier(than: timeout, within: Self.searchLimit).first {
            [.app, .heartbeat, .snap].contains(history.content($0)?.type) && history.content($0)?.term == term
        }
        guard let last, history.content(last)?.to == history.member(at: timeout),
            history.sequences[timeout] &- history.sequences[last] == UInt64(timeout - last)
        else { return nil }
        return last
    }

    /// A timeout, and the message that started its timer.
    private func timerSteps(at timeout: Int, isDecisive: Bool) -> [EpisodeStep] {
        let importance: EpisodeStep.Importance = isDecisive ? .essential : .minor
        let contact = lastContact(before: timeout)
        let since = contact.map { $0..<timeout } ?? timeout..<timeout
        if since.contains(where: { history.payload(TimeoutFired.self, at: $0) != nil }) {
            return [history.step(.repeatedTimeout, at: timeout, importance)]
        }
        guard let contact, let leader = history.content(contact)?.from,
            let nanoseconds = history.elapsed(from: contact, to: timeout)
        else {
            return [history.step(.timeout(nil), at: timeout, importance)]
        }

        let hasForgotten = since.contains { history.payload(LeaderKnown.self, at: $0)?.leader == MemberID.none }
        let isEarly = nanoseconds < history.symptomThreshold(of: history.lanes[history.lane(of: timeout)])
        let silence = EpisodeStep.Silence(
            leader: leader, nanoseconds: nanoseconds, isShortened: hasForgotten && isEarly)
        let step = history.step(.timeout(silence), at: timeout, importance)

        // A killed leader may not have recorded its last message, and then we can't place it before the crash.
        let last = history.step(.lastContact(leader: leader), at: contact, .detail, incoming: [contact])
        let isPlaced = last.incoming.allSatisfy { history.phase(at: $0.sent.moment).obstacle(of: leader) != .down }
        return isDecisive && isPlaced && last.moment > period.lowerBound - CausalHistory.linkReportWindow
            ? [last, step] : [step]
    }

    /// The steps that lead up to a campaign.
    private func timeoutSteps(before campaign: Int, isDecisive: Bool) -> [EpisodeStep] {
        let preVote = preVote(before: campaign)
        var steps = timeout(before: preVote ?? campaign).map { timerSteps(at: $0, isDecisive: isDecisive) } ?? []
        if let preVote, isDecisive {
            let round = broadcast(after: preVote)
            var step = history.step(
                .preVote, at: preVote, steps.isEmpty ? .minor : .detail, outgoing: round.requests + round.replies)
            step.outgoing = step.outgoing.map { $0.asOf(history.instant(of: campaign)) }
            steps.append(step)
        }
        return steps
    }

    var failedPreVoteSteps: [EpisodeStep] {
        let successful = (stages + laterStages).filter(\.isCampaign).flatMap(\.events).compactMap(preVote)
        var lastTerms: [MemberID: Term] = [:]
        var steps: [EpisodeStep] = []
        for event in stages.filter({ $0.kind == .preVote }).flatMap(\.events) where !successful.contains(event) {
            guard let term = history.payload(RoleChanged.self, at: event)?.term,
                lastTerms.updateValue(term, forKey: history.member(at: event)) != term
            else { continue }

            // The first failure stands for the others, so only it gets its messages. If somebody wins soon afterward,
            // even that one explains little.
            let wait = election.map { history.moment(of: $0.events[0]) - history.moment(of: event) } ?? .max
            if wait < 0 { break }
            let round = steps.isEmpty ? broadcast(after: event) : Broadcast()
            let importance: EpisodeStep.Importance =
                wait < CausalHistory.linkReportWindow ? .detail : steps.isEmpty && failedTerms == 0 ? .major : .minor
            let end = history.roleChange(after: event)
            let nextRole = history.payload(RoleChanged.self, at: end)?.role
            let isOver =
                nextRole.map { $0 != .leader }
                ?? (history.span.upperBound - history.moment(of: event) > CausalHistory.linkReportWindow)
            let granted = round.replies.filter { history.content($0)?.reject == false }
            var step = history.step(
                isOver ? .preVoteFailed : .preVote, at: event, importance, outgoing: round.requests + granted)
            step.outgoing = step.outgoing.map { $0.asOf(end.map(history.instant)) }
            steps += [step] + refusalSteps(of: round, before: end, importance)
        }
        return steps
    }

    private func refusalSteps(of round: Broadcast, before end: Int?, _ importance: EpisodeStep.Importance)
        -> [EpisodeStep]
    {
        let decisions = EventKinds(VoteDecided.kind, VoteIgnored.kind, RaftMessageReceived.kind)
        return round.requests.compactMap { request in
            guard let receipt = history.message(sentAt: request)?.receiveEvent,
                end.map({ history.isDisplayed(receipt, before: $0) }) ?? true,
                let decision = history.events(after: receipt, limit: 5).first(where: {
                    history.isAny(of: decisions, $0)
                }),
                let refusal = allRefusals[decision]
            else { return nil }
            let reply = round.replies.filter { history.content($0)?.from == history.member(at: decision) }
            return history.step(
                .refusal(of: history.member(at: request), refusal), at: decision, importance, outgoing: reply)
        }
    }

    // MARK: Votes

    private func isWinner(_ member: MemberID, of term: Term) -> Bool {
        stages.contains { $0.kind == .elected(term) && $0.events.map(history.member).contains(member) }
    }

    func campaignSteps(at event: Int, _ term: Term) -> [EpisodeStep] {
        let isDecisive = isWinner(history.member(at: event), of: term)
        let requests = broadcast(after: event).requests
        var step = history.step(
            .campaign(term, isTransfer: isTransfer(event)), at: event,
            isDecisive ? .essential : failedTerms == 1 ? .decisive : .major, outgoing: requests)
        step.outgoing = step.outgoing.map { $0.asOf(history.roleChange(after: event).map(history.instant)) }
        return timeoutSteps(before: event, isDecisive: isDecisive) + saving(step, before: requests.first)
    }

    func voteSteps(at event: Int, _ term: Term) -> [EpisodeStep] {
        guard let vote = history.payload(VoteDecided.self, at: event), vote.candidate != history.member(at: event)
        else { return [] }
        let reply = history.events(after: event, limit: 5).first { history.content($0)?.type == .voteResp }
        let outgoing = reply.map { [$0] } ?? []
        if let refusal = allRefusals[event] {
            // That a rival candidate refuses goes without saying.
            let isObvious = vote.vote == history.member(at: event) || isWinner(vote.candidate, of: term)
            return [
                history.step(
                    .refusal(of: vote.candidate, refusal), at: event, isObvious ? .minor : .major, outgoing: outgoing)
            ]
        }

        // The votes that completed the majority are drawn as they arrive, with the victory.
        var step = history.step(.vote(for: vote.candidate, term), at: event, .major, outgoing: outgoing)
        if isWinner(vote.candidate, of: term), let victory = stages.first(where: { $0.kind == .elected(term) }) {
            let won = history.instant(of: victory.lastEvent)
            step.outgoing = step.outgoing.map { $0.asOf(won) }.filter { !$0.arrived(justBefore: won) }
            step.importance =
                step.outgoing.contains(where: \.isLate) ? .detail : step.outgoing.isEmpty ? .minor : .decisive
        }
        return saving(step, before: reply)
    }

    /// A vote must be on disk before any message reveals it. If that took long, the fsync gets a step of its own.
    private func saving(_ vote: EpisodeStep, before sending: Int?) -> [EpisodeStep] {
        guard let message = sending.flatMap(history.message(sentAt:)), message.waitedForFsync else { return [vote] }
        var vote = vote
        let fsync = history.fsync(from: vote.event ?? message.sendEvent, to: message.departure)
        guard let departure = message.departure, period.contains(history.moment(of: departure)) else {
            guard message.receiveEvent == nil || message.departure != nil, !history.isExcerpt else { return [vote] }
            var unsaved = history.step(.voteUnsaved, at: message.sendEvent, vote.importance)
            unsaved.fsync = fsync
            vote.outgoing = []
            return [vote, unsaved]
        }
        guard history.isNoticeablyLater(departure, than: message.sendEvent) else {
            vote.fsync = fsync
            return [vote]
        }
        var saved = history.step(.voteSaved, at: departure, vote.importance == .minor ? .major : vote.importance)
        saved.fsync = fsync
        swap(&saved.outgoing, &vote.outgoing)
        return [vote, saved]
    }

    func victorySteps(at event: Int, _ term: Term, _ stage: ElectionStage) -> [EpisodeStep] {
        let replies = history.roleChange(before: event).map { broadcast(after: $0).replies } ?? []
        let votes = replies.filter { history.content($0)?.reject == false }
        let appends = broadcast(after: event)
        var victory = history.step(
            .won(term, count(ofVotesAt: event, stage)), at: event, incoming: votes, outgoing: appends.requests)

        victory.incoming.removeAll { !$0.arrived(justBefore: history.instant(of: event)) }

        // A leader can't serve anything until it has committed an entry of its own term (§5.4.2, §8). If events are
        // missing in between, the next commit that we see may not be the first.
        let ends = EventKinds(CommitAdvanced.kind, RoleChanged.kind)
        guard let next = history.events(after: event, limit: .max).first(where: { history.isAny(of: ends, $0) }),
            let commit = history.payload(CommitAdvanced.self, at: next), period.contains(history.moment(of: next)),
            history.sequences[next] &- history.sequences[event] == UInt64(next - event), !history.isSuspended(next)
        else { return [victory] }
        victory.outgoing = victory.outgoing.map { $0.asOf(history.instant(of: next)) }
        let acknowledgments = history.acknowledgments(before: next)
        return [
            victory,
            history.step(
                .firstCommit(commit.commit, term), at: next, failedTerms > 0 ? .minor : .major,
                incoming: acknowledgments),
        ]
    }
}
