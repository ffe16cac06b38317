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

    enum State { case outside, waiting, owner, leaving, gone }

    var ticket: LeaderKey
    var state = State.outside

    init(lease: LeaseID) { ticket = LeaderKey(in: ByteSlice(utf8: "lock"), of: lease) }

    func message(_ step: Step) -> (method: Member.Method, bytes: ByteSlice) {
        switch step {
        case .join(let value): return (.txn, ticket.join(ByteSlice(utf8: value)).encoded())
        case .poll(let serializable):
            var request = ticket.previous
            request.serializable = serializable
            return (.range, request.encoded())
        case .leave: return (.deleteRange, DeleteRangeRequest(key: ticket.key).encoded())
        }
    }
}

extension Cluster {
    /// The clients whose leases are renewed. A lease that has no client yet gets one.
    func activeLockClients() -> [LockClient] {
        for lease in leases.dropFirst(lockClients.count) { lockClients.append(LockClient(lease: lease.id)) }
        return lockClients.filter { $0.state != .gone && lease(of: $0).isActive && lease(of: $0).aliveUntil > 0 }
    }

    private func lease(of client: LockClient) -> HeldLease { leases[Int(client.ticket.lease.rawValue) - 1] }

    /// Sends the next request of a client. An owner leaves only if it `isDone`.
    func advanceLockClient(_ client: LockClient, isDone: Bool, at id: MemberID) {
        let step: LockClient.Step
        switch client.state {
        case .outside: step = .join(value: "\(client.ticket.lease) at \(now)")
        // The deliberate bug: the member does not check whether its data is current.
        case .waiting: step = .poll(serializable: settings.flaws.contains(.asksForLockLocally))
        case .owner where !isDone, .gone: return
        case .owner, .leaving:
            step = .leave
            client.state = .leaving
        }
        sendRequest(.lock(client, step), of: id)
    }

    /// Receives the response to a step. Returns its revision.
    func receive(_ bytes: ByteView, _ client: LockClient, _ step: LockClient.Step) throws(WireError) -> ResponseHeader?
    {
        switch step {
        case .join:
            let response = try TxnResponse(decoding: bytes)
            // The client may have repeated this step and received the other response before.
            if client.state == .outside {
                client.ticket.joined(response)
                client.state = .waiting
            }
            return response.header
        case .poll:
            let response = try RangeResponse(decoding: bytes)
            if response.kvs.isEmpty { own(client) }
            return response.header
        case .leave:
            client.state = .gone
            // The client needs its lease only for the lock.
            leases[Int(client.ticket.lease.rawValue) - 1].isActive = false
            return try DeleteRangeResponse(decoding: bytes).header
        }
    }

    /// Simulation-K10.
    private func own(_ client: LockClient) {
        // The client knows that its lease may have ended while it waited.
        guard client.state == .waiting, now < lease(of: client).aliveUntil else { return }
        client.state = .owner
        counts[.locks] += 1
        for other in lockClients where other !== client && other.state == .owner && now < lease(of: other).aliveUntil {
            fail(
                .locksHaveOneOwner,
                "at \(now) ms the client of lease \(client.ticket.lease) got the lock, although that of lease "
                    + "\(other.ticket.lease) can rely on it until \(lease(of: other).aliveUntil) ms")
        }
    }
}
