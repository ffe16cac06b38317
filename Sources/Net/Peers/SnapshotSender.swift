// SnapshotSender.swift: sends a whole database to a peer.
//
// A leader deletes old entries from its log. A follower that needs one of them receives the database instead:
//
//     POST /raft/snapshot
//
//     +------------+---------------------+---------------------------------------+
//     | length (8) | Message, type snap  | the database file, to the end         |        204: stored
//     +------------+---------------------+---------------------------------------+
//
// The database file, called the IMAGE, can have gigabytes, so it is never in memory as a whole. The owner provides it
// in parts, each when the previous one was sent:
//
//     SnapshotSource --part--> connection --> peer
//          ^                       |
//          +------ next? ----------+
//
// The body is sent in chunks, and only its last chunk says that the image is complete. If the source fails, the
// connection is closed without it, so the receiver can never take a part of an image for the whole.
//
// SHOWN BY  SnapshotTests
// READ NEXT  SnapshotReceiver.swift

package import Bytes
internal import EventLoop
internal import HTTP
internal import HTTP2Session
internal import Identifiers
internal import RaftMessages
internal import Trace

/// The image of a database, read in parts. Released when the snapshot was sent or has failed.
package protocol SnapshotSource: AnyObject {
    /// Call `done` on the loop with the next part of the image, with an empty slice after the last one, or with nil if
    /// the image cannot be read. A part should have a few hundred kilobytes.
    func readNext(_ done: @escaping (ByteSlice?) -> Void)
}

final class SnapshotSender: HTTP1ResponseHandler {
    /// After the last chunk, the timeout grows by this factor, because the receiver has to fsync the whole database
    /// before it responds.
    private static let fsyncTimeoutFactor: UInt64 = 5
    private static let nanosecondsPerSecond: UInt64 = 1_000_000_000

    let name = MessageName(.random(), 1)
    private let message: Message
    private var source: (any SnapshotSource)?
    private unowned let peer: Peer
    private let address: PeerAddress
    private var connection: HTTP1ClientConnection?
    private var isReadingChunk = false
    private var status = 0
    /// Fails the transfer if it stalls.
    private let progressDeadline = Deadline()
    /// How long the alarm was last set for, in nanoseconds.
    private var timeout: UInt64 = 0
    private var hasEnded = false

    var term: Term { message.term }

    init(_ message: Message, _ source: any SnapshotSource, to peer: Peer, at address: PeerAddress) {
        self.message = message
        self.source = source
        self.peer = peer
        self.address = address
        progressDeadline.action = { [unowned self] in
            end(failure: "the snapshot made no progress for \(timeout / Self.nanosecondsPerSecond) s")
        }
    }

    func start() {
        resetTimeout()
        address.client.connection(fresh: true) { [weak self] result in
            switch result {
            case .failure(let error): self?.end(failure: "\(error)")
            case .success(let connection):
                guard let self, !hasEnded else { return connection.close() }
                sendRequest(on: connection)
            }
        }
    }

    /// Sends the request headers and the Raft message. The database follows in `requestDrained`.
    private func sendRequest(on connection: HTTP1ClientConnection) {
        self.connection = connection
        let headers = peer.transport.identity.requestHeaders(naming: name.connection, position: name.ordinal)
        connection.request(
            "POST", "/raft/snapshot", fields: headers + [("Content-Type", "application/octet-stream")],
            body: .parts(length: nil), handler: self)

        var encodedMessage = ByteBuffer()
        FrameWriter.writeLengthPrefixed(message, into: &encodedMessage)
        connection.write(encodedMessage.view)
    }

    private func resetTimeout() { expectProgress(within: peer.transport.options.snapshotTimeout) }

    /// Shortens the timeout until the next sign of progress, because another connection to the peer has gone silent.
    ///
    /// The usual timeout has to allow for a slow disk at the receiver. But if the peer's machine has died, nothing will
    /// ever close this connection, and Raft sends the peer no entries and no other snapshot until we give up.
    func shortenTimeout() {
        if timeout > peer.transport.options.readTimeout { expectProgress(within: peer.transport.options.readTimeout) }
    }

    private func expectProgress(within nanoseconds: UInt64) {
        timeout = nanoseconds
        peer.transport.loop.deadlines.arm(progressDeadline, after: nanoseconds)
    }

    /// Everything was sent so far, so read the next part.
    func requestDrained(_ connection: HTTP1ClientConnection) {
        guard !hasEnded, !isReadingChunk, let source else { return }
        resetTimeout()
        connection.markAsPeerConnection()
        isReadingChunk = true
        source.readNext { [self] chunk in
            isReadingChunk = false
            guard !hasEnded else { return }
            guard let chunk else { return end(failure: "the database cannot be read") }
            peer.counters.sentBytes += UInt64(chunk.count)
            if chunk.isEmpty {
                connection.finishBody()
                expectProgress(within: Self.fsyncTimeoutFactor * peer.transport.options.snapshotTimeout)
            } else {
                connection.write(chunk.view)
            }
        }
    }

    // MARK: The response

    func response(_ connection: HTTP1ClientConnection, head: HeaderList) { status = head[":status"]?.decimal ?? 0 }

    func response(_ connection: HTTP1ClientConnection, body bytes: ByteView) {
        guard status != PeerStatus.noContent else { return }
        let firstLine = bytes.lossyText.prefix { $0 != "\n" }
        end(failure: "rejected the snapshot with status \(status): \(firstLine)")
    }

    func responseEnded(_ connection: HTTP1ClientConnection) {
        end(failure: status == PeerStatus.noContent ? nil : "rejected the snapshot with status \(status)")
    }

    func responseFailed(_ connection: HTTP1ClientConnection, reason: String) { end(failure: reason) }

    // MARK: The end

    /// Fails the transfer because all connections to the peer are being closed, for example after its removal or at
    /// shutdown.
    func stop() { end(failure: "the connections to this member were closed") }

    /// Gives up on a snapshot that's no longer needed, without blaming the peer's URL.
    func cancel() { finish(isDelivered: false) }

    /// Ends the transfer and records any failure against the peer's URL. `failure` is nil if the peer has stored the
    /// snapshot.
    private func end(failure: String?) {
        guard !hasEnded else { return }
        if status == PeerStatus.forbidden { peer.transport.report(.wasRemoved) }
        if let failure { peer.recordFailure(address, because: failure) }
        finish(isDelivered: failure == nil)
    }

    /// Reports the result once (Peers-D2).
    private func finish(isDelivered: Bool) {
        guard !hasEnded else { return }
        hasEnded = true
        source = nil
        peer.transport.loop.deadlines?.cancel(progressDeadline)
        connection?.close()
        peer.snapshotEnded(isDelivered: isDelivered)
    }
}
