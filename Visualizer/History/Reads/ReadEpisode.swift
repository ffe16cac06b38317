// ReadEpisode.swift: one read, the members that confirmed its leader, and its result.
//
// A linearizable read must see every write that completed before it began. A leader may have been replaced without
// knowing it, so it first confirms its leadership by exchanging heartbeats with a majority. A serializable read skips
// that check, and may return stale data.
//
// `ReadEvents` has found the read's events in the traces. This file draws the conclusions that a diagram states:
// whether the leader was confirmed, whether the result was stale or corrupt, and whether the client had to retry.
//
// READ NEXT  ReadSteps.swift

import Bytes
package import Identifiers
package import Trace

/// What the traces show about one read.
package struct ReadEpisode {
    package let events: ReadEvents
    package let client: ClientRequest
    package let members: Participants
    let history: CausalHistory

    /// The request methods that we treat as reads.
    package static let methods: Set<TraceMethod> = [.range, .readOnlyTxn]
    /// The gRPC status code that invites a client to retry.
    private static let unavailable: UInt64 = 14
    /// We expect an automatic retry to follow its error within this many nanoseconds (500 ms).
    private static let longestRetryPause: Int64 = 500_000_000

    package init(_ events: ReadEvents, in history: CausalHistory) {
        self.history = history
        self.events = events
        client = ClientRequest(events.received, response: events.rejected ?? events.replied, in: history)
        members = Participants(at: events.received, handling: events.roundConfirmed ?? events.roundStarted, in: history)
    }

    /// The voters that confirmed the leader, including the leader itself.
    package var confirmingVoters: [MemberID] {
        members.voters.filter { $0 == members.leader || events.confirming.contains($0) }
    }

    /// Whether the traces show that a majority confirmed the leader for this read. A sole voter is its own majority.
    package var isConfirmed: Bool {
        if members.voters == [members.leader] { return true }
        return events.roundConfirmed != nil && confirmingVoters.count >= members.majority
    }

    /// Whether the leader's own trace has its answer to the read. If not, a missing confirmation proves nothing.
    package var isLeaderRecorded: Bool {
        if members.leader == members.contacted { return true }
        let hasResponse = events.messages.contains { event in
            history.member(at: event) == members.leader && history.content(event)?.type == .readIndexResp
        }
        return hasResponse && !history.isInferred(members.leader)
    }

    /// Whether the contacted member had applied every entry in any voter's log when the read arrived. False if the
    /// traces are too incomplete to prove it, or there's only one voter.
    package var wasUpToDate: Bool {
        let logs = history.state(at: history.cut(through: events.received)).replicas
        guard let contactedLog = logs[members.contacted], !history.isExcerpt, members.voters.count > 1 else {
            return false
        }
        return members.voters.allSatisfy { voter in
            let isTraced = !history.isInferred(voter) && history.isRecorded(voter, at: events.received)
            guard isTraced, let log = logs[voter], log.isLogStartKnown else { return false }
            return log.last <= contactedLog.applied
        }
    }

    /// If the result was stale, the write that it missed.
    package var missedWrite: AcknowledgedWrite? {
        guard client.reply == .success, let reply = events.replied else { return nil }
        let ranges = range.map { [$0] } ?? history.ranges(ofRequest: events.received, answeredAt: reply)
        return StaleReadDetector(history).missedWrite(of: events.received, ranges)
    }

    /// A read-only transaction's comparisons and the branch it took. Nil for other reads, or if the traces lack them.
    package var decision: TransactionDecision? {
        guard events.request.method == .readOnlyTxn, let reply = events.replied else { return nil }
        return history.decision(before: reply)
    }

    /// The store's summary of the result. Nil for a transaction, or if the traces don't show the read reaching the
    /// store.
    package var range: RangeEvaluated? {
        events.request.method == .range ? history.payload(RangeEvaluated.self, at: events.evaluated) : nil
    }

    /// The write that the returned value claims to come from, if it wrote something else. Raft can't prevent that: it
    /// keeps the members' logs identical, but doesn't notice when a database file is corrupted afterward.
    package var contradictedWrite: RevisionWritten? {
        guard let range, let returned = range.values.first else { return nil }
        let writes = history.events(of: EventKinds(RevisionWritten.kind), in: 0..<history.count)
            .compactMap { history.payload(RevisionWritten.self, at: $0) }
            .filter { $0.key == range.key && $0.main == returned.modified && $0.change == .put }
        return writes.contains { $0.storedValue == returned } ? nil : writes.last
    }

    // MARK: - Retries

    /// The failed request that this one repeats. A member rejects a waiting read when its leader changes, and clients
    /// such as etcdctl then send it again without telling their user.
    ///
    /// If we have the prompt's record, this is the command's first attempt. Otherwise it's an identical request that
    /// had just failed, which may have come from another client.
    package var earlierAttempt: ReadEpisode? {
        let prompt = history.promptRequest(at: events.received)
        var failures: [Int] = []
        for rejection in history.events(of: EventKinds(RequestRejected.kind), in: 0..<history.count) {
            guard history.payload(RequestRejected.self, at: rejection)?.code == Self.unavailable else { continue }
            guard let arrival = history.request(endingAt: rejection), history.promptRequest(at: arrival) == nil,
                let request = history.request(at: arrival), request.asksForSame(as: events.request)
            else { continue }

            let pause = client.start.moment - history.moment(of: rejection)
            let wallTime = history.time(of: arrival)?.wall ?? 0
            let isRelated = prompt?.matches(request, at: wallTime) ?? (pause < Self.longestRetryPause)
            if history.isDisplayed(rejection, before: events.received), isRelated { failures.append(arrival) }
        }
        guard let first = failures.min(by: history.isDisplayed), let attempt = history.readEvents(from: first) else {
            return nil
        }
        return ReadEpisode(attempt, in: history)
    }

    /// Whether a prompt recorded the client's side, so we know that `earlierAttempt` belongs to the same command.
    package var isFromPrompt: Bool { history.promptRequest(at: events.received) != nil }

    /// What a diagram of this read asserts, for tests to check against the simulator (Claims.swift).
    package var claims: [Claim] {
        var claims = events.deliveries.map { sendEvent, delivery in Claim.message(delivery, at: sendEvent) }
        if let confirmation = events.roundConfirmed {
            claims.append(.confirmed(members.leader, by: events.confirming, at: confirmation))
        }
        return claims
    }
}

extension RevisionWritten {
    /// The value as a read should return it.
    package var storedValue: TraceValue { TraceValue(value: value, valueBytes: valueBytes, modified: main) }
}

extension RequestReceived {
    package var isRead: Bool { ReadEpisode.methods.contains(method) }

    /// Whether two requests are the same, apart from the number that the server gave each call.
    fileprivate func asksForSame(as other: RequestReceived) -> Bool {
        var renumbered = self
        renumbered.call = other.call
        return renumbered == other
    }

    /// Whether it looks like the read behind `/health` (of a zero byte) or `etcdctl endpoint health` (of "health").
    var looksLikeHealthCheck: Bool {
        let key = key.slice
        return method == .range && rangeEnd.isEmpty && (key == "health" || key == [0])
    }
}
