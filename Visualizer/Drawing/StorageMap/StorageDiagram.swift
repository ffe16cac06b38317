// StorageDiagram.swift: drawing the report on a member's files on a canvas.
//
// StorageReport.swift decides what to say about the write-ahead log (WAL) and the database. This file stacks the
// sections from top to bottom: the WAL's last disk sectors with their records drawn to scale, the database's B+tree, a
// bar chart of the space usage, and a table of keys.
//
//     sector 3   [ entry 5    ][ state ][ entry 6      ]
//
//              [ meta page 0 ]   [ meta page 1 ]
//                               /
//                       [ root page 4 ]
//
// Dimensions are in points.

package import Drawing

extension StorageMap {
    /// Screen readers get the report's text form, wrapped at this many columns.
    private static let altTextColumns = 200

    /// The report as a drawing.
    package var diagram: Canvas {
        let report = StorageReport(self)
        let altText = report.text(width: Self.altTextColumns).plain
        var diagram = StorageDiagram(
            canvas: Canvas(title: report.headline, subtitle: report.subtitle, altText: altText))
        if let wal { diagram.addWAL(wal) }

        guard let database = report.database else { return diagram.canvas }
        diagram.addTree(of: database)

        guard database.hasIntactMeta else { return diagram.canvas }
        diagram.addSpaceUsage(of: database)
        diagram.addKeyTable(database.keyTable())
        return diagram.canvas
    }
}

/// A canvas that's filled with sections from top to bottom.
private struct StorageDiagram {
    var canvas: Canvas
    /// Where the next line goes. It starts a little high, because the first heading brings its own margin.
    var y = Canvas.top - 10

    private static let width = 760.0
    /// The palette's blue. This diagram doesn't show Raft terms, so it can borrow term 2's color.
    private static let accentColor = Palette.outline(ofTerm: 2)
    private static let accentBox = BoxStyle.rounded(fill: Palette.background(ofTerm: 2), line: accentColor)
    private static let neutralBox = Palette.laneHeader

    // MARK: - Text

    private static let fontSize = 10.0
    private static let lineHeight = 15.0
    private static let headingFontSize = 12.0
    /// The height that a heading takes with its margins, and how far down in that its text goes.
    private static let headingHeight = 46.0
    private static let headingOffset = 24.0

    private mutating func addHeading(_ text: String) {
        canvas.text(RichText(text, size: Self.headingFontSize, isBold: true), at: Point(0, y + Self.headingOffset))
        y += Self.headingHeight
    }

    private mutating func addParagraph(_ text: String, isFailure: Bool = false) {
        let color = isFailure ? Palette.failureText : Palette.muted
        for line in Typography.wrapped(text, width: Self.width, size: Self.fontSize) {
            canvas.text(RichText(line, size: Self.fontSize, color: color), at: Point(0, y))
            y += Self.lineHeight
        }
    }

    // MARK: - The WAL

    private enum SectorLayout {
        static let maxRows = 3
        static let rowHeight = 35.0
        /// From `y` down to the middle of a row's boxes.
        static let centerOffset = 14.0
        static let nameWidth = 80.0
        static let pointsPerByte = (StorageDiagram.width - nameWidth) / Double(WALMap.sectorBytes)
        static let recordHeight = 30.0
        static let recordGap = 2.0
        static let labelPadding = 4.0
        static let gapAboveFootnotes = 8.0
    }

    mutating func addWAL(_ wal: WALMap) {
        addHeading("The WAL and its last sectors")
        addParagraph(StorageReport.walGlossary)
        for segment in wal.segments { addParagraph(segment.summary) }
        addLastSectors(of: wal.records)
        addParagraph(wal.endReason, isFailure: wal.isCorrupt || wal.isTorn)
    }

    /// Draws one row per sector, followed by footnotes for the labels that didn't fit in their boxes.
    private mutating func addLastSectors(of records: [WALMap.Record]) {
        guard let endOffset = records.last?.range.upperBound else { return }
        let lastSector = (endOffset - 1) / WALMap.sectorBytes
        var footnotes: [String] = []
        for sector in (0...lastSector).suffix(SectorLayout.maxRows) {
            addSector(sector, records: records, footnotes: &footnotes)
        }

        y += SectorLayout.gapAboveFootnotes
        let numberedFootnotes = footnotes.enumerated().map { index, text in "(\(index + 1)) \(text)" }
        addParagraph(numberedFootnotes.joined(separator: "   "))
    }

