// Raft.swift: how several machines agree on one list of commands. START HERE.
//
// Each member of a cluster keeps a LOG, a numbered list of entries with one command each. All members apply the same
// commands in the same order, so all of them compute the same state. Raft is the algorithm that keeps the logs equal.
// It works while a majority of the members is running and connected:
//
//     1 elect a leader     Time is divided into numbered TERMS. A term has at most one leader.       Elections.swift
//     2 copy its log       Only the leader creates entries, and each entry contains its term.        Replication.swift
//                          The other members, its FOLLOWERS, copy the leader's log. If they have
//                          other entries at the same indexes, they delete those first.
//     3 commit             When a majority has an entry of the leader's term on disk, this entry     Safety.swift
//                          and all earlier ones are COMMITTED: every later leader has them. Only
//                          then may members apply them.
//
//                  candidate --- majority of votes ---> leader
//                   ^    |                                |
//        election   |    | another member leads           | a message with a higher term,
//        timeout    |    v                                | or no reply from a majority
//                  follower <-----------------------------+        (there are also pre-candidates: Elections.swift)
//
// WORDS. A leader sends HEARTBEATS, which show that it is running. The ELECTION TIMEOUT is the time after which a
// follower without heartbeats CAMPAIGNS, that is, becomes a candidate and asks the others for their votes. VOTERS vote
// and count for majorities; LEARNERS only copy the log. A QUORUM is a set of voters that can decide, normally a
// majority. The STATE MACHINE is the code that applies the commands; here it is the key-value store. Names such as
// Raft-E2 stand for rules; RaftInvariants.swift lists them.
//
// THE PAPER is Ongaro and Ousterhout, "In Search of an Understandable Consensus Algorithm" (extended version). "Thesis"
// is Ongaro's dissertation, which has the details.
//
// IN ETCD    the library go.etcd.io/raft, raft.go: raft. Its effects are collected in a `Ready` (node.go).
// READ NEXT  Proposals.swift

package import Bytes
import Containers
package import Identifiers
package import RaftMessages
import RandomGenerator
package import Trace

