// WatchMemory.swift: how the clients share the memory for events and for watchers.
//
// A limit for each stream is not enough, because a client can open thousands of streams. With a limit for all streams
// together, the client that reaches it stops all the others. The hub therefore counts for each CLIENT, which is one
// connection with all its streams, and serves those first that hold little:
//
//     unread events of all clients
//     0                              half of the limit                            the limit
//     |--------------------------------------|----------------------------------------|
//      all clients get events                 only clients that have read theirs       only short events, until the
//                                                                                      shell has closed slow clients
//
// Responses to requests do not count here. They cannot be held back, and a client needs no login to cause them. The
// shell limits them like any other response (HTTP/Limits/ClientMemory.swift).
//
// WATCHERS stay as long as their clients want, so waiting for their memory would not help. If it is used up, a client
// with less than an equal share gets its watcher, and the client with the most loses its newest ones.
//
// SHOWN BY   WatchCrowdTests, Tests/Processes/Limits/test_client_memory.py and test_slow_clients.py
// READ NEXT  WatchInvariants.swift: checking the rules.

import Containers

/// What the streams of one connection hold together.
final class WatchClient {
    fileprivate let connection: UInt64
    fileprivate var streamCount = 0
    /// Its parts of `WatchMemory.eventBytes` and `WatchMemory.watcherBytes`.
    fileprivate var eventBytes = 0
    fileprivate var watcherBytes = 0
    /// The streams that have left the catch-up queue because this client has too many unread events.
    fileprivate var blockedStreams: [StreamRow] = []
    /// Whether it is in `WatchMemory.blockedClients`.
    fileprivate var isListed = false

    fileprivate init(_ connection: UInt64) { self.connection = connection }
}

/// The memory that all clients hold together.
struct WatchMemory {
    /// The clients with open streams, by connection.
    fileprivate var clients = GradualDictionary<UInt64, WatchClient>()
    /// The clients whose streams may be parked outside the catch-up queue.
    fileprivate var blockedClients: [WatchClient] = []
    /// The bytes of events that the clients haven't taken yet.
    fileprivate(set) var eventBytes = 0
    /// The approximate size of the active watchers. A key counts once for each of its watchers.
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
    /// The events of a large revision that are encoded but not sent yet.
    package var collectedBytes: Int { scan.largeRevision?.byteCount ?? 0 }

    /// The memory allocated for the tables. The operating system may not have provided all of it yet.
    package var memoryBytes: Int {
        watchers.memoryBytes + ranges.memoryBytes + streams.rows.capacity * MemoryLayout<WatchStream>.stride
    }

    /// Counts one stream of a client as closed, and forgets the client after its last one.
    mutating func removeStream(of client: WatchClient) {
        // The row of a closed stream is freed only when the stream leaves the queue.
        unblock(client)
        client.streamCount -= 1
        guard client.streamCount == 0 else { return }
        memory.clients[client.connection] = nil
        if client.isListed { memory.blockedClients.removeAll { $0 === client } }
    }

    // MARK: Events

    /// Whether the shared limits let this client have more events.
    func hasMemoryForEvents(on stream: StreamRow) -> Bool {
        memory.eventBytes <= limits.totalBytes && (isHalfEmpty || hasReadItsEvents(streams[stream].client))
    }

    /// Whether these events are short enough to be sent although `hasMemoryForEvents` is false. With them, the client's unread
    /// events must fit into a sixteenth of a stream's limit. All clients together may exceed their limit by half in
    /// this way.
    func fitsInReserve(_ matches: Range<Int>, of batch: EventBatch, for stream: StreamRow) -> Bool {
        guard memory.eventBytes / 3 <= limits.totalBytes / 2 else {
            return false
        }
        var left = limits.streamBytes / 16 - streams[stream].client.eventBytes
        for match in batch.matches[matches] {
            left -= batch.changes[match.change].byteCount
            if left < 0 { return false }
        }
        return true
    }

