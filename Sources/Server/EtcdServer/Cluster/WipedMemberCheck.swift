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
    private enum QueryState {
        case idle
        case awaitingReply
    }

    /// The revision of a keyspace that has never been written to.
    private static let initialRevision = Revision(rawValue: 1)

    private unowned let server: EtcdServer
    /// The peers that haven't given a usable reply yet.
    private var ignoredPeers: [MemberID: QueryState] = [:]
    /// The peers that we've logged a warning about.
    private var warnedPeers: Set<MemberID> = []

    init(of server: EtcdServer) { self.server = server }

    func ignores(_ peer: MemberID) -> Bool { ignoredPeers[peer] != nil }

    /// Call this once the first entries are applied, and before any message is received.
    func prepare() {
        guard hasOnlyBootstrapEntries else { return }
        let otherMembers = server.member.membership.peers.filter { $0.id != server.member.id }
        ignoredPeers = Dictionary(uniqueKeysWithValues: otherMembers.map { ($0.id, QueryState.idle) })
    }

    /// Whether the Raft log has no entries from a leader yet. Bootstrapping starts it with one entry per initial
    /// member.
    private var hasOnlyBootstrapEntries: Bool {
        server.member.lastEntry.rawValue <= UInt64(server.member.membership.peers.count)
    }

    /// Whether this member was just restored from a backup. Bootstrap entries don't write keys, so nothing else could
    /// have advanced the revision.
    private var isRestored: Bool { hasOnlyBootstrapEntries && server.member.revision > Self.initialRevision }

    /// Asks the peers that have not replied yet, unless a request is in progress. Call this for each tick.
    func queryPeers() {
        if ignoredPeers.isEmpty { return }

        // The check ends once this member has entries from a leader. From then on, peers may know its client URLs from
        // the current run, so their replies would prove nothing.
        guard hasOnlyBootstrapEntries else {
            for peer in ignoredPeers.keys.sorted() { accept(peer) }
            return
        }
        for (peer, state) in ignoredPeers where state == .idle { query(peer) }
    }

    /// Requests a peer's member list. If no usable reply arrives, a later tick tries again.
    private func query(_ peer: MemberID) {
        ignoredPeers[peer] = .awaitingReply
        let wasConnected = server.peers.connectedSince(peer) != nil
        let timeout = server.peers.options.connectTimeout
        server.peers.fetch("GET", "/members", from: peer, timeout: timeout) { [unowned self] reply in
            guard hasOnlyBootstrapEntries, ignores(peer) else { return }
            ignoredPeers[peer] = .idle

            // It's normal for a peer to be down. But one that has connected to us should be reachable.
            if wasConnected, case .failed(let reason, _) = reply { warn(about: peer, reason) }
            guard let cluster = parseMemberList(reply) else { return }
            exitIfAlreadyKnown(to: cluster)
            accept(peer)
        }
    }

    /// Returns the peer's view of our cluster, or nil if the reply doesn't provide one.
    private func parseMemberList(_ reply: HTTPReply) -> RunningCluster? {
        guard case .reply(status: 200, let headers, let body) = reply else { return nil }

        // An etcd member that has only just started can reply with an empty list, which parses as nil.
        guard let cluster = RunningCluster(headers: headers, body: body) else { return nil }

        // A member of an older cluster may still be running at the peer's URL.
        return cluster.id == server.member.cluster ? cluster : nil
    }

    /// Exits the process if the cluster has seen this member run before.
    private func exitIfAlreadyKnown(to cluster: RunningCluster) {
        guard let localMember = server.member.membership[server.member.id] else { return }
        if let reason = cluster.objection(toReturnOf: localMember, isRestored: isRestored) {
            server.shutdown.stopNow(because: reason)
        }
    }

    private func accept(_ peer: MemberID) {
        ignoredPeers[peer] = nil
        if server.peers.connectedSince(peer) != nil { server.peerMessages.logActive(peer) }
    }

    private func warn(about peer: MemberID, _ reason: String) {
        guard warnedPeers.insert(peer).inserted else { return }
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
