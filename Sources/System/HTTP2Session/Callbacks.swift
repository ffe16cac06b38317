// Callbacks.swift: the functions that nghttp2 calls, in the order in which a request causes them.
//
//     frameBegan       the header of any frame was received            the session's owner counts it
//     headersBegan     a header block begins: a head or trailers       a server creates the stream
//     headerArrived    one header field                                added to the header list
//     frameArrived     a header block, a body or a control frame       reported to delegate and handler
//                      is complete
//     bodyArrived      a part of a body, still in the read buffer      passed to the handler
//     offerBody        flow control allows us to send DATA             nghttp2 learns how many bytes are waiting
//     sendBody         nghttp2 has the frame header of that DATA       header and payload are written out
//     frameSent        a frame was sent                                a response ended before its request: reset
//     streamClosed     the stream is closed                            the handler is notified
//
// SAFETY of all callbacks: `user` is the session, which exists while nghttp2 runs. The user data of a stream is an
// HTTP2Stream, which the session retains from `headersBegan` (on a client, from `request`) until `streamClosed`
// (HTTP2Session-H2). Frames, names, values and payloads belong to nghttp2 and are valid until the callback returns, so
// we copy what we keep.
//
// READ NEXT  HeaderList.swift

internal import Bytes
internal import CNGHTTP2

/// The frame flag that means END_STREAM on HEADERS and DATA, and ACK on SETTINGS and PING (RFC 9113, 6).
private let endOrAckFlag: UInt8 = 0x1
/// We truncate nghttp2's error messages to this length.
private let maxErrorMessageBytes = 200

/// The callbacks and options that all sessions share. They are created once and never freed.
///
/// SAFETY (`@unchecked Sendable`): nothing changes after `init`.
@safe
final class SessionTemplate: @unchecked Sendable {
    static let shared = SessionTemplate()
    let callbacks: OpaquePointer
    let clientOptions: OpaquePointer
    let serverOptions: OpaquePointer

    /// Creates the nghttp2 options that clients and servers have in common.
    private static func makeOptions() -> OpaquePointer {
        var option: OpaquePointer?
        // SAFETY: nghttp2 allocates the object, which contains only numbers. It is never freed.
        unsafe nghttp2_option_new(&option)
        let options = unsafe option!
        // A flow-control window opens when the handler has processed the bytes, not when they arrive.
        unsafe nghttp2_option_set_no_auto_window_update(options, 1)
        // The delegate decides when a PING is answered.
        unsafe nghttp2_option_set_no_auto_ping_ack(options, 1)
        // Closed streams are only useful for priorities, which are deprecated.
        unsafe nghttp2_option_set_no_closed_streams(options, 1)
        // If a peer sends PING or SETTINGS frames without reading our responses, the session ends when 1,000 of them
        // wait. A SETTINGS frame can have 32 entries, and a header block can continue in 8 more frames.
        // SAFETY: from here to the end of the loop below, only numbers are stored in the object created above.
        unsafe nghttp2_option_set_max_outbound_ack(options, 1_000)
        unsafe nghttp2_option_set_max_settings(options, 32)
        unsafe nghttp2_option_set_max_continuations(options, 8)
        // Higher than any client needs, because HTTP2Server.swift counts resets itself, except after a response.
        unsafe nghttp2_option_set_stream_reset_rate_limit(options, 1_000_000, 1_000_000)
        // How many streams a client may open before the server's SETTINGS frame arrives.
        unsafe nghttp2_option_set_peer_max_concurrent_streams(options, 100)
        // Frames of unknown types are ignored, but a flood of them must be counted too. nghttp2 reports such frames
        // only for types that are registered here.
        let firstUnknownKind = HTTP2FrameHead.Kind.continuation.rawValue + 1
        // SAFETY: as above.
        for kind in firstUnknownKind...UInt8.max { unsafe nghttp2_option_set_user_recv_extension_type(options, kind) }

        return unsafe options
    }

