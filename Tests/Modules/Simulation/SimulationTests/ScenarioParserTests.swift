// ScenarioParserTests.swift: parsing the commands of scenarios, and the messages for invalid commands.

import RaftMessages
import Simulator
import Testing

@Suite("Scenario commands")
struct ScenarioParserTests {
    typealias Action = ScenarioCommand.Action

    static let commands: [(String, Action)] = [
        ("members n1 n2 n3", .members(["n1", "n2", "n3"])),
        ("snapshots every 5", .snapshots(every: 5)),
        ("seed 42", .seed(42)),
        ("option prevote on", .option(.preVote, on: true)),
        ("conditions rough", .conditions(.rough)),
        ("tick 20", .tick(20)),
        ("run 100", .run(100)),
        ("elect n1", .elect("n1")),
        ("campaign n1", .campaign("n1")),
        ("put n1 x=1=2", .put(at: "n1", key: "x", value: "1=2")),
        ("read n2 x", .read(at: "n2", key: "x")),
        ("get n2 x at 3", .get(at: "n2", key: "x", revision: 3)),
        ("txn n1 x=1 y=2", .txn(at: "n1", [.init("x", "1"), .init("y", "2")])),
        ("delete n1 x", .delete(at: "n1", key: "x")),
        ("compact n1 4", .compact(at: "n1", revision: 4)),
        ("partition n1 | n2 n3", .partition([["n1"], ["n2", "n3"]])),
        ("cut n1 -> n2", .cut(from: "n1", to: "n2")),
        ("heal", .heal),
        ("lose 2 app", .lose(count: 2, type: "app", from: nil, to: nil)),
        ("lose 1 vote n1 -> n2", .lose(count: 1, type: "vote", from: "n1", to: "n2")),
        ("crash n1", .crash("n1", torn: false)),
        ("crash n1 torn", .crash("n1", torn: true)),
        ("restart n1", .restart("n1")),
        ("pause n1", .pause("n1")),
        ("resume n1", .resume("n1")),
        ("disk n1 slow 50", .disk("n1", syncTime: 50...50)),
        ("disk n1 hangs", .disk("n1", syncTime: SimulatedMember.infiniteSyncTime)),
        ("disk n1 normal", .disk("n1", syncTime: nil)),
        ("change n1 +n4", .change(at: "n1", [.init(.addNode, "n4")], .auto)),
        ("change n1 +n4 implicit", .change(at: "n1", [.init(.addNode, "n4")], .jointImplicit)),
        (
            "change n1 +n4 -n2 ~n3 explicit",
            .change(
                at: "n1", [.init(.addNode, "n4"), .init(.removeNode, "n2"), .init(.addLearnerNode, "n3")],
                .jointExplicit)
        ),
        ("leave n1", .leave("n1")),
        ("transfer n1 -> n2", .transfer(from: "n1", to: "n2")),
        ("show", .show),
        ("say what a day", .say("what a day")),
        ("expect leader n2", .expectLeader("n2")),
        ("expect no leader", .expectLeader(nil)),
        ("expect follower n1 n3", .expectRole(.follower, of: ["n1", "n3"])),
        ("expect x=1 on n1 n2", .expectValue(key: "x", value: "1", on: ["n1", "n2"])),
        ("expect commit 7 on n1", .expectCommit(7, on: ["n1"])),
        ("expect voters n1 n2", .expectVoters(["n1", "n2"])),
    ]

    @Test("all commands are parsed", arguments: commands)
    func parsesEveryCommand(text: String, action: Action) throws {
        #expect(try ScenarioCommand.parse(text) == [ScenarioCommand(action: action, text: text, line: 1)])
    }

    @Test("commands are separated by lines or semicolons; comments and spaces are ignored")
    func splitsCommandsAndSkipsComments() throws {
        let commands = try ScenarioCommand.parse("# a comment\n\n  heal ; tick 3 # pause\n;show")
        #expect(commands.map(\.text) == ["heal", "tick 3", "show"])
        #expect(commands.map(\.line) == [3, 3, 4])
    }

    @Test(
        "errors contain the line and an explanation",
        arguments: [
            ("fly n1", "is not a command"), ("tick many", "whole number"), ("tick", "is incomplete"),
            ("heal all", "too many words"), ("put n1 x", "KEY=VALUE"), ("cut n1 n2", "`->`"),
            ("partition n1 n2", "two groups"), ("partition n1 |", "two groups"), ("members", "names"),
            ("members n1 n1", "more than once"), ("snapshots 5", "`every`"),
            ("option speed on", "prevote"), ("option prevote maybe", "on or off"),
            ("conditions odd", "reliable or rough"),
            ("disk n1 fast", "slow or normal"), ("crash n1 soon", "`torn`"),
            ("change n1", "names no member"), ("change n1 +n2 soon", "implicit"),
            ("expect rain", "not an expectation"), ("expect x=1 n1", "`on`"), ("lose 1 app n1", "is incomplete"),
        ])
    func errorsGiveLineAndReason(text: String, part: String) {
        do {
            _ = try ScenarioCommand.parse("heal\n" + text)
            Issue.record("`\(text)` was accepted")
        } catch {
            #expect(error.line == 2 && error.reason.contains(part), "\(error)")
        }
    }
}
