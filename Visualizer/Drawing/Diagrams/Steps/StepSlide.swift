// StepSlide.swift: a diagram of steps on one slide. The sentence of each step is next to its rows.
//
// The letters are as large as the slide allows.
//
// READ NEXT  StepMermaid.swift

import Identifiers
import TraceModel

struct StepSlide {
    private(set) var page: SlidePage
    /// The size of the sentences, and that of the words in the figure.
    private let size: Double
    private let small: Double
    private let spacing: Double
    /// Where the columns begin, the width of each, and where the sentences begin.
    private let left: Double
    private let pitch: Double
    private let right: Double
    private let hasLanes: Bool
    private let laneCount: Int
    /// The current style of each lane, and where it began.
    private var lanes: [Int: (style: StepDiagram.LaneStyle?, start: Double)] = [:]

    init(fitting diagram: StepDiagram) {
        // The sentences of a ladder are close together, so they need the room more than the letters do.
        var size = diagram.hasLanes ? 10.0 : 12.0
        while size > 8, StepSlide(diagram, size: size, spacing: 0).page.bottom > SlidePage.height { size -= 0.5 }
        let spare = SlidePage.height - StepSlide(diagram, size: size, spacing: 0).page.bottom
        let gaps = Double(2 * diagram.steps.count + diagram.rows.count + 2)
        self.init(diagram, size: size, spacing: max(0, min(12, spare / gaps)))
        page.fillSlide()
    }

    /// `spacing` is added to the height of each row, and twice more to that of each step.
    init(_ diagram: StepDiagram, size: Double, spacing: Double) {
        page = SlidePage(
            answer: diagram.headline, summary: diagram.summary, about: diagram.steps.map(\.sentence), size: size)
        let labels = diagram.rows.map { RichText($0.label, size: size - 1).width + 8 }
        let count = Double(diagram.columnCount)
        self.size = size
        self.spacing = spacing
        hasLanes = diagram.hasLanes
        laneCount = hasLanes ? diagram.headers.count : 0
        left = 24 + min(diagram.table.isEmpty ? 90 : 130, labels.max() ?? 0)
        let end = diagram.headline.isEmpty ? SlidePage.width - 4 : count > 6 ? 420 : count > 4 ? 400.0 : 366
        pitch =
            diagram.table.isEmpty
            ? min(diagram.headline.isEmpty ? 190 : 110, (end - left) / count)
            : min(150, (SlidePage.width - 4 - left) / count)
        right = diagram.table.isEmpty ? left + pitch * count + 10 : 25
        // The longest word of a tile is `committed`.
        small = max(4, min(size - 1, (pitch - 7) / 5))
        page.bottom += 3 + spacing
        for row in diagram.table.isEmpty ? [diagram.rows[0]] : diagram.table + [.init()] {
            let top = page.bottom
            page.bottom += draw(row, at: top)
            drawWalls(of: row, from: top)
        }
        for (number, step) in diagram.steps.enumerated() {
            // The heads of a long diagram would scroll out of sight.
            if diagram.isLong, number > 0, number.isMultiple(of: 10) {
                page.bottom += draw(diagram.rows[0], at: page.bottom)
            }
            draw(step, number: number + 1)
        }
        for column in 0..<laneCount { endLane(column, at: page.bottom) }
        page.bottom += 4
        if diagram.headline.isEmpty { return }
        page.paragraph(diagram.notes.joined(separator: " "), size: 8, Palette.muted)
    }

    private func x(_ column: Int) -> Double { left + (Double(column) + 0.5) * pitch }

    private func words(_ tile: StepDiagram.Tile) -> RichText {
        let width = pitch * Double(tile.span ?? 1) - 7
        let joined = tile.text.split(separator: "\n").joined(separator: ", ")
        let isShort = hasLanes && Typography.width(joined, size: small, isBold: tile.isBold) <= width - 8
        return RichText(
            wrapping: isShort ? joined : tile.text, width: width, size: small, tile.color, isBold: tile.isBold,
            margin: 4)
    }

