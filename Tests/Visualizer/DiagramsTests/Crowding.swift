// Crowding.swift: finds text that covers something else in a picture.
//
// The check reads the DOT text and does not use the code that placed the text:
//
//     node   pos, width, height, class                 a note, a label, a bar, the border of a partition
//     edge   from a node to a node, class "message"    an arrow
//
// Graphviz draws exactly what the DOT text contains, so this measures the picture itself.

import Diagrams

/// What the text in a picture covers.
struct Crowding {
    struct Shape {
        var area: Rectangle
        var words: String
    }

    private(set) var words: [Shape] = []
    /// The labels of arrows, with the space between two lines of text.
    private var labels: [Shape] = []
    private(set) var bars: [Rectangle] = []
    private(set) var partitions: [Rectangle] = []
    private(set) var tallies: [Rectangle] = []
    private var legend: [Shape] = []
    private(set) var arrows: [(from: Point, to: Point, isLost: Bool)] = []
    private(set) var width = 0.0

    init(_ dot: String) {
        var places: [Int: Point] = [:]
        var (left, right) = (Double.infinity, -Double.infinity)
        for line in dot.split(separator: "\n") {
            if let node = line.firstMatch(
                of: /^ *n(\d+) \[pos="(-?[\d.]+),(-?[\d.]+)", width=([\d.]+), height=([\d.]+)/)
            {
                let place = Point(Double(node.2)!, -Double(node.3)!)
                let (width, height) = (Double(node.4)! * 72, Double(node.5)! * 72)
                places[Int(node.1)!] = place
                left = min(left, place.x - width / 2)
                right = max(right, place.x + width / 2)
                // The box of a text is slightly larger than the letters.
                let letters = Rectangle(center: place, width: width - 4, height: height - 3)
                let isWord = line.contains("shape=plaintext")
                if isWord, line.contains("class=\"note") || line.contains("class=\"message") {
                    words.append(Shape(area: letters, words: Self.label(line)))
                }
                let box = Rectangle(center: place, width: width, height: height)
                if isWord, line.contains("class=\"message") { labels.append(Shape(area: box, words: Self.label(line))) }
                if line.contains("role-") { bars.append(box) }
                if line.contains("class=\"tally\"") { tallies.append(box) }
                if isWord, line.contains("class=\"legend\"") {
                    // The symbol in a legend is taller than its text.
                    let row = Rectangle(center: place, width: width - 4, height: 16)
                    legend.append(Shape(area: row, words: Self.label(line)))
                }
                if line.contains("#D55E0014"), line.contains("dashed"), height > 14 { partitions.append(box) }
            } else if let edge = line.firstMatch(of: /^ *n(\d+) -> n(\d+) .*class="message/),
                let from = places[Int(edge.1)!], let to = places[Int(edge.2)!]
            {
                arrows.append((from, to, line.contains(" lost\"")))
            }
        }
        width = right - left
    }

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
    /// Labels of two arrows that are as close as two lines of the same text.
    var closeLabels: [String] {
        labels.enumerated().flatMap { number, label in
            labels.dropFirst(number + 1).filter { $0.area.overlaps(label.area) }.map { "\(label.words) / \($0.words)" }
        }
    }
    /// Text that the border of a partition crosses.
    var onBorders: [String] {
        words.filter { word in
            partitions.contains { partition in
                let corners = [
                    Point(partition.left, partition.top), Point(partition.right, partition.top),
                    Point(partition.right, partition.bottom), Point(partition.left, partition.bottom),
                ]
                return corners.indices.contains { word.area.isCrossed(from: corners[$0], to: corners[($0 + 1) % 4]) }
            }
        }.map(\.words)
    }
    /// Text, including the legend, that overlaps a tally of votes.
    var onTallies: [String] {
        (words + legend).filter { word in tallies.contains { $0.overlaps(word.area) } }.map(\.words)
    }
    /// Text that overlaps a member's bar.
    var onBars: [String] { words.filter { word in bars.contains { $0.overlaps(word.area) } }.map(\.words) }
    /// The largest vertical distance of a message that was received.
    var steepest: Double { arrows.filter { !$0.isLost }.map { $0.to.y - $0.from.y }.max() ?? 0 }
    /// The smallest such distance.
    var flattest: Double { arrows.filter { !$0.isLost }.map { $0.to.y - $0.from.y }.min() ?? 0 }
}
