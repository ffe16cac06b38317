// MemberIntervals.swift: the state of each member at any moment.
//
// A member doesn't have one status. It can be paused when a read arrives and a follower by the time it answers. So we keep its
// state as intervals, and both the timeline and the episode diagrams look up the moment they're drawing:
//
//     roles    |---- leader, term 2 ----------|---- follower, term 3 ----|         `roles`, in this file
//     faults               |---- paused ------|      |-- slow disk --|             InjectedFaults.swift
//     symptoms             |---- stalled -----|        |- fsync -|               Symptoms.swift
//     gaps                                                               |-- ? --| `gaps`, in this file
//     phases   |           |                  |      |               |   |       |
//
// A phase is a stretch in which nothing changes for any member. That makes it the right unit for questions about the whole
// cluster, such as whether a leader had a quorum.
//
// READ NEXT  Symptoms.swift

package import Identifiers
package import Trace

/// A value that holds from one moment to another.
package struct Interval<Value> {
    package var start: Int64
    package var end: Int64
    package var value: Value

    package init(_ start: Int64, _ end: Int64, _ value: Value) {
        (self.start, self.end, self.value) = (start, max(start, end), value)
    }

    package var length: Int64 { end - start }

    package func contains(_ moment: Int64) -> Bool { start <= moment && moment < end }
}

extension Interval: Sendable where Value: Sendable {}

extension Array {
    /// Maps consecutive intervals to new values, joins equal neighbors and drops those that map to nil.
    package func joined<Old, New: Equatable>(by transform: (Old) -> New?) -> [Interval<New>]
    where Element == Interval<Old> {
        var result: [Interval<New>] = []
        for interval in self {
            guard let value = transform(interval.value) else { continue }
            if let last = result.last, last.end == interval.start, last.value == value {
                result[result.count - 1].end = interval.end
            } else {
                result.append(Interval(interval.start, interval.end, value))
            }
        }
        return result
    }
}

package struct MemberState: Hashable, Sendable {
    package enum Presence: Sendable {
        case running, paused, crashed, stopped, removed, notStarted
        /// Its trace has ended and it doesn't answer. It may be frozen, or its machine may be gone.
        case silent
        /// Nothing was recorded, or the record has been deleted.
        case unknown
    }

    package var presence: Presence
    package var role = TraceRole.follower
    package var term = Term.zero
    /// The leader as far as this member knows, which may be out of date.
    package var leader = MemberID.none
    package var isLearner = false
    /// Whether it runs but hasn't been added to the cluster yet, which only happens in the simulator.
    package var isAwaitingAdd = false
    /// Whether we deduced this state instead of reading it in the member's own trace or log.
    package var isInferred = false
    /// What the members observed, unless one of the injected faults below explains it.
    package var impairment: Impairment?
    /// Whether the previous phase's impairment is known to be over. It may also have lost its witness.
    package var hasRecovered = false
    package var unreachable: [MemberID] = []
    package var disk: Fault.Target?
    /// Injected network latency, in milliseconds each way.
    package var delay = 0

    package init(_ presence: Presence) { self.presence = presence }

    package var isUp: Bool { presence == .running || presence == .paused }
    package var leads: Bool { isUp && role == .leader }
    package var isFrozen: Bool { presence == .paused || impairment == .stalled }
    var isTraced: Bool { isUp && !isInferred }
}

