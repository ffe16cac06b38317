// AuthCommands.swift: applying the commands that manage users and roles.
//
// The Auth module validates and executes these commands. This file is the glue: it decodes each request, saves any
// changes to the database and encodes the response.
//
// As in etcd, even read-only requests like UserList go through the Raft log. That orders them after every change that
// has already been acknowledged, so their responses are never stale.
//
// READ NEXT  CommandCosts.swift

import Auth
import BoltFile
import Bytes
import EtcdAPI
import Identifiers
import MVCC
import Membership
import Protobuf

extension StateMachine {
    /// Applies a command that changes users or roles, or that enables or disables auth.
    mutating func applyAuthChange(
        _ command: Command, _ header: HeaderFields, into bytes: inout ByteBuffer
    ) throws(StopReason) -> Outcome {
        // Make the change in memory, where permission checks look. If it's accepted, save it in the same backend batch
        // as the entry's applied index, so a crash keeps both or neither.
        if let error = try changeInMemory(command) { return .rejected(error) }
        try onDatabase { () throws(BoltError) in try auth.save(to: &backend) }

        // All of these responses consist of just a header, so one type can encode any of them.
        AuthEnableResponse(header: header.response(at: store.revision)).encode(into: &bytes)
        return .applied()
    }

    /// Applies the change to `auth` without saving it. Returns the error if it's rejected.
    private mutating func changeInMemory(_ command: Command) throws(StopReason) -> APIError? {
        func change<Request: WireMessage>(_ body: (Request) throws(APIError) -> Void) throws(StopReason) -> APIError? {
            let request = try command.request(Request.self)
            do { try body(request) } catch { return error }
            return nil
        }
        return switch command.kind {
        case .authEnable: try change { (_: AuthEnableRequest) throws(APIError) in try auth.enable() }
        case .authDisable: try change { (_: AuthDisableRequest) in auth.disable() }
        case .authUserAdd: try change { (request: AuthUserAddRequest) throws(APIError) in try auth.add(request) }
        case .authUserDelete:
            try change { (request: AuthUserDeleteRequest) throws(APIError) in try auth.delete(request) }
        case .authUserChangePassword:
            try change { (request: AuthUserChangePasswordRequest) throws(APIError) in try auth.changePassword(request) }
        case .authUserGrantRole:
            try change { (request: AuthUserGrantRoleRequest) throws(APIError) in try auth.grantRole(request) }
        case .authUserRevokeRole:
            try change { (request: AuthUserRevokeRoleRequest) throws(APIError) in try auth.revokeRole(request) }
        case .authRoleAdd: try change { (request: AuthRoleAddRequest) throws(APIError) in try auth.add(request) }
        case .authRoleDelete:
            try change { (request: AuthRoleDeleteRequest) throws(APIError) in try auth.delete(request) }
        case .authRoleGrantPermission:
            try change { (request: AuthRoleGrantPermissionRequest) throws(APIError) in try auth.grantPermission(request)
            }
        default:
            try change { (request: AuthRoleRevokePermissionRequest) throws(APIError) in
                try auth.revokePermission(request)
            }
        }
    }

    /// Applies a command that only reads users and roles, or that logs a user in. Neither saves anything.
    mutating func applyAuthQuery(
        _ command: Command, _ header: ResponseHeader, into bytes: inout ByteBuffer
    ) throws(StopReason) -> Outcome {
        switch command.kind {
        case .authenticate:
            // The password was checked before this entry was proposed. A simple token is built from a string in the
            // request and the entry's index, so every member creates the same one and the client can use it anywhere.
            let index = command.index.rawValue
            return try respond(to: command, into: &bytes) {
                (auth, request: InternalAuthenticateRequest) throws(APIError) in
                AuthenticateResponse(header: header, token: try auth.logIn(request, at: index))
            }
        case .authUserGet:
            return try respond(to: command, into: &bytes) { (auth, request: AuthUserGetRequest) throws(APIError) in
                AuthUserGetResponse(header: header, roles: try auth.roles(of: request))
            }
        case .authRoleGet:
            // The root role can do everything, regardless of what it was granted. From cluster version 3.6 on, the
            // response shows this as a single read-write permission on the whole keyspace.
            let everything = clusterHas(.newReplies) ? [AuthPermission(permType: .readwrite, rangeEnd: [0])] : nil
            return try respond(to: command, into: &bytes) { (auth, request: AuthRoleGetRequest) throws(APIError) in
                let granted = try auth.permissions(of: request)
                if request.role == "root", let everything {
                    return AuthRoleGetResponse(header: header, perm: everything)
                }
                return AuthRoleGetResponse(header: header, perm: granted)
            }
        case .authUserList: AuthUserListResponse(header: header, users: auth.userNames).encode(into: &bytes)
        case .authRoleList: AuthRoleListResponse(header: header, roles: auth.roleNames).encode(into: &bytes)
        default:
            AuthStatusResponse(header: header, enabled: auth.isEnabled, authRevision: auth.revision)
                .encode(into: &bytes)
        }
        return .applied()
    }

    /// Decodes the request, executes it, and encodes the response.
    private mutating func respond<Request: WireMessage, Response: WireMessage>(
        to command: Command, into bytes: inout ByteBuffer,
        _ body: (inout Auth, Request) throws(APIError) -> Response
    ) throws(StopReason) -> Outcome {
        let request = try command.request(Request.self)
        do throws(APIError) { try body(&auth, request).encode(into: &bytes) } catch { return .rejected(error) }
        return .applied()
    }
}
