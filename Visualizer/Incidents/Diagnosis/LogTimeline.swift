// LogTimeline.swift: drawing the timeline of any etcd cluster from its ordinary server logs.
//
// A timeline has one lane per member, showing its role over time. A member logs when it starts, stops, or gains or
// loses a leader, and that's enough to draw its lane. The hard part is silence. A healthy member can go for hours
// without logging anything, and one that is killed doesn't get to write a last line:
//
//     m1   |== leader ==|- - inferred - -|  ? unknown ?  |== follower ==
//                   last line      a peer loses it    next start
//
// So after a process's last line we draw its role as inferred, and only until another member's log casts doubt on it.

package import Drawing
package import Evidence
package import History
import Identifiers
import Trace

/// Converts seconds since 1970 to a timeline moment in nanoseconds. Logs can contain any date, so we clamp it to fit.
private func moment(_ seconds: Double) -> Int64 {
    let maxSeconds = 4e9
    return Int64(min(max(0, seconds), maxSeconds) * 1e9)
}

/// A member entering a new state, at a time in seconds since 1970.
private struct StateChange {
    let time: Double
    let member: MemberID
    let state: MemberState
}

extension Evidence {
    private static let nanosecondsPerDay: Int64 = 86_400_000_000_000
    /// Connection losses that are at most this many seconds apart share one flag on the timeline.
    private static let flagMergeSeconds = 2.0
    /// How many seconds after a shutdown begins we still attribute closed connections to it.
    private static let shutdownSeconds = 10.0
    /// How many seconds apart two members can log the same election before we distrust their clocks.
    private static let maxClockSkew = 0.5

    /// Whether any log has timestamps to draw a timeline from.
    package var hasTimeline: Bool { !timedProcesses.isEmpty }
    private var timedProcesses: [LoggedProcess] { processes.filter { $0.start > 0 } }

    /// Builds a timeline that covers all the logs, or only `window` (in seconds since 1970).
    package func timeline(_ filter: Filter, window: ClosedRange<Double>? = nil) throws(DiagramError) -> Timeline {
        // The logs may not have the members' real IDs, so we number them ourselves.
        var ids: [String: MemberID] = [:]
        var names: [MemberID: String] = [:]
        for (index, name) in laneNames.enumerated() {
            let id = MemberID(rawValue: UInt64(index + 1))
            ids[name] = id
            names[id] = name
        }

        let start = window?.lowerBound ?? timedProcesses.map(\.start).min() ?? 0
        let end = window?.upperBound ?? timedProcesses.map(\.end).max() ?? 0
        let hasTimestamps = start > 0
        let clusterStates = hasTimestamps ? clusterStates(from: start, to: end, ids: ids) : []
        let midnight = moment(start) / Self.nanosecondsPerDay * Self.nanosecondsPerDay
        var timeline = try Timeline(clusterStates, MemberNames(names), filter, midnight: midnight)

        let lossesByPeer = unexpectedDisconnects.mentioning("became inactive").grouped { name(of: $0.peer) }
        for (peer, losses) in lossesByPeer where ids[peer] != nil {
            for burst in losses.bursts(gap: Self.flagMergeSeconds) {
                let witnesses = burst.members.joined(separator: ", ")
                timeline.addFlag("\(witnesses) lost contact with \(peer)", at: moment(burst[0].time))
            }
        }

        for (number, cluster) in clusters.enumerated() {
            guard var note = cluster.startNote, let time = cluster.founders.first?.start, time > 0 else { continue }
            if !rivals(ofCluster: number).isEmpty { note += ", while another cluster is still running" }
            timeline.addFlag(note, at: moment(time))
        }

        timeline.footnotes = [
            hasTimestamps
                ? "Times are in UTC if the logs have a time zone, starting on \(Timestamp(seconds: start).day)."
                : "The sources have no timestamps.",
            "Logs don't show requests, leases or keys, and can't tell a crash from a pause or a partition. "
                + "An outage can begin an election timeout or more before a member logs anything.",
        ]
        timeline.hints = ["For the full picture, run this project's server with --trace-dir."]
        return timeline
    }

    /// The members that get a lane, including leaders that only appear in other members' logs.
    private var laneNames: [String] {
        Set(members + self[.leaderSeen].map { name(of: $0.peer) }).subtracting([""]).sorted()
    }

    /// The peer connection failures, except those around the time that either end shut down.
    private var unexpectedDisconnects: [LoggedEvent] {
        let shutdowns = (self[.stopping] + self[.wasRemoved]).sortedByTime
        return self[.peerFailed].filter { failure in
            let nearbyShutdowns = shutdowns.between(failure.time - Self.shutdownSeconds, failure.time + 1)
            return !nearbyShutdowns.contains { $0.member == failure.member || $0.member == name(of: failure.peer) }
        }
    }

