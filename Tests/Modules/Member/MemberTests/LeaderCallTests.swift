// LeaderCallTests.swift: moving the leadership, promoting learners, and the cluster version.

import Apply
import Bytes
import EtcdAPI
import Identifiers
import Member
import Membership
import MemoryShell
import Protobuf
import Raft
import RaftMessages
import Testing

@Suite("Requests that depend on the leader")
struct LeaderCallTests {
    // MARK: Moving the leadership

    @Test("a transfer to a member that cannot be reached fails after the request timeout")
    func transferToUnreachableMemberTimesOut() throws {
        let (group, leader, follower) = try MemberChangeTests.connected()
        group.isolated = [follower.member.id.rawValue]
        _ = leader.responses()
        leader.send(.moveLeader, MoveLeaderRequest(targetID: follower.member.id))
        // Check just before and just after the 7-second request timeout.
        group.wait(milliseconds: 6900)
        #expect(leader.responses() == [])
        group.wait(milliseconds: 200)
        #expect(leader.responses() == ["#1 rejected: etcdserver: request timed out, leader transfer took too long"])
        #expect(leader.isLeader)
    }

    @Test("a transfer to the leader itself aborts the pending transfer, so writes are accepted again")
    func transferToSelf() throws {
        let (group, leader, follower) = try MemberChangeTests.connected()
        group.isolated = [follower.member.id.rawValue]
        for target in [follower.member.id, leader.member.id] {
            leader.send(.moveLeader, MoveLeaderRequest(targetID: target))
            group.wait(milliseconds: 100)
        }
        leader.put("a", "1")
        group.wait(milliseconds: 100)
        #expect(leader.member.revision == 2)
    }

    @Test("a failed transfer isn't started again, which would block writes a second time")
    func failedTransferIsNotRetried() throws {
        let (group, leader, follower) = try ReadTests.three()
        group.isolated = [follower.member.id.rawValue]
        leader.send(.moveLeader, MoveLeaderRequest(targetID: follower.member.id))
        group.wait(milliseconds: 1500)
        // Another request makes the leader recheck the one that's still waiting.
        leader.send(.memberPromote, MemberPromoteRequest(id: 9))
        leader.put("a", "1")
        group.runUntilIdle()
        #expect(leader.responses().last == "#3 put at 2")
    }

    @Test("a deposed leader doesn't disturb its successor with a late transfer or by shutting down")
    func deposedLeaderStartsNoTransfer() throws {
        let (group, old, new) = try ReadTests.three()
        group.connect()
        let third = try #require(group.shells.values.first { $0 !== old && $0 !== new })
        old.send(.moveLeader, MoveLeaderRequest(targetID: third.member.id))
        old.member.stop()
        old.member.received(
            Message(type: .heartbeat, to: old.member.id, from: new.member.id, term: 9), into: &old.output)
        old.runUntilIdle()
        #expect(old.outbox.map(\.type) == [.heartbeatResp])
    }

    @Test("a leader that shuts down waits for its successor's election, but only until the request timeout")
    func endlessElection() throws {
        let (group, leader, _) = try ReadTests.three()
        group.connect()
        group.holding = .voteResp
        leader.member.stop()
        group.wait(milliseconds: 6900)
        #expect(!leader.isClosed)
        group.wait(milliseconds: 300)
        #expect(leader.isClosed)
    }

    @Test("a leader that shuts down first hands over to the voter that has been connected longest")
    func shutdownTransfersLeadership() throws {
        let (group, leader, _) = try MemberChangeTests.connected()
        let others = group.shells.values.filter { $0 !== leader }.map { $0.member.id }
        leader.member.peer(others[0], isConnected: false, into: &leader.output)
        leader.member.peer(others[0], isConnected: true, into: &leader.output)
        leader.member.stop()
        #expect(!leader.isClosed)
        for _ in 0..<3 where !leader.isClosed { group.wait(milliseconds: 100) }
        #expect(leader.isClosed && leader.member.leader == others[1])
        #expect(group[others[1].rawValue].isLeader)
        // A follower closes at once.
        let follower = group[others[0].rawValue]
        follower.member.stop()
        follower.runUntilIdle()
        #expect(follower.isClosed)
    }

