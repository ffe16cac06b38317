// LockClients.swift: clients that share a lock, and the check that it never has two owners.
//
// Each client has a lease of its own (LeaseClients.swift) and joins the queue of the lock with a key (LockQueue.swift
// in EtcdAPI). Then it asks again and again whether another key is before its own. If not, it is the owner, until it
// leaves or its lease ends:
//
//     client 1   joins   asks: owner ---------------------| can no longer rely on its lease
//     client 2       joins   asks: waits   asks: waits          asks: owner --------| leaves
//
// Each step may go to another member, and its response may be lost. The client then repeats the step.
//
// THE CHECK (Simulation-K10): when a client becomes the owner, no other client may believe that it is. Between members
// that crash, pause and lag behind, this needs three things at once: an order of all keys, reads that are current, and
// leases that do not end too early.
//
// A client joins only once. If it joined again with the same lease, its earlier request to leave could still be in the
// log of a deposed leader, and delete the new key.
//
// READ NEXT  ReferenceHistory.swift

import Bytes
import EtcdAPI
import Identifiers
import Member
import Protobuf

/// A client that wants to own the lock once.
final class LockClient {
    enum Step {
        /// The value must be different each time (Simulation-K7).
        case join(value: String)
        /// Asks which key is before its own.
        case poll(serializable: Bool)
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
        case .poll(let serializable):
            var request = queueEntry.previous
            request.serializable = serializable
            return EncodedCall(.range, request)
        case .leave: return EncodedCall(.deleteRange, DeleteRangeRequest(key: queueEntry.key))
        }
    }
}

extension Cluster {
    /// The clients whose leases are renewed. A lease that has no client yet gets one.
    func activeLockClients() -> [LockClient] {
        for lease in leases.dropFirst(lockClients.count) { lockClients.append(LockClient(lease: lease.id)) }
        return lockClients.filter { client in
            let heldLease = lease(of: client)
            let wasGranted = heldLease.aliveUntil > 0
            return client.state != .finished && heldLease.isActive && wasGranted
        }
    }

    private func lease(of client: LockClient) -> HeldLease { leases[leaseIndex(of: client.queueEntry.lease)] }

    /// Sends the next request of a client. An owner leaves only if it `isDone`.
    func advanceLockClient(_ client: LockClient, isDone: Bool, at id: MemberID) {
        let step: LockClient.Step
        switch client.state {
        case .joining: step = .join(value: "\(client.queueEntry.lease) at \(now)")
        // The deliberate bug: the member does not check whether its data is current.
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
            let response = try RangeResponse(decoding: bytes)
            let isFirstInQueue = response.kvs.isEmpty
            if isFirstInQueue { acquireLock(for: client) }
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
        // The client knows that its lease may have ended while it waited.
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
