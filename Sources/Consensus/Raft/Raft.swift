// Raft.swift: how several machines agree on one list of commands. START HERE.
//
// Each member of a cluster keeps a log, a numbered list of entries that hold one command each, and feeds the commands
// to its state machine (here, the key-value store). If every member applies the same commands in the same order, they
// all reach the same state. Raft keeps the logs identical, and makes progress as long as a majority is up and
// connected:
//
//     1 elect a leader     Time is divided into numbered terms, each with at most one leader.        Elections.swift
//     2 replicate its log  Only the leader creates entries, and it stamps them with its term. The    Replication.swift
//                          followers copy them, deleting any entries of their own that conflict.
//     3 commit             Once a majority has an entry from the leader's term on disk, that entry   Safety.swift
//                          and all earlier ones are committed: every future leader will have them.
//                          Only then may members apply them.
//
// The leader sends regular heartbeats to show that it's alive. A follower that hears nothing for an election timeout
// campaigns: it becomes a candidate and asks the others for their votes.
//
//                  candidate --- majority of votes ---> leader
//                   ^    |                                |
//        election   |    | another member leads           | a message with a higher term,
//        timeout    |    v                                | or no reply from a majority
//                  follower <-----------------------------+        (there are also pre-candidates: Elections.swift)
//
// Members are either voters or learners, which only copy the log. A quorum is enough voters to make a decision,
// normally a majority. Names like Raft-E2 (one vote per term) refer to the invariants in RaftInvariants.swift. "The
// paper" is the extended version of Ongaro and Ousterhout, "In Search of an Understandable Consensus Algorithm", and
// "the thesis" is Ongaro's dissertation, which fills in the details.
//
// IN ETCD    raft.go in the go.etcd.io/raft library: raft. It collects its output in a Ready (node.go).
// READ NEXT  Proposals.swift

package import Bytes
import Containers
package import Identifiers
package import RaftMessages
import RandomGenerator
package import Trace