    @Test("a leader that can't hand over shuts down after a timeout, or at once if no voter is connected")
    func shutdownWithoutSuccessor() throws {
        let (group, leader, _) = try MemberChangeTests.connected()
        group.isolated = [leader.member.id.rawValue]
        leader.member.stop()
        group.wait(milliseconds: 500)
        #expect(!leader.isClosed)
        group.wait(milliseconds: 7000)
        #expect(leader.isClosed)
        let next = try group.elect()
        for id in [1, 2, 3] as [MemberID] { next.member.peer(id, isConnected: false, into: &next.output) }
        next.member.stop()
        next.runUntilIdle()
        #expect(next.isClosed && next !== leader)
    }

    @Test("if the whole cluster shuts down, the old leader does not wait for a new one")
    func stoppedTogether() throws {
        let (group, leader, _) = try MemberChangeTests.connected()
        group.isolated = [leader.member.id.rawValue]
        leader.member.stop()
        group.wait(milliseconds: 100)
        #expect(!leader.isClosed)
        for id in [1, 2, 3] as [MemberID] { leader.member.peer(id, isConnected: false, into: &leader.output) }
        group.wait(milliseconds: 100)
        #expect(leader.isClosed)
    }

    // MARK: Promoting learners

    /// Adds a learner and starts it. Returns it when it has the whole log.
    private func learner(_ group: Group, _ leader: TestShell) throws -> TestShell {
        leader.send(.memberAdd, MemberAddRequest(peerURLs: ["http://127.0.0.1:2390"], isLearner: true))
        group.runUntilIdle()
        let id = try #require(leader.member.membership.learners.first).rawValue
        group.shells[id] = try TestShell(MemoryDisks(), id: id)
        group.wait(milliseconds: 1000)
        return group[id]
    }

    @Test("a learner rejects calls that it does not serve before it checks the user")
    func learnerRejectsBeforeCheckingAuth() throws {
        let (group, leader, _) = try MemberChangeTests.connected()
        let learner = try learner(group, leader)
        let root = AuthUserAddRequest(name: "root", options: UserAddOptions(noPassword: true))
        leader.send(.command(.authUserAdd), root)
        leader.send(.command(.authUserGrantRole), AuthUserGrantRoleRequest(user: "root", role: "root"))
        leader.send(.command(.authEnable), AuthEnableRequest())
        group.wait(milliseconds: 300)
        let list = learner.send(.memberList, MemberListRequest())
        let put = learner.send(.put, PutRequest(key: "a"), from: .invalid)
        let status = learner.send(.status, StatusRequest())
        _ = learner.responses()
        #expect(learner.errors == [list: .notSupportedForLearner, put: .notSupportedForLearner, status: .userEmpty])
    }

    @Test("a running learner can be promoted to a voter through a follower")
    func promotesLearnerThroughFollower() throws {
        let (group, leader, follower) = try MemberChangeTests.connected()
        let learner = try learner(group, leader)
        learner.get("a")
        #expect(learner.responses().last == "#1 rejected: etcdserver: rpc not supported for learner")
        learner.get("a", serializable: true)
        #expect(learner.responses() == ["#2 [] at 1"], "a learner serves reads that may be stale")
        _ = follower.responses()
        follower.send(.memberPromote, MemberPromoteRequest(id: learner.member.id))
        group.wait(milliseconds: 200)
        let responses = follower.responses()
        #expect(responses.count == 1 && responses[0].hasPrefix("#1 members m1 m2 m3 m"), "\(responses)")
        #expect(leader.member.raft.configuration.voters.contains(learner.member.id))
    }

    @Test("a forwarded promotion is repeated until a leader responds, and fails after the request timeout")
    func retriesForwardedPromotion() throws {
        let (group, leader, follower) = try MemberChangeTests.connected()
        let learner = try learner(group, leader)
        _ = follower.responses()
        // The leader cannot be reached for a moment.
        group.isolated = [leader.member.id.rawValue]
        follower.send(.memberPromote, MemberPromoteRequest(id: learner.member.id))
        group.wait(milliseconds: 300)
        #expect(follower.responses() == [])
        group.isolated = []
        group.wait(milliseconds: 300)
        #expect(follower.responses().filter { $0.hasPrefix("#1 members") }.count == 1)
        // No leader at all.
        group.isolated = [1, 2, 3]
        group.wait(milliseconds: 4000)
        follower.send(.memberPromote, MemberPromoteRequest(id: learner.member.id))
        group.wait(milliseconds: 7100)
        #expect(follower.responses().last == "#2 rejected: etcdserver: no leader")
    }

