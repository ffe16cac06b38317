// WatchCatchUp.swift: sending old events to lagging watchers.
//
// Each lagging watcher could read the history by itself. But after a server restart, ten thousand clients reconnect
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
// stream goes to the end of the queue, and the watcher to the end of its stream's list, so that every lagging watcher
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

/// A watcher that takes part in the current slice.
struct WatchReader {
    let watcher: UInt32
    /// The last revision that changed a key in its range, and the number of such revisions. Includes revisions whose
    /// events are all dropped by a filter.
    var revision = Revision.zero
    var revisions = 0
    /// The first revision that no longer fits into its response; nil if everything fits.
    var full: Revision?
    /// Whether its events did not fit into memory beside those of the others. It reads the slice again later.
    var isPostponed = false
}

extension WatchHub {
    /// Reads one slice of history and sends the events to the watchers that take part. Call it while `hasWork` is true,
    /// and only when `notify` has finished, because a watcher may become synced only at the newest revision.
    ///
    /// A revision that costs more than `limit` is a slice of its own, and is read in several calls.
    package mutating func catchUp(
        _ store: borrowing Store, _ backend: borrowing Backend, _ header: HeaderFields, _ budget: inout Budget,
        limit: Int
    ) throws(StoreError) -> Completion {
        precondition(notified == store.revision, "Watch-W2: the synced watchers lack events")
        if readers.isEmpty { gatherReaders(store, header, span: budget.limit) }
        var batch = self.batch.take()
        defer { self.batch = batch.emptied() }
        if largeRevision != nil {
            try continueLargeRevision(&batch, store, backend, header, &budget)
        } else if !readers.isEmpty, let end = try read(&batch, store, backend, &budget, limit: limit) {
            sendToReaders(&batch, upTo: end, header)
        }
        guard largeRevision == nil else { return .unfinished }
        // The stream that began the slice goes to the end of the queue, so that another one begins the next slice.
        for stream in turns.dropFirst() { endTurn(stream) }
        if let first = turns.first { endTurn(first) }
        readers = []
        turns = []
        return hasWork ? .unfinished : .finished
    }

    /// Puts a stream back into the queue, if it still has lagging watchers and is not blocked. Until then
    /// `isWaiting` remained true, so that no other code could add the stream earlier.
    private mutating func endTurn(_ stream: UInt32) {
        streams[stream].isWaiting = false
        if streams[stream].isOpen { wait(stream) } else { freeStreams.append(stream) }
    }

    // MARK: Choosing the readers

    /// Chooses watchers from the first streams in the queue. The slice begins at the `next` of the first one, and the
    /// others begin less than `span` revisions later.
    private mutating func gatherReaders(_ store: borrowing Store, _ header: HeaderFields, span: Int) {
        var start: Revision?
        // Limits the time for examining watchers that do not take part.
        var examinations = limits.readersInSlice * 4
        while readers.count < limits.readersInSlice, examinations > 0, let stream = waiting.popFirst() {
            guard streams[stream].isOpen else {
                endTurn(stream)
                continue
            }
            examinations -= 1
            if blockWithClient(stream) { continue }
            turns.append(stream)
            guard hasCapacity(stream) else { continue }
            var slot = streams[stream].unsynced.first
            while slot != WatchList.none, readers.count < limits.readersInSlice, examinations > 0 {
                examinations -= 1
                let watcher = watchers[slot]
                if watcher.next < store.compacted {
                    cancelCompacted(slot, store, header)
                } else if watcher.next > notified {
                    leaveList(slot)
                    finishReading(slot)
                } else {
                    let first = start ?? watcher.next
                    if watcher.next >= first, watcher.next.rawValue - first.rawValue < Int64(span) {
                        start = first
                        beginReading(slot)
                    }
                }
                slot = watcher.after
            }
        }
    }

    private mutating func beginReading(_ slot: UInt32) {
        leaveList(slot)
        watchers[slot].state = .reading
        watchers[slot].reader = UInt16(readers.count)
        watchers.append(slot, to: &ranges.rows[watchers[slot].range].reading)
        readers.append(WatchReader(watcher: slot))
    }

    // MARK: Reading

    /// Reads until the slice is full. Returns the first revision that was not read, or nil if the first one costs more
    /// than `limit`, and has become `largeRevision`.
    private mutating func read(
        _ batch: inout EventBatch, _ store: borrowing Store, _ backend: borrowing Backend, _ budget: inout Budget,
        limit: Int
    ) throws(StoreError) -> Revision? {
        var history = try History(backend, from: watchers[readers[0].watcher].next)
        let start = budget.spent
        while history.isValid {
            let revision = history.stored.revision.main
            let earlierHits = batch.hits.count
            let spentBefore = budget.spent
            let isFirstRevision = spentBefore == start
            if budget.isSpent, !isFirstRevision { return revision }
            while let change = try history.nextChange(upTo: revision) {
                try findReaders(of: change, &batch, store, backend, &budget)
                guard budget.spent - spentBefore >= limit || budget.isOutOfTime else { continue }
                // This revision is too large, or too slow to read. Drop its events, so that it can be a slice of its own.
                batch.hits.removeSubrange(earlierHits...)
                if !isFirstRevision { return revision }
                largeRevision = LargeRevision(revision, readers: readers.count, compacted: store.compacted)
                return nil
            }
        }
        return notified.next
    }

