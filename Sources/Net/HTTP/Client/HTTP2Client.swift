// HTTP2Client.swift: an HTTP/2 connection on the client.
//
//     connecting --> ready --> draining --> closed
//                              (after a GOAWAY: open streams continue, new ones are not possible)
//
// This class opens streams and checks that the server is reachable. The owner, a gRPC channel, decides when to connect
// and what to do after the connection has ended.
//
// The kernel accepts connections even if the server process is hung, so a connection only counts as ready once the
// server's first frame, SETTINGS, has arrived. That way, calls go to servers that respond.
//
// A server that loses power can't close its connections. To detect this, the client sends a keepalive PING when streams
// are open and nothing has arrived for a while. If that times out, it closes the connection and all its calls fail.
// gRPC servers disconnect clients that ping too often, so the interval shouldn't be below the server's minimum.
//
// SHOWN BY  GRPCClientTests
// READ NEXT  Backoff.swift

package import Bytes
package import EventLoop
package import HTTP2Session
package import TLS

/// The owner of a connection.
package protocol HTTP2ClientDelegate: AnyObject {
    /// The connection is established, so streams can be opened.
    func clientReady(_ client: HTTP2ClientConnection)
    /// No more streams can be opened. The open ones continue.
    func clientDraining(_ client: HTTP2ClientConnection)
    /// It may be possible to open another stream: one has ended, or the server has sent new limits.
    func clientHasCapacity(_ client: HTTP2ClientConnection)
    /// The connection is closed. The handlers of all streams were notified before. `reason` is for the log.
    func clientClosed(_ client: HTTP2ClientConnection, reason: String)
}

/// When the client checks that the server is still reachable.
package struct ClientKeepalive: Sendable {
    /// The client sends a PING when it has received nothing for this time.
    package var time: UInt64
    /// The connection is closed if the response takes longer.
    package var timeout: UInt64
    /// Whether to send PING frames while no stream is open.
    package var permitsWithoutStream = false

    /// Both times are in nanoseconds.
    package init(time: UInt64, timeout: UInt64) {
        self.time = time
        self.timeout = timeout
    }
}

package final class HTTP2ClientConnection {
    private enum Stage {
        case connecting
        case ready
        case draining
        case closed
    }

    package let address: SocketAddress
    private weak var delegate: (any HTTP2ClientDelegate)?
    private var transport: Transport!
    private var session: HTTP2Session!
    private var stage = Stage.connecting
    private let keepalive: ClientKeepalive?
    /// How long connecting may take, in nanoseconds, and after that the arrival of SETTINGS.
    private let connectTimeout: UInt64
    /// Times out the wait for SETTINGS, and afterwards drives the keepalive checks.
    private let watchdog = Deadline()
    /// When the server last sent anything, on the event loop's clock.
    private var receivedAt: UInt64
    /// When we sent a keepalive ping. Cleared as soon as any bytes arrive.
    private var pingedAt: UInt64?
    /// Why the connection is closing: a message for the log, and its cause if one fits.
    private var closing: (reason: String, cause: CloseCause?)?

    /// Starts to connect. With `tls`, the server must select `h2` with ALPN. `windowBytes` is each stream's
    /// flow-control window.
    package init(
        to address: SocketAddress, tls: TLSSession?, within nanoseconds: UInt64, keepalive: ClientKeepalive?,
        windowBytes: Int32, on loop: EventLoop, scratch: TransportScratch, delegate: any HTTP2ClientDelegate
    ) {
        self.address = address
        self.delegate = delegate
        self.keepalive = keepalive
        connectTimeout = nanoseconds
        receivedAt = loop.now
        var options = HTTP2Session.Options()
        options.isClient = true
        options.streamWindowBytes = windowBytes
        session = HTTP2Session(options, delegate: self)
        transport = Transport.connect(
            to: [address], session: tls, within: nanoseconds, on: loop, scratch: scratch, handler: self)
    }

    /// Whether another stream can be opened now.
    package var hasCapacity: Bool { stage == .ready && session.openStreams < session.peerMaxConcurrentStreams }

    package var openStreams: Int { session.openStreams }

    package var closeCause: CloseCause? { closing?.cause }

    package func request(
        _ headers: HeaderList, hasBody: Bool, handler: any HTTP2StreamHandler
    ) throws(HTTP2Failure) -> HTTP2Stream {
        try session.request(headers, hasBody: hasBody, handler: handler)
    }

    /// Opens no more streams, and closes the connection when the open ones have ended.
    package func drain() {
        guard stage == .ready || stage == .connecting else { return }
        stage = .draining
        if session.openStreams == 0 { finish() }
    }

    /// Closes the connection immediately. Open streams fail.
    package func close() { transport.close() }

    private func finish() {
        session.goAway(.noError)
        transport.finish()
    }

    // MARK: Keepalive

    private func rearm() {
        guard let keepalive, stage != .closed else { return }
        transport.loop.deadlines.arm(watchdog, after: pingedAt == nil ? keepalive.time : keepalive.timeout)
    }

    /// Pings a server that has been silent, and closes the connection if it stays silent.
    private func checkKeepalive() {
        guard let keepalive, stage == .ready || stage == .draining else { return }
        let now = transport.loop.now
        if let pingedAt {
            if now - pingedAt >= keepalive.timeout {
                closing = ("keepalive ping not acked within timeout \(keepalive.timeout / 1_000_000_000)s", cause: nil)
                return transport.close()
            }
        } else if now - receivedAt >= keepalive.time, session.openStreams > 0 || keepalive.permitsWithoutStream {
            pingedAt = now

            // The payload is arbitrary, since we never match it with the reply.
            session.ping(1)
        }
        rearm()
    }
}

