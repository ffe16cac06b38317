// RepairEpisode.swift: a Raft log that differed from the leader's, and how it caught up.
//
// A member that has been unavailable lacks the entries written in the meantime. It may also hold conflicting entries
// that an old leader never committed. The leader repairs its log by sending the former and overwriting the latter.
//
// The run's timeline tells us when a member came back from a fault or discarded entries (RunSummary.swift). From there
// we look for the first change to its log, and compare it with the leader's just before that:
//
//     n3   ======= unavailable =======|------|------------|--------->
//                                   back   before        end: it has the leader's entries on disk
//
// If the member never came back, we compare the logs at the end of the traces.
//
// READ NEXT  LogHistory.swift

package import Identifiers
import Trace

/// The repair of one member's log.
package struct RepairEpisode {
    let logs: LogHistory
    /// The cluster's state over the whole run, as intervals in which no member's state changes.
    let clusterStates: [Interval<ClusterState>]
    /// The timeline's entry for this repair, which starts when the member came back.
    let episode: Episode
    /// Whether the member received the entries, but couldn't store them.
    package let isWaitingForDisk: Bool
    /// The position in `LogHistory.events` at which the repair began. Nil if it hasn't.
    let firstChange: Int?

    /// All logs just before the repair.
    package let before: LogHistory.ClusterLogs
    /// The leader's log at that point or, without a leader, the most up-to-date peer's.
    package let leader: Replica
    /// The log that needs repair, at the same point.
    package let log: Replica
    /// The first entry that the member lacks, or that conflicts with the leader's.
    package let firstMismatch: LogIndex
    /// The leader's last entry that already existed when the member came back.
    package let lastMissed: LogIndex
    /// The member has caught up once it has this entry on disk.
    let target: LogIndex
    /// All logs when the member caught up. Nil if it never did.
    package let end: LogHistory.ClusterLogs?

    var history: CausalHistory { logs.history }

    /// Nil if the member's log didn't differ, or we know too little about the logs to compare them.
    package init?(_ episode: Episode, _ logs: LogHistory, _ clusterStates: [Interval<ClusterState>]) {
        let member = episode.members[0]
        self.logs = logs
        self.clusterStates = clusterStates
        self.episode = episode
        isWaitingForDisk =
            !episode.hasDiscardedEntries
            && clusterStates.clusterState(at: episode.start - 1).obstacle(of: member)?.isDiskProblem == true
        firstChange = episode.isOngoing ? nil : logs.repairStart(of: episode, isWaitingForDisk: isWaitingForDisk)

        // Get the member's log and the leader's as they were just before the repair.
        let position = (firstChange ?? logs.events.count) - 1
        guard var before = logs.first(from: position), let log = before.state[member] else { return nil }
        guard let leader = logs.referenceLog(for: log, in: before, hasRepairBegun: firstChange != nil) else {
            return nil
        }
        guard log.isLogStartKnown || !log.entries.isEmpty else { return nil }
        if let firstChange { before.time = logs.history.moment(of: logs.events[firstChange]) }
        before.time = max(episode.start, before.time)
        self.before = before
        self.leader = leader
        self.log = log

        // Compare them. Every follower briefly lacks each new entry, so those created since the member's return are
        // ordinary replication and don't count as missed.
        guard let mismatch = logs.firstMismatch(in: log, with: leader, onDisk: isWaitingForDisk) else { return nil }
        firstMismatch = mismatch
        lastMissed = logs.lastEntry(in: leader, existingAt: episode.start)
        guard mismatch <= lastMissed || logs.conflicts(at: mismatch, in: log, with: leader) else { return nil }

        // We don't see the messages between two members without a trace. So if one of them created the entry, the other
        // may have had it all along.
        if logs.history.isInferred(member), !logs.isFromTracedLeader(mismatch, in: leader) { return nil }

        // Find when the member caught up. If it got a snapshot, its log may start after the target.
        let target = logs.catchUpTarget(in: leader, from: mismatch)
        self.target = target
        end = logs.first(from: before.position + 1) { state in
            guard let log = state[member], log.durable >= target else { return false }
            return log.first > target || log.term(at: target) == leader.term(at: target)
        }
    }

    package var hasBegun: Bool { firstChange != nil }

    /// Whether the member had to discard entries, as opposed to just being behind.
    package var hasConflict: Bool { logs.conflicts(at: firstMismatch, in: log, with: leader) }

    /// The number of entries from `firstMismatch` through `lastMissed`.
    package var missedCount: Int { Int(clamping: lastMissed.rawValue &- firstMismatch.rawValue &+ 1) }

    /// Whether every missed entry is known to be a client's write.
    package var missedOnlyWrites: Bool {
        (0..<missedCount).allSatisfy { offset in
            logs.content(at: LogIndex(rawValue: firstMismatch.rawValue &+ UInt64(offset)), in: leader).isWrite
        }
    }

    /// All logs once the member had also learned which entries were committed. Falls back on `end`.
    package var after: LogHistory.ClusterLogs? {
        guard let end else { return nil }
        let expectedCommit = min(target, leader.commit)
        let commitLearned = logs.first(from: end.position) { ($0[log.member]?.commit ?? .zero) >= expectedCommit }
        var after = commitLearned ?? end
        after.time = max(after.time, episode.start)
        return after
    }

    // MARK: - Why the log differed

    /// What kept the first missing entry from reaching the member. If we didn't see that entry being created during
    /// the member's absence, this is its last obstacle instead.
    package var obstacle: Obstacle? {
        guard let absenceStart = episode.unavailableSince else { return nil }
        let created = creationTime(of: min(firstMismatch, leader.last), in: leader)
        guard let created, created >= absenceStart, created < episode.start else { return obstacleBeforeReturn }
        return clusterStates.clusterState(at: created).obstacle(of: log.member)
    }

    /// A process or disk problem that followed `obstacle`, as when a partitioned member goes on to crash.
    package var laterObstacle: Obstacle? {
        guard let first = obstacle, let last = obstacleBeforeReturn, last != first else { return nil }
        let localProblems: [Obstacle] = [.down, .paused, .observed(.stalled), .hangingDisk]
        return localProblems.contains(last) ? last : nil
    }

    private var obstacleBeforeReturn: Obstacle? {
        clusterStates.clusterState(at: episode.start - 1).obstacle(of: log.member)
    }

    /// The leader that created the first conflicting entry, and the cluster's state at the time if we know it.
    package var originOfConflict: (leader: MemberID, term: Term, clusterState: ClusterState?)? {
        guard hasConflict, let term = log.term(at: firstMismatch), let creator = logs.leaders[term] else { return nil }
        return (creator, term, creationTime(of: firstMismatch, in: log).map(clusterStates.clusterState))
    }

    /// When a leader created the entry that `holder` has at `index`. Nil if the traces don't show that.
    private func creationTime(of index: LogIndex, in holder: Replica) -> Int64? {
        guard let term = holder.term(at: index) else { return nil }
        let firstSeen = logs.first(from: 0) { state in state.values.contains { $0.term(at: index) == term } }
        guard let firstSeen, firstSeen.state[history.member(at: firstSeen.event)]?.role == .leader else { return nil }
        return history.moment(of: firstSeen.event)
    }
}

