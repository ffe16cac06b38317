// RaftNode.swift: a simple Raft API for other packages that want to replicate their own state machine.
//
// `Raft` lets our server write, send and apply concurrently. In return, the server has to track which writes are
// durable and defer some messages until after fsync (Durability.swift). `RaftNode` gives up that concurrency for a
// single rule: finish each action before asking for the next. That's enough to make a write durable before the messages
// that follow it are sent, and to apply an entry before the reads that wait for it.
//
//     tick, receive, propose, read --> RaftNode --> nextAction(): save, send, apply, restore, ...
//
// Each input goes straight to `Raft`, which responds with effects: the things it wants done. `queueEffects` turns those
// into a queue of steps, and `nextAction` works through it. The API only uses standard library types.
//
// Unlike the server's network, the application's may deliver a message twice. Raft tolerates most duplicates, and this
// type filters out the two kinds it doesn't: forwarded proposals and ReadIndex responses.
//
// SHOWN BY   RaftNodeTests, ForwardedProposalTests; Tests/Processes/Client/test_swift_package.py
// READ NEXT  ForwardedProposals.swift

import Bytes
import Identifiers
import Protobuf
import RaftMessages
import Trace

/// One member of a Raft cluster. It's a plain value, and your program provides the clock, the disk and the network.
///
/// Pass in all pending inputs first, so that they share one fsync. Then call ``nextAction()`` until it returns nil,
/// finishing each action before the next call.
public struct RaftNode {
    /// Something the node needs your program to do.
    public enum Action: Hashable, Sendable {
        /// Append this record to your storage and fsync it. Pass all saved records back when the node restarts. If
        /// `replacesAll` is true, you can delete the earlier records once this one is durable.
        case save(record: [UInt8], replacesAll: Bool)
        /// Send this message to another node. The network may drop, delay or duplicate it, but must not alter it.
        case send(message: [UInt8], to: UInt64)
        /// Apply this command to your state machine. All nodes get the same commands in the same order.
        case apply(command: [UInt8], index: UInt64)
        /// Replace your state machine with this snapshot, which some node passed to ``RaftNode/compact(snapshot:)``.
        case restore(snapshot: [UInt8])
        /// Serve this read now. Your state machine has every command that was committed before you called
        /// ``RaftNode/read(id:)`` with this ID.
        case read(id: UInt64)
    }

    /// A membership change. Wait until it shows up in ``RaftNode/voters`` or ``RaftNode/learners`` before proposing
    /// another.
    public enum Change: Hashable, Sendable {
        /// Adds a voting node, or promotes a learner.
        case addVoter(UInt64)
        /// Adds a node that receives the log but doesn't vote.
        case addLearner(UInt64)
        /// Removes a node. Never reuse its ID.
        case remove(UInt64)
    }

    /// The reason the node rejected an input. The input has no effect on your state machine or the membership.
    public struct Refusal: Error, Hashable, Sendable, CustomStringConvertible {
        /// What went wrong, and what to do about it.
        public let description: String

        /// Creates a refusal, for use in your own tests.
        public init(description: String) { self.description = description }
    }

    private var raft: Raft
    private var output = Raft.Output()
    /// After a restart, the action that restores the saved snapshot, until the application takes it.
    private var initialRestore: Action?
    /// The work queue. The steps before `nextStep` have already been taken.
    private var steps: [Step] = []
    private var nextStep = 0
    /// The latest snapshot, kept for followers that need compacted entries.
    private var snapshot = Snapshot()
    /// The term, vote and commit index to put in the next record.
    private var hardState = HardState()
    /// The record for the pending `.save` step. There's at most one, because later writes are merged into it.
    private var unsaved: Message?
    /// For each follower that was sent a snapshot, the ticks left until we assume it was lost.
    private var snapshotTicks: [MemberID: Int] = [:]
    /// How many times this node has started with tracing on.
    private var epoch: UInt64 = 0
    private var trace: NodeTrace?
    /// Reads that the leader has confirmed, each waiting for the state machine to reach its index.
    private var reads: [(index: LogIndex, id: UInt64)] = []
    /// Reads that the leader hasn't confirmed yet, by ID, with the ticks left until they time out.
    private var pendingReads: [UInt64: Int] = [:]
    /// Sequence numbers for the proposals this node forwards as a follower.
    private var proposalNumbers = ProposalNumbers(after: 0)
    /// The sequence numbers this node has seen as leader, for detecting duplicates.
    private var forwarded = ForwardedProposals()