    private func label(_ row: StepDiagram.Row) -> RichText {
        RichText(wrapping: row.label, width: left - 29, size: size - 1, Palette.text)
    }

    private mutating func draw(_ step: StepDiagram.Step, number: Int) {
        for wait in step.waits { draw(wait: wait) }
        let sentence = RichText(
            wrapping: step.sentence, width: (SlidePage.width - right - 6) / 1.04, size: size, Palette.text)
        let rows = step.rows.reduce(0) { $0 + height(of: $1) }
        let top = page.bottom
        page.bottom += max(rows, sentence.height, 14) + (hasLanes ? 1 : 4) + 2 * spacing
        let middle = (top + page.bottom) / 2
        page.canvas.arrow(from: Point(1, top), to: Point(SlidePage.width - 1, top), Palette.divider)
        page.canvas.box(at: Point(11, middle), width: 14, height: 14, .rounded(fill: Palette.text, line: nil))
        page.canvas.write(
            RichText("\(number)", size: 10, color: Palette.white, isBold: true), at: Point(11, middle), .center)
        page.canvas.write(sentence, at: Point(right, middle))
        var y = middle - rows / 2
        for (index, row) in step.rows.enumerated() {
            let start = index == 0 ? top : y
            y += draw(row, at: y)
            drawLanes(of: row, from: start, to: index == step.rows.count - 1 ? page.bottom : y)
        }
        if let first = step.rows.first { drawWalls(of: first, from: top) }
    }

    /// A band across all lanes.
    private mutating func draw(wait: String) {
        let words = RichText(wait, size: size, color: Palette.voteText, isBold: true)
        let height = words.height + 3
        let middle = page.bottom + height / 2
        page.canvas.box(
            at: Point(SlidePage.width / 2, middle), width: SlidePage.width - 2, height: height, Palette.highlighted)
        page.canvas.write(words, at: Point(max(words.width * 0.52 + 4, (left + right) / 2), middle), .center)
        page.bottom += height
    }

    private mutating func drawLanes(of row: StepDiagram.Row, from top: Double, to end: Double) {
        for column in 0..<laneCount {
            // A new state begins behind its tile.
            let turn = row.tiles[column] == nil ? top : (top + end) / 2
            let old = lanes[column] ?? (row.lanes[column], top)
            lanes[column] = old
            guard old.style != row.lanes[column] else { continue }
            endLane(column, at: turn)
            lanes[column] = (row.lanes[column], turn)
        }
    }

    private mutating func endLane(_ column: Int, at end: Double) {
        guard let (style, start) = lanes[column], start < end else { return }
        let look =
            switch style {
            case .leader(let term): ArrowStyle(color: Palette.outline(ofTerm: term.rawValue), width: 2.4, head: .none)
            case .inactive: ArrowStyle(color: Palette.fault, width: 1.2, stroke: .dotted, head: .none)
            case nil: Palette.lane
            }
        page.canvas.arrow(from: Point(x(column), start), to: Point(x(column), end), look)
    }

    private mutating func drawWalls(of row: StepDiagram.Row, from top: Double) {
        for wall in row.partitionBoundaries {
            for shift in [-1.1, 1.1] {
                let center = Point(x(wall) + pitch / 2 + shift, (top + page.bottom) / 2)
                page.canvas.box(at: center, width: 1, height: page.bottom - top, Palette.partitionLine)
            }
        }
    }

    /// The distance between two arrows with the same label.
    private static let tierHeight = 6.0

    private func height(of row: StepDiagram.Row) -> Double {
        if let messages = row.messages {
            return small * 1.2 + Double(messages.arrowRows.count) * Self.tierHeight + spacing
        }
        let tiles = row.tiles.values.map { words($0).height }
        return max(row.label.isEmpty ? 0 : label(row).height, tiles.max() ?? 0) + (hasLanes ? 4.5 : 6) + spacing
    }

