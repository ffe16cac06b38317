// Callers.swift: which user sends a request, and whether this user may make the call.
//
// While auth is enabled, the shell passes the client's credentials with each request. The table of calls (EtcdAPI) says
// who may make each call:
//
//     anyone    Authenticate, health checks, and AuthStatus in a cluster of 3.7
//     user      every user who has logged in: the list of members, the status, ...
//     keys      Range, Put, Watch, ...: users with permissions for the keys (StateMachine/AuthRules.swift)
//     own       UserGet, RoleGet: users may ask about themselves and their own roles, and root about all
//     root      everything else: users with the role root
//
// `request` checks this before it does anything else. A call without a rule in the table needs the role root, so a new
// call cannot be open to all users by mistake.
//
// PERMISSIONS MAY CHANGE while a request waits. A read is therefore checked when it chooses the state that it reads, and
// a write when it is applied. Transactions that write are also checked before they are proposed, because etcd's members
// disagree about a forbidden read in one (StateMachine/AuthRules.swift).
//
// RULES    Member-C1  while auth is enabled, every request gets its `Identity` from its credentials.
//          Member-C2  a request without credentials can only make the calls that anyone may make.
//          Member-C3  a read never sees a state that is newer than the permissions by which it was checked.
// IN ETCD    server/etcdserver/v3_server.go: AuthInfoFromCtx.
// READ NEXT  Passwords.swift
// SHOWN BY   CallerTests, which make every call of the table as several users; WaitingReadTests

import Auth
package import Bytes
import EtcdAPI
import Identifiers
import Membership
package import Protobuf
import StateMachine
import Trace
import Watch
import Work

/// How a request proves which user sent it.
package enum Credentials: Sendable {
    case none
    /// A simple token (Auth/Tokens.swift).
    case token(ByteSlice)
    /// The name in a client certificate that the shell has verified.
    case certificate(ByteSlice)
    /// The user and the auth revision in a signed token that the shell has verified.
    case signed(ByteSlice, revision: UInt64)
    /// A signed token that has expired, or whose signature is wrong.
    case invalid
    /// The server itself sends the request.
    case server

    var isServer: Bool { if case .server = self { true } else { false } }
}

/// The user of a request in progress.
struct Identity {
    var name = ByteSlice()
    /// The auth revision at which the user was identified; 0 without credentials. A simple token or a certificate is
    /// valid at any revision: `UInt64.max`.
    var revision: UInt64 = 0
    /// The simple token, if the request has one.
    var token: ByteSlice?

    var caller: Caller { Caller(name: name.view, revision: revision) }
}

extension Identity {
    /// Nil if the credentials are not valid, or not yet.
    init?(_ credentials: Credentials, _ tokens: Tokens) {
        switch credentials {
        case .none: self.init()
        case .certificate(let name): self.init(name: name, revision: .max)
        case .signed(let name, let revision): self.init(name: name, revision: revision)
        case .server: self.init(name: Auth.root, revision: .max)
        case .invalid: return nil
        case .token(let token):
            guard let name = tokens.user(of: token) else { return nil }
            self.init(name: name, revision: .max, token: token)
        }
    }
}

/// The requests that wait until this member has applied the login of their token.
///
/// A client may log in at another member, and use its token here before this member has applied the login. The token
/// contains the index of the login's entry, and the request waits until that entry is applied. After the request
/// timeout, the token is rejected, because it may be forged.
struct EarlyRequests {
    fileprivate enum Kind {
        case call(Member.Method, RequestID)
        case watch(WatchStreamID)
    }

    fileprivate struct Waiting {
        var kind: Kind
        /// A copy, because the network reuses its buffer.
        var message: ByteSlice
        var credentials: Credentials
        var connection: ClientConnection
        var login: LogIndex
        var since: Int64
    }

    fileprivate private(set) var waiting: [Waiting] = []
    private var streams: Set<WatchStreamID> = []
    private var byteCount = 0

    /// When the first of them began to wait.
    var oldestSince: Int64? { waiting.first?.since }

    func contains(_ stream: WatchStreamID) -> Bool { streams.contains(stream) }

