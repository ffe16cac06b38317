// ResumableStream.swift: a stream that continues at another member when its connection breaks.
//
// Watches and lease renewals run for days, so they outlive connections, members and tokens:
//
//     log in --> open --> send the first request --> messages ... --> the connection breaks
//       ^                                                                      |
//       +------------------------ a pause, longer after each failure <---------+
//
// Watcher.swift and LeaseKeeper.swift add what is different: the first request, and what the messages mean.
//
// A MEMBER WITHOUT A LEADER receives no changes, so its streams would be silent forever. The header field `hasleader`
// tells it to end the stream instead, and the client continues at another member.
//
// READ NEXT  Watcher.swift

package import Bytes
internal import EtcdAPI
internal import EventLoop
package import GRPC
internal import HTTP
package import HTTP2Session
internal import Protobuf

package class ResumableStream: GRPCClientHandler {
    let client: EtcdCaller
    /// Called each time the stream has broken and will be opened again.
    package var interrupted: (() -> Void)?
    private let path: String
    /// More header fields for each attempt.
    private let fields: [(String, String)]
    /// Nil between two attempts.
    private var call: GRPCClientCall?
    /// When the latest message of `call` was sent, on the clock of the loop.
    private(set) var sent: UInt64 = 0
    /// Earlier attempts that have not replied yet, oldest first.
    private var overtaken: [(call: GRPCClientCall, sent: UInt64)] = []
    private var pauses = Backoff(base: 25_000_000, factor: 2, limit: 1_000_000_000)
    /// The end of the current pause.
    private let pause = Deadline()
    /// Whether the latest attempt has used a new token because a member had rejected the old one.
    private var hasNewToken = false
    private var hasEnded = false

    init(_ path: String, of client: EtcdCaller, fields: [(String, String)] = []) {
        self.path = path
        self.fields = fields
        self.client = client
    }

    // MARK: What a subclass adds

    /// Sends the first request.
    func opened() {}
    func received(_ message: ByteView) {}
    /// Called once, after an error that another attempt cannot solve.
    func failed(_ status: GRPCStatus) {}

    // MARK: Opening, and opening again

    /// Opens the stream, or leaves the current member and continues at another one.
    final func open() {
        guard !hasEnded else { return }
        leave()
        client.logIn(timeout: client.settings.requestTimeout) { [self] failure in
            // Meanwhile the call may have been canceled, or another attempt may have taken its place.
            guard !hasEnded, self.call == nil else { return }
            if let failure { return retry(after: failure) }
            let call = client.channel.call(
                path, metadata: client.metadata(fields + [("hasleader", "true")]), waitsForReady: true, handler: self)
            self.call = call
            // The client was closed.
            if call.isEnded { return end(GRPCStatus(.cancelled, APIError.contextCanceled.text)) }
            opened()
        }
    }

    /// Asks the next member, too. The current one may only be slow, so the call continues with the first that replies.
    final func openHedgedCall() {
        if let silent = call, silent.reachedServer, !silent.isEnded {
            client.retryObserver?(path, GRPCStatus(.deadlineExceeded, "the member has not replied yet"))
            client.channel.failOver(from: silent)
            overtaken.append((silent, sent))
            call = nil
            if overtaken.count > 3 { overtaken.removeFirst().call.cancel() }
        }
        open()
    }

    final func send(_ message: some WireMessage) {
        sent = client.loop.now
        call?.send(message)
    }

    /// A member has sent a valid response, so the first pause after the next failure is short again.
    final func succeeded() {
        pauses.reset()
        hasNewToken = false
    }

    private func retry(after status: GRPCStatus) {
        guard !hasEnded, !logInAgain(after: status) else { return }
        // The login has a time limit, and an outage may last longer. A member's lack of memory passes, too.
        guard status.isUnavailable || status.code == .deadlineExceeded || status.apiError == .tooManyRequests
        else { return end(status) }
        // The token may have expired since the call began.
        client.token = nil
        pause.action = { [self] in open() }
        client.loop.deadlines.arm(pause, after: pauses.next())
        client.retryObserver?(path, status)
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

    // MARK: The end

    private func leave() {
        client.loop.deadlines.cancel(pause)
        pause.action = nil
        let old = call
        call = nil
        old?.cancel()
    }

    /// Ends the call. The subclass is not called again.
    package func cancel() {
        hasEnded = true
        leave()
        leaveOvertaken()
    }

    private func leaveOvertaken() { while let old = overtaken.popLast() { old.call.cancel() } }

    final func end(_ status: GRPCStatus) {
        guard !hasEnded else { return }
        cancel()
        failed(status)
    }

    package func call(_ call: GRPCClientCall, received message: ByteView) {
        if let position = overtaken.firstIndex(where: { $0.call === call }) {
            leave()
            (self.call, sent) = (call, overtaken.remove(at: position).sent)
        }
        guard call === self.call else { return }
        leaveOvertaken()
        received(message)
    }

    package func callEnded(_ call: GRPCClientCall, _ status: GRPCStatus, trailers: HeaderList?) {
        if call === self.call { retry(after: status) }
    }
}
