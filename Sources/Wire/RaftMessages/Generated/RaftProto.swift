// RaftProto.swift: the messages of raft.proto as Swift.
//
// Made by MessageGenerator; change Protos/raft.proto instead, which also explains the messages.

package import Bytes
package import Identifiers
package import Protobuf

/// What the data of a log entry contains.
package enum EntryType: WireEnum {
    /// A request for the state machine. The data is empty in the entry that a leader appends at the start of its term.
    /// It needs that entry because it may only count entries of its own term as committed (Raft, section 5.4.2).
    case normal
    /// A `ConfChange`, which adds, removes or updates one member.
    case confChange
    /// A `ConfChangeV2`, which changes several members at once. Never propose one in a cluster with real etcd members:
    /// they abort when they apply it, and again at every restart, because it stays in the log.
    case confChangeV2
    /// A number without a case of its own, which a newer etcd may send.
    case unrecognized(Int32)

    package static let named: [EntryType] = [
        .normal,
        .confChange,
        .confChangeV2,
    ]

    @inlinable
    package init(rawValue: Int32) {
        switch rawValue {
        case 0: self = .normal
        case 1: self = .confChange
        case 2: self = .confChangeV2
        default: self = .unrecognized(rawValue)
        }
    }

    @inlinable package var rawValue: Int32 {
        switch self {
        case .normal: 0
        case .confChange: 1
        case .confChangeV2: 2
        case .unrecognized(let number): number
        }
    }
}

/// The kinds of membership change.
package enum ConfChangeType: WireEnum {
    /// Adds a voter, or promotes a learner to a voter.
    case addNode
    /// Removes the member. Its ID is never used again.
    case removeNode
    /// Changes the member's peer URLs. Raft's configuration stays the same.
    case updateNode
    /// Since 3.4. Adds a learner.
    case addLearnerNode
    /// A number without a case of its own, which a newer etcd may send.
    case unrecognized(Int32)

    package static let named: [ConfChangeType] = [
        .addNode,
        .removeNode,
        .updateNode,
        .addLearnerNode,
    ]

    @inlinable
    package init(rawValue: Int32) {
        switch rawValue {
        case 0: self = .addNode
        case 1: self = .removeNode
        case 2: self = .updateNode
        case 3: self = .addLearnerNode
        default: self = .unrecognized(rawValue)
        }
    }

    @inlinable package var rawValue: Int32 {
        switch self {
        case .addNode: 0
        case .removeNode: 1
        case .updateNode: 2
        case .addLearnerNode: 3
        case .unrecognized(let number): number
        }
    }
}

/// How a change of several members uses a joint configuration.
package enum ConfChangeTransition: WireEnum {
    /// A single change is made directly. Several changes use a joint configuration, which the leader ends
    /// automatically.
    case auto
    /// Always uses a joint configuration, which the leader ends automatically.
    case jointImplicit
    /// Always uses a joint configuration. To end it, propose an empty `ConfChangeV2`.
    case jointExplicit
    /// A number without a case of its own, which a newer etcd may send.
    case unrecognized(Int32)

    package static let named: [ConfChangeTransition] = [
        .auto,
        .jointImplicit,
        .jointExplicit,
    ]

    @inlinable
    package init(rawValue: Int32) {
        switch rawValue {
        case 0: self = .auto
        case 1: self = .jointImplicit
        case 2: self = .jointExplicit
        default: self = .unrecognized(rawValue)
        }
    }

    @inlinable package var rawValue: Int32 {
        switch self {
        case .auto: 0
        case .jointImplicit: 1
        case .jointExplicit: 2
        case .unrecognized(let number): number
        }
    }
}

