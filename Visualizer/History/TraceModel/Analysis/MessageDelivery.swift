// MessageDelivery.swift: what became of each message between members.
//
// Some messages are promises: a vote, or the acknowledgement of entries. A member decides on them first, but sends
// them only after the disk has stored what they promise. The trace identifies that log write by its number, the ticket:
//
//     n2    vote-decided   raft-message-sent (after ticket 4)  ...  write-durable 4
//                                                                        \________ the message leaves here
//
// A MESSAGE WITHOUT A RECEIPT need not be lost. The receiver may not have written its newest events to its file yet, or
// it was killed before it could. A message counts as lost only if the receiver's trace covers the time in which it
// would have arrived (Coverage.swift).
//
// MERGED REPLIES. While a disk hangs, a leader repeats its message, and the member sends only one of the equal replies
// (Member/ConsensusHalf.swift). The others are not lost: they were never needed.
//
// SHOWN BY   ClaimTests
// READ NEXT  Coverage.swift

import Identifiers
package import Trace

/// What became of a message.
package enum DeliveryStatus: String, Hashable, Sendable {
    /// The receiver's trace has it.
    case received
    /// It never arrived.
    case lost
    /// An equal message waited for the same log write, and only that one was sent.
    case merged
    /// The sender ended before the log write that the message waited for was durable.
    case neverSent
    /// The traces do not show it, because they end too early or have gaps.
    case notRecorded
}

/// A message whose sending was recorded. Numbers are positions of events in the history.
package struct SentMessage: Sendable {
    package let content: TraceMessage
    /// The event that reports the sending.
    package let sendEvent: Int
    /// The event at which the message left: the sending itself, or the sync that it waited for. Nil if it never left.
    package let departure: Int?
    /// The event that reports the first receipt.
    package let receiveEvent: Int?
    package let delivery: DeliveryStatus

    /// Whether the message waited for a disk.
    package var waitedForFsync: Bool { departure != sendEvent }
}

extension CausalHistory {
    /// The message whose sending this event reports. Nil for all other events.
    package func message(sentAt event: Int) -> SentMessage? {
        guard let sent = payload(RaftMessageSent.self, at: event) else { return nil }
        let received = receiveEvent(ofMessageSentAt: event)
        return SentMessage(
            content: sent.message, sendEvent: event, departure: departure(of: event), receiveEvent: received,
            delivery: received == nil ? statusOfUnreceived(sent, at: event) : .received)
    }

    /// The message that an event sends or receives.
    package func content(_ event: Int) -> TraceMessage? {
        payload(RaftMessageSent.self, at: event)?.message ?? payload(RaftMessageReceived.self, at: event)?.message
    }

    /// The event at which a message was received. Nil if there's none, or if the receiver is still paused and so can't
    /// have noticed it.
    func receiveEvent(ofMessageSentAt sendEvent: Int) -> Int? {
        guard let received = partner(of: sendEvent), !isSuspended(received) else { return nil }
        return received
    }

    /// Whether a message reached a paused process that hasn't resumed by the end of the history.
    func isWaitingAtPausedReceiver(_ sendEvent: Int) -> Bool {
        guard let received = partner(of: sendEvent) else { return false }
        return isSuspended(received)
    }

    /// A message's delivery status, using the reply that its sender received as extra evidence. `isEquivalent` selects
    /// the messages sent since `start` that could have prompted that reply, including this one.
    func deliveryStatus(
        of sendEvent: Int, repliedAt reply: Int?, since start: Int, isEquivalent: (TraceMessage) -> Bool
    ) -> DeliveryStatus {
        guard let message = message(sentAt: sendEvent) else { return .notRecorded }
        guard message.delivery == .notRecorded, let reply, reply > sendEvent else { return message.delivery }

        // The reply proves that some message arrived, but if there were several attempts, we can't tell which.
        let attempts = (min(start, sendEvent)..<reply).count { event in
            guard let sent = payload(RaftMessageSent.self, at: event)?.message else { return false }
            return sent.to == message.content.to && isEquivalent(sent)
        }
        return attempts == 1 ? .received : .notRecorded
    }

