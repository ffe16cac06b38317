// ElectionSteps.swift: the diagram steps for an election, found by following its terms.
//
//     fault -> timeout -> [pre-vote] -> campaign -> votes -> won -> first commit
//
// This file assembles the list, finds what disturbed the cluster, and works out where the time went. The steps from
// the timeout onward are built in PreVoteSteps.swift and CampaignSteps.swift.
//
// An event (`Int`) is an index into the history, a moment is a clock-corrected timestamp in nanoseconds, and a phase is
// an interval in which no member's state changes. Several functions take `changes`, which are the steps for all of the
// run's state changes (`changeSteps`).
//
// READ NEXT  PreVoteSteps.swift

import Identifiers
import Trace

extension ElectionEpisode {
    /// On an election's time scale, we treat things that are this many nanoseconds apart as close together.
    static let shortDelay = CausalHistory.linkReportWindow

    /// Builds the election's steps, given the run's phases and the changes between them.
    package func stepList(_ phases: [Interval<Phase>], _ changes: [EpisodeStep]) -> StepList {
        let causes = causes(changes)
        var steps = rankedBackgroundSteps(changes, causes: causes) + failedPreVoteSteps
        for stage in stages {
            switch stage.kind {
            case .campaign(let term): steps += stage.events.flatMap { campaignSteps(at: $0, in: term) }
            case .votes(let term): steps += stage.events.flatMap { voteSteps(at: $0, in: term) }
            case .elected(let term): steps += stage.events.flatMap { victorySteps(at: $0, in: term, stage: stage) }
            default: break
            }
        }
        var list = StepList(steps, addingInitialPhase(to: phases))
        list.markLateMessages(after: list.steps.last?.instant)

        // The last recovery before the victory may be what made it possible.
        if let victory = election?.firstEvent {
            list.promoteLastChange { $0.isRecovery && $0.moment <= history.moment(of: victory) }
        }

        let mainCause = causes.first { $0.change?.affectsLeader == true } ?? causes.last
        list.longestWait = longestWait(in: list, since: mainCause)
        return list
    }

    /// A simulated member can start and campaign at the same moment, so that no phase shows it as a follower. If the
    /// episode begins with the run, we therefore prepend a phase with the members' initial roles.
    private func addingInitialPhase(to phases: [Interval<Phase>]) -> [Interval<Phase>] {
        guard let first = phases.first, first.start == start else { return phases }
        var initialPhase = first.value
        for (member, replica) in stages[0].before {
            initialPhase.members[member]?.role = replica.role
            initialPhase.members[member]?.term = replica.term
        }
        return [Interval(start - 1, start, initialPhase)] + phases
    }

    // MARK: - What disturbed the cluster

    /// The episode's faults, recoveries, leadership transfers, membership changes and step-downs, oldest first.
    package func backgroundSteps(_ changes: [EpisodeStep]) -> [EpisodeStep] {
        let faultsAndRecoveries = changes.filter { step in
            guard period.contains(step.moment), let change = step.change else { return false }
            return change.isFault || change.isRecovery
        }

        // After the last stage, recoveries still belong to this episode, but we stop at the first new fault.
        let lastStageEnd = history.moment(of: lastStage.lastEvent)
        let relevant = faultsAndRecoveries.prefix { $0.moment <= lastStageEnd || $0.change?.isRecovery == true }
        return (relevant + stages.compactMap(backgroundStep)).sorted { $0.instant < $1.instant }
    }

    /// Up to two steps that the diagram's headline should name as the episode's causes, oldest first.
    package func causes(_ changes: [EpisodeStep]) -> [EpisodeStep] {
        var earlierSteps = backgroundSteps(changes)
        if let victory = stages.first(where: \.isElection)?.firstEvent {
            earlierSteps.removeAll { $0.instant >= history.instant(of: victory) }
        }

        // A step-down is usually an effect, so we only name one if there's nothing else. We also skip faults that
        // were only discovered because of the election.
        let disturbances = earlierSteps.filter { step in
            if case .stepDown = step.kind { return false }
            guard let change = step.change else { return true }
            return change.isFault && !change.isLateDiscovery
        }
        guard let latest = disturbances.last else {
            let stepDowns = earlierSteps.filter { $0.change == nil }
            return Array(stepDowns.prefix(1))
        }

        // This step already says that the disk was the reason for the transfer.
        if case .transfer(_, .overdueDisk) = latest.kind { return [latest] }

        // When faults overlap, the traces rarely prove which one mattered. Besides the latest, we name one that hit
        // the leader or, failing that, one whose member hadn't recovered yet.
        let older = disturbances.dropLast()
        if let leaderFault = older.last(where: { $0.change?.affectsLeader == true }) { return [leaderFault, latest] }
        let recoveries = earlierSteps.filter { $0.change?.isRecovery == true && $0.instant < latest.instant }
        let ongoing = older.last { fault in
            !recoveries.contains { $0.member == fault.member && fault.instant < $0.instant }
        }
        guard let ongoing else { return [latest] }
        return [ongoing, latest]
    }

    /// The background steps with their importance set, which determines what a crowded diagram omits. The causes must
    /// stay. Changes after the victory matter little, unless they involve an old leader that hasn't stepped down.
    private func rankedBackgroundSteps(_ changes: [EpisodeStep], causes: [EpisodeStep]) -> [EpisodeStep] {
        backgroundSteps(changes).map { step in
            var step = step
            if causes.contains(where: { $0.instant == step.instant && $0.member == step.member }) {
                step.importance = .essential
            } else if let election, let change = step.change, step.moment > history.moment(of: election.firstEvent) {
                let involvesStaleLeader = change.members.contains { $0 == staleLeader?.member }
                if !involvesStaleLeader { step.importance = .minor }
            }
            return step
        }
    }

