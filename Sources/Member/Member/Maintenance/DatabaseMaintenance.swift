// DatabaseMaintenance.swift: everything that a member does with its database file, apart from applying entries.
//
// Changed pages are written in batches, and most other work has to wait for one. This file connects the parts:
//
//     Compacting ------- the client wants the removal on disk ---+
//     Defragmenting ---- moved pages are free afterwards --------+--> PageBatches --- durable ---> `perform`
//     MemberSnapshots -- the file must match the snapshot -------+        |
//     a backup, a hash - they read a pinned version -------------+        +--> Quota: is the file too large now?
//
// READ NEXT  PageBatches.swift

import BoltFile
import Identifiers
import MVCC
import RaftMessages
import StateMachine
import Trace
import Work

extension ServingHalf {
    /// The limit for backups, hashes and defragmentations in progress. Each backup holds 256 KB, and the clients of a
    /// defragmentation are all answered in one turn.
    private static let requestLimit = threshold(256, atLeast: 3)

    /// Whether further backups, hashes and defragmentations are rejected.
    func isFileBusy(for connection: ClientConnection) -> Bool {
        shared.pins.count + pages.waitingCount + defragmenting.clientCount >= connection.limit(Self.requestLimit)
    }

    mutating func continueCompaction(into output: inout Output) {
        if compacting.runSlice(&shared, into: &output) == .finished { defragmenting.noteCompaction(shared) }
        // A response must wait until the removal is durable.
        for id in compacting.takeFinishedClients(shared) { pages.wait(to: .reply(id)) }
    }

    mutating func writePages(_ consensus: ConsensusHalf, into output: inout Output) {
        let (isIssued, wasAwaited) = pages.issueIfDue(&shared, consensus, into: &output)
        if isIssued { quota.noteFileSize(shared) }
        if wasAwaited { continueOperations(into: &output) }
    }

    /// The oldest batch in flight is durable.
    mutating func pagesDurable(_ report: PagesDurable, into output: inout Output) {
        shared.trace.cause = pages.noteDurable(report, &shared)
        continueOperations(into: &output)
        shared.trace.cause = .none
    }

    private mutating func continueOperations(into output: inout Output) {
        for due in pages.takeDue(shared) { perform(due.operation, due.members, into: &output) }
        guard pages.isClosed else { return }
        shared.trace.cause = .none
        shared.trace.emit(MemberStopped(reason: "shutdown"))
    }

    private mutating func perform(_ operation: PageOperation, _ members: Snapshot?, into output: inout Output) {
        switch operation {
        case .copy(let id):
            guard takeReader(id, of: .snapshot, into: &output) != nil else { return }
            output.effects.append(.pinned(id, shared.pins.pin(&shared.state.backend)))
        case .hash(let id):
            guard let call = takeReader(id, of: .hash, into: &output) else { return }
            do throws(BoltError) {
                longReads.enqueue(try FileHash(ofPinned: shared.pins.pin(&shared.state.backend)), for: call, &shared)
            } catch { shared.readFailed(.file(error), for: call, into: &output) }
        case .offer(let message, let event):
            if !snapshots.offer(message, event, members, &shared, into: &output) { pages.wait(to: operation) }
        case .save:
            guard let members else { return }
            output.effects.append(.saveSnapshot(members))
        case .reply(let id): Compacting.reply(to: id, &shared, into: &output)
        case .defragmentation: defragmenting.noteBatch()
        }
    }

    /// Takes a request that has waited for a version of the file. Nil if its client has cancelled it, or has lost the
    /// permission in the meantime (Member-C3).
    private mutating func takeReader(_ id: RequestID, of method: Member.Method, into output: inout Output) -> Call? {
        guard let call = shared.waiting.take(id)?.call else { return nil }
        guard let error = call.identity.rejection(of: method, in: shared.state) else { return call }
        shared.reject(call, error, into: &output)
        return nil
    }

    /// Forgets the old database, because that of a leader's snapshot at this index replaces it.
    mutating func forgetFile(replacedAt index: LogIndex, into output: inout Output) {
        compacting.rejectClients(&shared, into: &output)
        defragmenting.restart()
        shared.pins.noteReplacement()
        pages.restart()
        snapshots.noteReplacement(at: index)
    }
}
