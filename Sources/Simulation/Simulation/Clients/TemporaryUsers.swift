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

    static func name(_ number: Int) -> ByteSlice { ByteSlice(utf8: "guest \(number)") }
}

extension Cluster {
    /// Enables auth. Repeat it until it has succeeded.
    func enableAuth(at id: MemberID) {
        guard member(id).member?.summary.isAuthEnabled == false else { return }
        let root = AuthUserAddRequest(name: "root", options: UserAddOptions(noPassword: true))
        let keys = AuthPermission(permType: .readwrite, key: "k", rangeEnd: "l")
        request(.command(.authUserAdd), root, of: id)
        request(.command(.authUserGrantRole), AuthUserGrantRoleRequest(user: "root", role: "root"), of: id)
        request(.command(.authRoleAdd), AuthRoleAddRequest(name: "guests"), of: id)
        request(.command(.authRoleGrantPermission), AuthRoleGrantPermissionRequest(name: "guests", perm: keys), of: id)
        request(.command(.authEnable), AuthEnableRequest(), of: id)
    }

    func addTemporaryUser(at id: MemberID) {
        let number = temporaryUsers.count
        temporaryUsers.append(.pending)
        let user = AuthUserAddRequest(
            name: TemporaryUser.name(number).lossyText, options: UserAddOptions(noPassword: true))
        request(.command(.authUserAdd), user, of: id)
        sendRequest(.grantRole(number), of: id)
    }

    /// The credentials of a guest. Operators and all other clients may do everything.
    func credentials(of guest: Int?, at id: MemberID) -> Credentials {
        guard let guest else { return .server }
        // A deliberate bug for tests: after a member has served one request of a guest, it no longer checks the guest.
        if settings.flaws.contains(.cachesUsers), servedUsers[id, default: []].contains(guest) { return .server }
        return .certificate(TemporaryUser.name(guest))
    }

    /// Simulation-K8: checks a successful response to a guest.
    func check(_ request: ClientRequest, of guest: Int, at revision: Int64) {
        servedUsers[request.member, default: []].insert(guest)
        guard case .deleted(let last) = temporaryUsers[guest], revision > last || request.isForbidden else { return }
        fail(
            .deletedUsersCanDoNothing,
            "member \(request.member) served guest \(guest) at revision \(revision), although the user was deleted at "
                + "revision \(last) or before")
    }

    /// Handles the response to an operator. `error` is empty if the request was successful.
    func handleUserAdminResponse(_ request: ClientRequest, _ error: String = "") {
        switch request.kind {
        case .grantRole(let guest): if error.isEmpty { temporaryUsers[guest] = .active }
        case .deleteUser(let guest) where error.isEmpty || error == "\(APIError.userNotFound.text)":
            counts[.guests] += 1
            temporaryUsers[guest] = .deleted(member(request.member).revision)
        default: break
        }
    }
}
