// PlainDiagramsTests.swift: the diagrams at the plain and lecture levels are true, and fit one screen and one slide.
//
// For each random simulated run, we draw five default diagrams, the first eight episodes, and every 40th put and range
// request. Their claims are compared with what the simulator knows, as in ClaimTests.swift.
// test_true_pictures.py does the same for real playgrounds, and measures the rendered slides.

import Drawing
import Foundation
import History
import Simulator
import TestSupport
import Testing
import Trace

@Suite("Plain and lecture diagrams")
struct PlainDiagramsTests {
    private static let seeds = UInt64(ProcessInfo.processInfo.environment["ETCD_TEST_SEEDS"] ?? "") ?? 3

    @Test("the scenarios match the golden files", arguments: [DiagramLevel.plain, .lecture])
    func scenariosMatchGoldenFiles(level: DiagramLevel) throws {
        var output = ""
        let extras: [(String, DiagramKind?)] = [
            ("replication", .write), ("minority-leader", .write), ("replication", .mvcc),
        ]
        for (name, kind) in BuiltInScenario.all.map({ ($0.name, DiagramKind(rawValue: $0.diagram)) }) + extras {
            var request = DiagramRequest(ScenarioCache.history(try ScenarioCache.records(name)))
            request.level = level
            let diagram = try #require(kind).draw(request, width: 100)
            #expect(Self.exceededLimits(of: diagram) == [], "\(name)")
            output += "==== \(name)\n\(diagram.text.plain)\n"
        }
        try expectGolden(output, at: ScenarioCache.golden("\(level)-pictures.txt"))
    }

    @Test(
        "a random run's diagrams make only true claims, and fit a screen and a slide", .needsOptimizer,
        arguments: 1...seeds,
        [DiagramLevel.plain, .lecture])
    func randomDiagramsAreTrueAndFit(seed: UInt64, level: DiagramLevel) throws {
        let run = ObservedRun(seed: seed)
        var claimKinds: Set<String> = []
        for records in [run.records, run.truncatedTraces(seed: seed)] {
            var request = DiagramRequest(ScenarioCache.history(records, isComplete: false))
            request.level = level
            let checker = ClaimChecker(run: run, history: request.history)
            var choices = [DiagramKind.election, .replication, .write, .read, .mvcc].map { ($0, request) }
            for episode in RunSummary(request.history).episodes.prefix(8) {
                var chosen = request
                let kind = try chosen.choose(episode: episode.number, as: .timeline)
                choices.append((kind, chosen))
            }
            // Requests that are part of continuous load don't get episode numbers, so choose them directly.
            for (kind, method) in [(DiagramKind.write, TraceMethod.put), (.read, .range)] {
                let arrivals = request.history.requests([method])
                for index in stride(from: 9, to: arrivals.count, by: 40) {
                    choices.append((kind, request.choosing(arrival: arrivals[index])))
                }
            }
            for (kind, request) in choices {
                guard let diagram = try? kind.draw(request, width: 80) else { continue }
                let problems =
                    diagram.claims.filter { !checker.isTrue($0) }.map { "\($0)" } + Self.exceededLimits(of: diagram)
                    + TextOverlaps(diagram.canvas.dot).onWords
                if !problems.isEmpty { Issue.record("\(problems) in\n\(diagram.text.plain)") }
                claimKinds.formUnion(diagram.claims.map(ClaimChecker.name))
            }
        }

        // Make sure there were claims to check. Beyond the default seeds, the episodes may have no committed entry.
        #expect(seed > 3 || claimKinds.isSuperset(of: ["elected", "knownCommitted"]), "\(claimKinds)")
    }

    @Test("a write that's later discarded doesn't count as missed by the other members")
    func discardedWriteIsNotMissed() throws {
        let trace = ClusterTrace()
        let script = [
            "members n1 n2 n3", "elect n1", "run 20", "crash n2", "crash n3", "put n1 x=1", "tick 25", "restart n2",
            "restart n3", "elect n2", "tick 5",
        ]
        _ = try Scenario(tracingTo: trace).run(script.joined(separator: "\n"))
        var request = DiagramRequest(ScenarioCache.history(trace.records))
        request.level = .plain
        let headline = try DiagramKind.replication.draw(request, width: 80).canvas.title
        #expect(headline == "n1 had to discard `put x` to match n2's log.")
        #expect(RunSummary(request.history).episodes.count { $0.kind == .replication } == 1)
    }

