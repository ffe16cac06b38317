// StreamReader.swift: opens a stream from a peer, delivers its Raft messages and reconnects when it breaks.
//
// In etcd's peer protocol, a member asks for its messages with a GET request whose response never ends. The reader
// decodes that response as it arrives (Frames.swift) and passes each message to the transport. `Peer` has one reader
// for each kind of stream, and each goes through this cycle until it's stopped:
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
//     410  This member was removed from the cluster. If the response proves it (PeerRejection.swift), never try again.
//     412  The peer's cluster ID, member ID or version doesn't match. We keep trying, but an operator has to fix it.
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

/// The receiving end of one stream from a peer.
final class StreamReader: HTTP1ResponseHandler {
    /// How much of an error response's body we keep.
    private static let maxRejectionBytes = 1024

    private let kind: StreamKind
    private unowned let peer: Peer
    private let redialDeadline = Deadline()
    /// When the latest connection attempt started, on the event loop's clock.
    private var dialedAt: UInt64 = 0
    /// When data last arrived on the open stream, on the event loop's clock.
    private var lastReceivedAt: UInt64 = 0
    /// The peer URL that the latest attempt used.
    private var address: PeerAddress?
    /// The current connection, if any. Late callbacks from earlier connections are ignored.
    private var connection: HTTP1ClientConnection?
    /// Identifies the current connection in traces.
    private var connectionID = ConnectionID.random()
    private var frameReader: FrameReader
    /// The status and headers of the response that rejected the stream, if it was rejected.
    private var rejectionHead: HeaderList?
    private var rejectionBody = ByteBuffer()
    private var isStopped = false
    /// Whether the peer has accepted the stream.
    private(set) var isOpen = false
    /// How many attempts to open the stream have failed since it was last open.
    private(set) var failedAttempts = 0

    init(_ kind: StreamKind, from peer: Peer) {
        self.kind = kind
        self.peer = peer
        frameReader = FrameReader(kind, from: peer.id, to: peer.transport.identity.member)
        redialDeadline.action = { [unowned self] in dial() }
    }

    /// Closes the stream and stops reconnecting.
    func stop() {
        isStopped = true
        isOpen = false
        peer.transport.loop.deadlines?.cancel(redialDeadline)
        connection?.close()
        connection = nil
    }

    // MARK: Opening

    /// Opens a new connection to the peer's current URL and requests the stream on it.
    func dial() {
        guard !isStopped else { return }
        dialedAt = peer.transport.loop.now
        address = peer.address
        guard let address else { return scheduleRedial() }
        address.client.connection(fresh: true) { [weak self] result in
            switch result {
            case .failure(let error): self?.handleFailure("\(error)")
            case .success(let connection):
                guard let self, !isStopped else { return connection.close() }
                requestStream(on: connection)
            }
        }
    }

    /// Clears the state left over from the previous connection and sends the GET request.
    private func requestStream(on connection: HTTP1ClientConnection) {
        let identity = peer.transport.identity
        self.connection = connection
        connectionID = .random()
        frameReader = FrameReader(kind, from: peer.id, to: identity.member)
        rejectionHead = nil
        rejectionBody = ByteBuffer()
        connection.inactivityTimeout = peer.transport.options.readTimeout
        connection.request(
            "GET", "/raft/stream/\(kind.name)/\(identity.member)",
            fields: identity.requestHeaders(naming: connectionID) + [("X-Raft-To", "\(peer.id)")], handler: self)
    }

    /// Schedules the next attempt. The interval counts from the start of the previous attempt, so a long-lived stream
    /// is reopened without that delay.
    private func scheduleRedial() {
        let loop = peer.transport.loop
        let due = dialedAt + peer.transport.options.redialInterval
        loop.deadlines?.arm(redialDeadline, after: due > loop.now ? due - loop.now : 0)
    }

    /// Records that the stream has ended or couldn't be opened, and schedules another attempt.
    private func handleFailure(_ reason: String) {
        guard !isStopped else { return }
        connection = nil
        peer.counters.receiveFailures += 1
        if isOpen {
            isOpen = false
            let hasTimedOut = peer.transport.loop.now - lastReceivedAt >= peer.transport.options.readTimeout
            if hasTimedOut { peer.handleReadTimeout() }
        } else {
            failedAttempts += 1
        }
        peer.updateConnectionState()
        peer.recordFailure(address, because: reason)
        scheduleRedial()
    }

    // MARK: The response

    func response(_ connection: HTTP1ClientConnection, head: HeaderList) {
        guard connection === self.connection else { return }
        guard head[":status"]?.decimal == PeerStatus.ok else {
            rejectionHead = head
            return peer.checkRejection(head)
        }

        // The peer's version determines what we may send it. Record it now, because messages can arrive on this stream
        // before the peer has made any request of its own.
        peer.implementation = PeerImplementation(of: head)
        isOpen = true
        failedAttempts = 0
        connection.markAsPeerConnection()
        lastReceivedAt = peer.transport.loop.now
        peer.updateConnectionState()
        peer.transport.report(.readerOpened(peer.id, kind))
    }

    func response(_ connection: HTTP1ClientConnection, body bytes: ByteView) {
        guard connection === self.connection else { return }

        // If the peer rejected the request, the body is an error message instead of frames.
        guard isOpen else {
            let spaceLeft = Self.maxRejectionBytes - rejectionBody.count
            rejectionBody.append(bytes.prefix(min(bytes.count, spaceLeft)))
            return
        }

        peer.counters.receivedBytes += UInt64(bytes.count)
        lastReceivedAt = peer.transport.loop.now
        do throws(FrameError) {
            try frameReader.read(bytes) { message, position in
                // Handling an earlier message in this chunk may have stopped the reader. We also skip snapshot
                // messages, which are useless without the database that only a POST can carry.
                if !isStopped, message.type != .snap {
                    peer.transport.receive(message, as: MessageName(connectionID, position))
                }
            }
        } catch {
            handleFailure("the \(kind.name) stream is malformed: \(error)")
            connection.close()
        }
    }

    func responseEnded(_ connection: HTTP1ClientConnection) {
        guard connection === self.connection else { return }
        connection.close()
        guard let rejectionHead else { return handleFailure("the peer ended the \(kind.name) stream") }

        let rejection = PeerRejection(head: rejectionHead, body: rejectionBody.view)
        if rejection.provesRemoval(from: peer.transport.identity.cluster, head: rejectionHead) {
            peer.transport.reportOwnRemoval(claimedBy: peer.id)
            stop()
        } else {
            handleFailure("rejected the \(kind.name) stream with status \(rejection.status): \(rejection.reason)")
        }
    }

    func responseFailed(_ connection: HTTP1ClientConnection, reason: String) {
        if connection === self.connection { handleFailure(reason) }
    }
}
