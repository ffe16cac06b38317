// RepairSteps.swift: the diagram steps by which a follower's Raft log came to match the leader's.
//
// When a follower comes back from a fault, it rejects the leader's appends until one starts where their logs agree.
// It then truncates any conflicting entries and stores the missing ones. If the leader no longer has those, it sends
// a snapshot instead. The steps in brackets aren't always needed:
//
//     recovery -> [append rejected] -> append accepted -> [truncate] -> caught up
//                                   \> snapshot ---------------------/
//
// The end of the file covers ordinary replication, where no log needs repair. An event (`Int`) is an index into the
// history, and a position is an index into `LogHistory.events`.
//
// READ NEXT  LogConflicts.swift

import Identifiers
import Trace

extension RepairEpisode {
    /// The repair's steps, as far as it got before the traces end.
    package var stepList: StepList {
        guard let firstChange else { return StepList(recoverySteps, clusterStates) }
        var steps = recoverySteps + attemptSteps(before: logs.events[firstChange])

        // Add the follower's truncations and snapshots up to the point where it caught up.
        let lastChange = max(firstChange, end?.position ?? firstChange)
        for position in firstChange...lastChange {
            let event = logs.events[position]
            guard history.member(at: event) == log.member else { continue }
            if let truncation = history.payload(EntriesTruncated.self, at: event) {
                // A truncation deletes everything up to the log's previous end.
                let previousLog = logs.first(from: position - 1)?.state[log.member] ?? log
                let lastDeleted = max(truncation.first, previousLog.last)
                steps.append(history.step(.truncate(first: truncation.first, last: lastDeleted), at: event))
            } else if let snapshot = history.payload(SnapshotRestored.self, at: event) {
                steps.append(history.step(.snapshot(snapshot.index), at: event))
            }
        }
        if let end { steps.append(history.step(.caughtUp(target), at: end.event)) }
        return StepList(steps, clusterStates)
    }

    /// What made the repair possible: the follower's return, and any election that it had to wait for.
    private var recoverySteps: [EpisodeStep] {
        let changes = history.changeSteps(in: clusterStates)
        let recovery = changes.last(where: isReturnBeforeRepair)
        let election = changes.last { step in
            guard let end, case .won = step.change?.kind else { return false }
            return step.moment > episode.start && step.moment <= end.time
        }
        return [recovery, election].compactMap(\.self)
    }

    /// Whether `step` is the follower's recovery or startup that began this episode.
    private func isReturnBeforeRepair(_ step: EpisodeStep) -> Bool {
        guard let change = step.change, change.isRecovery || change.kind == .started else { return false }
        guard change.members.contains(log.member) else { return false }

        // A silent member's return may only be noticed after the repair has begun. We leave it out in that case,
        // because it would look like the repair's result.
        if let firstChange, step.moment > history.moment(of: logs.events[firstChange]) { return false }
        return (step.moment...change.after.start).contains(episode.start)
    }

    /// The appends that the follower rejected, and the one that caused the event `change`. Empty if it already had the
    /// entries and was only waiting for its disk.
    private func attemptSteps(before change: Int) -> [EpisodeStep] {
        guard !isWaitingForDisk else { return [] }
        let attempts = logs.attempts(before: change)
        return attempts.compactMap { attempt in
            guard let append = history.content(attempt), append.type == .app else { return nil }
            if attempt == attempts.last { return history.step(.appendAccepted(append), at: attempt) }
            return history.step(.appendRejected(append, found: log.term(at: append.index)), at: attempt, .detail)
        }
    }
}

// MARK: - Ordinary replication

extension LogHistory {
    /// The steps for an entry that reached the followers without any repair. Empty unless we saw a leader append it.
    package func stepList(of replication: EntryReplication, _ clusterStates: [Interval<ClusterState>]) -> StepList {
        let leader = replication.leader
        guard leader.role == .leader else { return StepList([], clusterStates) }

        var steps = [history.step(.append(replication.index, leader.term), at: replication.appended.event)]
        if let received = replication.firstReceiveEvent, let append = history.content(received) {
            steps.append(history.step(.appendAccepted(append), at: received))
        }
        if let commit = commitStep(of: replication) { steps.append(commit) }
        if let commitLearned = commitLearnedStep(of: replication) { steps.append(commitLearned) }
        return StepList(steps, clusterStates)
    }

    /// The step in which the entry's own leader, or a later one, committed it.
    private func commitStep(of replication: EntryReplication) -> EpisodeStep? {
        guard let commit = replication.committed else { return nil }
        guard let committer = commit.state[history.member(at: commit.event)], committer.role == .leader else {
            return nil
        }

        let voters = history.voters(of: committer)
        let quorum = EpisodeStep.QuorumCount(members: voters.filter(replication.copies.contains), voters: voters.count)
        if committer.term == replication.leader.term {
            return history.step(.commit(replication.index, quorum), at: commit.event)
        }
        return history.step(.lateCommit(replication.index, committer.term, quorum), at: commit.event)
    }

    /// The step in which the first follower learned that the entry was committed.
    private func commitLearnedStep(of replication: EntryReplication) -> EpisodeStep? {
        let index = replication.index
        let learned = first(from: replication.appended.position) { state in
            state.values.contains { log in
                log.role != .leader && log.commit >= index && log.term(at: index) == replication.leader.term
            }
        }

        // The condition also becomes true if the leader steps down, so check that a commit index really advanced.
        guard let event = learned?.event, history.payload(CommitAdvanced.self, at: event) != nil else { return nil }
        return history.step(.commitLearned(index), at: event)
    }
}