    /// Returns the height of the row.
    private mutating func draw(_ row: StepDiagram.Row, at top: Double) -> Double {
        let height = height(of: row)
        let middle = top + height / 2
        if let messages = row.messages { draw(messages, in: row, at: top + spacing / 2 + small * 1.2 + 2) }
        if let column = row.highlightedColumn {
            page.canvas.box(
                at: Point(x(column), middle), width: pitch - 3, height: height, Palette.highlighted, isGround: true)
        }
        page.canvas.write(label(row), at: Point(25, middle))
        for (column, tile) in row.tiles.sorted(by: { $0.key < $1.key }) {
            let longer = pitch * Double((tile.span ?? 1) - 1)
            // A white box hides the lane.
            if let look = tile.style ?? (hasLanes ? Palette.blank : nil) {
                let center = Point(x(column) + longer / 2, middle)
                page.canvas.box(
                    at: center, width: pitch + longer - 6, height: height - (hasLanes ? 1 : 2) - spacing / 3, look)
            }
            let words = words(tile)
            let overhang = longer > 0 ? max(0, words.width + 16 - pitch) : 0
            page.canvas.write(words, at: Point(x(column) + overhang / 2, middle), .center)
        }
        return height
    }

    private mutating func draw(_ messages: StepDiagram.MessageGroup, in row: StepDiagram.Row, at top: Double) {
        var sides: [Double] = []
        for (tier, arrows) in messages.arrowRows.enumerated() {
            let y = top + Double(tier) * Self.tierHeight
            for (from, to, fate) in arrows {
                let wall = fate == .lost ? row.partitionBoundary(from: from, to: to) : nil
                let gap = to > from ? -5.0 : 5
                let end = Point(wall.map { x($0) + pitch / 2 + gap } ?? x(to), y)
                var look = messages.style
                if fate != .received { look.head = .none }
                page.canvas.arrow(from: Point(x(from), y), to: end, look, classes: "message")
                page.canvas.mark(.dot, at: Point(x(from), y), look.color, scale: 0.6)
                if fate == .notRecorded { page.canvas.mark(.question, at: end, Palette.fault, scale: 0.75) }
                if fate == .lost || fate == .neverSent { page.cross(at: end) }
                if tier == 0, wall == nil { sides.append(max(from, to) > messages.hub ? 0.5 : -0.5) }
            }
        }
        // The label is next to the hub, on both sides if there is space.
        let label = RichText(messages.label, size: small, color: messages.style.color)
        for side in sides.isEmpty ? [0] : sides.prefix(label.width + 4 < pitch ? 2 : 1) {
            let center = Point(x(messages.hub) + side * pitch, top - 2.5 - label.height / 2)
            page.canvas.box(at: center, width: label.width, height: label.height - 2, Palette.blank, isGround: true)
            page.canvas.write(label, at: center, .center)
        }
    }
}

extension RichText {
    /// Breaks a text into lines of at most `width` points, and turns backticks into quotes.
    init(wrapping text: String, width: Double, size: Double, _ color: Color, isBold: Bool = false, margin: Double = 0) {
        let quoted = String(text.map { $0 == "`" ? "\"" : $0 })
        let lines = StepDiagram.lines(quoted) { line in
            // Only a word that cannot be broken may touch the edges.
            Typography.width(line, size: size, isBold: isBold) <= width - (line.contains(" ") ? margin : 0)
        }
        self.init(lines.joined(separator: "\n"), size: size, color: color, isBold: isBold)
    }
}

extension Canvas {
    /// Each line is a text of its own, so that the distance of the lines does not depend on the font. A run with a
    /// colour becomes a table in DOT, which Graphviz aligns exactly.
    mutating func write(_ words: RichText, at point: Point, _ alignment: Alignment = .left) {
        for (number, line) in words.lines.enumerated() {
            let y = point.y - words.height / 2 + (Double(number) + 0.5) * words.size * 1.2
            let runs = line.map { TextRun($0.text, color: words.color, isBold: $0.isBold) }
            let line = RichText(lines: [runs], size: words.size)
            text(line, at: Point(point.x, y + words.size / 12), alignment, slack: line.width * 0.04, classes: "note")
        }
    }
}
