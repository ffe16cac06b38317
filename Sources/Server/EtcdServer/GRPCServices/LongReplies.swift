// LongReplies.swift: relays a large response that the member produces one piece at a time.
//
// A range request can return millions of keys. If we built such responses whole, a few slow clients could exhaust the
// server's memory. Instead, the member reports the response's size first (Member/Reads/SlicedReads.swift), and then
// produces a piece each time we ask for one. How we ask depends on the receiver:
//
//     receiver               memory reserved up front            we ask for the next piece
//     a gRPC client          one piece                           when the client has read the previous one
//     JSON, a v2 listing     three times the whole response      immediately, since conversion needs every piece
//
// If that much memory isn't available, the call waits without holding any of it (HTTP/Limits/ClientMemory.swift).
//
// READ NEXT  ChunkedMessage.swift
// SHOWN BY   Tests/Processes/Limits/test_client_memory.py

internal import Bytes
import Containers
internal import EventLoop
internal import GRPC
internal import HTTP
internal import MVCC
internal import Member

final class LongReplies {
    /// The memory a conversion needs, as a multiple of the response size. It holds the protobuf message, the longer
    /// text form, and briefly a copy of one of them.
    static let conversionFactor = 3

    private unowned let server: EtcdServer
    /// The pieces received so far, for receivers that need the whole response at once.
    private var collected: [RequestID: ReplyParts] = [:]

    init(of server: EtcdServer) { self.server = server }

    /// Starts relaying a response of `byteCount` bytes, which will arrive in pieces of about `pieceBytes`. Fails the
    /// request if the memory it needs could never be reserved.
    func begin(_ id: RequestID, byteCount: Int, pieceBytes: Int) {
        // Receivers inside this process decode the response, so they need all of it. They're either the server's own
        // requests (InternalCalls.swift) or local gRPC calls, such as the JSON gateway's.
        guard let call = server.calls[id] else {
            if let internalCall = server.internalCalls[id] { collect(id, byteCount, for: internalCall.exchange) }
            return
        }
        guard !call.exchange.isLocal else {
            return collect(id, byteCount, for: server.handlers.gatewayCalls[ObjectIdentifier(call.exchange)]?.exchange)
        }

        // A remote client can take the pieces as they come. Reserve room for one, then send just the length prefix.
        // Once that has gone out, `UnaryService.callDrained` asks for the first piece, and it does the same after every
        // piece. That way the client sets the pace.
        let fits = call.exchange.reserve(pieceBytes, for: .responses) { _ = call.beginMessage(ofBytes: byteCount) }
        if !fits { giveUp(id, "a value of about \(pieceBytes) bytes is too large to be sent; raise") }
    }

    /// Starts collecting a whole response, as soon as `exchange` has reserved the memory to convert it.
    ///
    /// `exchange` is nil for the steps of a lock or a v2 write, which have to finish even if their client is gone. They
    /// start immediately, without a reservation.
    private func collect(_ id: RequestID, _ byteCount: Int, for exchange: HTTPExchange?) {
        collected[id] = ReplyParts()
        guard let exchange else { return server.continueStream(id) }
        let bytes = Self.conversionFactor * byteCount
        if exchange.reserve(bytes, for: .conversions, then: { [server] in server.continueStream(id) }) { return }
        giveUp(id, "a response of \(byteCount) bytes is too large to be converted to JSON; use gRPC, or raise")
    }

    /// Fails a request whose response can never fit in memory. We avoid `too many requests`, which invites a retry: the
    /// request may have been a write, and retrying wouldn't help anyway.
    private func giveUp(_ id: RequestID, _ why: String) {
        server.member.cancel(id)
        server.fail(id, GRPCStatus(.resourceExhausted, "etcdserver: \(why) --max-client-memory-bytes"))
    }

    /// Handles the next piece from the member. The last piece completes the request.
    func receive(_ piece: ByteView, of id: RequestID, isLast: Bool) {
        // If we're collecting the response, there's no client to wait for, so ask for the next piece right away.
        if let parts = collected[id] {
            parts.bytes.append(piece)
            parts.endPart()
            guard isLast else { return server.continueStream(id) }
            collected[id] = nil
            return deliver(parts, of: id)
        }

        // Otherwise, send the piece straight to the client. The next one is requested when this one has drained.
        guard let call = isLast ? server.calls.take(id) : server.calls[id] else { return }
        call.sendPart(piece)
        guard isLast else { return }
        server.countReply(call.responseBytes)
        call.finish(.ok)
    }

    /// Hands a fully collected response to its receiver in this process.
    private func deliver(_ parts: ReplyParts, of id: RequestID) {
        server.countReply(parts.byteCount)
        guard let call = server.calls.take(id) else {
            return server.finishInternalCall(id, .success(.parts(Handover(parts))))
        }

        // Joining the parts here would block the event loop, so give them directly to the gateway, which joins them on
        // another thread. The gRPC call still sends an empty message, so the metrics count a response.
        let gateway = server.handlers.gatewayCalls[ObjectIdentifier(call.exchange)]
        if let gateway, !gateway.streamsResponses, parts.byteCount <= Int32.max {
            gateway.receiveLargeResponse(parts)
            call.send(ByteView())
            return call.finish(.ok)
        }

        // Other receivers get one joined message. That's cheap for a lock's steps, which read about one value each.
        call.reply { parts.takeAll(into: &$0) }
    }

    /// Discards any collected pieces. Call this when a request ends without a response.
    func forget(_ id: RequestID) { if !collected.isEmpty { collected[id] = nil } }
}
