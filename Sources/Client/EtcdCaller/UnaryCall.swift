// UnaryCall.swift: a call with one reply, and the rules for when it's safe to retry.
//
//     start --> attempt --reply--------------------> done(reply)
//                  ^   \--error--> safe to repeat? --no--> done(error)
//                  |                     | yes
//                  +------- pause -------+             each attempt goes to the next endpoint
//
// A call is retried if one of these is true:
//
//     no member has seen it            it was waiting for a connection, or the member refused the HTTP/2 stream
//     a member has rejected it         because it has no leader, is a learner, or rejects the token (Login.swift)
//     it changes nothing               and the connection broke, or the member is shutting down or lost its leader
//
// All other errors are final. Sending a request with an invalid key again would only result in the same error.
//
// READ NEXT  Login.swift

package import EtcdAPI
internal import EventLoop
package import GRPC
internal import HTTP
package import Protobuf

/// One request and all the attempts to deliver it, which share a deadline.
package final class UnaryCall<Request: UnaryRequest> {
    private let request: Request
    private let client: EtcdCaller
    /// The time at which the call fails, on the clock of the event loop.
    private let deadline: UInt64
    private let done: (Result<Request.Response, GRPCStatus>) -> Void
    /// The latest attempt.
    private var attempt: GRPCClientCall?
    /// The delays between attempts, which double from 25 ms up to 500 ms.
    private var backoff = Backoff(base: 25_000_000, factor: 2, limit: 500_000_000)
    /// Whether we've already logged in again after a rejected token. We only do that once per call.
    private var hasNewToken = false
    private var isCanceled = false

    package init(
        _ request: Request, of client: EtcdCaller, timeout: UInt64,
        done: @escaping (Result<Request.Response, GRPCStatus>) -> Void
    ) {
        self.request = request
        self.client = client
        deadline = client.loop.now &+ timeout
        self.done = done
    }

    /// The nanoseconds until the deadline. It's at least 1, so a late attempt still gets a timeout.
    private var timeLeft: UInt64 { deadline > client.loop.now ? deadline - client.loop.now : 1 }

    /// Whether a member may have received the latest attempt. For a write, earlier attempts were never executed.
    package var wasSent: Bool { attempt?.reachedServer ?? false }

    /// Stops the call. `done` is not called after this.
    package func cancel() {
        isCanceled = true
        attempt?.cancel()
    }

    /// Starts an attempt, logging in first if necessary.
    package func start() {
        guard !isCanceled else { return }
        // Every call needs a token first, except the login itself.
        if request is AuthenticateRequest { return send() }
        client.logIn(timeout: timeLeft) { [self] failure in
            guard !isCanceled else { return }
            if let failure { done(.failure(failure)) } else { send() }
        }
    }

    private func send() {
        attempt = nil
        // A serializable read is meant to work without a leader.
        let needsLeader = client.settings.requiresLeader && (request as? RangeRequest)?.serializable != true
        let fields = needsLeader ? [("hasleader", "true")] : []
        attempt = client.channel.unary(
            Request.path, request, metadata: client.metadata(fields), timeout: timeLeft,
            waitsForReady: client.settings.retriesCalls
        ) { [self] (result: Result<Request.Response, GRPCStatus>) in
            if case .failure(let status) = result { failed(status) } else { done(result) }
        }
    }

    /// Retries after a failed attempt if that's safe, and otherwise reports the error.
    private func failed(_ status: GRPCStatus) {
        guard !isCanceled else { return }

        // A member doesn't execute a call whose token it rejects, so we can log in and resend it right away.
        if client.mustLogInAgain(after: status), !hasNewToken {
            hasNewToken = true
            attempt = nil
            return start()
        }

        // A transaction that only reads is as safe to repeat as a range request.
        let path = (request as? TxnRequest)?.onlyReads == true ? RangeRequest.path : Request.path

        // Back off before the next attempt. If the delay would use up the remaining time, report the error now.
        let delay = backoff.next()
        guard client.settings.retriesCalls, status.allowsRetry(path, wasSent: wasSent), delay < timeLeft else {
            return done(.failure(status))
        }
        attempt = nil
        client.retryObserver?(Request.path, status)
        client.loop.deadlines.arm(Deadline { [self] in start() }, after: delay)
    }
}

/// The gRPC paths of calls that are safe to execute twice.
private let readOnlyPaths: Set<String> = [
    RangeRequest.path, MemberListRequest.path, StatusRequest.path, HashRequest.path, HashKVRequest.path,
    LeaseTimeToLiveRequest.path, LeaseLeasesRequest.path, AuthStatusRequest.path, AuthenticateRequest.path,
    AuthUserListRequest.path, AuthUserGetRequest.path, AuthRoleListRequest.path, AuthRoleGetRequest.path,
]

extension TxnRequest {
    /// Whether both branches have nothing but range requests.
    fileprivate var onlyReads: Bool {
        (success + failure).allSatisfy { if case .requestRange = $0.request { true } else { false } }
    }
}

extension GRPCStatus {
    /// The etcd API error that has this message. Nil for other errors, such as a broken connection.
    package var apiError: APIError? { APIError(rawValue: message) }

    /// Whether another member, or this one at a later time, may serve the call. etcd 3.6 has changed the code of two
    /// such errors to FailedPrecondition.
    package var isUnavailable: Bool { code == .unavailable || apiError?.code == .unavailable }

    /// Whether it is safe to send the call with this path again after this error.
    package func allowsRetry(_ path: String, wasSent: Bool) -> Bool {
        // A user or a role was changed while the call was on its way, so the member has rejected it.
        if apiError == .authOldRevision { return true }
        guard isUnavailable else { return false }
        let wasRejected = apiError == .noLeader || apiError == .notSupportedForLearner
        return !wasSent || wasRejected || readOnlyPaths.contains(path)
    }
}