/// The whole cluster during a stretch in which no member changes.
package struct Phase: Hashable, Sendable {
    package var members: [MemberID: MemberState] = [:]
    /// Why no write could succeed, if the evidence shows that none could.
    package var outage: Outage?
    /// The leader that was in contact with a quorum.
    package var leader: MemberID?
    /// The active alarms. Nil while there's no quorum to ask.
    package var alarms: [TraceAlarm]?

    package init() {}

    package var isOutage: Bool { outage != nil }

    private var size: Int { members.values.count { $0.presence != .removed } }

    package func isIsolated(_ member: MemberID) -> Bool { size > 1 && members[member]?.unreachable.count == size - 1 }

    /// Whether cut links keep a member out of every possible quorum. It doesn't have to reach a majority itself, as long
    /// as it can follow a voter that does.
    package func isInMinority(_ member: MemberID) -> Bool {
        guard members[member]?.unreachable.isEmpty == false else { return false }
        let voters = members.filter { $0.value.presence != .removed && !$0.value.isLearner }
        let reachable = { (one: MemberID) in voters.filter { !$0.value.unreachable.contains(one) }.keys }
        return !reachable(member).contains { 2 * reachable($0).count > voters.count }
    }

    /// A cut link has two ends. If the other end is in a minority, we count it as that member's problem.
    package func lostLinks(of member: MemberID) -> [MemberID] {
        members[member].flatMap { $0.isUp ? $0.unreachable.filter { !isInMinority($0) } : nil } ?? []
    }

    package var hasUnknown: Bool { members.values.contains { $0.presence == .unknown } }

    /// Members that record nothing still show up as the leader when others follow them.
    package mutating func inferLeader(among silent: [MemberID]) {
        let followers = members.values.filter { $0.presence == .running && silent.contains($0.leader) }
        guard let follower = followers.max(by: { $0.term < $1.term }), members[follower.leader]?.presence == .unknown
        else { return }
        var state = MemberState(.running)
        state.role = .leader
        state.term = follower.term
        state.leader = follower.leader
        state.isInferred = true
        state.unreachable = members[follower.leader]?.unreachable ?? []
        members[follower.leader] = state
    }
}

/// The role, term and configuration of every member from one event until the next change. The replicas' logs aren't kept current.
struct RoleInterval: Sendable {
    let event: Int
    let milestone: Milestone?
    let replicas: [MemberID: Replica]
}

extension CausalHistory {
    /// The members' roles just after an event.
    func roles(after event: Int) -> [MemberID: Replica] {
        roles.last { !isDisplayed(event, before: $0.event) }?.replicas ?? [:]
    }

    func roles(at moment: Int64) -> [MemberID: Replica] {
        roles[..<roles.partitioningIndex { moments[$0.event] > moment }].last?.replicas ?? [:]
    }

    /// Consecutive phases from the first event until `end`.
    package func phases(until end: Int64) -> [Interval<Phase>] {
        let start = moments.min() ?? end
        var changes = [start] + roles.map { moments[$0.event] } + faults.map(\.since)
        changes += gaps.values.joined().flatMap { [$0.lowerBound, $0.upperBound] }
        changes += symptoms.flatMap { [$0.start, $0.end] } + disappearances.map(\.start)
        let starts = Set(changes).filter { start <= $0 && $0 <= end }.sorted()
        let phases = zip(starts, starts.dropFirst() + [end]).map { Interval($0, $1, phase(at: $0)) }
        return ImpairmentFinder(phases, symptoms.filter { !isIgnoredVoteRequest($0) }).phases.joined { $0 }
    }

    /// The cluster at one moment. It lacks the impairments, which depend on what came before and after.
    func phase(at moment: Int64) -> Phase {
        let replicas = roles(at: moment)
        let configuration = replicas.values.configuration
        let voters = configuration.voters.isEmpty ? members : configuration.voters
        let faults = faults(lastingAt: moment)
        var phase = Phase()
        for member in Set(voters + configuration.learners + replicas.keys) {
            phase.members[member] = state(of: member, replicas[member], at: moment, faults)
            phase.members[member]?.unreachable = members.filter { Fault.isCut(member, from: $0, by: faults) }
            phase.members[member]?.isLearner = configuration.learners.contains(member)
            phase.members[member]?.isAwaitingAdd =
                !(voters + configuration.outgoing + configuration.learners).contains(member)
        }
        phase.inferLeader(among: phase.members.keys.filter { isInferred($0) || !members.contains($0) })

        let availability = Availability(
            members: phase.members, voterLists: [voters, configuration.outgoing],
            symptoms: Set(symptoms.filter { $0.contains(moment) }.map(\.value)))
        guard let leader = availability.leader else {
            phase.outage = .noQuorum
            return phase
        }
        phase.leader = phase.members[leader]?.leads == true ? leader : nil
        phase.outage = availability.outage(under: leader)
        phase.alarms = availability.alarms(under: leader)
        return phase
    }

