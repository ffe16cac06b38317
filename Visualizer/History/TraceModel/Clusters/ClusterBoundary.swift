// ClusterBoundary.swift: how each cluster of a run began, and how it relates to the ones before it.
//
// A history only ever has the events of one cluster. This is the one place that looks at several. It works out which
// old clusters a new one replaced, whether they ran at the same time, and whether the operator later gave up on it.
//
// Clusters usually exchange no messages, so we have to compare their members' wall clocks. That affects what we say
// about them, and which one is drawn by default.
//
// READ NEXT  LostWrites.swift

package import Identifiers
package import Trace

/// One of the clusters in a run.
package struct RunCluster: Hashable, Sendable {
    /// Where `--force-new-cluster` left a member as the only voter.
    struct ForcedMember: Hashable, Sendable {
        let member: MemberID
        /// The index of the last removal.
        let index: LogIndex
    }

    /// Times that are closer than this many nanoseconds tell us nothing. Clocks can differ by that much, and a killed
    /// member can lose that much of its trace.
    static let timeTolerance: Int64 = 100_000_000

    /// Its position in the run, counting from 1.
    package let number: Int
    /// How it began. See `MemberLife.start`.
    package let start: TraceStart
    /// The members that have a trace, in alphabetical order.
    package let names: [String]
    /// The member that `start` is about.
    package let firstName: String
    /// When its first member started, by that member's wall clock.
    let startTime: Int64
    /// The boots that belong to it.
    let boots: Set<TraceOrigin>

    /// For a restore, the revision of the backup. There are several if the members were restored from different ones.
    package fileprivate(set) var backupRevisions: [Revision] = []
    /// The revision that `--bump-revision` raised it to.
    package fileprivate(set) var bumpedRevision: Revision?
    fileprivate(set) var forcedAt: ForcedMember?
    /// Nil unless the traces show a change that it didn't inherit.
    package fileprivate(set) var lostWrites: LostWrites?

    /// The numbers of the earlier clusters that were running at the same time.
    package fileprivate(set) var concurrentClusters: [Int] = []
    /// Whether it exchanged messages with one of them, which is possible if they have the same cluster ID.
    package fileprivate(set) var hadContact = false
    /// Whether it came to nothing, and an earlier cluster carried on instead.
    package fileprivate(set) var isAbandoned = false
}

extension [RunCluster] {
    /// The cluster that was in use at the end of the run.
    package var latest: RunCluster? { last { !$0.isAbandoned } }
}

/// Describes the clusters that `ClusterGrouping` found. Here, a cluster is an index into `groups`.
struct ClusterBoundaries {
    /// Has the boots of all clusters.
    private let history: CausalHistory
    private let grouping: ClusterGrouping
    /// Each cluster's lives, as indexes into `grouping.lives`.
    private let groups: [[Int]]

    init(_ grouping: ClusterGrouping, in history: CausalHistory) {
        self.history = history
        self.grouping = grouping
        groups = grouping.clusters
    }

    var clusters: [RunCluster] { groups.indices.map(describe) }

    private func describe(_ index: Int) -> RunCluster {
        let lives = lives(of: index)
        let first = definingLife(of: index)
        var cluster = RunCluster(
            number: index + 1, start: first.start, names: Set(lives.map(\.name)).sorted(), firstName: first.name,
            startTime: period(of: index).lowerBound, boots: Set(lanes(of: index).map { history.lanes[$0].origin }))

        let backups = lives.filter { $0.start == .restored }.compactMap(history.inheritance)
        cluster.backupRevisions = Set(backups.map(\.revision)).sorted()
        cluster.bumpedRevision = backups.first { $0.revision != $0.store.revision }?.store.revision
        if first.start == .forced, let log = history.inheritance(of: first)?.log {
            cluster.forcedAt = RunCluster.ForcedMember(member: first.member, index: log.commit)
        }
        if cluster.backupRevisions.count <= 1 { cluster.lostWrites = lostWrites(of: index) }

        let earlier = 0..<index
        cluster.concurrentClusters = earlier.filter { ranAtOnce($0, index) }.map { $0 + 1 }
        cluster.hadContact = earlier.contains { hadContact($0, index) }
        cluster.isAbandoned = earlier.contains { isAbandoned(index, for: $0) }
        return cluster
    }

    private func lives(of cluster: Int) -> [MemberLife] { groups[cluster].map { grouping.lives[$0] } }

