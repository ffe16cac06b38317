// InitialCorruptionCheck.swift: keeps a member from starting if its data differs from its peers'.
//
// A member's database may have been corrupted while it was down, or an operator may have copied in the wrong files.
// Raft wouldn't notice, since it only compares logs. With the `InitialCorruptCheck` feature gate on, a starting member
// hashes its keyspace and asks its peers for their hashes at the same revision:
//
//     our hash    the peers' hashes    result
//     a1f0        a1f0, a1f0           start
//     a1f0        a1f0, 77b2           start, because the majority agrees with us
//     a1f0        77b2, 77b2           refuse to start
//     a1f0        77b2, no reply       refuse to start, because either hash could be the right one
//     a1f0        no replies           start
//
// etcd is stricter. It refuses to start if any peer has a different hash, as in the second row.
//
// Once the cluster is running, the leader can make similar checks (Member/Maintenance/CorruptionChecker.swift).
//
// READ NEXT  ServerVersion.swift
// SHOWN BY  Tests/Processes/Cluster/test_damaged_database.py

internal import Bytes
internal import HTTP2Session
internal import Identifiers
internal import JSON
internal import MVCC
internal import Member
internal import Membership
internal import Peers
internal import ServerSettings

extension Peers {
    private static let nanosecondsPerMillisecond: UInt64 = 1_000_000

    /// Throws if most of the peers that return a comparable hash disagree with this member. Blocks until they've
    /// replied or timed out, so call it before the event loop starts.
    func runInitialCorruptionCheck(
        of member: inout Member, with members: [ClusterPeer], _ settings: Settings, _ log: ServerLog
    ) throws {
        let localHash = try member.keyspaceHash()
        let otherMembers = members.filter { $0.id != member.id }
        log.info("starting initial corruption check") { $0.text("local-member-id", "\(member.id)") }
        let replies = fetchAll(
            KeyspaceHash.httpPath, from: otherMembers.flatMap(\.peerURLs), body: localHash.requestBody,
            timeout: settings.requestMilliseconds * Self.nanosecondsPerMillisecond)

        // A peer with several URLs may have replied more than once, but only counts once.
        let peerHashes = otherMembers.compactMap { peer -> HashReport? in
            let peerReplies = peer.peerURLs.compactMap { replies[$0.exact] }
            guard let reply = peerReplies.first(where: { $0.headers.isFromCluster(of: member) }) else { return nil }
            return HashReport(status: 200, body: reply.body, at: localHash.revision)
        }

        // The hash covers the history since the last compaction, so we can't compare with a peer that has compacted at
        // a different revision (MVCC/KeyspaceHash.swift).
        let comparable = peerHashes.filter { $0.compacted == localHash.compacted }
        let disagreeing = comparable.count { !localHash.matches($0.hash) }

        // This member counts toward its own hash, which needs a strict majority. A tie doesn't show who's right.
        let agreeing = comparable.count - disagreeing + 1
        if agreeing > disagreeing {
            return log.info("initial corruption checking passed; no corruption") {
                $0.text("local-member-id", "\(member.id)")
                $0.number("compared-members", comparable.count)
            }
        }
        throw StartupError(
            "\(member.id) found data inconsistency with peers: at revision \(localHash.revision), \(disagreeing) of "
                + "\(comparable.count) other members have different data. Remove this member with `etcdctl member "
                + "remove \(member.id)`, and add it again with an empty directory. It will then get its data from the "
                + "others.")
    }
}

extension HeaderList {
    /// Whether a response came from `member`'s cluster, which we assume if it has no cluster ID. While a new cluster is
    /// replacing an old one, members of either can answer at the same peer URLs.
    func isFromCluster(of member: borrowing Member) -> Bool {
        guard let clusterID = self["x-etcd-cluster-id"] else { return true }
        return clusterID.lossyText == "\(member.cluster)"
    }
}

extension KeyspaceHash {
    /// The endpoint on the peer port that returns a member's keyspace hash.
    static let httpPath = "/members/hashkv"

    /// The request body that asks a peer for its hash at this hash's revision.
    var requestBody: ByteSlice { ByteSlice(utf8: "{\"revision\":\(revision)}") }
}

extension HashReport {
    /// Parses a peer's response to a request for the hash at `revision`, which is either an error message or JSON like
    /// `{"header":{"revision":95},"hash":1084519789,"compact_revision":-1}`. Numbers that are 0 are left out.
    init?(status: Int, body: ByteSlice, at revision: Revision) {
        // etcd's peer protocol has no code for this error, so its text is the only way to recognize it.
        if status == 400, body.lossyText.hasPrefix("mvcc: required revision has been compacted") {
            self.init(hasCompacted: revision)
            return
        }
        guard status == 200, let json = try? JSONValue(parsing: body.view), json.members != nil else { return nil }
        let hash: UInt32 = json["hash"]?.integer() ?? 0
        let compacted = Revision(rawValue: json["compact_revision"]?.integer() ?? 0)
        let peerRevision = Revision(rawValue: json["header"]?["revision"]?.integer() ?? 0)
        self.init(hash: hash, compacted: compacted, revision: peerRevision)
    }
}
