// HealthService.swift: gRPC's standard health check.
//
// Load balancers call `grpc.health.v1.Health` to decide whether to send a server traffic. Like etcd, we only report on
// the server as a whole, which goes by the empty service name, and treat any other name as unknown. The server doesn't
// handle calls until it's ready, so the answer here is always "serving", even if the cluster has since lost quorum. A
// learner rejects the call before it gets this far (Services.swift).
//
// READ NEXT  Authentication/Credentials.swift

internal import Bytes
internal import EtcdAPI
internal import GRPC
internal import Protobuf

/// A Check or Watch call. The status never changes, so Watch sends it once and then just stays open.
final class HealthCall: GRPCCallHandler {
    private let staysOpen: Bool

    init(staysOpen: Bool) { self.staysOpen = staysOpen }

    func call(_ call: GRPCServerCall, received message: ByteView) {
        do throws(WireError) {
            let isKnown = try HealthCheckRequest(decoding: message).service.isEmpty
            if !staysOpen, !isKnown { return call.finish(GRPCStatus(.notFound, "unknown service")) }
            call.send(HealthCheckResponse(status: isKnown ? .serving : .serviceUnknown))
            if !staysOpen { call.finish(.ok) }
        } catch { call.finish(.malformed(error)) }
    }
}
