// GatewayCall.swift: the JSON gateway, which lets plain HTTP clients such as curl use the gRPC API.
//
//     POST /v3/kv/range  {"key":"Zm9v"}        --> /etcdserverpb.KV/Range --> {"header":{...},"kvs":[...],"count":"1"}
//     POST /v3/watch     {"create_request":..} --> /etcdserverpb.Watch/Watch --> {"result":{...}}
//                                                                                {"result":{...}}  one line each
//
// The gateway is only a translator. It looks up the gRPC method for the path, converts the JSON body to Protobuf
// (GatewayJSON.swift), and makes an in-process gRPC call (`LocalCall`). The responses are converted back to JSON. All
// of this is driven by the API's schema, so every method that has an HTTP path there works without code of its own.
//
// Requests come in by one of two routes, and what happens to the responses depends on whether the method streams them:
//
//     HTTP body    exchangeReceivedEnd --.                  .-- receiveResponse   a stream sends each one as a line
//                                        +--> startCall ----+
//     WebSocket    forward --------------'                  '-- callEnded         a unary call sends its only one now
//
// Unlike etcd, we wait for the whole body of a streaming request instead of handling its messages as they arrive. A
// client that wants to send more messages later has to use a WebSocket.
//
// READ NEXT  GatewayBatch.swift
// SHOWN BY GatewayTests

internal import Bytes
import Containers
internal import EtcdAPI
internal import EventLoop
internal import GRPC
internal import HTTP
internal import HTTP2Session
internal import MVCC
internal import Protobuf
internal import ServerSettings
internal import Work

/// One HTTP request to the gateway, and the gRPC call we make to answer it.
final class GatewayCall: HTTPReceiver {
    private static let methodsByPath = Dictionary(
        uniqueKeysWithValues: EtcdAPISchema.calls.flatMap { method in method.gateway.map { path in (path, method) } })

    /// Returns the gRPC method for a path. Clients of etcd 3.3 use `/v3beta/` instead of `/v3/`.
    static func method(forPath path: String) -> CallSchema? {
        let legacyPrefix = "/v3beta/"
        guard path.hasPrefix(legacyPrefix) else { return methodsByPath[path] }
        return methodsByPath["/v3/" + path.dropFirst(legacyPrefix.count)]
    }

    /// Methods that may have to wait for other clients, perhaps forever.
    private static let blockingMethods: Set = [
        "/v3lockpb.Lock/Lock", "/v3electionpb.Election/Campaign", "/v3electionpb.Election/Observe",
        "/etcdserverpb.Watch/Watch",
    ]

    /// Requests and responses above this size are converted on a background thread. Converting 20 MB would block the
    /// event loop for a second, which stalls every client and is long enough for the other members to elect a new
    /// leader. The simulator may lower a `threshold`, so that its small messages take this path too.
    static let offloadBytes = threshold(64 * 1024, atLeast: 64)

    /// How much a body may exceed twice `--max-request-bytes` before we reject it unread.
    private static let extraBodyBytes = 1 << 20

    private let method: CallSchema
    unowned let exchange: HTTPExchange
    private let server: EtcdServer
    private let responseHeaders: [(String, String)]
    private var body = ByteBuffer()
    /// A unary call's response, held until we know that the call succeeded.
    private var response = ByteSlice()
    /// Used instead of `response` for a large one that arrives in parts.
    private var largeResponse: (parts: Handover<ReplyParts>, bytes: Int)?
    private var output: GatewayOutput!
    private var grpcCall: LocalCall?
    /// Our key in `Handlers.gatewayCalls`, while we're registered there.
    private var handlerKey: ObjectIdentifier?
    /// Whether a WebSocket's request stream has ended, so any further messages are ignored.
    private var hasAllMessages = false
    var streamsResponses: Bool { method.kind != .unary }

    init(
        _ method: CallSchema, _ exchange: HTTPExchange, of server: EtcdServer, extraHeaders: [(String, String)],
        isWebSocket: Bool = false
    ) {
        self.method = method
        self.exchange = exchange
        self.server = server
        responseHeaders =
            [("content-type", "application/json"), ("grpc-metadata-content-type", "application/grpc")] + extraHeaders
        output = GatewayOutput(exchange, on: server.loop, sendsParts: !isWebSocket)

        // In the client memory budget, a stream's unsent output counts as events rather than responses.
        if streamsResponses { exchange.outputUse = .events }
    }

    // MARK: The request

    func exchange(_ exchange: HTTPExchange, receivedBody bytes: ByteView) {
        guard !exchange.hasStarted else { return }
        body.append(bytes)

        // Charge the client's connection for three times the body, since we'll copy it once and then convert it.
        exchange.hold(3 * body.count, for: .requests)
        if exchange.isRefusedMemory() { return exchange.refuse() }

        // This limit is generous because JSON is larger than Protobuf: it spells out field names, and Base64 turns
        // three bytes into four. The gRPC layer enforces the exact limit after the conversion.
        let maxBodyBytes = 2 * Int(server.settings.maxRequestBytes) + Self.extraBodyBytes
        if body.count > maxBodyBytes {
            reject(.resourceExhausted, "the request's body is too large")
        }
    }

