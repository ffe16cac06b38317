// ClusterAssignment.swift: works out which cluster each process belonged to.
//
// One set of logs can cover several clusters. An operator who restores a snapshot, forces a new cluster or wipes every
// member begins a new history, which reuses the old one's terms and revisions and often its IDs. Comparing the two as
// if they were one would invent elections and data loss, so we number the clusters and label each process with one:
//
//     m1   |== cluster 0 ==|     |== restored: cluster 1 ==|  |== restarted: cluster 1 ==
//     m2   |== cluster 0 ==|      |== restored: cluster 1 ===============================
//     m3   |== cluster 0 =============================|            |== empty: cluster 1 ==
//
// We can't just cut the logs at some time, because the old cluster may keep running. Instead, we go by the data that a
// process started with, and by the leader that it followed. A trace gives us the same facts, so this covers those too.
//
// READ NEXT  MessagePattern.swift

/// Where a process's data came from.
package enum DataOrigin {
    /// It's the member's own data from before a restart, or we don't know.
    case kept
    case empty
    case restored
    /// The member kept its data, but dropped all other members because of `--force-new-cluster`.
    case forced
}

/// The processes that share one history.
package struct LoggedCluster {
    /// What the cluster began with. It's `kept` for the first one, which may be older than the sources.
    package let origin: DataOrigin
    package fileprivate(set) var runs: [ProcessRun] = []

    init(origin: DataOrigin) { self.origin = origin }

    /// The line in which the first of these processes became the leader. Nil if none of them did.
    var firstVictory: Fact? { runs.flatMap(\.victories).min { $0.time < $1.time } }

    /// The processes that began the cluster, as opposed to those that restarted or joined it later. Sorted by start.
    package var founders: [ProcessRun] {
        // A process without data can just as well be a new member, unless it was there before the first leader.
        let deadline = origin == .empty ? firstVictory?.time : nil
        return runs.filter { $0.origin == origin && $0.start <= deadline ?? .infinity }.sorted { $0.start < $1.start }
    }
}

extension Evidence {
    /// We assume that a process uses restored data if it starts within this many seconds of a restore command.
    private static let maxSecondsAfterRestore = 60.0

    /// Fills in `clusters`, and labels every run and its facts. The runs must already have their names.
    mutating func assignClusters() {
        for run in runs { run.origin = origin(of: run) }

        // A follower belongs to its leader's cluster, so the leader has to go first.
        for run in runs.sorted(by: { $0.assignmentTime < $1.assignmentTime }) {
            let number = existingCluster(of: run) ?? clusters.count
            if number == clusters.count { clusters.append(LoggedCluster(origin: run.origin)) }
            clusters[number].runs.append(run)
            run.cluster = number
            for fact in run.facts + run.warnings { fact.cluster = number }
        }
    }

    /// The processes in older clusters that still had a leader once this cluster had one too.
    package func rivals(ofCluster number: Int) -> [ProcessRun] {
        guard let victory = clusters[number].firstVictory else { return [] }
        return runs.filter { $0.cluster < number && $0.hadLeader(after: victory.time) }
    }

    // MARK: - Where the data came from

    private func origin(of run: ProcessRun) -> DataOrigin {
        // Our server says so, in both its log and its trace.
        if let start = run.facts(of: [.launched, .storeOpened]).compactMap({ $0["start"] }).first {
            switch start {
            case "founded", "joined": return .empty
            case "restored": return .restored
            case "forced": return .forced
            default: return .kept
            }
        }

        // Go etcd's message begins with "starting" for a new member, "restarting" for one that has data, or "forcing".
        if let identity = run[.identified].first {
            if identity.message.hasPrefix("forcing") { return .forced }
            let isEmpty = run.setting("member-initialized").map { $0 == "false" }
            if isEmpty ?? identity.message.hasPrefix("starting") { return .empty }
        }
        return wasRestored(run) ? .restored : .kept
    }

