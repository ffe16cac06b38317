// WatchRecords.swift: the data of each watcher and each stream.
//
// A large cluster has tens of thousands of watchers, and most of them are idle, so an idle watcher must be small. It is
// one row of an array, and lists of watchers are linked by row numbers of four bytes instead of references:
//
//     Watcher    id 8 | next 8 | stream 4 | range 4 | list 4 + 4 | siblings 4 + 4 | options 1 | state 1 | reader 2
//
//     stream 7: newest   --> w9 <-> w4 <-> w1          siblings: all watchers of the stream
//     range 3:  synced   --> w4 <-> w2                 list: the synced watchers of a range
//     stream 7: lagging  --> w9 <-> w1                 list: the lagging watchers of a stream, in order
//
// A watcher is either synced or lagging (Watch-W3), so one pair of links is enough for both kinds of lists. In the
// code, `slot` is the row of a watcher and `streamRow` the row of a stream.
//
// CANCELLED BY A COMPACTION. If a compaction cancels a watcher, its ID remains in use until the client cancels the
// watcher too or closes the stream, as in etcd. The client's cancel request thus still gets a response, and no new
// watcher receives the ID before. In this state a watcher is still among the siblings of its stream, but in no other
// list.
//
// COST     48 bytes per watcher. Rows are reused; their number never shrinks.
// READ NEXT  WatchTable.swift: finding a watcher by its ID. It and the two files after it make the search for watchers
//            fast; at first you can skip to WatchRequests.swift.

import Bytes
import Containers
import Identifiers
import Trace

enum WatcherState: UInt8 {
    case free
    /// The watcher has received all events so far.
    case synced
    /// The watcher must read history.
    case unsynced
    /// The watcher is reading history, during one call of `catchUp`, or several for a large revision.
    case reading
    /// A compaction has cancelled the watcher, and its client has not cancelled it yet.
    case ended
}

/// The options of a watch request, and two flags of the hub.
struct WatcherOptions: OptionSet {
    let rawValue: UInt8

    /// Each event includes the previous key-value pair.
    static let previous = WatcherOptions(rawValue: 1)
    /// Large responses may be split.
    static let fragment = WatcherOptions(rawValue: 2)
    /// Send progress notifications.
    static let progress = WatcherOptions(rawValue: 4)
    /// Do not send puts.
    static let noPuts = WatcherOptions(rawValue: 8)
    /// Do not send deletions.
    static let noDeletes = WatcherOptions(rawValue: 16)
    /// The watcher has received a response since the last progress notification was due, so it does not need the
    /// next one.
    static let hasResponse = WatcherOptions(rawValue: 32)
    /// The start revision was in the future. No progress is reported before it.
    static let startsInFuture = WatcherOptions(rawValue: 64)

    /// Whether a filter drops the event.
    @inline(__always)
    func drops(isDelete: Bool) -> Bool { contains(isDelete ? .noDeletes : .noPuts) }
}

struct Watcher {
    /// The watch ID, unique on its stream.
    var id: Int64 = 0
    /// The first revision whose events the watcher has not received. Not updated while the watcher is synced: it has
    /// then also received everything up to `notified`.
    var next = Revision.zero
    /// The rows of its stream and its range.
    var stream: UInt32 = 0
    var range: UInt32 = 0
    /// The neighbours in the list for its state.
    var before = WatchList.none
    var after = WatchList.none
    /// The neighbours among the watchers of its stream.
    var newer = WatchList.none
    var older = WatchList.none
    var options = WatcherOptions()
    var state = WatcherState.free
    /// Its index in `WatchHub.readers`, while it reads history.
    var reader: UInt16 = 0
}

/// The ends of a linked list of watchers.
struct WatchList {
    /// Means "no row".
    static let none = UInt32.max
    var first = none
    var last = none
}

extension Array {
    /// Rows of streams are numbered with four bytes.
    @inline(__always)
    subscript(row: UInt32) -> Element {
        get { self[Int(row)] }
        _modify { yield &self[Int(row)] }
    }
}

extension Slab<Watcher> {
    /// Adds a watcher at the end of a list.
    mutating func append(_ slot: UInt32, to list: inout WatchList) {
        self[slot].before = list.last
        self[slot].after = WatchList.none
        if list.last == WatchList.none { list.first = slot } else { self[list.last].after = slot }
        list.last = slot
    }

    /// Removes a watcher from a list.
    mutating func unlink(_ slot: UInt32, from list: inout WatchList) {
        let before = self[slot].before
        let after = self[slot].after
        if before == WatchList.none { list.first = after } else { self[before].after = after }
        if after == WatchList.none { list.last = before } else { self[after].before = before }
    }
}

struct WatchStream {
    let name: WatchStreamID
    let client: WatchClient
    /// The watcher created last. It is linked to the others.
    var newest = WatchList.none
    /// The lagging watchers, in the order in which they are served.
    var unsynced = WatchList()
    var unsyncedCount = 0
    /// The number of watchers that have not ended, and how many of them are synced.
    var activeCount = 0
    var syncedCount = 0
    /// No watcher starts after this revision. It can be too high after a watcher was cancelled.
    var latestStart = Revision.zero
    /// Where the search for a free ID begins.
    var nextID: Int64 = 0
    /// The bytes that the client has not taken yet.
    var outstandingBytes = 0
    /// The events that they contain, and the size of the responses with those events.
    var outstandingEvents = 0
    var eventBytes = 0
    /// The number of watchers that want progress notifications, and when the next ones are due.
    var progressCount = 0
    var nextProgress: Int64 = 0
    /// Whether the stream is in the queue `waiting`, or is blocked with its client and will return to it.
    var isWaiting = false
    var isOpen = true

