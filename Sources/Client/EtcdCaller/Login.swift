// Login.swift: authenticates the client's user, and keeps its token up to date.
//
// Checking a password is slow on purpose, so that an attacker cannot try many. A client sends its password only once
// and receives a token, which it adds to all later requests:
//
//     client -- Authenticate(name, password) --> member
//     client <------------ token --------------- member
//     client -- Put, token: ... ---------------> any member
//
// Tokens expire after five minutes without a call, and the members forget them when they restart. When a member rejects
// a token, the client requests a new one and sends the call again. This is safe for writes, too, because the member has
// not executed the rejected one.
//
// READ NEXT  ResumableStream.swift

internal import EtcdAPI
package import GRPC
internal import HTTP2Session

extension EtcdCaller {
    /// Logs in now and waits for the result. Otherwise, the first call does this.
    package func logIn() throws(GRPCStatus) {
        if let failure = wait(for: { done in logIn(timeout: settings.requestTimeout, done: done) }) { throw failure }
    }

    /// Requests a token, unless the client already has one or `settings` contains no user. Calls `done` with nil or
    /// with an error.
    func logIn(timeout: UInt64, done: @escaping (GRPCStatus?) -> Void) {
        guard let user = settings.user, token == nil else { return done(nil) }
        guard settings.sharesLogins else { return requestToken(for: user, timeout: timeout, done: done) }

        // The first caller sends the request. Those that arrive while it's in flight share its result.
        waitingForLogin.append(done)
        guard waitingForLogin.count == 1 else { return }
        requestToken(for: user, timeout: timeout) { [self] failure in
            let waiting = waitingForLogin
            waitingForLogin = []
            for done in waiting { done(failure) }
        }
    }

    /// Sends the password to a member, and stores the token it returns.
    private func requestToken(
        for user: (name: String, password: String), timeout: UInt64, done: @escaping (GRPCStatus?) -> Void
    ) {
        call(AuthenticateRequest(name: user.name, password: user.password), timeout: timeout) { [self] result in
            switch result {
            case .success(let reply): token = reply.token
            // The cluster needs no token. An empty one prevents another login, and is not sent.
            case .failure(let status) where status.apiError == .authNotEnabled: token = ""
            case .failure(let status): return done(status)
            }
            done(nil)
        }
    }

    /// Returns whether a member rejected a call because of its token, and discards the token if so.
    func mustLogInAgain(after status: GRPCStatus) -> Bool {
        let errors: [APIError] = [.invalidAuthToken, .userEmpty, .authOldRevision]
        guard settings.user != nil, let error = status.apiError, errors.contains(error) else { return false }
        token = nil
        return true
    }

    /// Returns a call's header fields: `fields`, plus the token if there is one.
    func metadata(_ fields: [(String, String)] = []) -> HeaderList {
        guard let token = token ?? settings.token, !token.isEmpty else { return HeaderList(fields) }
        return HeaderList(fields + [("token", token)])
    }
}
