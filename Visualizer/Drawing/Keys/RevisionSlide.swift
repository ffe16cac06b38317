// RevisionSlide.swift: lays out the MVCC diagram on a slide, for SVG, PNG and PDF output.
//
//               (2) compacted ┃ readable from revision 4         the compaction line and its label
//     revision   ░░2░░░░░░3░░░┃    4        5                    the headers. Compacted revisions are shaded
//     color      ░[red]░[blue ┃        ] [× deleted (1)]         a row of bars, with the numbers of their notes
//                             ┃ get color → blue
//     █ current value   ░ older value   ...                      the legend
//     (1) Revision 5: ...                                        the notes
//
// The height depends on how the sentences wrap, so we find the largest font and rows that fit by trial layout. All
// lengths are in points.
//
// READ NEXT  CodeLocations.swift

import Bytes
import History

struct RevisionSlide {
    /// The sizes to try, largest first.
    private static let fontSizes = [11.0, 10, 9, 8]
    private static let rowHeights = [42.0, 34, 30]
    /// Rows can be lower still if no bar has a second line.
    private static let singleLineRowHeights = [27.0, 23]
    private static let smallFontSize = 8.0
    private static let labelFontSize = 10.0

    private static let pageMargin = 4.0
    private static let maxLabelWidth = 190.0
    private static let labelGap = 8.0
    private static let maxColumnWidth = 240.0
    /// The width of the shading or blank space beyond a compaction line that's at the edge of the table.
    private static let edgeWidth = 12.0
    /// The extra space between such a line and the first column, if revisions are left out there.
    private static let skipWidth = 16.0
    private static let headerLineHeight = 13.0
    private static let markerRowHeight = 15.0
    /// The gap between neighboring bars, and between a bar's edge and its contents.
    private static let barGap = 4.0
    private static let barPadding = 5.0
    /// The room that a note's number takes up.
    private static let badgeWidth = 14.0
    private static let sectionGap = 4.0
    private static let blockGap = 16.0

    private(set) var page: SlidePage
    private let table: RevisionTable
    private let rowHeight: Double
    /// The row labels, without the prefix that they share.
    private let keyNames: KeyNames
    /// The left edge of the first column.
    private let left: Double
    private let columnWidth: Double
    private let skip: Double

    /// Lays out the diagram as large as it can be on one slide.
    init(fitting table: RevisionTable) {
        let hasDetails = table.rows.contains { $0.bars.contains { !$0.detail.isEmpty } }
        let rowHeights = Self.rowHeights + (hasDetails ? [] : Self.singleLineRowHeights)
        let sizes = Self.fontSizes.flatMap { fontSize in rowHeights.map { (fontSize, $0) } }

        self.init(table)
        for (fontSize, rowHeight) in sizes {
            self = RevisionSlide(table, fontSize: fontSize, rowHeight: rowHeight)
            if page.heightToFit <= SlidePage.height { break }
        }
        page.fillSlide()
    }

    /// Lays out the diagram, however tall it gets.
    init(_ table: RevisionTable, fontSize: Double = 10, rowHeight: Double = 30) {
        self.table = table
        self.rowHeight = rowHeight
        page = SlidePage(
            headline: table.headline, summary: table.summary, altText: table.notes.map(\.sentence), size: fontSize)

        let names = KeyNames(table.rows.map { ByteSlice(utf8: $0.label) })
        keyNames = names
        let labels = ["in the file"] + table.rows.map { Self.label(of: $0, names) }
        let labelWidth = labels.map { Typography.width($0, size: Self.labelFontSize, isBold: true) }.max() ?? 0
        skip = table.columns[0].followsGap ? Self.skipWidth : 0
        let leftEdge = table.compaction?.column == 0 ? Self.edgeWidth + skip : 0
        left = Self.pageMargin + labelWidth * SlideFont.widthFactor + Self.labelGap + leftEdge

        let columnCount = min(RevisionTable.columnsPerBlock, table.columns.count)
        columnWidth = min(Self.maxColumnWidth, (SlidePage.width - Self.edgeWidth - left) / Double(columnCount))

        for (index, block) in table.blocks(of: RevisionTable.columnsPerBlock).enumerated() {
            page.bottom += index == 0 ? Self.sectionGap : Self.blockGap
            draw(block)
        }
        drawLegend()
        drawSentences(fontSize: fontSize)
    }

