// BuiltInScenarios.swift: the scenarios that `visualizer demo` can draw.
//
// Each scenario is a short script that demonstrates one aspect of etcd on a simulated cluster. ScenarioCommands.swift
// describes the language. Two commands let time pass: `run` counts milliseconds, and `tick` counts Raft clock ticks of
// 100 ms. The `expect` lines make sure that a scenario still shows what its title says.
//
// No results are stored: a scenario runs whenever its diagram is requested. The same seed produces the same run, and so
// the same diagram, byte for byte.
//
// Like etcd, most scenarios use the pre-vote and CheckQuorum extensions (Elections.swift). Raft's TLA+ specification
// has neither, so only scenarios that turn both off can be exported in the `tla` format.
//
// READ NEXT  ClusterTrace.swift

/// A named scenario script that ships with the visualizer.
package struct BuiltInScenario: Hashable, Sendable {
    /// Its name on the command line.
    package let name: String
    /// Its title, in the list of scenarios and above the diagram.
    package let title: String
    /// The name of the diagram that shows it best.
    package let diagram: String
    /// Its commands (ScenarioCommands.swift).
    package let script: String

    /// Returns the script with a command prepended that sets the random seed.
    package func script(seed: UInt64) -> String { "seed \(seed)\n" + script }

    package static func named(_ name: String) -> BuiltInScenario? { all.first { $0.name == name } }

    /// All scenarios, in the order in which a newcomer should see them.
    package static let all: [BuiltInScenario] = [
        BuiltInScenario(
            name: "election", title: "Election: one of three members becomes leader", diagram: "election",
            script: """
                members n1 n2 n3
                elect n1
                run 20
                expect leader n1
                """),
        BuiltInScenario(
            name: "plain-election", title: "Election without pre-votes, as in the Raft paper", diagram: "election",
            script: """
                option prevote off
                option checkquorum off
                members n1 n2 n3
                elect n1
                run 20
                expect leader n1
                """),
        BuiltInScenario(
            name: "leader-dies", title: "The leader crashes and another member is elected", diagram: "election",
            script: """
                members n1 n2 n3
                elect n1
                put n1 x=1
                run 20
                crash n1
                tick 40
                expect x=1 on n2 n3
                restart n1
                tick 5
                expect follower n1
                expect x=1 on n1
                """),
        BuiltInScenario(
            name: "split-vote", title: "A split vote: two candidates, two votes each, then a second election",
            diagram: "election",
            script: """
                option prevote off
                option checkquorum off
                members n1 n2 n3 n4
                campaign n1
                campaign n4
                lose 1 vote n1 -> n3
                lose 1 vote n4 -> n2
                run 50
                expect no leader
                tick 60
                """),
        BuiltInScenario(
            name: "vote-survives-crash", title: "A vote survives a crash: no member votes twice in a term",
            diagram: "election",
            script: """
                option prevote off
                option checkquorum off
                members n1 n2 n3
                lose 1 vote n1 -> n2
                lose 9 vote-response n3 -> n1
                campaign n1
                run 10
                crash n3
                restart n3
                campaign n2
                run 10
                expect no leader
                """),
        BuiltInScenario(
            name: "prevote", title: "Pre-vote: a member that reconnects does not disrupt the leader",
            diagram: "election",
            script: """
                members n1 n2 n3
                elect n1
                run 20
                partition n3 | n1 n2
                tick 25
                heal
                tick 5
                expect leader n1
                """),
        BuiltInScenario(
            name: "minority-leader", title: "A partition: the leader in the minority commits nothing and steps down",
            diagram: "election",
            script: """
                members n1 n2 n3 n4 n5
                elect n1
                run 20
                partition n1 n2 | n3 n4 n5
                put n1 x=never
                tick 10
                elect n3
                tick 12
                expect follower n1
                heal
                tick 3
                expect leader n3
                """),
        BuiltInScenario(
            name: "transfer", title: "Leadership transfer: the leader chooses its successor", diagram: "election",
            script: """
                members n1 n2 n3
                elect n1
                put n1 x=1
                run 20
                transfer n1 -> n3
                run 30
                expect leader n3
                put n3 x=2
                run 20
                """),
        BuiltInScenario(
            name: "replication", title: "Log replication: three writes reach all three logs", diagram: "replication",
            script: """
                option prevote off
                option checkquorum off
                members n1 n2 n3
                elect n1
                run 20
                put n1 x=1
                put n1 y=2
                put n1 x=3
                run 20
                tick 1
                expect x=3 on n1 n2 n3
                """),
        BuiltInScenario(
            name: "follower-repair", title: "Log replication: repairing a log that diverged", diagram: "replication",
            script: """
                option checkquorum off
                members n1 n2 n3
                elect n1
                put n1 x=1
                run 20
                partition n1 | n2 n3
                put n1 x=7
                put n1 y=8
                put n1 z=1
                elect n2
                put n2 x=2
                run 20
                elect n3
                run 20
                heal
                tick 3
                expect leader n3
                expect x=2 on n1 n2 n3
                """),
        BuiltInScenario(
            name: "slow-disk", title: "A slow disk: the leader commits an entry before its own disk has it",
            diagram: "write",
            script: """
                members n1 n2 n3
                elect n1
                run 20
                disk n1 slow 500
                put n1 x=1
                run 20
                expect commit 5 on n1 n2 n3
                expect x=1 on n1 n2 n3
                run 500
                """),
        BuiltInScenario(
            name: "snapshot", title: "A snapshot for a follower that needs entries no longer in the log",
            diagram: "replication",
            script: """
                snapshots every 5
                members n1 n2 n3
                elect n1
                run 20
                crash n3
                put n1 x=1
                put n1 x=2
                put n1 y=3
                run 50
                restart n3
                tick 4
                expect x=2 on n3
                """),
        BuiltInScenario(
            name: "add-and-remove", title: "Single membership changes: one member joins, another leaves",
            diagram: "election",
            script: """
                members n1 n2 n3
                elect n1
                put n1 x=1
                run 20
                change n1 ~n4
                tick 2
                expect learner n4
                change n1 +n4
                run 20
                change n1 -n2
                run 20
                expect voters n1 n3 n4
                """),
        BuiltInScenario(
            name: "joint-consensus", title: "Joint consensus: two members are replaced at once", diagram: "election",
            script: """
                members n1 n2 n3
                elect n1
                put n1 x=1
                run 20
                change n1 +n4 +n5 -n2 -n3 explicit
                run 20
                tick 1
                leave n1
                tick 3
                expect voters n1 n4 n5
                """),
        BuiltInScenario(
            name: "read-index", title: "ReadIndex: a linearizable read through a follower", diagram: "read",
            script: """
                members n1 n2 n3
                elect n1
                put n1 x=1
                run 20
                partition n2 | n1 n3
                read n2 x
                run 50
                heal
                run 5
                read n3 x
                run 20
                """),
        BuiltInScenario(
            name: "revisions", title: "MVCC: a transaction, a delete, a compaction and reads of old revisions",
            diagram: "mvcc",
            script: """
                members n1 n2 n3
                elect n1
                put n1 alice=100
                run 20
                put n1 coupon=10%
                run 20
                txn n1 alice=70 bob=30
                run 20
                delete n1 coupon
                run 20
                put n1 alice=65
                run 20
                compact n1 4
                tick 1
                get n1 alice at 3
                run 20
                get n1 alice at 5
                run 20
                expect alice=65 on n1 n2 n3
                """),
    ]
}
