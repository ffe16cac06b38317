// HTTP1Client.swift: an HTTP/1.1 connection on the client.
//
// etcd's members use HTTP/1.1 to talk to each other: with short POST requests, with GET requests whose responses never
// end (streams of Raft messages), and with POST requests that have gigabytes of body (snapshots). Together they need
// bodies that are sent and received in parts, and a way for each side to slow the other down:
//
//     request(method, target) --> write ... finishBody           `requestDrained` is called when all was sent
//        response head        <-- body ... <-- ended | failed     `pauseReading` makes the server wait
//
// There is one request at a time. After a complete response, the connection can be used again.
//
// A server that loses power can't close its connections. If the protocol guarantees that the server sends something
// regularly, set `inactivityTimeout` to close the connection when nothing has arrived for that long.
//
// SHOWN BY  HTTP1ClientTests
// READ NEXT  HTTP2Client.swift

package import Bytes
package import EventLoop
package import HTTP2Session
package import TLS

/// Receives the response to a request.
package protocol HTTP1ResponseHandler: AnyObject {
    /// The head contains `:status` and the header fields.
    func response(_ connection: HTTP1ClientConnection, head: HeaderList)
    /// A part of the body. `bytes` is valid until the method returns.
    func response(_ connection: HTTP1ClientConnection, body bytes: ByteView)
    /// The response is complete. If `isReusable`, the connection can be used for another request.
    func responseEnded(_ connection: HTTP1ClientConnection)
    /// There was no complete response. `reason` is for the log.
    func responseFailed(_ connection: HTTP1ClientConnection, reason: String)
    /// All bytes passed to `write` were sent.
    func requestDrained(_ connection: HTTP1ClientConnection)
}

extension HTTP1ResponseHandler {
    /// Handlers that do not send bodies in parts do not need this call.
    package func requestDrained(_ connection: HTTP1ClientConnection) {}
}

package enum HTTP1Body: Sendable {
    case none
    case bytes(ByteSlice)
    /// Sent with `write` and `finishBody`. If `length` is nil, the body is sent in chunks.
    case parts(length: Int?)
}