// MARK: - Comparing the logs

extension LogHistory {
    /// A member may act on queued messages up to this many nanoseconds (200 ms) before anyone reports that it's back.
    private static let detectionLag: Int64 = 200_000_000

    /// The position of the first event that brings the member's log closer to the leader's.
    fileprivate func repairStart(of episode: Episode, isWaitingForDisk: Bool) -> Int? {
        // Start looking a little before the member's return, but stay clear of what it did before a short absence.
        let member = episode.members[0]
        let absence = episode.start - (episode.unavailableSince ?? episode.start)
        let searchStart = episode.start - min(Self.detectionLag, absence / 2)
        return events.firstIndex { event in
            guard history.member(at: event) == member, history.moment(of: event) >= searchStart else { return false }
            if episode.hasDiscardedEntries { return history.payload(EntriesTruncated.self, at: event) != nil }
            if isWaitingForDisk { return history.payload(WriteDurable.self, at: event) != nil }

            // A leader that resumes may first append the proposals that were queued for it, which isn't a repair.
            return changesEntries(event) && history.roles(after: event)[member]?.role != .leader
        }
    }

    /// The log to compare `log` with: the current leader's or, if no peer is leading, the most up-to-date peer's.
    /// Returns nil if no peer is in a position to repair `log`.
    fileprivate func referenceLog(for log: Replica, in logs: ClusterLogs, hasRepairBegun: Bool) -> Replica? {
        func lastTerm(_ log: Replica) -> Term { log.term(at: log.last) ?? .zero }

        // As in an election, we rank logs by their last term and then by their length.
        let peers = logs.state.values.filter { $0.member != log.member && !history.isRemoved($0.member, at: logs.time) }
        let newest = peers.max { (lastTerm($0), $0.last, $0.member) < (lastTerm($1), $1.last, $1.member) }
        guard let newest else { return nil }

        // A log that ends in a later term than all the others isn't stale, unless the traces show it being repaired.
        if !hasRepairBegun, lastTerm(log) > lastTerm(newest) { return nil }

        // The leader's log wins even if `log` is longer, since the extra entries will be overwritten. A paused leader
        // doesn't notice that it's been replaced, so ignore any leader from an older term.
        if let leader = peers.filter({ $0.term >= lastTerm(newest) }).leader { return leader }

        // Without a leader, the peer's log has to end in a later term or be at least as long.
        return lastTerm(newest) > lastTerm(log) || newest.last >= log.last ? newest : nil
    }

