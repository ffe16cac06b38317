// LeaseTests.swift: when a lease expires, and which member may renew it.

import Apply
import Bytes
import EtcdAPI
import Identifiers
import MVCC
import Member
import MemoryShell
import RaftMessages
import Testing
import Work

@Suite("Lease lifecycle")
struct LeaseTests {
    private func grant(_ shell: TestShell, _ id: LeaseID, ttl: Int64, key: String? = nil) {
        shell.send(.leaseGrant, LeaseGrantRequest(ttl: ttl, id: id))
        if let key { shell.send(.put, PutRequest(key: ByteSlice(utf8: key), lease: id)) }
    }

    private func renew(_ shell: TestShell, _ id: LeaseID) -> RequestID {
        shell.send(.leaseKeepAlive, LeaseKeepAliveRequest(id: id))
    }

    /// Consumes the pending responses and returns the last one, without its request number.
    private func lastResponse(_ shell: TestShell) -> String? {
        shell.responses().last.map { String($0.drop { $0 != " " }.dropFirst()) }
    }

    @Test("a client can grant, list, renew and revoke leases")
    func grantListRenewAndRevoke() throws {
        let shell = try FirstStepsTests.ready()
        grant(shell, 7, ttl: 100, key: "b")
        grant(shell, 9, ttl: 1, key: "a")
        shell.send(.put, PutRequest(key: "a", lease: 7))
        shell.runUntilIdle()
        _ = shell.responses()
        shell.send(.leaseTimeToLive, LeaseTimeToLiveRequest(id: 7, keys: true))
        shell.send(.leaseTimeToLive, LeaseTimeToLiveRequest(id: 8, keys: true))
        shell.send(.leaseLeases, LeaseLeasesRequest())
        _ = renew(shell, 7)
        _ = renew(shell, 8)
        shell.send(.leaseRevoke, LeaseRevokeRequest(id: 7))
        shell.send(.leaseRevoke, LeaseRevokeRequest(id: 8))
        shell.runUntilIdle()
        shell.get("a", end: "c")
        // As in etcd, the time left is rounded down, so a fresh 100-second lease reports 99.
        #expect(
            shell.responses() == [
                "#6 99 of 100 s, keys [\"a\", \"b\"]", "#7 -1 of 0 s, keys []", "#8 leases [\"9\", \"7\"]",
                "#9 renewed, 100 s", "#10 renewed, 0 s", "#11 revoked at 5",
                "#12 rejected: etcdserver: requested lease not found", "#13 [] at 5",
            ])
        #expect(shell.member.leaseCounts.renewed == 1)
        shell.send(.leaseGrant, LeaseGrantRequest(ttl: 5))
        shell.runUntilIdle()
        #expect(lastResponse(shell)?.hasSuffix(", 5 s") == true)
    }

    @Test("a lease isn't granted if the database is full")
    func fullDatabaseRejectsGrant() throws {
        var options = TestShell.options
        options.quotaBytes = 1
        let shell = try FirstStepsTests.ready(options)
        grant(shell, 7, ttl: 100)
        shell.runUntilIdle()
        #expect(
            lastResponse(shell) == "rejected: etcdserver: mvcc: database space exceeded" && shell.member.leaseIDs == [])
    }

    @Test("a long list of leases is sorted in several turns")
    func longList() throws {
        var options = TestShell.options
        options.work.slice = 10
        let shell = try FirstStepsTests.ready(options)
        let leases = (1...100).map { LeaseID(rawValue: $0) }
        for lease in leases { grant(shell, lease, ttl: 1000 - lease.rawValue) }
        shell.runUntilIdle()
        _ = shell.responses()
        shell.send(.leaseLeases, LeaseLeasesRequest())
        #expect(shell.responses() == [] && shell.hasWork)
        shell.runUntilIdle()
        #expect(lastResponse(shell) == "leases \(leases.reversed().map { "\($0)" })")
    }

    @Test("Member-L1: a lease expires after its TTL and no sooner, and each renewal resets its timer")
    func expiresAfterTTL() throws {
        let shell = try FirstStepsTests.ready()
        grant(shell, 7, ttl: 5, key: "a")
        shell.runUntilIdle()
        for _ in 0..<3 {
            shell.wait(milliseconds: 4900)
            _ = renew(shell, 7)
            #expect(lastResponse(shell) == "renewed, 5 s")
        }
        shell.wait(milliseconds: 5000)
        shell.runUntilIdle()
        #expect(shell.member.leaseIDs.count == 1 && shell.member.revision == 2)
        shell.wait(milliseconds: 200)
        shell.runUntilIdle()
        #expect(shell.member.leaseIDs.count == 0 && shell.member.revision == 3)
    }

    @Test("leases also expire while auth is enabled, and while users change")
    func expiryWithUsers() throws {
        let shell = try CallerTests.guarded()
        for id in 1...20 as ClosedRange<Int64> {
            let lease = LeaseID(rawValue: id)
            shell.send(.leaseGrant, LeaseGrantRequest(ttl: 5, id: lease), from: .server)
            shell.send(.put, PutRequest(key: "c", lease: lease), from: .server)
            shell.runUntilIdle()
            for change in 0..<60 {
                let role = AuthRoleAddRequest(name: "\(id)-\(change)")
                shell.send(.command(.authRoleAdd), role, from: .server)
                shell.wait(milliseconds: 100)
            }
            shell.wait(milliseconds: 200)
            shell.runUntilIdle()
            #expect(shell.member.leaseIDs.count == 0)
        }
    }

    @Test("500 leases that expire together are gone within a second, and can be renewed until their revocation")
    func massExpiryIsRateLimited() throws {
        let shell = try FirstStepsTests.ready()
        for id in 1...500 { grant(shell, LeaseID(rawValue: Int64(id)), ttl: 10) }
        shell.runUntilIdle()
        shell.wait(milliseconds: 10_000)
        #expect(shell.member.leaseIDs.count == 500)
        shell.wait(milliseconds: 200)
        shell.runUntilIdle()
        // Revocations are rate-limited, so only some of the leases are gone yet.
        #expect((200...400).contains(shell.member.leaseIDs.count))
        _ = renew(shell, 500)
        #expect(lastResponse(shell) == "renewed, 10 s")
        shell.wait(milliseconds: 800)
        shell.runUntilIdle()
        #expect(shell.member.leaseIDs.count == 1)
    }

    @Test("a lease that's being revoked reports a TTL of 0, and a renewal waits for the revocation to finish")
    func renewalWaitsForRevocation() throws {
        let shell = try FirstStepsTests.ready()
        grant(shell, 7, ttl: 5, key: "a")
        shell.runUntilIdle()
        _ = shell.responses()
        shell.diskHangs = true
        shell.wait(milliseconds: 5300)
        shell.send(.leaseTimeToLive, LeaseTimeToLiveRequest(id: 7))
        #expect(lastResponse(shell) == "0 of 5 s, keys []")
        _ = renew(shell, 7)
        shell.wait(milliseconds: 300)
        #expect(shell.responses() == [] && shell.member.leaseIDs.count == 1)
        shell.diskHangs = false
        shell.runUntilIdle()
        shell.wait(milliseconds: 100)
        #expect(lastResponse(shell) == "renewed, 0 s" && shell.member.leaseIDs.count == 0)
    }

    @Test("during a CORRUPT alarm, the leader retries revoking an expired lease every three seconds")
    func retriesRevocationDuringCorruptAlarm() throws {
        let shell = try FirstStepsTests.ready()
        grant(shell, 7, ttl: 5, key: "a")
        shell.send(.alarm, AlarmRequest(action: .activate, memberID: 1, alarm: .corrupt))
        shell.runUntilIdle()
        let entries = shell.disks.entries.count
        func wait(seconds: Int) {
            for _ in 0..<10 * seconds {
                shell.wait(milliseconds: 100)
                shell.runUntilIdle()
            }
        }
        wait(seconds: 13)
        // The lease expired after 5 s, so there were attempts at about 5, 8 and 11 s.
        #expect(shell.disks.entries.count == entries + 3 && shell.member.leaseIDs.count == 1)
        shell.send(.alarm, AlarmRequest(action: .deactivate, memberID: 1, alarm: .corrupt))
        wait(seconds: 3)
        #expect(shell.member.leaseIDs.count == 0)
    }

    @Test("a follower forwards lease calls to the leader, and waits for a new leader if that one fails")
    func followerForwardsLeaseCalls() throws {
        let (group, leader, follower) = try ReadTests.three()
        grant(follower, 7, ttl: 60, key: "a")
        group.runUntilIdle()
        _ = follower.responses()
        group.wait(milliseconds: 2000)
        follower.send(.leaseTimeToLive, LeaseTimeToLiveRequest(id: 7, keys: true))
        group.runUntilIdle()
        // Two seconds have passed, and just under 58 s is rounded down.
        #expect(lastResponse(follower) == "57 of 60 s, keys [\"a\"]")
        _ = renew(follower, 7)
        group.runUntilIdle()
        #expect(lastResponse(follower) == "renewed, 60 s")
        _ = renew(follower, 8)
        group.runUntilIdle()
        #expect(lastResponse(follower) == "renewed, 0 s")

        group.isolated = [leader.member.id.rawValue]
        _ = renew(follower, 7)
        group.runUntilIdle()
        #expect(follower.responses() == [])
        _ = try group.elect()
        group.wait(milliseconds: 500)
        #expect(lastResponse(follower) == "renewed, 60 s")
        // Without a leader, the request fails after the request timeout.
        group.isolated = [1, 2, 3]
        group.wait(milliseconds: 5000)
        _ = renew(follower, 7)
        group.wait(milliseconds: 6900)
        #expect(follower.responses().isEmpty)
        group.wait(milliseconds: 300)
        #expect(lastResponse(follower) == "rejected: etcdserver: no leader")
    }

    @Test("a burst of renewals at a follower neither delays nor displaces those of another connection")
    func renewalBurstDoesNotStarveOthers() throws {
        var options = TestShell.options
        options.waitingRequests = 1_000
        let (group, leader, follower) = try ReadTests.three(options)
        grant(leader, 7, ttl: 60)
        group.runUntilIdle()
        let renewal = LeaseKeepAliveRequest(id: 7)
        for _ in 0..<1_500 { follower.send(.leaseKeepAlive, renewal, over: ClientConnection(number: 1)) }
        let others = (0..<10).map { _ in follower.send(.leaseKeepAlive, renewal, over: ClientConnection(number: 2)) }
        follower.turn()
        #expect(Set(follower.leaseForwards.map(\.request)).isSuperset(of: others))
        // Only 1,000 of the first connection's 1,500 renewals fit in the queue.
        #expect(follower.errors.count == 500)
    }

    @Test("a lease's keys are listed as of a single revision, even if that takes several slices")
    func listsKeysAtOneRevision() throws {
        var options = TestShell.options
        options.work.turn = 40
        options.work.slice = 4
        let shell = try FirstStepsTests.ready(options)
        let keys = ["a"] + (100..<400).map { "k\($0)" } + ["y"]
        grant(shell, 7, ttl: 60)
        for key in keys { shell.send(.put, PutRequest(key: ByteSlice(utf8: key), lease: 7)) }
        shell.runUntilIdle()
        let id = shell.send(.leaseTimeToLive, LeaseTimeToLiveRequest(id: 7, keys: true))
        shell.put("k399", "without a lease")
        shell.send(.deleteRange, DeleteRangeRequest(key: "y"))
        shell.send(.put, PutRequest(key: "z", lease: 7))
        shell.send(.compact, CompactionRequest(revision: 306, physical: true))
        shell.runUntilIdle()
        shell.wait(milliseconds: 3_000)
        shell.runUntilIdle()
        let responses = shell.responses()
        #expect(responses.contains("#\(id.rawValue) 59 of 60 s, keys \(keys)"))
        #expect(responses.contains { $0.hasSuffix("compacted, at 306") })
    }

    @Test("a new leader resets each lease to its full TTL plus an election timeout")
    func newLeaderExtendsLeases() throws {
        let (group, leader, _) = try ReadTests.three()
        grant(leader, 7, ttl: 10, key: "a")
        group.wait(milliseconds: 9000)
        group.isolated = [leader.member.id.rawValue]
        let next = try group.elect()
        // The lease now lasts 11 s: its TTL plus the election timeout.
        group.wait(milliseconds: 10_800)
        #expect(next.member.leaseIDs.count == 1)
        group.wait(milliseconds: 500)
        #expect(next.member.leaseIDs.count == 0)
    }

    @Test("a lease that expires during a leadership transfer is revoked once the transfer fails")
    func revokesAfterFailedTransfer() throws {
        let (group, leader, follower) = try ReadTests.three()
        grant(leader, 7, ttl: 5, key: "a")
        group.runUntilIdle()
        group.wait(milliseconds: 4700)
        // For an election timeout, Raft waits for this follower and rejects all proposals.
        group.isolated = [follower.member.id.rawValue]
        leader.send(.moveLeader, MoveLeaderRequest(targetID: follower.member.id))
        group.wait(milliseconds: 800)
        #expect(leader.member.leaseIDs.count == 1 && leader.member.revision == 2)
        group.wait(milliseconds: 500)
        #expect(leader.isLeader)
        #expect(leader.member.leaseIDs.count == 0 && leader.member.revision == 3)
    }

    @Test("Member-L2: a leader that was paused revokes no lease that its successor has renewed")
    func pausedLeaderRevokesNothing() throws {
        let (group, old, _) = try ReadTests.three()
        grant(old, 7, ttl: 10, key: "a")
        group.runUntilIdle()
        _ = old.responses()
        // The paused process receives nothing, and does not notice that time passes.
        let id = old.member.id.rawValue
        group.shells[id] = nil
        let next = try group.elect()
        for _ in 0..<10 {
            group.wait(milliseconds: 5000)
            _ = renew(next, 7)
            group.runUntilIdle()
            #expect(lastResponse(next) == "renewed, 10 s")
        }
        group.shells[id] = old
        old.now = next.now
        old.member.advance(toMilliseconds: old.now, into: &old.output)
        #expect(old.isLeader)
        // It does not claim to have renewed the lease. The new leader does that.
        _ = renew(old, 7)
        #expect(old.responses() == [])
        group.wait(milliseconds: 5000)
        #expect(!old.isLeader && next.isLeader)
        #expect(next.member.leaseIDs.count == 1 && old.member.leaseIDs.count == 1 && next.member.revision == 2)
        _ = lastResponse(old)
        _ = renew(old, 7)
        group.runUntilIdle()
        #expect(lastResponse(old) == "renewed, 10 s")
    }

    @Test("a leader that was just replaced doesn't report a lease granted by its successor as missing")
    func staleLeaderDoesNotReportLeaseMissing() throws {
        let (group, old, _) = try ReadTests.three()
        old.get("a")
        group.runUntilIdle()
        _ = old.responses()
        // Its clock is stopped, so its last contact with a majority seems recent.
        let id = old.member.id.rawValue
        group.shells[id] = nil
        grant(try group.elect(), 7, ttl: 60)
        group.runUntilIdle()
        _ = renew(old, 7)
        old.runUntilIdle()
        #expect(old.isLeader && old.responses() == [])
        group.shells[id] = old
        group.wait(milliseconds: 1000)
        #expect(lastResponse(old) == "renewed, 60 s")
    }

    @Test("a new leader resumes a lease from its last checkpoint, unless a renewal has cleared it")
    func newLeaderResumesFromCheckpoint() throws {
        var options = TestShell.options
        options.checkpointsLeases = true
        let (group, leader, _) = try ReadTests.three(options)
        grant(leader, 7, ttl: 3600)
        grant(leader, 8, ttl: 3600)
        group.wait(milliseconds: 1_000_000)
        _ = leader.responses()
        _ = renew(leader, 8)
        group.wait(milliseconds: 200)
        #expect(lastResponse(leader) == "renewed, 3600 s")
        group.isolated = [leader.member.id.rawValue]
        let next = try group.elect()
        next.send(.leaseTimeToLive, LeaseTimeToLiveRequest(id: 7))
        next.send(.leaseTimeToLive, LeaseTimeToLiveRequest(id: 8))
        group.runUntilIdle()
        // The last checkpoint was written 899.9 s after the grant, and the remaining 2700.1 s were rounded up.
        #expect(next.responses() == ["#1 2701 of 3600 s, keys []", "#2 3600 of 3600 s, keys []"])
    }

    @Test("a renewal waits for an uncommitted checkpoint, which would otherwise shorten the renewed lease")
    func renewalDuringCheckpoint() throws {
        var options = TestShell.options
        options.checkpointsLeases = true
        let (group, leader, _) = try ReadTests.three(options)
        grant(leader, 7, ttl: 3600)
        // The leader writes the checkpoint after 300 s, but does not learn that the others have it.
        group.wait(milliseconds: 298_000)
        _ = leader.responses()
        group.holding = .appResp
        group.wait(milliseconds: 4000)
        _ = renew(leader, 7)
        group.wait(milliseconds: 500)
        #expect(leader.responses() == [])
        group.holding = nil
        group.wait(milliseconds: 1000)
        #expect(lastResponse(leader) == "renewed, 3600 s")
        group.isolated = [leader.member.id.rawValue]
        let next = try group.elect()
        next.send(.leaseTimeToLive, LeaseTimeToLiveRequest(id: 7))
        group.runUntilIdle()
        #expect(lastResponse(next) == "3600 of 3600 s, keys []")
    }
}
