// LeaderChangeChecks.swift: why the leader changed, and who was cut off.
//
// A follower campaigns when it has missed heartbeats for an election timeout. Who else had no leader at that time, and
// what the old leader did meanwhile, tell why they were missed:
//
//     only this member had no leader                       its own network
//     the leader stepped down for lack of a quorum         the leader's network
//     the leader wrote nothing, and noticed seconds later  the leader was paused
//     a member returned with a higher term                 it was cut off, and pre-vote is off
//
// Slow disks, busy processors and killed processes were ruled out before. With complete traces there's no need to
// guess, and TraceChecks.swift takes over.
//
// READ NEXT  KeyReports.swift

import Evidence

/// A time in which one member had no leader and campaigned.
struct LeaderlessInterval {
    let member: String
    let facts: [Fact]
    let end: Double
    /// Whether the member's log ends before it finds a leader.
    let isOngoing: Bool
    /// False while a member waits for its first leader.
    let hadLeader: Bool

    var start: Double { facts[0].time }
    var seconds: Double { end - start }

    /// How often it has campaigned. A pre-vote and the vote after it count once.
    var rounds: Int {
        let campaigns = facts.filter { $0.kind == .campaign }
        let preVotes = campaigns.count(where: \.isPreVote)
        return max(preVotes, campaigns.count - preVotes)
    }

    /// Whether at least two elections have failed, which takes at most five seconds.
    var isProlonged: Bool { rounds >= 3 || seconds >= 5 }

    static func all(in evidence: Evidence) -> [LeaderlessInterval] {
        var leaderlessIntervals = [LeaderlessInterval]()
        var led = Set<String>()
        let lastRuns = Dictionary(evidence.runs.map { ($0.member, $0) }) { $1 }
        for run in evidence.runs {
            var facts: [Fact] = []
            func close(at end: Double, isOpen: Bool) {
                let hadLeader = led.contains(run.member) || run[.launched].isEmpty
                if !facts.isEmpty {
                    leaderlessIntervals.append(
                        LeaderlessInterval(
                            member: run.member, facts: facts, end: end, isOngoing: isOpen, hadLeader: hadLeader))
                }
                facts = []
            }
            for fact in run.facts(of: [.leaderLost, .campaign, .leaderSeen]) {
                guard fact.kind == .leaderSeen else {
                    facts.append(fact)
                    continue
                }
                if !facts.isEmpty { close(at: fact.time, isOpen: false) }
                led.insert(run.member)
            }
            close(at: run.end, isOpen: lastRuns[run.member] === run)
        }
        return leaderlessIntervals
    }
}

/// The first report of a new leader.
struct Election {
    let fact: Fact
    let oldLeader: String?
    let newLeader: String

    static func all(in evidence: Evidence) -> [Election] {
        var elections = [Election]()
        var seen = Set<String>()
        for fact in evidence[.leaderSeen] where seen.insert("\(fact.peer) \(fact["term"] ?? "")").inserted {
            elections.append(
                Election(fact: fact, oldLeader: elections.last?.newLeader, newLeader: evidence.name(of: fact.peer)))
        }
        return elections
    }
}

extension Diagnosis {
    func findIsolatedMembers() {
        if areTracesComplete { return }

        // Without any sign of a leader, the others may as well be down.
        guard !elections.isEmpty else { return }
        let alone = leaderlessIntervals.filter { $0.hadLeader && !isPlanned($0.start) && isAlone($0) }
        let requests = (evidence[.voteIgnored] + disruptions).sortedByTime.filter { !isPlanned($0.time) }
        // A member that returns can depose the leader, whose own log then looks as if it had been cut off.
        let members =
            evidence.members.filter { leadership[$0] == nil } + evidence.members.filter { leadership[$0] != nil }
        for member in members where !isBlamed(member) {
            let own = alone.filter { $0.member == member && !isExplained($0.facts[0]) }.map(\.facts)
            guard !own.isEmpty || leadership[member] == nil else { continue }
            // Where its log is missing, its requests for votes show each return: they arrive together when the link is back.
            let logged = evidence.runs.first { $0.member == member && leadership[member] != nil }?.start ?? .infinity
            let asked = unexplained(requests).filter { peer(of: $0) == member && $0.time < logged }
            let times = asked.bursts(gap: 4) + own
            if !times.isEmpty { reportIsolation(of: member, times) }
        }
    }

    /// An ordinary election leaves all members without a leader, and is over within two seconds. A shorter gap counts
    /// if the member returned to the leader that it had, in the same term.
    private func isAlone(_ interval: LeaderlessInterval) -> Bool {
        let own = leadership[interval.member] ?? []
        // A member that wins shows that the others had no leader either.
        if own.first(after: interval.end - 0.001).map(peer(of:)) == interval.member, leadership.count == 1 {
            return false
        }
        let isSameTerm =
            own.last(before: interval.start - 0.001)?["term"] == own.first(after: interval.end - 0.001)?["term"]
        guard interval.seconds >= (isSameTerm ? 0.5 : 2), interval.facts.contains(where: { $0.kind == .campaign })
        else {
            return false
        }
        // If a leader is cut off for this long, the others replace it. If they didn't, the trouble may be theirs.
        let wasLeader = elections.last { $0.fact.time < interval.start }?.newLeader == interval.member
        let isReplaced = elections.contains { interval.start <= $0.fact.time && $0.fact.time < interval.end - 0.5 }
        if wasLeader, !isReplaced, clusterOverview.membersWithoutLogs.isEmpty { return false }
        return [interval.start + 1, interval.start + interval.seconds / 2].contains { time in
            leadership.allSatisfy {
                $0.key == interval.member || [.leaderSeen, nil].contains($0.value.last(before: time)?.kind)
            }
        }
    }

