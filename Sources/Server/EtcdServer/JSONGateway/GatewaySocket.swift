// GatewaySocket.swift: the JSON gateway over a WebSocket, for scripts running in a browser.
//
//     new WebSocket("ws://127.0.0.1:2379/v3/watch")
//     client --> {"create_request":{"key":"YQ=="}}                     one message per request
//     client <-- {"result":{"created":true,...}}                       one message per response
//     client <-- {"result":{"events":[...],...}}
//
// Over plain HTTP, the gateway waits for the whole request body, so a client can't add or cancel watchers later. Over a
// WebSocket it can. This class is an adapter: it deals with the frames, and gives `GatewayCall` what looks like an
// ordinary HTTP exchange (a request and its response) to write to:
//
//     HTTPExchange of the connection <-- frames --> GatewaySocket <-- messages --> HTTPExchange --> GatewayCall
//
// The only header a script can set on a WebSocket is the list of subprotocols, so that's where the auth token goes:
// `new WebSocket(url, ["Bearer", token])`. (etcd 3.5 accepts the list but rejects the token.)
//
// Browsers let a script from any site open a WebSocket to any other. So if `--cors` restricts the allowed origins, the
// server has to enforce that itself, which ClientRoutes.swift does before it accepts the connection.
//
// READ NEXT  Listeners/Listeners.swift
// SHOWN BY   Tests/Processes/API/test_gateway_websocket.py

internal import Bytes
internal import EtcdAPI
internal import EventLoop
internal import HTTP
internal import HTTP2Session
internal import Protobuf
internal import TLS
internal import Work

/// One WebSocket connection, which carries a single gateway call.
final class GatewaySocket: HTTPReceiver, ExchangeCarrier {
    /// The largest message a client may send. Anything larger would have to be converted on a background thread.
    private static let maxMessageBytes = 64 * 1024
    /// We stop reading requests while more than this many bytes are waiting to be sent.
    private static let backpressureBytes = threshold(1 << 20, atLeast: 100)
    /// The most frames we process in one turn (one iteration of the event loop).
    private static let framesPerTurn = threshold(100, atLeast: 1)
    /// The size of the random key in a client's handshake (RFC 6455, section 4.1).
    private static let handshakeKeyBytes = 16

    /// The request that opened the WebSocket. It carries the frames in both directions.
    private let connection: HTTPExchange
    /// The stand-in exchange that `GatewayCall` sees. What it writes there comes back to us to be framed.
    private var request: HTTPExchange!
    private var call: GatewayCall!
    private var input = ByteBuffer()
    private var reader = WebSocketReader(limit: maxMessageBytes)
    /// Bytes we've received but haven't yet reported as consumed. Holding them back is what slows the client down.
    private var heldBytes = 0
    /// Armed when we've yielded to other clients and need to resume in the next turn.
    private let nextTurn = Deadline()
    private var hasEnded = false

    /// Whether the request asks to upgrade to a WebSocket.
    static func isRequested(by exchange: HTTPExchange) -> Bool {
        exchange.version == .http11 && exchange.method.equals("GET")
            && exchange.head["upgrade"]?.equalsIgnoringCase("websocket") == true
            && exchange.head["connection"]?.lossyText.lowercased().contains("upgrade") == true
    }

    /// Returns the response headers that complete the WebSocket handshake, or nil if the request is invalid.
    static func handshakeHeaders(of exchange: HTTPExchange) -> HeaderList? {
        guard exchange.head["sec-websocket-version"]?.equals("13") == true,
            let key = exchange.head["sec-websocket-key"],
            (try? Base64.decode(ByteSlice(copying: key)))?.count == handshakeKeyBytes
        else { return nil }

        // Hash the client's random key together with a constant from RFC 6455 (section 4.2.2). There's no secret
        // involved. It only proves that we understand WebSockets and are answering this particular request.
        let text = ByteSlice(utf8: key.lossyText + "258EAFA5-E914-47DA-95CA-C5AB0DC85B11")
        let proof = Digest.sha1.of(text.view)
        let headers = HeaderList([
            (":status", "101"), ("upgrade", "websocket"), ("connection", "Upgrade"),
            ("sec-websocket-accept", Base64.encode(proof.view)),
        ])
        if token(in: exchange) != nil { headers.append("sec-websocket-protocol", "Bearer") }
        return headers
    }

