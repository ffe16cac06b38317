// Transport.swift: sends and receives the bytes of a connection, with or without TLS.
//
// The HTTP protocols read and write plaintext. A transport connects them to a socket, and encrypts and decrypts if
// necessary. It has these states:
//
//     connecting --> TLS handshake --> open --> closed
//      (clients)       (TLS only)
//
// A TLS handshake needs a signature, which takes up to a millisecond. To keep other clients from waiting, each
// handshake step runs on another thread, and the transport stops reading until the step is complete. One timeout covers
// the whole handshake. After that, the event loop encrypts and decrypts by itself, which takes microseconds per record.
//
//     loop:      bytes --> step ............................ --> output --> flush
//     thread:               \--> OpenSSL signs, verifies --> /
//
// RULES    HTTP-T1  The handler's `transportReady` is called at most once, before it receives any bytes.
//              `transportClosed` is called exactly once, as the last call.
//          HTTP-T2  While a handshake step runs on another thread, the loop does not use the TLS session. TLSSession
//              traps if it does.
//          HTTP-T3  `finish` sends the remaining output, including TLS alerts, before it closes the socket. It
//              gives up only if the peer stops reading (Socket.swift). `close` sends nothing more.
//
// SHOWN BY  TLSServerTests, Tests/Processes/Net/test_tls_handshakes.py
// READ NEXT  HTTP1Server.swift

package import Bytes
package import EventLoop
package import TLS

/// The protocol above a transport.
package protocol TransportHandler: AnyObject {
    /// The connection is open, and its TLS handshake is complete.
    func transportReady(_ transport: Transport)
    /// `bytes` is plaintext, and valid until the method returns.
    func transport(_ transport: Transport, received bytes: ByteView)
    /// The peer will send nothing more.
    func transportReachedEnd(_ transport: Transport)
    /// Appends up to `limit` bytes to `output`. Returns whether there are more.
    func transport(_ transport: Transport, produce output: inout ByteBuffer, limit: Int) -> Bool
    /// Connecting or the TLS handshake failed, or the peer used the wrong protocol. The server counts and logs this as
    /// `limit`.
    func transport(_ transport: Transport, reached limit: HTTPLimit, _ explanation: String)
    /// The connection is closed. `error` is nil if it ended normally.
    func transportClosed(_ transport: Transport, error: String?)
}

/// Why a client could not establish its connection. In every case, it has not sent a request yet.
package enum ConnectFailure: Sendable {
    /// The DNS lookup failed or timed out, or no TLS session could be created.
    case notStarted
    case system(SystemError)
    /// Connecting and the TLS handshake took too long.
    case timedOut
}

/// Why a connection ended, for tools that suggest a fix. Unlike a `ConnectFailure`, this can happen after a request was
/// sent: with TLS 1.3, a client only learns that its certificate was rejected after it has finished the handshake.
package enum CloseCause: Hashable, Sendable {
    /// Nothing is listening at the address.
    case refused
    /// The connection wasn't accepted in time.
    case timedOut
    /// The connection was accepted, but the peer's handshake didn't follow in time.
    case unresponsive
    case tls(TLSError.Kind)
    /// The peer disconnected during the TLS handshake, without an alert.
    case closedDuringHandshake
    /// The connection was closed without a socket or TLS error.
    case closed
}

/// Buffers for plaintext. All connections of a loop share them, because each uses them only during a call.
package final class TransportScratch {
    /// The capacity that each buffer may keep between uses.
    fileprivate static let retainedIncomingBytes = 128 * 1024
    fileprivate static let retainedOutgoingBytes = 512 * 1024

    fileprivate var incoming: ByteBuffer? = ByteBuffer(capacity: 32 * 1024)
    fileprivate var outgoing: ByteBuffer? = ByteBuffer(capacity: 32 * 1024)

    package init() {}
}