extension HTTP2ClientConnection: TransportHandler {
    /// Checks that a TLS server agreed to HTTP/2, sends our preface and starts waiting for the server's SETTINGS.
    package func transportReady(_ transport: Transport) {
        if transport.isTLS, transport.applicationProtocol != "h2" {
            let negotiated = transport.applicationProtocol ?? "none"
            closing = ("the server at \(address) does not support HTTP/2 (ALPN: \(negotiated))", cause: nil)
            return transport.close()
        }
        guard stage == .connecting else { return transport.close() }
        transport.wantsFlush()
        watchdog.action = { [unowned self] in
            closing = ("the server at \(address) accepts connections but does not respond", cause: .unresponsive)
            self.transport.close()
        }
        transport.loop.deadlines.arm(watchdog, after: connectTimeout)
    }

    private func becomeReady() {
        stage = .ready
        watchdog.action = { [unowned self] in checkKeepalive() }
        transport.loop.deadlines.cancel(watchdog)
        rearm()
        delegate?.clientReady(self)
    }

    package func transport(_ transport: Transport, received bytes: ByteView) {
        receivedAt = transport.loop.now
        pingedAt = nil
        do throws(HTTP2Failure) {
            try session.receive(bytes)
        } catch {
            closing = ("\(error)", cause: nil)
            session.goAway(error.code)
            transport.finish()
        }
    }

    package func transportReachedEnd(_ transport: Transport) {
        if closing == nil { closing = ("the server closed the connection", cause: .closed) }
        transport.close()
    }

    package func transport(_ transport: Transport, produce output: inout ByteBuffer, limit: Int) -> Bool {
        session.produce(into: &output, limit: limit)
    }

    package func transport(_ transport: Transport, reached limit: HTTPLimit, _ explanation: String) {
        if closing == nil { closing = (explanation, cause: transport.closeCause) }
    }

    package func transportClosed(_ transport: Transport, error: String?) {
        stage = .closed
        transport.loop.deadlines?.cancel(watchdog)
        session.closeAllStreams(.connectionLost)
        if closing == nil, let error { closing = (error, cause: transport.closeCause) }
        let closing = closing ?? (reason: "the connection was closed", cause: .closed)
        self.closing = closing
        delegate?.clientClosed(self, reason: closing.reason)
    }
}

extension HTTP2ErrorCode {
    /// Never sent. Handlers receive this code when the connection of their stream is lost.
    package static let connectionLost = HTTP2ErrorCode(rawValue: .max)
}

extension HTTP2ClientConnection: HTTP2SessionDelegate {
    /// We disable server push, so this should not happen.
    package func session(_ session: HTTP2Session, opened stream: HTTP2Stream, head: HeaderList) {
        stream.reset(.refusedStream)
    }

    package func sessionHasOutput(_ session: HTTP2Session) {
        // While the session is created there is no transport yet. `transportReady` flushes the first output.
        transport?.wantsFlush()
    }

    /// Clients trust their server, so they do not count frames.
    package func session(_ session: HTTP2Session, beganFrame frame: HTTP2FrameHead) {}

    /// The header fields of a response are too large.
    package func session(_ session: HTTP2Session, exceededHeaderLimit stream: HTTP2Stream) {
        stream.reset(.enhanceYourCalm)
    }

    /// Answers the server's pings. Replies to ours need no handling, since any received byte counts as a sign of life.
    package func session(_ session: HTTP2Session, receivedPing payload: UInt64, isReply: Bool) {
        if !isReply { session.ping(payload, isReply: true) }
    }

    /// The server may allow a different number of streams now.
    package func sessionReceivedSettings(_ session: HTTP2Session) {
        if stage == .connecting { becomeReady() } else { delegate?.clientHasCapacity(self) }
    }

    /// The server is shutting down, or closes the connection because of an error.
    package func session(
        _ session: HTTP2Session, receivedGoAway code: HTTP2ErrorCode, lastStream: Int32, debug: ByteView
    ) {
        if code != .noError {
            closing = ("the server closed the connection: \(code) \(debug.lossyText)", cause: .closed)
        }
        guard stage == .ready else { return }
        stage = .draining
        delegate?.clientDraining(self)
        if session.openStreams == 0 { finish() }
    }

    /// The owner must call this after each stream has ended.
    package func streamEnded() {
        if stage == .draining, session.openStreams == 0 { finish() }
        if stage == .ready { delegate?.clientHasCapacity(self) }
    }
}
