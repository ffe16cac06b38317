// RepairEpisode.swift: a log that differed from the leader's, and how it became equal.
//
// The timeline tells us when a member came back from a fault or discarded entries (RunSummary.swift). From there we look for
// the first change to its log, and compare the logs just before that:
//
//     n3   ======= unavailable =======|------|------------|--------->
//                                   back   before        end: it has the leader's entries on disk
//
// If the member never came back, we compare the logs at the end of the traces.
//
// READ NEXT  EpisodeStep.swift

package import Identifiers
package import Trace

package struct RepairEpisode {
    let logs: LogHistory
    let phases: [Interval<Phase>]
    let episode: Episode
    /// Whether the member received the entries, but couldn't store them.
    package let isWaitingForDisk: Bool
    /// The position in `LogHistory.events` at which the repair began.
    let firstChange: Int?

    package let before: LogHistory.ClusterLogs
    /// The leader, or without one the member with the newest log.
    package let leader: Replica
    /// The member that the episode is about.
    package let log: Replica
    /// The first entry that it lacks, or that differs.
    package let firstMismatch: LogIndex
    /// The leader's last entry that already existed when the member came back.
    package let lastMissed: LogIndex
    /// The entry that the member needs in order to have caught up, and the moment at which its disk had it.
    let target: LogIndex
    package let end: LogHistory.ClusterLogs?

    var history: CausalHistory { logs.history }

    /// Nil if the member's log didn't differ.
    package init?(_ episode: Episode, _ logs: LogHistory, _ phases: [Interval<Phase>]) {
        let member = episode.members[0]
        self.logs = logs
        self.phases = phases
        self.episode = episode
        isWaitingForDisk =
            !episode.discards && phases.phase(at: episode.start - 1).obstacle(of: member)?.isDiskProblem == true
        firstChange = episode.isOngoing ? nil : logs.firstChange(after: episode, isOfDisk: isWaitingForDisk)

        guard var before = logs.first(from: (firstChange ?? logs.events.count) - 1), let log = before.state[member],
            let leader = logs.reference(for: member, in: before, repairedAt: firstChange),
            log.isLogStartKnown || !log.entries.isEmpty,
            let first = logs.firstDifference(log, leader, isOfDisk: isWaitingForDisk)
        else { return nil }
        before.time = max(episode.start, firstChange.map { logs.history.moment(of: logs.events[$0]) } ?? before.time)
        self.before = before
        self.leader = leader
        self.log = log
        self.firstMismatch = first

        // Every follower lacks a new entry for a moment. That's ordinary replication, so it doesn't count as missed.
        let earlier = logs.moment(at: episode.start)?.state.values.map { $0 } ?? []
        let new = leader.indexes.reversed().prefix { index in
            !earlier.contains { $0.term(at: index) == leader.term(at: index) }
        }
        lastMissed = LogIndex(rawValue: leader.last.rawValue &- UInt64(new.count))
        guard first <= lastMissed || logs.conflicts(at: first, in: log, with: leader) else { return nil }

        // The leader's last entries may be discarded in turn, and then they never arrive.
        let target =
            leader.indexes.last { $0 >= first && logs.applied[$0] ?? leader.term(at: $0) == leader.term(at: $0) }
            ?? leader.last
        self.target = target
        end = logs.first(from: before.position + 1) { state in
            guard let log = state[member], log.durable >= target else { return false }
            return log.first > target || log.term(at: target) == leader.term(at: target)
        }
    }

    package var hasBegun: Bool { firstChange != nil }
    package var hasConflict: Bool { logs.conflicts(at: firstMismatch, in: log, with: leader) }

    /// The logs once the member also knew what the leader had committed, or else at `end`.
    package var after: LogHistory.ClusterLogs? {
        guard let end else { return nil }
        var settled =
            logs.first(from: end.position) { $0[log.member]?.commit ?? .zero >= min(target, leader.commit) } ?? end
        settled.time = max(settled.time, episode.start)
        return settled
    }

    /// What kept the first missing entry from the member. If we don't have its creation, the member's last fault.
    package var obstacle: Obstacle? {
        guard let since = episode.unavailableSince else { return nil }
        let creation = creation(of: min(firstMismatch, leader.last), in: leader).flatMap {
            $0 >= since && $0 < episode.start ? $0 : nil
        }
        return phases.phase(at: creation ?? episode.start - 1).obstacle(of: log.member)
    }

    /// The member's last fault, if that was another one.
    package var laterObstacle: Obstacle? {
        let last = phases.phase(at: episode.start - 1).obstacle(of: log.member)
        let isNew = last != obstacle && [.down, .paused, .observed(.stalled), .hangingDisk].contains(last)
        return obstacle != nil && isNew ? last : nil
    }

    /// The leader that created the conflicting entry, and the cluster at that time.
    package var originOfConflict: (leader: MemberID, term: Term, phase: Phase?)? {
        guard hasConflict, let term = log.term(at: firstMismatch), let creator = logs.leaders[term] else { return nil }
        return (creator, term, creation(of: firstMismatch, in: log).map(phases.phase))
    }

    private func creation(of index: LogIndex, in holder: Replica) -> Int64? {
        guard let term = holder.term(at: index),
            let found = logs.first(from: 0, where: { $0.values.contains { $0.term(at: index) == term } }),
            found.state[history.member(at: found.event)]?.role == .leader
        else { return nil }
        return history.moment(of: found.event)
    }

    package var missedCount: Int { Int(clamping: lastMissed.rawValue &- firstMismatch.rawValue &+ 1) }

    /// Whether every missed entry is known to be a client's write.
    package var missedOnlyWrites: Bool {
        (0..<missedCount).allSatisfy {
            logs.content(at: LogIndex(rawValue: firstMismatch.rawValue &+ UInt64($0)), in: leader).isWrite
        }
    }
}

