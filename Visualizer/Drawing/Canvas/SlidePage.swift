// SlidePage.swift: a canvas the size of a presentation slide, filled from top to bottom.
//
// Most diagrams share one page layout: a headline, a summary, the figure itself, and numbered captions. `SlidePage`
// draws the text, and keeps track of how far down the page is filled. A diagram draws its figure directly on the
// canvas, and then moves `bottom` past it.
//
// All dimensions are in points. Graphviz adds an 18-point border and a PNG has two pixels per point, so 604 x 324
// points come out as 1280 x 720 pixels. If the content doesn't fit, the slide grows taller.
//
// READ NEXT  Legend.swift

import History

struct SlidePage {
    static let width = 604.0
    static let height = 324.0

    var canvas: Canvas
    /// The y coordinate of the bottom of everything drawn so far.
    var bottom = 0.0
    /// How much of that height the names of the steps' code take up.
    private var codeLabelsHeight = 0.0
    /// Where each step's number has been drawn.
    private var badges: [(number: Int, center: Point)] = []

    /// The height to fit on a slide. With `--code`, the page grows instead, so the diagram keeps its steps and its
    /// size.
    var heightToFit: Double { bottom - codeLabelsHeight }

    // MARK: - Text

    /// How much larger the headline's font is than the body's, up to `maxHeadlineSize`.
    private static let headlineSizeIncrease = 5.0
    private static let maxHeadlineSize = 17.0
    private static let maxHeadlineWidth = width - 36
    private static let leftMargin = 4.0
    private static let rightMargin = 30.0
    /// The vertical space around a paragraph, and how much of that goes above it.
    private static let paragraphSpacing = 3.0
    private static let spaceAboveParagraph = 1.0

    /// Starts a slide with its headline and summary. `size` is the body's font size. The sentences in `altText` aren't
    /// drawn, but screen readers read them after the summary.
    init(headline: String, summary: [String], altText: [String], size: Double) {
        canvas = Canvas(title: headline, altText: (summary + altText).joined(separator: " "))

        let headlineSize = min(Self.maxHeadlineSize, size + Self.headlineSizeIncrease)
        let headlineLines = Typography.lines(ofHeadline: headline) { line in
            Typography.width(line, size: headlineSize, isBold: true) <= Self.maxHeadlineWidth
        }
        paragraph(headlineLines.joined(separator: "\n"), size: headlineSize, Palette.headline, isBold: true)
        paragraph(summary.joined(separator: " "), size: size, Palette.text)
    }

    /// Continues below everything on a finished canvas.
    init(continuing canvas: Canvas) {
        self.canvas = canvas
        bottom = canvas.bottom
    }

    /// Adds word-wrapped text at the bottom of the page, with its left edge at `x`.
    mutating func paragraph(_ text: String, size: Double, _ color: Color, isBold: Bool = false, x: Double = leftMargin)
    {
        if text.isEmpty { return }
        let availableWidth = Self.width - Self.rightMargin - x
        let wrapped = RichText(wrapping: text, width: availableWidth, size: size, color, isBold: isBold)
        canvas.write(wrapped, at: Point(x, bottom + Self.spaceAboveParagraph + wrapped.height / 2))
        bottom += wrapped.height + Self.paragraphSpacing
    }

    // MARK: - Captions

    private static let badgeColumnWidth = 20.0
    private static let timeColumnLeft = 24.0
    /// The width of the time column, as a multiple of the font size.
    private static let timeColumnEms = 4.4
    private static let gapAfterTime = 6.0

    /// Adds a step's caption in three columns: its number in a badge, its time (unless that's empty) and its sentence.
    mutating func caption(
        _ number: Int, at time: String, _ sentence: String, code site: CodeSite? = nil, size: Double,
        _ color: Color = Palette.text
    ) {
        let top = bottom
        let lineHeight = size * RichText.lineHeightFactor
        let firstLineY = bottom + Self.spaceAboveParagraph + lineHeight / 2
        let sentenceX = time.isEmpty ? Self.badgeColumnWidth : Self.timeColumnLeft + size * Self.timeColumnEms

        badge(number, at: Point(Self.badgeColumnWidth / 2, firstLineY), color)
        let timeLabel = RichText(time, size: size, color: Palette.muted)
        canvas.write(timeLabel, at: Point(sentenceX - Self.gapAfterTime, firstLineY), .right)
        paragraph(sentence, size: size, Palette.text, x: sentenceX)

        if let site {
            let endOfSentence = bottom
            bottom -= Self.paragraphSpacing - Self.spaceAboveParagraph
            paragraph(site.label, size: Self.codeLabelSize, Palette.entry, x: sentenceX)
            codeLabelsHeight += bottom - endOfSentence
        }
        addToTour(step: number, sentence, site, from: top)
    }

    /// The font size for the name of a step's code.
    static let codeLabelSize = 8.0
    private static let badgeLinkSize = 12.0

    /// Records a step that has just been drawn, from `top` down. If it has code, the step and its badges link to that.
    mutating func addToTour(step number: Int, _ sentence: String, _ site: CodeSite?, from top: Double) {
        canvas.tour.add(step: number, sentence, site)
        guard let site else { return }

        let target = site.function.name
        let middle = Point(Self.width / 2, (top + bottom) / 2)
        canvas.addLink(to: target, at: middle, width: Self.width - 2, height: bottom - top, tooltip: site.label)
        for badge in badges where badge.number == number && badge.center.y < top {
            let size = Self.badgeLinkSize
            canvas.addLink(to: target, at: badge.center, width: size, height: size, tooltip: site.label)
        }
    }

    // MARK: - Symbols

    private static let badgeScale = 1.6
    private static let badgeFontSize = 8.0
    private static let crossRadius = 3.0

    /// Draws a step's number in a filled circle.
    mutating func badge(_ number: Int, at point: Point, _ color: Color = Palette.text) {
        canvas.mark(.dot, at: point, color, scale: Self.badgeScale)
        let label = RichText("\(number)", size: Self.badgeFontSize, color: Palette.white, isBold: true)
        canvas.write(label, at: point, .center)
        badges.append((number, point))
    }

    /// Draws an X to mark where a message was lost.
    mutating func cross(at center: Point) {
        let left = center.x - Self.crossRadius
        let right = center.x + Self.crossRadius
        let upper = center.y - Self.crossRadius
        let lower = center.y + Self.crossRadius
        canvas.arrow(from: Point(left, lower), to: Point(right, upper), Palette.cross)
        canvas.arrow(from: Point(left, upper), to: Point(right, lower), Palette.cross)
    }

    // MARK: - Finishing

    /// Pads the drawing to the size of a slide. Graphviz crops an image to its contents, so we put invisible anchors in
    /// two opposite corners.
    mutating func fillSlide() {
        let inset = Canvas.anchorSize / 2
        _ = canvas.addAnchor(at: Point(inset, inset))
        _ = canvas.addAnchor(at: Point(Self.width - inset, max(Self.height, bottom) - inset))
    }
}
