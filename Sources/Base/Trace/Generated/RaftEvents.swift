// RaftEvents.swift: the events of raft.proto as Swift.
//
// Made by MessageGenerator; change Protos/raft.proto instead, which also explains the events.

package import Identifiers

/// The role of a member in its term.
package enum TraceRole: UInt8, TraceWord {
    /// Replicates the leader's log.
    case follower
    /// Asks the others whether they would vote for it, before it starts a new term.
    case preCandidate
    /// Asks the others for their votes.
    case candidate
    /// Appends new entries and replicates them.
    case leader

    package static let names: [StaticString] = [
        "follower",
        "preCandidate",
        "candidate",
        "leader",
    ]
}

/// The purpose of a log entry.
package enum TraceEntryKind: UInt8, TraceWord {
    /// A command for the state machine, or the empty entry that begins a leader's term.
    case normal
    /// A change of one member, in etcd's older format.
    case change
    /// A change of one or more members, in the newer format (ConfChangeV2).
    case changes

    package static let names: [StaticString] = [
        "normal",
        "change",
        "changes",
    ]
}

/// A log entry without its data.
package struct TraceEntry: FieldGroup {
    /// The term in which a leader created it.
    package var term: Term = .zero
    /// Its purpose.
    package var kind: TraceEntryKind = .normal
    /// The size of its data.
    package var sizeBytes: Int = 0

    package init() {}
    package init(
        term: Term,
        kind: TraceEntryKind,
        sizeBytes: Int
    ) {
        self.term = term
        self.kind = kind
        self.sizeBytes = sizeBytes
    }

    package mutating func fields(_ visitor: inout some FieldVisitor) {
        visitor.field("term", &term)
        visitor.field("kind", &kind)
        visitor.field("size_bytes", &sizeBytes)
    }
}

/// The members that take part in Raft. While the configuration is joint, decisions need a majority of `voters` and one
/// of `outgoing`.
package struct TraceConfiguration: FieldGroup {
    /// The voters; while joint, those of the new configuration.
    package var voters: [MemberID] = []
    /// While joint, the voters of the old configuration; otherwise empty.
    package var outgoing: [MemberID] = []
    /// Members that replicate the log but do not vote.
    package var learners: [MemberID] = []
    /// Voters of the old configuration that become learners when the joint configuration ends.
    package var learnersNext: [MemberID] = []
    /// Whether the leader ends the joint configuration automatically.
    package var autoLeave: Bool = false

    package init() {}
    package init(
        voters: [MemberID] = [],
        outgoing: [MemberID] = [],
        learners: [MemberID] = [],
        learnersNext: [MemberID] = [],
        autoLeave: Bool
    ) {
        self.voters = voters
        self.outgoing = outgoing
        self.learners = learners
        self.learnersNext = learnersNext
        self.autoLeave = autoLeave
    }

    package mutating func fields(_ visitor: inout some FieldVisitor) {
        visitor.field("voters", &voters)
        visitor.field("outgoing", &outgoing)
        visitor.field("learners", &learners)
        visitor.field("learners_next", &learnersNext)
        visitor.field("auto_leave", &autoLeave)
    }
}

/// The member replies to a candidate (Raft, section 5.2).
package struct VoteDecided: EventPayload {
    package static var kind: EventKind { EventKind(20, "vote-decided") }
    /// The candidate.
    package var candidate: MemberID = .none
    /// The member's term, after it has seen the candidate's.
    package var term: Term = .zero
    /// The candidate that this member votes for in this term; "0" if it has not voted.
    package var vote: MemberID = .none
    /// Whether the candidate received the vote.
    package var granted: Bool = false
    /// Whether this was a pre-vote, which does not count as a vote.
    package var pre: Bool = false
    /// The last index of the candidate's log.
    package var lastIndex: LogIndex = .zero
    /// The term of the entry at `last_index`.
    package var lastTerm: Term = .zero

    package init() {}
    package init(
        candidate: MemberID,
        term: Term,
        vote: MemberID,
        granted: Bool,
        pre: Bool = false,
        lastIndex: LogIndex = .zero,
        lastTerm: Term = .zero
    ) {
        self.candidate = candidate
        self.term = term
        self.vote = vote
        self.granted = granted
        self.pre = pre
        self.lastIndex = lastIndex
        self.lastTerm = lastTerm
    }

    package mutating func fields(_ visitor: inout some FieldVisitor) {
        visitor.field("candidate", &candidate)
        visitor.field("term", &term)
        visitor.field("vote", &vote)
        visitor.field("granted", &granted)
        visitor.field("pre", &pre)
        visitor.field("last_index", &lastIndex)
        visitor.field("last_term", &lastTerm)
    }
}

