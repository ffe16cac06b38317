// LeaseRequests.swift: granting, renewing and listing leases.
//
//     LeaseGrant, LeaseRevoke             become log entries, like writes
//     LeaseKeepAlive, LeaseTimeToLive     are answered by the leader, which measures the time (LeaseCalls.swift)
//     LeaseLeases                         is answered from this member's data, which may be old (LeaseLists.swift)
//
// This file has what needs the data: the checks of a new request, and the keys in a response.
//
// IN ETCD    server/etcdserver/v3_server.go: LeaseGrant.
// READ NEXT  LeaseCalls.swift
// SHOWN BY   LeaseTests

import Auth
import Bytes
import EtcdAPI
import Identifiers
import Leases
import MVCC
import Protobuf
import StateMachine
import Work

struct LeaseRequests {
    // A stand-in takes both during a job (LeaseStandIn.swift).
    var calls: LeaseCalls
    var expiry = LeaseExpiry()

    init(_ options: Member.Options) { calls = LeaseCalls(options) }

    // MARK: Requests

    /// Proposes a grant or a revocation.
    static func propose(
        _ method: Member.Method, _ message: ByteView, _ call: Call, _ proposals: inout Proposals,
        _ shared: inout SharedState, into output: inout Output
    ) throws(WireError) {
        guard method == .leaseGrant else {
            // The keys are checked when the entry is applied.
            let error = shared.checksUsers ? shared.state.auth.rejectionUnlessUser(call.identity.caller) : nil
            return try proposals.queueRequest(.leaseRevoke, message, of: call, unless: error, &shared, into: &output)
        }
        var request = try LeaseGrantRequest(decoding: message)
        guard Quota.hasSpace(for: Quota.leaseBytes, shared) else {
            return Quota.reject(call, &proposals, &shared, into: &output)
        }
        while request.id == .none { request.id = LeaseID(rawValue: Int64(shared.numbers.next() & UInt64(Int64.max))) }
        proposals.queueRewritten(.leaseGrant, request, of: call, &shared, into: &output)
    }

    /// Begins a renewal, a question about a lease, or a list of all.
    mutating func begin(
        _ method: Member.Method, _ message: ByteView, _ client: Call, _ reads: inout LongReads,
        _ shared: inout SharedState, into output: inout Output
    ) throws(WireError) {
        if let error = shared.rejection() { return shared.reject(client, error, into: &output) }
        switch method {
        case .leaseLeases:
            _ = try LeaseLeasesRequest(decoding: message)
            if shared.checksUsers, let error = shared.state.auth.rejectionUnlessUser(client.identity.caller) {
                return shared.reject(client, error, into: &output)
            }
            let list = LeaseList(for: client.identity, expiry.clock, shared)
            reads.begin(list, for: client, because: client.arrival, &shared, into: &output)
        case .leaseTimeToLive:
            let request = try LeaseTimeToLiveRequest(decoding: message)
            var call = LeaseCall(request.id, for: client)
            call.wantsKeys = request.keys
            begin(call, &reads, &shared, into: &output)
        default:
            renew(
                LeaseCall(try LeaseKeepAliveRequest(decoding: message).id, for: client), &reads, &shared, into: &output)
        }
    }

    /// Renews a lease if the user may write all of its keys.
    private mutating func renew(
        _ call: LeaseCall, _ reads: inout LongReads, _ shared: inout SharedState, into output: inout Output
    ) {
        let caller = call.client.identity.caller
        guard shared.checksUsers, !shared.state.leasePermissions.surelyAllow(caller, toChange: call.lease) else {
            return begin(call, &reads, &shared, into: &output)
        }
        var error = shared.state.auth.rejectionUnlessUser(caller)
        if error == nil, shared.state.auth.rejectionUnlessRoot(caller) != nil {
            let count = shared.state.leases[call.lease]?.keyCount ?? 0
            guard count <= (shared.turn.isOverworked ? 16 : shared.options.work.slice) else {
                return reads.enqueue(LeaseRenewal(call), for: call.client, &shared)
            }
            shared.turn.budget.spend(2 * count)
            error = shared.state.rejection(of: caller, writingKeysOf: [call.lease])
        }
        if let error { return shared.reject(call.client, error, into: &output) }
        begin(call, &reads, &shared, into: &output)
    }

    // MARK: The calls for the leader

    mutating func begin(
        _ call: LeaseCall, _ reads: inout LongReads, _ shared: inout SharedState, into output: inout Output
    ) {
        calls.begin(call, LeaseFacts(shared), &expiry.clock, into: &output)
        meetNeeds(&reads, &shared, into: &output)
    }

