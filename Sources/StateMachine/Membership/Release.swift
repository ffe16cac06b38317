// Release.swift: the differences between etcd versions, in one table.
//
// Keys, leases, users and Raft messages are the same from 3.4 to 3.7. What changed is how a cluster records its own
// metadata. Through 3.5, members publish their names and the cluster version as requests to the v2 store. etcd replaced
// that format in stages: 3.5 can also read a v3 format, 3.6 starts writing it, and 3.7 can no longer read the v2 one.
// Each version can therefore share a cluster with its neighbors in the table, but an upgrade must not skip a version.
//
// Version-dependent code looks up its row either by the cluster version or by the version this member announces
// (reports to clients and peers):
//
//     by cluster version      for anything all members must do identically, such as storing a lease checkpoint
//     by announced version    for this member's own proposals and responses (Member/Cluster/MemberVersions.swift)
//
// READ NEXT  Announcements.swift.
// SHOWN BY  MembershipTests, Tests/Processes/Cluster/test_versions.py

/// The formats and features that one etcd minor version supports.
package struct Release: Hashable, Sendable {
    // swift-format-ignore
    package static let all = [
        //      version  release    writes  reads       adds
        Release(.v3_4,   "3.4.45",  .v2,    [.v2],      []),
        Release(.v3_5,   "3.5.37",  .v2,    [.v2, .v3], [.newAuthCommands]),
        Release(.v3_6,   "3.6.18",  .v3,    [.v2, .v3], [.storageVersion, .checkpoints, .learners, .newReplies]),
        Release(.v3_7,   "3.7.5",   .v3,    [.v3],      [.openAuthStatus]),
    ]

    /// The two formats for entries that publish member attributes or the cluster version (Announcements.swift).
    package enum Form: Hashable, Sendable { case v2, v3 }

    /// Features are cumulative: a version has the ones its row adds, plus those from all earlier rows.
    package enum Feature: Hashable, Sendable {
        /// The Raft log may contain AuthStatus commands, and password hashes instead of plaintext passwords.
        case newAuthCommands
        /// The database records its version in `meta/storageVersion`, and older binaries refuse to open it.
        case storageVersion
        /// Every member persists lease checkpoints, regardless of its flags.
        case checkpoints
        /// `--max-learners` takes effect. Earlier versions allow only one learner.
        case learners
        /// Responses include the storage version, the quota, the downgrade status and the revision a hash was computed
        /// at. The root role lists its permission, and a learner rejects calls with FailedPrecondition.
        case newReplies
        /// A client can ask whether auth is enabled without logging in first.
        case openAuthStatus
    }

    package let version: ClusterVersion
    /// The patch release whose behavior this server follows, such as "3.6.18".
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

    /// Looks up `version`, falling back to the nearest row if it isn't in the table.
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

    /// The versions this server can announce. In a cluster with 3.4 members, it announces 3.5.
    package static let supported = v3_5...v3_7
}
