// ClusterBoundary.swift: how each cluster of a run began, and how it relates to the ones before it.
//
// A history only ever has the events of one cluster. This is the one place that compares several. It works out which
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
    package static let timeTolerance: Int64 = 100_000_000
    /// Clusters that end within this many nanoseconds of each other were shut down together, or are both still running.
    package static let endTolerance: Int64 = 1_000_000_000

    /// Its position in the run, counting from 1.
    package let number: Int
    /// How it began. See `MemberLife.start`.
    package let start: TraceStart
    /// The members that have a trace, in alphabetical order.
    package let names: [String]
    /// The member that `start` is about.
    package let firstName: String
    /// All the members that began in that way, in alphabetical order.
    package fileprivate(set) var founderNames: [String] = []
    /// When its first member started, by that member's wall clock.
    package let startTime: Int64
    /// The boots that belong to it.
    package let boots: Set<TraceOrigin>

    /// For a restore, the revision of the backup. There are several if the members were restored from different ones.
    /// If the members just turned up with older data, it's the revision of that.
    package fileprivate(set) var backupRevisions: [Revision] = []
    /// The revision that `--bump-revision` raised it to.
    package fileprivate(set) var bumpedRevision: Revision?
    fileprivate(set) var forcedAt: ForcedMember?
    /// Nil unless the traces show a change that it didn't inherit.
    package fileprivate(set) var lostWrites: LostWrites?
    /// Whether the traces prove that it inherited every change to a key. It may still lack a lease or a user.
    package fileprivate(set) var hasLostNothing = false
    /// The numbers of the clusters that its data can have come from. A backup's revision is all we have to go by.
    package fileprivate(set) var possibleSources: [Int] = []

    /// The numbers of the earlier clusters that were running at the same time.
    package fileprivate(set) var concurrentClusters: [Int] = []
    /// Whether it exchanged messages with one of them, which is possible if they have the same cluster ID.
    package fileprivate(set) var hadContact = false
    package fileprivate(set) var hadLeader = false
    /// Whether it came to nothing, and an earlier cluster carried on instead.
    package fileprivate(set) var isAbandoned = false
    /// Whether an earlier cluster was serving before this one began and until it ended, as in a restore drill.
    package fileprivate(set) var isBesideOldCluster = false
    /// Whether it may have gone on after its traces end. A cluster of one has no heartbeats, so it records nothing
    /// while it's idle, and we can't tell that from a crash.
    package fileprivate(set) var mayRunUnseen = false

    /// The number of the cluster that its data came from, if there's only one that fits.
    package var source: Int? { possibleSources.count == 1 ? possibleSources[0] : nil }
}

extension [RunCluster] {
    /// The cluster that was in use at the end of the run.
    package var latest: RunCluster? { last { !$0.isAbandoned } }

    /// The cluster that took over last, followed by those that its data passed through. A drill takes over nothing.
    package var lineage: [RunCluster] {
        var lineage: [RunCluster] = []
        var next = last { !$0.isAbandoned && !$0.isBesideOldCluster }
        while let cluster = next {
            lineage.append(cluster)
            next = cluster.source.map { self[$0 - 1] }
        }
        return lineage
    }

    /// What the run has lost by its end. A write that one restore dropped and a later one brought back doesn't count.
    package var lostWrites: LostWrites? {
        let losses = lineage.compactMap(\.lostWrites)
        guard var total = losses.first else { return nil }
        for loss in losses.dropFirst() { total.add(loss) }
        return total
    }
}

/// Describes the clusters that `ClusterGrouping` found. Here, a cluster is an index into `groups`.
struct ClusterBoundaries {
    /// Has the boots of all clusters.
    private let history: CausalHistory
    private let grouping: ClusterGrouping
    /// Each cluster's lives, as indexes into `grouping.lives`.
    private let groups: [[Int]]
    /// See `HistoryLoader.bulkRequests`.
    private let bulkRequests: [MemberID: [Interval<LoadRequest>]]

    init(_ grouping: ClusterGrouping, in history: CausalHistory, bulkRequests: [MemberID: [Interval<LoadRequest>]]) {
        self.bulkRequests = bulkRequests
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
            startTime: period(of: index).lowerBound, boots: Set(boots(of: index).map { history.boots[$0].origin }))

        cluster.founderNames = Set(lives.filter { $0.start == first.start }.map(\.name)).sorted()

        let backups = lives.filter { $0.start == .restored }.compactMap(history.inheritance)
        cluster.backupRevisions = Set(backups.map(\.revision)).sorted()
        cluster.bumpedRevision = backups.first { $0.revision != $0.store.revision }?.store.revision
        if first.start == .forced, let log = history.inheritance(of: first)?.log {
            cluster.forcedAt = RunCluster.ForcedMember(member: first.member, index: log.commit)
        }
        if cluster.backupRevisions.count <= 1 { addLostWrites(to: &cluster) }