    /// Whether `log` has an uncommitted entry at `index` that the leader will replace.
    package func conflicts(at index: LogIndex, in log: Replica, with leader: Replica) -> Bool {
        guard index > log.commit, let term = log.term(at: index) else { return false }
        if index >= leader.first { return log.conflicts(at: index, with: leader) }

        // The leader's log doesn't go back that far, so compare with the entry that was applied at this index.
        guard let appliedTerm = applied[index] else { return false }
        return appliedTerm != term
    }

    /// Whether both the current leader and the one that created its entry at `index` recorded a trace.
    fileprivate func isFromTracedLeader(_ index: LogIndex, in leader: Replica) -> Bool {
        guard let term = leader.term(at: index) ?? applied[index], let creator = leaders[term] else { return false }
        return !history.isInferred(creator) && !history.isInferred(leader.member)
    }

    /// The first index at which `log` conflicts with the leader's or lacks an entry. With `onDisk`, entries that
    /// haven't been fsynced count as missing.
    fileprivate func firstMismatch(in log: Replica, with leader: Replica, onDisk: Bool) -> LogIndex? {
        if let conflict = log.indexes.first(where: { conflicts(at: $0, in: log, with: leader) }) { return conflict }
        var last = onDisk && log.durable != .zero ? log.durable : log.last

        // A killed member's trace may lack the last entries it received, but its acknowledgments prove it had them.
        if log.activity == .down { last = max(last, history.lastEntry(acknowledgedBy: log.member)) }
        return last < leader.last ? last.after : nil
    }

    /// The leader's last entry that was already in some member's log at `time`.
    fileprivate func lastEntry(in leader: Replica, existingAt time: Int64) -> LogIndex {
        let earlierLogs = clusterLogs(at: time)?.state ?? [:]
        let newerEntries = leader.indexes.reversed().prefix { index in
            !earlierLogs.values.contains { $0.term(at: index) == leader.term(at: index) }
        }
        return LogIndex(rawValue: leader.last.rawValue &- UInt64(newerEntries.count))
    }

    /// The last entry that we can expect the leader to deliver. Its newest entries may be overwritten in turn and
    /// never arrive, so we skip any index at which a different entry was eventually applied.
    fileprivate func catchUpTarget(in leader: Replica, from firstMismatch: LogIndex) -> LogIndex {
        let lastSurviving = leader.indexes.last { index in
            guard index >= firstMismatch else { return false }
            guard let appliedTerm = applied[index] else { return true }
            return appliedTerm == leader.term(at: index)
        }
        return lastSurviving ?? leader.last
    }
}
