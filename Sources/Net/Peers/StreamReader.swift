// StreamReader.swift: receives the messages of one peer on one stream.
//
//              GET /raft/stream/message/<own ID>                       messages, heartbeats
//     waiting ----------------------------------> connecting --200--> open ---+
//        ^                                            |                       | error, or silence for 5 s
//        |          100 ms after the last attempt     | other status, error   |
//        +--------------------------------------------+-----------------------+
//
// The peer rejects the request in these cases:
//
//     404  The peer has not applied the change that adds this member yet. Normal for a new member; try again.
//     410  This member was removed from the cluster. Never try again.
//     412  The peer has another cluster, another ID or an incompatible version. An operator must correct this.
//     503  The peer is still starting. Try again.
//
// READ NEXT  StreamWriter.swift

internal import Bytes
internal import EventLoop
internal import HTTP
internal import HTTP2Session
internal import Identifiers
internal import RaftMessages
internal import Trace

final class StreamReader: HTTP1ResponseHandler {
    /// How much of the explanation in a rejection is kept.
    private static let explanationBytes = 1024

    private let kind: StreamKind
    private unowned let peer: Peer
    private let redial = Deadline()
    private var dialedAt: UInt64 = 0
    private var receivedAt: UInt64 = 0
    private var address: PeerAddress?
    private var connection: HTTP1ClientConnection?
    /// The number of the connection in traces.
    private var name = ConnectionID.random()
    private var frames: FrameReader
    private var status = 0
    private var explanation = ByteBuffer()
    private var isStopped = false
    /// Whether the peer has accepted the stream.
    private(set) var isOpen = false

    init(_ kind: StreamKind, from peer: Peer) {
        self.kind = kind
        self.peer = peer
        frames = FrameReader(kind, from: peer.id, to: peer.transport.identity.member)
        redial.action = { [unowned self] in dial() }
    }

    func stop() {
        isStopped = true
        isOpen = false
        peer.transport.loop.deadlines?.cancel(redial)
        connection?.close()
        connection = nil
    }

    // MARK: Opening

    func dial() {
        guard !isStopped else { return }
        dialedAt = peer.transport.loop.now
        address = peer.address
        guard let address else { return waitToDial() }
        address.client.connection(fresh: true) { [weak self] result in
            switch result {
            case .failure(let error): self?.ended("\(error)")
            case .success(let connection):
                guard let self, !isStopped else { return connection.close() }
                request(on: connection)
            }
        }
    }

    private func request(on connection: HTTP1ClientConnection) {
        let identity = peer.transport.identity
        self.connection = connection
        name = .random()
        frames = FrameReader(kind, from: peer.id, to: identity.member)
        status = 0
        explanation = ByteBuffer()
        connection.inactivityTimeout = peer.transport.options.readTimeout
        connection.request(
            "GET", "/raft/stream/\(kind.name)/\(identity.member)",
            fields: identity.requestHeaders(naming: name) + [("X-Raft-To", "\(peer.id)")], handler: self)
    }

    private func waitToDial() {
        let loop = peer.transport.loop
        let due = dialedAt + peer.transport.options.redialInterval
        loop.deadlines?.arm(redial, after: due > loop.now ? due - loop.now : 0)
    }

    private func ended(_ reason: String) {
        guard !isStopped else { return }
        connection = nil
        peer.counters.receiveFailures += 1
        if isOpen {
            isOpen = false
            if peer.transport.loop.now - receivedAt >= peer.transport.options.readTimeout { peer.handleReadTimeout() }
            peer.updateConnectionState()
        }
        peer.recordFailure(address, because: reason)
        waitToDial()
    }

    // MARK: The response

    func response(_ connection: HTTP1ClientConnection, head: HeaderList) {
        guard connection === self.connection else { return }
        status = head[":status"]?.decimal ?? 0
        guard status == 200 else { return peer.transport.checkClusterID(of: peer.id, head) }
        // Messages can arrive on this stream before the peer has made a request, and its version decides what it may get.
        peer.implementation = PeerImplementation(of: head)
        isOpen = true
        connection.markAsPeerConnection()
        receivedAt = peer.transport.loop.now
        peer.updateConnectionState()
    }

    func response(_ connection: HTTP1ClientConnection, body bytes: ByteView) {
        guard connection === self.connection else { return }
        guard isOpen else {
            explanation.append(bytes.prefix(min(bytes.count, Self.explanationBytes - explanation.count)))
            return
        }
        peer.counters.receivedBytes += UInt64(bytes.count)
        receivedAt = peer.transport.loop.now
        do throws(FrameError) {
            try frames.read(bytes) { message, position in
                // The owner may have removed the peer because of an earlier message. Without its database, a snapshot
                // is useless.
                if !isStopped, message.type != .snap {
                    peer.transport.receive(message, as: MessageName(name, position))
                }
            }
        } catch {
            ended("the \(kind.name) stream is malformed: \(error)")
            connection.close()
        }
    }

    func responseEnded(_ connection: HTTP1ClientConnection) {
        guard connection === self.connection else { return }
        connection.close()
        if status == 200 { return ended("the peer ended the \(kind.name) stream") }
        if status == 410 {
            peer.transport.report(.wasRemoved)
            return stop()
        }
        ended(
            "rejected the \(kind.name) stream with status \(status): \(explanation.view.lossyText.prefix { $0 != "\n" })"
        )
    }

    func responseFailed(_ connection: HTTP1ClientConnection, reason: String) {
        if connection === self.connection { ended(reason) }
    }
}
