// PacedService.swift: spreads a burst of requests over several iterations of the event loop.
//
// A single read can contain thousands of requests, pipelined with HTTP/1.1 or multiplexed with HTTP/2, and thousands of
// connections can have one each. Responding to them all at once would delay the loop's timers for a second. This
// wrapper sits in front of a service and queues requests once the current iteration has used up its work budget
// (EventLoop/LongTurns.swift):
//
//     admitted     head, body, end ------------------------------> service
//     otherwise    head, body, end --> WaitingRequest ... later --> service
//
// A request also waits while its client leaves many responses unread (ClientMemory.swift).
//
// To the connection, a queued request just looks like a slow response, so timeouts and the order of pipelined responses
// need no special handling.
//
// SHOWN BY  PacedServiceTests
// READ NEXT  HTTPServer.swift

internal import Bytes
internal import EventLoop
internal import HTTP2Session
internal import Work

package final class PacedService: HTTPService {
    private let service: any HTTPService

    /// Wraps `service`, which should report expensive requests with `EventLoop.count`.
    package init(_ service: any HTTPService) { self.service = service }

    package func serve(_ exchange: HTTPExchange) {
        let loop = exchange.connection.loop
        if loop.admitsWork, exchange.mayReserve(0) {
            loop.count(work: Cost.request)
            return service.serve(exchange)
        }

        // Park the request, with backpressure on its body, until both work budget and memory are available.
        let request = WaitingRequest()
        exchange.receiver = request
        exchange.holdsBody = true
        loop.admit(for: exchange.connection) { [self] in
            // We don't know the response's size yet. Reserving zero bytes just waits for earlier responses to be read.
            exchange.reserve(0, for: .responses) { [self] in request.pass(exchange, to: service) }
        }
    }
}

/// Buffers whatever arrives for a request while it's queued.
private final class WaitingRequest: HTTPReceiver {
    /// Bounded by backpressure, since `holdsBody` is set on the exchange.
    private var body = ByteBuffer()
    private var trailers: HeaderList?
    private var hasClientClosed = false

    /// Hands the request to the service, then replays everything that arrived in the meantime.
    func pass(_ exchange: HTTPExchange, to service: any HTTPService) {
        exchange.connection.loop.count(work: Cost.parsing(bytes: body.count))
        let isComplete = exchange.hasReceivedEnd
        exchange.receiver = nil
        exchange.holdsBody = false
        service.serve(exchange)

        // A service that applies its own backpressure releases the buffered bytes itself. Otherwise, we do it below.
        let consumesItself = exchange.holdsBody
        if !body.isEmpty { exchange.deliver(body: body.view) }
        // If the service has switched to another protocol, the bytes of that protocol are still to come.
        let isSwitched = exchange.hasStarted && exchange.head["upgrade"] != nil
        if isComplete, !isSwitched { exchange.receiver?.exchangeReceivedEnd(exchange, trailers: trailers) }
        if !consumesItself, !exchange.isEnded { exchange.consume(body.count) }
        if hasClientClosed { exchange.deliverClientClosed() }
    }

    func exchange(_ exchange: HTTPExchange, receivedBody bytes: ByteView) {
        body.append(bytes)
        exchange.hold(body.capacity, for: .requests)
    }

    func exchangeReceivedEnd(_ exchange: HTTPExchange, trailers: HeaderList?) { self.trailers = trailers }

    func exchangeClientClosed(_ exchange: HTTPExchange) { hasClientClosed = true }

    func exchangeEnded(_ exchange: HTTPExchange, because code: HTTP2ErrorCode) {}
}
