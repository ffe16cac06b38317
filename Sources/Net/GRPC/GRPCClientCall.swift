// GRPCClientCall.swift: the client's side of one gRPC call.
//
//     call --> send ... finishSending            messages wait until a connection is ready
//       metadata <-- messages ... <-- callEnded(status)
//
// The call's status normally arrives in the response trailers. Without trailers, the client derives it:
//
//     the stream was reset         by the error code: CANCEL is cancelled, REFUSED_STREAM is unavailable, ...
//     the connection was lost      unavailable
//     the deadline passed          deadlineExceeded, determined by the client's own clock
//     the response is not gRPC     by the HTTP status
//
// RULES    GRPC-G4  The handler's `callEnded` is called exactly once, as its last call.
//          GRPC-G5  The deadline includes the time spent waiting for a connection.
//
// SHOWN BY  GRPCCallTests, GRPCClientTests

package import Bytes
internal import EventLoop
internal import HTTP
package import HTTP2Session
package import Protobuf

/// Receives the response of a call.
package protocol GRPCClientHandler: AnyObject {
    /// The head of the response, which contains the server's metadata.
    func call(_ call: GRPCClientCall, receivedHead metadata: HeaderList)
    /// `message` is valid until the method returns.
    func call(_ call: GRPCClientCall, received message: ByteView)
    /// A message of this size has begun to arrive. Called again for each further part of it.
    func call(_ call: GRPCClientCall, expects byteCount: Int)
    /// All waiting messages were sent.
    func callDrained(_ call: GRPCClientCall)
    /// The call ended (GRPC-G4). `trailers` is nil if the server did not send any.
    func callEnded(_ call: GRPCClientCall, _ status: GRPCStatus, trailers: HeaderList?)
}

extension GRPCClientHandler {
    /// Only needed to read the metadata.
    package func call(_ call: GRPCClientCall, receivedHead metadata: HeaderList) {}
    /// Only needed to limit the memory for messages.
    package func call(_ call: GRPCClientCall, expects byteCount: Int) {}
    /// Only needed to send many messages.
    package func callDrained(_ call: GRPCClientCall) {}
}

