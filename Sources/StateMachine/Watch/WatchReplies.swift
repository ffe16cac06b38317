// WatchReplies.swift: encoding watch responses.
//
//     WatchResponse
//     0a <n>  header    cluster, member, revision, term
//     10 <id>           watch ID; omitted if 0
//     38 01             fragment: another part of this response follows
//     5a <n>  event     08 01                        type: deletion; omitted for a put
//                       12 <n>  kv                   for a put, the bytes stored in the bucket `key`
//                       1a <n>  prev_kv              the stored bytes of the previous version
//     5a <n>  event     ...
//
// The structs in this file point to the stored bytes, so that events are copied directly from the tree's pages into the
// response, without building a message first.
//
// FRAGMENTS. If a response reaches the size limit and has several events, it is split between events, provided that
// the watcher allows it. Each fragment is below the limit, unless a single event exceeds it. Other watchers receive
// the whole response, however large it is.
//
// READ NEXT  WatchProgress.swift: responses without events.

import Bytes
import Containers
import EtcdAPI
import Identifiers
import MVCC
import Protobuf
import Trace

/// One event in a response.
private struct EncodedEvent: WireEncodable {
    let change: WatchChange
    let withPrevious: Bool

    func measure(into size: inout WireSize) {
        size.field(1, change.isDelete)
        if change.isDelete {
            size.required(2, KeyValueFields(deleted: change.key, at: change.revision))
        } else {
            size.required(2, change.value)
        }
        if withPrevious { size.field(3, change.previous) }
    }

    func write(to writer: inout WireWriter) {
        if withPrevious { writer.field(3, change.previous) }
        if change.isDelete {
            writer.required(2, KeyValueFields(deleted: change.key, at: change.revision))
        } else {
            writer.required(2, change.value)
        }
        writer.field(1, change.isDelete)
    }
}

/// An event as field 11 of a response.
private struct EventField: WireEncodable {
    let event: EncodedEvent

    func measure(into size: inout WireSize) { size.required(11, event) }
    func write(to writer: inout WireWriter) { writer.required(11, event) }
}

/// The fields before the events.
private struct ResponseHead: WireEncodable {
    let header: ResponseHeader
    let watchID: Int64
    let isFragment: Bool

    func measure(into size: inout WireSize) {
        size.required(1, header)
        size.field(2, watchID)
        size.field(7, isFragment)
    }

    func write(to writer: inout WireWriter) {
        writer.field(7, isFragment)
        writer.field(2, watchID)
        writer.required(1, header)
    }
}

/// A response with events, or a fragment of it.
private struct EventsResponse: WireEncodable {
    let header: ResponseHeader
    let watchID: Int64
    let withPrevious: Bool
    let changes: [WatchChange]
    /// The events, as in `EventBatch.hits`.
    var hits: ArraySlice<UInt64>
    var isFragment = false

    var head: ResponseHead { ResponseHead(header: header, watchID: watchID, isFragment: isFragment) }

    private func event(_ hit: UInt64) -> EncodedEvent {
        EncodedEvent(change: changes[EventBatch.change(hit)], withPrevious: withPrevious)
    }

    func measure(into size: inout WireSize) {
        head.measure(into: &size)
        for hit in hits { size.required(11, event(hit)) }
    }

    func write(to writer: inout WireWriter) {
        for hit in hits.reversed() { writer.required(11, event(hit)) }
        head.write(to: &writer)
    }

    /// The same bytes in parts, for a response that may have hundreds of megabytes.
    var parts: ReplyParts {
        let parts = ReplyParts()
        head.encode(into: &parts.bytes)
        for hit in hits {
            EventField(event: event(hit)).encode(into: &parts.bytes)
            parts.endPart()
        }
        return parts
    }

    /// Removes as many events as fit into a fragment, and returns it.
    mutating func takeFragment(limit: Int) -> EventsResponse {
        var part = self
        part.isFragment = true
        part.hits = hits.prefix(0)
        var size = WireSize()
        part.measure(into: &size)
        var count = 0
        for hit in hits {
            size.required(11, event(hit))
            if count > 0, size.total >= limit { break }
            count += 1
        }
        part.hits = hits.prefix(count)
        part.isFragment = count < hits.count
        hits = hits.dropFirst(count)
        return part
    }
}

/// The encoded events of a response that is collected in several slices (WatchLargeRevision.swift).
final class CollectedEvents {
    /// One for each fragment.
    fileprivate var messages: [(events: ReplyParts, count: Int)] = []
}

