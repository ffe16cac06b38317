// Placing.swift: finding a free position for a text.
//
// The caller lists the positions that are possible. Each has a basic cost, which grows with the distance from the
// ideal position. Everything that the text would cover there adds to the cost:
//
//     other text                     40    almost never worth it, not even to avoid several arrows
//     the cross of a lost message     8    it carries a meaning
//     a bar                           6
//     an arrow                        4    acceptable if necessary; the same for the border of a partition
//     the space around a label      2.5    two labels directly below each other would read as one text
//
// The cheapest position wins, and the first one if several are equal. A text that has been placed is never moved again,
// and the same diagram always gets the same layout.
//
// COST     The canvas is divided into rows 64 points high. A search looks only at the rows that the text touches.
// READ NEXT  SpaceTimeLegend.swift

/// An area of the canvas. y grows downwards.
package struct Rectangle: Hashable, Sendable {
    package var left: Double
    package var top: Double
    package var right: Double
    package var bottom: Double

    package init(center: Point, width: Double, height: Double) {
        left = center.x - width / 2
        right = center.x + width / 2
        top = center.y - height / 2
        bottom = center.y + height / 2
    }

    /// Moves the rectangle by this distance.
    mutating func move(right: Double, down: Double) {
        (left, self.right) = (left + right, self.right + right)
        (top, bottom) = (top + down, bottom + down)
    }

    package func overlaps(_ other: Rectangle) -> Bool {
        left < other.right && other.left < right && top < other.bottom && other.top < bottom
    }

    /// Whether a straight line passes through the rectangle.
    package func isCrossed(from: Point, to: Point) -> Bool {
        // Clip the line at each edge in turn (Liang-Barsky). If anything remains, it is inside.
        var (first, last) = (0.0, 1.0)
        let (dx, dy) = (to.x - from.x, to.y - from.y)
        for (slope, distance) in [
            (-dx, from.x - left), (dx, right - from.x), (-dy, from.y - top), (dy, bottom - from.y),
        ] {
            if slope == 0 {
                if distance < 0 { return false }
            } else if slope < 0 {
                first = max(first, distance / slope)
            } else {
                last = min(last, distance / slope)
            }
        }
        return first <= last
    }
}

/// The occupied areas, and the cost of covering them.
struct Placing {
    /// A possible position of a text.
    struct Candidate {
        var area: Rectangle
        /// The position to pass to `Canvas.text`.
        var anchor: Point
        var alignment: Alignment
        /// The cost if nothing else is there.
        var cost: Double
    }

    private enum Obstacle {
        case area(Rectangle, weight: Double)
        case line(Point, Point)
    }

    /// The cost of covering other text.
    private static let words = 40.0
    /// The cost of being close to a label. A text at such a position still counts as covering nothing.
    static let closeness = 2.5
    private static let rowHeight = 64.0
    private var rows: [Int: [Obstacle]] = [:]

    private func rows(from top: Double, to bottom: Double) -> ClosedRange<Int> {
        let first = Int((top / Self.rowHeight).rounded(.down))
        return first...max(first, Int((bottom / Self.rowHeight).rounded(.down)))
    }

    mutating func occupy(_ area: Rectangle, weight: Double) {
        for row in rows(from: area.top, to: area.bottom) { rows[row, default: []].append(.area(area, weight: weight)) }
    }

    mutating func occupy(from: Point, to: Point) {
        for row in rows(from: min(from.y, to.y), to: max(from.y, to.y)) {
            rows[row, default: []].append(.line(from, to))
        }
    }

    /// Puts a text at the cheapest position. `number` is the index of its note or arrow.
    mutating func place(_ number: Int, at candidates: [Candidate]) -> SpaceTimeLayout.Place {
        var (best, lowest) = (0, Double.infinity)
        for (number, candidate) in candidates.enumerated() where candidate.cost < lowest {
            let cost = candidate.cost + load(of: candidate.area, below: lowest - candidate.cost)
            if cost < lowest { (best, lowest) = (number, cost) }
        }
        let place = candidates[best]
        occupy(place.area, weight: Self.words)
        return SpaceTimeLayout.Place(number: number, place: place, isClear: lowest <= place.cost + Self.closeness)
    }

    private func load(of area: Rectangle, below limit: Double) -> Double {
        var sum = 0.0
        for row in rows(from: area.top, to: area.bottom) {
            for obstacle in rows[row] ?? [] {
                switch obstacle {
                case .area(let other, let weight): if area.overlaps(other) { sum += weight }
                case .line(let from, let to): if area.isCrossed(from: from, to: to) { sum += 4 }
                }
                if sum >= limit { return sum }
            }
        }
        return sum
    }
}
