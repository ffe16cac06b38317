// RecipeCall.swift: builds locks and elections out of ordinary API calls.
//
// Neither Raft nor the store knows what a lock is. Locks and elections are recipes: sequences of KV, Watch and Lease
// calls that line clients up in a queue of keys (EtcdAPI/LockQueue.swift). A client could make these calls itself, but
// here the server does it on the client's behalf.
//
// Each step is an in-process gRPC call, handled as if it had come over the network (GRPC/LocalCall.swift). The queue is
// replicated like any other keys, so clients can compete for the same lock through different members. If a unary step
// fails, the client gets its error message with the code Unknown, as in etcd.
//
// Start with `enqueue` and `waitUntilFirst`, which are the algorithm. The rest is the machinery for running steps.
//
// READ NEXT  Withdrawal.swift
// SHOWN BY  Tests/Processes/Cluster/test_lock_handover.py, test_leases_and_locks.py

internal import Bytes
internal import EtcdAPI
internal import EventLoop
internal import GRPC
internal import HTTP2Session
internal import Identifiers
internal import Protobuf
internal import Work

/// A call to the Lock or Election service, which runs its recipe one step at a time.
final class RecipeCall: GRPCCallHandler {
    typealias Recipe = (RecipeCall, ByteView) throws(WireError) -> Void

    /// What a step costs against the event loop's work budget. It's set so that at most a hundred steps start per turn
    /// (one loop iteration), because their Raft entries will later be applied together.
    private static let stepWork = 4 * Cost.request
    /// The TTL of the lease that we grant for a client that doesn't supply one.
    static let defaultLeaseSeconds: Int64 = 60

    let call: GRPCServerCall
    let server: EtcdServer
    private let recipe: Recipe
    /// The step in progress.
    private var step: LocalCall?
    /// Starts the next step. It's kept here while it waits for a later turn, so `callEnded` can drop it.
    private var nextStep: (() -> Void)?
    /// The client's key, from when it has joined the queue until we reply. We withdraw it if the call ends first.
    private var queued: LeaderKey?
    /// The key that was just ahead of the client's when we last looked.
    private var ahead: LeaderKey?
    /// Joins the queue again, at the back.
    private var rejoin: (() -> Void)?
    /// The lease that we've granted for a client that didn't bring one, until we reply.
    private var grantedLease: LeaseID?
    /// The client's user, once a step has shown that its credentials are valid. Nil while auth is disabled.
    private(set) var user: ByteSlice?

    init(_ call: GRPCServerCall, of server: EtcdServer, _ recipe: @escaping Recipe) {
        self.call = call
        self.server = server
        self.recipe = recipe
    }

    func call(_ call: GRPCServerCall, received message: ByteView) {
        do throws(WireError) { try recipe(self, message) } catch { call.finish(.malformed(error)) }
    }

    /// Tells the current step that the client has caught up, so a watch can send more events.
    func callDrained(_ call: GRPCServerCall) { step?.drained() }

    func callEnded(_ call: GRPCServerCall, _ status: GRPCStatus) {
        step?.cancel()
        step = nil
        nextStep = nil
        rejoin = nil

        // If we haven't replied, the client has given up or a step has failed, so take its key out of the queue.
        if let lease = grantedLease {
            revoke(lease)
        } else if let key = queued {
            withdraw(key, behind: ahead)
        }
    }

    func fail(_ text: String) { call.finish(GRPCStatus(.unknown, text)) }

    // MARK: Steps

    /// Makes a unary call and passes the response to `done`. If it fails, the client's call fails too.
    func perform<Request: UnaryRequest>(_ request: Request, then done: @escaping (Request.Response) -> Void) {
        attempt(request) { [self] result in
            switch result {
            case .success(let response): done(response)
            case .failure(let status): fail(status.message)
            }
        }
    }

    /// Makes a unary call and passes its result to `done`. Unlike `perform`, this doesn't involve the client.
    func attempt<Request: UnaryRequest>(
        _ request: Request, then done: @escaping (Result<Request.Response, GRPCStatus>) -> Void
    ) {
        var response = Request.Response()
        begin(Request.path, sending: request.encoded(), isUnary: true) { message in
            response = (try? Request.Response(decoding: message)) ?? response
        } ended: { status in
            done(status.code == .ok ? .success(response) : .failure(status))
        }
    }

    /// Watches `range` until `receive` returns true for an event, then calls `done`. It also calls `done` if a
    /// compaction cancels the watcher, so the caller can't assume that the event happened.
    func watch(
        _ range: KeyRange, from revision: Revision, until receive: @escaping (ResponseHeader?, Event) -> Bool,
        then done: @escaping () -> Void
    ) {
        var isDone = false
        let create = WatchCreateRequest(key: range.key, rangeEnd: range.end, startRevision: revision)
        let request = WatchRequest(requestUnion: .createRequest(create)).encoded()
        begin("/etcdserverpb.Watch/Watch", sending: request, isUnary: false) { [self] message in
            guard !isDone, let response = try? WatchResponse(decoding: message) else { return }

            // After a compaction, reading again gets us a revision that we can watch from. Any other reason, such as a
            // connection that has used up its watcher memory, would still apply, and we'd retry in a busy loop.
            if response.canceled, response.compactRevision == .zero {
                isDone = true
                return fail(response.cancelReason)
            }
            isDone = response.canceled || response.events.contains { receive(response.header, $0) }
            guard isDone else {
                // The member stops sending events when too many are unread, so we have to report these as read. Do it
                // now if nothing is waiting to go to the client. Otherwise `callDrained` will do it later.
                if call.outgoingBytes == 0 { step?.drained() }
                return
            }
            step?.cancel()
            step = nil
            done()
        } ended: { [self] status in
            // Pass the status on unchanged. If this member is shutting down, it tells the client to fail over.
            if !isDone { call.finish(status) }
        }
    }

