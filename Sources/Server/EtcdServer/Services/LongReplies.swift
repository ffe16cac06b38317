// LongReplies.swift: passes on a long response, which the member reads piece by piece.
//
// The member first reports the size of the response (Member/Reads/LongReads.swift). What happens then depends on its receiver:
//
//     receiver               memory that is reserved first       the next piece is requested
//     a gRPC client          one piece                           when the client has read the last one
//     JSON, a v2 listing     three times the whole response      at once, because a conversion needs all pieces
//
// Until the memory is free, the call waits and holds nothing (HTTP/Limits/ClientMemory.swift).
//
// READ NEXT  LongMessage.swift
// SHOWN BY   Tests/Processes/Limits/test_client_memory.py

internal import Bytes
import Containers
internal import EventLoop
internal import GRPC
internal import HTTP
internal import MVCC
internal import Member

final class LongReplies {
    /// A conversion has the message, its longer text, and for a moment a copy of one of them.
    static let conversionFactor = 3

    private unowned let server: EtcdServer
    /// The pieces so far, for receivers that need the whole response.
    private var collected: [RequestID: ReplyParts] = [:]

    init(of server: EtcdServer) { self.server = server }

    func begin(_ id: RequestID, byteCount: Int, pieceBytes: Int) {
        guard let call = server.calls[id] else {
            if let own = server.ownCalls[id] { collect(id, byteCount, for: own.exchange) }
            return
        }
        guard !call.exchange.isLocal else {
            return collect(id, byteCount, for: server.handlers.gatewayCalls[ObjectIdentifier(call.exchange)]?.exchange)
        }
        // When the length of the message was sent, the call is drained, and asks for the first piece.
        let fits = call.exchange.reserve(pieceBytes, for: .responses) { _ = call.beginMessage(ofBytes: byteCount) }
        if !fits { giveUp(id, "a value of about \(pieceBytes) bytes is too large to be sent; raise") }
    }

    /// `exchange` is nil for the steps of a lock or a v2 write, which must end even if their client is gone.
    private func collect(_ id: RequestID, _ byteCount: Int, for exchange: HTTPExchange?) {
        collected[id] = ReplyParts()
        guard let exchange else { return server.continueStream(id) }
        let bytes = Self.conversionFactor * byteCount
        if exchange.reserve(bytes, for: .conversions, then: { [server] in server.continueStream(id) }) { return }
        giveUp(id, "a response of \(byteCount) bytes is too large to be converted to JSON; use gRPC, or raise")
    }

    /// Not with `too many requests`: the request may have been a write, and repeating it would not help.
    private func giveUp(_ id: RequestID, _ why: String) {
        server.member.cancel(id)
        server.fail(id, GRPCStatus(.resourceExhausted, "etcdserver: \(why) --max-client-memory-bytes"))
    }

    func receive(_ piece: ByteView, of id: RequestID, isLast: Bool) {
        if let parts = collected[id] {
            parts.bytes.append(piece)
            parts.endPart()
            guard isLast else { return server.continueStream(id) }
            collected[id] = nil
            return deliver(parts, of: id)
        }
        guard let call = isLast ? server.calls.take(id) : server.calls[id] else { return }
        call.sendPart(piece)
        guard isLast else { return }
        server.countReply(call.responseBytes)
        call.finish(.ok)
    }

    private func deliver(_ parts: ReplyParts, of id: RequestID) {
        server.countReply(parts.byteCount)
        guard let call = server.calls.take(id) else {
            return server.finishOwnCall(id, .success(.parts(Handover(parts))))
        }
        // The gateway joins the parts on another thread. The call itself sends an empty message, which the metrics count.
        let gateway = server.handlers.gatewayCalls[ObjectIdentifier(call.exchange)]
        if let gateway, !gateway.isStream, parts.byteCount <= Int32.max {
            gateway.receive(parts)
            call.send(ByteView())
            return call.finish(.ok)
        }
        // The response to a step of a lock has about one value.
        call.reply { parts.takeAll(into: &$0) }
    }

    /// Call this when a request ends without a response.
    func forget(_ id: RequestID) { if !collected.isEmpty { collected[id] = nil } }
}
