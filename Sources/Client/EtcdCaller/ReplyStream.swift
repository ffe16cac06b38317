// ReplyStream.swift: calls with one request and many replies, and a queue for programs that wait for each reply.
//
// A database snapshot is too large for one message, so a member streams it in chunks:
//
//     client -- Snapshot --> member
//     client <-- 32 KiB ---- member     <-- 32 KiB ---- ...     <-- status
//
// We don't retry such a call after an error, because the client has already processed the earlier replies.
//
// READ NEXT  KeyPrefix.swift

package import Bytes
package import GRPC
internal import HTTP2Session
package import Protobuf

extension EtcdCaller {
    /// Makes a call with one request and many replies. `received` gets each reply, and `ended` the status once. There
    /// is no time limit for the replies, but the call fails when it could not connect to any endpoint.
    package func stream(
        _ path: String, _ request: some WireMessage, received: @escaping (ByteView) -> Void,
        ended: @escaping (GRPCStatus) -> Void
    ) {
        logIn(timeout: settings.requestTimeout) { [self] failure in
            if let failure { return ended(failure) }
            let call = channel.call(
                path, metadata: metadata(), handler: StreamReader(received: received, ended: ended))
            call.send(request)
            call.finishSending()
        }
    }
}

/// Forwards a gRPC call's messages and final status to closures.
private final class StreamReader: GRPCClientHandler {
    let received: (ByteView) -> Void
    let ended: (GRPCStatus) -> Void

    init(received: @escaping (ByteView) -> Void, ended: @escaping (GRPCStatus) -> Void) {
        self.received = received
        self.ended = ended
    }

    func call(_ call: GRPCClientCall, received message: ByteView) { received(message) }
    func callEnded(_ call: GRPCClientCall, _ status: GRPCStatus, trailers: HeaderList?) { ended(status) }
}

/// A queue that turns callbacks into blocking reads, for simple programs that handle one element at a time:
///
///     let responses = Inbox<Result<WatchResponse, GRPCStatus>>(of: client)
///     client.watch(request) { responses.put($0) }
///     while case .success(let response) = responses.next() { ... }
package final class Inbox<Element> {
    private let client: EtcdCaller
    private var elements: [Element] = []
    /// Ends the wait in `next`, if there is one. The argument is ignored.
    private var wake: ((Bool) -> Void)?

    package init(of client: EtcdCaller) { self.client = client }

    package func put(_ element: Element) {
        elements.append(element)
        wake?(true)
        wake = nil
    }

    /// The oldest element. Runs the event loop until there is one.
    package func next() -> Element {
        while elements.isEmpty {
            // `wait` runs the loop once before it calls this function, so an element may have arrived already.
            _ = client.wait { done in if elements.isEmpty { wake = done } else { done(true) } }
        }
        return elements.removeFirst()
    }
}
