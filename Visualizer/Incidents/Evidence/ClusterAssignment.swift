// ClusterAssignment.swift: works out which cluster each process belonged to.
//
// One set of logs can cover several clusters. An operator who restores a snapshot, forces a new cluster, wipes every
// member or puts back old copies of their directories begins a new history, which reuses the old one's terms and
// revisions and often its IDs. Comparing the two as if they were one would invent elections and data loss, so we number
// the clusters and label each process with one:
//
//     m1   |== cluster 0 ==|     |== restored: cluster 1 ==|  |== restarted: cluster 1 ==
//     m2   |== cluster 0 ==|      |== restored: cluster 1 ===============================
//     m3   |== cluster 0 =============================|            |== empty: cluster 1 ==
//
// For a process with a trace, we take the answer that the timeline uses (ClusterGrouping.swift), which comes from
// messages and Raft log entries. The server's logs have neither, so they need rules of their own. We can't just cut
// them at some time, because the old cluster may keep running. Instead, we go by the data that a process started with,
// and by the leader that it followed.
//
// READ NEXT  MessagePattern.swift

package import History
import Trace

/// Where a process's data came from.
package enum DataOrigin {
    /// It's the member's own data from before a restart, or we don't know.
    case kept
    case empty
    case restored
    /// The member kept its data, but dropped all other members because of `--force-new-cluster`.
    case forced
    /// The members restarted as usual, but not with the data that they had stopped with. A process can't know that
    /// about itself, so only a cluster has this origin.
    case replaced
}

/// The processes that share one history.
package struct LoggedCluster {
    /// What the cluster began with. It's `kept` for the first one, which may be older than the sources.
    package let origin: DataOrigin
    package fileprivate(set) var processes: [LoggedProcess] = []
    /// What the traces say about it. Nil if none of its processes has a trace.
    package fileprivate(set) var traced: RunCluster?

    init(origin: DataOrigin) { self.origin = origin }

    /// The line in which the first of these processes became the leader. Nil if none of them did.
    var firstVictory: LoggedEvent? { processes.flatMap(\.victories).min { $0.time < $1.time } }

    /// The processes that began the cluster, as opposed to those that restarted or joined it later. Sorted by start.
    package var founders: [LoggedProcess] {
        // A process that has no data or simply restarted was only a founder if it was there before the first leader.
        let isEvident = origin == .restored || origin == .forced
        let deadline = isEvident ? nil : firstVictory?.time
        let candidates = processes.filter { origin == .replaced || $0.origin == origin }
        return candidates.filter { $0.start <= deadline ?? .infinity }.sorted { $0.start < $1.start }
    }
}

extension Evidence {
    /// We assume that a process uses restored data if it starts within this many seconds of a restore command.
    private static let maxSecondsAfterRestore = 60.0

    /// Fills in `clusters`, and labels every process and its events. The processes must already have their names.
    mutating func assignClusters() {
        for process in processes { process.origin = origin(of: process) }

        // The user may have given us both the log and the trace of one process.
        let tracedProcesses = processes.filter { $0.tracedCluster != nil }
        for process in processes where process.tracedCluster == nil {
            process.tracedCluster = tracedProcesses.first(where: process.isSameProcess)?.tracedCluster
        }

        // A follower belongs to its leader's cluster, so the leader has to go first.
        for process in processes.sorted(by: { $0.assignmentTime < $1.assignmentTime }) {
            let number = process.tracedCluster.map { place(process, in: $0) } ?? placeByLogs(process)
            clusters[number].processes.append(process)
            process.cluster = number
            for event in process.events + process.warnings { event.cluster = number }
        }
    }

    /// The processes in older clusters that still had a leader once this cluster had one too.
    package func rivals(ofCluster number: Int) -> [LoggedProcess] {
        guard let victory = clusters[number].firstVictory else { return [] }

        // An old member that was only started again after this cluster's last sign of life is no rival.
        let end = clusters[number].processes.map(\.end).max() ?? victory.time
        return processes.filter { $0.cluster < number && $0.start < end && $0.hadLeader(after: victory.time) }
    }

    // MARK: - Where the data came from

