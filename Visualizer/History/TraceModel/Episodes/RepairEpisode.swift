// RepairEpisode.swift: a log that differed from the leader's, and how it became equal.
//
// The logs are compared when a fault ends, before a member deletes entries or receives its first ones, and at the end of
// the traces. A member that lacks only entries which are discarded later has missed nothing. The episode is then about the
// member that had them. If several faults end together, the logs are compared when the first one ends.
//
// READ NEXT  KeyLives.swift

package import Identifiers
package import Trace

package struct RepairEpisode {
    let logs: LogStates
    /// When the logs differed.
    package let moment: LogStates.Moment
    /// The leader, or without one the member with the newest log.
    package let leader: Replica
    /// The member that the episode is about.
    package let log: Replica
    /// The first entry that it lacks, or that differs.
    package let first: LogIndex
    package let obstacles: [MemberID: Obstacle]
    let faults: [Fault]
    private var history: CausalHistory { logs.history }

    package var obstacle: Obstacle? { obstacles[log.member] }
    /// Whether the logs were compared at the end of the traces.
    package var isAtEnd: Bool { moment.position == logs.events.count - 1 }
    package var hasConflict: Bool { log.conflicts(at: first, with: leader) }
    /// The highest commit index that any member knew. An excerpt can lack that of a leader that was paused.
    package var commit: LogIndex { hasConflict ? leader.commit : moment.state.values.map(\.commit).max() ?? .zero }
    /// Whether its own entry at `first` can never take effect.
    package var isDiscarded: Bool { hasConflict && history.isDiscarded(first, log.term(at: first) ?? .zero) }

    /// All members with the same log and the same obstacle.
    package var members: [MemberID] {
        let alike = moment.state.values.filter {
            $0.last == log.last && $0.term(at: log.last) == log.term(at: log.last)
                && ($0.activity == .down) == (log.activity == .down)
        }
        return alike.map(\.member).filter { obstacles[$0] == obstacle }.sorted()
    }

    /// Whether the fault of other members ended at most a second before this one.
    package func isSimultaneous(with other: RepairEpisode) -> Bool {
        let delay = history.moment(of: moment.event) &- history.moment(of: other.moment.event)
        return !isAtEnd && (0..<1_000_000_000).contains(delay) && !other.members.contains(where: members.contains)
    }

    /// Whether the member had caught up by a later moment.
    package func isOver(at later: LogStates.Moment) -> Bool {
        catchingUp(of: log.member).map { $0.end.position <= later.position } ?? false
    }

    /// Whether a later difference is what remains of this one, while the member catches up.
    fileprivate func includes(_ later: RepairEpisode) -> Bool {
        guard hasConflict == later.hasConflict, members.contains(later.log.member) else { return false }
        return later.first == first || later.first > first && later.first <= leader.last
    }

    /// What kept members from the leader that created an entry, at that time.
    private func obstacles(atCreationOf index: LogIndex, in holder: Replica) -> [MemberID: Obstacle] {
        guard let term = holder.term(at: index),
            let creation = logs.first(from: 0, where: { $0.values.contains { $0.term(at: index) == term } }),
            creation.state[history.member(at: creation.event)]?.role == .leader
        else { return [:] }
        return history.obstacles(
            towards: history.member(at: creation.event), among: history.faults(lastingAt: creation.event))
    }

    /// The obstacle with which the difference began, if it differs from `obstacle`.
    package var firstObstacle: Obstacle? {
        obstacles(atCreationOf: min(first, leader.last), in: leader)[log.member].flatMap { $0 == obstacle ? nil : $0 }
    }

    /// Whether this member has created the conflicting entry itself, as the leader of its term.
    package var hasOwnConflict: Bool { hasConflict && logs.leaders[log.term(at: first) ?? .zero] == log.member }

    /// The leader that has created the conflicting entry, and what kept others from receiving it.
    package var originOfConflict: (leader: MemberID, obstacles: [MemberID: Obstacle])? {
        guard hasConflict, let creator = logs.leaders[log.term(at: first) ?? .zero] else { return nil }
        let obstacles = obstacles(atCreationOf: first, in: log).filter { history.voters(of: leader).contains($0.key) }
        return obstacles.isEmpty ? nil : (creator, obstacles)
    }

    /// What kept a majority from the first missing entry, if something did.
    package var obstaclesToCommit: [MemberID: Obstacle] {
        let voters = history.voters(of: leader)
        let obstacles = obstacles(atCreationOf: first, in: leader).filter { voters.contains($0.key) }
        let creator = leader.term(at: first).flatMap { logs.leaders[$0] } ?? leader.member
        return creator == leader.member && 2 * obstacles.count >= voters.count ? obstacles : [:]
    }

    /// The first index at which each log differs from the leader's, if it does.
    package var differences: [MemberID: LogIndex] {
        moment.state.filter { !$0.value.isRemoved }.compactMapValues {
            logs.firstDifference($0, leader, isOfDisk: obstacles[$0.member]?.isOfDisk == true)
        }
    }

    /// `obstacles`, except the cut links of members that have missed nothing: it may be the leader that is cut off by now.
    package var relevantObstacles: [MemberID: Obstacle] {
        obstacles.filter { !$0.value.isOfLink || differences[$0.key] != nil }
    }

    /// The last leader, if it has stepped down and cannot reach a majority.
    package var isolatedLeader: MemberID? {
        let term = moment.state.values.map(\.term).max() ?? .zero
        guard let last = logs.leaders[term], moment.state[last]?.role != .leader else { return nil }
        let voters = history.voters(of: leader)
        let unreachable = history.obstacles(towards: last, among: faults).filter {
            voters.contains($0.key) && $0.value != .slowDisk
        }
        return voters.contains(last) && 2 * unreachable.count >= voters.count ? last : nil
    }

    /// The members that had the first missing entry, and have been removed since.
    package var formerHolders: [MemberID] {
        if log.last == .zero { return [] }
        let current = history.voters(of: leader) + leader.configuration.learners
        return moment.state.values.filter { $0.last >= first && !hasConflict && !current.contains($0.member) }.map(
            \.member)
    }

    /// Why members lack entries, although their faults have ended.
    package var endedObstacles: [MemberID: Obstacle] {
        var ended: [MemberID: Obstacle] = [:]
        for (member, index) in differences where obstacles[member] == nil {
            ended[member] = obstacles(atCreationOf: index, in: leader)[member]
        }
        return ended
    }

    /// Nil if the traces do not show what all the missed entries are, or if they include a lease or a compaction.
    package var missedWrites: Int? {
        guard first <= leader.last, leader.last.rawValue - first.rawValue < 100_000 else { return nil }
        var count = 0
        for index in first.rawValue...leader.last.rawValue {
            let content = logs.content(at: LogIndex(rawValue: index), in: leader)
            switch content {
            case .notRecorded where history.isExcerpt: return nil
            case .lease, .expiry, .compaction: return nil
            default: if content.isWrite { count += 1 }
            }
        }
        return count
    }

    /// The one of `members` that led when its trouble began, and the first other member that was elected since then.
    package var succession: (old: MemberID, new: MemberID?, isHandover: Bool)? {
        let own = faults.filter { fault in
            let alone = history.obstacle(of: log.member, towards: leader.member, among: [fault])
            return alone == obstacle || alone?.isOfLink == true && obstacle?.isOfLink == true
        }
        guard obstacle != nil, let begin = own.first?.begin else { return nil }
        let handover = history.handover(before: begin)
        let start = history.moment(of: handover ?? begin)
        guard let position = logs.events[...moment.position].lastIndex(where: { history.moment(of: $0) < start }),
            let old = logs.first(from: position)?.state.values.leader, members.contains(old.member)
        else { return nil }
        let election = logs.events[position...moment.position].first { event in
            history.payload(RoleChanged.self, at: event).map { $0.isElection && $0.term > old.term } == true
        }
        return (old.member, election.map(history.member).flatMap { members.contains($0) ? nil : $0 }, handover != nil)
    }

    package struct CatchingUp {
        package let member: MemberID
        /// From when on its disk had all that it had missed.
        package let end: LogStates.Moment
        /// When it also knew that this is committed, or else `end`.
        package let settled: LogStates.Moment
        package let deletion: LogStates.Moment?
        /// Just before its log began to change.
        package let before: LogStates.Moment?
        /// The appends that it rejected, and as the last one the append or the snapshot that it accepted.
        package let attempts: [TraceMessage]
        package let isBySnapshot: Bool
        /// The message that has completed its log, and whether that arrived while it was still paused.
        package let lastMessage: TraceMessage?
        package let hasWaited: Bool
        /// Whether the link to the old leader was still cut, so that a new leader has brought it up to date.
        package let isDespiteCut: Bool
    }

    /// Nil if the member has not caught up when the traces end.
    package func catchingUp(of member: MemberID) -> CatchingUp? {
        // The last entries of that leader may be discarded, and then never arrive.
        let kept = leader.indexes.last { $0 >= first && logs.applied[$0] == leader.term(at: $0) } ?? leader.last
        let end = logs.first(from: moment.position + 1) { state in
            guard let log = state[member] else { return false }
            return log.durable >= kept && log.term(at: kept) == leader.term(at: kept) || log.first > kept
        }
        guard let end else { return nil }
        func positions(of kinds: EventKinds) -> [Int] {
            (moment.position + 1...end.position).filter {
                history.member(at: logs.events[$0]) == member && history.isAny(of: kinds, logs.events[$0])
            }
        }
        // A leader that wakes up may first append the proposals that have waited for it.
        let changes = positions(of: LogStates.changes).filter { position in
            let term = history.payload(EntriesAppended.self, at: logs.events[position])?.entries.last?.term
            return obstacle?.isOfDisk != true && !(log.role == .leader && obstacle == .paused && term == log.term)
        }
        let change = changes.first
        let lasting = history.faults(lastingAt: end.event).filter(faults.contains)
        let last = changes.last.map { logs.events[$0] }
        return CatchingUp(
            member: member, end: end,
            settled: logs.first(from: end.position) { $0[member]?.commit ?? .zero >= kept } ?? end,
            deletion: positions(of: EventKinds(EntriesTruncated.kind)).first.flatMap { logs.first(from: $0) },
            before: change.flatMap { logs.first(from: $0 - 1) },
            attempts: change.map { logs.attempts(before: logs.events[$0]) } ?? [],
            isBySnapshot: !positions(of: EventKinds(SnapshotRestored.kind)).isEmpty,
            lastMessage: last.flatMap { logs.attempts(before: $0).last },
            hasWaited: last.map(history.ownFaults)?.contains(where: history.isPause) ?? false,
            isDespiteCut: obstacle?.isOfLink == true && Fault.isCut(member, from: leader.member, by: lasting))
    }
}