    private func state(of member: MemberID, _ replica: Replica?, at moment: Int64, _ faults: [Fault]) -> MemberState {
        if isRemoved(member, at: moment) || replica?.isRemoved == true { return MemberState(.removed) }
        if gaps[member]?.contains(where: { $0.contains(moment) }) == true { return MemberState(.unknown) }
        if disappearances.contains(where: { $0.value == member && $0.contains(moment) }) { return MemberState(.silent) }
        guard let replica else { return MemberState(members.contains(member) ? .notStarted : .unknown) }
        let own = faults.filter { $0.member == member }
        var state = MemberState(own.contains(where: isPause) ? .paused : .running)
        if replica.activity == .down {
            let end = self.faults.last { $0.member == member && $0.since <= moment && isProcessExit($0.begin) }?.begin
            state.presence = end.map(isGracefulStop) == true ? .stopped : .crashed
            return state
        }
        state.role = replica.role
        state.term = replica.term
        state.leader = replica.leader
        state.disk = (own.first { $0.target == .hangingDisk } ?? own.last(where: \.target.isDisk))?.target
        state.isInferred = isInferred(member)
        state.delay = replica.delay
        return state
    }

    // MARK: Building the intervals

    private static let roleKinds = EventKinds(
        RaftStarted.kind, RoleChanged.kind, LeaderKnown.kind, VoteDecided.kind, TransferChanged.kind,
        ConfigurationChanged.kind, SnapshotRestored.kind, FaultInjected.kind, MemberStopped.kind)

    func findRoles() -> [RoleInterval] {
        var replicas: [MemberID: Replica] = [:]
        let changes = displayOrder {
            (isAny(of: Self.roleKinds, $0) || eventsAfterGaps.contains($0)) && !isSuspended($0)
        }
        return changes.map(\.event).map { event in
            let record = record(at: event)
            if eventsAfterGaps.contains(event), let role = role(afterLossAt: event) {
                replicas[record.member, default: Replica(record.member)].apply(.roleChanged(role))
            }
            let milestone = Milestone(record.event, earlierRole: replicas[record.member]?.role)
            replicas[record.member, default: Replica(record.member)].apply(record.event)
            return RoleInterval(event: event, milestone: milestone, replicas: replicas)
        }
    }

    /// The role may have changed while nothing was recorded, but the next heartbeat gives it away.
    private func role(afterLossAt event: Int) -> RoleChanged? {
        firstRole(of: member(at: event), in: event..<lanes[lane(of: event)].events.upperBound)
    }

    /// The events that directly follow lost history. An excerpt skips events on purpose, so only a `gap` counts there.
    func findEventsAfterGaps() -> Set<Int> {
        var losses: Set<Int> = []
        for (number, lane) in lanes.enumerated() where !lane.isInferred {
            let previous = number > 0 && lanes[number - 1].member == lane.member ? lanes[number - 1].epoch.rawValue : 0
            if lane.epoch.rawValue != previous &+ 1 { losses.insert(lane.events.lowerBound) }
            var expected: UInt64 = 1
            for event in lane.events {
                let skips = !isExcerpt && sequences[event] != expected
                if skips && payload(IdleRemoved.self, at: event)?.first.rawValue ?? .max > expected
                    || kinds[event] == Gap.kind.number
                {
                    losses.insert(event)
                }
                expected = sequences[event] &+ 1
            }
        }
        return losses
    }

