// WatchNotify.swift: sending new events to synced watchers.
//
//     written:   revision 17:  put /pods/a (sub 0), delete /nodes/b (sub 1)
//     found:     /pods/a  -> w2, w4, w9        /nodes/b -> w2, w7
//     sent:      w2 both events in one response; w4, w9 and w7 one event each         header: revision 17
//
// The ranges' lists contain only synced watchers, so every watcher found there has received all earlier events.
// (Some may still wait for a start revision in the future.) If a watcher's stream is blocked, it becomes unsynced,
// with `next` set to this revision. It will read this event and all later ones from the history, so nothing is kept
// in memory for it.
//
// WHEN TO CALL `notify`: after one or several log entries that wrote something, and before each compaction, because it
// could delete events that have not been sent yet.
//
// A revision is sent in one piece. If it has too many changes or watchers, or reading it takes too long, `notify` says
// so before it sends any of it, and the member calls it again on another thread (Work.swift).
//
// COST     One comparison if there are no watchers. Otherwise a scan of the new changes, a lookup for each of them
//          (WatchRanges.swift), and for each response a few dozen bytes and a copy of its events.
// IN ETCD    server/storage/mvcc/watchable_store.go: notify.
// READ NEXT  WatchCatchUp.swift: sending old events to unsynced watchers.

package import Backend
import Bytes
import Containers
import Identifiers
package import MVCC
package import Work

extension WatchHub {
    /// Sends the events of the revisions after `notified` to the synced watchers. A single revision may cost up to
    /// `limit`, even if less is left of the budget.
    package mutating func notify(
        _ store: borrowing Store, _ backend: borrowing Backend, _ header: HeaderFields, _ budget: inout Budget,
        limit: Int
    ) throws(StoreError) -> Completion {
        if let revision = replacedAt {
            guard watchers.allRows.count <= limit else { return .expensive }
            skip(to: revision)
        }
        // Without synced watchers, the new revisions need not be read.
        if counts.watchers == counts.unsynced { notified = store.revision }
        guard notified < store.revision else { return .finished }
        var batch = self.batch.take()
        defer { self.batch = batch.emptied() }
        var history = try History(backend, from: notified.next)
        while history.isValid {
            if budget.isSpent { return .unfinished }
            let revision = history.stored.revision.main
            var cost = Budget(limit, timedBy: budget.stopwatch)
            try matchSynced(for: revision, &history, store, backend, &cost, into: &batch)
            budget.spend(cost.spent)
            if cost.isSpent { return .expensive }
            sendToSynced(&batch, revision, header)
            notified = revision
        }
        notified = store.revision
        return .finished
    }

    /// Reads the changes of one revision, and finds the watchers that receive each. Gives up if `cost` is spent.
    private mutating func matchSynced(
        for revision: Revision, _ history: inout History, _ store: borrowing Store, _ backend: borrowing Backend,
        _ cost: inout Budget, into batch: inout EventBatch
    ) throws(StoreError) {
        batch.removeChanges()
        while !cost.isSpent, var change = try history.nextChange(upTo: revision) {
            _ = ranges.gather(containing: change.key, limit: cost.left, into: &batch.ranges)
            cost.spend(1 + batch.ranges.count, bytes: change.key.count)
            for range in batch.ranges {
                try match(&change, toSyncedWatchersOf: range, store, backend, &cost, into: &batch)
            }
            batch.keepIfMatched(change)
        }
    }

    private mutating func match(
        _ change: inout WatchChange, toSyncedWatchersOf range: RangeRow, _ store: borrowing Store,
        _ backend: borrowing Backend, _ cost: inout Budget, into batch: inout EventBatch
    ) throws(StoreError) {
        var row = ranges.rows[range].synced.first
        while row != .none, !cost.isSpent {
            let watcher = watchers[row]
            defer { row = watcher.after }
            cost.spend()
            guard change.revision >= watcher.next, !watcher.options.drops(isDelete: change.isDelete) else { continue }
            if isFull(batch) {
                fallBehind(row, next: change.revision)
                continue
            }
            batch.addMatch(for: row)
            if watcher.options.contains(.prevKV) { try change.loadPrevious(store, backend, &cost) }
            cost.spend(0, bytes: change.byteCount)
        }
    }

    /// Sends each watcher in `batch` one response with its events.
    private mutating func sendToSynced(_ batch: inout EventBatch, _ revision: Revision, _ header: HeaderFields) {
        // If there is only one change, each watcher occurs only once, and there is nothing to group.
        if batch.changes.count > 1 { batch.matches.sort() }
        var start = 0
        while start < batch.matches.count {
            let row = batch.matches[start].watcher
            let matches = batch.group(of: row, from: start)
            start = matches.upperBound
            guard watchers[row].state == .synced else { continue }
            if hasCapacity(watchers[row].stream, for: matches, of: batch) {
                send(row, matches, of: batch, revision, header)
            } else {
                fallBehind(row, next: revision)
            }
        }
    }

    /// Makes the synced watchers unsynced after the store was replaced, because they have missed the events up to the
    /// new store's `revision`.
    private mutating func skip(to revision: Revision) {
        for row in watchers.allRows where watchers[row].state == .synced {
            let next = max(watchers[row].next, notified.next)
            if next <= revision { fallBehind(row, next: next) }
        }
        notified = revision
        replacedAt = nil
    }
}
