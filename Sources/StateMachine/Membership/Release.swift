// Release.swift: everything that differs between the versions of etcd, in one table.
//
// Keys, leases, users and Raft's messages are the same from 3.4 to 3.7. What has changed is how a cluster describes
// itself. Up to 3.5, members announce their names and the cluster version as requests to etcd's old v2 store. 3.5
// learned to read a second form, 3.6 began to write it, and 3.7 can no longer read the first one. Each version can
// therefore share a cluster with its neighbours in the table, which is why an upgrade must not skip one.
//
// Code that depends on the version looks up a row, in one of two ways:
//
//     the row of the cluster version    for what all members must do alike, such as storing a checkpoint
//     the row that a member announces   for what it proposes and replies (Member/Cluster/MemberVersions.swift)
//
// READ NEXT  Announcements.swift.
// SHOWN BY  MembershipTests, Tests/Processes/Cluster/test_versions.py

/// What one minor version of etcd writes, and what it can read.
package struct Release: Hashable, Sendable {
    // swift-format-ignore
    package static let all = [
        //      version  release    writes  reads       adds
        Release(.v3_4,   "3.4.45",  .v2,    [.v2],      []),
        Release(.v3_5,   "3.5.33",  .v2,    [.v2, .v3], [.newAuthCommands]),
        Release(.v3_6,   "3.6.14",  .v3,    [.v2, .v3], [.storageVersion, .checkpoints, .learners, .newReplies]),
        Release(.v3_7,   "3.7.1",   .v3,    [.v3],      [.openAuthStatus]),
    ]

    /// The two forms of an announcement (Announcements.swift).
    package enum Form: Hashable, Sendable { case v2, v3 }

    /// A version has the features that its row adds, and those of all earlier rows.
    package enum Feature: Hashable, Sendable {
        /// The log may contain the command AuthStatus, and hashes in the place of passwords.
        case newAuthCommands
        /// The database contains its version, in `meta/storageVersion`. Older programs refuse to open it.
        case storageVersion
        /// Every member stores the checkpoints of leases, whatever its flags say.
        case checkpoints
        /// `--max-learners` applies. Without this, a cluster has at most one learner.
        case learners
        /// Replies report the storage version, the quota, a downgrade, and the revision of a hash. The role root
        /// lists its permission, and a learner rejects calls with the code FailedPrecondition.
        case newReplies
        /// A client may ask whether auth is enabled before it has logged in.
        case openAuthStatus
    }

    package let version: ClusterVersion
    /// The patch release whose behaviour this server follows.
    package let text: String
    package let writes: Form
    package let reads: [Form]
    private let adds: [Feature]

    private init(_ version: ClusterVersion, _ text: String, _ writes: Form, _ reads: [Form], _ adds: [Feature]) {
        self.version = version
        self.text = text
        self.writes = writes
        self.reads = reads
        self.adds = adds
    }

    /// The row of a version. One that is not in the table gets the nearest row.
    package init(_ version: ClusterVersion) { self = Self.all.last { $0.version <= version } ?? Self.all[0] }

    package func has(_ feature: Feature) -> Bool {
        Self.all.contains { $0.version <= version && $0.adds.contains(feature) }
    }
}

extension ClusterVersion {
    package static let v3_4 = ClusterVersion(major: 3, minor: 4)
    package static let v3_5 = ClusterVersion(major: 3, minor: 5)
    package static let v3_6 = ClusterVersion(major: 3, minor: 6)
    package static let v3_7 = ClusterVersion(major: 3, minor: 7)

    /// The versions that this server can announce. Beside members of 3.4, it announces 3.5.
    package static let supported = v3_5...v3_7
}