extension LogHistory {
    private static let changes = EventKinds(EntriesAppended.kind, EntriesTruncated.kind, SnapshotRestored.kind)

    /// A member may act on waiting messages this many nanoseconds before anybody reports that it's back.
    private static let detectionLag: Int64 = 200_000_000

    /// The position of the first event that brings a member's log closer to the leader's.
    fileprivate func firstChange(after episode: Episode, isOfDisk: Bool) -> Int? {
        let member = episode.members[0]
        let absence = episode.start - (episode.unavailableSince ?? episode.start)
        let start = episode.start - min(Self.detectionLag, absence / 2)
        return events.firstIndex { event in
            guard history.member(at: event) == member, history.moment(of: event) >= start else { return false }
            if episode.discards { return history.payload(EntriesTruncated.self, at: event) != nil }
            if isOfDisk { return history.payload(WriteDurable.self, at: event) != nil }

            // A leader that wakes up may first append the proposals that have waited for it.
            return history.isAny(of: Self.changes, event) && history.roles(after: event)[member]?.role != .leader
        }
    }

    /// The log to compare a member's with: that of the current leader, or else the most up-to-date one.
    fileprivate func reference(for member: MemberID, in moment: ClusterLogs, repairedAt change: Int?) -> Replica? {
        let others = moment.state.values.filter {
            $0.member != member && !history.isRemoved($0.member, at: moment.time)
        }
        let lastEntry = { (log: Replica) in (log.term(at: log.last) ?? .zero, log.last, log.member) }
        guard let newest = others.max(by: { lastEntry($0) < lastEntry($1) }), let own = moment.state[member] else {
            return nil
        }
        if change == nil, lastEntry(own).0 > lastEntry(newest).0 { return nil }

        // A paused leader doesn't notice that it was replaced.
        if let leader = others.filter({ $0.term >= lastEntry(newest).0 }).leader { return leader }
        return lastEntry(newest).0 > lastEntry(own).0 || newest.last >= own.last ? newest : nil
    }

    /// If the leader no longer has its own entry at an index, we compare with the one that was applied there.
    package func conflicts(at index: LogIndex, in log: Replica, with leader: Replica) -> Bool {
        guard index > log.commit, let own = log.term(at: index) else { return false }
        return index < leader.first ? applied[index] ?? own != own : log.conflicts(at: index, with: leader)
    }

    fileprivate func firstDifference(_ log: Replica, _ leader: Replica, isOfDisk: Bool) -> LogIndex? {
        if let conflict = log.indexes.first(where: { conflicts(at: $0, in: log, with: leader) }) { return conflict }
        var last = isOfDisk && log.durable != .zero ? log.durable : log.last
        // A killed member may not have recorded the last entries that it received.
        if log.activity == .down { last = max(last, history.lastEntry(acknowledgedBy: log.member)) }
        return last < leader.last ? last.after : nil
    }

    /// The receipts that led to a change of a log: the appends that it rejected, and then the message that it accepted.
    func attempts(before change: Int) -> [Int] {
        var attempts: [Int] = []
        var rejected: LogIndex?
        let member = history.member(at: change)
        for event in history.earlier(than: change, within: 500) {
            guard let message = history.content(event) else { continue }
            if message.type == .appResp, message.from == member { rejected = message.reject ? message.index : nil }
            guard message.to == member, message.type == .app || message.type == .snap else { continue }
            let next = attempts.last.flatMap(history.content)
            if let next, message.index != rejected || message.term != next.term { break }
            if next?.index != message.index { attempts.append(event) }
        }
        return attempts.reversed()
    }

    /// Each moment at which a log gained or lost one of these entries, or a leader committed one, with the elections and faults
    /// since the first of them. `attempts` are the messages that led to it.
    package func moments(about indexes: [LogIndex]) -> [(moment: ClusterLogs, attempts: [TraceMessage])] {
        var found: [(moment: ClusterLogs, attempts: [TraceMessage])] = []
        var terms: [MemberID: [Term?]] = [:]
        var committed = 0
        replay { moment in
            guard let log = moment.state[history.member(at: moment.event)] else { return true }
            let now = indexes.map { $0 < log.first ? Term.zero : log.term(at: $0) }
            let hasChanged = terms.updateValue(now, forKey: log.member).map { $0 != now } ?? false
            let count = indexes.count { $0 <= log.commit }
            var matters = hasChanged
            switch history.record(at: moment.event).event {
            case .commitAdvanced: matters = log.role == .leader && count > committed
            case .roleChanged(let change): matters = change.isElection && !found.isEmpty
            case .faultInjected, .memberStopped, .raftStarted: matters = !found.isEmpty
            default: break
            }
            if log.role == .leader { committed = max(committed, count) }
            guard matters else { return true }
            // One append causes both a truncation and new entries.
            let isFollowUp = found.last?.moment.event == moment.event - 1
            let isReceived = log.role != .leader && history.isAny(of: Self.changes, moment.event) && !isFollowUp
            found.append((moment, isReceived ? attempts(before: moment.event).compactMap(history.content) : []))
            return true
        }
        return found
    }

    package func isFault(_ moment: ClusterLogs) -> Bool { history.payload(FaultInjected.self, at: moment.event) != nil }
}
