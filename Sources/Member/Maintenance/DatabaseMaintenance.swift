// DatabaseMaintenance.swift: coordinating maintenance work on the database file.
//
// Applying an entry only changes pages in memory, and they reach the file later, in batches. Most maintenance tasks
// need the file to be up to date at some point, so they queue an operation and wait for the next batch. This file
// connects those tasks to the queue, and resumes each one when its batch is durable:
//
//     Compacting ------- the client wants the removal on disk ---+
//     Defragmenting ---- moved pages are free afterwards --------+--> PageBatches --- durable ---> `perform`
//     MemberSnapshots -- the file must match the snapshot -------+        |
//     a backup, a hash - they read a pinned version -------------+        +--> Quota: is the file too large now?
//
// A pinned version is a read-only snapshot of the B+tree, like a read transaction in bbolt (PinnedVersions.swift).
//
// READ NEXT  PageBatches.swift

import Apply
import BoltFile
import Identifiers
import MVCC
import RaftMessages
import Trace
import Work

extension ServingHalf {
    /// The maximum number of concurrent backup, hash and defragmentation requests. We need a limit because each backup
    /// holds 256 KB, and all of a defragmentation's clients are answered in a single turn.
    private static let requestLimit = threshold(256, atLeast: 3)

    /// Whether new backup, hash and defragmentation requests on this connection should be rejected.
    func isFileBusy(for connection: ClientConnection) -> Bool {
        shared.pins.count + pages.waitingCount + defragmenting.clientCount >= connection.limit(Self.requestLimit)
    }

    /// Does the next piece of compaction work. Finishing a compaction may trigger a background defragmentation.
    mutating func continueCompaction(into output: inout Output) {
        if compacting.runSlice(&shared, into: &output) == .finished { defragmenting.noteCompaction(shared) }

        // Don't answer physical compactions yet. Until the deletions are durable, the old revisions are still in the
        // database on disk.
        for id in compacting.takeFinishedClients(shared) { pages.wait(to: .compaction(id)) }
    }

    /// Commits the open page batch if it's due or an operation is waiting for it.
    mutating func writePages(_ consensus: ConsensusHalf, into output: inout Output) {
        let (isIssued, wasAwaited) = pages.issueIfDue(&shared, consensus, into: &output)
        if isIssued { quota.checkBatch(&proposals, &shared) }

        // If there was nothing to write, the file may already be up to date. No `pagesDurable` call will come in that
        // case, so the waiting operations have to be resumed here.
        if wasAwaited { continueOperations(into: &output) }
    }

    /// Handles the report that the oldest batch in flight is durable.
    mutating func pagesDurable(_ report: PagesDurable, into output: inout Output) {
        shared.trace.cause = pages.noteDurable(report, &shared)
        continueOperations(into: &output)
        shared.trace.cause = .none
    }

    /// Resumes the operations whose batch is durable. After the final batch, it also traces the shutdown.
    private mutating func continueOperations(into output: inout Output) {
        for due in pages.takeDue(shared) { perform(due.operation, due.snapshot, into: &output) }
        guard pages.isClosed else { return }
        shared.trace.cause = .none
        shared.trace.emit(MemberStopped(reason: "shutdown"))
    }

    /// Resumes one operation. For `offer` and `save`, `snapshot` is the Raft snapshot captured with its batch.
    private mutating func perform(_ operation: PageOperation, _ snapshot: Snapshot?, into output: inout Output) {
        switch operation {
        case .copy(let id):
            guard takeReader(id, of: .snapshot, into: &output) != nil else { return }
            output.effects.append(.pinned(id, shared.pins.pin(&shared.state.backend)))
        case .hash(let id):
            guard let call = takeReader(id, of: .hash, into: &output) else { return }
            do throws(BoltError) {
                slicedReads.enqueue(try FileHash(ofPinned: shared.pins.pin(&shared.state.backend)), for: call, &shared)
            } catch { shared.readFailed(.file(error), for: call, into: &output) }
        case .offer(let message, let event):
            // If the file isn't at the snapshot's index, requeue the operation to capture a fresh snapshot.
            if !snapshots.offer(message, event, snapshot, &shared, into: &output) { pages.wait(to: operation) }
        case .save:
            guard let snapshot else { return }
            output.effects.append(.saveSnapshot(snapshot))
        case .compaction(let id): Compacting.reply(to: id, &shared, into: &output)
        case .membershipChange(let reply): reply?.send(&shared, into: &output)
        case .defragmentation: defragmenting.noteBatch()
        }
    }

    /// Takes a backup or hash request that was waiting for a batch. Returns nil if it's no longer waiting, or if the
    /// user has lost permission in the meantime, in which case it's rejected.
    private mutating func takeReader(_ id: RequestID, of method: Member.Method, into output: inout Output) -> Call? {
        guard let call = shared.waiting.take(id)?.call else { return nil }

        // Entries applied during the wait may have revoked the user's access. Check again, because a read must never
        // see data that's newer than the permissions it was checked against (Member-C3).
        guard let error = call.identity.rejection(of: method, in: shared.state) else { return call }
        shared.reject(call, error, into: &output)
        return nil
    }

    /// Resets the state tied to the old database file when the leader's snapshot at `index` replaces it.
    mutating func forgetFile(replacedAt index: LogIndex, into output: inout Output) {
        compacting.rejectClients(&shared, into: &output)
        defragmenting.restart()
        shared.pins.noteReplacement()
        pages.restart()
        snapshots.noteReplacement(at: index)
    }
}
