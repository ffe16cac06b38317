// RaftNode.swift: Raft for other packages, which replicate a state machine of their own.
//
// The server overlaps writing, sending and applying, and pays for that with tickets and promises (Durability.swift).
// This type has one rule instead: execute each action completely before asking for the next one. A write is then
// durable before the messages after it leave, and an entry is applied before the reads that wait for it.
//
//     tick, receive, propose, read --> RaftNode --> nextAction(): save, send, apply, restore, ...
//
// Only types of the standard library cross its border. Its network may also repeat messages, which the server's does
// not, so it recognizes the repetitions that Raft does not: forwarded proposals and replies to reads.
//
// SHOWN BY  Tests/Processes/Client/test_swift_package.py
// READ NEXT  ForwardedProposals.swift

import Bytes
import Identifiers
import Protobuf
import RaftMessages
import Trace

/// One member of a Raft cluster, as a value without a clock, a disk or a network.
///
/// Give it all inputs that are waiting, so that they share one sync. Then call ``nextAction()`` until it returns nil, and
/// execute each action before the next call.
public struct RaftNode {
    /// What the node asks of your program.
    public enum Action: Hashable, Sendable {
        /// Append this record to your storage, and sync it. Give all records back at the next start. If `replacesAll`
        /// is set, the earlier records are no longer needed once this one is durable.
        case save(record: [UInt8], replacesAll: Bool)
        /// Send this message to another node. It may be lost, delayed or repeated, but not changed.
        case send(message: [UInt8], to: UInt64)
        /// Apply this command to your state machine. All nodes get the same commands in the same order.
        case apply(command: [UInt8], index: UInt64)
        /// Replace your state machine by this snapshot, which some node has passed to ``RaftNode/compact(snapshot:)``.
        case restore(snapshot: [UInt8])
        /// Your state machine now has every command that was committed before ``RaftNode/read(id:)`` with this ID.
        case read(id: UInt64)
    }

    /// A change of the membership. Propose the next one only after ``RaftNode/voters`` or ``RaftNode/learners`` shows it.
    public enum Change: Hashable, Sendable {
        /// Adds a node that votes, or promotes a learner.
        case addVoter(UInt64)
        /// Adds a node that only receives the log.
        case addLearner(UInt64)
        /// Removes a node. Never use its ID again.
        case remove(UInt64)
    }

    /// Why the node has refused an input. Nothing has changed.
    public struct Refusal: Error, Hashable, Sendable, CustomStringConvertible {
        /// What happened, and what to do.
        public let description: String

        /// For tests of your own code.
        public init(description: String) { self.description = description }
    }

    private var raft: Raft
    private var output = Raft.Output()
    /// What is left to do, in order, from `position` on.
    private var steps: [Step] = []
    private var position = 0
    /// The latest snapshot, for followers that need deleted entries.
    private var snapshot = Snapshot()
    /// Term, vote and commit index for the next record.
    private var hardState = HardState()
    /// The record of the one `.save` among the steps. Later writes join it until that step is taken.
    private var unsaved: Message?
    /// For each follower that was sent a snapshot, the ticks until that snapshot counts as lost.
    private var snapshotTicks: [MemberID: Int] = [:]
    /// How often this node has started with a trace.
    private var epoch: UInt64 = 0
    private var trace: NodeTrace?
    /// Confirmed reads that wait for the state machine.
    private var reads: [(index: LogIndex, id: UInt64)] = []
    /// For the ID of each read without an answer, the ticks until the node forgets it.
    private var unanswered: [UInt64: Int] = [:]
    private var numbers = ProposalNumbers(after: 0)
    private var forwarded = ForwardedProposals()

    private enum Step {
        case action(Action)
        case save
        case send(Message, reportedBy: EventSequence)
        case input(Raft.Input)
        case apply(Entry)
        case restore(Snapshot)
    }

    /// Starts a node, with an empty state machine: the first actions rebuild it from the records.
    ///
    /// - Parameters:
    ///   - id: The number of this node, which is not 0.
    ///   - founders: The voters with which the cluster began. The list is the same on all nodes and at every start,
    ///     also on nodes that were added later.
    ///   - records: All records that this node has saved, in order.
    ///   - electionTicks: After this many ticks without a leader, or up to twice as many, the node campaigns.
    ///   - traces: Whether the node keeps its events for ``takeTrace(at:)``. Copies of such a node share its trace.
    public init(
        id: UInt64, founders: [UInt64], records: [[UInt8]] = [], electionTicks: Int = 10, traces: Bool = false
    ) throws(Refusal) {
        guard id != 0, !founders.isEmpty, !founders.contains(0), Set(founders).count == founders.count else {
            throw Refusal(description: "a cluster needs founders with different IDs, and no ID may be 0")
        }
        var options = Raft.Options()
        options.electionTicks = electionTicks
        if let problem = options.problem { throw Refusal(description: problem) }
        var stored = Raft.PersistentState()
        for bytes in records {
            guard let record = try? Message(decoding: ByteSlice(bytes)), record.type == .storageAppend else {
                throw Self.corrupt
            }
            try Self.replay(record, onto: &stored, &snapshot)
            numbers = ProposalNumbers(after: record.index.rawValue)
            epoch = record.logTerm.rawValue
        }
        let hasSnapshot = stored.snapshot.index > .zero
        stored.confState =
            hasSnapshot ? stored.snapshot.confState : ConfState(voters: founders.map(MemberID.init(rawValue:)))
        guard stored.hardState.commit <= stored.snapshot.index + stored.entries.count else { throw Self.corrupt }
        raft = Raft(id: MemberID(rawValue: id), options: options, restoring: stored)
        hardState = stored.hardState
        if hasSnapshot { steps = [.action(.restore(snapshot: snapshot.data.array))] }
        if traces { startTrace() }
        step(.applied(through: stored.snapshot.index))
    }

