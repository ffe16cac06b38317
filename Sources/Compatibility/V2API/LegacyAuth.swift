// LegacyAuth.swift: keeps nodes private that the users of the v2 API once protected.
//
// The v2 API had users and roles of its own. This server does not check them, but it can meet the data of an earlier
// version that did, and that stored them in one key:
//
//     /_v2/auth    {"enabled":true,"users":[...],"roles":[...]}
//
// A check at the start would not be enough, because the key can arrive later, in an entry or a snapshot of an older
// member. Every lookup therefore reads the key together with its nodes, and the guard of every write compares it.
//
// READ NEXT  ClusterReports.swift
// SHOWN BY   Tests/Processes/Compatibility/test_v2_removals.py

internal import Bytes
internal import EtcdAPI
internal import Identifiers

package struct LegacyAuth: Sendable {
    static let key: ByteSlice = "/_v2/auth"

    /// For a client that asks for users or roles.
    package static let replacement =
        "The users and roles of the v2 API were removed. Use those of v3: `etcdctl user`, `etcdctl role` and "
        + "`etcdctl auth enable`, without ETCDCTL_API=2. A v2 request then needs the certificate or the token of a "
        + "user with permission for the prefix /_v2/"

    package static let refusal =
        "v2 auth is enabled in this data, but this server has no v2 users, so it refuses v2 requests. If the keys must "
        + "stay private, first give a v3 user permission for the prefix /_v2/, and run `etcdctl auth enable`. Then "
        + "run `etcdctl del /_v2/auth`. Both commands need ETCDCTL_API=3"

    package let isEnabled: Bool
    /// Of the key; zero if it does not exist.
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
