// Joining.swift: checking whether a member with an empty data directory can safely start.
//
// An empty data directory can mean three things: the cluster is new, the member was just added to a running cluster, or
// the member has lost its data. The operator chooses between the first two with `--initial-cluster-state`, but that's
// easy to get wrong. So before writing any files, the member asks the other peer URLs in `--initial-cluster` for their
// member list (GET /members) and compares the reply with its flags:
//
//     state      reply                                   result
//     new        none (the others haven't started)       start the new cluster
//     new        the cluster that its flags describe     the same (another member just started first)
//     new        another cluster                         error: it has to join with the state "existing"
//     new        a cluster with another token            start the new cluster, which replaces the old one
//     existing   none                                    error: nobody can tell it which cluster to join
//     existing   the members in --initial-cluster        join, using the ID that `member add` assigned
//     existing   other members                           error, showing the correct list
//     either     this member, and it has client URLs     error: it has run before and lost its data
//
// The last row matters most, because Raft relies on members remembering their votes and the entries they've
// acknowledged. Say A and B commit an entry that C hasn't received, and then B comes back with an empty log. B could
// now elect C, which would overwrite the committed entry. Instead, B has to be removed and added again under a new ID.
// A member publishes its client URLs after it starts (Announcements.swift), so they prove that it has run before. The
// others may all be down when it asks, so WipedMemberCheck.swift repeats this check when they come back.
//
// READ NEXT  Saving.swift.
// SHOWN BY  JoiningTests

package import Bytes
package import Identifiers

