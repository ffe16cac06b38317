// GRPCServerCall.swift: the server's side of one gRPC call.
//
//     head --> messages ... --> end of messages          received
//                  |
//                  v
//     [head] <-- messages ... <-- finish(status)         sent
//
// The head of the response is sent with the first message. If a call fails before that, its status is sent in the head,
// and there are no trailers ("trailers-only").
//
// A call can be ended by its handler (`finish`), by the client (which resets the stream or disconnects), by its
// deadline, or by a malformed message. Whichever comes first determines the status.
//
// RULES    GRPC-G1  The handler's `callEnded` is called exactly once, as its last call.
//          GRPC-G2  If a method takes one message, the client must send exactly one. Otherwise the call fails.
//          GRPC-G3  A message larger than the limit ends the call with an error, in both directions.
//
// SHOWN BY  GRPCCallTests
// READ NEXT  GRPCFraming.swift

package import Bytes
internal import EventLoop
package import HTTP
package import HTTP2Session
package import Protobuf
internal import Work

/// Passes a call's request messages to its handler, and sends the handler's response.
package final class GRPCServerCall {
    /// The usual response headers, built once and shared by all calls.
    static let head = ImmortalHeaders {
        $0.append(":status", literal: "200")
        $0.append("content-type", literal: "application/grpc")
    }
    private static let okTrailers = ImmortalHeaders {
        $0.append("grpc-status", literal: "0")
        $0.append("grpc-message", literal: "")
    }
    /// Requests up to this size are covered by the fixed amount of memory that's charged for each stream.
    private static let smallRequestBytes = 512

    /// The HTTP request and response of this call.
    package let exchange: HTTPExchange
    package let method: GRPCMethod
    /// The time by which the call must end, on the event loop's clock. Nil if the client did not set a deadline.
    package private(set) var deadline: UInt64?
    /// For the handler's use, for example as a key to its data for this call. Storing it here is cheaper than a
    /// dictionary in the handler.
    package var tag: UInt64 = 0
    /// Header fields to send before the first message.
    package var leadingMetadata: HeaderList?
    /// Header fields to send with the status.
    package var trailingMetadata: HeaderList?
    /// Whether the call has ended (GRPC-G1).
    package private(set) var isEnded = false
    /// The size of the latest message of the response.
    package private(set) var responseBytes = 0

    /// The bytes left to send of the message started with `beginMessage`.
    package private(set) var missingBytes = 0

    private let server: GRPCServer
    /// The handler of this call, until it ends. Nil if the method has a shared handler.
    private var handler: (any GRPCCallHandler)?
    private var deframer: GRPCDeframer
    private let encoding: GRPCEncoding
    /// The number of request messages received so far.
    private var messageCount = 0
    /// The memory that is held for the request, or for the incomplete message of a stream.
    private var requestBytes = 0
    /// When the call started, on the event loop's clock (`EventLoop.now`).
    package let startedAt: UInt64
    private var deadlineTimer: Deadline?
    /// Bytes received while `holdsMessages` was set. `releaseMessages` lets the client send as many again.
    private var heldBytes = 0

    init(_ exchange: HTTPExchange, method: GRPCMethod, server: GRPCServer, encoding: GRPCEncoding) {
        self.exchange = exchange
        self.method = method
        self.server = server
        self.encoding = encoding
        startedAt = exchange.connection.loop.now
        deframer = GRPCDeframer(limit: server.options.maxReceiveBytes, encoding: encoding)
        if !method.takesOneMessage { exchange.outputUse = .events }
    }

    /// Creates the call's handler and starts the deadline timer. `timeout` is in nanoseconds.
    func begin(timeout: UInt64?) {
        do throws(GRPCStatus) {
            if method.shared == nil { handler = try method.begin(self) }
        } catch {
            finish(error)
        }
        guard let timeout, !isEnded else { return }
        let loop = exchange.connection.loop
        deadline = loop.now &+ timeout
        let deadlineTimer = Deadline { [unowned self] in
            finish(GRPCStatus(.deadlineExceeded, "context deadline exceeded"))
        }
        self.deadlineTimer = deadlineTimer
        loop.deadlines.arm(deadlineTimer, after: timeout)
    }

    // MARK: The request

    package var metadata: HeaderList { exchange.head }

    /// The common name of the client's certificate. Nil without a verified certificate.
    package var clientCommonName: ByteSlice? { exchange.connection.clientCommonName }

    /// While this is set, the client can send only as much as its flow-control window allows. Used by handlers that
    /// cannot process more messages for now.
    package var holdsMessages: Bool {
        get { exchange.holdsBody }
        set { exchange.holdsBody = newValue }
    }

    /// The memory that a stream's handler uses for requests that it has queued. A whole window of them can arrive after
    /// it sets `holdsMessages`, so they have to count toward the client's budget.
    package var queuedBytes = 0 { didSet { chargeRequestMemory(requestBytes) } }

    /// Clears `holdsMessages` and allows the client to continue.
    package func releaseMessages() {
        exchange.holdsBody = false
        exchange.consume(heldBytes)
        heldBytes = 0
    }

    // MARK: The response

    /// The size of the messages that wait to be sent. Handlers that send many messages should stop at some limit, and
    /// continue after `callDrained`.
    package var outgoingBytes: Int { exchange.outgoingBytes }

    /// Sends a message. `write` appends it directly to the send buffer, and must not use the call.
    package func send(_ write: (inout ByteBuffer) -> Void) {
        guard !isEnded else { return }
        startIfNeeded()
        method.sent += 1
        // Compression is optional for each message, so we skip it when the event loop is busy.
        let encoding = encoding == .gzip && exchange.connection.loop.admitsWork ? encoding : .identity
        let limit = server.options.maxSendBytes
        var length = 0
        var failure: GRPCStatus?
        exchange.send {
            // We only learn the size by encoding the message, so an oversized one is removed again (GRPC-G3).
            let start = $0.count
            do throws(GRPCStatus) {
                length = try GRPCFramer.write(into: &$0, encoding: encoding, write)
                if length > limit { throw Self.tooLarge(length, limit) }
            } catch {
                $0.truncate(to: start)
                failure = error
            }
        }
        if encoding == .gzip { exchange.connection.loop.count(work: Cost.compressing(bytes: length)) }
        if let failure { finish(failure) } else { responseBytes = length }
    }

    private static func tooLarge(_ length: Int, _ limit: Int) -> GRPCStatus {
        GRPCStatus(.resourceExhausted, "grpc: trying to send message larger than max (\(length) vs. \(limit))")
    }

    /// Begins an uncompressed message of `length` bytes that is sent in parts. Returns false if the call has ended, or
    /// if the message is too large, which ends the call.
    package func beginMessage(ofBytes length: Int) -> Bool {
        guard !isEnded else { return false }
        startIfNeeded()
        do throws(GRPCStatus) {
            let limit = server.options.maxSendBytes
            if length > limit { throw Self.tooLarge(length, limit) }
            let prefix = try GRPCFramer.prefixLength(length)
            method.sent += 1
            responseBytes = length
            missingBytes = length
            exchange.send {
                // The message prefix: a zero flag for "uncompressed", then the length.
                $0.append(0)
                $0.append(bigEndian: prefix)
            }
            return true
        } catch {
            finish(error)
            return false
        }
    }

    /// Sends the next part of a message that was started with `beginMessage`.
    package func sendPart(_ bytes: ByteView) {
        guard !isEnded else { return }
        missingBytes -= bytes.count
        exchange.send(bytes)
    }

    package func send(_ message: ByteView) { send { $0.append(message) } }

    package func send(_ message: some WireMessage) { send { message.encode(into: &$0) } }

    /// Sends the response of a unary call and ends the call.
    package func reply(_ message: some WireMessage) {
        send(message)
        finish(.ok)
    }

    package func reply(_ write: (inout ByteBuffer) -> Void) {
        send(write)
        finish(.ok)
    }

    /// Sends the head of the response, if it was not sent yet.
    package func startIfNeeded() {
        guard !exchange.hasStarted, !isEnded else { return }
        if encoding == .identity, leadingMetadata == nil { return exchange.start(Self.head) }
        let headers = Self.head.copy()
        if encoding == .gzip { headers.append("grpc-encoding", literal: "gzip") }
        for field in leadingMetadata ?? HeaderList() { headers.append(name: field.name, value: field.value) }
        exchange.start(headers)
    }

    /// Ends the call with `status` in a way that lets the client retry. In the middle of a message, that means closing
    /// the connection: gRPC's Go client would ignore the status and report a malformed response, which is never
    /// retried.
    package func abort(_ status: GRPCStatus) {
        guard missingBytes > 0, !isEnded, !exchange.isLocal else { return finish(status) }
        end(status)
        exchange.connection.account.closeConnection()
    }

    /// Ends the call with `status`.
    package func finish(_ status: GRPCStatus) {
        guard !isEnded else { return }
        // Record the status before it is sent: a LocalCall ends its exchange as soon as it receives the status, and an
        // exchange that ends before the call cancels it.
        end(status)
        if exchange.hasStarted {
            if status.code == .ok, trailingMetadata == nil {
                exchange.finish(trailers: Self.okTrailers)
            } else {
                let trailers = HeaderList()
                addStatus(status, to: trailers)
                exchange.finish(trailers: trailers)
            }
        } else {
            let headers = Self.head.copy()
            for field in leadingMetadata ?? HeaderList() { headers.append(name: field.name, value: field.value) }
            addStatus(status, to: headers)
            exchange.start(headers, isEnd: true)
        }
    }

    private func addStatus(_ status: GRPCStatus, to headers: HeaderList) {
        Self.append(status, to: headers)
        for field in trailingMetadata ?? HeaderList() { headers.append(name: field.name, value: field.value) }
    }

    static func append(_ status: GRPCStatus, to headers: HeaderList) {
        headers.append("grpc-status", number: status.code.rawValue)
        headers.append("grpc-message", PercentCoding.encode(status.message))
    }

    /// Every call ends here (GRPC-G1).
    private func end(_ status: GRPCStatus) {
        guard !isEnded else { return }
        isEnded = true
        if deframer.isMidMessage { deframer = GRPCDeframer(limit: 0, encoding: .identity) }
        if requestBytes > 0 { chargeRequestMemory(0) }
        if let deadlineTimer { exchange.connection.loop.deadlines?.cancel(deadlineTimer) }
        deadlineTimer = nil
        // `method.shared?` and not `if let`, which would retain the handler. The same applies in `receive`.
        method.shared?.callEnded(self, status)
        if let handler {
            self.handler = nil
            handler.callEnded(self, status)
        }

        // Update the method's metrics, and report the call if it was slow.
        method.received += UInt64(messageCount)
        if status.code == .ok { method.succeeded += 1 } else { method.failed[status.code, default: 0] += 1 }
        let time = exchange.connection.loop.now &- startedAt
        if time >= server.slowCallThreshold { server.reportSlow?(self, time) }
    }
}

