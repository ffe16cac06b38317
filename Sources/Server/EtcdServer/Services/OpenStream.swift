// OpenStream.swift: the streams that last as long as their clients want, and when the server ends them.
//
// Watches, renewals of leases and observed elections have no natural end. The server ends them in two cases:
//
//     no leader    This member receives no changes and cannot renew leases, so its streams would be silent, perhaps
//                  forever. Clients with the metadata `hasleader: true` want to continue at another member instead.
//                  Their streams end after three election timeouts without a leader, or at once if the client sends a
//                  request during that time.
//     shutdown     It would otherwise wait for the streams until its time limit.
//
// READ NEXT  LeaseService.swift
// SHOWN BY   GivingUpTests, Tests/Processes/Cluster/test_crashes_and_partitions.py

internal import Bytes
import Containers
internal import EtcdAPI
internal import EventLoop
internal import GRPC

/// Passes everything to the handler of the stream. Meanwhile, the stream is one of `Handlers.openStreams`.
final class OpenStream: GRPCCallHandler {
    private let handler: any GRPCCallHandler
    private unowned let server: EtcdServer

    init(_ handler: any GRPCCallHandler, of call: GRPCServerCall, on server: EtcdServer) {
        self.handler = handler
        self.server = server
        server.handlers.openStreams[ObjectIdentifier(call)] = call
    }

    func call(_ call: GRPCServerCall, received message: ByteView) {
        // A client can open further streams until it learns that the server shuts down.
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
