// NewClusterChecks.swift: reporting that a cluster was restored, forced or started over.
//
// All three end one history and begin another (ClusterAssignment.swift). The new cluster looks healthy, but it may lack
// writes that the old one acknowledged, so we always report it. It's worse if the old cluster keeps running, since both
// then accept writes that the other never sees.
//
// A restore has one more catch. etcd numbers its writes with a revision, and clients that cache or watch keys rely on
// it never going down. A restore resets it to the snapshot's revision, unless the operator passes --bump-revision, and
// those clients are left with stale data. We only say so if the sources show that the old cluster was further ahead.
//
// READ NEXT  QuorumLossChecks.swift

import Evidence
import KnownMessages

/// A revision that the cluster is known to have reached, and the line that shows it.
private struct ObservedRevision {
    let revision: Int
    let fact: Fact
}

/// The beginning of a new cluster, and how it relates to the other clusters in the sources.
private struct ClusterStart {
    let number: Int
    /// The processes that began it, sorted by start time. Never empty.
    let founders: [ProcessRun]
    /// The numbers of the clusters that its founders belonged to before.
    let predecessors: Set<Int>
    /// The processes in older clusters that had a leader while this one did.
    let rivals: [ProcessRun]
    /// The last processes of the members that ended up in an older cluster.
    let leftBehind: [ProcessRun]

    var time: Double { founders[0].start }
    var timeOfDay: String { founders[0].facts[0].timeOfDay }
    var names: String { founders.members.asEnglishList }

    /// Whether the fact is from the cluster that this one replaced. For a client's output, we can only go by the time.
    func follows(_ fact: Fact) -> Bool {
        guard let cluster = fact.cluster else { return fact.time < time }
        return predecessors.contains(cluster) && fact.time < time
    }

    /// The lines that show how the founders started.
    var citations: [[Fact]] {
        let lines = founders.compactMap { run in
            run.facts.first { $0["start"] != nil } ?? run[.raftStarted].first ?? run.facts.first
        }
        return [founders[0][.identified], lines, founders[0][.storeOpened].filter { $0["start"] == nil }]
    }
}

/// What a finding says about one way of starting a cluster.
private struct StartDescription {
    var title: String
    var explanation: String
    var reason: String
    var advice: String
    var citations: [[Fact]] = []
    var missingEvidence: [String] = []
}

extension Diagnosis {
    /// Reports the latest cluster of each origin, newest first.
    func findNewClusters() {
        let origins: [DataOrigin] = [.restored, .forced, .empty]
        let numbers = origins.compactMap { origin in evidence.clusters.lastIndex { $0.origin == origin } }
        for number in numbers.sorted(by: >) {
            guard let start = start(ofCluster: number), !isAlreadyReported(start) else { continue }
            let description =
                switch evidence.clusters[number].origin {
                case .restored: describeRestore(start)
                case .forced: describeForcedCluster(start)
                case .empty, .kept: describeFreshStart(start)
                }
            report(start, as: description)

            // From here on, the diagnosis is about the new cluster.
            markExplained(clustersBefore: number)
        }
    }

    private func start(ofCluster number: Int) -> ClusterStart? {
        let founders = evidence.clusters[number].founders
        guard !founders.isEmpty else { return nil }

        // If the founders have new names, assume that they replaced the cluster before them.
        let previousRuns = founders.compactMap { founder in
            evidence.runs.last { $0.member == founder.member && $0.cluster < number }
        }
        let predecessors = previousRuns.isEmpty ? [number - 1] : previousRuns.map(\.cluster)

        let rivals = evidence.rivals(ofCluster: number)
        let leftBehind = evidence.lastRunByMember.values.filter { $0.cluster < number }
        return ClusterStart(
            number: number, founders: founders, predecessors: Set(predecessors), rivals: rivals, leftBehind: leftBehind)
    }

    /// Whether an earlier check has reported this cluster as one stray member, or as a majority that lost its data.
    private func isAlreadyReported(_ start: ClusterStart) -> Bool {
        if start.founders[0].origin == .empty, isReported(KnownMessages["different-data"]) { return true }
        return findings.contains { $0.entry === KnownMessages["other-cluster"] && $0.members == start.founders.members }
    }