    @Test("a forwarded promotion that gets an HTTP error is retried after a pause, whatever the body says")
    func forwardingError() throws {
        let (_, leader, follower) = try ReadTests.three()
        let request = follower.send(.memberPromote, MemberPromoteRequest(id: 9))
        follower.turn()
        let members = leader.member.membership.peersJSON
        follower.member.promotionForwarded(request, status: 500, body: members.view, into: &follower.output)
        follower.turn()
        #expect(follower.responses().isEmpty && follower.forwards.count == 1)
        follower.wait(milliseconds: 100)
        #expect(follower.forwards.count == 2)
    }

    @Test("the strict check rejects a promotion if too few voters have started", arguments: [true, false])
    func promotionWithoutQuorum(isStrict: Bool) throws {
        var options = TestShell.options
        options.checksReconfiguration = isStrict
        let (group, leader, _) = try ReadTests.three(options)
        group.connect()
        // The strict check wants five seconds of uninterrupted connection before it adds a member.
        group.wait(milliseconds: 5100)
        let learner = try learner(group, leader)

        // A member counts as started once it has a name. Erase the followers' names, and don't let them publish again.
        group.holding = .prop
        for id: UInt64 in 1...3 where group[id] !== leader {
            let erase = group[id].member.membership.attributesCommand(name: "", clientURLs: [], requestID: id, as: .v2)
            leader.member.operate(.propose([Entry(data: try #require(erase))]), into: &leader.output)
        }
        group.runUntilIdle()
        let request = leader.send(.memberPromote, MemberPromoteRequest(id: learner.member.id))
        group.runUntilIdle()
        #expect(leader.errors[request] == (isStrict ? .notEnoughStartedMembers : nil))
    }

    // MARK: The cluster version

    @Test("the cluster stays at 3.4 until its last member with that version is upgraded")
    func olderMember() throws {
        let group = try Group(3)
        group.versions = [1: "3.4.23", 2: "3.4.23", 3: "3.4.23"]
        let leader = try group.elect()
        #expect(leader.member.membership.version?.description == "3.4.0")

        // etcd 3.4 crashes when it applies `authStatus`, and ignores the hash of a password.
        let status = leader.send(.command(.authStatus), AuthStatusRequest())
        leader.send(.command(.authUserAdd), AuthUserAddRequest(name: "alice", password: "secret"))
        leader.finishPasswords()
        group.wait(milliseconds: 100)
        _ = leader.responses()
        #expect(leader.errors[status] == .notCapable)
        let user = AuthUserAddRequest(name: "alice", password: "secret", hashedPassword: Base64.encode("secret"))
        let commands = leader.disks.entries.map { (try? InternalRaftRequest(decoding: $0.data))?.command }
        #expect(commands.contains(.authUserAdd(user)))

        group.versions = [:]
        group.wait(milliseconds: 3700)
        #expect(
            leader.member.membership.version?.description == "3.4.0", "the leader only polls every four seconds")
        group.wait(milliseconds: 400)
        for shell in group.shells.values { #expect(shell.member.membership.version == .v3_5) }
        // The version cannot become higher, so the leader stops asking the members for theirs.
        leader.wantsVersions = false
        for _ in 0..<90 { leader.wait(milliseconds: 100) }
        #expect(!leader.wantsVersions)
    }

    @Test("two of three members serve clients before the third has started")
    func missingMember() throws {
        let group = try Group(3)
        group.isolated = [3]
        let leader = try group.elect()
        #expect(leader.member.membership.version?.description == "3.0.0")
        #expect(leader.responses() == ["ready"])
        group.isolated = []
        group.wait(milliseconds: 5000)
        #expect(leader.member.membership.version == .v3_5)
    }
}