    /// Whether every member that saw a leader logged some election at about the same time as its first witness.
    private var doClocksAgree: Bool {
        let reportsByTerm = self[.leaderSeen].grouped { event in event["term"].map { "\(event.cluster ?? 0) \($0)" } }
            .map(\.events)
        let sharedElections = reportsByTerm.filter { $0.members.count > 1 }
        let timelyReports = sharedElections.flatMap { reports in
            reports.between(reports[0].time, reports[0].time + Self.maxClockSkew)
        }
        return timelyReports.members == self[.leaderSeen].members
    }

    /// Divides the time from `start` to `end` into cluster states.
    private func clusterStates(from start: Double, to end: Double, ids: [String: MemberID]) -> [Interval<ClusterState>]
    {
        let disconnects = unexpectedDisconnects
        let doClocksAgree = doClocksAgree
        let changes = timedProcesses.flatMap { stateChanges(of: $0, ids: ids, disconnects: disconnects) }
        let membersWithoutLogs = Set(ids.values).subtracting(changes.map(\.member))

        // Start with every member's state unknown, and replay the changes in time order.
        var current = ClusterState()
        for member in ids.values { current.members[member] = MemberState(.unknown) }
        var clusterStates = [Interval(moment(start), moment(end), current)]
        for change in changes.sorted(by: { $0.time < $1.time }) where change.time <= end {
            current.members[change.member] = change.state

            // Draw conclusions on a copy, so that they don't carry over into the next cluster state.
            var clusterState = current
            if clusterState.lacksLeader(comparingLogs: doClocksAgree),
                !mayOldClusterServe(in: clusterState, at: change.time)
            {
                clusterState.outage = .noQuorum
            }
            clusterState.inferLeader(among: Array(membersWithoutLogs))

            // A change before the window replaces the initial cluster state. A later one ends the previous one.
            if change.time <= start {
                clusterStates.removeAll()
            } else {
                clusterStates[clusterStates.count - 1].end = moment(change.time)
            }
            clusterStates.append(Interval(moment(max(start, change.time)), moment(end), clusterState))
        }

        // Merge neighboring cluster states that turned out to be equal.
        return clusterStates.joined { $0 }
    }

    /// Whether the members that lack a leader are in a new cluster, such as a drill, while an old one may be serving.
    private func mayOldClusterServe(in clusterState: ClusterState, at time: Double) -> Bool {
        guard let newest = clusterState.members.values.filter(\.isUp).map(\.cluster).max() else { return false }

        // A drill can reuse the old members' names and so take over their lanes, but their logs go on.
        if timedProcesses.contains(where: { $0.cluster < newest && $0.hadLeader && $0.start < time && time < $0.end }) {
            return true
        }
        let oldMembers = clusterState.members.values.filter { $0.cluster < newest }
        return oldMembers.contains { $0.leads || $0.presence == .unknown }
    }

    /// The states that one process went through, in time order.
    private func stateChanges(of process: LoggedProcess, ids: [String: MemberID], disconnects: [LoggedEvent])
        -> [StateChange]
    {
        var changes: [StateChange] = []
        func record(_ state: MemberState, at time: Double) {
            var state = state
            state.cluster = process.cluster
            changes.append(StateChange(time: time, member: ids[process.member] ?? .none, state: state))
        }

        // If the log's beginning was rotated away, we don't know the role until it next changes.
        var state = MemberState(process[.launched].isEmpty ? .unknown : .running)
        record(state, at: process.start)
        for event in process.events(of: [.leaderSeen, .leaderLost, .campaign, .steppedDown]) {
            state.presence = .running
            if let term = event.number("term") { state.term = Term(rawValue: UInt64(clamping: term)) }
            if event.kind == .leaderSeen {
                let leaderName = event.peer == process.id ? process.member : name(of: event.peer)
                state.leader = ids[leaderName] ?? .none
            } else {
                state.leader = .none
            }
            state.role = state.leader == ids[process.member] ? .leader : .follower
            record(state, at: event.time)
        }

        if !process[.wasRemoved].isEmpty {
            record(MemberState(.removed), at: process.end)
        } else if process.exitError != nil {
            record(MemberState(.crashed), at: process.end)
        } else if !process[.stopping].isEmpty {
            record(MemberState(.stopped), at: process.end)
        } else {
            // The log just ends, so assume that the process carried on until something suggests otherwise.
            state.isInferred = state.isUp
            record(state, at: process.end)
            if let time = endOfInferredState(of: process, lastTerm: state.term, disconnects: disconnects) {
                record(MemberState(.unknown), at: time)
            }
        }
        return changes
    }