/// Raft starts with the state that it restored from disk. This is the first Raft event of every epoch.
package struct RaftStarted: EventPayload {
    package static var kind: EventKind { EventKind(21, "raft-started") }
    /// The last term that the member stored.
    package var term: Term = .zero
    /// Its vote in that term.
    package var vote: MemberID = .none
    /// The last commit index that it stored.
    package var commit: LogIndex = .zero
    /// The last entry that its state machine has applied.
    package var applied: LogIndex = .zero
    /// The index of the first entry in the log, or of the next one if the log is empty.
    package var first: LogIndex = .zero
    /// The term of the entry before `first`.
    package var baseTerm: Term = .zero
    /// The entries of the log, beginning at `first`.
    package var entries: [TraceEntry] = []
    /// The members.
    package var configuration: TraceConfiguration = TraceConfiguration()

    package init() {}
    package init(
        term: Term,
        vote: MemberID,
        commit: LogIndex,
        applied: LogIndex,
        first: LogIndex,
        baseTerm: Term,
        entries: [TraceEntry] = [],
        configuration: TraceConfiguration
    ) {
        self.term = term
        self.vote = vote
        self.commit = commit
        self.applied = applied
        self.first = first
        self.baseTerm = baseTerm
        self.entries = entries
        self.configuration = configuration
    }

    package mutating func fields(_ visitor: inout some FieldVisitor) {
        visitor.field("term", &term)
        visitor.field("vote", &vote)
        visitor.field("commit", &commit)
        visitor.field("applied", &applied)
        visitor.field("first", &first)
        visitor.field("base_term", &baseTerm)
        visitor.field("entries", &entries)
        visitor.field("configuration", &configuration)
    }
}

/// The member's role or term has changed.
package struct RoleChanged: EventPayload {
    package static var kind: EventKind { EventKind(22, "role-changed") }
    /// The new role.
    package var role: TraceRole = .follower
    /// The term.
    package var term: Term = .zero
    /// The member's vote in this term.
    package var vote: MemberID = .none
    /// The leader, if the member knows it.
    package var leader: MemberID = .none
    /// The commit index.
    package var commit: LogIndex = .zero
    /// The last index of the log.
    package var last: LogIndex = .zero

    package init() {}
    package init(
        role: TraceRole,
        term: Term,
        vote: MemberID,
        leader: MemberID,
        commit: LogIndex,
        last: LogIndex
    ) {
        self.role = role
        self.term = term
        self.vote = vote
        self.leader = leader
        self.commit = commit
        self.last = last
    }

    package mutating func fields(_ visitor: inout some FieldVisitor) {
        visitor.field("role", &role)
        visitor.field("term", &term)
        visitor.field("vote", &vote)
        visitor.field("leader", &leader)
        visitor.field("commit", &commit)
        visitor.field("last", &last)
    }
}

/// A follower has learned who leads the term, or no longer has a leader.
package struct LeaderKnown: EventPayload {
    package static var kind: EventKind { EventKind(23, "leader-known") }
    /// The leader; "0" if there is none.
    package var leader: MemberID = .none
    /// The term.
    package var term: Term = .zero

    package init() {}
    package init(
        leader: MemberID,
        term: Term
    ) {
        self.leader = leader
        self.term = term
    }

    package mutating func fields(_ visitor: inout some FieldVisitor) {
        visitor.field("leader", &leader)
        visitor.field("term", &term)
    }
}

/// The member has chosen a new random election timeout.
package struct TimeoutDrawn: EventPayload {
    package static var kind: EventKind { EventKind(24, "timeout-drawn") }
    /// The timeout in ticks. A tick is one heartbeat interval, 100 ms by default.
    package var ticks: Int = 0

    package init() {}
    package init(
        ticks: Int
    ) {
        self.ticks = ticks
    }

    package mutating func fields(_ visitor: inout some FieldVisitor) {
        visitor.field("ticks", &ticks)
    }
}

/// The election timeout has passed without a message from a leader.
package struct TimeoutFired: EventPayload {
    package static var kind: EventKind { EventKind(25, "timeout-fired") }
    /// The member's term, before it starts an election.
    package var term: Term = .zero

    package init() {}
    package init(
        term: Term
    ) {
        self.term = term
    }

    package mutating func fields(_ visitor: inout some FieldVisitor) {
        visitor.field("term", &term)
    }
}

/// A leader has not heard from a majority for an election timeout. It steps down next.
package struct QuorumLost: EventPayload {
    package static var kind: EventKind { EventKind(26, "quorum-lost") }
    /// The leader's term.
    package var term: Term = .zero

    package init() {}
    package init(
        term: Term
    ) {
        self.term = term
    }

    package mutating func fields(_ visitor: inout some FieldVisitor) {
        visitor.field("term", &term)
    }
}