    init(name: WatchStreamID, of client: WatchClient) {
        self.name = name
        self.client = client
    }
}

// MARK: - Adding and removing watchers, and changing their state

extension WatchHub {
    /// Adds a watcher to its stream. It is in no list yet.
    mutating func makeWatcher(_ watcher: consuming Watcher) -> UInt32 {
        let stream = watcher.stream
        let older = streams[stream].newest
        watcher.older = older
        let slot: UInt32
        if freeWatchers != WatchList.none {
            slot = freeWatchers
            freeWatchers = watchers[slot].after
            watchers[slot] = watcher
        } else {
            slot = UInt32(watchers.append(watcher))
        }
        if older != WatchList.none { watchers[older].newer = slot }
        streams[stream].newest = slot
        names.insert(slot) { Self.hash(watchers[$0], seed) }
        watcherCount += 1
        countMemory(of: slot, sign: 1)
        streams[stream].activeCount += 1
        if watchers[slot].options.contains(.startsInFuture) {
            streams[stream].latestStart = max(streams[stream].latestStart, watchers[slot].next)
        }
        return slot
    }

    func watcher(_ id: Int64, on stream: UInt32) -> UInt32? {
        names.find(Self.hash(id, stream, seed)) { watchers[$0].id == id && watchers[$0].stream == stream }
    }

    static func hash(_ watcher: Watcher, _ seed: UInt64) -> UInt32 { hash(watcher.id, watcher.stream, seed) }

    /// IDs are small consecutive numbers and repeat on every stream. Two multiplications distribute them.
    static func hash(_ id: Int64, _ stream: UInt32, _ seed: UInt64) -> UInt32 {
        var mixed = (UInt64(bitPattern: id) ^ seed) &* 0x9E37_79B9_7F4A_7C15
        mixed = (mixed ^ (mixed >> 29) ^ UInt64(stream)) &* 0xBF58_476D_1CE4_E5B9
        return UInt32(truncatingIfNeeded: mixed >> 32)
    }

    /// Removes a watcher completely and frees its row.
    mutating func remove(_ slot: UInt32) {
        let watcher = watchers[slot]
        leaveList(slot)
        if watcher.state != .ended { forget(slot) }
        names.remove(slot) { Self.hash(watchers[$0], seed) }
        if progress?.slot == slot { progress?.slot = watcher.older }
        if watcher.newer == WatchList.none {
            streams[watcher.stream].newest = watcher.older
        } else {
            watchers[watcher.newer].older = watcher.older
        }
        if watcher.older != WatchList.none { watchers[watcher.older].newer = watcher.newer }
        watchers[slot] = Watcher()
        watchers[slot].after = freeWatchers
        freeWatchers = slot
    }

    /// Ends a watcher because of a compaction, but keeps its ID.
    mutating func end(_ slot: UInt32) {
        leaveList(slot)
        forget(slot)
        watchers[slot].state = .ended
    }

    /// Releases what a watcher needs only while it is active.
    private mutating func forget(_ slot: UInt32) {
        countMemory(of: slot, sign: -1)
        ranges.release(watchers[slot].range)
        watcherCount -= 1
        streams[watchers[slot].stream].activeCount -= 1
        if watchers[slot].options.contains(.progress) {
            streams[watchers[slot].stream].progressCount -= 1
        }
    }

    private mutating func countMemory(of slot: UInt32, sign: Int) {
        let bytes = sign * byteCount(ofWatcher: slot)
        watcherBytes += bytes
        streams[watchers[slot].stream].client.watcherBytes += bytes
    }

    /// The approximate memory of a watcher without its keys.
    static let bytesOfWatcher = 96

    func byteCount(ofWatcher slot: UInt32) -> Int {
        let range = watchers[slot].range
        return Self.bytesOfWatcher + ranges.key(range).count + ranges.end(range).count
    }

    /// Removes a watcher from the list for its state (Watch-W3).
    mutating func leaveList(_ slot: UInt32) {
        let watcher = watchers[slot]
        switch watcher.state {
        case .synced:
            watchers.unlink(slot, from: &ranges.rows[watcher.range].synced)
            streams[watcher.stream].syncedCount -= 1
        case .reading: watchers.unlink(slot, from: &ranges.rows[watcher.range].reading)
        case .unsynced:
            watchers.unlink(slot, from: &streams[watcher.stream].unsynced)
            streams[watcher.stream].unsyncedCount -= 1
            unsyncedCount -= 1
        case .free, .ended: break
        }
    }

    /// Call this when a watcher has received all events (Watch-W2). It must be in no list.
    mutating func becomeSynced(_ slot: UInt32) {
        watchers[slot].state = .synced
        streams[watchers[slot].stream].syncedCount += 1
        watchers.append(slot, to: &ranges.rows[watchers[slot].range].synced)
    }

    /// Makes a watcher read history, starting at its `next`. It must be in no list.
    mutating func becomeUnsynced(_ slot: UInt32) {
        let stream = watchers[slot].stream
        watchers[slot].state = .unsynced
        watchers.append(slot, to: &streams[stream].unsynced)
        streams[stream].unsyncedCount += 1
        unsyncedCount += 1
        wait(stream)
    }

    /// Makes a synced watcher lagging, because it misses the events from revision `next` on: its stream is blocked, the
    /// revision has too many events to collect them at once, or the store was replaced.
    mutating func fallBehind(_ slot: UInt32, next: Revision) {
        leaveList(slot)
        watchers[slot].next = next
        becomeUnsynced(slot)
        trace.emit(
            WatcherFellBehind(
                stream: streams[watchers[slot].stream].name.rawValue, watcher: Int(watchers[slot].id),
                next: next))
    }
}