/// A connection that gives its handler plaintext, whether or not it uses TLS.
package final class Transport {
    private enum Stage {
        case connecting
        case handshaking
        case checkingNames
        case open
        case closed
    }

    /// The result of one handshake step.
    private struct Step: Sendable {
        let plaintext: ByteSlice
        let output: ByteSlice
        let error: TLSError?
    }

    /// Released when the transport is closed.
    package var handler: (any TransportHandler)?
    package private(set) var socket: Socket!
    private var session: TLSSession?
    /// Whether a client may also connect without TLS. Its first byte shows which one it does.
    private var acceptsPlain = false
    private let isServer: Bool
    private let scratch: TransportScratch
    private var stage: Stage
    private(set) var connectFailure: ConnectFailure?
    /// Whether a handshake step is running on another thread.
    private var isStepping = false
    /// Set by `finish`. With TLS, a close_notify message follows the remaining output.
    private var isEnding = false
    private var hasSentCloseNotify = false
    /// Whether the peer has sent anything. Load balancers connect and disconnect just to see whether the port is open,
    /// which shouldn't count as a failed handshake.
    private var hasReceived = false
    /// Whether the peer has closed its sending side.
    private var peerEnded = false
    /// Received ciphertext for the next handshake step.
    private var handshakeInput = ByteBuffer()
    /// Bytes that are sent before any output of the protocol: handshake messages, alerts, the plain HTTP response.
    private var control = ByteBuffer()
    /// The time limit for connecting and for the handshake.
    private var handshakeTimer: Deadline?
    private var closeReason: String?
    /// Nil if the transport hasn't failed, or if none of the causes fits.
    private(set) var closeCause: CloseCause?
    /// Nil unless the transport is connecting.
    private var dialer: Dialer?
    /// Set if a client's certificate must match its address, which can require DNS lookups after the handshake.
    var checksNames = false

    package init(
        accepted socket: Socket, session: TLSSession?, scratch: TransportScratch, handler: any TransportHandler
    ) {
        self.socket = socket
        self.session = session
        self.scratch = scratch
        self.handler = handler
        isServer = true
        stage = session == nil ? .open : .handshaking
        socket.handler = self
    }

    private init(connecting session: TLSSession?, scratch: TransportScratch, handler: any TransportHandler) {
        self.session = session
        self.scratch = scratch
        self.handler = handler
        isServer = false
        stage = .connecting
    }

    /// Connects to whichever address answers first. The handler's `transportReady` or `transportClosed` is called
    /// later.
    package static func connect(
        to addresses: [SocketAddress], from source: SocketAddress? = nil, session: TLSSession?,
        within nanoseconds: UInt64,
        on loop: EventLoop, scratch: TransportScratch, handler: any TransportHandler
    ) -> Transport {
        let transport = Transport(connecting: session, scratch: scratch, handler: handler)
        let dialer = Dialer(addresses, from: source, on: loop, handler: transport)
        transport.dialer = dialer
        transport.socket = dialer.attempts[0]
        transport.startHandshakeTimer(nanoseconds)
        return transport
    }

    /// Starts reading. With TLS, the handshake may take `nanoseconds`.
    package func open(handshakeWithin nanoseconds: UInt64, acceptsPlain: Bool = false) {
        self.acceptsPlain = acceptsPlain
        if stage == .open { handler?.transportReady(self) } else { startHandshakeTimer(nanoseconds) }
        socket.startReading()
    }

    // MARK: Called by the handler

    package var loop: EventLoop { socket.loop }

    package var isTLS: Bool { session != nil }

    /// The common name of the peer's certificate. Nil without a verified certificate.
    package var peerCommonName: ByteSlice? { session?.peerCertificate?.commonName }

    /// The protocol that was negotiated with ALPN: `h2`, `http/1.1` or nil.
    package var applicationProtocol: String? { session?.applicationProtocol }

    /// Stops reading. The kernel's buffer then fills up, which makes the peer stop sending.
    package func pauseReading() { socket.pauseReading() }

    package func resumeReading() { if !isStepping { socket.startReading() } }

    /// Requests that the handler's `produce` be called at the end of the turn.
    package func wantsFlush() { socket.wantsFlush() }

    /// Sends the remaining output, then closes the connection (HTTP-T3).
    package func finish() {
        dialer.take()?.stop(keeping: socket)
        isEnding = true
        socket.finish()
    }

    /// Closes the connection immediately. Unsent output is lost.
    package func close() {
        dialer.take()?.stop(keeping: socket)
        socket.close()
    }

    // MARK: The handshake

    private func startHandshakeTimer(_ nanoseconds: UInt64) {
        let handshakeTimer = Deadline { [unowned self] in
            let operation =
                switch stage {
                case .connecting: "connecting"
                case .checkingNames: "looking up the DNS names in the certificate"
                default: "the TLS handshake"
                }
            if !isServer { connectFailure = .timedOut }
            closeCause = stage == .handshaking ? .unresponsive : .timedOut
            reached(.handshakeTime, "\(operation) took more than \(nanoseconds / 1_000_000) ms; closed")
            close()
        }
        self.handshakeTimer = handshakeTimer
        loop.deadlines.arm(handshakeTimer, after: nanoseconds)
    }

    private func stopHandshakeTimer() {
        if let handshakeTimer { loop.deadlines?.cancel(handshakeTimer) }
        handshakeTimer = nil
    }

    /// Records why the connection is about to close, and reports it to the handler.
    private func reached(_ limit: HTTPLimit, _ explanation: String) {
        closeReason = explanation
        handler?.transport(self, reached: limit, explanation)
    }

    /// Runs one handshake step on another thread (HTTP-T2).
    private func continueHandshake() {
        guard let session, !isStepping else { return }
        isStepping = true
        socket.pauseReading()
        let input = handshakeInput.slice()
        handshakeInput.removeAll()
        loop.offload {
            var plaintext = ByteBuffer()
            var output = ByteBuffer()
            var failure: TLSError?
            do throws(TLSError) {
                try session.receive(input.view, plaintext: &plaintext, output: &output)
            } catch {
                failure = error
            }
            return Step(plaintext: plaintext.slice(), output: output.slice(), error: failure)
        } then: { [self] step in
            finish(step)
        }
    }

    /// Handles a handshake step's result, back on the event loop. We send its output even after an error, since that
    /// may be an alert for the peer. Then we either open the connection, fail or wait for more input.
    private func finish(_ step: Step) {
        isStepping = false
        guard stage == .handshaking, let session else { return }
        control.append(step.output)
        if !step.output.isEmpty { wantsFlush() }
        if let error = step.error { return failHandshake(error) }
        if session.state == .open || session.state == .closed {
            checkNames(before: step.plaintext)
        } else if peerEnded {
            closeCause = .closedDuringHandshake
            reached(.handshakeFailed, "closed the connection during the TLS handshake")
            close()
        } else {
            socket.startReading()
        }
    }

    /// Opens the connection once the names in the client's certificate have been checked, if that's required. Reading
    /// stays paused until then, and `plaintext`, which arrived with the handshake, is held back.
    private func checkNames(before plaintext: ByteSlice) {
        guard checksNames, let certificate = session?.peerCertificate else { return becomeOpen(plaintext) }
        stage = .checkingNames
        CertificateNameCheck.run(certificate, from: socket.peer, on: loop) { [weak self] problem in
            guard let self, stage == .checkingNames else { return }
            guard let problem else { return becomeOpen(plaintext) }
            reached(.handshakeFailed, "TLS handshake: \(problem); closed")
            close()
        }
    }

    /// Tells the handler that the connection is ready, then delivers anything that arrived with the handshake.
    private func becomeOpen(_ plaintext: ByteSlice) {
        stage = .open
        handshakeInput = ByteBuffer()
        stopHandshakeTimer()
        handler?.transportReady(self)
        if !plaintext.isEmpty { handler?.transport(self, received: plaintext.view) }
        if session?.state == .closed { handler?.transportReachedEnd(self) }
        if peerEnded { handler?.transportReachedEnd(self) } else { socket.startReading() }
    }

    private func failHandshake(_ error: TLSError) {
        stopHandshakeTimer()
        closeCause = .tls(error.kind)
        reached(error.kind == .plainHTTP ? .plainOnTLSPort : .handshakeFailed, "\(error); closed")
        finish()
    }

    /// Detects HTTP on a TLS port by its first byte. TLS begins with the byte 22, HTTP with a letter. If the port is
    /// only for TLS, explains that in a plain HTTP response, because most clients would report a TLS alert only as a
    /// malformed response.
    private func handleIfPlainHTTP(_ bytes: ByteView) -> Bool {
        let startsWithLetter = bytes[0] >= UInt8(ascii: "A") && bytes[0] <= UInt8(ascii: "Z")
        guard startsWithLetter else { return false }
        if acceptsPlain {
            session = nil
            stage = .open
            stopHandshakeTimer()
            handler?.transportReady(self)
            handler?.transport(self, received: bytes)
            return true
        }
        reached(
            .plainOnTLSPort,
            "sent plain HTTP to a port with TLS: use https:// and the server's CA; responded with 400")
        let body = "Client sent an HTTP request to an HTTPS server: use https:// instead of http://.\n"
        control.append("HTTP/1.0 400 Bad Request\r\nContent-Type: text/plain; charset=utf-8\r\n")
        control.append("Content-Length: \(body.utf8.count)\r\nConnection: close\r\n\r\n\(body)")
        stopHandshakeTimer()
        finish()
        return true
    }

    // MARK: After the handshake

    /// Decrypts received bytes into the shared scratch buffer and passes them to the handler.
    private func decrypt(_ bytes: ByteView, with session: TLSSession) {
        var plaintext = scratch.incoming.take() ?? ByteBuffer()
        let before = control.count
        var failure: TLSError?
        do throws(TLSError) {
            try session.receive(bytes, plaintext: &plaintext, output: &control)
        } catch {
            failure = error
        }
        if !plaintext.isEmpty { handler?.transport(self, received: plaintext.view) }
        plaintext.removeAll()
        plaintext.shrink(to: TransportScratch.retainedIncomingBytes)
        scratch.incoming = consume plaintext

        // Reading can make TLS produce output of its own, such as an alert.
        if control.count > before { wantsFlush() }
        if let failure {
            closeCause = .tls(failure.kind)
            reached(.malformed, "\(failure); closed")
            finish()
        } else if session.state == .closed {
            handler?.transportReachedEnd(self)
        }
    }

    /// Asks the handler for plaintext and appends it to `output`, encrypted. Returns whether the handler has more.
    private func encrypt(
        _ output: inout ByteBuffer, limit: Int, with session: TLSSession
    ) -> Bool {
        var plaintext = scratch.outgoing.take() ?? ByteBuffer()
        let hasMore = handler?.transport(self, produce: &plaintext, limit: limit) ?? false
        if session.state == .open || session.state == .closed {
            do throws(TLSError) {
                try session.send(plaintext.view, output: &output)
            } catch {
                closeCause = .tls(error.kind)
                reached(.malformed, "\(error); closed")
                close()
            }

            // After the last bytes, close_notify tells the peer that the stream wasn't truncated.
            if isEnding, !hasMore, !hasSentCloseNotify {
                hasSentCloseNotify = true
                session.close(output: &output)
            }
        }
        plaintext.removeAll()
        plaintext.shrink(to: TransportScratch.retainedOutgoingBytes)
        scratch.outgoing = consume plaintext
        return hasMore
    }
}

