// LeaseRequests.swift: the serving half's part in lease requests.
//
// If leases are new to you, read Apply/Leases.swift first. The lessor (Lessor.swift) has their timers, but users and
// keys belong to the serving half. For each request, that half:
//
//     LeaseGrant, LeaseRevoke         proposes a log entry, as for any write, and reports the result to the lessor
//     LeaseKeepAlive                  with auth enabled, checks that the user may write all of the lease's keys
//     LeaseTimeToLive, LeaseLeases    builds the response, a piece at a time if it's large (LeaseLists.swift)
//
// Only grants and revocations start here. The lessor drives the rest (LeaseCalls.swift), and calls into this file when
// it needs users or keys.
//
// IN ETCD    server/etcdserver/v3_server.go: LeaseGrant.
// READ NEXT  LeaseLists.swift
// SHOWN BY   LeaseTests

import Apply
import Auth
import Bytes
import Containers
import EtcdAPI
import Identifiers
import MVCC
import Protobuf
import Work

extension ServingHalf {
    // MARK: Grants and revocations

    /// Proposes a LeaseGrant or LeaseRevoke request to Raft, or rejects it. From here it travels like a put, until the
    /// state machine applies it and builds the response (LeasesAndKeys.swift).
    mutating func proposeLease(_ method: Member.Method, _ message: ByteView, _ call: Call, into output: inout Output)
        throws(WireError)
    {
        guard method == .leaseGrant else {
            // A revocation only needs a valid user for now. Permissions for the lease's keys are checked when the entry
            // is applied, since more keys may be attached before then.
            let error = shared.isAuthEnabled ? shared.state.auth.rejectionUnlessUser(call.identity.caller) : nil
            return try proposals.queueRequest(.leaseRevoke, message, of: call, unless: error, &shared, into: &output)
        }
        var request = try LeaseGrantRequest(decoding: message)
        guard Quota.hasSpace(for: Quota.leaseBytes, shared) else {
            return Quota.reject(call, &proposals, &shared, into: &output)
        }

        // If the client left the ID up to us, pick a positive one before proposing, so every member grants the same ID.
        while request.id == .none { request.id = LeaseID(rawValue: Int64(shared.numbers.next() & UInt64(Int64.max))) }
        proposals.queueRewritten(.leaseGrant, request, of: call, &shared, into: &output)
    }

    /// Records the outcome of a grant or revocation entry (Applying.swift). The lessor picks it up in
    /// `noteLeaseEntries` and, on the leader, starts or stops the lease's timer.
    mutating func noteLease(in command: Command, _ outcome: StateMachine.Outcome) throws(StopReason) {
        switch (command.revokedLease, outcome) {
        case (let lease?, .applied): leaseChanges.append(.revocation(lease, at: command.index, rejection: nil))
        case (let lease?, .rejected(let error)):
            leaseChanges.append(.revocation(lease, at: command.index, rejection: error))
        case (nil, .applied):
            let id = try command.request(LeaseGrantRequest.self).id
            if let lease = shared.state.leases[id] { leaseChanges.append(.granted(id, ttl: lease.ttl)) }
        default: break
        }
    }

    // MARK: Users

    /// Authenticates a call and, for a keepalive, checks that the user may write all of the lease's keys. Returns nil
    /// if the call is allowed, or what to wait for if the check isn't finished. Throws if it's denied.
    mutating func check(_ credentials: Credentials, of call: inout LeaseCall, _ budget: inout Budget) throws(APIError)
        -> LeaseQueue.Wait?
    {
        // An unknown token isn't necessarily invalid. The client may have just logged in through another member, and
        // this one may not have applied that entry yet.
        guard let user = Admission.identify(credentials, &shared) else {
            guard call.awaitsLogin(after: shared.applied) else { throw .invalidAuthToken }
            return .login
        }
        if let error = shared.state.auth.rejectionUnlessUser(user.caller) { throw error }
        call.client.identity = user

        // A keepalive stops the lease's keys from being deleted, so it takes write permission for all of them. Usually
        // there are few enough to check in one go.
        let isRoot = shared.state.auth.rejectionUnlessRoot(user.caller) == nil
        guard call.kind == .keepAlive, !isRoot, let lease = shared.state.leases[call.lease] else { return nil }
        if lease.keyCount <= shared.options.work.turn {
            budget.spend(2 * lease.keyCount)
            if let error = shared.state.rejection(of: user.caller, writingKeysOf: [call.lease]) { throw error }
            return nil
        }

        // Checking a huge lease would stall the event loop, so we do one slice per attempt and record in the call where
        // to resume.
        var keys = LeaseCheck(lease: call.lease, access: .write, identity: user, nextKey: call.nextKey)
        var slice = shared.turn.slice
        defer { budget.spend(slice.spent) }
        do throws(StoreError) {
            if try keys.runSlice(shared, &slice) == .finished { return nil }
        } catch {
            guard case .rejected(let rejection) = error else { throw .corrupt }
            throw rejection
        }
        call.nextKey = keys.nextKey
        return .turn
    }

