// WatchStates.swift: a watcher's life cycle, and how it moves between synced and unsynced.
//
//     created with a start revision                         created with no start revision,
//     that the store has reached                            or one in the future
//           |                                                     |
//           v        `catchUp` picks it            caught up      v
//        unsynced  ---------------------> reading ------------> synced
//         |  ^  ^                            |                    |
//         |  |  +------- still behind -------+                    |
//         |  +---------- `fallBehind`: the client is slow --------+
//         v
//     compacted    the history at `next` is gone
//
// The client can cancel a watcher in any state. The two transitions to get right are the handoffs between `notify` and
// `catchUp`, where being off by one revision loses an event or sends it twice. One is `fallBehind`, below, and the
// other is `finishReading` in WatchCatchUp.swift.
//
// READ NEXT  WatchRequests.swift: creating and canceling watchers.

import Containers
import Identifiers
import Trace

extension WatchHub {
    // MARK: Synced and unsynced

    /// Unlinks a watcher from the list that its state puts it in (Watch-W3). Call this before changing the state.
    mutating func leaveList(_ row: WatcherRow) {
        let watcher = watchers[row]
        switch watcher.state {
        case .synced:
            watchers.unlink(row, from: &ranges.rows[watcher.range].synced)
            streams[watcher.stream].syncedCount -= 1
        case .reading: watchers.unlink(row, from: &ranges.rows[watcher.range].reading)
        case .unsynced:
            watchers.unlink(row, from: &streams[watcher.stream].unsynced)
            streams[watcher.stream].unsyncedCount -= 1
            counts.unsynced -= 1
        case .free, .compacted: break
        }
    }

    /// Hands a watcher to `notify`. It must have all its events through `notified` (Watch-W2), and must not be in a
    /// synced, unsynced or reading list.
    mutating func becomeSynced(_ row: WatcherRow) {
        watchers[row].state = .synced
        streams[watchers[row].stream].syncedCount += 1
        watchers.append(row, to: &ranges.rows[watchers[row].range].synced)
        resumeDelayedRequests(on: watchers[row].stream)
    }

    /// Hands a watcher to `catchUp`, which will replay the history from its `next`. It must not be in a synced,
    /// unsynced or reading list.
    mutating func becomeUnsynced(_ row: WatcherRow) {
        // A watcher can only be behind once the store has reached its start revision. Catching up moves `next` past
        // `notified`, which we'd otherwise take for a start in the future, and withhold progress notifications.
        watchers[row].options.remove(.startsInFuture)

        let stream = watchers[row].stream
        watchers[row].state = .unsynced
        watchers.append(row, to: &streams[stream].unsynced)
        streams[stream].unsyncedCount += 1
        counts.unsynced += 1
        enqueue(stream)
    }

    /// Makes a synced watcher unsynced. `next` is the first revision it has missed, because its client isn't keeping
    /// up, the revision has too many events to collect at once, or a snapshot replaced the store.
    mutating func fallBehind(_ row: WatcherRow, next: Revision) {
        // Take the watcher out of its range's list so `notify` stops finding it. Otherwise it could be sent a later
        // revision ahead of the one it missed.
        leaveList(row)

        // Record where to resume. The cursor hasn't moved since the watcher became synced, so catching up from the old
        // value would repeat every event since then. We don't keep the missed events, since they're in the history.
        watchers[row].next = next
        becomeUnsynced(row)
        trace.emit(
            WatcherFellBehind(
                stream: streams[watchers[row].stream].id.rawValue, watcher: Int(watchers[row].id),
                next: next))
    }

    // MARK: Adding and removing

    /// Adds a watcher to its stream. The caller must then make it synced or unsynced.
    mutating func add(_ watcher: Watcher) -> WatcherRow {
        let stream = watcher.stream
        let row = watchers.insert(watcher, into: &streams[stream])
        counts.watchers += 1
        countMemory(of: row, sign: 1)
        streams[stream].activeCount += 1
        streams[stream].highestID = max(streams[stream].highestID, watcher.id)
        if watcher.options.contains(.startsInFuture) {
            streams[stream].latestStart = max(streams[stream].latestStart, watcher.next)
        }
        if watcher.options.contains(.progress) { expectProgress(on: stream) }
        return row
    }

    /// Removes a watcher completely and frees its row.
    mutating func remove(_ row: WatcherRow) {
        let watcher = watchers[row]
        if watcher.state != .compacted { deactivate(row) }

        // If a round of progress notifications is paused at this watcher, move it along so it won't resume at a free
        // row.
        if progress.cursor?.watcher == row { progress.cursor?.watcher = watcher.older }
        watchers.remove(row, from: &streams[watcher.stream])
    }

    /// Stops a watcher from receiving events. It keeps its row and its ID.
    mutating func deactivate(_ row: WatcherRow) {
        let watcher = watchers[row]
        leaveList(row)
        countMemory(of: row, sign: -1)
        ranges.release(watcher.range)
        counts.watchers -= 1
        streams[watcher.stream].activeCount -= 1
        if watcher.options.contains(.progress) { streams[watcher.stream].progressCount -= 1 }
        resumeDelayedRequests(on: watcher.stream)
    }
}
