// MessageFormatter.swift: the labels and looks of messages.
//
// Labels begin with a short form of the name in the Raft paper (Vote for RequestVote, Append for AppendEntries),
// followed by the most important fields. "t3" is term 3, and "2/5" is the entry of term 2 at index 5, as in all
// diagrams.
//
// READ NEXT  EventFormatter.swift

import Identifiers
import Trace
import TraceModel

extension TraceMessage {
    /// Whether the event list gives it a line without `--all`.
    var isMajor: Bool {
        switch type {
        case .app: entries > 0
        case .appResp: reject
        case .heartbeat, .heartbeatResp, .other: false
        default: true
        }
    }

    /// Whether an append response confirms no entry and rejects none. The leader of an earlier term learns from such a
    /// response that a later one has begun.
    var hasOnlyTerm: Bool { type == .appResp && !reject && index == .zero }
}

/// Labels and looks of messages between members.
enum MessageFormatter {
    /// The name of a message type, used when counting messages that were left out.
    static func noun(_ type: TraceMessageType) -> String {
        switch type {
        case .app: "append"
        case .appResp: "append response"
        case .vote, .preVote: "vote request"
        case .voteResp, .preVoteResp: "vote"
        case .heartbeat: "heartbeat"
        case .heartbeatResp: "heartbeat response"
        case .snap: "snapshot"
        case .prop: "forwarded proposal"
        case .transferLeader: "TransferLeader request"
        case .timeoutNow: "TimeoutNow message"
        case .readIndex: "ReadIndex request"
        case .readIndexResp: "ReadIndex response"
        case .other: "other message"
        }
    }

    /// The label of a message's arrow. `term` returns the term of an entry in the sender's log.
    static func label(_ message: TraceMessage, termAt term: (LogIndex) -> Term?) -> String {
        switch message.type {
        case .preVote: "PreVote t\(message.term) · last entry \(message.logTerm)/\(message.index)"
        case .preVoteResp: message.reject ? "pre-vote rejected" : "pre-vote granted"
        case .vote:
            "Vote t\(message.term) · last entry \(message.logTerm)/\(message.index)"
                + (message.isTransfer ? " · transfer" : "")
        case .voteResp: message.reject ? "vote rejected" : "vote granted"
        case .app: append(message, term)
        case .appResp where message.hasOnlyTerm: "reply: my term is \(message.term)"
        case .appResp:
            message.reject
                ? "rejected: no match at \(message.index) · hint \(message.rejectHint)" : "ok · match \(message.index)"
        case .heartbeat, .heartbeatResp:
            // etcd identifies its rounds of reads by random numbers, which do not help a reader.
            "heartbeat \(message.type == .heartbeat ? "" : "reply ")t\(message.term)"
                + (message.round == 0 ? "" : message.round < 1 << 32 ? " · round \(message.round)" : " · for reads")
        case .snap: "Snapshot up to \(message.snapshotIndex)"
        case .prop: "forwarded proposal"
        case .transferLeader: "TransferLeader request"
        case .timeoutNow: "TimeoutNow"
        case .readIndex: "ReadIndex request"
        case .readIndexResp: "read index \(message.index)"
        case .other: "message"
        }
    }

    private static func append(_ message: TraceMessage, _ term: (LogIndex) -> Term?) -> String {
        guard let (first, last) = message.indexBounds else {
            return "Append, no entries, after \(message.logTerm)/\(message.index) · commit \(message.commit)"
        }
        return "Append " + (first < last ? "\(first) to \(last)" : (term(first).map { "\($0)/" } ?? "") + "\(first)")
    }

    /// The CSS class of a group of messages, and the look of its requests.
    static func group(_ type: TraceMessageType) -> (name: String, look: ArrowStyle) {
        switch type {
        case .app, .appResp: ("append", Palette.append)
        case .vote, .voteResp, .preVote, .preVoteResp, .timeoutNow, .transferLeader: ("vote", Palette.voteRequest)
        case .heartbeat, .heartbeatResp: ("heartbeat", Palette.heartbeatArrow)
        case .snap: ("snapshot", Palette.snapshot)
        case .readIndex, .readIndexResp: ("read", Palette.readRequest)
        case .prop: ("other", ArrowStyle(color: Palette.entry, width: 1.3))
        case .other: ("other", ArrowStyle(color: Palette.muted, width: 1))
        }
    }

    static func arrowStyle(_ message: TraceMessage) -> ArrowStyle {
        let look = group(message.type).look
        switch message.type {
        case .appResp, .voteResp, .preVoteResp: return message.reject ? Palette.rejection : look.reply
        case .heartbeatResp, .readIndexResp: return look.reply
        default: return look
        }
    }

    /// What became of a message, for the end of its description. Empty if it was received.
    static func outcome(_ fate: DeliveryStatus) -> String {
        switch fate {
        case .received: ""
        case .lost: " (never received)"
        case .merged: " (sent only once)"
        case .neverSent: " (never sent)"
        case .notRecorded: " (receipt not recorded yet)"
        }
    }
}
