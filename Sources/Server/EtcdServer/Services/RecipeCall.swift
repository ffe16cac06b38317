// RecipeCall.swift: locks and elections, which consist of ordinary calls.
//
// The clients wait in a queue of keys (EtcdAPI/LockQueue.swift). Here, the server does the work for them.
//
// A RECIPE is a sequence of calls to KV, Watch and Lease. The server makes them for the client, as if they came over
// the network (GRPC/LocalCall.swift), which is why the member needs no code for locks, and a client can use any server
// of the cluster. If one of the calls fails, the client receives its error message, with the code Unknown, as from
// etcd.
//
// READ NEXT  LockService.swift
// SHOWN BY  Tests/Processes/Cluster/test_leases_and_locks.py

internal import Bytes
internal import EtcdAPI
internal import EventLoop
internal import GRPC
internal import HTTP2Session
internal import Identifiers
internal import Protobuf
internal import Work

/// One call of the services Lock and Election.
final class RecipeCall: GRPCCallHandler {
    typealias Recipe = (RecipeCall, ByteView) throws(WireError) -> Void

    /// Lets at most a hundred steps begin in a turn, because their entries are later applied together.
    private static let stepWork = 4 * Cost.request

    let call: GRPCServerCall
    private let server: EtcdServer
    private let recipe: Recipe
    /// The call of the recipe that is in progress.
    private var step: LocalCall?
    /// Begins the next step, which may have to wait for a later turn.
    private var nextStep: (() -> Void)?
    /// The client's key while it waits. It is deleted if the client gives up.
    private var queued: LeaderKey?

    init(_ call: GRPCServerCall, of server: EtcdServer, _ recipe: @escaping Recipe) {
        self.call = call
        self.server = server
        self.recipe = recipe
    }

    func call(_ call: GRPCServerCall, received message: ByteView) {
        do throws(WireError) { try recipe(self, message) } catch { call.finish(.malformed(error)) }
    }

    /// The client has received everything, so the recipe can produce more.
    func callDrained(_ call: GRPCServerCall) { step?.drained() }

    func callEnded(_ call: GRPCServerCall, _ status: GRPCStatus) {
        step?.cancel()
        (step, nextStep) = (nil, nil)
        guard let key = queued else { return }
        queued = nil
        ask(key.ifUnchanged(.requestDeleteRange(DeleteRangeRequest(key: key.key)))) { _ in }
    }

    func fail(_ text: String) { call.finish(GRPCStatus(.unknown, text)) }

    // MARK: Steps

    /// Makes a unary call. If it fails, the client's call ends.
    func ask<Request: UnaryRequest>(_ request: Request, then done: @escaping (Request.Response) -> Void) {
        var response = Request.Response()
        begin(Request.path, sending: request.encoded(), isUnary: true) { message in
            response = (try? Request.Response(decoding: message)) ?? response
        } ended: { [self] status in
            if status.code == .ok { done(response) } else { fail(status.message) }
        }
    }

    /// Watches keys until `receive` returns true for an event. `done` is also called if the server ends the watch, for
    /// example because of a compaction.
    func watch(
        _ range: KeyRange, from revision: Revision, until receive: @escaping (ResponseHeader?, Event) -> Bool,
        then done: @escaping () -> Void
    ) {
        var isDone = false
        let create = WatchCreateRequest(key: range.key, rangeEnd: range.end, startRevision: revision)
        let request = WatchRequest(requestUnion: .createRequest(create)).encoded()
        begin("/etcdserverpb.Watch/Watch", sending: request, isUnary: false) { [self] message in
            guard !isDone, let response = try? WatchResponse(decoding: message) else { return }
            isDone = response.canceled || response.events.contains { receive(response.header, $0) }
            guard isDone else {
                // After some unread events, the member sends no more. If nothing waits for the client, they count as
                // read. Otherwise, `callDrained` follows.
                if call.outgoingBytes == 0 { step?.drained() }
                return
            }
            step?.cancel()
            step = nil
            done()
        } ended: { [self] status in
            // The status of a member that shuts down tells the client to continue at another one.
            if !isDone { call.finish(status) }
        }
    }

    private func begin(
        _ path: String, sending request: ByteSlice, isUnary: Bool, received: @escaping (ByteView) -> Void,
        ended: @escaping (GRPCStatus) -> Void
    ) {
        // The steps need the permissions of the client.
        let head = call.metadata
        let credentials = [
            ("token", head["token"]), ("authorization", head["authorization"]),
            ("grpcgateway-accept", head["grpcgateway-accept"]),
        ].compactMap { name, value in value.map { (name, $0.lossyText) } }
        nextStep = { [self] in
            step = LocalCall(path, of: server.grpc, for: call.exchange, metadata: credentials, received: received) {
                [self] status in
                // The step refers to this object. After the last step, nothing else would end this reference cycle.
                step = nil
                ended(status)
            }
            step?.send(request.view)
            if isUnary { step?.finishSending() }
        }
        // The response to one step starts the next, in the same turn. With thousands of clients in one queue, that
        // chain would continue for a second. All recipes have the same owner here, so that they keep their order.
        server.loop.admit(for: server) { [self] in
            server.loop.count(work: Self.stepWork)
            nextStep.take()?()
        }
    }

    // MARK: The queue

    /// Creates the client's key in the queue `name`, unless its lease has one already. `done` receives the key, its
    /// value and the header of the response. Without a lease, a new one of 60 seconds is used, which is not renewed.
    func enqueue(
        _ name: ByteSlice, _ lease: LeaseID, _ value: ByteSlice,
        then done: @escaping (LeaderKey, ByteSlice, ResponseHeader?) -> Void
    ) {
        guard lease != .none else {
            return ask(LeaseGrantRequest(ttl: 60)) { [self] in enqueue(name, $0.id, value, then: done) }
        }
        var own = LeaderKey(in: name, of: lease)
        ask(own.join(value)) { [self] response in
            let stored = own.joined(response)
            queued = own
            done(own, stored ?? value, response.header)
        }
    }

    /// Waits until no earlier key is left in the queue. Passes true to `done` if it had to wait.
    func waitForTurn(_ own: LeaderKey, hasWaited: Bool = false, then done: @escaping (Bool) -> Void) {
        ask(own.previous) { [self] response in
            guard let previous = response.kvs.first, let revision = response.header?.revision else {
                return done(hasWaited)
            }
            watch(KeyRange(key: previous.key), from: revision.next) {
                $1.type == .delete
            } then: { [self] in
                waitForTurn(own, hasWaited: true, then: done)
            }
        }
    }

    /// Sends the response of a successful call. The client's key is kept, although the call ends.
    func reply(_ response: some WireMessage) {
        queued = nil
        call.reply(response)
    }
}
