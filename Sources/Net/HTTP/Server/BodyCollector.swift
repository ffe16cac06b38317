// BodyCollector.swift: a receiver for short requests, which are processed only when they are complete.
//
// Large or endless bodies need a receiver of their own, which processes each part as it arrives.
//
// SHOWN BY  PeerServiceTests
// READ NEXT  PacedService.swift

package import Bytes
package import HTTP2Session

/// Collects the body of a request.
package final class BodyCollector: HTTPReceiver {
    private let limit: Int
    private var bytes = ByteBuffer()
    private let done: (ByteSlice) -> Void

    /// Calls `done` when the body is complete, and never if the connection breaks before.
    package init(upTo limit: Int, _ done: @escaping (ByteSlice) -> Void) {
        self.limit = limit
        self.done = done
    }

    package func exchange(_ exchange: HTTPExchange, receivedBody part: ByteView) {
        guard !exchange.hasStarted else { return }
        bytes.append(part)
        if bytes.count > limit { exchange.respond(413, text: "the body exceeds \(limit) bytes\n") }
    }

    package func exchangeReceivedEnd(_ exchange: HTTPExchange, trailers: HeaderList?) {
        if !exchange.hasStarted { done(bytes.slice()) }
    }

    package func exchangeEnded(_ exchange: HTTPExchange, because code: HTTP2ErrorCode) {}
}