    // MARK: TimeToLive and list requests

    /// Answers a TimeToLive or list request, from the leader's response if it was forwarded and otherwise from this
    /// member's data. A large response is finished later, in slices.
    mutating func answer(_ call: LeaseCall, _ clock: LeaseClock, _ budget: inout Budget, into output: inout Output) {
        let client = call.client
        budget.spend(Cost.request)
        switch call.response {
        case nil where call.kind == .list:
            let list = LeaseList(for: client.identity, clock, shared)
            slicedReads.begin(list, for: client, because: client.arrival, &shared, into: &output)
        case nil: answerAsLeader(call, clock, &budget, into: &output)
        case .notFound: reply(to: call, nil, into: &output)
        case .found(let body, _):
            if body.count > LeaseKeys.shortBytes,
                let keys = try? LeaseKeys(forwarded: body, for: client.identity, shared.responseHeader)
            {
                return slicedReads.enqueue(keys, for: client, &shared)
            }
            reply(to: call, try? LeaseInternalResponse(decoding: body).leaseTimeToLiveResponse, into: &output)
        }
    }

    /// Answers a TimeToLive request from the leader's own clock. The call must have passed `readBarrier`.
    private mutating func answerAsLeader(
        _ call: LeaseCall, _ clock: LeaseClock, _ budget: inout Budget, into output: inout Output
    ) {
        guard let lease = shared.state.leases[call.lease] else { return reply(to: call, nil, into: &output) }

        // Subtract 1 ms and round down to whole seconds, so a fresh 10 s lease reports 9 s left, as it does in etcd.
        let left = (clock.deadline(of: call.lease) ?? shared.now) - shared.now - 1
        var response = LeaseTimeToLiveResponse(
            header: shared.responseHeader, id: call.lease, ttl: max(0, left) / 1000, grantedTTL: lease.ttl)
        guard call.kind == .timeToLive(listsKeys: true) else { return reply(to: call, response, into: &output) }

        // The client wants the keys too. If there aren't many and they fit in 1 MiB, sort and send them right away.
        // Otherwise list them in slices, so other requests can run in between.
        if lease.keyCount <= shared.options.work.slice {
            let keys = shared.state.leases.keys(of: call.lease).map { shared.state.store.key($0) }
            let byteCount = keys.reduce(0) { $0 + $1.count }
            if byteCount <= 1 << 20 {
                budget.spend(8 * keys.count, bytes: 8 * byteCount)
                response.keys = keys.sorted().map { ByteSlice(copying: $0) }
                return reply(to: call, response, into: &output)
            }
        }
        let keys = LeaseKeys(of: call.lease, after: response, for: call.client.identity, &shared.state.store)
        slicedReads.enqueue(keys, for: call.client, &shared)
    }

    /// Sends a TimeToLive response, provided the user may read the keys in it. Pass nil if the lease doesn't exist,
    /// which is reported as a TTL of -1 rather than an error.
    private func reply(to call: LeaseCall, _ lease: LeaseTimeToLiveResponse?, into output: inout Output) {
        var response = lease ?? LeaseTimeToLiveResponse(id: call.lease, ttl: -1)
        if shared.isAuthEnabled, let error = rejection(of: call.client.identity, reading: response.keys) {
            return shared.reject(call.client, error, into: &output)
        }
        response.header = shared.responseHeader
        shared.reply(to: call.client, with: response, because: call.client.arrival, into: &output)
    }

    private func rejection(of user: Identity, reading keys: [ByteSlice]) -> APIError? {
        if let error = user.rejection(of: .leaseTimeToLive, in: shared.state) { return error }
        if let error = shared.state.auth.rejectionUnlessUser(user.caller) { return error }
        for key in keys {
            if let error = shared.state.auth.rejection(of: user.caller, .read, key.view) { return error }
        }
        return nil
    }
}
