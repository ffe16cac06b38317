// Inbox.swift: what waits for the serving half while it is in a job.
//
// Inputs wait in the order of their arrival, and the half takes them when it is back. A job can take minutes, so no
// call waits for it longer than the request timeout (7 s):
//
//     a call that arrives during the job    is rejected 7 s after its arrival, and the half never sees it
//     a call that the half already had      is rejected 7 s after the job began, and the half forgets it when it is back
//
// The second kind includes long reads, and the write that the job is applying. As after any timeout, its client cannot
// know the result.
//
// READ NEXT  ServingInputs.swift
// SHOWN BY   JobTests

import Containers
import EtcdAPI
import Identifiers
import Trace
import Work

struct Inbox {
    typealias Input = (inout ServingHalf, inout Output) -> Void

    enum Kind {
        case call(RequestID, since: Int64)
        case other
    }

    private final class Waiting {
        let kind: Kind
        /// Nil after a timeout.
        var message: (input: Input, byteCount: Int)?

        init(_ kind: Kind, _ input: @escaping Input, byteCount: Int) {
            self.kind = kind
            message = (input, byteCount)
        }
    }

    private var inputs = Queue<Waiting>()
    private(set) var byteCount = 0
    /// The watch streams that the half does not know yet.
    var unopenedStreams: Set<UInt64> = []
    /// The calls in `inputs` that have not timed out.
    private var calls: ArraySlice<(id: RequestID, since: Int64, waiting: Waiting)> = []

    // Only while the half is away.

    private(set) var jobStartedAt: Int64?
    private(set) var summary: Member.Summary?
    /// A copy of its table of requests, until their deadline.
    private var table: WaitingRequests?
    /// From then on, they move from this list to the next one as they are rejected.
    private var overdue: [WaitingRequests.Request] = []
    private var timedOut: [RequestID] = []

    var isEmpty: Bool { inputs.isEmpty }

    /// Whether further messages of clients are rejected. All other inputs answer an effect, which limits their number.
    func isFull(_ options: Member.Options, for connection: ClientConnection) -> Bool {
        inputs.count >= connection.limit(options.waitingRequests) || byteCount >= connection.limit(64 << 20)
    }

    mutating func add(_ kind: Kind = .other, byteCount: Int = 0, _ input: @escaping Input) {
        let waiting = Waiting(kind, input, byteCount: byteCount)
        if case .call(let id, let since) = kind { calls.append((id, since, waiting)) }
        inputs.append(waiting)
        self.byteCount += byteCount
    }

    /// The oldest input. That of a call which has timed out does nothing.
    mutating func take() -> Input? {
        guard let first = inputs.popFirst() else { return nil }
        guard let message = first.message.take() else { return { _, _ in } }
        byteCount -= message.byteCount
        if case .call = first.kind { calls = calls.count > 1 ? calls.dropFirst() : [] }
        return message.input
    }

    // MARK: Deadlines

    mutating func jobStarted(at now: Int64, leaving summary: Member.Summary, with requests: WaitingRequests) {
        jobStartedAt = now
        self.summary = summary
        table = requests
    }

    /// Returns the requests of the half that have been rejected.
    mutating func jobFinished() -> [RequestID] {
        jobStartedAt = nil
        summary = nil
        table = nil
        overdue = []
        return exchange(&timedOut, with: [])
    }

    func nextDeadline(_ options: Member.Options) -> Int64? {
        if !overdue.isEmpty { return .atOnce }
        let times = [calls.first?.since, table == nil ? nil : jobStartedAt]
        return times.compactMap(\.self).min().map { $0 + options.requestMilliseconds }
    }

    /// Rejects a slice of the calls that have waited too long.
    mutating func expire(at now: Int64, _ options: Member.Options, _ trace: Tracer, into output: inout Output) {
        guard jobStartedAt != nil || !calls.isEmpty else { return }
        let limit = now - options.requestMilliseconds
        if let jobStartedAt, jobStartedAt <= limit, let table = table.take() { overdue = table.all }
        for _ in 0..<options.work.slice {
            if let request = overdue.popLast() {
                request.call.reject(.timeout, trace, into: &output)
                timedOut.append(request.call.id)
            } else if let first = calls.first, first.since <= limit {
                output.reject(first.id, .timeout)
                calls.removeFirst()
                byteCount -= first.waiting.message.take()?.byteCount ?? 0
            } else {
                return
            }
        }
    }
}
