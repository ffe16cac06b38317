// Diagnosis.swift: finding an incident's root cause in the evidence. START HERE.
//
// One fault produces many symptoms. A slow disk delays heartbeats, so the followers elect a new leader and requests
// time out. A report that listed all of that would be as confusing as the server's logs. Instead, we run our checks in
// order from causes to symptoms, and each one skips what an earlier check has already explained:
//
//     one member has data that the others have lost              they must not be allowed to outvote it
//     a log line or a file states the cause                      `Catalogue` says what it means
//     members disagree about IDs, certificates, data or time     the checks find the odd one out
//     a process was killed, or quorum was lost
//     the traces show a stall, a slow disk or silence            we report the timeline's intervals
//     a disk, a request or a CPU is slow                         etcd's warnings often blame the wrong one
//     a member was partitioned, or the leader changed
//     only symptoms are left                                     `Catalogue` lists their common causes
//
// The outcome is a cause, "healthy" or "cannot tell". Finding nothing wrong isn't enough for "healthy", because the
// evidence may be incomplete. The evidence must also show that every member has a leader.
//
// RULES    If we have no evidence from a member, we can neither clear it nor blame it with certainty.
//          Planned operations, such as restarts, upgrades and leadership transfers, aren't reported as findings.
//          Every threshold has a comment that justifies it.
// READ NEXT  Finding.swift

import Catalogue
package import Evidence

