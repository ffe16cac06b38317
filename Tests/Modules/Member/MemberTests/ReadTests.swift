// ReadTests.swift: linearizable reads in a cluster of three, and requests that time out.

import Backend
import BoltFile
import Bytes
import EtcdAPI
import Identifiers
import MVCC
import Member
import Membership
import MemoryShell
import Protobuf
import Raft
import RaftMessages
import Testing

@Suite("Linearizable reads")
struct ReadTests {
    /// Starts three members and waits until they are ready for clients.
    static func three(_ options: Member.Options = TestShell.options) throws -> (
        Group, leader: TestShell, follower: TestShell
    ) {
        let group = try Group(3, options: options)
        let leader = try group.elect()
        for shell in group.shells.values { #expect(shell.responses() == ["ready"]) }
        let follower = group.shells.values.first { !$0.member.isLeader }!
        return (group, leader, follower)
    }

    @Test("a hundred reads need one round of heartbeats, on the leader and on a follower")
    func readsShareOneHeartbeatRound() throws {
        let (group, leader, follower) = try Self.three()
        leader.put("a", "1")
        group.runUntilIdle()
        _ = leader.responses()
        for shell in [leader, follower] {
            let before = group.delivered
            for _ in 0..<100 { shell.get("a") }
            #expect(shell.responses() == [])
            group.runUntilIdle()
            let responses = shell.responses()
            #expect(responses.count == 100 && responses.allSatisfy { $0.hasSuffix("[a=1] at 2") })
            #expect(group.delivered[.heartbeat]! - (before[.heartbeat] ?? 0) == 2, "one round, two followers")
        }
        #expect(group.delivered[.readIndex] == 1, "the follower has sent one ReadIndex request")
    }

    @Test("thousands of reads that wait together are answered in several turns", arguments: [false, true])
    func manyReads(fails: Bool) throws {
        let (group, leader, _) = try Self.three()
        for _ in 0..<5_000 { leader.get("a") }
        leader.turn()

        // Release all reads at once, either by timing them out or by completing their heartbeat round.
        if fails {
            leader.member.advance(toMilliseconds: leader.now + 60_000, into: &leader.output)
        } else {
            for heartbeat in exchange(&leader.outbox, with: []) {
                let follower = group[heartbeat.to.rawValue]
                follower.member.received(heartbeat, into: &follower.output)
                follower.turn()
                for reply in exchange(&follower.outbox, with: []) {
                    leader.member.received(reply, into: &leader.output)
                }
            }
        }
        var responsesPerTurn: [Int] = []
        repeat {
            leader.turn()
            responsesPerTurn.append(leader.responses().count)
        } while leader.member.hasWork
        #expect(
            responsesPerTurn.allSatisfy { $0 <= 2_500 } && responsesPerTurn.reduce(0, +) == 5_000, "\(responsesPerTurn)"
        )
    }

    @Test("a linearizable read on a follower waits until earlier writes are applied there")
    func followerWaits() throws {
        let (group, leader, follower) = try Self.three()
        // The followers receive the write, but haven't fsynced it yet.
        leader.put("a", "1")
        leader.runUntilIdle()
        let messages = leader.outbox
        leader.outbox = []
        for message in messages {
            let shell = group[message.to.rawValue]
            shell.member.received(message, into: &shell.output)
            shell.turn()
        }
        follower.get("a", serializable: true)
        #expect(follower.responses() == ["#1 [] at 1"], "a serializable read may be old")
        follower.get("a")
        #expect(follower.responses() == [])
        group.runUntilIdle()
        #expect(follower.responses() == ["#2 [a=1] at 2"])
    }

    @Test("Member-R1: a leader that is isolated serves no linearizable reads")
    func isolatedLeaderServesNoLinearizableReads() throws {
        let (group, old, _) = try Self.three()
        old.put("a", "1")
        group.runUntilIdle()
        _ = old.responses()
        group.isolated = [old.member.id.rawValue]
        let new = try group.elect()
        #expect(new !== old)
        new.put("a", "2")
        group.runUntilIdle()
        _ = new.responses()
        old.get("a")
        old.get("a", serializable: true)
        group.wait(milliseconds: 500)
        #expect(old.responses() == ["#3 [a=1] at 2"])
        // It gets no response from the others and repeats the ReadIndex request until the read times out.
        group.wait(milliseconds: 7000)
        #expect(old.responses() == ["#2 rejected: etcdserver: request timed out"])
        #expect(old.member.readIndexCounts.failed == 1 && old.member.readIndexCounts.slow == 1)
        new.get("a")
        group.runUntilIdle()
        #expect(new.responses() == ["#2 [a=2] at 3"])
    }

