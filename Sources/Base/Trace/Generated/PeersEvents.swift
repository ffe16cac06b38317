// PeersEvents.swift: the events of peers.proto as Swift.
//
// Made by MessageGenerator; change Protos/peers.proto instead, which also explains the events.

package import Identifiers

/// How a leader sends entries to a follower.
package enum TraceProgressMode: UInt8, TraceWord {
    /// One message at a time, until the leader knows where the two logs match.
    case probe
    /// A stream of messages, without waiting for each reply.
    case replicate
    /// None, until the follower has restored a snapshot.
    case snapshot

    package static let names: [StaticString] = [
        "probe",
        "replicate",
        "snapshot",
    ]
}

/// The type of a message between members. The names are those of etcd's protocol, without `Msg`.
package enum TraceMessageType: UInt8, TraceWord {
    /// A type that has no name here.
    case other
    /// Entries to append (AppendEntries in the Raft paper).
    case app
    /// The reply to `app`.
    case appResp
    /// A request for a vote.
    case vote
    /// The reply to `vote`.
    case voteResp
    /// Asks whether the receiver would vote for the sender.
    case preVote
    /// The reply to `preVote`.
    case preVoteResp
    /// The leader's heartbeat.
    case heartbeat
    /// The reply to `heartbeat`.
    case heartbeatResp
    /// A snapshot.
    case snap
    /// A proposal that a follower forwards to the leader.
    case prop
    /// Asks the leader to transfer its leadership.
    case transferLeader
    /// Tells the receiver to start an election at once.
    case timeoutNow
    /// Asks the leader for its commit index, for a linearizable read.
    case readIndex
    /// The reply to `readIndex`.
    case readIndexResp

    package static let names: [StaticString] = [
        "other",
        "app",
        "appResp",
        "vote",
        "voteResp",
        "preVote",
        "preVoteResp",
        "heartbeat",
        "heartbeatResp",
        "snap",
        "prop",
        "transferLeader",
        "timeoutNow",
        "readIndex",
        "readIndexResp",
    ]
}

/// What a membership change does with a member.
package enum TraceChangeKind: UInt8, TraceWord {
    /// Adds it as a voter, or promotes it from learner.
    case addVoter
    /// Adds it as a learner.
    case addLearner
    /// Removes it.
    case remove
    /// Changes only its addresses.
    case update

    package static let names: [StaticString] = [
        "addVoter",
        "addLearner",
        "remove",
        "update",
    ]
}

/// A message between members, without the data of its entries. Fields that a type does not use are 0.
package struct TraceMessage: FieldGroup {
    /// Its type.
    package var type: TraceMessageType = .other
    /// The sender.
    package var from: MemberID = .none
    /// The receiver.
    package var to: MemberID = .none
    /// The sender's term.
    package var term: Term = .zero
    /// The term of the entry at `index`.
    package var logTerm: Term = .zero
    /// In `app`, the index of the entry before the new ones. In `appResp`, the last entry that now matches, or the
    /// index that the follower rejected.
    package var index: LogIndex = .zero
    /// The number of entries.
    package var entries: Int = 0
    /// Their size.
    package var sizeBytes: Int = 0
    /// The sender's commit index. In a heartbeat, it is limited to what the receiver is known to have.
    package var commit: LogIndex = .zero
    /// Whether the sender rejects the request.
    package var reject: Bool = false
    /// With `reject`: an index at which the two logs may match. In a vote request: the term of the entry at `commit`.
    package var rejectHint: LogIndex = .zero
    /// The last entry that the snapshot includes.
    package var snapshotIndex: LogIndex = .zero
    /// The round of reads (`read-round-started`) that this heartbeat or its reply belongs to, or 0.
    package var round: UInt64 = 0
    /// Whether the candidate campaigns because the old leader transfers its leadership.
    package var isTransfer: Bool = false

    package init() {}
    package init(
        type: TraceMessageType,
        from: MemberID,
        to: MemberID,
        term: Term,
        logTerm: Term,
        index: LogIndex,
        entries: Int,
        sizeBytes: Int,
        commit: LogIndex,
        reject: Bool,
        rejectHint: LogIndex,
        snapshotIndex: LogIndex,
        round: UInt64,
        isTransfer: Bool
    ) {
        self.type = type
        self.from = from
        self.to = to
        self.term = term
        self.logTerm = logTerm
        self.index = index
        self.entries = entries
        self.sizeBytes = sizeBytes
        self.commit = commit
        self.reject = reject
        self.rejectHint = rejectHint
        self.snapshotIndex = snapshotIndex
        self.round = round
        self.isTransfer = isTransfer
    }

    package mutating func fields(_ visitor: inout some FieldVisitor) {
        visitor.field("type", &type)
        visitor.field("from", &from)
        visitor.field("to", &to)
        visitor.field("term", &term)
        visitor.field("log_term", &logTerm)
        visitor.field("index", &index)
        visitor.field("entries", &entries)
        visitor.field("size_bytes", &sizeBytes)
        visitor.field("commit", &commit)
        visitor.field("reject", &reject)
        visitor.field("reject_hint", &rejectHint)
        visitor.field("snapshot_index", &snapshotIndex)
        visitor.field("round", &round)
        visitor.field("is_transfer", &isTransfer)
    }
}

