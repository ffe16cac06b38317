// EntryReplication.swift: how one log entry got from the leader to the followers.
//
// To illustrate ordinary replication, we pick a recent write and find the members' Raft logs at three points:
//
//     appended    Only the leader has the entry.
//     committed   A leader has learned that a majority has it on disk.
//     settled     The entry and the news of its commit have reached every member that they ever will.
//
// READ NEXT  RepairSteps.swift

package import Identifiers
import Trace

extension LogHistory {
    /// The replication of one entry.
    package struct EntryReplication {
        package let index: LogIndex
        /// The first member to have the entry, just after appending it.
        package let leader: Replica
        package let appended: ClusterLogs
        /// The first event in which a follower received the entry and went on to store it.
        let firstReceiveEvent: Int?
        /// Nil if the traces show no commit.
        package let committed: ClusterLogs?
        package let settled: ClusterLogs
        /// The voters that have the entry at the end of the traces.
        package let holders: [Replica]
        /// Whether another voter may have it too, because that one recorded no trace.
        package let mayHaveMoreHolders: Bool

        /// The members that had the entry on disk when it was committed.
        package var copies: [MemberID] {
            guard let committed else { return [] }
            let logsWithCopy = committed.state.values.filter { log in
                guard log.term(at: index) == leader.term(at: index) else { return false }

                // We can't see the fsyncs of a member without a trace, so having the entry has to be enough.
                let isDiskUnknown = !log.isLogStartKnown && log.durable == .zero
                return log.durable >= index || isDiskUnknown
            }
            return logsWithCopy.map(\.member)
        }
    }

    /// How far one member has gotten with one entry.
    private struct EntryProgress: Equatable {
        let isAppended: Bool
        let isDurable: Bool
        let isCommitted: Bool
    }

    /// How many entries at the end of the log we search for a write. This bounds the cost for a long log.
    private static let writeSearchLimit = 1000

    /// The replication of a recent entry, preferably a write that `filter` allows. Nil if there are no entries.
    package func lastReplication(_ filter: Filter) -> EntryReplication? {
        // Choose the entry from the log that's furthest ahead at the end.
        guard let finalLogs = first(from: events.count - 1) else { return nil }
        let newestLog = finalLogs.state.values.max { ($0.commit, $0.last, $0.member) < ($1.commit, $1.last, $1.member) }
        guard let newestLog, !newestLog.entries.isEmpty else { return nil }
        let index = entryToShow(from: newestLog, in: finalLogs, filter: filter)

        func hasEntry(_ log: Replica) -> Bool { log.term(at: index) == newestLog.term(at: index) }
        func progress(of log: Replica) -> EntryProgress {
            EntryProgress(
                isAppended: log.last >= index, isDurable: log.durable >= index, isCommitted: log.commit >= index)
        }

        // Replay the logs to find each of the three points.
        guard let appended = first(from: 0, where: { $0.values.contains(where: hasEntry) }),
            let leader = appended.state.values.first(where: hasEntry)
        else { return nil }
        let committed = first(from: appended.position) { state in
            state.values.contains { hasEntry($0) && $0.commit >= index }
        }
        let finalProgress = finalLogs.state.mapValues(progress)
        let settled = first(from: appended.position) { $0.mapValues(progress) == finalProgress }

        // Follow the leader's messages to the followers. That doesn't depend on the request, so we pass an empty one.
        let write = history.writeEvents(ofEntry: index, leader.term, appendedAt: appended.event, for: RequestReceived())
        let receiveEvents = write.followers.filter { $0.issued != nil }.compactMap(\.received)
        let voters = history.voters(of: leader)
        let holders = voters.compactMap { finalLogs.state[$0] }.filter(hasEntry)
        let otherVoters = voters.filter { !holders.map(\.member).contains($0) }
        return EntryReplication(
            index: index, leader: leader, appended: appended,
            firstReceiveEvent: receiveEvents.min(by: history.isDisplayed),
            committed: committed, settled: settled ?? finalLogs, holders: holders,
            mayHaveMoreHolders: otherVoters.contains { finalLogs.state[$0] == nil || history.isInferred($0) })
    }

    /// Picks the last write in `log` that `filter` allows, falling back on the last write and then the last entry.
    private func entryToShow(from log: Replica, in finalLogs: ClusterLogs, filter: Filter) -> LogIndex {
        // If we've only read an excerpt, each member's trace stops at a different point and some appear to lack the
        // newest entries. So we stick to those that the running members all know to be committed.
        var maxIndex = log.last
        if history.mayContinue {
            let runningLogs = finalLogs.state.values.filter { $0.activity == .running && $0.commit > .zero }
            maxIndex = runningLogs.map(\.commit).min() ?? log.last
        }

        var lastHiddenWrite: LogIndex?
        for index in log.indexes.suffix(Self.writeSearchLimit).reversed() where index <= maxIndex {
            let content = content(at: index, in: log)
            guard content.isWrite else { continue }
            if !content.isHidden(by: filter) { return index }
            if lastHiddenWrite == nil { lastHiddenWrite = index }
        }
        return lastHiddenWrite ?? log.last
    }
}
