// ServerConnection.swift: detects the protocol of a new connection.
//
// All clients use the same port. The first bytes of a connection tell which protocol it uses:
//
//     "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"   HTTP/2: every connection begins with this preface (RFC 9113, 3.4)
//     0x16                                 a TLS handshake on a port without TLS: logged and closed
//     anything else                        parsed as HTTP/1.1; a parser error is answered with 400
//
// The connection collects bytes until it can decide, because the first read may return only a part of the preface, and
// "PRI" could also begin "PRINT / HTTP/1.1".
//
// SHOWN BY  HTTP1ServerTests, HTTP2LimitTests, Tests/Processes/Net/test_http_clients.py and test_attacks.py
// READ NEXT  Transport.swift

internal import Bytes
internal import EventLoop
internal import HTTP2Session
internal import TLS

/// Owns an accepted connection's transport, and passes its bytes to HTTP/1.1 or HTTP/2.
final class ServerConnection {
    private static let preface = Array("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n".utf8)
    private static let tlsHandshakeByte: UInt8 = 0x16

    let service: any HTTPService
    private let server: HTTPServer
    private(set) var transport: Transport!
    /// Everything that the client has sent, until the protocol is known.
    private var firstBytes: [UInt8] = []
    /// At most one of these exists.
    private var http1: HTTP1ServerConnection?
    private var http2: HTTP2ServerConnection?
    private var info: ConnectionInfo!
    let account: MemoryAccount
    /// Charges the client's memory budget for output that the kernel hasn't accepted yet.
    private var charge: MemoryCharge
    private let acceptedAt: UInt64
    private let watchdog = Deadline()
    private var isClosed = false
    private var isDraining = false
    /// How many bytes wait because the client does not read, and when this number last changed.
    private var queued: (bytes: Int, since: UInt64) = (0, 0)

    init(_ socket: Socket, session: TLSSession?, server: HTTPServer) {
        self.server = server
        service = server.service
        acceptedAt = socket.loop.now
        account = server.clientMemory.open(socket)
        charge = MemoryCharge(on: account)
        socket.reportUnsent = { [weak self] in self?.charge[.responses] = $0 }
        transport = Transport(accepted: socket, session: session, scratch: server.scratch, handler: self)
        account.hasOutput = { [weak self] in self?.hasOutput ?? false }
        watchdog.action = { [unowned self] in check() }
        rearm()
    }

    func open(acceptsPlain: Bool) {
        transport.open(handshakeWithin: server.limits.handshakeTime, acceptsPlain: acceptsPlain)
    }

    private func rearm() { transport.loop.deadlines.arm(watchdog, after: server.checkInterval) }

    /// Whether we've yet to detect the protocol.
    private var isUndecided: Bool { http1 == nil && http2 == nil }

    private var hasOutput: Bool { transport.socket.queuedBytes > 0 || (http2?.outgoingBytes ?? 0) > 0 }

    // MARK: Called by the protocols

    func wantsFlush() { transport.wantsFlush() }
    func finish() { transport.finish() }
    func close() { transport.close() }
    func countRequest() { server.counters.requests += 1 }
    func count(_ limit: HTTPLimit) { server.count(limit) }

    /// Counts a limit that this client has reached, and reports it to the operator.
    func reached(_ limit: HTTPLimit, _ explanation: String) {
        server.reached(limit, transport.socket.peer, explanation)
    }

    // MARK: Timeouts

    /// Enforces the timeouts that apply to both protocols, then lets the protocol check its own.
    private func check() {
        guard !isClosed else { return }
        let now = transport.loop.now

        // If the amount of queued output stays the same for too long, the client has stopped reading.
        let waiting = transport.socket.queuedBytes
        if waiting == 0 || waiting != queued.bytes { queued = (waiting, now) }
        let writeTimeout = server.limits.writeTime
        if waiting > 0, now - queued.since > writeTimeout {
            reached(.writeTime, "read none of \(waiting) waiting bytes in \(writeTimeout / 1_000_000) ms; closed")
            return close()
        }
        // Until the TLS handshake is complete, `info` is nil and the transport has its own time limit.
        if isUndecided, info != nil, now - acceptedAt > server.limits.headTime {
            reached(.headTime, "sent no request in \(server.limits.headTime / 1_000_000) ms; closed")
            return close()
        }
        http1?.check(at: now)
        http2?.check(at: now)
        if !isClosed { rearm() }
    }

    /// Accepts no new requests, and closes the connection when the open ones are complete.
    func drain() {
        isDraining = true
        if isUndecided { return close() }
        http1?.drain()
        http2?.drain()
    }

    // MARK: The first bytes

    private func detectProtocol(_ bytes: ByteView) {
        firstBytes += bytes.array

        // As long as the bytes match the start of the HTTP/2 preface, wait for the rest of it.
        let common = min(firstBytes.count, Self.preface.count)
        if firstBytes[..<common] == Self.preface[..<common] {
            guard common == Self.preface.count else { return }
            http2 = HTTP2ServerConnection(owner: self, of: server, info: info)
        } else if !transport.isTLS, firstBytes[0] == Self.tlsHandshakeByte {
            reached(
                .tlsOnPlainPort,
                "sent a TLS handshake to a port without TLS: use http:// or start the server with certificates; closed")
            return close()
        } else {
            http1 = HTTP1ServerConnection(owner: self, limits: server.limits, info: info)
        }

        // Replay everything we've collected to the chosen protocol.
        let all = ByteSlice(firstBytes)
        firstBytes = []
        http1?.receive(all.view)
        http2?.receive(all.view)
        if isDraining { http2?.drain() }
    }
}

extension ServerConnection: TransportHandler {
    func transportReady(_ transport: Transport) {
        info = ConnectionInfo(transport, account)
    }

    func transport(_ transport: Transport, received bytes: ByteView) {
        server.counters.receivedBytes &+= UInt64(bytes.count)
        account.transferRate.transferredBytes &+= bytes.count
        if isUndecided { return detectProtocol(bytes) }
        http2?.receive(bytes)
        http1?.receive(bytes)
    }

    func transportReachedEnd(_ transport: Transport) {
        if isUndecided { return close() }
        http1?.reachedEnd()
        http2?.reachedEnd()
    }

    func transport(_ transport: Transport, produce output: inout ByteBuffer, limit: Int) -> Bool {
        let before = output.count
        defer {
            server.counters.sentBytes &+= UInt64(output.count - before)
            account.transferRate.transferredBytes &+= output.count - before
        }
        return http2?.produce(into: &output, limit: limit) ?? http1?.produce(into: &output, limit: limit) ?? false
    }

    func transport(_ transport: Transport, reached limit: HTTPLimit, _ explanation: String) {
        reached(limit, explanation)
    }

    func transportClosed(_ transport: Transport, error: String?) {
        guard !isClosed else { return }
        isClosed = true
        account.closeConnection()
        transport.loop.deadlines?.cancel(watchdog)
        http1?.closed()
        http1 = nil
        guard let http2 = http2.take() else { return server.forget(self) }
        http2.closeStreams { [self] in server.forget(self) }
    }
}