/// One member of a Raft cluster.
///
/// This is a plain value with no clock, disk, network or source of entropy. The caller feeds it inputs, such as ticks,
/// messages and completed disk writes, and gets back effects: requests for the caller to do something on its behalf.
/// That lets us run a whole cluster inside one test and reproduce any run exactly from its seed.
///
///        Input                         +--------+                   Effect
///     tick ------------------------->  |        |  ---> persist         append this to the write-ahead log (WAL)
///     received(message) ------------>  |  Raft  |  ---> send            send this now
///     propose(entries) ------------->  |        |  ---> sendDeferred    send this once a write is durable
///     durable(ticket) -------------->  |  pure  |  ---> apply           apply these entries to the state machine
///     applied(through) ------------->  |        |  ---> readIndexReady  a read may run once this index is applied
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
/// We use etcd's messages, so this member can join a cluster of etcd members.
package struct Raft {
    /// A compiler hint that has nothing to do with Raft. It avoids copying this large struct (PassedByAddress.swift).
    private let passedByAddress = PassedByAddress()

    package let id: MemberID
    package let options: Options

    // State that must survive a crash ("persistent state" in the paper).

    /// The highest term this member has entered. It never decreases.
    package internal(set) var term: Term
    /// The candidate this member voted for in the current term, or `.none`.
    package internal(set) var vote: MemberID
    /// The Raft log, including the commit index.
    package internal(set) var log: Log

    // State that's rebuilt after a restart ("volatile state").

    package internal(set) var role = Role.follower
    /// The leader of this term, or `.none` while it is unknown.
    package internal(set) var leader = MemberID.none
    /// The cluster's membership and, on the leader, how far each member's log has been replicated.
    package internal(set) var tracker: ProgressTracker

    // Time, in ticks (Elections.swift).

    /// The election timer. It counts the ticks since this member last heard from its leader, granted a vote, timed out,
    /// became a follower or candidate, or met a rival in an early election. On a leader, it restarts when the leader is
    /// elected, checks its quorum, starts a leadership transfer or applies its own removal.
    var electionElapsed = 0
    /// Nil unless the caller has reported the leader as failed, and this member is hurrying to replace it.
    var earlyElection: EarlyElection?
    /// How many ticks a follower goes without hearing from a leader before it campaigns. The value is random, and is
    /// redrawn at least once per term. Tests may set it.
    package var electionTimeout: Int
    /// The seeded generator that election timeouts are drawn from.
    var random: RandomGenerator

    // State that belongs to one role. Every change of role discards it, so it's empty in all the others.

    var candidateState = CandidateState()
    package internal(set) var leaderState = LeaderState()

    /// How many ReadIndex rounds this member has started, which also numbers them (Reads.swift). It keeps counting when
    /// the member loses and regains leadership, so it never reuses a number until it restarts.
    package internal(set) var readRoundCount: UInt64 = 0

    // Work that we still have to hand to the caller, or that the caller hasn't finished (Durability.swift).

    /// The WAL writes that are waiting for an fsync.
    var writes = Writes()
    /// The hard state (term, vote and commit index) as of the last write we issued, which may not be durable yet.
    var persisted: HardState
    /// Entries appended during this step that haven't been put in a WAL write yet.
    var unwritten: [Entry] = []
    /// The contexts of the reads to reject at the end of this step.
    var rejectedReads: [ByteSlice] = []
    /// The leader's snapshot that is replacing this member's state.
    var restoring: Restoring?
    /// The total size of the entries that the state machine has been given but hasn't applied yet.
    var applyingBytes = 0
    /// The leadership that was last reported as an effect.
    var announced: Leadership

    // Invariant checks and tracing.

    /// The state after the previous step, which the next one is checked against (RaftInvariants.swift).
    var checked = CheckedState()
    /// The first invariant violation. It's only recorded when a test has turned on a deliberate bug (Flaws.swift).
    /// Otherwise, a violation crashes the process.
    package internal(set) var violation: Violation?
    /// Receives trace events (RaftTracing.swift).
    package var trace = Tracer.off
    /// The array from the last trace event about appended entries, kept for reuse.
    var tracedEntries: [TraceEntry] = []

    /// The bytes that each entry counts toward `maxApplyingBytes` on top of its data.
    static let entryOverhead = 16
}

extension Raft {
    /// A member's role in its current term. The raw values match `TraceRole`.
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

    /// What a candidate or pre-candidate knows about its election.
    struct CandidateState: Sendable {
        /// The replies to its requests: true for a vote, false for a rejection.
        var votes: [MemberID: Bool] = [:]
        /// The WAL write that holds a candidate's vote for itself. That vote doesn't count until the write is durable.
        var ownVoteAfter: Ticket?
    }

    /// What a leader keeps track of during its term, besides each follower's progress (`tracker`).
    package struct LeaderState: Sendable {
        /// Ticks since the last regular heartbeat. The extra heartbeats for reads (Reads.swift) don't reset it.
        var heartbeatElapsed = 0
        /// Linearizable reads that the leader hasn't answered yet (Reads.swift).
        var reads = Reads()
        /// The most recently appended entries, kept so that messages to up-to-date followers can share one array.
        var latest = LatestBatch()
        /// The total size of the entries proposed in this term but not yet applied. It can be an underestimate early in
        /// a term, because applying entries from earlier terms also reduces it.
        var uncommittedBytes = 0

        /// The leader refuses new membership changes until it has applied this index (ConfigurationEntries.swift).
        var pendingChange = LogIndex.zero
        /// If the leader has been removed from the cluster during its term, the index of the entry that removed it.
        var removal = LogIndex.zero
        /// Whether another voter knows that `removal` is committed, so the removed leader can step down.
        var removalIsKnown = false

        /// The target of the leadership transfer in progress, or `.none` (LeadershipTransfer.swift).
        package internal(set) var transferee = MemberID.none
        /// How many ticks the followers took to commit an entry that wasn't on the leader's own disk yet. It's the
        /// baseline for deciding that the leader's disk has hung (HangingDisk.swift).
        var ticksUntilOthersCommitted = 0
    }