    /// Shortens a key to the width of the label column, keeping it distinct from the others.
    private static func label(of row: RevisionTable.Row, _ names: KeyNames) -> String {
        let key = ByteSlice(utf8: row.label)
        var limit = row.label.count
        while limit > 1,
            Typography.width(names.name(key, limit: limit), size: labelFontSize, isBold: true) > maxLabelWidth
        {
            limit -= 1
        }
        return Typography.fitted(names.name(key, limit: limit), width: maxLabelWidth, size: labelFontSize, isBold: true)
    }

    private func x(ofColumn column: Int) -> Double { left + Double(column) * columnWidth }

    private func x(of compaction: RevisionTable.Compaction) -> Double {
        x(ofColumn: compaction.column) - (compaction.column == 0 ? skip : 0)
    }

    private func center(ofColumn column: Int) -> Double { x(ofColumn: column) + columnWidth / 2 }

    /// Takes up the next `height` points of the page, and returns the middle of them.
    private mutating func advance(by height: Double) -> Double {
        page.bottom += height
        return page.bottom - height / 2
    }

    // MARK: - A block

    private mutating func draw(_ block: RevisionTable.Block) {
        if let compaction = block.compaction { drawLabel(of: compaction, in: block) }

        let top = page.bottom
        drawHeaders(of: block)
        for row in block.rows { draw(row) }
        if block.columns.contains(where: { $0.storedRecords != nil }) {
            let y = advance(by: Self.markerRowHeight)
            write("in the file", at: Point(Self.pageMargin, y), size: Self.smallFontSize + 1, Palette.muted, .left)
            for (index, column) in block.columns.enumerated() {
                writeFitted(column.storedRecords ?? "", inColumn: index, y: y, size: Self.smallFontSize + 1)
            }
        }
        if block.columns.contains(where: { $0.read != nil }) { drawReads(of: block) }
        drawBackground(of: block, from: top)
    }

    private mutating func drawHeaders(of block: RevisionTable.Block) {
        page.bottom += Self.sectionGap / 2
        let numberY = advance(by: Self.headerLineHeight)
        let operationY = advance(by: Self.headerLineHeight)
        write("revision", at: Point(Self.pageMargin, numberY), size: Self.labelFontSize, Palette.muted, .left)

        for (index, column) in block.columns.enumerated() {
            writeFitted("\(column.revision)", inColumn: index, y: numberY, size: Self.labelFontSize + 1, isBold: true)
            if column.followsGap, index > 0, index != block.compaction?.column {
                page.canvas.box(
                    at: Point(x(ofColumn: index), numberY), width: 4, height: Self.headerLineHeight, Palette.blank)
                write("…", at: Point(x(ofColumn: index), numberY - 2), size: 9, Palette.muted, .center)
            }
            if index == 0, block.compaction != nil, skip > 0 {
                write("…", at: Point(left - skip / 2, numberY - 2), size: 9, Palette.muted, .center)
            }
            if let note = column.note {
                write(column.operation, withNote: note, inColumn: index, y: operationY, Palette.muted)
            } else {
                writeFitted(column.operation, inColumn: index, y: operationY, size: Self.smallFontSize + 1)
            }
        }
    }

    private mutating func draw(_ row: RevisionTable.Row) {
        let y = advance(by: rowHeight)
        let label = RichText(Self.label(of: row, keyNames), size: Self.labelFontSize, isBold: row.isFocus)
        page.canvas.write(label, at: Point(Self.pageMargin, y))
        for bar in row.bars { draw(bar, y: y) }
    }

