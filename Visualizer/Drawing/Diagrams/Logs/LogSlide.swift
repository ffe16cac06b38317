// LogSlide.swift: draws a `LogFigure`, a table of the members' Raft logs, as an image.
//
//               log index      5          6
//     Before      n1       [term 2 ] ┃ [term 2 ]   commit 5     a row, with a marker at its commit index
//                          [put x 1] ┃ [put y  ]
//                                      (2) discarded            a pointer from step 2 to the entry it's about
//
// Every entry gets a cell of the same size in its term's color. The color is solid once the member has the entry on
// disk and knows that it's committed, and pale until then. A conflicting entry has a red outline. A snapshot is one
// gray block across all the entries that it has replaced.
//
// We draw from top to bottom, and `page.bottom` tracks how far down we are. Lengths are in points. Most heights scale
// with the font size, so LogLayout.swift can make a figure fit by trying smaller fonts.
//
// READ NEXT  MVCCFigure.swift

import Identifiers
import TraceModel

/// A log figure drawn at one font size. The initializer does the drawing, and leaves the result in `page`.
struct LogSlide {
    /// The lengths that don't depend on the font size.
    private enum Length {
        static let pageMargin = 4.0
        /// Where the table starts. A detailed figure needs less space there, as its headings go above the rows.
        static let tableLeft = 112.0
        static let detailedTableLeft = 70.0
        static let tableRightMargin = 62.0

        static let maxEntryColumn = 100.0
        /// The width of a column that stands for skipped entries.
        static let gapColumn = 18.0
        static let cellSpacing = 4.0
        /// How much narrower a cell's text is than the cell.
        static let cellPadding = 4.0
        static let placeholderOutline = 0.8
        static let conflictOutline = 1.6

        /// The labels on either side of the table. An offset is the distance from the table's edge.
        static let indexTitleOffset = 6.0
        static let memberLabelCenterOffset = 34.0
        static let memberLabelWidth = 62.0
        static let commitLabelOffset = 5.0
        static let commitLabelWidth = 56.0

        static let commitMarkerWidth = 2.6
        static let commitMarkerExtraHeight = 2.5

        /// A pointer's position relative to its column's left edge and the row above, and its label's relative to that.
        static let pointerIndent = 9.0
        static let pointerTopMargin = 4.0
        static let pointerLabelOffset = 8.0
        static let pointerHeight = 12.0

        static let dividerTopMargin = 1.0
        static let notesTopMargin = 2.0
    }

    /// Heights as multiples of the font size.
    private enum RelativeHeight {
        static let indexLine = 1.3
        static let indexLineCenter = 0.6
        static let singleLineRow = 1.5
        static let twoLineRow = 2.4
        static let textLine = 1.08
        static let rowSpacing = 0.4
        static let panelSpacing = 0.6
    }

    private enum FontSize {
        static let maxBodyText = 10.5
        static let maxCaption = 11.0
        static let minCaption = 8.0
        static let note = 8.0
        static let minCellText = 7.0
    }

    private(set) var page: SlidePage
    private let figure: LogFigure
    private let fontSize: Double
    /// Whether a cell's term and command share one line, to make space for many rows.
    private let hasSingleLineRows: Bool
    /// The x coordinate of each column's left edge, followed by the last column's right edge.
    private let columnEdges: [Double]
    /// The y coordinate at which the log indexes were last drawn.
    private var lastIndexLineY = 0.0

    private var rowHeight: Double {
        fontSize * (hasSingleLineRows ? RelativeHeight.singleLineRow : RelativeHeight.twoLineRow)
    }
    private var labelFontSize: Double { fontSize - 1 }
    private var secondaryFontSize: Double { fontSize - 2 }
    private var captionFontSize: Double { max(FontSize.minCaption, min(fontSize - 1.5, FontSize.maxCaption)) }

    init(_ figure: LogFigure, _ request: DiagramRequest, fontSize: Double, hasSingleLineRows: Bool = false) {
        self.figure = figure
        self.fontSize = fontSize
        self.hasSingleLineRows = hasSingleLineRows
        columnEdges = Self.columnEdges(of: figure)

        let heading = request.heading(figure.headline, figure.summary)
        let altText = figure.isDetailed ? figure.panels.map(\.heading) : figure.captions.map(\.sentence)
        page = SlidePage(
            headline: heading.headline, summary: heading.summary, altText: altText,
            size: min(fontSize, FontSize.maxBodyText))
        page.bottom += fontSize / 2

        drawIndexLine()
        for panel in figure.panels { drawPanel(panel) }
        if !request.isFigureOnly { drawCaptionsAndNotes(request) }
    }

