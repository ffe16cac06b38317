// StepText.swift: a diagram of steps in a terminal. The sentences follow the figure, unless the diagram is long.
//
// READ NEXT  StepSlide.swift

import TraceModel

extension StepDiagram {
    func text(width: Int) -> TextPage {
        var page = TextPage(answer: headline, summary: summary, width: width)
        let figure = TextFigure(self, width: page.width)
        // Sentences interrupt the lanes of a long diagram, so each step has the heads.
        let repeatsHeads = isLong && hasLanes
        for row in table.isEmpty ? [Row(tiles: headerTiles)] : table where !repeatsHeads {
            for line in figure.lines(of: row, number: nil, hasLanes: false) { page.line(line) }
        }
        let blocks = (isLong ? [] : steps).enumerated().map { number, step in
            step.rows.enumerated().flatMap {
                figure.lines(of: $1, number: $0 == 0 ? number + 1 : nil, hasLanes: hasLanes)
            }
        }
        for (step, block) in zip(steps, blocks) {
            for wait in step.waits { page.line(figure.band(wait), .vote) }
            for line in block { page.line(line) }
        }
        if !repeatsHeads { page.line() }
        for (number, step) in steps.enumerated() where isLong || !headline.isEmpty {
            for wait in step.waits where isLong { page.line(figure.band(wait), .vote) }
            page.paragraph(step.sentence, indent: 3, start: TextPage.fitted("\(number + 1)", 3))
            for row in (repeatsHeads ? [Row(tiles: headerTiles)] : []) + step.rows where isLong {
                for line in figure.lines(of: row, number: nil, hasLanes: hasLanes) { page.line(line) }
            }
            if repeatsHeads || number == steps.count - 1 { page.line() }
        }
        return page
    }
}

extension TextPage {
    /// A page that begins with a headline and a summary, unless the headline is empty.
    init(answer: String, summary: [String], width: Int) {
        self.init(width: width)
        if answer.isEmpty { return }
        let limit = self.width
        for text in StepDiagram.lines(ofAnswer: answer, fit: { Self.displayWidth($0) <= limit }) { line(text, .bold) }
        if !summary.isEmpty { paragraph(summary.joined(separator: " ")) }
        line()
    }
}

private struct TextFigure {
    /// The width of the numbers and labels, and that of each column.
    private let margin: Int
    private let pitch: Int
    private let count: Int
    /// In a table, words begin at the left edge of their column, where the bars begin.
    private let isTable: Bool

    init(_ diagram: StepDiagram, width: Int) {
        let labels = diagram.rows.flatMap { $0.label.split(separator: "\n") }
        let label = min(width / 4, labels.map { TextPage.displayWidth($0) }.max() ?? 0)
        isTable = !diagram.table.isEmpty
        margin = 3 + (label > 0 ? label + 1 : 0)
        count = diagram.columnCount
        pitch = max(3, min(25, (width - margin) / count))
    }

    private func center(_ column: Int) -> Int { margin + column * pitch + (pitch - 1) / 2 }

    /// A wait, across the whole figure.
    func band(_ wait: String) -> String {
        let width = margin + count * pitch - 1
        let side = String(repeating: "░", count: max(0, width - TextPage.displayWidth(wait) - 2) / 2)
        return TextPage.fitted("\(side) \(wait) \(side)", width)
    }

    /// One span for each column of the terminal.
    private struct Line {
        var spans: [TextSpan]

        mutating func put(_ text: String, at start: Int, _ ink: TextColor = .plain) {
            let end = start + TextPage.displayWidth(text)
            guard start >= 0, start < end, end <= spans.count else { return }
            for offset in start..<end { spans[offset] = TextSpan(offset == start ? text : "", ink) }
        }
    }

