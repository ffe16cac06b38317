// Passwords.swift: logging in and setting passwords without blocking the member.
//
// Passwords are hashed with bcrypt, which is deliberately slow and takes 50 ms. Running it on the member's thread would
// stall heartbeats and every other request. Instead, the member emits a `password` effect, which asks the shell to do
// the work on another thread and report back. A login goes like this:
//
//     client --Authenticate--> member: does a linearizable read of the user's stored hash           `logIn`
//                              shell:  checks the password against it, calls `passwordCompared`
//                              member: proposes a login entry, without the password                 `compared`
//            <---- token ----  member: applies the entry and replies                                `finishLogin`
//
// Every member learns the token when it applies that entry, so the client can use it anywhere (Auth/Tokens.swift).
//
// Adding a user or changing a password is similar. The shell hashes the new password, and the member proposes an entry
// that carries the hash instead (`set`, then `hashed`).
//
// READ NEXT  AlarmCalls.swift

import Apply
import Auth
package import Bytes
import EtcdAPI
import Protobuf
import Trace
import Work

/// Slow work that the shell does on another thread.
package enum PasswordTask: Sendable {
    /// Hash the password, then call `passwordHashed`.
    case hash(ByteSlice)
    /// Compare the password with a hash, then call `passwordCompared`.
    case compare(ByteSlice, with: ByteSlice)
}

/// A successful login that needs the shell to sign a token (JWT) containing the user and the auth revision.
package struct LogIn: Sendable {
    package var user: String
    package var revision: UInt64
    /// The encoded response, without the token.
    package var response: ByteSlice
}

/// A request whose password is being hashed or compared.
struct PasswordCall {
    enum Kind {
        case logIn(AuthenticateRequest)
        case addUser(AuthUserAddRequest)
        case changePassword(AuthUserChangePasswordRequest)
    }

    var kind: Kind
    /// The client's call. The entry is proposed on behalf of its user.
    var client: Call
    /// For a login, the auth revision (a counter of changes to users and roles) at which we read the stored hash.
    var revision: UInt64 = 0
    /// For a login, whether the client gets a signed token rather than a simple one.
    var isSigned = false

    /// The combined size of the user name and password.
    fileprivate var byteCount: Int {
        switch kind {
        case .logIn(let request): request.name.utf8.count + request.password.utf8.count
        case .addUser(let request): request.name.utf8.count + request.password.utf8.count
        case .changePassword(let request): request.name.utf8.count + request.password.utf8.count
        }
    }
}

/// Runs the calls that involve a password. The calls themselves wait in `WaitingRequests`, so all this stores is their
/// number and total size.
struct Passwords {
    private(set) var count = 0
    private(set) var byteCount = 0

    private static let limit = threshold(1000, atLeast: 2)
    /// bcrypt ignores whatever follows this many bytes of a password.
    private static let maxNewPasswordBytes = 72

    /// Starts a UserAdd or UserChangePassword call. If there's a password to hash, it continues in `hashed`. Otherwise
    /// the request is proposed as it is.
    mutating func set(
        _ kind: Command.Kind, _ message: ByteView, for client: Call, _ proposals: inout ProposalBatches,
        _ shared: inout SharedState, into output: inout Output
    ) throws(WireError) {
        let call: PasswordCall.Kind
        let password: String?
        if kind == .authUserAdd {
            let request = try AuthUserAddRequest(decoding: message)
            if let error = Auth.check(newName: request.name) { return shared.reject(client, error, into: &output) }
            call = .addUser(request)
            password = request.options?.noPassword == true ? nil : request.password
        } else {
            let request = try AuthUserChangePasswordRequest(decoding: message)
            call = .changePassword(request)
            password = request.password.isEmpty ? nil : request.password
        }
        guard let password else { return try proposals.queueRequest(kind, message, of: client, &shared, into: &output) }

        // If we accepted a longer password, any other with the same beginning would log in too. Logins have no such
        // check, because older versions let users set long passwords.
        let bytes = ByteSlice(wire: password)
        guard bytes.count <= Self.maxNewPasswordBytes else {
            return shared.reject(client, .passwordTooLong, into: &output)
        }
        begin(PasswordCall(kind: call, client: client), .hash(bytes), &shared, into: &output)
    }

    /// Starts a login by asking the shell to compare the password with the user's stored hash. It continues in
    /// `compared`. The member must be up to date, or it might accept a password that has since been changed.
    mutating func logIn(
        _ request: AuthenticateRequest, for client: Call, _ shared: inout SharedState, into output: inout Output
    ) {
        do throws(APIError) {
            // Note the auth revision along with the hash, so `finishLogin` can tell whether the hash may be stale.
            let hash = try shared.state.auth.password(of: request.name)
            let call = PasswordCall(kind: .logIn(request), client: client, revision: shared.state.auth.revision)
            begin(call, .compare(ByteSlice(wire: request.password), with: hash), &shared, into: &output)
        } catch { shared.reject(client, error, into: &output) }
    }

