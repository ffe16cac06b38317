// LeaseCalls.swift: serving keepalive, TimeToLive and lease list requests.
//
// A keepalive restarts a lease's countdown, and TimeToLive asks how much of it is left. Only the leader has the timers,
// but a client can connect to any member. A follower therefore checks the user and forwards the call over HTTP:
//
//     client --LeaseKeepAlive 7--> follower --POST /leases--> leader
//            <-- TTL 10 ----------          <-- 200, TTL 10 --            or 404 if there's no such lease
//
// A forwarded keepalive goes through `serveLeaseCall` on both members:
//
//     follower   `serveLeaseCall` queues it, `forwardLeaseCalls` emits an effect, and PeerMessages.swift sends the POST
//     leader     PeerRoutes.swift turns the POST back into a keepalive, and `serveLeaseCall` passes it to `renew`
//     follower   `receivedLeaseResponse` receives the leader's response and answers the client
//
// These calls don't go through the Raft log, so they need their own protection against a stale leader, one that has
// been replaced without knowing it. The check depends on the response:
//
//     a successful keepalive          a quorum must have confirmed the leader within the last election timeout
//     TimeToLive, "no such lease"     a quorum must confirm it after the call arrives (ReadIndex, Raft/Reads.swift)
//     the list of all leases          none: as in etcd, each member answers from its own data
//
// A call often can't finish right away. It may need an election, a quorum's confirmation or an entry that hasn't been
// applied yet. `serveLeaseCall` then returns the reason as a `LeaseQueue.Wait`, and the call is queued. Each retry runs
// `serveLeaseCall` from the top, so the call picks up anything that changed while it waited, such as the leader.
//
// COST     a few lookups per keepalive on the leader.
// IN ETCD    server/etcdserver/v3_server.go: LeaseRenew, LeaseTimeToLive.
// READ NEXT  LeaseQueue.swift
// SHOWN BY   LeaseTests, Tests/Processes/Cluster/test_leases_and_locks.py

import Apply
import Auth
package import Bytes
import EtcdAPI
import Identifiers
import MVCC
import Protobuf
import Trace
import Work

/// A keepalive, TimeToLive or list request, along with the progress it keeps between attempts.
struct LeaseCall {
    enum Kind: Equatable {
        /// A keepalive.
        case keepAlive
        case timeToLive(listsKeys: Bool)
        /// A list of all leases.
        case list
    }

    enum Outcome {
        case answered
        case waits(for: LeaseQueue.Wait)
    }

    /// The leader's response to a forwarded TimeToLive request.
    enum LeaderResponse {
        case notFound
        /// A valid encoded `LeaseInternalResponse` and the revision at which the leader listed the keys. The revision
        /// is zero if no keys were requested or the leader runs etcd, which doesn't send one.
        case found(ByteSlice, at: Revision)
    }

    let kind: Kind
    let lease: LeaseID
    var client: Call
    /// Whether the call came from a follower, which has already checked the user. We can tell because PeerRoutes.swift
    /// submits such calls with the server's own token. Always false unless `needsCredentials` was true on arrival.
    fileprivate let isForwarded: Bool
    /// Nil once the user has been checked.
    var credentials: Credentials?
    /// Where a keepalive's permission check resumes. The user may write all of the lease's keys before this one.
    var nextKey = ByteSlice()
    /// When the call arrived, and when it times out.
    let waitingSince: Int64
    fileprivate var deadline: Int64
    /// Whether this is a keepalive that arrived in time, so its lease mustn't expire while it waits (Member-L3).
    var blocksExpiry = false
    /// The index to apply, and the number of the leadership confirmation round to wait for. Set by `readBarrier`.
    fileprivate var barrier: (index: LogIndex, confirmation: Int)?
    /// Set on a follower once the leader has answered this TimeToLive request.
    fileprivate(set) var response: LeaderResponse?

