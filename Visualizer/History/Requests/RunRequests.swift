// RunRequests.swift: every client request as an interval, from its arrival to its reply or cancellation.
//
// A request has two outcomes: what the client was told, and what happened to the data. They differ when a write times
// out and is committed anyway, so we keep both.
//
// The timeline can't draw thousands of requests one by one, so we sort them into three groups:
//
//     load         from the `load` command, or part of a large burst      drawn as rate and latency
//     routine      health checks and lock traffic                         drawn only if they don't succeed
//     individual   everything else                                        drawn as a bar each
//
// Lease requests that bypass the Raft log, such as renewals, are routine if they were entered at a playground prompt,
// and left out otherwise. A request is identified by its arrival, the event at which a member received it. Times are in
// nanoseconds.
//
// READ NEXT  RepairFinder.swift

import Bytes
package import Identifiers
package import Trace

/// A request that only contributes to a rate, so we keep few details.
package struct LoadRequest: Sendable {
    /// The prefix of the keys that the playground's `load` command uses.
    package static let prefix = "load/"

    package let isWrite: Bool
    package var reply = ClientReply.missing
    /// The revision that it created, if we know that it did and it was acknowledged.
    package var revision: Revision?
}

/// One client request, with its outcome and its effect on the data.
package struct RunRequest {
    /// How the request ended from the client's point of view.
    package enum Outcome: Equatable {
        case success
        /// The client got an error, with this message if it's known.
        case failure(String?)
        /// The client gave up, usually because it timed out.
        case cancelled
        /// The member's process ended before it replied.
        case memberEnded
        /// The client is still waiting when the traces end.
        case pending
        /// The trace has no reply, but it may have been lost in a gap or at the end.
        case notRecorded
    }

    /// The arrival event. Like `received` and `episode`, it's nil for a prompt request that isn't in the traces.
    package var arrival: Int?
    package var received: RequestReceived?
    package var episode: Episode?
    /// The command that sent it, if it was entered at a playground prompt.
    package var promptRequest: PromptRequest?
    package var outcome = Outcome.pending
    /// Its log entry, if any member applied it.
    package var entry: StoreActivity.Entry?
    /// Whether the member proposed it to Raft.
    package var isProposed = false
    /// Whether another entry took its place, so it can never take effect.
    package var isDiscarded = false
    /// For a read, what the store found.
    package var range: RangeEvaluated?
    /// Whether the timeline lists it as a numbered episode.
    package var isEpisode = false
    /// For a stale read, the write that it should have seen.
    package var missedWrite: AcknowledgedWrite?

    /// For a successful write that changed a key, the revision that it created.
    package var acknowledgedRevision: Revision? { outcome == .success ? entry?.writes.first?.main : nil }
}