    func exchangeReceivedEnd(_ exchange: HTTPExchange, trailers: HeaderList?) {
        guard !exchange.hasStarted else { return }

        // We have the whole body, so convert it and start the call. A large body takes a detour through a background
        // thread to keep the event loop responsive.
        let method = self.method
        let values = GatewayStream(body.slice())
        guard body.count > Self.offloadBytes else { return startCallAndSend(GatewayBatch(from: values, method)) }
        server.loop.offloadConversion(of: exchange.connection) {
            GatewayBatch(from: values, method)
        } then: { [self, exchange] batch in
            // The client may have disconnected in the meantime.
            if !exchange.isEnded { startCallAndSend(batch) }
        }
    }

    /// Forwards a WebSocket message, which holds one JSON request or a few. The first request starts the gRPC call.
    func forward(message: ByteSlice) {
        guard !hasAllMessages, !exchange.isEnded else { return }
        let batch = GatewayBatch(from: GatewayStream(message), method)
        if batch.rest != nil {
            return reject(.resourceExhausted, "too many values in one message")
        }

        // Only a bidirectional stream takes more than one request. As in etcd, a malformed request that follows valid
        // ones just ends the request stream, and the client gets no error.
        hasAllMessages = method.kind != .bidirectional || batch.error != nil
        if batch.messages.isEmpty, batch.error == nil { return }
        guard let call = grpcCall ?? startCall(for: batch) else { return }
        for message in batch.messages { call.send(message.view) }
        if hasAllMessages { call.finishSending() }
    }

    private func startCallAndSend(_ batch: GatewayBatch) {
        guard let call = startCall(for: batch) else { return }
        send(batch, on: call)
    }

    /// Starts the gRPC call, leaving it to the caller to send `batch`. If the timeout header or the first message is
    /// malformed, responds with an error and returns nil.
    private func startCall(for batch: GatewayBatch) -> LocalCall? {
        guard let metadata = grpcMetadata() else { return nil }
        if let error = batch.error, batch.messages.isEmpty {
            sendError(GatewayError(error, inStream: streamsResponses), asLine: false)
            return nil
        }
        let call = LocalCall(method.path, of: server.grpc, for: exchange, metadata: metadata) { [self] message in
            receiveResponse(ByteSlice(copying: message))
        } ended: { [self] status in
            callEnded(with: status)
        }

        // The call may have failed immediately and ended the exchange. Storing it now would leak it, because
        // `exchangeEnded`, which breaks the reference cycle, has already run.
        guard !exchange.isEnded else { return call }
        grpcCall = call
        registerForLargeResponses(of: call)
        return call
    }

    /// Translates the HTTP headers into gRPC metadata. If the timeout is malformed, rejects the request and returns
    /// nil.
    private func grpcMetadata() -> [(String, String)]? {
        // This entry marks a gateway call, which is authenticated by its token and never by a client certificate
        // (Credentials.swift).
        var metadata = [("grpcgateway-accept", "application/json")]
        if let timeout = exchange.head["grpc-timeout"], !timeout.isEmpty {
            guard let time = GRPCTimeout.parse(timeout) else {
                reject(.invalidArgument, "invalid grpc-timeout: \(timeout.lossyText)")
                return nil
            }
            // In etcd's gateway, 0 means no timeout.
            if time > 0 { metadata.append(("grpc-timeout", timeout.lossyText)) }
        }
        if let token = exchange.head["grpc-metadata-token"] ?? exchange.head["authorization"] {
            metadata.append(("authorization", token.lossyText))
        }
        if let value = exchange.head["grpc-metadata-hasleader"] { metadata.append(("hasleader", value.lossyText)) }
        return metadata
    }

    /// Sends `batch` and then the rest of the body. Each further batch is converted on a background thread, and the
    /// event loop serves other clients in between.
    private func send(_ batch: GatewayBatch, on call: LocalCall) {
        for message in batch.messages { call.send(message.view) }
        guard let rest = batch.rest, !exchange.isEnded else { return call.finishSending() }
        let method = self.method
        let exchange = self.exchange
        server.loop.offloadConversion(of: exchange.connection) {
            GatewayBatch(from: rest, method)
        } then: { [self] batch in
            if !exchange.isEnded { send(batch, on: call) }
        }
    }

    func exchangeDrained(_ exchange: HTTPExchange) {
        // The connection has room again. Send our own backlog first, and only ask the service for more once that's
        // gone. This is how backpressure from a slow client reaches the service.
        output.sendMore()
        if output.isIdle { grpcCall?.drained() }
    }

    /// Cancels a blocking call when the client gives up and closes its connection. Otherwise a client that's gone could
    /// still acquire the lock it was waiting for, and hold up everyone behind it.
    func exchangeClientClosed(_ exchange: HTTPExchange) {
        if Self.blockingMethods.contains(method.path) { exchange.reset(.cancel) }
    }