/// One member of a Raft cluster.
///
/// It is a value, with no clock, disk, network or random numbers of its own. Time arrives as `tick`, messages and
/// finished disk writes arrive as inputs, and everything that the member wants from the outside world is appended to an
/// output as an effect. A whole cluster therefore fits into one test, and a seed reproduces any run exactly.
///
///        Input                         +--------+                   Effect
///     tick ------------------------->  |        |  ---> persist      write this to the log on disk
///     received(message) ------------>  |  Raft  |  ---> send         send this now
///     propose(entries) ------------->  |        |  ---> promise      send this once a write is durable
///     durable(ticket) -------------->  |  pure  |  ---> apply        apply these entries to the state machine
///     applied(through) ------------->  |        |  ---> replyToRead  answer this client's read
///                                      +--------+
///
///     in the paper (Figure 2)            here                               messages
///     currentTerm, votedFor, log[]       term, vote, log
///     commitIndex, lastApplied           log.committed, log.applied
///     nextIndex[], matchIndex[]          Progress.next, Progress.match
///     RequestVote                        Elections.swift                    MsgVote, MsgVoteResp
///     AppendEntries                      Replication.swift                  MsgApp, MsgAppResp
///     AppendEntries as a heartbeat       Replication.swift                  MsgHeartbeat, MsgHeartbeatResp
///     InstallSnapshot                    SnapshotTransfer.swift             MsgSnap
///
/// The messages are etcd's, so that this member can join a cluster of etcd members.
package struct Raft {
    private let passedByAddress = PassedByAddress()

    package let id: MemberID
    package let options: Options

    // State that must survive a crash ("persistent state" in the paper).

    /// The latest term that this member has seen.
    package internal(set) var term: Term
    /// The member that got this member's vote in this term, or `.none`.
    package internal(set) var vote: MemberID
    /// The log, with the commit index.
    package internal(set) var log: Log

    // State that a restart resets ("volatile state").

    package internal(set) var role = Role.follower
    /// The leader of this term, or `.none` while it is unknown.
    package internal(set) var leader = MemberID.none
    /// The members of the cluster, with the leader's knowledge of their logs.
    package internal(set) var tracker: ProgressTracker

    // Time, in ticks (Elections.swift).

    /// Ticks since this member last received a message from its leader, granted a vote, timed out, or became a
    /// follower or candidate. At a leader: ticks since it was elected, checked its quorum, began a transfer or applied
    /// its own removal, whichever came last.
    var electionElapsed = 0
    /// For a leader that was removed: the entry that has removed it, and whether another voter knows that it is
    /// committed.
    var removal = LogIndex.zero
    var removalIsKnown = false
    /// Whether the caller has reported that this follower's leader has failed, and the follower has not campaigned
    /// since.
    var leaderHasFailed = false
    /// Ticks since the leader last sent its regular heartbeats. Those of a read round (Reads.swift) do not count.
    var heartbeatElapsed = 0
    /// A follower campaigns after this many ticks without a leader. Random, and drawn again at least once per term.
    /// Tests may set it.
    package var electionTimeout: Int
    /// Draws the election timeouts.
    var random: RandomGenerator

    // State of a candidate.

    /// The replies to this candidate's vote requests: true for a vote, false for a rejection.
    var votes: [MemberID: Bool] = [:]
    /// The candidate's own vote counts when this write is durable.
    var ownVoteAfter: Ticket?

    // State of a leader.

    /// The member that is to become the next leader (Transfer.swift).
    package internal(set) var transferee = MemberID.none
    /// The leader accepts no membership change until this entry is applied (ConfigurationEntries.swift).
    var pendingChange = LogIndex.zero
    /// Bytes of entries that were proposed in this term and are not applied yet. Can be too low at the beginning of a
    /// term, because applying entries of earlier terms reduces it too.
    var uncommittedBytes = 0
    var reads = Reads()
    var latest = LatestBatch()
    /// How many ticks the other members needed to commit an entry that this leader's disk did not have yet
    /// (HangingDisk.swift).
    var ticksUntilOthersCommitted = 0

    // Work that the outside world has not finished (Durability.swift).

    var writes = Writes()
    /// The term, vote and commit index in the last write.
    var persisted: HardState
    /// Entries that this step has to write.
    var unwritten: [Entry] = []
    /// Reads that this step has to reject.
    var rejectedReads: [ByteSlice] = []
    /// The leader's snapshot that is replacing this member's state.
    var restoring: Restoring?
    /// Bytes of entries that the state machine has received and not applied yet.
    var applyingBytes = 0
    /// The leadership that was last reported as an effect.
    var announced: Leadership

    // Checks and events.

    /// The state after the last step (RaftInvariants.swift).
    var checked = CheckedState()
    /// The first violated rule. It is only set if a test has switched on a flaw (Flaws.swift). Otherwise a violation
    /// stops the process.
    package internal(set) var violation: Violation?
    /// Receives trace events (RaftTracing.swift).
    package var trace = Tracer.off
    /// The list in the last event about appended entries, which is reused.
    var tracedEntries: [TraceEntry] = []

    /// The limit `maxApplyingBytes` counts each entry with this many bytes in addition to its data.
    static let entryOverhead = 16
}

extension Raft {
    /// The part that a member plays in its term. The raw values are those of `TraceRole`.
    package enum Role: UInt8, Sendable {
        /// Copies the leader's log.
        case follower
        /// Asks the others whether they would vote for it, without starting a new term.
        case preCandidate
        /// Asks for votes.
        case candidate
        /// Appends to the log and replicates it.
        case leader
    }

    /// Who leads, as far as this member knows.
    package struct Leadership: Hashable, Sendable {
        /// The member's own role.
        package var role: Role
        /// The leader, or `.none`.
        package var leader: MemberID
        package var term: Term
    }

