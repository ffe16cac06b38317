// V2Service.swift: where the layer Compatibility attaches to a server.
//
// This module does not know etcd's old API, version 2. The program `etcd` passes it to `EtcdServer.start`, and it then
// uses the member as a client would (InternalCalls.swift). A reader who is not interested in it can skip both files.
//
// READ NEXT  InternalCalls.swift

package import HTTP
package import Identifiers
package import Watch

package struct Compatibility {
    /// Called when the member is ready.
    let startV2Service: (EtcdServer) -> any V2Service

    package init(startV2Service: @escaping (EtcdServer) -> any V2Service) { self.startV2Service = startV2Service }
}

package protocol V2Service: AnyObject {
    /// Serves a request for a path below /v2, and adds `fields` to its response. False if there is no such path.
    func serve(_ exchange: HTTPExchange, of server: EtcdServer, fields: [(String, String)]) -> Bool
    /// Gets the messages of all watch streams, and takes those of its own.
    func receive(_ message: @autoclosure () -> InternalReply, on stream: WatchStreamID)
    /// For its statistics.
    func count(_ event: PeerEvent)
    var metrics: V2Metrics { get }
    /// The server shuts down.
    func endWatches()
}

package enum PeerEvent {
    case sentAppend(to: MemberID)
    case receivedAppend
    case roundTrip(UInt64, to: MemberID)
}

/// The metrics that begin with etcd_debugging_store.
package struct V2Metrics {
    package var expiries = 0
    package var watchRequests = 0
    package var watchers = 0
    package var reads: [(action: String, count: Int)] = [("getRecursive", 0)]
    package var writes: [(action: String, count: Int)] = [("set", 0), ("create", 0)]

    package init() {}
}
