// LeaseService.swift: streams on which clients renew their leases.
//
// A client opens one stream and sends a message each time it wants to renew one of its leases. The member usually
// responds in the same turn, but it may have to forward a message to the leader first (Member/Leases/LeaseCalls.swift), in
// which case the responses for different leases can arrive in a different order than the messages.
//
// When the client has closed its sending side, the stream ends after the last response. Like WatchService, this one
// reads no further messages from a client that does not read the responses.
//
// READ NEXT  RecipeCall.swift

internal import Bytes
import Containers
internal import EtcdAPI
internal import GRPC
internal import Identifiers
internal import Member
internal import Work

/// One call of Lease/LeaseKeepAlive.
final class KeepAliveCall: GRPCCallHandler {
    /// While more than this is waiting to be sent, no further messages are read.
    private static let holdAboveBytes = threshold(1 << 20, atLeast: 1)

    private unowned let call: GRPCServerCall
    private unowned let server: EtcdServer
    /// The number of messages without a response.
    private var waiting = 0
    private var isHalfClosed = false

    init(_ call: GRPCServerCall, of server: EtcdServer) {
        self.call = call
        self.server = server
        server.handlers.keepAlives[ObjectIdentifier(call)] = self
    }

    func call(_ call: GRPCServerCall, received message: ByteView) {
        waiting += 1
        server.receive(.leaseKeepAlive, call, message)
        if call.outgoingBytes > Self.holdAboveBytes { call.holdsMessages = true }
    }

    /// Call this after each response.
    func responded() {
        waiting -= 1
        if isHalfClosed, waiting == 0 { call.finish(.ok) }
    }

    func callReceivedEnd(_ call: GRPCServerCall) {
        isHalfClosed = true
        if waiting == 0 { call.finish(.ok) }
    }

    func callDrained(_ call: GRPCServerCall) { if call.holdsMessages { call.releaseMessages() } }

    /// The member may still respond to earlier messages. These responses are dropped, because the call has ended.
    func callEnded(_ call: GRPCServerCall, _ status: GRPCStatus) {
        server.handlers.keepAlives[ObjectIdentifier(call)] = nil
    }
}
