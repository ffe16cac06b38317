// PlainText.swift: a plain picture in a terminal. The sentences of the steps follow the figure.
//
// READ NEXT  PlainSlide.swift

extension PlainPicture {
    func text(width: Int) -> TextPage {
        var page = TextPage(width: width)
        for line in answerLines(fit: { [page] in TextPage.columns($0) <= page.width }) { page.line(line, .bold) }
        if !summary.isEmpty { page.paragraph(summary.joined(separator: " ")) }
        page.line()
        let figure = TextFigure(self, width: page.width)
        for line in figure.lines(of: Row(tiles: headTiles), number: nil, hasLanes: false) { page.line(line) }
        let blocks = steps.enumerated().map { number, step in
            step.rows.enumerated().flatMap {
                figure.lines(of: $1, number: $0 == 0 ? number + 1 : nil, hasLanes: hasLanes)
            }
        }
        let isAiry = blocks.reduce(0) { $0 + $1.count + 1 } <= 17
        for (step, block) in zip(steps, blocks) where !block.isEmpty {
            let gap = Row(walls: step.rows[0].walls)
            if isAiry { page.line(figure.lines(of: gap, number: nil, hasLanes: hasLanes)[0]) }
            for line in block { page.line(line) }
        }
        page.line()
        for (number, step) in steps.enumerated() { page.paragraph(step.sentence, indent: 3, start: "\(number + 1)  ") }
        page.line()
        page.paragraph((notes + ["More: --details."]).joined(separator: " "), .quiet)
        for other in others { page.paragraph(other, .quiet, indent: 4) }
        return page
    }

    var headTiles: [Int: Tile] { Dictionary(uniqueKeysWithValues: heads.enumerated().map { ($0, $1) }) }
}

private struct TextFigure {
    /// The width of the numbers and labels, and that of each column.
    private let margin: Int
    private let pitch: Int
    private let count: Int

    init(_ picture: PlainPicture, width: Int) {
        let label = min(width / 4, picture.rows.map { TextPage.columns($0.label) }.max() ?? 0)
        margin = 3 + (label > 0 ? label + 1 : 0)
        count = picture.heads.count
        pitch = max(3, min(22, (width - margin) / max(1, count)))
    }

    private func center(_ column: Int) -> Int { margin + column * pitch + (pitch - 1) / 2 }

    /// One span for each column of the terminal.
    private struct Line {
        var spans: [TextSpan]

        mutating func put(_ text: String, at start: Int, _ ink: TextInk = .plain) {
            let end = start + TextPage.columns(text)
            guard start >= 0, start < end, end <= spans.count else { return }
            for place in start..<end { spans[place] = TextSpan(place == start ? text : "", ink) }
        }
    }

    func lines(of row: PlainPicture.Row, number: Int?, hasLanes: Bool) -> [[TextSpan]] {
        var empty = Line(spans: Array(repeating: TextSpan(" "), count: margin + count * pitch))
        for column in 0..<count where hasLanes && row.tiles[column] == nil {
            empty.put("│", at: center(column), .quiet)
        }
        for wall in row.walls { empty.put("║", at: margin + (wall + 1) * pitch - 1, .failure) }
        let labels = PlainPicture.lines(row.label) { TextPage.columns($0) <= margin - 4 }
        let texts = row.tiles.mapValues { tile in
            let joined = tile.text.split(separator: "\n").joined(separator: ", ")
            let fit = { (line: String) in TextPage.columns(line) < pitch }
            return hasLanes && TextPage.columns(joined) < pitch - 2 ? [joined] : PlainPicture.lines(tile.text, fit: fit)
        }
        var lines = Array(repeating: empty, count: max(1, labels.count, texts.values.map(\.count).max() ?? 0))
        for (place, label) in labels.enumerated() { lines[place].put(label, at: 3) }
        for (column, tile) in row.tiles {
            for (place, text) in (texts[column] ?? []).enumerated() {
                let start = margin + column * pitch + (pitch - TextPage.columns(text)) / 2
                lines[place].put(text, at: start, tile.isBold ? .bold : tile.color.ink)
            }
        }
        if let arrow = row.arrow { lines = self.lines(of: arrow, on: empty) }
        if let number { lines[0].put("\(number)", at: 0, .bold) }
        return lines.map(\.spans)
    }

    /// A label that does not fit between two lanes gets a line of its own.
    private func lines(of arrow: PlainPicture.Arrow, on empty: Line) -> [Line] {
        var (above, line) = (empty, empty)
        let ends = (arrow.others + [arrow.hub]).map(center)
        for place in (ends.min() ?? 0)..<(ends.max() ?? 0) { line.put(arrow.isReply ? "╌" : "─", at: place) }
        for column in arrow.senders { line.put("●", at: center(column)) }
        for column in arrow.receivers {
            let isRight = arrow.pointsRight(at: column)
            let isLost = arrow.lost.contains(column)
            line.put(isLost ? "×" : isRight ? ">" : "<", at: center(column), isLost ? .failure : .plain)
        }
        let spare = pitch - TextPage.columns(arrow.label) - 3
        if spare < 0 {
            above.put(arrow.label, at: center(arrow.labelColumn) + 1)
            return [above, line]
        }
        line.put(" \(arrow.label) ", at: center(arrow.labelColumn) + 1 + spare / 2)
        return [line]
    }
}