    /// An item in the work queue. Most become an `Action` when they reach the front.
    private enum Step {
        case save
        case send(Message, reportedBy: EventSequence)
        /// An input to give Raft once all earlier steps are done.
        case input(Raft.Input)
        case apply(Entry)
        case restore(Snapshot)
    }

    /// Starts or restarts a node. Begin with an empty state machine: the first actions rebuild it from the records.
    ///
    /// - Parameters:
    ///   - id: This node's ID, which must not be 0.
    ///   - founders: The cluster's initial voters. Pass the same list on every node and at every start, even on nodes
    ///     that joined later.
    ///   - records: All the records this node has saved, in order.
    ///   - electionTicks: The election timeout. The node campaigns after one to two times this many ticks without
    ///     hearing from a leader.
    ///   - traces: Whether to record events for ``takeTrace(at:)``. Copies of a node share the same trace.
    public init(
        id: UInt64, founders: [UInt64], records: [[UInt8]] = [], electionTicks: Int = 10, traces: Bool = false
    ) throws(Refusal) {
        guard id != 0, !founders.isEmpty, !founders.contains(0), Set(founders).count == founders.count else {
            throw Refusal(description: "a cluster needs founders with different IDs, and no ID may be 0")
        }
        var options = Raft.Options()
        options.electionTicks = electionTicks
        if let problem = options.problem { throw Refusal(description: problem) }

        // The records are this node's WAL. Replay them to recover the hard state, the latest snapshot and the entries
        // after it, along with the two counters that `save` keeps in spare fields.
        var stored = Raft.PersistentState()
        for bytes in records {
            guard let record = try? Message(decoding: ByteSlice(bytes)), record.type == .storageAppend else {
                throw Self.corrupt
            }
            try Self.replay(record, onto: &stored, &snapshot)
            proposalNumbers = ProposalNumbers(after: record.index.rawValue)
            epoch = record.logTerm.rawValue
        }

        // Start with the membership as of the snapshot, or the founders if there isn't one. Later changes are in the
        // log and take effect again as it's reapplied. A commit index past the end of the log means entries were lost.
        let hasSnapshot = stored.snapshot.index > .zero
        stored.confState =
            hasSnapshot ? stored.snapshot.confState : ConfState(voters: founders.map(MemberID.init(rawValue:)))
        guard stored.hardState.commit <= stored.snapshot.index + stored.entries.count else { throw Self.corrupt }
        raft = Raft(id: MemberID(rawValue: id), options: options, restoring: stored)
        hardState = stored.hardState

        // Rebuild the state machine. Start with the snapshot, then step Raft so that it hands over the committed
        // entries that follow.
        if hasSnapshot { initialRestore = .restore(snapshot: snapshot.data.array) }
        if traces { startTrace() }
        step(.applied(through: stored.snapshot.index))
    }

    /// Starts tracing in a new epoch, which tells this run's events apart from those of earlier runs. The epoch is
    /// saved before any message is sent, so that a restart can't reuse it.
    private mutating func startTrace() {
        epoch += 1
        save(nil, [])
        trace = NodeTrace(epoch: epoch)
        trace?.start(&raft)
    }

    /// Returns the trace events since the last call, as lines to append to an `.ndjson` file.
    ///
    /// Call it whenever ``nextAction()`` returns nil, passing the Unix time in nanoseconds. The result is empty unless
    /// the node was started with `traces`.
    public mutating func takeTrace(at nanoseconds: Int64) -> [UInt8] { trace?.takeLines(at: nanoseconds) ?? [] }

    /// The leader, as far as this node knows.
    public var leader: UInt64? { raft.leader == .none ? nil : raft.leader.rawValue }
    /// The nodes that vote.
    public var voters: [UInt64] { raft.configuration.voters.all.map(\.rawValue) }
    /// The nodes that receive the log but don't vote.
    public var learners: [UInt64] { raft.configuration.learners.members.map(\.rawValue) }

    // MARK: Inputs

