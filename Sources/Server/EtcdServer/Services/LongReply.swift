// LongReply.swift: sends a large message that is in memory, without delaying other clients.
//
// A list of all leases, or the events of a transaction that deletes a million keys, can have many megabytes. Copying all
// of it into the connection at once would block the event loop and delay every other client. It is therefore sent in
// parts:
//
//     begin       the length of the message, then parts, until 1 MiB is waiting to be sent
//     drained     everything so far has been sent: add the next parts
//     last part   followed by the status, which ends the call
//
// For a client that reads slowly or not at all, memory holds the message once, which counts on its account
// (HTTP/Limits/ClientMemory.swift).
//
// READ NEXT  Credentials.swift
// SHOWN BY  Tests/Limits/test_long_requests.py

internal import Bytes
import Containers
internal import GRPC
internal import HTTP
internal import MVCC
internal import Work

/// A large reply that is being sent.
final class LongReply {
    private let message: LongMessage
    private let call: GRPCServerCall
    private unowned let server: EtcdServer

    init(_ parts: ReplyParts, to call: GRPCServerCall, of server: EtcdServer) {
        message = LongMessage(parts)
        self.call = call
        self.server = server
    }

    func begin() {
        // The gateway needs the whole message at once, and joins the parts on another thread. The call itself sends an
        // empty one, which the metrics count.
        let gateway = server.handlers.gatewayCalls[ObjectIdentifier(call.exchange)]
        if let gateway, !gateway.isStream, message.parts.byteCount <= Int32.max {
            gateway.receive(message.parts)
            call.send(ByteView())
            return call.finish(.ok)
        }
        // The same for a step of a lock, whose response has about one value.
        guard !call.exchange.isLocal else { return call.reply { message.parts.takeAll(into: &$0) } }
        call.exchange.hold(message.parts.byteCount, for: .responses)
        guard message.begin(on: call) else { return }
        server.handlers.longReplies[ObjectIdentifier(call)] = self
        sendMore()
    }

    /// Call this when the connection has sent everything it had.
    func sendMore() {
        guard message.isSent(on: call) else { return }
        server.handlers.longReplies[ObjectIdentifier(call)] = nil
        call.finish(.ok)
    }
}

/// One long message.
struct LongMessage {
    /// No more parts are added while this much is waiting to be sent.
    static let waitingBytes = threshold(1 << 20, atLeast: 100)

    let parts: ReplyParts

    init(_ parts: ReplyParts) { self.parts = parts }

    /// Sends the length of the message. Returns false if the call has ended.
    func begin(on call: GRPCServerCall) -> Bool { call.beginMessage(ofBytes: parts.byteCount) }

    /// Sends the next parts. Returns true after the last one.
    func isSent(on call: GRPCServerCall) -> Bool {
        while call.outgoingBytes < Self.waitingBytes {
            guard let part = parts.takePart() else { return true }
            call.sendPart(part.bytes.view)
        }
        return false
    }
}
