// OpenStream.swift: tracks long-lived streams so that the server can end them.
//
// Watches, lease keepalives and election observers have no natural end: they stay open for as long as the client likes.
// There are two situations where the server has to end them itself:
//
//     no leader    A member without a leader receives no changes and can't renew leases, so its streams go silent,
//                  possibly forever. A client that would rather fail over to another member sends the metadata
//                  `hasleader: true`. We end its streams after three election timeouts without a leader, or
//                  immediately if it opens one or sends a request in the meantime.
//     shutdown     A graceful shutdown waits for calls to finish, so these streams would stall it until it timed out.
//
// READ NEXT  LeaseService.swift
// SHOWN BY   GivingUpTests, Tests/Processes/Cluster/test_crashes_and_partitions.py

internal import Bytes
import Containers
internal import EtcdAPI
internal import EventLoop
internal import GRPC

/// Wraps a stream's handler, and keeps the stream listed in `Handlers.openStreams` until it ends.
final class OpenStream: GRPCCallHandler {
    private let handler: any GRPCCallHandler
    private unowned let server: EtcdServer

    init(_ handler: any GRPCCallHandler, of call: GRPCServerCall, on server: EtcdServer) {
        self.handler = handler
        self.server = server
        server.handlers.openStreams[ObjectIdentifier(call)] = call
    }

    func call(_ call: GRPCServerCall, received message: ByteView) {
        // Shutdown ends the streams that are open when it starts, but a client can keep opening new ones until it hears
        // that we're stopping. End those here.
        if server.shutdown.signal != nil { return call.finish(APIError.stopped.status) }
        handler.call(call, received: message)
    }

    func callReceivedEnd(_ call: GRPCServerCall) { handler.callReceivedEnd(call) }

    func callDrained(_ call: GRPCServerCall) { handler.callDrained(call) }

    func callEnded(_ call: GRPCServerCall, _ status: GRPCStatus) {
        server.handlers.openStreams[ObjectIdentifier(call)] = nil
        handler.callEnded(call, status)
    }
}