    /// The step for a leadership transfer, membership change or step-down. Nil for any other stage.
    private func backgroundStep(for stage: ElectionStage) -> EpisodeStep? {
        if let target = transferTarget(in: stage) { return transferStep(for: stage, to: target) }
        if let configuration = history.payload(ConfigurationChanged.self, at: stage.firstEvent)?.configuration {
            return history.step(.membership(change(in: stage), configuration), at: stage.firstEvent, .major)
        }
        return stage.isStepDown ? stepDownStep(for: stage) : nil
    }

    private func transferStep(for stage: ElectionStage, to target: MemberID) -> EpisodeStep {
        // Find the message that tells the target to campaign, ignoring one for another target or a later episode.
        let request = history.events(after: stage.firstEvent, limit: Self.searchLimit).first {
            history.content($0)?.type == .timeoutNow
        }
        var outgoing: [Int] = []
        if let request, history.content(request)?.to == target, period.contains(history.moment(of: request)) {
            outgoing = [request]
        }
        let kind = EpisodeStep.Kind.transfer(to: target, stepDownReason(of: stage))
        return history.step(kind, at: stage.firstEvent, .major, outgoing: outgoing)
    }

    private func stepDownStep(for stage: ElectionStage) -> EpisodeStep {
        let event = stage.firstEvent
        let reason = stepDownReason(of: stage)

        // Show the message that told the leader about a later term, unless it was sent long ago or is a vote request,
        // which is already drawn with its campaign.
        var incoming: [Int] = []
        if case .laterTerm = reason, let cause = history.cause(of: event)?.event, history.content(cause)?.type != .vote
        {
            incoming = [cause]
        }
        var step = history.step(.stepDown(reason), at: event, .major, incoming: incoming)
        step.incoming.removeAll { history.moment(of: event) - $0.sent.moment > Self.shortDelay }
        return step
    }

    // MARK: - Where the time went

    /// The longest wait between `cause` and the victory (CriticalPath.swift). Nil if nobody won, or we can't tell.
    private func longestWait(in list: StepList, since cause: EpisodeStep?) -> Wait? {
        guard let victory = election?.firstEvent, let campaign = history.roleChange(before: victory) else { return nil }
        let waiting = Interval(waitStart(in: list, cause: cause), history.moment(of: victory), ())
        var chain = CriticalPath(from: waiting.start, to: history.moment(of: victory), history, list.phases)

        // The election may have been held up by too few running voters, or by a leader waiting for its disk.
        if let shortage = longestVoterShortage(in: list.phases, during: waiting) {
            chain.add(.winner, until: shortage.start)
            chain.add(shortage.value, until: shortage.end)
        }
        let transfer = stages.last { $0.kind == .transfer }
        if let transfer, case .overdueDisk = stepDownReason(of: transfer) {
            chain.wait(for: .fsync([history.member(at: transfer.firstEvent)]), until: transfer.firstEvent)
        }

        // The winner's election timer only explains the time since it was last reset.
        let attemptStart = preVote(before: campaign) ?? campaign
        if let timeout = timeout(before: attemptStart) {
            let resetKinds = EventKinds(RoleChanged.kind, RaftStarted.kind, TimeoutFired.kind)
            let reset = history.events(before: timeout, limit: .max).first { history.isAny(of: resetKinds, $0) }
            if let reset { chain.wait(for: .winner, until: reset) }
            if let contact = lastContact(before: timeout) { chain.wait(for: .winner, until: contact) }
            chain.wait(for: .electionTimer(history.member(at: victory)), until: timeout)
        }
        chain.wait(for: .unknown, until: attemptStart)
        chain.wait(for: .votes, until: victory)
        return chain.longestWait
    }

    /// The moment at which the cluster began waiting for a new leader.
    private func waitStart(in list: StepList, cause: EpisodeStep?) -> Int64 {
        guard let cause else { return list.origin }
        guard case .transfer(_, .overdueDisk) = cause.kind else { return cause.moment }

        // The problem began when the leader's disk stalled, not when the leader reacted.
        let diskStall = list.steps.last {
            $0.change?.kind == .impaired(.waitingForDisk) && $0.member == cause.member && $0.moment < cause.moment
        }
        return diskStall?.moment ?? cause.moment
    }

    /// The longest interval overlapping `time` in which too few voters were running to elect anyone.
    private func longestVoterShortage(in phases: [Interval<Phase>], during time: Interval<Void>)
        -> Interval<Wait.Reason>?
    {
        guard let voters else { return nil }
        let overlapping = phases.filter { $0.end > time.start && $0.start < time.end }
        let shortages = overlapping.joined { phase -> Wait.Reason? in
            let running = voters.count { voter in
                // Without evidence to the contrary, we assume that a voter is running.
                guard let state = phase.members[voter], state.presence != .unknown else { return true }
                return state.isUp && !state.isFrozen
            }
            let hasQuorum = 2 * running > voters.count
            return hasQuorum ? nil : .members(running: running, of: voters.count)
        }
        return shortages.max { $0.length < $1.length }
    }
}
