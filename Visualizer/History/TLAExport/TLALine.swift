// TLALine.swift: one line of a trace for the TLA+ specification of etcd's Raft.
//
// The specification's checker verifies that a run only took steps that Raft allows (TLAExport.swift). It reads a file
// with one JSON object per line, each describing one member's state transition. This file writes that format:
//
//     {"tag":"trace","line":"000000041","event":{"name":"BecomeCandidate","nid":"2",
//      "state":{"term":2,"vote":"2","commit":3},"role":"StateCandidate","log":3,"applied":3,
//      "conf":[["1","2","3"],[]]}}
//
//     line       the line number. The checker's script sorts lines by the text after the second colon, which is
//                normally a timestamp, so we put a zero-padded number there to preserve our order
//     name       the transition; `TLAName` lists all of them
//     nid        the member; member IDs are strings of decimal digits
//     state      the term, the vote ("0" for no vote) and the commit index after the transition, or before it
//                if the member is receiving a message
//     log        the index of the last entry (logs in the specification have no snapshot)
//     applied    the applied index (used by newer versions of the specification)
//     conf       the voters, followed by the outgoing voters of a joint configuration
//     msg        the message, if one is sent or received
//     prop       for ChangeConf the proposed changes; for ApplyConfChange the new voters
//
// This is the last file in the reading order. Next module: Drawing/Drawing.swift.

import Bytes
import History
import Identifiers
import JSON
import Trace

/// The specification's names for transitions.
package enum TLAName: String, Hashable, Sendable, CaseIterable {
    /// A member starts or restarts.
    case initState = "InitState"
    case becomeFollower = "BecomeFollower"
    /// A member starts an election.
    case becomeCandidate = "BecomeCandidate"
    /// A candidate wins its election.
    case becomeLeader = "BecomeLeader"
    /// A leader advances its commit index.
    case commit = "Commit"
    /// A leader is about to append one normal entry.
    case replicate = "Replicate"
    /// A leader is about to append a membership change.
    case changeConf = "ChangeConf"
    /// A membership change takes effect.
    case applyConfChange = "ApplyConfChange"
    /// A member makes its state durable and releases all the messages it has sent so far.
    case ready = "Ready"
    /// A leader sends entries or a heartbeat.
    case sendAppendEntriesRequest = "SendAppendEntriesRequest"
    case receiveAppendEntriesRequest = "ReceiveAppendEntriesRequest"
    /// A follower responds. A leader also sends one to itself, for its own copy of the entries.
    case sendAppendEntriesResponse = "SendAppendEntriesResponse"
    /// The response arrives. If it's from the leader itself, its own copy is durable.
    case receiveAppendEntriesResponse = "ReceiveAppendEntriesResponse"
    /// A candidate requests a vote.
    case sendRequestVoteRequest = "SendRequestVoteRequest"
    case receiveRequestVoteRequest = "ReceiveRequestVoteRequest"
    /// A vote is granted or rejected. A candidate also sends one to itself.
    case sendRequestVoteResponse = "SendRequestVoteResponse"
    /// The response arrives. If it's from the candidate itself, its own vote is durable.
    case receiveRequestVoteResponse = "ReceiveRequestVoteResponse"
}

/// One transition, and the member state to report with it.
struct TLALine {
    private static let lineNumberWidth = 9

    var name: TLAName
    /// Supplies the member's ID, vote and last index. The other fields can differ from the replica's real state.
    let replica: Replica
    var term: Term
    var commit: LogIndex
    var role: TraceRole
    var applied: LogIndex
    var configuration: TraceConfiguration
    var message: TraceMessage?
    var properties: Properties?

    /// The contents of the `prop` field, which only membership changes have.
    enum Properties {
        case proposedChanges([TraceChange])
        case newVoters([MemberID])
    }

    func write(to json: inout JSONWriter, number: Int) {
        let digits = String(number)
        let padding = String(repeating: "0", count: max(0, Self.lineNumberWidth - digits.count))
        json.object { json in
            json.key("tag")
            json.string(literal: "trace")
            json.field("line", padding + digits)
            json.key("event")
            json.object { json in writeEvent(to: &json) }
        }
        json.buffer.append(UInt8(ascii: "\n"))
    }

    private func writeEvent(to json: inout JSONWriter) {
        json.field("name", name.rawValue)
        json.field("nid", id: replica.member.rawValue)
        json.key("state")
        json.object { json in
            json.field("term", term.rawValue)
            json.field("vote", id: replica.vote.rawValue)
            json.field("commit", commit.rawValue)
        }
        json.field("role", role.nameInTLA)
        json.field("log", replica.last.rawValue)
        json.field("applied", applied.rawValue)
        json.key("conf")
        json.array { json in
            json.members(configuration.voters)
            json.members(configuration.outgoing)
        }
        if let message { write(message, to: &json) }
        writeProperties(to: &json)
    }

