// Defragmenting.swift: scheduling the work that shrinks the database file.
//
// Compaction deletes old revisions, but the space they used stays in the file for later writes. `etcdctl defrag` gives
// it back to the file system by moving pages toward the front of the file and truncating it. The algorithm is in
// BoltFile/Maintenance/Defragmentation.swift, and this file decides when it runs.
//
// We run one slice per turn, pausing now and then for a page batch to reach the disk (PageBatches.swift). The member
// keeps serving requests throughout:
//
//     turn     1      2      3      4                        90
//     slice    copy   copy   copy   - wait for the batch -   copy   ...   truncate the file, answer the client
//     other    put    get    put    put, get, ...            put
//
// A member can also be configured to defragment without being asked:
//
// - After a compaction, if at least `defragmentsAbove` bytes of the file are free
//   (--experimental-background-defrag-threshold-megabytes).
// - Once at startup, if at least `defragmentsAtStartAbove` bytes are free.
// - When its database is full and the quota only counts pages in use (Quota.swift).
//
// READ NEXT  AutoCompaction.swift
// SHOWN BY   DefragmentingTests, RandomFaultTests, test_kill_under_load.py and test_long_requests.py

import Apply
import Backend
import BoltFile
import Bytes
import EtcdAPI
import Work

/// The defragmentation in progress, if there is one.
struct Defragmenting {
    /// Nil while the database is not being defragmented.
    private var work: Defragmentation?
    /// The requests to answer when it finishes.
    private var clients: [RequestID] = []
    /// Whether the next slice has to wait for a page batch.
    private var awaitsBatch = false
    /// Whether we're blocked by a reader, such as a backup, that has pinned pages we need (PinnedVersions.swift). We
    /// retry on every turn, but `mayContinue` doesn't ask for extra turns, which would be a busy loop.
    private var isBlocked = false
    /// When the defragmentation started, and how large the database was then.
    private var start: (time: Int64, bytes: Int) = (0, 0)
    /// Whether a full database triggers a defragmentation. Cleared by each attempt and set again by a compaction.
    private var startsWhenFull = true

    var isInProgress: Bool { work != nil }
    var clientCount: Int { clients.count }

    // MARK: Starting

    /// Starts a defragmentation for a client, or joins the one in progress. The client is answered when it finishes,
    /// and the work continues even if the client gives up.
    mutating func begin(for call: Call, _ shared: inout SharedState) {
        shared.wait(call, for: .defragmentation)
        clients.append(call.id)
        begin(shared)
    }

    /// Starts a background defragmentation if at least `threshold` bytes are free. A threshold of 0 means never.
    mutating func begin(above threshold: Int, _ shared: borrowing SharedState) {
        if threshold > 0, shared.state.backend.byteCount - shared.state.backend.usedByteCount >= threshold {
            begin(shared)
        }
    }

    /// Call this when a compaction finishes. Starts a defragmentation if enough of the file is now free.
    mutating func noteCompaction(_ shared: borrowing SharedState) {
        startsWhenFull = true
        begin(above: shared.options.defragmentsAbove, shared)
    }

    /// Starts a defragmentation if that might let this member clear its NOSPACE alarm.
    private mutating func beginIfFull(_ shared: borrowing SharedState) {
        // A compaction can leave many pages with only a few keys each. They still count as in use, so the database
        // stays full until they're packed together. There's no need if a tenth of the quota is already available,
        // because then the alarm is about to be cleared anyway (Quota.swift).
        guard shared.options.quotaCountsPagesInUse, startsWhenFull, work == nil,
            shared.state.alarms.contains(.nospace, of: shared.id),
            !Quota.hasSpace(for: shared.options.quotaBytes / 10, shared)
        else { return }

        // If the database is full of live data, this won't help, and we mustn't keep trying forever. Wait for the next
        // compaction, since nothing else removes many keys from pages.
        startsWhenFull = false
        begin(shared)
    }

    private mutating func begin(_ shared: borrowing SharedState) {
        guard work == nil else { return }
        work = Defragmentation()
        start = (shared.now, shared.state.backend.byteCount)
    }

    /// Restarts any defragmentation in progress because the database has been replaced.
    mutating func restart() { if work != nil { work = Defragmentation() } }

    // MARK: Slices

    /// Whether the next turn can run a slice.
    func mayContinue(_ pages: PageBatches, _ shared: borrowing SharedState) -> Bool {
        guard isInProgress, !awaitsBatch, !isBlocked, !pages.isClosing else { return false }
        return pages.mayIssue(shared)
    }

    /// Runs the next slice if possible, and answers the waiting clients if it was the last.
    mutating func runSlice(_ pages: inout PageBatches, _ shared: inout SharedState, into output: inout Output) {
        beginIfFull(shared)
        guard isInProgress, !awaitsBatch, pages.mayIssue(shared), !pages.isClosing, var work = work.take() else {
            return
        }
        var slice = shared.turn.slice
        defer { shared.turn.charge(slice) }
        do throws(BoltError) {
            if try shared.state.backend.defragment(&work, &slice) == .finished { return end(&shared, into: &output) }
        } catch { return shared.fail("the database cannot be defragmented: \(error)", into: &output) }
        self.work = work

        // The slice may have stopped because it needs the pages it has vacated. Those can't be reused while a reader
        // has them pinned, or before the move is durable: a crash would bring back the tree that still points to them.
        // In the second case, request a batch and pause until `noteBatch`.
        isBlocked = work.pause == .forReaders
        awaitsBatch = work.pause == .forCommit
        if awaitsBatch { pages.wait(to: .defragmentation) }
    }

    /// Resumes the work now that the batch it was waiting for is durable.
    mutating func noteBatch() { awaitsBatch = false }

    private mutating func end(_ shared: inout SharedState, into output: inout Output) {
        output.effects.append(
            .defragmented(from: start.bytes, to: shared.state.backend.byteCount, milliseconds: shared.now - start.time))
        for id in exchange(&clients, with: []) {
            // The response is an empty message, as in etcd.
            guard let request = shared.waiting.take(id) else { continue }
            shared.reply(to: request.call, since: output.bytes.count, into: &output)
        }
        isBlocked = false
    }
}
