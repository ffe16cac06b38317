// ElectionSteps.swift: the steps of an election, found by following its terms.
//
//     fault -> timeout -> [pre-vote] -> campaign -> votes -> won -> first commit
//
// This file has what disturbed the cluster and where the time went. The rest is in CampaignSteps.swift.
//
// READ NEXT  CampaignSteps.swift

import Identifiers
import Trace

extension ElectionEpisode {
    /// `changes` are the steps that `changeSteps` found in `phases`.
    package func stepList(_ phases: [Interval<Phase>], _ changes: [EpisodeStep]) -> StepList {
        var steps = disturbanceSteps(changes) + failedPreVoteSteps
        for stage in stages {
            switch stage.kind {
            case .campaign(let term): steps += stage.events.flatMap { campaignSteps(at: $0, term) }
            case .votes(let term): steps += stage.events.flatMap { voteSteps(at: $0, term) }
            case .elected(let term): steps += stage.events.flatMap { victorySteps(at: $0, term, stage) }
            default: break
            }
        }
        var list = StepList(steps, startingPhase(before: phases) + phases)
        list.markLateMessages(after: list.steps.last?.instant)
        if let won = election?.events[0] {
            list.promoteLastChange { $0.isRecovery && $0.moment <= history.moment(of: won) }
        }
        let causes = causes(changes)
        list.longestWait = longestWait(
            in: list, since: causes.first { $0.change?.affectsLeader == true } ?? causes.last)
        return list
    }

    /// A simulated member can start and campaign in the same moment, so that no phase has it as a follower.
    private func startingPhase(before phases: [Interval<Phase>]) -> [Interval<Phase>] {
        guard var phase = phases.first?.value, phases[0].start == start else { return [] }
        for (member, replica) in stages[0].before {
            phase.members[member]?.role = replica.role
            phase.members[member]?.term = replica.term
        }
        return [Interval(start - 1, start, phase)]
    }

    // MARK: What disturbed the cluster

    /// The one or two steps that a headline should name. When faults overlap, the traces rarely prove which one
    /// mattered, so we take the last one and, of the earlier ones, preferably one that hit the leader.
    package func causes(_ changes: [EpisodeStep]) -> [EpisodeStep] {
        let decided = stages.first(where: \.isElection).map { history.instant(of: $0.events[0]) }
        let earlier = backgroundSteps(changes).filter { step in decided.map { step.instant < $0 } ?? true }
        let disturbances = earlier.filter { step in
            if case .stepDown = step.kind { return false }
            return step.change.map { $0.isFault && !$0.isLateDiscovery } ?? true
        }
        guard let last = disturbances.last else { return Array(earlier.filter { $0.change == nil }.prefix(1)) }

        // Such a transfer names its own cause.
        if case .transfer(_, .overdueDisk) = last.kind { return [last] }

        let others = disturbances.dropLast()
        let lasting = others.filter { fault in
            !earlier.contains {
                $0.change?.isRecovery == true && $0.member == fault.member && fault.instant < $0.instant
                    && $0.instant < last.instant
            }
        }
        let other = others.last { $0.change?.affectsLeader == true } ?? lasting.last
        return (other.map { [$0] } ?? []) + [last]
    }

    private func disturbanceSteps(_ changes: [EpisodeStep]) -> [EpisodeStep] {
        let causes = causes(changes)
        let decided = election.map { history.moment(of: $0.events[0]) } ?? .max
        return backgroundSteps(changes).map { step in
            var step = step
            if step.moment > decided, step.change != nil,
                step.change?.members.contains(where: { $0 == staleLeader?.member }) != true
            {
                step.importance = .minor
            }

            if causes.contains(where: { $0.instant == step.instant && $0.member == step.member }) {
                step.importance = .essential
            }
            return step
        }
    }

    /// Faults, recoveries, transfers, membership changes and leaders that step down, oldest first.
    package func backgroundSteps(_ changes: [EpisodeStep]) -> [EpisodeStep] {
        // After the last stage, recoveries still belong to this episode. A new fault is another story.
        let lastStage = history.moment(of: stages[stages.count - 1].lastEvent)
        let own = changes.filter {
            period.contains($0.moment) && ($0.change?.isFault == true || $0.change?.isRecovery == true)
        }
        let faults = own.prefix { $0.moment <= lastStage || $0.change?.isRecovery == true }
        return (faults + stages.compactMap(step)).sorted { $0.instant < $1.instant }
    }

