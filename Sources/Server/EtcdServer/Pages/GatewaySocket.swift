// GatewaySocket.swift: calls of the JSON gateway over a WebSocket, for scripts on web pages.
//
//     new WebSocket("ws://127.0.0.1:2379/v3/watch")
//     client --> {"create_request":{"key":"YQ=="}}                     one message with each request
//     client <-- {"result":{"created":true,...}}                       one message with each response
//     client <-- {"result":{"events":[...],...}}
//
// With a normal request, the gateway reads the body only when it is complete. A WebSocket has no such end, so a client
// can add and cancel watchers for as long as it wants. GatewayCall does not notice the difference when it responds:
//
//     HTTPExchange of the connection <-- frames --> GatewaySocket <-- messages --> HTTPExchange --> GatewayCall
//
// LOGIN. The only header field that a script can set for a WebSocket is a list of protocols, so this list carries the
// token: `new WebSocket(url, ["Bearer", token])`. (etcd 3.5 accepts the list but rejects the token.)
//
// OTHER WEB SITES. A browser lets a script from one site open a WebSocket to any other. If `--cors` names the allowed
// origins, the server has to check them itself.
//
// UNREAD RESPONSES. While more than 1 MiB waits to be sent, no requests are read. The watchers of such a client are
// limited in the same way as for gRPC (WatchService.swift).
//
// READ NEXT  DebugAccess.swift
// SHOWN BY   Tests/Processes/API/test_gateway_websocket.py

internal import Bytes
internal import EtcdAPI
internal import EventLoop
internal import HTTP
internal import HTTP2Session
internal import Protobuf
internal import TLS
internal import Work

final class GatewaySocket: HTTPReceiver, ExchangeCarrier {
    /// The maximum size of a message from a client. Larger ones would have to be converted on another thread.
    private static let messageBytes = 64 * 1024
    /// While more than this is waiting to be sent, no further requests are read.
    private static let holdAboveBytes = threshold(1 << 20, atLeast: 100)
    /// How many frames are processed in one turn of the event loop. The others wait until the next one.
    private static let framesPerTurn = threshold(100, atLeast: 1)

    /// The request that opened the WebSocket. It carries the frames in both directions.
    private let connection: HTTPExchange
    /// The request and response that GatewayCall sees.
    private var request: HTTPExchange!
    private var call: GatewayCall!
    private var input = ByteBuffer()
    private var reader = WebSocketReader(limit: messageBytes)
    /// Bytes in `input` for which the client has not been allowed to send others.
    private var heldBytes = 0
    private let nextTurn = Deadline()
    private var hasEnded = false

    /// Whether a client wants to use a WebSocket.
    static func isRequested(by exchange: HTTPExchange) -> Bool {
        exchange.version == .http11 && exchange.method.equals("GET")
            && exchange.head["upgrade"]?.equalsIgnoringCase("websocket") == true
            && exchange.head["connection"]?.lossyText.lowercased().contains("upgrade") == true
    }

    /// The response header for a correct request. It proves to the client that the server understands WebSockets.
    static func acceptance(of exchange: HTTPExchange) -> HeaderList? {
        guard exchange.head["sec-websocket-version"]?.equals("13") == true,
            let key = exchange.head["sec-websocket-key"],
            (try? Base64.decode(ByteSlice(copying: key)))?.count == 16
        else { return nil }
        let text = ByteSlice(utf8: key.lossyText + "258EAFA5-E914-47DA-95CA-C5AB0DC85B11")
        let proof = Digest.sha1.of(text.view)
        let headers = HeaderList([
            (":status", "101"), ("upgrade", "websocket"), ("connection", "Upgrade"),
            ("sec-websocket-accept", Base64.encode(proof.view)),
        ])
        if token(in: exchange) != nil { headers.append("sec-websocket-protocol", "Bearer") }
        return headers
    }

    /// The second element of the list `Bearer, TOKEN`.
    private static func token(in exchange: HTTPExchange) -> String? {
        let list = exchange.head["sec-websocket-protocol"]?.lossyText.split(separator: ",") ?? []
        return list.count > 1 && list[0] == "Bearer" ? String(list[1].drop { $0 == " " }) : nil
    }

    init(_ schema: CallSchema, _ connection: HTTPExchange, of server: EtcdServer) {
        self.connection = connection
        let head = HeaderList([(":method", "POST"), (":path", connection.path.lossyText)])
        if let token = Self.token(in: connection) { head.append("authorization", token) }
        request = HTTPExchange(carrier: self, head: head, version: .http11, connection: connection.connection)
        call = GatewayCall(schema, request, of: server, fields: [], isSocket: true)
        request.receiver = call
        connection.holdsBody = true
        nextTurn.action = { [unowned self] in work() }
    }

    // MARK: From the client

    func exchange(_ exchange: HTTPExchange, receivedBody bytes: ByteView) {
        input.append(bytes)
        heldBytes += bytes.count
        if !nextTurn.isArmed { work() }
    }

    /// Processes the frames that have arrived.
    private func work() {
        do throws(WebSocketEnd) {
            let loop = connection.connection.loop
            for _ in 0..<Self.framesPerTurn where loop.admitsInput {
                if hasEnded || connection.outgoingBytes > Self.holdAboveBytes { return }
                guard let event = try reader.next(from: &input) else { return readMore() }
                loop.count(input: Cost.request)
                switch event {
                case .message(let text): call.take(message: text)
                case .ping(let payload): send(.pong, payload.view)
                case .close(let payload): end(with: payload.view)
                }
            }
            if !hasEnded { loop.deadlines.arm(nextTurn, after: 0) }
        } catch {
            end(because: error)
        }
    }

    private func readMore() {
        input.shrink(to: 0)
        let count = heldBytes
        heldBytes = 0
        connection.consume(count)
    }

    func exchangeDrained(_ exchange: HTTPExchange) {
        request.deliverDrained()
        if !nextTurn.isArmed, !input.isEmpty { work() }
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

    private func end(because end: WebSocketEnd) {
        var payload = ByteBuffer()
        payload.append(bigEndian: end.code)
        payload.append(end.reason)
        self.end(with: payload.view)
    }

    private func end(with payload: ByteView) {
        send(.close, payload)
        hasEnded = true
        connection.finish()
    }

    /// The client already has the head of the response. The status is part of the JSON text.
    func start(_ exchange: HTTPExchange, _ headers: HeaderList, isEnd: Bool) {
        if isEnd { finish(exchange, trailers: nil) }
    }

    func send(_ exchange: HTTPExchange, _ write: (inout ByteBuffer) -> Void) {
        var text = ByteBuffer()
        write(&text)
        // In a normal response, each message of a stream is a line.
        if text.count > 0, text.view[text.count - 1] == UInt8(ascii: "\n") { text.truncate(to: text.count - 1) }
        send(.text, text.view)
    }

    func finish(_ exchange: HTTPExchange, trailers: HeaderList?) { if !hasEnded { end(because: .complete) } }

    func reset(_ exchange: HTTPExchange, _ code: HTTP2ErrorCode) { connection.reset(code) }

    func consume(_ exchange: HTTPExchange, _ count: Int) {}

    func outgoingBytes(_ exchange: HTTPExchange) -> Int { connection.outgoingBytes }
}
