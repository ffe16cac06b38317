// IdentityCheck.swift: keeps a server from starting on another member's data directory.
//
// A restarting member takes its ID from its WAL, not from its flags. If an operator "repairs" m2 with a copy of m0's
// directory, two servers act as m0. The leader can then count an entry as stored on m0 although only the copy has it,
// and the write is lost when the operator notices the mistake and deletes the copy.
//
// So we compare `--name` and `--initial-advertise-peer-urls` with the member list in the directory. One of them alone
// proves nothing, because members can be renamed and moved, even to an address that another member used to have:
//
//     the name is           the peer URL is                         result
//     this member's         this member's                           start
//     only m2's             only m2's                               refuse to start
//     not this member's     only that of a newly added member       refuse to start
//     any other combination                                         warn
//
// The third row is for a VM that was cloned to make a new member. That member has no name until it has started, so
// there's none to match. With `--force-new-cluster`, we warn instead of refusing.
//
// LIMIT. A copy that was taken before `member add` doesn't list the new member, so it only gets the warning.
//
// READ NEXT  WipedMemberCheck.swift
// SHOWN BY  Tests/Processes/Storage/test_wrong_files.py

internal import Bytes
internal import Identifiers
internal import Membership
internal import ServerSettings

extension Settings {
    /// Throws if the flags describe another member than the one that owns the directory, and warns if they might.
    /// `membership` is the member list at the end of the Raft log.
    func checkIdentity(in membership: Membership, _ log: ServerLog) throws(StartupError) {
        // A new member that's still catching up may not have reached the entry that adds it. Its list is then too old
        // to judge by, and may still have the member that it replaces, with the same name and peer URL.
        guard let owner = membership.own else { return }

        // `--force-new-cluster` removes all other members, so it's fine to use it on a copy from one of them.
        if !forceNewCluster, !hasName(of: owner), let other = membership.peers.first(where: describes),
            !hasPeerURL(of: owner)
        {
            throw wrongDirectory(of: owner, for: other)
        }

        // A member has no name until it has published one, and a restart doesn't need the peer URL's flag.
        let isRenamed = owner.hasStarted && !hasName(of: owner)
        let isMoved = advertisePeers != Settings().advertisePeers && !hasPeerURL(of: owner)
        guard isRenamed || isMoved else { return }
        log.warn("the flags do not match the member that this data directory belongs to") {
            $0.text("local-member-id", "\(owner.id)")
            $0.text("name", name)
            $0.text("stored-name", owner.name)
            $0.texts("initial-advertise-peer-urls", advertisePeers.map(\.description))
            $0.texts("stored-peer-urls", owner.peerURLs)
            $0.text(
                "advice",
                "this is expected if you renamed or moved the member. If the directory is a copy of another member's, "
                    + "never run both, or acknowledged writes can be lost")
        }
    }

    /// Whether the flags fit everything that the member list knows about `member`.
    private func describes(_ member: ClusterPeer) -> Bool {
        if member.hasStarted { return hasName(of: member) && hasPeerURL(of: member) }

        // Without a name, the peer URL is the only evidence, so a default that happens to match isn't enough.
        return explicitFlags.contains("initial-advertise-peer-urls") && hasPeerURL(of: member)
    }

    private func hasName(of member: ClusterPeer) -> Bool { member.name.exact == name.exact }

    /// Whether the flags advertise one of the member's peer URLs. May block on DNS, but only if none is spelled alike.
    private func hasPeerURL(of member: ClusterPeer) -> Bool {
        let advertised = advertisePeers.map(\.description)
        if advertised.contains(where: member.peerURLs.contains) { return true }
        return advertised.contains { url in member.peerURLs.contains { Self.isSameAddress(url, $0) } }
    }

    private func wrongDirectory(of owner: ClusterPeer, for other: ClusterPeer) -> StartupError {
        let identity = other.hasStarted ? other.name : "added, but never started"
        let advice =
            other.hasStarted
            ? "Start \(other.name) with its own data and WAL directories. If they are lost, replace it: etcdctl member "
                + "remove \(other.id), then add it again with an empty directory."
            : "A new member needs empty data and WAL directories, even on a cloned machine."
        return StartupError(
            "\(directory) belongs to member \(owner.id) (\(owner.name)), but --name and --initial-advertise-peer-urls "
                + "are those of member \(other.id) (\(identity)). Running a copy of another member can lose "
                + "acknowledged writes. \(advice) If this is not a copy, and member \(owner.id) has taken over from a "
                + "removed \(other.id), start it once under its old name so that it can catch up.")
    }
}
