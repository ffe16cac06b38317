// LogText.swift: renders a `LogTable`, a table of the members' Raft logs, as text for a terminal.
//
//     Before         5         6         7
//     n3, leader  ⋯│term 2   │term 3   │term 3   ┃
//       commit 7   │put x 1  │no-op    │put x 2  ┃
//     n1          ⋯│term 2   ┃term 2 ! │missing
//       commit 5   │put x 1  ┃put y    │
//
// A row takes several lines, with each entry's term above its wrapped command. The thick border marks the commit index.
// The row labels and the gaps for skipped entries (⋯) are sized first, and the entries share the remaining width
// equally. All widths are in terminal columns.
//
// READ NEXT  LogSlide.swift

import History
import Identifiers

extension LogTable {
    private static let borderWidth = 1
    private static let gapCellWidth = 1
    private static let maxEntryCellWidth = 17
    /// The space that a caption's step number and padding take up, in addition to its time.
    private static let captionNumberWidth = 5
    /// With more rows than this, commands get two lines instead of three to keep the diagram short.
    private static let maxRowsWithTallCells = 6

    /// Renders the headline, the panels, the numbered steps and the notes.
    func textPage(width: Int) -> TextPage {
        var page = TextPage(headline: headline, summary: summary, width: width)
        addPanels(to: &page)
        if isFigureOnly { return page }

        addCaptions(to: &page)
        for remark in remarks { page.paragraph(remark, indent: 2) }
        if !remarks.isEmpty { page.line() }
        page.paragraph(textNotes.joined(separator: " "), .muted)
        return page
    }

    /// Whether every column's cells would be at least `cellWidth` wide on a page of this width, whatever the labels.
    static func fits(_ columns: [LogIndex?], cellWidth: Int, pageWidth: Int) -> Bool {
        let cellWidths = columns.map { $0 == nil ? gapCellWidth : cellWidth }
        let tableWidth = cellWidths.reduce(0, +) + (columns.count + 1) * borderWidth
        return maxLabelWidth(pageWidth: pageWidth) + tableWidth <= pageWidth
    }

    /// Whether a row's label can show this commit or snapshot index in full.
    static func hasRoom(forIndex index: LogIndex, pageWidth: Int) -> Bool {
        "  snapshot \(index)".count < maxLabelWidth(pageWidth: pageWidth)
    }

    private static func maxLabelWidth(pageWidth: Int) -> Int { pageWidth / 4 }

    private func addPanels(to page: inout TextPage) {
        // The row labels get the width they need plus a space, but no more than a quarter of the page.
        let allRows = panels.flatMap(\.rows)
        let widestLabel = allRows.flatMap(labelLines).map { TextPage.displayWidth($0) }.max() ?? 0
        let labelWidth = min(Self.maxLabelWidth(pageWidth: page.width), widestLabel + 1)
        let cellWidths = cellWidths(tableWidth: page.width - labelWidth)
        let maxCommandLines = allRows.count > Self.maxRowsWithTallCells ? 2 : 3

        for panel in panels {
            // A long heading gets its own paragraph. A short one shares a line with the log indexes.
            if hasLongHeadings { page.paragraph(panel.heading) }
            if panel.rows.isEmpty { continue }
            var header = TextPage.fitted(hasLongHeadings ? "" : panel.heading, labelWidth)
            for (index, width) in zip(columns, cellWidths) {
                let label = index.map { "\($0)" } ?? ""
                header += " " + TextPage.fitted(label, width)
            }
            page.line(header, .bold)

            for row in panel.rows {
                let lines = lines(
                    of: row, labelWidth: labelWidth, cellWidths: cellWidths, maxCommandLines: maxCommandLines)
                for line in lines { page.line(line) }
            }
            page.line()
        }
    }

    /// Returns each column's width without borders. There's a border to the left of every cell and one after the last.
    private func cellWidths(tableWidth: Int) -> [Int] {
        let gapCount = columns.count { $0 == nil }
        let entryCount = max(1, columns.count - gapCount)
        let spaceForGaps = gapCount * (Self.borderWidth + Self.gapCellWidth)
        let spacePerEntry = (tableWidth - Self.borderWidth - spaceForGaps) / entryCount
        let entryWidth = max(1, min(Self.maxEntryCellWidth, spacePerEntry - Self.borderWidth))
        return columns.map { $0 == nil ? Self.gapCellWidth : entryWidth }
    }

