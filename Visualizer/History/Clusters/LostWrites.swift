// LostWrites.swift: finding the writes that a new cluster didn't inherit from an old one.
//
// We compare what the new cluster started with to what the old one had done:
//
//     cluster 1, revisions    2 ... 12   13 ... 62
//     cluster 2, restored     2 ... 12               the writes that created revisions 13 to 62 are lost
//
// We only count a write if a trace shows its reply. The count is exact if that accounts for every lost revision, and
// the traces can't have missed any further ones. Otherwise it's a lower bound.
//
// READ NEXT  WholeRun.swift

package import Identifiers
import Trace

/// The changes that earlier clusters made, and that a new one doesn't have.
package struct LostWrites: Hashable, Sendable {
    /// The revisions of the writes that a client saw succeed, by the number of the cluster that made them.
    package var revisions: [Int: Set<Revision>] = [:]
    /// Whether there can't have been any more of those.
    package var isExact = true
    /// The highest revision among the changes.
    package var lastRevision = Revision.zero
    /// Whether an old member ran after the new cluster began, and so may still have the changes.
    package var mayRemainElsewhere = false

    /// How many of the changes were writes that a client saw succeed.
    package var acknowledged: Int { revisions.values.reduce(0) { $0 + $1.count } }

    /// Whether a cluster's acknowledged write is among these.
    package func contains(_ revision: Revision, ofCluster number: Int) -> Bool {
        revisions[number]?.contains(revision) == true
    }

    /// Adds what another new cluster in the same run lost.
    mutating func add(_ other: LostWrites) {
        for (number, added) in other.revisions { revisions[number, default: []].formUnion(added) }
        isExact = isExact && other.isExact
        lastRevision = max(lastRevision, other.lastRevision)
        mayRemainElsewhere = mayRemainElsewhere || other.mayRemainElsewhere
    }
}

/// The data that a new cluster starts with: a store, and a Raft log that may have further writes to apply to it.
struct Inheritance {
    let store: StoreRestored
    let log: RaftStarted

    /// The revision of the last change that the store has, ignoring a bump.
    var revision: Revision { store.bumpedFrom == .zero ? store.revision : store.bumpedFrom }

    /// A forced cluster's log can have writes, and so can that of a directory that someone put back. The others begin
    /// with nothing but membership changes.
    fileprivate var hasWrites: Bool { log.entries.contains { $0.kind == .normal } }

    /// The index of the last entry in the log.
    var lastIndex: UInt64 { log.first.rawValue &+ UInt64(log.entries.count) &- 1 }

    /// Whether the new cluster has the changes that an entry made in the old one.
    fileprivate func includes(_ entry: EntryApplied) -> Bool {
        if entry.revision <= revision { return true }

        // The same index and term mean the same entry (Raft paper, section 5.3). The exceptions are the removals that
        // `--force-new-cluster` appends, which no leader wrote.
        guard let inherited = log.entry(at: entry.index) else { return false }
        return inherited.term == entry.term && inherited.kind == .normal
    }
}

extension CausalHistory {
    private static let changeKinds = EventKinds(RevisionWritten.kind, EntryApplied.kind)

    /// Nil if the trace of the life's first boot doesn't say.
    func inheritance(of life: MemberLife) -> Inheritance? {
        guard let store = firstPayload(StoreRestored.self, inBoot: life.boots[0]),
            let log = firstPayload(RaftStarted.self, inBoot: life.boots[0])
        else { return nil }
        return Inheritance(store: store, log: log)
    }

