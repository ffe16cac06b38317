// Signals.swift: handling SIGTERM and other signals on the event loop.
//
// Because a signal can interrupt a program at any instruction, a signal handler may do almost nothing safely. libuv's
// handler only writes a byte to a pipe. The event loop reads it and then calls our code, which may do anything.
//
// READ NEXT  Mailbox.swift

internal import CUV
internal import SystemLibc

/// The signals that a server handles.
package enum Signal: Int32, Sendable, CaseIterable {
    /// The terminal was closed. By convention, also a request to read configuration files again.
    case hangup = 1
    /// Ctrl-C was pressed.
    case interrupt = 2
    /// A request to shut down.
    case terminate = 15

    /// Whether this process ignores the signal, for example because nohup started it.
    package var isIgnored: Bool {
        let handler = signal(rawValue, SIG_IGN)
        signal(rawValue, handler)
        // SAFETY: we only compare the two function pointers' addresses.
        return unsafe unsafeBitCast(handler, to: Int.self) == unsafeBitCast(SIG_IGN, to: Int.self)
    }

    /// Makes writing to a closed socket return an error instead of ending the process. Each event loop calls this,
    /// because libuv does not use MSG_NOSIGNAL.
    static func ignoreBrokenPipes() { _ = signal(SIGPIPE, SIG_IGN) }
}

/// Receives a signal until the last reference to this object is released.
package final class SignalWatch {
    private let handle: CallbackHandle

    /// Calls `action` on the loop each time the process receives the signal.
    package init(_ signal: Signal, on loop: EventLoop, _ action: @escaping () -> Void) {
        // SAFETY: the memory has the size of this type of handle. The callback finds the function through the handle.
        handle = unsafe CallbackHandle(size: MemoryLayout<uv_signal_t>.size, action) { memory in
            let handle = unsafe memory.assumingMemoryBound(to: uv_signal_t.self)
            unsafe uv_signal_init(loop.uv, handle)
            unsafe uv_signal_start(
                handle, { handle, _ in unsafe CallbackHandle.call(handle!.pointee.data) }, signal.rawValue)
        }
    }

    deinit { handle.closeHandle() }
}