/// The kinds of message. Those marked "local" are never sent: Raft also represents its inputs as messages.
package enum MessageType: WireEnum {
    /// Local. Start an election, usually because the election timeout has passed.
    case hup
    /// Local. The leader should send heartbeats.
    case beat
    /// Follower to leader: append these entries to the log. The terms and indexes are 0.
    case prop
    /// Leader to follower: append `entries` after `index`, if your entry at `index` has the term `logTerm`.
    case app
    /// Reply to `MsgApp`. The follower's log matches the leader's up to `index`. With `reject`, it does not match.
    case appResp
    /// Candidate to all voters: vote for me in `term`. The candidate's last entry has `index` and `logTerm`.
    case vote
    /// Reply to `MsgVote`.
    case voteResp
    /// Leader to follower: a snapshot, because the leader has deleted the entries that the follower needs.
    case snap
    /// Leader to follower: there is still a leader. `commit` is never higher than the follower's last matching entry.
    case heartbeat
    /// Reply to `MsgHeartbeat`, with the same `context`. Replies from a majority prove that the leader is still the
    /// leader, which linearizable reads need (ReadIndex).
    case heartbeatResp
    /// Local. A message could not be delivered. The leader then probes that follower: it sends one message at a time
    /// and
    /// waits for the reply.
    case unreachable
    /// Local. Sending a snapshot has finished. `reject` means that it failed.
    case snapStatus
    /// Local. The leader should check whether a majority has replied recently, and step down if not.
    case checkQuorum
    /// To the leader: transfer leadership to the member `from`.
    case transferLeader
    /// Leader to the member that should take over: start an election now, without waiting for the timeout.
    case timeoutNow
    /// Follower to leader: which index must be applied before a linearizable read? The data of the first entry
    /// identifies the read request (8 bytes). `term` is 0.
    case readIndex
    /// Reply to `MsgReadIndex`: the read may run after entry `index` is applied. Contains the same entry as the
    /// request.
    case readIndexResp
    /// Asks whether the receiver would vote for the sender in `term`, before the sender increases its own term. Without
    /// this step, a member that was disconnected would return with a higher term and force an election (Raft
    /// dissertation, section 9.6).
    case preVote
    /// Reply to `MsgPreVote`. If granted, `term` is the term of the request.
    case preVoteResp
    /// Since 3.6. Local. Write entries to the log on disk.
    case storageAppend
    /// Since 3.6. Local. The entries are on disk.
    case storageAppendResp
    /// Since 3.6. Local. Apply committed entries.
    case storageApply
    /// Since 3.6. Local. The entries are applied.
    case storageApplyResp
    /// Since 3.6. Local. Forget the current leader without waiting for a timeout.
    case forgetLeader
    /// A number without a case of its own, which a newer etcd may send.
    case unrecognized(Int32)

    package static let named: [MessageType] = [
        .hup,
        .beat,
        .prop,
        .app,
        .appResp,
        .vote,
        .voteResp,
        .snap,
        .heartbeat,
        .heartbeatResp,
        .unreachable,
        .snapStatus,
        .checkQuorum,
        .transferLeader,
        .timeoutNow,
        .readIndex,
        .readIndexResp,
        .preVote,
        .preVoteResp,
        .storageAppend,
        .storageAppendResp,
        .storageApply,
        .storageApplyResp,
        .forgetLeader,
    ]

    @inlinable
    package init(rawValue: Int32) {
        switch rawValue {
        case 0: self = .hup
        case 1: self = .beat
        case 2: self = .prop
        case 3: self = .app
        case 4: self = .appResp
        case 5: self = .vote
        case 6: self = .voteResp
        case 7: self = .snap
        case 8: self = .heartbeat
        case 9: self = .heartbeatResp
        case 10: self = .unreachable
        case 11: self = .snapStatus
        case 12: self = .checkQuorum
        case 13: self = .transferLeader
        case 14: self = .timeoutNow
        case 15: self = .readIndex
        case 16: self = .readIndexResp
        case 17: self = .preVote
        case 18: self = .preVoteResp
        case 19: self = .storageAppend
        case 20: self = .storageAppendResp
        case 21: self = .storageApply
        case 22: self = .storageApplyResp
        case 23: self = .forgetLeader
        default: self = .unrecognized(rawValue)
        }
    }

    @inlinable package var rawValue: Int32 {
        switch self {
        case .hup: 0
        case .beat: 1
        case .prop: 2
        case .app: 3
        case .appResp: 4
        case .vote: 5
        case .voteResp: 6
        case .snap: 7
        case .heartbeat: 8
        case .heartbeatResp: 9
        case .unreachable: 10
        case .snapStatus: 11
        case .checkQuorum: 12
        case .transferLeader: 13
        case .timeoutNow: 14
        case .readIndex: 15
        case .readIndexResp: 16
        case .preVote: 17
        case .preVoteResp: 18
        case .storageAppend: 19
        case .storageAppendResp: 20
        case .storageApply: 21
        case .storageApplyResp: 22
        case .forgetLeader: 23
        case .unrecognized(let number): number
        }
    }
}

