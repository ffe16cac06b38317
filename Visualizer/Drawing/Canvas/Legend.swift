// Legend.swift: the legend that explains a diagram's symbols.
//
// Each item is a sample of a symbol followed by a label. Items flow from left to right and wrap like words:
//
//     █ leader    ▓ candidate    │ follower
//     : down      = paused
//
// READ NEXT  Footnotes.swift

/// A symbol, and the label that explains it.
package enum LegendItem: Sendable {
    case bar(BoxStyle, String)
    case arrow(ArrowStyle, String)
    case mark(Mark, Color, String)
    /// A box with sample text inside it.
    case box(BoxStyle, RichText, String)

    fileprivate var label: String {
        switch self {
        case .bar(_, let label), .arrow(_, let label), .mark(_, _, let label), .box(_, _, let label): label
        }
    }

    /// The width reserved for the symbol, in points.
    fileprivate var symbolWidth: Double {
        switch self {
        case .bar, .mark: 24
        case .arrow: 34
        case .box: 46
        }
    }
}

/// The legend's dimensions, in points.
private enum LegendLayout {
    static let fontSize = 8.5
    /// The space above the middle of the first row, and below the middle of the last.
    static let topMargin = 12.0
    static let bottomMargin = 14.0
    static let rowHeight = 20.0
    /// The space reserved around a label, and how much of that comes before it.
    static let labelPadding = 8.0
    static let labelIndent = 6.0
    static let itemGap = 20.0
    static let barHeight = 13.0
    static let boxWidth = 44.0
    static let boxHeight = 28.0
}

extension Canvas {
    /// Draws a legend in rows of at most `width` points, and returns the y coordinate of its bottom edge.
    package mutating func legend(_ items: [LegendItem], at topLeft: Point, width: Double) -> Double {
        var x = topLeft.x
        var y = topLeft.y + LegendLayout.topMargin
        for item in items {
            let labelWidth = Typography.width(item.label, size: LegendLayout.fontSize)
            let itemWidth = item.symbolWidth + LegendLayout.labelPadding + labelWidth + LegendLayout.itemGap

            // Start a new row if this one is full. A box is taller than a row, so it needs extra space above it.
            if x > topLeft.x, x + itemWidth > topLeft.x + width {
                x = topLeft.x
                y += LegendLayout.rowHeight
                if case .box = item { y += LegendLayout.boxHeight / 2 }
            }

            drawSymbol(of: item, startingAt: Point(x, y))
            let label = RichText(item.label, size: LegendLayout.fontSize, color: Palette.muted)
            text(label, at: Point(x + item.symbolWidth + LegendLayout.labelIndent, y), classes: "legend")
            x += itemWidth
        }
        return y + LegendLayout.bottomMargin
    }

    private mutating func drawSymbol(of item: LegendItem, startingAt left: Point) {
        let center = Point(left.x + item.symbolWidth / 2, left.y)
        switch item {
        case .bar(let style, _):
            box(at: center, width: style.barWidth, height: LegendLayout.barHeight, style)
        case .arrow(let style, _):
            arrow(from: left, to: Point(left.x + item.symbolWidth, left.y), style)
        case .mark(let symbol, let color, _):
            mark(symbol, at: center, color)
        case .box(let style, let sample, _):
            box(at: center, width: LegendLayout.boxWidth, height: LegendLayout.boxHeight, style, label: sample)
        }
    }
}