    private init() {
        unsafe clientOptions = Self.makeOptions()
        unsafe serverOptions = Self.makeOptions()
        // HeadRules.swift validates requests instead of nghttp2.
        // SAFETY: sets a number in an object that was just created. The object for the callbacks is never freed.
        unsafe nghttp2_option_set_no_http_messaging(serverOptions, 1)
        var created: OpaquePointer?
        unsafe nghttp2_session_callbacks_new(&created)
        unsafe callbacks = created!

        // SAFETY: the functions below are constants. They find their session through `user`.
        unsafe nghttp2_session_callbacks_set_on_begin_frame_callback(callbacks, frameBegan)
        unsafe nghttp2_session_callbacks_set_on_begin_headers_callback(callbacks, headersBegan)
        unsafe nghttp2_session_callbacks_set_on_header_callback2(callbacks, headerArrived)
        unsafe nghttp2_session_callbacks_set_on_frame_recv_callback(callbacks, frameArrived)
        unsafe nghttp2_session_callbacks_set_on_data_chunk_recv_callback(callbacks, bodyArrived)
        unsafe nghttp2_session_callbacks_set_on_frame_send_callback(callbacks, frameSent)
        unsafe nghttp2_session_callbacks_set_on_stream_close_callback(callbacks, streamClosed)
        unsafe nghttp2_session_callbacks_set_send_data_callback(callbacks, sendBody)
        // Discard frames of unknown types. `frameBegan` has already reported them.
        // SAFETY: as above; these two functions do not use their arguments.
        unsafe nghttp2_session_callbacks_set_unpack_extension_callback(callbacks) { _, _, _, _ in
            Int32(NGHTTP2_ERR_CANCEL.rawValue)
        }
        unsafe nghttp2_session_callbacks_set_on_extension_chunk_recv_callback(callbacks) { _, _, _, _, _ in 0 }
        // SAFETY: the message is copied before the function returns.
        unsafe nghttp2_session_callbacks_set_error_callback2(callbacks) { _, _, message, count, user in
            guard let message = unsafe message, let user = unsafe user else { return 0 }
            let session = unsafe Unmanaged<HTTP2Session>.fromOpaque(user).takeUnretainedValue()
            let view = unsafe ByteView(unsafeStart: message, count: min(count, maxErrorMessageBytes))
            session.lastErrorMessage = view.lossyText
            return 0
        }
    }
}

/// Calls `body` with the session, without counting the reference. A request causes eight callbacks, and counting would
/// cost two atomic operations in each.
///
/// SAFETY: `user` is the session that was passed to nghttp2 in `init`. The caller of `receive` or `produce` holds a
/// reference to the session until that method returns, which is after all callbacks.
@unsafe @inline(__always)
private func withSession<Result>(_ user: UnsafeMutableRawPointer?, _ body: (HTTP2Session) -> Result) -> Result {
    unsafe Unmanaged<HTTP2Session>.fromOpaque(user!)._withUnsafeGuaranteedRef { body($0) }
}

extension HTTP2Session {
    /// Calls `body` with a stream, without counting the reference. Does nothing if there is no such stream.
    ///
    /// SAFETY: the session retains a stream until nghttp2 reports that it is closed (HTTP2Session-H2). That report is a
    /// callback of its own, so it cannot come before this one returns. `closeAllStreams` traps if it is called from a
    /// callback (HTTP2Session-H4).
    @inline(__always)
    fileprivate func withStream(_ id: Int32, _ body: (HTTP2Stream) -> Void) {
        // Successive callbacks often concern the same stream: its head, its body, its end.
        if let current = unsafe current, unsafe current._withUnsafeGuaranteedRef({ $0.id == id }) {
            return unsafe current._withUnsafeGuaranteedRef(body)
        }
        // SAFETY: the session set this pointer when it adopted the stream. For a closed stream nghttp2 returns nil.
        guard let data = unsafe nghttp2_session_get_stream_user_data(raw, id) else { return }
        unsafe current = Unmanaged<HTTP2Stream>.fromOpaque(data)
        unsafe Unmanaged<HTTP2Stream>.fromOpaque(data)._withUnsafeGuaranteedRef(body)
    }

    /// When a stream was opened, if it's still waiting for its response. Nil if it's closed or has sent part of a body.
    package func unansweredSince(_ id: Int32) -> UInt64? {
        var since: UInt64?
        withStream(id) { if !$0.hasSentBody { since = $0.openedAt } }
        return since
    }

    /// On a server, a new head creates the stream. For trailers, and always on a client, the stream exists already.
    fileprivate func beginHeaders(_ id: Int32, isNew: Bool) {
        if isNew {
            // SAFETY: the reference that `adopt` retains is valid until nghttp2 has closed the stream
            // (HTTP2Session-H2).
            let stream = unsafe adopt(makeStream(id))
            unsafe nghttp2_session_set_stream_user_data(raw, id, stream.toOpaque())
            unsafe current = stream
        } else {
            // Makes this stream the current one. If it is closed before the block is complete, `forget` discards the
            // block.
            withStream(id) { _ in }
        }
        receiver.begin()
    }

