// LeaseExpiryTests.swift: the leader's lease timers, when they race with log entries and elections.

import Backend
import Bytes
import EtcdAPI
import Identifiers
import Member
import MemoryShell
import Protobuf
import Raft
import RaftMessages
import Testing
import Work

@Suite("Lease expiry")
struct LeaseExpiryTests {
    /// Runs a turn after a pause in which Raft got no ticks, so a leader doesn't step down.
    private func resume(_ shell: TestShell, afterSeconds seconds: Int64) {
        shell.now += seconds * 1000
        shell.member.advance(toMilliseconds: shell.now, into: &shell.output)
        shell.turn()
    }

    @Test("a lease whose ID was reused is revoked only once")
    func reusedID() throws {
        let shell = try FirstStepsTests.ready()
        shell.grantLease(7, ttl: 2)
        shell.revokeLease(7)
        shell.grantLease(7, ttl: 2)
        shell.runUntilIdle()
        shell.wait(milliseconds: 2100)
        #expect(shell.member.leaseCounts.expired == 1, "a second revocation could end the ID's next lease")
    }

    @Test("every lease expires, even if more are due at once than the leader examines in a turn")
    func massExpiry() throws {
        var options = TestShell.options
        options.work.turn = 10
        let shell = try FirstStepsTests.ready(options)
        for id in 1...30 { shell.grantLease(LeaseID(rawValue: Int64(id)), ttl: 2) }
        shell.runUntilIdle()
        #expect(shell.member.violatedInvariant == nil)
        shell.wait(milliseconds: 2500)
        shell.runUntilIdle()
        #expect(shell.member.leaseIDs == [], "the leader lost track of these leases")
    }

    @Test("earlier leases with the same ID don't count toward the limit on revocations per second")
    func earlierLeases() throws {
        let shell = try FirstStepsTests.ready()
        for _ in 0..<100 {
            shell.grantLease(7, ttl: 2)
            shell.revokeLease(7)
        }
        shell.grantLease(7, ttl: 5)
        shell.runUntilIdle()
        shell.wait(milliseconds: 3000)
        shell.grantLease(8, ttl: 2)
        shell.runUntilIdle()
        shell.wait(milliseconds: 2100)
        shell.runUntilIdle()
        #expect(shell.member.leaseIDs == [], "both leases should expire on time")
    }

    @Test("renewed leases don't count toward the limit on revocations per second")
    func renewedLeases() throws {
        let shell = try FirstStepsTests.ready()
        let renewed = (1...100).map { LeaseID(rawValue: $0) }
        for lease in renewed + [101] { shell.grantLease(lease, ttl: 2) }
        shell.runUntilIdle()
        shell.wait(milliseconds: 1000)
        for lease in renewed { shell.renewLease(lease) }
        shell.wait(milliseconds: 1100)
        shell.runUntilIdle()
        #expect(shell.member.leaseIDs == renewed, "the abandoned lease should expire on time")
    }

    @Test("leases that are waiting for a retry don't count toward the limit on revocations per second")
    func retriedLeases() throws {
        let shell = try FirstStepsTests.ready()
        for id in 1...100 { shell.grantLease(LeaseID(rawValue: Int64(id)), ttl: 2) }
        shell.runUntilIdle()
        shell.wait(milliseconds: 100)
        shell.grantLease(101, ttl: 2)
        // The alarm makes every revocation fail, so the first 100 leases are waiting for a retry when lease 101
        // expires.
        shell.send(.alarm, AlarmRequest(action: .activate, memberID: 1, alarm: .corrupt))
        for _ in 0..<21 {
            shell.runUntilIdle()
            shell.wait(milliseconds: 100)
        }
        #expect(shell.member.leaseCounts.expired == 101)
    }

