// StepList.swift: the steps of one episode, and the state of the cluster around them.
//
// A diagram of an election, write, read or log repair is drawn from a `StepList`. Each subject's directory finds the
// episode's own steps by following one identifier through the traces: a write's log entry, a read's heartbeat round
// or an election's term.
//
// This file adds the context, such as a crash or a new leader while the request was waiting. That comes from the run's
// cluster states. The timeline draws the same ones, so the two agree. Times are moments, meaning clock-corrected
// timestamps in nanoseconds.
//
// SHOWN BY   EpisodeStepTests
// READ NEXT  ElectionStages.swift

package import Identifiers
import Trace

/// Everything that a diagram needs to draw one episode.
package struct StepList {
    /// The steps in the order they happened.
    package var steps: [EpisodeStep]
    /// The cluster states of the whole run.
    package let clusterStates: [Interval<ClusterState>]
    /// The moment that the diagram labels as time 0.
    package let origin: Int64
    /// What the episode spent most of its time waiting for, if we know (CriticalPath.swift).
    package var longestWait: Wait?
    /// How long the episode took, if that's noticeable and the traces don't show why.
    package var unexplainedDelay: Int64?

    package init(_ unsorted: [EpisodeStep], _ clusterStates: [Interval<ClusterState>]) {
        steps = unsorted.sorted { $0.instant < $1.instant }
        self.clusterStates = clusterStates

        // A follower's last contact with its leader is only background, so the clock doesn't start there.
        let firstTimedStep = steps.first { step in
            if case .lastContact = step.kind { false } else { true }
        }
        let endOfRun = clusterStates.last?.end ?? 0
        origin = firstTimedStep?.moment ?? endOfRun
    }

    /// The moment at which to look up the cluster's initial state, before any step has changed it.
    package var initialMoment: Int64 {
        guard let first = steps.first else { return origin }
        let openingSteps = steps.prefix { $0.moment == first.moment }
        return openingSteps.contains(where: \.changesState) ? first.moment - 1 : first.moment
    }

    /// Whether `member` belonged to the cluster at some point during the episode.
    package func includes(_ member: MemberID) -> Bool {
        let moments = [initialMoment] + steps.map(\.moment)
        return moments.contains { moment in
            guard let state = clusterStates.clusterState(at: moment).members[member] else { return false }
            return state.presence != .removed
        }
    }

    /// Removes the least important step to save room. Returns false if all steps are more important than `limit`.
    package mutating func omitStep(upTo limit: EpisodeStep.Importance) -> Bool {
        guard let lowest = steps.map(\.importance).min(), lowest <= limit else { return false }

        // Take one from the middle. How a problem began and ended says more than the repetitions in between.
        let candidates = steps.indices.filter { steps[$0].importance == lowest }
        steps.remove(at: candidates[candidates.count / 2])
        return true
    }

    /// Makes the last matching state change at least decisive, so that it's among the last steps to be omitted.
    mutating func promoteLastChange(where matches: (StateChange) -> Bool) {
        guard let index = steps.lastIndex(where: { $0.change.map(matches) == true }) else { return }
        steps[index].importance = max(steps[index].importance, .decisive)
    }

    /// Marks the messages that hadn't arrived when the outcome was decided.
    mutating func markLateMessages(after decision: Instant?) {
        for index in steps.indices { steps[index].markLateMessages(after: decision) }
    }
}

extension EpisodeStep {
    /// Whether a new cluster state begins with this step.
    package var changesState: Bool {
        switch kind {
        case .change, .campaign, .won, .stepDown, .membership: true
        default: false
        }
    }
}

extension CausalHistory {
    // MARK: - State changes

    /// A step for every state change in `clusterStates`, oldest first.
    package func changeSteps(in clusterStates: [Interval<ClusterState>]) -> [EpisodeStep] {
        let steps = clusterStates.changes(of: members).map(changeStep)
        return (steps + instantRestartSteps(in: clusterStates)).sorted { $0.instant < $1.instant }
    }

