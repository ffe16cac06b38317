// WatchLimits.swift: backpressure, which stops a slow client from filling the server's memory.
//
// Writes don't wait for watchers, so events can be produced faster than a client reads them. If we kept sending, they'd
// pile up in the server's buffers without bound. Instead, the hub (`WatchHub`) counts each stream's unread bytes:
//
//     1  Every response adds its size to the stream's `undrainedBytes`.
//     2  Above 512 KiB, the stream is blocked. Its watchers become unsynced instead of receiving their next event.
//     3  Once everything has gone out to the client, the server calls `drained`, which resets the count.
//     4  The watchers catch up from the store's history, so no events are lost.
//
// This is a soft limit. It's checked before a response is added, so even a response larger than the limit gets through.
//
// Responses to requests are sent even on a blocked stream. They're limited in a different way: the server stops reading
// requests from a client that isn't reading its responses.
//
// READ NEXT  WatchMemory.swift: the limits that all clients share.

import Work

extension WatchHub {
    package struct Limits: Hashable, Sendable {
        /// Responses of at least this size are split into fragments, if the watcher allows it. As in etcd, it's the
        /// maximum request size plus 512 KiB.
        package var fragmentBytes = 1_572_864 + 524_288
        /// How many bytes a client may leave unread before its stream is blocked.
        package var streamBytes = threshold(512 << 10, atLeast: 50)
        /// The limit on unread event bytes across all clients (WatchMemory.swift).
        package var totalBytes = 256 << 20
        /// The memory limit for all watchers, including their keys.
        package var watcherBytes = Int.max
        /// The maximum number of revisions in one response to an unsynced watcher.
        package var revisionsInReply = threshold(1_000, atLeast: 1)
        /// The maximum number of unsynced watchers that share one scan of the history.
        package var readersInSlice = threshold(512, atLeast: 1)
        /// How many matches an `EventBatch` collects, at 8 bytes each. Watchers that don't fit get their events later.
        package var eventsInBatch = threshold(1 << 22, atLeast: 1)
        /// Responses larger than this are encoded into several buffers. Unlike fragments, they're still one message.
        package var longReplyBytes = threshold(1 << 20, atLeast: 1)
        /// The interval between progress notifications. Each stream adds up to 10% of jitter (WatchProgress.swift).
        package var progressMilliseconds: Int64 = 600_000

        /// The defaults match etcd's wherever etcd has an equivalent limit.
        package init() {}
    }

    /// Whether the client has left too much of this stream unread.
    func isBlocked(_ stream: StreamRow) -> Bool { streams[stream].undrainedBytes > limits.streamBytes }

    /// Whether we may send events to a stream: its client is keeping up, and the shared memory limits allow it.
    func hasCapacity(_ stream: StreamRow) -> Bool { !isBlocked(stream) && hasMemoryForEvents(on: stream) }

    /// Whether we may send these new events to a synced watcher. Small ones can get through under memory pressure.
    func hasCapacity(_ stream: StreamRow, for matches: Range<Int>, of batch: EventBatch) -> Bool {
        !isBlocked(stream) && (hasMemoryForEvents(on: stream) || fitsInReserve(matches, of: batch, for: stream))
    }

    func isFull(_ batch: EventBatch) -> Bool { batch.matches.count >= limits.eventsInBatch }
}
