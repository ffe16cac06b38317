// Race.swift: runs a user's function until it returns, or until its lease or lock is lost.
//
// A loss must cancel the function, but not its caller, so the function needs a task of its own. A task group would
// demand a function that is `Sendable`, which could change neither an actor's state nor a local variable. This task
// has the caller's isolation instead, and the caller waits for it, so the two never run at the same time.
//
// READ NEXT  Operators.swift

/// Lends a function to a task. The task may outlive the loan, so it must not capture the function itself.
private final class Loan<Value> {
    var body: (() async throws -> Value)?
    var result: Result<Value, any Error>?

    func run(isolation: isolated (any Actor)?) async {
        do { result = .success(try await body!()) } catch { result = .failure(error) }
        body = nil
    }
}

/// Runs `body` until it returns. If `loss` throws first, `body` is canceled, and the result is that error.
func race<Value>(
    isolation: isolated (any Actor)?, _ body: () async throws -> Value,
    against loss: @escaping @Sendable () async throws -> Never
) async throws -> Value {
    try await withoutActuallyEscaping(body) { body in
        let loan = Loan<Value>()
        loan.body = body
        let work = Task { await loan.run(isolation: isolation) }
        // This task outlasts the cancellation of the caller, because `body` may need time to stop.
        let watch = Task {
            defer { work.cancel() }
            try await loss()
        }
        await withTaskCancellationHandler {
            await work.value
        } onCancel: {
            work.cancel()
        }
        watch.cancel()
        if case .failure(let error as EtcdError) = await watch.result { throw error }
        return try loan.result!.get()
    }
}

/// Repeats a call that does no harm if it is executed twice, while the cluster is unavailable.
func repeating<Value>(atMost attempts: Int = .max, _ call: @Sendable () async throws -> Value) async throws -> Value {
    for _ in 1..<attempts {
        do { return try await call() } catch let error as EtcdError where error.kind == .unavailable {}
        try await Task.sleep(for: .milliseconds(100))
    }
    return try await call()
}
