// Watch.swift: delivering every change to every watcher exactly once, even with 100,000 of them. START HERE.
//
// Every transaction that changes keys gets the next revision number. A client opens a gRPC stream and creates any
// number of watchers on it, each with a key range and a start revision. A watcher must get every change in its range
// from then on, in order and with no gaps or duplicates, even if its client is slow or it starts a million revisions in
// the past.
//
// Queueing events for a slow client would take unbounded memory, and there's no need: the store's history
// (MVCC/MVCC.swift) already has every change in order. So `WatchHub` (the hub), which holds all of a member's watchers,
// only remembers how far into the history each one has gotten. There are two kinds of watchers:
//
//     synced     Up to date. They share one cursor, `notified`, the last revision that was sent out. After a write,
//                `notify` reads the new revisions once for all of them.
//     unsynced   Behind, because they started in the past or their client was slow. Each has its own cursor, `next`,
//                the first revision it still needs. `catchUp` replays the history from there.
//
// For example, the store is at revision 10 and a client watches /a from revision 8:
//
//     what happens                               notified   the watcher         the client gets
//     the watcher is created                     10         unsynced, next 8
//     `catchUp` reads 8 to 10                    10         synced              any changes to /a in 8 to 10
//     put /a, then `notify`                      11         synced              11
//     the client stalls and its stream fills up  11         synced
//     put /a, then `notify`, which can't send    12         unsynced, next 12
//     put /a, then `notify`                      13         unsynced, next 12
//     the client resumes, and `catchUp` runs     13         synced              12 and 13
//
// Compaction discards old history. Had it discarded revision 12 before that last step, the watcher would have been
// canceled instead.
//
// The main path is WatchRecords.swift, WatchStates.swift, WatchRequests.swift, WatchChanges.swift, WatchNotify.swift,
// WatchCatchUp.swift and WatchProgress.swift. Along it, "send" means "append to `replies`", and `hasCapacity` means
// "the client is keeping up" (WatchLimits.swift shows how we know). Ignore the budgets, which only cap how long a call
// runs. The other files are optional.
//
// RULES      Watch-W1  A watcher gets every change in its range from its start revision on exactly once, unless a
//              filter drops it, ordered by revision and sub revision (its position in the transaction). A revision's
//              events go in a single response, which may be split into fragments if it's large.
//            Watch-W2  A synced watcher has been sent all its events through `notified`. Once `notify` has finished, an
//              unsynced watcher's `next` is at most `notified`, unless its start revision is later.
//            Watch-W3  A synced watcher is in its range's list, and an unsynced watcher is in its stream's list.
//            Watch-W4  Every event that follows a progress notification for its watcher or stream has a higher
//              revision than the notification's header.
//            Watch-W5  A watcher is canceled if the history it needs next has been compacted.
// IN ETCD    server/storage/mvcc/watchable_store.go: watchableStore. Our unsynced watchers cover both its unsynced
//            group and its victims.
// READ NEXT  WatchRecords.swift: what we store for each watcher and stream.

package import Containers
package import Identifiers
package import MVCC
package import Trace
package import Work

/// Identifies a client's watch stream. The server assigns these numbers and never reuses one.
package struct WatchStreamID: RawRepresentable, Hashable, Sendable {
    package var rawValue: UInt64
    package init(rawValue: UInt64) { self.rawValue = rawValue }
}

/// Tracks every watcher on this member and produces their responses. It does no I/O: the caller sends `replies`.
///
/// Clients can observe two differences from etcd. First, when a slow client resumes, the next response's header has the
/// store's current revision, whereas etcd holds on to the first responses that didn't fit and sends them unchanged.
/// Second, we replay about 4,096 changes at a time, so a watcher that matches few of them gets several small responses
/// where etcd would read the whole history at once and send one.
///
/// An idle watcher takes 48 bytes plus about 10 in a hash table, and a watched range takes 56 bytes plus its keys. Each
/// change costs one hash lookup and one tree search, plus its responses.
package struct WatchHub: ~Copyable {
    /// A compiler hint (PassedByAddress.swift).
    private let passedByAddress = PassedByAddress()

    /// Every event up to this revision has been sent to the synced watchers (Watch-W2).
    package internal(set) var notified: Revision
    /// The store's revision after a snapshot moved it past `notified`. It stays set until `notify` has made the
    /// watchers that missed something unsynced.
    var replacedAt: Revision?

    // Who is watching what (WatchRecords.swift).
    var watchers: WatcherTable
    var streams = StreamTable()
    var ranges: WatchRanges

    /// The unsynced watchers' shared scan of the history (WatchCatchUp.swift).
    var scan = CatchUpScan()
    var progress = ProgressTimer()
    /// Responses waiting for the caller, which must send them in this order.
    package var replies = Queue<WatchReply>()

    // The rest is bookkeeping.
    let limits: Limits
    var memory = WatchMemory()
    /// Scratch space for `notify` and `catchUp`. It borrows bytes from backend pages, so it must be empty between
    /// calls.
    var batch = EventBatch()
    package internal(set) var counts = WatchCounts()
    package var trace = Tracer.off

    /// Creates an empty hub. Pass the store's current revision as `notified`. The seed only affects how the data
    /// structures are laid out, not the events.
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

    /// Removes a stream and its watchers, whatever caused it to end. Keep calling this until it returns `.finished`.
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

        // The catch-up queue may still refer to this row, and would mistake a new stream that reused it for this one.
        // In that case `requeue` frees the row once the stream has left the queue.
        if !streams[stream].isQueued { streams.free(stream) }
        return .finished
    }

    /// Call this when the client has taken everything that was sent on a stream. It unblocks the stream and queues its
    /// unsynced watchers to catch up on the events they missed.
    package mutating func drained(_ id: WatchStreamID) {
        guard let stream = streams.find(id) else { return }
        if isBlocked(stream) {
            trace.emit(WatchStreamDrained(stream: id.rawValue))
        }
        releaseResponses(of: stream)
        enqueue(stream)
    }

    // MARK: Snapshots

    /// Call this after a snapshot from the leader has replaced the store. Each watcher resumes in the new store where
    /// it left off, or is canceled if the new history doesn't go back that far.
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
