// NodeDiagramsTests.swift: the diagrams of a write, a read and the keys of one member.
//
// Their golden files work as described in DemoDiagramsTests.swift.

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

@Suite("Write, read and keyspace diagrams")
struct NodeDiagramsTests {
    /// A test case: a sample history and the diagram to draw from it.
    enum Kind: String, CaseIterable, Sendable {
        case writeOne, writeThree, writeWatched, writeRefused, writeTxn, writeCompact, writeSlowDisk, writeOverwritten
        case readOne, readSerializable, readBehind, readThree, readFollower, readUnconfirmed, readRefused, readLost
        case readRestarted, readCancelled
        case keys, keysWatched, keysEarlier, keysExpired, keysRevoked, realWrite, realRead, realKeys, realLog

        var diagram: DiagramKind {
            switch self {
            case .writeOne, .writeThree, .writeWatched, .writeRefused, .writeTxn, .writeCompact, .writeSlowDisk,
                .writeOverwritten, .realWrite:
                .write
            case .readOne, .readSerializable, .readBehind, .readThree, .readFollower, .readUnconfirmed, .readRefused,
                .readLost, .readRestarted, .readCancelled, .realRead:
                .read
            case .keys, .keysWatched, .keysEarlier, .keysExpired, .keysRevoked, .realKeys: .mvcc
            case .realLog: .replication
            }
        }

        /// Chooses the write or read to draw, unless the diagram chooses the right one by itself.
        private func request(in history: CausalHistory) throws(DiagramError) -> DiagramRequest {
            let arrival: Int?
            switch self {
            case .writeCompact: arrival = history.requests([.compact]).last
            case .readRefused, .readThree: arrival = history.requests([.range]).last
            case .readLost: arrival = history.requests([.range]).first
            default: return DiagramRequest(history)
            }

            // With missing events, the request may be lost too. Then the diagram must not show another one.
            guard let arrival else { throw DiagramError("the request isn't in the traces") }
            return DiagramRequest(history).choosing(arrival: arrival)
        }

        func draw(_ history: CausalHistory? = nil, width: Int = 100) throws -> Diagram {
            let history = try history ?? sample()
            return try diagram.draw(request(in: history), width: width)
        }

        func sample() throws -> CausalHistory {
            switch self {
            case .writeOne: SampleHistories.oneWrite()
            case .writeThree: SampleHistories.threeNodes()
            case .writeRefused: SampleHistories.rejected()
            case .readSerializable: SampleHistories.staleRead()
            case .readRestarted: SampleHistories.restarted()
            case .readBehind: SampleHistories.behind()
            case .writeTxn: SampleHistories.transaction()
            case .writeCompact: SampleHistories.compaction()
            case .writeSlowDisk: ScenarioCache.history(try ScenarioCache.records("slow-disk"))
            case .writeOverwritten: ScenarioCache.history(try ScenarioCache.records("minority-leader"))
            case .readThree, .readLost: ScenarioCache.history(try ScenarioCache.records("read-index"))
            case .readFollower: SampleHistories.followerRead()
            case .readUnconfirmed: SampleHistories.unconfirmed()
            case .readCancelled: SampleHistories.unconfirmed(isCancelled: true)
            case .readRefused: SampleHistories.compactedRead()
            case .keysExpired: SampleHistories.endedLease(isRevoked: false)
            case .keysRevoked: SampleHistories.endedLease(isRevoked: true)
            case .keysEarlier: SampleHistories.earlier()
            case .readOne, .keys: SampleHistories.keys()
            case .writeWatched, .keysWatched: SampleHistories.watched()
            case .realWrite, .realRead, .realKeys, .realLog: SampleHistories.realNode()
            }
        }
    }

    @Test("DOT and text of every diagram match the golden files", arguments: Kind.allCases)
    func diagramsMatchGoldenFiles(kind: Kind) throws {
        let diagram = try kind.draw()
        try expectGolden(diagram.canvas.dot, at: ScenarioCache.golden("node-\(kind.rawValue).dot"))
        try expectGolden(diagram.text.plain, at: ScenarioCache.golden("node-\(kind.rawValue).txt"))
        #expect(try kind.draw().canvas.dot == diagram.canvas.dot, "the same history, the same diagram")
    }

