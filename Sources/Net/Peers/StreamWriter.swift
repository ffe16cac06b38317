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
    /// The number of the connection in traces.
    private let name: ConnectionID
    private var frames: FrameWriter
    private var isStopped = false

    var kind: StreamKind { frames.kind }
    var isCongested: Bool { exchange.outgoingBytes >= peer.transport.options.congestionThresholdBytes }

    /// Accepts the request. `peer` must `attach` the writer.
    init(_ kind: StreamKind, to peer: Peer, on exchange: HTTPExchange) {
        self.exchange = exchange
        self.peer = peer
        // etcd sends no number. It records no trace either, so a random number is enough to distinguish the connections
        // in ours.
        name = ConnectionID(in: exchange.head) ?? .random()
        frames = FrameWriter(kind)
        exchange.receiver = self
        exchange.connection.markAsPeerConnection()
        let head = HeaderList()
        head.append(":status", number: 200)
        head.append("x-etcd-cluster-id", "\(peer.transport.identity.cluster)")
        head.append("x-server-version", peer.transport.identity.version)
        // Repeating the number tells another member of this server that we are one, too (`PeerImplementation`).
        if let number = exchange.head.text("x-trace-connection") { head.append("x-trace-connection", number) }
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
            let before = buffer.count
            frames.write(message, into: &buffer)
            peer.counters.sentBytes += UInt64(buffer.count - before)
        }
        return MessageName(name, frames.count)
    }

    /// Tells the peer that the connection still works, even if there are no messages.
    func sendHeartbeat() {
        guard exchange.outgoingBytes < peer.transport.options.maxQueuedBytes else { return }
        exchange.send { frames.writeHeartbeat(into: &$0) }
    }

    func exchangeDrained(_ exchange: HTTPExchange) { if !isStopped { peer.resumeSending() } }

    /// A GET request has no body.
    func exchange(_ exchange: HTTPExchange, receivedBody bytes: ByteView) {}

    func exchangeReceivedEnd(_ exchange: HTTPExchange, trailers: HeaderList?) {}

    func exchangeEnded(_ exchange: HTTPExchange, because code: HTTP2ErrorCode) {
        guard !isStopped else { return }
        isStopped = true
        peer.detach(self)
    }
}
