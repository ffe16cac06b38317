// LeaseQueue.swift: fair queuing for pending lease calls.
//
// A single stream can send a million keepalives per second, but a follower can only forward a few thousand. With one
// first-in, first-out queue, that stream would delay everyone else's keepalives until their leases expired. Instead,
// each client connection gets its own queue and we serve them round-robin. When too many calls are pending, we only
// reject clients that have used up their equal share.
//
// Each call is queued with its reason for waiting, a `Wait`, which determines when it resumes:
//
//     waiting for                          resumes
//     turn                                 as soon as the lessor has budget again
//     election, leaseTakeover, quorum,     when something changes that might unblock it, or after at most 50 ms.
//     apply, login, revocation, job,       These are the "blocked" calls, and they're all retried together
//     checkpoint, retry
//     connection                           when a connection to the leader is free. Keepalives and TimeToLive
//                                          requests get 32 each, and keepalives get more on a high-latency link
//     leaderResponse                       when the leader responds or forwarding fails. A keepalive also resumes
//                                          if the leader changes
//
// On a first read, `Wait`, `add` and `retryBlocked` are enough.
//
// READ NEXT  LeaseRequests.swift
// SHOWN BY   LeaseTests

import Containers
import Identifiers
import Work

/// The keepalive, TimeToLive and list requests that are waiting on this member.
struct LeaseQueue {
    /// Why a call can't finish yet.
    enum Wait {
        /// The call could continue, but this turn's budget is spent or other calls are ahead of it.
        case turn
        /// No leader is known.
        case election
        /// This member was just elected, and hasn't taken over the lease timers yet.
        case leaseTakeover
        /// A quorum has to confirm that this member is still the leader.
        case quorum
        /// This member has yet to apply entries that the response depends on.
        case apply
        /// The client's token comes from a login that this member hasn't applied yet.
        case login
        /// The lease is being revoked.
        case revocation
        /// A checkpoint entry has to be applied first (`LeaseExpiry.renew`).
        case checkpoint
        /// The serving half is busy with a background job, or with the inputs that queued up during one.
        case job
        /// Forwarding to the leader failed, so the call waits for the next round of retries.
        case retry
        /// The call needs a free connection to the leader. A leader that's busy with a job answers keepalives but holds
        /// on to TimeToLive requests, so keepalives have a separate pool that those can't exhaust.
        case connection(forRenewals: Bool)
        /// The call has been forwarded.
        case leaderResponse
    }

    /// The member state that blocked calls depend on. When any of it changes, they're worth retrying.
    struct RetryTrigger: Equatable {
        private let applied: LogIndex
        private let leader: MemberID
        private let confirmations: Int
        private let isBusy: Bool

        init(_ state: AppliedLeases, _ raft: RaftStatus, isBusy: Bool) {
            applied = state.applied
            leader = raft.leader
            confirmations = raft.lastConfirmation
            self.isBusy = isBusy
        }
    }

    /// A pool of connections to the leader, each of which carries one call at a time.
    private struct ConnectionPool {
        static let minimum = threshold(32, atLeast: 1)

        var limit = minimum
        var waiting = FairQueue<UInt64, RequestID>()
        /// The calls in flight, each with the time it was sent and how many others were in flight then.
        var inFlight: [RequestID: (sentAt: Int64, others: Int)] = [:]
        /// The number of leader responses still queued here. They can be large, so they count toward the limit too.
        var responseCount = 0

        /// Gives a free connection to the next call, and returns that call.
        mutating func occupy(at now: Int64) -> RequestID? {
            guard inFlight.count + responseCount < limit, let (_, id) = waiting.popFirst() else { return nil }
            inFlight[id] = (now, inFlight.count)
            return id
        }
    }

    /// A follower opens more connections if forwarding its backlog of keepalives would take longer than this.
    private static let drainMilliseconds: Int64 = 500
    private static let retryMilliseconds: Int64 = 50

    private let limit: Int
    /// Every waiting call, by request ID.
    private var calls = GradualDictionary<UInt64, LeaseCall>()
    /// The number of waiting calls per client connection.
    private var callCounts: [UInt64: Int] = [:]
    /// The number of waiting keepalives per lease, counting only those that arrived in time.
    private var renewalCounts: [LeaseID: Int] = [:]

    // These queues only hold IDs, and `due` has the ones that are ready to run. A canceled call is just removed from
    // `calls`, and its ID is skipped when it reaches the front.
    private var due = FairQueue<UInt64, RequestID>()
    private var blocked = Queue<RequestID>()
    private var forRenewals = ConnectionPool()
    private var forOthers = ConnectionPool()

    private let maxRenewalConnections: Int
    /// The estimated round-trip time to the leader, in milliseconds.
    private var roundTrip: Int64 = 0
    /// The lowest latency of a forwarded keepalive in the current sampling window, and when that window ends.
    private var fastest: (latency: Int64, until: Int64) = (0, 0)
    /// The member that the keepalives in flight were sent to.
    private var leader = MemberID.none

    /// How many calls at the front of `blocked` are left to retry in the current round.
    private var retryCount = 0
    private var nextRetry: Int64 = 0
    private var lastTrigger: RetryTrigger?

    init(_ options: Member.Options) {
        limit = options.waitingRequests
        maxRenewalConnections = options.renewalConnections
    }

    var hasDueCalls: Bool { !due.isEmpty }
    /// Whether keepalives are using every connection to the leader that this member may open.
    var lacksConnections: Bool { forRenewals.inFlight.count >= max(forRenewals.limit, maxRenewalConnections) }
    var isEmpty: Bool {
        calls.count == 0 && due.isEmpty && blocked.isEmpty && forRenewals.waiting.isEmpty && forOthers.waiting.isEmpty
    }

