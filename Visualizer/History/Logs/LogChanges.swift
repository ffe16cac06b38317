// LogChanges.swift: when particular log entries changed, and which messages changed them.
//
// A diagram can follow a few log indexes through a run to show how their entries get replicated, overwritten and
// committed. This file picks the points worth drawing.
//
// It also finds the messages behind each change. A follower rejects an append unless it has the entry just before the
// new ones, so the leader may need several attempts, each starting further back:
//
//     "after entry 9"  rejected      "after entry 6"  rejected      "after entry 4"  accepted, and the log changes
//
// An event (`Int`) is an index into the history.
//
// READ NEXT  StoredLogs.swift

package import Identifiers
package import Trace

extension LogHistory {
    private static let entryChangeKinds = EventKinds(EntriesAppended.kind, EntriesTruncated.kind, SnapshotRestored.kind)

    /// How many of a follower's events we search for the attempts behind a change. Earlier attempts aren't shown.
    private static let attemptSearchLimit = 500

    /// Whether `event` appends entries, truncates them or replaces them with a snapshot.
    func changesEntries(_ event: Int) -> Bool { history.isAny(of: Self.entryChangeKinds, event) }

    /// Whether the event that led to `logs` is a fault injection.
    package func isFault(_ logs: ClusterLogs) -> Bool { history.payload(FaultInjected.self, at: logs.event) != nil }

    /// The receive events that led to a change in a follower's log, oldest first: the appends that it rejected, and
    /// then the append or snapshot that it accepted.
    func attempts(before change: Int) -> [Int] {
        let follower = history.member(at: change)
        var attempts: [Int] = []
        var rejectedIndex: LogIndex?

        // We walk backward, so we see the accepted message first, and each rejection before the append it answers.
        for event in history.earlier(than: change, within: Self.attemptSearchLimit) {
            guard let message = history.content(event) else { continue }
            if message.type == .appResp, message.from == follower {
                rejectedIndex = message.reject ? message.index : nil
            }
            guard message.to == follower, message.type == .app || message.type == .snap else { continue }

            // Stop at a message that wasn't rejected or came from another term's leader, and skip repeats.
            if let nextAttempt = attempts.last.flatMap(history.content) {
                guard message.index == rejectedIndex, message.term == nextAttempt.term else { break }
                if message.index == nextAttempt.index { continue }
            }
            attempts.append(event)
        }
        return attempts.reversed()
    }

    /// Every point at which a log gained or lost an entry at one of `indexes`, or a leader committed one. From the
    /// first such point on, elections, faults and restarts are included too. `attempts` are the messages behind each.
    package func changePoints(about indexes: [LogIndex]) -> [(moment: ClusterLogs, attempts: [TraceMessage])] {
        var points: [(moment: ClusterLogs, attempts: [TraceMessage])] = []
        var termsByMember: [MemberID: [Term?]] = [:]
        var maxCommittedCount = 0
        replay { logs in
            guard let log = logs.state[history.member(at: logs.event)] else { return true }

            // An entry has changed if its term has. Zero stands for a compacted entry, and nil for a missing one.
            let terms = indexes.map { $0 < log.first ? Term.zero : log.term(at: $0) }
            let previousTerms = termsByMember.updateValue(terms, forKey: log.member)
            let committedCount = indexes.count { $0 <= log.commit }
            let isRelevant =
                switch history.record(at: logs.event).event {
                case .commitAdvanced: log.role == .leader && committedCount > maxCommittedCount
                case .roleChanged(let change): change.isElection && !points.isEmpty
                case .faultInjected, .memberStopped, .raftStarted: !points.isEmpty
                default: previousTerms != nil && previousTerms != terms
                }
            if log.role == .leader { maxCommittedCount = max(maxCommittedCount, committedCount) }
            guard isRelevant else { return true }

            // One append can both truncate a log and add entries. We only list its messages with the first of the two.
            let continuesLastPoint = points.last?.moment.event == logs.event - 1
            var messages: [TraceMessage] = []
            if log.role != .leader, changesEntries(logs.event), !continuesLastPoint {
                messages = attempts(before: logs.event).compactMap(history.content)
            }
            points.append((moment: logs, attempts: messages))
            return true
        }
        return points
    }
}
