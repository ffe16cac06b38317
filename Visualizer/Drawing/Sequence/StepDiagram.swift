// StepDiagram.swift: a diagram made of a headline and numbered steps, before it's laid out.
//
// Elections, writes and reads are all explained the same way:
//
//     `put x 1` succeeded in 2 ms.                              a headline
//
//          client       n1 (leader)     n2 (follower)           column headers
//     1      ●─── put ──────>│                │                 a row of messages
//     2      │           entry 5              │                 a row of tiles (short texts in a column)
//
//     1  The client sent ...                                    a sentence or two for each step
//
// A `StepDiagram` holds that content without any coordinates, so that every output format can share it.
// SequenceLayout.swift fills one in, and StepText.swift, StepSlide.swift and StepMermaid.swift then lay it out for a
// terminal, an image and Mermaid.
//
// RULES      Without `--details`, a diagram fits a terminal of 80 x 46 characters and a slide of 1280 x 720 pixels.
//            Each message that arrives gets its own arrow. Colors identify terms, and red is a fault (Palette.swift).
// SHOWN BY   PlainDiagramsTests, test_true_pictures.py
// READ NEXT  StepText.swift

import History
import Identifiers

struct StepDiagram {
    /// A short text in one column, optionally in a box.
    struct Tile: Hashable {
        var text: String
        var style: BoxStyle?
        var color = Palette.text
        var isBold = false
    }

    /// One message between two columns.
    struct Arrow {
        let from: Int
        let to: Int
        let status: DeliveryStatus

        var pointsRight: Bool { to > from }
    }

    /// Messages with the same label between one column (the hub) and others, such as a leader's broadcast.
    struct MessageGroup {
        var label: String
        var hub: Int
        /// Each message's delivery status, keyed by the column at its other end.
        var statuses: [Int: DeliveryStatus]
        /// Whether the hub receives the messages rather than sending them.
        var isInward = false
        var style = Palette.message

        /// The arrows, stacked so that they don't overlap. Each row has at most one on either side of the hub, and the
        /// longest are on top.
        var arrowRows: [[Arrow]] {
            let farthestFirst = statuses.sorted { abs($0.key - hub) > abs($1.key - hub) }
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

    /// A special style for a lane, the vertical line below a member's header.
    enum LaneStyle: Equatable {
        case leader(Term)
        /// The member is down or frozen.
        case inactive
    }

    /// A horizontal slice of the figure. Its dictionaries are keyed by column.
    struct Row {
        /// Text for the left margin, such as a timestamp.
        var label = ""
        var tiles: [Int: Tile] = [:]
        var messages: MessageGroup?
        /// The columns that have a double line on their right, in ascending order.
        var partitionBoundaries: [Int] = []
        /// Lanes without an entry are drawn as plain lines.
        var lanes: [Int: LaneStyle] = [:]

        /// Returns the first partition boundary on the way from one column to another, if there is one.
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
        /// Descriptions of long waits that ended with this step. Each is drawn as a highlighted band above it.
        var waits: [String] = []
        /// The code that decided the step, if the user asked for it.
        var code: CodeSite?
    }

    /// The outcome in a sentence or two. Empty if only the figure is drawn.
    var headline = ""
    /// Background sentences that go between the headline and the figure.
    var summary: [String] = []
    /// One for each column. Below each header is a lane, a vertical line along which time runs down.
    var headers: [Tile] = []
    /// Whether the reader will have to scroll. If so, headers repeat, and a terminal puts each sentence above its rows.
    var isLong = false
    var steps: [Step] = []
    /// Footnotes that explain symbols and say what was omitted.
    var notes: [String] = []
    /// See `Diagram.hints`.
    var hints: [String] = []
    /// A request's latency breakdown, only drawn with `--details`.
    var waterfall = Waterfall()
    /// The facts that the diagram states, which tests compare with the simulator's.
    var claims: [Claim] = []

    var headerRow: Row { Row(tiles: Dictionary(uniqueKeysWithValues: zip(headers.indices, headers))) }
    var rows: [Row] { [headerRow] + steps.flatMap(\.rows) }
    var columnCount: Int { 1 + (rows.flatMap { $0.tiles.keys }.max() ?? 0) }

    mutating func addStep(_ sentence: String, _ rows: [Row] = [], code: CodeSite? = nil) {
        steps.append(Step(sentence: sentence, rows: rows, code: code))
    }

    // MARK: - Rendering

    private static let screenColumns = 80
    private static let screenLines = 46
    /// Sizes in points for the images that aren't fitted to a slide.
    private static let figureOnlyFontSize = 12.0
    private static let detailedFontSize = 9.5
    private static let rowSpacing = 3.0
    private static let waterfallMargin = (left: 4.0, top: 8.0, right: 6.0)

    /// Lays the diagram out in every format. `width` is the terminal's width in characters.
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
            let slide = StepSlide(self, fontSize: Self.figureOnlyFontSize, spacing: Self.rowSpacing).page
            return Diagram(canvas: slide.canvas, text: text(width: width))
        }
        guard request.level == .details else {
            // An image with code is far longer than a slide anyway, so there's no point in squeezing it.
            let slide =
                request.showsCode
                ? StepSlide(self, fontSize: Self.detailedFontSize, spacing: Self.rowSpacing).page
                : StepSlide(fitting: self).page
            return Diagram(canvas: slide.canvas, text: screenText(request, width: width), claims: claims, hints: hints)
        }