extension GRPCServerCall: HTTPReceiver {
    package func exchange(_ exchange: HTTPExchange, receivedBody bytes: ByteView) {
        receiveBody(bytes)
        // The HTTP/2 session checks the same flag right after this call, so it holds back the same bytes.
        if exchange.holdsBody { heldBytes += bytes.count }
    }

    /// Splits the next part of the request body into messages, and buffers an incomplete one at its end.
    private func receiveBody(_ bytes: ByteView) {
        guard !isEnded else { return }
        if let message = deframer.single(in: bytes) { return receive(message) }
        // The deframer moves to a local variable while it runs, because it calls the handler, which may end the call,
        // which resets the deframer.
        var activeDeframer = GRPCDeframer(limit: 0, encoding: .identity)
        swap(&activeDeframer, &deframer)
        receiveMessages(in: bytes, with: &activeDeframer)
        guard !isEnded else { return }
        swap(&activeDeframer, &deframer)
        if deframer.isMidMessage || !method.takesOneMessage { chargeRequestMemory(deframer.heldBytes) }

        // If the client is over its memory budget, reject the call. That's only safe while a message is incomplete,
        // because then we know it hasn't been executed.
        let mayRefuse = deframer.isMidMessage && (messageCount == 0 || !method.takesOneMessage)
        if mayRefuse, exchange.isRefusedMemory() { finish(.tooManyRequests) }
    }

