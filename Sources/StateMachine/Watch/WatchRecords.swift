// WatchRecords.swift: the data of each watcher and each stream.
//
// A large cluster has tens of thousands of watchers, and most of them are idle, so an idle watcher must be small. It is
// one row of an array, and lists of watchers are linked by row numbers of four bytes instead of references:
//
//     Watcher    id 8 | next 8 | stream 4 | range 4 | list 4 + 4 | siblings 4 + 4 | options 1 | state 1 | reader 2
//
//     stream 7: newest   --> w9 <-> w4 <-> w1          siblings: all watchers of the stream
//     range 3:  synced   --> w4 <-> w2                 list: the synced watchers of a range
//     stream 7: unsynced  --> w9 <-> w1                 list: the unsynced watchers of a stream, in order
//
// A watcher is either synced or unsynced (Watch-W3), so one pair of links is enough for both kinds of lists. In the
// code, `row` is the row of a watcher and `stream` the row of a stream.
//
// CANCELLED BY A COMPACTION. If a compaction cancels a watcher, its ID remains in use until the client cancels the
// watcher too or closes the stream, as in etcd. The client's cancel request thus still gets a response, and no new
// watcher receives the ID before. In this state a watcher is still among the siblings of its stream, but in no other
// list.
//
// COST     48 bytes per watcher. Rows are reused; their number never shrinks.
// READ NEXT  RowHashTable.swift: finding a watcher by its ID. It and the two files after it make the search for watchers
//            fast; at first you can skip to WatchRequests.swift.

import Identifiers

enum WatcherState: UInt8 {
    case free
    /// The watcher has received all events so far.
    case synced
    /// The watcher must read history.
    case unsynced
    /// The watcher is reading history, during one call of `catchUp`, or several for a large revision.
    case reading
    /// A compaction has cancelled the watcher, and its client has not cancelled it yet.
    case compacted
}

/// The options of a watch request, and two flags of the hub.
struct WatcherOptions: OptionSet {
    let rawValue: UInt8

    /// Each event includes the previous key-value pair.
    static let prevKV = WatcherOptions(rawValue: 1)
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
    var stream = StreamRow.none
    var range = RangeRow.none
    /// The neighbours in the list for its state.
    var before = WatcherRow.none
    var after = WatcherRow.none
    /// The neighbours among the watchers of its stream.
    var newer = WatcherRow.none
    var older = WatcherRow.none
    var options = WatcherOptions()
    var state = WatcherState.free
    /// Its index in `CatchUpScan.readers`, while it reads history.
    var reader: UInt16 = 0
}

struct WatchStream {
    let id: WatchStreamID
    /// The connection that this stream's memory is charged to.
    let client: WatchClient
    /// The watcher created last. It is linked to the others.
    var newest = WatcherRow.none
    /// The unsynced watchers, in the order in which they are served.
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
    /// Whether the stream is in the catch-up queue, or is blocked with its client and will return to it.
    var isQueued = false
    var isOpen = true
}