    /// Starts the trace in a new epoch. The epoch distinguishes the events of this start from those of earlier ones, so
    /// it is saved first.
    private mutating func startTrace() {
        epoch += 1
        save(nil, [])
        trace = NodeTrace(epoch: epoch)
        trace?.start(&raft)
    }

    /// Returns the events since the last call, as lines to append to a file whose name ends with `.ndjson`.
    ///
    /// Call it each time ``nextAction()`` has returned nil, with the nanoseconds since 1970. The result is empty unless
    /// the node was started with `traces`.
    public mutating func takeTrace(at nanoseconds: Int64) -> [UInt8] { trace?.takeLines(at: nanoseconds) ?? [] }

    /// The leader, as far as this node knows.
    public var leader: UInt64? { raft.leader == .none ? nil : raft.leader.rawValue }
    /// The nodes that vote.
    public var voters: [UInt64] { raft.configuration.voters.all.map(\.rawValue) }
    /// The nodes that only receive the log.
    public var learners: [UInt64] { raft.configuration.learners.members.map(\.rawValue) }

    // MARK: Inputs

    /// Lets one unit of time pass, such as 100 ms. A leader sends heartbeats at each tick.
    public mutating func tick() {
        unanswered = unanswered.compactMapValues { $0 > 0 ? $0 - 1 : nil }
        let lost = snapshotTicks.filter { $0.value == 0 }.keys.sorted()
        snapshotTicks = snapshotTicks.compactMapValues { $0 > 0 ? $0 - 1 : nil }
        // Raft ignores this report if the follower has acknowledged the snapshot.
        for follower in lost { step(.snapshotReported(to: follower, delivered: false)) }
        step(.tick)
    }