    private func addCaptions(to page: inout TextPage) {
        guard let timeWidth = steps.map(\.time.count).max() else { return }
        let indent = Self.captionNumberWidth + timeWidth
        for (index, step) in steps.enumerated() {
            let numberAndTime = TextPage.fitted("\(index + 1)  \(step.time)", indent)
            page.step(index + 1, step.sentence, code: step.code, start: numberAndTime)
        }
        page.line()
    }

    /// The lines to the left of a row.
    private func labelLines(of row: Row) -> [String] {
        let members = names.list(row.members)
        let title = row.role.isEmpty ? members : "\(members), \(row.role)"
        let indexLines = row.indexLabels.map { "  " + $0 }

        // A table with a single panel can spare another line, so that a long name doesn't crowd out the role.
        let isTooWide = TextPage.displayWidth(title) >= Self.maxLabelWidth(pageWidth: Self.standardTerminalWidth)
        if isTooWide, !hasHeadings, !row.role.isEmpty { return [members, "  " + row.role] + indexLines }
        return [title] + indexLines
    }

    /// Renders a row in as many lines as its label or its tallest cell needs.
    private func lines(of row: Row, labelWidth: Int, cellWidths: [Int], maxCommandLines: Int) -> [[TextSpan]] {
        let label = labelLines(of: row)

        // A block of several columns also takes up the borders between them.
        let blocks = row.blocks
        let blockWidths = blocks.map { cellWidths[$0].reduce(0, +) + ($0.count - 1) * Self.borderWidth }
        let cellLines = zip(blocks, blockWidths).map { block, width in
            row.cells[block.lowerBound].lines(width: width, maxCommandLines: maxCommandLines)
        }
        let height = max(label.count, cellLines.map(\.count).max() ?? 0)

        return (0..<height).map { line in
            let labelText = line < label.count ? label[line] : ""
            var spans = [TextSpan(TextPage.fitted(labelText, labelWidth), line == 0 ? .plain : .muted)]
            for (index, block) in blocks.enumerated() {
                let text = line < cellLines[index].count ? cellLines[index][line] : ""
                spans.append(border(before: block.lowerBound, in: row))
                spans.append(TextSpan(TextPage.fitted(text, blockWidths[index]), row.cells[block.lowerBound].textColor))
            }
            spans.append(border(before: row.cells.count, in: row))
            return spans
        }
    }

    /// The border to the left of a column: thick at the commit index, thin next to a boxed cell, and otherwise blank.
    private func border(before column: Int, in row: Row) -> TextSpan {
        if column == row.commitColumn { return TextSpan("┃", .bold) }
        let hasBoxOnLeft = column > 0 && row.cells[column - 1].isBoxed
        let hasBoxOnRight = column < row.cells.count && row.cells[column].isBoxed
        return TextSpan(hasBoxOnLeft || hasBoxOnRight ? "│" : " ", .muted)
    }
}

extension LogTable.Cell {
    fileprivate var isBoxed: Bool {
        switch self {
        case .entry, .snapshot, .unknown, .torn, .corrupt: true
        case .empty, .more, .missing: false
        }
    }

    fileprivate var textColor: TextColor {
        switch self {
        case .entry(let entry): entry.conflicts ? .failure : .plain
        case .torn, .corrupt: .failure
        case .empty, .snapshot, .unknown, .missing, .more: .muted
        }
    }

    fileprivate func lines(width: Int, maxCommandLines: Int) -> [String] {
        switch self {
        case .empty: []
        case .missing: ["missing"]
        case .more: ["⋯"]
        case .snapshot: TextPage.wrapped("in snapshot", width: width)
        case .unknown: ["?"]
        case .torn: TextPage.wrapped("torn write", width: width)
        case .corrupt: ["corrupt"]
        case .entry(let entry):
            [entry.termLine(width: width)] + entry.commandLines(width: width, limit: maxCommandLines)
        }
    }
}

extension LogTable.Entry {
    /// "term 2", or "t2" in a narrow cell, followed by the markers that the legend explains.
    fileprivate func termLine(width: Int) -> String {
        var markedTerm = "\(term)"
        if !isDurable { markedTerm += "*" }
        if conflicts { markedTerm += " !" }
        let fullLine = "term \(markedTerm)"
        return fullLine.count <= width ? fullLine : "t\(markedTerm)"
    }

    /// Wraps the command, and cuts it off with an ellipsis after `limit` lines.
    fileprivate func commandLines(width: Int, limit: Int) -> [String] {
        var lines = Typography.lines(command) { TextPage.displayWidth($0) <= width }
        if lines.count > limit {
            lines.removeSubrange(limit...)
            lines[limit - 1] = lines[limit - 1].prefix(width - 1) + "…"
        }
        return lines
    }
}
