// WatchMemory.swift: sharing the memory for events and watchers fairly between clients.
//
// A per-stream limit isn't enough, because a client can open thousands of streams. A global limit isn't enough either,
// because one client could use it all and stall everyone else. So the hub also tracks memory per client, meaning one
// connection with all its streams. Under memory pressure, it favors the clients that are using little:
//
//     unread events across all clients
//     0                            half the limit                           the limit
//     |----------------------------------|--------------------------------------|
//      all clients get events             only clients that are keeping up       only small events, until the
//                                                                                shell has closed slow clients
//
// Responses to requests aren't counted here, since they can't be held back and even an unauthenticated client can
// trigger them. The shell (the server's I/O code) limits them like any other response (HTTP/Limits/ClientMemory.swift).
//
// The watchers themselves have a separate limit. A watcher lives for as long as its client wants, so waiting for memory
// to free up wouldn't help. When it runs out, a client that's below its fair share can still create a watcher, and we
// make room by canceling watchers of the client that's using the most.
//
// SHOWN BY   WatchCrowdTests, Tests/Processes/Limits/test_client_memory.py and test_slow_clients.py
// READ NEXT  WatchLargeRevision.swift: a revision that's too large to read in one call.

import Bytes
import Containers

/// The memory used by one connection, summed over its streams.
final class WatchClient {
    fileprivate let connection: UInt64
    fileprivate var streamCount = 0
    /// This client's share of `WatchMemory.eventBytes` and `WatchMemory.watcherBytes`.
    fileprivate var eventBytes = 0
    fileprivate var watcherBytes = 0
    /// The streams that are parked outside the catch-up queue because this client has too many unread events.
    fileprivate var parkedStreams: [StreamRow] = []
    /// Whether this client is in `WatchMemory.blockedClients`.
    fileprivate var isListed = false

    fileprivate init(_ connection: UInt64) { self.connection = connection }
}

/// The memory used by all clients combined.
struct WatchMemory {
    /// The clients with open streams, by connection.
    fileprivate var clients = GradualDictionary<UInt64, WatchClient>()
    /// The clients whose streams may be parked outside the catch-up queue.
    fileprivate var blockedClients: [WatchClient] = []
    /// The bytes of events that the clients haven't taken yet.
    fileprivate(set) var eventBytes = 0
    /// The approximate size of the active watchers. Each is charged for its keys, even if it shares them with others.
    fileprivate var watcherBytes = 0

    /// Counts a new stream and returns its client.
    mutating func addStream(over connection: UInt64) -> WatchClient {
        let client = clients[connection] ?? WatchClient(connection)
        clients[connection] = client
        client.streamCount += 1
        return client
    }
}

extension WatchHub {
    package var watcherBytes: Int { memory.watcherBytes }
    /// The size of the events that have been encoded for a large revision but not sent yet.
    package var collectedBytes: Int { scan.largeRevision?.byteCount ?? 0 }

    /// The memory allocated for the tables. Not all of it is necessarily resident.
    package var memoryBytes: Int {
        watchers.memoryBytes + ranges.memoryBytes + streams.rows.capacity * MemoryLayout<WatchStream>.stride
    }

    /// Records that one of a client's streams has closed, and forgets the client if that was its last.
    mutating func removeStream(of client: WatchClient) {
        // The closed stream may be parked. Its row is only freed when it comes off the catch-up queue, so put the
        // parked streams back there or the row could leak.
        unpark(client)
        client.streamCount -= 1
        guard client.streamCount == 0 else { return }
        memory.clients[client.connection] = nil
        if client.isListed { memory.blockedClients.removeAll { $0 === client } }
    }

    // MARK: Events

    /// Whether the shared limits let this client have more events.
    func hasMemoryForEvents(on stream: StreamRow) -> Bool {
        memory.eventBytes <= limits.totalBytes && (isHalfEmpty || isKeepingUp(streams[stream].client))
    }

    /// Whether these events are small enough to send even though `hasMemoryForEvents` is false. This keeps a client
    /// with light traffic up to date while slow clients are holding all the memory.
    func fitsInReserve(_ matches: Range<Int>, of batch: EventBatch, for stream: StreamRow) -> Bool {
        // The reserve is bounded too: it ends when the total reaches one and a half times the limit.
        guard memory.eventBytes / 3 <= limits.totalBytes / 2 else {
            return false
        }

        // The new events plus the client's unread ones must fit in a sixteenth of a stream's limit, 32 KiB by default.
        var left = limits.streamBytes / 16 - streams[stream].client.eventBytes
        for match in batch.matches[matches] {
            left -= batch.changes[match.change].byteCount
            if left < 0 { return false }
        }
        return true
    }

    /// Whether streams are ready to catch up but have to wait because unread events exceed the global limit.
    package var lacksMemory: Bool { !scan.queue.isEmpty && memory.eventBytes > limits.totalBytes }

