// Timer.swift: precise timers.
//
// For events that must happen at regular or exact times: the periodic tick of the member, a batch that is written
// every hundred milliseconds, an attempt to reconnect. For timeouts that are usually canceled, TimingWheel.swift is a
// hundred times cheaper.
//
// READ NEXT  TimingWheel.swift

internal import CUV

/// Fires once or repeatedly. Stops when the last reference to it is released.
///
/// SAFETY (`@safe`): only libuv's close callback frees the handle. `deinit` or the end of the loop closes it. Timer is
/// not Sendable, so `deinit` runs on the loop's thread (EventLoop-L1).
@safe
package final class Timer {
    private let handle: CallbackHandle

    /// Creates a stopped timer. `action` is called on the loop when it fires.
    package init(on loop: EventLoop, _ action: @escaping () -> Void) {
        // SAFETY: the memory has the size of this type of handle.
        handle = unsafe CallbackHandle(size: MemoryLayout<uv_timer_t>.size, action) {
            unsafe uv_timer_init(loop.uv, $0.assumingMemoryBound(to: uv_timer_t.self))
        }
    }

    deinit { handle.closeHandle() }

    /// Fires after `nanoseconds`, then every `repeating` nanoseconds if that is not 0. Both are rounded up to
    /// milliseconds.
    package func start(after nanoseconds: UInt64, repeating: UInt64 = 0) {
        guard !handle.isClosed else { return }
        // SAFETY: not closed, so the handle exists.
        unsafe uv_timer_start(
            handle.memory.assumingMemoryBound(to: uv_timer_t.self), { unsafe CallbackHandle.call($0!.pointee.data) },
            Self.milliseconds(roundingUp: nanoseconds), Self.milliseconds(roundingUp: repeating))
    }

    private static func milliseconds(roundingUp nanoseconds: UInt64) -> UInt64 {
        (nanoseconds + 999_999) / 1_000_000
    }

    /// Stops the timer. It can be started again.
    package func stop() {
        guard !handle.isClosed else { return }
        // SAFETY: not closed, so the handle exists.
        unsafe uv_timer_stop(handle.memory.assumingMemoryBound(to: uv_timer_t.self))
    }
}
