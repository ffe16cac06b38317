// RaftNodeTests.swift: what `RaftNode` promises an application, tested through its public API.
//
// Unless a test says otherwise, the cluster has three voters and node 1 is the leader (NodeCluster.swift).

import Raft
import Testing

@Suite("Raft as a library")
struct RaftNodeTests {
    @Test("a node refuses to start with an invalid configuration")
    func rejectsInvalidConfiguration() {
        let invalid: [(id: UInt64, founders: [UInt64], ticks: Int, harm: String)] = [
            (0, [1], 10, "a vote for node 0 would look like no vote"),
            (1, [], 10, "nobody could ever be elected"),
            (1, [0, 1], 10, "the quorum would need a node that can't exist"),
            (1, [1, 2, 2], 10, "what looks like three nodes couldn't survive a failure"),
            (1, [1], 1, "followers would campaign between heartbeats"),
        ]
        for row in invalid {
            #expect(throws: RaftNode.Refusal.self, "\(row.harm)") {
                try RaftNode(id: row.id, founders: row.founders, electionTicks: row.ticks)
            }
        }
    }

    @Test("an input that the node can't act on is refused")
    func refusesInvalidInput() throws {
        let cluster = try NodeCluster()
        try cluster[1].node.propose(.addLearner(4))
        let appendForNode2 = cluster[1].run()[0].bytes
        try cluster[3].restart()
        let inputs: [(what: String, input: () throws -> Void)] = [
            ("an empty command, which would never be applied", { try cluster[1].node.propose([]) }),
            ("a second membership change at once", { try cluster[1].node.propose(.remove(2)) }),
            ("a command while no leader is known", { try cluster[3].propose("a") }),
            ("a message for another node", { try cluster[3].node.receive(appendForNode2) }),
            ("a corrupt message", { try cluster[3].node.receive([0xff]) }),
        ]
        for row in inputs { #expect(throws: RaftNode.Refusal.self, "\(row.what)") { try row.input() } }
    }

    @Test("all nodes apply the same commands in the same order, and none of Raft's own entries")
    func nodesApplySameCommands() throws {
        let cluster = try NodeCluster()
        try cluster.write("a")
        try cluster.change(.addLearner(4))
        try cluster.elect(2)
        try cluster.write("bc", at: 3)
        #expect(cluster.states == ["abc", "abc", "abc"])
        #expect(cluster[3].node.leader == 2)
    }

    // MARK: Records

    @Test("commands proposed together share one fsync, and committing them needs no other")
    func groupCommit() throws {
        let cluster = try NodeCluster()
        let expected = cluster.hosts.map { $0.fsyncs + 1 }
        try cluster.write("abc")
        #expect(cluster.hosts.map(\.fsyncs) == expected)
    }

    @Test("a leader sends a command before saving it, even while it's still working through earlier actions")
    func sendsBeforeSaving() throws {
        let leader = try NodeCluster(founders: 2)[1]
        try leader.propose("ab")
        leader.run(untilSent: 2)
        let fsyncs = leader.fsyncs
        try leader.propose("c")
        leader.run(untilSent: 1)
        #expect(leader.fsyncs == fsyncs, "the follower's fsync should overlap with the leader's")
    }

    @Test("a node without a snapshot leaves the application's initial state alone")
    func noSnapshot() throws {
        var node = try RaftNode(id: 1, founders: [1, 2, 3])
        let action = node.nextAction()
        #expect(action == nil, "the application would have to decode a snapshot that it never made")
    }

    @Test("an acknowledged command survives a crash, even right after a compaction", arguments: [false, true])
    func acknowledgedCommandSurvivesCrash(compacts: Bool) throws {
        let cluster = try NodeCluster()
        try cluster.write("a")
        try cluster[1].propose("b")
        try cluster[2].receive(cluster[1].run())
        try cluster[1].receive(cluster[2].run(untilSent: 1))
        cluster[1].run()
        if compacts {
            cluster[2].run()
            cluster[2].compact()
        }

        // The leader has applied b. Once it's gone, the only copy is in node 2's records.
        cluster[1].isPartitioned = true
        try cluster[2].restart()
        try cluster.elect(2)
        #expect(cluster.states == ["ab", "ab", "ab"])
    }

    @Test("commands that a new leader overwrote don't come back after a restart", arguments: [false, true])
    func overwrittenCommands(wereSaved: Bool) throws {
        let cluster = try NodeCluster()
        cluster[1].isPartitioned = true
        try cluster[1].propose("xyz")
        if wereSaved { cluster[1].run() }
        try cluster.elect(2)

        // A copy of node 1 answers the heartbeat, so that an unsaved xyz is still queued when the append arrives.
        var copy = cluster[1].node
        cluster[2].node.tick()
        try copy.receive(cluster[2].run()[0].bytes)
        while let action = copy.nextAction() {
            if case .send(let message, 2) = action { try cluster[2].node.receive(message) }
        }
        cluster[1].isPartitioned = false
        try cluster.settle(delivering: cluster[2].run())
        try cluster.write("a", at: 2)
        try cluster[1].restart()
        try cluster.tick(2)
        #expect(cluster.states == ["a", "a", "a"])
    }

    @Test("a node refuses to restart from corrupt or incomplete records")
    func corruptRecords() throws {
        let cluster = try NodeCluster()
        try cluster.write("a")
        try cluster.write("b")
        let early = cluster[1].records
        try cluster.elect(2)
        let vote = cluster[1].records[early.count]
        cluster[1].compact()
        let invalid: [(what: String, records: [[UInt8]])] = [
            ("a record that can't be decoded", early + [[0xff]]),
            ("an empty record, which would erase the term and vote", early + [[]]),
            ("a gap in the log", Array(early.suffix(1))),
            ("a commit index without its entries", [vote]),
            ("old entries after the snapshot that replaced them", cluster[1].records + early),
        ]
        for row in invalid {
            #expect(throws: RaftNode.Refusal.self, "\(row.what)") {
                try RaftNode(id: 1, founders: [1, 2, 3], records: row.records)
            }
        }
    }

    // MARK: Snapshots and membership

    @Test("compaction leaves one record, which restores both the state and the membership")
    func restartsFromCompactedRecord() throws {
        let cluster = try NodeCluster()
        try cluster.write("ab")
        try cluster.change(.remove(3))
        cluster[1].compact()
        try cluster[1].restart()
        cluster[1].run()
        #expect(cluster[1].records.count == 1)
        #expect(cluster[1].state == "ab")
        #expect(cluster[1].node.voters == [1, 2])

        cluster[1].node.compact(snapshot: Array("ab".utf8))
        #expect(cluster[1].node.nextAction() == nil, "with nothing new applied, there's no need to save it again")
    }

    @Test("a new node catches up from a snapshot taken before it joined")
    func newNodeCatchesUpFromSnapshot() throws {
        let cluster = try NodeCluster(spares: 1)
        try cluster.write("ab")
        cluster[1].compact()
        try cluster.change(.addVoter(4))
        try cluster.write("c")
        #expect(cluster[4].state == "abc")
        #expect(cluster[4].node.voters == [1, 2, 3, 4])
    }

    @Test("a lost snapshot is sent again, but only after an election timeout")
    func lostSnapshot() throws {
        let cluster = try NodeCluster()
        cluster[3].isPartitioned = true
        try cluster.write("a")
        _ = try snapshotForNode3(in: cluster)
        try cluster.tick(1, times: 10)
        #expect(cluster[3].state == "")
        try cluster.tick(1)
        #expect(cluster[3].state == "a")
    }

    @Test("a queued membership change isn't applied on top of a newer snapshot")
    func snapshotOvertakesEntries() throws {
        // Hold back the messages that tell node 3 about a new learner, which is then removed again.
        let cluster = try NodeCluster()
        cluster[3].isPartitioned = true
        try cluster[1].node.propose(.addLearner(4))
        let append = cluster[1].run()
        try cluster[2].receive(append)
        try cluster[1].receive(cluster[2].run())
        let commit = cluster[1].run()
        try cluster.change(.remove(4))
        try cluster.write("a")

        try cluster.settle(delivering: append + commit + snapshotForNode3(in: cluster))
        #expect(cluster[3].state == "a")
        #expect(cluster[3].node.learners.isEmpty, "node 3 disagrees with the others about the membership")
    }

    /// Compacts the leader's log, reconnects node 3 and intercepts the snapshot it's sent.
    private func snapshotForNode3(in cluster: NodeCluster) throws -> [NodeMessage] {
        cluster[1].compact()
        cluster[3].isPartitioned = false
        cluster[1].node.tick()

        // It takes a heartbeat and a rejected append for the leader to see how far behind node 3 is.
        for _ in 0..<2 {
            try cluster[3].receive(cluster[1].run())
            try cluster[1].receive(cluster[3].run())
        }
        return cluster[1].run()
    }

    @Test("after a restart, a node doesn't need the vote of a node it has removed")
    func removalSurvivesRestart() throws {
        let cluster = try NodeCluster(founders: 2)
        try cluster.change(.remove(2))
        try #require(cluster[1].node.voters == [1])
        cluster[2].isPartitioned = true
        try cluster[1].restart()
        try cluster.elect(1)
        #expect(cluster[1].node.leader == 1, "node 2 is gone for good, so the cluster would never recover")
    }

    // MARK: Reads

    /// Starts a read on node 3, has node 2 confirm the leader, and intercepts the leader's response.
    private func readResponseForNode3(in cluster: NodeCluster) throws -> [NodeMessage] {
        cluster[3].node.read(id: 7)
        try cluster[1].receive(cluster[3].run())
        try cluster[2].receive(cluster[1].run())
        try cluster[1].receive(cluster[2].run())
        return cluster[1].run()
    }

    @Test("a read on a lagging follower waits for earlier writes, and is answered only once")
    func followerRead() throws {
        let cluster = try NodeCluster()
        cluster[3].isPartitioned = true
        try cluster.write("a")
        cluster[3].isPartitioned = false
        let response = try readResponseForNode3(in: cluster)
        try cluster.settle(delivering: response + response)
        try cluster.tick(1)
        #expect(cluster[3].reads == ["a"])
    }

    @Test("a read that has timed out is never answered")
    func lateReadResponse() throws {
        let cluster = try NodeCluster()
        let response = try readResponseForNode3(in: cluster)
        try cluster.tick(3, times: 11)
        try cluster.tick(1)
        try cluster.settle(delivering: response)
        #expect(cluster[3].reads.isEmpty)
    }

    @Test("a read that's retried after a restart waits until the snapshot is restored")
    func readAfterRestart() throws {
        let cluster = try NodeCluster()
        try cluster.write("a")
        cluster[3].compact()
        let response = try readResponseForNode3(in: cluster)
        try cluster[3].restart()
        cluster[3].node.read(id: 7)
        try cluster.settle(delivering: response)
        #expect(cluster[3].reads == ["a"], "the read must not see the empty state machine")
    }

    // MARK: Tracing

    @Test("tracing is off by default, and each traced run has its own epoch")
    func eachTracedRunHasOwnEpoch() throws {
        let host = try NodeHost(id: 1, founders: [1])
        #expect(host.node.takeTrace(at: 0) == [])
        for epoch in 1...2 {
            try host.restart(traces: true)
            host.run()
            let lines = String(decoding: host.node.takeTrace(at: 0), as: UTF8.self)
            #expect(lines.contains("\"epoch\":\(epoch),"))
        }
    }

    @Test("a healthy cluster's trace reports no leader changes, transfers or truncations")
    func steadyTrace() throws {
        let cluster = try NodeCluster()
        for host in cluster.hosts { try host.restart(traces: true) }
        try cluster.elect(1)
        for host in cluster.hosts { _ = host.node.takeTrace(at: 0) }
        try cluster.write("a")
        try cluster.tick(1, times: 10)

        let lines = String(decoding: cluster.hosts.flatMap { $0.node.takeTrace(at: 0) }, as: UTF8.self)
        let kinds = ["commit-advanced", "leader-known", "transfer-changed", "entries-truncated"]
        let reported = kinds.filter { lines.contains($0) }
        #expect(reported == ["commit-advanced"])
    }
}
