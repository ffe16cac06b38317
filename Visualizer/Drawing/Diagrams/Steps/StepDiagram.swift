// StepDiagram.swift: the form in which an episode is drawn: an answer, and numbered steps in one figure.
//
//     `put x 1` succeeded in 2 ms.                              the answer
//
//          client       n1 (leader)     n2 (follower)           heads
//     1      ●─── put ──────>│                │                 a step has rows: messages,
//     2      │           entry 5              │                 or tiles
//
//     1  The client sent ...                                    and one or two sentences
//
// SequenceLayout.swift fills in this form for elections, writes and reads, and MVCCFigure.swift for MVCC. StepText.swift,
// StepSlide.swift and StepMermaid.swift lay it out.
//
// RULES    The first two levels fit 80 columns and about 40 lines, and a slide of 1280 x 720 pixels. Each message that
//          arrives is an arrow of its own. A colour is a term, and red is a fault (Palette.swift).
// SHOWN BY   PlainDiagramsTests, test_true_pictures.py
// READ NEXT  CaptionFormatter.swift

import Identifiers
import TraceModel

struct StepDiagram {
    /// A few words in one column.
    struct Tile: Hashable {
        var text: String
        var style: BoxStyle?
        var color = Palette.text
        var isBold = false
        /// If it is a bar: how many columns it covers.
        var span: Int?
    }

    /// One message between two columns.
    struct Arrow {
        let from: Int
        let to: Int
        let status: DeliveryStatus

        var pointsRight: Bool { to > from }
    }

    /// Equal messages between one column, the hub, and some others.
    struct MessageGroup {
        var label: String
        var hub: Int
        /// What became of the message to or from each other column.
        var fates: [Int: DeliveryStatus]
        /// Whether the messages go to the hub.
        var isInward = false
        var style = Palette.message

        /// The arrows, stacked so that they don't overlap. Each row has at most one on either side of the hub, and the
        /// longest are on top.
        var arrowRows: [[Arrow]] {
            let farthestFirst = fates.sorted { abs($0.key - hub) > abs($1.key - hub) }
            let rightSide = farthestFirst.filter { $0.key > hub }.map(arrow)
            let leftSide = farthestFirst.filter { $0.key < hub }.map(arrow)

            var rows = [[Arrow]](repeating: [], count: max(rightSide.count, leftSide.count))
            for side in [rightSide, leftSide] {
                for (index, arrow) in side.enumerated() { rows[index].append(arrow) }
            }
            return rows
        }

        private func arrow(peer: Int, status: DeliveryStatus) -> Arrow {
            isInward ? Arrow(from: peer, to: hub, status: status) : Arrow(from: hub, to: peer, status: status)
        }
    }

    /// The line below a member's head, if it isn't a plain one.
    enum LaneStyle: Equatable {
        case leader(Term)
        /// The member is down or frozen.
        case inactive
    }

    struct Row {
        var label = ""
        var tiles: [Int: Tile] = [:]
        var messages: MessageGroup?
        /// A double line runs between each of these columns and the next.
        var partitionBoundaries: [Int] = []
        /// The column that stands out.
        var highlightedColumn: Int?
        var lanes: [Int: LaneStyle] = [:]

        /// The wall at which a lost message ends.
        func partitionBoundary(from: Int, to: Int) -> Int? {
            let crossed = partitionBoundaries.filter { (min(from, to)..<max(from, to)).contains($0) }
            return to > from ? crossed.first : crossed.last
        }

        /// Returns the boundary where a lost message's arrow stops, or nil if the arrow runs its full length.
        func partitionBoundary(blocking arrow: Arrow) -> Int? {
            arrow.status == .lost ? partitionBoundary(from: arrow.from, to: arrow.to) : nil
        }
    }

    struct Step {
        var sentence: String
        var rows: [Row]
        /// The waits that end with this step and should stand out.
        var waits: [String] = []
    }

    var headline = ""
    /// What else a reader must know before the figure.
    var summary: [String] = []
    var headers: [Tile] = []
    /// Whether the columns are members, each with a line along which time runs down.
    var hasLanes = true
    /// Whether it has many steps. In a terminal, each sentence is then directly above its rows.
    var isLong = false
    /// A figure that takes the whole width. Its steps have no rows, and follow below it.
    var table: [Row] = []
    var steps: [Step] = []
    /// Explanations of signs, and of omissions.
    var notes: [String] = []
    /// Where the time went. Only the third level has it.
    var waterfall = Waterfall()
    var claims: [Claim] = []

    var headerRow: Row { Row(tiles: Dictionary(uniqueKeysWithValues: zip(headers.indices, headers))) }
    var rows: [Row] { [headerRow] + table + steps.flatMap(\.rows) }
    var columnCount: Int { 1 + (rows.flatMap { $0.tiles.keys }.max() ?? 0) }

    mutating func addStep(_ sentence: String, _ rows: [Row] = []) {
        steps.append(Step(sentence: sentence, rows: rows))
    }

    // MARK: - Rendering

    private static let screenColumns = 80
    private static let screenLines = 46

    func diagram(_ request: DiagramRequest, width: Int) -> Diagram {
        let content = request.isFigureOnly ? withoutSentences : annotated(for: request)
        var diagram = content.laidOut(request, width: width)
        diagram.mermaid = content.mermaid
        return diagram
    }