    func lines(of row: StepDiagram.Row, number: Int?, hasLanes: Bool) -> [[TextSpan]] {
        var empty = Line(spans: Array(repeating: TextSpan(" "), count: margin + count * pitch))
        for column in 0..<count where hasLanes && row.tiles[column] == nil {
            switch row.lanes[column] {
            case .leader: empty.put("┃", at: center(column))
            case .inactive: empty.put("┊", at: center(column), .failure)
            case nil: empty.put("│", at: center(column), .muted)
            }
        }
        for wall in row.partitionBoundaries { empty.put("║", at: margin + (wall + 1) * pitch - 1, .failure) }
        let labels = StepDiagram.lines(row.label) { TextPage.displayWidth($0) <= margin - 4 }
        let texts = row.tiles.mapValues { self.lines(of: $0, in: row) }
        var lines = Array(repeating: empty, count: max(1, labels.count, texts.values.map(\.count).max() ?? 0))
        for (column, tile) in row.tiles {
            let left = margin + column * pitch
            for (index, text) in (texts[column] ?? []).enumerated() {
                let length = TextPage.displayWidth(text)
                lines[index].put(
                    text, at: isTable ? left : min(left + (pitch - length) / 2, empty.spans.count - length),
                    tile.isBold ? .bold : tile.color.terminalColor)
                guard index == 0, let span = tile.span else { continue }
                for rest in stride(from: length + 1, to: span * pitch - 1, by: 1) { lines[0].put("─", at: left + rest) }
            }
        }
        if let messages = row.messages { lines = self.lines(of: messages, in: row, on: empty) }
        for (index, label) in zip(lines.indices, labels) { lines[index].put(label, at: isTable ? 0 : 3) }
        if let number { lines[0].put("\(number)", at: 0, .bold) }
        return lines.map(\.spans)
    }

    private func lines(of tile: StepDiagram.Tile, in row: StepDiagram.Row) -> [String] {
        if isTable { return StepDiagram.lines(tile.text) { TextPage.displayWidth($0) < pitch * (tile.span ?? 1) } }

        // A tile that is alone in its row can use the room up to the next lanes.
        let isAlone = row.tiles.count == 1
        let isInner = row.tiles[0] == nil && row.tiles[count - 1] == nil
        let room = isAlone && row.partitionBoundaries.isEmpty ? (isInner ? 2 * pitch - 3 : pitch) : pitch - 3
        let joined = tile.text.split(separator: "\n").joined(separator: ", ")
        if TextPage.displayWidth(joined) <= room { return [joined] }

        // Touching a neighbor is better than breaking a word.
        return StepDiagram.lines(tile.text) { line in
            TextPage.displayWidth(line) < pitch + (line.contains(" ") ? 0 : isAlone ? 3 : 1)
        }
    }

    /// A label that fits into none of its arrows gets a line of its own.
    private func lines(of messages: StepDiagram.MessageGroup, in row: StepDiagram.Row, on empty: Line) -> [Line] {
        let length = TextPage.displayWidth(messages.label)
        var lines = messages.arrowRows.map { _ in empty }
        var hasLabel = false
        for (tier, arrows) in messages.arrowRows.enumerated() {
            for (from, to, fate) in arrows {
                let wall = fate == .lost ? row.partitionBoundary(from: from, to: to) : nil
                let tip = (wall.map { margin + ($0 + 1) * pitch - 1 } ?? center(to)) + (to > from ? -1 : 1)
                let extent = min(center(from), tip)...max(center(from), tip)
                let head = to > from ? ">" : "<"
                for offset in extent { lines[tier].put(messages.style.stroke == .solid ? "─" : "╌", at: offset) }
                lines[tier].put("●", at: center(from))
                lines[tier].put(fate == .notRecorded ? "?" : "×", at: tip, .failure)
                if fate == .received { lines[tier].put(head, at: tip) }
                guard length + 4 <= extent.count else { continue }
                lines[tier].put(" \(messages.label) ", at: extent.lowerBound + (extent.count - length - 2) / 2)
                hasLabel = true
            }
        }
        guard !hasLabel, let arrow = messages.arrowRows.first?.first else { return lines }
        var above = empty
        var start = center(min(arrow.from, arrow.to)) + 1
        if arrow.to < arrow.from, let wall = row.partitionBoundary(from: arrow.from, to: arrow.to) {
            start = margin + (wall + 1) * pitch
        }
        above.put(messages.label, at: min(start, empty.spans.count - length))
        return [above] + lines
    }
}
