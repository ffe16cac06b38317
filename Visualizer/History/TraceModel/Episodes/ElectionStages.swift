// ElectionStages.swift: the few milestones that change who leads, and the episodes that they form.
//
//     campaign elected | fault campaign elected step-down repair | fault repair | transfer campaign elected
//
// An episode begins with a disturbance: after an election, in a cluster without faults, or in one that has coped with its
// faults for over a second. It includes the repair. A fault that nobody injected has no event, so its episode begins
// with the first member that reacts to it.
//
// Stages only divide a run into episodes. What a diagram shows of each is in ElectionSteps.swift.
//
// READ NEXT  ElectionEpisode.swift

package import Identifiers
import Trace

/// One stage of an election, made of similar events that follow each other.
package struct ElectionStage {
    package enum Kind: Hashable {
        case fault, cut, repair, transfer, membershipChange
        /// A member without a leader asks for pre-votes.
        case preVote
        case campaign(Term), votes(Term), elected(Term), stepDown(Term)
    }

    package let kind: Kind
    package var events: [Int]
    package let before: [MemberID: Replica]
    /// The members just before the next stage, when they have reacted to this one.
    package var after: [MemberID: Replica]
    /// The faults that last after it.
    package var faults: [Fault]

    package var isElection: Bool { if case .elected = kind { true } else { false } }
    package var isCampaign: Bool { if case .campaign = kind { true } else { false } }
    package var isStepDown: Bool { if case .stepDown = kind { true } else { false } }
    package var isDisturbance: Bool { [.fault, .cut, .transfer, .membershipChange].contains(kind) }
    package var lastEvent: Int { events[events.count - 1] }
}

struct ElectionStages {
    private let history: CausalHistory
    private var replicas: [MemberID: Replica] = [:]
    private var stages: [ElectionStage] = []

    init(_ history: CausalHistory) {
        self.history = history
        for interval in history.roles {
            let event = interval.event
            var index = max(0, stages.count - 1)
            if let kind = kind(of: interval) {
                index = add(event, as: kind)
                for later in index..<stages.count { stages[later].faults = history.faults(lastingAt: event) }
            }
            replicas = interval.replicas
            // A stage must not show the effect of a later one, except that a leader has woken up and stepped down.
            if !stages.dropFirst(index + 1).allSatisfy(\.isStepDown) { index = stages.count - 1 }
            for later in index..<stages.count { stages[later].after = replicas }
        }
    }

    /// Returns the position of the event's stage.
    private mutating func add(_ event: Int, as kind: ElectionStage.Kind) -> Int {
        let age = { [history] (stage: ElectionStage) in history.moment(of: event) &- history.moment(of: stage.lastEvent)
        }
        // The members report the same change one by one. Meanwhile, a leader that has woken up may step down.
        let between = stages.reversed().prefix { stage in
            stage.kind != kind
                && (kind == .repair && stage.isStepDown || [.cut, .repair].contains(kind) && age(stage) == 0)
        }
        if let index = stages.indices.dropLast(between.count).last, stages[index].kind == kind,
            ![.fault, .membershipChange, .preVote].contains(kind), age(stages[index]) < CausalHistory.linkReportWindow,
            age(stages[index]) == 0 || between.allSatisfy(\.isStepDown)
        {
            stages[index].events.append(event)
            return index
        }
        stages.append(ElectionStage(kind: kind, events: [event], before: replicas, after: replicas, faults: []))
        return stages.count - 1
    }

    /// The kind of stage that begins an interval, if any.
    private func kind(of interval: RoleInterval) -> ElectionStage.Kind? {
        let event = interval.event
        guard let new = interval.replicas[history.member(at: event)] else { return nil }
        let old = replicas[new.member]
        switch interval.milestone {
        case .recovery: return old?.activity == .down ? .repair : nil
        case .elected: return .elected(new.term)
        case .campaign: return .campaign(new.term)
        case .preCampaign: return .preVote
        case .stepDown: return old.map { .stepDown($0.term) }
        case .vote:
            let term = history.payload(VoteDecided.self, at: event)?.term ?? new.term
            return stages.contains { $0.kind == .elected(term) } ? nil : .votes(term)
        case .transfer: return .transfer
        case .members: return old?.configuration != new.configuration && isFirstToChange(new) ? .membershipChange : nil
        case .end
        where history.isStopAfterRemoval(event) || history.isRemoved(new.member, at: history.moment(of: event)):
            return nil
        // A member that was removed ends its pause and the faults of its disk, so that it can stop.
        case .fault where isLeaving(new.member, at: event): return nil
        case .end, .links, .fault:
            guard let fault = history.faults.first(where: { $0.begin == event }) else {
                return history.faults.contains { $0.end == event && !history.isStillCut(after: $0) } ? .repair : nil
            }
            // What began during a pause is shown only at its end. It belongs to the episode of that pause.
            guard case .link = fault.target else { return fault.since < history.moment(of: event) ? nil : .fault }
            return history.faults.filter { $0.begin == event }.allSatisfy(history.wasAlreadyCut) ? nil : .cut
        default: return nil
        }
    }