    func exchangeEnded(_ exchange: HTTPExchange, because code: HTTP2ErrorCode) {
        output.cancel()
        unregister()
        grpcCall?.cancel()
        grpcCall = nil
    }

    // MARK: The response

    /// Handles a response from the service. A stream forwards it as a line of JSON, while a unary call holds it until
    /// the gRPC status arrives, since that determines the HTTP status.
    private func receiveResponse(_ message: ByteSlice) {
        // Converting a small response keeps the event loop busy, so it counts toward the turn's work limit. A large one
        // is converted on a background thread.
        if message.count <= Self.offloadBytes { server.loop.count(work: Cost.parsing(bytes: message.count)) }
        guard streamsResponses else {
            response = message
            return
        }
        let type = method.response
        sendStreamHeaders()
        output.send(bytes: message.count) { Self.line(of: message, type) }
    }

    /// Completes the HTTP response with the gRPC call's status, after any messages that are still queued.
    private func callEnded(with status: GRPCStatus) {
        unregister()
        guard status.code == .ok else {
            let error = GatewayError(code: status.code.rawValue, message: status.message)
            return output.finish { [self] in sendError(error, asLine: streamsResponses) }
        }
        guard streamsResponses else { return sendUnaryResponse() }
        sendStreamHeaders()
        output.finish { [exchange] in exchange.finish() }
    }

    /// Sends a successful unary call's response as JSON.
    private func sendUnaryResponse() {
        let smallResponse = response
        let parts = largeResponse?.parts
        let type = method.response
        output.respond(bytes: largeResponse?.bytes ?? smallResponse.count, responseHeaders) {
            let message = parts.map(Self.joined) ?? smallResponse
            return Self.json { (text) throws(WireError) in try GatewayJSON.api.write(message, as: type, into: &text) }
        }
    }

    /// Converts one of a stream's responses to a line of JSON. This can run on a background thread.
    private static func line(of message: ByteSlice, _ type: String) -> ByteSlice {
        json { (text) throws(WireError) in try GatewayJSON.api.write(result: message, as: type, into: &text) }
    }

    /// Collects the JSON that `write` produces. Our own server encoded the message, so a decoding error is a bug.
    private static func json(_ write: (inout ByteBuffer) throws(WireError) -> Void) -> ByteSlice {
        var text = ByteBuffer()
        do throws(WireError) { try write(&text) } catch {
            preconditionFailure("the response cannot be decoded: \(error)")
        }
        return text.slice()
    }

    /// Sends a stream's response headers, unless they've already been sent.
    private func sendStreamHeaders() {
        if !exchange.hasStarted { exchange.start(HeaderList([(":status", "200")] + responseHeaders)) }
    }

    /// Refuses a request that the gateway itself has found to be invalid.
    private func reject(_ code: GRPCCode, _ message: String) {
        sendError(GatewayError(code: code.rawValue, message: message), asLine: false)
    }

    /// Ends the response with an error. If a stream has already sent its HTTP status, the error can only go at the end
    /// of the body. `asLine` formats it as a line of a stream.
    private func sendError(_ error: GatewayError, asLine: Bool) {
        var text = ByteBuffer()
        if asLine { error.writeLine(into: &text) } else { error.write(into: &text) }
        guard exchange.hasStarted else {
            // As in etcd, error responses omit the gRPC metadata header.
            let errorHeaders = responseHeaders.filter { name, _ in name != "grpc-metadata-content-type" }
            return exchange.respond(error.status, errorHeaders, body: text.view)
        }
        exchange.send(text.view)
        exchange.finish()
    }

    // MARK: Large responses
    //
    // This is an optimization that you can skip. A response normally reaches us through gRPC's framing, which copies it
    // on the event loop. Instead, a service with a large one finds us in `Handlers.gatewayCalls` and hands it over.

    private func registerForLargeResponses(of call: LocalCall) {
        guard let grpcExchange = call.exchange else { return }
        let key = ObjectIdentifier(grpcExchange)
        server.handlers.gatewayCalls[key] = self
        handlerKey = key
    }

    /// Call this as soon as the gRPC call ends, because the key is a memory address that another call may reuse.
    private func unregister() {
        if let handlerKey { server.handlers.gatewayCalls[handlerKey] = nil }
        handlerKey = nil
    }

    /// Does what `receiveResponse` does, for a response that a service hands over in parts.
    func receiveLargeResponse(_ parts: ReplyParts) {
        let bytes = parts.byteCount
        let parts = Handover(parts)
        guard streamsResponses else {
            largeResponse = (parts, bytes)
            return
        }
        let type = method.response
        sendStreamHeaders()
        output.send(bytes: bytes) { Self.line(of: Self.joined(parts), type) }
    }

    /// Concatenates a large response's parts, consuming them. This can run on a background thread.
    private static func joined(_ parts: Handover<ReplyParts>) -> ByteSlice {
        guard let parts = parts.take() else { return ByteSlice() }
        var message = ByteBuffer(capacity: parts.byteCount)
        parts.takeAll(into: &message)
        return message.slice()
    }
}
