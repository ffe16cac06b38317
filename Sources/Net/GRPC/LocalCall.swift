// LocalCall.swift: a gRPC call that this process makes to its own server.
//
// The JSON gateway and HTTP endpoints such as /health need the same data as gRPC clients, so they make the same calls.
// The services can't tell the difference:
//
//     gRPC client            --- HTTP/2 stream ------+
//     JSON gateway, /health  --- LocalCall ----------+--> HTTPExchange --> GRPCServerCall --> handler
//
// COST     Messages are framed and copied as if they were sent over a network. This is fast enough for these callers.
// SHOWN BY  LocalCallTests
// READ NEXT  GRPCChannel.swift

package import Bytes
package import HTTP
package import HTTP2Session

/// The caller's side of a local call. It retains itself until the call has ended.
package final class LocalCall {
    /// The exchange that the service sees. Nil after the end of the call.
    package private(set) var exchange: HTTPExchange?
    /// The authenticated user that the call runs as. If the caller sets this before it sends the request, the server
    /// ignores the credentials in the metadata. Otherwise the server may set it after checking them.
    package var user: ByteSlice?
    private var deframer = GRPCDeframer(limit: Int(UInt32.max), encoding: .identity)
    private let received: (ByteView) -> Void
    private let ended: (GRPCStatus) -> Void
    /// The external client's request that this call is serving.
    private let request: HTTPExchange
    private var retainedSelf: LocalCall?

    /// Starts a call to answer `request`. Calls `received` with each message, which is valid until `received` returns.
    /// Calls `ended` once with the status, unless the call is cancelled.
    package init(
        _ path: String, of server: GRPCServer, for request: HTTPExchange, metadata: [(String, String)] = [],
        received: @escaping (ByteView) -> Void = { _ in }, ended: @escaping (GRPCStatus) -> Void
    ) {
        self.received = received
        self.ended = ended
        self.request = request
        let head = HeaderList(
            [(":method", "POST"), (":scheme", "http"), (":path", path), ("content-type", "application/grpc")] + metadata
        )
        let exchange = HTTPExchange(carrier: self, head: head, version: .http2, connection: request.connection)
        self.exchange = exchange
        retainedSelf = self
        server.serve(exchange)
    }

    /// Adds gRPC's five-byte prefix to a request message and delivers it to the service immediately.
    package func send(_ message: ByteView) {
        var frame = ByteBuffer(capacity: message.count + 5)
        do throws(GRPCStatus) { try GRPCFramer.write(into: &frame) { $0.append(message) } } catch { return end(error) }
        exchange?.deliver(body: frame.view)
    }

    /// Call this after the last message.
    package func finishSending() { exchange?.deliverEnd(trailers: nil) }

    /// Call this when the external client has read everything, so that the service can send more.
    package func drained() { exchange?.deliverDrained() }

    package func cancel() { _ = close(.cancel) }

    /// Ends the exchange. Returns false if it had already ended.
    private func close(_ code: HTTP2ErrorCode) -> Bool {
        guard let exchange else { return false }
        self.exchange = nil
        exchange.end(because: code)
        retainedSelf = nil
        return true
    }

    private func end(_ status: GRPCStatus) { if close(.noError) { ended(status) } }
}

extension GRPCServerCall {
    /// The caller's side of this call, or nil if it came over the network.
    package var localCall: LocalCall? { exchange.isLocal ? exchange.carrier as? LocalCall : nil }
}

extension LocalCall: ExchangeCarrier {
    /// If a call fails before its first message, the head also contains the status.
    package func start(_ exchange: HTTPExchange, _ headers: HeaderList, isEnd: Bool) {
        if isEnd { finish(exchange, trailers: headers) }
    }

    /// Splits the service's output back into messages for the caller.
    package func send(_ exchange: HTTPExchange, _ write: (inout ByteBuffer) -> Void) {
        var bytes = ByteBuffer()
        write(&bytes)
        do throws(GRPCStatus) {
            try deframer.take(bytes.view) { message in
                received(message)
                return self.exchange != nil
            }
        } catch { end(error) }
    }

    /// Ends the call with the status in the trailers.
    package func finish(_ exchange: HTTPExchange, trailers: HeaderList?) {
        let code = trailers?["grpc-status"]?.decimal.flatMap(GRPCCode.init) ?? .unknown
        end(GRPCStatus(code, trailers?["grpc-message"].map { PercentCoding.decode($0) } ?? ""))
    }

    package func reset(_ exchange: HTTPExchange, _ code: HTTP2ErrorCode) { end(GRPCStatus(.cancelled)) }

    /// Nothing to do: the service has received all messages when `send` returns.
    package func consume(_ exchange: HTTPExchange, _ count: Int) {}

    /// The service must not send faster than the external client reads.
    package func outgoingBytes(_ exchange: HTTPExchange) -> Int { request.outgoingBytes }
}
