// Callers.swift: authenticating requests and checking who may make each call.
//
// When auth is enabled, the member has to work out who sent each request and whether they're allowed to. The shell
// passes in the client's credentials, and `Admission` checks them before the request is even decoded. (Keepalives and
// lease queries have their own check, in LeaseRequests.swift.) The call table in EtcdAPI gives each call one of five
// permission levels:
//
//     anyone    no login needed: Authenticate, health checks, and AuthStatus in a 3.7 cluster
//     user      any logged-in user: MemberList, Status, ...
//     keys      users with permission for the keys involved: Range, Put, Watch, ... (Apply/AuthRules.swift)
//     own       UserGet and RoleGet: users can look up themselves and their own roles, and root can look up any
//     root      users with the root role: everything else
//
// Checking on arrival isn't enough, because permissions can change while a request waits. So we check a read at the
// moment it picks the state it will see, and a change to keys, users or roles when it's applied. A transaction that
// writes is also checked before it's proposed, because etcd's members disagree about one that contains a forbidden read
// (Apply/AuthRules.swift).
//
// RULES    Member-C1  while auth is enabled, every request's `Identity` comes from its credentials.
//          Member-C2  a request without credentials can only make calls that are open to anyone.
//          Member-C3  a read never sees state that's newer than the permissions it was checked against.
// IN ETCD    server/etcdserver/v3_server.go: AuthInfoFromCtx.
// READ NEXT  Passwords.swift
// SHOWN BY   CallerTests, which try every call in the table as several different users; WaitingReadTests

import Apply
import Auth
package import Bytes
import EtcdAPI
import Identifiers
import Membership
package import Protobuf
import Watch
import Work

/// How a request proves which user sent it.
package enum Credentials: Sendable {
    case none
    /// A simple token: a random string that the member looks up in its token table (Auth/Tokens.swift).
    case token(ByteSlice)
    /// The name in a client certificate that the shell has verified.
    case certificate(ByteSlice)
    /// The user and auth revision from a signed token (JWT) that the shell has verified.
    case signed(ByteSlice, revision: UInt64)
    /// A user that an earlier request has authenticated, and that the shell is still working for (`identified`).
    case user(ByteSlice)
    /// A signed token that has expired or has a bad signature, or a simple token whose login we gave up waiting for.
    case invalid
    /// An internal request from the server itself, such as a health check. It runs as root.
    case server

    var isServer: Bool { if case .server = self { true } else { false } }

    /// The log index of the login that a simple token claims to come from. The client could have made it up.
    var login: LogIndex? { if case .token(let token) = self { Tokens.index(of: token) } else { nil } }
}

/// The user a request runs as. The default value is an anonymous client.
struct Identity {
    var name = ByteSlice()
    /// The auth revision (a counter of changes to users and roles) at which the user was authenticated, or 0 if there
    /// were no credentials. Simple tokens and certificates aren't tied to a revision, so they get `UInt64.max`.
    var revision: UInt64 = 0
    /// The simple token, if the request has one.
    var token: ByteSlice?

    var caller: Caller { Caller(name: name.view, revision: revision) }
}

extension Identity {
    /// Returns nil if the credentials are invalid, which includes a token whose login this member hasn't applied yet.
    init?(_ credentials: Credentials, _ tokens: Tokens) {
        switch credentials {
        case .none: self.init()
        case .certificate(let name), .user(let name): self.init(name: name, revision: .max)
        case .signed(let name, let revision): self.init(name: name, revision: revision)
        case .server: self.init(name: Auth.root, revision: .max)
        case .invalid: return nil
        case .token(let token):
            guard let name = tokens.user(of: token) else { return nil }
            self.init(name: name, revision: .max, token: token)
        }
    }

    /// Returns the user and auth revision to record in a log entry's header, so every member can check permissions when
    /// it applies the entry. Credentials that aren't tied to a revision get the current one.
    func caller(atAuthRevision current: UInt64) -> Caller {
        revision > 0 ? Caller(name: name.view, revision: min(revision, current)) : Caller()
    }

