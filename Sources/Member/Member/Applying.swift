// Applying.swift: what happens to an entry after it is committed.
//
// Raft passes on committed entries in order, and the state machine applies each one. Every member computes the reply,
// but only the member that proposed the entry has a request waiting for it; the others drop the reply.
//
//     entry 41  put a         reply at revision 7      a request waits for it: the reply goes to its client
//     entry 42  ConfChange    applied or rejected      Raft is informed; a rejected change has no effect
//     entry 43  put b         reply at revision 8      no request waits: another member proposed it
//
// AN EXPENSIVE ENTRY, such as the deletion of a million keys, is applied in several turns. The next entries wait for
// it. Meanwhile this member continues to append entries, to vote, and to serve reads, which do not see its changes yet.
// Only the member with the waiting client reads what the response contains (LongReads.swift).
//
// Everything that decides what an entry does is in StateMachine.swift, because it must be the same on all members
// (Member-M4).
//
// COST     about 100 ns per entry, in addition to the work of the state machine.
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

/// The entry that is being applied in several turns.
struct Applying {
    fileprivate struct Unfinished {
        /// `command` points into its memory.
        let entry: Entry
        let command: Command
    }

    fileprivate var unfinished: Unfinished?
    /// Whether the next entry is a compaction, and some watchers have not received all events before it.
    fileprivate var waitsForWatchers = false
}

extension Member {
    /// Whether committed entries can be applied now. After a leader's snapshot has replaced the log, no entry can be
    /// applied until the shell has opened the database of that snapshot (`adopt`).
    var mayApply: Bool {
        guard lastToApply > applied, applied >= raft.log.base.index else { return false }
        // The pages that an unfinished entry has changed can be written only after it.
        return applying.unfinished != nil || !state.backend.isCongested
    }

    /// Applies committed entries up to the turn's limit and reports them to Raft. Returns false if there is nothing to
    /// apply now.
    mutating func applyCommitted(into output: inout Output) -> Bool {
        guard mayApply, workLeft > 0 else { return false }
        let before = applied
        applying.waitsForWatchers = false
        if let unfinished = applying.unfinished.take() {
            apply(unfinished.entry, unfinished.command, isFirst: false, into: &output)
        }
        // An entry that is still not finished has used up the limit.
        while applied < lastToApply, workLeft > 0, !applying.waitsForWatchers, failure == nil {
            apply(raft.log[applied.next], into: &output)
        }
        guard failure == nil, applied > before else { return false }
        raft.step(.applied(through: applied), into: &output.raft)
        serveAppliedReads(into: &output)
        return true
    }

    /// Forgets the entry in progress, because the database is replaced.
    mutating func endApplying() { applying = Applying() }

    private mutating func apply(_ entry: Entry, into output: inout Output) {
        if case .confChangeV2 = entry.type, options.appliesJointChanges {
            return applyJointChange(entry, into: &output)
        }
        do throws(StopReason) {
            let command = try Command(entry)
            // A compaction removes history, so watchers must receive it first.
            if case .compaction = command.kind {
                notifyWatchers(into: &output)
                applying.waitsForWatchers = hub.notified < state.store.revision
                if applying.waitsForWatchers { return }
            }
            apply(entry, command, isFirst: true, into: &output)
        } catch {
            fail(error.description, into: &output)
        }
        // `command` points into the entry's memory.
        withExtendedLifetime(entry) {}
    }

    private mutating func apply(_ entry: borrowing Entry, _ command: Command, isFirst: Bool, into output: inout Output)
    {
        do throws(StopReason) {
            turn.countEntry(bytes: entry.data.count)
            let start = output.bytes.count
            let header = header
            let outcome =
                isFirst
                ? try state.apply(command, header: header, budget: workLeft, into: &output.bytes)
                : try state.continueApplying(command, header: header, budget: workLeft, into: &output.bytes)
            if case .unfinished = outcome {
                applying.unfinished = .init(entry: copy entry, command: command)
                return
            }
            output.note(command.kind, outcome)
            try noteEffects(of: command, entry, outcome, into: &output)
            applied = entry.index
            finish(command, entry, outcome, since: start, into: &output)
        } catch {
            fail(error.description, into: &output)
        }
    }