    @Test("a read that waits for the old leader gets an error when the leader changes")
    func leaderChanged() throws {
        let (group, old, _) = try Self.three()
        group.isolated = [old.member.id.rawValue]
        let new = try group.elect()
        old.get("a")
        group.wait(milliseconds: 300)
        #expect(old.responses() == [])
        group.isolated = []
        group.wait(milliseconds: 1000)
        #expect(old.member.leader == new.member.id)
        #expect(old.responses() == ["#1 rejected: etcdserver: leader changed"])
    }

    @Test("a lost ReadIndex request is repeated after half a second")
    func retriesLostReadIndex() throws {
        let (group, _, follower) = try Self.three()
        follower.get("a")
        follower.turn()
        #expect(follower.outbox.map(\.type) == [.readIndex])
        follower.outbox = []
        group.wait(milliseconds: 400)
        #expect(follower.responses() == [])
        group.wait(milliseconds: 200)
        #expect(follower.responses() == ["#1 [] at 1"])
    }

    @Test("a ReadIndex that takes longer than half a second is not ignored")
    func slowResponse() throws {
        let (group, _, follower) = try Self.three()
        group.holding = .readIndexResp
        follower.get("a")
        group.wait(milliseconds: 1200)
        let first = try #require(group.held.first)
        follower.member.received(first, into: &follower.output)
        follower.runUntilIdle()
        #expect(follower.responses() == ["#1 [] at 1"])
    }

    @Test("Member-R2: the late response to an earlier ReadIndex request does not release a later read")
    func lateResponse() throws {
        let (group, leader, follower) = try Self.three()
        group.holding = .readIndexResp
        follower.get("a")
        group.runUntilIdle()
        let late = try #require(group.held.first)
        group.holding = nil
        group.wait(milliseconds: 600)
        #expect(follower.responses() == ["#1 [] at 1"], "the repeated request has succeeded")

        // The others commit a write that this follower does not receive.
        group.isolated = [follower.member.id.rawValue]
        leader.put("a", "1")
        group.runUntilIdle()
        #expect(leader.responses() == ["#1 put at 2"])
        follower.get("a")
        follower.runUntilIdle()
        follower.member.received(late, into: &follower.output)
        follower.runUntilIdle()
        #expect(follower.responses() == [], "the index is from before the write")
        #expect(follower.member.readIndexCounts.failed == 0 && follower.member.readIndexCounts.slow == 1)
        group.isolated = []
        group.wait(milliseconds: 600)
        #expect(follower.responses() == ["#2 [a=1] at 2"])
    }

    @Test("Member-R2: a ReadIndex from before a restart releases no read, even if the clock was set back")
    func responseFromEarlierRun() throws {
        let (group, leader, follower) = try Self.three()
        group.holding = .readIndexResp
        follower.get("a")
        group.runUntilIdle()
        let late = try #require(group.held.first)
        group.isolated = [follower.member.id.rawValue]
        leader.put("a", "1")
        group.runUntilIdle()

        // The seed is the start time, so the new request has a lower number than the old one.
        let restarted = try TestShell(follower.disks, id: follower.member.id.rawValue, seed: 0)
        restarted.get("a")
        restarted.runUntilIdle()
        restarted.member.received(late, into: &restarted.output)
        #expect(restarted.responses() == [], "the read would miss an acknowledged write")
    }

    @Test("a read doesn't fail if its member loses the leader and finds the same one again")
    func readSurvivesReconnectToLeader() throws {
        let (group, leader, follower) = try Self.three()
        follower.get("a")
        follower.turn()
        follower.outbox = []
        follower.member.reconnectFailed(to: leader.member.id, into: &follower.output)
        group.wait(milliseconds: 600)
        #expect(follower.responses() == ["#1 [] at 1"])
    }

    @Test("a cancelled read gets no response")
    func cancelledReadGetsNoResponse() throws {
        let (group, _, follower) = try Self.three()
        let canceled = follower.get("a")
        follower.get("b")
        follower.member.cancel(canceled)
        group.runUntilIdle()
        #expect(follower.responses() == ["#2 [] at 1"])
    }