/// A leader's disk has not finished a write that the others committed long ago. The leader hands over or steps down
/// next.
package struct DiskOverdue: EventPayload {
    package static var kind: EventKind { EventKind(50, "disk-overdue") }
    /// For how many ticks the write has been in progress.
    package var ticks: Int = 0

    package init() {}
    package init(
        ticks: Int
    ) {
        self.ticks = ticks
    }

    package mutating func fields(_ visitor: inout some FieldVisitor) {
        visitor.field("ticks", &ticks)
    }
}

/// The member ignores a request for its vote, because it has heard from a leader recently.
package struct VoteIgnored: EventPayload {
    package static var kind: EventKind { EventKind(27, "vote-ignored") }
    /// The candidate.
    package var candidate: MemberID = .none
    /// The candidate's term.
    package var term: Term = .zero

    package init() {}
    package init(
        candidate: MemberID,
        term: Term
    ) {
        self.candidate = candidate
        self.term = term
    }

    package mutating func fields(_ visitor: inout some FieldVisitor) {
        visitor.field("candidate", &candidate)
        visitor.field("term", &term)
    }
}

/// A candidate counts a reply to its request for votes.
package struct VoteCounted: EventPayload {
    package static var kind: EventKind { EventKind(28, "vote-counted") }
    /// The member that replied.
    package var peer: MemberID = .none
    /// Whether it granted its vote.
    package var granted: Bool = false
    /// The number of votes granted so far.
    package var yes: Int = 0
    /// The number of votes rejected so far.
    package var no: Int = 0
    /// The candidate's term.
    package var term: Term = .zero
    /// Whether this was a pre-vote.
    package var pre: Bool = false

    package init() {}
    package init(
        peer: MemberID,
        granted: Bool,
        yes: Int,
        no: Int,
        term: Term,
        pre: Bool
    ) {
        self.peer = peer
        self.granted = granted
        self.yes = yes
        self.no = no
        self.term = term
        self.pre = pre
    }

    package mutating func fields(_ visitor: inout some FieldVisitor) {
        visitor.field("peer", &peer)
        visitor.field("granted", &granted)
        visitor.field("yes", &yes)
        visitor.field("no", &no)
        visitor.field("term", &term)
        visitor.field("pre", &pre)
    }
}

/// Entries were appended to the log. They are not durable yet.
package struct EntriesAppended: EventPayload {
    package static var kind: EventKind { EventKind(29, "entries-appended") }
    /// The index of the first new entry.
    package var first: LogIndex = .zero
    /// The index of the last one, which is now the last of the log.
    package var last: LogIndex = .zero
    /// The entries.
    package var entries: [TraceEntry] = []

    package init() {}
    package init(
        first: LogIndex,
        last: LogIndex,
        entries: [TraceEntry] = []
    ) {
        self.first = first
        self.last = last
        self.entries = entries
    }

    package mutating func fields(_ visitor: inout some FieldVisitor) {
        visitor.field("first", &first)
        visitor.field("last", &last)
        visitor.field("entries", &entries)
    }
}

/// A follower has removed entries that conflict with the leader's log.
package struct EntriesTruncated: EventPayload {
    package static var kind: EventKind { EventKind(30, "entries-truncated") }
    /// The first removed index.
    package var first: LogIndex = .zero
    /// The last index that remains.
    package var last: LogIndex = .zero
    /// The term of the entry at `last`.
    package var lastTerm: Term = .zero

    package init() {}
    package init(
        first: LogIndex,
        last: LogIndex,
        lastTerm: Term
    ) {
        self.first = first
        self.last = last
        self.lastTerm = lastTerm
    }

    package mutating func fields(_ visitor: inout some FieldVisitor) {
        visitor.field("first", &first)
        visitor.field("last", &last)
        visitor.field("last_term", &lastTerm)
    }
}

/// The commit index has advanced.
package struct CommitAdvanced: EventPayload {
    package static var kind: EventKind { EventKind(31, "commit-advanced") }
    /// The new commit index.
    package var commit: LogIndex = .zero
    /// The member's term.
    package var term: Term = .zero

    package init() {}
    package init(
        commit: LogIndex,
        term: Term
    ) {
        self.commit = commit
        self.term = term
    }

    package mutating func fields(_ visitor: inout some FieldVisitor) {
        visitor.field("commit", &commit)
        visitor.field("term", &term)
    }
}

