// WatchReplies.swift: encoding watch responses.
//
// One write can turn into thousands of responses, so encoding them has to be cheap. The backend already stores each
// key-value pair as protobuf, in exactly the form an event needs. Rather than decode it and build a message, the
// structs in this file point at the stored bytes and copy them straight from the B+tree's pages into the response.
//
// This is the wire format. Each field starts with its tag, shown in hex, and <n> is a length:
//
//     WatchResponse
//     0a <n>  header    cluster, member, revision, term
//     10 <id>           watch ID; omitted if 0
//     38 01             fragment: another fragment of this response follows
//     5a <n>  event     08 01                        type: deletion; omitted for a put
//                       12 <n>  kv                   for a put, the bytes stored in the bucket `key`
//                       1a <n>  prev_kv              the stored bytes of the previous version
//     5a <n>  event     ...
//
// A large response can be divided in two unrelated ways:
//
// - Fragments are separate messages that the client reassembles. A response that reaches `fragmentBytes` is split
//   between events, but only if the watcher asked for that. Other watchers get one message, however large it is.
// - Parts are just the buffers that hold a long message, so it doesn't need one huge allocation. Clients can't see
//   them.
//
// READ NEXT  WatchLimits.swift: what happens when a client doesn't read its responses.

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
        /// A message in a single buffer.
        case short(ByteSlice)
        /// A message larger than `longReplyBytes`, held in a series of buffers.
        case long(ReplyParts)

        /// Returns the message as a single buffer. This consumes a long message, leaving it empty.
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
        // `WireWriter` writes back to front, so fields and events are written in reverse order throughout this file.
        if withPrevious { writer.field(3, change.previous) }
        if change.isDelete {
            writer.required(2, KeyValueFields(deleted: change.key, at: change.revision))
        } else {
            writer.required(2, change.value)
        }
        writer.field(1, change.isDelete)
    }
}

/// An event with its tag and length (field 11 of a response), so that it can be appended to a response on its own.
private struct EventField: WireEncodable {
    let event: EncodedEvent

    func measure(into size: inout WireSize) { size.required(11, event) }
    func write(to writer: inout WireWriter) { writer.required(11, event) }
}

/// The fields of a response that come before its events.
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

/// A response that carries events, or one fragment of such a response.
private struct EventsResponse: WireEncodable {
    let header: ResponseHeader
    let watchID: Int64
    let withPrevious: Bool
    let changes: [WatchChange]
    /// This response's events: a run of `EventBatch.matches`, each of which refers to one of `changes`.
    var matches: ArraySlice<EventMatch>
    /// Whether more fragments follow.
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

    /// Encodes the response into a series of buffers, since it may run to hundreds of megabytes.
    var parts: ReplyParts {
        let parts = ReplyParts()
        head.encode(into: &parts.bytes)
        for match in matches {
            EventField(event: event(match)).encode(into: &parts.bytes)
            parts.endPart()
        }
        return parts
    }

    /// Removes events from the front of this response and returns them as a fragment. The fragment is smaller than
    /// `limit`, unless a single event is too large for that.
    mutating func takeFragment(limit: Int) -> EventsResponse {
        // Start with the size of an empty fragment, since each one repeats the header and watch ID.
        var part = self
        part.isFragment = true
        part.matches = matches.prefix(0)
        var size = WireSize()
        part.measure(into: &size)

        // Add events until the next one would reach the limit. Always take the first, because an event can't be split
        // and the caller would otherwise loop forever on an oversized one.
        var count = 0
        for match in matches {
            size.required(11, event(match))
            if count > 0, size.total >= limit { break }
            count += 1
        }

        // The last fragment has its flag cleared, which tells the client that the response is complete.
        part.matches = matches.prefix(count)
        part.isFragment = count < matches.count
        matches = matches.dropFirst(count)
        return part
    }
}

/// The encoded events of a response that's built over several calls to `catchUp` (WatchLargeRevision.swift).
final class CollectedEvents {
    /// Each fragment's encoded events, and how many there are. The fields that precede them are added when it's sent.
    fileprivate var messages: [(events: ReplyParts, count: Int)] = []
}

extension WatchHub {
    /// Appends an event to a large revision's response, and returns the event's encoded size.
    func add(_ change: WatchChange, to response: CollectedEvents, of watcher: Watcher, _ header: HeaderFields) -> Int {
        let field = EventField(event: EncodedEvent(change: change, withPrevious: watcher.options.contains(.prevKV)))
        let head = ResponseHead(header: header.response(at: notified), watchID: watcher.id, isFragment: true)

        // We don't know how large the response will get, so we split it as we go, starting a new fragment whenever an
        // event doesn't fit in the current one. If the watcher doesn't allow fragments, it all goes in one message.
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

    /// Sends the collected events. If the watcher's stream has no room for them, sends nothing and returns false.
    mutating func sendCollected(_ response: CollectedEvents, to row: WatcherRow, _ header: HeaderFields) -> Bool {
        // Check for room only once. A revision's events must arrive together (Watch-W1), so we send every fragment even
        // if the first one blocks the stream.
        guard response.messages.isEmpty || hasCapacity(watchers[row].stream) else { return false }
        for (index, (events, count)) in response.messages.enumerated() {
            // Now that we know which fragment is last, we can fill in the leading fields. A protobuf message is just a
            // sequence of fields, so we can prepend them without encoding the events again.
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

    /// Sends a watcher the changes in `matches`, as one response or several fragments, with `revision` in the header.
    /// The caller must have checked `hasCapacity`.
    mutating func sendEvents(
        to row: WatcherRow, _ matches: Range<Int>, of batch: EventBatch, _ revision: Revision,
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

    /// Queues an encoded message and charges its events to the client. Every event that's sent passes through here.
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

    /// Sends a response that has no events, even if the stream is blocked.
    mutating func reply(_ response: WatchResponse, to stream: StreamRow) {
        let message = response.encoded()
        add(.short(message), message.count, stream)
    }

    /// Adds a response to `replies` and counts its bytes as unread, which may block the stream (WatchLimits.swift).
    private mutating func add(_ message: WatchReply.Message, _ byteCount: Int, _ stream: StreamRow) {
        let wasBlocked = isBlocked(stream)
        streams[stream].undrainedBytes += byteCount
        replies.append(WatchReply(stream: streams[stream].id, message: message))
        if !wasBlocked, isBlocked(stream) {
            trace.emit(
                WatchStreamBlocked(
                    stream: streams[stream].id.rawValue, waitingBytes: streams[stream].undrainedBytes))
        }
    }
}