    @Test("read-only transactions and linearizable member lists wait like other reads")
    func transactionsAndMemberListsWait() throws {
        let (group, _, follower) = try Self.three()
        let get = RequestOp(request: .requestRange(RangeRequest(key: "a")))
        let serializableGet = RequestOp(request: .requestRange(RangeRequest(key: "a", serializable: true)))
        follower.send(.txn, TxnRequest(success: [get], failure: [serializableGet]))
        follower.send(.txn, TxnRequest(success: [serializableGet], failure: [serializableGet]))
        follower.send(.memberList, MemberListRequest(linearizable: true))
        follower.send(.memberList, MemberListRequest())
        let atOnce = follower.responses()
        #expect(atOnce.map { $0.prefix(2) } == ["#2", "#4"])
        group.runUntilIdle()
        #expect(follower.responses() == ["#1 txn yes, 1 at 1", "#3 members m1 m2 m3"])
    }

    @Test("a follower forwards writes to the leader, and responds to its own clients")
    func followerForwardsWrites() throws {
        let (group, leader, follower) = try Self.three()
        follower.put("a", "1")
        leader.put("b", "2")
        group.runUntilIdle()
        #expect(follower.responses().count == 1 && leader.responses().count == 1)
        follower.get("a", end: "c")
        group.runUntilIdle()
        #expect(follower.responses()[0].contains("[a=1 b=2] at 3"))
        // Members with the same log have the same data.
        var hashes: Set<String> = []
        for shell in group.shells.values {
            shell.send(.hashKV, HashKVRequest())
            shell.runUntilIdle()
            hashes.insert(shell.responses()[0].split(separator: " ").dropFirst().joined(separator: " "))
        }
        #expect(hashes.count == 1)
    }
}

