// Diagnosis.swift: finding an incident's root cause in the evidence. START HERE.
//
// One fault produces many symptoms. A slow disk delays heartbeats, so the followers elect a new leader and requests
// time out. A report that listed all of that would be as confusing as the server's logs. Instead, we run our checks in
// order from causes to symptoms, and each one skips what an earlier check has already explained:
//
//     one member has data that the others have lost              they must not be allowed to outvote it
//     a log line or a file states the cause                      `KnownMessages` says what it means
//     members disagree about IDs, certificates, data or time     the checks find the odd one out
//     the cluster was restored, forced or wiped                  the later checks skip the old cluster
//     a process was killed, or quorum was lost
//     the traces show a stall, a slow disk or silence            we report the timeline's intervals
//     a disk, a request or a CPU is slow                         etcd's warnings often blame the wrong one
//     a member was partitioned, or the leader changed
//     only symptoms are left                                     `KnownMessages` lists their common causes
//
// The outcome is a cause, "healthy" or "cannot tell". Finding nothing wrong isn't enough for "healthy", because the
// evidence may be incomplete. The evidence must also show that every member has a leader.
//
// RULES    If we have no evidence from a member, we can neither clear it nor blame it with certainty.
//          Planned operations, such as restarts, upgrades and leadership transfers, aren't reported as findings.
//          Every threshold has a name or a comment that explains it.
// READ NEXT  Finding.swift

import Drawing
package import Evidence
import KnownMessages

