// WatchCatchUp.swift: replaying history to unsynced watchers.
//
// A watcher is unsynced when it starts at a past revision or falls behind, typically because its client is slow. To
// catch up, it has to read the store's history from its cursor, `next`, to the current revision.
//
// Each watcher could do that on its own. But after a server restart, ten thousand clients may reconnect at once, all
// missing the same few events, and we'd read the same pages ten thousand times. Instead, watchers whose cursors are
// close together share a scan. We scan one short slice of history at a time, so other requests can run in between:
//
//     watcher A, next 101     first in the queue, so the slice starts at 101 and runs for about 4,096 changes
//     watcher B, next 2000    inside the slice: joins the scan
//     watcher C, next 100     too old: waits for another slice
//     watcher D, next 9000    too new: waits for another slice
//
// Each slice goes through three steps:
//
//     1  gatherReaders   Choose up to 512 unsynced watchers, which we call the slice's readers.
//     2  read            Scan the slice once, matching each change to the readers that want it.
//     3  sendToReaders   Send the events and advance the cursors. Readers that have caught up become synced.
//
// On a first read, imagine a single reader, and skip large revisions, postponed readers and parked streams.
//
// COST       About half a millisecond per slice: a scan of the B+tree's leaves, plus one lookup per change.
// IN ETCD    server/storage/mvcc/watchable_store.go: syncWatchers.
// READ NEXT  WatchProgress.swift: telling idle watchers how far they've gotten.

package import Backend
import Bytes
import Containers
import Identifiers
package import MVCC
import Trace
package import Work

/// Who is waiting to catch up, and who is being served right now.
struct CatchUpScan {
    /// The streams whose unsynced watchers are waiting for a slice, served round-robin. A blocked stream (one whose
    /// client has too much left to read) can't join until it has drained.
    var queue = Queue<StreamRow>()
    /// The unsynced watchers that were chosen for the current slice of history, and the streams taken from the queue.
    var readers: [WatchReader] = []
    fileprivate var streams: [StreamRow] = []
    /// The revision that these readers are in the middle of, if it needs several calls.
    var largeRevision: LargeRevision?
}

/// A watcher that's reading the current slice.
struct WatchReader {
    let watcher: WatcherRow
    /// The last revision counted toward this reader's response, and the count so far. A revision counts if it changed a
    /// key in the watcher's range, even if a filter drops all its events.
    var lastRevision = Revision.zero
    var revisionCount = 0
    /// The first revision that didn't fit in the response, or nil if everything has fit so far.
    var firstOmitted: Revision?
    /// Whether we hit the memory limit while collecting this reader's events. If so, it gets nothing from this slice
    /// and reads the same revisions again later.
    var isPostponed = false

    /// Counts a revision toward this reader's response. Returns false if the response already has `limit` others, or
    /// the reader has been postponed.
    fileprivate mutating func accept(_ revision: Revision, limit: Int) -> Bool {
        if isPostponed || firstOmitted != nil { return false }
        if revision == lastRevision { return true }
        if revisionCount == limit {
            firstOmitted = revision
            return false
        }
        lastRevision = revision
        revisionCount += 1
        return true
    }
}

extension WatchHub {
    /// Whether `catchUp` has anything to do right now.
    package var needsCatchUp: Bool { scan.largeRevision != nil || (!scan.queue.isEmpty && !lacksMemory) }

    /// The watchers that are in the middle of a large revision. They aren't included in `counts.unsynced`.
    package var readingCount: Int { scan.readers.count { watchers[$0.watcher].state == .reading } }

