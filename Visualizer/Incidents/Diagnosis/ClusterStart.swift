// ClusterStart.swift: how a new cluster relates to the ones before it.
//
// A restore doesn't always cost anything. That depends on what became of the old cluster:
//
//     old  ==========|                 old  ====================         old  ======|       |======
//     new              |========       new        |======|               new          |===|
//          replaced: its later              survived: the new one             abandoned: the old one
//          writes are lost                  only lacks those writes           carried on instead
//
// If the traces have both clusters, they've already answered this (ClusterBoundary.swift), and we take their answer.
// Logs have less to go by. So they only call a write lost if they show the end of every old member, and no sign that
// one came back. Otherwise we say that the new cluster lacks it, which is true either way.
//
// READ NEXT  NewClusterChecks.swift

import Drawing
import Evidence
import History
import KnownMessages

/// The beginning of a new cluster, and how it relates to the other clusters in the sources.
struct ClusterStart {
    /// Times that are closer than this many seconds tell us nothing, because clocks can differ by that much.
    private static let timeTolerance = 0.1

    let number: Int
    let origin: DataOrigin
    /// What the traces say about it. Nil unless they also have an earlier cluster to compare it with.
    let traced: RunCluster?
    /// The processes that began it, sorted by start time. Never empty.
    let founders: [LoggedProcess]
    /// The numbers of the clusters that its founders belonged to before.
    let predecessors: Set<Int>
    /// The last processes of the members that ended up in an older cluster.
    let leftBehind: [LoggedProcess]
    private let evidence: Evidence

    /// Nil if the sources don't show the cluster's beginning.
    init?(ofCluster number: Int, in evidence: Evidence) {
        let cluster = evidence.clusters[number]
        founders = cluster.founders
        guard cluster.origin != .kept, !founders.isEmpty else { return nil }
        self.number = number
        self.evidence = evidence
        origin = cluster.origin
        traced = cluster.traced?.number == 1 ? nil : cluster.traced

        // If the founders have new names, assume that their data came from the cluster before them.
        let previousProcesses = founders.compactMap { founder in
            evidence.processes.last { $0.member == founder.member && $0.cluster < number && $0.start < founder.start }
        }
        predecessors = Set(previousProcesses.isEmpty ? [number - 1] : previousProcesses.map(\.cluster))
        leftBehind = evidence.lastProcessByMember.values.filter { $0.cluster < number }
    }

    var time: Double { founders[0].start }
    var timeOfDay: String { founders[0].events[0].timeOfDay }
    var names: String { founders.members.asEnglishList }

    var hadLeader: Bool { processes.contains(where: \.hadLeader) }

    private var processes: [LoggedProcess] { evidence.clusters[number].processes }
    private var olderProcesses: [LoggedProcess] { evidence.processes.filter { $0.cluster < number } }

    /// Whether the event is from the cluster that this one replaced. For a client's output, we can only go by the time.
    func follows(_ event: LoggedEvent) -> Bool {
        guard let cluster = event.cluster else { return event.time < time }
        return predecessors.contains(cluster) && event.time < time
    }

    /// The lines that show how the founders started.
    var citations: [[LoggedEvent]] {
        let lines = founders.compactMap { process in
            process.events.first { $0["start"] != nil } ?? process[.raftStarted].first ?? process.events.first
        }
        return [founders[0][.identified], lines, founders[0][.storeOpened].filter { $0["start"] == nil }]
    }

    // MARK: - What became of the old cluster

    /// The processes in older clusters that had a leader while this one did.
    var rivals: [LoggedProcess] {
        if let traced, traced.concurrentClusters.isEmpty { return [] }
        return evidence.rivals(ofCluster: number)
    }

    /// Whether this cluster came to nothing, and an earlier one carried on instead.
    var isAbandoned: Bool {
        if let traced { return traced.isAbandoned }
        guard hadLeader else { return wasOutlived }

        let end = processes.map(\.end).max() ?? time
        let returned = olderProcesses.filter { $0.start > end }
        return Set(returned.members).isSuperset(of: processes.members)
    }

    /// Whether this cluster has none of the old one's members, which kept running. A restore drill looks like that.
    var isBesideOldCluster: Bool {
        let sharesMembers = olderProcesses.members.contains(where: processes.members.contains)
        return !sharesMembers && !rivals.isEmpty
    }

    /// Whether the logs leave it open that this is a drill: an older cluster with other members isn't seen to stop.
    var mayBeDrill: Bool {
        guard traced == nil else { return false }

        // Members that were themselves just restored are more likely part of the same, botched, recovery.
        let running = leftBehind.filter { $0.isRunning && $0.origin != .restored }
        return running.contains { old in
            !evidence.clusters[old.cluster].processes.members.contains(where: processes.members.contains)
        }
    }

    /// Whether the logs leave it open that an old member still has the writes that this cluster lacks.
    var mayOldDataRemain: Bool {
        if wasOutlived { return true }

        // Every old member that we know of must have stopped, or have started again with other data. That goes
        // for all earlier clusters, because the one that this took over from may itself have been a drill.
        let oldProcesses = olderProcesses.filter { predecessors.contains($0.cluster) }
        let endedMembers = evidence.lastProcessByMember.values.filter { $0.cluster >= number || !$0.isRunning }.members
        let oldMembers = olderProcesses.members + oldProcesses.flatMap { $0.peers(in: evidence) }
        if !oldMembers.allSatisfy(endedMembers.contains) { return true }

        // If the operator went back to the old directories, the logs may show no more than an ordinary restart.
        let restarts = evidence.processes.filter { $0.origin == .kept && $0.start > time }
        return restarts.contains { restart in
            let oldProcess = oldProcesses.last { $0.member == restart.member }
            return !founders.contains { $0 === restart } && oldProcess?.mayHaveLeftData(for: restart) == true
        }
    }

    /// Whether an earlier cluster was still running after this one had begun.
    private var wasOutlived: Bool {
        let wasTurnedAway = processes.contains { $0.exitError?.entry?.name == "restored-beside-old" }
        return wasTurnedAway || olderProcesses.contains { $0.end > time + Self.timeTolerance }
    }
}

extension LoggedProcess {
    /// The names of the members that this process was connected to, except those that it knows were removed.
    fileprivate func peers(in evidence: Evidence) -> [String] {
        let removedIDs = evidence[.memberRemoved].filter { $0.cluster == cluster }.map(\.peer)
        return self[.peerActive].map(\.peer).filter { !removedIDs.contains($0) }.map(evidence.name(of:))
    }

    /// Whether a later process can have started with the data that this one stopped with.
    fileprivate func mayHaveLeftData(for later: LoggedProcess) -> Bool {
        guard mayShareClusterID(with: later) else { return false }
        guard let finalRevision, let found = later.initialRevision else { return true }
        return finalRevision == found
    }
}

extension [LoggedProcess] {
    /// The sorted names of these processes' members, without duplicates.
    var members: [String] { Set(map(\.member)).sorted() }
}
