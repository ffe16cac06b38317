// ClientThread.swift: runs the callback-based client on its own thread, and lets tasks await the results.
//
// A task posts a closure to the thread's mailbox, and the thread runs it. Each operation in progress (a call, watch or
// lease renewal) has an ID, so a later message can stop it. An operation either produces a result or is stopped, and
// its task is resumed in both cases:
//
//     the task is canceled      stop its operation
//     the client is closed      stop all operations, and reject new ones
//
// READ NEXT  EtcdError.swift

internal import EtcdAPI
internal import EtcdCaller
internal import EventLoop
internal import Files
internal import GRPC
internal import Protobuf
internal import Synchronization

/// The state that only the client's thread may access.
final class ClientState {
    /// A call, watch or lease renewal in progress.
    struct RunningOperation {
        var stop: ClientThread.Stop
        /// Tells the waiting task that the operation was stopped.
        let fail: (any Error) -> Void
    }

    let caller: EtcdCaller
    /// The operations in progress, by ID.
    var running: [Int: RunningOperation] = [:]

    init(_ caller: EtcdCaller) { self.caller = caller }

    /// Stops an operation if it's still running, and fails the task that's waiting for it.
    func stop(_ id: Int, isClosing: Bool) {
        guard let operation = running.removeValue(forKey: id) else { return }
        let mayHaveHappened = operation.stop()
        operation.fail(isClosing ? EtcdError.closed(mayHaveHappened: mayHaveHappened) : CancellationError())
    }
}

/// A handle to the client's thread, which any task can use.
final class ClientThread: Sendable {
    /// Work to run on the client's thread.
    typealias Job = @Sendable (ClientState) -> Void
    /// The callback that receives an operation's result.
    typealias Done<Value> = (Result<Value, EtcdError>) -> Void
    /// Stops an operation, and returns whether it may have changed data.
    typealias Stop = () -> Bool
    /// Starts an operation, which reports its result to the callback. Returns a function that stops it.
    typealias Start<Value> = @Sendable (EtcdCaller, @escaping Done<Value>) throws -> Stop

    /// How many responses a watch buffers for a slow reader before we cancel it (Changes.swift).
    private static let maxUnreadWatchResponses = 256

    let observer: EtcdClient.Observer
    /// Nil once the client is closed. The lock makes sure that the job which closes it is the last one.
    private let mailbox = Mutex<Mailbox<Job>?>(nil)
    private let lastOperationID = Atomic(0)

    /// Starts the thread, and blocks until it's ready for jobs or has rejected the settings.
    init(_ settings: ClientSettings, observer: @escaping EtcdClient.Observer) throws(EtcdError) {
        self.observer = observer
        let started = BinarySemaphore()
        let failure = Mutex<ClientSettingsError?>(nil)

        // The event loop and the caller are confined to the new thread, so we have to create them there.
        _ = WorkerThread(named: "etcd-client") { [self] in
            let loop = EventLoop()
            defer { loop.close() }
            do throws(ClientSettingsError) {
                let state = ClientState(try EtcdCaller(settings, on: loop))
                state.caller.report(to: observer)
                let jobs = Mailbox<Job>(on: loop) { for job in $0 { job(state) } }
                mailbox.withLock { $0 = jobs }
                started.signal()
                withExtendedLifetime(jobs) { loop.run() }
            } catch {
                failure.withLock { $0 = error }
                started.signal()
            }
        }
        started.wait()
        if let error = failure.withLock({ $0 }) { throw EtcdError(.invalid, error.description) }
    }

    /// Fails all running operations and stops the thread, without waiting for it. It's safe to call this twice.
    func close() {
        mailbox.withLock { mailbox in
            mailbox?.post { state in
                for id in state.running.keys { state.stop(id, isClosing: true) }
                state.caller.close()
                state.caller.loop.stop()
            }
            mailbox = nil
        }
    }

    /// Queues a job for the client's thread. Returns false if the client is closed.
    @discardableResult
    private func post(_ job: @escaping Job) -> Bool { mailbox.withLock { $0?.post(job) != nil } }

    func nextOperationID() -> Int { lastOperationID.add(1, ordering: .relaxed).newValue }

    func cancel(_ id: Int) { post { $0.stop(id, isClosing: false) } }