    init(
        _ method: Member.Method, _ message: ByteView, of client: Call, from credentials: Credentials,
        during time: Range<Int64>
    )
        throws(WireError)
    {
        switch method {
        case .leaseKeepAlive:
            lease = try LeaseKeepAliveRequest(decoding: message).id
            kind = .keepAlive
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
        waitingSince = time.lowerBound
        deadline = time.upperBound
    }

    /// Whether the call's auth token claims to come from a login entry after `index`. Logins go through the Raft log,
    /// so we can't tell a real token from a forged one until we've applied that entry (Callers.swift).
    func awaitsLogin(after index: LogIndex) -> Bool { credentials?.login ?? .zero > index }
}

extension Member {
    /// Responds to the call, or returns what it has to wait for before the next attempt.
    mutating func serveLeaseCall(_ call: inout LeaseCall, _ state: AppliedLeases, into output: inout Output)
        throws(APIError)
        -> LeaseCall.Outcome
    {
        // Keep pushing back a keepalive's timeout during a background job (Job.swift), because dropping the call could
        // let its lease expire. A token whose login isn't committed may be forged, so it gets no extension.
        if call.kind == .keepAlive, isBusyWithJob, !call.awaitsLogin(after: committed) {
            call.deadline = now + options.requestMilliseconds
        }
        if now >= call.deadline {
            if call.awaitsLogin(after: state.applied) { throw .invalidAuthToken }
            throw leader == .none ? .noLeader : .timeout
        }

        // Check the user on the member the client connected to, since a forwarded call doesn't carry its credentials.
        // As in etcd, the check only covers the keys this member has applied. A lagging follower can therefore let a
        // user renew a lease without permission for its newest keys, or for any of them if it hasn't seen the grant.
        if let wait = try checkUser(of: &call, state) { return .waits(for: wait) }

        // Any member can list the leases or relay a response it got from the leader. Everything else needs the timers,
        // so a follower queues the call for forwarding.
        if call.kind == .list || call.response != nil { return answer(call, state, into: &output) }
        guard isLeader else {
            if leader == .none { return .waits(for: .election) }
            return .waits(for: .connection(forRenewals: call.kind == .keepAlive))
        }

        // This member is the leader. If it's new, it first has to apply all entries from earlier terms and start a
        // timer for every lease (LeaseExpiry.swift).
        guard lessor.expiry.isRunning(for: consensus.status) else { return .waits(for: .leaseTakeover) }
        if call.kind == .keepAlive { return try renew(&call, state, into: &output) }

        // That leaves TimeToLive, which is served as a linearizable read. A stale leader could otherwise report a lease
        // that its successor has revoked, or miss one that it has granted.
        if let wait = readBarrier(for: &call, state, into: &output) { return .waits(for: wait) }
        return answer(call, state, into: &output)
    }

    /// Authenticates a call and checks a keepalive's permissions. Returns what to wait for, or nil if it may proceed.
    private mutating func checkUser(of call: inout LeaseCall, _ state: AppliedLeases) throws(APIError)
        -> LeaseQueue.Wait?
    {
        guard let credentials = call.credentials else { return nil }

        // Users and keys belong to the serving half, which is unavailable during a job. A forwarded keepalive doesn't
        // need them, because the follower has done the check.
        let wasChecked = call.isForwarded && call.kind == .keepAlive
        if state.authRevision != nil, !wasChecked {
            guard !isBusyWithJob else { return .job }
            if let wait = try servingIfAvailable?.check(credentials, of: &call, &lessor.budget) { return wait }
        }

        // Drop the credentials so later attempts skip the check, unless this is a keepalive for an unknown lease. Its
        // grant may not have been applied here yet, so the next attempt may find keys to check.
        if call.kind != .keepAlive || state.leases.contains(call.lease) { call.credentials = nil }
        return nil
    }

