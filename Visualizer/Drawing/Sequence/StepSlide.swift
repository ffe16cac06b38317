// StepSlide.swift: lays out a step diagram on a slide, for SVG, PNG and PDF output.
//
// The slide is filled from top to bottom. Each step is a horizontal band with its sentence next to its rows:
//
//     number  label   columns                            sentence
//      (1)    0 ms    ●─── put ───>┃            │        The client sent ...
//      (2)    0.1 ms  │        [entry 5]        │        n1 appended ...
//
// The height depends on how the text wraps, so we find the largest font that fits by trial layout. All lengths are in
// points.
//
// READ NEXT  StepMermaid.swift

import History
import Identifiers

struct StepSlide {
    /// A part of a lane (a member's vertical line) in one style. We can't draw it until we know where it ends.
    private struct LaneSegment {
        let style: StepDiagram.LaneStyle?
        let top: Double
    }

    private static let maxFontSize = 10.0
    private static let minFontSize = 8.0
    private static let fontSizeStep = 0.5
    private static let minFigureFontSize = 4.0
    private static let maxSpacing = 12.0
    private static let gapAboveFigure = 3.0
    private static let gapAboveNotes = 4.0
    /// The badge holds a step's number, and the row labels start to its right.
    private static let badgeX = 11.0
    private static let badgeSize = 14.0
    private static let labelX = 25.0
    /// How much narrower a tile's box and its text are than their column.
    private static let tileGap = 6.0
    private static let tileTextInset = 7.0
    /// The width of a long word in a tile, such as "committed", as a multiple of the font size.
    private static let longestWordWidth = 5.0
    /// The vertical distance between arrows that share a label.
    private static let arrowSpacing = 6.0
    private static let arrowheadLength = 9.0
    /// How far before a partition line a blocked arrow stops.
    private static let partitionGap = 5.0
    private static let doubleLineOffsets = [-1.1, 1.1]
    /// A long diagram repeats its headers, since they scroll out of sight.
    private static let stepsPerHeader = 10

    private(set) var page: SlidePage
    private let fontSize: Double
    /// The font size for tiles and arrow labels, which shrinks further if the columns are narrow.
    private let figureFontSize: Double
    private let spacing: Double
    private let columns: Columns
    private let laneCount: Int
    private var openSegments: [Int: LaneSegment] = [:]

    /// Lays out the diagram in the largest font that fits, and spreads it over the slide.
    init(fitting diagram: StepDiagram) {
        // The sentences sit close together, so the diagram gains more from spacing than from a large font.
        var fontSize = Self.maxFontSize
        while fontSize > Self.minFontSize, Self.minimumHeight(of: diagram, fontSize: fontSize) > SlidePage.height {
            fontSize -= Self.fontSizeStep
        }

        // Divide the leftover height among the gaps: two per step, one per row, and two around the headers.
        let spareHeight = SlidePage.height - Self.minimumHeight(of: diagram, fontSize: fontSize)
        let gapCount = Double(2 * diagram.steps.count + diagram.rows.count + 2)
        self.init(diagram, fontSize: fontSize, spacing: max(0, min(Self.maxSpacing, spareHeight / gapCount)))
        page.fillSlide()
    }

    /// Lays out the diagram, however tall it gets. `spacing` is added to each row, and above and below each step.
    init(_ diagram: StepDiagram, fontSize: Double, spacing: Double) {
        page = SlidePage(
            headline: diagram.headline, summary: diagram.summary, altText: diagram.steps.map(\.sentence), size: fontSize
        )
        self.fontSize = fontSize
        self.spacing = spacing
        laneCount = diagram.headers.count
        columns = Columns(diagram, labelFontSize: fontSize - 1)
        let largestFittingFont = (columns.width - Self.tileTextInset) / Self.longestWordWidth
        figureFontSize = max(Self.minFigureFontSize, min(fontSize - 1, largestFittingFont))
        draw(diagram)
    }

    static func minimumHeight(of diagram: StepDiagram, fontSize: Double) -> Double {
        StepSlide(diagram, fontSize: fontSize, spacing: 0).page.bottom
    }

