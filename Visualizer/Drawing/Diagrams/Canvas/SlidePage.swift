// SlidePage.swift: a slide that is filled from top to bottom.
//
// A PNG has two pixels per point, and Graphviz adds a border of 18 points, so 604 x 324 points become 1280 x 720 pixels.
// If the content doesn't fit, the slide grows downwards.
//
// READ NEXT  Legend.swift

struct SlidePage {
    static let width = 604.0
    static let height = 324.0

    var canvas: Canvas
    /// The lower edge of what has been drawn.
    var bottom = 0.0

    /// Starts a slide with its headline and summary. `size` is the font size of ordinary sentences.
    init(answer: String, summary: [String], about sentences: [String], size: Double) {
        canvas = Canvas(title: answer, about: (summary + sentences).joined(separator: " "))
        let large = min(17, size + 5)
        let lines = StepDiagram.lines(ofAnswer: answer) {
            Typography.width($0, size: large, isBold: true) <= Self.width - 36
        }
        paragraph(lines.joined(separator: "\n"), size: large, Palette.headline, isBold: true)
        paragraph(summary.joined(separator: " "), size: size, Palette.text)
    }

    mutating func paragraph(_ text: String, size: Double, _ color: Color, isBold: Bool = false, x: Double = 4) {
        if text.isEmpty { return }
        let words = RichText(wrapping: text, width: Self.width - 30 - x, size: size, color, isBold: isBold)
        canvas.write(words, at: Point(x, bottom + 1 + words.height / 2))
        bottom += words.height + 3
    }

    /// Marks where a message was lost.
    mutating func cross(at point: Point) {
        for slope in [-3.0, 3] {
            canvas.arrow(
                from: Point(point.x - 3, point.y - slope), to: Point(point.x + 3, point.y + slope), Palette.cross)
        }
    }

    /// A step's number in a circle.
    mutating func badge(_ number: Int, at point: Point, _ color: Color = Palette.text) {
        canvas.mark(.dot, at: point, color, scale: 1.6)
        canvas.write(RichText("\(number)", size: 8, color: Palette.white, isBold: true), at: point, .center)
    }

    /// A step's number, time and sentence.
    mutating func caption(
        _ number: Int, at time: String, _ sentence: String, size: Double, _ color: Color = Palette.text
    ) {
        let middle = bottom + 1 + size * 0.6
        let indent = time.isEmpty ? 20 : 24 + size * 4.4
        badge(number, at: Point(10, middle), color)
        canvas.write(RichText(time, size: size, color: Palette.muted), at: Point(indent - 6, middle), .right)
        paragraph(sentence, size: size, Palette.text, x: indent)
    }

    /// Pads the drawing to the size of a slide.
    mutating func fillSlide() {
        _ = canvas.addAnchor(at: Point(0.35, 0.35))
        _ = canvas.addAnchor(at: Point(Self.width - 0.35, max(Self.height, bottom) - 0.35))
    }
}
