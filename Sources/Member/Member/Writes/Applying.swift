// Applying.swift: from a committed entry to its reply.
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

import Backend
import Bytes
import EtcdAPI
import Identifiers
import MVCC
import Membership
import RaftMessages
import StateMachine
import Trace
import Work

/// An entry that a job has applied.
struct AppliedEntry {
    fileprivate let entry: Entry
    /// The trace event that has committed it.
    let cause: EventSequence
    fileprivate let outcome: Result<StateMachine.Outcome, StopReason>
    /// What the state machine has encoded.
    fileprivate let response: ReplyParts

    /// The name of its command, such as `deleteRange`.
    var name: String? { (try? Command(entry)).map { "\($0.kind)" } }
}

extension ServingHalf {
    /// Whether committed entries can be applied now.
    var mayApply: Bool {
        shared.raft.lastToApply > shared.applied && !shared.awaitsDatabase && expensiveEntry == nil
            && !shared.state.backend.isCongested
    }

    /// Applies committed entries until the turn's budget is spent, and reports them to Raft. Returns false if there was
    /// nothing to report.
    mutating func applyCommitted(_ consensus: inout ConsensusHalf, into output: inout Output) -> Bool {
        if mayApply {
            while shared.applied < shared.raft.lastToApply, !shared.turn.entries.isSpent, !shared.hasFailed {
                guard apply(consensus.entry(at: shared.applied.next), &consensus, into: &output) else { break }
            }
        }
        guard !shared.hasFailed, consensus.report(applied: shared.applied, into: &output) else { return false }
        serveDueReads(into: &output)
        return true
    }

    /// Applies one entry, and replies to its request. Returns false if it has to wait for a job or for the watchers.
    private mutating func apply(_ entry: Entry, _ consensus: inout ConsensusHalf, into output: inout Output) -> Bool {
        if case .confChangeV2 = entry.type, shared.options.appliesJointChanges {
            if MemberChanges.applyJoint(entry, &shared, &consensus, into: &output) { noteMembership(into: &output) }
            return true
        }
        // `command` points into the entry's memory.
        defer { withExtendedLifetime(entry) {} }
        do throws(StopReason) {
            let command = try Command(entry)
            // A compaction removes history, so watchers must receive it first.
            if command.kind == .compaction, watchers.notify(&shared, into: &output) != .finished { return false }
            var cost = Budget(shared.options.work.expensive)
            try shared.state.estimate(command, &cost)
            guard !cost.isSpent else {
                expensiveEntry = (entry, shared.trace.cause)
                return false
            }
            cost.spend(Cost.request, bytes: entry.data.count)
            shared.turn.countEntry(costing: cost.spent)
            let start = output.bytes.count
            let header = shared.header
            let outcome = try shared.state.apply(command, header: header, into: &output.bytes)
            try noteEffects(of: command, entry, outcome, &consensus, into: &output)
            reply(to: command, outcome, since: start, into: &output)
        } catch { shared.fail(error.description, into: &output) }
        return true
    }

    /// Updates the parts of this member that depend on the replicated state.
    @inline(__always)
    private mutating func noteEffects(
        of command: Command, _ entry: borrowing Entry, _ outcome: StateMachine.Outcome,
        _ consensus: inout ConsensusHalf, into output: inout Output
    ) throws(StopReason) {
        shared.applied = entry.index
        snapshots.noteApplied(bytes: entry.data.count)
        output.note(command.kind, outcome)
        switch command.kind {
        case .put, .txn:
            // A rejected write takes no space. Otherwise a client without permission could raise the alarm.
            if case .applied = outcome { try quota.check(after: command, &proposals, &shared) }
        case .deleteRange, .compaction, .leaseCheckpoint: break
        case .alarm: AlarmCalls.reportChange(in: shared.state.alarms, into: &output)
        case let kind where kind.isAuth: break
        case .leaseGrant, .leaseRevoke: try noteLease(in: command, outcome)
        case .memberChange:
            MemberChanges.report(entry, outcome, to: &consensus, into: &output)
            noteMembership(into: &output)
        default:
            shared.versions.note(command.kind, at: entry.index, leadingTo: shared.state.membership.version)
            noteMembership(into: &output)
        }
    }