    var nextWake: Int64? {
        if hasDueCalls || retryCount > 0 { return .atOnce }
        return blocked.isEmpty ? nil : nextRetry
    }

    /// Whether to reject a new call, because the queue is at its limit and this client already has its equal share.
    func isFull(for connection: ClientConnection) -> Bool {
        calls.count >= limit && callCounts[connection.number, default: 0] >= max(1, limit / callCounts.count)
    }

    /// Whether a keepalive that arrived in time is waiting here, in which case the lease mustn't expire (Member-L3).
    func keepsAlive(_ lease: LeaseID) -> Bool { renewalCounts[lease] != nil }

    // MARK: Adding and removing

    mutating func add(_ call: LeaseCall, waitingFor wait: Wait) {
        let id = call.client.id
        let owner = call.client.connection.number
        calls[id.rawValue] = call
        count(call, +1)
        switch wait {
        case .turn: due.append(id, of: owner)
        case .election, .leaseTakeover, .quorum, .apply, .login, .revocation, .checkpoint, .job, .retry:
            blocked.append(id)
        case .connection(forRenewals: true): forRenewals.waiting.append(id, of: owner)
        case .connection(forRenewals: false): forOthers.waiting.append(id, of: owner)
        case .leaderResponse: break
        }
    }

    /// Removes and returns a call, or returns nil if it isn't queued.
    mutating func take(_ id: RequestID) -> LeaseCall? {
        guard let call = calls.removeValue(forKey: id.rawValue) else { return nil }
        count(call, -1)
        return call
    }

    private mutating func count(_ call: LeaseCall, _ difference: Int) {
        callCounts.add(difference, to: call.client.connection.number)
        if call.blocksExpiry { renewalCounts.add(difference, to: call.lease) }
        if call.response != nil { forOthers.responseCount += difference }
    }

    /// Removes and returns the next call that's ready to run, rotating among client connections.
    mutating func takeDue() -> LeaseCall? {
        while let (_, id) = due.popFirst() {
            if let call = take(id) { return call }
        }
        return nil
    }

    /// Marks up to `limit` blocked calls as ready to run, if the member's state has changed or a retry is due.
    mutating func retryBlocked(in new: RetryTrigger, at now: Int64, limit: Int) {
        // We don't track which event each call needs. Any change starts a round that retries them all, and those that
        // are still stuck get queued again. The timer covers everything else, such as timeouts and failed forwarding.
        if new != lastTrigger || now >= nextRetry {
            lastTrigger = new
            nextRetry = now + Self.retryMilliseconds
            retryCount = blocked.count
        }

        // A large round is spread over several turns. Calls that block again go to the back, beyond `retryCount`, so
        // they wait for the next round instead of spinning.
        for _ in 0..<min(retryCount, limit) {
            retryCount -= 1
            guard let id = blocked.popFirst(), let call = calls[id.rawValue] else { continue }
            due.append(id, of: call.client.connection.number)
        }
    }

    // MARK: Connections to the leader

    /// Removes and returns the next call that can be forwarded, reserving a connection for it until `freeConnection`.
    mutating func takeForLeader(at now: Int64) -> LeaseCall? {
        while let id = forRenewals.occupy(at: now) ?? forOthers.occupy(at: now) {
            if let call = take(id) { return call }
            freeConnection(of: id)
        }
        return nil
    }

    mutating func freeConnection(of id: RequestID) {
        forRenewals.inFlight[id] = nil
        forOthers.inFlight[id] = nil
    }

    /// Grows the keepalive pool if the backlog needs it. Call it before `freeConnection`.
    ///
    /// In etcd's protocol, a connection carries one keepalive per round trip. 32 connections are plenty on a LAN, but
    /// with a round-trip time of 200 ms they'd carry only 160 keepalives per second, and leases would expire in this
    /// queue.
    mutating func noteResponse(to id: RequestID, at now: Int64) {
        guard let (sentAt, others) = forRenewals.inFlight[id] else { return }

        // Estimate the round-trip time from the fastest response in each quarter of a second. We skip keepalives that
        // were sent with 32 or more others in flight. On a saturated link, their latency would make us open more
        // connections, which would raise the latency even further.
        if others < ConnectionPool.minimum {
            fastest.latency = min(fastest.latency, now - sentAt)
            if now >= fastest.until {
                roundTrip = fastest.latency
                fastest = (now - sentAt, now + 250)
            }
        }

        // Work out how many connections would drain the backlog in half a second: 1,000 calls at 200 ms each need 400.
        // Add only a few per response, so their TLS handshakes can't swamp the link or the leader.
        let needed = Int(clamping: Int64(calls.count) * roundTrip / Self.drainMilliseconds)
        forRenewals.limit = max(forRenewals.limit, min(needed, forRenewals.limit + 4, maxRenewalConnections))
    }

    /// Records the current leader. If it has changed, resets the keepalive pool and retries the keepalives in flight.
    mutating func follow(_ new: MemberID) {
        guard new != .none, exchange(&leader, with: new) != new else { return }
        forRenewals.limit = ConnectionPool.minimum

        // Don't wait for the old leader. If its machine lost power, these keepalives would occupy every connection
        // until they timed out, which can take longer than a TTL. Sorting them keeps runs deterministic.
        for id in exchange(&forRenewals.inFlight, with: [:]).keys.sorted(by: { $0.rawValue < $1.rawValue }) {
            if let call = take(id) { add(call, waitingFor: .turn) }
        }
    }
}

extension Dictionary where Value == Int {
    /// Adjusts a count, removing its key when it reaches zero.
    fileprivate mutating func add(_ difference: Int, to key: Key) {
        let sum = self[key, default: 0] + difference
        self[key] = sum == 0 ? nil : sum
    }
}
