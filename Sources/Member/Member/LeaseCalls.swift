// LeaseCalls.swift: granting, renewing and listing leases.
//
//     LeaseGrant, LeaseRevoke             become log entries, like writes
//     LeaseKeepAlive, LeaseTimeToLive     are answered by the leader, which measures the time (LeaseClock.swift)
//     LeaseLeases                         is answered from this member's data, which may be old (LeaseLists.swift)
//
// A client can connect to any member. If this member does not lead, it forwards the request to the peer port of the
// leader, in etcd's format:
//
//     client --LeaseKeepAlive 7--> follower --POST /leases--> leader
//            <-- TTL 10 ----------          <-- 200, TTL 10 --            404: there is no such lease
//
// A REQUEST WAITS while no leader is known, or the new leader has not applied all entries of earlier terms yet. A
// renewal also waits while its lease is being revoked, so that the keys are gone when the client learns that the lease
// has ended.
//
// A LEADER MAY HAVE BEEN REPLACED without knowing it, and the new leader may have revoked the lease. A leader therefore
// renews a lease only if a majority has followed it during the last election timeout. Otherwise it first confirms with
// a majority that it still leads, as for a linearizable read (LinearizableReads.swift). Any other reply needs a new
// confirmation: the next leader may already have granted the lease that this one does not know.
//
// COST     a renewal at the leader: about 0.2 us.
// IN ETCD    server/etcdserver/v3_server.go: LeaseGrant, LeaseRenew.
// READ NEXT  LeaseLists.swift
// SHOWN BY   LeaseTests, Tests/Interop/cases/scenarios/leases_and_locks.py

import Auth
import Bytes
import EtcdAPI
import Identifiers
import Leases
import MVCC
import Protobuf
import Raft
import StateMachine
import Trace
import Work

/// A request about a lease that the leader has to answer.
struct LeaseCall {
    let request: RequestID
    let name: EventSequence
    let lease: LeaseID
    /// Nil for a renewal. Otherwise the client wants to know the remaining time, and perhaps the attached keys.
    var wantsKeys: Bool?
    /// The user who must be allowed to read the keys in the response.
    var identity = Identity()
    /// The leader's commit index and its next ReadIndex request when it first examined the call (`knowsAllEntries`).
    fileprivate var needed: (index: LogIndex, confirmation: UInt64)?
    /// Whether it was forwarded to the leader and has no response yet.
    fileprivate var isForwarded = false

    init(_ lease: LeaseID, _ request: RequestID, _ name: EventSequence) {
        (self.request, self.name, self.lease) = (request, name, lease)
    }
}

struct LeaseCalls {
    /// The requests to examine again.
    fileprivate(set) var waiting: [RequestID] = []
    /// When to do that.
    fileprivate var nextAttempt: Int64 = 0
    /// How many of them, from the first one, the current attempt has not examined yet.
    fileprivate var unexamined = 0
    fileprivate(set) var forwardedCount = 0
    /// The leases whose checkpoints must be deleted before they are renewed.
    fileprivate var checkpointed: [LeaseID] = []

    fileprivate static let retryMilliseconds: Int64 = 50
    /// Each forwarded request has a connection of its own.
    fileprivate static let forwardLimit = threshold(32, atLeast: 1)

    var nextWake: Int64? { unexamined > 0 ? .atOnce : waiting.isEmpty ? nil : nextAttempt }
}

extension ServingHalf {
    // MARK: Requests

    mutating func leaseCall(
        _ method: Method, _ message: ByteView, _ id: RequestID, into output: inout Output
    ) throws(WireError) {
        let name = name(RequestReceivedOf(method: .lease, call: id.rawValue, sizeBytes: message.count))
        if method == .leaseGrant { return try grantLease(message, id, name, into: &output) }
        if method == .leaseRevoke {
            // The keys are checked when the entry is applied.
            let error = checksUsers ? state.auth.rejectionUnlessUser(identity.caller) : nil
            return try propose(.leaseRevoke, message, id, name, unless: error, into: &output)
        }
        if let error = rejection() { return reject(id, error, name: name, into: &output) }
        if method == .leaseLeases {
            _ = try LeaseLeasesRequest(decoding: message)
            return listLeases(id, name, into: &output)
        }
        if method == .leaseTimeToLive {
            let request = try LeaseTimeToLiveRequest(decoding: message)
            var call = LeaseCall(request.id, id, name)
            (call.wantsKeys, call.identity) = (request.keys, identity)
            return begin(call, into: &output)
        }
        let call = LeaseCall(try LeaseKeepAliveRequest(decoding: message).id, id, name)
        if checksUsers { checkAndBegin(call, into: &output) } else { begin(call, into: &output) }
    }

