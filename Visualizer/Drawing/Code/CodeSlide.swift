// CodeSlide.swift: draws the code behind a diagram's steps below the diagram.
//
// Each function is a card, headed by the steps that lead to it. In an SVG, each step links to its card. The links stay
// within the file, so they work offline and always lead to the version of the code that was drawn.
//
// We place every span of code by its column, instead of leaving that to the font, so the indentation survives whichever
// monospaced font the viewer has. Lengths are in points.
//
// READ NEXT  Canvas.swift

import History

struct CodeSlide {
    /// `Typography.monospacedWidth` is tuned to this size.
    private static let fontSize = 7.0
    private static let lineHeight = 10.0
    private static let columnWidth = fontSize * Typography.monospacedWidth
    private static let headingFontSize = 9.0
    private static let titleFontSize = 12.0

    private static let margin = 4.0
    private static let badgeX = 13.0
    private static let lineNumberRight = 40.0
    private static let codeLeft = 48.0
    private static let columns = Int((SlidePage.width - codeLeft - 2 * margin) / columnWidth)
    private static let gapAboveTitle = 18.0
    private static let gapAboveCard = 14.0
    private static let cardPadding = 5.0

    private(set) var page: SlidePage

    /// Continues a finished diagram with the functions that its steps lead to.
    init(below canvas: Canvas, _ finder: CodeFinder) {
        let tour = canvas.tour
        page = SlidePage(continuing: canvas)
        page.bottom += Self.gapAboveTitle
        page.paragraph(CodeTour.title, size: Self.titleFontSize, Palette.headline, isBold: true)
        page.paragraph(tour.introduction(finder), size: Self.headingFontSize, Palette.muted)
        for stop in tour.stops { draw(stop) }
    }

    private mutating func draw(_ stop: CodeTour.Stop) {
        // A link scrolls its target to the very top of the window, so the target starts a little above the heading.
        page.canvas.addLinkTarget(stop.function.name, at: Point(Self.margin, page.bottom + Self.gapAboveCard / 2))
        page.bottom += Self.gapAboveCard
        for step in stop.quotedSteps { page.caption(step.number, at: "", step.sentence, size: Self.headingFontSize) }
        page.paragraph(stop.otherSteps ?? "", size: Self.headingFontSize, Palette.muted)

        let top = page.bottom + 1
        drawHeader(of: stop.function, top: top)
        page.bottom += Self.cardPadding
        drawListing(of: stop)
        page.bottom += Self.cardPadding
        fill(from: top, to: page.bottom, Palette.codeCard, isBackground: true)
    }

    /// Draws the strip with the function's name on the left and its file on the right.
    private mutating func drawHeader(of function: ServerFunction, top: Double) {
        page.bottom = top + Self.lineHeight + 2 * Self.cardPadding
        let y = (top + page.bottom) / 2
        fill(from: top, to: page.bottom, Palette.codeHeader)

        let name = RichText(function.name, size: Self.headingFontSize, color: Palette.headline, isBold: true)
        page.canvas.write(name, at: Point(2 * Self.margin, y))
        let path = RichText(function.path, size: Self.headingFontSize - 1, color: Palette.muted)
        page.canvas.write(path, at: Point(SlidePage.width - 2 * Self.margin, y), .right)
    }

    private mutating func drawListing(of stop: CodeTour.Stop) {
        let stepsByLine = stop.stepsByLine
        for line in stop.function.lines {
            let top = page.bottom
            for part in line.wrapped(to: Self.columns) { draw(part) }
            guard let step = line.number.flatMap({ stepsByLine[$0] }) else { continue }
            fill(from: top - 1, to: page.bottom + 1, Palette.highlighted)
            page.badge(step, at: Point(Self.badgeX, top + Self.lineHeight / 2))
        }
    }

    private mutating func draw(_ line: CodeLine) {
        // A blank line only has to separate paragraphs.
        guard !line.spans.isEmpty else {
            page.bottom += Self.lineHeight / 2
            return
        }

        let y = page.bottom + Self.lineHeight / 2
        if let number = line.number {
            let left = Self.lineNumberRight - Double("\(number)".count) * Self.columnWidth
            page.canvas.code("\(number)", at: Point(left, y), size: Self.fontSize, Palette.faint)
        }
        var column = line.indentation
        for span in line.spans {
            let left = Self.codeLeft + Double(column) * Self.columnWidth
            page.canvas.code(span.text, at: Point(left, y), size: Self.fontSize, span.style.color)
            column += span.text.count
        }
        page.bottom += Self.lineHeight
    }

    private mutating func fill(from top: Double, to bottom: Double, _ style: BoxStyle, isBackground: Bool = false) {
        page.canvas.box(
            at: Point(SlidePage.width / 2, (top + bottom) / 2), width: SlidePage.width - Self.margin,
            height: bottom - top, style, isBackground: isBackground)
    }
}
