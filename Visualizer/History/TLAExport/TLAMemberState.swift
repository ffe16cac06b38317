// TLAMemberState.swift: what the TLA+ export tracks about each member.
//
// Every line of the exported trace reports a member's Raft state as the specification sees it (TLAExport.swift). Most
// of that comes from a `Replica`, which replays the member's own events. The rest covers the ways in which the
// specification's members differ from ours:
//
//   - They make all their state durable, and release their messages, in a single step called Ready.
//   - They never forget their commit index, and they don't run pre-votes.
//   - They count their own vote, and their own copy of an entry, by sending themselves a message.
//
// READ NEXT  TLALine.swift

import History
import Identifiers
import Trace

/// One member's state, as of the lines written so far.
struct MemberState {
    /// The Raft state that has to survive a restart.
    struct DurableState: Hashable {
        var term = Term.zero
        var vote = MemberID.none
        var lastIndex = LogIndex.zero
    }

    var replica: Replica
    /// The role that the lines report. A pre-candidate keeps its previous role.
    var role = TraceRole.follower
    /// The current boot, counting from 1. Zero until the member records its first start.
    var epoch = BootEpoch(rawValue: 0)
    /// The line at which the member last restarted, or 0 if it hasn't.
    var restartLine = 0

    /// The line of the member's last Ready, or 0 if there hasn't been one.
    var lastReadyLine = 0
    /// Whether any state changes or messages are waiting for the next Ready.
    var needsReady = false
    /// What a restart would recover, according to the specification.
    private(set) var durable = DurableState()
    private(set) var durableCommit = LogIndex.zero

    var lastReceived = TraceMessage()
    /// Replies that we've reconstructed for this member, but haven't yet matched to another member's receive event.
    var unmatchedReplies: [TraceMessage] = []
    /// On a candidate, the members that have voted for it.
    var votes: Set<MemberID> = []
    /// On a leader, the indexes in the acknowledgments that it has sent itself and not yet received, oldest first.
    var pendingSelfAcknowledgments: [LogIndex] = []
    /// On a leader, how much of its own log counts toward a quorum. Advances as those acknowledgments arrive.
    var selfMatchIndex = LogIndex.zero

    /// Membership changes that have been proposed but not yet appended, by index.
    var proposedChanges: [LogIndex: ChangeProposed] = [:]
    /// On one of the cluster's initial members, the index of the last membership change that its log started with.
    var lastBootstrapChange = LogIndex.zero

    init(_ id: MemberID) { replica = Replica(id) }

    var id: MemberID { replica.member }

    /// The state that a Ready would make durable now.
    var current: DurableState { DurableState(term: replica.term, vote: replica.vote, lastIndex: replica.last) }

    /// The commit index that the lines report. Our member can lose its commit index in a restart, so we keep reporting
    /// the old one until it has caught up again.
    var commit: LogIndex { max(replica.commit, durableCommit) }

    mutating func markDurable() {
        needsReady = false
        durable = current
        durableCommit = commit
    }

    /// On a leader, the last index known to be replicated on `voter`, which may be the leader itself.
    func matchIndex(of voter: MemberID) -> LogIndex {
        if voter == id { return selfMatchIndex }
        return replica.progress[voter]?.match ?? .zero
    }

    /// A line that reports the member's current state.
    func line(_ name: TLAName) -> TLALine {
        TLALine(
            name: name, replica: replica, term: replica.term, commit: commit, role: role, applied: replica.applied,
            configuration: replica.newestConfiguration)
    }

    /// The message that stands for the member's own vote, or a leader's own copy of its log up to `index`. Neither
    /// counts until it's durable. The export delivers the message when our member reports the fsync. That can be later
    /// than the Ready that releases it, but the specification allows any message to be delayed.
    func messageToSelf(_ type: TraceMessageType, index: LogIndex = .zero) -> TraceMessage {
        var message = TraceMessage()
        message.type = type
        message.from = id
        message.to = id
        message.term = replica.term
        message.index = index
        return message
    }
}
