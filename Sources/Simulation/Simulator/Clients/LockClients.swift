// LockClients.swift: simulated clients that compete for a lock, and the check that it never has two owners.
//
// An etcd lock is a queue of keys (LockQueue.swift). A client joins the queue by creating a key attached to its lease
// (LeaseClients.swift), then polls until there's no key ahead of its own. At that point it owns the lock, until it
// deletes the key or its lease expires:
//
//     client 1   join   poll: owner ----------------------| lease expires
//     client 2       join   poll: wait     poll: wait           poll: owner --------| leave
//
// Each request may go to a different member. If the response is lost, the client retries.
//
// When a client acquires the lock, no other client may still believe it's the owner (Simulation-K10). This tests three
// guarantees at once: all members order the keys the same way, reads aren't stale, and leases don't expire early.
//
// A client never rejoins after leaving. It would get the same key, and a delayed request to leave, still sitting in a
// deposed leader's log, could delete it.
//
// READ NEXT  ReferenceHistory.swift

import Bytes
import EtcdAPI
import Identifiers
import Member
import Protobuf

/// A client that acquires the lock once and then releases it.
final class LockClient {
    /// A request in the locking protocol.
    enum Step {
        /// Creates the client's key. Each attempt needs a unique value, or it could look like a request that was
        /// applied twice (Simulation-K7).
        case join(value: String)
        /// Checks the client's position in the queue.
        case poll(serializable: Bool)
        /// Deletes the client's key.
        case leave
    }

    /// The client's progress as far as it knows. It goes through these states in order.
    enum State { case joining, waiting, owner, leaving, finished }

    /// The client's key in the queue, along with its lease.
    var queueEntry: LeaderKey
    var state = State.joining

    init(lease: LeaseID) { queueEntry = LeaderKey(in: ByteSlice(utf8: "lock"), of: lease) }

    /// Returns the API call that performs a step.
    func call(for step: Step) -> EncodedCall {
        switch step {
        case .join(let value): return EncodedCall(.txn, queueEntry.join(ByteSlice(utf8: value)))
        case .poll(serializable: false): return EncodedCall(.txn, queueEntry.checkPosition)
        case .poll(serializable: true):
            var request = queueEntry.predecessor
            request.serializable = true
            return EncodedCall(.txn, TxnRequest(success: [RequestOp(request: .requestRange(request))]))
        case .leave: return EncodedCall(.deleteRange, DeleteRangeRequest(key: queueEntry.key))
        }
    }
}

extension Cluster {
    /// Creates a lock client for each new lease, then returns the unfinished clients whose leases have been granted and
    /// are still being renewed.
    func activeLockClients() -> [LockClient] {
        for lease in leases.dropFirst(lockClients.count) { lockClients.append(LockClient(lease: lease.id)) }
        return lockClients.filter { client in
            let heldLease = lease(of: client)
            let wasGranted = heldLease.aliveUntil > 0
            return client.state != .finished && heldLease.isActive && wasGranted
        }
    }

    private func lease(of client: LockClient) -> HeldLease { leases[leaseIndex(of: client.queueEntry.lease)] }

    /// Sends a client's next request to member `id`. An owner keeps the lock unless `isDone` is true.
    func advanceLockClient(_ client: LockClient, isDone: Bool, at id: MemberID) {
        let step: LockClient.Step
        switch client.state {
        case .joining: step = .join(value: "\(client.queueEntry.lease) at \(now)")
        // With a deliberate bug for tests, the client only looks for a predecessor, in a queue that may be stale.
        case .waiting: step = .poll(serializable: settings.flaws.contains(.asksForLockLocally))
        case .owner where !isDone, .finished: return
        case .owner, .leaving:
            step = .leave
            client.state = .leaving
        }
        sendRequest(.lock(client, step), of: id)
    }

    /// Updates a client's state with the response to one of its steps. Returns the response header.
    func receiveLockResponse(
        _ bytes: ByteView, to step: LockClient.Step, of client: LockClient
    ) throws(WireError) -> ResponseHeader? {
        switch step {
        case .join:
            let response = try TxnResponse(decoding: bytes)

            // If the client retried, another attempt's response may have arrived first.
            if client.state == .joining {
                client.queueEntry.joined(response)
                client.state = .waiting
            }
            return response.header
        case .poll:
            let response = try TxnResponse(decoding: bytes)
            if case .first = QueuePosition(response) { acquireLock(for: client) }
            return response.header
        case .leave:
            client.state = .finished
            // The client needs its lease only for the lock.
            leases[leaseIndex(of: client.queueEntry.lease)].isActive = false
            return try DeleteRangeResponse(decoding: bytes).header
        }
    }

    /// Makes a waiting client the owner, and checks that it's the only one (Simulation-K10).
    private func acquireLock(for client: LockClient) {
        // If the client's lease may have expired since the read, its key may be gone, so it can't claim the lock.
        guard client.state == .waiting, now < lease(of: client).aliveUntil else { return }
        client.state = .owner
        counts[.locks] += 1

        // Likewise, an earlier owner only believes it holds the lock for as long as its lease is guaranteed.
        for other in lockClients where other !== client && other.state == .owner {
            guard now < lease(of: other).aliveUntil else { continue }
            fail(
                .locksHaveOneOwner,
                "at \(now) ms the client of lease \(client.queueEntry.lease) got the lock, although that of lease "
                    + "\(other.queueEntry.lease) can rely on it until \(lease(of: other).aliveUntil) ms")
        }
    }
}
