// InitialCorruptionCheck.swift: compares the data of a starting member with that of the others.
//
// The disk of a member may have been damaged while it was down, or an operator may have copied the wrong files. With
// the gate `InitialCorruptCheck`, the server asks the other members for the hash of their keys at the revision
// of its own database, before it takes part in anything:
//
//     own hash at revision 90    others          result
//     a1f0                       a1f0, a1f0      it starts
//     a1f0                       a1f0, 77b2      it starts, because the other one is wrong
//     a1f0                       77b2, 77b2      it does not start
//     a1f0                       77b2, no reply  it does not start, because either hash may be right
//     a1f0                       no reply        it starts
//
// The reply of a member that has compacted its history at another revision does not count (MVCC/KeyspaceHash.swift).
// etcd is stricter: it does not start if any other member has a different hash, as in the second row.
//
// While the cluster runs, its leader can make similar checks (Member/Maintenance/CorruptionChecker.swift).
//
// READ NEXT  ../Pages/PeerPages.swift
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
    /// Throws if a majority of the members that reply has other data than this one. Call this before the loop runs.
    func runInitialCorruptionCheck(
        of member: inout Member, with members: [ClusterPeer], _ settings: Settings, _ log: ServerLog
    ) throws {
        let own = try member.keyspaceHash()
        let others = members.filter { $0.id != member.id }
        log.info("starting initial corruption check") { $0.text("local-member-id", "\(member.id)") }
        let replies = fetchAll(
            to: KeyspaceHash.httpPath, from: others.flatMap(\.peerURLs), body: own.requestBody,
            timeout: settings.requestMilliseconds * 1_000_000)
        let hashes = others.compactMap { peer in
            peer.peerURLs.lazy.compactMap { replies[$0.exact] }.first { $0.fields.isFromCluster(of: member) }
                .flatMap { HashReport(status: 200, body: $0.body, at: own.revision) }
        }
        let comparable = hashes.filter { $0.compacted == own.compacted }
        let different = comparable.count { $0.hash != own.hash }
        guard different > 0, 2 * different >= comparable.count + 1 else {
            return log.info("initial corruption checking passed; no corruption") {
                $0.text("local-member-id", "\(member.id)")
                $0.number("compared-members", comparable.count)
            }
        }
        throw StartupError(
            "\(member.id) found data inconsistency with peers: at revision \(own.revision), \(different) of "
                + "\(comparable.count) other members have different data. Remove this member with `etcdctl member "
                + "remove \(member.id)`, and add it again with an empty directory. It will then get its data from the "
                + "others.")
    }
}

extension HeaderList {
    /// Whether a response is from a member of the same cluster. While the members of an old cluster are replaced by
    /// those of a new one, both use the same addresses.
    func isFromCluster(of member: borrowing Member) -> Bool {
        self["x-etcd-cluster-id"].map { $0.lossyText == "\(member.cluster)" } ?? true
    }
}

extension KeyspaceHash {
    /// The path at which a member returns its hash to the others.
    static let httpPath = "/members/hashkv"

    /// The body of the request for a hash at the same revision.
    var requestBody: ByteSlice { ByteSlice(utf8: "{\"revision\":\(revision)}") }
}

extension HashReport {
    /// Parses a peer's response to a request for the hash at `revision`, which is either an error message or JSON like
    /// `{"header":{"revision":95},"hash":1084519789,"compact_revision":-1}`. Numbers that are 0 are left out.
    init?(status: Int, body: ByteSlice, at revision: Revision) {
        if status == 400, body.lossyText.hasPrefix("mvcc: required revision has been compacted") {
            self.init(hasCompacted: revision)
            return
        }
        guard status == 200, let json = try? JSONValue(parsing: body.view), json.members != nil else { return nil }
        let hash: UInt32 = json["hash"]?.integer() ?? 0
        self.init(
            hash: hash, compacted: Revision(rawValue: json["compact_revision"]?.integer() ?? 0),
            revision: Revision(rawValue: json["header"]?["revision"]?.integer() ?? 0))
    }
}
