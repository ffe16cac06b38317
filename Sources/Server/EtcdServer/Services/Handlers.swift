// Handlers.swift: finds the objects that serve long calls.
//
// A short call needs only its number (Calls.swift). A stream, a backup or a large reply lasts many turns, and has an
// object that records its progress. Each of these objects adds itself to a table here, and removes itself when
// its call ends, so an effect of the member or an event of the connection can reach it.
//
// READ NEXT  LongReplies.swift

internal import Containers
internal import EtcdAPI
internal import EventLoop
internal import GRPC
internal import Identifiers
package import Watch

/// The keys of type `ObjectIdentifier` are those of the gRPC calls, unless a comment names others.
package final class Handlers {
    var watches = GradualDictionary<UInt64, WatchCall>()
    var keepAlives = GradualDictionary<ObjectIdentifier, KeepAliveCall>()
    var snapshots: [ObjectIdentifier: SnapshotCall] = [:]
    /// The calls of the gateway, by the exchange of their gRPC call.
    var gatewayCalls = GradualDictionary<ObjectIdentifier, GatewayCall>()
    /// The streams that last as long as their clients want (OpenStream.swift).
    var openStreams = GradualDictionary<ObjectIdentifier, GRPCServerCall>()

    private let loop: EventLoop
    private var lastStream: UInt64 = 0

    init(on loop: EventLoop) { self.loop = loop }

    /// A number that no other watch stream has had.
    package func newWatchStream() -> WatchStreamID {
        lastStream += 1
        return WatchStreamID(rawValue: lastStream)
    }

    /// Ends the open streams, some hundred in each turn.
    func endStreams(with error: APIError, where isWanted: @escaping (GRPCServerCall) -> Bool = { _ in true }) {
        for call in openStreams.values {
            loop.admit(for: self) { if !call.isEnded, isWanted(call) { call.finish(error.status) } }
        }
    }
}
