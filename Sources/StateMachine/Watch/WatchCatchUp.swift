// WatchCatchUp.swift: sending old events to unsynced watchers.
//
// Each unsynced watcher could read the history by itself. But after a server restart, ten thousand clients reconnect
// at once. All of them have missed the same few events, and would read the same pages ten thousand times. Instead,
// watchers that need about the same revisions read them together, one SLICE of the history at a time:
//
//     history    ...|100|101|102| ......................................... |4195|4196|...
//     first in the queue  ^ begins the slice                    the slice ends ^  after about 4,096 changes
//     others         ^ too old: not this time         ^ inside: takes part         ^ too new: not this time
//
// Up to 512 watchers take part in a slice. They are added to the `reading` lists of their ranges, so each change is
// looked up once and finds its readers in the same way as a new change finds synced watchers. At the end each
// watcher receives its events. Its `next` moves to the end of the slice, or to the revision at which its response
// was full. A watcher that has then received everything becomes synced.
//
// FAIRNESS. The slice begins at the `next` of the first watcher of the first stream in the queue. Afterwards, that
// stream goes to the end of the queue, and the watcher to the end of its stream's list, so that every unsynced watcher
// eventually begins a slice.
//
// SIZE OF A SLICE. A slice ends at the end of a revision, because the events of one revision must be sent together. If
// its first revision alone is too large, it takes several calls of `catchUp`.
//
// COST     About half a millisecond per slice: a scan of the leaves, and a lookup for each change.
// IN ETCD    server/storage/mvcc/watchable_store.go: syncWatchers.
// READ NEXT  WatchLargeRevision.swift: a revision that needs several calls.

package import Backend
import Bytes
import Containers
import Identifiers
package import MVCC
import Trace
package import Work

struct CatchUpScan {
    /// The streams that have unsynced watchers and aren't blocked, in the order in which they're served.
    var queue = Queue<StreamRow>()
    /// The unsynced watchers that were chosen for the current slice of history, and the streams taken from the queue.
    var readers: [WatchReader] = []
    fileprivate var streams: [StreamRow] = []
    /// The revision that these readers are in the middle of, if it needs several calls.
    var largeRevision: LargeRevision?
}

/// A watcher that takes part in the current slice.
struct WatchReader {
    let watcher: WatcherRow
    /// The last revision that changed a key in its range, and the number of such revisions. Includes revisions whose
    /// events are all dropped by a filter.
    var lastRevision = Revision.zero
    var revisionCount = 0
    /// The first revision that no longer fits into its response; nil if everything fits.
    var firstOmitted: Revision?
    /// Whether its events did not fit into memory beside those of the others. It reads the slice again later.
    var isPostponed = false

    /// Counts a revision toward this reader's response. Returns false if the response already has `limit` others.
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
    /// Whether to call `catchUp`.
    package var hasWork: Bool { scan.largeRevision != nil || (!scan.queue.isEmpty && !lacksMemory) }

    /// The watchers that are in the middle of a large revision. They aren't included in `counts.unsynced`.
    package var readingCount: Int { scan.readers.count { watchers[$0.watcher].state == .reading } }

    /// Reads one slice of history and sends the events to the watchers that take part. Call it while `hasWork` is true,
    /// and only when `notify` has finished, because a watcher may become synced only at the newest revision.
    ///
    /// A revision that costs more than `limit` is a slice of its own, and is read in several calls.
    package mutating func catchUp(
        _ store: borrowing Store, _ backend: borrowing Backend, _ header: HeaderFields, _ budget: inout Budget,
        limit: Int
    ) throws(StoreError) -> Completion {
        precondition(notified == store.revision, "Watch-W2: the synced watchers lack events")
        if scan.readers.isEmpty { gatherReaders(store, header, span: budget.limit) }
        var batch = self.batch.take()
        defer { self.batch = batch.emptied() }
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
        // The stream that began the slice goes to the end of the queue, so that another one begins the next slice.
        for stream in scan.streams.dropFirst() { requeue(stream) }
        if let first = scan.streams.first { requeue(first) }
        scan.readers = []
        scan.streams = []
        return hasWork ? .unfinished : .finished
    }

    /// Adds a stream to the catch-up queue if it has unsynced watchers and isn't blocked.
    mutating func enqueue(_ stream: StreamRow) {
        guard streams[stream].unsynced.first != .none, !streams[stream].isQueued, !isBlocked(stream) else { return }
        streams[stream].isQueued = true
        scan.queue.append(stream)
    }

    /// Puts a stream back into the queue, if it still has unsynced watchers and is not blocked. Until then
    /// `isQueued` remained true, so that no other code could add the stream earlier.
    private mutating func requeue(_ stream: StreamRow) {
        streams[stream].isQueued = false
        if streams[stream].isOpen { enqueue(stream) } else { streams.free(stream) }
    }

    // MARK: Choosing the readers

    /// Chooses watchers from the first streams in the queue. The slice begins at the `next` of the first one, and the
    /// others begin less than `span` revisions later.
    private mutating func gatherReaders(_ store: borrowing Store, _ header: HeaderFields, span: Int) {
        // Limits the time for examining watchers that do not take part.
        var examinations = limits.readersInSlice * 4
        while scan.readers.count < limits.readersInSlice, examinations > 0, let stream = scan.queue.popFirst() {
            guard streams[stream].isOpen else {
                requeue(stream)
                continue
            }
            examinations -= 1
            if parkIfClientIsBlocked(stream) { continue }
            scan.streams.append(stream)
            guard hasCapacity(stream) else { continue }
            var row = streams[stream].unsynced.first
            while row != .none, scan.readers.count < limits.readersInSlice, examinations > 0 {
                examinations -= 1
                let following = watchers[row].after
                considerReader(row, store, header, span: span)
                row = following
            }
        }
    }

