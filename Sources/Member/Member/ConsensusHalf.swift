// ConsensusHalf.swift: the half of a member that runs Raft.
//
// Raft asks for effects. This half passes some of them to the shell, and keeps the others for the serving half, which
// may be busy on another thread:
//
//     persist, send     go to the shell unchanged
//     promise           the message is held back until the log write that it depends on is durable, then it is sent
//     apply             moves `lastToApply`; the serving half fetches the entries when it is ready (Applying.swift)
//     all others        become `RaftEvent`: a new leader, a ReadIndex, a snapshot to send or to restore
//
// THE BORDER. The serving half knows Raft only through a copy of its `RaftStatus`, the news, and the functions at the
// end of this file, and it gives inputs to Raft with `step`. Nothing here calls the serving half.
//
// IN ETCD    server/etcdserver/raft.go: raftNode. What this file calls effects is a `Ready` there.
// READ NEXT  Applying.swift

import Bytes
import Containers
import Identifiers
import Raft
import RaftMessages
import Trace

/// What the serving half may know about Raft.
struct RaftStatus {
    var leader = MemberID.none
    var isLeader = false
    var term = Term.zero
    /// The log: its entries up to `compacted` are deleted, and those up to `durable` are on disk.
    var compacted = LogIndex.zero
    var committed = LogIndex.zero
    var durable = LogIndex.zero
    var last = LogIndex.zero
    /// Raft has passed on the committed entries up to this index for applying.
    var lastToApply = LogIndex.zero
    /// Whether an entry of the current term is committed.
    var isTermCommitted = false
    /// Whether this member is the only voter. As leader it can then serve reads without asking other members.
    var isOnlyVoter = false
    /// When this member was last elected.
    var electedAt: Int64?
    /// The number of the last `confirmLeadership` that a majority has answered.
    var lastConfirmation = 0
    /// When the current connection to each peer was opened.
    var connectedSince: [MemberID: Int64] = [:]

    /// Whether this member has been connected to the other one since before this time.
    func isConnected(to peer: MemberID, since time: Int64) -> Bool { connectedSince[peer].map { $0 < time } ?? false }
}

struct ConsensusHalf {
    /// What the serving half must react to.
    enum RaftEvent {
        /// The role, the leader or the term has changed.
        case leadership(isNewLeader: Bool)
        case readIndex(LogIndex, context: ByteSlice)
        /// A leader's snapshot has replaced the log.
        case restore(Snapshot)
        /// A follower needs a snapshot. The event has reported the message in the trace.
        case sendSnapshot(Message, EventSequence)
    }

    /// A message that must not be sent before a log write is durable.
    private struct DeferredMessage {
        var message: Message
        var after: Raft.Ticket
        var event: EventSequence
    }

    private(set) var raft: Raft
    var now: Int64 = 0
    private(set) var status = RaftStatus()
    /// Whether the serving half has to look at `status` and the news again.
    private(set) var hasChanged = true
    private(set) var isRemoved = false
    private(set) var hasFailed = false

    /// Empty between two inputs.
    private var raftOutput = Raft.Output()
    private var raftEvents = Queue<RaftEvent>()
    /// Ordered by ticket.
    private var messagesAfterAppend: [DeferredMessage] = []
    private var durableTicket = Raft.Ticket.zero
    /// The last known leader. It is kept while the member knows no current one.
    private var lastLeader = MemberID.none
    /// After a start, Raft gets this many ticks at once (`tick`).
    private var firstTicks: Int?
    private var hasRejectedProposal = false
    private var reportedApplied: LogIndex
    /// When `confirmLeadership` last asked the followers. Nil if it does not wait for their answer.
    private var confirmingSince: Int64?
    /// When it last asked with success. If this member leads, it still led then.
    private var confirmedAt: Int64 = 0
    private(set) var nextConfirmation = 1
    /// The number of Raft's newest round of reads, and when it started.
    private var lastReadRound: (number: UInt64, time: Int64) = (0, 0)
    private let electionMilliseconds: Int64

