// CrowdingTests.swift: in the diagrams of all scenarios, text must not cover arrows or other text.

import Drawing
import History
import Identifiers
import Simulator
import TestSupport
import Testing
import Trace

@Suite("Text overlaps", .serialized)
struct CrowdingTests {
    @Test(
        "labels in detailed diagrams don't overlap arrows or text", .needsOptimizer,
        arguments: BuiltInScenario.all.map(\.name))
    func detailedLabelsDoNotOverlap(name: String) throws {
        var drawn: [DiagramKind] = []

        // Make sure that errors didn't skip most diagrams. Scenarios about elections may have no requests to draw.
        defer {
            #expect(
                drawn.contains(.timeline) && (drawn.count > 3 || name.contains("vote") || name.hasSuffix("election")))
        }
        for kind in [DiagramKind.write, .read, .timeline, .election, .replication] {
            // There is no such diagram if the scenario has no write or read.
            guard let diagram = try? ScenarioCache.diagram(name, kind) else { continue }
            drawn.append(kind)
            let overlaps = TextOverlaps(diagram.canvas.dot)
            #expect(overlaps.onArrows == [], "\(kind)")
            #expect(overlaps.onWords == [], "\(kind)")
        }
    }

    @Test(
        "labels in space-time diagrams don't overlap arrows or text", .needsOptimizer,
        arguments: BuiltInScenario.all.map(\.name))
    func spaceTimeLabelsDoNotOverlap(name: String) throws {
        var request = DiagramRequest(ScenarioCache.history(try ScenarioCache.records(name)))
        request.level = .lecture
        let diagrams =
            [try DiagramKind.election.draw(request, width: 80)]
            + [DiagramKind.write, .read].compactMap { try? $0.draw(request, width: 80) }
        for diagram in diagrams {
            let overlaps = TextOverlaps(diagram.canvas.dot)
            #expect(overlaps.onArrows == [] && overlaps.onWords == [], "\(diagram.canvas.title)")
        }
    }

    @Test("the overlap check detects text that covers an arrow or other text")
    func overlapsAreDetected() {
        var canvas = Canvas(title: "A test", subtitle: "", altText: "")
        let from = canvas.mark(.dot, at: Point(0, 100), Palette.entry, classes: "message append")
        let to = canvas.mark(.ring, at: Point(200, 120), Palette.entry, classes: "message append")
        canvas.arrow(from: from, to: to, Palette.append, classes: "message append")
        canvas.text("clear", at: Point(80, 90), classes: "note")
        var overlaps = TextOverlaps(canvas.dot)
        #expect(overlaps.arrows.count == 1 && overlaps.words.count == 1)
        #expect(overlaps.onArrows == [] && overlaps.onWords == [])

        canvas.text("struck", at: Point(80, 109), classes: "message append")
        canvas.text("clean", at: Point(84, 91), classes: "note")
        overlaps = TextOverlaps(canvas.dot)
        #expect(overlaps.onArrows == ["struck"])
        #expect(overlaps.onWords == ["clear / clean"])
    }
}
