// V2Users.swift: finds the v2 user of a request, and serves /v2/auth.
//
// The v2 API has no logins. Each request carries its user in one of three ways:
//
//     Authorization: Basic ...     a name and a password, which costs a bcrypt comparison for every request
//     a client certificate         its common name, if a user has that name (--client-cert-auth)
//     neither                      the guest
//
// READ NEXT  V2Cluster.swift

internal import Bytes
import Containers
internal import Crypt
internal import EtcdAPI
internal import EtcdServer
internal import EventLoop
internal import GRPC
internal import HTTP
internal import HTTP2Session
internal import Identifiers
internal import Member
internal import ServerSettings
internal import V2API

/// Runs bcrypt on one other thread, so that a flood of wrong passwords cannot occupy all of them. The connections
/// take turns.
final class V2Passwords {
    private static let maximumWaiting = 1000

    private let loop: EventLoop
    private var waiting = FairQueue<UInt64, (call: V2Call, begin: () -> Void)>()
    private var waitingCount = 0
    private var isWorking = false

    init(on loop: EventLoop) { self.loop = loop }

    func run<Value: Sendable>(
        for call: V2Call, _ work: @escaping @Sendable () -> Value, then done: @escaping (Value) -> Void
    ) {
        let connection = ClientConnection(call.exchange.connection)
        guard waitingCount < connection.limit(Self.maximumWaiting) else {
            return call.fail(APIError.tooManyRequests.status)
        }
        let begin = { [self] in
            loop.offload(work) { [self] value in
                isWorking = false
                beginNext()
                done(value)
            }
        }
        waiting.append((call, begin), of: connection.number)
        waitingCount += 1
        beginNext()
    }

    private func beginNext() {
        while !isWorking, let (_, next) = waiting.popFirst() {
            waitingCount -= 1
            isWorking = !next.call.exchange.isEnded
            if isWorking { next.begin() }
        }
    }
}

extension V2Call {
    /// The Base64 text of a name and a password.
    var basicLogIn: ByteView? {
        guard let header = exchange.head["authorization"], header.count >= 6 else { return nil }
        return header.prefix(6).lossyText.lowercased() == "basic " ? header.dropFirst(6) : nil
    }

    func readAccounts(isLocal: Bool = true, then done: @escaping (Accounts) -> Void) {
        ask(.txn, Accounts.reading(isLocal: isLocal)) { [self] response in
            guard let stored = Accounts.stored(in: response) else { return done(Accounts()) }
            do throws(V2Response) {
                if stored.modRevision != service.accounts.revision { service.accounts = try Accounts(stored) }
            } catch { return respond(error) }
            done(service.accounts)
        }
    }

    /// Calls `proceed` if auth is disabled, or if the user, which is nil for the guest, satisfies the condition.
    func authorize(_ isAllowed: @escaping (Accounts, Accounts.User?) -> Bool, then proceed: @escaping () -> Void) {
        readAccounts { [self] accounts in
            guard accounts.isEnabled else { return proceed() }
            identify(in: accounts) { [self] user in if isAllowed(accounts, user) { proceed() } else { deny() } }
        }
    }

    func asRoot(_ proceed: @escaping () -> Void) { authorize({ $1?.isRoot == true }, then: proceed) }

    private func deny() { reject(401, KeyError(.unauthorized, "Insufficient credentials"), "Insufficient credentials") }

    private func identify(in accounts: Accounts, then done: @escaping (Accounts.User?) -> Void) {
        guard let encoded = basicLogIn else {
            // Another header is a v3 token, which only the member can check.
            guard exchange.head["authorization"] == nil || server.member.checksUsers else { return deny() }
            let name = server.settings.clientCertAuth ? exchange.connection.clientCommonName : nil
            return done(name.flatMap { accounts.users[$0] })
        }
        guard let (user, password) = accounts.logIn(basic: encoded) else { return deny() }
        service.passwords.run(for: self) {
            Bcrypt.matches(password.view, stored: user.password)
        } then: { [self] isRight in
            if isRight { done(user) } else { deny() }
        }
    }

    // MARK: /v2/auth

    func serveAccounts(_ names: [ByteSlice], _ body: ByteSlice) {
        let request: AccountRequest
        do { request = try AccountRequest(method: method, names: names, body: body) } catch { return respond(error) }
        guard request.needsRoot else { return execute(request) }
        asRoot { [self] in
            guard !request.password.isEmpty else { return execute(request) }
            let (password, cost) = (ByteSlice(utf8: request.password), server.settings.bcryptCost)
            service.passwords.run(for: self) {
                Bcrypt.hash(password, cost: cost)
            } then: { [self] hash in
                guard let hash else { return respond(V2Response(400, message: "auth: the password cannot be hashed")) }
                var hashed = request
                hashed.passwordHash = hash
                execute(hashed)
            }
        }
    }

    private func execute(_ request: AccountRequest) {
        readAccounts(isLocal: !request.writes) { [self] found in
            if request.listsUsers {
                return server.convert(isLong: true, for: exchange.connection, { found.userList }, then: respond)
            }
            var accounts = found
            do throws(V2Response) {
                let response = try accounts.execute(request)
                guard request.writes else { return respond(response) }
                ask(.txn, try accounts.writing()) { [self] written in
                    if written.succeeded { return respond(response) }
                    // The other change may have enabled auth, or taken the role root from this user.
                    if !exchange.isEnded { asRoot { [self] in execute(request) } }
                }
            } catch { respond(error) }
        }
    }
}