    /// Reads one slice of history and sends its events to a group of unsynced watchers. Keep calling it while
    /// `needsCatchUp` is true, but only after `notify` has finished, because a watcher can only become synced at the
    /// latest revision.
    ///
    /// `budget` determines the size of the slice. A revision that costs `limit` or more gets a slice to itself, which
    /// is spread over several calls (WatchLargeRevision.swift).
    package mutating func catchUp(
        _ store: borrowing Store, _ backend: borrowing Backend, _ header: HeaderFields, _ budget: inout Budget,
        limit: Int
    ) throws(StoreError) -> Completion {
        precondition(notified == store.revision, "Watch-W2: the synced watchers lack events")

        // Choose the readers, unless we still have some that are partway through a large revision. Reading a revision
        // costs at least one work unit, so the budget also bounds how many revisions the slice can span.
        if scan.readers.isEmpty { gatherReaders(store, header, span: budget.limit) }
        var batch = self.batch.take()
        defer { self.batch = batch.emptied() }

        // Read the slice and send its events. The normal path is `read` followed by `sendToReaders`. The other branches
        // handle a revision that's too large for one call.
        if scan.largeRevision != nil {
            try continueLargeRevision(&batch, store, backend, header, &budget)
        } else if !scan.readers.isEmpty {
            switch try read(&batch, store, backend, &budget, limit: limit) {
            case .before(let end): sendToReaders(&batch, upTo: end, header)
            case .tooLarge(let revision):
                scan.largeRevision = LargeRevision(
                    revision, readerCount: scan.readers.count, compacted: store.compacted)
            }
        }
        guard scan.largeRevision == nil else { return .unfinished }

        // The slice is done, so requeue the streams that are still behind. The first one goes last, so that another
        // stream decides where the next slice starts.
        for stream in scan.streams.dropFirst() { requeue(stream) }
        if let first = scan.streams.first { requeue(first) }
        scan.readers = []
        scan.streams = []
        return needsCatchUp ? .unfinished : .finished
    }

    /// Adds a stream to the catch-up queue if it has unsynced watchers and isn't blocked. For a blocked stream,
    /// `drained` (Watch.swift) calls this again later.
    mutating func enqueue(_ stream: StreamRow) {
        guard streams[stream].unsynced.first != .none, !streams[stream].isQueued, !isBlocked(stream) else { return }
        streams[stream].isQueued = true
        scan.queue.append(stream)
    }

    /// Requeues a stream if it still has unsynced watchers and isn't blocked, or frees its row if it has been closed.
    /// `isQueued` stays true until this call so that nothing else can requeue the stream in the middle of a slice.
    private mutating func requeue(_ stream: StreamRow) {
        streams[stream].isQueued = false
        if streams[stream].isOpen { enqueue(stream) } else { streams.free(stream) }
    }

    // MARK: Choosing the readers

    /// Chooses the readers from the streams at the front of the queue. The slice starts at the first reader's `next`,
    /// and every other reader's `next` is less than `span` revisions past that.
    private mutating func gatherReaders(_ store: borrowing Store, _ header: HeaderFields, span: Int) {
        // There may be thousands of unsynced watchers that can't join this slice. Cap the number of streams and
        // watchers we look at, so the search doesn't hold up other requests.
        var visitsLeft = limits.readersInSlice * 4
        var passedOver: [StreamRow] = []
        while scan.readers.count < limits.readersInSlice, visitsLeft > 0, let stream = scan.queue.popFirst() {
            guard streams[stream].isOpen else {
                requeue(stream)
                continue
            }
            visitsLeft -= 1

            // Pass over a stream whose client isn't keeping up, since there's no point in reading events we can't send.
            // Under memory pressure we may also park it, which keeps it off the queue for now (WatchMemory.swift).
            if parkIfClientIsBlocked(stream) { continue }
            scan.streams.append(stream)
            guard hasCapacity(stream) else { continue }

            // Offer the slice to this stream's unsynced watchers. One that joins leaves the list, so save its link
            // first.
            var row = streams[stream].unsynced.first
            let unsyncedBefore = streams[stream].unsyncedCount
            while row != .none, scan.readers.count < limits.readersInSlice, visitsLeft > 0 {
                visitsLeft -= 1
                let following = watchers[row].after
                considerReader(row, store, header, span: span)
                row = following
            }
            let wasServed = unsyncedBefore == 0 || streams[stream].unsyncedCount < unsyncedBefore
            if !wasServed { passedOver.append(scan.streams.removeLast()) }
        }

        // A stream that got nothing out of this slice keeps its position in the queue. If it went to the back, it might
        // never come first and get to decide where a slice starts.
        scan.queue.prepend(passedOver)
    }

