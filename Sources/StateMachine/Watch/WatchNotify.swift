// WatchNotify.swift: sending new events to synced watchers.
//
//     written:   revision 17:  put /pods/a (sub 0), delete /nodes/b (sub 1)
//     found:     /pods/a  -> w2, w4, w9        /nodes/b -> w2, w7
//     sent:      w2 both events in one response; w4, w9 and w7 one event each         header: revision 17
//
// The ranges' lists contain only synced watchers, so every watcher found there has received all earlier events.
// (Some may still wait for a start revision in the future.) If a watcher's stream is blocked, it becomes lagging,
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
// READ NEXT  WatchCatchUp.swift: sending old events to lagging watchers.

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
            guard watchers.count <= limit else { return .expensive }
            skip(to: revision)
        }
        // Without synced watchers, the new revisions need not be read.
        if watcherCount == unsyncedCount { notified = store.revision }
        guard notified < store.revision else { return .finished }
        var batch = self.batch.take()
        defer { self.batch = batch.emptied() }
        var history = try History(backend, from: notified.next)
        while history.isValid {
            if budget.isSpent { return .unfinished }
            let revision = history.stored.revision.main
            var cost = Budget(limit, timedBy: budget.stopwatch)
            try findSynced(for: revision, &history, store, backend, &cost, into: &batch)
            budget.spend(cost.spent)
            if cost.isSpent { return .expensive }
            sendToSynced(&batch, revision, header)
            notified = revision
        }
        notified = store.revision
        return .finished
    }

    /// Reads the changes of one revision, and finds the watchers that receive each. Gives up if `cost` is spent.
    private mutating func findSynced(
        for revision: Revision, _ history: inout History, _ store: borrowing Store, _ backend: borrowing Backend,
        _ cost: inout Budget, into batch: inout EventBatch
    ) throws(StoreError) {
        batch.removeChanges()
        while !cost.isSpent, var change = try history.nextChange(upTo: revision) {
            _ = ranges.gather(containing: change.key, limit: cost.left, into: &batch.found)
            cost.spend(1 + batch.found.count, bytes: change.key.count)
            for range in batch.found {
                var next = ranges.rows[range].synced.first
                while next != WatchList.none, !cost.isSpent {
                    let slot = next
                    let watcher = watchers[next]
                    next = watcher.after
                    cost.spend()
                    guard revision >= watcher.next, !watcher.options.drops(isDelete: change.isDelete) else { continue }
                    guard batch.hits.count < limits.eventsInBatch else {
                        fallBehind(slot, next: revision)
                        continue
                    }
                    batch.hits.append(EventBatch.hit(slot, change: batch.changes.count))
                    if watcher.options.contains(.previous) { try change.lookBack(store, backend, &cost) }
                    cost.spend(0, bytes: change.byteCount)
                }
            }
            batch.keepIfHit(change)
        }
    }

    /// Sends each watcher in `batch` one response with its events.
    private mutating func sendToSynced(_ batch: inout EventBatch, _ revision: Revision, _ header: HeaderFields) {
        // If there is only one change, each watcher occurs only once, and there is nothing to group.
        if batch.changes.count > 1 { batch.hits.sort() }
        var start = 0
        while start < batch.hits.count {
            let slot = EventBatch.receiver(batch.hits[start])
            let hits = start..<batch.endOfGroup(from: start)
            start = hits.upperBound
            guard watchers[slot].state == .synced else { continue }
            if hasCapacity(watchers[slot].stream) || isLittle(hits, of: batch, for: watchers[slot].stream) {
                send(slot, hits, of: batch, revision, header)
            } else {
                fallBehind(slot, next: revision)
            }
        }
    }

    /// Makes the synced watchers lagging after the store was replaced, because they have missed the events up to the
    /// new store's `revision`.
    private mutating func skip(to revision: Revision) {
        for slot in 0..<UInt32(watchers.count) where watchers[slot].state == .synced {
            let next = max(watchers[slot].next, notified.next)
            if next <= revision { fallBehind(slot, next: next) }
        }
        notified = revision
        replacedAt = nil
    }
}
