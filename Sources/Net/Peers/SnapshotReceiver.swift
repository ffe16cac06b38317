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
    /// Append a part to the file.
    func write(_ part: ByteSlice, done: @escaping (_ failure: String?) -> Void)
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
    /// The message contains the members of the cluster as JSON, a few hundred bytes for each.
    private static let messageLimit = 64 * 1024 * 1024

    private weak var owner: Peers?
    private var message: Message?
    private var sink: (any SnapshotSink)?
    /// Received bytes of the message, then of the image.
    private var waiting = ByteBuffer()
    /// How many bytes in `waiting` belong to the image. The connection is allowed to receive as many again after they
    /// are stored.
    private var held = 0
    private var isStoring = false
    private var hasAll = false
    private var hasFailed = false

    init(for owner: Peers) { self.owner = owner }

    func exchange(_ exchange: HTTPExchange, receivedBody bytes: ByteView) {
        guard !hasFailed else { return }
        waiting.append(bytes)
        if message == nil {
            exchange.consume(bytes.count)
            readMessage(exchange)
        } else {
            held += bytes.count
        }
        storeNext(exchange)
    }

    func exchangeReceivedEnd(_ exchange: HTTPExchange, trailers: HeaderList?) {
        guard !hasFailed else { return }
        hasAll = true
        if message == nil { return fail(exchange, 400, "failed to decode raft message (unexpected EOF)") }
        storeNext(exchange)
    }

    func exchangeEnded(_ exchange: HTTPExchange, because code: HTTP2ErrorCode) {
        guard !hasAll else { return }
        hasFailed = true
        abandon()
    }

    // MARK: The message

    private func readMessage(_ exchange: HTTPExchange) {
        guard waiting.count >= 8 else { return }
        let length: UInt64 = waiting.view.bigEndian(at: 0)
        guard length <= Self.messageLimit else {
            return fail(exchange, 400, "failed to decode raft message (it has \(length) bytes)")
        }
        guard waiting.count - 8 >= length else { return }
        let bytes = ByteSlice(copying: waiting.view[8..<(8 + Int(length))])
        waiting.consume(8 + Int(length))
        do throws(WireError) {
            begin(try Message(decoding: bytes), exchange)
        } catch {
            fail(exchange, 400, "failed to decode raft message (\(error))")
        }
    }

    private func begin(_ message: Message, _ exchange: HTTPExchange) {
        self.message = message
        guard let owner else { return fail(exchange, 500, "failed to process raft message (this member stops)") }
        guard message.type == .snap else { return fail(exchange, 400, "wrong raft message type") }
        if let (status, text) = owner.rejection(to: message) { return fail(exchange, status, text) }
        sink = owner.delegate?.peers(owner, willReceiveSnapshot: message)
        if sink == nil { fail(exchange, 500, "failed to save KV snapshot (this member accepts none now)") }
    }

    // MARK: The image

    /// Stores what has arrived since the last call, or ends the image (Peers-S1).
    private func storeNext(_ exchange: HTTPExchange) {
        guard !isStoring, !hasFailed, let sink else { return }
        if waiting.isEmpty, !hasAll { return }
        isStoring = true
        if waiting.isEmpty { return sink.finish { [self] in finished($0, exchange) } }
        let part = waiting.slice()
        if let message { owner?[message.from]?.counters.receivedBytes += UInt64(part.count) }
        let count = held
        waiting.removeAll()
        held = 0
        sink.write(part) { [self] failure in
            isStoring = false
            if let failure { return fail(exchange, 500, "failed to save KV snapshot (\(failure))") }
            if hasFailed { return abandon() }
            exchange.consume(count)
            storeNext(exchange)
        }
    }

    private func finished(_ failure: String?, _ exchange: HTTPExchange) {
        isStoring = false
        if let failure { return fail(exchange, 500, "failed to save KV snapshot (\(failure))") }
        if let data = sink?.derivedData { message?.snapshot?.data = data }
        sink = nil
        guard let owner, let message else { return }
        // The sender may have been removed during the transfer (Peers-D3).
        if let (status, text) = owner.rejection(to: message) { return fail(exchange, status, text) }
        owner.receive(message, as: MessageName(in: exchange.head))
        exchange.respond(204, [owner.clusterIDHeader])
    }

    private func fail(_ exchange: HTTPExchange, _ status: Int, _ text: String) {
        hasFailed = true
        abandon()
        exchange.fail(status, text, owner.map { [$0.clusterIDHeader] } ?? [])
    }

    private func abandon() {
        waiting = ByteBuffer()
        guard !isStoring, let sink else { return }
        self.sink = nil
        sink.abandon()
    }
}