    /// Whether unsynced watchers wait only because other clients have not read their events.
    package var lacksMemory: Bool { !scan.queue.isEmpty && memory.eventBytes > limits.totalBytes }

    private var isHalfEmpty: Bool { memory.eventBytes <= limits.totalBytes / 2 }

    private func hasReadItsEvents(_ client: WatchClient) -> Bool { client.eventBytes <= limits.streamBytes }

    /// Keeps a stream out of the queue while its client gets no events. Returns false if the client may get some.
    mutating func parkIfClientIsBlocked(_ stream: StreamRow) -> Bool {
        let client = streams[stream].client
        if isHalfEmpty || hasReadItsEvents(client) { return false }
        client.blockedStreams.append(stream)
        if !client.isListed { memory.blockedClients.append(client) }
        client.isListed = true
        return true
    }

    /// Charges a response's events to its stream and client until `releaseResponses`.
    mutating func charge(events: Int, byteCount: Int, to stream: StreamRow) {
        counts.pendingEvents += events
        streams[stream].outstandingEvents += events
        memory.eventBytes += byteCount
        streams[stream].eventBytes += byteCount
        streams[stream].client.eventBytes += byteCount
    }

    /// Forgets the responses that were sent to a stream, because they were read or the stream is closed.
    mutating func releaseResponses(of stream: StreamRow) {
        let client = streams[stream].client
        client.eventBytes -= streams[stream].eventBytes
        memory.eventBytes -= streams[stream].eventBytes
        counts.pendingEvents -= streams[stream].outstandingEvents
        streams[stream].eventBytes = 0
        streams[stream].outstandingBytes = 0
        streams[stream].outstandingEvents = 0
        guard !memory.blockedClients.isEmpty else { return }
        if hasReadItsEvents(client) { unblock(client) }
        guard isHalfEmpty else { return }
        for other in memory.blockedClients {
            other.isListed = false
            unblock(other)
        }
        memory.blockedClients = []
    }

    /// Puts the blocked streams of a client back into the queue.
    private mutating func unblock(_ client: WatchClient) {
        for stream in client.blockedStreams { scan.queue.append(stream) }
        client.blockedStreams = []
    }

    // MARK: Watchers

    mutating func countMemory(of row: WatcherRow, sign: Int) {
        let bytes = sign * byteCount(ofWatcher: row)
        memory.watcherBytes += bytes
        streams[watchers[row].stream].client.watcherBytes += bytes
    }

    /// The approximate memory of a watcher without its keys.
    static let bytesPerWatcher = 96

    func byteCount(ofWatcher row: WatcherRow) -> Int {
        let range = watchers[row].range
        return Self.bytesPerWatcher + ranges.key(range).count + ranges.end(range).count
    }

    /// Whether a stream may have a further watcher of this size. A single client gets at most half of the memory.
    func mayAddWatcher(ofBytes bytes: Int, to stream: StreamRow) -> Bool {
        let equalShare = limits.watcherBytes / (memory.clients.count + 1)
        return streams[stream].client.watcherBytes + bytes <= max(limits.watcherBytes - memory.watcherBytes, equalShare)
    }

    /// The watchers that must end because the limit is exceeded: the newest ones of the client that has the most.
    func excessWatchers() -> [WatcherRow] {
        guard memory.watcherBytes > limits.watcherBytes else { return [] }
        let largest = streams.rows.lazy.map(\.client).max { $0.watcherBytes < $1.watcherBytes }
        // A little more than necessary, so that the streams need not be searched again for the next watcher.
        var missing = memory.watcherBytes - limits.watcherBytes + min(limits.watcherBytes / 1000, 16 << 10)
        var rows: [WatcherRow] = []
        for stream in streams.rows where stream.client === largest {
            var row = stream.newest
            while missing > 0, row != .none {
                if watchers[row].state != .compacted {
                    missing -= byteCount(ofWatcher: row)
                    rows.append(row)
                }
                row = watchers[row].older
            }
        }
        return rows
    }
}