        let earlier = 0..<index
        cluster.concurrentClusters = earlier.filter { ranAtOnce($0, index) }.map { $0 + 1 }
        cluster.hadContact = earlier.contains { hadContact($0, index) }
        cluster.hadLeader = hadLeader(index)
        cluster.isAbandoned = earlier.contains { isAbandoned(index, for: $0) }
        cluster.isBesideOldCluster = earlier.contains { servedThroughout(index, $0) }
        cluster.mayRunUnseen = mayRunUnseen(index)
        return cluster
    }

    private func lives(of cluster: Int) -> [MemberLife] { groups[cluster].map { grouping.lives[$0] } }

    private func boots(of cluster: Int) -> [Int] { lives(of: cluster).flatMap(\.boots) }

    /// The life whose start says what kind of cluster this is. An empty member may have started before the restored
    /// ones.
    private func definingLife(of cluster: Int) -> MemberLife {
        let lives = lives(of: cluster)
        return lives.first { $0.start == .restored } ?? lives[0]
    }

    private func hadLeader(_ cluster: Int) -> Bool { lives(of: cluster).contains(where: history.hadLeader) }

    /// The wall-clock times of a cluster's first and last events.
    private func period(of cluster: Int) -> ClosedRange<Int64> {
        let periods = boots(of: cluster).map(history.wallTimes)
        return (periods.map(\.lowerBound).min() ?? 0)...(periods.map(\.upperBound).max() ?? 0)
    }

    // MARK: - Clusters that overlap in time

    private func ranAtOnce(_ earlier: Int, _ later: Int) -> Bool {
        if hadContact(earlier, later) { return true }
        let laterPeriods = boots(of: later).map(history.wallTimes)
        return boots(of: earlier).map(history.wallTimes).contains { period in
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

    /// Whether an earlier cluster had a leader before a later one began, and still had one around the time it ended.
    private func servedThroughout(_ later: Int, _ earlier: Int) -> Bool {
        let period = period(of: later)
        let signsOfLeader = lives(of: earlier).compactMap(history.firstSignOfLeader)
        let wasServing = signsOfLeader.contains { history.time(of: $0)?.wall ?? 0 < period.lowerBound }
        guard wasServing, ranAtOnce(earlier, later) || ranAcross(period, earlier) else { return false }

        let nearEnd = max(period.lowerBound &+ RunCluster.timeTolerance, period.upperBound &- RunCluster.endTolerance)
        return lives(of: earlier).contains { history.hadLeader($0, after: nearEnd) }
    }

    /// Whether one of a cluster's processes ran from before a period until after it, however short that was.
    private func ranAcross(_ period: ClosedRange<Int64>, _ cluster: Int) -> Bool {
        boots(of: cluster).map(history.wallTimes).contains { boot in
            boot.lowerBound < period.lowerBound && boot.upperBound > period.upperBound
        }
    }

    /// Whether a cluster ends with a lone member that never stopped. If a later member has its name, we take it that
    /// the old process is gone. The exception is another lone member with a new ID, which is what a drill looks like.
    private func mayRunUnseen(_ cluster: Int) -> Bool {
        lives(of: cluster).contains { life in
            let lastBoot = life.boots[life.boots.count - 1]
            guard history.wasAlone(life), history.exitEvent(ofBoot: lastBoot) == nil, !history.isComplete else {
                return false
            }
            let laterLives = groups.indices.dropFirst(cluster + 1).flatMap(lives)
            return !laterLives.contains { $0.name == life.name && ($0.member == life.member || !history.wasAlone($0)) }
        }
    }

    /// Whether an earlier cluster carried on while a later one found no leader, after it was shut down, or by taking
    /// back all of its members. The earlier one may have been stopped in the meantime.
    private func isAbandoned(_ later: Int, for earlier: Int) -> Bool {
        if !hadLeader(later) { return outlivedStart(of: later, earlier) }
        let end = period(of: later).upperBound
        let isShutDown = lives(of: later).allSatisfy { history.exitEvent(ofBoot: $0.boots[$0.boots.count - 1]) != nil }
        let isOutlived = period(of: earlier).upperBound &- end > RunCluster.endTolerance
        let ledAfterward = lives(of: earlier).contains { history.hadLeader($0, after: end) }
        if isShutDown, isOutlived, ledAfterward { return true }

        let returned = lives(of: earlier).filter {
            $0.boots.contains { history.wallTimes(ofBoot: $0).lowerBound > end }
        }
        return Set(returned.map(\.name)).isSuperset(of: lives(of: later).map(\.name))
    }

    // MARK: - Lost writes

    /// Works out which cluster a new one got its data from, and what it didn't get.
    private func addLostWrites(to cluster: inout RunCluster) {
        let index = cluster.number - 1
        var remaining = predecessors(of: index)
        guard let inheritance = inheritance(of: index), !remaining.isEmpty else { return }

        // Go back through the old clusters until we reach the one that the data came from.
        var lost = LostWrites()
        while let old = remaining.popLast() {
            let (missing, lastKept) = writes(of: old, missingFrom: inheritance)
            lost.add(missing)

            // A member that was forced, or whose directory was put back, has data from the last cluster it was in.
            if cluster.start == .forced || cluster.start == .unknown {
                cluster.possibleSources = [old + 1]
                guard cluster.start == .unknown else { break }
                if !history.isExcerpt { cluster.backupRevisions = [lastKept] }

                // A write that's only in some of the copies may or may not have survived the next election.
                let losses = copies(in: index).map { writes(of: old, missingFrom: $0).lost.acknowledged }
                if !remaining.isEmpty || losses.contains(where: { $0 != missing.acknowledged }) { lost.isExact = false }
                break
            }

            // A backup is older than a cluster that began at its revision or later, and so is an empty store.
            let firstRevision = history.inheritance(of: definingLife(of: old))?.revision ?? .zero
            if firstRevision >= inheritance.revision { continue }

            // Otherwise, it may be from this cluster or from any earlier one that reached the same revision. If we
            // can't tell, we keep going, since the writes past that revision are lost either way.
            let alternatives = remaining.filter { hasReached(inheritance.revision, $0) }
            if !alternatives.isEmpty { lost.isExact = false }
            guard hasReached(inheritance.revision, old) else { continue }
            cluster.possibleSources.insert(old + 1, at: 0)
            if alternatives.isEmpty { break }
        }

        lost.mayRemainElsewhere = (0..<index).contains { mayStillHave(lost, $0, afterStartOf: index) }
        cluster.lostWrites = lost.lastRevision == .zero ? nil : lost
        cluster.hasLostNothing = lost.lastRevision == .zero && lost.isExact && cluster.source != nil
    }

    /// What a cluster started with. Copies of directories can differ, and then we go by the longest log.
    private func inheritance(of cluster: Int) -> Inheritance? {
        let first = definingLife(of: cluster)
        guard first.start == .unknown else { return history.inheritance(of: first) }
        return copies(in: cluster).max { $0.lastIndex < $1.lastIndex }
    }

    /// The data of each member that started on something other than what it had before.
    private func copies(in cluster: Int) -> [Inheritance] {
        lives(of: cluster).filter { $0.start == .unknown }.compactMap(history.inheritance)
    }

    private func writes(of cluster: Int, missingFrom inheritance: Inheritance) -> (lost: LostWrites, lastKept: Revision)
    {
        history.writes(
            ofCluster: cluster + 1, lives: lives(of: cluster), loadRevisions: loadRevisions(of: cluster),
            missingFrom: inheritance)
    }

    /// The revisions of a cluster's acknowledged writes that were only summarized, because the traces are long.
    private func loadRevisions(of cluster: Int) -> [Revision] {
        boots(of: cluster).flatMap { boot in
            let period = history.wallTimes(ofBoot: boot)
            let requests = bulkRequests[history.boots[boot].member] ?? []
            return requests.filter { period.contains($0.start) }.compactMap(\.value.revision)
        }
    }

    /// Whether an earlier cluster was still around after a new one began, and may have had the writes that it lacks.
    private func mayStillHave(_ lost: LostWrites, _ earlier: Int, afterStartOf later: Int) -> Bool {
        guard outlivedStart(of: later, earlier) || mayRunUnseen(earlier) else { return false }

        // A second restore of the same backup, for example, has nothing that the first one lacks.
        let first = definingLife(of: earlier)
        guard first.start == .restored, lost.revisions[earlier + 1] == nil else { return true }
        return history.inheritance(of: first)?.revision != inheritance(of: later)?.revision
    }

    private func hasReached(_ revision: Revision, _ cluster: Int) -> Bool {
        history.highestRevision(of: lives(of: cluster)) ?? .zero >= revision
    }

    /// Whether a cluster ran beside an older one, which was still running when a third began.
    private func isFinishedDrill(_ cluster: Int, before third: Int) -> Bool {
        (0..<cluster).contains { servedThroughout(cluster, $0) && outlivedStart(of: third, $0) }
    }

    /// The earlier clusters that this one may have taken the place of, oldest first.
    private func predecessors(of index: Int) -> [Int] {
        let first = definingLife(of: index)
        let earlier = (0..<index).filter { hadLeader($0) && !isFinishedDrill($0, before: index) }
        let names = Set(lives(of: index).map(\.name))
        let namesakes = earlier.filter { lives(of: $0).contains { names.contains($0.name) } }

        switch first.start {
        case .forced: return earlier.filter { lives(of: $0).contains { $0.member == first.member } }
        case .founded: return namesakes
        // Unrelated clusters can share a trace directory, so a restore under new names is only clear if there's one.
        case .restored: return namesakes.isEmpty && earlier.count == 1 ? earlier : namesakes
        // A voter without a trace could have had newer data, and passed it on to the others.
        case .unknown:
            let tracedMembers = Set(grouping.lives.map(\.member))
            return hadLeader(index) && tracedMembers.isSuperset(of: history.lastVoters(of: first)) ? namesakes : []
        case .joined, .restarted: return []
        }
    }
}