    private func write(_ message: TraceMessage, to json: inout JSONWriter) {
        // The specification's vote requests don't say what's committed. If that matters, there's a warning.
        var message = message
        if message.type == .vote {
            message.commit = .zero
            message.rejectHint = .zero
        }

        // A follower can only commit entries that it has, so the specification caps an append's commit index at its
        // last entry.
        let lastIndex = message.index.rawValue &+ UInt64(truncatingIfNeeded: message.entries)
        let commitIndex = message.type == .app ? min(message.commit.rawValue, lastIndex) : message.commit.rawValue

        json.key("msg")
        json.object { json in
            json.field("type", message.type.namesInTLA?.message ?? "")
            json.field("term", message.term.rawValue)
            json.field("from", id: message.from.rawValue)
            json.field("to", id: message.to.rawValue)
            json.field("entries", UInt64(clamping: message.entries))
            json.field("logTerm", message.logTerm.rawValue)
            json.field("index", message.index.rawValue)
            json.field("commit", commitIndex)
            json.field("vote", id: 0)
            json.key("reject")
            json.bool(message.reject)
            json.field("rejectHint", message.rejectHint.rawValue)
        }
    }

    private func writeProperties(to json: inout JSONWriter) {
        guard let properties else { return }
        json.key("prop")
        json.object { json in
            json.key("cc")
            json.object { json in
                switch properties {
                case .proposedChanges(let changes):
                    // The entry that ends a joint configuration lists no changes, and then the field is omitted.
                    if !changes.isEmpty { json.changes(changes) }
                case .newVoters(let voters):
                    json.key("newconf")
                    json.members(voters)
                }
            }
        }
    }
}

extension JSONWriter {
    fileprivate mutating func field(_ name: StaticString, _ value: UInt64) {
        key(name)
        number(value)
    }

    fileprivate mutating func field(_ name: StaticString, _ value: String) {
        key(name)
        string(value)
    }

    /// Writes a member ID, which the checker expects as a string of decimal digits.
    fileprivate mutating func field(_ name: StaticString, id: UInt64) {
        key(name)
        string(number: id)
    }

    fileprivate mutating func members(_ members: [MemberID]) {
        array { json in
            for member in members { json.string(number: member.rawValue) }
        }
    }

    fileprivate mutating func changes(_ changes: [TraceChange]) {
        key("changes")
        array { json in
            for change in changes {
                json.object { json in
                    json.field("nid", id: change.member.rawValue)
                    let action =
                        switch change.kind {
                        case .addVoter: "AddNewServer"
                        case .remove: "RemoveServer"
                        case .addLearner: "AddLearner"
                        case .update: "UpdateServer"
                        }
                    json.field("action", action)
                }
            }
        }
    }
}

extension TraceRole {
    /// The specification has no pre-vote, so it has no pre-candidates either.
    fileprivate var nameInTLA: String {
        switch self {
        case .follower, .preCandidate: "StateFollower"
        case .candidate: "StateCandidate"
        case .leader: "StateLeader"
        }
    }
}

extension TraceMessageType {
    /// What the specification calls a message type, and the transitions that send and receive it.
    struct TLANames {
        let message: String
        let send: TLAName
        let receive: TLAName
    }

    /// Nil for messages that the specification doesn't model. Snapshots are written as appends.
    var namesInTLA: TLANames? {
        switch self {
        case .app, .snap:
            TLANames(message: "MsgApp", send: .sendAppendEntriesRequest, receive: .receiveAppendEntriesRequest)
        case .appResp:
            TLANames(message: "MsgAppResp", send: .sendAppendEntriesResponse, receive: .receiveAppendEntriesResponse)
        case .vote: TLANames(message: "MsgVote", send: .sendRequestVoteRequest, receive: .receiveRequestVoteRequest)
        case .voteResp:
            TLANames(message: "MsgVoteResp", send: .sendRequestVoteResponse, receive: .receiveRequestVoteResponse)
        case .heartbeat:
            TLANames(message: "MsgHeartbeat", send: .sendAppendEntriesRequest, receive: .receiveAppendEntriesRequest)
        case .heartbeatResp:
            TLANames(
                message: "MsgHeartbeatResp", send: .sendAppendEntriesResponse, receive: .receiveAppendEntriesResponse)
        default: nil
        }
    }
}
