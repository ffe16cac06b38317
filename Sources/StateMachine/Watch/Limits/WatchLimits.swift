// WatchLimits.swift: backpressure, which stops a slow client from filling the server's memory.
//
// READ NEXT  WatchMemory.swift

import Trace
import Work

extension WatchHub {
    package struct Limits: Hashable, Sendable {
        /// Responses of this size or more are split, if the watcher allows fragments. etcd uses the request limit
        /// plus 512 KiB.
        package var fragmentBytes = 1_572_864 + 524_288
        /// How many bytes a client may leave unread before its stream is blocked.
        package var streamBytes = threshold(512 << 10, atLeast: 50)
        /// How many bytes of events all clients together may leave unread (WatchMemory.swift).
        package var totalBytes = 256 << 20
        /// The memory for all watchers and their keys.
        package var watcherBytes = Int.max
        /// The maximum number of revisions in one response to an unsynced watcher.
        package var revisionsInReply = threshold(1_000, atLeast: 1)
        /// The maximum number of unsynced watchers that read the history together.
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

    /// Whether the client has left too much of this stream unread.
    func isBlocked(_ stream: StreamRow) -> Bool { streams[stream].outstandingBytes > limits.streamBytes }

    /// Whether events may be sent to a stream.
    func hasCapacity(_ stream: StreamRow) -> Bool { !isBlocked(stream) && hasMemoryForEvents(on: stream) }

    /// Whether these new events may be sent. Small ones get through even under memory pressure.
    func hasCapacity(_ stream: StreamRow, for matches: Range<Int>, of batch: EventBatch) -> Bool {
        !isBlocked(stream) && (hasMemoryForEvents(on: stream) || fitsInReserve(matches, of: batch, for: stream))
    }

    func isFull(_ batch: EventBatch) -> Bool { batch.matches.count >= limits.eventsInBatch }

    /// Call this when the client has taken everything that was sent to it. The stream is then no longer blocked.
    ///
    /// The hub counts the bytes that it has produced for each stream and that the client has not taken yet. When they
    /// exceed a limit, the stream is blocked, and its watchers receive no further events. Once it is drained, they read
    /// the missed events from the history. Responses to requests are always sent; the server stops reading requests
    /// from a client that does not read responses.
    package mutating func drained(_ id: WatchStreamID) {
        guard let stream = streams.find(id) else { return }
        if isBlocked(stream) {
            trace.emit(WatchStreamDrained(stream: id.rawValue))
        }
        releaseResponses(of: stream)
        enqueue(stream)
    }
}
