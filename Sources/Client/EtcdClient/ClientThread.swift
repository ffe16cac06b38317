// ClientThread.swift: the thread on which the callbacks run, and how a task waits for them.
//
// A task posts a function, and the thread runs it. Everything that is in progress has a number, by which a later
// message can stop it. Stopping is the only way out besides a result, so no task waits forever:
//
//     the task is canceled      stop its number
//     the client is closed      stop all numbers; later functions are refused
//
// READ NEXT  EtcdError.swift

internal import EtcdAPI
internal import EtcdCaller
internal import EventLoop
internal import Files
internal import GRPC
internal import Protobuf
internal import Synchronization

/// What only the client's thread may touch.
final class ClientState {
    let caller: EtcdCaller
    /// For each call, watch and renewal in progress: how to stop it with an error of this kind.
    var running: [Int: (EtcdError.Kind) -> Void] = [:]

    init(_ caller: EtcdCaller) { self.caller = caller }

    func stop(_ number: Int, as kind: EtcdError.Kind) { running.removeValue(forKey: number)?(kind) }
}

final class ClientThread: Sendable {
    typealias Job = @Sendable (ClientState) -> Void

    /// Nil once the client is closed. The lock makes sure that the job which closes it is the last one.
    private let mailbox = Mutex<Mailbox<Job>?>(nil)
    private let numbers = Atomic(0)

    init(_ settings: ClientSettings) throws(EtcdError) {
        let started = BinarySemaphore()
        let failure = Mutex<ClientSettingsError?>(nil)
        _ = WorkerThread(named: "etcd-client") { [self] in
            let loop = EventLoop()
            defer { loop.close() }
            do throws(ClientSettingsError) {
                let state = ClientState(try EtcdCaller(settings, on: loop))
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

    func close() {
        mailbox.withLock { mailbox in
            mailbox?.post { state in
                for number in state.running.keys { state.stop(number, as: .closed) }
                state.caller.close()
                state.caller.loop.stop()
            }
            mailbox = nil
        }
    }

    /// Returns false if the client is closed.
    @discardableResult
    private func post(_ job: @escaping Job) -> Bool { mailbox.withLock { $0?.post(job) != nil } }

    private func cancel(_ number: Int) { post { $0.stop(number, as: .canceled) } }

    /// Makes a call with one reply. `writes` says whether it can change data.
    func call<Request: UnaryRequest & Sendable>(_ request: Request, writes: Bool) async throws(EtcdError)
        -> Request.Response
    where Request.Response: Sendable {
        guard !Task.isCancelled else { throw EtcdError(stopped: .canceled) }
        let number = numbers.add(1, ordering: .relaxed).newValue
        let result: Result<Request.Response, EtcdError> = await withTaskCancellationHandler {
            await withCheckedContinuation { task in
                let isOpen = post { Self.start(request, writes: writes, as: number, in: $0, for: task) }
                if !isOpen { task.resume(returning: .failure(EtcdError(stopped: .closed))) }
                // A cancellation before the post has found nothing to stop.
                if Task.isCancelled { cancel(number) }
            }
        } onCancel: {
            cancel(number)
        }
        return try result.get()
    }

    private static func start<Request: UnaryRequest>(
        _ request: Request, writes: Bool, as number: Int, in state: ClientState,
        for task: CheckedContinuation<Result<Request.Response, EtcdError>, Never>
    ) where Request.Response: Sendable {
        // `running` owns the call until it ends.
        weak var current: UnaryCall<Request>?
        let call = UnaryCall(request, of: state.caller, timeout: state.caller.settings.requestTimeout) { result in
            let wasSent = current?.wasSent ?? true
            state.running[number] = nil
            task.resume(returning: result.mapError { EtcdError($0, afterWrite: writes && wasSent) })
        }
        current = call
        state.running[number] = { kind in
            call.cancel()
            task.resume(returning: .failure(EtcdError(stopped: kind, mayHaveHappened: writes && call.wasSent)))
        }
        call.start()
    }

    /// Runs a watch or a renewal until the stream ends or is released. If `limit` elements are unread, the stream ends
    /// without an error after them.
    func stream<Element: Sendable>(
        limit: Int,
        _ open: @escaping @Sendable (EtcdCaller, @escaping (Result<Element, EtcdError>) -> Void) -> LastingCall
    ) -> AsyncStream<Result<Element, EtcdError>> {
        let number = numbers.add(1, ordering: .relaxed).newValue
        let (stream, reader) = AsyncStream<Result<Element, EtcdError>>.makeStream(
            bufferingPolicy: .bufferingOldest(limit))
        reader.onTermination = { [self] _ in cancel(number) }
        let report: @Sendable (Result<Element, EtcdError>) -> Void = { result in
            if case .enqueued = reader.yield(result), case .success = result { return }
            reader.finish()
        }
        let isOpen = post { state in
            let call = open(state.caller, report)
            state.running[number] = { kind in
                call.cancel()
                report(.failure(EtcdError(stopped: kind)))
            }
        }
        if !isOpen { report(.failure(EtcdError(stopped: .closed))) }
        return stream
    }
}
