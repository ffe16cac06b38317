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

    /// Equal messages between one column, the hub, and some others.
    struct MessageGroup {
        var label: String
        var hub: Int
        /// What became of the message to or from each other column.
        var fates: [Int: DeliveryStatus]
        /// Whether the messages go to the hub.
        var isInward = false
        var style = Palette.message

        /// The arrows at each height: at most one on each side of the hub, and the longest ones first.
        var arrowRows: [[(from: Int, to: Int, fate: DeliveryStatus)]] {
            let others = fates.sorted { (abs($0.key - hub), $0.key) > (abs($1.key - hub), $1.key) }
            let sides = [others.filter { $0.key > hub }, others.filter { $0.key < hub }]
            return (0..<max(sides[0].count, sides[1].count)).map { tier in
                sides.compactMap { $0.dropFirst(tier).first }.map { isInward ? ($0, hub, $1) : (hub, $0, $1) }
            }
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
            let between = partitionBoundaries.filter { (min(from, to)..<max(from, to)).contains($0) }
            return to > from ? between.first : between.last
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

    var rows: [Row] { [Row(tiles: headerTiles)] + table + steps.flatMap(\.rows) }
    var columnCount: Int { 1 + (rows.flatMap { $0.tiles.keys }.max() ?? 0) }
    var headerTiles: [Int: Tile] { Dictionary(uniqueKeysWithValues: headers.enumerated().map { ($0, $1) }) }

    mutating func addStep(_ sentence: String, _ rows: [Row] = []) { steps.append(Step(sentence: sentence, rows: rows)) }

    func diagram(_ request: DiagramRequest, width: Int) -> Diagram {
        let whole = request.isFigureOnly ? figure : annotated(for: request)
        var diagram = whole.laidOut(request, width: width)
        diagram.mermaid = whole.mermaid
        return diagram
    }

    /// The same without any sentences. The steps keep their numbers, so a teacher can refer to them.
    private var figure: StepDiagram {
        let steps = steps.filter { !$0.rows.isEmpty }.map { Step(sentence: "", rows: $0.rows, waits: $0.waits) }
        return StepDiagram(headers: headers, hasLanes: hasLanes, isLong: isLong, table: table, steps: steps)
    }

    private func laidOut(_ request: DiagramRequest, width: Int) -> Diagram {
        if request.isFigureOnly {
            return Diagram(canvas: StepSlide(self, size: 12, spacing: 3).page.canvas, text: text(width: width))
        }
        guard request.level == .details else {
            return Diagram(
                canvas: StepSlide(fitting: self).page.canvas, text: screen(request, width: width), claims: claims)
        }
        var slide = StepSlide(self, size: 9.5, spacing: 3).page
        var page = text(width: width)
        for note in notes { page.paragraph(note, .muted) }
        let bottom = waterfall.add(
            to: &slide.canvas, &page, at: Point(4, slide.bottom + 8), width: SlidePage.width - 10)
        return Diagram(slide.canvas, page, Footnotes(request.history, request.names), below: bottom, stating: claims)
    }

    private func screen(_ request: DiagramRequest, width: Int) -> TextPage {
        var page = text(width: min(width, 80))
        page.paragraph((notes + request.level.hints).joined(separator: " "), .muted)
        return page
    }

    func fitsScreen(_ request: DiagramRequest) -> Bool {
        annotated(for: request).screen(request, width: 80).lines.count <= 46
    }

    func fitsSlide(_ request: DiagramRequest, size: Double) -> Bool {
        StepSlide(annotated(for: request), size: size, spacing: 0).page.bottom <= SlidePage.height
    }

    /// With the user's title, and with notes about its signs and its traces.
    private func annotated(for request: DiagramRequest) -> StepDiagram {
        var whole = self
        let heading = request.heading(headline, summary)
        whole.headline = heading.answer
        whole.summary = heading.summary
        let fates = rows.compactMap(\.messages).flatMap { $0.fates.values }
        let signs: [(Bool, String)] = [
            (
                hasLanes && rows.contains { !$0.partitionBoundaries.isEmpty },
                "Double line: links cut in one or both directions."
            ),
            (rows.contains { $0.lanes.values.contains(.inactive) }, "Dotted lane: not running."),
            (fates.contains(.lost) || fates.contains(.neverSent), "×: it did not arrive."),
            (fates.contains(.notRecorded), "?: not known to have arrived in time."),
            (steps.contains { $0.sentence.contains("§" as Character) }, "§: a section of the Raft paper."),
        ]
        whole.notes += signs.filter { $0.0 }.map { $0.1 } + request.traceNotes
        return whole
    }

    /// An answer that needs two lines breaks between its sentences, if each of them fits.
    static func lines(ofAnswer answer: String, fit: (String) -> Bool) -> [String] {
        let letters = Array(answer)
        let ends = letters.indices.dropFirst().filter { letters[$0] == " " && letters[$0 - 1] == "." }
        let halves = ends.map { [String(letters[..<$0]), String(letters[($0 + 1)...])] }
        return fit(answer) ? [answer] : halves.first { $0.allSatisfy(fit) } ?? Self.lines(answer, fit: fit)
    }

    /// Breaks a text into lines that `fit`: at spaces, in a long key after a `/`, and only then anywhere.
    static func lines(_ text: String, fit: (String) -> Bool) -> [String] {
        var lines: [String] = []
        for paragraph in text.split(separator: "\n") {
            var line = ""
            for word in paragraph.split(separator: " ") {
                for (number, piece) in pieces(of: String(word), fit: fit).enumerated() {
                    let longer = line + (number == 0 && !line.isEmpty ? " " : "") + piece
                    let isFull = !line.isEmpty && !fit(longer)
                    if isFull { lines.append(line) }
                    line = isFull ? piece : longer
                }
            }
            lines.append(line)
        }
        return lines
    }

    private static func pieces(of word: String, fit: (String) -> Bool) -> [String] {
        if fit(word) { return [word] }
        var parts = [""]
        for letter in word {
            parts[parts.count - 1].append(letter)
            if letter == "/" { parts.append("") }
        }
        return parts.flatMap { part in fit(part) ? [part] : part.map { String($0) } }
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
        var look = Palette.entry(ofTerm: term.rawValue, isCommitted: false, isDurable: true)
        look.isRounded = true
        return Self(text: text, style: look)
    }
}

extension DiagramRequest {
    /// A diagram's headline and summary, under the user's title if there is one.
    func heading(_ answer: String, _ summary: [String]) -> (answer: String, summary: [String]) {
        if isFigureOnly { return ("", []) }
        return title.map { ($0, [answer] + summary) } ?? (answer, summary)
    }

    /// What the traces lack. With `--details`, the footnotes say more.
    var traceNotes: [String] {
        let untraced = CaptionFormatter(self).list(history.lanes.filter(\.isInferred).map(\.member))
        let isBrief = level != .details
        let notes = [
            // A prompt reads only part of long traces, on purpose.
            (history.mayContinue, "Only part of these long traces was loaded."),
            (
                isBrief && history.problems.count > 0 && !history.isExcerpt,
                "The traces are incomplete; --details says how."
            ),
            (isBrief && !untraced.isEmpty, "\(untraced) recorded no trace; inferred from messages."),
        ]
        return notes.filter { $0.0 }.map { $0.1 }
    }
}
