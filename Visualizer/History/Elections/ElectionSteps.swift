// ElectionSteps.swift: the diagram steps for an election, found by following its terms.
//
//     fault -> timeout -> [pre-vote] -> campaign -> votes -> won -> first commit
//
// This file assembles the list, finds what disturbed the cluster, and works out where the time went. The steps from
// the timeout onward are built in PreVoteSteps.swift and CampaignSteps.swift.
//
// An event (`Int`) is an index into the history, and a moment is a clock-corrected timestamp in nanoseconds. Several
// functions take `changes`, which are the steps for all of the run's state changes (`changeSteps`).
//
// READ NEXT  CampaignSteps.swift

import Identifiers
import Trace

extension ElectionEpisode {
    /// On an election's time scale, we treat things that are this many nanoseconds apart as close together.
    static let shortDelay = CausalHistory.linkReportWindow

    /// Builds the election's steps, given the run's cluster states and the changes between them.
    package func stepList(_ clusterStates: [Interval<ClusterState>], _ changes: [EpisodeStep]) -> StepList {
        let causes = causes(changes)
        var steps = rankedBackgroundSteps(changes, causes: causes) + failedPreVoteSteps
        for stage in stages {
            switch stage.kind {
            case .campaign(let term): steps += stage.events.flatMap { campaignSteps(at: $0, in: term) }
            case .votes(let term): steps += stage.events.flatMap { voteSteps(at: $0, in: term) }
            case .elected(let term): steps += stage.events.flatMap { victorySteps(at: $0, in: term, stage: stage) }
            case .membershipChange: steps += replicationSteps(ofChangeAt: stage.firstEvent)
            default: break
            }
        }
        var list = StepList(steps, addingInitialState(to: clusterStates))
        list.markLateMessages(after: list.steps.last?.instant)

        // The last recovery before the victory may be what made it possible.
        if let victory = election?.firstEvent {
            list.promoteLastChange { $0.isRecovery && $0.moment <= history.moment(of: victory) }
        }

        let mainCause = causes.first { $0.change?.affectsLeader == true } ?? causes.last
        measureDelay(in: &list, since: mainCause)
        return list
    }

