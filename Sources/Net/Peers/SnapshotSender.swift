// SnapshotSender.swift: streams a database snapshot to a follower.
//
// The leader compacts old entries out of its Raft log. A follower that still needs one of them is sent the whole
// database instead (Raft paper, section 7), in a single request on a connection of its own:
//
//     POST /raft/snapshot
//
//     +------------+---------------------+---------------------------------------+
//     | length (8) | Message, type snap  | the database file, to the end         |        204: stored
//     +------------+---------------------+---------------------------------------+
//
// The database can be gigabytes in size, so we never hold all of it in memory. We only ask the `SnapshotSource` for a
// chunk once the previous one has been sent. There's no limit on the total time, but the transfer fails if it stops
// making progress.
//
// The body uses HTTP's chunked encoding, which has an explicit end marker. If the source fails, we close the connection
// without that marker, so the receiver can't mistake a truncated database for a complete one.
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

/// Provides a database snapshot in chunks. It's released when the transfer succeeds or fails.
package protocol SnapshotSource: AnyObject {
    /// Reads the next chunk, ideally a few hundred kilobytes, and passes it to `done` on the event loop. An empty chunk
    /// marks the end, and nil means that the read failed.
    func readNext(_ done: @escaping (ByteSlice?) -> Void)
}

/// One outgoing snapshot transfer.
final class SnapshotSender: HTTP1ResponseHandler {
    /// After the last chunk, the timeout grows by this factor, because the receiver has to fsync the whole database
    /// before it responds.
    private static let fsyncTimeoutFactor: UInt64 = 5
    private static let nanosecondsPerSecond: UInt64 = 1_000_000_000

    /// Identifies the snapshot message in traces, as the first message on a new connection.
    let name = MessageName(.random(), 1)
    private let message: Message
    private var source: (any SnapshotSource)?
    private unowned let peer: Peer
    private let address: PeerAddress
    private var connection: HTTP1ClientConnection?
    private var isReadingChunk = false
    /// The response's status and headers. Empty until they arrive.
    private var responseHead = HeaderList()
    /// Fails the transfer if it stalls.
    private let progressDeadline = Deadline()
    /// The duration that `progressDeadline` was last armed with, in nanoseconds.
    private var timeout: UInt64 = 0
    private var hasEnded = false

    /// The term in which the leader sent the snapshot.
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

    /// Connects to the peer and starts the transfer. The result goes to `Peer.snapshotEnded`.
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

    /// Reads and sends the next chunk. The connection calls this whenever it has sent everything we've given it.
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

    func response(_ connection: HTTP1ClientConnection, head: HeaderList) { responseHead = head }

    /// Only a rejection has a body. We don't wait for more than its first part, so as to stop sending the database.
    func response(_ connection: HTTP1ClientConnection, body bytes: ByteView) {
        guard !hasEnded else { return }
        let rejection = PeerRejection(head: responseHead, body: bytes)
        if rejection.provesRemoval(from: peer.transport.identity.cluster, head: responseHead) {
            peer.transport.reportOwnRemoval(claimedBy: peer.id)
        }
        end(failure: "rejected the snapshot with status \(rejection.status): \(rejection.reason)")
    }

    func responseEnded(_ connection: HTTP1ClientConnection) {
        let status = responseHead[":status"]?.decimal ?? 0
        end(failure: status == PeerStatus.noContent ? nil : "rejected the snapshot with status \(status)")
    }

    func responseFailed(_ connection: HTTP1ClientConnection, reason: String) { end(failure: reason) }

    // MARK: Ending the transfer

    /// Fails the transfer because all connections to the peer are being closed, for example after its removal or at
    /// shutdown.
    func stop() { end(failure: "the connections to this member were closed") }

    /// Gives up on a snapshot that's no longer needed, without blaming the peer's URL.
    func cancel() { finish(isDelivered: false) }

    /// Ends the transfer and records any failure against the peer's URL. `failure` is nil if the peer has stored the
    /// snapshot.
    private func end(failure: String?) {
        guard !hasEnded else { return }
        if let failure { peer.recordFailure(address, because: failure) }
        finish(isDelivered: failure == nil)
    }

    /// Releases the source and the connection, and reports the result exactly once (Peers-D2).
    private func finish(isDelivered: Bool) {
        guard !hasEnded else { return }
        hasEnded = true
        source = nil
        peer.transport.loop.deadlines?.cancel(progressDeadline)
        connection?.close()
        peer.snapshotEnded(isDelivered: isDelivered)
    }
}
