// MemberChangeTests.swift: adding, removing, updating and promoting members.

import Backend
import Bytes
import EtcdAPI
import Foundation
import Identifiers
import Member
import Membership
import MemoryShell
import Protobuf
import Raft
import RaftMessages
import TestSupport
import Testing

@Suite("Membership changes")
struct MemberChangeTests {
    /// Three members that have been connected for six seconds.
    static func connected() throws -> (Group, leader: TestShell, follower: TestShell) {
        let (group, leader, follower) = try ReadTests.three()
        group.connect()
        group.wait(milliseconds: 6000)
        return (group, leader, follower)
    }

    private static func url(_ id: UInt64) -> String { "http://127.0.0.1:\(id)" }

    // MARK: The same responses as from etcd

    /// Sends the request on one line of member_changes.txt. `ids` maps the file's member names to IDs.
    private func send(_ words: [String], to shell: TestShell, _ ids: [String: MemberID]) -> RequestID {
        func id(_ index: Int) -> MemberID { ids[words[index]] ?? .none }
        switch words[0] {
        case "add": return shell.send(.memberAdd, MemberAddRequest(peerURLs: [words[1]]))
        case "learner": return shell.send(.memberAdd, MemberAddRequest(peerURLs: [words[1]], isLearner: true))
        case "remove": return shell.send(.memberRemove, MemberRemoveRequest(id: id(1)))
        case "update": return shell.send(.memberUpdate, MemberUpdateRequest(id: id(1), peerURLs: [words[2]]))
        case "promote": return shell.send(.memberPromote, MemberPromoteRequest(id: id(1)))
        case "move": return shell.send(.moveLeader, MoveLeaderRequest(targetID: id(1)))
        default:
            let actions: [String: DowngradeRequest.DowngradeAction] = ["ENABLE": .enable, "CANCEL": .cancel]
            return shell.send(
                .downgrade,
                DowngradeRequest(action: actions[words[1]] ?? .validate, version: words.dropFirst(2).first ?? ""))
        }
    }

    @Test("three members respond to each request as a real cluster does (member_changes.txt)")
    func responsesMatchEtcd() throws {
        let file = checkout.appending(path: "Tests/Processes/Cluster/member_changes.txt")
        let (group, leader, follower) = try Self.connected()
        let other = try #require(group.shells.values.first { $0 !== leader && $0 !== follower })
        let shells = ["leader": leader, "follower": follower, "other": other]
        var ids = shells.mapValues { $0.member.id }
        // An arbitrary ID that no member has.
        ids["unknown"] = 4660
        var count = 0
        for line in try String(contentsOf: file, encoding: .utf8).split(separator: "\n") where !line.hasPrefix("#") {
            // A line has the form "member: request -> expected result".
            let parts = line.split(separator: "->").map { $0.trimmingCharacters(in: .whitespaces) }
            var request = parts[0]
            for (name, shell) in shells {
                let url = try #require(shell.member.membership[shell.member.id]?.peerURLs.first)
                request = request.replacingOccurrences(of: "url(\(name))", with: url)
            }
            let words = request.split(separator: " ").map(String.init)
            let shell = try #require(shells[String(words[0].dropLast())])
            _ = shell.responses()
            let id = send(Array(words.dropFirst()), to: shell, ids)
            group.wait(milliseconds: 500)
            let error = shell.errors[id]
            #expect(error.map { "\($0.code.rawValue) \($0.text)" } ?? "ok" == parts[1], "\(line)")
            #expect(shell.responses().contains { $0.hasPrefix("#\(id.rawValue) ") }, "\(line): no response")

            // Later lines refer to the most recently added member as "new".
            let known = Set(ids.values)
            if let added = leader.member.membership.peers.first(where: { !known.contains($0.id) }) {
                ids["new"] = added.id
            }
            count += 1
        }
        // Make sure that the file's requests were really run.
        #expect(count > 25)
        #expect(follower.isLeader)
    }

