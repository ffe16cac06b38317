// RepairFinder.swift: finds the occasions on which a member's Raft log may have differed from the leader's.
//
// Suppose n3 crashes, clients keep writing, and n3 restarts. Its log now lacks entries, and the leader has to send
// them. We find that without reading any Raft messages: the cluster's states show when n3 was away, and the store's
// activity shows whether anything was written meanwhile. A member that discards entries needs a repair too.
//
// Each occasion becomes a replication episode. RepairEpisode.swift then works out what really differed.
//
// READ NEXT  RepairEpisode.swift

import Identifiers
import Trace

struct RepairFinder {
    private let history: CausalHistory
    private let clusterStates: [Interval<ClusterState>]
    /// The episodes that the timeline numbers: a member came back after missing writes, or discarded entries.
    private(set) var catchUps: [Episode] = []
    /// Unnumbered episodes for members that have missed writes and are still unavailable at the end.
    private var ongoingAbsences: [Episode] = []
    /// Unnumbered episodes for members that were unavailable while no client wrote. They can still have missed a new
    /// leader's first entry.
    private var absencesWithoutWrites: [Episode] = []

    init(
        _ history: CausalHistory, _ clusterStates: [Interval<ClusterState>], _ storeActivity: StoreActivity,
        _ requests: RunRequests
    ) {
        self.history = history
        self.clusterStates = clusterStates
        classifyAbsences(storeActivity, requests)
        addTruncations()
    }

    /// Every occasion on which a log may have differed from the leader's. The one to draw by default comes last.
    /// `numbered` are the `catchUps` with their numbers on the timeline.
    func repairs(numbered: [Episode]) -> [Episode] {
        let numberedRepairs = numbered.map { episode in
            guard episode.unavailableSince == nil else { return episode }

            // The member discarded entries without having missed a write. If it had just been unavailable, we use that
            // absence instead, since it explains the conflict.
            let absence = absencesWithoutWrites.last { $0.isReturn(of: episode.members[0], justBefore: episode.start) }
            guard var absence else { return episode }
            absence.hasDiscardedEntries = true
            return absence
        }
        return absencesWithoutWrites.sorted { $0.start < $1.start } + numberedRepairs + ongoingAbsences
    }

    /// Adds a catch-up for each time that a member came back after missing writes. Other periods of unavailability
    /// go into `ongoingAbsences` and `absencesWithoutWrites`.
    private mutating func classifyAbsences(_ storeActivity: StoreActivity, _ requests: RunRequests) {
        let loadWriteTimes = requests.load.filter { $0.value.isWrite && $0.value.reply == .success }.map(\.end)
        for member in history.members {
            // A member can't have missed an entry that it appended itself as the leader.
            let writeTimes = storeActivity.logGrowth.filter { $0.leader != member }.map(\.moment) + loadWriteTimes

            for absence in absences(of: member) {
                let hasReturned = absence.value
                let episode = Episode(
                    kind: .replication, members: [member], start: absence.end, end: absence.end,
                    unavailableSince: absence.start, isOngoing: !hasReturned)
                let hasMissedWrites = writeTimes.contains { absence.start <= $0 && $0 <= absence.end }
                if !hasMissedWrites {
                    absencesWithoutWrites.append(episode)
                } else if hasReturned {
                    catchUps.append(episode)
                } else {
                    ongoingAbsences.append(episode)
                }
            }
        }
    }

    /// The periods in which a member was away from its cluster, each with whether it came back.
    private func absences(of member: MemberID) -> [Interval<Bool>] {
        guard let runEnd = clusterStates.last?.end else { return [] }
        let intervals = unavailableIntervals(of: member)
        var absences: [Interval<Bool>] = []
        var awaySince: Int64?
        for (index, interval) in intervals.enumerated() {
            // Skip an absence that only ends because the member is removed or its state becomes unknown.
            let nextState = clusterStates.first { $0.start == interval.end }
            guard nextState?.value.members[member]?.presence == .running || interval.end == runEnd else {
                awaySince = nil
                continue
            }

            // Running again isn't enough. The last survivor of a cluster can restart and reach nobody.
            let start = awaySince ?? interval.start
            let nextAbsence = index + 1 < intervals.count ? intervals[index + 1].start : Int64.max
            guard let contact = firstContactWithLeader(of: member, from: interval.end, until: nextAbsence) else {
                awaySince = start
                continue
            }

            // If it found a leader right away, we date its return by the restart or repair that brought it back.
            let isPrompt = contact - interval.end < Episode.catchUpWindow
            absences.append(Interval(start, isPrompt ? interval.end : contact, true))
            awaySince = nil
        }
        if let awaySince { absences.append(Interval(awaySince, runEnd, false)) }
        return absences
    }

    /// When a member first knew a leader that had a quorum. Nil if it didn't in that period.
    private func firstContactWithLeader(of member: MemberID, from start: Int64, until end: Int64) -> Int64? {
        let contact = clusterStates.first { clusterState in
            guard start <= clusterState.start, clusterState.start < end, let state = clusterState.value.members[member]
            else { return false }
            return state.presence == .running && state.leader != .none && clusterState.value.outage != .noQuorum
        }
        return contact?.start
    }

    /// Records each time that a member discarded entries. That's usually part of a catch-up. Otherwise it gets its own
    /// episode, as for a leader that lost its followers without ever being unavailable itself.
    private mutating func addTruncations() {
        for event in HistoryCursor(history, only: EventKinds(EntriesTruncated.kind)).remainingEvents {
            let member = history.member(at: event)
            let moment = history.moment(of: event)
            if let index = catchUps.lastIndex(where: { $0.isReturn(of: member, justBefore: moment) }) {
                catchUps[index].hasDiscardedEntries = true
                catchUps[index].end = moment
            } else {
                catchUps.append(
                    Episode(
                        kind: .replication, members: [member], start: moment, end: moment, hasDiscardedEntries: true))
            }
        }
    }

    /// The periods in which a member couldn't receive or store the leader's entries.
    private func unavailableIntervals(of member: MemberID) -> [Interval<Bool>] {
        let initialMembers = clusterStates.first { $0.value.leader != nil }?.value.members ?? [:]
        var latestLeader = MemberID.none
        var isCutOff = false
        return clusterStates.periods { clusterState in
            if let leader = clusterState.leader { latestLeader = leader }
            guard let state = clusterState.members[member], ![.unknown, .removed].contains(state.presence) else {
                return false
            }

            // Not having started yet only counts for a member that joins an existing cluster.
            if state.presence == .notStarted { return initialMembers[member] == nil }

            // When the leader is isolated, its followers aren't unavailable, unless they were already cut off from it.
            let lostPeers = isCutOff ? state.unreachable : clusterState.lostLinks(of: member)
            isCutOff = clusterState.isInMinority(member) || lostPeers.contains(latestLeader)

            // A member that has stopped applying entries still stores them.
            let isImpaired = state.impairment != nil && state.impairment != .notApplying
            return state.presence != .running || state.disk == .hangingDisk || isCutOff || isImpaired
        }
    }
}

extension Episode {
    /// If a member discards entries within this many nanoseconds of coming back, we treat that as part of its catch-up.
    fileprivate static let catchUpWindow: Int64 = 3_000_000_000

    /// Whether this replication episode is about `member` and began shortly before `moment`.
    fileprivate func isReturn(of member: MemberID, justBefore moment: Int64) -> Bool {
        // The window opens slightly early, because a member can act on a message before the end of its silence is
        // reported.
        let window = -CausalHistory.noticeableTime..<Self.catchUpWindow
        return members == [member] && window.contains(moment - start)
    }
}