/// A running cluster, as reported by one of its members.
package struct RunningCluster: Sendable {
    package let id: ClusterID
    /// The members, sorted by ID.
    package let members: [ClusterPeer]

    /// Parses a GET /members reply from its body and its `X-Etcd-Cluster-ID` header. Returns nil if the reply is
    /// malformed or lists no members.
    package init?(members body: ByteView, clusterID: String) {
        guard let id = UInt64(clusterID, radix: 16), let members = try? ClusterPeer.list(json: body), !members.isEmpty
        else { return nil }
        self.id = ClusterID(rawValue: id)
        self.members = members.sorted { $0.id < $1.id }
    }

    /// Returns whether the cluster appears to have been created with `token`. An operator can use a different token to
    /// create a new cluster on the same machines, one member at a time, while the rest of the old one is still running.
    package func wasCreated(with token: String, sha1: (ByteView) -> ByteSlice) -> Bool {
        // The reply doesn't include the token, but the initial members' IDs were derived from it, so try to reproduce
        // one. This only works as long as some initial member is left and still has its original peer URLs.
        members.contains { $0.id == Bootstrap.memberID(peerURLs: $0.peerURLs, token: token, sha1: sha1) }
    }

    /// Returns why this member shouldn't start the new cluster that `bootstrap` describes, or nil if it can go ahead.
    package func objection(toStarting bootstrap: Bootstrap, as own: Bootstrap.InitialMember) -> String? {
        // Check for data loss first. A wiped member that restarts with its original flags derives the same member ID
        // and cluster ID as before, so it would pass the next check.
        let ownID = bootstrap.membership.ownID
        if members.contains(where: { $0.id == ownID && !$0.clientURLs.isEmpty }) { return dataLossMessage(ownID, own) }

        // If the cluster IDs match, the others are bootstrapping the same cluster and just got there first.
        guard id != bootstrap.membership.clusterID else { return nil }

        // This member would start a second cluster, so all that's left is to choose the advice. The running cluster may
        // know it under a different ID, so look it up by peer URLs. It has either lost its data, been added but started
        // with the wrong flags, or never been added at all.
        let known = members.first { $0.peerURLs.exact.sorted() == own.peerURLs.exact.sorted() }
        if let known, !known.clientURLs.isEmpty { return dataLossMessage(known.id, own) }
        return
            "the other members in --initial-cluster already run the cluster \(id), and this member would start another "
            + "one, \(bootstrap.membership.clusterID). To join the running cluster, "
            + (known == nil ? "add this member first: \(addCommand(for: own)), then " : "")
            + "start it with --initial-cluster-state=existing and --initial-cluster=\(list(with: own)). If it should be "
            + "one of the first members, start all of them with the same --initial-cluster and --initial-cluster-token."
    }

    /// Returns why a member with a newly created log must not exchange messages with this cluster, or nil if it may.
    /// It's refused if the cluster has already seen its ID run. `isRestored` means that the log was created by a
    /// snapshot restore, which only changes the advice.
    package func objection(toReturnOf own: ClusterPeer, isRestored: Bool = false) -> String? {
        guard members.contains(where: { $0.id == own.id && !$0.clientURLs.isEmpty }) else { return nil }
        guard isRestored else {
            return dataLossMessage(own.id, Bootstrap.InitialMember(name: own.name, peerURLs: own.peerURLs))
        }
        return "member \(own.id) was restored from a snapshot, but its old cluster still runs with the same IDs. To "
            + "roll back to the snapshot, stop all members, and restore each of them with a new "
            + "--initial-cluster-token. To keep the data of the running cluster instead, start this member with the "
            + "data directory that it had before. If that is lost, start it with an empty one, which prints the next "
            + "steps"
    }

    /// Returns the initial state for a member that's joining this cluster, or throws if it can't join. `listed` is the
    /// parsed `--initial-cluster`, and `isSame` compares two lists of URLs.
    package func joining(
        as own: Bootstrap.InitialMember, listed: [Bootstrap.InitialMember], isSame: ([String], [String]) -> Bool
    ) throws(JoiningError) -> Bootstrap {
        // The new member can't derive its own ID, because the cluster chose one during `member add`. It has to find
        // itself in the list by its peer URLs.
        guard let member = members.first(where: { isSame($0.peerURLs, own.peerURLs) }) else {
            // An unstarted member that isn't in `listed` may be this one, added with a mistyped URL.
            let mistyped = members.first { peer in
                !peer.hasStarted && !listed.contains { isSame($0.peerURLs, peer.peerURLs) }
            }
            throw JoiningError(
                "error validating peerURLs: no member of the cluster \(id) has the peer URLs of \(own.name). "
                    + advice(forUnknown: own, possiblyAddedAs: mistyped))
        }

        // If that ID has run before, taking it over with an empty log would forget its votes and acknowledgments.
        guard member.clientURLs.isEmpty else { throw JoiningError(dataLossMessage(member.id, own)) }

        // As in etcd, `--initial-cluster` must list exactly the cluster's current members.
        let advice = "Start this member with --initial-cluster=\(list(with: own))"
        guard members.count == listed.count else {
            throw JoiningError(
                "error validating peerURLs: member count is unequal: the cluster has \(members.count), and "
                    + "--initial-cluster has \(listed.count). \(advice)")
        }
        for member in members where !listed.contains(where: { isSame($0.peerURLs, member.peerURLs) }) {
            throw JoiningError(
                "error validating peerURLs: PeerURLs: no match found for existing member (\(member.id), "
                    + "[\(member.peerURLs.joined(separator: " "))]). \(advice)")
        }

        // Adopt both IDs and start with an empty Raft log. The leader will send everything else.
        return Bootstrap(own: member.id, of: id, peers: [])
    }

    /// Throws unless a member whose `--cluster-version` is `setting` can join. `versions` holds the cluster versions
    /// that the other members report at /version.
    package static func check(versions: [String], setting: ClusterVersion?) throws(JoiningError) {
        // Members report "not_decided" until the cluster has a version, so skip anything that doesn't parse. The rest
        // can disagree while a version change is being applied, and the highest gives the strictest check.
        guard let highest = versions.compactMap({ ClusterVersion($0) }).max() else {
            throw JoiningError(
                "incompatible with current running cluster: no other member reports a cluster version. Check that the "
                    + "cluster has a leader")
        }
        if let objection = highest.objection(toSetting: setting) {
            throw JoiningError("incompatible with current running cluster: \(objection)")
        }
    }

    // MARK: Advice for the operator

    private var voters: [ClusterPeer] { members.filter { !$0.isLearner } }
    private var quorum: Int { voters.count / 2 + 1 }

    /// Tells the operator how to register a member whose peer URLs the cluster doesn't know.
    private func advice(forUnknown own: Bootstrap.InitialMember, possiblyAddedAs mistyped: ClusterPeer?) -> String {
        // Updating or adding a member takes a committed entry. A one-member cluster that has added a voter can't commit
        // anything until that voter starts, so either command would time out.
        if voters.count(where: { $0.hasStarted }) < quorum, let missing = voters.first(where: { !$0.hasStarted }) {
            return "The cluster has no quorum, so its membership cannot change until the voter that was added as "
                + "\(missing.peerURLs.joined(separator: ",")) starts. If that URL is right, start a member there. If "
                + "it is wrong, restart one running member once with --force-new-cluster, which removes all other "
                + "members, then \(addLearnerCommand(for: own))"
        }

        // Prefer correcting the URL, because a second `member add` would leave behind a member that never starts.
        guard let mistyped else { return "Add it first: \(addCommand(for: own))" }
        return "If it was added as \(mistyped.peerURLs.joined(separator: ",")), correct that: etcdctl member update "
            + "\(mistyped.id) --peer-urls=\(own.peerURLs.joined(separator: ",")). Otherwise, add it first: "
            + addCommand(for: own)
    }

    /// Builds the error message for a member that has lost its data, including the steps to replace it.
    private func dataLossMessage(_ member: MemberID, _ own: Bootstrap.InitialMember) -> String {
        let problem = "member \(member) has already been bootstrapped, but its data directory is empty."
        let start = "then start it with --initial-cluster-state=existing"

        // Removing the member takes a committed entry, so the other voters have to form a quorum without it. If they
        // can't, as in a two-member cluster, the operator has to force a new cluster.
        guard voters.count(where: { $0.id != member && $0.hasStarted }) >= quorum else {
            return "\(problem) The others have no quorum without it, so they cannot remove it. If its data is lost, "
                + "restart one of them once with --force-new-cluster, which removes all other members, then "
                + "\(addLearnerCommand(for: own)), \(start)"
        }

        // There are enough voters on paper, but the member list doesn't show whether they've lost their data too. So
        // tell the operator how many must still be able to run.
        return "\(problem) If its data is lost, and \(quorum) of the other voters can still run, replace the member: "
            + "etcdctl member remove \(member), then \(addCommand(for: own)), \(start). Fewer cannot remove it: "
            + "stop them, and give their data directories to `etcdutl recover`"
    }

    /// A single voter must grow with a learner, because adding a second voter loses quorum until that one starts.
    private func addCommand(for own: Bootstrap.InitialMember) -> String {
        voters.count == 1 ? addLearnerCommand(for: own) : addVoterCommand(for: own)
    }

    private func addLearnerCommand(for own: Bootstrap.InitialMember) -> String {
        "\(addVoterCommand(for: own)) --learner (promote it once it is running)"
    }

    private func addVoterCommand(for own: Bootstrap.InitialMember) -> String {
        "etcdctl member add \(own.name) --peer-urls=\(own.peerURLs.joined(separator: ","))"
    }

    /// Returns the `--initial-cluster` value that would let `own` join.
    private func list(with own: Bootstrap.InitialMember) -> String {
        let others = members.filter { $0.peerURLs.exact.sorted() != own.peerURLs.exact.sorted() }
        return (others + [ClusterPeer(id: .none, name: own.name, peerURLs: own.peerURLs)]).initialCluster
    }
}

