// Repairs.swift: the entries at which a log was last repaired.
//
// A follower that was down or cut off lacks entries of the leader, or has others at the same indexes. The leader finds
// the last entry on which both logs agree, and replaces what follows (Raft paper, section 5.3). On a busy cluster, that
// is soon hundreds of entries before the end of the log.
//
// A follower that lacks entries may not have to reject anything, because the leader knows where their logs were equal.
// Then it receives many entries at once.
//
// READ NEXT  WriteWalk.swift

package import Identifiers
package import Trace

extension CausalHistory {
    /// The indexes of the entries that a follower last replaced, or else of those that it last lacked: from the last
    /// entry that was equal to the first one that is equal again. Nil if all logs were always equal.
    package var lastRepair: ClosedRange<LogIndex>? {
        var lacking: LogIndex?
        for next in order.reversed() {
            let event = Int(next)
            if let cut = payload(EntriesTruncated.self, at: event) {
                return cut.last...max(cut.last, lastEntry(before: event)).after
            }
            if lacking == nil, let appended = payload(EntriesAppended.self, at: event), appended.isCatchingUp,
                isReceived(event)
            {
                lacking = LogIndex(rawValue: max(1, appended.first.rawValue) - 1)
            }
            guard lacking == nil, let reply = payload(RaftMessageReceived.self, at: event)?.message,
                reply.type == .appResp, reply.reject
            else { continue }
            lacking = min(reply.index, reply.rejectHint)
        }
        return lacking.map { $0...$0.after }
    }

    /// Whether new entries came from another member, unlike those of a leader or of `HistoryLoader.addEarlierEntries`.
    private func isReceived(_ event: Int) -> Bool {
        (max(0, event - 3)..<event).contains { payload(RaftMessageReceived.self, at: $0)?.message.type == .app }
    }

    /// The highest index in any log.
    package var lastEntry: LogIndex { lanes.map { lastEntry(before: $0.events.upperBound) }.max() ?? .zero }

    /// The end of a member's log before an event.
    private func lastEntry(before event: Int) -> LogIndex {
        for earlier in (lanes[lane(of: event - 1)].events.lowerBound..<event).reversed() {
            if let appended = payload(EntriesAppended.self, at: earlier) { return appended.last }
            if let started = payload(RaftStarted.self, at: earlier) {
                return LogIndex(rawValue: started.first.rawValue &+ UInt64(started.entries.count) &- 1)
            }
        }
        return .zero
    }
}

extension EntriesAppended {
    /// Whether these are more entries than a follower that is up to date receives at once.
    package var isCatchingUp: Bool { entries.count > 20 }
}
