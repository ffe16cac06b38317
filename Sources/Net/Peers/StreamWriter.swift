// StreamWriter.swift: sends messages to one peer on one stream.
//
// The peer opens the stream with a GET request (StreamReader.swift), and we send it Raft messages in a response that
// never ends. Each message is encoded straight into the connection's send buffer (Frames.swift). The event loop flushes
// that buffer at the end of the turn, so a turn's messages are batched together.
//
// If the link can't keep up, the stream becomes congested, and appends and proposals wait until its buffer has drained
// (Peer.swift). If the peer reads nothing for five seconds, the HTTP server closes the connection (`HTTPLimits.peers`).
//
// READ NEXT  Pipeline.swift

internal import Bytes
internal import EventLoop
internal import HTTP
internal import HTTP2Session
internal import Identifiers
internal import RaftMessages
internal import Trace

/// The sending end of one stream to a peer.
final class StreamWriter: HTTPReceiver {
    private let exchange: HTTPExchange
    private unowned let peer: Peer
    /// Identifies the connection in traces.
    private let connectionID: ConnectionID
    private var frameWriter: FrameWriter
    private var isStopped = false

    var kind: StreamKind { frameWriter.kind }
    /// Whether so much is waiting to be sent that appends and proposals should hold off.
    var isCongested: Bool { exchange.outgoingBytes >= peer.transport.options.congestionThresholdBytes }

    /// Accepts the peer's stream request by sending the response headers. Pass the new writer to `Peer.attach`.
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

    /// Buffers a message and returns its trace name. Drops it and returns nil if the buffer has reached its hard limit.
    func send(_ message: Message) -> MessageName? {
        guard exchange.outgoingBytes < peer.transport.options.maxQueuedBytes else { return nil }
        exchange.send { buffer in
            let sizeBefore = buffer.count
            frameWriter.write(message, into: &buffer)
            peer.counters.sentBytes += UInt64(buffer.count - sizeBefore)
        }
        return MessageName(connectionID, frameWriter.count)
    }

    /// Sends a keepalive, so that the peer doesn't time out on an idle stream.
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
