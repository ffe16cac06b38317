// Passwords.swift: logging in, and passwords of new users.
//
// A password is hashed with bcrypt, which takes 50 ms. The member must not wait for that, so the shell does it on
// another thread:
//
//     client --Authenticate--> member: linearizable read of the user's stored hash, then the effect `password`
//                              shell:  another thread compares the password with it, then calls `passwordCompared`
//                              member: proposes the login, without the password
//            <---- token ----  entry applied: all members know the token (Auth/Tokens.swift)
//
// Creating a user and changing a password work in the same way: the entry contains the hash instead of the password.
// Members with etcd 3.4 ignore the hash, and would accept an empty password. If there are any, the entry contains both.
//
// IF USERS CHANGE DURING A LOGIN, the password may be outdated. It is compared again if the auth revision has increased
// by the time the login is applied.
//
// The number of passwords in progress is limited, because computing a hash costs much more than sending a request.
//
// READ NEXT  AlarmCalls.swift

import Auth
package import Bytes
import EtcdAPI
import Identifiers
import Protobuf
import StateMachine
import Trace
import Work

/// Slow work that the shell does on another thread.
package enum PasswordTask: Sendable {
    /// Hash the password, then call `passwordHashed`.
    case hash(ByteSlice)
    /// Compare the password with a hash, then call `passwordCompared`.
    case compare(ByteSlice, with: ByteSlice)
}

/// A successful login for which the shell must sign a token. The token contains the user and the auth revision.
package struct LogIn: Sendable {
    package var user: String
    package var revision: UInt64
    /// The part of the output's `bytes` that contains the response without the token.
    package var response: Range<Int>
}

/// A request whose password is being hashed or compared.
struct PasswordCall {
    enum Kind {
        case logIn(AuthenticateRequest)
        case addUser(AuthUserAddRequest)
        case changePassword(AuthUserChangePasswordRequest)
    }

    var kind: Kind
    var request: RequestID
    var arrival: EventSequence
    /// The user who sent the request. The entry is proposed in this user's name.
    var identity: Identity
    /// For a login: the auth revision when the user's stored hash was read.
    var revision: UInt64 = 0
    /// For a login: whether the shell signs the token.
    var isSigned = false
    fileprivate var connection = ClientConnection()

    /// The size of the texts in the request, in bytes.
    fileprivate var byteCount: Int {
        switch kind {
        case .logIn(let request): request.name.utf8.count + request.password.utf8.count
        case .addUser(let request): request.name.utf8.count + request.password.utf8.count
        case .changePassword(let request): request.name.utf8.count + request.password.utf8.count
        }
    }
}

/// How many passwords are being hashed or compared, and how long they are. A client without a user can send them, too.
struct Passwords {
    fileprivate(set) var count = 0
    fileprivate(set) var byteCount = 0

    private static let limit = threshold(1000, atLeast: 2)

    fileprivate func areFull(for connection: ClientConnection) -> Bool {
        count >= connection.limit(Self.limit) || byteCount >= connection.limit(16 << 20)
    }
}

extension ServingHalf {
    /// Begins a call that contains a password.
    mutating func takePassword(
        _ kind: Command.Kind, _ message: ByteView, _ id: RequestID, _ arrival: EventSequence, into output: inout Output
    ) throws(WireError) {
        if let error = rejection() { return reject(id, error, arrival: arrival, into: &output) }
        switch kind {
        case .authenticate:
            let request = try AuthenticateRequest(decoding: message)
            guard isCurrent else { return waitForReadIndex(.command(kind), message, id, arrival, into: &output) }
            logIn(request, id, arrival: arrival, into: &output)
        case .authUserAdd:
            let request = try AuthUserAddRequest(decoding: message)
            if let error = Auth.check(newName: request.name) {
                return reject(id, error, arrival: arrival, into: &output)
            }
            guard request.options?.noPassword != true else {
                return try queueRequest(kind, message, id, arrival, into: &output)
            }
            let call = PasswordCall(kind: .addUser(request), request: id, arrival: arrival, identity: identity)
            begin(call, .hash(ByteSlice(wire: request.password)), into: &output)
        default:
            let request = try AuthUserChangePasswordRequest(decoding: message)
            guard !request.password.isEmpty else { return try queueRequest(kind, message, id, arrival, into: &output) }
            let call = PasswordCall(kind: .changePassword(request), request: id, arrival: arrival, identity: identity)
            begin(call, .hash(ByteSlice(wire: request.password)), into: &output)
        }
    }

