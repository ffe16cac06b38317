// AuthCommands.swift: applies commands about users and roles.
//
// The module Auth checks and executes them. This file decodes the requests, saves the changes in the batch of the
// entry, and encodes the responses. As in etcd, even requests that only read are log entries, so their responses
// contain every change that was acknowledged before.
//
// READ NEXT  KeyReads.swift

import Auth
import BoltFile
import Bytes
import EtcdAPI
import Identifiers
import MVCC
import Protobuf

extension StateMachine {
    /// Applies a change. Returns the error if it was rejected.
    mutating func changeUsers(
        _ command: Command, _ header: ResponseHeader, into bytes: inout ByteBuffer
    ) throws(StopReason) -> APIError? {
        // The responses to all changes have the same fields.
        let done = AuthEnableResponse(header: header)
        return switch command.kind {
        case .authEnable:
            try respond(to: command, into: &bytes) { (auth, _: AuthEnableRequest) throws(APIError) in
                try auth.enable()
                return done
            }
        case .authDisable:
            try respond(to: command, into: &bytes) { (auth, _: AuthDisableRequest) throws(APIError) in
                auth.disable()
                return done
            }
        case .authUserAdd:
            try respond(to: command, into: &bytes) { (auth, request: AuthUserAddRequest) throws(APIError) in
                try auth.add(request)
                return done
            }
        case .authUserDelete:
            try respond(to: command, into: &bytes) { (auth, request: AuthUserDeleteRequest) throws(APIError) in
                try auth.delete(request)
                return done
            }
        case .authUserChangePassword:
            try respond(to: command, into: &bytes) { (auth, request: AuthUserChangePasswordRequest) throws(APIError) in
                try auth.changePassword(request)
                return done
            }
        case .authUserGrantRole:
            try respond(to: command, into: &bytes) { (auth, request: AuthUserGrantRoleRequest) throws(APIError) in
                try auth.grantRole(request)
                return done
            }
        case .authUserRevokeRole:
            try respond(to: command, into: &bytes) { (auth, request: AuthUserRevokeRoleRequest) throws(APIError) in
                try auth.revokeRole(request)
                return done
            }
        default: try changeRoles(command, done, into: &bytes)
        }
    }

    private mutating func changeRoles(
        _ command: Command, _ done: AuthEnableResponse, into bytes: inout ByteBuffer
    ) throws(StopReason) -> APIError? {
        switch command.kind {
        case .authRoleAdd:
            try respond(to: command, into: &bytes) { (auth, request: AuthRoleAddRequest) throws(APIError) in
                try auth.add(request)
                return done
            }
        case .authRoleDelete:
            try respond(to: command, into: &bytes) { (auth, request: AuthRoleDeleteRequest) throws(APIError) in
                try auth.delete(request)
                return done
            }
        case .authRoleGrantPermission:
            try respond(to: command, into: &bytes) { (auth, request: AuthRoleGrantPermissionRequest) throws(APIError) in
                try auth.grantPermission(request)
                return done
            }
        default:
            try respond(to: command, into: &bytes) {
                (auth, request: AuthRoleRevokePermissionRequest) throws(APIError) in
                try auth.revokePermission(request)
                return done
            }
        }
    }

    /// Applies a request that only reads users and roles, or that creates a token. Returns the error if it was
    /// rejected.
    mutating func readUsers(
        _ command: Command, _ header: ResponseHeader, into bytes: inout ByteBuffer
    ) throws(StopReason) -> APIError? {
        switch command.kind {
        case .authenticate:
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
            return try respond(to: command, into: &bytes) { (auth, request: AuthRoleGetRequest) throws(APIError) in
                AuthRoleGetResponse(header: header, perm: try auth.permissions(of: request))
            }
        case .authUserList: NameList(header: header, names: auth.userNames).encode(into: &bytes)
        case .authRoleList: NameList(header: header, names: auth.roleNames).encode(into: &bytes)
        default:
            AuthStatusResponse(header: header, enabled: auth.isEnabled, authRevision: auth.revision)
                .encode(into: &bytes)
        }
        return nil
    }

    /// Decodes the request, executes it, saves the changes, and encodes the response.
    private mutating func respond<Request: WireMessage, Response: WireMessage>(
        to command: Command, into bytes: inout ByteBuffer,
        _ body: (inout Auth, Request) throws(APIError) -> Response
    ) throws(StopReason) -> APIError? {
        let request = try command.request(Request.self)
        do throws(APIError) { try body(&auth, request).encode(into: &bytes) } catch { return error }
        try onDatabase { () throws(BoltError) in try auth.save(to: &backend) }
        return nil
    }
}

/// An `AuthUserListResponse` or `AuthRoleListResponse`. They would need a `String` for each of thousands of names.
private struct NameList: WireEncodable {
    let header: ResponseHeader
    let names: [ByteSlice]

    func measure(into size: inout WireSize) {
        size.required(1, header)
        size.repeated(2, names)
    }

    func write(to writer: inout WireWriter) {
        writer.repeated(2, names)
        writer.required(1, header)
    }
}
