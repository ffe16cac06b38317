// WorkerThread.swift: threads for blocking operations.
//
// An fsync blocks its thread for anywhere from 100 microseconds to a second, so each component that blocks (WAL fsyncs,
// page writes, trace files) gets its own thread. Swift's tasks aren't suitable, because they share a small thread pool.
// If the pool has two threads and two tasks block in `fdatasync`, nothing else can run.
//
//     owner                                  worker
//     adds work to a shared queue            semaphore.wait(upTo: ...)
//     semaphore.signal()  --------------->   takes ALL work from the queue, does it, waits again
//
// The semaphore is binary: if `signal` is called several times while the worker is busy, only one later `wait` returns
// immediately. No work is missed as long as the worker always takes everything from the queue, and the owner adds the
// work before it calls `signal`.
//
// READ NEXT  ChildProcess.swift

import CFiles
import Synchronization

/// A thread that runs one function.
///
/// SAFETY (`Sendable`): `thread` never changes, and `isJoined` is atomic.
package final class WorkerThread: Sendable {
    /// As much as a main thread usually gets. The default on macOS is 512 KiB, which isn't enough for a debug build to
    /// decode the most deeply nested message that we accept. Only the pages that a thread touches use memory.
    package static let stackBytes = 8 << 20

    private let thread: files_thread
    private let isJoined = Atomic(false)

    /// Transports the function to the new thread.
    private final class Work: Sendable {
        let body: @Sendable () -> Void
        init(_ body: @escaping @Sendable () -> Void) { self.body = body }
    }

    /// Linux shows the first 15 bytes of the name in `top -H` and in debuggers.
    package init(
        named name: String, stackBytes: Int = WorkerThread.stackBytes, _ body: @escaping @Sendable () -> Void
    ) {
        // A member cannot work without its threads, so stop with a message for the operator.
        guard let thread = Self.start(name, stackBytes, body) else {
            preconditionFailure(
                "the system could not create the thread \(name). Raise the limit on threads (ulimit -u)")
        }
        self.thread = thread
    }

    /// Starts a nonessential thread that's never joined. Returns false if it couldn't be created.
    package static func detach(named name: String, _ body: @escaping @Sendable () -> Void) -> Bool {
        guard let thread = start(name, stackBytes, body) else { return false }
        files_detach_thread(thread)
        return true
    }

    /// Creates and names a thread, or returns nil on failure. Linux limits thread names to 15 bytes.
    private static func start(
        _ name: String, _ stackBytes: Int, _ body: @escaping @Sendable () -> Void
    ) -> files_thread? {
        var created = files_thread()
        let work = unsafe Unmanaged.passRetained(Work(body))
        // SAFETY: `work` was retained once, and the new thread releases it once.
        let hasStarted = unsafe files_start_thread(
            &created, String(name.prefix(15)), stackBytes,
            { context in
                guard let context = unsafe context else { return nil }
                unsafe Unmanaged<Work>.fromOpaque(context).takeRetainedValue().body()
                return nil
            }, work.toOpaque())
        guard hasStarted else {
            // SAFETY: there's no thread that could release it.
            unsafe work.release()
            return nil
        }
        return created
    }

    // If `join` was not called, the thread continues, and the system frees its resources when it ends.
    deinit { if !isJoined.load(ordering: .acquiring) { files_detach_thread(thread) } }

    /// Waits until the function has returned. May be called only once.
    package func join() {
        let wasJoined = isJoined.exchange(true, ordering: .acquiringAndReleasing)
        precondition(!wasJoined, "`join` was called twice")
        // The thread was neither joined nor detached, so it can be joined.
        files_join_thread(thread)
    }
}

/// Wakes a waiting thread. On Linux, that costs one system call on each side. With a condition variable, the woken
/// thread would make another one for the mutex.
///
/// SAFETY (`@safe`, `Sendable`): the system's semaphore has a fixed address, is allocated and destroyed only here, and
/// may be used by any thread.
@safe
package final class BinarySemaphore: @unchecked Sendable {
    private let semaphore: OpaquePointer
    /// Set by `signal` and cleared by the `wait` that consumes it, so the semaphore never counts higher than 1.
    private let isSignaled = Atomic(false)

    package init() {
        // SAFETY: it is initialized before another thread can see it.
        unsafe semaphore = files_create_semaphore()
    }

    // SAFETY: a thread that waits or signals holds a reference to this object, so no thread uses it now.
    deinit { unsafe files_destroy_semaphore(semaphore) }

    /// Wakes the waiting thread. If no thread is waiting, the next `wait` returns immediately.
    package func signal() {
        // SAFETY: the semaphore exists as long as this object.
        if !isSignaled.exchange(true, ordering: .acquiringAndReleasing) { unsafe files_post_semaphore(semaphore) }
    }

    /// Waits for a signal, but not longer than `nanoseconds`. Returns whether there was one.
    package func wait(upTo nanoseconds: UInt64) -> Bool {
        var timeout = nanoseconds
        // SAFETY: as in `signal`.
        guard unsafe files_wait_for_semaphore(semaphore, &timeout) else { return false }
        return isSignaled.exchange(false, ordering: .acquiringAndReleasing)
    }

    /// Waits for a signal, without a time limit.
    package func wait() {
        // SAFETY: as in `signal`.
        unsafe files_wait_for_semaphore(semaphore, nil)
        _ = isSignaled.exchange(false, ordering: .acquiringAndReleasing)
    }
}