    /// Starts an operation on the client's thread, and cleans it up when it calls `done`. `ended` is called exactly
    /// once: on that thread, or immediately if the client is closed.
    func begin<Value: Sendable>(
        _ name: String, as id: Int, _ start: @escaping Start<Value>,
        ended: @escaping @Sendable (Result<Value, any Error>) -> Void
    ) {
        let isOpen = post { [observer] state in
            let done: Done<Value> = { result in
                guard let running = state.running.removeValue(forKey: id) else { return }
                _ = running.stop()
                if case .failure(let error) = result { observer(.failed(call: callName(name), error: error)) }
                ended(result.mapError { $0 })
            }

            // Register the operation first, because `start` may call `done` before it returns.
            state.running[id] = ClientState.RunningOperation(stop: { false }, fail: { ended(.failure($0)) })
            do {
                let stop = try start(state.caller, done)
                state.running[id]?.stop = stop
            } catch { done(.failure(EtcdError(.invalid, "\(error)"))) }
        }
        if !isOpen { ended(.failure(EtcdError.closed())) }
    }

    /// Like `begin`, but the task waits for the result.
    func perform<Value: Sendable>(_ name: String, _ start: @escaping Start<Value>) async throws -> Value {
        try Task.checkCancellation()
        let id = nextOperationID()
        return try await withTaskCancellationHandler {
            try await withCheckedThrowingContinuation { (continuation: CheckedContinuation<Value, any Error>) in
                begin(name, as: id, start) { continuation.resume(with: $0) }
                // If the task was canceled before `begin`, the cancellation handler found nothing to stop.
                if Task.isCancelled { cancel(id) }
            }
        } onCancel: {
            cancel(id)
        }
    }

    /// Makes a call with one reply, at any member or at one endpoint. `writes` says whether it can change data.
    /// `replied` runs on the client's thread, for a step that cannot wait until the task continues.
    @discardableResult
    func call<Request: UnaryRequest & Sendable>(
        _ request: Request, writes: Bool, at endpoint: String? = nil,
        replied: (@Sendable (Request.Response) -> Void)? = nil
    ) async throws -> Request.Response where Request.Response: Sendable {
        try await perform(Request.path) { caller, done in
            let caller = try endpoint.map(caller.only) ?? caller
            // This is weak to avoid a retain cycle. The stop function below keeps the call alive.
            weak var current: UnaryCall<Request>?
            let call = UnaryCall(request, of: caller, timeout: caller.settings.requestTimeout) { result in
                if case .success(let reply) = result { replied?(reply) }
                let afterWrite = writes && current?.wasSent != false
                done(result.mapError { EtcdError($0, requestBytes: request.encodedSize, afterWrite: afterWrite) })
            }
            current = call
            call.start()
            return {
                call.cancel()
                return writes && call.wasSent
            }
        }
    }

    /// Runs a watch until the stream ends or is released. If the reader falls too far behind, the stream delivers the
    /// buffered responses and then ends without an error.
    func watch(_ request: WatchCreateRequest) -> AsyncThrowingStream<[Event], any Error> {
        let id = nextOperationID()
        let (stream, continuation) = AsyncThrowingStream.makeStream(
            of: [Event].self, bufferingPolicy: .bufferingOldest(Self.maxUnreadWatchResponses))
        continuation.onTermination = { [self] _ in cancel(id) }
        let isOpen = post { [observer] state in
            let watcher = state.caller.watch(request) { result in
                switch result.mapError({ EtcdError($0) }) {
                case .success(let response):
                    // If the buffer is full, end the stream. Carrying on after a dropped response would leave a gap.
                    if !response.events.isEmpty, case .dropped = continuation.yield(response.events) {
                        continuation.finish()
                    }
                case .failure(let error):
                    observer(.failed(call: "Watch", error: error))
                    continuation.finish(throwing: error)
                }
            }
            state.running[id] = ClientState.RunningOperation(
                stop: watcher.stopper, fail: { continuation.finish(throwing: $0) })
        }
        if !isOpen { continuation.finish(throwing: EtcdError.closed()) }
        return stream
    }
}

extension ResumableStream {
    /// A function that cancels this stream, and reports that it didn't change data.
    var stopper: ClientThread.Stop {
        {
            self.cancel()
            return false
        }
    }
}
