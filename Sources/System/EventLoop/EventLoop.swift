// EventLoop.swift: serving many connections from one thread.
//
// A server with ten thousand clients can't afford a thread for each. Instead, a few threads each run an event loop,
// which waits on all of its connections at once and handles the ones that have data. Ours is built on libuv. We call
// one iteration of the loop a turn:
//
//     +----------------------------------------------------------------------+
//     |  timers       run the timers that are due                            |
//     |  finish       as below, for any work the timers created              |
//     |  wait         for a socket, a signal, another thread or a timer      |
//     |  read         every socket that has data, and call its handler       |
//     |  finish       1. process the batched work (`atEndOfTurn`)            |
//     |               2. flush each connection's output                      |
//     +-----------------------------------<----------------------------------+
//
// Output is buffered until the end of the turn, because a system call costs more than processing a request. If sixteen
// requests arrive together on a connection, we answer them with a single write, and each takes 1.3 us instead of 8.9.
// The write-ahead log (WAL) is batched the same way: a turn's writes are appended together and share one fsync.
//
// RULES    EventLoop-L1  Everything that belongs to a loop is used only on that loop's thread. Other threads send it
//              messages through a Mailbox, and `offload` moves slow work to other threads.
//          EventLoop-L2  A callback never blocks or writes to a socket. It marks the socket dirty, and the output is
//              flushed at the end of the turn.
//          EventLoop-L3  The two finish steps repeat until nothing is left or the turn has spent its budgets, which
//              limit its work and output (LongTurns.swift). The next turn then picks up the rest without waiting.
//          EventLoop-L6  `now` is never older than the input being handled: the clock is read after the input arrives.
//
// COST     An idle turn is one epoll_wait. A single request takes a read, a write and an epoll_wait, about 8 us.
// SHOWN BY  EventLoopTests
// READ NEXT  Socket.swift

internal import Bytes
internal import CUV
internal import SystemLibc
internal import Work

/// An object that collects work during a turn and processes it all at the end.
package protocol TurnParticipant: AnyObject {
    /// Called at the end of the turn, before the output of connections is written.
    func executeBatch()
}

