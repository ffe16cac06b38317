// LogLayout.swift: a figure of logs as text and as a slide.
//
// Every entry gets a cell of the same size, with its term above its command. On a slide, a cell has its term's color:
// solid once the member has it on disk and knows that it's committed, and pale until then.
//
// READ NEXT  StepDiagram.swift

import Identifiers
import TraceModel

extension LogFigure {
    /// With `--details`, a panel's heading is a whole sentence.
    fileprivate var isLong: Bool { formatter.level == .details }

    func diagram(_ request: DiagramRequest, width: Int) -> Diagram {
        let text = text(request, width: isLong ? width : min(width, 80))
        if isLong || request.isFigureOnly {
            let page = LogSlide(self, request, size: 9.5).page
            if request.isFigureOnly { return Diagram(canvas: page.canvas, text: text) }
            return Diagram(page.canvas, text, Footnotes(history, formatter.names), below: page.bottom, stating: claims)
        }
        let size = stride(from: 13, to: 8, by: -0.5).first {
            LogSlide(self, request, size: $0).page.bottom <= SlidePage.height
        }
        var page = LogSlide(self, request, size: size ?? 8, isFlat: size == nil).page
        page.fillSlide()
        return Diagram(canvas: page.canvas, text: text, claims: claims)
    }

    fileprivate var captions: [(time: String, sentence: String)] {
        zip(stepList.steps, formatter.sentences(of: stepList.steps)).map {
            (formatter.timestamp($0.moment - stepList.origin), $1)
        }
    }

    fileprivate func allNotes(_ request: DiagramRequest, conflictSign: String) -> [String] {
        let entries = entries
        let signs = [
            (
                true,
                formatter.wording(
                    "Thick line: the member knows that entries up to here are committed (final). Term: which election's leader wrote it.",
                    or: "Thick line: commit index.")
            ),
            (entries.contains(where: \.conflicts), "\(conflictSign): conflicts with the newer log."),
            (entries.contains { !$0.isDurable }, "*: not yet known to be on this disk."),

            (panels.flatMap(\.rows).contains { $0.cells.contains(.unknown) }, "?: not in the loaded traces."),
        ]
        return signs.filter(\.0).map(\.1) + notes + request.traceNotes
    }

    // MARK: Text

    private func text(_ request: DiagramRequest, width: Int) -> TextPage {
        let heading = request.heading(headline, summary)
        var page = TextPage(answer: heading.answer, summary: heading.summary, width: width)
        let labels = panels.flatMap(\.rows).flatMap(labels)
        let margin = min(page.width / 4, 1 + (labels.map { TextPage.displayWidth($0) }.max() ?? 0))
        let gaps = columns.count { $0 == nil }
        let pitch = min(18, (page.width - margin - 1 - 2 * gaps) / max(1, columns.count - gaps))
        let widths = columns.map { $0 == nil ? 1 : max(1, pitch - 1) }

        for panel in panels {
            if isLong { page.paragraph(panel.heading) }
            if panel.rows.isEmpty { continue }
            let indexes = zip(columns, widths).map { " " + TextPage.fitted($0.map { "\($0)" } ?? "", $1) }
            page.line(TextPage.fitted(isLong ? "" : panel.heading, margin) + indexes.joined(), .bold)
            for line in panel.rows.flatMap({ lines(of: $0, margin: margin, widths: widths) }) { page.line(line) }
            page.line()
        }
        if request.isFigureOnly { return page }

        let indent = 5 + (captions.map(\.time.count).max() ?? 0)
        for (index, caption) in captions.enumerated() {
            page.paragraph(
                caption.sentence, indent: indent, start: TextPage.fitted("\(index + 1)  \(caption.time)", indent))
        }
        if !captions.isEmpty { page.line() }
        page.paragraph((allNotes(request, conflictSign: "!") + request.level.hints).joined(separator: " "), .muted)
        return page
    }

    private func labels(of row: Row) -> [String] {
        [formatter.names.list(row.members) + (row.role.isEmpty ? "" : ", " + row.role), "  commit \(row.commit)"]
    }