    private mutating func draw(_ diagram: StepDiagram) {
        page.bottom += Self.gapAboveFigure + spacing
        page.bottom += drawRow(diagram.headerRow, at: page.bottom)

        for (index, step) in diagram.steps.enumerated() {
            if diagram.isLong, index > 0, index.isMultiple(of: Self.stepsPerHeader) {
                page.bottom += drawRow(diagram.headerRow, at: page.bottom)
            }
            for wait in step.waits { drawWaitBand(wait) }
            drawStep(step, number: index + 1)
        }
        for column in 0..<laneCount { drawOpenSegment(in: column, downTo: page.bottom) }

        page.bottom += Self.gapAboveNotes
        if !diagram.headline.isEmpty {
            page.paragraph(diagram.notes.joined(separator: " "), size: Self.minFontSize, Palette.muted)
        }
    }

    // MARK: - Steps

    private mutating func drawStep(_ step: StepDiagram.Step, number: Int) {
        // The step is as tall as its tallest part, and all parts are centered vertically.
        let sentence = RichText(wrapping: step.sentence, width: columns.sentenceWidth, size: fontSize, Palette.text)
        let code = codeLabel(of: step)
        let textHeight = sentence.height + (code?.height ?? 0)
        let rowsHeight = step.rows.reduce(0) { $0 + height(of: $1) }
        let padding = 1.0
        let top = page.bottom
        page.bottom += max(rowsHeight, textHeight, Self.badgeSize) + padding + 2 * spacing
        let middle = (top + page.bottom) / 2

        page.canvas.arrow(from: Point(1, top), to: Point(SlidePage.width - 1, top), Palette.divider)
        drawBadge(number, at: Point(Self.badgeX, middle))
        page.canvas.write(sentence, at: Point(columns.sentenceX, middle - (textHeight - sentence.height) / 2))
        if let code { page.canvas.write(code, at: Point(columns.sentenceX, middle + sentence.height / 2)) }
        page.addToTour(step: number, step.sentence, step.code, from: top)

        // The first and last rows extend their lanes to the step's edges.
        var y = middle - rowsHeight / 2
        for (index, row) in step.rows.enumerated() {
            let laneTop = index == 0 ? top : y
            y += drawRow(row, at: y)
            let laneBottom = index == step.rows.count - 1 ? page.bottom : y
            extendLanes(through: row, from: laneTop, to: laneBottom)
        }
        if let firstRow = step.rows.first { drawPartitionLines(of: firstRow, from: top) }
    }

    private func codeLabel(of step: StepDiagram.Step) -> RichText? {
        guard let label = step.code?.label else { return nil }
        return RichText(wrapping: label, width: columns.sentenceWidth, size: SlidePage.codeLabelSize, Palette.entry)
    }

    private mutating func drawBadge(_ number: Int, at center: Point) {
        let size = Self.badgeSize
        page.canvas.box(at: center, width: size, height: size, .rounded(fill: Palette.text, line: nil))
        page.canvas.write(RichText("\(number)", size: 10, color: Palette.white, isBold: true), at: center, .center)
    }

    /// Draws a highlighted band across the slide to point out a long wait.
    private mutating func drawWaitBand(_ description: String) {
        let label = RichText(description, size: fontSize, color: Palette.voteText, isBold: true)
        let height = label.height + 3
        let middle = page.bottom + height / 2
        page.canvas.box(
            at: Point(SlidePage.width / 2, middle), width: SlidePage.width - 2, height: height, Palette.highlighted)

        // Center the label on the columns, unless it would run off the left edge.
        let x = max(label.reservedWidth / 2 + Columns.pageMargin, (columns.left + columns.sentenceX) / 2)
        page.canvas.write(label, at: Point(x, middle), .center)
        page.bottom += height
    }

    // MARK: - Lanes

    /// Starts a new segment in each lane whose style changes in this row, and draws the one that ended.
    private mutating func extendLanes(through row: StepDiagram.Row, from top: Double, to bottom: Double) {
        for column in 0..<laneCount {
            let style = row.lanes[column]
            guard let segment = openSegments[column] else {
                openSegments[column] = LaneSegment(style: style, top: top)
                continue
            }
            guard segment.style != style else { continue }

            // If a tile announces the change, hide the joint behind it.
            let jointY = row.tiles[column] == nil ? top : (top + bottom) / 2
            drawOpenSegment(in: column, downTo: jointY)
            openSegments[column] = LaneSegment(style: style, top: jointY)
        }
    }

