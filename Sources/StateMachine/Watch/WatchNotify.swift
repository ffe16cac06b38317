// WatchNotify.swift: sending new events to synced watchers.
//
// This is the common case: a write has been applied, and the watchers that are up to date need to hear about it. They
// all need the same revisions, the ones after `notified`, so we read each revision once and fan it out:
//
//     read     revision 17:  put /pods/a (sub 0), delete /nodes/b (sub 1)
//     match    /pods/a -> w2, w4, w9        /nodes/b -> w2, w7
//     send     w2 gets both events in one response, and w4, w9 and w7 get one each. Every header has revision 17.
//
// We never wait for a slow client. Its watcher becomes unsynced instead, and everyone else moves on.
//
// On a first read, follow `notify`, `matchSynced`, `match` and `sendToSynced`, and skip the lines about `budget`,
// `cost` and `limit`. They only keep a call from hogging the event loop (Work.swift).
//
// COST       One comparison if there are no watchers. Otherwise a scan of the new changes with one lookup each
//            (WatchRanges.swift), plus a few dozen bytes and a copy of the events for each response.
// IN ETCD    server/storage/mvcc/watchable_store.go: notify.
// READ NEXT  WatchCatchUp.swift: replaying history to unsynced watchers.

package import Backend
import Bytes
import Containers
import Identifiers
package import MVCC
package import Work

extension WatchHub {
    /// Sends the synced watchers their events from the revisions after `notified`. Call it after applying one or more
    /// writes, and let it finish before every compaction, which could otherwise delete events that haven't been sent.
    ///
    /// A revision is sent whole or not at all, even if that overruns `budget`. If one costs `limit` or more, or is too
    /// slow to read, this returns `.expensive` and the member retries on a background thread.
    package mutating func notify(
        _ store: borrowing Store, _ backend: borrowing Backend, _ header: HeaderFields, _ budget: inout Budget,
        limit: Int
    ) throws(StoreError) -> Completion {
        // In rare cases, a snapshot has replaced the store since the last call.
        if let revision = replacedAt {
            guard watchers.rowCount <= limit else { return .expensive }
            skip(to: revision)
        }

        // If there are no watchers, or they're all unsynced, there's no need to read the new revisions.
        if counts.watchers == counts.unsynced { notified = store.revision }
        guard notified < store.revision else { return .finished }
        var batch = self.batch.take()
        defer { self.batch = batch.emptied() }

        // Go through the new revisions in order, one at a time.
        var history = try RevisionCursor(backend, from: notified.next)
        while history.isValid {
            if budget.isSpent { return .unfinished }

            // Work out who gets what before sending anything. A revision is one transaction, and a client must never
            // see half of one (Watch-W1). It also means we can still back out if the revision is too expensive.
            let revision = history.stored.revision.main
            var cost = Budget(limit, timedBy: budget.stopwatch)
            try matchSynced(for: revision, &history, store, backend, &cost, into: &batch)
            budget.spend(cost.spent)
            if cost.isSpent { return .expensive }

            // After sending, every interested watcher either has this revision or has become unsynced. That makes it
            // safe to advance the cursor that the synced ones share (Watch-W2).
            sendToSynced(&batch, revision, header)
            notified = revision
        }
        notified = store.revision
        return .finished
    }

    /// Fills `batch` with one revision's changes and the synced watchers that should get them. If `cost` runs out, the
    /// batch may be incomplete and must not be sent.
    private mutating func matchSynced(
        for revision: Revision, _ history: inout RevisionCursor, _ store: borrowing Store, _ backend: borrowing Backend,
        _ cost: inout Budget, into batch: inout EventBatch
    ) throws(StoreError) {
        batch.removeChanges()
        while !cost.isSpent, var change = try history.nextChange(upTo: revision) {
            // Find the watched ranges that contain this key. For /pods/a, those might be the key itself and the prefix
            // /pods/. Watchers of other ranges are never visited.
            _ = ranges.gather(containing: change.key, limit: cost.left, into: &batch.ranges)
            cost.spend(1 + batch.ranges.count, bytes: change.key.count)
            for range in batch.ranges {
                try match(&change, toSyncedWatchersOf: range, store, backend, &cost, into: &batch)
            }
            batch.keepIfMatched(change)
        }
    }

    /// Adds a match to `batch` for each of a range's synced watchers that wants `change`.
    private mutating func match(
        _ change: inout WatchChange, toSyncedWatchersOf range: RangeRow, _ store: borrowing Store,
        _ backend: borrowing Backend, _ cost: inout Budget, into batch: inout EventBatch
    ) throws(StoreError) {
        // Only synced watchers are in this list, so they all have their earlier events and this one can't arrive out of
        // order.
        var row = ranges.rows[range].synced.first
        while row != .none, !cost.isSpent {
            let watcher = watchers[row]
            defer { row = watcher.after }
            cost.spend()

            // Skip a watcher that starts at a later revision or filters out this type of event.
            guard change.revision >= watcher.next, !watcher.options.drops(isDelete: change.isDelete) else { continue }

            // The revision has produced millions of events. To limit memory use, this watcher will get all of its share
            // from `catchUp` instead.
            if isFull(batch) {
                fallBehind(row, next: change.revision)
                continue
            }
            batch.addMatch(for: row)
            if watcher.options.contains(.prevKV) { try change.loadPrevious(store, backend, &cost) }
            cost.spend(0, bytes: change.byteCount)
        }
    }

    /// Sends each watcher in `batch` one response with its events, or makes it unsynced if its client isn't keeping up.
    private mutating func sendToSynced(_ batch: inout EventBatch, _ revision: Revision, _ header: HeaderFields) {
        // Group the matches by watcher. With a single change, no watcher appears twice, so there's no need to sort.
        if batch.changes.count > 1 { batch.matches.sort() }
        var start = 0
        while start < batch.matches.count {
            let row = batch.matches[start].watcher
            let matches = batch.group(of: row, from: start)
            start = matches.upperBound

            // A watcher that fell behind while we were matching has only part of the revision here, so send it nothing.
            guard watchers[row].state == .synced else { continue }

            // If the client is keeping up, send the events. If not, buffering them would let it fill our memory, so we
            // drop them and make the watcher unsynced. Once the backlog is gone, `drained` (Watch.swift) queues
            // the stream for `catchUp`, which rereads them from the history.
            if hasCapacity(watchers[row].stream, for: matches, of: batch) {
                sendEvents(to: row, matches, of: batch, revision, header)
            } else {
                fallBehind(row, next: revision)
            }
        }
    }

    /// Moves `notified` to a snapshot's `revision`, and makes the watchers that need the revisions in between unsynced.
    private mutating func skip(to revision: Revision) {
        // Say `notified` is 100 and the snapshot is at 900, compacted at 500. Simply reading on from 101 would silently
        // miss the compacted events. So we hand the watchers to `catchUp`, which checks for compaction and either
        // replays the gap or cancels them. A watcher that starts after 900 has missed nothing and stays synced.
        for row in watchers.allRows where watchers[row].state == .synced {
            let next = max(watchers[row].next, notified.next)
            if next <= revision { fallBehind(row, next: next) }
        }
        notified = revision
        replacedAt = nil
    }
}