    /// Whether no other member has recorded this change of members yet. The leader is usually first, unless it was killed.
    private func isFirstToChange(_ member: Replica) -> Bool {
        let others = replicas.values.filter { $0.member != member.member }
        if member.role == .leader {
            return !others.contains {
                $0.newestChange == member.newestChange && $0.configuration == member.configuration
            }
        }
        guard others.contains(where: { $0.role == .leader && $0.newestChange > .zero }) else { return false }
        return replicas.values.allSatisfy { $0.newestChange < member.newestChange }
    }

    private func isLeaving(_ member: MemberID, at event: Int) -> Bool {
        let known = replicas.values.max { $0.newestChange < $1.newestChange }
        return !history.voters(of: known).contains(member)
            && history.isStopAfterRemoval(history.lanes[history.lane(of: event)].events.upperBound - 1)
    }

    /// Oldest first.
    var episodes: [[ElectionStage]] {
        var episodes: [[ElectionStage]] = []
        for stage in stages {
            if let current = episodes.last, !begins(stage, after: current) {
                episodes[episodes.count - 1].append(stage)
            } else {
                episodes.append([stage])
            }
        }
        return episodes
    }

    private func begins(_ stage: ElectionStage, after episode: [ElectionStage]) -> Bool {
        let election = episode.last(where: \.isElection)
        if let onset = history.onset(ofTroubleBehind: stage),
            onset > history.moment(of: episode[episode.count - 1].lastEvent)
        {
            return true
        }
        switch stage.kind {
        case .fault where episode.map(\.lastEvent).contains(history.leadershipTransfer(before: stage.lastEvent) ?? -1):
            return false
        case .transfer where history.payload(DiskOverdue.self, at: history.cause(of: stage.events[0])?.event) != nil:
            return election != nil
        case .fault, .cut, .transfer, .membershipChange:
            let last = episode[episode.count - 1]
            let isOver = last.kind == .repair || last.kind == .membershipChange && [.fault, .cut].contains(stage.kind)
            let now = history.moment(of: stage.events[0])
            let previous = history.moment(of: (episode.last(where: \.isDisturbance) ?? last).lastEvent)
            let hasCoped = now - previous > 1_000_000_000 && !history.phase(at: now - 1).isOutage
            return election != nil || hasCoped
                || isOver && last.faults.isEmpty && last.after.values.leader != nil
        case .campaign(let term): return election.map { $0.kind != .elected(term) } ?? false
        case .stepDown(let term): return election?.kind == .elected(term)
        default: return false
        }
    }
}

extension CausalHistory {
    /// If a stage is a member's reaction to a symptom that no crash or injected fault explains: when the symptom began.
    func onset(ofTroubleBehind stage: ElectionStage) -> Int64? {
        let member = member(at: stage.events[0])
        let relevant: [TraceSymptom] =
            switch stage.kind {
            case .preVote, .campaign: [.leaderSilent]
            case .stepDown: [.peerSilent, .diskStalled]
            case .transfer: [.diskStalled]
            default: []
            }
        let unexplained = symptoms.filter { interval in
            let symptom = interval.value
            guard symptom.observer == member, relevant.contains(symptom.kind),
                interval.contains(moment(of: stage.events[0]) - 1)
            else { return false }
            if symptom.kind == .leaderSilent, stage.before[symptom.peer]?.role != .leader { return false }
            if isRemoved(symptom.peer, at: moment(of: stage.events[0])) { return false }
            return !stage.faults.contains { fault in
                symptom.isSilence
                    ? fault.separates(member, from: symptom.peer) : fault.member == member && fault.target.isDisk
            }
        }
        return unexplained.map(\.start).max()
    }
}
