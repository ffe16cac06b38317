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
import Glibc
import Synchronization

/// A thread that runs one function.
///
/// SAFETY (`Sendable`): `thread` never changes, and `isJoined` is atomic.
package final class WorkerThread: Sendable {
    private let thread: pthread_t
    private let isJoined = Atomic(false)

    /// Transports the function to the new thread.
    private final class Work: Sendable {
        let body: @Sendable () -> Void
        init(_ body: @escaping @Sendable () -> Void) { self.body = body }
    }

    /// The system shows the first 15 bytes of the name in `top -H` and in debuggers.
    package init(named name: String, _ body: @escaping @Sendable () -> Void) {
        // A member cannot work without its threads, so stop with a message for the operator.
        guard let thread = Self.start(name, body) else {
            preconditionFailure(
                "the system could not create the thread \(name). Raise the limit on threads (ulimit -u)")
        }
        self.thread = thread
    }

    /// Starts a nonessential thread that's never joined. Returns false if it couldn't be created.
    package static func detach(named name: String, _ body: @escaping @Sendable () -> Void) -> Bool {
        guard let thread = start(name, body) else { return false }
        pthread_detach(thread)
        return true
    }

    /// Creates and names a thread, or returns nil on failure. Linux limits thread names to 15 bytes.
    private static func start(_ name: String, _ body: @escaping @Sendable () -> Void) -> pthread_t? {
        var created = pthread_t()
        let work = unsafe Unmanaged.passRetained(Work(body))
        // SAFETY: `work` was retained once, and the new thread releases it once.
        let status = unsafe pthread_create(
            &created, nil,
            { context in
                guard let context = unsafe context else { return nil }
                unsafe Unmanaged<Work>.fromOpaque(context).takeRetainedValue().body()
                return nil
            }, work.toOpaque())
        guard status == 0 else {
            // SAFETY: there's no thread that could release it.
            unsafe work.release()
            return nil
        }
        // SAFETY: the name is copied during the call.
        unsafe files_name_thread(created, String(name.prefix(15)))
        return created
    }

    // If `join` was not called, the thread continues, and the system frees its resources when it ends.
    deinit { if !isJoined.load(ordering: .acquiring) { pthread_detach(thread) } }

    /// Waits until the function has returned. May be called only once.
    package func join() {
        let wasJoined = isJoined.exchange(true, ordering: .acquiringAndReleasing)
        precondition(!wasJoined, "`join` was called twice")
        // The thread was neither joined nor detached, so it can be joined.
        pthread_join(thread, nil)
    }
}

/// Wakes a waiting thread. Waking it costs one system call on each side; with a condition variable, the woken thread
/// would make another one for the mutex.
///
/// SAFETY (`@safe`, `Sendable`): the system's semaphore has a fixed address, is allocated and destroyed only here, and
/// may be used by any thread.
@safe
package final class BinarySemaphore: @unchecked Sendable {
    private let semaphore: UnsafeMutablePointer<sem_t>
    /// Set by `signal` and cleared by the `wait` that consumes it, so the semaphore never counts higher than 1.
    private let isSignaled = Atomic(false)

    package init() {
        // SAFETY: it is initialized before another thread can see it.
        unsafe semaphore = .allocate(capacity: 1)
        unsafe sem_init(semaphore, 0, 0)
    }

    // SAFETY: a thread that waits or signals holds a reference to this object, so no thread uses it now.
    deinit {
        unsafe sem_destroy(semaphore)
        unsafe semaphore.deallocate()
    }

    /// Wakes the waiting thread. If no thread is waiting, the next `wait` returns immediately.
    package func signal() {
        // SAFETY: the semaphore exists as long as this object.
        if !isSignaled.exchange(true, ordering: .acquiringAndReleasing) { unsafe sem_post(semaphore) }
    }

    /// Waits for a signal, but not longer than `nanoseconds`. Returns whether there was one.
    package func wait(upTo nanoseconds: UInt64) -> Bool {
        let end = SystemClock.monotonicNanoseconds + nanoseconds
        let deadline = timespec(tv_sec: Int(end / 1_000_000_000), tv_nsec: Int(end % 1_000_000_000))
        // SAFETY: as in `signal`.
        while unsafe files_wait_until(semaphore, deadline) != 0 { if errno != EINTR { return false } }
        return isSignaled.exchange(false, ordering: .acquiringAndReleasing)
    }

    /// Waits for a signal, without a time limit.
    package func wait() {
        // SAFETY: as in `signal`. The call fails only if the handler of a Unix signal has interrupted it.
        while unsafe sem_wait(semaphore) != 0 {}
        _ = isSignaled.exchange(false, ordering: .acquiringAndReleasing)
    }
}
