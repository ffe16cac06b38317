// WatchService.swift: connects gRPC watch streams to the member.
//
// A watch subscribes a client to changes in a range of keys. The member manages the watchers, so all we do here is pass
// it a stream's requests and send back its responses:
//
//     in    `call(_:received:)` -> `watchRequest` (ServingInputs.swift, then Requests.swift) -> Watching.swift
//     out   Watching.swift -> a `.watch` effect (Turn.swift) -> `send`
//
// The hard part is flow control, because the member can produce responses faster than a client reads them:
//
//     events            The member counts the bytes it has produced since the stream last drained (had nothing left
//                       to send), which is how it spots a slow client. `callDrained` resets the count.
//     other responses   These answer the client's own requests, so we stop reading requests once more than 1 MiB is
//                       waiting to be sent.
//     long messages     A huge response, such as the events from deleting a million keys, is sent in parts
//                       (ChunkedMessage.swift). Later messages wait in `sendQueue`.
//
// A client that has closed its sending side (half-closed) still receives events, until it cancels the stream or
// disconnects.
//
// READ NEXT  OpenStream.swift

internal import Bytes
import Containers
internal import EtcdAPI
internal import EventLoop
internal import GRPC
internal import HTTP
internal import HTTP2Session
internal import Identifiers
internal import MVCC
internal import Member
internal import Watch
internal import Work

/// Serves one Watch/Watch stream, which can carry many watchers.
final class WatchCall: GRPCCallHandler {
    /// We stop reading requests once more than this many bytes are waiting to be sent.
    private static let backpressureBytes = threshold(1 << 20, atLeast: 1)
    /// The largest first request that may use the extra queue room for quiet connections.
    private static let smallRequestBytes = 1024

    /// A long message, or a short one that's queued behind a long one.
    private enum QueuedMessage {
        case short(ByteSlice)
        case long(ChunkedMessage)
    }

    private let call: GRPCServerCall
    /// The send queue. Unless it's empty, it starts with a long message that we're partway through sending.
    private var sendQueue: [QueuedMessage] = []
    /// The bytes added to `sendQueue` since it was last empty. They're charged to the connection's memory account.
    private var queuedBytes = 0 { didSet { call.exchange.hold(queuedBytes, for: .events) } }
    /// The total size of the messages since the stream last drained. This mirrors the member's count of unread bytes.
    private var undrainedBytes = 0 {
        didSet { call.exchange.connection.account.undrainedEventBytes += undrainedBytes - oldValue }
    }
    /// Whether the client has sent a request on this stream yet.
    private var hasSentRequest = false
    private let stream: WatchStreamID
    private unowned let server: EtcdServer

    init(_ call: GRPCServerCall, of server: EtcdServer) {
        self.call = call
        self.server = server
        stream = server.handlers.newWatchStream()
        server.handlers.watches[stream.rawValue] = self
        server.prepareForInput()
        server.member.openWatch(stream, over: ClientConnection(call.exchange.connection))
    }

    /// Passes a create, cancel or progress request to the member.
    func call(_ call: GRPCServerCall, received message: ByteView) {
        if server.lacksLeader(call) { return call.finish(APIError.noLeader.status) }
        server.prepareForInput()
        let credentials = server.member.needsCredentials ? server.authenticator.credentials(of: call) : .none

        // Under overload, a quiet connection gets extra room in the member's queues. A stream looks quiet however many
        // requests it has queued, so only its first request gets that room, and only if it's small.
        var connection = ClientConnection(call.exchange.connection)
        if hasSentRequest || message.count > Self.smallRequestBytes {
            connection = ClientConnection(number: connection.number)
        }
        hasSentRequest = true
        server.member.watchRequest(stream, message, from: credentials, over: connection, into: &server.output)

        // Apply backpressure. Create, cancel and progress requests all produce responses, so a client that keeps
        // sending but never reads would make us buffer them without limit. Stop reading until the stream drains.
        if call.outgoingBytes > Self.backpressureBytes { call.holdsMessages = true }
    }

    /// Called by gRPC when the send buffer empties. This is what lets a watcher that fell behind start catching up.
    func callDrained(_ call: GRPCServerCall) {
        // The send buffer is empty, but the stream isn't drained until our queue is too. If we told the member any
        // earlier, it would keep producing events for a slow client, and they'd pile up in the queue.
        if !sendQueue.isEmpty { sendQueued() }
        guard sendQueue.isEmpty, call.outgoingBytes == 0 else { return }

        // Everything has been sent, so the member can produce more events and we can read requests again.
        undrainedBytes = 0
        server.prepareForInput()
        server.member.watchDrained(stream)
        if call.holdsMessages { call.releaseMessages() }
    }

    func callEnded(_ call: GRPCServerCall, _ status: GRPCStatus) {
        guard server.handlers.watches.removeValue(forKey: stream.rawValue) != nil else { return }
        undrainedBytes = 0
        server.prepareForInput()
        server.member.closeWatch(stream)
    }

    /// Sends a short response, after any that are already queued.
    func send(_ message: ByteSlice) {
        undrainedBytes += message.count

        // Normally the queue is empty and we send right away. But if a long message is in progress, this one has to
        // wait, or its bytes would land in the middle of it.
        guard !sendQueue.isEmpty else { return call.send { $0.append(message) } }
        sendQueue.append(.short(message))
        queuedBytes += message.count
    }

    /// Sends a long response, after any that are already queued.
    func send(_ parts: ReplyParts) {
        undrainedBytes += parts.byteCount

        // Receivers in this process take the whole message at once. The JSON gateway accepts the parts as they are, and
        // for a lock or an election we join them. We can't use the queue for those, because `RecipeCall` triggers
        // `callDrained` in the middle of a send, which would reenter `sendQueued`.
        if let gateway = server.handlers.gatewayCalls[ObjectIdentifier(call.exchange)] {
            return gateway.receiveLargeResponse(parts)
        }
        guard !call.exchange.isLocal else { return call.send { parts.takeAll(into: &$0) } }

        // For a remote client, queue the message, and start sending it if there's nothing ahead of it.
        let message = ChunkedMessage(parts)
        sendQueue.append(.long(message))
        queuedBytes += parts.byteCount
        if sendQueue.count == 1, message.begin(on: call) { sendQueued() }
    }

    /// Sends queued messages in order, until the queue is empty or a long message fills the send buffer.
    private func sendQueued() {
        while case .long(let first)? = sendQueue.first {
            // Continue the long message at the front. If the buffer fills up, `callDrained` brings us back here.
            guard first.sendParts(on: call) else { return }
            sendQueue.removeFirst()

            // That message is complete, so the short ones behind it can go out.
            while case .short(let message)? = sendQueue.first {
                sendQueue.removeFirst()
                call.send { $0.append(message) }
            }

            // Anything left starts with another long message, which needs its length prefix before its parts. If we
            // can't send that, the call has ended and we drop the queue.
            if case .long(let next)? = sendQueue.first, !next.begin(on: call) { return sendQueue.removeAll() }
        }
        queuedBytes = 0
    }

    /// Ends the stream with an error.
    func fail(_ status: GRPCStatus) { call.finish(status) }
}
