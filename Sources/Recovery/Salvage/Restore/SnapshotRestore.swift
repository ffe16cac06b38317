// SnapshotRestore.swift: turns a copy of a database into the files of a new cluster's member.
//
// Each member of the new cluster is restored from the same snapshot. It gets the keys, users and leases of the old
// cluster, but a new log and a new list of members:
//
//     snapshot ---copy---> member/snap/db          members replaced; the last applied entry is N
//     --initial-cluster--> member/wal/...          entries 1 to N: one per member, as in any new cluster
//                          member/snap/1-N.snap    a snapshot at N, so that the log does not have to be applied
//
// THE IDS are computed from the URLs in `--initial-cluster` and from `--initial-cluster-token`. If a member of the old
// cluster may still be running, use a new token. Otherwise, a new member could have the ID of an old one.
//
// The members of a cluster must agree on the first entries of the log. etcd's own tools write the same ones, so members
// that were restored with different tools can form one cluster.
//
// THE REVISION GOES BACK to that of the snapshot. Programs that have seen later revisions, such as the controllers of
// Kubernetes, would then miss changes. `--bump-revision` prevents that (MVCC/Index/IndexRestore.swift).
//
// `etcdutl` runs this code on a real disk (OfflineData/Restore.swift), and the page in the browser on a simulated one.
//
// READ NEXT  SnapshotStatus.swift
// SHOWN BY   OfflineDataTests, and test_backup_and_restore.py with etcd's own tools

internal import Backend
internal import BoltFile
package import Bytes
package import Disk
package import Identifiers
internal import MVCC
package import MemberStorage
package import Membership
internal import Raft
internal import RaftMessages

/// Why a snapshot cannot be read or restored.
package struct RestoreError: Error, CustomStringConvertible {
    package let description: String
    /// What the user can do.
    package var hint: String?
}

/// One of the first members of the cluster that a restore creates.
package struct FoundingMember {
    package let bootstrap: Bootstrap
    /// Where the other members reach this one.
    package let urls: [String]

    /// `cluster` is the value of `--initial-cluster`. If there are `advertisedURLs`, they must agree with it.
    package init(
        _ name: String, of cluster: String, token: String, advertisedURLs: [String]? = nil,
        sha1: (ByteView) -> ByteSlice
    ) throws(InitialMembersError) {
        let members = try Bootstrap.InitialMember.list(cluster)
        let member = try Bootstrap.InitialMember.find(name, in: members)
        if let advertisedURLs { try member.checkAdvertised(advertisedURLs) { $0.exact == $1.exact } }
        try Bootstrap.InitialMember.checkDistinct(members)
        guard let bootstrap = Bootstrap(own: name, cluster: members, token: token, sha1: sha1) else {
            preconditionFailure("this member is missing in its own cluster")
        }
        self.bootstrap = bootstrap
        urls = member.peerURLs
    }

    package var members: Membership { bootstrap.membership.after(bootstrap.entries) }

    /// `files` must contain the copied database, which has this revision, and no log. `bump` is added to the revision.
    package func restore<Files: Disk>(
        in files: DataDirectory<Files>, at revision: Revision, bump: Int64
    ) throws(RestoreError) -> RestoredData {
        let database: DatabaseFile<Files>
        var backend: Backend
        do throws(StorageError) {
            database = try files.openUnusedDatabase()
            backend = try database.backend()
        } catch { throw RestoreError(description: error.description) }

        try Self.preserveClusterVersion(in: &backend)
        var restored = RestoredData(members: members, revision: revision, isRevisionBumped: bump > 0)
        do throws(BoltError) {
            restored.reusesMemberID = try members.isStored(in: backend)
            try replaceCluster(in: &backend)
        } catch { throw RestoreError(description: error.description) }
        do throws(StoreError) {
            if bump > 0 { restored.revision = try Store.bumpRevision(by: bump, in: &backend) }
        } catch { throw RestoreError(description: error.description) }

        do throws(StorageError) {
            try database.commit(&backend)
            try createWAL(in: files, database)
        } catch { throw RestoreError(description: error.description) }
        return restored
    }

    /// The new cluster gets the version of the old one.
    private static func preserveClusterVersion(in backend: inout Backend) throws(RestoreError) {
        let newestSupported = ClusterVersion.supported.upperBound
        let version: ClusterVersion?
        do throws(BoltError) {
            version = try Membership.storedVersion(in: backend)
            if let version, version <= newestSupported { try Membership.setVersionOfNewCluster(version, in: &backend) }
        } catch { throw RestoreError(description: error.description) }

        guard let version, version > newestSupported else { return }
        throw RestoreError(
            description:
                "the snapshot is from a cluster of version \(version), which etcd \(newestSupported) cannot read",
            hint: "Use the tools of that version.")
    }

    /// Replaces the database's members and log position with the new cluster's.
    private func replaceCluster(in backend: inout Backend) throws(BoltError) {
        var members = members
        try members.replaceMembers(in: &backend)

        var state = AppliedState()
        state.index = bootstrap.hardState.commit
        state.term = bootstrap.hardState.term
        state.confState = members.confState
        backend.beginNewLog(at: state)
    }

    /// Creates a WAL with one entry per member, followed by a Raft snapshot that covers those entries.
    private func createWAL<Files: Disk>(
        in files: DataDirectory<Files>, _ database: DatabaseFile<Files>
    ) throws(StorageError) {
        let members = members
        let entries = FirstEntries(of: members.ownID, in: members.clusterID, bootstrap.entries, bootstrap.hardState)
        var snapshot = Snapshot()
        snapshot.data = members.snapshotData
        snapshot.metadata = SnapshotMetadata(
            confState: members.confState, index: bootstrap.hardState.commit, term: bootstrap.hardState.term)

        var storage = try files.open(database, beginningWith: entries, acceptsAnyDatabase: true)
        storage.append(snapshot, [], leadingTo: storage.persistentState)
        _ = try storage.beginWriting()
    }
}

/// What a restore has written.
package struct RestoredData {
    /// The new cluster.
    package let members: Membership
    package fileprivate(set) var revision: Revision
    /// Whether `revision` was bumped past the snapshot's.
    let isRevisionBumped: Bool
    /// Whether the snapshot's cluster had a member with the same ID.
    var reusesMemberID = false

    /// What was done, and what to do next. `start` is the command that starts the member.
    package func report(directory: String, start: String) -> [String] {
        let name = members.own?.name ?? ""
        var lines = [
            "Restored revision \(revision) to \(directory), and added member \(name) to a new cluster. Start it with:",
            "  " + start,
        ]
        let others = members.peers.filter { $0.id != members.ownID }.map(\.name)
        if !others.isEmpty {
            lines.append("Restore the other members (\(others.joined(separator: ", "))) from the same file, too.")
        }
        if reusesMemberID {
            lines.append(
                "This member has the same ID as a member of the old cluster. If any old member is still running, "
                    + "restore again with another --initial-cluster-token.")
        }
        if !isRevisionBumped {
            lines.append(
                "Clients may have seen later revisions of the old cluster. If they watch keys, as Kubernetes does, "
                    + "restore with --bump-revision 1000000000 --mark-compacted, so that they miss no changes.")
        }
        return lines
    }

    /// Why `--bump-revision` and `--mark-compacted` do not fit together. Nil if they do.
    package static func validationError(toBump bump: Int64, marksCompacted: Bool) -> String? {
        if bump > 0, !marksCompacted { return "--mark-compacted required if --revision-bump > 0" }
        if bump == 0, marksCompacted { return "--mark-compacted requires --bump-revision" }
        return nil
    }
}
