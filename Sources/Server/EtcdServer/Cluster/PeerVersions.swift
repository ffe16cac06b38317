// PeerVersions.swift: reports upgrades and downgrades, and keeps entries from members that would panic at them.
//
// The member decides which version it announces (Member/Cluster/MemberVersions.swift). This file passes that on to the peers,
// and logs each step of a change. It also knows which peers run etcd, and in which version, from the header fields of
// their requests. That answers two questions:
//
//     could the cluster be upgraded?    yes, if each peer runs a newer etcd, or this server
//     may a peer receive the log?       not if it runs an etcd that cannot read it, such as 3.7 in a cluster of 3.5
//
// etcd lets such a member join, and it panics at the first old entry, again at every restart. A leader of this server
// ignores its replies instead, so it gets no entries, and its directory stays usable for the right version.
//
// READ NEXT  PeerSnapshots.swift
// SHOWN BY  Tests/Processes/Cluster/test_versions.py

internal import Identifiers
internal import Member
internal import Membership
internal import Peers
internal import Raft
internal import RaftMessages

final class PeerVersions {
    private unowned let server: EtcdServer
    /// The state at the last update.
    private var reported: Versions?
    private var possibleUpgrade: ClusterVersion?
    private var refused: [MemberID: ClusterVersion] = [:]

    init(of server: EtcdServer) { self.server = server }

    /// Call this when the membership may have changed.
    func update() {
        let old = reported
        let new = server.member.versions
        reported = new
        server.peers.identity.version = new.announced.text
        if let from = old?.cluster, let to = new.cluster, from != to {
            server.log.info("updated cluster version") {
                $0.text("from", from.short)
                $0.text("to", to.short)
            }
        }
        if let target = new.downgrade, new.storage == target, old?.storage != target {
            server.log.info("The server is ready to downgrade") { $0.text("target-version", target.description) }
        }
        if let target = old?.downgrade, new.downgrade == nil {
            let isDone = new.announced.version == target
            server.log.info(isDone ? "the cluster has been downgraded" : "the downgrade was canceled") {
                $0.text("target-version", target.description)
            }
        }
    }

    /// Says once that only this member's setting, and that of others like it, keeps the cluster at its version. Call
    /// this for each tick.
    func reportPossibleUpgrade() {
        guard let versions = reported, let cluster = versions.cluster, versions.announced.version == cluster,
            cluster < ClusterVersion.supported.upperBound, versions.downgrade == nil
        else { return }
        var possible = ClusterVersion.supported.upperBound
        for peer in server.member.membership.peers where peer.id != server.member.id {
            switch server.peers.implementation(of: peer.id) {
            case .thisServer: break
            case .etcd(let text): possible = min(possible, ClusterVersion(text) ?? cluster)
            case nil: return
            }
        }
        guard possible > cluster, possible != possibleUpgrade else { return }
        possibleUpgrade = possible
        server.log.info("only --cluster-version holds back an upgrade of the cluster") {
            $0.text("cluster-version", cluster.short)
            $0.text("possible-version", possible.short)
            $0.text("advice", "To upgrade, restart each member of this server with --cluster-version=\(possible.short)")
        }
    }

    /// Whether to ignore a message, because it could lead to entries that its sender cannot read.
    func shouldDrop(_ message: Message) -> Bool {
        guard case .etcd(let text)? = server.peers.implementation(of: message.from), let version = ClusterVersion(text),
            let versions = reported
        else { return false }
        let isReply = message.type == .appResp || message.type == .heartbeatResp
        guard
            versions.excludes(version)
                || isReply && versions.hasUnreadableEntries(for: version, after: server.member.raft.log.base.index)
        else { return false }
        if refused.updateValue(version, forKey: message.from) != version {
            server.log.warn("sending no entries to a member, because its version of etcd would panic on them") {
                $0.text("remote-peer-id", "\(message.from)")
                $0.text("remote-peer-version", text)
                $0.text("cluster-version", versions.cluster?.short ?? "not_decided")
                $0.text(
                    "advice",
                    "Start that member with the cluster's version. Member versions may differ by one minor version at "
                        + "most")
            }
        }
        return true
    }
}
