// AuthCommands.swift: applies commands about users and roles.
//
// The module Auth checks and executes them. This file decodes the requests, saves the changes in the batch of the
// entry, and encodes the responses. As in etcd, even requests that only read are log entries, so their responses
// contain every change that was acknowledged before.
//
// A list of all users or roles can be long. Only the member with the waiting client writes it, in slices (`NameList`).
//
// READ NEXT  KeyReads.swift

import Auth
import BoltFile
package import Bytes
package import EtcdAPI
import Identifiers
package import MVCC
import Protobuf

extension StateMachine {
    /// Applies a change, or its first step. Returns the error if it was rejected.
    mutating func changeUsers(
        _ command: Command, _ header: HeaderFields, _ budget: Int, into bytes: inout ByteBuffer
    ) throws(StopReason) -> APIError? {
        if let error = try beginChange(command) { return error }
        try continueChange(header, budget, into: &bytes)
        return nil
    }

    private mutating func beginChange(_ command: Command) throws(StopReason) -> APIError? {
        func begin<Request: WireMessage>(
            _: Request.Type, _ body: (inout Auth, Request) throws -> Void
        ) throws(StopReason) -> APIError? {
            let request = try command.request(Request.self)
            // Swift does not infer the error type of a closure. It is always `APIError`.
            do { try body(&auth, request) } catch { return error as? APIError }
            return nil
        }
        return switch command.kind {
        case .authEnable: try begin(AuthEnableRequest.self) { auth, _ in try auth.enable() }
        case .authDisable: try begin(AuthDisableRequest.self) { auth, _ in auth.disable() }
        case .authUserAdd: try begin(AuthUserAddRequest.self) { try $0.add($1) }
        case .authUserDelete: try begin(AuthUserDeleteRequest.self) { try $0.delete($1) }
        case .authUserChangePassword: try begin(AuthUserChangePasswordRequest.self) { try $0.changePassword($1) }
        case .authUserGrantRole: try begin(AuthUserGrantRoleRequest.self) { try $0.grantRole($1) }
        case .authUserRevokeRole: try begin(AuthUserRevokeRoleRequest.self) { try $0.revokeRole($1) }
        case .authRoleAdd: try begin(AuthRoleAddRequest.self) { try $0.add($1) }
        case .authRoleDelete: try begin(AuthRoleDeleteRequest.self) { try $0.delete($1) }
        case .authRoleGrantPermission: try begin(AuthRoleGrantPermissionRequest.self) { try $0.grantPermission($1) }
        default: try begin(AuthRoleRevokePermissionRequest.self) { try $0.revokePermission($1) }
        }
    }

    /// Applies the next step of a change, and encodes the response after the last one.
    mutating func continueChange(
        _ header: HeaderFields, _ budget: Int, into bytes: inout ByteBuffer
    ) throws(StopReason) {
        try onDatabase { () throws(BoltError) in try auth.save(to: &backend, budget: budget) }
        // The responses to all changes have the same fields.
        if !auth.isChanging { AuthEnableResponse(header: header.response(at: store.revision)).encode(into: &bytes) }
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
        // Member/Applying.swift creates a `NameList` if a client waits for it.
        case .authUserList, .authRoleList: break
        default:
            AuthStatusResponse(header: header, enabled: auth.isEnabled, authRevision: auth.revision)
                .encode(into: &bytes)
        }
        return nil
    }

    /// Decodes the request, executes it, and encodes the response.
    private mutating func respond<Request: WireMessage, Response: WireMessage>(
        to command: Command, into bytes: inout ByteBuffer,
        _ body: (inout Auth, Request) throws(APIError) -> Response
    ) throws(StopReason) -> APIError? {
        let request = try command.request(Request.self)
        do throws(APIError) { try body(&auth, request).encode(into: &bytes) } catch { return error }
        return nil
    }
}

/// The response to `UserList` or `RoleList`, with the names at the moment when it was created.
package final class NameList {
    private let names: AnyIterator<[ByteSlice]>
    package let reply = ReplyParts()

    package init(_ names: AnyIterator<[ByteSlice]>, _ header: ResponseHeader) {
        self.names = names
        // Both responses have the same fields.
        AuthUserListResponse(header: header).encode(into: &reply.bytes)
    }

    /// Adds the next few hundred names. Returns the work for that, or nil if the response is complete.
    package func step() -> Int? {
        guard let next = names.next() else { return nil }
        let before = reply.byteCount
        Names(all: next).encode(into: &reply.bytes)
        reply.endPart()
        return next.count / 2 + (reply.byteCount - before) >> 10
    }

    /// The generated messages would need a `String` for each name.
    private struct Names: WireEncodable {
        let all: [ByteSlice]

        func measure(into size: inout WireSize) { size.repeated(2, all) }
        func write(to writer: inout WireWriter) { writer.repeated(2, all) }
    }
}
