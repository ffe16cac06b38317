// RunRequests.swift: every client request as an interval, from its arrival to its reply or cancellation.
//
// A request has two outcomes: what the client was told, and what happened to the data. They differ when a write times out and
// is committed anyway, so we keep both.
//
// Nobody wants to see 6,000 bars. Requests from the `load` command, and any burst of more than 30 requests without a pause of
// half a second, count as load and are only drawn as a rate.
//
// READ NEXT  StaleReadDetector.swift

import Bytes
import Identifiers
package import Trace

/// All that we keep of a request that is part of a load.
package struct LoadRequest: Sendable {
    /// The keys of the `load` command start with this.
    package static let prefix = "load/"

    package let isWrite: Bool
    package var reply = ClientReply.missing
}

package struct RunRequest {
    package enum Outcome: Equatable {
        case success, failure(String?)
        /// The client gave up, usually because it timed out.
        case cancelled
        /// The member's process ended before it replied.
        case memberEnded
        case pending, notRecorded
    }

    /// The event, the request and its episode are nil if a prompt knows the request but no member recorded it.
    package var arrival: Int?
    package var received: RequestReceived?
    package var episode: Episode?
    package var promptRequest: PromptRequest?
    package var outcome = Outcome.pending
    /// Its log entry, if any member applied it.
    package var entry: StoreActivity.Entry?
    package var isProposed = false
    /// Whether another entry took its place, so it can never take effect.
    package var isDiscarded = false
    package var range: RangeEvaluated?
    /// Whether the timeline numbers it.
    package var isEpisode = false
    /// For a stale read, what it should have seen.
    package var missed: MissedWrite?
}