    private func lines(of row: Row, margin: Int, widths: [Int]) -> [[TextSpan]] {
        let labels = labels(of: row)
        let texts = zip(row.cells, widths).map {
            $0.lines(width: $1, commandLines: panels.flatMap(\.rows).count > 6 ? 2 : 3)
        }
        return (0..<max(2, texts.map(\.count).max() ?? 0)).map { line in
            var spans = [
                TextSpan(TextPage.fitted(labels.dropFirst(line).first ?? "", margin), line == 0 ? .plain : .muted)
            ]
            for column in 0...row.cells.count {
                let hasBorder = row.cells.prefix(column + 1).suffix(column == row.cells.count ? 1 : 2).contains(
                    where: \.isBoxed)
                spans.append(
                    column == row.commitColumn ? TextSpan("┃", .bold) : TextSpan(hasBorder ? "│" : " ", .muted))
                guard column < row.cells.count else { break }
                spans.append(
                    TextSpan(
                        TextPage.fitted(texts[column].dropFirst(line).first ?? "", widths[column]),
                        row.cells[column].ink))
            }
            return spans
        }
    }
}

extension LogFigure.Entry {
    fileprivate var signs: String { (isDurable ? "" : "*") + (conflicts ? " !" : "") }
}

extension LogFigure.Cell {
    fileprivate var isBoxed: Bool { ![.empty, .more, .missing].contains(self) }

    fileprivate var ink: TextColor {
        guard case .entry(let entry) = self else { return .muted }
        return entry.conflicts ? .failure : .plain
    }

    /// The term, and as much of the command as fits.
    fileprivate func lines(width: Int, commandLines: Int) -> [String] {
        switch self {
        case .empty: return []
        case .missing: return ["missing"]
        case .more: return ["⋯"]
        case .snapshot: return ["in", "snapshot"]
        case .unknown: return ["?"]
        case .entry(let entry):
            let term = "term \(entry.term)\(entry.signs)"
            var command = StepDiagram.lines(entry.command) { TextPage.displayWidth($0) <= width }
            if command.count > commandLines {
                command.removeSubrange(commandLines...)
                command[commandLines - 1] = command[commandLines - 1].prefix(width - 1) + "…"
            }
            return [term.count <= width ? term : "t\(entry.term)\(entry.signs)"] + command
        }
    }
}

private struct LogSlide {
    private(set) var page: SlidePage
    private let figure: LogFigure
    private let size: Double
    /// Whether cells have one line instead of two, because there are many rows.
    private let isFlat: Bool
    /// The left edge of each column, and the right edge of the last.
    private var edges: [Double] = []
    /// The height at which the indexes were last drawn.
    private var lastIndexes = 0.0

    private static let gapWidth = 18.0

    init(_ figure: LogFigure, _ request: DiagramRequest, size: Double, isFlat: Bool = false) {
        self.figure = figure
        self.size = size
        self.isFlat = isFlat
        let heading = request.heading(figure.headline, figure.summary)
        let about = figure.isLong ? figure.panels.map(\.heading) : figure.captions.map(\.sentence)
        page = SlidePage(answer: heading.answer, summary: heading.summary, about: about, size: min(size, 10.5))

        let left = figure.isLong ? 70.0 : 112
        let gaps = figure.columns.count { $0 == nil }
        let room = SlidePage.width - 62 - left - Self.gapWidth * Double(gaps)
        let pitch = min(100, room / Double(max(1, figure.columns.count - gaps)))
        edges = figure.columns.reduce(into: [left]) {
            $0.append($0[$0.count - 1] + ($1 == nil ? Self.gapWidth : pitch))
        }

        page.bottom += size / 2
        drawIndexes()
        for panel in figure.panels { draw(panel) }
        if request.isFigureOnly { return }
        for (index, caption) in figure.captions.enumerated() {
            page.caption(
                index + 1, at: caption.time, caption.sentence, size: max(8, min(size - 1.5, 11)),
                figure.stepList.steps[index].color)
        }
        page.bottom += 2
        page.paragraph(
            (["Solid color: committed."] + figure.allNotes(request, conflictSign: "Red outline")).joined(
                separator: " "), size: 8, Palette.muted)
    }

    private mutating func drawIndexes() {
        let y = page.bottom + size * 0.6
        page.canvas.write(
            RichText("log index", size: size - 1, color: Palette.muted), at: Point(edges[0] - 6, y), .right)
        for case (let column, let index?) in figure.columns.enumerated() {
            let label = RichText("\(index)", size: size - 1, color: Palette.muted, isBold: true)
            page.canvas.write(label, at: Point((edges[column] + edges[column + 1]) / 2, y), .center)
        }
        page.bottom += size * 1.3
        lastIndexes = y
    }

    private var rowHeight: Double { size * (isFlat ? 1.5 : 2.4) }