package final class HTTP1ClientConnection {
    /// How long after the inactivity timeout `watchForSilence` checks once more, in nanoseconds.
    private static let recheckDelay: UInt64 = 20_000_000
    private static let maxHeadBytes = 64 * 1024

    private var transport: Transport!
    /// The current request's handler, or nil while the connection is idle.
    private var handler: (any HTTP1ResponseHandler)?
    private var output = ByteBuffer()
    private var input = ByteBuffer()
    private var finder = HTTP1HeadFinder()
    private var head = HTTP1Head()
    private var chunks: ChunkDecoder?
    /// The bytes left in a body that isn't chunked, or `Int.max` if it lasts until the connection closes.
    private var bodyLeft = 0
    /// Whether we've parsed the response's head and are now reading its body.
    private var inBody = false
    private var sendsChunks = false
    /// False while the caller is still streaming the request body.
    private var hasSentAll = true
    private var isHeadRequest = false
    private var keepsAlive = true
    private var isOpen = true
    private var closeReason: String?
    private let host: String
    private var receivedAt: UInt64
    private let watchdog = Deadline()
    /// Whether the previous inactivity check already found the timeout exceeded.
    private var isOverdue = false
    /// How long the server may send nothing, in nanoseconds, or nil for no limit. Setting it restarts the timer.
    package var inactivityTimeout: UInt64? {
        didSet {
            receivedAt = transport.loop.now
            watchForSilence()
        }
    }
    /// Whether the server has responded to a request on this connection.
    package private(set) var hasServed = false

    /// Starts to connect. `host` is the value of the Host field.
    package init(
        to addresses: [SocketAddress], from source: SocketAddress? = nil, host: String, tls: TLSSession?,
        within nanoseconds: UInt64, on loop: EventLoop, scratch: TransportScratch
    ) {
        self.host = host
        receivedAt = loop.now
        transport = Transport.connect(
            to: addresses, from: source, session: tls, within: nanoseconds, on: loop, scratch: scratch, handler: self)
    }

    /// Call this if the connection carries Raft's messages (EventLoop/LongTurns.swift).
    package func markAsPeerConnection() { transport.socket.isPeerConnection = true }

    package var isReusable: Bool { isOpen && handler == nil && keepsAlive }

    /// Bytes of requests that were not sent yet.
    package var outgoingBytes: Int { output.count + transport.socket.queuedBytes }

    package var peer: SocketAddress { transport.socket.peer }

    var connectFailure: ConnectFailure? { transport.connectFailure }

    /// Sends a request. The connection may still be connecting.
    package func request(
        _ method: String, _ target: String, fields: [(String, String)] = [], body: HTTP1Body = .none,
        handler: any HTTP1ResponseHandler
    ) {
        precondition(self.handler == nil, "a connection handles one request at a time")
        guard isOpen else { return handler.responseFailed(self, reason: closeReason ?? "the connection is closed") }
        self.handler = handler
        isHeadRequest = method == "HEAD"
        finder = HTTP1HeadFinder()
        head = HTTP1Head()
        chunks = nil
        bodyLeft = 0
        inBody = false

        // Write the request's head, including the header that tells the server where the body ends.
        output.append("\(method) \(target) HTTP/1.1\r\nHost: \(host)\r\n")
        for (name, value) in fields { output.append("\(name): \(value)\r\n") }
        sendsChunks = false
        hasSentAll = true
        switch body {
        case .none: break
        case .bytes(let bytes): output.append("Content-Length: \(bytes.count)\r\n")
        case .parts(let length?):
            output.append("Content-Length: \(length)\r\n")
            hasSentAll = false
        case .parts(nil):
            output.append(literal: "Transfer-Encoding: chunked\r\n")
            sendsChunks = true
            hasSentAll = false
        }
        output.append(literal: "\r\n")
        if case .bytes(let bytes) = body { output.append(bytes) }
        transport.wantsFlush()
    }

    /// Sends a part of the body.
    package func write(_ bytes: ByteView) {
        guard !hasSentAll, isOpen, !bytes.isEmpty else { return }
        if sendsChunks {
            output.append(String(bytes.count, radix: 16))
            output.append(literal: "\r\n")
            output.append(bytes)
            output.append(literal: "\r\n")
        } else {
            output.append(bytes)
        }
        transport.wantsFlush()
    }

    package func finishBody() {
        guard !hasSentAll else { return }
        hasSentAll = true
        if sendsChunks { output.append(literal: "0\r\n\r\n") }
        transport.wantsFlush()
    }

    /// Stops reading. The kernel's buffer then fills up, which makes the server stop sending.
    package func pauseReading() { transport.pauseReading() }

    package func resumeReading() { transport.resumeReading() }

    /// Closes the connection immediately. A request in progress fails.
    package func close() { transport.close() }

    /// Closes the connection if the server has been silent for too long. Otherwise, checks again when the limit can be
    /// reached.
    private func watchForSilence() {
        let loop = transport.loop
        guard let limit = inactivityTimeout, isOpen else {
            loop.deadlines?.cancel(watchdog)
            return
        }
        let silence = loop.now - receivedAt
        // Check twice: if this process was suspended, bytes may be waiting that the loop reads only after the timers
        // have fired.
        if silence >= limit, isOverdue {
            closeReason = closeReason ?? "the server sent nothing for \(limit / 1_000_000) ms"
            return close()
        }
        if watchdog.action == nil { watchdog.action = { [unowned self] in watchForSilence() } }
        isOverdue = silence >= limit
        loop.deadlines.arm(watchdog, after: isOverdue ? Self.recheckDelay : limit - silence)
    }

    // MARK: The response

    /// Parses as much of the buffered response as possible: first its head, then its body.
    private func processInput() throws(HTTP1Error) {
        while let handler, isOpen {
            if !inBody {
                guard let end = try finder.end(in: input.view, limit: Self.maxHeadBytes) else { return }
                let fields = HeaderList()
                head = try HTTP1Parser.response(input.view.prefix(end), into: fields)
                input.consume(end)
                // Skip interim responses, such as "100 Continue".
                if head.status < 200 { continue }
                beginBody()
                handler.response(self, head: fields)
            } else if !bodyIsRead {
                guard !input.isEmpty else { return }
                try readBody(handler)
            }
            if inBody, bodyIsRead { endResponse() }
        }
    }

    private var bodyIsRead: Bool { chunks?.isDone ?? (bodyLeft == 0) }

    /// Works out from the response's head how its body will end.
    private func beginBody() {
        inBody = true
        keepsAlive = head.keepsAlive
        chunks = nil
        bodyLeft = 0
        // These responses never have a body, whatever their headers say.
        guard !isHeadRequest, head.status != 204, head.status != 304 else { return }
        switch head.framing {
        case .chunked: chunks = ChunkDecoder()
        case .length(let length): bodyLeft = length
        case .untilClose:
            bodyLeft = .max
            keepsAlive = false
        case .none: break
        }
    }

    private func readBody(_ handler: any HTTP1ResponseHandler) throws(HTTP1Error) {
        let available = input.slice()
        input.consume(try readBody(available.view, handler))
    }

    /// Passes the body's part of `bytes` to the handler, and returns its length.
    private func readBody(_ bytes: ByteView, _ handler: any HTTP1ResponseHandler) throws(HTTP1Error) -> Int {
        if var decoder = chunks {
            let used = try decoder.decode(bytes) { handler.response(self, body: $0) }
            chunks = decoder
            return used
        }
        let used = min(bodyLeft, bytes.count)
        if bodyLeft != .max { bodyLeft -= used }
        handler.response(self, body: bytes.prefix(used))
        return used
    }

    private func endResponse() {
        inBody = false
        hasServed = true
        let handler = self.handler
        self.handler = nil
        // If the response arrived before the request was completely sent, the server would parse the rest as the next
        // request.
        if !hasSentAll || !input.isEmpty { keepsAlive = false }
        handler?.responseEnded(self)
        if !keepsAlive { transport.finish() }
    }

    private func fail(_ reason: String) {
        closeReason = closeReason ?? reason
        let handler = self.handler
        self.handler = nil
        handler?.responseFailed(self, reason: reason)
    }
}

