// Bootstrap.swift: how a new cluster's initial members start with identical Raft logs.
//
// Members agree on who is in the cluster by using Raft, but Raft can't elect a leader until it knows who may vote. To
// break that cycle, the operator starts every initial member with the same list (`--initial-cluster
// m1=http://a:2380,m2=http://b:2380`). Each one independently derives the member IDs, the cluster ID and the first log
// entries from it. The computation is deterministic, so they all get the same result.
//
//     member ID    first 8 bytes of SHA-1( the member's peer URLs, sorted and concatenated, then the token )
//     cluster ID   first 8 bytes of SHA-1( all member IDs, ascending, 8 bytes each, big-endian )
//
//     "http://127.0.0.1:27180" + "tok-golden"  ->  a3e83f3a1a14fb1f     that ID alone  ->  74d663e011ffdb78
//
// The token (`--initial-cluster-token`) distinguishes a new cluster from an earlier one that used the same peer URLs. A
// different token gives it a different cluster ID, and members reject messages from other clusters.
//
// The caller passes in a SHA-1 function because this module doesn't link a cryptography library. We only use SHA-1 to
// derive IDs, not for security.
//
// READ NEXT  Joining.swift.
// SHOWN BY  BootstrapTests, which uses IDs and bytes from real etcd clusters

package import Bytes
package import Identifiers
internal import Protobuf
package import RaftMessages

/// The state a member starts from on its first run. All of a cluster's initial members get the same `entries` and
/// `hardState`.
package struct Bootstrap: Sendable {
    /// Starts out with no members. They're added when `entries` are applied.
    package let membership: Membership
    /// One "add this member" entry per initial member, sorted by ID. They're all in term 1 and start at index 1.
    package let entries: [Entry]
    /// Term 1, no vote, and all `entries` committed. Empty for a member that's joining a running cluster.
    package let hardState: HardState

    /// One member in the `--initial-cluster` list.
    package struct InitialMember: Hashable, Sendable {
        package var name: String
        package var peerURLs: [String]

        package init(name: String, peerURLs: [String]) {
            self.name = name
            self.peerURLs = peerURLs
        }
    }

    /// Derives the initial state of the member called `name`. Returns nil if `cluster` doesn't list it.
    package init?(own name: String, cluster: [InitialMember], token: String, sha1: (ByteView) -> ByteSlice) {
        // Compute every member's ID, and sort both the members and their URLs. Otherwise, listing "m1,m2" on one
        // machine and "m2,m1" on another would produce different entries with the same index and term. Raft assumes
        // such entries are identical (the Log Matching Property, Raft paper section 5.3), so it would never notice.
        let peers = cluster.map { initialMember in
            let id = Self.memberID(peerURLs: initialMember.peerURLs, token: token, sha1: sha1)
            return ClusterPeer(id: id, name: initialMember.name, peerURLs: initialMember.peerURLs.sortedExactly())
        }.sorted { $0.id < $1.id }
        guard let own = peers.first(where: { $0.name.exact == name.exact }) else { return nil }
        self.init(own: own.id, of: Self.clusterID(of: peers.map(\.id), sha1: sha1), peers: peers)
    }

    /// Creates the initial state for a new cluster of `peers`, which must be sorted by ID. Pass no peers for a member
    /// that's joining a running cluster, since it will learn the membership from the leader.
    package init(own: MemberID, of cluster: ClusterID, peers: [ClusterPeer]) {
        membership = Membership(clusterID: cluster, ownID: own)

        // Create an ordinary membership change entry for each initial member. We could hand Raft the configuration
        // directly, but then a member that joins later would need some other way to learn about the initial members.
        // This way, it finds everyone in the Raft log.
        entries = zip(1..., peers).map { number, peer in
            let change = ConfChange(type: .addNode, nodeID: peer.id, context: peer.json)
            return Entry(
                type: .confChange, term: 1, index: LogIndex(rawValue: UInt64(number)), data: change.encoded())
        }

        // Pretend that a leader committed these entries in term 1, so they can be applied before the first election.
        // That's safe because every initial member has the same entries, so whoever wins won't overwrite them.
        hardState =
            peers.isEmpty
            ? HardState() : HardState(term: 1, vote: .none, commit: LogIndex(rawValue: UInt64(peers.count)))
    }

    /// Derives the ID of a member in the `--initial-cluster` list. The order of `peerURLs` doesn't matter.
    package static func memberID(
        peerURLs: [String], token: String, sha1: (ByteView) -> ByteSlice
    ) -> MemberID {
        let text = ByteSlice(utf8: peerURLs.sortedExactly().joined() + token)
        return MemberID(rawValue: firstWord(of: sha1(text.view)))
    }

    /// Derives the ID of a member that's added later from a `number` that has never been used. Different numbers give
    /// different IDs, and only 0 maps to `none`. etcd hashes the peer URLs and the current time instead.
    package static func memberID(unique number: UInt64) -> MemberID {
        // The numbers are close together, and operators would mix up IDs that look alike, so scramble the bits. Each
        // round XORs the high half into the low half and multiplies by an odd constant. Both steps are reversible,
        // which rules out collisions.
        var bits = number
        for _ in 0..<3 { bits = (bits ^ bits >> 32) &* 0x9E37_79B9_7F4A_7C15 }
        return MemberID(rawValue: bits)
    }

    /// Derives the cluster ID from the initial members' IDs, which can be in any order.
    package static func clusterID(of members: [MemberID], sha1: (ByteView) -> ByteSlice) -> ClusterID {
        var bytes = ByteBuffer()
        for id in members.sorted() { bytes.append(bigEndian: id.rawValue) }
        return ClusterID(rawValue: firstWord(of: sha1(bytes.view)))
    }

    private static func firstWord(of digest: ByteSlice) -> UInt64 {
        precondition(digest.count == 20, "Membership-U5: SHA-1 has 20 bytes, this digest has \(digest.count)")
        return digest.view.bigEndian(at: 0)
    }
}