    private func report(_ start: ClusterStart, as description: StartDescription) {
        var description = description
        var steps = [Advice.text(description.advice)]

        // Naming the members that were left behind keeps Remedy.swift from trusting them as a healthy majority.
        var members = start.leftBehind.members
        if start.rivals.isEmpty {
            // A running member can go for hours without logging anything, so the end of its log proves nothing.
            let names = start.leftBehind.filter(\.isRunning).members.asEnglishList
            let warning = "No source shows \(names) shutting down. Make sure that the old cluster isn't still running."
            if !names.isEmpty { steps.insert(.text(warning), at: 0) }
        } else {
            let clusterCount = Set(start.rivals.map(\.cluster)).count + 1
            description.title += ", and \(clusterCount == 2 ? "two" : "\(clusterCount)") clusters ran at once"
            description.explanation +=
                " Meanwhile, \(start.rivals.members.asEnglishList) had a leader outside this cluster. A write to one "
                + "cluster never reaches another."
            description.citations.append(start.rivals.compactMap(\.facts.last).sortedByTime)
            steps.insert(Self.adviceForRivals, at: 0)
            members = (start.leftBehind + start.rivals + start.founders).members
        }
        if evidence.clusters[..<start.number].contains(where: { !$0.runs.isEmpty }) {
            steps.append(.text("To diagnose the old cluster, pass only the sources from before \(start.timeOfDay)."))
        }
        report(
            Finding(
                description.title,
                about: members,
                explanation: description.explanation,
                citations: start.citations + description.citations,
                basis: .stated(description.reason),
                missingEvidence: description.missingEvidence,
                steps: steps))
    }

    private static let adviceForRivals = Advice.text(
        "If more than one cluster is still running, stop the clients and back up each cluster before you choose one "
            + "to keep. Each may have writes that the others lack.")

    // MARK: - Forced and empty clusters

    private func describeForcedCluster(_ start: ClusterStart) -> StartDescription {
        var explanation =
            "At \(start.timeOfDay), \(start.names) restarted with the flag that removes all other members. It kept its "
            + "own data, so the new cluster lacks any write that hadn't reached it."
        let removedRuns = start.leftBehind.filter { run in run[.wasRemoved].contains { $0.time > start.time } }
        if !removedRuns.isEmpty {
            explanation += " \(removedRuns.members.asEnglishList) learned of this and shut down."
        }
        return StartDescription(
            title: "\(start.names) was forced to form a new cluster",
            explanation: explanation,
            reason: "The member recorded that --force-new-cluster took effect.",
            advice: "Take the flag out of its configuration, or it will drop the other members again on every restart. "
                + "Keep their old data directories, which may have newer writes, but don't start a member from them.")
    }

    private func describeFreshStart(_ start: ClusterStart) -> StartDescription {
        StartDescription(
            title: "\(start.names) started over as a new cluster",
            explanation: "At \(start.timeOfDay), \(start.names) started without data and elected a leader. The new "
                + "cluster has nothing from the old one.",
            reason: "The sources show a leader before the data was gone, and a new one afterward.",
            advice: "If that wasn't intended, stop the clients and look for the old data directories, in case a volume "
                + "isn't mounted. If they're gone, you'll need a backup.")
    }

    // MARK: - Restored clusters

    private func describeRestore(_ start: ClusterStart) -> StartDescription {
        let revision = initialRevision(of: start.founders[0])
        let position = revision.map { ", at revision \($0)" } ?? ""
        var summary = "At \(start.timeOfDay), \(start.names) started a new cluster from a snapshot\(position)."

        let strays = start.leftBehind.filter { $0.origin == .restored && $0.isRunning }
        if !strays.isEmpty { summary += " A separate restore put \(strays.members.asEnglishList) in another cluster." }

        if start.rivals.isEmpty, let rollback = describeRollback(start, to: revision, summary: summary) {
            return rollback
        }
        return StartDescription(
            title: "The cluster was restored from a snapshot",
            explanation: summary + " It lacks any write that was made after that snapshot was taken.",
            reason: "The sources show a start from restored data.",
            advice: "Unless the restore used --bump-revision and --mark-compacted, restart all clients that cache or "
                + "watch. Don't repeat the restore, or you'll lose everything written since.")
    }

