// TracedRequests.swift: picks out the events that belong to each traced request.
//
// To build a request's spans, we need to know when it reached each step. The member emits events for those steps, but
// they don't carry a trace ID. Instead, we follow a chain of other identifiers, each of which leads to the next:
//
//     begin              call 7                     the call that the client wants to have traced
//     request-received   call 7      seq 100        `seq` is the number of the event itself
//     request-proposed   request 100 id 55          on a leader also with the index
//     entry-applied      id 55       index 42
//     log-synced         index 43                   the log is on disk up to an index, so this includes entry 42
//
// Some steps, such as an fsync or a follower's acknowledgment, cover the whole log up to an index. They can happen
// before we know the request's index, so we keep the most recent ones and replay them once we do.
//
// A request is finished when its response is ready and its entry is on disk, both on this member and on every follower
// it was sent to. The slowest follower is often why an operator looks at a trace, so we wait up to `gracePeriod` for
// it.
//
// RULES    OpenTelemetry-T2  the memory is limited, whatever clients and other members do: at most `requestLimit`
//                            requests, and `historyLimit` steps.
// READ NEXT  Span.swift

internal import Identifiers
internal import Trace

/// What can happen to a request. Its spans are the times between two steps.
enum Step: Hashable {
    case received, proposed, appended, written, synced, committed, applied, ended
    case readQueued, readIndexKnown
    /// A leader sends the entry to a follower, which acknowledges it.
    case sent(MemberID)
    case acknowledged(MemberID)
}

/// A request that is being traced.
struct TracedRequest {
    /// For example `etcdserverpb.KV/Put`.
    let method: String
    let parent: TraceContext
    /// The server's number for the call.
    let call: UInt64
    /// The sequence number of its `request-received` event, which later events refer to.
    var event = EventSequence.none
    /// The ID of the log entry; 0 until the request is proposed.
    var entryID: UInt64 = 0
    /// The index of the log entry, if it is known.
    var index = LogIndex.zero
    /// The batch of reads that this one belongs to.
    var batch: UInt64?
    /// When each step happened for the first time, on the monotonic clock.
    var times: [Step: UInt64] = [:]
    /// The gRPC status.
    var code: UInt64 = 0
    var error = ""
    /// The member that received the request.
    var member = MemberID.none

    init(_ method: String, _ parent: TraceContext, call: UInt64) {
        self.method = method
        self.parent = parent
        self.call = call
    }

    /// Records the time of a step. Repeats, such as a retransmission, don't change it.
    mutating func record(_ step: Step, at time: UInt64) { if times[step] == nil { times[step] = time } }

    /// The followers that the entry was sent to.
    var followers: [MemberID] {
        times.keys.compactMap { if case .sent(let member) = $0 { member } else { nil } }.sorted()
    }

    /// Whether the request has ended and its entry, if any, is durable here and on every follower it was sent to.
    var isFinished: Bool {
        guard times[.ended] != nil else { return false }
        if index == .zero { return true }
        return times[.synced] != nil && followers.allSatisfy { times[.acknowledged($0)] != nil }
    }
}

/// Matches the member's events to the requests being traced.
struct TracedRequests {
    /// A step that applies to all log entries up to `last`.
    private struct LogStep {
        let step: Step
        let last: LogIndex
        let time: UInt64
    }

    private static let requestLimit = 1000
    private static let historyLimit = 1000
    /// How long to wait for the rest of a request that has ended, in nanoseconds.
    private static let gracePeriod: UInt64 = 5_000_000_000
    /// How long to track a request whose final event never comes, in nanoseconds.
    private static let maxRequestAge: UInt64 = 60_000_000_000
    /// gRPC's status code for a canceled call.
    private static let canceledCode: UInt64 = 1

    /// The request that the member receives next.
    private var expected: TracedRequest?
    /// Requests that are still collecting steps.
    private var requests: [TracedRequest] = []
    private var finished: [TracedRequest] = []
    /// Recent log steps, oldest first, for requests whose log index we don't know yet.
    private var history: [LogStep] = []

    var isEmpty: Bool { expected == nil && requests.isEmpty }

    /// Call this before the member receives a request. Beyond the limit, it is not traced.
    mutating func expect(_ request: TracedRequest) {
        if requests.count + finished.count < Self.requestLimit { expected = request }
    }

    /// Finishes all requests, although some of their steps may be missing.
    mutating func finishAll() {
        finished += requests
        requests = []
    }