    // MARK: The reply

    /// Reports an applied entry, and replies if a request waits for it. If the state machine has encoded a response,
    /// that is everything in `output.bytes` from `start` on, or `long`.
    private mutating func reply(
        to command: Command, _ outcome: StateMachine.Outcome, since start: Int, or long: ReplyParts? = nil,
        into output: inout Output
    ) {
        var result: OperationResult?
        var error: APIError?
        switch outcome {
        case .applied(let done): result = done
        case .rejected(let rejection): error = rejection
        case .repeated: return
        }
        let waiting = takeRequest(forEntry: command.number)
        let event = shared.trace.emit(
            EntryApplied(
                index: command.index, term: command.term, id: command.number, method: command.kind.traced,
                revision: shared.state.store.revision, code: UInt64(error?.code.rawValue ?? 0)),
            because: waiting?.entry.event ?? .none)
        guard let (call, entry) = waiting else {
            output.bytes.truncate(to: start)
            return publishing.noteApplied(command.number)
        }
        switch entry.purpose {
        case .client where error == nil:
            if let long { return longReads.begin(long, for: call, because: event, &shared, into: &output) }
            switch response(to: command, result, into: &output) {
            case .appended: shared.reply(to: call, since: start, because: event, into: &output)
            case .incremental(let response):
                longReads.begin(response, for: call, because: event, &shared, into: &output)
            }
        case .login(let login) where error == nil:
            passwords.finishLogin(login, since: start, because: event, &shared, into: &output)
        case .physicalCompaction where error == nil:
            compacting.waitForRemoval(call, since: start, because: event, &shared, in: &output)
        case .client, .login, .physicalCompaction, .outOfSpace:
            output.bytes.truncate(to: start)
            shared.reject(call, error ?? .noSpace, into: &output)
        }
    }

    /// Nil if another member has proposed the entry, or its request was cancelled or has expired.
    private mutating func takeRequest(forEntry number: UInt64) -> (call: Call, entry: ProposedEntry)? {
        guard let id = shared.numbers.take(number), let request = shared.waiting.take(id),
            case .entry(let entry) = request.work
        else { return nil }
        return (request.call, entry)
    }

    /// Completes the response in `output.bytes`, or returns one that has to read keys first.
    ///
    /// A transaction without writes has no result yet. Nothing depends on its comparisons but this response, so the
    /// other members skip them, and this one evaluates them like those of any other read.
    private func response(to command: Command, _ result: OperationResult?, into output: inout Output)
        -> ResponseEncoding
    {
        if let result { return result.respond(shared.header, into: &output.bytes) }
        guard command.kind == .txn, let txn = try? ReadOnlyTxn(command.body, in: shared.state.store) else {
            return .appended
        }
        return .incremental(Response(to: txn, shared.header))
    }

    // MARK: In a job

    mutating func applyExpensiveEntry() -> AppliedEntry? {
        guard let (entry, cause) = expensiveEntry.take() else { return nil }
        let header = shared.header
        var response = ByteBuffer()
        let outcome = Result { () throws(StopReason) in
            try shared.state.apply(Command(entry), header: header, into: &response)
        }
        return AppliedEntry(entry: entry, cause: cause, outcome: outcome, response: ReplyParts(copying: response.view))
    }

    /// Continues with such an entry on the event loop.
    mutating func finish(_ done: AppliedEntry, _ consensus: inout ConsensusHalf, into output: inout Output) {
        do throws(StopReason) {
            let command = try Command(done.entry)
            let outcome = try done.outcome.get()
            let start = output.bytes.count
            let long = done.response.isShort ? nil : done.response
            if long == nil { done.response.takeAll(into: &output.bytes) }
            try noteEffects(of: command, done.entry, outcome, &consensus, into: &output)
            reply(to: command, outcome, since: start, or: long, into: &output)
        } catch { shared.fail(error.description, into: &output) }
        withExtendedLifetime(done) {}
    }
}
