// BackendBucket.swift: the database's buckets and what they store.
//
// A bucket is a named B+tree inside the database file, much like a table. We use the same buckets and encodings as
// etcd, so each can open the other's database:
//
//     bucket            key                              value                          written by module
//     key               revision, 17 or 18 bytes         mvccpb.KeyValue                MVCC
//     meta              consistent_index, term, ...      numbers, JSON                  Backend, MVCC
//     lease             lease ID, 8 bytes big-endian     leasepb.Lease                  Leases
//     alarm             AlarmMember, encoded             nothing                        Alarms
//     auth              authEnabled, authRevision        1 byte; 8 bytes big-endian     Auth
//     authUsers         user's name                      authpb.User                    Auth
//     authRoles         role's name                      authpb.Role                    Auth
//     members           member ID in hex, as text        the member as JSON             Membership
//     members_removed   member ID in hex, as text        "removed"                      Membership
//     cluster           clusterVersion, downgrade        text; JSON                     Membership
//
// All ten buckets are created on first startup, because etcd expects them to exist even if they're empty.
//
// READ NEXT  AppliedState.swift: how much of the Raft log has been applied.

package import Bytes

package enum BackendBucket: Int, CaseIterable, Sendable {
    /// Every revision of every key.
    case key
    /// The applied index and compaction progress.
    case meta
    case lease
    case alarm
    /// Whether authentication is enabled, and a revision that counts the changes to users and roles.
    case auth
    case authUsers
    case authRoles
    case members
    /// The IDs of removed members, which must never be reused.
    case membersRemoved
    /// The cluster version and any downgrade in progress.
    case cluster

    /// The bucket's name in the file.
    package var name: ByteSlice { Self.names[rawValue] }

    private static let names: [ByteSlice] = [
        "key", "meta", "lease", "alarm", "auth", "authUsers", "authRoles", "members", "members_removed", "cluster",
    ]
}
