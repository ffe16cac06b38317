// Canvas.swift: a drawing made of boxes, text and arrows at fixed positions.
//
// Graphviz can lay out a graph by itself, but our diagrams need a strict arrangement, such as members side by side with
// time running down. Forcing that with ranks and invisible edges takes seconds for a thousand messages, and the result
// changes with the font. So each diagram computes its own positions and records them on a `Canvas`, and we only use
// Graphviz as a renderer:
//
//     Canvas --CanvasDOT.swift--> DOT source --Graphviz--> PNG, PDF or SVG --CanvasSVG.swift--> accessible SVG
//
// Since Graphviz only knows about graphs, every box, mark and piece of text becomes a node, and every arrow an edge.
// Nodes have a fixed size. If a font is wider than expected, the text may overflow, but nothing grows or moves.
//
// Coordinates are in points (1/72 inch), with x growing to the right and y growing downward. Elements are stacked in
// layers, so the order of the drawing calls only matters within a layer. From bottom to top:
//
//     arrows, backgrounds, boxes, marks, text, links
//
// COST     Linear in the number of elements.
// READ NEXT  RichText.swift

/// A position on the canvas, in points. y grows downwards.
package struct Point: Hashable, Sendable {
    package var x: Double
    package var y: Double
    package init(_ x: Double, _ y: Double) {
        self.x = x
        self.y = y
    }
}

/// Which part of a text is at the given position.
package enum Alignment: Hashable, Sendable {
    /// The left edge, so the text extends to the right.
    case left
    case center
    /// The right edge, so the text extends to the left.
    case right
}

