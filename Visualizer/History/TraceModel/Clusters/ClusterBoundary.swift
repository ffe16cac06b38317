// ClusterBoundary.swift: how each cluster of a run began, and what that cost.
//
// A history only ever has the events of one cluster. This is the one place that looks at several, and compares what a
// new cluster started with to what the old one had acknowledged:
//
//     cluster 1, revisions    2 ... 12   13 ... 62
//     cluster 2, restored     2 ... 12               the writes that created revisions 13 to 62 are lost
//
// We only count what the traces show. If they may have missed some writes, the count is a lower bound.
//
// READ NEXT  TraceSources.swift

package import Identifiers
package import Trace

/// One of the clusters in a run.
package struct RunCluster: Hashable, Sendable {
    /// The changes that the cluster's predecessor had made, and that it didn't inherit.
    package struct Loss: Hashable, Sendable {
        /// How many were writes that a client saw succeed.
        package var acknowledgedWrites = 0
        /// Whether there can't have been any more of those.
        package var isExact = true
        /// The highest revision among the changes.
        package var lastRevision = Revision.zero
    }

    /// Where `--force-new-cluster` left a member as the only voter.
    struct ForcedMember: Hashable, Sendable {
        let member: MemberID
        /// The index of the last removal.
        let index: LogIndex
    }

    /// Its position in the run, counting from 1.
    package let number: Int
    /// How its first member started. See `MemberLife.start`.
    package let start: TraceStart
    /// The members that have a trace, in alphabetical order.
    package let names: [String]
    /// The member that started first.
    package let firstName: String
    /// When it began, by its first member's wall clock.
    package let startTime: Int64
    /// For a restore, the revision of the backup. There are several if the members were restored from different ones.
    package fileprivate(set) var backupRevisions: [Revision] = []
    /// The revision that `--bump-revision` raised it to.
    package fileprivate(set) var bumpedRevision: Revision?
    package fileprivate(set) var loss: Loss?
    /// The numbers of the earlier clusters that were running at the same time.
    package fileprivate(set) var concurrentClusters: [Int] = []
    /// Whether it exchanged messages with one of them, which is possible if they have the same cluster ID.
    package fileprivate(set) var hadContact = false
    fileprivate(set) var forcedAt: ForcedMember?
    /// The boots that belong to it.
    let boots: Set<TraceOrigin>
}

/// Describes the clusters that `ClusterGrouping` found.
struct ClusterBoundaries {
    /// Times that are closer than this many nanoseconds tell us nothing. Clocks can differ by that much, and a killed
    /// member can lose that much of its trace.
    private static let tolerance: Int64 = 100_000_000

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

    private func lives(of cluster: Int) -> [MemberLife] { groups[cluster].map { grouping.lives[$0] } }

    private func lanes(of cluster: Int) -> [Int] { lives(of: cluster).flatMap(\.lanes) }

    private func describe(_ index: Int) -> RunCluster {
        let lives = lives(of: index)
        var cluster = RunCluster(
            number: index + 1, start: lives[0].start, names: Set(lives.map(\.name)).sorted(), firstName: lives[0].name,
            startTime: history.wallTimes(ofLane: lives[0].lanes[0]).lowerBound,
            boots: Set(lanes(of: index).map { history.lanes[$0].origin }))

        let restoredLives = lives.filter { $0.start == .restored }
        let stores = restoredLives.compactMap { history.firstPayload(StoreRestored.self, inLane: $0.lanes[0]) }
        cluster.backupRevisions = Set(stores.map(\.inheritedRevision)).sorted()
        cluster.bumpedRevision = stores.first { $0.bumpedFrom != .zero }?.revision

        if cluster.start == .forced, let log = inheritance(of: index)?.log {
            cluster.forcedAt = RunCluster.ForcedMember(member: lives[0].member, index: log.commit)
        }

        let earlier = 0..<index
        cluster.concurrentClusters = earlier.filter { ranAtOnce($0, index) }.map { $0 + 1 }
        cluster.hadContact = earlier.contains { hadContact($0, index) }
        if cluster.backupRevisions.count <= 1 { cluster.loss = loss(of: index) }
        return cluster
    }

