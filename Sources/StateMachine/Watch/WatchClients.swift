// WatchClients.swift: how the clients share the memory for events and for watchers.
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
    /// Its parts of `WatchHub.eventBytes` and `WatchHub.watcherBytes`.
    var eventBytes = 0
    var watcherBytes = 0
    /// The streams that have left the queue `waiting` because this client has too many unread events.
    fileprivate var blockedStreams: [UInt32] = []
    /// Whether it is in `WatchHub.blockedClients`.
    fileprivate var isListed = false

    fileprivate init(_ connection: UInt64) { self.connection = connection }
}

extension WatchHub {
    /// Returns the client of a new stream.
    mutating func join(_ connection: UInt64) -> WatchClient {
        let client = clients[connection] ?? WatchClient(connection)
        clients[connection] = client
        client.streamCount += 1
        return client
    }

    /// Counts one stream of a client as closed, and forgets the client after its last one.
    mutating func leave(_ client: WatchClient) {
        // The row of a closed stream is freed only when the stream leaves the queue.
        unblock(client)
        client.streamCount -= 1
        guard client.streamCount == 0 else { return }
        clients[client.connection] = nil
        if client.isListed { blockedClients.removeAll { $0 === client } }
    }

    // MARK: Events

    /// Whether events may be sent to a stream.
    func hasCapacity(_ streamRow: UInt32) -> Bool {
        streams[streamRow].outstandingBytes <= limits.streamBytes && eventBytes <= limits.totalBytes
            && (isHalfEmpty || hasReadItsEvents(streams[streamRow].client))
    }

    /// Whether these events are short enough to be sent although `hasCapacity` is false. With them, the client's unread
    /// events must fit into a sixteenth of a stream's limit. All clients together may exceed their limit by half in
    /// this way.
    func isLittle(_ hits: Range<Int>, of batch: EventBatch, for streamRow: UInt32) -> Bool {
        guard streams[streamRow].outstandingBytes <= limits.streamBytes, eventBytes / 3 <= limits.totalBytes / 2 else {
            return false
        }
        var left = limits.streamBytes / 16 - streams[streamRow].client.eventBytes
        for hit in batch.hits[hits] {
            left -= batch.changes[EventBatch.change(hit)].byteCount
            if left < 0 { return false }
        }
        return true
    }

    /// Whether lagging watchers wait only because other clients have not read their events.
    package var lacksMemory: Bool { !waiting.isEmpty && eventBytes > limits.totalBytes }

    private var isHalfEmpty: Bool { eventBytes <= limits.totalBytes / 2 }

    private func hasReadItsEvents(_ client: WatchClient) -> Bool { client.eventBytes <= limits.streamBytes }

    /// Keeps a stream out of the queue while its client gets no events. Returns false if the client may get some.
    mutating func blockWithClient(_ streamRow: UInt32) -> Bool {
        let client = streams[streamRow].client
        if isHalfEmpty || hasReadItsEvents(client) { return false }
        client.blockedStreams.append(streamRow)
        if !client.isListed { blockedClients.append(client) }
        client.isListed = true
        return true
    }

    /// Forgets the responses that were sent to a stream, because they were read or the stream is closed.
    mutating func releaseResponses(of streamRow: UInt32) {
        let client = streams[streamRow].client
        client.eventBytes -= streams[streamRow].eventBytes
        eventBytes -= streams[streamRow].eventBytes
        pendingEvents -= streams[streamRow].outstandingEvents
        streams[streamRow].eventBytes = 0
        streams[streamRow].outstandingBytes = 0
        streams[streamRow].outstandingEvents = 0
        guard !blockedClients.isEmpty else { return }
        if hasReadItsEvents(client) { unblock(client) }
        guard isHalfEmpty else { return }
        for other in blockedClients {
            other.isListed = false
            unblock(other)
        }
        blockedClients = []
    }

    /// Puts the blocked streams of a client back into the queue.
    private mutating func unblock(_ client: WatchClient) {
        for streamRow in client.blockedStreams { waiting.append(streamRow) }
        client.blockedStreams = []
    }

    // MARK: Watchers

    /// Whether a stream may have a further watcher of this size. A single client gets at most half of the memory.
    func mayAddWatcher(ofBytes bytes: Int, to streamRow: UInt32) -> Bool {
        let equalShare = limits.watcherBytes / (clients.count + 1)
        return streams[streamRow].client.watcherBytes + bytes <= max(limits.watcherBytes - watcherBytes, equalShare)
    }

    /// The watchers that must end because the limit is exceeded: the newest ones of the client that has the most.
    func excessWatchers() -> [UInt32] {
        guard watcherBytes > limits.watcherBytes else { return [] }
        let largest = streams.lazy.map(\.client).max { $0.watcherBytes < $1.watcherBytes }
        // A little more than necessary, so that the streams need not be searched again for the next watcher.
        var missing = watcherBytes - limits.watcherBytes + min(limits.watcherBytes / 1000, 16 << 10)
        var slots: [UInt32] = []
        for stream in streams where stream.client === largest {
            var slot = stream.newest
            while missing > 0, slot != WatchList.none {
                if watchers[slot].state != .ended {
                    missing -= byteCount(ofWatcher: slot)
                    slots.append(slot)
                }
                slot = watchers[slot].older
            }
        }
        return slots
    }
}
