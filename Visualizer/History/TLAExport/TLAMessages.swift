// TLAMessages.swift: sending and receiving a message, in the words of the specification.
//
// The lines for a message must come in this order, although our events can come in another one:
//
//     sender      Send        Ready                 Ready releases the message, so it must come before the receipt
//     receiver                          Receive
//
// Some messages have other content in the specification, and some have no lines at all. The functions below give the
// reasons.
//
// SHOWN BY   TLAExportTests
// READ NEXT  TLAReconstruction.swift

import Identifiers
import Trace
import TraceModel

extension TLAExport {
    mutating func send(_ message: TraceMessage, _ event: Int, _ node: inout Node) {
        guard let names = message.type.namesInTLA else { return }
        if message.type == .voteResp, message.reject, node.replica.leader == message.to {
            omittedSends.insert(event)
            return
        }
        var message = message
        if message.type == .snap {
            // The server may have sent a newer snapshot than Raft offered. The receipt has the index that was sent.
            let received = history.payload(RaftMessageReceived.self, at: history.partner(of: event))?.message
            message = append(insteadOf: message, through: received?.snapshotIndex ?? message.snapshotIndex, node)
        } else if message.type == .appResp, node.received.term < message.term {
            // The reply to a leader of an earlier term says `reject: true`. etcd's reply has neither a rejection nor an
            // index, and only its term matters.
            message.reject = true
        }
        let isRequest = message.type == .app || message.type == .heartbeat
        if isRequest, node.replica.commit < node.keptCommit { warnOfStaleCommit(message.from) }
        writeLine(names.send, node, message)
        node.isWaiting = true
        inFlight[message.to, default: [:]][event] = InFlightMessage(
            message: message, line: lineCount, entries: entries(of: message, node))
    }

    /// The append of all entries in a snapshot that the follower has not acknowledged. Logs in the specification are
    /// never compacted, so its leader still has these entries.
    mutating func append(insteadOf snapshot: TraceMessage, through last: LogIndex, _ node: Node) -> TraceMessage {
        if last > node.commit { warn(snapshot.from, "sent a snapshot that is newer than its commit index was") }
        var message = snapshot
        message.type = .app
        message.index = min(last, node.replica.progress[snapshot.to]?.match ?? .zero)
        message.logTerm = committed[message.index] ?? .zero
        message.entries = Int(clamping: last.rawValue - message.index.rawValue)
        message.commit = last
        return message
    }

    /// Two kinds of vote requests count as lost, and their receipts have no line: one that is ignored because the
    /// member still has a leader, and one that arrives after the first message of the leader that it has elected. etcd
    /// rejects the latter, but the specification would grant the vote.
    mutating func receive(_ message: TraceMessage, _ event: Int, _ node: inout Node) {
        node.received = message
        if unmatchedReceives[message.from]?.last == event { unmatchedReceives[message.from]?.removeLast() }
        // The member still has a leader and ignores the request.
        if history.payload(VoteIgnored.self, at: min(event + 1, history.count - 1)) != nil { return }
        // The candidate has won already, and the member knows it, so it rejects the late request.
        let isLate = message.term == node.replica.term && node.replica.leader == message.from
        if message.type == .vote, isLate, node.replica.vote != message.from { return }
        if let sent = recordedSend(of: event), omittedSends.contains(sent) { return }
        guard let names = message.type.namesInTLA else {
            // A pre-vote and its approval are about a term that has not begun.
            let isAhead = message.type == .preVote || message.type == .preVoteResp && !message.reject
            guard !isAhead, message.term > node.replica.term else { return }
            return warn(
                message.to,
                "learned term \(message.term) from a message that the specification does not have, such as a rejected "
                    + "pre-vote")
        }
        let sending = recordedSend(of: event) ?? event
        if sending == event {
            guard inFlight[message.to]?[event] != nil || reconstruct(message, receivedBy: event) else {
                if isNews(message, to: node) { warnOfUnexplainedGap(message.from) }
                return
            }
        }
        guard let sent = inFlight[message.to]?.removeValue(forKey: sending) else {
            return warn(message.to, "received a message twice")
        }
        release(from: message.from, sentAt: sent.line)
        let message = sent.message
        // The specification still has the commit index, and does not append entries that begin before it.
        let last = message.index.rawValue &+ UInt64(clamping: message.entries)
        if message.type == .app, message.index >= node.replica.commit, message.index < node.keptCommit,
            last != node.keptCommit.rawValue
        {
            warnOfStaleCommit(message.to)
        }
        writeLine(names.receive, node, message)
    }

    /// Whether a message can change what a member knows about the log, the term or the members.
    private func isNews(_ message: TraceMessage, to node: Node) -> Bool {
        guard message.term == node.replica.term else { return true }
        switch message.type {
        case .heartbeat, .app:
            return node.role != .follower || message.entries > 0 || message.commit > node.replica.commit
        case .appResp: return !message.reject && message.index > node.replica.progress[message.from]?.match ?? .zero
        case .heartbeatResp: return false
        default: return true
        }
    }

    /// Another member is about to receive the message that `member` sent at `line`. The sender needs a Ready after
    /// that line.
    mutating func release(from member: MemberID, sentAt line: Int) {
        guard var sender = nodes.removeValue(forKey: member) else { return }
        if sender.readyAt < line {
            // Sent in an earlier boot and not made durable. In the specification, the restart undoes the sending.
            if line <= sender.bootLine { warnOfLostState(sender) } else { writeReady(&sender) }
        }
        nodes[member] = sender
    }
}