    // MARK: Entries

    @Test("membership changes are encoded as in etcd 3.5")
    func entriesMatchEtcd() throws {
        let (group, leader, _) = try Self.connected()
        func last() throws -> ConfChange {
            group.runUntilIdle()
            let entry = try #require(leader.disks.entries.last)
            #expect(entry.type == .confChange)
            return try ConfChange(decoding: entry.data)
        }
        leader.send(.memberAdd, MemberAddRequest(peerURLs: [Self.url(9), Self.url(8)], isLearner: true))
        let added = try last()
        let id = added.nodeID
        #expect(added.type == .addLearnerNode && added.id != 0)
        let urls = #"["http://127.0.0.1:8","http://127.0.0.1:9"]"#
        #expect(added.context.lossyText == #"{"id":\#(id.rawValue),"peerURLs":\#(urls),"isLearner":true}"#)

        leader.send(.memberUpdate, MemberUpdateRequest(id: 1, peerURLs: [Self.url(7)]))
        #expect(try last().context.lossyText == #"{"id":1,"peerURLs":["http://127.0.0.1:7"]}"#)
        leader.send(.memberRemove, MemberRemoveRequest(id: id))
        let removed = try last()
        #expect(removed.type == .removeNode && removed.nodeID == id && removed.context.isEmpty)
        #expect(
            ConfChange(promoting: 7).context.lossyText == #"{"id":7,"peerURLs":null,"isPromote":true}"#)
    }

    // MARK: Checks

    @Test("adding a member needs five seconds of connection to a quorum, and a removal must keep quorum")
    func changesNeedHealthyCluster() throws {
        let (group, leader, _) = try ReadTests.three()
        func add(learner: Bool = false) -> String {
            let id = leader.send(.memberAdd, MemberAddRequest(peerURLs: [Self.url(9)], isLearner: learner))
            group.runUntilIdle()
            return leader.errors[id].map { "\($0)" } ?? ""
        }
        #expect(add() == "etcdserver: unhealthy cluster")
        group.connect()
        group.wait(milliseconds: 4000)
        #expect(add(learner: true) == "etcdserver: unhealthy cluster")
        group.wait(milliseconds: 2000)
        #expect(add() == "")
        // Four voters now, of which one does not run. Its removal is safe, that of any other is not.
        let new = try #require(leader.member.membership.peers.first { $0.name.isEmpty }).id
        leader.member.peer(2, isConnected: false, into: &leader.output)
        let running = try #require([1, 3].first { $0 != leader.member.id })
        let refused = leader.send(.memberRemove, MemberRemoveRequest(id: running))
        let allowed = leader.send(.memberRemove, MemberRemoveRequest(id: new))
        group.runUntilIdle()
        #expect(leader.errors[refused] == (leader.member.id == 2 ? nil : .unhealthy))
        #expect(leader.errors[allowed] == nil)
    }

    @Test("a membership change isn't acknowledged until it's in the database file, but a put is")
    func waitsForDatabase() throws {
        let shell = try FirstStepsTests.ready()
        _ = shell.responses()
        shell.send(.memberUpdate, MemberUpdateRequest(id: 1, peerURLs: [Self.url(9)]))
        shell.put("a", "1")
        shell.turn()
        shell.syncLog()
        #expect(shell.responses() == ["#2 put at 2"])
        shell.syncPages()
        #expect(shell.responses().map { $0.prefix(2) } == ["#1"])
    }

    @Test("a member that only hears of a removal saves it without waiting for the next regular batch")
    func everyMemberSavesRemoval() throws {
        let (group, leader, follower) = try Self.connected()
        let removed = try #require([1, 2, 3].first { $0 != leader.member.id && $0 != follower.member.id })
        leader.send(.memberRemove, MemberRemoveRequest(id: removed))
        group.runUntilIdle()
        #expect(try follower.disks.openDatabase().applied.index == leader.member.committed)
    }