    /// Updates the parts of this member that depend on the replicated state.
    @inline(__always)
    private mutating func noteEffects(
        of command: Command, _ entry: borrowing Entry, _ outcome: StateMachine.Outcome, into output: inout Output
    ) throws(StopReason) {
        switch command.kind {
        case .put, .txn:
            // A rejected write takes no space. Otherwise a client without permission could raise the alarm.
            if case .applied = outcome { try checkQuota(after: command) }
        case .deleteRange, .compaction: break
        case .alarm: reportAlarm(into: &output)
        case let kind where kind.isAuth: grants.noteApplied(kind, byteCount: entry.data.count)
        case .leaseGrant: noteGrant(outcome)
        case .leaseCheckpoint: noteLeases()
        case .leaseRevoke: try noteRevocation(command, outcome)
        case .memberChange:
            reportChange(entry, outcome, into: &output)
            noteMembership(into: &output)
        default: noteMembership(into: &output)
        }
    }

    /// Raft changes its configuration, or learns that a rejected change has no effect.
    private mutating func reportChange(
        _ entry: borrowing Entry, _ outcome: StateMachine.Outcome, into output: inout Output
    ) {
        guard case .single(var change) = Raft.Change(copy entry) else {
            preconditionFailure("the state machine applied entry \(entry.index), but it is not a membership change")
        }
        if case .rejected = outcome { change.nodeID = .none }
        raft.step(.appliedChange(Raft.Change.single(change).meaning, at: entry.index), into: &output.raft)
    }

    /// Updates everything that depends on the list of members.
    mutating func noteMembership(into output: inout Output) {
        isOnlyVoter = raft.configuration.isOnlyVoter(id)
        isLearner = state.membership[id]?.isLearner ?? false
        publishing.isStale = true
        output.effects.append(.membership)
        reportRemoval(into: &output)
    }

    /// Reports that this member was removed from the cluster. A leader first tells the others
    /// (Raft/ConfigurationEntries.swift), and reports it when it has stepped down.
    mutating func reportRemoval(into output: inout Output) {
        if state.membership.wasRemoved(id), !isLeader { wasRemoved(into: &output) }
    }

    /// Reports that this member is not in the cluster any more. A member that was down during its removal learns it
    /// from the others, which reject its messages.
    package mutating func wasRemoved(into output: inout Output) {
        guard !isRemoved else { return }
        isRemoved = true
        output.effects.append(.removed)
    }

    /// Reports an applied entry and replies to the request that waits for it.
    private mutating func finish(
        _ command: Command, _ entry: borrowing Entry, _ outcome: StateMachine.Outcome, since start: Int,
        into output: inout Output
    ) {
        var error: APIError?
        switch outcome {
        case .applied: break
        case .rejected(let rejection): error = rejection
        case .repeated, .unfinished: return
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
        if let error { return reject(request.id, error, name: request.name, into: &output) }
        switch request.entry.purpose {
        case .client:
            switch command.kind {
            case .txn, .deleteRange:
                answer(request.id, request.name, toWriteIn: entry.data, because: event, into: &output)
            case .authUserList, .authRoleList:
                let names = command.kind == .authUserList ? state.auth.userNames : state.auth.roleNames
                read(.names(NameList(names, responseHeader)), request.id, request.name, because: event)
            default: reply(request.id, since: start, name: request.name, because: event, into: &output)
            }
        case .login(let call): finishLogin(call, since: start, because: event, into: &output)
        case .outOfSpace:
            output.bytes.truncate(to: start)
            reject(request.id, .noSpace, name: request.name, into: &output)
        case .physicalCompaction: waitForRemoval(request.id, request.name, since: start, because: event, in: &output)
        }
    }
}
