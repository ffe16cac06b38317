// V2Write.swift: runs one v2 write, retrying if it conflicts with another.
//
//     look up --> decide --> grant a lease, once --> guarded transaction --> respond
//        ^           |                                      |
//        +-----------+-- rejected, but on old data          |
//        +--------------------------------------------------+-- the guard has failed
//
// The first lookup reads local data, which may be stale. That's safe, because the transaction's guard rechecks it when
// the write is applied (GuardedWrite.swift). A rejection has no guard, so we confirm it with a linearizable lookup.
// Otherwise a client could be told that a key doesn't exist just after creating it through another member.
//
// Each member queues writes to the same path, since all but one would fail their guards if they ran concurrently. At
// most one per member then competes for a node, however many clients there are. Unconditional sets of a file don't
// conflict with each other, so they skip the queue.
//
// READ NEXT  V2Compactor.swift

internal import Bytes
import Containers
internal import EtcdAPI
internal import EtcdServer
internal import Files
internal import GRPC
internal import HTTP
internal import Identifiers
internal import Member
internal import Protobuf
internal import ServerSettings
internal import V2API

final class V2Write {
    /// An estimate for the key and the metadata of a node.
    private static let overheadBytes = 512

    private let request: KeyRequest
    private let call: V2Call
    private var server: EtcdServer { call.server }
    /// No attempt begins after this time, in milliseconds of `now`.
    private let deadline: Int64
    /// The lease for the node's TTL, which retries reuse. The expiration is in nanoseconds since 1970.
    private var lease: (id: LeaseID, expiration: Int64)?
    /// Whether an earlier attempt failed its guard or outlived its lease.
    private var hasConflicted = false
    /// Whether an attempt was rejected because of the NOSPACE alarm.
    private var isFull = false
    /// The bytes to release in `V2Compactor`.
    private var reservedBytes = 0

    init(_ request: KeyRequest, for call: V2Call) {
        self.request = request
        self.call = call
        deadline = call.server.now + Int64(call.server.settings.requestMilliseconds)
    }

    /// Starts the write, or queues it behind another one to the same path.
    func begin() {
        guard !request.isUnconditionalSet else { return reserveSpaceAndRun() }
        guard call.service.waitingWrites[request.path] == nil else {
            call.service.waitingWrites[request.path]?.append(self)
            return
        }
        call.service.waitingWrites[request.path] = Queue()
        reserveSpaceAndRun()
    }

    private func reserveSpaceAndRun() {
        // A deletion must not wait for space, because it may be what frees some.
        guard let compactor = call.service.compactor, !request.action.removes else { return lookUp(isLocal: true) }
        let bytes = request.value.count + Self.overheadBytes
        compactor.reserve(bytes, until: deadline) { [self] in
            reservedBytes = bytes
            if server.now < deadline { lookUp(isLocal: true) } else { fail(APIError.timeout.status) }
        }
    }

    /// Releases our reserved space and starts the next write to this path, skipping any that are abandoned or overdue.
    private func end() {
        if reservedBytes > 0 { call.service.compactor?.release(reservedBytes) }
        guard !request.isUnconditionalSet else { return }
        while let next = call.service.waitingWrites[request.path]?.popFirst() {
            if next.call.exchange.isEnded { continue }
            if server.now < next.deadline { return next.reserveSpaceAndRun() }
            next.call.fail(APIError.timeout.status)
        }
        call.service.waitingWrites[request.path] = nil
    }

    /// Starts an attempt: reads the nodes along the path, validates the write, and commits or rejects it.
    private func lookUp(isLocal: Bool) {
        callMember(.txn, NodeLookup.reading(for: request, isLocal: isLocal)) { [self] reply in
            let lookup = NodeLookup(request.path, reply.decoded(as: TxnResponse.self))
            do throws(KeyError) {
                commit(try NodeChange(request, after: lookup))
            } catch {
                // Confirm the rejection with a linearizable lookup. That's unnecessary after a conflict, because this
                // member has then applied an entry that was proposed after the request arrived.
                if isLocal, !hasConflicted { return lookUp(isLocal: false) }
                revoke(lease?.id)
                respond(isLong: reply.isLong || request.previousValue.count > InternalReply.longBytes) {
                    error.response(at: lookup.index)
                }
            }
        }
    }

    /// Submits the guarded transaction, first granting a lease if the node has a TTL. Retries if the guard fails.
    private func commit(_ validated: NodeChange) {
        var change = validated
        if let ttl = request.ttl, !request.action.removes {
            guard let lease else { return grantLease(ttl, for: change) }
            change.node.lease = lease.id
            change.node.expiration = lease.expiration
        }
        callMember(.txn, change.transaction(isRetry: hasConflicted, isFull: isFull)) { [self, change] reply in
            guard let event = change.event(after: reply.decoded(as: TxnResponse.self)) else { return retry() }
            // Each lease belongs to one version of one node, so the previous version's is no longer needed.
            revoke(event.previous?.lease)
            let bytes = (event.node.value?.count ?? 0) + (event.previous?.value?.count ?? 0)
            respond(isLong: bytes > InternalReply.longBytes) { [request] in
                event.response(omittingNodes: request.omitsNodes, at: SystemClock.wallNanoseconds)
            }
        }
    }

    private func retry() {
        hasConflicted = true
        guard server.now >= deadline else { return lookUp(isLocal: true) }
        revoke(lease?.id)
        fail(APIError.timeout.status)
    }

    // MARK: Leases

    private func grantLease(_ ttl: Int64, for change: NodeChange) {
        callMember(.leaseGrant, LeaseGrantRequest(ttl: ttl)) { [self] reply in
            let granted = reply.decoded(as: LeaseGrantResponse.self)
            lease = (granted.id, SystemClock.wallNanoseconds + granted.ttl * 1_000_000_000)
            commit(change)
        }
    }

    /// Revokes a lease that has no key attached. If this fails, the lease will still expire.
    private func revoke(_ id: LeaseID?) {
        guard let id, id != .none else { return }
        server.callMember(.leaseRevoke, LeaseRevokeRequest(id: id), as: call.credentials, for: call.exchange.connection)
        { _ in
        }
    }

    // MARK: Calls and responses

    /// Calls the member with the client's credentials. On an error, retries or fails the write without calling `done`.
    private func callMember(
        _ method: Member.Method, _ message: some WireMessage, then done: @escaping (InternalReply) -> Void
    ) {
        server.callMember(method, message, as: call.credentials, for: call.exchange.connection) { [self] result in
            switch result {
            case .success(let reply): done(reply)
            case .failure(let status) where status.message == APIError.leaseNotFound.rawValue:
                // The attempts have taken longer than the TTL.
                lease = nil
                retry()
            case .failure(let status)
            where status.message == APIError.noSpace.rawValue && request.action.removes && !isFull:
                // A full database rejects puts, so retry the deletion without the put that records its action.
                isFull = true
                lookUp(isLocal: true)
            case .failure(let status):
                // After most errors the transaction may still be applied, so it is not repeated and its lease is kept.
                if status.code == .invalidArgument { revoke(lease?.id) }
                fail(status)
            }
        }
    }

    private func fail(_ status: GRPCStatus) {
        call.fail(status)
        end()
    }

    private func respond(isLong: Bool, _ response: @escaping @Sendable () -> V2Response) {
        server.convert(isLong: isLong, for: call.exchange.connection, response) { [self] in
            call.respond(to: request, with: $0)
        }
        end()
    }
}
