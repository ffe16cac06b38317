// Membership.swift: the list of cluster members, and how all members agree on it. START HERE.
//
// The list of members is replicated like the keys: adding or removing a member is an entry in Raft's log. Members that
// have applied the same entries therefore have the same list. Raft itself needs only the IDs of the voters and
// learners. This module keeps the rest: names, addresses, removed members, and the cluster version.
//
//     entry 1   ConfChange add   {"id":a3e8..., "peerURLs":["http://10.0.0.1:2380"], "name":"m1"}     bootstrap
//     entry 3   PUT /0/members/a3e8.../attributes   {"name":"m1","clientURLs":[...]}                   m1 has started
//     entry 4   PUT /0/version   3.5.0                                                                 all run >= 3.5
//        |
//        v         memory                     database                                     snapshot file
//     Membership: [ClusterPeer]  ---save--->  buckets members, members_removed, cluster    the whole membership as
//                                             (same batch as the entry's applied index)    JSON of etcd's v2 store
//
// A change is validated when it is applied, because two operators may add the same address at the same time, and both
// entries are committed. All members have applied the same entries before it, and reach the same decision.
//
// RULES    Membership-U1  `peers` and `removed` are in ascending order of ID, and no ID is in both.
//          Membership-U2  an ID that is in `removed` stays there, so a removed member cannot be added again with its
//                         old ID.
//          Membership-U3  an invalid change changes nothing.
//          Membership-U4  this member proposes a lower cluster version only during a downgrade. A committed version is
//                         applied without a check.
//          Membership-U5  the IDs of a cluster and of its first members are the first 8 bytes of a SHA-1 hash. A member
//                         that is added later gets any unused ID.
// IN ETCD    server/etcdserver/api/membership/cluster.go: RaftCluster.
// READ NEXT  ClusterPeer.swift.
// SHOWN BY   MembershipTests

package import EtcdAPI
package import Identifiers
package import RaftMessages

/// The members of the cluster, the removed members, and the cluster version.
///
/// They are stored twice, for compatibility. etcd's first store, the v2 store, was a tree of paths, and snapshot files
/// still contain that tree. The buckets were added later. At startup, etcd 3.4 and 3.5 read the tree, and 3.6 reads the
/// buckets. This module writes both and reads the tree.
///
/// The buckets cannot be trusted, because etcd 3.5.1 writes a member's bucket entry once and never updates it. A
/// learner that was promoted is still a learner there, and names are missing. A starting member reads the snapshot's
/// tree and then applies the log. After that, `repair` corrects the buckets.
package struct Membership: Sendable {
    /// Computed from the first members. It never changes.
    package let clusterID: ClusterID
    /// The ID of the member that this program runs.
    package let ownID: MemberID
    /// All current members, in ascending order of ID (Membership-U1). For a handful, an array is fast enough.
    package internal(set) var peers: [ClusterPeer] = []
    /// The IDs of removed members, in ascending order (Membership-U1, Membership-U2).
    package internal(set) var removed: [MemberID] = []
    /// nil until the first leader has set it.
    package internal(set) var version: ClusterVersion?

    /// Decides whether another learner may be added.
    package internal(set) var learnerLimit = LearnerLimit()

    /// Changes that are not in the buckets yet.
    var unsaved = Unsaved()

    /// An empty membership. Applying the log from its first entry fills it.
    package init(clusterID: ClusterID, ownID: MemberID) {
        self.clusterID = clusterID
        self.ownID = ownID
    }

    package subscript(id: MemberID) -> ClusterPeer? { peers.first { $0.id == id } }

    /// This member; nil until the entry that adds it is applied.
    package var own: ClusterPeer? { self[ownID] }

    package var voters: [MemberID] { peers.filter { !$0.isLearner }.map(\.id) }

    package var learners: [MemberID] { peers.filter(\.isLearner).map(\.id) }

    /// The members as Raft counts them.
    package var confState: ConfState { ConfState(voters: voters, learners: learners) }

    package func wasRemoved(_ id: MemberID) -> Bool { removed.contains(id) }

    /// The members as the gRPC service `Cluster` returns them.
    package var list: [ClusterMember] { peers.map(\.message) }

    /// Stops the process if Membership-U1 is violated.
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
