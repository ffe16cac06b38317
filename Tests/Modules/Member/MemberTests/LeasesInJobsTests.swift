// LeasesInJobsTests.swift: one client's expensive requests must not make another client's lease expire.

import Apply
import Bytes
import EtcdAPI
import Identifiers
import Member
import MemoryShell
import Protobuf
import RaftMessages
import TestSupport
import Testing
import Work

@Suite("Leases while jobs run")
struct LeasesInJobsTests {
    private let group: Group
    private let leader: TestShell
    private let follower: TestShell

    /// Lease 1 is renewed by the tests, and lease 2 is abandoned. Comparing all keys is expensive.
    init() throws {
        var options = TestShell.options
        options.work.expensive = 150
        options.work.turn = 200
        (group, leader, follower) = try ReadTests.three(options)
        for number in 100..<300 { leader.put("k\(number)", "v") }
        for id in [1, 2] as [LeaseID] { leader.send(.leaseGrant, LeaseGrantRequest(ttl: 3, id: id)) }
        group.runUntilIdle()
    }

    /// Sends a transaction that compares all keys, and holds the job that applies it on this member.
    private func beginJob(at shell: TestShell) throws {
        let compare = Compare(result: .equal, target: .value, key: "k", targetUnion: .value("v"), rangeEnd: "l")
        let put = RequestOp(request: .requestPut(PutRequest(key: "written")))
        shell.holdsJobs = true
        shell.send(.txn, TxnRequest(compare: [compare], success: [put]), from: .server)
        group.runUntilIdle()
        try #require(shell.isBusyWithJob)
    }

    private func endJobs() {
        for shell in group.shells.values { shell.holdsJobs = false }
        group.wait(milliseconds: 200)
    }

    /// Renews lease 1, and returns the TTL in the response. Nil if no response comes within 200 ms.
    private func renew(at shell: TestShell, as user: Credentials = .none) throws -> Int64? {
        let id = shell.send(.leaseKeepAlive, LeaseKeepAliveRequest(id: 1), from: user)
        group.wait(milliseconds: 200)
        return try shell.leaseResponses[id].map { try LeaseKeepAliveResponse(decoding: $0).ttl }
    }

    /// Renews lease 1 once per second, and requires the full 3-second TTL each time.
    private func keepAlive(at shell: TestShell, seconds: Int, as user: Credentials = .none) throws {
        for _ in 0..<seconds {
            try #require(try renew(at: shell, as: user) == 3)
            group.wait(milliseconds: 800)
        }
    }

    @Test("renewals are answered while the leader or a follower runs a job", arguments: [false, true], [false, true])
    func answersRenewalsDuringJob(isJobAtLeader: Bool, isClientAtLeader: Bool) throws {
        try beginJob(at: isJobAtLeader ? leader : follower)
        try keepAlive(at: isClientAtLeader ? leader : follower, seconds: 10)
        #expect((isJobAtLeader ? follower : leader).member.leaseIDs == [1])
        endJobs()
        #expect(leader.member.leaseIDs == [1] && follower.member.leaseIDs == [1])
        #expect(leader.member.leaseCounts.expired == 1)
    }

    @Test("a renewal that was forwarded before a job is answered during it")
    func forwardedBefore() throws {
        let id = follower.send(.leaseKeepAlive, LeaseKeepAliveRequest(id: 1))
        try beginJob(at: follower)
        #expect(follower.leaseResponses[id] != nil)
    }

    @Test("during back-to-back jobs, renewals skip ahead of the requests in the inbox")
    func renewalsSkipInboxBetweenJobs() throws {
        try beginJob(at: leader)
        for _ in 0..<4 { try beginJob(at: follower) }
        follower.holdsJobs = false
        for _ in 0..<1_000 { leader.get("a", serializable: true) }
        for _ in 0..<4 {
            try keepAlive(at: follower, seconds: 2)
            leader.shell.finishJob()
            let between = leader.send(.leaseKeepAlive, LeaseKeepAliveRequest(id: 1))
            group.runUntilIdle()
            #expect(leader.leaseResponses[between] != nil)
            try #require(leader.isBusyWithJob)
        }
        #expect(follower.member.leaseIDs == [1])
    }

    @Test("TimeToLive requests that the leader cannot answer do not keep a follower from forwarding renewals")
    func timeToLiveBacklogDoesNotBlockRenewals() {
        for _ in 0..<100 { follower.send(.leaseTimeToLive, LeaseTimeToLiveRequest(id: 1)) }
        follower.send(.leaseKeepAlive, LeaseKeepAliveRequest(id: 1))
        follower.turn()
        #expect(follower.leaseForwards.contains { $0.isRenewal })
    }

    @Test("a forwarded renewal of a lease that expired during the job is rejected, freeing its connection")
    func expiredMeanwhile() throws {
        try beginJob(at: leader)
        try keepAlive(at: leader, seconds: 4)
        let id = leader.send(.leaseKeepAlive, LeaseKeepAliveRequest(id: 2), from: .server)
        leader.turn()
        #expect(leader.errors[id] == .tooManyRequests)
    }

