// V2Service.swift: the interface through which the legacy v2 API plugs into the server.
//
// The v2 API is implemented in the Compatibility layer, which depends on this module, so we can't refer to it directly.
// Instead, the `etcd` binary passes a factory to `EtcdServer.start`. The server forwards v2 requests to the resulting
// service, which answers them by calling the member like any other client (InternalCalls.swift).
//
// READ NEXT  JSONGateway/GatewayCall.swift

package import HTTP
package import Identifiers
package import Watch

/// The features that the Compatibility layer adds to a server.
package struct Compatibility {
    /// Creates the v2 service. The server calls it once the member is ready.
    let startV2Service: (EtcdServer) -> any V2Service

    package init(startV2Service: @escaping (EtcdServer) -> any V2Service) { self.startV2Service = startV2Service }
}

/// What the server needs from an implementation of the v2 API.
package protocol V2Service: AnyObject {
    /// Serves a request under /v2, adding `fields` to the response headers. Returns false for an unknown path.
    func serve(_ exchange: HTTPExchange, of server: EtcdServer, fields: [(String, String)]) -> Bool
    /// Called with every watch response. The service ignores streams that it didn't open.
    func receive(_ message: @autoclosure () -> InternalReply, on stream: WatchStreamID)
    /// Records peer traffic for the v2 statistics.
    func count(_ event: PeerEvent)
    var metrics: V2Metrics { get }
    /// Ends all v2 watches because the server is shutting down.
    func endWatches()
}

/// Peer traffic that the v2 statistics count. An append is the Raft message that replicates log entries.
package enum PeerEvent {
    case sentAppend(to: MemberID)
    case receivedAppend
    /// A measured round-trip time, in nanoseconds.
    case roundTrip(UInt64, to: MemberID)
}

/// The values of the etcd_debugging_store metrics.
package struct V2Metrics {
    package var expiries = 0
    package var watchRequests = 0
    package var watchers = 0
    /// Request counts by v2 action. The defaults are the actions that etcd lists even before any client request.
    package var reads: [(action: String, count: Int)] = [("getRecursive", 0)]
    package var writes: [(action: String, count: Int)] = [("set", 0), ("create", 0)]

    package init() {}
}