    /// Decides whether an unsynced watcher joins this slice, waits for another, is already caught up or must be
    /// canceled.
    private mutating func considerReader(_ row: WatcherRow, _ store: borrowing Store, _ header: HeaderFields, span: Int)
    {
        let next = watchers[row].next

        // If the history it needs has been compacted, cancel the watcher rather than silently skip events (Watch-W5). A
        // compaction keeps each key's last change at its own revision, so a cursor exactly there is fine.
        if next < store.compacted { return cancelCompacted(row, store, header) }

        // A watcher that isn't missing anything can become synced without reading.
        if next > notified { return leaveScan(row, next: next) }

        // The first watcher to get here decides where the slice starts, and others join if their cursor is within the
        // span. One that's further back would miss events, and the scan wouldn't reach one that's too far ahead, so
        // those wait for another slice.
        let start = scan.readers.isEmpty ? next : watchers[scan.readers[0].watcher].next
        guard next >= start, next.rawValue - start.rawValue < Int64(span) else { return }

        // Move the watcher to its range's `reading` list, where `matchReaders` can find it from a changed key.
        leaveList(row)
        watchers[row].state = .reading
        watchers[row].reader = UInt16(scan.readers.count)
        watchers.append(row, to: &ranges.rows[watchers[row].range].reading)
        scan.readers.append(WatchReader(watcher: row))
    }

    // MARK: Reading

    private enum SliceEnd {
        /// Everything before this revision was read.
        case before(Revision)
        /// The slice's first revision is too large for one call.
        case tooLarge(Revision)
    }

    /// Scans the history from the first reader's `next`, collecting events in `batch` until the budget or the history
    /// runs out. A revision that costs `limit` or more is left for a slice of its own.
    private mutating func read(
        _ batch: inout EventBatch, _ store: borrowing Store, _ backend: borrowing Backend, _ budget: inout Budget,
        limit: Int
    ) throws(StoreError) -> SliceEnd {
        var history = try RevisionCursor(backend, from: watchers[scan.readers[0].watcher].next)
        let start = budget.spent
        while history.isValid {
            // A slice can only end between revisions, or a client could see half a transaction (Watch-W1). We always
            // attempt the first revision, even with no budget left, so that we make progress.
            let revision = history.stored.revision.main
            let earlierMatches = batch.matches.count
            let spentBefore = budget.spent
            let isFirstRevision = spentBefore == start
            if budget.isSpent, !isFirstRevision { return .before(revision) }

            // Match each change in this revision to its readers, going over budget if necessary.
            while let change = try history.nextChange(upTo: revision) {
                try matchReaders(of: change, &batch, store, backend, &budget)
                guard budget.spent - spentBefore >= limit || budget.isOutOfTime else { continue }

                // The rare case: this revision is too large or too slow to read in one go. We can't send part of it, so
                // discard its events and end the slice just before it. If it was the slice's first revision, the next
                // calls reread it piece by piece.
                batch.matches.removeSubrange(earlierMatches...)
                return isFirstRevision ? .tooLarge(revision) : .before(revision)
            }
        }

        // We've reached the end of the history, so the slice covers everything through `notified`.
        return .before(notified.next)
    }

    /// Fills `found` with the watched ranges that contain `key`. Ranges with no readers may be left out.
    private func findRanges(containing key: ByteView, _ found: inout [RangeRow], _ budget: inout Budget) {
        let isComplete = ranges.gather(containing: key, limit: limits.readersInSlice, into: &found)
        budget.spend(1 + found.count / 4, bytes: key.count)
        if isComplete { return }

        // The key is in so many ranges that it's cheaper to test the readers' ranges directly. Only a range's first
        // reader reports it, or we'd send duplicate events.
        found = scan.readers.compactMap { reader in
            guard watchers[reader.watcher].state == .reading else { return nil }
            let range = watchers[reader.watcher].range
            guard ranges.rows[range].reading.first == reader.watcher else { return nil }
            return ranges.contains(range, key) ? range : nil
        }
    }