/// An event loop for sockets, timers, signals and messages from other threads. Use it only on the thread that calls
/// `run` (EventLoop-L1).
///
/// SAFETY (`@safe`): `uv`, the three handles and the read buffer are allocated in `init` and freed in `deinit`, after
/// `close` has waited until libuv closed all handles of the loop (EventLoop-L5). In between they are used on one thread
/// (EventLoop-L1).
///
/// The loop is built on libuv, the most widely used portable event loop, which is as fast as using epoll directly in
/// our measurements. No other module sees its types. Its handles need two more rules:
///
///     EventLoop-L4  The memory of a libuv handle is freed only after libuv has reported that the handle is closed.
///         The handle retains its Swift owner until then, so the owner exists whenever a callback runs.
///     EventLoop-L5  A loop must be closed before its last reference is released. Otherwise its memory is leaked,
///         because libuv's handles still point to it.
@safe
package final class EventLoop {
    let uv: UnsafeMutablePointer<uv_loop_t>
    /// libuv runs a prepare handle just before it waits for I/O, and a check handle just after handling that I/O.
    private let prepare: UnsafeMutablePointer<uv_prepare_t>
    private let check: UnsafeMutablePointer<uv_check_t>
    /// Active while work is left over (see `skipWait`).
    private let idle: UnsafeMutablePointer<uv_idle_t>
    /// The objects to call at the end of this turn.
    private var participants: [any TurnParticipant] = []
    /// The sockets that have output to flush.
    private var dirtySockets: [Socket] = []
    var budgets = TurnBudgets()
    var deferredWork = DeferredWork()
    var stopwatch = TurnStopwatch()
    /// Offloaded work that's restricted to part of the thread pool (Offload.swift).
    var conversions = OffloadQueue(threads: 1)
    var lookups = DNSLookups()
    /// Whether the idle handle is active, so that the loop does not wait.
    private var skipsWait = false
    private var isStopping = false

    /// All sockets read into this buffer. Its content is valid until the read callback returns.
    let readBuffer: UnsafeMutableRawPointer
    /// The maximum number of bytes per read.
    package static let readBytes = 64 * 1024
    /// All sockets collect their output in this buffer, one socket at a time. Nil while it is in use.
    var scratch: ByteBuffer? = ByteBuffer(capacity: 64 * 1024)
    /// Timeouts for requests and connections; cheaper than a `Timer` for each.
    package private(set) var deadlines: TimingWheel!

    package init() {
        Signal.ignoreBrokenPipes()
        // SAFETY: freed in `deinit` (EventLoop-L5). libuv initializes each of them below before any other use.
        unsafe uv = .allocate(capacity: 1)
        unsafe prepare = .allocate(capacity: 1)
        unsafe check = .allocate(capacity: 1)
        unsafe idle = .allocate(capacity: 1)
        unsafe readBuffer = .allocate(byteCount: Self.readBytes, alignment: 16)
        let status = unsafe uv_loop_init(uv)
        precondition(status == 0, "libuv could not create an event loop: \(SystemError.text(status))")
        // SAFETY: callbacks run only during `run` and `close`, whose caller holds a reference to this object, so the
        // handles need not retain it.
        let context = unsafe Unmanaged.passUnretained(self).toOpaque()
        unsafe uv_prepare_init(uv, prepare)
        unsafe uv_check_init(uv, check)
        unsafe uv_idle_init(uv, idle)
        unsafe prepare.pointee.data = context
        unsafe check.pointee.data = context
        unsafe uv_prepare_start(prepare) { handle in
            unsafe Unmanaged<EventLoop>.fromOpaque(handle!.pointee.data).takeUnretainedValue().finishTimers()
        }
        unsafe uv_check_start(check) { handle in
            unsafe Unmanaged<EventLoop>.fromOpaque(handle!.pointee.data).takeUnretainedValue().finishReading()
        }
        deadlines = TimingWheel(on: self)
    }

    deinit {
        // If `close` was not called, timers and sockets may still exist and will use their handles, so leak the memory
        // (EventLoop-L5).
        guard deadlines == nil else { return }
        // SAFETY: after `close`, libuv has no handles on this loop and does not use this memory.
        unsafe uv.deallocate()
        unsafe prepare.deallocate()
        unsafe check.deallocate()
        unsafe idle.deallocate()
        unsafe readBuffer.deallocate()
    }

    /// Runs the loop until `stop` is called.
    package func run() {
        // SAFETY: `uv` exists until `deinit`, and the caller holds a reference to this object.
        _ = unsafe uv_run(uv, UV_RUN_DEFAULT)
        isStopping = false
    }

    /// Runs one turn, without waiting for events. For programs that do not run the loop all the time.
    package func runTurn() {
        // SAFETY: as in `run`.
        _ = unsafe uv_run(uv, UV_RUN_NOWAIT)
        isStopping = false
    }

    /// Makes `run` return at the end of this turn.
    package func stop() { isStopping = true }

    /// Since version 1.45, libuv runs timers at the end of its iteration. If a timer told libuv to stop right away, the
    /// timer's output would never be written, so we only pass the request on after finishing the collected work.
    private func stopIfRequested() {
        // SAFETY: as in `run`.
        if isStopping { unsafe uv_stop(uv) }
    }

    /// Closes all handles of this loop and frees its resources. The handlers of open sockets are notified that the
    /// sockets are closed. The loop cannot be used afterwards.
    package func close() {
        // SAFETY: uv_walk calls the function for each handle before it returns, with this object as the argument.
        unsafe uv_walk(
            uv,
            { handle, argument in
                guard let handle = unsafe handle, unsafe uv_is_closing(handle) == 0 else { return }
                let loop = unsafe Unmanaged<EventLoop>.fromOpaque(argument!).takeUnretainedValue()
                unsafe loop.closeWhileWalking(handle)
            }, Unmanaged.passUnretained(self).toOpaque())
        // SAFETY: as in `run`. uv_run returns zero when no handle and no request is left, so this waits for all close
        // callbacks and for work that other threads are still doing.
        while unsafe uv_run(uv, UV_RUN_DEFAULT) != 0 {}
        participants.removeAll()
        dirtySockets.removeAll()
        lookups = DNSLookups()
        deferredWork = DeferredWork()
        stopwatch = TurnStopwatch()
        deadlines = nil
        let status = unsafe uv_loop_close(uv)
        precondition(status == 0, "EventLoop-L4: a handle outlived its loop: \(SystemError.text(status))")
    }

    /// Closes one handle for `close`: directly if it's the loop's own, or else through its owner.
    private func closeWhileWalking(_ handle: UnsafeMutablePointer<uv_handle_t>) {
        if unsafe handle.pointee.type == UV_PREPARE || handle.pointee.type == UV_CHECK
            || handle.pointee.type == UV_IDLE
        {
            // SAFETY: these three handles are freed in `deinit`, after uv_run has closed them.
            unsafe uv_close(handle, nil)
        } else if let data = unsafe handle.pointee.data {
            // SAFETY: all other handles of this loop were created with `allocateHandle` and retain their owner until
            // the close callback (EventLoop-L4). This one is not closing yet.
            let owner = unsafe Unmanaged<AnyObject>.fromOpaque(data).takeUnretainedValue()
            (owner as? any HandleOwner)?.closeHandle()
        }
    }

    // MARK: Time

    /// Nanoseconds on a monotonic clock that is read when a turn begins and after each read of a socket.
    package var now: UInt64 {
        // libuv counts in milliseconds.
        // SAFETY: as in `run`. This reads a field of the loop.
        unsafe uv_now(uv) * 1_000_000
    }

    /// Call this after reading a socket, so `now` is never older than the input (EventLoop-L6). The process may have
    /// been paused for a minute since the turn began. With a stale clock, a leader would think it had just heard from
    /// its followers, and an expired lease or token would still look valid.
    func updateTime() {
        // SAFETY: as in `run`.
        unsafe uv_update_time(uv)
    }

    /// The same clock, read at this moment. For measuring intervals within a turn.
    package static var preciseNow: UInt64 { uv_hrtime() }

    /// Seconds since 1970 on the wall clock. For dates in responses and certificates, not for intervals.
    package static var calendarSeconds: Int64 {
        var time = uv_timeval64_t()
        // SAFETY: libuv fills the structure and keeps no pointer.
        _ = unsafe uv_gettimeofday(&time)
        return time.tv_sec
    }

    /// A time in seconds since 1970 in the format of HTTP, such as `Fri, 20 Nov 2026 10:14:16 GMT`.
    package static func httpDate(_ seconds: Int64 = calendarSeconds) -> String {
        var time = time_t(seconds)
        var parts = unsafe tm()
        var text = [CChar](repeating: 0, count: 40)
        // SAFETY: both functions use the variables only during the call.
        unsafe gmtime_r(&time, &parts)
        let length = unsafe strftime(&text, 40, "%a, %d %b %Y %H:%M:%S GMT", &parts)
        return String(decoding: text.prefix(length).map(UInt8.init), as: UTF8.self)
    }

    // MARK: The end of a turn

    /// Calls `participant.executeBatch()` at the end of this turn, or the next if this one is already ending and has
    /// spent its work budget. Don't register a participant again until it has been called (track that with a flag).
    package func atEndOfTurn(_ participant: any TurnParticipant) { participants.append(participant) }

    /// Adds a socket that has output. `Socket.wantsFlush` makes sure that each socket is added only once.
    func markDirty(_ socket: Socket) { dirtySockets.append(socket) }

    /// Runs after the timers. Also picks up whatever the previous turn postponed when its budget ran out.
    private func finishTimers() {
        if !deferredWork.isEmpty { runDeferredWork() }
        processAndFlush()
        measureTurn(hasWaited: false)
        stopIfRequested()
    }

    /// Runs after the sockets have been read.
    private func finishReading() {
        processAndFlush()
        measureTurn(hasWaited: true)
        stopIfRequested()
    }

    /// Processes batched work and flushes output until nothing is left or the budgets are spent (EventLoop-L3).
    private func processAndFlush() {
        var unfinishedSockets: [Socket] = []
        processCollectedWork()

        // Flushing a socket can trigger more work, which can produce more output. The budgets keep that from going on
        // forever.
        while !dirtySockets.isEmpty || (!participants.isEmpty && !budgets.work.isSpent) {
            var sockets = dirtySockets
            dirtySockets.removeAll()
            for socket in sockets where socket.isDirty {
                // Peer connections carry Raft's heartbeats, so they're flushed even if the output budget is spent.
                let mayWrite = socket.isPeerConnection || !budgets.output.isSpent
                let hasMoreOutput = !mayWrite || socket.flush()
                if hasMoreOutput { unfinishedSockets.append(socket) }
            }

            // Reuse the array's storage if we can.
            sockets.removeAll(keepingCapacity: true)
            if dirtySockets.isEmpty { swap(&dirtySockets, &sockets) }
            if !budgets.work.isSpent { processCollectedWork() }
        }

        // Carry the rest over to the next turn, which gets fresh budgets and mustn't wait for input.
        for socket in unfinishedSockets {
            if socket.isDirty { markDirty(socket) } else { socket.wantsFlush() }
        }
        budgets = TurnBudgets()
        skipWait(!unfinishedSockets.isEmpty || !participants.isEmpty || !deferredWork.isEmpty)
    }

    /// Calls the participants that registered with `atEndOfTurn`. They may register again meanwhile.
    private func processCollectedWork() {
        guard !participants.isEmpty else { return }
        count(work: Cost.request)
        var batch = participants
        participants.removeAll()
        for participant in batch { participant.executeBatch() }
        batch.removeAll(keepingCapacity: true)
        if participants.isEmpty { swap(&participants, &batch) }
    }

    /// If output is left, the next wait must return immediately. libuv does not wait while an idle handle is active.
    private func skipWait(_ shouldSkip: Bool) {
        guard shouldSkip != skipsWait else { return }
        skipsWait = shouldSkip
        if shouldSkip {
            // SAFETY: called during `run`, so the handle is open. Its callback does nothing.
            unsafe uv_idle_start(idle) { _ in }
        } else {
            unsafe uv_idle_stop(idle)
        }
    }
}