    mutating func forwarded(
        _ id: RequestID, status: Int, body: ByteSlice, _ reads: inout LongReads, _ shared: inout SharedState,
        into output: inout Output
    ) {
        calls.forwarded(id, status: status, body: body, LeaseFacts(shared), into: &output)
        meetNeeds(&reads, &shared, into: &output)
    }

    /// Continues the waiting calls, and deletes the checkpoints that renewals wait for.
    mutating func continueCalls(
        _ proposals: inout Proposals, _ reads: inout LongReads, _ shared: inout SharedState,
        _ consensus: inout ConsensusHalf, into output: inout Output
    ) {
        guard !calls.isEmpty else { return }
        calls.examine(LeaseFacts(shared), &expiry.clock, into: &output)
        meetNeeds(&reads, &shared, into: &output)
        let deletions = calls.takeCheckpointed().map { LeaseCheckpoint(id: $0) }
        expiry.propose(deletions, &proposals, &shared, &consensus, into: &output)
    }

    mutating func retry(at now: Int64) { calls.retry(at: now) }
    mutating func cancel(_ id: RequestID) -> Call? { calls.remove(id)?.client }

    mutating func expireCalls(_ shared: borrowing SharedState, into output: inout Output) {
        if !calls.isEmpty {
            calls.expire(at: shared.now, hasLeader: shared.raft.leader != .none, shared.trace, into: &output)
        }
    }

    private mutating func meetNeeds(_ reads: inout LongReads, _ shared: inout SharedState, into output: inout Output) {
        let needs = calls.takeNeeds()
        if needs.confirmation { shared.confirmations.request() }
        for question in needs.questions {
            switch question.response {
            case nil: answer(question, &reads, &shared, into: &output)
            case .notFound: reply(to: question, nil, shared, into: &output)
            case .found(let body, _):
                if body.count > LeaseKeys.shortBytes,
                    let keys = try? LeaseKeys(forwarded: body, for: question.client.identity, shared.responseHeader)
                {
                    reads.enqueue(keys, for: question.client, &shared)
                } else {
                    reply(
                        to: question, (try? LeaseInternalResponse(decoding: body))?.leaseTimeToLiveResponse, shared,
                        into: &output)
                }
            }
        }
    }

    // MARK: Questions

    /// Answers as the leader.
    private mutating func answer(
        _ question: LeaseCall, _ reads: inout LongReads, _ shared: inout SharedState, into output: inout Output
    ) {
        guard let lease = shared.state.leases[question.lease] else {
            return reply(to: question, nil, shared, into: &output)
        }
        let wantsKeys = question.wantsKeys == true
        if wantsKeys, shared.turn.isOverworked {
            return calls.postpone(question, by: 1, LeaseFacts(shared), into: &output)
        }
        // Subtract 1 ms and round down to seconds, so that a new lease of 10 s has 9 s left, as in etcd.
        let left = (expiry.clock.deadline(of: question.lease) ?? shared.now) - shared.now - 1
        var response = LeaseTimeToLiveResponse(id: question.lease, ttl: max(0, left) / 1000, grantedTTL: lease.ttl)
        let rows =
            wantsKeys && lease.keyCount <= shared.options.work.slice ? shared.state.leases.keys(of: question.lease) : []
        let keys = rows.map { shared.state.store.key($0) }
        if wantsKeys, keys.count < lease.keyCount || keys.reduce(0, { $0 + $1.count }) > 1 << 20 {
            response.header = shared.responseHeader
            let keys = LeaseKeys(of: question.lease, after: response, for: question.client.identity)
            return reads.enqueue(keys, for: question.client, &shared)
        }
        shared.turn.budget.spend(8 * keys.count, bytes: 8 * keys.reduce(0) { $0 + $1.count })
        response.keys = keys.sorted().map { ByteSlice(copying: $0) }
        reply(to: question, response, shared, into: &output)
    }

    /// Replies with the state of the lease. Nil if it does not exist, which is not an error.
    private func reply(
        to question: LeaseCall, _ lease: LeaseTimeToLiveResponse?, _ shared: borrowing SharedState,
        into output: inout Output
    ) {
        var response = lease ?? LeaseTimeToLiveResponse(id: question.lease, ttl: -1)
        if shared.checksUsers, let error = rejection(of: question.client.identity, reading: response.keys, shared.state)
        {
            return shared.reject(question.client, error, into: &output)
        }
        response.header = shared.responseHeader
        shared.reply(to: question.client, with: response, because: question.client.arrival, into: &output)
    }

    private func rejection(of user: Identity, reading keys: [ByteSlice], _ state: borrowing StateMachine) -> APIError? {
        if let error = user.rejection(of: .leaseTimeToLive, in: state) { return error }
        if let error = state.auth.rejectionUnlessUser(user.caller) { return error }
        for key in keys {
            if let error = state.auth.rejection(of: user.caller, .read, key.view) { return error }
        }
        return nil
    }
}
