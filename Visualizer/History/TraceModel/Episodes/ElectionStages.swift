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
        /// A process or disk fault began.
        case fault
        /// Network links were cut.
        case cut
        /// A fault ended, or a member restarted.
        case repair
        case transfer, membershipChange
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
    var firstEvent: Int { events[0] }
    package var lastEvent: Int { events[events.count - 1] }
}

/// Finds a run's stages in one pass over the changes to its members' states.
struct ElectionStageFinder {
    private let history: CausalHistory
    private var replicas: [MemberID: Replica] = [:]
    private(set) var stages: [ElectionStage] = []

    init(_ history: CausalHistory) {
        self.history = history
        for interval in history.roles {
            // An event normally affects only the last stage, but it may get merged into an earlier one.
            var firstAffected = max(0, stages.count - 1)
            if let kind = stageKind(of: interval) {
                firstAffected = add(interval.event, as: kind)
                for index in firstAffected..<stages.count {
                    stages[index].faults = history.faults(lastingAt: interval.event)
                }
            }

            replicas = interval.replicas
            if !stages.dropFirst(firstAffected + 1).allSatisfy(\.isStepDown) { firstAffected = stages.count - 1 }
            for index in firstAffected..<stages.count { stages[index].after = replicas }
        }
    }

    // MARK: - Merging events

    /// Returns the position of the event's stage.
    private mutating func add(_ event: Int, as kind: ElectionStage.Kind) -> Int {
        if let index = stageToExtend(with: event, as: kind) {
            stages[index].events.append(event)
            return index
        }
        stages.append(ElectionStage(kind: kind, events: [event], before: replicas, after: replicas, faults: []))
        return stages.count - 1
    }

    /// The index of a recent stage of the same kind that `event` belongs to. Nil if it needs its own.
    private func stageToExtend(with event: Int, as kind: ElectionStage.Kind) -> Int? {
        let unmergedKinds: [ElectionStage.Kind] = [.fault, .membershipChange, .preVote]
        if unmergedKinds.contains(kind) { return nil }

        func age(of stage: ElectionStage) -> Int64 { history.moment(of: event) &- history.moment(of: stage.lastEvent) }

        // Members report a cut or a repair one by one, so other stages can get in between. We look past those with
        // the same timestamp and, for a repair, past a returning leader that steps down.
        let skipped = stages.reversed().prefix { stage in
            if stage.kind == kind { return false }
            if kind == .repair, stage.isStepDown { return true }
            return (kind == .cut || kind == .repair) && age(of: stage) == 0
        }
        guard let index = stages.indices.dropLast(skipped.count).last, stages[index].kind == kind else { return nil }

        // Simultaneous events always merge. Otherwise the stage must be recent, with only step-downs since.
        let stageAge = age(of: stages[index])
        if stageAge == 0 { return index }
        return stageAge < CausalHistory.linkReportWindow && skipped.allSatisfy(\.isStepDown) ? index : nil
    }

    // MARK: - Classifying events

    /// Classifies the event that begins `interval`. Nil if it doesn't belong in any stage.
    private func stageKind(of interval: RoleInterval) -> ElectionStage.Kind? {
        let event = interval.event
        guard let new = interval.replicas[history.member(at: event)] else { return nil }
        let old = replicas[new.member]
        switch interval.milestone {
        case .recovery: return old?.activity == .down ? .repair : nil
        case .elected: return .elected(new.term)
        case .campaign: return .campaign(new.term)
        case .preCampaign: return .preVote
        case .stepDown: return old.map { .stepDown($0.term) }
        case .transfer: return .transfer
        case .vote:
            let term = history.payload(VoteDecided.self, at: event)?.term ?? new.term
            return stages.contains { $0.kind == .elected(term) } ? nil : .votes(term)
        case .members:
            return old?.configuration != new.configuration && isFirstToApplyChange(new) ? .membershipChange : nil
        case .end:
            // A removed member's exit doesn't disturb the cluster.
            let wasRemoved =
                history.isStopAfterRemoval(event) || history.isRemoved(new.member, at: history.moment(of: event))
            return wasRemoved ? nil : stageKind(ofFaultEvent: event)
        case .fault:
            // A removed member ends its pause and disk faults so that it can stop, which isn't a repair.
            return isLeaving(new.member, at: event) ? nil : stageKind(ofFaultEvent: event)
        case .links: return stageKind(ofFaultEvent: event)
        default: return nil
        }
    }

    /// Classifies an event that begins or ends a fault. Nil if it tells us nothing new.
    private func stageKind(ofFaultEvent event: Int) -> ElectionStage.Kind? {
        let newFaults = history.faults.filter { $0.begin == event }
        guard let fault = newFaults.first else {
            let endsFault = history.faults.contains { $0.end == event && !history.isStillCut(after: $0) }
            return endsFault ? .repair : nil
        }
        if case .link = fault.target { return newFaults.allSatisfy(history.wasAlreadyCut) ? nil : .cut }

        // A fault that began during a pause only appears when the member resumes. It's part of the pause's episode.
        let beganDuringPause = fault.since < history.moment(of: event)
        return beganDuringPause ? nil : .fault
    }

    /// Whether `replica` is the first to record its latest membership change. Every member applies the change, but it
    /// should get only one stage. The leader is usually first, unless it was killed.
    private func isFirstToApplyChange(_ replica: Replica) -> Bool {
        let peers = replicas.values.filter { $0.member != replica.member }
        if replica.role == .leader {
            return !peers.contains {
                $0.newestChange == replica.newestChange && $0.configuration == replica.configuration
            }
        }

        // A follower may be catching up on old changes. To rule that out, we need to know the leader's latest one.
        guard peers.contains(where: { $0.role == .leader && $0.newestChange > .zero }) else { return false }
        return replicas.values.allSatisfy { $0.newestChange < replica.newestChange }
    }

    private func isLeaving(_ member: MemberID, at event: Int) -> Bool {
        let mostUpToDate = replicas.values.max { $0.newestChange < $1.newestChange }
        return !history.voters(of: mostUpToDate).contains(member)
            && history.isStopAfterRemoval(history.finalEvent(inLaneOf: event))
    }
}