/// The part of a membership change that concerns one member.
package struct TraceChange: FieldGroup {
    /// The member.
    package var member: MemberID = .none
    /// What happens to it.
    package var kind: TraceChangeKind = .addVoter

    package init() {}
    package init(
        member: MemberID,
        kind: TraceChangeKind
    ) {
        self.member = member
        self.kind = kind
    }

    package mutating func fields(_ visitor: inout some FieldVisitor) {
        visitor.field("peer", &member)
        visitor.field("kind", &kind)
    }
}

/// A leader has learned more about a follower, or has sent it entries.
package struct ProgressChanged: EventPayload {
    package static var kind: EventKind { EventKind(36, "progress-changed") }
    /// The follower.
    package var peer: MemberID = .none
    /// How the leader sends entries to it.
    package var mode: TraceProgressMode = .probe
    /// The last entry that is known to match the leader's log.
    package var match: LogIndex = .zero
    /// The next entry to send.
    package var next: LogIndex = .zero
    /// The number of `app` messages sent but not acknowledged.
    package var inflight: Int = 0
    /// The index of the snapshot being sent; 0 if there is none.
    package var pendingSnapshot: LogIndex = .zero
    /// Whether the leader waits for a reply before it sends more.
    package var paused: Bool = false
    /// Whether the leader has heard from it within the last election timeout.
    package var active: Bool = false
    /// Whether it is a learner.
    package var learner: Bool = false

    package init() {}
    package init(
        peer: MemberID,
        mode: TraceProgressMode,
        match: LogIndex,
        next: LogIndex,
        inflight: Int,
        pendingSnapshot: LogIndex,
        paused: Bool,
        active: Bool,
        learner: Bool
    ) {
        self.peer = peer
        self.mode = mode
        self.match = match
        self.next = next
        self.inflight = inflight
        self.pendingSnapshot = pendingSnapshot
        self.paused = paused
        self.active = active
        self.learner = learner
    }

    package mutating func fields(_ visitor: inout some FieldVisitor) {
        visitor.field("peer", &peer)
        visitor.field("mode", &mode)
        visitor.field("match", &match)
        visitor.field("next", &next)
        visitor.field("inflight", &inflight)
        visitor.field("pending_snapshot", &pendingSnapshot)
        visitor.field("paused", &paused)
        visitor.field("active", &active)
        visitor.field("learner", &learner)
    }
}

/// Raft sends a message. If it depends on a write, it is sent as soon as that write is durable.
package struct RaftMessageSent: EventPayload {
    package static var kind: EventKind { EventKind(37, "raft-message-sent") }
    /// The message.
    package var message: TraceMessage = TraceMessage()
    /// The write that must be durable first; 0 if there is none.
    package var afterTicket: UInt64 = 0

    package init() {}
    package init(
        message: TraceMessage,
        afterTicket: UInt64
    ) {
        self.message = message
        self.afterTicket = afterTicket
    }

    package mutating func fields(_ visitor: inout some FieldVisitor) {
        visitor.field("message", &message)
        visitor.field("after_ticket", &afterTicket)
    }
}

/// A message was written to a connection. The envelope contains the connection and the position on it. If this event
/// is missing, the message was dropped: there was no connection to the receiver, or too much was waiting to be sent.
package struct RaftMessageTransmitted: EventPayload {
    package static var kind: EventKind { EventKind(48, "raft-message-transmitted") }
    /// The `raft-message-sent` of this message.
    package var sent: EventSequence = .none

    package init() {}
    package init(
        sent: EventSequence
    ) {
        self.sent = sent
    }

    package mutating func fields(_ visitor: inout some FieldVisitor) {
        visitor.field("sent", &sent)
    }
}

/// Raft has received a message. No state has changed yet.
package struct RaftMessageReceived: EventPayload {
    package static var kind: EventKind { EventKind(38, "raft-message-received") }
    /// The message.
    package var message: TraceMessage = TraceMessage()

    package init() {}
    package init(
        message: TraceMessage
    ) {
        self.message = message
    }

    package mutating func fields(_ visitor: inout some FieldVisitor) {
        visitor.field("message", &message)
    }
}

