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
            size.required(2, PairFields(deleted: change.key, at: change.revision))
        } else {
            size.required(2, change.value)
        }
        if withPrevious { size.field(3, change.previous) }
    }

    func write(to writer: inout WireWriter) {
        if withPrevious { writer.field(3, change.previous) }
        if change.isDelete {
            writer.required(2, PairFields(deleted: change.key, at: change.revision))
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

    private func event(_ hit: UInt64) -> EncodedEvent {
        EncodedEvent(change: changes[EventBatch.change(hit)], withPrevious: withPrevious)
    }

    func measure(into size: inout WireSize) {
        size.required(1, header)
        size.field(2, watchID)
        size.field(7, isFragment)
        for hit in hits { size.required(11, event(hit)) }
    }

    func write(to writer: inout WireWriter) {
        for hit in hits.reversed() { writer.required(11, event(hit)) }
        writer.field(7, isFragment)
        writer.field(2, watchID)
        writer.required(1, header)
    }

    /// The same bytes in parts, for a response that may have hundreds of megabytes.
    var parts: ReplyParts {
        let parts = ReplyParts()
        ResponseHead(header: header, watchID: watchID, isFragment: isFragment).encode(into: &parts.bytes)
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

extension WatchHub {
    /// Sends a watcher the changes in `hits`, in one response or in several fragments.
    mutating func send(
        _ slot: UInt32, _ hits: Range<Int>, of batch: EventBatch, _ revision: Revision,
        _ header: HeaderFields
    ) {
        let watcher = watchers[slot]
        watchers[slot].options.insert(.hasResponse)
        sentEvents += hits.count
        pendingEvents += hits.count
        streams[watcher.stream].outstandingEvents += hits.count
        var response = EventsResponse(
            header: header.response(at: revision), watchID: watcher.id,
            withPrevious: watcher.options.contains(.previous), changes: batch.changes, hits: batch.hits[hits])
        let maySplit = watcher.options.contains(.fragment) && hits.count > 1
        guard maySplit, response.encodedSize >= limits.fragmentBytes else {
            return send(response, to: watcher, revision)
        }
        while !response.hits.isEmpty {
            send(response.takeFragment(limit: limits.fragmentBytes), to: watcher, revision)
        }
    }

    private mutating func send(_ response: EventsResponse, to watcher: Watcher, _ revision: Revision) {
        let size = response.encodedSize
        add(size > limits.longReplyBytes ? .long(response.parts) : .short(response.encoded()), size, watcher.stream)
        eventBytes += size
        streams[watcher.stream].eventBytes += size
        streams[watcher.stream].client.eventBytes += size
        trace.emit(
            WatchEventsSent(
                stream: streams[watcher.stream].name.rawValue, watcher: Int(watcher.id), revision: revision,
                events: response.hits.count, sizeBytes: size, fragment: response.isFragment))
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
