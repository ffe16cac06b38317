// TracePruning.swift: keeps the sandbox's trace small by discarding old events.
//
// A sandbox can run for hours, and even an idle cluster records every heartbeat. The page's animation is rebuilt from
// the whole trace, which would take longer and longer. So we keep the complete trace for the last few seconds only. Of
// the older events, we keep those needed to reconstruct the members' state and draw the timeline. The trace then grows
// with the number of requests and elections, rather than with time.
//
// This is the last file of the module.

import Identifiers
import Simulator
import Trace

extension Sandbox {
    /// How long every event is kept. A longer window lets `draw` look further back, but makes the animation larger.
    static let fullTraceMilliseconds = 12_000

    /// The time from which the trace is complete, in nanoseconds. Negative early in a run.
    var fullTraceStart: Int64 { nanoseconds(fromMilliseconds: cluster.now - Self.fullTraceMilliseconds) }

    func pruneOldEvents() {
        let cutoff = fullTraceStart
        let isTimelineRoleChange = findTimelineRoleChanges()
        var isKept = Array(repeating: true, count: trace.records.count)
        var seenKinds: [MemberID: Set<UInt8>] = [:]
        var seenProgress: Set<Link> = []

        // Go backward through the old events, so that the first one we see of each kind is the newest.
        for index in trace.records.indices.reversed() where !isTimelineRoleChange[index] {
            let record = trace.records[index]
            guard let time = record.time, time.wall < cutoff else { continue }

            switch record.event {
            case .raftMessageSent, .raftMessageReceived, .timeoutFired, .voteCounted, .voteIgnored, .writeIssued,
                .applyIssued, .readIndexRequested, .readRoundStarted, .proposalRejected, .quorumLost:
                // These are only of interest while they're happening.
                isKept[index] = false
            case .progressChanged(let change):
                // Keep the latest replication progress for each pair of leader and follower.
                isKept[index] = seenProgress.insert(Link(from: record.member, to: change.peer)).inserted
            case .roleChanged, .timeoutDrawn, .voteDecided, .commitAdvanced, .writeDurable,
                .logSynced, .entriesApplied, .pagesIssued, .pagesDurable, .diskOverdue:
                // Each of these supersedes the member's earlier events of the same kind.
                isKept[index] = seenKinds[record.member, default: []].insert(record.event.kind.number).inserted
            default:
                break
            }
        }
        trace.filterRecords(isKept)
    }

    /// Returns a flag for each trace record, saying whether it's a role change that the timeline needs.
    private func findTimelineRoleChanges() -> [Bool] {
        var roles: [MemberID: TraceRole] = [:]
        return trace.records.map { record in
            if case .raftStarted = record.event { roles[record.member] = nil }
            guard case .roleChanged(let change) = record.event else { return false }

            // An isolated member can campaign forever, so we skip its repeated attempts. Becoming a follower again
            // does count, since the term or the leader may have changed.
            let previousRole = roles.updateValue(change.role, forKey: record.member)
            return change.role != previousRole || change.role == .follower
        }
    }
}
