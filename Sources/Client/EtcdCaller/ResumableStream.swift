// ResumableStream.swift: a gRPC stream that fails over to another member when its connection breaks.
//
// Watches and lease renewals run for days, so they outlive connections, members and tokens:
//
//     log in --> open --> send the first request --> messages ... --> the connection breaks
//       ^                                                                      |
//       +------------------------ a pause, longer after each failure <---------+
//
// The subclasses in Watcher.swift and LeaseKeeper.swift supply the first request and interpret the responses.
//
// A member without a leader receives no changes, so its streams would just go silent. The `hasleader` header field
// tells it to end the stream instead, so that the client can fail over.
//
// READ NEXT  Watcher.swift

package import Bytes
internal import EtcdAPI
internal import EventLoop
package import GRPC
internal import HTTP
package import HTTP2Session
internal import Protobuf

/// The base class for long-lived streams. Each attempt is a separate gRPC call to one member.
package class ResumableStream: GRPCClientHandler {
    /// How many unanswered attempts stay open alongside the current one. Beyond that, the oldest is canceled.
    private static let maxSlowAttempts = 3

    let client: EtcdCaller
    /// Called each time the stream has broken and will be opened again.
    package var interrupted: (() -> Void)?
    /// Why the stream last broke.
    private(set) var lastFailure: GRPCStatus?
    private let path: String
    /// More header fields for each attempt.
    private let fields: [(String, String)]
    /// The current attempt, or nil between attempts.
    private var call: GRPCClientCall?
    /// When the latest message was sent on `call`, on the event loop's clock.
    private(set) var lastSendTime: UInt64 = 0
    /// Earlier attempts that have not replied yet, oldest first.
    private var slowAttempts: [(call: GRPCClientCall, lastSendTime: UInt64)] = []
    /// The delays between attempts, which double from 25 ms up to a second.
    private var backoff = Backoff(base: 25_000_000, factor: 2, limit: 1_000_000_000)
    /// Fires when it's time for the next attempt.
    private let retryTimer = Deadline()
    /// Whether the latest attempt has used a new token because a member had rejected the old one.
    private var hasNewToken = false
    /// Whether the stream has been canceled or has failed for good.
    private var hasEnded = false

    /// With `requiresLeader`, a member that has no leader ends the stream, so that we try another instead of waiting.
    init(_ path: String, of client: EtcdCaller, fields: [(String, String)] = [], requiresLeader: Bool = true) {
        self.path = path
        self.fields = requiresLeader ? fields + [("hasleader", "true")] : fields
        self.client = client
    }

    // MARK: Subclass hooks

    /// Sends the first request.
    func opened() {}
    /// Handles a response from the current attempt.
    func received(_ message: ByteView) {}
    /// Called once, after an error that retrying can't fix.
    func failed(_ status: GRPCStatus) {}

    // MARK: Opening and retrying

    /// Opens the stream, canceling the current attempt if there is one.
    final func open() {
        guard !hasEnded else { return }
        cancelCurrentAttempt()
        client.logIn(timeout: client.settings.requestTimeout) { [self] failure in
            // Meanwhile the call may have been canceled, or another attempt may have taken its place.
            guard !hasEnded, self.call == nil else { return }
            if let failure { return retry(after: failure) }
            let call = client.channel.call(
                path, metadata: client.metadata(fields), waitsForReady: true, handler: self)
            self.call = call

            // A call that has already ended at this point means that the client was closed.
            if call.isEnded { return end(GRPCStatus(.cancelled, APIError.contextCanceled.text)) }
            opened()
        }
    }

    /// Opens the stream on the next member too. The current one may only be slow, so we keep whichever replies first.
    final func openHedgedCall() {
        if let unanswered = call, unanswered.reachedServer, !unanswered.isEnded {
            client.retryObserver?(path, GRPCStatus(.deadlineExceeded, "the member has not replied yet"))
            client.channel.failOver(from: unanswered)
            slowAttempts.append((unanswered, lastSendTime))
            call = nil
            if slowAttempts.count > Self.maxSlowAttempts { slowAttempts.removeFirst().call.cancel() }
        }
        open()
    }

    /// Sends a message on the current attempt. Between attempts, the message is dropped.
    final func send(_ message: some WireMessage) {
        lastSendTime = client.loop.now
        call?.send(message)
    }

    /// Resets the backoff. Subclasses call this when a member sends a valid response.
    final func succeeded() {
        backoff.reset()
        hasNewToken = false
    }

    /// Handles a failed attempt by logging in again, scheduling another attempt, or ending the stream.
    private func retry(after status: GRPCStatus) {
        guard !hasEnded, !logInAgain(after: status) else { return }
        // Only retry transient errors. Those include a login that timed out during an outage, and an overloaded member.
        guard status.isUnavailable || status.code == .deadlineExceeded || status.apiError == .tooManyRequests
        else { return end(status) }

        // Try again after a delay. Discard the token too, since it may have expired while the stream was open.
        client.token = nil
        retryTimer.action = { [self] in open() }
        client.loop.deadlines.arm(retryTimer, after: backoff.next())
        client.retryObserver?(path, status)
        lastFailure = status
        interrupted?()
    }

    /// If a member has rejected the token, opens the stream with a new one. Returns false after any other error, and if
    /// the token was new.
    final func logInAgain(after status: GRPCStatus) -> Bool {
        guard !hasNewToken, client.mustLogInAgain(after: status) else { return false }
        hasNewToken = true
        open()
        return true
    }

    // MARK: Canceling and receiving

    private func cancelCurrentAttempt() {
        client.loop.deadlines.cancel(retryTimer)
        retryTimer.action = nil

        // Clear `call` before canceling it, so that `callEnded` doesn't treat this as a failure and retry.
        let old = call
        call = nil
        old?.cancel()
    }

    /// Ends the call. The subclass is not called again.
    package func cancel() {
        hasEnded = true
        cancelCurrentAttempt()
        cancelSlowAttempts()
    }

    private func cancelSlowAttempts() { while let old = slowAttempts.popLast() { old.call.cancel() } }

    /// Ends the stream for good, and reports the error to the subclass.
    final func end(_ status: GRPCStatus) {
        guard !hasEnded else { return }
        cancel()
        failed(status)
    }

    package func call(_ call: GRPCClientCall, received message: ByteView) {
        // If a slow attempt replies first after all, it becomes the current one again.
        if let position = slowAttempts.firstIndex(where: { $0.call === call }) {
            cancelCurrentAttempt()
            self.call = call
            lastSendTime = slowAttempts.remove(at: position).lastSendTime
        }
        guard call === self.call else { return }
        cancelSlowAttempts()
        received(message)
    }

    package func callEnded(_ call: GRPCClientCall, _ status: GRPCStatus, trailers: HeaderList?) {
        if call === self.call { retry(after: status) }
    }
}