extension HTTP1ClientConnection: TransportHandler {
    package func transportReady(_ transport: Transport) { transport.wantsFlush() }

    package func transport(_ transport: Transport, received bytes: ByteView) {
        receivedAt = transport.loop.now
        do throws(HTTP1Error) {
            // The handler reads a body directly from the socket's buffer. Only the rest of the bytes is copied.
            var rest = bytes
            if inBody, input.isEmpty, let handler { rest = rest.dropFirst(try readBody(rest, handler)) }
            input.append(rest)
            try processInput()
        } catch {
            fail("the server's response is malformed: \(error.reason)")
            transport.close()
        }
        // Bytes that do not belong to any response.
        if handler == nil, !input.isEmpty { transport.close() }
    }

    /// Some responses end when the server closes the connection.
    package func transportReachedEnd(_ transport: Transport) {
        if inBody, bodyLeft == .max, chunks == nil { endResponse() }
        transport.close()
    }

    package func transport(_ transport: Transport, produce output: inout ByteBuffer, limit: Int) -> Bool {
        let part = self.output.view.prefix(min(self.output.count, limit))
        output.append(part)
        self.output.consume(part.count)
        guard self.output.isEmpty else { return true }
        self.output.shrink(to: 0)
        if !hasSentAll { handler?.requestDrained(self) }
        return !self.output.isEmpty
    }

    package func transport(_ transport: Transport, reached limit: HTTPLimit, _ explanation: String) {
        closeReason = closeReason ?? explanation
    }

    package func transportClosed(_ transport: Transport, error: String?) {
        isOpen = false
        transport.loop.deadlines?.cancel(watchdog)
        fail(closeReason ?? error ?? "the server closed the connection before its response was complete")
    }
}
