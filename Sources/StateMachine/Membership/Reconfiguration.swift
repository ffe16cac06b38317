// Reconfiguration.swift: checks that a membership change leaves the cluster with a quorum.
//
// Adding a voter can take a cluster down. The new voter counts toward the quorum size as soon as the change is applied,
// but it can't acknowledge anything until it's running, and with a typo in its peer URL it may never join. If the
// cluster loses quorum as a result, it can't even commit the entry that would undo the change. So we only propose a
// change if enough voters have started. Initial members always count as started, and one that was added later (like m3
// below) counts once it has published its name:
//
//     voters                    change     started    quorum afterwards
//     m1 m2 m3                  add        3          3 of 4     allowed
//     m1 m2 m3 (not started)    add        2          3 of 4     rejected: start m3 first
//     m1                        add        1          2 of 2     allowed, or no cluster could grow beyond one member
//
// These checks run before a change is proposed, and only with `--strict-reconfig-check` (on by default). The checks in
// MembershipChanges.swift run later, when the change is applied, and can't be turned off.
//
// READ NEXT  MembershipError.swift.
// SHOWN BY  ReconfigurationTests

package import Identifiers

extension Membership {
    /// A change to the set of voters.
    package enum VoterChange: Sendable {
        case adding
        /// A learner becomes a voter.
        case promoting
        case removing(MemberID)
    }

    /// Whether the voters that have started would form a quorum after `change`. Growing from one started voter to two
    /// also passes. This doesn't check whether the voters are still running.
    package func hasStartedQuorum(after change: VoterChange) -> Bool {
        // Count the started voters that will remain. Learners don't vote, so they can't help form a quorum.
        var voters = peers.filter { !$0.isLearner }
        if case .removing(let id) = change { voters.removeAll { $0.id == id } }
        let started = voters.count { $0.hasStarted }

        // They have to be a majority of the new set of voters:
        //
        // - An added voter makes that set larger, but hasn't started yet. A single-member cluster could never pass (1
        //   of 2), so it gets an exception. It can't commit writes until the second member is up, which `quorumWarning`
        //   explains to the operator.
        // - A promoted learner also makes the set larger, but it counts as started, since it has been receiving the
        //   leader's log. That's what makes it safer to add a member as a learner first (Raft thesis, section 4.2.1).
        // - A removed voter has already been left out of both counts.
        switch change {
        case .adding: return (voters.count == 1 && started == 1) || started > (voters.count + 1) / 2
        case .promoting: return started + 1 > (voters.count + 1) / 2
        case .removing: return started > voters.count / 2
        }
    }

    /// A warning that the cluster can't commit writes until another member starts, with advice for the operator. It's
    /// nil if a quorum of voters has started.
    package var quorumWarning: String? {
        let voters = peers.filter { !$0.isLearner }
        let started = voters.count { $0.hasStarted }
        guard started <= voters.count / 2, let missing = voters.first(where: { !$0.hasStarted }) else { return nil }
        let problem =
            "this cluster needs \(voters.count / 2 + 1) of its \(voters.count) voting members for every write, and only "
            + "\(started) of them have ever been started. Until member \(missing.id) runs, nothing can be written, and it "
            + "cannot be removed either. "

        // A single member is often started with the default peer URL, http://localhost:2380. A new member on another
        // machine can't reach that, so telling the operator to start it wouldn't help.
        if let only = voters.first(where: \.hasStarted), only.isLocal, !missing.isLocal {
            return
                "\(problem)It cannot join, because \(only.peerURLs.joined(separator: ",")), the peer URL of "
                + "\(only.name), works only on the same machine. Restart \(only.name) once with --force-new-cluster "
                + "and --listen-peer-urls=http://ADDRESS:2380, where ADDRESS is its network address. Then run `etcdctl "
                + "member update \(only.id) --peer-urls=http://ADDRESS:2380`, and add the new member again with --learner"
        }
        return
            "\(problem)Start it now, on the machine with the address \(missing.peerURLs.joined(separator: ",")): etcd "
            + "--name=NAME --initial-cluster-state=existing --initial-cluster=\(peers.initialCluster). If it can never "
            + "run, restart this member once with --force-new-cluster. Next time, add the member with --learner, and "
            + "promote it once it is running"
    }
}

extension ClusterPeer {
    /// Whether all its peer URLs are loopback addresses, so that it can only be reached from the same machine.
    fileprivate var isLocal: Bool { peerURLs.allSatisfy { (try? MemberURL($0))?.isLoopback ?? false } }
}

extension [ClusterPeer] {
    /// The `--initial-cluster` value for these members, with the placeholder NAME for any that has no name yet.
    var initialCluster: String {
        flatMap { peer in peer.peerURLs.map { "\(peer.hasStarted ? peer.name : "NAME")=\($0)" } }.joined(separator: ",")
    }
}
