// StepText.swift: lays out a step diagram for a terminal.
//
// The figure is a character grid with a left margin for step numbers and labels, followed by equally wide columns:
//
//     |<- margin ->|<-- column -->|<-- column -->|
//     4  1.9 ms           ┃         fsync 1.7 ms        a tile
//     5                   ┃<╌ I have it ╌●              a message
//
// Each line starts out with only the lanes (the members' vertical lines), and tiles and arrows are written over them.
// The steps' sentences normally follow the figure. In a long diagram that would mean scrolling back and forth, so there
// each sentence goes directly above its rows.
//
// READ NEXT  StepSlide.swift

import History

extension StepDiagram {
    /// Renders the diagram, without its footnotes, for a terminal that's `width` characters wide.
    func text(width: Int) -> TextPage {
        var page = TextPage(headline: headline, summary: summary, width: width)
        let grid = StepGrid(self, width: page.width)
        if isLong {
            addInterleavedSteps(on: grid, to: &page)
        } else {
            addFigureThenSentences(on: grid, to: &page)
        }
        return page
    }

    private func addFigureThenSentences(on grid: StepGrid, to page: inout TextPage) {
        grid.add(headerRow, to: &page)
        for (index, step) in steps.enumerated() {
            for wait in step.waits { page.line(grid.waitBand(wait), .vote) }
            for (rowIndex, row) in step.rows.enumerated() {
                grid.add(row, stepNumber: rowIndex == 0 ? index + 1 : nil, to: &page)
            }
        }
        page.line()

        guard !headline.isEmpty, !steps.isEmpty else { return }
        for index in steps.indices { addSentence(ofStep: index, to: &page) }
        page.line()
    }

    /// The sentences interrupt the lanes, so every step gets its own column headers.
    private func addInterleavedSteps(on grid: StepGrid, to page: inout TextPage) {
        for (index, step) in steps.enumerated() {
            for wait in step.waits { page.line(grid.waitBand(wait), .vote) }
            addSentence(ofStep: index, to: &page)
            for row in [headerRow] + step.rows { grid.add(row, to: &page) }
            page.line()
        }
    }

    private func addSentence(ofStep index: Int, to page: inout TextPage) {
        let number = TextPage.fitted("\(index + 1)", StepGrid.numberWidth)
        page.step(index + 1, steps[index].sentence, code: steps[index].code, start: number)
    }
}

extension TextPage {
    /// Starts a page with a headline and a summary, or a blank page if the headline is empty.
    init(headline: String, summary: [String], width: Int) {
        self.init(width: width)
        if headline.isEmpty { return }

        let limit = self.width
        let headlineLines = Typography.lines(ofHeadline: headline) { Self.displayWidth($0) <= limit }
        for text in headlineLines { line(text, .bold) }
        if !summary.isEmpty { paragraph(summary.joined(separator: " ")) }
        line()
    }
}

/// A line of output with one span per character cell, so that any part of it can be overwritten.
struct GridLine {
    private(set) var cells: [TextSpan]

    init(width: Int) { cells = Array(repeating: TextSpan(" "), count: width) }

    /// Stores `text` in the cell at `start` and empties the others it covers. Does nothing if it doesn't fit.
    mutating func put(_ text: String, at start: Int, _ color: TextColor = .plain) {
        let end = start + TextPage.displayWidth(text)
        guard start >= 0, start < end, end <= cells.count else { return }
        for offset in start..<end { cells[offset] = TextSpan(offset == start ? text : "", color) }
    }
}

/// Renders a diagram's rows as text. All widths and offsets count character cells.
private struct StepGrid {
    static let numberWidth = 3
    private static let minColumnWidth = 3
    private static let maxColumnWidth = 25
    /// The space we'd like to keep between a tile and its neighbors.
    private static let tileGap = 3

    private let margin: Int
    private let columnWidth: Int
    private let columnCount: Int

    init(_ diagram: StepDiagram, width: Int) {
        // Row labels may take up a quarter of the terminal, and wrap beyond that.
        let labels = diagram.rows.flatMap { $0.label.split(separator: "\n") }
        let widestLabel = labels.map { TextPage.displayWidth($0) }.max() ?? 0
        let labelWidth = min(width / 4, widestLabel)

        margin = Self.numberWidth + (labelWidth > 0 ? labelWidth + 1 : 0)
        columnCount = diagram.columnCount
        columnWidth = max(Self.minColumnWidth, min(Self.maxColumnWidth, (width - margin) / columnCount))
    }

    private var totalWidth: Int { margin + columnCount * columnWidth }
    private func firstCell(of column: Int) -> Int { margin + column * columnWidth }
    private func centerCell(of column: Int) -> Int { firstCell(of: column) + (columnWidth - 1) / 2 }
    private func lastCell(of column: Int) -> Int { firstCell(of: column + 1) - 1 }

    /// Returns a shaded line across the figure, with a wait's description in the middle.
    func waitBand(_ description: String) -> String {
        let width = totalWidth - 1
        let label = " \(description) "
        let shading = String(repeating: "░", count: max(0, width - TextPage.displayWidth(label)) / 2)
        return TextPage.fitted(shading + label + shading, width)
    }

