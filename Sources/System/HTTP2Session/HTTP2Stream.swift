// HTTP2Stream.swift: one request and its response.
//
//     server:   opened --> head --> body ... --> end of request
//               respond(head) --> send ... --> finish(trailers) --> closed
//
// Outgoing bytes are buffered until flow control lets them out. It's up to the stream's handler to bound this buffer:
// it checks `outgoingBytes` before writing more, and resumes on `streamDrained`. For example, the server stops
// producing events for a watch whose client isn't reading, so its memory use doesn't grow.
//
// The peer may send as many bytes as the stream's flow-control window allows. Normally the window reopens as soon as
// the handler has received them. A handler that needs more time sets `holdsWindow`, which stops the peer after one
// window until the handler calls `consume`.
//
// READ NEXT  Callbacks.swift

package import Bytes

/// Receives the events of a stream. All calls come from within `HTTP2Session.receive`, `produce` or `closeAllStreams`.
package protocol HTTP2StreamHandler: AnyObject {
    /// Client only: the head of the final response. On a server, the session's delegate receives the request's head.
    func stream(_ stream: HTTP2Stream, receivedHead headers: HeaderList, isEnd: Bool)
    /// A part of the body. `bytes` is valid until the method returns.
    func stream(_ stream: HTTP2Stream, receivedBody bytes: ByteView)
    /// The peer has sent everything. `trailers` is nil if there were none.
    func stream(_ stream: HTTP2Stream, receivedEnd trailers: HeaderList?)
    /// All waiting bytes were sent, and the handler has not called `finish` yet.
    func streamDrained(_ stream: HTTP2Stream)
    /// The stream ended, with `noError` after a complete exchange. This is always the last call.
    func stream(_ stream: HTTP2Stream, closed code: HTTP2ErrorCode)
}

