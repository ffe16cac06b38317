// ConformanceTests.swift: checks that our Raft behaves like etcd's Raft library, message by message.
//
// The public repository of the library contains scripts with the exact output of each command. They are not part of
// this project, so set ETCD_RAFT_SCRIPTS to a checkout. A script passes if all messages, states and indexes are
// the same after each command. The wording of log messages may differ (OutputNormalizer.swift).
//
// READ NEXT  ConformanceInteraction.swift

import Foundation
import Testing

@Suite("Conformance with etcd's Raft library")
struct ConformanceTests {
    private struct Outcome {
        var name: String
        var difference: String?
    }

    @Test(
        "our output matches on all of the library's test scripts",
        .enabled(if: Settings.conformanceDirectory != nil, "needs a checkout of etcd-io/raft in ETCD_RAFT_SCRIPTS"))
    func matchesUpstreamScripts() throws {
        let directory = try #require(Settings.conformanceDirectory)
        var outcomes: [Outcome] = []
        var comparedLines = 0
        for kind in ["quorum", "confchange", "interaction"] {
            // Accept both layouts: a checkout of etcd-io/raft, or one directory per kind of script.
            let original = directory.appending(path: kind == "interaction" ? "testdata" : "\(kind)/testdata")
            let scripts =
                FileManager.default.fileExists(atPath: original.path) ? original : directory.appending(path: kind)
            let files = try FileManager.default.contentsOfDirectory(atPath: scripts.path)
            for file in files.sorted() where file.hasSuffix(".txt") {
                let text = try String(contentsOf: scripts.appending(path: file), encoding: .utf8)
                outcomes.append(
                    Outcome(
                        name: "\(kind)/\(file)", difference: difference(in: text, of: kind, counting: &comparedLines)))
            }
        }
        let agreeing = outcomes.count { $0.difference == nil }
        print(
            "conformance: \(agreeing) of \(outcomes.count) public scripts agree after every command "
                + "(\(comparedLines) facts)"
        )
        for outcome in outcomes {
            if let difference = outcome.difference { print("  not \(outcome.name): \(difference)") }
        }
        // The first two checks keep the test from passing on an incomplete set of scripts.
        #expect(outcomes.count >= 41, "scripts are missing from \(directory.path)")
        #expect(comparedLines > 3_000, "too few lines of output were compared")
        #expect(agreeing == outcomes.count)
    }

    /// Returns the first difference, or nil.
    private func difference(in text: String, of kind: String, counting comparedLines: inout Int) -> String? {
        let cluster = ScriptedCluster()
        var changes = ChangeConformance()
        for (_, _, step) in ScriptFile(text).steps {
            do {
                switch kind {
                case "quorum":
                    try QuorumConformance.run(step)
                    comparedLines += step.expected.count
                case "confchange":
                    try changes.run(step)
                    comparedLines += step.expected.count
                default:
                    let ours = try cluster.run(step)
                    let theirs = OutputNormalizer.normalize(step.expected)
                    comparedLines += theirs.count
                    if ours != theirs { return "line \(step.line), \(firstDifference(ours, theirs))" }
                }
            } catch {
                return "line \(step.line), \(step.command): \(error)"
            }
        }
        return nil
    }

    private func firstDifference(_ ours: [String], _ theirs: [String]) -> String {
        var index = 0
        while index < min(ours.count, theirs.count), ours[index] == theirs[index] { index += 1 }
        let our = index < ours.count ? ours[index] : "(end)"
        let their = index < theirs.count ? theirs[index] : "(end)"
        return "output line \(index): \(our) instead of \(their)"
    }
}