    @Test("a fault from an earlier episode is drawn in its lane, and left out of the headline")
    func earlierFaultIsNotInHeadline() throws {
        let trace = ClusterTrace()
        let script = [
            "members n1 n2 n3 n4 n5", "elect n1", "run 20", "partition n5 | n1 n2 n3 n4", "tick 25", "crash n1",
            "tick 40",
        ]
        _ = try Scenario(tracingTo: trace).run(script.joined(separator: "\n"))
        var request = DiagramRequest(ScenarioCache.history(trace.records))
        request.level = .plain
        let diagram = try DiagramKind.election.draw(request, width: 80)
        #expect(
            diagram.canvas.title.hasPrefix("The leader n1 crashed. n") && diagram.text.plain.contains("n5: isolated"))
    }

    @Test("a failed election isn't blamed on a member that has since restarted")
    func endedFault() throws {
        let trace = ClusterTrace()
        let script = [
            "members n1 n2 n3", "elect n2", "run 20", "crash n1", "run 20", "crash n3", "run 20", "restart n3",
            "tick 3",
            "crash n2", "tick 30",
        ]
        _ = try Scenario(tracingTo: trace).run(script.joined(separator: "\n"))
        var request = DiagramRequest(ScenarioCache.history(trace.records))
        request.level = .plain
        let headline = try DiagramKind.election.draw(request, width: 80).canvas.title
        #expect(headline == "n1 crashed. The leader n2 crashed. No leader was elected.")
    }

    @Test("copies from a later term are not counted for a write that found no majority")
    func lateCopies() throws {
        let trace = ClusterTrace()
        let script = [
            "members n1 n2 n3", "elect n1", "run 20", "crash n2", "crash n3", "put n1 x=1", "tick 25", "restart n2",
            "elect n1", "tick 5",
        ]
        _ = try Scenario(tracingTo: trace).run(script.joined(separator: "\n"))
        let diagram = try DiagramKind.write.draw(DiagramRequest(ScenarioCache.history(trace.records)), width: 200)
        #expect(diagram.text.plain.contains("a copy on 1 of 3 disks"))
    }

    @Test("the size check rejects a detailed diagram, which is too large for a slide")
    func sizeCheckDetectsLargeDiagram() throws {
        #expect(Self.exceededLimits(of: try ScenarioCache.diagram("minority-leader")).count >= 3)
    }

    /// Describes each dimension in which a diagram is too large for a terminal screen or a slide.
    static func exceededLimits(of diagram: Diagram) -> [String] {
        let lines = diagram.text.plain.split(separator: "\n", omittingEmptySubsequences: false).dropLast()
        let size = extent(of: diagram.canvas.dot)
        let limits = [
            ("columns", lines.map { TextPage.displayWidth($0) }.max() ?? 0, 80), ("lines", lines.count, 46),
            ("pixels wide", size.width, 1280), ("pixels high", size.height, 720),
        ]
        return limits.filter { $0.1 > $0.2 }.map { "\($0.1) \($0.0)" }
    }

    /// Estimates the rendered size in pixels from the DOT source.
    private static func extent(of dot: String) -> (width: Int, height: Int) {
        var right = 0.0
        var bottom = 0.0
        for line in dot.split(separator: "\n") where line.contains("pos=") {
            // After the node's ID come its center (x, y) in points and its width and height in inches. At 72 points per
            // inch, each edge is 36 times the size away from the center.
            let numbers = line.split { !$0.isNumber && $0 != "." }.dropFirst().prefix(4).compactMap { Double($0) }
            right = max(right, numbers[0] + 36 * numbers[2])
            bottom = max(bottom, numbers[1] + 36 * numbers[3])
        }
        #expect(right > 0, "found no position in the DOT source")

        // Add a quarter inch (18 points) of padding on both sides, and count two pixels per point.
        return (Int(2 * (right + 36)), Int(2 * (bottom + 36)))
    }

    @Test("a term has the same color in the diagrams as in the replay's style sheet")
    func termColorsMatchStyleSheet() throws {
        let style = try String(
            contentsOf: checkout.appendingPathComponent("Visualizer/Page/JavaScript/ReplayViewer/Views/Ring/Ring.css"),
            encoding: .utf8)
        for (name, term) in [("muted", 1), ("hue0", 2), ("hue1", 3), ("hue2", 4), ("hue3", 5), ("hue0", 6)]
            as [(String, UInt64)]
        {
            #expect(
                style.contains("--\(name): light-dark(\(Palette.outline(ofTerm: term).hex.lowercased()),"),
                "term \(term)")
        }
    }
}