/// Runs all the checks on an incident's evidence and collects their findings. The checks are extensions of this class.
package final class Diagnosis {
    package enum Outcome { case cause, healthy, cannotTell }

    /// etcd's default election timeout, in seconds. A leader that's blocked for this long can be replaced.
    static let electionTimeout = 1.0
    /// The latency at which we consider a request slow, in seconds. etcd already warns at 100 ms, but a shared machine
    /// exceeds that now and then. At 300 ms it also logs the client's call.
    static let slowRequestThreshold = 0.3

    let evidence: Evidence
    let clusterOverview: ClusterOverview
    /// What the checks found: the latest incident first, and within it causes before symptoms.
    package private(set) var findings: [Finding] = []
    /// For each member, when it started, lost a leader, campaigned and found a leader, in time order.
    let leadershipHistory: [String: [LoggedEvent]]
    let leaderlessIntervals: [LeaderlessInterval]
    let elections: [Election]
    /// The Unix timestamps, in whole seconds, that the findings so far account for.
    private var explainedSeconds: Set<Int> = []
    /// The events from the clusters with these numbers are accounted for, because a finding says they've ended.
    private var endedClusters: Set<Int> = []
    /// The names of the catalog entries that a finding is about or cites.
    private var reportedEntries: Set<String> = []
    private lazy var connectionFailuresByPeer = Dictionary(grouping: evidence[.peerFailed]) { self.peer(of: $0) }

    package init(_ evidence: Evidence) {
        self.evidence = evidence
        clusterOverview = ClusterOverview(evidence)
        leaderlessIntervals = LeaderlessInterval.all(in: evidence)
        elections = Election.all(in: evidence)
        let changes = evidence[.launched] + evidence[.leaderLost] + evidence[.campaign] + evidence[.leaderSeen]
        leadershipHistory = Dictionary(grouping: changes.sortedByTime) { $0.member }
        runChecks()
        putLatestIncidentFirst()
    }

    /// Runs the checks from causes to symptoms. The order matters, because each sees the findings of those before it.
    private func runChecks() {
        findInjectedFaults()
        findLastCopy()

        // Problems with a member's data, identity or configuration.
        findCopiedDirectory()
        findDemotedVoters()
        findDivergedData()
        findBadCertificates()
        findFailedStarts()
        findClusterIDMismatch()
        findSeveralClusters()
        findNewClusters()
        findFullDatabase()
        findRejectedMemberAdd()
        findLaggingLearner()
        findClockDrift()
        findStatedCauses()

        // Members that went down, and faults that a trace recorded.
        findLostQuorum()
        findKilledProcesses()
        findTracedFaults()

        // Load and latency.
        findSlowWatchers()
        findLeakedLeases()
        findSlowDisks()
        findBlockingMaintenance()
        findHeavyRequests()
        findStalledLeaders()

        // Lost contact, which most of the faults above can also cause.
        findIsolatedMembers()
        findSlowNetwork()
        findLeaderChanges()
        findExpiredLeases()
        findUnreachableMembers()

        // Fallbacks, for when we haven't found a cause.
        findHints()
        findUnclearLeaderChange()
        findFailingElections()
        findStuckMembers()
        findSymptoms()
        findUnexplainedOutages()
    }

    /// The sources can span several incidents, and the reader wants the latest. So the faults that were over before
    /// another one began move to the end of the report, newest first.
    private func putLatestIncidentFirst() {
        let incidents = findings.filter { $0.isCause && !$0.isBrief && !isAboutOldCluster($0) }
        guard let latestOnset = incidents.map(\.onset).max() else { return }

        func isSuperseded(_ finding: Finding) -> Bool {
            isAboutOldCluster(finding) || finding.endTime ?? .infinity < latestOnset
        }
        let superseded = findings.filter(isSuperseded).sorted { $0.onset > $1.onset }
        findings = findings.filter { !isSuperseded($0) } + superseded
    }

    /// Whether all the server processes that a finding cites were in clusters that a newer one has replaced.
    private func isAboutOldCluster(_ finding: Finding) -> Bool {
        let current = evidence.clusters.indices.last { !endedClusters.contains($0) } ?? 0
        let citedClusters = finding.citations.joined().compactMap(\.cluster)
        return !citedClusters.isEmpty && citedClusters.allSatisfy { $0 < current && endedClusters.contains($0) }
    }

    package var outcome: Outcome {
        if findings.contains(where: \.isCause) { return .cause }
        guard findings.isEmpty, clusterOverview.isHealthy, !hasIncompleteTraces else { return .cannotTell }
        let hasUnknownErrors = unexplainedWarnings.contains { $0.isSevere && $0.entry == nil }
        return hasUnknownErrors ? .cannotTell : .healthy
    }

    // MARK: - Recording findings

    /// Adds a finding, or merges it into an earlier one about the same fault, and records what it explains.
    func report(_ finding: Finding) {
        var finding = finding

        // Blaming a member without having seen its logs or its data lowers our confidence.
        let unseenMembers = finding.members.filter { member in
            clusterOverview.membersWithoutLogs.contains(member) && !evidence.stores.contains { $0.member == member }
        }
        if finding.missingEvidence.isEmpty, !unseenMembers.isEmpty {
            finding.missingEvidence = ["logs from \(unseenMembers.asEnglishList)"]
        }

        // Only rule out other suspects if we've seen the whole cluster and are fairly sure of the cause.
        let hasPartialView = !clusterOverview.missingEvidence.isEmpty || hasIncompleteTraces
        if hasPartialView || finding.confidence == .possible { finding.notAtFault = "" }

        addOrMerge(finding)
        markExplained(by: finding)
    }

    private func addOrMerge(_ finding: Finding) {
        for index in findings.indices {
            if let merged = findings[index].merged(with: finding) {
                findings[index] = merged
                return
            }
        }
        findings.append(finding)
    }

    /// Marks the finding's messages, and the time around the events it cites, so that later checks skip them.
    private func markExplained(by finding: Finding) {
        reportedEntries.formUnion(finding.citations.joined().compactMap { $0.entry?.name })
        if let entry = finding.entry { reportedEntries.insert(entry.name) }

        // Consequences trail a fault: an election takes up to 2 seconds, and a request times out after 7. Wider margins
        // would risk hiding a second, unrelated fault.
        let secondsAfter = 10.0
        let secondsBefore = 2.0
        // A log line can claim any duration, so we cap it to bound the size of the set.
        let maxDuration = 3600.0

        for burst in finding.citations.flatMap({ $0.bursts(gap: secondsAfter) }) {
            guard let first = burst.first, let last = burst.last, first.time > 0 else { continue }
            let start = first.time - min(first.seconds, maxDuration) - secondsBefore
            explainedSeconds.formUnion(stride(from: Int(start), through: Int(last.time + secondsAfter), by: 1))
        }
    }

    func markEnded(clusters numbers: some Sequence<Int>) { endedClusters.formUnion(numbers) }

    // MARK: - What's already accounted for

    /// Whether this event happened around the time of something that's already been reported, or in an old cluster.
    func isExplained(_ event: LoggedEvent) -> Bool {
        explainedSeconds.contains(Int(event.time)) || isFromOldCluster(event)
    }
    func isFromOldCluster(_ event: LoggedEvent) -> Bool { event.cluster.map(endedClusters.contains) ?? false }
    func isReported(_ entry: KnownMessage) -> Bool { reportedEntries.contains(entry.name) }
    func isBlamed(_ member: String) -> Bool { findings.contains { $0.members.contains(member) } }
    func unexplained(_ events: [LoggedEvent]) -> [LoggedEvent] { events.filter { !isExplained($0) } }

    /// Whether an operator stopped, started or removed a member, or transferred leadership, around this time.
    func isPlanned(_ time: Double) -> Bool { isPlannedDisconnect(time) || !events(.transfer, near: time).isEmpty }

    /// Whether an operator did something around this time that closes connections. A transfer doesn't.
    func isPlannedDisconnect(_ time: Double) -> Bool {
        let operations: [LoggedEvent.Kind] = [.stopping, .launched, .raftStarted, .memberRemoved]
        if operations.contains(where: { !events($0, near: time).isEmpty }) { return true }

        // A member that is shutting down no longer knows its peers, and rejects them with this error.
        return !events(.peerFailed, near: time).mentioning("failed to find local node").isEmpty
    }

    /// Looking back five seconds covers a failed transfer and the election after it.
    private func events(_ kind: LoggedEvent.Kind, near time: Double) -> [LoggedEvent] {
        evidence[kind].between(time - 5, time + 1)
    }

    // MARK: - Looking up evidence

    // Both are false if the evidence has no traces at all.
    var hasCompleteTraces: Bool { evidence.areTracesComplete == true }
    var hasIncompleteTraces: Bool { evidence.areTracesComplete == false }

    /// The name of the other member that a log line is about.
    func peer(of event: LoggedEvent) -> String { evidence.name(of: event.peer) }

    /// The lines in which other members report that they couldn't reach this one.
    func connectionFailures(toReach member: String) -> [LoggedEvent] { connectionFailuresByPeer[member] ?? [] }

    /// The data directories whose databases could be read in full. Excludes snapshots.
    var intactDataDirectories: [StoredData] {
        evidence.stores.filter { !$0.isSnapshot && $0.databaseCorruption == nil }
    }

    /// Each member's latest /metrics scrape.
    var newestMetrics: [MetricsScrape] {
        evidence.members.compactMap { member in evidence.metrics.last { $0.member == member } }
    }

    /// How much a member's counters grew between its first and last scrapes, or since it started.
    func recentMetrics(of member: String) -> MetricsScrape? {
        let scrapes = evidence.metrics.filter { $0.member == member }
        return scrapes.last?.since(scrapes[0])
    }

    /// The command that draws the timeline of the traces, or of the logs if there are no traces.
    var timelineCommand: String {
        let hasTraces = evidence.areTracesComplete != nil
        let paths = hasTraces ? evidence.tracePaths : evidence.paths.filter { $0 != "-" }
        let sources = paths.map(\.shellQuoted).joined(separator: " ")
        let placeholder = hasTraces ? "TRACES" : "LOGS"
        return "visualizer timeline \(paths.isEmpty ? placeholder : sources)"
    }

    /// The flag that points etcdctl at this member.
    func endpointsFlag(_ member: String) -> String {
        "--endpoints=" + (evidence.clientURLs[member] ?? "URL-OF-\(member)").shellQuoted
    }

    /// All members' client URLs, separated by commas. Nil if any is unknown.
    var allEndpoints: String? {
        // The output of `endpoint status` may be our only source for the member list.
        if clusterOverview.members.isEmpty, evidence.clientURLs.count > 1 {
            return evidence.clientURLs.values.sorted().joined(separator: ",")
        }
        let urls = clusterOverview.members.compactMap { evidence.clientURLs[$0] }
        guard clusterOverview.hasMemberList, !urls.isEmpty, urls.count == clusterOverview.members.count else {
            return nil
        }
        return urls.joined(separator: ",")
    }
}