    /// The contexts of the serving half's reads have another length.
    private static let confirmationContext: ByteSlice = "leader?"

    init(_ raft: Raft, applied: LogIndex, _ options: Member.Options) {
        self.raft = raft
        reportedApplied = applied
        electionMilliseconds = options.electionMilliseconds
        if options.shortensFirstElection { firstTicks = max(1, options.raft.electionTicks - 2) }
        status.lastToApply = applied
        updateStatus()
    }

    // MARK: Inputs from the shell

    mutating func step(_ input: Raft.Input, into output: inout Output) {
        raft.step(input, into: &raftOutput)
        executeEffects(&output)
    }

    mutating func receive(_ message: Message, as name: MessageName?, into output: inout Output) {
        raft.receive(message, as: name, into: &raftOutput)
        executeEffects(&output)
    }

    /// A member that has just started and reaches another one need not wait for a whole election timeout: if there were
    /// a leader, its message would arrive within two ticks. (As in etcd.)
    mutating func tick(into output: inout Output) {
        var count = 1
        if !status.connectedSince.isEmpty, let first = firstTicks.take(), raft.leader == .none { count = first }
        for _ in 0..<count { step(.tick, into: &output) }
    }

    /// When the leader should start a round for the reads that are waiting behind a slow one. Nil if there are none.
    var nextReadRound: Int64? {
        raft.canPipelineReads ? lastReadRound.time + LinearizableReads.batchMilliseconds : nil
    }