    // MARK: - Clusters that ran at once

    private func ranAtOnce(_ earlier: Int, _ later: Int) -> Bool {
        if hadContact(earlier, later) { return true }
        let laterPeriods = lanes(of: later).map(history.wallTimes)
        return lanes(of: earlier).map(history.wallTimes).contains { period in
            laterPeriods.contains { other in
                let overlap = min(period.upperBound, other.upperBound) &- max(period.lowerBound, other.lowerBound)
                return overlap > Self.tolerance
            }
        }
    }

    private func hadContact(_ first: Int, _ second: Int) -> Bool {
        grouping.contacts.contains { contact in
            let ends = [contact.earlier, contact.later]
            return ends.contains(where: groups[first].contains) && ends.contains(where: groups[second].contains)
        }
    }

    // MARK: - Lost writes

    /// The earlier clusters that this one took the place of.
    private func predecessors(of index: Int) -> [Int] {
        let first = lives(of: index)[0]
        let served = (0..<index).filter { lives(of: $0).contains(where: history.hadLeader) }
        switch first.start {
        case .forced:
            return served.filter { lives(of: $0).contains { $0.member == first.member } }.suffix(1)
        case .founded:
            return served.filter { lives(of: $0).contains { $0.name == first.name } }.suffix(1)
        case .restored:
            // Unrelated clusters can share a trace directory, so we prefer those that had a member with the same name.
            let names = Set(lives(of: index).map(\.name))
            let related = served.filter { lives(of: $0).contains { names.contains($0.name) } }
            let candidates = related.isEmpty ? served : related

            // If the same backup was restored before, then it's older than those attempts too.
            let source = candidates.lastIndex { !isSameRestore($0, index) }
            return Array(candidates[(source ?? 0)...])
        case .joined, .restarted, .unknown: return []
        }
    }

    private func isSameRestore(_ first: Int, _ second: Int) -> Bool {
        lives(of: first)[0].start == .restored && inheritance(of: first)?.revision == inheritance(of: second)?.revision
    }

    private func inheritance(of cluster: Int) -> Inheritance? {
        let life = lives(of: cluster)[0]
        guard let store = history.firstPayload(StoreRestored.self, inLane: life.lanes[0]),
            let log = history.firstPayload(RaftStarted.self, inLane: life.lanes[0])
        else { return nil }
        return Inheritance(revision: store.inheritedRevision, log: log)
    }

    /// Returns nil unless the traces show a change that the cluster didn't inherit.
    private func loss(of index: Int) -> RunCluster.Loss? {
        guard let inheritance = inheritance(of: index) else { return nil }
        let startTime = history.wallTimes(ofLane: lives(of: index)[0].lanes[0]).lowerBound

        var loss = RunCluster.Loss()
        for predecessor in predecessors(of: index) {
            // If the old cluster kept running or came back later, it still has its writes.
            let lanes = lanes(of: predecessor)
            let endTime = lanes.map { history.wallTimes(ofLane: $0).upperBound }.max() ?? startTime
            if endTime &- startTime > Self.tolerance { continue }

            let changes = lanes.flatMap { lostChanges(inLane: $0, missingFrom: inheritance) }
            for change in changes { loss.lastRevision = max(loss.lastRevision, change.revision) }

            // A transaction can change several keys, but it's one write with one reply.
            let writes = lanes.flatMap { history.acknowledgedWrites(in: history.lanes[$0]) }
            loss.acknowledgedWrites += Set(writes.filter { !inheritance.includes($0.entry) }.map(\.reply)).count

            let firstChangeTime = changes.map(\.wallTime).min() ?? endTime
            if !isFullyTraced(predecessor, after: inheritance.revision, since: firstChangeTime) { loss.isExact = false }
        }
        return loss.lastRevision == .zero ? nil : loss
    }

    /// A revision that the new cluster lacks, and when a member of the old one created it.
    private struct LostChange {
        let revision: Revision
        let wallTime: Int64
    }