package struct RunRequests {
    /// More requests than this without such a pause, in nanoseconds, are a load.
    static let burst = (count: 30, pause: Int64(500_000_000))

    /// The requests that are drawn one by one, oldest first.
    package private(set) var individual: [Interval<RunRequest>] = []
    package private(set) var load: [Interval<LoadRequest>]
    /// The stale reads, including those that are part of a load.
    package private(set) var stale: [Interval<RunRequest>] = []
    private let history: CausalHistory
    private let staleReads: StaleReadDetector
    /// For each arrival, the request's last event and its proposal.
    private var ends: [Int: Int] = [:]
    private var proposals: [Int: RequestProposed] = [:]

    init(_ history: CausalHistory, _ data: StoreActivity, end: Int64) {
        self.history = history
        load = history.skippedLoad
        staleReads = StaleReadDetector(history)
        var bursts: [[Interval<RunRequest>]] = []
        var matched: Set<PromptRequest> = []
        let prefix = ByteSlice(utf8: LoadRequest.prefix)
        for (arrival, received) in findArrivals() {
            let request = follow(received, from: arrival, data, until: end)
            if let typed = request.value.promptRequest { matched.insert(typed) }
            if request.value.missed != nil { stale.append(request) }
            let key = received.key.slice
            if key.view.starts(with: prefix.view) {
                addToLoad(request)
            } else if isHealthCheck(request.value, data) {
                // Monitoring sends these all the time, and only a failure is news.
                if request.value.outcome != .success { individual.append(request) }
            } else if data.isPartOfLock(key, request.value.entry, at: request.start)
                || received.method == .lease && !request.value.isProposed
            {
                // The lane of the lock or lease says it better, unless something went wrong.
                if request.value.outcome != .success { individual.append(request) }
            } else if let last = bursts.last?.last, request.start - last.start < Self.burst.pause {
                bursts[bursts.count - 1].append(request)
            } else {
                bursts.append([request])
            }
        }
        for burst in bursts {
            for var request in burst {
                request.value.isEpisode = burst.count <= Self.burst.count
                if request.value.isEpisode || request.value.promptRequest != nil {
                    individual.append(request)
                } else {
                    addToLoad(request)
                }
            }
        }
        // A request may have reached no member, or one that was killed before it wrote its trace.
        for typed in history.promptRequests where !matched.contains(typed) && typed.reply != .missing {
            var request = RunRequest(promptRequest: typed, outcome: .success)
            if case .failure(let message) = typed.reply { request.outcome = .failure(message) }
            individual.append(Interval(typed.time.lowerBound, typed.time.upperBound, request))
        }
        individual.sort { $0.start < $1.start }
        load.sort { $0.start < $1.start }
    }

    /// Whether it's the read behind `/health`, or behind `etcdctl endpoint health`, which gets the key "health". That
    /// could also be somebody's real key.
    private func isHealthCheck(_ request: RunRequest, _ data: StoreActivity) -> Bool {
        guard let received = request.received, received.method == .range, received.rangeEnd.isEmpty else {
            return false
        }
        let key = received.key.slice
        return (key == "health" || key == [0]) && request.promptRequest == nil && data.keys[key] == nil
    }

    private mutating func addToLoad(_ request: Interval<RunRequest>) {
        var sample = LoadRequest(isWrite: request.value.received?.method != .range)
        switch request.value.outcome {
        case .success: sample.reply = .success
        case .failure, .cancelled: sample.reply = .failure(nil)
        case .memberEnded, .pending, .notRecorded: break
        }
        load.append(Interval(request.start, sample.reply == .missing ? request.start : request.end, sample))
    }

    /// The reads and writes, oldest first. Lease renewals never enter the log, and appear in the lease's lane instead.
    private mutating func findArrivals() -> [(Int, RequestReceived)] {
        let kinds = EventKinds(
            RequestReceived.kind, RequestProposed.kind, RequestCompleted.kind, RequestRejected.kind,
            RequestCancelled.kind)
        var arrivals: [(moment: Int64, event: Int, request: RequestReceived)] = []
        for event in 0..<history.count where history.isAny(of: kinds, event) {
            let arrival = { [history] (number: EventSequence) in
                history.event(number, inLane: history.lane(of: event)) ?? -1
            }
            switch history.record(at: event).event {
            case .requestReceived(let request):
                guard [.range, .put, .deleteRange, .txn, .compact, .lease].contains(request.method) else { continue }
                arrivals.append((history.recordedMoment(of: event), event, request))
            case .requestProposed(let proposal): proposals[arrival(proposal.request)] = proposal
            case .requestCancelled(let cancelled): ends[arrival(cancelled.request)] = event
            default:
                // A reply that a paused member prepares doesn't leave until it resumes.
                guard let first = history.request(endingAt: event), !history.isSuspended(event) else { continue }
                ends[first] = ends[first] ?? event
            }
        }
        return arrivals.filter {
            $0.request.method != .lease || proposals[$0.event] != nil || history.promptRequest(at: $0.event) != nil
        }
        .sorted { ($0.moment, $0.event) < ($1.moment, $1.event) }.map { ($0.event, $0.request) }
    }

    private func follow(_ received: RequestReceived, from arrival: Int, _ data: StoreActivity, until now: Int64)
        -> Interval<RunRequest>
    {
        var request = RunRequest(
            arrival: arrival, received: received, promptRequest: history.promptRequest(at: arrival))
        let end: Int64
        (request.outcome, end) = outcome(of: arrival, until: now)
        if let proposal = proposals[arrival] {
            request.isProposed = true
            request.entry = data.entry(of: proposal)
            request.isDiscarded = request.outcome != .success && request.entry == nil && data.isDiscarded(proposal)
        } else if let last = ends[arrival] {
            request.range =
                history.earlier(than: last, within: 1).compactMap { history.payload(RangeEvaluated.self, at: $0) }.first
        }
        if let range = request.range, request.outcome == .success {
            request.missed = staleReads.missedWrite(of: arrival, range)
        }
        let episode = Episode(
            received.method == .range ? .read : .write, of: [history.member(at: arrival)], at: arrival,
            until: request.entry?.moment ?? end, in: history)
        request.episode = episode
        return Interval(episode.start, end, request)
    }

    /// How and when the wait ended for the client.
    private func outcome(of arrival: Int, until now: Int64) -> (RunRequest.Outcome, Int64) {
        let last = ends[arrival]
        if let last, history.payload(RequestCancelled.self, at: last) != nil {
            return (.cancelled, history.recordedMoment(of: last))
        }
        // A prompt knows the reply even if the member was killed before it recorded one.
        let client = ClientRequest(arrival, endingWith: last, in: history)
        let replied = client.end.moment
        switch client.reply {
        case .success: return (.success, replied)
        case .failure(let message): return (.failure(message), replied)
        case .missing:
            let rest = history.events(after: arrival, limit: .max)
            if let loss = history.eventsAfterGaps.filter(rest.contains).min() {
                return (.notRecorded, history.moment(of: loss - 1))
            }
            if let final = history.exitEvent(ofLane: history.lane(of: arrival)) {
                return (.memberEnded, history.moment(of: final))
            }
            return (.pending, now)
        }
    }
}