/// All of a run's client requests, grouped by how the timeline draws them.
package struct RunRequests {
    /// Requests that arrive less than `pause` apart form a burst, and a burst of more than `count` is treated as load.
    /// A higher count would show more detail, at the cost of a more crowded timeline.
    static let burst = (count: 30, pause: Int64(500_000_000))

    private struct Arrival {
        let event: Int
        let moment: Int64
        let request: RequestReceived
    }

    /// How and when a client's wait ended.
    private struct Completion {
        let outcome: RunRequest.Outcome
        let moment: Int64
    }

    /// The requests that are drawn one by one, oldest first.
    package private(set) var individual: [Interval<RunRequest>] = []
    /// The requests that are drawn as a rate, oldest first.
    package private(set) var load: [Interval<LoadRequest>]
    /// The stale reads, including those that are part of a load.
    package private(set) var stale: [Interval<RunRequest>] = []
    /// Each request's episode, even if it's part of a load and has no number.
    package private(set) var episodesByArrival: [Int: Episode] = [:]

    private let history: CausalHistory
    private let staleReads: StaleReadDetector
    /// Each request's last event and its Raft proposal, keyed by its arrival.
    private var lastEvents: [Int: Int] = [:]
    private var proposals: [Int: RequestProposed] = [:]

    /// Collects the history's requests. Those that are still pending last until `end`.
    init(_ history: CausalHistory, _ store: StoreActivity, end: Int64) {
        self.history = history
        load = history.bulkRequests
        staleReads = StaleReadDetector(history)

        var bursts: [[Interval<RunRequest>]] = []
        var recordedPromptRequests: Set<PromptRequest> = []
        let loadPrefix = ByteSlice(utf8: LoadRequest.prefix)
        for arrival in indexRequests() {
            let request = makeRequest(for: arrival, store: store, runEnd: end)
            if let promptRequest = request.value.promptRequest { recordedPromptRequests.insert(promptRequest) }
            episodesByArrival[arrival.event] = request.value.episode
            if request.value.missedWrite != nil { stale.append(request) }

            let key = arrival.request.key.slice
            if key.view.starts(with: loadPrefix.view) {
                addToLoad(request)
            } else if isRoutine(request, key: key, store: store) {
                if request.value.outcome != .success { individual.append(request) }
            } else if let previous = bursts.last?.last, request.start - previous.start < Self.burst.pause {
                bursts[bursts.count - 1].append(request)
            } else {
                bursts.append([request])
            }
        }

        for burst in bursts { addBurst(burst) }
        addPromptRequests(except: recordedPromptRequests)
        individual.sort { $0.start < $1.start }
        load.sort { $0.start < $1.start }
    }

    // MARK: - Grouping

    /// Whether a request is only worth drawing if it fails. Monitoring sends health checks all the time, and locks and
    /// leases have their own rows in the timeline.
    private func isRoutine(_ request: Interval<RunRequest>, key: ByteSlice, store: StoreActivity) -> Bool {
        if isHealthCheck(request.value, store: store) { return true }
        if store.isPartOfLock(key, request.value.entry, at: request.start) { return true }
        return request.value.received?.method == .lease && !request.value.isProposed
    }

    private func isHealthCheck(_ request: RunRequest, store: StoreActivity) -> Bool {
        guard let received = request.received, received.looksLikeHealthCheck else { return false }

        // It's an ordinary read if the user typed it, or if somebody has written that key.
        return request.promptRequest == nil && store.keys[received.key.slice] == nil
    }

    /// Adds a small burst as individual episodes and a large one as load. Prompt requests are drawn either way.
    private mutating func addBurst(_ requests: [Interval<RunRequest>]) {
        let isSmall = requests.count <= Self.burst.count
        for var request in requests {
            request.value.isEpisode = isSmall
            if isSmall || request.value.promptRequest != nil {
                individual.append(request)
            } else {
                addToLoad(request)
            }
        }
    }

    /// Adds the finished prompt requests that no trace contains. They reached no member, or one that was killed before
    /// it flushed its trace.
    private mutating func addPromptRequests(except recorded: Set<PromptRequest>) {
        for promptRequest in history.promptRequests {
            guard !recorded.contains(promptRequest), promptRequest.reply != .missing else { continue }
            var request = RunRequest(promptRequest: promptRequest, outcome: .success)
            if case .failure(let message) = promptRequest.reply { request.outcome = .failure(message) }
            individual.append(Interval(promptRequest.time.lowerBound, promptRequest.time.upperBound, request))
        }
    }

    private mutating func addToLoad(_ request: Interval<RunRequest>) {
        var sample = LoadRequest(isWrite: request.value.received?.isRead != true)
        switch request.value.outcome {
        case .success: sample.reply = .success
        case .failure, .cancelled: sample.reply = .failure(nil)
        case .memberEnded, .pending, .notRecorded: break
        }
        sample.revision = request.value.acknowledgedRevision
        let end = sample.reply == .missing ? request.start : request.end
        load.append(Interval(request.start, end, sample))
    }

    // MARK: - Reading requests from the history

    /// Fills in `lastEvents` and `proposals`, and returns the arrivals of all reads and writes, oldest first.
    private mutating func indexRequests() -> [Arrival] {
        let kinds = EventKinds(
            RequestReceived.kind, RequestProposed.kind, RequestCompleted.kind, RequestRejected.kind,
            RequestCancelled.kind)
        var arrivals: [Arrival] = []
        for event in history.events(of: kinds, in: 0..<history.count) {
            switch history.record(at: event).event {
            case .requestReceived(let request):
                let isWrite = [.put, .deleteRange, .txn, .compact, .lease].contains(request.method)
                guard request.isRead || isWrite else { continue }
                arrivals.append(Arrival(event: event, moment: history.recordedMoment(of: event), request: request))
            case .requestProposed(let proposal):
                guard let arrival = history.event(proposal.request, inBoot: history.boot(of: event)) else { continue }
                proposals[arrival] = proposal
            case .requestCancelled(let cancelled):
                guard let arrival = history.event(cancelled.request, inBoot: history.boot(of: event)) else { continue }
                lastEvents[arrival] = event
            default:
                // This is a reply or a rejection. If the member was paused and never resumed, the client didn't get it.
                guard let arrival = history.request(endingAt: event), !history.isSuspended(event) else { continue }
                if lastEvents[arrival] == nil { lastEvents[arrival] = event }
            }
        }

        // Drop the lease requests that bypass the Raft log, such as renewals, unless the user typed them.
        arrivals.removeAll {
            $0.request.method == .lease && proposals[$0.event] == nil && history.promptRequest(at: $0.event) == nil
        }
        return arrivals.sorted { ($0.moment, $0.event) < ($1.moment, $1.event) }
    }

    private func makeRequest(for arrival: Arrival, store: StoreActivity, runEnd: Int64) -> Interval<RunRequest> {
        let completion = completion(of: arrival.event, runEnd: runEnd)
        var request = RunRequest(
            arrival: arrival.event, received: arrival.request, promptRequest: history.promptRequest(at: arrival.event),
            outcome: completion.outcome)

        // A write's effect is in its log entry. A read's result is in the event just before its reply.
        if let proposal = proposals[arrival.event] {
            request.isProposed = true
            request.entry = store.entry(of: proposal)
            request.isDiscarded = request.outcome != .success && request.entry == nil && store.isDiscarded(proposal)
        } else if let lastEvent = lastEvents[arrival.event] {
            let ranges = history.ranges(ofRequest: arrival.event, answeredAt: lastEvent)
            request.range = ranges.last
            if request.outcome == .success { request.missedWrite = staleReads.missedWrite(of: arrival.event, ranges) }
        }

        // A write's episode ends when the write takes effect, which can be long after the client gave up.
        let episodeEnd = request.entry?.moment ?? completion.moment
        let kind: Episode.Kind = arrival.request.isRead ? .read : .write
        let member = history.member(at: arrival.event)
        let episode = Episode(kind, of: [member], at: arrival.event, until: episodeEnd, in: history)
        request.episode = episode
        return Interval(episode.start, completion.moment, request)
    }

    private func completion(of arrival: Int, runEnd: Int64) -> Completion {
        let lastEvent = lastEvents[arrival]
        if let lastEvent, history.payload(RequestCancelled.self, at: lastEvent) != nil {
            return Completion(outcome: .cancelled, moment: history.recordedMoment(of: lastEvent))
        }

        // `ClientRequest` also consults the prompt, which knows the reply even if the member died before recording it.
        let client = ClientRequest(arrival, endingWith: lastEvent, in: history)
        switch client.reply {
        case .success: return Completion(outcome: .success, moment: client.end.moment)
        case .failure(let message): return Completion(outcome: .failure(message), moment: client.end.moment)
        case .missing:
            if let eventAfterGap = history.firstEventAfterGap(following: arrival) {
                return Completion(outcome: .notRecorded, moment: history.moment(of: eventAfterGap - 1))
            }
            if client.isReplyUnknown { return Completion(outcome: .notRecorded, moment: client.end.moment) }
            if let exit = history.exitEvent(ofBoot: history.boot(of: arrival)) {
                return Completion(outcome: .memberEnded, moment: history.moment(of: exit))
            }
            return Completion(outcome: .pending, moment: runEnd)
        }
    }
}