/// Raft rejects a proposal: its entries are not appended to the log.
package struct ProposalRejected: EventPayload {
    package static var kind: EventKind { EventKind(39, "proposal-rejected") }
    /// The number of entries.
    package var entries: Int = 0
    /// The reason.
    package var why: String = ""

    package init() {}
    package init(
        entries: Int,
        why: String
    ) {
        self.entries = entries
        self.why = why
    }

    package mutating func fields(_ visitor: inout some FieldVisitor) {
        visitor.field("entries", &entries)
        visitor.field("why", &why)
    }
}

/// A leader asks its followers to confirm that it still leads, so that reads can be served.
package struct ReadRoundStarted: EventPayload {
    package static var kind: EventKind { EventKind(40, "read-round-started") }
    /// The number of the round.
    package var round: UInt64 = 0
    /// The number of reads that wait for it.
    package var reads: Int = 0
    /// The commit index. The reads are served once it is applied.
    package var commit: LogIndex = .zero

    package init() {}
    package init(
        round: UInt64,
        reads: Int,
        commit: LogIndex
    ) {
        self.round = round
        self.reads = reads
        self.commit = commit
    }

    package mutating func fields(_ visitor: inout some FieldVisitor) {
        visitor.field("round", &round)
        visitor.field("reads", &reads)
        visitor.field("commit", &commit)
    }
}

/// A majority has confirmed that the leader still led when the round began.
package struct ReadRoundConfirmed: EventPayload {
    package static var kind: EventKind { EventKind(41, "read-round-confirmed") }
    /// The number of the round.
    package var round: UInt64 = 0

    package init() {}
    package init(
        round: UInt64
    ) {
        self.round = round
    }

    package mutating func fields(_ visitor: inout some FieldVisitor) {
        visitor.field("round", &round)
    }
}

/// A read may proceed as soon as its member has applied the log up to an index.
package struct ReadConfirmed: EventPayload {
    package static var kind: EventKind { EventKind(42, "read-confirmed") }
    /// The index.
    package var index: LogIndex = .zero
    /// The member that serves the read.
    package var peer: MemberID = .none

    package init() {}
    package init(
        index: LogIndex,
        peer: MemberID
    ) {
        self.index = index
        self.peer = peer
    }

    package mutating func fields(_ visitor: inout some FieldVisitor) {
        visitor.field("index", &index)
        visitor.field("peer", &peer)
    }
}

/// A leadership transfer has started.
package struct TransferChanged: EventPayload {
    package static var kind: EventKind { EventKind(43, "transfer-changed") }
    /// The member that is to become leader.
    package var target: MemberID = .none
    /// The leader's term.
    package var term: Term = .zero

    package init() {}
    package init(
        target: MemberID,
        term: Term
    ) {
        self.target = target
        self.term = term
    }

    package mutating func fields(_ visitor: inout some FieldVisitor) {
        visitor.field("target", &target)
        visitor.field("term", &term)
    }
}

/// The leader is about to append a membership change to its log.
package struct ChangeProposed: EventPayload {
    package static var kind: EventKind { EventKind(44, "change-proposed") }
    /// The index that the entry will have.
    package var index: LogIndex = .zero
    /// The changes. An empty list ends the joint configuration.
    package var changes: [TraceChange] = []
    /// Whether the change starts a joint configuration.
    package var joint: Bool = false

    package init() {}
    package init(
        index: LogIndex,
        changes: [TraceChange] = [],
        joint: Bool
    ) {
        self.index = index
        self.changes = changes
        self.joint = joint
    }

    package mutating func fields(_ visitor: inout some FieldVisitor) {
        visitor.field("index", &index)
        visitor.field("changes", &changes)
        visitor.field("joint", &joint)
    }
}

/// Another member has published its name in the cluster. Pictures use it for members that record no trace.
package struct MemberNamed: EventPayload {
    package static var kind: EventKind { EventKind(49, "member-named") }
    /// The member.
    package var peer: MemberID = .none
    /// Its name.
    package var name: String = ""

    package init() {}
    package init(
        peer: MemberID,
        name: String
    ) {
        self.peer = peer
        self.name = name
    }

    package mutating func fields(_ visitor: inout some FieldVisitor) {
        visitor.field("peer", &peer)
        visitor.field("name", &name)
    }
}

/// A membership change has taken effect on this member.
package struct ConfigurationChanged: EventPayload {
    package static var kind: EventKind { EventKind(45, "configuration-changed") }
    /// The entry that contains the change.
    package var index: LogIndex = .zero
    /// The members from now on.
    package var configuration: TraceConfiguration = TraceConfiguration()

    package init() {}
    package init(
        index: LogIndex,
        configuration: TraceConfiguration
    ) {
        self.index = index
        self.configuration = configuration
    }

    package mutating func fields(_ visitor: inout some FieldVisitor) {
        visitor.field("index", &index)
        visitor.field("configuration", &configuration)
    }
}