    private func wasRestored(_ run: ProcessRun) -> Bool {
        // A restore writes a new Raft log with one entry per member, all in term 1 and already applied.
        if let startup = run[.raftStarted].first {
            return startup["term"] == "1" && startup["applied"] != "0" && startup["applied"] == startup["index"]
        }

        // Without that line, we go by the operator's terminal. A live member's run doesn't begin when its process did.
        let recentOutput = self[.output].between(run.start - Self.maxSecondsAfterRestore, run.start)
        return run[.status].isEmpty && !recentOutput.mentioning("restored snapshot").isEmpty
    }

    // MARK: - Choosing a cluster

    /// Returns the number of the cluster that this process took part in, or nil if it began a new one.
    private func existingCluster(of run: ProcessRun) -> Int? {
        // The user may have given us both the log and the trace of one process.
        if let number = lastCluster(with: run.isSameProcess) { return number }

        let ownCluster = lastCluster { $0.member == run.member }
        let leaderID = run[.leaderSeen].first?.peer
        let leaderCluster = run.isOwnFirstLeader ? nil : lastCluster { $0.id == leaderID }
        switch run.origin {
        case .forced:
            return nil
        case .restored:
            return clusterRestored(with: run)
        case .empty:
            // A member that has lost its data can't win an election against members that still have theirs. If it
            // knew a leader before and now wins anyway, a majority has started over. Otherwise it's (re)joining.
            let hadLeader = lastCluster { $0.member == run.member && !$0[.leaderSeen].isEmpty } != nil
            if hadLeader, run.isOwnFirstLeader { return nil }
            return leaderCluster ?? clusters.count - 1
        case .kept:
            return [ownCluster, leaderCluster].compactMap { $0 }.max() ?? clusters.count - 1
        }
    }

    /// Finds the cluster of the members that were restored together with this one. Nil if we haven't seen any yet.
    private func clusterRestored(with run: ProcessRun) -> Int? {
        let clusterID = run.setting("cluster-id")
        let candidate = clusters.lastIndex { cluster in
            cluster.origin == .restored && cluster.runs[0].setting("cluster-id") == clusterID
        }
        guard let candidate else { return nil }

        // Repeating a restore gives the same IDs again. But a cluster has only one first leader, and each member only
        // finds it once.
        let runsWithLeader = clusters[candidate].runs.filter { !$0[.leaderSeen].isEmpty }
        let isRepeat = runsWithLeader.contains { run.isOwnFirstLeader || $0.member == run.member }
        return isRepeat ? nil : candidate
    }

    private func lastCluster(with isMatch: (ProcessRun) -> Bool) -> Int? {
        clusters.lastIndex { $0.runs.contains(where: isMatch) }
    }
}

extension ProcessRun {
    /// The lines in which this process became the leader.
    fileprivate var victories: [Fact] { self[.leaderSeen].filter { $0.peer == id } }

    fileprivate var isOwnFirstLeader: Bool { facts.first { $0.kind == .leaderSeen }?.peer == id }

    /// When the process found its first leader. For the leader itself we use its start, so that it sorts first.
    fileprivate var assignmentTime: Double {
        if isOwnFirstLeader { return start }
        return facts.first { $0.kind == .leaderSeen }?.time ?? end
    }

    /// Whether the process was still running after `time`, and had a leader then or later.
    fileprivate func hadLeader(after time: Double) -> Bool {
        guard end > time else { return false }
        let changes = facts(of: [.leaderSeen, .leaderLost, .campaign, .wasRemoved])
        if changes.last(before: time)?.kind == .leaderSeen { return true }
        return changes.between(time, .infinity).contains { $0.kind == .leaderSeen }
    }

    fileprivate func isSameProcess(as other: ProcessRun) -> Bool {
        let isSimultaneous = start < other.end && other.start < end
        return isSimultaneous && member == other.member && id == other.id && origin == other.origin
    }
}
