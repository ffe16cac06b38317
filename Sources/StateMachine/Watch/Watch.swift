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
//              slices  <-------- | lagging | -------> | synced  | --------> new events, by `notify`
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
//              a lagging watcher is at most `notified`, unless it starts later.
//          Watch-W3  A synced watcher is in the list of its range, a lagging one in the list of its stream.
//          Watch-W4  If a response has no events (progress), all later events of this watcher, or of this stream, have
//              greater revisions than its header.
//          Watch-W5  If the next events of a watcher were compacted, it is cancelled.
// IN ETCD    server/storage/mvcc/watchable_store.go: watchableStore. Lagging watchers are `unsynced` or `victims`.
// READ NEXT  WatchRecords.swift: the data of each watcher and each stream.

package import Bytes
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

/// One encoded `WatchResponse` for one stream.
package struct WatchReply {
    package enum Message {
        case short(ByteSlice)
        case long(ReplyParts)

        /// The message in one piece. A long one is empty afterwards.
        package func takeWhole() -> ByteSlice {
            switch self {
            case .short(let message): return message
            case .long(let parts):
                var whole = ByteBuffer()
                parts.takeAll(into: &whole)
                return whole.slice()
            }
        }
    }

    package let stream: WatchStreamID
    package let message: Message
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

    package struct Limits: Hashable, Sendable {
        /// Responses of this size or more are split, if the watcher allows fragments. etcd uses the request limit
        /// plus 512 KiB.
        package var fragmentBytes = 1_572_864 + 524_288
        /// How many bytes a client may leave unread before its stream is blocked.
        package var streamBytes = threshold(512 << 10, atLeast: 50)
        /// How many bytes of events all clients together may leave unread (WatchClients.swift).
        package var totalBytes = 256 << 20
        /// The memory for all watchers and their keys.
        package var watcherBytes = Int.max
        /// The maximum number of revisions in one response to a lagging watcher.
        package var revisionsInReply = threshold(1_000, atLeast: 1)
        /// The maximum number of lagging watchers that read the history together.
        package var readersInSlice = threshold(512, atLeast: 1)
        /// How many events of one revision are collected at once, at 8 bytes each. Further watchers get theirs later.
        package var eventsInBatch = threshold(1 << 22, atLeast: 1)
        /// Larger responses are encoded in parts.
        package var longReplyBytes = threshold(1 << 20, atLeast: 1)
        /// The interval of progress notifications. Each stream adds up to a tenth of it (WatchProgress.swift).
        package var progressMilliseconds: Int64 = 600_000

        /// The same values as etcd, where etcd has them.
        package init() {}
    }

    let limits: Limits
    /// The seed of the hash tables. Clients do not know it, so they cannot choose watch IDs whose hashes collide.
    let seed: UInt64
    /// All events up to this revision have been sent to the synced watchers (Watch-W2).
    package internal(set) var notified: Revision
    package var trace = Tracer.off

    /// All watchers. Free rows are reused.
    var watchers = Slab<Watcher>()
    var freeWatchers = WatchList.none
    /// Finds a watcher by its stream and ID.
    var names = WatchTable()
    var ranges: WatchRanges

    /// All streams. Free rows are reused.
    var streams: [WatchStream] = []
    var freeStreams: [UInt32] = []
    var streamRows = GradualDictionary<WatchStreamID, UInt32>()
    /// The streams that have lagging watchers and are not blocked, in the order in which they are served.
    var waiting = Queue<UInt32>()
    /// The clients with open streams, by their connections.
    var clients = GradualDictionary<UInt64, WatchClient>()
    /// The clients whose streams may be waiting outside the queue.
    var blockedClients: [WatchClient] = []
    /// The bytes of events that all clients together have not taken yet.
    var eventBytes = 0
    /// When the next progress notifications are due.
    var nextProgress: Int64?
    /// The state of `advance` between two slices.
    var progress: ProgressPosition?
    /// The latest time passed to `open` or `advance`.
    var now: Int64 = 0

    /// The number of watchers, without those cancelled by a compaction.
    package internal(set) var watcherCount = 0
    package internal(set) var unsyncedCount = 0
    /// The approximate memory of those watchers. A key counts once for each of its watchers.
    package internal(set) var watcherBytes = 0
    /// The number of events sent to all watchers.
    package internal(set) var sentEvents = 0
    /// How many of them the clients have not taken yet.
    package internal(set) var pendingEvents = 0
    /// The events of a large revision that are encoded, but not sent yet.
    package var collectedBytes: Int { largeRevision?.byteCount ?? 0 }
    /// The watchers that are in the middle of a large revision. They are not in `unsyncedCount`.
    package var readingCount: Int { readers.count { watchers[$0.watcher].state == .reading } }
    package var streamCount: Int { streamRows.count }

    /// The memory allocated for watchers and ranges. The system may not have provided all of it yet.
    package var memoryBytes: Int {
        watchers.byteCount + names.memoryBytes + ranges.memoryBytes
            + streams.capacity * MemoryLayout<WatchStream>.stride
    }

    /// Working memory of `notify` and `catchUp`, kept for reuse. It is empty between calls, because it contains
    /// views of pages.
    var batch = EventBatch()
    /// The lagging watchers that were chosen for the next slice of history, and their streams.
    var readers: [WatchReader] = []
    var turns: [UInt32] = []
    /// The revision that these readers are in the middle of, if it needs several calls.
    var largeRevision: LargeRevision?
    /// The responses that the caller has not taken yet, in the order in which it must send them.
    package var replies = Queue<WatchReply>()
    /// The revision of a store that has replaced the old one, until `notify` has made the watchers lagging.
    var replacedAt: Revision?

    /// Creates a hub without watchers. `notified` is the current revision of the store. The seed only affects the
    /// layout of data structures, not the events.
    package init(notified: Revision, limits: Limits = Limits(), seed: UInt64) {
        self.notified = notified
        self.limits = limits
        self.seed = seed
        ranges = WatchRanges(seed: seed)
    }

    // MARK: Streams

    /// Call this when a client opens a watch stream.
    package mutating func open(_ name: WatchStreamID, over connection: UInt64, nowMilliseconds: Int64) {
        precondition(streamRows[name] == nil, "stream \(name.rawValue) is open already")
        now = max(now, nowMilliseconds)
        let stream = WatchStream(name: name, of: join(connection))
        if let streamRow = freeStreams.popLast() {
            streams[streamRow] = stream
            streamRows[name] = streamRow
        } else {
            streamRows[name] = UInt32(streams.count)
            streams.append(stream)
        }
    }

    /// Removes the watchers of a stream that has ended for any reason. Call it again until it returns `.finished`.
    package mutating func close(_ name: WatchStreamID, _ budget: inout Budget) -> Completion {
        guard let streamRow = streamRows[name] else { return .finished }
        while streams[streamRow].newest != WatchList.none {
            let slot = streams[streamRow].newest
            if budget.isSpent { return .unfinished }
            budget.spend(2)
            if watchers[slot].state != .ended {
                trace.emit(
                    WatcherCancelled(
                        stream: name.rawValue, watcher: Int(watchers[slot].id), why: "the stream is closed"))
            }
            remove(slot)
        }
        streamRows[name] = nil
        streams[streamRow].isOpen = false
        releaseResponses(of: streamRow)
        leave(streams[streamRow].client)
        // If the stream is still in the queue, `gatherReaders` removes it there and then frees its row.
        if !streams[streamRow].isWaiting { freeStreams.append(streamRow) }
        return .finished
    }

    /// Call this when the client has taken everything that was sent to it. The stream is then no longer blocked.
    ///
    /// The hub counts the bytes that it has produced for each stream and that the client has not taken yet. When they
    /// exceed a limit, the stream is blocked, and its watchers receive no further events. Once it is drained, they read
    /// the missed events from the history. Responses to requests are always sent; the server stops reading requests
    /// from a client that does not read responses.
    package mutating func drained(_ name: WatchStreamID) {
        guard let streamRow = streamRows[name] else { return }
        if streams[streamRow].outstandingBytes > limits.streamBytes {
            trace.emit(WatchStreamDrained(stream: name.rawValue))
        }
        releaseResponses(of: streamRow)
        wait(streamRow)
    }

    /// Adds a stream to the queue if it has lagging watchers and is not blocked.
    mutating func wait(_ streamRow: UInt32) {
        guard streams[streamRow].unsynced.first != WatchList.none, !streams[streamRow].isWaiting else { return }
        guard streams[streamRow].outstandingBytes <= limits.streamBytes else { return }
        streams[streamRow].isWaiting = true
        waiting.append(streamRow)
    }

    // MARK: Time

    /// Whether to call `catchUp`.
    package var hasWork: Bool { largeRevision != nil || (!waiting.isEmpty && eventBytes <= limits.totalBytes) }

    /// Whether to call `advance` again at once.
    package var isSendingProgress: Bool { progress != nil }

    /// When to call `advance`, if nothing else happens before.
    package var nextWakeMilliseconds: Int64? { nextProgress }

    /// Call this after the store was replaced by a snapshot from the leader. Each watcher continues in the new
    /// store at its `next`. It is cancelled if the new history does not go back that far.
    package mutating func storeReplaced(_ store: borrowing Store) {
        replacedAt = store.revision > notified ? store.revision : nil
    }
}

extension WatchStreamID: NumericKey {
    package var number: UInt64 { rawValue }
}