    /// Returns the error if this user isn't currently allowed to make the call, or nil. Key permissions have to be
    /// checked separately.
    ///
    /// A read that has waited goes through this again, so it can't see new data under old permissions (Member-C3).
    func rejection(of method: Member.Method, in state: borrowing StateMachine) -> APIError? {
        guard state.auth.isEnabled else { return nil }

        // Make sure the token is still valid, since the user name alone proves nothing after a wait. A password change
        // revokes the user's tokens, and a deleted user's name may belong to someone else by now.
        if let token, state.auth.tokens.user(of: token) == nil { return .invalidAuthToken }

        // The `keys` and `selfOrRoot` levels depend on what's in the request, so they're checked later. A call with no
        // level in the table requires root, which means a newly added call can't be left open by accident.
        switch method.permission {
        case .anyone, .keys, .selfOrRoot: return nil
        case .root where method == .command(.authStatus) && state.clusterHas(.openAuthStatus): return nil
        case .user: return state.auth.rejectionUnlessUser(caller)
        case .root, nil: return state.auth.rejectionUnlessRoot(caller)
        }
    }
}

/// Authenticates incoming requests, and holds on to the ones that arrive early.
///
/// A request is early if its client logged in at another member and uses the token here before this member has applied
/// the login entry.
struct Admission {
    /// A call or watch stream message that hasn't been authenticated yet.
    struct Request {
        enum Kind {
            case call(Member.Method, RequestID)
            case watch(WatchStreamID)
        }

        let kind: Kind
        let credentials: Credentials
        let connection: ClientConnection
    }

    /// A request that's waiting for this member to apply its login.
    struct Early {
        let request: Request
        /// A copy, because the network reuses its buffer.
        let message: ByteSlice
        /// The applied index that the request is waiting for.
        fileprivate let login: LogIndex
        /// When it started waiting, in milliseconds.
        fileprivate let since: Int64

        /// Returns the credentials to retry the request with, or nil if it should keep waiting.
        func credentialsIfDue(_ shared: borrowing SharedState) -> Credentials? {
            // A forged token can name an index that the log will never reach, so give up after the request timeout.
            // Retrying with invalid credentials gets the request rejected in the usual way.
            if shared.now >= since + shared.options.requestMilliseconds { return .invalid }
            return login <= shared.applied ? request.credentials : nil
        }
    }

    enum Verdict {
        case admitted(Identity)
        case rejected(APIError)
        /// The request is early and has been queued. `continueEarlyRequests` will retry it.
        case waits
    }

    private static let limit = threshold(1000, atLeast: 1)

    private var early: [Early] = []
    /// The watch streams that have a message in `early`.
    private var streams: Set<WatchStreamID> = []
    private var byteCount = 0

    /// Decides whether a request can go ahead, and as which user. Only call this while auth is enabled.
    mutating func admit(_ request: Request, _ message: ByteView, _ shared: inout SharedState) -> Verdict {
        // Ignore the credentials on calls that are open to anyone. A client whose token has expired still sends it when
        // it logs in again, and rejecting that login would keep it from getting a new one.
        if case .call(let method, _) = request.kind, method.permission == .anyone { return .admitted(Identity()) }

        // If we recognize the credentials, check that their user may make this call. A watch message only needs an
        // identity at this point, because its permissions depend on the keys it watches.
        if let identity = Self.identify(request.credentials, &shared) {
            guard case .call(let method, _) = request.kind, let error = identity.rejection(of: method, in: shared.state)
            else { return .admitted(identity) }
            return .rejected(error)
        }

        // An unknown token isn't necessarily a bad one, because this member may just be behind. Say the token comes
        // from entry 41. If we've only applied up to 39, we can't tell yet, so the request waits. If we've already
        // applied 41, waiting won't help.
        guard let login = request.credentials.login, login > shared.applied else { return .rejected(.invalidAuthToken) }
        return postpone(request, message, until: login, &shared) ? .waits : .rejected(.tooManyRequests)
    }

