// Defragmenting.swift: when the database file becomes smaller.
//
// A compaction deletes old revisions, but their space stays in the file, for later writes. `etcdctl defrag` returns it
// to the file system. BoltFile/Maintenance/Defragmentation.swift does that in slices, and this file decides when they run: one in
// each turn. In between, the member serves other requests. After enough pages were copied, the next slice has to wait
// until a page batch is on disk, because only then can the old places of these pages be reused (PageBatches.swift):
//
//     turn     1      2      3      4                        90
//     slice    copy   copy   copy   - wait for the batch -   copy   ...   the file is shortened, the client is notified
//     other    put    get    put    put, get, ...            put
//
// IN THE BACKGROUND. `defragmentsAbove` starts the same work after a compaction, if that many bytes of the file are
// free (--experimental-background-defrag-threshold-megabytes). `defragmentsAtStartAbove` does it once after a start.
//
// A FULL DATABASE can have pages that contain only a few keys, because a compaction has deleted the others. If the
// quota counts only the pages in use, the member defragments such a database itself, unless enough space is free for
// its alarm to end anyway (Quota.swift). It tries again only after the next compaction, because nothing else removes
// many keys from the pages.
//
// A CLIENT whose call arrives during a defragmentation gets its response at the end of it. A client that gives up does
// not stop the work.
//
// READ NEXT  AutoCompaction.swift
// SHOWN BY   DefragmentingTests, RandomFaultTests, test_kill_under_load.py and test_long_requests.py

import Alarms
import Backend
import BoltFile
import Bytes
import EtcdAPI
import StateMachine
import Work

/// The defragmentation in progress, if there is one.
struct Defragmenting {
    /// Nil while the database is not being defragmented.
    private var work: Defragmentation?
    /// The clients that wait for the end.
    private var clients: [RequestID] = []
    /// Whether the next slice has to wait for a page batch.
    private var isWriting = false
    /// Whether the work cannot continue because a pinned version, which is still being read, keeps too many pages.
    /// Every turn tries again, but the member does not request a turn only for that (`mayContinue`).
    private var isBlocked = false
    /// The time and the size of the database at the start.
    private var start: (time: Int64, bytes: Int) = (0, 0)
    /// Whether to defragment a full database. False after an attempt, until the next compaction.
    private var startsWhenFull = true

    var isInProgress: Bool { work != nil }
    var clientCount: Int { clients.count }

    // MARK: Beginning

    mutating func begin(for call: Call, _ shared: inout SharedState) {
        shared.wait(call, for: .defragmentation)
        clients.append(call.id)
        begin(shared)
    }

    /// Begins in the background if at least `threshold` bytes are free. 0 means never.
    mutating func begin(above threshold: Int, _ shared: borrowing SharedState) {
        if threshold > 0, shared.state.backend.byteCount - shared.state.backend.usedByteCount >= threshold {
            begin(shared)
        }
    }

    /// Begins after a compaction, if it has made a defragmentation worthwhile.
    mutating func noteCompaction(_ shared: borrowing SharedState) {
        startsWhenFull = true
        begin(above: shared.options.defragmentsAbove, shared)
    }

    private mutating func beginIfFull(_ shared: borrowing SharedState) {
        guard shared.options.quotaCountsPagesInUse, startsWhenFull, work == nil,
            shared.state.alarms.contains(.nospace, of: shared.id),
            !Quota.hasSpace(for: shared.options.quotaBytes / 10, shared)
        else { return }
        startsWhenFull = false
        begin(shared)
    }

    private mutating func begin(_ shared: borrowing SharedState) {
        guard work == nil else { return }
        work = Defragmentation()
        start = (shared.now, shared.state.backend.byteCount)
    }

    /// Begins again, because the database was replaced.
    mutating func restart() { if work != nil { work = Defragmentation() } }

    // MARK: Slices

    /// Whether the next turn can do a slice.
    func mayContinue(_ pages: PageBatches, _ shared: borrowing SharedState) -> Bool {
        guard isInProgress, !isWriting, !isBlocked, !pages.isClosing else { return false }
        return pages.mayIssue(shared)
    }

    mutating func runSlice(_ pages: inout PageBatches, _ shared: inout SharedState, into output: inout Output) {
        beginIfFull(shared)
        guard isInProgress, !isWriting, pages.mayIssue(shared), !pages.isClosing, var work = work.take() else { return }
        var slice = shared.turn.slice
        defer { shared.turn.count(slice) }
        do throws(BoltError) {
            if try shared.state.backend.defragment(&work, &slice) == .finished { return end(&shared, into: &output) }
        } catch { return shared.fail("the database cannot be defragmented: \(error)", into: &output) }
        self.work = work
        isBlocked = work.pause == .forReaders
        isWriting = work.pause == .forCommit
        if isWriting { pages.wait(to: .defragmentation) }
    }

    /// Continues after a page batch.
    mutating func noteBatch() { isWriting = false }

    private mutating func end(_ shared: inout SharedState, into output: inout Output) {
        output.effects.append(
            .defragmented(from: start.bytes, to: shared.state.backend.byteCount, milliseconds: shared.now - start.time))
        for id in exchange(&clients, with: []) {
            // The response is an empty message, in etcd too.
            guard let request = shared.waiting.take(id) else { continue }
            shared.reply(to: request.call, since: output.bytes.count, into: &output)
        }
        isBlocked = false
    }
}
