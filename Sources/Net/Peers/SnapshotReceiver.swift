// SnapshotReceiver.swift: receives a database snapshot from the leader and streams it to disk.
//
// A follower that has fallen too far behind is sent the leader's whole database (SnapshotSender.swift). The request
// body is a length-prefixed Raft message followed by the database file, which may be too large to hold in memory:
//
//     connection --> message ---> the delegate provides a sink, or rejects the snapshot
//         |
//         +--------> database --> buffer (at most 192 KiB) --> SnapshotSink --> a file, written by another thread
//                                     ^                             |
//                                     +------- chunk written -------+
//
// Bytes that arrive while the sink is busy are buffered. Once 128 KiB are unwritten, the connection stops reading,
// which applies backpressure to the leader. The last read before that can add up to 64 KiB.
//
// Raft only gets the message once the whole database is stored. If the connection breaks before the end of the body,
// the sink must delete the incomplete file (`abandon`).
//
// RULES    Peers-S1  The sink's methods are called one at a time, each only after the previous one has finished.
//              The last one is `finish` if it succeeds, otherwise `abandon`.
//          Peers-S2  `finish` is called only if the body was complete.
//
// SHOWN BY  SnapshotTests
// READ NEXT  PeerIdentity.swift

package import Bytes
internal import HTTP
internal import HTTP2Session
internal import Identifiers
internal import Protobuf
internal import RaftMessages
internal import Trace

/// Stores an incoming database. It must call each `done` on the event loop, with an error message or with nil on
/// success.
package protocol SnapshotSink: AnyObject {
    /// Appends a chunk to the file.
    func write(_ chunk: ByteSlice, done: @escaping (_ failure: String?) -> Void)
    /// Makes the file durable after the last chunk has been written.
    func finish(done: @escaping (_ failure: String?) -> Void)
    /// Deletes the file after a failed transfer, including when `write` or `finish` has failed.
    func abandon()
    /// If the snapshot message arrived without its data (the cluster's membership), the replacement that the sink read
    /// from the database. Otherwise nil. Read it after `finish`.
    var derivedData: ByteSlice? { get }
}

extension SnapshotSink {
    package var derivedData: ByteSlice? { nil }
}

/// Handles the body of one snapshot request.
final class SnapshotReceiver: HTTPReceiver {
    /// Limits how much we buffer for the Raft message. Real ones are far smaller, with a few hundred bytes of JSON per
    /// member.
    private static let maxMessageBytes = 64 * 1024 * 1024

    private weak var transport: Peers?
    /// The snapshot message at the start of the body. Nil until all of it has arrived.
    private var message: Message?
    private var sink: (any SnapshotSink)?
    /// Bytes that have arrived but haven't been decoded or passed to the sink yet.
    private var buffer = ByteBuffer()
    /// How many bytes in `buffer` count against the connection's flow control limit. Once they're written, we call
    /// `consume` to let that many more arrive.
    private var unconsumedBytes = 0
    private var isSinkBusy = false
    private var isBodyComplete = false
    private var hasFailed = false

    init(for transport: Peers) { self.transport = transport }

    func exchange(_ exchange: HTTPExchange, receivedBody bytes: ByteView) {
        guard !hasFailed else { return }
        buffer.append(bytes)
        if message == nil {
            // The message can only be decoded as a whole, so backpressure doesn't start until after it.
            exchange.consume(bytes.count)
            readMessage(exchange)
        } else {
            unconsumedBytes += bytes.count
        }
        storeNext(exchange)
    }

    func exchangeReceivedEnd(_ exchange: HTTPExchange, trailers: HeaderList?) {
        guard !hasFailed else { return }
        isBodyComplete = true
        if message == nil {
            return fail(exchange, PeerStatus.badRequest, "failed to decode raft message (unexpected EOF)")
        }
        storeNext(exchange)
    }

    func exchangeEnded(_ exchange: HTTPExchange, because code: HTTP2ErrorCode) {
        // If the whole database has arrived, we can finish storing it without the connection.
        guard !isBodyComplete else { return }
        hasFailed = true
        abandon()
    }

    // MARK: The message