extension Transport: SocketHandler {
    package func socketConnected(_ socket: Socket) {
        self.socket = socket
        dialer.take()?.stop(keeping: socket)
        if session == nil {
            stopHandshakeTimer()
            stage = .open
            handler?.transportReady(self)
            socket.startReading()
        } else {
            stage = .handshaking
            continueHandshake()
        }
    }

    package func socket(_ socket: Socket, received bytes: ByteView) {
        let isFirstRead = !hasReceived
        hasReceived = true
        guard let session else {
            handler?.transport(self, received: bytes)
            return
        }
        switch stage {
        case .open: decrypt(bytes, with: session)
        case .handshaking:
            // A later read can begin in the middle of a TLS record, with any byte.
            if isServer, isFirstRead, handleIfPlainHTTP(bytes) { return }
            handshakeInput.append(bytes)
            continueHandshake()
        case .connecting, .checkingNames, .closed: break
        }
    }

    package func socketReachedEnd(_ socket: Socket) {
        peerEnded = true
        switch stage {
        case .open: handler?.transportReachedEnd(self)
        case .handshaking where !isStepping:
            if hasReceived || !isServer {
                closeCause = .closedDuringHandshake
                reached(.handshakeFailed, "closed the connection during the TLS handshake")
            }
            close()
        case .handshaking, .connecting, .checkingNames, .closed: break
        }
    }

    package func socket(_ socket: Socket, produce output: inout ByteBuffer, limit: Int) -> Bool {
        if !control.isEmpty {
            output.append(control.view)
            control = ByteBuffer()
        }
        guard stage == .open else { return false }
        if let session { return encrypt(&output, limit: limit, with: session) }
        return handler?.transport(self, produce: &output, limit: limit) ?? false
    }

    package func socketClosed(_ socket: Socket, error: SystemError?) {
        // One failed address doesn't end the transport while the dialer has others to try.
        if error != nil, let other = dialer?.attempt(replacing: socket) { return self.socket = other }
        dialer.take()?.stop(keeping: socket)
        if stage == .connecting, let error { connectFailure = .system(error) }
        if error?.isConnectionRefused == true { closeCause = .refused }
        stage = .closed
        stopHandshakeTimer()
        let handler = self.handler
        self.handler = nil
        handler?.transportClosed(self, error: error.map { "\($0)" } ?? closeReason)
    }
}