    /// Draws a sector's records to scale. A record that crosses a sector boundary gets a box in each row.
    private mutating func addSector(_ sector: Int, records: [WALMap.Record], footnotes: inout [String]) {
        let sectorRange = sector * WALMap.sectorBytes..<(sector + 1) * WALMap.sectorBytes
        let centerY = y + SectorLayout.centerOffset
        canvas.text(RichText("sector \(sector)", size: Self.fontSize, color: Palette.muted), at: Point(0, centerY))

        for record in records where record.range.overlaps(sectorRange) {
            let visibleRange = record.range.clamped(to: sectorRange)
            let offsetInSector = visibleRange.lowerBound - sectorRange.lowerBound
            let left = SectorLayout.nameWidth + Double(offsetInSector) * SectorLayout.pointsPerByte
            let width = Double(visibleRange.count) * SectorLayout.pointsPerByte

            // Records other than log entries are small, so they only show their kind, with one word per line.
            let label = record.label
            let lines = record.isEntry ? [label.kind, label.title] : label.kind.split(separator: " ").map(String.init)
            let text = Self.labelOrFootnote(lines, maxWidth: width - SectorLayout.labelPadding, footnotes: &footnotes)
            let style = record.isEntry ? Self.accentBox : Self.neutralBox
            canvas.box(
                at: Point(left + width / 2, centerY), width: width - SectorLayout.recordGap,
                height: SectorLayout.recordHeight, style, label: text, tooltip: "\(label.kind) \(label.title)")
        }
        y += SectorLayout.rowHeight
    }

    /// Returns `lines` as a label if they fit. Otherwise, moves them to a footnote and returns that footnote's number.
    private static func labelOrFootnote(_ lines: [String], maxWidth: Double, footnotes: inout [String]) -> RichText {
        let fits = lines.allSatisfy { Typography.width($0, size: RichText.defaultFontSize) <= maxWidth }
        if fits { return RichText(lines.joined(separator: "\n")) }

        let footnote = lines.joined(separator: " ")
        if let index = footnotes.firstIndex(of: footnote) { return RichText("\(index + 1)") }
        footnotes.append(footnote)
        return RichText("\(footnotes.count)")
    }

    // MARK: - The tree

    private enum TreeLayout {
        /// The space above the middle of the top row of boxes, and below the middle of the bottom row.
        static let topMargin = 22.0
        static let bottomMargin = 36.0
        /// How far the two meta pages are to the left and right of the diagram's center.
        static let metaOffset = 85.0
        static let levelSpacing = 72.0
        /// Includes `boxGap`.
        static let maxBoxWidth = 160.0
        static let boxGap = 6.0
        static let boxHeight = 46.0
        static let labelPadding = 12.0
    }

    mutating func addTree(of database: DatabaseReport) {
        addHeading(database.treeTitle)
        addParagraph(StorageReport.treeGlossary)

        // Divide the diagram's width into one column per childless box.
        let metas = database.metaShapes
        let columnCount = metas.map(\.leafCount).max() ?? 1
        let columnWidth = min(TreeLayout.maxBoxWidth, Self.width / Double(columnCount))

        // The meta pages sit side by side. The tree is centered below them, whichever one it belongs to.
        let centerX = Self.width / 2
        var lowestY = y
        for (page, meta) in metas.enumerated() {
            let offset = page == 0 ? -TreeLayout.metaOffset : TreeLayout.metaOffset
            let center = Point(centerX + offset, y + TreeLayout.topMargin)
            drawBox(meta, at: center, width: TreeLayout.maxBoxWidth)
            let subtreeY = drawDescendants(of: meta, at: center, centeredOn: centerX, columnWidth: columnWidth)
            lowestY = max(lowestY, subtreeY)
        }
        y = lowestY + TreeLayout.bottomMargin

        for problem in database.problems { addParagraph(problem, isFailure: true) }
    }