    /// Hands a TimeToLive or list request to the serving half, which checks read permissions and responds.
    private mutating func answer(_ call: LeaseCall, _ state: AppliedLeases, into output: inout Output)
        -> LeaseCall.Outcome
    {
        guard !isBusy else { return .waits(for: .job) }

        // The leader may have listed the keys at a revision this follower hasn't reached. Catch up first, because a
        // read must never see data newer than the permissions it's checked against (Member-C3). Otherwise a user who
        // just lost access could see keys that were added afterward. This applies even if auth is disabled here, since
        // one of the missing entries may enable it.
        if case .found(_, let revision)? = call.response, revision > state.revision {
            return .waits(for: .apply)
        }
        servingIfAvailable?.answer(call, lessor.expiry.clock, &lessor.budget, into: &output)
        return .answered
    }

    // MARK: The leader

    /// Serves a keepalive on the leader.
    private mutating func renew(_ call: inout LeaseCall, _ state: AppliedLeases, into output: inout Output)
        throws(APIError) -> LeaseCall.Outcome
    {
        let lease = state.leases[call.lease]

        // Restart the TTL now, even if the response has to wait, since extending a lease is always safe. If it's too
        // late and the lease is being revoked, wait for that entry, so the keys are gone by the time the client hears
        // that the lease has ended. A pending checkpoint makes us wait in the same way.
        var wait: LeaseQueue.Wait?
        if let lease { wait = lessor.expiry.renew(call.lease, lease, at: now, applied: state.applied) }

        // Usually we can answer from the state we've applied. In two cases we first have to be sure it's current:
        //
        // - The lease is unknown. An unapplied entry or a newer leader may have granted it, and "no such lease" would
        //   make the client give it up.
        // - Its revocation may be committed, so a follower may already have told a client that it's gone.
        //
        // Turning off `renewsBeforeApplying`, which is on by default, makes every keepalive take this slower path.
        if lease == nil || lessor.expiry.mayBeRevoked(call.lease, consensus.status) || !options.renewsBeforeApplying {
            wait = readBarrier(for: &call, state, into: &output) ?? wait
        }

        // A job can take a long time, and a forwarded keepalive would tie up a connection that the follower needs for
        // other leases. Reject it instead, and the follower will retry.
        if wait != nil, isBusyWithJob, call.isForwarded { throw .tooManyRequests }
        if let wait { return .waits(for: wait) }

        // A partitioned leader mustn't keep renewing a lease that its successor is about to revoke. A confirmation
        // within the last election timeout is enough, because a new leader adds that much to every lease
        // (LeaseClock.swift). If there isn't one, `checkOrRequestQuorum` also asks the followers for it.
        guard consensus.checkOrRequestQuorum(into: &output) else { return .waits(for: .quorum) }
        if lease != nil {
            lessor.expiry.countRenewal()
            trace.emit(LeaseRenewed(lease: call.lease), because: call.client.arrival)
        }
        reply(to: call, ttl: lease?.ttl ?? 0, state, into: &output)
        return .answered
    }

    /// Returns nil once this leader has applied every write that was acknowledged before the call arrived, and
    /// otherwise what to wait for. Until then, it must neither report that a lease doesn't exist nor list its keys.
    private mutating func readBarrier(for call: inout LeaseCall, _ state: AppliedLeases, into output: inout Output)
        -> LeaseQueue.Wait?
    {
        // This is ReadIndex (Raft thesis, section 6.4). First, record the commit index. We only do that once, or on a
        // busy cluster each retry would move the target.
        let barrier = call.barrier ?? (committed, consensus.nextConfirmation)
        call.barrier = barrier

        // Next, have a quorum confirm that this member is still the leader, so no one else can have committed more. A
        // round that was already in flight doesn't count, because its responses may predate the call.
        guard consensus.status.isOnlyVoter || consensus.status.lastConfirmation >= barrier.confirmation else {
            consensus.confirmLeadership(into: &output)
            return .quorum
        }

        // Finally, wait for the state machine to reach the recorded index.
        return state.applied >= barrier.index ? nil : .apply
    }

