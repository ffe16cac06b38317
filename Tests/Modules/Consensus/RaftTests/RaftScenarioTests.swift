// RaftScenarioTests.swift: each behavior of Raft as a short script that a person can follow. Start here.
//
// The scripts are in the directory Scripts and contain the exact output of each command. They are named after the
// sections of Ongaro's thesis. Read 3.4_election.txt first: it explains the notation. After an intended change, update
// the expected output with `bash Tests/run.sh refresh` and review the diff.
//
// READ NEXT  ScenarioRunner.swift: the commands of the scripts.

import Foundation
import Raft
import TestSupport
import Testing

@Suite("Raft scenarios")
struct RaftScenarioTests {
    static let names: [String] = {
        let directory = Settings.directory.appending(path: "Scripts").path
        let files = (try? FileManager.default.contentsOfDirectory(atPath: directory)) ?? []
        return files.filter { $0.hasSuffix(".txt") }.sorted()
    }()

    @Test("the scenario scripts are found")
    func findsScripts() {
        #expect(Self.names.count >= 25, "scripts are missing")
    }

    @Test("each script produces its expected output without violating an invariant", arguments: names)
    func outputMatchesScript(_ name: String) throws {
        let url = Settings.directory.appending(path: "Scripts/\(name)")
        let text = try String(contentsOf: url, encoding: .utf8)
        let script = ScriptFile(text)
        let runner = ScenarioRunner()
        var transcripts: [[String]] = []
        for (_, _, step) in script.steps {
            let transcript = try runner.run(step)
            transcripts.append(transcript)
            let violation = transcript.first { $0.hasPrefix("BROKEN") }
            #expect(violation == nil, "\(name), line \(step.line)")
        }
        try expectGolden(script.text(with: transcripts), at: url)
        #expect(!script.steps.isEmpty)
    }

    /// The simulation finds these flaws too, with random faults. A script shows the shortest way to trigger one.
    @Test("each planted flaw changes the output of a script", arguments: Raft.Flaws.all.indices)
    func scriptsCatchPlantedFlaws(index: Int) throws {
        let (flaw, flawName) = Raft.Flaws.all[index]
        var changed: [String] = []
        var rules: Set<String> = []
        for name in Self.names {
            let text = try String(contentsOf: Settings.directory.appending(path: "Scripts/\(name)"), encoding: .utf8)
            let runner = ScenarioRunner(flaws: flaw)
            for (_, _, step) in ScriptFile(text).steps {
                guard let transcript = try? runner.run(step) else { break }
                if transcript != step.expected, changed.last != name { changed.append(name) }
                rules.formUnion(
                    transcript.filter { $0.hasPrefix("BROKEN") }.map { String($0.split(separator: " ")[1]) })
            }
        }
        print("planted: \(flawName), changes \(changed.count) scripts, violates \(rules.sorted())")
        #expect(!changed.isEmpty, "no script notices: \(flawName)")
    }
}