    /// Everything that can happen to a member.
    package enum Input: Hashable, Sendable {
        /// One unit of time has passed.
        case tick
        /// Another member sent this. The caller has verified the sender and that the message is for this member.
        case received(Message)
        /// A client wants these commands in the log. Only their type and data are used.
        case propose([Entry])
        /// A client wants to change the membership of the cluster.
        case proposeChange(Change)
        /// A client wants a linearizable read (Reads.swift). `context` identifies it in the reply.
        case readIndex(context: ByteSlice)
        /// Start a round for the waiting reads now, without waiting for the rounds in flight (Reads.swift).
        case pipelineReads
        /// An operator wants this member to lead.
        case transferLeadership(to: MemberID)
        /// Campaign now instead of waiting for the election timeout.
        case campaign
        /// The caller believes that the leader has failed. A follower may then vote for another member at once, and
        /// campaigns earlier. Leaders and candidates ignore this.
        case forgetLeader
        /// All writes up to this ticket are synced to disk.
        case durable(Ticket)
        /// The state machine has applied all entries up to this index, or restored a snapshot that contains them.
        case applied(through: LogIndex)
        /// The state machine has applied the membership change at this index, so the change takes effect. If the state
        /// machine has rejected the change (for example, because the member was added before), replace the member IDs
        /// in it by `.none`.
        case appliedChange(ConfChangeV2, at: LogIndex)
        /// Sending a snapshot to this follower has succeeded or failed.
        case snapshotReported(to: MemberID, delivered: Bool)
        /// Messages to this follower were probably lost.
        case unreachable(MemberID)
        /// The state machine has saved its state up to this index, so earlier entries can be deleted.
        case compact(through: LogIndex)
    }

    /// The effects of one or more steps, in the order in which to execute them.
    package struct Output: Sendable {
        package var effects: [Effect] = []

        package init() {}

        /// Removes all effects, but keeps the memory for those of the next steps.
        package mutating func removeAll() { effects.removeAll(keepingCapacity: true) }
    }

    /// Everything that a member can ask of the outside world. An `event` has reported its message in the trace.
    package enum Effect: Hashable, Sendable {
        /// Write this to the log on disk, and step `.durable` after the sync. If `mustSync` is false, neither the sync
        /// nor `.durable` is necessary.
        case persist(Write)
        /// Send this message now. It may leave before earlier writes are durable.
        case send(Message, event: EventSequence)
        /// Send this message when the write with this ticket is durable. If the process stops before that, it must not
        /// be sent.
        case sendDeferred(Message, after: Ticket, event: EventSequence)
        /// Send this message with a snapshot of the state machine at `snapshot.metadata.index` or later (then update
        /// the metadata), and step `.snapshotReported`.
        case sendSnapshot(Message, event: EventSequence)
        /// Apply these entries of `log`. Step `.appliedChange` for each membership change, and `.applied` at the end.
        case apply(from: LogIndex, through: LogIndex)
        /// Replace the state machine by this snapshot, which is durable, and step `.applied`.
        indirect case restore(Snapshot)
        /// The read with this context may be served once the state machine has applied `index`.
        case replyToRead(index: LogIndex, context: ByteSlice)
        /// The read with this context cannot be served. The client has to send it again.
        case rejectRead(context: ByteSlice)
        /// These entries were not appended to the log.
        indirect case rejectProposal(Rejection, [Entry])
        /// The role, the leader or the term has changed.
        case leadership(Leadership)
        /// Something is wrong that this member cannot repair.
        indirect case alarm(Alarm)
    }

    /// A problem that an operator should know about.
    package enum Alarm: Hashable, Sendable, CustomStringConvertible {
        /// The leader has proof that this member stored entries that are missing now: the disk has lost synced data.
        case logLost(committedElsewhere: LogIndex, last: LogIndex, leader: MemberID)
        /// A committed membership change contradicts the configuration.
        case badChange(ChangeError, at: LogIndex)
        /// A message that no correct member sends.
        case badMessage(MessageType, from: MemberID, why: String)
        /// This leader's disk hangs, so another member is to lead.
        case diskHangs(successor: MemberID)

        /// What happened, and what an operator should do.
        package var description: String {
            switch self {
            case .logLost(let committed, let last, let leader):
                "leader \(leader) reports that entry \(committed) is committed and stored on this member, but the log "
                    + "ends at \(last): the disk has lost synced data. Remove this member from the cluster and add it "
                    + "again with an empty data directory; it must not vote with this one."
            case .badChange(let error, let index):
                "the membership change at entry \(index) is invalid and was skipped: \(error)"
            case .badMessage(let type, let from, let why):
                "ignored a \(type) from member \(from) that no correct member sends: \(why)"
            case .diskHangs(let successor):
                "the disk of this leader has not finished a write for an election timeout or longer, although the disks of "
                    + "other members have. Leadership moves to member \(successor). Check the disk of this member."
            }
        }
    }

