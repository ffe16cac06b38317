// RestoreCheck.swift: detecting that a snapshot restore rolled back the revision.
//
// etcd numbers its writes with a revision, and clients that cache or watch keys rely on it never going down. Restoring
// a snapshot resets it to the snapshot's revision, unless the operator passes --bump-revision. The cluster looks
// healthy afterward, but those clients are left with stale data.
//
// We look for a process that started from restored data, and for evidence that the cluster was further ahead before.
//
// READ NEXT  QuorumLossChecks.swift

import Evidence

/// A revision that the cluster is known to have reached, and the line that shows it.
private struct ObservedRevision {
    let revision: Int
    let fact: Fact
}

extension Diagnosis {
    /// We assume that a process uses restored data if it starts within this many seconds of a restore command.
    private static let maxSecondsAfterRestore = 60.0

    func findRestore() {
        let restoredRuns = runsStartedFromSnapshot
        guard let run = restoredRuns.last, !isBlamed(run.member) else { return }

        // If the operator bumped the revision and the log doesn't show the result, assume that the bump was big enough.
        if !evidence[.command].mentioning("--bump-revision").isEmpty, run[.storeOpened].isEmpty { return }

        let restoredRevision = initialRevision(of: run)
        let baseline = restoredRevision ?? 0
        let observed = highestRevision(before: run.start)
        guard let peak = peakProgress(before: run.start, observed: observed, above: baseline) else { return }

        let isExact = observed?.revision == peak
        let snapshot = restoredRevision.map { "a snapshot taken at revision \($0)" } ?? "a snapshot"
        let progress = isExact ? "revision \(peak)" : "log index \(peak)"
        let bump = isExact ? "at least \(peak - baseline)" : "about \(peak - baseline)"
        report(
            Finding(
                "Restoring a snapshot rolled back the revision",
                about: restoredRuns.map(\.member),
                explanation: "At \(run.facts[0].timeOfDay), the cluster restarted from \(snapshot). It had previously "
                    + "reached \(progress). The later writes are lost and their revision numbers are being reused, so "
                    + "clients that cache or watch are left with stale data.",
                notAtFault: "The snapshot and the members, which are healthy.",
                citations: [citation(observed?.fact), run[.raftStarted], run[.storeOpened]],
                basis: .stated("The cluster was further ahead before the restore."),
                missingEvidence: isExact ? [] : ["the last revision before the restore"],
                steps: [
                    .text(
                        "Restart all clients that cache or watch, such as API servers and controllers. Don't repeat "
                            + "the restore, or you'll lose everything written since. It should have been run with "
                            + "--mark-compacted and a --bump-revision of \(bump).")
                ]))
    }

    private var runsStartedFromSnapshot: [ProcessRun] {
        let restoreOutput = evidence[.output].mentioning("restored snapshot")
        return evidence.runs.filter { run in
            // A restore writes a new Raft log with one entry per member, all in term 1 and already applied.
            let hasRestoredLog = run[.raftStarted].contains { startup in
                startup["term"] == "1" && startup["applied"] != "0" && startup["applied"] == startup["index"]
            }
            return hasRestoredLog || !restoreOutput.between(run.start - Self.maxSecondsAfterRestore, run.start).isEmpty
        }
    }

    /// The revision that a restored process started at, according to its log, the snapshot or the snapshot's status.
    private func initialRevision(of run: ProcessRun) -> Int? {
        if let logged = run[.storeOpened].first?.number("current-rev") { return logged }
        if let snapshot = evidence.stores.last(where: { $0.isSnapshot && $0.databaseCorruption == nil }) {
            return snapshot.revision
        }
        let snapshotStatus = evidence[.output].mentioning("\"totalKey\"").last(before: run.start)
        return snapshotStatus?.message.number(after: "\"revision\":")
    }

    /// How far the cluster had gotten before `time`. Nil if nothing shows that it was past the revision `baseline`.
    private func peakProgress(before time: Double, observed: ObservedRevision?, above baseline: Int) -> Int? {
        if let observed, observed.revision > baseline { return observed.revision }

        // Failing that, the Raft log index in a vote request gives a rough estimate of the revision.
        let indexes = evidence[.voteRequested].between(0, time).compactMap { $0.number("index") }
        guard let highestIndex = indexes.max(), highestIndex > baseline else { return nil }
        return highestIndex
    }

    /// The highest revision in any log line, client output or metrics scrape from before `time`.
    private func highestRevision(before time: Double) -> ObservedRevision? {
        var observations: [ObservedRevision] = []
        let facts = evidence[.revisionSeen] + evidence[.storeOpened] + evidence[.compacted] + evidence[.output]
        for fact in facts where fact.time < time {
            if let revision = revision(in: fact) {
                observations.append(ObservedRevision(revision: revision, fact: fact))
            }
        }

        // Scrapes have no timestamp, so we use those from processes that started over a second earlier.
        let metric = "etcd_debugging_mvcc_current_revision"
        for scrape in evidence.metrics where scrape["process_start_time_seconds"] < time - 1 {
            for fact in scrape.cite(metric).joined() {
                observations.append(ObservedRevision(revision: Int(scrape[metric]), fact: fact))
            }
        }
        return observations.max { $0.revision < $1.revision }
    }

    private func revision(in fact: Fact) -> Int? {
        if fact.kind == .output, let revision = fact.message.number(after: "\"revision\":") { return revision }
        if let revision = fact["detail"]?.number(after: "response_revision:") { return revision }
        return fact.number("current-rev") ?? fact.number("compact-revision")
    }
}