/// Sends a call's request messages, and passes the response to its handler.
package final class GRPCClientCall {
    /// The most request data that we keep for resending, in case the server refuses the stream.
    private static let maxResendBytes = 64 * 1024

    /// Whether a server may have processed the call: it was sent on a connection, and the server did not refuse the
    /// stream.
    package private(set) var reachedServer = false
    /// Whether the call keeps waiting when all endpoints have failed to connect.
    package var waitsForReady = false
    package private(set) var isEnded = false
    /// While this is set, the server can send only as much as its flow-control window allows, until `consume` or
    /// `releaseMessages` is called.
    package var holdsMessages = false { didSet { stream?.holdsWindow = holdsMessages } }

    /// Where the call was sent.
    var endpoint: Endpoint?
    private let path: String
    private let metadata: HeaderList?
    /// When the call times out, in nanoseconds on the event loop's clock.
    private let deadline: UInt64?
    private weak var channel: GRPCChannel?
    private var handler: (any GRPCClientHandler)?
    private var connection: HTTP2ClientConnection?
    private var stream: HTTP2Stream?
    /// Messages that were sent before there was a stream. Kept until the server responds, so that they can be sent
    /// again.
    private var bufferedRequest = ByteBuffer()
    /// Whether `bufferedRequest` has every message so far. Only then can the call be sent again.
    private var canSendAgain = true
    private var hasFinishedSending = false
    private var deframer: GRPCDeframer
    private var deadlineTimer: Deadline?
    /// Bytes that were received while `holdsMessages` was set, and were not consumed yet.
    private var heldBytes = 0
    private var sawHead = false
    /// A refused call is retried only once.
    private var wasRetried = false
    private let maxSendBytes: Int

    init(
        _ path: String, metadata: HeaderList?, timeout: UInt64?, channel: GRPCChannel, handler: any GRPCClientHandler
    ) {
        self.path = path
        self.metadata = metadata
        self.channel = channel
        self.handler = handler
        maxSendBytes = channel.options.maxSendBytes
        deframer = GRPCDeframer(limit: channel.options.maxReceiveBytes, encoding: .identity)
        deadline = timeout.map { channel.loop.now &+ $0 }

        // Start the timer before there's a connection (GRPC-G5). If we never get one, the error says why.
        guard let timeout else { return }
        let deadlineTimer = Deadline { [unowned self] in
            var status = GRPCStatus(.deadlineExceeded, "context deadline exceeded")
            if stream == nil, let reason = self.channel?.lastConnectionError {
                status.message += ": latest connection error: \(reason)"
                status.dialCause = self.channel?.lastDialCause
            }
            end(status, trailers: nil, reset: .cancel)
        }
        self.deadlineTimer = deadlineTimer
        channel.loop.deadlines.arm(deadlineTimer, after: timeout)
    }

    // MARK: Sending

    /// The size of the messages that wait to be sent.
    package var outgoingBytes: Int { stream?.outgoingBytes ?? bufferedRequest.count }

    /// Sends a message. `write` appends it directly to the send buffer, and must not use the call.
    package func send(_ write: (inout ByteBuffer) -> Void) {
        guard !isEnded, !hasFinishedSending else { return }
        var failure: GRPCStatus?
        if let stream {
            canSendAgain = false
            stream.send { failure = frame(write, into: &$0) }
        } else {
            failure = frame(write, into: &bufferedRequest)
        }
        if let failure { end(failure, trailers: nil, reset: .cancel) }
    }

    /// Appends a message with its prefix. Returns an error status if it's too large, and nil otherwise.
    private func frame(_ write: (inout ByteBuffer) -> Void, into output: inout ByteBuffer) -> GRPCStatus? {
        do throws(GRPCStatus) {
            let length = try GRPCFramer.write(into: &output, write)
            guard length > maxSendBytes else { return nil }
            let text = "trying to send message larger than max (\(length) vs. \(maxSendBytes))"
            return GRPCStatus(.resourceExhausted, text)
        } catch { return error }
    }

    package func send(_ message: some WireMessage) { send { message.encode(into: &$0) } }

    /// Call this after the last message.
    package func finishSending() {
        guard !isEnded, !hasFinishedSending else { return }
        hasFinishedSending = true
        stream?.finish()
    }

    /// Ends the call with the status `cancelled`.
    package func cancel() { end(GRPCStatus(.cancelled, "context canceled"), trailers: nil, reset: .cancel) }

    /// Allows the server to send `count` more bytes. Only needed while `holdsMessages` is set.
    package func consume(_ count: Int) {
        heldBytes = max(0, heldBytes - count)
        stream?.consume(count)
    }

    /// Clears `holdsMessages` and allows the server to continue.
    package func releaseMessages() {
        holdsMessages = false
        consume(heldBytes)
    }

    // MARK: Called by the channel

    /// Opens the call's stream and sends everything that was buffered while it waited for a connection.
    func start(on connection: HTTP2ClientConnection, authority: String, isTLS: Bool) {
        guard !isEnded, let channel else { return }
        let headers = HeaderList()
        headers.append(":method", literal: "POST")
        headers.append(":scheme", isTLS ? "https" : "http")
        headers.append(":path", path)
        headers.append(":authority", authority)
        headers.append("content-type", literal: "application/grpc")
        headers.append("te", literal: "trailers")
        headers.append("user-agent", channel.options.userAgent)
        headers.append("grpc-accept-encoding", literal: "gzip,identity")
        if let deadline {
            // Tell the server how much time is left after waiting, but at least one nanosecond.
            let now = channel.loop.now
            headers.append("grpc-timeout", GRPCTimeout.format(deadline > now ? deadline - now : 1))
        }
        for field in metadata ?? HeaderList() { headers.append(name: field.name, value: field.value) }
        do throws(HTTP2Failure) {
            let stream = try connection.request(headers, hasBody: true, handler: self)
            self.connection = connection
            self.stream = stream
            reachedServer = true
            stream.holdsWindow = holdsMessages
        } catch {
            return fail(GRPCStatus(.unavailable, error.reason))
        }

        // Send the buffered messages. Unless they're large, keep them in case we have to retry.
        if !bufferedRequest.isEmpty { stream?.send(bufferedRequest.view) }
        if bufferedRequest.count > Self.maxResendBytes {
            bufferedRequest = ByteBuffer()
            canSendAgain = false
        }
        if hasFinishedSending { stream?.finish() }
    }

    func fail(_ status: GRPCStatus) { end(status, trailers: nil, reset: nil) }

    /// Every call ends here (GRPC-G4).
    private func end(_ status: GRPCStatus, trailers: HeaderList?, reset code: HTTP2ErrorCode?) {
        guard !isEnded else { return }
        isEnded = true
        if let deadlineTimer { channel?.loop.deadlines?.cancel(deadlineTimer) }
        deadlineTimer = nil
        if stream == nil { channel?.forget(self) }
        if let code, let stream { stream.reset(code) }
        let handler = self.handler
        self.handler = nil
        handler?.callEnded(self, status, trailers: trailers)
    }
}

