// GRPCProxy.swift: `etcd grpc-proxy`, which serves many clients with few requests to the cluster. START HERE.
//
// More members do not make a cluster faster, because each of them executes every write. But much of the load is the
// same work for many clients, and a proxy can do that once for all of them. It stores nothing, so any number can run.
//
//     clients                           proxy                       members
//     1,000 watches of /config   --->   SharedWatch.swift    --->   one watch
//     keep-alives                --->   RenewalRounds.swift  --->   one for each lease, many in one call
//     serializable reads         --->   ReadCache.swift      --->   one per second
//     all other calls            --->   RelayedCall.swift    --->   the same calls
//
// To its clients, the proxy looks like a member that stays when others fail: watches and renewals continue at another
// member, and reads are sent again.
//
// RULES    GRPCProxy-P1  The proxy has no rights of its own. Each request to a member carries the token of the client
//              that it is made for, and only clients with the same token share a reply.
//          GRPCProxy-P2  A watcher receives each event from its start revision on exactly once, in order.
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

final class GRPCProxy {
    /// The proxy lets each call run at least this long, in nanoseconds. A member takes many calls that are canceled at
    /// once for an attack, and closes the connection that all clients of the proxy share (HTTPLimits.swift).
    static let shortestCall: UInt64 = 250_000_000

    let client: EtcdCaller
    let namespace: Namespace
    let directory: ProxyDirectory
    var cache: ReadCache
    let watches: SharedWatches
    let renewals: RenewalRounds
    let memory: ClientMemory
    let logIns = LogInQueue()

    var loop: EventLoop { client.loop }

    init(_ client: EtcdCaller, namespace: Namespace, directory: ProxyDirectory, cache: ReadCache, memory: ClientMemory)
    {
        self.client = client
        self.namespace = namespace
        self.directory = directory
        self.cache = cache
        self.memory = memory
        watches = SharedWatches(client)
        renewals = RenewalRounds(client)
    }

    /// The error for a request that is too large to be sent. Without this check, its call would be canceled at once.
    func problem(withRequestOf bytes: Int) -> GRPCStatus? {
        let limit = client.settings.maxRequestBytes
        guard bytes > limit else { return nil }
        return GRPCStatus(.resourceExhausted, "trying to send message larger than max (\(bytes) vs. \(limit))")
    }

    /// Serves every call in the table of calls.
    func register(with server: GRPCServer) {
        for schema in EtcdAPISchema.calls {
            switch schema.path {
            case "/etcdserverpb.Watch/Watch": server.stream(schema.path) { ProxiedWatchCall($0, of: self) }
            case RenewalRounds.path: server.stream(schema.path) { ProxiedKeepAliveCall($0, self.renewals) }
            case MemberListRequest.path where directory.replacesMembers:
                server.unary(schema.path) { call, _ in self.directory.list { call.reply($0) } }
            default: server.serverStream(schema.path) { RelayedCall($0, schema, of: self) }
            }
        }
    }
}

/// Whom a request is made for (GRPCProxy-P1). Only a member can tell whether the token is valid.
struct Caller: Hashable {
    private let token: ByteSlice?

    init(_ call: GRPCServerCall) {
        // No valid token is so long. A member closes a connection on which heads are too large.
        let field = call.metadata["token"] ?? call.metadata["authorization"]
        token = field.map { ByteSlice(copying: $0.prefix(min($0.count, 16 << 10))) }
    }

    var bytes: Int { token?.count ?? 0 }
    /// The header fields for a member.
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
