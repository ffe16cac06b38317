// Handlers.swift: lookup tables for the objects that serve long-running calls.
//
// A short call needs nothing but a request ID (PendingCalls.swift). A stream, a backup or a large reply spans many
// event loop turns, so it needs an object to track its progress, and we have to find that object whenever the member
// has something for it. Each object registers itself in a table here, and is removed by the time its call ends.
//
// READ NEXT  LongReplies.swift

internal import Containers
internal import EtcdAPI
internal import EventLoop
internal import GRPC
internal import Identifiers
package import Watch

/// The long-running calls in progress. An `ObjectIdentifier` key identifies the gRPC call, unless noted otherwise.
package final class Handlers {
    /// Watch streams, keyed by stream ID.
    var watches = GradualDictionary<UInt64, WatchCall>()
    var keepAlives = GradualDictionary<ObjectIdentifier, KeepAliveCall>()
    /// Backups that are still waiting for the member to pin a version of the database.
    var snapshots: [ObjectIdentifier: SnapshotCall] = [:]
    /// JSON gateway calls, keyed by the `HTTPExchange` of the gRPC call that each one makes.
    var gatewayCalls = GradualDictionary<ObjectIdentifier, GatewayCall>()
    /// Streams that stay open for as long as the client likes (OpenStream.swift).
    var openStreams = GradualDictionary<ObjectIdentifier, GRPCServerCall>()
    /// Abandoned Lock and Campaign calls that are waiting to learn who owns their lock (Withdrawal.swift).
    var ownerReads: [RecipeCall.SharedRead: [(LeaderKey?) -> Void]] = [:]
    /// How many requests are in progress to clean up after such calls.
    var cleanupSteps = 0

    private let loop: EventLoop
    private var lastStream: UInt64 = 0

    init(on loop: EventLoop) { self.loop = loop }

    /// Returns a watch stream ID that this process hasn't used before.
    package func newWatchStream() -> WatchStreamID {
        lastStream += 1
        return WatchStreamID(rawValue: lastStream)
    }

    /// Ends the open streams that match the predicate with `error`. Some may not end until a later turn.
    func endStreams(with error: APIError, where shouldEnd: @escaping (GRPCServerCall) -> Bool = { _ in true }) {
        // Ending thousands of streams at once would stall the event loop, so let it admit a few hundred per turn. A
        // stream may have ended or stopped matching while it waited, which is why we check inside the closure.
        for call in openStreams.values {
            loop.admit(for: self) { if !call.isEnded, shouldEnd(call) { call.finish(error.status) } }
        }
    }
}