    /// Sets the request memory charged to the client: `bytes`, plus whatever the handler has queued.
    private func chargeRequestMemory(_ bytes: Int) {
        requestBytes = bytes
        exchange.hold(bytes + queuedBytes, for: .requests)
    }

    /// Passes each complete message to the handler. A few bytes can complete a large message or decompress to several,
    /// so we charge the event loop's input budget for their full size.
    private func receiveMessages(in bytes: ByteView, with deframer: inout GRPCDeframer) {
        let loop = exchange.connection.loop
        let limit = server.options.maxReceiveBytes
        var deliveredBytes = 0
        do throws(GRPCStatus) {
            try deframer.take(bytes) { message in
                loop.count(input: Cost.frame + Cost.parsing(bytes: message.count))
                // The loop cannot interrupt a frame, whose 16 KB can decompress to 16 MB.
                if encoding == .gzip, deliveredBytes > limit {
                    finish(GRPCStatus(.resourceExhausted, "too many large compressed messages in one frame"))
                } else {
                    deliveredBytes += message.count
                    receive(message)
                }
                return !isEnded
            }
        } catch {
            finish(error)
        }
    }

    /// Passes one complete message to the handler, enforcing GRPC-G2.
    private func receive(_ message: ByteView) {
        messageCount += 1
        if method.takesOneMessage, messageCount > 1 {
            return finish(GRPCStatus(.internal, "a second message for a call that takes one"))
        }
        // The handler keeps a copy until it responds, which counts toward the client's memory budget.
        if method.takesOneMessage, message.count > Self.smallRequestBytes { chargeRequestMemory(message.count) }
        method.shared?.call(self, received: message)
        handler?.call(self, received: message)
    }

    package func exchangeReceivedEnd(_ exchange: HTTPExchange, trailers: HeaderList?) {
        guard !isEnded else { return }
        if deframer.isMidMessage {
            return finish(GRPCStatus(.internal, "the request ends in the middle of a message"))
        }
        if method.takesOneMessage, messageCount == 0 {
            return finish(GRPCStatus(.internal, "the request ends without a message"))
        }
        method.shared?.callReceivedEnd(self)
        handler?.callReceivedEnd(self)
    }

    package func exchangeDrained(_ exchange: HTTPExchange) {
        guard !isEnded else { return }
        method.shared?.callDrained(self)
        handler?.callDrained(self)
    }

    /// If the call has not ended yet, the client or a lost connection ended it.
    package func exchangeEnded(_ exchange: HTTPExchange, because code: HTTP2ErrorCode) {
        end(GRPCStatus(.cancelled, "context canceled"))
    }
}
