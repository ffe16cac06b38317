// ConsensusHalf.swift: the half of a member that runs Raft.
//
// Raft has to keep sending heartbeats and answering its peers even while the serving half is busy with a background
// job. So this half never calls the serving half. It runs Raft and routes the resulting effects. Some go to the shell,
// and the rest wait here to be picked up:
//
//     persist, send     go straight to the shell
//     sendDeferred      waits until the WAL write it depends on is durable, then goes to the shell
//     apply             advances `lastToApply`; the serving half fetches the entries when it's ready (Applying.swift)
//     most others       are queued as a `RaftEvent`: a new leader, a ReadIndex, a snapshot to send or restore
//
// The interface between the halves is narrow. The serving half sees Raft only through a copy of `RaftStatus`, the event
// queue and the functions at the end of this file, and it feeds Raft through `step`.
//
// To follow a put, read `propose`, `execute` and `logDurable`. Neither puts nor range requests use `confirmLeadership`.
//
// IN ETCD    server/etcdserver/raft.go: raftNode, which receives these effects as a Ready struct.
// READ NEXT  Raft/Proposals.swift to follow a put into Raft, and Applying.swift once it's committed

import Bytes
import Containers
import Identifiers
import Raft
import RaftMessages
import Trace

/// The part of Raft's state that's visible to the serving half.
struct RaftStatus {
    var leader = MemberID.none
    var isLeader = false
    var term = Term.zero
    /// Raft log indexes. Entries up to `compacted` have been discarded, and those up to `durable` are on disk.
    var compacted = LogIndex.zero
    var committed = LogIndex.zero
    var durable = LogIndex.zero
    var last = LogIndex.zero
    /// The last committed entry that Raft has released for applying.
    var lastToApply = LogIndex.zero
    /// Whether an entry from the current term has committed. Until then, a new leader's commit index may be stale.
    var isTermCommitted = false
    /// Whether this member is the only voter. As leader it can then serve reads without asking other members.
    var isOnlyVoter = false
    /// When this member last took over as leader. Being reelected with no other known leader in between doesn't count.
    var electedAt: Int64?
    /// The sequence number of the last `confirmLeadership` round that a quorum answered.
    var lastConfirmation = 0
    /// When the current connection to each peer was opened.
    var connectedSince: [MemberID: Int64] = [:]

    /// Whether this member has been continuously connected to `peer` since before `time`.
    func isConnected(to peer: MemberID, since time: Int64) -> Bool { connectedSince[peer].map { $0 < time } ?? false }
}

struct ConsensusHalf {
    /// Something that happened in Raft, queued until the serving half can handle it.
    enum RaftEvent {
        /// The role, leader or term has changed. `isNewLeader` means there's a leader and it isn't `lastLeader`.
        case leadership(isNewLeader: Bool)
        /// The reads identified by `context` can be served once this index has been applied.
        case readIndex(LogIndex, context: ByteSlice)
        /// A snapshot from the leader has replaced the Raft log.
        case restore(Snapshot)
        /// A follower needs a snapshot. Carries the message to send and its trace event.
        case sendSnapshot(Message, EventSequence)
    }

    /// A message that must not be sent until the WAL write with ticket (sequence number) `after` is durable.
    private struct DeferredMessage {
        var message: Message
        var after: Raft.Ticket
        var event: EventSequence
    }

    private(set) var raft: Raft
    var now: Int64 = 0
    private(set) var status = RaftStatus()
    /// Whether the serving half needs to check `status` and the event queue again.
    private(set) var hasChanged = true
    private(set) var isRemoved = false
    private(set) var hasFailed = false

