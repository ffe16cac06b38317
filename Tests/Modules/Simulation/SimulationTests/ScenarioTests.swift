// ScenarioTests.swift: runs the scenarios in the directory Scenarios, and compares their output with the recorded
// transcripts.
//
// A scenario NAME.txt has the transcript NAME.transcript. After an intended change, update the transcripts with
// `bash Tests/run.sh refresh` and review the diff.

import Drawing
import Foundation
import Simulator
import TestSupport
import Testing
import Trace

@Suite("Scenarios")
struct ScenarioTests {
    static let directory = URL(fileURLWithPath: #filePath).deletingLastPathComponent().appendingPathComponent(
        "Scenarios")
    static let names: [String] =
        ((try? FileManager.default.contentsOfDirectory(atPath: directory.path)) ?? [])
        .filter { $0.hasSuffix(".txt") }.map { String($0.dropLast(4)) }.sorted()

    @Test("the scenario files are found, so the transcript test has something to check")
    func findsScenarioFiles() { #expect(Self.names.count >= 13) }

    @Test("the transcript of a scenario has not changed", arguments: names)
    func transcriptMatchesGoldenFile(name: String) throws {
        let script = try String(contentsOf: Self.directory.appendingPathComponent(name + ".txt"), encoding: .utf8)
        let scenario = Scenario()
        scenario.describe = { $0.sentence(naming: $1) }
        do { _ = try scenario.run(script) } catch {
            Issue.record("\(name): \(error)\n\(scenario.transcript.joined(separator: "\n"))")
            return
        }
        let transcript = scenario.transcript.joined(separator: "\n") + "\n"
        try expectGolden(transcript, at: Self.directory.appendingPathComponent(name + ".transcript"))
    }

    @Test("`lose 0` drops no messages")
    func losingNothing() throws {
        _ = try Scenario().run("members n1 n2 n3; lose 0 vote; elect n1; run 20; expect leader n1")
    }

    @Test("a scenario can also record a trace")
    func recordsTrace() throws {
        let memory = MemoryTraceSink()
        _ = try Scenario(tracingTo: memory).run("members n1 n2 n3; elect n1; run 20")
        let leads = memory.events.contains { event in
            if case .roleChanged(let change) = event { return change.role == .leader }
            return false
        }
        #expect(leads && memory.events.count > 20)
    }

    @Test(
        "a wrong expectation or an impossible command stops the scenario with an explanation",
        arguments: [
            ("tick 3", "there is no cluster yet"), ("members n1; expect leader n1", "there is no leader"),
            ("members n1; elect n2", "there is no member `n2`"),
            ("members n1; elect n1; expect x=1 on n1", "x is nothing"),
            ("members n1; elect n1; expect follower n1", "n1 is leader"), ("members n1; seed 3", "before `members`"),
            ("members n1; members n2", "already exists"), ("members n1; lose 1 gossip", "not a message type"),
            ("members n1 n2; elect n1; crash n2; expect no leader", "n1 is the leader"),
            ("members n1 n2; elect n1; expect voters n1", "the voters are n1 n2"),
            ("members n1; restart n1", "is already running"),
            ("members n1; elect n1; expect commit 9 on n1", "has committed"),
        ])
    func failuresAreExplained(script: String, part: String) {
        do {
            _ = try Scenario().run(script)
            Issue.record("`\(script)` was accepted")
        } catch {
            #expect(error.reason.contains(part), "\(error)")
        }
    }
}
