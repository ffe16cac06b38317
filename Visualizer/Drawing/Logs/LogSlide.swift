// LogSlide.swift: draws a `LogTable`, a table of the members' Raft logs, as an image.
//
//               log index      5          6
//     Before      n1       [term 2 ] ┃ [term 2 ]   commit 5     a row, with a marker at its commit index
//                          [put x 1] ┃ [put y  ]
//                                      (2) discarded            a pointer from step 2 to the entry it's about
//
// Every entry gets a cell of the same size in its term's color. The color is solid once the member has the entry on
// disk and knows that it's committed, and pale until then. A conflicting entry has a red outline. A snapshot is one
// gray block across all the entries that it has replaced, or a gray bar below those that the member still has.
//
// We draw from top to bottom, and `page.bottom` tracks how far down we are. Lengths are in points. Most heights scale
// with the font size, so LogLayout.swift can make a figure fit by trying smaller fonts.
//
// READ NEXT  MVCCFigure.swift

import History
import Identifiers

/// A log table drawn at one font size. The initializer does the drawing, and leaves the result in `page`.
struct LogSlide {
    /// The lengths that don't depend on the font size.
    private enum Length {
        static let pageMargin = 4.0
        /// Where the table starts. A detailed figure needs less space there, as its headings go above the rows.
        static let tableLeft = 112.0
        static let detailedTableLeft = 70.0
        static let tableRightMargin = 62.0
        /// Without any heading, the members' names can use some of its space.
        static let bareTableLeft = 88.0

        static let maxEntryColumn = 100.0
        /// The width of a column that stands for skipped entries.
        static let gapColumn = 18.0
        static let cellSpacing = 4.0
        /// How much narrower a cell's text is than the cell.
        static let cellPadding = 4.0
        /// A table without headings has more columns, so more of its text is shortened and reaches the cell's edges.
        static let bareCellPadding = 8.0
        static let placeholderOutline = 0.8
        static let conflictOutline = 1.6

        /// The labels on either side of the table. An offset is the distance from the table's edge.
        static let indexTitleOffset = 6.0
        static let memberLabelOffset = 3.0
        static let memberLabelWidth = 62.0
        static let bareMemberLabelWidth = 80.0
        static let commitLabelOffset = 5.0
        static let commitLabelWidth = 56.0
        static let commitLabelRightMargin = 12.0

        static let commitMarkerWidth = 2.6
        static let commitMarkerExtraHeight = 2.5
        static let snapshotBarHeight = 2.0
        static let snapshotBarTopMargin = 0.7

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
        static let rowSpacingWithBars = 0.75
        static let panelSpacing = 0.6
    }

    private enum FontSize {
        static let maxBodyText = 10.5
        static let maxCaption = 11.0
        static let minCaption = 8.0
        static let note = 8.0
        static let minCellText = 7.0
    }

    /// The space on either side of the table, and the widths of the labels that go there.
    private struct Margins {
        var left = Length.tableLeft
        var right = Length.tableRightMargin
        var memberLabel = Length.memberLabelWidth
        var commitLabel = Length.commitLabelWidth

        init(of table: LogTable, hasSingleLineRows: Bool) {
            if table.hasLongHeadings { left = Length.detailedTableLeft }
            if table.hasHeadings { return }

            // Without headings, there's room for longer names, and for log indexes of any size.
            left = Length.bareTableLeft
            memberLabel = Length.bareMemberLabelWidth
            let labels = table.panels.flatMap(\.rows).flatMap { $0.indexLines(isSingleLine: hasSingleLineRows) }
            commitLabel = labels.map { Typography.width($0, size: FontSize.note) }.max() ?? 0
            right = Length.commitLabelOffset + commitLabel + Length.commitLabelRightMargin
        }
    }

    private(set) var page: SlidePage
    private let table: LogTable
    private let fontSize: Double
    /// Whether a cell's term and command share one line, to make space for many rows.
    private let hasSingleLineRows: Bool
    private let margins: Margins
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

    init(_ table: LogTable, fontSize: Double, hasSingleLineRows: Bool = false) {
        self.table = table
        self.fontSize = fontSize
        self.hasSingleLineRows = hasSingleLineRows
        margins = Margins(of: table, hasSingleLineRows: hasSingleLineRows)
        columnEdges = Self.columnEdges(of: table, margins)

        let altText = table.hasLongHeadings ? table.panels.map(\.heading) : table.steps.map(\.sentence) + table.remarks
        page = SlidePage(
            headline: table.headline, summary: table.summary, altText: altText,
            size: min(fontSize, FontSize.maxBodyText))
        page.bottom += fontSize / 2

        drawIndexLine()
        for panel in table.panels { drawPanel(panel) }
        if !table.isFigureOnly { drawCaptionsAndNotes() }
    }