    /// Extracts the auth token from the subprotocol list `Bearer, TOKEN`.
    private static func token(in exchange: HTTPExchange) -> String? {
        let protocols = exchange.head["sec-websocket-protocol"]?.lossyText.split(separator: ",") ?? []
        guard protocols.count > 1, protocols[0] == "Bearer" else { return nil }
        return String(protocols[1].drop { $0 == " " })
    }

    init(_ schema: CallSchema, _ connection: HTTPExchange, of server: EtcdServer) {
        self.connection = connection
        let head = HeaderList([(":method", "POST"), (":path", connection.path.lossyText)])
        if let token = Self.token(in: connection) { head.append("authorization", token) }
        request = HTTPExchange(carrier: self, head: head, version: .http11, connection: connection.connection)
        call = GatewayCall(schema, request, of: server, extraHeaders: [], isWebSocket: true)
        request.receiver = call
        connection.holdsBody = true
        nextTurn.action = { [unowned self] in processFrames() }
    }

    // MARK: From the client

    func exchange(_ exchange: HTTPExchange, receivedBody bytes: ByteView) {
        input.append(bytes)
        heldBytes += bytes.count
        if !nextTurn.isArmed { processFrames() }
    }

    /// Processes buffered frames until we need more input, the client falls behind, or it's time to yield.
    private func processFrames() {
        do throws(WebSocketCloseReason) {
            let loop = connection.connection.loop
            for _ in 0..<Self.framesPerTurn where loop.admitsInput {
                // Apply backpressure if more than 1 MiB is waiting to be sent. Otherwise a client that keeps sending
                // requests but never reads could fill our memory with responses. `exchangeDrained` resumes from here.
                // The client's watchers are throttled separately, just as they are over gRPC (WatchService.swift).
                if hasEnded || connection.outgoingBytes > Self.backpressureBytes { return }
                guard let event = try reader.next(from: &input) else { return readMore() }
                loop.count(input: Cost.request)
                switch event {
                case .message(let text): call.forward(message: text)
                case .ping(let payload): send(.pong, payload.view)
                case .close(let payload): end(with: payload.view)
                }
            }

            // We've had our share of this turn. Let other clients run, and continue in the next one.
            if !hasEnded { loop.deadlines.arm(nextTurn, after: 0) }
        } catch {
            end(because: error)
        }
    }

    /// Lets the client send more, now that we've processed every complete frame.
    private func readMore() {
        input.shrink(to: 0)
        let count = heldBytes
        heldBytes = 0
        connection.consume(count)
    }

    func exchangeDrained(_ exchange: HTTPExchange) {
        request.deliverDrained()
        if !nextTurn.isArmed, !input.isEmpty { processFrames() }
    }

    func exchangeReceivedEnd(_ exchange: HTTPExchange, trailers: HeaderList?) {}

    func exchangeEnded(_ exchange: HTTPExchange, because code: HTTP2ErrorCode) {
        hasEnded = true
        exchange.connection.loop.deadlines?.cancel(nextTurn)
        request.end(because: code)
    }

    // MARK: To the client

    private func send(_ frame: WebSocketFrame, _ payload: ByteView) {
        if !hasEnded { connection.send { frame.write(payload, into: &$0) } }
    }

    private func end(because closeReason: WebSocketCloseReason) {
        var payload = ByteBuffer()
        payload.append(bigEndian: closeReason.code)
        payload.append(closeReason.reason)
        self.end(with: payload.view)
    }

    private func end(with payload: ByteView) {
        send(.close, payload)
        hasEnded = true
        connection.finish()
    }

    /// Drops the headers, since the client already got its HTTP response in the handshake. It learns about errors from
    /// the JSON instead.
    func start(_ exchange: HTTPExchange, _ headers: HeaderList, isEnd: Bool) {
        if isEnd { finish(exchange, trailers: nil) }
    }

    func send(_ exchange: HTTPExchange, _ write: (inout ByteBuffer) -> Void) {
        var text = ByteBuffer()
        write(&text)

        // Over plain HTTP, newlines separate a stream's messages. Here the frames do that, so strip the newline.
        if text.count > 0, text.view[text.count - 1] == UInt8(ascii: "\n") { text.truncate(to: text.count - 1) }
        send(.text, text.view)
    }

    func finish(_ exchange: HTTPExchange, trailers: HeaderList?) { if !hasEnded { end(because: .complete) } }

    func reset(_ exchange: HTTPExchange, _ code: HTTP2ErrorCode) { connection.reset(code) }

    func consume(_ exchange: HTTPExchange, _ count: Int) {}

    func outgoingBytes(_ exchange: HTTPExchange) -> Int { connection.outgoingBytes }
}
