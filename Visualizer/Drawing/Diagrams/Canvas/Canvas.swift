// Canvas.swift: boxes, text and arrows at fixed positions.
//
// Graphviz can lay out graphs by itself, but it does not know the order that these diagrams need: time runs
// downwards, members are side by side, and columns are log indexes. Forcing that order on it with ranks and invisible
// edges takes seconds for a thousand messages, and the result changes with the font. Instead, this module computes all
// positions, and `layout=nop` makes Graphviz keep them. It only draws straight arrows and renders the result.
//
//     Canvas   x to the right, y DOWN, in points (1/72 inch)
//        |     layers from bottom to top, so the order of calls does not matter:
//        |         arrows  <  grounds  <  bars  <  marks  <  words
//        v
//     CanvasDOT.swift   one node for each box or text, two for the ends of an arrow; y is negated, because it points
//                       up in DOT
//        v
//     Graphviz -> SVG -> CanvasSVG.swift, which adds descriptions for screen readers
//
// FONTS do not change the layout. Each text is a node of its own. If a font is wider than expected, the text
// overflows, but no box grows and nothing moves.
//
// COST     Linear.
// READ NEXT  Palette.swift

/// A position on the canvas, in points. y grows downwards.
package struct Point: Hashable, Sendable {
    package var x: Double
    package var y: Double
    package init(_ x: Double, _ y: Double) {
        self.x = x
        self.y = y
    }
}

/// A piece of text in one style.
struct TextRun: Hashable, Sendable {
    var text: String
    /// Nil: the colour of the surrounding text.
    var color: Color?
    var isBold: Bool
    /// In points. Nil: the size of the surrounding text.
    var size: Double?

    init(_ text: String, color: Color? = nil, isBold: Bool = false, size: Double? = nil) {
        self.text = text
        self.color = color
        self.isBold = isBold
        self.size = size
    }
}

/// Lines of text, each made of runs.
package struct RichText: Hashable, Sendable {
    var lines: [[TextRun]]
    /// The size in points of runs that do not set their own.
    var size = 9.0
    /// The colour of runs that do not set their own.
    var color = Palette.text

    var plain: String { lines.map { $0.map(\.text).joined() }.joined(separator: "\n") }
    /// The estimated width in points (see `Typography`).
    var width: Double {
        lines.map { line in
            line.reduce(0) { $0 + Typography.width($1.text, size: $1.size ?? size, isBold: $1.isBold) }
        }.max() ?? 0
    }
    /// The estimated height in points.
    var height: Double {
        lines.reduce(0) { sum, line in sum + (line.map { $0.size ?? size }.max() ?? size) * 1.2 }
    }
    var isEmpty: Bool { lines.allSatisfy { $0.allSatisfy(\.text.isEmpty) } }
}

extension RichText: ExpressibleByStringLiteral {
    /// Plain text. `\n` starts a new line.
    package init(_ text: String, size: Double = 9, color: Color = Palette.text, isBold: Bool = false) {
        let lines = text.split(separator: "\n", omittingEmptySubsequences: false)
        self.init(lines: lines.map { [TextRun(String($0), isBold: isBold)] }, size: size, color: color)
    }
    /// Plain text in the default size and colour.
    package init(stringLiteral text: String) { self.init(text) }
}

/// Which part of a text is at the given position.
package enum Alignment: Hashable, Sendable {
    /// The left edge, so the text extends to the right.
    case left
    /// The centre.
    case center
    /// The right edge, so the text extends to the left.
    case right
}

/// A small symbol for one moment in a lane.
package enum Mark: Hashable, Sendable {
    /// A message was sent.
    case dot
    /// A message was received.
    case ring
    case diamond
    /// A member became the leader.
    case star
    /// Data became durable, or an entry was applied.
    case square
    /// A message was lost, or a member stopped.
    case cross
    /// The traces do not show whether a message was received.
    case question
}