    /// Advances the node's clock. Call it at a regular interval, such as 100 ms. A leader sends heartbeats on every
    /// tick.
    public mutating func tick() {
        pendingReads = pendingReads.compactMapValues { $0 > 0 ? $0 - 1 : nil }

        // After sending a snapshot, the leader pauses replication to that follower until it learns the outcome. The
        // application doesn't report lost messages, so we report a failure after an election timeout, which lets the
        // leader retry. Raft ignores it if the follower has acknowledged the snapshot. Sorting keeps runs
        // deterministic.
        let lost = snapshotTicks.filter { $0.value == 0 }.keys.sorted()
        snapshotTicks = snapshotTicks.compactMapValues { $0 > 0 ? $0 - 1 : nil }
        for follower in lost { step(.snapshotReported(to: follower, delivered: false)) }
        step(.tick)
    }

    /// Handles a message from another node. The node trusts it, so your transport must authenticate the sender.
    public mutating func receive(_ message: [UInt8]) throws(Refusal) {
        guard let message = try? Message(decoding: ByteSlice(message)), message.to == raft.id else {
            throw Refusal(description: "this is not a message for node \(raft.id.rawValue)")
        }

        // Raft appends every proposal it receives, so a duplicate would be applied twice. The leader drops sequence
        // numbers it has already seen. It also drops proposals meant for another term, since it can't tell whether that
        // term's leader appended them (ForwardedProposals.swift).
        if message.type == .prop {
            guard raft.role == .leader, message.logTerm == raft.term,
                forwarded.isNew(message.index.rawValue, from: message.from, in: raft.term)
            else { return }
        }
        raft.receive(message, as: trace == nil ? nil : NodeTrace.name(of: message), into: &output)
        queueEffects()
    }

    /// Proposes a command, which must not be empty. A follower forwards it to the leader.
    ///
    /// Each call appends the command at most once, even if the network duplicates messages. An accepted command can
    /// still be lost in transit or when the leader fails, so it has only succeeded once an action applies it. To retry
    /// safely, give the command an ID that your state machine stores and uses to skip duplicates.
    public mutating func propose(_ command: [UInt8]) throws(Refusal) {
        guard !command.isEmpty else { throw Refusal(description: "a command needs at least one byte") }
        if let refusal = step(.propose([Entry(data: ByteSlice(command))])) { throw refusal }
    }

    /// Proposes a membership change. Like a command, it can be lost.
    public mutating func propose(_ change: Change) throws(Refusal) {
        let change =
            switch change {
            case .addVoter(let id): ConfChange(type: .addNode, nodeID: MemberID(rawValue: id))
            case .addLearner(let id): ConfChange(type: .addLearnerNode, nodeID: MemberID(rawValue: id))
            case .remove(let id): ConfChange(type: .removeNode, nodeID: MemberID(rawValue: id))
            }
        if let refusal = step(.proposeChange(.single(change))) { throw refusal }
    }

    /// Requests a linearizable read. If ``Action/read(id:)`` doesn't follow within an election timeout, try again. Each
    /// call gets at most one answer. Never use the same ID for two different reads, even after a restart, or a late
    /// answer to the first could let the second return stale data.
    public mutating func read(id: UInt64) {
        pendingReads[id] = raft.options.electionTicks
        step(.readIndex(context: ByteSlice(utf8: String(id))))
    }

    /// Compacts the log, replacing the applied entries with a snapshot of your state machine. Call it only after
    /// ``nextAction()`` has returned nil and before the next input. It traps if work is still queued, because the node
    /// couldn't be sure which entries the snapshot covers.
    public mutating func compact(snapshot data: [UInt8]) {
        precondition(steps.isEmpty && initialRestore == nil, "Raft-L1: execute all actions before `compact`")
        let index = raft.log.applied
        let last = raft.log.last.index
        guard index > raft.log.base.index, let term = raft.log.term(at: index) else { return }

        // The snapshot has to carry the membership, since the entries that changed it are going away. Its record
        // replaces all earlier ones, so it must also repeat the entries after the snapshot, or a restart would lose
        // them.
        let metadata = SnapshotMetadata(confState: raft.configuration.confState, index: index, term: term)
        snapshot = Snapshot(data: ByteSlice(data), metadata: metadata)
        save(snapshot, raft.log.entries(from: index.next, through: last, limit: .max))
        step(.compact(through: index))
    }

