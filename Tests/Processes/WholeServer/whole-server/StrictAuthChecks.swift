// StrictAuthChecks.swift: strict checks of logins, and of permissions that are checked without a log entry.
//
// This is the last file of the program.

import Bytes
import EtcdAPI
import Identifiers
import Protobuf
import SimulatedKernel

extension StrictChecker {
    /// Enables auth, runs the checks below as root and as an ordinary user, and disables it again.
    func users() {
        expect(AuthenticateRequest(name: "root", password: "secret"), fails: .authNotEnabled)
        if model.users.users["root"] == nil {
            expect(AuthEnableRequest(), fails: .rootUserNotExist)
            expect(AuthUserAddRequest(name: "root", password: "secret"))
            expect(AuthEnableRequest(), fails: .rootRoleNotGranted)
            expect(AuthUserGrantRoleRequest(user: "root", role: "root"))
        }

        // Ann may only access keys under "ann/".
        expect(AuthUserAddRequest(name: "ann", password: "secret"))
        expect(AuthRoleAddRequest(name: "own"))
        expect(
            AuthRoleGrantPermissionRequest(
                name: "own", perm: .init(permType: .readwrite, key: "ann/", rangeEnd: "ann0")))
        expect(AuthUserGrantRoleRequest(user: "ann", role: "own"))
        expect(AuthEnableRequest())
        run.hasUsers = true

        // Our own client hasn't logged in, so it's now rejected.
        expect(RangeRequest(key: "a"), fails: .userEmpty)
        expect(LeaseLeasesRequest(), fails: .userEmpty)
        expect(LeaseTimeToLiveRequest(id: 1), fails: .userEmpty)
        expect(LeaseRevokeRequest(id: 1), fails: .userEmpty)
        let root = logIn("root")
        let ann = logIn("ann")
        root.administration(by: ann)
        root.keysOfLeases(of: ann)
        root.passwords(of: ann)
        root.expect(AuthDisableRequest())
        run.hasUsers = false
        client.pause(200 * millisecond)
    }

    /// Returns a checker for this user. It keeps its token even if that's rejected, instead of logging in again.
    private func logIn(_ user: String, password: String = "secret") -> StrictChecker {
        let token = expect(AuthenticateRequest(name: user, password: password)).token
        return StrictChecker(of: server, by: clusterOperator, as: user, token: token)
    }

    /// Checks that invalid auth changes fail, and which calls need the root role.
    private func administration(by ann: StrictChecker) {
        expect(AuthUserDeleteRequest(name: "root"), fails: .invalidAuthManagement)
        expect(AuthRoleDeleteRequest(role: "root"), fails: .invalidAuthManagement)
        expect(AuthUserRevokeRoleRequest(name: "root", role: "root"), fails: .invalidAuthManagement)
        expect(AuthUserAddRequest(options: .init(noPassword: true)), fails: .userEmpty)
        expect(AuthRoleAddRequest(), fails: .roleEmpty)
        expect(AuthRoleGrantPermissionRequest(name: "own"), fails: .permissionNotGiven)
        expect(AuthUserGrantRoleRequest(user: "ann", role: "root"))
        ann.expect(HashKVRequest())
        expect(AuthUserRevokeRoleRequest(name: "ann", role: "root"))
        let forbidden: [any UnaryRequest] = [
            HashKVRequest(), DefragmentRequest(), CompactionRequest(), MemberRemoveRequest(), MoveLeaderRequest(),
            AlarmRequest(action: .activate, alarm: .nospace), AuthDisableRequest(), AuthUserGetRequest(name: "root"),
        ]
        for request in forbidden { ann.expect(request, fails: .permissionDenied) }
        let allowed: [any UnaryRequest] = [
            StatusRequest(), AlarmRequest(), AuthUserGetRequest(name: "ann"), AuthRoleGetRequest(role: "own"),
        ]
        for request in allowed { _ = ann.expect(request) }
    }

    /// To renew, list or revoke a lease, a user needs a permission for each of its keys.
    private func keysOfLeases(of ann: StrictChecker) {
        let own = ann.expect(LeaseGrantRequest(ttl: 60)).id
        let shared = ann.expect(LeaseGrantRequest(ttl: 60)).id
        let puts = (0..<pick([2, 40])).map {
            PutRequest(key: ByteSlice(utf8: "ann/\($0)"), lease: $0 % 2 == 0 ? own : shared)
        }
        ann.expect(TxnRequest(success: puts.map { RequestOp(request: .requestPut($0)) }))
        ann.expect(LeaseLeasesRequest())

        // Root attaches a key that Ann can't access, sorting either before or after hers.
        expect(PutRequest(key: pick(["a", "z"]), lease: shared))
        require(ann.client.renew(own) == 60 && ann.client.renew(shared) == nil, "a user renews the wrong leases")
        require(
            ann.expect(LeaseTimeToLiveRequest(id: own, keys: true)).keys.count == puts.count / 2, "keys are missing")
        ann.expect(LeaseTimeToLiveRequest(id: shared, keys: true), fails: .permissionDenied)
        ann.expect(LeaseLeasesRequest(), fails: .permissionDenied)
        ann.expect(LeaseRevokeRequest(id: shared), fails: .permissionDenied)
        ann.expect(LeaseRevokeRequest(id: own))
        expect(LeaseRevokeRequest(id: shared))
    }

    /// Checks that changing a password or deleting a user invalidates that user's tokens.
    private func passwords(of ann: StrictChecker) {
        expect(AuthUserChangePasswordRequest(name: "ann", password: "new"))
        ann.expect(StatusRequest(), fails: .invalidAuthToken)
        expect(AuthenticateRequest(name: "ann", password: "secret"), fails: .authenticationFailed)
        let newSession = logIn("ann", password: "new")
        expect(AuthUserDeleteRequest(name: "ann"))
        expect(AuthUserAddRequest(name: "ann", options: .init(noPassword: true)))
        newSession.expect(StatusRequest(), fails: .invalidAuthToken)
        expect(AuthenticateRequest(name: "ann"), fails: .passwordNotAllowed)

        // Plaintext passwords must never reach the Raft log.
        for step in run.history.steps {
            if case .authUserAdd(let user) = step.command { require(user.password.isEmpty, "the log has a password") }
            if case .authUserChangePassword(let user) = step.command {
                require(user.password.isEmpty, "the log has a password")
            }
        }

        // A token ends with a log index. The member waits to reach that index, but must give up on a forged one.
        guard chance(200) else { return }
        StrictChecker(of: server, by: clusterOperator, token: "forged.1000000").expect(
            StatusRequest(), fails: .invalidAuthToken, within: 8 * second)
    }
}
