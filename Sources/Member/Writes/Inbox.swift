// Inbox.swift: queuing inputs and timing out requests during a background job.
//
// The serving half can't take any input while it's busy with a job on another thread (Job.swift). Client requests, disk
// completions and its other inputs wait in the inbox instead, and are delivered in arrival order when it returns.
//
// A job can take minutes, and the code that normally times out requests is part of the serving half. So the inbox also
// makes sure that none of that half's calls waits for a job longer than the request timeout (7 s by default):
//
//     a call that arrives during the job     fails 7 s after it arrived, and the serving half never sees it
//     a call that was already in progress    fails 7 s after the job started, and is cleaned up when the job ends
//
// The second kind includes long reads, and even the write that the job is applying. As with any timeout, the client
// can't tell whether its write took effect.
//
// Keepalives and lease queries bypass the inbox and go to the lessor. A keepalive can wait longer than the timeout,
// because the lessor keeps extending its deadline during a job (LeaseCalls.swift).
//
// READ NEXT  Summary.swift
// SHOWN BY   JobTests

import Containers
import EtcdAPI
import Identifiers
import Trace
import Work

/// A queue of inputs that are waiting for the serving half.
struct Inbox {
    /// A postponed method call on the serving half.
    typealias Input = (inout ServingHalf, inout Output) -> Void

    enum Kind {
        /// A client call that arrived at time `since`, and can time out.
        case call(RequestID, since: Int64)
        /// Any other input, such as a watch stream message or a disk completion. It never times out.
        case other
    }

    /// A queued input. It's a class so `inputs` and `calls` can share it.
    private final class QueuedInput {
        let kind: Kind
        /// Nil once the input has timed out or been taken.
        var message: (input: Input, byteCount: Int)?

        init(_ kind: Kind, _ input: @escaping Input, byteCount: Int) {
            self.kind = kind
            message = (input, byteCount)
        }
    }

    private var inputs = Queue<QueuedInput>()
    /// The total size of the queued client messages.
    private(set) var byteCount = 0
    /// Watch streams that the serving half hasn't been told about. Each is opened when its first message arrives, so
    /// empty streams can't fill the inbox.
    var unopenedStreams: Set<UInt64> = []
    /// The calls in `inputs` that haven't timed out, oldest first, so the first one is the next to expire.
    private var calls: ArraySlice<(id: RequestID, since: Int64, waiting: QueuedInput)> = []

    // These are only set during a job.

    private(set) var jobStartedAt: Int64?
    /// The serving half's summary from when the job started (Summary.swift).
    private(set) var summary: Member.Summary?
    /// A copy of the requests that were in progress when the job started. At their deadline, they move to `overdue`.
    private var requestsBeforeJob: WaitingRequests?
    /// Requests from that copy that have passed their deadline but haven't been rejected yet.
    private var overdue: [WaitingRequests.Request] = []
    /// The ones we've rejected, which the serving half has to forget when it returns.
    private var timedOut: [RequestID] = []

    var isEmpty: Bool { inputs.isEmpty }

    /// Whether to reject further calls and watch messages from this connection. The remaining inputs are always
    /// accepted. They follow up on something the member has already started, which limits how many there can be.
    func isFull(_ options: Member.Options, for connection: ClientConnection) -> Bool {
        inputs.count >= connection.limit(options.waitingRequests) || byteCount >= connection.limit(64 << 20)
    }

    mutating func add(_ kind: Kind = .other, byteCount: Int = 0, _ input: @escaping Input) {
        let waiting = QueuedInput(kind, input, byteCount: byteCount)
        if case .call(let id, let since) = kind { calls.append((id, since, waiting)) }
        inputs.append(waiting)
        self.byteCount += byteCount
    }

    /// Removes and returns the oldest input, or nil if the inbox is empty. A call that has timed out becomes a no-op.
    mutating func take() -> Input? {
        guard let first = inputs.popFirst() else { return nil }
        guard let message = first.message.take() else { return { _, _ in } }
        byteCount -= message.byteCount

        // Both lists are in arrival order, so this call is also the first in `calls`. From here on, its timeout is up
        // to the serving half.
        if case .call = first.kind { calls = calls.count > 1 ? calls.dropFirst() : [] }
        return message.input
    }

    // MARK: Deadlines

    /// Records the start of a job, and takes over the timeouts for the serving half's `requests`.
    mutating func jobStarted(at now: Int64, leaving summary: Member.Summary, with requests: WaitingRequests) {
        jobStartedAt = now
        self.summary = summary
        requestsBeforeJob = requests
    }

    /// Records the end of the job, and returns which of the serving half's requests were rejected during it. The
    /// serving half goes back to timing out the rest, including any that are already overdue.
    mutating func jobFinished() -> [RequestID] {
        jobStartedAt = nil
        summary = nil
        requestsBeforeJob = nil
        overdue = []
        return exchange(&timedOut, with: [])
    }

    /// When `expire` next has something to do, or nil if nothing can time out.
    func nextDeadline(_ options: Member.Options) -> Int64? {
        if !overdue.isEmpty { return .atOnce }
        let times = [calls.first?.since, requestsBeforeJob == nil ? nil : jobStartedAt]
        return times.compactMap(\.self).min().map { $0 + options.requestMilliseconds }
    }

    /// Rejects calls that have timed out. If there are too many to handle at once, `nextDeadline` stays in the past so
    /// this runs again right away.
    mutating func expire(at now: Int64, _ options: Member.Options, _ trace: Tracer, into output: inout Output) {
        guard jobStartedAt != nil || !calls.isEmpty else { return }

        // The requests that were already in progress share one deadline, measured from the start of the job.
        let cutoff = now - options.requestMilliseconds
        if let jobStartedAt, jobStartedAt <= cutoff, let table = requestsBeforeJob.take() { overdue = table.all }

        // Thousands of calls can expire together. Reject a limited number at a time so we don't delay Raft.
        for _ in 0..<options.work.slice {
            if let request = overdue.popLast() {
                // The serving half still has this request, and we can't remove it from this thread. Remember the ID so
                // it can be removed after the job.
                request.call.reject(.timeout, trace, into: &output)
                timedOut.append(request.call.id)
            } else if let first = calls.first, first.since <= cutoff {
                // This call is still queued. Rather than search `inputs` for it, leave its slot there and clear the
                // message. That frees the memory and ensures the call is never executed.
                output.reject(first.id, .timeout)
                calls.removeFirst()
                byteCount -= first.waiting.message.take()?.byteCount ?? 0
            } else {
                return
            }
        }
    }
}
