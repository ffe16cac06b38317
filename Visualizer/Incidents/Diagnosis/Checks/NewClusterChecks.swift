// NewClusterChecks.swift: reporting that a cluster was restored, forced, started over or given older data.
//
// Each of these ends one history and begins another (ClusterAssignment.swift). The new cluster looks healthy, but it
// may lack writes that the old one acknowledged, so we always report it. It's worse if the old cluster keeps running,
// since both then accept writes that the other never sees.
//
// Traces can count the missing writes, so for them we print the timeline's own sentences (ClusterFormatter.swift).
// From logs, we can at best say which revision the old cluster had reached.
//
// A restore has one more catch. etcd numbers its writes with a revision, and clients that cache or watch keys rely on
// it never going down. A restore resets it to the snapshot's revision, unless the operator passes --bump-revision, and
// those clients are left with stale data. We only say so if the sources show that the old cluster was further ahead.
//
// READ NEXT  QuorumLossChecks.swift

import Drawing
import Evidence
import History
import Identifiers
import KnownMessages

/// A revision that the cluster is known to have reached, and the line that shows it.
private struct ObservedRevision {
    let revision: Int
    let event: LoggedEvent
}

/// How far the old cluster had gotten beyond the data that a new one began with.
private struct OldProgress {
    let revision: Int
    /// Whether `revision` is really a Raft log index, which is only a rough estimate.
    var isEstimate = false
    var citation: [LoggedEvent] = []
}

/// What a finding says about one way of starting a cluster.
private struct StartDescription {
    var title: String
    var explanation: String
    var reason: String
    var advice: String
    var citations: [[LoggedEvent]] = []
    var missingEvidence: [String] = []
}

extension Diagnosis {
    /// For this many seconds, a new cluster stays the latest incident, whatever goes wrong in it. It takes a while to
    /// add members back and restart clients, and any trouble until then is probably part of the recovery.
    private static let recoverySeconds = 600.0

    /// Reports the latest cluster of each kind, newest first.
    func findNewClusters() {
        let starts = evidence.clusters.indices.compactMap { ClusterStart(ofCluster: $0, in: evidence) }
        var reported: [ClusterStart] = []
        for start in starts.reversed() where !reported.contains(where: start.isSameKind) {
            reported.append(start)
            if isStrayOrWipedMajority(start) { continue }

            if start.isAbandoned, !start.isBesideOldCluster {
                reportAbandoned(start)
                markEnded(clusters: [start.number])
            } else {
                report(start, as: describe(start))
                if !start.isBesideOldCluster { markEnded(clusters: 0..<start.number) }
            }
        }
    }

    /// Whether an earlier check has reported this cluster as one stray member, or as a majority that lost its data.
    private func isStrayOrWipedMajority(_ start: ClusterStart) -> Bool {
        if start.origin == .empty, isReported(KnownMessages["different-data"]) { return true }
        return findings.contains { $0.entry === KnownMessages["other-cluster"] && $0.members == start.founders.members }
    }

    private func describe(_ start: ClusterStart) -> StartDescription {
        switch start.origin {
        case .restored: describeRestore(start)
        case .forced: describeForcedCluster(start)
        case .replaced: describeReplacedData(start)
        case .empty, .kept: describeFreshStart(start)
        }
    }

    private func report(_ start: ClusterStart, as description: StartDescription) {
        var description = description
        var steps = [Advice.text(description.advice)]
        let rivals = start.rivals

        // Naming the members that were left behind keeps Remedy.swift from trusting them as a healthy majority.
        var members = start.leftBehind.members
        if rivals.isEmpty {
            // A running member can go for hours without logging anything, so the end of its log proves nothing.
            let names = start.leftBehind.filter(\.isRunning).members.asEnglishList
            let warning = "No source shows \(names) shutting down. Make sure that the old cluster isn't still running."
            if !names.isEmpty { steps.insert(.text(warning), at: 0) }
        } else {
            let clusterCount = Set(rivals.map(\.cluster)).count + 1
            description.title += ", and \(clusterCount == 2 ? "two" : "\(clusterCount)") clusters ran at once"
            if start.tracedSummary == nil {
                description.explanation +=
                    " Meanwhile, \(rivals.members.asEnglishList) had a leader outside this cluster."
            }
            description.explanation += " A write to one cluster never reaches another."
            description.citations.append(rivals.compactMap(\.events.last).sortedByTime)
            steps = start.isBesideOldCluster ? [Self.adviceForDrill] : [Self.adviceForRivals] + steps
            members = (start.leftBehind + rivals + start.founders).members
        }

        if evidence.clusters[..<start.number].contains(where: { !$0.processes.isEmpty }) {
            steps.append(.text("To diagnose the old cluster, pass only the sources from before \(start.timeOfDay)."))
        }
        report(
            Finding(
                description.title,
                about: start.isBesideOldCluster ? [] : members,
                explanation: description.explanation,
                citations: start.citations + description.citations,
                basis: .stated(description.reason),
                missingEvidence: description.missingEvidence,
                steps: steps + timelineSteps(for: start),
                endTime: rivals.isEmpty || start.isBesideOldCluster ? start.time + Self.recoverySeconds : nil))
    }