    // MARK: Actions

    /// Returns the next action, or nil if there's nothing left to do. You must have finished the previous action.
    public mutating func nextAction() -> Action? {
        // Raft considers the saved snapshot applied from the start, so it has to be restored before any read is served.
        if let restore = initialRestore.take() { return restore }

        while true {
            // Release a confirmed read as soon as the state machine has reached its index. The application has finished
            // the previous action, so everything Raft considers applied really is.
            if let ready = reads.firstIndex(where: { $0.index <= raft.log.applied }) {
                return .read(id: reads.remove(at: ready).id)
            }

            // Otherwise, work through the queue until a step needs the application. A step may queue more steps.
            guard nextStep < steps.count else { break }
            nextStep += 1
            if let action = take(steps[nextStep - 1]) { return action }
        }
        steps.removeAll(keepingCapacity: true)
        nextStep = 0
        return nil
    }

    /// Runs one step, and returns an action if the application has to do something for it.
    private mutating func take(_ next: Step) -> Action? {
        switch next {
        case .save:
            guard let record = unsaved.take() else { return nil }
            return .save(record: record.encoded().array, replacesAll: record.snapshot != nil)
        case .send(var message, let event):
            trace?.stamp(&message)
            raft.trace.emit(RaftMessageTransmitted(sent: event), because: event, message: NodeTrace.name(of: message))
            return .send(message: message.encoded().array, to: message.to.rawValue)
        case .input(let input): step(input)
        case .restore(let restored):
            snapshot = restored
            step(.applied(through: restored.metadata.index))
            return .restore(snapshot: restored.data.array)
        case .apply(let entry):
            // Skip the entry if a snapshot has arrived since it was queued. The snapshot covers it, and has already
            // installed a newer membership that an old change mustn't be applied to.
            guard entry.index > raft.log.base.index else { return nil }

            // For a membership change, save the commit index too. Otherwise a restart would bring back the old
            // membership, and the node could wait forever for the vote of one that has been removed and shut down.
            if let change = Raft.Change(entry) {
                save(nil, [])
                step(.appliedChange(change.asV2, at: entry.index))
            }

            // We tell Raft that the entry is applied just before the application applies it. That's safe because
            // whatever Raft does in response is queued behind this action. The application only sees commands, not
            // membership changes or Raft's own empty entries.
            step(.applied(through: entry.index))
            if entry.type == .normal, !entry.data.isEmpty {
                return .apply(command: entry.data.array, index: entry.index.rawValue)
            }
        }
        return nil
    }

    /// Passes an input to Raft and queues its effects. Returns the reason if Raft rejected a proposal.
    @discardableResult
    private mutating func step(_ input: Raft.Input) -> Refusal? {
        raft.step(input, into: &output)
        return queueEffects()
    }

    /// Turns Raft's effects into queued steps, in order. Returns the reason if Raft rejected a proposal.
    @discardableResult
    private mutating func queueEffects() -> Refusal? {
        defer { output.removeAll() }
        var refusal: Refusal?
        for effect in output.effects {
            switch effect {
            case .persist(let write):
                // A new commit index alone can wait for the next record (Durability.swift). For anything else, queue a
                // save followed by `.durable`. By the time we reach that second step, the application has finished the
                // fsync.
                hardState = write.hardState ?? hardState
                guard write.mustSync else { continue }
                save(write.snapshot, write.entries)
                steps.append(.input(.durable(write.ticket)))
            // A deferred message needs no special handling, because the save it depends on is ahead of it in the queue.
            case .send(let message, let event), .sendDeferred(let message, _, let event): send(message, event)
            case .sendSnapshot(let message, let event): sendSnapshot(message, event)
            case .apply(let first, let last):
                steps += raft.log.entries(from: first, through: last, limit: .max).map { .apply($0) }
            case .restore(let snapshot): steps.append(.restore(snapshot))
            case .readIndexReady(let index, let context):
                // Only the first response to a read counts. Drop duplicates, and responses to reads that timed out.
                guard let id = UInt64(context.lossyText), pendingReads.removeValue(forKey: id) != nil else { continue }
                reads.append((index, id))
            case .rejectProposal(let reason, _): refusal = Refusal(description: reason.description)
            // A node that has lost entries it acknowledged must stop, or it could help elect a leader that lacks them.
            case .alarm(let alarm): if case .logLost = alarm { preconditionFailure("Raft-D1: \(alarm)") }
            case .rejectRead, .leadership: continue
            }
        }
        return refusal
    }

