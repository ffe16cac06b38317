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
        // A paused process notices nothing before it continues.
        let receipt = partner(of: event).flatMap { isSuspended($0) ? nil : $0 }
        return SentMessage(
            content: sent.message, sendEvent: event, departure: departure(of: event), receiveEvent: receipt,
            delivery: receipt == nil ? deliveryStatus(of: sent, at: event) : .received)
    }

    /// The message that an event sends or receives.
    package func content(_ event: Int) -> TraceMessage? {
        payload(RaftMessageSent.self, at: event)?.message ?? payload(RaftMessageReceived.self, at: event)?.message
    }

    /// The fate of a message to which its sender received a reply. A member that replies has received a message, even
    /// if it has not written its own events yet. But if `isEquivalent` accepts another one that was sent to it, that one may
    /// be meant.
    func deliveryStatus(of sending: Int, repliedAt reply: Int?, since first: Int, isAlike: (TraceMessage) -> Bool)
        -> DeliveryStatus
    {
        guard let message = message(sentAt: sending) else { return .notRecorded }
        guard message.delivery == .notRecorded, let reply, reply > sending else { return message.delivery }
        let alike = (min(first, sending)..<reply).count { event in
            payload(RaftMessageSent.self, at: event).map { $0.message.to == message.content.to && isAlike($0.message) }
                ?? false
        }
        return alike == 1 ? .received : .notRecorded
    }

    /// The fate of a message without a receipt.
    private func deliveryStatus(of sent: RaftMessageSent, at sending: Int) -> DeliveryStatus {
        if partner(of: sending) != nil { return .notRecorded }
        if releases[sending] != nil {
            guard knowsDisk(before: sending), let isMerged = isMerged(sent, at: sending) else { return .notRecorded }
            if isMerged { return .merged }
        }
        let sender = lanes[lane(of: sending)]
        guard let own = coverage[sender.member], !sender.isInferred else { return .notRecorded }
        let departure = departure(of: sending)
        // A member that runs may still finish the log write.
        if departure == nil, !hasEnded(lane(of: sending)) { return .notRecorded }
        let moment = moments[departure ?? sending]
        let failure = departure == nil ? DeliveryStatus.neverSent : .lost
        // A message that was not written to a connection has no name.
        if record(at: sending).message == nil, isDropped(sending, at: departure ?? sending, own) { return failure }
        guard let other = coverage[sent.message.to], !isInferred(sent.message.to),
            other.covers(moment, for: other.maxMessageDelay), !unrecordedSends.contains(sent.message)
        else { return .notRecorded }
        return failure
    }

    /// Whether this run of a member is over.
    func hasEnded(_ lane: Int) -> Bool {
        if lane + 1 < lanes.count, lanes[lane + 1].member == lanes[lane].member { return true }
        guard let last = lanes[lane].events.last else { return false }
        return isProcessExit(last)
    }

    /// Whether the member stopped or was killed with this event.
    func isProcessExit(_ event: Int) -> Bool {
        payload(MemberStopped.self, at: event) != nil
            || payload(FaultInjected.self, at: event)?.fault.isCrash == true
    }

    /// Whether the trace shows which log writes were durable at an event. If it begins later than the run, a message
    /// that seems to wait for one may have left at once.
    private func knowsDisk(before event: Int) -> Bool {
        let first = lanes[lane(of: event)].events.lowerBound
        return sequences[first] == 1 || (first..<event).contains { payload(WriteDurable.self, at: $0) != nil }
    }

    /// Whether an equal message already waits for the same log write. Nil if it may have been sent before the trace
    /// begins.
    private func isMerged(_ sent: RaftMessageSent, at sending: Int) -> Bool? {
        for event in (lanes[lane(of: sending)].events.lowerBound..<sending).reversed() {
            if sequences[event] &+ 1 != sequences[event + 1] { return nil }
            if let earlier = payload(RaftMessageSent.self, at: event), earlier.afterTicket > 0 {
                return earlier == sent
            }
        }
        return false
    }

    /// Whether this could be an append that's waiting for a congested connection. Heartbeats overtake such an append,
    /// so we can rule that out if the next heartbeat to the same follower wasn't written either.
    private func mayBeDeferred(_ sending: Int) -> Bool {
        guard let append = content(sending), append.type == .app else { return false }
        let heartbeat = (sending..<lanes[lane(of: sending)].events.upperBound).first { event in
            let message = payload(RaftMessageSent.self, at: event)?.message
            return message?.type == .heartbeat && message?.to == append.to
        }
        return heartbeat.map { record(at: $0).message != nil } ?? !hasEnded(lane(of: sending))
    }

    /// Whether the trace shows that a server did not write a message to a connection. It writes them at the end of the
    /// turn, in order, so the next message that it has written proves that, and so does the end of the turn.
    private func isDropped(_ sending: Int, at departure: Int, _ own: Coverage) -> Bool {
        if mayBeDeferred(sending) { return false }
        let lane = lane(of: sending)
        for next in (departure + 1)..<lanes[lane].events.upperBound {
            if sequences[next] != sequences[next - 1] &+ 1
                || moments[next] > moments[departure] &+ Coverage.maxTurnDuration
            {
                break
            }
            guard let written = payload(RaftMessageTransmitted.self, at: next).flatMap({ event($0.sent, inLane: lane) })
            else { continue }
            if written == sending { return false }
            // A snapshot needs a connection of its own.
            if written > departure, content(sending)?.type != .snap { return true }
        }
        return own.covers(moments[departure], for: Coverage.maxTurnDuration)
    }
}