    @Test("Member-L1: a rejected revocation doesn't shorten the lease")
    func rejectedRevocation() throws {
        let shell = try CallerTests.guarded()
        shell.grantLease(7, ttl: 100, keys: ["b"])
        shell.revokeLease(7, as: .certificate("carol"))
        shell.runUntilIdle()
        shell.wait(milliseconds: 4000)
        shell.runUntilIdle()
        #expect(shell.member.leaseIDs == [7], "carol ended a lease without permission")
    }

    @Test("Member-L1: an expired lease can't be renewed just because someone else's revocation was rejected")
    func rejectedDuringExpiry() throws {
        let (group, leader, _) = try ReadTests.three()
        CallerTests.addUsers(at: leader, group.runUntilIdle)
        leader.grantLease(7, ttl: 2, keys: ["b"])
        group.runUntilIdle()
        group.wait(milliseconds: 2000)

        // Carol's revocation is still uncommitted when the lease expires, so the leader appends its own.
        group.holding = .appResp
        let forbidden = leader.revokeLease(7, as: .certificate("carol"))
        group.runUntilIdle()
        let acknowledgments = group.held
        group.wait(milliseconds: 100)

        // A keepalive arrives after hers has been rejected, but before the leader's commits.
        for message in acknowledgments { leader.member.received(message, into: &leader.output) }
        leader.runUntilIdle()
        try #require(leader.errors[forbidden] == .permissionDenied)
        let keepAlive = leader.renewLease(7)
        group.holding = nil
        group.wait(milliseconds: 200)
        #expect(leader.member.leaseIDs == [])
        #expect(leader.leaseReply(to: keepAlive) == "renewed, 0 s", "the client relies on a lease that's gone")
    }

    // MARK: Leader changes

    @Test("a leader revokes nothing until a quorum has confirmed that it's still the leader")
    func unconfirmedLeader() throws {
        let (group, leader, _) = try ReadTests.three()
        leader.grantLease(7, ttl: 2)
        group.runUntilIdle()
        resume(leader, afterSeconds: 3)
        let keepAlive = leader.renewLease(7)
        group.runUntilIdle()
        #expect(leader.leaseReply(to: keepAlive) == "renewed, 2 s")
    }

    @Test("a new leader doesn't renew a lease whose revocation it has inherited")
    func inheritedRevocation() throws {
        let (group, old, _) = try ReadTests.three()
        old.grantLease(7, ttl: 60)
        group.runUntilIdle()

        // The old leader acknowledges the revocation, but can't tell its followers that it's committed.
        group.holding = .appResp
        let revocation = old.revokeLease(7)
        group.runUntilIdle()
        group.isolated = [old.member.id.rawValue]
        for message in group.held { old.member.received(message, into: &old.output) }
        let next = try group.elect()
        try #require(old.leaseReply(to: revocation) == "revoked at 1")

        let keepAlive = next.renewLease(7)
        group.holding = nil
        group.wait(milliseconds: 300)
        #expect(next.leaseReply(to: keepAlive) == "renewed, 0 s", "a revoked lease came back to life")
    }

