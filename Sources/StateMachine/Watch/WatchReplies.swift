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

package import Bytes
import Containers
import EtcdAPI
import Identifiers
package import MVCC
import Protobuf
import Trace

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
    /// The events, as in `EventBatch.matches`.
    var matches: ArraySlice<EventMatch>
    var isFragment = false

    var head: ResponseHead { ResponseHead(header: header, watchID: watchID, isFragment: isFragment) }

    private func event(_ match: EventMatch) -> EncodedEvent {
        EncodedEvent(change: changes[match.change], withPrevious: withPrevious)
    }

    func measure(into size: inout WireSize) {
        head.measure(into: &size)
        for match in matches { size.required(11, event(match)) }
    }

    func write(to writer: inout WireWriter) {
        for match in matches.reversed() { writer.required(11, event(match)) }
        head.write(to: &writer)
    }

    /// The same bytes in parts, for a response that may have hundreds of megabytes.
    var parts: ReplyParts {
        let parts = ReplyParts()
        head.encode(into: &parts.bytes)
        for match in matches {
            EventField(event: event(match)).encode(into: &parts.bytes)
            parts.endPart()
        }
        return parts
    }

    /// Removes as many events as fit into a fragment, and returns it.
    mutating func takeFragment(limit: Int) -> EventsResponse {
        var part = self
        part.isFragment = true
        part.matches = matches.prefix(0)
        var size = WireSize()
        part.measure(into: &size)
        var count = 0
        for match in matches {
            size.required(11, event(match))
            if count > 0, size.total >= limit { break }
            count += 1
        }
        part.matches = matches.prefix(count)
        part.isFragment = count < matches.count
        matches = matches.dropFirst(count)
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
        let field = EventField(event: EncodedEvent(change: change, withPrevious: watcher.options.contains(.prevKV)))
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
    mutating func send(_ response: CollectedEvents, to row: WatcherRow, _ header: HeaderFields) -> Bool {
        guard response.messages.isEmpty || hasCapacity(watchers[row].stream) else { return false }
        for (index, (events, count)) in response.messages.enumerated() {
            let isFragment = index < response.messages.count - 1
            let head = ResponseHead(
                header: header.response(at: notified), watchID: watchers[row].id, isFragment: isFragment)
            events.prepend(head.encoded())
            let size = events.byteCount
            var whole = ByteBuffer()
            if size <= limits.longReplyBytes { events.takeAll(into: &whole) }
            send(whole.isEmpty ? .long(events) : .short(whole.slice()), byteCount: size, events: count, head, to: row)
        }
        return true
    }

    /// Sends a watcher the changes in `matches`, in one response or in several fragments.
    mutating func send(
        _ row: WatcherRow, _ matches: Range<Int>, of batch: EventBatch, _ revision: Revision,
        _ header: HeaderFields
    ) {
        let watcher = watchers[row]
        var response = EventsResponse(
            header: header.response(at: revision), watchID: watcher.id,
            withPrevious: watcher.options.contains(.prevKV), changes: batch.changes, matches: batch.matches[matches])
        let maySplit = watcher.options.contains(.fragment) && matches.count > 1
        guard maySplit, response.encodedSize >= limits.fragmentBytes else {
            return send(response, to: row)
        }
        while !response.matches.isEmpty {
            send(response.takeFragment(limit: limits.fragmentBytes), to: row)
        }
    }

    private mutating func send(_ response: EventsResponse, to row: WatcherRow) {
        let size = response.encodedSize
        let message: WatchReply.Message =
            size > limits.longReplyBytes ? .long(response.parts) : .short(response.encoded())
        send(message, byteCount: size, events: response.matches.count, response.head, to: row)
    }

    private mutating func send(
        _ message: WatchReply.Message, byteCount: Int, events: Int, _ head: ResponseHead, to row: WatcherRow
    ) {
        let stream = watchers[row].stream
        watchers[row].options.insert(.hasResponse)
        add(message, byteCount, stream)
        counts.sentEvents += events
        charge(events: events, byteCount: byteCount, to: stream)
        trace.emit(
            WatchEventsSent(
                stream: streams[stream].id.rawValue, watcher: Int(head.watchID), revision: head.header.revision,
                events: events, sizeBytes: byteCount, fragment: head.isFragment))
    }

    /// Sends one response without events.
    mutating func reply(_ response: WatchResponse, to stream: StreamRow) {
        let message = response.encoded()
        add(.short(message), message.count, stream)
    }

    /// Adds a response to `replies`, and counts its bytes for flow control.
    private mutating func add(_ message: WatchReply.Message, _ byteCount: Int, _ stream: StreamRow) {
        let wasBlocked = isBlocked(stream)
        streams[stream].outstandingBytes += byteCount
        replies.append(WatchReply(stream: streams[stream].id, message: message))
        if !wasBlocked, isBlocked(stream) {
            trace.emit(
                WatchStreamBlocked(
                    stream: streams[stream].id.rawValue, waitingBytes: streams[stream].outstandingBytes))
        }
    }
}
