// ClusterOverview.swift: which cluster this is, who belongs to it, and who is healthy.
//
// Everything here must be shown by a source. A member without a log is neither healthy nor broken: it is UNSEEN.
//
// READ NEXT  Remedy.swift

import Evidence

struct ClusterOverview {
    /// The ID that most sources have. Nil if none tells it, or if two are equally frequent.
    let cluster: String?
    /// The IDs of the voters in the newest configuration. Empty if no source lists them.
    let voters: [String]
    /// The last run of each member that has a leader, belongs to this cluster, and can be reached.
    let healthy: [String: ProcessRun]
    /// The members that belong to the cluster, as far as the sources mention them.
    let members: [String]
    let membersWithoutLogs: [String]
    /// Whether `members` is known to be complete.
    let hasMemberList: Bool

    init(_ evidence: Evidence) {
        let runs = Dictionary(evidence.runs.map { ($0.member, $0) }) { $1 }
        let stores = evidence.stores.filter { !$0.cluster.isEmpty }
        let ids = runs.values.compactMap { $0.setting("cluster-id") } + stores.map(\.cluster)
        let counts = Dictionary(grouping: ids) { $0 }.mapValues(\.count)
        let most = counts.filter { $0.value == counts.values.max() }
        let cluster = most.count == 1 ? most.first?.key : nil
        let own = runs.values.filter { [nil, cluster].contains($0.setting("cluster-id")) }

        // A start replays old configurations, so only a member that has caught up knows the newest one.
        let informed = own.filter { !$0[.leaderSeen].isEmpty || !$0[.status].isEmpty }
        let configuration = informed.flatMap { $0[.configuration] }.sortedByTime.last
        voters = configuration?.ids("voters") ?? stores.last { $0.cluster == cluster }?.voters ?? []
        let removed = evidence[.memberRemoved].map { evidence.name(of: $0.peer) }
        let peers = [.peerActive, .peerFailed, .leaderSeen, .voteRequested].flatMap { evidence[$0].map(\.peer) }
        let mentioned = Set(peers).map(evidence.name(of:)) + evidence.members + evidence.peerURLs.keys
        members =
            voters.isEmpty
            ? Set(mentioned).subtracting(removed + [""]).sorted() : voters.map(evidence.name(of:)).sorted()
        membersWithoutLogs = members.filter { runs[$0] == nil }
        hasMemberList = !voters.isEmpty || (!runs.isEmpty && runs.values.allSatisfy { !$0[.launched].isEmpty })
        // A removed member loses all its connections, which is no evidence about the others.
        let witnesses = own.filter { [members] in $0.isRunning && members.contains($0.member) }
        let working = own.filter { run in run.hasLeader && !witnesses.contains { $0.hasLost(run) } }
        self.cluster = cluster
        healthy = Dictionary(uniqueKeysWithValues: working.map { ($0.member, $0) })
    }

    var isHealthy: Bool { hasMemberList && members.allSatisfy { healthy[$0] != nil } }

    /// What is missing to compare all members.
    var missingEvidence: [String] {
        (membersWithoutLogs.isEmpty ? [] : ["logs from \(membersWithoutLogs.asEnglishList)"])
            + (hasMemberList ? [] : ["the member list"])
    }
}

extension ProcessRun {
    fileprivate var isRunning: Bool { exitError == nil && facts(of: [.stopping, .wasRemoved]).isEmpty }

    /// Whether it was running and had a leader when its record ends.
    fileprivate var hasLeader: Bool {
        guard isRunning, let last = facts(of: [.leaderSeen, .leaderLost, .campaign, .status]).last
        else { return false }
        return last.kind == .leaderSeen || (last.kind == .status && !last.lacksLeader)
    }

    /// A member that is cut off misses all others. Its report counts only if the other one has been silent since.
    fileprivate func hasLost(_ other: ProcessRun) -> Bool {
        let reports = facts(of: [.peerActive, .peerFailed]).filter { $0.peer == other.id && $0.time >= other.start }
        guard let since = reports.reversed().prefix(while: { $0.kind == .peerFailed }).last else { return false }
        // The prober repeats an old error once more after the connection is back.
        let back = reports.last { $0.kind == .peerActive }?.time ?? 0
        if since.mentions(["prober", "health check"]), reports[reports.count - 1].time < back + 5 { return false }
        return hasLeader || other.end < since.time + 1
    }
}

extension Fact {
    /// The IDs in one list of a configuration. Raft prints them as decimal numbers.
    func ids(_ list: String) -> [String] {
        (self[list] ?? "").split(separator: " ").compactMap { UInt64($0) }.map { String($0, radix: 16) }
    }
}
