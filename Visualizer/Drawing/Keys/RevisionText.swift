// RevisionText.swift: lays out the MVCC diagram for a terminal.
//
//     revision  2         3        ║4         5
//               put       put      ║put       delete
//     color     (red) ─── blue ────────────── × deleted          a bar, which can cross the compaction line
//                                  ║          [2]                its version, if shown, and the numbers of its notes
//                        compacted ║ readable from 4 [1]
//
// A long key gets a line to itself above its bars. That leaves room for the columns, and the key can be copied in full.
//
// READ NEXT  RevisionSlide.swift

struct RevisionText {
    /// Enough for "× deleted" and a space.
    private static let minColumnWidth = 10
    private static let maxColumnWidth = 25
    private static let labelGap = 2
    private static let numberWidth = 3
    private static let revisionLabel = "revision"
    private static let storedRecordsLabel = "in the file"

    private let table: RevisionTable
    private let width: Int
    /// The width of the row labels, including the gap after them.
    private let margin: Int
    private let columnsPerBlock: Int
    private let columnWidth: Int

    init(_ table: RevisionTable, width: Int) {
        self.table = table
        self.width = TextPage(width: width).width

        // A restore can bump the revision to ten digits or more.
        let longestRevision = table.columns.map { "\($0.revision)".count }.max() ?? 0
        let neededWidth = max(Self.minColumnWidth, longestRevision + 1)

        // The margin has room for our own labels, and for the keys that fit beside a full block of columns.
        let hasStoredRecords = table.columns.contains { $0.storedRecords != nil }
        let ownLabel = hasStoredRecords ? Self.storedRecordsLabel : Self.revisionLabel
        let wantedColumns = min(RevisionTable.columnsPerBlock, table.columns.count)
        let keyLimit = self.width - wantedColumns * neededWidth - Self.labelGap
        let keyWidths = table.rows.map { TextPage.displayWidth($0.label) }.filter { $0 <= keyLimit }
        margin = max(ownLabel.count, keyWidths.max() ?? 0) + Self.labelGap

        columnsPerBlock = max(1, min(wantedColumns, (self.width - margin) / neededWidth))
        columnWidth = min(Self.maxColumnWidth, (self.width - margin) / columnsPerBlock)
    }

    /// With `isCompact`, the footnotes and hints share one paragraph.
    func page(endingWith hints: [String], isCompact: Bool) -> TextPage {
        var page = TextPage(headline: table.headline, summary: table.summary, width: width)
        for block in table.blocks(of: columnsPerBlock) {
            for line in lines(of: block) { page.line(line.cells) }
            page.line()
        }
        if table.headline.isEmpty { return page }

        for (index, note) in table.notes.enumerated() {
            let number = TextPage.fitted("\(index + 1)", Self.numberWidth)
            page.step(index + 1, note.sentence, code: note.code, start: number)
        }
        if !table.notes.isEmpty { page.line() }
        for sentence in table.clients { page.paragraph(sentence) }
        if !table.clients.isEmpty { page.line() }

        let legend = table.has(.compacted) ? ["(In parentheses): compacted."] : []
        let closing = legend + table.footnotes + hints
        for paragraph in isCompact ? [closing.joined(separator: " ")] : closing { page.paragraph(paragraph, .muted) }
        return page
    }

    // MARK: - A block

    private func firstCell(of column: Int) -> Int { margin + column * columnWidth }

    private func lines(of block: RevisionTable.Block) -> [GridLine] {
        var blank = GridLine(width: width)
        if let compaction = block.compaction { blank.put("║", at: firstCell(of: compaction.column) - 1) }

        let columns = block.columns
        var lines = row(Self.revisionLabel, columns.map { "\($0.revision)" }, .bold, on: blank)
        lines += row("", columns.map { withNotes($0.operation, [$0.note].compactMap(\.self)) }, .muted, on: blank)
        for keyRow in block.rows { lines += self.lines(of: keyRow, on: blank) }
        if columns.contains(where: { $0.storedRecords != nil }) {
            lines += row(Self.storedRecordsLabel, columns.map { $0.storedRecords ?? "" }, .muted, on: blank)
        }
        lines += row("", columns.map { $0.read.map(label) ?? "" }, .bold, on: blank)
        if let compaction = block.compaction { lines.append(label(compaction, on: blank)) }
        return lines
    }

