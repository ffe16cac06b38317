// ClusterOverview.swift: which cluster the evidence is about, who belongs to it, and who is healthy.
//
// A diagnosis needs to know how much of the cluster it can see. That limits how confident it can be, and which repairs
// are safe to recommend. The user may have supplied only some members' logs, so we piece the overview together from
// whatever is there and assume nothing about the rest. A member without logs is neither healthy nor broken.
//
// READ NEXT  Remedy.swift

import Drawing
import Evidence

/// The cluster's membership and health at the point where the evidence ends.
struct ClusterOverview {
    /// The cluster ID that the most sources report. Nil if none reports one, or if there's a tie.
    let clusterID: String?
    /// The IDs of the voters in the latest configuration. Empty if no source lists them.
    let voterIDs: [String]
    /// The last process of each member that has a leader, belongs to this cluster and is reachable, by member name.
    let healthyProcesses: [String: LoggedProcess]
    /// The voters' names, sorted. Without a voter list, every member that a source mentions and that wasn't removed.
    let members: [String]
    let membersWithoutLogs: [String]
    /// Whether `members` is known to be complete.
    let hasMemberList: Bool

    init(_ evidence: Evidence) {
        let lastProcesses = evidence.lastProcessByMember
        let stores = evidence.stores.filter { !$0.cluster.isEmpty }

        // A misconfigured member may belong to another cluster. Go with the most common ID and ignore such members.
        let reportedIDs = lastProcesses.values.compactMap { $0.setting("cluster-id") } + stores.map(\.cluster)
        let clusterID = Self.mostCommon(of: reportedIDs)
        let clusterProcesses = lastProcesses.values.filter { process in
            let reportedID = process.setting("cluster-id")
            return reportedID == nil || reportedID == clusterID
        }
        self.clusterID = clusterID

        // A member replays old configurations at startup, so only one that has caught up knows the latest.
        let caughtUpProcesses = clusterProcesses.filter { !$0[.leaderSeen].isEmpty || !$0[.status].isEmpty }
        if let configuration = caughtUpProcesses.flatMap({ $0[.configuration] }).sortedByTime.last {
            voterIDs = configuration.memberIDs(in: "voters")
        } else {
            voterIDs = stores.last { $0.cluster == clusterID }?.voters ?? []
        }
        members = voterIDs.isEmpty ? Self.mentionedMembers(in: evidence) : voterIDs.map(evidence.name(of:)).sorted()
        membersWithoutLogs = members.filter { lastProcesses[$0] == nil }

        // etcd logs the member list at startup, so logs that go back that far mention everyone.
        let logsIncludeStartup = !lastProcesses.isEmpty && lastProcesses.values.allSatisfy { !$0[.launched].isEmpty }
        hasMemberList = !voterIDs.isEmpty || logsIncludeStartup

        // A killed member's log looks healthy to the last line, so also check that its peers can still reach it. Only
        // current members count as witnesses, because a removed one loses all its connections.
        let witnesses = clusterProcesses.filter { [members] in $0.isRunning && members.contains($0.member) }
        let healthy = clusterProcesses.filter { process in
            process.hasLeader && !witnesses.contains { $0.hasLostContact(with: process) }
        }
        healthyProcesses = Dictionary(uniqueKeysWithValues: healthy.map { ($0.member, $0) })
    }

    /// Whether we know all the members, and all of them are healthy.
    var isHealthy: Bool { hasMemberList && members.allSatisfy { healthyProcesses[$0] != nil } }

    /// What we'd still need in order to compare all members, worded for the report.
    var missingEvidence: [String] {
        var missing: [String] = []
        if !membersWithoutLogs.isEmpty { missing.append("logs from \(membersWithoutLogs.asEnglishList)") }
        if !hasMemberList { missing.append("the member list") }
        return missing
    }

    /// Returns nil if `ids` is empty or there's a tie.
    private static func mostCommon(of ids: [String]) -> String? {
        let counts = Dictionary(grouping: ids) { $0 }.mapValues(\.count)
        let winners = counts.filter { $0.value == counts.values.max() }
        return winners.count == 1 ? winners.first?.key : nil
    }

    private static func mentionedMembers(in evidence: Evidence) -> [String] {
        let removed = evidence[.memberRemoved].map { evidence.name(of: $0.peer) }
        let peerIDs = [.peerActive, .peerFailed, .leaderSeen, .voteRequested].flatMap { evidence[$0].map(\.peer) }
        let mentioned = Set(peerIDs).map(evidence.name(of:)) + evidence.members + evidence.peerURLs.keys
        return Set(mentioned).subtracting(removed + [""]).sorted()
    }
}

extension LoggedProcess {
    /// etcd's peer health check repeats its last error once after a reconnect. We ignore it for this many seconds.
    private static let staleProbeSeconds = 5.0

    /// Whether its log ends without a shutdown or a fatal error. It may still have been killed.
    var isRunning: Bool { exitError == nil && events(of: [.stopping, .wasRemoved]).isEmpty }

    /// Whether the process is running and has a leader at the end of its log.
    fileprivate var hasLeader: Bool {
        guard isRunning, let last = events(of: [.leaderSeen, .leaderLost, .campaign, .status]).last
        else { return false }
        return last.kind == .leaderSeen || (last.kind == .status && !last.lacksLeader)
    }

    /// Whether this process's log ends with credible reports that `peer` is unreachable.
    fileprivate func hasLostContact(with peer: LoggedProcess) -> Bool {
        let reports = events(of: [.peerActive, .peerFailed]).filter { $0.peer == peer.id && $0.time >= peer.start }
        let trailingFailures = reports.reversed().prefix { $0.kind == .peerFailed }
        guard let earliest = trailingFailures.last, let latest = trailingFailures.first else { return false }

        let reconnectTime = reports.last { $0.kind == .peerActive }?.time ?? 0
        let isFromHealthCheck = earliest.mentions(["prober", "health check"])
        if isFromHealthCheck, latest.time < reconnectTime + Self.staleProbeSeconds { return false }

        // Without a leader, this member may be the partitioned one, to which every peer looks unreachable. In that case
        // we only believe it if the peer's log had ended by then, give or take a second.
        return hasLeader || peer.end < earliest.time + 1
    }
}

extension Evidence {
    var lastProcessByMember: [String: LoggedProcess] {
        Dictionary(processes.map { ($0.member, $0) }) { _, later in later }
    }
}

extension LoggedEvent {
    /// Parses a logged configuration's voter or learner list. Raft prints IDs in decimal, and we return them in hex.
    func memberIDs(in field: String) -> [String] {
        let decimalIDs = (self[field] ?? "").split(separator: " ")
        return decimalIDs.compactMap { UInt64($0) }.map { String($0, radix: 16) }
    }
}