/// One entry of the replicated log. If two logs contain an entry with the same index and term, they are identical up
/// to that entry (the Log Matching Property; Raft, section 5.3).
package struct Entry: WireMessage {
    /// What `data` contains.
    package var type: EntryType = .normal
    /// The term of the leader that created the entry. It stays the same when later leaders replicate the entry. 0 in a
    /// proposal: the leader sets it.
    package var term: Term = .zero
    /// The position in the log. The first entry has index 1. 0 in a proposal: the leader sets it.
    package var index: LogIndex = .zero
    /// For a normal entry: empty, an `InternalRaftRequest`, or a v2 request, which etcd 3.4 and 3.5 use for member
    /// attributes and the cluster version. Omitted if empty.
    package var data: ByteSlice = ByteSlice()

    package init() {}

    package init(
        type: EntryType = .normal,
        term: Term = .zero,
        index: LogIndex = .zero,
        data: ByteSlice = ByteSlice()
    ) {
        self.type = type
        self.term = term
        self.index = index
        self.data = data
    }
}

extension Entry {
    package func measure(into size: inout WireSize) {
        size.required(1, type)
        size.required(2, term)
        size.required(3, index)
        size.field(4, data)
    }

    package func write(to writer: inout WireWriter) {
        writer.field(4, data)
        writer.required(3, index)
        writer.required(2, term)
        writer.required(1, type)
    }

    package mutating func merge(from reader: inout WireReader, in owner: ByteSlice) throws(WireError) {
        while let field = try reader.next() {
            switch field.number {
            case 1: type = try reader.number(field)
            case 2: term = try reader.number(field)
            case 3: index = try reader.number(field)
            case 4: data = try reader.bytes(field, in: owner)
            default: try reader.skip(field)
            }
        }
    }
}

/// The cluster's configuration: its voters and learners. Normally, only the first two lists are used. During a joint
/// configuration there are two sets of voters, and every decision needs a majority of both. The old and the new
/// configuration can therefore never make different decisions (Raft, section 6).
package struct ConfState: WireMessage {
    /// The members that vote. In a joint configuration, the voters of the new configuration.
    package var voters: [MemberID] = []
    /// Members that receive the log but do not vote.
    package var learners: [MemberID] = []
    /// In a joint configuration, the voters of the old configuration. Otherwise empty.
    package var votersOutgoing: [MemberID] = []
    /// In a joint configuration, members that vote in the old configuration and will be learners in the new one. They
    /// move to `learners` when the joint configuration ends.
    package var learnersNext: [MemberID] = []
    /// In a joint configuration: whether the leader ends it automatically, once it is committed.
    package var autoLeave: Bool = false

    package init() {}

    package init(
        voters: [MemberID] = [],
        learners: [MemberID] = [],
        votersOutgoing: [MemberID] = [],
        learnersNext: [MemberID] = [],
        autoLeave: Bool = false
    ) {
        self.voters = voters
        self.learners = learners
        self.votersOutgoing = votersOutgoing
        self.learnersNext = learnersNext
        self.autoLeave = autoLeave
    }
}

extension ConfState {
    package func measure(into size: inout WireSize) {
        size.repeated(1, voters)
        size.repeated(2, learners)
        size.repeated(3, votersOutgoing)
        size.repeated(4, learnersNext)
        size.required(5, autoLeave)
    }

    package func write(to writer: inout WireWriter) {
        writer.required(5, autoLeave)
        writer.repeated(4, learnersNext)
        writer.repeated(3, votersOutgoing)
        writer.repeated(2, learners)
        writer.repeated(1, voters)
    }

    package mutating func merge(from reader: inout WireReader, in owner: ByteSlice) throws(WireError) {
        while let field = try reader.next() {
            switch field.number {
            case 1: try reader.append(field, to: &voters)
            case 2: try reader.append(field, to: &learners)
            case 3: try reader.append(field, to: &votersOutgoing)
            case 4: try reader.append(field, to: &learnersNext)
            case 5: autoLeave = try reader.number(field)
            default: try reader.skip(field)
            }
        }
    }
}

/// The position of a snapshot in the log, and the configuration at that point.
package struct SnapshotMetadata: WireMessage {
    /// The configuration after entry `index`. It cannot be derived from the log, whose earlier entries may be deleted.
    package var confState: ConfState = ConfState()
    /// The last entry that the snapshot includes. 0 means that there is no snapshot.
    package var index: LogIndex = .zero
    /// The term of entry `index`. Raft compares it when it appends the next entry.
    package var term: Term = .zero

    package init() {}

    package init(
        confState: ConfState = ConfState(),
        index: LogIndex = .zero,
        term: Term = .zero
    ) {
        self.confState = confState
        self.index = index
        self.term = term
    }
}

