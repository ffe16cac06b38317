// PlainSlide.swift: a plain picture on one slide. The sentence of each step is next to its rows.
//
// A PNG has two pixels per point, and Graphviz adds a border of 18 points, so 604 x 324 points become 1280 x 720 pixels.
// The letters are as large as the slide allows. If even the smallest do not fit, the slide grows downwards.
//
// READ NEXT  PlainRequests.swift

extension PlainPicture {
    var slide: Canvas {
        var size = 12.0
        while size > 8, Slide(self, size: size, spacing: 0).bottom > Slide.height { size -= 0.5 }
        let spare = Slide.height - Slide(self, size: size, spacing: 0).bottom
        return Slide(self, size: size, spacing: max(0, min(12, spare / Double(2 * steps.count + rows.count + 2))))
            .canvas
    }

    /// What only a slide shows.
    fileprivate var signs: [String] {
        let looks = (heads + rows.flatMap { $0.tiles.values }).compactMap(\.look)
        let colors = Set(looks.compactMap(\.line)).subtracting([Palette.fault, Palette.head.line].compactMap(\.self))
        return (colors.count > 1 ? ["Each leader's term has its own colour."] : [])
            + (looks.contains { $0.stroke == .dashed } ? ["Dashed box: only in memory."] : [])
    }
}

private struct Slide {
    static let (width, height) = (604.0, 324.0)

    private(set) var canvas: Canvas
    private(set) var bottom = 0.0
    /// The size of the sentences, and that of the words in the figure.
    private let size: Double
    private let small: Double
    private let spacing: Double
    /// Where the columns begin, the width of each, and where the sentences begin.
    private let left: Double
    private let pitch: Double
    private let right: Double

    /// `spacing` is added to the height of each row, and twice more to that of each step.
    init(_ picture: PlainPicture, size: Double, spacing: Double) {
        let sentences = picture.summary + picture.steps.map(\.sentence)
        canvas = Canvas(title: picture.answer, about: sentences.joined(separator: " "))
        let labels = picture.rows.map { Lettering.width($0.label, size: size - 1) + 8 }
        let count = Double(max(1, picture.heads.count))
        (self.size, self.spacing) = (size, spacing)
        left = 24 + min(90, labels.max() ?? 0)
        pitch = min(96, ((count > 5 ? 400 : 366) - left) / count)
        right = left + pitch * count + 10
        // The longest word of a tile is `committed`.
        small = max(4, min(size - 1, (pitch - 7) / 5))

        let large = min(17, size + 5)
        let answer = picture.answerLines { Lettering.width($0, size: large, isBold: true) <= Self.width - 36 }
        paragraph(answer.joined(separator: "\n"), size: large, Palette.headline, isBold: true)
        paragraph(picture.summary.joined(separator: " "), size: size, Palette.text)
        bottom += 3 + spacing
        bottom += draw(PlainPicture.Row(tiles: picture.headTiles), at: bottom)
        let top = bottom
        for (number, step) in picture.steps.enumerated() { draw(step, number: number + 1) }
        for column in picture.heads.indices where picture.hasLanes {
            canvas.arrow(from: Point(x(column), top), to: Point(x(column), bottom), Palette.lane)
        }
        bottom += 4
        paragraph((picture.notes + picture.signs).joined(separator: " "), size: 8, Palette.quiet)
        _ = (
            canvas.pin(at: Point(0.35, 0.35)), canvas.pin(at: Point(Self.width - 0.35, max(Self.height, bottom) - 0.35))
        )
    }

    private func x(_ column: Int) -> Double { left + (Double(column) + 0.5) * pitch }

    private func words(
        _ text: String, width: Double, size: Double, _ color: Color, isBold: Bool = false, margin: Double = 0
    ) -> Words {
        let quoted = String(text.map { $0 == "`" ? "\"" : $0 })
        let lines = PlainPicture.lines(quoted) { line in
            // Only a word that cannot be broken may touch the edges.
            Lettering.width(line, size: size, isBold: isBold) <= width - (line.contains(" ") ? margin : 0)
        }
        return Words(lines.joined(separator: "\n"), size: size, color: color, isBold: isBold)
    }

    private func words(_ tile: PlainPicture.Tile) -> Words {
        words(tile.text, width: pitch - 7, size: small, tile.color, isBold: tile.isBold, margin: 4)
    }

    private func label(_ row: PlainPicture.Row) -> Words {
        words(row.label, width: left - 29, size: size - 1, Palette.text)
    }