/// One stream of a session. The session releases it when it is closed. Code that keeps a reference must check
/// `isClosed`.
///
/// SAFETY (`@safe`): `session` is used only while the stream is open. Only the session uses `next` and `previous`.
@safe
package final class HTTP2Stream {
    /// The largest send buffer that we keep for reuse once it's empty.
    static let smallBufferBytes = 4096
    /// `bufferBytes` ignores a small buffer that holds no more than this.
    private static let negligibleBytes = 512

    /// The stream's number in the protocol. It is odd, because only clients open streams (we do not use server push).
    package private(set) var id: Int32
    /// Valid until the stream is closed. The reference is not counted, because it is used several times per request.
    // SAFETY: the session closes all its streams in `deinit` at the latest, which sets `isClosed`. No method here uses
    // `session` after that.
    private let session: Unmanaged<HTTP2Session>
    /// Receives the stream's events. The reference is released when the stream is closed.
    package var handler: (any HTTP2StreamHandler)?
    package internal(set) var isClosed = false
    /// The neighbors in the session's list of open streams.
    // SAFETY: streams in the list are retained by the session, and are removed from it before they are released.
    var next: Unmanaged<HTTP2Stream>?
    var previous: Unmanaged<HTTP2Stream>?

    /// Kept so that the session can reuse its memory for the next stream.
    var head: HeaderList?
    /// Whether the head has arrived. Header fields that arrive later are trailers.
    var sawHead = false
    /// Server only: how many bytes of the body are missing according to `content-length`. Nil without that field.
    var awaitedBytes: Int?
    var bodyIsComplete: Bool { awaitedBytes == nil || awaitedBytes == 0 }

    /// The body bytes waiting to be sent.
    var outgoing = ByteBuffer(capacity: 256)
    /// The trailers to send after the body. At most one of these two is set.
    var trailers: HeaderList?
    var immortalTrailers: ImmortalHeaders?
    /// Set by `finish`. The stream ends when the waiting bytes and the trailers have been sent.
    var isFinished = false
    /// Whether a part of the body was written to the connection.
    var hasSentBody = false
    /// Server only: when the head of the request arrived. The session's owner sets this, with its own clock.
    package var openedAt = UInt64.max
    /// Whether nghttp2 found no bytes to send. It requests them again only after `resume`.
    var isDeferred = false

    /// Set by a handler that opens the stream's flow-control window itself, with `consume`.
    package var holdsWindow = false

    init(id: Int32, session: HTTP2Session) {
        self.id = id
        // SAFETY: see `session`.
        unsafe self.session = .passUnretained(session)
    }

    /// Calls `body` with the session, without counting the reference. The stream must not be closed.
    ///
    /// SAFETY: see `session`.
    @unsafe @inline(__always)
    private func withSession(_ body: (HTTP2Session) -> Void) { unsafe session._withUnsafeGuaranteedRef(body) }

    /// Resets a closed stream, so that it can be used for a new request. There must be no other reference to it.
    func renew(id: Int32) {
        self.id = id
        isClosed = false
        sawHead = false
        isFinished = false
        isDeferred = false
        holdsWindow = false
        hasSentBody = false
        openedAt = .max
        awaitedBytes = nil
        trailers = nil
        immortalTrailers = nil
        outgoing.removeAll()
    }

    /// Bytes that wait to be sent.
    package var outgoingBytes: Int { outgoing.count }

    /// The send buffer's capacity, which stays allocated until it drains. 0 if the buffer is small and nearly empty.
    package var bufferBytes: Int {
        let isNegligible = outgoing.count <= Self.negligibleBytes && outgoing.capacity <= Self.smallBufferBytes
        return isNegligible ? 0 : outgoing.capacity
    }

    /// Server only: sends the head of a response. Unless `isEnd`, the body follows with `send` and `finish`.
    package func respond(_ headers: HeaderList, isEnd: Bool) {
        // SAFETY: the stream is not closed, so the session exists.
        if !isClosed { unsafe withSession { $0.respond(on: self, headers, isEnd: isEnd) } }
    }

    /// Sends the head of a response without copying its fields.
    package func respond(_ headers: ImmortalHeaders, isEnd: Bool) {
        // SAFETY: as above.
        if !isClosed { unsafe withSession { $0.respond(on: self, headers, isEnd: isEnd) } }
    }

    /// Appends to the bytes to send. `write` must not use the stream in any other way.
    package func send(_ write: (inout ByteBuffer) -> Void) {
        guard !isClosed, !isFinished else { return }
        let before = outgoing.count
        write(&outgoing)
        // SAFETY: the stream is not closed, so the session exists. `write` cannot close it, because it must not use the
        // stream.
        let added = outgoing.count - before
        unsafe withSession { $0.outgoingBytes += added }
        resume()
    }

    package func send(_ bytes: ByteView) {
        send { $0.append(bytes) }
    }

    /// Ends the stream after the waiting bytes and the trailers have been sent.
    package func finish(trailers: HeaderList? = nil) {
        guard !isClosed, !isFinished else { return }
        isFinished = true
        self.trailers = trailers
        resume()
    }

    /// Ends the stream with trailers whose fields are not copied.
    package func finish(trailers: ImmortalHeaders) {
        guard !isClosed, !isFinished else { return }
        isFinished = true
        immortalTrailers = trailers
        resume()
    }

    /// Tells the session that this stream has something new to send.
    private func resume() {
        // SAFETY: the callers have checked that the stream is not closed, so the session exists.
        unsafe withSession { if isDeferred { $0.resume(self) } else { $0.reportOutput() } }
    }

    /// Allows the peer to send `count` more bytes. Only for handlers that have set `holdsWindow`.
    package func consume(_ count: Int) {
        guard !isClosed, count > 0 else { return }
        // SAFETY: the stream is not closed, so the session exists.
        unsafe withSession { $0.consume(self, count) }
    }

    /// Aborts the stream with an error code.
    package func reset(_ code: HTTP2ErrorCode) {
        guard !isClosed else { return }
        // SAFETY: the stream is not closed, so the session exists.
        unsafe withSession { $0.reset(self, code) }
    }
}
