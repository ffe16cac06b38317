// MemberLife.swift: grouping a member's boots by the data directory that they used.
//
// A member keeps its ID and its trace directory when it's wiped or restored, so its boots look like one long series of
// restarts. But each boot records how it started, which lets us split them into lives. A life begins when the member
// gets new data, and goes on through any number of restarts:
//
//     n1's boots    founded   restarted   restored   restarted   forced
//     its lives     '-------- 1 ------'   '-------- 2 -------'   '- 3 -'
//
// A member can also get other data without knowing it: someone puts back a copy of its directory, or its first boot
// after a restore isn't traced. Older traces don't record how a boot started at all. So we also check that a restarted
// member's data fits what it had when it stopped.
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
    /// Indexes into the history's boots, oldest first.
    fileprivate(set) var boots: [Int]
}

extension CausalHistory {
    private static let leadershipKinds = EventKinds(LeaderKnown.kind, RoleChanged.kind, EntryApplied.kind)
    private static let leaderKinds = EventKinds(LeaderKnown.kind, RoleChanged.kind)

    /// The lives of all members, in the order in which they began.
    func findLives() -> [MemberLife] {
        var lives: [MemberLife] = []
        for (bootIndex, boot) in boots.enumerated() {
            let started = payload(MemberStarted.self, at: boot.events.first) ?? MemberStarted()
            let candidates = lives.indices.filter { lives[$0].mayContinue(boot.member, started) }
            let previous = lifeResumed(by: bootIndex, started, among: candidates, in: lives)

            // A boot that ought to be a restart begins a new life if there's none that it can have resumed.
            var start = started.start
            if start == .restarted || start == .unknown { start = candidates.isEmpty ? .restarted : .unknown }
            if let previous {
                lives[previous].boots.append(bootIndex)
            } else {
                lives.append(
                    MemberLife(
                        member: boot.member, name: started.name, clusterID: started.cluster, start: start,
                        boots: [bootIndex]))
            }
        }
        return lives.sorted { startOrder(of: $0) < startOrder(of: $1) }
    }

    private func startOrder(of life: MemberLife) -> (Int64, BootEpoch, MemberID) {
        (wallTimes(ofBoot: life.boots[0]).lowerBound, boots[life.boots[0]].epoch, life.member)
    }

    // MARK: - Recognizing a restart

    /// Returns the life that a boot continues, or nil if it isn't a restart. That's normally the member's latest life,
    /// but an operator may also give up on a restore and go back to the old directory.
    private func lifeResumed(by boot: Int, _ started: MemberStarted, among candidates: [Int], in lives: [MemberLife])
        -> Int?
    {
        // Servers that were restored with the default flags all have the same ID, so only their names tell them apart.
        let namesakes = candidates.filter { lives[$0].name == started.name }
        let likeliest = namesakes.isEmpty ? candidates : namesakes

        switch started.start {
        case .founded, .joined, .restored: return nil
        case .forced:
            // Leaving the flag on changes nothing for a member that's already alone.
            guard let latest = namesakes.last, wasAlone(lives[latest]), fits(boot, after: lives[latest]) else {
                return nil
            }
            return latest
        case .restarted:
            // A simulator records every start. If its members lose data, that's the very violation we're meant to show.
            if isComplete || started.version.isEmpty { return likeliest.last }

            // The data can fit several lives, especially short ones. We prefer those that got as far as this data, and
            // among them the one in the same directory. Neither is required, because a crash can lose the end of a
            // trace, and an operator can copy a directory.
            let fitting = likeliest.filter { fits(boot, after: lives[$0]) }
            let advanced = fitting.filter { accountsForRevision(of: boot, lives[$0]) }
            return advanced.last { lastInode(of: lives[$0]) == started.inode } ?? advanced.last ?? fitting.last
        case .unknown:
            return likeliest.last { fits(boot, after: lives[$0]) && !looksForced(boot, since: lives[$0]) }
        }
    }

    /// Whether a boot's data can be what the member had at the end of a life. We assume so if the traces don't say.
    private func fits(_ boot: Int, after life: MemberLife) -> Bool {
        guard let log = firstPayload(RaftStarted.self, inBoot: boot), let applied = lastAppliedEntry(of: life) else {
            return true
        }

        // The last entry that it applied must still be in its Raft log, unless a snapshot covers it.
        if applied.index >= log.first, log.entry(at: applied.index)?.term != applied.term { return false }

        // A restored log starts with a snapshot of term 1 (StartKinds.swift). No log gains such a snapshot later on, or
        // loses it again.
        let lastBoot = life.boots[life.boots.count - 1]
        if let oldLog = firstPayload(RaftStarted.self, inBoot: lastBoot) {
            if oldLog.baseTerm.rawValue == 1, log.first < oldLog.first { return false }
            if log.baseTerm.rawValue == 1, log.first > oldLog.first, applied.term > log.baseTerm { return false }
        }

        // After a crash the database may lag behind, but a graceful stop saves everything.
        guard let exit = exitEvent(ofBoot: lastBoot), isGracefulStop(exit) else { return true }
        return firstPayload(StoreRestored.self, inBoot: boot)?.revision ?? applied.revision >= applied.revision
    }

