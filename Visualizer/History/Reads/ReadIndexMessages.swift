// ReadIndexMessages.swift: finds the messages that the members exchanged to serve one linearizable read.
//
// Before a member can serve the read, it needs a read index: the point in the log that it must have applied
// (ReadEvents.swift). On a follower, that takes up to four steps. A leader only needs the second.
//
//     1  follower  -> leader       The follower requests a read index, possibly more than once.
//     2  leader   <-> followers    A numbered round of heartbeats confirms that the leader is still in charge.
//     3  leader    -> follower     The leader responds with the read index.
//     4  leader    -> follower     Appends deliver any entries that the follower is missing.
//
// None of these messages names the read, so we identify them by where they fall between the read's other events. Events
// are passed around as indexes into the history.
//
// READ NEXT  ReadEpisode.swift

import Identifiers
import Trace

/// A follower that's far behind may need many appends to catch up. We only list the last few.
private let maxCatchUpAppends = 3

/// The events of a follower's attempts to get a read index (steps 1 and 3).
private struct ReadIndexExchange {
    var requestsSent: [Int] = []
    /// The receive events of the requests that arrived.
    var requestsReceived: [Int] = []
    var lastResponseReceived: Int?
}

extension CausalHistory {
    /// Fills in a read's messages and heartbeat round. The events on the contacted member must already be in `read`.
    func findReadIndexMessages(_ read: inout ReadEvents) {
        guard let requested = read.requested ?? read.queued else { return }

        // If the member didn't ask anyone else for a read index, any heartbeat round must be its own.
        let exchange = readIndexExchange(of: read, from: requested)
        if !exchange.requestsSent.isEmpty {
            addExchange(exchange, to: &read)
        } else if let indexKnown = read.indexKnown {
            findLastConfirmedRound(in: requested..<max(requested, indexKnown), &read)
        } else {
            findNextRound(from: requested, &read)
        }

        addHeartbeats(to: &read)
        addCatchUpAppends(to: &read)
        addDeliveryStatuses(to: &read)
    }

    // MARK: - Asking the leader

    /// Collects the read index requests and responses that the member recorded while the read was waiting.
    private func readIndexExchange(of read: ReadEvents, from requested: Int) -> ReadIndexExchange {
        let answered = read.rejected ?? read.flushed
        let waitEnd = read.indexKnown ?? answered ?? boots[read.boot].events.upperBound

        var exchange = ReadIndexExchange()
        for event in requested..<max(requested, waitEnd) {
            if payload(RaftMessageSent.self, at: event)?.message.type == .readIndex {
                // Requests for later batches of reads only matter to this read if its own request never arrived.
                if !exchange.requestsReceived.isEmpty, isRequestForLaterBatch(event, than: requested) { continue }
                exchange.requestsSent.append(event)
                if let arrival = partner(of: event) { exchange.requestsReceived.append(arrival) }
            } else if payload(RaftMessageReceived.self, at: event)?.message.type == .readIndexResp {
                exchange.lastResponseReceived = event
            }
        }
        return exchange
    }

    /// Whether a send event directly follows a `read-index-requested` that's newer than `requested`.
    private func isRequestForLaterBatch(_ sendEvent: Int, than requested: Int) -> Bool {
        let previous = sendEvent - 1
        return previous > requested && payload(ReadIndexRequested.self, at: previous) != nil
    }

    /// Adds a follower's requests and the response, and finds the heartbeat round that the leader ran for them.
    private func addExchange(_ exchange: ReadIndexExchange, to read: inout ReadEvents) {
        read.messages += exchange.requestsSent
        let arrivals = exchange.requestsReceived

        // Even if no response came, the leader may have started a round. Prefer a request that did reach a leader.
        guard read.indexKnown != nil, let responseReceived = exchange.lastResponseReceived else {
            let arrivalAtLeader = arrivals.first { roles(after: $0)[member(at: $0)]?.role == .leader }
            if let arrival = arrivalAtLeader ?? arrivals.last { findNextRound(from: arrival, &read) }
            return
        }

        // The round lies between the leader receiving a request and sending the response.
        read.messages.append(sendEventIfRecorded(for: responseReceived))
        guard let responseSent = partner(of: responseReceived) else { return }
        let firstArrival = arrivals.first { boot(of: $0) == boot(of: responseSent) && $0 < responseSent }
        if let firstArrival { findLastConfirmedRound(in: firstArrival..<responseSent, &read) }
    }

    /// A received message's send event, falling back to the receive event itself.
    private func sendEventIfRecorded(for receiveEvent: Int) -> Int { partner(of: receiveEvent) ?? receiveEvent }

    // MARK: - The heartbeat round

