// WatchService.swift: connects watch streams to the member.
//
// The member manages the watchers. This file passes it the requests of a stream and sends its responses. When the
// connection has sent everything, `callDrained` informs the member. The member counts the bytes it has produced since
// then, to notice clients that read too slowly.
//
// UNREAD RESPONSES. Each create, cancel or progress request gets a response. A client that sends requests but never
// reads could make the server store an unlimited number of responses. Once more than 1 MiB is waiting to be sent, the
// server stops reading requests from this stream.
//
// LONG MESSAGES, for example with the events of a transaction that deletes a million keys, are sent in parts
// (LongMessage.swift). The next messages of the stream wait for their end.
//
// A client that has closed its sending side (half-closed) still receives events. The stream ends when the client
// cancels it or disconnects.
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

/// One call of Watch/Watch.
final class WatchCall: GRPCCallHandler {
    /// While more than this is waiting to be sent, no further requests are read.
    private static let holdAboveBytes = threshold(1 << 20, atLeast: 1)

    /// A message that waits for the end of a long one, or is a long one.
    private enum Waiting {
        case short(ByteSlice)
        case long(LongMessage)
    }

    private let call: GRPCServerCall
    /// If this is not empty, the first message is a long one that is being sent.
    private var waiting: [Waiting] = []
    /// The size of all messages that were added to `waiting` since it was empty.
    private var waitingBytes = 0 { didSet { call.exchange.hold(waitingBytes, for: .events) } }
    /// The size of all messages since the stream was last drained, which is how the member counts them.
    private var undrainedBytes = 0 {
        didSet { call.exchange.connection.account.undrainedEventBytes += undrainedBytes - oldValue }
    }
    private var hasSentRequest = false
    private let stream: WatchStreamID
    private unowned let server: EtcdServer

    init(_ call: GRPCServerCall, of server: EtcdServer) {
        self.call = call
        self.server = server
        stream = server.handlers.newWatchStream()
        server.handlers.watches[stream.rawValue] = self
        server.enter()
        server.member.openWatch(stream, over: ClientConnection(call.exchange.connection))
    }

    func call(_ call: GRPCServerCall, received message: ByteView) {
        if server.lacksLeader(call) { return call.finish(APIError.noLeader.status) }
        server.enter()
        let credentials = server.member.needsCredentials ? server.logIns.credentials(of: call) : .none
        // The account knows the stream, but not how many of its requests wait in the member.
        let usual = ClientConnection(call.exchange.connection)
        let isFirst = !exchange(&hasSentRequest, with: true)
        let connection = isFirst && message.count <= 1024 ? usual : ClientConnection(number: usual.number)
        server.member.watchRequest(stream, message, from: credentials, over: connection, into: &server.output)
        if call.outgoingBytes > Self.holdAboveBytes { call.holdsMessages = true }
    }

    func callDrained(_ call: GRPCServerCall) {
        if !waiting.isEmpty { sendWaiting() }
        guard waiting.isEmpty, call.outgoingBytes == 0 else { return }
        undrainedBytes = 0
        server.enter()
        server.member.watchDrained(stream)
        if call.holdsMessages { call.releaseMessages() }
    }

    func callEnded(_ call: GRPCServerCall, _ status: GRPCStatus) {
        guard server.handlers.watches.removeValue(forKey: stream.rawValue) != nil else { return }
        undrainedBytes = 0
        server.enter()
        server.member.closeWatch(stream)
    }

    func send(_ message: ByteSlice) {
        undrainedBytes += message.count
        guard !waiting.isEmpty else { return call.send { $0.append(message) } }
        waiting.append(.short(message))
        waitingBytes += message.count
    }

    func send(_ parts: ReplyParts) {
        undrainedBytes += parts.byteCount
        if let gateway = server.handlers.gatewayCalls[ObjectIdentifier(call.exchange)] { return gateway.receive(parts) }
        // The watch of a lock or an election reports `callDrained` while a part is still being sent.
        guard !call.exchange.isLocal else { return call.send { parts.takeAll(into: &$0) } }
        let message = LongMessage(parts)
        waiting.append(.long(message))
        waitingBytes += parts.byteCount
        if waiting.count == 1, message.begin(on: call) { sendWaiting() }
    }

    /// Continues the long message. After its end, sends those that have waited for it.
    private func sendWaiting() {
        while case .long(let first)? = waiting.first {
            guard first.isSent(on: call) else { return }
            waiting.removeFirst()
            while case .short(let message)? = waiting.first {
                waiting.removeFirst()
                call.send { $0.append(message) }
            }
            if case .long(let next)? = waiting.first, !next.begin(on: call) { return waiting.removeAll() }
        }
        waitingBytes = 0
    }

    /// Ends the stream with an error.
    func fail(_ status: GRPCStatus) { call.finish(status) }
}