extension SnapshotMetadata {
    package func measure(into size: inout WireSize) {
        size.required(1, confState)
        size.required(2, index)
        size.required(3, term)
    }

    package func write(to writer: inout WireWriter) {
        writer.required(3, term)
        writer.required(2, index)
        writer.required(1, confState)
    }

    package mutating func merge(from reader: inout WireReader, in owner: ByteSlice) throws(WireError) {
        while let field = try reader.next() {
            switch field.number {
            case 1: try reader.merge(field, into: &confState, in: owner)
            case 2: index = try reader.number(field)
            case 3: term = try reader.number(field)
            default: try reader.skip(field)
            }
        }
    }
}

/// The state after one entry, which replaces the log up to that entry. A leader sends a snapshot to a follower that
/// needs entries which the leader has already deleted from its log.
package struct Snapshot: WireMessage {
    /// In etcd, the members and the cluster version as the JSON of the v2 store. Keys are not included. When a snapshot
    /// is sent to a follower, the database file follows the message.
    package var data: ByteSlice = ByteSlice()
    /// The position of the snapshot in the log.
    package var metadata: SnapshotMetadata = SnapshotMetadata()

    package init() {}

    package init(
        data: ByteSlice = ByteSlice(),
        metadata: SnapshotMetadata = SnapshotMetadata()
    ) {
        self.data = data
        self.metadata = metadata
    }
}

extension Snapshot {
    package func measure(into size: inout WireSize) {
        size.field(1, data)
        size.required(2, metadata)
    }

    package func write(to writer: inout WireWriter) {
        writer.required(2, metadata)
        writer.field(1, data)
    }

    package mutating func merge(from reader: inout WireReader, in owner: ByteSlice) throws(WireError) {
        while let field = try reader.next() {
            switch field.number {
            case 1: data = try reader.bytes(field, in: owner)
            case 2: try reader.merge(field, into: &metadata, in: owner)
            default: try reader.skip(field)
            }
        }
    }
}

/// The state that a member must not lose in a crash, in addition to its log. It is saved before any message that
/// depends on it is sent. Otherwise a member could forget its vote and vote twice in one term.
package struct HardState: WireMessage {
    /// The highest term that the member has seen.
    package var term: Term = .zero
    /// The candidate that the member voted for in `term`. 0 if it has not voted.
    package var vote: MemberID = .none
    /// The last entry that the member knows to be committed. It may be out of date after a restart, because a crash can
    /// lose it and keep the entries.
    package var commit: LogIndex = .zero

    package init() {}

    package init(
        term: Term = .zero,
        vote: MemberID = .none,
        commit: LogIndex = .zero
    ) {
        self.term = term
        self.vote = vote
        self.commit = commit
    }
}

extension HardState {
    package func measure(into size: inout WireSize) {
        size.required(1, term)
        size.required(2, vote)
        size.required(3, commit)
    }

    package func write(to writer: inout WireWriter) {
        writer.required(3, commit)
        writer.required(2, vote)
        writer.required(1, term)
    }

    package mutating func merge(from reader: inout WireReader, in owner: ByteSlice) throws(WireError) {
        while let field = try reader.next() {
            switch field.number {
            case 1: term = try reader.number(field)
            case 2: vote = try reader.number(field)
            case 3: commit = try reader.number(field)
            default: try reader.skip(field)
            }
        }
    }
}

/// A change of one member. This is the only kind of membership change that etcd proposes. It needs no joint
/// configuration: if the number of voters changes by one, any majority of the old configuration and any majority of the
/// new one have a member in common.
package struct ConfChange: WireMessage {
    /// Identifies the request, so that the server can reply to the client when the change is applied. 0 in the entries
    /// that start a new cluster.
    package var id: UInt64 = 0
    /// The kind of change.
    package var type: ConfChangeType = .addNode
    /// The ID of the member to change. Set to 0 before the change is passed to Raft if it turned out to be invalid: it
    /// then has no effect.
    package var nodeID: MemberID = .none
    /// The member as JSON (ID, URLs, name). `isPromote` marks the promotion of a learner. Omitted when removing a
    /// member.
    package var context: ByteSlice = ByteSlice()

    package init() {}

    package init(
        id: UInt64 = 0,
        type: ConfChangeType = .addNode,
        nodeID: MemberID = .none,
        context: ByteSlice = ByteSlice()
    ) {
        self.id = id
        self.type = type
        self.nodeID = nodeID
        self.context = context
    }
}