    /// Gives each gap a fixed width, and divides the rest of the table equally among the entries.
    private static func columnEdges(of table: LogTable, _ margins: Margins) -> [Double] {
        let gapCount = table.columns.count { $0 == nil }
        let entryCount = max(1, table.columns.count - gapCount)
        let spaceForEntries = SlidePage.width - margins.right - margins.left - Length.gapColumn * Double(gapCount)
        let entryWidth = min(Length.maxEntryColumn, spaceForEntries / Double(entryCount))

        var edge = margins.left
        var edges = [edge]
        for index in table.columns {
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
        for (column, index) in table.columns.enumerated() {
            guard let index else { continue }
            let label = RichText("\(index)", size: labelFontSize, color: Palette.muted, isBold: true)
            page.canvas.write(label, at: Point(centerX(ofColumn: column), y), .center)
        }
        page.bottom += fontSize * RelativeHeight.indexLine
        lastIndexLineY = y
    }

    /// Draws a panel's heading and rows, with a dividing line below them.
    private mutating func drawPanel(_ panel: LogTable.Panel) {
        if table.hasLongHeadings {
            page.paragraph(panel.heading, size: fontSize, Palette.text)
            if panel.rows.isEmpty { return }

            // Repeat the indexes once the previous ones would have scrolled out of sight.
            if page.bottom - lastIndexLineY > SlidePage.height { drawIndexLine() }
        } else if !panel.heading.isEmpty {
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
        for (index, step) in table.steps.enumerated() {
            guard let (column, shortLabel) = step.pointer else { continue }
            let x = columnEdges[column] + Length.pointerIndent
            let y = page.bottom + Length.pointerTopMargin + stackHeights[column, default: 0]
            page.badge(index + 1, at: Point(x, y), step.color)
            let label = RichText(shortLabel, color: step.color)
            page.canvas.write(label, at: Point(x + Length.pointerLabelOffset, y))
            stackHeights[column, default: 0] += Length.pointerHeight
        }
        page.bottom += stackHeights.values.max() ?? 0
    }

    private mutating func drawCaptionsAndNotes() {
        for (index, step) in table.steps.enumerated() {
            page.caption(index + 1, at: step.time, step.sentence, code: step.code, size: captionFontSize, step.color)
        }
        for remark in table.remarks { page.paragraph(remark, size: captionFontSize, Palette.text) }
        page.bottom += Length.notesTopMargin
        page.paragraph(table.imageNotes.joined(separator: " "), size: FontSize.note, Palette.muted)
    }

    // MARK: Rows and cells

    /// Draws one log: the member's name and role, the cells, and the commit index.
    private mutating func drawRow(_ row: LogTable.Row) {
        let y = page.bottom + rowHeight / 2
        let names = table.names.withoutDomains.list(row.members)
        let labelCenter = Point(columnEdges[0] - Length.memberLabelOffset - margins.memberLabel / 2, y)
        drawLabel(names, above: row.role, at: labelCenter, width: margins.memberLabel, Palette.text, boldLine: 0)

        for block in row.blocks {
            let left = columnEdges[block.lowerBound]
            let right = columnEdges[block.upperBound]
            let width = right - left - Length.cellSpacing
            drawCell(row.cells[block.lowerBound], at: Point((left + right) / 2, y), width: width)
        }

        if row.snapshotColumns > 0 { drawSnapshotBar(below: row) }

        if let column = row.commitColumn {
            page.canvas.box(
                at: Point(columnEdges[column], y), width: Length.commitMarkerWidth,
                height: rowHeight + Length.commitMarkerExtraHeight, BoxStyle(fill: Palette.headline))
        }
        drawIndexLabels(of: row, at: y)

        let hasBars = table.panels.flatMap(\.rows).contains { $0.snapshotColumns > 0 }
        page.bottom += rowHeight + fontSize * (hasBars ? RelativeHeight.rowSpacingWithBars : RelativeHeight.rowSpacing)
    }

    private mutating func drawSnapshotBar(below row: LogTable.Row) {
        let left = columnEdges[0]
        let right = columnEdges[row.snapshotColumns]
        let y = page.bottom + rowHeight + Length.snapshotBarTopMargin + Length.snapshotBarHeight / 2
        page.canvas.box(
            at: Point((left + right) / 2, y), width: right - left - Length.cellSpacing,
            height: Length.snapshotBarHeight, BoxStyle(fill: Palette.faint))
    }

    private mutating func drawIndexLabels(of row: LogTable.Row, at centerY: Double) {
        let x = columnEdges[columnEdges.count - 1] + Length.commitLabelOffset
        let lines = row.indexLines(isSingleLine: hasSingleLineRows)
        for (index, line) in lines.enumerated() {
            let linesFromCenter = Double(index) - Double(lines.count - 1) / 2
            let y = centerY + linesFromCenter * FontSize.note * RichText.lineHeightFactor
            let text = Typography.fitted(line, width: margins.commitLabel, size: FontSize.note)
            page.canvas.write(RichText(text, size: FontSize.note, color: Palette.muted), at: Point(x, y))
        }
    }

    private mutating func drawCell(_ cell: LogTable.Cell, at center: Point, width: Double) {
        let textWidth = width - (table.hasHeadings ? Length.cellPadding : Length.bareCellPadding)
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
        case .torn, .corrupt:
            page.canvas.box(at: center, width: width, height: rowHeight, Palette.damagedLog)
            drawLabel(cell == .torn ? "torn write" : "corrupt", at: center, width: textWidth, Palette.fault)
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

extension LogTable.Row {
    fileprivate func indexLines(isSingleLine: Bool) -> [String] {
        isSingleLine ? [indexLabels.joined(separator: ", ")] : indexLabels
    }
}
