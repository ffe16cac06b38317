// RaftTracing.swift: trace events that record what a member does, for diagrams and tests.
//
// The visualizer, the tests and the checker for etcd raft's public TLA+ specification all need to follow a run from the
// outside. Each event carries the state after a transition, so they can replay the run from its events alone.
//
// The events are declared in Trace/Protos/raft.proto and peers.proto, and this file builds the larger ones from Raft's
// state. Nothing here affects the algorithm.
//
// COST       When nobody is listening, a trace point costs one branch and the event is never built.
// READ NEXT  Flaws.swift

import Bytes
import Identifiers
package import RaftMessages
package import Trace

extension Raft {
    /// Emits the member's initial state. Call this once, before the first step.
    package func traceStart() {
        trace.emit(
            RaftStarted(
                term: term, vote: vote, commit: log.committed, applied: log.applied, first: log.first,
                baseTerm: log.base.term, entries: log.entries.map(TraceEntry.init),
                configuration: TraceConfiguration(configuration)))
    }

    @inline(never)
    func messageSent(_ message: Message, after ticket: Ticket = .zero) -> RaftMessageSent {
        RaftMessageSent(message: TraceMessage(message), afterTicket: ticket.rawValue)
    }

    @inline(never)
    func messageReceived(_ message: Message) -> RaftMessageReceived {
        RaftMessageReceived(message: TraceMessage(message))
    }

    var roleChanged: RoleChanged {
        RoleChanged(
            role: TraceRole(role), term: term, vote: vote, leader: leader, commit: log.committed,
            last: log.last.index)
    }

    func countedVote(from member: MemberID, granted: Bool) -> VoteCounted {
        let yes = candidateState.votes.values.count { $0 }
        let no = candidateState.votes.count - yes
        return VoteCounted(peer: member, granted: granted, yes: yes, no: no, term: term, pre: role == .preCandidate)
    }

    func progressChanged(_ member: MemberID) -> ProgressChanged {
        let progress = tracker[member]
        var event = ProgressChanged()
        event.peer = progress.member
        switch progress.mode {
        case .probe: event.mode = .probe
        case .replicate: event.mode = .replicate
        case .snapshot(let index):
            event.mode = .snapshot
            event.pendingSnapshot = index
        }
        event.match = progress.match
        event.next = progress.next
        event.inflight = progress.inflights.count
        event.paused = progress.isPaused
        event.active = progress.isActive
        event.learner = configuration.learners.contains(progress.member)
        return event
    }

    /// Emits an event for the entries that were just appended to the log: those in `batch` from `offset` on.
    @inline(never)
    mutating func traceAppended(_ batch: [Entry], from offset: Int) {
        // Reuse the array, since a new one would allocate kilobytes for every batch.
        tracedEntries.removeAll(keepingCapacity: true)
        for entry in batch[offset...] { tracedEntries.append(TraceEntry(entry)) }
        trace.emit(EntriesAppended(first: batch[offset].index, last: log.last.index, entries: tracedEntries))
    }

    func changeProposed(_ change: ConfChangeV2) -> ChangeProposed {
        let kinds: [ConfChangeType: TraceChangeKind] = [
            .addNode: .addVoter, .addLearnerNode: .addLearner, .removeNode: .remove, .updateNode: .update,
        ]
        return ChangeProposed(
            index: leaderState.pendingChange,
            changes: change.changes.map { TraceChange(member: $0.nodeID, kind: kinds[$0.type] ?? .update) },
            joint: change.entersJoint != nil)
    }

    func writeIssued(_ write: Write) -> WriteIssued {
        WriteIssued(
            ticket: write.ticket.rawValue, term: term, vote: vote, commit: log.committed,
            first: write.entries.first?.index ?? .zero, last: write.entries.last?.index ?? .zero,
            snapshot: write.snapshot?.metadata.index ?? .zero, mustSync: write.mustSync)
    }
}

extension TraceRole {
    init(_ role: Raft.Role) { self = TraceRole(rawValue: role.rawValue)! }
}

extension TraceEntry {
    init(_ entry: Entry) {
        let kind: TraceEntryKind =
            switch entry.type {
            case .confChange: .change
            case .confChangeV2: .changes
            case .normal, .unrecognized: .normal
            }
        self.init(term: entry.term, kind: kind, sizeBytes: entry.data.count)
    }
}

extension TraceConfiguration {
    init(_ configuration: Raft.Configuration) {
        self.init()
        voters = configuration.voters.incoming.members
        outgoing = configuration.voters.outgoing.members
        learners = configuration.learners.members
        learnersNext = configuration.learnersNext.members
        autoLeave = configuration.autoLeave
    }
}

extension TraceMessageType {
    init(_ type: MessageType) {
        switch type {
        case .app: self = .app
        case .appResp: self = .appResp
        case .vote: self = .vote
        case .voteResp: self = .voteResp
        case .preVote: self = .preVote
        case .preVoteResp: self = .preVoteResp
        case .heartbeat: self = .heartbeat
        case .heartbeatResp: self = .heartbeatResp
        case .snap: self = .snap
        case .prop: self = .prop
        case .transferLeader: self = .transferLeader
        case .timeoutNow: self = .timeoutNow
        case .readIndex: self = .readIndex
        case .readIndexResp: self = .readIndexResp
        default: self = .other
        }
    }
}

extension TraceMessage {
    /// Summarizes a message, recording the number and size of its entries but not their data.
    package init(_ message: Message) {
        self.init()
        type = TraceMessageType(message.type)
        from = message.from
        to = message.to
        term = message.term
        logTerm = message.logTerm
        index = message.index
        entries = message.entries.count
        sizeBytes = message.entries.reduce(0) { $0 + $1.data.count }
        commit = message.commit
        reject = message.reject
        rejectHint = message.rejectHint
        snapshotIndex = message.snapshot?.metadata.index ?? .zero
        isTransfer = message.type == .vote && message.context == Raft.campaignTransfer
        if message.type == .heartbeat || message.type == .heartbeatResp { round = Raft.Reads.round(message.context) }
    }
}
