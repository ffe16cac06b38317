// Membership.swift: the list of cluster members, and how all members agree on it. START HERE.
//
// Members come and go while a cluster is running, but they have to agree on who belongs to it, because that determines
// what counts as a quorum. So the member list is replicated just like the keys: a membership change is a Raft log
// entry, and members that have applied the same entries have the same list. Raft itself only needs the IDs of the
// voters and learners (non-voting members). This module tracks the rest: names, URLs, removed members and the cluster
// version.
//
//     entry 1   ConfChange add   {"id":a3e8..., "peerURLs":["http://10.0.0.1:2380"], "name":"m1"}     bootstrap
//     entry 3   PUT /0/members/a3e8.../attributes   {"name":"m1","clientURLs":[...]}                   m1 has started
//     entry 4   PUT /0/version   3.5.0                                                                 all run >= 3.5
//        |
//        v         memory                     backend                                      snapshot file
//     Membership: [ClusterPeer]  ---save--->  buckets members, members_removed, cluster    the whole membership as
//                                             (same batch as the entry's applied index)    JSON of etcd's v2 store
//
// RULES    Membership-U1  `peers` and `removed` are sorted by ascending ID, and no ID is in both.
//          Membership-U2  an ID never leaves `removed`, so a removed member can't rejoin under its old ID.
//          Membership-U3  an invalid change leaves the membership untouched.
//          Membership-U4  this member only proposes a lower cluster version during a downgrade. Once a version is
//                         committed, it's applied without checking.
//          Membership-U5  the cluster ID and the initial members' IDs are the first 8 bytes of a SHA-1 hash. A member
//                         added later can have any unused ID.
// IN ETCD    server/etcdserver/api/membership/cluster.go: RaftCluster.
// READ NEXT  ClusterPeer.swift.
// SHOWN BY   MembershipTests

package import EtcdAPI
package import Identifiers
package import RaftMessages

/// The cluster's current members, its removed members and its version.
///
/// For compatibility with etcd, these are stored twice. etcd's original v2 store was a tree of paths, and snapshot
/// files still contain that tree. The backend's buckets came later. At startup, etcd 3.4 and 3.5 read the tree, while
/// 3.6 reads the buckets. We write both, and read the tree if there is one.
///
/// We can't always trust the buckets, because etcd 3.5.1 writes each member there once and never updates it. A promoted
/// learner still shows up as a learner, and names are missing. So at startup we load the tree from the snapshot, replay
/// the Raft log on top of it, and then call `repair` to fix the buckets.
package struct Membership: Sendable {
    /// Derived from the initial members. It stays the same when the membership changes.
    package let clusterID: ClusterID
    /// The local member's ID.
    package let ownID: MemberID
    /// All current members, including this one, sorted by ID (Membership-U1). There are only a handful, so an array is
    /// fast enough.
    package internal(set) var peers: [ClusterPeer] = []
    /// The IDs of removed members, sorted (Membership-U1). They're kept forever to prevent reuse (Membership-U2).
    package internal(set) var removed: [MemberID] = []
    /// The etcd version whose features every member supports, or nil while it's unknown.
    package internal(set) var version: ClusterVersion?
    /// Whether `version` came with a restored database, and no leader of this cluster has set one yet.
    package internal(set) var isVersionInherited = false
    /// If the members were loaded from the database rather than a snapshot, that database's applied index. The list
    /// already reflects every membership change up to there, so those must not be replayed (StoredMembership.swift).
    package internal(set) var loadedAt = LogIndex.zero

    /// Decides whether another learner may be added.
    package internal(set) var learnerLimit = LearnerLimit()

    /// Changes that `save` has yet to write to the backend.
    var unsaved = Unsaved()

    /// Creates an empty membership, to be filled in by applying the Raft log from its first entry.
    package init(clusterID: ClusterID, ownID: MemberID) {
        self.clusterID = clusterID
        self.ownID = ownID
    }

    package subscript(id: MemberID) -> ClusterPeer? { peers.first { $0.id == id } }

    /// The local member, or nil if the entry that adds it hasn't been applied yet or it has been removed.
    package var own: ClusterPeer? { self[ownID] }

    /// The version that a leader of this cluster has set, as opposed to an inherited one.
    package var agreedVersion: ClusterVersion? { isVersionInherited ? nil : version }

    package var voters: [MemberID] { peers.filter { !$0.isLearner }.map(\.id) }

    package var learners: [MemberID] { peers.filter(\.isLearner).map(\.id) }

    /// The part of the membership that Raft needs: the voter and learner IDs.
    package var confState: ConfState { ConfState(voters: voters, learners: learners) }

    package func wasRemoved(_ id: MemberID) -> Bool { removed.contains(id) }

    /// The member list in the form that the `Cluster` gRPC service returns.
    package var list: [ClusterMember] { peers.map(\.message) }

    /// An ID that appears more than once in `peers` and `removed`. Check this after loading them from outside.
    var repeatedID: MemberID? {
        var seen: Set<MemberID> = []
        return (peers.map(\.id) + removed).first { !seen.insert($0).inserted }
    }

    /// Crashes unless `peers` and `removed` are sorted and disjoint (Membership-U1).
    func check() {
        for (left, right) in zip(peers, peers.dropFirst()) {
            precondition(left.id < right.id, "Membership-U1: member \(right.id) is listed after \(left.id)")
        }
        for (left, right) in zip(removed, removed.dropFirst()) {
            precondition(left < right, "Membership-U1: removed member \(right) is listed after \(left)")
        }
        for peer in peers {
            precondition(!removed.contains(peer.id), "Membership-U1: \(peer.id) is a member and was removed")
        }
    }
}