    @Test("a member needs peer URLs that every other member can parse", arguments: [[], ["foo"], ["unix://socket"]])
    func badURLs(urls: [String]) throws {
        let shell = try FirstStepsTests.ready()
        let update = shell.send(.memberUpdate, MemberUpdateRequest(id: 1, peerURLs: urls))
        let add = shell.send(.memberAdd, MemberAddRequest(peerURLs: urls))
        shell.runUntilIdle()
        #expect(shell.errors == [update: .badMemberURLs, add: .badMemberURLs])
    }

    @Test("with one of three voters not started, only changes that keep the quorum are accepted")
    func missingVoter() throws {
        let group = try Group(2)
        let leader = try group.elect()
        group.connect()
        // Just past the five seconds of connection that adding a member requires.
        group.wait(milliseconds: 5100)
        func error(_ method: Member.Method, _ request: some WireMessage) -> APIError? {
            let id = leader.send(method, request)
            group.runUntilIdle()
            return leader.errors[id]
        }
        _ = error(.memberAdd, MemberAddRequest(peerURLs: [Self.url(7)], isLearner: true))
        _ = error(.memberAdd, MemberAddRequest(peerURLs: [Self.url(8)]))
        let learner = leader.member.membership.learners[0]
        let missing = leader.member.membership.voters[2]
        leader.member.peer(learner, isConnected: true, into: &leader.output)

        #expect(error(.memberRemove, MemberRemoveRequest(id: 1)) == .notEnoughStartedMembers)
        #expect(error(.memberRemove, MemberRemoveRequest(id: learner)) == nil)
        #expect(error(.memberAdd, MemberAddRequest(peerURLs: [Self.url(9)], isLearner: true)) == .unhealthy)
        #expect(error(.memberRemove, MemberRemoveRequest(id: missing)) == nil)
    }

    @Test("without the strict check, risky changes are accepted, but the last voter still can't be removed")
    func withoutStrictCheck() throws {
        var options = TestShell.options
        options.checksReconfiguration = false
        let (group, leader, _) = try ReadTests.three(options)
        leader.send(.memberAdd, MemberAddRequest(peerURLs: [Self.url(9)]))
        group.runUntilIdle()
        #expect(leader.responses() == ["#1 added [\"http://127.0.0.1:9\"], members m1 m2 m3 ?"])
        leader.send(.memberRemove, MemberRemoveRequest(id: leader.member.id))
        group.runUntilIdle()
        #expect(leader.errors.isEmpty)

        let alone = try FirstStepsTests.ready(options)
        let request = alone.send(.memberRemove, MemberRemoveRequest(id: 1))
        alone.execute()
        #expect(alone.errors[request] == .notEnoughStartedMembers, "the last voter's removal is never proposed")
    }

