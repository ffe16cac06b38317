// Socket.swift: a connection on an event loop.
//
// A socket moves bytes between the kernel and a handler, which interprets them:
//
//     kernel --> read buffer of the loop --> handler: received        one buffer for all connections
//     kernel <-- scratch buffer          <-- handler: produce         one buffer for all connections
//                   |
//                   +--> unsent: bytes that the kernel did not accept    only if the peer reads slowly
//
// An idle connection therefore needs no buffers, which keeps the memory for ten thousand connections small.
//
// The socket applies backpressure by only asking the handler for output when the kernel can accept more. Until `unsent`
// drains, output stays in the handler's own queues, and the handler stops producing when they're full. A slow reader
// therefore only slows down its own connection.
//
// RULES    EventLoop-K1  The bytes passed to `received` are valid until it returns.
//          EventLoop-K2  `produce` is called only at the end of a turn, and never while the kernel has not accepted
//              earlier output.
//          EventLoop-K3  `socketClosed` is the last call to the handler. It comes exactly once, and never from within
//                        `close`.
//          EventLoop-K4  At most one asynchronous write is in progress, and `unsent` does not change during it.
//
// SHOWN BY  SocketTests
// READ NEXT  LongTurns.swift

package import Bytes
internal import CUV
import Containers
internal import SystemLibc
internal import Work

/// Receives the events and the bytes of a connection.
package protocol SocketHandler: AnyObject {
    /// A connection opened with `Socket.connect` is established.
    func socketConnected(_ socket: Socket)
    /// `bytes` is valid until this function returns (EventLoop-K1).
    func socket(_ socket: Socket, received bytes: ByteView)
    /// The peer has closed its direction: no more bytes will arrive.
    func socketReachedEnd(_ socket: Socket)
    /// Append about `limit` bytes to `output`, and return whether there is more (EventLoop-K2).
    func socket(_ socket: Socket, produce output: inout ByteBuffer, limit: Int) -> Bool
    /// The socket is closed. `error` is the reason, or nil if we closed it ourselves (EventLoop-K3).
    func socketClosed(_ socket: Socket, error: SystemError?)
}

extension SocketHandler {
    /// Handlers of accepted connections do not need this.
    package func socketConnected(_ socket: Socket) {}
}