    private var isHalfEmpty: Bool { memory.eventBytes <= limits.totalBytes / 2 }

    /// Whether a client's unread events, across all its streams, are within the limit for a single stream.
    private func isKeepingUp(_ client: WatchClient) -> Bool { client.eventBytes <= limits.streamBytes }

    /// Parks a stream that was just taken off the catch-up queue if its client has too many unread events to get more.
    /// Returns whether it was parked.
    mutating func parkIfClientIsBlocked(_ stream: StreamRow) -> Bool {
        let client = streams[stream].client
        if isHalfEmpty || isKeepingUp(client) { return false }

        // If the stream went back in the queue, `needsCatchUp` would stay true and we'd spin without sending anything.
        // Its `isQueued` flag stays set while it's parked, which stops `enqueue` from adding it.
        client.parkedStreams.append(stream)
        if !client.isListed { memory.blockedClients.append(client) }
        client.isListed = true
        return true
    }

    /// Charges a response's events to its stream and client until `releaseResponses`.
    mutating func charge(events: Int, byteCount: Int, to stream: StreamRow) {
        counts.pendingEvents += events
        streams[stream].undrainedEvents += events
        memory.eventBytes += byteCount
        streams[stream].eventBytes += byteCount
        streams[stream].client.eventBytes += byteCount
    }

    /// Stops charging a stream for its responses, either because the client has read them or because the stream closed.
    mutating func releaseResponses(of stream: StreamRow) {
        let client = streams[stream].client
        client.eventBytes -= streams[stream].eventBytes
        memory.eventBytes -= streams[stream].eventBytes
        counts.pendingEvents -= streams[stream].undrainedEvents
        streams[stream].eventBytes = 0
        streams[stream].undrainedBytes = 0
        streams[stream].undrainedEvents = 0

        // Freeing memory may let parked streams resume. This client's streams can if it's now keeping up, and
        // everyone's can if the total is down to half the limit.
        guard !memory.blockedClients.isEmpty else { return }
        if isKeepingUp(client) { unpark(client) }
        guard isHalfEmpty else { return }
        for other in memory.blockedClients {
            other.isListed = false
            unpark(other)
        }
        memory.blockedClients = []
    }

    /// Returns a client's parked streams to the catch-up queue.
    private mutating func unpark(_ client: WatchClient) {
        for stream in client.parkedStreams { scan.queue.append(stream) }
        client.parkedStreams = []
    }

    // MARK: Watchers

    /// Charges a watcher's memory to its client if `sign` is 1, or refunds it if `sign` is -1.
    mutating func countMemory(of row: WatcherRow, sign: Int) {
        let bytes = sign * byteCount(ofWatcher: row)
        memory.watcherBytes += bytes
        streams[watchers[row].stream].client.watcherBytes += bytes
    }

    /// The approximate size of a watcher, excluding its keys.
    static let bytesPerWatcher = 96

    func byteCount(ofWatcher row: WatcherRow) -> Int {
        let range = watchers[row].range
        return Self.bytesPerWatcher + ranges.key(range).count + ranges.end(range).count
    }

    /// Whether a stream's client may create another watcher of this size. Adding it can push the total over the limit,
    /// so check `excessWatchers` afterward.
    func mayAddWatcher(ofBytes bytes: Int, to stream: StreamRow) -> Bool {
        // A client may grow until it's using as much memory as remains free, so a lone client stops at about half.
        // However little is free, it may also have an equal share, calculated as if one more client were connected.
        let equalShare = limits.watcherBytes / (memory.clients.count + 1)
        return streams[stream].client.watcherBytes + bytes <= max(limits.watcherBytes - memory.watcherBytes, equalShare)
    }

    /// Chooses the watchers to cancel if the memory limit has been exceeded. They all belong to the client that's using
    /// the most memory.
    func excessWatchers() -> [WatcherRow] {
        guard memory.watcherBytes > limits.watcherBytes else { return [] }
        let largest = streams.rows.lazy.map(\.client).max { $0.watcherBytes < $1.watcherBytes }

        // Free a little more than we need, so that we don't have to search all the streams for every new watcher.
        var bytesToFree = memory.watcherBytes - limits.watcherBytes + min(limits.watcherBytes / 1000, 16 << 10)

        // Go through that client's streams, taking each one's watchers newest first until we have enough. Those that a
        // compaction canceled have already been refunded, so taking them wouldn't help.
        var rows: [WatcherRow] = []
        for stream in streams.rows where stream.client === largest {
            var row = stream.newest
            while bytesToFree > 0, row != .none {
                if watchers[row].state != .compacted {
                    bytesToFree -= byteCount(ofWatcher: row)
                    rows.append(row)
                }
                row = watchers[row].older
            }
        }
        return rows
    }
}