/// The owner of a libuv handle. Lets `EventLoop.close` close all remaining handles.
protocol HandleOwner: AnyObject {
    func closeHandle()
}

/// A libuv handle that calls a function. It belongs to a `Timer` or a `SignalWatch`. libuv's handle retains this object
/// but not its owner, which can therefore be released: its `deinit` closes the handle.
///
/// SAFETY (`@safe`): the handle is not used after `closeHandle`, which has an effect only once.
@safe
final class CallbackHandle: HandleOwner {
    private var action: () -> Void
    let memory: UnsafeMutableRawPointer
    private(set) var isClosed = false

    /// `initialize` must initialize a handle of `size` bytes.
    init(size: Int, _ action: @escaping () -> Void, initialize: (UnsafeMutableRawPointer) -> Void) {
        self.action = action
        // SAFETY: the memory has the size of the handle that is initialized in it, and `closeHandle` frees it.
        unsafe memory = allocateHandle(size)
        unsafe initialize(memory)
        unsafe retainOwner(self, in: memory)
    }

    /// Calls the function of the handle with this `data`.
    static func call(_ data: UnsafeMutableRawPointer?) {
        // SAFETY: an open handle retains this object (EventLoop-L4).
        unsafe Unmanaged<CallbackHandle>.fromOpaque(data!).takeUnretainedValue().action()
    }

