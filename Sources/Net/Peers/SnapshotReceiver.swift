// SnapshotReceiver.swift: receives a whole database from the leader.
//
//     connection --> message --> owner: where should the image be stored?
//         |
//         +--------> image ----> waiting (at most 192 KiB) --> SnapshotSink --> a file, written by another thread
//                                     ^                             |
//                                     +------- written -------------+
//
// While the sink is writing, further bytes wait. When 128 KiB have arrived that are not written yet, the connection
// stops reading, which makes the leader wait. The last read can add up to 64 KiB.
//
// The message is passed to Raft only when the image is stored completely. If the connection breaks before the end of
// the body, the sink must delete the incomplete file (`abandon`).
//
// RULES    Peers-S1  The sink's methods are called one after the other, each only after the previous one has finished.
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

/// Stores the image of a database. The closures must be called on the loop. Their argument is an error for the log, or
/// nil if everything went well.
package protocol SnapshotSink: AnyObject {
    /// Appends a chunk to the file.
    func write(_ chunk: ByteSlice, done: @escaping (_ failure: String?) -> Void)
    /// The image is complete: make it durable.
    func finish(done: @escaping (_ failure: String?) -> Void)
    /// The image will never be complete: delete it. Also called after `write` or `finish` has failed.
    func abandon()
    /// Data for a snapshot that arrived without any, which the sink has derived from the image. Read it after `finish`.
    var derivedData: ByteSlice? { get }
}

extension SnapshotSink {
    package var derivedData: ByteSlice? { nil }
}

final class SnapshotReceiver: HTTPReceiver {
    /// Limits how much we buffer for the Raft message. Real ones are far smaller, with a few hundred bytes of JSON per
    /// member.
    private static let maxMessageBytes = 64 * 1024 * 1024

    private weak var transport: Peers?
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

    // MARK: The image

    /// Stores what has arrived since the last call, or ends the image (Peers-S1).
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

    private func abandon() {
        buffer = ByteBuffer()
        guard !isSinkBusy, let sink else { return }
        self.sink = nil
        sink.abandon()
    }
}