    /// Draws the boxes below `parent`, giving each child as many columns as its subtree needs. Returns the y coordinate
    /// of the lowest box's center.
    private mutating func drawDescendants(
        of parent: TreeShape, at parentCenter: Point, centeredOn centerX: Double, columnWidth: Double
    ) -> Double {
        var left = centerX - columnWidth * Double(parent.leafCount) / 2
        var lowestY = parentCenter.y
        for child in parent.children {
            let subtreeWidth = columnWidth * Double(child.leafCount)
            let center = Point(left + subtreeWidth / 2, parentCenter.y + TreeLayout.levelSpacing)
            connectBoxes(parent: parentCenter, child: center)
            drawBox(child, at: center, width: min(TreeLayout.maxBoxWidth, subtreeWidth))

            let subtreeY = drawDescendants(of: child, at: center, centeredOn: center.x, columnWidth: columnWidth)
            lowestY = max(lowestY, subtreeY)
            left += subtreeWidth
        }
        return lowestY
    }

    private mutating func connectBoxes(parent: Point, child: Point) {
        let parentBottom = canvas.addAnchor(at: Point(parent.x, parent.y + TreeLayout.boxHeight / 2))
        let childTop = canvas.addAnchor(at: Point(child.x, child.y - TreeLayout.boxHeight / 2))
        canvas.arrow(from: parentBottom, to: childTop, ArrowStyle(color: Self.accentColor, width: 1, head: .none))
    }

    private mutating func drawBox(_ shape: TreeShape, at center: Point, width: Double) {
        var style = shape.isOlderMeta ? Self.neutralBox : Self.accentBox
        if shape.isCorrupt { style = Palette.badOutcome }

        let lines = [shape.title, shape.detail].flatMap { text in
            Typography.wrapped(text, width: width - TreeLayout.labelPadding, size: RichText.defaultFontSize)
        }
        let label = RichText(lines.joined(separator: "\n"))
        canvas.box(at: center, width: width - TreeLayout.boxGap, height: TreeLayout.boxHeight, style, label: label)
    }

    // MARK: - Tables

    private enum TableLayout {
        static let rowHeight = 18.0
        static let maxNameWidth = 200.0
        /// The height of the extra line that a wider name gets.
        static let longNameHeight = 14.0
        static let secondColumnX = 210.0
        /// The space kept free for the numbers after the longest possible bar.
        static let barLabelWidth = 90.0
        static let maxBarWidth = StorageDiagram.width - secondColumnX - barLabelWidth
        static let barHeight = 12.0
        static let gapAfterBar = 6.0
    }

    mutating func addSpaceUsage(of database: DatabaseReport) {
        addHeading("Space usage")
        for category in database.nonemptyCategories {
            startRow(named: category.name)

            let barWidth = database.fraction(for: category.bytes) * TableLayout.maxBarWidth
            let barCenter = Point(TableLayout.secondColumnX + barWidth / 2, y)
            let style = BoxStyle.square(fill: category.isLiveData ? Self.accentColor : Palette.gridLine, line: nil)
            canvas.box(at: barCenter, width: barWidth, height: TableLayout.barHeight, style)

            let detail = "\(StorageReport.formatSize(category.bytes)), \(database.percentage(for: category.bytes))"
            finishRow(with: detail, x: TableLayout.secondColumnX + barWidth + TableLayout.gapAfterBar)
        }
    }

    mutating func addKeyTable(_ table: DatabaseReport.KeyTable) {
        guard !table.rows.isEmpty else { return }
        addHeading(table.title)
        for row in table.rows {
            startRow(named: row.key)
            finishRow(with: row.detail, x: TableLayout.secondColumnX)
        }
    }

    /// Draws a row's first column. If the name is too wide for it, the row continues on the next line.
    private mutating func startRow(named name: String) {
        canvas.text(RichText(name, size: Self.fontSize), at: Point(0, y))
        if Typography.width(name, size: Self.fontSize) > TableLayout.maxNameWidth { y += TableLayout.longNameHeight }
    }

    private mutating func finishRow(with detail: String, x: Double) {
        canvas.text(RichText(detail, size: Self.fontSize, color: Palette.muted), at: Point(x, y))
        y += TableLayout.rowHeight
    }
}
