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
// SHOWN BY   DefragmentingTests, RandomFaultTests, Tests/Storage/test_kill_under_load.py and test_long_requests.py

import Alarms
import Backend
import BoltFile
import Bytes
import EtcdAPI
import Identifiers
import MVCC
import StateMachine
import Trace
import Work

/// The defragmentation in progress, if there is one.
struct Defragmenting {
    /// Nil while the database is not being defragmented.
    fileprivate var work: Defragmentation?
    /// The clients that wait for the end.
    fileprivate(set) var clients: [RequestID] = []
    /// Whether the next slice has to wait for a page batch.
    fileprivate var isWriting = false
    /// Whether the work cannot continue because a pinned version, which is still being read, keeps too many pages.
    /// Every turn tries again, but the member does not request a turn only for that (`mayDefragment`).
    fileprivate var isBlocked = false
    /// The time and the size of the database at the start.
    fileprivate var start: (time: Int64, bytes: Int) = (0, 0)
    /// Whether to defragment a full database. False after an attempt, until the next compaction.
    fileprivate var startsWhenFull = true
}

extension ServingHalf {
    /// Whether the database file is being made smaller.
    var isDefragmenting: Bool { defragmenting.work != nil }

    /// Whether the next turn can do a slice.
    var mayDefragment: Bool {
        isDefragmenting && !defragmenting.isWriting && !defragmenting.isBlocked && mayIssuePages && !pages.isClosing
    }

    mutating func defragment(for id: RequestID, arrival: EventSequence) {
        waiting.add(id, arrival, at: now, .defragmentation)
        defragmenting.clients.append(id)
        beginDefragmentation()
    }

    /// Begins in the background if at least `threshold` bytes are free. 0 means never.
    mutating func defragment(above threshold: Int) {
        if threshold > 0, state.backend.byteCount - state.backend.usedByteCount >= threshold { beginDefragmentation() }
    }

    /// Begins after a compaction, if it has made a defragmentation worthwhile.
    mutating func noteFreedPages() {
        defragmenting.startsWhenFull = true
        defragment(above: options.defragmentsAbove)
    }

    private mutating func defragmentIfFull() {
        guard options.quotaCountsPagesInUse, defragmenting.startsWhenFull, defragmenting.work == nil,
            state.alarms.contains(.nospace, of: id), !hasSpace(for: options.quotaBytes / 10)
        else { return }
        defragmenting.startsWhenFull = false
        beginDefragmentation()
    }

    private mutating func beginDefragmentation() {
        guard defragmenting.work == nil else { return }
        defragmenting.work = Defragmentation()
        defragmenting.start = (now, state.backend.byteCount)
    }

    /// Begins again, because the database was replaced.
    mutating func restartDefragmentation() {
        if defragmenting.work != nil { defragmenting.work = Defragmentation() }
    }

    mutating func stepDefragmentation(into output: inout Output) {
        defragmentIfFull()
        guard defragmenting.work != nil, !defragmenting.isWriting, mayIssuePages, !pages.isClosing, !hasFailed,
            var work = defragmenting.work.take()
        else { return }
        do throws(BoltError) {
            var slice = Budget(options.work.slice)
            defer { turn.count(slice) }
            if try state.backend.defragment(&work, &slice) == .finished { return endDefragmentation(into: &output) }
            defragmenting.work = work
            defragmenting.isBlocked = work.pause == .forReaders
            guard work.pause == .forCommit else { return }
            defragmenting.isWriting = true
            waitForPages(to: .defragmentation)
        } catch {
            fail("the database cannot be defragmented: \(error)", into: &output)
        }
    }

    /// Continues after a page batch.
    mutating func continueDefragmentation() { defragmenting.isWriting = false }

    private mutating func endDefragmentation(into output: inout Output) {
        let (time, bytes) = defragmenting.start
        output.effects.append(
            .defragmented(from: bytes, to: state.backend.byteCount, milliseconds: now - time))
        for id in defragmenting.clients {
            // The response is an empty message, in etcd too.
            guard let request = waiting.take(id) else { continue }
            reply(id, since: output.bytes.count, arrival: request.arrival, into: &output)
        }
        let startsWhenFull = defragmenting.startsWhenFull
        defragmenting = Defragmenting()
        defragmenting.startsWhenFull = startsWhenFull
    }
}