    private func origin(of process: LoggedProcess) -> DataOrigin {
        // Our server says so, in both its log and its trace.
        if let start = process.events(of: [.launched, .storeOpened]).compactMap({ $0["start"] }).first {
            switch start {
            case "founded", "joined": return .empty
            case "restored": return .restored
            case "forced": return .forced
            default: return .kept
            }
        }

        // Go etcd's message begins with "starting" for a new member, "restarting" for one that has data, or "forcing".
        if let identity = process[.identified].first {
            if identity.message.hasPrefix("forcing") { return .forced }
            let isEmpty = process.setting("member-initialized").map { $0 == "false" }
            if isEmpty ?? identity.message.hasPrefix("starting") { return .empty }
        }
        return wasRestored(process) ? .restored : .kept
    }

    private func wasRestored(_ process: LoggedProcess) -> Bool {
        // A restore writes a new Raft log with one entry per member, all in term 1 and already applied.
        if let startup = process[.raftStarted].first {
            return startup["term"] == "1" && startup["applied"] != "0" && startup["applied"] == startup["index"]
        }

        // Without that line, we go by the operator's terminal. A live member doesn't say when its process began.
        let recentOutput = self[.output].between(process.start - Self.maxSecondsAfterRestore, process.start)
        return process[.status].isEmpty && !recentOutput.mentioning("restored snapshot").isEmpty
    }

    // MARK: - Choosing a cluster

    /// Returns the number of the cluster that stands for a traced one, and adds it if it's new.
    private mutating func place(_ process: LoggedProcess, in traced: RunCluster) -> Int {
        if let number = clusters.firstIndex(where: { $0.traced?.number == traced.number }) { return number }

        // We may already know this cluster from the logs of processes without a trace.
        let origin = DataOrigin(traced)
        let logged = existingCluster(of: process).flatMap { clusters[$0].traced == nil ? $0 : nil }
        let number: Int
        if let logged, origin == .kept || origin == clusters[logged].origin {
            number = logged
        } else {
            number = addCluster(origin == .kept ? process.originOfNewCluster : origin)
        }
        clusters[number].traced = traced
        return number
    }

    /// Returns the number of the cluster that a process without a trace belongs to, and adds it if it's new.
    private mutating func placeByLogs(_ process: LoggedProcess) -> Int {
        existingCluster(of: process) ?? addCluster(process.originOfNewCluster)
    }

    private mutating func addCluster(_ origin: DataOrigin) -> Int {
        clusters.append(LoggedCluster(origin: origin))
        return clusters.count - 1
    }

    /// Returns the number of the cluster that this process took part in, or nil if it began a new one.
    private func existingCluster(of process: LoggedProcess) -> Int? {
        // A process can be in the sources twice, such as in its log file and in the journal.
        if let number = lastCluster(with: process.isSameProcess) { return number }

        let leaderCluster = process.isOwnFirstLeader ? nil : clusterOfFirstLeader(of: process)
        switch process.origin {
        case .forced:
            return nil
        case .restored:
            return clusterRestored(with: process)
        case .empty:
            // A member that has lost its data can't win an election against members that still have theirs. If it
            // knew a leader before and now wins anyway, a majority has started over. Otherwise it's (re)joining.
            let hadLeader = lastCluster { $0.member == process.member && $0.hadLeader } != nil
            if hadLeader, process.isOwnFirstLeader { return nil }
            return leaderCluster ?? clusters.count - 1
        case .kept, .replaced:
            // The same goes for a member whose data has become older. If it wins, the others went back in time too.
            let previous = resumedProcess(by: process)
            if let previous, process.isOwnFirstLeader, process.hasOlderData(than: previous) { return nil }
            return [previous?.cluster, leaderCluster].compactMap { $0 }.max() ?? clusters.count - 1
        }
    }

    private func clusterOfFirstLeader(of process: LoggedProcess) -> Int? {
        let leaderID = process[.leaderSeen].first?.peer

        // Several clusters can have a member with that ID. We want the one in which it led most recently.
        let leaders = assignedProcesses.filter { $0.id == leaderID && !$0.victories.isEmpty }
        return leaders.last?.cluster ?? lastCluster { $0.id == leaderID }
    }

    /// The earlier process whose data directory a restarted one has. That's normally the member's previous process, but
    /// an operator may also give up on a restore and go back to the old directory.
    private func resumedProcess(by process: LoggedProcess) -> LoggedProcess? {
        // A process that never knew a leader left its data as it found it, so it tells us nothing new.
        let ownProcesses = assignedProcesses.filter { $0.member == process.member }
        let candidates = ownProcesses.filter { $0.hadLeader && $0.mayShareClusterID(with: process) }
        guard let latest = candidates.last else { return ownProcesses.last }
        guard let found = process.initialRevision, let left = latest.finalRevision, found != left else { return latest }

        // The revision isn't the one that the member last stopped at. See whether it left an earlier cluster there.
        let lastProcessesByCluster = Dictionary(candidates.map { ($0.cluster, $0) }) { _, later in later }
        let matches = lastProcessesByCluster.values.filter { $0.finalRevision == found }
        return matches.max { $0.start < $1.start } ?? latest
    }

