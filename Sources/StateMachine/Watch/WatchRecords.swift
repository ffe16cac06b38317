// WatchRecords.swift: what we store for each watcher and stream.
//
// A large cluster has tens of thousands of watchers, most of them idle, so we can't look at all of them on every write.
// Instead, each one sits in a linked list where the code that serves it will look (Watch-W3). A write starts from a
// key, so synced watchers are listed under their key range. Catching up starts from a client that's ready for more, so
// unsynced watchers are listed under their stream:
//
//     range /pods/   synced    --> w4 <-> w2            who gets a new change to /pods/a?
//     stream 7       unsynced  --> w9 <-> w1            who on this stream needs to catch up?
//     stream 7       newest    --> w9 <-> w4 <-> w1     who has to go when this stream closes?
//
// A watcher is never both synced and unsynced, so the first two lists share the same links. The third has its own.
//
// Watchers, streams and ranges live in tables and refer to each other by row number. You can read a row as a pointer:
// `watchers[row]` is a watcher, `streams[stream]` is a stream, and `.none` ends a list.
//
// COST       48 bytes per watcher. Rows are reused, but the tables never shrink.
// READ NEXT  WatchStates.swift: moving watchers between these lists.

import Identifiers

enum WatcherState: UInt8 {
    /// The row is unused.
    case free
    /// Up to date, and getting new events from `notify`.
    case synced
    /// Behind, and waiting for `catchUp` to replay the history from `next`.
    case unsynced
    /// Behind, and being served by `catchUp` right now. This lasts for one call, or several for a large revision.
    case reading
    /// Canceled because the history it needed was compacted. It stays in its stream's list of all watchers, and no
    /// other, to reserve its ID until the client cancels it too or closes the stream.
    case compacted
}

/// The options from the client's create request, plus two flags that the hub sets.
struct WatcherOptions: OptionSet {
    let rawValue: UInt8

    /// Each event includes the previous key-value pair.
    static let prevKV = WatcherOptions(rawValue: 1)
    /// Large responses may be split.
    static let fragment = WatcherOptions(rawValue: 2)
    /// Send progress notifications.
    static let progress = WatcherOptions(rawValue: 4)
    /// Filter out puts.
    static let noPuts = WatcherOptions(rawValue: 8)
    /// Filter out deletes.
    static let noDeletes = WatcherOptions(rawValue: 16)
    /// Set by the hub: the watcher has been sent events during this progress interval, so it can skip the next progress
    /// notification.
    static let hasResponse = WatcherOptions(rawValue: 32)
    /// Set by the hub: the start revision was in the future, so we report no progress until the store reaches it.
    /// Cleared if the watcher becomes unsynced, since `next` then stops being its start revision.
    static let startsInFuture = WatcherOptions(rawValue: 64)

    /// Whether a filter drops the event.
    @inline(__always)
    func drops(isDelete: Bool) -> Bool { contains(isDelete ? .noDeletes : .noPuts) }
}

/// One client subscription to a key or a key range.
struct Watcher {
    /// The watch ID, unique on its stream.
    var id: Int64 = 0
    /// The watcher's cursor: it needs no events before this revision. We don't update it while the watcher is synced,
    /// since that would mean touching every watcher on every write. A synced watcher also has everything through
    /// `notified`, however old its `next` is.
    var next = Revision.zero
    /// The stream it belongs to and the key range it watches. Watchers of the same keys share a range.
    var stream = StreamRow.none
    var range = RangeRow.none
    /// Its neighbors in the synced, unsynced or reading list, depending on `state`.
    var before = WatcherRow.none
    var after = WatcherRow.none
    /// Its neighbors in the list of all its stream's watchers.
    var newer = WatcherRow.none
    var older = WatcherRow.none
    var options = WatcherOptions()
    var state = WatcherState.free
    /// Its index in `CatchUpScan.readers`. Only valid in the `reading` state.
    var reader: UInt16 = 0
}

/// One gRPC watch stream, which carries the responses for any number of watchers.
struct WatchStream {
    let id: WatchStreamID
    /// The connection that this stream's memory is charged to.
    let client: WatchClient
    /// The most recently created watcher. Follow `older` from here to visit them all.
    var newest = WatcherRow.none
    /// The unsynced watchers, in the order they'll be served.
    var unsynced = WatchList()
    var unsyncedCount = 0
    /// The number of watchers that haven't been canceled, and how many of those are synced.
    var activeCount = 0
    var syncedCount = 0
    /// An upper bound on the watchers' future start revisions. Canceling a watcher can leave it too high.
    var latestStart = Revision.zero
    /// The lowest revision that a response to a progress request may report, and how many requests are waiting for
    /// `notified` to get there (WatchProgress.swift).
    var minimumProgress = Revision.zero
    var delayedProgressCount = 0
    /// Whether those requests are also waiting for an unsynced watcher to catch up.
    var isProgressAwaitingCatchUp = false
    /// The first watch ID to try when the server assigns one.
    var nextID: Int64 = 0
    /// The highest watch ID that has ever been used on this stream.
    var highestID: Int64 = 0
    /// The bytes of responses that the client hasn't taken yet. When there are too many, the stream is blocked and gets
    /// no more events until it has drained.
    var undrainedBytes = 0
    /// The number of events in those responses, and the size of just the responses that carry events.
    var undrainedEvents = 0
    var eventBytes = 0
    /// The number of watchers that want progress notifications, and when the next ones are due.
    var progressCount = 0
    var nextProgress: Int64 = 0
    /// Whether the stream is in the catch-up queue. It stays true while the stream is temporarily out of the queue,
    /// either being served or parked under memory pressure.
    var isQueued = false
    var isOpen = true
}
