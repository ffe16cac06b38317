// ElectionBoundaries.swift: deciding where one election episode ends and the next begins.
//
// A run is a long sequence of stages (ElectionStages.swift), but a diagram should tell one story: a disturbance, the
// cluster's reaction and the repair. So we divide the stages into episodes:
//
//     campaign elected | fault campaign elected step-down repair | fault repair | transfer campaign elected
//
// A disturbance starts a new episode if the cluster has settled since the last one. Otherwise the two are shown
// together. A problem that nobody injected, such as a frozen machine, has no stage of its own. We only see its
// symptoms, so its episode starts with the first member that reacts to them.
//
// READ NEXT  ElectionEpisode.swift

import Identifiers
import Trace

extension CausalHistory {
    /// A cluster that's available this many nanoseconds (1 s) after a disturbance has coped with it. A lower value
    /// would split up faults that were injected together, and a higher one would merge unrelated ones.
    private static let electionSettlingTime: Int64 = 1_000_000_000

    /// Splits `stages` into consecutive groups, one per episode. No group is empty.
    func groupIntoElectionEpisodes(_ stages: [ElectionStage]) -> [[ElectionStage]] {
        var episodes: [[ElectionStage]] = []
        for stage in stages {
            if let current = episodes.last, !startsNewEpisode(stage, after: current) {
                episodes[episodes.count - 1].append(stage)
            } else {
                episodes.append([stage])
            }
        }
        return episodes
    }

    private func startsNewEpisode(_ stage: ElectionStage, after episode: [ElectionStage]) -> Bool {
        // A symptom that only appeared after the episode's last stage points to a new problem.
        let lastStage = episode[episode.count - 1]
        if let onset = unexplainedSymptomOnset(behind: stage), onset > moment(of: lastStage.lastEvent) { return true }

        // A leader's graceful stop belongs with the leadership transfer that prepared for it.
        if stage.kind == .fault, let transfer = leadershipTransfer(before: stage.lastEvent) {
            if episode.contains(where: { $0.lastEvent == transfer }) { return false }
        }

        let election = episode.last(where: \.isElection)
        switch stage.kind {
        case .transfer where payload(DiskOverdue.self, at: cause(of: stage.firstEvent)?.event) != nil:
            // This transfer is a reaction to a disk fault, so it stays with the fault however long ago that began.
            return election != nil
        case .fault, .cut, .transfer, .membershipChange:
            return election != nil || hasSettled(after: episode, before: stage)
        case .campaign(let term):
            // Once there's a winner, only campaigns for the same term are part of its story.
            guard let election else { return false }
            return election.kind != .elected(term)
        case .elected:
            // We may have seen nothing of this campaign, if the winner has no trace.
            return election != nil && isInferred(member(at: stage.firstEvent))
        case .stepDown(let term):
            // It's a new story if the episode's own winner steps down, but not if the leader it replaced does.
            return election?.kind == .elected(term)
        default: return false
        }
    }

    /// Whether the cluster had gotten over an episode without an election by the time of the next disturbance.
    private func hasSettled(after episode: [ElectionStage], before disturbance: ElectionStage) -> Bool {
        // Either enough time has passed and the cluster is available, even if some faults remain...
        let lastStage = episode[episode.count - 1]
        let lastDisturbance = episode.last(where: \.isDisturbance) ?? lastStage
        let now = moment(of: disturbance.firstEvent)
        let elapsed = now - moment(of: lastDisturbance.lastEvent)
        if elapsed > Self.electionSettlingTime, !clusterState(at: now - 1).isOutage { return true }

        // ...or the episode has concluded with a leader and no faults. A membership change only concludes it if a
        // fault comes next, which keeps a series of changes and transfers together.
        let isFault = disturbance.kind == .fault || disturbance.kind == .cut
        let hasConcluded = lastStage.kind == .faultEnded || (lastStage.kind == .membershipChange && isFault)
        return hasConcluded && lastStage.faults.isEmpty && lastStage.after.values.leader != nil
    }

    /// If `stage` is a member's reaction to a symptom that no crash or injected fault explains, returns the moment at
    /// which the symptom began. Of several such symptoms, we take the latest.
    func unexplainedSymptomOnset(behind stage: ElectionStage) -> Int64? {
        // What we only hear about after a member's stall happened at some time during that stall.
        if let stall = stall(delayingNewsOf: stage.firstEvent) { return stall.start }

        let member = member(at: stage.firstEvent)
        let stageStart = moment(of: stage.firstEvent)
        let possibleTriggers: [TraceSymptom] =
            switch stage.kind {
            case .preVote, .campaign: [.leaderSilent]
            case .stepDown: [.peerSilent, .diskStalled]
            case .transfer: [.diskStalled]
            default: []
            }
        let unexplained = symptoms.filter { interval in
            let symptom = interval.value
            guard symptom.observer == member, possibleTriggers.contains(symptom.kind) else { return false }
            guard interval.contains(stageStart - 1) else { return false }

            // Silence is to be expected from a leader that has stepped down, or from a removed member.
            if symptom.kind == .leaderSilent, stage.before[symptom.peer]?.role != .leader { return false }
            if isRemoved(symptom.peer, at: stageStart) { return false }

            let isExplainedByFault = stage.faults.contains { fault in
                if symptom.isSilence { return fault.separates(member, from: symptom.peer) }
                return fault.member == member && fault.target.isDisk
            }
            return !isExplainedByFault
        }
        return unexplained.map(\.start).max()
    }
}