    /// A header block is complete. It is a head, an interim response or trailers.
    fileprivate func finishHeaders(_ id: Int32, isEnd: Bool) {
        withStream(id) { stream in
            guard let list = receiver.finish() else {
                // SAFETY: we are inside a method of the session, so the owner exists; see `delegate`.
                unsafe delegate.session(self, exceededHeaderLimit: stream)
                return
            }
            if stream.sawHead {
                finishTrailers(stream, list, isEnd: isEnd)
            } else {
                finishHead(stream, list, isEnd: isEnd)
            }
        }
    }

    /// Passes trailers to the stream's handler. A server validates them first, and resets the stream if they're
    /// invalid.
    private func finishTrailers(_ stream: HTTP2Stream, _ list: HeaderList, isEnd: Bool) {
        if !isClient {
            let areValid = isEnd && HeadRules.areValidTrailers(list) && stream.bodyIsComplete
            guard areValid else { return reset(stream, .protocolError) }
        }
        if isEnd { stream.handler?.stream(stream, receivedEnd: list) }
    }

    /// Passes a response's head to the stream's handler, or validates a request's head and passes it to the delegate.
    private func finishHead(_ stream: HTTP2Stream, _ list: HeaderList, isEnd: Bool) {
        if !isClient, !validateRequest(stream, list, isEnd: isEnd) { return reset(stream, .protocolError) }
        // Skip interim (1xx) responses. The final head is still to come.
        if isClient, let status = list[":status"], status.count == 3, status[0] == UInt8(ascii: "1") { return }
        stream.sawHead = true
        stream.head = list
        if isClient {
            stream.handler?.stream(stream, receivedHead: list, isEnd: isEnd)
        } else {
            // SAFETY: as above.
            unsafe delegate.session(self, opened: stream, head: list)
        }
        if isEnd { stream.handler?.stream(stream, receivedEnd: nil) }
    }

    /// Validates a request's head, and its `content-length` if there is no body.
    private func validateRequest(_ stream: HTTP2Stream, _ list: HeaderList, isEnd: Bool) -> Bool {
        let validity = list.validity ?? HeadRules.validate(list)
        guard case .valid(let contentLength) = validity else { return false }
        receiver.remember(list, validity)
        stream.awaitedBytes = contentLength
        return !isEnd || stream.bodyIsComplete
    }

    /// Passes part of a body to the stream's handler, and reopens the flow-control windows.
    fileprivate func addBody(_ id: Int32, _ bytes: ByteView, isLast: Bool) {
        // The connection's window always opens at once, so that one slow stream cannot stop the others.
        // SAFETY: here and below, only numbers are passed. nghttp2 allows both calls within a callback
        // (HTTP2Session-H1).
        _ = unsafe nghttp2_session_consume_connection(raw, bytes.count)
        withStream(id) { stream in
            // A body that's longer than its content-length is malformed (RFC 9113, 8.1.1).
            if let awaited = stream.awaitedBytes {
                stream.awaitedBytes = awaited - bytes.count
                if awaited < bytes.count { return reset(stream, .protocolError) }
            }
            stream.handler?.stream(stream, receivedBody: bytes)
            // After the last bytes of a stream, its window no longer matters.
            if !stream.holdsWindow, !isLast { _ = unsafe nghttp2_session_consume_stream(raw, id, bytes.count) }
        }
    }

    /// Reports the end of a body, or resets the stream if the body doesn't match its content-length.
    fileprivate func endBody(_ id: Int32) {
        withStream(id) { stream in
            if !stream.bodyIsComplete { return reset(stream, .protocolError) }
            stream.handler?.stream(stream, receivedEnd: nil)
        }
    }

    fileprivate func closeStream(_ id: Int32, _ code: HTTP2ErrorCode) {
        // SAFETY: the stream is open until nghttp2 has made this call, so it is retained. `close` releases it at the
        // end.
        guard let data = unsafe nghttp2_session_get_stream_user_data(raw, id) else { return }
        unsafe close(Unmanaged<HTTP2Stream>.fromOpaque(data), code)
    }

