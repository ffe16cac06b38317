// WatchStates.swift: a watcher's life cycle, and how it moves between synced and unsynced.
//
// READ NEXT  WatchRequests.swift

import Containers
import Identifiers
import Trace

extension WatchHub {
    // MARK: Synced and unsynced

    /// Removes a watcher from the list for its state (Watch-W3).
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

    /// Call this when a watcher has received all events (Watch-W2). It must be in no list.
    mutating func becomeSynced(_ row: WatcherRow) {
        watchers[row].state = .synced
        streams[watchers[row].stream].syncedCount += 1
        watchers.append(row, to: &ranges.rows[watchers[row].range].synced)
    }

    /// Makes a watcher read history, starting at its `next`. It must be in no list.
    mutating func becomeUnsynced(_ row: WatcherRow) {
        let stream = watchers[row].stream
        watchers[row].state = .unsynced
        watchers.append(row, to: &streams[stream].unsynced)
        streams[stream].unsyncedCount += 1
        counts.unsynced += 1
        enqueue(stream)
    }

    /// Makes a synced watcher unsynced, because it misses the events from revision `next` on: its stream is blocked, the
    /// revision has too many events to collect them at once, or the store was replaced.
    mutating func fallBehind(_ row: WatcherRow, next: Revision) {
        leaveList(row)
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
    }
}