    private func step(for stage: ElectionStage) -> EpisodeStep? {
        let event = stage.events[0]
        if let successor = transferTarget(in: stage) {
            let command = history.events(after: event, limit: Self.searchLimit).first {
                history.content($0)?.type == .timeoutNow
            }
            let sent = command.flatMap {
                history.content($0)?.to == successor && period.contains(history.moment(of: $0)) ? [$0] : nil
            }
            return history.step(
                .transfer(to: successor, stepDownReason(of: stage)), at: event, .major, outgoing: sent ?? [])
        }
        if let new = history.payload(ConfigurationChanged.self, at: event) {
            return history.step(.membership(change(in: stage), new.configuration), at: event, .major)
        }
        guard stage.isStepDown else { return nil }
        guard case .laterTerm = stepDownReason(of: stage) else {
            return history.step(.stepDown(stepDownReason(of: stage)), at: event, .major)
        }

        // A vote request is already drawn with its campaign.
        let input = history.cause(of: event)?.event
        let news = input.flatMap { [nil, .vote].contains(history.content($0)?.type) ? nil : [$0] } ?? []
        var step = history.step(.stepDown(stepDownReason(of: stage)), at: event, .major, incoming: news)
        step.incoming.removeAll { history.moment(of: event) - $0.sent.moment > CausalHistory.linkReportWindow }
        return step
    }

    // MARK: Where the time went

    private func longestWait(in list: StepList, since cause: EpisodeStep?) -> Wait? {
        guard let won = election?.events[0], let campaign = history.roleChange(before: won) else { return nil }
        let winner = history.member(at: won)
        let start = preVote(before: campaign) ?? campaign
        var begin = cause?.moment ?? list.origin
        if case .transfer(_, .overdueDisk) = cause?.kind {
            begin =
                list.steps.last {
                    $0.change?.kind == .impaired(.waitingForDisk) && $0.member == cause?.member && $0.moment < begin
                }?.moment ?? begin
        }
        var chain = CriticalPath(from: begin, to: history.moment(of: won), history, list.phases)

        if let shortage = shortageOfMembers(in: list.phases, during: Interval(begin, history.moment(of: won), ())) {
            chain.add(.winner, until: shortage.start)
            chain.add(shortage.value, until: shortage.end)
        }
        if let transfer = stages.last(where: { $0.kind == .transfer }), case .overdueDisk = stepDownReason(of: transfer)
        {
            chain.wait(for: .fsync([history.member(at: transfer.events[0])]), until: transfer.events[0])
        }

        // The winner's timer only explains the time since it was last reset.
        if let timeout = timeout(before: start) {
            let resets = EventKinds(RoleChanged.kind, RaftStarted.kind, TimeoutFired.kind)
            let reset = history.events(before: timeout, limit: .max).first { history.isAny(of: resets, $0) }
            for event in [reset, lastContact(before: timeout)].compactMap(\.self) {
                chain.wait(for: .winner, until: event)
            }
            chain.wait(for: .electionTimer(winner), until: timeout)
        }
        chain.wait(for: .unknown, until: start)
        chain.wait(for: .votes, until: won)
        return chain.longestWait
    }

    /// The longest stretch in which too few voters were running to elect anybody.
    private func shortageOfMembers(in phases: [Interval<Phase>], during time: Interval<Void>) -> Interval<Wait.Reason>?
    {
        guard let voters else { return nil }
        let shortages = phases.filter { $0.end > time.start && $0.start < time.end }.joined { phase -> Wait.Reason? in
            let running = voters.count {
                phase.members[$0].map { $0.presence == .unknown || $0.isUp && !$0.isFrozen } ?? true
            }
            return 2 * running > voters.count ? nil : .members(running: running, of: voters.count)
        }
        return shortages.max { $0.length < $1.length }
    }
}

extension CausalHistory {
    /// The replies with which a new leader made its first commit, one from each follower.
    func acknowledgments(before commit: Int) -> [Int] {
        guard let index = payload(CommitAdvanced.self, at: commit)?.commit, let victory = roleChange(before: commit)
        else { return [] }
        var senders: Set<MemberID> = []
        return (victory..<commit).filter { event in
            guard let reply = payload(RaftMessageReceived.self, at: event)?.message else { return false }
            return reply.type == .appResp && !reply.reject && reply.index >= index
                && senders.insert(reply.from).inserted
        }
    }
}
