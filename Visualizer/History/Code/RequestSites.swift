// RequestSites.swift: finds the code that admitted a client's request, applied it and replied to it.
//
// An error is the hard case, because a trace has its text but not its origin. "Request timed out" usually means that
// an entry was never applied, but the server also says it to a client that stops reading a long response. So we check
// the events between the arrival and the reply, and show no code unless they leave only one explanation.
//
// READ NEXT  RunSummary.swift

import EtcdAPI
import Identifiers
import Trace

extension CodeFinder {
    /// The errors for a put whose fields make no sense.
    private static let invalidPutErrors: [APIError] = [.emptyKey, .valueProvided, .leaseProvided]
    /// The errors that can only come from a request's own handler, or from later on.
    private static let handlerErrors: [APIError] =
        invalidPutErrors + [
            .tooManyOperations, .duplicateKey, .invalidSortOption, .requestTooLarge, .compacted, .futureRevision,
        ]
    private static let writeTimeouts: [APIError] = [
        .timeout, .timeoutLeaderFail, .timeoutConnectionLost, .contextDeadline,
    ]
    /// We give up on a request that waited for more of its member's events than this, so that a replay with thousands
    /// of timeouts doesn't search the same events for each of them.
    private static let waitSearchLimit = 5000
    /// A streamed range that pauses for longer than this many nanoseconds can be aborted by a compaction.
    private static let shortestStreamTimeout: Int64 = 5_000_000_000

    /// Returns the handler of the request that arrives at an event.
    func siteOfArrival(at event: Int) -> CodeSite? {
        guard let request = history.request(at: event) else { return nil }
        let next = neighbor(1, of: event)

        // With auth enabled, a request can be turned away before it reaches its handler.
        if case .requestRejected(let rejection) = next, rejection.request.rawValue == history.sequences[event] {
            let error = APIError(rawValue: rejection.why)
            let isDeniedRead = request.method == .range && error == .permissionDenied
            guard let error, Self.handlerErrors.contains(error) || isDeniedRead else {
                return request.method == .lease ? nil : .admitsRequest
            }
        }

        switch request.method {
        case .put: return .admitsPut
        case .deleteRange: return .admitsDelete
        case .txn, .readOnlyTxn: return .admitsTxn
        case .compact: return .admitsCompaction
        case .auth, .memberChange: return .admitsRequest
        case .range:
            if case .readQueued = next { return .queuesRead }
            if case .readIndexKnown(let known) = next, known.batch == 0 { return .readsAtOnce }
            if case .requestRejected = next { return .admitsRead }
            return request.serializable ? .readsAtOnce : .admitsRead
        default: return nil
        }
    }

    func siteOfApply(at event: Int) -> CodeSite? {
        guard let entry = history.payload(EntryApplied.self, at: event) else { return nil }
        if entry.code != 0 { return .refusesEntry }
        return entry.method == .memberChange ? .changesMembership : .appliesEntry
    }

    /// Batch 0 means that the member didn't ask for the read index, because it's the only voter.
    func siteOfReadIndex(at event: Int) -> CodeSite? {
        guard let known = history.payload(ReadIndexKnown.self, at: event) else { return nil }
        if known.batch == 0 { return .skipsReadIndex }
        return known.applied < known.index ? .learnsReadIndex : .releasesRead
    }

    // MARK: - Replies

    /// Returns the code that completed or rejected a request.
    func siteOfReply(at event: Int) -> CodeSite? {
        guard let arrival = history.request(endingAt: event), let request = history.request(at: arrival) else {
            return nil
        }
        if let rejection = history.payload(RequestRejected.self, at: event) {
            if let error = APIError(rawValue: rejection.why) {
                return site(of: error, rejecting: request, during: arrival..<event)
            }
            return nil
        }
        if request.method == .range { return .servesRead }

        // A login, a membership change and a physical compaction have more to do after their entry is applied.
        guard let cause = history.cause(of: event)?.event, let entry = history.payload(EntryApplied.self, at: cause)
        else { return nil }
        if entry.method == .compact { return cause == event - 1 ? .acknowledgesWrite : nil }
        return [.put, .deleteRange, .txn, .lease].contains(entry.method) ? .acknowledgesWrite : nil
    }

    /// `wait` is the member's events from the request's arrival up to its rejection.
    private func site(of error: APIError, rejecting request: RequestReceived, during wait: Range<Int>) -> CodeSite? {
        let arrival = wait.lowerBound
        let rejection = wait.upperBound

        if request.method == .range, error == .permissionDenied { return .deniesRead }
        if request.method == .range, error == .futureRevision { return .rejectsFutureRead }
        if request.method == .range, error == .compacted {
            let nanoseconds = history.elapsed(from: arrival, to: rejection) ?? 0
            return nanoseconds < Self.shortestStreamTimeout ? .rejectsCompactedRead : nil
        }

        // It failed when its entry was applied, or the NOSPACE alarm was applied in its place.
        if !request.isRead, case .entryApplied(let entry) = neighbor(-1, of: rejection) {
            let isAlarm = entry.method == .alarm && error == .noSpace
            if isAlarm || entry.code == UInt64(error.code.rawValue) { return .reportsRefusal }
        }

        if Self.writeTimeouts.contains(error), [.put, .deleteRange, .txn].contains(request.method),
            lacks(EventKinds(ReadQueued.kind), during: wait), !appliesEntry(ofRequestAt: arrival, during: wait)
        {
            return .timesOutWrite
        }
        if [.timeout, .leaderChanged].contains(error), case .readQueued = neighbor(1, of: arrival) {
            return lacks(EventKinds(ReadIndexKnown.kind), during: wait) ? .failsRead : nil
        }

        // What's left is a request that was turned away as soon as it arrived.
        guard wait.count == 1 else { return nil }
        if error == .invalidAuthToken { return .admitsRequest }
        guard Self.handlerErrors.contains(error) else { return nil }
        let handler = siteOfArrival(at: arrival)
        return handler == .admitsPut && Self.invalidPutErrors.contains(error) ? .rejectsPut : handler
    }

    /// Whether the member applied a request's own entry while the request was waiting.
    private func appliesEntry(ofRequestAt arrival: Int, during wait: Range<Int>) -> Bool {
        let ids = history.events(of: EventKinds(RequestProposed.kind), in: wait)
            .compactMap { history.payload(RequestProposed.self, at: $0) }
            .filter { $0.request.rawValue == history.sequences[arrival] }
            .map(\.id)
        return history.events(of: EventKinds(EntryApplied.kind), in: wait).contains { event in
            history.payload(EntryApplied.self, at: event).map { ids.contains($0.id) } ?? false
        }
    }

    private func lacks(_ kinds: EventKinds, during wait: Range<Int>) -> Bool {
        wait.count <= Self.waitSearchLimit && history.events(of: kinds, in: wait).isEmpty
    }
}