    private static let adviceForRivals = Advice.text(
        "If more than one cluster is still running, stop the clients and back up each cluster before you choose one "
            + "to keep. Each may have writes that the others lack.")

    private static let adviceForDrill = Advice.text(
        "If this was a drill, just keep the clients away from the new cluster. If any have used it, back up both "
            + "clusters before you choose one to keep. Each may have writes that the other lacks.")

    private func timelineSteps(for start: ClusterStart) -> [Advice] {
        start.traced == nil ? [] : [.text("See it on the timeline:"), .command(timelineCommand)]
    }

    // MARK: - Clusters that came to nothing

    private func reportAbandoned(_ start: ClusterStart) {
        // A member that the old cluster turned away has already said so itself.
        let turnedAway = start.founders.filter { $0.exitError?.entry === KnownMessages["restored-beside-old"] }
        if !turnedAway.isEmpty, isReported(KnownMessages["restored-beside-old"]) { return }

        let action =
            switch start.origin {
            case .restored: "started from a snapshot"
            case .forced: "was forced to form a new cluster"
            case .replaced: "started with other data"
            case .empty, .kept: "started without data"
            }
        var outcome = "No source shows a leader in that new cluster, so it accepted no writes."
        if start.hadLeader {
            outcome = "That new cluster has ended, and the old one lacks any write that was made in it."
        }
        let advice =
            start.hadLeader
            ? "If clients used the new cluster, restart those that cache or watch. Keep its data directories until you "
                + "know that nobody needs its writes."
            : "A member can't bring other data into a running cluster. To keep the old cluster, start \(start.names) "
                + "with the data from before, if you haven't yet. To roll back instead, stop every member first."
        report(
            Finding(
                "\(start.names) \(action), but the old cluster carried on",
                explanation: "At \(start.timeOfDay), \(start.names) \(action). \(outcome)",
                citations: start.citations,
                basis: .stated("The sources show the old cluster running afterward."),
                steps: [.text(advice)] + timelineSteps(for: start),
                endTime: start.time + Self.recoverySeconds))
    }

    // MARK: - Forced and empty clusters

    private func describeForcedCluster(_ start: ClusterStart) -> StartDescription {
        let logged =
            "At \(start.timeOfDay), \(start.names) restarted with the flag that removes all other members. It kept its "
            + "own data, so the new cluster lacks any write that hadn't reached it."
        var explanation = start.tracedSummary ?? logged
        let removedProcesses = start.leftBehind.filter { process in
            process[.wasRemoved].contains { $0.time > start.time }
        }
        if !removedProcesses.isEmpty {
            explanation += " \(removedProcesses.members.asEnglishList) learned of this and shut down."
        }
        return StartDescription(
            title: "\(start.names) was forced to form a new cluster",
            explanation: explanation,
            reason: "The member recorded that --force-new-cluster took effect.",
            advice: "Take the flag out of its configuration, or it will drop the other members again on every restart. "
                + "Keep their old data directories, which may have newer writes, but don't start a member from them.")
    }

    private func describeFreshStart(_ start: ClusterStart) -> StartDescription {
        let logged =
            "At \(start.timeOfDay), \(start.names) started without data and elected a leader. The new cluster has "
            + "nothing from the old one."
        return StartDescription(
            title: "\(start.names) started over as a new cluster",
            explanation: start.tracedSummary ?? logged,
            reason: "The sources show a leader before the data was gone, and a new one afterward.",
            advice: "If that wasn't intended, stop the clients and look for the old data directories, in case a volume "
                + "isn't mounted. If they're gone, you'll need a backup.")
    }

