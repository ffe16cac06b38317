// TimelineClusters.swift: adds restores, forced clusters and fresh starts to a timeline, and says what they cost.
//
//     A restore lost 2 acknowledged writes. Writes were unavailable for about 1.4 s.
//
//                   the backup ends here              cluster 2: n1 restored to revision 3
//     clusters   [ cluster 1   :                 ]    [ cluster 2                          ]
//     n1         [ LEADER      :                 ][ down ][ LEADER                         ]
//     requests      | put a 1  :  | put b 2 (lost)
//
// `WholeRun` has already joined the clusters' members into lanes, and `RunCluster` knows which writes are lost. Here we
// name the lanes, mark the boundaries and choose the headline.
//
// READ NEXT  TimelineRequests.swift

import History
import Identifiers
import Trace

/// One of the clusters on a timeline.
struct TimelineCluster {
    let run: RunSummary
    let clusterStates: [Interval<ClusterState>]
    /// The user's request, narrowed to this cluster and using the names of the timeline's lanes.
    let request: DiagramRequest
    let names: MemberNames
    /// Whether `draw` takes an episode's number to mean this cluster's. Only then do we show the numbers.
    let isNumbered: Bool
    /// Whether its requests could be mistaken for those of another cluster on the timeline.
    let needsLabel: Bool
    private let lineage: [RunCluster]

    var history: CausalHistory { run.history }

    init(_ cluster: WholeRun.Cluster, of wholeRun: WholeRun, _ request: DiagramRequest) {
        var narrowed = request
        narrowed.history = cluster.history
        let hasOthers = wholeRun.clusters.count > 1
        if hasOthers { narrowed.names = MemberNames(wholeRun).forMembers(of: cluster) }

        run = cluster.summary
        clusterStates = cluster.clusterStates
        self.request = narrowed
        names = narrowed.names.withoutDomains
        lineage = cluster.history.clusters.lineage
        isNumbered = cluster.history.cluster == request.history.cluster
        needsLabel = hasOthers && cluster.history.cluster.map(cluster.history.clusters.isEasilyConfused) == true
    }

    /// What became of an acknowledged write, if a later cluster didn't inherit it.
    func fate(ofRevision revision: Revision?) -> WriteFate? {
        guard let revision, let number = history.cluster?.number else { return nil }
        if history.cluster?.isAbandoned == true, history.cluster?.isBesideOldCluster == false {
            return lineage.first.map { .missing(fromCluster: $0.number) }
        }

        let heir = lineage.first { $0.lostWrites?.contains(revision, ofCluster: number) == true }
        guard let heir else { return nil }
        return heir.lostWrites?.mayRemainElsewhere == true ? .missing(fromCluster: heir.number) : .lost
    }
}

/// Why an acknowledged write isn't in the cluster that's in use at the end.
enum WriteFate: Equatable {
    case lost
    /// Its own cluster was still running or was set aside, so it may not be too late to get the write from there.
    case missing(fromCluster: Int)

    var label: String {
        switch self {
        case .lost: "lost"
        case .missing(let number): "not in cluster \(number)"
        }
    }
}

extension [RunCluster] {
    fileprivate func isEasilyConfused(_ cluster: RunCluster) -> Bool {
        let ranAtOnce =
            contains { $0.concurrentClusters.contains(cluster.number) } || !cluster.concurrentClusters.isEmpty
        return ranAtOnce || cluster.isAbandoned
    }
}

extension Timeline {
    // MARK: - Boundaries

    /// Gives each cluster a bar and flags its start. Clusters that ran at once end up in different rows.
    mutating func addClusters(of run: WholeRun) {
        var packer = RowPacker(maxRows: .max)
        for cluster in run.clusters {
            guard let info = cluster.history.cluster else { continue }
            let name = "cluster \(info.number)"
            let memberNames = Set(cluster.history.members.compactMap { cluster.history.names[$0] })
            let members = memberNames.sorted().map { Typography.printable($0) }.joined(separator: ", ")
            let bar = Bar(labels: ["\(name) (\(members))", name, "\(info.number)"], style: Palette.cluster)
            for period in cluster.activePeriods where isVisible(period) {
                let row = packer.place(Double(period.start)...Double(period.end)) ?? 0
                if row == clusterLanes.count { clusterLanes.append(Lane(label: row == 0 ? "clusters" : "", bars: [])) }
                clusterLanes[row].bars.append(Interval(period.start, period.end, bar))
            }

            guard let beginning = info.shortBeginning else { continue }
            notes.append(Note(time: cluster.start, text: "\(name): \(beginning)", rank: .flag, startsCluster: true))
        }
        for row in clusterLanes.indices { clusterLanes[row].bars.sort { $0.start < $1.start } }
    }

    /// Marks the last write that made it into a backup of this cluster. Traces don't record when the backup was taken.
    mutating func addBackupMarkers(in cluster: TimelineCluster) {
        let heirs = cluster.history.clusters.filter { $0.source != nil && $0.source == cluster.history.cluster?.number }
        var marked: Set<Revision> = []
        for heir in heirs {
            guard let revision = heir.backupRevisions.first, marked.insert(revision).inserted else { continue }
            guard let time = cluster.run.moment(ofRevision: revision) else { continue }
            let owner =
                heirs.contains { $0.backupRevisions != heir.backupRevisions } ? "cluster \(heir.number)'s" : "the"
            let data = owner + (heir.start == .restored ? " backup" : " older data")
            let text = "\(data) ends here, at revision \(revision)"
            notes.append(Note(time: time, text: text, color: .entry, rank: .flag, marksBackup: true))
        }
    }

    // MARK: - The heading

    /// Replaces the headline about leaders with one about the restore, unless the user has zoomed in on something else.
    mutating func describeClusters(of run: WholeRun) {
        let clusters = run.clusters[0].history.clusters
        let subject = clusters.lineage.first { $0.number > 1 } ?? clusters[clusters.count - 1]
        if range.contains(run.clusters[subject.number - 1].start) {
            title = clusters.headline(about: subject, hadOutage: !outages.isEmpty) + availabilitySummary
        }

        // The flags say how the other clusters began, but not that they overlapped.
        let overlaps = clusters.filter { $0.number != subject.number }.compactMap(\.overlap)
        let sentences = [subject.boundary].compactMap(\.self) + overlaps.suffix(Self.maxListedOverlaps)
        boundary = sentences.joined(separator: " ")
    }

    private static let maxListedOverlaps = 2
}
