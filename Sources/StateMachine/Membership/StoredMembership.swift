// StoredMembership.swift: falling back on the database for what a snapshot doesn't say.
//
// A member normally takes the member list and the cluster version from its snapshot, and replays the Raft log on top.
// Go etcd reads both from the database instead, so it works with files that would leave us guessing:
//
//     what's missing         why                                                  what we use
//     the cluster version    a restore starts a new Raft log, and a Go leader     the database's version, until a
//                            doesn't announce a version that it already has       leader sets one
//     the whole snapshot     its file is missing or corrupt and the WAL can't     the database's members, if its
//                            replace it, or the leader sent no data               storage version is 3.6 or later
//
// SHOWN BY  test_restored_clusters.py, test_missing_snapshots.py

package import Backend
package import BoltFile
internal import Bytes
package import Identifiers
package import RaftMessages

extension Membership {
    /// Takes the cluster version from the database if the snapshot had none. Does nothing if `setting`, the value of
    /// `--cluster-version`, is lower, because a restored cluster is free to start at that version instead.
    package mutating func inheritVersion(from backend: borrowing Backend, upTo setting: ClusterVersion?)
        throws(BoltError)
    {
        guard version == nil, let stored = try Self.storedVersion(in: backend)?.decided,
            stored.objection(toSetting: setting) == nil
        else { return }
        version = stored
        isVersionInherited = true
    }

    /// Loads the membership from the snapshot or, if that has no data, from the database.
    package init(of owner: Metadata, _ snapshot: Snapshot?, orStoredIn backend: borrowing Backend)
        throws(MembershipError)
    {
        if snapshot?.data.isEmpty == true {
            try self.init(clusterID: owner.clusterID, ownID: owner.nodeID, storedIn: backend)
        } else {
            try self.init(of: owner, snapshot)
        }
    }

    /// Loads the membership as of the database's applied index. Throws if the database can't be trusted to have it.
    package init(clusterID: ClusterID, ownID: MemberID, storedIn backend: borrowing Backend) throws(MembershipError) {
        self.init(clusterID: clusterID, ownID: ownID)

        // Before 3.6, etcd could leave stale members in the buckets, and a wrong list would mean a wrong quorum.
        let format = try Self.reading(Self.storageVersion(in: backend)) ?? .v3_5
        guard format >= .v3_6 else { throw Self.unusable("is only reliable from storage version 3.6 on") }
        guard ClusterVersion.supported.contains(format) else {
            throw Self.unusable("has storage version \(format.short), which this server does not support")
        }
        try readBuckets(of: backend)

        // A database that was copied from another cluster would make us adopt that cluster's members.
        guard own != nil || wasRemoved(ownID) else { throw Self.unusable("does not include member \(ownID)") }
        guard repeatedID == nil, !voters.isEmpty else { throw Self.unusable("is corrupt") }
        version = try Self.reading(Self.storedVersion(in: backend))
        loadedAt = backend.applied.index
    }

    /// Whether the database comes from another cluster: it has applied some of `entries`, which follow this membership,
    /// and should list this member by then, but doesn't. Before storage version 3.6, its list proves nothing. Nor can
    /// we tell if both clusters were created with the same flags, which gives their members the same IDs.
    package func isForeign(_ backend: borrowing Backend, after entries: [Entry]) throws(BoltError) -> Bool {
        let index = backend.applied.index
        let applied = Array(entries.prefix { $0.index <= index })
        guard try Self.storageVersion(in: backend) ?? .v3_5 >= .v3_6, !applied.isEmpty else { return false }
        guard try !isStored(in: backend), after(applied).own != nil else { return false }

        // A later backup of our own cluster may list this member as removed. But so does one of a cluster that was
        // forced off from ours, so we only allow for that if the WAL ends before it could have recorded the removal.
        guard let last = entries.last, last.index < index else { return true }
        let key = ByteSlice(utf8: ownID.description)
        return try backend.get(key.view, in: .membersRemoved) == nil
    }

    private mutating func readBuckets(of backend: borrowing Backend) throws(MembershipError) {
        for key in try Self.reading(Self.keys(of: .members, in: backend)) {
            let json = try Self.reading(backend.get(key.view, in: .members))
            peers.append(try ClusterPeer(json: json ?? ByteView()))
        }
        for key in try Self.reading(Self.keys(of: .membersRemoved, in: backend)) {
            guard let id = UInt64(key.lossyText, radix: 16) else { throw Self.unusable("is corrupt") }
            removed.append(MemberID(rawValue: id))
        }
        peers.sort { $0.id < $1.id }
        removed.sort()
    }

    private static func reading<Value>(_ read: @autoclosure () throws(BoltError) -> Value) throws(MembershipError)
        -> Value
    {
        do { return try read() } catch { throw unusable("is unreadable (\(error))") }
    }

    private static func unusable(_ problem: String) -> MembershipError {
        .unreadable(
            what: "the member list",
            why: "the snapshot is missing, empty or corrupt, and the list in the database \(problem)")
    }
}