    /// Finds the ranges that contain a key, or at least those that have readers.
    private func findRanges(containing key: ByteView, _ found: inout [UInt32], _ budget: inout Budget) {
        let isComplete = ranges.gather(containing: key, limit: limits.readersInSlice, into: &found)
        budget.spend(1 + found.count / 4, bytes: key.count)
        if isComplete { return }
        // Too many ranges contain the key, so test those of the readers instead, each range once.
        found = readers.compactMap { reader in
            guard watchers[reader.watcher].state == .reading else { return nil }
            let range = watchers[reader.watcher].range
            guard ranges.rows[range].reading.first == reader.watcher else { return nil }
            return ranges.contains(range, key) ? range : nil
        }
    }

    /// Finds the readers that receive a change.
    mutating func findReaders(
        of change: WatchChange, _ batch: inout EventBatch, _ store: borrowing Store, _ backend: borrowing Backend,
        _ budget: inout Budget
    ) throws(StoreError) {
        var change = change
        let earlierHits = batch.hits.count
        findRanges(containing: change.key, &batch.found, &budget)
        for range in batch.found {
            var slot = ranges.rows[range].reading.first
            while slot != WatchList.none {
                let watcher = watchers[slot]
                let reader = Int(watcher.reader)
                slot = watcher.after
                guard change.revision >= watcher.next, !readers[reader].isPostponed, takes(change.revision, reader)
                else { continue }
                guard !watcher.options.drops(isDelete: change.isDelete) else { continue }
                // The first reader is never postponed, so every slice makes progress.
                if reader > 0, batch.hits.count >= limits.eventsInBatch {
                    readers[reader].isPostponed = true
                    continue
                }
                batch.hits.append(EventBatch.hit(UInt32(reader), change: batch.changes.count))
                if watcher.options.contains(.previous) { try change.lookBack(store, backend, &budget) }
            }
        }
        batch.keepIfHit(change)
        let hits = batch.hits.count - earlierHits
        budget.spend(hits / 16, bytes: hits * change.byteCount)
    }

    /// Counts a revision for the response of a reader. Returns false if that response is full.
    private mutating func takes(_ revision: Revision, _ reader: Int) -> Bool {
        if readers[reader].full != nil { return false }
        if revision == readers[reader].revision { return true }
        if readers[reader].revisions == limits.revisionsInReply {
            readers[reader].full = revision
            return false
        }
        readers[reader].revision = revision
        readers[reader].revisions += 1
        return true
    }

    // MARK: Sending

    /// Sends each reader its events, and makes it synced or lagging.
    ///
    /// If a stream becomes blocked while events are sent to its watchers, the remaining ones with events in the slice
    /// keep their `next` and read the slice again later. `drained` puts the stream back into the queue.
    private mutating func sendToReaders(
        _ batch: inout EventBatch, upTo end: Revision, _ header: HeaderFields
    ) {
        batch.hits.sort()
        var start = 0
        dismissReaders(upTo: end) { [batch] hub, reader in
            while start < batch.hits.count, EventBatch.receiver(batch.hits[start]) < UInt32(reader) { start += 1 }
            guard start < batch.hits.count, EventBatch.receiver(batch.hits[start]) == UInt32(reader) else {
                return true
            }
            let slot = hub.readers[reader].watcher
            guard hub.hasCapacity(hub.watchers[slot].stream) else { return false }
            hub.send(slot, start..<batch.endOfGroup(from: start), of: batch, hub.notified, header)
            return true
        }
    }

    /// Ends the slice for the readers that have not been cancelled. If `send` has given a reader all its events, its
    /// `next` moves to `end`.
    mutating func dismissReaders(upTo end: Revision?, send: (inout WatchHub, _ reader: Int) -> Bool) {
        for (index, reader) in readers.enumerated() where watchers[reader.watcher].state == .reading {
            leaveList(reader.watcher)
            if let end, !reader.isPostponed, send(&self, index) {
                watchers[reader.watcher].next = max(watchers[reader.watcher].next, min(reader.full ?? end, end))
            }
            finishReading(reader.watcher)
        }
    }

    /// Makes a watcher synced if its `next` is in the future. Otherwise it continues to lag.
    private mutating func finishReading(_ slot: UInt32) {
        guard watchers[slot].next > notified else { return becomeUnsynced(slot) }
        becomeSynced(slot)
        trace.emit(
            WatcherCaughtUp(
                stream: streams[watchers[slot].stream].name.rawValue, watcher: Int(watchers[slot].id),
                revision: notified))
    }
}
