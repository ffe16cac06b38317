// Applying.swift: what happens to an entry after it is committed.
//
// Raft passes on committed entries in order, and the state machine applies each one. Only the member that proposed an
// entry has a request waiting for it, and only that member turns the result into a response.
//
//     entry 41  put a         revision 7               a request waits for it: the reply goes to its client
//     entry 42  ConfChange    applied or rejected      Raft is informed; a rejected change has no effect
//     entry 43  put b         revision 8               no request waits: another member proposed it
//
// AN EXPENSIVE ENTRY, such as the deletion of a million keys, is applied on another thread (Job.swift).
//
// BACKPRESSURE. When the database file cannot be written fast enough, applying pauses. The committed entries wait in
// the log, which is on disk anyway. Once more than `backlogEntries` of them wait, new writes are rejected.
//
// Everything that decides what an entry does is in StateMachine.swift, because it must be the same on all members
// (Member-M4).
//
// IN ETCD    server/etcdserver/server.go: apply, applyEntryNormal.
// READ NEXT  RequestNumbers.swift

import Auth
import Backend
import Bytes
import EtcdAPI
import Identifiers
import MVCC
import Membership
import Raft
import RaftMessages
import StateMachine
import Trace
import Watch
import Work

/// An entry that a job has applied.
struct AppliedEntry {
    fileprivate let entry: Entry
    /// The trace event that has committed it.
    let cause: EventSequence
    fileprivate let outcome: Result<StateMachine.Outcome, StopReason>
    fileprivate let response: ReplyParts

    /// The name of its command, such as `deleteRange`.
    var name: String? { (try? Command(entry)).map { "\($0.kind)" } }
}

extension ServingHalf {
    /// Whether committed entries can be applied now. After a leader's snapshot has replaced the log, no entry can be
    /// applied until the shell has opened the database of that snapshot (`adopt`).
    var mayApply: Bool {
        raft.lastToApply > applied && applied >= raft.compacted && expensive.entry == nil && !state.backend.isCongested
    }

    /// Applies committed entries until the turn's budget is spent, and reports them to Raft. Returns false if there was
    /// nothing to report.
    mutating func applyCommitted(_ consensus: inout ConsensusHalf, into output: inout Output) -> Bool {
        if mayApply {
            while applied < raft.lastToApply, !turn.budget.isSpent, !hasFailed {
                guard apply(consensus.entry(at: applied.next), &consensus, into: &output) else { break }
            }
        }
        guard !hasFailed, consensus.report(applied: applied, into: &output) else { return false }
        serveAppliedReads(into: &output)
        return true
    }

    /// Returns false if the entry has to wait.
    private mutating func apply(_ entry: Entry, _ consensus: inout ConsensusHalf, into output: inout Output) -> Bool {
        if case .confChangeV2 = entry.type, options.appliesJointChanges {
            applyJointChange(entry, &consensus, into: &output)
            return true
        }
        // `command` points into the entry's memory.
        defer { withExtendedLifetime(entry) {} }
        do throws(StopReason) {
            let command = try Command(entry)
            // A compaction removes history, so watchers must receive it first.
            if command.kind == .compaction, notifyWatchers(into: &output) != .finished { return false }
            var cost = Budget(options.work.expensive)
            try state.estimate(command, &cost)
            guard !cost.isSpent else {
                expensive.entry = (entry, trace.cause)
                return false
            }
            turn.budget.spend(Self.costOfEntry + cost.spent, bytes: entry.data.count)
            let (start, header) = (output.bytes.count, header)
            let outcome = try state.apply(command, header: header, into: &output.bytes)
            try noteEffects(of: command, entry, outcome, &consensus, into: &output)
            respond(to: command, outcome, since: start, into: &output)
        } catch { fail(error.description, into: &output) }
        return true
    }

    /// Applying an entry and responding to it, in addition to the work of the state machine.
    private static var costOfEntry: Int { 8 }

    // MARK: In a job

    mutating func applyExpensiveEntry() -> AppliedEntry? {
        guard let (entry, cause) = expensive.entry.take() else { return nil }
        let header = header
        var response = ByteBuffer()
        let outcome = Result { () throws(StopReason) in
            try state.apply(Command(entry), header: header, into: &response)
        }
        return AppliedEntry(entry: entry, cause: cause, outcome: outcome, response: ReplyParts(copying: response.view))
    }

    /// Continues with such an entry on the event loop.
    mutating func finish(_ done: AppliedEntry, _ consensus: inout ConsensusHalf, into output: inout Output) {
        do throws(StopReason) {
            let (command, outcome, start) = (try Command(done.entry), try done.outcome.get(), output.bytes.count)
            let long = done.response.isLong ? done.response : nil
            if long == nil { done.response.takeAll(into: &output.bytes) }
            try noteEffects(of: command, done.entry, outcome, &consensus, into: &output)
            respond(to: command, outcome, since: start, or: long, into: &output)
        } catch { fail(error.description, into: &output) }
        withExtendedLifetime(done) {}
    }

