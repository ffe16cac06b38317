// Applying.swift: applying committed entries and replying to the clients that are waiting for them.
//
// Once an entry is committed, a quorum has it on disk and it's safe to execute. Every member feeds the same entries to
// its state machine in the same order, so they all end up with the same data (Raft paper, section 2). But only the
// member that proposed an entry has a client waiting for it, so only that member sends a response:
//
//     entry 41  put a         revision 7               one of our clients is waiting, so we reply
//     entry 42  ConfChange    applied or rejected      we tell Raft which; a rejected change has no effect
//     entry 43  put b         revision 8               another member proposed it, so that member replies
//
// This file decides when and on which thread an entry is applied, and who hears about it. All of that can vary between
// members. What the entry does must be the same everywhere (Member-M4), so that's left to StateMachine.swift.
//
// Most entries are applied directly on the event loop. An expensive one, such as deleting a million keys, is applied in
// a job on a background thread (Job.swift).
//
// IN ETCD    server/etcdserver/server.go: apply, applyEntryNormal.
// READ NEXT  Apply/StateMachine.swift to follow a put into the store, and RequestNumbers.swift to find its client

import Apply
import Auth
import Backend
import Bytes
import EtcdAPI
import Identifiers
import MVCC
import Membership
import RaftMessages
import Trace
import Work

/// An entry that a job has applied, with everything the event loop needs to reply to it.
struct AppliedEntry {
    fileprivate let entry: Entry
    /// The trace event that caused the entry to be committed.
    let cause: EventSequence
    fileprivate let outcome: Result<StateMachine.Outcome, StopReason>
    /// The response bytes that the state machine encoded, if any.
    fileprivate let response: ReplyParts

    /// The name of the entry's command, such as `deleteRange`.
    var name: String? { (try? Command(entry)).map { "\($0.kind)" } }
}

extension ServingHalf {
    /// Whether committed entries can be applied now.
    var mayApply: Bool {
        // Even with committed entries waiting, we pause for three reasons:
        //
        // - A leader's snapshot has replaced the Raft log, and the database that came with it isn't open yet.
        // - The next entry is waiting for a job, and later ones mustn't overtake it.
        // - The disk can't keep up with the database's writes, so applying more would pile up dirty pages in memory.
        //   The entries wait in the Raft log instead. Once there are more than `backlogEntries`, this backpressure
        //   reaches the clients and new writes are rejected (ProposalBatches.swift).
        shared.raft.lastToApply > shared.applied && !shared.awaitsDatabase && expensiveEntry == nil
            && !shared.state.backend.isCongested
    }

    /// Applies as many committed entries as fit in this turn, and reports the new applied index to Raft. Returns false
    /// if there was nothing to report. Called by `reactToRaft` in ServingHalf.swift.
    mutating func applyCommitted(_ consensus: inout ConsensusHalf, into output: inout Output) -> Bool {
        // Apply entries strictly in log order, until the turn's budget of work is spent. Raft runs on this thread too,
        // so working through a long backlog in one go would delay heartbeats and could trigger an election.
        if mayApply {
            while shared.applied < shared.raft.lastToApply, !shared.turn.entries.isSpent, !shared.hasFailed {
                guard apply(consensus.entry(at: shared.applied.next), &consensus, into: &output) else { break }
            }
        }

        // Tell Raft how far we've come, which lets it deliver more entries. Then serve any linearizable reads that were
        // waiting for the applied index to reach their ReadIndex.
        guard !shared.hasFailed, consensus.report(applied: shared.applied, into: &output) else { return false }
        serveDueReads(into: &output)
        return true
    }

    /// Applies one entry and replies to its request. Returns false, leaving the entry unapplied, if it has to wait for
    /// a job or for the watchers. An entry that can't be applied stops the member.
    private mutating func apply(_ entry: Entry, _ consensus: inout ConsensusHalf, into output: inout Output) -> Bool {
        // The real server doesn't use joint consensus, so it never takes this branch.
        if case .confChangeV2 = entry.type, shared.options.appliesJointChanges {
            if MemberChanges.applyJoint(entry, &shared, &consensus, into: &output) { noteMembership(into: &output) }
            return true
        }
        // `command` points into the entry's memory.
        defer { withExtendedLifetime(entry) {} }
        do throws(StopReason) {
            let command = try Command(entry)

            // Watchers get their events from the store's history, which a compaction discards. Notify the synced
            // watchers first, or they could miss writes that were applied just before it.
            if command.kind == .compaction, watchers.notify(&shared, into: &output) != .finished { return false }

            // Estimate the cost up front, because the state machine can't pause halfway through an entry. If it's too
            // expensive for the event loop, set it aside for a job that starts at the end of the turn. Otherwise charge
            // it to this turn's budget.
            var cost = Budget(shared.options.work.expensive)
            try shared.state.estimate(command, &cost)
            guard !cost.isSpent else {
                expensiveEntry = (entry, shared.trace.cause)
                return false
            }
            cost.spend(Cost.request, bytes: entry.data.count)
            shared.turn.countEntry(costing: cost.spent)

            // Apply the entry (StateMachine.swift). A put returns a result that `reply` encodes, but some commands
            // encode their response straight into the output buffer, so remember where that starts.
            //
            // A rejection, such as a put with an unknown lease, is a normal outcome that every member agrees on. A
            // thrown error means this member couldn't apply the entry at all. Skipping it would make our data diverge
            // from the others', so the member stops (Member-M5).
            let start = output.bytes.count
            let header = shared.header
            let outcome = try shared.state.apply(command, header: header, into: &output.bytes)
            try quota.note(command, outcome)
            try didApply(of: command, entry, outcome, &consensus, into: &output)
            reply(to: command, outcome, since: start, into: &output)
        } catch { shared.fail(error.description, into: &output) }
        return true
    }

