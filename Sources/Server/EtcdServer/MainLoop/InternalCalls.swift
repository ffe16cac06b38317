// InternalCalls.swift: requests that the server makes to its own member.
//
// A LocalCall is tied to a client connection, but some of the v2 API's work has no connection, such as following
// changes to its keys. An internal call delivers its reply to a closure instead. To the member it's an ordinary
// request: its ID comes from the same table (PendingCalls.swift), and its credentials are checked as usual.
//
// READ NEXT  Disks.swift

package import Bytes
internal import EtcdAPI
package import EventLoop
package import GRPC
package import HTTP
package import MVCC
package import Member
package import Protobuf

/// An encoded reply from the member. A large one stays in the member's buffers until another thread reads it.
package enum InternalReply: Sendable {
    case whole(ByteSlice)
    case parts(Handover<ReplyParts>)

    /// Messages larger than this are converted on another thread.
    package static var longBytes: Int { GatewayCall.offloadBytes }

    package var isLong: Bool {
        switch self {
        case .whole(let bytes): bytes.count > GatewayCall.offloadBytes
        case .parts: true
        }
    }

    /// Decodes the reply. Call it only once, because it consumes the buffers of a large reply.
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

/// An internal request that's waiting for its reply.
struct InternalCall {
    /// The HTTP request that's charged for the memory while a large reply is being collected.
    let exchange: HTTPExchange?
    fileprivate let done: (Result<InternalReply, GRPCStatus>) -> Void
}

extension EtcdServer {
    /// Sends a request to the member. Unless it's canceled, `done` is called exactly once, after this function returns.
    ///
    /// `owner` identifies the client, so the member can share its queues fairly. It's the client's connection if there
    /// is one, or any object that stands in for it.
    @discardableResult
    package func callMember(
        _ method: Member.Method, _ request: some WireMessage, as credentials: Credentials, for owner: AnyObject,
        charging exchange: HTTPExchange? = nil, then done: @escaping (Result<InternalReply, GRPCStatus>) -> Void
    ) -> RequestID {
        prepareForInput()
        let id = calls.reserve()
        let message = request.encoded()
        internalCalls[id] = InternalCall(exchange: exchange, done: done)
        let connection =
            (owner as? ConnectionInfo).map(ClientConnection.init)
            ?? ClientConnection(number: UInt64(UInt(bitPattern: ObjectIdentifier(owner))))
        withExtendedLifetime(message) {
            member.request(method, message.view, as: id, from: credentials, over: connection, into: &output)
        }
        return id
    }

    /// Cancels a pending internal call without calling its closure.
    package func cancelInternalCall(_ id: RequestID) {
        guard internalCalls.removeValue(forKey: id) != nil else { return }
        _ = calls.take(id)
        longReplies.forget(id)
        member.cancel(id)
    }

    /// Completes an internal call. Does nothing for any other ID, such as that of a client that has disconnected.
    func finishInternalCall(_ id: RequestID, _ result: @autoclosure () -> Result<InternalReply, GRPCStatus>) {
        internalCalls.removeValue(forKey: id)?.done(result())
    }

    /// Runs `work` and passes its result to `done`. Long work goes to another thread, and short work runs inline.
    package func convert<Value: Sendable>(
        isLong: Bool, for owner: AnyObject, _ work: @escaping @Sendable () -> Value,
        then done: @escaping (Value) -> Void
    ) {
        if isLong { loop.offloadConversion(of: owner, work, then: done) } else { done(work()) }
    }
}
