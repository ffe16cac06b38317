// StreamWriter.swift: sends messages to one peer on one stream.
//
// The peer has opened the stream with a GET request (StreamReader.swift), and the response carries the messages. A
// message is encoded directly into the send buffer of the connection. The event loop sends the buffer at the end of the
// turn, so all messages of a turn leave together.
//
// If the link can't keep up, the stream reports that it's congested, and appends and proposals wait until its buffer has
// drained (Peer.swift). When the peer has read nothing for five seconds, the HTTP server closes the connection
// (`HTTPLimits.peers`).
//
// READ NEXT  Pipeline.swift

internal import Bytes
internal import EventLoop
internal import HTTP
internal import HTTP2Session
internal import Identifiers
internal import RaftMessages
internal import Trace

final class StreamWriter: HTTPReceiver {
    private let exchange: HTTPExchange
    private unowned let peer: Peer
    /// Identifies the connection in traces.
    private let connectionID: ConnectionID
    private var frameWriter: FrameWriter
    private var isStopped = false

    var kind: StreamKind { frameWriter.kind }
    var isCongested: Bool { exchange.outgoingBytes >= peer.transport.options.congestionThresholdBytes }

    /// Accepts the request. `peer` must `attach` the writer.
    init(_ kind: StreamKind, to peer: Peer, on exchange: HTTPExchange) {
        self.exchange = exchange
        self.peer = peer

        // etcd doesn't send a connection ID. It records no trace to match ours against either, so a random ID will do.
        connectionID = ConnectionID(in: exchange.head) ?? .random()
        frameWriter = FrameWriter(kind)
        exchange.receiver = self
        exchange.connection.markAsPeerConnection()

        let head = HeaderList()
        head.append(":status", number: PeerStatus.ok)
        head.append("x-etcd-cluster-id", "\(peer.transport.identity.cluster)")
        head.append("x-server-version", peer.transport.identity.version)

        // Echoing the connection ID tells the peer that we run this server rather than etcd (`PeerImplementation`).
        if let requestedID = exchange.head.text("x-trace-connection") { head.append("x-trace-connection", requestedID) }
        exchange.start(head)
    }

    /// Closes the connection.
    func stop() {
        guard !isStopped else { return }
        isStopped = true
        exchange.reset(.cancel)
    }

    /// Returns nil if the message is dropped, because the buffer has reached its hard limit.
    func send(_ message: Message) -> MessageName? {
        guard exchange.outgoingBytes < peer.transport.options.maxQueuedBytes else { return nil }
        exchange.send { buffer in
            let sizeBefore = buffer.count
            frameWriter.write(message, into: &buffer)
            peer.counters.sentBytes += UInt64(buffer.count - sizeBefore)
        }
        return MessageName(connectionID, frameWriter.count)
    }

    /// Tells the peer that the connection still works, even if there are no messages.
    func sendHeartbeat() {
        guard exchange.outgoingBytes < peer.transport.options.maxQueuedBytes else { return }
        exchange.send { frameWriter.writeHeartbeat(into: &$0) }
    }

    // MARK: Connection events

    func exchangeDrained(_ exchange: HTTPExchange) {
        if !isStopped { peer.resumeSending() }
    }

    /// A GET request has no body.
    func exchange(_ exchange: HTTPExchange, receivedBody bytes: ByteView) {}

    func exchangeReceivedEnd(_ exchange: HTTPExchange, trailers: HeaderList?) {}

    func exchangeEnded(_ exchange: HTTPExchange, because code: HTTP2ErrorCode) {
        guard !isStopped else { return }
        isStopped = true
        peer.detach(self)
    }
}