    /// Starts a step, either now or in a later turn if the event loop is busy.
    private func begin(
        _ path: String, sending request: ByteSlice, isUnary: Bool, received: @escaping (ByteView) -> Void,
        ended: @escaping (GRPCStatus) -> Void
    ) {
        // Run the step with the client's credentials, so a recipe can only touch keys that the client has access to.
        let head = call.metadata
        let credentials = [
            ("token", head["token"]), ("authorization", head["authorization"]),
            ("grpcgateway-accept", head["grpcgateway-accept"]),
        ].compactMap { name, value in value.map { (name, $0.lossyText) } }
        nextStep = { [self] in
            step = LocalCall(path, of: server.grpc, for: call.exchange, metadata: credentials, received: received) {
                [self] status in
                // A client can wait for longer than its token lasts, so once the token has been accepted, later steps
                // run as its user instead. A lease grant doesn't count, since it also accepts an outdated signed token.
                if status.code == .ok, path != LeaseGrantRequest.path { user = step?.user }

                // Break the reference cycle between us and the step. After the last step, nothing else would.
                step = nil
                ended(status)
            }
            step?.user = user
            step?.send(request.view)
            if isUnary { step?.finishSending() }
        }

        // One step's response starts the next step in the same turn. With thousands of clients in a queue, that chain
        // could block the event loop for a second, so we let the loop defer steps once its budget is spent. It keeps
        // each owner's work in order, and all recipes name the server as their owner so they can't overtake each other.
        server.loop.admit(for: server) { [self] in
            server.loop.count(work: Self.stepWork)
            nextStep.take()?()
        }
    }

    // MARK: The queue

    /// Adds the client's key to the queue `name`, unless its lease already has one there. `done` receives the key, its
    /// stored value and the response header.
    func enqueue(
        _ name: ByteSlice, _ lease: LeaseID, _ value: ByteSlice,
        then done: @escaping (LeaderKey, ByteSlice, ResponseHeader?) -> Void
    ) {
        // The key needs a lease, or a crashed client would block the queue forever. If the client didn't bring one,
        // grant one. We don't keep it alive.
        guard lease != .none else {
            return perform(LeaseGrantRequest(ttl: Self.defaultLeaseSeconds)) { [self] granted in
                grantedLease = granted.id
                enqueue(name, granted.id, value, then: done)
            }
        }

        // Create the key, or read it if it exists, in one transaction. Its create revision is its position in the
        // queue, and all members agree on that. The key is named after the lease, so a client that retries with the
        // same lease after a lost response doesn't end up waiting behind itself.
        var clientKey = LeaderKey(in: name, of: lease)
        perform(clientKey.join(value)) { [self] response in
            let storedValue = clientKey.joined(response)
            queued = clientKey
            rejoin = { [self] in enqueue(name, lease, value, then: done) }
            done(clientKey, storedValue ?? value, response.header)
        }
    }

    /// Waits until `clientKey` is the oldest key in the queue, and passes `done` the header of the read that showed it.
    /// If the key has been deleted, it joins again or fails the call with `goneError`.
    func waitUntilFirst(
        _ clientKey: LeaderKey, orFailWith goneError: String, then done: @escaping (ResponseHeader?) -> Void
    ) {
        perform(clientKey.checkPosition) { [self] response in
            switch QueuePosition(response) {
            case .first: done(response.header)
            case .gone(let neverOwnedLock):
                // The cleanup after an earlier call with the same lease may have deleted the key, so join again. But if
                // the client may have got the lock and released it through another call, it doesn't want it again.
                queued = nil
                if neverOwnedLock { rejoin?() } else { fail(goneError) }
            case .behind(let predecessor):
                ahead = LeaderKey(predecessor, in: clientKey.name)

                // Wait for that key to be deleted. If everyone watched the holder instead, each unlock would wake them
                // all (a thundering herd). The watch starts at the revision right after our read. Otherwise we could
                // miss a delete that came in between, and wait forever.
                watch(KeyRange(key: predecessor.key), from: response.header?.revision.next ?? .zero) { _, event in
                    event.type == .delete
                } then: { [self] in
                    waitUntilFirst(clientKey, orFailWith: goneError, then: done)
                }
            }
        }
    }

    /// Ends the call successfully, leaving the client's key in the queue.
    func reply(_ response: some WireMessage) {
        queued = nil
        grantedLease = nil
        call.reply(response)
    }
}