extension LogStates {
    fileprivate static let changes = EventKinds(EntriesAppended.kind, EntriesTruncated.kind, SnapshotRestored.kind)

    fileprivate func attempts(before change: Int) -> [TraceMessage] {
        var attempts: [TraceMessage] = []
        var rejected: LogIndex?
        let member = history.member(at: change)
        for message in history.earlier(than: change, within: 500).compactMap(history.content) {
            if message.type == .appResp, message.from == member { rejected = message.reject ? message.index : nil }
            guard message.to == member, message.type == .app || message.type == .snap else { continue }
            if let next = attempts.last, message.index != rejected || message.term != next.term { break }
            if attempts.last?.index != message.index { attempts.append(message) }
        }
        return attempts.reversed()
    }

    /// Each moment at which a log gained or lost one of these entries, or a leader committed one, with the elections and faults
    /// since the first of them. `attempts` are the messages that led to it, as in `CatchingUp`.
    package func moments(about indexes: [LogIndex]) -> [(moment: Moment, attempts: [TraceMessage])] {
        var found: [(moment: Moment, attempts: [TraceMessage])] = []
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
            found.append((moment, isReceived ? attempts(before: moment.event) : []))
            return true
        }
        return found
    }

    package func isFault(_ moment: Moment) -> Bool { history.payload(FaultInjected.self, at: moment.event) != nil }

    /// Oldest first.
    package var repairs: [RepairEpisode] {
        var repairs: [RepairEpisode] = []
        var healing: Moment?
        replay { moment in
            guard history.detailed.contains(history.moment(of: moment.event)) || moment.position == events.count - 1
            else {
                return true
            }
            // The members report the end of one fault one after the other, and the deletion follows.
            for new in self.repairs(at: moment, healing: &healing) {
                if let known = repairs.lastIndex(where: { $0.includes(new) }) {
                    // One fault has ended, but another one has kept the member from catching up.
                    let delay = history.moment(of: moment.event) &- history.moment(of: repairs[known].moment.event)
                    guard new.obstacle != nil, delay > CausalHistory.reportingTime else { continue }
                    if repairs[known].first == new.first, repairs[known].log.member == new.log.member {
                        repairs.remove(at: known)
                    }
                }
                repairs.append(new)
            }
            return true
        }
        return repairs
    }

    /// `healing` is the moment at which the first of several faults ended. Until a new entry is created, the ends that follow
    /// at once are judged with the logs of that moment, in which no member has begun to catch up.
    private func repairs(at moment: Moment, healing: inout Moment?) -> [RepairEpisode] {
        guard moment.position + 1 < events.count else {
            return repairs(
                at: moment, after: history.faults.filter { history.isActive($0, at: history.detailed.upperBound) })
        }
        // A crash ends when the member has read its log.
        let isStart = history.payload(RaftStarted.self, at: moment.event) != nil
        let end = isStart ? history.lanes[history.lane(of: moment.event)].events.lowerBound : moment.event
        let ended = history.faults.filter { $0.end == end }
        if !ended.isEmpty, moment.state[history.member(at: end)]?.activity != .down {
            if isStart || healing.map({ isPartOfHealing(moment, since: $0) }) != true {
                healing = isStart ? nil : moment
            }
            return repairs(at: healing ?? moment, after: ended).filter { isStart || $0.obstacle != .down }
        }
        let next = events[moment.position + 1]
        guard history.isAny(of: Self.changes, next), let log = moment.state[history.member(at: next)],
            log.isWhole && log.last == .zero || history.payload(EntriesTruncated.self, at: next) != nil,
            let leader = moment.state.values.leader, leader.term == log.term
        else { return [] }
        return repair(of: log, by: leader, at: moment, among: history.faults(lastingAt: next)).map { [$0] } ?? []
    }

    private func isPartOfHealing(_ moment: Moment, since first: Moment) -> Bool {
        history.moment(of: moment.event) &- history.moment(of: first.event) < CausalHistory.reportingTime
            && moment.state.values.map(\.last).max() == first.state.values.map(\.last).max()
    }

    /// One repair for each member that `faults` have kept from the leader. The one that is furthest behind comes last.
    private func repairs(at moment: Moment, after faults: [Fault]) -> [RepairEpisode] {
        // Entries that are discarded later are not what the others have missed.
        let sound = moment.state.values.filter { log in
            !applied.contains {
                $0.key <= log.last && !log.entries.isEmpty && $0.value > log.term(at: log.last) ?? .zero
            }
        }
        // If logs are equal, prefer a member that has not been removed.
        let rank = { (log: Replica) in
            (log.term(at: log.last) ?? .zero, log.last, history.isRemoved(log.member) ? 0 : 1, log.member)
        }
        let newest = (sound.isEmpty ? Array(moment.state.values) : sound).max { rank($0) < rank($1) }
        guard let newest else { return [] }
        // A paused leader does not notice that it was replaced.
        let leader = moment.state.values.filter { $0.term >= newest.term(at: newest.last) ?? .zero }.leader ?? newest
        // A paused member may report the end of its other faults just after it has woken up.
        let pauses = history.faults.filter { history.isPause($0) && $0.end == moment.event - 1 }
        let all = history.faults(lastingAt: moment.event, endingThen: true) + faults + pauses
        let repairs = (history.voters(of: leader) + leader.configuration.learners)
            .filter { history.obstacle(of: $0, towards: leader.member, among: faults) != nil }
            .compactMap { moment.state[$0] }
            .compactMap { repair(of: $0, by: leader, at: moment, among: all) }
        return repairs.sorted { $0.first > $1.first }
    }

    private func repair(of log: Replica, by leader: Replica, at moment: Moment, among faults: [Fault]) -> RepairEpisode?
    {
        let obstacles = history.obstacles(towards: leader.member, among: faults)
        guard log.isWhole || !log.entries.isEmpty,
            let first = firstDifference(log, leader, isOfDisk: obstacles[log.member]?.isOfDisk == true)
        else { return nil }
        if first > leader.last, leader.role != .leader { return nil }
        if let term = leader.term(at: first), term != .zero, applied[first] ?? term != term { return nil }
        return RepairEpisode(
            logs: self, moment: moment, leader: leader, log: log, first: first, obstacles: obstacles, faults: faults)
    }

    fileprivate func firstDifference(_ log: Replica, _ leader: Replica, isOfDisk: Bool) -> LogIndex? {
        if let conflict = log.conflicts(with: leader).first { return conflict }
        var last = isOfDisk && log.durable != .zero ? log.durable : log.last
        // A killed member may not have recorded the last entries that it received.
        if log.activity == .down { last = max(last, history.lastEntry(acknowledgedBy: log.member)) }
        return last < leader.last ? last.after : nil
    }
}