    /// Queues a message for sending.
    private mutating func send(_ message: Message, _ event: EventSequence) {
        var message = message

        // A follower tags each forwarded proposal with its term and a sequence number, so the leader can detect
        // duplicates. Numbers are reserved in blocks, and a new block is saved before the message goes out. Otherwise
        // the follower could reuse a number after a restart, and the leader would drop a new proposal.
        if message.type == .prop {
            if proposalNumbers.advance() { save(nil, []) }

            // Proposals don't otherwise use these two fields.
            message.logTerm = raft.term
            message.index = LogIndex(rawValue: proposalNumbers.last)
        }
        steps.append(.send(message, reportedBy: event))
    }

    /// Queues the latest snapshot for a follower, and starts the timeout for its acknowledgment.
    private mutating func sendSnapshot(_ request: Message, _ event: EventSequence) {
        var message = request
        message.snapshot = snapshot

        // A follower ignores a snapshot that doesn't list it as a member, but ours may have been taken before it
        // joined. In that case we list it as a learner, which doesn't affect any quorum. It gets its real role when it
        // applies the entry that added it, which comes after the snapshot.
        if !Raft.Configuration(snapshot.metadata.confState).contains(message.to) {
            message.snapshot?.metadata.confState.learners.append(message.to)
        }
        send(message, event)
        snapshotTicks[message.to] = raft.options.electionTicks
    }

    // MARK: Records

    /// Adds a write to the next record. Records are encoded as a `Message`, which has all the fields we need.
    private mutating func save(_ snapshot: Snapshot?, _ entries: [Entry]) {
        // If a record is already waiting, merge this write into it so they share an fsync (group commit). That moves
        // the write up in the queue, which is safe: it only becomes durable earlier than Raft asked for.
        if unsaved == nil { steps.append(.save) }
        var record = unsaved.take() ?? Message(type: .storageAppend)

        // The merged record must have the same result as the separate writes. A snapshot replaces the whole log, and
        // new entries replace everything from their first index on. If the record has 5, 6 and 7 and a new leader sends
        // a different 6, it ends up with 5 and the new 6.
        if let snapshot {
            record.snapshot = snapshot
            record.entries = []
        }
        while let first = entries.first, let last = record.entries.last, last.index >= first.index {
            record.entries.removeLast()
        }
        record.entries += entries
        record.term = hardState.term
        record.vote = hardState.vote
        record.commit = hardState.commit

        // Records don't otherwise use these two fields, so they hold the counters that must survive a restart.
        record.index = LogIndex(rawValue: proposalNumbers.reserved)
        record.logTerm = Term(rawValue: epoch)
        unsaved = record
    }

    private static var corrupt: Refusal { Refusal(description: "the records are corrupt, incomplete or out of order") }

    /// Replays one saved record on top of the state recovered so far.
    private static func replay(_ record: Message, onto stored: inout Raft.PersistentState, _ snapshot: inout Snapshot)
        throws(Refusal)
    {
        // Every record has the full hard state, so the last one wins. A snapshot replaces the log recovered so far.
        stored.hardState = HardState(term: record.term, vote: record.vote, commit: record.commit)
        if let saved = record.snapshot, saved.metadata.index > .zero {
            snapshot = saved
            stored.snapshot = saved.metadata
            stored.entries = []
        }

        // The entries usually continue the log. If they start earlier, a new leader overwrote the end of this node's
        // log, so we overwrite it too. If they'd leave a gap or reach back into the snapshot, a record is missing or
        // out of order.
        guard let first = record.entries.first else { return }
        let kept = first.index - stored.snapshot.index.next
        guard (0...stored.entries.count).contains(kept) else { throw corrupt }
        stored.entries.replaceSubrange(kept..., with: record.entries)
    }
}
