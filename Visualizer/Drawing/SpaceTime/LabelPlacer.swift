// LabelPlacer.swift: finds free space for labels between the arrows of a space-time diagram.
//
// Placement is greedy. The caller first registers the shapes that labels mustn't cover. It then offers a few candidate
// positions for each label, starting with the most important label. A label takes the first position where it covers
// nothing, and becomes an obstacle for later ones. A slide has few enough shapes that we can simply test them all.
//
// READ NEXT  LogTable.swift

struct LabelPlacer {
    /// A line segment, such as a message's arrow.
    struct Line {
        let start: Point
        let end: Point

        /// Returns the line's x coordinate at a given height. The line must not be horizontal.
        fileprivate func x(atY y: Double) -> Double {
            start.x + (end.x - start.x) * (y - start.y) / (end.y - start.y)
        }

        /// The two sides of an arrowhead at the line's end. They're a little larger than the head that Graphviz draws.
        var headSides: [Line] {
            let headLength = 7.0
            let spread = 0.42

            // This is within a few percent of the line's length, which is close enough.
            let width = abs(end.x - start.x)
            let height = abs(end.y - start.y)
            let length = max(width, height) + 0.35 * min(width, height)

            let scale = headLength / max(length, headLength)
            let backX = (start.x - end.x) * scale
            let backY = (start.y - end.y) * scale
            return [-spread, spread].map { side in
                Line(start: Point(end.x + backX - side * backY, end.y + backY + side * backX), end: end)
            }
        }

        /// Splits the line into the parts that remain visible if it passes behind `areas`, from start to end.
        func parts(behind areas: [Area]) -> [Line] {
            let pointsDown = start.y < end.y
            let crossed = areas.filter { $0.isCrossed(by: self) }.sorted { $0.y.lowerBound < $1.y.lowerBound }

            var parts: [Line] = []
            var partStart = start
            for area in pointsDown ? crossed : Array(crossed.reversed()) {
                let entryY = pointsDown ? area.y.lowerBound : area.y.upperBound
                let exitY = pointsDown ? area.y.upperBound : area.y.lowerBound
                parts.append(Line(start: partStart, end: Point(x(atY: entryY), entryY)))
                partStart = Point(x(atY: exitY), exitY)
            }
            return parts + [Line(start: partStart, end: end)]
        }
    }

    /// A rectangle on the canvas.
    struct Area {
        let x: ClosedRange<Double>
        let y: ClosedRange<Double>

        init(center: Point, width: Double, height: Double) {
            x = (center.x - abs(width) / 2)...(center.x + abs(width) / 2)
            y = (center.y - abs(height) / 2)...(center.y + abs(height) / 2)
        }

        var height: Double { y.upperBound - y.lowerBound }

        fileprivate func overlaps(_ other: Area) -> Bool { x.overlaps(other.x) && y.overlaps(other.y) }

        /// Returns whether a line passes through the area. Horizontal lines are ignored, as arrows run between lanes.
        fileprivate func isCrossed(by line: Line) -> Bool {
            let lineYs = min(line.start.y, line.end.y)...max(line.start.y, line.end.y)
            guard lineYs.overlaps(y), line.start.y != line.end.y else { return false }

            // Clip the line to the area's top and bottom, and see if what's left overlaps the area horizontally.
            let clippedYs = lineYs.clamped(to: y)
            let topX = line.x(atY: clippedYs.lowerBound)
            let bottomX = line.x(atY: clippedYs.upperBound)
            return x.overlaps(min(topX, bottomX)...max(topX, bottomX))
        }
    }

    /// Points added to a label's width, to keep it clear of its neighbors.
    private static let horizontalPadding = 2.0
    /// Points taken off the top of a label, which is blank line spacing. Letters such as "y" reach its bottom edge.
    private static let topTrim = 1.0

    /// The x coordinates that labels must stay within.
    let extent: ClosedRange<Double>
    /// The obstacles, including the labels placed so far.
    var areas: [Area] = []
    var lines: [Line] = []

    /// Reserves space for a label at the first of `centers` that's free, and returns it. Returns nil if none is.
    mutating func place(_ label: RichText, at centers: [Point]) -> Point? {
        let width = label.reservedWidth + Self.horizontalPadding
        let height = label.height - Self.topTrim
        for center in centers {
            let area = Area(center: Point(center.x, center.y + Self.topTrim / 2), width: width, height: height)
            guard isFree(area) else { continue }
            areas.append(area)
            return center
        }
        return nil
    }

    private func isFree(_ area: Area) -> Bool {
        guard extent.contains(area.x.lowerBound), extent.contains(area.x.upperBound) else { return false }
        return !areas.contains(where: area.overlaps) && !lines.contains(where: area.isCrossed)
    }
}
