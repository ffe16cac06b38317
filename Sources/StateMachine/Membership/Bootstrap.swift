// Bootstrap.swift: how the first members of a new cluster start with identical logs.
//
// The first members cannot agree on anything yet, because there is no cluster. Instead, each of them is started with
// the same list (`--initial-cluster m1=http://a:2380,m2=http://b:2380`) and computes the same values from it: the
// member IDs, the cluster ID, and the first log entries. There is one "add this member" entry per member, and each
// member treats these entries as if a leader had committed them in term 1.
//
//     member ID    first 8 bytes of SHA-1( the member's peer URLs, sorted and concatenated, then the token )
//     cluster ID   first 8 bytes of SHA-1( all member IDs, ascending, 8 bytes each, big-endian )
//
//     "http://127.0.0.1:27180" + "tok-golden"  ->  a3e83f3a1a14fb1f     that ID alone  ->  74d663e011ffdb78
//
// THE TOKEN tells apart two clusters that use the same addresses, one after the other. With different tokens
// (`--initial-cluster-token`) they have different cluster IDs, and members reject messages from the wrong cluster.
//
// The first members could simply start with a Raft configuration, but then a member that joins later would need another
// way to learn about them. With entries, it learns about every member from the log.
//
// The caller passes a SHA-1 function, because this module does not link a cryptography library. SHA-1 is used only to
// derive IDs, not for security.
//
// READ NEXT  Joining.swift.
// SHOWN BY  BootstrapTests, with the IDs and bytes of etcd clusters

package import Bytes
package import Identifiers
internal import Protobuf
package import RaftMessages

/// The initial state of a member of a new cluster. `entries` and `hardState` are the same for all of its first members.
package struct Bootstrap: Sendable {
    /// Contains no members yet. Applying `entries` adds them.
    package let membership: Membership
    /// One per member, in ascending order of ID. All have term 1; the indexes start at 1.
    package let entries: [Entry]
    /// Term 1, no vote, and all `entries` committed.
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

    /// `own` is the name of this member. Returns nil if the list does not contain it.
    package init?(own name: String, cluster: [InitialMember], token: String, sha1: (ByteView) -> ByteSlice) {
        let peers = cluster.map { initialMember in
            let id = Self.memberID(peerURLs: initialMember.peerURLs, token: token, sha1: sha1)
            return ClusterPeer(id: id, name: initialMember.name, peerURLs: initialMember.peerURLs.sortedExactly())
        }.sorted { $0.id < $1.id }
        guard let own = peers.first(where: { $0.name.exact == name.exact }) else { return nil }
        self.init(own: own.id, of: Self.clusterID(of: peers.map(\.id), sha1: sha1), peers: peers)
    }

    /// The initial state of a member of a new cluster with these members, which must be in ascending order of ID. Pass
    /// no peers for a member that joins a running cluster: it learns the members from the leader's log.
    package init(own: MemberID, of cluster: ClusterID, peers: [ClusterPeer]) {
        membership = Membership(clusterID: cluster, ownID: own)
        entries = zip(1..., peers).map { number, peer in
            let change = ConfChange(type: .addNode, nodeID: peer.id, context: peer.json)
            return Entry(
                type: .confChange, term: 1, index: LogIndex(rawValue: UInt64(number)), data: change.encoded())
        }
        hardState =
            peers.isEmpty
            ? HardState() : HardState(term: 1, vote: .none, commit: LogIndex(rawValue: UInt64(peers.count)))
    }

    /// The ID of a member that is in the `--initial-cluster` list.
    package static func memberID(
        peerURLs: [String], token: String, sha1: (ByteView) -> ByteSlice
    ) -> MemberID {
        let text = ByteSlice(utf8: peerURLs.sortedExactly().joined() + token)
        return MemberID(rawValue: firstWord(of: sha1(text.view)))
    }

    /// The ID of a member that is added later, from a number that was never used. Such numbers are close together,
    /// and operators would confuse them, so the bits are mixed. Each step can be reversed: the IDs differ if the
    /// numbers do, and only 0 becomes `none`. etcd computes a hash of the URLs and the time instead.
    package static func memberID(unique number: UInt64) -> MemberID {
        var bits = number
        for _ in 0..<3 { bits = (bits ^ bits >> 32) &* 0x9E37_79B9_7F4A_7C15 }
        return MemberID(rawValue: bits)
    }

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