    @Test("a leader that has lost quorum renews nothing during a job, even before it steps down")
    func isolatedLeaderRenewsNothing() throws {
        try beginJob(at: leader)
        try keepAlive(at: leader, seconds: 2)
        group.isolated = [leader.member.id.rawValue]
        // Without ticks, Raft does not step down.
        leader.now += 1_000
        leader.member.advance(toMilliseconds: leader.now, into: &leader.output)
        let id = leader.send(.leaseKeepAlive, LeaseKeepAliveRequest(id: 1))
        leader.runUntilIdle()
        #expect(leader.isLeader && leader.leaseResponses[id] == nil)
    }

    @Test("a leader in a job doesn't renew a revoked lease, or expire a new lease that reuses an ID")
    func revokedMeanwhile() throws {
        try beginJob(at: leader)
        for id in [1, 2] as [LeaseID] { follower.send(.leaseRevoke, LeaseRevokeRequest(id: id)) }
        follower.send(.leaseGrant, LeaseGrantRequest(ttl: 100, id: 2))
        group.runUntilIdle()
        #expect(try renew(at: leader) == nil)
        group.wait(milliseconds: 5_000)
        endJobs()
        #expect(leader.responses().contains { $0.hasSuffix("renewed, 0 s") } && leader.member.leaseIDs == [2])
    }

    @Test("a leader that has applied one revocation still knows about a later one for the same ID")
    func revokedTwice() throws {
        // The followers apply all of this: job, revoke 1, grant 1, job, revoke 1.
        try beginJob(at: leader)
        follower.revokeLease(1)
        follower.grantLease(1, ttl: 3)
        try beginJob(at: follower)
        follower.holdsJobs = false
        follower.revokeLease(1)
        group.runUntilIdle()
        try #require(follower.member.leaseIDs == [2])

        // The leader only gets as far as the second job.
        leader.shell.finishJob()
        group.runUntilIdle()
        #expect(try renew(at: leader) == nil, "a revoked lease came back to life")
    }

    @Test("Member-L1: a leader expires no lease until it has searched all committed entries for revocations")
    func revocationInBacklog() throws {
        // The leader can't apply entries during its job. Lease 2 is about to expire by its clock, and lease 1's
        // keepalive has just confirmed its leadership, so it won't have to wait for a quorum.
        try beginJob(at: leader)
        group.wait(milliseconds: 2_800)
        try #require(try renew(at: leader) == 3)

        // A client replaces lease 2 with a longer one and takes a lock with it. Its entries come after more puts than
        // the leader searches in one turn, and they all commit at once:
        //
        //     applied | job | put ... put | put ... put, revoke 2, grant 2, put lock | committed
        //                                 ^ searched when the old lease's timer runs out
        group.holding = .appResp
        for _ in 0..<250 { follower.put("a", "v") }
        follower.revokeLease(2)
        follower.grantLease(2, ttl: 5, keys: ["lock"])
        group.runUntilIdle()
        group.holding = nil
        for message in group.held { leader.member.received(message, into: &leader.output) }

        // A revocation only names an ID. If the leader appended one now, it would end the new lease.
        group.wait(milliseconds: 100)
        endJobs()
        let lock = follower.leaseTimeToLive(2, keys: true)
        group.runUntilIdle()
        #expect(follower.leaseReply(to: lock) == #"4 of 5 s, keys ["lock"]"#, "the old lease's timer freed the lock")

        group.wait(milliseconds: 5_200)
        #expect(follower.member.leaseIDs == [], "the new lease should still expire after its own TTL")
    }

    @Test("a TimeToLive request waits for a job, but it can time out and doesn't keep its lease alive")
    func timeToLiveWaitsForJob() throws {
        try beginJob(at: leader)
        let id = leader.leaseTimeToLive(1)
        group.wait(milliseconds: 4_000)
        #expect(follower.member.leaseIDs == [])
        group.wait(milliseconds: 3_000)
        #expect(leader.errors[id] == .timeout)
    }

    @Test("a follower keeps a limited number of TimeToLive responses during its job, and relays them afterward")
    func heldResponses() throws {
        try beginJob(at: follower)
        for _ in 0..<40 { follower.leaseTimeToLive(1) }
        group.wait(milliseconds: 1_200)
        // The follower has 32 connections for TimeToLive requests, so the other eight wait.
        #expect(leader.leaseResponses.count == 32, "each response can list a million keys")
        #expect(follower.responses() == [], "no keepalive is delayed, so there's nothing to warn about")
        endJobs()
        #expect(follower.leaseResponses.count == 40)
    }

    // MARK: With users

