// StepList.swift: the steps of one episode, and the state of the cluster around them.
//
// The files next to this one find the steps by following one identifier through the traces: a write's log entry, a
// read's heartbeat round or an election's term. Faults and roles come from the same phases that
// the timeline draws, and get sorted in by time.
//
// SHOWN BY   EpisodeStepTests
// READ NEXT  CriticalPath.swift

package import Identifiers
import Trace

package struct StepList {
    /// In the order they happened.
    package var steps: [EpisodeStep]
    /// The phases of the whole run.
    package let phases: [Interval<Phase>]
    /// The moment that the diagram calls 0.
    package let origin: Int64
    package var longestWait: Wait?

    package init(_ unsorted: [EpisodeStep], _ phases: [Interval<Phase>]) {
        steps = unsorted.sorted { $0.instant < $1.instant }
        origin = steps.first { if case .lastContact = $0.kind { false } else { true } }?.moment ?? phases.last?.end ?? 0
        self.phases = phases
    }

    /// The moment whose phase shows the cluster as the episode found it.
    package var initialMoment: Int64 {
        guard let first = steps.first else { return origin }
        let changesState = steps.prefix { $0.moment == first.moment }.contains(where: \.changesState)
        return changesState ? first.moment - 1 : first.moment
    }

    /// Whether a member belonged to the cluster at some point of the episode.
    package func includes(_ member: MemberID) -> Bool {
        ([initialMoment] + steps.map(\.moment)).contains { moment in
            phases.phase(at: moment).members[member].map { $0.presence != .removed } ?? false
        }
    }

    /// Removes the least important step. Returns false if all of them are more important than `limit`.
    package mutating func omitStep(upTo limit: EpisodeStep.Importance) -> Bool {
        guard let lowest = steps.map(\.importance).min(), lowest <= limit else { return false }

        // How the trouble began and how it ended say more than the repetitions in between.
        let candidates = steps.indices.filter { steps[$0].importance == lowest }
        steps.remove(at: candidates[candidates.count / 2])
        return true
    }

    /// Makes the last change of some kind more important, because it explains what follows.
    mutating func promoteLastChange(where matches: (PhaseChange) -> Bool) {
        guard let index = steps.lastIndex(where: { $0.change.map(matches) == true }) else { return }
        steps[index].importance = max(steps[index].importance, .decisive)
    }

    /// Marks the messages that hadn't arrived when the outcome was decided.
    mutating func markLateMessages(after decision: Instant?) {
        for index in steps.indices {
            steps[index].outgoing = steps[index].outgoing.map { $0.asOf(decision) }
        }
    }
}

extension EpisodeStep {
    /// Whether a new phase begins with this step.
    package var changesState: Bool {
        switch kind {
        case .change, .campaign, .won, .stepDown, .membership: true
        default: false
        }
    }
}

extension CausalHistory {
    /// A step for every change in these phases, oldest first.
    package func changeSteps(in phases: [Interval<Phase>]) -> [EpisodeStep] {
        let steps = phases.changes(of: members).map { change in
            // A recovery comes before everything else in its moment, which includes all that waited for it.
            let candidates = roles[roles.partitioningIndex { moment(of: $0.event) >= change.moment }...]
                .prefix { moment(of: $0.event) == change.moment }
                .filter { change.members.contains(member(at: $0.event)) }
            let fault = candidates.first { $0.milestone.map(Milestone.disturbances.contains) == true }
            let event = (change.isFault ? fault : candidates.first)?.event
            let isFirst = change.isRecovery || change.member == .none
            return EpisodeStep(
                kind: .change(change), member: change.member,
                instant: (isFirst ? nil : event.map(instant)) ?? Instant(moment: change.moment), event: event,
                importance: .major)
        }
        return (steps + instantRestarts(in: phases)).sorted { $0.instant < $1.instant }
    }

    /// A simulated member can crash and restart in no time, which leaves no phase behind.
    private func instantRestarts(in phases: [Interval<Phase>]) -> [EpisodeStep] {
        faults.flatMap { fault -> [EpisodeStep] in
            let after = Interval(fault.since, fault.since, phases.phase(at: fault.since))
            guard isProcessExit(fault.begin), let end = fault.end, moment(of: end) == fault.since,
                after.value.members[fault.member]?.isUp == true
            else { return [] }
            return [(PhaseChange.Kind.crashed, fault.begin), (.restarted, end)].map { kind, event in
                let before = phases.phase(at: fault.since - 1)
                let change = PhaseChange(
                    kind: kind, member: fault.member, moment: fault.since, before: before, after: after)
                return step(.change(change), at: event, .major)
            }
        }
    }

    /// The steps of a request, plus the faults and leader changes between the first and the last of them.
    func stepList(from first: EpisodeStep, to end: EpisodeStep, with own: [EpisodeStep] = []) -> StepList {
        // Nobody ever saw what a member did during a pause that didn't end.
        let visible = [first] + own.filter { $0.event.map(isSuspended) != true } + [end]
        let last = visible.map(\.instant).max() ?? first.instant
        var phases = phases(until: max(span.upperBound, last.moment))

        // A member that handles a request has started, even if its trace doesn't give its role.
        for index in phases.indices
        where first.event != nil && phases[index].value.obstacle(of: first.member) == .notStarted {
            phases[index].value.members[first.member]?.presence = .unknown
        }

        // If the request's own fsync is what a member waits for, that step already shows it, and more precisely.
        for member in visible.filter({ $0.fsync != nil }).map(\.member)
        where phases.phase(at: first.moment - Self.noticeableTime).members[member]?.impairment != .waitingForDisk {
            for index in phases.indices where phases[index].value.members[member]?.impairment == .waitingForDisk {
                phases[index].value.members[member]?.impairment = nil
            }
        }

        let changes = changeSteps(in: phases).filter { step in
            let isLater = step.member == first.member ? step.instant > first.instant : step.moment > first.moment
            guard isLater, step.instant <= last, let change = step.change else { return false }
            if case .won = change.kind { return true }

            return change.isFault || change.isRecovery || change.kind == .steppedDown || change.kind == .removed
        }
        var list = StepList(changes + visible, phases)
        list.promoteLastChange { if case .won = $0.kind { true } else { false } }
        return list
    }
}