/// A TCP or Unix stream socket on an event loop.
///
/// SAFETY (`@safe`): the handle is created in `init` and retains this object. Its close callback frees it and releases
/// this object, so both exist in every callback (EventLoop-L4). This object may exist longer than the handle, so all
/// code that uses the handle checks `isClosing` first, or is called from a callback of the handle.
@safe
package final class Socket: HandleOwner {
    /// How much output a connection may write per turn, in bytes. Large enough to use a fast network, small enough to
    /// be fair to the others.
    package static let flushBytes = 256 * 1024
    /// How much input is discarded after `finish`.
    private static let lingerBytes = 4 * 1024 * 1024
    /// How long the socket waits after its last output until the peer closes the connection.
    private static let lingerNanoseconds: UInt64 = 1_000_000_000
    /// How often we check, after `finish`, that the peer is still reading. The second check without progress closes the
    /// socket.
    private static let stallNanoseconds: UInt64 = 30_000_000_000
    /// How long a connection may be silent before the kernel sends keepalive probes.
    private static let keepaliveSeconds: UInt32 = 30

    /// Set to nil when the socket is closed, which releases the handler.
    package var handler: (any SocketHandler)?
    /// Called with the number of bytes we had to buffer after a partial write, and with 0 once they're written.
    package var reportUnsent: ((Int) -> Void)?
    /// The loop that this socket belongs to.
    package let loop: EventLoop
    /// The address of the peer.
    package private(set) var peer: SocketAddress
    private let handle: UnsafeMutableRawPointer
    /// Output that the kernel hasn't accepted yet.
    private var unsent = ByteBuffer()
    /// libuv's request to write `unsent`, or nil if no write is in progress.
    private var pendingWrite: UnsafeMutablePointer<uv_write_t>?
    /// Whether the handler has output for the end of this turn.
    private(set) var isDirty = false
    /// Whether it carries Raft's messages, which must not queue after the requests of clients (LongTurns.swift).
    package var isPeerConnection = false {
        didSet { limitUnsentBytes() }
    }
    /// Whether the socket is in the list of those that the next turn reads first (LongTurns.swift).
    private var isReadDeferred = false
    /// Processes the rest of the last read.
    private var postponed: (() -> Void)?
    /// Whether we want input. This stays true while a read is deferred.
    private var isReading = false
    private var isConnected: Bool
    /// Set by `close`. The handle must not be used any more.
    private var isClosing = false
    /// Set by `finish`. The socket is closed after the remaining output was sent.
    private var isFinishing = false
    /// Whether we have shut down our direction.
    private var hasShutDown = false
    /// The number of bytes discarded since `finish`.
    private var discardedBytes = 0
    /// Why the socket was closed, kept until we notify the handler.
    private var error: SystemError?
    /// After `finish`, the timeout that closes the socket if the peer stalls.
    private var lingerDeadline: Deadline?
    /// The size of the remaining output when `lingerDeadline` was last armed.
    private var lingeringBytes = Int.max
    /// When the kernel last accepted output. Used to detect clients that read too slowly.
    package private(set) var lastWriteProgress: UInt64

    /// The handle, with the type that libuv's stream functions expect.
    private var stream: UnsafeMutablePointer<uv_stream_t> {
        // SAFETY: only the type changes. Code that uses the pointer checks `isClosing` first.
        unsafe handle.assumingMemoryBound(to: uv_stream_t.self)
    }

    init(on loop: EventLoop, isUnix: Bool, peer: SocketAddress, isConnected: Bool) {
        self.loop = loop
        self.peer = peer
        self.isConnected = isConnected
        lastWriteProgress = loop.now
        // SAFETY: the handle retains this object, and `close` frees it.
        unsafe handle = makeStreamHandle(isUnix: isUnix, on: loop)
        unsafe retainOwner(self, in: handle)
    }

    // MARK: Opening

    /// Starts connecting. The handler then receives `socketConnected`, or `socketClosed` with an error. Without
    /// a `source`, the system chooses the address of this end.
    package static func connect(
        to address: SocketAddress, from source: SocketAddress? = nil, on loop: EventLoop, handler: any SocketHandler
    ) -> Socket {
        let socket = Socket(on: loop, isUnix: address.unixPath != nil, peer: address, isConnected: false)
        socket.handler = handler
        let request = UnsafeMutablePointer<uv_connect_t>.allocate(capacity: 1)
        let onConnect: uv_connect_cb = { request, status in
            // SAFETY: libuv calls this once, before the close callback of the handle, and does not use the request
            // afterwards.
            let stream = unsafe request!.pointee.handle!
            unsafe request!.deallocate()
            let socket = unsafe Unmanaged<Socket>.fromOpaque(stream.pointee.data).takeUnretainedValue()
            socket.finishConnecting(status)
        }
        var status: Int32 = 0
        if let path = address.unixPath {
            unsafe uv_pipe_connect(request, socket.handle.assumingMemoryBound(to: uv_pipe_t.self), path, onConnect)
        } else {
            let tcp = unsafe socket.handle.assumingMemoryBound(to: uv_tcp_t.self)
            if let source { status = unsafe source.withSockaddr { unsafe uv_tcp_bind(tcp, $0, 0) } }
            if status == 0 {
                status = unsafe address.withSockaddr { unsafe uv_tcp_connect(request, tcp, $0, onConnect) }
            }
        }
        if status != 0 {
            // SAFETY: libuv did not accept the request, so no callback will free it.
            unsafe request.deallocate()
            socket.close(because: SystemError(call: "connect", subject: "\(address)", code: status))
        }
        return socket
    }

    private func finishConnecting(_ status: Int32) {
        guard !isClosing else { return }
        if status != 0 {
            close(because: SystemError(call: "connect", subject: "\(peer)", code: status))
            return
        }
        isConnected = true
        setTCPOptions()
        handler?.socketConnected(self)
        if isDirty { loop.markDirty(self) }
    }

    /// Initializes this socket with a connection that `listener` has received.
    func accept(from listener: UnsafeMutablePointer<uv_stream_t>) -> Int32 {
        // SAFETY: the listener calls this with its own open handle, immediately after creating this socket.
        let status = unsafe uv_accept(listener, stream)
        if status == 0 { finishAccepting() }
        return status
    }

    /// Configures an accepted connection and records its peer's address.
    private func finishAccepting() {
        setTCPOptions()
        guard unsafe stream.pointee.type == UV_TCP else { return }
        // SAFETY: the handle is new and open.
        let peer = unsafe SocketAddress { address, length in
            unsafe uv_tcp_getpeername(handle.assumingMemoryBound(to: uv_tcp_t.self), address, &length)
        }
        if let peer { self.peer = peer }
    }

    /// Disables Nagle's algorithm so small writes aren't delayed, and enables keepalives to detect a vanished peer.
    private func setTCPOptions() {
        guard unsafe stream.pointee.type == UV_TCP else { return }
        let tcp = unsafe handle.assumingMemoryBound(to: uv_tcp_t.self)
        unsafe uv_tcp_nodelay(tcp, 1)
        // SAFETY: called when the connection is established, before it can be closed.
        unsafe uv_tcp_keepalive(tcp, 1, Self.keepaliveSeconds)
    }

    /// Keeps the kernel from queuing megabytes that it can't send yet. On a slow link, a heartbeat would wait seconds
    /// behind them, and we'd see so little progress that the peer would look dead. Bytes in flight aren't limited.
    private func limitUnsentBytes() {
        guard !isClosing else { return }
        var descriptor: uv_os_fd_t = -1
        var limit = Int32(Self.flushBytes)
        // SAFETY: the socket isn't closing, so the handle exists. The kernel copies `limit`. For a Unix socket, the
        // call fails and changes nothing.
        unsafe uv_fileno(handle.assumingMemoryBound(to: uv_handle_t.self), &descriptor)
        unsafe setsockopt(
            descriptor, Int32(IPPROTO_TCP), TCP_NOTSENT_LOWAT, &limit, socklen_t(MemoryLayout<Int32>.size))
    }

    // MARK: Reading

    /// Starts or resumes passing input to the handler.
    package func startReading() {
        guard !isReading, !isClosing else { return }
        isReading = true
        if postponed == nil { awaitInput() }
    }

    /// Has libuv watch the socket. For each read, it calls one function to get a buffer and another with the result.
    private func awaitInput() {
        // SAFETY: the callers have checked that the socket is not closing, so the handle exists. The callbacks find
        // this object through it (EventLoop-L4).
        unsafe uv_read_start(
            stream,
            { handle, _, buffer in
                // SAFETY: all sockets of a loop share one buffer. libuv fills it and calls the second function before
                // it asks for a buffer again.
                let socket = unsafe Unmanaged<Socket>.fromOpaque(handle!.pointee.data).takeUnretainedValue()
                unsafe buffer!.pointee.base = socket.loop.readBuffer.assumingMemoryBound(to: CChar.self)
                // Without a buffer, libuv does not read, and reports UV_ENOBUFS.
                unsafe buffer!.pointee.len = socket.mustDeferRead() ? 0 : EventLoop.readBytes
            },
            { stream, count, _ in
                let socket = unsafe Unmanaged<Socket>.fromOpaque(stream!.pointee.data).takeUnretainedValue()
                if count == Int(UV_ENOBUFS.rawValue) { socket.deferRead() } else { socket.finishRead(count) }
            })
    }

    /// Stops reading. The kernel's buffer then fills up, which makes the peer stop sending.
    package func pauseReading() {
        guard isReading, !isClosing else { return }
        isReading = false
        // SAFETY: not closing, so the handle exists.
        unsafe uv_read_stop(stream)
    }

    /// Whether to read this socket in the next turn, because this one has read enough.
    private func mustDeferRead() -> Bool {
        if loop.stopwatch.firstRead == nil { loop.stopwatch.firstRead = loop.now }
        return isPeerConnection ? loop.budgets.peerInput.isSpent : loop.budgets.input.isSpent
    }

    /// Charges the input budget for this kind of connection.
    private func spend(_ units: Int) {
        if isPeerConnection { loop.budgets.peerInput.spend(units) } else { loop.budgets.input.spend(units) }
    }

    /// Queues the socket to be read in a later turn, and stops watching it until then. Otherwise, with over a thousand
    /// readable sockets, libuv would poll them all dozens of times per turn.
    private func deferRead() {
        // A heartbeat must not queue behind clients. libuv reports the socket again in the next turn.
        if isPeerConnection, postponed == nil { return }
        if !exchange(&isReadDeferred, with: true) { loop.deferredWork.sockets.append(self) }
        // SAFETY: libuv calls this, or `postpone` for a socket that is not closing, so the handle exists.
        unsafe uv_read_stop(stream)
    }

    /// Calls `resume` in a later turn, and reads nothing until then. For a handler that has kept a part of its input.
    package func postpone(_ resume: @escaping () -> Void) {
        guard !isClosing else { return }
        postponed = resume
        deferRead()
    }

    /// Resumes what an earlier turn deferred: the handler's postponed input if there is any, or else a read.
    func catchUp() {
        isReadDeferred = false
        if let resume = postponed.take() {
            resume()
            if postponed == nil, isReading, !isClosing { awaitInput() }
            return
        }
        guard isReading, !isClosing else { return }
        awaitInput()

        // Read right away, ahead of the sockets that libuv will report, and translate the result to libuv's convention.
        let count = receive()
        if count == 0 {
            finishRead(Int(SystemError.endOfFile))
        } else if count > 0 || errno != EAGAIN {
            finishRead(count > 0 ? count : -Int(errno))
        }
    }

    /// Handles the result of a read: a byte count, 0 if there was no data, or a negative libuv error (including EOF).
    private func finishRead(_ count: Int) {
        guard !isClosing, count != 0 else { return }
        loop.updateTime()
        // EOF or an error usually means tearing down the connection, which we charge as two requests.
        spend(count > 0 ? Cost.systemCall : 2 * Cost.request)
        if count > 0 {
            // Charge for the bytes afterwards, or the handler might find the budget spent before it has parsed them.
            defer { spend(Cost.parsing(bytes: count)) }
            if isFinishing {
                discard(count)
                return
            }
            // SAFETY: libuv has written `count` bytes to the buffer, and nothing else uses it until this function
            // returns (EventLoop-K1).
            let bytes = unsafe ByteView(unsafeStart: loop.readBuffer, count: count)
            handler?.socket(self, received: bytes)
            unsafe Poison.fill(loop.readBuffer, count: count)
        } else if count == Int(SystemError.endOfFile) {
            pauseReading()
            // The peer has finished sending. If we have too, the connection is done.
            if hasShutDown { close() } else if !isFinishing { handler?.socketReachedEnd(self) }
        } else {
            close(because: SystemError(call: "read", subject: "\(peer)", code: Int32(count)))
        }
    }

    /// Reads into the loop's buffer without blocking or going through libuv. Returns the result of `recv(2)`.
    private func receive() -> Int {
        var descriptor: uv_os_fd_t = -1
        // SAFETY: the caller has checked that the socket is not closing, so the handle and its descriptor are open.
        // `recv` writes at most `readBytes` bytes to the shared buffer, which nothing else uses between two reads.
        unsafe uv_fileno(handle.assumingMemoryBound(to: uv_handle_t.self), &descriptor)
        return unsafe recv(descriptor, loop.readBuffer, EventLoop.readBytes, Int32(MSG_DONTWAIT))
    }

    /// Drops input that arrives after `finish`, and closes the socket if there's too much of it.
    private func discard(_ count: Int) {
        discardedBytes += count
        if discardedBytes > Self.lingerBytes { close() }
    }

    // MARK: Writing

    /// Requests that the handler's output be written at the end of this turn. May be called repeatedly.
    package func wantsFlush() {
        guard !isDirty, !isClosing else { return }
        isDirty = true
        if isConnected { loop.markDirty(self) }
    }

    /// Writes output of the handler. Returns true if there is more for the next turn.
    func flush() -> Bool {
        isDirty = false
        // SAFETY: `pendingWrite` is only compared with nil. It is set while a write is in progress (EventLoop-K4).
        guard !isClosing, unsafe pendingWrite == nil, !hasShutDown, let handler, var output = loop.scratch.take() else {
            return false
        }

        // Collect the output in the loop's shared buffer and write it. If the kernel only takes part of it,
        // `finishWrite` will request the next flush.
        var hasMore = handler.socket(self, produce: &output, limit: Self.flushBytes)
        loop.budgets.output.spend(Cost.systemCall, bytes: output.count)
        // The handler may have closed the socket in `produce`.
        if !isClosing, !output.isEmpty { hasMore = write(output.view) && hasMore }
        // Hand the buffer back, shrinking it if a large message made it grow.
        output.removeAll()
        output.shrink(to: 2 * Self.flushBytes)
        loop.scratch = consume output
        if isFinishing, !hasMore, unsafe pendingWrite == nil, !isClosing { shutDownOutput() }
        return hasMore && !isClosing
    }

    /// Writes as much as the kernel accepts right now and queues the rest. Returns true if it accepted everything.
    private func write(_ bytes: ByteView) -> Bool {
        let written = unsafe bytes.withUnsafeBytes { raw in
            // SAFETY: `flush` checked that the socket is not closing. uv_try_write makes one system call, reads the
            // bytes and keeps no pointer. `bytes` is not empty, so it has an address.
            var buffer = unsafe uv_buf_t(
                base: UnsafeMutablePointer(mutating: raw.baseAddress!.assumingMemoryBound(to: CChar.self)),
                len: raw.count)
            return Int(unsafe uv_try_write(stream, &buffer, 1))
        }
        if written == bytes.count {
            lastWriteProgress = loop.now
            return true
        }
        if written < 0, written != Int(UV_EAGAIN.rawValue) {
            close(because: SystemError(call: "write", subject: "\(peer)", code: Int32(written)))
            return false
        }

        // The kernel's buffer is full. Copy the rest, because other sockets will reuse the buffer that `bytes` is in.
        if written > 0 { lastWriteProgress = loop.now }
        unsent.append(bytes.dropFirst(max(written, 0)))
        reportUnsent?(unsent.count)
        guard !isClosing else { return false }
        writeUnsent()
        return false
    }

    /// Lets libuv write `unsent` as soon as the kernel accepts more.
    private func writeUnsent() {
        let request = UnsafeMutablePointer<uv_write_t>.allocate(capacity: 1)
        // SAFETY: the callback frees the request. libuv calls it once, before the close callback of the handle, with an
        // error if the socket is closed first.
        unsafe pendingWrite = request
        let status = unsafe unsent.view.withUnsafeBytes { raw in
            // SAFETY: the address stays valid, because `unsent` does not change until the callback (EventLoop-K4), and
            // the handle retains this object, which owns `unsent`, at least until then.
            var buffer = unsafe uv_buf_t(
                base: UnsafeMutablePointer(mutating: raw.baseAddress!.assumingMemoryBound(to: CChar.self)),
                len: raw.count)
            return unsafe uv_write(request, stream, &buffer, 1) { request, status in
                let stream = unsafe request!.pointee.handle!
                unsafe request!.deallocate()
                let socket = unsafe Unmanaged<Socket>.fromOpaque(stream.pointee.data).takeUnretainedValue()
                socket.finishWrite(status)
            }
        }
        if status != 0 {
            // SAFETY: libuv did not accept the request, so no callback will free it.
            unsafe request.deallocate()
            unsafe pendingWrite = nil
            close(because: SystemError(call: "write", subject: "\(peer)", code: status))
        }
    }

    /// Called when the write of `unsent` completes or fails. On success, the handler may produce more output.
    private func finishWrite(_ status: Int32) {
        // SAFETY: the callback has already freed the request, so only clear the pointer.
        unsafe pendingWrite = nil
        unsent = ByteBuffer()
        reportUnsent?(0)
        guard !isClosing else { return }
        if status != 0 {
            close(because: SystemError(call: "write", subject: "\(peer)", code: status))
            return
        }
        lastWriteProgress = loop.now
        wantsFlush()
    }

    /// The number of bytes waiting because the peer reads too slowly, otherwise 0.
    package var queuedBytes: Int {
        // SAFETY: while a write is in progress the handle exists, because the close callback comes after that of the
        // write.
        unsafe pendingWrite == nil ? 0 : unsafe uv_stream_get_write_queue_size(stream)
    }

    // MARK: Closing

    /// Writes the remaining output, shuts down our direction, waits for the peer to do the same, and closes the socket.
    /// Output is lost only if the peer reads nothing for a minute.
    ///
    /// A socket that is closed with unread input makes the kernel reset the connection, and the peer may never receive
    /// our last message (a GOAWAY frame or an HTTP error). After the shutdown, further input is therefore discarded
    /// until the peer closes, for at most a second.
    package func finish() {
        guard !isFinishing, !isClosing else { return }
        isFinishing = true
        startReading()
        wantsFlush()
        let deadline = Deadline()
        deadline.action = { [weak self] in self?.closeIfStalled() }
        lingerDeadline = deadline
        loop.deadlines.arm(deadline, after: Self.stallNanoseconds)
    }

    /// Closes the socket, unless output is left and the peer has read some of it.
    private func closeIfStalled() {
        let remaining = queuedBytes
        let isPeerReading = remaining < lingeringBytes || loop.now - lastWriteProgress < Self.stallNanoseconds
        guard !hasShutDown, isPeerReading, let lingerDeadline else { return close() }
        lingeringBytes = remaining
        loop.deadlines.arm(lingerDeadline, after: Self.stallNanoseconds)
    }

    /// Half-closes the connection, and gives the peer `lingerNanoseconds` to close its side.
    private func shutDownOutput() {
        guard !hasShutDown else { return }
        hasShutDown = true
        if let lingerDeadline { loop.deadlines.arm(lingerDeadline, after: Self.lingerNanoseconds) }
        let request = UnsafeMutablePointer<uv_shutdown_t>.allocate(capacity: 1)
        // SAFETY: `flush` checked that the socket is not closing. The callback comes exactly once and frees the
        // request.
        let status = unsafe uv_shutdown(request, stream) { request, _ in unsafe request!.deallocate() }
        if status != 0 {
            // SAFETY: libuv did not accept the request, so no callback will free it.
            unsafe request.deallocate()
            close()
        }
    }

    /// Closes the socket immediately. Unsent output is lost. The handler is notified soon afterwards (EventLoop-K3).
    package func close(because error: SystemError? = nil) {
        guard !isClosing else { return }
        isClosing = true
        postponed = nil
        self.error = error
        if let lingerDeadline { loop.deadlines?.cancel(lingerDeadline) }
        lingerDeadline = nil
        // SAFETY: called once because of `isClosing`, on the loop's thread (EventLoop-L1). libuv does not use the
        // handle after this callback, which frees it and releases the reference made by `retainOwner`.
        unsafe uv_close(handle.assumingMemoryBound(to: uv_handle_t.self)) { handle in
            let data = unsafe handle!.pointee.data!
            let socket = unsafe Unmanaged<Socket>.fromOpaque(data).takeRetainedValue()
            unsafe UnsafeMutableRawPointer(handle!).deallocate()
            socket.reportClosed()
        }
    }

    private func reportClosed() {
        let handler = self.handler
        self.handler = nil
        handler?.socketClosed(self, error: error)
    }

    func closeHandle() { close() }
}