    /// A reusable buffer for Raft's effects. It's empty between inputs.
    private var raftOutput = Raft.Output()
    private var raftEvents = Queue<RaftEvent>()
    /// Messages waiting for an fsync, in ticket order. This is etcd's msgsAfterAppend.
    private var messagesAfterAppend: [DeferredMessage] = []
    private(set) var durableTicket = Raft.Ticket.zero
    /// The most recent leader we knew of. Unlike Raft's own field, it isn't cleared during an election.
    private var lastLeader = MemberID.none
    /// How many ticks to fast-forward after startup (see `tick`). Nil once used, or if that's turned off.
    private var fastForwardTicks: Int?
    private var hasRejectedProposal = false
    private var reportedApplied: LogIndex
    /// When the `confirmLeadership` round in flight started, or nil if there isn't one.
    private var confirmingSince: Int64?
    /// When the last successful round started. A quorum still accepted this member as leader at that time.
    private var confirmedAt: Int64 = 0
    /// The next round's sequence number. A caller that needs a fresh confirmation saves this and waits for
    /// `lastConfirmation` to reach it. A round already in flight won't do, since its answers may predate the call.
    private(set) var nextConfirmation = 1
    /// The number of Raft's latest ReadIndex round, and when it started.
    private var lastReadRound: (number: UInt64, time: Int64) = (0, 0)
    private let electionMilliseconds: Int64

    /// Tags our own ReadIndex requests. It can't collide with the serving half's contexts, which are 8 bytes long.
    private static let confirmationContext: ByteSlice = "leader?"
    /// Roughly how much memory a log entry takes in addition to its encoded size.
    private static let entryOverheadBytes = 100

    init(_ raft: Raft, applied: LogIndex, _ options: Member.Options) {
        self.raft = raft
        reportedApplied = applied
        electionMilliseconds = options.electionMilliseconds
        if options.shortensFirstElection { fastForwardTicks = max(1, options.raft.electionTicks - 2) }
        status.lastToApply = applied
        updateStatus()
    }

    // MARK: Inputs from the shell

    /// Feeds Raft one input and routes the effects it produces.
    mutating func step(_ input: Raft.Input, into output: inout Output) {
        raft.step(input, into: &raftOutput)
        routeEffects(&output)
    }

    mutating func receive(_ message: Message, as name: MessageName?, into output: inout Output) {
        raft.receive(message, as: name, into: &raftOutput)
        if message.type == .timeoutNow, raft.role == .candidate {
            output.effects.append(.transfer(from: message.from, to: raft.id, message.term))
        }
        routeEffects(&output)
    }

    /// On a leader: starts handing leadership to `target` (Raft/LeadershipTransfer.swift).
    mutating func transferLeadership(to target: MemberID, into output: inout Output) {
        step(.transferLeadership(to: target), into: &output)
        if isTransferringLeadership { output.effects.append(.transfer(from: raft.id, to: target, raft.term)) }
    }

    /// Advances Raft's clock, normally by one tick.
    mutating func tick(into output: inout Output) {
        // This is a startup optimization from etcd. Once a newly started member reaches a peer, it should hear from any
        // existing leader within two ticks. So we fast-forward through all but two ticks of the minimum election
        // timeout, and a cluster with no leader elects one sooner.
        var count = 1
        if !status.connectedSince.isEmpty, let first = fastForwardTicks.take(), raft.leader == .none { count = first }
        for _ in 0..<count { step(.tick, into: &output) }
    }

    /// When the leader should start a round for the reads that are waiting behind a slow one. Nil if there are none.
    var nextReadRound: Int64? {
        raft.canPipelineReads ? lastReadRound.time + LinearizableReads.batchMilliseconds : nil
    }

    /// Handles a completed fsync that covers every WAL write up to and including `ticket`.
    mutating func logDurable(_ ticket: Raft.Ticket, into output: inout Output) {
        // Send the messages that were waiting for it. Writes become durable in order, so they're at the front of the
        // list: with messages waiting on tickets 4, 4 and 6, ticket 5 releases the first two.
        durableTicket = max(durableTicket, ticket)
        let count = messagesAfterAppend.prefix { $0.after <= durableTicket }.count
        for deferred in messagesAfterAppend[..<count] {
            output.effects.append(.send(deferred.message, event: deferred.event))
        }
        if count > 0 { messagesAfterAppend.removeFirst(count) }

        // Tell Raft too. The leader only counts its own copy of an entry toward a quorum once it's durable, so this may
        // commit entries.
        step(.durable(ticket), into: &output)
    }

    mutating func note(_ peer: MemberID, isConnected: Bool) { status.connectedSince[peer] = isConnected ? now : nil }

    mutating func reportRemoval(into output: inout Output) {
        if !isRemoved { output.effects.append(.removed) }
        isRemoved = true
    }