extension ConfChange {
    package func measure(into size: inout WireSize) {
        size.required(1, id)
        size.required(2, type)
        size.required(3, nodeID)
        size.field(4, context)
    }

    package func write(to writer: inout WireWriter) {
        writer.field(4, context)
        writer.required(3, nodeID)
        writer.required(2, type)
        writer.required(1, id)
    }

    package mutating func merge(from reader: inout WireReader, in owner: ByteSlice) throws(WireError) {
        while let field = try reader.next() {
            switch field.number {
            case 1: id = try reader.number(field)
            case 2: type = try reader.number(field)
            case 3: nodeID = try reader.number(field)
            case 4: context = try reader.bytes(field, in: owner)
            default: try reader.skip(field)
            }
        }
    }
}

/// One of the changes in a `ConfChangeV2`.
package struct ConfChangeSingle: WireMessage {
    /// The kind of change.
    package var type: ConfChangeType = .addNode
    /// The ID of the member to change.
    package var nodeID: MemberID = .none

    package init() {}

    package init(
        type: ConfChangeType = .addNode,
        nodeID: MemberID = .none
    ) {
        self.type = type
        self.nodeID = nodeID
    }
}

extension ConfChangeSingle {
    package func measure(into size: inout WireSize) {
        size.required(1, type)
        size.required(2, nodeID)
    }

    package func write(to writer: inout WireWriter) {
        writer.required(2, nodeID)
        writer.required(1, type)
    }

    package mutating func merge(from reader: inout WireReader, in owner: ByteSlice) throws(WireError) {
        while let field = try reader.next() {
            switch field.number {
            case 1: type = try reader.number(field)
            case 2: nodeID = try reader.number(field)
            default: try reader.skip(field)
            }
        }
    }
}

/// A change of any number of members at once. Only the simulation uses it; see `EntryConfChangeV2`.
package struct ConfChangeV2: WireMessage {
    /// Whether to use a joint configuration, and how it ends.
    package var transition: ConfChangeTransition = .auto
    /// The changes. If empty, ends the joint configuration.
    package var changes: [ConfChangeSingle] = []
    /// Data for the proposer. Raft does not read it.
    package var context: ByteSlice = ByteSlice()

    package init() {}

    package init(
        transition: ConfChangeTransition = .auto,
        changes: [ConfChangeSingle] = [],
        context: ByteSlice = ByteSlice()
    ) {
        self.transition = transition
        self.changes = changes
        self.context = context
    }
}

extension ConfChangeV2 {
    package func measure(into size: inout WireSize) {
        size.required(1, transition)
        size.repeated(2, changes)
        size.field(3, context)
    }

    package func write(to writer: inout WireWriter) {
        writer.field(3, context)
        writer.repeated(2, changes)
        writer.required(1, transition)
    }

    package mutating func merge(from reader: inout WireReader, in owner: ByteSlice) throws(WireError) {
        while let field = try reader.next() {
            switch field.number {
            case 1: transition = try reader.number(field)
            case 2: try reader.append(field, to: &changes, in: owner)
            case 3: context = try reader.bytes(field, in: owner)
            default: try reader.skip(field)
            }
        }
    }
}