    /// Gives each gap a fixed width, and divides the rest of the table equally among the entries.
    private static func columnEdges(of figure: LogFigure) -> [Double] {
        let left = figure.isDetailed ? Length.detailedTableLeft : Length.tableLeft
        let gapCount = figure.columns.count { $0 == nil }
        let entryCount = max(1, figure.columns.count - gapCount)
        let spaceForEntries = SlidePage.width - Length.tableRightMargin - left - Length.gapColumn * Double(gapCount)
        let entryWidth = min(Length.maxEntryColumn, spaceForEntries / Double(entryCount))

        var edge = left
        var edges = [edge]
        for index in figure.columns {
            edge += index == nil ? Length.gapColumn : entryWidth
            edges.append(edge)
        }
        return edges
    }

    private func centerX(ofColumn column: Int) -> Double { (columnEdges[column] + columnEdges[column + 1]) / 2 }

    // MARK: Panels

    /// Labels the columns with their log indexes.
    private mutating func drawIndexLine() {
        let y = page.bottom + fontSize * RelativeHeight.indexLineCenter
        let title = RichText("log index", size: labelFontSize, color: Palette.muted)
        page.canvas.write(title, at: Point(columnEdges[0] - Length.indexTitleOffset, y), .right)
        for (column, index) in figure.columns.enumerated() {
            guard let index else { continue }
            let label = RichText("\(index)", size: labelFontSize, color: Palette.muted, isBold: true)
            page.canvas.write(label, at: Point(centerX(ofColumn: column), y), .center)
        }
        page.bottom += fontSize * RelativeHeight.indexLine
        lastIndexLineY = y
    }

    /// Draws a panel's heading and rows, with a dividing line below them.
    private mutating func drawPanel(_ panel: LogFigure.Panel) {
        if figure.isDetailed {
            page.paragraph(panel.heading, size: fontSize, Palette.text)
            if panel.rows.isEmpty { return }

            // Repeat the indexes once the previous ones would have scrolled out of sight.
            if page.bottom - lastIndexLineY > SlidePage.height { drawIndexLine() }
        } else {
            let heading = RichText(panel.heading, size: fontSize, isBold: true)
            page.canvas.write(heading, at: Point(Length.pageMargin, page.bottom + rowHeight / 2))
        }

        for row in panel.rows { drawRow(row) }
        if panel.hasPointers { drawPointers() }

        let dividerY = page.bottom + Length.dividerTopMargin
        page.canvas.arrow(
            from: Point(Length.pageMargin, dividerY), to: Point(SlidePage.width - Length.pageMargin, dividerY),
            Palette.divider)
        page.bottom += fontSize * RelativeHeight.panelSpacing
    }

    /// Puts each step's number and short label below the cell that it's about, stacking those that share a cell.
    private mutating func drawPointers() {
        var stackHeights: [Int: Double] = [:]
        for (index, step) in figure.stepList.steps.enumerated() {
            guard let column = figure.column(of: step) else { continue }
            let x = columnEdges[column] + Length.pointerIndent
            let y = page.bottom + Length.pointerTopMargin + stackHeights[column, default: 0]
            page.badge(index + 1, at: Point(x, y), step.color)
            let label = RichText(figure.formatter.caption(of: step).shortLabel, color: step.color)
            page.canvas.write(label, at: Point(x + Length.pointerLabelOffset, y))
            stackHeights[column, default: 0] += Length.pointerHeight
        }
        page.bottom += stackHeights.values.max() ?? 0
    }

    private mutating func drawCaptionsAndNotes(_ request: DiagramRequest) {
        for (index, caption) in figure.captions.enumerated() {
            let color = figure.stepList.steps[index].color
            page.caption(index + 1, at: caption.time, caption.sentence, size: captionFontSize, color)
        }
        page.bottom += Length.notesTopMargin
        let notes = ["Solid color: committed."] + figure.legendAndNotes(request, conflictMarker: "Red outline")
        page.paragraph(notes.joined(separator: " "), size: FontSize.note, Palette.muted)
    }

    // MARK: Rows and cells

