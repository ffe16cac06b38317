// DemoDiagramsTests.swift: the diagrams of all scenarios must match their golden files.
//
// Golden files contain the DOT text and the text form of each diagram. After an intended change, run
// `bash Tests/run.sh refresh`, look at the diagrams and review the diff.

import Bytes
import Drawing
import Foundation
import Graphviz
import History
import Identifiers
import Simulator
import TestSupport
import Testing
import Trace

#if canImport(FoundationXML)
    import FoundationXML
#endif

/// Runs scenarios and turns their traces into histories and diagrams. Each call runs its scenario afresh.
enum ScenarioCache {
    static func records(_ name: String, seed: UInt64 = 1) throws -> [TraceRecord] {
        let scenario = try #require(BuiltInScenario.named(name))
        let trace = ClusterTrace()
        _ = try Scenario(tracingTo: trace).run(scenario.script(seed: seed))
        return trace.records
    }

    /// Runs scenario commands in a cluster that n1 leads.
    static func commands(_ commands: String, members: Int = 3) throws -> [TraceRecord] {
        let trace = ClusterTrace()
        let start = "members " + (1...members).map { "n\($0)" }.joined(separator: " ") + "; elect n1; run 20; "
        _ = try Scenario(tracingTo: trace).run((start + commands).split(separator: "; ").joined(separator: "\n"))
        return trace.records
    }

    static func history(_ records: [TraceRecord], isComplete: Bool = true) -> CausalHistory {
        var loader = HistoryLoader()
        loader.isComplete = isComplete
        for record in records { loader.add(record) }
        return loader.finish()
    }

    /// Draws a built-in scenario, by default as the kind of diagram that it was written for.
    static func diagram(_ name: String, _ kind: DiagramKind? = nil, width: Int = 100) throws -> Diagram {
        let scenario = try #require(BuiltInScenario.named(name))
        let defaultKind = try #require(DiagramKind(rawValue: scenario.diagram))
        let request = DiagramRequest(history(try records(name)), title: scenario.title)
        return try (kind ?? defaultKind).draw(request, width: width)
    }

    static func rendered(_ canvas: Canvas, _ format: DiagramFormat) throws -> ByteBuffer {
        var output = ByteBuffer()
        try Graphviz.render(canvas.dot, as: format, into: &output)
        return output
    }

    static func svg(_ canvas: Canvas) throws -> String {
        let raw = try rendered(canvas, .svg)
        return canvas.svg(finishing: raw.view.lossyText)
    }

    static func golden(_ name: String) -> URL {
        checkout.appending(path: "Tests/Modules/Visualizer/DrawingTests/Golden/\(name)")
    }
}

@Suite("Scenario diagrams", .serialized)
struct DemoDiagramsTests {
    static let names = BuiltInScenario.all.map(\.name)

    @Test("the essential scenarios exist, and all scenario names are unique")
    func essentialScenariosExist() {
        #expect(Set(Self.names).count == Self.names.count)
        for name in [
            "leader-dies", "split-vote", "minority-leader", "follower-repair", "slow-disk", "add-and-remove",
            "joint-consensus", "snapshot",
        ] {
            #expect(Self.names.contains(name))
        }
    }

    @Test("every diagram matches its golden files, and drawing is deterministic", arguments: names)
    func diagramsMatchGoldenFiles(name: String) throws {
        let diagram = try ScenarioCache.diagram(name)
        try expectGolden(diagram.canvas.dot, at: ScenarioCache.golden("\(name).dot"))
        try expectGolden(diagram.text.plain, at: ScenarioCache.golden("\(name).txt"))
        // Drawing is slow in a debug build, so only the release build checks that it's repeatable.
        guard isOptimized else { return }
        let again = try ScenarioCache.diagram(name)
        #expect(again.canvas.dot == diagram.canvas.dot && again.text == diagram.text)
    }

