// ElectionEpisode.swift: a disturbance, what the members did about it, and who led in the end.
//
// READ NEXT  Campaigns.swift

package import Identifiers
import Trace

package struct ElectionEpisode {
    let history: CausalHistory
    package let stages: [ElectionStage]
    /// The stages of all later episodes.
    let laterStages: [ElectionStage]
    /// From the first sign of trouble until the next episode begins.
    package let period: Range<Int64>
    let allRefusals: [Int: VoteRejection]

    package var election: ElectionStage? { stages.last(where: \.isElection) }
    package var winner: MemberID? { election.map { history.member(at: $0.events[0]) } }
    package var oldLeader: Replica? { stages[0].before.values.leader }
    package var start: Int64 { history.moment(of: stages[0].events[0]) }

    /// The voters throughout the episode. Nil if they're unknown or changed, or if the configuration is a joint one.
    package var voters: [MemberID]? {
        let state = (election ?? stages[stages.count - 1]).after.values
        let configuration = state.configuration
        if stages.contains(where: { $0.kind == .membershipChange }) || !configuration.outgoing.isEmpty { return nil }
        return configuration.voters.isEmpty ? nil : configuration.voters
    }

    /// In how many terms there were candidates, and no winner.
    package var failedTerms: Int {
        max(0, Set(stages.filter(\.isCampaign).map(\.kind)).count - stages.count(where: \.isElection))
    }

    /// Its entry in the run's list. It's about the winner and the members at which something went wrong.
    package var episode: Episode {
        let members = stages.filter { $0.isDisturbance || $0.isElection }.map { history.member(at: $0.events[0]) }
        let end = history.moment(of: (election ?? stages.first { $0.kind == .preVote } ?? stages[0]).events[0])
        return Episode(.election, of: members, at: stages[0].events[0], until: end, in: history)
    }

    /// Whether its only faults are orderly stops, and no member runs when the traces end.
    package var isShutdown: Bool {
        let faults = stages.filter { $0.kind == .fault || $0.kind == .cut }
        let ended = history.faults.filter { $0.target == .process && $0.end == nil }.map(\.member)
        return !faults.isEmpty && faults.allSatisfy { history.isGracefulStop($0.lastEvent) }
            && history.lanes.allSatisfy { $0.isInferred || ended.contains($0.member) }
            && (election == nil || stages[0].kind == .transfer)
    }

    /// An old leader that hadn't stepped down when the new one was elected.
    package var staleLeader: Replica? {
        guard let won = election?.events[0], let old = election?.before.values.leader, old.member != winner else {
            return nil
        }

        // After a transfer, the old leader may just be a moment slower than the voters.
        let soon = history.moment(of: won) + CausalHistory.noticeableTime
        let state = history.phase(at: soon).members[old.member]
        let isKnown = old.activity == .paused || history.isRecorded(old.member, at: won)
        return state?.leads == true && isKnown ? old : nil
    }

    /// Whether the next episode began while a fault of this one was still active.
    package var isInterrupted: Bool {
        !laterStages.isEmpty && stages[stages.count - 1].faults.contains { $0.since >= start }
    }

    /// The cluster as the episode left it. Symptoms are dated back a little, so we stay clear of the next episode.
    package func finalPhase(in phases: [Interval<Phase>]) -> Phase {
        let last = history.moment(of: stages[stages.count - 1].lastEvent)
        return phases.phase(at: max(last, period.upperBound - CausalHistory.onsetTolerance))
    }

    /// The outages that began in this episode, or lasted into it.
    package func outages(in phases: [Interval<Phase>]) -> [Interval<Outage>] {
        let last = history.moment(of: (election ?? stages[stages.count - 1]).lastEvent)
        return phases.outages.filter { $0.end > start && $0.start <= last }
    }
}

extension CausalHistory {
    /// Two members' reports of the same trouble can date its start this many nanoseconds apart.
    static let onsetTolerance: Int64 = 250_000_000

    /// Oldest first.
    package var elections: [ElectionEpisode] {
        let all = ElectionStages(self).episodes
        let refusals = refusals
        let starts = all.indices.map { index in
            let first = moment(of: all[index][0].events[0])
            guard let onset = onset(ofTroubleBehind: all[index][0]) else { return first }
            let previous = all[..<index].last?.last.map { moment(of: $0.lastEvent) + 1 } ?? .min
            return min(first, max(previous, onset - Self.onsetTolerance))
        }
        return zip(all.indices, starts.dropFirst() + [.max]).map { index, end in
            ElectionEpisode(
                history: self, stages: all[index], laterStages: Array(all[(index + 1)...].joined()),
                period: starts[index]..<max(starts[index] + 1, end), allRefusals: refusals)
        }
    }

    /// The reason for each refused vote, by its event. It needs the voter's log, which the states in the stages lack.
    private var refusals: [Int: VoteRejection] {
        let kinds = EventKinds(
            RaftStarted.kind, RoleChanged.kind, LeaderKnown.kind, EntriesAppended.kind, EntriesTruncated.kind,
            SnapshotRestored.kind, VoteDecided.kind, VoteIgnored.kind)
        var chronicle = HistoryCursor(self, only: kinds)
        var refusals: [Int: VoteRejection] = [:]
        while let occurrence = chronicle.next() {
            if case .refusal(let refusal) = chronicle.context(of: occurrence) {
                refusals[occurrence.event] = refusal
            }
        }
        return refusals
    }
}