    private mutating func drawOpenSegment(in column: Int, downTo bottom: Double) {
        guard let segment = openSegments[column], segment.top < bottom else { return }
        let style =
            switch segment.style {
            case .leader(let term): ArrowStyle(color: Palette.outline(ofTerm: term.rawValue), width: 2.4, head: .none)
            case .inactive: ArrowStyle(color: Palette.fault, width: 1.2, stroke: .dotted, head: .none)
            case nil: Palette.lane
            }
        let x = columns.center(of: column)
        page.canvas.arrow(from: Point(x, segment.top), to: Point(x, bottom), style)
    }

    private mutating func drawPartitionLines(of row: StepDiagram.Row, from top: Double) {
        for column in row.partitionBoundaries {
            for offset in Self.doubleLineOffsets {
                let center = Point(columns.rightEdge(of: column) + offset, (top + page.bottom) / 2)
                page.canvas.box(at: center, width: 1, height: page.bottom - top, Palette.partitionLine)
            }
        }
    }

    // MARK: - Rows

    private var arrowLabelHeight: Double { figureFontSize * RichText.lineHeightFactor }

    /// Whether a label is about as wide as its column, which happens in larger clusters. It then reaches the arrowhead.
    private func labelFillsColumn(_ messages: StepDiagram.MessageGroup) -> Bool {
        Typography.width(messages.label, size: figureFontSize) + 2 * Self.arrowheadLength > columns.width
    }

    /// The extra space that a label needs above its arrows, to clear an arrowhead or the dot on the hub.
    private func labelClearance(of messages: StepDiagram.MessageGroup, in row: StepDiagram.Row) -> Double {
        labelFillsColumn(messages) || labelOffsets(of: messages, in: row) == [0] ? 1.5 : 0
    }

    /// Where labels go, relative to the hub: on each side whose top arrow isn't cut short by a partition, or else on
    /// the hub itself.
    private func labelOffsets(of messages: StepDiagram.MessageGroup, in row: StepDiagram.Row) -> [Double] {
        var offsets: [Double] = []
        for arrow in messages.arrowRows.first ?? [] where row.partitionBoundary(blocking: arrow) == nil {
            let isRightOfHub = max(arrow.from, arrow.to) > messages.hub
            offsets.append(isRightOfHub ? columns.width / 2 : -columns.width / 2)
        }
        return offsets.isEmpty ? [0] : offsets
    }

    private func label(of row: StepDiagram.Row) -> RichText {
        RichText(wrapping: row.label, width: columns.labelWidth, size: fontSize - 1, Palette.text)
    }

    /// Wraps a tile's text. We save height by joining its lines if they fit comfortably on one.
    private func text(of tile: StepDiagram.Tile) -> RichText {
        let margin = 4.0
        let width = columns.width - Self.tileTextInset
        let singleLine = tile.text.split(separator: "\n").joined(separator: ", ")
        let usesSingleLine =
            Typography.width(singleLine, size: figureFontSize, isBold: tile.isBold) <= width - 2 * margin
        let text = usesSingleLine ? singleLine : tile.text
        return RichText(
            wrapping: text, width: width, size: figureFontSize, tile.color, isBold: tile.isBold, margin: margin)
    }

    private func height(of row: StepDiagram.Row) -> Double {
        if let messages = row.messages {
            let arrowsHeight = Double(messages.arrowRows.count) * Self.arrowSpacing
            return arrowLabelHeight + labelClearance(of: messages, in: row) + arrowsHeight + spacing
        }
        let tileHeight = row.tiles.values.map { text(of: $0).height }.max() ?? 0
        let labelHeight = row.label.isEmpty ? 0 : label(of: row).height
        let padding = 4.5
        return max(labelHeight, tileHeight) + padding + spacing
    }

    /// Draws a row and returns its height.
    private mutating func drawRow(_ row: StepDiagram.Row, at top: Double) -> Double {
        let height = height(of: row)
        let middle = top + height / 2
        if let messages = row.messages {
            let firstArrowY = top + spacing / 2 + arrowLabelHeight + labelClearance(of: messages, in: row) + 2
            for (index, arrows) in messages.arrowRows.enumerated() {
                let y = firstArrowY + Double(index) * Self.arrowSpacing
                for arrow in arrows { drawArrow(arrow, style: messages.style, in: row, y: y) }
            }
            drawLabel(of: messages, in: row, above: firstArrowY)
        }
        page.canvas.write(label(of: row), at: Point(Self.labelX, middle))
        for (column, tile) in row.tiles.sorted(by: { $0.key < $1.key }) {
            drawTile(tile, at: Point(columns.center(of: column), middle), rowHeight: height)
        }
        return height
    }

