// Credentials.swift: works out which user sent a request, and does the cryptography for logins.
//
// When auth is enabled, the member needs to know who is asking before it can check permissions. We look for credentials
// in this order:
//
//     `token` or `authorization` metadata     a token from `Authenticate`, optionally prefixed with "Bearer"
//     a client certificate                    its common name is the username (--client-cert-auth)
//     neither                                 the request is anonymous
//
// There are two kinds of token. A simple token is a random string that the member looks up (Auth/Tokens.swift). A
// signed token (a JWT) carries the username itself, and we verify its signature here (SignedTokens.swift).
//
// To get a token, a client logs in with a password. Passwords are hashed with bcrypt, which is slow by design and would
// stall the event loop. So the member hands that work to us, and we run it on the loop's thread pool.
//
// READ NEXT  SignedTokens.swift
// SHOWN BY   test_users_and_tokens.py, etcdctl_output.txt, client_tls.txt

package import Bcrypt
package import Bytes
import Containers
internal import EtcdAPI
internal import EventLoop
internal import GRPC
internal import HTTP
internal import HTTP2Session
package import Member
internal import Protobuf
internal import ServerSettings
internal import TLS

/// Extracts credentials from calls, hashes and checks passwords, and issues tokens.
package final class Authenticator {
    /// The kind of token this server issues (`--auth-token`).
    enum Kind {
        case simple
        case signed(SignedTokens)
        /// No token is valid, so users can only authenticate with certificates.
        case none
    }

    /// The number of random letters in a simple token.
    private static let simpleTokenLetters = 16
    /// Longer simple tokens are rejected outright. Real ones are under 40 bytes.
    private static let maxSimpleTokenBytes = 100
    private static let maxRunningTasks = 2

    private unowned let server: EtcdServer
    private let kind: Kind
    /// A secret token that only this process knows. The server attaches it to in-process calls (GRPC/LocalCall.swift)
    /// that have no user, such as health checks and lease requests forwarded by another member.
    let ownToken = Authenticator.randomText(32)
    /// Password tasks that haven't started yet.
    private var tasks: [RequestID: PasswordTask] = [:]
    /// The order to start them in, with one queue per connection. It may still list tasks that have been dropped.
    private var waiting = FairQueue<Int, RequestID>()
    private var running = 0

    init(_ kind: Kind, of server: EtcdServer) {
        self.kind = kind
        self.server = server
    }

    /// Returns a string of random letters, from the same alphabet as etcd's simple tokens.
    static func randomText(_ length: Int) -> String {
        let letters = Array("abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ".utf8)
        let unbiasedLimit = 256 - 256 % letters.count
        var text: [UInt8] = []
        while text.count < length {
            // Avoid modulo bias. There are 52 letters, so the 208 values below 4 * 52 map to them evenly. Using the
            // remaining byte values would make some letters more likely than others.
            for byte in Randomness.bytes(2 * length).array where Int(byte) < unbiasedLimit && text.count < length {
                text.append(letters[Int(byte) % letters.count])
            }
        }
        return String(decoding: text, as: UTF8.self)
    }

    // MARK: Identifying the user

    /// Returns a call's credentials. Callers can skip this unless `Member.needsCredentials` is true.
    func credentials(of call: GRPCServerCall) -> Credentials {
        // The later steps of a lock or an election run as the user who began it (RecipeCall.swift).
        if let user = call.localCall?.user { return .user(user) }

        // As in etcd, a request that came through the JSON gateway can authenticate with its `authorization` header,
        // but never with a client certificate. The gateway marks its calls with this metadata.
        return credentials(
            token: call.token, commonName: call.metadata["grpcgateway-accept"] == nil ? call.clientCommonName : nil)
    }

    /// Returns the credentials for a token or, if there's no token, for a client certificate's common name. An invalid
    /// token doesn't fall back to the certificate.
    package func credentials(token: ByteView?, commonName: @autoclosure () -> ByteSlice?) -> Credentials {
        guard var token else {
            guard server.settings.clientCertAuth, let name = commonName() else { return .none }
            return .certificate(name)
        }
        if token.starts(with: "Bearer ") { token = token.dropFirst("Bearer ".utf8.count) }
        let text = ByteSlice(copying: token)
        if text == ByteSlice(utf8: ownToken) { return .server }
        switch kind {
        // A queued request holds on to its token, so reject oversized tokens now.
        case .simple: return text.count <= Self.maxSimpleTokenBytes ? .token(text) : .invalid
        case .signed(let tokens): return tokens.verify(text)
        case .none: return .invalid
        }
    }

    // MARK: Passwords

    /// Queues a password to be hashed or checked, which the member asks for with a `password` effect. The member gets
    /// the result later.
    func execute(_ task: PasswordTask, for request: RequestID) {
        guard let call = server.calls[request] else { return }
        tasks[request] = task
        waiting.append(request, of: call.exchange.connection.account.number)
        startPasswordWork()
    }

    /// Drops a queued task whose client has given up.
    ///
    /// In a burst of logins, clients at the back of the queue time out and retry. If we kept their old tasks, we could
    /// end up working only on abandoned requests, and nobody would be able to log in.
    func forget(_ request: RequestID) { if !tasks.isEmpty { tasks[request] = nil } }

    private func startPasswordWork() {
        // Run at most two tasks at once, so a burst of logins can't crowd out the pool's other work. The queue serves
        // connections round-robin, so one with many logins can't starve the rest.
        while running < Self.maxRunningTasks, let (_, request) = waiting.popFirst() {
            if let task = tasks.removeValue(forKey: request) { start(task, for: request) }
        }
    }

    private func start(_ task: PasswordTask, for request: RequestID) {
        running += 1
        let cost = server.settings.bcryptCost
        switch task {
        case .hash(let password):
            server.loop.offload {
                Bcrypt.hash(password, cost: cost)
            } then: { [unowned self] hash in
                finishPasswordWork()
                server.member.passwordHashed(request, hash.map { ByteSlice(utf8: $0) }, into: &server.output)
            }
        case .compare(let password, let hash):
            server.loop.offload {
                Bcrypt.matches(password.view, stored: hash.lossyText)
            } then: { [unowned self] isRight in
                finishPasswordWork()

                // The member is deterministic, so we supply the random part of a simple token. A signed token is
                // created later, in `reply`.
                var token = ""
                if case .simple = kind { token = Self.randomText(Self.simpleTokenLetters) }
                server.member.passwordCompared(request, isRight: isRight, token: token, into: &server.output)
            }
        }
    }

    /// Starts the next queued task and prepares the member to receive the result of the one that just finished.
    private func finishPasswordWork() {
        running -= 1
        startPasswordWork()
        server.prepareForInput()
    }

    // MARK: Signed tokens

    /// Completes a login by signing a token on the thread pool and adding it to `login.response`, which the member
    /// built without one. If this server doesn't sign tokens, the token is left empty.
    func reply(to request: RequestID, signing login: LogIn) {
        let response = login.response
        guard case .signed(let tokens) = kind else {
            return complete(request, response, ByteSlice())
        }
        server.loop.offload {
            tokens.sign(login)
        } then: { [unowned self] token in
            guard let token else {
                let why = "auth: token signing attempted with verify-only key"
                server.calls.take(request)?.finish(GRPCStatus(.unknown, why))
                return
            }
            complete(request, response, token)
        }
    }

    private func complete(_ request: RequestID, _ response: ByteSlice, _ token: ByteSlice) {
        guard let call = server.calls.take(request), var message = try? AuthenticateResponse(decoding: response) else {
            return
        }
        message.token = token.lossyText
        call.send(message)
        call.finish(.ok)
    }
}

extension Bcrypt {
    /// Hashes a password with a fresh random salt. Returns nil if the password can't be hashed.
    package static func hash(_ password: ByteSlice, cost: Int) -> String? {
        let salt = Randomness.bytes(16)
        return hash(password.view, cost: cost, salt: salt.view)
    }
}

extension GRPCServerCall {
    var token: ByteView? { metadata["token"] ?? metadata["authorization"] }
}
