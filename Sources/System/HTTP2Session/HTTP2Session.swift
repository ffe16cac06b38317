// HTTP2Session.swift: the protocol state of one HTTP/2 connection, independent of its socket.
//
// etcd's gRPC API runs on HTTP/2, which multiplexes many concurrent requests over one connection. A request and its
// response form a stream, whose bytes are split into frames. Headers are compressed using a table that both sides
// maintain (HPACK). Flow control limits how far a sender can get ahead of the receiver, both per stream and for the
// whole connection.
//
// The nghttp2 library implements all of this without doing any I/O, so this class just moves bytes in and out of it:
//
//        bytes in                                  bytes out
//           |                                         ^
//     receive(bytes)                          produce(into:limit:)
//           v                                         |
//     +------------------------- nghttp2 -------------------------+
//     |  frames, HPACK, flow control, stream states (RFC 9113)    |
//     +-----------------------------------------------------------+
//           |                                         ^
//     head, body, end, closed                respond, send, finish, reset
//           v                                         |
//                    stream handlers (HTTP2Stream)
//
// A request or response starts with a list of header fields, called its head. Trailers are header fields that follow
// the body, and gRPC uses them to send a call's status.
//
// RULES    HTTP2Session-H1  A session is only called from one thread. Inside a callback, we only make the calls that
//              nghttp2 allows there: sending heads and trailers, resetting a stream, resuming a body and opening a
//              flow-control window.
//          The other three rules are documented on `adopt`, `abort` and `closeAllStreams`.
//
// COST     A GET with a fixed response spends about 1.0 us in nghttp2, mostly on header compression.
// SHOWN BY  HTTP2SessionTests
// READ NEXT  HTTP2Stream.swift

package import Bytes
internal import CNGHTTP2

/// The owner of a session, which receives the events of the connection as a whole.
package protocol HTTP2SessionDelegate: AnyObject {
    /// Server only: the peer opened a stream. The delegate must set the stream's handler, which receives the later
    /// events.
    func session(_ session: HTTP2Session, opened stream: HTTP2Stream, head: HeaderList)
    /// There is output, so the owner should call `produce`. Called at most once between two calls of `produce`.
    func sessionHasOutput(_ session: HTTP2Session)
    /// The header of a frame was received, and its payload is not processed yet. The owner counts frames here, to stop
    /// floods of them early.
    func session(_ session: HTTP2Session, beganFrame frame: HTTP2FrameHead)
    /// A header block was larger than `maxHeaderListBytes`. Neither the delegate nor the stream's handler receives it.
    func session(_ session: HTTP2Session, exceededHeaderLimit stream: HTTP2Stream)
    /// The peer sent a PING, which the delegate must answer with `ping`. If `isReply`, it answers a PING of ours.
    func session(_ session: HTTP2Session, receivedPing payload: UInt64, isReply: Bool)
    func sessionReceivedSettings(_ session: HTTP2Session)
    /// The peer shuts the connection down: it will not process streams with a higher number than `lastStream`. `debug`
    /// is valid until the method returns.
    func session(
        _ session: HTTP2Session, receivedGoAway code: HTTP2ErrorCode, lastStream: Int32, debug: ByteView)
}

/// The header of a frame (9 bytes, RFC 9113, 4.1), for counting frames.
package struct HTTP2FrameHead: Sendable {
    /// The frame types, with their numbers in the protocol.
    package enum Kind: UInt8, Sendable {
        case data
        case headers
        /// Deprecated by RFC 9113.
        case priority
        /// RST_STREAM: ends one stream, with an error code.
        case resetStream
        case settings
        /// Announces a response that was not requested. We never use it.
        case pushPromise
        case ping
        /// GOAWAY: the sender accepts no further streams.
        case goAway
        /// WINDOW_UPDATE: the receiver allows the sender to send more bytes.
        case windowUpdate
        /// The rest of a header block that did not fit in one HEADERS frame.
        case continuation
    }

    /// Nil for unknown types, which must be ignored (RFC 9113, 5.5).
    package let kind: Kind?
    /// Flag 0x1. It means END_STREAM in HEADERS and DATA frames, and ACK in SETTINGS and PING frames.
    package let hasEndOrAckFlag: Bool
    /// The size of the payload in bytes.
    package let length: Int
    /// 0 for frames that concern the whole connection.
    package let stream: Int32
}