    /// The state on a member's disk when it starts.
    package struct PersistentState: Hashable, Sendable {
        /// Term, vote and commit index.
        package var hardState = HardState()
        /// The snapshot after which the log begins.
        package var snapshot = SnapshotMetadata()
        /// The entries after the snapshot.
        package var entries: [Entry] = []
        /// The last entry that is known to be committed, even if `hardState` does not say so.
        package var committed = LogIndex.zero
        /// The last entry that the state machine has applied. Entries up to here are not applied again.
        package var applied = LogIndex.zero
        /// The membership at `applied`.
        package var confState = ConfState()

        /// The state of a new member.
        package init() {}
    }

    /// Starts a member from the state on its disk. Traps if the options or the stored state are invalid.
    package init(id: MemberID, options: Options = Options(), restoring stored: PersistentState = PersistentState()) {
        precondition(id != .none, "Raft-O1: a member needs an id")
        if let problem = options.problem { preconditionFailure("Raft-O1: \(problem)") }
        self.id = id
        self.options = options
        term = stored.hardState.term
        vote = stored.hardState.vote
        log = Log(
            base: Position(index: stored.snapshot.index, term: stored.snapshot.term), entries: stored.entries,
            committed: max(stored.hardState.commit, stored.committed), applied: stored.applied)
        do {
            tracker = try ProgressTracker(
                stored.confState, next: log.last.index.next, noInflights: options.noInflights)
        } catch {
            preconditionFailure("Raft-O1: the membership on disk is invalid: \(error)")
        }
        random = RandomGenerator(seed: options.seed, skipping: id.rawValue)
        electionTimeout = options.electionTicks
        persisted = stored.hardState
        persisted.commit = max(persisted.commit, log.base.index)
        announced = Leadership(role: .follower, leader: .none, term: term)
        drawTimeout()
        checked = checkedState
    }

    /// The membership of the cluster.
    package var configuration: Configuration { tracker.configuration }
    /// Who leads, as far as this member knows.
    package var leadership: Leadership { Leadership(role: role, leader: leader, term: term) }

    // MARK: - Inputs

    /// Handles one input and appends its effects to `output`.
    ///
    /// Call it with one input after another and execute the resulting effects in order. When an effect is complete,
    /// report that as a new input: `durable` when a write is synced (each write has a number, its TICKET), and
    /// `applied` when entries are applied.
    ///
    /// All three members of a cluster together need 1.4 us of CPU time for one committed entry if entries are proposed
    /// one by one, and 0.13 us in batches of 64 (BenchmarkTests). A step that changes nothing allocates nothing.
    package mutating func step(_ input: Input, into output: inout Output) {
        switch input {
        case .received(let message): return receive(message, into: &output)
        case .tick:
            writes.tick()
            if role == .leader { tickAsLeader(into: &output) } else { tickAsFollower(into: &output) }
        case .propose(let entries): propose(entries, into: &output)
        case .proposeChange(let change): propose([change.entry], into: &output)
        case .readIndex(let context): read(context, for: id, into: &output)
        case .pipelineReads: if canPipelineReads { beginRound(into: &output) }
        case .transferLeadership(let target): transfer(to: target, into: &output)
        case .campaign: campaign(into: &output)
        case .forgetLeader: forgetLeader()
        case .durable(let ticket): becameDurable(ticket, into: &output)
        case .applied(let index):
            advanceApplied(through: index)
            leaveJointIfDue(into: &output)
        case .appliedChange(let change, let index): apply(change, at: index, into: &output)
        case .snapshotReported(let member, let delivered): snapshotReported(to: member, delivered: delivered)
        case .unreachable(let member): unreachable(member)
        case .compact(let index): compact(through: index)
        }
        finish(into: &output)
    }

