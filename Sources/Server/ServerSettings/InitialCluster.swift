// InitialCluster.swift: how a member with an empty data directory starts.
//
//     --initial-cluster=m1=http://10.0.0.1:2380,m2=http://10.0.0.2:2380 --initial-cluster-state=new --name=m1
//                       ------------------------ one entry per peer URL; a member with two URLs has two entries
//
// These flags matter only until the member has a log. After that, the log says who is in the cluster. The checks of the
// list are in Membership/InitialMembers.swift, and run in etcd's order.
//
// Before it starts, the member asks the others who is in their cluster (Membership/Joining.swift). This file only
// computes: the caller requests the replies and passes them to `bootstrap`.
//
// READ NEXT  Usage.swift
// SHOWN BY  InitialClusterTests

package import Bytes
package import EventLoop
package import Membership

/// What the members that already run have replied.
package struct RunningMembers: Sendable {
    /// The cluster as each of them has described it, in the order of `otherPeers`.
    package var replies: [RunningCluster]
    /// The cluster versions at /version. Requested only for the state "existing".
    package var versions: [String] = []

    package init(replies: [RunningCluster] = [], versions: [String] = []) {
        self.replies = replies
        self.versions = versions
    }
}

extension Settings {
    /// The initial state of this member.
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

        guard let bootstrap = Bootstrap(own: name, cluster: initialMembers, token: initialClusterToken, sha1: sha1)
        else {
            preconditionFailure("this member is missing in its own cluster")
        }

        if let cluster = running.replies.first, cluster.wasCreated(with: initialClusterToken, sha1: sha1),
            let rejection = cluster.objection(toStarting: bootstrap, as: localMember)
        {
            throw SettingsError(rejection)
        }
        return bootstrap
    }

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

    /// `member add` returns when one member has applied it, and the others may still reply with the old list. One reply
    /// that expects this member is therefore enough, unless another one shows that it has already run with that ID.
    private static func decidingReply(
        among replies: [RunningCluster], for localMember: Bootstrap.InitialMember, listed: [Bootstrap.InitialMember]
    ) -> RunningCluster? {
        for reply in replies {
            let joined = try? reply.joining(as: localMember, listed: listed, isSame: areSameAddresses)
            guard let id = joined?.membership.ownID else { continue }

            // But a reply showing that this ID has run before takes precedence, since the member has lost its data.
            let member = ClusterPeer(id: id, name: localMember.name, peerURLs: localMember.peerURLs)
            let showingDataLoss = replies.first { $0.objection(toReturnOf: member) != nil }
            return showingDataLoss ?? reply
        }

        return replies.first
    }

    /// Throws if the cluster has more learners than this member would accept. The others must have another limit.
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
    /// Nil if the port is invalid.
    package var endpoint: Endpoint? {
        switch scheme {
        case .http, .https: Endpoint(address)
        case .unix, .unixs: Endpoint("unix:" + address)
        }
    }
}
