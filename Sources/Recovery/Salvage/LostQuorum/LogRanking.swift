// LogRanking.swift: which data directory has the newest log, if their logs can be compared at all.
//
// Raft's rule compares the last entries' terms, and then their indexes. It also works for logs that have diverged:
//
//     s1.etcd   ... 897@4  898@5                     898@5 is entry 898 of term 5, so s1 is newer.
//     s2.etcd   ... 897@4  898@4  899@4  900@4       s2's last three entries were never committed.
//
// But the rule only holds within one history. A restore starts a new log at entry 1, and `--force-new-cluster` lets two
// clusters continue the same log independently. Both can keep the cluster ID, so the old side may well look newer:
//
//     before the restore   ... 900@4
//     after it             ... 35@2                  This one has the latest writes.
//
// So we first look for signs of such a split, and leave the choice to the operator if we find one. We can miss a split
// once the entries around it have been purged from the WAL.
//
// READ NEXT  ReadableLog.swift

package import Identifiers
internal import Membership
internal import RaftMessages
internal import WriteAheadLog

/// The order of a set of directories by how up to date their logs are.
package enum LogRanking {
    /// The intact members, with the newest log first.
    case ranked([IntactMember])
    /// Some of the directories may have different histories.
    case unranked([HistorySplit])

    package init(_ directories: [SurvivingDirectory]) {
        var splits: [HistorySplit] = []
        for (position, one) in directories.enumerated() {
            for other in directories[(position + 1)...] {
                guard let sign = one.signOfSplit(from: other, among: directories) else { continue }
                splits.append(HistorySplit(one: one.name, other: other.name, sign: sign))
            }
        }
        self =
            splits.isEmpty ? .ranked(directories.compactMap(\.member).sorted(by: Self.ranksHigher)) : .unranked(splits)
    }

    private static func ranksHigher(_ one: IntactMember, than other: IntactMember) -> Bool {
        guard one.last == other.last else { return one.hasNewerLog(than: other) }

        // The logs are the same. Prefer a member that stays in the cluster, then one that knows of more commits.
        let isStaying = one.latestMembers.own != nil
        guard isStaying == (other.latestMembers.own != nil) else { return isStaying }
        return one.committed > other.committed
    }
}

/// Two directories that a restore or a forced cluster may separate.
package struct HistorySplit {
    package enum Sign: Equatable {
        case differentClusters(ClusterID, ClusterID)
        /// This directory's log has a removal by `--force-new-cluster`, and the other directory was left behind.
        case forced(directory: String, at: LogIndex)
        /// They disagree about this entry in a way that Raft rules out.
        case conflictingEntry(LogIndex)
        /// One knows that this member was removed. The other is further along, but doesn't.
        case forgottenRemoval(MemberID)
        /// The entries between their databases can't account for the difference in revisions.
        case conflictingRevisions
        /// This directory comes from a restore, and nothing shows that the other comes from the same one.
        case restored(directory: String)
    }

    package let one: String
    package let other: String
    package let sign: Sign
}

extension HistorySplit.Sign: CustomStringConvertible {
    package var description: String {
        switch self {
        case .differentClusters(let one, let other): "they belong to the clusters \(one) and \(other)"
        case .forced(let directory, let index):
            "only \(directory) continues from --force-new-cluster, at entry \(index)"
        case .conflictingEntry(let index): "they disagree about entry \(index)"
        case .forgottenRemoval(let member): "they disagree about the removal of member \(member)"
        case .conflictingRevisions: "no single log can have produced both of their revisions"
        case .restored(let directory): "\(directory) comes from a restore, and their logs have no write in common"
        }
    }
}

extension SurvivingDirectory {
    fileprivate func signOfSplit(from other: Self, among all: [Self]) -> HistorySplit.Sign? {
        if let ours = owner?.clusterID, let theirs = other.owner?.clusterID, ours != theirs {
            return .differentClusters(ours, theirs)
        }
        guard !isBlank, !other.isBlank else { return nil }

        // Each check looks in one direction, so we try it both ways.
        func either(_ check: (Self, Self) -> HistorySplit.Sign?) -> HistorySplit.Sign? {
            check(self, other) ?? check(other, self)
        }
        if let sign = either({ $0.force(leavingBehind: $1) }) { return sign }
        if let sign = either({ $0.entryConflict(with: $1) }) { return sign }
        if let sign = either({ $0.removal(forgottenBy: $1) }) { return sign }
        if let sign = either({ $0.revisionConflict(with: $1) }) { return sign }
        return either { $0.restore(unknownTo: $1, among: all) }
    }

    /// Finds a forced removal of the other directory's member, or one that its log never received.
    private func force(leavingBehind other: Self) -> HistorySplit.Sign? {
        let removal = forcedRemovals.first { removal in
            if removal.member == other.owner?.nodeID { return true }

            // A member that joined later can have a short log too, but then that log doesn't list it yet.
            guard other.member?.peer != nil, other.committed.index < removal.index else { return false }
            return other.entries[removal.index] != entries[removal.index]
        }
        return removal.map { .forced(directory: name, at: $0.index) }
    }

    private func entryConflict(with other: Self) -> HistorySplit.Sign? {
        // Two entries with the same index and term are identical (Raft paper, section 5.3). Entries with different
        // terms are normal, as long as they aren't both committed.
        let committedByBoth = min(committed.index, other.committed.index)
        let conflicts = entries.filter { index, ours in
            guard let theirs = other.entries[index], theirs != ours else { return false }
            return theirs.term == ours.term || index <= committedByBoth
        }
        if let first = conflicts.keys.min() { return .conflictingEntry(first) }

        // Even if the logs don't overlap, terms never decrease from one committed entry to a later one.
        let isOtherAhead = other.committed.index >= committed.index && other.committed.term != .zero
        return isOtherAhead && other.committed.term < committed.term ? .conflictingEntry(committed.index) : nil
    }

    /// A removal is permanent, so every member that has committed at least as much as this one knows about it.
    private func removal(forgottenBy other: Self) -> HistorySplit.Sign? {
        guard let ours = member, let theirs = other.member, theirs.committed >= ours.committed else { return nil }
        let forgotten = ours.removedByCommit.first { !theirs.committedMembers.wasRemoved($0) }
        return forgotten.map { .forgottenRemoval($0) }
    }

    /// Each entry adds one to the revision or leaves it alone. A restore breaks that, as it keeps the revision but
    /// starts counting entries again.
    private func revisionConflict(with other: Self) -> HistorySplit.Sign? {
        guard applied > .zero, applied <= other.applied else { return nil }
        let entriesBetween = other.applied.rawValue - applied.rawValue
        let isPossible = other.revision >= revision && other.revision.rawValue - revision.rawValue <= entriesBetween
        return isPossible ? nil : .conflictingRevisions
    }

    /// A long log from before a restore and a short one from after it may have nothing to disagree about. So once we
    /// know of a restore, we want proof that both directories come after it.
    private func restore(unknownTo other: Self, among all: [Self]) -> HistorySplit.Sign? {
        // Two directories that have never had a leader have nothing to rank.
        guard wasRestored, !(isUnusedRestore && other.isUnusedRestore) else { return nil }
        let isLinked = all.contains { $0.sharesEntry(with: self) && $0.sharesEntry(with: other) }
        return isLinked ? nil : .restored(directory: name)
    }

    /// An entry's data includes a unique request ID, so separate clusters never write the same one.
    private func sharesEntry(with other: Self) -> Bool {
        entries.contains { index, ours in ours.checksum != nil && other.entries[index] == ours }
    }
}
