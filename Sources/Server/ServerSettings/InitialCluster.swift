// InitialCluster.swift: works out which cluster a member with an empty data directory creates or joins.
//
//     --initial-cluster=m1=http://10.0.0.1:2380,m2=http://10.0.0.2:2380 --initial-cluster-state=new --name=m1
//                       ------------------------ one entry per peer URL; a member with two URLs has two entries
//
// These flags only matter on the first start. After that, the membership comes from the data directory. The list is
// validated by Membership/InitialMembers.swift, in the same order as in etcd.
//
// The flags alone can't show whether the cluster already exists, so a new member first asks the others for their member
// lists (Membership/Joining.swift). The caller sends those queries to `otherPeers` and passes the replies to
// `bootstrap`.
//
// READ NEXT  Usage.swift
// SHOWN BY  InitialClusterTests

package import Bytes
package import EventLoop
package import Membership

/// The replies from the members that are already running.
package struct RunningMembers: Sendable {
    /// Each member's view of the cluster, in the order of `otherPeers`.
    package var replies: [RunningCluster]
    /// The cluster versions they report at /version. Only queried when joining an existing cluster.
    package var versions: [String] = []

    package init(replies: [RunningCluster] = [], versions: [String] = []) {
        self.replies = replies
        self.versions = versions
    }
}

extension Settings {
    /// Returns this member's initial state. Throws if the flags are inconsistent or conflict with the running cluster.
    package func bootstrap(
        with running: RunningMembers = RunningMembers(), sha1: (ByteView) -> ByteSlice
    ) throws(SettingsError) -> Bootstrap {
        let initialMembers = try initialMembers()
        let isNewCluster = initialClusterState == "new"

        // Find this member in `--initial-cluster`, and validate the list.
        let localMember: Bootstrap.InitialMember
        do throws(InitialMembersError) {
            localMember = try Bootstrap.InitialMember.find(name, in: initialMembers)
            if isNewCluster {
                try localMember.checkAdvertised(advertisePeers.map(\.description), isSame: Self.isSameAddress)
            }
            try Bootstrap.InitialMember.checkDistinct(initialMembers)
        } catch { throw SettingsError(error.description) }
        guard isNewCluster else { return try join(running, as: localMember, listed: initialMembers) }

        // In a new cluster, the IDs are hashed from the flags, so every member derives the same ones on its own.
        guard let bootstrap = Bootstrap(own: name, cluster: initialMembers, token: initialClusterToken, sha1: sha1)
        else {
            preconditionFailure("this member is missing in its own cluster")
        }

        // If a cluster with our token is already running, make sure that this member hasn't lost its data and isn't
        // about to start a second cluster.
        if let cluster = running.replies.first, cluster.wasCreated(with: initialClusterToken, sha1: sha1),
            let rejection = cluster.objection(toStarting: bootstrap, as: localMember)
        {
            throw SettingsError(rejection)
        }
        return bootstrap
    }

    /// Returns the initial state for joining an existing cluster. `listed` is the parsed `--initial-cluster`.
    private func join(
        _ running: RunningMembers, as localMember: Bootstrap.InitialMember, listed: [Bootstrap.InitialMember]
    ) throws(SettingsError) -> Bootstrap {
        guard let cluster = Self.decidingReply(among: running.replies, for: localMember, listed: listed) else {
            let advice =
                if listed.count == 1 {
                    "--initial-cluster contains only this member. Add the others, as printed by `etcdctl member add`"
                } else {
                    "Check that the other members in --initial-cluster are running and reachable. If this is the first "
                        + "start of the whole cluster, use --initial-cluster-state=new"
                }
            throw SettingsError(
                "cannot fetch cluster info from peer urls: could not retrieve cluster information from the given URLs. "
                    + advice)
        }
        try check(learners: cluster.members.count { $0.isLearner })
        do throws(JoiningError) {
            let bootstrap = try cluster.joining(as: localMember, listed: listed, isSame: Self.areSameAddresses)
            try RunningCluster.check(versions: running.versions, setting: version)
            return bootstrap
        } catch { throw SettingsError(error.description) }
    }

    /// Picks the reply that determines whether this member may join. Returns nil if nobody replied.
    private static func decidingReply(
        among replies: [RunningCluster], for localMember: Bootstrap.InitialMember, listed: [Bootstrap.InitialMember]
    ) -> RunningCluster? {
        // `member add` returns as soon as one member has applied it, so the others may still reply with the old list.
        // One reply that lets this member join is therefore enough.
        for reply in replies {
            let joined = try? reply.joining(as: localMember, listed: listed, isSame: areSameAddresses)
            guard let id = joined?.membership.ownID else { continue }

            // But a reply showing that this ID has run before takes precedence, since the member has lost its data.
            let member = ClusterPeer(id: id, name: localMember.name, peerURLs: localMember.peerURLs)
            let showingDataLoss = replies.first { $0.objection(toReturnOf: member) != nil }
            return showingDataLoss ?? reply
        }

        // No reply lets it join, so the first one will supply the error.
        return replies.first
    }

    /// Throws if the cluster has more learners than `--max-learners` allows on this member.
    package func check(learners: Int) throws(SettingsError) {
        guard learners > maxLearners else { return }
        throw SettingsError(
            "membership: too many learner members in cluster: it has \(learners), and this member has "
                + "--max-learners=\(maxLearners). Start all members with the same value")
    }

    /// The peer URLs of the other members in `--initial-cluster`, in the order in which to query them.
    package func otherPeers() throws(SettingsError) -> [String] {
        try initialMembers().filter { $0.name.exact != name.exact }.flatMap(\.peerURLs).sortedExactly()
    }

    private func initialMembers() throws(SettingsError) -> [Bootstrap.InitialMember] {
        do throws(InitialMembersError) {
            return try Bootstrap.InitialMember.list(cluster)
        } catch { throw SettingsError(error.description) }
    }

    private static func areSameAddresses(_ left: [String], _ right: [String]) -> Bool {
        left.count == right.count && left.allSatisfy { url in right.contains { isSameAddress(url, $0) } }
    }

    /// Whether two URLs are identical, or have the same scheme and resolve to a common address. May block on DNS.
    package static func isSameAddress(_ left: String, _ right: String) -> Bool {
        guard left.exact != right.exact else { return true }
        guard let left = try? MemberURL(left), let right = try? MemberURL(right) else { return false }
        guard left.scheme == right.scheme,
            let leftAddresses = try? left.endpoint?.resolve(),
            let rightAddresses = try? right.endpoint?.resolve()
        else { return false }
        return leftAddresses.contains { rightAddresses.contains($0) }
    }
}

extension MemberURL {
    /// The URL's host and port, or its Unix socket. Nil if the port is invalid.
    package var endpoint: Endpoint? {
        switch scheme {
        case .http, .https: Endpoint(address)
        case .unix, .unixs: Endpoint("unix:" + address)
        }
    }
}