extension WatchHub {
    /// Encodes one more event, and returns its size.
    func add(_ change: WatchChange, to response: CollectedEvents, of watcher: Watcher, _ header: HeaderFields) -> Int {
        let field = EventField(event: EncodedEvent(change: change, withPrevious: watcher.options.contains(.previous)))
        let head = ResponseHead(header: header.response(at: notified), watchID: watcher.id, isFragment: true)
        let size = field.encodedSize
        let limit = watcher.options.contains(.fragment) ? limits.fragmentBytes : .max
        var fits = false
        if let current = response.messages.last { fits = head.encodedSize + current.events.byteCount + size < limit }
        if !fits {
            response.messages.append((ReplyParts(), 0))
        }
        let last = response.messages.count - 1
        field.encode(into: &response.messages[last].events.bytes)
        response.messages[last].events.endPart()
        response.messages[last].count += 1
        return size
    }

    /// Sends the collected events. Returns false if the watcher's stream cannot take the events now.
    mutating func send(_ response: CollectedEvents, to slot: UInt32, _ header: HeaderFields) -> Bool {
        guard response.messages.isEmpty || hasCapacity(watchers[slot].stream) else { return false }
        for (index, (events, count)) in response.messages.enumerated() {
            let isFragment = index < response.messages.count - 1
            let head = ResponseHead(
                header: header.response(at: notified), watchID: watchers[slot].id, isFragment: isFragment)
            events.prepend(head.encoded())
            let size = events.byteCount
            var whole = ByteBuffer()
            if size <= limits.longReplyBytes { events.takeAll(into: &whole) }
            send(whole.isEmpty ? .long(events) : .short(whole.slice()), byteCount: size, events: count, head, to: slot)
        }
        return true
    }

    /// Sends a watcher the changes in `hits`, in one response or in several fragments.
    mutating func send(
        _ slot: UInt32, _ hits: Range<Int>, of batch: EventBatch, _ revision: Revision,
        _ header: HeaderFields
    ) {
        let watcher = watchers[slot]
        var response = EventsResponse(
            header: header.response(at: revision), watchID: watcher.id,
            withPrevious: watcher.options.contains(.previous), changes: batch.changes, hits: batch.hits[hits])
        let maySplit = watcher.options.contains(.fragment) && hits.count > 1
        guard maySplit, response.encodedSize >= limits.fragmentBytes else {
            return send(response, to: slot)
        }
        while !response.hits.isEmpty {
            send(response.takeFragment(limit: limits.fragmentBytes), to: slot)
        }
    }

    private mutating func send(_ response: EventsResponse, to slot: UInt32) {
        let size = response.encodedSize
        let message: WatchReply.Message =
            size > limits.longReplyBytes ? .long(response.parts) : .short(response.encoded())
        send(message, byteCount: size, events: response.hits.count, response.head, to: slot)
    }

    private mutating func send(
        _ message: WatchReply.Message, byteCount: Int, events: Int, _ head: ResponseHead, to slot: UInt32
    ) {
        let stream = watchers[slot].stream
        watchers[slot].options.insert(.hasResponse)
        add(message, byteCount, stream)
        sentEvents += events
        pendingEvents += events
        streams[stream].outstandingEvents += events
        eventBytes += byteCount
        streams[stream].eventBytes += byteCount
        streams[stream].client.eventBytes += byteCount
        trace.emit(
            WatchEventsSent(
                stream: streams[stream].name.rawValue, watcher: Int(head.watchID), revision: head.header.revision,
                events: events, sizeBytes: byteCount, fragment: head.isFragment))
    }

    /// Sends one response without events.
    mutating func reply(_ response: WatchResponse, to stream: UInt32) {
        let message = response.encoded()
        add(.short(message), message.count, stream)
    }

    /// Adds a response to `replies`, and counts its bytes for flow control.
    private mutating func add(_ message: WatchReply.Message, _ byteCount: Int, _ stream: UInt32) {
        let wasBlocked = streams[stream].outstandingBytes > limits.streamBytes
        streams[stream].outstandingBytes += byteCount
        replies.append(WatchReply(stream: streams[stream].name, message: message))
        if !wasBlocked, streams[stream].outstandingBytes > limits.streamBytes {
            trace.emit(
                WatchStreamBlocked(
                    stream: streams[stream].name.rawValue, waitingBytes: streams[stream].outstandingBytes))
        }
    }
}