    mutating func logDurable(_ ticket: Raft.Ticket, into output: inout Output) {
        durableTicket = max(durableTicket, ticket)
        let count = messagesAfterAppend.prefix { $0.after <= durableTicket }.count
        for deferred in messagesAfterAppend[..<count] {
            output.effects.append(.send(deferred.message, event: deferred.event))
        }
        if count > 0 { messagesAfterAppend.removeFirst(count) }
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

    private mutating func executeEffects(_ output: inout Output) {
        for effect in raftOutput.effects where !hasFailed { execute(effect, &output) }
        raftOutput.removeAll()
        updateStatus()
    }

    private mutating func execute(_ effect: Raft.Effect, _ output: inout Output) {
        switch effect {
        case .persist(let write): output.effects.append(.persist(write))
        case .send(let message, let event): output.effects.append(.send(message, event: event))
        case .sendDeferred(let message, let ticket, let event):
            if ticket <= durableTicket { return output.effects.append(.send(message, event: event)) }
            add(DeferredMessage(message: message, after: ticket, event: event))
        case .apply(_, let through): status.lastToApply = through
        case .replyToRead(_, let context) where context == Self.confirmationContext:
            guard let since = confirmingSince.take() else { return }
            confirmedAt = since
            status.lastConfirmation = nextConfirmation - 1
        case .replyToRead(let index, let context): raftEvents.append(.readIndex(index, context: context))
        // Raft knows no leader that could respond. LinearizableReads.swift repeats the request.
        case .rejectRead: break
        case .rejectProposal(let why, _):
            switch why {
            // Raft has appended the rest of the batch, and an empty entry instead of this change. Its request times
            // out.
            case .changePending, .mustLeaveJointFirst, .notJoint, .unreadableChange: break
            default: hasRejectedProposal = true
            }
        case .leadership(let change): note(change, into: &output)
        case .restore(let snapshot): raftEvents.append(.restore(snapshot))
        case .sendSnapshot(let message, let event): raftEvents.append(.sendSnapshot(message, event))
        case .alarm(let alarm): note(alarm, into: &output)
        }
    }

    /// While a disk hangs, the leader repeats its last message with every heartbeat, and gets the same reply. Only one
    /// of them is kept, so that a disk that never responds does not fill the memory.
    private mutating func add(_ deferred: DeferredMessage) {
        if let last = messagesAfterAppend.last, last.after == deferred.after, last.message == deferred.message {
            return
        }
        messagesAfterAppend.append(deferred)
    }

    private mutating func note(_ change: Raft.Leadership, into output: inout Output) {
        let isNewLeader = change.leader != .none && change.leader != lastLeader
        confirmingSince = nil
        if isNewLeader { lastLeader = change.leader }
        if isNewLeader, change.leader == raft.id { status.electedAt = now }
        raftEvents.append(.leadership(isNewLeader: isNewLeader))
        output.effects.append(.leadership(change))
    }

    private mutating func note(_ alarm: Raft.Alarm, into output: inout Output) {
        switch alarm {
        case .logLost, .badChange: fail(alarm.description, into: &output)
        // An error of a peer. Raft has ignored the message and traced it.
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

    mutating func takeNews() -> RaftEvent? {
        hasChanged = !raftEvents.isEmpty
        return raftEvents.popFirst()
    }

    func entry(at index: LogIndex) -> Entry { raft.log[index] }
    func isOfCurrentTerm(_ index: LogIndex) -> Bool { raft.log.term(at: index) == raft.term }
    /// On a leader: the last entry that this peer is known to have.
    func match(of peer: MemberID) -> LogIndex { raft.tracker.match(of: peer) }
    var isTransferringLeadership: Bool { raft.transferee != .none }

    /// The last entry to delete so that the log has at most this size. It stops at `limit`, and on a leader before the
    /// first entry that a follower lacks.
    func lastEntry(beyond bytes: Int, upTo limit: LogIndex) -> LogIndex {
        var limit = min(limit, raft.log.applied)
        if status.isLeader { limit = raft.tracker.progress.reduce(limit) { min($0, $1.match) } }
        var index = raft.log.base.index
        var excess = raft.log.sizeBytes - bytes
        while excess > 0, index < limit {
            index = index.next
            excess -= raft.log.size(at: index)
        }
        return index
    }

    /// On a leader: the followers that are catching up, each with the last entry it can do without.
    var followersCatchingUp: [(member: MemberID, index: LogIndex)] {
        raft.tracker.progress.compactMap { progress in
            guard let index = progress.catchUpIndex, index >= status.compacted else { return nil }
            return (progress.member, index)
        }
    }

    /// Roughly how much memory the Raft log uses, counting 100 bytes of overhead per entry.
    var logMemoryBytes: Int { raft.log.sizeBytes + 100 * raft.log.entries.count }

    /// What a snapshot at an applied index has to say about Raft.
    func metadata(at index: LogIndex) -> SnapshotMetadata {
        SnapshotMetadata(confState: raft.configuration.confState, index: index, term: raft.log.term(at: index) ?? .zero)
    }

    /// Returns false if Raft rejects the entries, for example during a leadership transfer.
    mutating func propose(_ entries: [Entry], into output: inout Output) -> Bool {
        hasRejectedProposal = false
        step(.propose(entries), into: &output)
        return !hasRejectedProposal
    }

    /// Whether a majority has followed this leader during the last election timeout. If that is not known, it asks.
    mutating func hasRecentMajority(into output: inout Output) -> Bool {
        if status.isOnlyVoter || now < max(confirmedAt, status.electedAt ?? 0) + electionMilliseconds { return true }
        confirmLeadership(into: &output)
        return false
    }

    /// Asks a majority whether this member still leads, unless it is waiting for such an answer already.
    mutating func confirmLeadership(into output: inout Output) {
        guard status.isLeader, confirmingSince == nil else { return }
        confirmingSince = now
        nextConfirmation += 1
        step(.readIndex(context: Self.confirmationContext), into: &output)
    }

    /// Tells Raft how far the serving half has come. Returns false if that is nothing new, or if a snapshot has
    /// replaced these entries in the meantime.
    mutating func report(applied: LogIndex, into output: inout Output) -> Bool {
        guard applied > reportedApplied, applied >= status.compacted else { return false }
        reportedApplied = applied
        step(.applied(through: applied), into: &output)
        return true
    }
}