    /// Responds to a keepalive. A missing lease is reported as a TTL of 0 rather than an error.
    private func reply(to keepAlive: LeaseCall, ttl: Int64, _ state: AppliedLeases, into output: inout Output) {
        let start = output.bytes.count
        let header = HeaderFields(cluster: cluster, member: id, term: term).response(at: state.revision)
        LeaseKeepAliveResponse(header: header, id: keepAlive.lease, ttl: ttl).encode(into: &output.bytes)
        let size = output.bytes.count - start
        trace.emit(
            RequestCompleted(request: keepAlive.client.arrival, revision: state.revision, code: 0, sizeBytes: size),
            because: keepAlive.client.arrival)
        output.reply(keepAlive.client.id, since: start)
    }

    // MARK: Forwarding from a follower

    private static let connectionDelay =
        "it cannot open more connections to the leader. Make sure the open-file limit (`ulimit -Hn`) is at least "
        + "10400 on every member, or use longer TTLs"

    /// Forwards queued calls to the leader for as long as there are free connections.
    mutating func forwardLeaseCalls(into output: inout Output) {
        lessor.queue.follow(leader)
        for _ in 0..<options.work.turn {
            guard let call = lessor.queue.takeForLeader(at: now) else { return }
            if lessor.queue.lacksConnections { warnIfDelayed(call, because: Self.connectionDelay, into: &output) }

            // While the call waited for a connection, it may have timed out, or this member may have lost its leader or
            // been elected itself. Send it back through `serveLeaseCall`, which handles all three.
            guard leader != .none, !isLeader, now < call.deadline else {
                lessor.queue.freeConnection(of: call.client.id)
                lessor.queue.add(call, waitingFor: .turn)
                continue
            }
            output.effects.append(
                .forwardLease(call.client.id, isRenewal: call.kind == .keepAlive, body: call.forLeader))
            lessor.queue.add(call, waitingFor: .leaderResponse)
        }
    }

    /// Handles the leader's HTTP response to a forwarded call. `status` is 0 if there was no response.
    package mutating func receivedLeaseResponse(
        _ id: RequestID, status: Int, body: ByteSlice, into output: inout Output
    ) {
        guard !hasFailed else { return }
        if status != 0 { lessor.queue.noteResponse(to: id, at: now) }
        lessor.queue.freeConnection(of: id)
        guard var call = lessor.queue.take(id) else { return }

        // A keepalive's result can go straight to the client.
        if let ttl = call.ttl(in: body, status: status) {
            return reply(to: call, ttl: ttl, appliedLeases, into: &output)
        }

        // A TimeToLive result goes back through `serveLeaseCall`, since the user may not be allowed to read its keys.
        // Anything else means forwarding failed. Both kinds of call are safe to repeat, so we retry until the call
        // times out.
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

    /// Decodes the leader's response to a keepalive. Returns nil if forwarding failed or this is another kind of call.
    fileprivate func ttl(in body: ByteSlice, status: Int) -> Int64? {
        guard kind == .keepAlive else { return nil }
        if status == 404 { return 0 }
        return status == 200 ? try? LeaseKeepAliveResponse(decoding: body).ttl : nil
    }

    /// Decodes the leader's TimeToLive response. Returns nil if forwarding failed or this is another kind of call.
    fileprivate func answer(in body: ByteSlice, status: Int) -> LeaderResponse? {
        guard case .timeToLive(let listsKeys) = kind else { return nil }
        if status == 404 { return .notFound }
        guard status == 200, let lease = try? LeaseInternalResponse.View(decoding: body.view).leaseTimeToLiveResponse
        else { return nil }
        guard listsKeys, let revision = lease.header?.revision else { return .found(body, at: .zero) }
        return .found(body, at: revision)
    }
}