/// One side of one HTTP/2 connection.
///
/// SAFETY (`@safe`): `raw` is created in `init`, freed in `deinit`, and used only by methods of this object, which run
/// on one thread (HTTP2Session-H1). nghttp2 keeps three kinds of pointers to our objects:
///   - this object, as user data. nghttp2 runs only inside our methods, so the object exists then.
///   - streams, as their own user data and as the source of their bodies. They are retained until nghttp2 closes them
///     (HTTP2Session-H2). If we release them earlier, nghttp2 does not run again (HTTP2Session-H4).
///   - the fields of an `ImmortalHeaders`, which are never freed. Other fields, settings and payloads are copied.
@safe
package final class HTTP2Session {
    /// The limits that we announce to the peer and enforce.
    package struct Options: Sendable {
        /// How many streams the peer may have open at once. Nil for no limit.
        package var maxConcurrentStreams: UInt32?
        /// The flow-control window of a stream: how many bytes the peer may send before we have processed some of them.
        package var streamWindowBytes: Int32 = 256 * 1024
        /// The flow-control window of the whole connection. It reopens as soon as bytes arrive, so a small one would
        /// save no memory and only limit throughput.
        package var connectionWindowBytes: Int32 = 64 << 20
        /// The maximum size of a header list, as defined by `HeaderList.listBytes`.
        package var maxHeaderListBytes = 64 * 1024
        /// Whether this side opens the streams.
        package var isClient = false

        package init() {}
    }

    /// The session's owner. It's used several times per frame, so it's unowned to avoid reference counting.
    // SAFETY: the owner holds the only reference to the session, so it exists while a method of the session runs. The
    // delegate is called only from such methods, and never from `deinit`.
    unowned(unsafe) let delegate: any HTTP2SessionDelegate
    /// The number of open streams.
    package private(set) var openStreams = 0
    /// Set by `abort` (HTTP2Session-H3).
    package private(set) var isAborted = false
    /// Set by `closeAllStreams` (HTTP2Session-H4).
    private var isDisconnected = false
    /// Whether nghttp2 is running, and we are therefore possibly inside a callback.
    private var isRunning = false
    /// The delegate sets this to make `receive` return after the next header field or part of a body.
    package var isPausing = false
    /// The last error message of nghttp2 about the peer, for the log.
    package internal(set) var lastErrorMessage: String?

    /// The body bytes queued across all streams, held up by flow control or a slow connection.
    package internal(set) var outgoingBytes = 0
    /// The total body bytes written to the connection. If this stops growing while bytes are queued, the peer isn't
    /// reading.
    package internal(set) var sentBodyBytes: UInt64 = 0
    /// How many DATA frames the last `produce` has written.
    package internal(set) var producedFrames = 0
    /// Whether a HEADERS or DATA frame was sent since the owner last cleared this. gRPC counts the PING frames that a
    /// client sends between two such frames (HTTP2Server.swift).
    package var sentReply = false

    /// The stream of the latest frame, so that the next frame of the same stream finds it quickly.
    // SAFETY: cleared in `forget`, before the stream can be released.
    var current: Unmanaged<HTTP2Stream>?
    /// Builds header lists from header blocks.
    var receiver: HeadReceiver
    /// Closed streams that can be reused. There are few, because an idle connection should use little memory.
    private var spareStreams: [HTTP2Stream] = []
    private static let maxSpareStreams = 16
    /// The most DATA frames that one `produce` writes. A byte limit alone wouldn't bound the work for tiny frames.
    private static let maxFramesPerFlush = 1_000

    /// The underlying nghttp2 session.
    let raw: OpaquePointer
    /// The allocator for nghttp2; nil for malloc. Retained, because nghttp2 uses it until it is freed.
    private let memory: SessionMemory?
    let isClient: Bool
    /// During `produce`, the caller's buffer.
    var output = ByteBuffer()
    /// During `produce`, the size of `output` in bytes at which to stop.
    var outputLimit = 0
    var isOutputFull: Bool { output.count >= outputLimit || producedFrames >= Self.maxFramesPerFlush }
    /// Scratch space for passing a header list to nghttp2.
    private var fields: UnsafeMutablePointer<nghttp2_nv>
    private var fieldCapacity = 16
    /// Whether we've told the delegate about pending output since the last `produce`.
    private var hasReportedOutput = false

    /// Creates a session, which first sends our settings. All sessions of an event loop can share one `memory`.
    package init(_ options: Options, memory: SessionMemory? = nil, delegate: any HTTP2SessionDelegate) {
        // SAFETY: the owner that creates the session outlives it; see `delegate`.
        unsafe self.delegate = delegate
        isClient = options.isClient
        self.memory = memory
        receiver = HeadReceiver(limit: options.maxHeaderListBytes)
        unsafe fields = .allocate(capacity: fieldCapacity)
        var session: OpaquePointer?
        // SAFETY: callbacks and options are never freed. nghttp2 copies them, and the four allocation functions as
        // well.
        let template = SessionTemplate.shared
        func createSession(_ functions: UnsafeMutablePointer<nghttp2_mem>?) -> Int32 {
            options.isClient
                ? unsafe nghttp2_session_client_new3(
                    &session, template.callbacks, nil, template.clientOptions, functions)
                : unsafe nghttp2_session_server_new3(
                    &session, template.callbacks, nil, template.serverOptions, functions)
        }
        var functions = unsafe nghttp2_mem()
        if let memory { unsafe functions = memory.functions() }
        let status = memory == nil ? createSession(nil) : unsafe createSession(&functions)
        precondition(status == 0, "nghttp2 has no memory for a session")
        // SAFETY: a status of 0 means that `session` was set. `self` exists whenever nghttp2 runs.
        unsafe raw = session!
        unsafe nghttp2_session_set_user_data(raw, Unmanaged.passUnretained(self).toOpaque())
        sendSettings(options)
    }

    deinit {
        // Freeing an nghttp2 session does not close its streams, so we release the open ones here (HTTP2Session-H2).
        // SAFETY: the list contains what `adopt` retained. The owner may be partly destroyed already, so nothing is
        // notified. nghttp2_session_del calls no callbacks, and `raw` is not used after it (HTTP2Session-H4).
        while let stream = unsafe firstStream {
            unsafe forget(stream)
            unsafe stream.release()
        }
        // Buffers of nghttp2 that we hold must be released before their allocator is.
        receiver.trim()
        unsafe nghttp2_session_del(raw)
        unsafe fields.deallocate()
    }

    /// The open streams, as a linked list. It is only walked when the connection ends: nghttp2 finds streams by their
    /// number.
    // SAFETY: streams in the list are retained by `adopt`, and are removed by `forget` before they are released.
    private var firstStream: Unmanaged<HTTP2Stream>?

    /// Queues our SETTINGS frame, and sets the connection's flow-control window (stream 0), which SETTINGS can't
    /// change.
    private func sendSettings(_ options: Options) {
        var settings: [nghttp2_settings_entry] = []
        func set(_ id: nghttp2_settings_id, _ value: UInt32) {
            settings.append(nghttp2_settings_entry(settings_id: Int32(id.rawValue), value: value))
        }
        if let streams = options.maxConcurrentStreams {
            set(NGHTTP2_SETTINGS_MAX_CONCURRENT_STREAMS, min(streams, UInt32(Int32.max)))
        }
        set(NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE, UInt32(options.streamWindowBytes))
        set(NGHTTP2_SETTINGS_MAX_HEADER_LIST_SIZE, UInt32(options.maxHeaderListBytes))
        if options.isClient { set(NGHTTP2_SETTINGS_ENABLE_PUSH, 0) }
        // SAFETY: nghttp2 copies the entries.
        unsafe settings.withUnsafeBufferPointer { entries in
            _ = unsafe nghttp2_submit_settings(raw, 0, entries.baseAddress, entries.count)
        }
        unsafe nghttp2_session_set_local_window_size(raw, 0, 0, options.connectionWindowBytes)
    }

    // MARK: Bytes in and out

    /// Processes bytes from the peer and calls the stream handlers. Throws if the connection cannot continue. `produce`
    /// then still returns what nghttp2 wants to send about it (a GOAWAY).
    ///
    /// Returns how many bytes it has processed. If `isPausing` is set afterwards, call it again with the rest, even if
    /// that is empty.
    @discardableResult
    package func receive(_ bytes: ByteView) throws(HTTP2Failure) -> Int {
        isPausing = false
        guard !isAborted, !isDisconnected else { return bytes.count }
        isRunning = true
        defer { isRunning = false }
        // SAFETY: nghttp2 reads the bytes during the call and keeps no pointer to them.
        let consumed = unsafe bytes.withUnsafeBytes { source in
            unsafe nghttp2_session_mem_recv(
                raw, source.baseAddress?.assumingMemoryBound(to: UInt8.self), source.count)
        }
        if consumed < 0, !isAborted { throw failure(Int32(consumed)) }
        if unsafe nghttp2_session_want_write(raw) != 0 { reportOutput() }
        return consumed < 0 ? bytes.count : consumed
    }

    /// Appends frames to `buffer` until it has about `limit` bytes or 1,000 DATA frames. Returns whether there may
    /// be more to send.
    ///
    /// A body is copied once, from the stream to this buffer. By default, nghttp2 assembles DATA frames in a buffer of
    /// its own, which we would have to copy again. With the option NO_COPY it produces only the frame header and lets
    /// us append the payload.
    package func produce(into buffer: inout ByteBuffer, limit: Int) -> Bool {
        guard !isDisconnected else { return false }
        swap(&output, &buffer)
        isRunning = true
        defer {
            isRunning = false
            swap(&output, &buffer)
        }
        hasReportedOutput = false
        outputLimit = limit
        producedFrames = 0
        while output.count < limit {
            var bytes: UnsafePointer<UInt8>?
            // SAFETY: nghttp2 returns a pointer into its own buffer.
            let count = unsafe nghttp2_session_mem_send(raw, &bytes)
            guard count > 0, let start = unsafe bytes else {
                // Negative: out of memory. Zero: nothing left to send, or `sendBody` found the buffer full.
                return isOutputFull
            }
            // SAFETY: the bytes are valid until the next call of mem_send. They are copied before that.
            output.append(unsafe ByteView(unsafeStart: start, count: count))
        }
        return true
    }

    /// Whether the connection can be closed: there is nothing left to read or write.
    package var isOver: Bool {
        // SAFETY: `raw` is ours until `deinit`.
        unsafe nghttp2_session_want_read(raw) == 0 && nghttp2_session_want_write(raw) == 0
    }

    /// Notifies the owner, once until the next `produce`.
    func reportOutput() {
        guard !hasReportedOutput else { return }
        hasReportedOutput = true
        // SAFETY: we are inside a method of the session, so the owner exists; see `delegate`.
        unsafe delegate.sessionHasOutput(self)
    }

    /// Translates an nghttp2 error into a failure with the matching GOAWAY code.
    func failure(_ status: Int32) -> HTTP2Failure {
        // SAFETY: nghttp2 returns a constant string.
        let message = unsafe String(cString: nghttp2_strerror(status))
        let isFlood = status == NGHTTP2_ERR_FLOODED.rawValue || status == NGHTTP2_ERR_TOO_MANY_SETTINGS.rawValue
        let code: HTTP2ErrorCode = isFlood ? .enhanceYourCalm : .protocolError
        return HTTP2Failure(reason: lastErrorMessage.map { "\(message): \($0)" } ?? message, code: code)
    }

    // MARK: Streams

    /// Client only: opens a stream and sends the request's head.
    package func request(
        _ headers: HeaderList, hasBody: Bool, handler: any HTTP2StreamHandler
    ) throws(HTTP2Failure) -> HTTP2Stream {
        precondition(isClient, "a server opens no streams")
        guard !isDisconnected else { throw HTTP2Failure(reason: "the connection is gone", code: .cancel) }
        // SAFETY: if nghttp2 accepts the request, it stores two pointers to the stream. `adopt` then retains the stream
        // until it is closed. nghttp2 does not run in between.
        let stream = HTTP2Stream(id: Int32(unsafe nghttp2_session_get_next_stream_id(raw)), session: self)
        stream.handler = handler
        var provider = unsafe dataProvider(of: stream)
        let status = unsafe withFields(of: headers) { fields, count in
            let context = unsafe Unmanaged.passUnretained(stream).toOpaque()
            if !hasBody { return unsafe nghttp2_submit_request(raw, nil, fields, count, nil, context) }
            return unsafe nghttp2_submit_request(raw, nil, fields, count, &provider, context)
        }
        // nghttp2 returns the new stream's ID, or a negative error.
        guard status == stream.id else { throw failure(status) }
        if !hasBody { stream.isFinished = true }
        unsafe _ = adopt(stream)
        reportOutput()
        return stream
    }

    /// Server only: sends the head of a response. Unless `isEnd`, the body follows with the stream's `send` and
    /// `finish`.
    package func respond(on stream: HTTP2Stream, _ headers: HeaderList, isEnd: Bool) {
        // SAFETY: nghttp2 copies the fields.
        _ = unsafe withFields(of: headers) { fields, count in
            unsafe respond(on: stream, fields, count, isEnd: isEnd)
            return 0
        }
    }

    /// Sends the head of a response without copying its fields.
    package func respond(on stream: HTTP2Stream, _ headers: ImmortalHeaders, isEnd: Bool) {
        // SAFETY: the fields are never freed, and their flags tell nghttp2 not to copy them.
        unsafe respond(on: stream, headers.fields, headers.count, isEnd: isEnd)
    }

    /// SAFETY: `fields` must be valid until this method returns, or forever if their flags forbid copying.
    @unsafe
    private func respond(
        on stream: HTTP2Stream, _ fields: UnsafeMutablePointer<nghttp2_nv>, _ count: Int, isEnd: Bool
    ) {
        guard !stream.isClosed else { return }
        // SAFETY: nghttp2 stores the source of the provider, which is the stream. It is open, so it is retained until
        // nghttp2 closes it (HTTP2Session-H2).
        var provider = unsafe dataProvider(of: stream)
        let status =
            isEnd
            ? unsafe nghttp2_submit_response(raw, stream.id, fields, count, nil)
            : unsafe nghttp2_submit_response(raw, stream.id, fields, count, &provider)
        if isEnd { stream.isFinished = true }
        // This happens if our response has a field that HTTP/2 forbids. Without the reset, the peer would wait
        // indefinitely.
        if status != 0 { reset(stream, .internalError) }
        reportOutput()
    }

    /// Queues the stream's trailers. Returns false if it has none or nghttp2 rejects them.
    func submitTrailers(of stream: HTTP2Stream) -> Bool {
        if let immortal = stream.immortalTrailers {
            // SAFETY: as in `respond`.
            return unsafe nghttp2_submit_trailer(raw, stream.id, immortal.fields, immortal.count) == 0
        }
        guard let list = stream.trailers else { return false }
        // SAFETY: nghttp2 copies the fields.
        return unsafe withFields(of: list) { fields, count in
            unsafe nghttp2_submit_trailer(raw, stream.id, fields, count)
        } == 0
    }

    /// Tells nghttp2 that a deferred stream has something to send again.
    func resume(_ stream: HTTP2Stream) {
        stream.isDeferred = false
        // SAFETY: passes only the stream's number. For an unknown number, nghttp2 returns an error and does nothing.
        _ = unsafe nghttp2_session_resume_data(raw, stream.id)
        reportOutput()
    }

    /// Reopens the stream's flow-control window by `count` bytes.
    func consume(_ stream: HTTP2Stream, _ count: Int) {
        // SAFETY: as in `resume`.
        _ = unsafe nghttp2_session_consume_stream(raw, stream.id, count)
        reportOutput()
    }

    /// Queues an RST_STREAM frame for the stream.
    func reset(_ stream: HTTP2Stream, _ code: HTTP2ErrorCode) {
        // SAFETY: as in `resume`. The stream is closed and released when the frame has been sent.
        _ = unsafe nghttp2_submit_rst_stream(raw, UInt8(NGHTTP2_FLAG_NONE.rawValue), stream.id, code.rawValue)
        reportOutput()
    }

    /// Adds a stream to the open ones and retains it until it is closed. Returns the retained reference.
    ///
    ///     HTTP2Session-H2  The session retains a stream from its first header field until it is closed, and notifies
    ///         its handler of the close.
    @unsafe
    func adopt(_ stream: consuming HTTP2Stream) -> Unmanaged<HTTP2Stream> {
        openStreams += 1
        // SAFETY: `close` balances this retain. No other code changes the list meanwhile (HTTP2Session-H1).
        let retained = unsafe Unmanaged.passRetained(stream)
        let first = unsafe firstStream
        unsafe retained._withUnsafeGuaranteedRef { unsafe $0.next = first }
        unsafe first?._withUnsafeGuaranteedRef { unsafe $0.previous = retained }
        unsafe firstStream = retained
        return unsafe retained
    }

    /// Removes a stream from the list. The caller must then release the reference that `adopt` retained.
    ///
    /// SAFETY: callers check `isClosed` or take the stream from the list, so this runs once per stream. The neighbors
    /// are in the list as well, and therefore retained.
    @unsafe
    private func forget(_ retained: Unmanaged<HTTP2Stream>) {
        openStreams -= 1
        // SAFETY: the pointers are only compared. If a header block of this stream is being received, it is discarded.
        if let current = unsafe current, unsafe current.toOpaque() == retained.toOpaque() {
            unsafe self.current = nil
            receiver.drop()
        }
        unsafe retained._withUnsafeGuaranteedRef { stream in
            stream.isClosed = true
            // SAFETY: as above.
            let previous = unsafe stream.previous
            let next = unsafe stream.next
            if let previous = unsafe previous {
                unsafe previous._withUnsafeGuaranteedRef { unsafe $0.next = next }
            } else {
                unsafe firstStream = next
            }
            unsafe next?._withUnsafeGuaranteedRef { unsafe $0.previous = previous }
            // SAFETY: a stream outside the list has no neighbors.
            unsafe stream.previous = nil
            unsafe stream.next = nil
        }
    }

    /// Ends a stream: notifies its handler and releases it.
    ///
    /// SAFETY: `retained` must come from `adopt`. It is released once, at the end of this method, because the method
    /// returns early for closed streams.
    @unsafe
    func close(_ retained: Unmanaged<HTTP2Stream>, _ code: HTTP2ErrorCode) {
        guard unsafe !retained._withUnsafeGuaranteedRef({ $0.isClosed }) else { return }
        // SAFETY: as above.
        unsafe forget(retained)
        unsafe retained._withUnsafeGuaranteedRef { stream in
            outgoingBytes -= stream.outgoingBytes
            reportClosed(stream, code)
        }
        unsafe recycle(retained.takeRetainedValue())
    }

    private func reportClosed(_ stream: HTTP2Stream, _ code: HTTP2ErrorCode) {
        let handler = stream.handler
        stream.handler = nil
        handler?.stream(stream, closed: code)
    }

    /// Keeps a closed stream and its header list for reuse.
    private func recycle(_ stream: consuming HTTP2Stream) {
        if let list = stream.head.take() { receiver.recycle(list) }
        // `makeStream` skips it if a handler still has a reference.
        if spareStreams.count < Self.maxSpareStreams, stream.outgoing.capacity <= HTTP2Stream.smallBufferBytes {
            spareStreams.append(stream)
        }
    }

    /// Returns a new stream or a reused one. A spare stream that a handler still references is not reused.
    func makeStream(_ id: Int32) -> HTTP2Stream {
        while var spare = spareStreams.popLast() {
            guard isKnownUniquelyReferenced(&spare) else { continue }
            spare.renew(id: id)
            return spare
        }
        return HTTP2Stream(id: id, session: self)
    }

    /// Frees the memory kept for reuse. Called when the connection is idle.
    package func trim() {
        spareStreams = []
        receiver.trim()
    }

    /// Closes every open stream because the connection is lost. The owner calls this last. With a `limit`, it must
    /// repeat the call until `openStreams` is 0.
    ///
    ///     HTTP2Session-H4  After `closeAllStreams`, `receive` and `produce` do nothing, because nghttp2 still has
    ///         pointers to streams that may have been freed. For the same reason, `closeAllStreams` must not be called
    ///         from within `receive` or `produce`.
    package func closeAllStreams(_ code: HTTP2ErrorCode, limit: Int = .max) {
        precondition(
            !isRunning, "HTTP2Session-H4: the streams of a connection were closed from within one of its callbacks")
        isDisconnected = true
        let streamsToLeaveOpen = openStreams - limit
        // SAFETY: the streams in the list are retained by us, and not closed.
        while openStreams > streamsToLeaveOpen, let stream = unsafe firstStream { unsafe close(stream, code) }
    }

    // MARK: The connection as a whole

    /// Sends a PING, or acknowledges the peer's if `isReply`. The reply to ours reaches the delegate with the same
    /// payload.
    package func ping(_ payload: UInt64, isReply: Bool = false) {
        let flags = isReply ? NGHTTP2_FLAG_ACK : NGHTTP2_FLAG_NONE
        // SAFETY: nghttp2 copies the eight bytes.
        let bytes = unsafe withUnsafeBytes(of: payload.bigEndian) { unsafe [UInt8]($0) }
        unsafe bytes.withUnsafeBufferPointer { source in
            _ = unsafe nghttp2_submit_ping(raw, UInt8(flags.rawValue), source.baseAddress)
        }
        reportOutput()
    }

    /// Announces a shutdown with a first GOAWAY, which still allows streams that the peer is just opening.
    package func announceShutdown() {
        // SAFETY: `raw` is ours until `deinit`.
        unsafe nghttp2_submit_shutdown_notice(raw)
        reportOutput()
    }

    /// Rejects new streams. The open ones continue.
    package func goAway(_ code: HTTP2ErrorCode, debug: StaticString = "") {
        // SAFETY: a static string is never freed, and nghttp2 copies it anyway.
        let last = unsafe nghttp2_session_get_last_proc_stream_id(raw)
        unsafe nghttp2_submit_goaway(
            raw, UInt8(NGHTTP2_FLAG_NONE.rawValue), last, code.rawValue, debug.utf8Start, debug.utf8CodeUnitCount)
        reportOutput()
    }

    /// Sends a GOAWAY with the reason and ignores the peer from now on. The owner closes the connection after the next
    /// flush.
    ///
    ///     HTTP2Session-H3  After `abort`, the session ignores everything that the peer sends, and sends no more DATA.
    package func abort(_ code: HTTP2ErrorCode, debug: StaticString = "") {
        guard !isAborted else { return }
        goAway(code, debug: debug)
        isAborted = true
    }

    /// How many streams the peer allows us to open at once.
    package var peerMaxConcurrentStreams: Int {
        // SAFETY: `raw` is valid until `deinit`.
        Int(unsafe nghttp2_session_get_remote_settings(raw, NGHTTP2_SETTINGS_MAX_CONCURRENT_STREAMS))
    }

    // MARK: nghttp2's form of a header list

    /// Calls `body` with the list as an array of nghttp2 fields, and their count.
    ///
    /// SAFETY: the fields passed to `body` are valid until it returns. Their flags make nghttp2 copy them.
    @unsafe
    private func withFields(
        of list: HeaderList, _ body: (UnsafeMutablePointer<nghttp2_nv>, Int) -> Int32
    ) -> Int32 {
        if list.count > fieldCapacity {
            // SAFETY: no pointer to the array exists between two calls, and its elements need no deinitialization.
            unsafe fields.deallocate()
            fieldCapacity = list.count * 2
            unsafe fields = .allocate(capacity: fieldCapacity)
        }
        var index = 0
        for field in list {
            // SAFETY: the array has capacity for all fields. They point into the list, which exists until `body` has
            // returned.
            unsafe (fields + index).initialize(to: nghttp2_nv(field, flags: UInt8(NGHTTP2_NV_FLAG_NONE.rawValue)))
            index += 1
        }
        return withExtendedLifetime(list) { unsafe body(fields, index) }
    }

    /// Returns the callback and context through which nghttp2 asks for the stream's body.
    ///
    /// SAFETY: the pointer is not counted. Callers that pass it to nghttp2 must ensure that the stream outlives its
    /// use.
    @unsafe
    private func dataProvider(of stream: HTTP2Stream) -> nghttp2_data_provider {
        var provider = unsafe nghttp2_data_provider()
        unsafe provider.source.ptr = Unmanaged.passUnretained(stream).toOpaque()
        unsafe provider.read_callback = offerBody
        return unsafe provider
    }
}
