// LeaderChangeChecks.swift: inferring network partitions, and the reasons for leader changes, from server logs.
//
// A follower starts an election when it hasn't received the leader's heartbeats for an election timeout. Its log can't
// say why they stopped, but comparing it with the other members' logs often can:
//
//     only this member had no leader                          it was partitioned
//     the leader stepped down because it lost quorum          the leader was partitioned
//     the leader logged nothing until after it was replaced   the leader was paused
//     a member came back with a higher term                   it was partitioned, and pre-vote is off
//
// (Pre-vote is a dry run before an election. Without it, an isolated member raises its term on every attempt, and that
// higher term forces the leader to step down when they reconnect.)
//
// Earlier checks have already looked for slow disks, CPU starvation and killed processes. With complete traces there's
// no need to guess, and TraceChecks.swift takes over.
//
// READ NEXT  KeyReports.swift

import Evidence

/// Durations in seconds, based on etcd's default election timeout of one second. The windows are judgment calls: wider
/// ones would catch more related log lines, but also more coincidences.
private enum Timing {
    /// An ordinary election is over within this time.
    static let normalElection = 2.0
    /// How long it can take for all connected members to learn about a new leader.
    static let announcement = 0.5
    /// The shortest loss of contact that we report.
    static let minIsolation = 0.5
    /// Vote requests that are further apart than this count as separate reconnections.
    static let reconnectGap = 4.0
    /// How far an election can be from a step-down or a lost connection and still be related to it.
    static let electionWindow = 3.0
    /// How far an election can be from a late heartbeat and still be related to it.
    static let heartbeatWindow = 5.0
    /// How long after an election we look for failures to reach the old leader.
    static let connectionWindow = 15.0
    /// How long after the last sign of a partition we look for its effects.
    static let recoveryWindow = 5.0
    /// Moves a search boundary to just before a log line's timestamp.
    static let epsilon = 0.001
}

/// What happened while one member was partitioned from the others.
private struct Isolation {
    let member: String
    /// How many separate times it lost contact.
    let count: Int
    let signs: [LoggedEvent]
    /// The lines in which it gave up its own leadership.
    let stepDowns: [LoggedEvent]
    let elections: [Election]
    /// The lines in which a leader was deposed by this member's higher term.
    let disruptions: [LoggedEvent]

    var isFlapping: Bool { count > 1 }
    var wasLeader: Bool { !stepDowns.isEmpty }

    /// Whether the member campaigned without pre-vote and thereby unseated another leader.
    var forcedElection: Bool {
        if signs.contains(where: \.isPreVote) { return false }
        return !disruptions.isEmpty || elections.contains { !$0.isTransfer && $0.oldLeader != member }
    }

    var fault: Finding.Fault {
        if isFlapping { return .flappingLink(forcedElection: forcedElection) }
        return .partition(ofLeader: wasLeader, forcedElection: forcedElection)
    }

    var title: String {
        let consequence = forcedElection ? ", forcing an election on reconnect" : ""
        if isFlapping { return "The network link to \(member) is flapping\(consequence)" }
        let subject = wasLeader ? "The leader \(member)" : member
        return "\(subject) was partitioned from the other members\(consequence)"
    }

    var explanation: String {
        let when = isFlapping ? "\(count) times, first at \(signs[0].timeOfDay)" : "at \(signs[0].timeOfDay)"
        var text = "\(member) lost contact with the others \(when), while they could reach each other."
        if wasLeader, let election = elections.first {
            text += " It stepped down, and the others missed its heartbeats and elected \(election.newLeader)."
        } else if wasLeader {
            text += " It stepped down."
        }
        if forcedElection {
            text +=
                " Because pre-vote is off, it raised its term with every election while it was isolated. When it "
                + "reconnected, that term forced the healthy leader to step down."
        } else if elections.isEmpty {
            text += " The leader did not change, and the other members' clients were unaffected."
        }
        return text
    }
}

extension Diagnosis {
    // MARK: - Partitioned members

    /// Reports members that had no leader while the rest of the cluster did.
    func findIsolatedMembers() {
        if hasCompleteTraces { return }

        // If nobody ever saw a leader, the other members could just as well be down.
        guard !elections.isEmpty else { return }
        let intervals = leaderlessIntervals.filter { $0.hadLeader && !isPlanned($0.start) && wasIsolated(during: $0) }
        let reconnectSigns = (evidence[.voteIgnored] + leaderDisruptions).sortedByTime.filter { !isPlanned($0.time) }

        // A returning member can depose the leader, whose log then looks as if it had been partitioned itself. Checking
        // the members without logs first lets their findings explain that.
        let membersWithoutHistory = evidence.members.filter { leadershipHistory[$0] == nil }
        let membersWithHistory = evidence.members.filter { leadershipHistory[$0] != nil }
        for member in membersWithoutHistory + membersWithHistory where !isBlamed(member) {
            let loggedEpisodes = intervals.filter { $0.member == member && !isExplained($0.events[0]) }.map(\.events)
            var logStart = Double.infinity
            if leadershipHistory[member] != nil {
                if loggedEpisodes.isEmpty { continue }
                logStart = evidence.processes.first { $0.member == member }?.start ?? .infinity
            }

            // For the time that its own log doesn't cover, we rely on its peers. They receive a burst of vote requests
            // from it each time the link comes back.
            let signs = unexplained(reconnectSigns).filter { peer(of: $0) == member && $0.time < logStart }
            let episodes = signs.bursts(gap: Timing.reconnectGap) + loggedEpisodes
            if !episodes.isEmpty { reportIsolation(of: member, episodes: episodes) }
        }
    }

