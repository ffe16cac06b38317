// HTTPService.swift: the interface between HTTP and the services that respond to requests.
//
// The server calls a service once per request, as soon as the request's head has arrived. The service may respond
// immediately or later:
//
//     service.serve(exchange)                     the head has arrived
//         exchange.receiver = ...                 receives the body and the end of the request
//         exchange.respond(...)                   a complete response, or
//         exchange.start(...) send ... finish     a response in parts
//
// A service works the same for HTTP/1.1 and HTTP/2, with and without TLS, over TCP and Unix sockets.
//
// We use callbacks instead of async, because at 60,000 requests per second a Task for each request would cost more than
// everything else together. Callbacks must not block.
//
// There's backpressure in both directions. A service that produces a large response watches `outgoingBytes`, stops at a
// limit of its choice, and continues when `exchangeDrained` is called. A receiver that can't keep up with a request
// body sets `holdsBody`, and calls `consume` when it's ready for more.
//
// READ NEXT  HTTPExchange.swift

package import Bytes
package import EventLoop
package import HTTP2Session

package protocol HTTPService: AnyObject {
    /// Called when the head of a request has arrived. The service must respond to every exchange, now or later.
    func serve(_ exchange: HTTPExchange)
    /// Called instead of `serve` if the connection holds too much memory (ClientMemory.swift).
    func refuse(_ exchange: HTTPExchange)
}

extension HTTPService {
    package func refuse(_ exchange: HTTPExchange) { exchange.refuse() }
}

extension HTTPExchange {
    /// Responds that there is no memory for this request.
    package func refuse() { respond(429, text: "too many requests\n") }
}

/// Receives what follows the head of a request.
package protocol HTTPReceiver: AnyObject {
    /// A part of the body. `bytes` is valid until the method returns.
    func exchange(_ exchange: HTTPExchange, receivedBody bytes: ByteView)
    /// The request is complete. `trailers` is nil if there were none.
    func exchangeReceivedEnd(_ exchange: HTTPExchange, trailers: HeaderList?)
    /// All waiting bytes were sent, so the response can be continued.
    func exchangeDrained(_ exchange: HTTPExchange)
    /// An HTTP/1 client has closed its sending side after the request, and no chunked response has begun. It may
    /// still wait for the response, or it may be gone.
    func exchangeClientClosed(_ exchange: HTTPExchange)
    /// The exchange ended, with `noError` after a complete response. Called exactly once, as the last call.
    func exchangeEnded(_ exchange: HTTPExchange, because code: HTTP2ErrorCode)
}

extension HTTPReceiver {
    /// Receivers that send short responses do not need this call.
    package func exchangeDrained(_ exchange: HTTPExchange) {}
    /// Receivers that respond soon do not need this call: they notice a closed connection when they respond.
    package func exchangeClientClosed(_ exchange: HTTPExchange) {}
}

package enum HTTPVersion: Sendable {
    /// HTTP/1.0 has no chunked encoding, and closes the connection after a response unless the client requests
    /// otherwise.
    case http10
    case http11
    case http2
}

/// Properties of a connection, shared by its exchanges.
package final class ConnectionInfo {
    package let peer: SocketAddress
    package let isTLS: Bool
    /// The common name of the client's certificate. Nil without a verified certificate.
    package let clientCommonName: ByteSlice?
    /// The loop that owns the connection.
    package let loop: EventLoop
    package let account: MemoryAccount
    private let socket: Socket

    init(_ transport: Transport, _ account: MemoryAccount) {
        self.account = account
        socket = transport.socket
        peer = socket.peer
        isTLS = transport.isTLS
        clientCommonName = transport.peerCommonName
        loop = socket.loop
    }

    /// Call this if the connection carries Raft's messages (EventLoop/LongTurns.swift).
    package func markAsPeerConnection() { socket.isPeerConnection = true }
}

/// Transfers a response if there is no HTTP/2 stream: to an HTTP/1.1 client, or to a caller in the same process (see
/// LocalCall.swift in the module GRPC).
package protocol ExchangeCarrier: AnyObject {
    /// Sends the head of the response. If `isEnd`, there is no body.
    func start(_ exchange: HTTPExchange, _ headers: HeaderList, isEnd: Bool)
    /// Sends a part of the body, which `write` appends to a buffer.
    func send(_ exchange: HTTPExchange, _ write: (inout ByteBuffer) -> Void)
    func finish(_ exchange: HTTPExchange, trailers: HeaderList?)
    func reset(_ exchange: HTTPExchange, _ code: HTTP2ErrorCode)
    /// Allows the client to send `count` more bytes.
    func consume(_ exchange: HTTPExchange, _ count: Int)
    /// The number of bytes that the client has not read yet.
    func outgoingBytes(_ exchange: HTTPExchange) -> Int
}