    private mutating func begin(_ call: PasswordCall, _ task: PasswordTask, into output: inout Output) {
        guard !passwords.areFull(for: connection) else {
            return reject(call.request, .tooManyRequests, arrival: call.arrival, into: &output)
        }
        var call = call
        call.connection = connection
        passwords.count += 1
        passwords.byteCount += call.byteCount
        waiting.add(call.request, call.arrival, at: now, .password(call))
        output.effects.append(.password(call.request, output.passwords.count))
        output.passwords.append(task)
    }

    /// Begins to compare the password with the user's stored hash.
    mutating func logIn(
        _ request: AuthenticateRequest, _ id: RequestID, arrival: EventSequence, into output: inout Output
    ) {
        do throws(APIError) {
            let hash = try state.auth.password(of: request.name)
            let call = PasswordCall(
                kind: .logIn(request), request: id, arrival: arrival, identity: Identity(),
                revision: state.auth.revision)
            begin(call, .compare(ByteSlice(wire: request.password), with: hash), into: &output)
        } catch { reject(id, error, arrival: arrival, into: &output) }
    }

    private mutating func takeCall(_ id: RequestID) -> PasswordCall? {
        guard let request = waiting.take(id), case .password(let call) = request.work else { return nil }
        forget(call)
        connection = call.connection
        return call
    }

    /// Updates the limits after a password was hashed or compared, or its call was cancelled.
    mutating func forget(_ call: PasswordCall) {
        passwords.count -= 1
        passwords.byteCount -= call.byteCount
    }

    mutating func passwordHashed(_ id: RequestID, _ hash: ByteSlice?, into output: inout Output) {
        guard let call = takeCall(id) else { return }
        guard let hash else { return reject(id, .invalidAuthManagement, arrival: call.arrival, into: &output) }
        identity = call.identity
        defer { identity = Identity() }
        let text = Base64.encode(hash.view)
        switch call.kind {
        case .logIn: preconditionFailure("a login compares a password and never hashes one")
        case .addUser(var request):
            request.hashedPassword = text
            if !hasOlderMembers { request.password = "" }
            queueRewritten(.authUserAdd, request, call, into: &output)
        case .changePassword(var request):
            request.hashedPassword = text
            if !hasOlderMembers { request.password = "" }
            queueRewritten(.authUserChangePassword, request, call, into: &output)
        }
    }

    mutating func passwordCompared(
        _ id: RequestID, isRight: Bool, token: String, into output: inout Output
    ) {
        guard var call = takeCall(id), case .logIn(let request) = call.kind else { return }
        guard isRight else { return reject(id, .authenticationFailed, arrival: call.arrival, into: &output) }
        call.isSigned = token.isEmpty
        let login = InternalAuthenticateRequest(name: request.name, simpleToken: token)
        // The entry keeps the call: if users change before it is applied, the password must be compared again.
        queueRewritten(.authenticate, login, call, for: .login(call), into: &output)
    }

    private mutating func queueRewritten(
        _ kind: Command.Kind, _ request: some WireMessage, _ call: PasswordCall,
        for purpose: ProposedEntry.Purpose = .client,
        into output: inout Output
    ) {
        let message = request.encoded()
        do throws(WireError) {
            try queueRequest(kind, message.view, call.request, call.arrival, for: purpose, into: &output)
        } catch { preconditionFailure("a request of this member cannot be decoded: \(error)") }
        withExtendedLifetime(message) {}
    }

    /// Completes a login, unless the password must be compared again. The response is everything in `output.bytes` from
    /// `start` on.
    mutating func finishLogin(
        _ call: PasswordCall, since start: Int, because event: EventSequence, into output: inout Output
    ) {
        let id = call.request
        guard case .logIn(let request) = call.kind else { return output.bytes.truncate(to: start) }
        guard call.revision == state.auth.revision else {
            output.bytes.truncate(to: start)
            connection = call.connection
            return logIn(request, id, arrival: call.arrival, into: &output)
        }
        guard call.isSigned else {
            return reply(id, since: start, arrival: call.arrival, because: event, into: &output)
        }
        output.effects.append(.signToken(id, output.logIns.count))
        output.logIns.append(
            LogIn(user: request.name, revision: call.revision, response: start..<output.bytes.count))
    }
}