    /// Tells a partition from an ordinary election, which is brief and leaves every member without a leader.
    private func wasIsolated(during interval: LeaderlessInterval) -> Bool {
        let history = leadershipHistory[interval.member] ?? []
        let lineBefore = history.last(before: interval.start - Timing.epsilon)
        let lineAfter = history.first(after: interval.end - Timing.epsilon)

        // If we only have this member's log and it won the election, the others can't have had a leader either.
        if leadershipHistory.count == 1, let lineAfter, peer(of: lineAfter) == interval.member { return false }

        // If it came back in the same term, nobody was elected in the meantime, so even a short gap counts.
        let isSameTerm = lineBefore?["term"] == lineAfter?["term"]
        let minSeconds = isSameTerm ? Timing.minIsolation : Timing.normalElection
        guard interval.seconds >= minSeconds, interval.events.contains(where: { $0.kind == .campaign }) else {
            return false
        }

        // The others would have replaced a partitioned leader. If their logs show that they didn't, the problem may be
        // on their side.
        let wasLeader = elections.last { $0.time < interval.start }?.newLeader == interval.member
        let wasReplaced = elections.contains {
            interval.start <= $0.time && $0.time < interval.end - Timing.announcement
        }
        if wasLeader, !wasReplaced, clusterOverview.membersWithoutLogs.isEmpty { return false }

        // Finally, everyone else must have had a leader, either early in the interval or halfway through.
        let sampleTimes = [interval.start + Self.electionTimeout, interval.start + interval.seconds / 2]
        return sampleTimes.contains { everyoneHadLeader(at: $0, except: interval.member) }
    }

    /// Members that hadn't logged anything by `time` are assumed to have had a leader.
    private func everyoneHadLeader(at time: Double, except excludedMember: String) -> Bool {
        for (member, history) in leadershipHistory where member != excludedMember {
            if let latest = history.last(before: time), latest.kind != .leaderSeen { return false }
        }
        return true
    }

    /// The lines in which a leader was deposed by a higher term, even though no other leader had been elected.
    private var leaderDisruptions: [LoggedEvent] {
        let electionResults = elections.map(\.event)
        return evidence[.higherTerm].filter { event in
            let lastResult = electionResults.last { $0.time < event.time && $0.cluster == event.cluster }
            guard let lastResult, peer(of: lastResult) == event.member else { return false }

            // If the leader had already stepped down, it was the partitioned one.
            return evidence[.steppedDown].between(lastResult.time, event.time).of(event.member).isEmpty
        }
    }

    /// Reports a partition. `episodes` has one group of log lines for each time that the member lost contact.
    private func reportIsolation(of member: String, episodes: [[LoggedEvent]]) {
        let signs = Array(episodes.joined())
        let start = signs[0].time
        let end = signs[signs.count - 1].time + Timing.recoveryWindow
        let isolation = Isolation(
            member: member,
            count: episodes.count,
            signs: signs,
            stepDowns: evidence[.steppedDown].of(member).between(start - Self.electionTimeout, end),
            elections: elections.filter { $0.time > start - Timing.electionWindow && $0.time < end },
            disruptions: leaderDisruptions.between(start, end).filter { peer(of: $0) == member })
        let failuresInBothDirections = connectionFailures(toReach: member) + evidence[.peerFailed].of(member)
        let failures = failuresInBothDirections.sortedByTime.between(start, end)

        var steps = networkAdvice(for: member)
        if isolation.forcedElection {
            steps.append(.text("Start all members with --pre-vote=true, which is the default since 3.5."))
        }
        report(
            Finding(
                isolation.title,
                about: [member],
                explanation: isolation.explanation,
                notAtFault: "The other members, the disks, and the requests that failed meanwhile.",
                citations: [
                    isolation.stepDowns, signs, failures, isolation.disruptions, isolation.elections.map(\.event),
                ],
                basis: .inferred("It kept running, and was the only member without a leader."),
                missingEvidence: clusterOverview.missingEvidence,
                steps: steps,
                fault: isolation.fault))
    }

    func networkAdvice(for member: String) -> [Advice] {
        [
            .text("Check the link, switch, firewall and routes for \(member). Give clients every endpoint."),
            .command("ip -s link; mtr HOST"),
        ]
    }