    /// If a response ends before its request has ended, the server does not need the rest of the request. It resets the
    /// stream with NO_ERROR (RFC 9113, 8.1).
    fileprivate func replyEnded(_ id: Int32) {
        // SAFETY: only numbers are passed. nghttp2 allows submitting within a callback (HTTP2Session-H1).
        guard !isClient, unsafe nghttp2_session_get_stream_remote_close(raw, id) == 0 else { return }
        _ = unsafe nghttp2_submit_rst_stream(raw, UInt8(NGHTTP2_FLAG_NONE.rawValue), id, NGHTTP2_NO_ERROR.rawValue)
    }
}

// MARK: - The functions that nghttp2 calls

private let frameBegan: nghttp2_on_begin_frame_callback = { _, head, user in
    unsafe withSession(user) { session in
        // After `abort`, this error makes nghttp2 stop at once (HTTP2Session-H3).
        if session.isAborted { return Int32(NGHTTP2_ERR_CALLBACK_FAILURE.rawValue) }
        // SAFETY: the frame header is valid until we return. Its numbers are copied here.
        let head = unsafe head!.pointee
        // SAFETY: the owner outlives the session; see `delegate`.
        unsafe session.delegate.session(
            session,
            beganFrame: HTTP2FrameHead(
                kind: HTTP2FrameHead.Kind(rawValue: head.type), hasEndOrAckFlag: head.flags & endOrAckFlag != 0,
                length: head.length, stream: head.stream_id))
        return session.isAborted ? Int32(NGHTTP2_ERR_CALLBACK_FAILURE.rawValue) : 0
    }
}

private let headersBegan: nghttp2_on_begin_headers_callback = { _, frame, user in
    // SAFETY: nghttp2 makes this call only for HEADERS, and for PUSH_PROMISE, which neither side permits, so `headers`
    // is the valid member of the union. Two of its numbers are copied.
    let frame = unsafe frame!.pointee.headers
    let id = unsafe frame.hd.stream_id
    let isNew = unsafe frame.cat == NGHTTP2_HCAT_REQUEST
    unsafe withSession(user) { $0.beginHeaders(id, isNew: isNew) }
    return 0
}

private let headerArrived: nghttp2_on_header_callback2 = { _, frame, name, value, _, user in
    // SAFETY: nghttp2 keeps both objects until we return. The receiver copies them or retains them.
    unsafe withSession(user) { session in
        unsafe session.receiver.add(name!, value!)
        return session.isPausing ? NGHTTP2_ERR_PAUSE.rawValue : 0
    }
}

private let frameArrived: nghttp2_on_frame_recv_callback = { _, frame, user in
    // SAFETY: every member of the union begins with the frame header.
    let head = unsafe frame!.pointee.hd
    unsafe withSession(user) { session in
        switch HTTP2FrameHead.Kind(rawValue: head.type) {
        case .headers:
            session.finishHeaders(head.stream_id, isEnd: head.flags & endOrAckFlag != 0)
        case .data where head.flags & endOrAckFlag != 0:
            session.endBody(head.stream_id)
        case .settings where head.flags & endOrAckFlag == 0:
            unsafe session.delegate.sessionReceivedSettings(session)
        case .ping:
            // SAFETY: the frame type determines which member of the union is valid. The payload of a PING has eight
            // bytes; nghttp2 rejects any other size.
            var payload: UInt64 = 0
            let bytes = unsafe frame!.pointee.ping.opaque_data
            unsafe withUnsafeBytes(of: bytes) { raw in payload = unsafe raw.loadUnaligned(as: UInt64.self) }
            unsafe session.delegate.session(
                session, receivedPing: UInt64(bigEndian: payload), isReply: head.flags & endOrAckFlag != 0)
        case .goAway:
            // SAFETY: as above. The debug data is valid until we return.
            let frame = unsafe frame!.pointee.goaway
            let debug = unsafe frame.opaque_data.map {
                unsafe ByteView(unsafeStart: $0, count: frame.opaque_data_len)
            }
            unsafe session.delegate.session(
                session, receivedGoAway: HTTP2ErrorCode(rawValue: frame.error_code),
                lastStream: frame.last_stream_id, debug: debug ?? ByteView())
        default: break
        }
    }
    return 0
}