/// A message from one member to another. All kinds share this type, and each uses only some of the fields. This table
/// lists them; the others are zero.
///
///     type                   term      logTerm, index            entries    commit    other fields
///     prop                   0         -                         to append  -
///     app                    sender    the entry before them     to append  leader's
///     appResp                sender    last matching entry       -          -         reject: see rejectHint
///     vote, preVote          election  sender's last entry       -          see ¶     context "CampaignTransfer"
///     voteResp, preVoteResp  see §     -                         -          see ¶     reject
///     snap                   sender    -                         -          -         snapshot
///     heartbeat              sender    -                         -          limited   context: read request
///     heartbeatResp          sender    -                         -          -         context: the same
///     timeoutNow             sender    -                         -          -
///     readIndex              0         -                         one: ID    -
///     readIndexResp          sender    index to wait for         one: ID    -
///
///     § If the vote is granted, the term of the request. If it is rejected, the sender's own term.
///     ¶ Zero in etcd. Our requests and rejections name an entry that is committed (Raft/Elections.swift).
package struct Message: WireMessage {
    /// The kind of message.
    package var type: MessageType = .hup
    /// The ID of the receiver. 0 in the heartbeat that keeps an idle connection open.
    package var to: MemberID = .none
    /// The ID of the sender.
    package var from: MemberID = .none
    /// The sender's term. In vote requests, the term of the election. 0 in proposals and read requests.
    package var term: Term = .zero
    /// The term of the entry at `index`. In a rejected append (since 3.5), the term of the entry at `rejectHint`.
    package var logTerm: Term = .zero
    /// A position in the log. Its meaning depends on the kind of message; see the table.
    package var index: LogIndex = .zero
    /// The log entries to append. In read requests and their replies, one entry with the request's ID.
    package var entries: [Entry] = []
    /// The last entry that the sender knows to be committed. In heartbeats, at most the follower's last matching entry.
    package var commit: LogIndex = .zero
    /// The snapshot in `MsgSnap`. In other messages, etcd up to 3.5 writes an empty snapshot and 3.6 omits it. This
    /// module writes an empty one for nil, and reads a snapshot with index 0 as nil.
    package var snapshot: Snapshot?
    /// Whether the request was rejected.
    package var reject: Bool = false
    /// In a rejected append, the index where the leader should compare the logs next. This is the follower's last index
    /// or, since 3.5, its last entry whose term is not higher than `logTerm` in the request.
    package var rejectHint: LogIndex = .zero
    /// Data that the reply contains again. In a vote request, "CampaignTransfer" means that the leader asked for this
    /// election. Members then vote even if they have heard from the leader recently.
    package var context: ByteSlice = ByteSlice()
    /// Since 3.6. Only in local storage messages: the vote to save.
    package var vote: MemberID = .none
    /// Since 3.6. Only in local storage messages: the messages to send once the data is on disk.
    package var responses: [Message] = []

    package init() {}

    package init(
        type: MessageType = .hup,
        to: MemberID = .none,
        from: MemberID = .none,
        term: Term = .zero,
        logTerm: Term = .zero,
        index: LogIndex = .zero,
        entries: [Entry] = [],
        commit: LogIndex = .zero,
        snapshot: Snapshot? = nil,
        reject: Bool = false,
        rejectHint: LogIndex = .zero,
        context: ByteSlice = ByteSlice(),
        vote: MemberID = .none,
        responses: [Message] = []
    ) {
        self.type = type
        self.to = to
        self.from = from
        self.term = term
        self.logTerm = logTerm
        self.index = index
        self.entries = entries
        self.commit = commit
        self.snapshot = snapshot
        self.reject = reject
        self.rejectHint = rejectHint
        self.context = context
        self.vote = vote
        self.responses = responses
    }
}

extension Message {
    package func measure(into size: inout WireSize) {
        size.required(1, type)
        size.required(2, to)
        size.required(3, from)
        size.required(4, term)
        size.required(5, logTerm)
        size.required(6, index)
        size.repeated(7, entries)
        size.required(8, commit)
        size.required(9, snapshot ?? Snapshot())
        size.required(10, reject)
        size.required(11, rejectHint)
        size.field(12, context)
        size.field(13, vote)
        size.repeated(14, responses)
    }

    package func write(to writer: inout WireWriter) {
        writer.repeated(14, responses)
        writer.field(13, vote)
        writer.field(12, context)
        writer.required(11, rejectHint)
        writer.required(10, reject)
        writer.required(9, snapshot ?? Snapshot())
        writer.required(8, commit)
        writer.repeated(7, entries)
        writer.required(6, index)
        writer.required(5, logTerm)
        writer.required(4, term)
        writer.required(3, from)
        writer.required(2, to)
        writer.required(1, type)
    }

    package mutating func merge(from reader: inout WireReader, in owner: ByteSlice) throws(WireError) {
        while let field = try reader.next() {
            switch field.number {
            case 1: type = try reader.number(field)
            case 2: to = try reader.number(field)
            case 3: from = try reader.number(field)
            case 4: term = try reader.number(field)
            case 5: logTerm = try reader.number(field)
            case 6: index = try reader.number(field)
            case 7: try reader.append(field, to: &entries, in: owner)
            case 8: commit = try reader.number(field)
            case 9:
                try reader.merge(field, into: &snapshot, in: owner)
                if snapshot?.isEmpty == true { snapshot = nil }
            case 10: reject = try reader.number(field)
            case 11: rejectHint = try reader.number(field)
            case 12: context = try reader.bytes(field, in: owner)
            case 13: vote = try reader.number(field)
            case 14: try reader.append(field, to: &responses, in: owner)
            default: try reader.skip(field)
            }
        }
    }
}