    /// Handles a message of another node. Your transport has to keep strangers out.
    public mutating func receive(_ message: [UInt8]) throws(Refusal) {
        guard let message = try? Message(decoding: ByteSlice(message)), message.to == raft.id else {
            throw Refusal(description: "this is not a message for node \(raft.id.rawValue)")
        }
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
    /// Each call puts the command into the log at most once, even if the network repeats messages. An accepted command
    /// can still be lost, on its way or with its leader. It has succeeded when an action applies it. To propose a
    /// command again safely, give it an ID that your state machine stores.
    public mutating func propose(_ command: [UInt8]) throws(Refusal) {
        guard !command.isEmpty else { throw Refusal(description: "a command needs at least one byte") }
        if let refusal = step(.propose([Entry(data: ByteSlice(command))])) { throw refusal }
    }

    /// Proposes a change of the membership. Like a command, it can be lost.
    public mutating func propose(_ change: Change) throws(Refusal) {
        let change =
            switch change {
            case .addVoter(let id): ConfChange(type: .addNode, nodeID: MemberID(rawValue: id))
            case .addLearner(let id): ConfChange(type: .addLearnerNode, nodeID: MemberID(rawValue: id))
            case .remove(let id): ConfChange(type: .removeNode, nodeID: MemberID(rawValue: id))
            }
        if let refusal = step(.proposeChange(.single(change))) { throw refusal }
    }

    /// Asks for a linearizable read. If ``Action/read(id:)`` does not follow within an election timeout, ask again.
    /// Each call gets at most one answer. Never use an ID for two different reads, even after a restart.
    public mutating func read(id: UInt64) {
        unanswered[id] = raft.options.electionTicks
        step(.readIndex(context: ByteSlice(utf8: String(id))))
    }

    /// Replaces the applied entries by a snapshot of your state machine. Traps unless ``nextAction()`` has returned nil
    /// since the last input, because only then is it certain which entries the snapshot contains.
    public mutating func compact(snapshot data: [UInt8]) {
        precondition(steps.isEmpty, "Raft-L1: execute all actions before `compact`")
        let index = raft.log.applied
        let last = raft.log.last.index
        guard index > raft.log.base.index, let term = raft.log.term(at: index) else { return }
        let metadata = SnapshotMetadata(confState: raft.configuration.confState, index: index, term: term)
        snapshot = Snapshot(data: ByteSlice(data), metadata: metadata)
        save(snapshot, raft.log.entries(from: index.next, through: last, limit: .max))
        step(.compact(through: index))
    }

    // MARK: Actions

    /// The next thing to do, or nil. The previous action must be complete.
    public mutating func nextAction() -> Action? {
        while true {
            if let ready = reads.firstIndex(where: { $0.index <= raft.log.applied }) {
                return .read(id: reads.remove(at: ready).id)
            }
            guard position < steps.count else { break }
            position += 1
            if let action = take(steps[position - 1]) { return action }
        }
        steps.removeAll(keepingCapacity: true)
        position = 0
        return nil
    }

    /// Executes one step. Returns an action if the step needs the caller.
    private mutating func take(_ next: Step) -> Action? {
        switch next {
        case .action(let action): return action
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
            // A snapshot that has arrived meanwhile contains this entry, and has its own membership.
            guard entry.index > raft.log.base.index else { return nil }
            if let change = Raft.Change(entry) { step(.appliedChange(change.meaning, at: entry.index)) }
            step(.applied(through: entry.index))
            if entry.type == .normal, !entry.data.isEmpty {
                return .apply(command: entry.data.array, index: entry.index.rawValue)
            }
        }
        return nil
    }

    /// Passes an input to Raft. Returns the reason if Raft has rejected a proposal.
    @discardableResult
    private mutating func step(_ input: Raft.Input) -> Refusal? {
        raft.step(input, into: &output)
        return queueEffects()
    }

    /// Turns the effects of an input into steps.
    @discardableResult
    private mutating func queueEffects() -> Refusal? {
        defer { output.removeAll() }
        var refusal: Refusal?
        for effect in output.effects {
            switch effect {
            case .persist(let write):
                hardState = write.hardState ?? hardState
                guard write.mustSync else { continue }
                save(write.snapshot, write.entries)
                steps.append(.input(.durable(write.ticket)))
            case .send(let message, let event), .sendDeferred(let message, _, let event): send(message, event)
            case .sendSnapshot(let message, let event): sendSnapshot(message, event)
            case .apply(let first, let last):
                steps += raft.log.entries(from: first, through: last, limit: .max).map { .apply($0) }
            case .restore(let snapshot): steps.append(.restore(snapshot))
            case .replyToRead(let index, let context):
                guard let id = UInt64(context.lossyText), unanswered.removeValue(forKey: id) != nil else { continue }
                reads.append((index, id))
            case .rejectProposal(let reason, _): refusal = Refusal(description: reason.description)
            case .alarm(let alarm): if case .logLost = alarm { preconditionFailure("Raft-D1: \(alarm)") }
            case .rejectRead, .leadership: continue
            }
        }
        return refusal
    }

    private mutating func send(_ message: Message, _ event: EventSequence) {
        var message = message
        if message.type == .prop {
            if numbers.advance() { save(nil, []) }
            // A proposal has no other use for these two fields.
            message.logTerm = raft.term
            message.index = LogIndex(rawValue: numbers.last)
        }
        steps.append(.send(message, reportedBy: event))
    }

    private mutating func sendSnapshot(_ request: Message, _ event: EventSequence) {
        var message = request
        message.snapshot = snapshot
        // A follower ignores a snapshot that does not list it. One that was added later applies its own addition from
        // the log after the snapshot, so until then it is listed as a learner, which has no vote.
        if !Raft.Configuration(snapshot.metadata.confState).contains(message.to) {
            message.snapshot?.metadata.confState.learners.append(message.to)
        }
        send(message, event)
        snapshotTicks[message.to] = raft.options.electionTicks
    }

    // MARK: Records

    /// Adds a write to the next record, which is encoded as a message, because that has fields for all its parts.
    ///
    /// A write that joins a waiting record becomes durable earlier than Raft has asked for, which breaks no promise.
    private mutating func save(_ snapshot: Snapshot?, _ entries: [Entry]) {
        if unsaved == nil { steps.append(.save) }
        var record = unsaved.take() ?? Message(type: .storageAppend)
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
        // A record has no other use for these two fields.
        record.index = LogIndex(rawValue: numbers.reserved)
        record.logTerm = Term(rawValue: epoch)
        unsaved = record
    }

    private static var corrupt: Refusal { Refusal(description: "the records are damaged, incomplete or out of order") }

    /// Adds a saved record to the state from which the node starts.
    private static func replay(_ record: Message, onto stored: inout Raft.PersistentState, _ snapshot: inout Snapshot)
        throws(Refusal)
    {
        stored.hardState = HardState(term: record.term, vote: record.vote, commit: record.commit)
        if let saved = record.snapshot, saved.metadata.index > .zero {
            snapshot = saved
            stored.snapshot = saved.metadata
            stored.entries = []
        }
        guard let first = record.entries.first else { return }
        let kept = first.index - stored.snapshot.index.next
        guard (0...stored.entries.count).contains(kept) else { throw corrupt }
        stored.entries.replaceSubrange(kept..., with: record.entries)
    }
}