    /// The times that a higher term deposed a leader, although no other leader had been elected.
    private var disruptions: [Fact] {
        let elected = elections.map(\.fact)
        return evidence[.higherTerm].filter { fact in
            // A leader that had given up was cut off itself.
            guard let last = elected.last(before: fact.time), peer(of: last) == fact.member else { return false }
            return evidence[.steppedDown].between(last.time, fact.time).of(fact.member).isEmpty
        }
    }

    private func reportIsolation(of member: String, _ times: [[Fact]]) {
        let facts = Array(times.joined())
        let start = facts[0].time
        let end = facts[facts.count - 1].time + 5
        let resigned = evidence[.steppedDown].of(member).between(start - 1, end)
        let changes = elections.filter { $0.fact.time > start - 3 && $0.fact.time < end }
        let forced = disruptions.between(start, end).filter { peer(of: $0) == member }
        let raisesTerm =
            !facts.contains(where: \.isPreVote) && (!forced.isEmpty || changes.contains { $0.oldLeader != member })
        let title =
            times.count > 1
            ? "The network link to \(member) is flapping"
            : "\(resigned.isEmpty ? "" : "The leader ")\(member) was partitioned from the other members"
        var story =
            "\(member) lost contact with the others \(times.count > 1 ? "\(times.count) times, first " : "")at "
            + "\(facts[0].timeOfDay), while they could reach each other."
        if !resigned.isEmpty {
            story +=
                " It stepped down"
                + (changes.first.map { ", and the others missed its heartbeats and elected \($0.newLeader)." } ?? ".")
        }
        if raisesTerm {
            story +=
                " Because pre-vote is off, it raised its term with every election while it was isolated. When it "
                + "reconnected, that term forced the healthy leader to step down."
        } else if changes.isEmpty {
            story += " The leader did not change, and the other members' clients were unaffected."
        }
        let lost = (connectionFailures(toReach: member) + evidence[.peerFailed].of(member)).sortedByTime.between(
            start, end)
        report(
            Finding(
                title + (raisesTerm ? ", forcing an election on reconnect" : ""), about: [member], story: story,
                innocent: "The other members, the disks, and the requests that failed meanwhile.",
                clues: [resigned, facts, lost, forced, changes.map(\.fact)],
                .inferred("It kept running, and was the only member without a leader."),
                missing: clusterOverview.missingEvidence,
                steps: networkAdvice(for: member)
                    + (raisesTerm
                        ? [.text("Start all members with --pre-vote=true, which is the default since 3.5.")] : [])))
    }

    func networkAdvice(for member: String) -> [Advice] {
        [
            .text("Check the link, switch, firewall and routes for \(member). Give clients every endpoint."),
            .command("ip -s link; mtr HOST"),
        ]
    }

    func findLeaderChanges() {
        if areTracesComplete { return }
        var unclear: [Election] = []
        for election in elections {
            let time = election.fact.time
            guard let old = election.oldLeader, !isBlamed(old), !isExplained(election.fact), !isPlanned(time) else {
                continue
            }
            let next = evidence.runs.last { $0.member == old && $0.start < time }?.facts.first(after: time - 1)
            if let next, next.time > time + 1, next.kind != .steppedDown, old != election.newLeader {
                // Its last heartbeat was sent at least one election timeout before.
                reportPause(of: old, seconds: next.time - time + 1, until: next)
            } else if let resigned = evidence[.steppedDown].between(time - 3, time + 3).of(old).first,
                old != election.newLeader
            {
                reportIsolation(of: old, [[resigned]])
            } else {
                unclear.append(election)
            }
        }
        guard let first = unclear.first(where: { !isExplained($0.fact) }), let old = first.oldLeader else { return }
        let time = first.fact.time
        let late = evidence[.lateHeartbeat].between(time - 5, time + 5).of(old)
        let lost = connectionFailures(toReach: old).between(time - 3, time + 15)
        let reasons = [
            (!late.isEmpty, "Its heartbeats went out late, so its CPU or disk was busy."),
            (
                evidence.runs.last { $0.member == old }?.end ?? time < time,
                "Its own logs end before that, so it crashed or its machine went down."
            ),
            (!lost.isEmpty, "They could not reach it either, so its machine or its network failed."),
        ]
        let reason = reasons.first(where: \.0)?.1 ?? "Either it was paused or the network dropped its heartbeats."
        report(
            Finding(
                "The leader changed because heartbeats from \(old) were missed", about: [old],
                story:
                    "At \(first.fact.timeOfDay), the followers had not heard from \(old) for an election timeout, and "
                    + "elected \(first.newLeader). "
                    + reason,
                innocent: "The member that started the election.", clues: [unclear.map(\.fact), late, lost],
                .inferred("Only missed heartbeats trigger an election."), missing: ["what \(old) was doing"],
                steps: [
                    .text("Add \(old)'s logs and metrics to the sources, and check its machine:"),
                    .command("journalctl -k; cat /proc/pressure/*"),
                ]))
    }
}