    /// The delivery status of a message that its receiver hasn't been seen to handle.
    private func statusOfUnreceived(_ sent: RaftMessageSent, at sendEvent: Int) -> DeliveryStatus {
        if isWaitingAtPausedReceiver(sendEvent) { return .notRecorded }

        // A message that had to wait for an fsync may have been merged into an earlier one.
        if releases[sendEvent] != nil {
            guard isDurabilityKnown(at: sendEvent) else { return .notRecorded }
            guard let isMerged = duplicatesWaitingMessage(sent, at: sendEvent) else { return .notRecorded }
            if isMerged { return .merged }
        }

        let senderLane = lane(of: sendEvent)
        let sender = lanes[senderLane]
        guard let senderCoverage = coverage[sender.member], !sender.isInferred else { return .notRecorded }

        // If it's still waiting and the sender is still running, it may yet be sent.
        let departure = departure(of: sendEvent)
        if departure == nil, !hasEnded(senderLane) { return .notRecorded }

        // It looks undelivered, but we need evidence. The sender's trace may show that it never reached a connection.
        let failure: DeliveryStatus = departure == nil ? .neverSent : .lost
        let lastSeen = departure ?? sendEvent
        let lastSeenMoment = moments[lastSeen]
        if !hasConnectionPosition(sendEvent), wasDroppedBySender(sendEvent, readyAt: lastSeen, senderCoverage) {
            return failure
        }

        // Otherwise, the receiver's trace has to be complete for as long as the message could have been in flight. It
        // also mustn't contain an identical message that we couldn't match to a send event, as that might be this one.
        let receiver = sent.message.to
        guard let receiverCoverage = coverage[receiver], !isInferred(receiver) else { return .notRecorded }
        guard receiverCoverage.covers(lastSeenMoment, for: receiverCoverage.maxMessageDelay) else {
            return .notRecorded
        }
        return unrecordedSends.contains(sent.message) ? .notRecorded : failure
    }


    /// Whether this run of a member is over.
    func hasEnded(_ lane: Int) -> Bool {
        if lane + 1 < lanes.count, lanes[lane + 1].member == lanes[lane].member { return true }
        guard let lastEvent = lanes[lane].events.last else { return false }
        return isProcessExit(lastEvent)
    }

    /// Whether the member stopped or was killed with this event.
    func isProcessExit(_ event: Int) -> Bool {
        payload(MemberStopped.self, at: event) != nil
            || payload(FaultInjected.self, at: event)?.fault.isCrash == true
    }

    // MARK: - Messages that wait for an fsync

    /// Whether the trace shows which WAL writes were durable at `event`. If the start of the trace is missing, a
    /// message can appear to be waiting for a write that had already been fsynced.
    private func isDurabilityKnown(at event: Int) -> Bool {
        let laneStart = lanes[lane(of: event)].events.lowerBound
        let startsAtBoot = sequences[laneStart] == 1
        return startsAtBoot || (laneStart..<event).contains { payload(WriteDurable.self, at: $0) != nil }
    }

    /// Whether the previous message that waited for an fsync is identical to this one, ticket included. Nil if a gap in
    /// the trace may hide that message.
    private func duplicatesWaitingMessage(_ sent: RaftMessageSent, at sendEvent: Int) -> Bool? {
        let laneStart = lanes[lane(of: sendEvent)].events.lowerBound
        for event in (laneStart..<sendEvent).reversed() {
            let precedesGap = sequences[event] &+ 1 != sequences[event + 1]
            if precedesGap { return nil }
            if let previous = payload(RaftMessageSent.self, at: event), previous.afterTicket > 0 {
                return previous == sent
            }
        }
        return false
    }

    // MARK: - Messages that the sender drops

    /// Whether a send event has a `MessageName`, which a message only gets when it's written to a connection.
    private func hasConnectionPosition(_ sendEvent: Int) -> Bool { record(at: sendEvent).message != nil }

    /// Whether the sender's trace proves that it never wrote a message to a connection.
    private func wasDroppedBySender(_ sendEvent: Int, readyAt departure: Int, _ senderCoverage: Coverage) -> Bool {
        if mayBeWaitingForConnection(sendEvent) { return false }

        // A member writes out its messages in order, at the end of each turn of its event loop. So if it wrote a later
        // message, it skipped this one. That doesn't hold for snapshots, which use a separate connection.
        let lane = lane(of: sendEvent)
        let turnDeadline = moments[departure] &+ Coverage.maxTurnDuration
        for later in (departure + 1)..<lanes[lane].events.upperBound {
            let followsGap = sequences[later] != sequences[later - 1] &+ 1
            if followsGap || moments[later] > turnDeadline { break }

            guard let transmission = payload(RaftMessageTransmitted.self, at: later) else { continue }
            guard let transmittedSend = event(transmission.sent, inLane: lane) else { continue }
            if transmittedSend == sendEvent { return false }
            if transmittedSend > departure, content(sendEvent)?.type != .snap { return true }
        }

        // We didn't see it written, which is conclusive as long as the trace covers the whole turn.
        return senderCoverage.covers(moments[departure], for: Coverage.maxTurnDuration)
    }

    /// Whether this could be an append that's waiting for a congested connection. Heartbeats overtake such an append,
    /// so we can rule that out if the next heartbeat to the same follower wasn't written either.
    private func mayBeWaitingForConnection(_ sendEvent: Int) -> Bool {
        guard let append = content(sendEvent), append.type == .app else { return false }
        let lane = lane(of: sendEvent)
        let nextHeartbeat = (sendEvent..<lanes[lane].events.upperBound).first { event in
            let message = payload(RaftMessageSent.self, at: event)?.message
            return message?.type == .heartbeat && message?.to == append.to
        }
        guard let nextHeartbeat else { return !hasEnded(lane) }
        return hasConnectionPosition(nextHeartbeat)
    }
}