    /// Adds a match to `batch` for each reader that should get `change`.
    mutating func matchReaders(
        of change: WatchChange, _ batch: inout EventBatch, _ store: borrowing Store, _ backend: borrowing Backend,
        _ budget: inout Budget
    ) throws(StoreError) {
        var change = change
        let earlierMatches = batch.matches.count

        // Look the key up once, then walk the readers of each matching range, just as `notify` does for synced
        // watchers.
        findRanges(containing: change.key, &batch.ranges, &budget)
        for range in batch.ranges {
            var row = ranges.rows[range].reading.first
            while row != .none {
                let watcher = watchers[row]
                let reader = Int(watcher.reader)
                defer { row = watcher.after }

                // The slice may start before this reader's cursor, so skip changes it has already seen or never asked
                // for. Also skip the reader if its response is full (1,000 revisions, as in etcd) or it filters out
                // this type of event.
                guard change.revision >= watcher.next,
                    scan.readers[reader].accept(change.revision, limit: limits.revisionsInReply)
                else { continue }
                guard !watcher.options.drops(isDelete: change.isDelete) else { continue }

                // To limit memory use, we postpone any reader that would add to a full batch. The first reader is
                // exempt, or a slice might make no progress at all.
                if reader > 0, isFull(batch) {
                    scan.readers[reader].isPostponed = true
                    continue
                }
                batch.addMatch(for: row)
                if watcher.options.contains(.prevKV) { try change.loadPrevious(store, backend, &budget) }
            }
        }

        // Store the change once for all the readers that want it, but charge the budget for every copy we'll send.
        batch.keepIfMatched(change)
        let matches = batch.matches.count - earlierMatches
        budget.spend(matches / 16, bytes: matches * change.byteCount)
    }

    // MARK: Sending

    /// Sends each reader its events, then makes it synced or unsynced. `end` is the first revision after the slice.
    private mutating func sendToReaders(
        _ batch: inout EventBatch, upTo end: Revision, _ header: HeaderFields
    ) {
        // We collected the matches in history order. Sorting groups them by watcher and keeps each one's in order.
        let groups = batch.sortByReader(count: scan.readers.count) { Int(watchers[$0].reader) }
        for (reader, events) in zip(scan.readers, groups) where watchers[reader.watcher].state == .reading {
            let row = reader.watcher

            // Check again that the client is keeping up, because our responses to earlier readers may have filled the
            // same stream. A reader that can't be sent its events must keep its cursor, or it would lose them for good.
            // It rereads these revisions later: `drained` requeues a blocked stream once the backlog is gone.
            guard !reader.isPostponed, events.isEmpty || hasCapacity(watchers[row].stream) else {
                leaveScan(row, next: watchers[row].next)
                continue
            }

            // Send the events (WatchReplies.swift). The header carries the current revision, however old they are. Then
            // advance the cursor to the end of the slice, or to where the response filled up. A reader with no events
            // advances too, since nothing in the slice concerns it.
            if !events.isEmpty { sendEvents(to: row, events, of: batch, notified, header) }
            leaveScan(row, next: min(reader.firstOmitted ?? end, end))
        }
    }

    /// Takes a watcher that has everything before `next` out of its list, and makes it synced or unsynced.
    mutating func leaveScan(_ row: WatcherRow, next: Revision) {
        leaveList(row)

        // The cursor never moves backward. If a reader joined at 3000 but the slice ended at 2500, rewinding would send
        // it events it has already seen or never asked for.
        watchers[row].next = max(watchers[row].next, next)
        finishReading(row)
    }

    /// Makes a watcher synced if it has caught up, and unsynced otherwise. It must already have left its list.
    private mutating func finishReading(_ row: WatcherRow) {
        // Synced watchers only get the revisions after `notified`, so a watcher may join them only if it has everything
        // up to there (Watch-W2). With `notified` at 13, a cursor of 14 has caught up. A cursor of 13 would lose
        // revision 13, so that watcher goes to the back of its stream's list to wait for another slice.
        guard watchers[row].next > notified else { return becomeUnsynced(row) }

        // No write can run between the check and this handoff, so `notify` picks up exactly where the replay stopped.
        becomeSynced(row)
        trace.emit(
            WatcherCaughtUp(
                stream: streams[watchers[row].stream].id.rawValue, watcher: Int(watchers[row].id),
                revision: notified))
    }
}