extension GRPCClientCall: HTTP2StreamHandler {
    /// `isEnd` is true for a response without messages ("trailers-only"), which has its status in the head.
    package func stream(_ stream: HTTP2Stream, receivedHead headers: HeaderList, isEnd: Bool) {
        bufferedRequest = ByteBuffer()
        guard !isEnded else { return }
        let status = headers[":status"]?.decimal ?? 0
        let isGRPC = headers["content-type"].map { $0.starts(with: ByteView(literal: "application/grpc")) } ?? false
        if headers["grpc-status"] != nil, isEnd { return endWithTrailers(headers) }

        // Something other than a gRPC server may have responded, such as a proxy with an error page.
        guard status == 200, isGRPC else {
            return end(GRPCStatus.ofHTTP(status), trailers: nil, reset: .cancel)
        }
        guard let encoding = GRPCEncoding(headers["grpc-encoding"]) else {
            let name = headers.text("grpc-encoding") ?? ""
            let text = "grpc: Decompressor is not installed for grpc-encoding \"\(name)\""
            return end(GRPCStatus(.internal, text), trailers: nil, reset: .cancel)
        }
        deframer = GRPCDeframer(limit: channel?.options.maxReceiveBytes ?? 0, encoding: encoding)
        sawHead = true
        handler?.call(self, receivedHead: headers)
    }

    package func stream(_ stream: HTTP2Stream, receivedBody bytes: ByteView) {
        guard !isEnded else { return }
        // The HTTP/2 session checks the same flag right after this call, so it holds back the same bytes.
        defer { if holdsMessages { heldBytes += bytes.count } }
        if let message = deframer.single(in: bytes) {
            handler?.call(self, received: message)
            return
        }

        // Move the deframer to a local variable while it runs, because the handler can call back into this object.
        var activeDeframer = GRPCDeframer(limit: 0, encoding: .identity)
        swap(&activeDeframer, &deframer)
        do throws(GRPCStatus) {
            try activeDeframer.take(bytes) { message in
                handler?.call(self, received: message)
                return !isEnded
            }
        } catch {
            return end(error, trailers: nil, reset: .cancel)
        }
        swap(&activeDeframer, &deframer)
        if let byteCount = deframer.expectedBytes { handler?.call(self, expects: byteCount) }
    }

    package func stream(_ stream: HTTP2Stream, receivedEnd trailers: HeaderList?) {
        guard !isEnded else { return }
        if let trailers { return endWithTrailers(trailers) }
        end(GRPCStatus(.internal, "server closed the stream without sending trailers"), trailers: nil, reset: .cancel)
    }