    // MARK: - Data that was put back

    private func describeReplacedData(_ start: ClusterStart) -> StartDescription {
        let revision = start.founders.compactMap(\.initialRevision).max()
        let position = revision.map { ", at revision \($0)" } ?? ""
        let progress = revision.flatMap { oldProgress(before: start, above: $0) }
        let isProgressKnown = progress?.isEstimate == false

        var sentences = ["At \(start.timeOfDay), \(start.names) started\(position)."]
        if let progress, isProgressKnown { sentences.append(progress.sentence) }
        if let boundary = start.traced?.boundary {
            sentences.append(boundary)
        } else {
            sentences.append("An older copy of the data must have been put back.")
            sentences.append(loggedCost(of: start, isKnown: isProgressKnown))
        }

        // Traces also notice data that's merely different. Logs only notice if it's older.
        let isOlder = start.traced == nil || progress != nil
        return StartDescription(
            title: "The cluster restarted with \(isOlder ? "older" : "different") data",
            explanation: sentences.joined(separator: " "),
            reason: "The members didn't start with the data that they had stopped with.",
            advice: "If that wasn't intended, stop the clients and look for the newer data directories, in case the "
                + "wrong volume is mounted. Otherwise, restart all clients that cache or watch, because revision "
                + "numbers are being reused.",
            citations: [progress?.citation ?? []])
    }

    // MARK: - Restored clusters

    private func describeRestore(_ start: ClusterStart) -> StartDescription {
        // The members may have been restored from different snapshots.
        let revisions = Set(start.founders.compactMap(initialRevision)).sorted()
        let noun = revisions.count == 1 ? "revision" : "revisions"
        let position = revisions.isEmpty ? "" : ", at \(noun) \(revisions.map(String.init).asEnglishList)"
        let logged = "At \(start.timeOfDay), \(start.names) started a new cluster from a snapshot\(position)."
        var summary = start.tracedSummary ?? logged

        let strays = start.leftBehind.filter { $0.origin == .restored && $0.isRunning }
        if !strays.isEmpty { summary += " A separate restore put \(strays.members.asEnglishList) in another cluster." }

        if start.rivals.isEmpty, !start.mayBeDrill,
            let rollback = describeRollback(start, to: revisions.last, summary: summary)
        {
            return rollback
        }
        if start.tracedSummary == nil { summary += " It lacks any write that was made after that snapshot was taken." }

        // Until it has a leader, a lone restored member may just be a stray in a cluster that we can't see.
        var subject = start.isBesideOldCluster ? "A second cluster" : "The cluster"
        if !start.hadLeader, start.founders.members.count == 1 { subject = start.names }
        return StartDescription(
            title: "\(subject) was restored from a snapshot",
            explanation: summary,
            reason: "The sources show a start from restored data.",
            advice: "Unless the restore used --bump-revision and --mark-compacted, restart all clients that cache or "
                + "watch. Don't repeat the restore, or you'll lose everything written since.")
    }

    /// Nil unless the sources show that the old cluster was past `revision`, where the restored one began.
    private func describeRollback(_ start: ClusterStart, to revision: Int?, summary: String) -> StartDescription? {
        // If the operator bumped the revision and the log doesn't show the result, assume that the bump was big enough.
        // A bump comes with a compaction, which the member finishes as it starts.
        let process = start.founders[0]
        let hasBumpFlag = !evidence[.command].mentioning("--bump-revision").isEmpty
        if process[.storeOpened].isEmpty, hasBumpFlag || !process[.compacted].isEmpty { return nil }

        let baseline = revision ?? 0
        guard let progress = oldProgress(before: start, above: baseline) else { return nil }

        var sentences = [summary, progress.sentence]
        if start.tracedSummary == nil {
            sentences.append(loggedCost(of: start, isKnown: start.traced == nil && !progress.isEstimate))
        }
        sentences.append("Revision numbers are being reused, so clients that cache or watch are left with stale data.")
        let bump = "\(progress.isEstimate ? "about" : "at least") \(progress.revision - baseline)"
        return StartDescription(
            title: "Restoring a snapshot rolled back the revision",
            explanation: sentences.joined(separator: " "),
            reason: "The cluster was further ahead before the restore.",
            advice: "Restart all clients that cache or watch, such as API servers and controllers. Don't repeat the "
                + "restore, or you'll lose everything written since. It should have been run with --mark-compacted and "
                + "a --bump-revision of \(bump).",
            citations: [progress.citation],
            missingEvidence: progress.isEstimate ? ["the last revision before the restore"] : [])
    }

