// LeaseService.swift: the keepalive streams that clients use to renew their leases.
//
// A lease expires unless it's renewed regularly (Apply/Leases.swift). A client opens one stream for all its leases and
// sends a keepalive whenever one is due. We pass each one to the member as a separate request, the same way as a put or
// a lease grant (UnaryService.swift).
//
// The leader usually responds in the same turn (event loop iteration), but a follower has to forward each keepalive to
// the leader (Member/Leases/LeaseCalls.swift). Responses for different leases can therefore arrive out of order.
//
// READ NEXT  RecipeCall.swift

internal import Bytes
import Containers
internal import EtcdAPI
internal import GRPC
internal import Identifiers
internal import Member
internal import Work

/// Serves one Lease/LeaseKeepAlive stream.
final class KeepAliveCall: GRPCCallHandler {
    /// We stop reading keepalives once more than this many bytes are waiting to be sent.
    private static let backpressureBytes = threshold(1 << 20, atLeast: 1)

    private unowned let call: GRPCServerCall
    private unowned let server: EtcdServer
    /// The number of keepalives that the member hasn't answered yet.
    private var pendingResponses = 0
    /// Whether the client has closed its sending side.
    private var isHalfClosed = false

    init(_ call: GRPCServerCall, of server: EtcdServer) {
        self.call = call
        self.server = server
        server.handlers.keepAlives[ObjectIdentifier(call)] = self
    }

    func call(_ call: GRPCServerCall, received message: ByteView) {
        pendingResponses += 1
        server.receive(.leaseKeepAlive, call, message)

        // Apply backpressure. A client that keeps sending but never reads would make us buffer responses without limit,
        // so stop reading from it until `callDrained`.
        if call.outgoingBytes > Self.backpressureBytes { call.holdsMessages = true }
    }

    /// Called after each response is sent (Turn.swift). Ends a half-closed stream after the last one.
    func responded() {
        pendingResponses -= 1
        if isHalfClosed, pendingResponses == 0 { call.finish(.ok) }
    }

    func callReceivedEnd(_ call: GRPCServerCall) {
        // The client has finished sending, but we may still owe it responses. If so, `responded` ends the stream.
        isHalfClosed = true
        if pendingResponses == 0 { call.finish(.ok) }
    }

    func callDrained(_ call: GRPCServerCall) { if call.holdsMessages { call.releaseMessages() } }

    /// Unregisters the stream. The member may still answer earlier keepalives, but those responses are dropped.
    func callEnded(_ call: GRPCServerCall, _ status: GRPCStatus) {
        server.handlers.keepAlives[ObjectIdentifier(call)] = nil
    }
}
