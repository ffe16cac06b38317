// TemporaryUsers.swift: users who are removed while their requests are in progress.
//
// In some runs, the cluster has users. Its operators create guests and later delete them. Until then, the guests write
// and read keys like the other clients. A deleted user must not be able to do anything:
//
//     operator   UserAdd guest 4     UserGrantRole            UserDelete, acknowledged at revision 80
//     guest 4                            put at 71    put ------------------------------> rejected, or applied at <= 80
//                                                                     put, read --------> rejected
//
// The second put is the interesting one. It may be delayed in the log of a deposed leader, and applied much later, so
// each member must check that the user still exists when it applies the put.
//
// The request that creates a guest is sent only once. If it were repeated, the second one could be delayed, and create
// the guest again after its deletion.
//
// READ NEXT  ClientResponses.swift

import Bytes
import EtcdAPI
import Identifiers
import Member
import Protobuf
import StateMachine

/// What the operators know about a guest. Its number is its index in `guests`.
enum TemporaryUser {
    /// The requests that create it and grant its role were sent, but no response has confirmed the role.
    case pending
    case active
    /// Deleted when a member was at this revision, or before.
    case deleted(Int64)

    /// The role that all temporary users share.
    static let role = "guests"

    static func name(_ number: Int) -> String { "guest \(number)" }
}

extension Cluster {
    /// Enables auth. Repeat it until it has succeeded.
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
            counts[.guests] += 1
            temporaryUsers[user] = .deleted(member(request.member).revision)
        default: break
        }
    }
}
