// InternalCalls.swift: requests that the server itself makes to its member.
//
// A LocalCall belongs to the connection of a client. The v2 API also has work without a connection, such as following
// the changes of its keys. These requests have a number from the same table as all calls (Calls.swift), and a closure
// receives the reply. The member checks their credentials like any others.
//
// READ NEXT  Metrics.swift

package import Bytes
internal import EtcdAPI
package import EventLoop
package import GRPC
package import HTTP
package import MVCC
package import Member
package import Protobuf

/// An encoded message of the member. A long one stays in the member's buffers until another thread reads it.
package enum InternalReply: Sendable {
    case whole(ByteSlice)
    case parts(Handover<ReplyParts>)

    /// More bytes than this are converted on another thread.
    package static var longBytes: Int { GatewayCall.longBytes }

    package var isLong: Bool { if case .whole(let bytes) = self { bytes.count > GatewayCall.longBytes } else { true } }

    /// Call this only once.
    package func decoded<Message: WireMessage>(as _: Message.Type) -> Message {
        do throws(WireError) {
            switch self {
            case .whole(let bytes): return try Message(decoding: bytes)
            case .parts(let parts):
                var buffer = ByteBuffer()
                parts.take()?.takeAll(into: &buffer)
                return try Message(decoding: buffer.slice())
            }
        } catch { preconditionFailure("the reply cannot be decoded: \(error)") }
    }
}

struct InternalCall {
    /// The request on whose account a long reply is collected.
    let exchange: HTTPExchange?
    fileprivate let done: (Result<InternalReply, GRPCStatus>) -> Void
}

extension EtcdServer {
    /// Calls `done` once, after this function has returned, unless the request is cancelled.
    @discardableResult
    package func ask(
        _ method: Member.Method, _ request: some WireMessage, as credentials: Credentials, for owner: AnyObject,
        charging exchange: HTTPExchange? = nil, then done: @escaping (Result<InternalReply, GRPCStatus>) -> Void
    ) -> RequestID {
        enter()
        let (id, message) = (calls.reserve(), request.encoded())
        ownCalls[id] = InternalCall(exchange: exchange, done: done)
        let connection =
            (owner as? ConnectionInfo).map(ClientConnection.init)
            ?? ClientConnection(number: UInt64(UInt(bitPattern: ObjectIdentifier(owner))))
        withExtendedLifetime(message) {
            member.request(method, message.view, as: id, from: credentials, over: connection, into: &output)
        }
        return id
    }

    package func cancelOwnCall(_ id: RequestID) {
        guard ownCalls.removeValue(forKey: id) != nil else { return }
        _ = calls.take(id)
        longReplies.forget(id)
        member.cancel(id)
    }

    /// Does nothing if the number belongs to the call of a client that has disconnected.
    func finishOwnCall(_ id: RequestID, _ result: @autoclosure () -> Result<InternalReply, GRPCStatus>) {
        ownCalls.removeValue(forKey: id)?.done(result())
    }

    /// Does long work on another thread, and short work at once.
    package func convert<Value: Sendable>(
        isLong: Bool, for owner: AnyObject, _ work: @escaping @Sendable () -> Value,
        then done: @escaping (Value) -> Void
    ) {
        if isLong { loop.offloadConversion(of: owner, work, then: done) } else { done(work()) }
    }
}
