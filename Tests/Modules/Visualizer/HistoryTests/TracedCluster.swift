// TracedCluster.swift: simulated clusters that produce traces for this module's tests.
//
// These clusters are small. Unlike most of the simulator's scenarios, they use neither pre-votes nor CheckQuorum
// unless a test enables them.

import Bytes
import History
import Identifiers
import JSON
import Member
import Raft
import RaftMessages
import Simulator
import Trace

/// A simulated cluster and its trace.
struct TracedCluster {
    let cluster: Cluster
    let trace = ClusterTrace()

    /// `snapshotEvery` is a number of entries. By default it's too large for any test to reach.
    init(seed: UInt64 = 1, snapshotEvery: Int? = nil, _ configure: (inout Cluster.Settings) -> Void = { _ in }) {
        var settings = Cluster.Settings()
        settings.announces = false
        settings.member.raft.preVote = false
        settings.member.raft.checkQuorum = false
        settings.member.snapshotCount = snapshotEvery ?? 100_000
        settings.member.keptEntries = 0
        configure(&settings)
        cluster = trace.cluster(settings, seed: seed)
    }

    /// The leader of the highest term.
    var leader: MemberID? { cluster.leader }

    /// Runs the cluster until there is a leader.
    @discardableResult
    func elect() -> MemberID {
        for _ in 0..<200 {
            cluster.run(for: 100)
            if let leader { return leader }
        }
        preconditionFailure("no leader was elected")
    }

    /// Sends `count` puts, 40 ms apart.
    func write(_ count: Int, at leader: MemberID) {
        for number in 0..<count {
            cluster.put(at: leader, key: "x", value: "\(number)")
            cluster.run(for: 40)
        }
    }

    /// The trace of one of the simulator's scenarios.
    static func records(of name: String) throws -> [TraceRecord] {
        try records(script: BuiltInScenario.named(name)!.script(seed: 1))
    }

    private static func records(script: String) throws -> [TraceRecord] {
        let trace = ClusterTrace()
        _ = try Scenario(tracingTo: trace).run(script)
        return trace.records
    }

    /// Without pre-votes, a member that was cut off returns with a later term. The others ignore its vote requests
    /// while they have a leader, until the leader learns the later term from it.
    static func disturbance() throws -> [TraceRecord] {
        try records(
            script: """
                option prevote off
                members n1 n2 n3
                elect n1
                run 20
                partition n3 | n1 n2
                tick 45
                heal
                tick 40
                """)
    }

    static func history(of records: [TraceRecord]) -> CausalHistory {
        var loader = HistoryLoader()
        for record in records { loader.add(record) }
        return loader.finish()
    }

    static func history(of name: String) throws -> CausalHistory { history(of: try records(of: name)) }

    /// The history read from trace lines, as if from files.
    func history() -> CausalHistory {
        var loader = HistoryLoader()
        let text = trace.lines()
        loader.load(text.view, named: "simulation")
        return loader.finish()
    }

    // MARK: The scenarios

    static func election() -> TracedCluster {
        let traced = TracedCluster()
        traced.elect()
        traced.cluster.run(for: 300)
        return traced
    }

    static func replicationUnderLoss() -> TracedCluster {
        let traced = TracedCluster(seed: 7) { $0.conditions.dropPerMille = 120 }
        traced.write(12, at: traced.elect())
        traced.cluster.network.conditions = .reliable
        // A message only counts as lost after a second, so keep running for longer than that.
        traced.cluster.run(for: 1500)
        return traced
    }

    /// A follower crashes, misses three writes and catches up.
    static func restart() -> TracedCluster {
        let traced = TracedCluster(seed: 3)
        let leader = traced.elect()
        traced.write(4, at: leader)
        traced.cluster.run(for: 300)
        let victim = traced.cluster.members.keys.sorted().first { $0 != leader }!
        traced.cluster.crash(victim, .everything)
        traced.write(3, at: leader)
        traced.cluster.start(victim)
        traced.cluster.run(for: 600)
        return traced
    }

    /// A fourth voter joins, and then one of the original followers is removed.
    static func singleChange() -> TracedCluster {
        let traced = TracedCluster(seed: 4)
        let leader = traced.elect()
        traced.write(2, at: leader)
        traced.cluster.changeMembership(at: leader, .addNode, 4)
        traced.cluster.run(for: 600)
        traced.write(2, at: leader)
        let other = traced.cluster.members.keys.sorted().first { $0 != leader && $0 != 4 }!
        traced.cluster.changeMembership(at: leader, .removeNode, other)
        traced.cluster.run(for: 300)
        traced.write(2, at: leader)
        return traced
    }

    /// One joint consensus change adds two voters and removes a follower.
    static func jointChange() -> TracedCluster {
        let traced = TracedCluster(seed: 5)
        let leader = traced.elect()
        traced.write(2, at: leader)
        traced.cluster.add(4)
        traced.cluster.add(5)
        let other = traced.cluster.members.keys.sorted().first { $0 != leader && $0 < 4 }!
        let changes = [
            ConfChangeSingle(type: .addNode, nodeID: 4), ConfChangeSingle(type: .addNode, nodeID: 5),
            ConfChangeSingle(type: .removeNode, nodeID: other),
        ]
        traced.cluster.operate(
            leader, .proposeChange(.several(ConfChangeV2(transition: .jointImplicit, changes: changes))))
        traced.cluster.run(for: 900)
        traced.write(2, at: leader)
        return traced
    }

    /// A follower misses so many writes that it needs a snapshot.
    static func snapshot() -> TracedCluster {
        let traced = TracedCluster(seed: 6, snapshotEvery: 5)
        let leader = traced.elect()
        traced.write(2, at: leader)
        let victim = traced.cluster.members.keys.sorted().first { $0 != leader }!
        traced.cluster.run(for: 300)
        traced.cluster.crash(victim)
        traced.write(10, at: leader)
        traced.cluster.start(victim)
        traced.cluster.run(for: 1500)
        traced.write(2, at: leader)
        return traced
    }
}
