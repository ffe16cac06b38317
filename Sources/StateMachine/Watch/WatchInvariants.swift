// WatchInvariants.swift: checking that the hub's lists, counters and watcher states agree.
//
// A watcher that ends up in the wrong list may just stop getting events, long after the bug that put it there. To catch
// that early, tests call `checkInvariants` after every step. It recounts the watchers from scratch and compares the
// results with the hub's own bookkeeping.
//
// Guarantees about event order can't be checked by looking at a single state. WatchModelTests covers those by comparing
// every event against a simple model.
//
// COST     Visits every watcher, stream and range, so it's only for tests.
// This is the last file of the module. Member/Reads/Watching.swift calls the hub.

import Bytes
import Containers
import Identifiers

extension WatchHub {
    /// Crashes the process if an invariant is violated.
    package func checkInvariants() {
        // First count the watchers by scanning the table, which doesn't rely on any list. Then count them again by
        // following the streams' and ranges' lists. A watcher that has dropped out of its list shows up as a mismatch.
        var alive = 0
        var unsynced = 0
        var reading = 0
        var usedRows = 0
        for row in watchers.allRows where watchers[row].state != .free {
            usedRows += 1
            let watcher = watchers[row]
            precondition(
                watchers.find(watcher.id, on: watcher.stream) == row, "Watch-H1: a watcher is not found")
            if watcher.state == .compacted { continue }
            alive += 1
            if watcher.state == .reading { reading += 1 }
            if watcher.state == .unsynced { unsynced += 1 }
            precondition(
                ranges.rows[watcher.range].referenceCount > 0,
                "Watch-W3: watcher \(watcher.id) has a range without users")
        }
        precondition(alive == counts.watchers, "Watch-W3: \(alive) watchers, counted \(counts.watchers)")
        precondition(unsynced == counts.unsynced, "Watch-W2: \(unsynced) unsynced watchers, counted \(counts.unsynced)")
        checkStreams(usedRows)
        precondition(reading == readingCount, "Watch-W3: \(reading) watchers are still reading")
        checkRanges(reading)
    }

    /// Checks that every watcher belongs to an open stream, and that each stream's counters match its lists.
    private func checkStreams(_ usedRows: Int) {
        var bytes = 0
        var siblings = 0
        for (index, stream) in streams.rows.enumerated() where stream.isOpen {
            bytes += stream.eventBytes
            var row = stream.newest
            var active = 0
            var synced = 0
            while row != .none {
                precondition(
                    watchers[row].stream.index == index, "Watch-W3: a watcher is in the list of another stream")
                siblings += 1
                if watchers[row].state != .compacted { active += 1 }
                if watchers[row].state == .synced { synced += 1 }
                row = watchers[row].older
            }
            precondition(
                active == stream.activeCount && synced == stream.syncedCount,
                "Watch-W4: stream \(stream.id.rawValue) has a wrong number of watchers")
            precondition(
                countOfUnsynced(stream) == stream.unsyncedCount,
                "Watch-W2: stream \(stream.id.rawValue) has a wrong number of unsynced watchers")

            // A stream that has unsynced watchers and isn't blocked must be queued, or they might never catch up.
            let shouldBeQueued = stream.unsyncedCount > 0 && stream.undrainedBytes <= limits.streamBytes
            precondition(
                stream.isQueued || !shouldBeQueued, "Watch-W1: stream \(stream.id.rawValue) is not in the queue")
        }
        precondition(bytes == memory.eventBytes, "\(bytes) bytes of events are unread, counted \(memory.eventBytes)")
        precondition(
            siblings == usedRows,
            "Watch-W3: a watcher without a stream")
    }

    private func countOfUnsynced(_ stream: WatchStream) -> Int {
        var count = 0
        var row = stream.unsynced.first
        while row != .none {
            precondition(
                watchers[row].state == .unsynced,
                "Watch-W3: the unsynced list has a watcher in another state"
            )
            count += 1
            row = watchers[row].after
        }
        return count
    }

    /// Checks that every synced watcher is in its range's list, and that the hash table and interval tree hold the
    /// right number of ranges. `reading` is the number of watchers that are partway through a large revision.
    private func checkRanges(_ reading: Int) {
        var intervals = 0
        var synced = 0
        for range in 0..<ranges.rows.count where ranges.rows[range].referenceCount > 0 {
            if !ranges.rows[range].isPoint { intervals += 1 }
            precondition(
                reading > 0 || ranges.rows[range].reading.first == .none, "Watch-W3: a range still has readers")
            var row = ranges.rows[range].synced.first
            while row != .none {
                precondition(
                    watchers[row].state == .synced, "Watch-W3: a watcher that is not synced is in the list of a range")
                precondition(watchers[row].range.number == range, "Watch-W3: a watcher is in the list of another range")
                synced += 1
                row = watchers[row].after
            }
        }
        precondition(
            synced == counts.watchers - counts.unsynced - reading,
            "Watch-W3: \(synced) synced watchers are in the lists of ranges")
        precondition(ranges.checkIntervals() == intervals, "Watch-I1: a range is missing in the tree")
        precondition(
            (0..<ranges.rows.count).count(where: { ranges.rows[$0].referenceCount > 0 }) == ranges.count,
            "Watch-H1: \(ranges.count) ranges in the table")
    }
}
