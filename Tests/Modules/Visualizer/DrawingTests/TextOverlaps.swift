// TextOverlaps.swift: finds text that covers something else in a diagram.
//
// The check reads the DOT text and does not use the code that placed the text:
//
//     node   pos, width, height, class                 a note or a label
//     edge   from a node to a node, class "message"    an arrow
//
// Graphviz draws exactly what the DOT text contains, so this measures the diagram itself.

import Drawing
import Testing

/// On macOS, Foundation has a type with the same name.
typealias Point = Drawing.Point

/// What the text in a diagram covers.
struct TextOverlaps {
    /// A piece of text and the area that its letters cover.
    struct Label {
        var area: Rectangle
        var words: String
    }

    private(set) var words: [Label] = []
    private(set) var arrows: [(from: Point, to: Point)] = []

    /// Collects the labels and message arrows from a diagram's DOT source.
    init(_ dot: String) {
        var positions: [Int: Point] = [:]
        for line in dot.split(separator: "\n") {
            if let node = line.firstMatch(
                of: /^ *n(\d+) \[pos="(-?[\d.]+),(-?[\d.]+)", width=([\d.]+), height=([\d.]+)/)
            {
                // DOT's y axis points up. Its positions are in points, but its sizes are in inches of 72 points.
                let center = Point(Double(node.2)!, -Double(node.3)!)
                let width = Double(node.4)! * 72
                let height = Double(node.5)! * 72
                positions[Int(node.1)!] = center
                // The box of a text is slightly larger than the letters.
                let letters = Rectangle(center: center, width: width - 4, height: height - 3)
                let isText = line.contains("shape=plaintext")
                if isText, line.contains("class=\"note") || line.contains("class=\"message") {
                    words.append(Label(area: letters, words: Self.label(line)))
                }
            } else if let edge = line.firstMatch(of: /^ *n(\d+) -> n(\d+) .*class="message/),
                let from = positions[Int(edge.1)!], let to = positions[Int(edge.2)!]
            {
                arrows.append((from, to))
            }
        }
        #expect(!positions.isEmpty, "found no node in the DOT source")
    }

    /// Returns a node's quoted or HTML label without the markup.
    private static func label(_ line: Substring) -> String {
        if let text = line.firstMatch(of: /label="([^"]*)"/) { return String(text.1).replacing("\\l", with: "") }
        guard let html = line.firstMatch(of: #/label=<(.*)>, class/#) else { return "" }
        return String(html.1).replacing(/<[^>]*>/, with: "")
    }

    /// Text that an arrow crosses.
    var onArrows: [String] {
        words.filter { word in arrows.contains { word.area.isCrossed(from: $0.from, to: $0.to) } }.map(\.words)
    }
    /// Text that overlaps other text.
    var onWords: [String] {
        words.enumerated().flatMap { number, word in
            words.dropFirst(number + 1).filter { $0.area.overlaps(word.area) }.map { "\(word.words) / \($0.words)" }
        }
    }
}

/// An area of the canvas. y grows downwards.
struct Rectangle: Hashable, Sendable {
    var left: Double
    var top: Double
    var right: Double
    var bottom: Double

    init(center: Point, width: Double, height: Double) {
        left = center.x - width / 2
        right = center.x + width / 2
        top = center.y - height / 2
        bottom = center.y + height / 2
    }

    func overlaps(_ other: Rectangle) -> Bool {
        left < other.right && other.left < right && top < other.bottom && other.top < bottom
    }

    /// Whether a straight line passes through the rectangle.
    func isCrossed(from: Point, to: Point) -> Bool {
        // Clip the line at each edge in turn (Liang-Barsky). `entry` and `exit` bound the remaining part, as fractions
        // of the line's length. A negative slope means the line enters through that edge, a positive one that it exits,
        // and zero that it's parallel.
        var entry = 0.0
        var exit = 1.0
        let dx = to.x - from.x
        let dy = to.y - from.y
        for (slope, distance) in [
            (-dx, from.x - left), (dx, right - from.x), (-dy, from.y - top), (dy, bottom - from.y),
        ] {
            if slope == 0 {
                if distance < 0 { return false }
            } else if slope < 0 {
                entry = max(entry, distance / slope)
            } else {
                exit = min(exit, distance / slope)
            }
        }
        return entry <= exit
    }
}
