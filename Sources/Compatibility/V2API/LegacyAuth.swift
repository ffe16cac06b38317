// LegacyAuth.swift: blocks v2 requests if the data was protected by legacy v2 auth.
//
// The v2 API used to have its own users and roles. This server doesn't enforce them, so serving data from an earlier
// version that did would expose private nodes. That version stored its auth configuration in one key:
//
//     /_v2/auth    {"enabled":true,"users":[...],"roles":[...]}
//
// Checking at startup isn't enough, because the key can arrive later in a log entry or snapshot from an older member.
// Instead, every lookup reads the key along with its nodes, and every write checks that it hasn't changed since.
//
// READ NEXT  ClusterReports.swift
// SHOWN BY   Tests/Processes/Compatibility/test_v2_removals.py

internal import Bytes
internal import EtcdAPI
internal import Identifiers

package struct LegacyAuth: Sendable {
    static let key: ByteSlice = "/_v2/auth"

    /// The message for a client that tries to use v2 users or roles.
    package static let replacement =
        "The users and roles of the v2 API were removed. Use those of v3: `etcdctl user`, `etcdctl role` and "
        + "`etcdctl auth enable`, without ETCDCTL_API=2. A v2 request then needs the certificate or the token of a "
        + "user with permission for the prefix /_v2/"

    /// The message for a request that's rejected because legacy auth is enabled.
    package static let refusal =
        "v2 auth is enabled in this data, but this server has no v2 users, so it refuses v2 requests. If the keys must "
        + "stay private, first give a v3 user permission for the prefix /_v2/, and run `etcdctl auth enable`. Then "
        + "run `etcdctl del /_v2/auth`. Both commands need ETCDCTL_API=3"

    package let isEnabled: Bool
    /// The revision at which `key` was last modified, or zero if it doesn't exist.
    let revision: Revision

    /// A value that this server does not recognize counts as enabled.
    init(_ stored: KeyValue?) {
        isEnabled = stored.map { !$0.value.view.starts(with: #"{"enabled":false,"#) } ?? false
        revision = stored?.modRevision ?? .zero
    }

    func checkIsDisabled() throws(KeyError) {
        if isEnabled { throw KeyError(.unauthorized, ByteSlice(utf8: Self.refusal)) }
    }
}