    /// Returns the requests that have finished since the last call.
    mutating func takeFinished(at now: UInt64) -> [TracedRequest] {
        for position in requests.indices.reversed() {
            // Some steps never happen, for example if a follower is down, so we stop waiting at a deadline.
            let times = requests[position].times
            let deadline =
                if let endedAt = times[.ended] {
                    endedAt + Self.gracePeriod
                } else {
                    (times[.received] ?? 0) + Self.maxRequestAge
                }
            if now > deadline {
                finished.append(requests.remove(at: position))
            }
        }
        if requests.isEmpty { history.removeAll(keepingCapacity: true) }
        defer { finished = [] }
        return finished
    }

    // MARK: Events

    /// Records an event as a step in each request it concerns, following the identifiers in the file header.
    mutating func handle(_ event: Event, _ sequence: EventSequence, of member: MemberID, at time: UInt64) {
        switch event {
        case .requestReceived(let event):
            guard var request = expected.take(), request.call == event.call else { return }
            request.event = sequence
            request.member = member
            request.record(.received, at: time)
            requests.append(request)
        case .requestProposed(let event):
            updateRequest(event.request) { request, history in
                request.entryID = event.id
                request.record(.proposed, at: time)
                Self.setIndex(event.index, of: &request, from: history)
            }
        case .readQueued(let event):
            updateRequest(event.request) { request, _ in
                request.batch = event.batch
                request.record(.readQueued, at: time)
            }
        case .requestCompleted(let event): end(event.request, event.code, "", at: time)
        case .requestRejected(let event): end(event.request, event.code, event.why, at: time)
        case .requestCancelled(let event): end(event.request, Self.canceledCode, "context canceled", at: time)
        case .readIndexKnown(let event):
            for position in requests.indices where requests[position].batch == event.batch {
                requests[position].record(.readIndexKnown, at: time)
            }
        case .entryApplied(let event):
            // On a follower, this is where we learn the request's log index.
            guard event.id != 0, let position = requests.firstIndex(where: { $0.entryID == event.id }) else { return }
            Self.setIndex(event.index, of: &requests[position], from: history)
            requests[position].record(.applied, at: time)
        default: if let (step, last) = Self.logStep(event) { record(LogStep(step: step, last: last, time: time)) }
        }
    }

    /// For an event that reports progress in the log, returns its step and the last index it covers.
    private static func logStep(_ event: Event) -> (Step, LogIndex)? {
        switch event {
        case .entriesAppended(let event): (.appended, event.last)
        case .writeIssued(let event): (.written, event.last)
        case .logSynced(let event): (.synced, event.index)
        case .commitAdvanced(let event): (.committed, event.commit)
        case .raftMessageSent(let event) where event.message.type == .app && event.message.entries > 0:
            (.sent(event.message.to), event.message.index + event.message.entries)
        case .raftMessageReceived(let event) where event.message.type == .appResp && !event.message.reject:
            (.acknowledged(event.message.from), event.message.index)
        default: nil
        }
    }

    /// Applies a log step to the requests it covers and adds it to the history, dropping the older half when full.
    private mutating func record(_ step: LogStep) {
        if history.count == Self.historyLimit { history.removeFirst(Self.historyLimit / 2) }
        history.append(step)
        for position in requests.indices.reversed() where requests[position].index != .zero {
            Self.record(step, in: &requests[position])
            finishIfComplete(position)
        }
    }

    private static func record(_ step: LogStep, in request: inout TracedRequest) {
        if step.last >= request.index { request.record(step.step, at: step.time) }
    }

    /// Records the request's log index, and replays the log steps that happened before we knew it.
    private static func setIndex(_ index: LogIndex, of request: inout TracedRequest, from history: [LogStep]) {
        guard index != .zero, request.index == .zero, let start = request.times[.received] else { return }
        request.index = index
        for step in history where step.time >= start { record(step, in: &request) }
    }

    private mutating func end(_ event: EventSequence, _ code: UInt64, _ error: String, at time: UInt64) {
        updateRequest(event) { request, _ in
            request.record(.ended, at: time)
            request.code = code
            request.error = error
        }
    }

    /// Updates the request that began with `event`, if we're tracing it.
    private mutating func updateRequest(_ event: EventSequence, _ body: (inout TracedRequest, [LogStep]) -> Void) {
        guard let position = requests.firstIndex(where: { $0.event == event }) else { return }
        body(&requests[position], history)
        finishIfComplete(position)
    }

    private mutating func finishIfComplete(_ position: Int) {
        if requests[position].isFinished { finished.append(requests.remove(at: position)) }
    }
}
