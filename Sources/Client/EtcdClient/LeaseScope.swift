// LeaseScope.swift: runs a user's function until it returns, or until its lease or lock is lost.
//
// Swift runs tasks on a pool with one thread per core, and never preempts them. CPU-bound work can occupy the whole
// pool for longer than a lease lasts, so we don't rely on a task to renew the lease or report its loss:
//
//     the client's thread                         the function's task
//     renews the lease, from the grant on         computes
//     watches the key of the lock                     |
//     one of them fails ------- cancel --------->  sees `Task.isCancelled`
//
// A loss must cancel the function, but not its caller, so the function needs a task of its own. A task group would
// demand a function that is `Sendable`, which could change neither an actor's state nor a local variable. This task
// has the caller's isolation instead, and the caller waits for it, so the two never run at the same time.
//
// READ NEXT  LockWatch.swift

internal import Synchronization

/// Passes a non-escaping closure to a task. The task object may outlive the closure's scope, so it captures this box
/// instead, and the box drops the closure after running it.
private final class BorrowedClosure<Value> {
    var body: (() async throws -> Value)?
    var result: Result<Value, any Error>?

    func run(isolation: isolated (any Actor)?) async {
        do { result = .success(try await body!()) } catch { result = .failure(error) }
        body = nil
    }
}

/// Ties a running function to its lease, and optionally a lock, and cancels the function if either is lost.
final class LeaseScope: Sendable {
    private struct State {
        /// The operation IDs of the lease renewal and the lock watch on the client's thread.
        var operationIDs: [Int] = []
        /// The task that runs the user's function, once it has started.
        var work: Task<Void, Never>?
        /// The first error from those operations, or nil while we still hold the lease and lock.
        var loss: EtcdError?
    }

    private let thread: ClientThread
    private let state = Mutex(State())

    init(on thread: ClientThread) { self.thread = thread }

    /// Starts a call that lasts until `run` returns. If it fails or the client is closed, that counts as a loss.
    func depend(on name: String, _ start: @escaping ClientThread.Start<Void>) {
        let id = thread.nextOperationID()
        state.withLock { $0.operationIDs.append(id) }
        thread.begin(name, as: id, start) { [self] result in
            guard case .failure(let error as EtcdError) = result else { return }
            state.withLock { $0.loss = $0.loss ?? error }
            cancelWorkIfLost()
        }
    }

    /// Runs `body` until it returns. If the lease or lock is lost, cancels `body` and throws that error instead.
    func run<Value>(isolation: isolated (any Actor)?, _ body: () async throws -> Value) async throws -> Value {
        // Keep renewing even if the caller is canceled, because `body` may need time to stop.
        defer { for id in state.withLock({ $0.operationIDs }) { thread.cancel(id) } }
        return try await withoutActuallyEscaping(body) { body in
            // Start the task. If the lease was lost before we stored it, nothing has canceled it yet, so check now.
            let borrowed = BorrowedClosure<Value>()
            borrowed.body = body
            let work = Task { await borrowed.run(isolation: isolation) }
            state.withLock { $0.work = work }
            cancelWorkIfLost()

            // Wait for it to finish. An unstructured task doesn't inherit cancellation, so we forward the caller's.
            await withTaskCancellationHandler {
                await work.value
            } onCancel: {
                work.cancel()
            }

            // A loss overrides even a successful result, since part of `body` may have run without the lease or lock.
            try throwIfLost()
            return try borrowed.result!.get()
        }
    }

    /// Call this just before the user's function. The lease may have been lost while the task waited for a thread.
    func throwIfLost() throws {
        if let loss = state.withLock({ $0.loss }) { throw loss }
    }

    private func cancelWorkIfLost() {
        // Canceling runs the user's cancellation handlers, which must not run under the mutex.
        let current = state.withLock { $0 }
        if current.loss != nil { current.work?.cancel() }
    }
}

/// Retries a call for as long as the cluster is unavailable. The call must be safe to execute twice.
func retryingWhileUnavailable<Value>(atMost attempts: Int = .max, _ call: @Sendable () async throws -> Value)
    async throws -> Value
{
    for _ in 1..<attempts {
        do { return try await call() } catch let error as EtcdError where error.kind == .unavailable {}
        try await Task.sleep(for: .milliseconds(100))
    }
    return try await call()
}