    @Test("a trace cut short by a kill gets a one-line note instead of an incomplete-trace warning")
    func killedMemberGetsNote() throws {
        let records = try ScenarioCache.records("leader-dies")
        let crash = try #require(
            records.firstIndex {
                if case .faultInjected = $0.event { true } else { false }
            })
        // The crash gets the number of the first lost event, as `playground` does it.
        let lost = records[..<crash].indices.filter { records[$0].member == records[crash].member }.suffix(40)
        var remaining = records
        remaining[crash].sequence = records[lost[lost.startIndex]].sequence
        for index in lost.reversed() { remaining.remove(at: index) }
        let history = ScenarioCache.history(remaining)
        for kind in [DiagramKind.election, .replication, .timeline] {
            let text = try kind.draw(DiagramRequest(history), width: 200).text.plain
            #expect(text.contains("\nThe trace of n1 ends early: it was killed"), "\(text.suffix(600))")
            #expect(!text.contains("incomplete") && !text.contains("no trace has as sent"), "\(text.suffix(600))")
        }
    }

    @Test("a leader whose trace just ends, because it was killed, is drawn as down until it starts again")
    func unrecordedCrash() throws {
        let records = try ScenarioCache.records("leader-dies").filter {
            if case .faultInjected = $0.event { false } else { true }
        }
        let text = try DiagramKind.timeline.draw(DiagramRequest(ScenarioCache.history(records)), width: 100).text.plain
        let lines = text.split(separator: "\n")
        let crash = try #require(lines.firstIndex { $0.contains("n1 crashes") }, "\(text)")
        let restart = try #require(lines.lastIndex { $0.contains("n1 starts") }, "\(text)")

        // n1's lane starts after the first 8 columns, and is drawn with ":" while it's down.
        #expect(lines[(crash + 1)..<restart].allSatisfy { $0.dropFirst(8).hasPrefix(":") }, "\(text)")
    }

    @Test("a timeline shows a crash before the timeouts that it causes, and the restart when it happened")
    func crashInTimeline() throws {
        let diagram = try ScenarioCache.diagram("leader-dies", .timeline)
        let lines = diagram.text.plain.split(separator: "\n")
        /// The first line with these words.
        func line(_ words: String) throws -> Int {
            try #require(lines.firstIndex { $0.contains(words) }, "no line says \(words)")
        }
        #expect(try line("n1 crashes") < line("n2 reaches its election timeout in term 2"))
        #expect(try line("n3 becomes leader in term 3") < line("n1 restores term 2"))
    }

    @Test("events are shown in the order in which they happened", arguments: names)
    func displayOrder(name: String) throws {
        let history = ScenarioCache.history(try ScenarioCache.records(name))
        let times = history.displayOrder().map { history.time(of: $0.event)?.monotonic ?? 0 }
        #expect(times.last ?? 0 > 0 && times == times.sorted())
    }

    @Test(
        "scenario diagrams fit pages of 60, 100 and 160 columns", .needsOptimizer,
        arguments: names)
    func textFitsPageWidth(name: String) throws {
        for kind in [DiagramKind.election, .replication, .timeline] {
            for width in [60, 100, 160] {
                let diagram = try ScenarioCache.diagram(name, kind, width: width)
                for line in diagram.text.plain.split(separator: "\n") {
                    #expect(TextPage.displayWidth(line) <= width, "\(kind): \(line)")
                }
            }
        }
    }

    @Test(
        "an SVG is well-formed, and has a role, title and description for screen readers", .needsOptimizer,
        arguments: names)
    func svgIsValidAndAccessible(name: String) throws {
        let page = try ScenarioCache.svg(try ScenarioCache.diagram(name).canvas)
        let parser = XMLParser(data: Data(page.utf8))
        let reader = SVGReader()
        parser.delegate = reader
        #expect(parser.parse(), "\(String(describing: parser.parserError))")
        #expect(reader.role == "img")
        #expect(reader.titles.first == BuiltInScenario.named(name)?.title)
        #expect((reader.descriptions.first?.count ?? 0) > 60)

        // Graphviz's node IDs, such as n42, must not be left behind as titles.
        #expect(!reader.titles.contains { $0.hasPrefix("n") && $0.count > 2 && Int($0.dropFirst()) != nil })
        #expect(reader.classes.contains { $0.contains("note") })
        #expect(!page.contains("<!--"))
        #expect(try ScenarioCache.svg(try ScenarioCache.diagram(name).canvas) == page)
    }

    @Test("no scenario renders to a blank PNG", .needsOptimizer, arguments: names)
    func pngIsNotBlank(name: String) throws {
        for kind in [DiagramKind.election, .replication, .timeline] + (name == "read-index" ? [.read, .write] : []) {
            // No leader is elected, so the logs have only the gray entries of term 1.
            if name == "vote-survives-crash", kind == .replication { continue }
            let canvas = try ScenarioCache.diagram(name, kind).canvas
            let png = try ScenarioCache.rendered(canvas, .png)
            let pixels = try Pixels(png: png.view)
            #expect(pixels.blankness == nil, "\(name), \(kind): \(pixels)")
        }
    }

    @Test("a page without a drawing counts as blank, even if it has a headline", .needsOptimizer)
    func blankPagesAreDetected() throws {
        let empty = Canvas(title: "A headline of some length", subtitle: "and what it means", altText: "")
        var large = empty
        _ = large.addAnchor(at: Point(900, 900))
        var white = empty
        white.box(at: Point(400, 400), width: 800, height: 700, Palette.blank)
        var black = large
        for row in 0..<30 {
            black.text(RichText(String(repeating: "letters ", count: 12)), at: Point(0, 60 + 28 * Double(row)))
        }
        for canvas in [empty, large, white, black] {
            let png = try ScenarioCache.rendered(canvas, .png)
            #expect(try Pixels(png: png.view).blankness != nil)
        }
    }

    @Test("a PDF can be rendered")
    func rendersPDF() throws {
        let pdf = try ScenarioCache.rendered(try ScenarioCache.diagram("leader-dies").canvas, .pdf)
        #expect(pdf.view.prefix(4) == ByteView(stringLiteral: "%PDF"))
    }

    // MARK: - Events that a diagram depends on

    @Test("removing all events of one kind makes the diagrams report incomplete traces", .needsOptimizer)
    func missingEventsAreReported() throws {
        let records = try ScenarioCache.records("leader-dies")
        for kind in Set(records.map { "\(type(of: $0.event.payload).kind.name)" }).sorted() {
            let remaining = records.filter { "\(type(of: $0.event.payload).kind.name)" != kind }
            let history = ScenarioCache.history(remaining)
            // Missing events at the end of a boot cannot be noticed, because no later number follows.
            let isLastOnly = records.allSatisfy { record in
                "\(type(of: record.event.payload).kind.name)" != kind
                    || !remaining.contains {
                        $0.member == record.member && $0.epoch == record.epoch && $0.sequence > record.sequence
                    }
            }
            #expect(history.problems.count > 0 || isLastOnly, "\(kind)")
            guard !isLastOnly else { continue }
            for diagram in [DiagramKind.election, .replication, .timeline] {
                let dot = try diagram.draw(DiagramRequest(history), width: 100).canvas.dot
                #expect(dot.contains("The traces are incomplete"), "\(diagram) without \(kind)")
            }
        }
    }

    @Test("the timeline has a line for every kind of event in the trace format")
    func timelineShowsEveryEventKind() throws {
        var records: [TraceRecord] = []
        func add(_ event: Event) {
            let number = EventSequence(rawValue: UInt64(records.count + 1))
            records.append(TraceRecord(member: 1, epoch: BootEpoch(rawValue: 1), sequence: number, event: event))
        }
        for row in Event.table.rows where row.kind.number != TimeoutDrawn.kind.number {
            add(try #require(row.event(row.blank)))
        }
        add(.timeoutDrawn(TimeoutDrawn(ticks: 7)))
        var request = DiagramRequest(ScenarioCache.history(records))
        request.filter.showsAll = true
        let original = try DiagramKind.timeline.draw(request, width: 100).canvas.dot
        for kind in Set(records.map(EventRemoval.kind)) {
            request.history = ScenarioCache.history(EventRemoval.without(kind, records))
            #expect(try DiagramKind.timeline.draw(request, width: 100).canvas.dot != original, "\(kind)")
        }
    }

    // MARK: - Clocks

    @Test("skewed or backward clocks change neither the vote tallies nor the causal order")
    func clockSkewPreservesCausality() throws {
        let records = try ScenarioCache.records("leader-dies")
        let hour: Int64 = 3_600_000_000_000
        let votes = { (records: [TraceRecord]) in
            let history = ScenarioCache.history(records)
            return Set(history.tallies(of: history.elections).flatMap(\.claims))
        }
        for (number, skews) in [[0, 0, 0], [0, hour, -2 * hour], [9 * hour, -hour, 1]].enumerated() {
            let stamped = records.enumerated().map { index, record in
                var record = record
                // In the third run, all clocks run backwards.
                let run = Int64(index) * 1_000_000 * (number == 2 ? -1 : 1)
                let wall = 1_800_000_000_000_000_000 + skews[Int(record.member.rawValue) % 3] + run
                record.time = TraceTime(monotonic: UInt64(bitPattern: wall), wall: wall)
                return record
            }
            #expect(votes(stamped.shuffled()) == votes(records))
            let history = ScenarioCache.history(stamped)
            var seen: Set<Int> = []
            for event in history.displayOrder().map(\.event) {
                let boot = history.boots[history.boot(of: event)].events
                #expect(event == boot.lowerBound || seen.contains(event - 1))
                if case .raftMessageReceived = history.record(at: event).event, let sending = history.partner(of: event)
                {
                    #expect(seen.contains(sending))
                }
                seen.insert(event)
            }
        }
    }
}

/// Collects what a screen reader and a style sheet would use.
private final class SVGReader: NSObject, XMLParserDelegate {
    var role: String?
    var titles: [String] = []
    var descriptions: [String] = []
    var classes: Set<String> = []
    private var text = ""

    func parser(
        _ parser: XMLParser, didStartElement name: String, namespaceURI: String?, qualifiedName: String?,
        attributes: [String: String]
    ) {
        text = ""
        if name == "svg" { role = attributes["role"] }
        if let classList = attributes["class"] { classes.insert(classList) }
    }

    func parser(_ parser: XMLParser, foundCharacters string: String) { text += string }

    func parser(_ parser: XMLParser, didEndElement name: String, namespaceURI: String?, qualifiedName: String?) {
        if name == "title" { titles.append(text) }
        if name == "desc" { descriptions.append(text) }
    }
}