    /// The same as stepping `.received`, but without copying the message, which has 200 bytes. `name` identifies the
    /// message in the traces of both members.
    package mutating func receive(_ message: Message, as name: MessageName? = nil, into output: inout Output) {
        trace.emit(messageReceived(message), message: name)
        handle(message, into: &output)
        finish(into: &output)
    }

    // MARK: - Messages

    /// First compares the term of a message with this member's (paper, 5.1). One from an earlier term is obsolete. One
    /// from a later term makes this member a follower in that term, with the exceptions in `adoptTerm`.
    private mutating func handle(_ message: Message, into output: inout Output) {
        if let why = whyInvalid(message) { return reportBad(message, why, into: &output) }
        if message.term > term {
            guard adoptTerm(of: message) else { return }
        } else if message.term < term, message.term != .zero {
            return rejectOldTerm(of: message, into: &output)
        }
        switch message.type {
        case .vote, .preVote: receiveVoteRequest(message, into: &output)
        case .voteResp: receiveVote(message, as: .candidate, into: &output)
        case .preVoteResp: receiveVote(message, as: .preCandidate, into: &output)
        case .app: if follow(senderOf: message, into: &output) { receiveAppend(message, into: &output) }
        case .heartbeat: if follow(senderOf: message, into: &output) { receiveHeartbeat(message, into: &output) }
        case .snap: if follow(senderOf: message, into: &output) { receiveSnapshot(message, into: &output) }
        case .appResp: receiveAppendResponse(message, into: &output)
        case .heartbeatResp: receiveHeartbeatResponse(message, into: &output)
        case .prop: propose(message.entries, from: message.from, into: &output)
        case .readIndex: receiveReadRequest(message, into: &output)
        case .readIndexResp: receiveReadResponse(message, into: &output)
        case .transferLeader: transfer(to: message.from, into: &output)
        case .timeoutNow: if role == .follower { campaign(isTransfer: true, into: &output) }
        case .hup, .beat, .unreachable, .snapStatus, .checkQuorum, .forgetLeader, .storageAppend, .storageAppendResp,
            .storageApply, .storageApplyResp, .unrecognized:
            reportBad(message, "this type is only used inside of a member", into: &output)
        }
    }

    /// Why no correct member can have sent this, or nil. After this check no addition of indexes or terms can overflow:
    /// at a million entries per second, a cluster reaches 2^62 after 146,000 years.
    @inline(__always)
    private func whyInvalid(_ message: Message) -> String? {
        let limit: UInt64 = 1 << 62
        if message.term.rawValue >= limit || message.index.rawValue >= limit { return "its numbers are too large" }
        guard message.from == id || message.from == .none else { return nil }
        switch message.type {
        // Followers forward these in the name of the original sender, which may be this member.
        case .prop, .readIndex, .transferLeader: return nil
        default: return "it names no other member as its sender"
        }
    }

    func reportBad(_ message: Message, _ why: String, into output: inout Output) {
        output.effects.append(.alarm(.badMessage(message.type, from: message.from, why: why)))
    }

    /// Sends a message of this member's term; `fill` sets the fields that the type needs.
    ///
    /// A message whose type must wait for the disk becomes a promise. Everything that it may depend on is written
    /// first, so that there is a ticket to wait for.
    @inline(__always)
    mutating func send(
        _ type: MessageType, to member: MemberID, into output: inout Output, _ fill: (inout Message) -> Void = { _ in }
    ) {
        var message = Message(type: type, to: member, from: id, term: term)
        fill(&message)
        if mustWaitForDisk(type) {
            if hasUnwritten { writeChanges(into: &output) }
            let event = trace.emit(messageSent(message, after: writes.issued))
            output.effects.append(.sendDeferred(message, after: writes.issued, event: event))
        } else {
            let event = trace.emit(messageSent(message))
            output.effects.append(.send(message, event: event))
        }
    }
}
