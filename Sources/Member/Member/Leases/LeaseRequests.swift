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
import Raft
import StateMachine
import Trace
import Work

extension ServingHalf {
    // MARK: Requests

    mutating func leaseCall(
        _ method: Method, _ message: ByteView, _ id: RequestID, into output: inout Output
    ) throws(WireError) {
        let arrival = recordArrival(RequestReceivedOf(method: .lease, call: id.rawValue, sizeBytes: message.count))
        if method == .leaseGrant { return try grantLease(message, id, arrival, into: &output) }
        if method == .leaseRevoke {
            // The keys are checked when the entry is applied.
            let error = checksUsers ? state.auth.rejectionUnlessUser(identity.caller) : nil
            return try queueRequest(.leaseRevoke, message, id, arrival, unless: error, into: &output)
        }
        if let error = rejection() { return reject(id, error, arrival: arrival, into: &output) }
        if method == .leaseLeases {
            _ = try LeaseLeasesRequest(decoding: message)
            return listLeases(id, arrival, into: &output)
        }
        if method == .leaseTimeToLive {
            let request = try LeaseTimeToLiveRequest(decoding: message)
            var call = LeaseCall(request.id, id, arrival)
            (call.wantsKeys, call.identity) = (request.keys, identity)
            return begin(call, into: &output)
        }
        let call = LeaseCall(try LeaseKeepAliveRequest(decoding: message).id, id, arrival)
        let isAllowed = !checksUsers || state.leasePermissions.surelyAllow(identity.caller, toChange: call.lease)
        if isAllowed { begin(call, into: &output) } else { checkAndBegin(call, into: &output) }
    }

    private mutating func grantLease(
        _ message: ByteView, _ id: RequestID, _ arrival: EventSequence, into output: inout Output
    ) throws(WireError) {
        var request = try LeaseGrantRequest(decoding: message)
        guard hasSpace(for: Quota.leaseBytes) else { return rejectForSpace(id, arrival, into: &output) }
        while request.id == .none { request.id = LeaseID(rawValue: Int64(numbers.next() & UInt64(Int64.max))) }
        let command = request.encoded()
        try queueRequest(.leaseGrant, command.view, id, arrival, into: &output)
    }

    // MARK: The calls for the leader

    var leaseFacts: LeaseFacts {
        LeaseFacts(
            now: now, raft: raft, header: header, trace: trace, confirmations: confirmations, leases: state.leases,
            applied: applied, revision: state.store.revision, checksUsers: checksUsers)
    }

    mutating func begin(_ call: LeaseCall, into output: inout Output) {
        leaseCalls.begin(call, leaseFacts, &leaseClock, into: &output)
        meetNeedsOfLeaseCalls(into: &output)
    }

    mutating func leaseForwarded(_ id: RequestID, status: Int, body: ByteSlice, into output: inout Output) {
        leaseCalls.forwarded(id, status: status, body: body, leaseFacts, into: &output)
        meetNeedsOfLeaseCalls(into: &output)
    }

    /// Continues the waiting calls, and deletes the checkpoints that renewals wait for.
    mutating func serveLeaseCalls(_ consensus: inout ConsensusHalf, into output: inout Output) {
        guard !leaseCalls.isEmpty else { return }
        leaseCalls.examine(leaseFacts, &leaseClock, into: &output)
        meetNeedsOfLeaseCalls(into: &output)
        let leases = leaseCalls.takeCheckpointed()
        if measuresLeases { proposeCheckpoints(leases.map { LeaseCheckpoint(id: $0) }, &consensus, into: &output) }
    }

    private mutating func meetNeedsOfLeaseCalls(into output: inout Output) {
        let needs = leaseCalls.takeNeeds()
        if needs.confirmation { confirmLeadership() }
        for question in needs.questions {
            switch question.response {
            case nil: answer(question, into: &output)
            case .notFound: reply(to: question, nil, into: &output)
            case .found(let body, _): passOn(body, to: question, into: &output)
            }
        }
    }

    // MARK: Questions

    /// Answers as the leader.
    private mutating func answer(_ question: LeaseCall, into output: inout Output) {
        guard let lease = state.leases[question.lease] else { return reply(to: question, nil, into: &output) }
        let wantsKeys = question.wantsKeys == true
        if wantsKeys, turn.isOverworked { return leaseCalls.postpone(question, by: 1, leaseFacts, into: &output) }
        // Subtract 1 ms and round down to seconds, so that a new lease of 10 s has 9 s left, as in etcd.
        let left = (leaseClock.deadline(of: question.lease) ?? now) - now - 1
        var response = LeaseTimeToLiveResponse(id: question.lease, ttl: max(0, left) / 1000, grantedTTL: lease.ttl)
        if wantsKeys, lease.keyCount > options.work.slice {
            response.header = responseHeader
            let keys = LeaseKeys(of: question.lease, after: response, for: question.identity)
            return read(.leaseKeys(keys), question.request, question.arrival, because: question.arrival)
        }
        let keys = wantsKeys ? state.leases.keys(of: question.lease) : []
        turn.budget.spend(8 * keys.count)
        response.keys = keys.map { ByteSlice(copying: state.store.key($0)) }.sorted { $0.view < $1.view }
        reply(to: question, response, into: &output)
    }

    /// Answers with the response of the leader.
    private mutating func passOn(_ body: ByteSlice, to question: LeaseCall, into output: inout Output) {
        if body.count > LeaseKeys.shortBytes,
            let keys = try? LeaseKeys(forwarded: body, for: question.identity, responseHeader)
        {
            return read(.leaseKeys(keys), question.request, question.arrival, because: question.arrival)
        }
        reply(to: question, (try? LeaseInternalResponse(decoding: body))?.leaseTimeToLiveResponse, into: &output)
    }

    /// Replies with the state of the lease. Nil if it does not exist, which is not an error.
    private mutating func reply(to question: LeaseCall, _ state: LeaseTimeToLiveResponse?, into output: inout Output) {
        if checksUsers, let error = rejection(of: question, state) {
            return reject(question.request, error, arrival: question.arrival, into: &output)
        }
        let start = output.bytes.count
        var response = state ?? LeaseTimeToLiveResponse(id: question.lease, ttl: -1)
        response.header = responseHeader
        response.encode(into: &output.bytes)
        reply(question.request, since: start, arrival: question.arrival, because: question.arrival, into: &output)
    }

    /// The error for a client that may not read all keys in the response.
    private func rejection(of question: LeaseCall, _ response: LeaseTimeToLiveResponse?) -> APIError? {
        let user = question.identity
        if let error = rejection(ofWaiting: .leaseTimeToLive, by: user) { return error }
        if let error = state.auth.rejectionUnlessUser(user.caller) { return error }
        for key in response?.keys ?? [] {
            if let error = state.auth.rejection(of: user.caller, .read, key.view) { return error }
        }
        return nil
    }
}