    /// Decodes the message at the start of the buffer, if all of it has arrived. What's left is the start of the
    /// database.
    private func readMessage(_ exchange: HTTPExchange) {
        let messageStart = FrameFieldSize.length
        guard buffer.count >= messageStart else { return }
        let length: UInt64 = buffer.view.bigEndian(at: 0)
        guard length <= Self.maxMessageBytes else {
            return fail(exchange, PeerStatus.badRequest, "failed to decode raft message (it has \(length) bytes)")
        }

        let messageEnd = messageStart + Int(length)
        guard buffer.count >= messageEnd else { return }
        let bytes = ByteSlice(copying: buffer.view[messageStart..<messageEnd])
        buffer.consume(messageEnd)
        do throws(WireError) {
            openSink(for: try Message(decoding: bytes), exchange)
        } catch {
            fail(exchange, PeerStatus.badRequest, "failed to decode raft message (\(error))")
        }
    }

    /// Validates the message and asks the delegate where to store the database.
    private func openSink(for message: Message, _ exchange: HTTPExchange) {
        self.message = message
        guard let transport else {
            return fail(exchange, PeerStatus.internalServerError, "failed to process raft message (this member stops)")
        }
        guard message.type == .snap else { return fail(exchange, PeerStatus.badRequest, "wrong raft message type") }
        if let rejection = transport.validate(message) { return fail(exchange, rejection.status, rejection.reason) }
        sink = transport.delegate?.peers(transport, willReceiveSnapshot: message)
        if sink == nil {
            fail(exchange, PeerStatus.internalServerError, "failed to save KV snapshot (this member accepts none now)")
        }
    }

    // MARK: The database

    /// Gives the sink its next job, unless it's still busy with the previous one (Peers-S1).
    private func storeNext(_ exchange: HTTPExchange) {
        guard !isSinkBusy, !hasFailed, let sink else { return }
        if !buffer.isEmpty {
            writeBuffer(to: sink, exchange)
        } else if isBodyComplete {
            isSinkBusy = true
            sink.finish { [self] failure in
                isSinkBusy = false
                if let failure {
                    return fail(exchange, PeerStatus.internalServerError, "failed to save KV snapshot (\(failure))")
                }
                deliverSnapshot(exchange)
            }
        }
    }

    /// Passes everything in the buffer to the sink as one chunk.
    private func writeBuffer(to sink: any SnapshotSink, _ exchange: HTTPExchange) {
        isSinkBusy = true
        let chunk = buffer.slice()
        if let message { transport?[message.from]?.counters.receivedBytes += UInt64(chunk.count) }
        let bytesToConsume = unconsumedBytes
        buffer.removeAll()
        unconsumedBytes = 0

        sink.write(chunk) { [self] failure in
            isSinkBusy = false
            if let failure {
                return fail(exchange, PeerStatus.internalServerError, "failed to save KV snapshot (\(failure))")
            }

            // If the connection broke during the write, the cleanup had to wait until now.
            if hasFailed { return abandon() }
            exchange.consume(bytesToConsume)
            storeNext(exchange)
        }
    }

    /// Passes the snapshot message on to Raft and acknowledges it, now that the database is durable.
    private func deliverSnapshot(_ exchange: HTTPExchange) {
        if let data = sink?.derivedData { message?.snapshot?.data = data }
        sink = nil
        guard let transport, let message else { return }

        // Validate again, since the sender may have been removed during the transfer (Peers-D3).
        if let rejection = transport.validate(message) { return fail(exchange, rejection.status, rejection.reason) }
        transport.receive(message, as: MessageName(in: exchange.head))
        exchange.respond(PeerStatus.noContent, [transport.clusterIDHeader])
    }

    /// Abandons the transfer and responds with an error.
    private func fail(_ exchange: HTTPExchange, _ status: Int, _ reason: String) {
        hasFailed = true
        abandon()
        guard let transport else { return exchange.fail(status, reason) }
        exchange.fail(status, reason, [transport.clusterIDHeader])
    }

    /// Discards what we've received. If the sink is in the middle of a write, this runs again when that ends
    /// (Peers-S1).
    private func abandon() {
        buffer = ByteBuffer()
        guard !isSinkBusy, let sink else { return }
        self.sink = nil
        sink.abandon()
    }
}