    /// Appends a row to the page, on as many lines as it needs.
    func add(_ row: StepDiagram.Row, stepNumber: Int? = nil, to page: inout TextPage) {
        let background = background(of: row)
        let labelLines = Typography.lines(row.label) { TextPage.displayWidth($0) < margin - Self.numberWidth }
        var lines: [GridLine]
        if let messages = row.messages {
            lines = messageLines(messages, in: row, on: background)
        } else {
            lines = tileLines(of: row, on: background, minimumCount: max(1, labelLines.count))
        }

        for (index, label) in zip(lines.indices, labelLines) {
            lines[index].put(label, at: Self.numberWidth)
        }
        if let stepNumber { lines[0].put("\(stepNumber)", at: 0, .bold) }
        for line in lines { page.line(line.cells) }
    }

    /// Returns a line with only the row's lanes and partition boundaries.
    private func background(of row: StepDiagram.Row) -> GridLine {
        var line = GridLine(width: totalWidth)
        for column in 0..<columnCount where row.tiles[column] == nil {
            switch row.lanes[column] {
            case .leader: line.put("┃", at: centerCell(of: column))
            case .inactive: line.put("┊", at: centerCell(of: column), .failure)
            case nil: line.put("│", at: centerCell(of: column), .muted)
            }
        }
        for column in row.partitionBoundaries { line.put("║", at: lastCell(of: column), .failure) }
        return line
    }

    // MARK: - Tiles

    private func tileLines(of row: StepDiagram.Row, on background: GridLine, minimumCount: Int) -> [GridLine] {
        var lines = Array(repeating: background, count: minimumCount)
        for (column, tile) in row.tiles {
            let left = firstCell(of: column)
            for (index, text) in wrap(tile, in: row).enumerated() {
                if index == lines.count { lines.append(background) }
                let length = TextPage.displayWidth(text)
                let centered = min(left + (columnWidth - length) / 2, totalWidth - length)
                lines[index].put(text, at: centered, tile.isBold ? .bold : tile.color.terminalColor)
            }
        }
        return lines
    }

    private func wrap(_ tile: StepDiagram.Tile, in row: StepDiagram.Row) -> [String] {
        // Try a single line first. A tile that has the row to itself can fill its column, or even spread out to the
        // neighboring lanes if it has one on each side.
        let isAlone = row.tiles.count == 1
        var availableWidth = columnWidth - Self.tileGap
        if isAlone, row.partitionBoundaries.isEmpty {
            let isInnerColumn = row.tiles[0] == nil && row.tiles[columnCount - 1] == nil
            availableWidth = isInnerColumn ? 2 * columnWidth - Self.tileGap : columnWidth
        }
        let singleLine = tile.text.split(separator: "\n").joined(separator: ", ")
        if TextPage.displayWidth(singleLine) <= availableWidth { return [singleLine] }

        // Otherwise wrap it. A lone word gets a little extra, since touching a neighbor reads better than a split word.
        let extraForWord = isAlone ? Self.tileGap : 1
        return Typography.lines(tile.text) { line in
            TextPage.displayWidth(line) < columnWidth + (line.contains(" ") ? 0 : extraForWord)
        }
    }

    // MARK: - Messages

    private func messageLines(
        _ messages: StepDiagram.MessageGroup, in row: StepDiagram.Row, on background: GridLine
    ) -> [GridLine] {
        // Write the label into every arrow that can hold it between its tail and its head.
        let inlineLabel = " \(messages.label) "
        let inlineWidth = TextPage.displayWidth(inlineLabel)
        var lines: [GridLine] = []
        var isLabeled = false
        for arrows in messages.arrowRows {
            var line = background
            for arrow in arrows {
                let cells = draw(arrow, stroke: messages.style.stroke, in: row, on: &line)
                guard inlineWidth <= cells.count - 2 else { continue }
                line.put(inlineLabel, at: cells.lowerBound + (cells.count - inlineWidth) / 2)
                isLabeled = true
            }
            lines.append(line)
        }
        guard !isLabeled, let arrow = messages.arrowRows.first?.first else { return lines }

        // None was long enough, so the label gets its own line, above the left end of the first arrow.
        var start = centerCell(of: min(arrow.from, arrow.to)) + 1
        if !arrow.pointsRight, let boundary = row.partitionBoundary(from: arrow.from, to: arrow.to) {
            start = firstCell(of: boundary + 1)
        }
        var labelLine = background
        labelLine.put(messages.label, at: min(start, totalWidth - TextPage.displayWidth(messages.label)))
        return [labelLine] + lines
    }

    /// Draws an arrow up to the receiver's lane, or to the partition that blocked it. Returns the cells it covers.
    private func draw(
        _ arrow: StepDiagram.Arrow, stroke: Stroke, in row: StepDiagram.Row, on line: inout GridLine
    ) -> ClosedRange<Int> {
        let tail = centerCell(of: arrow.from)
        let target = row.partitionBoundary(blocking: arrow).map(lastCell) ?? centerCell(of: arrow.to)
        let head = arrow.pointsRight ? target - 1 : target + 1
        let cells = min(tail, head)...max(tail, head)

        for cell in cells { line.put(stroke == .solid ? "─" : "╌", at: cell) }
        line.put("●", at: tail)
        switch arrow.status {
        case .received: line.put(arrow.pointsRight ? ">" : "<", at: head)
        case .notRecorded: line.put("?", at: head, .failure)
        case .lost, .merged, .neverSent: line.put("×", at: head, .failure)
        }
        return cells
    }
}
