// PeerVersions.swift: logs upgrades and downgrades, and protects etcd peers from entries they can't read.
//
// Members can run different versions, for example during a rolling upgrade, so they agree on a cluster version that all
// of them support. Member/Cluster/MemberVersions.swift decides which version this member announces. This file passes
// that on to the transport and logs each step of a version change.
//
// The transport also learns from HTTP headers which server and version each peer runs. That answers two questions:
//
//     Could the cluster be upgraded?      Yes, if every peer runs either a newer etcd or this server.
//     May a peer be sent our Raft log?    Not if its etcd can't read the entries, such as 3.7 in a 3.5 cluster.
//
// etcd lets such a peer join. Since 3.7.4, the peer skips the old entries, and so never learns the cluster version.
// Before that, it panics on the first one, and again on every restart. When this server is the leader, it ignores the
// peer's replies instead. The peer gets no entries, so its data directory stays usable with the right version.
//
// READ NEXT  PeerSnapshots.swift
// SHOWN BY  Tests/Processes/Cluster/test_versions.py

internal import Identifiers
internal import Member
internal import Membership
internal import Peers
internal import Raft
internal import RaftMessages

/// Watches the versions of the cluster and its members, on behalf of `PeerMessages`.
final class PeerVersions {
    private unowned let server: EtcdServer
    /// The member's version state as of the last `update`. Nil before the first one.
    private var latestVersions: Versions?
    /// The upgrade target that we last suggested in the server's logs, if any.
    private var suggestedUpgrade: ClusterVersion?
    /// The incompatible peers that we've warned about, and the version each was running.
    private var warnedPeers: [MemberID: ClusterVersion] = [:]

    init(of server: EtcdServer) { self.server = server }

    /// Updates the version that the transport announces, and logs what has changed since the last call. Call it
    /// whenever the membership may have changed.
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

    /// Tells the operator when only the `--cluster-version` setting keeps the cluster from upgrading. Call it on every
    /// tick. It doesn't repeat the same suggestion.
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

    /// Whether to drop an incoming message because handling it could get its sender entries that it can't read. Logs a
    /// warning the first time, and again if the sender's version changes.
    func shouldDrop(_ message: Message) -> Bool {
        guard case .etcd(let versionText)? = server.peers.implementation(of: message.from) else { return false }
        guard let peerVersion = ClusterVersion(versionText), let versions = latestVersions else { return false }
        guard risksUnreadableEntries(message, from: peerVersion, versions) else { return false }

        let lastWarnedVersion = warnedPeers.updateValue(peerVersion, forKey: message.from)
        if lastWarnedVersion != peerVersion {
            server.log.warn("sending no entries to a member, because its version of etcd can't apply them") {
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
        // `--cluster-version` can make this member propose entries that the peer can't read. Then no message is safe.
        // We mustn't even follow that peer, because as our leader it would commit them.
        if versions.excludes(peerVersion) { return true }

        // Otherwise, it's enough to drop the replies that prompt a leader to send more of its Raft log.
        guard message.type == .appResp || message.type == .heartbeatResp else { return false }
        return versions.hasUnreadableEntries(for: peerVersion, after: server.member.raft.log.base.index)
    }
}