    /// Nil unless the sources show that the old cluster was past `revision`, where the restored one began.
    private func describeRollback(_ start: ClusterStart, to revision: Int?, summary: String) -> StartDescription? {
        // If the operator bumped the revision and the log doesn't show the result, assume that the bump was big enough.
        // A bump comes with a compaction, which the member finishes as it starts.
        let run = start.founders[0]
        let hasBumpFlag = !evidence[.command].mentioning("--bump-revision").isEmpty
        if run[.storeOpened].isEmpty, hasBumpFlag || !run[.compacted].isEmpty { return nil }

        let baseline = revision ?? 0
        let observed = highestRevision(before: start)
        guard let peak = peakProgress(before: start, observed: observed, above: baseline) else { return nil }

        let isExact = observed?.revision == peak
        let progress = isExact ? "revision \(peak)" : "log index \(peak)"
        let bump = isExact ? "at least \(peak - baseline)" : "about \(peak - baseline)"
        return StartDescription(
            title: "Restoring a snapshot rolled back the revision",
            explanation: summary + " The old cluster had reached \(progress). The later writes are lost and their "
                + "revision numbers are being reused, so clients that cache or watch are left with stale data.",
            reason: "The cluster was further ahead before the restore.",
            advice: "Restart all clients that cache or watch, such as API servers and controllers. Don't repeat the "
                + "restore, or you'll lose everything written since. It should have been run with --mark-compacted and "
                + "a --bump-revision of \(bump).",
            citations: [citation(isExact ? observed?.fact : nil)],
            missingEvidence: isExact ? [] : ["the last revision before the restore"])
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

    // MARK: - How far the old cluster had gotten

    /// Nil if nothing shows that the old cluster was past the revision `baseline`.
    private func peakProgress(before start: ClusterStart, observed: ObservedRevision?, above baseline: Int) -> Int? {
        if let observed, observed.revision > baseline { return observed.revision }

        // Failing that, the Raft log index in a vote request gives a rough estimate of the revision. It's too high,
        // because the entries that set up a cluster aren't writes.
        let indexes = evidence[.voteRequested].filter(start.follows).compactMap { $0.number("index") }
        guard let highestIndex = indexes.max(), highestIndex - Self.maxBootstrapEntries > baseline else { return nil }
        return highestIndex
    }

    /// The old cluster's highest revision in any log line, trace, client output or metrics scrape.
    private func highestRevision(before start: ClusterStart) -> ObservedRevision? {
        var observations: [ObservedRevision] = []
        let kinds: [Fact.Kind] = [.revisionSeen, .storeOpened, .compacted, .keyChanged, .output]
        for fact in kinds.flatMap({ evidence[$0] }) where start.follows(fact) {
            if let revision = revision(in: fact) {
                observations.append(ObservedRevision(revision: revision, fact: fact))
            }
        }

        // Scrapes have no timestamp, so we use those from processes that started over a second earlier.
        let metric = "etcd_debugging_mvcc_current_revision"
        for scrape in evidence.metrics where scrape["process_start_time_seconds"] < start.time - 1 {
            for fact in scrape.cite(metric).joined() {
                observations.append(ObservedRevision(revision: Int(scrape[metric]), fact: fact))
            }
        }
        return observations.max { $0.revision < $1.revision }
    }

    private func revision(in fact: Fact) -> Int? {
        if fact.kind == .output, let revision = fact.message.number(after: "\"revision\":") { return revision }
        if let revision = fact["detail"]?.number(after: "response_revision:") { return revision }
        return fact.number("current-rev") ?? fact.number("compact-revision") ?? fact.number("revision")
    }
}

extension [ProcessRun] {
    /// The sorted names of these processes' members, without duplicates.
    fileprivate var members: [String] { Set(map(\.member)).sorted() }
}
