// LogTimeline.swift: the timeline of any etcd cluster, from its ordinary server logs.
//
// A member logs when it starts, stops, or gains or loses a leader, and that's enough for its lane. The hard part is silence. A
// healthy member can go for hours without a line, and one that is killed doesn't get to write a last one:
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

/// Log lines can carry any date, but moments must fit in 64 bits.
private func moment(_ seconds: Double) -> Int64 { Int64(min(max(0, seconds), 4e9) * 1e9) }

extension Evidence {
    private var timedRuns: [ProcessRun] { runs.filter { $0.start > 0 } }
    package var hasTimeline: Bool { !timedRuns.isEmpty }

    /// Includes leaders that only appear in other members' logs.
    private var laneNames: [String] {
        Set(members + self[.leaderSeen].map { name(of: $0.peer) }).subtracting([""]).sorted()
    }

    /// Connections also close when either end shuts down, which is no sign of trouble.
    private var lostContacts: [Fact] {
        let departures = (self[.stopping] + self[.wasRemoved]).sortedByTime
        return self[.peerFailed].filter { fact in
            !departures.between(fact.time - 10, fact.time + 1).contains {
                [fact.member, name(of: fact.peer)].contains($0.member)
            }
        }
    }

    /// Whether every member logged some election at the same time as its first witness did.
    private var doClocksAgree: Bool {
        let elections = self[.leaderSeen].grouped { $0["term"] }.map(\.facts).filter { $0.members.count > 1 }
        let punctual = elections.flatMap { $0.between($0[0].time, $0[0].time + 0.5) }
        return punctual.members == self[.leaderSeen].members
    }

    /// Covers all logs, unless `window` limits it to these seconds since 1970.
    package func timeline(_ filter: Filter, window: ClosedRange<Double>? = nil) throws(DiagramError) -> Timeline {
        let ids = Dictionary(
            uniqueKeysWithValues: laneNames.enumerated().map { ($1, MemberID(rawValue: UInt64($0 + 1))) })
        let start = window?.lowerBound ?? timedRuns.map(\.start).min() ?? 0
        let end = window?.upperBound ?? timedRuns.map(\.end).max() ?? 0
        let day: Int64 = 86_400_000_000_000
        var timeline = try Timeline(
            start > 0 ? phases(ids, from: start, to: end) : [],
            MemberNames(Dictionary(uniqueKeysWithValues: ids.map { ($1, $0) })),
            filter, midnight: moment(start) / day * day)
        for (peer, losses) in lostContacts.mentioning("became inactive").grouped(by: { name(of: $0.peer) })
        where ids[peer] != nil {
            for burst in losses.bursts(gap: 2) {
                timeline.addFlag(
                    "\(burst.members.joined(separator: ", ")) lost contact with \(peer)", at: moment(burst[0].time))
            }
        }
        timeline.footnotes = [
            start > 0
                ? "Times are in UTC if the logs have a time zone, starting on \(Timestamp(seconds: start).day)."
                : "The sources have no timestamps.",
            "Logs don't show requests, leases or keys, and can't tell a crash from a pause or a partition. "
                + "Outages are lower bounds: they can begin an election timeout or more before a member logs anything. "
                + "For the full picture, run this project's server with --trace-dir.",
        ]
        return timeline
    }

    private func phases(_ ids: [String: MemberID], from start: Double, to end: Double) -> [Interval<Phase>] {
        let lostContacts = lostContacts
        let doClocksAgree = doClocksAgree
        let changes = timedRuns.flatMap { run in
            states(of: run, ids, lostContacts).map { (time: $0, member: ids[run.member] ?? .none, state: $1) }
        }
        let silent = Set(ids.values).subtracting(changes.map(\.member))
        var current = Phase()
        for member in ids.values { current.members[member] = MemberState(.unknown) }
        var phases = [Interval(moment(start), moment(end), current)]
        for change in changes.sorted(by: { $0.time < $1.time }) where change.time <= end {
            current.members[change.member] = change.state
            var phase = current
            if phase.lacksLeader(comparingLogs: doClocksAgree) { phase.outage = .noQuorum }
            phase.inferLeader(among: Array(silent))
            if change.time <= start { phases.removeAll() } else { phases[phases.count - 1].end = moment(change.time) }
            phases.append(Interval(moment(max(start, change.time)), moment(end), phase))
        }
        return phases.joined { $0 }
    }

