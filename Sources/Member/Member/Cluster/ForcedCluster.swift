// ForcedCluster.swift: one member continues alone after its cluster has lost the quorum forever.
//
// With `--force-new-cluster`, a member removes all others without asking them. It writes to its log what a leader would
// have written, and treats everything in its log as committed:
//
//     log before    1 ... 40 | 41 42                      members 1 2 3; after the bar: not known to be committed
//     log after     1 ... 40   41 42   43: remove 2   44: remove 3 |                      member 1
//
// ENTRIES 41 AND 42 STAY, because a member learns a little later than the leader that an entry is committed: the last
// writes that clients know to be done may be among them. (etcd drops these entries.)
//
// A DATABASE AHEAD OF ITS LOG, such as one that was copied from another machine, already contains entries that the log
// lacks. New entries at the end of this log would have indexes that the database has already applied, so they could not
// change it. Instead, a snapshot at the database's index replaces the log:
//
//     log before    1 ... 42                              the database contains entry 900
//     log after     snapshot at 900: member 1 |
//
// READ NEXT  MemberStartup.swift
// SHOWN BY   ForcedClusterTests

package import Backend
import Identifiers
package import Membership
import Protobuf
package import Raft
package import RaftMessages

/// How a member becomes the only one of its cluster.
package struct ForcedCluster: Sendable {
    /// Set if the database is ahead of the log. It replaces the log.
    package private(set) var snapshot: Snapshot?
    /// These follow the last entry of the log.
    package private(set) var entries: [Entry] = []
    /// The content of the log afterwards.
    package private(set) var memory: Raft.PersistentState

    /// `peerURLs` are used only if the log does not contain this member. Returns nil if it was removed from the
    /// cluster.
    package init?(_ memory: Raft.PersistentState, _ membership: Membership, peerURLs: [String], database: AppliedState)
    {
        self.memory = memory
        var members = membership.after(memory.entries)
        guard !members.wasRemoved(members.ownID) else { return nil }
        let changes = Self.changes(of: members, peerURLs)
        for change in changes { _ = members.apply(change) }
        let last = memory.entries.last?.index ?? memory.snapshot.index
        if database.index > last { start(after: database, members) } else { append(changes, after: last) }
    }

    /// Each change affects one voter, and this member is a voter before the others are removed.
    private static func changes(of members: Membership, _ peerURLs: [String]) -> [ConfChange] {
        var changes: [ConfChange] = []
        if let own = members.own {
            if own.isLearner { changes.append(ConfChange(promoting: own.id)) }
        } else {
            let own = ClusterPeer(id: members.ownID, peerURLs: peerURLs)
            changes.append(ConfChange(type: .addNode, nodeID: own.id, context: own.json))
        }
        for peer in members.peers where peer.id != members.ownID {
            changes.append(ConfChange(type: .removeNode, nodeID: peer.id))
        }
        return changes
    }

    private mutating func append(_ changes: [ConfChange], after last: LogIndex) {
        let term = max(memory.hardState.term, 1)
        entries = changes.enumerated().map { number, change in
            Entry(type: .confChange, term: term, index: last + (number + 1), data: change.encoded())
        }
        memory.entries += entries
        memory.hardState.term = term
        memory.hardState.commit = last + changes.count
    }

    private mutating func start(after database: AppliedState, _ members: Membership) {
        let term = max(memory.hardState.term, database.term)
        // A member votes once per term, and this one may have voted in the term that continues.
        let vote = term == memory.hardState.term ? memory.hardState.vote : .none
        var snapshot = Snapshot()
        snapshot.data = members.snapshotData
        snapshot.metadata = SnapshotMetadata(confState: members.confState, index: database.index, term: term)
        self.snapshot = snapshot
        memory = Raft.PersistentState()
        memory.hardState = HardState(term: term, vote: vote, commit: database.index)
        memory.snapshot = snapshot.metadata
        memory.applied = database.index
        memory.confState = members.confState
    }
}