extension Membership {
    /// Tells the operator what to do when `member` turns out to have a different cluster ID than this member.
    package func advice(aboutOtherClusterOf member: MemberID) -> String {
        // The likely cause is a newly added member that bootstrapped its own cluster instead of joining. If `member` is
        // in our list, we assume it's the one that did. Otherwise we assume that this member did.
        let isKnown = self[member] != nil
        return
            "member \(member) and this member run different clusters, so they reject each other's messages. If "
            + (isKnown ? "member \(member)" : "this member")
            + " has just been added with `etcdctl member add`, it was started without "
            + "--initial-cluster-state=existing and has created a cluster of its own. Stop it, remove its data directory, "
            + "and start it with --initial-cluster-state=existing --initial-cluster="
            + (isKnown ? peers.initialCluster : "LIST, where LIST is what `member add` printed")
    }
}

extension ClusterVersion {
    /// Returns why a member whose `--cluster-version` is `setting` can't run in a cluster of this version, or nil if it
    /// can.
    package func objection(toSetting setting: ClusterVersion?) -> String? {
        let newest = Self.supported.upperBound
        if self > newest {
            return "the cluster has version \(short), and this server supports up to \(newest.short). Downgrade the "
                + "cluster with etcd \(short) first: etcdctl downgrade enable \(previous.short)"
        }
        guard let setting, self > setting else { return nil }
        return "the cluster has version \(short), which is above --cluster-version=\(setting.short). Start this member "
            + "without that flag. To roll back, downgrade the running cluster first: etcdctl downgrade enable "
            + previous.short
    }
}

/// Explains why a member can't join the cluster and how to fix it.
package struct JoiningError: Error, Hashable, Sendable, CustomStringConvertible {
    package let description: String

    init(_ description: String) { self.description = description }
}
