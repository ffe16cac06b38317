// HangingDiskTests.swift: a disk that does not respond affects only its own member.

import Bytes
import Identifiers
import Member
import Raft
import TestSupport
import Testing

@Suite("Hanging disks")
struct HangingDiskTests {
    @Test("a leader whose disk hangs logs a warning, hands over leadership, and catches up once the disk recovers")
    func stalledLeaderHandsOver() throws {
        let (group, leader, _) = try ReadTests.three()
        leader.diskHangs = true
        leader.put("a", "1")
        // The leader tolerates the stall for one election timeout, which is a second.
        group.wait(milliseconds: 900)
        #expect(leader.isLeader)
        group.wait(milliseconds: 300)
        #expect(!leader.isLeader)
        #expect(
            leader.responses().contains { $0.contains("warning: this leader's disk has not finished a write") })
        let next = try group.elect()
        next.put("a", "2")
        group.runUntilIdle()
        #expect(next.responses() == ["#1 put at 3"])
        leader.diskHangs = false
        group.wait(milliseconds: 200)
        #expect(leader.member.revision == next.member.revision && next.isLeader)
    }

    @Test(
        "a follower whose disk hangs for an hour doesn't queue an acknowledgment for every heartbeat", .needsOptimizer
    )
    func stalledFollowerQueuesFewMessages() throws {
        let (group, leader, follower) = try ReadTests.three()
        follower.diskHangs = true
        leader.put("a", "1")
        group.wait(milliseconds: 3_600_000)
        #expect(leader.isLeader)
        follower.diskHangs = false
        follower.runUntilIdle()
        #expect(follower.outbox.count < 5, "\(follower.outbox.count) messages were waiting")
    }

    @Test("a leader that shuts down doesn't hand over to a member whose disk hangs")
    func shutdownSkipsStalledSuccessor() throws {
        let (group, leader, _) = try MemberChangeTests.connected()
        let others = group.shells.values.filter { $0 !== leader }
        // Reconnect the second follower. The first has now been connected longest, so it would normally be chosen.
        leader.member.peer(others[1].member.id, isConnected: false, into: &leader.output)
        leader.member.peer(others[1].member.id, isConnected: true, into: &leader.output)
        others[0].diskHangs = true
        leader.put("a", "1")
        group.runUntilIdle()
        leader.member.stop()
        group.wait(milliseconds: 300)
        #expect(others[1].isLeader)
    }

    @Test("if all disks hang, the leader stays and caps its log, and writes complete once the disks recover")
    func recoversAfterAllDisksHang() throws {
        var options = TestShell.options
        options.raft.maxUncommittedBytes = 1000
        let (group, leader, _) = try ReadTests.three(options)
        for shell in group.shells.values { shell.diskHangs = true }
        let last = leader.member.raft.log.last.index
        for number in 0..<100 {
            leader.put("k\(number)", String(repeating: "v", count: 50))
            group.runUntilIdle()
        }
        // Only a fraction of the 100 puts fits in the 1,000 uncommitted bytes.
        #expect(leader.member.raft.log.last.index < last + 30)
        group.wait(milliseconds: 5000)
        #expect(leader.isLeader)
        for shell in group.shells.values { shell.diskHangs = false }
        group.wait(milliseconds: 200)
        #expect(leader.responses().filter { $0.contains("put at") }.count == 100)
    }
}