    /// Returns an error if auth is enabled and the credentials don't belong to a user with the root role. Unlike
    /// `admit`, this never waits for a login to be applied.
    static func rejectionUnlessRoot(_ credentials: Credentials, _ shared: inout SharedState) -> APIError? {
        guard shared.isAuthEnabled else { return nil }
        guard let identity = identify(credentials, &shared) else { return .invalidAuthToken }
        return shared.state.auth.rejectionUnlessRoot(identity.caller)
    }

    /// Returns the user behind the credentials, or nil if they aren't valid (yet). Using a simple token extends its
    /// lifetime.
    static func identify(_ credentials: Credentials, _ shared: inout SharedState) -> Identity? {
        let identity = Identity(credentials, shared.state.auth.tokens)
        if let token = identity?.token { shared.state.auth.tokens.noteUse(of: token, at: shared.now) }
        return identity
    }

    // MARK: Waiting for a login

    /// Whether any of this watch stream's messages are queued here.
    func hasMessages(of stream: WatchStreamID) -> Bool { streams.contains(stream) }

    /// When the oldest early request needs to be retried, or nil if there isn't one.
    func nextWake(_ shared: borrowing SharedState) -> Int64? {
        guard let first = early.first else { return nil }
        if first.login <= shared.applied { return .atOnce }
        return first.since + shared.options.requestMilliseconds
    }

    /// Queues a request until the entry at `login` has been applied. Returns false if the queue is full.
    mutating func postpone(_ request: Request, _ message: ByteView, until login: LogIndex, _ shared: inout SharedState)
        -> Bool
    {
        // Anyone can make up a token, so without a limit an unauthenticated client could exhaust our memory.
        guard early.count < request.connection.limit(Self.limit), byteCount < request.connection.limit(16 << 20) else {
            return false
        }

        // A call also goes in the table of waiting requests, which lets its client cancel it.
        if case .call(_, let id) = request.kind { shared.wait(Call(id), for: .login) }
        keep(Early(request: request, message: ByteSlice(copying: message), login: login, since: shared.now))
        return true
    }

    /// Removes and returns all early requests. Pass the ones that still have to wait back to `keep`, in order.
    mutating func takeEarly() -> [Early] { early.isEmpty ? [] : exchange(&self, with: Admission()).early }

    mutating func keep(_ waiting: Early) {
        early.append(waiting)
        byteCount += waiting.message.count
        if case .watch(let stream) = waiting.request.kind { streams.insert(stream) }
    }
}

extension Member.Method {
    /// Who may make this call according to the call table, or nil if the table doesn't say.
    package var permission: CallSchema.Permission? { Self.permissions[self] ?? nil }

    private static let permissions: [Self: CallSchema.Permission?] = {
        var table: [Self: CallSchema.Permission?] = [:]
        for call in EtcdAPISchema.calls {
            if let method = Self(call) { table[method] = call.permission }
        }
        return table
    }()

    /// Finds the method that serves a gRPC call, or returns nil if there isn't one.
    package init?(_ call: CallSchema) {
        // First look for a method with the same name as the call. For example, `deleteRange` serves KV/DeleteRange.
        let name = call.names.method.lowercased()
        let methods: [Self] = [
            .range, .rangeStream, .put, .deleteRange, .txn, .compact, .memberList, .memberAdd, .memberRemove,
            .memberUpdate, .memberPromote, .status, .hash, .hashKV, .snapshot, .alarm, .moveLeader, .downgrade,
            .defragment, .leaseGrant, .leaseRevoke, .leaseKeepAlive, .leaseTimeToLive, .leaseLeases,
        ]
        if let method = methods.first(where: { "\($0)".lowercased() == name }) {
            self = method
        } else if let kind = Command.Kind.allCases.first(where: {
            [name, "auth" + name].contains("\($0)".lowercased())
        }) {
            // Other calls are matched to the command they propose, whose name may have an "auth" prefix: Auth/UserAdd
            // proposes `authUserAdd`.
            self = .command(kind)
        } else {
            return nil
        }
    }
}