    private func changeStep(for change: StateChange) -> EpisodeStep {
        // A change only has a moment. To order it among other steps at that moment, find the event behind it.
        let firstIndex = roles.partitioningIndex { moment(of: $0.event) >= change.moment }
        let simultaneous = roles[firstIndex...].prefix { moment(of: $0.event) == change.moment }
        let candidates = simultaneous.filter { change.members.contains(member(at: $0.event)) }
        let disturbance = candidates.first { $0.meaning.map(EventMeaning.disturbances.contains) == true }
        let event = change.isFault ? disturbance?.event : candidates.first?.event

        // A recovery sorts first in its moment, ahead of everything that was waiting for it. So does a change that
        // doesn't belong to any one member.
        var sortKey = Instant(moment: change.moment)
        if let event, !change.isRecovery, change.member != .none { sortKey = instant(of: event) }
        return EpisodeStep(
            kind: .change(change), member: change.member, instant: sortKey, event: event, importance: .major)
    }

    /// Steps for simulated members that crashed and restarted at the same moment, which no cluster state shows.
    private func instantRestartSteps(in clusterStates: [Interval<ClusterState>]) -> [EpisodeStep] {
        var steps: [EpisodeStep] = []
        for fault in faults where isProcessExit(fault.begin) {
            guard let restart = fault.end, moment(of: restart) == fault.since else { continue }
            let after = Interval(fault.since, fault.since, clusterStates.clusterState(at: fault.since))
            guard after.value.members[fault.member]?.isUp == true else { continue }

            let before = clusterStates.clusterState(at: fault.since - 1)
            func change(_ kind: StateChange.Kind) -> StateChange {
                StateChange(kind: kind, member: fault.member, moment: fault.since, before: before, after: after)
            }
            steps.append(step(.change(change(.crashed)), at: fault.begin, .major))
            steps.append(step(.change(change(.restarted)), at: restart, .major))
        }
        return steps
    }

    // MARK: - Requests

    /// Builds a request's list from the client's first and last steps and the members' steps, adding the faults and
    /// leader changes that happened meanwhile.
    func stepList(from start: EpisodeStep, to end: EpisodeStep, with memberSteps: [EpisodeStep] = []) -> StepList {
        // If a paused member never resumed, nobody saw the effects of what it recorded during the pause.
        let visibleSteps = memberSteps.filter { $0.event.map(isSuspended) != true }
        let requestSteps = [start] + visibleSteps + [end]
        let lastInstant = requestSteps.map(\.instant).max() ?? start.instant
        let clusterStates = backgroundStates(for: requestSteps, until: lastInstant.moment)

        let changes = changeSteps(in: clusterStates).filter { step in
            // At the request's own moment, only a change on the same member is sure to have come after it.
            let isAfterStart = step.member == start.member ? step.instant > start.instant : step.moment > start.moment
            guard isAfterStart, step.instant <= lastInstant, let change = step.change else { return false }
            switch change.kind {
            case .won, .steppedDown, .removed: return true
            default: return change.isFault || change.isRecovery
            }
        }
        var list = StepList(changes + requestSteps, clusterStates)
        list.promoteLastChange { change in
            if case .won = change.kind { true } else { false }
        }
        return list
    }

    /// The run's cluster states, adjusted so that they neither contradict nor repeat a request's steps.
    private func backgroundStates(for requestSteps: [EpisodeStep], until end: Int64) -> [Interval<ClusterState>] {
        let arrival = requestSteps[0]
        var clusterStates = clusterStates(until: max(span.upperBound, end))

        // A member that recorded a request must have started, even if its trace doesn't give its role.
        if arrival.event != nil {
            for index in clusterStates.indices
            where clusterStates[index].value.obstacle(of: arrival.member) == .notStarted {
                clusterStates[index].value.members[arrival.member]?.presence = .unknown
            }
        }

        // Unless a member was already waiting for its disk before the request, it's waiting for the request's own
        // fsync. That step shows the wait more precisely, so we drop it from the cluster states.
        for step in requestSteps where step.fsync != nil {
            let earlierState = clusterStates.clusterState(at: arrival.moment - Self.noticeableTime).members[step.member]
            if earlierState?.impairment == .waitingForDisk { continue }
            for index in clusterStates.indices
            where clusterStates[index].value.members[step.member]?.impairment == .waitingForDisk {
                clusterStates[index].value.members[step.member]?.impairment = nil
            }
        }
        return clusterStates
    }
}
