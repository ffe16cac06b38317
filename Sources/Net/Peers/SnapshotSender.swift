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
    let name = MessageName(.random(), 1)
    private let message: Message
    private var source: (any SnapshotSource)?
    private unowned let peer: Peer
    private let address: PeerAddress
    private var connection: HTTP1ClientConnection?
    private var isReading = false
    private var status = 0
    private let alarm = Deadline()
    /// How long the alarm was last set for, in nanoseconds.
    private var timeout: UInt64 = 0
    private var isEnded = false

    var term: Term { message.term }

    init(_ message: Message, _ source: any SnapshotSource, to peer: Peer, at address: PeerAddress) {
        self.message = message
        self.source = source
        self.peer = peer
        self.address = address
        alarm.action = { [unowned self] in
            end("the snapshot made no progress for \(timeout / 1_000_000_000) s")
        }
    }

    func start() {
        noteProgress()
        address.client.connection(fresh: true) { [weak self] result in
            switch result {
            case .failure(let error): self?.end("\(error)")
            case .success(let connection):
                guard let self, !isEnded else { return connection.close() }
                request(on: connection)
            }
        }
    }

    private func request(on connection: HTTP1ClientConnection) {
        self.connection = connection
        let fields = peer.transport.identity.requestHeaders(naming: name.connection, position: name.ordinal)
        connection.request(
            "POST", "/raft/snapshot", fields: fields + [("Content-Type", "application/octet-stream")],
            body: .parts(length: nil), handler: self)
        var head = ByteBuffer()
        FrameWriter.write(message, into: &head)
        connection.write(head.view)
    }

    private func noteProgress() { expectProgress(within: peer.transport.options.snapshotTimeout) }

    /// Shortens the timeout until the next sign of progress, because another connection to the peer has gone silent.
    ///
    /// The usual timeout has to allow for a slow disk at the receiver. But if the peer's machine has died, nothing will
    /// ever close this connection, and Raft sends the peer no entries and no other snapshot until we give up.
    func shortenTimeout() {
        if timeout > peer.transport.options.readTimeout { expectProgress(within: peer.transport.options.readTimeout) }
    }

    private func expectProgress(within nanoseconds: UInt64) {
        timeout = nanoseconds
        peer.transport.loop.deadlines.arm(alarm, after: nanoseconds)
    }

    /// Everything was sent so far, so read the next part.
    func requestDrained(_ connection: HTTP1ClientConnection) {
        guard !isEnded, !isReading, let source else { return }
        noteProgress()
        connection.markAsPeerConnection()
        isReading = true
        source.readNext { [self] part in
            isReading = false
            guard !isEnded else { return }
            guard let part else { return end("the database cannot be read") }
            peer.counters.sentBytes += UInt64(part.count)
            guard part.isEmpty else { return connection.write(part.view) }
            connection.finishBody()
            expectProgress(within: 5 * peer.transport.options.snapshotTimeout)
        }
    }

    // MARK: The response

    func response(_ connection: HTTP1ClientConnection, head: HeaderList) { status = head[":status"]?.decimal ?? 0 }

    func response(_ connection: HTTP1ClientConnection, body bytes: ByteView) {
        guard status != 204 else { return }
        end("rejected the snapshot with status \(status): \(bytes.lossyText.prefix { $0 != "\n" })")
    }

    func responseEnded(_ connection: HTTP1ClientConnection) {
        end(status == 204 ? nil : "rejected the snapshot with status \(status)")
    }

    func responseFailed(_ connection: HTTP1ClientConnection, reason: String) { end(reason) }

    // MARK: The end

    /// The peer was removed, or this member stops.
    func stop() { end("the connections to this member were closed") }

    /// Gives up on a snapshot that's no longer needed, without blaming the peer's URL.
    func cancel() { finish(isDelivered: false) }

    /// `failure` is nil if the peer has stored the image.
    private func end(_ failure: String?) {
        guard !isEnded else { return }
        if status == 403 { peer.transport.report(.wasRemoved) }
        if let failure { peer.recordFailure(address, because: failure) }
        finish(isDelivered: failure == nil)
    }

    /// Reports the result once (Peers-D2).
    private func finish(isDelivered: Bool) {
        guard !isEnded else { return }
        isEnded = true
        source = nil
        peer.transport.loop.deadlines?.cancel(alarm)
        connection?.close()
        peer.snapshotEnded(isDelivered: isDelivered)
    }
}
