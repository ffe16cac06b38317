// LeaseQueue.swift: the calls about leases that have no response yet.
//
// One stream can send a million renewals per second, and a follower can forward only some thousands. If all calls waited
// in one line, that stream would make the leases of all other clients expire. Each client's connection therefore has a
// line of its own, and the lines are served alternately. A full queue rejects only the clients that have more than an
// equal share of it.
//
//     a call waits for              and continues
//     a turn                        as soon as the lessor has some budget left
//     a change                      after an election, an applied entry or the like, and at the latest after 50 ms
//     a connection to the leader    when one is free. There are 32 for each kind of call, and more for renewals if the
//                                   leader is far away
//     the leader                    with the leader's response
//
// READ NEXT  LeaseRequests.swift
// SHOWN BY   LeaseTests

import Containers
import Identifiers
import Work

struct LeaseQueue {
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
        /// The serving half is busy with a background job, or with the inputs that queued up during one.
        case job
        /// Forwarding to the leader failed, and will be retried after a delay.
        case retry
        /// A leader that's busy with a job responds to renewals, but keeps questions waiting. Renewals have their own
        /// connections, so that questions can't occupy all of them.
        case connection(forRenewals: Bool)
        /// The call has been forwarded.
        case leaderResponse
    }

    /// What a call can be blocked by.
    struct Situation: Equatable {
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

    /// Some connections to the leader, each of which carries one call at a time.
    private struct Connections {
        static let minimum = threshold(32, atLeast: 1)

        var limit = minimum
        var waiting = FairQueue<UInt64, RequestID>()
        /// The calls in flight, each with the time it was sent and how many others were in flight then.
        var users: [RequestID: (sentAt: Int64, others: Int)] = [:]
        /// The responses of the leader that wait here. They can be long, so they count for the limit, too.
        var responseCount = 0

        /// Gives a free connection to the next call, and returns that call.
        mutating func occupy(at now: Int64) -> RequestID? {
            guard users.count + responseCount < limit, let (_, id) = waiting.popFirst() else { return nil }
            users[id] = (now, users.count)
            return id
        }
    }

    /// A follower opens more connections if it would take longer than this to forward the renewals that are waiting.
    private static let drainMilliseconds: Int64 = 500
    private static let retryMilliseconds: Int64 = 50

    private let limit: Int
    private var calls = GradualDictionary<UInt64, LeaseCall>()
    /// How many calls each connection has, and how many renewals keep each lease alive.
    private var callCounts: [UInt64: Int] = [:]
    private var renewalCounts: [LeaseID: Int] = [:]

    // These lines may also contain calls that have been cancelled.
    private var due = FairQueue<UInt64, RequestID>()
    private var blocked = Queue<RequestID>()
    private var forRenewals = Connections()
    private var forOthers = Connections()

    private let maxRenewalConnections: Int
    /// The estimated round-trip time to the leader, in milliseconds.
    private var roundTrip: Int64 = 0
    /// The lowest latency of a forwarded renewal in the current measuring period, and when that period ends.
    private var fastest: (latency: Int64, until: Int64) = (0, 0)
    /// The member that the renewals in flight were sent to.
    private var leader = MemberID.none

    /// How many calls at the front of `blocked` are to be tried again.
    private var retryCount = 0
    private var nextRetry: Int64 = 0
    private var situation: Situation?

    init(_ options: Member.Options) {
        limit = options.waitingRequests
        maxRenewalConnections = options.renewalConnections
    }

    var hasDueCalls: Bool { !due.isEmpty }
    var isEmpty: Bool {
        calls.count == 0 && due.isEmpty && blocked.isEmpty && forRenewals.waiting.isEmpty && forOthers.waiting.isEmpty
    }

    var nextWake: Int64? {
        if hasDueCalls || retryCount > 0 { return .atOnce }
        return blocked.isEmpty ? nil : nextRetry
    }

    func isFull(for connection: ClientConnection) -> Bool {
        calls.count >= limit && callCounts[connection.number, default: 0] >= max(1, limit / callCounts.count)
    }

    /// Whether a renewal waits that has arrived in time (Member-L3).
    func keepsAlive(_ lease: LeaseID) -> Bool { renewalCounts[lease] != nil }

    // MARK: Adding and removing

    mutating func add(_ call: LeaseCall, waitingFor wait: Wait) {
        let id = call.client.id
        let owner = call.client.connection.number
        calls[id.rawValue] = call
        count(call, +1)
        switch wait {
        case .turn: due.append(id, of: owner)
        case .election, .leaseTakeover, .quorum, .apply, .login, .revocation, .job, .retry: blocked.append(id)
        case .connection(forRenewals: true): forRenewals.waiting.append(id, of: owner)
        case .connection(forRenewals: false): forOthers.waiting.append(id, of: owner)
        case .leaderResponse: break
        }
    }

    /// Removes and returns a call. Nil if it does not wait here.
    mutating func take(_ id: RequestID) -> LeaseCall? {
        guard let call = calls.removeValue(forKey: id.rawValue) else { return nil }
        count(call, -1)
        return call
    }

    private mutating func count(_ call: LeaseCall, _ difference: Int) {
        callCounts.add(difference, to: call.client.connection.number)
        if call.keepsLeaseAlive { renewalCounts.add(difference, to: call.lease) }
        if call.response != nil { forOthers.responseCount += difference }
    }

    mutating func takeDue() -> LeaseCall? {
        while let (_, id) = due.popFirst() {
            if let call = take(id) { return call }
        }
        return nil
    }

    /// Makes up to `limit` blocked calls due, if the situation has changed or their time has come.
    mutating func retryBlocked(in new: Situation, at now: Int64, limit: Int) {
        if new != situation || now >= nextRetry {
            situation = new
            nextRetry = now + Self.retryMilliseconds
            retryCount = blocked.count
        }
        for _ in 0..<min(retryCount, limit) {
            retryCount -= 1
            guard let id = blocked.popFirst(), let call = calls[id.rawValue] else { continue }
            due.append(id, of: call.client.connection.number)
        }
    }

    // MARK: Connections to the leader

    /// Takes the next call for which a connection is free. That connection is occupied until `freeConnection`.
    mutating func takeForLeader(at now: Int64) -> LeaseCall? {
        while let id = forRenewals.occupy(at: now) ?? forOthers.occupy(at: now) {
            if let call = take(id) { return call }
            freeConnection(of: id)
        }
        return nil
    }

    mutating func freeConnection(of id: RequestID) {
        forRenewals.users[id] = nil
        forOthers.users[id] = nil
    }

    /// Allows more connections for renewals if the backlog needs them. Call it before `freeConnection`.
    ///
    /// In etcd's protocol, a connection carries one renewal per round trip. 32 connections are plenty on a LAN, but with
    /// a round-trip time of 200 ms they'd carry only 160 renewals per second, and leases would expire in this queue.
    mutating func noteResponse(to id: RequestID, at now: Int64) {
        guard let (sentAt, others) = forRenewals.users[id] else { return }

        // Estimate the round-trip time from the fastest response in each quarter of a second. We skip renewals that
        // were sent behind a crowd of others. On a saturated link, their latency would make us open more connections,
        // which would raise the latency even further.
        if others < Connections.minimum {
            fastest.latency = min(fastest.latency, now - sentAt)
            if now >= fastest.until { (roundTrip, fastest) = (fastest.latency, (now - sentAt, now + 250)) }
        }

        // Add only a few connections per response, so that their TLS handshakes can't swamp the link or the leader.
        let needed = Int(clamping: Int64(calls.count) * roundTrip / Self.drainMilliseconds)
        forRenewals.limit = max(forRenewals.limit, min(needed, forRenewals.limit + 4, maxRenewalConnections))
    }

    /// After a leader change, retries the renewals in flight. If the old leader's machine has lost power, they'd
    /// otherwise occupy every connection until they time out, which can take longer than a TTL.
    mutating func follow(_ new: MemberID) {
        guard new != .none, exchange(&leader, with: new) != new else { return }
        forRenewals.limit = Connections.minimum
        for id in exchange(&forRenewals.users, with: [:]).keys.sorted(by: { $0.rawValue < $1.rawValue }) {
            if let call = take(id) { add(call, waitingFor: .turn) }
        }
    }
}

extension Dictionary where Value == Int {
    /// Changes a count, and removes it at zero.
    fileprivate mutating func add(_ difference: Int, to key: Key) {
        let sum = self[key, default: 0] + difference
        self[key] = sum == 0 ? nil : sum
    }
}