private let bodyArrived: nghttp2_on_data_chunk_recv_callback = { _, flags, id, data, count, user in
    guard count > 0 else { return 0 }
    // SAFETY: the bytes are part of the argument of `receive`, and valid until it returns.
    let bytes = unsafe ByteView(unsafeStart: data!, count: count)
    return unsafe withSession(user) { session in
        session.addBody(id, bytes, isLast: flags & endOrAckFlag != 0)
        return session.isPausing ? NGHTTP2_ERR_PAUSE.rawValue : 0
    }
}

private let frameSent: nghttp2_on_frame_send_callback = { _, frame, user in
    // SAFETY: every member of the union begins with the frame header.
    let head = unsafe frame!.pointee.hd
    let isReply = head.type == HTTP2FrameHead.Kind.headers.rawValue || head.type == HTTP2FrameHead.Kind.data.rawValue
    guard isReply else { return 0 }
    // SAFETY: `user` is the session, as in all callbacks.
    unsafe withSession(user) { session in
        session.sentReply = true
        if head.flags & endOrAckFlag != 0 { session.replyEnded(head.stream_id) }
    }
    return 0
}

private let streamClosed: nghttp2_on_stream_close_callback = { _, id, code, user in
    unsafe withSession(user) { $0.closeStream(id, HTTP2ErrorCode(rawValue: code)) }
    return 0
}

// SAFETY of the next two functions: `source` points to the stream, as set by `respond` or `request`. nghttp2 calls them
// only for streams that it has not closed, and drops a frame if its stream is closed between the two calls. The session
// retains a stream until nghttp2 closes it (HTTP2Session-H2). The exception is the end of the connection, after which
// nghttp2 does not run (HTTP2Session-H4).

/// Returns how many bytes of DATA to send now. `length` is the maximum that flow control and the frame size allow.
let offerBody: nghttp2_data_source_read_callback = { _, _, _, length, flags, source, user in
    unsafe withSession(user) { session in
        if session.isAborted { return Int(NGHTTP2_ERR_DEFERRED.rawValue) }
        // SAFETY: see above. Nothing in this closure closes the stream.
        return unsafe Unmanaged<HTTP2Stream>.fromOpaque(source!.pointee.ptr)._withUnsafeGuaranteedRef { stream in
            let offered = min(length, stream.outgoingBytes)
            // There's nothing to send yet. nghttp2 won't ask again until we resume the stream.
            if offered == 0, !stream.isFinished {
                stream.isDeferred = true
                return Int(NGHTTP2_ERR_DEFERRED.rawValue)
            }
            // SAFETY: `flags` is an output parameter of nghttp2.
            unsafe flags!.pointee |= NGHTTP2_DATA_FLAG_NO_COPY.rawValue
            // This is the last DATA frame. If there are trailers, they end the stream instead of this frame.
            if stream.isFinished, offered == stream.outgoingBytes {
                unsafe flags!.pointee |= NGHTTP2_DATA_FLAG_EOF.rawValue
                if session.submitTrailers(of: stream) {
                    unsafe flags!.pointee |= NGHTTP2_DATA_FLAG_NO_END_STREAM.rawValue
                }
            }
            return offered
        }
    }
}

/// Writes a DATA frame: the frame header (9 bytes) from nghttp2, then the payload from the stream.
private let sendBody: nghttp2_send_data_callback = { _, frame, head, length, source, user in
    unsafe withSession(user) { session in
        if session.isOutputFull { return NGHTTP2_ERR_WOULDBLOCK.rawValue }
        // SAFETY: see above. If the handler resets the stream in `streamDrained`, it is closed only when that reset is
        // sent.
        return unsafe Unmanaged<HTTP2Stream>.fromOpaque(source!.pointee.ptr)._withUnsafeGuaranteedRef { stream in
            // SAFETY: a frame header has nine bytes (RFC 9113, 4.1). We do not use padding.
            session.output.append(unsafe ByteView(unsafeStart: head!, count: 9))
            session.output.append(stream.outgoing.view.prefix(length))
            stream.outgoing.consume(length)
            stream.hasSentBody = true
            session.outgoingBytes -= length
            session.producedFrames += 1
            session.sentBodyBytes &+= UInt64(length)
            if stream.outgoing.isEmpty, !stream.isFinished {
                stream.outgoing.shrink(to: HTTP2Stream.smallBufferBytes)
                stream.handler?.streamDrained(stream)
            }
            return 0
        }
    }
}