/// Raft hands entries, its term and its vote to the log writer.
package struct WriteIssued: EventPayload {
    package static var kind: EventKind { EventKind(32, "write-issued") }
    /// The number of this write.
    package var ticket: UInt64 = 0
    /// The term to store.
    package var term: Term = .zero
    /// The vote to store.
    package var vote: MemberID = .none
    /// The commit index to store.
    package var commit: LogIndex = .zero
    /// The first entry to write; 0 if there is none.
    package var first: LogIndex = .zero
    /// The last entry to write; 0 if there is none.
    package var last: LogIndex = .zero
    /// The index of the snapshot to write; 0 if there is none.
    package var snapshot: LogIndex = .zero
    /// Whether the log must be synced before the write counts as durable.
    package var mustSync: Bool = false

    package init() {}
    package init(
        ticket: UInt64,
        term: Term,
        vote: MemberID,
        commit: LogIndex,
        first: LogIndex,
        last: LogIndex,
        snapshot: LogIndex,
        mustSync: Bool
    ) {
        self.ticket = ticket
        self.term = term
        self.vote = vote
        self.commit = commit
        self.first = first
        self.last = last
        self.snapshot = snapshot
        self.mustSync = mustSync
    }

    package mutating func fields(_ visitor: inout some FieldVisitor) {
        visitor.field("ticket", &ticket)
        visitor.field("term", &term)
        visitor.field("vote", &vote)
        visitor.field("commit", &commit)
        visitor.field("first", &first)
        visitor.field("last", &last)
        visitor.field("snapshot", &snapshot)
        visitor.field("must_sync", &mustSync)
    }
}

/// The log writer reports that writes are durable.
package struct WriteDurable: EventPayload {
    package static var kind: EventKind { EventKind(33, "write-durable") }
    /// The last durable write, as `write-issued` numbers them.
    package var ticket: UInt64 = 0
    /// The last durable entry that the log still contains.
    package var index: LogIndex = .zero

    package init() {}
    package init(
        ticket: UInt64,
        index: LogIndex
    ) {
        self.ticket = ticket
        self.index = index
    }

    package mutating func fields(_ visitor: inout some FieldVisitor) {
        visitor.field("ticket", &ticket)
        visitor.field("index", &index)
    }
}

/// Raft hands committed entries to the state machine.
package struct ApplyIssued: EventPayload {
    package static var kind: EventKind { EventKind(34, "apply-issued") }
    /// The first entry.
    package var first: LogIndex = .zero
    /// The last entry.
    package var last: LogIndex = .zero

    package init() {}
    package init(
        first: LogIndex,
        last: LogIndex
    ) {
        self.first = first
        self.last = last
    }

    package mutating func fields(_ visitor: inout some FieldVisitor) {
        visitor.field("first", &first)
        visitor.field("last", &last)
    }
}

/// The state machine reports that it has applied entries.
package struct EntriesApplied: EventPayload {
    package static var kind: EventKind { EventKind(35, "entries-applied") }
    /// The last applied entry.
    package var applied: LogIndex = .zero

    package init() {}
    package init(
        applied: LogIndex
    ) {
        self.applied = applied
    }

    package mutating func fields(_ visitor: inout some FieldVisitor) {
        visitor.field("applied", &applied)
    }
}

/// A snapshot from the leader replaces the log.
package struct SnapshotRestored: EventPayload {
    package static var kind: EventKind { EventKind(46, "snapshot-restored") }
    /// The last entry that the snapshot includes.
    package var index: LogIndex = .zero
    /// The term of that entry.
    package var term: Term = .zero
    /// The members as of the snapshot.
    package var configuration: TraceConfiguration = TraceConfiguration()

    package init() {}
    package init(
        index: LogIndex,
        term: Term,
        configuration: TraceConfiguration
    ) {
        self.index = index
        self.term = term
        self.configuration = configuration
    }

    package mutating func fields(_ visitor: inout some FieldVisitor) {
        visitor.field("index", &index)
        visitor.field("term", &term)
        visitor.field("configuration", &configuration)
    }
}

/// Entries at the beginning of the log were discarded, because a snapshot includes them.
package struct LogCompacted: EventPayload {
    package static var kind: EventKind { EventKind(47, "log-compacted") }
    /// The index of the first remaining entry, or of the next one if the log is empty.
    package var first: LogIndex = .zero
    /// The term of the entry before `first`.
    package var baseTerm: Term = .zero

    package init() {}
    package init(
        first: LogIndex,
        baseTerm: Term
    ) {
        self.first = first
        self.baseTerm = baseTerm
    }

    package mutating func fields(_ visitor: inout some FieldVisitor) {
        visitor.field("first", &first)
        visitor.field("base_term", &baseTerm)
    }
}