/// A small symbol that marks an event.
package enum Mark: Hashable, Sendable {
    /// The start of a message's arrow, a numbered step, or a tick in a timeline's lane.
    case dot
    /// A step that has no number.
    case ring
    /// A member started campaigning.
    case diamond
    /// A member became the leader.
    case star
    /// An event that has no more specific mark.
    case square
    /// A failure, such as a lost message, a rejection or a crash.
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
    /// Describes the diagram for screen readers. Becomes the `<desc>` of the SVG.
    package var altText: String

    /// Whether arrows are drawn above all layers, instead of below them.
    var hasArrowsOnTop = false

    /// The layers, from bottom to top.
    enum Layer: Int, CaseIterable, Sendable { case background, box, mark, text, link }

    /// A node's shape, by its name in Graphviz.
    enum Shape: String, Sendable { case box, circle, diamond, star, square, plaintext, point }

    /// A box, a mark, a piece of text or an invisible anchor.
    struct Node: Sendable {
        var center: Point
        var width: Double
        var height: Double
        var shape = Shape.box
        /// Nil for text and anchors, which have no fill or outline.
        var style: BoxStyle?
        var label: RichText?
        var alignment = Alignment.center
        var tooltip = ""
        /// The element's CSS classes in the SVG, separated by spaces.
        var classes = ""
        /// In an SVG, the name that links use to refer to this node, and the name that clicking it leads to.
        var name: String?
        var linkTarget: String?
    }

    /// An arrow or a line. Its ends are indexes into `nodes`.
    struct Edge: Sendable {
        var from: Int
        var to: Int
        var style: ArrowStyle
        var tooltip: String
        var classes: String
    }

    private(set) var nodes: [Node] = []
    /// For each `Layer`, the indexes of its nodes in drawing order.
    private(set) var layers: [[Int]] = Array(repeating: [], count: Layer.allCases.count)
    private(set) var edges: [Edge] = []
    /// The numbered steps that have been drawn.
    package internal(set) var tour = CodeTour()

    /// The y coordinate of the lowest thing that has been drawn.
    var bottom: Double { nodes.map { $0.center.y + $0.height / 2 }.max() ?? 0 }

    /// The y coordinate where the space below the title and subtitle begins.
    package static let top = 50.0
    /// The width and height of an invisible anchor.
    static let anchorSize = 0.7
    private static let titlePosition = Point(0, 10)
    private static let subtitlePosition = Point(0, 31)
    private static let minimumBoxSize = 0.5
    /// How much wider a text node is than its text.
    private static let textPadding = 4.0
    /// The character inside a mark stops shrinking at this scale, so it stays legible.
    private static let minimumSymbolScale = 0.8

    /// Creates a canvas and draws its title and subtitle. Draw everything else below `Canvas.top`.
    package init(title: String, subtitle: String, altText: String) {
        self.title = title
        self.subtitle = subtitle
        self.altText = altText
        text(RichText(title, size: 16, color: Palette.headline, isBold: true), at: Self.titlePosition, classes: "title")
        text(RichText(subtitle, size: 10, color: Palette.muted), at: Self.subtitlePosition, classes: "subtitle")
    }

    /// Creates an empty canvas, leaving it to the caller to draw the title.
    init(title: String, altText: String) {
        self.title = title
        self.subtitle = ""
        self.altText = altText
    }

    /// Adds a node on top of the others in its layer, and returns its index.
    @discardableResult
    private mutating func add(_ node: Node, to layer: Layer) -> Int {
        let index = nodes.count
        nodes.append(node)
        layers[layer.rawValue].append(index)
        return index
    }

    /// Draws a box with an optional label. A background box goes underneath all ordinary boxes.
    package mutating func box(
        at center: Point, width: Double, height: Double, _ style: BoxStyle, label: RichText? = nil,
        isBackground: Bool = false, tooltip: String = "", classes: String = ""
    ) {
        let node = Node(
            center: center, width: max(width, Self.minimumBoxSize), height: max(height, Self.minimumBoxSize),
            style: style, label: label, tooltip: tooltip, classes: classes)
        add(node, to: isBackground ? .background : .box)
    }

    /// Draws text, centered vertically on `point` and placed horizontally according to `alignment`. `slack` reserves
    /// extra width in case the font is wider than expected.
    package mutating func text(
        _ label: RichText, at point: Point, _ alignment: Alignment = .left, slack: Double = 0, classes: String = ""
    ) {
        guard !label.isEmpty else { return }

        // Graphviz positions a node by its center.
        let width = label.width + Self.textPadding + slack
        let centerX =
            switch alignment {
            case .left: point.x + width / 2
            case .center: point.x
            case .right: point.x - width / 2
            }
        let node = Node(
            center: Point(centerX, point.y), width: width, height: label.height, shape: .plaintext, label: label,
            alignment: alignment, classes: classes)
        add(node, to: .text)
    }

    /// Draws source code in a monospaced font, starting at `point` and centered vertically on it.
    mutating func code(_ text: String, at point: Point, size: Double, _ color: Color) {
        // Viewers drop spaces at either end of a text, so we skip them ourselves.
        let indentation = text.prefix { $0 == " " }.count
        var trimmed = text.dropFirst(indentation)
        while trimmed.last == " " { trimmed.removeLast() }

        var label = RichText(lines: [[TextRun(String(trimmed), color: color)]], size: size)
        label.isMonospaced = true
        let left = point.x + Double(indentation) * size * Typography.monospacedWidth
        self.text(label, at: Point(left, point.y), classes: "code")
    }

    /// Makes an area of an SVG lead to the link target with this name.
    mutating func addLink(to target: String, at center: Point, width: Double, height: Double, tooltip: String) {
        add(
            Node(center: center, width: width, height: height, style: BoxStyle(), tooltip: tooltip, linkTarget: target),
            to: .link)
    }

    /// Names a position, so that links can lead to it.
    mutating func addLinkTarget(_ name: String, at point: Point) {
        add(
            Node(center: point, width: Self.anchorSize, height: Self.anchorSize, style: BoxStyle(), name: name),
            to: .link)
    }

    /// Draws a mark, and returns its node's index so that arrows can be attached to it.
    @discardableResult
    package mutating func mark(
        _ mark: Mark, at point: Point, _ color: Color, scale: Double = 1, tooltip: String = "", classes: String = ""
    ) -> Int {
        let appearance = mark.appearance(in: color)
        let size = appearance.size * scale
        var node = Node(
            center: point, width: size, height: size, shape: appearance.shape,
            style: BoxStyle(fill: appearance.fill, line: color, lineWidth: 1.3), tooltip: tooltip, classes: classes)
        if let symbol = appearance.symbol {
            let fontSize = RichText.defaultFontSize * max(Self.minimumSymbolScale, scale)
            node.label = RichText(symbol, size: fontSize, color: color, isBold: true)
        }
        return add(node, to: .mark)
    }

    /// Adds an invisible node that arrows can be attached to, and returns its index.
    package mutating func addAnchor(at point: Point) -> Int {
        add(Node(center: point, width: Self.anchorSize, height: Self.anchorSize, shape: .point), to: .background)
    }

    /// Draws an arrow between two nodes.
    package mutating func arrow(from: Int, to: Int, _ style: ArrowStyle, tooltip: String = "", classes: String = "") {
        edges.append(Edge(from: from, to: to, style: style, tooltip: tooltip, classes: classes))
    }

    /// Draws an arrow between two positions, or a plain line if `style.head` is `.none`.
    mutating func arrow(from: Point, to: Point, _ style: ArrowStyle, classes: String = "") {
        let start = addAnchor(at: from)
        let end = addAnchor(at: to)
        arrow(from: start, to: end, style, classes: classes)
    }
}

extension Mark {
    fileprivate struct Appearance {
        let shape: Canvas.Shape
        /// The width and height in points, before scaling.
        let size: Double
        let fill: Color
        /// A character to draw inside the shape.
        var symbol: String?
    }

    fileprivate func appearance(in color: Color) -> Appearance {
        switch self {
        case .dot: Appearance(shape: .circle, size: 6, fill: color)
        case .ring: Appearance(shape: .circle, size: 6, fill: Palette.white)
        case .diamond: Appearance(shape: .diamond, size: 13, fill: color)
        case .star: Appearance(shape: .star, size: 16, fill: Palette.star)
        case .square: Appearance(shape: .square, size: 9, fill: color)
        case .cross: Appearance(shape: .circle, size: 13, fill: Palette.white, symbol: "×")
        case .question: Appearance(shape: .circle, size: 13, fill: Palette.white, symbol: "?")
        }
    }
}