@Suite("Timeouts")
struct DeadlineTests {
    @Test("without a leader, writes and reads time out, and the write never happens")
    func withoutLeader() throws {
        let (group, leader, follower) = try ReadTests.three()
        group.isolated = [1, 2, 3]
        group.wait(milliseconds: 3000)
        #expect(leader.member.leader == .none && follower.member.leader == .none)
        _ = leader.responses()
        leader.put("a", "1")
        leader.get("a")
        leader.send(.status, StatusRequest())
        // Check just before and just after the 7-second request timeout.
        group.wait(milliseconds: 6900)
        let early = leader.responses()
        #expect(early.count == 1 && early[0].contains(#"leader=0"#) && early[0].contains("etcdserver: no leader"))
        group.wait(milliseconds: 200)
        #expect(
            leader.responses().sorted() == [
                "#1 rejected: context deadline exceeded", "#2 rejected: etcdserver: request timed out",
            ])
        // The write was dropped, so it never reaches the log.
        group.isolated = []
        _ = try group.elect()
        group.runUntilIdle()
        leader.get("a")
        group.runUntilIdle()
        #expect(leader.responses().last?.contains("[] at 1") == true)
    }

    @Test("writes that arrive without a leader are proposed when there is one")
    func waitsForLeader() throws {
        let (group, leader, follower) = try ReadTests.three()
        group.isolated = [1, 2, 3]
        group.wait(milliseconds: 3000)
        #expect(follower.member.leader == .none)
        follower.put("a", "1")
        follower.turn()
        #expect(follower.outbox.allSatisfy { $0.type != .prop })
        group.isolated = [leader.member.id.rawValue]
        _ = try group.elect()
        group.runUntilIdle()
        #expect(follower.responses() == ["#1 put at 2"])
    }

    @Test("thousands of writes time out in order, except for the cancelled ones")
    func manyWritesTimeOutInOrder() throws {
        let (group, leader, _) = try ReadTests.three()
        group.isolated = [1, 2, 3]
        group.wait(milliseconds: 3000)
        #expect(leader.member.leader == .none)
        var canceled: Set<UInt64> = []
        for number in 0..<5000 {
            let id = leader.put("k\(number)", "v")
            if number % 3 == 0 {
                leader.member.cancel(id)
                canceled.insert(id.rawValue)
            }
        }
        leader.wait(milliseconds: 6900)
        leader.now += 200
        // A turn rejects at most 1,000.
        for _ in 0..<4 {
            leader.member.advance(toMilliseconds: leader.now, into: &leader.output)
            leader.turn()
        }
        let remaining = (1...5000 as ClosedRange<UInt64>).filter { !canceled.contains($0) }
        #expect(leader.responses() == remaining.map { "#\($0) rejected: context deadline exceeded" })
        group.isolated = []
        _ = try group.elect()
        leader.get("k", end: "l")
        group.runUntilIdle()
        #expect(leader.responses().last?.contains("[] at 1") == true, "none of them was ever proposed")
    }

    @Test("a write that a leader accepted without a quorum times out")
    func withoutQuorum() throws {
        let (group, leader, _) = try ReadTests.three()
        for id in group.shells.keys where id != leader.member.id.rawValue {
            leader.member.peer(MemberID(rawValue: id), isConnected: true, into: &leader.output)
        }
        leader.wait(milliseconds: 100)
        group.isolated = [leader.member.id.rawValue]
        leader.put("a", "1")
        leader.turn()
        leader.wait(milliseconds: 7000)
        // By then it has stepped down, and knows no other leader.
        #expect(leader.responses() == ["#1 rejected: etcdserver: request timed out"])
    }

    @Test("a write's timeout error mentions a lost connection to the leader")
    func connectionLost() throws {
        let (group, leader, follower) = try ReadTests.three()
        follower.member.peer(leader.member.id, isConnected: true, into: &follower.output)
        group.wait(milliseconds: 200)
        // Its proposal is lost, but it still receives the leader's heartbeats.
        follower.put("a", "1")
        follower.turn()
        follower.outbox = []
        follower.member.peer(leader.member.id, isConnected: false, into: &follower.output)
        group.wait(milliseconds: 7000)
        #expect(follower.responses() == ["#1 rejected: etcdserver: request timed out, possibly due to connection lost"])
    }

    @Test("if the others can't reconnect to their leader, they do not wait for the whole election timeout")
    func crashedLeader() throws {
        let (group, leader, follower) = try ReadTests.three()
        group.isolated = [leader.member.id.rawValue]
        for shell in group.shells.values where shell !== leader {
            shell.member.reconnectFailed(to: leader.member.id, into: &shell.output)
        }
        let begin = follower.now
        _ = try group.elect()
        #expect(follower.now - begin < 900, "the whole timeout is at least a second after the last heartbeat")
    }

    @Test(
        "a follower only gives up on its leader if it can't reconnect and early elections are on",
        arguments: [false, true])
    func keepsLeader(electsEarly: Bool) throws {
        var options = TestShell.options
        options.electsEarly = electsEarly
        let (_, leader, follower) = try ReadTests.three(options)
        let id = leader.member.id
        follower.member.peer(id, isConnected: true, into: &follower.output)
        follower.member.reconnectFailed(to: 9, into: &follower.output)
        follower.member.peer(id, isConnected: false, into: &follower.output)
        #expect(follower.member.leader == id)
        follower.member.reconnectFailed(to: id, into: &follower.output)
        #expect(follower.member.leader == (electsEarly ? MemberID.none : id))
    }

    @Test("only the new leader blames a timeout on the previous leader's failure, as in etcd")
    func leaderFailure() throws {
        let (group, leader, _) = try ReadTests.three()
        group.connect()
        group.wait(milliseconds: 200)
        group.isolated = [leader.member.id.rawValue]
        let followers = group.shells.values.filter { $0 !== leader }
        for follower in followers {
            follower.put("a", "1")
            follower.turn()
            follower.outbox = []
        }
        let next = try group.elect()
        group.wait(milliseconds: 7000)
        for follower in followers {
            let reason = follower === next ? ", possibly due to previous leader failure" : ""
            #expect(follower.responses() == ["#1 rejected: etcdserver: request timed out\(reason)"])
        }
    }

    @Test("a write that was lost long before an election isn't blamed on the previous leader")
    func lostBeforeElection() throws {
        let (group, leader, follower) = try MemberChangeTests.connected()
        follower.put("a", "1")
        follower.turn()
        follower.outbox = []
        group.wait(milliseconds: 3000)
        leader.send(.moveLeader, MoveLeaderRequest(targetID: follower.member.id))
        group.wait(milliseconds: 4000)
        #expect(follower.responses() == ["#1 rejected: etcdserver: request timed out"])
    }

    @Test("a lost write times out with an unknown outcome, whatever other requests do in the meantime")
    func lostAmongOthers() throws {
        let (group, _, _) = try ReadTests.three()
        let followers = [group[1], group[2], group[3]].filter { !$0.isLeader }
        let shell = followers[0]
        let lost = shell.put("lost", "1")
        shell.turn()
        shell.outbox = []
        for _ in 0..<64 { followers[1].put("a", "1") }
        group.wait(milliseconds: 100)
        #expect(shell.responses() == [], "another member's entry was mistaken for the lost write")

        // A read finishes, and a later write is never proposed.
        shell.get("lost")
        shell.member.leaderConnection(isCongested: true)
        let unproposed = shell.put("b", "1")
        group.wait(milliseconds: 7000)
        #expect(shell.errors == [lost: .timeoutConnectionLost, unproposed: .contextDeadline])
    }
}
