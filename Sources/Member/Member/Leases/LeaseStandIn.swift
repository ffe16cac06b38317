// LeaseStandIn.swift: renewals and expiries while the serving half is busy.
//
// Most requests can wait for a job. A renewal cannot: its client would lose its lease, and with it a lock, because
// another client has sent an expensive request. The parts for leases therefore stay on the event loop:
//
//     serving half    store, watchers, requests ---------- job ----------> store, watchers, requests
//                     LeaseCalls, LeaseClock --+                       +-> LeaseCalls, LeaseClock
//     stand-in                                 +-- renews, forwards, --+
//                                                  proposes revocations
//
// The stand-in reads copies of the leases and the users, as they were before the job. Copying costs almost nothing:
// both threads share the memory until the job changes a part, which it then copies.
//
// A RENEWAL STILL WAITS for the serving half if those copies cannot decide it:
//
//     its lease, its login or the election of this leader is not applied yet
//     the user may not write the outline of the lease (StateMachine/LeaseOutlines.swift)
//     the lease has a checkpoint to delete, or the gate `FastLeaseKeepAlive` is off
//
// At the leader, such a lease does not expire meanwhile (Member-J2). At a follower, a long job can cost it.
//
// READ NEXT  LeaseLists.swift
// SHOWN BY   LeasesInJobsTests, Tests/Limits/test_long_jobs.py

import Auth
import Bytes
import EtcdAPI
import Identifiers
import MVCC
import Protobuf
import RaftMessages
import StateMachine
import Trace
import Work

struct LeaseStandIn {
    private let options: Member.Options
    /// False on a learner, and before the cluster has a version.
    private let takesRenewals: Bool

    // What goes back to the serving half.

    private var calls: LeaseCalls
    private var clock: LeaseClock
    private var numbers: RequestNumbers
    private var expiredCount = 0
    /// When each simple token was last used.
    private var usedTokens: [ByteSlice: Int64] = [:]

    // Copies.

    private var facts: LeaseFacts
    private var permissions: LeasePermissions?
    /// The last entry that was searched for a revocation.
    private var searched: LogIndex

    /// Takes the parts for leases from the serving half, which must not use them until `giveBack`.
    init(for serving: inout ServingHalf) {
        options = serving.shared.options
        takesRenewals = serving.shared.rejection() == nil
        calls = exchange(&serving.leases.calls, with: LeaseCalls(options))
        clock = exchange(&serving.leases.expiry.clock, with: LeaseClock())
        numbers = serving.shared.numbers
        facts = LeaseFacts(serving.shared)
        facts.hasKeys = false
        permissions = serving.shared.checksUsers ? serving.shared.state.leasePermissions : nil
        searched = serving.shared.applied
    }

    mutating func giveBack(to serving: inout ServingHalf) {
        serving.leases.calls = calls
        serving.leases.expiry.clock = clock
        serving.leases.expiry.counts.expired += expiredCount
        serving.shared.numbers = numbers
        // Otherwise the tokens would still be shared, and a change would copy all of them.
        permissions = nil
        for (token, time) in usedTokens { serving.shared.state.auth.tokens.noteUse(of: token, at: time) }
    }

    var nextWake: Int64? { calls.nextWake }

    // MARK: Inputs

    mutating func advance(toMilliseconds now: Int64, into output: inout Output) {
        facts.now = now
        calls.expire(at: now, hasLeader: facts.raft.leader != .none, facts.trace, into: &output)
    }

    /// Begins a renewal. Returns false if the serving half has to check it, which includes all wrong ones.
    mutating func renew(
        _ message: ByteView, as id: RequestID, from credentials: Credentials, _ raft: RaftStatus,
        into output: inout Output
    ) -> Bool {
        guard takesRenewals, let lease = try? LeaseKeepAliveRequest(decoding: message).id else { return false }
        if let permissions {
            guard let user = Identity(credentials, permissions.auth.tokens),
                permissions.surelyAllow(user.caller, toChange: lease)
            else { return false }
            if let token = user.token { usedTokens[token] = facts.now }
        }
        note(raft)
        var client = Call(id)
        client.arrival = facts.trace.emit(
            RequestReceivedOf<ByteView>(method: .lease, call: id.rawValue, sizeBytes: message.count))
        calls.begin(LeaseCall(lease, for: client), facts, &clock, into: &output)
        return true
    }

    mutating func leaseForwarded(_ id: RequestID, status: Int, body: ByteSlice, into output: inout Output) {
        calls.forwarded(id, status: status, body: body, facts, into: &output)
    }

    /// `renewals` wait in the inbox, so their leases do not expire (Job.swift).
    mutating func finishTurn(
        _ consensus: inout ConsensusHalf, sparing renewals: [LeaseID: Int], into output: inout Output
    ) {
        // The serving half may be back for a single turn, and then needs a recent confirmation, too.
        consensus.confirmLeadership(every: options.electionMilliseconds / 4, into: &output)
        note(consensus.status)
        let measuresLeases = clock.isRunning(for: facts.raft) && clock.count > 0
        if measuresLeases { searchRevocations(in: consensus) }
        calls.examine(facts, &clock, into: &output)
        guard measuresLeases, searched == facts.raft.last else { return }
        revokeExpired(sparing: renewals, &consensus, into: &output)
    }

    private mutating func note(_ raft: RaftStatus) {
        facts.raft = raft
        facts.header.term = raft.term
    }

    // MARK: Revocations

    /// Followers apply entries while this leader does not. A lease that they have revoked must not be renewed here.
    private mutating func searchRevocations(in consensus: ConsensusHalf) {
        for _ in 0..<min(facts.raft.last - searched, options.work.turn) {
            searched = searched.next
            let entry = consensus.entry(at: searched)
            defer { withExtendedLifetime(entry) {} }
            guard let command = try? Command(entry), let lease = command.revokedLease else { continue }
            // Otherwise any user could stop the renewals of others with a revocation that will be rejected.
            if permissions?.surelyAllow(command.caller, toChange: lease) != false { facts.revoked.insert(lease) }
        }
    }

    /// Appends revocations to this leader's own log, like the serving half (Member-L2).
    private mutating func revokeExpired(
        sparing renewals: [LeaseID: Int], _ consensus: inout ConsensusHalf, into output: inout Output
    ) {
        var slice = Budget(options.work.turn)
        guard clock.hasExpired(at: facts.now, &slice), facts.confirmations.areRecent(at: facts.now, facts.raft, options)
        else { return }
        var expired = clock.takeExpired(at: facts.now, sparing: renewals)
        // The log may grant such a lease again, and a second revocation would end the new one.
        for lease in expired where facts.revoked.contains(lease) { clock.retry(lease, at: facts.now, after: 1000) }
        expired.removeAll(where: facts.revoked.contains)
        guard !expired.isEmpty else { return }
        let authRevision = permissions?.auth.revision
        let entries = expired.map {
            Entry(.leaseRevoke(LeaseRevokeRequest(id: $0)), number: numbers.next(), byRootAt: authRevision)
        }
        if consensus.propose(entries, into: &output) {
            expiredCount += expired.count
        } else {
            clock.putBack(expired, at: facts.now)
        }
    }
}