    /// Hands a task to the shell and parks the call until the result comes back.
    private mutating func begin(
        _ call: PasswordCall, _ task: PasswordTask, _ shared: inout SharedState, into output: inout Output
    ) {
        // Hashing a password costs us far more than sending one costs the client, and anyone can try to log in. Without
        // a limit, an unauthenticated client could build up an unbounded backlog.
        let connection = call.client.connection
        guard count < connection.limit(Self.limit), byteCount < connection.limit(16 << 20) else {
            return shared.reject(call.client, .tooManyRequests, into: &output)
        }
        count += 1
        byteCount += call.byteCount
        shared.wait(call.client, for: .password(call))
        output.effects.append(.password(call.client.id, task))
    }

    /// Removes and returns the call that's waiting for the shell's result, or nil if it has been canceled.
    private mutating func take(_ id: RequestID, _ shared: inout SharedState) -> PasswordCall? {
        guard let request = shared.waiting.take(id), case .password(let call) = request.work else { return nil }
        forget(call)
        return call
    }

    /// Stops counting a call against the limits, once its task has finished or it has been canceled.
    mutating func forget(_ call: PasswordCall) {
        count -= 1
        byteCount -= call.byteCount
    }

    /// Proposes the new user or password now that the shell has hashed it. `hash` is nil if hashing failed.
    mutating func hashed(
        _ id: RequestID, _ hash: ByteSlice?, _ proposals: inout ProposalBatches, _ shared: inout SharedState,
        into output: inout Output
    ) {
        guard let call = take(id, &shared) else { return }
        guard let hash else { return shared.reject(call.client, .invalidAuthManagement, into: &output) }

        // Swap the password for its hash, which keeps the plaintext out of the Raft log. The exception is a cluster
        // that may have etcd 3.4 members. They ignore the hash and would end up accepting an empty password, so there
        // the entry has to carry both.
        let text = Base64.encode(hash.view)
        switch call.kind {
        case .logIn: preconditionFailure("a login compares a password and never hashes one")
        case .addUser(var request):
            request.hashedPassword = text
            if !shared.hasOlderMembers { request.password = "" }
            proposals.queueRewritten(.authUserAdd, request, of: call.client, &shared, into: &output)
        case .changePassword(var request):
            request.hashedPassword = text
            if !shared.hasOlderMembers { request.password = "" }
            proposals.queueRewritten(.authUserChangePassword, request, of: call.client, &shared, into: &output)
        }
    }

    /// Proposes the login if the password matched, and rejects it otherwise. `token` is the random part of a new simple
    /// token, or empty if the shell signs tokens.
    mutating func compared(
        _ id: RequestID, isRight: Bool, token: String, _ proposals: inout ProposalBatches, _ shared: inout SharedState,
        into output: inout Output
    ) {
        guard var call = take(id, &shared), case .logIn(let request) = call.kind else { return }
        guard isRight else { return shared.reject(call.client, .authenticationFailed, into: &output) }

        // The other members take our word that the password matched, so the entry holds just the user name and token.
        // We keep the original call in memory, in case `finishLogin` has to compare the password again.
        call.isSigned = token.isEmpty
        let login = InternalAuthenticateRequest(name: request.name, simpleToken: token)
        proposals.queueRewritten(.authenticate, login, of: call.client, for: .login(call), &shared, into: &output)
    }

    /// Completes a login whose entry has just been applied, or restarts it if users or roles have changed in the
    /// meantime. The encoded response is in `output.bytes`, from `start` on.
    mutating func finishLogin(
        _ call: PasswordCall, since start: Int, because event: EventSequence, _ shared: inout SharedState,
        into output: inout Output
    ) {
        guard case .logIn(let request) = call.kind else { return output.bytes.truncate(to: start) }

        // Other entries may have been applied since we read the hash. If one of them changed this user's password,
        // replying now would hand out a fresh token for the old password. The auth revision doesn't tell us what
        // changed, so on any change we discard the response and compare again.
        guard call.revision == shared.state.auth.revision else {
            output.bytes.truncate(to: start)
            return logIn(request, for: call.client, &shared, into: &output)
        }

        // A simple token is already in the response. A signed one has to be added by the shell.
        guard call.isSigned else { return shared.reply(to: call.client, since: start, because: event, into: &output) }
        let logIn = LogIn(user: request.name, revision: call.revision, response: output.takeBytes(since: start))
        output.effects.append(.signToken(call.client.id, logIn))
    }
}