    mutating func fail(_ why: String, into output: inout Output) {
        hasFailed = true
        output.stop(why)
    }

    // MARK: Raft's effects

    private mutating func routeEffects(_ output: inout Output) {
        for effect in raftOutput.effects where !hasFailed { execute(effect, &output) }
        raftOutput.removeAll()
        updateStatus()
    }

    private mutating func execute(_ effect: Raft.Effect, _ output: inout Output) {
        switch effect {
        case .persist(let write): output.effects.append(.persist(write))
        case .send(let message, let event): output.effects.append(.send(message, event: event))
        case .sendDeferred(let message, let ticket, let event):
            // Votes and append acknowledgments can't go out until the state behind them is on disk (thesis 3.8).
            // Otherwise a follower could vote, crash, forget its vote, and vote for someone else in the same term.
            if ticket <= durableTicket { return output.effects.append(.send(message, event: event)) }
            add(DeferredMessage(message: message, after: ticket, event: event))
        case .apply(_, let through): status.lastToApply = through
        case .readIndexReady(_, let context) where context == Self.confirmationContext:
            // A quorum has answered `confirmLeadership`. Record when the leader asked rather than the current time,
            // because it could have been deposed while the answers were in transit.
            guard let since = confirmingSince.take() else { return }
            confirmedAt = since
            status.lastConfirmation = nextConfirmation - 1
        case .readIndexReady(let index, let context): raftEvents.append(.readIndex(index, context: context))

        // There's no leader to ask, or this member stepped down before answering. LinearizableReads.swift retries.
        case .rejectRead: break
        case .rejectProposal(let why, _):
            switch why {
            // Only a membership change was refused. Raft replaced it with an empty entry and appended the rest of the
            // batch, so the proposal as a whole hasn't failed. The change's request will time out.
            case .changePending, .mustLeaveJointFirst, .notJoint, .unreadableChange: break
            default: hasRejectedProposal = true
            }
        case .leadership(let change): note(change, into: &output)
        case .restore(let snapshot): raftEvents.append(.restore(snapshot))
        case .sendSnapshot(let message, let event): raftEvents.append(.sendSnapshot(message, event))
        case .alarm(let alarm): note(alarm, into: &output)
        }
    }

    /// Queues a deferred message, unless it duplicates the previous one.
    private mutating func add(_ deferred: DeferredMessage) {
        // While a follower's disk is hung, the leader resends its last message with every heartbeat, and the follower
        // produces the same reply each time. Keeping them all would eventually exhaust its memory.
        if let last = messagesAfterAppend.last, last.after == deferred.after, last.message == deferred.message {
            return
        }
        messagesAfterAppend.append(deferred)
    }

    private mutating func note(_ change: Raft.Leadership, into output: inout Output) {
        let isNewLeader = change.leader != .none && change.leader != lastLeader

        // Abandon any confirmation round in flight. It won't be answered now, and would keep `confirmLeadership` from
        // ever starting another.
        confirmingSince = nil
        if isNewLeader { lastLeader = change.leader }
        if isNewLeader, change.leader == raft.id { status.electedAt = now }
        raftEvents.append(.leadership(isNewLeader: isNewLeader))
        output.effects.append(.leadership(change))
    }

    private mutating func note(_ alarm: Raft.Alarm, into output: inout Output) {
        switch alarm {
        case .logLost, .badChange: fail(alarm.description, into: &output)

        // This is the peer's bug, not ours. Raft has already traced the message and ignored it.
        case .badMessage: break
        case .diskHangs: output.warn(alarm.description)
        }
    }

    private mutating func updateStatus() {
        hasChanged = true
        status.leader = raft.leader
        status.isLeader = raft.role == .leader
        status.term = raft.term
        status.compacted = raft.log.base.index
        status.committed = raft.log.committed
        status.durable = raft.log.durable
        status.last = raft.log.last.index
        status.isTermCommitted = isOfCurrentTerm(raft.log.committed)
        status.isOnlyVoter = raft.configuration.isOnlyVoter(raft.id)
        if lastReadRound.number != raft.readRoundCount { lastReadRound = (raft.readRoundCount, now) }
    }

    // MARK: For the serving half and the lessor