    func closeHandle() {
        guard !isClosed else { return }
        isClosed = true
        action = {}
        // SAFETY: called once because of `isClosed`, on the loop's thread (EventLoop-L1).
        unsafe closeAndRelease(memory)
    }
}

/// Memory for a libuv handle (EventLoop-L4).
///
/// SAFETY: `size` must be the size of the handle's type. The caller initializes the handle before any other use.
@unsafe
func allocateHandle(_ size: Int) -> UnsafeMutableRawPointer {
    .allocate(byteCount: size, alignment: 16)
}

/// A new handle for a TCP socket or a Unix socket.
///
/// SAFETY: the caller makes the handle retain its owner, and closes it with `closeAndRelease`.
@unsafe
func makeStreamHandle(isUnix: Bool, on loop: EventLoop) -> UnsafeMutableRawPointer {
    let handle = unsafe allocateHandle(isUnix ? MemoryLayout<uv_pipe_t>.size : MemoryLayout<uv_tcp_t>.size)
    if isUnix {
        unsafe uv_pipe_init(loop.uv, handle.assumingMemoryBound(to: uv_pipe_t.self), 0)
    } else {
        unsafe uv_tcp_init(loop.uv, handle.assumingMemoryBound(to: uv_tcp_t.self))
    }
    return unsafe handle
}

/// Makes an initialized handle retain its owner. `data` is the first field of every handle type.
///
/// SAFETY: the close callback must release the owner exactly once. `closeAndRelease` does that.
@unsafe
func retainOwner(_ owner: AnyObject, in handle: UnsafeMutableRawPointer) {
    unsafe handle.assumingMemoryBound(to: uv_handle_t.self).pointee.data = Unmanaged.passRetained(owner).toOpaque()
}

/// Closes a handle. When libuv has finished, this frees the handle's memory and releases its owner.
///
/// SAFETY: the caller calls this once per handle, on the loop's thread, and does not use the handle afterwards. Each
/// owner has a flag for that. libuv does not use the handle after the callback.
@unsafe
func closeAndRelease(_ handle: UnsafeMutableRawPointer) {
    unsafe uv_close(handle.assumingMemoryBound(to: uv_handle_t.self)) { handle in
        guard let handle = unsafe handle else { return }
        if let data = unsafe handle.pointee.data { unsafe Unmanaged<AnyObject>.fromOpaque(data).release() }
        unsafe UnsafeMutableRawPointer(handle).deallocate()
    }
}
