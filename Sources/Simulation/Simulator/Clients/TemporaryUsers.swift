// TemporaryUsers.swift: checks that deleting a user also blocks the requests they have in flight.
//
// Some random runs enable authentication. A simulated operator keeps adding users and deleting them again, and in
// between they read and write like any other client. Nothing a user sends may take effect after the deletion
// (Simulation-K8):
//
//     operator   add user 4    grant role                delete user 4, acknowledged at revision 80
//     user 4                      put at 71    put ------------------------------> rejected, or applied at <= 80
//                                                              put, read --------> rejected
//
// The second put is the interesting one. It could sit in a deposed leader's log and be applied much later. So checking
// permissions when a request arrives isn't enough: each member has to check when it applies the entry.
//
// READ NEXT  ClientResponses.swift

import Apply
import Bytes
import EtcdAPI
import Identifiers
import Member
import Protobuf

/// What the operator knows about a user. Users are identified by their index in `Cluster.temporaryUsers`.
enum TemporaryUser {
    /// The requests to add the user and grant the role have been sent, but the grant hasn't been acknowledged.
    case pending
    /// The user has the role, and can read and write.
    case active
    /// The user was deleted at or before this revision.
    case deleted(Int64)

    /// The role that all temporary users share.
    static let role = "guests"

    static func name(_ number: Int) -> String { "guest \(number)" }
}

extension Cluster {
    /// Asks member `id` to set up and enable authentication, unless it's already enabled there. Any of the requests can
    /// be lost, so call this repeatedly.
    func enableAuth(at id: MemberID) {
        guard member(id).member?.summary.isAuthEnabled == false else { return }

        // etcd won't enable authentication without a root user who has the root role.
        let addRoot = AuthUserAddRequest(name: "root", options: UserAddOptions(noPassword: true))
        request(.command(.authUserAdd), addRoot, of: id)
        request(.command(.authUserGrantRole), AuthUserGrantRoleRequest(user: "root", role: "root"), of: id)

        // Temporary users may read and write all keys that start with "k".
        let permission = AuthPermission(permType: .readwrite, key: "k", rangeEnd: "l")
        let grantPermission = AuthRoleGrantPermissionRequest(name: TemporaryUser.role, perm: permission)
        request(.command(.authRoleAdd), AuthRoleAddRequest(name: TemporaryUser.role), of: id)
        request(.command(.authRoleGrantPermission), grantPermission, of: id)

        request(.command(.authEnable), AuthEnableRequest(), of: id)
    }

    /// Asks member `id` to add a new user and grant them the shared role.
    func addTemporaryUser(at id: MemberID) {
        let number = temporaryUsers.count
        temporaryUsers.append(.pending)

        // We never retry this request, because a delayed duplicate could recreate the user after the deletion.
        let addUser = AuthUserAddRequest(name: TemporaryUser.name(number), options: UserAddOptions(noPassword: true))
        request(.command(.authUserAdd), addUser, of: id)
        sendRequest(.grantRole(number), of: id)
    }

    /// Returns the credentials for a request to member `id`. If `user` is nil, they grant full permissions.
    func credentials(of user: Int?, at id: MemberID) -> Credentials {
        guard let user else { return .server }

        // A deliberate bug for tests: once a member has served a user, it stops checking their permissions.
        if settings.flaws.contains(.cachesUsers), servedUsers[id, default: []].contains(user) { return .server }
        return .certificate(ByteSlice(utf8: TemporaryUser.name(user)))
    }

    /// Checks that a successful request wasn't served after its user was deleted (Simulation-K8).
    func checkUserWasAllowed(_ user: Int, toSend request: ClientRequest, servedAt revision: Int64) {
        servedUsers[request.member, default: []].insert(user)
        guard case .deleted(let deletedAt) = temporaryUsers[user] else { return }

        // A late response is fine if the request took effect before the deletion. That can't be the case if it has a
        // later revision, or if it's linearizable and was only sent afterward.
        guard revision > deletedAt || request.isForbidden else { return }
        fail(
            .deletedUsersCanDoNothing,
            "member \(request.member) served guest \(user) at revision \(revision), although the user was deleted at "
                + "revision \(deletedAt) or before")
    }

    /// Updates a user's state after a role grant or deletion, and ignores other requests. `failure` is nil on success.
    func handleUserAdminResponse(_ request: ClientRequest, failure: RequestFailure?) {
        switch request.kind {
        case .grantRole(let user):
            if failure == nil { temporaryUsers[user] = .active }
        case .deleteUser(let user):
            // If the user wasn't found, an earlier attempt has already deleted them.
            guard failure == nil || failure == .rejected(.userNotFound) else { return }
            counts[.deletedUsers] += 1
            temporaryUsers[user] = .deleted(member(request.member).revision)
        default: break
        }
    }
}