    /// Returns the lines for a text in each column, wrapped if necessary. There are none if the row is empty.
    private func row(_ label: String, _ texts: [String], _ color: TextColor, on blank: GridLine) -> [GridLine] {
        let wrapped = texts.map { Typography.lines($0) { TextPage.displayWidth($0) < columnWidth } }
        let lineCount = max(label.isEmpty ? 0 : 1, wrapped.map(\.count).max() ?? 0)
        var lines = Array(repeating: blank, count: lineCount)
        if !label.isEmpty { lines[0].put(label, at: 0) }
        for (column, texts) in wrapped.enumerated() {
            for (index, text) in texts.enumerated() { lines[index].put(text, at: firstCell(of: column), color) }
        }
        return lines
    }

    private func lines(of keyRow: RevisionTable.Row, on blank: GridLine) -> [GridLine] {
        var lines: [GridLine] = []
        var barLine = blank
        if TextPage.displayWidth(keyRow.label) <= margin - Self.labelGap {
            barLine.put(keyRow.label, at: 0)
        } else {
            for part in TextPage.wrapped(keyRow.label, width: width) {
                var line = blank
                line.put(part, at: 0)
                lines.append(line)
            }
        }

        var details = Array(repeating: "", count: columnsPerBlock)
        for bar in keyRow.bars {
            draw(bar, on: &barLine)
            details[bar.columns.lowerBound] = withNotes(bar.detail, bar.notes)
        }
        return lines + [barLine] + row("", details, .muted, on: blank)
    }

    private func draw(_ bar: RevisionTable.Bar, on line: inout GridLine) {
        let start = firstCell(of: bar.columns.lowerBound)
        let length = bar.columns.count * columnWidth - 1
        let isDeletion = bar.origin.isEmpty

        var text = TextPage.truncated(bar.text, to: length)
        if bar.state == .compacted { text = isDeletion ? "(×)" : "(\(TextPage.truncated(bar.text, to: length - 2)))" }
        let color: TextColor =
            switch bar.state {
            case .latest: .success
            case .old: .plain
            case .deleted: .failure
            case .compacted: .muted
            }
        line.put(text, at: start, color)

        // A value continues as a rule to the end of its last column.
        if isDeletion { return }
        for offset in stride(from: TextPage.displayWidth(text), to: length, by: 1) {
            line.put(offset == TextPage.displayWidth(text) ? " " : "─", at: start + offset, color)
        }
    }

    // MARK: - Labels

    private func withNotes(_ text: String, _ notes: [Int]) -> String {
        ([text] + notes.map { "[\($0)]" }).filter { !$0.isEmpty }.joined(separator: " ")
    }

    private func label(_ read: RevisionTable.Column.Read) -> String {
        withNotes(read.hasFailed ? "^ failed" : "^ read", [read.note])
    }

    /// Names both sides of the compaction line, as far as there's room.
    private func label(_ compaction: RevisionTable.Compaction, on blank: GridLine) -> GridLine {
        let position = firstCell(of: compaction.column) - 1
        let right = withNotes("readable from \(compaction.revision)", [compaction.note])
        let fitsRight = position + 2 + right.count <= width
        let left = fitsRight ? "compacted" : withNotes("compacted", [compaction.note])

        var line = blank
        line.put(left, at: max(0, position - 1 - left.count), .muted)
        if fitsRight { line.put(right, at: position + 2, .muted) }
        return line
    }
}