package final class Diagnosis {
    package enum Outcome { case cause, healthy, cannotTell }

    let evidence: Evidence
    let clusterOverview: ClusterOverview
    /// The most fundamental one first.
    package private(set) var findings: [Finding] = []
    /// For each member, when it started, lost a leader, campaigned and found a leader.
    let leadership: [String: [Fact]]
    let leaderlessIntervals: [LeaderlessInterval]
    let elections: [Election]
    private var explainedSlots: Set<Int> = []
    /// The entries of the catalogue whose lines a finding cites.
    private var reportedEntries: Set<String> = []

    package init(_ evidence: Evidence) {
        self.evidence = evidence
        clusterOverview = ClusterOverview(evidence)
        leaderlessIntervals = LeaderlessInterval.all(in: evidence)
        elections = Election.all(in: evidence)
        let changes = evidence[.launched] + evidence[.leaderLost] + evidence[.campaign] + evidence[.leaderSeen]
        leadership = Dictionary(uniqueKeysWithValues: changes.sortedByTime.grouped { $0.member }.map { ($0, $1) })
        let checks = [
            findInjectedFaults, findLastCopy, findCopiedDirectory, findDemotedVoters, findDivergedData,
            findBadCertificates, findFailedStarts, findClusterIDMismatch, findSeveralClusters, findRestore,
            findFullDatabase,
            findRejectedMemberAdd, findLaggingLearner, findClockDrift, findStatedCauses, findLostQuorum,
            findKilledProcesses, findTracedFaults, findSlowWatchers, findLeakedLeases, findSlowDisks,
            findBlockingMaintenance,
            findHeavyRequests, findStalledLeaders, findIsolatedMembers, findSlowNetwork,
            findLeaderChanges, findExpiredLeases, findUnreachableMembers, findHints, findFailingElections,
            findStuckMembers, findSymptoms, findUnexplainedOutages,
        ]
        for check in checks { check() }
    }

    package var outcome: Outcome {
        if findings.contains(where: \.isCause) { return .cause }
        let isQuiet =
            findings.isEmpty && clusterOverview.isHealthy && evidence.areTracesComplete != false
            && !unexplainedWarnings.contains { $0.isSevere && $0.entry == nil }
        return isQuiet ? .healthy : .cannotTell
    }

    /// The consequences of an event follow within this many seconds: an election takes up to 2, and a request gives up
    /// after 7.
    private static let aftermath = 10.0

    func report(_ finding: Finding) {
        var finding = finding
        let unseen = finding.members.filter { name in
            clusterOverview.membersWithoutLogs.contains(name) && !evidence.stores.contains { $0.member == name }
        }
        if finding.missingEvidence.isEmpty, !unseen.isEmpty {
            finding.missingEvidence = ["logs from \(unseen.asEnglishList)"]
        }
        if !clusterOverview.missingEvidence.isEmpty || finding.confidence == .possible
            || evidence.areTracesComplete == false
        {
            finding.notAtFault = ""
        }
        if let index = findings.firstIndex(where: { $0.merged(with: finding) != nil }) {
            findings[index] = findings[index].merged(with: finding) ?? finding
        } else {
            findings.append(finding)
        }
        reportedEntries.formUnion(finding.citations.joined().compactMap { $0.entry?.name })
        if let entry = finding.entry { reportedEntries.insert(entry.name) }
        for burst in finding.citations.flatMap({ $0.bursts(gap: Self.aftermath) }) {
            guard let first = burst.first, let last = burst.last, first.time > 0 else { continue }
            let start = first.time - min(first.seconds, 3600) - 2
            explainedSlots.formUnion(stride(from: Int(start), through: Int(last.time + Self.aftermath), by: 1))
        }
    }

    /// Whether this fact happened during or just after something that is already reported.
    func isExplained(_ fact: Fact) -> Bool { explainedSlots.contains(Int(fact.time)) }
    func isReported(_ entry: KnownMessage) -> Bool { reportedEntries.contains(entry.name) }
    func isBlamed(_ member: String) -> Bool { findings.contains { $0.members.contains(member) } }
    func unexplained(_ facts: [Fact]) -> [Fact] { facts.filter { !isExplained($0) } }

    /// Whether an operator stopped, started or removed a member, or moved the leadership, just before this time.
    func isPlanned(_ time: Double) -> Bool {
        // Five seconds cover a failed transfer and the election after it.
        let near = { (kind: Fact.Kind) in self.evidence[kind].between(time - 5, time + 1) }
        // A member that is shutting down no longer knows its peers, and rejects them with this error.
        return [.stopping, .launched, .raftStarted, .transfer, .memberRemoved].contains { !near($0).isEmpty }
            || !near(.peerFailed).mentioning("failed to find local node").isEmpty
    }

    func peer(of fact: Fact) -> String { evidence.name(of: fact.peer) }

    /// The reports of other members that they could not reach this one.
    func connectionFailures(toReach member: String) -> [Fact] { unreachable[member] ?? [] }

    private lazy var unreachable = Dictionary(
        uniqueKeysWithValues: evidence[.peerFailed].grouped { self.peer(of: $0) }.map { ($0, $1) })

    /// Each member's latest /metrics scrape.
    var newestMetrics: [MetricsScrape] {
        evidence.members.compactMap { member in evidence.metrics.last { $0.member == member } }
    }

    /// How much a member's counters grew between its first and last scrapes, or since it started.
    func recentMetrics(of member: String) -> MetricsScrape? {
        let pages = evidence.metrics.filter { $0.member == member }
        return pages.last?.since(pages[0])
    }

    /// The flag that sends a command of etcdctl to this member.
    func endpointsFlag(_ member: String) -> String {
        "--endpoints=" + (evidence.clientURLs[member] ?? "URL-OF-\(member)").shellQuoted
    }

    /// The client URLs of all members, or nil if one is not known.
    var allEndpoints: String? {
        // The output of `endpoint status` may be our only source for the member list.
        if clusterOverview.members.isEmpty, evidence.clientURLs.count > 1 {
            return evidence.clientURLs.values.sorted().joined(separator: ",")
        }
        let urls = clusterOverview.members.compactMap { evidence.clientURLs[$0] }
        return clusterOverview.hasMemberList && !urls.isEmpty && urls.count == clusterOverview.members.count
            ? urls.joined(separator: ",") : nil
    }
}
