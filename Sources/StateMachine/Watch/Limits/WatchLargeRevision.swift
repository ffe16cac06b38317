// WatchLargeRevision.swift: catching up on a revision that's too large to read in one call.
//
// A revision's events have to be sent together, and a single range delete can produce a million of them. Any client can
// request them over and over by watching from that revision, so reading them mustn't hold up other requests.
//
// We spread the work over several calls to `catchUp`, keeping the same readers (the unsynced watchers that share the
// scan). Each call appends some more events to their responses, and the last call sends them:
//
//     revision 90    90_0 ... 90_4095 | 90_4096 ... 90_8191 | ... 90_999999 |     90_7 is sub-revision 7
//     responses      encode           | encode              | encode, send  |
//
// The hard part is that other requests run between the calls, and they may cancel a watcher or compact the revision.
//
// READ NEXT  WatchRows.swift: how watchers and streams are stored.

import Backend
import Containers
import Identifiers
import MVCC
import Work

/// The progress of a revision that's being read over several calls.
struct LargeRevision {
    /// The first change that hasn't been read yet.
    fileprivate var next: KeyRevision
    /// The events encoded so far for each reader, in the same order as `CatchUpScan.readers`.
    fileprivate var responses: [CollectedEvents]
    /// The combined size of `responses`.
    fileprivate(set) var byteCount = 0
    /// The store's compacted revision when we started, which lets us detect a compaction between calls.
    fileprivate let compacted: Revision

    init(_ revision: Revision, readerCount: Int, compacted: Revision) {
        self.compacted = compacted
        next = KeyRevision(main: revision, sub: 0)
        responses = (0..<readerCount).map { _ in CollectedEvents() }
    }
}

extension WatchHub {
    /// Once the responses add up to this many bytes, only the first reader may collect more events.
    private static let collectedLimit = threshold(16 << 20, atLeast: 1)

    /// Reads as much of the revision as `budget` allows. If `scan.largeRevision` is nil afterward, the revision has
    /// been finished or abandoned, and all its readers have left the scan.
    mutating func continueLargeRevision(
        _ batch: inout EventBatch, _ store: borrowing Store, _ backend: borrowing Backend, _ header: HeaderFields,
        _ budget: inout Budget
    ) throws(StoreError) {
        guard var large = scan.largeRevision.take() else { return }
        let revision = large.next.main

        // Check what has happened since the last call. There's no point in going on if every reader has been canceled
        // or postponed. And it isn't safe to go on if a new compaction has reached this revision: it may have removed
        // some of the remaining changes or their previous values, so we'd send an incomplete response.
        //
        // Nothing has been sent yet, so we can drop the responses and leave each reader's `next` where it was. A later
        // slice will start over, or cancel the watcher if the history it needs is gone (Watch-W5).
        let isWanted = scan.readers.contains { watchers[$0.watcher].state == .reading && !$0.isPostponed }
        let isIntact = store.compacted < revision || store.compacted == large.compacted
        guard isWanted, isIntact else {
            for reader in scan.readers where watchers[reader.watcher].state == .reading {
                leaveScan(reader.watcher, next: watchers[reader.watcher].next)
            }
            return
        }

        // Resume where we left off, reading at least one change so that every call makes progress. Each event is
        // encoded right away, which copies it. The change itself only borrows bytes from a B+tree page, and those may
        // not be valid by the next call.
        var history = try RevisionCursor(of: backend, from: large.next)
        repeat {
            guard let change = try history.nextChange(upTo: revision) else { break }
            batch.removeChanges()
            try matchReaders(of: change, &batch, store, backend, &budget)
            for match in batch.matches {
                collect(batch.changes[0], for: Int(watchers[match.watcher].reader), in: &large, header)
            }
        } while !budget.isSpent

        // If that was the revision's last change, send the responses. Otherwise, save our position for the next call.
        guard history.isValid, history.stored.revision.main == revision else {
            return sendToReaders(large, header)
        }
        large.next = history.stored.revision
        scan.largeRevision = large
    }

    /// Sends the finished responses and advances each reader past the revision. A reader that was postponed, or whose
    /// stream has no room for its events, keeps its `next` and reads the revision again later.
    private mutating func sendToReaders(_ large: LargeRevision, _ header: HeaderFields) {
        for (reader, response) in zip(scan.readers, large.responses) where watchers[reader.watcher].state == .reading {
            let wasSent = !reader.isPostponed && sendCollected(response, to: reader.watcher, header)
            leaveScan(reader.watcher, next: wasSent ? large.next.main.next : watchers[reader.watcher].next)
        }
    }

    /// Adds an event to a reader's response, or postpones the reader if the responses are using too much memory.
    private mutating func collect(
        _ change: WatchChange, for reader: Int, in large: inout LargeRevision, _ header: HeaderFields
    ) {
        // Every reader gets its own copy, so 512 readers could need 512 times the revision's size. The first reader is
        // exempt from the limit, since otherwise a revision larger than the limit could never be sent to anyone.
        guard reader == 0 || large.byteCount < Self.collectedLimit else {
            scan.readers[reader].isPostponed = true
            return
        }
        large.byteCount += add(change, to: large.responses[reader], of: watchers[scan.readers[reader].watcher], header)
    }
}