    @Test("adding a second voter that isn't running blocks all writes and logs a warning")
    func unstartedSecondVoterBlocksWrites() throws {
        let shell = try FirstStepsTests.ready()
        shell.send(.memberRemove, MemberRemoveRequest(id: 1))
        #expect(
            shell.responses() == ["#1 rejected: etcdserver: re-configuration failed due to not enough started members"])
        shell.send(.memberAdd, MemberAddRequest(peerURLs: [Self.url(9)]))
        shell.runUntilIdle()
        let responses = shell.responses()
        #expect(responses.last == "#2 added [\"http://127.0.0.1:9\"], members m1 ?")
        #expect(responses.first?.hasPrefix("warning: this cluster needs 2 of its 2 voting members") == true)
        shell.put("a", "1")
        shell.send(.memberAdd, MemberAddRequest(peerURLs: [Self.url(8)]))
        // Just past the 7-second request timeout.
        shell.wait(milliseconds: 7200)
        #expect(
            shell.responses() == [
                "#4 rejected: etcdserver: re-configuration failed due to not enough started members",
                "#3 rejected: etcdserver: request timed out",
            ])
        // The member has stepped down by now, so this put is never proposed and gets a different error.
        shell.put("a", "1")
        shell.wait(milliseconds: 7200)
        #expect(shell.responses() == ["#5 rejected: context deadline exceeded"])
    }

    @Test("the second of two concurrent changes is dropped, and a put between them is applied once")
    func dropsConcurrentChange() throws {
        let (group, leader, _) = try Self.connected()
        _ = leader.responses()
        leader.send(.memberUpdate, MemberUpdateRequest(id: 1, peerURLs: [Self.url(11)]))
        leader.put("a", "1")
        leader.send(.memberUpdate, MemberUpdateRequest(id: 2, peerURLs: [Self.url(12)]))
        group.runUntilIdle()
        #expect(leader.responses() == ["#2 put at 2", "#1 members m1 m2 m3"])
        group.wait(milliseconds: 7100)
        #expect(leader.responses() == ["#3 rejected: etcdserver: request timed out"])
        #expect(leader.member.membership[2]?.peerURLs != [Self.url(12)] && leader.member.revision == 2)
    }

    @Test("Member-M1: a joint change reaches the database, and replaying it doesn't repeat the writes after it")
    func jointReplay() throws {
        var options = TestShell.options
        options.appliesJointChanges = true
        let shell = try FirstStepsTests.ready(options)
        let change = ConfChangeV2(changes: [ConfChangeSingle(type: .addLearnerNode, nodeID: 2)])
        shell.member.operate(.propose([Entry(type: .confChangeV2, data: change.encoded())]), into: &shell.output)
        shell.put("a", "1")
        shell.runUntilIdle()
        shell.member.stop()
        shell.runUntilIdle()
        let stored: ConfState? = try shell.disks.openDatabase().applied.confState
        #expect(stored?.learners == [2])
        #expect(try shell.crashed(options: options).member.revision == 2)
    }

    // MARK: Removal

    @Test("a member that's asked to remove itself still responds, and reports its removal once")
    func memberRemovesItself() throws {
        let (group, leader, follower) = try Self.connected()
        for shell in [leader, follower] { _ = shell.responses() }
        follower.send(.memberRemove, MemberRemoveRequest(id: follower.member.id))
        group.runUntilIdle()
        let rest = [1, 2, 3].filter { $0 != follower.member.id.rawValue }.map { "m\($0)" }.joined(separator: " ")
        let responses = follower.responses()
        #expect(Set(responses) == ["#1 members \(rest)", "removed"] && responses.count == 2)
        // The remaining two continue.
        leader.put("a", "1")
        group.runUntilIdle()
        #expect(leader.responses() == ["#1 put at 2"])
        // It learns the same from its log at the next start.
        #expect(try follower.crashed().responses() == ["removed"])
    }

    @Test("a removed leader doesn't exit until it has told the others and stepped down")
    func removedLeaderStays() throws {
        let (group, leader, _) = try Self.connected()
        leader.send(.memberRemove, MemberRemoveRequest(id: leader.member.id))
        group.runUntilIdle()
        #expect(!leader.responses().contains("removed"), "the others may not know yet that the removal is committed")
        group.wait(milliseconds: 1500)
        #expect(leader.responses().contains("removed"))
    }

    @Test("a member with an empty disk and its old ID stops, and says how to replace it")
    func emptyDisk() throws {
        let (group, leader, follower) = try Self.connected()
        leader.put("a", "1")
        group.runUntilIdle()
        let id = follower.member.id.rawValue
        let forgetful = try TestShell(MemoryDisks(), id: id)
        group.shells[id] = forgetful
        group.wait(milliseconds: 300)
        let reason = try #require(forgetful.stopped)
        #expect(reason.contains("the disk has lost synced data. Remove this member from the cluster and add it again"))
    }
}
