// Offload.swift: runs slow functions on other threads.
//
// Hashing a password takes fifty milliseconds, and an RSA signature takes one. On the event loop, all clients would
// have to wait for them. `offload` runs such a function on one of libuv's four threads, and passes its result to a
// function on the loop.
//
// Converting a client's message to or from JSON can take a tenth of a second. If conversions used all the threads, TLS
// handshakes, logins and snapshots would wait, so only one runs at a time. DNS lookups can block for far longer, and
// don't use this pool at all.
//
// READ NEXT  DNSLookups.swift

internal import Bytes
internal import CUV
import Containers

extension EventLoop {
    /// Runs `work` on another thread, then calls `done` with its result on this loop. `EventLoop.close` waits for both.
    package func offload<Result: Sendable>(
        _ work: @escaping @Sendable () -> Result, then done: @escaping (Result) -> Void
    ) {
        // libuv's callbacks can't be generic, so the job hides the result's type: `work` captures the result in
        // `finish`.
        let job = OffloadedJob(work: {}, finish: {})
        job.work = { [unowned(unsafe) job] in
            let result = work()
            // SAFETY: the request below retains the job until its second callback, and this runs in the first one.
            // `done` is passed to the pool's thread and back, but is not called there.
            unsafe job.finish = { done(result) }
        }
        // SAFETY: the second callback frees the request and releases the job. libuv calls it exactly once, on the
        // loop's thread, even if the loop is closing, because `EventLoop.close` waits for it.
        let request = UnsafeMutablePointer<uv_work_t>.allocate(capacity: 1)
        unsafe request.pointee.data = Unmanaged.passRetained(job).toOpaque()
        let status = unsafe uv_queue_work(
            uv, request,
            { request in
                unsafe Unmanaged<OffloadedJob>.fromOpaque(request!.pointee.data).takeUnretainedValue().work()
            },
            { request, status in
                let job = unsafe Unmanaged<OffloadedJob>.fromOpaque(request!.pointee.data).takeRetainedValue()
                unsafe request!.deallocate()
                // The status is an error only if the work was canceled before it began. Then there is no result.
                if status == 0 { job.finish() }
            })
        precondition(status == 0, "libuv could not start work on another thread: \(SystemError.text(status))")
    }

    /// Like `offload`, for converting a client's message. Conversions run one at a time, round-robin by connection.
    package func offloadConversion<Result: Sendable>(
        of connection: AnyObject, _ work: @escaping @Sendable () -> Result, then done: @escaping (Result) -> Void
    ) {
        let begin = { [unowned self] in
            offload(work) { [unowned self] result in
                conversions.inProgress -= 1
                startNextConversion()
                done(result)
            }
        }
        conversions.waiting.append(begin, of: ObjectIdentifier(connection))
        startNextConversion()
    }

    private func startNextConversion() {
        guard let start = conversions.next() else { return }
        start()
    }
}

/// A queue of jobs that may only occupy a limited number of the pool's threads.
struct OffloadQueue {
    let threads: Int
    var waiting = FairQueue<ObjectIdentifier, () -> Void>()
    var inProgress = 0

    init(threads: Int) { self.threads = threads }

    /// Dequeues a job and counts it as in progress. Returns nil if none is waiting or the thread limit is reached.
    mutating func next() -> (() -> Void)? {
        guard inProgress < threads, let next = waiting.popFirst() else { return nil }
        inProgress += 1
        return next.element
    }
}

/// Moves a value that isn't `Sendable` into or out of an offloaded function.
///
/// SAFETY (`@unchecked Sendable`): `offload` synchronizes the two threads, and the one that has passed on the value
/// does not use it afterwards.
package final class Handover<Value: ~Copyable>: @unchecked Sendable {
    private var value: Value?

    package init(_ value: consuming Value) { self.value = consume value }

    /// Moves the value out. Later calls return nil.
    package func take() -> Value? { value.take() }
}

/// A function to run on the thread pool, and the completion callback that delivers its result.
///
/// SAFETY: `work` runs on a thread of the pool and `finish` on the loop, never at the same time. libuv calls the second
/// after the first has returned, and synchronizes the two threads with a lock.
private final class OffloadedJob {
    var work: () -> Void
    var finish: () -> Void

    init(work: @escaping () -> Void, finish: @escaping () -> Void) {
        self.work = work
        self.finish = finish
    }
}
