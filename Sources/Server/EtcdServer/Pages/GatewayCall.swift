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
// Unlike etcd, we wait for the whole body of a streaming request instead of handling its messages as they arrive. A
// client that wants to send more messages later has to use a WebSocket.
//
// READ NEXT  GatewayOutput.swift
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
    private static let calls = Dictionary(
        uniqueKeysWithValues: EtcdAPISchema.calls.flatMap { call in call.gateway.map { ($0, call) } })

    /// Returns the gRPC method for a path. Clients of etcd 3.3 use `/v3beta/` instead of `/v3/`.
    static func named(_ path: String) -> CallSchema? {
        let legacyPrefix = "/v3beta/"
        guard path.hasPrefix(legacyPrefix) else { return calls[path] }
        return calls["/v3/" + path.dropFirst(legacyPrefix.count)]
    }

    /// Calls that may have to wait for other clients, perhaps forever.
    private static let blockingCalls: Set = [
        "/v3lockpb.Lock/Lock", "/v3electionpb.Election/Campaign", "/v3electionpb.Election/Observe",
        "/etcdserverpb.Watch/Watch",
    ]

    /// Requests and responses above this size are converted on a background thread. Converting 20 MB would block the
    /// event loop for a second, which stalls every client and is long enough for the other members to elect a new
    /// leader.
    static let longBytes = threshold(64 * 1024, atLeast: 64)

    private let schema: CallSchema
    unowned let exchange: HTTPExchange
    private let server: EtcdServer
    private let fields: [(String, String)]
    private var body = ByteBuffer()
    /// A unary call's response, held until we know that the call succeeded.
    private var reply = ByteSlice()
    /// Used instead of `reply` for a large response that arrives in parts.
    private var longReply: (parts: Handover<ReplyParts>, bytes: Int)?
    private var output: GatewayOutput!
    private var call: LocalCall?
    /// Our key in `Handlers.gatewayCalls`, while we're registered there.
    private var handlerKey: ObjectIdentifier?
    /// Whether a WebSocket's request stream has ended, so any further messages are ignored.
    private var hasAllMessages = false
    var isStream: Bool { schema.kind != .unary }

    /// `fields` are extra response headers.
    init(
        _ schema: CallSchema, _ exchange: HTTPExchange, of server: EtcdServer, fields: [(String, String)],
        isSocket: Bool = false
    ) {
        self.schema = schema
        self.exchange = exchange
        self.server = server
        self.fields =
            [("content-type", "application/json"), ("grpc-metadata-content-type", "application/grpc")] + fields
        output = GatewayOutput(exchange, on: server.loop, sendsParts: !isSocket)
        if isStream { exchange.outputUse = .events }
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
        let maxBodyBytes = 2 * Int(server.settings.maxRequestBytes) + (1 << 20)
        if body.count > maxBodyBytes {
            reject(.resourceExhausted, "the request's body is too large")
        }
    }

    func exchangeReceivedEnd(_ exchange: HTTPExchange, trailers: HeaderList?) {
        guard !exchange.hasStarted else { return }

        // We have the whole body, so convert it and start the call. A large body takes a detour through a background
        // thread to keep the event loop responsive.
        let schema = self.schema
        let values = GatewayStream(body.slice())
        guard body.count > Self.longBytes else { return begin(Batch(from: values, schema)) }
        server.loop.offloadConversion(of: exchange.connection) {
            Batch(from: values, schema)
        } then: { [self, exchange] batch in
            // The client may have disconnected in the meantime.
            if !exchange.isEnded { begin(batch) }
        }
    }

    /// Forwards a WebSocket message, which holds one JSON request or a few. The first request starts the gRPC call.
    func forward(message: ByteSlice) {
        guard !hasAllMessages, !exchange.isEnded else { return }
        let batch = Batch(from: GatewayStream(message), schema)
        if batch.rest != nil {
            return reject(.resourceExhausted, "too many values in one message")
        }

        // Only a bidirectional stream takes more than one request. As in etcd, a malformed request that follows valid
        // ones just ends the request stream, and the client gets no error.
        hasAllMessages = schema.kind != .bidirectional || batch.error != nil
        if batch.messages.isEmpty, batch.error == nil { return }
        guard let call = call ?? open(for: batch) else { return }
        for message in batch.messages { call.send(message.view) }
        if hasAllMessages { call.finishSending() }
    }

    private func begin(_ batch: Batch) {
        guard let call = open(for: batch) else { return }
        send(batch, on: call)
    }

    /// Starts the gRPC call, leaving it to the caller to send `batch`. If the timeout header or the first message is
    /// malformed, responds with an error and returns nil.
    private func open(for batch: Batch) -> LocalCall? {
        // Translate the HTTP headers into gRPC metadata. The first entry marks this as a gateway call, which is
        // authenticated by its token and never by a client certificate (Credentials.swift).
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
        if let error = batch.error, batch.messages.isEmpty {
            fail(GatewayError(error, inStream: isStream), asLine: false)
            return nil
        }
        let call = LocalCall(schema.path, of: server.grpc, for: exchange, metadata: metadata) { [self] in
            receive(ByteSlice(copying: $0))
        } ended: { [self] in
            end($0)
        }

        // The call may have failed immediately and ended the exchange. Storing it now would leak it, because
        // `exchangeEnded`, which breaks the reference cycle, has already run.
        guard !exchange.isEnded else { return call }
        self.call = call

        // An optimization: register with the server, so services can hand us large responses directly instead of
        // copying them through gRPC's framing on the event loop.
        if let inner = call.exchange {
            handlerKey = ObjectIdentifier(inner)
            server.handlers.gatewayCalls[ObjectIdentifier(inner)] = self
        }
        return call
    }

    /// Sends `batch` and then the rest of the body. Each further batch is converted on a background thread, and the
    /// event loop serves other clients in between.
    private func send(_ batch: Batch, on call: LocalCall) {
        for message in batch.messages { call.send(message.view) }
        guard let rest = batch.rest, !exchange.isEnded else { return call.finishSending() }
        let schema = self.schema
        let exchange = self.exchange
        server.loop.offloadConversion(of: exchange.connection) {
            Batch(from: rest, schema)
        } then: { [self] batch in
            if !exchange.isEnded { send(batch, on: call) }
        }
    }

    func exchangeDrained(_ exchange: HTTPExchange) {
        // The connection has room again. Send our own backlog first, and only ask the service for more once that's
        // gone. This is how backpressure from a slow client reaches the service.
        output.sendMore()
        if output.isIdle { call?.drained() }
    }

    /// Cancels a blocking call when the client gives up and closes its connection. Otherwise a client that's gone could
    /// still acquire the lock it was waiting for, and hold up everyone behind it.
    func exchangeClientClosed(_ exchange: HTTPExchange) {
        if Self.blockingCalls.contains(schema.path) { exchange.reset(.cancel) }
    }

    func exchangeEnded(_ exchange: HTTPExchange, because code: HTTP2ErrorCode) {
        output.cancel()
        unregister()
        call?.cancel()
        call = nil
    }

    // MARK: The response

    /// Handles a response from the service. A stream forwards it as a line of JSON, while a unary call holds it until
    /// the gRPC status arrives, since that determines the HTTP status.
    private func receive(_ message: ByteSlice) {
        if message.count <= Self.longBytes { server.loop.count(work: Cost.parsing(bytes: message.count)) }
        guard isStream else {
            reply = message
            return
        }
        startResponse()
        output.send(bytes: message.count, converting(message))
    }

    /// Accepts a large response straight from the service, without copying it on the event loop.
    func receive(_ parts: ReplyParts) {
        let bytes = parts.byteCount
        let parts = Handover(parts)
        guard isStream else {
            longReply = (parts, bytes)
            return
        }
        let type = schema.response
        startResponse()
        output.send(bytes: bytes) { Self.line(of: Self.joined(parts), type) }
    }

    /// Concatenates a large response's parts, consuming them. This can run on a background thread.
    private static func joined(_ parts: Handover<ReplyParts>) -> ByteSlice {
        guard let parts = parts.take() else { return ByteSlice() }
        var message = ByteBuffer(capacity: parts.byteCount)
        parts.takeAll(into: &message)
        return message.slice()
    }

    /// Returns a closure that converts a stream's message to a line of JSON, on any thread.
    private func converting(_ message: ByteSlice) -> @Sendable () -> ByteSlice {
        let type = schema.response
        return { Self.line(of: message, type) }
    }

    private static func line(of message: ByteSlice, _ type: String) -> ByteSlice {
        json { (text) throws(WireError) in try GatewayJSON.api.write(result: message, as: type, into: &text) }
    }

    /// Removes us from `Handlers.gatewayCalls`. Call this as soon as the gRPC call ends: the key is its exchange's
    /// memory address, which another call may reuse.
    private func unregister() {
        if let handlerKey { server.handlers.gatewayCalls[handlerKey] = nil }
        handlerKey = nil
    }

    /// Completes the HTTP response with the gRPC call's status, after any messages that are still queued.
    private func end(_ status: GRPCStatus) {
        unregister()
        guard status.code == .ok else {
            let error = GatewayError(code: status.code.rawValue, message: status.message)
            return output.finish { [self] in fail(error, asLine: isStream) }
        }
        guard isStream else { return respond() }
        startResponse()
        output.finish { [exchange] in exchange.finish() }
    }

    /// Sends a successful unary call's response as JSON.
    private func respond() {
        let shortReply = reply
        let parts = longReply?.parts
        let type = schema.response
        output.respond(bytes: longReply?.bytes ?? shortReply.count, fields) {
            let message = parts.map(Self.joined) ?? shortReply
            return Self.json { (text) throws(WireError) in try GatewayJSON.api.write(message, as: type, into: &text) }
        }
    }

    /// Collects the JSON that `write` produces. Our own server encoded the message, so a decoding error is a bug.
    private static func json(_ write: (inout ByteBuffer) throws(WireError) -> Void) -> ByteSlice {
        var text = ByteBuffer()
        do throws(WireError) { try write(&text) } catch { preconditionFailure("the reply cannot be decoded: \(error)") }
        return text.slice()
    }

    /// Sends a stream's response headers, unless they've already been sent.
    private func startResponse() {
        if !exchange.hasStarted { exchange.start(HeaderList([(":status", "200")] + fields)) }
    }

    private func reject(_ code: GRPCCode, _ message: String) {
        fail(GatewayError(code: code.rawValue, message: message), asLine: false)
    }

    /// Ends the response with an error. If a stream has already sent its HTTP status, the error can only go at the end
    /// of the body. `asLine` formats it as a line of a stream.
    private func fail(_ error: GatewayError, asLine: Bool) {
        var text = ByteBuffer()
        if asLine { error.writeLine(into: &text) } else { error.write(into: &text) }
        guard exchange.hasStarted else {
            // As in etcd, error responses omit the gRPC metadata header.
            let errorHeaders = fields.filter { name, _ in name != "grpc-metadata-content-type" }
            return exchange.respond(error.status, errorHeaders, body: text.view)
        }
        exchange.send(text.view)
        exchange.finish()
    }
}

/// The next messages of a request body, converted to Protobuf: up to `limit` for a bidirectional stream, otherwise one.
private struct Batch: Sendable {
    /// Bounds how many requests one client can hand to the event loop at once.
    private static let limit = 500

    private(set) var messages: [ByteSlice] = []
    /// The unparsed remainder of the body, if we stopped because we reached `limit`.
    private(set) var rest: GatewayStream?
    /// Why the value after `messages` couldn't be parsed. The client only sees this error if it's about the call's
    /// first message. As in etcd, a later one just ends the request stream.
    private(set) var error: GatewayRejection?

    init(from stream: GatewayStream, _ schema: CallSchema) {
        var values = stream
        let isStream = schema.kind == .bidirectional
        do throws(GatewayRejection) {
            while messages.count < (isStream ? Self.limit : 1) {
                guard let next = try GatewayJSON.api.read(from: &values, as: schema.request) else {
                    // If the call takes a single request, an empty body means a request with no fields set.
                    if !isStream { messages = [ByteSlice()] }
                    return
                }
                messages.append(next)
            }
            if isStream { rest = values }
        } catch {
            self.error = error
        }
    }
}
