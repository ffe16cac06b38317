// TLAMessages.swift: translates sent and received messages into steps of the TLA+ specification of Raft.
//
// In the specification, a message doesn't leave until its sender takes a step called Ready (`writeReady`). So each
// message needs three lines in the exported trace, in this order:
//
//     sender      Send    Ready
//     receiver                     Receive
//
// The specification's Raft is also simpler than ours, so not every message can be exported as it is:
//
//     a snapshot                                   becomes an append, since logs are never compacted there
//     a pre-vote, forwarded proposal and so on     has no lines (`namesInTLA`)
//     a vote request that's ignored or too late    has no Receive line, as if the network had lost it
//
// Message types have etcd's names: `app` is an append, `snap` a snapshot, and `appResp` the response to either. Events
// are indexes into the history.
//
// SHOWN BY   TLAExportTests
// READ NEXT  TLAReconstruction.swift

import History
import Identifiers
import Trace

extension TLAExport {
    // MARK: - Sending

    /// Writes the Send line for a recorded message, and keeps the message in `inFlight` until it's received.
    mutating func send(_ recorded: TraceMessage, at event: Int, _ sender: inout MemberState) {
        guard let names = recorded.type.namesInTLA else { return }

        // We omit a vote request from a candidate that has already won (`isTreatedAsLost`), so omit its rejection too.
        if recorded.type == .voteResp, recorded.reject, sender.replica.leader == recorded.to {
            omittedSends.insert(event)
            return
        }

        var message = recorded
        if recorded.type == .snap {
            // The server may have sent a newer snapshot than Raft offered, so prefer the index that the receiver saw.
            let received = history.payload(RaftMessageReceived.self, at: history.partner(of: event))?.message
            let lastIndex = received?.snapshotIndex ?? recorded.snapshotIndex
            message = appendMessage(replacing: recorded, through: lastIndex, from: sender)
        } else if recorded.type == .appResp, sender.lastReceived.term < recorded.term {
            // The specification explicitly rejects a leader from an earlier term. etcd's reply only carries the term.
            message.reject = true
        }
        if message.isAppendOrHeartbeat, sender.replica.commit < sender.durableCommit { warnOfStaleCommit(message.from) }

        writeLine(names.send, for: sender, message: message)
        sender.needsReady = true
        addInFlight(message, key: event, entries: entries(in: message, from: sender))
    }

    /// Records that a message was sent as of the latest line.
    mutating func addInFlight(_ message: TraceMessage, key event: Int, entries: [TraceEntry] = []) {
        inFlight[message.to, default: [:]][event] = InFlightMessage(message: message, line: lineCount, entries: entries)
    }

    /// Converts a snapshot into an append of all the entries up to `lastIndex` that the follower hasn't acknowledged.
    mutating func appendMessage(replacing snapshot: TraceMessage, through lastIndex: LogIndex, from leader: MemberState)
        -> TraceMessage
    {
        if lastIndex > leader.commit { warn(snapshot.from, "sent a snapshot that is newer than its commit index was") }
        let acknowledged = leader.replica.progress[snapshot.to]?.match ?? .zero

        var message = snapshot
        message.type = .app
        message.index = min(lastIndex, acknowledged)
        message.logTerm = committedTerms[message.index] ?? .zero
        message.entries = Int(clamping: lastIndex.rawValue - message.index.rawValue)
        message.commit = lastIndex
        return message
    }

    /// Looks up an append's entries in the leader's log, since a traced message only records how many there are.
    private func entries(in message: TraceMessage, from leader: MemberState) -> [TraceEntry] {
        guard message.type == .app, message.entries > 0, message.entries <= Self.reconstructionLimit else { return [] }
        return (1...UInt64(message.entries)).map { offset in
            let index = LogIndex(rawValue: message.index.rawValue &+ offset)
            let kind: TraceEntryKind = configurations[index] == nil ? .normal : .change
            return TraceEntry(term: entryTerm(at: index, on: leader) ?? .zero, kind: kind, sizeBytes: 0)
        }
    }

    /// Makes sure that a sender has had a Ready since `sendLine`, so the message it sent there can be received.
    mutating func releaseMessage(from id: MemberID, sentAt sendLine: Int) {
        guard var sender = members.removeValue(forKey: id) else { return }
        defer { members[id] = sender }
        guard sender.lastReadyLine < sendLine else { return }

        if sendLine > sender.restartLine {
            writeReady(&sender)
        } else {
            // It's too late. In the specification, the restart discarded the unreleased message.
            warnOfLostState(sender)
        }
    }