    /// When we can no longer assume that a process kept running after its last log line. Nil if nothing contradicts it.
    private func endOfInferredState(of process: LoggedProcess, lastTerm: Term, disconnects: [LoggedEvent]) -> Double? {
        let restartTime = timedProcesses.first { $0.member == process.member && $0.start > process.start }?.start
        let limit = restartTime ?? .infinity

        // Look for peers that lost contact with it, and for new leaders, which a running member would have logged.
        let losses = disconnects.between(process.end, limit) + self[.leaderLost].between(process.end, limit)
        let peerReports = losses.filter { name(of: $0.peer) == process.member && $0.member != process.member }
        let missedElections = self[.leaderSeen].between(process.end, limit).filter {
            ($0.number("term") ?? 0) > lastTerm.rawValue
        }

        // Another cluster's terms and peers say nothing about this process. But a new one has probably replaced it.
        let doubts = (peerReports + missedElections).filter { $0.cluster == process.cluster }.map(\.time)
        let laterStarts = clusters.dropFirst(process.cluster + 1).compactMap(\.founders.first?.start)
        let replacements = laterStarts.filter { process.end < $0 && $0 < limit }
        if let earliest = (doubts + replacements).min() { return earliest }

        // A member that restarted must have gone down, and that could have been right after its last line.
        return restartTime == nil ? nil : process.end
    }
}

extension LoggedCluster {
    /// The timeline's note about how the cluster began. Nil if it isn't known to be a new one.
    fileprivate var startNote: String? {
        let names = Set(founders.map(\.member)).sorted().joined(separator: ", ")
        return switch origin {
        case .kept: nil
        case .empty: "new cluster: \(names) started over without data"
        case .restored: "new cluster: \(names) restored from a snapshot"
        case .forced: "new cluster: forced from \(names)"
        case .replaced: "new cluster: restarted with other data"
        }
    }
}

extension ClusterState {
    /// Whether a majority, or everyone we can see, is without a leader. With `comparingLogs`, a member also counts as
    /// leaderless if its leader's own log says that it no longer leads.
    fileprivate func lacksLeader(comparingLogs: Bool) -> Bool {
        let running = members.values.filter(\.isUp)
        let leaderless = running.count { state in
            guard let leader = members[state.leader] else { return true }

            // A follower can still believe in a leader that has stopped or stepped down. But we can only use one log to
            // overrule another if their clocks agree, or the offset would count as an outage.
            return comparingLogs && !leader.leads && leader.presence != .unknown
        }
        return leaderless > 0 && (leaderless == running.count || 2 * leaderless > members.count)
    }
}

extension Diagnosis {
    /// How many seconds the diagram shows before and after the cited events, so that a long log doesn't dwarf them.
    private static let diagramMargin = 60.0
    /// Cited events are drawn as one mark if they're closer together than the diagram's time span divided by this.
    private static let diagramResolution = 200.0
    private static let diagramColumns = 80
    private static let maxQuoteLength = 140

    /// Draws the incident's timeline, with an extra lane for each citation, numbered as in the report.
    package func diagram() throws(DiagramError) -> Canvas {
        let citations = findings.flatMap(\.citations)
        let window = diagramWindow(around: citations)
        var timeline = try evidence.timeline(Filter(), window: window)
        timeline.title = title
        timeline.summary = Typography.printable(findings.first?.explanation ?? summaryWithoutFindings)

        // Drop the footnote about what logs can't show. The report has its own section on missing evidence.
        timeline.footnotes.removeLast()

        let mergeGap = (window.upperBound - window.lowerBound) / Self.diagramResolution
        for (index, events) in citations.enumerated() {
            let quote = Typography.printable(events[0].quote.abbreviated(to: Self.maxQuoteLength))
            let sources = events.members.map { $0.isEmpty ? "client" : $0 }.joined(separator: " ")
            let bursts = events.filter { $0.time > 0 }.sortedByTime.bursts(gap: mergeGap)
            let marks = bursts.map { burst in moment(burst[0].time)...moment(burst[burst.count - 1].time) }
            timeline.addEvidenceLane(quote, as: index + 1, from: sources, during: marks)
        }
        return timeline.diagram(width: Self.diagramColumns).canvas
    }

    /// The time range to draw, in seconds since 1970. It's at least a second long.
    private func diagramWindow(around citations: [[LoggedEvent]]) -> ClosedRange<Double> {
        let citedTimes = citations.flatMap { events in [events[0].time, events[events.count - 1].time] }.filter {
            $0 > 0
        }
        let loggedTimes = evidence.processes.flatMap { [$0.start, $0.end] }.filter { $0 > 0 }
        var start = (loggedTimes + citedTimes).min() ?? 0
        var end = (loggedTimes + citedTimes).max() ?? 0
        if let firstCited = citedTimes.min(), let lastCited = citedTimes.max() {
            start = max(start, firstCited - Self.diagramMargin)
            end = min(end, lastCited + Self.diagramMargin)
        }
        return start...max(start + 1, end)
    }
}