    fileprivate mutating func append(_ request: Waiting) {
        waiting.append(request)
        byteCount += request.message.count
        if case .watch(let stream) = request.kind { streams.insert(stream) }
    }

    /// Whether they need so much memory that further ones are rejected. A client without a user can send them, too.
    fileprivate func areFull(for connection: ClientConnection) -> Bool {
        waiting.count >= connection.limit(Self.limit) || byteCount >= connection.limit(16 << 20)
    }

    private static let limit = threshold(1000, atLeast: 1)
}

extension ServingHalf {
    /// Whether requests need credentials.
    var checksUsers: Bool { state.auth.isEnabled }
    /// Counts the changes of users and roles. It is part of the replicated data, and shows whether a decision about
    /// permissions is outdated.
    var authRevision: UInt64 { state.auth.revision }

    /// The user and the auth revision for the header of an entry.
    var caller: Caller {
        guard identity.revision > 0 else { return Caller() }
        return Caller(name: identity.name.view, revision: min(identity.revision, state.auth.revision))
    }

    private enum Identification {
        case known(Identity)
        case rejected
        /// The token may become valid when this entry is applied.
        case early(LogIndex)
    }

    private mutating func identify(_ credentials: Credentials) -> Identification {
        if let known = Identity(credentials, state.auth.tokens) {
            if let token = known.token { state.auth.tokens.noteUse(of: token, at: now) }
            return .known(known)
        }
        guard case .token(let token) = credentials, let login = Tokens.index(of: token), login > applied else {
            return .rejected
        }
        return .early(login)
    }

    // MARK: Calls

    /// Sets `identity`. Returns false if the request was rejected, or has to wait.
    mutating func admit(
        _ method: Method, _ message: ByteView, _ id: RequestID, _ credentials: Credentials, into output: inout Output
    ) -> Bool {
        // A client whose token has expired sends it once more with the login for the next one.
        if method.permission == .anyone {
            identity = Identity()
            return true
        }
        var error: APIError?
        switch identify(credentials) {
        case .known(let known):
            identity = known
            error = rejection(of: method, by: known)
        case .rejected: error = .invalidAuthToken
        case .early(let login):
            error = postpone(.call(method, id), message, credentials, until: login)
            if error == nil { return false }
        }
        guard var error else { return true }
        // The first checks of Requests.swift come before those of the user. A learner serves only these calls, so it
        // checks their user.
        if ![.range, .rangeStream, .status, .snapshot].contains(method), let first = rejection() { error = first }
        identity = Identity()
        let arrival = recordArrival(
            RequestReceivedOf(method: method.traced, call: id.rawValue, sizeBytes: message.count))
        reject(id, error, arrival: arrival, into: &output)
        trace.cause = .none
        return false
    }

    /// Checks a read again after it has waited (Member-C3). The caller checks its keys.
    ///
    /// The user's name is not enough: a token ends with a new password, and a deleted user's name may belong to another
    /// person by now.
    func rejection(ofWaiting method: Method, by identity: Identity) -> APIError? {
        guard checksUsers else { return nil }
        if let token = identity.token, state.auth.tokens.user(of: token) == nil { return .invalidAuthToken }
        return rejection(of: method, by: identity)
    }

    private func rejection(of method: Method, by identity: Identity) -> APIError? {
        switch method.permission {
        case .anyone, .keys, .own: nil
        case .root where method == .command(.authStatus) && state.clusterHas(.openAuthStatus): nil
        case .user: state.auth.rejectionUnlessUser(identity.caller)
        case .root, nil: state.auth.rejectionUnlessRoot(identity.caller)
        }
    }

    /// Never waits for a login.
    mutating func rejectionUnlessRoot(_ credentials: Credentials) -> APIError? {
        guard checksUsers else { return nil }
        guard case .known(let known) = identify(credentials) else { return .invalidAuthToken }
        return state.auth.rejectionUnlessRoot(known.caller)
    }

    // MARK: Watches

    /// The error if the user may not create this watcher. Nil if the message is allowed.
    private func rejection(ofWatch message: ByteView) throws(WireError) -> APIError? {
        guard case .createRequest(let request) = try WatchRequest(decoding: message).requestUnion else { return nil }
        // An empty key means the first possible key, a single zero byte.
        let key: ByteSlice = request.key.isEmpty ? [0] : request.key
        return state.auth.rejection(of: identity.caller, .read, key.view, request.rangeEnd.view)
    }

