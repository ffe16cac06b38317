// UnaryService.swift: serves unary calls, which have one request and one response.
//
// Puts, range requests and transactions all come through here, so this path does as little as possible. The member
// reads the request straight from the network buffer and returns a response that's already encoded. Nothing between the
// socket and the member decodes the request into a Swift message, and the service keeps no per-call state.
//
// KV/RangeStream takes the same path, although its response has several messages (Member/Reads/SlicedReads.swift).
//
// READ NEXT  Member/ServingInputs.swift to follow a put into the member, and MainLoop/Turn.swift for its effects

internal import Bytes
package import EtcdAPI
internal import EventLoop
package import GRPC
package import HTTP
internal import HTTP2Session
internal import Identifiers
package import Member
internal import Membership
internal import OpenTelemetry
internal import Protobuf

extension EtcdServer {
    /// Passes a request to the member. The response comes back later, as an effect (see Turn.swift).
    func receive(_ method: Member.Method, _ call: GRPCServerCall, _ message: ByteView) {
        prepareForInput()
        if lacksLeader(call) { return call.finish(APIError.noLeader.status) }
        let credentials = member.needsCredentials ? authenticator.credentials(of: call) : .none

        // The member never sees the call itself. It gets a request ID and returns it with the response, which is how we
        // find the call again. The request continues in Member/ServingInputs.swift.
        let id = calls.add(call)
        trace.spans?.begin(call, as: id.rawValue)
        var connection = ClientConnection(call.exchange.connection)
        connection.isLocal = call.exchange.isLocal
        member.request(method, message, as: id, from: credentials, over: connection, into: &output)
    }

    /// Passes a request with a streamed response to the member, once `bytes` of memory have been reserved for one
    /// response message (HTTP/Limits/ClientMemory.swift).
    func receive(_ method: Member.Method, _ call: GRPCServerCall, _ message: ByteView, reserving bytes: Int) {
        // `message` borrows the network buffer, which may be reused while we wait for memory, so make a copy.
        let request = ByteSlice(copying: message)
        call.exchange.reserve(bytes, for: .responses) { [self] in
            if !call.isEnded { withExtendedLifetime(request) { receive(method, call, request.view) } }
        }
    }

    /// Whether the client requires a leader and this member doesn't know of one. A client sends the metadata
    /// `hasleader: true` if it wants its requests to fail immediately in that case.
    func lacksLeader(_ call: GRPCServerCall) -> Bool {
        // Check for a leader first, so requests don't normally pay for the metadata lookup.
        member.leader == .none && call.metadata["hasleader"]?.equals("true") ?? false
    }

    /// Converts an error to a gRPC status. The code for a learner's rejection depends on the member's etcd version.
    func status(of error: APIError) -> GRPCStatus {
        guard error == .notSupportedForLearner, member.release.has(.newReplies) else { return error.status }
        return GRPCStatus(.failedPrecondition, error.text)
    }

    /// Call this when a call ends. If the member hasn't replied yet, this cancels its work on the request.
    func forget(_ call: GRPCServerCall) {
        // The tag holds the request ID while a reply is outstanding, and is zero otherwise.
        guard call.tag != 0 else { return }
        let id = RequestID(rawValue: call.tag)
        guard calls.take(id) != nil else { return }
        longReplies.forget(id)
        authenticator.forget(id)
        member.cancel(id)
    }
}

/// Serves one gRPC method. All calls to the method share this object.
final class UnaryService: GRPCCallHandler {
    private let method: Member.Method
    /// This strong reference forms a cycle, which is harmless because the one server lives until the process exits. An
    /// `unowned` reference would cost two reference count updates per request.
    private let server: EtcdServer
    private let durations: RequestDurations?

    init(_ method: Member.Method, of server: EtcdServer, counting durations: RequestDurations?) {
        self.durations = durations
        self.method = method
        self.server = server
    }

    /// Where a request enters the server. GRPCServerCall.swift calls this once the whole message has arrived.
    func call(_ call: GRPCServerCall, received message: ByteView) {
        guard method == .rangeStream else { return server.receive(method, call, message) }

        // Each RangeStream response message is about a megabyte.
        server.receive(method, call, message, reserving: 1 << 20)
    }

    func callDrained(_ call: GRPCServerCall) {
        // Everything we've written has been sent. If the request is still outstanding, we're partway through a large
        // response, so ask the member for more. If other clients are waiting for memory, they get our reservation
        // first, so that one long response can't hold them up until it ends.
        guard call.tag != 0 else { return }
        let id = RequestID(rawValue: call.tag)
        call.exchange.yieldReservation { [server] in server.continueStream(id) }
    }

    func callEnded(_ call: GRPCServerCall, _ status: GRPCStatus) {
        durations?.add(server.loop.now &- call.startedAt, succeeded: status.code == .ok)
        server.forget(call)
    }
}

extension ClientConnection {
    package init(_ connection: ConnectionInfo) {
        self.init(number: UInt64(connection.account.number), hasFewRequests: connection.account.hasFewRequests)
    }
}

extension GRPCStatus {
    /// The status for a request that can't be decoded.
    static func malformed(_ error: WireError) -> GRPCStatus {
        GRPCStatus(.internal, "grpc: error unmarshalling request: \(error)")
    }
}

extension APIError {
    package var status: GRPCStatus { GRPCStatus(GRPCCode(rawValue: code.rawValue) ?? .unknown, "\(text)") }
}