    /// Who the leader is, as far as this member knows.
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
        /// Start a ReadIndex round for the queued reads now, even if other rounds are still in flight (Reads.swift).
        case pipelineReads
        /// An operator wants the given member to become the leader.
        case transferLeadership(to: MemberID)
        /// Campaign now instead of waiting for the election timeout.
        case campaign
        /// The caller believes the leader has failed. A follower becomes free to vote for someone else right away and,
        /// with `preVote`, campaigns sooner. Leaders, candidates and members that use lease-based reads ignore this.
        case forgetLeader
        /// Every WAL write up to and including this ticket (a write's sequence number) has been fsynced.
        case durable(Ticket)
        /// The state machine has applied all entries up to this index, or restored a snapshot that contains them.
        case applied(through: LogIndex)
        /// The state machine has applied the membership change at this index, so it now takes effect. If the state
        /// machine rejected it (say, because the member already exists), replace its member IDs with `.none`.
        case appliedChange(ConfChangeV2, at: LogIndex)
        /// An attempt to send this follower a snapshot has finished, successfully or not.
        case snapshotReported(to: MemberID, delivered: Bool)
        /// Messages to this follower were probably lost.
        case unreachable(MemberID)
        /// The state machine has saved its state through this index, so this entry and earlier ones can be deleted.
        case compact(through: LogIndex)
    }

    /// The effects of one or more steps, in the order they must be executed.
    package struct Output: Sendable {
        package var effects: [Effect] = []

        package init() {}

        /// Removes all effects, keeping the storage for reuse.
        package mutating func removeAll() { effects.removeAll(keepingCapacity: true) }
    }

    /// Everything a member can ask its caller to do. `event` is the trace event that recorded the message.
    package enum Effect: Hashable, Sendable {
        /// Append this to the WAL, fsync it, and then step `.durable`. If `mustSync` is false, you can skip both the
        /// fsync and `.durable`.
        case persist(Write)
        /// Send this message now, without waiting for earlier writes to become durable.
        case send(Message, event: EventSequence)
        /// A deferred message: hold it until the write with this ticket is durable, then send it. If the process stops
        /// first, the message must never be sent.
        case sendDeferred(Message, after: Ticket, event: EventSequence)
        /// Send this message with a state machine snapshot taken at `snapshot.metadata.index`, then step
        /// `.snapshotReported`. A later snapshot is fine too, as long as you update the metadata to match.
        case sendSnapshot(Message, event: EventSequence)
        /// Apply these entries of `log`. Step `.appliedChange` for each membership change, and `.applied` at the end.
        case apply(from: LogIndex, through: LogIndex)
        /// Restore the state machine from this snapshot, which is already durable, then step `.applied`.
        indirect case restore(Snapshot)
        /// The read with this context may be served once the state machine has applied `index`.
        case readIndexReady(index: LogIndex, context: ByteSlice)
        /// The read with this context can't be served, so the client has to retry it.
        case rejectRead(context: ByteSlice)
        /// These entries were not appended to the log.
        indirect case rejectProposal(Rejection, [Entry])
        /// The role, the leader or the term has changed.
        case leadership(Leadership)
        /// Something has gone wrong that this member can't fix by itself.
        indirect case alarm(Alarm)
    }

    /// A problem that an operator should know about.
    package enum Alarm: Hashable, Sendable, CustomStringConvertible {
        /// Entries that were acknowledged under this member's ID are missing from its log.
        case logLost(committedElsewhere: LogIndex, last: LogIndex, leader: MemberID)
        /// A committed membership change isn't valid for the current configuration.
        case badChange(ChangeError, at: LogIndex)
        /// A message arrived that no correct member would send.
        case badMessage(MessageType, from: MemberID, why: String)
        /// This leader's disk has hung, so it's handing leadership to `successor`.
        case diskHangs(successor: MemberID)

        /// What happened, and what an operator should do.
        package var description: String {
            switch self {
            case .logLost(let committed, let last, let leader):
                "leader \(leader) reports that entry \(committed) is committed and stored on this member, but the log "
                    + "ends at \(last). One possible cause is a duplicate member ID: another server may have run on a "
                    + "copy of this data directory, such as in a cloned VM. If so, stop the clone for good, and "
                    + "`etcdctl move-leader` will then clear this error. Otherwise, the disk has lost synced data. "
                    + "Remove this member from the cluster and add it again with an empty data directory; it must not "
                    + "vote with this one."
            case .badChange(let error, let index):
                "the membership change at entry \(index) is invalid and was skipped: \(error)"
            case .badMessage(let type, let from, let why):
                "ignored a \(type) from member \(from) that no correct member sends: \(why)"
            case .diskHangs(let successor):
                "this leader's disk has not finished a write for an election timeout or longer, although other "
                    + "members' disks have. Leadership is moving to member \(successor). Check this member's disk."
            }
        }
    }

    /// The state that a member recovers from disk at startup.
    package struct PersistentState: Hashable, Sendable {
        /// Term, vote and commit index.
        package var hardState = HardState()
        /// The snapshot that the log continues from.
        package var snapshot = SnapshotMetadata()
        /// The entries after the snapshot.
        package var entries: [Entry] = []
        /// The highest index known to be committed, which may be ahead of the commit index in `hardState`.
        package var committed = LogIndex.zero
        /// The state machine's applied index. Entries up to here won't be applied again.
        package var applied = LogIndex.zero
        /// The membership at `applied`.
        package var confState = ConfState()

        /// The state of a new member.
        package init() {}
    }

    /// Starts a member from its stored state. It always starts as a follower, even if it was the leader before the
    /// restart. Traps if the options or the stored state are invalid.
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
                stored.confState, next: log.last.index.next, emptyInflights: options.emptyInflights)
        } catch {
            preconditionFailure("Raft-O1: the membership on disk is invalid: \(error)")
        }
        random = RandomGenerator(seed: options.seed, skipping: id.rawValue)
        electionTimeout = options.electionTicks
        persisted = stored.hardState
        persisted.commit = max(persisted.commit, log.base.index)
        announced = Leadership(role: .follower, leader: .none, term: term)
        drawTimeout()

        // The server tells us how far its state machine got, which can be between two bootstrap entries. `RaftNode`
        // doesn't, and mustn't get here: its changes in term 1 look the same, but were committed one at a time.
        if stored.committed > .zero { log.commit(through: keepingBootstrapTogether(log.committed)) }

        // A crash can lose the commit index, and with it the news that the membership has changed (Safety.swift).
        if let index = impliedCommit { log.commit(through: index) }
        checked = checkedState
    }

    /// The cluster's current membership.
    package var configuration: Configuration { tracker.configuration }
    /// Who the leader is, as far as this member knows.
    package var leadership: Leadership { Leadership(role: role, leader: leader, term: term) }

    // MARK: - Inputs

    /// Handles one input and appends its effects to `output`.
    ///
    /// Feed it inputs one at a time and execute the resulting effects in order. When an effect completes, report that
    /// with another input: `durable` once a write has been fsynced, and `applied` once entries have been applied.
    ///
    /// Committing an entry costs a three-member cluster a total of 1.4 us of CPU time when entries are proposed one at
    /// a time, or 0.13 us in batches of 64 (BenchmarkTests). A step that changes nothing doesn't allocate.
    package mutating func step(_ input: Input, into output: inout Output) {
        switch input {
        case .received(let message): return receive(message, into: &output)
        case .tick:
            writes.tick()
            if role == .leader { tickAsLeader(into: &output) } else { tickAsFollower(into: &output) }
        case .propose(let entries): propose(entries, into: &output)
        case .proposeChange(let change): propose([change.entry], into: &output)
        case .readIndex(let context): requestReadIndex(context, for: id, into: &output)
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

        // The handlers change the term, vote and log in memory. Now turn any outstanding changes into effects, such as
        // a WAL write or entries to apply (Durability.swift).
        finish(into: &output)
    }

    /// Equivalent to stepping `.received`, but avoids copying the 200-byte message. `name` identifies the message in
    /// both the sender's and the receiver's trace.
    package mutating func receive(_ message: Message, as name: MessageName? = nil, into output: inout Output) {
        trace.emit(messageReceived(message), message: name)
        handle(message, into: &output)
        finish(into: &output)
    }

    // MARK: - Messages

    /// Checks a message's term, then dispatches it to the handler for its type.
    private mutating func handle(_ message: Message, into output: inout Output) {
        if let why = whyInvalid(message) { return reportBad(message, why, into: &output) }

        // Election messages can report a commit. That holds even if we go on to ignore the message (Elections.swift).
        learnCommit(from: message)

        // Terms act as a logical clock that exposes stale members (paper, 5.1). A higher term means we've missed the
        // start of an election, so whatever our role, we become a follower in that term before handling the message
        // (`adoptTerm` has the exceptions). A lower term means the sender is the stale one. It could be a deposed
        // leader, so we mustn't act on what it says. Forwarded client requests can have no term (zero), and skip the
        // check.
        if message.term > term {
            guard adoptTerm(of: message) else { return }
        } else if message.term < term, message.term != .zero {
            return rejectOldTerm(of: message, into: &output)
        }

        // Apart from those and pre-votes, everything that gets this far belongs to our current term. That's why the
        // handlers below can trust an append or count a vote without checking its term again.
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

    /// Returns the reason no correct member could have sent this message, or nil if it's plausible. Capping indexes and
    /// terms at 2^62 keeps later arithmetic from overflowing. At a million entries per second, a real cluster would
    /// take 146,000 years to get there.
    @inline(__always)
    private func whyInvalid(_ message: Message) -> String? {
        let limit: UInt64 = 1 << 62
        if message.term.rawValue >= limit || message.index.rawValue >= limit { return "its numbers are too large" }
        guard message.from == id || message.from == .none else { return nil }
        switch message.type {
        // Followers forward these on behalf of another member, so our own ID can come back to us as the sender.
        case .prop, .readIndex, .transferLeader: return nil
        default: return "it names no other member as its sender"
        }
    }

    func reportBad(_ message: Message, _ why: String, into output: inout Output) {
        output.effects.append(.alarm(.badMessage(message.type, from: message.from, why: why)))
    }

    /// Sends a message stamped with the current term, deferring it until after the fsync if its type requires that.
    /// `fill` sets the type-specific fields.
    @inline(__always)
    mutating func send(
        _ type: MessageType, to member: MemberID, into output: inout Output, _ fill: (inout Message) -> Void = { _ in }
    ) {
        var message = Message(type: type, to: member, from: id, term: term)
        fill(&message)
        if mustWaitForDisk(type) {
            // The message vouches for state that has to survive a crash, such as a vote cast earlier in this step.
            // Issue the write for that state first. Otherwise the message would wait on the previous write's ticket,
            // and could go out while the vote is still only in memory.
            if hasUnwritten { writeChanges(into: &output) }
            let event = trace.emit(messageSent(message, after: writes.issued))
            output.effects.append(.sendDeferred(message, after: writes.issued, event: event))
        } else {
            let event = trace.emit(messageSent(message))
            output.effects.append(.send(message, event: event))
        }
    }
}