    /// Checks a message on a watch stream. Sets `error` if it is rejected. Returns false if it has to wait.
    mutating func admitWatch(
        _ stream: WatchStreamID, _ message: ByteView, _ credentials: Credentials, _ error: inout APIError?
    ) throws(WireError) -> Bool {
        switch identify(credentials) {
        case .known(let known):
            identity = known
            error = try rejection(ofWatch: message)
            identity = Identity()
        case .rejected: error = .invalidAuthToken
        case .early(let login):
            error = postpone(.watch(stream), message, credentials, until: login)
            return error != nil
        }
        return true
    }

    /// Lets a message wait after earlier ones of its stream, because only the order of the responses tells a client which
    /// watcher has which ID. For the same reason, a message that cannot wait ends the stream.
    mutating func keepOrder(
        on stream: WatchStreamID, _ message: ByteView, _ credentials: Credentials, into output: inout Output
    ) {
        guard let error = postpone(.watch(stream), message, credentials, until: applied) else { return }
        output.effects.append(.rejectWatch(stream, error))
    }

    // MARK: Waiting for a login

    /// Lets a request wait until this entry is applied. Returns an error if too many are waiting.
    private mutating func postpone(
        _ kind: EarlyRequests.Kind, _ message: ByteView, _ credentials: Credentials, until login: LogIndex
    ) -> APIError? {
        if early.areFull(for: connection) { return .tooManyRequests }
        if case .call(_, let id) = kind { waiting.add(id, .none, at: now, .login) }
        early.append(
            .init(
                kind: kind, message: ByteSlice(copying: message), credentials: credentials, connection: connection,
                login: login, since: now))
        return nil
    }

    /// Continues the requests whose login is applied, and rejects those that have waited too long.
    mutating func continueEarlyRequests(into output: inout Output) {
        guard !early.waiting.isEmpty else { return }
        for request in exchange(&early, with: EarlyRequests()).waiting {
            let isLate = now >= request.since + options.requestMilliseconds
            guard isLate || request.login <= applied else {
                early.append(request)
                continue
            }
            let (message, credentials) = (request.message.view, isLate ? .invalid : request.credentials)
            switch request.kind {
            case .call(let method, let id):
                guard waiting.take(id) != nil else { continue }
                self.request(method, message, as: id, from: credentials, over: request.connection, into: &output)
            case .watch(let stream):
                watchRequest(stream, message, from: credentials, over: request.connection, into: &output)
            }
            withExtendedLifetime(request) {}
        }
    }
}

extension Member.Method {
    /// Who may make this call, as the table of calls says.
    package var permission: CallSchema.Permission? { Self.permissions[self] ?? nil }

    private static let permissions: [Self: CallSchema.Permission?] = {
        var table: [Self: CallSchema.Permission?] = [:]
        for call in EtcdAPISchema.calls {
            if let method = Self(call) { table[method] = call.permission }
        }
        return table
    }()

    /// Finds the member's method with the same name as the call: `deleteRange` serves KV/DeleteRange. The other calls
    /// are found by the command that they propose. It has the name of the call, sometimes with the prefix "auth":
    /// Auth/UserAdd proposes `authUserAdd`.
    package init?(_ call: CallSchema) {
        let name = call.names.method.lowercased()
        let own: [Self] = [
            .range, .rangeStream, .put, .deleteRange, .txn, .compact, .memberList, .memberAdd, .memberRemove,
            .memberUpdate, .memberPromote, .status, .hash, .hashKV, .snapshot, .alarm, .moveLeader, .downgrade,
            .defragment, .leaseGrant, .leaseRevoke, .leaseKeepAlive, .leaseTimeToLive, .leaseLeases,
        ]
        if let method = own.first(where: { "\($0)".lowercased() == name }) {
            self = method
        } else if let kind = Command.Kind.allCases.first(where: {
            [name, "auth" + name].contains("\($0)".lowercased())
        }) {
            self = .command(kind)
        } else {
            return nil
        }
    }
}