    /// The revision that a restored process started at, according to its log, the snapshot or the snapshot's status.
    private func initialRevision(of process: LoggedProcess) -> Int? {
        if let logged = process.initialRevision { return logged }
        if let snapshot = evidence.stores.last(where: { $0.isSnapshot && $0.databaseCorruption == nil }) {
            return snapshot.revision
        }
        let snapshotStatus = evidence[.output].mentioning("\"totalKey\"").last(before: process.start)
        return snapshotStatus?.message.number(after: "\"revision\":")
    }

    // MARK: - How far the old cluster had gotten

    /// What the logs can say about the old cluster's later writes. `isKnown` is whether they show that there were any.
    private func loggedCost(of start: ClusterStart, isKnown: Bool) -> String {
        guard isKnown else { return "The new cluster lacks any later write." }
        return start.mayOldDataRemain ? "The new cluster lacks the later writes." : "The later writes are lost."
    }

    /// Nil if nothing shows that the old cluster was past the revision `baseline`.
    private func oldProgress(before start: ClusterStart, above baseline: Int) -> OldProgress? {
        let observed = highestRevision(before: start)

        // If the backup fits several clusters, some of the lost writes may be the cost of an earlier restore.
        if let traced = start.traced, traced.possibleSources.count <= 1, let lost = traced.lostWrites {
            let revision = Int(lost.lastRevision.rawValue)
            let event = observed?.revision == revision ? observed?.event : nil
            return revision > baseline ? OldProgress(revision: revision, citation: citation(event)) : nil
        }
        if let observed, observed.revision > baseline {
            return OldProgress(revision: observed.revision, citation: [observed.event])
        }

        // Failing that, the Raft log index in a vote request gives a rough estimate of the revision. It's too high,
        // because the entries that set up a cluster aren't writes.
        guard start.traced == nil else { return nil }
        let indexes = evidence[.voteRequested].filter(start.follows).compactMap { $0.number("index") }
        guard let highestIndex = indexes.max(), highestIndex - Self.maxBootstrapEntries > baseline else { return nil }
        return OldProgress(revision: highestIndex, isEstimate: true)
    }

    /// The old cluster's highest revision in any log line, trace, client output or metrics scrape.
    private func highestRevision(before start: ClusterStart) -> ObservedRevision? {
        var observations: [ObservedRevision] = []
        let kinds = LoggedEvent.Kind.withRevision + [.output]
        for event in kinds.flatMap({ evidence[$0] }) where start.follows(event) {
            if let revision = event.revision {
                observations.append(ObservedRevision(revision: revision, event: event))
            }
        }

        // Scrapes have no timestamp, so we use those from processes that started over a second earlier.
        let metric = "etcd_debugging_mvcc_current_revision"
        for scrape in evidence.metrics where scrape["process_start_time_seconds"] < start.time - 1 {
            for event in scrape.cite(metric).joined() {
                observations.append(ObservedRevision(revision: Int(scrape[metric]), event: event))
            }
        }
        return observations.max { $0.revision < $1.revision }
    }
}

extension OldProgress {
    fileprivate var sentence: String {
        "The old cluster had reached \(isEstimate ? "log index" : "revision") \(revision)."
    }
}

extension ClusterStart {
    /// When the cluster began, and the timeline's sentences about what that cost. Nil if the traces don't say.
    fileprivate var tracedSummary: String? {
        guard let traced, let boundary = traced.boundary else { return nil }
        guard traced.lostWrites != nil || (traced.hasLostNothing && traced.concurrentClusters.isEmpty) else {
            return nil
        }
        return "At \(timeOfDay), \(names) started a new cluster. \(boundary)"
    }

    /// Whether both would get the same finding. A restore that came to nothing mustn't hide one that lost writes.
    fileprivate func isSameKind(as other: ClusterStart) -> Bool {
        origin == other.origin && isAbandoned == other.isAbandoned && isBesideOldCluster == other.isBesideOldCluster
    }
}