    /// A simulated member can start and campaign at the same moment, so that no cluster state shows it as a follower.
    /// If the episode begins with the run, we therefore prepend a cluster state with the members' initial roles.
    private func addingInitialState(to clusterStates: [Interval<ClusterState>]) -> [Interval<ClusterState>] {
        guard let first = clusterStates.first, first.start == start else { return clusterStates }
        var initialState = first.value
        for (member, replica) in stages[0].before {
            initialState.members[member]?.role = replica.role
            initialState.members[member]?.term = replica.term
        }
        return [Interval(start - 1, start, initialState)] + clusterStates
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
    private func causes(_ changes: [EpisodeStep]) -> [EpisodeStep] {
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

    /// The steps that the headline tells before the outcome, oldest first: the causes, and the last recovery that the
    /// outcome depended on. Without it, "n2 crashed. n3 crashed. n1 was elected" would suggest that n1 won on its own.
    package func headlineSteps(_ changes: [EpisodeStep]) -> [EpisodeStep] {
        let causes = causes(changes)
        guard let firstCause = causes.first, let lastCause = causes.last else { return [] }
        let recoveries = backgroundSteps(changes).filter {
            $0.change?.isRecovery == true && $0.moment >= firstCause.moment
        }
        guard let election else {
            guard causes.count > 1, let last = recoveries.last, last.moment >= lastCause.moment else { return causes }
            return causes + [last]
        }

        // If we can't date the victory, we can't say that it came after a recovery.
        if lateWitness != nil { return causes }

        let supporters = winningVotes(at: election.firstEvent, in: election).members
        let helpful = recoveries.filter { step in
            let involvesSupporter = step.change?.members.contains(where: supporters.contains) == true
            return involvesSupporter && step.moment <= history.moment(of: election.firstEvent)
        }
        let endOfCause = helpful.last { step in causes.contains { $0.member == step.member } }
        if let recovery = endOfCause ?? helpful.last { return (causes + [recovery]).sorted { $0.instant < $1.instant } }

        // A member that voted must have come back. If the traces don't show when, we only state the outcome.
        let lacksRecovery = causes.contains { $0.change?.stopsMember == true && supporters.contains($0.member) }
        return lacksRecovery && causes.count > 1 ? [] : causes
    }

    /// The step that the timeline marks with this episode's number: the first thing that went wrong before the outcome.
    package func firstProblem(_ changes: [EpisodeStep]) -> EpisodeStep? {
        let end = episode.end
        return backgroundSteps(changes).first { $0.moment <= end && $0.change?.isRecovery != true }
    }

    /// The event that the timeline marks if nothing is known to have gone wrong: the victory, or else the first stage.
    package var mainEvent: Int { (election ?? stages[0]).firstEvent }

    func markedMoment(_ changes: [EpisodeStep]) -> Int64 {
        firstProblem(changes)?.moment ?? history.moment(of: mainEvent)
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

    /// A membership change is a log entry, which the leader replicates like a write. These are the steps for that, as
    /// details. Empty unless the member that applied the change in `event` had appended and committed it.
    private func replicationSteps(ofChangeAt event: Int) -> [EpisodeStep] {
        guard let index = history.payload(ConfigurationChanged.self, at: event)?.index else { return [] }
        let appendEvent = history.earlier(than: event, within: Self.searchLimit).first {
            history.payload(EntriesAppended.self, at: $0)?.term(at: index) != nil
        }
        guard let appendEvent, let leader = history.roles(after: appendEvent)[history.member(at: event)] else {
            return []
        }

        // In the course's Raft, a change takes effect as soon as it's appended, and `index` isn't the change's entry.
        guard history.payload(EntriesAppended.self, at: event - 1) == nil else { return [] }

        let request = RequestReceived(method: .memberChange, call: 0, sizeBytes: 0)
        let write = history.writeEvents(ofEntry: index, leader.term, appendedAt: appendEvent, for: request)
        guard leader.role == .leader, history.isCommittedByItsLeader(write), let commit = write.committed else {
            return []
        }

        // The old voters decide whether the change is committed. We leave out the joint case, which has two sets.
        let voters = leader.configuration.voters
        let quorum = EpisodeStep.QuorumCount(members: write.holders.filter(voters.contains), voters: voters.count)
        guard commit < event, quorum.isMajority, leader.configuration.outgoing.isEmpty else { return [] }
        let appends = write.followers.map(\.firstSent).filter { $0 < commit }
        let replies = write.followers.filter { quorum.members.contains($0.member) }.compactMap(\.replyReceived)
        return [
            history.step(.appendChange(index), at: appendEvent, .detail, outgoing: appends),
            history.step(.commit(index, quorum), at: commit, .detail, incoming: replies),
        ]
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

    /// Works out what the time between `cause` and the victory was spent on (CriticalPath.swift).
    private func measureDelay(in list: inout StepList, since cause: EpisodeStep?) {
        guard let victory = election?.firstEvent, lateWitness == nil else { return }
        let winner = history.member(at: victory)
        let campaign = history.roleChange(before: victory) ?? victory
        let attemptStart = preVoteEvent(before: campaign) ?? campaign
        let timeout = timeoutEvent(before: attemptStart)
        let timerStart = timeout.flatMap(timerReset)
        let overdueWrite = overdueDiskWrite

        // A leader only reacts to its disk once a write is overdue, so that wait begins before the reaction.
        var start = waitStart(in: list, cause: cause)
        if let overdueWrite { start = history.moment(of: overdueWrite.issued) }

        var chain = CriticalPath(from: start, to: history.moment(of: victory), history, list.clusterStates)
        chain.addBlockage(of: winner, voters: voters ?? [], until: victory)
        if let overdueWrite {
            let leader = history.member(at: overdueWrite.issued)
            chain.add(.fsync([leader]), from: overdueWrite.issued, to: overdueWrite.reported)
        }
        chain.add(.electionTimer(winner), from: timerStart, to: timeout)
        list.longestWait = chain.longestWait

        // The steps themselves show where the time went during the winning attempt, and any attempts that failed.
        if failedTerms == 0, failedPreVoteSteps.isEmpty {
            list.unexplainedDelay = chain.unexplainedDelay(before: history.moment(of: attemptStart))
        }
    }

    /// The moment at which the cluster began waiting for a new leader, which can be before the diagram's first step.
    private func waitStart(in list: StepList, cause: EpisodeStep?) -> Int64 {
        // With several faults, the outage may have begun with an earlier one.
        if let cause {
            let outage = list.clusterStates.periods(where: \.isOutage).first { $0.contains(cause.moment) }
            return outage?.start ?? cause.moment
        }

        // If we don't know what happened to the leader, we go by when a follower stopped hearing from it.
        let silence = history.symptoms.last { symptom in
            symptom.value.kind == .leaderSilent && symptom.contains(list.origin - Self.shortDelay)
        }
        return silence?.start ?? list.origin
    }

    /// The event that last reset the election timer before `timeout`. Nil if it may be missing from the trace.
    private func timerReset(before timeout: Int) -> Int? {
        let resetKinds = EventKinds(RoleChanged.kind, RaftStarted.kind, TimeoutFired.kind)
        let ownReset = history.earlier(than: timeout, within: Self.searchLimit).first {
            history.isAny(of: resetKinds, $0)
        }
        return [ownReset, lastContact(before: timeout)].compactMap(\.self).max()
    }

    /// If the leader gave up because of its disk, the events in which it issued the WAL write and reported it overdue.
    private var overdueDiskWrite: (issued: Int, reported: Int)? {
        let causes = stages.compactMap { history.cause(of: $0.firstEvent)?.event }
        guard let reported = causes.first(where: { history.payload(DiskOverdue.self, at: $0) != nil }) else {
            return nil
        }

        // Tickets number the WAL writes. We want the oldest one that no fsync has covered.
        let newestFirst = Array(history.earlier(than: reported, within: Self.searchLimit))
        let lastFsync = newestFirst.first { history.payload(WriteDurable.self, at: $0) != nil }
        let durableTicket = history.payload(WriteDurable.self, at: lastFsync)?.ticket ?? 0
        let oldestPending = newestFirst.last {
            (history.payload(WriteIssued.self, at: $0)?.ticket ?? 0) > durableTicket
        }
        return oldestPending.map { ($0, reported) }
    }
}
