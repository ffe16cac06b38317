// MemberLife.swift: grouping a member's boots by the data directory that they used.
//
// A member keeps its ID and its trace directory when it's wiped or restored, so its boots look like one long series of
// restarts. But each boot records how it started, which lets us split them into lives. A life begins when the member
// gets new data, and goes on through any number of restarts:
//
//     n1's boots    founded   restarted   restored   restarted   forced
//     its lives     '-------- 1 ------'   '-------- 2 -------'   '- 3 -'
//
// A life never spans two clusters, but a cluster can include several lives of one member, such as one that was wiped
// and rejoined. ClusterGrouping.swift takes that next step.
//
// READ NEXT  ClusterGrouping.swift

import Identifiers
import Trace

/// Consecutive boots of one member on the same data.
struct MemberLife {
    let member: MemberID
    let name: String
    let clusterID: ClusterID
    /// How the first boot started. It's `restarted` if the traces begin in the middle of this life, and `unknown` if
    /// they don't say why the member's data changed.
    let start: TraceStart
    /// Indexes into the history's lanes, oldest first.
    fileprivate(set) var lanes: [Int]
}

extension CausalHistory {
    private static let leadershipKinds = EventKinds(LeaderKnown.kind, RoleChanged.kind)

    /// The lives of all members, in the order in which they began.
    func findLives() -> [MemberLife] {
        var lives: [MemberLife] = []
        for (laneIndex, lane) in lanes.enumerated() {
            let started = payload(MemberStarted.self, at: lane.events.first) ?? MemberStarted()
            let candidates = lives.indices.filter { lives[$0].mayContinue(lane.member, started) }
            let previous = lifeResumed(by: laneIndex, among: candidates, in: lives)

            let start = startKind(of: laneIndex, recordedAs: started.start, after: previous.map { lives[$0] })
            if let previous, start == .restarted {
                lives[previous].lanes.append(laneIndex)
            } else {
                lives.append(
                    MemberLife(
                        member: lane.member, name: started.name, clusterID: started.cluster, start: start,
                        lanes: [laneIndex]))
            }
        }
        return lives.sorted { startOrder(of: $0) < startOrder(of: $1) }
    }

    private func startOrder(of life: MemberLife) -> (Int64, BootEpoch, MemberID) {
        (wallTimes(ofLane: life.lanes[0]).lowerBound, lanes[life.lanes[0]].epoch, life.member)
    }

    /// Chooses the life that a boot continues if it's a restart. That's normally the member's latest one.
    private func lifeResumed(by lane: Int, among candidates: [Int], in lives: [MemberLife]) -> Int? {
        guard candidates.count > 1 else { return candidates.last }

        // Servers that were restored with the default flags all have the same ID, so only their names tell them apart.
        let name = payload(MemberStarted.self, at: lanes[lane].events.first)?.name
        let namesakes = candidates.filter { lives[$0].name == name }
        let latest = namesakes.last ?? candidates.last

        // An operator may also give up on a restore and go back to the old directory. We only believe that if the boot
        // picks up exactly where an earlier life stopped.
        let exactMatch = namesakes.last { life in
            guard let applied = lastAppliedEntry(of: lives[life]) else { return false }
            return firstPayload(RaftStarted.self, inLane: lane)?.commit == applied.index
                && firstPayload(StoreRestored.self, inLane: lane)?.revision == applied.revision
        }
        return exactMatch ?? latest
    }

    /// Checks what a boot recorded against the member's previous life.
    private func startKind(of lane: Int, recordedAs start: TraceStart, after previous: MemberLife?) -> TraceStart {
        guard let previous else { return start == .unknown ? .restarted : start }
        switch start {
        case .unknown:
            // Older traces don't record how a boot started, but we can see that it wasn't an ordinary restart.
            let isSuspicious = hasLostEntries(lane, since: previous) || looksForced(lane, since: previous)
            return isSuspicious ? .unknown : .restarted
        case .forced:
            // Leaving the flag on changes nothing for a member that's already alone.
            let wasAlone = lastVoters(of: previous) == [previous.member]
            return wasAlone && !hasLostEntries(lane, since: previous) ? .restarted : .forced
        default: return start
        }
    }

    /// Whether a boot's Raft log ends before an entry that the member had already applied.
    private func hasLostEntries(_ lane: Int, since life: MemberLife) -> Bool {
        guard let log = firstPayload(RaftStarted.self, inLane: lane), let applied = lastAppliedEntry(of: life) else {
            return false
        }
        return applied.index >= log.first && applied.index.rawValue - log.first.rawValue >= log.entries.count
    }

    /// Whether a boot found an entry on its disk that makes it the only voter, although it had stopped among others.
    private func looksForced(_ lane: Int, since life: MemberLife) -> Bool {
        guard let log = firstPayload(RaftStarted.self, inLane: lane), lastVoters(of: life).count > 1 else {
            return false
        }
        return events(of: EventKinds(ConfigurationChanged.kind), in: lanes[lane].events).contains { event in
            guard let change = payload(ConfigurationChanged.self, at: event) else { return false }
            return change.index == log.commit && change.index > lastAppliedEntry(of: life)?.index ?? .zero
                && change.configuration.voters == [life.member]
        }
    }

    // MARK: - What happened during a life

    /// Whether the member ever knew a leader. Until then, its data is just as it was when the life began.
    func hadLeader(_ life: MemberLife) -> Bool {
        let changes = life.lanes.lazy.flatMap { events(of: Self.leadershipKinds, in: lanes[$0].events) }
        return changes.contains { event in
            let leader = payload(LeaderKnown.self, at: event)?.leader ?? payload(RoleChanged.self, at: event)?.leader
            return leader != MemberID.none
        }
    }

    /// The times of a lane's first and last events by its own wall clock, or zero if there are no timestamps.
    func wallTimes(ofLane lane: Int) -> ClosedRange<Int64> {
        let first = time(of: lanes[lane].events.lowerBound)?.wall ?? 0
        let last = time(of: lanes[lane].events.upperBound - 1)?.wall ?? 0
        return first...max(first, last)
    }

    func firstPayload<Payload: EventCase>(_ type: Payload.Type, inLane lane: Int) -> Payload? {
        payload(type, at: lanes[lane].events.first { kinds[$0] == Payload.kind.number })
    }

    private func lastPayload<Payload: EventCase>(_ type: Payload.Type, inLane lane: Int) -> Payload? {
        payload(type, at: lanes[lane].events.last { kinds[$0] == Payload.kind.number })
    }

    private func lastAppliedEntry(of life: MemberLife) -> EntryApplied? {
        for lane in life.lanes.reversed() {
            if let entry = lastPayload(EntryApplied.self, inLane: lane) { return entry }
        }
        return nil
    }

    private func lastVoters(of life: MemberLife) -> [MemberID] {
        let lane = life.lanes[life.lanes.count - 1]
        let changed = lastPayload(ConfigurationChanged.self, inLane: lane)?.configuration
        return (changed ?? firstPayload(RaftStarted.self, inLane: lane)?.configuration)?.voters ?? []
    }
}

extension MemberLife {
    /// Whether a boot has the same IDs as this life.
    fileprivate func mayContinue(_ member: MemberID, _ started: MemberStarted) -> Bool {
        member == self.member && mayBelong(to: started.cluster)
    }

    /// Whether this life's cluster has the given ID. We give an unknown ID the benefit of the doubt.
    func mayBelong(to cluster: ClusterID) -> Bool { clusterID == cluster || clusterID == .none || cluster == .none }
}