    /// Adds an unsynced watcher to the readers if it needs this slice of history.
    private mutating func considerReader(_ row: WatcherRow, _ store: borrowing Store, _ header: HeaderFields, span: Int)
    {
        let next = watchers[row].next
        if next < store.compacted { return cancelCompacted(row, store, header) }
        if next > notified { return leaveScan(row, next: next) }
        let start = scan.readers.isEmpty ? next : watchers[scan.readers[0].watcher].next
        guard next >= start, next.rawValue - start.rawValue < Int64(span) else { return }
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

    /// Reads until the slice is full. A revision that costs `limit` or more is left for a slice of its own.
    private mutating func read(
        _ batch: inout EventBatch, _ store: borrowing Store, _ backend: borrowing Backend, _ budget: inout Budget,
        limit: Int
    ) throws(StoreError) -> SliceEnd {
        var history = try History(backend, from: watchers[scan.readers[0].watcher].next)
        let start = budget.spent
        while history.isValid {
            let revision = history.stored.revision.main
            let earlierMatches = batch.matches.count
            let spentBefore = budget.spent
            let isFirstRevision = spentBefore == start
            if budget.isSpent, !isFirstRevision { return .before(revision) }
            while let change = try history.nextChange(upTo: revision) {
                try matchReaders(of: change, &batch, store, backend, &budget)
                guard budget.spent - spentBefore >= limit || budget.isOutOfTime else { continue }
                // This revision is too large, or too slow to read. Drop its events, so that it can be a slice of its own.
                batch.matches.removeSubrange(earlierMatches...)
                return isFirstRevision ? .tooLarge(revision) : .before(revision)
            }
        }
        return .before(notified.next)
    }

    /// Finds the ranges that contain a key, or at least those that have readers.
    private func findRanges(containing key: ByteView, _ found: inout [RangeRow], _ budget: inout Budget) {
        let isComplete = ranges.gather(containing: key, limit: limits.readersInSlice, into: &found)
        budget.spend(1 + found.count / 4, bytes: key.count)
        if isComplete { return }
        // Too many ranges contain the key, so test those of the readers instead, each range once.
        found = scan.readers.compactMap { reader in
            guard watchers[reader.watcher].state == .reading else { return nil }
            let range = watchers[reader.watcher].range
            guard ranges.rows[range].reading.first == reader.watcher else { return nil }
            return ranges.contains(range, key) ? range : nil
        }
    }

    /// Finds the readers that receive a change.
    mutating func matchReaders(
        of change: WatchChange, _ batch: inout EventBatch, _ store: borrowing Store, _ backend: borrowing Backend,
        _ budget: inout Budget
    ) throws(StoreError) {
        var change = change
        let earlierMatches = batch.matches.count
        findRanges(containing: change.key, &batch.ranges, &budget)
        for range in batch.ranges {
            var row = ranges.rows[range].reading.first
            while row != .none {
                let watcher = watchers[row]
                let reader = Int(watcher.reader)
                defer { row = watcher.after }
                guard change.revision >= watcher.next,
                    scan.readers[reader].accept(change.revision, limit: limits.revisionsInReply)
                else { continue }
                guard !watcher.options.drops(isDelete: change.isDelete) else { continue }
                // The first reader is never postponed, so every slice makes progress.
                if reader > 0, isFull(batch) {
                    scan.readers[reader].isPostponed = true
                    continue
                }
                batch.addMatch(for: row)
                if watcher.options.contains(.prevKV) { try change.loadPrevious(store, backend, &budget) }
            }
        }
        batch.keepIfMatched(change)
        let matches = batch.matches.count - earlierMatches
        budget.spend(matches / 16, bytes: matches * change.byteCount)
    }

    // MARK: Sending

    /// Sends each reader its events, and makes it synced or unsynced.
    ///
    /// If a stream becomes blocked while events are sent to its watchers, the remaining ones with events in the slice
    /// keep their `next` and read the slice again later. `drained` puts the stream back into the queue.
    private mutating func sendToReaders(
        _ batch: inout EventBatch, upTo end: Revision, _ header: HeaderFields
    ) {
        batch.matches.sort()
        for reader in scan.readers where watchers[reader.watcher].state == .reading {
            let row = reader.watcher
            let events = batch.group(of: row)
            guard !reader.isPostponed, events.isEmpty || hasCapacity(watchers[row].stream) else {
                leaveScan(row, next: watchers[row].next)
                continue
            }
            if !events.isEmpty { send(row, events, of: batch, notified, header) }
            leaveScan(row, next: min(reader.firstOmitted ?? end, end))
        }
    }

    /// Ends the slice for a reader that has received everything before `next`.
    mutating func leaveScan(_ row: WatcherRow, next: Revision) {
        leaveList(row)
        watchers[row].next = max(watchers[row].next, next)
        finishReading(row)
    }

    /// Makes a watcher synced if its `next` is in the future. Otherwise it continues to lag.
    private mutating func finishReading(_ row: WatcherRow) {
        guard watchers[row].next > notified else { return becomeUnsynced(row) }
        becomeSynced(row)
        trace.emit(
            WatcherCaughtUp(
                stream: streams[watchers[row].stream].id.rawValue, watcher: Int(watchers[row].id),
                revision: notified))
    }
}
