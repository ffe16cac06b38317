// Services.swift: connects each gRPC method to the code that serves it.
//
// The table of calls (EtcdAPISchema, generated from the `.proto` files) states how each method is served. A method
// marked `planned` is not registered, so clients get the standard gRPC error for an unknown method: code 12,
// Unimplemented.
//
//     streams, locks, elections, health checks    a handler object for each call, made by the table `handlers` below
//     all others, and KV/RangeStream              UnaryService passes the bytes of the request to the member
//
// A LEARNER rejects almost all calls, because its data may be old. The member decides that for the calls in the second
// row. Those in the first row are rejected here, except for backups. The same applies if there is no leader, and the
// client requires one (UnaryService.swift).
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

    /// What to count when a call has succeeded, with its duration in nanoseconds.
    private var observers: [String: (UInt64) -> Void] {
        [
            "/etcdserverpb.Maintenance/Hash": { [unowned server] in server.metrics.databaseHashes.add($0) },
            "/etcdserverpb.Maintenance/HashKV": { [unowned server] in server.metrics.keyHashes.add($0) },
            // Another member forwards such a request to the leader.
            "/etcdserverpb.Cluster/MemberPromote": { [unowned server] _ in
                if server.member.isLeader { server.metrics.promotions += 1 }
            },
        ]
    }

    private func recipe(
        _ recipe: @escaping (RecipeCall) -> (ByteView) throws(WireError) -> Void
    ) -> (GRPCServerCall) -> any GRPCCallHandler {
        { [unowned server] call in
            RecipeCall(call, of: server) { (it, message) throws(WireError) in try recipe(it)(message) }
        }
    }

    /// Registers every method that the table of calls marks as served.
    func register() {
        let (handlers, observers) = (handlers, observers)
        for call in EtcdAPISchema.calls where call.served != .planned {
            if let handler = handlers[call.path] {
                let isBackup = call.names.method == "Snapshot"
                let isLasting = call.kind != .unary && !isBackup
                let begin: (GRPCServerCall) -> any GRPCCallHandler = { [unowned server] in
                    if server.member.isLearner, !isBackup {
                        return RejectedCall(server.status(of: .notSupportedForLearner))
                    }
                    if server.lacksLeader($0) { return RejectedCall(APIError.noLeader.status) }
                    if isLasting { return OpenStream(handler($0), of: $0, on: server) }
                    return Self.logged(handler($0), call, to: server.log)
                }
                if call.kind == .bidirectional {
                    server.grpc.stream(call.path, begin)
                } else {
                    server.grpc.serverStream(call.path, begin)
                }
            } else {
                guard let method = Member.Method(call) else { preconditionFailure("\(call.path) has no handler") }
                let durations = RequestDurations(of: call)
                if let durations { server.metrics.requests.append(durations) }
                let service = UnaryService(method, of: server, counting: durations)
                if call.kind == .serverStream {
                    server.grpc.serverStream(call.path) { _ in service }
                } else {
                    let observed: any GRPCCallHandler =
                        observers[call.path].map { ObservedService(service, $0) } ?? service
                    server.grpc.unary(call.path, Self.logged(observed, call, to: server.log))
                }
            }
        }
    }

    private static func logged(_ handler: any GRPCCallHandler, _ call: CallSchema, to log: ServerLog)
        -> any GRPCCallHandler
    {
        log.threshold == .debug && call.kind == .unary ? LoggedCall(handler, of: call, to: log) : handler
    }
}

/// Measures the successful calls of a unary service.
private final class ObservedService: GRPCCallHandler {
    private let service: UnaryService
    private let succeeded: (UInt64) -> Void
    private var began: [ObjectIdentifier: UInt64] = [:]

    init(_ service: UnaryService, _ succeeded: @escaping (UInt64) -> Void) {
        self.service = service
        self.succeeded = succeeded
    }

    func call(_ call: GRPCServerCall, received message: ByteView) {
        began[ObjectIdentifier(call)] = EventLoop.preciseNow
        service.call(call, received: message)
    }

    func callDrained(_ call: GRPCServerCall) { service.callDrained(call) }

    func callEnded(_ call: GRPCServerCall, _ status: GRPCStatus) {
        let start = began.removeValue(forKey: ObjectIdentifier(call))
        if let start, status.code == .ok { succeeded(EventLoop.preciseNow &- start) }
        service.callEnded(call, status)
    }
}

/// Ends a call with an error when its first message arrives.
private final class RejectedCall: GRPCCallHandler {
    private let status: GRPCStatus

    init(_ status: GRPCStatus) { self.status = status }

    func call(_ call: GRPCServerCall, received message: ByteView) { call.finish(status) }
}