    // MARK: - Other leader changes

    /// Explains the remaining unplanned elections by what the old leader logged around that time.
    func findLeaderChanges() {
        var unclearElections: [Election] = []
        for election in elections where needsExplanation(election) {
            let time = election.time
            guard let oldLeader = election.oldLeader else { continue }

            let stepDowns = evidence[.steppedDown].between(time - Timing.electionWindow, time + Timing.electionWindow)
            let wasReplaced = oldLeader != election.newLeader
            if wasReplaced, let wakeUp = firstLineAfterPause(of: oldLeader, around: time) {
                // The pause must have begun at least an election timeout before the election.
                reportPause(of: oldLeader, seconds: wakeUp.time - time + Self.electionTimeout, until: wakeUp)
            } else if wasReplaced, let stepDown = stepDowns.of(oldLeader).first {
                reportIsolation(of: oldLeader, episodes: [[stepDown]])
            } else {
                unclearElections.append(election)
            }
        }
        reportMissedHeartbeats(before: unclearElections)
    }

    /// Whether this is a change of leader that no trace, finding or planned operation accounts for.
    private func needsExplanation(_ election: Election) -> Bool {
        guard !hasCompleteTraces, let oldLeader = election.oldLeader else { return false }
        return !isBlamed(oldLeader) && !isExplained(election.event) && !isPlanned(election.time)
    }

    /// If the leader was silent for an election timeout on both sides of `time`, returns the next line it logged.
    private func firstLineAfterPause(of leader: String, around time: Double) -> LoggedEvent? {
        let process = evidence.processes.last { $0.member == leader && $0.start < time }
        guard let nextLine = process?.events.first(after: time - Self.electionTimeout) else { return nil }

        // Stepping down for lack of a quorum points to a partition instead.
        guard nextLine.time > time + Self.electionTimeout, nextLine.kind != .steppedDown else { return nil }
        return nextLine
    }

    /// Reports the elections that have no clear cause as one finding, with our best guess about the first.
    private func reportMissedHeartbeats(before elections: [Election]) {
        guard let first = elections.first(where: { !isExplained($0.event) }), let oldLeader = first.oldLeader else {
            return
        }
        let time = first.time
        let lateHeartbeats = evidence[.lateHeartbeat]
            .between(time - Timing.heartbeatWindow, time + Timing.heartbeatWindow).of(oldLeader)
        let failures = connectionFailures(toReach: oldLeader)
            .between(time - Timing.electionWindow, time + Timing.connectionWindow)

        // Only the old and the new leader log a transfer. To the others, it looks like any other election.
        let hasLogs = [oldLeader, first.newLeader].contains { leadershipHistory[$0] != nil }
        let hasCampaign = !evidence[.campaign].between(time - Timing.electionWindow, time).isEmpty
        let lostLeaderFirst = failures.contains { $0.time < time }
        guard hasLogs || hasCampaign || lostLeaderFirst else { return }

        let likelyReason =
            if !lateHeartbeats.isEmpty {
                "Its heartbeats went out late, so its CPU or disk was busy."
            } else if let lastProcess = evidence.lastProcessByMember[oldLeader], lastProcess.end < time {
                "Its own logs end before that, so it crashed or its machine went down."
            } else if !failures.isEmpty {
                "They could not reach it either, so its machine or its network failed."
            } else {
                "Either it was paused or the network dropped its heartbeats."
            }
        report(
            Finding(
                "The leader changed because heartbeats from \(oldLeader) were missed",
                about: [oldLeader],
                explanation: "At \(first.event.timeOfDay), the followers had not heard from \(oldLeader) for an "
                    + "election timeout, and elected \(first.newLeader). \(likelyReason)",
                notAtFault: "The member that started the election.",
                citations: [elections.map(\.event), lateHeartbeats, failures],
                basis: .inferred("Apart from a transfer, only missed heartbeats trigger an election."),
                missingEvidence: ["what \(oldLeader) was doing"],
                steps: [
                    .text("Add \(oldLeader)'s logs and metrics to the sources, and check its machine:"),
                    .command("journalctl -k; cat /proc/pressure/*"),
                ]))
    }

    /// Reports a change of leader that may have been a transfer. That says so little that any hint comes first.
    func findUnclearLeaderChange() {
        guard let election = elections.first(where: needsExplanation), let oldLeader = election.oldLeader else {
            return
        }
        report(
            Finding(
                "The leader changed from \(oldLeader) to \(election.newLeader)",
                explanation: "At \(election.event.timeOfDay), \(election.newLeader) was elected. Either \(oldLeader) "
                    + "transferred its leadership, or it failed.",
                citations: [[election.event]],
                basis: .symptom("Only the old and the new leader log a transfer."),
                steps: [.text("Add the logs from one of those two to the sources.")]))
    }
}