    @Test("no line of text is wider than the page", arguments: [40, 60, 80, 132])
    func textFitsPageWidth(width: Int) throws {
        for kind in Kind.allCases {
            for line in try kind.draw(width: width).text.plain.split(separator: "\n") {
                #expect(TextPage.displayWidth(line) <= width, "\(kind): \(line)")
            }
        }
    }

    @Test("clocks that differ by hours don't change a write's latency or its breakdown")
    func clockSkewPreservesLatency() throws {
        let hour: Int64 = 3_600_000_000_000
        let baseline = try Kind.writeThree.draw(SampleHistories.threeNodes(skews: [0, 0, 0]))
        for skews in [[0, hour, -2 * hour], [5 * hour, -hour, 1], [-hour, 7, 9 * hour]] {
            let other = try Kind.writeThree.draw(SampleHistories.threeNodes(skews: skews))
            #expect(other.canvas.title == baseline.canvas.title)
            #expect(
                other.text.plain.split(separator: "to scale").last
                    == baseline.text.plain.split(separator: "to scale").last
            )
        }
    }

    @Test("a write's latency breakdown adds up to the time between request and response")
    func breakdownAddsUpToLatency() throws {
        // The expected latencies, in nanoseconds, are the sums of the waits in these samples.
        for (history, expected) in [
            (SampleHistories.oneWrite(), Int64(1_473_000)), (SampleHistories.threeNodes(), 1_972_000),
        ] {
            let request = DiagramRequest(history)
            let path = try #require(history.requests([.put]).last.flatMap(history.writeEvents))
            let start = try #require(history.time(of: path.received))
            let end = try #require(path.flushed)
            let latency = Int64(try #require(history.time(of: end)).monotonic) - Int64(start.monotonic)
            let waterfall = Waterfall(path, in: history, request.names)
            #expect(waterfall.total == latency)
            #expect(latency == expected)
        }
    }

    @Test("no diagram renders to a blank PNG", .needsOptimizer, arguments: Kind.allCases)
    func pngIsNotBlank(kind: Kind) throws {
        let png = try ScenarioCache.rendered(try kind.draw().canvas, .png)
        let pixels = try Pixels(png: png.view)
        #expect(pixels.blankness == nil, "\(kind): \(pixels)")
    }

    // A leader without a majority proposed entry 7. The next leader wrote another entry 7, which was committed. The
    // diagram must not show that commit as part of this write.
    @Test("an entry that another leader overwrote is not shown as committed, applied or answered")
    func overwrittenEntryIsNotCommitted() throws {
        let history = try Kind.writeOverwritten.sample()
        let path = try #require(history.requests([.put]).compactMap(history.writeEvents).last { $0.overwritten != nil })
        #expect(path.overwritten != nil && path.overwritingTerm == 3 && path.index == 7 && path.term == 2)
        #expect(path.committed == nil && path.quorumReached == nil && path.applyIssued == nil && path.applied == nil)
        let dot = try Kind.writeOverwritten.draw().canvas.dot
        #expect(dot.contains("It was discarded") && dot.contains("no reply"))
        #expect(!dot.contains("committed index 7") && !dot.contains(">OK"))
    }

    @Test("if a transaction and a put are applied together, each diagram shows only its own changes")
    func batchedWritesStaySeparate() throws {
        let node = RecordedNode(7, name: "n1", clock: .init())
        node.writeTogether(txn: [("x", "1")], put: [("y", "2")])
        var request = DiagramRequest(CausalHistory.of([node]))
        request.filter.keys = ["x"]
        let txn = try DiagramKind.write.draw(request, width: 200).text.plain
        #expect(txn.contains("comparisons held") && txn.contains("2.0 x") && !txn.contains("3.0 y"), "\(txn)")
        request.filter.keys = ["y"]
        let put = try DiagramKind.write.draw(request, width: 200).text.plain
        #expect(!put.contains("comparisons") && !put.contains("2.0 x") && put.contains("3.0 y"), "\(put)")
    }

    @Test("a key filter finds a follower's acknowledgment even if it once acknowledged another entry at that index")
    func oldLeaderReturns() throws {
        let trace = ClusterTrace()
        _ = try Scenario(tracingTo: trace).run(
            """
            members n1 n2 n3 n4 n5
            elect n1
            run 20
            partition n1 n2 | n3 n4 n5
            put n1 x=1
            put n1 x=2
            put n1 x=3
            put n1 x=4
            tick 10
            elect n3
            tick 12
            heal
            tick 5
            transfer n3 -> n1
            run 30
            put n1 y=1
            run 30
            """)
        var request = DiagramRequest(ScenarioCache.history(trace.records))
        request.filter.keys = ["y"]
        let text = try DiagramKind.timeline.draw(request, width: 200).text.plain
        for follower in 2...5 { #expect(text.contains("n\(follower) -> n1 ok · match"), "\(text)") }
    }

    @Test("a read of a future revision isn't blamed on a later compaction")
    func laterCompaction() throws {
        let node = RecordedNode(7, name: "n1", clock: .init())
        node.write(.put, [("x", "1")])
        node.read("x", at: 4)
        for value in 2...5 { node.write(.put, [("x", "\(value)")]) }
        node.compact(5)
        let text = try DiagramKind.mvcc.draw(DiagramRequest(CausalHistory.of([node])), width: 200).text.plain
        #expect(text.contains("`get x --rev=4` failed: revision 4 did not exist yet"), "\(text)")
    }

    @Test("a table of revisions includes the compaction, and every value in its headline")
    func compactionAndHeadlineAreInTheTable() throws {
        let node = RecordedNode(7, name: "n1", clock: .init())
        for (number, key) in "xyyxyyyyx".enumerated() { node.write(.put, [("\(key)", "value\(number + 2)")]) }
        node.compact(4)
        var request = DiagramRequest(CausalHistory.of([node]))
        request.level = .plain
        let text = try DiagramKind.mvcc.draw(request, width: 100).text.plain
        let table = try #require(text.split(separator: "\n\n").dropFirst().first)
        #expect(table.contains(/revision +║5 .* 10/) && table.contains("readable from 4"), "\(text)")

        let headlineValues = text.prefix { $0 != "\n" }.matches(of: /value\d+/).map(\.0)
        #expect(headlineValues.count == 2 && headlineValues.allSatisfy { table.contains($0) }, "\(text)")
    }

    @Test("a headline doesn't mention a deletion that the table leaves out")
    func omittedDeletion() throws {
        let node = RecordedNode(7, name: "n1", clock: .init())
        for change in [("y", "1"), ("y", "2"), ("x", "1"), ("x", nil)] as [RecordedNode.Change] {
            node.write(change.1 == nil ? .deleteRange : .put, [change])
        }
        for key in "yyyyyx" { node.write(.put, [("\(key)", "9")]) }
        var request = DiagramRequest(CausalHistory.of([node]))
        request.level = .plain
        #expect(try DiagramKind.mvcc.draw(request, width: 100).canvas.title == "`x` is `9` now.")
    }

    @Test("a member without a trace is not shown as having lost messages")
    func untracedMemberLosesNoMessages() throws {
        for kind in [Kind.writeThree, .readUnconfirmed] {
            let sample = try kind.sample()
            let records = (0..<sample.count).map { sample.record(at: $0) }
            let leaderRecords = records.filter { $0.member == SampleHistories.firstMemberID }
            #expect(leaderRecords.count < records.count)
            let dot = try kind.draw(ScenarioCache.history(leaderRecords)).canvas.dot
            #expect(!dot.contains("×"), "\(kind)")
        }
    }

    @Test("text in diagrams of writes and reads does not cover arrows or other text", arguments: Kind.allCases)
    func labelsDoNotOverlap(kind: Kind) throws {
        guard kind.diagram == .write || kind.diagram == .read else { return }
        let overlaps = TextOverlaps(try kind.draw().canvas.dot)
        #expect(overlaps.arrows.count >= 2 && overlaps.words.count >= 3)
        #expect(overlaps.onArrows == [], "\(kind)")
        #expect(overlaps.onWords == [], "\(kind)")
    }

    @Test("long names and binary keys do not break a diagram, and markup in them is shown as text")
    func strangeKeys() throws {
        let node = RecordedNode(7, name: "a <b>name</b> & that is much longer than any lane is wide", clock: .init())
        let key = "<b>\u{0}\u{1}\"\\key&" + String(repeating: "long", count: 40)
        node.write(.put, [(key, "\u{7f}</td>")])
        node.read(key)
        let history = CausalHistory.of([node])
        for diagram in [
            try DiagramKind.write.draw(DiagramRequest(history), width: 80),
            try DiagramKind.read.draw(DiagramRequest(history), width: 80),
            try DiagramKind.mvcc.draw(DiagramRequest(history), width: 80),
        ] {
            #expect(!diagram.canvas.dot.contains("\u{0}"))
            // In a quoted label, a bracket is harmless. In an HTML label, it would be a syntax error or an element.
            let markup = diagram.canvas.dot.split(separator: "\n").filter { $0.contains("label=<") }
            #expect(!markup.isEmpty && markup.allSatisfy { !$0.contains("<b>") && !$0.contains("</td>") })
            for line in diagram.text.plain.split(separator: "\n") { #expect(TextPage.displayWidth(line) <= 80) }
        }
    }

    @Test("drawing an empty trace throws an error")
    func emptyTraceThrows() throws {
        let empty = HistoryLoader().finish()
        #expect(throws: DiagramError.self) { try DiagramKind.write.draw(DiagramRequest(empty), width: 80) }
        #expect(throws: DiagramError.self) { try DiagramKind.read.draw(DiagramRequest(empty), width: 80) }
        #expect(throws: DiagramError.self) { try DiagramKind.mvcc.draw(DiagramRequest(empty), width: 80) }
    }

    @Test("a filter selects keys by their prefix")
    func keyFilters() throws {
        var request = DiagramRequest(SampleHistories.keys())
        request.filter.keys = ["y"]
        #expect(try DiagramKind.write.draw(request, width: 100).text.plain.hasPrefix("`put y"))
        request.filter.keys = ["x"]
        let keys = try DiagramKind.mvcc.draw(request, width: 100)
        #expect(!keys.text.plain.contains("\ny "))
        #expect(keys.text.plain.contains("\nx "))
        request.filter.members = ["n9"]
        #expect(throws: DiagramError.self) { try DiagramKind.mvcc.draw(request, width: 100) }
    }

    @Test("keys and revisions that do not fit into the diagram are counted")
    func omittedKeysAreCounted() throws {
        let node = RecordedNode(7, name: "n1", clock: .init())
        for number in 10...25 { node.write(.put, [("k\(number)", "1")]) }
        for number in 10...25 { node.read("k\(number)") }
        let text = try DiagramKind.mvcc.draw(DiagramRequest(CausalHistory.of([node])), width: 200).text.plain
        let counts = "2 other revisions and 2 other keys"
        #expect(text.contains("Not shown: \(counts)."), "\(text.suffix(300))")
    }

    @Test("a read of a hidden key is left out, even before that key is written")
    func hiddenKey() throws {
        let node = RecordedNode(7, name: "n1", clock: .init())
        node.write(.put, [("x", "1")])
        for key in ["load/1", "y"] { node.read(key, keyExists: false) }
        var request = DiagramRequest(CausalHistory.of([node]))
        request.filter.hiddenKeys = ["load/"]
        let text = try DiagramKind.mvcc.draw(request, width: 200).text.plain
        #expect(text.contains("get y") && !text.contains("load/"), "\(text)")
    }

    @Test("revisions that came with a snapshot from the leader are mentioned")
    func untracedRevisions() throws {
        let node = RecordedNode(7, name: "n1", clock: .init())
        node.write(.put, [("x", "1")])
        node.tracer.emit(StoreRestored(revision: 9, compacted: 0, keys: 1, revisions: 8))
        let text = try DiagramKind.mvcc.draw(DiagramRequest(CausalHistory.of([node])), width: 200).text.plain
        #expect(text.contains("The traces don't include revisions 3 to 9"), "\(text)")
    }

    @Test("a write doesn't wait for the leader's slow disk if the followers form a quorum")
    func slowDisk() throws {
        let text = try Kind.writeSlowDisk.draw().text.plain
        let lines = text.split(separator: "\n")
        #expect(text.contains("on disk (n2 and n3)") && text.contains("n1 began saving it"), "\(text)")
        #expect(lines.contains { $0.hasPrefix("total ") && $0.contains(" 5 ms") }, "\(text)")
    }

    @Test("revisions can be selected by the term of their log entries")
    func revisionFilters() throws {
        var request = DiagramRequest(SampleHistories.realNode())
        request.filter.terms = 2...2
        #expect(try DiagramKind.mvcc.draw(request, width: 100).text.plain.contains("\ny "))
        request.filter.terms = 1...1
        #expect(throws: DiagramError.self) { try DiagramKind.mvcc.draw(request, width: 100) }
        #expect(throws: DiagramError.self) { try DiagramKind.write.draw(request, width: 100) }
    }
}