    /// The states of one process, each with the time it began.
    private func states(of run: ProcessRun, _ ids: [String: MemberID], _ lostContacts: [Fact]) -> [(
        Double, MemberState
    )] {
        // If the log's beginning was rotated away, we don't know the role until it next changes.
        var state = MemberState(run[.launched].isEmpty ? .unknown : .running)
        var states = [(run.start, state)]
        for fact in run.facts(of: [.leaderSeen, .leaderLost, .campaign, .steppedDown]) {
            state.presence = .running
            state.term = fact.number("term").map { Term(rawValue: UInt64(clamping: $0)) } ?? state.term
            state.leader =
                fact.kind != .leaderSeen ? .none : ids[fact.peer == run.id ? run.member : name(of: fact.peer)] ?? .none
            state.role = state.leader == ids[run.member] ? .leader : .follower
            states.append((fact.time, state))
        }
        if !run[.wasRemoved].isEmpty { return states + [(run.end, MemberState(.removed))] }
        if run.exitError != nil { return states + [(run.end, MemberState(.crashed))] }
        if !run[.stopping].isEmpty { return states + [(run.end, MemberState(.stopped))] }

        // A running member would have logged a new leader, and a member that starts again must have been down.
        let restart = timedRuns.first { $0.member == run.member && $0.start > run.start }?.start
        let after = { (kind: Fact.Kind) in self[kind].between(run.end, restart ?? .infinity) }
        let doubts =
            (lostContacts.between(run.end, restart ?? .infinity) + after(.leaderLost)).filter {
                name(of: $0.peer) == run.member && $0.member != run.member
            }
            + after(.leaderSeen).filter { $0.number("term") ?? 0 > state.term.rawValue }
        let doubt = doubts.map(\.time).min() ?? restart.map { _ in run.end }
        state.isInferred = state.isUp
        return states + [(run.end, state)] + (doubt.map { [($0, MemberState(.unknown))] } ?? [])
    }
}

extension Phase {
    /// Whether a majority, or everyone we can see, is without a leader.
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
    /// The timeline of the incident, with the evidence numbered as in the text.
    package func diagram() throws(DiagramError) -> Canvas {
        let clues = findings.flatMap(\.citations)
        let cited = clues.flatMap { [$0[0].time, $0[$0.count - 1].time] }.filter { $0 > 0 }
        let logged = evidence.runs.flatMap { [$0.start, $0.end] }.filter { $0 > 0 }
        // In a long log, only the minute before and after the evidence is drawn.
        let start = max(cited.min().map { $0 - 60 } ?? 0, (logged + cited).min() ?? 0)
        let end = max(start + 1, min(cited.max().map { $0 + 60 } ?? .infinity, (logged + cited).max() ?? 0))
        var timeline = try evidence.timeline(Filter(), window: start...end)
        (timeline.title, timeline.summary) = (
            title, Typography.printable(findings.first?.explanation ?? summaryWithoutFindings)
        )
        timeline.footnotes.removeLast()
        for (index, facts) in clues.enumerated() {
            let bursts = facts.filter { $0.time > 0 }.sortedByTime.bursts(gap: (end - start) / 200)
            timeline.addEvidenceLane(
                Typography.printable(facts[0].quote.abbreviated(to: 140)), as: index + 1,
                from: facts.members.map { $0.isEmpty ? "client" : $0 }.joined(separator: " "),
                during: bursts.map { moment($0[0].time)...moment($0[$0.count - 1].time) })
        }
        return timeline.diagram(width: 80).canvas
    }
}
