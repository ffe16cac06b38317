// MessageFormatter.swift: labels and arrow styles for the Raft messages that members send each other.
//
// The event list and the browser replay show many messages at once, so the labels are terse. A request's label starts
// with a short form of its name in the Raft paper (Vote for RequestVote, Append for AppendEntries), followed by its
// most important fields:
//
//     Vote t3 · last entry 5@2      "t3" is term 3, and "5@2" is the entry at index 5, which is from term 2
//
// Diagrams of a single election, write or read use friendlier labels (Captions.swift).
//
// READ NEXT  EventFormatter.swift

import History
import Identifiers
import Trace

extension TraceMessage {
    /// Whether the event list shows the message without `--all`. It hides routine traffic, such as heartbeats.
    var isMajor: Bool {
        switch type {
        case .app: entries > 0
        case .appResp: reject
        case .heartbeat, .heartbeatResp, .other: false
        default: true
        }
    }

    /// Whether this is an append response that neither acknowledges nor rejects any entry. Its only purpose is to tell
    /// a stale leader that a later term has begun.
    var hasOnlyTerm: Bool { type == .appResp && !reject && index == .zero }
}

enum MessageFormatter {
    /// A family of related message types that are drawn alike.
    struct Group {
        let cssClass: String
        let requestStyle: ArrowStyle
    }

    /// A read round with a number this large is assumed to be a request ID rather than a counter.
    private static let smallestRequestID: UInt64 = 1 << 32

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
        case .preVote: "PreVote t\(message.term) · last entry \(message.index)@\(message.logTerm)"
        case .preVoteResp: message.reject ? "pre-vote rejected" : "pre-vote granted"
        case .vote:
            "Vote t\(message.term) · last entry \(message.index)@\(message.logTerm)"
                + (message.isTransfer ? " · transfer" : "")
        case .voteResp: message.reject ? "vote rejected" : "vote granted"
        case .app: appendLabel(message, termAt: term)
        case .appResp where message.hasOnlyTerm: "reply: my term is \(message.term)"
        case .appResp:
            message.reject
                ? "rejected: no match at \(message.index) · hint \(message.rejectHint)" : "ok · match \(message.index)"
        case .heartbeat: "heartbeat t\(message.term)" + readRoundSuffix(message)
        case .heartbeatResp: "heartbeat reply t\(message.term)" + readRoundSuffix(message)
        case .snap: "Snapshot up to \(message.snapshotIndex)"
        case .prop: "forwarded proposal"
        case .transferLeader: "TransferLeader request"
        case .timeoutNow: "TimeoutNow"
        case .readIndex: "ReadIndex request"
        case .readIndexResp: "read index \(message.index)"
        case .other: "message"
        }
    }

    /// Before serving reads, a leader confirms its leadership with a numbered round of heartbeats. This names the
    /// round, if there is one. The original etcd uses 64-bit request IDs, which wouldn't help the reader, so we leave
    /// those out.
    private static func readRoundSuffix(_ heartbeat: TraceMessage) -> String {
        if heartbeat.round == 0 { return "" }
        return heartbeat.round < smallestRequestID ? " · round \(heartbeat.round)" : " · for reads"
    }

    private static func appendLabel(_ message: TraceMessage, termAt term: (LogIndex) -> Term?) -> String {
        guard let (first, last) = message.indexBounds else {
            return "Append, no entries, after \(message.index)@\(message.logTerm) · commit \(message.commit)"
        }
        if first < last { return "Append \(first) to \(last)" }
        guard let entryTerm = term(first) else { return "Append \(first)" }
        return "Append \(first)@\(entryTerm)"
    }

    static func group(_ type: TraceMessageType) -> Group {
        switch type {
        case .app, .appResp: Group(cssClass: "append", requestStyle: Palette.append)
        case .vote, .voteResp, .preVote, .preVoteResp, .timeoutNow, .transferLeader:
            Group(cssClass: "vote", requestStyle: Palette.voteRequest)
        case .heartbeat, .heartbeatResp: Group(cssClass: "heartbeat", requestStyle: Palette.heartbeatArrow)
        case .snap: Group(cssClass: "snapshot", requestStyle: Palette.snapshot)
        case .readIndex, .readIndexResp: Group(cssClass: "read", requestStyle: Palette.readRequest)
        case .prop: Group(cssClass: "other", requestStyle: ArrowStyle(color: Palette.entry, width: 1.3))
        case .other: Group(cssClass: "other", requestStyle: ArrowStyle(color: Palette.muted, width: 1))
        }
    }

    /// A reply is drawn as a variant of its request's arrow, except that rejections have a style of their own.
    static func arrowStyle(_ message: TraceMessage) -> ArrowStyle {
        let requestStyle = group(message.type).requestStyle
        switch message.type {
        case .appResp, .voteResp, .preVoteResp: return message.reject ? Palette.rejection : requestStyle.reply
        case .heartbeatResp, .readIndexResp: return requestStyle.reply
        default: return requestStyle
        }
    }

    /// A suffix for a message's description that says why it didn't arrive. Empty if it did.
    static func outcome(_ delivery: DeliveryStatus) -> String {
        switch delivery {
        case .received: ""
        case .lost: " (never received)"
        case .merged: " (sent only once)"
        case .neverSent: " (never sent)"
        case .notRecorded: " (receipt not recorded yet)"
        }
    }
}