    /// When each member's state is unknown.
    func findGaps() -> [MemberID: [Range<Int64>]] {
        var gaps: [MemberID: [Range<Int64>]] = [:]
        func add(_ member: MemberID, _ start: Int64, _ end: Int64) {
            if start < end { gaps[member, default: []].append(start..<end) }
        }
        // A loss lasts from the event before it until we know the member's role again.
        let reports = EventKinds(RoleChanged.kind, RaftStarted.kind)
        for event in eventsAfterGaps.sorted() {
            let member = member(at: event)
            let firstLost = payload(Gap.self, at: event)?.first.rawValue ?? .max
            let before = events(before: event, limit: 2).first { sequences[$0] < firstLost } ?? event - 1
            let later = (event..<count).lazy.prefix { self.member(at: $0) == member }
            let known =
                role(afterLossAt: event) != nil ? event : later.first { isAny(of: reports, $0) || isProcessExit($0) }
            let start = before >= 0 && self.member(at: before) == member ? moments[before] : .min
            add(member, start, known.map(moment) ?? .max)
        }
        // We only see a member without a trace while it sends messages that reveal its role.
        for lane in lanes where lane.isInferred {
            let telling: [TraceMessageType?] = [.app, .appResp, .heartbeat, .heartbeatResp, .preVote, .vote]
            let times = lane.events.filter { telling.contains(payload(RaftMessageSent.self, at: $0)?.message.type) }
                .map(moment)
            add(lane.member, .min, times.first ?? .max)
            for (last, next) in zip(times, times.dropFirst() + [moments.max() ?? 0]) where next - last > 2_000_000_000 {
                add(lane.member, last, last == times.last ? .max : next)
            }
        }
        for (number, lane) in lanes.enumerated() where !lane.isInferred {
            guard let heard = firstHeard(afterLane: number) else { continue }
            add(
                lane.member, exitEvent(ofLane: number) == nil ? moments[lane.events.upperBound - 1] : heard,
                nextStart(afterLane: number))
        }
        return gaps
    }

    /// The stretches whose messages are missing on purpose: we didn't read them, or an idle member removed its heartbeats.
    package var omissions: [ClosedRange<Int64>] {
        let thinned = (0..<count).dropFirst().filter { kinds[$0] == IdleRemoved.kind.number }
        let ends = [(span.lowerBound, detailedRange.lowerBound), (detailedRange.upperBound, span.upperBound)]
        return (ends + thinned.map { (moments[$0 - 1], moments[$0]) }).filter { $0 < $1 }.map { $0...$1 }
    }

    /// The crash or stop that ended a process. A few events can still follow a stop, while the connections close.
    func exitEvent(ofLane lane: Int) -> Int? { lanes[lane].events.suffix(50).last(where: isProcessExit) }

    func nextStart(afterLane lane: Int) -> Int64 {
        lanes.dropFirst(lane + 1).first.flatMap {
            $0.member == lanes[lane].member ? moments[$0.events.lowerBound] : nil
        } ?? .max
    }

    /// A trace that just ends looks like a crash. If the others kept hearing from the member, files are missing instead.
    func firstHeard(afterLane lane: Int) -> Int64? {
        let start = moments[lanes[lane].events.upperBound - 1] + 2_000_000_000
        let end = nextStart(afterLane: lane)
        let heard = lanes.flatMap { other in
            let later = other.events[other.events.partitioningIndex { moments[$0] > start }...].prefix {
                moments[$0] < end
            }
            return later.filter {
                partners[$0] < 0 && payload(RaftMessageReceived.self, at: $0)?.message.from == lanes[lane].member
            }
        }.map(moment)
        // A member that resumes receives old messages, but all at once.
        guard let first = heard.min(), let last = heard.max(), last - first > 100_000_000 else { return nil }
        return first
    }
}