    /// Whether a life reached the revision that a boot found in its database.
    private func accountsForRevision(of boot: Int, _ life: MemberLife) -> Bool {
        guard let found = firstPayload(StoreRestored.self, inBoot: boot)?.revision else { return true }
        let loaded = life.boots.compactMap { firstPayload(StoreRestored.self, inBoot: $0)?.revision }
        return loaded.contains { $0 >= found } || lastAppliedEntry(of: life)?.revision ?? .zero >= found
    }

    private func lastInode(of life: MemberLife) -> Int? {
        firstPayload(MemberStarted.self, inBoot: life.boots[life.boots.count - 1])?.inode
    }

    func wasAlone(_ life: MemberLife) -> Bool {
        let voters = lastVoters(of: life)
        return voters.isEmpty ? life.start == .forced : voters == [life.member]
    }

    /// Whether a boot found an entry on its disk that makes it the only voter, although it had stopped among others.
    private func looksForced(_ boot: Int, since life: MemberLife) -> Bool {
        guard let log = firstPayload(RaftStarted.self, inBoot: boot), lastVoters(of: life).count > 1 else {
            return false
        }
        return events(of: EventKinds(ConfigurationChanged.kind), in: boots[boot].events).contains { event in
            guard let change = payload(ConfigurationChanged.self, at: event) else { return false }
            return change.index == log.commit && change.index > lastAppliedEntry(of: life)?.index ?? .zero
                && change.configuration.voters == [life.member]
        }
    }

    // MARK: - What happened during a life

    /// Whether the member ever knew a leader. Until then, its data is just as it was when the life began.
    func hadLeader(_ life: MemberLife) -> Bool { firstSignOfLeader(in: life) != nil }

    /// The first event to show that the member knew a leader. If the oldest files are gone, that may be an entry.
    func firstSignOfLeader(in life: MemberLife) -> Int? {
        for boot in life.boots {
            for event in boots[boot].events where isAny(of: Self.leadershipKinds, event) {
                switch record(at: event).event {
                case .leaderKnown(let known) where known.leader != .none: return event
                case .roleChanged(let change) where change.leader != .none: return event
                case .entryApplied(let entry) where entry.term.rawValue > 1: return event
                default: break
                }
            }
        }
        return nil
    }

    /// Whether the member knew a leader at some point after a time on its wall clock.
    func hadLeader(_ life: MemberLife, after time: Int64) -> Bool {
        for boot in life.boots where wallTimes(ofBoot: boot).upperBound > time {
            var leader = MemberID.none
            for event in events(of: Self.leaderKinds, in: boots[boot].events) {
                if leader != .none, self.time(of: event)?.wall ?? 0 > time { return true }
                leader =
                    payload(LeaderKnown.self, at: event)?.leader ?? payload(RoleChanged.self, at: event)?.leader
                    ?? .none
            }
            if leader != .none { return true }
        }
        return false
    }

    /// The times of a boot's first and last events by its own wall clock, or zero if there are no timestamps.
    func wallTimes(ofBoot boot: Int) -> ClosedRange<Int64> {
        let first = time(of: boots[boot].events.lowerBound)?.wall ?? 0
        let last = time(of: boots[boot].events.upperBound - 1)?.wall ?? 0
        return first...max(first, last)
    }

    func firstPayload<Payload: EventCase>(_ type: Payload.Type, inBoot boot: Int) -> Payload? {
        payload(type, at: boots[boot].events.first { kinds[$0] == Payload.kind.number })
    }

    func lastPayload<Payload: EventCase>(_ type: Payload.Type, inBoot boot: Int) -> Payload? {
        payload(type, at: boots[boot].events.last { kinds[$0] == Payload.kind.number })
    }

    private func lastAppliedEntry(of life: MemberLife) -> EntryApplied? {
        for boot in life.boots.reversed() {
            if let entry = lastPayload(EntryApplied.self, inBoot: boot) { return entry }
        }
        return nil
    }

    func lastConfiguration(inBoot boot: Int) -> TraceConfiguration? {
        lastPayload(ConfigurationChanged.self, inBoot: boot)?.configuration
            ?? firstPayload(RaftStarted.self, inBoot: boot)?.configuration
    }

    func lastVoters(of life: MemberLife) -> [MemberID] {
        lastConfiguration(inBoot: life.boots[life.boots.count - 1])?.voters ?? []
    }
}

extension RaftStarted {
    /// The entry at an index of the log that the member started with, or nil if there's none.
    func entry(at index: LogIndex) -> TraceEntry? {
        guard index >= first, index.rawValue - first.rawValue < entries.count else { return nil }
        return entries[index - first]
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
