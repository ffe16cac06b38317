// ReadEvents.swift: the events of one read, from the client's request to the response.
//
// A linearizable read has to see every write that completed before it began. So the member first gets a read index,
// which is the leader's commit index, and waits until it has applied the log that far. Before the leader hands out a
// read index, it confirms with a round of heartbeats that it hasn't been replaced:
//
//     received -> queued -> requested -> (heartbeat round) -> indexKnown -> caughtUp -> evaluated -> replied
//
// A serializable read skips straight to `evaluated`.
//
// `ReadEvents` records where each of these is in the trace, so that diagrams can show what the read waited for. This
// file finds the events on the member that the client contacted, and ReadIndexMessages.swift finds the messages in
// between.
//
// READ NEXT  ReadIndexMessages.swift

package import Identifiers
package import Trace

/// One read. Each event is an index into the history, or nil if the traces don't have it.
package struct ReadEvents: Hashable, Sendable {
    /// The boot in which the request arrived.
    package let boot: Int
    package let received: Int
    package let request: RequestReceived

    /// The read started waiting for a read index.
    package internal(set) var queued: Int?
    /// The number of the batch that the read joined. All reads in a batch share one read index.
    package internal(set) var batch: UInt64 = 0
    /// The member requested a read index for the batch.
    package internal(set) var requested: Int?

    /// The messages that the members exchanged for this read. Each is given by its send event, or by its receive event
    /// if the send wasn't recorded.
    package internal(set) var messages: [Int] = []
    /// The delivery status of each send event in `messages`.
    package internal(set) var deliveries: [Int: DeliveryStatus] = [:]
    /// The number of the leader's heartbeat round, or 0 if none was found.
    package internal(set) var round: UInt64 = 0
    /// The members whose replies confirmed the leader, in order of arrival.
    package internal(set) var confirming: [MemberID] = []
    /// The leader started the heartbeat round. This event is in the leader's boot, which may not be `boot`.
    package internal(set) var roundStarted: Int?
    /// The leader had heartbeat replies from a quorum.
    package internal(set) var roundConfirmed: Int?

    /// The member learned the read index.
    package internal(set) var indexKnown: Int?
    /// The read index, or zero if unknown.
    package internal(set) var index = LogIndex.zero
    /// The state machine applied the log up to the read index. Nil if it didn't need to catch up.
    package internal(set) var caughtUp: Int?
    /// The keys were read from the store.
    package internal(set) var evaluated: Int?

    /// The response was ready to send.
    package internal(set) var replied: Int?
    package internal(set) var rejected: Int?
    /// The response was written to the socket.
    package internal(set) var flushed: Int?
}

extension CausalHistory {
    /// Follows the read that arrived at the event `received`. Returns nil if that isn't a `request-received`.
    package func readEvents(from received: Int) -> ReadEvents? {
        let arrival = record(at: received)
        guard case .requestReceived(let request) = arrival.event else { return nil }

        var read = ReadEvents(boot: boot(of: received), received: received, request: request)
        findLocalSteps(&read, requestNumber: arrival.sequence)
        findReadIndexMessages(&read)
        return read
    }

    /// Fills in the events that happened on the contacted member.
    private func findLocalSteps(_ read: inout ReadEvents, requestNumber: EventSequence) {
        // A `range-evaluated` doesn't name its request, so we take the last one for the same keys before the reply.
        var latestEvaluation: Int?

        for event in events(after: read.received, limit: .max) {
            switch requestEvent(at: event) {
            case .readQueued(let queued) where queued.request == requestNumber:
                read.queued = event
                read.batch = queued.batch
            case .readIndexRequested(let requested) where read.queued != nil && requested.batch == read.batch:
                read.requested = event
            case .readIndexKnown(let known):
                // A sole voter that has applied everything doesn't queue its reads, and reports each one as batch 0.
                let isForBatch = read.queued != nil && known.batch == read.batch
                let isForThisRead = known.batch == 0 && record(at: event).causes.contains(requestNumber)
                guard isForBatch || isForThisRead else { continue }
                read.indexKnown = event
                read.index = known.index
            case .entriesApplied(let progress):
                let isCatchingUp = read.indexKnown != nil && read.caughtUp == nil && latestEvaluation == nil
                if isCatchingUp, progress.applied >= read.index { read.caughtUp = event }
            case .rangeEvaluated(let range):
                if range.key == read.request.key, range.rangeEnd == read.request.rangeEnd { latestEvaluation = event }
            case .requestRejected(let rejected) where rejected.request == requestNumber:
                read.rejected = event
            case .requestCompleted(let completed) where completed.request == requestNumber:
                read.replied = event
                read.evaluated = latestEvaluation
            case .responsesSent where read.replied != nil || read.rejected != nil:
                read.flushed = event
                return
            default: break
            }
        }
    }

    /// The results that a read returned: the one just before its reply or, for a transaction, all of those in a row.
    func ranges(ofRequest arrival: Int, answeredAt reply: Int) -> [RangeEvaluated] {
        let limit = request(at: arrival)?.method == .readOnlyTxn ? reply - arrival : 1
        let results = earlier(than: reply, within: limit).prefix { kinds[$0] == RangeEvaluated.kind.number }
        return results.compactMap { payload(RangeEvaluated.self, at: $0) }.reversed()
    }

    /// Whether the traces show the delivery status of each of the read's messages, and its receiver's state. Receivers
    /// that are paused or have no trace don't count.
    package func isComplete(_ read: ReadEvents) -> Bool {
        read.messages.allSatisfy { event in
            guard let sent = message(sentAt: event) else { return false }
            let receiver = sent.content.to
            if isInferred(receiver) || isWaitingAtPausedReceiver(event) { return true }
            return sent.delivery != .notRecorded && isRecorded(receiver, at: read.received)
        }
    }
}