    /// Returns what an old cluster, made up of `lives`, had beyond the inheritance, and the revision of the last change
    /// that was inherited. `loadRevisions` are those of the acknowledged writes that an outline has no events for.
    func writes(
        ofCluster number: Int, lives: [MemberLife], loadRevisions: [Revision], missingFrom inheritance: Inheritance
    ) -> (lost: LostWrites, lastKept: Revision) {
        let bootIndexes = lives.flatMap(\.boots)
        var lost = LostWrites()
        var kept: Set<Revision> = []
        var missing: Set<Revision> = []
        for entry in bootIndexes.flatMap(entriesWithChanges) {
            if inheritance.includes(entry) { kept.insert(entry.revision) } else { missing.insert(entry.revision) }
        }

        // The traces may not have every entry. A revision that we know of in another way is lost as well, unless the
        // inherited log could have it.
        lost.lastRevision = missing.max() ?? .zero
        if !inheritance.hasWrites, let highest = highestRevision(of: lives), highest > inheritance.revision {
            lost.lastRevision = highest
        }

        // A transaction can change several keys, but it's one write with one revision.
        let writes = bootIndexes.flatMap { acknowledgedWrites(in: boots[$0]) }
        var acknowledged = Set(writes.map(\.entry).filter { !inheritance.includes($0) }.map(\.revision))
        if !inheritance.hasWrites { acknowledged.formUnion(loadRevisions.filter { $0 > inheritance.revision }) }
        if let highest = acknowledged.max() {
            lost.revisions[number] = acknowledged
            lost.lastRevision = max(lost.lastRevision, highest)
        }

        // The lost revisions begin after the last one that was inherited, or that the old cluster itself started with.
        var lastKept = max(inheritance.revision, kept.max() ?? .zero)
        if lives[0].start == .restored { lastKept = max(lastKept, self.inheritance(of: lives[0])?.store.revision ?? 0) }
        let hasEveryReply = acknowledged.count == max(0, lost.lastRevision.rawValue &- lastKept.rawValue)
        lost.isExact = hasEveryReply && isEndTraced(of: lives)
        return (lost, lastKept)
    }

    /// The highest revision that any of these lives is known to have created, or nil if we know of none.
    func highestRevision(of lives: [MemberLife]) -> Revision? {
        var revisions: [Revision] = []
        for life in lives {
            revisions += life.boots.compactMap { lastPayload(RevisionWritten.self, inBoot: $0)?.main }
            let restarts = life.boots.dropFirst().compactMap { firstPayload(StoreRestored.self, inBoot: $0)?.revision }
            revisions += restarts.filter { $0 > inheritance(of: life)?.store.revision ?? .zero }
        }
        return revisions.max()
    }

    /// The applied entries that created a revision. An entry's changes are traced just before the entry itself.
    private func entriesWithChanges(inBoot boot: Int) -> [EntryApplied] {
        var entries: [EntryApplied] = []
        var lastChange: Revision?
        for event in events(of: Self.changeKinds, in: boots[boot].events) {
            if let entry = payload(EntryApplied.self, at: event), entry.revision == lastChange { entries.append(entry) }
            lastChange = payload(RevisionWritten.self, at: event)?.main
        }
        return entries
    }

    /// Whether the cluster can't have made further writes after the last one in its traces.
    private func isEndTraced(of lives: [MemberLife]) -> Bool {
        if isExcerpt, !isComplete { return false }
        let members = Set(lives.map(\.member))
        let bootIndexes = lives.flatMap(\.boots)
        let lastChangeTime = bootIndexes.compactMap { lastChange(inBoot: $0).flatMap(time)?.wall }.max() ?? .min

        // Only the boots that were running by then matter. All their peers must have a trace, and none of them may have
        // been killed so soon after a write that it could have lost the next one.
        for boot in bootIndexes where wallTimes(ofBoot: boot).upperBound >= lastChangeTime {
            guard let configuration = lastConfiguration(inBoot: boot),
                members.isSuperset(of: configuration.voters + configuration.learners)
            else { return false }

            let quietTime = elapsed(from: lastChange(inBoot: boot), to: boots[boot].events.last) ?? .max
            if unfinishedBoots.contains(boot), quietTime < RunCluster.timeTolerance { return false }
        }
        return true
    }

    private func lastChange(inBoot boot: Int) -> Int? {
        boots[boot].events.last { kinds[$0] == RevisionWritten.kind.number }
    }
}
