// GRPCProxy.swift: `etcd grpc-proxy`, which serves many clients with few requests to the cluster. START HERE.
//
// Adding members doesn't increase a cluster's write throughput, because every member applies every write. But much of
// the load comes from many clients asking for the same thing, and a proxy can ask once on behalf of them all. It has no
// persistent state, so you can run as many proxies as you need.
//
//     clients                           proxy                           members
//     1,000 watches of /config   --->   SharedWatch.swift        --->   one watch
//     lease keepalives           --->   KeepAliveBatcher.swift   --->   one per lease, batched into one call
//     serializable reads         --->   ReadCache.swift          --->   one per second
//     all other calls            --->   RelayedCall.swift        --->   the same calls
//
// The proxy also hides member failures from its clients. Watches and lease renewals fail over to another member, and
// reads are retried.
//
// RULES    GRPCProxy-P1  The proxy has no permissions of its own. Every request it makes for a client carries that
//              client's auth token, and clients only share a response if they have the same token.
//          GRPCProxy-P2  A watcher receives every event from its start revision onward, exactly once and in order.
//
// SHOWN BY  Tests/Processes/Compatibility/test_grpc_proxy.py
// READ NEXT  RelayedCall.swift

internal import Bytes
internal import EtcdAPI
internal import EtcdCaller
internal import EventLoop
internal import GRPC
internal import HTTP
internal import HTTP2Session
internal import Protobuf

/// The state that all calls through one proxy share.
final class GRPCProxy {
    /// The minimum time a call runs before the proxy may cancel it, in nanoseconds. A member treats a burst of
    /// immediately canceled calls as an attack and closes the connection, which all the proxy's clients share
    /// (HTTPLimits.swift).
    static let minimumCallDuration: UInt64 = 250_000_000

    /// The proxy's own client for the cluster.
    let client: EtcdCaller
    let namespace: Namespace
    let discovery: ProxyDiscovery
    var cache: ReadCache
    let watches: SharedWatches
    let renewals: KeepAliveBatcher
    /// The memory budget for all of the proxy's clients combined.
    let memory: ClientMemory
    let loginQueue = LogInQueue()

    var loop: EventLoop { client.loop }

    init(_ client: EtcdCaller, namespace: Namespace, discovery: ProxyDiscovery, cache: ReadCache, memory: ClientMemory)
    {
        self.client = client
        self.namespace = namespace
        self.discovery = discovery
        self.cache = cache
        self.memory = memory
        watches = SharedWatches(client)
        renewals = KeepAliveBatcher(client)
    }

    /// Returns an error if a request exceeds `--max-send-bytes`. We check before starting a call to a member, which
    /// would otherwise be canceled immediately (see `minimumCallDuration`).
    func sizeError(withRequestOf bytes: Int) -> GRPCStatus? {
        let limit = client.settings.maxRequestBytes
        guard bytes > limit else { return nil }
        return GRPCStatus(.resourceExhausted, "trying to send message larger than max (\(bytes) vs. \(limit))")
    }

    /// Registers a handler for every gRPC method in etcd's API.
    func register(with server: GRPCServer) {
        for schema in EtcdAPISchema.calls {
            switch schema.path {
            case "/etcdserverpb.Watch/Watch": server.stream(schema.path) { ProxiedWatchCall($0, of: self) }
            case KeepAliveBatcher.path: server.stream(schema.path) { ProxiedKeepAliveCall($0, self.renewals) }
            case MemberListRequest.path where discovery.replacesMembers:
                server.unary(schema.path) { call, _ in self.discovery.list { call.reply($0) } }
            default: server.serverStream(schema.path) { RelayedCall($0, schema, of: self) }
            }
        }
    }
}

/// The client behind a request, identified by its auth token. The proxy has no permissions of its own, so it passes the
/// token on (GRPCProxy-P1). Only a member can tell whether it's valid.
struct Caller: Hashable {
    private let token: ByteSlice?

    init(_ call: GRPCServerCall) {
        // Truncate the token to 16 KiB, which is longer than any valid one. Oversized headers would make the member
        // close the shared connection.
        let field = call.metadata["token"] ?? call.metadata["authorization"]
        token = field.map { ByteSlice(copying: $0.prefix(min($0.count, 16 << 10))) }
    }

    /// The token's size, for memory accounting.
    var bytes: Int { token?.count ?? 0 }
    /// The gRPC metadata that passes the token to a member.
    var fields: [(String, String)] { token.map { [("token", $0.lossyText)] } ?? [] }
}

extension GRPCServerCall {
    /// Whether the client prefers an error to waiting while the cluster has no leader.
    var requiresLeader: Bool { metadata["hasleader"]?.equals("true") ?? false }
}

extension GRPCStatus {
    static let noLeader = GRPCStatus(.unavailable, APIError.noLeader.text)

    init(malformed error: WireError) {
        self.init(.internal, "grpc: failed to unmarshal the received message: \(error)")
    }
}
