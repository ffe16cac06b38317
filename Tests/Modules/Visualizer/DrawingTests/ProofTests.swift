// ProofTests.swift: each diagram must depend on exactly the events that it claims to show.
//
// There are four tests for every diagram of a write, a read or the keys of a member:
//
//     IN PLACE   Replace the events of one kind by events that no diagram draws, and keep their numbers. The kinds
//                for which the diagram changes must be exactly those listed in `drawnFrom`.
//     COMPLETE   Find all kinds of events that the source code of a diagram mentions. They must all be listed, so no
//                code reads an event that the tests do not cover.
//     GONE       Remove all events of one kind, including their numbers. The diagram must report that events are
//                missing.
//     TORN       Remove every fifth event. The diagram must report it. It may fail only if the request itself is
//                missing.

import Bytes
import Drawing
import Foundation
import History
import Identifiers
import TestSupport
import Testing
import Trace

@Suite("Events that diagrams depend on")
struct ProofTests {
    typealias Kind = NodeDiagramsTests.Kind

    @Test(
        "a diagram depends on exactly the event kinds listed in `drawnFrom`", .needsOptimizer,
        arguments: Kind.allCases)
    func dependsOnExactlyListedEvents(kind: Kind) throws {
        let sample = try kind.sample()
        let records = (0..<sample.count).map { sample.record(at: $0) }
        let original = try kind.draw().canvas.dot
        var changed: Set<String> = []
        for name in Set(records.map(EventRemoval.kind)) {
            let remaining = EventRemoval.without(name, records)
            let dot = try? kind.draw(ScenarioCache.history(remaining)).canvas.dot
            if dot != original { changed.insert(name) }
        }
        let drawn = Self.drawnFrom[kind] ?? []
        #expect(
            changed == drawn,
            "\(kind): new \(changed.subtracting(drawn).sorted()), gone \(drawn.subtracting(changed).sorted())")
    }

    /// For each diagram, the kinds of events that it depends on, among those in its trace.
    static let drawnFrom: [Kind: Set<String>] = [
        .writeOne: [
            "responses-sent", "commit-advanced", "entry-applied", "log-synced", "member-started", "pages-durable",
            "pages-issued", "request-completed", "request-proposed", "request-received", "revision-written",
            "write-issued",
        ],
        .writeThree: [
            "write-durable",
            "responses-sent", "commit-advanced", "entry-applied", "log-synced", "member-started",
            "raft-message-received", "raft-message-sent", "request-completed", "request-proposed", "request-received",
            "revision-written", "write-issued", "role-changed",
        ],
        .writeWatched: [
            "responses-sent", "commit-advanced", "entry-applied", "log-synced", "member-started", "request-completed",
            "request-proposed", "request-received", "revision-written", "watch-events-sent", "write-issued",
        ],
        .writeRefused: [
            "responses-sent", "member-started", "request-received", "request-rejected",
        ],
        .writeTxn: [
            "responses-sent", "commit-advanced", "entry-applied", "log-synced", "member-started", "request-completed",
            "request-proposed", "request-received", "revision-written", "comparison-evaluated", "txn-decided",
            "write-issued",
        ],
        .writeCompact: [
            "responses-sent", "commit-advanced", "entry-applied", "log-synced", "member-started", "request-completed",
            "request-proposed", "request-received", "write-issued",
        ],
        .writeSlowDisk: [
            "commit-advanced", "entries-appended", "entry-applied", "log-synced", "member-started",
            "raft-message-received", "raft-message-sent", "request-completed", "request-proposed", "request-received",
            "revision-written", "write-issued", "fault-injected", "role-changed",
        ],
        .writeOverwritten: [
            "entries-appended", "log-synced", "member-started", "raft-message-received", "raft-message-sent",
            "request-proposed", "request-received", "write-issued", "fault-injected", "entry-applied", "role-changed",
            "entries-truncated", "configuration-changed",
        ],
        .readOne: [
            "responses-sent", "member-started", "range-evaluated", "read-index-requested", "read-index-known",
            "read-queued", "request-completed", "request-received",
        ],
        .readSerializable: [
            "responses-sent", "member-started", "range-evaluated", "request-completed", "request-received",
        ],
        .readBehind: [
            "responses-sent", "entries-applied", "member-started", "range-evaluated", "read-index-requested",
            "read-index-known", "read-queued", "request-completed", "request-received",
        ],
        .readThree: [
            "member-started", "raft-message-received", "raft-message-sent", "range-evaluated", "read-index-known",
            "read-queued", "read-round-started", "read-round-confirmed", "request-completed", "request-received",
            "role-changed",
        ],
        .readFollower: [
            "responses-sent", "entries-applied", "member-started", "raft-message-received", "raft-message-sent",
            "range-evaluated", "read-index-known", "read-queued", "read-round-started", "read-round-confirmed",
            "request-completed", "request-received", "role-changed",
        ],
        .readUnconfirmed: [
            "responses-sent", "member-started", "raft-message-received", "raft-message-sent", "read-queued",
            "read-round-started", "request-received", "request-rejected", "role-changed",
        ],
        .readCancelled: [
            "request-cancelled", "member-started", "raft-message-received", "raft-message-sent", "read-queued",
            "read-round-started", "request-received", "request-rejected", "responses-sent", "role-changed",
        ],
        .readRefused: [
            "responses-sent", "member-started", "request-received", "request-rejected",
        ],
        .readLost: [
            "member-started", "raft-message-sent", "read-queued", "request-received", "role-changed", "fault-injected",
            "configuration-changed",
        ],
        .readRestarted: [
            "raft-started",
            "responses-sent", "member-started", "range-evaluated", "request-completed", "request-received",
        ],
        .keys: [
            "compaction-scheduled", "compaction-step", "member-started", "range-evaluated", "request-completed",
            "request-received", "request-rejected", "revision-written",
        ],
        .keysWatched: [
            "member-started", "revision-written", "watch-events-sent", "watcher-created",
        ],
        .keysExpired: ["member-started", "revision-written", "lease-revoked", "entry-applied"],
        .keysRevoked: ["member-started", "revision-written", "lease-revoked", "entry-applied", "request-proposed"],
        .keysEarlier: [
            "member-started", "revision-written", "store-restored",
        ],
        .realWrite: [
            "responses-sent", "commit-advanced", "entry-applied", "log-synced", "member-started", "pages-durable",
            "pages-issued", "request-completed", "request-proposed", "request-received", "revision-written",
            "write-issued", "role-changed",
        ],
        .realRead: [
            "responses-sent", "member-started", "range-evaluated", "request-completed", "request-received",
            "role-changed",
        ],
        .realKeys: [
            "compaction-scheduled", "compaction-step", "member-started", "range-evaluated", "request-completed",
            "request-received", "revision-written",
        ],
        .realLog: [
            "commit-advanced", "entries-appended", "entries-applied", "member-started", "member-stopped",
            "entry-applied", "revision-written", "role-changed", "write-durable",
        ],
    ]

    // MARK: - Complete

    /// The source files of each diagram that read events. Names of members come from `member-started`, in
    /// HistoryQueries.swift.
    static let sources: [(diagrams: Set<DiagramKind>, files: [String])] = [
        (
            [.write, .read],
            [
                "History/Writes/WriteEpisode", "History/Reads/ReadEpisode",
                "History/Requests/ClientRequest",
            ]
        ),
        ([.mvcc], ["History/Keys/KeyspaceHistory", "History/Keys/Keyspace"]),
    ]

    @Test("every kind of event that a diagram's source mentions is covered by a test")
    func allUsedEventKindsAreCovered() throws {
        for (diagrams, files) in Self.sources {
            var mentioned: Set<String> = []
            for file in files {
                let source = try String(
                    contentsOf: Self.visualizer.appendingPathComponent("\(file).swift"), encoding: .utf8)
                mentioned.formUnion(Self.kinds(namedIn: withoutComments(source)))
            }
            #expect(mentioned.count >= 8, "\(files): this test reads nothing")
            let covered = Kind.allCases.filter { diagrams.contains($0.diagram) }
                .reduce(into: Set<String>()) { $0.formUnion(Self.drawnFrom[$1] ?? []) }
            #expect(mentioned.subtracting(covered).isEmpty, "\(files) name \(mentioned.subtracting(covered).sorted())")
        }
    }

    private static let eventDescribers = [
        "Words/EventFormatter.swift", "Words/ReasonFormatter.swift", "EventList/EventListJSON.swift",
    ]

    @Test(
        "diagram, replay and prompt code doesn't search raw events, and step diagrams only read episodes",
        arguments: ["Drawing", "Page/Replay", "Commands"])
    func renderersAvoidRawEvents(path: String) throws {
        let directory = Self.visualizer.appendingPathComponent(path)
        for file in try FileManager.default.subpathsOfDirectory(atPath: directory.path) where file.hasSuffix(".swift") {
            let source = withoutComments(
                try String(contentsOf: directory.appendingPathComponent(file), encoding: .utf8))
            var forbiddenAPIs = [".payload(", "EventKinds", ".displayOrder("]
            // A sentence needs the fields of the event that it is about.
            if !Self.eventDescribers.contains(file) {
                forbiddenAPIs += [".record(at:", ".cause(", "switch step.record"]
            }
            if file.hasPrefix("Sequence/") { forbiddenAPIs += ["history.content(", "HistoryCursor"] }
            #expect(forbiddenAPIs.filter { source.contains($0) } == [], "\(file)")
        }
    }

    @Test(
        "the APIs that diagrams must not use haven't been renamed",
        arguments: [
            ("Order/CausalHistory", "func payload<"), ("Order/CausalHistory", "struct EventKinds"),
            ("Order/CausalHistory", "func record(at "), ("Order/DisplayOrder", "func displayOrder("),
            ("Events/Causes", "func cause("), ("Events/MessageDelivery", "func content("),
            ("Events/HistoryCursor", "struct HistoryCursor"),
        ])
    func forbiddenAPIsExist(file: String, declaration: String) throws {
        let url = Self.visualizer.appendingPathComponent("History/\(file).swift")
        #expect(try String(contentsOf: url, encoding: .utf8).contains(declaration))
    }

    /// Finds the event kinds that source code mentions, as in `case .writeIssued(`, `WriteIssued.kind` or
    /// `WriteIssued.self`. We collect everything of that shape, and match it against the camel-cased event names.
    private static func kinds(namedIn source: String) -> Set<String> {
        var words: Set<String> = []
        for match in source.matches(of: /\.([a-z][A-Za-z]+)/) { words.insert(String(match.1)) }
        for match in source.matches(of: /([A-Z][A-Za-z]+)\.(?:kind|self)/) {
            words.insert(match.1.prefix(1).lowercased() + match.1.dropFirst())
        }
        let all = Event.table.rows.map { "\($0.kind.name)" }
        return Set(
            all.filter { name in
                let parts = name.split(separator: "-")
                return words.contains(String(parts[0]) + parts.dropFirst().map(\.capitalized).joined())
            })
    }

    private static let visualizer = checkout.appending(path: "Visualizer")

    @Test("the source scan finds event kinds written as enum cases, `.kind` or `.self`")
    func readsSources() {
        let source =
            "case .readRoundStarted(let round): [PagesIssued.kind, Nothing.kind] (GapX.self, LogSynced.self) path.answered"
        #expect(Self.kinds(namedIn: source) == ["read-round-started", "pages-issued", "log-synced"])
    }

    // MARK: - Gone

    @Test(
        "without all events of one kind, every diagram reports that events are missing", .needsOptimizer,
        arguments: Kind.allCases)
    func missingEventKindIsReported(kind: Kind) throws {
        let sample = try kind.sample()
        let records = (0..<sample.count).map { sample.record(at: $0) }
        var reported = 0
        for name in Set(records.map(EventRemoval.kind)).sorted() {
            let remaining = records.filter { EventRemoval.kind($0) != name }
            guard Self.hasSequenceGap(remaining) else { continue }
            reported += 1
            do {
                let dot = try kind.draw(ScenarioCache.history(remaining)).canvas.dot
                #expect(dot.contains("are missing"), "\(kind) without \(name)")
            } catch let error as DiagramError {
                // A diagram of a request needs the request.
                #expect(Self.mayReject(kind, name), "\(kind) without \(name): \(error)")
            }
        }
        #expect(reported >= 3, "\(kind): \(reported) kinds")
    }

    /// Whether the remaining records have a gap in their sequence numbers. A loss at the end of a boot leaves none.
    private static func hasSequenceGap(_ remaining: [TraceRecord]) -> Bool {
        let boots = Dictionary(grouping: remaining) { "\($0.member) \($0.epoch)" }
        return boots.values.contains { events in
            let last = events.map(\.sequence).max() ?? .none
            return events.count < Int(clamping: last.rawValue)
        }
    }

    /// Whether a diagram has nothing to draw without this kind of event.
    private static func mayReject(_ kind: Kind, _ name: String) -> Bool {
        switch kind.diagram {
        case .write, .read: name == "request-received"
        case .mvcc: name == "revision-written"
        default: false
        }
    }

    @Test("every diagram reports a gap event in the trace", arguments: DiagramKind.allCases)
    func recordedGapIsReported(diagram: DiagramKind) throws {
        let sample = SampleHistories.withGap()
        let records = (0..<sample.count).map { sample.record(at: $0) }
        let dot = try diagram.draw(DiagramRequest(sample), width: 100).canvas.dot
        #expect(dot.contains("are missing; the trace itself reports the loss"))
        // Without that report, the missing numbers still reveal the loss.
        let silent = ScenarioCache.history(EventRemoval.without("gap", records))
        let other = try diagram.draw(DiagramRequest(silent), width: 100).canvas.dot
        #expect(other != dot && other.contains("are missing; a file may be missing"))
    }

    // MARK: - Torn

    @Test("if scattered events are missing, the diagram reports it", .needsOptimizer, arguments: Kind.allCases)
    func scatteredLossesAreReported(kind: Kind) throws {
        var rejections: [Int: String] = [:]
        for removedOffset in 0..<5 {
            let sample = try kind.sample()
            let records = (0..<sample.count).map { sample.record(at: $0) }
            let remaining = records.enumerated().filter { $0.offset % 5 != removedOffset }.map(\.element)
            do {
                let torn = try kind.draw(ScenarioCache.history(remaining))
                #expect(
                    torn.canvas.dot.contains("are missing") || !Self.hasSequenceGap(remaining),
                    "\(kind), \(removedOffset)")
            } catch let error as DiagramError {
                rejections[removedOffset] = error.reason
            }
        }
        let expected = Self.rejected[kind] ?? [:]
        #expect(
            Set(rejections.keys) == Set(expected.keys),
            "\(kind): errors at \(rejections.sorted { $0.key < $1.key })")
        for (removedOffset, words) in expected {
            #expect(rejections[removedOffset]?.hasPrefix(words) == true, "\(kind), \(removedOffset)")
        }
    }

    /// For each diagram, the offsets at which removing every fifth event also removes the only suitable request, and
    /// the resulting error.
    static let rejected: [Kind: [Int: String]] = {
        let none = "these traces contain no "
        let write = none + "write"
        let read = none + "read"
        let keys = none + "key changes"
        return [
            .writeThree: [3: write], .writeRefused: [2: write], .writeTxn: [2: write],
            .writeCompact: [0: "the request isn't in the traces"], .writeSlowDisk: [0: write],
            .writeOverwritten: [0: write], .readSerializable: [0: read], .readBehind: [0: read],
            .readUnconfirmed: [4: read], .readCancelled: [4: read],
            .readRefused: [2: "the request isn't in the traces"], .readRestarted: [3: read],
            .keysEarlier: [0: keys], .keysExpired: [0: keys],
        ]
    }()
}