    /// Advances the applied index past `entry`, and updates the parts of the member that track the replicated state.
    @inline(__always)
    private mutating func didApply(
        of command: Command, _ entry: borrowing Entry, _ outcome: StateMachine.Outcome,
        _ consensus: inout ConsensusHalf, into output: inout Output
    ) throws(StopReason) {
        shared.applied = entry.index
        snapshots.noteApplied(bytes: entry.data.count)
        output.note(command.kind, outcome)
        switch command.kind {
        case .put, .txn, .deleteRange, .compaction, .leaseCheckpoint: break
        case .alarm: AlarmCalls.reportChange(in: shared.state.alarms, into: &output)
        case .authRoleGrantPermission: if case .applied = outcome { try warnOfOldPermission(command, into: &output) }
        case let kind where kind.isAuth: break
        case .leaseGrant, .leaseRevoke: try noteLease(in: command, outcome)
        case .memberChange:
            // As in etcd, a membership change takes effect when it's applied. The state machine may have rejected it,
            // so Raft needs to hear the outcome before it changes who counts toward a quorum.
            let change = MemberChanges.report(entry, outcome, to: &consensus, into: &output)
            noteMembership(into: &output)

            // Every member saves a removal right away, since the removed one won't be there to remind it after a crash.
            if change?.type == .removeNode { pages.wait(to: .membershipChange(nil)) }
        default:
            shared.versions.note(command.kind, at: entry.index, leadingTo: shared.state.membership.agreedVersion)
            noteMembership(into: &output)
        }
    }

    /// Warns if a grant has left another permission on the same range in force (Auth/Roles.swift).
    private func warnOfOldPermission(_ command: Command, into output: inout Output) throws(StopReason) {
        let grant = try command.request(AuthRoleGrantPermissionRequest.self)
        guard let permission = grant.perm, shared.state.auth.hasConflictingPermission(grant) else { return }
        output.warn(
            "role \(grant.name) still has another permission on the same range as the one just granted, which starts "
                + "at \(permission.key.lossyText), so its users keep that access too. To replace it, run `etcdctl role "
                + "revoke-permission` for the range and then grant the permission again")
    }

    // MARK: Replying

    /// Traces an applied entry, and replies if a request is waiting for it. Whatever response the state machine encoded
    /// is either in `output.bytes` from offset `start`, or in `long` if it's a large one from a job.
    private mutating func reply(
        to command: Command, _ outcome: StateMachine.Outcome, since start: Int, or long: ReplyParts? = nil,
        into output: inout Output
    ) {
        var result: OperationResult?
        var error: APIError?
        switch outcome {
        case .applied(let done): result = done
        case .rejected(let rejection): error = rejection
        // The entry is being replayed after a restart, so its client is long gone.
        case .repeated: return
        }

        // The entry carries a request number that's unique across the cluster (RequestNumbers.swift). We find its
        // client by that number rather than by log index: a follower doesn't know which index its proposal will get,
        // and a new leader can put a different entry at the same index.
        let waiting = takeRequest(forEntry: command.number)
        let event = shared.trace.emit(
            EntryApplied(
                index: command.index, term: command.term, id: command.number, method: command.kind.traced,
                revision: shared.state.store.revision, code: UInt64(error?.code.rawValue ?? 0)),
            because: waiting?.entry.event ?? .none)

        // If no client is waiting here, discard the response. The entry may be one of this member's own announcements,
        // such as its name and client URLs, so tell `publishing` that it has been applied.
        guard let (call, entry) = waiting else {
            output.bytes.truncate(to: start)
            return publishing.noteApplied(command.number)
        }

        switch entry.purpose {
        case .client where error == nil && command.kind != .memberChange:
            acknowledge(command, result, to: call, since: start, or: long, because: event, into: &output)
        case .client where error == nil:
            // A membership change waits for the database file, because the commit index isn't fsynced. If we removed
            // the only other voter and then crashed, we'd need that voter to commit the entry again, and it would be
            // gone. Startup knows that everything in the database is committed.
            let held = HeldReply(to: call.id, since: start, because: event, in: &output)
            pages.wait(to: .membershipChange(held), for: call, &shared)
        case .login(let login) where error == nil:
            passwords.finishLogin(login, since: start, because: event, &shared, into: &output)
        case .physicalCompaction where error == nil:
            compacting.waitForRemoval(call, since: start, because: event, &shared, in: &output)
        case .client, .login, .physicalCompaction, .outOfSpace:
            // Either the entry was rejected, or it raised the NOSPACE alarm in place of a write that didn't fit.
            output.bytes.truncate(to: start)
            shared.reject(call, error ?? .noSpace, into: &output)
        }
    }