    private mutating func draw(_ bar: RevisionTable.Bar, y: Double) {
        let start = x(ofColumn: bar.columns.lowerBound) + Self.barGap / 2
        let width = Double(bar.columns.count) * columnWidth - Self.barGap
        let (style, color) = Self.appearance(of: bar.state)
        page.canvas.box(at: Point(start + width / 2, y), width: width, height: rowHeight - Self.barGap, style)

        let x = start + Self.barPadding
        let badgesWidth = Double(bar.notes.count) * Self.badgeWidth
        let room = width - 2 * Self.barPadding - badgesWidth
        let value = Self.fitted(bar.text, width: room, size: Self.labelFontSize, color, isBold: true)
        let detail = Self.fitted(bar.detail, width: room, size: Self.smallFontSize, color)
        page.canvas.write(value, at: Point(x, bar.detail.isEmpty ? y : y - detail.height / 2 + 0.5))
        page.canvas.write(detail, at: Point(x, y + value.height / 2))

        // The notes' numbers go at the end of the bar's first column, unless the text is in the way. Right next to the
        // text, they could be read as part of the value.
        let textEnd = x + max(value.reservedWidth, detail.reservedWidth) + Self.barGap / 2
        let badgesStart = max(textEnd, start + columnWidth - Self.barGap - 2 - badgesWidth)
        for (index, note) in bar.notes.enumerated() {
            // On a dark bar, a white ring keeps the number visible.
            let center = Point(badgesStart + (Double(index) + 0.5) * Self.badgeWidth, y)
            if bar.state == .latest { page.canvas.mark(.dot, at: center, Palette.white, scale: 1.9) }
            page.badge(note, at: center)
        }
    }

    private static func appearance(of state: RevisionTable.Bar.State) -> (box: BoxStyle, text: Color) {
        switch state {
        case .latest: (Palette.latestValue, Palette.white)
        case .old: (Palette.oldValue, Palette.text)
        case .deleted: (Palette.faulty, Palette.fault)
        case .compacted: (Palette.compactedValue, Palette.faint)
        }
    }

    private mutating func drawReads(of block: RevisionTable.Block) {
        let y = advance(by: Self.markerRowHeight)
        for (index, column) in block.columns.enumerated() {
            guard let read = column.read else { continue }
            write(read.label, withNote: read.note, inColumn: index, y: y, read.hasFailed ? Palette.fault : Palette.text)
        }
    }

    /// Shades the compacted columns and the one that was read, and draws the lines between columns.
    private mutating func drawBackground(of block: RevisionTable.Block, from top: Double) {
        func fill(from start: Double, to end: Double, _ style: BoxStyle) {
            let center = Point((start + end) / 2, (top + page.bottom) / 2)
            page.canvas.box(at: center, width: end - start, height: page.bottom - top, style, isBackground: true)
        }

        if block.compactedCount > 0 {
            fill(from: left, to: x(ofColumn: block.compactedCount), Palette.compactedRevisions)
        } else if let compaction = block.compaction {
            fill(from: x(of: compaction) - Self.edgeWidth / 2, to: x(of: compaction), Palette.compactedRevisions)
        }
        for (index, column) in block.columns.enumerated() {
            if column.read?.hasFailed == false {
                fill(from: x(ofColumn: index), to: x(ofColumn: index + 1), Palette.highlighted)
            }
        }
        for column in 0...block.columns.count {
            fill(from: x(ofColumn: column) - 0.25, to: x(ofColumn: column) + 0.25, Palette.columnLine)
        }
        if let compaction = block.compaction {
            fill(from: x(of: compaction) - 0.9, to: x(of: compaction) + 0.9, Palette.compactionLine)
        }
    }

    /// Names the sides of the compaction line. On the line itself, the note's number would look like a revision.
    private mutating func drawLabel(of compaction: RevisionTable.Compaction, in block: RevisionTable.Block) {
        let y = advance(by: Self.badgeWidth - 2)
        let x = x(of: compaction)
        let gap = Self.barGap
        let wordWidth = Typography.width("compacted", size: 9) * SlideFont.widthFactor
        page.canvas.box(at: Point(x, y), width: 1.8, height: Self.badgeWidth - 2, Palette.compactionLine)
        page.badge(compaction.note, at: Point(x - 2 * gap - wordWidth - Self.badgeWidth / 2, y))
        write("compacted", at: Point(x - gap, y), size: 9, Palette.muted, .right)

        let readable = "readable from revision \(compaction.revision)"
        if x + gap + Typography.width(readable, size: 9) * SlideFont.widthFactor < SlidePage.width - Self.pageMargin {
            write(readable, at: Point(x + gap, y), size: 9, Palette.muted, .left)
        }
    }

