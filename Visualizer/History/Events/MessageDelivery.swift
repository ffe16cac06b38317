// MessageDelivery.swift: works out whether each Raft message arrived, and if not, why.
//
// A message arrived if the receiver's trace has a matching receive event. But a missing receive event doesn't prove
// that it was lost: the receiver may not have flushed its trace yet, or may have been killed before it could. So we
// only call a message lost if the sender's trace shows it being dropped, or if the receiver's trace covers the whole
// time in which it could have arrived (Coverage.swift).
//
// A message may also never have left. Votes and acknowledgments promise that something is on disk, so the sender holds
// them back until the write-ahead log (WAL) has been fsynced. The trace identifies that WAL write by its ticket number:
//
//     vote-decided   raft-message-sent (after ticket 4)  ...  write-durable (ticket 4)
//                                                                  \________ the message leaves here
//
// If the sender exits first, the message is never sent. And if its disk hangs while the leader keeps retrying, it
// merges the identical replies into one (Member/ConsensusHalf.swift). Neither case counts as a loss.
//
// Events are passed around as indexes into the history.
//
// SHOWN BY   ClaimTests
// READ NEXT  Causes.swift

import Identifiers
package import Trace

/// Whether a message reached its receiver.
package enum DeliveryStatus: String, Hashable, Sendable {
    case received
    /// The sender or the network dropped it.
    case lost
    /// An identical message was already waiting for the same WAL write, so this one wasn't needed.
    case merged
    /// The sender exited while the message was waiting for an fsync.
    case neverSent
    /// We can't tell, because the traces end too early or have gaps.
    case notRecorded
}

/// A message that appears in its sender's trace.
package struct SentMessage: Sendable {
    package let content: TraceMessage
    package let sendEvent: Int
    /// The event at which the message left: `sendEvent`, or the fsync it waited for. Nil if it never left.
    package let departure: Int?
    /// The event at which it was first received, or nil if there's none.
    package let receiveEvent: Int?
    package let delivery: DeliveryStatus

    package var waitedForFsync: Bool { departure != sendEvent }
}

extension CausalHistory {
    /// The message sent at `event` and its delivery status. Nil if `event` isn't a send event.
    package func message(sentAt event: Int) -> SentMessage? {
        guard let sent = payload(RaftMessageSent.self, at: event) else { return nil }
        let received = receiveEvent(ofMessageSentAt: event)
        return SentMessage(
            content: sent.message, sendEvent: event, departure: departure(of: event), receiveEvent: received,
            delivery: received == nil ? statusOfUnreceived(sent, at: event) : .received)
    }

    /// The message that `event` sends or receives. Nil for other kinds of events.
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

        let senderBoot = boot(of: sendEvent)
        let sender = boots[senderBoot]
        guard let senderCoverage = coverage[sender.member], !sender.isInferred else { return .notRecorded }

        // If it's still waiting and the sender is still running, it may yet be sent.
        let departure = departure(of: sendEvent)
        if departure == nil, !hasEnded(senderBoot) { return .notRecorded }

