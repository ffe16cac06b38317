// RepairSteps.swift: the steps by which a follower's log came to match the leader's.
//
//     recovery -> [append rejected] -> append accepted -> [truncate] -> caught up
//                                   \> snapshot ---------------------/
//
// READ NEXT  KeyspaceHistory.swift

import Identifiers
import Trace

extension RepairEpisode {
    package var stepList: StepList {
        guard let change = firstChange else { return StepList(recoverySteps, phases) }
        var steps = recoverySteps + attemptSteps(before: logs.events[change])
        for event in logs.events[change...max(change, end?.position ?? change)]
        where history.member(at: event) == log.member {
            if let cut = history.payload(EntriesTruncated.self, at: event) {
                let last =
                    logs.events.firstIndex(of: event).flatMap { logs.first(from: $0 - 1) }?.state[log.member]?.last
                    ?? log.last
                steps.append(history.step(.truncate(first: cut.first, last: max(cut.first, last)), at: event))
            } else if let snapshot = history.payload(SnapshotRestored.self, at: event) {
                steps.append(history.step(.snapshot(snapshot.index), at: event))
            }
        }
        if let end { steps.append(history.step(.caughtUp(target), at: end.event)) }
        return StepList(steps, phases)
    }

    /// The end of the member's fault. We may only notice the end of a silence after the repair has begun, and then it
    /// would look like its result.
    private var recoverySteps: [EpisodeStep] {
        let begin = firstChange.map { history.moment(of: logs.events[$0]) } ?? .max
        let changes = history.changeSteps(in: phases)
        let recovery = changes.last { step in
            guard let change = step.change, change.isRecovery || change.kind == .started else { return false }
            return change.members.contains(log.member) && step.moment <= begin
                && (step.moment...change.after.start).contains(episode.start)
        }

        // Nothing can be repaired until there's a leader.
        let finish = end?.time ?? .min
        let election = changes.last { step in
            if case .won = step.change?.kind { step.moment > episode.start && step.moment <= finish } else { false }
        }
        return [recovery, election].compactMap(\.self)
    }

    private func attemptSteps(before change: Int) -> [EpisodeStep] {
        guard !isWaitingForDisk else { return [] }
        let attempts = logs.attempts(before: change)
        return attempts.compactMap { receipt in
            guard let append = history.content(receipt), append.type == .app else { return nil }
            if receipt == attempts.last { return history.step(.appendAccepted(append), at: receipt) }
            return history.step(.appendRejected(append, found: log.term(at: append.index)), at: receipt, .detail)
        }
    }
}

extension LogHistory {
    /// The steps of an entry that reached the followers without any repair.
    package func stepList(of spread: EntryReplication, _ phases: [Interval<Phase>]) -> StepList {
        let leader = spread.leader
        guard leader.role == .leader else { return StepList([], phases) }
        var steps = [history.step(.append(spread.index, leader.term), at: spread.appended.event)]
        if let append = spread.firstReceipt, let content = history.content(append) {
            steps.append(history.step(.appendAccepted(content), at: append))
        }
        if let commit = spread.committed, let log = commit.state[history.member(at: commit.event)], log.role == .leader
        {
            let voters = history.voters(of: log)
            let count = EpisodeStep.QuorumCount(members: voters.filter(spread.copies.contains), voters: voters.count)
            let isOwn = log.term == leader.term
            steps.append(
                history.step(
                    isOwn ? .commit(spread.index, count) : .lateCommit(spread.index, log.term, count), at: commit.event)
            )
        }
        let learned = first(from: spread.appended.position) { state in
            state.values.contains {
                $0.role != .leader && $0.commit >= spread.index && $0.term(at: spread.index) == leader.term
            }
        }
        if let event = learned?.event, history.payload(CommitAdvanced.self, at: event) != nil {
            steps.append(history.step(.commitLearned(spread.index), at: event))
        }
        return StepList(steps, phases)
    }
}