    // MARK: - Below the table

    private mutating func drawLegend() {
        let states = RevisionTable.Bar.State.allCases.filter(table.has)
        if states.isEmpty { return }

        let swatch = (width: 18.0, height: 9.0)
        page.bottom += Self.sectionGap
        let y = advance(by: Self.headerLineHeight)
        var x = Self.pageMargin + 2
        for state in states {
            let label =
                switch state {
                case .latest: table.latestValueLabel
                case .old: "older value"
                case .deleted: "tombstone"
                case .compacted: "compacted away"
                }
            var style = Self.appearance(of: state).box
            style.isRounded = false
            page.canvas.box(at: Point(x + swatch.width / 2, y), width: swatch.width, height: swatch.height, style)
            write(label, at: Point(x + swatch.width + Self.barGap, y), size: 9, Palette.muted, .left)
            x += 2 * swatch.width + Typography.width(label, size: 9)
        }
    }

    private mutating func drawSentences(fontSize: Double) {
        var footnotes = table.footnotes
        if !keyNames.prefix.isEmpty { footnotes.insert("All keys start with \(keyNames.prefix).", at: 0) }

        if !table.notes.isEmpty {
            let y = advance(by: 2 * Self.sectionGap)
            page.canvas.arrow(from: Point(Self.pageMargin, y), to: Point(SlidePage.width - 1, y), Palette.divider)
        }
        for (index, note) in table.notes.enumerated() {
            page.caption(index + 1, at: "", note.sentence, code: note.code, size: fontSize)
        }
        for sentence in table.clients { page.paragraph(sentence, size: fontSize, Palette.text) }
        page.paragraph(footnotes.joined(separator: " "), size: Self.smallFontSize, Palette.muted)
    }

    // MARK: - Text

    /// Shrinks text a little if that makes it fit in `width` points, and otherwise cuts off its end.
    private static func fitted(_ text: String, width: Double, size: Double, _ color: Color, isBold: Bool = false)
        -> RichText
    {
        func fits(_ text: String, _ size: Double) -> Bool {
            Typography.width(text, size: size, isBold: isBold) * SlideFont.widthFactor <= width
        }
        if let fittingSize = [size, size - 1, size - 2].first(where: { $0 >= smallFontSize - 1 && fits(text, $0) }) {
            return RichText(text, size: fittingSize, color: color, isBold: isBold)
        }

        let smallerSize = max(smallFontSize, size - 1)
        var limit = text.count
        while limit > 1, !fits(Typography.truncated(text, limit: limit), smallerSize) { limit -= 1 }
        let truncated = Typography.truncated(text, limit: max(1, limit))
        return RichText(truncated, size: smallerSize, color: color, isBold: isBold)
    }

    private mutating func write(_ text: String, at point: Point, size: Double, _ color: Color, _ alignment: Alignment) {
        page.canvas.write(RichText(text, size: size, color: color), at: point, alignment)
    }

    private mutating func writeFitted(
        _ text: String, inColumn column: Int, y: Double, size: Double, isBold: Bool = false
    ) {
        let color = isBold ? Palette.text : Palette.muted
        let label = Self.fitted(text, width: columnWidth - Self.barGap, size: size, color, isBold: isBold)
        page.canvas.write(label, at: Point(center(ofColumn: column), y), .center)
    }

    /// Centers a note's number and a few words in a column.
    private mutating func write(_ words: String, withNote note: Int, inColumn column: Int, y: Double, _ color: Color) {
        let label = Self.fitted(words, width: columnWidth - Self.badgeWidth - Self.barGap, size: 9, color)
        let start = center(ofColumn: column) - (Self.badgeWidth + label.width) / 2
        page.badge(note, at: Point(start + Self.badgeWidth / 2 - 2, y))
        page.canvas.write(label, at: Point(start + Self.badgeWidth, y))
    }
}
