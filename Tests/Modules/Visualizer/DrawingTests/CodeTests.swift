// CodeTests.swift: `--code` leads from each step to the line that decided it, or to nothing.
//
// We compare the text of the line in the source tree, rather than its number, so these tests survive edits around it.
// The book's tests check that ServerCode.md is up to date, and test_code.py covers real servers and the browser.

import Drawing
import Foundation
import History
import Identifiers
import Simulator
import TestSupport
import Testing
import Trace

@Suite("The code behind each step")
struct CodeTests {
    private func diagram(
        _ kind: DiagramKind, _ records: [TraceRecord], _ level: DiagramLevel = .plain, showsCode: Bool = true
    ) throws -> Diagram {
        var request = DiagramRequest(ScenarioCache.history(records))
        request.level = level
        request.showsCode = showsCode
        return try kind.draw(request, width: 80)
    }

    /// Reads a site's highlighted line from the server's source file.
    private func sourceLine(of site: CodeSite) throws -> String {
        let source = try String(contentsOf: checkout.appending(path: site.function.path), encoding: .utf8)
        let lines = source.split(separator: "\n", omittingEmptySubsequences: false)
        return String(lines[try #require(site.line) - 1].drop(while: \.isWhitespace))
    }

    @Test("every site names exactly one line, and ServerCode.md has exactly the functions that they need")
    func sites() throws {
        #expect(Set(CodeSite.allCases.map(\.location.function)).sorted() == ServerFunction.all.map(\.name).sorted())
        for site in CodeSite.allCases {
            guard let start = site.location.line else { continue }
            #expect(site.function.numbers(ofLinesStartingWith: start).count == 1, "\(site)")
            #expect(try sourceLine(of: site).hasPrefix(start), "\(site)")
        }
    }

    @Test(
        "a step leads to the line that produced its outcome",
        arguments: [
            (
                DiagramKind.election, "crash n1; tick 9; partition n1 | n2 n3; tick 30", "voted for", "return true"
            ),
            (.election, "partition n1 | n2 n3; tick 40", "stepped down", "becomeFollower(in: term, of: .none)"),
            (.write, "put n2 x=1; tick 1", "forwarded", "send(.prop"),
            (.write, "put n1 x=1; tick 1", "committed", "log.term(at: index) == term"),
            (.write, "crash n2; crash n3; put n1 x=1; tick 3", "reply", "configuration.voters.committed"),
            (.write, "put n1 x=1; pause n1; put n2 y=1; run 1; crash n1; tick 100", "timed out", "case .entry:"),
            (.read, "crash n2; crash n3; read n1 x; tick 3", "reply", "broadcastHeartbeats("),
            (.read, "put n1 x=1; tick 1; get n1 x at 99; tick 1", "error", "if at > current"),
            (.mvcc, "put n1 x=1; tick 1; delete n1 x; tick 1", "deleted", "try store("),
        ])
    func decidingLine(kind: DiagramKind, commands: String, words: String, code: String) throws {
        let steps = try diagram(kind, ScenarioCache.commands(commands), .details).text.tour.steps
        let step = try #require(steps.last { $0.sentence.contains(words) }, "\(steps.map(\.sentence))")
        #expect(try sourceLine(of: #require(step.site, "\(step)")).contains(code), "\(step)")
    }

    @Test(
        "a refused vote points at the check that failed",
        arguments: [
            ("cut n1 -> n3; cut n3 -> n1; campaign n1; run 3; campaign n3; run 10", "guard isFree"),
            ("elect n1; crash n3; put n1 x=1; tick 1; crash n1; restart n3; campaign n3; run 10", "isAtLeastAsRecent"),
        ])
    func refusedVote(commands: String, code: String) throws {
        let trace = ClusterTrace()
        _ = try Scenario(tracingTo: trace).run(
            "option prevote off; option checkquorum off; members n1 n2 n3; \(commands)")
        let steps = try diagram(.election, trace.records, .details).text.tour.steps
        let refusal = try #require(steps.first { $0.sentence.hasPrefix("n2 refused n3") }, "\(steps.map(\.sentence))")
        #expect(try sourceLine(of: #require(refusal.site)).contains(code))
    }

    @Test("asking for the code doesn't change the steps", arguments: [DiagramLevel.plain, .lecture])
    func sameSteps(level: DiagramLevel) throws {
        let records = try ScenarioCache.records("leader-dies")
        let with = try diagram(.election, records, level)
        let without = try diagram(.election, records, level, showsCode: false)
        #expect(with.text.tour.steps.map(\.sentence) == without.text.tour.steps.map(\.sentence))
        #expect(with.canvas.tour.steps.map(\.sentence).starts(with: without.canvas.tour.steps.map(\.sentence)))
        #expect(!without.text.plain.contains(".swift") && !without.canvas.dot.contains(".swift"))
    }

    @Test("there's no code for a fault, or for a read that nobody has made")
    func stepsWithoutCode() throws {
        let election = try diagram(.election, ScenarioCache.records("leader-dies")).text.tour.steps
        #expect(try #require(election.first { $0.sentence.contains("crashed") }).site == nil)

        let keys = try diagram(.mvcc, ScenarioCache.commands("put n1 x=1; tick 1; put n1 x=2; tick 1")).text.tour.steps
        #expect(try #require(keys.first { $0.sentence.contains("would return") }).site == nil)
    }

    @Test("there's no code for a member without a trace, which may run Go etcd")
    func untracedMember() throws {
        let records = try ScenarioCache.commands("tick 1").filter { $0.member != 1 }
        let steps = try diagram(.election, records).text.tour.steps
        let leadersSteps = steps.filter { $0.sentence.hasPrefix("1 ") }
        #expect(!leadersSteps.isEmpty && leadersSteps.allSatisfy { $0.site == nil }, "\(steps)")
        #expect(steps.contains { $0.site == .grantsVote })
    }

    @Test(
        "there's no code unless the traces show that an unmodified server wrote them",
        arguments: [MemberStarted(name: "n", cluster: 1, version: "3.6.0", modified: true), MemberStarted(), nil])
    func otherPrograms(start: MemberStarted?) throws {
        let records = try ScenarioCache.records("election").compactMap { record -> TraceRecord? in
            guard case .memberStarted = record.event else { return record }
            guard let start else { return nil }
            var record = record
            record.event = .memberStarted(start)
            return record
        }
        let text = try diagram(.election, records).text
        #expect(!text.tour.steps.isEmpty && !text.plain.contains(".swift"), "\(text.plain)")
    }
}