        // It looks undelivered, but we need evidence. The sender's trace may show that it never reached a connection.
        let failure: DeliveryStatus = departure == nil ? .neverSent : .lost
        let lastSeen = transmissionsBySend[sendEvent] ?? departure ?? sendEvent
        let lastSeenMoment = moments[lastSeen]
        if !wasWritten(sendEvent) {
            if mayBeWaitingForConnection(sendEvent) { return .notRecorded }
            if wasDroppedBySender(sendEvent, readyAt: lastSeen, senderCoverage) { return failure }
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

    // MARK: - Process exits

    /// Whether a boot's process is known to have exited, because it recorded that or the member has booted again.
    func hasEnded(_ boot: Int) -> Bool {
        if boot + 1 < boots.count, boots[boot + 1].member == boots[boot].member { return true }
        guard let lastEvent = boots[boot].events.last else { return false }
        return isProcessExit(lastEvent)
    }

    /// Whether `event` reports that its member stopped or was killed.
    func isProcessExit(_ event: Int) -> Bool {
        payload(MemberStopped.self, at: event) != nil
            || payload(FaultInjected.self, at: event)?.fault.isCrash == true
    }

    // MARK: - Messages that wait for an fsync

    /// Whether the trace shows which WAL writes were durable at `event`. If the start of the trace is missing, a
    /// message can appear to be waiting for a write that had already been fsynced.
    private func isDurabilityKnown(at event: Int) -> Bool {
        let bootStart = boots[boot(of: event)].events.lowerBound
        let startsAtBoot = sequences[bootStart] == 1
        return startsAtBoot || (bootStart..<event).contains { payload(WriteDurable.self, at: $0) != nil }
    }

    /// Whether the previous message that waited for an fsync is identical to this one, ticket included. Nil if a gap in
    /// the trace may hide that message.
    private func duplicatesWaitingMessage(_ sent: RaftMessageSent, at sendEvent: Int) -> Bool? {
        let bootStart = boots[boot(of: sendEvent)].events.lowerBound
        for event in (bootStart..<sendEvent).reversed() {
            let precedesGap = sequences[event] &+ 1 != sequences[event + 1]
            if precedesGap { return nil }
            if let previous = payload(RaftMessageSent.self, at: event), previous.afterTicket > 0 {
                return previous == sent
            }
        }
        return false
    }

    // MARK: - Messages that the sender drops

    /// Whether the trace shows that a message was written to a connection. A real server records that in a later
    /// `raft-message-transmitted`, while the simulator gives the send event itself a `MessageName`.
    private func wasWritten(_ sendEvent: Int) -> Bool {
        transmissionsBySend[sendEvent] != nil || record(at: sendEvent).message != nil
    }

    /// Whether the sender's trace proves that it never wrote a message to a connection.
    private func wasDroppedBySender(_ sendEvent: Int, readyAt departure: Int, _ senderCoverage: Coverage) -> Bool {
        // A member writes out its messages in order, at the end of each turn of its event loop. So if it wrote a later
        // message, it skipped this one. That doesn't hold for snapshots, which use a separate connection.
        let boot = boot(of: sendEvent)
        let turnDeadline = moments[departure] &+ Coverage.maxTurnDuration
        for later in (departure + 1)..<boots[boot].events.upperBound {
            let followsGap = sequences[later] != sequences[later - 1] &+ 1
            if followsGap || moments[later] > turnDeadline { break }

            guard let transmission = payload(RaftMessageTransmitted.self, at: later) else { continue }
            guard let transmittedSend = event(transmission.sent, inBoot: boot) else { continue }
            if transmittedSend > departure, content(sendEvent)?.type != .snap { return true }
        }

        // We didn't see it written, which is conclusive as long as the trace covers the whole turn.
        return senderCoverage.covers(moments[departure], for: Coverage.maxTurnDuration)
    }

    /// Whether an unwritten message could be an append that's still waiting for a congested connection (Peer.swift).
    private func mayBeWaitingForConnection(_ sendEvent: Int) -> Bool {
        guard let append = content(sendEvent), append.type == .app else { return false }
        let boot = boot(of: sendEvent)
        var wasOvertaken = false
        for later in (sendEvent + 1)..<boots[boot].events.upperBound {
            // A gap in the trace could hide what became of it. The end of its term discards it.
            if sequences[later] != sequences[later - 1] &+ 1 { return true }
            if let change = payload(RoleChanged.self, at: later), change.term > append.term { return false }

            guard let sent = payload(RaftMessageSent.self, at: later), sent.message.to == append.to else { continue }
            switch sent.message.type {
            case .heartbeat where !wasOvertaken:
                // Heartbeats overtake a waiting append. If the next one wasn't written either, both were dropped.
                guard wasWritten(later) else { return false }
                wasOvertaken = true
            case .app, .snap:
                // Appends leave in order, and a snapshot replaces the ones that are waiting.
                if wasWritten(later) { return false }
            default: break
            }
        }
        return !hasEnded(boot)
    }
}