    private func lostChanges(inLane lane: Int, missingFrom inheritance: Inheritance) -> [LostChange] {
        // An entry's changes are traced just before the entry itself.
        var lost: [LostChange] = []
        var pending: LostChange?
        let kinds = EventKinds(RevisionWritten.kind, EntryApplied.kind)
        for event in history.events(of: kinds, in: history.lanes[lane].events) {
            if let written = history.payload(RevisionWritten.self, at: event) {
                pending = LostChange(revision: written.main, wallTime: history.time(of: event)?.wall ?? 0)
            } else if let entry = history.payload(EntryApplied.self, at: event) {
                if let pending, pending.revision == entry.revision, !inheritance.includes(entry) {
                    lost.append(pending)
                }
                pending = nil
            }
        }

        // An outline can have the last change without its entry. Then all we can go by is the revision.
        if let pending, pending.revision > inheritance.revision, !inheritance.hasWrites { lost.append(pending) }
        return lost
    }

    /// Whether the traces have every reply that a cluster sent for the changes after `revision`. The first of those was
    /// made at `wallTime`.
    private func isFullyTraced(_ cluster: Int, after revision: Revision, since wallTime: Int64) -> Bool {
        if history.isExcerpt, !history.isComplete { return false }
        let lives = lives(of: cluster)
        let members = Set(lives.map(\.member))

        for life in lives {
            // The trace has to begin early enough.
            let firstRevision = history.firstPayload(StoreRestored.self, inLane: life.lanes[0])?.revision
            guard let firstRevision, firstRevision <= revision || life.start != .restarted else { return false }

            for lane in life.lanes where history.wallTimes(ofLane: lane).upperBound &+ Self.tolerance >= wallTime {
                let hasGap = history.eventsAfterGaps.contains(where: history.lanes[lane].events.contains)
                if hasGap || mayHaveLostReplies(inLane: lane) { return false }
                guard peers(inLane: lane).isSubset(of: members) else { return false }
            }
        }
        return true
    }

    /// Whether a member was killed so soon after a write that its trace may lack the last replies.
    private func mayHaveLostReplies(inLane lane: Int) -> Bool {
        let events = history.lanes[lane].events
        guard history.unfinishedLanes.contains(lane),
            let lastChange = events.last(where: { history.kinds[$0] == RevisionWritten.kind.number })
        else { return false }
        return history.elapsed(from: lastChange, to: events.last) ?? 0 < Self.tolerance
    }

    /// The voters and learners that a boot knew of.
    private func peers(inLane lane: Int) -> Set<MemberID> {
        let kinds = EventKinds(RaftStarted.kind, ConfigurationChanged.kind)
        let configurations = history.events(of: kinds, in: history.lanes[lane].events).compactMap { event in
            history.payload(RaftStarted.self, at: event)?.configuration
                ?? history.payload(ConfigurationChanged.self, at: event)?.configuration
        }
        return Set(configurations.flatMap { $0.voters + $0.learners })
    }
}

/// The data that a new cluster starts with: a store, and a Raft log that may have further writes to apply to it.
private struct Inheritance {
    let revision: Revision
    let log: RaftStarted

    /// Only a forced cluster's log can have writes. The others begin with nothing but membership changes.
    var hasWrites: Bool { log.entries.contains { $0.kind == .normal } }

    /// Whether the new cluster has the changes that an entry made in the old one.
    func includes(_ entry: EntryApplied) -> Bool {
        if entry.revision <= revision { return true }
        guard entry.index >= log.first, entry.index.rawValue - log.first.rawValue < log.entries.count else {
            return false
        }

        // The same index and term mean the same entry (Raft paper, section 5.3). The exceptions are the removals that
        // `--force-new-cluster` appends, which no leader wrote.
        let inherited = log.entries[entry.index - log.first]
        return inherited.term == entry.term && inherited.kind == .normal
    }
}

extension StoreRestored {
    /// The revision of the last change that the store has, ignoring a bump.
    fileprivate var inheritedRevision: Revision { bumpedFrom == .zero ? revision : bumpedFrom }
}
