// AvailabilityChecks.swift: members that became unavailable without logging why.
//
// Their own logs just end, so the evidence is what the others and the kernel have seen. A member that still answers, but has
// no leader or applies nothing, shows it in its status.
//
// READ NEXT  TraceChecks.swift

import Catalogue
import Evidence

extension Diagnosis {
    /// A process that is killed writes nothing. Its log just ends, and its connections break in the middle of a reply.
    func findKilledProcesses() {
        let kernel = evidence[.output].mentioning("(etcd)", "task=etcd", "oom-kill'", "OOMKilled")
            .mentioning("ut of memory", "oom-kill", "OOMKilled").filter { $0.context != .otherProgram }
        for member in evidence.members where !isBlamed(member) {
            let runs = evidence.runs.filter { $0.member == member }
            let restarts = zip(runs, runs.dropFirst()).filter { old, new in
                old[.stopping].isEmpty && old[.wasRemoved].isEmpty && old.exitError == nil && !old[.ready].isEmpty
                    && !new[.launched].isEmpty
                    && new.start >= old.end
            }
            let broken = connectionFailures(toReach: member).mentioning("unexpected EOF").filter {
                !isPlanned($0.time - 1)
            }
            let restart = restarts.first.map { $0.1[.launched] } ?? []
            guard runs.last?.exitError == nil, let sign = broken.first ?? restart.first,
                !isExplained(sign) || !kernel.isEmpty
            else { continue }
            let end = broken.first?.time ?? restarts[0].0.end
            let reads = largeReads(in: evidence[.slowRequest].between(end - 10, end + 1).of(member))
            let (election, clue) = replacementElection(of: member, during: [sign], since: end - 1)
            reportKill(
                of: member, clues: [kernel, reads, broken, clue, restart], reads: reads, isProven: !kernel.isEmpty,
                then: election)
        }
    }

    func reportKill(
        of member: String, clues: [[Fact]], reads: [Fact], isProven: Bool, then election: String
    ) {
        let isMemory = isProven || !reads.isEmpty
        let load = reads.first.map { " Just before that, it was serving large reads: \(describe(read: $0))." } ?? ""
        let advice = "Give etcd more memory, and have clients paginate large reads (--limit)."
        report(
            Finding(
                isMemory ? "\(member) ran out of memory and was killed" : "\(member) was killed or crashed",
                // A member that came back can have other faults later.
                about: evidence[.ready].of(member).count > 1 ? [] : [member],
                story: "The etcd process on \(member) died without logging an error or shutting down." + load
                    + (isMemory
                        ? " This is what happens when the kernel kills a process for exceeding its memory limit." : "")
                    + election,
                innocent: "The other members. Lost connections and elections are only symptoms.", clues: clues,
                isProven
                    ? .stated("The kernel recorded it.")
                    : .inferred("Its connections broke or it restarted. Only the kernel log can say why."),
                steps: [
                    .text("On the machine running \(member):"), .command("journalctl -k | grep -i 'out of memory'"),
                ]
                    + [
                        isMemory
                            ? .text(advice) : .text("If it isn't running, restart it. It will recover from its WAL.")
                    ]))
    }

    /// A member that the others still cannot reach when their logs end.
    func findUnreachableMembers() {
        for member in evidence.members where !isBlamed(member) {
            let back = evidence[.peerActive].last { peer(of: $0) == member }?.time ?? 0
            let facts = connectionFailures(toReach: member).between(back, .infinity)
            // A restart takes less than half a minute.
            // Its own last words, or the error of the others, say more.
            guard facts.timeSpan >= 30, !isExplained(facts[0]), fatalErrors.of(member).isEmpty,
                clusterOverview.hasMemberList
            else {
                continue
            }
            reportUnreachable(of: member, facts)
        }
        for fact in evidence[.status] where fact["error"] != nil && fact.entry?.rank != .cause {
            if fact.entry?.name == "wrong-protocol" { continue }
            reportUnreachable(of: fact.member, [fact])
        }
    }

    func reportUnreachable(of member: String, _ facts: [Fact]) {
        let since = facts[0].seconds > 0 ? Timestamp(seconds: facts[0].start).timeOfDay : facts[0].timeOfDay
        report(
            Finding(
                "\(member) is not responding", about: [member],
                story: "\(member) has been unreachable since \(since) or earlier. Either it isn't running or "
                    + "its network is down. Until it's back, the cluster can tolerate one fewer failure.",
                clues: [facts], .inferred("Nothing from \(member) itself says why."),
                steps: [.text("On its machine:"), .command("systemctl status etcd; journalctl -u etcd -n 50")]))
    }

    /// Members that answer, but do not take part. One status cannot show whether that lasts.
    func findStuckMembers() {
        guard outcome != .cause else { return }
        let missing = ["a later status to show whether this persists"]
        let leaderless = evidence.statuses.filter(\.lacksLeader)
        if !leaderless.isEmpty {
            report(
                Finding(
                    "No leader is reported by \(leaderless.map(\.member).asEnglishList)",
                    story: "A member can't accept writes without a leader. A brief gap is normal during an election.",
                    clues: leaderless.map { [$0.fact] }, .inferred("The status shows no leader."), missing: missing,
                    steps: steps(of: Catalogue["no-majority"])))
        }
        for status in evidence.statuses {
            // At this distance, etcd refuses new writes.
            guard let index = status.index, let applied = status.applied, applied > 0, index > applied,
                index - applied > 5000
            else { continue }
            report(
                Finding(
                    "\(status.member) is far behind in applying its log", about: [status.member],
                    story: "It has applied \(applied) of \(index) committed entries. It's either catching up or "
                        + "blocked by a request or its disk.",
                    clues: [[status.fact]], .inferred("The two indexes are normally close."), missing: missing,
                    steps: [
                        .text("Check whether its applied index is rising:"),
                        .command("etcdctl endpoint status --cluster -w table"),
                    ]))
        }
    }

    func findInjectedFaults() {
        let facts = evidence[.injected]
        guard !facts.isEmpty else { return }
        report(
            Finding(
                "Faults were injected into \(facts.members.asEnglishList)", about: facts.members,
                story: "A test, the playground or the simulator disturbed the cluster on purpose.",
                clues: facts.grouped { $0.member + $0.message }.map(\.facts), .stated("The faults were recorded."),
                steps: [
                    .text("If you have traces, the timeline shows all the effects:"),
                    .command("visualizer timeline --from TRACES"),
                ]))
    }
}