    /// Finds the cluster of the members that were restored together with this one. Nil if we haven't seen any yet.
    private func clusterRestored(with process: LoggedProcess) -> Int? {
        let clusterID = process.setting("cluster-id")
        let candidate = clusters.lastIndex { cluster in
            cluster.origin == .restored && cluster.processes[0].setting("cluster-id") == clusterID
        }
        guard let candidate else { return nil }

        // Repeating a restore gives the same IDs again. But a cluster has only one first leader, and each member only
        // finds it once.
        let processesWithLeader = clusters[candidate].processes.filter(\.hadLeader)
        let isRepeat = processesWithLeader.contains { process.isOwnFirstLeader || $0.member == process.member }
        return isRepeat ? nil : candidate
    }

    /// The processes that already have a cluster, sorted by start time.
    private var assignedProcesses: [LoggedProcess] { clusters.flatMap(\.processes).sorted { $0.start < $1.start } }

    private func lastCluster(with isMatch: (LoggedProcess) -> Bool) -> Int? {
        clusters.lastIndex { $0.processes.contains(where: isMatch) }
    }
}

extension DataOrigin {
    fileprivate init(_ cluster: RunCluster) {
        // The traces' first cluster didn't take the place of any that they know of.
        let isFirst = cluster.number == 1
        switch cluster.start {
        case .restored: self = .restored
        case .forced: self = .forced
        case .founded: self = isFirst ? .kept : .empty
        case .joined, .restarted, .unknown: self = isFirst ? .kept : .replaced
        }
    }
}

extension LoggedProcess {
    /// The revision of a database that has never been written to.
    private static let emptyRevision = 1

    /// The origin of a cluster that begins with this process.
    fileprivate var originOfNewCluster: DataOrigin { origin == .kept ? .replaced : origin }

    /// Whether both have the same cluster ID. We give an unknown ID the benefit of the doubt.
    package func mayShareClusterID(with other: LoggedProcess) -> Bool {
        guard let id = setting("cluster-id"), let otherID = other.setting("cluster-id") else { return true }
        return id == otherID
    }

    /// Whether this process, which elected itself, started with less than an earlier one had saved.
    fileprivate func hasOlderData(than earlier: LoggedProcess) -> Bool {
        // A crash can lose the last things that a process did, so only a clean stop shows what it had saved.
        guard !earlier[.stopping].isEmpty else { return false }

        // A member never goes back to an earlier term, so it can't win one that it has already seen.
        let lastTerm = earlier[.leaderSeen].last?.number("term") ?? 0
        if let term = victories.first?.number("term"), term <= lastTerm { return true }

        // The database is only saved every so often, and for the last time just before this line.
        guard !earlier[.revisionSeen].mentioning("closed etcd server").isEmpty else { return false }

        // An empty database proves nothing, since a member that has lost only that file refills it from the WAL.
        guard let initialRevision, initialRevision > Self.emptyRevision else { return false }
        return earlier.events(of: LoggedEvent.Kind.withRevision).contains { $0.revision ?? 0 > initialRevision }
    }

    /// The lines in which this process became the leader.
    fileprivate var victories: [LoggedEvent] { self[.leaderSeen].filter { $0.peer == id } }

    fileprivate var isOwnFirstLeader: Bool { events.first { $0.kind == .leaderSeen }?.peer == id }

    /// When the process found its first leader. For the leader itself we use its start, so that it sorts first.
    fileprivate var assignmentTime: Double {
        if isOwnFirstLeader { return start }
        return events.first { $0.kind == .leaderSeen }?.time ?? end
    }

    /// Whether the process was still running after `time`, and had a leader then or later.
    fileprivate func hadLeader(after time: Double) -> Bool {
        guard end > time else { return false }
        let changes = events(of: [.leaderSeen, .leaderLost, .campaign, .wasRemoved])
        if changes.last(before: time)?.kind == .leaderSeen { return true }
        return changes.between(time, .infinity).contains { $0.kind == .leaderSeen }
    }

    fileprivate func isSameProcess(as other: LoggedProcess) -> Bool {
        let isSimultaneous = start < other.end && other.start < end
        return isSimultaneous && member == other.member && id == other.id && origin == other.origin
    }
}