    /// Draws one log: the member's name and role, the cells, and the commit index.
    private mutating func drawRow(_ row: LogFigure.Row) {
        let y = page.bottom + rowHeight / 2
        let names = figure.formatter.names.withoutDomains.list(row.members)
        let labelCenter = Point(columnEdges[0] - Length.memberLabelCenterOffset, y)
        drawLabel(names, above: row.role, at: labelCenter, width: Length.memberLabelWidth, Palette.text, boldLine: 0)

        for block in row.blocks {
            let left = columnEdges[block.lowerBound]
            let right = columnEdges[block.upperBound]
            let width = right - left - Length.cellSpacing
            drawCell(row.cells[block.lowerBound], at: Point((left + right) / 2, y), width: width)
        }

        if let column = row.commitColumn {
            page.canvas.box(
                at: Point(columnEdges[column], y), width: Length.commitMarkerWidth,
                height: rowHeight + Length.commitMarkerExtraHeight, BoxStyle(fill: Palette.headline))
        }
        let commitText = Typography.fitted(row.commitLabel, width: Length.commitLabelWidth, size: FontSize.note)
        let commitX = columnEdges[columnEdges.count - 1] + Length.commitLabelOffset
        page.canvas.write(RichText(commitText, size: FontSize.note, color: Palette.muted), at: Point(commitX, y))

        page.bottom += rowHeight + fontSize * RelativeHeight.rowSpacing
    }

    private mutating func drawCell(_ cell: LogFigure.Cell, at center: Point, width: Double) {
        let textWidth = width - Length.cellPadding
        switch cell {
        case .empty: break
        case .missing:
            let style = BoxStyle(line: Palette.gridLine, stroke: .dotted)
            page.canvas.box(at: center, width: width, height: rowHeight, style)
            drawLabel("missing", at: center, width: textWidth, Palette.faint)
        case .more:
            page.canvas.write(RichText("···", size: fontSize, color: Palette.faint, isBold: true), at: center, .center)
        case .snapshot, .unknown:
            let style = BoxStyle(
                fill: Palette.headerBackground, line: Palette.gridLine, lineWidth: Length.placeholderOutline)
            page.canvas.box(at: center, width: width, height: rowHeight, style)
            drawLabel(cell == .snapshot ? "in snapshot" : "?", at: center, width: textWidth, Palette.muted)
        case .entry(let entry):
            // Start from the term's pale style. A solid cell is filled with that style's outline color.
            let isSolid = entry.isCommitted && entry.isDurable
            var style = Palette.entry(ofTerm: entry.term.rawValue, isCommitted: false, isDurable: entry.isDurable)
            if isSolid { style.fill = style.line }
            if entry.conflicts {
                style.line = Palette.fault
                style.lineWidth = Length.conflictOutline
            }
            page.canvas.box(at: center, width: width, height: rowHeight, style)

            let term = "term \(entry.term)\(entry.isDurable ? "" : "*")"
            drawLabel(term, above: entry.command, at: center, width: textWidth, isSolid ? Palette.white : Palette.text)
        }
    }

    /// Draws one or two lines of text around `center`. The line at index `boldLine`, if there is one, is emphasized.
    private mutating func drawLabel(
        _ first: String, above second: String = "", at center: Point, width: Double, _ color: Color, boldLine: Int = 1
    ) {
        var lines = [first]
        if !second.isEmpty { lines = hasSingleLineRows ? ["\(first): \(second)"] : [first, second] }

        for (index, line) in lines.enumerated() {
            let linesFromCenter = Double(index) - Double(lines.count - 1) / 2
            let y = center.y + linesFromCenter * fontSize * RelativeHeight.textLine
            let text = fittedText(line, width: width, color: color, isBold: index == boldLine)
            page.canvas.write(text, at: Point(center.x, y), .center)
        }
    }

    /// Makes text fit `width` by shrinking its font, and shortens it if even the smallest font is too large.
    private func fittedText(_ text: String, width: Double, color: Color, isBold: Bool) -> RichText {
        let preferredSize = isBold ? labelFontSize : secondaryFontSize
        let preferredWidth = max(1, Typography.width(text, size: preferredSize, isBold: isBold))
        let sizeThatFits = (preferredSize * width / preferredWidth).rounded(.down)
        let size = max(FontSize.minCellText, min(preferredSize, sizeThatFits))
        let shortened = Typography.fitted(text, width: width, size: size, isBold: isBold)
        return RichText(shortened, size: size, color: color, isBold: isBold)
    }
}
