// SnapshotRestore.swift: turns a saved snapshot into the data directory for a member of a new cluster. START HERE.
//
// A snapshot is just a copy of the database, and a member also needs a write-ahead log (WAL) to start. Each member of
// the new cluster is restored from the same snapshot. It keeps the old keys, users and leases, but gets a new WAL and a
// new member list. With N members:
//
//     snapshot ---copy---> member/snap/db          members replaced; the last applied entry is N
//     --initial-cluster--> member/wal/...          entries 1 to N: one per member, as in any new cluster
//                          member/snap/1-N.snap    a Raft snapshot at N, so those entries needn't be applied
//
// All members must agree on those first entries. etcd's own tools write the same ones, so members restored with
// different tools can form one cluster.
//
// Member IDs are derived from the URLs in `--initial-cluster` and from `--initial-cluster-token`. If an old member may
// still be running, use a new token, or a new member could end up with the same ID.
//
// Restoring takes the revision back to the snapshot's. Clients that have seen later revisions, such as Kubernetes
// controllers, would then miss changes. `--bump-revision` prevents that (MVCC/Index/IndexRestore.swift).
//
// `etcdutl` runs this code on a real disk (OfflineData/Restore.swift), and the browser sandbox on a simulated one.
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

/// Why a snapshot can't be read or restored.
package struct RestoreError: Error, CustomStringConvertible {
    package let description: String
    /// What the user can do about it, if we have a suggestion.
    package var hint: String?
}

/// One of the initial members of the new cluster that a restore creates.
package struct FoundingMember {
    /// The new cluster's IDs and initial log entries.
    package let bootstrap: Bootstrap
    /// The peer URLs at which the other members reach this one.
    package let urls: [String]

    /// Looks up the member called `name` in `cluster`, the value of `--initial-cluster`. If `advertisedURLs` are given,
    /// they must match the URLs listed there.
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

    /// The new cluster's membership once its initial entries have been applied.
    package var members: Membership { bootstrap.membership.after(bootstrap.entries) }

    /// Turns `files` into this member's data directory. It must already contain a copy of the snapshot, whose revision
    /// is `revision`, and no WAL. A positive `bump` is added to the revision.
    package func restore<Files: Disk>(
        in files: DataDirectory<Files>, at revision: Revision, bump: Int64
    ) throws(RestoreError) -> RestoredData {
        let database: DatabaseFile<Files>
        var backend: Backend
        do throws(StorageError) {
            database = try files.openUnusedDatabase()
            backend = try database.backend()
        } catch { throw RestoreError(description: error.description) }

        // Rewrite the database for the new cluster.
        try Self.preserveClusterVersion(in: &backend)
        var restored = RestoredData(members: members, revision: revision, isRevisionBumped: bump > 0)
        do throws(BoltError) {
            restored.reusesMemberID = try members.isStored(in: backend)
            try replaceCluster(in: &backend)
        } catch { throw RestoreError(description: error.description) }
        do throws(StoreError) {
            if bump > 0 { restored.revision = try Store.bumpRevision(by: bump, in: &backend) }
        } catch { throw RestoreError(description: error.description) }

        // Save it, and create a WAL that ends at the same log entry.
        do throws(StorageError) {
            try database.commit(&backend)
            try createWAL(in: files, database)
        } catch { throw RestoreError(description: error.description) }
        return restored
    }

    /// Gives the new cluster the old one's version. Throws if that's newer than this binary supports.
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

        // The database now reflects the initial entries, so mark them as applied.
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

/// The outcome of a restore.
package struct RestoredData {
    /// The new cluster.
    package let members: Membership
    package fileprivate(set) var revision: Revision
    /// Whether `revision` was bumped past the snapshot's.
    let isRevisionBumped: Bool
    /// Whether the snapshot's cluster had a member with the same ID.
    var reusesMemberID = false

    /// Returns lines that tell the user what was restored and what to do next. `start` is the command that starts the
    /// member.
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

    /// Returns an error message if only one of `--bump-revision` and `--mark-compacted` is given, and otherwise nil.
    package static func validationError(toBump bump: Int64, marksCompacted: Bool) -> String? {
        if bump > 0, !marksCompacted { return "--mark-compacted required if --revision-bump > 0" }
        if bump == 0, marksCompacted { return "--mark-compacted requires --bump-revision" }
        return nil
    }
}
