// WatchInvariants.swift: checks the rules of the hub that concern a single state.
//
// Tests call this check after every step. It covers the lists, the counters and the states of all watchers. Rules
// about the order of events cannot be checked in a single state. For these, WatchModelTests compares all events
// with a simple model.
//
// COST     Examines every watcher, stream and range, so it is only for tests.
// This is the last file of the module. Member/Reads/Watching.swift calls the hub.

import Bytes
import Containers
import Identifiers

extension WatchHub {
    /// Stops the process if a rule is broken.
    package func checkRules() {
        var alive = 0
        var unsynced = 0
        var reading = 0
        for slot in 0..<watchers.count where watchers[slot].state != .free {
            let watcher = watchers[slot]
            precondition(
                self.watcher(watcher.id, on: watcher.stream) == UInt32(slot), "Watch-H1: a watcher is not found")
            if watcher.state == .ended { continue }
            alive += 1
            if watcher.state == .reading { reading += 1 }
            if watcher.state == .unsynced { unsynced += 1 }
            precondition(
                ranges.rows[watcher.range].users > 0, "Watch-W3: watcher \(watcher.id) has a range without users")
        }
        precondition(alive == watcherCount, "Watch-W3: \(alive) watchers, counted \(watcherCount)")
        precondition(unsynced == unsyncedCount, "Watch-W2: \(unsynced) watchers lag, counted \(unsyncedCount)")
        checkStreams()
        precondition(reading == readingCount, "Watch-W3: \(reading) watchers are still reading")
        checkRanges(reading)
    }

    private func checkStreams() {
        var bytes = 0
        var siblings = 0
        for position in streams.indices where streams[position].isOpen {
            let stream = streams[position]
            bytes += stream.eventBytes
            var slot = stream.newest
            var active = 0
            var synced = 0
            while slot != WatchList.none {
                precondition(
                    watchers[slot].stream == UInt32(position), "Watch-W3: a watcher is in the list of another stream")
                siblings += 1
                if watchers[slot].state != .ended { active += 1 }
                if watchers[slot].state == .synced { synced += 1 }
                slot = watchers[slot].older
            }
            precondition(
                active == stream.activeCount && synced == stream.syncedCount,
                "Watch-W4: stream \(stream.name.rawValue) has a wrong number of watchers")
            precondition(
                countOfUnsynced(stream) == stream.unsyncedCount,
                "Watch-W2: stream \(stream.name.rawValue) has a wrong number of lagging watchers")
            let shouldWait = stream.unsyncedCount > 0 && stream.outstandingBytes <= limits.streamBytes
            precondition(
                stream.isWaiting || !shouldWait, "Watch-W1: stream \(stream.name.rawValue) is not in the queue")
        }
        precondition(bytes == eventBytes, "\(bytes) bytes of events are unread, counted \(eventBytes)")
        precondition(
            siblings == (0..<watchers.count).count(where: { watchers[$0].state != .free }),
            "Watch-W3: a watcher without a stream")
    }

    private func countOfUnsynced(_ stream: WatchStream) -> Int {
        var count = 0
        var slot = stream.unsynced.first
        while slot != WatchList.none {
            precondition(
                watchers[slot].state == .unsynced,
                "Watch-W3: a watcher that does not lag is in the list of lagging ones"
            )
            count += 1
            slot = watchers[slot].after
        }
        return count
    }

    private func checkRanges(_ reading: Int) {
        var intervals = 0
        var synced = 0
        for row in 0..<ranges.rows.count where ranges.rows[row].users > 0 {
            if !ranges.rows[row].isPoint { intervals += 1 }
            precondition(
                reading > 0 || ranges.rows[row].reading.first == WatchList.none, "Watch-W3: a range still has readers")
            var slot = ranges.rows[row].synced.first
            while slot != WatchList.none {
                precondition(
                    watchers[slot].state == .synced, "Watch-W3: a watcher that is not synced is in the list of a range")
                precondition(watchers[slot].range == UInt32(row), "Watch-W3: a watcher is in the list of another range")
                synced += 1
                slot = watchers[slot].after
            }
        }
        precondition(
            synced == watcherCount - unsyncedCount - reading,
            "Watch-W3: \(synced) synced watchers are in the lists of ranges")
        precondition(ranges.checkIntervals() == intervals, "Watch-I1: a range is missing in the tree")
        precondition(
            (0..<ranges.rows.count).count(where: { ranges.rows[$0].users > 0 }) == ranges.count,
            "Watch-H1: \(ranges.count) ranges in the table")
    }
}
