// LeaseCalls.swift: how a renewal or a question about leases is served.
//
// Only the leader knows the time of a lease, but a client can connect to any member. A follower checks the user, and
// then forwards the call to the peer port of the leader, in etcd's format:
//
//     client --LeaseKeepAlive 7--> follower --POST /leases--> leader
//            <-- TTL 10 ----------          <-- 200, TTL 10 --            404: there is no such lease
//
// A CALL WAITS while no leader is known, or the new leader has not applied all entries of earlier terms yet. A renewal
// also waits while its lease is being revoked, so that the keys are gone when the client learns that the lease has
// ended. `serve` says what a call waits for, and is called again from its beginning afterwards.
//
// A LEADER MAY HAVE BEEN REPLACED without knowing it, and the new leader may have revoked the lease. A leader therefore
// renews a lease only if a majority has followed it during the last election timeout. Otherwise it first asks a
// majority, as for a linearizable read (Raft/Reads.swift). It always asks before it reports the time of a lease, or that
// there is no such lease: the next leader may already have granted it. The list of all leases is an exception. As in
// etcd, each member answers that from its own data.
//
// COST     a renewal at the leader: a few lookups.
// IN ETCD    server/etcdserver/v3_server.go: LeaseRenew, LeaseTimeToLive.
// READ NEXT  LeaseQueue.swift
// SHOWN BY   LeaseTests, Tests/Processes/Cluster/test_leases_and_locks.py

import Auth
package import Bytes
import EtcdAPI
import Identifiers
import Leases
import MVCC
import Protobuf
import Trace
import Work

/// A renewal or a question, and how far it has come.
struct LeaseCall {
    enum Kind: Equatable {
        case renewal
        case timeToLive(listsKeys: Bool)
        /// A list of all leases.
        case list
    }

    enum Outcome {
        case answered
        case waits(for: LeaseQueue.Wait)
    }

    enum LeaderResponse {
        case notFound
        /// A valid `LeaseInternalResponse`, and the leader's revision if it lists keys. etcd sends no revision.
        case found(ByteSlice, at: Revision)
    }

    let kind: Kind
    let lease: LeaseID
    var client: Call
    /// Whether a follower has sent it, after checking its user.
    fileprivate let isForwarded: Bool
    /// Nil once the user has been checked.
    var credentials: Credentials?
    /// The user may write all keys of the lease before this one.
    var nextKey = ByteSlice()
    /// When the call times out.
    fileprivate var deadline: Int64
    /// Whether it is a renewal that has arrived in time (Member-L3).
    var keepsLeaseAlive = false
    /// The leader's commit index and its next confirmation when it first examined the call (`readBarrier`).
    fileprivate var needed: (index: LogIndex, confirmation: Int)?
    /// The response to a forwarded question.
    fileprivate(set) var response: LeaderResponse?

    init(
        _ method: Member.Method, _ message: ByteView, of client: Call, from credentials: Credentials, until time: Int64
    )
        throws(WireError)
    {
        switch method {
        case .leaseKeepAlive:
            lease = try LeaseKeepAliveRequest(decoding: message).id
            kind = .renewal
        case .leaseTimeToLive:
            let request = try LeaseTimeToLiveRequest(decoding: message)
            lease = request.id
            kind = .timeToLive(listsKeys: request.keys)
        case .leaseLeases:
            _ = try LeaseLeasesRequest(decoding: message)
            lease = .none
            kind = .list
        default: preconditionFailure("this is not a call for the lessor")
        }
        self.client = client
        self.credentials = credentials
        isForwarded = credentials.isServer
        deadline = time
    }

    /// Whether its token names a login after this entry. Any client can invent such a token.
    func awaitsLogin(after index: LogIndex) -> Bool { credentials?.login ?? .zero > index }
}

extension Member {
    /// Responds to the call, or returns what it has to wait for.
    mutating func serve(_ call: inout LeaseCall, _ state: AppliedLeases, into output: inout Output) throws(APIError)
        -> LeaseCall.Outcome
    {
        // The time of a job does not count for a renewal, because a timeout would let its lease expire.
        if call.kind == .renewal, isBusyWithJob, !call.awaitsLogin(after: committed) {
            call.deadline = now + options.requestMilliseconds
        }
        if now >= call.deadline {
            if call.awaitsLogin(after: state.applied) { throw .invalidAuthToken }
            throw leader == .none ? .noLeader : .timeout
        }
        if let wait = try checkUser(of: &call, state) { return .waits(for: wait) }
        if call.kind == .list || call.response != nil { return answer(call, state, into: &output) }
        guard isLeader else {
            if leader == .none { return .waits(for: .election) }
            return .waits(for: .connection(forRenewals: call.kind == .renewal))
        }
        guard lessor.expiry.isRunning(for: consensus.status) else { return .waits(for: .leaseTakeover) }
        if call.kind == .renewal { return try renew(&call, state, into: &output) }
        if let wait = readBarrier(for: &call, state, into: &output) { return .waits(for: wait) }
        return answer(call, state, into: &output)
    }

    private mutating func checkUser(of call: inout LeaseCall, _ state: AppliedLeases) throws(APIError)
        -> LeaseQueue.Wait?
    {
        guard let credentials = call.credentials else { return nil }
        let wasChecked = call.isForwarded && call.kind == .renewal
        if state.authRevision != nil, !wasChecked {
            guard !isBusyWithJob else { return .job }
            if let wait = try servingIfAvailable?.check(credentials, of: &call, &lessor.budget) { return wait }
        }
        // If the grant is not applied yet, the keys of the lease have to be checked in the next attempt.
        if call.kind != .renewal || state.leases.contains(call.lease) { call.credentials = nil }
        return nil
    }

