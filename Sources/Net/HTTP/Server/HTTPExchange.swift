// HTTPExchange.swift: one request and its response.
//
// With HTTP/2, an exchange is the handler of its stream and calls the stream directly. With HTTP/1.1, there is one
// exchange at a time, and its calls go to the connection.
//
// RULES    HTTP-X1  A response consists of a head, a body and an end: `start`, any number of `send`, `finish`.
//              `respond` does all three.
//          HTTP-X2  After `finish`, after `reset` and after the end of the exchange, sending has no effect.
//          HTTP-X3  The receiver's `exchangeEnded` is called exactly once, as its last call.
//
// An exchange charges its headers and send buffer to its connection's memory account (ClientMemory.swift). A service
// reports anything else it keeps with `hold`, or asks first with `reserve`. It's all released with the exchange.
//
// READ NEXT  BodyCollector.swift

package import Bytes
package import HTTP2Session

/// A request, and the means to respond to it.
package final class HTTPExchange {
    /// A flat estimate of the memory used by an HTTP/2 stream's objects.
    private static let streamOverheadBytes = 1024

    /// The request's header fields. They include `:method`, `:path`, `:authority` and `:scheme` for HTTP/1.1 as well.
    package let head: HeaderList
    package let connection: ConnectionInfo
    package let version: HTTPVersion
    /// Receives the body and the end of the request. Released when the exchange ends.
    package var receiver: (any HTTPReceiver)?
    /// Whether the head of the response was sent.
    package private(set) var hasStarted = false
    /// Whether the request has arrived completely.
    package internal(set) var hasReceivedEnd = false
    package private(set) var isEnded = false

    /// Nil for HTTP/1.1. Methods that run for every request use `stream?.` and not `if let`, which would retain the
    /// stream.
    private let stream: HTTP2Stream?
    package private(set) weak var carrier: (any ExchangeCarrier)?
    /// The value of `holdsBody` if there is no stream.
    private var isHoldingBody = false
    /// The category that the send buffer is charged to.
    package var outputUse = MemoryUse.responses
    private var charge: MemoryCharge
    /// What the service has reported with `hold`.
    private var held = HeldBytes()
    /// A reservation that hasn't been granted yet, and the closure to call when it is.
    private var waitingWork: (bytes: Int, use: MemoryUse, begin: () -> Void)?

    init(stream: HTTP2Stream, head: HeaderList, connection: ConnectionInfo) {
        self.stream = stream
        self.head = head
        self.connection = connection
        version = .http2
        charge = MemoryCharge(on: connection.account)
        charge[.requests] = overheadBytes
    }

    /// An exchange without an HTTP/2 stream. Does not retain its carrier.
    package init(carrier: any ExchangeCarrier, head: HeaderList, version: HTTPVersion, connection: ConnectionInfo) {
        stream = nil
        self.carrier = carrier
        self.head = head
        self.version = version
        self.connection = connection
        charge = MemoryCharge(on: connection.account)
    }

    // MARK: The request

    /// For example GET or POST. All views of the request are valid as long as the exchange exists.
    package var method: ByteView { head[":method"] ?? ByteView() }

    /// The path with the query, as the client sent it.
    package var target: ByteView { head[":path"] ?? ByteView() }

    package var path: ByteView {
        let target = self.target
        return target.firstIndex(of: UInt8(ascii: "?")).map { target.prefix($0) } ?? target
    }

    /// The part after the question mark, or empty.
    package var query: ByteView {
        let target = self.target
        return target.firstIndex(of: UInt8(ascii: "?")).map { target.dropFirst($0 + 1) } ?? ByteView()
    }

    /// The host, and possibly the port, to which the client sent the request.
    package var authority: ByteView { head[":authority"] ?? head["host"] ?? ByteView() }

    // MARK: Backpressure

    /// The size of the part of the response that waits to be sent.
    package var outgoingBytes: Int { stream?.outgoingBytes ?? carrier?.outgoingBytes(self) ?? 0 }

    /// Set by a receiver that limits how fast the body arrives. It must then call `consume`.
    package var holdsBody: Bool {
        get { stream?.holdsWindow ?? isHoldingBody }
        set { if let stream { stream.holdsWindow = newValue } else { isHoldingBody = newValue } }
    }

    /// Allows `count` more bytes of the body to arrive.
    package func consume(_ count: Int) {
        if let stream { stream.consume(count) } else { carrier?.consume(self, count) }
    }

    // MARK: Memory

    /// The memory charged for an HTTP/2 stream and its headers. Other exchanges are too few to count.
    private var overheadBytes: Int { stream == nil ? 0 : Self.streamOverheadBytes + head.listBytes }

    /// Whether the response goes to a caller in this process, which needs each message whole.
    package var isLocal: Bool { stream == nil && version == .http2 }

    /// Sets how many bytes the service is keeping for `use`. For `outputUse`, the number includes the send buffer.
    package func hold(_ bytes: Int, for use: MemoryUse) {
        held[use] = bytes
        updateCharge(use)
    }

    /// Recomputes the memory charged for `use`. What the service holds already includes the send buffer, so we take the
    /// larger of the two instead of adding them.
    private func updateCharge(_ use: MemoryUse) {
        let buffer = use == outputUse ? stream?.bufferBytes ?? 0 : 0
        charge[use] = max(held[use], buffer) + (use == .requests ? overheadBytes : 0)
    }

    /// Reserves `bytes` and calls `begin` as soon as the memory is available, unless the exchange ends first. Returns
    /// false if that much could never be reserved. An exchange may only have one reservation waiting.
    @discardableResult
    package func reserve(_ bytes: Int, for use: MemoryUse, then begin: @escaping () -> Void) -> Bool {
        let account = connection.account
        guard bytes <= account.memory.reservable else {
            account.memory.count(.refused, account)
            return false
        }
        guard !isEnded else { return true }
        waitingWork = (bytes, use, begin)
        if account.admits(bytes, as: use) { _ = beginWaitingWork() } else { account.enqueue(self) }
        return true
    }

    /// Whether `reserve` would begin a response at once.
    package func mayReserve(_ bytes: Int) -> Bool { connection.account.admits(bytes, as: .responses) }

    /// Call this between two chunks of a large response. It normally calls `resume` at once. If another client is
    /// waiting for memory, though, this exchange gives up its reservation and queues for a new one.
    package func yieldReservation(then resume: @escaping () -> Void) {
        let account = connection.account
        let bytes = held[.responses]
        guard waitingWork == nil else { return }
        guard bytes > ClientMemory.smallUsageBytes, !isEnded, let first = account.memory.pressure.first,
            first !== account
        else { return resume() }
        waitingWork = (bytes, .responses, resume)
        account.enqueue(self)
        hold(0, for: .responses)
    }

    /// Whether the connection holds so much that its client must get `too many requests` (M2). A refusal is counted in
    /// the metrics and may be logged, so only call this if you'll act on the result.
    package func isRefusedMemory() -> Bool {
        let account = connection.account
        guard account.memory.isOverdrawn(account) else { return false }
        account.memory.count(.refused, account)
        return true
    }

    /// The reservation that's waiting for memory, if any.
    var pendingReservation: (bytes: Int, use: MemoryUse)? { waitingWork.map { ($0.bytes, $0.use) } }

    /// Grants the waiting reservation and starts its work. Returns false if the exchange has ended in the meantime.
    func beginWaitingWork() -> Bool {
        guard let work = waitingWork.take() else { return false }
        hold(work.bytes, for: work.use)
        work.begin()
        return true
    }

    // MARK: The response

    /// Sends the head of the response. `headers` must contain `:status`, and `content-length` if the size is known.
    package func start(_ headers: HeaderList, isEnd: Bool = false) {
        guard !hasStarted, !isEnded else { return }
        hasStarted = true
        if stream == nil { return carrier?.start(self, headers, isEnd: isEnd) ?? () }
        stream?.respond(headers, isEnd: isEnd)
    }

    /// Sends a head whose fields are not copied (with HTTP/2).
    package func start(_ headers: ImmortalHeaders, isEnd: Bool = false) {
        if stream == nil { return start(headers.copy(), isEnd: isEnd) }
        guard !hasStarted, !isEnded, stream?.isClosed == false else { return }
        hasStarted = true
        stream?.respond(headers, isEnd: isEnd)
    }

    /// Sends a part of the body. `write` appends it directly to the send buffer, and must not use the exchange.
    package func send(_ write: (inout ByteBuffer) -> Void) {
        guard hasStarted, !isEnded, !connection.account.isClosed || isLocal else { return }
        if stream == nil { return carrier?.send(self, write) ?? () }
        stream?.send(write)
        if stream?.bufferBytes != 0 { updateCharge(outputUse) }
    }

    package func send(_ bytes: ByteView) { send { $0.append(bytes) } }

    package func finish(trailers: HeaderList? = nil) {
        guard hasStarted, !isEnded else { return }
        if stream == nil { return carrier?.finish(self, trailers: trailers) ?? () }
        stream?.finish(trailers: trailers)
    }

    /// Ends the response with trailers whose fields are not copied (with HTTP/2).
    package func finish(trailers: ImmortalHeaders) {
        guard hasStarted, !isEnded else { return }
        if stream == nil { return finish(trailers: trailers.copy()) }
        stream?.finish(trailers: trailers)
    }

    /// Sends a complete response.
    package func respond(_ status: Int, _ fields: [(String, String)] = [], body: ByteView = ByteView()) {
        let headers = HeaderList()
        headers.append(":status", number: status)
        for (name, value) in fields { headers.append(name, value) }
        // Responses without content must not have a `content-length` (RFC 9110, 8.6).
        if status != 204, status != 304 { headers.append("content-length", number: body.count) }
        let isHead = method.equals("HEAD")
        if body.isEmpty || isHead {
            start(headers, isEnd: true)
        } else {
            start(headers)
            send(body)
            finish()
        }
    }

    package func respond(_ status: Int, text: String) {
        let body = ByteSlice(utf8: text)
        respond(status, [("content-type", "text/plain; charset=utf-8")], body: body.view)
    }

    /// Aborts the exchange with an error code. With HTTP/1.1, this closes the connection.
    package func reset(_ code: HTTP2ErrorCode) {
        guard !isEnded else { return }
        if let stream { stream.reset(code) } else { carrier?.reset(self, code) }
    }

    // MARK: Calls from the connection

    /// Passes on a part of the request's body. `bytes` is valid until the method returns.
    package func deliver(body bytes: ByteView) { receiver?.exchange(self, receivedBody: bytes) }

    package func deliverEnd(trailers: HeaderList?) {
        guard !hasReceivedEnd, !isEnded else { return }
        hasReceivedEnd = true
        receiver?.exchangeReceivedEnd(self, trailers: trailers)
    }

    /// Call this when all waiting bytes of the response were sent.
    package func deliverDrained() {
        updateCharge(outputUse)
        receiver?.exchangeDrained(self)
    }

    /// Call this when the client has closed its sending side, but may still wait for the response.
    func deliverClientClosed() { receiver?.exchangeClientClosed(self) }

    /// Ends the exchange (HTTP-X3). Releasing the receiver breaks the reference cycle with it.
    package func end(because code: HTTP2ErrorCode) {
        guard !isEnded else { return }
        isEnded = true
        // Dropping our reservation may unblock the one that's queued behind it.
        if waitingWork.take() != nil { connection.account.memory.wakeSoon() }
        let receiver = self.receiver
        self.receiver = nil
        receiver?.exchangeEnded(self, because: code)
    }
}

extension HTTPExchange: HTTP2StreamHandler {
    /// Never called on a server: the exchange is created after the head has arrived.
    package func stream(_ stream: HTTP2Stream, receivedHead headers: HeaderList, isEnd: Bool) {}

    package func stream(_ stream: HTTP2Stream, receivedBody bytes: ByteView) { deliver(body: bytes) }

    package func stream(_ stream: HTTP2Stream, receivedEnd trailers: HeaderList?) { deliverEnd(trailers: trailers) }

    package func streamDrained(_ stream: HTTP2Stream) { deliverDrained() }

    package func stream(_ stream: HTTP2Stream, closed code: HTTP2ErrorCode) { end(because: code) }
}