    /// Each line is a text of its own, so that the distance of the lines does not depend on the font. A run with a
    /// colour becomes a table in DOT, which Graphviz aligns exactly.
    private mutating func write(_ words: Words, at point: Point, _ alignment: Alignment = .left) {
        for (number, line) in words.lines.enumerated() {
            let y = point.y - words.height / 2 + (Double(number) + 0.5) * words.size * 1.2
            let runs = line.map { Run($0.text, color: words.color, isBold: $0.isBold) }
            let text = Words(lines: [runs], size: words.size)
            canvas.text(text, at: Point(point.x, y + words.size / 12), alignment, slack: text.width * 0.04)
        }
    }

    private mutating func paragraph(_ text: String, size: Double, _ color: Color, isBold: Bool = false) {
        if text.isEmpty { return }
        let words = words(text, width: Self.width - 34, size: size, color, isBold: isBold)
        write(words, at: Point(4, bottom + 1 + words.height / 2))
        bottom += words.height + 3
    }

    private mutating func draw(_ step: PlainPicture.Step, number: Int) {
        let sentence = words(step.sentence, width: (Self.width - right - 6) / 1.04, size: size, Palette.text)
        let rows = step.rows.reduce(0) { $0 + height(of: $1) }
        let whole = max(rows, sentence.height, 16) + 4 + 2 * spacing
        let middle = bottom + whole / 2
        canvas.arrow(from: Point(1, bottom), to: Point(Self.width - 1, bottom), Palette.divider)
        canvas.box(at: Point(11, middle), width: 15, height: 15, .rounded(fill: Palette.text, line: nil))
        write(Words("\(number)", size: 10, color: Palette.paper, isBold: true), at: Point(11, middle), .center)
        write(sentence, at: Point(right, middle))
        var y = middle - rows / 2
        for row in step.rows { y += draw(row, at: y) }
        for wall in step.rows.first?.walls ?? [] {
            for shift in [-1.1, 1.1] {
                let x = x(wall) + pitch / 2 + shift
                canvas.arrow(from: Point(x, bottom), to: Point(x, bottom + whole), Palette.wall)
            }
        }
        bottom += whole
    }

    private func height(of row: PlainPicture.Row) -> Double {
        let text = max(label(row).height, row.tiles.values.map { words($0).height }.max() ?? 0)
        return (row.arrow != nil ? small * 1.2 + 9 : text + 6) + spacing
    }

    /// Returns the height of the row.
    private mutating func draw(_ row: PlainPicture.Row, at top: Double) -> Double {
        let height = height(of: row)
        if let arrow = row.arrow { draw(arrow, at: top + height - 6) }
        write(label(row), at: Point(25, top + height / 2))
        for (column, tile) in row.tiles.sorted(by: { $0.key < $1.key }) {
            let center = Point(x(column), top + height / 2)
            // The white ground hides the lane.
            canvas.box(at: center, width: pitch - 6, height: height - 2 - spacing / 3, Palette.blank, isGround: true)
            if let look = tile.look { canvas.box(at: center, width: pitch - 6, height: height - 2 - spacing / 3, look) }
            write(words(tile), at: center, .center)
        }
        return height
    }

    private mutating func draw(_ arrow: PlainPicture.Arrow, at y: Double) {
        // A line to a far column continues the one to a nearer column, so that their dashes do not overlap.
        for column in arrow.others {
            let between = arrow.others.filter { ($0 - arrow.hub) * (column - $0) > 0 }
            let nearer = between.min { abs($0 - column) < abs($1 - column) } ?? arrow.hub
            var look = arrow.isReply ? Palette.message.reply : Palette.message
            if arrow.lost.contains(column) || arrow.isInward && nearer != arrow.hub { look.head = .none }
            let (near, far) = (Point(x(nearer), y), Point(x(column), y))
            canvas.arrow(from: arrow.isInward ? far : near, to: arrow.isInward ? near : far, look)
        }
        for column in arrow.senders { canvas.mark(.dot, at: Point(x(column), y), Palette.text) }
        for column in arrow.lost { canvas.mark(.cross, at: Point(x(column), y), Palette.fault) }
        let label = Words(arrow.label, size: small)
        let center = Point(x(arrow.labelColumn) + pitch / 2, y - 2.5 - label.height / 2)
        canvas.box(at: center, width: label.width, height: label.height - 2, Palette.blank, isGround: true)
        write(label, at: center, .center)
    }
}