    // MARK: - Receiving

    /// Writes the Receive line for a recorded message, after any lines that its sender still needs.
    mutating func receive(_ message: TraceMessage, at event: Int, _ receiver: inout MemberState) {
        receiver.lastReceived = message
        if unmatchedReceives[message.from]?.last == event { unmatchedReceives[message.from]?.removeLast() }

        if isTreatedAsLost(message, at: event, by: receiver) { return }
        guard let names = message.type.namesInTLA else {
            warnIfTermAdvances(by: message, on: receiver)
            return
        }

        // If the sender didn't record the message, reconstruct its steps, unless we already have. Should that fail, we
        // leave the message out, which only matters if the receiver learns something from it.
        let sendEvent = recordedSend(of: event)
        if sendEvent == nil, inFlight[message.to]?[event] == nil {
            guard reconstructSend(of: message, receivedAt: event) else {
                if canChangeState(message, of: receiver) { warnOfUnexplainedGap(message.from) }
                return
            }
        }

        guard let sent = inFlight[message.to]?.removeValue(forKey: sendEvent ?? event) else {
            warn(message.to, "received a message twice")
            return
        }
        releaseMessage(from: message.from, sentAt: sent.line)
        if exposesForgottenCommit(sent.message, on: receiver) { warnOfStaleCommit(sent.message.to) }
        writeLine(names.receive, for: receiver, message: sent.message)
    }

    /// Whether to pretend that a message never arrived, because the specification would react to it differently. That's
    /// valid, since its network can lose any message.
    private func isTreatedAsLost(_ message: TraceMessage, at event: Int, by receiver: MemberState) -> Bool {
        // A member ignores vote requests while it's still hearing from a leader.
        let nextEvent = min(event + 1, history.count - 1)
        if history.payload(VoteIgnored.self, at: nextEvent) != nil { return true }

        // A vote request can arrive after the receiver has learned that its sender won. etcd rejects it, but the
        // specification would grant the vote. We leave out both the request and the rejection.
        let isFromLeader = message.term == receiver.replica.term && receiver.replica.leader == message.from
        if message.type == .vote, isFromLeader, receiver.replica.vote != message.from { return true }
        guard let sendEvent = recordedSend(of: event) else { return false }
        return omittedSends.contains(sendEvent)
    }

    /// Warns if a message that has no lines moves its receiver to a newer term, as the checker won't see a reason why.
    private mutating func warnIfTermAdvances(by message: TraceMessage, on receiver: MemberState) {
        // A pre-vote request and its approval carry a term that hasn't started yet, which nobody adopts.
        let hasFutureTerm = message.type == .preVote || (message.type == .preVoteResp && !message.reject)
        guard !hasFutureTerm, message.term > receiver.replica.term else { return }
        warn(
            message.to,
            "learned term \(message.term) from a message that the specification does not have, such as a rejected "
                + "pre-vote")
    }

    /// Whether a follower that lost its commit index in a restart handles this append differently from the
    /// specification's follower, which still has that index and doesn't append entries that start before it.
    private func exposesForgottenCommit(_ message: TraceMessage, on follower: MemberState) -> Bool {
        guard message.type == .app else { return false }
        let startsInForgottenRange = follower.replica.commit <= message.index && message.index < follower.durableCommit
        return startsInForgottenRange && message.lastEntryIndex != follower.durableCommit
    }

    /// Whether a message may change its receiver's term, role or log, or what it knows about the other members.
    private func canChangeState(_ message: TraceMessage, of receiver: MemberState) -> Bool {
        guard message.term == receiver.replica.term else { return true }
        switch message.type {
        case .heartbeat, .app:
            return receiver.role != .follower || message.entries > 0 || message.commit > receiver.replica.commit
        case .appResp:
            let acknowledged = receiver.replica.progress[message.from]?.match ?? .zero
            return !message.reject && message.index > acknowledged
        case .heartbeatResp: return false
        default: return true
        }
    }
}

extension TraceMessage {
    var isAppendOrHeartbeat: Bool { type == .app || type == .heartbeat }

    /// The index of an append's last entry. Its entries start just after `index`.
    var lastEntryIndex: LogIndex { LogIndex(rawValue: index.rawValue &+ UInt64(clamping: entries)) }
}