    /// Logs in alice, who may write the key "b", and those with the prefixes "locks/" and "services/".
    private func logIn() throws -> Credentials {
        let alice = try WaitingReadTests.logIn(at: leader, group.runUntilIdle)
        for (key, end) in [("locks/", "locks0"), ("services/", "services0")] as [(ByteSlice, ByteSlice)] {
            let permission = AuthPermission(permType: .write, key: key, rangeEnd: end)
            let grant = AuthRoleGrantPermissionRequest(name: "web", perm: permission)
            leader.send(.command(.authRoleGrantPermission), grant, from: .server)
            group.runUntilIdle()
        }
        return alice
    }

    /// Attaches keys to lease 1.
    private func attach(_ keys: [String]) {
        for key in keys { leader.send(.put, PutRequest(key: ByteSlice(utf8: key), lease: 1), from: .server) }
        group.runUntilIdle()
    }

    private static let keysOfAlice = ["b"] + (0..<30).flatMap { ["locks/\($0)", "services/\($0)"] }

    @Test("a user renews through a follower while the leader is in a job", arguments: [0, 300])
    func userRenewsThroughFollower(moreKeys: Int) throws {
        let alice = try logIn()
        attach(Self.keysOfAlice + (0..<moreKeys).map { "locks/more/\($0)" })
        try beginJob(at: leader)
        try keepAlive(at: follower, seconds: 6, as: alice)
        endJobs()
        #expect(leader.member.leaseIDs == [1])
    }

    @Test("a follower warns once that it can't check a renewal's permissions during a long job")
    func uncheckedAtFollower() throws {
        let alice = try logIn()
        try beginJob(at: follower)
        #expect(try renew(at: follower, as: alice) == nil)
        #expect(!follower.responses().contains { $0.contains("leases may expire") })
        group.wait(milliseconds: 2_000)
        #expect(follower.responses().count { $0.contains("leases may expire: their permissions") } == 1)
    }

    @Test("a keepalive whose permissions were checked before a job can be forwarded again during it")
    func checkedBefore() throws {
        let id = follower.renewLease(1, as: try logIn())
        follower.turn()
        follower.leaseForwards = []
        try beginJob(at: follower)
        follower.finishLeaseForward(id, status: 0)
        group.wait(milliseconds: 200)
        #expect(follower.leaseReply(to: id) == "renewed, 3 s")
    }

    @Test("a renewal with an invented token does not keep a lease alive")
    func inventedToken() throws {
        _ = try logIn()
        let id = leader.send(.leaseKeepAlive, LeaseKeepAliveRequest(id: 1), from: .token("invented.999999"))
        try beginJob(at: leader)
        group.wait(milliseconds: 4_000)
        #expect(follower.member.leaseIDs == [])
        group.wait(milliseconds: 4_000)
        #expect(leader.errors[id] == .invalidAuthToken)
    }

    @Test("an unauthorized revocation delays a renewal, but doesn't make the lease expire")
    func forbiddenRevocation() throws {
        let alice = try logIn()
        attach(Self.keysOfAlice)
        try beginJob(at: leader)
        follower.send(.leaseRevoke, LeaseRevokeRequest(id: 1), from: .certificate("carol"))
        group.runUntilIdle()
        let id = follower.send(.leaseKeepAlive, LeaseKeepAliveRequest(id: 1), from: alice)
        group.wait(milliseconds: 5_000)
        endJobs()
        #expect(follower.responses().contains("#\(id.rawValue) renewed, 3 s"))
        #expect(try renew(at: leader, as: alice) == 3)
    }

    @Test(
        "one key without permission is enough to reject a renewal",
        arguments: ["a", "locks0", "z"], [0, 300])
    func forbiddenKey(_ key: String, moreKeys: Int) throws {
        let alice = try logIn()
        attach(Self.keysOfAlice + [key] + (0..<moreKeys).map { "locks/more/\($0)" })
        try beginJob(at: leader)
        let users: [Credentials] = [alice, .certificate("mallory"), .invalid, .none]
        let ids = users.map { leader.send(.leaseKeepAlive, LeaseKeepAliveRequest(id: 1), from: $0) }
        endJobs()
        #expect(ids.map { leader.errors[$0] } == [.permissionDenied, .permissionDenied, .invalidAuthToken, .userEmpty])
    }

    @Test("Member-L3: a lease does not expire while its user's renewal waits for the leader's job")
    func waitingRenewal() throws {
        let alice = try logIn()
        attach(["b"])
        try beginJob(at: leader)
        for _ in 0..<100 { leader.send(.range, RangeRequest(key: "b", serializable: true), from: alice) }
        let id = leader.send(.leaseKeepAlive, LeaseKeepAliveRequest(id: 1), from: alice)
        group.wait(milliseconds: 10_000)
        #expect(leader.leaseResponses[id] == nil)
        #expect(!leader.responses().contains { $0.contains("leases may expire") })
        #expect(follower.member.leaseIDs == [1], "the abandoned lease must not wait for this renewal")
        endJobs()
        #expect(leader.responses().contains("#\(id.rawValue) renewed, 3 s") && leader.member.leaseIDs == [1])
    }
}