    /// Searches backward for the last round that the leader confirmed, and then for that round's start.
    private func findLastConfirmedRound(in leaderEvents: Range<Int>, _ read: inout ReadEvents) {
        for event in leaderEvents.reversed() {
            if let confirmed = payload(ReadRoundConfirmed.self, at: event), read.roundConfirmed == nil {
                read.roundConfirmed = event
                read.round = confirmed.round
            } else if let started = payload(ReadRoundStarted.self, at: event), started.round == read.round {
                read.roundStarted = event
                return
            }
        }
    }

    /// Searches forward for the next round that the leader started, and then for its confirmation, if there is one.
    private func findNextRound(from leaderEvent: Int, _ read: inout ReadEvents) {
        for event in leaderEvent..<boots[boot(of: leaderEvent)].events.upperBound {
            if let started = payload(ReadRoundStarted.self, at: event), read.roundStarted == nil {
                read.roundStarted = event
                read.round = started.round
            } else if payload(ReadRoundConfirmed.self, at: event)?.round == read.round, read.roundStarted != nil {
                read.roundConfirmed = event
                return
            }
        }
    }

    /// Adds the round's heartbeats and their replies. We search the leader's trace, which has both even if a
    /// follower's trace ends too early.
    private func addHeartbeats(to read: inout ReadEvents) {
        guard let roundStart = read.roundStarted else { return }
        let searchEnd = min(roundStart + RequestSearchLimit.roundTrip, boots[boot(of: roundStart)].events.upperBound)

        // Stop once the leader is done with the read. If it responded to a follower, that's the last message so far.
        let stopEvents = [read.indexKnown, read.rejected, read.messages.last]
        let confirmation = read.roundConfirmed ?? .max
        for event in roundStart..<searchEnd {
            if stopEvents.contains(event) { break }
            if let sent = payload(RaftMessageSent.self, at: event)?.message {
                guard sent.type == .heartbeat, sent.round == read.round else { continue }
                read.messages.append(event)
                if let reply = undeliveredReply(toHeartbeat: event, round: read.round) { read.messages.append(reply) }
            } else if let reply = payload(RaftMessageReceived.self, at: event)?.message {
                guard reply.type == .heartbeatResp, reply.round == read.round else { continue }
                read.messages.append(sendEventIfRecorded(for: event))
                if event < confirmation { read.confirming.append(reply.from) }
            }
        }
    }

    /// The send event of a follower's reply to a heartbeat, if the leader has no record of receiving it.
    private func undeliveredReply(toHeartbeat heartbeat: Int, round: UInt64) -> Int? {
        guard let received = receiveEvent(ofMessageSentAt: heartbeat) else { return nil }
        let searchEnd = min(received + RequestSearchLimit.immediateReply, boots[boot(of: received)].events.upperBound)
        let reply = (received..<searchEnd).first { event in
            let sent = payload(RaftMessageSent.self, at: event)?.message
            return sent?.type == .heartbeatResp && sent?.round == round
        }
        guard let reply, partner(of: reply) == nil else { return nil }
        return reply
    }

    // MARK: - Catching up

    /// Adds the appends that delivered entries the read had to wait for: those after the member's applied index, up to
    /// the read index.
    private func addCatchUpAppends(to read: inout ReadEvents) {
        guard let indexKnown = read.indexKnown, let caughtUp = read.caughtUp else { return }
        guard let known = payload(ReadIndexKnown.self, at: indexKnown) else { return }

        let waitStart = min(read.requested ?? indexKnown, caughtUp)
        let appends = (waitStart..<caughtUp).filter { event in
            guard let append = payload(RaftMessageReceived.self, at: event)?.message, append.type == .app else {
                return false
            }
            let lastIndex = append.index.rawValue &+ UInt64(clamping: append.entries)
            return append.entries > 0 && lastIndex > known.applied.rawValue && append.index < known.index
        }
        read.messages += appends.suffix(maxCatchUpAppends).map { sendEventIfRecorded(for: $0) }
    }

    private func addDeliveryStatuses(to read: inout ReadEvents) {
        for event in read.messages {
            guard let sent = payload(RaftMessageSent.self, at: event)?.message else { continue }

            // A reply in the leader's trace can prove that a heartbeat arrived when the follower's trace doesn't.
            let reply = read.messages.first { candidate in
                guard sent.type == .heartbeat, boot(of: candidate) == boot(of: event) else { return false }
                guard let message = content(candidate) else { return false }
                return message.type == .heartbeatResp && message.from == sent.to
            }
            read.deliveries[event] = deliveryStatus(
                of: event, repliedAt: reply, since: read.roundStarted ?? event,
                isEquivalent: { $0.type == .heartbeat && $0.round == sent.round })
        }
    }
}
