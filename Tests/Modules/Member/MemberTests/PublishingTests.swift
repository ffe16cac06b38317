// PublishingTests.swift: when a member publishes its attributes and the cluster version, and when it's ready.

import EtcdAPI
import Identifiers
import Member
import Membership
import MemoryShell
import RaftMessages
import Testing

@Suite("Becoming ready for clients")
struct PublishingTests {
    @Test("a member isn't ready until the cluster has a version and knows its client URLs")
    func readyNeedsVersionAndClientURLs() throws {
        let group = try Group(3)
        group.answersVersionRequests = false
        group.holding = .prop
        let leader = try group.elect()
        #expect(leader.member.membership.own?.clientURLs == TestShell.options.clientURLs)
        #expect(leader.responses().isEmpty, "it would reject every request")
        group.answersVersionRequests = true
        group.runUntilIdle()
        for shell in group.shells.values {
            #expect(shell.responses().contains("ready") == shell.isLeader, "the followers' proposals are held back")
            #expect(shell.counts["requestVersions"] == (shell.isLeader ? 1 : nil), "only the leader polls, and once")
        }
        #expect(group.held.count == 2, "each follower has one proposal in flight")
    }

    @Test(
        "a member that hasn't caught up with a leader isn't ready, and doesn't blame the cluster version",
        arguments: [false, true])
    func notCaughtUp(hasRunBefore: Bool) throws {
        let group = try Group(3)
        if hasRunBefore { group.wait(milliseconds: 2500) }
        let shell = try group[1].crashed()
        shell.wait(milliseconds: 15_000)
        #expect(shell.responses().isEmpty, "there's no leader")
        for _ in 0..<30 {
            shell.member.received(Message(type: .heartbeat, to: 1, from: 2, term: 9), into: &shell.output)
            shell.runUntilIdle()
            shell.wait(milliseconds: 500)
        }
        #expect(shell.responses().isEmpty, "none of the new leader's entries have arrived")
    }

    @Test("a joining member publishes nothing and adopts no version until it has applied the entry that adds it")
    func joiningMemberWaitsToPublish() throws {
        let leader = try FirstStepsTests.ready()
        let shell = try TestShell(MemoryDisks(), id: 9)
        var append = Message(type: .app, to: 9, from: 1, term: leader.member.term)
        append.entries = leader.disks.entries
        append.commit = leader.member.committed
        shell.member.received(append, into: &shell.output)
        shell.runUntilIdle()
        try #require(shell.member.applied == append.commit)
        #expect(shell.outbox.allSatisfy { $0.type == .appResp })
        #expect(shell.member.versions.cluster == nil)
    }

    @Test("a leader decides on the version only when it has applied every earlier decision")
    func oneDecision() throws {
        let group = try Group(3)
        group.answersVersionRequests = false
        group.holding = .appResp
        let leader = try group.elect()
        func proposesAfterPoll() -> Bool {
            let last = leader.member.lastEntry
            leader.member.versionsReported([:], into: &leader.output)
            leader.turn()
            return leader.member.lastEntry > last
        }
        #expect(!proposesAfterPoll(), "its log may contain a previous leader's decision")
        group.holding = nil
        group.wait(milliseconds: 300)
        #expect(proposesAfterPoll())
        #expect(!proposesAfterPoll(), "its own decision is still in flight")
    }

    @Test("a member without a leader reports that as an error in its status")
    func statusReportsNoLeader() throws {
        let (_, leader, follower) = try ReadTests.three()
        follower.member.reconnectFailed(to: leader.member.id, into: &follower.output)
        follower.send(.status, StatusRequest())
        #expect(follower.responses().joined().contains("errors=[\"etcdserver: no leader\"]"))
    }
}
