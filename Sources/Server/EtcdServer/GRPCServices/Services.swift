// Services.swift: routes each gRPC method to the code that serves it.
//
// At startup, we go through the table of etcd's methods (EtcdAPISchema, generated from the `.proto` files) and register
// a handler for each one. There are two kinds:
//
//     streams, locks, elections, health checks    a new handler object for each call, created by `handlers` below
//     everything else, and KV/RangeStream         a shared UnaryService, which passes the request's bytes to the member
//
// To follow a put or a range request, go straight to UnaryService.swift.
//
// READ NEXT  LoggedCall.swift

internal import Bytes
internal import EtcdAPI
internal import EventLoop
internal import GRPC
internal import Member
internal import Protobuf

struct Services {
    private unowned let server: EtcdServer

    init(of server: EtcdServer) { self.server = server }

    /// Methods that need a new handler object for each call.
    private var handlers: [String: (GRPCServerCall) -> any GRPCCallHandler] {
        [
            "/etcdserverpb.Lease/LeaseKeepAlive": { [unowned server] in KeepAliveCall($0, of: server) },
            "/etcdserverpb.Maintenance/Snapshot": { [unowned server] _ in SnapshotCall(of: server) },
            "/etcdserverpb.Watch/Watch": { [unowned server] in WatchCall($0, of: server) },
            "/grpc.health.v1.Health/Check": { _ in HealthCall(staysOpen: false) },
            "/grpc.health.v1.Health/Watch": { _ in HealthCall(staysOpen: true) },
            "/v3lockpb.Lock/Lock": recipe(RecipeCall.lock), "/v3lockpb.Lock/Unlock": recipe(RecipeCall.unlock),
            "/v3electionpb.Election/Campaign": recipe(RecipeCall.campaign),
            "/v3electionpb.Election/Proclaim": recipe(RecipeCall.proclaim),
            "/v3electionpb.Election/Leader": recipe(RecipeCall.leader),
            "/v3electionpb.Election/Observe": recipe(RecipeCall.observe),
            "/v3electionpb.Election/Resign": recipe(RecipeCall.resign),
        ]
    }

    /// Metrics to update when a call succeeds, by method. Each closure receives the call's latency in nanoseconds.
    private var observers: [String: (UInt64) -> Void] {
        [
            "/etcdserverpb.Maintenance/Hash": { [unowned server] in server.metrics.databaseHashes.add($0) },
            "/etcdserverpb.Maintenance/HashKV": { [unowned server] in server.metrics.keyHashes.add($0) },
            // Followers forward promotions to the leader, so count them only there to avoid counting one twice.
            "/etcdserverpb.Cluster/MemberPromote": { [unowned server] _ in
                if server.member.isLeader { server.metrics.promotions += 1 }
            },
        ]
    }

    /// Returns a handler factory for a lock or election method (RecipeCall.swift).
    private func recipe(
        _ recipe: @escaping (RecipeCall) -> (ByteView) throws(WireError) -> Void
    ) -> (GRPCServerCall) -> any GRPCCallHandler {
        { [unowned server] call in
            RecipeCall(call, of: server) { (recipeCall, message) throws(WireError) in try recipe(recipeCall)(message) }
        }
    }

    /// Registers a handler for every method. Calls to one marked `planned` (currently none) fail as Unimplemented.
    func register() {
        let handlers = handlers
        let observers = observers
        for call in EtcdAPISchema.calls where call.handling != .unimplemented {
            if let handler = handlers[call.path] {
                registerPerCallHandler(for: call, handler)
            } else {
                registerSharedHandler(for: call, observer: observers[call.path])
            }
        }
    }

    /// Registers a method that creates a new handler for each call.
    private func registerPerCallHandler(
        for schema: CallSchema, _ makeHandler: @escaping (GRPCServerCall) -> any GRPCCallHandler
    ) {
        let isBackup = schema.names.method == "Snapshot"
        let isLongLived = schema.kind != .unary && !isBackup
        let factory: GRPCHandlerFactory = { [unowned server] call throws(GRPCStatus) in
            // A learner (a non-voting member) may have stale data, so it rejects all of these calls except backups. We
            // also reject a call if its client requires a leader and there isn't one. Neither check waits for a
            // message, because a client may open a stream long before it has anything to send.
            if server.member.isLearner, !isBackup { throw server.status(of: .notSupportedForLearner) }
            if server.lacksLeader(call) { throw APIError.noLeader.status }

            // Track streams that never end by themselves, so we can end them on shutdown or leader loss.
            if isLongLived { return OpenStream(makeHandler(call), of: call, on: server) }
            return Self.logged(makeHandler(call), schema, to: server.log)
        }
        if schema.kind == .bidirectional {
            server.grpc.stream(schema.path, factory)
        } else {
            server.grpc.serverStream(schema.path, factory)
        }
    }

    /// Registers a method that the member serves directly, so all calls can share one handler. Here it's the member
    /// that makes the learner check, and UnaryService.swift that checks for a leader.
    private func registerSharedHandler(for schema: CallSchema, observer: ((UInt64) -> Void)?) {
        guard let method = Member.Method(schema) else { preconditionFailure("\(schema.path) has no handler") }
        let durations = RequestDurations(of: schema)
        if let durations { server.metrics.requests.append(durations) }
        let service = UnaryService(method, of: server, counting: durations)

        if schema.kind == .serverStream {
            server.grpc.serverStream(schema.path) { [unowned server] call throws(GRPCStatus) in
                if server.lacksLeader(call) { throw APIError.noLeader.status }
                return service
            }
        } else {
            var handler: any GRPCCallHandler = service
            if let observer { handler = ObservedService(service, observer) }
            server.grpc.unary(schema.path, Self.logged(handler, schema, to: server.log))
        }
    }

    /// Wraps a unary method's handler in a `LoggedCall` if debug logging is on.
    private static func logged(_ handler: any GRPCCallHandler, _ call: CallSchema, to log: ServerLog)
        -> any GRPCCallHandler
    {
        log.threshold == .debug && call.kind == .unary ? LoggedCall(handler, of: call, to: log) : handler
    }
}

/// Wraps a unary service and reports the latency of each successful call.
private final class ObservedService: GRPCCallHandler {
    private let service: UnaryService
    private let succeeded: (UInt64) -> Void
    /// When each call in progress received its request, in monotonic nanoseconds.
    private var startTimes: [ObjectIdentifier: UInt64] = [:]

    init(_ service: UnaryService, _ succeeded: @escaping (UInt64) -> Void) {
        self.service = service
        self.succeeded = succeeded
    }

    func call(_ call: GRPCServerCall, received message: ByteView) {
        startTimes[ObjectIdentifier(call)] = EventLoop.preciseNow
        service.call(call, received: message)
    }

    func callDrained(_ call: GRPCServerCall) { service.callDrained(call) }

    func callEnded(_ call: GRPCServerCall, _ status: GRPCStatus) {
        let start = startTimes.removeValue(forKey: ObjectIdentifier(call))
        if let start, status.code == .ok { succeeded(EventLoop.preciseNow &- start) }
        service.callEnded(call, status)
    }
}