    private func endWithTrailers(_ trailers: HeaderList) {
        let code = trailers["grpc-status"]?.decimal
        let message = trailers["grpc-message"].map { PercentCoding.decode($0) } ?? ""
        guard let code else {
            return end(GRPCStatus(.internal, "the trailers have no grpc-status"), trailers: trailers, reset: nil)
        }
        // If the server ended the call before the client did, the client's side of the stream must be reset.
        end(
            GRPCStatus(GRPCCode(rawValue: code) ?? .unknown, message), trailers: trailers,
            reset: hasFinishedSending ? nil : .cancel)
    }

    package func streamDrained(_ stream: HTTP2Stream) { if !isEnded { handler?.callDrained(self) } }

    package func stream(_ stream: HTTP2Stream, closed code: HTTP2ErrorCode) {
        self.stream = nil
        let connection = self.connection
        self.connection = nil
        defer { connection?.streamEnded() }
        guard !isEnded else { return }
        if code == .refusedStream, !sawHead {
            // The server has not processed the call, so it is safe to send it again.
            reachedServer = false
            if canSendAgain, !wasRetried, let channel {
                wasRetried = true
                return channel.submit(self)
            }
        }

        // The stream ended without a gRPC status, so derive one from the HTTP/2 error code.
        let text = "stream terminated by RST_STREAM with error code: \(code)"
        switch code {
        case .connectionLost: fail(GRPCStatus(.unavailable, "error reading from server: the connection was lost"))
        case .cancel: fail(GRPCStatus(.cancelled, text))
        case .refusedStream: fail(GRPCStatus(.unavailable, text))
        case .enhanceYourCalm: fail(GRPCStatus(.resourceExhausted, text))
        case .inadequateSecurity: fail(GRPCStatus(.permissionDenied, text))
        default: fail(GRPCStatus(.internal, text))
        }
    }
}

// MARK: - Unary calls

/// The handler of calls made with `GRPCChannel.unary`.
private final class UnaryCaller: GRPCClientHandler {
    private var reply: ByteSlice?
    private let done: (Result<ByteSlice, GRPCStatus>, HeaderList?) -> Void

    init(_ done: @escaping (Result<ByteSlice, GRPCStatus>, HeaderList?) -> Void) { self.done = done }

    func call(_ call: GRPCClientCall, received message: ByteView) { reply = ByteSlice(copying: message) }

    func callEnded(_ call: GRPCClientCall, _ status: GRPCStatus, trailers: HeaderList?) {
        if status.code != .ok {
            done(.failure(status), trailers)
        } else if let reply {
            done(.success(reply), trailers)
        } else {
            done(.failure(GRPCStatus(.internal, "the server sent no message")), trailers)
        }
    }
}

extension GRPCChannel {
    /// Makes a unary call. `done` is called once, with the response message or the error, and the trailers.
    @discardableResult
    package func unary(
        _ path: String, metadata: HeaderList? = nil, timeout: UInt64? = nil, waitsForReady: Bool = false,
        _ write: (inout ByteBuffer) -> Void,
        done: @escaping (Result<ByteSlice, GRPCStatus>, HeaderList?) -> Void
    ) -> GRPCClientCall {
        let call = call(
            path, metadata: metadata, timeout: timeout, waitsForReady: waitsForReady, handler: UnaryCaller(done))
        call.send(write)
        call.finishSending()
        return call
    }

    /// Makes a unary call and decodes the response.
    @discardableResult
    package func unary<Request: WireMessage, Reply: WireMessage>(
        _ path: String, _ request: Request, metadata: HeaderList? = nil, timeout: UInt64? = nil,
        waitsForReady: Bool = false, as _: Reply.Type = Reply.self,
        done: @escaping (Result<Reply, GRPCStatus>) -> Void
    ) -> GRPCClientCall {
        unary(path, metadata: metadata, timeout: timeout, waitsForReady: waitsForReady) {
            request.encode(into: &$0)
        } done: { result, _ in
            switch result {
            case .failure(let status): done(.failure(status))
            case .success(let bytes):
                do throws(WireError) {
                    done(.success(try Reply(decoding: bytes)))
                } catch {
                    done(.failure(GRPCStatus(.internal, "grpc: failed to unmarshal the received message: \(error)")))
                }
            }
        }
    }
}