/// A drawing made of boxes, text, marks and arrows.
package struct Canvas: Sendable {
    /// Drawn at the top, and used as the `<title>` of the SVG.
    package let title: String
    /// Explains how to read the diagram. Drawn below the title.
    package let subtitle: String
    /// Describes the diagram in a few sentences for people who cannot see it. Becomes the `<desc>` of the SVG.
    package var altText: String

    /// Whether arrows are drawn above all layers, instead of below them.
    var hasArrowsOnTop = false

    /// The layers, from bottom to top.
    enum Layer: Int, CaseIterable, Sendable { case background, bar, mark, text }

    struct Node: Sendable {
        var center: Point
        var width: Double
        var height: Double
        var shape = "box"
        var style: BoxStyle?
        var label: RichText?
        var alignment = Alignment.center
        var tooltip = ""
        var classes = ""
    }

    struct Edge: Sendable {
        var from: Int
        var to: Int
        var style: ArrowStyle
        var tooltip: String
        var classes: String
    }

    var nodes: [Node] = []
    var layers: [[Int]] = Array(repeating: [], count: Layer.allCases.count)
    var edges: [Edge] = []

    /// An empty canvas with a headline. Draw below y = `Canvas.top`.
    package init(title: String, subtitle: String, about: String) {
        self.title = title
        self.subtitle = subtitle
        self.altText = about
        text(RichText(title, size: 16, color: Palette.headline, isBold: true), at: Point(0, 10), classes: "title")
        text(RichText(subtitle, size: 10, color: Palette.muted), at: Point(0, 31), classes: "subtitle")
    }

    /// An empty canvas on which the caller draws the title.
    init(title: String, about: String) {
        self.title = title
        subtitle = ""
        self.altText = about
    }

    /// Where the space below the headline begins.
    package static let top = 50.0

    private mutating func add(_ node: Node, _ layer: Layer) -> Int {
        nodes.append(node)
        layers[layer.rawValue].append(nodes.count - 1)
        return nodes.count - 1
    }

    /// Draws a box. With `isGround`, it goes below everything except arrows; use that for frames and backgrounds.
    package mutating func box(
        at center: Point, width: Double, height: Double, _ look: BoxStyle, words: RichText? = nil,
        isGround: Bool = false,
        tooltip: String = "", classes: String = ""
    ) {
        _ = add(
            Node(
                center: center, width: max(width, 0.5), height: max(height, 0.5), style: look, label: words,
                tooltip: tooltip, classes: classes), isGround ? .background : .bar)
    }

    /// Draws a text. `point` is its vertical centre, and horizontally the edge or centre given by the alignment.
    /// `slack` is space for a font that is wider than expected.
    package mutating func text(
        _ words: RichText, at point: Point, _ alignment: Alignment = .left, slack: Double = 0, classes: String = ""
    ) {
        guard !words.isEmpty else { return }
        let width = words.width + 4 + slack
        let shift = alignment == .left ? width / 2 : alignment == .right ? -width / 2 : 0
        _ = add(
            Node(
                center: Point(point.x + shift, point.y), width: width, height: words.height, shape: "plaintext",
                label: words, alignment: alignment, classes: classes), .text)
    }

    /// Draws a mark. Returns the number of its node, to which arrows can be attached.
    @discardableResult
    package mutating func mark(
        _ mark: Mark, at point: Point, _ color: Color, scale: Double = 1, tooltip: String = "", classes: String = ""
    ) -> Int {
        let (size, shape, fill): (Double, String, Color) =
            switch mark {
            case .dot: (6, "circle", color)
            case .ring: (6, "circle", Palette.white)
            case .diamond: (13, "diamond", color)
            case .star: (16, "star", Palette.star)
            case .square: (9, "square", color)
            case .cross, .question: (13, "circle", Palette.white)
            }
        let sign = mark == .cross ? "×" : mark == .question ? "?" : nil
        let node = Node(
            center: point, width: size * scale, height: size * scale, shape: shape,
            style: BoxStyle(fill: fill, line: color, lineWidth: 1.3),
            label: sign.map { RichText($0, size: 9 * max(0.8, scale), color: color, isBold: true) }, tooltip: tooltip,
            classes: classes)
        return add(node, .mark)
    }

    /// Adds an invisible point to which arrows can be attached, and returns the number of its node.
    package mutating func addAnchor(at point: Point) -> Int {
        add(Node(center: point, width: 0.7, height: 0.7, shape: "point"), .background)
    }

    /// Draws an arrow between two nodes.
    package mutating func arrow(
        from: Int, to: Int, _ look: ArrowStyle, tooltip: String = "", classes: String = ""
    ) {
        edges.append(Edge(from: from, to: to, style: look, tooltip: tooltip, classes: classes))
    }

    /// Draws an arrow between two positions, or a plain line if `style.head` is `.none`.
    mutating func arrow(from: Point, to: Point, _ look: ArrowStyle, classes: String = "") {
        let start = addAnchor(at: from)
        arrow(from: start, to: addAnchor(at: to), look, classes: classes)
    }
}
