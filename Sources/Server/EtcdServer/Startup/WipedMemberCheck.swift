// WipedMemberCheck.swift: stops a member that has lost its data from rejoining as if it were new.
//
// Raft relies on members remembering what they've acknowledged. A member with an empty data directory therefore asks
// its peers whether it has run before (BootstrapQueries.swift). But they may all be down at that moment:
//
//     1  While m2 is down, a write is committed on m1 and m3.
//     2  The power fails, and m3's disk is replaced.
//     3  m3 starts first, with no data and nobody to ask. Then m2 starts, without the write.
//     4  m3 votes for m2. That's a majority, so m2 becomes the leader and the write is lost.
//
// To prevent this, a member whose Raft log has only the bootstrap entries ignores each peer until that peer has
// answered GET /members. If the reply shows that this member has published client URLs before, it exits and explains
// how to replace it. (Member/Cluster/Publishing.swift explains why the reply can be trusted.) In a new cluster, the
// replies arrive long before the first election. But a member that can't dial out never gets them, so it stays out of
// the cluster even if its peers can reach it.
//
// A member restored from a backup has the same kind of log. It exits if it kept its ID and meets a peer that wasn't
// restored.
//
// LIMIT. An etcd peer only lists client URLs that it has applied. Just after a restart it may leave ours out, until it
// has learned that they're committed and applied them.
//
// READ NEXT  InitialCorruptionCheck.swift
// SHOWN BY  Tests/Processes/Cluster/test_reconfiguration.py

internal import Bytes
internal import HTTP
internal import HTTP2Session
internal import Identifiers
internal import Member
internal import Membership
internal import Peers

/// Tracks which peers have yet to confirm that this member is really new.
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

    /// Whether Raft messages from this peer must be dropped for now.
    func ignores(_ peer: MemberID) -> Bool { ignoredPeers[peer] != nil }

    /// Starts ignoring all peers if this member looks new. Call it after the bootstrap entries have been applied, and
    /// before any message is received.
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

    /// Queries each ignored peer that doesn't already have a request in flight. Call it on every tick.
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

    /// Stops ignoring a peer. If it's already connected, logs that now, since we don't log an ignored peer's
    /// connections.
    private func accept(_ peer: MemberID) {
        ignoredPeers[peer] = nil
        if server.peers.connectedSince(peer) != nil { server.peerMessages.logPeerBecameActive(peer) }
    }

    /// Warns, once per peer, that we're ignoring it because we can't connect to it.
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
