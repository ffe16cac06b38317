// ElectionEpisode.swift: a disturbance, how the members reacted, and who ended up as the leader.
//
// An election episode is a sequence of stages (ElectionStages.swift), for example:
//
//     n1 crashes -> n2 campaigns -> n3 votes -> n2 is elected -> n1 restarts
//
// It doesn't have to contain an election. The old leader may survive the disturbance, or nobody may get enough votes.
// This file works out when each episode begins and ends, and summarizes its outcome. Times are moments, meaning
// clock-corrected timestamps in nanoseconds.
//
// READ NEXT  ElectionSteps.swift

package import Identifiers
import Trace

/// The part of a run that one election diagram shows.
package struct ElectionEpisode {
    /// The raw value is the topic's label on the timeline.
    package enum Topic: String {
        case election, membership, transfer, fault
        case noLeader = "no leader"
    }

    let history: CausalHistory
    /// Oldest first, and never empty.
    let stages: [ElectionStage]
    /// The stages of all later episodes.
    let laterStages: [ElectionStage]
    /// The moments from the first sign of trouble until the next episode begins.
    package let period: Range<Int64>
    /// The reason for every vote rejection in the run, keyed by the event in which the voter decided.
    let voteRejections: [Int: VoteRejection]

    /// The last stage in which a member was elected. Nil if nobody was.
    var election: ElectionStage? { stages.last(where: \.isElection) }
    /// The event in which that member became the leader.
    package var victory: Int? { election?.firstEvent }
    package var winner: MemberID? { victory.map(history.member(at:)) }
    /// If the winner has no trace and we only heard of its victory from a member that had been frozen, that member. The
    /// election may then have been much earlier than its events suggest.
    package var lateWitness: MemberID? {
        guard let election else { return nil }
        return history.stall(delayingNewsOf: election.firstEvent)?.value.observer
    }
    /// The leader before the first stage, if there was one.
    package var oldLeader: Replica? { stages[0].before.values.leader }
    package var firstEvent: Int { stages[0].firstEvent }
    package var start: Int64 { history.moment(of: firstEvent) }
    var lastStage: ElectionStage { stages[stages.count - 1] }

    /// The voters throughout the episode. Nil if they're unknown or changed, or if the configuration is a joint one.
    package var voters: [MemberID]? {
        let configuration = (election ?? lastStage).after.values.configuration
        if stages.contains(where: { $0.kind == .membershipChange }) || !configuration.outgoing.isEmpty { return nil }
        return configuration.voters.isEmpty ? nil : configuration.voters
    }

    /// The number of terms that had candidates but no winner.
    package var failedTerms: Int {
        // A campaign's kind includes its term, so the set has one element per term.
        let termsWithCandidates = Set(stages.filter(\.isCampaign).map(\.kind)).count
        return max(0, termsWithCandidates - stages.count(where: \.isElection))
    }

    /// What the episode is mainly about. Not every disturbance leads to an election.
    package var topic: Topic {
        if stages.contains(where: { $0.isElection || $0.isCampaign }) { return .election }
        switch stages.first(where: \.isDisturbance)?.kind {
        case .membershipChange: return .membership
        case .transfer: return .transfer
        case nil where stages.contains(where: \.isStepDown) || oldLeader == nil: return .noLeader
        default: return .fault
        }
    }

    /// Whether nothing happened except that members were added or removed.
    package var isMembershipChange: Bool {
        stages.filter(\.isDisturbance).allSatisfy { $0.kind == .membershipChange } && election == nil
    }

    /// This election's entry in the run's list of episodes, which names the winner and the disturbed members.
    package var episode: Episode {
        let members = stages.filter { $0.isDisturbance || $0.isElection }.map { history.member(at: $0.firstEvent) }
        let firstPreVote = stages.first { $0.kind == .preVote }
        let endStage = election ?? firstPreVote ?? stages[0]
        let end = history.moment(of: endStage.firstEvent)
        return Episode(.election, of: members, at: stages[0].firstEvent, until: end, in: history)
    }

    /// Whether this is just the cluster shutting down: the only faults are graceful stops, the cluster does no more
    /// work afterward, and no member is running when the traces end.
    package var isShutdown: Bool {
        let faultStages = stages.filter { $0.kind == .fault || $0.kind == .cut }
        guard !faultStages.isEmpty, faultStages.allSatisfy({ history.isGracefulStop($0.lastEvent) }) else {
            return false
        }
        let stoppedMembers = history.faults.filter { $0.target == .process && $0.end == nil }.map(\.member)
        guard history.boots.allSatisfy({ $0.isInferred || stoppedMembers.contains($0.member) }) else { return false }

        // A member that's stopped for maintenance has an episode like any other, even if the run ends with a shutdown.
        // The last write before a shutdown can still be applied a moment after the first stop.
        let lastStop = history.moment(of: faultStages[faultStages.count - 1].lastEvent)
        func happens(_ kind: EventKind, after moment: Int64) -> Bool {
            history.events(of: EventKinds(kind), in: 0..<history.count).contains { history.moment(of: $0) > moment }
        }
        if happens(MemberStarted.kind, after: start) { return false }
        if happens(RevisionWritten.kind, after: lastStop + CausalHistory.noticeableTime) { return false }

        // A stopping leader transfers its leadership, so that kind of election is part of a normal shutdown.
        return election == nil || stages.contains { $0.kind == .transfer }
    }

    /// The previous leader, if it hadn't stepped down when the new one was elected.
    package var staleLeader: Replica? {
        guard let election, let previous = election.before.values.leader, previous.member != winner else { return nil }

        // After a transfer, the previous leader may just be slightly slower than the voters, so check a little later.
        let shortlyAfter = history.moment(of: election.firstEvent) + CausalHistory.noticeableTime
        let stillLeads = history.clusterState(at: shortlyAfter).members[previous.member]?.leads == true
        let isStateKnown = previous.activity == .paused || history.isRecorded(previous.member, at: election.firstEvent)
        let isInGap = history.gaps[previous.member, default: []].contains { $0.contains(shortlyAfter) }
        return stillLeads && isStateKnown && !isInGap ? previous : nil
    }

    /// Whether the next episode began while one of this episode's faults was still active.
    package var isInterrupted: Bool {
        !laterStages.isEmpty && lastStage.faults.contains { $0.since >= start }
    }

    /// The state in which the episode left the cluster.
    package func finalState(in clusterStates: [Interval<ClusterState>]) -> ClusterState {
        // Symptoms are backdated a little, so the very end of the period could already show the next episode's.
        let beforeNextEpisode = period.upperBound - CausalHistory.onsetTolerance
        return clusterStates.clusterState(at: max(history.moment(of: lastStage.lastEvent), beforeNextEpisode))
    }

    /// The outages that began in this episode or lasted into it.
    package func outages(in clusterStates: [Interval<ClusterState>]) -> [Interval<Outage>] {
        let end = history.moment(of: (election ?? lastStage).lastEvent)
        return clusterStates.outages.filter { $0.end > start && $0.start <= end }
    }
}

