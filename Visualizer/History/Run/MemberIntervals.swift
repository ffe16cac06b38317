// MemberIntervals.swift: works out the state of each member at any moment.
//
// A member can be paused when a read arrives and a follower by the time it answers. So we keep its state as intervals,
// and both the timeline and the episode diagrams look up the moment (a clock-corrected timestamp) they're drawing:
//
//     roles    |---- leader, term 2 ----------|---- follower, term 3 ----|          `findRoles`
//     faults               |---- paused ------|      |-- slow disk --|              InjectedFaults.swift
//     symptoms             |---- stalled -----|      |---- fsync ----|              Symptoms.swift
//     gaps                                                               |-- ? --|  TraceGaps.swift
//     states   |           |                  |      |               |   |       |
//
// Splitting the run at all of those boundaries gives its cluster states, in which nothing changes for any member
// (ClusterState.swift).
//
// READ NEXT  StateChanges.swift

import Identifiers
import Trace

/// Every member's role, term and configuration, from one event until the next that could change them.
struct RoleInterval: Sendable {
    /// The event that starts the interval.
    let event: Int
    let meaning: EventMeaning?
    /// The members after that event. Their logs aren't kept up to date.
    let replicas: [MemberID: Replica]
}

extension CausalHistory {
    // MARK: - Roles

    private static let roleKinds = EventKinds(
        RaftStarted.kind, RoleChanged.kind, LeaderKnown.kind, VoteDecided.kind, TransferChanged.kind,
        ConfigurationChanged.kind, SnapshotRestored.kind, FaultInjected.kind, MemberStopped.kind)

    /// Replays the events that affect roles, membership or processes, and saves the members' state after each one.
    func findRoles() -> [RoleInterval] {
        let changes = displayOrder(of: Self.roleKinds, and: eventsAfterGaps).filter { !isSuspended($0.event) }

        var replicas: [MemberID: Replica] = [:]
        var intervals: [RoleInterval] = []
        for event in changes.map(\.event) {
            let record = record(at: event)
            let member = record.member

            // The role may have changed during a gap in the trace, so catch up before interpreting the event.
            if eventsAfterGaps.contains(event), let role = roleAfterGap(endingAt: event) {
                replicas[member, default: Replica(member)].apply(.roleChanged(role))
            }

            let meaning = EventMeaning(record.event, earlierRole: replicas[member]?.role)
            replicas[member, default: Replica(member)].apply(hidingOldMembers(in: record.event))
            intervals.append(RoleInterval(event: event, meaning: meaning, replicas: replicas))
        }
        return intervals
    }

    /// A forced cluster's log starts with the old cluster's membership changes, and its members replay them. But the
    /// old members were never part of it, so we skip to the end, where the forced member is alone.
    private func hidingOldMembers(in event: Event) -> Event {
        guard let forced = cluster?.forcedAt else { return event }
        var alone = TraceConfiguration()
        alone.voters = [forced.member]
        switch event {
        case .raftStarted(var started) where started.applied < forced.index && !started.configuration.voters.isEmpty:
            started.configuration = alone
            return .raftStarted(started)
        case .configurationChanged(var change) where change.index < forced.index:
            change.configuration = alone
            return .configurationChanged(change)
        default: return event
        }
    }

    /// The members' roles just after an event.
    func roles(after event: Int) -> [MemberID: Replica] {
        let current = roles.last { !isDisplayed(event, before: $0.event) }
        return current?.replicas ?? [:]
    }

    /// The members' roles after all events up to and including `moment`.
    func roles(at moment: Int64) -> [MemberID: Replica] {
        let firstLater = roles.partitioningIndex { moments[$0.event] > moment }
        return firstLater > 0 ? roles[firstLater - 1].replicas : [:]
    }

    // MARK: - Cluster states