    private mutating func grantLease(
        _ message: ByteView, _ id: RequestID, _ name: EventSequence, into output: inout Output
    ) throws(WireError) {
        var request = try LeaseGrantRequest(decoding: message)
        guard hasSpace(for: Quota.leaseBytes) else { return rejectForSpace(id, name, into: &output) }
        while request.id == .none { request.id = LeaseID(rawValue: Int64(numbers.next() & UInt64(Int64.max))) }
        let command = request.encoded()
        try propose(.leaseGrant, command.view, id, name, into: &output)
    }

    // MARK: Waiting

    /// Replies if that is possible now. Otherwise, the request waits.
    mutating func begin(_ call: LeaseCall, into output: inout Output) {
        var call = call
        if serve(&call, into: &output) { return }
        // The lease must not expire while its renewal waits.
        if call.wantsKeys == nil, measuresLeases, let lease = state.leases[call.lease] {
            _ = leaseClock.renew(call.lease, until: now + lease.ttl * 1000)
        }
        if !call.isForwarded {
            guard leaseCalls.waiting.count < options.waitingRequests else {
                return reject(call.request, .tooManyRequests, name: call.name, into: &output)
            }
            if leaseCalls.waiting.isEmpty { leaseCalls.nextAttempt = now + LeaseCalls.retryMilliseconds }
            leaseCalls.waiting.append(call.request)
        }
        waiting.add(call.request, call.name, at: now, .lease(call))
    }

    /// Examines the waiting requests in the next turn, because something that they wait for may have changed.
    mutating func retryLeaseCalls() { leaseCalls.nextAttempt = now }

    /// Tries again to serve a slice of the waiting requests, and deletes the checkpoints that renewals wait for.
    mutating func serveLeaseCalls(_ consensus: inout ConsensusHalf, into output: inout Output) {
        examineLeaseCalls(into: &output)
        guard !leaseCalls.checkpointed.isEmpty else { return }
        let leases = Set(exchange(&leaseCalls.checkpointed, with: [])).sorted()
        if measuresLeases { propose(leases.map { LeaseCheckpoint(id: $0) }, &consensus, into: &output) }
    }

    private mutating func examineLeaseCalls(into output: inout Output) {
        if leaseCalls.unexamined == 0 {
            guard !leaseCalls.waiting.isEmpty, now >= leaseCalls.nextAttempt else { return }
            leaseCalls.unexamined = leaseCalls.waiting.count
            leaseCalls.nextAttempt = now + LeaseCalls.retryMilliseconds
        }
        let requests = Array(leaseCalls.waiting.prefix(min(leaseCalls.unexamined, options.work.slice)))
        leaseCalls.waiting.removeFirst(requests.count)
        leaseCalls.unexamined -= requests.count
        for id in requests {
            guard case .lease(var call)? = waiting[id]?.work else { continue }
            if serve(&call, into: &output) {
                // If the response is long, the request continues to wait, for its slices.
                if case .lease? = waiting[id]?.work { waiting.take(id) }
            } else {
                waiting.update(id, .lease(call))
                if !call.isForwarded { leaseCalls.waiting.append(id) }
            }
        }
    }

    /// Replies if that is possible now. Otherwise returns false.
    private mutating func serve(_ call: inout LeaseCall, into output: inout Output) -> Bool {
        if measuresLeases { return answer(&call, into: &output) }
        if !isLeader, raft.leader != .none, leaseCalls.forwardedCount < LeaseCalls.forwardLimit {
            forward(&call, into: &output)
        }
        return false
    }

    /// Updates the limit after a request was cancelled or has expired.
    mutating func forget(_ call: LeaseCall) { if call.isForwarded { leaseCalls.forwardedCount -= 1 } }

    // MARK: The leader

    private mutating func answer(_ call: inout LeaseCall, into output: inout Output) -> Bool {
        guard hasRecentQuorum else {
            confirmLeadership()
            return false
        }
        let found = state.leases[call.lease]
        let needsAllEntries = found == nil || call.wantsKeys != nil || !options.renewsBeforeApplying
        if needsAllEntries, !knowsAllEntries(before: &call) { return false }
        guard let lease = found else {
            reply(to: call, nil, into: &output)
            return true
        }
        if let wantsKeys = call.wantsKeys {
            if wantsKeys, turn.isOverworked {
                leaseCalls.nextAttempt = min(leaseCalls.nextAttempt, now + 1)
                return false
            }
            // Subtract 1 ms and round down to seconds, so that a new lease of 10 s has 9 s left, as in etcd.
            let left = (leaseClock.deadline(of: call.lease) ?? now) - now - 1
            var response = LeaseTimeToLiveResponse(id: call.lease, ttl: max(0, left) / 1000, grantedTTL: lease.ttl)
            if wantsKeys, lease.keyCount > options.work.slice {
                response.header = responseHeader
                let keys = LeaseKeys(of: call.lease, after: response, for: call.identity)
                read(.leaseKeys(keys), call.request, call.name, because: call.name)
                return true
            }
            let keys = wantsKeys ? state.leases.keys(of: call.lease) : []
            turn.budget.spend(8 * keys.count)
            response.keys = keys.map { ByteSlice(copying: state.store.key($0)) }.sorted { $0.view < $1.view }
            reply(to: call, response, into: &output)
            return true
        }
        guard applied >= leaseClock.lastCheckpoint else { return false }
        if lease.remaining > 0 {
            // Delete the checkpoint first, or the next leader would continue from it. The renewal waits for that entry.
            leaseCalls.checkpointed.append(call.lease)
            return false
        }
        guard leaseClock.renew(call.lease, until: now + lease.ttl * 1000) else { return false }
        leaseCounts.renewed += 1
        trace.emit(LeaseRenewed(lease: call.lease), because: call.name)
        reply(to: call, LeaseTimeToLiveResponse(ttl: lease.ttl), into: &output)
        return true
    }

