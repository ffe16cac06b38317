// ForcedCluster.swift: restarting as a single-member cluster after quorum is permanently lost.
//
// Removing a member takes a committed log entry, and committing takes a quorum. So a cluster that has lost most of its
// members for good can't repair itself.
//
// `--force-new-cluster` is the way out. At startup, a surviving member appends the removals that a leader would have
// written, without asking anyone, and declares its whole Raft log committed. The bar marks the commit index:
//
//     log before    1 ... 40 | 41 42                                       members 1 2 3
//     log after     1 ... 40   41 42   43: remove 2   44: remove 3 |       member 1
//
// This bypasses Raft's safety guarantees: any committed write that isn't on this member's disk is lost.
//
// READ NEXT  RebuiltSnapshot.swift
// SHOWN BY   ForcedClusterTests

package import Backend
import Identifiers
package import Membership
import Protobuf
package import Raft
package import RaftMessages

/// The changes to a member's Raft log that make it the only member of its cluster. The caller writes them to disk.
package struct ForcedCluster: Sendable {
    /// A snapshot that replaces the whole log. Only set if the database is ahead of the log.
    package private(set) var snapshot: Snapshot?
    /// The entries to write, which end with the membership changes. Empty if `snapshot` is set.
    package private(set) var entries: [Entry] = []
    /// The resulting log and hard state, which Raft starts from.
    package private(set) var persistentState: Raft.PersistentState

    /// Works out the changes, or returns nil if this member knows that its removal from the cluster was committed.
    /// `peerURLs` is only used if the log doesn't list this member.
    package init?(
        _ persistentState: Raft.PersistentState, _ membership: Membership, peerURLs: [String], database: AppliedState
    ) {
        self.persistentState = persistentState

        // A removal is final once it's committed. Until then it's only a proposal, which we can withdraw.
        let ownID = membership.ownID
        let commit = max(persistentState.hardState.commit, database.index)
        guard !membership.after(persistentState.entries, committedThrough: commit).wasRemoved(ownID) else { return nil }
        if membership.after(persistentState.entries).wasRemoved(ownID) { withdrawLastChange() }

        // The whole log is about to be committed, so count every membership change in it. Otherwise we'd forget to
        // remove a member that an uncommitted entry adds.
        var members = membership.after(self.persistentState.entries)
        let changes = Self.changes(of: members, peerURLs)
        for change in changes { _ = members.apply(change) }

        // Normally we append the changes. But a database can be ahead of its log, for example if it was copied from
        // another machine. New entries would then get indexes that the database has already applied, so they couldn't
        // change it. In that case we replace the log with a snapshot at the database's applied index:
        //
        //     log before    1 ... 42                          the database has applied entry 900
        //     log after     snapshot at 900: member 1
        let last = persistentState.entries.last?.index ?? persistentState.snapshot.index
        if database.index > last { start(after: database, members) } else { append(changes, after: last) }
    }

    /// Replaces the log's last membership change with an empty entry, and keeps the writes that follow it:
    ///
    ///     log before    1 ... 40 | 41: remove 1   42: put a
    ///     log after     1 ... 40 | 41: empty      42: put a
    private mutating func withdrawLastChange() {
        guard let offset = persistentState.entries.lastIndex(where: { $0.type == .confChange }) else { return }
        let change = persistentState.entries[offset]
        persistentState.entries[offset] = Entry(term: change.term, index: change.index)

        // In the WAL, an entry replaces everything from its index on, so the later ones have to be written again too.
        entries = Array(persistentState.entries[offset...])
    }

    /// Returns the membership changes that leave only this member, in the order they must be applied.
    private static func changes(of members: Membership, _ peerURLs: [String]) -> [ConfChange] {
        // First make sure this member is a voter. The last voter can never be removed, so one of the removals below
        // would otherwise be rejected.
        var changes: [ConfChange] = []
        if let own = members.own {
            if own.isLearner { changes.append(ConfChange(promoting: own.id)) }
        } else {
            let own = ClusterPeer(id: members.ownID, peerURLs: peerURLs)
            changes.append(ConfChange(type: .addNode, nodeID: own.id, context: own.json))
        }

        // Then remove everyone else. An ordinary membership change affects one member, so each gets its own.
        for peer in members.peers where peer.id != members.ownID {
            changes.append(ConfChange(type: .removeNode, nodeID: peer.id))
        }
        return changes
    }

    /// Appends the changes after index `last` and marks the whole log as committed.
    private mutating func append(_ changes: [ConfChange], after last: LogIndex) {
        let term = max(persistentState.hardState.term, 1)
        let appended = changes.enumerated().map { number, change in
            Entry(type: .confChange, term: term, index: last + (number + 1), data: change.encoded())
        }
        entries += appended
        persistentState.entries += appended
        persistentState.hardState.term = term

        // This also commits the entries past the old commit index (41 and 42 in the diagram). etcd drops them unless
        // its database has already applied them. We keep them because a follower hears of a commit slightly later than
        // the leader, so they may include writes that were already acknowledged to clients.
        persistentState.hardState.commit = last + changes.count
    }

    /// Replaces the log with a snapshot of `members` at the database's applied index.
    private mutating func start(after database: AppliedState, _ members: Membership) {
        // The term must never go backward. If it stays the same we also keep the vote, because a member may only vote
        // once per term (Raft paper, section 5.2).
        let term = max(persistentState.hardState.term, database.term)
        let vote = term == persistentState.hardState.term ? persistentState.hardState.vote : .none

        // The snapshot only carries the new membership, since the keys are already in the database. Raft starts with an
        // empty log right after it, and nothing left to apply.
        var snapshot = Snapshot()
        snapshot.data = members.snapshotData
        snapshot.metadata = SnapshotMetadata(confState: members.confState, index: database.index, term: term)
        self.snapshot = snapshot
        persistentState = Raft.PersistentState()
        persistentState.hardState = HardState(term: term, vote: vote, commit: database.index)
        persistentState.snapshot = snapshot.metadata
        persistentState.applied = database.index
        persistentState.confState = members.confState
    }
}
