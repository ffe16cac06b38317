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

package import Diagrams
package import Evidence
import Identifiers
import Trace
package import TraceModel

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
    package var hasTimeline: Bool { !timedRuns.isEmpty }
    private var timedRuns: [ProcessRun] { runs.filter { $0.start > 0 } }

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

        let start = window?.lowerBound ?? timedRuns.map(\.start).min() ?? 0
        let end = window?.upperBound ?? timedRuns.map(\.end).max() ?? 0
        let hasTimestamps = start > 0
        let phases = hasTimestamps ? phases(from: start, to: end, ids: ids) : []
        let midnight = moment(start) / Self.nanosecondsPerDay * Self.nanosecondsPerDay
        var timeline = try Timeline(phases, MemberNames(names), filter, midnight: midnight)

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
    private var unexpectedDisconnects: [Fact] {
        let shutdowns = (self[.stopping] + self[.wasRemoved]).sortedByTime
        return self[.peerFailed].filter { failure in
            let nearbyShutdowns = shutdowns.between(failure.time - Self.shutdownSeconds, failure.time + 1)
            return !nearbyShutdowns.contains { $0.member == failure.member || $0.member == name(of: failure.peer) }
        }
    }

    /// Whether every member that saw a leader logged some election at about the same time as its first witness.
    private var doClocksAgree: Bool {
        let reportsByTerm = self[.leaderSeen].grouped { fact in fact["term"].map { "\(fact.cluster ?? 0) \($0)" } }
            .map(\.facts)
        let sharedElections = reportsByTerm.filter { $0.members.count > 1 }
        let timelyReports = sharedElections.flatMap { reports in
            reports.between(reports[0].time, reports[0].time + Self.maxClockSkew)
        }
        return timelyReports.members == self[.leaderSeen].members
    }

    /// Divides the time from `start` to `end` into phases: intervals in which no member's state changes.
    private func phases(from start: Double, to end: Double, ids: [String: MemberID]) -> [Interval<Phase>] {
        let disconnects = unexpectedDisconnects
        let doClocksAgree = doClocksAgree
        let changes = timedRuns.flatMap { stateChanges(of: $0, ids: ids, disconnects: disconnects) }
        let membersWithoutLogs = Set(ids.values).subtracting(changes.map(\.member))

        // Start with every member's state unknown, and replay the changes in time order.
        var current = Phase()
        for member in ids.values { current.members[member] = MemberState(.unknown) }
        var phases = [Interval(moment(start), moment(end), current)]
        for change in changes.sorted(by: { $0.time < $1.time }) where change.time <= end {
            current.members[change.member] = change.state

            // Draw conclusions on a copy, so that they don't carry over into the next phase.
            var phase = current
            if phase.lacksLeader(comparingLogs: doClocksAgree), !mayOldClusterServe(in: phase, at: change.time) {
                phase.outage = .noQuorum
            }
            phase.inferLeader(among: Array(membersWithoutLogs))

            // A change before the window replaces the initial phase. A later one ends the previous phase.
            if change.time <= start {
                phases.removeAll()
            } else {
                phases[phases.count - 1].end = moment(change.time)
            }
            phases.append(Interval(moment(max(start, change.time)), moment(end), phase))
        }

        // Merge neighboring phases that turned out to be equal.
        return phases.joined { $0 }
    }

    /// Whether the members that lack a leader are in a new cluster, such as a drill, while an old one may be serving.
    private func mayOldClusterServe(in phase: Phase, at time: Double) -> Bool {
        guard let newest = phase.members.values.filter(\.isUp).map(\.cluster).max() else { return false }

        // A drill can reuse the old members' names and so take over their lanes, but their logs go on.
        if timedRuns.contains(where: { $0.cluster < newest && $0.hadLeader && $0.start < time && time < $0.end }) {
            return true
        }
        let oldMembers = phase.members.values.filter { $0.cluster < newest }
        return oldMembers.contains { $0.leads || $0.presence == .unknown }
    }

    /// The states that one process went through, in time order.
    private func stateChanges(of run: ProcessRun, ids: [String: MemberID], disconnects: [Fact]) -> [StateChange] {
        var changes: [StateChange] = []
        func record(_ state: MemberState, at time: Double) {
            var state = state
            state.cluster = run.cluster
            changes.append(StateChange(time: time, member: ids[run.member] ?? .none, state: state))
        }

        // If the log's beginning was rotated away, we don't know the role until it next changes.
        var state = MemberState(run[.launched].isEmpty ? .unknown : .running)
        record(state, at: run.start)
        for fact in run.facts(of: [.leaderSeen, .leaderLost, .campaign, .steppedDown]) {
            state.presence = .running
            if let term = fact.number("term") { state.term = Term(rawValue: UInt64(clamping: term)) }
            if fact.kind == .leaderSeen {
                let leaderName = fact.peer == run.id ? run.member : name(of: fact.peer)
                state.leader = ids[leaderName] ?? .none
            } else {
                state.leader = .none
            }
            state.role = state.leader == ids[run.member] ? .leader : .follower
            record(state, at: fact.time)
        }

        if !run[.wasRemoved].isEmpty {
            record(MemberState(.removed), at: run.end)
        } else if run.exitError != nil {
            record(MemberState(.crashed), at: run.end)
        } else if !run[.stopping].isEmpty {
            record(MemberState(.stopped), at: run.end)
        } else {
            // The log just ends, so assume that the process carried on until something suggests otherwise.
            state.isInferred = state.isUp
            record(state, at: run.end)
            if let time = endOfInferredState(of: run, lastTerm: state.term, disconnects: disconnects) {
                record(MemberState(.unknown), at: time)
            }
        }
        return changes
    }

    /// When we can no longer assume that a process kept running after its last log line. Nil if nothing contradicts it.
    private func endOfInferredState(of run: ProcessRun, lastTerm: Term, disconnects: [Fact]) -> Double? {
        let restartTime = timedRuns.first { $0.member == run.member && $0.start > run.start }?.start
        let limit = restartTime ?? .infinity

        // Look for peers that lost contact with it, and for new leaders, which a running member would have logged.
        let losses = disconnects.between(run.end, limit) + self[.leaderLost].between(run.end, limit)
        let peerReports = losses.filter { name(of: $0.peer) == run.member && $0.member != run.member }
        let missedElections = self[.leaderSeen].between(run.end, limit).filter {
            ($0.number("term") ?? 0) > lastTerm.rawValue
        }

        // Another cluster's terms and peers say nothing about this process. But a new one has probably replaced it.
        let doubts = (peerReports + missedElections).filter { $0.cluster == run.cluster }.map(\.time)
        let laterStarts = clusters.dropFirst(run.cluster + 1).compactMap(\.founders.first?.start)
        let replacements = laterStarts.filter { run.end < $0 && $0 < limit }
        if let earliest = (doubts + replacements).min() { return earliest }

        // A member that restarted must have gone down, and that could have been right after its last line.
        return restartTime == nil ? nil : run.end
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

extension Phase {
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
    /// How many seconds the diagram shows before and after the cited facts, so that a long log doesn't dwarf them.
    private static let diagramMargin = 60.0
    /// Cited facts are drawn as one mark if they're closer together than the diagram's time span divided by this.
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
        for (index, facts) in citations.enumerated() {
            let quote = Typography.printable(facts[0].quote.abbreviated(to: Self.maxQuoteLength))
            let sources = facts.members.map { $0.isEmpty ? "client" : $0 }.joined(separator: " ")
            let bursts = facts.filter { $0.time > 0 }.sortedByTime.bursts(gap: mergeGap)
            let marks = bursts.map { burst in moment(burst[0].time)...moment(burst[burst.count - 1].time) }
            timeline.addEvidenceLane(quote, as: index + 1, from: sources, during: marks)
        }
        return timeline.diagram(width: Self.diagramColumns).canvas
    }

    /// The time range to draw, in seconds since 1970. It's at least a second long.
    private func diagramWindow(around citations: [[Fact]]) -> ClosedRange<Double> {
        let citedTimes = citations.flatMap { facts in [facts[0].time, facts[facts.count - 1].time] }.filter { $0 > 0 }
        let loggedTimes = evidence.runs.flatMap { [$0.start, $0.end] }.filter { $0 > 0 }
        var start = (loggedTimes + citedTimes).min() ?? 0
        var end = (loggedTimes + citedTimes).max() ?? 0
        if let firstCited = citedTimes.min(), let lastCited = citedTimes.max() {
            start = max(start, firstCited - Self.diagramMargin)
            end = min(end, lastCited + Self.diagramMargin)
        }
        return start...max(start + 1, end)
    }
}