    private func lanes(of cluster: Int) -> [Int] { lives(of: cluster).flatMap(\.lanes) }

    /// The life whose start says what kind of cluster this is. An empty member may have started before the restored ones.
    private func definingLife(of cluster: Int) -> MemberLife {
        let lives = lives(of: cluster)
        return lives.first { $0.start == .restored } ?? lives[0]
    }

    private func hadLeader(_ cluster: Int) -> Bool { lives(of: cluster).contains(where: history.hadLeader) }

    /// The wall-clock times of a cluster's first and last events.
    private func period(of cluster: Int) -> ClosedRange<Int64> {
        let periods = lanes(of: cluster).map(history.wallTimes)
        return (periods.map(\.lowerBound).min() ?? 0)...(periods.map(\.upperBound).max() ?? 0)
    }

    // MARK: - Clusters that overlap in time

    private func ranAtOnce(_ earlier: Int, _ later: Int) -> Bool {
        if hadContact(earlier, later) { return true }
        let laterPeriods = lanes(of: later).map(history.wallTimes)
        return lanes(of: earlier).map(history.wallTimes).contains { period in
            laterPeriods.contains { other in
                let overlap = min(period.upperBound, other.upperBound) &- max(period.lowerBound, other.lowerBound)
                return overlap > RunCluster.timeTolerance
            }
        }
    }

    private func hadContact(_ first: Int, _ second: Int) -> Bool {
        grouping.contacts.contains { contact in
            let ends = [contact.earlier, contact.later]
            return ends.contains(where: groups[first].contains) && ends.contains(where: groups[second].contains)
        }
    }

    private func outlivedStart(of later: Int, _ earlier: Int) -> Bool {
        period(of: earlier).upperBound &- period(of: later).lowerBound > RunCluster.timeTolerance
    }

    /// Whether an earlier cluster carried on while a later one found no leader, or took back all of its members.
    private func isAbandoned(_ later: Int, for earlier: Int) -> Bool {
        if !hadLeader(later) { return outlivedStart(of: later, earlier) }
        let end = period(of: later).upperBound
        let returned = lives(of: earlier).filter {
            $0.lanes.contains { history.wallTimes(ofLane: $0).lowerBound > end }
        }
        return Set(returned.map(\.name)).isSuperset(of: lives(of: later).map(\.name))
    }

    // MARK: - Lost writes

    private func lostWrites(of index: Int) -> LostWrites? {
        guard let inheritance = history.inheritance(of: definingLife(of: index)) else { return nil }
        let isRestore = definingLife(of: index).start == .restored

        // Go back through the old clusters until we reach the one that the data came from.
        var lost = LostWrites()
        var remaining = predecessors(of: index)
        while let old = remaining.popLast() {
            history.addWrites(of: lives(of: old), missingFrom: inheritance, to: &lost)

            // A backup is older than a cluster that began at its revision or later.
            guard isRestore else { break }
            let firstRevision = history.inheritance(of: definingLife(of: old))?.revision ?? .zero
            if firstRevision >= inheritance.revision { continue }

            // Otherwise, it may be from this cluster or from any earlier one that reached the same revision.
            if remaining.contains(where: { hasReached(inheritance.revision, $0) }) { lost.isExact = false }
            if hasReached(inheritance.revision, old) { break }
        }

        // Any earlier cluster that's still around could have inherited those writes.
        lost.mayRemainElsewhere = (0..<index).contains { outlivedStart(of: index, $0) }
        return lost.lastRevision == .zero ? nil : lost
    }

    private func hasReached(_ revision: Revision, _ cluster: Int) -> Bool {
        history.highestRevision(of: lives(of: cluster)) ?? .zero >= revision
    }

    /// The earlier clusters that this one may have taken the place of, oldest first.
    private func predecessors(of index: Int) -> [Int] {
        let first = definingLife(of: index)
        let earlier = (0..<index).filter(hadLeader)
        let names = Set(lives(of: index).map(\.name))
        let namesakes = earlier.filter { lives(of: $0).contains { names.contains($0.name) } }

        switch first.start {
        case .forced: return earlier.filter { lives(of: $0).contains { $0.member == first.member } }
        case .founded: return namesakes
        // Unrelated clusters can share a trace directory, so a restore under new names is only clear if there's one.
        case .restored: return namesakes.isEmpty && earlier.count == 1 ? earlier : namesakes
        case .joined, .restarted, .unknown: return []
        }
    }
}