    /// Lets the serving half answer a question. It checks the user's permissions for the keys, and these must not be
    /// older than the leader's list of keys (Member-C3).
    private mutating func answer(_ question: LeaseCall, _ state: AppliedLeases, into output: inout Output)
        -> LeaseCall.Outcome
    {
        guard !isBusy else { return .waits(for: .job) }
        if state.authRevision != nil, case .found(_, let revision)? = question.response, revision > state.revision {
            return .waits(for: .apply)
        }
        servingIfAvailable?.answer(question, lessor.expiry.clock, &lessor.budget, into: &output)
        return .answered
    }

    // MARK: The leader

    private mutating func renew(_ call: inout LeaseCall, _ state: AppliedLeases, into output: inout Output)
        throws(APIError) -> LeaseCall.Outcome
    {
        let lease = state.leases[call.lease]
        // The TTL starts again even if the reply has to wait.
        var wait: LeaseQueue.Wait?
        if let lease, !lessor.expiry.renew(call.lease, lease, at: now, applied: state.applied) { wait = .revocation }
        if lease == nil || lessor.expiry.mayBeRevoked(call.lease, consensus.status) || !options.renewsBeforeApplying {
            wait = readBarrier(for: &call, state, into: &output) ?? wait
        }
        // A follower needs its connections for other renewals. It will try this one again.
        if wait != nil, isBusyWithJob, call.isForwarded { throw .tooManyRequests }
        if let wait { return .waits(for: wait) }
        guard consensus.hasRecentMajority(into: &output) else { return .waits(for: .quorum) }
        if lease != nil {
            lessor.expiry.countRenewal()
            trace.emit(LeaseRenewed(lease: call.lease), because: call.client.arrival)
        }
        reply(to: call, ttl: lease?.ttl ?? 0, state, into: &output)
        return .answered
    }

    /// Returns what the call must wait for until this leader has applied every entry that was acknowledged before the
    /// call. Until then, it must neither reply that the lease does not exist, nor list its keys.
    private mutating func readBarrier(for call: inout LeaseCall, _ state: AppliedLeases, into output: inout Output)
        -> LeaseQueue.Wait?
    {
        let needed = call.needed ?? (committed, consensus.nextConfirmation)
        call.needed = needed
        guard consensus.status.isOnlyVoter || consensus.status.lastConfirmation >= needed.confirmation else {
            consensus.confirmLeadership(into: &output)
            return .quorum
        }
        return state.applied >= needed.index ? nil : .apply
    }

    /// A TTL of 0 means that the lease does not exist, which is not an error.
    private func reply(to renewal: LeaseCall, ttl: Int64, _ state: AppliedLeases, into output: inout Output) {
        let start = output.bytes.count
        let header = HeaderFields(cluster: cluster, member: id, term: term).response(at: state.revision)
        LeaseKeepAliveResponse(header: header, id: renewal.lease, ttl: ttl).encode(into: &output.bytes)
        let size = output.bytes.count - start
        trace.emit(
            RequestCompleted(request: renewal.client.arrival, revision: state.revision, code: 0, sizeBytes: size),
            because: renewal.client.arrival)
        output.reply(renewal.client.id, since: start)
    }

    // MARK: A follower

    /// Sends calls to the leader while connections are free.
    mutating func forwardLeaseCalls(into output: inout Output) {
        lessor.queue.follow(leader)
        for _ in 0..<options.work.turn {
            guard let call = lessor.queue.takeForLeader(at: now) else { return }
            guard leader != .none, !isLeader, now < call.deadline else {
                lessor.queue.freeConnection(of: call.client.id)
                lessor.queue.add(call, waitingFor: .turn)
                continue
            }
            output.effects.append(.forwardLease(call.client.id, isRenewal: call.kind == .renewal, body: call.forLeader))
            lessor.queue.add(call, waitingFor: .leaderResponse)
        }
    }

    /// Reports the leader's HTTP response to a forwarded call. `status` is 0 if no response came.
    package mutating func leaseForwarded(_ id: RequestID, status: Int, body: ByteSlice, into output: inout Output) {
        guard !hasFailed else { return }
        if status != 0 { lessor.queue.noteResponse(to: id, at: now) }
        lessor.queue.freeConnection(of: id)
        guard var call = lessor.queue.take(id) else { return }
        if let ttl = call.ttl(in: body, status: status) {
            return reply(to: call, ttl: ttl, appliedLeases, into: &output)
        }
        call.response = call.answer(in: body, status: status)
        lessor.queue.add(call, waitingFor: call.response == nil ? .retry : .turn)
    }
}

extension LeaseCall {
    /// The body of the request to the leader.
    fileprivate var forLeader: ByteSlice {
        guard case .timeToLive(let listsKeys) = kind else { return LeaseKeepAliveRequest(id: lease).encoded() }
        return LeaseInternalRequest(leaseTimeToLiveRequest: LeaseTimeToLiveRequest(id: lease, keys: listsKeys))
            .encoded()
    }

    /// Nil unless the leader has answered a renewal.
    fileprivate func ttl(in body: ByteSlice, status: Int) -> Int64? {
        guard kind == .renewal else { return nil }
        if status == 404 { return 0 }
        return status == 200 ? try? LeaseKeepAliveResponse(decoding: body).ttl : nil
    }

    /// Nil unless the leader has answered a question.
    fileprivate func answer(in body: ByteSlice, status: Int) -> LeaderResponse? {
        guard case .timeToLive(let listsKeys) = kind else { return nil }
        if status == 404 { return .notFound }
        guard status == 200, let lease = try? LeaseInternalResponse.View(decoding: body.view).leaseTimeToLiveResponse
        else { return nil }
        guard listsKeys, let revision = lease.header?.revision else { return .found(body, at: .zero) }
        return .found(body, at: revision)
    }
}
