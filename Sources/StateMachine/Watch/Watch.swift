// Watch.swift: each watcher receives every change exactly once, even with 100,000 of them. START HERE.
//
// A client opens a STREAM and creates any number of WATCHERS on it. A watcher names a range of keys and a start
// revision. It must receive every change in its range from that revision on: in order, without a gap and without a
// repetition, even if the client reads slowly or starts a million revisions in the past. All watchers of a member are
// in the `WatchHub`, called the hub. It stores one number per watcher to guarantee this:
//
//     next    the watcher needs no events before this revision
//
// There is no queue of events: the store's history (MVCC/MVCC.swift) already has every change, in order, and the hub
// reads it. A watcher that has received every event so far is SYNCED. At the end of each turn, the hub reads the new
// revisions once for all of them, and one number, `notified`, says how far they are. All other watchers are LAGGING.
// They read older parts of the history, one slice at a time:
//
//                 start <= revision                            start = 0 (from now on), or in the future
//      create ------------------------+                  +----------------------------- create
//                                     v                  v
//                                +---------+  caught  +---------+
//              slices  <-------- | unsynced | -------> | synced  | --------> new events, by `notify`
//            of history          +---------+    up    +---------+
//                                  |     ^                 |
//        next < compacted:         v     +-----------------+   the stream is blocked: fell behind
//        cancelled               (gone)
//
// If a client does not read, its stream becomes BLOCKED, and its watchers lag. Only `next` is kept in memory for them.
//
// RULES    Watch-W1  A watcher receives its events in the order of their revisions and sub revisions. Each change in
//              its range from the start revision on is sent exactly once, unless a filter drops it. The events of one
//              revision are sent in one response, which may be split into fragments if it is large.
//          Watch-W2  A synced watcher has received all events up to `notified`. When `notify` has finished, `next` of
//              an unsynced watcher is at most `notified`, unless it starts later.
//          Watch-W3  A synced watcher is in the list of its range, an unsynced one in the list of its stream.
//          Watch-W4  If a response has no events (progress), all later events of this watcher, or of this stream, have
//              greater revisions than its header.
//          Watch-W5  If the next events of a watcher were compacted, it is cancelled.
// IN ETCD    server/storage/mvcc/watchable_store.go: watchableStore. Lagging watchers are `unsynced` or `victims`.
// READ NEXT  WatchRecords.swift: the data of each watcher and each stream.

package import Containers
package import Identifiers
package import MVCC
package import Trace
package import Work

/// Identifies a client's watch stream. The server chooses the number, and never uses it again.
package struct WatchStreamID: RawRepresentable, Hashable, Sendable {
    package var rawValue: UInt64
    package init(rawValue: UInt64) { self.rawValue = rawValue }
}

/// All watchers of this member's store.
///
/// Clients can see two differences from etcd. After a stream was blocked, the header of its next response contains the
/// store's current revision; etcd keeps the first responses that did not fit and sends them unchanged. And a slice of
/// history examines about 4,096 changes, so a watcher that matches few of them receives several small responses, where
/// etcd reads the whole history at once and sends one.
///
/// An idle watcher takes 48 bytes, and about 10 in a hash table. A watched range takes 56 bytes and its keys. A change
/// costs one hash lookup, one search of a tree, and its responses.
package struct WatchHub: ~Copyable {
    private let passedByAddress = PassedByAddress()

    /// Every event up to this revision has been sent to the synced watchers (Watch-W2).
    package internal(set) var notified: Revision
    /// The revision of a store that has replaced the old one, until `notify` has made the watchers unsynced.
    var replacedAt: Revision?

    // Who is watching what (WatchRecords.swift).
    var watchers: WatcherTable
    var streams = StreamTable()
    var ranges: WatchRanges

    /// The unsynced watchers' shared scan of the history (WatchCatchUp.swift).
    var scan = CatchUpScan()
    var progress = ProgressTimer()
    /// The responses that the caller hasn't taken yet, in the order in which it must send them.
    package var replies = Queue<WatchReply>()

    // The rest is bookkeeping, which you can skip on a first read.
    let limits: Limits
    var memory = WatchMemory()
    /// Scratch space for `notify` and `catchUp`. It holds views of pages, so it must be empty between calls.
    var batch = EventBatch()
    package internal(set) var counts = WatchCounts()
    package var trace = Tracer.off

    /// Creates a hub without watchers. `notified` is the current revision of the store. The seed only affects the
    /// layout of data structures, not the events.
    package init(notified: Revision, limits: Limits = Limits(), seed: UInt64) {
        self.notified = notified
        self.limits = limits
        watchers = WatcherTable(seed: seed)
        ranges = WatchRanges(seed: seed)
    }

    // MARK: Streams

    package var streamCount: Int { streams.openCount }

    /// Call this when a client opens a watch stream.
    package mutating func open(_ id: WatchStreamID, over connection: UInt64, nowMilliseconds: Int64) {
        progress.now = max(progress.now, nowMilliseconds)
        streams.insert(WatchStream(id: id, client: memory.addStream(over: connection)))
    }

    /// Removes the watchers of a stream that has ended for any reason. Call it again until it returns `.finished`.
    package mutating func close(_ id: WatchStreamID, _ budget: inout Budget) -> Completion {
        guard let stream = streams.find(id) else { return .finished }
        while streams[stream].newest != .none {
            let row = streams[stream].newest
            if budget.isSpent { return .unfinished }
            budget.spend(2)
            if watchers[row].state != .compacted {
                trace.emit(
                    WatcherCancelled(
                        stream: id.rawValue, watcher: Int(watchers[row].id), why: "the stream is closed"))
            }
            remove(row)
        }
        streams.close(stream)
        releaseResponses(of: stream)
        removeStream(of: streams[stream].client)
        // If the stream is still in the queue, `gatherReaders` removes it there and then frees its row.
        if !streams[stream].isQueued { streams.free(stream) }
        return .finished
    }

    // MARK: Snapshots

    /// Call this after the store was replaced by a snapshot from the leader. Each watcher continues in the new
    /// store at its `next`. It is cancelled if the new history does not go back that far.
    package mutating func storeReplaced(_ store: borrowing Store) {
        replacedAt = store.revision > notified ? store.revision : nil
    }
}

package struct WatchCounts {
    /// The number of watchers, not counting those canceled by a compaction.
    package var watchers = 0
    package var unsynced = 0
    /// The number of events sent to all watchers, and how many of them the clients haven't taken yet.
    package var sentEvents = 0
    package var pendingEvents = 0
}

extension WatchStreamID: NumericKey {
    package var number: UInt64 { rawValue }
}