    /// Tells a client that its write has succeeded, once this member has applied the write's entry.
    ///
    /// The entry is committed, so it's on a quorum's disks and can't be lost (Member-M2). There's no need to wait for
    /// the database file: after a crash, the entry would be applied again from the Raft log.
    private mutating func acknowledge(
        _ command: Command, _ result: OperationResult?, to call: Call, since start: Int, or long: ReplyParts?,
        because event: EventSequence, into output: inout Output
    ) {
        // A short response becomes a `.reply` effect, which MainLoop/Turn.swift sends. One that's large or still has
        // keys to read goes out in pieces, so it doesn't hold up the next entry (SlicedReads.swift).
        if let long { return slicedReads.begin(long, for: call, because: event, &shared, into: &output) }
        switch response(to: command, result, into: &output) {
        case .appended: shared.reply(to: call, since: start, because: event, into: &output)
        case .incremental(let response): slicedReads.begin(response, for: call, because: event, &shared, into: &output)
        }
    }

    /// Removes and returns the request that's waiting for an entry. Returns nil if the entry didn't come from one of
    /// this member's clients, or the request has been canceled or has timed out.
    private mutating func takeRequest(forEntry number: UInt64) -> (call: Call, entry: AwaitedEntry)? {
        guard let id = shared.numbers.take(number), let request = shared.waiting.take(id),
            case .entry(let entry) = request.work
        else { return nil }
        return (request.call, entry)
    }

    /// Finishes encoding the response in `output.bytes`, or returns an incremental one if it still has keys to read.
    private func response(to command: Command, _ result: OperationResult?, into output: inout Output)
        -> ResponseEncoding
    {
        if let result { return result.respond(shared.header, into: &output.bytes) }

        // A nested transaction goes through the Raft log even if it only reads. In that case it affects nothing but
        // this response, so the state machine skipped it on every member. We run it here, like any other read.
        guard command.kind == .txn, let txn = try? ReadOnlyTxn(command.body, in: shared.state.store) else {
            return .appended
        }
        return .incremental(Response(to: txn, shared.header))
    }

    // MARK: Applying in a background job

    /// Applies the entry that `apply` set aside, if there is one. This runs on the job's thread, which has no access to
    /// Raft or the output, so the outcome and response are saved for `finish`.
    mutating func applyExpensiveEntry() -> AppliedEntry? {
        guard let (entry, cause) = expensiveEntry.take() else { return nil }
        let header = shared.header
        var response = ByteBuffer()
        let outcome = Result { () throws(StopReason) -> StateMachine.Outcome in
            let command = try Command(entry)
            let outcome = try shared.state.apply(command, header: header, into: &response)
            try quota.note(command, outcome)
            return outcome
        }
        return AppliedEntry(entry: entry, cause: cause, outcome: outcome, response: ReplyParts(copying: response.view))
    }

    /// Back on the event loop, does the rest of what `apply` would have done for an entry that a job has applied.
    mutating func finish(_ done: AppliedEntry, _ consensus: inout ConsensusHalf, into output: inout Output) {
        do throws(StopReason) {
            let command = try Command(done.entry)
            let outcome = try done.outcome.get()

            // Move a short response into the output, where `reply` expects it. A long one stays in parts, since copying
            // it all at once would stall the event loop.
            let start = output.bytes.count
            let long = done.response.isShort ? nil : done.response
            if long == nil { done.response.takeAll(into: &output.bytes) }
            try didApply(of: command, done.entry, outcome, &consensus, into: &output)
            reply(to: command, outcome, since: start, or: long, into: &output)
        } catch { shared.fail(error.description, into: &output) }
        withExtendedLifetime(done) {}
    }
}