    @Test("leases have the right time left even if they're read or granted in the middle of a takeover")
    func longTakeover() throws {
        let old = try FirstStepsTests.ready()
        for id in 1...1600 { old.grantLease(LeaseID(rawValue: Int64(id)), ttl: 60) }
        old.runUntilIdle()
        var options = TestShell.options
        options.work.turn = 200
        let shell = try old.crashed(options: options)
        while shell.member.applied <= old.member.lastEntry {
            shell.turn()
            shell.syncLog()
        }

        // The new leader has only started the first few hundred timers.
        let inherited = (1...8).map { shell.leaseTimeToLive(LeaseID(rawValue: $0)) }
        let reused = (11...18).map { LeaseID(rawValue: $0) }
        for lease in reused {
            shell.revokeLease(lease)
            shell.grantLease(lease, ttl: 10)
        }
        shell.runUntilIdle()
        shell.wait(milliseconds: 100)
        for id in inherited { #expect(shell.leaseReply(to: id) == "60 of 60 s, keys []") }
        for lease in reused {
            let reply = shell.leaseReply(to: shell.leaseTimeToLive(lease))
            #expect(reply == "9 of 10 s, keys []", "only an inherited lease gets an extra election timeout")
        }
    }

    @Test("a leader that's deposed by a snapshot doesn't look for revocations in the entries it replaced")
    func deposedBySnapshot() throws {
        let (group, old, next) = try ReadTests.three()
        old.grantLease(7, ttl: 60)
        group.runUntilIdle()
        let metadata = SnapshotMetadata(confState: ConfState(voters: [1, 2, 3]), index: 100, term: 9)
        let message = Message(
            type: .snap, to: old.member.id, from: next.member.id, term: 9, snapshot: Snapshot(metadata: metadata))
        old.member.received(message, into: &old.output)
        old.runUntilIdle()
        #expect(old.restores.count == 1)
    }

    @Test("a follower has no timers, so it lists leases by ID instead of by deadline")
    func followerHasNoTimers() throws {
        let (group, leader, follower) = try ReadTests.three()
        leader.grantLease(7, ttl: 60)
        leader.grantLease(8, ttl: 10)
        group.runUntilIdle()
        let list = follower.send(.leaseLeases, LeaseLeasesRequest())
        #expect(follower.leaseReply(to: list) == #"leases ["7", "8"]"#)
        #expect(follower.member.violatedInvariant == nil)
    }

    // MARK: Checkpoints

    private var checkpointing: Member.Options {
        var options = TestShell.options
        options.checkpointsLeases = true
        return options
    }

    @Test("a leader sends nothing unless a lease has expired or needs a checkpoint", arguments: [400, 3600])
    func quietLeader(ttl: Int64) throws {
        let (group, leader, _) = try ReadTests.three(checkpointing)
        leader.grantLease(7, ttl: ttl)
        group.runUntilIdle()
        resume(leader, afterSeconds: 300)
        // Only the long lease needs a checkpoint, which means one append for each follower.
        #expect(leader.outbox.count == (ttl == 3600 ? 2 : 0))
    }

    @Test("a leader writes no checkpoints unless they're enabled")
    func checkpointsDisabled() throws {
        let shell = try FirstStepsTests.ready()
        shell.grantLease(7, ttl: 3600)
        shell.runUntilIdle()
        let grant = shell.member.lastEntry
        resume(shell, afterSeconds: 300)
        #expect(shell.member.lastEntry == grant)
    }

    @Test("a keepalive doesn't wait for a checkpoint that Raft dropped during a leadership transfer")
    func droppedCheckpoint() throws {
        let (group, leader, follower) = try ReadTests.three(checkpointing)
        leader.grantLease(7, ttl: 3600)
        group.runUntilIdle()
        group.holding = .appResp
        leader.put("a", "uncommitted")
        group.runUntilIdle()
        leader.member.operate(.transferLeadership(to: follower.member.id), into: &leader.output)
        resume(leader, afterSeconds: 300)
        let keepAlive = leader.renewLease(7)
        group.runUntilIdle()
        #expect(leader.leaseReply(to: keepAlive) == "renewed, 3600 s")
    }

    @Test("the invariant check reports a lease whose checkpoint is longer than its TTL")
    func impossibleCheckpoint() throws {
        let old = try FirstStepsTests.ready()
        // A lease is stored under its big-endian ID.
        let key = ByteSlice([0, 0, 0, 0, 0, 0, 0, 7])
        let lease = StoredLease(id: 7, ttl: 10, remainingTTL: 1000).encoded()
        try old.disks.change { try $0.put(key.view, lease.view, in: .lease) }
        let shell = try old.crashed()
        shell.runUntilIdle()
        #expect(shell.member.violatedInvariant == "no deadline within the TTL of lease 7")
    }
}