extension CausalHistory {
    /// Two members that observe the same problem may disagree on when it began by this many nanoseconds (250 ms).
    static let onsetTolerance: Int64 = 250_000_000

    /// All election episodes, oldest first.
    package var elections: [ElectionEpisode] {
        let groups = groupIntoElectionEpisodes(ElectionStageFinder(self).stages)
        let rejections = voteRejectionsByEvent
        let starts = groups.indices.map { index in
            episodeStart(of: groups[index][0], after: index > 0 ? groups[index - 1].last : nil)
        }

        // Each episode lasts until the next one starts.
        let ends = starts.dropFirst() + [.max]
        return zip(groups.indices, ends).map { index, end in
            ElectionEpisode(
                history: self, stages: groups[index], laterStages: Array(groups[(index + 1)...].joined()),
                period: starts[index]..<max(starts[index] + 1, end), voteRejections: rejections)
        }
    }

    /// When the episode that opens with `firstStage` begins. If that stage is a reaction to a symptom, such as a silent
    /// leader, the episode extends back to the symptom's onset, but not into the previous stage.
    private func episodeStart(of firstStage: ElectionStage, after previousStage: ElectionStage?) -> Int64 {
        let stageStart = moment(of: firstStage.firstEvent)
        guard let onset = unexplainedSymptomOnset(behind: firstStage) else { return stageStart }
        var start = onset - Self.onsetTolerance
        if let previousStage { start = max(start, moment(of: previousStage.lastEvent) + 1) }
        return min(stageStart, start)
    }

    /// Finds the reason for each vote rejection. That depends on the voter's log, which the stages don't track, so it
    /// takes a separate pass over the history.
    private var voteRejectionsByEvent: [Int: VoteRejection] {
        let kinds = EventKinds(
            RaftStarted.kind, RoleChanged.kind, LeaderKnown.kind, EntriesAppended.kind, EntriesTruncated.kind,
            SnapshotRestored.kind, VoteDecided.kind, VoteIgnored.kind)
        var cursor = HistoryCursor(self, only: kinds)
        var rejections: [Int: VoteRejection] = [:]
        while let annotated = cursor.next() {
            if case .voteRejection(let rejection) = cursor.context(of: annotated) {
                rejections[annotated.event] = rejection
            }
        }
        return rejections
    }
}