    /// Whether this leader has applied every entry that was acknowledged before the call. Until then, it must neither
    /// reply that the lease does not exist, nor list its keys.
    private mutating func knowsAllEntries(before call: inout LeaseCall) -> Bool {
        let needed = call.needed ?? (raft.committed, nextConfirmation)
        call.needed = needed
        guard raft.isOnlyVoter || lastConfirmation >= needed.confirmation else {
            confirmLeadership()
            return false
        }
        return applied >= needed.index
    }

    /// Replies with the state of the lease. Nil if it does not exist, which is not an error.
    private mutating func reply(
        to call: LeaseCall, _ state: LeaseTimeToLiveResponse?, into output: inout Output
    ) {
        if checksUsers, call.wantsKeys != nil, let error = rejection(of: call, state) {
            return reject(call.request, error, name: call.name, into: &output)
        }
        let start = output.bytes.count
        if call.wantsKeys == nil {
            LeaseKeepAliveResponse(header: responseHeader, id: call.lease, ttl: state?.ttl ?? 0)
                .encode(into: &output.bytes)
        } else {
            var response = state ?? LeaseTimeToLiveResponse(id: call.lease, ttl: -1)
            response.header = responseHeader
            response.encode(into: &output.bytes)
        }
        reply(call.request, since: start, name: call.name, because: call.name, into: &output)
    }

    /// The error for a client that may not read all keys in the response.
    private func rejection(of call: LeaseCall, _ response: LeaseTimeToLiveResponse?) -> APIError? {
        if let error = state.auth.rejectionUnlessUser(call.identity.caller) { return error }
        for key in response?.keys ?? [] {
            if let error = state.auth.rejection(of: call.identity.caller, .read, key.view) { return error }
        }
        return nil
    }

    // MARK: Forwarding

    private mutating func forward(_ call: inout LeaseCall, into output: inout Output) {
        call.isForwarded = true
        leaseCalls.forwardedCount += 1
        let start = output.bytes.count
        if let keys = call.wantsKeys {
            LeaseInternalRequest(leaseTimeToLiveRequest: LeaseTimeToLiveRequest(id: call.lease, keys: keys))
                .encode(into: &output.bytes)
        } else {
            LeaseKeepAliveRequest(id: call.lease).encode(into: &output.bytes)
        }
        output.effects.append(
            .forwardLease(
                call.request, isRenewal: call.wantsKeys == nil, from: start, count: output.bytes.count - start))
    }

    mutating func leaseForwarded(
        _ request: RequestID, status: Int, body: ByteSlice, into output: inout Output
    ) {
        guard case .lease(var call)? = waiting[request]?.work, call.isForwarded else { return }
        forget(call)
        // The next waiting request can use the connection.
        leaseCalls.nextAttempt = now
        if status == 200, call.wantsKeys != nil, body.count > LeaseKeys.shortBytes,
            let keys = try? LeaseKeys(forwarded: body, for: call.identity, responseHeader)
        {
            waiting.take(request)
            return read(.leaseKeys(keys), request, call.name, because: call.name)
        }
        let response = status == 200 ? call.response(body) : nil
        if response != nil || status == 404 {
            waiting.take(request)
            reply(to: call, response, into: &output)
        } else {
            call.isForwarded = false
            waiting.update(request, .lease(call))
            leaseCalls.nextAttempt = now + LeaseCalls.retryMilliseconds
            leaseCalls.waiting.append(request)
        }
    }
}

extension LeaseCall {
    /// Decodes the leader's response. Nil if it is not valid.
    fileprivate func response(_ body: ByteSlice) -> LeaseTimeToLiveResponse? {
        if wantsKeys != nil { return (try? LeaseInternalResponse(decoding: body))?.leaseTimeToLiveResponse }
        return (try? LeaseKeepAliveResponse(decoding: body)).map { LeaseTimeToLiveResponse(ttl: $0.ttl) }
    }
}
