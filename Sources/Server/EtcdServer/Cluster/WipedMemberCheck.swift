// WipedMemberCheck.swift: stops a member that has run before and lost its data.
//
// A member with an empty data directory asks the others before it starts (BootstrapQueries.swift). But perhaps none of
// them runs at that moment. After a power failure, the member that has lost its disk may be the first one to start:
//
//     m1, m2, m3 running    m2 stops    put a: OK, on the disks of m1 and m3    all stop, and m3's disk is replaced
//
//     m3 starts, empty  -->  m2 starts, without a  -->  m2 asks for a vote  -->  two of three are a majority: a is lost
//
// To prevent this, a member whose log contains only the first entries of a cluster ignores the messages of each peer
// until that peer has replied to GET /members. If the reply shows that the member has published its client URLs before,
// it stops, and says how to replace it. (Member/Cluster/Publishing.swift explains why the reply can be trusted.) In a new
// cluster, the replies arrive long before the first election. But a member that can't dial out never gets them, so it
// stays out of the cluster even if its peers can reach it.
//
// A restored member has such a log, too. It stops if it has kept its ID and meets a member that was not restored.
//
// LIMIT. etcd lists only the client URLs that it has applied. After a restart, it must first learn that they are
// committed, and then apply them.
//
// READ NEXT  PeerVersions.swift
// SHOWN BY  Tests/Processes/Cluster/test_reconfiguration.py

internal import Bytes
internal import HTTP
internal import HTTP2Session
internal import Identifiers
internal import Member
internal import Membership
internal import Peers

final class WipedMemberCheck {
    private unowned let server: EtcdServer
    /// The peers that have not replied yet, and whether a request to them is in progress.
    private var ignoredPeers: [MemberID: Bool] = [:]
    /// The peers that we've logged a warning about.
    private var reportedPeers: Set<MemberID> = []

    init(of server: EtcdServer) { self.server = server }

    func ignores(_ peer: MemberID) -> Bool { ignoredPeers[peer] != nil }

    /// Call this once the first entries are applied, and before any message is received.
    func prepare() {
        guard hasOnlyFirstEntries else { return }
        ignoredPeers = Dictionary(
            uniqueKeysWithValues: server.member.membership.peers.filter { $0.id != server.member.id }.map {
                ($0.id, false)
            })
    }

    /// Each member of a new cluster begins its log with one entry for each member. All later entries are from a leader.
    private var hasOnlyFirstEntries: Bool {
        server.member.lastEntry.rawValue <= UInt64(server.member.membership.peers.count)
    }

    /// The first entries write no key, so a later revision than the first comes from a snapshot.
    private var isRestored: Bool { hasOnlyFirstEntries && server.member.revision.rawValue > 1 }

    /// Asks the peers that have not replied yet, unless a request is in progress. Call this for each tick.
    func queryPeers() {
        if ignoredPeers.isEmpty { return }
        // From now on, the peers may know this member's URLs although it has lost nothing.
        guard hasOnlyFirstEntries else { return ignoredPeers.keys.sorted().forEach(accept) }
        for (peer, isAsking) in ignoredPeers where !isAsking {
            ignoredPeers[peer] = true
            let wasConnected = server.peers.connectedSince(peer) != nil
            let timeout = server.peers.options.connectTimeout
            server.peers.fetch("GET", "/members", from: peer, timeout: timeout) { [unowned self] reply in
                guard hasOnlyFirstEntries, ignoredPeers[peer] != nil else { return }
                ignoredPeers[peer] = false
                // It's normal for a peer to be down. But one that has connected to us should be reachable.
                if wasConnected, case .failed(let reason, _) = reply { warn(about: peer, reason) }
                // An etcd member that has just started can reply with an empty list.
                guard case .reply(200, let fields, let body) = reply,
                    let cluster = RunningCluster(
                        members: body.view, clusterID: fields["x-etcd-cluster-id"]?.lossyText ?? ""),
                    // At this address, a member of an older cluster may still run.
                    cluster.id == server.member.cluster
                else { return }
                if let own = server.member.membership[server.member.id],
                    let objection = cluster.objection(toReturnOf: own, isRestored: isRestored)
                {
                    server.shutdown.stopNow(because: objection)
                }
                accept(peer)
            }
        }
    }

    private func accept(_ peer: MemberID) {
        ignoredPeers[peer] = nil
        if server.peers.connectedSince(peer) != nil { server.peerMessages.logActive(peer) }
    }

    private func warn(about peer: MemberID, _ reason: String) {
        guard reportedPeers.insert(peer).inserted else { return }
        server.log.warn("ignoring a peer's Raft messages until this member can connect to it") {
            $0.text("remote-peer-id", "\(peer)")
            $0.texts("remote-peer-urls", server.member.membership[peer]?.peerURLs ?? [])
            $0.text("error", reason)
            $0.text(
                "advice",
                "a new member must ask the peer whether it has run before and lost its data. Check this machine's "
                    + "outbound firewall rules, DNS and peer certificate")
        }
    }
}