    private mutating func drawTile(_ tile: StepDiagram.Tile, at center: Point, rowHeight: Double) {
        // Even an unstyled tile needs a white box, or the lane would run through its text.
        let verticalGap = 1.0
        page.canvas.box(
            at: center, width: columns.width - Self.tileGap, height: rowHeight - verticalGap - spacing / 3,
            tile.style ?? Palette.blank)
        page.canvas.write(text(of: tile), at: center, .center)
    }

    private mutating func drawArrow(_ arrow: StepDiagram.Arrow, style: ArrowStyle, in row: StepDiagram.Row, y: Double) {
        let start = Point(columns.center(of: arrow.from), y)
        var end = Point(columns.center(of: arrow.to), y)
        if let boundary = row.partitionBoundary(blocking: arrow) {
            end.x = columns.rightEdge(of: boundary) + (arrow.pointsRight ? -Self.partitionGap : Self.partitionGap)
        }

        var style = style
        if arrow.status != .received { style.head = .none }
        page.canvas.arrow(from: start, to: end, style, classes: "message")
        page.canvas.mark(.dot, at: start, style.color, scale: 0.6)
        switch arrow.status {
        case .notRecorded: page.canvas.mark(.question, at: end, Palette.fault, scale: 0.75)
        case .lost, .neverSent: page.cross(at: end)
        case .received, .merged: break
        }
    }

    /// Labels a group of messages next to its hub, the column that they all share.
    private mutating func drawLabel(of messages: StepDiagram.MessageGroup, in row: StepDiagram.Row, above y: Double) {
        let label = RichText(messages.label, size: figureFontSize, color: messages.style.color)
        let labelBottom = y - 2.5 - labelClearance(of: messages, in: row)

        // A label that fills its column would run into its own copy on the other side of the hub.
        for offset in labelOffsets(of: messages, in: row).prefix(labelFillsColumn(messages) ? 1 : 2) {
            let center = Point(columns.center(of: messages.hub) + offset, labelBottom - label.height / 2)
            page.canvas.box(at: center, width: label.width, height: label.height - 2, Palette.blank, isBackground: true)
            page.canvas.write(label, at: center, .center)
        }
    }
}

extension StepSlide {
    /// Divides the slide's width among the row labels, the columns and the sentences.
    private struct Columns {
        static let pageMargin = 4.0
        private static let badgeAreaWidth = 24.0
        private static let labelPadding = 8.0
        private static let gapBeforeSentence = 10.0
        private static let gapAfterSentence = 6.0
        /// These limits keep long labels from squeezing the columns, and a few columns from stretching too far.
        private static let maxLabelWidth = 90.0
        private static let maxWidth = (figureOnly: 190.0, besideSentences: 110.0)

        /// The left edge of the first column.
        let left: Double
        /// The width of each column.
        let width: Double
        let sentenceX: Double

        init(_ diagram: StepDiagram, labelFontSize: Double) {
            let labelWidths = diagram.rows.map { RichText($0.label, size: labelFontSize).width + Self.labelPadding }
            left = Self.badgeAreaWidth + min(Self.maxLabelWidth, labelWidths.max() ?? 0)

            let count = diagram.columnCount
            if diagram.headline.isEmpty {
                width = min(Self.maxWidth.figureOnly, (SlidePage.width - Self.pageMargin - left) / Double(count))
            } else {
                width = min(Self.maxWidth.besideSentences, (Self.rightLimit(columnCount: count) - left) / Double(count))
            }
            sentenceX = left + width * Double(count) + Self.gapBeforeSentence
        }

        /// Returns how far right the columns may extend. Larger clusters take some space from the sentences.
        private static func rightLimit(columnCount: Int) -> Double {
            switch columnCount {
            case ...4: 366
            case ...6: 400
            default: 420
            }
        }

        var labelWidth: Double { left - (StepSlide.labelX + Self.labelPadding / 2) }
        var sentenceWidth: Double { (SlidePage.width - sentenceX - Self.gapAfterSentence) / SlideFont.widthFactor }
        func center(of column: Int) -> Double { left + (Double(column) + 0.5) * width }
        func rightEdge(of column: Int) -> Double { center(of: column) + width / 2 }
    }
}
