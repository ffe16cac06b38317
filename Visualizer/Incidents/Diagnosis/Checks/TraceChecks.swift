// TraceChecks.swift: findings from the timeline's intervals.
//
// With only server logs, we have to guess from indirect signs whether a member was paused, partitioned or waiting for
// its disk. Traces record the difference (Impairments.swift), so these checks just report what the timeline shows. They
// run before the guesses, which then have nothing left to explain.
//
// READ NEXT  CertificateAndClockChecks.swift

import Diagrams
import Evidence

extension Diagnosis {
    func findTracedFaults() {
        let kinds: [Fact.Kind] = [.crashed, .vanished, .stalled, .diskWait, .silent]
        let groups = kinds.flatMap { evidence[$0].grouped { $0.member } }

        // A busy machine stalls briefly now and then, so the longest fault goes first.
        for (member, facts) in groups.sorted(by: { $0.facts.totalSeconds > $1.facts.totalSeconds }) {
            let start = facts[0].start
            let clue = replacementElection(of: member, during: [facts[0]], since: start).clue
            let election = clue.map { " The members elected \(peer(of: $0)) at \($0.timeOfDay)." }.joined()
            switch facts[0].kind {
            case .crashed where evidence[.injected].of(member).isEmpty && fatalErrors.of(member).isEmpty:
                reportKill(of: member, clues: [facts, clue], reads: [], isProven: false, then: election)
            case .vanished where facts[facts.count - 1]["is-open"] != nil:
                reportUnreachable(of: member, facts.suffix(1))
            case .stalled: reportStall(of: member, facts, then: election)
            case .diskWait: reportDiskWait(of: member, facts)
            case .silent: reportSilence(of: member, facts, then: election)
            default: break
            }
        }
    }

    private func reportStall(of member: String, _ facts: [Fact], then election: String) {
        report(
            Finding(
                "The process on \(member) was paused or stalled", about: [member],
                story:
                    "\(member) didn't run \(facts.extent). A signal, a paused VM or container, swapping and a lack of "
                    + "CPU all look like this." + election,
                clues: [facts], .stated("The member measured the gap itself."), steps: pauseAdvice(at: facts[0].start)))
    }

    private func reportDiskWait(of member: String, _ facts: [Fact]) {
        report(
            Finding(
                "The disk on \(member) is slow", about: [member],
                story: "\(member) kept running, but waited for write-ahead log (WAL) fsyncs \(facts.extent).",
                clues: [facts], .stated("The member times every fsync."), steps: Self.diskAdvice))
    }

    private func reportSilence(of member: String, _ facts: [Fact], then election: String) {
        report(
            Finding(
                "\(member) was partitioned from other members", about: [member],
                story: "\(member) kept running, but messages to or from it didn't arrive \(facts.extent)." + election,
                clues: [facts], .inferred("The traces show the silence, but not which end or device caused it."),
                steps: networkAdvice(for: member)))
    }

    /// A cluster that had an outage isn't healthy, even if we can't say why. Call it last.
    func findUnexplainedOutages() {
        // A planned restart or leadership transfer interrupts writes too, but not for long.
        let outages = evidence[.outage].filter { !isPlanned($0.start) || $0.seconds >= Self.electionTimeout }
        guard findings.isEmpty, !outages.isEmpty else { return }
        let stops = outages.flatMap { evidence[.stopping].between($0.start - Self.electionTimeout, $0.time) }
        let context =
            stops.isEmpty ? "but no fault that explains it" : "around the time \(stops.members.asEnglishList) shut down"
        report(
            Finding(
                "Writes were unavailable", story: "The traces show an outage, \(context).",
                clues: [outages, stops, evidence[.applyWait]], .symptom("An outage is a symptom."),
                steps: [.text("See what the members were doing:"), .command("visualizer timeline --from TRACES")]))
    }

    /// What the timeline's headline says about outages, or nil if there were none.
    var outageSummary: String? {
        let outages = evidence[.outage]
        guard let last = outages.last else { return nil }
        var summary = "Writes were unavailable \(outages.extent)\(findings.count > 1 ? ", from all causes" : "")."
        if last["is-open"] != nil {
            summary += " They still are when the traces end."
        } else if areTracesComplete {
            summary += " They were available again at \(last.timeOfDay)."
        }
        return summary
            + (areTracesComplete ? "" : " That's a lower bound, because traces are missing or lack symptoms.")
    }

    var areTracesComplete: Bool { evidence.areTracesComplete == true }
}

extension [Fact] {
    /// Such as `for 2.8 s, starting at 07:51:45`.
    fileprivate var extent: String {
        let total = Timeline.duration(Int64(Swift.min(totalSeconds, 1e9) * 1e9))
        let start = Timestamp(seconds: self[0].start).timeOfDay
        return count == 1
            ? "for \(total), starting at \(start)" : "for \(total) in total, \(count) times since \(start)"
    }
}