    private mutating func draw(_ panel: LogFigure.Panel) {
        if figure.isLong {
            page.paragraph(panel.heading, size: size, Palette.text)
            if panel.rows.isEmpty { return }

            // The indexes at the top would scroll out of sight.
            if page.bottom - lastIndexes > SlidePage.height { drawIndexes() }
        } else {
            page.canvas.write(
                RichText(panel.heading, size: size, isBold: true), at: Point(4, page.bottom + rowHeight / 2))
        }
        for row in panel.rows { draw(row) }
        if panel.hasPointers { drawPointers() }
        page.canvas.arrow(
            from: Point(4, page.bottom + 1), to: Point(SlidePage.width - 4, page.bottom + 1), Palette.divider)
        page.bottom += size * 0.6
    }

    /// Puts the number of each step below the cell that it's about.
    private mutating func drawPointers() {
        var depths: [Int: Double] = [:]
        for (index, step) in figure.stepList.steps.enumerated() {
            guard let column = figure.column(of: step) else { continue }
            let point = Point(edges[column] + 9, page.bottom + 4 + depths[column, default: 0])
            page.badge(index + 1, at: point, step.color)
            page.canvas.write(
                RichText(figure.formatter.caption(of: step).shortLabel, color: step.color),
                at: Point(point.x + 8, point.y))
            depths[column, default: 0] += 12
        }
        page.bottom += depths.values.max() ?? 0
    }

    private mutating func draw(_ row: LogFigure.Row) {
        let y = page.bottom + rowHeight / 2
        let names = figure.formatter.names.withoutDomains.list(row.members)
        write(names, row.role, at: Point(edges[0] - 34, y), width: 62, Palette.text, isFirstBold: true)
        for (column, cell) in row.cells.enumerated() {
            draw(
                cell, at: Point((edges[column] + edges[column + 1]) / 2, y),
                width: edges[column + 1] - edges[column] - 4)
        }
        if let marker = row.commitColumn {
            page.canvas.box(
                at: Point(edges[marker], y), width: 2.6, height: rowHeight + 2.5, BoxStyle(fill: Palette.headline))
        }
        let commit = Typography.fitted("commit \(row.commit)", width: 50, size: 8)
        page.canvas.write(RichText(commit, size: 8, color: Palette.muted), at: Point(edges[edges.count - 1] + 5, y))
        page.bottom += rowHeight + size * 0.4
    }

    private mutating func draw(_ cell: LogFigure.Cell, at center: Point, width: Double) {
        switch cell {
        case .empty: break
        case .missing:
            page.canvas.box(
                at: center, width: width, height: rowHeight, BoxStyle(line: Palette.gridLine, stroke: .dotted))
            write("missing", "", at: center, width: width - 4, Palette.faint)
        case .more:
            page.canvas.write(RichText("···", size: size, color: Palette.faint, isBold: true), at: center, .center)
        case .snapshot, .unknown:
            page.canvas.box(
                at: center, width: width, height: rowHeight,
                BoxStyle(fill: Palette.headerBackground, line: Palette.gridLine, lineWidth: 0.8))
            write(cell == .snapshot ? "in snapshot" : "?", "", at: center, width: width - 4, Palette.muted)
        case .entry(let entry):
            let isSolid = entry.isCommitted && entry.isDurable
            var look = Palette.entry(ofTerm: entry.term.rawValue, isCommitted: false, isDurable: entry.isDurable)
            if isSolid { look.fill = look.line }
            if entry.conflicts {
                look.line = Palette.fault
                look.lineWidth = 1.6
            }
            page.canvas.box(at: center, width: width, height: rowHeight, look)
            write(
                "term \(entry.term)\(entry.isDurable ? "" : "*")", entry.command, at: center, width: width - 4,
                isSolid ? Palette.white : Palette.text)
        }
    }

    /// One or two lines. A line that's too wide is first made smaller, and then shortened.
    private mutating func write(
        _ first: String, _ second: String, at center: Point, width: Double, _ color: Color, isFirstBold: Bool = false
    ) {
        let texts = second.isEmpty ? [first] : isFlat ? ["\(first): \(second)"] : [first, second]
        for (line, text) in texts.enumerated() {
            let isBold = (line == 0) == isFirstBold
            let natural = isBold ? size - 1 : size - 2
            let font = max(
                7,
                min(
                    natural,
                    (natural * width / max(1, Typography.width(text, size: natural, isBold: isBold))).rounded(.down)))
            let y = center.y + (Double(line) - Double(texts.count - 1) / 2) * size * 1.08
            let words = RichText(
                Typography.fitted(text, width: width, size: font, isBold: isBold), size: font, color: color,
                isBold: isBold)
            page.canvas.write(words, at: Point(center.x, y), .center)
        }
    }
}
