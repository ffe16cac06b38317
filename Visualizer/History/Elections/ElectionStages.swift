// ElectionStages.swift: condensing a run into the few stages that affect who leads.
//
// Very few events matter to leadership: faults and their repair, campaigns, votes, victories and step-downs. Several
// members often report the same thing, such as a network partition, so we merge similar events into one stage:
//
//     events   n1 loses links, n2 loses link, n3 loses link, n2 campaigns, n3 votes, n2 wins
//     stages   |------------------- cut -------------------| |-campaign--| |-votes-| |elected|
//
// An event is an index into the history. The stages are then grouped into episodes (ElectionBoundaries.swift), and
// ElectionSteps.swift decides what a diagram shows of each.
//
// READ NEXT  ElectionBoundaries.swift

import Identifiers
import Trace

/// One stage of an election, made up of similar events in quick succession.
struct ElectionStage {
    enum Kind: Hashable {
        /// A process or disk fault began.
        case fault
        /// Network links were cut.
        case cut
        /// A fault ended, or a member restarted.
        case faultEnded
        case transfer, membershipChange
        /// A member without a leader asked whether it could win an election.
        case preVote
        case campaign(Term), votes(Term), elected(Term), stepDown(Term)
    }

    let kind: Kind
    /// Oldest first, and never empty.
    var events: [Int]
    /// Each member's state just before this stage.
    let before: [MemberID: Replica]
    /// Each member's state just before the next stage, once it has reacted to this one.
    var after: [MemberID: Replica]
    /// The faults that are active after this stage.
    var faults: [Fault]

    var isElection: Bool { if case .elected = kind { true } else { false } }
    var isCampaign: Bool { if case .campaign = kind { true } else { false } }
    var isStepDown: Bool { if case .stepDown = kind { true } else { false } }
    /// Whether this is the kind of stage that can set off an election.
    var isDisturbance: Bool { [.fault, .cut, .transfer, .membershipChange].contains(kind) }
    var firstEvent: Int { events[0] }
    var lastEvent: Int { events[events.count - 1] }
}

/// Finds a run's stages in one pass over `history.roles`, which has each role change, vote and fault along with its
/// meaning (EventMeaning.swift).
struct ElectionStageFinder {
    private let history: CausalHistory
    /// Each member's state before the event that we're looking at.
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

            // Record the resulting state. A stage must not show the effects of a later one, except that a leader has
            // come back and stepped down.
            replicas = interval.replicas
            if !stages.dropFirst(firstAffected + 1).allSatisfy(\.isStepDown) { firstAffected = stages.count - 1 }
            for index in firstAffected..<stages.count { stages[index].after = replicas }
        }
    }

    // MARK: - Merging events

    /// Adds `event` to a recent stage or starts a new one. Returns that stage's index.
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
            if kind == .faultEnded, stage.isStepDown { return true }
            return (kind == .cut || kind == .faultEnded) && age(of: stage) == 0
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
        switch interval.meaning {
        case .recovery: return old?.activity == .down ? .faultEnded : nil
        case .elected: return .elected(new.term)
        case .campaign: return .campaign(new.term)
        case .preCampaign: return .preVote
        case .stepDown:
            // A leader without a trace may have crashed and restarted instead.
            return history.isInferred(new.member) ? nil : old.map { .stepDown($0.term) }
        case .transfer: return .transfer
        case .vote:
            // A vote makes no difference once its term has a winner.
            let term = history.payload(VoteDecided.self, at: event)?.term ?? new.term
            return stages.contains { $0.kind == .elected(term) } ? nil : .votes(term)
        case .membershipChange:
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
            return endsFault ? .faultEnded : nil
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

    /// Whether `member` isn't a voter at this point, and its process goes on to stop because it was removed.
    private func isLeaving(_ member: MemberID, at event: Int) -> Bool {
        let mostUpToDate = replicas.values.max { $0.newestChange < $1.newestChange }
        return !history.voters(of: mostUpToDate).contains(member)
            && history.isStopAfterRemoval(history.finalEvent(inBootOf: event))
    }
}
