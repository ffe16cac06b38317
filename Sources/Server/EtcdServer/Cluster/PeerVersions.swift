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
    /// The member's version state as of the last `update`. Nil before the first one.
    private var latestVersions: Versions?
    /// The upgrade target that we last suggested in the server's logs, if any.
    private var suggestedUpgrade: ClusterVersion?
    /// The incompatible peers that we've warned about, and the version each was running.
    private var warnedPeers: [MemberID: ClusterVersion] = [:]

    init(of server: EtcdServer) { self.server = server }

    /// Call this when the membership may have changed.
    func update() {
        let previous = latestVersions
        let current = server.member.versions
        latestVersions = current
        server.peers.identity.version = current.announced.text

        if let oldVersion = previous?.cluster, let newVersion = current.cluster, oldVersion != newVersion {
            server.log.info("updated cluster version") {
                $0.text("from", oldVersion.short)
                $0.text("to", newVersion.short)
            }
        }

        // During a downgrade, tell the operator as soon as the older version could start from this data directory.
        if let target = current.downgrade, current.storage == target, previous?.storage != target {
            server.log.info("The server is ready to downgrade") { $0.text("target-version", target.description) }
        }

        // A downgrade has just ended. If this member isn't announcing the target version, it was canceled.
        if let target = previous?.downgrade, current.downgrade == nil {
            let isComplete = current.announced.version == target
            server.log.info(isComplete ? "the cluster has been downgraded" : "the downgrade was canceled") {
                $0.text("target-version", target.description)
            }
        }
    }

    // MARK: Suggesting an upgrade

    /// Says once that only this member's setting, and that of others like it, keeps the cluster at its version. Call
    /// this for each tick.
    func reportPossibleUpgrade() {
        guard let versions = latestVersions, let clusterVersion = versions.cluster else { return }
        let isHoldingClusterBack =
            versions.announced.version == clusterVersion && clusterVersion < ClusterVersion.supported.upperBound
        guard isHoldingClusterBack, versions.downgrade == nil else { return }

        guard let target = highestCommonVersion(fallback: clusterVersion) else { return }
        guard target > clusterVersion, target != suggestedUpgrade else { return }
        suggestedUpgrade = target
        server.log.info("only --cluster-version holds back an upgrade of the cluster") {
            $0.text("cluster-version", clusterVersion.short)
            $0.text("possible-version", target.short)
            $0.text("advice", "To upgrade, restart each member of this server with --cluster-version=\(target.short)")
        }
    }

    /// Returns the highest version that every member's binary supports, or nil if there's a peer we haven't heard from.
    /// An etcd peer whose version can't be parsed counts as `fallback`.
    private func highestCommonVersion(fallback: ClusterVersion) -> ClusterVersion? {
        var highest = ClusterVersion.supported.upperBound
        for peer in server.member.membership.peers where peer.id != server.member.id {
            switch server.peers.implementation(of: peer.id) {
            case .thisServer: break
            case .etcd(let versionText): highest = min(highest, ClusterVersion(versionText) ?? fallback)
            case nil: return nil
            }
        }
        return highest
    }

    // MARK: Incompatible peers

    /// Whether to ignore a message, because it could lead to entries that its sender cannot read.
    func shouldDrop(_ message: Message) -> Bool {
        guard case .etcd(let versionText)? = server.peers.implementation(of: message.from) else { return false }
        guard let peerVersion = ClusterVersion(versionText), let versions = latestVersions else { return false }
        guard risksUnreadableEntries(message, from: peerVersion, versions) else { return false }

        let lastWarnedVersion = warnedPeers.updateValue(peerVersion, forKey: message.from)
        if lastWarnedVersion != peerVersion {
            server.log.warn("sending no entries to a member, because its version of etcd would panic on them") {
                $0.text("remote-peer-id", "\(message.from)")
                $0.text("remote-peer-version", versionText)
                $0.text("cluster-version", versions.cluster?.short ?? "not_decided")
                $0.text(
                    "advice",
                    "Start that member with the cluster's version. Member versions may differ by one minor version at "
                        + "most")
            }
        }
        return true
    }

    private func risksUnreadableEntries(_ message: Message, from peerVersion: ClusterVersion, _ versions: Versions)
        -> Bool
    {
        // If the peer can't read the entries that this member proposes, no message is safe. We mustn't even follow it,
        // because as our leader it would commit them.
        if versions.excludes(peerVersion) { return true }

        // Otherwise, it's enough to drop the replies that prompt a leader to send more of its Raft log.
        guard message.type == .appResp || message.type == .heartbeatResp else { return false }
        return versions.hasUnreadableEntries(for: peerVersion, after: server.member.raft.log.base.index)
    }
}