    /// Divides the time from the first event until `end` into consecutive cluster states.
    package func clusterStates(until end: Int64) -> [Interval<ClusterState>] {
        // Collect every moment at which some member's state may change.
        let start = count > 0 ? span.lowerBound : end
        var boundaries = [start]
        boundaries += roles.map { moments[$0.event] }
        boundaries += faults.map(\.since)
        boundaries += gaps.values.joined().flatMap { [$0.lowerBound, $0.upperBound] }
        boundaries += symptoms.flatMap { [$0.start, $0.end] }
        boundaries += disappearances.map(\.start)

        let starts = Set(boundaries).filter { start <= $0 && $0 <= end }.sorted()
        let ends = starts.dropFirst() + [end]
        let clusterStates = zip(starts, ends).map { start, end in Interval(start, end, clusterState(at: start)) }

        // Attribute the symptoms to members, then merge neighboring cluster states that turn out to be identical.
        let realSymptoms = symptoms.filter { !isIgnoredVoteRequest($0) }
        return ImpairmentFinder(clusterStates, realSymptoms).clusterStates.joined { $0 }
    }

    /// The cluster at one moment. It lacks the impairments, which depend on what came before and after.
    func clusterState(at moment: Int64) -> ClusterState {
        // Until a trace reveals the configuration, assume that every member is a voter.
        let replicas = roles(at: moment)
        let configuration = replicas.values.configuration
        let voters = configuration.voters.isEmpty ? members : configuration.voters
        let configuredMembers = voters + configuration.outgoing + configuration.learners
        let activeFaults = faults(lastingAt: moment)

        var clusterState = ClusterState()
        for member in Set(voters + configuration.learners + replicas.keys) {
            var state = state(of: member, replica: replicas[member], at: moment, activeFaults: activeFaults)
            state.unreachable = members.filter { Fault.isCut(member, from: $0, by: activeFaults) }
            state.isLearner = configuration.learners.contains(member)
            state.isAwaitingAdd = !configuredMembers.contains(member)
            clusterState.members[member] = state
        }
        let untraced = clusterState.members.keys.filter { isInferred($0) || !members.contains($0) }
        clusterState.inferLeader(among: untraced)

        // With every member's state known, decide whether the cluster could accept writes.
        let activeSymptoms = Set(symptoms.filter { $0.contains(moment) }.map(\.value))
        let availability = Availability(
            members: clusterState.members, voterLists: [voters, configuration.outgoing], symptoms: activeSymptoms)
        guard let leader = availability.leader else {
            clusterState.outage = .noQuorum
            return clusterState
        }

        // That may be a member whose state is unknown. It could have had a quorum, but we don't claim that it led.
        if clusterState.members[leader]?.leads == true { clusterState.leader = leader }
        clusterState.outage = availability.outage(under: leader)
        clusterState.alarms = availability.alarms(under: leader)
        return clusterState
    }

    /// A member's state, except for its links and membership. `replica` is nil if it hasn't reported any state yet.
    private func state(of member: MemberID, replica: Replica?, at moment: Int64, activeFaults: [Fault]) -> MemberState {
        // A member that isn't known to be up has no role to show.
        if isRemoved(member, at: moment) || replica?.isRemoved == true { return MemberState(.removed) }
        if gaps[member, default: []].contains(where: { $0.contains(moment) }) { return MemberState(.unknown) }
        if disappearances.contains(where: { $0.value == member && $0.contains(moment) }) { return MemberState(.silent) }
        guard let replica else { return MemberState(members.contains(member) ? .notStarted : .unknown) }
        if replica.activity == .down {
            let exit = faults.last { $0.member == member && $0.since <= moment && isProcessExit($0.begin) }
            if let exit, isGracefulStop(exit.begin) { return MemberState(.stopped) }
            return MemberState(.crashed)
        }

        let memberFaults = activeFaults.filter { $0.member == member }
        let isDiskHung = memberFaults.contains { $0.target == .hangingDisk }
        var state = MemberState(memberFaults.contains(where: isPause) ? .paused : .running)
        state.role = replica.role
        state.term = replica.term
        state.leader = replica.leader
        state.disk = isDiskHung ? .hangingDisk : memberFaults.last(where: \.target.isDisk)?.target
        state.isInferred = isInferred(member)
        state.delay = replica.delay
        return state
    }
}