    /// Returns the oldest queued event. If there are none left, returns nil and clears `hasChanged`.
    mutating func takeEvent() -> RaftEvent? {
        hasChanged = !raftEvents.isEmpty
        return raftEvents.popFirst()
    }

    func entry(at index: LogIndex) -> Entry { raft.log[index] }
    func isOfCurrentTerm(_ index: LogIndex) -> Bool { raft.log.term(at: index) == raft.term }
    /// On a leader: the last entry that this peer is known to have.
    func match(of peer: MemberID) -> LogIndex { raft.tracker.match(of: peer) }
    var isTransferringLeadership: Bool { raft.leaderState.transferee != .none }

    /// On a leader: the last entry that every follower is known to have. On other members: the last entry.
    var lastEntryOnAllFollowers: LogIndex {
        status.isLeader ? raft.tracker.progress.reduce(status.last) { min($0, $1.match) } : status.last
    }

    /// Returns the index to compact the Raft log through in order to shrink `logMemoryBytes` to `bytes`. It never picks
    /// an entry that's past `limit` or unapplied, so the log may stay larger.
    func lastEntry(beyond bytes: Int, upTo limit: LogIndex) -> LogIndex {
        // Walk forward from the oldest entry until we've covered enough bytes.
        var index = raft.log.base.index
        var excess = logMemoryBytes - bytes
        while excess > 0, index < min(limit, raft.log.applied) {
            index = index.next
            excess -= raft.log.size(at: index) + Self.entryOverheadBytes
        }
        return index
    }

    /// On a leader: the followers that are catching up. Each one still needs every entry after its `index`.
    var followersCatchingUp: [(member: MemberID, index: LogIndex)] {
        raft.tracker.progress.compactMap { progress in
            guard let index = progress.catchUpIndex, index >= status.compacted else { return nil }
            return (progress.member, index)
        }
    }

    /// Roughly how much memory the Raft log uses.
    var logMemoryBytes: Int { raft.log.sizeBytes + Self.entryOverheadBytes * raft.log.entries.count }

    /// The Raft metadata for a snapshot at an applied index.
    func metadata(at index: LogIndex) -> SnapshotMetadata {
        SnapshotMetadata(confState: raft.configuration.confState, index: index, term: raft.log.term(at: index) ?? .zero)
    }

    /// Proposes a batch of entries (Raft/Proposals.swift). Returns false if Raft rejects it, for example during a
    /// leadership transfer.
    mutating func propose(_ entries: [Entry], into output: inout Output) -> Bool {
        hasRejectedProposal = false
        step(.propose(entries), into: &output)
        return !hasRejectedProposal
    }

    /// Whether a quorum is known to have accepted this leader within the last election timeout. If not, this asks the
    /// followers, and the caller should try again later. Only meaningful on the leader.
    mutating func checkOrRequestQuorum(into output: inout Output) -> Bool {
        // A partitioned leader may have been replaced without knowing it, and must not go on renewing leases. Asking a
        // quorum for every keepalive would be slow, so it trusts its election or last confirmation for one election
        // timeout. That's safe because a new leader extends every lease by the same amount (LeaseClock.swift).
        if status.isOnlyVoter || now < max(confirmedAt, status.electedAt ?? 0) + electionMilliseconds { return true }
        confirmLeadership(into: &output)
        return false
    }

    /// Asks a quorum to confirm that this member is still the leader, unless a round is already in flight.
    mutating func confirmLeadership(into output: inout Output) {
        guard status.isLeader, confirmingSince == nil else { return }

        // Raft only answers a ReadIndex request once it has confirmed its leadership (thesis 6.4). That's just the
        // check we need, so we make one and ignore the index that comes back.
        confirmingSince = now
        nextConfirmation += 1
        step(.readIndex(context: Self.confirmationContext), into: &output)
    }

    /// Reports the serving half's applied index to Raft. Returns false if it hasn't advanced, or if a snapshot has
    /// replaced those entries in the meantime.
    mutating func report(applied: LogIndex, into output: inout Output) -> Bool {
        guard applied > reportedApplied, applied >= status.compacted else { return false }
        reportedApplied = applied
        step(.applied(through: applied), into: &output)
        return true
    }
}