    // MARK: After the state machine

    /// Updates the parts of this member that depend on the replicated state.
    @inline(__always)
    private mutating func noteEffects(
        of command: Command, _ entry: borrowing Entry, _ outcome: StateMachine.Outcome,
        _ consensus: inout ConsensusHalf,
        into output: inout Output
    ) throws(StopReason) {
        applied = entry.index
        turn.hasApplied = true
        output.note(command.kind, outcome)
        switch command.kind {
        case .put, .txn:
            // A rejected write takes no space. Otherwise a client without permission could raise the alarm.
            if case .applied = outcome { try checkQuota(after: command) }
        case .deleteRange, .compaction: break
        case .alarm: reportAlarm(into: &output)
        case let kind where kind.isAuth: break
        case .leaseGrant: noteGrant(outcome)
        case .leaseCheckpoint: noteLeases()
        case .leaseRevoke: try noteRevocation(command, outcome)
        case .memberChange:
            reportChange(entry, outcome, to: &consensus, into: &output)
            noteMembership(into: &output)
        default:
            versions.note(command.kind, at: entry.index, leadingTo: state.membership.version)
            noteMembership(into: &output)
        }
    }

    /// Raft changes its configuration, or learns that a rejected change has no effect.
    private func reportChange(
        _ entry: borrowing Entry, _ outcome: StateMachine.Outcome, to consensus: inout ConsensusHalf,
        into output: inout Output
    ) {
        guard case .single(var change) = Raft.Change(copy entry) else {
            preconditionFailure("the state machine applied entry \(entry.index), but it is not a membership change")
        }
        if case .rejected = outcome { change.nodeID = .none }
        consensus.step(.appliedChange(Raft.Change.single(change).meaning, at: entry.index), into: &output)
    }

    /// A joint change replaces several voters in one step (Raft thesis, 4.3). etcd never proposes one, so no format
    /// exists for the names and addresses of its members. It reaches Raft's configuration and the database, but not the
    /// list of members.
    private mutating func applyJointChange(_ entry: Entry, _ consensus: inout ConsensusHalf, into output: inout Output)
    {
        guard let change = Raft.Change(entry) else {
            return fail("entry \(entry.index) is a membership change that cannot be decoded", into: &output)
        }
        consensus.step(.appliedChange(change.meaning, at: entry.index), into: &output)
        applied = entry.index
        if entry.index > state.backend.applied.index {
            state.backend.setConfState(consensus.metadata(at: applied).confState)
            state.backend.setApplied(entry.index, term: entry.term)
        }
        noteMembership(into: &output)
        trace.emit(
            EntryApplied(
                index: entry.index, term: entry.term, id: 0, method: .memberChange, revision: state.store.revision))
    }

    /// Reports an applied entry and replies to the request that waits for it. If the state machine has encoded the
    /// response, it is everything in `output.bytes` from `start` on, or `long`.
    private mutating func respond(
        to command: Command, _ outcome: StateMachine.Outcome, since start: Int, or long: ReplyParts? = nil,
        into output: inout Output
    ) {
        var error: APIError?
        switch outcome {
        case .applied: break
        case .rejected(let rejection): error = rejection
        case .repeated: return
        }
        let request = takeRequest(forEntry: command.number)
        let event = trace.emit(
            EntryApplied(
                index: command.index, term: command.term, id: command.number, method: command.kind.traced,
                revision: state.store.revision, code: UInt64(error?.code.rawValue ?? 0)),
            because: request?.entry.event ?? .none)
        guard let request else {
            output.bytes.truncate(to: start)
            return publishing.noteApplied(command.number)
        }
        if let error {
            output.bytes.truncate(to: start)
            return reject(request.id, error, arrival: request.arrival, into: &output)
        }
        switch request.entry.purpose {
        case .client:
            if case .applied(let result?) = outcome {
                respond(with: result, to: request.id, request.arrival, because: event, into: &output)
            } else if let long {
                reply(request.id, with: long, arrival: request.arrival, because: event, into: &output)
            } else {
                reply(request.id, since: start, arrival: request.arrival, because: event, into: &output)
            }
        case .login(let call): finishLogin(call, since: start, because: event, into: &output)
        case .outOfSpace:
            output.bytes.truncate(to: start)
            reject(request.id, .noSpace, arrival: request.arrival, into: &output)
        case .physicalCompaction: waitForRemoval(request.id, request.arrival, since: start, because: event, in: &output)
        }
    }
}
