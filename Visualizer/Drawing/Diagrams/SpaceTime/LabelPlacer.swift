// LabelPlacer.swift: finds free space for labels between the arrows of a space-time diagram.
//
// Placement is greedy. The caller first registers the shapes that labels mustn't cover. It then offers a few candidate
// positions for each label, starting with the most important label. A label takes the first position where it covers
// nothing, and becomes an obstacle for later ones. A slide has few enough shapes that we can simply test them all.
//
// READ NEXT  LogFigure.swift

struct LabelPlacer {
    /// A line segment, such as a message's arrow.
    struct Line {
        let start: Point
        let end: Point

        /// Returns the line's x coordinate at a given height. The line must not be horizontal.
        fileprivate func x(atY y: Double) -> Double {
            start.x + (end.x - start.x) * (y - start.y) / (end.y - start.y)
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
    /// Points taken off a label's height, which already includes blank line spacing.
    private static let verticalTrim = 1.0

    /// The x coordinates that labels must stay within.
    let extent: ClosedRange<Double>
    /// The obstacles, including the labels placed so far.
    var areas: [Area] = []
    var lines: [Line] = []

    /// Reserves space for a label at the first of `centers` that's free, and returns it. Returns nil if none is.
    mutating func place(_ label: RichText, at centers: [Point]) -> Point? {
        let width = label.reservedWidth + Self.horizontalPadding
        let height = label.height - Self.verticalTrim
        for center in centers {
            let area = Area(center: center, width: width, height: height)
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