    func fitsScreen(_ request: DiagramRequest) -> Bool {
        annotated(for: request).screenText(request, width: Self.screenColumns).lines.count <= Self.screenLines
    }

    /// Returns whether the diagram fits on a slide at the given font size.
    func fitsSlide(_ request: DiagramRequest, size: Double) -> Bool {
        StepSlide.minimumHeight(of: annotated(for: request), fontSize: size) <= SlidePage.height
    }

    private func laidOut(_ request: DiagramRequest, width: Int) -> Diagram {
        if request.isFigureOnly {
            return Diagram(canvas: StepSlide(self, fontSize: 12, spacing: 3).page.canvas, text: text(width: width))
        }
        guard request.level == .details else {
            let slide = StepSlide(fitting: self).page
            return Diagram(canvas: slide.canvas, text: screenText(request, width: width), claims: claims)
        }

        // A detailed diagram grows as long as it needs to, and ends with the latency breakdown and full footnotes.
        var slide = StepSlide(self, fontSize: 9.5, spacing: 3).page
        var page = text(width: width)
        for note in notes { page.paragraph(note, .muted) }
        let waterfallCorner = Point(4, slide.bottom + 8)
        let bottom = waterfall.add(to: &slide.canvas, &page, at: waterfallCorner, width: SlidePage.width - 10)
        return Diagram(slide.canvas, page, Footnotes(request.history, request.names), below: bottom, stating: claims)
    }

    /// Returns the compact terminal form, which has all its footnotes in one paragraph.
    private func screenText(_ request: DiagramRequest, width: Int) -> TextPage {
        var page = text(width: min(width, Self.screenColumns))
        page.paragraph((notes + request.level.hints).joined(separator: " "), .muted)
        return page
    }

    /// A copy with only the figure. Its steps are still numbered, so a teacher can refer to them.
    private var withoutSentences: StepDiagram {
        let drawnSteps = steps.filter { !$0.rows.isEmpty }.map { Step(sentence: "", rows: $0.rows, waits: $0.waits) }
        return StepDiagram(headers: headers, hasLanes: hasLanes, isLong: isLong, table: table, steps: drawnSteps)
    }

    /// With the user's title, and with notes about its signs and its traces.
    private func annotated(for request: DiagramRequest) -> StepDiagram {
        let heading = request.heading(headline, summary)
        var copy = self
        copy.headline = heading.answer
        copy.summary = heading.summary
        copy.notes += legend + request.traceNotes
        return copy
    }

    /// An explanation of each special symbol that appears in the diagram.
    private var legend: [String] {
        var legend: [String] = []
        if hasLanes, rows.contains(where: { !$0.partitionBoundaries.isEmpty }) {
            legend.append("Double line: links cut in one or both directions.")
        }
        if rows.contains(where: { $0.lanes.values.contains(.inactive) }) { legend.append("Dotted lane: not running.") }

        let statuses = rows.compactMap(\.messages).flatMap { $0.fates.values }
        if statuses.contains(.lost) || statuses.contains(.neverSent) { legend.append("×: it did not arrive.") }
        if statuses.contains(.notRecorded) { legend.append("?: not known to have arrived in time.") }
        if steps.contains(where: { $0.sentence.contains("§" as Character) }) {
            legend.append("§: a section of the Raft paper.")
        }
        return legend
    }
}

extension StepDiagram.Tile {
    static func muted(_ text: String) -> Self { Self(text: text, color: Palette.muted) }
    static func neutral(_ text: String) -> Self { Self(text: text, style: Palette.laneHeader) }
    static func fault(_ text: String) -> Self { Self(text: text, style: Palette.faulty, color: Palette.fault) }

    /// A leader.
    static func filled(_ text: String, _ term: Term) -> Self {
        let color = Palette.outline(ofTerm: term.rawValue)
        return Self(text: text, style: .rounded(fill: color, line: color), color: Palette.white, isBold: true)
    }

    /// A candidate, a vote, or an entry that is not committed.
    static func outlined(_ text: String, _ term: Term) -> Self {
        var style = Palette.entry(ofTerm: term.rawValue, isCommitted: false, isDurable: true)
        style.isRounded = true
        return Self(text: text, style: style)
    }
}

extension DiagramRequest {
    /// Returns the headline and summary to show. A title from the user pushes the diagram's headline into the summary.
    func heading(_ headline: String, _ summary: [String]) -> (answer: String, summary: [String]) {
        if isFigureOnly { return ("", []) }
        guard let title else { return (headline, summary) }
        return (title, [headline] + summary)
    }

    /// What the traces lack. With `--details`, the footnotes say more.
    var traceNotes: [String] {
        var notes: [String] = []
        if history.mayContinue { notes.append("Only part of these long traces was loaded.") }

        // With `--details`, `Footnotes` covers the rest in more depth.
        if level == .details { return notes }

        // An excerpt is incomplete on purpose, so it needs no warning.
        if history.problems.count > 0, !history.isExcerpt {
            notes.append("The traces are incomplete; --details says how.")
        }
        let untraced = CaptionFormatter(self).list(history.lanes.filter(\.isInferred).map(\.member))
        if !untraced.isEmpty { notes.append("\(untraced) recorded no trace; inferred from messages.") }
        return notes
    }
}