        // A detailed diagram grows as long as it needs to, and ends with the latency breakdown and full footnotes.
        var slide = StepSlide(self, fontSize: Self.detailedFontSize, spacing: Self.rowSpacing).page
        var page = text(width: width)
        for note in notes { page.paragraph(note, .muted) }

        let margin = Self.waterfallMargin
        let waterfallCorner = Point(margin.left, slide.bottom + margin.top)
        let waterfallWidth = SlidePage.width - margin.left - margin.right
        let bottom = waterfall.add(to: &slide.canvas, &page, at: waterfallCorner, width: waterfallWidth)
        var footnotes = Footnotes(request.history, request.names)
        footnotes.hints += hints
        return Diagram(slide.canvas, page, footnotes, below: bottom, stating: claims)
    }

    /// Returns the compact terminal form, which has all its footnotes in one paragraph.
    private func screenText(_ request: DiagramRequest, width: Int) -> TextPage {
        var page = text(width: min(width, Self.screenColumns))
        let levelHints = request.level.hints(offeringCode: request.offersCode)
        page.paragraph((notes + hints + levelHints).joined(separator: " "), .muted)
        return page
    }

    /// A copy with only the figure. Its steps are still numbered, so a teacher can refer to them.
    private var withoutSentences: StepDiagram {
        let drawnSteps = steps.filter { !$0.rows.isEmpty }.map { Step(sentence: "", rows: $0.rows, waits: $0.waits) }
        return StepDiagram(headers: headers, isLong: isLong, steps: drawnSteps)
    }

    /// Returns a copy with the user's title, a legend, and notes about gaps in the traces.
    private func annotated(for request: DiagramRequest) -> StepDiagram {
        let heading = request.heading(headline, summary)
        var copy = self
        copy.headline = heading.headline
        copy.summary = heading.summary
        copy.notes += legend + request.traceNotes
        copy.hints += request.traceHints
        return copy
    }

    /// An explanation of each special symbol that appears in the diagram.
    private var legend: [String] {
        var legend: [String] = []
        if rows.contains(where: { !$0.partitionBoundaries.isEmpty }) {
            legend.append("Double line: links cut in one or both directions.")
        }
        if rows.contains(where: { $0.lanes.values.contains(.inactive) }) { legend.append("Dotted lane: not running.") }

        let statuses = rows.compactMap(\.messages).flatMap { $0.statuses.values }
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

    /// A tile filled with a term's color, used for that term's leader.
    static func filled(_ text: String, _ term: Term) -> Self {
        let color = Palette.outline(ofTerm: term.rawValue)
        return Self(text: text, style: .rounded(fill: color, line: color), color: Palette.white, isBold: true)
    }

    /// A tile outlined in a term's color, used for a candidate, a vote or an uncommitted entry.
    static func outlined(_ text: String, _ term: Term) -> Self {
        var style = Palette.entry(ofTerm: term.rawValue, isCommitted: false, isDurable: true)
        style.isRounded = true
        return Self(text: text, style: style)
    }
}

extension DiagramRequest {
    /// Returns the headline and summary to show. A title from the user pushes the diagram's headline into the summary.
    func heading(_ headline: String, _ summary: [String]) -> (headline: String, summary: [String]) {
        if isFigureOnly { return ("", []) }
        guard let title else { return (headline, summary) }
        return (title, [headline] + summary)
    }

    /// Brief notes about the run's other clusters, and about what's missing from the traces.
    var traceNotes: [String] {
        var notes: [String] = []
        if history.mayContinue { notes.append("Only part of these long traces was loaded.") }

        // With `--details`, `Footnotes` covers the rest in more depth.
        if level == .details { return notes }
        notes += history.clusterNotes

        if hasIncompleteTraces { notes.append("The traces are incomplete.") }
        let untraced = CaptionFormatter(self).list(history.boots.filter(\.isInferred).map(\.member))
        if !untraced.isEmpty { notes.append("\(untraced) \(history.missingTrace); inferred from messages.") }
        return notes
    }

    /// The hints that go with `traceNotes`. With `--details`, `Footnotes` has them instead.
    var traceHints: [String] {
        if level == .details { return [] }
        var hints = [history.clusterHint].compactMap(\.self)
        if hasIncompleteTraces { hints.append("--details says what the traces lack.") }
        return hints
    }

    /// An excerpt is incomplete on purpose, so it doesn't count.
    private var hasIncompleteTraces: Bool { history.problems.count > 0 && !history.isExcerpt }
}
